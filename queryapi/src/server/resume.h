/* resume.h: exports that go on when their server stops. They need feature level 4.
 *
 * Such an export has a lasting hold (txlayer.h), which keeps its snapshot while no server works on
 * it. The hold has the operation's id, and its project as the note. So the holds are also the list
 * of a zone's exports. Every server looks through that list for one whose lock is free.
 *
 * Invariants
 * 1. The lock is taken before the hold, and the hold before the operation is recorded.
 * 2. Only a server with the lock ends the hold, and only if the operation is not under way.
 * 3. The lock only avoids useless work. The attempt in the row decides (transfers.h). */
#ifndef QUERYAPI_RESUME_H
#define QUERYAPI_RESUME_H

#include "transfers.h"

/* Gives a new export its lock, its hold and an empty checkpoint, unless the cluster cannot resume
 * exports. */
struct base_status qry_resumable_begin(struct qry_transfer *transfer,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Ends the hold. If that fails, a later look does it. */
void qry_resumable_end(struct qry_transfer *transfer) CH_WAITS;
/* `lock` may be NULL. */
void qry_resumable_unlock(struct qry_server *server, const char *id, struct ch_lock *lock) CH_WAITS;

/* Its argument is the server. */
void qry_resume_fiber(void *arg);

#endif
