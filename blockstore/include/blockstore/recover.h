/* blockstore/recover.h: makes a working blockmaster of one whose group has lost its majority, or
 * whose only log is damaged. Link blockstore_master.
 *
 * Stop all processes of the cluster, call blk_master_recover for one surviving blockmaster, and
 * start them again. Call it whenever the clustermaster is recovered, even if the blockmaster's log
 * is sound, because it also makes the tablet layer check its files. The rest happens by itself:
 * 1. The blockmaster ends every file with the bytes that the surviving blockservers have. It opens
 *    no file for writing before that, and refuses the blockservers of lost machines for ever.
 * 2. The tabletmaster loads what is readable, and records what is not (tablet/damage.h). */
#ifndef BLOCKSTORE_RECOVER_H
#define BLOCKSTORE_RECOVER_H

#include "chassis/env.h"

struct blk_recover_options {
    const char *dir;  /* the blockmaster's --data-dir */
    const char *self; /* its name in the cell: "/local/blockmaster/0"; NULL: it has no group */
    /* The machines that are left. The blockservers of all others are given up. With one machine, a
     * block has one replica until a second one joins. With none, no server is given up. */
    const char *const *survivors;
    size_t survivor_count;
    bool dry_run; /* only fill in the report */
    /* The log to recover from, if it is another member's: the directory `log` of that member's
     * --data-dir, or a copy of it. It is only read. NULL: the log in `dir`. */
    const char *source;
};

struct blk_incomplete_file {
    const char *path;
    int64_t created_us;
    uint64_t blocks, blocks_lost;
};

struct blk_recover_report {
    const char *damage; /* of the log, in the arena; NULL: it is sound */
    bool has_gap;       /* the damage may have cost entries */
    uint64_t last;      /* index of the last entry that survives; 0: none does */
    uint64_t skipped;   /* entries whose meaning a gap before them may have changed */
    uint64_t files, blocks;
    uint64_t servers_lost;
    uint64_t blocks_lost; /* that the log lists only on lost servers; others may lag too */
    struct blk_incomplete_file *incomplete; /* their files, the oldest first, in the arena */
    size_t incomplete_count;
    /* Every write to a table that was acknowledged before this time survives, unless its row lies
     * in a range that is recorded as damaged. 0: no such time is known. It is the time of the log's
     * last command before any gap, less ten seconds. A writer gives up a replica that is silent for
     * a second, and the log then shows the hole. The exception is a replica that was slow for
     * longer and never silent: it may lack up to 16 MiB at the end of a commit log. */
    int64_t safe_before_us;
};

/* A kill leaves the old log or the new one, and a second call does no harm. FAILED_PRECONDITION:
 * the blockmaster runs. */
struct base_status blk_master_recover(struct ch_env *env, const struct blk_recover_options *options,
                                      struct base_arena *arena,
                                      struct blk_recover_report *report) CH_WAITS BASE_MUST_CHECK;

#endif
