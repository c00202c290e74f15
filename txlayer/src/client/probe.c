/* probe.c: whether this client reaches the leaders of the shards.
 *
 * It asks a few txservers which leaders they follow, and then asks those leaders the same. A shard
 * is reached when its leader names itself. A shard for which nobody names a leader is lost for all
 * clients alike, and does not count against this one. The questions wake no quiescent group. */
#include "client_int.h"
#include "strata/txlayer/v1/placement.strata.h"
#include "txlayer/plan.h"

enum {
    FIRST_QUESTIONS = 3, /* because one server may be silent, or cut off from the leaders */
    QUESTIONS_MAX = FIRST_QUESTIONS + 16,
};

struct question {
    struct probe *probe;
    struct base_bytes target; /* empty: any txserver */
    bool answered;
};

struct probe {
    struct txn_client *client;
    ch_time deadline;
    struct base_arena arena;
    struct ch_gather gather;
    struct question questions[QUESTIONS_MAX];
    size_t question_count;
    bool sampled; /* there are more leaders than questions */
    size_t reached_count;
    struct {
        bool reached;
        uint32_t leaders; /* a bit for the question to each server that was named as its leader */
    } shards[TXN_PLAN_SHARDS_MAX];
};

static void question_run(void *arg);

/* The probe has circuit breakers of its own. A cancelled question counts as a success there, and
 * would send real requests back to a silent server. */
static struct ch_client *server_at(struct txn_client *client, struct base_bytes target)
{
    struct ch_client *shared = txn__server_at(client->leaders, target);
    const char *zone;
    if (target.len)
        return shared;
    if (!client->probed) {
        struct ch_naming *naming = txn__naming_of(client->leaders, &zone);
        struct ch_client_options options = { .resolver = ch_naming_resolver(naming) };
        client->probed = ch_client_new(client->env, ch_client_target(shared), &options);
    }
    return client->probed;
}

/* Returns the question's bit, or 0 if there is no room for it. */
static CH_WAITS uint32_t ask_once(struct probe *probe, struct base_bytes target)
{
    size_t at = target.len ? 0 : probe->question_count;
    while (at < probe->question_count && !base_bytes_eq(probe->questions[at].target, target))
        at++;
    if (at == QUESTIONS_MAX) {
        probe->sampled = true;
        return 0;
    }
    if (at == probe->question_count) {
        probe->questions[probe->question_count++] = (struct question){ probe, target };
        ch_gather_add(&probe->gather, question_run, &probe->questions[at]);
    }
    return 1U << at;
}

static void question_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct question *question = arg;
    struct probe *probe = question->probe;
    const struct ch_method *method = &strata__txlayer__v1__placement__service
                                          .methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS];
    struct ch_call_options options = { probe->deadline, .no_retry = true, .critical = true };
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    Strata__Txlayer__V1__ListShardsReply *reply;
    struct ch_client *server = server_at(probe->client, question->target);
    if (base_status_drop(ch_client_call(server, method, &request, &options, &probe->arena,
                                        (void **)&reply)) != BASE_OK)
        return;
    question->answered = true;
    for (size_t i = 0; i < reply->n_kept; i++) {
        struct base_bytes leader = ch_bytes_of(reply->kept[i]->leader);
        uint32_t shard = reply->kept[i]->shard;
        if (!leader.len || shard >= TXN_PLAN_SHARDS_MAX || probe->shards[shard].reached)
            continue;
        if (base_bytes_eq(leader, question->target)) {
            probe->shards[shard].reached = true;
            probe->reached_count++;
        } else {
            uint32_t bit = ask_once(probe, leader);
            probe->shards[shard].leaders |= bit;
        }
    }
    if (probe->reached_count > 0 && probe->reached_count == reply->shards)
        ch_gate_cancel(&probe->gather.gate); /* a silent server that leads nothing is not awaited */
}

/* Counts the shards that have a leader which does not answer. */
static size_t count_unreached(const struct probe *probe)
{
    uint32_t silent = 0;
    size_t count = 0;
    for (size_t i = 0; i < probe->question_count; i++)
        silent |= probe->questions[i].answered ? 0 : 1U << i;
    for (size_t i = 0; i < TXN_PLAN_SHARDS_MAX; i++)
        count += !probe->shards[i].reached && (probe->shards[i].leaders & silent);
    return count;
}

const char *txn_client_probe(void *client, ch_time deadline)
{
    struct probe probe = { .client = client, .deadline = deadline };
    ch_gather_init(&probe.gather, "txn probe");
    for (int i = 0; i < FIRST_QUESTIONS; i++)
        ask_once(&probe, BASE_BYTES_EMPTY);
    ch_gather_wait(&probe.gather);
    base_arena_free(&probe.arena);
    if (probe.reached_count == 0)
        return "no shard's leader can be reached";
    /* One silent leader would be in some samples and not in others, and the result would flap. */
    size_t tolerated = probe.sampled ? probe.reached_count : 0;
    return count_unreached(&probe) > tolerated ? "the leader of a shard cannot be reached" : NULL;
}
