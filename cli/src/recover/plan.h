/* plan.h: what `strata recover cluster` finds before it changes anything.
 *
 * The recovery takes the newest clustermaster's log and the newest blockmaster's log of all
 * survivors. It rebuilds both masters on the first survivor, which has a clustermaster and is on
 * this host.
 *
 * A recovery that has begun keeps a note in DIR, with its time bound and the lost machines. The
 * note is CLI_RECOVERY_STOPPED while files are being replaced, and then CLI_RECOVERY_STARTED. */
#ifndef CLI_RECOVER_PLAN_H
#define CLI_RECOVER_PLAN_H

#include "blockstore/recover.h"
#include "cluster/cluster.h"
#include "clustermgr/recover.h"
#include "logs.h"

struct cli_recovery {
    enum { CLI_RECOVERY_NEW, CLI_RECOVERY_REPLACING, CLI_RECOVERY_STARTING } stage;
    const char *lost;       /* the machines' names, with commas between them */
    int64_t safe_before_us; /* as in blk_recover_report */
    /* The arguments of the two recoveries. They share the survivors. */
    struct clu_recover_options master;
    struct blk_recover_options blocks;
    struct cli_master_logs master_logs, block_logs; /* those of the survivors */
    const char *master_damage;                      /* NULL: the clustermaster's log is sound */
    bool lacks_root; /* the damage has cost the record of the root tablet */
    int64_t master_last_us;
    uint32_t level;
    int txserver; /* the index of the one that is pinned to the first survivor; -1: none is */
    struct blk_recover_report report;
    const char *backup; /* the last good one; NULL: none is known */
};

/* Reads the note of an unfinished recovery. Without one, the stage is CLI_RECOVERY_NEW. */
struct base_status cli_recovery_resume(struct cli *cli,
                                       struct cli_recovery *plan) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_recovery_note(struct cli *cli,
                                     const struct cli_recovery *plan) CH_WAITS BASE_MUST_CHECK;
/* Fills in the rest from plan->lost. FAILED_PRECONDITION names the way out if this host cannot
 * recover the cluster. */
struct base_status cli_recovery_plan(struct cli *cli,
                                     struct cli_recovery *plan) CH_WAITS BASE_MUST_CHECK;
/* The last part of that, which compares the logs. It is repeated once all masters have stopped. */
struct base_status cli_recovery_logs_choose(struct cli *cli,
                                            struct cli_recovery *plan) CH_WAITS BASE_MUST_CHECK;
/* Refuses a cluster whose feature level this command does not know, as cli_recovery_plan does. It
 * reads the logs on this host, because a recovery that is resumed may find the cluster stopped. */
struct base_status cli_recovery_level_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* Whether the masters' logs are to be replaced. If not, only shards may need recovery. */
bool cli_recovery_replaces(const struct cli_recovery *plan);
bool cli_recovery_loses(const struct cli_recovery *plan, const char *machine);
/* False also when an error hides whether the path exists. */
bool cli_recovery_is_missing(const char *path);
/* Says what survives and what may be lost. */
void cli_recovery_print(struct cli *cli, const struct cli_recovery *plan);
void cli_recovery_bound_print(struct cli *cli, const struct cli_recovery *plan);
void cli_recovery_shards_print(struct cli *cli, const struct cli_recovery *plan) CH_WAITS;
/* Whether a machine's files are on this host. */
bool cli_machine_is_here(struct cli *cli, const char *machine);
/* A refusal of the call is an answer too. */
bool cli_port_answers(struct cli *cli, const char *host, int port) CH_WAITS;
bool cli_machine_answers(struct cli *cli, const struct clu_cluster_machine *machine) CH_WAITS;

/* cluster.c */
int cli_recover_cluster(struct cli *cli, const struct cli_args *args) CH_WAITS;

#endif
