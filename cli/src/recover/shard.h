/* shard.h: `strata recover shard N`, and its parts for `strata recover cluster`. */
#ifndef CLI_RECOVER_SHARD_H
#define CLI_RECOVER_SHARD_H

#include "common/cli.h"

/* The subcommand. It ends with a check of the data. */
int cli_recover_shard_command(struct cli *cli, const struct cli_args *args) CH_WAITS;

/* Prints what survives of a shard of the running cluster, and what may be lost. Then it recovers
 * the shard without asking, and waits for its leader. It prints and does nothing for a shard that
 * has a leader, so it can be repeated. UNAVAILABLE: try again, because a txserver is starting, or a
 * majority of the members runs and will elect a leader. */
struct base_status cli_recover_shard(struct cli *cli, uint32_t shard) CH_WAITS BASE_MUST_CHECK;

/* For a dry run while the txserver is stopped: txn_recovery_survey of txlayer/recovery.h reads a
 * shard's directory. */

#endif
