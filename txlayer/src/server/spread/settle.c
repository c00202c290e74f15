/* settle.c: makes a read of a spread database wait until its rows are final: SPREAD.md, S4 and M3.
 * Its timestamp is above commits that are still on their way, since later ones may be acknowledged
 * by other shards. So it waits, but only for those that write what it reads. */
#include "chassis/sim.h"
#include "server/lanes.h"

enum { CLAIM_USUAL_MS = 200 }; /* two rounds of a log between distant zones */

/* The last write of what is read, decided or in flight. Without a reading: of everything. */
static uint64_t written_at(const struct txn__lane *lane, const struct txn__reading *reading)
{
    const struct txn__conflict *conflict = lane->lead->conflict;
    struct base_arena arena = { 0 };
    uint64_t last = 0;
    if (!reading)
        return UINT64_MAX;
    if (reading->range)
        last = txn__conflict_range(
            conflict, txn__full_key_in(&arena, lane->database, ch_bytes_of(reading->range->start)),
            txn__full_end_in(&arena, lane->database, ch_bytes_of(reading->range->end)));
    for (size_t i = 0; i < reading->key_count; i++) {
        uint64_t written = txn__conflict_key(
            conflict, txn__full_key_in(&arena, lane->database, ch_bytes_of(reading->keys[i]->key)));
        last = written > last ? written : last;
    }
    base_arena_free(&arena);
    return last > txn__conflict_floor(conflict) ? last : txn__conflict_floor(conflict);
}

/* Whether a batch up to this number may bring a row at or below `at`. The conflict index does not
 * know all of one that is in the making. */
static bool is_in_flight(const struct txn__lane *lane, const struct txn__reading *reading,
                         uint64_t at, uint64_t number)
{
    uint64_t least = UINT64_MAX;
    for (const struct txn__flight *flight = TAILQ_FIRST(&lane->lead->flights);
         flight && flight->number <= number; flight = TAILQ_NEXT(flight, link)) {
        if (flight->least <= at && !flight->limit)
            return true;
        least = flight->least < least ? flight->least : least;
    }
    if (least > at)
        return false;
    bool touched = written_at(lane, reading) >= least;
    if (!touched)
        ch_sim_probe(lane->lead->env, "txlayer read passed commits of other rows");
    return touched;
}

static CH_WAITS struct base_status settle_log(struct txn__lane *lane,
                                              const struct txn__reading *reading, uint64_t at,
                                              ch_time deadline)
{
    struct txn__lead *lead = lane->lead;
    const struct txn__op *op;
    uint64_t now;
    if (txn__read_is_future(lead, at)) /* the first shard's clock may be far ahead of this one's */
        BASE_TRY(txn__stamps_now(lane, deadline, &now));
    if (!txn__read_is_future(lead, at)) /* so that the entry for the promise tells the delegates */
        txn__oracle_learn(&lead->oracle, at);
    BASE_TRY(txn__read_promise(lead, at, deadline));
    while ((op = TAILQ_FIRST(&lane->queue)) && op->timestamp && op->timestamp <= at)
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for the timestamps of earlier commits"));
    for (uint64_t number = lead->flights_begun; is_in_flight(lane, reading, at, number);)
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for commits below the read's timestamp"));
    return lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
}

struct base_status txn__settle_log(struct txn__lane *lane, ch_time deadline, uint64_t *timestamp)
{
    if (!*timestamp)
        BASE_TRY(txn__stamps_now(lane, deadline, timestamp));
    return settle_log(lane, NULL, *timestamp, deadline);
}

static bool writes_into(const struct txn__footprint *print, const struct txn__reading *reading)
{
    for (size_t i = 0; i < reading->key_count; i++)
        if (txn__footprint_writes_key(print, ch_bytes_of(reading->keys[i]->key)))
            return true;
    if (reading->range)
        return txn__footprint_writes_in(print, ch_bytes_of(reading->range->start),
                                        ch_bytes_of(reading->range->end));
    return print->op->map != NULL;
}

/* The oldest claim that the read must wait for, or NULL. */
static struct txn__claim *claim_on(const struct txn__reading *reading, uint64_t at)
{
    for (struct txn__claim *claim = TAILQ_FIRST(&reading->lane->claims); claim;
         claim = TAILQ_NEXT(claim, link))
        if (claim->timestamp && claim->timestamp <= at && writes_into(&claim->print, reading))
            return claim;
    return NULL;
}

/* A snapshot may know of decisions whose rows are still to come. */
static CH_WAITS struct base_status settle_claims(const struct txn__reading *reading, uint64_t at,
                                                 ch_time deadline)
{
    struct txn__lead *lead = reading->lane->lead;
    struct txn__claim *claim;
    while ((claim = claim_on(reading, at)) || lead->taken < lead->shard->agreed.index ||
           txn__apply_is_stale(lead)) {
        if (claim)
            txn__claim_hurry(claim);
        if (claim && reading->at_once)
            return base_status_make(BASE_ABORTED, "a commit over several shards is in the way");
        ch_time until = claim && reading->hasty ? claim->made + CLAIM_USUAL_MS * CH_MS : deadline;
        struct base_status status = txn__lead_wait(lead, until < deadline ? until : deadline,
                                                   "wait for a commit over several shards");
        if (status.code == BASE_DEADLINE_EXCEEDED && until < deadline)
            status.code = BASE_ABORTED;
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

/* Waits until the data table has what former owners wrote up to `since`. One read asks for all. */
static CH_WAITS struct base_status catch_up(struct txn__lane *lane, uint64_t since,
                                            ch_time deadline)
{
    struct base_status status = BASE_STATUS_OK;
    BASE_TRY(ch_outcome_status(ch_mutex_lock(&lane->catching_up, deadline),
                               "wait for the rows of entity groups that have moved"));
    if (lane->caught_up < since) {
        status = txn__recent_await(lane, since, TXN__WANT(WRITTEN), deadline, &lane->zone_since);
        lane->caught_up = base_failed(status) ? lane->caught_up : since;
    }
    ch_mutex_unlock(&lane->catching_up);
    return status;
}

/* The read has waited only for the commits and attempts that write into its own range. */
bool txn__settled_in_table(const struct txn__reading *reading)
{
    const struct txn__lane *lane = reading->lane;
    uint64_t at = reading->timestamp;
    for (const struct txn__batch *batch = lane->lead->shard->unwritten; batch;
         batch = TAILQ_NEXT(batch, link))
        if (batch->least <= at)
            return false;
    for (const struct txn__claim *claim = TAILQ_FIRST(&lane->claims); claim;
         claim = TAILQ_NEXT(claim, link))
        if (claim->timestamp && claim->timestamp <= at)
            return false;
    return !is_in_flight(lane, NULL, at, lane->lead->flights_begun);
}

struct base_status txn__settle(struct txn__reading *reading, ch_time deadline)
{
    struct txn__lane *lane = reading->lane;
    struct txn__lead *lead = lane->lead;
    struct base_bytes zone = base_bytes_str(lead->shard->zone);
    uint64_t version = txn__target_map(reading->to);
    if (!reading->timestamp)
        BASE_TRY(lead->delegate
                     ? txn__follow_now(lead, &lane->following, deadline, &reading->timestamp)
                     : txn__stamps_now(lane, deadline, &reading->timestamp));
    /* The commit that made the caller's map must be here too. */
    uint64_t at = reading->timestamp > version ? reading->timestamp : version;
    BASE_TRY(lead->delegate ? txn__follow_at(lead, &lane->following, at, deadline)
                            : settle_log(lane, reading, at, deadline));
    BASE_TRY(settle_claims(reading, at, deadline));
    const txn__map *map = txn__lane_map(lane);
    BASE_TRY(txn__lane_check(lane, reading->any_map ? map->version : version));
    reading->since = map->owners[txn__map_place(map, lead->shard->index)]->since;
    if (!reading->alone)
        return BASE_STATUS_OK;
    if (reading->since > map->settled && reading->since > lane->caught_up)
        BASE_TRY(reading->at_once ? base_status_make(BASE_ABORTED, "entity groups have just moved")
                                  : catch_up(lane, reading->since, deadline));
    if (reading->timestamp < lane->zone_since ||
        reading->timestamp < txn__map_zone_since(txn__lane_map(lane), zone))
        return txn__lacking(lead->shard, zone);
    return BASE_STATUS_OK;
}
