/* data_pages.c: ReadPages answers several snapshot reads, each with one page of packed rows or with
 * a count. It reads only this server's tablets, and passes nothing on.
 *
 * Invariants:
 * 1. A page has whole rows, and a page that is served has made progress.
 * 2. Whatever is in a read's way ends its page before the row: a failure, a large row, a tablet
 *    that has changed or is not here. The caller's ReadRows deals with it, and reports errors.
 * 3. A call keeps about CALL_BYTES_MAX of rows. It never waits for its client or for the turn of
 *    large blocks (claim.h), so it needs no loan of its views. */
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/sim.h"
#include "client/packed.h"
#include "data.h"

enum {
    CALL_BYTES_MAX = 2 * TAB_PAGE_BYTES_MAX,
    PAGE_MS = 100,
    LOOK_ROWS = 16, /* between two looks at the clock */
    /* Keys are dense if one lies at most NEAR_ROWS behind the one before. They then share a cursor,
     * which reads ahead, until one is more than FAR_ROWS away. Other keys get a cursor each,
     * because only such a cursor can leave out files by their Bloom filters. */
    NEAR_ROWS = 4,
    FAR_ROWS = 32,
    DENSE_KEYS_MIN = 16, /* of a read that looks for dense keys */
    PARALLEL_KEYS_MAX = 15,
};

struct page {
    struct tab_server *server;
    const Strata__Tablet__V1__PageRead *read;
    Strata__Tablet__V1__Page *out;
    struct base_arena *arena;
    size_t *call_bytes;
    ch_time deadline, until;
    struct tab_schema *schema;
    struct base_buf rows;
    uint64_t looked, taken; /* rows; taken: those with cells in the answer */
    bool over;
    struct base_bytes key, keys; /* the next key, and those behind it; no key: none is left */
};

/* ---- rows ---- */

/* The prefix (tablet/versions.h) of all rows of a range. Empty: they have no common one. */
static struct base_bytes prefix_of_range(struct base_bytes start, struct base_bytes end)
{
    struct base_bytes prefix = tab_row_prefix(start);
    bool at_end = prefix.len && end.len == prefix.len && end.data[end.len - 1] == 1 &&
                  memcmp(end.data, prefix.data, end.len - 1) == 0;
    return at_end || base_bytes_starts_with(end, prefix) ? prefix : BASE_BYTES_EMPTY;
}

/* Opens a cursor on the tablet that holds `row`. False: it is not served here. */
static bool open_at(struct page *page, struct base_bytes row, bool point, struct tab_cursor *cursor)
{
    struct tab_tablet *tablet = tab_server_find(page->server, page->schema->table, row);
    page->out->elsewhere = !tablet;
    if (!tablet)
        return false;
    struct tab_read_hint hint = { .timestamp_end = page->read->before_us,
                                  .column_cells = 1,
                                  .bulk = page->read->bulk };
    if (!page->read->reversed && !page->read->keys.len) {
        hint.rows = page->read->rows_max;
        hint.end = ch_bytes_of(page->read->end);
    }
    hint.dead_before_us = MIN(page->read->before_us, page->read->tombstones_from_us);
    if (hint.dead_before_us > 0)
        hint.prefix = page->read->keys.len ? tab_row_prefix(row)
                                           : prefix_of_range(ch_bytes_of(page->read->start),
                                                             ch_bytes_of(page->read->end));
    tab_load_count(&tablet->load, row, true);
    tablet->reads++;
    tab_cursor_open(cursor, tablet, point ? &row : NULL, hint);
    cursor->claim.impatient = true;
    tab_tablet_unref(tablet);
    return true;
}

/* Whether all that the cursor has shown so far is right, including where it has no rows. */
static bool is_sound(const struct tab_cursor *cursor)
{
    return base_status_drop(tab_row_reader_status(&cursor->reader)) == BASE_OK;
}

static void close_cursor(struct tab_cursor *cursor)
{
    base_status_drop(tab_cursor_close(cursor, BASE_STATUS_OK));
}

/* Counts a row or a missing key, and decides whether the page ends behind it. */
static CH_WAITS void note_progress(struct page *page, const struct tab_cursor *cursor)
{
    const Strata__Tablet__V1__PageRead *read = page->read;
    page->out->served = true;
    cursor->tablet->load.rows++;
    page->over = (read->rows_max && page->taken >= read->rows_max) ||
                 (page->rows.len && page->rows.len >= MIN(read->bytes_max, TAB_PAGE_BYTES_MAX));
    if (++page->looked % LOOK_ROWS || page->over)
        return;
    ch_yield_if_long();
    page->over = ch_now(page->server->env) >= page->until || ch_cancelled() ||
                 cursor->tablet->state != TAB_SERVING || tab_cursor_stale(cursor);
}

/* Takes the row at which the cursor stands. False: it cannot, and the page is as before. */
static CH_WAITS bool take_cells(struct page *page, struct tab_cursor *cursor, struct base_bytes row)
{
    struct tab_cell_view cell;
    size_t before = page->rows.len;
    uint64_t cells = 0;
    bool fits = true;
    while (fits && tab_row_reader_next_cell(&cursor->reader, &cell)) {
        tab_cursor_note_cell(cursor, &cell);
        if (page->read->count) {
            cells += base_bytes_cmp(cell.value, ch_bytes_of(page->read->value_min)) >= 0;
            continue;
        }
        size_t len = page->rows.len;
        fits = *page->call_bytes + cell.value.len <= CALL_BYTES_MAX;
        if (fits)
            tab_packed_put(&page->rows, cells++ ? BASE_BYTES_EMPTY : row,
                           &(struct tab_cell){ cell.family->name, cell.qualifier, cell.value,
                                               cell.timestamp_us });
        *page->call_bytes += page->rows.len - len;
    }
    if (!fits || !is_sound(cursor)) {
        page->rows.len = before;
        return false;
    }
    page->out->cells += cells;
    page->taken += cells > 0;
    return true;
}

static CH_WAITS bool take_row(struct page *page, struct tab_cursor *cursor, struct base_bytes row)
{
    bool taken = take_cells(page, cursor, row);
    if (taken)
        note_progress(page, cursor);
    return taken;
}

/* ---- ranges ---- */

/* Both read a span of the cursor's tablet. They return where its rest begins or ends, in the page's
 * arena. Empty: no row is left, or the cursor has failed. */
static CH_WAITS struct base_bytes read_up(struct page *page, struct tab_cursor *cursor,
                                          struct tab_span span)
{
    struct base_bytes row;
    tab_row_reader_seek(&cursor->reader, span.start);
    while (tab_row_reader_next_row(&cursor->reader, &row) &&
           (!span.end.len || base_bytes_cmp(row, span.end) < 0))
        if (page->over || !take_row(page, cursor, row))
            return base_bytes_dup(page->arena, row);
    return BASE_BYTES_EMPTY;
}

static CH_WAITS struct base_bytes read_down(struct page *page, struct tab_cursor *cursor,
                                            struct tab_span span)
{
    struct base_buf last = { 0 };
    struct base_bytes row;
    struct base_bytes rest = BASE_BYTES_EMPTY;
    base_buf_set(&last, span.end);
    while (!rest.len &&
           tab_row_reader_prev_row(&cursor->reader, base_buf_bytes(&last), !last.len, &row) &&
           base_bytes_cmp(row, span.start) >= 0) {
        base_buf_set(&last, row);
        if (page->over || !take_row(page, cursor, row))
            rest = tab_key_after(page->arena, base_buf_bytes(&last));
    }
    base_buf_free(&last);
    return rest;
}

static CH_WAITS void read_range(struct page *page)
{
    bool down = page->read->reversed;
    const struct tab_span asked = { ch_bytes_of(page->read->start), ch_bytes_of(page->read->end) };
    struct tab_span span = asked;
    struct tab_cursor cursor;
    if (!open_at(page, down ? tab_key_before(page->arena, span.end) : span.start, false, &cursor))
        return;
    if (tab_span_clip(&span, base_bytes_dup(page->arena, base_buf_bytes(&cursor.tablet->start)),
                      base_bytes_dup(page->arena, base_buf_bytes(&cursor.tablet->end)))) {
        struct base_bytes next =
            down ? read_down(page, &cursor, span) : read_up(page, &cursor, span);
        struct base_bytes edge = down ? span.start : span.end;
        page->out->served = (page->out->served || !next.len) && is_sound(&cursor);
        if (!next.len && !base_bytes_eq(edge, down ? asked.start : asked.end))
            next = edge; /* the range goes on in another tablet */
        page->out->next = ch_data_of(next);
    }
    close_cursor(&cursor);
}

/* ---- keys ---- */

static void next_key(struct page *page)
{
    if (!base_take_lenbytes(&page->keys, &page->key))
        page->key = BASE_BYTES_EMPTY;
}

static CH_WAITS struct base_bytes step(struct tab_cursor *cursor)
{
    struct base_bytes row;
    return tab_row_reader_next_row(&cursor->reader, &row) ? row : BASE_BYTES_EMPTY;
}

/* The cursor stands at `row`, its first one that is not below the next key, or at its end if `row`
 * is empty. False: as for take_cells. */
static CH_WAITS bool take_if_key(struct page *page, struct tab_cursor *cursor,
                                 struct base_bytes row)
{
    return base_bytes_eq(row, page->key) ? take_cells(page, cursor, row) : is_sound(cursor);
}

/* A caller learns from a tombstone when its row was deleted. Bloom filters spare most files. */
static CH_WAITS bool take_from_history(struct page *page, const struct tab_cursor *current)
{
    struct tab_read_hint hint = current->reader.hint;
    struct tab_cursor cursor;
    hint.dead_before_us = 0;
    tab_cursor_open(&cursor, current->tablet, &page->key, hint);
    cursor.claim.impatient = true;
    tab_row_reader_seek(&cursor.reader, page->key);
    bool taken = take_if_key(page, &cursor, step(&cursor));
    close_cursor(&cursor);
    return taken;
}

/* Answers the next key, with a cursor as for take_if_key. */
static CH_WAITS void take_key(struct page *page, struct tab_cursor *cursor, struct base_bytes row)
{
    uint64_t taken = page->taken;
    if (!take_if_key(page, cursor, row) ||
        (page->taken == taken && cursor->skips_history && !take_from_history(page, cursor))) {
        page->over = true;
        return;
    }
    note_progress(page, cursor);
    page->out->keys_read++;
    next_key(page);
}

/* Moves *row as take_key needs it. False: the page is over, or that takes more than `steps`. */
static CH_WAITS bool reach_key(const struct page *page, struct tab_cursor *cursor, int steps,
                               struct base_bytes *row)
{
    if (page->over || !page->key.len || !tab_tablet_holds(cursor->tablet, page->key) ||
        !base_bytes_starts_with(page->key, cursor->reader.hint.prefix))
        return false;
    for (; row->len && base_bytes_cmp(*row, page->key) < 0; steps--) {
        if (!steps)
            return false;
        *row = step(cursor);
    }
    return true;
}

/* The number of keys. 0: they are malformed, or do not ascend. */
static size_t count_keys(struct base_bytes keys)
{
    struct base_bytes last = BASE_BYTES_EMPTY;
    size_t count = 0;
    for (struct base_bytes key; keys.len; last = key, count++)
        if (!base_take_lenbytes(&keys, &key) || base_bytes_cmp(last, key) >= 0)
            return 0;
    return count;
}

struct point {
    struct tab_cursor cursor;
    struct base_bytes key;
};

static void seek_point(void *arg)
{
    CH_FIBER_ENTRY();
    struct point *point = arg;
    tab_row_reader_seek(&point->cursor.reader, point->key);
}

/* Seeks the next keys in parallel, so that their blocks share calls to the blockservers. */
static CH_WAITS void take_keys_in_parallel(struct page *page)
{
    struct point *points = base_malloc(PARALLEL_KEYS_MAX * sizeof(*points));
    struct base_bytes key = page->key, keys = page->keys;
    size_t count = 0;
    while (count < PARALLEL_KEYS_MAX && open_at(page, key, true, &points[count].cursor)) {
        points[count++].key = key;
        if (!base_take_lenbytes(&keys, &key))
            break;
    }
    ch_sim_probe(page->server->env, "tablet keys sought in parallel");
    ch_gather_each("keys", seek_point, points, count, sizeof(*points));
    for (size_t i = 0; i < count; i++) {
        if (!page->over)
            take_key(page, &points[i].cursor, step(&points[i].cursor));
        close_cursor(&points[i].cursor);
    }
    free(points);
}

static CH_WAITS void read_keys(struct page *page)
{
    struct tab_cursor cursor;
    bool dense = false;
    page->keys = ch_bytes_of(page->read->keys);
    size_t count = count_keys(page->keys);
    if (count)
        next_key(page);
    while (page->key.len && !page->over && open_at(page, page->key, !dense, &cursor)) {
        const struct ch_counter *fetches = page->server->store.shelf.fetches;
        uint64_t fetched = fetches->value;
        tab_row_reader_seek(&cursor.reader, page->key);
        struct base_bytes row = step(&cursor);
        do
            take_key(page, &cursor, row);
        while (dense && reach_key(page, &cursor, FAR_ROWS, &row));
        dense = !dense && count >= DENSE_KEYS_MIN && reach_key(page, &cursor, NEAR_ROWS, &row) &&
                base_bytes_eq(row, page->key);
        if (dense)
            ch_sim_probe(page->server->env, "tablet dense keys read");
        close_cursor(&cursor);
        /* After a miss of the cache, more are likely. Large rows would take too much memory. */
        if (fetches->value != fetched && !dense && !page->over && page->keys.len &&
            page->rows.len < page->taken * TAB_SSTABLE_BLOCK)
            take_keys_in_parallel(page);
    }
}

/* ---- the call ---- */

static void read_page(void *arg)
{
    CH_FIBER_ENTRY();
    struct page *page = arg;
    struct base_bytes table = ch_bytes_of(page->read->table_name);
    if (page->read->before_us <= 0 || base_status_drop(tab_table_name_check(table)) != BASE_OK ||
        base_status_drop(tab_server_schema(page->server, table, false, page->deadline,
                                           &page->schema)) != BASE_OK)
        return;
    page->until = ch_in(page->server->env, PAGE_MS * CH_MS);
    if (page->read->keys.len)
        read_keys(page);
    else
        read_range(page);
    ch_count(page->server->store.rows_read, page->looked);
    if (page->out->served) {
        page->out->rows = ch_data_of(base_buf_keep(page->arena, &page->rows));
        ch_sim_probe(page->server->env,
                     page->read->count ? "tablet page counted" : "tablet page served");
    }
    base_buf_free(&page->rows);
    tab_schema_unref(page->schema);
}

CH_WAITS struct base_status tab_on_read_pages(void *self, struct ch_call *call, const void *message,
                                              void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__ReadPagesRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    size_t count = request->n_reads;
    size_t bytes = 0;
    if (count > TAB_PAGE_READS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%zu reads: the limit is %d", count,
                                TAB_PAGE_READS_MAX);
    Strata__Tablet__V1__ReadPagesReply *out =
        CH_MESSAGE(arena, Strata__Tablet__V1__ReadPagesReply, strata__tablet__v1__read_pages_reply);
    struct page *pages = BASE_NEW_ARRAY(arena, struct page, count);
    ch_time deadline = tab_call_deadline(server, call);
    out->pages = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__Page *, count);
    out->n_pages = count;
    for (size_t i = 0; i < count; i++) {
        out->pages[i] = CH_MESSAGE(arena, Strata__Tablet__V1__Page, strata__tablet__v1__page);
        pages[i] =
            (struct page){ server, request->reads[i], out->pages[i], arena, &bytes, deadline };
    }
    ch_gather_each("pages", read_page, pages, count, sizeof(*pages));
    if (count > 1)
        ch_sim_probe(server->env, "tablet reads shared a call");
    *reply = out;
    return tab_store_check(&server->store);
}
