/* vectors.c: loads entities of the kind Text, each with an embedding that follows from its id, and
 * searches for those nearest to a random one. That entity must be the first result. */
#include "../workload.h"
#include "entities.h"

enum { DIMENSIONS = 768, NEIGHBOURS = 10, MEANING_VECTOR = 31 };

struct vectors {
    const struct workload_options *options;
    bool loads;
};

/* Models give numbers of single precision, so the stored doubles can be compressed. */
static DS(Value) * vector_of(struct base_arena *arena, uint64_t id)
{
    unsigned short random[3] = { 1, (unsigned short)id, (unsigned short)(id >> 16) };
    DS(Value) *vector = DS_NEW(arena, Value, value);
    DS(ArrayValue) *array = vector->array_value = DS_NEW(arena, ArrayValue, array_value);
    vector->value_type_case = DS_IS(VALUE__VALUE_TYPE_ARRAY_VALUE);
    vector->meaning = MEANING_VECTOR;
    vector->exclude_from_indexes = true;
    array->values = BASE_NEW_ARRAY(arena, DS(Value) *, DIMENSIONS);
    while (array->n_values < DIMENSIONS) {
        DS(Value) *number = array->values[array->n_values++] = DS_NEW(arena, Value, value);
        number->value_type_case = DS_IS(VALUE__VALUE_TYPE_DOUBLE_VALUE);
        number->double_value = (float)(erand48(random) - 0.5);
    }
    return vector;
}

static void next_load(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    const char *project = ((struct vectors *)arg)->options->project;
    DS(CommitRequest) *commit = ds_commit(scratch, project, WORKLOAD_FILL_ROWS, NULL);
    while (commit->n_mutations < WORKLOAD_FILL_ROWS) {
        DS(Key) *key = ds_key(scratch, project, "Text", NULL, (int64_t)(++*position));
        DS(Mutation) *upsert = ds_upsert(scratch, key, 1);
        ds_property(scratch, upsert, "embedding", vector_of(scratch, *position));
        commit->mutations[commit->n_mutations++] = upsert;
    }
    call_set_message(call, DS_METHOD(COMMIT)->path, ch_proto_bytes(scratch, &commit->base));
}

static void next_search(void *arg, struct call *call, uint64_t *position,
                        struct base_arena *scratch)
{
    const struct workload_options *options = ((struct vectors *)arg)->options;
    DS(RunQueryRequest) *request = ds_request(
        scratch, DS_METHOD(RUN_QUERY),
        "{'projectId': '%s', 'query': {'kind': [{'name': 'Text'}], 'findNearest': {'limit': %d,"
        "'vectorProperty': {'name': 'embedding'}, 'distanceMeasure': 'COSINE'}}}",
        options->project, NEIGHBOURS);
    call->key = 1 + (uint64_t)(workload_scattered_id(++*position) % options->rows);
    request->query->find_nearest->query_vector = vector_of(scratch, call->key);
    call_set_message(call, DS_METHOD(RUN_QUERY)->path, ch_proto_bytes(scratch, &request->base));
}

static bool check(void *arg, const struct call *call, struct base_arena *scratch)
{
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    ProtobufCMessage *reply;
    if (!call_take_message(&rest, &message))
        return false;
    if (((struct vectors *)arg)->loads)
        return true;
    bench_must(ch_proto_decode(DS_METHOD(RUN_QUERY)->reply, message, scratch, &reply));
    const DS(QueryResultBatch) *batch = ((DS(RunQueryResponse) *)reply)->batch;
    return batch && batch->n_entity_results == NEIGHBOURS &&
           batch->entity_results[0]->entity->key->path[0]->id == (int64_t)call->key;
}

bool vectors_open(struct base_arena *arena, const struct workload_options *options,
                  struct workload *workload)
{
    bool loads = strcmp(options->operation, "vectors-load") == 0;
    if (options->postgres || (!loads && strcmp(options->operation, "vectors-nearest") != 0))
        return false;
    struct vectors *self = BASE_NEW(arena, struct vectors);
    *self = (struct vectors){ options, loads };
    *workload = (struct workload){ self, loads ? (uint64_t)options->rows / WORKLOAD_FILL_ROWS : 0,
                                   loads ? next_load : next_search, check, NULL };
    return true;
}
