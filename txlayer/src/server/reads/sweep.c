/* sweep.c: removes old versions from a data table that takes no horizons (horizons.c), such as one
 * of another Bigtable service. It reads all rows, slowly and for ever.
 *
 * Bigtable's own garbage rules cannot do this. "Older than an hour" drops the newest
 * version of a row that was not written for an hour. "Older than an hour and not the newest" drops
 * the version that a read 30 minutes ago needs when the row was written 10 minutes ago. What may go
 * is every version below the newest one at or below the horizon, and that one too when it is a
 * delete (README.md, invariants G1 to G3).
 *
 * In a round each database has one turn, which ends early when it has lasted --sweep-every or its
 * steps keep failing (G8). Notes in the data table say where such a database goes on, and how far a
 * long round has come. A wrong note does no harm: it only changes which rows are looked at next. */
#include <stdio.h>
#include <sys/param.h>

#include "chassis/background.h"
#include "chassis/context.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "server/lanes.h"

/* A round goes step by step, as background work: the layer below serves other requests first. When
 * there was much to remove, the fiber rests for as long as the step took, else REST_CLEAN times as
 * long. So the sweep takes half of its fiber's time at most, less on a busy machine, and little
 * where little is to be done. */
enum {
    REST_CLEAN = 8,
    MUCH = 16, /* one row in so many */
    REST_MS_MIN = 2,
    STEP_MS = 500,
    TRIES = 3, /* of a step, before it counts as a stall */
    FAILED_S = 5,
    RESUME_S = 5, /* into a term, when the notes are read */
    NOTE_S = 10,
    SOON_S = 60, /* the shortest pause between rounds, unless --sweep-every is shorter */
};

#define UNKNOWN BASE_BYTES_LIT(" ") /* no database has this name */

struct sweep {
    struct txn__lead *lead;
    char name[32];             /* of its trouble, and of the round's note */
    struct base_buf database;  /* whose turn it is, or was last; empty: between two rounds */
    struct base_buf cursor;    /* its row to go on from; empty: the database is done */
    struct base_buf stalled;   /* the database that the trouble is about, UNKNOWN, or empty */
    struct base_buf reached;   /* going backwards: the last database of the way forwards */
    struct txn__horizon found; /* at the beginning of the turn; all zeros: not yet */
    ch_time turn_end, note_at;
    int failures; /* in a row; fewer than TRIES */
    bool resumed, in_turn, backwards, much;
    bool round_noted, cursor_noted; /* the table may have such a note */
    bool unfinished, failed;        /* a turn of this round was too short; one has stalled */
};

static ch_time call_deadline(const struct sweep *sweep)
{
    return ch_in(sweep->lead->env, TXN__TABLE_CALL_MS * CH_MS);
}

/* A read cannot stop before its first row. That row may have gigabytes of versions, or lie behind
 * as many that are pruned and not compacted yet. So each try has four times as long as the last. */
static ch_time read_deadline(const struct sweep *sweep)
{
    return ch_in(sweep->lead->env, (TXN__TABLE_CALL_MS * CH_MS)
                                       << (2 * MIN(sweep->failures, TRIES - 1)));
}

/* ---- notes ---- */

static const char *cursor_note(struct base_bytes database, struct base_arena *arena)
{
    return base_arena_printf(arena, "pruning in %.*s", BASE_FMT(database));
}

static CH_WAITS struct base_status note(struct sweep *sweep, const char *name,
                                        struct base_bytes value, bool *noted)
{
    if (!value.len && !*noted)
        return BASE_STATUS_OK;
    *noted = true;
    BASE_TRY(txn__mark_replace(sweep->lead->shard->tables, name, value, call_deadline(sweep)));
    *noted = value.len > 0;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status note_cursor(struct sweep *sweep, struct base_arena *arena)
{
    return note(sweep, cursor_note(base_buf_bytes(&sweep->database), arena),
                base_buf_bytes(&sweep->cursor), &sweep->cursor_noted);
}

static CH_WAITS struct base_status note_progress(struct sweep *sweep, struct base_arena *arena)
{
    BASE_TRY(note_cursor(sweep, arena));
    return note(sweep, sweep->name, base_buf_bytes(&sweep->database), &sweep->round_noted);
}

/* The turn that was under way has ended with the last term. So short terms starve no database. */
static CH_WAITS struct base_status resume(struct sweep *sweep, struct base_arena *arena)
{
    struct base_bytes database;
    BASE_TRY(txn__mark_get(sweep->lead->shard->tables, sweep->name, call_deadline(sweep), arena,
                           &database));
    base_buf_set(&sweep->database, database);
    sweep->round_noted = sweep->unfinished = database.len > 0;
    sweep->resumed = true;
    return BASE_STATUS_OK;
}

/* ---- a turn ---- */

static CH_WAITS struct base_status next_database(struct sweep *sweep, struct base_arena *arena,
                                                 struct base_bytes *name)
{
    struct txn__tables *tables = sweep->lead->shard->tables;
    struct base_bytes last = base_buf_bytes(&sweep->database);
    if (!sweep->backwards)
        return txn__data_next_database(tables, last, read_deadline(sweep), arena, name);
    BASE_TRY(txn__data_previous_database(tables, last, read_deadline(sweep), arena, name));
    if (base_bytes_cmp(*name, base_buf_bytes(&sweep->reached)) <= 0)
        *name = BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}

/* The leaders of other shards sweep their own databases (G3). */
static CH_WAITS struct base_status next_turn(struct sweep *sweep, struct base_arena *arena)
{
    struct txn__shard *shard = sweep->lead->shard;
    struct base_bytes name, noted = BASE_BYTES_EMPTY;
    BASE_TRY(note_cursor(sweep, arena));
    BASE_TRY(next_database(sweep, arena, &name));
    bool own = name.len && txn__shard_is_first(shard, name);
    if (own)
        BASE_TRY(txn__mark_get(shard->tables, cursor_note(name, arena), call_deadline(sweep), arena,
                               &noted));
    if (!name.len && !sweep->unfinished)
        BASE_TRY(note(sweep, sweep->name, BASE_BYTES_EMPTY, &sweep->round_noted));
    base_buf_set(&sweep->database, name);
    /* A row of another database must never be pruned by this one's horizon. */
    struct base_bytes first = own ? txn__full_key_in(arena, name, BASE_BYTES_EMPTY) : noted;
    base_buf_set(&sweep->cursor, base_bytes_starts_with(noted, first) ? noted : first);
    sweep->cursor_noted = noted.len > 0;
    sweep->in_turn = own;
    sweep->turn_end = ch_in(shard->env, shard->config->sweep_every);
    sweep->found = (struct txn__horizon){ 0 };
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status prune_some(struct sweep *sweep, size_t rows,
                                              struct base_arena *arena)
{
    struct txn__lead *lead = sweep->lead;
    struct base_bytes database = base_buf_bytes(&sweep->database);
    struct txn__garbage_page page;
    if (!sweep->found.horizon)
        BASE_TRY(txn__horizon_find(lead, database, &sweep->found));
    if (!sweep->found.horizon) { /* G9: nothing may go yet, so reading the rows is of no use */
        sweep->in_turn = false;
        return BASE_STATUS_OK;
    }
    struct txn__garbage_range range = { .from = base_buf_bytes(&sweep->cursor),
                                        .to = txn__full_end_in(arena, database, BASE_BYTES_EMPTY),
                                        .horizon = sweep->found.horizon,
                                        .rows_max = rows,
                                        .bytes_max = TXN__PAGE_BYTES,
                                        .time_max = STEP_MS * CH_MS };
    BASE_TRY(txn__data_garbage(lead->shard->tables, &range, read_deadline(sweep), arena, &page));
    if (page.count) {
        ch_time deadline = call_deadline(sweep);
        BASE_TRY(txn__lead_confirm(lead, deadline)); /* A3 */
        BASE_TRY(txn__data_prune(lead->shard->tables, page.garbage, page.count, deadline));
    }
    ch_count(lead->shard->metrics->pruned, page.count);
    sweep->much = page.count > page.table_rows / MUCH;
    base_buf_set(&sweep->cursor, page.next);
    sweep->in_turn = page.next.len && ch_now(lead->env) < sweep->turn_end;
    sweep->unfinished |= page.next.len && !sweep->in_turn;
    if (base_bytes_eq(database, base_buf_bytes(&sweep->stalled)))
        base_buf_clear(&sweep->stalled);
    return BASE_STATUS_OK;
}

/* ---- rounds ---- */

static ch_time at_most(const struct sweep *sweep, int seconds)
{
    return MIN(sweep->lead->shard->config->sweep_every, seconds * CH_S);
}

/* Nobody knows when the last round ended. With a whole pause, short terms would never have one. */
static ch_time first_pause(const struct sweep *sweep)
{
    ch_time least = at_most(sweep, SOON_S), most = sweep->lead->shard->config->sweep_every;
    return least - at_most(sweep, RESUME_S) +
           (ch_time)ch_random_below(sweep->lead->env, (uint64_t)(most - least) + 1);
}

/* Returns the pause before the next round. An unfinished turn has lasted as long as a pause. */
static ch_time end_round(struct sweep *sweep)
{
    ch_time pause = sweep->unfinished ? REST_MS_MIN * CH_MS
                    : sweep->failed   ? at_most(sweep, SOON_S)
                                      : sweep->lead->shard->config->sweep_every;
    if (!sweep->failed)
        base_buf_clear(&sweep->stalled);
    sweep->unfinished = sweep->failed = sweep->backwards = false;
    sweep->note_at = ch_in(sweep->lead->env, pause + NOTE_S * CH_S);
    return pause;
}

/* A database is found by its first row. If that cannot be read, the round finds the others from the
 * table's end, and is over when that fails too. Returns how long to rest. */
static ch_time pass_unknown(struct sweep *sweep)
{
    base_buf_set(&sweep->stalled, UNKNOWN);
    base_buf_set(&sweep->reached, base_buf_bytes(&sweep->database));
    base_buf_clear(&sweep->database);
    base_buf_clear(&sweep->cursor);
    sweep->cursor_noted = false;
    if (sweep->backwards)
        return end_round(sweep);
    sweep->backwards = true;
    return FAILED_S * CH_S;
}

/* A database whose steps keep failing waits for the next round, so that the others go on. Returns
 * how long to rest. */
static ch_time step_failed(struct sweep *sweep, const struct base_status *status)
{
    struct ch_env *env = sweep->lead->env;
    bool copying = sweep->in_turn && status->code == TXN__LACKING; /* this zone, this database */
    if (!copying && ++sweep->failures < TRIES) {
        ch_info(env, "%s: %s", sweep->name, base_status_text(status));
        return FAILED_S * CH_S;
    }
    sweep->failures = 0;
    sweep->failed |= !copying;
    if (!sweep->in_turn) {
        ch_trouble_because(env, sweep->name, status->reason, "MVCC garbage collection fails: %s",
                           base_status_text(status));
        return sweep->resumed ? pass_unknown(sweep) : FAILED_S * CH_S;
    }
    if (!copying) {
        ch_trouble_because(env, sweep->name, status->reason,
                           "MVCC garbage collection fails in database %.*s: %s",
                           BASE_FMT(base_buf_bytes(&sweep->database)), base_status_text(status));
        base_buf_set(&sweep->stalled, base_buf_bytes(&sweep->database));
    }
    sweep->in_turn = false;
    return FAILED_S * CH_S;
}

static CH_WAITS struct base_status work(struct sweep *sweep, struct base_arena *arena)
{
    /* Small steps would not keep up with the writers that make much garbage. */
    size_t rows = sweep->much ? TXN__SWEEP_ROWS : ch_background_rows(TXN__SWEEP_ROWS);
    sweep->much = false;
    if (!sweep->resumed)
        return resume(sweep, arena);
    if (sweep->database.len && ch_now(sweep->lead->env) >= sweep->note_at) {
        base_status_drop(note_progress(sweep, arena)); /* only the next term would miss it */
        sweep->note_at = ch_in(sweep->lead->env, NOTE_S * CH_S);
    }
    return sweep->in_turn ? prune_some(sweep, rows, arena) : next_turn(sweep, arena);
}

/* Returns how long to rest. */
static CH_WAITS ch_time step(struct sweep *sweep)
{
    struct txn__lead *lead = sweep->lead;
    const struct txn__zone *zone = txn__shard_zone(lead->shard);
    struct base_arena arena = { 0 };
    ch_time begun = ch_now(lead->env);
    bool first = !sweep->resumed;
    if (!lead->sweeps)
        ch_trouble_over(lead->env, sweep->name);
    if (lead->closed || !lead->sweeps || !zone || !zone->complete)
        return at_most(sweep, SOON_S);
    struct base_status status = work(sweep, &arena);
    base_arena_free(&arena);
    if (base_failed(status)) {
        ch_time pause = lead->closed ? 0 : step_failed(sweep, &status);
        base_status_free(&status);
        return pause;
    }
    sweep->failures = 0;
    ch_background_rest(begun, 0);
    ch_time took = MIN(ch_now(lead->env) - begun, TXN__TABLE_CALL_MS * CH_MS),
            rest = took * (sweep->much ? 1 : REST_CLEAN) + REST_MS_MIN * CH_MS;
    if (!sweep->database.len)
        rest = first ? first_pause(sweep) : end_round(sweep);
    if (first)
        sweep->note_at = ch_in(lead->env, rest + NOTE_S * CH_S);
    if (!sweep->stalled.len)
        ch_trouble_over(lead->env, sweep->name);
    return rest;
}

static void run_sweep(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    struct sweep sweep = { .lead = lead };
    struct ch_context background = { .criticality = CH_BACKGROUND, .background.on = true };
    ch_time rest = at_most(&sweep, RESUME_S);
    snprintf(sweep.name, sizeof(sweep.name), "pruning of shard %u", lead->shard->index);
    ch_context_share(&background);
    while (!lead->closed && ch_sleep_until(lead->env, ch_in(lead->env, rest)) != CH_CANCELLED)
        rest = step(&sweep);
    ch_trouble_over(lead->env, sweep.name);
    base_buf_free(&sweep.database);
    base_buf_free(&sweep.cursor);
    base_buf_free(&sweep.stalled);
    base_buf_free(&sweep.reached);
}

struct base_status txn__sweep_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn sweep", run_sweep, lead);
}
