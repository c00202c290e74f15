/* first_shards.h: chooses the number of shards on which a new cluster's databases begin, and
 * refuses to change it afterwards (txlayer/plan.h). The txservers check it too, but only by not
 * starting. */
#ifndef CLI_FIRST_SHARDS_H
#define CLI_FIRST_SHARDS_H

#include "common/cli.h"

enum {
    /* Twelve shards are spread evenly over three, four, six or twelve txservers. The machines of a
     * local cluster share their cores, so it has only the usual four. */
    CLI_FIRST_SHARDS_OF_HOSTS = 12,
    CLI_FIRST_SHARDS_MAX = 128,
};

/* Call it for a new zone, before its txserver job is submitted. `given`: by --shards, or 0. */
struct base_status cli_first_shards_choose(struct cli *cli, const CLI_PB(JobSpec) * txserver,
                                           unsigned given) CH_WAITS BASE_MUST_CHECK;
/* FAILED_PRECONDITION: the cluster has another number than `wanted`. 0 passes. */
struct base_status cli_first_shards_check(struct cli *cli,
                                          unsigned wanted) CH_WAITS BASE_MUST_CHECK;
/* The number that the arguments of a txserver job set. 0: none, or it is another job. */
unsigned cli_first_shards_of(struct cli *cli, const CLI_PB(JobSpec) * job);

#endif
