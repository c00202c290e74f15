/* declared.h: the index files of an emulator (queryapi/emulator.h), which hold for all databases.
 *
 * Tests may use a new project each. So a database gets a declared index only when a query needs it:
 * the query is answered in memory, and the index is built behind it (missing.h). */
#ifndef QUERYAPI_DECLARED_H
#define QUERYAPI_DECLARED_H

#include "missing.h"

/* Sets server->declared, if the server is an emulator's. */
struct base_status qry_declared_open(struct qry_server *server) CH_WAITS BASE_MUST_CHECK;
void qry_declared_free(struct qry_declared *declared);

/* For a query that the database's indexes do not serve at `timestamp`. True: with the declared ones
 * they would. Those are then noted in *missing, and the query's free orders have their sequence. */
bool qry_declared_serve(struct qry_request *request, const struct qry_definitions *definitions,
                        uint64_t timestamp, struct qry_query *query, struct qry_missing *missing);
/* The same for a find_nearest and the vector indexes. */
bool qry_declared_serve_vector(struct qry_request *request,
                               const struct qry_definitions *definitions, uint64_t timestamp,
                               struct qry_query query, struct qry_missing *missing);
/* For a query that needs composite indexes, whether its database has them or not. Records those
 * that the files lack, unless the server refuses such queries. A failure is only logged. */
void qry_declared_extend(struct qry_request *request, const struct qry_query *query) CH_WAITS;

#endif
