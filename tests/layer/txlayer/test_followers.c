/* test_followers.c: followers serve reads while the leader is busy (txlayer/README.md, F1 to F4).
 * The tests set each thread's load, and count where the reads go. */
#include <stdio.h>
#include <sys/param.h>

#include "chassis/metrics.h"
#include "chassis/scaling.h"
#include "groups.h"

static struct ch_env *envs[WORLD_SERVERS_MAX];
static size_t leader;

static void note_env(struct ch_env *started, const struct world_server *server)
{
    envs[server - server->world->servers] = started;
}

static void run_noted(ch_fiber_fn *fn, size_t zones, const char *flag)
{
    world_on_start = note_env;
    run_zones(fn, ch_sim_seed(1), zones, 3 * zones, (const char *[]){ flag, NULL });
}

static void set_load(size_t server, float busy)
{
    ch_thread_load_simulate(envs[server], (struct ch_thread_load){ busy, 0 });
}

static uint64_t count_at(size_t server, const char *name)
{
    return ch_counter(envs[server], name, "", "")->value;
}

static uint64_t at_followers(void)
{
    return probes("txlayer read at a follower");
}

static ch_time slowest;

/* Reads about 150 times a second, and expects the last write. Returns the reads at followers. */
static CH_WAITS uint64_t read_for(ch_time length)
{
    static unsigned version;
    uint64_t before = at_followers();
    char rows[64];
    slowest = 0;
    for (ch_time end = ch_in(env(), length); ch_now(env()) < end; version++) {
        snprintf(rows, sizeof(rows), "a=%u b=%u", version, version);
        set(rows);
        for (int i = 0; i < 10; i++) {
            ch_time begun = ch_now(env());
            SHOWS((version + i) % 2 ? "a b" : "a..c", 0, rows);
            slowest = MAX(slowest, ch_now(env()) - begun);
            rest(2 * CH_MS);
        }
    }
    return at_followers() - before;
}

static CH_WAITS void settle(void)
{
    rest(30 * CH_S);
    leader = world_leader(world, shard_number(0));
}

static CH_WAITS void saturate(void)
{
    settle();
    set_load(leader, 1);
    cr_assert_gt(read_for(5 * CH_S), 100U);
}

static void come_and_go(void *arg)
{
    CH_FIBER_ENTRY();
    settle();
    set_load(leader, 0.5f);
    cr_assert_eq(read_for(4 * CH_S), 0U);
    saturate();
    for (size_t i = 0; i < 3; i++) {
        cr_assert_eq(count_at(i, "strata_txlayer_follower_reads_total") > 0, i != leader);
        cr_assert_eq(count_at(i, "strata_txlayer_applied_rows_total") > 0, i == leader);
    }
    set_load(leader, 0.1f);
    read_for(7 * CH_S);
    cr_assert_eq(read_for(4 * CH_S), 0U);
}

Test(followers, read_only_while_the_leader_is_busy_and_never_apply)
{
    run_noted(come_and_go, 1, NULL);
}

/* A client, and how many of its reads each member has served. */
struct flow {
    struct txn_client *client;
    unsigned served[3];
};

static uint64_t hits_at(size_t server)
{
    return count_at(server, "strata_txlayer_memory_hits_total");
}

/* The clients read in turn, and each thread's load follows its reads. */
static CH_WAITS void read_in_turn(struct flow *flows, size_t count, int seconds)
{
    for (size_t i = 0; i < count; i++)
        flows[i] = (struct flow){ flows[i].client };
    while (seconds--) {
        float reads[3] = { 0 }, all = 0;
        for (ch_time end = ch_in(env(), CH_S); ch_now(env()) < end; all++) {
            struct flow *flow = &flows[(size_t)all % count];
            uint64_t before[3] = { hits_at(0), hits_at(1), hits_at(2) };
            cr_assert_str_eq(get_from(flow->client, "k", 0), "1");
            for (size_t i = 0; i < 3; i++) {
                flow->served[i] += hits_at(i) > before[i];
                reads[i] += hits_at(i) > before[i];
            }
        }
        for (size_t i = 0; i < 3; i++)
            set_load(i, MIN(1, 2 * reads[i] / all));
    }
}

static float share_at(const struct flow *flow, size_t server)
{
    return (float)flow->served[server] /
           (float)(flow->served[0] + flow->served[1] + flow->served[2]);
}

static void staying(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = world_naming(world, 0);
    struct flow flows[3];
    uint64_t at;
    settle();
    OK(put("k", "1", &at));
    for (size_t i = 0; i < 3; i++)
        flows[i].client = world_client(world, naming, 0);
    read_in_turn(flows, 3, 20);
    read_in_turn(flows, 3, 12); /* that is longer than a client remembers the followers */
    for (size_t i = 0; i < 3; i++) {
        float most =
            MAX(MAX(share_at(&flows[0], i), share_at(&flows[1], i)), share_at(&flows[2], i));
        cr_assert_gt(most, 0.85f, "server %zu has at most %.2f of a client's reads", i, most);
        cr_assert_geq(flows[i].served[leader], 10U, "a client does not hear the leader");
    }
    read_in_turn(flows, 1, 6);
    read_in_turn(flows, 1, 4);
    for (size_t i = 0; i < 3; i++)
        cr_assert_float_eq(share_at(&flows[0], i), 0.33, 0.1, "server %zu", i);
    for (size_t i = 0; i < 3; i++)
        txn_client_free(flows[i].client);
    ch_naming_free(naming);
}

Test(followers, each_of_three_clients_stays_with_one_reader_and_a_lone_one_uses_all)
{
    run_noted(staying, 1, NULL);
}

static void turned_off(void *arg)
{
    CH_FIBER_ENTRY();
    settle();
    set_load(leader, 1);
    cr_assert_eq(read_for(5 * CH_S), 0U);
}

Test(followers, can_be_turned_off)
{
    run_noted(turned_off, 1, "--follower-reads=false");
}

static CH_WAITS bool follower_scans(struct txn_client *by)
{
    struct base_arena arena = { 0 };
    struct txn_scan scan = { .bulk = true };
    struct txn_page page = { .more = true };
    uint64_t before = at_followers();
    size_t count = 0;
    for (; page.more; txn_scan_advance(&scan, &page)) { /* the table may end a page anywhere */
        OK(txn_scan(by, "db", page.read_at, &scan, soon(), &arena, &page));
        count += page.count;
    }
    cr_assert_eq(count, 2U);
    base_arena_free(&arena);
    return at_followers() > before;
}

static void long_scans(void *arg)
{
    CH_FIBER_ENTRY();
    settle();
    set_load(leader, 0.7f);
    cr_assert_eq(read_for(1500 * CH_MS), 0U);
    cr_assert(follower_scans(client));
    set_load(leader, 0.5f);
    cr_assert_eq(read_for(3 * CH_S), 0U);
    cr_assert(follower_scans(client));
}

Test(followers, take_long_scans_first)
{
    run_noted(long_scans, 1, NULL);
}

static void table_behind(void *arg)
{
    CH_FIBER_ENTRY();
    saturate();
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .stuck = "stuck" });
    set("x=stuck");
    cr_assert_gt(read_for(2 * CH_S), 100U);
    for (int i = 0; i < 50; i++)
        SHOWS("w..y", 0, "x=stuck");
}

Test(followers, keep_the_rows_that_the_table_lacks)
{
    run_noted(table_behind, 1, "--cache-bytes=1");
}

static void cut_off(void *arg)
{
    CH_FIBER_ENTRY();
    saturate();
    struct world_server *lost = &world->servers[(leader + 1) % 3];
    ch_sim_net_cut(world->sim, world->servers[leader].host, lost->host, true);
    read_for(2 * CH_S);
    cr_assert_lt(slowest, 600 * CH_MS);
    cr_assert_gt(read_for(6 * CH_S), 100U);
    cr_assert_lt(slowest, 50 * CH_MS);
}

Test(followers, one_that_is_cut_off_fails_no_read_and_is_dropped)
{
    run_noted(cut_off, 1, NULL);
}

static void keep_asking(void *arg)
{
    CH_FIBER_ENTRY();
    for (const bool *over = arg; !*over;)
        present();
}

static void late_answers(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather gather;
    bool over = false;
    saturate();
    ch_sim_net_slow(world->sim, world->servers[leader].host, world->servers[(leader + 1) % 3].host,
                    40 * CH_MS);
    ch_gather_init(&gather, "asking");
    ch_gather_add(&gather, keep_asking, &over);
    cr_assert_gt(read_for(8 * CH_S), 100U);
    over = true;
    ch_gather_wait(&gather);
}

Test(followers, a_read_shares_no_question_that_left_before_it_arrived)
{
    run_noted(late_answers, 1, NULL);
}

static void slow_disk(void *arg)
{
    CH_FIBER_ENTRY();
    saturate();
    ch_sim_disk_delay(world->servers[(leader + 1) % 3].node, 20 * CH_MS, 20 * CH_MS);
    cr_assert_gt(read_for(3 * CH_S), 100U);
    cr_assert_lt(slowest, 150 * CH_MS);
}

Test(followers, the_slower_one_does_not_wait_for_a_heartbeat)
{
    run_noted(slow_disk, 1, NULL);
}

static void sharded(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    saturate();
    move("b", "c", 0);
    cr_assert_gt(read_for(2 * CH_S), 100U);
}

Test(followers, read_a_sharded_database)
{
    run_noted(sharded, 1, NULL);
}

static void busy_with_reads(void *arg)
{
    CH_FIBER_ENTRY();
    settle();
    set("a=1 b=1");
    size_t zone = 1 - world->servers[leader].zone;
    struct ch_naming *naming = world_naming(world, zone);
    struct txn_client *far = world_client(world, naming, zone);
    get_from(far, "a", 0);
    for (size_t i = zone; i < world->server_count; i += 2)
        set_load(i, count_at(i, "strata_txlayer_memory_hits_total") ? 1 : 0);
    for (int i = 0; i < 1000; i++) {
        cr_assert_str_eq(get_from(far, "a", 0), "1");
        rest(2 * CH_MS);
    }
    cr_assert(follower_scans(far));
    cr_assert_not(follower_scans(client));
    txn_client_free(far);
    ch_naming_free(naming);
}

Test(followers, relieve_a_delegate_too)
{
    run_noted(busy_with_reads, 2, NULL);
}
