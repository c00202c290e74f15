/* GQL text from anywhere: it is refused with a reason, or becomes a query that can be planned. */
#include "base/codec.h"
#include "plans.h"
#include "query/gql.h"

static const char *const samples[] = {
    "SELECT * FROM K WHERE a = 1 AND b > @v ORDER BY b DESC, a LIMIT 10 OFFSET 5",
    "SELECT DISTINCT ON (a, b) a, b, c FROM K WHERE c IN ARRAY(1, 2.5, 'x', TRUE, NULL)",
    "SELECT __key__ FROM K WHERE __key__ HAS ANCESTOR KEY(NAMESPACE('n'), P, 5, K, 'name')",
    "SELECT COUNT(*) AS n, SUM(a), AVG(`b c`) FROM K WHERE (a = 1 OR b != 'it''s')",
    "AGGREGATE COUNT_UP_TO(5), SUM(a) OVER (SELECT * FROM K WHERE 5 < a AND tags CONTAINS \"x\")",
    "SELECT a, b FROM K WHERE a NOT IN ARRAY(BLOB('YQ'), DATETIME('2020-01-01T00:00:00Z'))",
    "SELECT * FROM K WHERE a IS NULL LIMIT FIRST(3, @c) OFFSET @c + 5",
    NULL
};
static const char *const pieces[] = {
    "(",         ")",        ",",         "a = # OR ",   "a# = 1 AND ", "(a = 1 AND ",
    "'x', ",     "''",       "ARRAY(",    "KEY(K, #), ", "#, ",         "a#, ",
    "`",         "\"",       "\\",        "@v ",         "@1 ",         "@99999999999999999999 ",
    "a NOT ",    "IS NULL ", "LIMIT ",    "OFFSET ",     "-1e999 ",     "9223372036854775808 ",
    "KEY(P, ",   "TRUE ",    "null(",     "FROM K ",     "AS n ",       "DATETIME(",
    "BLOB('a')", "SELECT ",  "DISTINCT ", "COUNT(*), ",  "\n",          "\xc3\xa9 ",
    "!= ",       "HAS ",     "@c ",       "K, 'x', ",    NULL
};

static bool parse(struct base_bytes text)
{
    typedef Google__Datastore__V1__GqlQueryParameter parameter;
    typedef Google__Datastore__V1__GqlQuery__NamedBindingsEntry binding;
    struct base_arena arena = { 0 };
    qry_gql gql = GOOGLE__DATASTORE__V1__GQL_QUERY__INIT;
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;
    parameter v = GOOGLE__DATASTORE__V1__GQL_QUERY_PARAMETER__INIT, c = v, *positional[] = { &v };
    binding named[2] = { GOOGLE__DATASTORE__V1__GQL_QUERY__NAMED_BINDINGS_ENTRY__INIT,
                         GOOGLE__DATASTORE__V1__GQL_QUERY__NAMED_BINDINGS_ENTRY__INIT },
            *both[] = { &named[0], &named[1] };
    qry_query_proto *query;
    qry_aggregation *aggregation;
    value.value_type_case = GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_INTEGER_VALUE;
    value.integer_value = 7;
    v.parameter_type_case = GOOGLE__DATASTORE__V1__GQL_QUERY_PARAMETER__PARAMETER_TYPE_VALUE;
    v.value = &value;
    c.parameter_type_case = GOOGLE__DATASTORE__V1__GQL_QUERY_PARAMETER__PARAMETER_TYPE_CURSOR;
    c.cursor = ch_data_str("C\x02 no cursor");
    named[0].key = ch_data_str("v");
    named[0].value = &v;
    named[1].key = ch_data_str("c");
    named[1].value = &c;
    gql.query_string = ch_data_of(text);
    gql.allow_literals = true;
    gql.named_bindings = both;
    gql.n_named_bindings = 2;
    gql.positional_bindings = positional;
    gql.n_positional_bindings = base_hash(text.data, text.len, 0) % 8 == 0;
    bool accepted = !refused(qry_gql_parse(&gql, NULL, &arena, &query, &aggregation));
    if (accepted)
        accepted = plan_query(query ? query : aggregation->nested_query, &arena);
    fuzz_check_arena(&arena, text.len);
    base_arena_free(&arena);
    return accepted;
}

static bool one_round(void)
{
    return fuzz_try_text(samples, pieces, parse);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
