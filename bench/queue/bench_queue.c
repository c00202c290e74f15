/* bench_queue.c: a queue of tasks in the store: they are inserted, then workers find the first ones
 * by due date, pick one of them and delete it in a transaction, until none is left. Each task must
 * be taken exactly once. Prints, a tenth of the tasks a line: tasks a second and how long "the
 * first tasks" took to find.
 *
 *   bench_queue HOST:PORT [--tasks 1000000] [--workers 16] [--limit 20] [--p99-max-ms 0] [--worn 0]
 *
 * --worn N: before it, N tasks that are due earlier are inserted and deleted, many at once: what is
 * measured then is a queue that has been in use for long.
 *
 * Ends with 1 when a task was taken twice or not at all, a call failed or found other tasks than
 * the first ones, or a line's p99 is over the maximum given. */
#include <sys/param.h>

#include "entities.h"

#define PROJECT "queue"

enum { WRITTEN_TOGETHER = 500, TENTHS = 10, FAILURES_MAX = 100, DUE_STRIDE = 7919 };

struct task {
    uint8_t taken;     /* how often */
    bool is_claimed;   /* its deletion has been sent, so a query may miss it */
    uint64_t taken_as; /* the bench's `done` just after it was taken, or 0 */
};

struct bench {
    const char *target;
    long tasks, workers, limit, p99_max_ms, worn;
    struct ch_env *env;
    struct ch_client *client;
    DS(RunQueryRequest) * first_tasks;
    struct ch_histogram *find, *take; /* of this tenth */
    ch_time tenth_began;
    struct task *by_due;
    int64_t unclaimed; /* all tasks that are due before this are claimed */
    uint64_t done, contended, failed;
    int64_t next, end; /* of the tasks written now */
    bool deletes;
    bool slow;
};

static void failed(struct bench *bench, const char *what, struct base_status status)
{
    if (!bench->failed++)
        printf("  first failure: %s: %s\n", what, base_status_text(&status));
    base_status_free(&status);
}

static int64_t due_of(const struct bench *bench, int64_t number)
{
    return number < bench->tasks ? number * DUE_STRIDE % bench->tasks : -number;
}

static DS(Key) * make_key(struct base_arena *arena, int64_t number)
{
    return ds_key(arena, PROJECT, "Task", NULL, number + 1);
}

static DS(Mutation) * make_deletion(struct base_arena *arena, int64_t number)
{
    DS(Mutation) *mutation = DS_NEW(arena, Mutation, mutation);
    mutation->operation_case = DS_IS(MUTATION__OPERATION_DELETE);
    mutation->delete_ = make_key(arena, number);
    return mutation;
}

/* ---- many at once ---- */

/* Tasks are not due in the order of their keys. A worn one is due before all others. */
static DS(Mutation) * make_task(struct bench *bench, struct base_arena *arena, int64_t number)
{
    DS(Mutation) *task = ds_upsert(arena, make_key(arena, number), 1);
    ds_property(arena, task, "due", ds_integer(arena, due_of(bench, number)));
    task->operation_case = DS_IS(MUTATION__OPERATION_INSERT);
    return task;
}

static void write_tasks(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    while (bench->next < bench->end && bench->failed < FAILURES_MAX) {
        DS(CommitRequest) *request = ds_commit(&arena, PROJECT, WRITTEN_TOGETHER, NULL);
        void *reply;
        for (; request->n_mutations < WRITTEN_TOGETHER && bench->next < bench->end; bench->next++)
            request->mutations[request->n_mutations++] =
                bench->deletes ? make_deletion(&arena, bench->next)
                               : make_task(bench, &arena, bench->next);
        struct base_status status =
            ch_client_call(bench->client, DS_METHOD(COMMIT), request, NULL, &arena, &reply);
        if (base_failed(status))
            failed(bench, "write", status);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

/* ---- taking ---- */

static int64_t first_unclaimed(const struct bench *bench, int64_t due)
{
    while (due < bench->tasks && bench->by_due[due].is_claimed)
        due++;
    return due;
}

/* The batch must be in order, have no task that was among the first `done` to be taken, and leave
 * out only claimed ones. */
static bool is_right(struct bench *bench, const DS(QueryResultBatch) * batch, uint64_t done)
{
    int64_t last = -1;
    bench->unclaimed = first_unclaimed(bench, bench->unclaimed);
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        int64_t due = due_of(bench, batch->entity_results[i]->entity->key->path[0]->id - 1);
        if (due <= last || due > first_unclaimed(bench, MAX(bench->unclaimed, last + 1)))
            return false;
        if (bench->by_due[due].taken_as && bench->by_due[due].taken_as <= done)
            return false;
        last = due;
    }
    return batch->n_entity_results == (size_t)bench->limit ||
           batch->more_results == DS_IS(QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED) ||
           first_unclaimed(bench, MAX(bench->unclaimed, last + 1)) == bench->tasks;
}

/* One of the first tasks; -1: there are none. */
static CH_WAITS struct base_status find(struct bench *bench, struct base_arena *arena,
                                        int64_t *number)
{
    DS(RunQueryRequest) request = *bench->first_tasks;
    DS(Query) query = *request.query;
    const DS(QueryResultBatch) * batch;
    uint64_t done = bench->done;
    request.query = &query;
    *number = -1;
    do {
        void *reply;
        BASE_TRY(
            ch_client_call(bench->client, DS_METHOD(RUN_QUERY), &request, NULL, arena, &reply));
        batch = ((DS(RunQueryResponse) *)reply)->batch;
        query.start_cursor = batch->end_cursor;
    } while (!batch->n_entity_results &&
             batch->more_results == DS_IS(QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED));
    if (!is_right(bench, batch, done))
        return base_status_make(BASE_DATA_LOSS, "the query's results are not the first tasks");
    if (batch->n_entity_results) {
        size_t one = ch_random_below(bench->env, batch->n_entity_results);
        *number = batch->entity_results[one]->entity->key->path[0]->id - 1;
    }
    return BASE_STATUS_OK;
}

/* Deletes a task in a transaction that has seen it. *gone: somebody else has taken it. */
static CH_WAITS struct base_status take(struct bench *bench, struct base_arena *arena,
                                        int64_t number, bool *gone)
{
    DS(Mutation) *deletion = make_deletion(arena, number);
    DS(LookupRequest) *lookup = ds_lookup(arena, PROJECT, &deletion->delete_, 1, true);
    void *reply;
    BASE_TRY(ch_client_call(bench->client, DS_METHOD(LOOKUP), lookup, NULL, arena, &reply));
    DS(CommitRequest) *commit = ds_commit(arena, PROJECT, 1, reply);
    *gone = ((DS(LookupResponse) *)reply)->n_found == 0;
    if (!*gone) /* else an empty commit ends the transaction */
        commit->mutations[commit->n_mutations++] = deletion;
    bench->by_due[due_of(bench, number)].is_claimed |= !*gone;
    struct base_status status =
        ch_client_call(bench->client, DS_METHOD(COMMIT), commit, NULL, arena, &reply);
    if (status.code == BASE_ABORTED) {
        base_status_free(&status);
        *gone = true;
    }
    return status;
}

static void print_tenth(struct bench *bench)
{
    ch_time now = ch_now(bench->env);
    double p99 = bench_ms(bench->find, 0.99);
    printf(
        "%9llu taken %7.0f /s   next task p50 %6.2f ms  p99 %6.2f ms  p99.9 %6.2f ms   taking it "
        "p50 %6.2f ms   %llu times somebody was faster\n",
        (unsigned long long)bench->done,
        (double)bench->tasks / TENTHS / ((double)(now - bench->tenth_began) / 1e9),
        bench_ms(bench->find, 0.5), p99, bench_ms(bench->find, 0.999), bench_ms(bench->take, 0.5),
        (unsigned long long)bench->contended);
    fflush(stdout);
    bench->slow = bench->slow || (bench->p99_max_ms && p99 > (double)bench->p99_max_ms);
    ch_histogram_free(bench->find);
    ch_histogram_free(bench->take);
    bench->find = ch_histogram_new();
    bench->take = ch_histogram_new();
    bench->tenth_began = now;
    bench->contended = 0;
}

static void work(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    int64_t number = 0;
    while (number >= 0 && bench->failed < FAILURES_MAX) {
        ch_time begun = ch_now(bench->env);
        bool gone = false;
        base_arena_reset(&arena);
        struct base_status status = find(bench, &arena, &number);
        ch_time found = ch_now(bench->env);
        if (base_failed(status)) {
            failed(bench, "find", status);
            number = 0;
            continue;
        }
        ch_observe(bench->find, (uint64_t)(found - begun));
        if (number < 0)
            break;
        status = take(bench, &arena, number, &gone);
        if (base_failed(status)) {
            failed(bench, "take", status);
        } else if (gone) {
            bench->contended++;
        } else {
            ch_observe(bench->take, (uint64_t)(ch_now(bench->env) - found));
            struct task *task = &bench->by_due[due_of(bench, number)];
            task->taken++;
            task->taken_as = ++bench->done;
            if (bench->done * TENTHS % (uint64_t)bench->tasks < TENTHS)
                print_tenth(bench);
        }
    }
    base_arena_free(&arena);
}

/* ---- all ---- */

static CH_WAITS void write_all(struct bench *bench, const char *what, int64_t from, int64_t end,
                               bool deletes)
{
    bench->next = from;
    bench->end = end;
    bench->deletes = deletes;
    printf("%9lld %s in %.1f s\n", (long long)(end - from), what,
           bench_side_by_side(bench->workers, write_tasks, bench));
    fflush(stdout);
}

static int bench_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    uint64_t wrong = 0;
    bench->env = env;
    bench->client = ch_client_new(env, bench->target, NULL);
    bench->first_tasks =
        ds_request(&arena, DS_METHOD(RUN_QUERY),
                   "{'projectId': '" PROJECT "', 'query': {'kind': [{'name': 'Task'}], "
                   "'order': [{'property': {'name': 'due'}}], 'limit': %ld}}",
                   bench->limit);
    bench->by_due = base_calloc((size_t)bench->tasks, sizeof(struct task));
    if (bench->worn) {
        write_all(bench, "inserted", bench->tasks, bench->tasks + bench->worn, false);
        write_all(bench, "deleted", bench->tasks, bench->tasks + bench->worn, true);
    }
    write_all(bench, "inserted", 0, bench->tasks, false);
    bench->find = ch_histogram_new();
    bench->take = ch_histogram_new();
    bench->tenth_began = ch_now(env);
    bench_side_by_side(bench->workers, work, bench);
    for (long i = 0; i < bench->tasks; i++)
        wrong += bench->by_due[i].taken != 1;
    printf("%llu tasks were not taken exactly once, %llu calls failed\n", (unsigned long long)wrong,
           (unsigned long long)bench->failed);
    ch_histogram_free(bench->find);
    ch_histogram_free(bench->take);
    free(bench->by_due);
    base_arena_free(&arena);
    ch_client_free(bench->client);
    return wrong || bench->failed || bench->slow;
}

int main(int argc, char **argv)
{
    struct bench bench = { .tasks = 1000000, .workers = 16, .limit = 20 };
    const struct bench_flag flags[] = {
        { "--tasks", &bench.tasks },           { "--workers", &bench.workers },
        { "--limit", &bench.limit },           { "--worn", &bench.worn },
        { "--p99-max-ms", &bench.p99_max_ms }, { NULL },
    };
    if (!bench_flags(argc, argv, flags, &bench.target) || !bench.target || bench.tasks < TENTHS ||
        bench.tasks % DUE_STRIDE == 0 || bench.workers < 1 || bench.limit < 1)
        return bench_usage("bench_queue HOST:PORT [--tasks N] [--workers N] [--limit N] "
                           "[--p99-max-ms N] [--worn N]\n"
                           "The number of tasks must not be a multiple of 7919.");
    return ch_env_run(bench_main, &bench);
}
