/* writer_block.c: one block as its writer sees it: a stream to each replica.
 *
 * Each replica has two fibers. The sender sends the bytes of the window that the replica lacks, in
 * messages of up to 1 MiB with only a few unanswered. The receiver takes the lengths that are
 * durable there. A broken stream is never opened again: the replica has failed for this block. So a
 * replica's bytes are always a prefix of the block's. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/trace.h"
#include "writer_int.h"
#include "chassis/usage.h"

static void sender_main(void *arg);
static void receiver_main(void *arg);

struct blk__wblock *blk__wblock_new(struct blk_writer *writer, const BLK_PB(Block) * in)
{
    struct blk__wblock *block = base_calloc(1, sizeof *block);
    block->writer = writer;
    block->id = in->id;
    block->epoch = in->epoch;
    block->quorum = in->quorum;
    block->stop = UINT64_MAX;
    block->made_at = ch_now(writer->env);
    block->count = in->n_replicas < BLK_REPLICAS_MAX ? in->n_replicas : BLK_REPLICAS_MAX;
    ch_gate_init(&block->gate, writer->env, "block streams");
    TAILQ_INSERT_TAIL(&writer->blocks, block, link);
    for (size_t i = 0; i < block->count; i++) {
        struct blk__wreplica *r = &block->replicas[i];
        r->block = block;
        r->server = in->replicas[i]->server;
        r->address = base_bytes_dup(&block->arena, ch_bytes_of(in->replicas[i]->address));
        struct base_status status = ch_gate_spawn(&block->gate, "append sender", sender_main, r);
        if (base_failed(status)) {
            base_status_free(&status);
            r->failed = true;
        }
    }
    return block;
}

void blk__wblock_free(struct blk__wblock *block)
{
    ch_gate_stop(&block->gate);
    for (size_t i = 0; i < block->count; i++)
        if (block->replicas[i].stream)
            ch_stream_free(block->replicas[i].stream);
    TAILQ_REMOVE(&block->writer->blocks, block, link);
    base_arena_free(&block->arena);
    free(block);
}

void blk__wblock_begin(struct blk__wblock *block, uint64_t start)
{
    block->used = true;
    block->start = block->acked = block->sent_max = start;
    block->stop = start + block->writer->block_bytes;
    block->progress_at = ch_now(block->writer->env);
    for (size_t i = 0; i < block->count; i++) {
        struct blk__wreplica *r = &block->replicas[i];
        r->sent = r->acked = r->told = start;
        r->moved_at = block->progress_at;
    }
    ch_cond_broadcast(&block->writer->data);
}

size_t blk__wblock_live(const struct blk__wblock *block)
{
    size_t live = 0;
    for (size_t i = 0; i < block->count; i++)
        live += !block->replicas[i].failed;
    return live;
}

void blk__wreplica_fail(struct blk__wreplica *r)
{
    if (r->failed)
        return;
    r->failed = true;
    if (!r->block->ended) /* the stream of an ended block closes without the server's fault */
        blk__writer_suspect(r->block->writer, r->server, true);
    blk__writer_trim(r->block->writer);
    ch_cond_broadcast(&r->block->writer->changed);
}

void blk__wreplica_note(const struct blk__wreplica *r, enum blk__condition condition)
{
    struct blk_writer *w = r->block->writer;
    blk__health_note(&w->client->fetcher.healths, r->server, condition, ch_now(w->env));
}

size_t blk__wblock_ready(const struct blk__wblock *block)
{
    size_t ready = 0;
    for (size_t i = 0; i < block->count; i++)
        ready += !block->replicas[i].failed && block->replicas[i].ready;
    return ready;
}

static void stream_failed(struct blk__wreplica *r, struct base_status status)
{
    struct blk_writer *w = r->block->writer;
    if (!r->failed && !r->block->ended && !w->closing && !ch_cancelled()) {
        ch_info(w->env, "%s: block %llu at %.*s: %s", w->path, (unsigned long long)r->block->id,
                BASE_FMT(r->address), base_status_text(&status));
        snprintf(r->said, sizeof r->said, "%s", base_status_text(&status));
        w->reason = status.reason ? status.reason : w->reason;
        if (status.code == BASE_UNAVAILABLE)
            blk__wreplica_note(r, BLK_DOWN);
        if (status.code == BASE_FAILED_PRECONDITION) {
            blk__writer_break(
                w, base_status_wrap(status, "%s: a later writer owns the file", w->path));
            status = BASE_STATUS_OK;
        }
    }
    base_status_free(&status);
    blk__wreplica_fail(r);
}

/* ---- sending ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status open_stream(struct blk__wreplica *r)
{
    struct blk_writer *w = r->block->writer;
    struct ch_call_options options = { .deadline = CH_NEVER };
    if (r->address.len == 0)
        return base_status_make(BASE_UNAVAILABLE, "the server's address is not known");
    BASE_TRY(ch_client_open(ch_client_cache_get(w->client->peers, r->address), BLK_SERVER(APPEND),
                            &options, &r->stream));
    BLK_PB(AppendRequest) first;
    strata__blockstore__v1__append_request__init(&first);
    first.block = r->block->id;
    first.epoch = r->block->epoch;
    first.server = r->server;
    struct base_status status = ch_stream_send(r->stream, &first);
    if (!base_failed(status))
        status = ch_gate_spawn(&r->block->gate, "append receiver", receiver_main, r);
    return status;
}

static uint64_t send_limit(const struct blk__wblock *block)
{
    uint64_t appended = block->writer->appended;
    return block->stop < appended ? block->stop : appended;
}

static bool has_data(const struct blk__wreplica *r)
{
    uint64_t limit = send_limit(r->block);
    if (!r->block->used || r->sent >= limit)
        return false;
    return r->unanswered < BLK_PIPELINE ||
           (r->unanswered < BLK_PIPELINE_MAX && limit - r->sent >= BLK_PIECE_BYTES_MIN);
}

static bool has_news(const struct blk__wreplica *r)
{
    return r->block->used && !r->block->writer->closing && r->told < r->block->acked &&
           r->sent >= send_limit(r->block) && r->acked == r->sent;
}

static CH_WAITS BASE_MUST_CHECK struct base_status send_some(struct blk__wreplica *r)
{
    struct blk__wblock *block = r->block;
    struct blk_writer *w = block->writer;
    BLK_PB(AppendRequest) message;
    strata__blockstore__v1__append_request__init(&message);
    message.start = block->start;
    message.committed = block->acked - block->start;
    r->told = block->acked;
    uint64_t limit = send_limit(block);
    if (r->sent < limit) {
        size_t len = limit - r->sent < BLK_MESSAGE_BYTES ? limit - r->sent : BLK_MESSAGE_BYTES;
        struct base_bytes data = blk__window_at(&w->window, r->sent, len, &message.crc);
        len = data.len;
        message.offset = r->sent - block->start;
        message.data = ch_data_of(data);
        if (r->sent == r->acked)
            r->moved_at = ch_now(w->env);
        r->sent += len;
        r->message_ends[(r->ring_head + r->unanswered++) % BLK_PIPELINE_MAX] = r->sent;
        if (r->sent > block->sent_max) {
            if (block->sent_max == block->acked)
                block->progress_at = ch_now(w->env);
            block->sent_max = r->sent;
        }
    }
    return ch_stream_send(r->stream, &message);
}

static void sender_main(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct blk__wreplica *r = arg;
    struct blk_writer *w = r->block->writer;
    struct base_status status = open_stream(r);
    while (!base_failed(status) && !r->failed) {
        if (has_data(r) || (has_news(r) && ch_now(w->env) - r->block->progress_at > 20 * CH_MS)) {
            status = send_some(r);
            continue;
        }
        ch_time until = has_news(r) ? r->block->progress_at + 21 * CH_MS : CH_NEVER;
        if (ch_cond_wait(&w->data, until) == CH_CANCELLED)
            break;
    }
    if (base_failed(status))
        stream_failed(r, status);
}

/* ---- receiving ---- */

/* The length that a quorum has. */
static uint64_t quorum_acked(const struct blk__wblock *block)
{
    uint64_t acked[BLK_REPLICAS_MAX];
    for (size_t i = 0; i < block->count; i++)
        acked[i] = block->replicas[i].acked;
    return blk__reached_by(acked, block->count, block->quorum);
}

static BASE_MUST_CHECK struct base_status take_answer(struct blk__wreplica *r,
                                                      const BLK_PB(AppendReply) * reply)
{
    struct blk__wblock *block = r->block;
    uint64_t acked = block->start + reply->length;
    r->write_ns = reply->write_ns;
    if (!r->ready) {
        if (reply->process.len)
            r->process = base_bytes_cstr(&block->arena, ch_bytes_of(reply->process));
        r->ready = true;
        blk__wreplica_note(r, BLK_WELL);
        ch_cond_broadcast(&block->writer->changed);
        if (reply->length == 0)
            return BASE_STATUS_OK;
    }
    if (!block->used || acked < r->acked || acked > r->sent)
        return base_status_make(BASE_INTERNAL, "it acknowledged bytes that were not sent");
    if (acked > r->acked)
        r->moved_at = ch_now(block->writer->env);
    r->acked = acked;
    while (r->unanswered > 0 && r->message_ends[r->ring_head] <= acked) {
        r->ring_head = (r->ring_head + 1) % BLK_PIPELINE_MAX;
        r->unanswered--;
    }
    if (!block->ended) {
        uint64_t quorum = quorum_acked(block);
        if (quorum > block->acked) {
            ch_debug(block->writer->env,
                     "%s epoch %llu: block %llu from %llu acknowledged to %llu by %.*s",
                     block->writer->path, (unsigned long long)block->epoch,
                     (unsigned long long)block->id, (unsigned long long)block->start,
                     (unsigned long long)quorum, BASE_FMT(r->address));
            block->acked = quorum;
            block->progress_at = ch_now(block->writer->env);
        }
    }
    blk__writer_acked(block->writer);
    return BASE_STATUS_OK;
}

static void receiver_main(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct blk__wreplica *r = arg;
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    while (!base_failed(status)) {
        void *message;
        base_arena_reset(&arena);
        status = ch_stream_recv(r->stream, &arena, &message);
        if (!base_failed(status) && !message)
            status = base_status_make(BASE_UNAVAILABLE, "the server closed the stream");
        if (!base_failed(status))
            status = take_answer(r, message);
    }
    base_arena_free(&arena);
    stream_failed(r, status);
    ch_cond_broadcast(&r->block->writer->data); /* its sender ends too */
}

void blk_writer_trace(const struct blk_writer *w, uint64_t length, ch_time since,
                      struct base_buf *spans)
{
    for (size_t i = 0; w->current && i < w->current->count; i++) {
        const struct blk__wreplica *r = &w->current->replicas[i];
        struct ch_span call = { .name = "BlockServer/Append",
                                .start = since,
                                .duration = r->moved_at - since };
        struct ch_span work = { .name = "write the block to disk",
                                .process = r->process,
                                .duration = r->write_ns };
        if (r->process && r->acked >= length && w->current->start < length)
            ch_spans_add_remote(spans, call, &work);
    }
}
