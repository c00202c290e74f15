/* A database that gets its first entity has the index rows of all extras (index/extras.h) from the
 * start, so it needs no backfill. No other database may be taken for such a one, because its
 * queries would miss entities. */
#include "build/backfill.h"
#include "names_double.h"
#include "old_entities.h"
#include "posts.h"
#include "queryapi/fill.h"
#include "server/lifecycle.h"

enum { ALL = QRY_USERS | QRY_INNER_KEYS | QRY_FOREIGN_KEYS };

#define TARGET "{'path':[{'kind':'F','id':1}]}"
#define USER                                                                  \
    "{'meaning':20,'entityValue':{'properties':{'email':{'stringValue':'a'}," \
    "'auth_domain':{'stringValue':'x'}}}}"
#define KEY "{'path':[{'kind':'K','id':%d}]}"
#define PUT                                                                                        \
    "{'upsert':{'key':" KEY ",'properties':{'u':" USER ",'v':{'entityValue':{'key':" TARGET "}}}}" \
    "}"
#define EQUALS(name, value)                                                                 \
    "{'query':{'kind':[{'name':'K'}],'filter':{'propertyFilter':{'property':{'name':'" name \
    "'},'op':'EQUAL','value':" value "}}}%s}"

#define PUT_IN "{'databaseId':'%s','mode':'NON_TRANSACTIONAL','mutations':[" PUT "]}"

/* `database` is the id of one in the project. */
static CH_WAITS void put(struct bed *t, const char *database, int id)
{
    bed_call(t, COMMIT, PUT_IN, database, id);
}

static CH_WAITS void put_old(struct bed *t, enum old_extras extras, const char *database, int id)
{
    old_entity_store(t, extras, bed_request(t, COMMIT, PUT_IN, database, id));
}

static CH_WAITS void erase(struct bed *t, const char *database, int id)
{
    bed_call(t, COMMIT,
             "{'databaseId':'%s','mode':'NON_TRANSACTIONAL','mutations':[{'delete':" KEY "}]}",
             database, id);
}

static CH_WAITS unsigned complete(struct bed *t, const char *database)
{
    struct qry_definitions *all;
    OK(qry_definitions_read(t->server->txn, TEXT("p/%s", database), 0, CH_NEVER, &all));
    unsigned extras = all->complete;
    qry_definitions_drop(all);
    return extras;
}

/* Both a filter on the user and one on the inner key must find so many entities. */
static CH_WAITS void finds(struct bed *t, const char *options, size_t count)
{
    const qry_run_query_reply *users = bed_call(t, RUN_QUERY, EQUALS("u", USER), options);
    const qry_run_query_reply *keys =
        bed_call(t, RUN_QUERY, EQUALS("v.__key__", "{'keyValue':" TARGET "}"), options);
    cr_assert(users->batch->n_entity_results == count && keys->batch->n_entity_results == count);
}

static CH_WAITS void plant(struct bed *t, const char *database, struct base_bytes key)
{
    struct txn_write write = { .key.key = key, .value = BASE_BYTES_LIT("1") };
    OK(qry_write(t->server, TEXT("p/%s", database),
                 (struct txn_commit){ .writes = &write, .write_count = 1 }, CH_NEVER));
}

static CH_WAITS const char *begin_with_a_read(struct bed *t, int id)
{
    const qry_lookup_reply *read = bed_call(t, LOOKUP, "{'keys':[" KEY "]" READ_WRITE "}", id);
    return bed_base64(t, read->transaction);
}

BED_TEST(the_first_reads_in_the_past_of_a_large_database_need_no_backfill)
{
    posts_begin(t, "{kind: Post, properties: [{name: odd}, {name: n}]}");
    posts_put(t, 1, 50, "");
    put(t, "", 1);
    const char *time = bed_json(t, posts_ask(t, "* FROM K", "").reply->batch->read_time);
    put(t, "", 2);
    t->store.looks_max = 10; /* so the database is too large to be verified by a query */
    uint64_t commits = t->store.commits_done;
    finds(t, TEXT(",'readOptions':{'readTime':%s}", time), 1);
    finds(t, READ_ONLY, 2);
    finds(t, READ_WRITE, 2);
    finds(t, "", 2);
    cr_assert_eq(t->store.commits_done, commits);
}

BED_TEST_AT(7, at_level_7_a_new_database_keeps_the_short_form_of_foreign_keys)
{
    put(t, "", 1);
    cr_assert_eq(complete(t, ""), QRY_USERS | QRY_INNER_KEYS);
}

BED_TEST(a_database_with_earlier_rows_is_not_new_and_is_examined_once)
{
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    put_old(t, BELOW_LEVEL_4, "", 1);
    plant(t, "stale", BASE_BYTES_LIT("P stale"));
    plant(t, "composite", BASE_BYTES_LIT("C stale"));
    plant(t, "restoring", QRY_MARK_ROW); /* as the command of 1.2.0 does before it writes */
    static const char *const databases[] = { "stale", "composite", "restoring", "" };
    for (size_t i = 0; i < sizeof(databases) / sizeof(*databases); i++) {
        put(t, databases[i], 2);
        cr_assert_eq(complete(t, databases[i]), 0, "%s", databases[i]);
    }
    uint64_t scans = t->store.scans;
    put(t, "", 3);
    cr_assert_eq(t->store.scans, scans);
    finds(t, "", 3);
}

BED_TEST(a_server_that_has_not_heard_of_the_level_keeps_a_new_database_complete)
{
    put(t, "", 1);
    names_double_level(t->names, "local", 7);
    bed_restart(t);
    put(t, "", 2);
    cr_assert_eq(complete(t, ""), ALL);
    finds(t, READ_ONLY, 2);
}

/* The first server reads an empty database. A server of 1.5.0 that has just started, and so indexes
 * no extras, writes before the first commits. */
BED_TEST(a_database_is_new_only_if_it_is_still_empty_at_the_commit)
{
    struct base_status status;
    const char *transaction = begin_with_a_read(t, 1);
    put_old(t, BELOW_LEVEL_4, "", 2);
    bed_send(t, COMMIT,
             bed_request(t, COMMIT, "{'transaction':'%s','mutations':[" PUT "]}", transaction, 1),
             &status);
    base_status_free(&status);
    cr_assert_eq(complete(t, ""), 0);
    put(t, "", 1);
    finds(t, "", 2);
}

BED_TEST(the_first_commit_aborts_no_open_transaction)
{
    const char *transactions[4];
    for (int i = 0; i < 4; i++)
        transactions[i] = begin_with_a_read(t, i + 1);
    for (int i = 0; i < 4; i++)
        bed_call(t, COMMIT, "{'transaction':'%s','mutations':[" PUT "]}", transactions[i], i + 1);
    cr_assert_eq(complete(t, ""), ALL);
    finds(t, READ_ONLY, 4);
}

/* The first server has only read, so its cache has no sign of the commit. */
BED_TEST(open_transactions_advance_past_the_first_commit_of_another_server)
{
    const char *transactions[4];
    bed_rest(t, "PATCH", "/v1/projects/p/databases/(default)", "application/json",
             "updateMask=concurrencyMode", BASE_BYTES_LIT("{\"concurrencyMode\":\"PESSIMISTIC\"}"),
             200);
    for (int i = 0; i < 4; i++)
        transactions[i] = begin_with_a_read(t, i + 1);
    bed_second(t);
    t->client = t->second;
    put(t, "", 9);
    cr_assert_eq(complete(t, ""), ALL);
    t->client = t->first;
    for (int i = 0; i < 4; i++) {
        const qry_lookup_reply *read = bed_call(
            t, LOOKUP, "{'keys':[" KEY "],'readOptions':{'transaction':'%s'}}", 9, transactions[i]);
        cr_assert_eq(read->n_found, 1);
    }
}

BED_TEST(a_commit_that_writes_nothing_creates_no_database)
{
    erase(t, "", 1);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_EMPTY), 0);
}

BED_TEST(a_database_is_new_again_after_its_deletion)
{
    put_old(t, BELOW_LEVEL_6, "d", 1);
    for (int round = 0; round < 2; round++) {
        bed_call(t, bed_method(qry_database_delete), "{'name':'projects/p/databases/d'}");
        cr_assert_eq(complete(t, "d"), 0);
        put(t, "d", 1);
        cr_assert_eq(complete(t, "d"), ALL);
    }
}

static CH_WAITS void copy(struct bed *t, const char *from, const char *to, enum qry_action action)
{
    struct qry_run run = { .cluster = { .env = t->env, .txn = t->server->txn }, .id = "1" };
    struct qry_fill fill = {
        .run = &run, .database = TEXT("p/%s", to), .action = action, .work.what = "a clone"
    };
    uint64_t at = 0;
    OK(qry_run_snapshot(&run, TEXT("p/%s", from), QRY_DO_CLONE, &at));
    OK(qry_fill_begin(&fill));
    OK(qry_run_end(&run, qry_fill_clone(&fill, 1)));
}

BED_TEST(a_copy_is_as_complete_as_its_source_even_in_an_emptied_database)
{
    static const enum qry_action actions[] = { QRY_DO_FILL, QRY_DO_RESUME, QRY_DO_CREATE,
                                               QRY_DO_REPLACE };
    put_old(t, BELOW_LEVEL_4, "old", 1);
    put(t, "new", 1);
    copy(t, "new", "same", QRY_DO_FILL);
    cr_assert_eq(complete(t, "same"), ALL);
    for (size_t i = 0; i < sizeof(actions) / sizeof(*actions); i++) {
        const char *id = TEXT("emptied%zu", i);
        put(t, id, 9);
        erase(t, id, 9);
        cr_assert_eq(complete(t, id), ALL);
        copy(t, "old", id, actions[i]);
        put(t, id, 2);
        cr_assert_eq(complete(t, id), 0, "%s", id);
        finds(t, TEXT(",'databaseId':'%s'", id), 2);
    }
}
