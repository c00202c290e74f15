/* posts.h: entities of the kind Post, and queries that report what they have cost the txlayer. */
#ifndef TESTS_QUERYAPI_POSTS_H
#define TESTS_QUERYAPI_POSTS_H

#include "bed.h"

#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
#define ANALYZE ",'explainOptions':{'analyze':true}"
#define READ_WRITE ",'readOptions':{'newTransaction':{}}"
#define READ_ONLY ",'readOptions':{'newTransaction':{'readOnly':{}}}"

/* Stores the posts from `first` to `last`. Each has n = its id, odd = n % 2, third = n % 3 and
 * ten = n / 10. Its tags are the digits of `tags`. */
static inline CH_WAITS void posts_put(struct bed *t, int first, int last, const char *tags)
{
    struct base_buf all = { 0 };
    const char *array = "";
    for (const char *tag = tags; *tag; tag++)
        array = TEXT("%s{'integerValue':%c},", array, *tag);
    for (int id = first; id <= last; id++)
        base_buf_printf(&all,
                        "%s{'upsert':{'key':{'path':[{'kind':'Post','id':%d}]},'properties':{"
                        "'n':{'integerValue':%d},'odd':{'integerValue':%d},"
                        "'third':{'integerValue':%d},'ten':{'integerValue':%d},"
                        "'tags':{'arrayValue':{'values':[%.*s]}}}}}",
                        id > first ? "," : "", id, id, id % 2, id % 3, id / 10,
                        *tags ? (int)strlen(array) - 1 : 0, array);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &all));
}

/* Stops the background work, whose requests would be counted too. `indexes` is a list of YAML. */
static inline CH_WAITS void posts_begin(struct bed *t, const char *indexes)
{
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str(TEXT("indexes: [%s]", indexes))));
    while (t->server->builds)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
}

struct answer {
    const qry_run_query_reply *reply;
    int count, more;
    uint64_t requests, rows, keys_read;
};

/* `options` are further fields of the request. The query is answered even without its index. */
static inline CH_WAITS struct answer posts_ask(struct bed *t, const char *gql, const char *options)
{
    const struct double_store before = t->store;
    const qry_run_query_reply *reply =
        bed_call(t, bed_ad_hoc(RUN_QUERY),
                 "{'gqlQuery':{'queryString':'SELECT %s','allowLiterals':true}%s}", gql, options);
    return (struct answer){ .reply = reply,
                            .count = (int)reply->batch->n_entity_results,
                            .more = (int)reply->batch->more_results,
                            .requests = t->store.gets + t->store.scans - before.gets - before.scans,
                            .rows = t->store.scanned - before.scanned,
                            .keys_read = t->store.got - before.got };
}

/* Whether the transaction that the answer has begun can commit a write. */
static inline CH_WAITS bool posts_commits(struct bed *t, struct answer answer)
{
    struct base_status status;
    bed_send(t, COMMIT,
             bed_request(t, COMMIT,
                         "{'transaction':'%s','mutations':[{'upsert':{'key':{'path':[{'kind':'Z',"
                         "'id':1}]},'properties':{'at':{'integerValue':%llu}}}}]}",
                         bed_base64(t, answer.reply->transaction),
                         (unsigned long long)t->store.last),
             &status);
    return base_status_drop(status) == BASE_OK;
}

#endif
