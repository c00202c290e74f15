/* resolver.c: a leader's fiber that finishes attempts whose client is gone, and forgets those that
 * no shard can ask for any more: SPREAD.md, P3 and P6. */
#include "chassis/sim.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"
#include "server/lanes.h"
#include "txlayer/plan.h"

enum {
    LOOK_MS = 200,
    IDLE_MS = 1000,
    ASK_MS = 1500,
    AT_ONCE_MAX = 128,
    FORGET_EVERY_MS = 2000,
};

/* ---- finishing ---- */

struct overdue {
    struct txn__lane *lane;
    txn__attempt *attempt;
    struct base_status status;
};

static void run_overdue(void *arg)
{
    CH_FIBER_ENTRY();
    struct overdue *overdue = arg;
    struct txn__lead *lead = overdue->lane->lead;
    overdue->status = txn__attempt_finish(lead->shard->client, overdue->lane->name,
                                          overdue->attempt, ch_in(lead->env, ASK_MS * CH_MS));
    ch_count(lead->shard->metrics->resolved, !base_failed(overdue->status));
    ch_sim_probe(lead->env, "txlayer attempt overdue");
}

/* The one that has been overdue for longest, or NULL. */
static struct txn__claim *most_overdue(const struct txn__lead *lead, ch_time now)
{
    struct txn__claim *most = NULL;
    for (struct txn__lane *lane = lead->lanes; lane; lane = lane->hh.next)
        for (struct txn__claim *at = TAILQ_FIRST(&lane->claims); at; at = TAILQ_NEXT(at, link))
            if (at->state == TXN__CLAIM_PREPARED && at->overdue < (most ? most->overdue : now))
                most = at;
    return most;
}

/* Each one's next turn comes after the others'. */
static size_t find_overdue(struct txn__lead *lead, struct base_arena *arena, struct overdue *found)
{
    ch_time now = ch_now(lead->env);
    size_t count = 0;
    for (struct txn__claim *at; count < AT_ONCE_MAX && (at = most_overdue(lead, now)); count++) {
        at->overdue = now;
        found[count].lane = at->lane;
        found[count].attempt = (txn__attempt *)ch_proto_copy(&at->op->attempt->base, arena);
    }
    return count;
}

static CH_WAITS void finish_overdue(struct txn__lead *lead, struct base_arena *arena)
{
    struct overdue found[AT_ONCE_MAX];
    size_t count = find_overdue(lead, arena, found), stuck = 0;
    ch_gather_each("txn shards", run_overdue, found, count, sizeof(*found));
    for (size_t i = 0; i < count; i++) {
        if (base_failed(found[i].status) && !stuck++)
            ch_trouble_because(
                lead->env, lead->resolving, found[i].status.reason,
                "a commit in database %s holds its keys until another shard answers: %s",
                found[i].lane->name, base_status_text(&found[i].status));
        base_status_free(&found[i].status);
    }
    if (!stuck)
        ch_trouble_over(lead->env, lead->resolving);
}

/* ---- forgetting ---- */

typedef Strata__Txlayer__V1__ListPreparedReply list_t;

/* Returns the answers by shard. */
static CH_WAITS list_t **ask_partners(struct txn__shard *shard, struct base_arena *arena)
{
    struct txn__asking asking = { shard->client, "", TXN__METHOD(LIST_PREPARED),
                                  .deadline = ch_in(shard->env, ASK_MS * CH_MS), .arena = arena };
    struct txn__question *questions =
        BASE_NEW_ARRAY(arena, struct txn__question, TXN_PLAN_SHARDS_MAX);
    list_t **lists = BASE_NEW_ARRAY(arena, list_t *, TXN_PLAN_SHARDS_MAX);
    bool partner[TXN_PLAN_SHARDS_MAX] = { 0 };
    size_t count = 0;
    for (const struct txn__committed *at = shard->agreed.committed; at; at = at->hh.next)
        for (size_t i = 0; i < at->shard_count; i++)
            partner[at->shards[i]] = true;
    for (uint32_t other = 0; other < TXN_PLAN_SHARDS_MAX; other++) {
        if (!partner[other] || other == shard->index)
            continue;
        Strata__Txlayer__V1__ListPreparedRequest *request =
            TXN__MESSAGE(arena, ListPreparedRequest, list_prepared_request);
        request->shard = other;
        questions[count++] = (struct txn__question){ other, request };
    }
    base_status_drop(txn__ask(&asking, questions, count)); /* a silent shard's attempts stay */
    for (size_t i = 0; i < count; i++)
        lists[questions[i].shard] = questions[i].reply;
    lists[shard->index] = TXN__MESSAGE(arena, ListPreparedReply, list_prepared_reply);
    return lists;
}

static bool may_be_asked_for(const struct txn__committed *committed, list_t *const *lists)
{
    for (size_t i = 0; i < committed->shard_count; i++) {
        const list_t *list = lists[committed->shards[i]];
        if (!list)
            return true;
        for (size_t a = 0; a < list->n_attempts; a++)
            if (base_bytes_eq(ch_bytes_of(list->attempts[a]),
                              base_bytes(committed->attempt, TXN__ID_BYTES)))
                return true;
    }
    return false;
}

/* The answers say nothing of attempts that happened after the questions. */
static CH_WAITS void forget(struct txn__lead *lead, struct base_arena *arena)
{
    const struct txn__agreed *agreed = &lead->shard->agreed;
    uint64_t index = agreed->index;
    list_t **lists = ask_partners(lead->shard, arena);
    struct base_buf ids = { 0 };
    txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
    for (const struct txn__committed *at = agreed->committed; at && at->index <= index;
         at = at->hh.next)
        if (!may_be_asked_for(at, lists))
            base_buf_put(&ids, at->attempt, TXN__ID_BYTES);
    step.step_case = TXN__STEP(FORGET);
    step.forget = ch_data_of(base_buf_bytes(&ids));
    if (ids.len && !lead->steps.len) /* else the log is stuck, and they would pile up */
        txn__log_step(lead, &step);
    base_buf_free(&ids);
}

static void run_resolver(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    const struct txn__agreed *agreed = &lead->shard->agreed;
    ch_time forgotten = ch_now(lead->env);
    while (
        !lead->closed &&
        ch_sleep_until(lead->env, ch_next_tick(lead->env, (agreed->prepared ? LOOK_MS : IDLE_MS) *
                                                              CH_MS)) != CH_CANCELLED) {
        struct base_arena arena = { 0 };
        if (lead->has_spread)
            finish_overdue(lead, &arena);
        if (agreed->committed && ch_now(lead->env) - forgotten >= FORGET_EVERY_MS * CH_MS) {
            forget(lead, &arena);
            forgotten = ch_now(lead->env);
        }
        base_arena_free(&arena);
    }
    ch_trouble_over(lead->env, lead->resolving);
}

struct base_status txn__resolver_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn resolver", run_resolver, lead);
}
