/* level.h: keeps a command away from a cluster that is newer than the command, or below its floor
 * (ADR 13). */
#ifndef CLI_LEVEL_H
#define CLI_LEVEL_H

#include "cli.h"

/* FAILED_PRECONDITION: the cluster or a connected zone has a feature level that this command does
 * not know. The text says which version to install. It also fails if the cluster's own level cannot
 * be read. Another zone that does not answer is passed over, because it may be lost for good.
 *
 * main.c calls this for a subcommand with CLI_KNOWS_LEVEL. One that changes data only with certain
 * arguments calls it itself. */
struct base_status cli_level_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

/* FAILED_PRECONDITION: the cluster runs, and is below the floor (chassis/floor.h). Unless
 * this host has a note of a higher level, it asks the clustermasters. It passes without an answer.
 * main.c calls this for every subcommand with CLI_CLUSTER. */
struct base_status cli_floor_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* The same for the connected zones. One that does not answer is passed over. */
struct base_status cli_zones_floor_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

/* As in clustermgr/older.h. On a machine, the command has only that machine's rights afterwards. */
struct base_status cli_older_machines_check(struct cli *cli,
                                            uint32_t level) CH_WAITS BASE_MUST_CHECK;

#endif
