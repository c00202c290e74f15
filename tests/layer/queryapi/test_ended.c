/* A large index is deleted by ending its prefix. The double never drops such rows, so these tests
 * show that nothing reads them meanwhile, and that no index gets their id. */
#include "bed.h"
#include "build/build.h"
#include "ledger/book.h"
#include "queryapi/checker.h"
#include "queryapi/fill.h"
#include "request/kind_walk.h"

enum { VALUES = 70, LARGE = VALUES * VALUES };
_Static_assert((int)LARGE > QRY_KIND_PAGE_ROWS, "a large index has more than a page");

#define MUTATE(what) "{'mode':'NON_TRANSACTIONAL','mutations':[{" what "}]}"
#define WHY "the id of a deleted index"
#define KEY "{'path':[{'kind':'A','id':1}]}"

static CH_WAITS void pass(struct bed *t, ch_time time)
{
    ch_sleep_until(t->env, ch_in(t->env, time));
}

static CH_WAITS uint64_t load(struct bed *t)
{
    const char *yaml = "indexes:\n- kind: A\n  properties:\n  - name: a\n  - name: b\n";
    Strata__Queryapi__V1__LoadReply *reply =
        bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    return reply->added[0]->id;
}

/* The index gets the square of `values` as its number of entries. */
static CH_WAITS void populate(struct bed *t, int values)
{
    const char *list = "";
    t->argv[4] = "--statistics-every=0s";
    bed_restart(t);
    pass(t, CH_S);
    for (int i = 0; i < values; i++)
        list = base_arena_printf(&t->arena, "%s%s{'integerValue':%d}", list, i ? "," : "", i);
    bed_call(t, COMMIT,
             MUTATE("'upsert':{'key':" KEY ",'properties':{'a':{'arrayValue':{'values':[%s]}},'b':{"
                    "'arrayValue':{'values':[%s]}}}}"),
             list, list);
    cr_assert_eq(load(t), 1);
}

static size_t entries(struct bed *t)
{
    return double_count(&t->store, "p/", BASE_BYTES_LIT("C"));
}

static CH_WAITS void delete_index(struct bed *t)
{
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    pass(t, 5 * CH_S);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("MX\0")), 0);
}

/* Returns the rows that it has read. */
static CH_WAITS uint64_t check(struct bed *t)
{
    struct qry_run run = { { t->env, t->server->txn } };
    struct qry_check_totals totals;
    uint64_t before = t->store.scanned;
    OK(qry_run_end(&run, qry_check_database(&(struct qry_check){ &run, "p/" }, &totals)));
    cr_assert_eq(totals.left, 0);
    return t->store.scanned - before;
}

static CH_WAITS size_t cloned_rows(struct bed *t)
{
    struct qry_run run = { { t->env, t->server->txn }, .id = "1" };
    struct qry_fill fill = { &run, "p/copy", QRY_DO_CREATE };
    uint64_t at = 0;
    OK(qry_run_snapshot(&run, "p/", QRY_DO_CLONE, &at));
    OK(qry_fill_begin(&fill));
    OK(qry_run_end(&run, qry_fill_clone(&fill, 1)));
    return double_count(&t->store, "p/copy", BASE_BYTES_LIT("\1"));
}

static CH_WAITS double counted_bytes(struct bed *t)
{
    struct qry_server keeper = { .env = t->env, .txn = t->server->txn };
    struct qry_book book;
    OK(qry_ledger_discover(&keeper));
    OK(qry_ledger_recount(&keeper));
    qry_book_open(&book, &keeper);
    double bytes = qry_book_change(&book, "Sp/")->bytes;
    OK(qry_book_close(&book));
    return bytes;
}

static CH_WAITS void end_first_id(struct bed *t)
{
    bool done;
    OK(txn_prefix_end(t->server->txn, "p/", BASE_BYTES_LIT("C\0\0\0\0\0\0\0\1"), qry_version_key(),
                      0, CH_NEVER, &done));
    cr_assert(done);
}

BED_TEST(a_large_index_ends_on_full_disks_and_nothing_reads_its_entries)
{
    populate(t, VALUES);
    double bytes = counted_bytes(t);
    t->store.full = true;
    t->server->ledger = base_arena_alloc(&t->arena, 1); /* a simulated server keeps none */
    delete_index(t);
    t->server->ledger = NULL;
    t->store.full = false;
    cr_assert_eq(entries(t), LARGE);
    cr_assert_lt(counted_bytes(t), bytes / 10);
    cr_assert_lt(check(t), LARGE / 10);
    cr_assert_lt(cloned_rows(t), LARGE / 10);
}

BED_TEST(the_id_of_a_small_index_is_given_again_but_none_that_has_ended)
{
    t->store.plain_answers = true;
    populate(t, 3);
    delete_index(t);
    cr_assert_eq(load(t), 1);
    delete_index(t);
    end_first_id(t);
    cr_assert_eq(load(t), 2);
}

BED_TEST(a_restore_into_an_emptied_database_may_use_an_ended_id)
{
    populate(t, VALUES);
    delete_index(t);
    bed_call(t, COMMIT, MUTATE("'delete':" KEY));
    struct qry_run run = { { t->env, t->server->txn }, .id = "1" };
    struct qry_fill fill = { &run, "p/", QRY_DO_FILL, { "a restore" } };
    struct txn_ended ended;
    OK(qry_fill_begin(&fill));
    OK(qry_run_end(&run, qry_fill_finish(&fill)));
    OK(txn_ended_get(t->server->txn, "p/", 0, CH_NEVER, &t->arena, &ended));
    cr_assert_eq(ended.count, 0);
}

BED_TEST(an_index_fails_if_a_recovery_has_left_it_with_an_ended_id)
{
    populate(t, 3);
    pass(t, CH_S);
    end_first_id(t);
    OK(qry_builds_note((struct qry_database){ t->env, t->server->txn, "p/", CH_NEVER, &t->arena }));
    pass(t, 60 * CH_S);
    cr_assert(strstr(bed_json(t, bed_call(t, LIST_INDEXES, "{}")), WHY));
    cr_assert_eq(load(t), 2);
}

/* ---- before the builder has visited such an index ---- */

#define QUERY                                                                                  \
    "{'kind':[{'name':'A'}],'filter':{'propertyFilter':{'property':{'name':'a'},'op':'EQUAL'," \
    "'value':{'integerValue':1}}},'order':[{'property':{'name':'b'}}]}"
#define COUNT "{'nestedQuery':" QUERY ",'aggregations':[{'count':{}}]}"
#define NO_INDEX "no matching index"

/* Returns the requests to the txlayer. */
static CH_WAITS uint64_t query_finds_the_entity(struct bed *t, const char *options)
{
    uint64_t before = t->store.gets + t->store.scans;
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{%s'query':" QUERY "}", options);
    cr_assert_eq(reply->batch->n_entity_results, 1);
    return t->store.gets + t->store.scans - before;
}

/* Leaves the server with the ready index in its cache, and without a builder. */
static CH_WAITS void cache_the_index(struct bed *t)
{
    populate(t, 3);
    while (t->server->builds)
        pass(t, CH_S);
    query_finds_the_entity(t, "");
}

/* The definitions and their version stay as the server has cached them. */
static CH_WAITS void lose_the_deletion(struct bed *t)
{
    cache_the_index(t);
    end_first_id(t);
}

static const char *read_time_now(struct bed *t)
{
    return base_arena_printf(&t->arena, "'readOptions':{'readTime':%s},",
                             bed_json(t, qry_time_of(&t->arena, t->store.last)));
}

static CH_WAITS void query_is_refused(struct bed *t, const char *options)
{
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, NO_INDEX, "{%s'query':" QUERY "}", options);
}

BED_TEST(a_cached_index_with_an_ended_id_answers_no_query)
{
    t->store.plain_answers = true;
    lose_the_deletion(t);
    query_is_refused(t, "");
}

BED_TEST(a_cached_index_with_an_ended_id_answers_no_aggregation)
{
    t->store.plain_answers = true;
    lose_the_deletion(t);
    bed_fails(t, AGGREGATE, BASE_FAILED_PRECONDITION, NO_INDEX, "{'aggregationQuery':" COUNT "}");
}

BED_TEST(a_cached_index_with_an_ended_id_answers_in_no_transaction)
{
    lose_the_deletion(t);
    query_is_refused(t, "'readOptions':{'newTransaction':{}},");
}

BED_TEST(a_cached_index_with_an_ended_id_is_in_no_plan)
{
    lose_the_deletion(t);
    query_is_refused(t, "'explainOptions':{},");
}

BED_TEST(an_ended_id_is_noticed_also_if_no_row_comes_along_with_a_page)
{
    lose_the_deletion(t);
    t->store.only_scans = true;
    query_is_refused(t, "");
}

BED_TEST(a_cached_index_answers_only_for_the_past_before_its_id_ended)
{
    cache_the_index(t);
    const char *before = read_time_now(t);
    end_first_id(t);
    query_finds_the_entity(t, before);
    query_is_refused(t, read_time_now(t));
}

BED_TEST(a_new_server_sees_an_index_with_an_ended_id_as_failed)
{
    lose_the_deletion(t);
    bed_restart(t);
    query_is_refused(t, "");
    cr_assert(strstr(bed_json(t, bed_call(t, LIST_INDEXES, "{}")), WHY));
    cr_assert_eq(load(t), 2);
    query_finds_the_entity(t, "");
}

/* Both skip the ended range, so they find none of the index's entries. */
BED_TEST(neither_a_check_nor_a_clone_takes_an_index_with_an_ended_id_for_ready)
{
    struct qry_definitions *cloned;
    lose_the_deletion(t);
    check(t);
    cloned_rows(t);
    OK(qry_definitions_read(t->server->txn, "p/copy", 0, CH_NEVER, &cloned));
    cr_assert_eq(cloned->indexes[0].state, QRY_INDEX_FAILED);
    qry_definitions_drop(cloned);
}

BED_TEST(watching_for_ended_ids_costs_a_query_no_request)
{
    bool done;
    t->store.plain_answers = true;
    cache_the_index(t);
    uint64_t cached = query_finds_the_entity(t, "");
    cr_assert_eq(cached, 1);
    qry_catalog_free(&t->server->catalog);
    cr_assert_eq(query_finds_the_entity(t, ""), cached + 1, "one scan loads the definitions");
    OK(txn_prefix_end(t->server->txn, "p/", BASE_BYTES_LIT("C\0\0\0\0\0\0\0\2"), qry_version_key(),
                      0, CH_NEVER, &done));
    query_finds_the_entity(t, ""); /* It loads them once more, because another id has ended. */
    cr_assert_eq(query_finds_the_entity(t, ""), cached);
}
