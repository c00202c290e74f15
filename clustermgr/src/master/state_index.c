/* state_index.c: finds the tasks and pins of a machine, the nodes of a session, and the sessions of
 * a process. So a command costs as much as it changes, however large the cell is. No index is kept
 * on disk. The fields that they follow change only here. */
#include "state.h"

#include <sys/param.h>

/* By text, then by number. */
static int pair_cmp(const char *a, uint64_t x, const char *b, uint64_t y)
{
    int order = strcmp(a, b);

    return order ? order : (x > y) - (x < y);
}

/* ---- tasks ---- */

static int task_cmp(const struct clu_task *a, const struct clu_task *b)
{
    return pair_cmp(a->job->name, a->index, b->job->name, b->index);
}
RB_GENERATE(clu_tasks, clu_task, entry, task_cmp)

void clu__task_reserve(const struct clu_task *task, int sign, struct clu_resources *used)
{
    const CLU_PB(Resources) *resources = task->job->spec->resources;

    if (!resources)
        return;
    used->cpu_millis += (uint64_t)sign * resources->cpu_millis;
    used->memory_bytes += (uint64_t)sign * resources->memory_bytes;
    used->disk_bytes += (uint64_t)sign * resources->disk_bytes;
}

void clu__task_move(struct clu_task *task, struct clu_machine *machine)
{
    if (task->machine) {
        RB_REMOVE(clu_tasks, &task->machine->tasks, task);
        task->machine->task_count--;
        clu__task_reserve(task, -1, &task->machine->used);
    }
    task->machine = machine;
    if (machine) {
        RB_INSERT(clu_tasks, &machine->tasks, task);
        machine->task_count++;
        clu__task_reserve(task, 1, &machine->used);
    }
}

static void job_reserve(const struct clu_job *job, int sign)
{
    for (uint32_t i = 0; job->tasks && i < job->spec->tasks; i++)
        if (job->tasks[i]->machine)
            clu__task_reserve(job->tasks[i], sign, &job->tasks[i]->machine->used);
}

void clu__job_spec_set(struct clu_job *job, const CLU_PB(JobSpec) * spec)
{
    struct base_arena arena = { 0 };

    job_reserve(job, -1);
    job->spec = (void *)ch_proto_copy(&spec->base, &arena);
    job_reserve(job, 1);
    base_arena_free(&job->arena);
    job->arena = arena;
}

void clu__job_unsettle(struct clu_state *state, struct clu_job *job)
{
    state->settled = job->settled = false;
}

/* ---- pins ---- */

static int pin_cmp(const struct clu_pin *a, const struct clu_pin *b)
{
    return pair_cmp(a->job, a->index, b->job, b->index);
}

static int place_cmp(const struct clu_pin *a, const struct clu_pin *b)
{
    int order = strcmp(a->machine, b->machine);

    return order ? order : pin_cmp(a, b);
}
RB_GENERATE(clu_pins, clu_pin, entry, pin_cmp)
RB_GENERATE(clu_places, clu_pin, place, place_cmp)

struct clu_pin *clu__pin_find(const struct clu_state *state, const char *job, uint32_t index)
{
    struct clu_pin key = { .job = (char *)job, .index = index };

    return RB_FIND(clu_pins, (struct clu_pins *)&state->pins, &key);
}

struct clu_pin *clu__pin_on(struct clu_state *state, const char *machine, struct clu_pin *after)
{
    struct clu_pin key = { .machine = (char *)machine, .job = "" };
    struct clu_pin *pin =
        after ? RB_NEXT(clu_places, NULL, after) : RB_NFIND(clu_places, &state->places, &key);

    return pin && strcmp(pin->machine, machine) == 0 ? pin : NULL;
}

struct clu_pin *clu__pin_set(struct clu_state *state, const char *job, uint32_t index,
                             const char *machine, uint64_t data)
{
    struct clu_pin *pin = clu__pin_find(state, job, index);

    if (pin) {
        RB_REMOVE(clu_places, &state->places, pin);
    } else {
        pin = base_malloc(sizeof(*pin));
        *pin = (struct clu_pin){ .data = data, .index = index };
        clu__str_set(&pin->job, base_bytes_str(job));
        clu__str_set(&pin->disk, BASE_BYTES_EMPTY);
        RB_INSERT(clu_pins, &state->pins, pin);
    }
    clu__str_set(&pin->machine, base_bytes_str(machine));
    RB_INSERT(clu_places, &state->places, pin);
    return pin;
}

void clu__pin_drop(struct clu_state *state, struct clu_pin *pin)
{
    struct clu_job *job = clu__job_find(state, pin->job);

    if (job)
        job->pinned_below = MIN(job->pinned_below, pin->index);
    state->every_limit = 0; /* a machine may wait for this index */
    RB_REMOVE(clu_pins, &state->pins, pin);
    RB_REMOVE(clu_places, &state->places, pin);
    free(pin->job);
    free(pin->disk);
    free(pin->machine);
    free(pin);
}

/* ---- sessions ---- */

static int run_cmp(const struct clu_session *a, const struct clu_session *b)
{
    return pair_cmp(a->run, a->id, b->run, b->id);
}
RB_GENERATE(clu_runs, clu_session, of_run, run_cmp)

struct clu_session *clu__session_of_run(struct clu_state *state, struct base_bytes run,
                                        struct base_arena *arena)
{
    struct clu_session key = { .run = base_bytes_cstr(arena, run) };
    struct clu_session *session = RB_NFIND(clu_runs, &state->runs, &key);

    return session && run.len > 0 && base_bytes_eq_str(run, session->run) ? session : NULL;
}

void clu__node_hold(struct clu_state *state, struct clu_node *node, uint64_t session,
                    uint64_t lock_session)
{
    struct clu_session *owner = session ? clu__session_find(state, session) : NULL;
    struct clu_session *holder = lock_session ? clu__session_find(state, lock_session) : NULL;

    clu__node_keep(state, node);
    if (node->session)
        LIST_REMOVE(node, owned);
    if (node->lock_session)
        LIST_REMOVE(node, locked);
    node->session = owner ? session : 0;
    node->lock_session = holder ? lock_session : 0;
    if (owner)
        LIST_INSERT_HEAD(&owner->nodes, node, owned);
    if (holder)
        LIST_INSERT_HEAD(&holder->locks, node, locked);
}
