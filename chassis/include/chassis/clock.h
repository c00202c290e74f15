/* chassis/clock.h: the cluster's time, which a minority of wrong clocks cannot move.
 *
 * The leading clustermaster takes the median of the machines' clocks, and every process asks it for
 * that time every few seconds. In between, the process carries the time on by CLOCK_BOOTTIME.
 * ch_wall_us (env.h) gives the host's own clock while that agrees with the cluster's time, and the
 * cluster's time otherwise. A service with --names starts only when it knows the time.
 *
 * A process without a clustermaster uses its host's clock.
 * All times are microseconds. */
#ifndef CHASSIS_CLOCK_H
#define CHASSIS_CLOCK_H

#include "chassis/env.h"

/* The time by which things expire and are deleted. It is that of ch_wall_us, except after a step
 * forward that no majority of clocks confirms: then it goes on from before the step for a while. It
 * is 0 while the process awaits the cluster's time. */
int64_t ch_expiry_us(struct ch_env *env);

/* ---- for those who decide or learn the cluster's time ---- */
int64_t ch_host_clock_us(struct ch_env *env); /* the host's wall clock, right or wrong */
int64_t ch_boot_us(struct ch_env *env);       /* never steps, and runs on while the host sleeps */
/* The cluster's time is ch_boot_us + `offset_us`, and ch_expiry_us is `expiry_lag_us` behind it. */
void ch_clock_set(struct ch_env *env, int64_t offset_us, int64_t expiry_lag_us);
/* Nothing expires until the next ch_clock_set. */
void ch_clock_await(struct ch_env *env);

#endif
