/* group_join.c: how a member joins its group. It founds the group, or it asks to be let in
 * until a configuration names it.
 *
 * Invariants
 * 1. A member founds a group only if it was told to, its log is empty, and no peer that answers
 *    knows the group. Peers that do not answer for CON_FOUND_MS have no say, because they may
 *    not run yet when a cell begins. So the owner must set `found` only once.
 * 2. A member that a committed configuration named, and a later one does not, was removed on
 *    purpose. (A member that lost its disk has another id.) It stops asking, even before it
 *    hears that the later one is committed. A request carries the index of the first one. So
 *    any member that knows the later one can say so, and the leader does not let the removed
 *    member in again.
 * 3. A removed member finds out. A member that hears no leader for an election timeout asks all
 *    members it knows, in turn. It stops when it hears a leader, or when one of them says that
 *    it was removed. In that case it logs this once and starts no more elections.
 * 4. Members of different generations (consensus/recover.h) take no message from each other, and
 *    believe nothing that the other says of removals. The one of the earlier generation stops.
 *
 * A member whose target changed asks in the same way. A leader changes its own target by
 * itself. */
#include <inttypes.h>
#include <stdio.h>

#include "base/backoff.h"
#include "chassis/event.h"
#include "chassis/rpc_client.h"
#include "group_int.h"
#include "node_int.h"

#define METHOD(NAME) \
    &strata__consensus__v1__consensus__service.methods[STRATA__CONSENSUS__V1__CONSENSUS__##NAME]

enum { ASK_MS = 2000, SETTLED_LOOK_MS = 60000 };

/* ---- founding ---- */

enum answer { GROUP_IS_THERE, GROUP_IS_NOT, NO_ANSWER };

static CH_WAITS enum answer peer_ask(struct con__group *group, const char *target)
{
    struct con__peer_way *way = con__node_peer(group->node, target);
    struct ch_call_options options = { .deadline = ch_in(group->env, CON_FOUND_MS * CH_MS),
                                       .no_retry = true };
    CON_PB(GetGroupRequest) request;
    CON_PB(GetGroupReply) *reply = NULL;
    enum answer answer = NO_ANSWER;
    struct base_arena arena = { 0 };
    enum base_code code;

    if (!way)
        return NO_ANSWER;
    strata__consensus__v1__get_group_request__init(&request);
    request.group = ch_data_str(group->name);
    code = base_status_drop(ch_client_call(way->client, METHOD(GET_GROUP), &request, &options,
                                           &arena, (void **)&reply));
    if (code == BASE_OK)
        answer = reply->n_members > 0 ? GROUP_IS_THERE : GROUP_IS_NOT;
    else if (code == BASE_NOT_FOUND)
        answer = GROUP_IS_NOT;
    base_arena_free(&arena);
    return answer;
}

/* Invariant 1. False: the group exists, or we are cancelled. */
static CH_WAITS bool may_found(struct con__group *group)
{
    ch_time until = ch_in(group->env, CON_FOUND_MS * CH_MS);
    size_t silent;

    do {
        silent = 0;
        for (size_t i = 0; i < group->peer_count; i++) {
            enum answer answer = strcmp(group->peers[i], group->self) == 0
                                     ? GROUP_IS_NOT
                                     : peer_ask(group, group->peers[i]);

            if (answer == GROUP_IS_THERE || ch_cancelled())
                return false;
            silent += answer == NO_ANSWER;
        }
        if (silent > 0 &&
            ch_sleep_until(group->env, ch_in(group->env, CON_JOIN_MS * CH_MS)) == CH_CANCELLED)
            return false;
    } while (silent > 0 && ch_now(group->env) < until);
    return true;
}

static CH_WAITS void found(struct con__group *group)
{
    struct con_raft_status status = con_raft_status(group->raft);
    struct base_status begun;

    group->found = false;
    if (status.last > 0 || status.config->count > 0 || !may_found(group))
        return;
    status = con_raft_status(group->raft);
    if (status.last > 0 || status.config->count > 0) /* it was let in while it asked */
        return;
    begun = con__group_begin(group);
    if (base_failed(begun)) {
        if (group->closing)
            base_status_free(&begun);
        else
            con__group_fail(group, begun);
        return;
    }
    con_raft_campaign(group->raft);
    con__group_poke(group);
}

void con__group_found(struct con_log *log)
{
    struct con__group *group = con__group_of(log);

    group->found = true;
    ch_cond_broadcast(&group->changed);
}

/* ---- being let in ---- */

void con__group_introduce(struct con_log *log, const char *leader)
{
    struct con__group *group = con__group_of(log);

    if (con_raft_status(group->raft).leader)
        return;
    snprintf(group->introduced, sizeof(group->introduced), "%s", leader);
    ch_cond_broadcast(&group->changed);
}

static bool settled(const struct con__group *group)
{
    const struct con_config *config = con__group_config(group);
    const struct con_member *self = con_config_member(config, group->store.member);

    if (!self)
        return group->removed || (group->member_since && config->index > group->member_since);
    if (!self->voter && self->voter_old)
        return true; /* on its way out */
    return (self->voter || group->learner) && strcmp(self->address, group->self) == 0;
}

void con__group_removed(struct con__group *group, uint64_t index)
{
    con_raft_removed(group->raft, index);
    if (group->removed)
        return;
    group->removed = true;
    group->metrics.removed->value = 1;
    ch_warn(group->env,
            "group %s: member %016" PRIx64
            " was removed from the group, by the configuration at index %" PRIu64
            ". To bring it back, start it with an empty directory",
            group->name, group->store.member, index);
    ch_cond_broadcast(&group->changed);
}

bool con__group_is_foreign(const struct con__group *group, uint64_t term)
{
    uint64_t own = con_raft_status(group->raft).term;

    return own && term && con_generation(own) != con_generation(term);
}

void con__group_replaced(struct con_log *log, uint64_t term)
{
    struct con__group *group = con__group_of(log);

    if (!con__group_is_foreign(group, term) || term < con_raft_status(group->raft).term ||
        group->replaced)
        return;
    group->replaced = group->removed = true;
    group->metrics.removed->value = 1;
    con_raft_removed(group->raft, UINT64_MAX);
    ch_event(group->env, CH_LOG_ERROR,
             "group %s was recovered without this member, and refuses it. Its log must be wiped "
             "before it can join",
             group->name);
    ch_cond_broadcast(&group->changed);
    con__group_poke(group);
}

/* The index of a surely committed configuration with this member. After a restart only the
 * configuration before the last change is known to be committed. */
static uint64_t member_since(const struct con__group *group)
{
    const struct con_config *config = con_raft_config_committed(group->raft);

    return con_config_member(config, group->store.member) ? config->index : group->member_since;
}

static CH_WAITS bool join_ask(struct con__group *group, const char *target)
{
    struct con__peer_way *way = con__node_peer(group->node, target);
    struct ch_call_options options = { .deadline = ch_in(group->env, ASK_MS * CH_MS),
                                       .no_retry = true };
    CON_PB(JoinRequest) request;
    CON_PB(JoinReply) *reply = NULL;
    struct base_arena arena = { 0 };
    struct base_status status;
    bool taken;

    if (!way)
        return false;
    strata__consensus__v1__join_request__init(&request);
    request.group = ch_data_str(group->name);
    request.id = group->store.member;
    request.target = ch_data_str(group->self);
    request.witness = group->witness;
    request.stay_learner = group->learner;
    request.member_since = member_since(group);
    request.term = con_raft_status(group->raft).term;
    status = ch_client_call(way->client, METHOD(JOIN), &request, &options, &arena, (void **)&reply);
    snprintf(group->leader_hint, sizeof(group->leader_hint), "%s",
             status.leader ? status.leader : "");
    taken = !base_failed(status);
    if (taken && con__group_is_foreign(group, reply->term)) {
        con__group_replaced(&group->base, reply->term);
    } else if (taken && reply->removed_at > request.member_since && request.member_since > 0) {
        con__group_removed(group, reply->removed_at);
        con__group_poke(group);
    }
    if (!taken)
        ch_debug(group->env, "group %s: join by %s: %s", group->name, target,
                 base_status_text(&status));
    base_status_free(&status);
    base_arena_free(&arena);
    return taken;
}

struct asking {
    size_t peer, others; /* others: how many there are to ask in turn */
    bool leader_next;
    ch_time alone_since; /* since when it knows no leader; 0: it knows one */
};

/* The next one to ask. The leader, when it is known, alternates with the peers and members, in
 * turn. */
static const char *next_target(const struct con__group *group, struct asking *asking)
{
    const char *leader = con__group_leader(&group->base);
    const struct con_config *config = con__group_config(group);
    size_t count = group->peer_count + config->count;

    asking->others = count;
    asking->leader_next = !asking->leader_next;
    if (!asking->leader_next && *leader && strcmp(leader, group->self) != 0)
        return leader;
    for (size_t i = 0; i < count; i++) {
        size_t at = asking->peer++ % count;
        const char *peer = at < group->peer_count ? group->peers[at]
                                                  : config->members[at - group->peer_count].address;

        if (strcmp(peer, group->self) != 0)
            return peer;
    }
    return NULL;
}

/* The leader's own target changed. */
static CH_WAITS void own_target_change(struct con__group *group)
{
    struct con_member self = { .id = group->store.member, .voter = true };

    snprintf(self.address, sizeof(self.address), "%s", group->self);
    base_status_drop(con__group_add(&group->base, &self, 0, ch_in(group->env, ASK_MS * CH_MS)));
}

/* When to ask although this member is in the configuration: when it has heard no leader for an
 * election timeout. */
static ch_time doubts_at(const struct con__group *group, struct asking *asking)
{
    if (group->removed || con_raft_status(group->raft).leader)
        asking->alone_since = 0;
    else if (asking->alone_since == 0)
        asking->alone_since = ch_now(group->env);
    return asking->alone_since ? asking->alone_since + group->election : CH_NEVER;
}

/* Waits until something changes, or for `most`. The caller looks again in any case. */
static CH_WAITS void changed_wait(struct con__group *group, ch_time most)
{
    (void)!ch_cond_wait(&group->changed, ch_in(group->env, most));
}

/* `pause` is for a round in which all were asked. Some of them may not exist. */
static ch_time rest(const struct con__group *group, ch_time pause, const struct asking *asking)
{
    if (asking->others > 1)
        pause /= (ch_time)asking->others;
    return pause / 2 + (ch_time)ch_random_below(group->env, (uint64_t)pause);
}

void con__join_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct con__group *group = arg;
    ch_time pause = CON_JOIN_MS * CH_MS;
    struct asking asking = { .peer = 0 };

    while (!ch_cancelled() && !group->closing && !base_failed(group->failure)) {
        if (group->found) {
            found(group);
            continue;
        }
        char target[CON_ADDRESS_MAX] = "";
        const char *next;
        ch_time doubts = doubts_at(group, &asking), now = ch_now(group->env);

        if (group->removed || (settled(group) && now < doubts)) {
            pause = CON_JOIN_MS * CH_MS;
            changed_wait(group, doubts < now + SETTLED_LOOK_MS * CH_MS ? doubts - now
                                                                       : SETTLED_LOOK_MS * CH_MS);
            continue;
        }
        next = *group->introduced ? group->introduced : next_target(group, &asking);
        if (next)
            snprintf(target, sizeof(target), "%s", next);
        *group->introduced = '\0';
        if (group->lead_term)
            own_target_change(group);
        else if (*target && join_ask(group, target))
            pause = CON_JOIN_MS_MAX * CH_MS; /* becoming a voter takes time */
        changed_wait(group, *group->leader_hint && asking.leader_next
                                ? CON_JOIN_MS * CH_MS / 5
                                : rest(group, pause, &asking));
        if (!asking.others || asking.peer % asking.others == 0)
            pause = base_backoff(pause, CON_JOIN_MS_MAX * CH_MS, 1);
    }
}
