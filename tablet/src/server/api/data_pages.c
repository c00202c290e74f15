/* data_pages.c: ReadPages answers several snapshot reads, each with one page of packed rows, with
 * a count or with a run. It reads only this server's tablets, and passes nothing on.
 *
 * Invariants:
 * 1. A page has whole rows, and a page that is served has made progress.
 * 2. Whatever is in a read's way ends its page before the row: a failure, a large row, a tablet
 *    that has changed or is not here. The caller's ReadRows deals with it, and reports errors.
 * 3. A call keeps about CALL_BYTES_MAX of rows. It never waits for its client or for the turn of
 *    large blocks (claim.h), so it needs no loan of its views.
 * 4. Only a call with a `large` read waits for memory, before it reads. Any other read that
 *    outgrows its part of the call's reservation, or its caller's `small_bytes`, is `too_large`. */
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/reservation.h"
#include "chassis/sim.h"
#include "client/packed.h"
#include "data.h"
#include "engine/alike.h"
#include "base/run.h"

enum {
    CALL_BYTES_MAX = 2 * TAB_PAGE_BYTES_MAX,
    PAGE_MS = 100,
    LOOK_ROWS = 16,         /* between two looks at the clock */
    ALIKE_ROWS = 32,        /* that count as one of those, if the reader's shortcut finds them */
    ALIKE_VALUE_BYTES = 64, /* of such a row, at most */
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
    size_t small_bytes; /* with more, the page is too large */
    bool too_large;
    struct tab_schema *schema;
    struct base_buf rows;
    uint64_t looked, taken; /* rows; taken: those with cells in the answer */
    uint64_t steps;
    size_t bytes; /* of the rows, with whole keys */
    uint64_t rows_max, bytes_max, skipped_max;
    size_t shared; /* the cursor's row begins with at least so many bytes of the run's last row */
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

static void close_cursor(struct page *page, struct tab_cursor *cursor)
{
    page->too_large = page->too_large || cursor->claim.lacks_grant;
    base_status_drop(tab_cursor_close(cursor, BASE_STATUS_OK));
}

/* Counts a row or a missing key, and decides whether the page is full. */
static inline void note_row(struct page *page, const struct tab_cursor *cursor)
{
    cursor->tablet->load.rows++;
    page->looked++;
    page->over = page->taken >= page->rows_max || page->bytes >= page->bytes_max ||
                 page->looked - page->taken >= page->skipped_max;
}

/* The same, and now and then it looks for other reasons to end the page. */
static CH_WAITS void note_progress(struct page *page, const struct tab_cursor *cursor)
{
    note_row(page, cursor);
    if (++page->steps % LOOK_ROWS || page->over)
        return;
    ch_yield_if_long();
    page->over = ch_now(page->server->env) >= page->until || ch_cancelled() ||
                 cursor->tablet->state != TAB_SERVING || tab_cursor_stale(cursor);
}

static inline bool is_wanted(const struct page *page, struct tab_cursor *cursor,
                             const struct tab_cell_view *cell)
{
    struct base_bytes least = ch_bytes_of(page->read->value_min);
    if (tab_is_tombstone(cell->value))
        tab_cursor_note_cell(cursor, cell);
    if (!page->read->count)
        return true;
    return least.len == 1 ? cell->value.len && cell->value.data[0] >= least.data[0]
                          : base_bytes_cmp(cell->value, least) >= 0;
}

/* Appends a cell of the cursor's row. False: it does not fit. */
static bool put_cell(struct page *page, const struct tab_cursor *cursor,
                     const struct tab_cell_view *cell, bool first)
{
    struct base_bytes row = base_buf_bytes(&cursor->reader.plain);
    size_t before = page->rows.len, skip = page->read->key_skip;
    if (before + cell->value.len > page->small_bytes)
        page->too_large = true;
    if (page->too_large || *page->call_bytes + cell->value.len > CALL_BYTES_MAX)
        return false;
    if (!page->read->run) {
        tab_packed_put(&page->rows, first ? row : BASE_BYTES_EMPTY,
                       &(struct tab_cell){ cell->family->name, cell->qualifier, cell->value,
                                           cell->timestamp_us });
        page->bytes = page->rows.len;
    } else if (first && !cell->qualifier.len && skip <= row.len) {
        size_t from = MAX(skip, page->shared), cut = MIN(cell->value.len, page->read->value_skip);
        const struct base_run_row out = { from - skip,
                                          { row.data + from, row.len - from },
                                          { cell->value.data + cut, cell->value.len - cut },
                                          page->read->no_timestamps ? 0 : cell->timestamp_us };
        base_run_put(&page->rows, &out);
        page->shared = row.len;
        page->bytes += row.len + out.value.len;
    } else {
        return false;
    }
    *page->call_bytes += page->rows.len - before;
    return true;
}

/* What a row has added to the page so far. */
struct taking {
    size_t before; /* the length of the page's rows without it */
    uint64_t cells;
    bool refused;
};

static inline void take_cell(struct page *page, struct tab_cursor *cursor,
                             const struct tab_cell_view *cell, struct taking *row)
{
    if (!is_wanted(page, cursor, cell))
        return;
    if (!page->read->count || page->read->run)
        row->refused = !put_cell(page, cursor, cell, !row->cells);
    row->cells++;
}

/* Takes the rest of the row at which the cursor stands. False: it cannot, and the page is as before
 * that row. */
static CH_WAITS bool take_rest(struct page *page, struct tab_cursor *cursor, struct taking row)
{
    struct tab_cell_view cell;
    while (!row.refused && tab_row_reader_next_cell(&cursor->reader, &cell))
        take_cell(page, cursor, &cell, &row);
    if (row.refused || !is_sound(cursor)) {
        page->rows.len = row.before;
        return false;
    }
    page->out->cells += row.cells;
    page->taken += row.cells > 0;
    return true;
}

static CH_WAITS bool take_cells(struct page *page, struct tab_cursor *cursor)
{
    return take_rest(page, cursor, (struct taking){ page->rows.len });
}

static CH_WAITS bool take_row(struct page *page, struct tab_cursor *cursor)
{
    bool taken = take_cells(page, cursor);
    if (taken)
        note_progress(page, cursor);
    return taken;
}

/* ---- ranges ---- */

/* The row begins with at least *common bytes of `end`. That number is made exact. */
static inline bool is_before(struct base_bytes row, struct base_bytes end, size_t *common)
{
    size_t at = *common = base_run_shared(row.data, end.data, *common, MIN(row.len, end.len));
    return !end.len || (at < end.len && (at == row.len || row.data[at] < end.data[at]));
}

/* Takes the cursor's row, and the rows before `end` that the reader's shortcut finds behind it.
 * False: the page ends before the row at which the cursor then stands. */
static CH_WAITS bool take_alike(struct page *page, struct tab_cursor *cursor, struct base_bytes end)
{
    struct tab_row_reader *reader = &cursor->reader;
    struct taking row = { page->rows.len };
    struct tab_cell_view cell;
    size_t common = 0, kept = 0;
    uint64_t looked = page->looked;
    page->shared = 0;
    if (page->over || !is_before(base_buf_bytes(&reader->plain), end, &common))
        return false;
    bool found = tab_row_reader_next_cell(reader, &cell);
    const struct tab_iter *entry = found ? tab_alike_begin(reader, &cell) : NULL;
    while (found) {
        take_cell(page, cursor, &cell, &row);
        if (row.refused || !entry || !tab_alike_next(reader, &entry, &cell, &kept))
            break;
        page->out->cells += row.cells;
        page->taken += row.cells;
        page->shared = MIN(page->shared, kept);
        row = (struct taking){ page->rows.len };
        if (page->looked % ALIKE_ROWS && cell.value.len <= ALIKE_VALUE_BYTES)
            note_row(page, cursor);
        else
            note_progress(page, cursor);
        common = MIN(common, kept);
        if (page->over ||
            (common == kept && !is_before(base_buf_bytes(&reader->plain), end, &common)))
            return false;
    }
    if (page->looked > looked)
        ch_sim_probe(page->server->env, "tablet rows taken alike");
    if (!take_rest(page, cursor, row))
        return false;
    note_progress(page, cursor);
    return true;
}

/* Takes the cursor's row like take_row. *prefix is set to the prefix of the rows that the page is
 * to pass over behind it, in the reader's memory. It is empty if there are none. */
static CH_WAITS bool take_first(struct page *page, struct tab_cursor *cursor,
                                struct base_bytes *prefix)
{
    const struct base_prefix_rule rule = { .skip = page->read->run ? page->read->distinct_skip : 0,
                                           .marker = ch_bytes_of(page->read->distinct_marker) };
    uint64_t taken = page->taken;
    page->shared = 0;
    if (page->over || !take_row(page, cursor))
        return false;
    *prefix = page->taken > taken ? base_prefix_of(rule, base_buf_bytes(&cursor->reader.plain))
                                  : BASE_BYTES_EMPTY;
    if (prefix->len)
        ch_sim_probe(page->server->env, "tablet rest of a prefix passed over");
    return true;
}

/* These read a span of the cursor's tablet. They return where its rest begins or ends, in the
 * page's arena. Empty: no row is left, or the cursor has failed. */
static CH_WAITS struct base_bytes read_up(struct page *page, struct tab_cursor *cursor,
                                          struct tab_span span)
{
    struct base_bytes row;
    tab_row_reader_seek(&cursor->reader, span.start);
    while (tab_row_reader_next_row(&cursor->reader, &row)) {
        if (take_alike(page, cursor, span.end))
            continue;
        row = base_buf_bytes(&cursor->reader.plain);
        return tab_range_holds(span.start, span.end, row) ? base_bytes_dup(page->arena, row)
                                                          : BASE_BYTES_EMPTY;
    }
    return BASE_BYTES_EMPTY;
}

static CH_WAITS struct base_bytes read_firsts_up(struct page *page, struct tab_cursor *cursor,
                                                 struct tab_span span)
{
    struct base_buf behind = { 0 };
    struct base_bytes row, prefix;
    struct base_bytes rest = BASE_BYTES_EMPTY;
    tab_row_reader_seek(&cursor->reader, span.start);
    while (!rest.len && tab_row_reader_next_row(&cursor->reader, &row) &&
           tab_range_holds(span.start, span.end, row)) {
        base_buf_clear(&behind);
        if (!take_first(page, cursor, &prefix))
            rest = base_bytes_dup(page->arena, row);
        else if (prefix.len && base_prefix_end(prefix, &behind))
            tab_row_reader_seek(&cursor->reader, base_buf_bytes(&behind));
    }
    base_buf_free(&behind);
    return rest;
}

static CH_WAITS struct base_bytes read_down(struct page *page, struct tab_cursor *cursor,
                                            struct tab_span span)
{
    struct base_buf last = { 0 };
    struct base_bytes row, prefix;
    struct base_bytes rest = BASE_BYTES_EMPTY;
    base_buf_set(&last, span.end);
    while (!rest.len &&
           tab_row_reader_prev_row(&cursor->reader, base_buf_bytes(&last), !last.len, &row) &&
           base_bytes_cmp(row, span.start) >= 0) {
        base_buf_set(&last, row);
        if (!take_first(page, cursor, &prefix))
            rest = tab_key_after(page->arena, base_buf_bytes(&last));
        else if (prefix.len)
            last.len = prefix.len;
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
        struct base_bytes next = down                        ? read_down(page, &cursor, span)
                                 : page->read->distinct_skip ? read_firsts_up(page, &cursor, span)
                                                             : read_up(page, &cursor, span);
        struct base_bytes edge = down ? span.start : span.end;
        page->out->served = (page->looked || !next.len) && is_sound(&cursor);
        if (!next.len && !base_bytes_eq(edge, down ? asked.start : asked.end))
            next = edge; /* the range goes on in another tablet */
        page->out->next = ch_data_of(next);
    }
    close_cursor(page, &cursor);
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
    return base_bytes_eq(row, page->key) ? take_cells(page, cursor) : is_sound(cursor);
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
    close_cursor(page, &cursor);
    return taken;
}

/* Answers the next key, with a cursor as for take_if_key. */
static CH_WAITS void take_key(struct page *page, struct tab_cursor *cursor, struct base_bytes row)
{
    uint64_t taken = page->taken;
    if (!take_if_key(page, cursor, row) ||
        (page->taken == taken && tab_cursor_skips_history_of(cursor, page->key) &&
         !take_from_history(page, cursor))) {
        page->over = true;
        return;
    }
    note_progress(page, cursor);
    page->out->served = true;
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
        close_cursor(page, &points[i].cursor);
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
        close_cursor(page, &cursor);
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
    if (page->read->run && page->read->keys.len)
        page->over = true;
    page->rows_max = page->read->rows_max ? page->read->rows_max : UINT64_MAX;
    page->skipped_max = page->read->skipped_max ? page->read->skipped_max : UINT64_MAX;
    page->bytes_max = MAX(1, MIN(page->read->bytes_max, TAB_PAGE_BYTES_MAX));
    page->until = ch_in(page->server->env, PAGE_MS * CH_MS);
    if (page->read->keys.len)
        read_keys(page);
    else
        read_range(page);
    ch_count(page->server->store.rows_read, page->looked);
    if (page->too_large && page->read->small_bytes) {
        *page->out = (Strata__Tablet__V1__Page)STRATA__TABLET__V1__PAGE__INIT;
        page->out->too_large = true;
        ch_sim_probe(page->server->env, "tablet page too large for a small read");
    }
    if (page->out->served) {
        page->out->run = page->read->run;
        page->out->skipped = page->read->run ? page->looked - page->taken : 0;
        page->out->rows = ch_data_of(base_buf_keep(page->arena, &page->rows));
        ch_sim_probe(page->server->env, page->read->count && !page->read->run
                                            ? "tablet page counted"
                                            : "tablet page served");
    }
    base_buf_free(&page->rows);
    tab_schema_unref(page->schema);
}

/* Only a read that comes alone can have a grant. */
static CH_WAITS struct base_status reserve(const Strata__Tablet__V1__ReadPagesRequest *request,
                                           ch_time deadline)
{
    enum { COPIES = 3 }; /* the page, the encoded reply, and the transport's buffer */
    const Strata__Tablet__V1__PageRead *alone = request->n_reads == 1 ? request->reads[0] : nullptr;
    struct ch_reservation_terms terms = { .reads = request->n_reads };
    if (alone)
        terms.grant_bytes = COPIES * MIN(alone->bytes_max, TAB_PAGE_BYTES_MAX) + TAB_LARGE_BLOCK;
    ch_reservation_begin(terms);
    return alone && alone->large ? ch_reservation_wait(deadline) : BASE_STATUS_OK;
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
    BASE_TRY(reserve(request, deadline));
    size_t room = ch_reservation_room() / MAX(count, 1);
    out->pages = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__Page *, count);
    out->n_pages = count;
    for (size_t i = 0; i < count; i++) {
        out->pages[i] = CH_MESSAGE(arena, Strata__Tablet__V1__Page, strata__tablet__v1__page);
        pages[i] =
            (struct page){ server, request->reads[i], out->pages[i], arena, &bytes, deadline };
        pages[i].small_bytes = MIN(room, request->reads[i]->small_bytes ?: SIZE_MAX);
    }
    ch_gather_each("pages", read_page, pages, count, sizeof(*pages));
    if (count > 1)
        ch_sim_probe(server->env, "tablet reads shared a call");
    *reply = out;
    return tab_store_check(&server->store);
}
