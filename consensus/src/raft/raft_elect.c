/* raft_elect.c: elections and votes (Raft 2014: sections 3.4, 3.6.1, 9.6).
 *
 * A member whose election timer ends first asks whether the others would vote for it
 * (pre-vote). Nothing changes by that. So a member that was cut off does not come back with a
 * term that unseats a good leader. If a quorum would vote for it, it becomes a candidate. It
 * raises its term, votes for itself, makes both durable, and only then asks for votes. */
#include "raft_int.h"

const struct con_member *con__self(const struct con_raft *raft)
{
    const struct con__log *log = &raft->log;
    const struct con_config *newest = con__log_config(log);
    const struct con_member *self = con_config_member(newest, raft->options.id);

    /* The newest configuration removes this member, but may not be committed yet. Perhaps no
     * other member with a state holds the end of the log. So this one can still be elected
     * (section 4.2.2, end). */
    if (!self && newest->index > raft->commit && log->config_count > 1)
        self = con_config_member(newest - 1, raft->options.id);
    return self;
}

bool con__may_stand(const struct con_raft *raft)
{
    const struct con_member *self = con__self(raft);

    return self && (self->voter || self->voter_old) && !raft->chunk_waiting && !raft->chunk_busy &&
           con_raft_config_committed(raft)->index >= raft->removed_at;
}

static void votes_begin(struct con_raft *raft)
{
    raft->vote_count = 1;
    raft->votes[0].id = raft->options.id;
    raft->votes[0].granted = true;
}

static uint64_t granted_by(const struct con_raft *raft, uint64_t id)
{
    /* A candidate's own vote counts only when it is durable. Otherwise a group of one could
     * lead at once, crash, and then vote for another member in the same term. */
    if (id == raft->options.id && raft->role == CON_CANDIDATE && raft->durable_term < raft->term)
        return 0;
    for (size_t i = 0; i < raft->vote_count; i++)
        if (raft->votes[i].id == id)
            return raft->votes[i].granted;
    return 0;
}

static uint64_t not_refused_by(const struct con_raft *raft, uint64_t id)
{
    for (size_t i = 0; i < raft->vote_count; i++)
        if (raft->votes[i].id == id)
            return raft->votes[i].granted;
    return 1;
}

static bool answered(const struct con_raft *raft, uint64_t id)
{
    for (size_t i = 0; i < raft->vote_count; i++)
        if (raft->votes[i].id == id)
            return true;
    return false;
}

/* Asks all voters that have not answered. Requests for votes leave when our own vote is
 * durable. */
static void ask_all(struct con_raft *raft, enum con_message_kind kind, uint64_t term)
{
    const struct con_config *config = con__log_config(&raft->log);

    raft->ask_at = raft->now + raft->options.heartbeat_ns;
    for (uint32_t i = 0; i < config->count; i++) {
        const struct con_member *member = &config->members[i];
        struct con_message *message;

        if (answered(raft, member->id) || !(member->voter || member->voter_old))
            continue;
        message =
            con__say(raft, kind, member->id, kind == CON_VOTE && raft->durable_term < raft->term);
        message->term = term;
        message->index = raft->log.last;
        message->log_term = con__log_last_term(&raft->log);
        message->transfer = raft->by_transfer;
    }
}

void con__won_maybe(struct con_raft *raft)
{
    const struct con_config *config = con__log_config(&raft->log);

    if (con__quorum(config, granted_by, raft)) {
        if (raft->role == CON_PRE_CANDIDATE)
            con__campaign(raft, false);
        else
            con__lead(raft);
    } else if (!con__quorum(config, not_refused_by, raft)) {
        con__follow(raft, raft->term, 0); /* lost; the timer starts the next election */
    }
}

/* A lost request costs a heartbeat interval, not an election timeout (3.3: "servers retry").
 * While our own vote is not durable, nobody has been asked yet. */
void con__ask_again(struct con_raft *raft)
{
    if (raft->role == CON_PRE_CANDIDATE)
        ask_all(raft, CON_PRE_VOTE, raft->term + 1);
    else if (raft->durable_term == raft->term)
        ask_all(raft, CON_VOTE, raft->term);
    else
        raft->ask_at = raft->now + raft->options.heartbeat_ns;
}

void con__campaign_pre(struct con_raft *raft)
{
    raft->role = CON_PRE_CANDIDATE;
    raft->stands_since = raft->now;
    raft->role_changed = true;
    raft->leader = 0;
    raft->by_transfer = false;
    con__election_reset(raft);
    votes_begin(raft);
    ask_all(raft, CON_PRE_VOTE, raft->term + 1);
    con__won_maybe(raft);
}

void con__campaign(struct con_raft *raft, bool transfer)
{
    raft->role = CON_CANDIDATE;
    raft->role_changed = true;
    raft->leader = 0;
    raft->by_transfer = transfer;
    raft->term++;
    raft->vote = raft->options.id;
    raft->vote_dirty = true;
    raft->after_queue.count = 0; /* all of them are of older terms */
    con__election_reset(raft);
    votes_begin(raft);
    ask_all(raft, CON_VOTE, raft->term);
    con__won_maybe(raft);
}

/* Whether the candidate's log is at least as up to date as ours. Then it holds all that may be
 * committed (3.6.1). */
static bool up_to_date(const struct con_raft *raft, const struct con_message *message)
{
    uint64_t term = con__log_last_term(&raft->log);

    return message->log_term > term ||
           (message->log_term == term && message->index >= raft->log.last);
}

/* Two members ask for pre-votes, and their logs are equal. If each agreed to the other, both
 * would become candidates in the same term, and neither would win. So the one with the greater
 * id refuses the other. It does so for a heartbeat interval only. If it has not won by then, it
 * may be cut off from members that would vote for the other. */
static bool goes_first(const struct con_raft *raft, const struct con_message *message)
{
    const struct con_member *self = con__self(raft);

    return raft->role == CON_PRE_CANDIDATE &&
           raft->now - raft->stands_since < raft->options.heartbeat_ns &&
           message->term == raft->term + 1 && message->log_term == con__log_last_term(&raft->log) &&
           message->index == raft->log.last && message->from < raft->options.id && self &&
           !self->witness;
}

/* A member has missed the leader before this one did, but lacks entries, as a spare follower does.
 * It cannot win, so this one stands in its place instead of waiting for its own timer. */
static bool stands_instead(const struct con_raft *raft, const struct con_message *message)
{
    return raft->role == CON_FOLLOWER && raft->leader != 0 && !up_to_date(raft, message) &&
           con__may_stand(raft) && !con__self(raft)->witness;
}

/* The message's term is at least ours. */
void con__vote_receive(struct con_raft *raft, const struct con_message *message)
{
    struct con_message *reply;
    bool grant;

    if (message->kind == CON_PRE_VOTE) {
        grant = up_to_date(raft, message) && !goes_first(raft, message) &&
                (message->term > raft->term || raft->vote == message->from ||
                 (raft->vote == 0 && raft->leader == 0));
        reply = con__say(raft, CON_PRE_VOTE_REPLY, message->from, false);
        if (grant)
            reply->term = message->term;
        reply->reject = !grant;
        if (stands_instead(raft, message))
            con__campaign_pre(raft);
        return;
    }
    if (message->term > raft->term)
        con__follow(raft, message->term, 0);
    grant = up_to_date(raft, message) &&
            (raft->vote == message->from || (raft->vote == 0 && raft->leader == 0));
    if (grant && raft->vote == 0) {
        con__follow(raft, raft->term, 0);
        CON_INVARIANT(1, raft->vote == 0, "a member votes for at most one candidate in a term");
        raft->vote = message->from;
        raft->vote_dirty = true;
    }
    con__say(raft, CON_VOTE_REPLY, message->from, true)->reject = !grant;
}

void con__vote_reply_receive(struct con_raft *raft, const struct con_message *message)
{
    const struct con_config *config = con__log_config(&raft->log);
    bool pre = message->kind == CON_PRE_VOTE_REPLY;

    if (message->reject && message->term > raft->term) {
        con__follow(raft, message->term, 0);
        return;
    }
    if (raft->role != (pre ? CON_PRE_CANDIDATE : CON_CANDIDATE))
        return;
    if (!message->reject && message->term != raft->term + (pre ? 1 : 0))
        return; /* of an earlier attempt */
    if (!con_config_member(config, message->from) || answered(raft, message->from) ||
        raft->vote_count == CON_MEMBERS_MAX)
        return;
    raft->votes[raft->vote_count].id = message->from;
    raft->votes[raft->vote_count++].granted = !message->reject;
    con__won_maybe(raft);
}
