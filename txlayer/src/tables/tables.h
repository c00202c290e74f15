/* tables.h: the table of all committed rows, and every request made to it.
 * Any service of google.bigtable.v2 will do. A full key is: database NUL key.
 * Calls wait; errors say which table and row.
 *
 * - The row key is the first 4,000 bytes of the full key. The column is "d:" and the rest of it,
 *   so cells sort by full key.
 * - The timestamp is the commit's times 1,000, as the API demands; int64 lasts until 2262.
 * - The value is 01 and the value, or 00 for a tombstone.
 * - A database's key 00 "retention" holds le32 seconds.
 * - A database's key 00 "generation" holds be64 id, u8 deleted. Unless the id is 0, the
 *   database's keys begin with 01 and the id.
 * - A database's key 00 "generation ended" lists the ranges to drop (client/ended.h).
 * - The row 01 and a text is a note: the progress of a copy or collection, or a test for free
 *   space. */
#ifndef TXLAYER_TABLES_H
#define TXLAYER_TABLES_H

#include "chassis/env.h"
#include "memory/entry.h"
#include "memory/merge.h"
#include "tablet/snapshot.h"
#include "tablet/versions.h"

enum {
    TXN__ROW_KEY_MAX = 4000, /* of a full key in the row key; the rest is the column's qualifier */
    TXN__MUTATIONS_MAX = 2000, /* of one write to the table, unless all are of one commit */
    TXN__MUTATE_BYTES_MAX = 4 << 20,
    TXN__TABLE_CALL_MS = 5000,   /* deadline of one call that is tried again */
    TXN__TIMESTAMP_SCALE = 1000, /* cell timestamp = commit timestamp x this: whole ms */
};
#define TXN__DATA_TABLE "txdata"
/* The greatest commit timestamp a cell can carry. */
#define TXN__TIMESTAMP_MAX ((uint64_t)(INT64_MAX / TXN__TIMESTAMP_SCALE - 1))

struct txn__tables {
    struct ch_env *env;
    struct tab_client *client;
    struct base_bytes data_name; /* full table name */
};

/* ---- full keys ---- */
void txn__full_key(struct base_bytes database, struct base_bytes key, struct base_buf *out);
struct base_bytes txn__full_key_in(struct base_arena *arena, struct base_bytes database,
                                   struct base_bytes key);
/* The end of a range of full keys. With `end` empty, the end of the database: database 0x01. */
struct base_bytes txn__full_end_in(struct base_arena *arena, struct base_bytes database,
                                   struct base_bytes end);
void txn__key_split(struct base_bytes full, struct base_bytes *row, struct base_bytes *qualifier);

/* Creates the table when it is missing. */
struct base_status txn__tables_ensure(struct txn__tables *tables, const char *instance,
                                      ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- the data (data_table.c) ---- */
/* Writes committed rows, each at its transaction's timestamp. Repeating a call changes nothing.
 * `reserve`: also when the disks are nearly full; else it may be refused (tab_is_refused). */
struct txn__cell_write {
    struct base_bytes database;
    uint64_t timestamp;
    const struct txn__logged_write *write;
};
struct base_status txn__data_put(struct txn__tables *tables, const struct txn__cell_write *writes,
                                 size_t count, bool reserve,
                                 ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Splits the table so that a tablet begins with the row of this full key. */
struct base_status txn__data_split(struct txn__tables *tables, struct base_bytes full,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Reads seen[i] for keys[i] at a timestamp, i < *got. `keys` are sorted, distinct full keys. Values
 * are in `arena`. Stops before the values exceed bytes_max bytes, but reads at least one. Here and
 * below, `small_bytes` and `bulk` are as in tablet/snapshot.h. */
struct base_status txn__data_get(struct txn__tables *tables, uint64_t timestamp,
                                 const struct base_bytes *keys, size_t count, size_t bytes_max,
                                 size_t small_bytes, bool bulk, ch_time deadline,
                                 struct base_arena *arena, struct txn__seen *seen,
                                 size_t *got) CH_WAITS BASE_MUST_CHECK;
/* Reads the table's rows of full keys [from, to) at a timestamp, deletes included, in the order of
 * the scan. After at least one row it stops at about `rows_max` rows, `found_max` that are no
 * deletes, `bytes_max` bytes, or at the time `until`. *complete: the range has no more rows. Else
 * the result has everything from the range's beginning through its last row. */
struct txn__data_range {
    struct base_bytes from, to;
    bool descending;
    bool bulk;
    uint64_t timestamp;
    size_t rows_max, found_max, bytes_max;
    ch_time until;
    struct txn__keys keys; /* if there are any, it reads only these, and must ascend */
    uint64_t deletes_from; /* deletes before it may be left out; 0: none is */
    size_t small_bytes;
    struct base_prefix_rule distinct; /* only for txn__data_run */
};
struct base_status txn__data_scan(struct txn__tables *tables, const struct txn__data_range *range,
                                  ch_time deadline, struct base_arena *arena,
                                  struct txn__table_row **rows, size_t *count,
                                  bool *complete) CH_WAITS BASE_MUST_CHECK;
/* Counts the rows that are no deletes in [from, *reached), a first part of an ascending range with
 * at most `found_max` of them. The part is empty where it would begin or end among long keys that
 * share a row of the table. */
struct base_status txn__data_count(struct txn__tables *tables, const struct txn__data_range *range,
                                   ch_time deadline, struct base_arena *arena, size_t *count,
                                   struct base_bytes *reached) CH_WAITS BASE_MUST_CHECK;
/* Reads the rows that are no deletes in [from, run->next), a first part of an ascending range with
 * at most `found_max` of them and `rows_max` others. The keys lack their first `prefix` bytes.
 * With `distinct` the range may descend, and the part is then [run->next, to). False: only
 * txn__data_scan can read from here. */
bool txn__data_run(struct txn__tables *tables, const struct txn__data_range *range, size_t prefix,
                   bool keys_only, bool no_timestamps, ch_time deadline, struct base_arena *arena,
                   struct tab_run *run) CH_WAITS BASE_MUST_CHECK;
/* The first database behind `after` that has rows, be they deletes; in `arena`. An empty name
 * stands for the beginning, and for the end. */
struct base_status txn__data_next_database(struct txn__tables *tables, struct base_bytes after,
                                           ch_time deadline, struct base_arena *arena,
                                           struct base_bytes *name) CH_WAITS BASE_MUST_CHECK;
/* The same from the end: the last database before `before`. */
struct base_status txn__data_previous_database(struct txn__tables *tables, struct base_bytes before,
                                               ch_time deadline, struct base_arena *arena,
                                               struct base_bytes *name) CH_WAITS BASE_MUST_CHECK;
/* Adds the timestamps of all cells of a database to those found so far, and keeps the greatest,
 * in descending order (newest.c). It takes as long as it needs. */
enum { TXN__NEWEST_KEPT = TXN__MUTATIONS_MAX + 1 };
struct txn__newest {
    size_t count;
    uint64_t at[2 * TXN__NEWEST_KEPT];
};
struct base_status txn__data_newest(struct txn__tables *tables, struct base_bytes database,
                                    struct txn__newest *newest) CH_WAITS BASE_MUST_CHECK;
/* Lets the table collect a database's old versions by itself, as tablet/versions.h describes. These
 * are commit timestamps, and reads at the horizon stay exact. */
struct txn__horizon {
    uint64_t floor, horizon, overdue;
    bool lasting;
};
struct base_status txn__data_set_horizon(struct txn__tables *tables, struct base_bytes database,
                                         const struct txn__horizon *horizon,
                                         struct tab_collected *collected) CH_WAITS BASE_MUST_CHECK;
/* Finds what to prune in the table rows [from, to): keys that have, at or below `horizon`, more
 * than one version or a delete as the newest. It stops at rows_max rows, at about bytes_max bytes
 * of keys, at TXN__MUTATIONS_MAX finds, and `time_max` after the first row has come. A read that
 * fails after some rows has only stopped early. */
struct txn__garbage_range {
    struct base_bytes from, to;
    uint64_t horizon;
    size_t rows_max, bytes_max;
    ch_time time_max;
};
struct txn__garbage {
    struct base_bytes key; /* full */
    uint64_t below;        /* versions < below may go */
};
struct txn__garbage_page {
    struct txn__garbage *garbage;
    size_t count, table_rows;
    struct base_bytes next; /* where to go on when the garbage is pruned; empty: nothing is left */
};
struct base_status txn__data_garbage(struct txn__tables *tables,
                                     const struct txn__garbage_range *range, ch_time deadline,
                                     struct base_arena *arena,
                                     struct txn__garbage_page *page) CH_WAITS BASE_MUST_CHECK;
/* Small notes of this layer, kept in the same table before all databases. Empty: there is none. */
struct base_status txn__mark_put(struct txn__tables *tables, const char *name,
                                 struct base_bytes value,
                                 ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Like txn__mark_put, but it works on nearly full disks, and an empty value leaves no row. */
struct base_status txn__mark_replace(struct txn__tables *tables, const char *name,
                                     struct base_bytes value,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__mark_get(struct txn__tables *tables, const char *name, ch_time deadline,
                                 struct base_arena *arena,
                                 struct base_bytes *value) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__data_prune(struct txn__tables *tables, const struct txn__garbage *garbage,
                                   size_t count, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
