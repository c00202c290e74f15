/* nearest.h: find_nearest: of the entities that a query finds, those whose vectors are nearest to a
 * given one. It is exact: it reads all entities that satisfy the filters. An index over vectors
 * would pay from some 100,000 of them. */
#ifndef QUERYAPI_NEAREST_H
#define QUERYAPI_NEAREST_H

#include "explain.h"

struct base_status qry_run_nearest(struct qry_request *request, struct qry_read *read,
                                   struct qry_query *query,
                                   const Google__Datastore__V1__FindNearest *nearest,
                                   const qry_mask *mask, struct qry_explained *explained,
                                   qry_batch *batch) CH_WAITS BASE_MUST_CHECK;

#endif
