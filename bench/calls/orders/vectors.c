/* vectors.c: loads entities of the kind Text, each with an embedding that follows from its id, and
 * searches for those nearest to one of them. The searches take a few targets in turn, because the
 * right answer of each takes a pass over all vectors, which must end before the clock runs. */
#include <math.h>

#include "../workload.h"
#include "entities.h"

enum { DIMENSIONS = 768, NEIGHBOURS = 10, TARGETS = 8, MEANING_VECTOR = 31 };

struct target {
    double vector[DIMENSIONS];
    struct neighbour {
        int64_t id;
        double nearness; /* the cosine, times the length of the target's vector */
    } nearest[NEIGHBOURS];
};

struct vectors {
    const struct workload_options *options;
    bool loads;
    struct target targets[TARGETS];
};

/* Models give numbers of single precision, so the stored doubles can be compressed. */
static void numbers_of(uint64_t id, double numbers[DIMENSIONS])
{
    unsigned short random[3] = { 1, (unsigned short)id, (unsigned short)(id >> 16) };
    for (int i = 0; i < DIMENSIONS; i++)
        numbers[i] = (float)(erand48(random) - 0.5);
}

static double product_of(const double a[DIMENSIONS], const double b[DIMENSIONS])
{
    double sum = 0;
    for (int i = 0; i < DIMENSIONS; i++)
        sum += a[i] * b[i];
    return sum;
}

static void target_offer(struct target *target, struct neighbour offered)
{
    for (int i = 0; i < NEIGHBOURS && offered.id; i++) {
        struct neighbour there = target->nearest[i];
        if (!there.id || offered.nearness > there.nearness) {
            target->nearest[i] = offered;
            offered = there;
        }
    }
}

static void targets_make(struct vectors *self)
{
    double numbers[DIMENSIONS];
    for (int i = 0; i < TARGETS; i++)
        numbers_of(1 + (uint64_t)(workload_scattered_id((uint64_t)i) % self->options->rows),
                   self->targets[i].vector);
    for (int64_t id = 1; id <= self->options->rows; id++) {
        numbers_of((uint64_t)id, numbers);
        double length = sqrt(product_of(numbers, numbers));
        for (struct target *target = self->targets; target < self->targets + TARGETS; target++)
            target_offer(target,
                         (struct neighbour){
                             .id = id, .nearness = product_of(target->vector, numbers) / length });
    }
}

static DS(Value) * vector_of(struct base_arena *arena, const double numbers[DIMENSIONS])
{
    DS(Value) *vector = DS_NEW(arena, Value, value);
    DS(ArrayValue) *array = vector->array_value = DS_NEW(arena, ArrayValue, array_value);
    vector->value_type_case = DS_IS(VALUE__VALUE_TYPE_ARRAY_VALUE);
    vector->meaning = MEANING_VECTOR;
    vector->exclude_from_indexes = true;
    array->values = BASE_NEW_ARRAY(arena, DS(Value) *, DIMENSIONS);
    for (; array->n_values < DIMENSIONS; array->n_values++) {
        DS(Value) *number = array->values[array->n_values] = DS_NEW(arena, Value, value);
        number->value_type_case = DS_IS(VALUE__VALUE_TYPE_DOUBLE_VALUE);
        number->double_value = numbers[array->n_values];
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
        double numbers[DIMENSIONS];
        numbers_of(*position, numbers);
        ds_property(scratch, upsert, "embedding", vector_of(scratch, numbers));
        commit->mutations[commit->n_mutations++] = upsert;
    }
    call_set_message(call, DS_METHOD(COMMIT)->path, ch_proto_bytes(scratch, &commit->base));
}

static void next_search(void *arg, struct call *call, uint64_t *position,
                        struct base_arena *scratch)
{
    const struct vectors *self = arg;
    DS(RunQueryRequest) *request = ds_request(
        scratch, DS_METHOD(RUN_QUERY),
        "{'projectId': '%s', 'query': {'kind': [{'name': 'Text'}], 'findNearest': {'limit': %d,"
        "'vectorProperty': {'name': 'embedding'}, 'distanceMeasure': 'COSINE'}}}",
        self->options->project, NEIGHBOURS);
    call->key = (*position)++ % TARGETS;
    request->query->find_nearest->query_vector =
        vector_of(scratch, self->targets[call->key].vector);
    call_set_message(call, DS_METHOD(RUN_QUERY)->path, ch_proto_bytes(scratch, &request->base));
}

static bool check(void *arg, const struct call *call, struct base_arena *scratch)
{
    const struct vectors *self = arg;
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    ProtobufCMessage *reply;
    if (!call_take_message(&rest, &message))
        return false;
    if (self->loads) {
        bench_must(ch_proto_decode(DS_METHOD(COMMIT)->reply, message, scratch, &reply));
        return ((DS(CommitResponse) *)reply)->n_mutation_results == WORKLOAD_FILL_ROWS;
    }
    bench_must(ch_proto_decode(DS_METHOD(RUN_QUERY)->reply, message, scratch, &reply));
    const DS(QueryResultBatch) *batch = ((DS(RunQueryResponse) *)reply)->batch;
    bool is_right = batch && batch->n_entity_results == NEIGHBOURS;
    for (int i = 0; is_right && i < NEIGHBOURS; i++)
        is_right = batch->entity_results[i]->entity->key->path[0]->id ==
                   self->targets[call->key].nearest[i].id;
    return is_right;
}

bool vectors_open(struct base_arena *arena, const struct workload_options *options,
                  struct workload *workload)
{
    bool loads = strcmp(options->operation, "vectors-load") == 0;
    if (options->postgres || (!loads && strcmp(options->operation, "vectors-nearest") != 0))
        return false;
    struct vectors *self = BASE_NEW(arena, struct vectors);
    *self = (struct vectors){ options, loads };
    if (!loads)
        targets_make(self);
    *workload = (struct workload){ self, loads ? (uint64_t)options->rows / WORKLOAD_FILL_ROWS : 0,
                                   loads ? next_load : next_search, check, NULL };
    return true;
}
