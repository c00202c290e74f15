/* oracle.h: the timestamps of one shard: microseconds near the wall clock, strictly growing across
 * leaders, without trust in any clock (compare the oracles of Percolator and TiDB, and Spanner's
 * MinNextTS).
 *
 * Rules
 * 1. A commit's timestamp is above every timestamp given or promised before.
 * 2. A read timestamp is promised only up to `limit`, a bound that a decided log entry carries. A
 *    new leader begins above the greatest limit in the log. So no commit ever gets a timestamp that
 *    a dead leader promised to a read.
 * 3. Only log entries move `limit`. Each carries the bound of the moment it was made
 *    (txn__oracle_entry_limit), which counts once the entry is decided.
 *
 * The clock starts at the wall clock when the leader's term begins. Then it follows the monotonic
 * clock, bent slowly towards the wall clock, so a jump of the wall clock moves nothing at once.
 * Pure: clock readings are arguments. */
#ifndef TXLAYER_ORACLE_H
#define TXLAYER_ORACLE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    TXN__LIMIT_AHEAD_US = 3000000, /* how far an entry's limit is ahead of now */
    /* And of the last timestamp. It is small, or each new leader of each shard of a spread database
     * would take all of them further ahead of the clock. */
    TXN__LIMIT_SPARE_US = 200000,
    TXN__SLEW_DIVISOR =
        100, /* the part of the passed time by which the clock may bend towards the wall clock */
    TXN__FUTURE_MAX_US = 10000000, /* a read timestamp further ahead than this is refused */
};

struct txn__oracle {
    uint64_t last;  /* the greatest given to a commit or promised to a read */
    uint64_t limit; /* decided: reads may be promised up to here */
    uint64_t now;   /* the oracle's clock at `mono_ns` */
    int64_t mono_ns;
};

/* For a new leader. `limit` is the greatest limit in its log. */
void txn__oracle_init(struct txn__oracle *oracle, uint64_t limit, int64_t wall_us, int64_t mono_ns);
/* The oracle's clock: near the wall clock, and perhaps below `last`. */
uint64_t txn__oracle_now(struct txn__oracle *oracle, int64_t wall_us, int64_t mono_ns);
/* The timestamp of a new commit. `now` is from txn__oracle_now. */
uint64_t txn__oracle_commit(struct txn__oracle *oracle, uint64_t now);
/* Another shard has given this timestamp. Later commits here get greater ones. */
void txn__oracle_learn(struct txn__oracle *oracle, uint64_t timestamp);
/* The limit for an entry made now. It is not below any timestamp given so far. */
uint64_t txn__oracle_entry_limit(const struct txn__oracle *oracle, uint64_t now);
void txn__oracle_decided(struct txn__oracle *oracle, uint64_t limit);
/* Promises that no later commit gets a timestamp <= `timestamp`. False: that is beyond the limit,
 * and nothing is promised. */
bool txn__oracle_promise(struct txn__oracle *oracle, uint64_t timestamp);

#endif
