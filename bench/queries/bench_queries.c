/* bench_queries.c: how long queries of each kind take, one after the other, over more and more
 * entities. The time should follow the size of the answer, not that of the data. Queries are GQL,
 * so the same program measures any server of google.datastore.v1. It prints the error of each
 * query that the server refuses.
 *
 *   bench_queries HOST:PORT [--entities 1000,10000,100000] [--ms 1000 for each query] */
#include <limits.h>

#include "entities.h"

#define PROJECT "queries"

enum { WRITTEN_TOGETHER = 500, WRITERS = 8, SIZES_MAX = 8, DIMENSIONS = 64 };

/* %K is the kind. Entity i has n = i, ten = i modulo 10, seven = i modulo 7, and the vector v. */
static const struct {
    const char *what, *gql;
    long nearest_below; /* not 0: the 10 nearest to a vector, of those with a smaller n */
} queries[] = {
    { "equality, 20 of many", "SELECT * FROM %K WHERE ten = 5 LIMIT 20" },
    { "range in order, 20 of many", "SELECT * FROM %K WHERE n >= 500 ORDER BY n LIMIT 20" },
    { "join of two equalities, 20 of many",
      "SELECT * FROM %K WHERE ten = 5 AND seven = 3 LIMIT 20" },
    { "IN of 10 values",
      "SELECT * FROM %K WHERE n IN ARRAY(1, 99, 198, 297, 396, 495, 594, 693, 792, 891)" },
    { "OR, 20 of many", "SELECT * FROM %K WHERE ten = 5 OR seven = 3 LIMIT 20" },
    { "!=, 20 of many", "SELECT * FROM %K WHERE ten != 0 LIMIT 20" },
    { "distinct, 10 values", "SELECT DISTINCT ten FROM %K" },
    { "count of 10", "SELECT COUNT(*) FROM %K WHERE n < 10" },
    { "sum of 1,000", "SELECT SUM(n) FROM %K WHERE n < 1000" },
    { "count of all", "SELECT COUNT(*) FROM %K" },
    { "10 nearest of 1,000", .nearest_below = 1000 },
    { "10 nearest of all", .nearest_below = LONG_MAX },
};
enum { QUERIES = sizeof(queries) / sizeof(queries[0]) };

struct bench {
    const char *target;
    long sizes[SIZES_MAX], ms;
    size_t size_count;
    struct ch_env *env;
    struct ch_client *client;
    const char *kind;
    long next, end; /* of the entities written now */
};

/* ---- writing ---- */

/* Some vector that depends on n. */
static DS(Value) * vector(struct base_arena *arena, long n)
{
    DS(Value) *value = DS_NEW(arena, Value, value);
    DS(ArrayValue) *array = DS_NEW(arena, ArrayValue, array_value);
    array->values = BASE_NEW_ARRAY(arena, DS(Value) *, DIMENSIONS);
    for (; array->n_values < DIMENSIONS; array->n_values++) {
        DS(Value) *one = array->values[array->n_values] = DS_NEW(arena, Value, value);
        one->value_type_case = DS_IS(VALUE__VALUE_TYPE_DOUBLE_VALUE);
        one->double_value = (double)(n * 7919 % (101 + (long)array->n_values)) / 100;
        one->exclude_from_indexes = true;
    }
    value->value_type_case = DS_IS(VALUE__VALUE_TYPE_ARRAY_VALUE);
    value->array_value = array;
    return value;
}

static DS(Mutation) * make_entity(struct bench *bench, struct base_arena *arena, long n)
{
    DS(Mutation) *upsert = ds_upsert(arena, ds_key(arena, PROJECT, bench->kind, NULL, n + 1), 4);
    ds_property(arena, upsert, "n", ds_integer(arena, n));
    ds_property(arena, upsert, "ten", ds_integer(arena, n % 10));
    ds_property(arena, upsert, "seven", ds_integer(arena, n % 7));
    ds_property(arena, upsert, "v", vector(arena, n));
    return upsert;
}

static void write_entities(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    while (bench->next < bench->end) {
        DS(CommitRequest) *request = ds_commit(&arena, PROJECT, WRITTEN_TOGETHER, NULL);
        void *reply;
        while (request->n_mutations < WRITTEN_TOGETHER && bench->next < bench->end)
            request->mutations[request->n_mutations++] = make_entity(bench, &arena, bench->next++);
        bench_must(ch_client_call(bench->client, DS_METHOD(COMMIT), request, NULL, &arena, &reply));
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

/* ---- asking ---- */

static void *request_of(struct bench *bench, size_t which, const struct ch_method **method,
                        struct base_arena *arena)
{
    const char *gql = queries[which].gql, *kind = gql ? strstr(gql, "%K") : NULL;
    bool aggregates = gql && (strstr(gql, "COUNT(") || strstr(gql, "SUM("));
    *method = aggregates ? DS_METHOD(RUN_AGGREGATION_QUERY) : DS_METHOD(RUN_QUERY);
    if (gql)
        return ds_request(arena, *method,
                          "{'projectId': '" PROJECT "', 'gqlQuery': {'allowLiterals': true, "
                          "'queryString': '%.*s%s%s'}}",
                          (int)(kind - gql), gql, bench->kind, kind + 2);
    DS(RunQueryRequest) *request = ds_request(
        arena, *method,
        "{'projectId': '" PROJECT "', 'query': {'kind': [{'name': '%s'}], "
        "'filter': {'propertyFilter': {'property': {'name': 'n'}, 'op': 'LESS_THAN', "
        "'value': {'integerValue': '%ld'}}}, 'findNearest': {'vectorProperty': {'name': 'v'}, "
        "'distanceMeasure': 'EUCLIDEAN', 'limit': 10}}}",
        bench->kind, queries[which].nearest_below);
    request->query->find_nearest->query_vector = vector(arena, 500);
    return request;
}

static CH_WAITS void measure(struct bench *bench, size_t which)
{
    struct ch_histogram *took = ch_histogram_new();
    struct base_arena arena = { 0 }, asked = { 0 };
    const struct ch_method *method;
    void *request = request_of(bench, which, &method, &asked), *reply;
    ch_time begun = ch_now(bench->env);
    long done = 0;
    while (done < 3 || ch_now(bench->env) < begun + bench->ms * CH_MS) {
        ch_time from = ch_now(bench->env);
        struct base_status status =
            ch_client_call(bench->client, method, request, NULL, &arena, &reply);
        if (base_failed(status)) {
            printf("  %-36s %.100s\n", queries[which].what, base_status_text(&status));
            base_status_free(&status);
            break;
        }
        if (done++ > 0) /* the first fetches what later ones find in memory */
            ch_observe(took, (uint64_t)(ch_now(bench->env) - from));
        base_arena_reset(&arena);
    }
    if (done > 0)
        printf("  %-36s %8.0f /s   p50 %8.2f ms  p99 %8.2f ms  p99.9 %8.2f ms\n",
               queries[which].what, (double)done / ((double)(ch_now(bench->env) - begun) / 1e9),
               bench_ms(took, 0.5), bench_ms(took, 0.99), bench_ms(took, 0.999));
    fflush(stdout);
    ch_histogram_free(took);
    base_arena_free(&asked);
    base_arena_free(&arena);
}

static int bench_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    bench->env = env;
    bench->client = ch_client_new(env, bench->target, NULL);
    for (size_t i = 0; i < bench->size_count; i++) {
        bench->kind = base_arena_printf(&arena, "K%ld", bench->sizes[i]);
        bench->next = 0;
        bench->end = bench->sizes[i];
        printf("%ld entities, written in %.1f s\n", bench->end,
               bench_side_by_side(WRITERS, write_entities, bench));
        for (size_t k = 0; k < QUERIES; k++)
            measure(bench, k);
    }
    ch_client_free(bench->client);
    base_arena_free(&arena);
    return 0;
}

int main(int argc, char **argv)
{
    struct bench bench = { .ms = 1000 };
    const char *sizes = "1000,10000,100000";
    const struct bench_flag flags[] = { { "--entities", .text = &sizes },
                                        { "--ms", &bench.ms },
                                        { NULL } };
    bool good = bench_flags(argc, argv, flags, &bench.target);
    for (char *end; *sizes && bench.size_count < SIZES_MAX; sizes = end + (*end == ','))
        bench.sizes[bench.size_count++] = strtol(sizes, &end, 10);
    if (!good || !bench.target || bench.sizes[0] < 1000)
        return bench_usage(
            "bench_queries HOST:PORT [--entities N,…] [--ms N]\nat least 1000 entities");
    return ch_env_run(bench_main, &bench);
}
