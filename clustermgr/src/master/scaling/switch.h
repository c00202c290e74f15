/* switch.h: whether tasks and shards may be added or moved without a command. The operator turns
 * scaling on or off, and the leader pauses it during a fault or an upgrade (chassis/scaling.h). */
#ifndef CLU_SWITCH_H
#define CLU_SWITCH_H

#include "master/master.h"

/* Whether the job is one of Strata's own. */
static inline bool clu_job_is_system(const CLU_PB(JobSpec) * spec)
{
    return clu_str_same("strata", spec->owner);
}

/* Whether the switch is on. It may still be paused. */
bool clu__scaling_on(const struct clu_state *state);
/* Whether it is on, and this leader has not paused it. */
bool clu__scaling_active(const struct clu_master *master);
/* Keeps CH_SCALING_STATE_NAME. It sleeps while the cluster does not change. */
ch_fiber_fn clu__switch_fiber;

#endif
