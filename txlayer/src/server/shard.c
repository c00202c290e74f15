/* shard.c: see shard.h. The log's calls must not wait, but taking a large batch into memory takes
 * long. So they leave what they bring in a queue, and the taker, a fiber, takes it in order.
 *
 * README.md, invariants L1 to L5. */
#include "shard.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/memory.h"
#include "chassis/sample.h"
#include "chassis/service.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "chassis/usage.h"
#include "lanes.h"
#include "late_writes.h"
#include "memory/database.h"
#include "server.h"

enum { LOOK_S = 5, LOOKS_WITHOUT_LEADER = 2 };

/* An entry of the log, or the image of a state that takes the place of this member's. */
struct txn__arrival {
    TAILQ_ENTRY(txn__arrival) link;
    uint64_t index;
    bool is_image;
    size_t len;
    uint8_t bytes[];
};

/* ---- batches ---- */

static void batch_free(struct txn__batch *batch)
{
    base_arena_free(&batch->arena);
    base_buf_free(&batch->body);
    free(batch);
}

/* Forgets the oldest batch, which is in the data table. */
static void forget_first(struct txn__shard *shard)
{
    struct txn__batch *batch = TAILQ_FIRST(&shard->batches);
    shard->kept_bytes -= batch->body.len;
    shard->forgotten_timestamp = batch->timestamp;
    TAILQ_REMOVE(&shard->batches, batch, link);
    batch_free(batch);
}

struct txn__zone *txn__shard_zone(struct txn__shard *shard)
{
    return txn__zone_find(&shard->zones, shard->zone);
}

struct txn__zone *txn__shard_zone_named(struct txn__shard *shard, struct base_bytes name)
{
    for (size_t i = 0; i < shard->zones.count; i++)
        if (base_bytes_eq_str(name, shard->zones.at[i].name))
            return &shard->zones.at[i];
    return NULL;
}

bool txn__shard_is_first(const struct txn__shard *shard, struct base_bytes database)
{
    return txn__shard_of(database, shard->server->first_shards) == shard->index;
}

txn__map *txn__shard_first_map(const struct txn__shard *shard, struct base_bytes database,
                               struct base_arena *arena)
{
    return txn__map_first(arena, txn__shard_of(database, shard->server->first_shards), shard->zone);
}

bool txn__shard_serves(struct txn__shard *shard)
{
    const struct txn__zone *zone = txn__shard_zone(shard);
    return zone && strcmp(zone->server, shard->self) == 0;
}

uint64_t txn__shard_written(const struct txn__shard *shard)
{
    return shard->unwritten ? shard->unwritten->first - 1 : shard->whole;
}

bool txn__shard_outdated(const struct txn__shard *shard)
{
    return !TAILQ_EMPTY(&shard->arrivals) && TAILQ_FIRST(&shard->arrivals)->is_image;
}

void txn__shard_batch_written(struct txn__shard *shard)
{
    struct txn__batch *batch = shard->unwritten;
    shard->written_timestamp = batch->timestamp;
    shard->kept_bytes += batch->body.len;
    base_arena_free(&batch->arena);
    shard->unwritten = TAILQ_NEXT(batch, link);
    if (txn__replay_is_due(shard)) /* Y8: the table may have lost any batch since the snapshot */
        return;
    while (shard->kept_bytes > shard->server->budgets.kept)
        forget_first(shard);
}

/* ---- the size of the log ---- */

/* Every member measures the log, and does so again when it starts. So a new leader knows how much
 * is kept for a zone. Entries count uncompressed, as that zone's members keep them in memory. */
static void measure(struct txn__shard *shard, const struct txn__arrival *arrival)
{
    struct txn__log_size *samples = shard->samples;
    if (!samples[0].index ||
        shard->bytes - samples[0].bytes > shard->config->behind_bytes / TXN__SAMPLES) {
        memmove(samples + 1, samples, TXN__SAMPLES * sizeof(*samples));
        samples[0] = (struct txn__log_size){ arrival->index, shard->bytes };
    }
    shard->bytes += arrival->len + txn__entry_saved_bytes(base_bytes(arrival->bytes, arrival->len));
}

bool txn__shard_far_behind(const struct txn__shard *shard, uint64_t index)
{
    for (size_t i = 0; i <= TXN__SAMPLES && shard->samples[i].index > index; i++)
        if (shard->bytes - shard->samples[i].bytes >= shard->config->behind_bytes)
            return true;
    return false;
}

/* ---- taking entries ---- */

/* Remembers the ids of the batch's transactions. */
static struct base_status take_ids(struct txn__shard *shard, struct txn__batch *batch)
{
    struct base_bytes in = base_buf_bytes(&batch->body);
    while (in.len) {
        struct base_bytes id;
        uint64_t timestamp;
        if (!txn__body_skip(&in, &timestamp, &id))
            return base_status_make(BASE_DATA_LOSS, "a batch does not decode at byte %zu",
                                    batch->body.len - in.len);
        if (id.len == TXN__ID_BYTES)
            txn__ids_add(shard->ids, id, timestamp);
        batch->timestamp = shard->newest = MAX(shard->newest, timestamp);
        batch->least = timestamp < batch->least ? timestamp : batch->least;
    }
    return BASE_STATUS_OK;
}

/* What the leader says of the zones. The member that serves a zone knows better what is written
 * there. */
static void take_zones(struct txn__shard *shard, struct txn__zones *zones)
{
    /* An image knows the zones better than the entries that follow it at first. */
    for (size_t i = 0; i < zones->count; i++) {
        const struct txn__zone *known = txn__zone_find(&shard->logged, zones->at[i].name);
        if (known && known->missed > zones->at[i].missed)
            zones->at[i] = *known;
    }
    shard->logged = *zones;
    if (shard->lead && !shard->lead->delegate)
        return;
    const struct txn__zone *zone = txn__shard_zone(shard);
    uint64_t missed = zone ? zone->missed : 0;
    shard->zones = *zones;
    zone = txn__shard_zone(shard);
    if (shard->lead && zone && zone->missed != missed) /* its reads would lack what A5 skips */
        txn__lead_close(shard->lead, base_status_make(BASE_UNAVAILABLE, "the zone has to copy"));
    if (shard->lead && shard->lead->follower == txn__shard_serves(shard))
        txn__lead_close(shard->lead,
                        base_status_make(BASE_UNAVAILABLE, "the zone's delegate has changed"));
    while (!shard->lead && zone && shard->unwritten && shard->unwritten->last <= zone->written)
        txn__shard_batch_written(shard);
    ch_cond_broadcast(&shard->turn);
}

static CH_WAITS struct base_status take_commits(struct txn__shard *shard, struct txn__taken *taken,
                                                uint64_t index)
{
    if (!taken->commits.len) {
        base_buf_free(&taken->commits);
        return BASE_STATUS_OK;
    }
    struct txn__batch *batch = base_malloc(sizeof(*batch));
    *batch = (struct txn__batch){ .body = taken->commits,
                                  .term = taken->entry.term,
                                  .first = taken->first,
                                  .last = index,
                                  .least = UINT64_MAX };
    TAILQ_INSERT_TAIL(&shard->batches, batch, link);
    shard->unwritten = shard->unwritten ? shard->unwritten : batch;
    shard->batched = batch->last;
    shard->server->work += shard->term ? 0 : txn__work_to_follow(batch->body.len);
    BASE_TRY(take_ids(shard, batch));
    return shard->lead ? txn__lead_take(shard->lead, batch) : BASE_STATUS_OK;
}

/* The steps come last, because a decision lets reads go on that need its rows. */
static CH_WAITS struct base_status take_entry(struct txn__shard *shard,
                                              const struct txn__arrival *arrival)
{
    struct txn__taken taken;
    BASE_TRY(txn__entry_take(&shard->pieces, arrival->index,
                             base_bytes(arrival->bytes, arrival->len), &taken));
    measure(shard, arrival);
    if (taken.entry.compressed)
        ch_sim_probe(shard->env, "txlayer compressed entry taken");
    shard->limit = MAX(shard->limit, taken.entry.limit);
    if (taken.entry.more)
        return BASE_STATUS_OK;
    struct base_status status = take_commits(shard, &taken, arrival->index);
    if (!base_failed(status))
        status = txn__agreed_take(&shard->agreed, arrival->index, base_buf_bytes(&taken.steps),
                                  shard->lead ? txn__claims_step : NULL, shard->lead);
    base_buf_free(&taken.steps);
    BASE_TRY(status);
    shard->whole = arrival->index;
    shard->closed = MAX(shard->closed, taken.entry.closed);
    take_zones(shard, &taken.zones);
    if (shard->lead)
        txn__log_taken(shard->lead, arrival->index);
    return BASE_STATUS_OK;
}

static void forget_all(struct txn__shard *shard)
{
    while (shard->unwritten)
        txn__shard_batch_written(shard);
    while (!TAILQ_EMPTY(&shard->batches))
        forget_first(shard);
    txn__pieces_drop(&shard->pieces);
}

static struct base_status take_image(struct txn__shard *shard, const struct txn__arrival *arrival)
{
    struct txn__image image;
    BASE_TRY(txn__image_decode(base_bytes(arrival->bytes, arrival->len), &image, &shard->logged));
    shard->zones = shard->logged;
    forget_all(shard);
    memset(shard->samples, 0, sizeof(shard->samples));
    txn__ids_free(shard->ids);
    shard->ids = txn__ids_new(TXN__IDS_MAX);
    txn__ids_load(shard->ids, image.ids);
    shard->limit = MAX(shard->limit, image.limit);
    shard->whole = shard->batched = image.index;
    shard->newest = shard->written_timestamp = shard->forgotten_timestamp = image.timestamp;
    ch_cond_broadcast(&shard->turn);
    return txn__agreed_load(&shard->agreed, image.agreed);
}

static void run_taker(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct txn__shard *shard = arg;
    while (!ch_cancelled()) {
        struct txn__arrival *arrival = TAILQ_FIRST(&shard->arrivals);
        if (!arrival) {
            ch_cond_broadcast(&shard->taken);
            (void)!ch_cond_wait(&shard->arrived, CH_NEVER);
            continue;
        }
        if (shard->lead && arrival->is_image) /* the rows in its memory are out of date */
            txn__lead_close(shard->lead,
                            base_status_make(BASE_UNAVAILABLE, "this member was too far behind"));
        if (shard->lead && (shard->lead->closed || !shard->lead->ready)) { /* it uses the batches */
            (void)!ch_cond_wait(&shard->turn, CH_NEVER);
            continue;
        }
        shard->taking = true;
        struct base_status status =
            arrival->is_image ? take_image(shard, arrival) : take_entry(shard, arrival);
        shard->taking = false;
        if (base_failed(status)) {
            ch_service_fail(shard->env, base_status_wrap(status, "%s, entry %llu", shard->name,
                                                         (unsigned long long)arrival->index));
            return;
        }
        TAILQ_REMOVE(&shard->arrivals, arrival, link);
        free(arrival);
    }
}

/* ---- the log's calls ---- */

static void arrive(struct txn__shard *shard, uint64_t index, bool is_image, struct base_bytes bytes)
{
    struct txn__arrival *arrival = base_malloc(sizeof(*arrival) + bytes.len);
    *arrival = (struct txn__arrival){ .index = index, .is_image = is_image, .len = bytes.len };
    if (bytes.len)
        memcpy(arrival->bytes, bytes.data, bytes.len);
    TAILQ_INSERT_TAIL(&shard->arrivals, arrival, link);
    ch_cond_signal(&shard->arrived);
}

static void on_entry(void *self, uint64_t index, struct base_bytes command, struct base_buf *reply)
{
    arrive(self, index, false, command);
}

static uint32_t level(void *self, struct base_bytes command)
{
    uint32_t known = txn__entry_level(command);
    return known ? known : CH_LEVEL_UNKNOWN;
}

static size_t saved_bytes(void *self, struct base_bytes command)
{
    return txn__entry_saved_bytes(command);
}

/* Every zone must still find in the log what its data table lacks. After a recovery of the cluster,
 * that may be any entry (Y8). */
static uint64_t covered(void *self)
{
    const struct txn__shard *shard = self;
    uint64_t index = txn__replay_is_due(shard) ? 0 : txn__shard_written(shard);
    for (size_t i = 0; i < shard->logged.count; i++)
        if (strcmp(shard->logged.at[i].name, shard->zone) != 0 &&
            shard->logged.at[i].written < index)
            index = shard->logged.at[i].written;
    return index;
}

static void save(void *self, struct base_buf *out)
{
    const struct txn__shard *shard = self;
    struct base_buf agreed = { 0 };
    txn__agreed_save(&shard->agreed, &agreed);
    txn__image_encode(&(struct txn__image){ .index = covered(self),
                                            .timestamp = shard->written_timestamp,
                                            .limit = shard->limit,
                                            .zones = &shard->logged,
                                            .agreed = base_buf_bytes(&agreed) },
                      out);
    txn__ids_save(shard->ids, out);
    base_buf_free(&agreed);
}

static struct base_status restore(void *self, struct base_bytes snapshot)
{
    struct txn__image image;
    struct txn__zones zones;
    BASE_TRY(txn__image_decode(snapshot, &image, &zones));
    arrive(self, image.index, true, snapshot);
    return BASE_STATUS_OK;
}

static void on_lead(void *self, uint64_t term)
{
    struct txn__shard *shard = self;
    shard->term = term;
    if (shard->lead && shard->lead->term != term)
        txn__lead_close(shard->lead,
                        base_status_make(BASE_UNAVAILABLE, term ? "this member leads now"
                                                                : "another member may lead now"));
    ch_cond_broadcast(&shard->turn);
}

/* ---- opening and closing ---- */

/* Forgets what is old, and tells when the group has no leader for long. */
static void run_upkeep(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__shard *shard = arg;
    struct con_log_view view;
    uint64_t reads = shard->reads;
    int alone = 0;
    while (ch_sleep_until(shard->env, ch_in(shard->env, LOOK_S * CH_S)) != CH_CANCELLED) {
        ch_time now = ch_now(shard->env);
        shard->reads_a_second = (shard->reads - reads) / LOOK_S;
        reads = shard->reads;
        /* Only a leader's oracle moves. No timestamp given so far is above the limit. */
        bool leads = shard->lead && !shard->lead->delegate;
        txn__ages_note(&shard->ages, now, leads ? shard->lead->oracle.last : shard->limit);
        txn__ids_trim(shard->ids, txn__ages_older(&shard->ages, now, TXN__ID_MEMORY_S));
        if (shard->lead)
            txn__conflict_trim(shard->lead->conflict,
                               txn__ages_older(&shard->ages, now, TXN_DURATION_S));
        txn__late_writes_watch(shard);
        alone = *con_log_leader(shard->log) ? 0 : alone + 1;
        con_log_look(shard->log, &view);
        if (view.replaced)
            ch_trouble(shard->env, shard->name,
                       "this log is from before the shard's recovery, and is refused: strata "
                       "recover shard %u sets it aside",
                       shard->index);
        else if (alone >= LOOKS_WITHOUT_LEADER)
            ch_trouble(shard->env, shard->name,
                       "its Raft group has no leader: a majority of the members must run and reach "
                       "each other");
        else
            ch_trouble_over(shard->env, shard->name);
    }
}

static void run_guard(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__shard *shard = arg;
    con_log_guard(shard->log, shard->env);
}

struct base_status txn__shard_open(struct txn__shard *shard, const struct con_log_options *options,
                                   const char *data_dir)
{
    struct con_machine machine = { .apply = on_entry,
                                   .snapshot = save,
                                   .restore = restore,
                                   .lead = on_lead,
                                   .covered = covered,
                                   .level = level,
                                   .saved_bytes = saved_bytes,
                                   .successor = txn__shard_successor,
                                   .self = shard };
    struct con_log_options own = *options;
    char dir[PATH_MAX];
    snprintf(shard->name, sizeof(shard->name), "shard-%u", shard->index);
    snprintf(dir, sizeof(dir), "%s/%s", data_dir, shard->name);
    ch_gauges_on_read(shard->env, txn__shard_gauges, shard);
    own.dir = dir;
    own.group = shard->name;
    own.snapshot_bytes_min = shard->config->log_bytes;
    TAILQ_INIT(&shard->arrivals);
    shard->arrived = (struct ch_cond){ 0 };
    shard->taken = (struct ch_cond){ 0 };
    shard->turn = (struct ch_cond){ 0 };
    ch_gate_init(&shard->gate, shard->env, "txn shard");
    TAILQ_INIT(&shard->batches);
    shard->ids = txn__ids_new(TXN__IDS_MAX);
    struct base_status status = ch_dir_make_durable(shard->env, dir);
    if (!base_failed(status))
        status = con_log_open(shard->env, &own, &machine, &shard->log);
    if (!base_failed(status))
        status = ch_gate_spawn(&shard->gate, "txn taker", run_taker, shard);
    if (!base_failed(status))
        status = ch_gate_spawn(&shard->gate, "txn upkeep", run_upkeep, shard);
    if (!base_failed(status))
        status = ch_gate_spawn(&shard->gate, "txn log guard", run_guard, shard);
    return base_status_wrap(status, "open %s", shard->name);
}

void txn__shard_close(struct txn__shard *shard)
{
    struct txn__arrival *arrival;
    BASE_ASSERT(!shard->lead);
    if (!shard->ids) /* it was never opened */
        return;
    txn__shard_gauges(shard->env, shard); /* they keep their last values */
    ch_gauges_forget(shard->env, shard);
    ch_gate_stop(&shard->gate);
    ch_trouble_over(shard->env, shard->name);
    struct con_log *log = shard->log;
    shard->log = NULL; /* requests may come while it closes */
    if (log)
        con_log_close(log);
    while ((arrival = TAILQ_FIRST(&shard->arrivals))) {
        TAILQ_REMOVE(&shard->arrivals, arrival, link);
        free(arrival);
    }
    forget_all(shard);
    txn__ids_free(shard->ids);
    txn__agreed_free(&shard->agreed);
}
