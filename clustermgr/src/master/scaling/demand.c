/* demand.c: see demand.h. A job's hold is a name, so that the next leader keeps its tasks too. */
#include "demand.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "chassis/scaling.h"
#include "switch.h"

#define HOLD_NAME "/%s/scaling/holds/%s" /* "TASKS BUSY SLOT", as in struct clu_hold */
enum { REASON_BYTES_MAX = 200 };

/* ---- machines ---- */

struct clu_machine_load clu__machine_load(const CLU_PB(ReportRequest) * report)
{
    uint64_t used = 0, cores = MAX(1, report->machine->capacity->cpu_millis);
    uint32_t starved = 0;

    for (size_t i = 0; i < report->n_tasks; i++) {
        if (report->tasks[i]->state != CLU_TASK(RUNNING))
            continue;
        used += report->tasks[i]->cpu_millis_used;
        starved = MAX(starved, report->tasks[i]->thread_starved_millis);
    }
    return (struct clu_machine_load){ (uint32_t)MIN(1000, 1000 * used / cores),
                                      MIN(1000, starved) };
}

bool clu__several_hosts(struct clu_state *state)
{
    struct clu_machine *first = RB_MIN(clu_machines, &state->machines), *machine;

    RB_FOREACH(machine, clu_machines, &state->machines)
    if (!ch_share_cores(first->agent, machine->agent))
        return true;
    return false;
}

/* The job's placed tasks, and the further ones that would relieve its task `worst`. */
static uint32_t room_count(struct clu_state *state, const struct clu_task *worst)
{
    const struct clu_machine *home = worst->machine;
    struct clu_machine *machine;
    uint32_t room = 0;

    RB_FOREACH(machine, clu_machines, &state->machines)
    {
        uint32_t has = 0;
        uint32_t most =
            clu_job_shares_port(worst->job->spec) ? clu__tasks_per_busy_machine(machine) : 1;
        bool relieves = machine->mode == CLU_MACHINE(OPEN) &&
                        clu_machine_relieves(machine->load, worst->thread, home->load,
                                             ch_share_cores(home->agent, machine->agent));
        struct clu_task *task;

        RB_FOREACH(task, clu_tasks, &machine->tasks)
        has += task->job == worst->job;
        room += relieves ? MAX(has, most) : has;
    }
    return room;
}

/* ---- the hold ---- */

static const char *name_read(const struct clu_master *master, const char *path,
                             struct base_arena *arena)
{
    const struct clu_node *node = clu__node_find(master->state, path);

    return node ? base_bytes_cstr(arena, base_buf_bytes(&node->value)) : "";
}

static struct clu_hold hold_read(const struct clu_master *master, const struct clu_job *job,
                                 struct base_arena *arena)
{
    const char *path = base_arena_printf(arena, HOLD_NAME, master->cell, job->name);
    struct clu_hold hold;

    if (sscanf(name_read(master, path, arena), "%" SCNu32 " %" SCNu64 " %" SCNu64, &hold.tasks,
               &hold.busy, &hold.slot) != 3)
        return (struct clu_hold){ 0 };
    return hold;
}

static CH_WAITS struct base_status hold_write(struct clu_master *master, const struct clu_job *job,
                                              struct clu_hold hold, struct base_arena *arena)
{
    const char *path = base_arena_printf(arena, HOLD_NAME, master->cell, job->name);
    const char *text = base_arena_printf(arena, "%" PRIu32 " %" PRIu64 " %" PRIu64, hold.tasks,
                                         hold.busy, hold.slot);

    return hold.tasks ? clu__name_set(master, path, base_bytes_str(text), CH_NAME_ANY)
                      : clu__name_delete(master, path);
}

const struct clu_task *clu__most_saturated(const struct clu_job *job, bool several_hosts)
{
    const struct clu_task *worst = NULL;
    uint32_t most = 0;

    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        struct clu_thread thread = job->tasks[i]->thread;

        if (job->tasks[i]->state == CLU_TASK(RUNNING) &&
            clu_thread_saturated(thread, several_hosts) && thread.busy + thread.starved > most) {
            most = thread.busy + thread.starved;
            worst = job->tasks[i];
        }
    }
    return worst;
}

/* Returns the most saturated task, or NULL. Adds the threads' busy time to *busy. */
static const struct clu_task *threads_sample(struct clu_state *state, struct clu_job *job,
                                             struct base_arena *arena, uint64_t *busy)
{
    struct clu_thread *threads = BASE_NEW_ARRAY(arena, struct clu_thread, job->spec->tasks + 1);
    bool several_hosts = clu__several_hosts(state);

    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        if (job->tasks[i]->state != CLU_TASK(RUNNING))
            continue;
        threads[i] = job->tasks[i]->thread;
        *busy += threads[i].busy;
    }
    memmove(job->needs + 1, job->needs, sizeof(job->needs) - sizeof(job->needs[0]));
    job->needs[0] =
        clu_saturation_need(threads, job->spec->tasks, job->spec->autoscale->min, several_hosts);
    return clu__most_saturated(job, several_hosts);
}

void clu__demand_follow(struct clu_master *master, struct clu_job *job, struct base_arena *arena)
{
    uint64_t slot = (uint64_t)ch_wall_us(master->env) / 1000 / clu_slot_ms(job->spec->autoscale);
    uint64_t busy = 0;
    const struct clu_task *worst = threads_sample(master->state, job, arena, &busy);
    struct clu_hold before = hold_read(master, job, arena);
    struct clu_hold hold = clu_hold_renew(before, busy, slot);
    uint32_t tasks = job->spec->autoscale->max;

    for (size_t i = 0; i < CLU_LOOKS; i++) /* the least counts, so a spike does not */
        tasks = MIN(tasks, job->needs[i]);
    if (worst && tasks > job->spec->tasks && clu__scaling_active(master)) {
        uint32_t room = room_count(master->state, worst);

        if (room > job->spec->tasks)
            hold = (struct clu_hold){ MIN(tasks, room), busy, slot };
    }
    /* After a failure the next look decides again. */
    if (hold.tasks != before.tasks || hold.slot != before.slot)
        base_status_drop(hold_write(master, job, hold, arena));
}

/* ---- the least number of tasks ---- */

static void least_raise(struct clu_scale_view *view, uint64_t tasks, uint32_t most,
                        const char *reason)
{
    if (MIN(tasks, most) <= view->least)
        return;
    view->least = (uint32_t)MIN(tasks, most);
    view->least_reason = reason;
}

void clu__demand_apply(struct clu_master *master, const struct clu_job *job,
                       struct base_arena *arena, struct clu_scale_view *view)
{
    const char *path = base_arena_printf(arena, CH_SCALING_WANTS_NAME, master->cell, job->name);
    uint32_t most = clu__scaling_active(master) ? CLU_TASKS_MAX : view->tasks;
    char *reason;
    long wanted = strtol(name_read(master, path, arena), &reason, 10);

    least_raise(view, hold_read(master, job, arena).tasks, most,
                "a load that saturated a thread or a machine of fewer tasks");
    least_raise(view, job->needs[0], view->tasks, "a load that saturates a thread or a machine");
    if (wanted > 0 && *reason == ' ')
        least_raise(view, (uint64_t)wanted, most,
                    base_bytes_show(arena, base_bytes_str(reason + 1), REASON_BYTES_MAX));
}
