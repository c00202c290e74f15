/* shares.h: decides which followers serve reads, and which share of the short reads each one gets
 * (README.md, follower reads). The shares change in small steps until all threads are equally full.
 *
 * Reads share a message only if they go from one client to one member. So the shares are laid side
 * by side between 0 and 1, and each client uses only a part of that line, as long as its share of
 * all reads. Three equal clients then stay with one of three members each, and a lone client uses
 * all of them. Pure: no waits. */
#ifndef TXLAYER_SHARES_H
#define TXLAYER_SHARES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TXN__FOLLOWERS_MAX = 8, TXN__FLOWS_MAX = 64 };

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

/* The short reads of one client in one database. */
struct txn__flow {
    uint64_t id;
    float reads;  /* a second; 0: the place is free */
    unsigned age; /* steps since the client last told of it */
};

struct txn__shares {
    struct txn__follower followers[TXN__FOLLOWERS_MAX];
    size_t count;
    unsigned quiet; /* steps in a row in which followers were not needed */
    struct txn__flow flows[TXN__FLOWS_MAX];
};

/* Whether the reads are worth the cost that each reading follower has for every commit. */
bool txn__shares_are_worthwhile(float reads, float log_bytes);
/* Call it once a second. `own` is the leader or delegate. False: no follower is wanted. */
bool txn__shares_step(struct txn__shares *shares, struct txn__reader_load own, float log_bytes);

struct txn__flow_part {
    float from, to;
};
/* Notes a flow's rate, and returns its part. A flow that finds no free place gets the whole
 * line. */
struct txn__flow_part txn__shares_part(struct txn__shares *shares, uint64_t flow, float reads);

#endif
