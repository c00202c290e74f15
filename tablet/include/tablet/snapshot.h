/* tablet/snapshot.h: reads of the newest cell of each column before a timestamp, as a layer with
 * MVCC makes them. A tabletserver answers with packed pages, many reads in one call (ReadPages of
 * tablet.proto). Whatever that call does not serve is read by ReadRows, so the results are the same
 * on any Bigtable service. Each row is atomic, and rows are as fresh as with ReadRows.
 *
 * tab_snapshot_rows hands out all rows that were asked for, in order, unless it fails. A count or a
 * run covers only a first part of its range, which may end anywhere and may have no rows. Its
 * `next` lies behind the range's start and before its end. That may be the key of any row, or a
 * tablet's bound between two rows, and no row need follow it. */
#ifndef TABLET_SNAPSHOT_H
#define TABLET_SNAPSHOT_H

#include "base/run.h"
#include "tablet/tablet.h"

struct tab_snapshot_read {
    struct base_bytes table;
    int64_t before_us; /* above 0, in whole milliseconds */
    /* The rows with these keys, which ascend and are distinct. */
    const struct base_bytes *keys;
    size_t key_count;
    /* Without keys: the rows with start <= key < end. An empty end means no end. */
    struct base_bytes start, end;
    bool reversed;
    size_t rows_max; /* of a range; 0: all */
    size_t bytes;    /* that the caller expects to take, and so the size of a page; 0: not known */
    bool bulk;       /* part of a long walk: it shares no call, and evicts no cached blocks */
    /* In a versioned table (tablet/versions.h), older tombstones may be left out. That lets a read
     * within one prefix skip history files. A row that is asked for by its key comes without them
     * only if it has other cells. */
    int64_t tombstones_from_us;
    /* Not 0: the caller has reserved memory for only so many bytes (chassis/reservation.h), and
     * wants no wait. tab_snapshot_rows may then fail with RESOURCE_EXHAUSTED, and tab_snapshot_run
     * return false, if a page has more bytes, or more than its server can take at once. */
    size_t small_bytes;
};
struct base_status tab_snapshot_rows(struct tab_client *client,
                                     const struct tab_snapshot_read *read, ch_time deadline,
                                     tab_row_fn *fn, void *self) CH_WAITS BASE_MUST_CHECK;

struct tab_count {
    uint64_t cells;
    struct base_bytes next; /* the rows from here on were not counted; empty: none is left */
};
/* Counts the cells with a value of at least `value_min` in a first part of an ascending range. The
 * part has at most rows_max rows with such cells. Every call makes progress. */
struct base_status tab_snapshot_count(struct tab_client *client,
                                      const struct tab_snapshot_read *read,
                                      struct base_bytes value_min, ch_time deadline,
                                      struct base_arena *arena,
                                      struct tab_count *count) CH_WAITS BASE_MUST_CHECK;

struct tab_run_read {
    struct base_bytes value_min;
    uint32_t key_skip, value_skip; /* leading bytes to leave out; a shorter value becomes empty */
    bool no_timestamps;            /* the run's are 0 */
    size_t skipped_max; /* rows without such a cell, after which the part ends; 0: no limit */
    /* Behind each of its rows, the run may lack rows with the same prefix. With such a rule the
     * read may be reversed. The run then descends, and `next` is where the rest ends. */
    struct base_prefix_rule distinct;
};
struct tab_run {
    struct base_bytes rows; /* base/run.h; nobody has checked the bytes */
    size_t count, skipped;
    struct base_bytes next; /* as in a tab_count */
};
/* Returns the rows that tab_snapshot_count would count, in `arena`. The part ends before a row that
 * has several such cells, or one with a qualifier. read->bytes limits the whole keys and the
 * values, but for the last row. A key may repeat bytes that it could have shared with the one
 * before. Any call may return false, and the caller then reads with tab_snapshot_rows. */
bool tab_snapshot_run(struct tab_client *client, const struct tab_snapshot_read *read,
                      const struct tab_run_read *wanted, ch_time deadline, struct base_arena *arena,
                      struct tab_run *run) CH_WAITS BASE_MUST_CHECK;

#endif
