/* empty_ranges.c: see empty_ranges.h. */
#include "empty_ranges.h"

#include "rowread.h"

/* ---- the list ---- */

static size_t key_bytes(const struct tab_range_delete *range)
{
    return range->start.len + range->end.len;
}

/* Copies the parts of the ranges that lie in [start, end), and returns their number. */
static size_t copy_parts(const struct tab_range_delete *list, size_t count, struct base_bytes start,
                         struct base_bytes end, struct tab_range_delete *out)
{
    size_t copied = 0;
    for (size_t i = 0; i < count; i++) {
        struct tab_span part = { .start = list[i].start, .end = list[i].end };
        if (tab_span_clip(&part, start, end))
            out[copied++] = (struct tab_range_delete){ .start = part.start,
                                                       .end = part.end,
                                                       .seq = list[i].seq };
    }
    return copied;
}

/* Applies the limits, and returns the new count. */
static size_t evict(struct tab_range_delete *list, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += key_bytes(&list[i]);
    while (count > TAB_EMPTY_RANGES_MAX || bytes > TAB_EMPTY_KEY_BYTES_MAX) {
        size_t oldest = 0;
        for (size_t i = 1; i < count; i++)
            if (list[i].seq < list[oldest].seq)
                oldest = i;
        bytes -= key_bytes(&list[oldest]);
        count--;
        memmove(&list[oldest], &list[oldest + 1], (count - oldest) * sizeof(*list));
    }
    return count;
}

size_t tab_empty_ranges_add(const struct tab_range_delete *list, size_t count,
                            const struct tab_range_delete *found, struct tab_range_delete *out)
{
    size_t total = 0;
    BASE_ASSERT(count <= TAB_EMPTY_RANGES_MAX);
    BASE_ASSERT(!found->end.len || base_bytes_cmp(found->start, found->end) < 0);
    if (found->start.len)
        total += copy_parts(list, count, BASE_BYTES_EMPTY, found->start, out);
    out[total++] = *found;
    if (found->end.len)
        total += copy_parts(list, count, found->end, BASE_BYTES_EMPTY, out + total);
    BASE_ASSERT(total <= count + 2); /* The ranges are disjoint, so only one can be cut in two. */
    return evict(out, total);
}

/* ---- the finder ---- */

static void set_after(struct base_buf *key, struct base_bytes row)
{
    base_buf_set(key, row);
    base_buf_put_u8(key, 0);
}

void tab_empty_finder_prove(struct tab_empty_finder *finder, struct base_bytes row, uint64_t moves)
{
    BASE_ASSERT(finder->row == TAB_ROW_PROVING && finder->report);
    finder->row = TAB_ROW_EMPTY;
    if (finder->is_open)
        return;
    /* The range begins without a row, and takes this one when the reader advances. */
    finder->is_open = true;
    finder->moves_from = finder->moves_to = moves;
    if (finder->reversed)
        set_after(&finder->start, row);
    else
        base_buf_set(&finder->start, row);
    base_buf_set(&finder->end, base_buf_bytes(&finder->start));
}

void tab_empty_finder_advance(struct tab_empty_finder *finder, struct base_bytes next,
                              uint64_t moves)
{
    BASE_ASSERT(finder->is_open);
    if (finder->row != TAB_ROW_EMPTY) {
        tab_empty_finder_close(finder);
        return;
    }
    finder->moves_to = moves;
    if (finder->reversed && next.len)
        set_after(&finder->start, next);
    else
        base_buf_set(finder->reversed ? &finder->start : &finder->end, next);
}

void tab_empty_finder_close(struct tab_empty_finder *finder)
{
    struct tab_span rows = { .start = base_buf_bytes(&finder->start),
                             .end = base_buf_bytes(&finder->end) };
    if (finder->is_open && !base_bytes_eq(rows.start, rows.end) &&
        finder->moves_to - finder->moves_from >= (finder->reports + 1) * finder->moves_min) {
        finder->reports++;
        finder->report(finder->self, rows);
    }
    finder->is_open = false;
    finder->row = TAB_ROW_UNPROVEN;
}

void tab_empty_finder_free(struct tab_empty_finder *finder)
{
    base_buf_free(&finder->start);
    base_buf_free(&finder->end);
}
