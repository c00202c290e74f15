/* tasks.c: a task queue, in Datastore or in PostgreSQL. The tasks are numbered, and have scattered
 * ids. Those before --first-row are finished, and the next ten are pending. An operation adds some
 * tasks, and then finishes as many of the oldest, so only one operation may be outstanding.
 *
 * tasks-finish does so with --rows tasks. tasks-poll does so with one task at a time, and then
 * queries the pending tasks. Its latency is that of the query alone. */
#include <inttypes.h>
#include <sys/param.h>

#include "../workload.h"
#include "entities.h"

enum { PENDING_TASKS = 10, COMMIT_TASKS = 500 };
enum step { STEP_ADD, STEP_FINISH, STEP_POLL };
enum state { STATE_PENDING = 1, STATE_FINISHED = 2 };

static const char WRITE_SQL[] = "INSERT INTO tasks SELECT unnest($1::bigint[]), $2::int "
                                "ON CONFLICT (id) DO UPDATE SET state = excluded.state";
static const char POLL_SQL[] = "SELECT id, state FROM tasks WHERE state = 1 ORDER BY id LIMIT 10";

struct tasks {
    const struct workload_options *options;
    bool polls;
    uint64_t finished;
};

/* ---- requests ---- */

static void write_encode(const struct tasks *self, struct call *call, uint64_t first,
                         enum state state, struct base_arena *scratch)
{
    const char *project = self->options->project;
    call->verb = state == STATE_PENDING ? STEP_ADD : STEP_FINISH;
    if (self->options->postgres) {
        call->method = WRITE_SQL;
        base_buf_clear(&call->request);
        for (uint64_t i = 0; i < call->count; i++)
            base_buf_printf(&call->request, "%c%" PRId64, i ? ',' : '{',
                            workload_scattered_id(first + i));
        base_buf_printf(&call->request, "}%c%d%c", 0, state, 0);
        return;
    }
    DS(CommitRequest) *commit = ds_commit(scratch, project, call->count, NULL);
    for (uint64_t i = 0; i < call->count; i++) {
        DS(Key) *key = ds_key(scratch, project, "Task", NULL, workload_scattered_id(first + i));
        DS(Mutation) *upsert = ds_upsert(scratch, key, 1);
        ds_property(scratch, upsert, "state", ds_integer(scratch, state));
        commit->mutations[commit->n_mutations++] = upsert;
    }
    call_set_message(call, DS_METHOD(COMMIT)->path, ch_proto_bytes(scratch, &commit->base));
}

static void poll_encode(const struct tasks *self, struct call *call, struct base_arena *scratch)
{
    call->verb = STEP_POLL;
    if (self->options->postgres) {
        call->method = POLL_SQL;
        base_buf_clear(&call->request);
        return;
    }
    void *query =
        ds_request(scratch, DS_METHOD(RUN_QUERY),
                   "{'projectId': '%s', 'query': {'kind': [{'name': 'Task'}], 'limit': %d,"
                   "'filter': {'propertyFilter': {'property': {'name': 'state'},"
                   "'op': 'EQUAL', 'value': {'integerValue': '%d'}}}}}",
                   self->options->project, PENDING_TASKS, STATE_PENDING);
    call_set_message(call, DS_METHOD(RUN_QUERY)->path, ch_proto_bytes(scratch, query));
}

/* ---- replies ---- */

/* Whether this is the lowest id of a pending task after *last, which it then becomes. */
static bool is_next_pending(const struct tasks *self, int64_t id, int64_t *last)
{
    int64_t lowest = INT64_MAX;
    for (uint64_t i = 0; i < PENDING_TASKS; i++)
        if (workload_scattered_id(self->finished + i) > *last)
            lowest = MIN(lowest, workload_scattered_id(self->finished + i));
    *last = id;
    return id == lowest;
}

static bool poll_is_right(const struct tasks *self, const struct call *call,
                          struct base_arena *scratch)
{
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    int64_t last = 0;
    size_t count = 0;
    if (self->options->postgres) {
        for (const char *line = (const char *)rest.data; *line; line = strchr(line, '\n') + 1)
            count += is_next_pending(self, strtoll(line, NULL, 10), &last);
    } else if (call_take_message(&rest, &message)) {
        ProtobufCMessage *reply;
        bench_must(ch_proto_decode(DS_METHOD(RUN_QUERY)->reply, message, scratch, &reply));
        const DS(QueryResultBatch) *batch = ((DS(RunQueryResponse) *)reply)->batch;
        for (size_t i = 0; batch && i < batch->n_entity_results; i++) {
            const DS(Entity) *task = batch->entity_results[i]->entity;
            if (!is_next_pending(self, task->key->path[0]->id, &last) || task->n_properties != 1 ||
                task->properties[0]->value->integer_value != STATE_PENDING)
                return false;
            count++;
        }
    }
    return count == PENDING_TASKS;
}

/* ---- operations ---- */

/* The other stages write the pending tasks. An audit by a poll would warm the next run's caches. */
static void next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    const struct tasks *self = arg;
    uint64_t end = (uint64_t)(self->options->first_row + self->options->rows);
    if (call->stage == STAGE_RUN) {
        call->count = self->polls ? 1 : MIN(COMMIT_TASKS, end - self->finished);
        write_encode(self, call, self->finished + PENDING_TASKS, STATE_PENDING, scratch);
    } else {
        call->count = PENDING_TASKS;
        write_encode(self, call, self->finished, STATE_PENDING, scratch);
    }
}

static enum progress proceed(void *arg, struct call *call, struct base_arena *scratch)
{
    struct tasks *self = arg;
    if (call->status != BASE_OK)
        return PROGRESS_FAILED;
    if (call->stage != STAGE_RUN)
        return PROGRESS_DONE;
    if (call->verb == STEP_POLL)
        return poll_is_right(self, call, scratch) ? PROGRESS_DONE : PROGRESS_FAILED;
    if (call->verb == STEP_ADD) {
        write_encode(self, call, self->finished, STATE_FINISHED, scratch);
        return PROGRESS_CONTINUES;
    }
    self->finished += call->count;
    if (!self->polls)
        return PROGRESS_DONE;
    poll_encode(self, call, scratch);
    call->begun_s = bench_now_s();
    return PROGRESS_CONTINUES;
}

bool tasks_open(struct base_arena *arena, const struct workload_options *options,
                struct workload *workload)
{
    bool polls = strcmp(options->operation, "tasks-poll") == 0;
    if (!polls && strcmp(options->operation, "tasks-finish") != 0)
        return false;
    struct tasks *self = BASE_NEW(arena, struct tasks);
    *self = (struct tasks){ options, polls, (uint64_t)options->first_row };
    uint64_t calls = polls ? 0 : howmany((uint64_t)options->rows, COMMIT_TASKS);
    *workload = (struct workload){ self, calls, next, NULL, proceed };
    return true;
}
