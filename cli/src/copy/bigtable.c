/* bigtable.c: rows as the items of a copy. A set is a table, and an item's value a struct tab_row
 * with its cells in order. */
#include "bigtable.h"

#include <stdlib.h>

#include "google/bigtable/v2/bigtable.strata.h"
#include "tablet/client_chunks.h"

#define PB(Type) Google__Bigtable__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__V2__##name
#define NEW(arena, Type, name) CH_MESSAGE(arena, PB(Type), google__bigtable__v2__##name)
#define METHOD(name) &google__bigtable__v2__bigtable__service.methods[NAME(BIGTABLE__##name)]
#define RULE(name) GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_##name
#define RECORD(name) NAME(READ_CHANGE_STREAM_RESPONSE__STREAM_RECORD_##name)

enum {
    PAGE_BYTES_MAX = 8 << 20,
    CELL_BYTES = 16, /* beside its qualifier and value */
    KEY_TEXT_BYTES = 4096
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
    struct base_status status;
    unsigned tries = 0;

    request.table_name = table_of(set)->name;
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
    int64_t now_us;
    size_t rows;
    struct tab_chunk_reader chunks;
};

/* `newer` counts the column's cells before this one. */
static bool is_garbage(const Google__Bigtable__Admin__V2__GcRule *rule, size_t newer, double age_s)
{
    size_t count = 0;

    switch (rule ? rule->rule_case : 0) {
    case RULE(MAX_NUM_VERSIONS):
        return rule->max_num_versions > 0 && newer >= (size_t)rule->max_num_versions;
    case RULE(MAX_AGE):
        return age_s > (double)rule->max_age->seconds + rule->max_age->nanos / 1e9;
    case RULE(UNION):
        for (size_t i = 0; i < rule->union_->n_rules; i++)
            count += is_garbage(rule->union_->rules[i], newer, age_s);
        return count > 0;
    case RULE(INTERSECTION):
        for (size_t i = 0; i < rule->intersection->n_rules; i++)
            count += is_garbage(rule->intersection->rules[i], newer, age_s);
        return count > 0 && count == rule->intersection->n_rules;
    default:
        return false;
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
            family = tab_family_find(table_of(reading->query->set)->source, cell->family);
        if (family && is_garbage(family->gc_rule, newer,
                                 ((double)reading->now_us - (double)cell->timestamp_us) / 1e6))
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

static PB(RowSet) * row_set_of(const struct copy_query *query, struct base_arena *arena)
{
    PB(RowSet) *rows = NEW(arena, RowSet, row_set);
    PB(RowRange) *range = NEW(arena, RowRange, row_range);

    for (size_t i = 0; i < query->key_count; i++)
        COPY_APPEND(arena, rows, row_keys, ch_data_of(query->keys[i]));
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

static CH_WAITS struct base_status page_read(struct copy *copy, struct copy_side *side,
                                             const struct copy_query *query, struct copy_page *page)
{
    PB(ReadRowsRequest) request = NAME(READ_ROWS_REQUEST__INIT);
    struct base_status status;
    unsigned tries = 0;

    request.table_name = table_of(query->set)->name;
    request.rows_limit = (int64_t)query->limit;
    do {
        struct reading reading = { query, page, ch_wall_us(copy->cli->env) };

        base_arena_reset(&page->arena);
        *page = (struct copy_page){ .arena = page->arena };
        request.rows = row_set_of(query, &page->arena);
        tab_chunk_reader_init(&reading.chunks, false);
        status = copy_stream(side, METHOD(READ_ROWS), &request, chunks_take, &reading);
        if (!base_failed(status) && reading.chunks.in_row && !page->more)
            status =
                base_status_make(BASE_UNAVAILABLE, "%s ended a read inside a row", side->address);
        tab_chunk_reader_destroy(&reading.chunks);
    } while (copy_retry(side, &status, &tries));
    return status;
}

/* ---- writing ---- */

struct writing {
    struct copy *copy;
    struct base_arena *arena;
    const PB(MutateRowsRequest) * request;
    size_t confirmed;
};

static struct base_status results_take(void *self, void *message, bool *enough)
{
    const PB(MutateRowsResponse) *reply = message;
    struct writing *writing = self;

    for (size_t i = 0; i < reply->n_entries; i++, writing->confirmed++) {
        const Google__Rpc__Status *result = reply->entries[i]->status;
        uint64_t index = (uint64_t)reply->entries[i]->index;

        if (index >= writing->request->n_entries)
            return base_status_make(BASE_INTERNAL, "MutateRows answers for an unknown entry");
        if (result && result->code)
            return base_status_make(
                (unsigned)result->code <= BASE_UNAUTHENTICATED ? result->code : BASE_UNKNOWN,
                "row %s: %.*s",
                base_bytes_show(writing->arena,
                                ch_bytes_of(writing->request->entries[index]->row_key),
                                KEY_TEXT_BYTES),
                BASE_FMT(ch_bytes_of(result->message)));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status request_send(void *self, const PB(MutateRowsRequest) * request)
{
    struct writing *writing = self;

    writing->request = request;
    writing->confirmed = 0;
    BASE_TRY(
        copy_stream(&writing->copy->target, METHOD(MUTATE_ROWS), request, results_take, writing));
    if (writing->confirmed < request->n_entries)
        return base_status_make(BASE_UNAVAILABLE, "the target did not confirm all rows");
    return BASE_STATUS_OK;
}

/* A retry repeats whole rows, because a part of a split row would add to its aggregates again. */
static CH_WAITS struct base_status items_write(struct copy *copy, const struct copy_set *set,
                                               const struct copy_item *items, size_t count,
                                               struct base_arena *arena)
{
    struct writing writing = { copy, arena };
    struct tab_writer writer = { .table = table_of(set)->name,
                                 .schema = table_of(set)->source,

                                 .send = request_send,
                                 .self = &writing };
    struct base_status status = BASE_STATUS_OK;
    unsigned tries = 0;

    do {
        for (size_t i = 0; i < count && !base_failed(status); i++) {
            struct tab_row row =
                items[i].value ? *(struct tab_row *)items[i].value : (struct tab_row){ 0 };

            row.key = items[i].key;
            status = tab_writer_add_row(&writer, &row, items[i].replaces);
        }
        if (!base_failed(status))
            status = tab_writer_flush(&writer);
    } while (copy_retry(&copy->target, &status, &tries));
    return status;
}

/* ---- the change stream ---- */

struct following {
    struct copy *copy;
    struct copy_keys *keys;
    struct base_arena arena;
    PB(StreamPartition) * *partitions; /* grows when one splits or merges */
    size_t n_partitions;
    struct base_buf token; /* of the partition that is being read */
    unsigned tries;
    bool closed;
    struct base_status failure; /* of a comparison, which has had its own retries */
};

static void partition_add(struct following *following, const PB(StreamPartition) * partition)
{
    if (partition)
        COPY_APPEND(&following->arena, following, partitions,
                    (PB(StreamPartition) *)ch_proto_copy(&partition->base, &following->arena));
}

static struct base_status partition_take(void *self, void *reply, bool *enough)
{
    partition_add(self, ((PB(GenerateInitialChangeStreamPartitionsResponse) *)reply)->partition);
    return BASE_STATUS_OK;
}

/* New partitions are read from the pass's start time. That repeats changes, but needs no tokens
 * of a merged partition's other parts. */
static struct base_status close_take(struct following *following,
                                     const PB(ReadChangeStreamResponse__CloseStream) * close)
{
    following->closed = true;
    for (size_t i = 0; i < close->n_new_partitions; i++)
        partition_add(following, close->new_partitions[i]);
    for (size_t i = 0; !close->n_new_partitions && i < close->n_continuation_tokens; i++)
        partition_add(following, close->continuation_tokens[i]->partition);
    if (!close->status || !close->status->code || close->n_new_partitions ||
        close->n_continuation_tokens)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION, "the change stream was closed: %.*s",
                            BASE_FMT(ch_bytes_of(close->status->message)));
}

static CH_WAITS struct base_status record_take(void *self, void *message, bool *enough)
{
    const PB(ReadChangeStreamResponse) *record = message;
    struct following *following = self;

    following->tries = 0;
    if (record->stream_record_case == RECORD(CLOSE_STREAM)) {
        *enough = true;
        return close_take(following, record->close_stream);
    }
    if (record->stream_record_case != RECORD(DATA_CHANGE))
        return BASE_STATUS_OK;
    if (record->data_change->row_key.len)
        following->failure = copy_keys_add(following->copy, following->keys,
                                           ch_bytes_of(record->data_change->row_key));
    *enough = base_failed(following->failure);
    if (record->data_change->done && record->data_change->token.len)
        base_buf_set(&following->token, ch_bytes_of(record->data_change->token));
    return BASE_STATUS_OK;
}

static Google__Protobuf__Timestamp *time_of(int64_t us, struct base_arena *arena)
{
    Google__Protobuf__Timestamp *time =
        CH_MESSAGE(arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);

    time->seconds = us / 1000000;
    time->nanos = (int32_t)(us % 1000000 * 1000);
    return time;
}

static CH_WAITS struct base_status partition_read(struct following *following,
                                                  PB(StreamPartition) * partition)
{
    PB(ReadChangeStreamRequest) request = NAME(READ_CHANGE_STREAM_REQUEST__INIT);
    PB(StreamContinuationTokens) tokens = NAME(STREAM_CONTINUATION_TOKENS__INIT);
    PB(StreamContinuationToken) token = NAME(STREAM_CONTINUATION_TOKEN__INIT);
    const struct copy_set *set = following->keys->set;
    struct base_arena *arena = &following->arena;
    struct copy_side *source = &following->copy->source;
    struct base_status status;

    request.table_name = table_of(set)->name;
    request.partition = token.partition = partition;
    request.start_from_case = NAME(READ_CHANGE_STREAM_REQUEST__START_FROM_START_TIME);
    request.start_time = time_of(set->since_us, arena);
    request.end_time = time_of(MAX(following->copy->began_us, set->since_us), arena);
    COPY_APPEND(arena, &tokens, tokens, &token);
    base_buf_clear(&following->token);
    following->closed = false;
    do {
        if (following->token.len) {
            token.token = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&following->token)));
            request.start_from_case =
                NAME(READ_CHANGE_STREAM_REQUEST__START_FROM_CONTINUATION_TOKENS);
            request.continuation_tokens = &tokens;
        }
        status = copy_stream(source, METHOD(READ_CHANGE_STREAM), &request, record_take, following);
        if (base_failed(following->failure))
            return following->failure;
        if (!base_failed(status) && !following->closed)
            status = base_status_make(BASE_UNAVAILABLE, "the change stream ended early");
    } while (copy_retry(source, &status, &following->tries));
    if (status.code == BASE_INVALID_ARGUMENT)
        return base_status_wrap(status, "cannot catch up; copy again with --overwrite alone");
    return status;
}

/* The partitions are read one by one, so that no row is compared twice at a time. */
static CH_WAITS struct base_status changes(struct copy *copy, struct copy_keys *keys, bool *found)
{
    PB(GenerateInitialChangeStreamPartitionsRequest)
    request = NAME(GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS_REQUEST__INIT);
    struct following following = { copy, keys };
    struct base_status status;

    request.table_name = table_of(keys->set)->name;
    do
        status = copy_stream(&copy->source, METHOD(GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS),
                             &request, partition_take, &following);
    while (copy_retry(&copy->source, &status, &following.tries));
    for (size_t i = 0; i < following.n_partitions && !base_failed(status); i++)
        status = partition_read(&following, following.partitions[i]);
    *found = following.n_partitions > 0;
    base_arena_free(&following.arena);
    base_buf_free(&following.token);
    return status;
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
                                        .schema = copy_bigtable_schema,
                                        .split = split,
                                        .read = page_read,
                                        .write = items_write,
                                        .changes = changes,
                                        .equal = equal,
                                        .key_text = key_text };
