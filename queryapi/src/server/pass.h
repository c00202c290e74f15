/* pass.h: passes requests of a read-write transaction on to the queryserver that began it, because
 * what the transaction has read is in that server's memory. A server that leaves also passes on the
 * requests that would begin one (leave.h). */
#ifndef QUERYAPI_PASS_H
#define QUERYAPI_PASS_H

#include "request/server.h"

/* Metadata of a request that was passed on. Its receiver passes it on only to an earlier process
 * of its own task. */
#define QRY_PASSED "strata-passed"

/* *passed true: the status and the reply are the other server's. False: serve the request here.
 * This happens too when the other server is gone; the transaction is then known to be lost. */
struct base_status qry_pass(struct qry_request *request, const struct qry_method *method,
                            const void *message, bool from_peer, void **reply,
                            bool *passed) CH_WAITS BASE_MUST_CHECK;

#endif
