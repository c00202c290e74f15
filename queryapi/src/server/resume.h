/* resume.h: transfers that go on when their server stops.
 *
 * Such a transfer has a checkpoint in its row, and its worker has a lock in its zone. One that
 * reads a snapshot also has a lasting hold (txlayer.h), with the operation's id and with its
 * project as the note. Every server looks through the holds and the 'A' rows (run/records.h). It
 * adopts a transfer whose lock is free, unless a server of another zone has written its row lately.
 *
 * Invariants
 * 1. The lock is taken before the hold, and the hold before the operation is recorded.
 * 2. Only a server with the lock ends the hold, and only if the operation is not under way.
 * 3. The lock only avoids useless work. The attempt in the row decides (worker.h). */
#ifndef QUERYAPI_RESUME_H
#define QUERYAPI_RESUME_H

#include "transfers.h"

/* Makes a new transfer resumable, with its lock and its hold, if the cluster can resume it. */
struct base_status qry_resumable_begin(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* Opens the files of a loaded transfer, and holds its snapshot if this zone does not. */
struct base_status qry_resumable_reopen(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* After that has failed: whether to wait for a server on another host or in another zone. */
bool qry_resumable_elsewhere(struct qry_transfer *transfer);
/* Whether files that no server has reached for so long count as gone. */
bool qry_resumable_gives_up(const struct qry_transfer *transfer, int64_t waited_s);
/* Ends the hold, if there is one. If that fails, a later look does it. */
void qry_resumable_end(struct qry_transfer *transfer) CH_WAITS;
/* `lock` may be NULL. */
void qry_resumable_unlock(struct qry_server *server, const char *id, struct ch_lock *lock) CH_WAITS;

/* Its argument is the server. */
void qry_resume_fiber(void *arg);

#endif
