/* The statistics of many servers add up to those of the cluster. An index is suggested only while
 * it is missing, and is called unused only for the time of which every queryserver can tell. */
#include <math.h>

#include "base/codec.h"
#include "chassis/query_stats.h"
#include "chassis/sample.h"
#include "queries/advice.h"
#include "test.h"

#define B BASE_BYTES_LIT
#define AB "- kind: K\n  properties:\n  - name: a\n  - name: b"
#define AB_JSON "'kind':'K','properties':[{'name':'a'},{'name':'b'}]"

static struct base_arena arena; /* of the test: each runs in a process of its own */

/* From JSON with ' for ". */
static void *parse(const ProtobufCMessageDescriptor *descriptor, const char *json)
{
    ProtobufCMessage *message;
    char *text = base_arena_strdup(&arena, json);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    struct base_status status =
        ch_proto_from_json(descriptor, base_bytes_str(text), &arena, &message);
    cr_assert(!base_failed(status), "%s: %s", json, base_status_text(&status));
    return message;
}
#define REPORT(json) parse(&strata__chassis__v1__get_query_stats_reply__descriptor, json)

static struct console__database database_with(const char *indexes)
{
    return (struct console__database){
        B("p"), B("d"), parse(&strata__queryapi__v1__list_reply__descriptor, indexes)
    };
}

static const char *text(ProtobufCBinaryData data)
{
    return base_bytes_cstr(&arena, ch_bytes_of(data));
}

static void calls_set(Strata__Chassis__V1__ShapeStats *stats, uint64_t calls, uint64_t ns,
                      uint64_t step)
{
    struct base_buf buf = { 0 };
    stats->calls = calls;
    stats->total_ns = calls * ns;
    stats->longest_ns = ns;
    base_buf_put_varint(&buf, ch_bucket_of(ns));
    base_buf_put_varint(&buf, calls);
    stats->buckets = ch_data_of(base_buf_keep(&arena, &buf));
    base_buf_put_varint(&buf, step);
    base_buf_put_varint(&buf, calls);
    base_buf_put_varint(&buf, calls * ns);
    stats->steps = ch_data_of(base_buf_keep(&arena, &buf));
}

Test(queries, servers_add_up)
{
    enum { NOW_STEP = 1000 };
    console__report *reports[] = {
        REPORT("{'sinceUs':5000000,'evictedShapes':1,'evictedCalls':3,'shapes':["
               "{'id':7,'indexes':['x'],'missing':'old','missingUs':1}],"
               "'traces':[{'shapeId':7,'id':'AQ==','durationNs':5},{'shapeId':8,'id':'Aw=='}]}"),
        NULL,
        REPORT("{'sinceUs':9000000,'shapes':[{'id':7,'indexes':['x','y'],'missingUs':2}]}"),
        REPORT("{'sinceUs':7000000,'traces':[{'shapeId':7,'id':'Ag==','durationNs':6}]}"),
    };
    for (uint64_t slow = 10; slow <= 11; slow++) {
        CONSOLE_PB(ListQueriesReply) *reply =
            CONSOLE_NEW(&arena, ListQueriesReply, list_queries_reply);
        calls_set(reports[0]->shapes[0], 1000 - slow, CH_MS, NOW_STEP - CH_QUERY_STEPS);
        calls_set(reports[2]->shapes[0], slow, CH_S, NOW_STEP);
        console__reports_merge(reports, 4, &arena, reply);
        console__plots_add(reports, 4, NOW_STEP * CH_QUERY_STEP_S * INT64_C(1000000), &arena,
                           reply);

        const CONSOLE_PB(QueryShape) *shape = reply->shapes[0];
        cr_assert(reply->n_shapes == 1 && shape->calls == 1000 && shape->n_indexes == 2);
        cr_assert(fabs(shape->p99_ns / (double)(slow == 10 ? CH_MS : CH_S) - 1) <= 0.0625);
        cr_assert_str_eq(text(shape->trace), "02");
        cr_assert_eq(shape->missing_index.len, 0, "the newer word counts");
        cr_assert(shape->step_calls[0] == 0 && shape->step_calls[CH_QUERY_STEPS - 1] == slow);
        cr_assert_eq(reply->times[CH_QUERY_STEPS - 1], (NOW_STEP + 1) * CH_QUERY_STEP_S);
        cr_assert(reply->since == 5 && reply->complete_since == 9 && reply->evicted->calls == 3);
    }
}

static const char *suggestion(const char *indexes)
{
    CONSOLE_PB(ListQueriesReply) *reply =
        parse(&strata__console__v1__list_queries_reply__descriptor,
              "{'shapes':[{'project':'p','database':'d'},{'project':'p','database':'d'},"
              "{'project':'p','database':'other'}]}");
    struct console__database database = database_with(indexes);
    reply->shapes[0]->missing_index = ch_data_str(AB);
    reply->shapes[1]->missing_index = ch_data_str(AB "\n  - name: __key__\n    direction: desc");
    reply->shapes[2]->missing_index = ch_data_str(AB "\n  - name: c");
    console__suggestion_add(&database, &arena, reply);
    cr_assert_eq(reply->shapes[1]->missing_index.len > 0, reply->n_suggestions > 0);
    return reply->n_suggestions ? text(reply->suggestions[0]->yaml) : "";
}

Test(queries, an_index_is_suggested_once_and_only_while_it_is_missing)
{
    cr_expect_str_eq(suggestion("{}"), "indexes:\n" AB "\n");
    cr_expect_str_eq(suggestion("{'indexes':[{" AB_JSON ",'ready':true}]}"), "");
    cr_expect_str_eq(suggestion("{'indexes':[{" AB_JSON "}]}"), "", "it is being built");
    cr_expect_str_eq(suggestion("{'indexes':[{" AB_JSON ",'deleting':true}]}"),
                     "indexes:\n" AB "\n");
    cr_expect_str_eq(suggestion("{'indexes':[{" AB_JSON ",'ancestor':true}]}"),
                     "indexes:\n" AB "\n");
}

Test(queries, an_index_is_unused_since_the_last_start_or_its_readiness)
{
    CONSOLE_PB(ListQueriesReply) *reply = CONSOLE_NEW(&arena, ListQueriesReply, list_queries_reply);
    console__report *reports[] = { NULL, REPORT("{'usedSinceUs':5000000}"),
                                   REPORT("{'usedSinceUs':3000000}") };
    struct console__database database =
        database_with("{'indexes':[{" AB_JSON ",'id':1,'ready':true},"
                      "{" AB_JSON ",'id':2,'ready':true,'readySinceUs':1000000},"
                      "{" AB_JSON ",'id':3,'ready':true,'readySinceUs':8000000},"
                      "{" AB_JSON ",'id':4}]}");
    uint64_t keys[] = {
        ch_query_index_key(B("p"), B("d"), &(struct ch_query_index){ B("K (a, b)"), 1 }),
        ch_query_index_key(B("p"), B("d"), &(struct ch_query_index){ B("Deleted (a, b)"), 2 }),
    };
    reports[2]->used_indexes = keys;
    reports[2]->n_used_indexes = 2;

    struct console__uses uses = console__uses_merge(reports, 1, &arena);
    console__unused_add(&database, &uses, &arena, reply);
    cr_assert_eq(reply->n_unused, 0, "no queryserver has answered");
    uses = console__uses_merge(reports, 3, &arena);
    console__unused_add(&database, &uses, &arena, reply);
    cr_assert_eq(reply->n_unused, 2);
    cr_assert(strcmp(text(reply->unused[0]->id), "2") == 0 && reply->unused[0]->since == 5);
    cr_assert(strcmp(text(reply->unused[1]->id), "3") == 0 && reply->unused[1]->since == 8);
}
