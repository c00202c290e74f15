/* node_penalty.c: keeps leadership away from a process that not everybody can reach (ADR 0044).
 *
 * A process's penalty is one for each cut link, plus PENALTY_MACHINE for each of the conditions
 * "degraded" and "lossy" (chassis/degraded.h). Every Delivery names it. A leader hands over to a
 * member with a lower penalty. So leadership never moves between equals, and stays when all are
 * degraded.
 *
 * Raft cannot tell a cut link from a dead member. So a process names the peers that it misses, and
 * the others answer which of them they reach, as in SWIM's indirect probes. That needs no
 * clustermaster, and so works between zones. Without a failure nothing is added to a Delivery. */
#include <sys/param.h>

#include "chassis/degraded.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "group_int.h"
#include "node_int.h"

enum {
    PENALTY_MACHINE = CON_PEERS_MAX,
    FRESH_MS = 1500,      /* how long a question or an answer counts */
    CUT_AFTER_MS = 2000,  /* a restarted peer may be heard by others first */
    HAND_OVER_MS = 3000,  /* between two tries, because a failed one holds up proposals */
    TRIES_EVERY_MS = 200, /* between two looks for successors */
};

/* `strata status` recognizes this text. */
static const char CUT[] = "a link is cut";

static bool is_fresh(ch_time at, ch_time now)
{
    return at && now - at < FRESH_MS * CH_MS;
}

static bool has_contact(const struct con__peer_way *way)
{
    return !way->silent && !way->misses_us_at;
}

/* Two followers need not talk, so silence counts only from a peer that should answer. */
static bool is_missed(const struct con__peer_way *way, ch_time now)
{
    return is_fresh(way->misses_us_at, now) ||
           (way->silent && (is_fresh(way->used_at, now) || is_fresh(way->reached_at, now)));
}

/* A peer that loses packets falls silent towards each of the others in turn, and leadership must
 * not follow that. A clustermaster, whose target is an address, knows only that it is degraded. */
static bool may_be_lossy(const struct con__peer_way *way)
{
    return way->penalty >= 2 * PENALTY_MACHINE ||
           ch_degraded_at(way->node->env, ch_bytes_of(way->name));
}

static bool is_cut(const struct con__peer_way *way, ch_time now)
{
    return !has_contact(way) && !may_be_lossy(way) && is_fresh(way->reached_at, now) &&
           way->reached_at - MAX(way->reached_since, way->contact_at) >= CUT_AFTER_MS * CH_MS;
}

bool con__penalty_probes(const struct con__peer_way *way)
{
    ch_time now = ch_now(way->node->env);

    return is_fresh(way->asked_at, now) || is_fresh(way->misses_us_at, now) ||
           (way->silent && is_fresh(way->reached_at, now));
}

void con__penalty_tell(struct con__peer_way *to, CON_PB(Delivery) * delivery)
{
    struct con_node *node = to->node;

    delivery->penalty = node->penalty;
    delivery->missed = node->missed.targets;
    /* Two that hear each other again would otherwise go on missing each other for ever. */
    delivery->n_missed = !to->silent && to->misses_us_at ? 0 : node->missed.count;
    if (to->silent && con__penalty_probes(to)) { /* so that it answers */
        delivery->missed = &to->name;
        delivery->n_missed = 1;
    }
    delivery->reached = node->reached.targets;
    delivery->n_reached = node->reached.count;
}

/* NULL: this process has nothing to do with the target. */
static struct con__peer_way *fellow_at(struct con_node *node, const char *target)
{
    struct con__peer_way *way = con__node_way(node, target);

    for (size_t i = 0; !way && i < node->group_count; i++) {
        const struct con_config *config = con__group_config(node->groups[i].group);

        for (uint32_t k = 0; k < config->count; k++)
            if (strcmp(config->members[k].address, target) == 0)
                return con__node_peer(node, target);
    }
    return way;
}

void con__penalty_hear(struct con__peer_way *from, const CON_PB(Delivery) * delivery,
                       struct base_arena *arena)
{
    struct con_node *node = from->node;

    from->penalty = delivery->penalty;
    from->misses_us_at = 0;
    for (size_t i = 0; i < MIN(delivery->n_missed, CON_NAMED_MAX); i++) {
        const char *target = base_bytes_cstr(arena, ch_bytes_of(delivery->missed[i]));
        bool us = node->group_count > 0 && strcmp(target, node->groups[0].group->self) == 0;
        struct con__peer_way *way = us ? NULL : fellow_at(node, target);

        if (us)
            from->misses_us_at = from->heard;
        else if (way)
            way->asked_at = from->heard;
    }
    if (has_contact(from))
        from->contact_at = from->heard;
    for (size_t i = 0; i < MIN(delivery->n_reached, CON_NAMED_MAX); i++) {
        struct con__peer_way *way =
            con__node_way(node, base_bytes_cstr(arena, ch_bytes_of(delivery->reached[i])));

        if (!way)
            continue;
        if (!is_fresh(way->reached_at, from->heard))
            way->reached_since = from->heard;
        way->reached_at = from->heard;
    }
}

uint32_t con__penalty_of(const struct con__group *group, const struct con_member *member)
{
    if (!group->node)
        return 0;
    if (member->id == group->store.member)
        return group->node->penalty;
    const struct con__peer_way *way = con__node_way(group->node, member->address);

    return way ? way->penalty : 0;
}

static void hand_over(struct con__group *group, ch_time now)
{
    if (!group->lead_term || group->closing || now < group->hand_over_after)
        return;
    uint64_t id = group->machine.successor ? group->machine.successor(group->machine.self)
                                           : con__group_successor(group, 0);
    const struct con_member *member = con_config_member(con__group_config(group), id);

    if (!member || con__penalty_of(group, member) >= group->node->penalty ||
        con_raft_transfer(group->raft, id) != CON_TAKEN)
        return;
    ch_info(group->env, "group %s: hands over to %s, because %s", group->name, member->address,
            ch_condition(group->env).degraded ? "this machine is degraded" : "a link fails");
    group->hand_over_after = now + HAND_OVER_MS * CH_MS;
    con__group_poke(group);
}

static void name_add(struct con__named *named, const struct con__peer_way *way)
{
    if (named->count < CON_NAMED_MAX)
        named->targets[named->count++] = way->name;
}

void con__penalty_look(struct con_node *node)
{
    ch_time now = ch_now(node->env);
    struct ch_condition machine = ch_condition(node->env);
    const char *cut = NULL;

    node->penalty = (uint32_t)(machine.degraded + machine.lossy) * PENALTY_MACHINE;
    node->missed.count = node->reached.count = 0;
    for (const struct con__peer_way *way = node->peers; way; way = way->hh.next) {
        if (is_missed(way, now))
            name_add(&node->missed, way);
        if (is_fresh(way->asked_at, now) && way->incoming && has_contact(way))
            name_add(&node->reached, way);
        if (is_cut(way, now)) {
            node->penalty++;
            cut = way->target;
        }
    }
    if (cut)
        ch_trouble_ahead(node->env, CUT, "has no contact with %s", cut);
    else
        ch_trouble_over(node->env, CUT);
    if (node->penalty == 0 || now < node->hand_over_after)
        return;
    node->hand_over_after = now + TRIES_EVERY_MS * CH_MS;
    for (size_t i = 0; i < node->group_count; i++)
        hand_over(node->groups[i].group, now);
}
