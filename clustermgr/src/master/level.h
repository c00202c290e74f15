/* level.h: the clustermasters keep the cluster's feature level, as a name in their state.
 *
 * Invariants
 * 1. A new cluster gets its level before its id, and no call is answered before it has an id. So
 *    nobody sees a new cluster without a level, however its first start is interrupted.
 * 2. A member notes the level in its directory (chassis/floor.h). A leader whose state has a lower
 *    level than its note raises it before it answers. `strata upgrade offline` relies on that: it
 *    only writes notes, because a stopped group cannot agree on anything.
 * 3. Without a note, a member neither opens the log of a cluster below the floor, nor leads one. */
#ifndef CLUSTERMGR_LEVEL_H
#define CLUSTERMGR_LEVEL_H

#include "master.h"

/* Reads the note, before the log is opened. FAILED_PRECONDITION: the cluster is below the floor. */
struct base_status clu__level_admit(struct clu_master *master,
                                    const char *dir) CH_WAITS BASE_MUST_CHECK;
/* Whether this member may lead with the state that it has, which must be complete. */
struct base_status clu__level_may_lead(const struct clu_master *master) BASE_MUST_CHECK;
/* Whether the leader has to call clu__level_raise before it does anything else. */
bool clu__level_is_due(const struct clu_master *master);
struct base_status clu__level_raise(struct clu_master *master) CH_WAITS BASE_MUST_CHECK;

/* After each change of the state. A level above the program's own fails the service. */
void clu__level_learn(struct clu_master *master);
/* Keeps the note up to date. */
ch_fiber_fn clu__level_fiber;

/* Refuses a machine whose programs, of that feature level, cannot read the cell's data. */
struct base_status clu__level_check(const struct clu_master *master,
                                    uint32_t level) BASE_MUST_CHECK;

#endif
