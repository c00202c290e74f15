/* store_keep.c: the keeper, one fiber that writes block files behind the journal.
 *
 * Invariants:
 * 1. Only the keeper moves `written`, extends or cuts a replica's sums, and removes extents.
 * 2. A journal segment is released only when everything its records say is in synced files or in
 *    later records (a STATE record for a block that still grows).
 * 3. A sealed block's file gets its final name only when data and footer are synced. Then it never
 *    changes.
 * 4. Bytes beyond a seal leave the file only when a restart no longer checks them. A power cut may
 *    undo the final name, and the replica would then look damaged.
 * Happy path: wait a little so that writes grow large -> write extents, unsynced -> when half the
 * journal is used: sync files, put STATE records, finish sealed blocks, sync the folder, release
 * segments. Failure: with a full disk the store accepts nothing until the keeper can write again.
 * Any other error ends the use of the disk. */
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/tick.h"
#include "store_int.h"

enum {
    LINGER_MS = 50,
    IDLE_MS = 250,
    WRITE_BYTES_MAX = 4 << 20,
    WRITE_PARTS_MAX = 500,
    STATES_AT_ONCE = 256, /* a checkpoint's records that go to the journal together */
    FULL_RETRY_MS = 500,
    PINNED_RETRY_MS = 2
};

/* A full disk may get room again. Any other error ends the use of this disk. */
static BASE_MUST_CHECK struct base_status judge(struct blk__store *store, struct base_status status)
{
    if (!base_failed(status))
        return status;
    if (status.code == BASE_RESOURCE_EXHAUSTED)
        store->full = true;
    else
        blk__store_fail(store, base_status_copy(&status));
    return status;
}

/* ---- STATE records ---- */

/* STATE records on their way to the journal. They share writes and syncs, because a server may have
 * thousands of growing blocks or tombs. */
struct states {
    struct blk__store *store;
    struct blk__replica *synced[STATES_AT_ONCE]; /* references; their records are still to be put */
    size_t synced_count, under_way;
    struct ch_cond changed;
};
struct state {
    struct blk__entry entry;
    struct states *states;
    struct base_buf payload;
};

static void state_done(struct blk__entry *entry, bool ok)
{
    struct state *state = (struct state *)entry;
    struct states *states = state->states;
    states->store->failed = states->store->failed || !ok;
    states->under_way--;
    ch_cond_broadcast(&states->changed);
    base_buf_free(&state->payload);
    free(state);
}

static void put_state(struct states *states, const struct blk__replica *r)
{
    struct state *state = base_calloc(1, sizeof *state);
    state->states = states;
    blk__state_put(r, &state->payload);
    struct base_bytes payload = base_buf_bytes(&state->payload);
    state->entry.done = state_done;
    state->entry.record =
        (struct blk__record){ .type = BLK_RECORD_STATE,
                              .block = r->block,
                              .epoch = r->epoch,
                              .extra = r->generation,
                              .payload = payload,
                              .payload_crc = base_crc32c(0, payload.data, payload.len) };
    states->under_way++;
    blk__journal_put(states->store->journal, &state->entry, true);
}

/* Puts the records of the synced replicas and waits for them. Each record has the present state,
 * because a replica may have been fenced or removed since its sync. */
static CH_WAITS BASE_MUST_CHECK struct base_status states_put(struct states *states)
{
    for (size_t i = 0; i < states->synced_count; i++) {
        if (states->synced[i]->phase != BLK_DROPPED)
            put_state(states, states->synced[i]);
        blk__replica_unref(states->synced[i]);
    }
    states->synced_count = 0;
    while (states->under_way > 0)
        ch_cond_wait_always(&states->changed);
    return blk__store_check(states->store);
}

/* Syncs an unfinished replica, so that its STATE can be put. */
static CH_WAITS BASE_MUST_CHECK struct base_status settle(struct states *states,
                                                          struct blk__replica *r)
{
    struct blk__store *store = states->store;
    struct base_status status = BASE_STATUS_OK;
    if (r->unsynced) {
        struct ch_file *file;
        status = blk__replica_file(store, r, true, &file);
        if (status.code == BASE_NOT_FOUND && (r->phase >= BLK_TOMB)) {
            base_status_free(&status); /* a tomb still needs its record, below */
        } else if (!base_failed(status)) {
            status = ch_file_sync(file);
            r->unsynced = base_failed(status);
            blk__replica_file_release(store, r);
        }
        status = judge(store, status);
    }
    if (!base_failed(status) && store->names_unsynced) {
        store->names_unsynced = false;
        status = judge(store, ch_dir_sync(store->env, store->blocks_dir));
    }
    if (base_failed(status))
        return status;
    r->refs++;
    states->synced[states->synced_count++] = r;
    return states->synced_count == STATES_AT_ONCE ? states_put(states) : status;
}

/* ---- block files ---- */

/* Takes the first n extents away: they are in the file. */
static void extents_written(struct blk__replica *r, size_t n)
{
    for (; n > 0; n--) {
        struct blk__extent *extent = STAILQ_FIRST(&r->extents);
        STAILQ_REMOVE_HEAD(&r->extents, link);
        if (r->phase != BLK_TOMB) {
            blk__sums_extend(&r->sums, extent->data, extent->len);
            r->written += extent->len;
        }
        blk__extent_free(extent);
    }
}

/* Writes one run of extents. A large one is in the file already and only counts. */
static CH_WAITS BASE_MUST_CHECK struct base_status write_run(struct blk__store *store,
                                                             struct blk__replica *r,
                                                             struct ch_file *file)
{
    struct base_bytes parts[WRITE_PARTS_MAX] = { { 0 } };
    size_t n = 0, bytes = 0;
    struct blk__extent *extent;
    if (STAILQ_FIRST(&r->extents)->in_file) {
        BASE_ASSERT(STAILQ_FIRST(&r->extents)->offset == r->written);
        r->noted += STAILQ_FIRST(&r->extents)->len;
        store->noted_bytes += STAILQ_FIRST(&r->extents)->len;
        extents_written(r, 1);
        return BASE_STATUS_OK;
    }
    STAILQ_FOREACH(extent, &r->extents, link)
    {
        if (n == WRITE_PARTS_MAX || bytes >= WRITE_BYTES_MAX || extent->in_file)
            break;
        BASE_ASSERT(extent->offset == r->written + bytes);
        parts[n++] = base_bytes(extent->data, extent->len);
        bytes += extent->len;
    }
    r->unsynced = true;
    struct base_status status = judge(store, ch_file_write(file, r->written, parts, n, false));
    if (!base_failed(status))
        extents_written(r, n);
    return status;
}

/* Cuts what lies beyond a seal. The sums change first, so that readers always see a consistent
 * replica. */
static CH_WAITS BASE_MUST_CHECK struct base_status cut(struct blk__store *store,
                                                       struct blk__replica *r, struct ch_file *file)
{
    size_t chunk = r->length / BLK_CHUNK_BYTES, keep = r->length % BLK_CHUNK_BYTES, got = 0;
    uint32_t crc = 0;
    struct base_status status = BASE_STATUS_OK;
    if (keep) {
        size_t len = blk__sums_chunk_len(&r->sums, chunk);
        uint8_t *bytes = base_malloc(len);
        status =
            judge(store, ch_file_read(file, (uint64_t)chunk * BLK_CHUNK_BYTES, bytes, len, &got));
        if (!base_failed(status) && (got < len || !blk__sums_match(&r->sums, chunk, bytes, len)))
            blk__replica_bad(store, r, (uint64_t)chunk * BLK_CHUNK_BYTES, "while sealing");
        crc = base_crc32c(0, bytes, keep);
        free(bytes);
    }
    if (base_failed(status) || r->bad)
        return status;
    blk__sums_cut(&r->sums, r->length, crc);
    r->written = r->length;
    r->cuts++;
    return status;
}

/* Finishes a sealed block's file: footer, sync, final name. */
static CH_WAITS BASE_MUST_CHECK struct base_status finish(struct blk__store *store,
                                                          struct blk__replica *r,
                                                          struct ch_file *file)
{
    struct base_status status = BASE_STATUS_OK;
    if (r->written > r->length)
        status = cut(store, r, file);
    if (base_failed(status) || r->bad || r->written != r->length)
        return status;
    if (r->cuts) { /* invariant 4 */
        struct states states = { .store = store };
        BASE_TRY(settle(&states, r));
        BASE_TRY(states_put(&states));
    }
    struct base_buf footer = { 0 };
    struct blk__trailer trailer = { r->block, r->epoch, r->start, r->length, r->generation, 0 };
    blk__footer_put(&trailer, &r->sums, &footer);
    status = judge(store, ch_file_truncate(file, r->length));
    struct base_bytes part = base_buf_bytes(&footer);
    if (!base_failed(status))
        status = judge(store, ch_file_write(file, r->length, &part, 1, true));
    base_buf_free(&footer);
    if (base_failed(status))
        return status;
    ch_mutex_lock_always(&store->names);
    if (r->phase == BLK_SEALED) {
        char *from = blk__replica_path(store, r->block, false),
             *to = blk__replica_path(store, r->block, true);
        status = judge(store, blk__index_make_way(store, r->block));
        if (!base_failed(status))
            status = judge(store, ch_file_rename(store->env, from, to));
        store->names_unsynced = true;
        if (!base_failed(status)) {
            blk__replica_advance(r, BLK_FINISHED);
            r->sums_loaded = true;
            r->unsynced = false;
        }
        free(from);
        free(to);
    }
    ch_mutex_unlock(&store->names);
    return status;
}

/* Brings one replica's file up to what the journal has. The caller holds a reference. */
static CH_WAITS BASE_MUST_CHECK struct base_status write_out(struct blk__store *store,
                                                             struct blk__replica *r)
{
    struct ch_file *file;
    if (r->phase >= BLK_TOMB || (r->phase >= BLK_SEALED && r->length == 0))
        blk__replica_throw(r, 0);
    if (r->phase == BLK_TOMB && r->file && r->file_users == 0)
        blk__replica_file_close(store, r);
    if (r->phase >= BLK_FINISHED || (r->phase == BLK_SEALED && r->length == 0))
        return BASE_STATUS_OK;
    if (STAILQ_EMPTY(&r->extents) && r->phase < BLK_SEALED)
        return BASE_STATUS_OK;
    struct base_status status = blk__replica_file(store, r, true, &file);
    if (status.code == BASE_NOT_FOUND && (r->phase >= BLK_TOMB)) {
        blk__replica_throw(r, 0);
        base_status_free(&status);
        return BASE_STATUS_OK;
    }
    status = judge(store, status);
    if (base_failed(status))
        return status;
    while (!base_failed(status) && r->phase < BLK_TOMB) {
        if (r->phase >= BLK_SEALED)
            blk__replica_throw(r, r->length);
        if (STAILQ_EMPTY(&r->extents))
            break;
        status = write_run(store, r, file);
    }
    if (!base_failed(status) && r->phase == BLK_SEALED && !r->bad)
        status = finish(store, r, file);
    blk__replica_file_release(store, r);
    if (r->phase >= BLK_TOMB)
        blk__replica_throw(r, 0);
    return status;
}

/* ---- checkpoint ---- */

struct base_status blk__store_checkpoint(struct blk__store *store)
{
    uint64_t seq = blk__journal_seq(store->journal), needed = seq;
    /* A removal that runs now may end after its replica's STATE is put, so its record must stay. */
    for (struct blk__removal *at = LIST_FIRST(&store->removals); at; at = LIST_NEXT(at, link))
        needed = at->seq < needed ? at->seq : needed;
    store->noted_bytes = 0;
    struct states states = { .store = store };
    struct base_arena arena = { 0 };
    uint64_t *ids;
    size_t count;
    blk__store_ids(store, &arena, &ids, &count);
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        ch_yield_if_long();
        struct blk__replica *r = blk__replica_find(store, ids[i]);
        if (!r || r->oldest_seq == 0 || (r->oldest_seq >= seq && r->noted == 0))
            continue;
        if (r->phase == BLK_TOMB && r->block < store->open_from && !r->queued &&
            STAILQ_EMPTY(&r->extents)) {
            blk__replica_drop(store, r);
            continue;
        }
        r->refs++;
        status = write_out(store, r);
        if (!base_failed(status) && r->phase != BLK_FINISHED && r->phase != BLK_DROPPED)
            status = settle(&states, r);
        if (!base_failed(status)) {
            r->oldest_seq = r->phase == BLK_FINISHED ? 0 : seq;
            r->noted = 0;
        }
        blk__replica_unref(r);
    }
    base_arena_free(&arena);
    struct base_status put = states_put(&states);
    if (base_failed(status))
        base_status_free(&put);
    else
        status = put;
    if (!base_failed(status) && store->names_unsynced) {
        store->names_unsynced = false;
        status = judge(store, ch_dir_sync(store->env, store->blocks_dir));
    }
    if (!base_failed(status)) {
        blk__journal_release(store->journal, needed);
        ch_count(store->checkpoints, 1);
    }
    return status;
}

/* ---- the fiber ---- */

static bool wants_checkpoint(const struct blk__store *store)
{
    uint32_t segments, live = blk__journal_live(store->journal, &segments);
    /* A restart reads the large appends since the last STATE of their block again. That must not
     * take longer than the rest of the journal. */
    if (store->noted_bytes > 2 * store->options.unwritten_bytes_max)
        return true;
    /* Ordinary records leave one segment free. With fewer than two free ones they wait for this
     * checkpoint. */
    return (live > 2 && live * 2 >= segments) || (live > 1 && segments - live < 2);
}

/* True when memory runs short and the keeper can free some of it. The keeper cannot free the bytes
 * that the disk is still writing. */
static bool wants_room(const struct blk__store *store)
{
    return store->ready_bytes > 0 && (store->room_waiters > 0 ||
                                      store->ready_bytes * 4 >= store->options.unwritten_bytes_max);
}

static bool in_a_hurry(const struct blk__store *store)
{
    return store->closing || store->failed || wants_room(store) || wants_checkpoint(store);
}

static CH_WAITS void wait_for_work(struct blk__store *store)
{
    ch_time until = CH_NEVER;
    while (!in_a_hurry(store)) {
        if (until == CH_NEVER && !TAILQ_EMPTY(&store->unwritten))
            until = ch_in(store->env, LINGER_MS * CH_MS);
        /* The journal grows without a signal. */
        ch_time wake = until == CH_NEVER ? ch_next_tick(store->env, IDLE_MS * CH_MS) : until;
        enum ch_outcome outcome = ch_cond_wait(&store->work, wake);
        if (outcome == CH_CANCELLED)
            store->closing = true;
        if (until != CH_NEVER && ch_now(store->env) >= until)
            return;
    }
}

static CH_WAITS BASE_MUST_CHECK struct base_status write_queued(struct blk__store *store)
{
    struct base_status status = BASE_STATUS_OK;
    struct blk__replica *end = TAILQ_LAST(&store->unwritten, blk__replica_list);
    for (bool last = !end; !last && !base_failed(status);) {
        struct blk__replica *r = TAILQ_FIRST(&store->unwritten);
        last = r == end;
        TAILQ_REMOVE(&store->unwritten, r, unwritten_link);
        r->queued = false;
        status = write_out(store, r);
        if (base_failed(status) || (!STAILQ_EMPTY(&r->extents) && !r->queued))
            blk__replica_unwritten(store, r);
        blk__replica_unref(r);
    }
    return status;
}

void blk__keeper_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__store *store = arg;
    while (!store->closing) {
        ch_yield_if_long(); /* even in a hurry the fibers that it waits for must run */
        wait_for_work(store);
        if (store->failed || store->closing)
            break;
        struct base_status status = write_queued(store);
        if (!base_failed(status) && wants_checkpoint(store))
            status = blk__store_checkpoint(store);
        if (base_failed(status)) {
            if (store->full &&
                ch_sleep_until(store->env, ch_in(store->env, FULL_RETRY_MS * CH_MS)) ==
                    CH_CANCELLED)
                store->closing = true;
            base_status_free(&status);
        } else if (store->full) {
            ch_info(store->env, "%s has room again", store->dir);
            store->full = false;
        }
        /* A removal in progress may pin the oldest segment for a moment. Do not spin until it
         * ends. */
        if (!store->closing && wants_checkpoint(store) &&
            ch_sleep_until(store->env, ch_in(store->env, PINNED_RETRY_MS * CH_MS)) == CH_CANCELLED)
            store->closing = true;
    }
    if (!blk__store_failed(store)) {
        struct base_status status = write_queued(store);
        if (base_failed(status))
            ch_warn(store->env, "%s: %s: the journal keeps the bytes", store->dir,
                    base_status_text(&status));
        base_status_free(&status);
    }
}
