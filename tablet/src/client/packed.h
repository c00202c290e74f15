/* packed.h: the rows of a page as one byte string (Page.rows of tablet.proto). Pure. */
#ifndef TAB_PACKED_H
#define TAB_PACKED_H

#include "tablet/tablet.h"

enum {
    TAB_PAGE_READS_MAX = 32,      /* in one call */
    TAB_PAGE_BYTES_MAX = 4 << 20, /* a page ends with the row that reaches them */
};

/* `row` is the key for a row's first cell, and empty for its other cells. */
void tab_packed_put(struct base_buf *rows, struct base_bytes row, const struct tab_cell *cell);

struct tab_unpacker {
    struct base_bytes rows; /* what is left; `row` points into the same bytes */
    struct tab_row row;     /* the last one taken. Its owner frees row.cells at the end */
    size_t cell_cap;
};
/* False: the end. The bytes must be well formed. */
bool tab_packed_take(struct tab_unpacker *from);
bool tab_packed_is_well_formed(struct base_bytes rows);

#endif
