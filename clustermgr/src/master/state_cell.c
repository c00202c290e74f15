/* state_cell.c: the commands of jobs and tasks, and what agents report.
 *
 * Invariants
 * 1. A task is on at most one machine, and each placement has an incarnation of its own. A report
 * or decision about another incarnation changes nothing, nor does a report about another
 * generation.
 * 2. A pinned task that was placed has a pin, which outlives its job.
 * 3. A task's endpoint node is unhealthy unless the task's machine is up and its agent last said
 * that the task runs and is healthy. */
#include "state.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "chosen.h"

/* ---- endpoints as names ---- */

static void task_path(const struct clu_state *state, const struct clu_task *task,
                      char path[CLU_PATH_MAX])
{
    snprintf(path, CLU_PATH_MAX, "/%s/%s/%" PRIu32, state->cell, task->job->name, task->index);
}

static void endpoint_withdraw(struct clu_state *state, const struct clu_task *task)
{
    char path[CLU_PATH_MAX];
    struct clu_node *node;

    task_path(state, task, path);
    node = clu__node_find(state, path);
    if (!node || !node->task)
        return;
    clu__path_changed(state, path);
    clu__node_remove(state, node);
}

/* Makes the endpoint node say what the task says. Its version grows only when something is new. */
static void endpoint_publish(struct clu_state *state, const struct clu_task *task)
{
    char path[CLU_PATH_MAX];
    struct base_bytes value = base_bytes_str(task->endpoint);
    bool unhealthy = !task->healthy || task->state != CLU_TASK(RUNNING);
    struct clu_node *node;

    if (value.len == 0) {
        endpoint_withdraw(state, task);
        return;
    }
    task_path(state, task, path);
    node = clu__node_find(state, path);
    if (node && node->task && node->unhealthy == unhealthy &&
        base_bytes_eq(base_buf_bytes(&node->value), value))
        return;
    if (!node)
        node = clu__node_make(state, path);
    clu__node_keep(state, node);
    node->task = true;
    node->unhealthy = unhealthy;
    base_buf_set(&node->value, value);
    node->version = state->version;
    clu__path_changed(state, path);
}

static void assignments_changed(struct clu_state *state, struct clu_machine *machine)
{
    if (machine && state->news)
        state->news(state->owner, CLU_TOPIC_ASSIGNMENTS, machine->name);
}

/* ---- jobs ---- */

void clu__job_resize(struct clu_state *state, struct clu_job *job, uint32_t count, int64_t wall_us)
{
    uint32_t before = job->tasks ? job->spec->tasks : 0;

    clu__job_unsettle(state, job);
    state->jobs_changed = state->version;
    job->spec->tasks = count;
    for (uint32_t i = count; i < before; i++) {
        endpoint_withdraw(state, job->tasks[i]);
        assignments_changed(state, job->tasks[i]->machine);
        clu__task_free(state, job->tasks[i]);
    }
    job->tasks = base_realloc(job->tasks, (count + 1) * sizeof(*job->tasks));
    for (uint32_t i = before; i < count; i++) {
        struct clu_task *task = job->tasks[i] = clu__task_new(state, job, i);

        task->incarnation = state->version;
        task->since_us = wall_us;
    }
}

/* Visits each job once, because the paths through `after` can be billions. */
static uint32_t start_order(const struct clu_state *state, struct clu_job *job, uint32_t depth)
{
    uint32_t order = 0;

    if (job->ordered_at == state->version)
        return job->start_order;
    job->ordered_at = state->version;
    job->start_order = CLU_START_ORDER_MAX; /* a cycle comes back here, and finds this */
    for (size_t i = 0; i < job->spec->n_after && depth < CLU_START_ORDER_MAX; i++) {
        char name[CLU_JOB_NAME_MAX + 1];

        snprintf(name, sizeof(name), "%.*s", BASE_FMT(ch_bytes_of(job->spec->after[i])));
        struct clu_job *before = clu__job_find(state, name);
        uint32_t least = before ? start_order(state, before, depth + 1) + 1 : 0;

        order = MAX(order, least);
    }
    return job->start_order = MIN(order, CLU_START_ORDER_MAX);
}

uint32_t clu__job_start_order(const struct clu_state *state, struct clu_job *job)
{
    return start_order(state, job, 0);
}

/* How many tasks a job of this specification gets, when it has `now`. */
static uint32_t tasks_wanted(const struct clu_state *state, const CLU_PB(JobSpec) * spec,
                             uint32_t now)
{
    size_t chosen = clu__chosen(state, spec).len;

    if (chosen > 0)
        return (uint32_t)chosen;
    if (spec->autoscale)
        return MAX(spec->autoscale->min, MIN(now, spec->autoscale->max));
    return spec->every ? now : spec->tasks;
}

static void submit_job(struct clu_state *state, const CLU_PB(SubmitJobRequest) * request,
                       int64_t wall_us, struct clu__result *result)
{
    const char *name = clu_str(result->arena, request->spec->name);
    struct clu_job *job = clu__job_find(state, name);

    request->spec->tasks = tasks_wanted(state, request->spec, job ? job->spec->tasks : 0);
    if (job) {
        result->number = job->generation;
        if (!ch_proto_equal(&job->spec->base, &request->spec->base))
            clu__fail(result, BASE_ALREADY_EXISTS,
                      "job %s exists with another specification: update it, or kill it first",
                      name);
        return;
    }
    if (state->job_count >= CLU_JOBS_MAX) {
        clu__fail(result, BASE_RESOURCE_EXHAUSTED, "the cluster has %d jobs already", CLU_JOBS_MAX);
        return;
    }
    result->number = state->cell_changed = clu__change(state);
    job = clu__job_make(state, request->spec, result->number);
    clu__job_resize(state, job, request->spec->tasks, wall_us);
    clu__every_follow_job(state, job, wall_us);
}

/* Whether tasks must restart to follow the new specification. It has as many tasks as the old. */
static bool needs_restart(const CLU_PB(JobSpec) * old, CLU_PB(JobSpec) next)
{
    next.autoscale = old->autoscale;
    return !ch_proto_equal(&old->base, &next.base);
}

static void update_job(struct clu_state *state, CLU_PB(UpdateJobRequest) * request, int64_t wall_us,
                       struct clu__result *result)
{
    const char *name = clu_str(result->arena, request->spec->name);
    struct clu_job *job = clu__job_find(state, name);
    uint32_t before, wanted;

    if (!job) {
        clu__fail(result, BASE_NOT_FOUND, "there is no job %s", name);
        return;
    }
    before = job->spec->tasks;
    wanted = tasks_wanted(state, request->spec, before);
    request->spec->tasks = before;
    if (needs_restart(job->spec, *request->spec)) {
        job->generation = state->cell_changed = clu__change(state);
    } else if (wanted == before && ch_proto_equal(&job->spec->base, &request->spec->base)) {
        result->number = job->generation;
        return;
    } else {
        state->cell_changed = clu__change(state);
    }
    clu__job_spec_set(job, request->spec);
    clu__job_resize(state, job, wanted, wall_us);
    clu__every_follow_job(state, job, wall_us);
    result->number = job->generation;
}

static void scale(struct clu_state *state, const CLU_PB(Scale) * request, int64_t wall_us,
                  struct base_arena *arena)
{
    struct clu_job *job = clu__job_find(state, clu_str(arena, request->job));

    if (!job || !job->spec->autoscale)
        return;
    state->cell_changed = clu__change(state);
    if (request->peak)
        clu_history_note(&job->history, request->peak->slot, request->peak->cpu_millis);
    clu__job_resize(state, job, tasks_wanted(state, job->spec, request->tasks), wall_us);
}

static void kill_job(struct clu_state *state, const CLU_PB(KillJobRequest) * request,
                     struct clu__result *result)
{
    const char *name = clu_str(result->arena, request->name);
    struct clu_job *job = clu__job_find(state, name);

    if (!job) {
        clu__fail(result, BASE_NOT_FOUND, "there is no job %s", name);
        return;
    }
    state->cell_changed = clu__change(state);
    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        endpoint_withdraw(state, job->tasks[i]);
        assignments_changed(state, job->tasks[i]->machine);
    }
    clu__job_remove(state, job);
}

/* ---- machines ---- */

static void task_report(struct clu_state *state, const struct clu_machine *machine,
                        const CLU_PB(Task) * report, int64_t wall_us, struct base_arena *arena)
{
    struct clu_task *task = clu__task_find(state, clu_str(arena, report->job), report->index);

    if (!task || task->machine != machine || task->incarnation != report->incarnation ||
        task->generation != report->generation)
        return;
    clu__task_keep(state, task);
    if (task->state != report->state)
        task->since_us = wall_us;
    task->state = report->state;
    task->healthy = report->healthy;
    task->restarts = report->restarts;
    task->pid = report->pid;
    clu__str_set(&task->endpoint, ch_bytes_of(report->endpoint));
    clu__str_set(&task->admin, ch_bytes_of(report->admin));
    clu__str_set(&task->last_exit, ch_bytes_of(report->last_exit));
    endpoint_publish(state, task);
}

static void report(struct clu_state *state, const CLU_PB(ReportRequest) * request, int64_t wall_us,
                   struct clu__result *result)
{
    const char *name = clu_str(result->arena, request->machine->name);
    struct clu_machine *machine = clu__machine_find(state, name);

    if (!clu__machine_belongs(state, request->machine, result->arena)) {
        clu__fail(result, BASE_PERMISSION_DENIED, "the roster has no machine %s at this address",
                  name);
        return;
    }
    if (!machine && state->machine_count >= CLU_MACHINES_MAX) {
        clu__fail(result, BASE_RESOURCE_EXHAUSTED, "the cluster has %d machines already",
                  CLU_MACHINES_MAX);
        return;
    }
    state->cell_changed = clu__change(state);
    bool same = machine && clu__machine_same(machine, request->machine);

    if (!machine)
        machine = clu__machine_make(state, base_bytes_str(name));
    clu__machine_set(machine, request->machine);
    for (struct clu_task *task = same ? NULL : RB_MIN(clu_tasks, &machine->tasks); task;
         task = RB_NEXT(clu_tasks, NULL, task))
        clu__job_unsettle(state, task->job); /* the machine may have become smaller */
    machine->up = true;
    clu__machine_publish(state, machine); /* its address may be new */
    clu__every_follow_machine(state, same ? NULL : machine, wall_us);
    for (size_t i = 0; i < request->n_tasks; i++)
        task_report(state, machine, request->tasks[i], wall_us, result->arena);
    for (size_t i = 0; i < request->n_ended_runs; i++) {
        struct clu_session *session;

        while ((session =
                    clu__session_of_run(state, ch_bytes_of(request->ended_runs[i]), result->arena)))
            clu__session_end(state, session);
    }
}

static void machine_down(struct clu_state *state, const CLU_PB(MachineDown) * request,
                         int64_t wall_us, struct clu__result *result)
{
    const char *name = clu_str(result->arena, request->name);
    struct clu_machine *machine = clu__machine_find(state, name);

    if (!machine || !machine->up)
        return;
    state->cell_changed = clu__change(state);
    machine->up = false;
    clu__machine_silent(state, machine, wall_us);
}

void clu__machine_silent(struct clu_state *state, struct clu_machine *machine, int64_t wall_us)
{
    bool away = machine->mode == CLU_MACHINE(MAINTENANCE);
    struct clu_task *task;

    RB_FOREACH(task, clu_tasks, &machine->tasks)
    {
        clu__task_keep(state, task);
        clu__job_unsettle(state, task->job);
        task->state = away ? CLU_TASK(AWAY) : CLU_TASK(LOST);
        task->healthy = false;
        task->since_us = wall_us;
        endpoint_publish(state, task);
    }
}

/* ---- plans ---- */

void clu__task_take_off(struct clu_state *state, struct clu_task *task, int64_t wall_us)
{
    endpoint_withdraw(state, task);
    assignments_changed(state, task->machine);
    clu__task_keep(state, task);
    clu__job_unsettle(state, task->job);
    clu__task_move(task, NULL);
    task->incarnation = state->version;
    task->state = CLU_TASK(PENDING);
    task->healthy = false;
    task->restarts = 0;
    task->pid = 0;
    task->since_us = wall_us;
    clu__str_set(&task->endpoint, BASE_BYTES_EMPTY);
    clu__str_set(&task->admin, BASE_BYTES_EMPTY);
}

static void place(struct clu_state *state, struct clu_task *task, struct clu_machine *machine,
                  int64_t wall_us)
{
    clu__task_take_off(state, task, wall_us);
    clu__task_move(task, machine);
    task->generation = task->job->generation;
    task->state = CLU_TASK(ASSIGNED);
    assignments_changed(state, machine);
    if (task->job->spec->pinned)
        clu__pin_set(state, task->job->name, task->index, machine->name, state->version);
}

static void decision_apply(struct clu_state *state, const CLU_PB(Decision) * decision,
                           int64_t wall_us, struct base_arena *arena)
{
    struct clu_task *task = clu__task_find(state, clu_str(arena, decision->job), decision->index);
    struct clu_machine *machine = clu__machine_find(state, clu_str(arena, decision->machine));
    const struct clu_pin *pin;

    if (!task || task->incarnation != decision->incarnation)
        return;
    clu__task_keep(state, task);
    switch (decision->kind) {
    case STRATA__CLUSTERMGR__V1__DECISION__KIND__PLACE:
        pin = clu__task_pin(state, task);
        if (!machine || !machine->up || machine->mode != CLU_MACHINE(OPEN) ||
            clu__task_vacant(state, task) || (pin && strcmp(pin->machine, machine->name) != 0))
            return;
        place(state, task, machine, wall_us);
        break;
    case STRATA__CLUSTERMGR__V1__DECISION__KIND__ADVANCE:
        if (task->generation == task->job->generation || !task->machine)
            return;
        task->generation = task->job->generation;
        task->state = CLU_TASK(ASSIGNED);
        task->healthy = false;
        task->since_us = wall_us;
        assignments_changed(state, task->machine);
        endpoint_publish(state, task);
        break;
    default:
        break;
    }
    clu__str_set(&task->reason, ch_bytes_of(decision->reason));
}

static void plan(struct clu_state *state, const CLU_PB(Plan) * request, int64_t wall_us,
                 struct clu__result *result)
{
    for (size_t i = 0; i < request->n_decisions; i++) {
        state->cell_changed = clu__change(state); /* each placement needs its own incarnation */
        decision_apply(state, request->decisions[i], wall_us, result->arena);
    }
}

bool clu__apply_cell(struct clu_state *state, const CLU_PB(Command) * command,
                     struct clu__result *result)
{
    switch (command->what_case) {
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_CELL_CREATE:
        if (*state->cell_id)
            return true;
        clu__change(state);
        clu__str_set(&state->cell, ch_bytes_of(command->cell_create->cell));
        clu__str_set(&state->cell_id, ch_bytes_of(command->cell_create->cell_id));
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SUBMIT_JOB:
        submit_job(state, command->submit_job, command->wall_us, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_UPDATE_JOB:
        update_job(state, command->update_job, command->wall_us, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_KILL_JOB:
        kill_job(state, command->kill_job, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SCALE:
        scale(state, command->scale, command->wall_us, result->arena);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_REPORT:
        report(state, command->report, command->wall_us, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_MACHINE_DOWN:
        machine_down(state, command->machine_down, command->wall_us, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_PLAN:
        plan(state, command->plan, command->wall_us, result);
        return true;
    default:
        return false;
    }
}
