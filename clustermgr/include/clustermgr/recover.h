/* clustermgr/recover.h: makes a working clustermaster of one whose group has lost its majority, or
 * whose only log is damaged. No clustermaster may run in the directory meanwhile. It needs only an
 * env, so the simulator can run it. Link clustermgr_master.
 *
 * The result is a group of one with a new identity (consensus/recover.h). Its counter has jumped
 * past every version, lock epoch and session id that the old group can have issued. All sessions
 * have ended, and the lost machines are forgotten with their pins and seats. */
#ifndef CLUSTERMGR_RECOVER_H
#define CLUSTERMGR_RECOVER_H

#include "chassis/env.h"

struct clu_recover_options {
    const char *dir;  /* the clustermaster's --data-dir */
    const char *self; /* its --listen */
    const char *cell;
    /* The machines that are left, the clustermaster's own first. All others are forgotten. With
     * none, as in a cluster without agents, machines and jobs stay as they are. */
    const char *const *survivors;
    size_t survivor_count;
};

/* A kill leaves the old log or the new one, and a second call does no harm. */
struct base_status clu_master_recover(
    struct ch_env *env, const struct clu_recover_options *options) CH_WAITS BASE_MUST_CHECK;

#endif
