/* tally.h: counts a call of a query in the server's query statistics (chassis/query_stats.h). */
#ifndef QUERYAPI_TALLY_H
#define QUERYAPI_TALLY_H

#include "explain.h"

/* Call it after qry_explain_end, if the query has come so far. One of `query` and `aggregation` is
 * NULL. A request for the plan alone runs nothing, and does not count. */
void qry_tally(const struct qry_explained *explained, const qry_query_proto *query,
               const Google__Datastore__V1__AggregationQuery *aggregation, enum base_code code);

#endif
