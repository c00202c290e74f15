/* backfill.h: the index rows of App Engine users (entity/user.h). Release 1.1.0 neither writes, reads
 * nor deletes them, so they begin at feature level 4, and older entities need a backfill.
 *
 * The backfill is built like an index over all kinds (QRY_USERS_INDEX), once a database. A filter
 * on a user starts it, and so does a count of statistics that meets a user. A server that has not
 * heard of the level yet sees the backfill in the definitions. So every commit after its start
 * writes the rows, and when it is ready they are complete. Until then a sort order leaves out the
 * users that lack them. */
#ifndef QUERYAPI_USERS_H
#define QUERYAPI_USERS_H

#include "request/reads.h"

/* Whether entities get these rows. `definitions` may be NULL. */
bool qry_users_are_indexed(const struct qry_server *server,
                           const struct qry_definitions *definitions);
/* Starts the backfill, unless it runs or is ready. FAILED_PRECONDITION: below feature level 4. */
struct base_status qry_users_begin(struct qry_request *request) CH_WAITS BASE_MUST_CHECK;
/* Makes sure that the read sees all rows. If it would not, this waits for the backfill and moves
 * the read behind it. Then a transaction is ABORTED, and a read at a given time is refused. */
struct base_status qry_users_need(struct qry_request *request,
                                  struct qry_read *read) CH_WAITS BASE_MUST_CHECK;

#endif
