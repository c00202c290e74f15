/* spreader.c: see spreader.h. It looks a while after each change of jobs, tasks or machines, and
 * sleeps otherwise. Each move makes its job's tasks more even, so the moves come to an end. */
#include "spreader.h"

#include <inttypes.h>
#include <sys/param.h>

#include "chassis/scaling.h"
#include "switch.h"

enum {
    REST_S = 10,       /* before each move */
    PROBATION_S = 300, /* after a machine's fault, no task moves there for so long */
};

static bool job_may_move(const struct clu_job *job)
{
    const CLU_PB(JobSpec) *spec = job->spec;

    if (spec->pinned || spec->every || spec->group || (spec->restart && spec->restart->never))
        return false;
    for (uint32_t i = 0; i < spec->tasks; i++) {
        const struct clu_task *task = job->tasks[i];

        if (task->machine && (!task->healthy || task->generation != job->generation ||
                              task->machine->mode == CLU_MACHINE(DRAINING)))
            return false;
    }
    return true;
}

/* An endpoint that the task has even without a machine would move with it, and be closed meanwhile.
 * A machine's own endpoint stays open, because another task of the job remains there. */
static bool carries_endpoint(const struct clu_master *master, const struct clu_task *task,
                             struct base_arena *arena)
{
    struct clu_task unplaced = { .job = task->job, .index = task->index };

    return *clu__front_of(master, &unplaced, arena) != '\0';
}

/* The job's last task on the machine that has the most tasks too many, or NULL. */
static const struct clu_task *task_pick(const struct clu_master *master, const struct clu_job *job,
                                        struct base_arena *arena)
{
    bool shares = clu_job_shares_port(job->spec);
    const struct clu_task *best = NULL;
    int64_t most = INT64_MIN;

    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        const struct clu_task *task = job->tasks[i];
        int64_t rank = task->machine ? clu__task_rank(task) : 0;

        if (rank == 0 || task->machine->mode != CLU_MACHINE(OPEN))
            continue;
        rank -= shares ? clu__tasks_per_machine(task->machine) : 1;
        if (rank > most && !carries_endpoint(master, task, arena)) {
            best = task;
            most = rank;
        }
    }
    return best;
}

/* Closes the machines that had a fault lately, because tasks would follow one that comes and goes.
 * Returns whether there are any. */
static bool probation_apply(struct clu_master *master, struct clu_view *view,
                            struct base_arena *arena)
{
    struct clu_view_machine *machines =
        base_arena_memdup(arena, view->machines, view->machine_count * sizeof(*machines));
    struct clu_machine *machine;
    bool any = false;

    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        ch_time healed = MAX(machine->probed.returned_at, machine->probed.held_until);

        if (healed && ch_now(master->env) < healed + PROBATION_S * CH_S)
            any = machines[machine->view_index].degraded = true;
    }
    view->machines = machines;
    return any;
}

/* Returns whether it tried a move; the job may be gone then. *again: a later look may find one. */
static CH_WAITS bool task_spread(struct clu_master *master, const struct clu_task *task,
                                 struct base_arena *arena, bool *again)
{
    struct clu_decision move = { CLU_PLACE };
    struct clu_view view;

    clu__view_make(master->state, arena, &view, task, &move.task);
    *again |= probation_apply(master, &view, arena);
    move.machine = clu_schedule_apart(&view, move.task, arena);
    if (move.machine == CLU_NONE)
        return false;
    move.reason = base_arena_printf(arena, "moved from %s to %s, which had fewer tasks of its job",
                                    task->machine->name, view.machines[move.machine].name);
    const char *name = base_arena_printf(arena, "%s/%" PRIu32, task->job->name, task->index);
    CLU_PB(Command) *command =
        clu__plan_command(master->state, &view, &(struct clu_plan){ &move, 1 }, arena);

    if (base_status_drop(clu__propose(master, NULL, command->plan, NULL)) == BASE_OK)
        ch_scaling_event(master->env, "Task %s %s.", name, move.reason);
    return true;
}

/* Moves at most one task. Returns whether to look again even if nothing changes. */
static CH_WAITS bool look(struct clu_master *master)
{
    struct clu_job *job;
    bool again = false;

    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    for (uint32_t i = 0; i < job->spec->tasks; i++)
        if (ch_now(master->env) < job->tasks[i]->start.until)
            return true;
    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    {
        struct base_arena arena = { 0 };
        const struct clu_task *task = job_may_move(job) ? task_pick(master, job, &arena) : NULL;
        bool tried = task && task_spread(master, task, &arena, &again);

        base_arena_free(&arena);
        if (tried)
            return true;
    }
    return again;
}

void clu__spreader_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    uint64_t seen = 0;

    while (!ch_cancelled()) {
        if (!clu__scaling_active(master) || seen == master->state->cell_changed) {
            if (ch_cond_wait(&master->changed, CH_NEVER) == CH_CANCELLED)
                return;
            continue;
        }
        if (ch_sleep_until(master->env, ch_in(master->env, REST_S * CH_S)) != CH_TIMEOUT)
            return;
        seen = master->state->cell_changed;
        if (!clu__scaling_active(master) || look(master))
            seen = 0;
    }
}
