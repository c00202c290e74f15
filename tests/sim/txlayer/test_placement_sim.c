/* test_placement_sim.c: plans change every few seconds, under load and faults, without waiting for
 * the last change. All transactions still fit one order, and in the end the last plan holds. */

#include "excused.h"
#include "nemesis.h"
#include "placed.h"
#include "seeds.h"
#include "test.h"
#include "workload.h"

enum { SHARDS = 6, SERVERS = 6 /* a zone */, LENGTH_S = 45 };

static void run_world(void *arg)
{
    CH_FIBER_ENTRY();
    struct world *world = arg;
    struct ch_env *env = ch_fiber_env();
    struct txn_plan plan = { 3, SHARDS, SHARDS };
    struct base_buf report = { 0 };
    struct workload work = { 0 };
    struct nemesis nemesis;
    placed_wait(world, 3, SHARDS);
    for (size_t z = 0; z < world->zone_count; z++)
        plan_set(world, z, (struct txn_plan){ 3 });
    while (world->server_count < SERVERS * world->zone_count)
        world_add(world);
    work_start(&work, world, 5, LENGTH_S * CH_S, 200 * CH_MS);
    work_move(&work, SHARDS);
    nemesis_start(&nemesis, world, NEMESIS_CRASH | (ch_random(env) & NEMESIS_ALL), LENGTH_S * CH_S);
    while (ch_now(env) < work.until) {
        work.shards = plan.shards; /* entity groups move to added shards too */
        plan.servers = 3 + (unsigned)ch_random_below(env, SERVERS - 2);
        plan.shards += ch_random_below(env, 3) == 0;
        for (size_t z = 0; z < world->zone_count; z++)
            plan_set(world, z, z ? (struct txn_plan){ plan.servers } : plan);
        (void)!ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, 12 * CH_S)));
    }
    nemesis_join(&nemesis);
    work_join(&work);
    placed_wait(world, plan.servers, plan.shards);
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_crash(world->servers[i].node);
    for (size_t i = 0; i < world->server_count; i++)
        world_start(world, i);
    work_judge(&work, nemesis.kinds, &report);
    cr_assert(report.len == 0, "%.*s", (int)report.len, (char *)report.data);
    cr_assert_gt(work.ok, 20);
    base_buf_free(&report);
    work_free(&work);
}

static void run_seeds(uint64_t first, uint64_t count, size_t zones)
{
    FOR_SEEDS (seed, first, count) {
        /* With a short log, new members begin with a snapshot. */
        const char *const flags[] = { "--shards=6", seed % 3 ? "--log-bytes=6KiB" : NULL, NULL };
        struct world *world = world_new(seed, zones, 3 * zones, flags);
        if (seed % 2)
            world_take_horizons(world);
        ch_sim_do(world->sim, run_world, world, 2000 * CH_S);
        world_free(world);
    }
    cr_assert(excused_judge());
}

Test(placement_sim, one_zone)
{
    run_seeds(1000, 4, 1);
}

Test(placement_sim, three_zones)
{
    run_seeds(2000, 1, 3);
}
