/* chassis/tick.h: deadlines for periodic work, such that one wake-up serves several.
 *
 * Waking a process, with cold caches, costs more than most periodic work does. So such work waits
 * for a *tick*: a multiple of its period on the host's monotonic clock. Periods that divide each
 * other then end together, in all processes of a host. Hosts differ in phase, as simulated nodes
 * do, so a master does not get the calls of all machines at once. */
#ifndef CHASSIS_TICK_H
#define CHASSIS_TICK_H

#include "chassis/env.h"

/* The first tick after `time`: at most one period later, and possibly very soon. */
ch_time ch_tick_after(struct ch_env *env, ch_time time, ch_time period);

static inline ch_time ch_next_tick(struct ch_env *env, ch_time period)
{
    return ch_tick_after(env, ch_now(env), period);
}

#endif
