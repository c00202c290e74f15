/* The planner by table: which scans answer a query, and which index is asked for when none do. */
#include "query/plan.h"

#include <ctype.h>
#include <stdio.h>

#include "entity/rows.h"
#include "query/position.h"
#include "sample.h"

#define P(name) "'property':{'name':'" name "'}"
#define EQUAL(name) "{'propertyFilter':{" P(name) ",'op':'EQUAL','value':{'integerValue':'1'}}}"
#define ABOVE(name) \
    "{'propertyFilter':{" P(name) ",'op':'GREATER_THAN','value':{'integerValue':'1'}}}"
#define UNEQUAL(name) \
    "{'propertyFilter':{" P(name) ",'op':'NOT_EQUAL','value':{'integerValue':'1'}}}"
#define IN(name, a, b)                                                          \
    "{'propertyFilter':{" P(                                                    \
        name) ",'op':'IN','value':{'arrayValue':{'values':[{'integerValue':'" a \
              "'},{'integerValue':'" b "'}]}}}}"
#define ANCESTOR             \
    "{'propertyFilter':{" P( \
        "__key__") ",'op':'HAS_ANCESTOR','value':{'keyValue':{'path':[{'kind':'P','id':'1'}]}}}}"
#define AND(filters) "'filter':{'compositeFilter':{'op':'AND','filters':[" filters "]}}"
#define ORDER(orders) "'order':[" orders "]"
#define ASC(name) "{" P(name) "}"
#define DESC(name) "{" P(name) ",'direction':'DESCENDING'}"
#define KIND "'kind':[{'name':'K'}],"

static struct base_status plan(const char *json, const char *yaml, struct qry_query *query,
                               struct qry_plan **out)
{
    struct qry_index missing;
    static const struct qry_scope scope = { { (const uint8_t *)"p", 1 }, { 0, 0 } };
    struct qry_index *indexes;
    size_t count;
    struct base_status status =
        qry_index_parse_yaml(base_bytes_str(yaml), &arena, &indexes, &count);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    for (size_t i = 0; i < count; i++) {
        indexes[i].id = i + 1;
        indexes[i].state = QRY_INDEX_READY;
    }
    status = qry_query_make(&scope, NULL, QUERY_OF(json), NULL, &arena, query);
    return base_failed(status) ? status
                               : qry_plans_make(query, indexes, count, 0, &arena, out, &missing);
}

static const struct {
    const char *query;
    const char *indexes;
    size_t scans;
    bool reverse;
    char space;
    size_t parts; /* conjunctions; 0: 1 */
} plans[] = {
    { "{}", "", 1, false, 'E' },
    { "{'kind':[{'name':'K'}]}", "", 1, false, 'K' },
    { "{" KIND ORDER(DESC("__key__")) "}", "", 1, true, 'K' },
    { "{" KIND AND(ANCESTOR) "}", "", 1, false, 'K' },
    { "{" AND(ANCESTOR) "}", "", 1, false, 'E' },
    { "{" KIND AND(EQUAL("a")) "}", "", 1, false, 'P' },
    { "{" KIND AND(EQUAL("a") "," EQUAL("b") "," ANCESTOR) "}", "", 2, false, 'P' },
    { "{" KIND AND(EQUAL("a")) "," ORDER(ASC("a")) "}", "", 1, false, 'P' },
    { "{" KIND AND(ABOVE("a")) "}", "", 1, false, 'P' },
    { "{" KIND ORDER(ASC("a")) "}", "", 1, false, 'P' },
    { "{" KIND AND(ABOVE("a")) "," ORDER(DESC("a")) "}", "", 1, true, 'P' },
    { "{" KIND AND(EQUAL("a")) "," ORDER(DESC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b, direction: desc}]}]", 1, false, 'C' },
    { "{" KIND AND(EQUAL("a")) "," ORDER(ASC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b, direction: desc}]}]", 1, true, 'C' },
    { "{" KIND AND(EQUAL("a") "," EQUAL("c")) "," ORDER(ASC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b}]}, {kind: K, properties: [{name: c}, "
      "{name: b}]}]",
      2, false, 'C' },
    { "{" KIND AND(EQUAL("a") "," EQUAL("c")) "," ORDER(ASC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b}]}, {kind: K, properties: [{name: c}, "
      "{name: a}, {name: b}]}]",
      1, false, 'C' },
    { "{" KIND AND(EQUAL("a") "," ANCESTOR) "," ORDER(ASC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b}]}, {kind: K, ancestor: yes, "
      "properties: [{name: b}]}]",
      2, false, 'C' },
    { "{" KIND ORDER(ASC("a") "," DESC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b, direction: desc}]}]", 1, false, 'C' },
    { "{" KIND AND(IN("a", "1", "2")) "}", "", 1, false, 'P', 2 },
    { "{" KIND AND(IN("a", "1", "1")) "}", "", 1, false, 'P', 1 },
    { "{" KIND AND(IN("a", "1", "2") "," IN("b", "1", "2")) "}", "", 2, false, 'P', 4 },
    { "{" KIND AND(UNEQUAL("a")) "}", "", 1, false, 'P' },
    { "{" KIND AND(ABOVE("a") "," ABOVE("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b}]}]", 1, false, 'C' },
    { "{" KIND "'projection':[{" P("a") "}]}", "", 1, false, 'P' },
    { "{" KIND "'projection':[{" P("a") "},{" P("b") "}]}",
      "indexes: [{kind: K, properties: [{name: b, direction: desc}, {name: a}]}]", 1, false, 'C' },
};

Test(plan, scans)
{
    for (size_t i = 0; i < sizeof(plans) / sizeof(plans[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        struct base_status status = plan(plans[i].query, plans[i].indexes, &query, &out);
        cr_assert(!base_failed(status), "%s: %s", plans[i].query, base_status_text(&status));
        cr_assert_eq(query.conjunction_count, plans[i].parts ? plans[i].parts : 1, "%s",
                     plans[i].query);
        cr_assert_eq(out->scan_count, plans[i].scans, "%s", plans[i].query);
        cr_assert_eq(out->reverse, plans[i].reverse, "%s", plans[i].query);
        cr_assert_eq((char)out->scans[0].prefix.data[0], plans[i].space, "%s", plans[i].query);
    }
}

static const struct {
    const char *query, *indexes, *stanza;
} gaps[] = {
    { "{" KIND AND(EQUAL("a")) "," ORDER(DESC("b")) "}", "",
      "- kind: K\n  properties:\n  - name: a\n  - name: b\n    direction: desc" },
    { "{" KIND AND(EQUAL("b") "," EQUAL("a") "," ABOVE("c")) "}", "",
      "- kind: K\n  properties:\n  - name: a\n  - name: b\n  - name: c" },
    { "{" KIND AND(ANCESTOR "," ABOVE("a")) "}", "",
      "- kind: K\n  ancestor: yes\n  properties:\n  - name: a" },
    { "{" KIND ORDER(ASC("a") "," ASC("b")) "}",
      "indexes: [{kind: K, properties: [{name: a}, {name: b, direction: desc}]}]",
      "- kind: K\n  properties:\n  - name: a\n  - name: b" },
    { "{" KIND AND(EQUAL("a")) "," ORDER(ASC("b") "," DESC("__key__")) "}", "",
      "- kind: K\n  properties:\n  - name: a\n  - name: b\n  - name: __key__\n    direction: "
      "desc" },
    { "{" KIND AND(EQUAL("a")) "," ORDER(DESC("b") "," ASC("__key__")) "}", "",
      "- kind: K\n  properties:\n  - name: a\n  - name: b\n    direction: desc" },
};

/* What is missing is told as one stanza of index.yaml, and that stanza is enough. */
Test(plan, recommended)
{
    for (size_t i = 0; i < sizeof(gaps) / sizeof(gaps[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        const char *wanted = base_arena_printf(
            &arena, "no matching index found. recommended index is:\n%s", gaps[i].stanza);
        struct base_status status = plan(gaps[i].query, gaps[i].indexes, &query, &out);
        cr_assert_eq(status.code, BASE_FAILED_PRECONDITION);
        cr_assert_str_eq(base_status_text(&status), wanted);
        base_status_free(&status);
        status = plan(gaps[i].query, base_arena_printf(&arena, "indexes:\n%s\n", gaps[i].stanza),
                      &query, &out);
        cr_assert(!base_failed(status), "%s: %s", gaps[i].query, base_status_text(&status));
    }
}

#define A_B_DESC "{kind: K, properties: [{name: a}, {name: b, direction: desc}"
#define IMPLIED_KEY A_B_DESC "]}"
#define ASCENDING_KEY A_B_DESC ", {name: __key__}]}"

/* Either form of an index serves both directions of the key. The form that needs no reversal of
 * ties is preferred. */
Test(plan, directions_of_the_key)
{
    static const char by_key[] =
        "{" KIND AND(EQUAL("a")) "," ORDER(DESC("b") "," ASC("__key__")) "}",
                      implied[] = "{" KIND AND(EQUAL("a")) "," ORDER(DESC("b")) "}",
                      single[] = "{" KIND ORDER(DESC("b") "," ASC("__key__")) "}";
    static const struct {
        const char *query, *indexes;
        bool reverses_ties;
    } cases[] = {
        { by_key, "indexes: [" IMPLIED_KEY "]", true },
        { by_key, "indexes: [" IMPLIED_KEY ", " ASCENDING_KEY "]", false },
        { implied, "indexes: [" ASCENDING_KEY "]", true },
        { implied, "indexes: [" ASCENDING_KEY ", " IMPLIED_KEY "]", false },
        { single, "", true },
        { single, "indexes: [{kind: K, properties: [{name: b, direction: desc}, {name: __key__}]}]",
          false },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        struct base_status status = plan(cases[i].query, cases[i].indexes, &query, &out);
        cr_assert(!base_failed(status), "case %zu: %s", i, base_status_text(&status));
        cr_assert_eq(out->scans->reverses_ties, cases[i].reverses_ties, "case %zu", i);
        cr_assert_eq(query.key_descending, cases[i].query == implied, "case %zu", i);
    }
}

/* A page of the txlayer can end at any bound, such as the beginning of a row's key. If the bound
 * is taken for a rank, a cursor with that rank must lead back to it, or results come twice. */
Test(plan, a_bound_has_a_rank_only_if_it_is_a_whole_suffix)
{
    static const char *const queries[] = {
        "{" KIND ORDER(ASC("b") "," ASC("__key__")) "}",
        "{" KIND ORDER(ASC("b") "," DESC("__key__")) "}",
        "{" KIND ORDER(DESC("b") "," ASC("__key__")) "}",
        "{" KIND ORDER(DESC("b") "," DESC("__key__")) "}",
    };
    struct base_buf buffer = { 0 };
    qry_put_path(&buffer, KEY_OF("{'path':[{'kind':'P','id':'1'},{'kind':'K','id':'2'}]}"));
    struct base_bytes path = base_buf_keep(&arena, &buffer);
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        size_t named = 0;
        cr_assert_eq(base_status_drop(plan(queries[i], "", &query, &out)), BASE_OK);
        qry_put_value(&buffer, VALUE_OF("{'integerValue':'1'}"));
        qry_rank_put_path(&buffer, path, out->path_flipped);
        struct base_bytes suffix = base_buf_keep(&arena, &buffer);
        for (size_t len = 0; len <= suffix.len; len++) {
            struct base_bytes bound = base_bytes(suffix.data, len), its_path;
            bool has_rank = qry_rank_of(out, bound, &buffer);
            struct qry_cursor place = { .side = QRY_AFTER, .rank = base_buf_keep(&arena, &buffer) };
            struct qry_edge edge = { 0 };
            if (!has_rank || !qry_rank_take(&query, place.rank, &arena, NULL, &its_path))
                continue;
            qry_edge_of(out, &place, &edge);
            cr_assert(base_bytes_eq(base_buf_keep(&arena, &edge.suffix), bound), "%zu bytes of %s",
                      len, queries[i]);
            named++;
        }
        cr_assert_eq(named, out->path_flipped ? 1u : 2u, "%s", queries[i]);
    }
}

/* Otherwise the order of a query's results would change when such an index is finally removed. */
Test(plan, an_index_that_cannot_serve_does_not_choose_free_orders)
{
    static const struct qry_scope scope = { .project = BASE_BYTES_LIT("p") };
    static const char yaml[] =
        "indexes: [{kind: K, properties: [{name: c}, {name: b}, {name: __key__, direction: desc}]},"
        "{kind: K, properties: [{name: a}, {name: b, direction: desc}, {name: __key__}]}]";
    static const char json[] = "{" KIND AND(EQUAL("a")) ",'projection':[{" P("b") "}]}";
    struct qry_index *indexes, missing;
    size_t count;
    cr_assert_eq(
        base_status_drop(qry_index_parse_yaml(base_bytes_str(yaml), &arena, &indexes, &count)),
        BASE_OK);
    indexes[0].state = QRY_INDEX_DELETING;
    indexes[1].state = QRY_INDEX_READY;
    for (size_t removed = 0; removed < 2; removed++) {
        struct qry_query query;
        struct qry_plan *out;
        struct base_status status =
            qry_query_make(&scope, NULL, QUERY_OF(json), NULL, &arena, &query);
        cr_assert(!base_failed(status), "%s", base_status_text(&status));
        status =
            qry_plans_make(&query, indexes + removed, count - removed, 0, &arena, &out, &missing);
        cr_assert(!base_failed(status), "%s", base_status_text(&status));
        cr_assert(query.orders[0].descending && !query.key_descending, "%zu removed", removed);
    }
}

/* "ab -c", where a is an ascending property, A a descending one, and - the ancestor. */
static const char *yaml_of(const char *indexes)
{
    struct base_buf yaml = { 0 };
    base_buf_put_str(&yaml, "indexes:\n");
    for (const char *at = indexes; *at; at++) {
        if (at == indexes || at[-1] == ' ')
            base_buf_printf(&yaml, "- kind: K\n  ancestor: %s\n  properties:\n",
                            *at == '-' ? "yes" : "no");
        if (isalpha(*at))
            base_buf_printf(&yaml, "  - {name: %c, direction: %s}\n", tolower(*at),
                            isupper(*at) ? "desc" : "asc");
    }
    return base_buf_keep_str(&arena, &yaml);
}

#define A_B EQUAL("a") "," EQUAL("b")
#define A_B_C A_B "," EQUAL("c")
#define BY_Z "," ORDER(ASC("z"))

Test(plan, the_fewest_and_narrowest_indexes)
{
    static const struct {
        const char *query, *indexes;
        const char *scans; /* each index's number, from 1; 0: a built-in one */
        bool has_better;
    } cases[] = {
        { AND(A_B), "ba", "1" },
        { AND(A_B), "aB", "1" },
        { AND(A_B), "aB Ab", "2" },
        { AND(A_B), "abc -ab aa", "00", true },
        { AND(A_B "," ANCESTOR), "ab", "1" },
        { AND(A_B "," ANCESTOR), "-a -ab", "2" },
        { AND(A_B_C), "bc", "01", true },
        { AND(A_B_C), "ab bc", "12", true },
        { AND(A_B_C), "ab bc cba", "3" },
        { AND(A_B_C "," EQUAL("d")), "ac ab cd", "23", true },
        { AND(A_B "," IN("a", "2", "2")), "ab", "11" },
        { AND(A_B "," IN("a", "2", "2")), "ab aba", "2" },
        { AND(IN("a", "1", "2") "," EQUAL("b")) "," ORDER(DESC("a")), "ab", "1" },
        { AND(A_B) BY_Z, "az bz abZ", "3" },
        { AND(A_B_C) BY_Z, "abz cz bcz", "13", true },
        { AND(A_B "," ANCESTOR) BY_Z, "abz -z -az", "13", true },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        char scans[8] = "";
        struct base_status status = plan(base_arena_printf(&arena, "{" KIND "%s}", cases[i].query),
                                         yaml_of(cases[i].indexes), &query, &out);
        cr_assert(!base_failed(status), "case %zu: %s", i, base_status_text(&status));
        for (size_t k = 0; k < out->scan_count; k++)
            scans[k] = (char)('0' + (out->scans[k].index ? out->scans[k].index->id : 0));
        cr_assert_str_eq(scans, cases[i].scans, "case %zu: %s", i, scans);
        cr_assert_eq(qry_plan_better_index(out, &arena) != NULL, cases[i].has_better, "case %zu",
                     i);
    }
}

/* There are too many covers to try them all. Built-in indexes answer this query, so it must not be
 * refused. */
Test(plan, the_search_for_a_cover_is_bounded)
{
    enum { EQUALITIES = 95 };
    struct base_buf yaml = { 0 }, json = { 0 };
    struct qry_query query;
    struct qry_plan *out;
    base_buf_put_str(&yaml, "indexes:\n");
    for (int i = 0; i < QRY_INDEXES_MAX; i++)
        base_buf_printf(&yaml, "- {kind: K, properties: [{name: e%d}, {name: e%d}, {name: e%d}]}\n",
                        i % EQUALITIES, i * 7 % 89, i * 11 % 83);
    base_buf_put_str(&json, "{" KIND "'filter':{'compositeFilter':{'op':'AND','filters':[");
    for (int i = 0; i < EQUALITIES; i++)
        base_buf_printf(&json, EQUAL("e%d") ",", i);
    base_buf_put_str(&json, IN("z", "1", "2") "]}}}");
    cr_assert_eq(base_status_drop(plan(base_buf_keep_str(&arena, &json),
                                       base_buf_keep_str(&arena, &yaml), &query, &out)),
                 BASE_OK);
    cr_assert_lt(out->scan_count, (size_t)EQUALITIES);
}

/* An index that became ready after the snapshot is not complete in it. */
Test(plan, snapshots_before_an_index)
{
    struct qry_index_property properties[] = { { BASE_BYTES_LIT("a"), false },
                                               { BASE_BYTES_LIT("b"), false } };
    struct qry_index index = { .id = 1,
                               .kind = BASE_BYTES_LIT("K"),
                               .properties = properties,
                               .property_count = 2,
                               .state = QRY_INDEX_READY,
                               .since = 100 };
    static const struct qry_scope scope = { { (const uint8_t *)"p", 1 }, { 0, 0 } };
    static const struct {
        uint64_t at;
        enum base_code code;
    } snapshots[] = { { 99, BASE_FAILED_PRECONDITION }, { 100, BASE_OK }, { 0, BASE_OK } };
    struct qry_query query;
    struct qry_plan *out;
    struct qry_index missing;
    struct base_status status =
        qry_query_make(&scope, NULL, QUERY_OF("{" KIND AND(EQUAL("a")) "," ORDER(ASC("b")) "}"),
                       NULL, &arena, &query);
    cr_assert(!base_failed(status));
    for (size_t i = 0; i < sizeof(snapshots) / sizeof(snapshots[0]); i++)
        cr_assert_eq(base_status_drop(qry_plans_make(&query, &index, 1, snapshots[i].at, &arena,
                                                     &out, &missing)),
                     snapshots[i].code);
}

static const struct {
    const char *query, *text;
} refused[] = {
    { "{" KIND AND(ABOVE("a")) "," ORDER(ASC("__key__")) "}",
      "must come before the one on __key__" },
    { "{" KIND AND(EQUAL("a")) ",'projection':[{" P("a") "}]}", "with an equality filter" },
    { "{" KIND "'projection':[{" P("a") "},{" P("a") "}]}", "multiple times" },
    { "{" KIND ORDER(ASC("b")) ",'distinctOn':[{'name':'a'}]}", "must come first" },
    { "{'distinctOn':[{'name':'a'}]}", "kind is required" },
    { "{" KIND AND(UNEQUAL("a") "," UNEQUAL("b")) "}", "Only a single 'NOT_EQUAL'" },
    { "{" KIND AND(IN("a", "1", "2") "," IN("b", "1", "2") "," IN("c", "1", "2") "," IN(
          "d", "1", "2") "," IN("e", "1", "2")) "}",
      "Result had 32 disjunctions which is more than the maximum of 30" },
    { "{" KIND AND("{'propertyFilter':{" P("a") ",'op':'IN','value':{'arrayValue':{}}}}") "}",
      "non-empty" },
    { "{" KIND AND("{'propertyFilter':{" P("a") ",'op':'IN','value':{'nullValue':null}}}") "}",
      "requires an array" },
    { "{" KIND AND(
          "{'propertyFilter':{" P("a") ",'op':'HAS_ANCESTOR','value':{'nullValue':null}}}") "}",
      "HAS_ANCESTOR" },
    { "{" KIND AND(
          "{'propertyFilter':{" P("__key__") ",'op':'EQUAL','value':{'nullValue':null}}}") "}",
      "__key__ filter value must be a key" },
};

Test(plan, refusals_name_the_culprit)
{
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        struct qry_query query;
        struct qry_plan *out;
        struct base_status status = plan(refused[i].query, "", &query, &out);
        cr_assert(base_failed(status) && strstr(base_status_text(&status), refused[i].text),
                  "%s: %s", refused[i].query, base_status_text(&status));
        base_status_free(&status);
    }
}

/* A list that is longer than any index is refused before it is searched for each of its members. */
Test(plan, long_lists_are_refused)
{
    static const struct {
        const char *list, *error;
    } lists[] = {
        { "order", "at most 100 sort orders. It has 101." },
        { "projection", "at most 100 projected properties" },
        { "distinctOn", "at most 100 distinct_on properties" },
    };
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        struct base_buf json = { 0 };
        struct qry_query query;
        struct qry_plan *plans;
        base_buf_printf(&json, "{" KIND "'%s':[", lists[i].list);
        for (int n = 0; n <= QRY_INDEX_PROPERTIES_MAX; n++) {
            char element[64];
            snprintf(element, sizeof(element),
                     i == 2 ? "{'name':'p%d'}" : "{'property':{'name':'p%d'}}", n);
            base_buf_printf(&json, "%s%s", n ? "," : "", element);
        }
        base_buf_put(&json, "]}", 3);
        struct base_status status = plan((char *)json.data, "", &query, &plans);
        cr_assert(strstr(base_status_text(&status), lists[i].error), "%s",
                  base_status_text(&status));
        base_status_free(&status);
        base_buf_free(&json);
    }
}

/* A database full of indexes that each cover one equality and end in the same two properties, in
 * either sequence. Each sequence must be planned once, not once for each of its indexes: a single
 * query could else keep a server busy for minutes. */
Test(plan, each_sequence_of_free_orders_is_planned_once)
{
    struct base_buf yaml = { 0 }, json = { 0 };
    base_buf_put_str(&yaml, "indexes:\n");
    base_buf_put_str(&json, "{" KIND "'projection':[{" P("y") "},{" P(
                                "z") "}],'filter':{'compositeFilter':{'op':'AND','filters':[");
    for (int i = 0; i < QRY_INDEXES_MAX / 2; i++)
        for (int turned = 0; turned < 2; turned++)
            base_buf_printf(&yaml,
                            "- {kind: K, properties: [{name: e%d}, {name: %s}, {name: %s}]}\n", i,
                            turned ? "z" : "y", turned ? "y" : "z");
    for (int i = 0; i < 95; i++)
        base_buf_printf(&json,
                        "{'propertyFilter':{'property':{'name':'e%d'},'op':'EQUAL','value':{"
                        "'integerValue':'1'}}},",
                        i);
    base_buf_put_str(&json, EQUAL("without") "]}}}");
    base_buf_put_u8(&yaml, 0);
    base_buf_put_u8(&json, 0);
    struct qry_query query;
    struct qry_plan *plans;
    struct base_status status = plan((char *)json.data, (char *)yaml.data, &query, &plans);
    cr_assert_eq(status.code, BASE_FAILED_PRECONDITION, "%s", base_status_text(&status));
    cr_assert_lt(arena.bytes, 16u << 20);
    base_status_free(&status);
    base_buf_free(&yaml);
    base_buf_free(&json);
}
