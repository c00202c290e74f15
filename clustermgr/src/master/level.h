/* level.h: the clustermasters keep the cluster's feature level, as a name in their state.
 *
 * Invariants
 * 1. A new cluster gets its level before its id, and no call is answered before it has an id. So
 *    nobody sees a new cluster without a level, however its first start is interrupted.
 * 2. A member notes the level in its directory (chassis/floor.h). Without a note, it does not open
 *    the log of a cluster below the floor.
 * 3. A stopped group cannot agree on anything. So `strata upgrade offline` only writes notes, and
 *    says that the rise is due (clustermgr/older.h). A leader then raises the level before it
 *    answers. No other member leads a cluster below the floor.
 * 4. The operator may forget a host in that upgrade, whose tasks would write the formats of their
 *    old release. So the leader first marks every machine, until that reports the new level. The
 *    tasks that a marked machine starts can neither find other tasks nor take a lock.
 * 5. Tasks that run already may have done both under an older leader. So no rise happens while an
 *    older machine answers. A cluster at the floor then goes on at its level, as in a rolling
 *    upgrade, and the rise is no longer due. Below the floor, the member fails. */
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
/* Keeps the note up to date, and looks for older machines while a follower's rise is due. */
ch_fiber_fn clu__level_fiber;

/* Refuses a machine whose programs, of that feature level, cannot read the cell's data. Otherwise
 * it removes the machine's mark. */
struct base_status clu__level_confirm(struct clu_master *master, const char *machine,
                                      uint32_t level) CH_WAITS BASE_MUST_CHECK;
/* Refuses a call from a machine that has a mark. */
struct base_status clu__level_caller_check(const struct clu_master *master,
                                           const struct ch_call *call) BASE_MUST_CHECK;

#endif
