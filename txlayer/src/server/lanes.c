/* lanes.c: see lanes.h. Databases take turns, commit by commit. When a shard's queues are full, or
 * its data table is behind, a database that has little part in that still goes on. */
#include "lanes.h"

#include <stdlib.h>

#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "server.h"

enum {
    LITTLE_BYTES = 1 << 20,
    LOG_MS = 400, /* of a delayed commit's time, at least so much is left for the log */
    BEYOND_MAX =
        3, /* times a shard's limit: then all databases wait. One commit may bring it to two */
};

static struct txn__lane *find(const struct txn__lead *lead, struct base_bytes database)
{
    struct txn__lane *lane;
    HASH_FIND(hh, lead->lanes, database.data, database.len, lane);
    return lane;
}

struct txn__lane *txn__lane_of(struct txn__lead *lead, struct base_bytes database)
{
    struct txn__lane *lane = find(lead, database);
    if (lane)
        return lane;
    lane = base_calloc(1, sizeof(*lane) + database.len + 1);
    memcpy(lane->name, database.data, database.len);
    lane->lead = lead;
    lane->database = lane->following.database = base_bytes(lane->name, database.len);
    lane->first = txn__shard_is_first(lead->shard, database);
    TAILQ_INIT(&lane->queue);
    TAILQ_INIT(&lane->claims);
    HASH_ADD_KEYPTR(hh, lead->lanes, lane->name, database.len, lane);
    return lane;
}

struct txn__lane *txn__lane_if_spread(struct txn__lead *lead, struct base_bytes database)
{
    struct txn__lane *lane = lead->has_spread ? find(lead, database) : NULL;
    return lane && lane->first_map ? lane : NULL;
}

struct txn__lane *txn__lane_spread(struct txn__lead *lead, struct base_bytes database)
{
    struct txn__lane *lane = txn__lane_of(lead, database);
    if (!lane->first_map) {
        lane->first_map = txn__shard_first_map(lead->shard, database, &lane->arena);
        lane->mapped_at = ch_now(lead->env);
        lead->has_spread = true;
    }
    return lane;
}

void txn__lane_free(struct txn__lane *lane)
{
    BASE_ASSERT(TAILQ_EMPTY(&lane->queue));
    while (!TAILQ_EMPTY(&lane->claims))
        txn__claim_free(TAILQ_FIRST(&lane->claims));
    HASH_DEL(lane->lead->lanes, lane);
    txn__sample_free(&lane->load.groups);
    txn__sample_free(&lane->last_load.groups);
    base_arena_free(&lane->arena);
    free(lane);
}

const txn__map *txn__lane_map(const struct txn__lane *lane)
{
    const struct txn__mapped *mapped =
        txn__agreed_mapped(&lane->lead->shard->agreed, lane->database);
    return mapped ? mapped->database->map : lane->first_map;
}

struct base_status txn__moved(const struct txn__lead *lead)
{
    return base_status_make(TXN__MOVED, "shard %u has another map of the entity groups",
                            lead->shard->index);
}

struct base_status txn__lane_check(const struct txn__lane *lane, uint64_t version)
{
    const txn__map *map = txn__lane_map(lane);
    return map->version == version && txn__map_has(map, lane->lead->shard->index)
               ? BASE_STATUS_OK
               : txn__moved(lane->lead);
}

void txn__lane_count(struct txn__lead *lead, const struct txn__logged *txn)
{
    struct txn__lane *lane = txn__lane_of(lead, txn->database);
    lane->unapplied_bytes += txn->bytes;
    lane->unapplied_bulk_rows += txn__bulk_rows(lead, txn);
    if (!lead->ready || !txn->write_count || !txn->writes[0].group.len)
        return;
    struct txn__work work = txn__work_of(txn);
    lane->load.commits++;
    lane->load.work.all += work.all;
    lane->load.work.movable += work.movable;
    lead->shard->server->work += work.all;
    if (lane->last_load.notable)
        txn__sample_add_work(&lane->load.groups, txn, work.all);
    else if (2 * lane->last_load.commits > txn__balancer_commits(lead->shard->config))
        txn__sample_add(&lane->load.groups, txn->writes[0].group);
}

void txn__lane_applied(struct txn__lead *lead, const struct txn__logged *txn)
{
    struct txn__lane *lane = txn__lane_of(lead, txn->database);
    lane->unapplied_bytes -= txn->bytes;
    lane->unapplied_bulk_rows -= txn__bulk_rows(lead, txn);
}

void txn__lane_count_wait(struct txn__lead *lead, const struct txn__logged *txn, ch_time waited)
{
    struct txn__lane *lane = find(lead, txn->database);
    if (lane)
        lane->load.depth += txn__commits_worth(txn) * (double)waited / (double)CH_S;
}

/* A scan within one entity group asks only its owner. A long one asks all owners once, and then
 * reads only the table (S9). */
void txn__lane_count_scan(struct txn__lead *lead, const Strata__Txlayer__V1__ScanRequest *scan)
{
    if (scan->own || scan->bulk || scan->count_only)
        return;
    struct txn__lane *lane = find(lead, ch_bytes_of(scan->database));
    ch_thread_load_scans();
    lead->shard->server->scans++;
    if (lane) /* without one, the database has had no commit lately, and will not be sharded */
        lane->load.scans++;
}

/* ---- bulk commits ---- */

size_t txn__bulk_rows(const struct txn__lead *lead, const struct txn__logged *txn)
{
    return txn->write_count >= lead->bulk.least ? txn->write_count : 0;
}

/* The rows that hold a commit back. None do if it is a retry, or if the disks are full. */
static size_t backlog_for(struct txn__lead *lead, const struct txn__logged *txn)
{
    uint64_t known;
    if (!txn__bulk_rows(lead, txn) || lead->closed || base_failed(lead->full) ||
        txn__ids_find(lead->flying, txn->id, &known) ||
        txn__ids_find(lead->shard->ids, txn->id, &known))
        return 0;
    return txn__lane_of(lead, txn->database)->unapplied_bulk_rows;
}

/* The commit waits outside the queue, so small ones pass it. It waits for at most half of its time,
 * so that the client does not take the leader for dead. */
struct base_status txn__lane_pace(struct txn__lead *lead, const struct txn__logged *txn,
                                  ch_time deadline)
{
    if (backlog_for(lead, txn) < lead->bulk.delayed)
        return BASE_STATUS_OK;
    ch_time half = (deadline - ch_now(lead->env)) / 2;
    ch_time until = deadline - (half > LOG_MS * CH_MS ? half : LOG_MS * CH_MS);
    enum ch_outcome outcome = CH_OK;
    ch_sim_probe(lead->env, "txlayer bulk commit delayed");
    lead->awaited = lead->shard->batched; /* the applier shall not wait for more rows */
    ch_cond_signal(&lead->apply_cond);
    while (outcome == CH_OK && backlog_for(lead, txn) >= lead->bulk.delayed)
        outcome = CH_TRACE_WAIT("the data table", ch_cond_wait(&lead->applied, until));
    if (backlog_for(lead, txn) < lead->bulk.refused)
        return BASE_STATUS_OK;
    ch_sim_probe(lead->env, "txlayer bulk commit refused");
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED,
                         "%zu rows of large commits wait for the data table of shard %u",
                         backlog_for(lead, txn), lead->shard->index),
        TXN__QUEUE_RETRY_MS);
}

/* ---- queues ---- */

static bool is_little(size_t own, size_t all, size_t limit)
{
    return own <= LITTLE_BYTES && all < BEYOND_MAX * limit;
}

struct base_status txn__lane_push(struct txn__lane *lane, struct txn__op *op)
{
    struct txn__lead *lead = lane->lead;
    if (lead->queue_bytes && lead->queue_bytes + op->bytes > TXN__QUEUE_BYTES_MAX &&
        !is_little(lane->queue_bytes + op->bytes, lead->queue_bytes, TXN__QUEUE_BYTES_MAX))
        return base_status_retry_in(
            base_status_make(BASE_RESOURCE_EXHAUSTED,
                             "%zu bytes of commits wait for the log and the data table of shard %u",
                             lead->queue_bytes, lead->shard->index),
            TXN__QUEUE_RETRY_MS);
    if (TAILQ_EMPTY(&lane->queue))
        TAILQ_INSERT_TAIL(&lead->turns, lane, turn);
    TAILQ_INSERT_TAIL(&lane->queue, op, link);
    op->state = TXN__OP_QUEUED;
    op->lane = lane;
    lane->queue_bytes += op->bytes;
    lead->queue_bytes += op->bytes;
    ch_cond_broadcast(&lead->commit_cond);
    return BASE_STATUS_OK;
}

void txn__lane_remove(struct txn__op *op)
{
    struct txn__lane *lane = op->lane;
    struct txn__lead *lead = lane->lead;
    TAILQ_REMOVE(&lane->queue, op, link);
    TAILQ_REMOVE(&lead->turns, lane, turn);
    if (!TAILQ_EMPTY(&lane->queue))
        TAILQ_INSERT_TAIL(&lead->turns, lane, turn);
    lane->queue_bytes -= op->bytes;
    lead->queue_bytes -= op->bytes;
    op->lane = NULL;
    if (op->timestamp) /* reads may wait for it */
        ch_cond_broadcast(&lead->changed);
}

/* With full disks the commit is judged, so that it is refused. */
bool txn__lane_has_room(const struct txn__op *op)
{
    const struct txn__lead *lead = op->lane->lead;
    size_t unapplied = txn__rows_unapplied(lead->rows);
    return unapplied < txn__unapplied_max(lead->env) || base_failed(lead->full) ||
           is_little(op->lane->unapplied_bytes + op->bytes, unapplied,
                     txn__unapplied_max(lead->env));
}

/* A commit with a timestamp waits for nothing, because reads wait for it. */
struct txn__op *txn__lanes_next(const struct txn__lead *lead, bool only_stamped)
{
    for (struct txn__lane *lane = TAILQ_FIRST(&lead->turns); lane; lane = TAILQ_NEXT(lane, turn)) {
        struct txn__op *op = TAILQ_FIRST(&lane->queue);
        if (lane->first ? !only_stamped && txn__lane_has_room(op) : op->stamped)
            return op;
    }
    return NULL;
}

struct txn__op *txn__lanes_pop(struct txn__lead *lead)
{
    if (TAILQ_EMPTY(&lead->turns))
        return NULL;
    struct txn__op *op = TAILQ_FIRST(&TAILQ_FIRST(&lead->turns)->queue);
    txn__lane_remove(op);
    return op;
}
