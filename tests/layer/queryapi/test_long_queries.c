/* Queries that take longer than a call may: each batch ends well before the deadline, and tells how
 * far it has come. */

#include "bed.h"
#include "chassis/fault.h"

enum { TASKS = 4000, CALL_S = 20 };

/* Entities 1 to TASKS, in commits of a hundred; a and b are each 1 in every second of them, both in
 * the last alone. `op` may delete. */
static CH_WAITS void write_all(struct bed *t, const char *op, int from, int to)
{
    for (int i = from; i <= to;) {
        struct base_buf out = { 0 };
        for (int end = i + 100; i < end && i <= to; i++) {
            bool delete = strcmp(op, "delete") == 0;
            base_buf_printf(&out, "%s{'%s':", out.len ? "," : "", op);
            base_buf_printf(&out,
                            delete ? "{'path':[{'kind':'T','id':'%d'}]}}"
                                   : "{'key':{'path':[{'kind':'T','id':'%d'}]},",
                            i);
            if (!delete)
                base_buf_printf(&out,
                                "'properties':{'a':{'integerValue':'%d'},'b':{'integerValue':'"
                                "%d'}}}}",
                                i == TASKS || i % 2, i == TASKS || !(i % 2));
        }
        base_buf_put_u8(&out, 0);
        bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}", (char *)out.data);
        base_buf_free(&out);
    }
}

/* Runs a query to its end as clients do. Returns the results; *batches counts the calls. */
static CH_WAITS int run(struct bed *t, const char *query, int *batches)
{
    const char *cursor = "";
    int found = 0;
    *batches = 0;
    for (bool more = true; more; ++*batches) {
        qry_run_query_request *request =
            bed_request(t, RUN_QUERY, "{'query':{%s,'startCursor':'%s'}}", query, cursor);
        struct ch_call_options options = { .deadline = ch_in(t->env, CALL_S * CH_S) };
        ch_time begun = ch_now(t->env);
        void *message = NULL;
        struct base_status status =
            ch_client_call(t->client, qry_method_of(&qry_methods[RUN_QUERY]), request, &options,
                           &t->arena, &message);
        cr_assert(!base_failed(status), "%s", base_status_text(&status));
        cr_assert_lt(ch_now(t->env) - begun, CALL_S / 2 * CH_S);
        qry_batch *batch = ((qry_run_query_reply *)message)->batch;
        found += (int)batch->n_entity_results;
        cursor = bed_base64(t, batch->end_cursor);
        more = batch->more_results ==
               GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED;
    }
    return found;
}

/* The first result lies behind thousands that were deleted. */
BED_TEST(behind_deleted_rows)
{
    int batches;
    write_all(t, "insert", 1, TASKS);
    write_all(t, "delete", 1, TASKS - 1);
    t->store.looks_max = 200;
    t->store.scan_us = 1000000;
    cr_assert_eq(run(t, "'kind':[{'name':'T'}],'limit':1", &batches), 1);
    cr_assert_gt(batches, 2);
    cr_assert_eq(run(t,
                     "'kind':[{'name':'T'}],'order':[{'property':{'name':'a'},'direction':'"
                     "DESCENDING'}]",
                     &batches),
                 1);
    cr_assert_gt(batches, 2);
}

#define IS(property)                                                                              \
    "{'propertyFilter':{'property':{'name':'" property "'},'op':'EQUAL','value':{'integerValue':" \
    "'1'}}}"

/* Two conditions that thousands satisfy, but only one both, the last. */
BED_TEST(join_with_few_matches)
{
    int batches;
    write_all(t, "insert", 1, TASKS);
    t->store.scan_us = 2000000;
    cr_assert_eq(run(t,
                     "'kind':[{'name':'T'}],'filter':{'compositeFilter':{'op':'AND','filters':[" IS(
                         "a") "," IS("b") "]}}",
                     &batches),
                 1);
    cr_assert_gt(batches, 2);
}

/* Each page ends with a jump to the next value of `a`. A batch must still end in time. */
BED_TEST(a_scan_that_only_jumps_can_pause)
{
    for (int id = 1; id <= 50; id++)
        bed_call(
            t, COMMIT,
            "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'T','id':'%"
            "d'}]},'properties':{'a':{'integerValue':'%d'},'b':{'integerValue':'0'}}}}]}",
            id, id);
    bed_call(
        t, LOAD_INDEXES, "{'yaml':'%s'}",
        bed_base64(t, ch_data_str("indexes: [{kind: T, properties: [{name: a}, {name: b}]}]")));
    t->store.looks_max = 1;
    t->store.scan_us = 1000000;
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY,
                                                "{'gqlQuery':{'allowLiterals':true,'queryString':'"
                                                "SELECT * FROM T WHERE a > 0 AND b > 0'}}");
    cr_assert_eq(reply->batch->more_results, MORE(NOT_FINISHED));
}

/* A count has no cursor: it says, in time, that it cannot be done in the time it has. */
BED_TEST(count_out_of_time)
{
    struct base_status status;
    write_all(t, "insert", 1, TASKS);
    t->store.looks_max = 100;
    t->store.scan_us = 1000000;
    struct ch_call_options options = { .deadline = ch_in(t->env, CALL_S * CH_S), .no_retry = true };
    void *reply;
    status = ch_client_call(t->client, qry_method_of(&qry_methods[AGGREGATE]),
                            bed_request(t, AGGREGATE,
                                        "{'aggregationQuery':{'aggregations':[{'count':{}}],'"
                                        "nestedQuery':{'kind':[{'name':'T'}]}}}"),
                            &options, &t->arena, &reply);
    cr_assert(status.code == BASE_DEADLINE_EXCEEDED && strstr(base_status_text(&status), "up_to"),
              "%s", base_status_text(&status));
    base_status_free(&status);
}

static CH_WAITS qry_aggregate_reply *count(struct bed *t, const char *options, const char *gql,
                                           int64_t wanted)
{
    qry_aggregate_reply *reply = bed_call(
        t, AGGREGATE, "{%s'gqlQuery':{'allowLiterals':true,'queryString':'%s'}}", options, gql);
    const qry_value *got = reply->batch->aggregation_results[0]->aggregate_properties[0]->value;
    cr_assert_eq(got->integer_value, wanted, "%s: %s", gql, bed_json(t, got));
    return reply;
}

/* No row travels for a count, but the rows are billed, and a transaction has read their range. */
BED_TEST(a_count_fetches_no_rows)
{
    write_all(t, "insert", 1, TASKS);
    t->store.scanned = 0;
    count(t, "", "SELECT COUNT_UP_TO(10) FROM T", 10);
    cr_assert(t->store.counted == 10 && t->store.bulk_rows == 0);
    const char *explained = bed_json(t, count(t, "'explainOptions':{'analyze':true},",
                                              "SELECT COUNT(*) FROM T WHERE a = 1", TASKS / 2 + 1));
    cr_assert(strstr(explained, "\"index_entries_scanned\":\"2001\""), "%s", explained);
    qry_aggregate_reply *reply =
        count(t, "'readOptions':{'newTransaction':{}},", "SELECT COUNT(*) FROM T", TASKS);
    cr_assert(t->store.scanned < 10 && t->store.bulk_rows > TASKS / 2);
    write_all(t, "insert", TASKS + 1, TASKS + 1);
    bed_fails(t, COMMIT, BASE_ABORTED, "",
              "{'mode':'TRANSACTIONAL','transaction':'%s','mutations':[{'upsert':{'key':{'path':[{'"
              "kind':'a','id':'1'}]}}}]}",
              bed_base64(t, reply->transaction));
}

/* A bulk page may end with the key of the next live row. Only one index of a join has that row, so
 * it is no match. */
BED_TEST(a_join_counts_only_matches_across_bulk_pages)
{
    write_all(t, "insert", 1, TASKS);
    OK(ch_fault_set(t->server->env, "queryapi.small_pages", "fail"));
    count(t, "", "SELECT COUNT(*) FROM T WHERE a = 1 AND b = 1", 1);
    count(t, "", "SELECT SUM(a) FROM T WHERE a = 1 AND b = 1", 1);
    count(t, "", "SELECT COUNT(*) FROM T WHERE a = 0 AND b = 0", 0);
    cr_assert_gt(t->store.bulk_rows, (uint64_t)TASKS);
}

/* The statistics lie between the kinds T and a. */
BED_TEST(a_count_of_all_kinds_leaves_out_statistics)
{
    write_all(t, "insert", 1, 5);
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'a','id':'"
             "1'}]}}}]}");
    while (double_count(&t->store, "p/", BASE_BYTES_LIT("E")) == 6)
        ch_sleep_until(t->env, ch_in(t->env, 60 * CH_S));
    count(t, "", "SELECT COUNT(*)", 6);
}

/* Only a query that goes on through a whole kind gets large batches, and bypasses the caches. */
BED_TEST(batches_of_a_long_walk)
{
    t->store.plain_answers = true;
    int batches;
    write_all(t, "insert", 1, TASKS);
    cr_assert_eq(run(t, "'kind':[{'name':'T'}],'filter':" IS("a"), &batches), TASKS / 2 + 1);
    cr_assert(batches == 7 && t->store.bulk_rows == 0);
    t->store.entity_gets = 0;
    cr_assert_eq(run(t, "'kind':[{'name':'T'}]", &batches), TASKS);
    cr_assert(batches == 2 && t->store.entity_gets == 0);
    cr_assert_eq(t->store.bulk_rows, TASKS - QRY_BATCH_RESULTS);
}

/* A sum takes most rows straight from their pages. It must still add up arrays, count them once,
 * and keep to its offset and limit in both directions. */
BED_TEST(sums_among_arrays)
{
    enum { ENTITIES = 200, ARRAY_EVERY = 17 };
    for (int i = 1; i <= ENTITIES; i++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'insert':{'key':{'path':[{'kind':'S',"
                 "'id':'%d'}]},'properties':{'n':%s}}}]}",
                 i,
                 i % ARRAY_EVERY ? base_arena_printf(&t->arena, "{'integerValue':%d}", 2 * i)
                                 : base_arena_printf(&t->arena,
                                                     "{'arrayValue':{'values':[{'integerValue':%d},"
                                                     "{'integerValue':%d}]}}",
                                                     2 * i, 2 * i + 1));
    for (int round = 0; round < 40; round++) {
        int offset = round * 3, limit = 1 + round * 37 % ENTITIES, count = 0, sum = 0;
        for (; count < limit && offset + count < ENTITIES; count++) {
            int i = round % 2 ? ENTITIES - offset - count : 1 + offset + count;
            sum += i % ARRAY_EVERY ? 2 * i : 4 * i + 1;
        }
        qry_aggregate_reply *reply = bed_call(
            t, AGGREGATE,
            "{'aggregationQuery':{'aggregations':[{'count':{}},{'sum':{'property':{'name':'n'}}}],"
            "'nestedQuery':{'kind':[{'name':'S'}],'offset':%d,'limit':%d,"
            "'order':[{'property':{'name':'n'},'direction':'%s'}]}}}",
            offset, limit, round % 2 ? "DESCENDING" : "ASCENDING");
        const Google__Datastore__V1__AggregationResult *got = reply->batch->aggregation_results[0];
        cr_assert_eq(got->aggregate_properties[0]->value->integer_value, count);
        cr_assert_eq(got->aggregate_properties[1]->value->integer_value, sum);
    }
}

/* Counts the entities whose properties p0, p1 … are all 1. Returns the largest page that the join
 * of so many scans has asked for. */
static CH_WAITS size_t page_of_join(struct bed *t, int scans, int entities)
{
    struct base_buf filters = { 0 };
    for (int i = 0; i < scans; i++)
        base_buf_printf(&filters,
                        "%s{'propertyFilter':{'property':{'name':'p%d'},'op':'EQUAL','value':{"
                        "'integerValue':'1'}}}",
                        i ? "," : "", i);
    base_buf_put_u8(&filters, 0);
    t->store.limit_max = 0;
    qry_aggregate_reply *reply = bed_call(
        t, AGGREGATE,
        "{'aggregationQuery':{'aggregations':[{'count':{}}],'nestedQuery':{'kind':[{'name':"
        "'J'}],'filter':{'compositeFilter':{'op':'AND','filters':[%s]}}}}}",
        (char *)filters.data);
    base_buf_free(&filters);
    const qry_value *count = reply->batch->aggregation_results[0]->aggregate_properties[0]->value;
    cr_assert_eq(count->integer_value, entities);
    return t->store.limit_max;
}

/* A join holds a page of each of its scans. While all rows are results, the pages grow, so that it
 * needs few calls. But those of eighty scans must stay small, or a few such queries take all of a
 * server's memory. */
BED_TEST(pages_of_joins)
{
    enum { SCANS = 80, ENTITIES = 1200 };
    struct base_buf properties = { 0 };
    for (int i = 0; i < SCANS; i++)
        base_buf_printf(&properties, "%s'p%d':{'integerValue':'1'}", i ? "," : "", i);
    base_buf_put_u8(&properties, 0);
    for (int i = 1; i <= ENTITIES; i++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'insert':{'key':{'path':[{'kind':'J',"
                 "'id':'%d'}]},'properties':{%s}}}]}",
                 i, (char *)properties.data);
    base_buf_free(&properties);
    cr_assert_geq(page_of_join(t, 2, ENTITIES), 500u);
    cr_assert_leq(page_of_join(t, SCANS, ENTITIES), 50u);
}
