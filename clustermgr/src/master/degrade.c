/* degrade.c: the leader's fiber that declares machines degraded, and lets them return: see
 * degraded.h.
 *
 * A machine returns when nothing has been held against it for HOLD_MS. That time doubles whenever
 * it is degraded again soon, so a fault that comes and goes causes few failovers. A new leader
 * starts the time anew. */
#include <sys/param.h>

#include "chassis/degraded.h"
#include "chassis/event.h"
#include "chassis/tick.h"
#include "degraded.h"

enum {
    TICK_MS = 250,
    QUIET_MS = 5000, /* without a failing probe for so long, there is nothing to decide */
    HOLD_MS = 30000,
    HOLD_MS_MAX = 480000,
    RELAPSE_MS = 600000,
    RESIGN_EVERY_MS = 30000,
};

struct change {
    const char *machine;
    enum clu_fault fault;
    const char *cause;
};

static void hold(struct clu_machine *machine, ch_time now)
{
    struct clu_probed *probed = &machine->probed;

    if (!probed->hold || now - probed->held_until > RELAPSE_MS * CH_MS)
        probed->hold = HOLD_MS * CH_MS;
    else if (!machine->degraded && now >= probed->held_until)
        probed->hold = MIN(2 * probed->hold, HOLD_MS_MAX * CH_MS);
    probed->held_until = now + probed->hold;
}

/* Returns the next change of the names; without a machine, there is none. A return comes first, so
 * that there are never too many degraded machines. */
static struct change decide(struct clu_master *master, struct base_arena *arena)
{
    struct clu_faults faults = clu__faults_gather(master, arena);
    struct change change = { 0 };
    bool ends_hold = false;

    clu_blame(faults.suspects, faults.count, faults.links, faults.link_count);
    for (size_t i = 0; i < faults.count; i++) {
        const struct clu_suspect *suspect = &faults.suspects[i];
        struct clu_machine *machine = faults.machines[i];
        const char *cause = suspect->blamed ? clu__faults_cause(&faults, i, arena) : NULL;

        machine->probed.blamed = suspect->blamed;
        free(machine->probed.cause);
        machine->probed.cause = cause ? base_strdup(cause) : NULL;
        ends_hold |= suspect->held == CLU_FAULT_NETWORK && !suspect->degraded;
        if (suspect->confirmed)
            hold(machine, ch_now(master->env));
        if (suspect->degraded != machine->degraded && (!change.machine || !suspect->degraded))
            change = (struct change){ base_arena_strdup(arena, machine->name), suspect->degraded,
                                      cause };
    }
    /* A degraded leader may take sound machines for dead. It leaves that to its successor. */
    return ends_hold && ch_condition(master->env).degraded ? (struct change){ 0 } : change;
}

/* A failed write is repeated at the next tick. */
static CH_WAITS void change_store(struct clu_master *master, struct change change,
                                  struct base_arena *arena)
{
    char path[CLU_PATH_MAX];

    master->degraded.failing_at = ch_now(master->env); /* further ticks end the extra probes */
    clu__degraded_path(master, change.machine, path);
    if (change.fault == CLU_FAULT_NONE) {
        if (base_status_drop(clu__name_delete(master, path)) == BASE_OK)
            ch_event(master->env, CH_LOG_INFO, "machine %s is no longer degraded", change.machine);
        return;
    }
    const char *value = base_arena_printf(
        arena, "%s %s", change.fault == CLU_FAULT_NETWORK ? "network" : "disk", change.cause);

    if (base_status_drop(clu__name_set(master, path, base_bytes_str(value), CH_NAME_ANY)) ==
        BASE_OK)
        ch_event(master->env, CH_LOG_WARN, "machine %s is degraded: %s", change.machine,
                 change.cause);
}

/* A degraded machine that the cluster has forgotten since. NULL: there is none. */
static const char *forgotten(struct clu_master *master, struct base_arena *arena)
{
    char prefix[CLU_PATH_MAX];
    size_t len = strlen(clu__degraded_path(master, "", prefix));

    CLU_NODES_FOREACH(node, master->state, prefix)
    if (!clu__machine_find(master->state, node->path + len))
        return base_arena_strdup(arena, node->path + len);
    return NULL;
}

static void term_begin(struct clu_master *master)
{
    struct clu_machine *machine;

    master->degraded.failing_at = ch_now(master->env); /* which clears an earlier term's causes */
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    if (machine->degraded)
        hold(machine, ch_now(master->env));
}

/* Raft moves a leader that the others cannot reach. With the state in etcd, the leader needs only
 * etcd, and so must notice that itself. */
static bool should_resign(const struct clu_master *master)
{
    return *master->config->state &&
           (ch_condition(master->env).degraded ||
            master->metrics.machines_down->value > master->metrics.machines_up->value);
}

static CH_WAITS void tick(struct clu_master *master)
{
    struct base_arena arena = { 0 };
    struct change change = { forgotten(master, &arena) };
    ch_time quiet = ch_now(master->env) - master->degraded.failing_at;

    if (!change.machine &&
        (master->degraded.count || quiet < QUIET_MS * CH_MS * clu__slack(master)))
        change = decide(master, &arena);
    if (change.machine)
        change_store(master, change, &arena);
    base_arena_free(&arena);
}

void clu__degrade_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    uint64_t term = 0;
    ch_time resign_after = 0;

    while (!ch_cancelled()) {
        master->metrics.machines_degraded->value =
            master->term ? (int64_t)master->degraded.count : 0;
        if (master->term == 0) {
            (void)!ch_cond_wait(&master->changed, CH_NEVER);
            continue;
        }
        if (master->term != term) {
            term_begin(master);
            resign_after = MAX(resign_after, ch_in(master->env, master->config->machine_dead_after *
                                                                    clu__slack(master)));
        }
        term = master->term;
        tick(master);
        if (should_resign(master) && ch_now(master->env) >= resign_after) {
            resign_after = ch_in(master->env, RESIGN_EVERY_MS * CH_MS);
            base_status_drop(
                con_log_transfer(master->log, 0, ch_in(master->env, CLU_RETIRE_MS * CH_MS)));
        }
        (void)!ch_sleep_until(master->env,
                              ch_next_tick(master->env, TICK_MS * CH_MS * clu__slack(master)));
    }
}
