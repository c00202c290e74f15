/* offline.h: upgrades a stopped cluster of any release (docs/operate/upgrade.md).
 *
 * No data is rewritten, because the programs read every format. The upgrade only makes this host's
 * machines start as this version, and notes the new feature level in their clustermasters'
 * directories. The next leader raises the level before it answers anybody. The notes come last, and
 * each step can be repeated. */
#ifndef CLI_OFFLINE_H
#define CLI_OFFLINE_H

#include "common/cli.h"

/* strata upgrade offline */
int cli_upgrade_offline(struct cli *cli, const struct cli_args *args) CH_WAITS;

/* For `strata up`: upgrades a stopped local cluster, with all its zones, if it is below the floor.
 * It asks first if there is a terminal. */
struct base_status cli_offline_if_below_floor(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* For `strata emulator`, which holds the lock: brings its data to the newest level. */
struct base_status cli_offline_for_emulator(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* Refuses to start a part of a local cluster that is below the floor. */
struct base_status cli_stored_floor_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

#endif
