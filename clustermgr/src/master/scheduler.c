/* scheduler.c: the leader's fiber that places tasks: state -> view -> schedule.c -> plan -> one
 * command. The plan names each task's incarnation, so that a decision about a task that has changed
 * since does nothing. The fiber sleeps until jobs, tasks or machines change. A token bucket limits
 * how many tasks leave dead machines.
 *
 * A job whose tasks all stay as they are is settled. It is left out of the view until a command
 * unsettles it, and when all jobs are settled there is no pass. */
#include <sys/param.h>

#include "chassis/log.h"
#include "master.h"
#include "roster.h"
#include "scaling/demand.h"
#include "scaling/switch.h"
#include "schedule.h"

enum { PLAN_MAX = 4096 }; /* decisions of one command; the rest follow in the next pass */
enum { FIRST_MACHINES = 3 };
enum { REST = 3 }; /* a pass is followed by a rest so many times as long, in which changes gather */

/* ---- the view ---- */

static struct clu_constraint *constraints_make(const CLU_PB(JobSpec) * spec,
                                               struct base_arena *arena)
{
    struct clu_constraint *out =
        BASE_NEW_ARRAY(arena, struct clu_constraint, spec->n_constraints + 1);

    for (size_t i = 0; i < spec->n_constraints; i++)
        out[i] =
            (struct clu_constraint){ clu_str(arena, spec->constraints[i]->attribute),
                                     clu_str(arena, spec->constraints[i]->value),
                                     spec->constraints[i]->negated, spec->constraints[i]->soft };
    return out;
}

static void job_view(const struct clu_job *job, struct base_arena *arena, struct clu_view_job *out)
{
    const CLU_PB(JobSpec) *spec = job->spec;

    *out = (struct clu_view_job){
        .name = job->name,
        .band = spec->band ? (int)spec->band : STRATA__CLUSTERMGR__V1__BAND__PRODUCTION,
        .constraints = constraints_make(spec, arena),
        .constraint_count = spec->n_constraints,
        .distinct_machines = spec->distinct_machines,
        .pinned = spec->pinned || spec->every,
        .generation = job->generation,
        .shares_port = clu_job_shares_port(spec),
        .spread = spec->autoscale ? spec->autoscale->min : 0,
        .beside_masters = strcmp(job->name, CLU_BLOCKMASTER_JOB) == 0,
    };
    if (spec->resources)
        out->resources =
            (struct clu_resources){ spec->resources->cpu_millis, spec->resources->memory_bytes,
                                    spec->resources->disk_bytes };
}

/* Whether as many earlier tasks of its job are on its machine as the machine's size allows. */
static bool is_surplus(const struct clu_state *state, const struct clu_task *task)
{
    if (!task->machine || !clu_job_shares_port(task->job->spec))
        return false;
    return clu__task_rank(task) >= (clu__scaling_on(state)
                                        ? clu__tasks_per_busy_machine(task->machine)
                                        : clu__tasks_per_machine(task->machine));
}

/* The tasks of a job's minimum wait for a cluster's first machines, which need their endpoints. */
static bool overflows(const struct clu_view *view, const CLU_PB(JobSpec) * spec)
{
    uint32_t machines = 0, room = 0;

    if (!clu_job_shares_port(spec))
        return false;
    for (size_t i = 0; i < view->machine_count; i++) {
        if (view->machines[i].mode == CLU_DRAINING)
            continue;
        machines++;
        room += 1 + view->machines[i].further;
    }
    return spec->tasks > room && (spec->tasks > spec->autoscale->min || machines >= FIRST_MACHINES);
}

/* A task with a client endpoint stays, because it may still reach the leaders. The others also
 * leave a faulty disk: one that ended there could not start again, and it may be its job's only
 * task. */
static bool is_evicted(const struct clu_task *task)
{
    const CLU_PB(JobSpec) *spec = task->job->spec;

    return task->machine && task->machine->up && task->machine->degraded != CLU_FAULT_NONE &&
           !spec->pinned && !spec->every && spec->front.len == 0;
}

static void task_view(struct clu_state *state, const struct clu_task *task, int32_t job,
                      struct clu_view_task *out)
{
    const struct clu_pin *pin = clu__task_pin(state, task);
    struct clu_machine *pin_machine = pin ? clu__machine_find(state, pin->machine) : NULL;

    *out = (struct clu_view_task){
        .job = job,
        .index = task->index,
        .machine = task->machine ? task->machine->view_index : CLU_NONE,
        .pin = pin_machine ? pin_machine->view_index : CLU_NONE,
        .pin_name = pin ? pin->machine : NULL,
        .generation = task->generation,
        .available = task->healthy && task->state == CLU_TASK(RUNNING),
        .reason = task->reason,
        .for_later = clu__task_for_later(state, task),
        .surplus = is_surplus(state, task),
        .evicted = is_evicted(task),
    };
}

static bool is_settled(const struct clu_state *state, const struct clu_job *job)
{
    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        const struct clu_task *task = job->tasks[i];
        const struct clu_machine *machine = task->machine;

        if (machine ? !machine->up || machine->mode == CLU_MACHINE(DRAINING) ||
                          task->generation != job->generation || is_surplus(state, task) ||
                          is_evicted(task)
                    : !clu__task_vacant(state, task))
            return false;
    }
    return true;
}

void clu__jobs_settle(struct clu_state *state)
{
    struct clu_job *job;

    state->settled = true;
    RB_FOREACH(job, clu_jobs, &state->jobs)
    {
        job->settled = job->settled || is_settled(state, job);
        state->settled &= job->settled;
    }
}

static bool is_seen(const struct clu_job *job, const struct clu_task *subject)
{
    return !job->settled || (subject && subject->job == job);
}

void clu__view_make(struct clu_state *state, struct base_arena *arena, struct clu_view *view,
                    const struct clu_task *subject, size_t *subject_index)
{
    struct clu_view_machine *machines =
        BASE_NEW_ARRAY(arena, struct clu_view_machine, state->machine_count + 1);
    struct clu_view_job *jobs = BASE_NEW_ARRAY(arena, struct clu_view_job, state->job_count + 1);
    struct clu_view_task *tasks;
    struct clu_machine *machine;
    struct clu_job *job;
    size_t count = 0;
    bool scaling = clu__scaling_on(state), by_load = scaling && clu__several_hosts(state);

    *view = (struct clu_view){ .machines = machines, .jobs = jobs };
    RB_FOREACH(machine, clu_machines, &state->machines)
    {
        machine->view_index = (int32_t)view->machine_count;
        machines[view->machine_count++] = (struct clu_view_machine){
            machine->name,
            machine->zone,
            machine->rack,
            machine->capacity,
            machine->up,
            (enum clu_mode)machine->mode,
            machine->used,
            clu__tasks_per_machine(machine) - 1,
            machine->degraded != CLU_FAULT_NONE,
            scaling ? clu__tasks_per_busy_machine(machine) - clu__tasks_per_machine(machine) : 0,
            by_load ? MAX(machine->load.used, machine->load.starved) / 1000.0 : 0,
            machine->has_master,
        };
    }
    RB_FOREACH(job, clu_jobs, &state->jobs)
    count += is_seen(job, subject) ? job->spec->tasks : 0;
    view->tasks = tasks = BASE_NEW_ARRAY(arena, struct clu_view_task, count + 1);
    RB_FOREACH(job, clu_jobs, &state->jobs)
    {
        if (!is_seen(job, subject))
            continue;
        job_view(job, arena, &jobs[view->job_count]);
        jobs[view->job_count].overflows = overflows(view, job->spec);
        for (uint32_t i = 0; i < job->spec->tasks; i++) {
            if (clu__task_vacant(state, job->tasks[i]))
                continue;
            if (subject && job->tasks[i] == subject)
                *subject_index = view->task_count;
            machine = job->tasks[i]->machine;
            if (machine)
                clu__task_reserve(job->tasks[i], -1, &machines[machine->view_index].reserved);
            task_view(state, job->tasks[i], (int32_t)view->job_count, &tasks[view->task_count++]);
        }
        view->job_count++;
    }
}

/* ---- the fiber ---- */

CLU_PB(Command) * clu__plan_command(const struct clu_state *state, const struct clu_view *view,
                                    const struct clu_plan *plan, struct base_arena *arena)
{
    CLU_PB(Command) *command = CLU_NEW(arena, Command, command);
    CLU_PB(Plan) *out = CLU_NEW(arena, Plan, plan);
    size_t count = plan->count < PLAN_MAX ? plan->count : PLAN_MAX;

    out->decisions = BASE_NEW_ARRAY(arena, CLU_PB(Decision) *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct clu_decision *decision = &plan->decisions[i];
        const struct clu_view_task *task = &view->tasks[decision->task];
        CLU_PB(Decision) *record = out->decisions[out->n_decisions++] =
            CLU_NEW(arena, Decision, decision);

        record->job = ch_data_str(view->jobs[task->job].name);
        record->index = task->index;
        record->incarnation =
            clu__task_find(state, view->jobs[task->job].name, task->index)->incarnation;
        record->kind = decision->kind == CLU_PLACE ? STRATA__CLUSTERMGR__V1__DECISION__KIND__PLACE
                       : decision->kind == CLU_ADVANCE
                           ? STRATA__CLUSTERMGR__V1__DECISION__KIND__ADVANCE
                           : STRATA__CLUSTERMGR__V1__DECISION__KIND__WAIT;
        record->machine = ch_data_str(
            decision->machine == CLU_NONE ? "" : view->machines[decision->machine].name);
        record->reason = ch_data_str(decision->reason);
    }
    command->what_case = STRATA__CLUSTERMGR__V1__COMMAND__WHAT_PLAN;
    command->plan = out;
    return command;
}

static void plan_count(struct clu_master *master, const struct clu_view *view,
                       const struct clu_plan *plan, double *tokens)
{
    for (size_t i = 0; i < plan->count && i < PLAN_MAX; i++) {
        if (plan->decisions[i].kind != CLU_PLACE)
            continue;
        ch_count(master->metrics.placements, 1);
        if (view->tasks[plan->decisions[i].task].machine == CLU_NONE)
            continue;
        ch_count(master->metrics.moves, 1);
        *tokens -= 1;
    }
    master->metrics.tasks_pending->value = 0;
    for (size_t i = 0; i < view->task_count; i++)
        master->metrics.tasks_pending->value += view->tasks[i].machine == CLU_NONE;
}

/* One pass. *held: more tasks are to leave dead machines when there are tokens again. */
static CH_WAITS struct base_status pass(struct clu_master *master, double *tokens, bool *held)
{
    struct base_arena arena = { 0 };
    struct clu_view view;
    struct clu_plan plan;
    struct base_status status = BASE_STATUS_OK;
    ch_time begin = ch_now(master->env);

    clu__jobs_settle(master->state);
    const struct clu_job *blockmasters = clu__job_find(master->state, CLU_BLOCKMASTER_JOB);

    if (blockmasters && !blockmasters->settled)
        clu__masters_mark(master, &arena);
    clu__view_make(master->state, &arena, &view, NULL, NULL);
    view.moves_max = *tokens > 0 ? (size_t)*tokens : 0;
    view.decisions_max = PLAN_MAX;
    clu_schedule(&view, &arena, &plan);
    ch_time took = ch_now(master->env) - begin;

    ch_observe(master->metrics.schedule_ns, (uint64_t)took);
    *held = plan.moves_held;
    plan_count(master, &view, &plan, tokens);
    if (plan.count > 0)
        status = clu__propose(master, NULL,
                              clu__plan_command(master->state, &view, &plan, &arena)->plan, NULL);
    base_arena_free(&arena);
    if (took > CH_MS)
        (void)ch_sleep_until(master->env, ch_in(master->env, MIN(REST * took, CH_S)));
    return status;
}

void clu__scheduler_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    double tokens = (double)master->config->moves_per_second;
    ch_time refilled = ch_now(master->env);
    uint64_t seen = UINT64_MAX, term = 0, degraded = 0;
    bool scaling = false; /* it may give machines room for further tasks */
    bool again = false;

    while (!ch_cancelled()) {
        double rate = (double)master->config->moves_per_second * clu__slack(master);
        ch_time now = ch_now(master->env);
        struct base_status status;

        if (master->term != term || master->degraded.changes != degraded ||
            clu__scaling_on(master->state) != scaling) {
            scaling = clu__scaling_on(master->state);
            degraded = master->degraded.changes;
            term = master->term;
            seen = UINT64_MAX;
            again = false;
        }
        if (term == 0 || master->state->settled ||
            (!again && master->state->cell_changed == seen)) {
            if (ch_cond_wait(&master->changed, CH_NEVER) != CH_OK)
                return;
            continue;
        }
        tokens += rate * (double)(now - refilled) / (double)CH_S;
        tokens = tokens < rate ? tokens : rate;
        refilled = now;
        seen = master->state->cell_changed;
        status = pass(master, &tokens, &again);
        if (base_failed(status)) {
            if (master->term == term)
                ch_warn(master->env, "schedule: %s", base_status_text(&status));
            again = true;
        }
        base_status_free(&status);
        /* After a failure, or with moves held back, try again soon. That pass sees later changes
         * too. */
        if (again && ch_sleep_until(master->env, ch_in(master->env, 100 * CH_MS)) != CH_TIMEOUT)
            return;
    }
}
