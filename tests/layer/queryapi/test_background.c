/* Background work keeps its progress over timeouts and restarts, is not stopped by a clock that was
 * once ahead, reports its stalls, and leaves nothing behind that grows. */
#include "bed.h"
#include "build/build.h"
#include "chassis/fault.h"
#include "chassis/naming.h"
#include "chassis/trouble.h"
#include "ledger/book.h"

#define LONG_AGO "{'timestampValue':'2001-01-01T00:00:00Z'}"
#define LONG_AGO_UNINDEXED "{'timestampValue':'2001-01-01T00:00:00Z','excludeFromIndexes':true}"
#define NUMBER "{'integerValue':'5'}" /* in an index it is among the timestamps */
#define INDEX                                               \
    "{'index':{'kind':'A','ancestor':'NONE','properties':[" \
    "{'name':'v','direction':'ASCENDING'},{'name':'at','direction':'ASCENDING'}]}}"

static CH_WAITS void pass(struct bed *t, int seconds)
{
    ch_sleep_until(t->env, ch_in(t->env, seconds * CH_S));
}

static struct qry_config *config_of(struct bed *t)
{
    return (struct qry_config *)t->server->config;
}

/* Entities of kind A with the ids 1 to `count`. Statistics are off, because they are entities. */
static CH_WAITS void put(struct bed *t, const char *name_space, int count, const char *at)
{
    struct base_buf all = { 0 };
    for (int id = 1; id <= count; id++)
        base_buf_printf(&all,
                        "%s{'upsert':{'key':{'partitionId':{'namespaceId':'%s'},'path':[{'kind':"
                        "'A','id':'%d'}]},'properties':{'v':" NUMBER ",'at':%s}}}",
                        id > 1 ? "," : "", name_space, id, at);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &all));
    config_of(t)->statistics_every = 0;
}

static size_t count(struct bed *t, const char *letter)
{
    return double_count(&t->store, "p/", base_bytes_str(letter));
}

static CH_WAITS void expire(struct bed *t)
{
    bed_call(t, bed_method(qry_field_update),
             "{'field':{'name':'projects/p/databases/(default)/collectionGroups/A/fields/at',"
             "'ttlConfig':{}},'updateMask':'ttlConfig'}");
}

static CH_WAITS void write_row(struct bed *t, const char *database, struct txn_key key,
                               struct base_bytes value)
{
    struct txn_write write = { .key = key, .value = value };
    OK(qry_write(t->server, database, (struct txn_commit){ .writes = &write, .write_count = 1 },
                 ch_in(t->env, CH_S)));
}

/* The last round, and the last walk, began so many seconds from now. */
static CH_WAITS void last_round(struct bed *t, const char *row, int64_t seconds)
{
    struct base_buf state = { 0 };
    for (int i = 0; i < 2; i++)
        base_buf_put_be64(&state, (uint64_t)(ch_wall_us(t->env) + seconds * 1000000));
    write_row(t, "upkeep", (struct txn_key){ BASE_BYTES_LIT("U"), base_bytes_str(row) },
              base_buf_keep(&t->arena, &state));
}

static const char *troubles(struct bed *t)
{
    struct base_buf text = { 0 };
    ch_trouble_text(t->server->env, &text);
    return base_buf_keep_str(&t->arena, &text);
}
#define TROUBLE(text) cr_assert(strstr(troubles(t), text), "%s", troubles(t))

/* ---- indexes ---- */

BED_TEST(names_of_build_locks_go)
{
    struct ch_naming *naming = ch_naming_new(t->env, "10.0.0.9:7000");
    struct ch_name_entry *names;
    struct ch_lock *lock;
    size_t left;
    for (int i = 0; i < 10; i++) { /* of an earlier release; the last one is held */
        OK(ch_lock_acquire(naming,
                           base_arena_printf(&t->arena, "/local/locks/queryapi/build/%016x", i),
                           BASE_BYTES_EMPTY, ch_in(t->env, CH_S), &lock));
        if (i < 9)
            ch_lock_free(lock);
    }
    pass(t, 100);
    put(t, "", 1, NUMBER);
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    pass(t, 600);
    cr_assert_eq(count(t, "C"), 1u);
    OK(ch_name_list(naming, "/local/locks/queryapi/build", ch_in(t->env, CH_S), &t->arena, &names,
                    &left));
    cr_assert(left == 1 && names[0].locked && ch_lock_held(lock), "%zu", left);
    ch_lock_free(lock);
    ch_naming_free(naming);
}

static CH_WAITS void build_is_whole(struct bed *t, size_t entries)
{
    Strata__Queryapi__V1__ListReply *list = bed_call(t, LIST_INDEXES, "{}");
    cr_assert(list->n_indexes == 1 && list->indexes[0]->ready);
    cr_assert_eq(count(t, "C"), entries);
    cr_assert_eq(double_count(&t->store, "builds", BASE_BYTES_EMPTY), 0u);
}

BED_TEST(a_build_goes_on_after_timeouts)
{
    t->store.plain_answers = true;
    put(t, "", 500, NUMBER);
    put(t, "far", 500, NUMBER);
    t->store.timeout_every = 6;
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    pass(t, 100);
    t->store.timeout_every = 0;
    build_is_whole(t, 1000);
}

BED_TEST(a_build_goes_on_after_restarts)
{
    t->store.plain_answers = true;
    put(t, "", 700, NUMBER);
    put(t, "far", 700, NUMBER);
    t->store.scan_us = 11 * 1000000;
    t->store.delay_us_max = 10; /* or the calls of a killed server would still succeed */
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    for (int i = 0; i < 10; i++) { /* no server lives long enough for all pages */
        bed_restart(t);
        pass(t, 91);
    }
    t->store.scan_us = 0;
    cr_assert_eq(count(t, "C"), 1400u);
    pass(t, 100);
    build_is_whole(t, 1400);
}

/* Some entity of any large page is written before the page commits. */
BED_TEST(writers_do_not_starve_a_build)
{
    put(t, "", 400, NUMBER);
    t->store.delay_us_max = 100000;
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    for (int i = 0; t->server->builds; i++) {
        struct base_buf all = { 0 };
        cr_assert(i < 3000 && t->server->builds->progress.failures == 0);
        for (int id = 1 + i * 7 % 50; id <= 400; id += 50)
            base_buf_printf(&all,
                            "%s{'upsert':{'key':{'path':[{'kind':'A','id':'%d'}]},'properties':{'v'"
                            ":{'integerValue':'%d'},'at':" NUMBER "}}}",
                            all.len ? "," : "", id, i);
        bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
                 base_buf_keep_str(&t->arena, &all));
    }
    cr_assert(ch_sim_probe_count(t->sim, "queryapi build halved a batch") > 0);
    pass(t, 100);
    build_is_whole(t, 400);
}

/* Pages overtake each other and fail, but the progress never passes a missing entry. */
BED_TEST(progress_passes_only_finished_pages)
{
    put(t, "", 300, NUMBER);
    t->store.delay_us_max = 10000;
    OK(ch_fault_set(t->server->env, "queryapi.small_pages", "fail"));
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail@0.2"));
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    for (; t->server->builds; ch_sleep_until(t->env, ch_in(t->env, 5 * CH_MS)))
        cr_assert_leq(t->server->builds->progress.entities, count(t, "C"));
    cr_assert(ch_sim_probe_count(t->sim, "queryapi build page overtook") > 0);
    pass(t, 100);
    build_is_whole(t, 300);
}

BED_TEST(a_stalled_removal_is_reported)
{
    put(t, "", 1, NUMBER);
    bed_call(t, ADMIN_CREATE_INDEX, INDEX);
    pass(t, 10);
    t->store.scan_us = 1000000;
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    while (!t->server->builds->progress.removing)
        ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    t->store.lost = "p/";
    pass(t, 300);
    TROUBLE("removing an index makes no progress");
    TROUBLE("its shard has no leader");
    t->store.lost = NULL;
    pass(t, 200);
    cr_assert_str_eq(troubles(t), "");
    cr_assert_eq(count(t, "C"), 0u);
}

/* ---- expiry and statistics ---- */

BED_TEST(times_in_the_future_stop_no_round)
{
    put(t, "", 1, LONG_AGO);
    put(t, "far", 1, LONG_AGO_UNINDEXED);
    last_round(t, "tp/", 40 * 86400);
    last_round(t, "dp/", 40 * 86400);
    expire(t);
    pass(t, 70);
    cr_assert_eq(count(t, "E"), 0u);
    put(t, "", 1, NUMBER);
    config_of(t)->statistics_every = 3600 * CH_S;
    pass(t, 130);
    cr_assert_gt(count(t, "E"), 1u, "statistics");
}

/* The timestamps of commits stay ahead long after the clock was corrected. */
BED_TEST(rounds_keep_their_period_while_timestamps_are_ahead)
{
    put(t, "", 1, LONG_AGO);
    t->store.last += 40 * QRY_DAY_US;
    expire(t);
    pass(t, 70);
    cr_assert_eq(count(t, "E"), 0u);
    put(t, "", 1, LONG_AGO);
    pass(t, 200);
    cr_assert_eq(count(t, "E"), 1u);
    pass(t, 200);
    cr_assert_eq(count(t, "E"), 0u);
}

/* The first index takes longer than a round, and has nothing to delete. */
BED_TEST(the_pass_through_indexes_goes_on_in_the_next_round)
{
    t->store.plain_answers = true;
    put(t, "", 1000, NUMBER);
    put(t, "far", 1, LONG_AGO);
    last_round(t, "tp/", 0); /* no walk helps for an hour */
    expire(t);
    t->store.scan_us = 40 * 1000000;
    pass(t, 3000);
    cr_assert_eq(count(t, "E"), 1000u);
}

BED_TEST(expiry_goes_on_after_timeouts)
{
    put(t, "", 600, "{'nullValue':null}");
    put(t, "far", 1, LONG_AGO_UNINDEXED);
    expire(t);
    t->store.timeout_every = 13;
    pass(t, 1800);
    cr_assert_eq(count(t, "E"), 600u);
}

BED_TEST(statistics_go_on_after_timeouts)
{
    put(t, "", 200, NUMBER);
    t->store.looks_max = 10;
    t->store.timeout_every = 7;
    config_of(t)->statistics_every = 3600 * CH_S;
    pass(t, 600);
    cr_assert_gt(count(t, "E"), 200u);
}

BED_TEST(stalled_rounds_are_reported)
{
    put(t, "", 1, LONG_AGO);
    expire(t);
    config_of(t)->statistics_every = 3600 * CH_S;
    t->store.lost = "p/";
    pass(t, 130);
    cr_assert_str_eq(troubles(t), "", "not yet");
    pass(t, 200);
    TROUBLE("deleting expired entities makes no progress");
    TROUBLE("counting statistics makes no progress");
    TROUBLE("database p/");
    t->store.down = "no way down";
    pass(t, 300);
    TROUBLE("looking for index builds makes no progress");
    t->store.lost = t->store.down = NULL;
    pass(t, 70);
    cr_assert_str_eq(troubles(t), "");
}

BED_TEST(a_damaged_entity_is_reported_and_the_others_expire)
{
    qry_lookup_request *first =
        bed_request(t, LOOKUP, "{'keys':[{'partitionId':{},'path':[{'kind':'A','id':'1'}]}]}");
    put(t, "", 150, LONG_AGO);
    write_row(t, "p/", qry_row_of(&t->arena, first->keys[0]), BASE_BYTES_LIT("damaged"));
    expire(t);
    pass(t, 300);
    cr_assert_eq(count(t, "E"), 1u);
    for (int i = 0; i < 20; i++, pass(t, 50))
        TROUBLE("entity [A: 1]");
}

/* ---- the ledger ---- */

static CH_WAITS void count_in_the_future(struct qry_book *book, void *arg)
{
    qry_book_change(book, "S%s", (const char *)arg)->at_us = book->now_us + 40 * QRY_DAY_US;
}

static CH_WAITS void mark(struct qry_book *book, void *arg)
{
    qry_book_change(book, "M%s", (const char *)arg)->number = 1;
}

BED_TEST(a_recount_passes_lost_databases_timeouts_and_future_times)
{
    struct qry_server keeper = { .env = t->env };
    struct qry_sizes sizes = { 0 };
    put(t, "", 100, NUMBER);
    keeper.txn = t->server->txn;
    OK(qry_book_run(&keeper, count_in_the_future, "a/"));
    OK(qry_book_run(&keeper, count_in_the_future, "p/"));
    t->store.lost = "a/";
    t->store.looks_max = 50;
    t->store.timeout_every = 4;
    FAILS_WITH(BASE_UNAVAILABLE, "database a/", qry_ledger_recount(&keeper));
    OK(qry_ledger_enter(&keeper, NULL, 0, &sizes));
    cr_assert_gt(qry_sizes_get(&sizes, BASE_BYTES_LIT("p")), 100 * 30);
    qry_sizes_free(&sizes);
}

BED_TEST(the_ledger_forgets_processes_that_ended_long_ago)
{
    struct qry_server keeper = { .env = t->env };
    put(t, "", 1, NUMBER);
    keeper.txn = t->server->txn;
    OK(qry_book_run(&keeper, mark, "old"));
    t->store.last += 2 * QRY_DAY_US;
    OK(qry_book_run(&keeper, mark, "new"));
    t->store.last += 29 * QRY_DAY_US;
    OK(qry_ledger_prune(&keeper));
    cr_assert_eq(double_count(&t->store, "usage", BASE_BYTES_LIT("Mold")), 0u);
    cr_assert_eq(double_count(&t->store, "usage", BASE_BYTES_LIT("Mnew")), 1u);
}
