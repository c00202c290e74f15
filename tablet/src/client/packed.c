/* packed.c: see packed.h. */
#include "packed.h"

#include "base/codec.h"

/* The lengths of a cell's row key, family, qualifier and value, and its timestamp. */
enum { PARTS = 4, LENGTHS_BYTES = 4 * PARTS, HEAD_BYTES = LENGTHS_BYTES + 8 };

void tab_packed_put(struct base_buf *rows, struct base_bytes row, const struct tab_cell *cell)
{
    const struct base_bytes parts[PARTS] = { row, cell->family, cell->qualifier, cell->value };
    uint8_t *head = base_buf_extend(rows, HEAD_BYTES + row.len + cell->family.len +
                                              cell->qualifier.len + cell->value.len);
    uint8_t *at = head + HEAD_BYTES;
    base_put_le64(head + LENGTHS_BYTES, (uint64_t)cell->timestamp_us);
    for (size_t i = 0; i < PARTS; i++) {
        base_put_le32(head + 4 * i, (uint32_t)parts[i].len);
        if (parts[i].len)
            memcpy(at, parts[i].data, parts[i].len);
        at += parts[i].len;
    }
}

static bool take_cell(struct base_bytes *in, struct base_bytes *row, struct tab_cell *cell)
{
    struct base_bytes *const parts[PARTS] = { row, &cell->family, &cell->qualifier, &cell->value };
    size_t at = HEAD_BYTES;
    if (in->len < HEAD_BYTES)
        return false;
    for (size_t i = 0; i < PARTS; i++) {
        *parts[i] = base_bytes(in->data + at, base_get_le32(in->data + 4 * i));
        at += parts[i]->len;
        if (at > in->len)
            return false;
    }
    cell->timestamp_us = (int64_t)base_get_le64(in->data + LENGTHS_BYTES);
    *in = base_bytes(in->data + at, in->len - at);
    return true;
}

bool tab_packed_take(struct tab_unpacker *from)
{
    struct tab_row *row = &from->row;
    struct base_bytes none;
    row->cell_count = 0;
    do {
        BASE_RESERVE(row->cells, from->cell_cap, row->cell_count + 1);
        if (!take_cell(&from->rows, row->cell_count ? &none : &row->key,
                       &row->cells[row->cell_count]))
            return false;
        row->cell_count++;
    } while (from->rows.len >= HEAD_BYTES && base_get_le32(from->rows.data) == 0);
    return true;
}

bool tab_packed_is_well_formed(struct base_bytes rows)
{
    struct base_bytes row;
    struct tab_cell cell;
    for (bool first = true; rows.len; first = false)
        if (!take_cell(&rows, &row, &cell) || (first && !row.len))
            return false;
    return true;
}
