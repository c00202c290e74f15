/* ahead.h: one cursor's reading ahead. Its first read fetches only what it needs. If it reads on
 * from there, it fetches 32 KiB, then four times as much each time, up to 1 MiB.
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

struct tab_ahead {
    struct tab_ahead_budget *budget;
    uint64_t next; /* where the last read ended; 0: there was none */
    uint64_t offset;
    struct base_buf data;
    size_t size; /* of the next fetch; 0: the cursor is not known to scan */
};

/* The bytes [offset, +len); NULL: they were not read ahead. */
const uint8_t *tab_ahead_find(const struct tab_ahead *ahead, uint64_t offset, size_t len);
/* Copies [offset, +len) if it was read ahead. False: it was not. */
bool tab_ahead_get(struct tab_ahead *ahead, uint64_t offset, void *data, size_t len);
/* After that has failed. True: fill ahead->data from `offset`, and get again. False: read alone. */
bool tab_ahead_plan(struct tab_ahead *ahead, uint64_t offset, size_t len, uint64_t file_end);
void tab_ahead_drop(struct tab_ahead *ahead);

#endif
