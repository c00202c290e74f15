/* ahead.h: one cursor's reading ahead. Its first read fetches only what it needs. If it reads on
 * from there, it fetches 32 KiB, then four times as much each time, up to 1 MiB.
 *
 * A reversed scan descends through the file, but reads each row upwards. When it misses a block
 * below all that it has visited, it fetches a window that ends with the blocks of its last row. The
 * window is four times as large as the blocks that it has visited since the last one. So the window
 * grows while the scan uses it, and shrinks when the scan skips most of it.
 *
 * What is read ahead counts towards a budget that all cursors of a process share. When the budget
 * is used up, every read fetches only what it needs. */
#ifndef TAB_AHEAD_H
#define TAB_AHEAD_H

#include "base/bytes.h"

enum { TAB_AHEAD_FIRST = 32 << 10, TAB_AHEAD_MOST = 1 << 20 };

struct tab_ahead_budget {
    uint64_t bytes, bytes_max;
    size_t first; /* TAB_AHEAD_FIRST, or less in a simulation. The largest fetch shrinks with it. */
};

struct tab_extent {
    uint64_t offset, end;
};

struct tab_ahead {
    struct tab_ahead_budget *budget;
    uint64_t next; /* where the last read ended; 0: there was none */
    uint64_t offset;
    struct base_buf data;
    size_t size; /* of the next fetch; 0: the cursor is not known to scan */
    /* These are the two lowest blocks that the cursor has descended to, the lowest first. */
    struct tab_extent lowest[2];
    /* The cursor has visited so many bytes since it last read ahead backwards. */
    uint64_t visited;
};

/* Notes that the cursor has entered a block, even if that came from the cache. */
void tab_ahead_visit(struct tab_ahead *ahead, uint64_t offset, size_t len);
/* The bytes [offset, +len); NULL: they were not read ahead. */
const uint8_t *tab_ahead_find(const struct tab_ahead *ahead, uint64_t offset, size_t len);
/* Copies [offset, +len) if it was read ahead. False: it was not. */
bool tab_ahead_get(struct tab_ahead *ahead, uint64_t offset, void *data, size_t len);
/* After that has failed. True: fill ahead->data from ahead->offset, and get again. False: read
 * alone. */
bool tab_ahead_plan(struct tab_ahead *ahead, uint64_t offset, size_t len, uint64_t file_end);
void tab_ahead_drop(struct tab_ahead *ahead);

#endif
