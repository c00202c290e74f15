/* gql.h: GQL, the text form of queries, becomes the same messages that clients send. Pure.
 *
 *   SELECT * | __key__ | prop, … | DISTINCT prop, … | DISTINCT ON (prop, …) …  FROM kind
 *   WHERE condition  ORDER BY prop DESC, …  LIMIT 10  OFFSET 20
 *   SELECT COUNT(*) AS n, SUM(prop), AVG(prop) FROM kind WHERE …
 *   AGGREGATE COUNT_UP_TO(100) OVER (SELECT …) */
#ifndef QUERYAPI_GQL_H
#define QUERYAPI_GQL_H

#include "queryapi/ds.h"

enum { QRY_GQL_BYTES_MAX = 256 << 10 }; /* of the text; bindings are not part of it */

typedef Google__Datastore__V1__GqlQuery qry_gql;
typedef Google__Datastore__V1__AggregationQuery qry_aggregation;

/* Exactly one of *query and *aggregation is set. Keys without PROJECT get the partition's project,
 * those without NAMESPACE its namespace; it may be NULL. INVALID_ARGUMENT tells the place. */
struct base_status qry_gql_parse(const qry_gql *in, const qry_partition *partition,
                                 struct base_arena *arena, qry_query_proto **query,
                                 qry_aggregation **aggregation) BASE_MUST_CHECK;

#endif
