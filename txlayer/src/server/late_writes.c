/* late_writes.c: see late_writes.h. */
#include "late_writes.h"

#include <sys/param.h>

#include "replay.h"

enum {
    /* A write is taken to arrive within this time, or never. Its call has ended after five seconds.
     * A longer time would stop the collection in a cluster that only runs now and then. */
    TRAVEL_S_MAX = 300,
    STEPS = 60 /* samples within that time */
};
_Static_assert((int)STEPS < (int)TXN__AGES, "the samples reach back far enough");

/* With a shorter retention, a longer time would keep old versions even while all goes well. */
static int64_t travel_s(const struct txn__shard *shard)
{
    return MIN(howmany(shard->config->retention, CH_S), TRAVEL_S_MAX);
}

static void note(const struct txn__shard *shard, struct txn__ages *ages, uint64_t applied)
{
    ages->step_ns = travel_s(shard) * CH_S / STEPS;
    if (applied)
        txn__ages_note(ages, ch_now(shard->env), applied);
}

/* The log records all commits up to the result as applied in this zone. A member's own knowledge of
 * what it has written does not count, because the next leader repeats what the log lacks. An
 * incomplete zone has no such timestamp, because its copy writes rows of any age. So does the
 * replay after a recovery. */
static uint64_t logged_as_applied(struct txn__shard *shard)
{
    const struct txn__zone *zone = txn__zone_find(&shard->logged, shard->zone);
    if (!zone || !zone->complete || txn__replay_is_due(shard))
        return 0;
    if (zone->written >= shard->batched)
        return MAX(shard->closed, shard->newest);
    const struct txn__batch *batch = TAILQ_LAST(&shard->batches, txn__batch_list);
    while (batch && batch->last > zone->written)
        batch = TAILQ_PREV(batch, txn__batch_list, link);
    return batch ? batch->timestamp : 0;
}

void txn__late_writes_watch(struct txn__shard *shard)
{
    note(shard, &shard->applied_ages, logged_as_applied(shard));
}

uint64_t txn__late_writes_ended(struct txn__shard *shard)
{
    txn__late_writes_watch(shard);
    return txn__ages_older(&shard->applied_ages, ch_now(shard->env), travel_s(shard));
}

uint64_t txn__late_writes_ended_in_owners(const struct txn__shard *shard, struct txn__ages *ages,
                                          uint64_t applied)
{
    note(shard, ages, applied);
    return txn__ages_older(ages, ch_now(shard->env), travel_s(shard));
}
