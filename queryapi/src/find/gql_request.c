/* gql_request.c: see gql_request.h. */
#include "gql_request.h"

#define QUERY_TYPE(name) GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_##name
#define AGGREGATION_TYPE(name) \
    GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__QUERY_TYPE_##name

/* A key literal inherits the request's partition, which must be complete for that. With a project
 * but without a database, the key would name the default database. */
static struct base_status parse(struct qry_request *request, const qry_gql *gql,
                                const qry_partition *given, qry_query_proto **query,
                                qry_aggregation **aggregation)
{
    qry_partition *partition;
    BASE_TRY(qry_check_partition(&request->scope, given, request->arena, &partition));
    return qry_gql_parse(gql, partition, request->arena, query, aggregation);
}

struct base_status qry_query_of(struct qry_request *request, const qry_run_query_request *in,
                                const qry_query_proto **query, qry_query_proto **echo)
{
    qry_aggregation *aggregation;
    *query = in->query;
    if (in->query_type_case == QUERY_TYPE(QUERY))
        return BASE_STATUS_OK;
    if (in->query_type_case != QUERY_TYPE(GQL_QUERY))
        return BAD("A query is required.");
    BASE_TRY(parse(request, in->gql_query, in->partition_id, echo, &aggregation));
    if (aggregation)
        return BAD("Aggregations are for RunAggregationQuery.");
    *query = *echo;
    return BASE_STATUS_OK;
}

struct base_status qry_aggregation_of(struct qry_request *request, const qry_aggregate_request *in,
                                      const qry_aggregation **query, qry_aggregation **echo)
{
    qry_query_proto *plain;
    *query = in->aggregation_query;
    if (in->query_type_case == AGGREGATION_TYPE(GQL_QUERY)) {
        BASE_TRY(parse(request, in->gql_query, in->partition_id, &plain, echo));
        if (plain)
            return BAD("A query without aggregations is for RunQuery.");
        *query = *echo;
    } else if (in->query_type_case != AGGREGATION_TYPE(AGGREGATION_QUERY)) {
        *query = NULL;
    }
    return *query && (*query)->nested_query
               ? BASE_STATUS_OK
               : BAD("An aggregation query with a nested query is required.");
}
