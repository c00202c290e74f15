/* A query of equalities merges built-in indexes until a composite one covers it. Explain and the
 * statistics show what a merge reads, and name that index. test_model.c checks the results. */
#include "numbers.h"
#include "orders.h"
#include "service/query_report.h"

enum { ORDERS = 2000, UNSHIPPED = 10 };

#define WASTEFUL "FROM Order WHERE paid = 1 AND shipped = 0"
#define CHEAP "FROM Order WHERE paid = 1 AND shipped = 1"
#define ANALYZE "'explainOptions':{'analyze':true},"
#define STANZA "- kind: Order\n  properties:\n  - name: paid\n  - name: shipped"

/* Every other order is paid, and nearly all of those are shipped. */
static CH_WAITS void start(struct bed *t)
{
    struct base_buf json = { 0 };
    for (int id = 1; id <= ORDERS; id++) {
        base_buf_printf(&json,
                        "%s{'upsert':{'key':{'path':[{'kind':'Order','id':'%d'}]},'properties':"
                        "{'paid':{'integerValue':'%d'},'shipped':{'integerValue':'%d'}}}}",
                        json.len ? "," : "", id, id % 2 == 0,
                        id % 2 == 0 && id % (ORDERS / UNSHIPPED) > 0);
        if (id % 500 == 0)
            bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
                     base_buf_keep_str(&t->arena, &json));
    }
    ((struct qry_config *)t->server->config)->statistics_every = 0;
}

static CH_WAITS void load(struct bed *t, const char *yaml)
{
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    while (t->server->builds)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
}

struct cost {
    uint64_t requests, rows;
    const char *explained;
};

static CH_WAITS struct cost cost_of(struct bed *t, const char *options, const char *gql)
{
    struct double_store before = t->store;
    const qry_run_query_reply *reply =
        bed_call(t, RUN_QUERY, "{" ANALYZE "%s" GQL("%s LIMIT 10") "}", options, gql);
    uint64_t gets = t->store.gets - before.gets;
    cr_assert_eq(reply->batch->n_entity_results, (size_t)UNSHIPPED);
    return (struct cost){ gets + t->store.scans - before.scans, t->store.scanned - before.scanned,
                          bed_json(t, reply->explain_metrics) };
}

static const Strata__Chassis__V1__ShapeStats *only_shape(struct bed *t)
{
    Strata__Chassis__V1__GetQueryStatsRequest request =
        STRATA__CHASSIS__V1__GET_QUERY_STATS_REQUEST__INIT;
    return ch__query_report(t->server->env, &request, &t->arena)->shapes[0];
}

static void has(const char *text, const char *part)
{
    cr_assert(strstr(text, part), "no %s in %s", part, text);
}

BED_TEST(a_wasteful_merge_shows_its_work_and_names_its_index)
{
    start(t);
    ((struct qry_config *)t->server->config)->create_indexes = true;
    struct cost cost = cost_of(t, "", "SELECT __key__ " WASTEFUL);
    cr_assert_geq(cost.rows, (uint64_t)ORDERS);
    has(cost.explained,
        base_arena_printf(&t->arena, "\"index_entries_scanned\":\"%d\"", (int)cost.rows));
    has(cost.explained, "\"index_entries_billable\":\"20\"");
    has(cost.explained, "\"Collection group\",\"recommended_index\":\"- kind: Order");
    cr_assert(only_shape(t)->rows_read == cost.rows && only_shape(t)->in_memory_calls == 0);

    cost = cost_of(t, "", "SELECT __key__ " CHEAP);
    cr_assert_null(strstr(cost.explained, "recommended_index"));
    cr_assert(base_bytes_eq_str(ch_bytes_of(only_shape(t)->missing), STANZA));
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("MX\0")), 0U, "none is made unasked");

    load(t, "indexes:\n" STANZA);
    has(cost_of(t, "", "SELECT __key__ " WASTEFUL).explained, "\"index_entries_scanned\":\"10\"");
    cr_assert_eq(only_shape(t)->missing.len, 0U);
}

/* The index has descending keys, which makes no difference. */
BED_TEST(with_its_index_a_query_costs_what_it_returns)
{
    t->store.plain_answers = true;
    start(t);
    load(t, "indexes:\n" STANZA "\n    direction: desc");
    cost_of(t, "", "SELECT * " WASTEFUL); /* it caches the definitions */
    struct cost up = cost_of(t, "", "SELECT * " WASTEFUL);
    struct cost down = cost_of(t, "", "SELECT * " WASTEFUL " ORDER BY __key__ DESC");
    cr_assert(up.requests == 1 && up.rows == UNSHIPPED);
    cr_assert(down.requests == 1 && down.rows == UNSHIPPED);
    t->store.looks_max = 100;
    has(bed_json(t, bed_call(t, AGGREGATE, "{" GQL("SELECT COUNT(*) " CHEAP) "}")), "\"990\"");
    cr_assert_eq(t->store.counted, 890U, "only the first page has rows");
}

BED_TEST(a_merge_notices_the_index_of_another_server)
{
    t->store.plain_answers = true;
    start(t);
    cr_assert_eq(cost_of(t, "", "SELECT __key__ " CHEAP).requests, 2U, "one for each index");
    const char *earlier = base_arena_printf(&t->arena, "'readOptions':{'transaction':'%s'},",
                                            begin(t, "{'readOnly':{}}"));
    bed_second(t);
    t->client = t->second;
    load(t, "indexes:\n" STANZA);
    t->client = t->first;
    has(cost_of(t, "", "SELECT __key__ " WASTEFUL).explained, "(paid ASC, shipped ASC, __name__");
    struct cost past = cost_of(t, earlier, "SELECT __key__ " CHEAP);
    has(past.explained, "(paid ASC, __name__");
    cr_assert_eq(past.requests, 2U);
}

/* A scan of a composite index has read less than a merge, but still enough to see a phantom. */
BED_TEST(a_new_match_aborts_a_transaction)
{
    struct base_status status;
    start(t);
    load(t, "indexes:\n" STANZA "\n    direction: desc");
    const char *transaction = begin(t, "{}");
    cost_of(t, base_arena_printf(&t->arena, "'readOptions':{'transaction':'%s'},", transaction),
            "SELECT * " WASTEFUL);
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'Order','"
             "id':'1'}]},"
             "'properties':{'paid':{'integerValue':'1'},'shipped':{'integerValue':'0'}}}}]}");
    commit(t, transaction, "a", 1, &status);
    cr_assert_eq(base_status_drop(status), BASE_ABORTED);
}
