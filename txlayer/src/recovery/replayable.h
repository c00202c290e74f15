/* replayable.h: which commits of a log may be written to the data table again (README.md, Y9).
 * Pure.
 *
 * A cell has its commit's timestamp, so a later version of the key hides it. That fails when the
 * later version is gone from the table, and the replay does not write it either. The commit would
 * then bring back a deleted row or an older value. Garbage collection removes such a version after
 * the retention, and damage at any age. */
#ifndef TXLAYER_REPLAYABLE_H
#define TXLAYER_REPLAYABLE_H

#include "spread/agreed.h"

struct txn__replay_limits {
    /* Garbage collection may have removed the tombstones up to this timestamp. */
    uint64_t collected_until;
    /* The log has no gap, and reaches at least to `collected_until` or to the shard's last commit.
     * So it has each of those tombstones that follows one of its commits in this shard. */
    bool log_is_complete;
    /* The logs of all shards have their commits of sharded databases after this timestamp. */
    uint64_t all_logs_since;
    /* Its maps tell which databases are sharded, or ever were. */
    const struct txn__agreed *agreed;
};

/* `was_applied`: the log records that the table once had the commit. */
bool txn__is_replayable(const struct txn__replay_limits *limits, const struct txn__logged *txn,
                        bool was_applied);

#endif
