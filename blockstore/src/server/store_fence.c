/* store_fence.c: fences, seals and removes replicas, and knows which blocks are in doubt.
 *
 * Invariants:
 * 1. A fence, seal or removal is durable before it is answered, and stands before every append that
 *    is accepted later. After a restart a removed replica of a block that has ended may be back,
 *    without its file. The master then removes it again.
 * 2. A fence outlives its replica. A replica that is removed before it was sealed stays as a tomb
 *    while its old writer could begin it anew. No block below the master's `open_from` can
 *    begin. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "store_int.h"

static void report_gone(struct blk__store *store, uint64_t block)
{
    BASE_RESERVE(store->gone, store->gone_cap, store->gone_count + 1);
    store->gone[store->gone_count++] = block;
}

/* ---- fence, seal, remove ---- */

struct waited {
    struct blk__entry entry;
    struct ch_done done;
    uint64_t *seq; /* where to put the record's segment, before another fiber runs */
    bool ok;
};

static void waited_done(struct blk__entry *entry, bool ok)
{
    struct waited *w = (struct waited *)entry;
    w->ok = ok;
    if (w->seq)
        *w->seq = entry->seq;
    ch_done_set(&w->done);
}

struct base_status blk__store_record(struct blk__store *store, const struct blk__record *record,
                                     uint64_t *seq)
{
    struct waited w = { .entry = { .record = *record, .done = waited_done }, .seq = seq };
    w.entry.record.payload_crc = base_crc32c(0, record->payload.data, record->payload.len);
    blk__journal_put(store->journal, &w.entry, false);
    ch_done_wait_always(&w.done);
    if (!w.ok)
        store->failed = true;
    return blk__store_check(store);
}

struct base_status blk__store_fence(struct blk__store *store, uint64_t block, uint64_t epoch)
{
    struct base_status status = blk__store_check(store);
    if (base_failed(status))
        return status;
    struct blk__replica *r = blk__replica_find(store, block);
    if (r && r->phase == BLK_TOMB)
        return base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " is gone", block);
    if (r && r->epoch > epoch)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "block %" PRIu64 " is fenced by epoch %" PRIu64, block, r->epoch);
    if (!r) {
        r = blk__replica_add(store, block);
        r->doubtful = blk__store_doubts(store, block);
        blk__replica_report(store, r);
    }
    r->epoch = epoch;
    blk__replica_advance(r, BLK_FENCED);
    r->refs++;
    blk__replica_settle(r);
    if (r->phase < BLK_SEALED) {
        uint64_t seq = 0;
        status = blk__store_record(
            store,
            &(struct blk__record){ .type = BLK_RECORD_FENCE, .block = block, .epoch = epoch },
            &seq);
        if (r->oldest_seq == 0)
            r->oldest_seq = seq;
    }
    bool gone = r->phase >= BLK_TOMB;
    blk__replica_unref(r);
    if (!base_failed(status) && gone)
        status = base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " was removed", block);
    return status;
}

struct base_status blk__store_seal(struct blk__store *store, uint64_t block, uint64_t length)
{
    struct base_status status = blk__store_check(store);
    struct blk__replica *r = blk__replica_find(store, block);
    if (base_failed(status))
        return status;
    if (!r || r->phase == BLK_TOMB)
        return base_status_make(BASE_NOT_FOUND, "block %" PRIu64 " is not here", block);
    if (r->phase >= BLK_SEALING)
        return (r->phase >= BLK_SEALED ? r->length : r->seal_length) == length
                   ? BASE_STATUS_OK
                   : base_status_make(BASE_FAILED_PRECONDITION,
                                      "block %" PRIu64 " is sealed at %" PRIu64, block, r->length);
    if (r->length < length) {
        r->short_of = length;
        blk__replica_report(store, r);
        return base_status_make(BASE_OUT_OF_RANGE, "block %" PRIu64 " has %" PRIu64 " bytes only",
                                block, r->length);
    }
    blk__replica_advance(r, BLK_SEALING);
    r->seal_length = length;
    r->refs++;
    blk__replica_settle(r);
    status = blk__store_record(
        store, &(struct blk__record){ .type = BLK_RECORD_SEAL, .block = block, .offset = length },
        0);
    if (!base_failed(status) && r->phase == BLK_SEALING) {
        blk__replica_advance(r, BLK_SEALED);
        r->length = r->accepted = length;
        r->doubtful = false;
        blk__replica_report(store, r);
        blk__replica_unwritten(store, r);
    }
    blk__replica_unref(r);
    return status;
}

/* Once the removal is durable: drops the replica or makes it a tomb, and removes its file. */
static CH_WAITS BASE_MUST_CHECK struct base_status take_away(struct blk__store *store,
                                                             struct blk__replica *r)
{
    char *path = blk__replica_path(store, r->block, r->phase == BLK_FINISHED);
    report_gone(store, r->block);
    if (r->phase >= BLK_SEALED) {
        blk__replica_drop(store, r);
    } else {
        blk__replica_bury(store, r);
        r->oldest_seq = 1;                /* the next checkpoint must note the tomb */
        blk__replica_unwritten(store, r); /* the keeper drops its bytes and closes the file */
    }
    struct base_status status = ch_file_remove(store->env, path);
    store->names_unsynced = true;
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    free(path);
    return status;
}

struct base_status blk__store_remove(struct blk__store *store, uint64_t block, uint64_t generation)
{
    struct base_status status = blk__store_check(store);
    struct blk__replica *r = blk__replica_find(store, block);
    if (base_failed(status) || !r || r->generation != generation || r->phase == BLK_TOMB)
        return status;
    r->refs++;
    blk__replica_advance(r, BLK_FENCED); /* no append may follow the removal */
    blk__replica_settle(r);
    blk__replica_unref(r);
    /* A record that waits to be written pins no segment, because it may itself wait for a free
     * one. */
    struct blk__removal removal = { UINT64_MAX, { 0 } };
    LIST_INSERT_HEAD(&store->removals, &removal, link);
    struct blk__record record = { .type = BLK_RECORD_REMOVE, .block = block, .extra = generation };
    status = blk__store_record(store, &record, &removal.seq);
    if (!base_failed(status)) {
        ch_mutex_lock_always(&store->names);
        r = blk__replica_find(store, block);
        if (r && r->generation == generation && r->phase != BLK_TOMB)
            status = take_away(store, r);
        ch_mutex_unlock(&store->names);
    }
    LIST_REMOVE(&removal, link);
    return status;
}

/* ---- doubt ---- */

bool blk__store_doubts(const struct blk__store *store, uint64_t block)
{
    return block < store->doubt_below;
}

struct base_status blk__store_doubt(struct blk__store *store, uint64_t below)
{
    store->doubt_below = below;
    return blk__number_write(store->env, store->dir, "doubt", below);
}

void blk__store_doubt_limit(struct blk__store *store, uint64_t next_block)
{
    if (store->doubt_below != UINT64_MAX || next_block == 0)
        return;
    struct base_status status = blk__store_doubt(store, next_block);
    if (base_failed(status)) { /* then the next start doubts more blocks than it need */
        ch_warn(store->env, "%s", base_status_text(&status));
        base_status_free(&status);
    }
}

void blk__store_open_from(struct blk__store *store, uint64_t open_from)
{
    if (open_from > store->open_from)
        store->open_from = open_from;
    ch_cond_broadcast(&store->told);
}

enum ch_outcome blk__store_wait_told(struct blk__store *store, uint64_t block)
{
    while (store->open_from == 0 && !blk__replica_find(store, block)) {
        enum ch_outcome outcome = ch_cond_wait(&store->told, CH_NEVER);
        if (outcome != CH_OK)
            return outcome;
    }
    return CH_OK;
}
