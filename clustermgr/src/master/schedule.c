/* schedule.c: the scheduler, as a function.
 *
 * Invariants of every plan
 * 1. A task is placed only on a machine that is up and open, meets the job's hard constraints, and
 * has the resources free. A degraded machine gets only tasks whose data it has.
 * 2. No two tasks of a distinct_machines job share a machine, except that a large machine takes
 * several of a job that shares its port.
 * 3. A pinned task that was placed once is placed nowhere else. A task whose job became pinned
 * later gets its pin when it restarts for that.
 * 4. A task on a machine that is up stays there, unless the machine is drained or the task is
 * surplus or evicted: nothing moves for a better score. A task waits for a machine in maintenance.
 * 5. At most moves_max tasks leave dead or drained machines in a pass, because a partition looks
 * like many deaths (Borg, section 4).
 * 6. At most one task of a job is restarted for a new specification, or leaves a drained machine,
 * and only when all the others are available.
 * 7. The plan depends on the view alone: the same view gives the same plan.
 *
 * Tasks are placed in the order of bands, then jobs by name, then index. Each goes to the cheapest
 * machine that fits. What costs most is another task of the job on the machine, then a blockmaster
 * away from the clustermasters, then another task in the zone, then an unmet wish, then measured
 * load, then uneven reservations, then one resource stranded beside another that is used up
 * (Borg, 3.2). */
#include "schedule.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What a pass tracks for a machine. `used` includes what this plan has placed there so far. */
struct slot {
    struct clu_resources used;
    int32_t zone; /* index of the first machine of the same zone */
};
enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_DOWN,
    OBSTACLE_CLOSED,
    OBSTACLE_DEGRADED,
    OBSTACLE_CONSTRAINT,
    OBSTACLE_DISTINCT,
    OBSTACLE_CPU,
    OBSTACLE_MEMORY,
    OBSTACLE_DISK
};
enum { OBSTACLES = OBSTACLE_DISK + 1 };
static const char *const obstacle_texts[OBSTACLES] = {
    "fits",
    "unreachable",
    "closed to new tasks",
    "degraded",
    "excluded by a constraint",
    "in use by the same job",
    "too little CPU",
    "too little memory",
    "too little disk",
};

struct pass {
    const struct clu_view *view;
    struct base_arena *arena;
    struct slot *slots;
    uint32_t *on_machine, *in_zone; /* tasks of the job at hand, by machine and by zone */
    int32_t counted_job;
    /* How machines rank for the job at hand: made when its first task needs a machine, kept up to
     * date as its tasks are placed. */
    bool ranked;
    bool wants_large; /* when the machines were ranked */
    enum obstacle *obstacles;
    double *costs;  /* without what the zone adds */
    int32_t *zones; /* a zone's index is that of its first machine */
    size_t zone_count;
    int32_t *zone_best; /* of each zone, the feasible machine of least cost */
    size_t against[OBSTACLES];
    uint32_t *missing; /* of each job, the tasks that are not available */
    size_t moves;
    struct clu_plan *plan;
};

static void pass_init(struct pass *pass, const struct clu_view *view, struct base_arena *arena);
static size_t *order_make(const struct clu_view *view, struct base_arena *arena);
static void task_consider(struct pass *pass, size_t task);
static void generations_advance(struct pass *pass);

void clu_schedule(const struct clu_view *view, struct base_arena *arena, struct clu_plan *plan)
{
    struct pass pass;
    size_t *order = order_make(view, arena);

    *plan =
        (struct clu_plan){ .decisions = BASE_NEW_ARRAY(arena, struct clu_decision,
                                                       view->task_count + view->job_count + 1) };
    pass_init(&pass, view, arena);
    pass.plan = plan;
    for (size_t i = 0;
         i < view->task_count && (!view->decisions_max || plan->count < view->decisions_max); i++)
        task_consider(&pass, order[i]);
    generations_advance(&pass);
}

/* ---- the pass ---- */

static void resources_add(struct clu_resources *to, const struct clu_resources *more)
{
    to->cpu_millis += more->cpu_millis;
    to->memory_bytes += more->memory_bytes;
    to->disk_bytes += more->disk_bytes;
}

static void pass_init(struct pass *pass, const struct clu_view *view, struct base_arena *arena)
{
    *pass = (struct pass){ .view = view, .arena = arena, .counted_job = CLU_NONE };
    pass->slots = BASE_NEW_ARRAY(arena, struct slot, view->machine_count + 1);
    pass->on_machine = BASE_NEW_ARRAY(arena, uint32_t, view->machine_count + 1);
    pass->in_zone = BASE_NEW_ARRAY(arena, uint32_t, view->machine_count + 1);
    pass->obstacles = BASE_NEW_ARRAY(arena, enum obstacle, view->machine_count + 1);
    pass->costs = BASE_NEW_ARRAY(arena, double, view->machine_count + 1);
    pass->zone_best = BASE_NEW_ARRAY(arena, int32_t, view->machine_count + 1);
    pass->zones = BASE_NEW_ARRAY(arena, int32_t, view->machine_count + 1);
    for (size_t i = 0; i < view->machine_count; i++) {
        size_t zone = 0;

        pass->zones[pass->zone_count] = (int32_t)i;
        while (strcmp(view->machines[pass->zones[zone]].zone, view->machines[i].zone) != 0)
            zone++;
        pass->zone_count += zone == pass->zone_count;
        pass->slots[i] = (struct slot){ view->machines[i].reserved, pass->zones[zone] };
    }
    pass->missing = BASE_NEW_ARRAY(arena, uint32_t, view->job_count + 1);
    for (size_t i = 0; i < view->task_count; i++)
        pass->missing[view->tasks[i].job] += !view->tasks[i].available && !view->tasks[i].for_later;
    for (size_t i = 0; i < view->task_count; i++)
        if (view->tasks[i].machine != CLU_NONE)
            resources_add(&pass->slots[view->tasks[i].machine].used,
                          &view->jobs[view->tasks[i].job].resources);
}

struct order_key {
    size_t task;
    int band;
};

static int order_cmp(const void *a, const void *b)
{
    const struct order_key *x = a, *y = b;

    if (x->band != y->band)
        return x->band < y->band ? -1 : 1;
    return x->task < y->task ? -1 : x->task > y->task;
}

static size_t *order_make(const struct clu_view *view, struct base_arena *arena)
{
    struct order_key *keys = BASE_NEW_ARRAY(arena, struct order_key, view->task_count + 1);
    size_t *order = BASE_NEW_ARRAY(arena, size_t, view->task_count + 1);

    for (size_t i = 0; i < view->task_count; i++)
        keys[i] = (struct order_key){ i, view->jobs[view->tasks[i].job].band };
    qsort(keys, view->task_count, sizeof(*keys), order_cmp);
    for (size_t i = 0; i < view->task_count; i++)
        order[i] = keys[i].task;
    return order;
}

/* Counts the tasks of this task's job by machine and zone. */
static void job_count(struct pass *pass, size_t task)
{
    const struct clu_view *view = pass->view;
    int32_t job = view->tasks[task].job;

    if (pass->counted_job == job)
        return;
    pass->counted_job = job;
    pass->ranked = false;
    memset(pass->on_machine, 0, view->machine_count * sizeof(*pass->on_machine));
    memset(pass->in_zone, 0, view->machine_count * sizeof(*pass->in_zone));
    while (task > 0 && view->tasks[task - 1].job == job)
        task--;
    for (size_t i = task; i < view->task_count && view->tasks[i].job == job; i++) {
        int32_t machine = view->tasks[i].machine;

        if (machine == CLU_NONE)
            continue;
        /* A task on a dead machine moves or comes back there, so it does not crowd its zone. */
        pass->on_machine[machine]++;
        if (view->machines[machine].up)
            pass->in_zone[pass->slots[machine].zone]++;
    }
}

/* Takes one task of the job off the machine, so that its own share does not count against it. */
static void task_discount(struct pass *pass, const struct clu_view_job *job, size_t machine)
{
    struct clu_resources *used = &pass->slots[machine].used;

    used->cpu_millis -= job->resources.cpu_millis;
    used->memory_bytes -= job->resources.memory_bytes;
    used->disk_bytes -= job->resources.disk_bytes;
    pass->on_machine[machine]--;
}

/* ---- feasibility and cost ---- */

static const char *attribute_of(const struct clu_view_machine *machine, const char *attribute)
{
    if (strcmp(attribute, "machine") == 0)
        return machine->name;
    if (strcmp(attribute, "zone") == 0)
        return machine->zone;
    return strcmp(attribute, "rack") == 0 ? machine->rack : "";
}

bool clu_constraint_met(const struct clu_constraint *constraint,
                        const struct clu_view_machine *machine)
{
    return (strcmp(attribute_of(machine, constraint->attribute), constraint->value) == 0) !=
           constraint->negated;
}

static enum obstacle feasible(const struct pass *pass, const struct clu_view_job *job,
                              size_t machine)
{
    const struct clu_view_machine *view = &pass->view->machines[machine];
    const struct clu_resources *used = &pass->slots[machine].used;

    if (!view->up)
        return OBSTACLE_DOWN;
    if (view->mode != CLU_OPEN)
        return OBSTACLE_CLOSED;
    for (size_t i = 0; i < job->constraint_count; i++)
        if (!job->constraints[i].soft && !clu_constraint_met(&job->constraints[i], view))
            return OBSTACLE_CONSTRAINT;
    if (job->distinct_machines &&
        pass->on_machine[machine] >
            (job->shares_port ? view->further : 0) + (job->overflows ? view->extra : 0))
        return OBSTACLE_DISTINCT;
    if (used->cpu_millis + job->resources.cpu_millis > view->capacity.cpu_millis)
        return OBSTACLE_CPU;
    if (used->memory_bytes + job->resources.memory_bytes > view->capacity.memory_bytes)
        return OBSTACLE_MEMORY;
    if (used->disk_bytes + job->resources.disk_bytes > view->capacity.disk_bytes)
        return OBSTACLE_DISK;
    return view->degraded ? OBSTACLE_DEGRADED : OBSTACLE_NONE;
}

static double share(uint64_t used, uint64_t more, uint64_t capacity)
{
    return capacity > 0 ? (double)(used + more) / (double)capacity : 0;
}

enum {
    COST_EXTRA = 200000,
    COST_SMALL_MACHINE = 100000,
    COST_SAME_MACHINE = 1000,
    COST_NO_MASTER = 700,
    COST_SAME_ZONE = 300,
    COST_WISH = 200,
    COST_LOAD = 150,
    COST_USE = 100,
    COST_STRANDED = 20
};

static double zone_cost(const struct pass *pass, int32_t zone)
{
    return COST_SAME_ZONE * (double)pass->in_zone[zone];
}

/* Without zone_cost. */
static double cost_of(const struct pass *pass, const struct clu_view_job *job, size_t machine)
{
    const struct clu_view_machine *view = &pass->view->machines[machine];
    const struct slot *slot = &pass->slots[machine];
    double cpu = share(slot->used.cpu_millis, job->resources.cpu_millis, view->capacity.cpu_millis);
    double memory =
        share(slot->used.memory_bytes, job->resources.memory_bytes, view->capacity.memory_bytes);
    double disk =
        share(slot->used.disk_bytes, job->resources.disk_bytes, view->capacity.disk_bytes);
    double most = cpu > memory ? cpu : memory, least = cpu < memory ? cpu : memory;
    double cost = COST_SAME_MACHINE * (double)pass->on_machine[machine];

    most = most > disk ? most : disk;
    if (pass->wants_large && view->further == 0)
        cost += COST_SMALL_MACHINE;
    if (job->overflows && pass->on_machine[machine] > view->further)
        cost += COST_EXTRA;
    if (job->beside_masters && !view->has_master)
        cost += COST_NO_MASTER;
    for (size_t i = 0; i < job->constraint_count; i++)
        if (job->constraints[i].soft && !clu_constraint_met(&job->constraints[i], view))
            cost += COST_WISH;
    return cost + COST_LOAD * view->load + COST_USE * most + COST_STRANDED * (most - least);
}

/* ---- ranking ---- */

static void machine_rank(struct pass *pass, const struct clu_view_job *job, size_t machine)
{
    pass->obstacles[machine] = feasible(pass, job, machine);
    pass->against[pass->obstacles[machine]]++;
    if (pass->obstacles[machine] == OBSTACLE_NONE)
        pass->costs[machine] = cost_of(pass, job, machine);
}

static void zone_rank(struct pass *pass, int32_t zone)
{
    int32_t best = CLU_NONE;

    for (size_t i = (size_t)zone; i < pass->view->machine_count; i++)
        if (pass->slots[i].zone == zone && pass->obstacles[i] == OBSTACLE_NONE &&
            (best == CLU_NONE || pass->costs[i] < pass->costs[best]))
            best = (int32_t)i;
    pass->zone_best[zone] = best;
}

static void job_rank(struct pass *pass, const struct clu_view_job *job)
{
    size_t count = pass->view->machine_count;

    memset(pass->against, 0, sizeof(pass->against));
    for (size_t i = 0; i < count; i++)
        machine_rank(pass, job, i);
    for (size_t i = 0; i < pass->zone_count; i++)
        zone_rank(pass, pass->zones[i]);
    pass->ranked = true;
}

/* ---- decisions ---- */

static void decide(struct pass *pass, enum clu_decision_kind kind, size_t task, int32_t machine,
                   const char *reason)
{
    const struct clu_view_task *view = &pass->view->tasks[task];

    if (kind == CLU_WAIT && view->reason && strcmp(view->reason, reason) == 0)
        return;
    pass->plan->decisions[pass->plan->count++] =
        (struct clu_decision){ kind, task, machine, reason };
}

static void task_place(struct pass *pass, size_t task, int32_t machine, const char *reason)
{
    const struct clu_view_task *view = &pass->view->tasks[task];
    const struct clu_resources *resources = &pass->view->jobs[view->job].resources;

    if (view->machine != CLU_NONE)
        pass->on_machine[view->machine]--;
    resources_add(&pass->slots[machine].used, resources);
    pass->on_machine[machine]++;
    pass->in_zone[pass->slots[machine].zone]++;
    if (pass->ranked) {
        pass->against[pass->obstacles[machine]]--;
        machine_rank(pass, &pass->view->jobs[view->job], (size_t)machine);
        zone_rank(pass, pass->slots[machine].zone);
    }
    decide(pass, CLU_PLACE, task, machine, reason);
}

/* Whether the job is on enough machines, so that its next task should go to a large one. */
static bool wants_large(const struct pass *pass, const struct clu_view_job *job)
{
    const struct clu_view_machine *machines = pass->view->machines;
    uint32_t used = 0;

    if (!job->shares_port)
        return false;
    for (size_t i = 0; i < pass->view->machine_count; i++)
        used += pass->on_machine[i] > 0 && machines[i].up && machines[i].mode != CLU_DRAINING;
    return used >= job->spread;
}

/* The best machine, or CLU_NONE; *reason says why. */
static int32_t machine_pick(struct pass *pass, const struct clu_view_job *job, const char **reason)
{
    size_t count = pass->view->machine_count;
    int32_t best = CLU_NONE;
    double best_cost = 0;

    if (!pass->ranked || pass->wants_large != wants_large(pass, job)) {
        pass->wants_large = wants_large(pass, job);
        job_rank(pass, job);
    }
    for (size_t i = 0; i < pass->zone_count; i++) {
        int32_t machine = pass->zone_best[pass->zones[i]];
        double cost;

        if (machine == CLU_NONE)
            continue;
        cost = pass->costs[machine] + zone_cost(pass, pass->zones[i]);
        if (best == CLU_NONE || cost < best_cost || (cost <= best_cost && machine < best)) {
            best = machine;
            best_cost = cost;
        }
    }
    if (best != CLU_NONE) {
        size_t fit = pass->against[OBSTACLE_NONE];

        *reason =
            fit == 1
                ? base_arena_printf(pass->arena, "the only machine that fits, out of %zu", count)
                : base_arena_printf(pass->arena, "the best of %zu machines that fit, out of %zu",
                                    fit, count);
        return best;
    }
    if (count == 0)
        *reason = "waits: the cluster has no machine yet";
    else if (count == 1)
        *reason = "waits: the only machine does not fit";
    else
        *reason = base_arena_printf(pass->arena, "waits: none of %zu machines fits", count);
    for (int i = 1; i < OBSTACLES; i++)
        if (pass->against[i] > 0)
            *reason = base_arena_printf(pass->arena, "%s, %zu %s", *reason, pass->against[i],
                                        obstacle_texts[i]);
    return CLU_NONE;
}

/* Invariant 6. */
static bool others_available(const struct pass *pass, const struct clu_view_task *task)
{
    return pass->missing[task->job] <= (task->available ? 0u : 1u);
}

/* Whether the task stays where it is, whatever other machines there are. */
static bool is_settled(struct pass *pass, size_t task)
{
    const struct clu_view_task *view = &pass->view->tasks[task];
    const struct clu_view_machine *machine;

    if (view->machine == CLU_NONE)
        return false;
    machine = &pass->view->machines[view->machine];
    if (machine->mode == CLU_MAINTENANCE && !machine->up)
        decide(pass, CLU_WAIT, task, view->machine,
               base_arena_printf(pass->arena, "waits for machine %s, which is in maintenance",
                                 machine->name));
    if (view->evicted)
        return false;
    if (machine->mode == CLU_MAINTENANCE)
        return true;
    bool leaves = machine->mode == CLU_DRAINING || view->surplus;

    return machine->up && (!leaves || view->pin_name || !others_available(pass, view));
}

/* Invariant 3. */
static void pinned_consider(struct pass *pass, size_t task)
{
    const struct clu_view_task *view = &pass->view->tasks[task];
    const struct clu_view_job *job = &pass->view->jobs[view->job];
    enum obstacle obstacle = OBSTACLE_DOWN;

    if (view->machine != CLU_NONE) {
        if (pass->view->machines[view->machine].up)
            return;
        decide(pass, CLU_WAIT, task, view->machine,
               base_arena_printf(pass->arena,
                                 "waits for machine %s, which has its data and is unreachable",
                                 pass->view->machines[view->machine].name));
        return;
    }
    if (view->pin != CLU_NONE)
        obstacle = feasible(pass, job, (size_t)view->pin);
    if (obstacle == OBSTACLE_NONE || obstacle == OBSTACLE_DEGRADED)
        task_place(pass, task, view->pin,
                   base_arena_printf(pass->arena, "its data is on machine %s", view->pin_name));
    else
        decide(pass, CLU_WAIT, task, CLU_NONE,
               base_arena_printf(pass->arena, "waits for machine %s, which has its data: %s",
                                 view->pin_name, obstacle_texts[obstacle]));
}

static void task_consider(struct pass *pass, size_t task)
{
    const struct clu_view_task *view = &pass->view->tasks[task];
    const struct clu_view_job *job = &pass->view->jobs[view->job];
    const char *reason = NULL, *from;
    int32_t machine;

    if (is_settled(pass, task))
        return;
    job_count(pass, task);
    bool lost = view->machine != CLU_NONE && !pass->view->machines[view->machine].up;

    if (job->pinned && (view->pin_name || lost)) {
        pinned_consider(pass, task);
        return;
    }
    if (view->machine != CLU_NONE && pass->moves >= pass->view->moves_max) {
        pass->plan->moves_held = true;
        return;
    }
    machine = machine_pick(pass, job, &reason);
    if (machine == CLU_NONE) {
        decide(pass, CLU_WAIT, task, view->machine, reason);
        return;
    }
    from = view->machine == CLU_NONE ? "" : pass->view->machines[view->machine].name;
    if (*from) {
        pass->moves++;
        pass->missing[view->job] += view->available;
        reason = base_arena_printf(pass->arena, "moved from %s, which was %s: %s", from,
                                   lost            ? "unreachable"
                                   : view->evicted ? "degraded"
                                   : view->surplus ? "too small"
                                                   : "drained",
                                   reason);
    }
    task_place(pass, task, machine, reason);
}

/* Only a placement makes a pin. So a task that lacks its pin is placed again where it is, or on a
 * machine of its own if its job asks for that: afterwards it could not move. */
static void task_advance(struct pass *pass, size_t task)
{
    const struct clu_view_task *view = &pass->view->tasks[task];
    const struct clu_view_job *job = &pass->view->jobs[view->job];
    const char *reason = "restarted for its job's new specification", *why_there = NULL;
    int32_t other = CLU_NONE;

    if (!job->pinned || view->pin_name || pass->view->machines[view->machine].mode != CLU_OPEN) {
        decide(pass, CLU_ADVANCE, task, view->machine, reason);
        return;
    }
    job_count(pass, task);
    if (job->distinct_machines && pass->on_machine[view->machine] > 1)
        other = machine_pick(pass, job, &why_there);
    if (other == CLU_NONE)
        decide(pass, CLU_PLACE, task, view->machine, reason);
    else
        task_place(pass, task, other, why_there);
}

/* Invariant 6. */
static void generations_advance(struct pass *pass)
{
    const struct clu_view *view = pass->view;
    size_t *behind =
        BASE_NEW_ARRAY(pass->arena, size_t, view->job_count + 1); /* 1 + a task to restart */

    for (size_t i = 0; i < view->task_count; i++) {
        const struct clu_view_task *task = &view->tasks[i];
        bool old =
            task->machine != CLU_NONE && task->generation != view->jobs[task->job].generation;

        /* A task that is not available loses nothing by a restart, so it goes first. */
        if (old && (!behind[task->job] ||
                    (view->tasks[behind[task->job] - 1].available && !task->available)))
            behind[task->job] = 1 + i;
    }
    for (size_t job = 0; job < view->job_count; job++) {
        const struct clu_view_task *task;

        if (!behind[job])
            continue;
        task = &view->tasks[behind[job] - 1];
        if (view->machines[task->machine].up && others_available(pass, task))
            task_advance(pass, behind[job] - 1);
    }
}

int32_t clu_schedule_apart(const struct clu_view *view, size_t task, struct base_arena *arena)
{
    const struct clu_view_job *job = &view->jobs[view->tasks[task].job];
    int32_t from = view->tasks[task].machine;
    const char *reason;
    struct pass pass;

    pass_init(&pass, view, arena);
    job_count(&pass, task);
    task_discount(&pass, job, (size_t)from);
    pass.in_zone[pass.slots[from].zone]--;
    int32_t to = machine_pick(&pass, job, &reason);

    return to != CLU_NONE && pass.on_machine[to] < pass.on_machine[from] ? to : CLU_NONE;
}

/* ---- why ---- */

const char *clu_schedule_stays(const struct clu_view *view, size_t task, struct base_arena *arena)
{
    const struct clu_view_task *subject = &view->tasks[task];
    const char *why = NULL;
    struct pass pass;

    pass_init(&pass, view, arena);
    job_count(&pass, task);
    for (size_t i = 0; i < view->machine_count; i++) {
        enum obstacle obstacle = feasible(&pass, &view->jobs[subject->job], i);

        if (obstacle == OBSTACLE_NONE)
            return NULL;
        if ((int32_t)i != subject->machine && obstacle != OBSTACLE_CLOSED &&
            obstacle != OBSTACLE_DISTINCT)
            why = base_arena_printf(arena, "no other machine has room for it: %s is %s",
                                    view->machines[i].name, obstacle_texts[obstacle]);
    }
    return why;
}

const bool *clu_schedule_room(const struct clu_view *view, size_t task, struct base_arena *arena)
{
    bool *fits = BASE_NEW_ARRAY(arena, bool, view->machine_count + 1);
    struct pass pass;

    pass_init(&pass, view, arena);
    job_count(&pass, task);
    for (size_t i = 0; i < view->machine_count; i++)
        fits[i] = feasible(&pass, &view->jobs[view->tasks[task].job], i) == OBSTACLE_NONE;
    return fits;
}

void clu_schedule_explain(const struct clu_view *view, size_t task, struct base_arena *arena,
                          const char ***lines, size_t *count)
{
    const struct clu_view_task *subject = &view->tasks[task];
    const struct clu_view_job *job = &view->jobs[subject->job];
    struct pass pass;

    pass_init(&pass, view, arena);
    job_count(&pass, task);
    pass.wants_large = wants_large(&pass, job);
    *lines = BASE_NEW_ARRAY(arena, const char *, view->machine_count + 1);
    *count = view->machine_count;
    for (size_t i = 0; i < view->machine_count; i++) {
        const struct clu_view_machine *machine = &view->machines[i];
        struct slot *slot = &pass.slots[i];
        enum obstacle obstacle;

        if ((int32_t)i == subject->machine)
            task_discount(&pass, job, i);
        obstacle = feasible(&pass, job, i);
        (*lines)[i] =
            base_arena_printf(arena,
                              "%s%s: %s (zone %s; %" PRIu64 " of %" PRIu64 " millicores, %" PRIu64
                              " of %" PRIu64 " MiB memory, %" PRIu64 " of %" PRIu64
                              " MiB disk reserved by others; %u other tasks of the job; cost %.0f)",
                              machine->name, (int32_t)i == subject->machine ? " (it is here)" : "",
                              obstacle_texts[obstacle], machine->zone, slot->used.cpu_millis,
                              machine->capacity.cpu_millis, slot->used.memory_bytes >> 20,
                              machine->capacity.memory_bytes >> 20, slot->used.disk_bytes >> 20,
                              machine->capacity.disk_bytes >> 20, pass.on_machine[i],
                              cost_of(&pass, job, i) + zone_cost(&pass, slot->zone));
    }
}
