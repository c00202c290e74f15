/* start.h: watches the start of this host's machines, says what it waits for, and tells when
 * waiting cannot help.
 *
 * A start has failed when an init has ended, or when at least half of the clustermasters, of this
 * host's agents or of a job's tasks exit again and again. With fewer, the cluster can serve.
 * It has also failed when half of the clustermasters have lost their Raft logs. */
#ifndef CLI_START_H
#define CLI_START_H

#include "cli.h"

/* Begin with { cli, ch_now(cli->env) }. */
struct cli_start {
    struct cli *cli;
    ch_time began, told, looked;
    const char *error;      /* the last one of a process; NULL: none */
    const char *call_error; /* of the last call to the clustermaster, or NULL */
    struct cli_started_machine *machines;
    size_t machine_count;
    struct cli_started_task *tasks;
    size_t task_count;
};

/* Starts the machine unless it runs, and watches it until cli_start_close. */
struct base_status cli_start_machine(
    struct cli_start *start, const struct clu_cluster_machine *machine) CH_WAITS BASE_MUST_CHECK;
/* Call these two in each round of waiting. FAILED_PRECONDITION: the start has failed. */
struct base_status cli_start_check_tasks(struct cli_start *start,
                                         const CLI_PB(ListTasksReply) * tasks) CH_WAITS;
struct base_status cli_start_waits(struct cli_start *start,
                                   const char *for_what) CH_WAITS BASE_MUST_CHECK;
/* Frees the status of a call to the clustermaster. Returns what to wait for; NULL: it is OK. */
const char *cli_start_no_master(struct cli_start *start, struct base_status status);
/* The error for a start whose time is over, or that was interrupted. */
struct base_status cli_start_timeout(struct cli_start *start, const char *for_what) BASE_MUST_CHECK;
void cli_start_close(struct cli_start *start);

/* init.c: cli_machine_start, which gives the init to the caller. NULL: a service runs it. */
struct base_status cli_init_start(struct cli *cli, const struct clu_cluster_machine *machine,
                                  struct ch_process **init) CH_WAITS BASE_MUST_CHECK;

/* What the flags of `strata up` or `strata cluster init` ask of a new cluster. */
struct clu_first_start cli_first_start_of(struct cli *cli, const struct cli_args *args);

#endif
