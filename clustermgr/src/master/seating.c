/* seating.c: the leader keeps the clustermasters of a fleet complete (roster/seats.h decides).
 *
 * It only writes seats into the roster. A machine's agent gets the new roster with the authority's
 * key, the machine's init starts or stops its clustermaster, and that process joins the group by
 * itself. The leader removes each member of the group that has no seat. So every step can be taken
 * again by the next leader.
 *
 * With the state in etcd there is no group. A clustermaster counts as a voter while it has a lease
 * there, so no seat is taken away before its successor has reached etcd. */
#include <stdio.h>

#include "chassis/clock.h"
#include "chassis/event.h"
#include "chassis/trouble.h"
#include "roster.h"
#include "roster/seats.h"

enum {
    SEATS_MAX = CON_MEMBERS_MAX - 2, /* leaves room for successors */
    HEARD_MS = 2000,
    BUSY_MS = 100, /* between two looks at the group, while a change is under way */
    IDLE_MS = 5000,
    PATIENCE_MS = 5000, /* a change that takes longer is a trouble */
};

static const char trouble[] = "the change of clustermasters";

struct view {
    struct ch_holder *holders;
    struct clu_candidate *machines; /* the same ones */
    size_t count;
    uint64_t stray;  /* a member of the group that has no seat; 0: none */
    uint64_t voters; /* changes when they do */
};

static const char *address_of(const struct ch_holder *holder, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s:%u", holder->host, holder->port);
}

static void members_view(struct clu_master *master, struct base_arena *arena, struct view *view)
{
    struct con_log_view group;

    con_log_look(master->log, &group);
    for (const struct con_log_member *at = group.members; at < group.members + group.count; at++) {
        size_t i = 0;

        while (i < view->count &&
               !(view->holders[i].seat &&
                 strcmp(address_of(&view->holders[i], arena), at->member.address) == 0))
            i++;
        view->voters += at->member.voter ? at->member.id : 0;
        if (i == view->count) {
            view->stray = at->member.id;
        } else if (at->member.voter) {
            view->machines[i].votes = !group.joint || at->member.voter_old;
            view->machines[i].heard = at->self || (at->heard_ms >= 0 && at->heard_ms < HEARD_MS);
        }
    }
}

static void etcd_members_view(struct clu_master *master, struct base_arena *arena,
                              struct view *view)
{
    struct con_log_view running;

    con_log_look(master->log, &running);
    for (size_t i = 0; i < view->count; i++) {
        const char *address = address_of(&view->holders[i], arena);

        view->voters += view->holders[i].seat;
        for (size_t k = 0; k < running.count && view->holders[i].seat; k++)
            if (strcmp(address, running.members[k].member.address) == 0)
                view->machines[i].votes = view->machines[i].heard = true;
    }
}

static bool has_blockmaster(const struct clu_state *state, const char *machine)
{
    for (uint32_t i = 0; i < CON_MEMBERS_MAX; i++) {
        const struct clu_pin *pin = clu__pin_find(state, CLU_BLOCKMASTER_JOB, i);

        if (pin && strcmp(pin->machine, machine) == 0)
            return true;
    }
    return false;
}

static struct view view_make(struct clu_master *master, struct base_arena *arena)
{
    const struct ch_roster *roster = &clu__roster(master)->all;
    struct view view = { BASE_NEW_ARRAY(arena, struct ch_holder, roster->count),
                         BASE_NEW_ARRAY(arena, struct clu_candidate, roster->count) };
    bool alone = !master->node && !master->etcd;

    for (size_t i = 0; i < roster->count; i++) {
        const struct ch_holder *holder = &roster->holders[i];
        const struct clu_machine *machine = clu__machine_find(master->state, holder->identity.name);
        bool up = machine && machine->up;

        if (holder->identity.kind != CH_MACHINE || strcmp(holder->identity.cell, master->cell) != 0)
            continue;
        view.holders[view.count] = *holder;
        view.machines[view.count++] = (struct clu_candidate){
            .rack = machine ? machine->rack : "",
            .open = up && machine->mode == CLU_MACHINE(OPEN) && !machine->degraded,
            .draining = machine && machine->mode == CLU_MACHINE(DRAINING),
            .seated = holder->seat != 0,
            .votes = alone && holder->seat,
            .heard = alone && up,
            .has_blockmaster = has_blockmaster(master->state, holder->identity.name),
        };
    }
    if (master->node)
        members_view(master, arena, &view);
    else if (master->etcd)
        etcd_members_view(master, arena, &view);
    return view;
}

static int seats_wanted(struct clu_master *master, struct base_arena *arena)
{
    return atoi(clu__setting(master, "clustermasters", "3", arena));
}

/* A machine that is forgotten frees a seat and a blockmaster at the same moment. So the machine
 * that is about to get the seat counts too, or the two choices could cross. */
static void seats_mark(struct clu_master *master, struct base_arena *arena)
{
    struct view view = view_make(master, arena);
    struct clu_seat_step next =
        clu_seats_next(view.machines, view.count, (size_t)seats_wanted(master, arena));

    for (size_t i = 0; i < view.count; i++) {
        struct clu_machine *machine =
            clu__machine_find(master->state, view.holders[i].identity.name);

        if (machine)
            machine->has_master =
                view.machines[i].seated || (next.kind == CLU_SEAT && next.machine == i);
    }
}

void clu__masters_mark(struct clu_master *master, struct base_arena *arena)
{
    struct con_log_view group = { .count = 0 };
    struct clu_machine *machine;

    if (*master->config->credentials) {
        seats_mark(master, arena);
        return;
    }
    if (master->node || master->etcd)
        con_log_look(master->log, &group);
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        machine->has_master = false;
        for (size_t i = 0; i < group.count; i++)
            machine->has_master |= base_bytes_eq_str(
                clu_host_of(base_bytes_str(group.members[i].member.address)), machine->address);
    }
}

/* The others refuse a member without a seat at once. So a leader that is to leave hands over first,
 * or the cell would wait for an election. */
static CH_WAITS struct base_status lead_elsewhere(struct clu_master *master,
                                                  const struct ch_holder *leaving,
                                                  struct base_arena *arena)
{
    if ((!master->node && !master->etcd) || strcmp(address_of(leaving, arena), master->listen) != 0)
        return BASE_STATUS_OK;
    BASE_TRY(con_log_transfer(master->log, 0, clu__propose_deadline(master, NULL)));
    return con_log_not_leader(master->log);
}

struct base_status clu__seat_check_leave(struct clu_master *master, const char *machine,
                                         struct base_arena *arena)
{
    struct view view = view_make(master, arena);

    for (size_t i = 0; i < view.count; i++) {
        if (!view.holders[i].seat || strcmp(view.holders[i].identity.name, machine) != 0)
            continue;
        if (!clu_seat_is_spare(view.machines, view.count, i))
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "the cluster would stop without the clustermaster of machine %s: "
                "too few others answer; see strata masters",
                machine);
        return lead_elsewhere(master, &view.holders[i], arena);
    }
    return BASE_STATUS_OK;
}

/* ---- steps ---- */

/* All clustermasters have the same port. */
static uint16_t own_port(const struct clu_master *master)
{
    return (uint16_t)atoi(strrchr(master->listen, ':') + 1);
}

/* A new cell's roster begins with the machine of its only clustermaster. */
static CH_WAITS struct base_status founder_enroll(struct clu_master *master,
                                                  struct base_arena *arena)
{
    struct ch_certificate_facts facts;
    struct ch_holder holder = { .port = own_port(master), .seat = CH_FOUNDER_SEAT };

    BASE_TRY(clu__own_certificate(master, arena, &facts));
    holder.identity = facts.identity;
    snprintf(holder.host, sizeof(holder.host), "%.*s",
             (int)(strrchr(master->listen, ':') - master->listen), master->listen);
    return clu__holder_put(master, &holder, 0);
}

/* Expects the line's version, so that a machine that is being forgotten does not come back. */
static CH_WAITS struct base_status seat_set(struct clu_master *master, struct ch_holder *holder,
                                            bool seated, struct base_arena *arena)
{
    const struct clu_node *node = clu__node_find(
        master->state, clu__holder_path(master->state, CH_MACHINE, holder->identity.name, arena));

    if (!node)
        return base_status_make(BASE_DATA_LOSS, "the roster has machine %s under another name",
                                holder->identity.name);
    ch_event(master->env, CH_LOG_INFO, "machine %s %s a clustermaster", holder->identity.name,
             seated ? "gets" : "gives up");
    holder->seat = seated ? master->state->version : 0;
    holder->port = own_port(master);
    return clu__holder_put(master, holder, (int64_t)node->version);
}

/* Deletes one invitation that has run out. */
static CH_WAITS struct base_status invitations_prune(struct clu_master *master,
                                                     struct base_arena *arena)
{
    const char *prefix = base_arena_printf(arena, "/%s/joins/", master->cell);

    CLU_NODES_FOREACH(node, master->state, prefix)
    {
        if (atoll(base_bytes_cstr(arena, base_buf_bytes(&node->value))) <
            ch_expiry_us(master->env) / 1000000)
            return clu__name_delete(master, base_arena_strdup(arena, node->path));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status step(struct clu_master *master, struct base_arena *arena,
                                        bool *settled)
{
    struct view view = view_make(master, arena);
    int wanted = seats_wanted(master, arena);

    *settled = false;
    if (master->voters != view.voters) { /* watches tell their clients */
        master->voters = view.voters;
        clu__watches_wake_all(master);
    }
    if (view.count == 0)
        return founder_enroll(master, arena);
    if (view.stray)
        return con_log_remove(master->log, view.stray, clu__propose_deadline(master, NULL));
    if (wanted < 3 || wanted > SEATS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "a cluster cannot have %d; see strata masters count", wanted);

    struct clu_seat_step next = clu_seats_next(view.machines, view.count, (size_t)wanted);
    struct ch_holder *holder = &view.holders[next.machine];

    *settled = next.kind == CLU_SETTLED;
    if (*settled)
        return invitations_prune(master, arena);
    if (next.kind == CLU_STUCK && master->etcd && !view.machines[next.machine].votes)
        next.why = "has a clustermaster that does not run, or does not reach etcd";
    if (next.kind == CLU_STUCK)
        return base_status_make(BASE_UNAVAILABLE, "machine %s %s", holder->identity.name, next.why);
    if (next.kind == CLU_UNSEAT)
        BASE_TRY(lead_elsewhere(master, holder, arena));
    return seat_set(master, holder, next.kind == CLU_SEAT, arena);
}

void clu__seating_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    struct ch_env *env = master->env;
    ch_time failing_since = 0;

    while (!ch_cancelled()) {
        struct base_arena arena = { 0 };
        bool settled = true;
        struct base_status status = master->term > 0 && *master->state->cell_id
                                        ? step(master, &arena, &settled)
                                        : BASE_STATUS_OK;

        failing_since = !base_failed(status) ? 0 : failing_since ? failing_since : ch_now(env);
        if (!failing_since)
            ch_trouble_over(env, trouble);
        else if (ch_now(env) - failing_since > PATIENCE_MS * CH_MS)
            ch_trouble_because(env, trouble, status.reason, "%s", base_status_text(&status));
        base_status_free(&status);
        base_arena_free(&arena);
        if (settled)
            (void)!ch_cond_wait(&master->changed, ch_in(env, IDLE_MS * CH_MS));
        (void)ch_sleep_until(env, ch_in(env, BUSY_MS * CH_MS));
    }
}
