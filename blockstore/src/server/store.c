/* store.c: accepts appends to the replicas on one blockserver's disk, and tells when they are
 * durable.
 *
 * Invariants:
 * 1. `durable` is called only after the journal's sync, in the order of the appends.
 * 2. An append is accepted only at the replica's end and under its epoch, and never once it is
 *    fenced or sealed. Only a recovery's fill may extend a fenced replica.
 * 3. Space on disk and in memory is reserved before anything is queued, so an append is refused
 *    whole or done whole.
 * 4. After a failed sync nothing is accepted, answered or read any more (blockstore invariant 6).
 * Happy path: append -> journal -> durable -> the keeper writes the block file behind it
 * (store_keep.c).
 *
 * An append of --direct-append-bytes or more is synced in the block's file, and the journal only
 * notes it. A restart reads those again since their block's last state record. Checkpoints keep
 * them below twice --unwritten-bytes. */
#include "store_int.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"

enum { TAKEN_BYTES_MIN = 64 << 10 /* less is copied */ };

/* ---- replicas ---- */

struct blk__replica *blk__replica_find(const struct blk__store *store, uint64_t block)
{
    struct blk__replica *r;
    HASH_FIND(hh, store->table, &block, sizeof block, r);
    return r;
}

struct blk__replica *blk__replica_add(struct blk__store *store, uint64_t block)
{
    struct blk__replica *r = base_calloc(1, sizeof *r);
    r->block = block;
    r->refs = 1;
    STAILQ_INIT(&r->extents);
    STAILQ_INIT(&r->held);
    HASH_ADD(hh, store->table, block, sizeof r->block, r);
    return r;
}

void blk__replica_unref(struct blk__replica *r)
{
    if (--r->refs > 0)
        return;
    BASE_ASSERT(r->phase == BLK_DROPPED && !r->file && STAILQ_EMPTY(&r->extents) && !r->queued &&
                !r->changed);
    blk__sums_free(&r->sums);
    free(r);
}

void blk__replica_advance(struct blk__replica *r, enum blk__phase phase)
{
    if (phase > r->phase)
        r->phase = phase;
}

void blk__replica_report(struct blk__store *store, struct blk__replica *r)
{
    if (r->changed || r->phase >= BLK_TOMB)
        return;
    r->changed = true;
    TAILQ_INSERT_TAIL(&store->reports, r, report_link);
}

void blk__replica_unreport(struct blk__store *store, struct blk__replica *r)
{
    if (r->changed)
        TAILQ_REMOVE(&store->reports, r, report_link);
    r->changed = false;
}

void blk__replica_unwritten(struct blk__store *store, struct blk__replica *r)
{
    if (r->queued)
        return;
    r->queued = true;
    r->refs++;
    TAILQ_INSERT_TAIL(&store->unwritten, r, unwritten_link);
    ch_cond_signal(&store->work);
}

struct blk__extent *blk__extent_new(struct blk__store *store, struct blk__replica *r,
                                    uint64_t offset, size_t len, struct base_buf *message,
                                    const uint8_t *data)
{
    bool take = message && len >= TAKEN_BYTES_MIN;
    struct blk__extent *extent = base_malloc(sizeof *extent + (take ? 0 : len));
    *extent = (struct blk__extent){ .store = store, .replica = r, .offset = offset, .len = len };
    extent->data = extent->inside;
    if (take) {
        extent->message = *message;
        *message = (struct base_buf){ 0 };
        extent->data = (uint8_t *)data;
    } else if (data) {
        memcpy(extent->data, data, len);
    }
    r->refs++;
    store->unwritten_bytes += len;
    return extent;
}

void blk__extent_free(struct blk__extent *extent)
{
    extent->store->unwritten_bytes -= extent->len;
    extent->store->ready_bytes -= extent->ready ? extent->len : 0;
    if (extent->since && !extent->ready)
        TAILQ_REMOVE(&extent->store->under_way, extent, under_way);
    extent->store->unwritten_gauge->value = (int64_t)extent->store->unwritten_bytes;
    ch_cond_broadcast(&extent->store->room);
    blk__replica_unref(extent->replica);
    base_buf_free(&extent->message);
    free(extent);
}

void blk__extent_ready(struct blk__extent *extent)
{
    extent->ready = true;
    if (extent->since)
        TAILQ_REMOVE(&extent->store->under_way, extent, under_way);
    extent->store->ready_bytes += extent->len;
    STAILQ_INSERT_TAIL(&extent->replica->extents, extent, link);
}

void blk__replica_throw(struct blk__replica *r, uint64_t from)
{
    STAILQ_HEAD(, blk__extent) keep = STAILQ_HEAD_INITIALIZER(keep);
    while (!STAILQ_EMPTY(&r->extents)) {
        struct blk__extent *extent = STAILQ_FIRST(&r->extents);
        STAILQ_REMOVE_HEAD(&r->extents, link);
        if (extent->offset < from)
            STAILQ_INSERT_TAIL(&keep, extent, link);
        else
            blk__extent_free(extent);
    }
    STAILQ_CONCAT(&r->extents, &keep);
}

void blk__replica_take_trailer(struct blk__replica *r, const struct blk__trailer *trailer)
{
    r->epoch = trailer->epoch;
    r->start = trailer->start;
    r->generation = trailer->generation;
    r->length = r->accepted = trailer->length;
}

void blk__replica_drop(struct blk__store *store, struct blk__replica *r)
{
    BASE_ASSERT(r->phase != BLK_DROPPED);
    HASH_DEL(store->table, r);
    blk__replica_advance(r, BLK_DROPPED);
    blk__replica_unreport(store, r);
    if (!STAILQ_EMPTY(&r->extents))
        blk__replica_unwritten(store, r); /* the keeper throws them away */
    if (r->file && r->file_users == 0)
        blk__replica_file_close(store, r);
    blk__replica_unref(r);
}

void blk__replica_bury(struct blk__store *store, struct blk__replica *r)
{
    blk__replica_unreport(store, r);
    blk__replica_advance(r, BLK_TOMB);
    r->bad = r->doubtful = r->unsynced = false;
    r->length = r->accepted = r->written = 0;
    blk__sums_free(&r->sums);
}

char *blk__replica_path(const struct blk__store *store, uint64_t block, bool finished)
{
    return base_printf("%s/%016" PRIx64 ".%s", store->blocks_dir, block, finished ? "blk" : "open");
}

/* ---- failing ---- */

void blk__store_fail(struct blk__store *store, struct base_status why)
{
    if (!store->failed)
        ch_error(store->env, "%s: %s: this disk is not used until a restart", store->dir,
                 base_status_text(&why));
    base_status_free(&why);
    store->failed = true;
    blk__journal_fail(store->journal); /* its records may wait for a checkpoint, and none comes */
    ch_cond_broadcast(&store->room);
    ch_cond_signal(&store->work);
}

bool blk__store_failed(const struct blk__store *store)
{
    return store->failed || blk__journal_failed(store->journal);
}

bool blk__store_stuck(const struct blk__store *store)
{
    return store->stuck;
}

struct base_status blk__store_check(const struct blk__store *store)
{
    if (blk__store_failed(store))
        return base_status_make(BASE_UNAVAILABLE, "the disk of %s has failed", store->dir);
    return BASE_STATUS_OK;
}

/* ---- space ---- */

struct base_status blk__store_fits(const struct blk__store *store, uint64_t bytes)
{
    if (!store->full && store->space_available >= store->space_promised + bytes +
                                                      blk__reserve_floor(store->space_reserve))
        return BASE_STATUS_OK;
    return base_status_because(
        base_status_make(BASE_RESOURCE_EXHAUSTED, "the disk of %s is full", store->dir),
        BASE_REASON_NO_SPACE);
}

/* Asks for the lock's file, because a folder that was emptied is as lost as one that is gone. */
static CH_WAITS BASE_MUST_CHECK struct base_status ask_space(struct blk__store *store,
                                                             uint64_t *total)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/lock", store->dir);
    uint64_t available; /* appends go on during the call, and need the last answer */
    BASE_TRY(ch_disk_space(store->env, path, total, &available));
    store->space_available = available;
    uint64_t share = *total / 100 * store->options.space_reserve_percent,
             bytes = store->options.space_reserve_bytes;
    store->space_reserve = bytes < share ? bytes : share;
    return BASE_STATUS_OK;
}

void blk__store_space(struct blk__store *store, struct blk__store_space *space)
{
    uint64_t promised = store->space_promised;
    *space = (struct blk__store_space){ 0 };
    struct base_status status = ask_space(store, &space->total);
    if (status.code == BASE_NOT_FOUND) {
        blk__store_fail(store, base_status_wrap(status, "the directory is gone"));
    } else if (base_failed(status)) {
        ch_warn(store->env, "%s", base_status_text(&status));
        base_status_free(&status);
    } else {
        /* Bytes promised before the disk was asked are on it now, or still unwritten. */
        store->space_promised = store->space_promised - promised + store->unwritten_bytes;
        space->reserve = store->space_reserve;
        if (store->space_available > store->space_promised)
            space->available = store->space_available - store->space_promised;
    }
    space->failed = blk__store_failed(store);
}

/* ---- appending ---- */

struct base_status blk__store_room(struct blk__store *store, size_t bytes, ch_time deadline)
{
    while (!store->failed && store->unwritten_bytes &&
           store->unwritten_bytes + bytes > store->options.unwritten_bytes_max) {
        ch_cond_signal(&store->work);
        store->room_waiters++;
        enum ch_outcome outcome = ch_cond_wait(&store->room, deadline);
        store->room_waiters--;
        if (outcome == CH_TIMEOUT)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "%s: too many bytes are unwritten",
                                    store->dir);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "wait for room");
    }
    return blk__store_check(store);
}

static void append_done(struct blk__entry *entry, bool ok)
{
    struct blk__extent *extent = (struct blk__extent *)entry;
    struct blk__store *store = extent->store;
    struct blk__replica *r = extent->replica;
    blk__durable_fn *durable = extent->durable;
    void *arg = extent->arg;
    uint64_t end = extent->offset + extent->len;
    if (!ok) {
        store->failed = true;
        blk__extent_free(extent);
        durable(arg, 0);
        return;
    }
    if (r->oldest_seq == 0)
        r->oldest_seq = entry->seq;
    if (r->length == 0)
        blk__replica_report(store, r);
    if (r->phase < BLK_TOMB)
        r->length = end;
    blk__extent_ready(extent);
    blk__replica_unwritten(store, r);
    durable(arg, end);
}

static BASE_MUST_CHECK struct base_status check_append(const struct blk__store *store,
                                                       const struct blk__append_args *a)
{
    const struct blk__replica *r = blk__replica_find(store, a->block);
    unsigned long long block = a->block;
    uint64_t end = r ? r->accepted : 0;
    if (r && r->phase >= BLK_SEALING)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is %s", block,
                                r->phase == BLK_TOMB ? "gone" : "sealed");
    if (!r && store->open_from == 0)
        return base_status_make(BASE_UNAVAILABLE, "block %llu: no master has answered yet", block);
    if (!r && a->block < store->open_from)
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is sealed or gone", block);
    if (r && a->epoch < r->epoch)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "block %llu: epoch %llu is older than %llu", block,
                                (unsigned long long)a->epoch, (unsigned long long)r->epoch);
    if (r && a->fill != (r->phase == BLK_FENCED))
        return base_status_make(BASE_FAILED_PRECONDITION, "block %llu is %sfenced", block,
                                r->phase == BLK_FENCED ? "" : "not ");
    if (r && !a->fill && (a->epoch > r->epoch || (end > 0 && a->start != r->start)))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "block %llu is of epoch %llu and begins at %llu", block,
                                (unsigned long long)r->epoch, (unsigned long long)r->start);
    /* A block that is unknown and in doubt may have had bytes here, or a fence. */
    if (r ? r->doubtful || r->bad || r->broken : blk__store_doubts(store, a->block))
        return base_status_make(BASE_UNAVAILABLE, "block %llu: this replica is damaged", block);
    if (!r && a->fill)
        return base_status_make(BASE_NOT_FOUND, "block %llu is not here", block);
    if (a->offset != end)
        return base_status_make(BASE_OUT_OF_RANGE, "block %llu ends at %llu, not at %llu", block,
                                (unsigned long long)end, (unsigned long long)a->offset);
    if (a->data.len == 0 || a->data.len > BLK_MESSAGE_BYTES)
        return base_status_make(BASE_INVALID_ARGUMENT, "an append of %zu bytes", a->data.len);
    if (base_crc32c(0, a->data.data, a->data.len) != a->crc)
        return base_status_make(BASE_DATA_LOSS, "block %llu: the append was damaged in transit",
                                block);
    return blk__store_fits(store, a->data.len);
}

struct base_status blk__store_append(struct blk__store *store, const struct blk__append_args *a,
                                     blk__durable_fn *durable, void *arg)
{
    struct base_status status = blk__store_check(store);
    if (!base_failed(status))
        status = check_append(store, a);
    if (base_failed(status))
        return status;
    struct blk__replica *r = blk__replica_find(store, a->block);
    if (!r)
        r = blk__replica_add(store, a->block);
    if (r->accepted == 0) {
        r->start = a->start;
        r->epoch = a->epoch;
    }
    struct blk__extent *extent =
        blk__extent_new(store, r, a->offset, a->data.len, a->message, a->data.data);
    extent->durable = durable;
    extent->arg = arg;
    extent->entry.done = append_done;
    /* The first bytes of a block go to the journal, so that every file has a record. */
    extent->large = store->options.direct_bytes && a->data.len >= store->options.direct_bytes &&
                    r->oldest_seq != 0;
    extent->crc = a->crc;
    extent->entry.record =
        (struct blk__record){ .type = extent->large ? BLK_RECORD_DIRECT : BLK_RECORD_APPEND,
                              .block = a->block,
                              .epoch = r->epoch,
                              .offset = a->offset,
                              .extra = a->start,
                              .payload = base_bytes(extent->data, a->data.len),
                              .payload_crc = a->crc };
    extent->since = ch_now(store->env);
    TAILQ_INSERT_TAIL(&store->under_way, extent, under_way);
    r->accepted += a->data.len;
    store->space_promised += a->data.len;
    store->unwritten_gauge->value = (int64_t)store->unwritten_bytes;
    ch_count(store->appended_bytes, a->data.len);
    blk__extent_send(extent);
    return BASE_STATUS_OK;
}

void blk__store_committed(struct blk__store *store, uint64_t block, uint64_t epoch,
                          uint64_t committed)
{
    struct blk__replica *r = blk__replica_find(store, block);
    if (r && r->epoch == epoch && committed > r->committed)
        r->committed = committed;
}

/* ---- telling ---- */

static void info_of(const struct blk__replica *r, struct blk__replica_info *info)
{
    *info = (struct blk__replica_info){ .block = r->block,
                                        .epoch = r->epoch,
                                        .start = r->start,
                                        .length = r->length,
                                        .committed = r->committed,
                                        .generation = r->generation,
                                        .short_of = r->phase >= BLK_SEALED ? 0 : r->short_of,
                                        .fenced = r->phase >= BLK_FENCED,
                                        .sealed = r->phase >= BLK_SEALED,
                                        .bad = r->bad,
                                        .doubtful = r->doubtful };
}

bool blk__store_info(const struct blk__store *store, uint64_t block, struct blk__replica_info *info)
{
    const struct blk__replica *r = blk__replica_find(store, block);
    if (r && r->phase != BLK_TOMB)
        info_of(r, info);
    return r && r->phase != BLK_TOMB;
}

void blk__store_report(struct blk__store *store, size_t max, struct base_arena *arena,
                       struct blk__replica_info **infos, size_t *count, uint64_t **gone,
                       size_t *gone_count, bool *more)
{
    *infos = BASE_NEW_ARRAY(arena, struct blk__replica_info, max);
    *count = 0;
    while (*count < max && !TAILQ_EMPTY(&store->reports)) {
        struct blk__replica *r = TAILQ_FIRST(&store->reports);
        blk__replica_unreport(store, r);
        info_of(r, &(*infos)[(*count)++]);
    }
    *gone_count = store->gone_count < max ? store->gone_count : max;
    *gone = base_arena_memdup(arena, store->gone, *gone_count * sizeof **gone);
    store->gone_count -= *gone_count;
    if (store->gone_count > 0)
        memmove(store->gone, store->gone + *gone_count, store->gone_count * sizeof **gone);
    *more = !TAILQ_EMPTY(&store->reports);
}

void blk__store_report_all(struct blk__store *store)
{
    struct blk__replica *r, *next;
    store->gone_count = 0;
    HASH_ITER(hh, store->table, r, next)
    blk__replica_report(store, r);
}

void blk__store_ids(const struct blk__store *store, struct base_arena *arena, uint64_t **ids,
                    size_t *count)
{
    struct blk__replica *r, *next;
    *count = 0;
    *ids = BASE_NEW_ARRAY(arena, uint64_t, HASH_COUNT(store->table));
    HASH_ITER(hh, store->table, r, next)
    (*ids)[(*count)++] = r->block;
}

/* ---- opening and closing ---- */

static CH_WAITS void store_free(struct blk__store *store)
{
    struct blk__replica *r, *next;
    while (!TAILQ_EMPTY(&store->unwritten)) {
        r = TAILQ_FIRST(&store->unwritten);
        TAILQ_REMOVE(&store->unwritten, r, unwritten_link);
        r->queued = false;
        blk__replica_throw(r, 0);
        blk__replica_unref(r);
    }
    HASH_ITER(hh, store->table, r, next)
    blk__replica_drop(store, r);
    if (store->lock)
        ch_file_close(store->lock);
    base_buf_free(&store->index.bytes);
    free(store->index.path);
    free(store->gone);
    free(store->blocks_dir);
    free(store->dir);
    free(store);
}

static CH_WAITS BASE_MUST_CHECK struct base_status open_dirs(struct blk__store *store)
{
    char path[PATH_MAX];
    struct base_status status = ch_dir_make_durable(store->env, store->dir);
    if (!base_failed(status))
        status = ch_dir_make_durable(store->env, store->blocks_dir);
    snprintf(path, sizeof path, "%s/lock", store->dir);
    if (!base_failed(status))
        status = ch_file_open(store->env, path, CH_FILE_READ | CH_FILE_WRITE | CH_FILE_CREATE,
                              &store->lock);
    if (!base_failed(status))
        status = ch_file_lock(store->lock);
    uint64_t total;
    if (!base_failed(status))
        status = ask_space(store, &total);
    BASE_TRY(status);
    status = blk__number_read(store->env, store->dir, "doubt", &store->doubt_below);
    if (status.code == BASE_NOT_FOUND) /* nothing is in doubt */
        base_status_free(&status);
    return status;
}

struct base_status blk__store_open(struct ch_env *env, const struct blk__store_options *options,
                                   struct blk__store **out)
{
    struct blk__store *store = base_calloc(1, sizeof *store);
    store->env = env;
    store->options = *options;
    store->dir = base_strdup(options->dir);
    store->options.dir = store->dir;
    store->blocks_dir = base_printf("%s/blocks", store->dir);
    store->index.path = base_printf("%s/index", store->dir);
    TAILQ_INIT(&store->unwritten);
    TAILQ_INIT(&store->reports);
    TAILQ_INIT(&store->files);
    TAILQ_INIT(&store->under_way);
    LIST_INIT(&store->removals);
    store->appended_bytes =
        ch_counter(env, "strata_blockserver_appended_bytes_total", "", "bytes accepted for append");
    store->read_bytes =
        ch_counter(env, "strata_blockserver_read_bytes_total", "", "bytes read and verified");
    store->bad_chunks =
        ch_counter(env, "strata_blockserver_bad_chunks_total", "", "checksum mismatches");
    store->checkpoints =
        ch_counter(env, "strata_blockserver_checkpoints_total", "", "journal checkpoints");
    store->unwritten_gauge = ch_gauge(env, "strata_blockserver_unwritten_bytes", "",
                                      "journaled bytes not yet in block files");
    ch_gauge(env, "strata_blockserver_unwritten_limit_bytes", "",
             "Journaled bytes not yet in block files at which appends wait")
        ->value = (int64_t)store->options.unwritten_bytes_max;
    store->late_gauge = ch_gauge(env, "strata_blockserver_oldest_append_ms", "",
                                 "age of the oldest append not yet durable");
    struct base_status status = open_dirs(store);
    if (!base_failed(status))
        status = blk__store_replay(store);
    if (base_failed(status)) {
        store_free(store);
        return status;
    }
    ch_gate_init(&store->gate, env, "store");
    status = ch_gate_spawn(&store->gate, "keeper", blk__keeper_main, store);
    if (!base_failed(status))
        base_status_drop(ch_gate_spawn(&store->gate, "disk watch", blk__watch_main, store));
    if (!base_failed(status))
        base_status_drop(ch_gate_spawn(&store->gate, "index", blk__index_main, store));
    if (base_failed(status)) {
        blk__journal_close(store->journal);
        store_free(store);
        return status;
    }
    *out = store;
    return BASE_STATUS_OK;
}

void blk__store_close(struct blk__store *store)
{
    store->closing = true;
    ch_cond_broadcast(&store->work);
    ch_cond_broadcast(&store->closed);
    ch_gate_close(&store->gate);
    ch_gate_join_always(&store->gate);
    blk__journal_close(store->journal);
    store_free(store);
}
