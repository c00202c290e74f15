/* horizons.c: tells the data table each database's floor and horizon, so that its compactions
 * collect old versions: README.md, invariants G1 to G9, and ADR 0050. Where the table cannot do
 * that, sweep.c takes over.
 *
 * A term lists its shard's databases once, and learns of further ones from their commits. A
 * database that changes has a turn in every tick, and an idle one ever more rarely. Once its
 * horizon is well beyond its last commit it is *finished*: a turn then only repeats that horizon,
 * for tabletservers that have restarted or gained a tablet. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "server/lanes.h"
#include "server/server.h"
#include "server/late_writes.h"

enum {
    TICK_S = 10,
    DROPS_S = 60,
    DROP_TIMEOUT_S = 20,
    FLOOR_S = 10,    /* behind the applied commits, so that most transactions read above it */
    OVERDUE_S = 600, /* behind the horizon */
    BEHIND_S = 300,  /* with overdue versions, before that is a trouble */
    FAILING_S = 10,  /* the same for failures */
    /* A history file that is shared with other databases is rewritten only when the horizon is a
     * part of the retention beyond it. */
    FINISH_PARTS = 4,
    US_A_SECOND = 1000000
};

struct txn__collected {
    UT_hash_handle hh;
    uint64_t changed; /* no commit is later */
    uint64_t dropped; /* the ranges that had ended by then are gone */
    struct txn__horizon told;
    struct txn__ages *applied_ages; /* only a sharded database has them */
    ch_time due, pause;
    ch_time fails_since, behind_since; /* 0: not in its last turn */
    size_t len;
    uint8_t name[];
};

struct collector {
    struct txn__lead *lead;
    char trouble[32];
    const void *culprit; /* of that trouble: a database, or the collector for its listing */
    /* The listing has come this far from the table's beginning, and from its end. It changes ends
     * after a failure, so that an unreadable row hides no other database (G8). */
    struct base_buf listed[2];
    bool backwards, all_listed;
    ch_time listing_fails_since;
};

static ch_time call_deadline(const struct txn__lead *lead)
{
    return ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
}

static ch_time tick_of(const struct txn__lead *lead)
{
    return MAX(MIN(lead->shard->config->sweep_every, TICK_S * CH_S), CH_MS);
}

static uint64_t before(uint64_t timestamp, ch_time span)
{
    return timestamp - MIN(timestamp, (uint64_t)(span / CH_US));
}

/* ---- the databases ---- */

/* NULL: another shard collects it (G3). */
static struct txn__collected *database_of(struct txn__lead *lead, struct base_bytes name,
                                          uint64_t changed)
{
    struct txn__collected *database = NULL;
    HASH_FIND(hh, lead->collected, name.data, name.len, database);
    if (database || !txn__shard_is_first(lead->shard, name))
        return database;
    database = base_calloc(1, sizeof(*database) + name.len);
    database->changed = changed;
    database->pause = lead->shard->config->sweep_every;
    database->len = name.len;
    memcpy(database->name, name.data, name.len);
    HASH_ADD_KEYPTR(hh, lead->collected, database->name, name.len, database);
    return database;
}

void txn__horizons_changed(struct txn__lead *lead, struct base_bytes name, uint64_t timestamp)
{
    struct txn__collected *database = database_of(lead, name, 0);
    if (!database || database->changed >= timestamp)
        return;
    database->changed = timestamp;
    database->due = database->pause = 0;
}

void txn__horizons_free(struct txn__lead *lead)
{
    struct txn__collected *database = lead->collected;
    HASH_CLEAR(hh, lead->collected);
    while (database) {
        struct txn__collected *next = database->hh.next;
        free(database->applied_ages);
        free(database);
        database = next;
    }
}

/* This shard does not see the commits of other owners. */
static void note_sharded(struct txn__lead *lead)
{
    for (const struct txn__mapped *at = lead->shard->agreed.mapped; at; at = at->hh.next) {
        const txn__map *map = at->database->map;
        txn__horizons_changed(lead, ch_bytes_of(at->database->name),
                              map->n_owners > 1 ? txn__lead_now(lead) : map->version);
    }
}

/* ---- troubles ---- */

static bool has_lasted(struct collector *collector, const void *culprit, ch_time *since,
                       int seconds)
{
    ch_time now = ch_now(collector->lead->env);
    *since = *since ? *since : now;
    if (now - *since < seconds * CH_S || collector->lead->closed)
        return false;
    collector->culprit = culprit;
    return true;
}

static void went_well(struct collector *collector, const void *culprit, ch_time *since)
{
    *since = 0;
    if (collector->culprit == culprit)
        ch_trouble_over(collector->lead->env, collector->trouble);
}

/* A zone that copies is no failure. */
static void report(struct collector *collector, struct txn__collected *database,
                   const struct base_status *status, uint64_t overdue_bytes)
{
    struct txn__lead *lead = collector->lead;
    struct base_bytes name = base_bytes(database->name, database->len);
    if (base_failed(*status) && status->code != TXN__LACKING) {
        if (has_lasted(collector, database, &database->fails_since, FAILING_S))
            ch_trouble_because(lead->env, collector->trouble, status->reason,
                               "MVCC garbage collection fails in database %.*s: %s", BASE_FMT(name),
                               base_status_text(status));
        return;
    }
    if (database->fails_since)
        went_well(collector, database, &database->fails_since);
    if (!overdue_bytes)
        went_well(collector, database, &database->behind_since);
    else if (has_lasted(collector, database, &database->behind_since, BEHIND_S))
        ch_trouble_ahead(lead->env, collector->trouble,
                         "MVCC garbage collection is behind in database %.*s: %llu MiB of expired "
                         "versions wait for a compaction",
                         BASE_FMT(name), (unsigned long long)howmany(overdue_bytes, 1U << 20));
}

/* ---- the listing ---- */

static CH_WAITS struct base_status list_next(struct collector *collector, struct base_arena *arena)
{
    struct txn__lead *lead = collector->lead;
    bool down = collector->backwards;
    struct base_bytes last = base_buf_bytes(&collector->listed[down]);
    struct base_bytes met = base_buf_bytes(&collector->listed[!down]);
    struct base_bytes name;
    struct txn__tables *tables = lead->shard->tables;
    BASE_TRY(down ? txn__data_previous_database(tables, last, call_deadline(lead), arena, &name)
                  : txn__data_next_database(tables, last, call_deadline(lead), arena, &name));
    collector->all_listed = !name.len || base_bytes_eq(name, met);
    base_buf_set(&collector->listed[down], name);
    if (name.len)
        database_of(lead, name, lead->shard->newest);
    return BASE_STATUS_OK;
}

static CH_WAITS void list_some(struct collector *collector)
{
    struct txn__lead *lead = collector->lead;
    struct base_status status = BASE_STATUS_OK;
    ch_time until = ch_in(lead->env, tick_of(lead) / TXN__PAGE_TIME_DIVISOR);
    while (!collector->all_listed && !base_failed(status) && ch_now(lead->env) < until) {
        struct base_arena arena = { 0 };
        status = list_next(collector, &arena);
        base_arena_free(&arena);
    }
    collector->backwards ^= base_failed(status);
    if (!base_failed(status) || lead->sweeps) /* the sweep reports the same failure */
        went_well(collector, collector, &collector->listing_fails_since);
    else if (has_lasted(collector, collector, &collector->listing_fails_since, FAILING_S))
        ch_trouble_because(lead->env, collector->trouble, status.reason,
                           "MVCC garbage collection fails: %s", base_status_text(&status));
    base_status_free(&status);
}

/* ---- a turn ---- */

/* The zone's table has all commits up to this timestamp. */
static uint64_t written_up_to(struct txn__shard *shard)
{
    const struct txn__zone *zone = txn__shard_zone(shard);
    if (!zone || !zone->complete) /* Z4 */
        return 0;
    return shard->unwritten ? shard->written_timestamp
                            : MAX(shard->closed, shard->written_timestamp);
}

/* `applied`: all owners' logs record the commits up to it as applied. */
static uint64_t late_writes_ended_in_owners(struct txn__lead *lead, struct base_bytes name,
                                            uint64_t applied)
{
    struct txn__collected *database = database_of(lead, name, 0);
    BASE_ASSERT(database); /* G3: only the first shard looks for a horizon */
    if (!database->applied_ages)
        database->applied_ages = base_calloc(1, sizeof(*database->applied_ages));
    return txn__late_writes_ended_in_owners(lead->shard, database->applied_ages, applied);
}

struct base_status txn__horizon_find(struct txn__lead *lead, struct base_bytes database,
                                     struct txn__horizon *found)
{
    ch_time behind = lead->shard->config->sweep_behind;
    uint64_t written = written_up_to(lead->shard);
    uint64_t floor = before(written, MIN(behind, FLOOR_S * CH_S));
    uint64_t at = before(written, behind);
    uint64_t since = 0;
    uint64_t held = 0;
    struct txn_history history;
    struct txn__lane *lane = txn__lane_if_spread(lead, database);
    if (!at)
        return txn__lacking(lead->shard, base_bytes_str(lead->shard->zone));
    if (lane) /* G7 */
        BASE_TRY(txn__recent_await(lane, floor, TXN__WANT(LOGGED), call_deadline(lead), &since));
    BASE_TRY(txn__holds_oldest(lead->shard, &held)); /* G5 */
    BASE_TRY(txn__history_at(lead, database, MIN(at, held), call_deadline(lead), &history));
    uint64_t ended = lane ? late_writes_ended_in_owners(lead, database, floor) /* G9 */
                          : txn__late_writes_ended(lead->shard);
    uint64_t horizon = MIN(history.earliest, ended);
    if (horizon < history.earliest)
        ch_sim_probe(lead->env, "txlayer horizon held back for late writes");
    /* The next leader repeats what the log does not record as applied (A1). */
    if (base_status_drop(txn__apply_await(lead, floor, true, ch_now(lead->env))) != BASE_OK)
        floor = history.earliest;
    *found = (struct txn__horizon){ floor, horizon, before(horizon, OVERDUE_S * CH_S),
                                    history.extended };
    return BASE_STATUS_OK;
}

/* A zone's copy writes tombstones with its own timestamps, long after the commits (Z5). */
static uint64_t last_change(struct txn__lead *lead, const struct txn__collected *database)
{
    const struct txn__zone *zone = txn__shard_zone(lead->shard);
    return MAX(database->changed, zone ? zone->since : 0);
}

static bool is_finished(struct txn__lead *lead, const struct txn__collected *database)
{
    const struct txn__horizon *told = &database->told;
    return told->overdue >
           last_change(lead, database) + (told->floor - told->horizon) / FINISH_PARTS;
}

/* It looks for ended ranges now and then, and a last time when the horizon has passed all
 * changes. */
static CH_WAITS struct base_status drop_ended(struct txn__lead *lead,
                                              struct txn__collected *database)
{
    uint64_t horizon = database->told.horizon;
    uint64_t changed = last_change(lead, database);
    ch_time every = MIN(lead->shard->config->sweep_every, DROPS_S * CH_S);
    if (!horizon || database->dropped > changed ||
        (horizon <= changed && before(horizon, every) < database->dropped))
        return BASE_STATUS_OK;
    BASE_TRY(txn__drops_run(lead, base_bytes(database->name, database->len), horizon,
                            ch_in(lead->env, DROP_TIMEOUT_S * CH_S)));
    database->dropped = horizon;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status tell(struct txn__lead *lead, struct txn__collected *database,
                                        struct tab_collected *collected)
{
    struct base_bytes name = base_bytes(database->name, database->len);
    if (!is_finished(lead, database))
        BASE_TRY(txn__horizon_find(lead, name, &database->told));
    struct base_status status =
        txn__data_set_horizon(lead->shard->tables, name, &database->told, collected);
    if (!base_failed(status) || status.code == BASE_UNIMPLEMENTED)
        lead->sweeps = base_failed(status);
    BASE_TRY(base_status_unless(status, BASE_UNIMPLEMENTED));
    return drop_ended(lead, database);
}

static CH_WAITS void take_turn(struct collector *collector, struct txn__collected *database)
{
    struct txn__lead *lead = collector->lead;
    struct tab_collected collected = { 0 };
    database->due = ch_in(lead->env, database->pause); /* first, since a commit may reset them */
    database->pause =
        MIN(MAX(database->pause * 3 / 2, tick_of(lead)), lead->shard->config->sweep_every);
    struct base_status status = tell(lead, database, &collected);
    ch_count(lead->shard->metrics->pruned, collected.rows);
    if (base_failed(status) || collected.overdue_bytes)
        database->due = 0;
    report(collector, database, &status, collected.overdue_bytes);
    base_status_free(&status);
}

/* ---- ticks ---- */

/* In an idle shard only a read moves the time, and only an entry closes it (G2). A delegate's read
 * makes the leader close the time of the read before. */
static CH_WAITS void advance_time(struct txn__lead *lead)
{
    uint64_t now = 0;
    if (base_status_drop(txn__read_now(lead, call_deadline(lead), &now)) != BASE_OK ||
        lead->delegate || lead->shard->closed + US_A_SECOND > now)
        return;
    txn__log_touch(lead);
    base_status_drop(txn__lead_wait(lead, call_deadline(lead), "close a timestamp"));
}

static CH_WAITS void tick(struct collector *collector)
{
    struct txn__lead *lead = collector->lead;
    const struct txn__zone *zone = txn__shard_zone(lead->shard);
    bool advanced = false;
    if (!zone || !zone->complete) /* the listing must follow the copy */
        return;
    list_some(collector);
    note_sharded(lead);
    struct txn__collected *database = lead->collected;
    for (size_t left = HASH_COUNT(database); left > 0 && !lead->closed && !ch_cancelled();
         left--, database = database->hh.next) {
        if (database->due > ch_now(lead->env))
            continue;
        if (!advanced && !is_finished(lead, database)) {
            advance_time(lead);
            advanced = true;
        }
        take_turn(collector, database);
        (void)!ch_sleep_until(lead->env, ch_in(lead->env, CH_MS));
    }
}

static void run_collector(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    struct collector collector = { .lead = lead };
    snprintf(collector.trouble, sizeof(collector.trouble), "collection of shard %u",
             lead->shard->index);
    for (ch_time rest = tick_of(lead) / 4;
         ch_sleep_until(lead->env, ch_in(lead->env, rest)) != CH_CANCELLED && !lead->closed;
         rest = tick_of(lead))
        tick(&collector);
    ch_trouble_over(lead->env, collector.trouble);
    base_buf_free(&collector.listed[0]);
    base_buf_free(&collector.listed[1]);
}

/* A shard that was added later is no database's first shard. */
struct base_status txn__horizons_start(struct txn__lead *lead)
{
    const struct txn__config *config = lead->shard->config;
    if (config->sweep_off || lead->shard->index >= lead->shard->server->first_shards)
        return BASE_STATUS_OK;
    BASE_TRY(ch_gate_spawn(&lead->gate, "txn horizons", run_collector, lead));
    return txn__sweep_start(lead);
}
