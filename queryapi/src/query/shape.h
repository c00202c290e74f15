/* shape.h: a query's text without its values, under which its statistics are kept. Pure.
 *
 *     SELECT * FROM Order WHERE customer = ? AND state IN ? ORDER BY created DESC LIMIT ?
 *
 * GQL and the same structured query have one shape. So do all pages of a query: cursors and the
 * offset are left out, because clients change them from the first page to the second. */
#ifndef QUERYAPI_SHAPE_H
#define QUERYAPI_SHAPE_H

#include "queryapi/ds.h"

/* After so many bytes a shape only finishes the name that it is at, and ends with "...". */
enum { QRY_SHAPE_BYTES_MAX = 4096 };

/* Appends the shape. Neither message needs to be valid. `aggregation` may be NULL. Without `query`,
 * the aggregation's nested query counts. */
void qry_shape_put(struct base_buf *out, const qry_query_proto *query,
                   const Google__Datastore__V1__AggregationQuery *aggregation);

#endif
