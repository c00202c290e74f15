/* A page that ends with the query's last result says so, because applications link to a next page
 * otherwise. The look ahead costs little, and is neither billed nor part of a transaction. */
#include "posts.h"

#define INDEXES                                             \
    "{kind: Post, properties: [{name: odd}, {name: n}]},"   \
    "{kind: Post, properties: [{name: third}, {name: n}]}," \
    "{kind: Post, properties: [{name: n}, {name: odd}]}"

static const char *const plans[] = {
    "* FROM Post",
    "*",
    "__key__ FROM Post ORDER BY __key__ DESC",
    "* FROM Post ORDER BY n DESC",
    "* FROM Post WHERE odd = 1 ORDER BY n",
    "* FROM Post WHERE odd = 1 AND n = 3 ORDER BY n DESC",
    "* FROM Post WHERE odd = 1 AND n > 22",
    "* FROM Post ORDER BY ten, __key__ DESC",
    "* FROM Post ORDER BY odd DESC, __key__",
    "* FROM Post WHERE odd = 1 AND third = 1",
    "* FROM Post WHERE odd = 1 AND third = 1 AND ten = 0",
    "* FROM Post WHERE odd = 0 AND third = 2 ORDER BY n DESC",
    "* FROM Post WHERE third IN ARRAY(0, 1)",
    "* FROM Post WHERE odd = 1 OR ten = 1",
    "* FROM Post WHERE ten != 2",
    "* FROM Post WHERE n > 3 AND odd < 1",
    "* FROM Post ORDER BY tags",
    "* FROM Post WHERE tags < 2 OR tags > 1",
    "DISTINCT ten FROM Post",
    "DISTINCT ON (third) * FROM Post WHERE third IN ARRAY(0, 2) ORDER BY third",
    "tags FROM Post ORDER BY __key__",
    "* FROM Post WHERE ten = 1 ORDER BY third DESC", /* it has no index */
    "* FROM Post WHERE n = 99",
    "* FROM __namespace__",
    "* FROM __kind__",
    "* FROM __property__",
};

BED_TEST(every_plan_says_whether_its_limit_has_cut_the_results)
{
    t->store.plain_answers = true;
    posts_begin(t, INDEXES);
    posts_put(t, 1, 24, "12");
    for (size_t i = 0; i < sizeof(plans) / sizeof(*plans); i++) {
        int all = posts_ask(t, plans[i], "").count;
        bool sorts = strstr(plans[i], "third DESC"), tails = strstr(plans[i], "tags FROM");
        for (int limit = sorts || tails; limit <= all; limit++) {
            const char *gql = TEXT("%s LIMIT %d", plans[i], limit);
            struct answer page = posts_ask(t, gql, limit % 2 ? READ_ONLY : "");
            cr_assert_eq(page.count, limit, "%s", gql);
            cr_assert_eq(page.more,
                         limit < all ? MORE(MORE_RESULTS_AFTER_LIMIT) : MORE(NO_MORE_RESULTS), "%s",
                         gql);
            page = posts_ask(t, gql, READ_WRITE);
            cr_assert(limit == all || page.more == MORE(MORE_RESULTS_AFTER_LIMIT), "%s", gql);
        }
        const char *last = TEXT("%s LIMIT 1 OFFSET %d", plans[i], all > 0 ? all - 1 : 0);
        cr_assert_eq(posts_ask(t, last, "").more, MORE(NO_MORE_RESULTS), "%s", last);
    }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi end found by looking ahead"), 0);
}

BED_TEST(a_full_page_at_the_end_cursor_says_that_the_cursor_has_ended_it)
{
    t->store.plain_answers = true;
    static const char *const kinds[] = { "Post", "__property__" };
    posts_begin(t, "");
    posts_put(t, 1, 10, "1");
    for (size_t i = 0; i < 2; i++) {
        struct answer three = posts_ask(t, TEXT("* FROM %s LIMIT 3", kinds[i]), "");
        for (int limit = 2; limit <= 4; limit++) {
            const qry_run_query_reply *reply = bed_call(
                t, RUN_QUERY, "{'query':{'kind':[{'name':'%s'}],'limit':%d,'endCursor':'%s'}}",
                kinds[i], limit, bed_base64(t, three.reply->batch->end_cursor));
            cr_assert_eq(reply->batch->more_results, limit < 3 ? MORE(MORE_RESULTS_AFTER_LIMIT)
                                                               : MORE(MORE_RESULTS_AFTER_CURSOR));
        }
    }
}

BED_TEST(an_ordinary_page_takes_one_more_index_row_and_nothing_else)
{
    t->store.plain_answers = true;
    static const char *const orders[] = { "__key__", "__key__ DESC", "n", "n DESC" };
    posts_begin(t, "");
    posts_put(t, 1, 1, "1"); /* The first commit outdates the cached definitions. */
    posts_put(t, 2, 40, "1");
    for (size_t i = 0; i < sizeof(orders) / sizeof(*orders); i++) {
        const char *gql = TEXT("* FROM Post ORDER BY %s LIMIT 9", orders[i]);
        struct answer page = posts_ask(t, gql, "");
        cr_assert(page.requests == 1 && page.rows == 10, "%s", gql);
    }
    /* The page ends with a group of ties, and the first rows of the next group are left out. */
    cr_assert_eq(posts_ask(t, "* FROM Post ORDER BY ten, __key__ DESC LIMIT 9", "").requests, 1);
    t->store.only_scans = true;
    cr_assert_eq(posts_ask(t, "* FROM Post LIMIT 9", "").keys_read, 9);
    cr_assert_eq(posts_ask(t, "tags FROM Post ORDER BY __key__ LIMIT 9", "").keys_read, 9);
    cr_assert_eq(posts_ask(t, "__key__ FROM Post LIMIT 0", "").requests, 1);
    const char *explained =
        bed_json(t, posts_ask(t, "__key__ FROM Post LIMIT 9", ANALYZE).reply->explain_metrics);
    cr_assert(strstr(explained, "\"index_entries_billable\":\"9\""), "%s", explained);
}

BED_TEST(the_look_ahead_does_not_search_a_long_range)
{
    t->store.plain_answers = true;
    posts_begin(t, "");
    posts_put(t, 1, 500, "");
    posts_put(t, 501, 1000, "");
    /* The rows of the two indexes alternate, so the join cannot skip any. */
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'Post',"
             "'id':1}]},'properties':{'odd':{'arrayValue':{'values':[{'integerValue':0},"
             "{'integerValue':1}]}}}}}]}");
    struct answer page = posts_ask(t, "__key__ FROM Post WHERE odd = 0 AND odd = 1 LIMIT 1", "");
    cr_assert(page.count == 1 && page.more == MORE(MORE_RESULTS_AFTER_LIMIT));
    cr_assert(page.rows < 300 && page.requests < 8);

    /* These posts leave deleted rows behind the only one with the tag. */
    posts_put(t, 1, 100, "1");
    posts_put(t, 2, 100, "");
    t->store.looks_max = 10;
    cr_assert_eq(posts_ask(t, "__key__ FROM Post WHERE tags = 1 LIMIT 1", "").requests, 1);
}

BED_TEST(a_transaction_does_not_conflict_with_a_write_behind_its_page)
{
    t->store.plain_answers = true;
    static const char *const queries[] = { "* FROM Post WHERE tags = 1 LIMIT 5",
                                           "* FROM Post WHERE tags = 1 AND tags = 2 LIMIT 5" };
    posts_begin(t, "");
    for (size_t i = 0; i < 2; i++) {
        posts_put(t, 1, 10, "12");
        struct answer page = posts_ask(t, queries[i], READ_WRITE);
        posts_put(t, 6, 6, "");
        cr_assert(posts_commits(t, page), "%s", queries[i]);
        page = posts_ask(t, queries[i], READ_WRITE);
        posts_put(t, 5, 5, "");
        cr_assert_not(posts_commits(t, page), "%s", queries[i]);
    }
}
