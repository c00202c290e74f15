/* upkeep.h: the leading master's decisions about replicas: which to copy, move, seal and remove.
 * Pure: the caller gives the time, and carries out the jobs.
 *
 * Nothing here walks over all blocks. A block is surveyed when a command changes it, when a server
 * reports news of it, or when one of its servers dies, returns or is drained:
 *
 *     command, report, server --> survey --> queue --> plan --> job --> command
 *                                   |          ^        |
 *                            totals, orders    +- lane -+  (a server is busy)
 *
 * All of it lasts for one leadership. */
#ifndef BLK_UPKEEP_H
#define BLK_UPKEEP_H

#include "state/placement.h"
#include "state/repair.h"

enum { BLK_COPIES_IN = 2, BLK_COPIES_OUT = 4 }; /* at once, for each server */

/* The clustermaster writes a machine's mode to the cell's names: /CELL/machines/m2 is
 * "draining", "maintenance" or "cordoned". */
enum blk__machine_mode {
    BLK_MACHINE_OPEN,
    BLK_MACHINE_CLOSED,  /* gets no new replicas */
    BLK_MACHINE_LEAVING, /* nor that, and those it has are needed elsewhere */
    BLK_MACHINE_AWAY,    /* in maintenance: it will be back with its replicas */
};

/* The copies to one server, or from it. */
struct blk__lane {
    struct blk__site *site;
    uint32_t running, limit;
    struct blk__ids waiting; /* to it: a set of tickets. From it: ticket -> job */
};
/* A server, as of its last blk__upkeep_server. */
struct blk__site {
    struct blk__candidate candidate; /* first */
    const struct blk__server *server;
    struct blk__heard *heard; /* NULL: not yet */
    enum blk__health health;
    enum blk__machine_mode mode;
    ch_time worked_at;   /* its last heartbeat with a working disk */
    bool long_dead;      /* for longer than a reboot takes */
    uint32_t valid_from; /* of `heard`: it changes with each full report */
    size_t unsurveyed;   /* the first so many of its blocks wait for a survey */
    uint64_t next_order; /* where the next answer begins in heard->due */
    struct blk__lane in, out;
    ch_time troubled_until;     /* a copy to it has failed */
    ch_time move_at;            /* its budget allows the next move */
    ch_time search_at;          /* the last search for a move found none */
    uint32_t draws, rest_ticks; /* of that search */
};

enum blk__job_kind {
    BLK_JOB_COPY,      /* copy the block to `server`, then list that replica */
    BLK_JOB_MOVE,      /* the same. The first source's replica is surplus afterwards */
    BLK_JOB_UNLIST,    /* take the replica of `server` off the list */
    BLK_JOB_SET_PARTS, /* propose that command */
};
struct blk__job {
    enum blk__job_kind kind;
    uint64_t block, server;
    uint64_t sources[BLK_REPLICAS_MAX]; /* the best first */
    size_t source_count;
    uint64_t ticket;
    uint64_t part;              /* not 0: the replica is one of this part of the block */
    uint32_t parts, data_parts; /* for SetParts */
};
static inline bool blk__job_copies(const struct blk__job *job)
{
    return job->kind == BLK_JOB_COPY || job->kind == BLK_JOB_MOVE;
}

/* Of sealed blocks. */
struct blk__totals {
    uint64_t blocks, bytes, replicas_wanted, replicas_held, bytes_at_risk;
    uint64_t by_replicas[BLK_REPLICAS_MAX + 1];
};
/* Blocks that are put aside. */
struct blk__shelf {
    struct blk__ids blocks;
    bool due; /* those from the id `next` on wait for another survey */
    uint64_t next;
};

/* The search for blocks to code. */
struct blk__cold {
    uint64_t young_from;      /* files from this id on are not cold yet */
    struct blk__ids files;    /* the set of older ones that may have such blocks */
    bool due;                 /* a pass over that set is under way, */
    uint64_t file, block;     /* and has come to this file and this index in it */
    bool again;               /* that file stays for the next pass */
    struct blk__ids changing; /* the set of blocks that have both replicas and parts */
};

struct blk__upkeep_options {
    uint32_t jobs_max;
    uint64_t balance_bytes_per_s; /* to or from one server; 0: no balancing */
    uint64_t block_bytes;
    ch_time tick;
    uint64_t coded_bytes_min;
};
struct blk__upkeep {
    struct blk__state *state;
    struct blk__reports *reports;
    struct blk__upkeep_options options;
    uint32_t round; /* marks the tallies of this leadership */
    uint64_t random;
    struct blk__ids sites, unsurveyed, uneven; /* a server's number -> its site */
    struct blk__placement placement;
    uint32_t replicas; /* the state's, at the last tick */
    struct blk__totals totals;
    uint64_t surveys; /* for a metric; the caller may reset it */

    /* A ticket is a block's id below its urgency, so the least one is the most urgent. */
    struct blk__ids queue;       /* ticket -> the lane that it waited in, or `no_lane` */
    struct blk__lane no_lane;    /* always empty */
    struct blk__shelf failed;    /* until the next tick */
    struct blk__shelf homeless;  /* until a server gains room */
    uint64_t homeless_bytes_max; /* of one of them */
    bool room_gained;
    struct blk__ids jobs;     /* block -> its only job */
    struct blk__ids released; /* ticket -> a job that has waited for its source */
    size_t running[BLK_JOB_SET_PARTS + 1];
    struct blk__cold cold;
    double fill; /* the part of all servers' space that replicas take */
};

/* Watches the state until blk__upkeep_end. Call blk__upkeep_server for each of its servers next. */
void blk__upkeep_begin(struct blk__upkeep *upkeep, struct blk__state *state,
                       struct blk__reports *reports, const struct blk__upkeep_options *options,
                       uint64_t random);
/* Frees the jobs too, and leaves all zero. It may be all zero already. */
void blk__upkeep_end(struct blk__upkeep *upkeep);

/* Takes in a heartbeat of a server that the state knows, and puts its orders into `out`. */
void blk__upkeep_heartbeat(struct blk__upkeep *upkeep, const BLK_PB(HeartbeatRequest) * request,
                           enum blk__machine_mode mode, ch_time now, struct base_arena *arena,
                           BLK_PB(HeartbeatReply) * out);
/* Every options.tick: the first for each server, then the second. */
struct blk__site *blk__upkeep_server(struct blk__upkeep *upkeep, const struct blk__server *server,
                                     enum blk__machine_mode mode, ch_time now);
void blk__upkeep_tick(struct blk__upkeep *upkeep, ch_time now);
/* After a tick. `now_us` is of the wall clock. `cold_after` 0: no further block is coded. */
void blk__upkeep_cool(struct blk__upkeep *upkeep, int64_t now_us, ch_time cold_after);

bool blk__upkeep_has_work(const struct blk__upkeep *upkeep);
/* Does a bounded piece of that work. It may result in a job, which is lent until it is done. */
const struct blk__job *blk__upkeep_step(struct blk__upkeep *upkeep, ch_time now);
void blk__upkeep_done(struct blk__upkeep *upkeep, uint64_t block, bool ok, ch_time now);

struct blk__site *blk__upkeep_site(const struct blk__upkeep *upkeep, uint64_t server);
/* A block of which this leader has not heard yet counts as one without replicas. */
struct blk__totals blk__upkeep_totals(const struct blk__upkeep *upkeep);

#endif
