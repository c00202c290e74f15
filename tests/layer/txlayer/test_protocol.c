/* test_protocol.c: the log's invariants in the very situations they are for, set up by hand. */
#include "calls.h"
#include "chassis/rpc_client.h"
#include "server/lead.h"
#include "server/server.h"
#include "strata/txlayer/v1/txlayer.strata.h"

/* ---- a shard alone, whose log was written by hand ---- */

struct bench {
    struct ch_env *env;
    struct txn__tables tables;
    struct txn__config config;
    struct txn__metrics metrics;
    struct txn__server server;
    struct txn__shard shard;
};

static CH_WAITS void bench_start(struct bench *bench)
{
    struct tab_client_options options = { .target = "tablet" };
    struct con_log_options log = { .dir = "" };
    *bench = (struct bench){ .env = env(), .server.replay.state = TXN__REPLAY_OVER };
    bench->tables = (struct txn__tables){ .env = bench->env,
                                          .client = tab_client_new(bench->env, &options),
                                          .data_name = BASE_BYTES_LIT("i/tables/txdata") };
    bench->config = (struct txn__config){ .retention = 3600 * CH_S,
                                          .cache_bytes = 1 << 20,
                                          .conflict_bytes = 1 << 20 };
    bench->server.first_shards = 1;
    bench->server.budgets =
        (struct txn__budgets){ .conflict = 1 << 20, .kept = TXN__KEPT_BYTES_MAX };
    bench->server.row_cache =
        (struct txn__row_cache){ .bytes_max = 1 << 20, .map_bytes_max = 1 << 20 };
    txn__metrics_init(bench->env, &bench->metrics);
    bench->shard = (struct txn__shard){ .env = bench->env,
                                        .server = &bench->server,
                                        .config = &bench->config,
                                        .tables = &bench->tables,
                                        .metrics = &bench->metrics };
    OK(txn__shard_open(&bench->shard, &log, "/bench"));
    cr_assert(bench->shard.term, "a group of one leads at once");
    while (!TAILQ_EMPTY(&bench->shard.arrivals))
        cr_assert_eq(ch_cond_wait(&bench->shard.taken, soon()), CH_OK);
}

static CH_WAITS void bench_stop(struct bench *bench)
{
    txn__shard_close(&bench->shard);
    tab_client_free(bench->tables.client);
}

static void take_nothing(void *self, uint64_t index, struct base_bytes command,
                         struct base_buf *reply)
{
}

static void save_nothing(void *self, struct base_buf *out)
{
}

static struct base_status restore_nothing(void *self, struct base_bytes snapshot)
{
    return BASE_STATUS_OK;
}

static CH_WAITS struct con_log *log_open(void)
{
    struct con_machine machine = { take_nothing, save_nothing, restore_nothing, NULL, NULL, NULL };
    struct con_log *log;
    OK(ch_dir_make_durable(env(), "/bench"));
    OK(ch_dir_make_durable(env(), "/bench/shard-0"));
    OK(con_log_open(env(), &(struct con_log_options){ .dir = "/bench/shard-0" }, &machine, &log));
    return log;
}

/* Writes a piece of a batch of one transaction, key = value, as the leader of `term`. */
static CH_WAITS void entry(struct con_log *log, uint64_t term, const char *key, uint64_t timestamp,
                           bool more)
{
    struct base_buf body = { 0 }, bytes = { 0 };
    struct txn__logged_write write = { .key = base_bytes_str(key), .value = base_bytes_str(key) };
    struct txn__logged txn = { .id = BASE_BYTES_LIT("0123456789abcdef"),
                               .database = BASE_BYTES_LIT("db"),
                               .timestamp = timestamp,
                               .writes = &write,
                               .write_count = 1 };
    txn__logged_encode(&txn, &body);
    txn__entry_encode(&(struct txn__entry){ .more = more,
                                            .term = term,
                                            .limit = timestamp + 1000,
                                            .zones = &(struct txn__zones){ 0 },
                                            .body = base_buf_bytes(&body) },
                      &bytes);
    OK(con_log_propose(log, base_buf_bytes(&bytes), soon(), NULL));
    base_buf_free(&body);
    base_buf_free(&bytes);
}

static bool holds(struct txn__lead *lead, const char *key)
{
    struct base_buf full = { 0 };
    struct txn__seen seen;
    txn__full_key(BASE_BYTES_LIT("db"), base_bytes_str(key), &full);
    bool there = txn__rows_get(lead->rows, base_buf_bytes(&full), UINT64_MAX, 0, &seen);
    base_buf_free(&full);
    return there;
}

static void half_batch(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench bench;
    struct con_log *log = log_open();
    entry(log, 1, "kept", 10, false);
    entry(log, 1, "half", 20, true);
    entry(log, 2, "kept too", 30, false);
    entry(log, 2, "half again", 2000, true);
    con_log_close(log);
    bench_start(&bench);
    struct txn__lead *lead = txn__lead_new(&bench.shard);
    struct txn__batch *batch;
    TAILQ_FOREACH(batch, &bench.shard.batches, link)
    OK(txn__lead_take(lead, batch));
    cr_assert(holds(lead, "kept") && holds(lead, "kept too"));
    cr_assert(!holds(lead, "half") && !holds(lead, "half again"));
    /* Its last piece may still come: a snapshot must not cover it. */
    struct con_log_view view;
    con_log_look(bench.shard.log, &view);
    cr_assert_lt(bench.shard.whole, view.applied - 1);
    /* No timestamp that somebody may have been promised is given again. */
    cr_assert_eq(lead->oracle.limit, 3000);
    txn__lead_close(lead, base_status_make(BASE_CANCELLED, "the test is over"));
    txn__lead_unref(lead);
    bench_stop(&bench);
}

Test(protocol, a_batch_without_its_last_piece_is_nothing)
{
    /* L2: its leader died in between; nobody was told that it happened. */
    run(half_batch, 1, NULL);
}

static void aged(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench bench;
    bench_start(&bench);
    struct txn__lead *lead = bench.shard.lead = txn__lead_new(&bench.shard);
    lead->delegate = lead->ready = true;
    entry(bench.shard.log, 1, "key", 10, false);
    rest((TXN_DURATION_S - 10) * CH_S);
    cr_assert(txn__ids_count(bench.shard.ids) && txn__conflict_bytes(lead->conflict));
    rest(60 * CH_S);
    cr_assert(!txn__ids_count(bench.shard.ids) && !txn__conflict_bytes(lead->conflict));
    txn__lead_close(lead, base_status_make(BASE_CANCELLED, "the test is over"));
    txn__lead_unref(lead);
    bench.shard.lead = NULL;
    bench_stop(&bench);
}

Test(protocol, a_delegate_forgets_old_ids_and_conflicts)
{
    /* T4. It gives no timestamps, so only the log tells it how far they have come. */
    run(aged, 1, NULL);
}

static void full_queue(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench bench;
    const txn__commit_op request = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    struct txn__op ops[4] = {
        { .bytes = TXN__QUEUE_BYTES_MAX - 10 }, { .bytes = 11 }, { .bytes = 0 }, { .bytes = 1000 }
    };
    bench_start(&bench);
    struct txn__lead *lead = txn__lead_new(&bench.shard); /* without a committer */
    for (int i = 0; i < 4; i++) {
        ops[i].request = &request;
        ops[i].txn.database = base_bytes_str(i < 3 ? "db" : "another");
        txn__commit_submit(lead, &ops[i], soon());
    }
    cr_assert_eq(ops[3].state, TXN__OP_QUEUED);
    cr_assert(ops[0].state == TXN__OP_QUEUED && ops[2].state == TXN__OP_QUEUED);
    cr_assert(ops[1].state == TXN__OP_DONE && ops[1].status.code == BASE_RESOURCE_EXHAUSTED);
    cr_assert_gt(ops[1].status.retry_ms, 0);
    base_status_free(&ops[1].status);
    txn__commit_wait(lead, &ops[0], ch_in(bench.env, CH_MS)); /* its deadline passes */
    cr_assert_eq(ops[0].status.code, BASE_DEADLINE_EXCEEDED);
    cr_assert(strstr(base_status_text(&ops[0].status), "nothing was done"));
    base_status_free(&ops[0].status);
    txn__commit_submit(lead, &ops[1], soon());
    cr_assert_eq(ops[1].state, TXN__OP_QUEUED);
    txn__lead_close(lead, base_status_make(BASE_CANCELLED, "the test is over"));
    txn__lead_unref(lead);
    base_status_free(&ops[1].status);
    base_status_free(&ops[2].status);
    base_status_free(&ops[3].status);
    bench_stop(&bench);
}

Test(protocol, who_cannot_even_wait_is_told_when_to_come_back)
{
    /* While the tables are slow commits wait. When no more can, the refusal says when to try
     * again. */
    run(full_queue, 1, NULL);
}

/* ---- a cell ---- */

static CH_WAITS void cut_off(size_t server, bool cut)
{
    for (size_t i = 0; i < world->server_count; i++) {
        if (i == server)
            continue;
        ch_sim_net_cut(world->sim, world->servers[server].host, world->servers[i].host, cut);
        ch_sim_net_cut(world->sim, world->servers[i].host, world->servers[server].host, cut);
    }
}

static void forgotten(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t;
    rest(5 * CH_S); /* all have joined */
    OK(put("k", "old", &t));
    size_t old = world_leader(world, 0), now;
    cut_off(old, true);
    /* The old leader takes it, and nobody else hears of it. */
    uint64_t id[2] = { 7, 77 };
    struct txn_write write = { .key = key_of("k"), .value = base_bytes_str("new") };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16) };
    struct base_status status = txn_commit(client, "db", &commit, ch_in(env(), 300 * CH_MS), &t);
    cr_assert(status.code == BASE_DEADLINE_EXCEEDED || status.code == BASE_UNAVAILABLE, "%s",
              base_status_text(&status));
    base_status_free(&status);
    rest(4 * CH_S);
    cr_assert((now = world_leader(world, 0)) != old && now != SIZE_MAX);
    OK(put("l", "another entry in its place", &t));
    cut_off(old, false);
    while ((now = world_leader(world, 0)) != old) { /* until it leads again */
        if (now != SIZE_MAX) {
            ch_sim_crash(world->servers[now].node);
            rest(3 * CH_S);
            world_start(world, now);
        }
        rest(CH_S);
    }
    cr_assert_str_eq(get_at("k", 0), "old");
    OK(txn_commit(client, "db", &commit, soon(), &t));
    cr_assert_str_eq(get_at("k", 0), "new");
}

Test(protocol, a_commit_that_went_under_is_not_confirmed)
{
    /* C3: what a leader knows of commits on their way ends with its term. Leading again, it would
     * otherwise answer the repeated commit with an outcome that never was. */
    static const char *const extra[] = { "--shards", "1", NULL };
    run(forgotten, 3, extra);
}

struct asker {
    const char *address;
    struct ch_done done;
    bool stale, answered;
};

/* A strong read, sent straight to the sleeper, to be found when it wakes. */
static void ask_sleeper(void *arg)
{
    CH_FIBER_ENTRY();
    struct asker *asker = arg;
    struct ch_client *client = ch_client_new(env(), asker->address, NULL);
    struct base_arena arena = { 0 };
    Strata__Txlayer__V1__Key key, *keys = &key;
    Strata__Txlayer__V1__GetOp op, *ops = &op;
    Strata__Txlayer__V1__GetRequest request;
    strata__txlayer__v1__key__init(&key);
    strata__txlayer__v1__get_op__init(&op);
    strata__txlayer__v1__get_request__init(&request);
    key.key = ch_data_str("k");
    op.database = ch_data_str("db");
    op.keys = &keys;
    op.n_keys = 1;
    request.ops = &ops;
    request.n_ops = 1;
    struct ch_call_options options = { .deadline = ch_in(env(), 20 * CH_S), .no_retry = true };
    void *raw;
    struct base_status status = ch_client_call(
        client, &strata__txlayer__v1__tx_layer__service.methods[STRATA__TXLAYER__V1__TX_LAYER__GET],
        &request, &options, &arena, &raw);
    if (!base_failed(status)) {
        const Strata__Txlayer__V1__GetReply *reply = raw;
        asker->answered = true;
        asker->stale = reply->results[0]->outcome->code == BASE_OK &&
                       !base_bytes_eq_str(ch_bytes_of(reply->results[0]->values[0]->value), "new");
    }
    base_status_free(&status);
    base_arena_free(&arena);
    ch_client_free(client);
    ch_done_set(&asker->done);
}

static size_t answers;

static void sleeper(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;
    uint64_t t;
    ch_gate_init(&gate, env(), "test");
    rest(5 * CH_S); /* all have joined */
    OK(put("k", "old", &t));
    size_t old = world_leader(world, 0);
    struct asker askers[8];
    ch_sim_pause(world->servers[old].node, true);
    OK(put("k", "new", &t));
    cr_assert(world_leader(world, 0) != old);
    for (size_t i = 0; i < 8; i++) {
        askers[i] = (struct asker){ .address = world->servers[old].address };
        askers[i].done = (struct ch_done){ 0 };
        OK(ch_gate_spawn(&gate, "asker", ask_sleeper, &askers[i]));
    }
    rest(50 * CH_MS);
    ch_sim_pause(world->servers[old].node, false);
    for (size_t i = 0; i < 8; i++) {
        ch_done_wait_always(&askers[i].done);
        cr_assert(!askers[i].stale, "a sleeper's answer is stale");
        answers += askers[i].answered;
    }
    ch_gate_stop(&gate);
}

Test(protocol, a_leader_that_slept_answers_no_strong_read)
{
    /* R2: requests that wait in its sockets when it wakes are answered by what it surely is, not by
     * what it was when it fell asleep: whichever of its fibers runs first. */
    static const char *const extra[] = { "--shards", "1", NULL };
    for (uint64_t seed = 1; seed <= 30; seed++)
        run_seed(sleeper, seed, 3, extra);
    cr_assert(answers > 60, "%zu answers", answers);
}
