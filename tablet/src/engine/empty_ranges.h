/* empty_ranges.h: ranges of rows in which a scan has found no live cell (ADR 0049).
 *
 * The finished rows of a queue lie at the place where every poll begins, each with its own
 * deletion. A scan that has stepped over them reports their range, and later scans seek past it.
 *
 * If a range has no live cell at snapshot n, its entries up to n stay dead as long as the schema is
 * the same and the clock does not go back. They do not affect newer entries either. A deletion
 * hides only older ones, and where even a column's newest cell has expired, a cell that is
 * backdated behind it has expired too. So a reader treats the range as a deletion with number
 * n + 1. Writes need not know about it, because their numbers are not less than that.
 *
 * These ranges are only a cache. They are never stored, and no compaction sees them. */
#ifndef TAB_EMPTY_RANGES_H
#define TAB_EMPTY_RANGES_H

#include "client/rowset.h"

struct tab_range_delete;

/* ---- A tablet's list is sorted, and its ranges are disjoint. ---- */

enum {
    TAB_EMPTY_RANGES_MAX = 256,
    TAB_EMPTY_KEY_BYTES_MAX = 32 << 10, /* This limits the keys of all ranges together. */
    TAB_EMPTY_RANGES_ROOM = TAB_EMPTY_RANGES_MAX + 2
};

/* Copies `list` to `out`, and puts `found` in the place of what it overlaps. Beyond the limits it
 * leaves out the ranges with the least numbers, because scans renew those that they need. Returns
 * the new count. `out` must have TAB_EMPTY_RANGES_ROOM elements, and borrows all keys. */
size_t tab_empty_ranges_add(const struct tab_range_delete *list, size_t count,
                            const struct tab_range_delete *found, struct tab_range_delete *out);

/* ---- A reader tells its finder of each row, and the finder reports the ranges. ---- */

enum tab_row_proof {
    TAB_ROW_UNPROVEN, /* The row has a live cell, or the reader has left some entries out. */
    TAB_ROW_PROVING,  /* All of the row's entries so far were dead. */
    TAB_ROW_EMPTY     /* All of the row's entries were dead. */
};

struct tab_empty_finder {
    /* This gets each range, whose keys are borrowed. If it is NULL, the finder does nothing. */
    void (*report)(void *self, struct tab_span rows);
    void *self;
    /* The first range is reported if it has cost so many moves of the merge. The second must have
     * cost twice as many, and so on, so that one long scan does not replace a tablet's whole
     * list. */
    uint64_t moves_min;

    /* This is what is known about the reader's current row. */
    enum tab_row_proof row;
    bool reversed;
    /* While a range is open, [start, end) has no live cell, and borders on the current row. */
    bool is_open;
    struct base_buf start, end;
    /* The merge had made so many moves when the range was opened, and when it last grew. */
    uint64_t moves_from, moves_to;
    uint64_t reports;
};

/* The current row has no live cell. */
void tab_empty_finder_prove(struct tab_empty_finder *finder, struct base_bytes row, uint64_t moves);
/* The reader has left its row while a range is open, and found no live cell before the row `next`.
 * An empty `next` means that no row is left. */
void tab_empty_finder_advance(struct tab_empty_finder *finder, struct base_bytes next,
                              uint64_t moves);
/* Reports the open range, if there is one. The reader calls it before it seeks, and its owner at
 * the end. */
void tab_empty_finder_close(struct tab_empty_finder *finder);
void tab_empty_finder_free(struct tab_empty_finder *finder);

#endif
