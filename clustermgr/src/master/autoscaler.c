/* autoscaler.c: the leader's fiber that scales jobs: reported load -> autoscale.c -> a command.
 * The history is part of the replicated state, so the next leader decides as this one would. */
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/log.h"
#include "master.h"

/* A job that is spread over machines must shrink when a machine is drained. Otherwise its tasks
 * there would have nowhere to go. A job that shares its port fills the large machines, and takes
 * small ones too until it is on as many machines as its minimum says. */
static void machines_count(struct clu_state *state, const struct clu_job *job,
                           struct clu_scale_view *view)
{
    uint32_t level = clu_job_shares_port(job->spec) ? clu__state_level(state) : 0;
    uint32_t all = 0, large = 0, further = 0;
    struct clu_machine *machine;

    view->room = CLU_TASKS_MAX;
    if (!job->spec->distinct_machines)
        return;
    RB_FOREACH(machine, clu_machines, &state->machines)
    {
        uint32_t tasks = clu__tasks_per_machine(level, machine);

        if (machine->mode == CLU_MACHINE(DRAINING))
            continue;
        all++;
        large += tasks > 1;
        further += tasks - 1;
    }
    view->room = all + further;
    view->least = MIN(all, MAX(large, job->spec->autoscale->min)) + further;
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

/* The job may be gone afterwards. */
static CH_WAITS void look(struct clu_master *master, struct clu_job *job, struct base_arena *arena)
{
    CLU_PB(Scale) *request = CLU_NEW(arena, Scale, scale);
    struct clu_scale scale;

    job->look_at = ch_in(master->env, clu_usage_ms(job->spec) * CH_MS);
    load_measure(job);
    scale = clu__scale_of(master, job, arena);
    if (scale.tasks != job->spec->tasks)
        ch_event(master->env, CH_LOG_INFO, "job %s gets %s", job->name, scale.reason);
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
