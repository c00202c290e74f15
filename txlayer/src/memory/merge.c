/* merge.c: see merge.h. */
#include "merge.h"

#include <stdlib.h>

#include "base/codec.h"

enum { ROW_OVERHEAD = 32 };

bool txn__page_full(const struct txn__page *page)
{
    return page->count >= page->row_max || page->bytes >= page->byte_max;
}

void txn__page_pack(const struct txn__page *page, struct base_buf *out)
{
    base_buf_reserve(out, page->bytes);
    for (size_t i = 0; i < page->count; i++) {
        base_buf_put_le64(out, page->rows[i].timestamp);
        base_buf_put_lenbytes(out, page->rows[i].key);
        base_buf_put_lenbytes(out, page->rows[i].value);
    }
}

bool txn__page_take_row(struct base_bytes *in, struct txn__page_row *row)
{
    return base_take_le64(in, &row->timestamp) && base_take_lenbytes(in, &row->key) &&
           base_take_lenbytes(in, &row->value);
}

static void add(struct txn__page *page, struct base_bytes key, const struct txn__seen *seen)
{
    struct base_bytes bare = base_bytes(key.data + page->prefix, key.len - page->prefix);
    size_t bytes = bare.len + (page->keys_only ? 0 : seen->value.len) + ROW_OVERHEAD;
    if (page->small_bytes && page->bytes + bytes > page->small_bytes) {
        page->too_large = true;
        return;
    }
    BASE_GROW(page->arena, page->rows, page->count);
    struct txn__page_row *row = &page->rows[page->count++];
    row->key = base_bytes_dup(page->arena, bare);
    row->value = page->keys_only ? BASE_BYTES_EMPTY : base_bytes_dup(page->arena, seen->value);
    row->timestamp = seen->timestamp;
    page->bytes += bytes;
}

/* In the scan's order; of one key, the newest first. */
static int order_rows(const void *a, const void *b, void *descending)
{
    const struct txn__table_row *x = a, *y = b;
    int order =
        *(bool *)descending ? base_bytes_cmp(y->key, x->key) : base_bytes_cmp(x->key, y->key);
    return order
               ? order
               : (x->seen.timestamp < y->seen.timestamp) - (x->seen.timestamp > y->seen.timestamp);
}

/* Puts the recent rows among the table's. */
static void merge_recent(struct txn__part *part)
{
    const struct txn__table_row *recent = part->recent;
    size_t count = part->recent_count;
    if (!count)
        return;
    struct txn__table_row *rows =
        BASE_NEW_ARRAY(part->arena, struct txn__table_row, part->count + count);
    size_t all = 0;
    for (size_t i = 0; i < part->count; i++)
        rows[all++] = part->table[i];
    for (size_t i = 0; i < count; i++)
        if (txn__key_before(recent[i].key, part->to, part->descending))
            rows[all++] = recent[i];
    qsort_r(rows, all, sizeof(*rows), order_rows, &part->descending);
    part->table = rows;
    part->count = 0;
    for (size_t i = 0; i < all; i++)
        if (!part->count || !base_bytes_eq(rows[part->count - 1].key, rows[i].key))
            rows[part->count++] = rows[i];
}

void txn__merge(struct txn__part *part, struct txn__page *page)
{
    struct txn__rows_cursor at = { part->memory, part->descending, part->to, part->timestamp };
    size_t before = page->count, i = 0;
    int sign = part->descending ? -1 : 1;
    bool have = part->memory && txn__rows_first(&at, part->from);
    part->reached = part->to;
    part->looks = part->dead_first = 0;
    merge_recent(part);
    for (; (have || i < part->count) && !txn__page_full(page); part->looks++) {
        int order = !have              ? 1
                    : i == part->count ? -1
                                       : base_bytes_cmp(at.key, part->table[i].key) * sign;
        struct base_bytes row = order > 0 ? part->table[i].key : at.key;
        const struct txn__seen *word = order > 0 ? &part->table[i].seen : &at.seen;
        if (part->looks == part->looks_max) {
            part->reached = txn__place(part->arena, row, part->descending, false);
            break;
        }
        if (word->found)
            add(page, row, word);
        if (page->too_large)
            return;
        part->dead_first += page->count == before;
        if (txn__page_full(page))
            part->reached = txn__place(part->arena, row, part->descending, true);
        i += order >= 0;
        if (order <= 0)
            have = txn__rows_next(&at);
    }
}
