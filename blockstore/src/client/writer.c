/* writer.c: appends to a file.
 *
 * Invariants (with recovery.c they make the file's length right; README.md has the proof):
 * 1. An append gets its offset when the writer accepts it. The bytes at that offset never change in
 *    this epoch, so bytes that are sent again in another block are the same.
 * 2. A block begins at the file's acknowledged length of that moment.
 * 3. A byte is acknowledged when a quorum of one block's replicas has it on stable storage and all
 *    bytes before it are acknowledged.
 * 4. The master hears that a block has ended only when every byte ever sent to it is acknowledged
 *    (maybe in later blocks).
 * 5. Appends are acknowledged in the order of the calls. The first that fails breaks the writer for
 *    good.
 * Happy path: copy into the window -> senders (writer_block.c) -> a quorum answers -> wake the
 * appenders in order. Failure: writer_run.c goes on in another block. A later epoch breaks the
 * writer. */
#include <stdlib.h>

#include "chassis/sim.h"
#include "writer_int.h"

/* ---- the window ---- */

void blk__writer_trim(struct blk_writer *w)
{
    uint64_t keep = w->acked;
    struct blk__wblock *block;
    TAILQ_FOREACH(block, &w->blocks, link)
    {
        if (!block->used)
            continue;
        for (size_t i = 0; i < block->count; i++) {
            const struct blk__wreplica *r = &block->replicas[i];
            uint64_t wants = block->ended && r->sent >= block->end ? UINT64_MAX : r->sent;
            if (!r->failed && wants < keep)
                keep = wants;
        }
    }
    if (keep <= w->window.start)
        return;
    blk__window_trim(&w->window, keep);
    ch_cond_broadcast(&w->room);
}

void blk__writer_acked(struct blk_writer *w)
{
    if (w->current && w->current->acked > w->acked) {
        w->acked = w->current->acked;
        w->stall = 0;
        w->progress_at = ch_now(w->env);
    }
    while (!STAILQ_EMPTY(&w->waiters) && STAILQ_FIRST(&w->waiters)->end <= w->acked) {
        struct blk__waiter *waiter = STAILQ_FIRST(&w->waiters);
        STAILQ_REMOVE_HEAD(&w->waiters, link);
        ch_done_set(&waiter->done);
    }
    blk__writer_trim(w);
    ch_cond_broadcast(&w->data);
    const struct blk__wblock *c = w->current;
    if (w->closing || (c && (c->draining || c->sent_max >= c->stop ||
                             (!w->spare && c->acked - c->start >= BLK_SPARE_BYTES))))
        ch_cond_broadcast(&w->changed);
}

void blk__writer_break(struct blk_writer *w, struct base_status why)
{
    if (base_failed(w->broken)) {
        base_status_free(&why);
        return;
    }
    w->broken = why;
    while (!STAILQ_EMPTY(&w->waiters)) {
        struct blk__waiter *waiter = STAILQ_FIRST(&w->waiters);
        STAILQ_REMOVE_HEAD(&w->waiters, link);
        ch_done_set(&waiter->done);
    }
    ch_cond_broadcast(&w->room);
    ch_cond_broadcast(&w->changed);
}

void blk__writer_suspect(struct blk_writer *w, uint64_t server, bool failed)
{
    size_t oldest = 0;
    bool known = false;
    for (size_t i = 0; i < BLK_SUSPECTS_MAX; i++) {
        if (w->suspects[i].server == server) {
            known = w->suspects[i].until > ch_now(w->env) && w->suspects[i].failed >= failed;
            oldest = i;
            break;
        }
        if (w->suspects[i].until < w->suspects[oldest].until)
            oldest = i;
    }
    /* A server that was suspected before is in the spare because the master had no better one. */
    for (size_t i = 0; w->spare && !known && i < w->spare->count; i++)
        w->spare_stale = w->spare_stale || w->spare->replicas[i].server == server;
    w->suspects[oldest].failed =
        failed || (w->suspects[oldest].server == server && w->suspects[oldest].failed &&
                   w->suspects[oldest].until > ch_now(w->env));
    w->suspects[oldest].server = server;
    w->suspects[oldest].until = ch_in(w->env, BLK_SUSPECT_MS * CH_MS);
}

/* ---- appending ---- */

/* Waits for room in the window; the caller holds `entry`. */
static CH_WAITS BASE_MUST_CHECK struct base_status wait_for_room(struct blk_writer *w, size_t len,
                                                                 ch_time deadline)
{
    while (!base_failed(w->broken) && w->appended > w->window.start &&
           w->appended - w->window.start + len > BLK_WINDOW_BYTES_MAX) {
        enum ch_outcome outcome = ch_cond_wait(&w->room, deadline);
        if (outcome == CH_TIMEOUT)
            return base_status_make(BASE_UNAVAILABLE,
                                    "append to %s: refused, too many bytes wait to be written",
                                    w->path);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "append");
    }
    return base_status_copy(&w->broken);
}

static void take_parts(struct blk_writer *w, const struct base_bytes *parts, size_t part_count)
{
    if (w->appended == w->acked)
        w->progress_at = ch_now(w->env);
    for (size_t i = 0; i < part_count; i++)
        blk__window_put(&w->window, parts[i]);
    w->appended = w->window.end;
    ch_cond_broadcast(&w->data);
}

struct base_status blk_append(struct blk_writer *w, const struct base_bytes *parts,
                              size_t part_count, ch_time deadline, uint64_t *offset)
{
    size_t len = 0;
    ch_time began = ch_now(w->env);
    for (size_t i = 0; i < part_count && len <= BLK_APPEND_MAX; i++)
        len += parts[i].len;
    if (len > BLK_APPEND_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "append to %s of more than %d bytes",
                                w->path, BLK_APPEND_MAX);
    enum ch_outcome outcome = ch_mutex_lock(&w->entry, deadline);
    if (outcome != CH_OK)
        return ch_outcome_status(outcome, "append");
    struct base_status status = wait_for_room(w, len, deadline);
    struct blk__waiter waiter = { .deadline = deadline };
    if (!base_failed(status)) {
        if (offset)
            *offset = w->appended;
        take_parts(w, parts, part_count);
        waiter.end = w->appended;
        if (waiter.end <= w->acked)
            ch_done_set(&waiter.done);
        else
            STAILQ_INSERT_TAIL(&w->waiters, &waiter, link);
        if (w->wake_at > ch_in(w->env, BLK_STALL_MS_MIN * CH_MS) || w->wake_at > deadline)
            ch_cond_broadcast(&w->changed);
    }
    ch_mutex_unlock(&w->entry);
    if (base_failed(status))
        return status;
    ch_done_wait_always(&waiter.done); /* the manager watches the deadline */
    ch_time took = ch_now(w->env) - began;
    w->ack_ns += (took - w->ack_ns) / 8;
    ch_observe(w->client->append_ns, (uint64_t)took);
    return waiter.end <= w->acked ? BASE_STATUS_OK : base_status_copy(&w->broken);
}

uint64_t blk_writer_epoch(const struct blk_writer *w)
{
    return w->epoch;
}

/* ---- opening ---- */

static struct blk_writer *writer_new(struct blk_client *client, const char *path,
                                     const BLK_PB(OpenAppendReply) * opened)
{
    struct blk_writer *w = base_calloc(1, sizeof *w);
    w->client = client;
    w->env = client->env;
    w->path = base_strdup(path);
    w->file = opened->file;
    w->epoch = opened->epoch;
    w->block_bytes =
        ch_sim_threshold(client->env, "blockstore block bytes", 4 << 10, opened->block_bytes);
    w->replicas = opened->replicas;
    w->appended = w->acked = opened->length;
    blk__window_init(&w->window, opened->length);
    w->ack_ns = BLK_ACK_MS_FIRST * CH_MS;
    STAILQ_INIT(&w->waiters);
    TAILQ_INIT(&w->blocks);
    ch_gate_init(&w->gate, w->env, "writer");
    return w;
}

static CH_WAITS void writer_free(struct blk_writer *w)
{
    w->closing = true;
    ch_gate_stop(&w->gate);
    w->client->stalled->value -= w->told ? 1 : 0;
    while (!TAILQ_EMPTY(&w->blocks))
        blk__wblock_free(TAILQ_FIRST(&w->blocks));
    blk__window_free(&w->window);
    base_status_free(&w->broken);
    free(w->path);
    free(w);
}

struct base_status blk_open_append(struct blk_client *client, const char *path,
                                   const struct blk_append_options *options, ch_time deadline,
                                   struct blk_writer **writer, uint64_t *length)
{
    struct base_arena arena = { 0 };
    BLK_PB(OpenAppendRequest) request;
    void *reply;
    strata__blockstore__v1__open_append_request__init(&request);
    request.path = ch_data_str(path);
    request.create = options->create;
    request.exclusive = options->exclusive;
    request.fence = options->fence;
    struct base_status status =
        blk__call_master(client, BLK_MASTER(OPEN_APPEND), &request, deadline, &arena, &reply);
    if (!base_failed(status)) {
        struct blk_writer *w = writer_new(client, path, reply);
        struct blk__wblock *block;
        status = blk__writer_extend(w, true, false, deadline, &block);
        if (!base_failed(status)) {
            w->current = block;
            blk__wblock_begin(block, w->acked);
            status = ch_gate_spawn(&w->gate, "writer", blk__writer_main, w);
        }
        if (base_failed(status)) {
            writer_free(w);
        } else {
            *writer = w;
            if (length)
                *length = w->acked;
        }
    }
    base_arena_free(&arena);
    return status;
}

/* ---- closing ---- */

/* Lets the slower replicas catch up for a moment, so that there is less to repair, and ends the
 * current block. Afterwards no fiber but the caller's works on the writer. */
static CH_WAITS void settle(struct blk_writer *w, ch_time deadline)
{
    ch_time until = ch_in(w->env, BLK_SLOW_MS * CH_MS);
    w->closing = true;
    ch_cond_broadcast(&w->data);
    for (bool behind = true; behind && !base_failed(w->broken);) {
        behind = false;
        struct blk__wblock *block;
        TAILQ_FOREACH(block, &w->blocks, link)
        for (size_t i = 0; block->used && i < block->count; i++)
            behind = behind || (!block->replicas[i].failed &&
                                block->replicas[i].acked < (block->ended ? block->end : w->acked));
        if (behind && ch_cond_wait(&w->changed, until < deadline ? until : deadline) != CH_OK)
            break;
    }
    /* A block belongs to the file as soon as the master gives it. So wait for one that is being
     * asked for, and end it too. */
    while (w->fetching && ch_cond_wait(&w->changed, deadline) == CH_OK)
        ;
    struct blk__wblock *block;
    TAILQ_FOREACH(block, &w->blocks, link)
    if (!block->ended)
        blk__wblock_end(block, block->used ? w->acked : 0);
    w->current = w->spare = 0;
    ch_gate_stop(&w->gate);
}

struct base_status blk_writer_seal(struct blk_writer *w, ch_time deadline)
{
    if (base_failed(w->broken))
        return base_status_copy(&w->broken);
    while (w->acked < w->appended &&
           !base_failed(w->broken)) { /* appends whose callers still wait */
        enum ch_outcome outcome = ch_cond_wait(&w->room, deadline);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "seal");
    }
    settle(w, deadline);
    struct base_status status = base_status_copy(&w->broken);
    if (!base_failed(status) && w->fetch_unknown) { /* the master gives the same one again */
        struct blk__wblock *block;
        status = blk__writer_extend(w, true, false, deadline, &block);
        if (!base_failed(status))
            blk__wblock_end(block, 0);
    }
    if (!base_failed(status))
        status = blk__writer_extend(w, false, true, deadline, 0);
    if (!base_failed(status))
        w->broken = base_status_make(BASE_FAILED_PRECONDITION, "file %s is sealed", w->path);
    else if (!base_failed(w->broken))
        w->broken = base_status_make(BASE_UNAVAILABLE, "sealing %s failed: open it again", w->path);
    return status;
}

void blk_writer_close(struct blk_writer *w)
{
    BASE_ASSERT(STAILQ_EMPTY(&w->waiters));
    if (!base_failed(w->broken) && w->acked == w->appended && !ch_cancelled()) {
        ch_time deadline = ch_in(w->env, 2000 * CH_MS);
        settle(w, deadline);
        if (!base_failed(w->broken)) { /* the next open has nothing to recover then */
            struct base_status status = blk__writer_extend(w, false, false, deadline, 0);
            if (base_failed(status))
                ch_info(w->env, "close %s: %s", w->path, base_status_text(&status));
            base_status_free(&status);
        }
    }
    writer_free(w);
}
