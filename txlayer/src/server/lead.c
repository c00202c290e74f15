/* lead.c: see lead.h. */
#include "lanes.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/backoff.h"
#include "chassis/clock.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "chassis/trouble.h"
#include "server.h"

enum { AHEAD_S_MAX = 120 };
enum { FREED_BYTES_MAX = 4 << 20, FREEING_STEP_BYTES = 64 << 10 };

/* Not ch_now, which stands still while an emulator is paused: timestamps would stay behind. */
static int64_t running_ns(struct ch_env *env)
{
    return ch_boot_us(env) * CH_US;
}

void txn__metrics_init(struct ch_env *env, struct txn__metrics *metrics)
{
    metrics->commits =
        ch_counter(env, "strata_txlayer_commits_total", "", "transactions committed");
    metrics->aborts =
        ch_counter(env, "strata_txlayer_aborts_total", "", "transactions aborted by a conflict");
    metrics->repeats =
        ch_counter(env, "strata_txlayer_repeats_total", "", "duplicate commits recognized");
    metrics->entries =
        ch_counter(env, "strata_txlayer_log_entries_total", "", "Raft log entries proposed");
    metrics->log_bytes =
        ch_counter(env, "strata_txlayer_log_bytes_total", "", "Raft log bytes proposed");
    metrics->applied_rows =
        ch_counter(env, "strata_txlayer_applied_rows_total", "", "rows written to the data table");
    metrics->memory_hits =
        ch_counter(env, "strata_txlayer_memory_hits_total", "", "keys read from memory");
    metrics->table_reads =
        ch_counter(env, "strata_txlayer_table_reads_total", "", "keys read from the data table");
    metrics->pruned = ch_counter(env, "strata_txlayer_pruned_rows_total", "",
                                 "rows pruned by MVCC garbage collection");
    metrics->gap_skips = ch_counter(env, "strata_txlayer_gap_skips_total", "",
                                    "Ranges of tombstones that scans skipped without reading them");
    metrics->cached_scans = ch_counter(env, "strata_txlayer_cached_scans_total", "",
                                       "Scans answered from the cache of scan results");
    metrics->prepares =
        ch_counter(env, "strata_txlayer_prepares_total", "", "prepares of two-phase commits");
    metrics->resolved = ch_counter(env, "strata_txlayer_resolved_total", "",
                                   "Overdue two-phase commits that a participating shard finished");
    metrics->stamps = ch_counter(env, "strata_txlayer_stamp_requests_total", "",
                                 "Requests to the shard that is a database's timestamp oracle");
    metrics->maps = ch_counter(env, "strata_txlayer_map_changes_total", "",
                               "Changes to the assignment of entity groups to shards");
    metrics->follower_reads = ch_counter(env, "strata_txlayer_follower_reads_total", "",
                                         "Gets and scans that followers served for a busy leader");
    metrics->log_ns = ch_histogram(env, "strata_txlayer_log_ns", "", "time to commit a log entry");
    metrics->lock_wait_ns = ch_histogram(env, "strata_txlayer_lock_wait_ns", "",
                                         "time waited for another transaction's lock");
    metrics->batch_txns = ch_histogram(env, "strata_txlayer_batch_transactions", "",
                                       "transactions that share a batch");
    metrics->leading = ch_gauge(env, "strata_txlayer_shards_led", "", "shards this server leads");
}

struct txn__lead *txn__lead_new(struct txn__shard *shard)
{
    struct txn__lead *lead = base_calloc(1, sizeof(*lead));
    lead->env = shard->env;
    lead->shard = shard;
    shard->users++;
    uint64_t seed = ch_random(lead->env);
    lead->follower = !shard->term && !txn__shard_serves(shard);
    lead->conflict =
        txn__conflict_new(shard->server->budgets.conflict,
                          lead->follower ? shard->written_timestamp : shard->forgotten_timestamp);
    lead->rows = txn__rows_new(&shard->server->row_cache, shard->written_timestamp, seed);
    lead->gaps = txn__gaps_new(
        ch_sim_threshold(lead->env, "txlayer bytes of gaps", 4096, TXN__GAP_BYTES_MAX));
    lead->bulk = txn__bulk_limits(lead->env);
    lead->id = seed;
    lead->term = shard->term;
    lead->delegate = !shard->term;
    lead->refs = 1;
    snprintf(lead->logging, sizeof(lead->logging), "log of shard %u", shard->index);
    snprintf(lead->applying, sizeof(lead->applying), "applying of shard %u", shard->index);
    snprintf(lead->copying, sizeof(lead->copying), "copying of shard %u", shard->index);
    snprintf(lead->resolving, sizeof(lead->resolving), "two-phase commit in shard %u",
             shard->index);
    snprintf(lead->timing, sizeof(lead->timing), "timestamps of shard %u", shard->index);
    ch_sem_init(&lead->passing, 1);
    ch_gate_init(&lead->gate, lead->env, "txn lead");
    TAILQ_INIT(&lead->flights);
    TAILQ_INIT(&lead->turns);
    TAILQ_INIT(&lead->decided);
    lead->flying = txn__ids_new(TXN__IDS_MAX);
    lead->locks = txn__locks_new(TXN__LOCK_BYTES_MAX);
    txn__oracle_init(&lead->oracle, shard->limit, ch_wall_us(lead->env), running_ns(lead->env));
    txn__claims_load(lead);
    return lead;
}

/* The full keys of `count` writes of a transaction, from the write `first` on. */
struct full_keys {
    size_t first, count;
    struct base_bytes at[TXN__KEYS_TOGETHER];
    struct base_buf bytes;
};

/* Goes on to the next writes. False: there are none, and the memory is freed. */
static CH_WAITS bool next_keys(const struct txn__logged *txn, struct full_keys *keys)
{
    keys->first += keys->count;
    keys->count = MIN(txn->write_count - keys->first, TXN__KEYS_TOGETHER);
    if (keys->first && keys->first % TXN__LOOK_ROWS == 0)
        ch_yield_if_long();
    if (!keys->count) {
        base_buf_free(&keys->bytes);
        return false;
    }
    const struct txn__logged_write *writes = &txn->writes[keys->first];
    size_t prefix = txn->database.len + 1, bytes = 0;
    for (size_t i = 0; i < keys->count; i++) {
        __builtin_prefetch(writes[i].key.data);
        bytes += prefix + writes[i].key.len;
    }
    base_buf_clear(&keys->bytes);
    base_buf_reserve(&keys->bytes, bytes); /* so no key moves */
    for (size_t i = 0; i < keys->count; i++) {
        keys->at[i] = base_bytes(keys->bytes.data + keys->bytes.len, prefix + writes[i].key.len);
        txn__full_key(txn->database, writes[i].key, &keys->bytes);
    }
    return true;
}

void txn__lead_note_writes(struct txn__lead *lead, const struct txn__logged *txn,
                           uint64_t timestamp)
{
    for (struct full_keys keys = { 0 }; next_keys(txn, &keys);)
        txn__conflict_add_all(lead->conflict, keys.at, keys.count, timestamp);
}

void txn__lead_note_range(struct txn__lead *lead, const struct txn__logged *txn, uint64_t timestamp)
{
    size_t ascending = txn__logged_ascending(txn);
    struct txn__logged rest = *txn;
    if (ascending >= lead->bulk.least) {
        struct base_arena arena = { 0 };
        txn__conflict_add_range(
            lead->conflict, txn__full_key_in(&arena, txn->database, txn->writes[0].key),
            txn__full_key_in(&arena, txn->database, txn->writes[ascending - 1].key), timestamp);
        base_arena_free(&arena);
        rest.writes += ascending;
        rest.write_count -= ascending;
        ch_sim_probe(lead->env, "txlayer writes noted as a range");
    }
    txn__lead_note_writes(lead, &rest, timestamp);
}

static CH_WAITS void take_rows(struct txn__lead *lead, const struct txn__logged *txn,
                               struct txn__version **versions)
{
    bool bulk = txn__bulk_rows(lead, txn) > 0;
    for (struct full_keys keys = { 0 }; next_keys(txn, &keys);) {
        const struct txn__logged_write *writes = &txn->writes[keys.first];
        for (size_t i = 0; i < keys.count; i++)
            txn__rows_prefetch(lead->rows, keys.at[i]);
        for (size_t i = 0; i < keys.count; i++)
            *versions++ = txn__rows_put(lead->rows, keys.at[i], txn->timestamp, writes[i].is_delete,
                                        writes[i].value, bulk);
    }
}

static CH_WAITS void take_transaction(struct txn__lead *lead, const struct txn__logged *txn,
                                      bool unwritten, struct txn__version **versions)
{
    bool puts = false;
    if (unwritten && !lead->delegate)
        txn__lane_count(lead, txn);
    if (!lead->flight_count) /* else they were noted when the batch was made */
        txn__lead_note_writes(lead, txn, txn->timestamp);
    if (unwritten)
        take_rows(lead, txn, versions);
    if (!lead->follower)
        txn__horizons_changed(lead, txn->database, txn->timestamp);
    for (size_t w = 0; w < txn->write_count && !puts; w++)
        puts = !txn->writes[w].is_delete;
    if (puts && lead->records_changes)
        txn__changes_add(&lead->changes, txn->database);
}

struct base_status txn__lead_take(struct txn__lead *lead, struct txn__batch *batch)
{
    const struct txn__batch *first = lead->shard->unwritten;
    bool unwritten = first && batch->first >= first->first;
    const struct txn__flight *flight = TAILQ_FIRST(&lead->flights);
    size_t n = 0;
    BASE_ASSERT(batch->first > lead->taken); /* L1: batches come once, and in order */
    base_arena_reset(&batch->arena);
    BASE_TRY(txn__body_decode(base_buf_bytes(&batch->body), &batch->arena, &batch->txns,
                              &batch->txn_count));
    if (flight) {
        /* L4, L5: it is this leader's oldest batch in flight, so the conflict index has it (C1). */
        BASE_ASSERT(batch->term == lead->term && batch->txn_count == flight->txn_count);
        BASE_ASSERT(batch->timestamp <= flight->limit); /* T2: the next leader begins above it */
    }
    batch->write_count = 0;
    for (size_t i = 0; i < batch->txn_count; i++)
        batch->write_count += batch->txns[i].write_count;
    batch->versions = BASE_NEW_ARRAY(&batch->arena, struct txn__version *, batch->write_count);
    for (size_t i = 0; i < batch->txn_count; i++) {
        take_transaction(lead, &batch->txns[i], unwritten, &batch->versions[n]);
        n += batch->txns[i].write_count;
    }
    return BASE_STATUS_OK;
}

void txn__lead_ref(struct txn__lead *lead)
{
    lead->refs++;
}

static void run_freeing(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__rows *rows = arg;
    while (txn__rows_shrink(rows, FREEING_STEP_BYTES))
        ch_yield_if_long();
    txn__rows_free(rows);
}

/* Freeing millions of rows at once would hold up the server's other shards, and this shard's next
 * term. The rows count against the cache until they are gone. */
static void rows_give_back(struct txn__lead *lead)
{
    struct txn__rows *rows = lead->rows;
    bool is_large =
        txn__rows_bytes(rows) >
        ch_sim_threshold(lead->env, "txlayer bytes of rows freed at once", 256, FREED_BYTES_MAX);
    if (is_large && base_status_drop(ch_gate_spawn(&lead->shard->server->gate, "txn freeing rows",
                                                   run_freeing, rows)) == BASE_OK)
        ch_sim_probe(lead->env, "txlayer rows freed in steps");
    else
        txn__rows_free(rows);
}

void txn__lead_unref(struct txn__lead *lead)
{
    struct txn__flight *flight;
    BASE_ASSERT(lead->refs > 0);
    if (--lead->refs)
        return;
    BASE_ASSERT(lead->closed && lead->gate.inside == 0);
    while ((flight = TAILQ_FIRST(&lead->flights)))
        txn__flight_end(lead, flight);
    while (lead->lanes)
        txn__lane_free(lead->lanes);
    base_buf_free(&lead->steps);
    txn__locks_free(lead->locks);
    txn__ids_free(lead->flying);
    txn__conflict_free(lead->conflict);
    rows_give_back(lead);
    txn__gaps_free(lead->gaps);
    txn__horizons_free(lead);
    txn__changes_free(&lead->changes);
    base_status_free(&lead->why);
    base_status_free(&lead->full);
    lead->shard->users--;
    free(lead);
}

struct base_status txn__lead_gone(const struct txn__lead *lead)
{
    return base_status_make(BASE_UNAVAILABLE, "this server no longer serves shard %u: %s",
                            lead->shard->index, base_status_text(&lead->why));
}

void txn__ops_gone(struct txn__lead *lead, struct txn__op_list *ops)
{
    struct txn__op *op;
    while ((op = TAILQ_FIRST(ops))) {
        TAILQ_REMOVE(ops, op, link);
        txn__op_finish(op, 0,
                       base_status_wrap(txn__lead_gone(lead), "the commit's outcome is unknown"));
    }
}

void txn__lead_close(struct txn__lead *lead, struct base_status why)
{
    if (lead->closed) {
        base_status_free(&why);
        return;
    }
    lead->closed = true;
    lead->why = why;
    ch_trouble_over(lead->env, lead->logging);
    ch_trouble_over(lead->env, lead->applying);
    ch_trouble_over(lead->env, lead->timing);
    struct txn__flight *flight;
    for (struct txn__op *op; (op = txn__lanes_pop(lead));)
        txn__op_finish(op, 0, txn__lead_gone(lead));
    TAILQ_FOREACH(flight, &lead->flights, link)
    txn__ops_gone(lead, &flight->ops);
    ch_cond_broadcast(&lead->changed);
    ch_cond_broadcast(&lead->over);
    ch_cond_broadcast(&lead->apply_cond);
    ch_cond_broadcast(&lead->applied);
    ch_cond_broadcast(&lead->commit_cond);
    txn__locks_drop_all(lead->locks);
}

struct base_status txn__lead_confirm(struct txn__lead *lead, ch_time deadline)
{
    if (lead->closed)
        return txn__lead_gone(lead);
    if (lead->delegate)
        return txn__follow_confirm(lead, deadline);
    if (con_log_has_lease(lead->shard->log)) {
        ch_sim_probe(lead->env, "txlayer leader confirmed by its lease");
        return BASE_STATUS_OK;
    }
    struct base_status status = con_log_read_barrier(lead->shard->log, deadline);
    if (!base_failed(status) && lead->closed)
        return txn__lead_gone(lead);
    if (status.code == BASE_FAILED_PRECONDITION) {
        base_status_free(&status);
        return base_status_make(BASE_UNAVAILABLE, "shard %u: this server may no longer lead",
                                lead->shard->index);
    }
    return status;
}

struct base_status txn__lead_wait(struct txn__lead *lead, ch_time deadline, const char *what)
{
    enum ch_outcome outcome =
        lead->closed ? CH_OK
                     : CH_TRACE_WAIT("commits under way", ch_cond_wait(&lead->changed, deadline));
    return lead->closed ? txn__lead_gone(lead) : ch_outcome_status(outcome, what);
}

uint64_t txn__lead_now(struct txn__lead *lead)
{
    return txn__oracle_now(&lead->oracle, ch_wall_us(lead->env), running_ns(lead->env));
}

void txn__lead_check_clock(struct txn__lead *lead)
{
    if (lead->closed || lead->delegate)
        return;
    uint64_t now = txn__lead_now(lead);
    long long ahead_s =
        ((int64_t)MAX(now, lead->oracle.last) - ch_wall_us(lead->env)) / (CH_S / CH_US);
    if (ahead_s <= AHEAD_S_MAX)
        ch_trouble_over(lead->env, lead->timing);
    else
        ch_trouble_ahead(lead->env, lead->timing,
                         "they are %lld h %lld min ahead of the clock, because a clock was wrong. "
                         "They return to the clock when it has caught up, or when you restore a "
                         "backup into a new cluster",
                         ahead_s / 3600, ahead_s / 60 % 60);
}

void txn__backoff(struct ch_env *env, int64_t *ms)
{
    ch_time pause = *ms * CH_MS / 2 + (ch_time)ch_random_below(env, (uint64_t)(*ms * CH_MS));
    *ms = base_backoff(*ms, TXN__RETRY_MS_MAX, 1);
    if (ch_sleep_until(env, ch_in(env, pause)) == CH_CANCELLED)
        ch_yield();
}
