/* follow.c: how a delegate keeps to the leader: README.md, invariants Z1 to Z4. It asks the leader
 * for one number: up to which entry of the log all is decided that a read must see. Many reads
 * share a question. Then it waits until it has taken the log so far, and answers from its own zone.
 * */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/trace.h"
#include "server/lanes.h"

enum {
    ASK_MS = 500,   /* then there may be another leader */
    PAST_MS = 1000, /* a read at an older timestamp is one of the past */
};

/* `copied`: NULL, or the entry up to which the zone has copied what it had missed. */
static CH_WAITS struct base_status ask(struct txn__lead *lead, struct base_bytes database,
                                       uint64_t at, const uint64_t *copied, ch_time deadline,
                                       uint64_t *timestamp, uint64_t *index)
{
    struct txn__shard *shard = lead->shard;
    const char *leader = con_log_leader(shard->log);
    if (!*leader)
        return base_status_make(BASE_UNAVAILABLE, "shard %u has no leader now", shard->index);
    struct base_arena arena = { 0 };
    Strata__Txlayer__V1__FollowReply *reply;
    Strata__Txlayer__V1__FollowRequest request = STRATA__TXLAYER__V1__FOLLOW_REQUEST__INIT;
    struct ch_call_options options = { .deadline = deadline, .no_retry = true };
    request.shard = shard->index;
    request.database = ch_data_of(database);
    request.timestamp = at;
    request.member = ch_data_str(shard->self);
    request.written = txn__shard_written(shard);
    request.taken = lead->taken;
    request.copied = copied != NULL;
    request.missed = copied ? *copied : 0;
    struct base_status status =
        ch_client_call(ch_client_cache_get(shard->peers, base_bytes_str(leader)),
                       TXN__METHOD(FOLLOW), &request, &options, &arena, (void **)&reply);
    if (!base_failed(status))
        status = txn__outcome_status(reply->outcome);
    if (!base_failed(status)) {
        *timestamp = reply->timestamp;
        *index = reply->index;
    }
    base_arena_free(&arena);
    return base_status_wrap(status, "ask the leader of shard %u", shard->index);
}

static CH_WAITS struct base_status wait_news(struct txn__lead *lead, ch_time deadline,
                                             const char *what)
{
    return ch_outcome_status(
        CH_TRACE_WAIT(lead->follower ? "the shard's leader" : "the leader in another zone",
                      ch_cond_wait(&lead->changed, deadline)),
        what);
}

static CH_WAITS struct base_status wait_taken(struct txn__lead *lead, uint64_t index,
                                              ch_time deadline)
{
    while (lead->taken < index && !lead->closed)
        BASE_TRY(wait_news(lead, deadline, "wait for the shard's log"));
    return lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status ask_for_all(struct txn__lead *lead,
                                               struct txn__following *following, ch_time deadline)
{
    uint64_t number = ++following->begun, timestamp, index;
    ch_time since = ch_now(lead->env);
    ch_time until = since + ASK_MS * CH_MS;
    following->asking = true;
    struct base_status status = ask(lead, following->database, 0, NULL,
                                    until < deadline ? until : deadline, &timestamp, &index);
    following->asking = false;
    if (!base_failed(status)) {
        following->answered = number;
        following->since = since;
        following->timestamp = timestamp;
        following->index = index;
    }
    ch_cond_broadcast(&lead->changed); /* if it failed, another one that waits asks */
    if (status.code == BASE_DEADLINE_EXCEEDED && until < deadline && !ch_cancelled()) {
        base_status_free(&status);
        return BASE_STATUS_OK; /* the caller asks again */
    }
    return status;
}

struct base_status txn__follow_now(struct txn__lead *lead, struct txn__following *following,
                                   ch_time deadline, uint64_t *timestamp)
{
    uint64_t wanted = following->begun + 1; /* a question that is under way may be too old */
    while (following->answered < wanted) {
        if (lead->closed)
            return txn__lead_gone(lead);
        BASE_TRY(following->asking ? wait_news(lead, deadline, "wait for the shard's leader")
                                   : ask_for_all(lead, following, deadline));
    }
    uint64_t found = *timestamp = following->timestamp;
    BASE_TRY(wait_taken(lead, following->index, deadline));
    if (following->decided < found)
        following->decided = found;
    return BASE_STATUS_OK;
}

struct base_status txn__follow_at(struct txn__lead *lead, struct txn__following *following,
                                  uint64_t timestamp, ch_time deadline)
{
    uint64_t index, now;
    if (!following->database.len && following->decided < lead->shard->closed)
        following->decided = lead->shard->closed;
    if (timestamp <= following->decided)
        return BASE_STATUS_OK;
    /* For the past, one question is enough for many reads. A follower always tries that first,
     * because a question for each read would not relieve the leader. */
    if (lead->follower || timestamp + PAST_MS * 1000 < txn__lead_now(lead))
        BASE_TRY(txn__follow_now(lead, following, deadline, &now));
    if (timestamp <= following->decided)
        return BASE_STATUS_OK;
    BASE_TRY(ask(lead, following->database, timestamp, NULL, deadline, &timestamp, &index));
    BASE_TRY(wait_taken(lead, index, deadline));
    if (following->decided < timestamp)
        following->decided = timestamp;
    return BASE_STATUS_OK;
}

struct base_status txn__follow_confirm(struct txn__lead *lead, ch_time deadline)
{
    uint64_t timestamp;
    if (lead->following.answered &&
        ch_now(lead->env) - lead->following.since < TXN__FRESH_MS * CH_MS)
        return wait_taken(lead, lead->following.index, deadline);
    return txn__follow_now(lead, &lead->following, deadline, &timestamp);
}

struct base_status txn__follow_copied(struct txn__lead *lead, uint64_t missed, ch_time deadline)
{
    uint64_t timestamp, index;
    return ask(lead, BASE_BYTES_EMPTY, 0, &missed, deadline, &timestamp, &index);
}
