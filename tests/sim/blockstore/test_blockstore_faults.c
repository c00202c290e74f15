/* The blockstore under everything at once: servers and master crash and lose what was not synced,
 * pause, are cut off, run slow or full, bits flip, writers are paused, crash, and take files from
 * each other. What must hold whatever happens: every acknowledged byte is read back, unchanged, by
 * everyone, for ever; nothing a reader has seen goes away; only the latest writer's bytes are after
 * its opening; and when the faults end, all sealed blocks have their replicas, identical.
 *
 * Each seed is a world of its own (faults_world.h); a failing one is named with the line that
 * replays it. Every other one has three masters, of which one leads; every fourth begins as a cell
 * of one machine, and others join while faults go on. */
#include "excused.h"
#include "faults_world.h"
#include "seeds.h"
#include "test.h"

Test(blockstore_faults, no_acknowledged_byte_is_lost)
{
    uint64_t appends = 0;
    FOR_SEEDS (seed, 1, 40) {
        world_begin(seed);
        world_faults();
        world_end();
        appends += w.appends;
    }
    cr_assert_gt(appends, 2 * seeds_count(40), "the writers hardly got through");
    cr_assert(excused_judge());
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
    uint64_t moves = 0;
    FOR_SEEDS (seed, 1, 4) {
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
    cr_assert(getenv("STRATA_SEED") || moves >= seeds_count(4));
    cr_assert(excused_judge());
}
