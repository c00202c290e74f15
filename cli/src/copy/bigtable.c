/* bigtable.c: rows as the items of a copy. A set is a table, and an item's value a struct tab_row
 * with its cells in order. */
#include "bigtable.h"

#include <math.h>
#include <stdlib.h>

#include "google/bigtable/v2/bigtable.strata.h"
#include "tablet/client_chunks.h"

#define PB(Type) Google__Bigtable__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__V2__##name
#define NEW(arena, Type, name) CH_MESSAGE(arena, PB(Type), google__bigtable__v2__##name)
#define METHOD(name) &google__bigtable__v2__bigtable__service.methods[NAME(BIGTABLE__##name)]
#define RULE(name) GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_##name

enum {
    PAGE_BYTES_MAX = 8 << 20,
    KEYS_BYTES_MAX = 256 << 10, /* of one ReadRows; Google refuses a request of 512 KiB */
    CELL_BYTES = 16,            /* beside its qualifier and value */
    KEY_TEXT_BYTES = 4096,
    OVERLOAD_TRIES = 4 /* progress ends a write's backoff, but under overload so many tries count */
};

static const struct copy_table *table_of(const struct copy_set *set)
{
    return set->schema;
}

/* ---- samples ---- */

struct samples {
    struct base_arena *arena;
    struct base_bytes *keys;
    size_t count;
    int64_t bytes;
};

static struct base_status sample_take(void *self, void *message, bool *enough)
{
    const PB(SampleRowKeysResponse) *reply = message;
    struct samples *samples = self;

    samples->bytes = MAX(samples->bytes, reply->offset_bytes);
    if (reply->row_key.len) {
        BASE_GROW(samples->arena, samples->keys, samples->count);
        samples->keys[samples->count++] =
            base_bytes_dup(samples->arena, ch_bytes_of(reply->row_key));
    }
    return BASE_STATUS_OK;
}

struct base_status copy_bigtable_samples(struct copy *copy, const struct copy_set *set,
                                         struct base_arena *arena, struct base_bytes **keys,
                                         size_t *count, uint64_t *bytes)
{
    PB(SampleRowKeysRequest) request = NAME(SAMPLE_ROW_KEYS_REQUEST__INIT);
    struct samples samples = { arena };
    struct copy_tries tries = { 0 };
    struct base_status status;

    request.table_name = table_of(set)->name;
    request.app_profile_id = ch_data_str(copy->source.app_profile);
    do
        status =
            copy_stream(&copy->source, METHOD(SAMPLE_ROW_KEYS), &request, sample_take, &samples);
    while (copy_retry(&copy->source, &status, &tries));
    *keys = samples.keys;
    *count = copy_keys_sort(samples.keys, samples.count);
    *bytes = (uint64_t)samples.bytes;
    return status;
}

static CH_WAITS struct base_status split(struct copy *copy, const struct copy_set *set,
                                         size_t ranges, struct base_arena *arena,
                                         struct base_bytes **keys, size_t *count)
{
    uint64_t bytes;

    BASE_TRY(copy_bigtable_samples(copy, set, arena, keys, count, &bytes));
    copy->total += bytes;
    return BASE_STATUS_OK;
}

/* ---- reading ---- */

struct reading {
    const struct copy_query *query;
    struct copy_page *page;
    const tab_table_schema *rules; /* has the GC rules that hide cells */
    int64_t now_us;
    size_t rows;
    struct tab_chunk_reader chunks;
};

/* The age above which a cell is garbage. That is -INFINITY for a cell that is garbage at any age,
 * and INFINITY for one that stays. `newer` counts the column's cells before this one. */
static double age_max_s(const Google__Bigtable__Admin__V2__GcRule *rule, size_t newer)
{
    double age_s = INFINITY;

    switch (rule ? rule->rule_case : 0) {
    case RULE(MAX_NUM_VERSIONS):
        if (rule->max_num_versions > 0 && newer >= (size_t)rule->max_num_versions)
            return -INFINITY;
        return INFINITY;
    case RULE(MAX_AGE):
        return (double)rule->max_age->seconds + rule->max_age->nanos / 1e9;
    case RULE(UNION):
        for (size_t i = 0; i < rule->union_->n_rules; i++) {
            double one_s = age_max_s(rule->union_->rules[i], newer);

            age_s = MIN(age_s, one_s);
        }
        return age_s;
    case RULE(INTERSECTION):
        for (size_t i = 0; i < rule->intersection->n_rules; i++) {
            double one_s = age_max_s(rule->intersection->rules[i], newer);

            age_s = i ? MAX(age_s, one_s) : one_s;
        }
        return age_s;
    default:
        return INFINITY;
    }
}

static int column_order(const struct tab_cell *a, const struct tab_cell *b)
{
    int order = base_bytes_cmp(a->family, b->family);

    return order ? order : base_bytes_cmp(a->qualifier, b->qualifier);
}

static int cell_order(const void *left, const void *right)
{
    const struct tab_cell *a = left, *b = right;
    int order = column_order(a, b);

    return order ? order
                 : (a->timestamp_us < b->timestamp_us) - (a->timestamp_us > b->timestamp_us);
}

static size_t cell_bytes(const struct tab_cell *cell)
{
    return cell->family.len + cell->qualifier.len + cell->value.len + CELL_BYTES;
}

/* Google returns cells past their GC rule until it collects them, and Strata hides them at once.
 * So both sides are read without them. */
static bool row_take(void *self, const struct tab_row *read)
{
    struct reading *reading = self;
    struct base_arena *arena = &reading->page->arena;
    struct tab_row *row = BASE_NEW(arena, struct tab_row);
    size_t bytes = read->key.len, newer = 0;
    const copy_family *family = NULL;

    qsort(read->cells, read->cell_count, sizeof(*read->cells), cell_order);
    row->cells = BASE_NEW_ARRAY(arena, struct tab_cell, read->cell_count);
    for (size_t i = 0; i < read->cell_count; i++) {
        const struct tab_cell *cell = &read->cells[i];

        newer = i && column_order(cell - 1, cell) == 0 ? newer + 1 : 0;
        if (!i || !base_bytes_eq(cell[-1].family, cell->family))
            family = tab_family_find(reading->rules, cell->family);
        double age_s = ((double)reading->now_us - (double)cell->timestamp_us) / 1e6;

        if (family && age_s > age_max_s(family->gc_rule, newer))
            continue;
        row->cells[row->cell_count++] =
            (struct tab_cell){ base_bytes_dup(arena, cell->family),
                               base_bytes_dup(arena, cell->qualifier),
                               base_bytes_dup(arena, cell->value), cell->timestamp_us };
        bytes += cell_bytes(cell);
    }
    copy_page_add(reading->page, (struct copy_item){ base_bytes_dup(arena, read->key),
                                                     row->cell_count ? row : NULL, bytes });
    reading->page->more =
        ++reading->rows >= reading->query->limit || reading->page->bytes > PAGE_BYTES_MAX;
    return true;
}

static CH_WAITS struct base_status chunks_take(void *self, void *reply, bool *enough)
{
    struct reading *reading = self;

    BASE_TRY(tab_chunk_reader_take(&reading->chunks, reply, row_take, reading));
    *enough = reading->page->bytes > PAGE_BYTES_MAX;
    return BASE_STATUS_OK;
}

/* Of a list of keys, it takes as many as fit into a request. */
static PB(RowSet) * row_set_of(const struct copy_query *query, struct base_arena *arena)
{
    PB(RowSet) *rows = NEW(arena, RowSet, row_set);
    PB(RowRange) *range = NEW(arena, RowRange, row_range);

    for (size_t i = 0, bytes = 0; i < query->key_count && bytes < KEYS_BYTES_MAX; i++)
        bytes += COPY_APPEND(arena, rows, row_keys, ch_data_of(query->keys[i])).len;
    if (query->after.len) {
        range->start_key_case = NAME(ROW_RANGE__START_KEY_START_KEY_OPEN);
        range->start_key_open = ch_data_of(query->after);
    }
    if (query->last.len) {
        range->end_key_case = NAME(ROW_RANGE__END_KEY_END_KEY_CLOSED);
        range->end_key_closed = ch_data_of(query->last);
    }
    if (!query->key_count)
        COPY_APPEND(arena, rows, row_ranges, range);
    return rows;
}

/* The rows before a break in the stream are a page, so the next read resumes after them. */
static CH_WAITS struct base_status page_read(struct copy *copy, struct copy_side *side,
                                             const struct copy_query *query, struct copy_page *page)
{
    PB(ReadRowsRequest) request = NAME(READ_ROWS_REQUEST__INIT);
    PB(RowFilter) no_values = NAME(ROW_FILTER__INIT);
    const struct copy_table *table = table_of(query->set);
    /* The guard must see the rows that a new rule of the source would remove from the target. */
    bool own_rules = query->keys_only && !side->is_source && table->target;
    struct copy_tries tries = { 0 };
    struct base_status status;
    bool broke;

    no_values.filter_case = NAME(ROW_FILTER__FILTER_STRIP_VALUE_TRANSFORMER);
    no_values.strip_value_transformer = true;
    request.filter = query->keys_only ? &no_values : NULL;
    request.table_name = table->name;
    request.app_profile_id = ch_data_str(side->app_profile);
    request.rows = row_set_of(query, &page->arena);
    request.rows_limit = (int64_t)query->limit;
    do {
        struct reading reading = { query, page, own_rules ? table->target : table->source,
                                   ch_wall_us(copy->cli->env) };

        tab_chunk_reader_init(&reading.chunks, false);
        status = copy_stream(side, METHOD(READ_ROWS), &request, chunks_take, &reading);
        if (!base_failed(status) && reading.chunks.in_row && !page->more)
            status =
                base_status_make(BASE_UNAVAILABLE, "%s ended a read inside a row", side->address);
        tab_chunk_reader_destroy(&reading.chunks);
        broke = copy_retry(side, &status, &tries);
    } while (broke && !page->last.len);
    page->more |= broke;
    if (!page->more && request.rows->n_row_keys < query->key_count) {
        page->last = query->keys[request.rows->n_row_keys - 1];
        page->more = true;
    }
    return status;
}

/* ---- writing ---- */

struct writing {
    struct copy *copy;
    struct base_arena *arena;
    PB(MutateRowsRequest) request; /* the entries that are left */
    bool *written;                 /* for each of them */
    struct base_status failure;    /* of an entry that is to be repeated */
};

static struct base_status results_take(void *self, void *message, bool *enough)
{
    const PB(MutateRowsResponse) *reply = message;
    struct writing *writing = self;

    for (size_t i = 0; i < reply->n_entries; i++) {
        const Google__Rpc__Status *result = reply->entries[i]->status;
        uint64_t index = (uint64_t)reply->entries[i]->index;

        if (index >= writing->request.n_entries)
            return base_status_make(BASE_INTERNAL, "MutateRows answers for an unknown entry");
        writing->written[index] = !result || !result->code;
        if (writing->written[index])
            continue;
        enum base_code code =
            (unsigned)result->code <= BASE_UNAUTHENTICATED ? result->code : BASE_UNKNOWN;

        if (copy_may_pass(code) && base_failed(writing->failure))
            continue;
        struct base_status failure = base_status_make(
            code, "row %s: %.*s",
            base_bytes_show(writing->arena, ch_bytes_of(writing->request.entries[index]->row_key),
                            KEY_TEXT_BYTES),
            BASE_FMT(ch_bytes_of(result->message)));

        if (!copy_may_pass(code))
            return failure;
        writing->failure = base_status_wrap(failure, "the target");
    }
    return BASE_STATUS_OK;
}

/* Sends the entries once, and keeps those that were not written. */
static CH_WAITS struct base_status entries_send(struct writing *writing)
{
    PB(MutateRowsRequest) *request = &writing->request;
    size_t sent = request->n_entries;

    memset(writing->written, 0, sent * sizeof(*writing->written));
    struct base_status status =
        copy_stream(&writing->copy->target, METHOD(MUTATE_ROWS), request, results_take, writing);

    request->n_entries = 0;
    for (size_t i = 0; i < sent; i++)
        if (!writing->written[i])
            request->entries[request->n_entries++] = request->entries[i];
    if (!request->n_entries)
        base_status_free(&status);
    else if (!base_failed(status))
        status = base_failed(writing->failure)
                     ? base_status_copy(&writing->failure)
                     : base_status_make(BASE_UNAVAILABLE, "the target did not confirm all rows");
    base_status_free(&writing->failure);
    return status;
}

static CH_WAITS struct base_status request_send(void *self, const PB(MutateRowsRequest) * request)
{
    struct writing *writing = self;
    struct copy_side *target = &writing->copy->target;
    struct copy_tries tries = { 0 };
    struct base_status status;

    writing->request = *request;
    writing->request.app_profile_id = ch_data_str(target->app_profile);
    writing->request.entries =
        base_arena_memdup(writing->arena, request->entries, request->n_entries * sizeof(void *));
    writing->written = BASE_NEW_ARRAY(writing->arena, bool, request->n_entries);
    do {
        size_t before = writing->request.n_entries;

        status = entries_send(writing);
        unsigned kept = status.code == BASE_RESOURCE_EXHAUSTED ? OVERLOAD_TRIES : 0;

        if (writing->request.n_entries < before)
            tries = (struct copy_tries){ MIN(tries.all, kept) };
    } while (copy_retry(target, &status, &tries));
    return status;
}

static CH_WAITS struct base_status items_write(struct copy *copy, const struct copy_set *set,
                                               const struct copy_item *items, size_t count,
                                               struct base_arena *arena)
{
    struct writing writing = { copy, arena };
    struct tab_writer writer = { .table = table_of(set)->name,
                                 .schema = table_of(set)->source,
                                 .send = request_send,
                                 .self = &writing };

    for (size_t i = 0; i < count; i++) {
        struct tab_row row =
            items[i].value ? *(struct tab_row *)items[i].value : (struct tab_row){ 0 };

        row.key = items[i].key;
        BASE_TRY(tab_writer_add_row(&writer, &row, items[i].replaces));
    }
    return tab_writer_flush(&writer);
}

/* Google takes larger cells than Strata, and a table that exists may have coarser timestamps. */
static CH_WAITS struct base_status item_check(struct copy *copy, const struct copy_set *set,
                                              const struct copy_item *item,
                                              struct base_arena *arena)
{
    const struct tab_row *row = item->value;
    tab_table_schema schema = *table_of(set)->source;
    struct tab_writer checker = { .schema = &schema };

    if (table_of(set)->target)
        schema.granularity = table_of(set)->target->granularity;
    for (size_t i = 0; i < row->cell_count; i++)
        BASE_TRY(base_status_wrap(tab_writer_add(&checker, item->key, &row->cells[i]), "%s",
                                  set->label));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status writes_check(struct copy *copy)
{
    PB(MutateRowsRequest) write = NAME(MUTATE_ROWS_REQUEST__INIT);
    PB(ReadRowsRequest) read = NAME(READ_ROWS_REQUEST__INIT);

    BASE_TRY(copy_obstacle(copy, copy_bigtable_profile_check(copy)));
    write.app_profile_id = read.app_profile_id = ch_data_str(copy->target.app_profile);
    read.rows_limit = 1;
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next) {
        if (!set->listed)
            continue;
        write.table_name = read.table_name = table_of(set)->name;
        BASE_TRY(copy_permission_check(copy, METHOD(MUTATE_ROWS), &write));
        BASE_TRY(copy_permission_check(copy, METHOD(READ_ROWS), &read));
    }
    return BASE_STATUS_OK;
}

/* ---- comparing ---- */

static bool equal(void *left, void *right)
{
    const struct tab_row *a = left, *b = right;

    if (a->cell_count != b->cell_count)
        return false;
    for (size_t i = 0; i < a->cell_count; i++)
        if (cell_order(&a->cells[i], &b->cells[i]) != 0 ||
            !base_bytes_eq(a->cells[i].value, b->cells[i].value))
            return false;
    return true;
}

/* Each cell counts alone, because the cells of a row expire at different times. */
static void item_digest(const struct copy_set *set, const struct copy_item *item, bool removes,
                        struct copy_digest *digest)
{
    const struct tab_row *row = item->value;
    const copy_family *family = NULL;
    uint64_t key_hash = copy_hash(item->key, 0);
    size_t newer = 0;

    for (size_t i = 0; i < row->cell_count; i++) {
        const struct tab_cell *cell = &row->cells[i];
        uint64_t hash = copy_hash(cell->family, key_hash);

        hash = copy_hash(cell->qualifier, hash);
        hash = copy_hash(cell->value, hash + (uint64_t)cell->timestamp_us);
        newer = i && column_order(cell - 1, cell) == 0 ? newer + 1 : 0;
        if (!i || !base_bytes_eq(cell[-1].family, cell->family))
            family = tab_family_find(table_of(set)->source, cell->family);
        double life_s = age_max_s(family ? family->gc_rule : NULL, newer);

        copy_digest_add(digest, removes ? -hash : hash, (double)cell->timestamp_us / 1e6 + life_s);
    }
}

static const char *key_text(struct base_arena *arena, const struct copy_set *set,
                            struct base_bytes key)
{
    return base_arena_printf(arena, "%s/%s", set->label,
                             base_bytes_show(arena, key, KEY_TEXT_BYTES));
}

const struct copy_api copy_bigtable = { .name = "bigtable",
                                        .items = "rows",
                                        .progress_in_bytes = true,
                                        .changes_have_deletions = true,
                                        .survey = copy_bigtable_survey,
                                        .source_check = copy_bigtable_source_check,
                                        .set_identify = copy_bigtable_identify,
                                        .groups_count = copy_bigtable_families_count,
                                        .lacks_family = copy_bigtable_lacks_family,
                                        .schema = copy_bigtable_schema,
                                        .split = split,
                                        .writes_check = writes_check,
                                        .changes_check = copy_bigtable_changes_check,
                                        .item_check = item_check,
                                        .read = page_read,
                                        .write = items_write,
                                        .changes = copy_bigtable_changes,
                                        .equal = equal,
                                        .item_digest = item_digest,
                                        .key_text = key_text };
