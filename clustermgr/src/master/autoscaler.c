/* autoscaler.c: the leader's fiber that scales jobs: reported load -> autoscale.c -> a command.
 * The history is part of the replicated state, so the next leader decides as this one would. */
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/scaling.h"
#include "master.h"
#include "scaling/demand.h"
#include "scaling/switch.h"

/* A job that is spread over machines must shrink when a machine is drained. Otherwise its tasks
 * there would have nowhere to go. A job that shares its port fills the large machines, and takes
 * small ones too until it is on as many machines as its minimum says. */
static void machines_count(struct clu_state *state, const struct clu_job *job,
                           struct clu_scale_view *view)
{
    bool shares = clu_job_shares_port(job->spec);
    uint32_t all = 0, large = 0, further = 0, extra = 0;
    bool may_overflow = shares && clu__scaling_on(state);
    struct clu_machine *machine;

    view->room = CLU_TASKS_MAX;
    if (!job->spec->distinct_machines)
        return;
    RB_FOREACH(machine, clu_machines, &state->machines)
    {
        uint32_t tasks = shares ? clu__tasks_per_machine(machine) : 1;

        if (machine->mode == CLU_MACHINE(DRAINING))
            continue;
        all++;
        large += tasks > 1;
        further += tasks - 1;
        extra += may_overflow ? clu__tasks_per_busy_machine(machine) - tasks : 0;
    }
    view->room = all + further + extra;
    view->least = MIN(all, MAX(large, job->spec->autoscale->min)) + further;
}

static bool is_leaving(const struct clu_task *task)
{
    return task->machine && task->machine->mode == CLU_MACHINE(DRAINING);
}

/* A job shrinks at its end. In a drain that would stop a serving task, only to start the drained
 * machine's task in its place. So the job keeps its last serving task, and the drained one waits
 * without a machine. Task 0 never waits so, because it may have duties of its own, such as usage
 * accounting. Returns such a task that has yet to leave, or NULL. */
static const struct clu_task *gaps_allow(const struct clu_job *job, struct clu_scale_view *view)
{
    const struct clu_task *leaving = NULL;
    uint32_t staying = 0, end = 0;

    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        if (is_leaving(job->tasks[i])) {
            leaving = job->tasks[i];
        } else if (job->tasks[i]->machine) {
            staying++;
            end = i + 1;
        }
    }
    if (staying > view->room || view->room < job->spec->autoscale->min || end <= view->room)
        return NULL;
    if (!job->tasks[0]->machine || is_leaving(job->tasks[0]))
        return NULL;
    bool full = staying == view->room;

    view->room = end;
    return full ? leaving : NULL;
}

struct clu_scale clu__scale_of(struct clu_master *master, const struct clu_job *job,
                               struct base_arena *arena)
{
    struct clu_scale_view view = { .limits = job->spec->autoscale,
                                   .history = &job->history,
                                   .wall_us = ch_wall_us(master->env),
                                   .tasks = job->spec->tasks,
                                   .settled = true };

    machines_count(master->state, job, &view);
    memcpy(view.loads, job->loads, sizeof(view.loads));
    for (uint32_t i = 0; i < job->spec->tasks; i++)
        view.settled &= job->tasks[i]->healthy || !job->tasks[i]->machine;
    if (clu__scaling_on(master->state)) {
        gaps_allow(job, &view);
        clu__demand_apply(master, job, arena, &view);
        view.settled &= clu__scaling_active(master) || !clu_job_is_system(job->spec);
    }
    return clu_autoscale(&view, arena);
}

static void load_measure(struct clu_job *job)
{
    memmove(job->loads + 1, job->loads, sizeof(job->loads) - sizeof(job->loads[0]));
    job->loads[0] = 0;
    for (uint32_t i = 0; i < job->spec->tasks; i++)
        if (job->tasks[i]->state == CLU_TASK(RUNNING))
            job->loads[0] += job->tasks[i]->cpu_millis_used;
}

static CH_WAITS void gap_make(struct clu_master *master, struct clu_job *job,
                              struct base_arena *arena)
{
    CLU_PB(ReleaseTaskRequest) request = STRATA__CLUSTERMGR__V1__RELEASE_TASK_REQUEST__INIT;
    struct clu_scale_view view = { 0 };

    machines_count(master->state, job, &view);
    const struct clu_task *task = gaps_allow(job, &view);

    if (!task)
        return;
    request.job = clu_data(arena, job->name);
    request.index = task->index;
    request.machine = clu_data(arena, task->machine->name);
    if (base_status_drop(clu__propose(master, NULL, &request, NULL)) == BASE_OK)
        ch_scaling_event(
            master->env, "Task %s/%u stops, because %s is drained and no other machine has room.",
            clu_str(arena, request.job), request.index, clu_str(arena, request.machine));
}

static CH_WAITS void resize(struct clu_master *master, struct clu_job *job,
                            struct base_arena *arena)
{
    CLU_PB(Scale) *request = CLU_NEW(arena, Scale, scale);
    struct clu_scale scale = clu__scale_of(master, job, arena);

    if (scale.tasks != job->spec->tasks)
        ch_scaling_event(master->env, "Job %s gets %s.", job->name, scale.reason);
    else if (scale.peak == 0)
        return;
    request->job = ch_data_str(job->name);
    request->tasks = scale.tasks;
    if (scale.peak > 0) {
        request->peak = CLU_NEW(arena, Peak, peak);
        request->peak->slot = scale.slot;
        request->peak->cpu_millis = scale.peak;
    }
    /* After a failure the next look decides again. */
    base_status_drop(clu__propose(master, NULL, request, NULL));
}

static struct clu_job *autoscaled_find(struct clu_master *master, const char *name)
{
    struct clu_job *job = clu__job_find(master->state, name);

    return master->term > 0 && job && job->spec->autoscale ? job : NULL;
}

/* The job may be changed or gone after each step. */
static CH_WAITS void look(struct clu_master *master, struct clu_job *job, struct base_arena *arena)
{
    const char *name = base_arena_strdup(arena, job->name);

    job->look_at = ch_in(master->env, clu_usage_ms(job->spec) * CH_MS);
    load_measure(job);
    if (clu__scaling_on(master->state))
        clu__demand_follow(master, job, arena);
    if ((job = autoscaled_find(master, name)))
        resize(master, job, arena);
    if (clu__scaling_on(master->state) && (job = autoscaled_find(master, name)))
        gap_make(master, job, arena);
}

/* Most commands change no job, and are not worth a walk over all jobs. */
static CH_WAITS void jobs_wait(struct clu_master *master, ch_time until)
{
    uint64_t seen = master->state->jobs_changed, term = master->term;

    while (seen == master->state->jobs_changed && term == master->term &&
           ch_cond_wait(&master->changed, until) == CH_OK)
        continue;
}

void clu__autoscaler_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;

    while (!ch_cancelled()) {
        struct base_arena arena = { 0 };
        struct clu_job *job, *next = NULL;

        RB_FOREACH(job, clu_jobs, &master->state->jobs)
        if (master->term > 0 && job->spec->autoscale && (!next || job->look_at < next->look_at))
            next = job;
        if (next && next->look_at <= ch_now(master->env))
            look(master, next, &arena);
        else
            jobs_wait(master, next ? next->look_at : CH_NEVER);
        base_arena_free(&arena);
    }
}
