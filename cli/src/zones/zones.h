/* zones.h: shards and zones, as the other parts of the command need them. */
#ifndef CLI_ZONES_H
#define CLI_ZONES_H

#include "common/cli.h"

/* ---- shards (shards.c, plan.c) ---- */
struct cli_group;
/* Asks all txservers, those of other zones too, for every shard. The array lives in cli->arena. */
size_t cli_shards_ask(struct cli *cli, struct cli_group **shards) CH_WAITS;
/* How many of them a zone leads, as a text. */
const char *cli_shards_led(struct cli *cli, const struct cli_group *shards, size_t count,
                           const char *zone);
/* Takes the zone's txservers out of all shards' groups. */
struct base_status cli_shards_leave(struct cli *cli, const char *zone) CH_WAITS BASE_MUST_CHECK;
/* Refuses a change of the number of txservers that `strata shards servers` must make. Once the
 * txservers choose their tasks, a job file's number is replaced by the present one. */
struct base_status cli_shards_scale_check(struct cli *cli, uint32_t now, uint32_t *tasks,
                                          bool of_file) CH_WAITS BASE_MUST_CHECK;
/* Refuses a drain that would leave a txserver without a machine. */
struct base_status cli_shards_drain_check(struct cli *cli,
                                          const char *name) CH_WAITS BASE_MUST_CHECK;
/* Fails unless each shard has a majority without the machine's disk. The clustermaster only counts
 * healthy txservers, which says too little when shards are added or moved. */
struct base_status cli_shards_loss_check(struct cli *cli,
                                         const char *machine) CH_WAITS BASE_MUST_CHECK;

/* ---- zones (zones.c): a folder may hold the cells of several zones ---- */
/* Whether it does. */
bool cli_has_zones(const struct cli *cli);
/* Makes one of its zones the cell that the command is about: that of the name, or, with NULL, the
 * first one that runs. False, with a message on stderr: there is none of that name. */
bool cli_zone_choose(struct cli *cli, const char *name) CH_WAITS;
/* Goes from the folder of a local zone to that of all zones. Any other folder stays. */
void cli_zones_enter(struct cli *cli) CH_WAITS;
/* trust.c: finds the directory through which this host manages a zone of the present cluster's
 * system. That is the zone's own directory in a local cluster, and else an administrator's context.
 * NOT_FOUND: this host has none. The command is about the same cluster afterwards. */
struct base_status cli_zone_dir(struct cli *cli, const char *zone,
                                const char **dir) CH_WAITS BASE_MUST_CHECK;
/* Calls fn for the cell, or for the cell of each zone. */
typedef void cli_cell_fn(struct cli *cell, void *arg);
void cli_each_cell(struct cli *cli, cli_cell_fn *fn, void *arg) CH_WAITS;
/* Runs `strata up` with the same flags for each zone. It reads --zones, --zone-delay and --witness
 * itself. */
int cli_zones_up(struct cli *cli, const struct cli_args *args) CH_WAITS;
int cli_zones_down(struct cli *cli, bool at_once) CH_WAITS;

#endif
