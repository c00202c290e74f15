/* level.h: the clustermasters keep the cluster's feature level, as a name in their state.
 *
 * Invariants
 * 1. A new cluster gets its level before its id, and no call is answered before it has an id. So
 *    nobody sees a new cluster without a level, however its first start is interrupted.
 * 2. A member notes the level in its directory (chassis/floor.h). A leader whose state has a lower
 *    level than its note raises it before it answers. `strata upgrade offline` relies on that: it
 *    only writes notes, because a stopped group cannot agree on anything.
 * 3. Without a note, a member neither opens the log of a cluster below the floor, nor leads one.
 * 4. The operator may forget a host in an offline upgrade, and start it later. Its agent is refused
 *    then, but starts its tasks anyway, and those would write the formats of their old release. So
 *    such a rise first marks every machine, until it reports the new level. The tasks of a marked
 *    machine can neither find other tasks nor take a lock. */
#ifndef CLUSTERMGR_LEVEL_H
#define CLUSTERMGR_LEVEL_H

#include "master.h"

/* The marks of invariant 4 are the names /CELL/FOLDER/MACHINE. */
#define CLU_UNCONFIRMED_FOLDER "unconfirmed"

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

/* Refuses a machine whose programs, of that feature level, cannot read the cell's data. Otherwise
 * it removes the machine's mark. */
struct base_status clu__level_confirm(struct clu_master *master, const char *machine,
                                      uint32_t level) CH_WAITS BASE_MUST_CHECK;
/* Refuses a call from a machine that has a mark. */
struct base_status clu__level_caller_check(const struct clu_master *master,
                                           const struct ch_call *call) BASE_MUST_CHECK;

#endif
