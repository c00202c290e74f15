/* txlayer/recovery.h: gives a shard a new Raft group when the old one can never have a leader
 * again. README.md, "Recovery", has the invariants.
 *
 * The txservers do the work. These functions ask them, decide whether recovery is allowed, and
 * choose the survivor. All results live in `arena`. */
#ifndef TXLAYER_RECOVERY_H
#define TXLAYER_RECOVERY_H

#include "chassis/env.h"
#include "chassis/naming.h"
#include "strata/txlayer/v1/recovery.pb-c.h"

struct txn_recovery_server {
    const char *target;  /* "/local/txserver/1" */
    const char *address; /* "": it has none now */
    bool runs;           /* the clustermaster says so; then it must answer */
    Strata__Txlayer__V1__InspectShardReply *told; /* result; NULL: it does not answer */
    bool is_old; /* result: it has a log of a group that an earlier recovery replaced */
};

struct txn_recovery {
    struct ch_env *env;
    struct base_arena *arena;
    uint32_t shard;
    struct txn_recovery_server *servers; /* all txservers of the cluster */
    size_t server_count;

    /* Results of txn_recovery_plan. With a leader, all that may be left to do is to set the logs
     * of old members aside. */
    const struct txn_recovery_server *leader, *survivor; /* one of them is NULL */
    size_t old_count;
    bool was_recovered;                                /* ever before */
    Strata__Txlayer__V1__RecoverShardRequest *request; /* with a survivor */
    Strata__Txlayer__V1__RecoverShardReply *outlook;
};

/* Changes nothing. It reads all rows of the shard's databases once, unless there is a leader.
 * - UNAVAILABLE: a majority of the members runs, or a txserver that runs does not answer.
 * - FAILED_PRECONDITION: the cluster has several zones.
 * - DATA_LOSS: a log has a sound entry that this version does not know.
 * - NOT_FOUND: there is no such shard. */
struct base_status txn_recovery_plan(struct txn_recovery *recovery) CH_WAITS BASE_MUST_CHECK;
/* Carries the plan out, and returns when the shard has a leader. UNAVAILABLE: the survivor's log
 * has changed since the plan, or a lost server is back. After any failure, plan again. */
struct base_status txn_recovery_run(struct txn_recovery *recovery) CH_WAITS BASE_MUST_CHECK;

/* What a shard's directory holds, such as DATA/shard-2 of a txserver that does not run. */
struct txn_log_survey {
    const char *damage; /* NULL: none */
    uint64_t last;      /* index of the last entry that can be read; 0: there is none */
    /* A recovery from this log keeps every acknowledged commit with a timestamp up to this one, in
     * microseconds, if the data table has lost nothing. 0: the log gives no such bound. */
    uint64_t safe_until;
};
struct base_status txn_recovery_survey(struct ch_env *env, const char *dir,
                                       struct base_arena *arena,
                                       struct txn_log_survey *survey) CH_WAITS BASE_MUST_CHECK;

/* After a recovery of the cluster (clustermgr/recover.h), the data table may lack commits that the
 * shards' logs have. So each shard writes them again, and none serves until all have done so. A
 * shard that elects a leader does that by itself, and any other in txn_recovery_run. */
struct txn_replayed {
    uint64_t commits;  /* that were written, whether or not the table lacked them */
    uint64_t left_out; /* commits that might have brought back deleted rows or older values */
};
/* Waits until all shards have replayed, and adds up their numbers. They are 0 if the cluster was
 * never recovered. UNAVAILABLE at the deadline names a shard that has not replayed. */
struct base_status txn_replay_wait(struct ch_env *env, struct ch_naming *naming, const char *cell,
                                   ch_time deadline,
                                   struct txn_replayed *replayed) CH_WAITS BASE_MUST_CHECK;

#endif
