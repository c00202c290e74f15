/* per_machine.c: see clustermgr/per_machine.h. */
#include "clustermgr/per_machine.h"

#include <sys/param.h>

bool clu_job_shares_port(const Strata__Clustermgr__V1__JobSpec *spec)
{
    return spec->front.len > 0 && spec->autoscale && spec->distinct_machines;
}

uint32_t clu_tasks_per_machine(uint64_t cpu_millis, uint64_t memory_bytes)
{
    uint64_t tasks =
        MIN(cpu_millis / CLU_PER_TASK_CPU_MILLIS, (memory_bytes >> 20) / CLU_PER_TASK_MEMORY_MIB);

    return (uint32_t)MAX(1, MIN(tasks, CLU_PER_MACHINE_MAX));
}

uint32_t clu_tasks_per_busy_machine(uint64_t cpu_millis, uint64_t memory_bytes)
{
    uint64_t tasks = MIN(cpu_millis / CLU_PER_BUSY_TASK_CPU_MILLIS, CLU_PER_MACHINE_MAX);

    return clu_tasks_per_machine(tasks * CLU_PER_TASK_CPU_MILLIS, memory_bytes);
}
