/* cell_tasks.c: a queue, the most common use of such a store: tasks are put in, with ids that the
 * server gives, and taken out, the one that is due first, by reading it and deleting it in one
 * transaction. Whatever happens:
 *  1. a task whose insertion was acknowledged is taken exactly once, or is there in the end, at the
 *     key that the server told;
 *  2. one that failed is never seen;
 *  3. a client gets the first task: none that was there before is due earlier. */
#include "cell.h"

enum { TASKS_MAX = 20000, DUE_MAX = 1000 };

struct task {
    int64_t due;
    ds_key *key;       /* in the arena below; NULL: not told */
    ch_time put_at;    /* acknowledged; 0: not */
    bool failed;       /* to be put in */
    int taking, taken; /* taken: acknowledged; taking: might be */
    bool seen;         /* in the end */
};

static struct tasks {
    struct task tasks[TASKS_MAX];
    size_t count, put, taken;
    struct base_arena keys;
} * the_tasks;

static void begin(struct ds_api *api)
{
    (void)api;
    the_tasks = calloc(1, sizeof(*the_tasks));
    BASE_ASSERT(the_tasks);
}

/* Of what a query or lookup shows; counted from 0. */
static struct task *task_of(const ds_entity *entity)
{
    int64_t number = ds_int(entity, "number");
    struct task *task = &the_tasks->tasks[number];

    MUST(number >= 0 && (size_t)number < the_tasks->count && ds_int(entity, "due") == task->due,
         "there is a task %" PRId64 " that nobody put in", number);
    MUST(!task->failed, "task %" PRId64 " is there, and putting it in has failed", number);
    MUST(!task->key || ds_same_key(task->key, entity->key),
         "task %" PRId64 " is at another key than the one that was told", number);
    return task;
}

static CH_WAITS bool put(struct ds_api *api, struct base_arena *arena)
{
    struct base_bytes token = BASE_BYTES_EMPTY;
    ds_entity *entity = ds_entity_new(arena, "Task", NULL);
    ds_mutation *mutation = ds_insert(arena, entity);
    struct ds_result result = { 0 };
    struct task *task;
    enum ds_outcome outcome;

    if (ch_random_below(api->env, 2) && !ds_begin(api, arena, DS_READ_WRITE, &token))
        return false;
    MUST(the_tasks->count < TASKS_MAX, "too many tasks");
    task = &the_tasks->tasks[the_tasks->count];
    task->due = (int64_t)ch_random_below(api->env, DUE_MAX);
    ds_set_int(arena, entity, "number", (int64_t)the_tasks->count++);
    ds_set_int(arena, entity, "due", task->due);
    outcome = ds_commit(api, arena, token, &mutation, 1, &result);
    if (outcome == DS_DONE) {
        task->put_at = ch_now(api->env);
        if (result.key)
            task->key = (ds_key *)ch_proto_copy(&result.key->base, &the_tasks->keys);
        the_tasks->put++;
    }
    task->failed = outcome == DS_FAILED;
    return outcome == DS_DONE;
}

/* All that were there when the transaction began, and that nobody may have taken, are due later. */
static void first_check(int64_t due, ch_time begun)
{
    for (size_t i = 0; i < the_tasks->count; i++) {
        const struct task *task = &the_tasks->tasks[i];

        MUST(!task->put_at || task->put_at > begun || task->taking || task->due >= due,
             "task %zu is due at %" PRId64 ", and a query found none before %" PRId64, i, task->due,
             due);
    }
}

static CH_WAITS bool take(struct ds_api *api, struct base_arena *arena)
{
    static const struct ds_asked first = { .kind = "Task", .order = { { "due" } }, .limit = 1 };
    ch_time begun = ch_now(api->env);
    struct base_bytes token;
    ds_entity **found;
    ds_mutation *mutation;
    struct task *task;
    size_t count;
    enum ds_outcome outcome;

    if (!ds_begin(api, arena, DS_READ_WRITE, &token) ||
        !ds_query(api, arena, token, &first, &found, &count))
        return false;
    if (count == 0) {
        first_check(DUE_MAX, begun);
        ds_rollback(api, arena, token);
        return true;
    }
    task = task_of(found[0]);
    task->taking++;
    mutation = ds_delete(arena, found[0]->key);
    outcome = ds_commit(api, arena, token, &mutation, 1, NULL);
    if (outcome == DS_DONE) {
        MUST(task->taken++ == 0, "task %td is taken twice", task - the_tasks->tasks);
        first_check(task->due, begun);
        the_tasks->taken++;
    } else if (outcome == DS_FAILED) {
        task->taking--;
    }
    return outcome == DS_DONE;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    return ch_random_below(api->env, 5) < 3 ? put(api, arena) : take(api, arena);
}

static CH_WAITS bool check_once(struct ds_api *api, struct base_arena *arena)
{
    static const struct ds_asked by_kind = { .kind = "Task" },
                                 by_due = { .kind = "Task", .order = { { "due" } } };
    struct base_bytes token;
    ds_entity **found, **ordered;
    size_t count, ordered_count;

    if (!ds_begin(api, arena, DS_READ_ONLY, &token) ||
        !ds_query(api, arena, token, &by_kind, &found, &count) ||
        !ds_query(api, arena, token, &by_due, &ordered, &ordered_count))
        return false;
    MUST(count == ordered_count, "%zu tasks, %zu in the order they are due", count, ordered_count);
    for (size_t i = 1; i < count; i++)
        MUST(ds_int(ordered[i - 1], "due") <= ds_int(ordered[i], "due"), "tasks are out of order");
    for (size_t i = 0; i < the_tasks->count; i++)
        the_tasks->tasks[i].seen = false;
    for (size_t i = 0; i < count; i++) {
        struct task *task = task_of(found[i]);

        MUST(!task->seen, "task %td is there twice", task - the_tasks->tasks);
        MUST(!task->taken, "task %td was taken, and is there", task - the_tasks->tasks);
        task->seen = true;
    }
    for (size_t i = 0; i < the_tasks->count; i++) {
        const struct task *task = &the_tasks->tasks[i];

        MUST(!task->put_at || task->seen || task->taking,
             "task %zu was put in, and is neither there nor taken", i);
    }
    return true;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    while (!check_once(api, arena))
        base_arena_reset(arena);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": tasks: %zu put in, %zu taken\n", cell.seed,
                the_tasks->put, the_tasks->taken);
}

static void end(void)
{
    if (the_tasks)
        base_arena_free(&the_tasks->keys);
    free(the_tasks);
    the_tasks = NULL;
}

const struct cell_load tasks_load = { "tasks", begin, step, check, end };
