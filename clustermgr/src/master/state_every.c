/* state_every.c: jobs with a task on every machine, or for every disk.
 *
 * Such a task gets its pin before it is placed, so the scheduler treats it as any pinned task. When
 * its machine leaves, the other tasks keep their indexes, which name their folders. The index in
 * between is vacant until another machine joins.
 *
 * Invariants
 * 1. Each disk of an open machine that meets the job's constraints has a pin of the job, up to
 *    a limit.
 * 2. A task is on a machine only while its pin names such a machine and disk.
 * 3. Nothing here drops a pin. So a disk that was left out of its machine's settings by mistake
 *    comes back with its data.
 * 4. While the state's every_limit is that limit, 1 and 2 held after the last command. So following
 *    one machine then gives the same state as following all, which version 0.2.0 does. */
#include <stdio.h>

#include "chassis/version.h"
#include "chosen.h"
#include "schedule.h"
#include "state.h"

static bool constraints_met(const CLU_PB(JobSpec) * spec, const struct clu_machine *machine)
{
    struct clu_view_machine view = { .name = machine->name,
                                     .zone = machine->zone,
                                     .rack = machine->rack };
    struct base_arena arena = { 0 };
    bool met = true;

    for (size_t i = 0; i < spec->n_constraints; i++) {
        const CLU_PB(Constraint) *one = spec->constraints[i];
        struct clu_constraint constraint = { clu_str(&arena, one->attribute),
                                             clu_str(&arena, one->value), one->negated, one->soft };

        met &= one->soft || clu_constraint_met(&constraint, &view);
    }
    base_arena_free(&arena);
    return met;
}

/* The disks on which the job wants a task, for disk_next. NULL: none. */
static const char *disks_wanted(const struct clu_job *job, const struct clu_machine *machine)
{
    if (!constraints_met(job->spec, machine))
        return NULL;
    return job->spec->every == CLU_EVERY(DISK) ? machine->disks : "";
}

/* Takes the first disk off the list, which is NULL after the last. */
static struct base_bytes disk_next(const char **list)
{
    struct base_bytes disk = base_bytes(*list, strcspn(*list, ","));

    *list = (*list)[disk.len] ? *list + disk.len + 1 : NULL;
    return disk;
}

bool clu__task_vacant(const struct clu_state *state, const struct clu_task *task)
{
    const struct clu_pin *pin;
    const struct clu_machine *machine;

    if (!task->job->spec->every)
        return clu__chosen_omits(state, task);
    pin = clu__task_pin(state, task);
    machine = pin ? clu__machine_find(state, pin->machine) : NULL;
    if (!machine || (task->machine && task->machine != machine))
        return true;
    /* A task with data stays on a drained machine until it is released. */
    if (machine->mode == CLU_MACHINE(DRAINING) && !(task->machine && task->job->spec->pinned))
        return true;
    for (const char *disks = disks_wanted(task->job, machine); disks;)
        if (base_bytes_eq_str(disk_next(&disks), pin->disk))
            return false;
    return true;
}

/* The level is read from the names, so all members raise the limit at the same command. */
static uint32_t limit_of(const struct clu_state *state)
{
    char path[CLU_PATH_MAX + 1];

    snprintf(path, sizeof(path), CH_LEVEL_NAME, state->cell);
    const struct clu_node *level = clu__node_find(state, path);

    return !level || base_bytes_eq_str(base_buf_bytes(&level->value), "1") ? CLU_TASKS_MAX
                                                                           : CLU_EVERY_TASKS_MAX;
}

/* Invariant 1. */
static void pin_ensure(struct clu_state *state, struct clu_job *job,
                       const struct clu_machine *machine, struct base_bytes disk)
{
    struct clu_pin *pin = NULL;

    while ((pin = clu__pin_on(state, machine->name, pin)))
        if (strcmp(pin->job, job->name) == 0 && base_bytes_eq_str(disk, pin->disk))
            return;
    while (clu__pin_find(state, job->name, job->pinned_below))
        job->pinned_below++;
    if (job->pinned_below >= state->every_limit)
        return;
    state->cell_changed = clu__change(state);
    pin = clu__pin_set(state, job->name, job->pinned_below, machine->name, state->version);
    clu__str_set(&pin->disk, disk);
}

static void pins_ensure(struct clu_state *state, struct clu_job *job,
                        const struct clu_machine *machine)
{
    for (const char *disks = disks_wanted(job, machine);
         disks && machine->mode == CLU_MACHINE(OPEN);)
        pin_ensure(state, job, machine, disk_next(&disks));
}

/* Gives each pin its task. */
static void job_grow(struct clu_state *state, struct clu_job *job, int64_t wall_us)
{
    struct clu_pin key = { .job = job->name, .index = job->spec->tasks };

    for (struct clu_pin *pin = RB_NFIND(clu_pins, &state->pins, &key);
         pin && strcmp(pin->job, job->name) == 0; pin = RB_NEXT(clu_pins, NULL, pin))
        clu__job_resize(state, job, pin->index + 1, wall_us);
    clu__job_unsettle(state, job); /* a task may be vacant no more */
}

/* Invariant 2. */
static void task_follow(struct clu_state *state, struct clu_task *task, int64_t wall_us)
{
    if (!task->machine || !clu__task_vacant(state, task))
        return;
    state->cell_changed = clu__change(state);
    clu__task_take_off(state, task, wall_us);
}

static void job_follow(struct clu_state *state, struct clu_job *job, int64_t wall_us)
{
    struct clu_machine *machine;

    if (!job->spec->every)
        return;
    RB_FOREACH(machine, clu_machines, &state->machines)
    pins_ensure(state, job, machine);
    job_grow(state, job, wall_us);
    for (uint32_t i = 0; i < job->spec->tasks; i++)
        task_follow(state, job->tasks[i], wall_us);
}

/* Invariant 4. False: that was not needed. */
static bool all_follow(struct clu_state *state, int64_t wall_us)
{
    struct clu_job *job;

    if (state->every_limit == limit_of(state))
        return false;
    state->every_limit = limit_of(state);
    RB_FOREACH(job, clu_jobs, &state->jobs)
    job_follow(state, job, wall_us);
    return true;
}

void clu__every_follow_job(struct clu_state *state, struct clu_job *job, int64_t wall_us)
{
    if (!all_follow(state, wall_us))
        job_follow(state, job, wall_us);
}

void clu__every_follow_machine(struct clu_state *state, struct clu_machine *machine,
                               int64_t wall_us)
{
    struct clu_task *task, *next;
    struct clu_job *job;

    if (all_follow(state, wall_us) || !machine)
        return;
    RB_FOREACH(job, clu_jobs, &state->jobs)
    {
        if (!job->spec->every)
            continue;
        pins_ensure(state, job, machine);
        job_grow(state, job, wall_us);
        RB_FOREACH_SAFE(task, clu_tasks, &machine->tasks, next)
        if (task->job == job)
            task_follow(state, task, wall_us);
    }
}
