/* Queries beyond finding entities: about the data itself, nearest neighbours, GQL, explanations,
 * and indexes that are made as queries ask for them. */

#include "bed.h"

#define UPSERT(id, properties) \
    "{'upsert':{'key':{'path':[{'kind':'City','id':'" id "'}]},'properties':{" properties "}}}"

static CH_WAITS void write_cities(struct bed *t)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':["
             "{'upsert':{'key':{'partitionId':{'namespaceId':'eu'},'path':[{'kind':'Town','name':'"
             "a'}]}}}," UPSERT("1",
                               "'name':{'stringValue':'Bern'},'size':{'integerValue':'3'},'at':"
                               "{'arrayValue':{'values':[{'doubleValue':1},{'doubleValue':0}]}"
                               "}") "," UPSERT("2", "'name':{'nullValue':null},'size':{'"
                                                    "doubleValue':1.5},'at':{'arrayValue':{'"
                                                    "values':[{'doubleValue':3},{'"
                                                    "doubleValue':4}]}}") "]}");
}

static const char *keys_of(struct bed *t, const qry_batch *batch)
{
    const char *text = "";
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const qry_key *key = batch->entity_results[i]->entity->key;
        const qry_path_element *last = key->path[key->n_path - 1];
        text =
            last->id_type_case == ELEMENT(ID)
                ? base_arena_printf(&t->arena, "%s %lld", text, (long long)last->id)
                : base_arena_printf(&t->arena, "%s %.*s", text, BASE_FMT(ch_bytes_of(last->name)));
    }
    return text;
}

static CH_WAITS const qry_batch *query(struct bed *t, const char *json)
{
    return ((qry_run_query_reply *)bed_call(t, RUN_QUERY, "%s", json))->batch;
}

/* What a viewer of the data lists first. */
BED_TEST(names_of_namespaces_kinds_and_properties)
{
    write_cities(t);
    cr_assert_str_eq(keys_of(t, query(t, "{'query':{'kind':[{'name':'__namespace__'}]}}")),
                     " 1 eu");
    cr_assert_str_eq(keys_of(t, query(t, "{'query':{'kind':[{'name':'__kind__'}]}}")), " City");
    cr_assert_str_eq(keys_of(t, query(t, "{'partitionId':{'namespaceId':'eu'},'query':{'kind':[{'"
                                         "name':'__kind__'}]}}")),
                     " Town");
    const qry_batch *batch = query(
        t, "{'query':{'kind':[{'name':'__property__'}],'filter':{'propertyFilter':{'property':"
           "{'name':'__key__'},'op':'HAS_ANCESTOR','value':{'keyValue':{'path':[{'kind':'"
           "__kind__','name':'City'}]}}}}}}");
    cr_assert_str_eq(keys_of(t, batch), " at name size");
    const qry_property *types = batch->entity_results[1]->entity->properties[0];
    cr_assert(base_bytes_eq_str(ch_bytes_of(types->key), "property_representation"));
    cr_assert_eq(types->value->array_value->n_values, 2u);
    cr_assert(
        base_bytes_eq_str(ch_bytes_of(types->value->array_value->values[0]->string_value), "NULL"));
    cr_assert(base_bytes_eq_str(ch_bytes_of(types->value->array_value->values[1]->string_value),
                                "STRING"));
    /* Page by page. */
    batch = query(t, "{'query':{'kind':[{'name':'__property__'}],'limit':2}}");
    cr_assert_str_eq(keys_of(t, batch), " at name");
    cr_assert_str_eq(keys_of(t, query(t, base_arena_printf(&t->arena,
                                                           "{'query':{'kind':[{'name':'"
                                                           "__property__'}],'startCursor':'%s'}}",
                                                           bed_base64(t, batch->end_cursor)))),
                     " size");
}

BED_TEST(the_nearest_vectors)
{
    write_cities(t);
    const qry_batch *batch = query(
        t, "{'query':{'kind':[{'name':'City'}],'findNearest':{'vectorProperty':{'name':'at'},'"
           "queryVector':{'arrayValue':{'values':[{'doubleValue':0},{'doubleValue':0}]}},'"
           "distanceMeasure':'EUCLIDEAN','limit':5,'distanceResultProperty':'far'}}}");
    cr_assert_str_eq(keys_of(t, batch), " 1 2");
    const qry_entity *second = batch->entity_results[1]->entity;
    cr_assert_eq(second->properties[second->n_properties - 1]->value->double_value, 5.0);
    batch =
        query(t, "{'query':{'kind':[{'name':'City'}],'findNearest':{'vectorProperty':{'name':'at'"
                 "},'queryVector':{'arrayValue':{'values':[{'doubleValue':1},{'doubleValue':1}]}}"
                 ",'distanceMeasure':'DOT_PRODUCT','limit':1}}}");
    cr_assert_str_eq(keys_of(t, batch), " 2");
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "distance_measure",
              "{'query':{'kind':[{'name':'City'}],'findNearest':{'vectorProperty':{'name':'at'},'"
              "queryVector':{'arrayValue':{'values':[{'doubleValue':0}]}},'limit':5}}}");
}

BED_TEST(gql_is_answered_and_repeated_as_a_query)
{
    write_cities(t);
    qry_run_query_reply *reply = bed_call(
        t, RUN_QUERY,
        "{'gqlQuery':{'queryString':'SELECT * FROM City WHERE size > 2','allowLiterals':true}}");
    cr_assert_str_eq(keys_of(t, reply->batch), " 1 2");
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->query->kind[0]->name), "City"));
    qry_aggregate_reply *counted =
        bed_call(t, AGGREGATE,
                 "{'gqlQuery':{'queryString':'SELECT COUNT(*) AS n, SUM(size) AS s, AVG(size) AS a "
                 "FROM City'}}");
    const char *json = bed_json(t, counted->batch->aggregation_results[0]);
    cr_assert_str_eq(json, "{\"aggregateProperties\":{\"n\":{\"integerValue\":\"2\"},\"s\":{"
                           "\"doubleValue\":4.5},\"a\":{\"doubleValue\":2.25}}}");
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "RunAggregationQuery",
              "{'gqlQuery':{'queryString':'SELECT COUNT(*) FROM City'}}");
}

BED_TEST(explanations)
{
    write_cities(t);
    qry_run_query_reply *reply =
        bed_call(t, RUN_QUERY,
                 "{'query':{'kind':[{'name':'City'}],'order':[{'property':{'name':'size'}}]},'"
                 "explainOptions':{}}");
    cr_assert(reply->batch == NULL && reply->explain_metrics->execution_stats == NULL);
    cr_assert_str_eq(bed_json(t, reply->explain_metrics->plan_summary->indexes_used[0]),
                     "{\"properties\":\"(size ASC, __name__ ASC)\",\"query_scope\":\"Collection "
                     "group\"}");
    reply = bed_call(t, RUN_QUERY,
                     "{'query':{'kind':[{'name':'City'}]},'explainOptions':{'analyze':true}}");
    cr_assert_eq(reply->batch->n_entity_results, 2u);
    cr_assert_eq(reply->explain_metrics->execution_stats->read_operations, 2);
}

/* Whoever splits a kind among workers asks for entities in the order of __scatter__. Some have it,
 * and their order is not that of their keys. */
BED_TEST(scattered_entities)
{
    bool mixed = false;
    for (int i = 1; i <= 1000; i++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'insert':{'key':{'path':[{'kind':'S',"
                 "'id':'%d'}]}}}]}",
                 i);
    const qry_batch *batch =
        query(t, "{'query':{'kind':[{'name':'S'}],'order':[{'property':{'name':'__scatter__'}}],'"
                 "projection':[{'property':{'name':'__key__'}}]}}");
    cr_assert(batch->n_entity_results >= 3 && batch->n_entity_results <= 30, "%zu",
              batch->n_entity_results);
    for (size_t i = 1; i < batch->n_entity_results; i++)
        mixed = mixed || batch->entity_results[i - 1]->entity->key->path[0]->id >
                             batch->entity_results[i]->entity->key->path[0]->id;
    cr_assert(mixed);
}
