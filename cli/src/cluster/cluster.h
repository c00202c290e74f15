/* cluster.h: what the files share that start, stop and change a cluster. */
#ifndef CLI_CLUSTER_H
#define CLI_CLUSTER_H

#include "common/cli.h"
#include "zones/zones.h"

/* ---- the groups of masters (masters.c) ---- */
/* NULL: every master is a full member of its group. Else what is still missing. */
const char *cli_masters_missing(struct cli *cli) CH_WAITS;
/* The same for the clustermasters alone. */
const char *cli_clustermasters_missing(struct cli *cli) CH_WAITS;
/* Gives the clustermaster of a machine that leaves to another one, if there is one without. */
struct base_status cli_master_replace(struct cli *cli, const char *name) CH_WAITS BASE_MUST_CHECK;

/* ---- down.c ---- */
/* Stops one machine, or all (NULL), in order or at once. False when a process is left. */
bool cli_stop(struct cli *cli, const char *machine, bool at_once) CH_WAITS;

/* ---- up.c ---- */
/* Starts a stopped local cluster, or adds machines to a running one until it has `count`. */
int cli_machines_up(struct cli *cli, size_t count) CH_WAITS;
/* Waits until all tasks that have a machine are ready. */
struct base_status cli_tasks_wait(struct cli *cli, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Starts the cluster that cli->cell describes, for `strata emulator`, which holds its lock.
 * `conditions` are those of clustermgr/job.h that the emulator's flags choose. */
struct base_status cli_up_for_emulator(struct cli *cli, const struct cli_args *args,
                                       unsigned conditions) CH_WAITS BASE_MUST_CHECK;

/* ---- up_jobs.c ---- */
struct base_status cli_job_read(struct cli *cli, const char *path,
                                CLI_PB(JobSpec) * *spec) CH_WAITS BASE_MUST_CHECK;

/* ---- machines.c ---- */
/* strata machine stop. */
int cli_machine_stop(struct cli *cli, const char *name, bool at_once) CH_WAITS;

#endif
