/* JSON from anywhere to the REST door of a running queryserver over the txlayer's double. What is
 * sent is refused as the client's fault, or done. No text makes the server fail. */
#include <stdio.h>

#include "bed.h"
#include "fuzz.h"

/* A method's name and its request, with '...' for "...". */
static const char *const samples[] = {
    "lookup "
    "{'keys':[{'path':[{'kind':'K','name':'x'}]}],'readOptions':{'readConsistency':'EVENTUAL'}}",
    "commit "
    "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'K','name':'x'}]},'"
    "properties':{'a':{'integerValue':'5'},'b':{'arrayValue':{'values':[{'stringValue':'s'},{'"
    "doubleValue':1.5},{'timestampValue':'2020-01-01T00:00:00Z'}]}}}}}]}",
    "commit "
    "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'K','name':'x'}]}},"
    "'propertyTransforms':[{'property':'a','increment':{'integerValue':1}},{'property':'b','"
    "appendMissingElements':{'values':[{'nullValue':null}]}}]},{'delete':{'path':[{'kind':'K','id':"
    "'7'}]}}]}",
    "runQuery "
    "{'query':{'kind':[{'name':'K'}],'filter':{'compositeFilter':{'op':'AND','filters':[{'"
    "propertyFilter':{'property':{'name':'a'},'op':'GREATER_THAN','value':{'integerValue':'1'}}}]}}"
    ",'order':[{'property':{'name':'a'},'direction':'DESCENDING'}],'limit':5,'offset':1}}",
    "runQuery {'gqlQuery':{'queryString':'SELECT * FROM K WHERE a = "
    "@v','allowLiterals':true,'namedBindings':{'v':{'value':{'integerValue':'5'}}}}}",
    "runAggregationQuery "
    "{'aggregationQuery':{'nestedQuery':{'kind':[{'name':'K'}]},'aggregations':[{'count':{'upTo':'"
    "5'}},{'alias':'s','sum':{'property':{'name':'a'}}},{'avg':{'property':{'name':'a'}}}]}}",
    "runQuery "
    "{'query':{'kind':[{'name':'K'}],'findNearest':{'vectorProperty':{'name':'v'},'queryVector':{'"
    "arrayValue':{'values':[{'doubleValue':1}]}},'distanceMeasure':'COSINE','limit':3}}}",
    "beginTransaction {'transactionOptions':{'readOnly':{'readTime':'2020-01-01T00:00:00Z'}}}",
    "rollback {'transaction':'AAAA','keys':[{'path':[{'kind':'K'}]}]}",
    "runQuery "
    "{'query':{'kind':[{'name':'K'}],'projection':[{'property':{'name':'a'}},{'property':{'name':'"
    "b'}}],'distinctOn':[{'name':'a'}]},'explainOptions':{'analyze':true}}",
    "allocateIds {'keys':[{'path':[{'kind':'K'}]}]}",
    "reserveIds {'keys':[{'path':[{'kind':'K','id':'5'}]}]}",
    NULL
};
static const char *const pieces[] = { "{",
                                      "[",
                                      "}",
                                      "]",
                                      ",",
                                      "null,",
                                      "[[",
                                      "{'stringValue':'s#'},",
                                      "{'integerValue':'#'},",
                                      "'p#':{'integerValue':'1'},",
                                      "'p':{'arrayValue':{'values':[",
                                      "{'entityValue':{'properties':{'e':",
                                      "'excludeFromIndexes':true,",
                                      "{'path':[{'kind':'K','id':'#1'}]},",
                                      "{'kind':'K','id':'1#'},",
                                      "{'upsert':{'key':{'path':[{'kind':'K','name':'n#'}]}}},",
                                      "{'insert':{'key':{'path':[{'kind':'K'}]}}},",
                                      "{'property':{'name':'p#'}},",
                                      "{'count':{}},",
                                      "{'name':'p#'},",
                                      "'a':{'doubleValue':'NaN'},",
                                      "'propertyMask':{'paths':['a']},",
                                      "'p#',",
                                      "'propertyMask':{'paths':['a','b.c','']},",
                                      "'baseVersion':'1',",
                                      "-1,",
                                      "1e999,",
                                      "'\\ud800',",
                                      "'\\u0000',",
                                      "'\\\\',",
                                      NULL };

static struct bed *bed;

static CH_WAITS bool post(struct base_bytes text)
{
    struct base_arena arena = { 0 };
    size_t space = 0;
    while (space < text.len && text.data[space] != ' ')
        space++;
    char *path = base_arena_printf(&arena, "/v1/projects/p:%.*s", (int)space,
                                   space ? (const char *)text.data : "");
    struct base_bytes body = space < text.len && fuzz_below(32)
                                 ? base_bytes(text.data + space, text.len - space)
                                 : base_bytes(NULL, 0);
    struct ch_http_request request = { .method = "POST",
                                       .path = path,
                                       .query = "",
                                       .content_type = "application/json",
                                       .accept = "",
                                       .authorization = "",
                                       .body = body,
                                       .arena = &arena };
    struct ch_http_reply reply = { 0 };
    qry_rest_handle(bed->server, &request, &reply);
    bool known = reply.code == 200 || reply.code == 400 || reply.code == 404 || reply.code == 409 ||
                 reply.code == 501;
    if (!known)
        fprintf(stderr, "%s: %d %.*s\n", path, reply.code, BASE_FMT(base_buf_bytes(&reply.body)));
    BASE_ASSERT(known);
    fuzz_check_arena(&arena, text.len);
    base_buf_free(&reply.body);
    base_arena_free(&arena);
    return reply.code == 200;
}

static bool one_round(void)
{
    CH_FIBER_ENTRY();
    struct base_buf text = { 0 };
    fuzz_text(&text, samples, pieces);
    for (size_t i = 0; i < text.len; i++)
        text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    bool accepted = post(base_buf_bytes(&text));
    base_buf_free(&text);
    ch_yield(); /* the simulator ends a fiber that holds the loop for long */
    return accepted;
}

static int count, code;
static char **words;

static CH_WAITS void body(struct bed *t)
{
    bed = t;
    bed_call(t, BEGIN, "{}"); /* the server is up */
    ((struct qry_config *)t->server->config)->unindexed_queries = true;
    code = fuzz_main(count, words, one_round);
}

int main(int argc, char **argv)
{
    CH_FIBER_ENTRY();
    count = argc;
    words = argv;
    bed_run(ch_program_level(), body);
    return code;
}
