/* leave.h: a queryserver that is removed, moved or replaced lets its open transactions end.
 *
 * A token names a task, but the task's name is deleted, or passes to its successor, before the old
 * process is told to stop. So that process publishes its address under the token's instance, as the
 * name /CELL/leaving/JOB/INSTANCE. Its clients reconnect to its peers, which pass their
 * requests on (pass.h). If any of this fails, the transactions abort as after a crash. */
#ifndef QUERYAPI_LEAVE_H
#define QUERYAPI_LEAVE_H

#include "request/server.h"

/* The service's retire(). It waits until ch_server_finish_by at most, and not without a peer. */
void qry_leave(void *server) CH_WAITS;
/* The address of a random healthy peer, in `arena`. NULL: there is none. */
const char *qry_staying_peer(struct qry_server *server, struct base_arena *arena) CH_WAITS;
/* The address that this process has published, in `arena`, or NULL. A `patient` caller waits for
 * about a second if the process may be about to publish it. */
const char *qry_leaving_peer(struct qry_server *server, struct qry_process owner, bool patient,
                             struct base_arena *arena) CH_WAITS;

#endif
