/* writer_run.c: the writer's manager. It leaves a block that is full or whose replicas fail or
 * stall, and gets the next one.
 *
 * The manager is a fiber that looks when something changed or a timer is due, and acts without
 * waiting. Another fiber (fetch_main) asks the master for blocks. It asks early, when the current
 * block has 256 KiB (BLK_SPARE_BYTES) or lacks a replica, so that a switch need not wait.
 *
 *   SPARE --1--> CURRENT --2--> DRAINING --3--> ENDED --5--> REPORTED --6--> freed
 *     |             |              |             ^  ^
 *     |             '------4-------+-------------'  |
 *     '----------------------7----------------------'
 *
 * 1. The block before it ends. 2 and 4 wait until a quorum of the spare's servers is ready.
 * 2. It is full (--block-bytes), or it has lost a replica and the spare is better. From now on it
 *    gets no new bytes.
 * 3. All bytes sent to it are acknowledged.
 * 4. It has lost its quorum, or no quorum answers for the writer's patience, or draining takes
 *    longer than that. The next block gets the unacknowledged bytes again.
 * 5. Every byte ever sent to it is acknowledged, maybe in later blocks. Now the master hears its
 *    end.
 * 6. Its slower replicas have caught up, or 1 s has passed since it ended (BLK_LINGER_MS).
 * 7. A server of the spare fails, gives trouble elsewhere or is not ready in 250 ms (BLK_READY_MS),
 *    or the spare has lacked a replica for 5 s (BLK_SUSPECT_MS). It ends unused. A spare that
 *    lacks a replica ends at once while the current block is healthy, and the writer then does not
 *    ask early for 5 s. A recovery on the missing server could not tell that it was never used.
 *
 * Patience is 10 times what an append usually takes, from 50 ms to 2 s (BLK_STALL_MS_MIN, _MAX).
 * Each stall doubles it until something is acknowledged. With 10 used blocks not REPORTED
 * (BLK_UNREPORTED_MAX) slowness alone is no reason for 4. With 16 (BLK_TAIL_MAX) the file gets no
 * other block, and the writer breaks when it loses the quorum. */
#include <stdio.h>

#include "chassis/sim.h"
#include "writer_int.h"
#include "base/backoff.h"
#include "chassis/usage.h"

enum { FETCH_MS = 3000, BACKOFF_MS_MIN = 10, BACKOFF_MS_MAX = 500, LOOK_MS = 50 };

/* ---- the master ---- */

/* Puts the ended blocks that may be reported into `ends` (unless NULL) and returns how many. Used
 * blocks go in order, each when all its bytes are acknowledged; unused ones at any time. */
static size_t reportable(struct blk_writer *w, BLK_PB(BlockEnd) * *ends, struct base_arena *arena)
{
    struct blk__wblock *block;
    size_t n = 0;
    bool blocked = false;
    TAILQ_FOREACH(block, &w->blocks, link)
    {
        if (block->used && (!block->ended || block->sent_max > w->acked))
            blocked = true;
        if (!block->ended || block->reported || (blocked && block->used) || n == BLK_TAIL_MAX)
            continue;
        if (ends) {
            ends[n] = BLK_NEW(arena, BlockEnd, block_end);
            ends[n]->block = block->id;
            ends[n]->length = block->used ? block->end - block->start : 0;
        }
        n++;
    }
    return n;
}

static void mark_reported(struct blk_writer *w, const BLK_PB(ExtendRequest) * request)
{
    struct blk__wblock *block;
    TAILQ_FOREACH(block, &w->blocks, link)
    for (size_t i = 0; i < request->n_ends; i++)
        block->reported = block->reported || request->ends[i]->block == block->id;
}

/* The servers to avoid: first those that failed, then slow ones, each the latest first. */
static size_t suspects_of(const struct blk_writer *w, uint64_t *servers)
{
    bool put[BLK_SUSPECTS_MAX] = { false };
    size_t n = 0;
    ch_time now = ch_now(w->env);
    while (true) {
        size_t worst = BLK_SUSPECTS_MAX;
        for (size_t i = 0; i < BLK_SUSPECTS_MAX; i++) {
            if (put[i] || !w->suspects[i].server || w->suspects[i].until <= now)
                continue;
            if (worst == BLK_SUSPECTS_MAX || w->suspects[i].failed > w->suspects[worst].failed ||
                (w->suspects[i].failed == w->suspects[worst].failed &&
                 w->suspects[i].until > w->suspects[worst].until))
                worst = i;
        }
        if (worst == BLK_SUSPECTS_MAX)
            return n;
        put[worst] = true;
        servers[n++] = w->suspects[worst].server;
    }
}

struct base_status blk__writer_extend(struct blk_writer *w, bool want, bool seal_file,
                                      ch_time deadline, struct blk__wblock **block)
{
    struct base_arena arena = { 0 };
    BLK_PB(ExtendRequest) *request = BLK_NEW(&arena, ExtendRequest, extend_request);
    request->file = w->file;
    request->epoch = w->epoch;
    request->want_block = want;
    request->allocated = w->allocated;
    request->seal_file = seal_file;
    request->ends = BASE_NEW_ARRAY(&arena, BLK_PB(BlockEnd) *, BLK_TAIL_MAX);
    request->n_ends = reportable(w, request->ends, &arena);
    request->avoid = BASE_NEW_ARRAY(&arena, uint64_t, BLK_SUSPECTS_MAX);
    request->n_avoid =
        blk__health_add_down(&w->client->fetcher.healths, ch_now(w->env), request->avoid,
                             suspects_of(w, request->avoid), BLK_SUSPECTS_MAX);
    struct base_status status = BASE_STATUS_OK;
    void *reply = 0;
    if (want || seal_file || request->n_ends)
        status = blk__call_master(w->client, BLK_MASTER(EXTEND), request, deadline, &arena, &reply);
    if (!base_failed(status))
        mark_reported(w, request);
    if (!base_failed(status) && want) {
        const BLK_PB(ExtendReply) *extended = reply;
        w->allocated++;
        w->replicas = extended->replicas;
        *block = blk__wblock_new(w, extended->block);
    }
    base_arena_free(&arena);
    return status;
}

/* Asks the master for no block for a while, twice as long as the last time. */
static void back_off(struct blk_writer *w, unsigned *retries, ch_time now)
{
    ch_time until = now + base_backoff(BACKOFF_MS_MIN, BACKOFF_MS_MAX, (*retries)++) * CH_MS;
    if (w->fetch_after < until)
        w->fetch_after = until;
}

static bool stands_still(const struct blk__wblock *block, ch_time now)
{
    return block->sent_max > block->acked && now >= blk__wblock_still_at(block);
}

static bool wants_spare(const struct blk_writer *w, ch_time now)
{
    const struct blk__wblock *c = w->current;
    bool early = c->sent_max - c->start >= BLK_SPARE_BYTES && now >= w->early_spare_after;
    return !w->spare && (blk__wblock_live(c) < w->replicas || stands_still(c, now) || early ||
                         c->sent_max >= c->stop);
}

static void fetch_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_writer *w = arg;
    struct blk__wblock *block = 0;
    ch_time now = ch_now(w->env);
    bool want = now < w->early_spare_after ? wants_spare(w, now) : !w->spare;
    struct base_status status =
        blk__writer_extend(w, want, false, ch_in(w->env, FETCH_MS * CH_MS), &block);
    w->fetching = false;
    if (want)
        w->fetch_unknown = base_failed(status);
    if (base_failed(status)) {
        back_off(w, &w->fetch_retries, ch_now(w->env));
        if (status.code == BASE_FAILED_PRECONDITION || status.code == BASE_NOT_FOUND) {
            status.code = BASE_FAILED_PRECONDITION;
            blk__writer_break(
                w, base_status_wrap(status, "%s: this writer no longer owns the file", w->path));
            status = BASE_STATUS_OK;
        } else if (!ch_cancelled()) {
            ch_info(w->env, "%s: no next block yet: %s", w->path, base_status_text(&status));
            snprintf(w->fetch_said, sizeof w->fetch_said, "%s", base_status_text(&status));
            w->reason = status.reason ? status.reason : w->reason;
        }
    } else if (block) {
        w->fetch_retries = 0;
        w->fetch_said[0] = 0;
        w->reason = BASE_REASON_NONE;
        w->spare = block;
        w->spare_stale = false;
    }
    base_status_free(&status);
    ch_cond_broadcast(&w->changed);
}

/* ---- judging ---- */

static void break_late(struct blk_writer *w, ch_time now)
{
    struct blk__waiter *waiter;
    STAILQ_FOREACH(waiter, &w->waiters, link)
    {
        if (waiter->deadline <= now) {
            struct base_arena arena = { 0 };
            struct base_status late = base_status_make(
                BASE_UNAVAILABLE,
                "append to %s was not durable in time: outcome unknown; open it again: %s", w->path,
                blk__writer_why(w, &arena));
            blk__writer_break(w, base_status_because(late, w->reason));
            base_arena_free(&arena);
            return;
        }
    }
}

/* Gives up a replica that the quorum can do without, when it is silent or so far behind that it
 * would hold up the window. A replica that is only slow catches up: to replace it costs more. */
static void judge_replica(struct blk_writer *w, struct blk__wblock *block, struct blk__wreplica *r,
                          ch_time now)
{
    if (r->failed || r->acked >= block->acked)
        return;
    uint64_t lag = block->acked - r->acked;
    if (now - r->moved_at <= BLK_SLOW_MS * CH_MS && lag <= BLK_LAG_BYTES_MAX)
        return;
    snprintf(r->said, sizeof r->said, "it fell %llu bytes behind", (unsigned long long)lag);
    ch_info(w->env, "%s: gave up the replica of block %llu at %.*s: %s", w->path,
            (unsigned long long)block->id, BASE_FMT(r->address), r->said);
    if (now - r->moved_at > BLK_SLOW_MS * CH_MS)
        blk__wreplica_note(r, BLK_DOWN);
    blk__wreplica_fail(r);
}

/* Whether the current block has room and all its replicas, and each of them answers. */
static bool current_is_healthy(const struct blk_writer *w, ch_time now)
{
    const struct blk__wblock *block = w->current;
    for (size_t i = 0; i < block->count; i++)
        if (blk__wreplica_silent(&block->replicas[i], now))
            return false;
    return block->count >= w->replicas && block->sent_max < block->stop && !w->stall;
}

/* Gives back a spare that has lost a server, has one that gave trouble since, or is short of
 * replicas. */
static void judge_spare(struct blk_writer *w, ch_time now)
{
    struct blk__wblock *spare = w->spare;
    if (!spare)
        return;
    for (size_t i = 0; i < spare->count && now - spare->made_at > BLK_READY_MS * CH_MS; i++)
        if (!spare->replicas[i].ready)
            blk__wreplica_fail(&spare->replicas[i]);
    bool small = spare->count < w->replicas && now - spare->made_at > BLK_SUSPECT_MS * CH_MS;
    if (w->spare_stale || blk__wblock_live(spare) < spare->count || small) {
        blk__wblock_end(spare, 0);
        w->spare = 0;
        back_off(w, &w->spare_retries, now);
    } else if (spare->count < w->replicas && current_is_healthy(w, now)) {
        blk__wblock_end(spare, 0);
        w->spare = 0;
        w->early_spare_after = now + BLK_SUSPECT_MS * CH_MS;
    }
}

void blk__wblock_end(struct blk__wblock *block, uint64_t end)
{
    block->ended = true;
    block->end = block->stop = end;
    block->linger_until = ch_in(block->writer->env, block->used ? BLK_LINGER_MS * CH_MS : 0);
}

static void switch_to_spare(struct blk_writer *w)
{
    ch_sim_probe(w->env, "blockstore spare block taken");
    blk__wblock_end(w->current, w->current->acked);
    w->current = w->spare;
    w->spare = 0;
    w->spare_retries = 0;
    blk__wblock_begin(w->current, w->acked);
}

/* Leaves a block that fails or stalls (4). The next one gets its unacknowledged bytes again. */
static void give_up_current(struct blk_writer *w)
{
    const struct blk__wblock *block = w->current;
    ch_info(w->env, "%s: block %llu ends at %llu, %llu bytes are sent again", w->path,
            (unsigned long long)block->id, (unsigned long long)block->acked,
            (unsigned long long)(block->sent_max - block->acked));
    ch_count(w->client->switches, 1);
    switch_to_spare(w);
}

/* Used blocks that are not reported yet. A file has room for BLK_TAIL_MAX. */
static size_t unreported(const struct blk_writer *w)
{
    const struct blk__wblock *block;
    size_t n = 0;
    TAILQ_FOREACH(block, &w->blocks, link)
    n += block->used && !block->reported;
    return n;
}

/* Breaks the writer when the current block has lost its quorum and the file can get no other. Its
 * owner opens it again, and recovery then decides where the blocks end. */
static void judge_end(struct blk_writer *w)
{
    if (w->spare || blk__wblock_live(w->current) >= w->current->quorum ||
        unreported(w) < BLK_TAIL_MAX)
        return;
    blk__writer_break(
        w,
        base_status_make(BASE_UNAVAILABLE,
                         "%s: its last %d blocks have lost servers: outcome unknown; open it again",
                         w->path, BLK_TAIL_MAX));
}

/* The next block avoids servers that do not answer. They count as slow, not as failed: they may yet
 * answer. */
static void suspect_silent(struct blk_writer *w, const struct blk__wblock *block, ch_time now)
{
    for (size_t i = 0; i < block->count; i++)
        if (blk__wreplica_silent(&block->replicas[i], now))
            blk__writer_suspect(w, block->replicas[i].server, false);
}

/* Two of two replicas are better than two of three. If the writer dies with one of the two, the
 * last one is enough to end a block of two, but never one of three (R1 in the README). */
static bool is_better(const struct blk__wblock *spare, const struct blk__wblock *block)
{
    size_t ready = blk__wblock_ready(spare), live = blk__wblock_live(block);
    return ready > live || (ready == live && spare->count < block->count);
}

static void judge_current(struct blk_writer *w, ch_time now)
{
    struct blk__wblock *block = w->current;
    for (size_t i = 0; i < block->count; i++)
        if (blk__wblock_live(block) > block->quorum)
            judge_replica(w, block, &block->replicas[i], now);
    size_t live = blk__wblock_live(block);
    bool drained = block->acked == block->sent_max;
    bool slow = stands_still(block, now) ||
                (block->draining && !drained && now - block->drain_since > blk__writer_patience(w));
    if (slow && !block->draining) {
        suspect_silent(w, block, now);
        w->stall = 2 * blk__writer_patience(w);
    }
    judge_spare(w, now);
    if (!w->spare || blk__wblock_ready(w->spare) < w->spare->quorum)
        return;
    bool full = block->sent_max >= block->stop, better = is_better(w->spare, block);
    if (live < block->quorum || (slow && unreported(w) < BLK_UNREPORTED_MAX)) {
        give_up_current(w);
    } else if (full || better || block->draining) {
        if (!block->draining) {
            block->draining = true;
            block->drain_since = now;
            block->stop = block->sent_max;
        }
        if (drained)
            switch_to_spare(w);
    }
}

/* ---- what follows ---- */

static void fetch(struct blk_writer *w, ch_time now)
{
    if (w->fetching || now < w->fetch_after || (!wants_spare(w, now) && reportable(w, 0, 0) == 0))
        return;
    w->fetching = true;
    struct base_status status = ch_gate_spawn(&w->gate, "next block", fetch_main, w);
    if (base_failed(status)) {
        w->fetching = false;
        w->fetch_after = now + BACKOFF_MS_MAX * CH_MS;
        base_status_free(&status);
    }
}

/* An ended block that is reported and whose replicas have caught up or had their time. */
static struct blk__wblock *retired(struct blk_writer *w, ch_time now)
{
    struct blk__wblock *block;
    TAILQ_FOREACH(block, &w->blocks, link)
    {
        bool behind = false;
        for (size_t i = 0; block->used && i < block->count; i++)
            behind =
                behind || (!block->replicas[i].failed && block->replicas[i].acked < block->end);
        if (block->ended && block->reported && (!behind || now >= block->linger_until))
            return block;
    }
    return 0;
}

static ch_time next_look(const struct blk_writer *w, ch_time now)
{
    ch_time at = CH_NEVER;
    const struct blk__waiter *waiter;
    const struct blk__wblock *c = w->current, *block;
    STAILQ_FOREACH(waiter, &w->waiters, link)
    at = waiter->deadline < at ? waiter->deadline : at;
    bool busy = c->sent_max > c->acked || c->draining || !STAILQ_EMPTY(&w->waiters) ||
                blk__wblock_live(c) < w->replicas;
    for (size_t i = 0; i < c->count; i++)
        busy = busy || (!c->replicas[i].failed && c->replicas[i].acked < c->acked);
    TAILQ_FOREACH(block, &w->blocks, link)
    busy = busy || block->ended;
    ch_time soon = now + LOOK_MS * CH_MS;
    /* Rule 7 holds for an idle writer too: a recovery takes a spare without the survivor for
     * lost. */
    if (w->spare &&
        (blk__wblock_ready(w->spare) < w->spare->count || w->spare->count < w->replicas))
        busy = true;
    if (w->fetch_after > now && w->fetch_after < soon)
        soon = w->fetch_after;
    if (blk__wblock_still_at(c) < soon)
        soon = blk__wblock_still_at(c);
    if (busy && soon < at)
        at = soon;
    return at > now ? at : now + CH_MS;
}

void blk__writer_main(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct blk_writer *w = arg;
    while (!ch_cancelled() && !w->closing && !base_failed(w->broken)) {
        ch_time now = ch_now(w->env);
        break_late(w, now);
        judge_current(w, now);
        judge_end(w);
        blk__writer_tell(w, now);
        fetch(w, now);
        struct blk__wblock *block = retired(w, now);
        if (block) {
            blk__wblock_free(block);
            continue;
        }
        w->wake_at = next_look(w, now);
        if (ch_cond_wait(&w->changed, w->wake_at) == CH_CANCELLED)
            break;
        w->wake_at = 0;
    }
    if (!STAILQ_EMPTY(&w->waiters)) /* the process ends, and appenders must not wait for ever */
        blk__writer_break(w,
                          base_status_make(BASE_UNAVAILABLE,
                                           "%s: the writer was stopped: outcome unknown", w->path));
}
