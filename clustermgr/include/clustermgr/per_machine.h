/* clustermgr/per_machine.h: how many tasks of one job a machine runs. A process serves on one
 * thread, so a *large* machine runs several behind its client port. */
#ifndef CLUSTERMGR_PER_MACHINE_H
#define CLUSTERMGR_PER_MACHINE_H

#include <stdbool.h>

#include "strata/clustermgr/v1/cell.pb-c.h"

enum {
    CLU_PER_TASK_CPU_MILLIS = 8000,
    CLU_PER_TASK_MEMORY_MIB = 4096,
    CLU_PER_MACHINE_MAX = 8,
    CLU_PER_BUSY_TASK_CPU_MILLIS = 4000,
};

/* Whether a large machine runs several tasks of the job. It does if the job serves a client
 * endpoint, is autoscaled, and is spread over machines. */
bool clu_job_shares_port(const Strata__Clustermgr__V1__JobSpec *spec);
/* How many tasks of such a job a machine of this capacity runs: 1 to CLU_PER_MACHINE_MAX. */
uint32_t clu_tasks_per_machine(uint64_t cpu_millis, uint64_t memory_bytes);
/* How many it may run when the job's load calls for them, while automatic scaling is on. */
uint32_t clu_tasks_per_busy_machine(uint64_t cpu_millis, uint64_t memory_bytes);

#endif
