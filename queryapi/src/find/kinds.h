/* kinds.h: queries about the data itself: which namespaces, kinds and properties there are
 * (__namespace__, __kind__, __property__). The names are in the index rows, so the search jumps
 * from one to the next and costs at most a read each, however many entities there are. */
#ifndef QUERYAPI_KINDS_H
#define QUERYAPI_KINDS_H

#include "query/cursor.h"
#include "request/reads.h"

bool qry_is_about_kinds(struct base_bytes kind);
/* Fills in the batch. INVALID_ARGUMENT: filters on anything but __key__, or another order. */
struct base_status qry_run_kinds(struct qry_request *request, struct qry_read *read,
                                 const struct qry_query *query,
                                 qry_batch *batch) CH_WAITS BASE_MUST_CHECK;

#endif
