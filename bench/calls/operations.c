/* operations.c: the workloads of small entities and of Bigtable rows. A request is encoded once,
 * with placeholders. Each call copies those bytes and overwrites the placeholders. */
#include <sys/random.h>

#include "entities.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "grpc/health/v1/health.pb-c.h"
#include "grpc/health/v1/health.strata.h"
#include "mutations.h"
#include "workload.h"

/* The placeholders. Each has PLACEHOLDER_BYTES, and VALUE is followed by the rest of the value. */
#define KEY "<key___>"    /* the next row's number */
#define GROUP "<group_>"  /* that number divided by GROUP_ROWS */
#define LAST "<last__>"   /* the last row of a scan that begins at that row */
#define RANDOM "<random>" /* random letters */
#define VALUE "<value_>"  /* value_bytes letters that follow from the row */
enum { PLACEHOLDER_BYTES = 8, GROUP_ROWS = 20, SCAN_ROWS = 100, MIXED_CALLS_PER_UPSERT = 20 };
enum { LETTERS = 2 * WORKLOAD_VALUE_BYTES_MAX, VALUE_STRIDE = 618031 };

#define INSTANCE "projects/%s/instances/bench"
#define BT_METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])

struct placeholder {
    size_t offset;
    enum { IS_KEY, IS_GROUP, IS_LAST, IS_RANDOM, IS_VALUE } kind;
};

struct pattern {
    const struct workload_options *options;
    const struct operation *operation;
    const struct ch_method *method;
    struct base_arena *arena;
    struct base_bytes request;
    struct placeholder *placeholders;
    size_t placeholder_count;
    unsigned short random[3];
    struct pattern *upsert; /* only in the operation "mixed" */
};

/* What has come of one reply. */
struct tally {
    uint64_t key; /* of the result that must come next */
    size_t results, value_bytes;
    size_t cell_at; /* the bytes of that result's cell that earlier chunks had */
};

struct operation {
    const char *name;
    /* Sets the pattern's method, and returns a request with placeholders. */
    void *(*request)(struct pattern *pattern);
    /* Adds the results of one message of the reply. False: one of them is wrong. */
    bool (*count)(const void *reply, struct tally *tally);
    size_t results; /* in a whole reply */
    enum { RANDOM_ROWS, EVERY_ROW, ONCE } extent;
};

/* Random, and the same in every run. Values are cut from them, so that they do not compress. */
static uint8_t letters[LETTERS];

static const uint8_t *value_of(uint64_t key)
{
    return letters + key * VALUE_STRIDE % (LETTERS - WORKLOAD_VALUE_BYTES_MAX);
}

static void number_write(uint8_t *out, uint64_t number)
{
    for (int i = PLACEHOLDER_BYTES - 1; i >= 0; i--, number /= 10)
        out[i] = (uint8_t)('0' + number % 10);
}

static bool number_is(ProtobufCBinaryData text, uint64_t number)
{
    uint8_t digits[PLACEHOLDER_BYTES];
    number_write(digits, number);
    return base_bytes_eq(ch_bytes_of(text), base_bytes(digits, sizeof(digits)));
}

static const char *value_placeholder(struct pattern *self)
{
    return base_arena_printf(self->arena, "%-*s", (int)self->options->value_bytes, VALUE);
}

static bool tally_add(struct tally *tally, size_t results)
{
    tally->results += results;
    tally->key += results;
    return true;
}

static bool any_reply(const void *reply, struct tally *tally)
{
    return tally_add(tally, 1);
}

/* ---- health ---- */

static void *empty_request(struct pattern *self)
{
    self->method = &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK];
    return ds_request(self->arena, self->method, "{}");
}

static bool empty_count(const void *message, struct tally *tally)
{
    const Grpc__Health__V1__HealthCheckResponse *reply = message;
    return reply->status == GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING &&
           tally_add(tally, 1);
}

/* ---- Datastore ---- */

#define ENTITY_KEY "{'path': [{'kind': 'Bench', 'name': '" KEY "'}]}"

static void *lookup_request(struct pattern *self)
{
    self->method = DS_METHOD(LOOKUP);
    return ds_request(self->arena, self->method, "{'projectId': '%s', 'keys': [" ENTITY_KEY "]}",
                      self->options->project);
}

/* The tag is random, so only its length is known. */
static bool property_is_right(const DS(Entity__PropertiesEntry) * property,
                              const struct tally *tally)
{
    if (!property->value ||
        property->value->value_type_case != DS_IS(VALUE__VALUE_TYPE_STRING_VALUE))
        return false;
    struct base_bytes name = ch_bytes_of(property->key);
    ProtobufCBinaryData text = property->value->string_value;
    if (base_bytes_eq_str(name, "group"))
        return number_is(text, tally->key / GROUP_ROWS);
    if (base_bytes_eq_str(name, "value"))
        return base_bytes_eq(ch_bytes_of(text),
                             base_bytes(value_of(tally->key), tally->value_bytes));
    return base_bytes_eq_str(name, "tag") && text.len == PLACEHOLDER_BYTES;
}

static bool entities_count(DS(EntityResult) * *results, size_t count, struct tally *tally)
{
    for (size_t i = 0; i < count; i++) {
        const DS(Entity) *entity = results[i]->entity;
        if (!entity || entity->n_properties != 3 || !entity->key || entity->key->n_path != 1 ||
            !number_is(entity->key->path[0]->name, tally->key))
            return false;
        for (size_t k = 0; k < entity->n_properties; k++)
            if (!property_is_right(entity->properties[k], tally))
                return false;
        tally_add(tally, 1);
    }
    return true;
}

static bool lookup_count(const void *message, struct tally *tally)
{
    const DS(LookupResponse) *reply = message;
    return entities_count(reply->found, reply->n_found, tally);
}

static void *upsert_request(struct pattern *self)
{
    self->method = DS_METHOD(COMMIT);
    DS(CommitRequest) *one =
        ds_request(self->arena, self->method,
                   "{'mutations': [{'upsert': {'key': " ENTITY_KEY ", 'properties': {"
                   "'group': {'stringValue': '" GROUP "'}, 'tag': {'stringValue': '" RANDOM "'},"
                   "'value': {'stringValue': '%s', 'excludeFromIndexes': true}}}}]}",
                   value_placeholder(self));
    size_t count = self->operation->results;
    DS(CommitRequest) *request = ds_commit(self->arena, self->options->project, count, NULL);
    while (request->n_mutations < count)
        request->mutations[request->n_mutations++] = one->mutations[0];
    return request;
}

static bool upsert_count(const void *reply, struct tally *tally)
{
    return tally_add(tally, ((const DS(CommitResponse) *)reply)->n_mutation_results);
}

static void *query_request(struct pattern *self)
{
    self->method = DS_METHOD(RUN_QUERY);
    return ds_request(self->arena, self->method,
                      "{'projectId': '%s', 'query': {'kind': [{'name': 'Bench'}], 'limit': %d,"
                      "'filter': {'propertyFilter': {'property': {'name': 'group'}, 'op': 'EQUAL',"
                      "'value': {'stringValue': '" GROUP "'}}}}}",
                      self->options->project, GROUP_ROWS);
}

static bool query_count(const void *reply, struct tally *tally)
{
    const DS(QueryResultBatch) *batch = ((const DS(RunQueryResponse) *)reply)->batch;
    return batch && entities_count(batch->entity_results, batch->n_entity_results, tally);
}

/* ---- Bigtable ---- */

/* The family has no garbage rule, because Google's emulator would apply it to all rows again and
 * again. Every write has the same timestamp, so a row keeps one cell. */
static void *create_table_request(struct pattern *self)
{
    self->method = &google__bigtable__admin__v2__bigtable_table_admin__service
                        .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__CREATE_TABLE];
    return ds_request(self->arena, self->method,
                      "{'parent': '" INSTANCE "', 'tableId': 'calls',"
                      "'table': {'columnFamilies': {'f': {}}}}",
                      self->options->project);
}

static void *table_request(struct pattern *self, const struct ch_method *method)
{
    self->method = method;
    return ds_request(self->arena, method, "{'tableName': '" INSTANCE "/tables/calls'}",
                      self->options->project);
}

static BT(MutateRowsRequest__Entry) * row_entry(struct pattern *self)
{
    struct base_bytes value = base_bytes_str(value_placeholder(self));
    return bt_entry(self->arena, KEY, bt_set(self->arena, "c", 0, value));
}

static void *read_request(struct pattern *self)
{
    BT(ReadRowsRequest) *request = table_request(self, BT_METHOD(READ_ROWS));
    request->rows_limit = 1;
    request->rows = BT_NEW(self->arena, RowSet, row_set);
    request->rows->row_keys = BASE_NEW(self->arena, ProtobufCBinaryData);
    request->rows->row_keys[request->rows->n_row_keys++] = ch_data_str(KEY);
    return request;
}

/* A row has one cell, which may come in several chunks. */
static bool rows_count(const void *message, struct tally *tally)
{
    const BT(ReadRowsResponse) *reply = message;
    for (size_t i = 0; i < reply->n_chunks; i++) {
        const BT(ReadRowsResponse__CellChunk) *chunk = reply->chunks[i];
        size_t len = chunk->value.len;
        if ((tally->cell_at == 0 && !number_is(chunk->row_key, tally->key)) ||
            len > tally->value_bytes - tally->cell_at ||
            !base_bytes_eq(ch_bytes_of(chunk->value),
                           base_bytes(value_of(tally->key) + tally->cell_at, len)))
            return false;
        tally->cell_at += len;
        if (tally->cell_at == tally->value_bytes) {
            tally->cell_at = 0;
            tally_add(tally, 1);
        }
    }
    return true;
}

/* The range has an end, because Google's emulator collects all of its rows before it sends one. */
static void *scan_request(struct pattern *self)
{
    BT(ReadRowsRequest) *request = table_request(self, BT_METHOD(READ_ROWS));
    BT(RowRange) *range = BT_NEW(self->arena, RowRange, row_range);
    range->start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range->start_key_closed = ch_data_str(KEY);
    range->end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_CLOSED;
    range->end_key_closed = ch_data_str(LAST);
    request->rows = BT_NEW(self->arena, RowSet, row_set);
    request->rows->row_ranges = BASE_NEW(self->arena, BT(RowRange) *);
    request->rows->row_ranges[request->rows->n_row_ranges++] = range;
    return request;
}

static void *write_request(struct pattern *self)
{
    BT(MutateRowRequest) *request = table_request(self, BT_METHOD(MUTATE_ROW));
    const BT(MutateRowsRequest__Entry) *entry = row_entry(self);
    request->row_key = entry->row_key;
    request->mutations = entry->mutations;
    request->n_mutations = entry->n_mutations;
    return request;
}

/* Unlike a write, it changes the row's value, so a later read would fail its check. */
static void *change_request(struct pattern *self)
{
    BT(MutateRowRequest) *request = write_request(self);
    request->mutations[0]->set_cell->value = ch_data_str(
        base_arena_printf(self->arena, "%-*s", (int)self->options->value_bytes, RANDOM));
    return request;
}

static void *fill_rows_request(struct pattern *self)
{
    BT(MutateRowsRequest) *request = table_request(self, BT_METHOD(MUTATE_ROWS));
    request->entries =
        BASE_NEW_ARRAY(self->arena, BT(MutateRowsRequest__Entry) *, WORKLOAD_FILL_ROWS);
    while (request->n_entries < WORKLOAD_FILL_ROWS)
        request->entries[request->n_entries++] = row_entry(self);
    return request;
}

static bool fill_rows_count(const void *message, struct tally *tally)
{
    const BT(MutateRowsResponse) *reply = message;
    size_t count = 0;
    for (size_t i = 0; i < reply->n_entries; i++)
        count += !reply->entries[i]->status || reply->entries[i]->status->code == BASE_OK;
    return tally_add(tally, count);
}

/* ---- workloads ---- */

static const struct operation OPERATIONS[] = {
    { "empty", empty_request, empty_count, 1, RANDOM_ROWS },
    { "fill-entities", upsert_request, upsert_count, WORKLOAD_FILL_ROWS, EVERY_ROW },
    { "lookup", lookup_request, lookup_count, 1, RANDOM_ROWS },
    { "upsert", upsert_request, upsert_count, 1, RANDOM_ROWS },
    { "query", query_request, query_count, GROUP_ROWS, RANDOM_ROWS },
    { "create-table", create_table_request, any_reply, 1, ONCE },
    { "fill-rows", fill_rows_request, fill_rows_count, WORKLOAD_FILL_ROWS, EVERY_ROW },
    { "read", read_request, rows_count, 1, RANDOM_ROWS },
    { "scan", scan_request, rows_count, SCAN_ROWS, RANDOM_ROWS },
    { "write", write_request, any_reply, 1, RANDOM_ROWS },
    { "change", change_request, any_reply, 1, RANDOM_ROWS },
    { NULL },
};

static void placeholders_find(struct pattern *self)
{
    static const char *const TEXTS[] = { [IS_KEY] = KEY,
                                         [IS_GROUP] = GROUP,
                                         [IS_LAST] = LAST,
                                         [IS_RANDOM] = RANDOM,
                                         [IS_VALUE] = VALUE };
    for (size_t at = 0; at + PLACEHOLDER_BYTES <= self->request.len; at++) {
        for (unsigned kind = IS_KEY; kind <= IS_VALUE; kind++) {
            if (memcmp(self->request.data + at, TEXTS[kind], PLACEHOLDER_BYTES) != 0)
                continue;
            BASE_GROW(self->arena, self->placeholders, self->placeholder_count);
            self->placeholders[self->placeholder_count++] = (struct placeholder){ at, kind };
        }
    }
}

static uint64_t random_below(struct pattern *self, long limit)
{
    return (uint64_t)(nrand48(self->random) % limit);
}

static void letters_write(struct pattern *self, uint8_t *out, long len)
{
    memcpy(out, letters + random_below(self, LETTERS - len), (size_t)len);
}

/* The next row of a fill, or the first of the rows that another call reads or writes. */
static uint64_t row_next(struct pattern *self, uint64_t *position)
{
    const struct workload_options *options = self->options;
    uint64_t first = (uint64_t)options->first_row, rows = (uint64_t)options->rows;
    uint64_t step = self->operation->results;
    if (self->operation->extent == EVERY_ROW)
        return first + (*position)++;
    uint64_t row = options->in_order ? (*position)++ * step : random_below(self, options->rows);
    return first + row % rows / step * step;
}

static void next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    struct pattern *self = arg;
    call_set_message(call, self->method->path, self->request);
    if (self->operation->extent != EVERY_ROW)
        call->key = row_next(self, position);
    for (size_t i = 0; i < self->placeholder_count; i++) {
        uint8_t *out = call->request.data + CALL_PREFIX_BYTES + self->placeholders[i].offset;
        switch (self->placeholders[i].kind) {
        case IS_KEY:
            if (self->operation->extent == EVERY_ROW)
                call->key = row_next(self, position);
            number_write(out, call->key);
            break;
        case IS_GROUP:
            number_write(out, call->key / GROUP_ROWS);
            break;
        case IS_LAST:
            number_write(out, call->key + SCAN_ROWS - 1);
            break;
        case IS_RANDOM:
            letters_write(self, out, PLACEHOLDER_BYTES);
            break;
        case IS_VALUE:
            memcpy(out, value_of(call->key), (size_t)self->options->value_bytes);
            break;
        }
    }
}

static bool check(void *arg, const struct call *call, struct base_arena *scratch)
{
    const struct pattern *self = arg;
    struct tally tally = { .key = call->key, .value_bytes = (size_t)self->options->value_bytes };
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    while (call_take_message(&rest, &message)) {
        ProtobufCMessage *reply;
        bench_must(ch_proto_decode(self->method->reply, message, scratch, &reply));
        if (!self->operation->count(reply, &tally))
            return false;
    }
    return rest.len == 0 && tally.cell_at == 0 && tally.results == self->operation->results;
}

/* NULL: there is no such operation. */
static struct pattern *pattern_new(struct base_arena *arena, const struct workload_options *options,
                                   const char *name)
{
    const struct operation *operation = OPERATIONS;
    while (operation->name && strcmp(operation->name, name) != 0)
        operation++;
    if (!operation->name)
        return NULL;
    struct pattern *self = BASE_NEW(arena, struct pattern);
    *self = (struct pattern){ .options = options, .operation = operation, .arena = arena };
    self->request = ch_proto_bytes(arena, operation->request(self));
    placeholders_find(self);
    for (size_t i = 0; i < LETTERS; i++) /* before the seed is set */
        letters[i] = (uint8_t)('0' + random_below(self, 64));
    BASE_ASSERT(getrandom(self->random, sizeof(self->random), 0) > 0);
    return self;
}

/* The operation "mixed" is queries with a few upserts. A call's state is its pattern. */
static void mixed_next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    struct pattern *query = arg;
    call->state = random_below(query, MIXED_CALLS_PER_UPSERT) ? query : query->upsert;
    next(call->state, call, position, scratch);
}

static bool mixed_check(void *arg, const struct call *call, struct base_arena *scratch)
{
    return check(call->state, call, scratch);
}

bool operations_open(struct base_arena *arena, const struct workload_options *options,
                     struct workload *workload)
{
    bool is_mixed = strcmp(options->operation, "mixed") == 0;
    struct pattern *self = pattern_new(arena, options, is_mixed ? "query" : options->operation);
    if (!self || options->postgres)
        return false;
    if (is_mixed) {
        self->upsert = pattern_new(arena, options, "upsert");
        *workload = (struct workload){ self, 0, mixed_next, mixed_check, NULL };
        return true;
    }
    const struct operation *operation = self->operation;
    *workload = (struct workload){ self, operation->extent == ONCE, next, check, NULL };
    if (operation->extent == EVERY_ROW)
        workload->calls = (uint64_t)options->rows / WORKLOAD_FILL_ROWS;
    return true;
}
