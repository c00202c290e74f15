/* node_contact.c: whether the other processes are there, for all groups at once (raft_quiet.c).
 *
 * Invariants
 * 1. A stream delivers its messages in order, and all of them as long as it lasts. Two
 *    processes have one stream in each direction. If both go on, and no message was dropped
 *    before it entered ours, then nothing was lost.
 * 2. When that is in doubt, or nothing came for two heartbeat intervals, the ticker wakes every
 *    group with a member in the other process. The other end finds its stream broken too, or
 *    hears nothing.
 * 3. On an open stream something is sent every heartbeat interval, or a tick later. It names the
 *    target at which all groups of this process are reached (con__node_add). So the other end
 *    knows who sent it. A process whose groups all stay awake leaves this to their heartbeats.
 * 4. A leader may leave without handing over, because its log failed or is closed. It can send
 *    nothing more, but its followers must notice. So it breaks the streams to them. */
#include "chassis/rpc_client.h"
#include "chassis/tick.h"
#include "group_int.h"
#include "node_int.h"

/* A connection that no group of ours uses yet has no interval of its own. */
static ch_time interval(const struct con__peer_way *way)
{
    return way->heartbeat ? way->heartbeat : CON_HEARTBEAT_MS * CH_MS;
}

static ch_time silent_at(const struct con__peer_way *way)
{
    return way->heard + 2 * interval(way) + way->node->tick;
}

/* When to send something if the groups have sent nothing, not even a heartbeat. */
static ch_time knock_at(const struct con__peer_way *way)
{
    ch_time period = interval(way) + way->node->tick;

    if (!(way->up && way->node->knocks) && !con__penalty_probes(way))
        return CH_NEVER;
    return way->knocked ? ch_tick_after(way->node->env, way->sent, period) : way->sent + period;
}

void con__contact_sent(struct con__peer_way *way)
{
    way->sent = ch_now(way->node->env);
    way->knocked = way->knock;
    way->knock = false;
    con__node_look(way->node, knock_at(way));
}

void con__contact_lost(struct con__peer_way *way)
{
    way->lost = true;
    /* Not at once: under load there may be many. */
    con__node_look(way->node, ch_in(way->node->env, way->node->tick));
}

void con__contact_heard(struct con__peer_way *way, const void *incoming)
{
    struct con_node *node = way->node;
    ch_time now = ch_now(node->env);

    if (now - way->heard > interval(way) + interval(way) / 2) /* a packet may have been lost */
        ch_client_suspect(way->client);
    way->heard = now;
    way->silent = false;
    con__node_look(node, silent_at(way));
    if (way->incoming && way->incoming != incoming)
        con__contact_lost(way);
    way->incoming = incoming;
}

void con__contact_ended(struct con_node *node, const void *incoming)
{
    struct con__peer_way *way, *next;

    HASH_ITER(hh, node->peers, way, next)
    {
        if (way->incoming == incoming) {
            way->incoming = NULL;
            con__contact_lost(way);
        }
    }
}

void con__contact_forsake(struct con__group *group)
{
    if (!group->registered || con_raft_status(group->raft).role != CON_LEADER)
        return;
    for (size_t i = 0; i < group->way_count; i++) {
        group->ways[i].way->broken = true;
        ch_cond_broadcast(&group->ways[i].way->work);
    }
}

/* Wakes all groups with a member in that process. Yields now and then. If a group closes
 * meanwhile, the last one takes its place. The loop runs from the end, so that one was woken
 * already. */
static CH_WAITS void groups_wake(struct con_node *node, const struct con__peer_way *way)
{
    ch_time heard = way->heard;

    for (size_t i = node->group_count; i-- > 0;) {
        struct con__group *group = i < node->group_count ? node->groups[i].group : NULL;

        for (size_t w = 0; group && w < group->way_count; w++)
            if (group->ways[w].way == way) {
                con__group_wake(group, heard, ch_now(node->env));
                break;
            }
        if ((i & 63) == 0)
            ch_yield_if_long();
    }
}

void con__contacts_look(struct con_node *node)
{
    struct con__peer_way *way, *next;

    HASH_ITER(hh, node->peers, way, next)
    {
        ch_time now = ch_now(node->env);
        bool silent = now >= silent_at(way);

        if (way->lost || (silent && !way->silent)) {
            way->lost = false;
            if (silent && !way->silent)
                ch_client_suspect(way->client);
            way->silent = silent;
            groups_wake(node, way);
        }
        if (!way->silent)
            con__node_look(node, silent_at(way));
        if (now >= knock_at(way)) {
            way->knock = true;
            ch_cond_signal(&way->work);
        } else {
            con__node_look(node, knock_at(way));
        }
    }
}
