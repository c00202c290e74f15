/* reports.h: what blockservers have told the leading master. It is only in memory, and each leader
 * builds it anew from heartbeats. Pure: the caller gives the time.
 *
 * Nearly every report says just what the state says. It is kept as one number in the state's
 * replica: the round in which it came. Each full report begins a round, and its end makes the
 * server's earlier rounds invalid. So forgetting millions of reports takes no time. */
#ifndef BLK_REPORTS_H
#define BLK_REPORTS_H

#include <uthash.h>

#include "chassis/wait.h"
#include "state.h"

enum { BLK_REPORTERS_MAX = 4 }; /* servers that send their full reports at full speed */

struct blk__report {
    uint64_t length, generation, short_of;
    /* Not 0: the replica is listed and was not reported. It is missing from this beat on. */
    uint64_t missing_at;
    uint32_t round;
    bool sealed, bad;
};
struct blk__heard {
    uint64_t server;
    ch_time at;     /* last heartbeat */
    uint64_t beats; /* complete heartbeats */
    uint64_t bytes_free, bytes_total, bytes_reserve;
    struct {              /* the bytes of deleted files on its disk (master_trash.c) */
        uint64_t counted; /* The sum, while it is being made. */
        uint64_t most;    /* The greatest sum of this period. */
        uint64_t before;  /* That of the period before. */
    } trash;
    uint32_t streams;
    bool disk_failed;
    bool full; /* a full report has come: replicas that were not reported do not exist */
    bool want_full;
    uint32_t part; /* the last one of a full report that is under way; 0: none is */
    uint32_t round, valid_from;
    struct blk__ids reports; /* block -> report, for all but whole listed replicas */
    struct blk__ids due;     /* the set of blocks that may need an order */
    UT_hash_handle hh;
};
struct blk__reports {
    struct blk__heard *servers;
    ch_time dead_after, since; /* since: this master leads */
    uint32_t round;            /* the latest. It grows from one leadership to the next */
    struct blk__reporter {
        uint64_t server;
        ch_time until;
    } reporters[BLK_REPORTERS_MAX];
};

void blk__reports_free(struct blk__reports *reports);
struct blk__heard *blk__reports_find(const struct blk__reports *reports, uint64_t server);
/* Forgets the server's replicas. It must report them all again. */
void blk__reports_forget(struct blk__reports *reports, struct blk__heard *heard);

/* A heartbeat goes through these four in turn. `block` is NULL when the state has no such block. */
struct blk__heard *blk__reports_begin(struct blk__reports *reports, ch_time now,
                                      const BLK_PB(HeartbeatRequest) * request);
void blk__heard_gone(struct blk__heard *heard, uint64_t id, struct blk__block *block);
void blk__heard_replica(struct blk__heard *heard, const BLK_PB(ReplicaReport) * report,
                        struct blk__block *block);
void blk__heard_end(struct blk__heard *heard, const BLK_PB(HeartbeatRequest) * request);
/* Whether this full report may go on at full speed. If all servers reported to a new leader at
 * once, their calls would time out, and they would begin again for ever. */
bool blk__reports_admit(struct blk__reports *reports, ch_time now,
                        const BLK_PB(HeartbeatRequest) * request);
/* The replica is about to leave its block's list. Its report stays, and becomes due. */
void blk__heard_unlisted(struct blk__heard *heard, const struct blk__block *block,
                         const struct blk__block_replica *replica);

enum blk__health {
    BLK_LIVE,    /* heard lately, its disk works */
    BLK_DEAD,    /* not heard for dead_after, or its disk failed */
    BLK_UNHEARD, /* not heard, but this master has not led for long enough to call it dead */
};
enum blk__health blk__reports_health(const struct blk__reports *reports, uint64_t server,
                                     ch_time now);
/* Only what frees space should come to this disk. */
bool blk__heard_is_full(const struct blk__heard *heard);
/* Not heard for several heartbeats: readers should ask others first. */
bool blk__reports_silent(const struct blk__reports *reports, uint64_t server, ch_time now);

/* The condition of a replica of a sealed block. */
enum blk__standing {
    BLK_GOOD,    /* there, whole as far as is known */
    BLK_WAIT,    /* will be known soon */
    BLK_BROKEN,  /* its server lives; it is missing, short or damaged */
    BLK_GONE,    /* its server is dead */
    BLK_LEAVING, /* good, and its machine is being drained */
};
/* GOOD, WAIT or BROKEN, for a live server. A replica that it has not reported counts as WAIT for
 * two heartbeats from the first call on. The block becomes due when it needs an order. */
enum blk__standing blk__heard_standing(struct blk__heard *heard, const struct blk__block *block,
                                       struct blk__block_replica *replica);

#endif
