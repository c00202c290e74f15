/* rounds.c: scans that ask the other owners at the same moment share one message to each, a
 * *round*: SPREAD.md, S8. The first scan lets the ready fibers add their questions, and then makes
 * the calls. A question that its round does not answer is asked alone, by recent.c.
 *
 * Scans come in bursts, because they share messages and timestamps. A combiner (chassis/combine.h)
 * would send the first ones of each burst alone. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "message.h"
#include "server/serving.h"

typedef Strata__Txlayer__V1__RecentManyRequest many_request;
typedef Strata__Txlayer__V1__RecentManyReply many_reply;

enum {
    ROUND_MS = 200,
    ALONE_MS = 3000, /* after a failed round: an owner is silent, or too old to know the call */
};

struct txn__round {
    struct base_arena arena;
    uint64_t map;
    Strata__Txlayer__V1__RecentRequest *requests[TXN__MESSAGE_SCANS_MAX];
    size_t count, refs;
    struct txn__question *calls; /* one for each other owner; NULL: it has no answers */
    bool over;
    struct ch_cond ended;
};

/* Copies what differs between the questions, because a scan may leave before its round is sent. */
static void add(struct txn__round *round, const Strata__Txlayer__V1__RecentRequest *request)
{
    struct base_arena *arena = &round->arena;
    Strata__Txlayer__V1__RecentRequest *copy = TXN__MESSAGE(arena, RecentRequest, recent_request);
    copy->want = request->want;
    copy->name_changed = request->name_changed;
    copy->after = request->after;
    copy->scan = TXN__MESSAGE(arena, ScanRequest, scan_request);
    copy->scan->timestamp = request->scan->timestamp;
    copy->scan->start = ch_data_of(base_bytes_dup(arena, ch_bytes_of(request->scan->start)));
    copy->scan->end = ch_data_of(base_bytes_dup(arena, ch_bytes_of(request->scan->end)));
    copy->scan->descending = request->scan->descending;
    copy->scan->keys_only = request->scan->keys_only;
    copy->scan->limit = request->scan->limit;
    round->requests[round->count++] = copy;
    round->refs++;
}

static CH_WAITS void send_round(struct txn__lane *lane, struct txn__round *round,
                                const struct txn__question *questions, size_t count,
                                ch_time deadline)
{
    struct txn__shard *shard = lane->lead->shard;
    struct base_arena *arena = &round->arena;
    const struct txn__asking asking = { shard->client,
                                        lane->name,
                                        TXN__METHOD(RECENT_MANY),
                                        true,
                                        MIN(deadline, ch_in(shard->env, ROUND_MS * CH_MS)),
                                        arena };
    struct txn__question *calls = BASE_NEW_ARRAY(arena, struct txn__question, count);
    for (size_t i = 0; i < count; i++) {
        many_request *request = TXN__MESSAGE(arena, RecentManyRequest, recent_many_request);
        request->database = ch_data_of(lane->database);
        request->to = txn__target_new(arena, questions[i].shard, round->map);
        request->zone = ch_data_str(shard->zone);
        request->requests = round->requests;
        request->n_requests = round->count;
        calls[i] = (struct txn__question){ questions[i].shard, request };
    }
    if (base_status_drop(txn__ask(&asking, calls, count)) == BASE_OK)
        round->calls = calls;
    else if (!ch_cancelled() && asking.deadline < deadline)
        lane->alone_until = ch_in(shard->env, ALONE_MS * CH_MS);
}

static bool take_answers(const struct txn__round *round, size_t place,
                         struct txn__question *questions, size_t count, struct base_arena *arena)
{
    for (size_t i = 0; i < count; i++) {
        const many_reply *reply = round->calls[i].reply;
        if (place >= reply->n_replies || reply->replies[place]->outcome)
            return false;
        questions[i].reply = ch_proto_copy(&reply->replies[place]->base, arena);
    }
    return true;
}

bool txn__round_ask(struct txn__lane *lane, struct txn__question *questions, size_t count,
                    ch_time deadline, struct base_arena *arena)
{
    struct ch_env *env = lane->lead->env;
    if (!count || ch_now(env) < lane->alone_until)
        return false;
    const Strata__Txlayer__V1__RecentRequest *request = questions[0].request;
    struct txn__round *round = lane->round;
    if (!round || round->map != request->scan->to->map || round->count == TXN__MESSAGE_SCANS_MAX) {
        round = lane->round = base_calloc(1, sizeof(*round));
        round->map = request->scan->to->map;
    }
    size_t place = round->count;
    add(round, request);
    if (place == 0) {
        ch_yield();
        lane->round = lane->round == round ? NULL : lane->round;
        if (round->count > 1)
            send_round(lane, round, questions, count, deadline);
        round->over = true;
        ch_cond_broadcast(&round->ended);
    }
    for (enum ch_outcome outcome = CH_OK; !round->over && outcome == CH_OK;)
        outcome = CH_TRACE_WAIT("the other shards", ch_cond_wait(&round->ended, deadline));
    bool answered = round->calls && take_answers(round, place, questions, count, arena);
    if (round->count > 1)
        ch_sim_probe(env, answered ? "txlayer question answered in a round"
                                   : "txlayer question asked again alone");
    if (--round->refs == 0) {
        base_arena_free(&round->arena);
        free(round);
    }
    return answered;
}

struct base_status txn__round_answer(struct txn__lead *lead, const many_request *request,
                                     ch_time deadline, struct base_arena *arena, many_reply *reply)
{
    if (!request->to || request->n_requests > TXN__MESSAGE_SCANS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "the message needs a target, and may have up to %d requests",
                                TXN__MESSAGE_SCANS_MAX);
    reply->replies = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__RecentReply *, request->n_requests);
    for (size_t i = 0; i < request->n_requests; i++) {
        Strata__Txlayer__V1__RecentRequest *one = request->requests[i];
        if (!one->scan || !one->scan->timestamp)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "request %zu needs a scan with a timestamp", i);
        one->scan->database = request->database;
        one->scan->to = request->to;
        one->zone = request->zone;
        Strata__Txlayer__V1__RecentReply *answer = TXN__MESSAGE(arena, RecentReply, recent_reply);
        struct base_status status = txn__recent_answer(lead, one, true, deadline, arena, answer);
        if (base_failed(status))
            answer->outcome = txn__outcome_of(arena, status);
        reply->replies[reply->n_replies++] = answer;
    }
    return BASE_STATUS_OK;
}
