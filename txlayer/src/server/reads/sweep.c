/* sweep.c: removes old versions from the data table, slowly and for ever.
 *
 * The tablet layer's own garbage collection cannot do this. "Older than an hour" drops the newest
 * version of a row that was not written for an hour. "Older than an hour and not the newest" drops
 * the version that a read 30 minutes ago needs when the row was written 10 minutes ago. What may go
 * is every version below the newest one at or below the horizon, and that one too when it is a
 * delete (README.md, invariants G1 to G3). Each database has its own horizon: the earliest
 * timestamp that could be read (history.c) a minute before the data table's newest. Timestamps only
 * grow, so it never passes what a later leader still serves. */
#include "chassis/context.h"
#include "chassis/log.h"
#include "server/lanes.h"

/* A pass goes step by step, as background work: the layer below serves other requests first. When
 * there was much to remove, the fiber rests for as long as the step took, else REST_CLEAN times as
 * long. So the sweep takes half of its fiber's time at most, less on a busy machine, and little
 * where little is to be done. */
enum { REST_CLEAN = 8, MUCH = 16 /* one row in so many */, REST_MS_MIN = 2, FAILED_S = 5 };

struct sweep {
    struct txn__lead *lead;
    struct base_buf database; /* empty: between two passes */
    struct base_buf cursor;   /* full key to go on from; empty: the database is done */
    uint64_t written; /* of a spread database: all owners have written up to here; 0: not asked */
    bool much;
};

/* The leaders of other shards sweep their own databases (G3). */
static CH_WAITS struct base_status next_database(struct sweep *sweep, struct base_arena *arena)
{
    struct txn__shard *shard = sweep->lead->shard;
    struct base_bytes name;
    BASE_TRY(txn__data_next_database(shard->tables, base_buf_bytes(&sweep->database),
                                     ch_in(shard->env, TXN__TABLE_CALL_MS * CH_MS), arena, &name));
    base_buf_set(&sweep->database, name);
    if (name.len && txn__shard_is_first(shard, name))
        txn__full_key(name, BASE_BYTES_EMPTY, &sweep->cursor);
    sweep->much = false;
    sweep->written = 0;
    return BASE_STATUS_OK;
}

/* Lowers *at to what all owners of a spread database have written (G7). If one cannot say, the
 * database waits for the next pass, so that it does not hold up the others. */
static CH_WAITS struct base_status ask_owners(struct sweep *sweep, struct txn__lane *lane,
                                              uint64_t *at)
{
    if (!sweep->written) {
        uint64_t since = 0;
        struct base_status status =
            txn__recent_await(lane, *at, TXN__WANT(LOGGED),
                              ch_in(lane->lead->env, TXN__TABLE_CALL_MS * CH_MS), &since);
        if (base_failed(status)) {
            base_buf_clear(&sweep->cursor);
            return base_status_wrap(status, "the old versions of %s stay for now", lane->name);
        }
        sweep->written = *at;
    }
    *at = sweep->written;
    return BASE_STATUS_OK;
}

/* Removes from the database's next rows what could no longer be read at the timestamp `at`. */
static CH_WAITS struct base_status prune_some(struct sweep *sweep, uint64_t at,
                                              struct base_arena *arena)
{
    struct txn__lead *lead = sweep->lead;
    struct base_bytes database = base_buf_bytes(&sweep->database), next;
    struct txn_history history;
    struct txn__garbage *garbage;
    size_t count;
    uint64_t held;
    bool complete;
    struct txn__lane *lane = txn__lane_if_spread(lead, database);
    if (lane)
        BASE_TRY(ask_owners(sweep, lane, &at));
    BASE_TRY(txn__holds_oldest(lead->shard, &held)); /* G5 */
    ch_time deadline = ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
    BASE_TRY(txn__history_at(lead, database, at < held ? at : held, deadline, &history));
    BASE_TRY(txn__data_garbage(lead->shard->tables, base_buf_bytes(&sweep->cursor),
                               txn__full_end_in(arena, database, BASE_BYTES_EMPTY),
                               history.earliest, TXN__SWEEP_ROWS, deadline, arena, &garbage, &count,
                               &next, &complete));
    if (count) {
        deadline = ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
        BASE_TRY(txn__lead_confirm(lead, deadline)); /* A3 */
        BASE_TRY(txn__data_prune(lead->shard->tables, garbage, count, deadline));
    }
    ch_count(lead->shard->metrics->pruned, count);
    sweep->much = count > TXN__SWEEP_ROWS / MUCH;
    base_buf_clear(&sweep->cursor);
    if (!complete)
        base_buf_put_bytes(&sweep->cursor, next);
    return BASE_STATUS_OK;
}

/* The data table has everything up to this timestamp. While no commit comes, it grows all the same:
 * else deleted rows would fill the disks until somebody writes, who may have to wait for room. */
static uint64_t written_up_to(const struct txn__shard *shard)
{
    return !shard->unwritten && shard->closed > shard->written_timestamp ? shard->closed
                                                                         : shard->written_timestamp;
}

/* Returns how long to rest. */
static CH_WAITS ch_time step(struct sweep *sweep)
{
    struct txn__lead *lead = sweep->lead;
    const struct txn__config *config = lead->shard->config;
    const struct txn__zone *zone = txn__shard_zone(lead->shard);
    uint64_t written = written_up_to(lead->shard),
             behind = (uint64_t)(config->sweep_behind / CH_US);
    struct base_arena arena = { 0 };
    ch_time begun = ch_now(lead->env);
    if (lead->closed || written <= behind || !zone || !zone->complete)
        return config->sweep_every;
    struct base_status status = sweep->cursor.len ? prune_some(sweep, written - behind, &arena)
                                                  : next_database(sweep, &arena);
    base_arena_free(&arena);
    if (base_failed(status) && !lead->closed)
        ch_warn(lead->env, "shard %u: %s", lead->shard->index, base_status_text(&status));
    if (status.code == TXN__LACKING) /* the zone has only just copied this database */
        base_buf_clear(&sweep->cursor);
    if (base_status_drop(status) != BASE_OK)
        return FAILED_S * CH_S;
    if (!sweep->database.len)
        return config->sweep_every;
    return (ch_now(lead->env) - begun) * (sweep->much ? 1 : REST_CLEAN) + REST_MS_MIN * CH_MS;
}

static void run_sweep(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    struct sweep sweep = { .lead = lead };
    struct ch_context background = { .criticality = CH_BACKGROUND };
    ch_time rest = lead->shard->config->sweep_every;
    ch_context_share(&background);
    while (!lead->closed && ch_sleep_until(lead->env, ch_in(lead->env, rest)) != CH_CANCELLED)
        rest = step(&sweep);
    base_buf_free(&sweep.database);
    base_buf_free(&sweep.cursor);
}

struct base_status txn__sweep_start(struct txn__lead *lead)
{
    return lead->shard->config->sweep_off
               ? BASE_STATUS_OK
               : ch_gate_spawn(&lead->gate, "txn sweep", run_sweep, lead);
}
