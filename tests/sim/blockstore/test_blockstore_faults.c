/* The blockstore under everything at once: servers and master crash and lose what was not synced,
 * pause, are cut off, run slow or full, bits flip, writers are paused, crash, and take files from
 * each other. What must hold whatever happens: every acknowledged byte is read back, unchanged, by
 * everyone, for ever; nothing a reader has seen goes away; only the latest writer's bytes are after
 * its opening; and when the faults end, all sealed blocks have their replicas, identical.
 *
 * Each seed is a world of its own (faults_world.h); a failing one is named with the line that
 * replays it. Every other one has three masters, of which one leads; every fourth begins as a cell
 * of one machine, and others join while faults go on. */
#include <time.h>

#include "faults_world.h"
#include "seeds.h"
#include "test.h"

static void world(uint64_t seed)
{
    world_begin(seed);
    world_faults();
    world_end();
}

Test(blockstore_faults, no_acknowledged_byte_is_lost)
{
    const char *one = getenv("STRATA_SEED"), *first = getenv("STRATA_SEEDS_FROM"),
               *count = getenv("STRATA_SEEDS");
    if (one) {
        world(strtoull(one, 0, 10));
        return;
    }
    uint64_t from = first ? strtoull(first, 0, 10) : 1, n = count ? strtoull(count, 0, 10) : 1000;
    struct timespec t0, t;
    clock_gettime(CLOCK_MONOTONIC, &t0);
    uint64_t done = 0, appends = 0;
    for (uint64_t seed = from; seed < from + n; seed++, done++) {
        clock_gettime(CLOCK_MONOTONIC, &t);
        if (!count && t.tv_sec - t0.tv_sec >= 12) /* as many seeds as twelve seconds hold */
            break;
        world(seed);
        appends += w.appends;
    }
    fprintf(stderr, "%llu seeds from %llu, %llu appends acknowledged\n", (unsigned long long)done,
            (unsigned long long)from, (unsigned long long)appends);
    cr_assert(done > 0 && appends > 100);
}

/* A master adds its counters to the world's probes when it ends. */
static uint64_t moves_so_far(void)
{
    for (size_t i = 0; i < w.cluster.master_count; i++)
        ch_sim_crash(w.cluster.masters[i].node);
    return ch_sim_probe_count(w.sim, "strata_blockmaster_moves_total");
}

/* Three servers take all data. The other two come with the faults, and blocks move to them. */
Test(blockstore_faults, nor_while_blocks_move)
{
    const char *one = getenv("STRATA_SEED"), *many = getenv("STRATA_SEEDS");
    uint64_t first = one ? strtoull(one, 0, 10) : 1, moves = 0;
    uint64_t count = one ? 1 : many ? strtoull(many, 0, 10) : seeds_count(4);
    for (uint64_t seed = first; seed < first + count; seed++) {
        world_begin(seed);
        restart_dead();
        ch_sim_kill(w.cluster.servers[3].node);
        ch_sim_kill(w.cluster.servers[4].node);
        run_for(5 * CH_S);
        restart_dead();
        world_faults();
        moves += moves_so_far();
        world_end();
    }
    fprintf(stderr, "%llu replicas moved during faults\n", (unsigned long long)moves);
    cr_assert(one || moves >= count);
}
