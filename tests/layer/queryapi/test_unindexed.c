/* A query that lacks its composite index: who gets an answer, what it reads, what happens past the
 * limits, and how the index comes. test_unindexed_model.c checks the results. */
#include "chassis/fault.h"
#include "find/declared.h"
#include "numbers.h"
#include "orders.h"
#include "queryapi/emulator.h"

enum { ORDERS = 2000, CUSTOMERS = 200, LIMIT = 100 };

#define OF_ONE GQL("SELECT * FROM Order WHERE customer = 77 ORDER BY created DESC")
#define OF_ALL GQL("SELECT * FROM Order WHERE state = 0 ORDER BY created DESC")
#define IN_TRANSACTION "'readOptions':{'transaction':'%s'},"
#define RECOMMENDED "recommended index is:\n- kind: Order\n"

static CH_WAITS struct qry_config *start(struct bed *t)
{
    write_orders(t, ORDERS, 1, CUSTOMERS);
    struct qry_config *config = (struct qry_config *)t->server->config;
    config->unindexed_entities = LIMIT;
    config->statistics_every = 0;
    return config;
}

static void is_of_one(const qry_run_query_reply *reply)
{
    cr_assert_eq(reply->batch->n_entity_results, (size_t)ORDERS / CUSTOMERS);
    for (int i = 0; i < ORDERS / CUSTOMERS; i++)
        cr_assert_eq(id_of(reply->batch->entity_results[i]), ORDERS - (i + 1) * CUSTOMERS + 77);
}

static CH_WAITS Strata__Queryapi__V1__ListReply *indexes(struct bed *t)
{
    return bed_call(t, LIST_INDEXES, "{}");
}

static CH_WAITS void await_builds(struct bed *t)
{
    for (int ms = 0; t->server->builds; ms += 10) {
        cr_assert_lt(ms, 10000);
        (void)ch_sleep_until(t->env, ch_in(t->env, 10 * CH_MS));
    }
}

/* The explain metrics of an ad hoc query, as JSON. */
static CH_WAITS const char *explain(struct bed *t, const char *gql, int results)
{
    const qry_run_query_reply *reply = bed_call(
        t, bed_ad_hoc(RUN_QUERY), "{'explainOptions':{'analyze':true}," GQL("%s") "}", gql);
    cr_assert_eq(reply->batch->n_entity_results, (size_t)results, "%s", gql);
    return bed_json(t, reply->explain_metrics);
}

static void has(const char *text, const char *part)
{
    cr_assert(strstr(text, part), "no %s in %s", part, text);
}

/* ---- who gets an answer ---- */

BED_TEST(only_a_setting_or_the_request_allows_it)
{
    struct qry_config *config = start(t);
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, RECOMMENDED, "{" OF_ONE "}");
    is_of_one(bed_call(t, bed_ad_hoc(RUN_QUERY), "{" OF_ONE "}"));
    config->unindexed_queries = true;
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    config->create_indexes = true;
    is_of_one(bed_call(t, bed_ad_hoc(RUN_QUERY), "{" OF_ONE "}"));
    bed_fails(t, bed_ad_hoc(RUN_QUERY), BASE_FAILED_PRECONDITION, RECOMMENDED, "{" OF_ALL "}");
    bed_call(t, RUN_QUERY, "{'explainOptions':{}," OF_ONE "}");
    cr_assert_eq(indexes(t)->n_indexes, 0U);
}

BED_TEST(past_a_limit_the_error_names_it_and_the_index)
{
    struct qry_config *config = start(t);
    config->unindexed_queries = true;
    uint64_t gets = t->store.entity_gets;
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION,
              "more than 100 entities (the setting unindexed-entities): no matching index "
              "found. " RECOMMENDED,
              "{" OF_ALL "}");
    cr_assert_eq(t->store.entity_gets, gets, "the index alone shows that there are too many");
    bed_fails(t, AGGREGATE, BASE_FAILED_PRECONDITION, "unindexed-entities",
              "{" GQL("SELECT SUM(created) FROM Order WHERE state = 0") "}");
    /* The limit is for all conjunctions together. */
    config->unindexed_entities = 2 * ORDERS / CUSTOMERS;
    bed_call(t, RUN_QUERY,
             "{" GQL("SELECT * FROM Order WHERE customer IN ARRAY(1, 2) ORDER BY created") "}");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "unindexed-entities",
              "{" GQL("SELECT * FROM Order WHERE customer IN ARRAY(1, 2, 3) ORDER BY created") "}");
    config->unindexed_entities = ORDERS;
    bed_call(t, RUN_QUERY, "{" OF_ALL "}");
    config->unindexed_bytes = 400000;
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "400000 bytes (the setting unindexed-bytes)",
              "{" OF_ALL "}");
    cr_assert_eq(t->server->memory, 0U);
}

/* ---- what it reads ---- */

/* Like the same query with its index, it takes one request to the txlayer. */
BED_TEST(few_matches_take_one_round_trip)
{
    t->store.plain_answers = true;
    start(t)->unindexed_queries = true;
    bed_call(t, RUN_QUERY, "{" OF_ONE "}");
    struct double_store before = t->store;
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    cr_assert_eq(t->store.scans - before.scans, 1U);
    cr_assert_eq(t->store.gets, before.gets);
    cr_assert_eq(t->store.scanned - before.scanned, (uint64_t)ORDERS / CUSTOMERS);
}

BED_TEST(the_source_with_the_fewest_entities_is_read)
{
    start(t);
    const char *plan =
        explain(t, "SELECT * FROM Order WHERE state = 0 AND created > 1990 ORDER BY created", 10);
    has(plan, "\"indexesUsed\":[{\"properties\":\"(created ASC, __name__ ASC)\",\"query_scope\":"
              "\"Collection group\",\"in_memory\":\"filter and sort\",\"recommended_index\":\"- "
              "kind: Order\\n  properties:\\n  - name: state\\n  - name: created\"}]");
    has(plan, "\"documents_scanned\":\"10\"");
    plan = explain(t, "SELECT __key__ FROM Order WHERE customer = 77 AND created > 1000", 5);
    has(plan, "(customer ASC, __name__ ASC)");
    has(plan, "\"documents_scanned\":\"10\"");
    has(plan, "\"readOperations\":\"10\"");
    /* A composite index narrows the search too. */
    const char *both =
        "SELECT * FROM Order WHERE customer = 1 AND created > 1900 ORDER BY created, "
        "state";
    write_orders(t, ORDERS, 1, 10);
    ((struct qry_config *)t->server->config)->unindexed_entities = 50;
    bed_fails(t, bed_ad_hoc(RUN_QUERY), BASE_FAILED_PRECONDITION, RECOMMENDED, "{" GQL("%s") "}",
              both);
    load_indexes(t, "{kind: Order, properties: [{name: customer}, {name: created}]}");
    has(explain(t, both, 10), "(customer ASC, created ASC, __name__ ASC)");
}

/* Each page reads from its cursor on. */
BED_TEST(a_query_with_a_limit_stops_early)
{
    start(t)->unindexed_queries = true;
    const char *cursor = "";
    for (int page = 0; page < 30; page++) {
        const qry_run_query_reply *reply = bed_call(
            t, RUN_QUERY,
            "{'query':{'kind':[{'name':'Order'}],'limit':10,'startCursor':'%s','filter':{"
            "'propertyFilter':{'property':{'name':'state'},'op':'EQUAL','value':{'integerValue':"
            "'0'}}},'order':[{'property':{'name':'created'},'direction':'DESCENDING'}]}}",
            cursor);
        cr_assert_eq(reply->batch->n_entity_results, 10U);
        cr_assert_eq(id_of(reply->batch->entity_results[0]), ORDERS - 10 * page);
        cursor = bed_base64(t, reply->batch->end_cursor);
    }
    /* All orders have the same first sort value, so all would have to be read. */
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "unindexed-entities",
              "{" GQL("SELECT * FROM Order ORDER BY state, created LIMIT 1") "}");
}

/* ---- transactions ---- */

static CH_WAITS void change_order(struct bed *t, int id, int customer, int created)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'Order',"
             "'id':'%d'}]},'properties':{'customer':{'integerValue':'%d'},'created':{"
             "'integerValue':'%d'}}}}]}",
             id, customer, created);
}

static CH_WAITS enum base_code outcome(struct bed *t, const char *transaction)
{
    static int value;
    struct base_status status;
    commit(t, transaction, "written", ++value, &status);
    return base_status_drop(status);
}

BED_TEST(a_transaction_records_all_that_was_scanned)
{
    static const struct {
        int id, customer, created;
        enum base_code code;
    } changes[] = {
        { 78, 78, 5000, BASE_OK },        /* another customer's order */
        { 77, 77, 5000, BASE_ABORTED },   /* one that was read, but was no result */
        { 9000, 77, 6000, BASE_ABORTED }, /* a new one */
        { 278, 77, 7000, BASE_ABORTED },  /* one that has become this customer's */
    };
    start(t)->unindexed_queries = true;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        const char *transaction = begin(t, "{}");
        bed_call(t, RUN_QUERY,
                 "{" IN_TRANSACTION GQL("SELECT __key__ FROM Order WHERE customer = 77 ORDER BY "
                                        "created DESC LIMIT 1") "}",
                 transaction);
        change_order(t, changes[i].id, changes[i].customer, changes[i].created);
        cr_assert_eq(outcome(t, transaction), changes[i].code, "change %zu", i);
    }
}

/* Clients do not retry a transaction by themselves, and cannot know when a build ends. */
static CH_WAITS void transactions_pass_builds(struct bed *t)
{
    ((struct qry_config *)t->server->config)->create_indexes = true;
    const char *querying = begin(t, "{}"), *other = begin(t, "{}");
    is_of_one(bed_call(t, RUN_QUERY, "{" IN_TRANSACTION OF_ONE "}", querying));
    get(t, other, "a");
    await_builds(t);
    cr_assert(indexes(t)->indexes[0]->ready);
    is_of_one(bed_call(t, RUN_QUERY, "{" IN_TRANSACTION OF_ONE "}", querying));
    cr_assert_eq(outcome(t, querying), BASE_OK);
    cr_assert_eq(outcome(t, other), BASE_OK);
}

BED_TEST(a_new_index_aborts_no_transaction)
{
    start(t);
    transactions_pass_builds(t);
}

BED_TEST(a_new_index_aborts_no_pessimistic_transaction)
{
    start(t);
    make_pessimistic(t);
    transactions_pass_builds(t);
}

/* Only the refused commit tells the transaction's server that the index has become ready. */
BED_TEST(nor_does_an_index_that_another_server_builds)
{
    start(t)->create_indexes = true;
    struct qry_server *first = t->server;
    bed_second(t);
    (void)ch_sleep_until(t->env, ch_in(t->env, CH_S)); /* it has looked for builds */
    t->store.scan_us = 100000;
    bed_call(t, RUN_QUERY, "{" OF_ONE "}");
    t->client = t->second;
    const char *transaction = begin(t, "{}");
    get(t, transaction, "a");
    cr_assert(first->builds, "the build has ended too early");
    await_builds(t);
    uint64_t aborted = t->store.aborted;
    cr_assert_eq(outcome(t, transaction), BASE_OK);
    cr_assert_eq(t->store.aborted, aborted + 1);
    t->client = t->first;
}

BED_TEST(nor_does_an_index_that_another_server_adds)
{
    start(t);
    bed_second(t);
    t->client = t->second;
    const char *transaction = begin(t, "{}");
    get(t, transaction, "a");
    t->client = t->first;
    load_indexes(t, "{kind: Order, properties: [{name: customer}, {name: created}]}");
    t->client = t->second;
    cr_assert_eq(outcome(t, transaction), BASE_OK);
    t->client = t->first;
}

BED_TEST(a_transaction_that_passes_a_new_index_stays_serializable)
{
    start(t);
    const char *stale = begin(t, "{}"), *writing = begin(t, "{}");
    get(t, stale, "a");
    get(t, writing, "b");
    put(t, "a", 1);
    load_indexes(t, "{kind: Order, properties: [{name: customer}, {name: created}]}");
    cr_assert_eq(outcome(t, stale), BASE_ABORTED);
    /* What it writes is in the new index. */
    bed_call(t, COMMIT,
             "{'transaction':'%s','mutations':[{'upsert':{'key':{'path':[{'kind':'Order','id':"
             "'9000'}]},'properties':{'customer':{'integerValue':'77'},'created':{'integerValue':"
             "'9000'}}}}]}",
             writing);
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{" OF_ONE "}");
    cr_assert_eq(id_of(reply->batch->entity_results[0]), 9000);
    /* The range of a deleted index stays empty, although the customer gets an order. */
    const char *reading = begin(t, "{}");
    bed_call(
        t, RUN_QUERY,
        "{" IN_TRANSACTION GQL("SELECT * FROM Order WHERE customer = 500 ORDER BY created") "}",
        reading);
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    change_order(t, 9001, 500, 9001);
    cr_assert_eq(outcome(t, reading), BASE_ABORTED);
}

/* ---- indexes that are made on first use ---- */

BED_TEST(the_index_is_built_behind_the_answer)
{
    start(t)->create_indexes = true;
    t->store.scan_us = 100000;
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    cr_assert(indexes(t)->n_indexes == 1 && !indexes(t)->indexes[0]->ready);
    /* The other direction of the key needs no second index. */
    bed_call(t, RUN_QUERY,
             "{" GQL("SELECT * FROM Order WHERE customer = 1 ORDER BY created DESC, __key__") "}");
    await_builds(t);
    cr_assert(indexes(t)->n_indexes == 1 && indexes(t)->indexes[0]->ready);
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{'explainOptions':{}," OF_ONE "}");
    has(bed_json(t, reply->explain_metrics), "(customer ASC, created DESC, __name__ DESC)");
    /* Each side of an OR may lack its own. */
    bed_call(t, RUN_QUERY,
             "{" GQL("SELECT * FROM Order WHERE a = 1 OR b = 1 ORDER BY created") "}");
    cr_assert_eq(indexes(t)->n_indexes, 3U);
}

/* The server that builds may be about to stop when the next index is added. */
BED_TEST(each_of_many_indexes_is_built_at_once)
{
    put(t, "a", 1);
    ((struct qry_config *)t->server->config)->create_indexes = true;
    t->store.delay_us_max = 2000;
    for (int i = 0; i < 60; i++) {
        bed_call(t, RUN_QUERY, "{" GQL("SELECT * FROM A WHERE p%d = 1 ORDER BY v") "}", i);
        (void)ch_sleep_until(t->env, ch_in(t->env, (ch_time)i / 2 * CH_MS));
        if (i % 2 == 0)
            continue;
        await_builds(t);
        cr_assert(indexes(t)->indexes[i]->ready, "index %d", i);
    }
}

BED_TEST(past_the_limit_it_waits_for_the_build)
{
    start(t)->create_indexes = true;
    const char *transaction = begin(t, "{}");
    bed_fails(t, RUN_QUERY, BASE_ABORTED, "begin it again",
              "{" IN_TRANSACTION GQL("SELECT * FROM Order ORDER BY state, customer") "}",
              transaction);
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{" OF_ALL "}");
    cr_assert_eq(id_of(reply->batch->entity_results[0]), ORDERS);
    cr_assert(indexes(t)->n_indexes == 2 && indexes(t)->indexes[1]->ready);
}

BED_TEST(a_wait_that_is_too_long_names_the_build_and_its_progress)
{
    struct base_status status;
    start(t)->create_indexes = true;
    OK(ch_fault_set(t->server->env, "queryapi.small_pages", "fail"));
    t->store.scan_us = 300000;
    ch_time began = ch_now(t->env);
    bed_send(t, RUN_QUERY, bed_request(t, RUN_QUERY, "{" OF_ALL "}"), &status);
    cr_assert_eq(status.code, BASE_DEADLINE_EXCEEDED);
    cr_assert_lt(ch_now(t->env) - began, QRY_DEADLINE_S * CH_S);
    has(base_status_text(&status), "index 1, Order (state, created DESC), which is being built");
    long done =
        strtol(strstr(base_status_text(&status), "at least ") + strlen("at least "), NULL, 10);
    cr_assert(done > 0 && done < ORDERS, "%s", base_status_text(&status));
    base_status_free(&status);
    bed_fails(t, RUN_QUERY, BASE_DEADLINE_EXCEEDED,
              "index 2, Order (state, customer), which waits for the build of index 1",
              "{" GQL("SELECT * FROM Order ORDER BY state, customer") "}");
}

BED_TEST(the_next_query_hears_of_a_build_that_has_failed)
{
    struct base_buf values = { 0 };
    start(t)->create_indexes = true;
    for (int i = 0; i < 150; i++)
        base_buf_printf(&values, "%s{'integerValue':'%d'}", i ? "," : "", 1000 + i);
    const char *array =
        TEXT("{'arrayValue':{'values':[%s]}}", base_buf_keep_str(&t->arena, &values));
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'Order',"
             "'id':'9000'}]},'properties':{'customer':%s,'created':%s}}}]}",
             array, array);
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    await_builds(t);
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "cannot be built", "{" OF_ONE "}");
    change_order(t, 9000, 0, 0);
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    await_builds(t);
    cr_assert(indexes(t)->n_indexes == 1 && indexes(t)->indexes[0]->ready);
}

BED_TEST(full_disks_do_not_stop_the_answer)
{
    start(t)->create_indexes = true;
    t->store.full = true;
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    cr_assert_eq(indexes(t)->n_indexes, 0U);
    t->store.full = false;
    is_of_one(bed_call(t, RUN_QUERY, "{" OF_ONE "}"));
    cr_assert_eq(indexes(t)->n_indexes, 1U);
}

/* ---- an emulator's index file ---- */

BED_TEST(a_declared_index_serves_wherever_its_copy_lies_in_memory)
{
    struct qry_config *config = start(t);
    struct base_buf yaml = { 0 };
    base_buf_put_str(&yaml, "indexes:\n");
    for (int i = 0; i < 200; i++)
        base_buf_printf(&yaml, "- {kind: K%d, properties: [{name: a}, {name: b}]}\n", i);
    config->emulator_dir = "/emulator";
    OK(ch_dir_make(t->server->env, config->emulator_dir));
    OK(ch_file_write_all(t->server->env, "/emulator/" QRY_DECLARED_INDEXES,
                         base_buf_keep(&t->arena, &yaml)));
    OK(qry_declared_open(t->server));
    for (int i = 0; i < 200; i++) /* Their plans have different sizes. */
        bed_call(t, RUN_QUERY, "{" GQL("SELECT * FROM K%d WHERE a IN ARRAY(%.*s) ORDER BY b") "}",
                 i, 1 + i % 10 * 2, "0,1,2,3,4,5,6,7,8,9");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, RECOMMENDED, "{" OF_ONE "}");
}
