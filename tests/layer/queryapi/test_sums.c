/* A sum takes each distinct element of an array once, whatever else the query does with arrays, and
 * reads no entity for that. test_model.c has random queries. */
#include "bed.h"

static CH_WAITS void store(struct bed *t, const char *kind, int id, const char *properties)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'insert':{'key':{'path':[{'kind':'%s','id':"
             "'%d'}]},'properties':{%s}}}]}",
             kind, id, properties);
}

/* Returns the values of the aggregations, with a space behind each. */
static CH_WAITS const char *aggregate(struct bed *t, const char *gql)
{
    const qry_aggregate_reply *reply =
        bed_call(t, bed_ad_hoc(AGGREGATE),
                 "{'gqlQuery':{'queryString':'AGGREGATE %s','allowLiterals':true}}", gql);
    const Google__Datastore__V1__AggregationResult *result = reply->batch->aggregation_results[0];
    const char *text = "";
    for (size_t i = 0; i < result->n_aggregate_properties; i++) {
        const qry_value *value = result->aggregate_properties[i]->value;
        bool is_integer = value->value_type_case == VALUE(INTEGER_VALUE);
        text = base_arena_printf(&t->arena, "%s%.10g ", text,
                                 is_integer ? (double)value->integer_value : value->double_value);
    }
    return text;
}

#define INT(n) "{'integerValue':" #n "}"
#define ARRAY(values) "{'arrayValue':{'values':[" values "]}}"

BED_TEST(each_element_counts_once)
{
    static const struct {
        const char *gql, *values;
    } cases[] = {
        { "SUM(p), AVG(p), COUNT(*) OVER (SELECT * FROM A)", "40 10 2 " },
        { "SUM(p), SUM(q) OVER (SELECT * FROM A)", "40 1300 " },
        { "SUM(p) OVER (SELECT * FROM A WHERE p > 3)", "38 " },
        { "SUM(p) OVER (SELECT * FROM A WHERE p != 4)", "36 " },
        { "SUM(p) OVER (SELECT * FROM A WHERE p = 4)", "4 " },
        { "SUM(p) OVER (SELECT * FROM A WHERE p IN ARRAY(2, 4))", "6 " },
        { "SUM(p) OVER (SELECT * FROM A WHERE q IN ARRAY(100, 200))", "15 " },
        { "SUM(p) OVER (SELECT * FROM A ORDER BY q)", "40 " },
        { "SUM(p), COUNT(*) OVER (SELECT p, q FROM A)", "40 9 " },
        { "SUM(p), COUNT(*) OVER (SELECT * FROM A ORDER BY p LIMIT 1)", "15 1 " },
        { "SUM(p), COUNT(*) OVER (SELECT * FROM A ORDER BY p OFFSET 1)", "25 1 " },
        { "SUM(p), COUNT(*) OVER (SELECT p FROM A ORDER BY p LIMIT 2)", "6 2 " },
    };
    store(t, "A", 1,
          "'p':" ARRAY(INT(2) "," INT(4) "," INT(9) "," INT(4) ",{'stringValue':'x'}") //
          ",'q':" ARRAY(INT(100) "," INT(200)));
    store(t, "A", 2, "'p':" ARRAY(INT(25)) ",'q':" INT(1000));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *values = aggregate(t, cases[i].gql);
        cr_expect(strcmp(values, cases[i].values) == 0, "%s: %s", cases[i].gql, values);
    }
}

BED_TEST(arrays_cost_index_rows_and_a_limit_bounds_those)
{
    enum { ENTITIES = 1500 };
    t->store.plain_answers = true;
    for (int i = 1; i <= ENTITIES; i++)
        store(t, "A", i,
              base_arena_printf(&t->arena, "'p':" ARRAY("{'integerValue':%d},{'integerValue':%d}"),
                                2 * i, 2 * i + 1));
    t->store.entity_gets = t->store.scanned = 0;
    cr_assert_str_eq(aggregate(t, "SUM(p) OVER (SELECT * FROM A ORDER BY p LIMIT 2)"), "14 ");
    cr_assert_lt(t->store.scanned, ENTITIES / 4);
    cr_assert_str_eq(aggregate(t, "SUM(p), COUNT(*) OVER (SELECT * FROM A)"), "4504500 1500 ");
    cr_assert_eq(t->store.entity_gets, 0u);
}

BED_TEST(cursors_select_entities_with_all_their_elements)
{
    store(t, "A", 1, "'p':" ARRAY(INT(1) "," INT(100)));
    store(t, "A", 2, "'p':" ARRAY(INT(2) "," INT(200)));
    store(t, "A", 3, "'p':" ARRAY(INT(3) "," INT(300)));
    const char *query = "'kind':[{'name':'A'}],'order':[{'property':{'name':'p'}}]";
    const qry_run_query_reply *all = bed_call(t, RUN_QUERY, "{'query':{%s}}", query);
    const qry_aggregate_reply *reply =
        bed_call(t, AGGREGATE,
                 "{'aggregationQuery':{'aggregations':[{'sum':{'property':{'name':'p'}}}],"
                 "'nestedQuery':{%s,'startCursor':'%s','endCursor':'%s'}}}",
                 query, bed_base64(t, all->batch->entity_results[0]->cursor),
                 bed_base64(t, all->batch->entity_results[1]->cursor));
    const qry_value *sum = reply->batch->aggregation_results[0]->aggregate_properties[0]->value;
    cr_assert_eq(sum->integer_value, 202);
}
