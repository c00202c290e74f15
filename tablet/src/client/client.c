/* client.c: see tablet/tablet.h. Works with any service that speaks google.bigtable.v2.
 *
 * This layer alone retries its calls. Reads resume after the last whole row. Writes with explicit
 * timestamps are repeated entry by entry, because writing the same cell again changes nothing.
 * Server timestamps, increments and conditional writes would change something. They are sent again
 * only if the server provably never saw them. */
#include "tablet/tablet.h"

#include <stdlib.h>

#include "batch.h"
#include "base/backoff.h"
#include "chassis/trace.h"
#include "tablet/client_chunks.h"
#include "tablet/drop.h"
#include "tablet/split.h"
#include "chassis/rpc_client.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "client_int.h"

enum { BACKOFF_MS_MIN = 10, BACKOFF_MS_MAX = 500 };

#define DATA_METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])
#define ADMIN_METHOD(NAME)                                       \
    (&google__bigtable__admin__v2__bigtable_table_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME])

struct tab_client *tab_client_new(struct ch_env *env, const struct tab_client_options *options)
{
    struct tab_client *client = base_calloc(1, sizeof(*client));
    struct ch_client_options rpc = { .resolver = ch_naming_resolver(options->naming),
                                     .no_retry = true,
                                     .outside = options->outside,
                                     .carried = true };
    client->env = env;
    client->rpc = ch_client_new(env, options->target, &rpc);
    client->owners = tab_owners_new(env, client->rpc);
    ch_gate_init(&client->gate, env, "tablet reads");
    return client;
}

void tab_client_free(struct tab_client *client)
{
    if (!client)
        return;
    tab_page_servers_free(client);
    tab_owners_free(client->owners);
    ch_client_free(client->rpc);
    free(client);
}

/* ---- retrying ---- */

static bool transient(enum base_code code)
{
    return code == BASE_UNAVAILABLE || code == BASE_ABORTED || code == BASE_RESOURCE_EXHAUSTED;
}

static bool may_pass(const struct base_status *status)
{
    return transient(status->code) && !tab_is_refused(status);
}

/* Sleeps before the next attempt, with full jitter. False: there is no time for one. */
static CH_WAITS bool again(struct tab_client *client, int attempt, ch_time deadline)
{
    int64_t most = base_backoff(BACKOFF_MS_MIN, BACKOFF_MS_MAX, (unsigned)attempt);
    ch_time until =
        ch_in(client->env, (ch_time)ch_random_below(client->env, (uint64_t)(most * CH_MS)) + CH_MS);
    if (ch_cancelled() || until >= deadline)
        return false;
    return CH_TRACE_WAIT("the next attempt", ch_sleep_until(client->env, until)) == CH_TIMEOUT;
}

/* The row that a call is about. It decides which server is asked. */
struct place {
    struct base_bytes table, row;
};

/* A unary call. `repeatable`: it may be sent again after an unknown outcome. `place` may be
 * NULL. */
static CH_WAITS struct base_status call(struct tab_client *client, const struct ch_method *method,
                                        const struct place *place, const void *request,
                                        bool repeatable, ch_time deadline, struct base_arena *arena,
                                        void **reply)
{
    char owner[TAB_ADDRESS_BYTES];
    for (int attempt = 0;; attempt++) {
        struct ch_call_options options = { .deadline = deadline, .no_retry = true };
        if (place)
            options.near = tab_owners_find(client->owners, place->table, place->row, owner);
        struct base_status status =
            ch_client_call(client->rpc, method, request, &options, arena, reply);
        if (!base_failed(status) || !may_pass(&status) ||
            (options.outcome_unknown && !repeatable) || !again(client, attempt, deadline))
            return status;
        base_status_free(&status);
    }
}

/* Whether a MergeToCell just sets its cell, because the mutation before it deletes that cell. */
static bool replaces(const Google__Bigtable__V2__Mutation *before,
                     const Google__Bigtable__V2__Mutation__MergeToCell *merge)
{
    if (before->mutation_case != GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_COLUMN ||
        !merge->timestamp || !merge->column_qualifier ||
        merge->column_qualifier->kind_case != GOOGLE__BIGTABLE__V2__VALUE__KIND_RAW_VALUE)
        return false;
    const Google__Bigtable__V2__Mutation__DeleteFromColumn *gone = before->delete_from_column;
    return base_bytes_eq(ch_bytes_of(gone->family_name), ch_bytes_of(merge->family_name)) &&
           base_bytes_eq(ch_bytes_of(gone->column_qualifier),
                         ch_bytes_of(merge->column_qualifier->raw_value)) &&
           gone->time_range &&
           gone->time_range->start_timestamp_micros == merge->timestamp->raw_timestamp_micros;
}

/* Whether repeating the mutations changes nothing: no cell gets the server's time or is added to */
static bool repeatable(Google__Bigtable__V2__Mutation *const *mutations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Google__Bigtable__V2__Mutation *mutation = mutations[i];
        if (mutation->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL &&
            mutation->set_cell->timestamp_micros == -1)
            return false;
        if (mutation->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_ADD_TO_CELL ||
            (mutation->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_MERGE_TO_CELL &&
             (i == 0 || !replaces(mutations[i - 1], mutation->merge_to_cell))))
            return false;
    }
    return true;
}

/* ---- reading ---- */

struct reading {
    struct tab_client *client;
    const Google__Bigtable__V2__ReadRowsRequest *request;
    struct tab_chunk_reader chunks;
    tab_row_fn *fn;
    void *self;
    bool ended; /* the caller wants no more */
    uint64_t rows;
};

static bool on_row(void *self, const struct tab_row *row)
{
    struct reading *reading = self;
    reading->rows++;
    if (!reading->fn(reading->self, row))
        reading->ended = true;
    return !reading->ended;
}

/* A row that the request reads early, or one next to it. */
static struct base_bytes first_row(const Google__Bigtable__V2__ReadRowsRequest *request)
{
    const Google__Bigtable__V2__RowSet *rows = request->rows;
    if (rows && rows->n_row_keys)
        return ch_bytes_of(rows->row_keys[0]);
    if (!rows || !rows->n_row_ranges)
        return BASE_BYTES_EMPTY;
    /* The open and the closed key of a bound are members of one union. */
    const Google__Bigtable__V2__RowRange *range = rows->row_ranges[0];
    return ch_bytes_of(request->reversed ? range->end_key_open : range->start_key_closed);
}

static CH_WAITS struct base_status read_stream(struct reading *reading,
                                               const Google__Bigtable__V2__ReadRowsRequest *request,
                                               ch_time deadline)
{
    /* "bigtable-features" is FeatureFlags{reverse_scans, last_scanned_row_responses} in base64.
     * Reversed reads need it. */
    static const struct ch_metadata metadata[] = {
        { "bigtable-features", { (const uint8_t *)"CAEgAQ==", 8 } },
        { TAB_ROW_PARTS_KEY, { (const uint8_t *)"1", 1 } },
    };
    struct ch_call_options options = {
        .deadline = deadline, .no_retry = true, .metadata = metadata, .metadata_count = 2
    };
    char owner[TAB_ADDRESS_BYTES];
    options.near = tab_owners_find(reading->client->owners, ch_bytes_of(request->table_name),
                                   first_row(request), owner);
    struct ch_client_stream *stream;
    BASE_TRY(ch_client_open(reading->client->rpc, DATA_METHOD(READ_ROWS), &options, &stream));
    struct base_arena arena = { 0 };
    tab_chunk_reader_restart(&reading->chunks);
    struct base_status status = ch_stream_send(stream, request);
    if (!base_failed(status))
        status = ch_stream_close_send(stream);
    while (!base_failed(status) && !reading->ended) {
        Google__Bigtable__V2__ReadRowsResponse *message;
        base_arena_reset(&arena);
        status = ch_stream_recv(stream, &arena, (void **)&message);
        if (base_failed(status) || !message)
            break;
        status = tab_chunk_reader_take(&reading->chunks, message, on_row, reading);
    }
    ch_stream_free(stream);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_read_rows(struct tab_client *client,
                                 const Google__Bigtable__V2__ReadRowsRequest *request,
                                 ch_time deadline, tab_row_fn *fn, void *self)
{
    struct reading reading = { .client = client, .request = request, .fn = fn, .self = self };
    tab_chunk_reader_init(&reading.chunks, request->reversed);
    struct base_status status;
    for (int attempt = 0;;) {
        uint64_t rows = reading.rows;
        struct base_arena arena = { 0 };
        Google__Bigtable__V2__ReadRowsRequest rest = *request;
        bool nothing_left = false;
        if (reading.rows > 0)
            nothing_left = !tab_rest_of_request(request, base_buf_bytes(&reading.chunks.last_row),
                                                reading.rows, &arena, &rest);
        status = nothing_left ? BASE_STATUS_OK : read_stream(&reading, &rest, deadline);
        base_arena_free(&arena);
        if (!base_failed(status) || reading.ended || !may_pass(&status))
            break;
        attempt = rows == reading.rows ? attempt + 1 : 0;
        if (!again(client, attempt, deadline))
            break;
        base_status_free(&status);
    }
    if (reading.ended)
        base_status_free(&status);
    tab_chunk_reader_destroy(&reading.chunks);
    return status;
}

struct collecting {
    struct base_arena *arena;
    struct tab_row *rows;
    size_t count;
};

static bool collect(void *self, const struct tab_row *row)
{
    struct collecting *all = self;
    BASE_GROW(all->arena, all->rows, all->count);
    struct tab_row *copy = &all->rows[all->count++];
    copy->key = base_bytes_dup(all->arena, row->key);
    copy->cell_count = row->cell_count;
    copy->cells = BASE_NEW_ARRAY(all->arena, struct tab_cell, row->cell_count);
    for (size_t i = 0; i < row->cell_count; i++) {
        copy->cells[i] =
            (struct tab_cell){ .family = base_bytes_dup(all->arena, row->cells[i].family),
                               .qualifier = base_bytes_dup(all->arena, row->cells[i].qualifier),
                               .value = base_bytes_dup(all->arena, row->cells[i].value),
                               .timestamp_us = row->cells[i].timestamp_us };
    }
    return true;
}

struct base_status tab_read_all(struct tab_client *client,
                                const Google__Bigtable__V2__ReadRowsRequest *request,
                                ch_time deadline, struct base_arena *arena, struct tab_row **rows,
                                size_t *count)
{
    struct collecting all = { .arena = arena };
    struct base_status status = tab_read_rows(client, request, deadline, collect, &all);
    *rows = all.rows;
    *count = all.count;
    return status;
}

/* ---- writing ---- */

struct base_status tab_mutate_row(struct tab_client *client,
                                  const Google__Bigtable__V2__MutateRowRequest *request,
                                  ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct place place = { ch_bytes_of(request->table_name), ch_bytes_of(request->row_key) };
    void *reply;
    struct base_status status =
        call(client, DATA_METHOD(MUTATE_ROW), &place, request,
             repeatable(request->mutations, request->n_mutations), deadline, &arena, &reply);
    base_arena_free(&arena);
    return status;
}

struct mutating {
    size_t *left; /* indexes of entries without an outcome */
    size_t left_count;
    struct base_status first; /* failed for good */
};

static CH_WAITS struct base_status mutate_once(
    struct tab_client *client, const Google__Bigtable__V2__MutateRowsRequest *request,
    struct mutating *mutating, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct tab_batch_reply reply;
    char owner[TAB_ADDRESS_BYTES];
    struct ch_call_options options = {
        .deadline = deadline,
        .no_retry = true,
        .near = tab_owners_find(client->owners, ch_bytes_of(request->table_name),
                                ch_bytes_of(request->entries[mutating->left[0]]->row_key), owner),
    };
    struct base_status status = tab_batch_send(client->rpc, &options, request, mutating->left,
                                               mutating->left_count, &arena, &reply);
    size_t left = 0;
    for (size_t i = 0; i < mutating->left_count; i++) {
        size_t index = mutating->left[i];
        const Google__Rpc__Status *result = reply.results[i];
        if (result && result->code == BASE_OK)
            continue;
        bool harmless =
            repeatable(request->entries[index]->mutations, request->entries[index]->n_mutations);
        bool unknown = reply.sent && base_failed(status);
        if (result ? harmless && transient((enum base_code)result->code) : harmless || !unknown)
            mutating->left[left++] = index;
        else if (!base_failed(mutating->first))
            mutating->first =
                result ? base_status_make((enum base_code)result->code, "entry %zu: %.*s", index,
                                          BASE_FMT(ch_bytes_of(result->message)))
                       : base_status_copy(&status);
    }
    mutating->left_count = left;
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status mutate_all(
    struct tab_client *client, const Google__Bigtable__V2__MutateRowsRequest *request,
    const struct tab_share *entries, ch_time deadline)
{
    struct mutating mutating = { .left = entries->indexes, .left_count = entries->count };
    struct base_status status = BASE_STATUS_OK;
    for (int attempt = 0; mutating.left_count > 0; attempt++) {
        status = mutate_once(client, request, &mutating, deadline);
        if (mutating.left_count == 0 || (base_failed(status) && !may_pass(&status)))
            break;
        if (!again(client, attempt, deadline)) {
            if (!base_failed(status))
                status = base_status_make(BASE_UNAVAILABLE,
                                          "%zu of %zu entries were not written in time",
                                          mutating.left_count, request->n_entries);
            break;
        }
        base_status_free(&status);
    }
    if (mutating.left_count == 0)
        base_status_free(&status);
    if (base_failed(mutating.first)) {
        base_status_free(&status);
        status = mutating.first;
    }
    return status;
}

/* The entries that go to one server. */
struct portion {
    struct tab_client *client;
    const Google__Bigtable__V2__MutateRowsRequest *request;
    const struct tab_share *entries;
    ch_time deadline;
    struct base_status status;
};

static void write_portion(void *arg)
{
    CH_FIBER_ENTRY();
    struct portion *portion = arg;
    portion->status =
        mutate_all(portion->client, portion->request, portion->entries, portion->deadline);
}

struct base_status tab_mutate_rows(struct tab_client *client,
                                   const Google__Bigtable__V2__MutateRowsRequest *request,
                                   ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_bytes *rows = BASE_NEW_ARRAY(&arena, struct base_bytes, request->n_entries);
    for (size_t i = 0; i < request->n_entries; i++)
        rows[i] = ch_bytes_of(request->entries[i]->row_key);
    struct tab_shares shares = tab_owners_split(client->owners, ch_bytes_of(request->table_name),
                                                rows, request->n_entries, &arena);
    struct portion *portions = BASE_NEW_ARRAY(&arena, struct portion, shares.count);
    for (size_t i = 0; i < shares.count; i++)
        portions[i] = (struct portion){ client, request, &shares.all[i], deadline };
    ch_gather_each("tablet writes", write_portion, portions, shares.count, sizeof(*portions));
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < shares.count; i++) {
        if (base_failed(status))
            base_status_free(&portions[i].status);
        else
            status = portions[i].status;
    }
    base_arena_free(&arena);
    return status;
}

struct base_status tab_call_once(struct tab_client *client, const struct ch_method *method,
                                 struct base_bytes table, struct base_bytes row,
                                 const void *request, ch_time deadline, struct base_arena *arena,
                                 void **reply)
{
    struct place place = { .table = table, .row = row };
    return call(client, method, &place, request, false, deadline, arena, reply);
}

/* ---- tables ---- */

struct base_status tab_ensure_table(struct tab_client *client, const char *instance,
                                    const char *table, const struct tab_family_def *families,
                                    size_t family_count, ch_time deadline)
{
    struct base_arena arena = { 0 };
    void *reply;
    Google__Bigtable__Admin__V2__GetTableRequest get =
        GOOGLE__BIGTABLE__ADMIN__V2__GET_TABLE_REQUEST__INIT;
    get.name = ch_data_str(base_arena_printf(&arena, "%s/tables/%s", instance, table));
    struct base_status status =
        call(client, ADMIN_METHOD(GET_TABLE), NULL, &get, true, deadline, &arena, &reply);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        Google__Bigtable__Admin__V2__CreateTableRequest create =
            GOOGLE__BIGTABLE__ADMIN__V2__CREATE_TABLE_REQUEST__INIT;
        Google__Bigtable__Admin__V2__Table made = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
        create.parent = ch_data_str(instance);
        create.table_id = ch_data_str(table);
        create.table = &made;
        made.n_column_families = family_count;
        made.column_families = BASE_NEW_ARRAY(
            &arena, Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *, family_count);
        for (size_t i = 0; i < family_count; i++) {
            Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *entry =
                CH_MESSAGE(&arena, Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry,
                           google__bigtable__admin__v2__table__column_families_entry);
            entry->key = ch_data_str(families[i].name);
            entry->value = CH_MESSAGE(&arena, Google__Bigtable__Admin__V2__ColumnFamily,
                                      google__bigtable__admin__v2__column_family);
            if (families[i].max_versions > 0) {
                Google__Bigtable__Admin__V2__GcRule *rule =
                    CH_MESSAGE(&arena, Google__Bigtable__Admin__V2__GcRule,
                               google__bigtable__admin__v2__gc_rule);
                rule->rule_case = GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_NUM_VERSIONS;
                rule->max_num_versions = families[i].max_versions;
                entry->value->gc_rule = rule;
            }
            made.column_families[i] = entry;
        }
        /* Repeatable here: if an earlier attempt created the table, that is as good. */
        status = base_status_unless(
            call(client, ADMIN_METHOD(CREATE_TABLE), NULL, &create, true, deadline, &arena, &reply),
            BASE_ALREADY_EXISTS);
    }
    base_arena_free(&arena);
    return status;
}

struct base_status tab_drop_prefix(struct tab_client *client, struct base_bytes table,
                                   struct base_bytes prefix, ch_time deadline)
{
    struct base_arena arena = { 0 };
    void *reply;
    Google__Bigtable__Admin__V2__DropRowRangeRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__INIT;
    request.name = ch_data_of(table);
    request.target_case =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__TARGET_ROW_KEY_PREFIX;
    request.row_key_prefix = ch_data_of(prefix);
    struct base_status status =
        call(client, ADMIN_METHOD(DROP_ROW_RANGE), NULL, &request, true, deadline, &arena, &reply);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_split_at(struct tab_client *client, struct base_bytes table,
                                struct base_bytes row, ch_time deadline)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__SplitTabletRequest request = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    BASE_ASSERT(row.len > 0); /* An empty row would ask for a split in the middle. */
    request.table = ch_data_of(table);
    request.row = ch_data_of(row);
    struct base_status status =
        call(client, &methods[STRATA__TABLET__V1__TABLETMASTER__SPLIT_TABLET], NULL, &request, true,
             deadline, &arena, &reply);
    base_arena_free(&arena);
    return status;
}
