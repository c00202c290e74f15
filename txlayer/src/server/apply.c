/* apply.c: writes decided commits to the data table in the background: README.md, invariants A1 to
 * A8. One fiber a term, the applier, takes decided batches in order, as many rows a call as fit. It
 * repeats a call until it succeeds, which is safe: the cells and timestamps are the same.
 * A follower's applier only retires the batches that the log records as applied (F1). */
#include <stdlib.h>

#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "chassis/usage.h"
#include "lanes.h"
#include "presplit.h"

enum {
    /* Commits wait in memory for so long, or until they have so many bytes. So a call carries many
     * of them, and the disks are left to the log. */
    GATHER_MS = 100,
    GATHER_BYTES = 1 << 20,
    /* After a pause in the commits an empty entry tells the other members how far the data table
     * is. */
    TELL_AFTER_MS = 1000,
    FULL_MS = 1000,   /* between two questions whether the disks have room again */
    ALONE_FACTOR = 8, /* A call with the rows of only one commit may have so many times as many. */
    ROWS_MAX = ALONE_FACTOR * TXN__MUTATIONS_MAX,
};

/* The rows of one call to the table. */
struct chunk {
    struct txn__cell_write *writes, *spare; /* the second is room for sorting */
    uint16_t *starts;                       /* and so is this */
    size_t count, count_max, bytes;
    struct txn__presplit presplit; /* It sees each commit whose first row enters a chunk. */
};

/* Fills the chunk from the place `at` in a batch on. True: the batch is used up. */
static bool fill_from(struct chunk *chunk, const struct txn__batch *batch, struct txn__place *at)
{
    for (; at->txn < batch->txn_count; at->txn++, at->write = 0) {
        const struct txn__logged *txn = &batch->txns[at->txn];
        struct base_bytes database = txn->database;
        if (chunk->count && base_bytes_eq(chunk->writes[chunk->count - 1].database, database))
            database = chunk->writes[chunk->count - 1].database; /* see comes_before */
        /* Recovery relies on the limit: a call that was cut short leaves at most so many cells that
         * are newer than a missing one (Y4). The cells of one commit are all equally old. */
        size_t count_max = chunk->count ? chunk->count_max : ALONE_FACTOR * chunk->count_max;
        for (; at->write < txn->write_count; at->write++) {
            const struct txn__logged_write *write = &txn->writes[at->write];
            if (chunk->count >= count_max ||
                (chunk->count && chunk->bytes + write->value.len > TXN__MUTATE_BYTES_MAX))
                return false;
            if (at->write == 0)
                txn__presplit_note(&chunk->presplit, txn);
            chunk->writes[chunk->count++] =
                (struct txn__cell_write){ database, txn->timestamp, write };
            at->version++;
            chunk->bytes += txn->database.len + write->key.len + write->value.len + 32;
        }
    }
    BASE_ASSERT(at->version == batch->write_count); /* A1: no write is left out */
    return true;
}

static bool comes_before(const struct txn__cell_write *x, const struct txn__cell_write *y)
{
    int order = x->database.data == y->database.data ? 0 : base_bytes_cmp(x->database, y->database);
    return (order ? order : base_bytes_cmp(x->write->key, y->write->key)) < 0;
}

/* Sorts the writes of `runs` ascending runs. Run i is [starts[i], starts[i + 1]). */
static void merge_runs(struct chunk *chunk, const uint16_t *starts, size_t runs)
{
    if (runs < 2)
        return;
    merge_runs(chunk, starts, runs / 2);
    merge_runs(chunk, starts + runs / 2, runs - runs / 2);
    struct txn__cell_write *writes = chunk->writes, *left = chunk->spare;
    size_t to = starts[0], right = starts[runs / 2];
    memcpy(left, &writes[to], (right - to) * sizeof(*left));
    while (to < right)
        writes[to++] =
            right < starts[runs] && comes_before(&writes[right], left) ? writes[right++] : *left++;
}

/* Sorted rows are cheaper for the table. Those of each commit often are sorted already, so this is
 * a natural merge sort. It is stable, so a key's versions stay in the order of their timestamps. */
static void sort_chunk(struct chunk *chunk)
{
    _Static_assert(ROWS_MAX <= UINT16_MAX, "a position fits");
    uint16_t *starts = chunk->starts;
    size_t runs = 0;
    for (size_t i = 0; i < chunk->count; i++)
        if (!i || comes_before(&chunk->writes[i], &chunk->writes[i - 1]))
            starts[runs++] = (uint16_t)i;
    starts[runs] = (uint16_t)chunk->count;
    merge_runs(chunk, starts, runs);
}

/* Notes whether the data table refused a write because the disks are full. */
static bool note_full(struct txn__lead *lead, const struct base_status *status)
{
    bool full = tab_is_refused(status);
    if (base_failed(*status) && !full)
        return false;
    base_status_free(&lead->full);
    if (!full)
        return false;
    /* Clients will read it, so it begins after the names of the calls that brought it. */
    lead->full = base_status_unwrap(base_status_copy(status));
    lead->full.inner = false;
    ch_cond_broadcast(&lead->commit_cond);
    return true;
}

/* What is decided has to be written. So it uses the disks' reserve, if it must. */
static CH_WAITS struct base_status put(struct txn__lead *lead, const struct chunk *chunk,
                                       ch_time deadline)
{
    struct txn__tables *tables = lead->shard->tables;
    BASE_ASSERT(!lead->follower);                                   /* F1 */
    BASE_ASSERT(!txn__apply_is_stale(lead));                        /* A5 */
    BASE_ASSERT(lead->delegate || lead->term == lead->shard->term); /* A3 */
    struct base_status status = txn__data_put(tables, chunk->writes, chunk->count, false, deadline);
    if (!note_full(lead, &status))
        return status;
    base_status_free(&status);
    return txn__data_put(tables, chunk->writes, chunk->count, true, deadline);
}

/* Writes a note, which is refused like any data. While all commits are refused, nothing else would
 * tell that there is room again. */
static CH_WAITS void try_space(struct txn__lead *lead)
{
    ch_time deadline = ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
    struct base_status status =
        txn__mark_put(lead->shard->tables, "space", BASE_BYTES_EMPTY, deadline);
    note_full(lead, &status);
    base_status_free(&status);
}

static uint64_t logged_written(struct txn__shard *shard)
{
    const struct txn__zone *zone = txn__zone_find(&shard->logged, shard->zone);
    return zone ? zone->written : 0;
}

bool txn__apply_is_stale(struct txn__lead *lead)
{
    const struct txn__batch *first = lead->shard->unwritten;
    return first && first->last <= lead->taken && first->last <= logged_written(lead->shard);
}

/* A3: this member must lead right before each call. False: the term is over, or the rows are
 * stale. */
static CH_WAITS bool put_until_done(struct txn__lead *lead, const struct chunk *chunk)
{
    int64_t pause_ms = TXN__RETRY_MS_MIN;
    while (!lead->closed && !ch_cancelled()) {
        ch_time deadline = ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
        struct base_status status = txn__lead_confirm(lead, deadline);
        if (txn__apply_is_stale(lead)) {
            base_status_free(&status);
            ch_trouble_over(lead->env, lead->applying);
            return false;
        }
        if (!base_failed(status) && chunk->count)
            status = put(lead, chunk, deadline);
        if (!base_failed(status)) {
            ch_trouble_over(lead->env, lead->applying);
            ch_count(lead->shard->metrics->applied_rows, chunk->count);
            return true;
        }
        if (!lead->closed)
            ch_trouble_because(lead->env, lead->applying, status.reason,
                               "writing to the data table fails: %s", base_status_text(&status));
        base_status_free(&status);
        txn__backoff(lead->env, &pause_ms);
    }
    return false;
}

/* The first unwritten batch is in the table from its place on. */
static void batch_applied(struct txn__lead *lead)
{
    struct txn__batch *batch = lead->shard->unwritten;
    BASE_ASSERT(batch->last <= lead->taken); /* R3: all its rows are in memory */
    for (size_t i = lead->place.version; i < batch->write_count; i++)
        txn__rows_applied(lead->rows, batch->versions[i]);
    for (size_t i = 0; i < batch->txn_count && !lead->delegate; i++)
        txn__lane_applied(lead, &batch->txns[i]);
    lead->place = (struct txn__place){ 0 };
    txn__shard_batch_written(lead->shard);
    /* A2: a kept batch has each row that the table lacks. */
    BASE_ASSERT(lead->shard->unwritten || !txn__rows_unapplied(lead->rows));
    ch_cond_broadcast(&lead->applied);
}

/* Collects a chunk of rows from any number of batches, writes it, and retires the batches that it
 * completes. */
static CH_WAITS void apply_chunk(struct txn__lead *lead, struct chunk *chunk)
{
    const struct txn__batch *first = lead->shard->unwritten;
    struct txn__place at = lead->place;
    size_t ended = 0;
    chunk->count = chunk->bytes = 0;
    for (const struct txn__batch *batch = first; batch && batch->last <= lead->taken;
         batch = TAILQ_NEXT(batch, link)) {
        if (!fill_from(chunk, batch, &at))
            break;
        ended++;
        at = (struct txn__place){ 0 };
    }
    if (chunk->count > chunk->count_max)
        ch_sim_probe(lead->env, "txlayer large commit applied in one call");
    sort_chunk(chunk);
    txn__presplit_run(&chunk->presplit, lead->shard->tables);
    if (!put_until_done(lead, chunk))
        return;
    BASE_ASSERT(lead->shard->unwritten == first); /* A1: only this fiber retires batches */
    while (ended--)
        batch_applied(lead);
    for (; lead->place.version < at.version; lead->place.version++)
        txn__rows_applied(lead->rows, lead->shard->unwritten->versions[lead->place.version]);
    if (at.version > 0)
        ch_sim_probe(lead->env, "txlayer batch applied in part");
    lead->place = at;
    txn__rows_applied_all(lead->rows);
    lead->untold = true;
    ch_cond_broadcast(&lead->commit_cond);
}

static void skip_stale(struct txn__lead *lead)
{
    while (txn__apply_is_stale(lead))
        batch_applied(lead);
    txn__rows_applied_all(lead->rows);
    ch_cond_broadcast(&lead->changed);
    ch_cond_broadcast(&lead->commit_cond);
}

static bool has_work(const struct txn__lead *lead)
{
    const struct txn__batch *next = lead->shard->unwritten;
    return next && next->last <= lead->taken;
}

/* Tells the other members how far the zone's data table is, so that they drop what it has. */
static CH_WAITS void tell(struct txn__lead *lead)
{
    uint64_t timestamp;
    if (!lead->delegate) {
        txn__log_touch(lead);
        return;
    }
    ch_time deadline = ch_in(lead->env, TXN__CONFIRM_MS * CH_MS);
    base_status_drop(txn__follow_now(lead, &lead->following, deadline, &timestamp));
    /* The next one tells if this one failed. But other shards may wait for the log to say it. */
    lead->untold = lead->has_spread && logged_written(lead->shard) < lead->shard->batched;
}

static CH_WAITS void gather(struct txn__lead *lead)
{
    ch_time until = ch_in(lead->env, GATHER_MS * CH_MS);
    while (!lead->closed && txn__rows_unapplied(lead->rows) < GATHER_BYTES &&
           txn__shard_written(lead->shard) >= lead->awaited)
        if (ch_cond_wait(&lead->apply_cond, until) != CH_OK)
            return;
}

static void run_applier(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct txn__lead *lead = arg;
    struct chunk chunk = { .writes = base_malloc(ROWS_MAX * sizeof(*chunk.writes)),
                           .spare = base_malloc(ROWS_MAX * sizeof(*chunk.spare)),
                           .starts = base_malloc((ROWS_MAX + 1) * sizeof(*chunk.starts)),
                           .count_max = ch_sim_threshold(lead->env, "txlayer rows of a write", 32,
                                                         TXN__MUTATIONS_MAX) };
    txn__presplit_init(&chunk.presplit, lead->env, lead->bulk.least);
    while (!lead->closed && !ch_cancelled()) {
        if (txn__apply_is_stale(lead))
            skip_stale(lead);
        if (has_work(lead) && !lead->follower) {
            gather(lead);
            apply_chunk(lead, &chunk);
            if (lead->delegate && ch_now(lead->env) - lead->following.since > TELL_AFTER_MS * CH_MS)
                tell(lead);
            continue;
        }
        int64_t tell_ms = lead->sharing.on ? GATHER_MS : TELL_AFTER_MS; /* for followers' R7 */
        ch_time until = lead->untold ? ch_in(lead->env, tell_ms * CH_MS) : CH_NEVER;
        if (base_failed(lead->full))
            until = ch_in(lead->env, FULL_MS * CH_MS);
        if (ch_cond_wait(&lead->apply_cond, until) != CH_TIMEOUT)
            continue;
        if (base_failed(lead->full))
            try_space(lead);
        if (lead->untold)
            tell(lead);
    }
    txn__presplit_free(&chunk.presplit);
    free(chunk.writes);
    free(chunk.spare);
    free(chunk.starts);
}

struct base_status txn__apply_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn applier", run_applier, lead);
}

/* No entry behind this one has a commit up to the timestamp. */
static uint64_t last_entry_with(const struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__batch *batch = TAILQ_LAST(&shard->batches, txn__batch_list);
    uint64_t index = shard->batched;
    for (; batch && batch->least > timestamp; batch = TAILQ_PREV(batch, txn__batch_list, link))
        index = batch->first - 1;
    return batch ? batch->last : index;
}

struct base_status txn__apply_await(struct txn__lead *lead, uint64_t timestamp, bool logged,
                                    ch_time deadline)
{
    struct txn__shard *shard = lead->shard;
    uint64_t index = last_entry_with(shard, timestamp);
    int64_t pause_ms = TXN__RETRY_MS_MIN;
    lead->awaited = index > lead->awaited ? index : lead->awaited;
    ch_cond_signal(&lead->apply_cond);
    while (!lead->closed && (logged ? logged_written(shard) : txn__shard_written(shard)) < index) {
        if (ch_now(lead->env) >= deadline || ch_cancelled())
            return base_status_make(BASE_UNAVAILABLE, "the data table of zone %s is behind",
                                    shard->zone);
        if (txn__shard_written(shard) < index && has_work(lead)) {
            (void)!ch_cond_wait(&lead->applied, deadline);
            continue;
        }
        if (logged && txn__shard_written(shard) >= index)
            tell(lead);
        txn__backoff(lead->env, &pause_ms);
    }
    return lead->closed ? txn__lead_gone(lead) : BASE_STATUS_OK;
}
