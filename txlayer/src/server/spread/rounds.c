/* rounds.c: scans that ask the other owners at the same moment share one message to each, a
 * *round*: SPREAD.md, S8. A question that its round does not answer is asked alone, by recent.c. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "message.h"
#include "server/serving.h"

typedef Strata__Txlayer__V1__RecentRequest request_t;
typedef Strata__Txlayer__V1__RecentManyRequest many_request;
typedef Strata__Txlayer__V1__RecentManyReply many_reply;

enum {
    ROUND_MS = 200,
    ALONE_MS = 3000, /* after a failed round, because an owner may be silent */
};

/* Copies what differs between the questions, because a scan may leave before its round is sent. */
static request_t *copy_of(const request_t *request, struct base_arena *arena)
{
    request_t *copy = TXN__MESSAGE(arena, RecentRequest, recent_request);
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
    return copy;
}

/* Every owner's answer to one question. NULL: an owner has given none. */
static ProtobufCMessage *answers_to(size_t place, const struct txn__question *calls, size_t count,
                                    struct base_arena *arena)
{
    many_reply *answers = TXN__MESSAGE(arena, RecentManyReply, recent_many_reply);
    answers->replies = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__RecentReply *, count);
    for (size_t i = 0; i < count; i++) {
        const many_reply *reply = calls[i].reply;
        if (!reply || place >= reply->n_replies || reply->replies[place]->outcome)
            return NULL;
        answers->replies[answers->n_replies++] = reply->replies[place];
    }
    return &answers->base;
}

/* There is no round for a single question, or if the map has changed since one was made. */
static CH_WAITS struct base_status send_round(void *self, struct ch_combined_message *round)
{
    struct txn__lane *lane = self;
    struct txn__shard *shard = lane->lead->shard;
    struct base_arena *arena = round->arena;
    const txn__map *map = txn__lane_map(lane);
    request_t **requests = (request_t **)round->ops;
    round->results = BASE_NEW_ARRAY(arena, ProtobufCMessage *, round->count);
    round->result_count = round->count;
    for (size_t i = 0; i < round->count; i++) {
        if (round->count == 1 || requests[i]->scan->to->map != map->version)
            return BASE_STATUS_OK;
        requests[i] = copy_of(requests[i], arena);
    }
    size_t own = txn__map_place(map, shard->index), count = map->n_owners - 1;
    struct txn__question *calls = BASE_NEW_ARRAY(arena, struct txn__question, count);
    for (size_t i = 0; i < count; i++) {
        many_request *request = TXN__MESSAGE(arena, RecentManyRequest, recent_many_request);
        calls[i].shard = map->owners[(own + 1 + i) % map->n_owners]->shard;
        calls[i].request = request;
        request->database = ch_data_of(lane->database);
        request->to = txn__target_new(arena, calls[i].shard, map->version);
        request->zone = ch_data_str(shard->zone);
        request->requests = requests;
        request->n_requests = round->count;
    }
    /* While an owner is crowded, every round is slow, and asking alone would add to its work. */
    ch_time until = ch_now(shard->env) < lane->crowded_until
                        ? round->options.deadline
                        : MIN(round->options.deadline, ch_in(shard->env, ROUND_MS * CH_MS));
    const struct txn__asking asking = { shard->client, lane->name, TXN__METHOD(RECENT_MANY),
                                        true,          until,      arena };
    if (base_status_drop(txn__ask(&asking, calls, count)) != BASE_OK && !ch_cancelled() &&
        ch_now(shard->env) < round->options.deadline)
        lane->alone_until = ch_in(shard->env, ALONE_MS * CH_MS);
    for (size_t i = 0; i < round->count; i++) {
        round->results[i] = answers_to(i, calls, count, arena);
        ch_sim_probe(shard->env, round->results[i] ? "txlayer question answered in a round"
                                                   : "txlayer question asked again alone");
    }
    return BASE_STATUS_OK;
}

bool txn__round_ask(struct txn__lane *lane, struct txn__question *questions, size_t count,
                    ch_time deadline, struct base_arena *arena)
{
    static const struct ch_combiner_kind kind = { "the other shards", TXN__MESSAGE_SCANS_MAX,
                                                  .send = send_round, .windowless = true };
    if (!count || ch_now(lane->lead->env) < lane->alone_until)
        return false;
    if (!lane->rounds.kind)
        ch_combiner_init(&lane->rounds, &kind, lane, lane->lead->env, &lane->lead->gate);
    struct ch_combined call = { (void *)questions[0].request, .deadline = deadline,
                                .arena = arena };
    if (base_status_drop(ch_combine(&lane->rounds, &call)) != BASE_OK || !call.result)
        return false;
    for (size_t i = 0; i < count; i++)
        questions[i].reply = ((const many_reply *)call.result)->replies[i];
    return true;
}

void txn__round_note_load(struct txn__lane *lane, const struct txn__question *answered,
                          size_t count)
{
    lane->crowded_until = 0;
    for (size_t i = 0; i < count; i++)
        if (((const Strata__Txlayer__V1__RecentReply *)answered[i].reply)->crowded)
            lane->crowded_until = ch_in(lane->lead->env, CH_CROWDED_SILENCE_MS * CH_MS);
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
