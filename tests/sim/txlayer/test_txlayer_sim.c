/* test_txlayer_sim.c: random transactions, random faults, one verdict: every acknowledged commit
 * is there once, and all that was read and written fits one order that respects real time and
 * the timestamps. STRATA_SEED=n replays one. */
#include "excused.h"
#include "nemesis.h"
#include "seeds.h"
#include "test.h"
#include "workload.h"

#include <stdio.h>
#include <stdlib.h>

enum { SEEDS = 100 };

static uint64_t gaps_skipped; /* of this test's process */

struct run {
    struct world *world;
    unsigned kinds;
    bool brief;
    struct base_buf report;
    struct workload work;
    struct nemesis nemesis;
};

static void run_world(void *arg)
{
    CH_FIBER_ENTRY();
    struct run *run = arg;
    struct ch_env *env = ch_sim_tester_env(run->world->sim);
    /* A few who think, or many in a hurry, so that several batches are always on their way. */
    bool busy = ch_random_below(env, 4) == 0;
    ch_time length = busy ? 15 * CH_S : 60 * CH_S;
    run->brief = busy;
    work_start(&run->work, run->world, (busy ? 10 : 3) + ch_random_below(env, 5), length,
               busy ? 30 * CH_MS : 300 * CH_MS);
    nemesis_start(&run->nemesis, run->world, run->kinds, length - 5 * CH_S);
    nemesis_join(&run->nemesis);
    work_join(&run->work);
    /* The last word is that of leaders who know only what is on their disks and in the table. */
    for (size_t i = 0; i < run->world->server_count; i++)
        ch_sim_crash(run->world->servers[i].node);
    for (size_t i = 0; i < run->world->server_count; i++)
        world_start(run->world, i);
    work_judge(&run->work, run->kinds, &run->report);
    work_free(&run->work);
}

static void run_seed(uint64_t seed, size_t zones, unsigned kinds)
{
    bool horizons = __builtin_parityll(seed); /* independent of the remainders below */
    /* Small limits reach what takes hours otherwise. */
    const char *const extra[] = { "--shards=2",
                                  "--count-rows=1",
                                  horizons ? "--sweep-every=1s" : "--sweep-every=600s",
                                  "--sweep-behind=100ms",
                                  seed % 3 ? "--log-bytes=6KiB" : "--log-bytes=32MiB",
                                  seed % 5 < 2 ? "--behind-bytes=4KiB" : "--behind-bytes=256MiB",
                                  seed % 4 ? "--cache-bytes=3KiB" : "--cache-bytes=64MiB",
                                  zones > 1 && seed % 2 ? WORLD_WITNESS : NULL,
                                  NULL };
    world_on_start = seed % 13 % 3 == 1 ? world_use_small_bulk
                     : seed % 13 % 3    ? NULL
                                        : world_use_followers;
    struct run run = { .kinds = kinds };
    size_t servers = zones > 1 || seed % 5 ? 3 : 1;
    if (zones > 1 && world_on_start == world_use_followers)
        servers = 5; /* so that a delegate has a follower */
    run.world = world_new(seed, zones, servers, extra);
    if (horizons)
        world_take_horizons(run.world);
    ch_sim_do(run.world->sim, run_world, &run, 2000 * CH_S);
    if (getenv("STRATA_TEST_LOG"))
        fprintf(stderr,
                "seed %llu: %zu ok, %zu aborted, %zu unknown (%zu had happened), %zu reads, %zu "
                "past, %zu faults, %.0f s\n",
                (unsigned long long)seed, run.work.ok, run.work.failed, run.work.unknown,
                run.work.resolved, run.work.reads, run.work.past_reads, run.nemesis.acts,
                (double)ch_sim_now(run.world->sim) / 1e9);
    cr_assert(run.report.len == 0, "STRATA_SEED=%llu: %.*s", (unsigned long long)seed,
              (int)run.report.len, (char *)run.report.data);
    /* A lone server that is paused, and then meets faulty tablets, has hardly any time. Nor has a
     * brief run whose founder is paused before the others vote. */
    size_t least = (run.world->server_count == 1 || run.brief) && (kinds & NEMESIS_PAUSE) ? 0 : 20;
    cr_assert(run.work.ok > least, "STRATA_SEED=%llu: only %zu commits", (unsigned long long)seed,
              run.work.ok);
    base_buf_free(&run.report);
    gaps_skipped += ch_sim_probe_count(run.world->sim, "txlayer gap skipped");
    world_free(run.world);
}

/* A random subset of faults a seed. */
static void run_seeds(uint64_t first, size_t count, size_t zones, unsigned always)
{
    FOR_SEEDS (seed, first, count) {
        uint64_t mix = seed * 0x9e3779b97f4a7c15ULL;
        run_seed(seed, zones,
                 always | ((unsigned)(mix >> 40) & (unsigned)(mix >> 50) & NEMESIS_ALL));
    }
    cr_assert(excused_judge());
    if (!getenv("STRATA_SEED"))
        cr_assert_gt(gaps_skipped, 100 * seeds_count(count),
                     "scans hardly jumped over deleted rows");
}

Test(txlayer_sim, in_fair_weather)
{
    /* Without faults nothing may be unknown or lost: the workload itself is sound. */
    run_seed(7, 1, 0);
    run_seed(8, 3, 0);
    cr_assert(excused_judge());
}

Test(txlayer_sim, leaders_crash_and_pause)
{
    /* A leader that died, or slept through its successor's beginning, acknowledges nothing
     * afterwards. */
    run_seeds(100000, SEEDS / 3, 1, NEMESIS_CRASH | NEMESIS_PAUSE);
}

Test(txlayer_sim, the_tablet_layer_answers_with_unknown_outcomes)
{
    /* Lost requests, lost answers, effects that come late, also from leaders long deposed. */
    run_seeds(200000, SEEDS / 3, 1, NEMESIS_TABLET | NEMESIS_PAUSE);
}

Test(txlayer_sim, everything_at_once)
{
    /* Partitions on every side, clocks that jump, and all of the above. */
    run_seeds(300000, SEEDS / 3, 1, NEMESIS_ALL);
}

Test(txlayer_sim, zones_that_come_and_go)
{
    /* Three zones with one or two txservers each, and clients in two of them. In every other world
     * the third zone is a witness. Reads and writes in all zones fit one order, whatever is cut,
     * paused or burns down. */
    run_seeds(500000, SEEDS / 2, 3, NEMESIS_CRASH | NEMESIS_CUT_PEERS | NEMESIS_PAUSE);
}
