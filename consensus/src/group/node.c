/* node.c: the groups of one process, and the ticker that drives them all.
 *
 * Invariants
 * 1. A group is in both tables (by name, by its member's id) and in `groups`, or in none of
 *    them.
 * 2. A group's `deadline` is what its algorithm asked for last. So an idle group costs one
 *    comparison each time the ticker looks.
 * 3. A peer, once made, lives as long as the node, because groups keep pointers to it.
 * 4. The ticker sleeps until `look_at`, which is never later than the next timer of a group or
 *    of a connection. So a process in which nothing happens seldom wakes.
 *
 * Happy path: the heartbeats of all groups are due at the same moments. The ticker wakes, and
 * they gather in the outboxes of the peers and leave together.
 * Shutdown: the server has stopped, and all groups are closed. Then the peers' fibers end, then
 * their clients. */
#include "node_int.h"

#include <stdlib.h>

#include "group_int.h"

static ch_fiber_fn ticker_fiber;

struct base_status con_node_new(struct ch_env *env, struct ch_server *server,
                                struct ch_naming *naming, struct con_node **out)
{
    struct con_node *node = base_calloc(1, sizeof(*node));
    struct base_status status;

    *out = NULL;
    node->env = env;
    node->server = server;
    node->naming = naming;
    node->tick = CON_TICK_MS_MAX * CH_MS;
    node->look_at = CH_NEVER;
    ch_gate_init(&node->gate, env, "consensus node");
    node->metrics.received =
        ch_counter(env, "strata_consensus_messages_received_total", "", "Messages received.");
    node->metrics.refused = ch_counter(env, "strata_consensus_messages_refused_total", "",
                                       "Invalid or misaddressed messages.");
    status = ch_gate_spawn(&node->gate, "consensus ticker", ticker_fiber, node);
    if (base_failed(status)) {
        free(node);
        return base_status_wrap(status, "consensus node");
    }
    con__node_serve(node, server);
    *out = node;
    return BASE_STATUS_OK;
}

void con_node_free(struct con_node *node)
{
    struct con__peer_way *peer, *next;

    BASE_ASSERT(node->group_count == 0 && node->incoming == 0);
    ch_gate_stop(&node->gate);
    HASH_ITER(hh, node->peers, peer, next)
    {
        HASH_DEL(node->peers, peer);
        con__peer_free(peer);
        free(peer);
    }
    free(node->groups);
    free(node);
}

/* ---- groups ---- */

struct base_status con__node_add(struct con_node *node, struct con__group *group)
{
    ch_time tick = group->heartbeat / 3;

    if (con__node_find(node, group->name))
        return base_status_make(BASE_ALREADY_EXISTS, "group %s is open in this process already",
                                group->name);
    if (node->group_count > 0 && strcmp(node->groups[0].group->self, group->self) != 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "group %s: its target must be %s, as for the other groups here",
                                group->name, node->groups[0].group->self);
    if (tick < CON_TICK_MS_MIN * CH_MS)
        tick = CON_TICK_MS_MIN * CH_MS;
    if (tick < node->tick)
        node->tick = tick;
    node->knocks |= !group->awake;
    BASE_RESERVE(node->groups, node->group_cap, node->group_count + 1);
    group->slot = node->group_count++;
    node->groups[group->slot] = (struct con__node_group){ 0, group->store.member, group };
    con__node_look(node, ch_in(node->env, node->tick));
    HASH_ADD_KEYPTR(hh_name, node->by_name, group->name, strlen(group->name), group);
    HASH_ADD(hh_member, node->by_member, store.member, sizeof(uint64_t), group);
    return BASE_STATUS_OK;
}

void con__node_remove(struct con_node *node, struct con__group *group)
{
    BASE_ASSERT(node->groups[group->slot].group == group);
    HASH_DELETE(hh_name, node->by_name, group);
    HASH_DELETE(hh_member, node->by_member, group);
    node->groups[group->slot] = node->groups[--node->group_count];
    node->groups[group->slot].group->slot = group->slot;
    con__node_look(node, node->groups[group->slot].deadline); /* perhaps groups_tick misses it */
    ch_cond_broadcast(&node->retired);
}

void con__node_deadline(struct con_node *node, struct con__group *group, ch_time deadline)
{
    node->groups[group->slot].deadline = deadline;
    con__node_look(node, deadline);
}

struct con__group *con__node_find(struct con_node *node, const char *name)
{
    struct con__group *group = NULL;

    HASH_FIND(hh_name, node->by_name, name, strlen(name), group);
    return group;
}

struct con__group *con__node_find_member(struct con_node *node, uint64_t member)
{
    struct con__group *group = NULL;

    HASH_FIND(hh_member, node->by_member, &member, sizeof(member), group);
    return group;
}

struct con__group *con__node_find_next(struct con_node *node, uint64_t member, size_t *at)
{
    struct con__group *group;

    if (*at < node->group_count && node->groups[*at].member == member)
        return node->groups[(*at)++].group;
    group = con__node_find_member(node, member);
    if (group)
        *at = group->slot + 1;
    return group;
}

struct con__peer_way *con__node_way(struct con_node *node, const char *target)
{
    struct con__peer_way *peer = NULL;

    HASH_FIND(hh, node->peers, target, strlen(target), peer);
    return peer;
}

struct con__peer_way *con__node_peer(struct con_node *node, const char *target)
{
    struct con__peer_way *peer = con__node_way(node, target);
    size_t len = strlen(target);
    struct base_status status;

    if (peer || len == 0 || len >= CON_ADDRESS_MAX || HASH_COUNT(node->peers) >= CON_PEERS_MAX)
        return peer;
    peer = base_calloc(1, sizeof(*peer));
    status = ch_gate_spawn(&node->gate, "consensus peer", con__peer_fiber, peer);
    if (base_failed(status)) { /* no fiber left now: the next message tries again */
        base_status_free(&status);
        free(peer);
        return NULL;
    }
    con__peer_init(peer, node, target); /* the fiber has not run yet */
    HASH_ADD_KEYPTR(hh, node->peers, peer->target, len, peer);
    return peer;
}

/* ---- time ---- */

void con__node_look(struct con_node *node, ch_time at)
{
    if (at >= node->look_at)
        return;
    node->look_at = at;
    ch_cond_signal(&node->earlier);
}

/* Ticks the groups that are due. */
static CH_WAITS void groups_tick(struct con_node *node)
{
    ch_time now = ch_now(node->env);

    for (size_t i = 0; i < node->group_count; i++) {
        struct con__node_group *slot = &node->groups[i];

        if (now >= slot->deadline)
            con__group_tick(slot->group, now);
        else
            con__node_look(node, slot->deadline);
        if ((i & 63) == 63)
            ch_yield_if_long();
    }
}

static void ticker_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct con_node *node = arg;
    ch_time least = 0; /* a timer that is always due must not keep the loop busy */

    while (ch_cond_wait(&node->earlier, node->look_at > least ? node->look_at : least) !=
           CH_CANCELLED) {
        if (ch_now(node->env) < node->look_at || ch_now(node->env) < least)
            continue; /* it was only told of an earlier time */
        node->look_at = CH_NEVER;
        groups_tick(node);
        con__contacts_look(node);
        con__penalty_look(node);
        least = ch_in(node->env, CON_TICK_MS_MIN * CH_MS);
    }
}
