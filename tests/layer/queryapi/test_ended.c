/* A large index is deleted by ending its prefix. The double never drops such rows, so these tests
 * show that nothing reads them meanwhile, and that no index gets their id. */
#include "bed.h"
#include "build/build.h"
#include "chassis/version.h"
#include "ledger/book.h"
#include "names_double.h"
#include "queryapi/checker.h"
#include "queryapi/fill.h"
#include "request/kind_walk.h"

enum { VALUES = 70, LARGE = VALUES * VALUES };
_Static_assert((int)LARGE > QRY_KIND_PAGE_ROWS, "a large index has more than a page");

#define MUTATE(what) "{'mode':'NON_TRANSACTIONAL','mutations':[{" what "}]}"
#define KEY "{'path':[{'kind':'A','id':1}]}"

const char *ch_stamp(void)
{
    return CH_STAMP_MARK "6 test";
}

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
static CH_WAITS void populate(struct bed *t, const char *level, int values)
{
    const char *list = "";
    t->argv[4] = "--statistics-every=0s";
    names_double_publish(t->names, "/local/settings/level", level, true);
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
    populate(t, "6", VALUES);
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

BED_TEST(below_level_6_the_entries_are_deleted)
{
    populate(t, "5", VALUES);
    delete_index(t);
    cr_assert_eq(entries(t), 0);
}

BED_TEST(the_id_of_a_small_index_is_given_again_but_none_that_has_ended)
{
    t->store.plain_answers = true;
    populate(t, "6", 3);
    delete_index(t);
    cr_assert_eq(load(t), 1);
    delete_index(t);
    end_first_id(t);
    cr_assert_eq(load(t), 2);
}

BED_TEST(a_restore_into_an_emptied_database_may_use_an_ended_id)
{
    populate(t, "6", VALUES);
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
    populate(t, "6", 3);
    pass(t, CH_S);
    end_first_id(t);
    OK(qry_builds_note((struct qry_database){ t->env, t->server->txn, "p/", CH_NEVER, &t->arena }));
    pass(t, 60 * CH_S);
    cr_assert(strstr(bed_json(t, bed_call(t, LIST_INDEXES, "{}")), "the id of a deleted index"));
    cr_assert_eq(load(t), 2);
}
