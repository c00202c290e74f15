/* alike.h: the row reader's shortcut from a row's only cell to that of the next row (rowread.h). It
 * takes a cell only where no rule of rowread.c can apply: the cell is its row's first entry, so the
 * row has no deletion for it, and no deleted range is newer. The reader's state then stays as it
 * is. It looks only at those bytes of a key that differ from the key before. */
#ifndef TAB_ALIKE_H
#define TAB_ALIKE_H

#include <sys/param.h>

#include "rowread.h"
#include "sstable/key_step.h"

/* So many steps cost about as much as a seek. A step among large values may fetch a block. */
enum { TAB_ALIKE_STEPS = 4, TAB_ALIKE_SMALL_VALUE = 1024 };

/* Follows a tab_row_reader_next_cell that has returned `cell`, where hint.column_cells is 1.
 * Returns the entry to give to tab_alike_next. NULL: the shortcut cannot begin here. */
static inline const struct tab_iter *tab_alike_begin(const struct tab_row_reader *reader,
                                                     const struct tab_cell_view *cell)
{
    bool plain = reader->at_cell && !cell->qualifier.len &&
                 reader->family->gc.kind == TAB_GC_KEEP &&
                 reader->row_deleted == (reader->covering ? reader->covering->seq : 0) &&
                 !reader->family_deleted && !reader->column_deleted && !reader->times.count;
    return plain ? tab_merge_at(reader->merge) : NULL;
}

/* Steps over the cell and its older versions to the next row's first entry, which begins with
 * *common bytes of this row. NULL: it has not come to one. */
static inline CH_WAITS const struct tab_iter *tab_alike_leave(struct tab_row_reader *reader,
                                                              const struct tab_iter *at,
                                                              size_t *common)
{
    reader->at_cell = false;
    for (int step = 0; step < TAB_ALIKE_STEPS; step++) {
        const struct tab_iter *before = at;
        struct tab_key key;
        at = tab_merge_next(reader->merge);
        if (!at)
            break;
        *common = base_run_shared(reader->row.data, at->key.data, at == before ? at->shared : 0,
                                  MIN(reader->row.len, at->key.len));
        if (*common < reader->row.len)
            return at;
        if (at->value.len > TAB_ALIKE_SMALL_VALUE ||
            !tab_key_parse_cell(at->key, reader->row.len, base_buf_bytes(&reader->column),
                                reader->family->name.len, &key))
            break;
    }
    return NULL;
}

/* True: the cell at *entry was its row's last, and *cell is the first of the next row. That row's
 * key is reader->plain, of which *kept bytes are unchanged. False: go on with
 * tab_row_reader_next_cell. In both cases the old row's key may be gone. */
static inline CH_WAITS bool tab_alike_next(struct tab_row_reader *reader,
                                           const struct tab_iter **entry,
                                           struct tab_cell_view *cell, size_t *kept)
{
    const struct tab_iter *at = *entry = tab_alike_leave(reader, *entry, kept);
    uint64_t seq;
    if (!at)
        return false;
    reader->in_row = false; /* so tab_row_reader_next_row enters a row that is refused here */
    if (at->unloaded || !tab_key_next_row_from(at->key, kept, &reader->row, &reader->plain) ||
        !tab_key_is_cell_of(at->key, reader->row.len, base_buf_bytes(&reader->column),
                            &cell->timestamp_us, &seq) ||
        seq > reader->snapshot || seq < reader->row_deleted ||
        cell->timestamp_us >= reader->hint.timestamp_end ||
        (reader->around.end.len &&
         base_bytes_cmp(base_buf_bytes(&reader->plain), reader->around.end) >= 0))
        return false;
    reader->in_row = reader->at_cell = true;
    reader->last_timestamp = cell->timestamp_us;
    reader->live++;
    cell->value = base_bytes(at->value.data, at->value.len);
    return true;
}

#endif
