/* test_spread.c: the workload and the faults of test_txlayer_sim.c, while entity groups move
 * between three shards. STRATA_SEED=n replays a world, STRATA_SEEDS=n runs n, from
 * STRATA_SEEDS_FROM on. */
#include <stdio.h>
#include <stdlib.h>

#include "excused.h"
#include "nemesis.h"
#include "seeds.h"
#include "swarm.h"
#include "test.h"
#include "workload.h"

enum { SHARDS = 3 };

struct run {
    struct world *world;
    unsigned kinds;
};

static void run_world(void *arg)
{
    CH_FIBER_ENTRY();
    struct run *run = arg;
    struct base_buf report = { 0 };
    struct workload work;
    struct nemesis nemesis;
    bool busy = ch_random_below(ch_sim_tester_env(run->world->sim), 3) == 0;
    ch_time length = busy ? 15 * CH_S : 60 * CH_S;
    work_start(&work, run->world, busy ? 12 : 5, length, busy ? 30 * CH_MS : 300 * CH_MS);
    work_move(&work, SHARDS);
    nemesis_start(&nemesis, run->world, run->kinds, length - 5 * CH_S);
    nemesis_join(&nemesis);
    work_join(&work);
    for (size_t i = 0; i < run->world->server_count; i++)
        ch_sim_crash(run->world->servers[i].node);
    for (size_t i = 0; i < run->world->server_count; i++)
        world_start(run->world, i);
    work_judge(&work, run->kinds, &report);
    if (getenv("STRATA_VERBOSE") || report.len)
        fprintf(stderr, "faults %x: %zu ok, %zu aborted, %zu unknown, %zu reads, %zu moves\n%.*s",
                run->kinds, work.ok, work.failed, work.unknown, work.reads, work.moves,
                BASE_FMT(base_buf_bytes(&report)));
    BASE_ASSERT(report.len == 0 && work.ok > 0);
    work_free(&work);
}

static void run_seed(uint64_t seed)
{
    uint64_t mix = seed * 0x9e3779b97f4a7c15ULL;
    size_t zones = seed % 2 ? 1 : 3;
    bool horizons = __builtin_parityll(seed); /* independent of the remainders below */
    const char *const extra[] = { "--shards=3",
                                  "--count-rows=1",
                                  horizons ? "--sweep-every=1s" : "--sweep-every=600s",
                                  "--sweep-behind=100ms",
                                  seed % 3 ? "--log-bytes=6KiB" : "--log-bytes=32MiB",
                                  seed % 5 < 2 ? "--behind-bytes=4KiB" : "--behind-bytes=256MiB",
                                  seed % 7 < 4 ? "--cache-bytes=3KiB" : "--cache-bytes=64MiB",
                                  seed % 11 < 5 ? "--spread-commits=0" : "--spread-commits=5",
                                  "--spread-every=2s",
                                  seed % 4 == 0 ? WORLD_WITNESS : NULL,
                                  NULL };
    world_on_start = seed % 13 % 3 == 1 ? world_use_small_bulk
                     : seed % 13 % 3    ? NULL
                                        : world_use_followers;
    struct run run = { world_new(seed, zones, 3, extra), (unsigned)(mix >> 40) & NEMESIS_ALL };
    if (horizons)
        world_take_horizons(run.world);
    ch_sim_do(run.world->sim, run_world, &run, 2000 * CH_S);
    swarm_keep_probes(run.world->sim);
    world_free(run.world);
}

Test(spread_sim, commits_over_several_shards_are_strictly_serializable, .timeout = 30000)
{
    /* In one zone and in three. Clients die in the middle of commits and of moves. */
    if (getenv("STRATA_SEED"))
        return run_seed(seeds_first(1));
    cr_assert_eq(swarm_run(seeds_first(1), seeds_count(40), run_seed), 0u);
    cr_assert(excused_judge());
    cr_assert(swarm_reached("txlayer share prepared") && swarm_reached("txlayer attempt overdue"));
    cr_assert(swarm_reached("txlayer attempt fenced") &&
              swarm_reached("txlayer spread gap skipped"));
    cr_assert(swarm_reached("txlayer spread range counted by the table"));
    cr_assert(swarm_reached("txlayer spread guess right"));
    cr_assert(swarm_reached("txlayer spread guess wrong"));
    cr_assert(swarm_reached("txlayer guess checked by the client"));
    cr_assert(swarm_reached("txlayer question answered in a round"));
    cr_assert(swarm_reached("txlayer question asked again alone"));
    cr_assert(swarm_reached("txlayer compressed entry taken"));
    cr_assert(swarm_reached("txlayer no owner asked"));
    cr_assert(swarm_reached("txlayer cached page confirmed"));
    cr_assert(swarm_reached("txlayer cached page outdated"));
}
