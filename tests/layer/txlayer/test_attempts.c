/* test_attempts.c: a commit over the shards of b and c, whose client does its part by hand or
 * dies. */
#include "chassis/rpc_client.h"
#include "client/shards.h"
#include "groups.h"
#include "memory/entry.h"
#include "tables/tables.h"
#include "tablet_double_versions.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };

static struct base_arena arena;

static CH_WAITS void *ask(uint32_t nth, const struct ch_method *method, const void *request)
{
    struct ch_client *leader =
        ch_client_new(env(), world->servers[world_leader(world, shard_number(nth))].address, NULL);
    void *reply;
    OK(ch_client_call(leader, method, request, &(struct ch_call_options){ .deadline = soon() },
                      &arena, &reply));
    ch_client_free(leader);
    return reply;
}

static txn__attempt *attempt_new(uint32_t patience_ms)
{
    txn__attempt *attempt = TXN__MESSAGE(&arena, Attempt, attempt);
    attempt->id = ch_data_str("0123456789abcdef");
    attempt->number = attempt->since = (uint64_t)ch_wall_us(env());
    attempt->patience_ms = patience_ms;
    attempt->shards =
        base_arena_memdup(&arena, (uint32_t[]){ shard_number(1), shard_number(2) }, 8);
    attempt->n_shards = 2;
    return attempt;
}

static CH_WAITS txn__commit_result *send_op(uint32_t nth, txn__commit_op *op)
{
    Strata__Txlayer__V1__SurveyRequest survey = STRATA__TXLAYER__V1__SURVEY_REQUEST__INIT;
    Strata__Txlayer__V1__CommitRequest request = STRATA__TXLAYER__V1__COMMIT_REQUEST__INIT;
    op->database = survey.database = ch_data_str("db");
    op->to = txn__target_new(&arena, shard_number(nth),
                             ((txn__survey *)ask(0, TXN__METHOD(SURVEY), &survey))->map->version);
    request.ops = &op;
    request.n_ops = 1;
    return ((Strata__Txlayer__V1__CommitReply *)ask(nth, TXN__METHOD(COMMIT), &request))
        ->results[0];
}

/* The share writes b=new or c=new, and has read the key b2. */
static CH_WAITS txn__commit_result *prepare(uint32_t nth, txn__attempt *attempt)
{
    struct txn__logged_write write = { .key = base_bytes_str(nth == 1 ? "b" : "c"),
                                       .value = BASE_BYTES_LIT("new") };
    txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    struct base_buf packed = { 0 };
    txn__logged_encode(&(struct txn__logged){ BASE_BYTES_LIT("the commit's id."),
                                              BASE_BYTES_LIT("db"), 0, &write, 1 },
                       &packed);
    op.transaction = ch_data_of(base_buf_bytes(&packed));
    op.keys_read = ch_data_str("\2b2");
    op.read_timestamp = present();
    op.attempt = attempt;
    op.patient = true;
    txn__commit_result *result = send_op(nth, &op);
    base_buf_free(&packed);
    return result;
}

static CH_WAITS int standing_at(uint32_t nth, txn__attempt *attempt)
{
    Strata__Txlayer__V1__InquireRequest request = STRATA__TXLAYER__V1__INQUIRE_REQUEST__INIT;
    request.shard = shard_number(nth);
    request.attempt = attempt;
    return (int)((txn__commit_result *)ask(nth, TXN__METHOD(INQUIRE), &request))->standing;
}

static void all_prepared(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    uint64_t before = set("b=old c=old");
    txn__attempt *attempt = attempt_new(20000);
    prepare(1, attempt);
    uint64_t at = prepare(2, attempt)->timestamp;
    restart();
    ch_time begun = ch_now(env());
    set("b3=1 c3=1");
    SHOWS("b2 b3", 0, "b2= b3=1");
    SHOWS("b c", before, "b=old c=old");
    cr_assert_lt(ch_now(env()) - begun, 10 * CH_S);
    set("b2=1");
    cr_assert_geq(ch_now(env()) - begun, 20 * CH_S);
    SHOWS("b c", at - 1, "b=old c=old");
    SHOWS("b c", at, "b=new c=new");
}

Test(attempts, one_that_all_have_prepared_has_happened)
{
    /* P1 and P3: its client may have said so. Only what clashes with it waits (P2). */
    run(all_prepared, 3, fixed);
}

static void below_the_floor(void *arg)
{
    CH_FIBER_ENTRY();
    const struct versions_told *told =
        versions_told(tablet_double_versions(world->tablet), BASE_BYTES_LIT("db\0"));
    world_take_horizons(world);
    spread_abc();
    txn__attempt *attempt = attempt_new(20000);
    prepare(1, attempt);
    int64_t at_us = (int64_t)prepare(2, attempt)->timestamp * TXN__TIMESTAMP_SCALE;
    for (int i = 0; told->floor_us <= at_us; i++, rest(10 * CH_MS))
        cr_assert_lt(i, 4000);
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", BASE_BYTES_LIT("db\0b")), 1);
}

Test(attempts, the_floor_passes_a_prepared_one_only_when_it_is_applied)
{
    /* G7. */
    run(below_the_floor, 1,
        (const char *const[]){ "--spread-commits=0", "--sweep-every=1s", "--sweep-behind=1s",
                               NULL });
}

static CH_WAITS Strata__Txlayer__V1__RecentManyReply *ask_many(txn__target *to, uint64_t timestamp,
                                                               size_t count)
{
    Strata__Txlayer__V1__RecentManyRequest many = STRATA__TXLAYER__V1__RECENT_MANY_REQUEST__INIT;
    many.database = ch_data_str("db");
    many.zone = ch_data_str("local");
    many.to = to;
    many.requests = BASE_NEW_ARRAY(&arena, Strata__Txlayer__V1__RecentRequest *, count);
    for (; many.n_requests < count; many.n_requests++) {
        Strata__Txlayer__V1__RecentRequest *one =
            TXN__MESSAGE(&arena, RecentRequest, recent_request);
        one->scan = TXN__MESSAGE(&arena, ScanRequest, scan_request);
        one->scan->timestamp = timestamp;
        one->scan->start = ch_data_str(many.n_requests ? "x" : "b");
        many.requests[many.n_requests] = one;
    }
    return ask(to ? 1 : 0, TXN__METHOD(RECENT_MANY), &many);
}

static void in_the_way(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    set("b=old c=old");
    rest(CH_S);
    txn__attempt *attempt = attempt_new(5000);
    prepare(1, attempt);
    prepare(2, attempt);
    rest(CH_S);
    txn__commit_op empty = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    send_op(1, &empty); /* for its target */
    uint64_t now = present();
    const Strata__Txlayer__V1__RecentManyReply *reply = ask_many(empty.to, now, 2);
    cr_assert(reply->replies[0]->outcome && !reply->replies[1]->outcome);
    SHOWS("d..e", now, "");
    SHOWS("b..d", now, "b=new c=new");
    cr_assert_eq(ask_many(empty.to, now, 17)->outcome->code, BASE_INVALID_ARGUMENT);
    cr_assert_eq(ask_many(empty.to, 0, 1)->outcome->code, BASE_INVALID_ARGUMENT);
    cr_assert_eq(ask_many(NULL, now, 1)->outcome->code, BASE_INVALID_ARGUMENT);
}

Test(attempts, a_prepared_one_holds_up_no_round_and_is_not_taken_for_applied)
{
    /* S8 and S9 */
    run(in_the_way, 3, fixed);
}

static void half_prepared(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    set("b=old c=old");
    txn__attempt *attempt = attempt_new(1000);
    cr_assert_eq(prepare(1, attempt)->standing, TXN__STANDING(PREPARED));
    SHOWS("b c", 0, "b=old c=old");
    restart();
    rest(30 * CH_S);
    cr_assert_eq(prepare(2, attempt)->standing, TXN__STANDING(REFUSED));
}

Test(attempts, one_that_a_shard_has_refused_never_happens)
{
    /* P4: not even when the share arrives later, at another leader. */
    run(half_prepared, 3, fixed);
}

static void remembered(void *arg)
{
    CH_FIBER_ENTRY();
    txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    spread_abc();
    rest(330 * CH_S); /* the map changes no more */
    txn__attempt *attempt = attempt_new(600000);
    prepare(1, attempt);
    op.decided = TXN__MESSAGE(&arena, Decided, decided);
    op.decided->attempt = attempt->id;
    op.decided->timestamp = prepare(2, attempt)->timestamp;
    send_op(1, &op);
    for (int i = 0; i < 100; i++) /* until both have snapshots */
        set("b3=1 c3=1");
    restart();
    rest(500 * CH_S);
    cr_assert_eq(standing_at(1, attempt), TXN__STANDING(COMMITTED));
    cr_assert_eq(standing_at(2, attempt), TXN__STANDING(PREPARED));
    rest(150 * CH_S);
    SHOWS("b c", 0, "b=new c=new");
    cr_assert_eq(standing_at(1, attempt), TXN__STANDING(REFUSED));
}

Test(attempts, a_decision_stays_until_all_shards_have_it)
{
    /* P6: however long that takes, and no longer. */
    run(remembered, 3, (const char *const[]){ "--spread-commits=0", "--log-bytes=4KiB", NULL });
}

static void first_move(void *arg)
{
    CH_FIBER_ENTRY();
    txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    struct base_buf packed = { 0 };
    uint64_t at;
    rest(20 * CH_S);
    txn__logged_encode(
        &(struct txn__logged){ BASE_BYTES_LIT("the commit's id."), BASE_BYTES_LIT("db") }, &packed);
    op.transaction = ch_data_of(base_buf_bytes(&packed));
    op.map = txn__map_move(&arena, txn__map_first(&arena, shard_number(0), "local"),
                           BASE_BYTES_LIT("b"), BASE_BYTES_EMPTY, TXN__ANY_SHARD, shard_number(1));
    op.attempt = attempt_new(90000);
    op.attempt->shards[1] = shard_number(0);
    cr_assert_eq(send_op(0, &op)->standing, TXN__STANDING(PREPARED));
    enum base_code code = base_status_drop(commit(0, "", 0, "a=1", &at));
    cr_assert(code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED, "code %d", code);
    OK(commit(0, "", 0, "a=2", &at));
    base_buf_free(&packed);
}

Test(attempts, a_first_move_that_hangs_makes_commits_unavailable_until_it_is_given_up)
{
    /* RESOURCE_EXHAUSTED would tell the client that a queue or a disk is full. */
    run(first_move, 3, fixed);
}

static void malformed(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    for (int flaw = 0; flaw < 4; flaw++) {
        txn__attempt *attempt = attempt_new(1000);
        attempt->id.len -= flaw == 0;
        attempt->n_shards = flaw == 1 ? 0 : 2;
        attempt->shards[1] += flaw == 2 ? 5000 : 0;
        attempt->number |= flaw == 3 ? UINT64_MAX : 0;
        cr_assert_eq(prepare(1, attempt)->outcome->code, BASE_INVALID_ARGUMENT);
    }
}

Test(attempts, a_malformed_one_is_refused)
{
    /* It would be in the log for good. */
    run(malformed, 3, fixed);
}

static CH_WAITS void decide(uint32_t nth, const txn__attempt *attempt, uint64_t timestamp)
{
    txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    op.decided = TXN__MESSAGE(&arena, Decided, decided);
    op.decided->attempt = attempt->id;
    op.decided->timestamp = timestamp;
    send_op(nth, &op);
}

static void odd_decisions(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    txn__attempt *attempt = attempt_new(600000);
    decide(1, attempt, present());
    uint64_t prepared = prepare(1, attempt)->timestamp, ahead = prepared + 3600000000;
    prepare(2, attempt);
    cr_assert_eq(prepare(1, attempt)->outcome->code, BASE_UNAVAILABLE);
    const uint64_t decisions[] = { 1, prepared - 1, UINT64_MAX, ahead, 0, prepared, ahead };
    for (size_t i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        for (uint32_t nth = 1; nth <= 2; nth++)
            decide(nth, attempt, decisions[i]);
    uint64_t later = set("b=later");
    cr_assert_gt(later, ahead);
    cr_assert_eq(prepare(1, attempt)->timestamp, ahead);
    restart();
    cr_assert_gt(set("a=1"), later);
    SHOWS("b c", ahead - 1, "b= c=");
    SHOWS("b c", ahead, "b=new c=new");
}

Test(attempts, only_the_first_possible_decision_counts)
{
    /* The leader asserts T1, T2 and P1, so early, impossible and repeated ones must not get far. */
    run(odd_decisions, 3, fixed);
}

static void odd_timestamps(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    for (uint32_t i = 0; i < 16; i++) {
        uint32_t nth = i & 1, reads = i & 2;
        uint64_t before = present();
        uint64_t chosen = (uint64_t[]){ 1, before, before + 5000000, UINT64_MAX }[i / 4];
        struct txn__logged_write write = { .key = base_bytes_str(nth ? "b" : "a") };
        struct base_bytes id = base_bytes_str(base_arena_printf(&arena, "%016u", i));
        txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
        struct base_buf packed = { 0 };
        txn__logged_encode(&(struct txn__logged){ id, BASE_BYTES_LIT("db"), chosen, &write, 1 },
                           &packed);
        op.transaction = ch_data_of(base_buf_bytes(&packed));
        op.keys_read = ch_data_str(reads ? "\2b2" : "");
        op.read_timestamp = chosen;
        const txn__commit_result *result = send_op(nth, &op);
        if (reads && chosen > before)
            cr_assert_eq(result->outcome->code, BASE_INVALID_ARGUMENT);
        else
            cr_assert(result->timestamp > before && result->timestamp <= present(), "case %u", i);
        base_buf_free(&packed);
    }
}

Test(attempts, a_caller_cannot_choose_the_timestamp_of_a_commit)
{
    /* T1: neither by the transaction's own field, nor by its read timestamp, in any owner. */
    run(odd_timestamps, 3, fixed);
}

static void run_writer(void *arg)
{
    CH_FIBER_ENTRY();
    for (int i = 0; i < 20; i++)
        set(arg);
}

static void crowd(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather writers;
    spread_abc();
    ch_time begun = ch_now(env());
    ch_gather_init(&writers, "writers");
    for (int i = 0; i < 12; i++)
        ch_gather_add(&writers, run_writer,
                      (char *[]){ "a=1 b=1", "b=2 c=2", "c=3 a=3", "b=4" }[i % 4]);
    rest(20 * CH_MS);
    move("a", "b", 3);
    ch_gather_wait(&writers);
    cr_assert_lt(ch_now(env()) - begun, 5 * CH_S, "%lld ms",
                 (long long)((ch_now(env()) - begun) / CH_MS));
}

Test(attempts, those_in_each_others_way_all_get_through)
{
    /* P5: they reach their shards in different orders. A change of the map gets its turn among
     * them. */
    run(crowd, 3, fixed);
}

static void run_reader(void *keys)
{
    CH_FIBER_ENTRY();
    shown(keys, 0);
}

static void bystander(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather readers;
    spread_abc();
    prepare(1, attempt_new(20000));
    ch_gather_init(&readers, "readers");
    for (int i = 0; i < 20; i++, rest(70 * CH_MS))
        ch_gather_add(&readers, run_reader, "b");
    ch_time begun = ch_now(env());
    for (int i = 0; i < 10; i++)
        SHOWS("b3", 0, "b3=");
    cr_assert_lt(ch_now(env()) - begun, 200 * CH_MS);
    ch_gather_wait(&readers);
}

Test(attempts, gets_that_wait_for_one_hold_up_no_others)
{
    /* They would fill the messages that all gets of a client share. */
    run(bystander, 3, fixed);
}
