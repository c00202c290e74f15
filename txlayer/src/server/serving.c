/* serving.c: see serving.h. */
#include "serving.h"

#include "chassis/degraded.h"
#include "memory/database.h"

enum { DEADLINE_DEFAULT_S = 60 };

txn__outcome *txn__outcome_of(struct base_arena *arena, struct base_status status)
{
    txn__outcome *outcome = TXN__MESSAGE(arena, Outcome, outcome);
    outcome->code = (int32_t)status.code;
    outcome->retry_ms = status.retry_ms;
    outcome->reason = ch_data_str(base_reason_name(status.reason));
    if (base_failed(status))
        outcome->text = ch_data_str(base_arena_strdup(arena, base_status_text(&status)));
    base_status_free(&status);
    return outcome;
}

struct base_status txn__call_end(struct txn__lead *lead, struct base_arena *arena,
                                 txn__outcome **outcome, struct base_status status)
{
    *outcome = txn__outcome_of(arena, status);
    txn__lead_unref(lead);
    return BASE_STATUS_OK;
}

static txn__outcome *not_leader(struct base_arena *arena, struct txn__shard *shard,
                                const char *other)
{
    txn__outcome *outcome = TXN__MESSAGE(arena, Outcome, outcome);
    outcome->code = BASE_FAILED_PRECONDITION;
    outcome->text =
        ch_data_str(base_arena_printf(arena, "this server does not serve shard %u; %s%s",
                                      shard->index, *other ? "ask " : "none is known to", other));
    outcome->not_leader = true;
    outcome->leader = ch_data_str(base_arena_strdup(arena, other));
    return outcome;
}

static bool leads(const struct txn__lead *lead)
{
    return lead && lead->ready && !lead->closed && !lead->delegate;
}

/* Whether the zone has what a read at the timestamp needs; 0: now. */
static bool has(const struct txn__zone *zone, uint64_t timestamp)
{
    return zone->complete && (!timestamp || timestamp >= zone->since);
}

uint64_t txn__zones_since(const struct txn__shard *shard)
{
    uint64_t since = UINT64_MAX;
    for (size_t i = 0; i < shard->zones.count; i++)
        if (shard->zones.at[i].complete && shard->zones.at[i].since < since)
            since = shard->zones.at[i].since;
    return since == UINT64_MAX ? 0 : since;
}

/* Whether this member serves its zone, and can read at the timestamp. */
static bool reads(struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__lead *lead = shard->lead;
    const struct txn__zone *zone = txn__shard_zone(shard);
    return lead && lead->ready && !lead->closed && !lead->follower &&
           (zone ? has(zone, timestamp) : leads(lead));
}

static bool reads_as_follower(struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__lead *lead = shard->lead;
    if (!lead || !lead->follower || lead->closed || ch_now(shard->env) >= lead->fresh_until)
        return false; /* F2 */
    const struct txn__zone *zone = txn__shard_zone(shard);
    return zone && has(zone, timestamp) && !ch_condition(shard->env).degraded;
}

/* Who can, when this member cannot: the one that serves this zone, the leader, or another zone's.
 * */
static const char *reader_of(struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__zone *zone = txn__shard_zone(shard);
    if (zone && has(zone, timestamp) && !txn__shard_serves(shard))
        return zone->server;
    for (size_t i = 0; timestamp && i < shard->zones.count; i++)
        if (has(&shard->zones.at[i], timestamp) && &shard->zones.at[i] != zone)
            return shard->zones.at[i].server;
    return txn__shard_leader(shard);
}

/* Whether a delegate leaves the read to the leader. If its disk hangs, it cannot catch up with the
 * log, and so never learns that another member serves the zone now. */
static bool defers(struct txn__shard *shard, uint64_t timestamp)
{
    char name[TXN__ZONE_NAME_MAX];
    if (!shard->lead || !shard->lead->delegate || shard->lead->follower)
        return false;
    txn__zone_of(txn__shard_leader(shard), name);
    if (strcmp(name, shard->zone) != 0 && !ch_condition(shard->env).degraded)
        return false;
    const struct txn__zone *zone = txn__zone_find(&shard->zones, name);
    return zone && has(zone, timestamp);
}

ch_time txn__deadline_of(struct txn__server *server, struct ch_call *call)
{
    ch_time deadline = ch_call_deadline(call), most = ch_in(server->env, DEADLINE_DEFAULT_S * CH_S);
    return deadline < most ? deadline : most;
}

/* A server may hear of an added shard later than its caller. */
static struct txn__shard *shard_of(struct txn__server *server, ProtobufCBinaryData name,
                                   const txn__target *to, struct base_arena *arena,
                                   txn__outcome **outcome)
{
    struct base_status status = txn__database_check(ch_bytes_of(name));
    uint32_t index = to ? to->shard : txn__shard_of(ch_bytes_of(name), server->first_shards);
    if (!base_failed(status) && !txn__shard_at(server, index))
        status = base_status_make(BASE_UNAVAILABLE, "this server knows no shard %u", index);
    if (!base_failed(status))
        return txn__shard_at(server, index);
    *outcome = txn__outcome_of(arena, status);
    return NULL;
}

static struct txn__lead *referred(struct txn__shard *shard)
{
    txn__lead_ref(shard->lead);
    return shard->lead;
}

struct txn__lead *txn__lead_at(struct txn__server *server, uint32_t index, struct base_arena *arena,
                               txn__outcome **outcome)
{
    struct txn__shard *shard = txn__shard_at(server, index);
    if (shard && leads(shard->lead))
        return referred(shard);
    *outcome = shard ? not_leader(arena, shard, txn__shard_leader(shard))
                     : txn__outcome_of(arena, base_status_make(BASE_OUT_OF_RANGE,
                                                               "there is no shard %u", index));
    return NULL;
}

struct txn__lead *txn__lead_of(struct txn__server *server, ProtobufCBinaryData database,
                               const txn__target *to, struct base_arena *arena,
                               txn__outcome **outcome)
{
    struct txn__shard *shard = shard_of(server, database, to, arena, outcome);
    return shard ? txn__lead_at(server, shard->index, arena, outcome) : NULL;
}

struct txn__lead *txn__reader_for(struct txn__server *server, ProtobufCBinaryData database,
                                  const txn__target *to, uint64_t timestamp,
                                  struct base_arena *arena, txn__outcome **outcome)
{
    struct txn__shard *shard = shard_of(server, database, to, arena, outcome);
    if (!shard)
        return NULL;
    if (timestamp && timestamp < txn__zones_since(shard)) {
        *outcome = txn__outcome_of(arena, txn__history_refusal(timestamp, txn__zones_since(shard)));
        return NULL;
    }
    if (defers(shard, timestamp)) {
        *outcome = not_leader(arena, shard, txn__shard_leader(shard));
        return NULL;
    }
    if (reads(shard, timestamp) || reads_as_follower(shard, timestamp))
        return referred(shard);
    *outcome = not_leader(arena, shard, reader_of(shard, timestamp));
    (*outcome)->older = reads(shard, 0);
    return NULL;
}

struct txn__lead *txn__reader_in(struct txn__server *server, ProtobufCBinaryData database,
                                 const txn__target *to, struct base_bytes name,
                                 struct base_arena *arena, txn__outcome **outcome)
{
    struct txn__shard *shard = shard_of(server, database, to, arena, outcome);
    if (!shard)
        return NULL;
    const struct txn__zone *zone = txn__shard_zone_named(shard, name);
    if (!reads(shard, 0))
        *outcome = not_leader(arena, shard, reader_of(shard, 0));
    else if (base_bytes_eq_str(name, shard->zone))
        return referred(shard);
    else if (zone && zone->complete)
        *outcome = not_leader(arena, shard, zone->server);
    else
        *outcome = txn__outcome_of(arena, txn__lacking(shard, name));
    return NULL;
}

struct base_status txn__locate(struct txn__server *server,
                               const Strata__Txlayer__V1__LocateRequest *request,
                               struct base_arena *arena, Strata__Txlayer__V1__LocateReply *reply)
{
    txn__outcome *refusal = NULL;
    struct txn__shard *shard = request->to ? txn__shard_at(server, request->to->shard) : NULL;
    if (!shard && !(shard = shard_of(server, request->database, request->to, arena, &refusal)))
        return txn__outcome_status(refusal);
    const char *leader = leads(shard->lead) ? shard->self : txn__shard_leader(shard);
    if (!*leader)
        return base_status_make(BASE_UNAVAILABLE, "shard %u has no leader now", shard->index);
    reply->shard = shard->index;
    reply->leader = ch_data_str(base_arena_strdup(arena, leader));
    reply->reader =
        ch_data_str(base_arena_strdup(arena, reads(shard, 0) ? shard->self : reader_of(shard, 0)));
    return BASE_STATUS_OK;
}

/* This shard does not know which zone has the rows of the other owners. So it names any. */
static const char *another_zone(const struct txn__shard *shard)
{
    size_t count = shard->zones.count, from = ch_random(shard->env) % TXN_PLAN_SHARDS_MAX;
    for (size_t i = 0; i < count; i++) {
        const struct txn__zone *zone = &shard->zones.at[(from + i) % count];
        if (zone->complete && strcmp(zone->name, shard->zone) != 0)
            return zone->server;
    }
    return "";
}

txn__outcome *txn__answer(struct txn__lead *lead, ProtobufCBinaryData database,
                          const txn__target *to, struct base_arena *arena,
                          struct base_status status)
{
    const struct txn__lane *lane =
        base_failed(status) ? txn__lane_if_spread(lead, ch_bytes_of(database)) : NULL;
    txn__outcome *outcome = txn__outcome_of(
        arena, base_status_wrap(status, "database %.*s", BASE_FMT(ch_bytes_of(database))));
    outcome->moved = outcome->code == TXN__MOVED && (lane || to);
    if (outcome->moved && lane && txn__lane_map(lane)->version > txn__target_map(to))
        outcome->map = txn__map_copy(arena, txn__lane_map(lane));
    if (outcome->code == TXN__LACKING && lane) {
        outcome->not_leader = outcome->older = true;
        outcome->leader = ch_data_str(base_arena_strdup(arena, another_zone(lead->shard)));
    }
    txn__lead_unref(lead);
    return outcome;
}
