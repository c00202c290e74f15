/* state.c: the replicated state's containers, and the function that applies commands to them.
 *
 * Invariants
 * 1. Every change draws a new `version`, which the log and the snapshots keep. Versions, lock
 * epochs, session ids and task incarnations are such numbers. So none of them is ever given twice
 * or goes back, whatever is deleted or restarted.
 * 2. The same commands give the same state. Nothing here reads a clock or a random source.
 * 3. A command that fails changes nothing.
 * 4. A lock's holder and an ephemeral node's owner are sessions that exist.
 * 5. A node marked `task` exists exactly while its task is on a machine and has told its endpoint.
 *
 * state_names.c has the commands of names, sessions and locks, state_cell.c those of jobs, tasks
 * and reports, state_machines.c those for machines that come and go, state_snapshot.c the
 * snapshots. */
#include "state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/version.h"
#include "chosen.h"
#include "state_audit.h"

static int node_cmp(const struct clu_node *a, const struct clu_node *b)
{
    return strcmp(a->path, b->path);
}
static int session_cmp(const struct clu_session *a, const struct clu_session *b)
{
    return a->id < b->id ? -1 : a->id > b->id;
}
static int machine_cmp(const struct clu_machine *a, const struct clu_machine *b)
{
    return strcmp(a->name, b->name);
}
static int job_cmp(const struct clu_job *a, const struct clu_job *b)
{
    return strcmp(a->name, b->name);
}
RB_GENERATE(clu_nodes, clu_node, entry, node_cmp)
RB_GENERATE(clu_sessions, clu_session, entry, session_cmp)
RB_GENERATE(clu_machines, clu_machine, entry, machine_cmp)
RB_GENERATE(clu_jobs, clu_job, entry, job_cmp)

/* ---- the machine ---- */

bool clu__apply(struct clu_state *state, const CLU_PB(Command) * command,
                struct clu__result *result)
{
    bool known = clu__apply_names(state, command, result) ||
                 clu__apply_cell(state, command, result) ||
                 clu__apply_machines(state, command, result) || clu__apply_audit(state, command);

    if (command->what_case == STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SET && result->code == BASE_OK)
        clu__chosen_follow(state, ch_bytes_of(command->set->path), command->wall_us);
    return known;
}

static void state_apply(void *self, uint64_t index, struct base_bytes bytes, struct base_buf *out)
{
    struct clu_state *state = self;
    struct base_arena arena = { 0 };
    struct clu__result result = { .arena = &arena };
    ProtobufCMessage *message = NULL;
    CLU_PB(CommandReply) reply;
    struct base_status status;

    status = ch_proto_decode(CLU_DESCRIPTOR(command), bytes, &arena, &message);
    if (base_failed(status)) {
        clu__fail(&result, BASE_INTERNAL, "a command of the log does not decode: %s",
                  base_status_text(&status));
        base_status_free(&status);
    } else if (!clu__apply(state, (void *)message, &result)) {
        clu__fail(&result, BASE_UNIMPLEMENTED, "the command is empty");
    }
    strata__clustermgr__v1__command_reply__init(&reply);
    reply.code = (int32_t)result.code;
    reply.number = result.number;
    if (result.text)
        reply.text = ch_data_str(result.text);
    ch_proto_encode(&reply.base, out);
    base_arena_free(&arena);
    if (state->changed)
        state->changed(state->owner);
}

static void state_lead(void *self, uint64_t term)
{
    struct clu_state *state = self;

    if (state->led)
        state->led(state->owner, term);
}

static uint32_t state_level(void *self, struct base_bytes command)
{
    return ch_encoded_level(CLU_DESCRIPTOR(command), command);
}

struct con_machine clu__state_machine(struct clu_state *state)
{
    return (struct con_machine){ .apply = state_apply,
                                 .snapshot = clu__state_save_begin,
                                 .snapshot_more = clu__state_save_more,
                                 .restore = clu__state_restore,
                                 .lead = state_lead,
                                 .level = state_level,
                                 .self = state };
}

struct clu_state *clu__state_new(void)
{
    struct clu_state *state = base_calloc(1, sizeof(*state));

    clu__str_set(&state->cell, BASE_BYTES_EMPTY);
    clu__str_set(&state->cell_id, BASE_BYTES_EMPTY);
    return state;
}

/* Empties the state, for restore. */
void clu__state_clear(struct clu_state *state)
{
    clu__state_save_more(state, NULL);
    clu__audit_clear(state);
    while (RB_ROOT(&state->jobs))
        clu__job_remove(state, RB_ROOT(&state->jobs));
    while (RB_ROOT(&state->nodes))
        clu__node_remove(state, RB_ROOT(&state->nodes));
    while (RB_ROOT(&state->sessions)) /* they have no nodes left, so nobody is told */
        clu__session_end(state, RB_ROOT(&state->sessions));
    while (RB_ROOT(&state->machines))
        clu__machine_remove(state, RB_ROOT(&state->machines));
    while (RB_ROOT(&state->pins))
        clu__pin_drop(state, RB_ROOT(&state->pins));
    for (size_t i = 0; i < CLU_CHANGES_MAX; i++) {
        free(state->changes[i].path);
        state->changes[i].path = NULL;
    }
    state->settled = false;
    state->every_limit = 0;
    state->change_head = state->change_count = 0;
    state->version = state->changes_since = state->cell_changed = 0;
}

void clu__state_free(struct clu_state *state)
{
    clu__state_clear(state);
    free(state->cell);
    free(state->cell_id);
    free(state);
}

/* ---- results, strings, versions ---- */

void clu__fail(struct clu__result *result, enum base_code code, const char *fmt, ...)
{
    char text[1024];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    result->code = code;
    result->text = base_arena_strdup(result->arena, text);
}

uint64_t clu__change(struct clu_state *state)
{
    return ++state->version;
}

void clu__path_changed(struct clu_state *state, const char *path)
{
    struct clu_change *change;

    if (state->change_count == CLU_CHANGES_MAX) {
        state->changes_since = state->changes[state->change_head].version;
        state->change_head = (state->change_head + 1) % CLU_CHANGES_MAX;
        state->change_count--;
    }
    change = &state->changes[(state->change_head + state->change_count++) % CLU_CHANGES_MAX];
    change->version = state->version;
    clu__str_set(&change->path, base_bytes_str(path));
    bool of_roster = strstr(path, "/trust/") || strstr(path, "/settings/first-zone");

    if (of_roster)
        state->roster_changed = state->version;
    if (of_roster && state->news)
        state->news(state->owner, CLU_TOPIC_ROSTER, "");
    if (state->news)
        state->news(state->owner, CLU_TOPIC_PATH, path);
}

/* ---- nodes ---- */

struct clu_node *clu__node_find(const struct clu_state *state, const char *path)
{
    struct clu_node key = { .path = (char *)path };

    return RB_FIND(clu_nodes, (struct clu_nodes *)&state->nodes, &key);
}

struct clu_node *clu__node_from(const struct clu_state *state, const char *path)
{
    struct clu_node key = { .path = (char *)path };

    return RB_NFIND(clu_nodes, (struct clu_nodes *)&state->nodes, &key);
}

struct clu_node *clu__node_next(struct clu_node *node)
{
    return RB_NEXT(clu_nodes, NULL, node);
}

bool clu__path_below(const char *path, const char *prefix)
{
    size_t len = strlen(prefix);

    if (len == 0 || strcmp(prefix, "/") == 0)
        return true;
    return strncmp(path, prefix, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

struct clu_node *clu__node_make(struct clu_state *state, const char *path)
{
    struct clu_node *node = base_calloc(1, sizeof(*node));

    node->saved = state->saving.number;
    clu__str_set(&node->path, base_bytes_str(path));
    BASE_ASSERT(!RB_INSERT(clu_nodes, &state->nodes, node));
    state->node_count++;
    return node;
}

void clu__node_remove(struct clu_state *state, struct clu_node *node)
{
    clu__node_hold(state, node, 0, 0);
    if (state->saving.node == node)
        state->saving.node = clu__node_next(node);
    RB_REMOVE(clu_nodes, &state->nodes, node);
    state->node_count--;
    free(node->path);
    base_buf_free(&node->value);
    free(node);
}

/* ---- sessions, machines, jobs, tasks, pins ---- */

struct clu_session *clu__session_find(const struct clu_state *state, uint64_t id)
{
    struct clu_session key = { .id = id };

    return RB_FIND(clu_sessions, (struct clu_sessions *)&state->sessions, &key);
}

struct clu_session *clu__session_make(struct clu_state *state, uint64_t id, uint32_t lease_ms,
                                      struct base_bytes owner)
{
    struct clu_session *session = base_calloc(1, sizeof(*session));

    session->id = id;
    session->lease_ms = lease_ms;
    clu__str_set(&session->owner, owner);
    const char *hash = strrchr(session->owner, '#');

    session->run = hash ? hash + 1 : "";
    RB_INSERT(clu_runs, &state->runs, session);
    BASE_ASSERT(!RB_INSERT(clu_sessions, &state->sessions, session));
    state->session_count++;
    return session;
}

struct clu_machine *clu__machine_find(const struct clu_state *state, const char *name)
{
    struct clu_machine key = { .name = (char *)name };

    return RB_FIND(clu_machines, (struct clu_machines *)&state->machines, &key);
}

struct clu_machine *clu__machine_make(struct clu_state *state, struct base_bytes name)
{
    struct clu_machine *machine = base_calloc(1, sizeof(*machine));

    clu__str_set(&machine->name, name);
    BASE_ASSERT(!RB_INSERT(clu_machines, &state->machines, machine));
    state->machine_count++;
    return machine;
}

void clu__machine_remove(struct clu_state *state, struct clu_machine *machine)
{
    RB_REMOVE(clu_machines, &state->machines, machine);
    state->machine_count--;
    free(machine->name);
    free(machine->address);
    free(machine->zone);
    free(machine->rack);
    free(machine->agent);
    free(machine->disks);
    base_arena_free(&machine->probed.arena);
    free(machine->probed.evidence);
    free(machine->probed.cause);
    free(machine);
}

bool clu__machine_same(const struct clu_machine *machine, const CLU_PB(Machine) * now)
{
    return clu_str_same(machine->address, now->address) && clu_str_same(machine->zone, now->zone) &&
           clu_str_same(machine->rack, now->rack) && clu_str_same(machine->agent, now->agent) &&
           clu_str_same(machine->disks, now->disks) && now->capacity &&
           machine->capacity.cpu_millis == now->capacity->cpu_millis &&
           machine->capacity.memory_bytes == now->capacity->memory_bytes &&
           machine->capacity.disk_bytes == now->capacity->disk_bytes;
}

void clu__machine_set(struct clu_machine *machine, const CLU_PB(Machine) * from)
{
    clu__str_set(&machine->address, ch_bytes_of(from->address));
    clu__str_set(&machine->zone, ch_bytes_of(from->zone));
    clu__str_set(&machine->rack, ch_bytes_of(from->rack));
    clu__str_set(&machine->agent, ch_bytes_of(from->agent));
    clu__str_set(&machine->disks, ch_bytes_of(from->disks));
    machine->capacity.cpu_millis = from->capacity ? from->capacity->cpu_millis : 0;
    machine->capacity.memory_bytes = from->capacity ? from->capacity->memory_bytes : 0;
    machine->capacity.disk_bytes = from->capacity ? from->capacity->disk_bytes : 0;
}

struct clu_job *clu__job_find(const struct clu_state *state, const char *name)
{
    struct clu_job key = { .name = (char *)name };

    return RB_FIND(clu_jobs, (struct clu_jobs *)&state->jobs, &key);
}

struct clu_task *clu__task_find(const struct clu_state *state, const char *job_name, uint32_t index)
{
    struct clu_job *job = clu__job_find(state, job_name);

    return job && index < job->spec->tasks ? job->tasks[index] : NULL;
}

struct clu_job *clu__job_make(struct clu_state *state, const CLU_PB(JobSpec) * spec,
                              uint64_t generation)
{
    struct clu_job *job = base_calloc(1, sizeof(*job));

    clu__str_set(&job->name, ch_bytes_of(spec->name));
    job->generation = generation;
    clu__job_spec_set(job, spec);
    BASE_ASSERT(!RB_INSERT(clu_jobs, &state->jobs, job));
    state->job_count++;
    return job;
}

void clu__job_remove(struct clu_state *state, struct clu_job *job)
{
    for (uint32_t i = 0; job->tasks && i < job->spec->tasks; i++)
        if (job->tasks[i])
            clu__task_free(state, job->tasks[i]);
    if (state->saving.job == job) {
        state->saving.job = RB_NEXT(clu_jobs, NULL, job);
        state->saving.index = 0;
    }
    RB_REMOVE(clu_jobs, &state->jobs, job);
    state->job_count--;
    base_arena_free(&job->arena);
    free(job->tasks);
    free(job->name);
    free(job);
}

struct clu_task *clu__task_new(struct clu_state *state, struct clu_job *job, uint32_t index)
{
    struct clu_task *task = base_calloc(1, sizeof(*task));

    task->saved = state->saving.number;
    task->job = job;
    task->index = index;
    clu__str_set(&task->endpoint, BASE_BYTES_EMPTY);
    clu__str_set(&task->admin, BASE_BYTES_EMPTY);
    clu__str_set(&task->last_exit, BASE_BYTES_EMPTY);
    clu__str_set(&task->reason, BASE_BYTES_EMPTY);
    return task;
}

void clu__task_free(struct clu_state *state, struct clu_task *task)
{
    clu__task_keep(state, task);
    clu__task_move(task, NULL);
    free(task->endpoint);
    free(task->admin);
    free(task->last_exit);
    free(task->reason);
    free(task);
}

const struct clu_pin *clu__task_pin(const struct clu_state *state, const struct clu_task *task)
{
    const struct clu_job *job = task->job;

    return job->spec->pinned || job->spec->every ? clu__pin_find(state, job->name, task->index)
                                                 : NULL;
}

uint32_t clu__state_level(const struct clu_state *state)
{
    char path[CLU_PATH_MAX + 1];

    snprintf(path, sizeof(path), CH_LEVEL_NAME, state->cell);
    const struct clu_node *level = clu__node_find(state, path);

    return ch_level_parse(level ? base_buf_bytes(&level->value) : BASE_BYTES_EMPTY);
}

uint32_t clu__tasks_per_machine(const struct clu_machine *machine)
{
    return clu_tasks_per_machine(machine->capacity.cpu_millis, machine->capacity.memory_bytes);
}

uint32_t clu__tasks_per_busy_machine(const struct clu_machine *machine)
{
    return clu_tasks_per_busy_machine(machine->capacity.cpu_millis, machine->capacity.memory_bytes);
}

uint32_t clu__task_rank(const struct clu_task *task)
{
    uint32_t before = 0;

    for (struct clu_task *other = RB_PREV(clu_tasks, NULL, (struct clu_task *)task);
         other && other->job == task->job; other = RB_PREV(clu_tasks, NULL, other))
        before++;
    return before;
}

bool clu__task_for_later(const struct clu_state *state, const struct clu_task *task)
{
    struct clu_machine *machine;
    size_t placed = 0, open = 0;

    if (task->job->spec->autoscale && task->index >= task->job->spec->autoscale->min)
        return !task->machine;
    if (task->machine || !task->job->spec->distinct_machines)
        return false;
    if (task->job->everywhere_at == state->version)
        return task->job->everywhere;
    for (uint32_t i = 0; i < task->job->spec->tasks; i++)
        placed +=
            task->job->tasks[i]->machine && task->job->tasks[i]->machine->mode == CLU_MACHINE(OPEN);
    RB_FOREACH(machine, clu_machines, (struct clu_machines *)&state->machines)
    open += machine->mode == CLU_MACHINE(OPEN);
    task->job->everywhere_at = state->version;
    task->job->everywhere = placed >= open;
    return task->job->everywhere;
}
