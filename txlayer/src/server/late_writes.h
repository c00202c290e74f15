/* late_writes.h: keeps the horizon below the writes that may still be in flight to the data
 * table: README.md, invariant G9.
 *
 * A write whose call has failed, or whose sender no longer leads, can arrive after its repeat. If
 * the row was deleted meanwhile and a compaction has dropped the tombstone, that write revives the
 * row. The retention alone is no margin against this, because it is measured in timestamps. They
 * pass an hour at once when the clocks jump, or when a table that was down for an hour returns.
 *
 * Nobody sends a commit's rows after the log has recorded them as applied (A5). So the rows can no
 * longer arrive when that record is old enough by the monotonic clock. Every member watches the log
 * for this, so an election holds nothing back, but a restart does. No function here waits. */
#ifndef TXLAYER_LATE_WRITES_H
#define TXLAYER_LATE_WRITES_H

#include "shard.h"

/* Takes note of how far the log now records this zone's table as written. */
void txn__late_writes_watch(struct txn__shard *shard);
/* Returns a timestamp up to which no write of this shard can still arrive, or 0. */
uint64_t txn__late_writes_ended(struct txn__shard *shard);
/* The same for a sharded database, whose writes also come from other shards. The caller keeps
 * `ages` for that database, and has just learned that all owners' logs record the commits up to
 * `applied` as applied. */
uint64_t txn__late_writes_ended_in_owners(const struct txn__shard *shard, struct txn__ages *ages,
                                          uint64_t applied);

#endif
