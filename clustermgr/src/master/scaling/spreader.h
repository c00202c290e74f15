/* spreader.h: moves apart the running tasks of a job that share a machine, while scaling is active.
 * A task moves as it does in a drain. In the whole cluster, one task moves at a time. */
#ifndef CLU_SPREADER_H
#define CLU_SPREADER_H

#include "master/master.h"

ch_fiber_fn clu__spreader_fiber;

#endif
