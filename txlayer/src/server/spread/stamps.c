/* stamps.c: the timestamps of a spread database: SPREAD.md, S2 and S3. Its first shard gives them.
 * In each other owner a fiber, the stamper, asks for all commits and strong reads that wait, one
 * request after the other. */
#include "chassis/log.h"
#include "chassis/usage.h"
#include "server/lanes.h"

enum { ASK_MS = 3000 };

struct base_status txn__stamps_give(struct txn__lead *lead, uint64_t at_least, uint32_t commits,
                                    ch_time deadline, uint64_t *timestamp)
{
    if (at_least > TXN__TIMESTAMP_MAX || commits > TXN__BATCH_TXNS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%u timestamps above %llu cannot be given",
                                commits, (unsigned long long)at_least);
    txn__oracle_learn(&lead->oracle, at_least);
    txn__oracle_learn(&lead->oracle, txn__lead_now(lead));
    *timestamp = lead->oracle.last;
    txn__oracle_learn(&lead->oracle, *timestamp + commits);
    BASE_TRY(txn__read_promise(lead, *timestamp + commits, deadline));
    return txn__lead_confirm(lead, deadline);
}

/* Takes the queued commits that may go on into the next request. Until its answer each has the
 * least timestamp that it can get, so that earlier reads need not wait. */
static uint32_t gather(struct txn__lane *lane)
{
    uint32_t count = 0;
    size_t bytes = 0;
    if (!txn__log_has_room(lane->lead))
        return 0;
    for (struct txn__op *op = TAILQ_FIRST(&lane->queue);
         op && count < TXN__BATCH_TXNS_MAX && bytes < TXN__BATCH_BYTES_MAX;
         op = TAILQ_NEXT(op, link)) {
        bytes += op->bytes;
        if (op->stamped)
            continue;
        if (!txn__lane_has_room(op))
            break;
        op->timestamp = lane->lead->oracle.last + 1;
        count++;
    }
    return count;
}

/* Without an answer the commits are as before, and go into the next request. */
static void hand_out(struct txn__lane *lane, uint64_t above)
{
    for (struct txn__op *op = TAILQ_FIRST(&lane->queue); op && op->timestamp;
         op = TAILQ_NEXT(op, link)) {
        if (op->stamped)
            continue;
        op->timestamp = above ? ++above : 0;
        op->stamped = above != 0;
    }
    txn__oracle_learn(&lane->lead->oracle, above);
}

static CH_WAITS void ask(struct txn__lane *lane, uint32_t commits, struct base_arena *arena)
{
    struct txn__lead *lead = lane->lead;
    Strata__Txlayer__V1__StampRequest request = STRATA__TXLAYER__V1__STAMP_REQUEST__INIT;
    struct txn__asking asking = { lead->shard->client, lane->name, TXN__METHOD(STAMP),
                                  .deadline = ch_in(lead->env, ASK_MS * CH_MS), .arena = arena };
    struct txn__question question = { lane->first_map->owners[0]->shard, &request };
    request.database = ch_data_of(lane->database);
    request.at_least = lead->oracle.last;
    request.commits = commits;
    lane->following.begun++;
    lane->stamp_wanted = false;
    ch_count(lead->shard->metrics->stamps, 1);
    lane->following.asking = true;
    struct base_status status = txn__ask(&asking, &question, 1);
    lane->following.asking = false;
    const Strata__Txlayer__V1__StampReply *reply = question.reply;
    hand_out(lane, reply ? reply->timestamp : 0);
    ch_cond_broadcast(&lead->commit_cond);
    ch_cond_broadcast(&lead->changed);
    if (reply) {
        lane->following.answered = lane->following.begun;
        lane->following.timestamp = reply->timestamp;
        return;
    }
    int64_t pause_ms = TXN__RETRY_MS_MAX;
    if (!lead->closed)
        ch_warn(lead->env, "%s: database %s waits for timestamps: %s", lead->shard->name,
                lane->name, base_status_text(&status));
    if (base_status_drop(status) != BASE_UNAVAILABLE)
        txn__backoff(lead->env, &pause_ms);
}

static void run_stamper(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct txn__lane *lane = arg;
    struct base_arena arena = { 0 };
    while (!lane->lead->closed && !ch_cancelled()) {
        uint32_t commits = gather(lane);
        if (commits || lane->stamp_wanted)
            ask(lane, commits, &arena);
        else
            (void)!ch_cond_wait(&lane->lead->commit_cond, CH_NEVER);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

struct base_status txn__stamps_start(struct txn__lane *lane)
{
    if (!lane->first && !lane->stamping)
        BASE_TRY(ch_gate_spawn(&lane->lead->gate, "txn stamper", run_stamper, lane));
    lane->stamping = true;
    return BASE_STATUS_OK;
}

struct base_status txn__stamps_now(struct txn__lane *lane, ch_time deadline, uint64_t *timestamp)
{
    struct txn__lead *lead = lane->lead;
    uint64_t wanted = lane->following.begun + 1; /* a request that is under way may be too old */
    if (lane->first)
        return txn__stamps_give(lead, 0, 0, deadline, timestamp);
    BASE_TRY(txn__stamps_start(lane));
    while (lane->following.answered < wanted) {
        if (lane->following.begun < wanted || !lane->following.asking) {
            lane->stamp_wanted = true;
            ch_cond_broadcast(&lead->commit_cond);
        }
        BASE_TRY(txn__lead_wait(lead, deadline, "wait for a timestamp from the first shard"));
    }
    *timestamp = lane->following.timestamp;
    return BASE_STATUS_OK;
}
