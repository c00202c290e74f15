/* bench_paths.c: the client of the script `paths`. It looks up and commits entities of bench_stack,
 * one at a time, and has each request traced. A line has the method, the trace's id, the request's
 * nanoseconds, and those of the empty call that followed it.
 *
 *   bench_paths HOST:PORT */
#include <inttypes.h>

#include "entities.h"
#include "grpc/health/v1/health.strata.h"

enum { REQUESTS = 100, STRIDE = 200 }; /* so that no two keys share a block of a file */

static struct ch_client *client;
static struct base_arena arena;

static CH_WAITS ch_time timed(const struct ch_method *method, const char *json, const char *id)
{
    struct ch_metadata parent = { "traceparent", base_bytes_str(base_arena_printf(
                                                     &arena, "00-%s-0123456789abcdef-01", id)) };
    struct ch_call_options options = { .metadata = &parent, .metadata_count = 1 };
    void *request = ds_request(&arena, method, "%s", json), *reply;
    ch_time begin = ch_now(ch_fiber_env());

    bench_must(ch_client_call(client, method, request, &options, &arena, &reply));
    return ch_now(ch_fiber_env()) - begin;
}

/* `before` and `after` surround the key in the request's JSON. */
static CH_WAITS void measure(const struct ch_method *method, const char *before, const char *after)
{
    for (int i = 0; i < REQUESTS; i++) {
        const char *id = base_arena_printf(&arena, "%032" PRIx64, ch_random(ch_fiber_env()));
        const char *json = base_arena_printf(
            &arena, "{'projectId':'bench',%s{'path':[{'kind':'Bench','name':'e%08d'}]}%s}", before,
            i * STRIDE, after);
        ch_time took = timed(method, json, id);
        ch_time empty = timed(
            &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK], "{}", id);

        printf("%s %s %" PRId64 " %" PRId64 "\n", method->name, id, took, empty);
    }
}

static int bench_main(struct ch_env *env, void *target)
{
    CH_FIBER_ENTRY();
    client = ch_client_new(env, target, NULL);
    measure(DS_METHOD(LOOKUP), "'keys':[", "]");
    measure(DS_METHOD(COMMIT), "'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':", "}}]");
    ch_client_free(client);
    base_arena_free(&arena);
    return 0;
}

int main(int argc, char **argv)
{
    return argc == 2 ? ch_env_run(bench_main, argv[1]) : bench_usage("bench_paths HOST:PORT");
}
