/* group_member.c: the members of a group: looking at them, adding, removing, handing leadership
 * over.
 *
 * A change is a wish that may need several configurations. wish_step computes the next one from
 * the present one alone. So if a leader dies halfway, the next leader that is asked goes on
 * from there. Asking twice does no harm.
 *
 * Invariants
 * 1. A member becomes a voter only when the algorithm finds that it has caught up
 *    (CON_NOT_CAUGHT_UP). Until then it is a learner, and the wish waits.
 * 2. A change is refused if too few members would answer afterwards to commit anything, because
 *    the group could not even undo it. The error names the silent members.
 * 3. When a member becomes a voter, all others with the same target leave in the same step.
 *    They are the same member before it lost its disk. But none of them leaves while it is
 *    heard. */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/log.h"
#include "group_int.h"
#include "node_int.h"

/* One learner is promoted at a time, and it may never catch up. After so long the next one that
 * asks has its turn. */
#define PROMOTE_TIME (3 * CH_S)

/* ---- looking ---- */

/* Milliseconds since a member was last heard; -1: not known. */
static int64_t heard_ms(const struct con__group *group, uint64_t id)
{
    uint64_t match;
    int64_t heard;

    if (id == group->store.member)
        return 0;
    if (!con__group_progress(group, id, &match, &heard))
        return -1;
    return (ch_now(group->env) - heard) / CH_MS;
}

void con__group_look(struct con_log *log, struct con_log_view *view)
{
    struct con__group *group = con__group_of(log);
    struct con_raft_status status = con_raft_status(group->raft);

    *view = (struct con_log_view){ .id = status.id,
                                   .term = status.term,
                                   .commit = status.commit,
                                   .applied = group->applied,
                                   .last = status.last,
                                   .joint =
                                       status.config->joint || status.config->index > status.commit,
                                   .removed = group->removed,
                                   .replaced = group->replaced,
                                   .count = status.config->count };
    for (size_t i = 0; i < view->count; i++) {
        struct con_log_member *member = &view->members[i];
        int64_t heard;

        member->member = status.config->members[i];
        member->leads = member->member.id == status.leader;
        member->self = member->member.id == status.id;
        member->penalty = con__penalty_of(group, &member->member);
        member->heard_ms = status.role == CON_LEADER ? heard_ms(group, member->member.id) : -1;
        if (member->member.id == status.id)
            member->match = status.persisted;
        else if (!con__group_progress(group, member->member.id, &member->match, &heard))
            member->match = 0;
    }
}

/* ---- wishes ---- */

enum wish_kind { WISH_LEARNER, WISH_VOTER, WISH_GONE };
struct wish {
    enum wish_kind kind;
    struct con_member member; /* GONE: its id */
    uint64_t since;           /* it was a member at this index; 0: it was none */
    uint64_t leaving;         /* VOTER: the member that goes when this one gets its vote, or 0 */
};
enum step { STEP_DONE, STEP_CHANGE, STEP_FULL, STEP_REMOVED };

static void same_target_remove(struct con_config *config, const struct con_member *stays)
{
    for (uint32_t i = config->count; i > 0; i--) {
        const struct con_member *member = &config->members[i - 1];

        if (member->id != stays->id && strcmp(member->address, stays->address) == 0)
            (void)con_config_remove(config, member->id);
    }
}

/* The configuration to go to next. */
static enum step wish_step(const struct con_config *now, const struct wish *wish,
                           struct con_config *next)
{
    const struct con_member *known = con_config_member(now, wish->member.id);
    struct con_member member;

    *next = *now;
    if (wish->kind == WISH_GONE)
        return con_config_remove(next, wish->member.id) ? STEP_CHANGE : STEP_DONE;
    if (!known && wish->since > 0 && wish->since < now->index)
        return STEP_REMOVED;                       /* removed on purpose: `now` is committed */
    if (!known && now->count == CON_MEMBERS_MAX) { /* its former self must make room first */
        same_target_remove(next, &wish->member);
        return next->count < now->count ? STEP_CHANGE : STEP_FULL;
    }
    member = known ? *known : wish->member;
    if (!known)
        member.voter = member.voter_old = false;
    if (!known || strcmp(known->address, wish->member.address) != 0) {
        memcpy(member.address, wish->member.address, sizeof(member.address));
        return con_config_put(next, &member) ? STEP_CHANGE : STEP_FULL;
    }
    if (wish->kind == WISH_LEARNER || known->voter)
        return STEP_DONE;
    member.voter = true;
    same_target_remove(next, &member);
    (void)con_config_remove(next, wish->leaving);
    return con_config_put(next, &member) ? STEP_CHANGE : STEP_FULL;
}

/* Fills in our own address. A group that began alone does not have it. */
static void own_address(const struct con__group *group, struct con_config *next)
{
    for (uint32_t i = 0; i < next->count && *group->self; i++)
        if (next->members[i].id == group->store.member)
            memcpy(next->members[i].address, group->self, sizeof(group->self));
}

/* The error that names the members whose silence is in the way. */
static struct base_status would_stop(const struct con__group *group, const struct con_config *next)
{
    size_t len = 0, voters = 0;
    char names[2048] = "";

    for (uint32_t i = 0; i < next->count; i++) {
        const struct con_member *member = &next->members[i];

        voters += member->voter;
        if (!member->voter || con_raft_heard(group->raft, member->id) || len >= sizeof(names))
            continue;
        len += (size_t)snprintf(names + len, sizeof(names) - len,
                                "%smember %016" PRIx64 " at %s (%s, silent for %" PRId64 " ms)",
                                len ? ", " : "", member->id, member->address,
                                member->witness ? "a witness" : "a voter",
                                heard_ms(group, member->id));
    }
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "the group could commit nothing after this change: it would have %zu "
                            "voters, of which %zu must answer (and not only witnesses), but "
                            "these are silent: %s",
                            voters, voters / 2 + 1, names);
}

/* Makes one step if that is possible now. Fails only if it will never be. */
static struct base_status step_try(struct con__group *group, const struct con_config *next)
{
    uint64_t index;

    switch (con_raft_change(group->raft, next, &index)) {
    case CON_NOT_LEADER:
        return con__group_not_leader(group);
    case CON_BAD_CONFIG:
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "after this change no member could lead the group, or one would "
                                "have no address");
    case CON_SILENT:
        return would_stop(group, next);
    default: /* taken, or not possible now: the caller looks again */
        con__group_poke(group);
        return BASE_STATUS_OK;
    }
}

/* Waits until `wish` is fulfilled and committed. */
static CH_WAITS struct base_status wish_grant(struct con__group *group, const struct wish *wish,
                                              ch_time deadline)
{
    for (;;) {
        struct con_raft_status status = con_raft_status(group->raft);
        bool settled = !status.config->joint && status.config->index <= status.commit;
        ch_time look = ch_in(group->env, CON_LOOK_MS * CH_MS);
        struct base_status tried = BASE_STATUS_OK;
        struct con_config next;
        enum ch_outcome outcome;

        switch (settled ? wish_step(status.config, wish, &next) : STEP_CHANGE) {
        case STEP_DONE:
            return BASE_STATUS_OK;
        case STEP_FULL:
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "the group has %d members already",
                                    CON_MEMBERS_MAX);
        case STEP_REMOVED:
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "member %016" PRIx64 " was removed from the group. "
                                    "To bring it back, start it with an empty directory",
                                    wish->member.id);
        case STEP_CHANGE:
            break;
        }
        if (base_failed(group->failure) || group->closing || status.role != CON_LEADER)
            return con__group_not_leader(group);
        if (settled) {
            own_address(group, &next);
            tried = step_try(group, &next);
        }
        if (base_failed(tried))
            return tried;
        outcome = ch_cond_wait(&group->changed, look < deadline ? look : deadline);
        if (outcome == CH_CANCELLED || ch_now(group->env) >= deadline)
            return ch_outcome_status(outcome == CH_CANCELLED ? outcome : CH_TIMEOUT,
                                     "change of the group's members (it may still happen)");
    }
}

/* Refuses a member whose target belongs to another member that is alive. If that one is silent,
 * it may be the same member before it lost its disk. */
static struct base_status target_check(const struct con__group *group,
                                       const struct con_member *wish)
{
    const struct con_config *config = con__group_config(group);
    size_t len = strnlen(wish->address, sizeof(wish->address));

    if (wish->id == 0 || len == 0 || len == sizeof(wish->address))
        return base_status_make(BASE_INVALID_ARGUMENT, "a member needs an id and a target");
    for (uint32_t i = 0; i < config->count; i++) {
        const struct con_member *member = &config->members[i];
        int64_t silent = heard_ms(group, member->id);

        if (member->id == wish->id && member->witness != wish->witness)
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "a witness cannot become another kind of member, nor the reverse");
        if (member->id == wish->id || strcmp(member->address, wish->address) != 0)
            continue;
        if (member->id == group->store.member || (silent >= 0 && silent * CH_MS < group->election))
            return base_status_make(BASE_UNAVAILABLE,
                                    "member %016" PRIx64
                                    " at %s is alive, and a target has one member",
                                    member->id, wish->address);
    }
    return BASE_STATUS_OK;
}

struct base_status con__group_add(struct con_log *log, const struct con_member *member,
                                  uint64_t leaving, ch_time deadline)
{
    struct con__group *group = con__group_of(log);
    struct wish wish = { .kind = WISH_VOTER, .member = *member, .leaving = leaving };
    struct base_status status;

    if (!group->node)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "a group opened without a node has one member");
    if (!group->lead_term)
        return con__group_not_leader(group);
    status = target_check(group, member);
    return base_failed(status) ? status : wish_grant(group, &wish, deadline);
}

struct base_status con__group_remove(struct con_log *log, uint64_t member, ch_time deadline)
{
    struct con__group *group = con__group_of(log);
    struct wish wish = { WISH_GONE, { .id = member } };

    if (!group->lead_term)
        return con__group_not_leader(group);
    if (!con_config_member(con__group_config(group), member))
        return base_status_make(BASE_NOT_FOUND, "group %s has no member %016" PRIx64, group->name,
                                member);
    /* A learner never gets the entry that removes it. If it stayed quiet, it would not find out. */
    con_raft_beat(group->raft);
    con__group_pump(group);
    return wish_grant(group, &wish, deadline);
}

/* ---- letting members in ---- */

static void promote_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct con__group *group = arg;
    struct wish wish = { WISH_VOTER, group->promoting };
    struct base_status status = wish_grant(group, &wish, ch_in(group->env, PROMOTE_TIME));

    if (base_failed(status) && status.code != BASE_DEADLINE_EXCEEDED && !group->closing)
        ch_info(group->env, "group %s: member %016" PRIx64 " has not become a voter yet: %s",
                group->name, wish.member.id, base_status_text(&status));
    base_status_free(&status);
    group->promoting.id = 0;
}

static void promote(struct con__group *group, const struct con_member *member)
{
    /* Without a fiber, or while another learner is promoted, the member will ask again. */
    if (!group->promoting.id && base_status_drop(ch_gate_spawn(&group->gate, "log promote",
                                                               promote_fiber, group)) == BASE_OK)
        group->promoting = *member;
}

/* Index of a committed configuration from which the member is missing; 0: none. Any member can
 * tell, leader or not, because a committed entry stays committed. */
static uint64_t removed_at(const struct con__group *group, uint64_t id, uint64_t since)
{
    const struct con_config *config = con_raft_config_committed(group->raft);

    return since > 0 && config->index > since && !con_config_member(config, id) ? config->index : 0;
}

struct base_status con__group_let_in(struct con__group *group, const struct con_member *member,
                                     bool stay_learner, uint64_t since, ch_time deadline,
                                     uint64_t *gone_at)
{
    struct wish wish = { WISH_LEARNER, *member, since };
    const struct con_member *known;
    struct base_status status;

    *gone_at = removed_at(group, member->id, since);
    if (*gone_at)
        return BASE_STATUS_OK;
    if (!group->lead_term)
        return con__group_not_leader(group);
    status = target_check(group, member);
    if (!base_failed(status))
        status = wish_grant(group, &wish, deadline);
    if (base_failed(status))
        return status;
    known = con_config_member(con__group_config(group), member->id);
    if (!stay_learner && known && !known->voter && group->lead_term)
        promote(group, member);
    return status;
}

/* ---- handing over ---- */

uint64_t con__group_successor(const struct con__group *group, uint64_t least)
{
    const struct con_config *config = con__group_config(group);
    uint64_t best = 0, best_match = 0;
    uint32_t best_penalty = 0;

    for (uint32_t i = 0; i < config->count; i++) {
        const struct con_member *member = &config->members[i];
        uint64_t match;
        int64_t heard;

        if (!member->voter || member->witness || member->id == group->store.member ||
            !con__group_progress(group, member->id, &match, &heard) ||
            ch_now(group->env) - heard > group->election || match < least)
            continue;
        uint32_t penalty = con__penalty_of(group, member);

        if (!best || penalty < best_penalty || (penalty == best_penalty && match > best_match)) {
            best_penalty = penalty;
            best = member->id;
            best_match = match;
        }
    }
    return best;
}

bool con__group_transfer_begin(struct con__group *group, uint64_t least)
{
    uint64_t to = group->lead_term ? con__group_successor(group, least) : 0;

    if (!to || con_raft_transfer(group->raft, to) != CON_TAKEN)
        return false;
    con__group_poke(group);
    return true;
}

struct base_status con__group_transfer(struct con_log *log, uint64_t member, ch_time deadline)
{
    struct con__group *group = con__group_of(log);
    uint64_t to = member ? member : con__group_successor(group, 0);
    struct con_raft_status status;

    if (!group->lead_term)
        return con__group_not_leader(group);
    if (!to)
        return base_status_make(BASE_FAILED_PRECONDITION, "no other member can lead now");
    if (to == group->store.member)
        return BASE_STATUS_OK;
    switch (con_raft_transfer(group->raft, to)) {
    case CON_TAKEN:
        break;
    case CON_BAD_CONFIG:
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "member %016" PRIx64 " cannot lead the group", to);
    default:
        return base_status_make(BASE_UNAVAILABLE, "leadership is being handed over already");
    }
    con__group_poke(group);
    for (;;) {
        status = con_raft_status(group->raft);
        if (base_failed(group->failure))
            return base_status_wrap(base_status_copy(&group->failure), "hand leadership over");
        if (group->closing)
            return ch_outcome_status(CH_CLOSED, "hand leadership over");
        if (status.role != CON_LEADER && status.leader)
            return BASE_STATUS_OK;
        ch_time look = ch_in(group->env, CON_LOOK_MS * CH_MS);
        enum ch_outcome outcome;

        if (status.role == CON_LEADER && !status.transfer)
            return base_status_make(BASE_UNAVAILABLE,
                                    "member %016" PRIx64 " did not take leadership over", to);
        outcome = ch_cond_wait(&group->changed, look < deadline ? look : deadline);
        if (outcome == CH_CANCELLED || ch_now(group->env) >= deadline)
            return ch_outcome_status(outcome == CH_CANCELLED ? outcome : CH_TIMEOUT,
                                     "hand leadership over");
    }
}
