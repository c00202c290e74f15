/* claims.c: a shard's part in attempts: SPREAD.md, P2 to P5. A prepared attempt has a timestamp
 * that this shard does not know yet. So it claims what it reads and writes, and a commit that
 * clashes with it asks for a timestamp only after the decision. Commits pass in the order in which
 * they came. */
#include <stdlib.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "server/lanes.h"

enum {
    CLAIMS_MAX = 2048, /* of a database, like the next */
    CLAIM_BYTES_MAX = 64 << 20,
    PATIENCE_MS = 800,
    /* An attempt that waits for an older one may hold what that one waits for in another shard. So
     * it waits only about as long as a decision takes: so many entries of the log, and a little. */
    YOUNGER_ENTRIES = 2,
    YOUNGER_MS = 3,
    /* A decision that nobody waits for goes with the next batch, if one comes this soon. */
    DECISION_MS = 10,
};

static size_t bytes_of(const txn__commit_op *op)
{
    return op->transaction.len + op->keys_read.len;
}

static struct txn__claim *claim_new(struct txn__lane *lane, const txn__commit_op *op)
{
    struct txn__claim *claim = base_calloc(1, sizeof(*claim));
    claim->lane = lane;
    claim->made = ch_now(lane->lead->env);
    claim->state = TXN__CLAIM_WAITING;
    claim->op = (txn__commit_op *)ch_proto_copy(&op->base, &claim->arena);
    BASE_ASSERT(
        txn__logged_decode(ch_bytes_of(claim->op->transaction), &claim->arena, &claim->txn));
    txn__footprint_init(&claim->print, claim->op, &claim->txn, &claim->arena);
    TAILQ_INSERT_TAIL(&lane->claims, claim, link);
    lane->claim_count++;
    lane->claim_bytes += bytes_of(op);
    return claim;
}

void txn__claim_free(struct txn__claim *claim)
{
    if (!claim)
        return;
    TAILQ_REMOVE(&claim->lane->claims, claim, link);
    claim->lane->claim_count--;
    claim->lane->claim_bytes -= bytes_of(claim->op);
    ch_cond_broadcast(&claim->lane->lead->changed);
    base_arena_free(&claim->arena);
    free(claim);
}

static struct txn__claim *claim_of(const struct txn__lane *lane, ProtobufCBinaryData attempt)
{
    struct txn__claim *claim = lane ? TAILQ_FIRST(&lane->claims) : NULL;
    while (claim && !(claim->op->attempt &&
                      base_bytes_eq(ch_bytes_of(claim->op->attempt->id), ch_bytes_of(attempt))))
        claim = TAILQ_NEXT(claim, link);
    return claim;
}

/* ---- from the log ---- */

static void take_prepared(struct txn__lead *lead, const Strata__Txlayer__V1__Prepared *step)
{
    struct txn__lane *lane = txn__lane_spread(lead, ch_bytes_of(step->op->database));
    struct txn__claim *claim = claim_of(lane, step->op->attempt->id);
    if (!claim) /* another leader has prepared it */
        claim = claim_new(lane, step->op);
    claim->state = TXN__CLAIM_PREPARED;
    claim->timestamp = step->timestamp;
    claim->overdue = ch_in(lead->env, step->op->attempt->patience_ms * CH_MS);
}

static void take_decided(struct txn__lead *lead, const txn__decided *decided)
{
    struct txn__lane *lane = txn__lane_if_spread(lead, ch_bytes_of(decided->database));
    struct txn__claim *claim = claim_of(lane, decided->attempt);
    BASE_ASSERT(claim);
    if (decided->timestamp && claim->op->map) {
        lane->mapped_at = ch_now(lead->env);
        lane->load.mixed = lane->last_load.mixed = true;
        lane->applied_to = 0;
    }
    txn__claim_free(claim);
}

void txn__claims_step(void *lead, const txn__step *step)
{
    if (step->step_case == TXN__STEP(PREPARED))
        take_prepared(lead, step->prepared);
    else if (step->step_case == TXN__STEP(DECIDED))
        take_decided(lead, step->decided);
}

void txn__claims_load(struct txn__lead *lead)
{
    const struct txn__agreed *agreed = &lead->shard->agreed;
    lead->fence = agreed->fence;
    for (const struct txn__mapped *at = agreed->mapped; at; at = at->hh.next)
        txn__lane_spread(lead, ch_bytes_of(at->database->name));
    for (const struct txn__prepared *at = agreed->prepared; at; at = at->hh.next)
        take_prepared(lead, at->step);
}

/* ---- new commits ---- */

static uint64_t since_of(const struct txn__claim *claim)
{
    return claim->op->attempt ? claim->op->attempt->since : 0;
}

/* Hurries the first claim in its way, and returns how long to wait for it. 0: there is none. */
static ch_time patience_of(const struct txn__claim *claim)
{
    struct txn__claim *other = TAILQ_FIRST(&claim->lane->claims);
    while (other != claim && !txn__footprints_clash(&other->print, &claim->print))
        other = TAILQ_NEXT(other, link);
    if (other == claim)
        return 0;
    txn__claim_hurry(other);
    if (!since_of(claim) || since_of(claim) < since_of(other) || other->state == TXN__CLAIM_DECIDED)
        return PATIENCE_MS * CH_MS;
    return YOUNGER_ENTRIES * claim->lane->lead->entry_time + YOUNGER_MS * CH_MS;
}

static CH_WAITS bool wait_for_way(struct txn__claim *claim, ch_time deadline)
{
    struct txn__lead *lead = claim->lane->lead;
    ch_time begun = ch_now(lead->env);
    for (ch_time patience; (patience = patience_of(claim));) {
        ch_time until = begun + patience < deadline ? begun + patience : deadline;
        if (!claim->op->patient || lead->closed || ch_cancelled() || ch_now(lead->env) >= until)
            return false;
        (void)!CH_TRACE_WAIT("a commit over several shards", ch_cond_wait(&lead->changed, until));
    }
    return true;
}

/* A shard that is no owner has missed the maps in between. The owners check the version for it. */
static struct base_status check_next_map(const struct txn__lane *lane, const txn__commit_op *op)
{
    struct txn__shard *shard = lane->lead->shard;
    const txn__map *map = txn__lane_map(lane);
    const struct txn__zone *zone = txn__shard_zone_named(shard, ch_bytes_of(op->map->zone));
    if (txn__map_has(map, shard->index) || map->version > txn__target_map(op->to))
        BASE_TRY(txn__lane_check(lane, txn__target_map(op->to)));
    if (op->map->owners[0]->shard != map->owners[0]->shard)
        return base_status_make(BASE_INVALID_ARGUMENT, "the first shard must stay the first owner");
    if (!zone || !zone->complete)
        return base_status_make(BASE_ABORTED,
                                "zone %.*s has not copied shard %u yet; try again later",
                                BASE_FMT(ch_bytes_of(op->map->zone)), shard->index);
    return BASE_STATUS_OK;
}

struct base_status txn__claims_admit(struct txn__lead *lead, struct txn__op *op, ch_time deadline)
{
    const txn__commit_op *request = op->request;
    struct txn__lane *lane = request->map ? txn__lane_spread(lead, op->txn.database)
                                          : txn__lane_if_spread(lead, op->txn.database);
    if (!lane)
        return request->to ? txn__moved(lead) : BASE_STATUS_OK;
    if (!request->to) { /* its client knows of no map */
        BASE_TRY(txn__lane_check(lane, 0));
        return lane->claim_count ? base_status_make(BASE_UNAVAILABLE, "its groups are moving")
                                 : BASE_STATUS_OK;
    }
    if (request->attempt && claim_of(lane, request->attempt->id))
        return base_status_make(BASE_UNAVAILABLE, "this attempt was sent twice");
    if (request->attempt || lane->claim_count) {
        bool full = lane->claim_count >= CLAIMS_MAX || lane->claim_bytes >= CLAIM_BYTES_MAX;
        op->claim = full ? NULL : claim_new(lane, request);
        if (full || !wait_for_way(op->claim, deadline)) {
            op->standing = TXN__STANDING(BUSY);
            return BASE_STATUS_OK;
        }
    }
    if (!request->attempt) { /* the queue keeps its order from here on */
        txn__claim_free(op->claim);
        op->claim = NULL;
    }
    op->settled = txn__lane_map(lane)->settled;
    BASE_TRY(request->map ? check_next_map(lane, request)
                          : txn__lane_check(lane, txn__target_map(request->to)));
    return txn__stamps_start(lane);
}

/* ---- decisions ---- */

void txn__claim_hurry(struct txn__claim *claim)
{
    claim->awaited = true;
    if (claim->state != TXN__CLAIM_DECIDED)
        return;
    claim->lane->lead->decided_due = 0;
    ch_cond_broadcast(&claim->lane->lead->commit_cond);
}

void txn__claims_decide(struct txn__lead *lead, struct base_bytes database,
                        const txn__decided *decided)
{
    struct txn__claim *claim = claim_of(txn__lane_if_spread(lead, database), decided->attempt);
    if (!claim || claim->state != TXN__CLAIM_PREPARED)
        return;
    if (decided->timestamp &&
        (decided->timestamp < claim->timestamp || decided->timestamp > TXN__TIMESTAMP_MAX))
        return; /* it cannot be right; the resolver finds the decision */
    claim->state = TXN__CLAIM_DECIDED;
    claim->decision = decided->timestamp;
    if (claim->awaited || txn__others_read(lead))
        lead->decided_due = 0;
    else if (TAILQ_EMPTY(&lead->decided))
        lead->decided_due = ch_in(lead->env, DECISION_MS * CH_MS);
    TAILQ_INSERT_TAIL(&lead->decided, claim, decided_link);
    ch_cond_broadcast(&lead->commit_cond);
}

struct base_status txn__claims_inquire(struct txn__lead *lead, const txn__attempt *attempt,
                                       ch_time deadline, txn__commit_result *result)
{
    const struct txn__agreed *agreed = &lead->shard->agreed;
    BASE_TRY(txn__attempt_check(lead, attempt));
    for (;;) {
        const struct txn__prepared *prepared =
            txn__agreed_prepared(agreed, ch_bytes_of(attempt->id));
        const struct txn__committed *committed =
            txn__agreed_committed(agreed, ch_bytes_of(attempt->id));
        result->standing = prepared    ? TXN__STANDING(PREPARED)
                           : committed ? TXN__STANDING(COMMITTED)
                                       : TXN__STANDING(REFUSED);
        result->timestamp = prepared    ? prepared->step->timestamp
                            : committed ? committed->timestamp
                                        : 0;
        result->fence = lead->fence;
        if (prepared || committed || agreed->fence >= attempt->number)
            return BASE_STATUS_OK;
        if (lead->fence < attempt->number) {
            txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
            step.step_case = TXN__STEP(FENCE);
            step.fence = lead->fence = attempt->number;
            txn__log_step(lead, &step);
            ch_sim_probe(lead->env, "txlayer attempt fenced");
        }
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for the log to refuse an attempt"));
    }
}

static bool needs_zone(const struct txn__shard *shard, const txn__map *map, const char *zone)
{
    return map && map->n_owners > 1 && txn__map_has(map, shard->index) &&
           base_bytes_eq_str(ch_bytes_of(map->zone), zone);
}

bool txn__claims_need_zone(const struct txn__lead *lead, const char *zone)
{
    for (const struct txn__lane *lane = lead->lanes; lane; lane = lane->hh.next) {
        if (needs_zone(lead->shard, txn__lane_map(lane), zone))
            return true;
        for (const struct txn__claim *at = TAILQ_FIRST(&lane->claims); at;
             at = TAILQ_NEXT(at, link))
            if (needs_zone(lead->shard, at->op->map, zone))
                return true;
    }
    return false;
}
