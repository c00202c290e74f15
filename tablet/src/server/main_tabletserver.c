/* main_tabletserver.c: the tabletserver daemon.
 *
 * What takes memory:
 * - What readers hold below 4 MiB each: the budgets of chassis/reservation.h.
 * - Memtables: --memory-bytes-max, and an eighth each for METADATA and the root. Scans hold
 *   flushed memtables of half of that, and those of one call.
 * - The block cache: --block-cache-bytes, and a quarter more for read-ahead. Blocks over 4 MiB,
 *   and as much that a filter holds, take half of that, and what one reader needs. For some
 *   seconds at the end of compactions, their cached data is in memory twice: at most as much again.
 * - In-memory families: --in-memory-bytes.
 * - Indexes and Bloom filters, 1.25 bytes a row and 35 to 120 for each block of 8 KiB:
 *   --index-cache-bytes.
 * - The ranges that scans have found empty: at most 42 KiB for each tablet.
 * - Rows over 1 MiB being sent: --large-rows-bytes, and one row of up to 256 MiB.
 * - SQL: --query-bytes, and 128 KiB for each of 256 queries.
 * - Materialized views: three batches of some MiB. Each may hold a row of 16 MiB, a query's
 *   memory, and a few copies of the row's results, which have up to 24 MiB. A smaller
 *   batch of each other view may wait for a tablet (views/turns.c).
 * - Row keys copied for waiting mutations: 32 MiB, or twice that if they are zeros.
 * - Large values in ReadModifyWriteRow: three copies of 100 MiB, for one call at a time.
 * - Files being written: 4 MiB each.
 * - Sorting a dead server's log: 128 MiB of records, and 24 MiB of the log.
 * - A condition filter may hold back 64 MiB of a row, and interleaves may copy as much. */
#include "server.h"

int main(int argc, char **argv)
{
    return ch_service_run(&tab_tabletserver_def, argc, argv);
}
