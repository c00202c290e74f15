/* test_probe.c: a client's probe fails when another client could do better, or nothing works. A
 * load balancer acts on it, so the result must be the same whichever server is asked first. */
#include "calls.h"
#include "placed.h"

#define TESTER "10.255.255.1"

static void cut(const char *a, const char *b)
{
    ch_sim_net_cut(world->sim, a, b, true);
    ch_sim_net_cut(world->sim, b, a, true);
}

static CH_WAITS void settles_at(bool ready, const char *when)
{
    rest(5 * CH_S);
    for (int i = 0; i < 10; i++) {
        const char *reason = txn_client_probe(client, ch_in(env(), CH_S));
        cr_assert_eq(!reason, ready, "%s, probe %d: %s", when, i, reason ? reason : "ready");
    }
}

static void partitions(void *arg)
{
    CH_FIBER_ENTRY();
    placed_wait(world, 3, 4);
    settles_at(true, "healthy");
    size_t leader = world_leader(world, 0);
    const char *one = world->servers[leader].host;
    cut(TESTER, one);
    settles_at(false, "cut off from a leader");
    for (size_t i = 1; i < 3; i++)
        cut(one, world->servers[(leader + i) % 3].host);
    settles_at(true, "with the majority");
    ch_sim_net_heal(world->sim);
    placed_wait(world, 3, 4);
    settles_at(true, "healed");
    for (size_t i = 1; i < 3; i++) {
        cut(one, world->servers[(leader + i) % 3].host);
        cut(TESTER, world->servers[(leader + i) % 3].host);
    }
    settles_at(false, "with the minority, whose groups were quiescent");
    ch_sim_net_heal(world->sim);
}

Test(probe, needs_every_leader)
{
    run(partitions, 3, NULL);
}

static void lost_shard(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    placed_wait(world, 3, 4);
    plan_set(world, 0, (struct txn_plan){ 6, 12, 4 });
    while (world->server_count < 6)
        world_add(world);
    placed_wait(world, 6, 12);
    for (size_t i = 0, paused = 0; paused < 2; i++) {
        bool member = placed_group(world, i, 0, &arena) != NULL;
        ch_sim_pause(world->servers[i].node, member);
        paused += member;
    }
    settles_at(true, "a shard has lost its majority");
    for (size_t i = 0; i < 6; i++)
        ch_sim_pause(world->servers[i].node, false);
    base_arena_free(&arena);
}

Test(probe, excuses_a_shard_that_has_no_leader)
{
    run(lost_shard, 3, NULL);
}
