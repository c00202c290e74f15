/* chosen.c: see chosen.h. */
#include "chosen.h"

#include <inttypes.h>
#include <stdio.h>

#include "chassis/chosen.h"
#include "chassis/scaling.h"
#include "master.h"
#include "scaling/demand.h"
#include "scaling/switch.h"

enum { REST_MS = 500 }; /* after an offer, in which changes gather */

/* An old log must give the same state again, so the level counts although it is below the floor. */
static bool may_choose(const struct clu_state *state, const CLU_PB(JobSpec) * spec)
{
    return clu_str_same(CH_CHOSEN_JOB, spec->name) && spec->pinned && !spec->every &&
           clu__state_level(state) >= CH_CHOSEN_LEVEL;
}

static const struct clu_node *choice_find(const struct clu_state *state)
{
    char path[CLU_PATH_MAX];

    snprintf(path, sizeof(path), CH_CHOSEN_NAME, state->cell);
    return clu__node_find(state, path);
}

/* ---- the choice ---- */

struct base_bytes clu__chosen(const struct clu_state *state, const CLU_PB(JobSpec) * spec)
{
    const struct clu_node *node = may_choose(state, spec) ? choice_find(state) : NULL;
    struct base_bytes text = node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY;
    size_t len = 0, chosen = 0;

    while (len < text.len && (text.data[len] == CH_TASK_CHOSEN || text.data[len] == CH_TASK_NONE))
        chosen += text.data[len++] == CH_TASK_CHOSEN;
    return chosen >= CH_CHOSEN_MIN && len <= CH_CHOSEN_MAX ? base_bytes(text.data, len)
                                                           : BASE_BYTES_EMPTY;
}

static bool omits(struct base_bytes choice, uint32_t index)
{
    return choice.len > 0 && (index >= choice.len || choice.data[index] == CH_TASK_NONE);
}

bool clu__chosen_omits(const struct clu_state *state, const struct clu_task *task)
{
    return !task->machine && omits(clu__chosen(state, task->job->spec), task->index) &&
           !clu__task_pin(state, task);
}

void clu__chosen_follow(struct clu_state *state, struct base_bytes path, int64_t wall_us)
{
    const struct clu_node *node = choice_find(state);
    struct clu_job *job = clu__job_find(state, CH_CHOSEN_JOB);

    if (!node || !job || !base_bytes_eq_str(path, node->path))
        return;
    struct base_bytes choice = clu__chosen(state, job->spec);

    if (choice.len == 0)
        return;
    for (uint32_t i = 0; i < CH_CHOSEN_MAX; i++) {
        struct clu_pin *pin = clu__pin_find(state, job->name, i);

        /* A new task must not wait for the machine of an earlier one with its index. */
        if (pin && (omits(choice, i) || i >= job->spec->tasks))
            clu__pin_drop(state, pin);
        if (omits(choice, i) && i < job->spec->tasks && job->tasks[i]->machine) {
            clu__change(state); /* each needs its own incarnation */
            clu__task_take_off(state, job->tasks[i], wall_us);
        }
    }
    state->cell_changed = clu__change(state);
    clu__job_resize(state, job, (uint32_t)choice.len, wall_us);
}

/* ---- the offer ---- */

static char state_of(const struct clu_state *state, const struct clu_task *task)
{
    if (clu__task_vacant(state, task))
        return CH_TASK_NONE;
    const struct clu_pin *pin = clu__task_pin(state, task);
    const struct clu_machine *home = pin ? clu__machine_find(state, pin->machine) : NULL;

    if (home && !home->up &&
        (home->mode == CLU_MACHINE(OPEN) || home->mode == CLU_MACHINE(CORDONED)))
        return CH_TASK_SILENT;
    if (!task->machine)
        return pin ? CH_TASK_CHOSEN : CH_TASK_UNPLACED;
    bool healthy = task->healthy && task->state == CLU_TASK(RUNNING);

    if (task->machine->mode == CLU_MACHINE(DRAINING))
        return task->machine->up && healthy ? CH_TASK_DRAINING : CH_TASK_GONE;
    return healthy ? CH_TASK_READY : CH_TASK_CHOSEN;
}

struct hosts {
    const char *addresses[CH_CHOSEN_MAX + 1];
    size_t count;
};

/* False: the machine's host is there already. */
static bool host_add(struct hosts *hosts, const struct clu_machine *machine,
                     struct base_arena *arena)
{
    const char *address = base_arena_printf(arena, "%s:0", machine->address);

    for (size_t i = 0; i < hosts->count; i++)
        if (ch_share_cores(hosts->addresses[i], address))
            return false;
    hosts->addresses[hosts->count++] = address;
    return true;
}

/* The job's most saturated task, or NULL. */
static const struct clu_task *saturated_find(struct clu_state *state)
{
    const struct clu_job *job = clu__job_find(state, CH_CHOSEN_JOB);
    const struct clu_task *worst = job ? clu__most_saturated(job, true) : NULL;

    return worst && clu__several_hosts(state) ? worst : NULL;
}

/* "": the job cannot choose its tasks. A host with a txserver is one more whose loss takes a member
 * from some shards. So further hosts are offered only if the job has been `loaded` for a while. */
static const char *offer_make(struct clu_state *state, bool loaded, struct base_arena *arena)
{
    const struct clu_task *worst = loaded ? saturated_find(state) : NULL;
    const struct clu_job *job = clu__job_find(state, CH_CHOSEN_JOB);
    const struct clu_node *choice = choice_find(state);
    const struct clu_task *any = NULL;
    char states[CH_CHOSEN_MAX + 1] = "";
    struct hosts hosts = { 0 };
    struct clu_machine *machine;
    struct clu_view view;
    size_t subject = 0;
    bool room = false;

    if (!job || !may_choose(state, job->spec) || job->spec->tasks < CH_CHOSEN_MIN ||
        job->spec->tasks > CH_CHOSEN_MAX)
        return "";
    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        machine = job->tasks[i]->machine;
        states[i] = state_of(state, job->tasks[i]);
        any = machine ? job->tasks[i] : any;
        if (machine && machine->mode != CLU_MACHINE(DRAINING))
            host_add(&hosts, machine, arena);
    }
    if (!any)
        return "";
    clu__view_make(state, arena, &view, any, &subject);
    const bool *fits = clu_schedule_room(&view, subject, arena);

    RB_FOREACH(machine, clu_machines, &state->machines)
    {
        room |= fits[machine->view_index];
        if (worst && fits[machine->view_index] &&
            clu_machine_relieves(machine->load, worst->thread, worst->machine->load, false) &&
            host_add(&hosts, machine, arena))
            break;
    }
    return base_arena_printf(arena, "%" PRIu64 " %d %zu %s", choice ? choice->version : 0, room,
                             worst ? hosts.count : 0, states);
}

static CH_WAITS struct base_status offer_publish(struct clu_master *master, bool loaded)
{
    struct base_arena arena = { 0 };
    const char *path = base_arena_printf(&arena, CH_OFFER_NAME, master->cell);
    const struct clu_node *node = clu__node_find(master->state, path);
    struct base_bytes offer = base_bytes_str(offer_make(master->state, loaded, &arena));
    struct base_status status = BASE_STATUS_OK;

    if (!base_bytes_eq(offer, node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY))
        status = clu__name_set(master, path, offer, CH_NAME_ANY);
    base_arena_free(&arena);
    return status;
}

void clu__offer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    uint64_t seen = 0;
    unsigned looks = 0; /* in a row that have found a saturated task */
    ch_time look_at = 0;

    while (!ch_cancelled()) {
        bool scales = master->term > 0 && clu__scaling_on(master->state);

        /* A change of the load is no command, so it takes a timed look. */
        if (!scales || ch_now(master->env) >= look_at) {
            bool was_loaded = looks >= CLU_LOOKS;

            looks = scales && saturated_find(master->state) ? looks + 1 : 0;
            seen = was_loaded || looks >= CLU_LOOKS ? 0 : seen;
            look_at = ch_in(master->env, CLU_USAGE_MS * CH_MS);
        }
        if (master->term == 0 || master->state->version == seen) {
            if (ch_cond_wait(&master->changed, scales ? look_at : CH_NEVER) == CH_CANCELLED)
                return;
            continue;
        }
        seen = master->state->version;
        if (base_status_drop(offer_publish(master, looks >= CLU_LOOKS)) != BASE_OK)
            seen = 0;
        (void)ch_sleep_until(master->env, ch_in(master->env, REST_MS * CH_MS));
    }
}
