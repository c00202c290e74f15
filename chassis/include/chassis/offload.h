/* chassis/offload.h: work that blocks, or is long and cannot be cut into steps. */
#ifndef CHASSIS_OFFLOAD_H
#define CHASSIS_OFFLOAD_H

#include "chassis/env.h"

/* Runs fn(arg) beside the loop while the fiber is parked. Never cancelled. `fn` must not call
 * chassis, nor touch what other fibers change. (Simulated: runs inline.) */
void ch_offload(struct ch_env *env, void (*fn)(void *arg), void *arg) CH_WAITS;

#endif
