/* shares.h: decides which followers serve reads, and which share of the short reads each one gets
 * (README.md, follower reads). The shares change in small steps until all threads are equally full.
 * Pure: no waits. */
#ifndef TXLAYER_SHARES_H
#define TXLAYER_SHARES_H

#include <stdbool.h>
#include <stddef.h>

enum { TXN__FOLLOWERS_MAX = 8 };

/* From this load on, a member looks for followers that can take reads. */
static const float TXN__SHARING_LOAD = 0.6f;

/* A member in the last second. */
struct txn__reader_load {
    float load;  /* the share of the time in which its thread ran, or waited for a core */
    float reads; /* of this shard, where four rows count as one more read */
};

struct txn__follower {
    struct txn__reader_load seen;
    bool able;   /* it would add CPU time */
    bool silent; /* it has not answered, or has not caught up */
    /* Results: */
    bool wanted; /* it takes the long reads, and this share of the short ones */
    float share;
    unsigned misses, rest; /* steps in a row in which it was silent, and until it is tried again */
};

struct txn__shares {
    struct txn__follower followers[TXN__FOLLOWERS_MAX];
    size_t count;
    unsigned quiet; /* steps in a row in which followers were not needed */
};

/* Whether the reads are worth the cost that each reading follower has for every commit. */
bool txn__shares_are_worthwhile(float reads, float log_bytes);
/* Call it once a second. `own` is the leader or delegate. False: no follower is wanted. */
bool txn__shares_step(struct txn__shares *shares, struct txn__reader_load own, float log_bytes);

#endif
