/* A shape says what a query asks for and holds none of its values. Queries that differ only in
 * values, in their page or in how the client wrote them have one shape. */
#include "query/shape.h"

#include "query/gql.h"
#include "queryapi/index.h"
#include "sample.h"

static const char *shape_of(const qry_query_proto *query, const qry_aggregation *aggregation)
{
    struct base_buf out = { 0 };
    qry_shape_put(&out, query, aggregation);
    return base_buf_keep_str(&arena, &out);
}

static const char *shape_of_gql(const char *text)
{
    qry_gql *in = sample(&google__datastore__v1__gql_query__descriptor, "{'allowLiterals':true}");
    qry_query_proto *query;
    qry_aggregation *aggregation;
    in->query_string = ch_data_str(text);
    struct base_status status =
        qry_gql_parse(in, DS_NEW(&arena, PartitionId, partition_id), &arena, &query, &aggregation);
    cr_assert(!base_failed(status), "%s: %s", text, base_status_text(&status));
    return shape_of(query, aggregation);
}

Test(qry_shape, has_no_values)
{
    static const char *const cases[][2] = {
        { "select * from Order where customer = 'ann' order by created desc, id asc limit 7 offset "
          "9",
          "SELECT * FROM Order WHERE customer = ? ORDER BY created DESC, id LIMIT ?" },
        { "SELECT __key__ WHERE __key__ HAS ANCESTOR KEY(NAMESPACE('n'), P, 5)",
          "SELECT __key__ WHERE __key__ HAS ANCESTOR ?" },
        { "SELECT * FROM K WHERE a IN ARRAY(1, 2, 3) AND b NOT IN ARRAY(4) AND 5 < c.d",
          "SELECT * FROM K WHERE a IN ? AND b NOT IN ? AND c.d > ?" },
        { "SELECT * FROM K WHERE (a IS NULL AND (b != 1 AND c <= 2)) AND (d >= 3 OR e < 4)",
          "SELECT * FROM K WHERE a = ? AND b != ? AND c <= ? AND (d >= ? OR e < ?)" },
        { "SELECT DISTINCT a, `1 ``x``` FROM `a kind`",
          "SELECT DISTINCT ON (a, `1 ``x```) a, `1 ``x``` FROM `a kind`" },
        { "SELECT COUNT(*) AS n, COUNT_UP_TO(5), SUM(a), AVG(b) FROM K",
          "AGGREGATE COUNT(*), COUNT_UP_TO(?), SUM(a), AVG(b) OVER (SELECT * FROM K)" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_expect_str_eq(shape_of_gql(cases[i][0]), cases[i][1]);
    cr_expect_str_eq(shape_of(QUERY_OF("{'findNearest':{'vectorProperty':{'name':'v'},'limit':3,"
                                       "'distanceMeasure':'COSINE','distanceResultProperty':'d'}}"),
                              NULL),
                     "SELECT * FIND_NEAREST(v, ?, COSINE)");
}

Test(qry_shape, is_the_same_for_a_later_page_of_a_structured_query)
{
    const qry_query_proto *page =
        QUERY_OF("{'kind':[{'name':'K'}],'startCursor':'AAAA','limit':2,'filter':{"
                 "'compositeFilter':{'op':'AND','filters':[{'propertyFilter':{"
                 "'property':{'name':'a'},'op':'EQUAL','value':{'integerValue':'1'}}}]}}}");
    cr_assert_str_eq(shape_of(page, NULL),
                     shape_of_gql("SELECT * FROM K WHERE a = 'x' LIMIT 10 OFFSET 5"));
}

Test(qry_shape, takes_any_message)
{
    enum { MANY = 100000 };
    qry_query_proto *query = QUERY_OF(
        "{'kind':[{}],'projection':[{}],'order':[{}],'findNearest':{'distanceMeasure':9},'filter':"
        "{'compositeFilter':{'filters':[{},{'propertyFilter':{'op':-1}},{'compositeFilter':{}}]}}"
        "}");
    cr_assert_str_eq(shape_of(query, NULL), "SELECT `` FROM `` WHERE () AND `` (unknown operator) "
                                            "? AND () ORDER BY `` FIND_NEAREST(``, ?, ?)");
    cr_assert_str_eq(shape_of(NULL, sample(&google__datastore__v1__aggregation_query__descriptor,
                                           "{'aggregations':[{},{'sum':{}}]}")),
                     "AGGREGATE (), SUM(``) OVER ()");

    Google__Datastore__V1__CompositeFilter *all = query->filter->composite_filter;
    all->filters = BASE_NEW_ARRAY(&arena, qry_filter *, MANY);
    for (all->n_filters = 0; all->n_filters < MANY; all->n_filters++)
        all->filters[all->n_filters] = query->filter; /* endless, in depth and in width */
    cr_assert_leq(strlen(shape_of(query, NULL)), QRY_SHAPE_BYTES_MAX + 20);
}

static const char *name_of(struct qry_index index)
{
    struct base_buf out = { 0 };
    index.kind = BASE_BYTES_LIT("Order");
    qry_index_put_name(&out, &index);
    return base_buf_keep_str(&arena, &out);
}

Test(qry_shape, names_indexes)
{
    struct qry_index_property both[] = { { BASE_BYTES_LIT("paid by") },
                                         { BASE_BYTES_LIT("created"), true } };
    struct qry_index index = { .properties = both, .property_count = 2, .key_descending = true };
    cr_expect_str_eq(name_of(index), "Order (`paid by`, created DESC)");
    index.key_descending = false;
    cr_expect_str_eq(name_of(index), "Order (`paid by`, created DESC, __key__)");
    index.ancestor = true;
    index.property_count = 1;
    cr_expect_str_eq(name_of(index), "Order (ANCESTOR, `paid by`)");
    cr_expect_str_eq(name_of((struct qry_index){ 0 }), "Order (__key__)");
    cr_expect_str_eq(name_of((struct qry_index){ .ancestor = true, .key_descending = true }),
                     "Order (ANCESTOR, __key__ DESC)");
}
