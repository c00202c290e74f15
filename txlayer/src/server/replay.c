/* replay.c: see replay.h.
 *
 * A leader takes three steps, and all shards finish one before any begins the next:
 * 1. It announces how far back its log reaches, which limits the others' replay (replayable.h).
 * 2. It writes its commits, and reports that.
 * 3. It serves. Any shard's log may have rows of a sharded database. So a shard that served sooner
 *    could cache a row as missing, or let the table collect a tombstone that the replay relies on.
 * The name service has the progress, so a restart or a new leader repeats at most one step. */
#include "replay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "server.h"

enum {
    TABLE_CALL_S = 60,
    NAMES_S = 5,
    LOOK_MS = 20,           /* between two looks at the other shards' progress */
    AFTER_FAILURE_MS = 500, /* before the next try */
    COPIED_BYTES_MAX = 1 << 20,
    TROUBLE_NAME_MAX = 32,
};

/* ---- whether a replay is due ---- */

void txn__replay_learn(struct txn__server *server)
{
    struct txn__replay *replay = &server->replay;
    uint64_t known = replay->progress.recovery;
    size_t count = 0;
    const struct ch_name_entry *nodes = ch_name_watch_entries(server->recovered, &count);
    txn__progress_read(&replay->progress, server->cell, nodes, count);
    if (replay->state != TXN__REPLAY_UNKNOWN && replay->progress.recovery > known) {
        /* This process ran on another host during the recovery. Its members have forgotten batches
         * that their logs still have, and its caches are from before the damage. */
        replay->state = TXN__REPLAY_DUE;
        ch_service_fail(server->env, base_status_make(BASE_UNAVAILABLE,
                                                      "the cluster was recovered, so this server "
                                                      "must restart and read its logs again"));
    } else if (replay->state != TXN__REPLAY_OVER) {
        bool done = txn__progress_behind(&replay->progress, TXN__REPLAY_DONE) == TXN__NO_SHARD;
        replay->state = done ? TXN__REPLAY_OVER : TXN__REPLAY_DUE;
    }
}

/* Recovery works only in a cluster of one zone. With several, the leader may be in another zone,
 * where it would never learn that this one waits. */
bool txn__replay_is_due(const struct txn__shard *shard)
{
    BASE_ASSERT(shard->server->replay.state != TXN__REPLAY_UNKNOWN); /* read before any log opens */
    return shard->server->replay.state == TXN__REPLAY_DUE && shard->logged.count <= 1;
}

/* Nothing is collected while a replay is due. So the retention then counts back from the recovery,
 * and all shards have the same limit, however long the command was interrupted. */
struct txn__replay_limits txn__replay_limits_of(const struct txn__shard *shard,
                                                const struct txn__agreed *agreed, uint64_t reached)
{
    const struct txn__replay_progress *progress = &shard->server->replay.progress;
    uint64_t clock_us =
        txn__replay_is_due(shard) ? progress->recovered_us : (uint64_t)ch_wall_us(shard->env);
    uint64_t latest = MAX(clock_us, reached);
    uint64_t retention_us = (uint64_t)(shard->config->retention / CH_US);
    return (struct txn__replay_limits){ .collected_until = latest - MIN(latest, retention_us),
                                        .all_logs_since = txn__progress_since(progress),
                                        .agreed = agreed };
}

/* ---- writing commits ---- */

static struct base_status term_check(const struct txn__shard *shard, uint64_t term)
{
    return shard->term == term ? BASE_STATUS_OK
                               : base_status_make(BASE_UNAVAILABLE, "this member's term is over");
}

static CH_WAITS struct base_status cells_put(const struct txn__replay_writer *writer, size_t count,
                                             bool reserve)
{
    struct txn__shard *shard = writer->shard;
    ch_time deadline = ch_in(shard->env, TABLE_CALL_S * CH_S);
    if (!count)
        return BASE_STATUS_OK;
    if (writer->term) {
        BASE_TRY(con_log_read_barrier(shard->log, deadline));
        BASE_TRY(term_check(shard, writer->term));
    }
    return txn__data_put(shard->tables, writer->cells, count, reserve, deadline);
}

static int order_cells(const void *a, const void *b)
{
    const struct txn__cell_write *left = a;
    const struct txn__cell_write *right = b;
    return base_bytes_cmp(left->write->key, right->write->key);
}

/* Reads cells of one commit, and moves those that the table lacks to `*kept`, which it advances. */
static CH_WAITS struct base_status commit_sift(struct txn__shard *shard,
                                               struct txn__cell_write *cells, size_t count,
                                               struct base_arena *arena,
                                               struct txn__cell_write **kept)
{
    struct base_bytes *keys = BASE_NEW_ARRAY(arena, struct base_bytes, count);
    struct txn__seen *seen = BASE_NEW_ARRAY(arena, struct txn__seen, count);
    qsort(cells, count, sizeof(*cells), order_cells);
    for (size_t i = 0; i < count; i++)
        keys[i] = txn__full_key_in(arena, cells[i].database, cells[i].write->key);
    for (size_t at = 0, got = 0; at < count; at += got)
        BASE_TRY(txn__data_get(shard->tables, cells->timestamp, keys + at, count - at,
                               TXN__MUTATE_BYTES_MAX, 0, true,
                               ch_in(shard->env, TABLE_CALL_S * CH_S), arena, seen + at, &got));
    for (size_t i = 0; i < count; i++) {
        const struct txn__logged_write *write = cells[i].write;
        if (seen[i].timestamp != cells[i].timestamp || seen[i].found == write->is_delete ||
            (seen[i].found && !base_bytes_eq(seen[i].value, write->value)))
            *(*kept)++ = cells[i];
    }
    return BASE_STATUS_OK;
}

/* Leaves only those of the writer's `*count` cells that the table lacks. */
static CH_WAITS struct base_status cells_sift(struct txn__replay_writer *writer, size_t *count)
{
    struct txn__cell_write *kept = writer->cells;
    struct txn__cell_write *end = writer->cells + *count;
    for (struct txn__cell_write *first = writer->cells, *next = first; first < end; first = next) {
        struct base_arena arena = { 0 };
        while (next < end && next->timestamp == first->timestamp &&
               base_bytes_eq(next->database, first->database))
            next++;
        struct base_status status =
            commit_sift(writer->shard, first, (size_t)(next - first), &arena, &kept);
        base_arena_free(&arena);
        BASE_TRY(status);
    }
    *count = (size_t)(kept - writer->cells);
    return BASE_STATUS_OK;
}

/* These commits were acknowledged, so they may use the disks' reserve (A4). But the logs of all
 * shards may not fit into it, and Datastore takes no deletes before the replay is over. So on full
 * disks a replay that is due writes only what the table lacks, at the cost of a read for each
 * commit. Nothing is collected meanwhile, so a tombstone that such a read finds stays. */
struct base_status txn__replay_flush(struct txn__replay_writer *writer)
{
    size_t count = writer->count;
    writer->count = writer->bytes = 0;
    if (txn__replay_is_due(writer->shard)) {
        struct base_status status = cells_put(writer, count, false);
        if (!tab_is_refused(&status))
            return status;
        base_status_free(&status);
        BASE_TRY(cells_sift(writer, &count));
    }
    return cells_put(writer, count, true);
}

struct base_status txn__replay_add(struct txn__replay_writer *writer, const struct txn__logged *txn)
{
    if (!writer->cells)
        writer->cells = base_calloc(TXN__MUTATIONS_MAX, sizeof(*writer->cells));
    for (size_t i = 0; i < txn->write_count; i++) {
        const struct txn__logged_write *write = &txn->writes[i];
        writer->cells[writer->count++] = (struct txn__cell_write){ .database = txn->database,
                                                                   .timestamp = txn->timestamp,
                                                                   .write = write };
        writer->bytes += txn->database.len + write->key.len + write->value.len;
        if (writer->count == TXN__MUTATIONS_MAX || writer->bytes >= TXN__MUTATE_BYTES_MAX)
            BASE_TRY(txn__replay_flush(writer));
    }
    return BASE_STATUS_OK;
}

void txn__replay_writer_free(struct txn__replay_writer *writer)
{
    free(writer->cells);
    writer->cells = NULL;
}

/* ---- reporting ---- */

static struct txn__replay_report report_now(const struct txn__shard *shard)
{
    const struct txn__replay_progress *progress = &shard->server->replay.progress;
    return progress->reports ? progress->reports[shard->index]
                             : (struct txn__replay_report){ .stage = TXN__REPLAY_SILENT };
}

static uint32_t shards_known(const struct txn__shard *shard, const struct txn__agreed *agreed)
{
    uint32_t count = shard->server->shard_count;
    for (const struct txn__mapped *at = agreed->mapped; at; at = at->hh.next)
        for (size_t i = 0; i < at->database->map->n_owners; i++)
            count = MAX(count, at->database->map->owners[i]->shard + 1);
    return count;
}

struct base_status txn__replay_report(struct txn__shard *shard, const struct txn__agreed *agreed,
                                      struct txn__replay_report report)
{
    struct txn__server *server = shard->server;
    struct txn__replay_report last = report_now(shard);
    if (!txn__replay_is_due(shard) || last.stage == TXN__REPLAY_DONE)
        return BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    ch_time deadline = ch_in(shard->env, NAMES_S * CH_S);
    report.shard_count = shards_known(shard, agreed);
    /* The condition keeps a deposed leader from taking back its successor's progress. */
    struct base_status status =
        ch_name_set(server->holds.naming, txn__report_name(server->cell, shard->index, &arena),
                    txn__report_value(server->replay.progress.recovery, &report, &arena),
                    (int64_t)last.version, false, deadline, &report.version);
    base_arena_free(&arena);
    /* The next step is chosen by what the watch shows. */
    while (!base_failed(status) && report_now(shard).version < report.version)
        if (ch_now(shard->env) >= deadline ||
            ch_sleep_until(shard->env, ch_in(shard->env, LOOK_MS * CH_MS)) == CH_CANCELLED)
            status = base_status_make(BASE_UNAVAILABLE, "the name service does not show it yet");
    if (base_failed(status))
        status.code = BASE_UNAVAILABLE; /* whatever the cause, the caller tries again */
    return base_status_wrap(status, "report the replay of shard %" PRIu32, shard->index);
}

/* ---- a leader's steps ---- */

struct leader_replay {
    struct txn__replay_writer writer;
    struct txn__replay_limits limits;
    struct txn__replay_report report;
    struct base_arena arena; /* has the commits that the writer borrows */
    size_t copied_bytes;
};

/* It works on a copy, because a member that is deposed during a write may drop its batches. */
static CH_WAITS struct base_status batch_replay(struct leader_replay *replay,
                                                const struct txn__batch *batch)
{
    struct base_bytes body = base_bytes_dup(&replay->arena, base_buf_bytes(&batch->body));
    struct txn__logged *txns = NULL;
    size_t count = 0;
    BASE_TRY(txn__body_decode(body, &replay->arena, &txns, &count));
    for (size_t i = 0; i < count; i++) {
        if (!txn__is_replayable(&replay->limits, &txns[i], true)) {
            replay->report.left_out++;
            continue;
        }
        replay->report.commits++;
        BASE_TRY(txn__replay_add(&replay->writer, &txns[i]));
    }
    replay->copied_bytes += body.len;
    if (replay->copied_bytes < COPIED_BYTES_MAX)
        return BASE_STATUS_OK;
    BASE_TRY(txn__replay_flush(&replay->writer));
    base_arena_reset(&replay->arena);
    replay->copied_bytes = 0;
    return BASE_STATUS_OK;
}

/* The applier writes the batches from `unwritten` on, as after any election. */
static CH_WAITS struct base_status batches_replay(struct leader_replay *replay)
{
    struct txn__shard *shard = replay->writer.shard;
    for (const struct txn__batch *batch = TAILQ_FIRST(&shard->batches);
         batch && batch != shard->unwritten; batch = TAILQ_NEXT(batch, link)) {
        BASE_TRY(batch_replay(replay, batch));
        ch_yield_if_long();
        BASE_TRY(term_check(shard, replay->writer.term)); /* so `batch` is still in the list */
        if (!txn__replay_is_due(shard)) /* an earlier leader's report has arrived late */
            return BASE_STATUS_OK;
    }
    return txn__replay_flush(&replay->writer);
}

static CH_WAITS struct base_status log_replay(struct txn__shard *shard, uint64_t since)
{
    struct leader_replay replay = {
        .writer = { .shard = shard, .term = shard->term },
        .limits = txn__replay_limits_of(shard, &shard->agreed, MAX(shard->closed, shard->newest)),
        .report = { .stage = TXN__REPLAY_DONE, .since = since },
    };
    replay.limits.log_is_complete = true; /* Raft elects only a member that has every commit */
    struct base_status status = batches_replay(&replay);
    txn__replay_writer_free(&replay.writer);
    base_arena_free(&replay.arena);
    BASE_TRY(status);
    BASE_TRY(txn__replay_report(shard, &shard->agreed, replay.report));
    ch_sim_probe(shard->env, "txlayer log replayed by its leader");
    if (replay.report.commits || replay.report.left_out)
        ch_event(shard->env, CH_LOG_INFO,
                 "%s has replayed %" PRIu64 " commits after the recovery, and left out %" PRIu64,
                 shard->name, replay.report.commits, replay.report.left_out);
    return BASE_STATUS_OK;
}

/* *awaited: the shard that holds up the next step; TXN__NO_SHARD: this one has taken a step. */
static CH_WAITS struct base_status leader_step(struct txn__shard *shard, uint32_t *awaited)
{
    const struct txn__replay_progress *progress = &shard->server->replay.progress;
    struct txn__replay_report last = report_now(shard);
    /* No batch has been forgotten since the start, so this is the timestamp of the snapshot. */
    uint64_t since = shard->agreed.mapped ? shard->forgotten_timestamp : 0;
    *awaited = TXN__NO_SHARD;
    if (last.stage == TXN__REPLAY_SILENT ||
        (last.stage == TXN__REPLAY_ANNOUNCED && last.since != since))
        return txn__replay_report(
            shard, &shard->agreed,
            (struct txn__replay_report){ .stage = TXN__REPLAY_ANNOUNCED, .since = since });
    *awaited = txn__progress_behind(progress, TXN__REPLAY_ANNOUNCED);
    if (*awaited != TXN__NO_SHARD)
        return BASE_STATUS_OK;
    if (last.stage == TXN__REPLAY_ANNOUNCED)
        return log_replay(shard, since);
    *awaited = txn__progress_behind(progress, TXN__REPLAY_DONE);
    return BASE_STATUS_OK;
}

void txn__replay_step(struct txn__shard *shard)
{
    uint64_t term = shard->term;
    uint32_t awaited = TXN__NO_SHARD;
    char what[TROUBLE_NAME_MAX];
    struct base_status status = term ? leader_step(shard, &awaited) : BASE_STATUS_OK;
    int64_t pause_ms = base_failed(status) ? AFTER_FAILURE_MS : LOOK_MS;
    snprintf(what, sizeof(what), "replay of shard-%" PRIu32, shard->index);
    if (base_failed(status))
        ch_trouble_because(shard->env, what, status.reason, "%s", base_status_text(&status));
    else if (awaited != TXN__NO_SHARD)
        ch_trouble(shard->env, what,
                   "after a recovery, Datastore waits until every shard has replayed its log, and "
                   "shard %" PRIu32 " has not. If strata recover cluster has ended, repeat it",
                   awaited);
    base_status_free(&status);
    (void)!ch_sleep_until(shard->env, ch_in(shard->env, pause_ms * CH_MS));
    if (!shard->term || !txn__replay_is_due(shard) || ch_cancelled())
        ch_trouble_over(shard->env, what);
}
