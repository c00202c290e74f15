/* spans.c: see spans.h. METADATA is read in pages, and only the tablets' bounds are kept. */
#include "spans.h"

enum { PAGE_ROWS = 64 };

struct walk {
    struct tab_span left; /* rows that no span has yet */
    struct base_buf spans;
    bool done;
};

static void add(struct walk *walk, const Strata__Tablet__V1__TabletMeta *tablet,
                struct base_arena *arena)
{
    struct tab_span span = { walk->left.start, base_bytes_dup(arena, ch_bytes_of(tablet->end)) };
    if (!walk->spans.len && base_bytes_cmp(ch_bytes_of(tablet->start), span.start) < 0)
        span.start = base_bytes_dup(arena, ch_bytes_of(tablet->start));
    base_buf_put(&walk->spans, &span, sizeof(span));
    walk->done = !span.end.len || !tab_span_clip(&walk->left, span.end, BASE_BYTES_EMPTY);
}

struct base_status tab_metadata_spans(struct tab_metadata *metadata, uint64_t table,
                                      struct tab_span rows, ch_time deadline,
                                      struct base_arena *arena, struct tab_span **spans,
                                      size_t *count)
{
    struct walk walk = { rows };
    struct base_buf start = { 0 }, end = { 0 };
    struct base_status status = BASE_STATUS_OK;
    tab_meta_table_end(&end, table);
    while (!walk.done && !base_failed(status)) {
        struct base_arena page = { 0 };
        struct tab_meta_row *found;
        size_t found_count;
        base_buf_clear(&start);
        tab_meta_seek_key(&start, table, walk.left.start);
        status = tab_metadata_scan(metadata, base_buf_bytes(&start), base_buf_bytes(&end),
                                   PAGE_ROWS, deadline, &page, &found, &found_count);
        if (!base_failed(status) && found_count == 0)
            status = base_status_make(BASE_UNAVAILABLE, "the table is being created or deleted");
        for (size_t i = 0; !base_failed(status) && i < found_count && !walk.done; i++) {
            Strata__Tablet__V1__TabletMeta *tablet;
            status = tab_meta_decode(found[i].value, &page, &tablet);
            if (!base_failed(status))
                add(&walk, tablet, arena);
        }
        base_arena_free(&page);
    }
    *count = walk.spans.len / sizeof(**spans);
    *spans = *count ? base_arena_memdup(arena, walk.spans.data, walk.spans.len) : NULL;
    base_buf_free(&walk.spans);
    base_buf_free(&start);
    base_buf_free(&end);
    return status;
}
