/* The pace of expiry follows its backlog, nothing holds up the other entities, `strata status`
 * reports a backlog, and a round does not read what cannot have expired. The time is simulated. */
#include "bed.h"
#include "chassis/metrics.h"
#include "chassis/trouble.h"
#include "upkeep/upkeep.h"

enum { HOUR = 3600, DAY = 24 * HOUR };

static CH_WAITS void pass(struct bed *t, int seconds)
{
    ch_sleep_until(t->env, ch_in(t->env, seconds * CH_S));
}

/* Entities of kind A expire by `at`. */
static CH_WAITS void expire(struct bed *t, const char *project)
{
    bed_call(t, bed_method(qry_field_update),
             "{'field':{'name':'projects/%s/databases/(default)/collectionGroups/A/fields/at',"
             "'ttlConfig':{}},'updateMask':'ttlConfig'}",
             project);
}

static CH_WAITS void begin(struct bed *t)
{
    bed_call(t, LIST_INDEXES, "{}");
    ((struct qry_config *)t->server->config)->statistics_every = 0; /* they are entities too */
}

struct entities {
    int count, after_id, expire_in_s;
    bool unindexed;
    const char *project; /* NULL: p */
};

/* The store's delays do not apply to the writer. */
static CH_WAITS void put(struct bed *t, struct entities e)
{
    struct base_buf all = { 0 }, at = { 0 };
    uint64_t delay = t->store.delay_us_max;
    int64_t us = ch_wall_us(t->env) + e.expire_in_s * (CH_S / CH_US);
    OK(ch_proto_to_json(&qry_time_of(&t->arena, (uint64_t)us)->base, false, &at));
    for (int i = 1; i <= e.count; i++)
        base_buf_printf(&all,
                        "%s{'upsert':{'key':{'path':[{'kind':'A','id':'%d'}]},'properties':{'at':"
                        "{'timestampValue':%.*s,'excludeFromIndexes':%s}}}}",
                        i > 1 ? "," : "", e.after_id + i, BASE_FMT(base_buf_bytes(&at)),
                        e.unindexed ? "true" : "false");
    t->store.delay_us_max = 0;
    bed_call(t, COMMIT, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             e.project ? e.project : "p", base_buf_keep_str(&t->arena, &all));
    t->store.delay_us_max = delay;
    base_buf_free(&at);
}
#define PUT(...) put(t, (struct entities){ __VA_ARGS__ })

static size_t left(struct bed *t, const char *database)
{
    return double_count(&t->store, database, BASE_BYTES_LIT("E"));
}

static const char *troubles(struct bed *t)
{
    struct base_buf text = { 0 };
    ch_trouble_text(t->server->env, &text);
    return base_buf_keep_str(&t->arena, &text);
}

/* ---- the pace ---- */

/* A page takes 2 s, so pages of 100 with their rests delete 10 entities a second. The writer
 * inserts 100 a second. */
static CH_WAITS void keeps_up(struct bed *t, struct entities e)
{
    t->store.plain_answers = true;
    begin(t);
    ((struct qry_config *)t->server->config)->ttl_every = 2 * CH_S;
    expire(t, "p");
    t->store.delay_us_max = 500000;
    for (e.count = 500; e.after_id < 25000; e.after_id += e.count, pass(t, 5)) {
        put(t, e);
        cr_assert_lt(left(t, "p/"), 10000u);
        cr_assert_str_eq(troubles(t), "");
    }
}

BED_TEST(expiry_keeps_up_with_a_writer)
{
    keeps_up(t, (struct entities){ 0 });
}

BED_TEST(expiry_keeps_up_without_an_index)
{
    keeps_up(t, (struct entities){ .unindexed = true });
}

/* These entities have not waited, although their timestamps are old. */
BED_TEST(a_small_backlog_goes_in_small_commits_with_rests)
{
    t->store.plain_answers = true;
    begin(t);
    expire(t, "p");
    PUT(1000, .expire_in_s = -DAY);
    uint64_t commits = t->server->commits->value;
    int seconds = 0;
    t->store.scan_us = 200000;
    for (; left(t, "p/") > 0; pass(t, 1))
        seconds += left(t, "p/") < 1000;
    cr_assert_eq(t->server->commits->value - commits, 10u);
    cr_assert_geq(seconds, 9);
}

/* Each entity has three rows, and a commit of 256 rows would queue behind loaders. */
BED_TEST(a_late_backlog_goes_in_one_page_of_commits_that_pass_loaders)
{
    begin(t);
    struct qry_config *config = (struct qry_config *)t->server->config;
    config->ttl_every = 0;
    expire(t, "p");
    PUT(100 + 2000);
    pass(t, 600);
    uint64_t commits = t->server->commits->value;
    config->ttl_every = 300 * CH_S;
    pass(t, 70);
    cr_assert_eq(left(t, "p/"), 0u);
    cr_assert_geq(t->store.limit_max, 2000u);
    cr_assert_gt(t->server->commits->value - commits, 2000u * 3 / 256);
}

/* ---- nothing holds up the others ---- */

/* No haste helps against such short pages. */
static void slow_down(struct bed *t)
{
    t->store.plain_answers = true;
    t->store.looks_max = 5;
    t->store.scan_us = 2000000;
}

BED_TEST(databases_take_turns)
{
    begin(t);
    PUT(1000);
    PUT(1, .project = "q");
    expire(t, "p");
    expire(t, "q");
    slow_down(t);
    pass(t, 150);
    cr_assert_eq(left(t, "q/"), 0u);
    cr_assert_gt(left(t, "p/"), 0u);
}

/* Each of them takes a commit of its own, so their one page takes minutes. */
BED_TEST(large_entities_do_not_prolong_a_turn)
{
    begin(t);
    for (int id = 1; id <= 30; id++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A',"
                 "'id':'%d'}]},'properties':{'at':{'timestampValue':'2001-01-01T00:00:00Z'},"
                 "'text':{'stringValue':'%*d','excludeFromIndexes':true}}}}]}",
                 id, 150000, 0);
    PUT(1, .project = "q");
    expire(t, "p");
    expire(t, "q");
    t->store.delay_us_max = 2000000;
    pass(t, 180);
    cr_assert_eq(left(t, "q/"), 0u);
    cr_assert_gt(left(t, "p/"), 0u);
    pass(t, 600);
    cr_assert_eq(left(t, "p/"), 0u);
}

BED_TEST(a_locked_entity_is_left_to_the_next_pass)
{
    begin(t);
    bed_call(
        t, bed_method(qry_database_update),
        "{'database':{'name':'projects/p/databases/(default)','concurrencyMode':'PESSIMISTIC'},"
        "'updateMask':'concurrencyMode'}");
    PUT(300);
    expire(t, "p");
    Google__Datastore__V1__BeginTransactionResponse *begun = bed_call(t, BEGIN, "{}");
    for (int i = 0; i < 120; i++, pass(t, 1))
        bed_call(t, LOOKUP,
                 "{'readOptions':{'transaction':'%s'},'keys':[{'path':[{'kind':'A','id':'7'}]},"
                 "{'path':[{'kind':'B','id':'%d'}]}]}",
                 bed_base64(t, begun->transaction), i + 1);
    cr_assert_eq(left(t, "p/"), 1u);
    pass(t, 400);
    cr_assert_eq(left(t, "p/"), 0u);
    cr_assert_str_eq(troubles(t), "");
}

/* The entities are read together with the definitions' version, which may be left unread. */
BED_TEST(nothing_expires_by_a_policy_that_was_removed_during_the_scan)
{
    begin(t);
    for (int i = 0; i < 40; i++) {
        const char *project = base_arena_printf(&t->arena, "p%d", i);
        const char *database = base_arena_printf(&t->arena, "%s/", project);
        PUT(10, .expire_in_s = -DAY, .project = project);
        expire(t, project);
        t->store.scan_us = 3000000;
        for (uint64_t rows = t->store.bulk_rows; t->store.bulk_rows == rows;)
            pass(t, 1);
        t->store.scan_us = 0;
        bed_call(t, bed_method(qry_field_update),
                 "{'field':{'name':'projects/%s/databases/(default)/collectionGroups/A/fields/at'},"
                 "'updateMask':'ttlConfig'}",
                 project);
        pass(t, 1); /* for deletions that were under way already */
        size_t before = left(t, database);
        pass(t, 10);
        cr_assert(before > 0 && left(t, database) == before, "%s had %zu", project, before);
    }
}

/* ---- the report ---- */

static CH_WAITS void is_reported_late_and_ends(struct bed *t)
{
    slow_down(t);
    for (int i = 0; i < 15; i++, pass(t, 60))
        cr_assert_str_eq(troubles(t), "");
    pass(t, 420);
    for (int i = 0; i < 20; i++, pass(t, 10))
        cr_assert(strstr(troubles(t),
                         "deleting expired entities falls behind: expired entities of kind A in "
                         "projects/p/databases/(default) have waited 2"),
                  "%s", troubles(t));
    t->store.scan_us = 0;
    pass(t, 180);
    cr_assert_eq(left(t, "p/"), 0u);
    cr_assert_str_eq(troubles(t), "");
}

BED_TEST(a_backlog_counts_from_its_policy)
{
    begin(t);
    PUT(4500);
    pass(t, HOUR);
    expire(t, "p");
    is_reported_late_and_ends(t);
}

BED_TEST(a_backlog_counts_from_its_writes)
{
    begin(t);
    expire(t, "p");
    pass(t, HOUR);
    PUT(4500, .expire_in_s = -DAY);
    is_reported_late_and_ends(t);
}

/* ---- the walk. With a round every 5 s, there may be one every minute. ---- */

static CH_WAITS void walk_once(struct bed *t)
{
    begin(t);
    ((struct qry_config *)t->server->config)->ttl_every = 5 * CH_S;
    PUT(200, .expire_in_s = DAY);
    PUT(1, 200, 600, .unindexed = true);
    expire(t, "p");
    pass(t, 30);
}

BED_TEST(no_entity_is_read_until_one_can_have_expired)
{
    walk_once(t);
    uint64_t rows = t->store.bulk_rows;
    PUT(200, .expire_in_s = DAY);
    pass(t, 500);
    cr_assert_eq(t->store.bulk_rows, rows);
    pass(t, 100);
    cr_assert_eq(left(t, "p/"), 200u);
    PUT(1, .unindexed = true);
    pass(t, 70);
    cr_assert_eq(left(t, "p/"), 199u);
}

BED_TEST(a_write_that_its_server_never_listed_expires)
{
    walk_once(t);
    pass(t, 600);
    PUT(1, .unindexed = true);
    qry_upkeep_free(t->server);
    pass(t, 1500);
    cr_assert_eq(left(t, "p/"), 199u);
}

/* Below feature level 6 no server listed such writes, and the state had only its two times. */
BED_TEST(no_walk_is_left_out_after_a_state_of_an_earlier_release)
{
    walk_once(t);
    struct txn_page rows = bed_rows(t, t->server->txn, "upkeep", "t", "u");
    cr_assert(rows.count == 1 && rows.rows[0].value.data[16] == 'J');
    const struct txn_write old = { .key.key = rows.rows[0].key,
                                   .value = base_bytes(rows.rows[0].value.data, 16) };
    OK(qry_write(t->server, "upkeep", (struct txn_commit){ .writes = &old, .write_count = 1 },
                 CH_NEVER));
    PUT(1, .unindexed = true);
    qry_upkeep_free(t->server);
    pass(t, 70);
    cr_assert_eq(left(t, "p/"), 200u);
}
