/* The ledger is what projects pay by. So a report counts once, whatever is repeated or lost, and a
 * size that reports got wrong is put right. */
#include "bed.h"
#include "ledger/book.h"

/* The tester keeps the ledger, on the store of the bed's queryserver. */
static struct qry_server *keeper(struct bed *t, const char *cell)
{
    struct qry_server *server = BASE_NEW(&t->arena, struct qry_server);
    server->env = t->env;
    server->txn = t->server->txn;
    memcpy(server->cell, cell, strlen(cell));
    return server;
}

/* Returns the size of project "p"; -1: the commit has failed. */
static CH_WAITS double enter(struct bed *t, const char *cell, const char *json)
{
    QRY_METER(TakeReply) * taken;
    struct qry_sizes sizes = { 0 };
    OK(ch_proto_from_json(&strata__chassis__v1__take_reply__descriptor, base_bytes_str(json),
                          &t->arena, (ProtobufCMessage **)&taken));
    if (base_status_drop(qry_ledger_enter(keeper(t, cell), &taken, 1, &sizes)) != BASE_OK)
        return -1;
    double size = qry_sizes_get(&sizes, BASE_BYTES_LIT("p"));
    qry_sizes_free(&sizes);
    return size;
}

/* One read, and 100 bytes more. */
static const char *report(struct bed *t, int run, int number, const char *database)
{
    return base_arena_printf(
        &t->arena,
        "{\"reports\":[{\"run\":%d,\"number\":%d,\"accounts\":[{\"project\":\"p\","
        "\"database\":\"%s\",\"amounts\":[1,0,0,0,0,0,0,0,100]}]}]}",
        run, number, database);
}

static CH_WAITS double total(struct bed *t, enum ch_measure measure)
{
    Strata__Queryapi__V1__ReadLedgerRequest request = { .last_day = UINT32_MAX };
    double sum = 0;
    do {
        Strata__Queryapi__V1__ReadLedgerReply reply = { 0 };
        OK(qry_book_days(keeper(t, "a"), &request, &t->arena, &reply));
        for (size_t i = 0; i < reply.n_days; i++)
            for (size_t k = 0; k < reply.days[i]->n_accounts; k++)
                sum += reply.days[i]->accounts[k]->amounts[measure];
        request.from = reply.next;
    } while (request.from.len > 0);
    return sum;
}

/* The key is fixed, because an entity's size depends on its id, and on whether that id gives it an
 * entry for __scatter__. */
static CH_WAITS void put(struct bed *t, char name)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A',"
             "'name':'%c'}]}}}]}",
             name);
}

static void enter_twenty(void *arg)
{
    CH_FIBER_ENTRY();
    for (int number = 1; number <= 20;)
        number += enter(arg, "a", report(arg, 2, number, "")) >= 0;
}

BED_TEST(a_report_counts_once)
{
    struct ch_gather gather;
    put(t, 'a');
    t->store.lose_commits = 1;
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), -1);
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), 100);
    cr_assert_eq(enter(t, "a", report(t, 1, 2, "")), 200);
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), 200, "from a collector that was slow");
    t->store.delay_us_max = 1000;
    ch_gather_init(&gather, "collectors");
    for (int i = 0; i < 3; i++)
        ch_gather_add(&gather, enter_twenty, t);
    ch_gather_wait(&gather);
    cr_assert_gt(t->store.aborted, 0);
    cr_assert_eq(total(t, CH_READS), 22);
}

static CH_WAITS void add_byte(struct qry_book *book, void *arg)
{
    qry_book_change(book, "Sp/")->bytes++;
}

static void run_book(void *server)
{
    CH_FIBER_ENTRY();
    OK(qry_book_run(server, add_byte, NULL));
}

/* Tests that run in parallel reset or delete their databases at once, and each tells the ledger. */
BED_TEST(the_transactions_of_one_server_do_not_abort_each_other)
{
    t->store.delay_us_max = 1000;
    ch_gather_many("resets", 30, run_book, keeper(t, "a"));
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), 30 + 100);
}

/* A transaction reads the old rows until the commit that it has conflicted with is synced. */
BED_TEST(a_transaction_waits_for_a_slow_commit_of_another_server)
{
    struct ch_gather gather;
    t->store.sync_us = 200000;
    ch_gather_init(&gather, "servers");
    ch_gather_add(&gather, run_book, keeper(t, "a"));
    ch_gather_add(&gather, run_book, keeper(t, "b"));
    ch_gather_wait(&gather);
    cr_assert_gt(t->store.aborted, 0);
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), 2 + 100);
}

BED_TEST(tables_of_all_zones_are_charged_once_by_time)
{
    const char *table = "{\"stored\":[{\"project\":\"p\",\"database\":\"i\",\"amounts\":[0,0,0,0,0,"
                        "0,0,0,0,1000]}]}";
    put(t, 'a');
    cr_assert_eq(enter(t, "a", table), 1000);
    cr_assert_eq(enter(t, "b", table), 2000);
    ch_sleep_until(t->env, ch_in(t->env, 60 * CH_S));
    cr_assert_eq(enter(t, "a", table), 2000);
    cr_assert_eq(enter(t, "b", table), 2000);
    cr_assert_float_eq(total(t, CH_BYTE_SECONDS), 60 * 2000, 100);
    cr_assert_eq(enter(t, "a", "{}"), 1000, "the table was deleted");
    ch_sleep_until(t->env, ch_in(t->env, 700 * CH_S));
    cr_assert_eq(enter(t, "a", "{}"), 0, "the other zone is gone");
}

BED_TEST(a_recount_finds_what_no_report_has_told)
{
    put(t, 'a');
    OK(qry_ledger_discover(keeper(t, "a")));
    OK(qry_ledger_recount(keeper(t, "a")));
    double one = enter(t, "a", "{}");
    cr_assert_gt(one, 30);
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    put(t, 'b');
    put(t, 'c');
    cr_assert_eq(enter(t, "a", report(t, 1, 1, "")), one + 100);
    ch_sleep_until(t->env, ch_in(t->env, 61 * CH_S));
    OK(qry_ledger_recount(keeper(t, "a")));
    cr_assert_eq(enter(t, "a", "{}"), 3 * one);
}
