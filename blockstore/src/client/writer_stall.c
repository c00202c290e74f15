/* writer_stall.c: finds out that a writer is stalled, and logs why.
 *
 * A block is stalled when fewer of its replicas than a quorum make progress. Each of the others has
 * failed, or has owed an answer for longer than the writer's patience. A server that is slow but
 * answers does not stall a block, because the next block would only give the same disks more to do.
 * writer_run.c decides what the writer does then. */
#include <inttypes.h>

#include "writer_int.h"

ch_time blk__writer_patience(const struct blk_writer *w)
{
    ch_time p = 10 * w->ack_ns;
    if (p < BLK_STALL_MS_MIN * CH_MS)
        p = BLK_STALL_MS_MIN * CH_MS;
    if (p < w->stall)
        p = w->stall;
    return p < BLK_STALL_MS_MAX * CH_MS ? p : BLK_STALL_MS_MAX * CH_MS;
}

/* When the replica counts as silent if it does not answer before. */
static ch_time silent_at(const struct blk__wreplica *r)
{
    if (r->failed)
        return 0;
    return r->ready && r->acked == r->sent ? CH_NEVER
                                           : r->moved_at + blk__writer_patience(r->block->writer);
}

bool blk__wreplica_silent(const struct blk__wreplica *r, ch_time now)
{
    return now >= silent_at(r);
}

ch_time blk__wblock_still_at(const struct blk__wblock *block)
{
    uint64_t at[BLK_REPLICAS_MAX];
    if (block->sent_max == block->acked && blk__wblock_live(block) >= block->quorum)
        return CH_NEVER;
    for (size_t i = 0; i < block->count; i++)
        at[i] = (uint64_t)silent_at(&block->replicas[i]);
    return (ch_time)blk__reached_by(at, block->count, block->quorum);
}

/* ---- telling ---- */

static ch_time waited(const struct blk_writer *w, ch_time now)
{
    return w->appended > w->acked ? now - w->progress_at : 0;
}

static void say_replica(const struct blk__wreplica *r, ch_time now, struct base_arena *arena,
                        const char **text)
{
    const struct blk__wblock *block = r->block;
    const char *said;
    if (r->failed)
        said = base_arena_printf(arena, "was given up: %s", r->said);
    else if (!r->ready)
        said = "has not answered yet";
    else
        said = base_arena_printf(
            arena, "has %" PRIu64 " of %" PRIu64 " bytes, last answer %.1f s ago",
            r->acked - block->start, r->sent - block->start, (double)(now - r->moved_at) / 1e9);
    *text = base_arena_printf(arena, "%s; %.*s %s", *text, BASE_FMT(r->address), said);
}

const char *blk__writer_why(const struct blk_writer *w, struct base_arena *arena)
{
    ch_time now = ch_now(w->env);
    const struct blk__wblock *block = w->current;
    const char *text =
        base_arena_printf(arena, "nothing acknowledged for %.1f s, %" PRIu64 " bytes wait",
                          (double)waited(w, now) / 1e9, w->appended - w->acked);
    if (!block)
        return text;
    text = base_arena_printf(arena, "%s: block %" PRIu64, text, block->id);
    for (size_t i = 0; i < block->count; i++)
        say_replica(&block->replicas[i], now, arena, &text);
    if (w->fetch_said[0])
        text = base_arena_printf(arena, "%s; no other block: %s", text, w->fetch_said);
    return text;
}

/* Waits twice as long after each line: a writer that is stalled for an hour logs a dozen. */
void blk__writer_tell(struct blk_writer *w, ch_time now)
{
    ch_time time = waited(w, now);
    if (time < BLK_TELL_MS * CH_MS) {
        if (w->told) {
            ch_info(w->env, "%s: appends are acknowledged again", w->path);
            w->client->stalled->value--;
        }
        w->told = 0;
    } else if (time >= w->told * 2) {
        struct base_arena arena = { 0 };
        ch_warn(w->env, "%s: %s", w->path, blk__writer_why(w, &arena));
        base_arena_free(&arena);
        if (!w->told)
            w->client->stalled->value++;
        w->told = time;
    }
}
