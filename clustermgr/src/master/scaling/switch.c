/* switch.c: see switch.h. Only machines and Strata's own placed tasks can pause scaling, because a
 * user's job may stay broken, and a task may stay without a machine, for any length of time. */
#include "switch.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "chassis/scaling.h"

enum {
    CALM_S = 15,   /* a pause outlasts its cause by so much */
    START_S = 30,  /* a task that was just placed may take so long to become healthy */
    REST_MS = 250, /* between two looks, so that changes gather */
};

/* What the fiber knows in one term. */
struct watcher {
    struct clu_master *master;
    uint64_t term;
    uint64_t seen;   /* inputs_version at the last look */
    ch_time calm_at; /* when the pause ends; CH_NEVER: its cause lasts */
    ch_time look_at; /* when to look again although nothing has changed */
};

static const struct clu_node *setting_find(const struct clu_state *state, const char *name)
{
    char path[CLU_PATH_MAX + 1];

    snprintf(path, sizeof(path), "/%s/settings/%s", state->cell, name);
    return clu__node_find(state, path);
}

bool clu__scaling_on(const struct clu_state *state)
{
    const struct clu_node *node = setting_find(state, "scaling");

    return node && base_bytes_eq_str(base_buf_bytes(&node->value), "on");
}

bool clu__scaling_active(const struct clu_master *master)
{
    return master->term > 0 && master->scaling_term == master->term &&
           clu__scaling_on(master->state);
}

/* ---- causes of a pause; NULL: there is none ---- */

static const char *machine_cause(const struct clu_machine *machine)
{
    if (machine->mode == CLU_MACHINE(DRAINING) && machine->task_count == 0)
        return NULL;
    if (machine->mode == CLU_MACHINE(MAINTENANCE))
        return "is in maintenance";
    if (!machine->up)
        return "is unreachable";
    return machine->degraded != CLU_FAULT_NONE ? "is degraded" : NULL;
}

static const char *task_cause(struct watcher *watcher, struct clu_task *task)
{
    ch_time now = ch_now(watcher->master->env);

    if (!task->machine || task->machine->mode == CLU_MACHINE(DRAINING))
        return NULL;
    if (task->start.incarnation != task->incarnation) {
        task->start.incarnation = task->incarnation;
        task->start.until = now + START_S * CH_S;
    }
    if (task->healthy || task->restarts > 0)
        task->start.until = 0;
    if (task->generation != task->job->generation)
        return "is being updated";
    /* An overloaded task misses health checks, and scaling is its remedy. One that only spins is
     * killed by its agent. A change of the load is no command, so it takes a timed look. */
    if (!task->healthy && task->state == CLU_TASK(RUNNING)) {
        watcher->look_at = MIN(watcher->look_at, now + CLU_USAGE_MS * CH_MS);
        if (clu_thread_saturated(task->thread, true))
            return NULL;
    }
    if (now >= task->start.until)
        return task->healthy ? NULL : "is not healthy";
    watcher->look_at = MIN(watcher->look_at, task->start.until);
    return NULL;
}

static const char *cause_find(struct watcher *watcher, struct base_arena *arena)
{
    struct clu_state *state = watcher->master->state;
    const char *first = NULL, *cause;
    struct clu_machine *machine;
    struct clu_job *job;

    if (strchr(clu__setting(watcher->master, "version", "", arena), ' '))
        first = "an upgrade is not finished";
    RB_FOREACH(machine, clu_machines, &state->machines)
    if (!first && (cause = machine_cause(machine)))
        first = base_arena_printf(arena, "machine %s %s", machine->name, cause);
    RB_FOREACH(job, clu_jobs, &state->jobs)
    for (uint32_t i = 0; clu_job_is_system(job->spec) && i < job->spec->tasks; i++)
        if ((cause = task_cause(watcher, job->tasks[i])) && !first)
            first = base_arena_printf(arena, "task %s/%" PRIu32 " %s", job->name, i, cause);
    return first;
}

/* ---- the fiber ---- */

static const char *state_decide(struct watcher *watcher, struct base_arena *arena)
{
    ch_time now = ch_now(watcher->master->env);

    if (!clu__scaling_on(watcher->master->state)) {
        watcher->calm_at = CH_NEVER;
        return CH_SCALING_OFF;
    }
    const char *cause = cause_find(watcher, arena);

    if (cause) {
        watcher->calm_at = CH_NEVER;
        return base_arena_printf(arena, "paused, because %s", cause);
    }
    watcher->calm_at = MIN(watcher->calm_at, now + CALM_S * CH_S);
    if (now >= watcher->calm_at)
        return CH_SCALING_ACTIVE;
    watcher->look_at = MIN(watcher->look_at, watcher->calm_at);
    return base_arena_printf(arena, "paused, until the cluster has been healthy for %d s", CALM_S);
}

static CH_WAITS void state_publish(struct watcher *watcher, struct base_arena *arena)
{
    struct clu_master *master = watcher->master;
    const char *path = base_arena_printf(arena, CH_SCALING_STATE_NAME, master->cell);
    const struct clu_node *node = clu__node_find(master->state, path);
    struct base_bytes before = node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY;
    const char *text = state_decide(watcher, arena);
    bool active = strcmp(text, CH_SCALING_ACTIVE) == 0;
    bool was_active = base_bytes_eq_str(before, CH_SCALING_ACTIVE);

    master->scaling_term = active ? master->term : 0;
    if (base_bytes_eq_str(before, text))
        return;
    if (base_status_drop(clu__name_set(master, path, base_bytes_str(text), CH_NAME_ANY)) != BASE_OK)
        watcher->look_at = 0;
    else if (active != was_active)
        ch_scaling_event(master->env, "Automatic scaling is %s.", text);
}

/* Grows with each change that can alter the state. Most commands are not worth a look. */
static uint64_t inputs_version(const struct clu_master *master)
{
    static const char *const settings[] = { "scaling", "version" };
    uint64_t sum = master->state->cell_changed + master->degraded.changes;

    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        const struct clu_node *node = setting_find(master->state, settings[i]);

        sum += node ? node->version : 0;
    }
    return sum;
}

void clu__switch_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    struct watcher watcher = { 0 };

    while (!ch_cancelled()) {
        struct base_arena arena = { 0 };

        if (master->term == 0 || !setting_find(master->state, "scaling")) {
            if (ch_cond_wait(&master->changed, CH_NEVER) == CH_CANCELLED)
                return;
            continue;
        }
        if (watcher.term != master->term) /* a new leader does not know yet which machines live */
            watcher = (struct watcher){ master, master->term, .calm_at = CH_NEVER };
        if (watcher.seen == inputs_version(master) && ch_now(master->env) < watcher.look_at) {
            if (ch_cond_wait(&master->changed, watcher.look_at) == CH_CANCELLED)
                return;
            continue;
        }
        watcher.seen = inputs_version(master);
        watcher.look_at = CH_NEVER;
        state_publish(&watcher, &arena);
        base_arena_free(&arena);
        (void)ch_sleep_until(master->env, ch_in(master->env, REST_MS * CH_MS * clu__slack(master)));
    }
}
