/* demand.h: the tasks that a job needs beyond what its sum of CPU says, while scaling is on: for
 * saturated threads (saturation.h), and because its own master asks for them. */
#ifndef CLU_DEMAND_H
#define CLU_DEMAND_H

#include "master/master.h"

/* The load of the machine that sent the report. */
struct clu_machine_load clu__machine_load(const CLU_PB(ReportRequest) * report);
bool clu__several_hosts(struct clu_state *state);
/* The running task whose thread is most saturated, or NULL. */
const struct clu_task *clu__most_saturated(const struct clu_job *job, bool several_hosts);
/* Samples the job's threads, and stores its hold if that changes. The job may then be gone. */
void clu__demand_follow(struct clu_master *master, struct clu_job *job,
                        struct base_arena *arena) CH_WAITS;
/* Raises view->least to the demand. While scaling is paused, the demand only keeps tasks. */
void clu__demand_apply(struct clu_master *master, const struct clu_job *job,
                       struct base_arena *arena, struct clu_scale_view *view);

#endif
