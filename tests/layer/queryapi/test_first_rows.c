/* An entity with an array has several index rows, and is a result at the first. Where the rows tell
 * which that is, a query reads no entity. Elsewhere it reads many in one request, but none that it
 * does not need. test_model.c checks the results. */
#include "posts.h"

enum { POSTS = 400 };

BED_TEST(the_neighbouring_values_spare_reading_the_entities)
{
    static const char *const filters[] = {
        "tags != 5",
        "tags < 2 OR tags > 2",
        "tags < 4 OR tags > 4 ORDER BY tags DESC",
        "tags > 4 OR tags = 2 ORDER BY tags",
        "tags IN ARRAY(3, 7) ORDER BY tags",
    };
    posts_begin(t, "");
    posts_put(t, 1, 20, "135");
    for (size_t i = 0; i < sizeof(filters) / sizeof(*filters); i++) {
        const char *gql = TEXT("__key__ FROM Post WHERE %s", filters[i]);
        struct answer all = posts_ask(t, gql, "");
        /* The rows of 5 cannot tell that no 2 lies beyond their neighbour 3. */
        cr_assert(all.count == 20 && all.keys_read == (i == 3 ? 20 : 0), "%s", gql);
    }
}

BED_TEST(the_other_entities_are_read_in_batches)
{
    static const char *const queries[] = {
        "__key__ FROM Post WHERE tags != 3",
        "__key__ FROM Post WHERE tags NOT IN ARRAY(3, 4)",
        "__key__ FROM Post WHERE tags < 2 OR tags > 4",
        "__key__ FROM Post WHERE tags IN ARRAY(1, 5) ORDER BY tags",
        "__key__ FROM Post WHERE tags != 3 LIMIT 100 OFFSET 300",
        "DISTINCT ON (n) __key__ FROM Post WHERE tags != 3 ORDER BY n",
        "n FROM Post WHERE tags != 3 ORDER BY tags, __key__",
    };
    posts_begin(t, "{kind: Post, properties: [{name: n}, {name: tags}]}");
    posts_put(t, 1, POSTS / 2, "135");
    posts_put(t, POSTS / 2 + 1, POSTS, "35");
    for (size_t i = 0; i < sizeof(queries) / sizeof(*queries); i++) {
        for (int writes = 0; writes < 2; writes++) {
            struct answer all = posts_ask(t, queries[i], writes ? READ_WRITE : "");
            cr_assert_eq(all.count, strstr(queries[i], "LIMIT") ? 100 : POSTS, "%s", queries[i]);
            cr_assert_lt(all.requests, 30, "%d: %s", (int)all.requests, queries[i]);
        }
    }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi first rows decided in a batch"), 0);
}

/* The walk is many rows ahead of the result whose value is added. */
BED_TEST(a_sum_takes_the_values_of_the_entities_that_were_read_in_a_batch)
{
    posts_begin(t, "{kind: Post, properties: [{name: tags}, {name: n}]}");
    posts_put(t, 1, 99, "35");
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'Post',"
             "'id':100}]},'properties':{'tags':{'integerValue':5},'n':{'arrayValue':{'values':["
             "{'integerValue':50},{'integerValue':100}]}}}}}]}");
    uint64_t gets = t->store.gets;
    const char *sum =
        bed_json(t, bed_call(t, AGGREGATE,
                             "{'gqlQuery':{'queryString':'SELECT SUM(n) FROM Post WHERE tags != 3',"
                             "'allowLiterals':true}}"));
    cr_assert(strstr(sum, "\"5100\""), "%s", sum);
    cr_assert_lt(t->store.gets - gets, 2 * 5, "the array takes a second pass");
}

BED_TEST(a_limit_bounds_the_entities_that_are_read_and_that_a_transaction_conflicts_with)
{
    t->store.plain_answers = true;
    static const char gql[] = "__key__ FROM Post WHERE tags != 3 LIMIT 5";
    posts_begin(t, "");
    posts_put(t, 1, 50, "35");
    cr_assert_eq(posts_ask(t, gql, "").keys_read, 5);
    struct answer page = posts_ask(t, gql, READ_WRITE);
    cr_assert_eq(page.keys_read, 5);
    posts_put(t, 40, 40, "356");
    cr_assert(posts_commits(t, page));
}

BED_TEST(the_last_wanted_result_does_not_cost_a_request_for_each_rejected_row)
{
    posts_begin(t, "");
    posts_put(t, 1, POSTS, "135");
    posts_put(t, POSTS + 1, POSTS + 1, "35");
    struct answer page =
        posts_ask(t, TEXT("__key__ FROM Post WHERE tags != 3 LIMIT %d", POSTS + 1), "");
    cr_assert_eq(page.count, POSTS + 1);
    cr_assert_lt(page.requests, 30, "%d", (int)page.requests);
}

/* Each page of the txlayer takes so long that a batch ends after three, with ranks still
 * pending. */
BED_TEST(a_batch_that_is_cut_by_time_neither_loses_nor_repeats_a_result)
{
    enum { FEW = 40 };
    static const char *const queries[] = {
        "__key__ FROM Post WHERE tags != 3",
        "__key__ FROM Post WHERE tags < 2 OR tags > 4",
        "DISTINCT ON (n) __key__ FROM Post WHERE tags != 3 ORDER BY n",
    };
    posts_begin(t, "{kind: Post, properties: [{name: n}, {name: tags}]}");
    posts_put(t, 1, FEW / 2, "135");
    posts_put(t, FEW / 2 + 1, FEW, "35");
    t->store.looks_max = 7;
    t->store.scan_us = 2000000;
    for (size_t i = 0; i < sizeof(queries) / sizeof(*queries); i++) {
        const qry_run_query_reply *reply = posts_ask(t, queries[i], "").reply;
        qry_run_query_request *rest = bed_request(t, RUN_QUERY, "{'query':{}}");
        int found = 0;
        rest->query = reply->query;
        cr_assert_eq(reply->batch->more_results, MORE(NOT_FINISHED));
        for (;; reply = bed_send(t, RUN_QUERY, rest, NULL)) {
            for (size_t k = 0; k < reply->batch->n_entity_results; k++)
                cr_assert_eq(reply->batch->entity_results[k]->entity->key->path[0]->id, ++found);
            if (reply->batch->more_results != MORE(NOT_FINISHED))
                break;
            rest->query->start_cursor = reply->batch->end_cursor;
        }
        cr_assert_eq(found, FEW, "%s", queries[i]);
    }
}
