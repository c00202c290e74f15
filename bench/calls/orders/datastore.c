/* datastore.c: the orders as entities of the kind Order. */
#include <inttypes.h>

#include "entities.h"
#include "orders.h"

#define KIND "Order"
enum { PROPERTIES = 6, LINE_BYTES = 600 };

static const struct ch_method *method_of(enum order_verb verb)
{
    if (order_verb_writes(verb))
        return DS_METHOD(COMMIT);
    if (order_verb_aggregates(verb))
        return DS_METHOD(RUN_AGGREGATION_QUERY);
    return verb == ORDER_LOOKUP ? DS_METHOD(LOOKUP) : DS_METHOD(RUN_QUERY);
}

/* ---- requests ---- */

static DS(Value) * string_of(struct base_arena *arena, const char *text, bool is_indexed)
{
    DS(Value) *value = DS_NEW(arena, Value, value);
    value->value_type_case = DS_IS(VALUE__VALUE_TYPE_STRING_VALUE);
    value->string_value = ch_data_str(text);
    value->exclude_from_indexes = !is_indexed;
    return value;
}

static void *commit_of(struct base_arena *arena, const char *project,
                       const struct order_request *request)
{
    DS(CommitRequest) *commit = ds_commit(arena, project, request->count, NULL);
    for (size_t i = 0; i < request->count; i++) {
        const struct order *order = &request->orders[i];
        DS(Key) *key = ds_key(arena, project, KIND, NULL, order->id);
        DS(Mutation) *upsert = ds_upsert(arena, key, PROPERTIES);
        ds_property(arena, upsert, "city", string_of(arena, order->city, true));
        ds_property(arena, upsert, "customer", string_of(arena, order->customer, true));
        ds_property(arena, upsert, "note", string_of(arena, order->note, false));
        ds_property(arena, upsert, "status", string_of(arena, order->status, true));
        ds_property(arena, upsert, "total", ds_integer(arena, order->total));
        ds_property(arena, upsert, "updated", ds_integer(arena, order->updated));
        commit->mutations[commit->n_mutations++] = upsert;
    }
    return commit;
}

#define OF_KIND "'kind': [{'name': '" KIND "'}]"
#define QUERY(filter, rest) \
    "{'projectId': '%s', 'query': {" OF_KIND ", 'filter': " filter ", " rest "}}"
#define BOTH(one, other) "{'compositeFilter': {'op': 'AND', 'filters': [" one ", " other "]}}"
#define BY_TOTAL "{'property': {'name': 'total'}, 'direction': 'DESCENDING'}"
#define KEY_VALUE                                       \
    "{'keyValue': {'partitionId': {'projectId': '%s'}," \
    "'path': [{'kind': '" KIND "', 'id': '%" PRId64 "'}]}}"
#define FILTER(property, op, value) \
    "{'propertyFilter': {'property': {'name': '" property "'}, 'op': '" op "', 'value': " value "}}"
#define EQUALS(property) FILTER(property, "EQUAL", "{'stringValue': '%s'}")
#define OF_CUSTOMER EQUALS("customer")
#define KEY_BELOW FILTER("__key__", "LESS_THAN", KEY_VALUE)
#define TOTAL_BELOW FILTER("total", "LESS_THAN", "{'integerValue': '%" PRId64 "'}")

static void *aggregation_of(struct base_arena *arena, const char *project,
                            const struct order_request *request)
{
    const char *filter =
        request->bound ? base_arena_printf(arena, ", 'filter': " TOTAL_BELOW, request->bound) : "";
    if (request->verb == ORDER_JOIN)
        filter = base_arena_printf(arena, ", 'filter': " BOTH(EQUALS("city"), EQUALS("status")),
                                   request->orders->city, request->orders->status);
    return ds_request(arena, method_of(request->verb),
                      "{'projectId': '%s', 'aggregationQuery': {'nestedQuery': {" OF_KIND "%s},"
                      "'aggregations': [{%s}]}}",
                      project, filter,
                      request->verb == ORDER_SUM ? "'sum': {'property': {'name': 'total'}}"
                                                 : "'count': {}");
}

static void *message_of(struct base_arena *arena, const char *project,
                        const struct order_request *request)
{
    const struct ch_method *method = method_of(request->verb);
    const struct order *order = request->orders;
    switch (request->verb) {
    case ORDER_LOOKUP: {
        DS(Key) **key = BASE_NEW(arena, DS(Key) *);
        *key = ds_key(arena, project, KIND, NULL, order->id);
        return ds_lookup(arena, project, key, 1, false);
    }
    case ORDER_QUERY:
    case ORDER_RANKED:
        if (request->bound)
            return ds_request(arena, method, QUERY(BOTH(OF_CUSTOMER, KEY_BELOW), "'order': []"),
                              project, order->customer, project, request->bound);
        return ds_request(arena, method, QUERY(OF_CUSTOMER, "'order': [%s]"), project,
                          order->customer, request->verb == ORDER_RANKED ? BY_TOTAL : "");
    case ORDER_TOP:
        return ds_request(arena, method,
                          QUERY(TOTAL_BELOW, "'order': [" BY_TOTAL "], 'limit': %zu"), project,
                          request->bound, request->count);
    case ORDER_COUNT:
    case ORDER_SUM:
    case ORDER_JOIN:
        return aggregation_of(arena, project, request);
    default:
        return commit_of(arena, project, request);
    }
}

static void encode(const struct workload_options *options, const struct order_request *request,
                   struct call *call, struct base_arena *scratch)
{
    call_set_message(call, method_of(request->verb)->path,
                     ch_proto_bytes(scratch, message_of(scratch, options->project, request)));
}

/* ---- replies ---- */

static const DS(Value) * property_of(const DS(Entity) * entity, const char *name)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq(ch_bytes_of(entity->properties[i]->key), base_bytes_str(name)))
            return entity->properties[i]->value;
    return NULL;
}

static int64_t integer_of(const DS(Value) * value)
{
    bool is_integer = value && value->value_type_case == DS_IS(VALUE__VALUE_TYPE_INTEGER_VALUE);
    return is_integer ? value->integer_value : -1;
}

static bool has_string(const DS(Entity) * entity, const char *name, const char *text)
{
    const DS(Value) *value = property_of(entity, name);
    return value && value->value_type_case == DS_IS(VALUE__VALUE_TYPE_STRING_VALUE) &&
           base_bytes_eq(ch_bytes_of(value->string_value), base_bytes_str(text));
}

static bool entity_read(long rows, const DS(Entity) * entity, struct order *order)
{
    if (!entity || entity->n_properties != PROPERTIES || !entity->key || entity->key->n_path != 1)
        return false;
    *order = order_make(rows, entity->key->path[0]->id, integer_of(property_of(entity, "updated")));
    return integer_of(property_of(entity, "total")) == order->total &&
           has_string(entity, "city", order->city) && has_string(entity, "note", order->note) &&
           has_string(entity, "customer", order->customer) &&
           has_string(entity, "status", order->status);
}

static bool results_read(long rows, DS(EntityResult) * *results, size_t count,
                         struct order_answer *answer)
{
    answer->number = (int64_t)count;
    for (size_t i = 0; i < count; i++)
        if (i == ORDERS_IN_ANSWER_MAX || !entity_read(rows, results[i]->entity, &answer->orders[i]))
            return false;
    return true;
}

static bool decode(long rows, const struct call *call, struct order_answer *answer,
                   struct base_arena *scratch)
{
    const struct ch_method *method = method_of(call->verb);
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    ProtobufCMessage *reply;
    if (!call_take_message(&rest, &message) || rest.len > 0)
        return false;
    bench_must(ch_proto_decode(method->reply, message, scratch, &reply));
    if (method == DS_METHOD(LOOKUP)) {
        const DS(LookupResponse) *lookup = (void *)reply;
        return results_read(rows, lookup->found, lookup->n_found, answer);
    }
    if (method == DS_METHOD(RUN_QUERY)) {
        const DS(QueryResultBatch) *batch = ((DS(RunQueryResponse) *)reply)->batch;
        if (batch && batch->n_entity_results < call->count &&
            batch->more_results == DS_IS(QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED))
            fputs("a slow query has ended as NOT_FINISHED; lower --outstanding\n", stderr);
        return batch && results_read(rows, batch->entity_results, batch->n_entity_results, answer);
    }
    if (method == DS_METHOD(COMMIT)) {
        answer->number = (int64_t)((DS(CommitResponse) *)reply)->n_mutation_results;
        return true;
    }
    const DS(AggregationResultBatch) *batch = ((DS(RunAggregationQueryResponse) *)reply)->batch;
    if (!batch || batch->n_aggregation_results != 1 ||
        batch->aggregation_results[0]->n_aggregate_properties != 1)
        return false;
    answer->number = integer_of(batch->aggregation_results[0]->aggregate_properties[0]->value);
    return true;
}

/* It compares text, because parsing the JSON would take longer than the export. */
static bool parse(long rows, const char *line, struct order *order)
{
    char text[LINE_BYTES];
    *order = order_make(rows, order_number_after(line, "\"id\":\""),
                        order_number_after(line, "\"updated\":{\"integerValue\":\""));
    snprintf(text, sizeof(text),
             "\"path\":[{\"kind\":\"" KIND "\",\"id\":\"%" PRId64 "\"}]},\"properties\":{"
             "\"city\":{\"stringValue\":\"%s\"},\"customer\":{\"stringValue\":\"%s\"},"
             "\"note\":{\"stringValue\":\"%s\",\"excludeFromIndexes\":true},"
             "\"status\":{\"stringValue\":\"%s\"},\"total\":{\"integerValue\":\"%" PRId64 "\"},"
             "\"updated\":{\"integerValue\":\"%" PRId64 "\"}}}\n",
             order->id, order->city, order->customer, order->note, order->status, order->total,
             order->updated);
    const char *path = strstr(line, "\"path\"");
    return path && strcmp(path, text) == 0;
}

const struct order_dialect ORDERS_DATASTORE = { encode, decode, parse };
