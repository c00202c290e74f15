/* clustermgr/older.h: finds a machine that still runs an older release, in a cluster on several
 * hosts. The feature level must not rise meanwhile, because that machine's tasks would go on
 * writing their old formats. */
#ifndef CLUSTERMGR_OLDER_H
#define CLUSTERMGR_OLDER_H

#include "chassis/env.h"
#include "chassis/roster.h"

/* `strata upgrade offline` leaves this file in a clustermaster's directory, beside the note of the
 * level (chassis/floor.h). It says that the cluster has yet to rise to that level. */
#define CLU_RISE_DUE_FILE "level-due"

/* Asks the agents of all machines on the roster, side by side, also those of other zones.
 * FAILED_PRECONDITION names one whose programs are below `level`. A machine that does not answer
 * counts as stopped. `master_port` is for a machine whose line has no port. The roster is borrowed
 * until the first wait. */
struct base_status clu_older_machines_check(struct ch_env *env, const struct ch_roster *roster,
                                            int master_port,
                                            uint32_t level) CH_WAITS BASE_MUST_CHECK;

#endif
