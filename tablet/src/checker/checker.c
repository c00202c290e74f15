/* checker.c: see tablet/checker.h. */
#include "tablet/checker.h"

#include <sys/param.h>

#include "chassis/fiber.h"
#include "metadata/materialized.h"
#include "metadata/metadata.h"

typedef Strata__Tablet__V1__TableMeta table_meta;

#define VIEW_ADVICE ". If that lasts, delete the materialized view and create it again"

enum {
    PATIENCE_S = 30,      /* with a read that brings no row */
    SHORT_PATIENCE_S = 3, /* after so many tablets in a row have not answered: */
    SILENT_TABLETS = 3,
    FEW_ROWS = 256,
    PROBES_MAX = 4096,       /* for the rows between the corrupt blocks of one tablet */
    SEARCH_PROBES_MAX = 512, /* of one search; adjacent corrupt blocks use them all */
    PROBE_EXTRA_BYTES = 32,  /* by which a probe's key is longer than the bounds of its range */
    PROBE_BYTES_MAX = 4096,  /* the longest row key */
};

struct walk {
    const struct tab_check *check;
    struct tab_client *client;
    struct tab_metadata *metadata;
    const table_meta *table;
    bool of_view;               /* the table belongs to a materialized view */
    struct base_buf start, end; /* of the rows of one tablet that are not read yet */
    bool reversed, advanced;
    unsigned silent, probes;
};

/* A key, and why a read fails there. */
struct bound {
    struct base_bytes key;
    const char *failure;
};
struct range {
    struct bound start, end;
};

static ch_time deadline(const struct walk *w)
{
    return ch_in(w->check->env, PATIENCE_S * CH_S);
}

static bool is_silence(enum base_code code)
{
    return code == BASE_DEADLINE_EXCEEDED || code == BASE_UNAVAILABLE;
}

static bool on_row(void *self, const struct tab_row *row)
{
    struct walk *w = self;
    base_buf_set(w->reversed ? &w->end : &w->start, row->key);
    if (!w->reversed)
        base_buf_put_u8(&w->start, 0);
    w->advanced = true;
    if (w->check->row && !w->of_view)
        w->check->row(w->check->self, ch_bytes_of(w->table->name), row->key);
    return true;
}

static bool is_read(const struct walk *w)
{
    return w->end.len && base_bytes_cmp(base_buf_bytes(&w->start), base_buf_bytes(&w->end)) >= 0;
}

/* The server reads every live cell, but sends no value. Without a test of values, which all of
 * them pass, it would not fetch the large ones. */
static CH_WAITS struct base_status read_once(struct walk *w, int64_t limit)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowFilter filter = GOOGLE__BIGTABLE__V2__ROW_FILTER__INIT;
    Google__Bigtable__V2__RowSet rows = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    Google__Bigtable__V2__RowRange range = GOOGLE__BIGTABLE__V2__ROW_RANGE__INIT, *ranges = &range;
    struct base_arena arena = { 0 };
    range.start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range.start_key_closed = ch_data_of(base_bytes_dup(&arena, base_buf_bytes(&w->start)));
    if (w->end.len) {
        range.end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        range.end_key_open = ch_data_of(base_bytes_dup(&arena, base_buf_bytes(&w->end)));
    }
    rows.row_ranges = &ranges;
    rows.n_row_ranges = 1;
    Google__Bigtable__V2__RowFilter test = filter, strip = filter, *both[] = { &test, &strip };
    Google__Bigtable__V2__ValueRange any = GOOGLE__BIGTABLE__V2__VALUE_RANGE__INIT;
    Google__Bigtable__V2__RowFilter__Chain chain = GOOGLE__BIGTABLE__V2__ROW_FILTER__CHAIN__INIT;
    test.filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_VALUE_RANGE_FILTER;
    test.value_range_filter = &any;
    strip.filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_STRIP_VALUE_TRANSFORMER;
    strip.strip_value_transformer = true;
    chain.filters = both;
    chain.n_filters = 2;
    filter.filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CHAIN;
    filter.chain = &chain;
    request.table_name = w->table->name;
    request.rows = &rows;
    request.filter = &filter;
    request.rows_limit = limit;
    request.reversed = w->reversed;
    ch_time until =
        w->silent < SILENT_TABLETS ? deadline(w) : ch_in(w->check->env, SHORT_PATIENCE_S * CH_S);
    struct base_status status = tab_read_rows(w->client, &request, until, on_row, w);
    base_arena_free(&arena);
    return status;
}

/* After a failure, w->start and w->end enclose what was not read. A read that fails does not send
 * the rows that it has gathered, so ever shorter reads approach the damage. */
static CH_WAITS struct base_status read_range(struct walk *w, bool reversed)
{
    w->reversed = reversed;
    for (int64_t limit = 0; !is_read(w);) {
        w->advanced = false;
        struct base_status status = read_once(w, limit);
        bool damage = base_failed(status) && !is_silence(status.code);
        if (damage ? limit == 1 : !w->advanced || (!limit && !base_failed(status)))
            return status;
        if (damage)
            limit = limit ? 1 : FEW_ROWS;
        base_status_free(&status);
    }
    return BASE_STATUS_OK;
}

/* Sets w->end to the next bound of a tablet behind w->start, or to the end of the check. */
static CH_WAITS struct base_status find_end(struct walk *w, struct base_arena *arena)
{
    struct base_buf from = { 0 }, to = { 0 };
    struct base_bytes start = base_buf_bytes(&w->start), limit = w->check->end;
    Strata__Tablet__V1__TabletMeta *tablet;
    struct tab_meta_row *rows;
    size_t count;
    base_buf_set(&w->end, limit);
    tab_meta_seek_key(&from, w->table->id, start);
    tab_meta_table_end(&to, w->table->id);
    struct base_bytes first = base_buf_keep(arena, &from), last = base_buf_keep(arena, &to);
    BASE_TRY(tab_metadata_scan(w->metadata, first, last, 1, deadline(w), arena, &rows, &count));
    if (count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(tab_meta_decode(rows[0].value, arena, &tablet));
    struct base_bytes bound = ch_bytes_of(tablet->start);
    if (base_bytes_cmp(bound, start) <= 0)
        bound = ch_bytes_of(tablet->end);
    if (base_bytes_cmp(bound, start) > 0 && tab_range_holds(start, limit, bound))
        base_buf_set(&w->end, bound);
    return BASE_STATUS_OK;
}

static CH_WAITS bool is_deleted(struct walk *w, struct base_arena *arena)
{
    table_meta *now;
    enum base_code code = base_status_drop(tab_meta_get_table(
        w->metadata, ch_bytes_of(w->table->name), deadline(w), arena, &now, NULL));
    return code == BASE_NOT_FOUND || (code == BASE_OK && now->id != w->table->id);
}

/* The mean of two keys, as numbers of `width` bytes. An empty `high` is the greatest. */
static struct base_bytes key_between(struct base_bytes low, struct base_bytes high, size_t width,
                                     struct base_arena *arena)
{
    uint8_t *key = base_arena_alloc(arena, width);
    unsigned carry = 0, padding = high.len ? 0 : UINT8_MAX;
    for (size_t i = width; i-- > 0; carry >>= 8) {
        carry += (i < low.len ? low.data[i] : 0U) + (i < high.len ? high.data[i] : padding);
        key[i] = (uint8_t)carry;
    }
    for (size_t i = 0; i < width; i++, carry &= 1) {
        carry = carry << 8 | key[i];
        key[i] = (uint8_t)(carry >> 1);
    }
    return base_bytes(key, width);
}

/* Bisects a range that fails at both ends, breadth first. True: it has read a row in between, and
 * *found is the range that this read has covered. A failure names its file and offset. So two keys
 * with the same failure need the same block, and so do all keys between them. */
static CH_WAITS bool read_between(struct walk *w, struct range whole, struct base_arena *arena,
                                  struct range *found)
{
    size_t width = MIN(MAX(whole.start.key.len, whole.end.key.len) + PROBE_EXTRA_BYTES,
                       PROBE_BYTES_MAX),
           count = 0;
    unsigned most = MIN(w->probes + SEARCH_PROBES_MAX, PROBES_MAX);
    struct range *queue = NULL;
    BASE_GROW(arena, queue, count);
    queue[count++] = whole;
    for (size_t i = 0; i < count && w->probes < most; i++) {
        struct range range = queue[i];
        struct bound middle = { key_between(range.start.key, range.end.key, width, arena) };
        if (strcmp(range.start.failure, range.end.failure) == 0 ||
            base_bytes_cmp(middle.key, range.start.key) <= 0 ||
            !tab_range_holds(range.start.key, range.end.key, middle.key))
            continue;
        base_buf_set(&w->start, middle.key);
        base_buf_set(&w->end, whole.end.key);
        w->reversed = w->advanced = false;
        w->probes++;
        struct base_status status = read_once(w, 1);
        middle.failure = base_failed(status) ? base_arena_strdup(arena, base_status_text(&status))
                                             : range.end.failure;
        enum base_code code = base_status_drop(status);
        if (w->advanced)
            *found = (struct range){ middle, { base_bytes_dup(arena, base_buf_bytes(&w->start)) } };
        if (w->advanced || (code != BASE_OK && code != BASE_DATA_LOSS))
            return w->advanced;
        BASE_GROW(arena, queue, count);
        queue[count++] = (struct range){ range.start, middle };
        BASE_GROW(arena, queue, count);
        queue[count++] = (struct range){ middle, range.end };
    }
    return false;
}

/* Moves one bound of a range inwards as far as rows can be read. False: nothing is left of it. */
static CH_WAITS bool narrow(struct walk *w, struct range *range, bool reversed,
                            struct base_arena *arena)
{
    struct bound *bound = reversed ? &range->end : &range->start;
    if (bound->failure)
        return true;
    base_buf_set(&w->start, range->start.key);
    base_buf_set(&w->end, range->end.key);
    struct base_status status = read_range(w, reversed);
    bound->key = base_bytes_dup(arena, base_buf_bytes(reversed ? &w->end : &w->start));
    bound->failure = base_arena_strdup(arena, base_status_text(&status));
    return base_status_drop(status) != BASE_OK;
}

/* A read has failed at w->start. Reads what it can up to w->end, and reports the rest. */
static CH_WAITS void read_around(struct walk *w, const char *failure, struct base_arena *arena)
{
    struct range *stack = BASE_NEW_ARRAY(arena, struct range, PROBES_MAX + 1), found;
    stack[0] = (struct range){ { base_bytes_dup(arena, base_buf_bytes(&w->start)), failure },
                               { base_bytes_dup(arena, base_buf_bytes(&w->end)),
                                 w->silent ? failure : NULL } };
    w->probes = 0;
    for (size_t count = 1; count > 0;) {
        struct range range = stack[--count];
        if (!narrow(w, &range, false, arena) || !narrow(w, &range, true, arena))
            continue;
        if (read_between(w, range, arena, &found)) {
            stack[count++] = (struct range){ { found.end.key }, range.end };
            stack[count++] = (struct range){ range.start, { found.start.key } };
        } else if (w->check->unreadable) {
            w->check->unreadable(w->check->self, ch_bytes_of(w->table->name), range.start.key,
                                 range.end.key,
                                 base_arena_printf(arena, "%s%s", range.start.failure,
                                                   w->of_view ? VIEW_ADVICE : ""));
        }
    }
}

/* Reads one tablet from w->start on, and moves that behind it. Returns whether another follows. */
static CH_WAITS bool check_tablet(struct walk *w, struct base_arena *arena)
{
    struct base_status status = find_end(w, arena);
    struct base_bytes end = base_bytes_dup(arena, base_buf_bytes(&w->end));
    if (!base_failed(status))
        status = read_range(w, false);
    w->silent = is_silence(status.code) ? w->silent + 1 : 0;
    bool over = base_failed(status) && (ch_cancelled() || is_deleted(w, arena));
    if (base_failed(status) && !over)
        read_around(w, base_status_text(&status), arena);
    base_status_free(&status);
    base_buf_set(&w->start, end);
    return !over && !base_bytes_eq(end, w->check->end);
}

static CH_WAITS struct base_status check_tables(struct walk *w, struct base_arena *arena,
                                                uint64_t *tables)
{
    struct tab_meta_row *rows;
    size_t count;
    BASE_TRY(
        tab_meta_list_named(w->metadata, 't', w->check->prefix, deadline(w), arena, &rows, &count));
    for (size_t i = 0; i < count; i++) {
        ProtobufCMessage *message;
        BASE_TRY(ch_proto_decode(&strata__tablet__v1__table_meta__descriptor, rows[i].value, arena,
                                 &message));
        w->table = (const table_meta *)message;
        if (w->table->creating || (w->table->restore && w->table->restore->source) ||
            (w->table->materialized && !w->table->materialized->filled_us) ||
            (w->check->exact &&
             !base_bytes_eq_str(ch_bytes_of(w->table->name), w->check->prefix)) ||
            (w->check->except && base_bytes_eq_str(ch_bytes_of(w->table->name), w->check->except)))
            continue;
        w->of_view = tab_table_role(ch_bytes_of(w->table->name)) != TAB_PLAIN_TABLE;
        if (w->check->table)
            w->check->table(w->check->self, ch_bytes_of(w->table->name));
        base_buf_set(&w->start, w->check->start);
        for (bool more = true; more;) {
            struct base_arena tablet = { 0 };
            more = check_tablet(w, &tablet);
            base_arena_free(&tablet);
        }
        if (ch_cancelled())
            return base_status_make(BASE_CANCELLED, "it was interrupted");
        *tables += !w->of_view;
    }
    return BASE_STATUS_OK;
}

struct base_status tab_check_tables(const struct tab_check *check, uint64_t *tables)
{
    struct base_arena arena = { 0 };
    struct tab_client_options options = {
        check->naming, base_arena_printf(&arena, "/%s/tabletserver", check->cell)
    };
    struct walk w = { .check = check,
                      .client = tab_client_new(check->env, &options),
                      .metadata = tab_metadata_new(check->env, check->naming, check->cell) };
    struct base_status status = check_tables(&w, &arena, tables);
    tab_metadata_free(w.metadata);
    tab_client_free(w.client);
    base_buf_free(&w.start);
    base_buf_free(&w.end);
    base_arena_free(&arena);
    return base_status_wrap(status, "read the tables");
}
