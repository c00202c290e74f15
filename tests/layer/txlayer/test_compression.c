/* test_compression.c: a shard's log is compressed only when no zone can roll back (L6), and its
 * limits count the bytes before compression. */
#include <stdio.h>

#include "calls.h"
#include "chassis/metrics.h"
#include "chassis/version.h"

enum { ZONES = 3, LAST = ZONES - 1, VALUE_BYTES = 20000 };

static struct ch_env *envs[ZONES];

static void env_note(struct ch_env *started, const struct world_server *server)
{
    envs[server->zone] = started;
}

static void run_with(ch_fiber_fn *fn, size_t servers, const char *flag)
{
    world_stamp = CH_STAMP_MARK "6 test";
    world_on_start = env_note;
    run_zones(fn, 1, ZONES, servers, (const char *[]){ "--shards=1", flag, NULL });
}

static CH_WAITS void level_set(size_t zone, const char *level)
{
    char name[64];
    snprintf(name, sizeof(name), CH_LEVEL_NAME, world->zones[zone].name);
    names_double_publish(world->zones[zone].names, name, level, true);
    rest(15 * CH_S);
}

static CH_WAITS bool write_is_compressed(void)
{
    static char value[VALUE_BYTES + 1];
    const struct ch_counter *logged =
        ch_counter(envs[world_leader(world, 0)], "strata_txlayer_log_bytes_total", "", "");
    uint64_t before = logged->value, timestamp;
    OK(put("k", memset(value, 'v', VALUE_BYTES), &timestamp));
    return logged->value - before < VALUE_BYTES / 10;
}

static void last_zone_is_late(void *arg)
{
    CH_FIBER_ENTRY();
    for (size_t zone = 0; zone < ZONES; zone++)
        level_set(zone, zone == LAST ? "5" : "6");
    cr_assert_not(write_is_compressed());
    if (world->server_count < ZONES)
        world_add(world);
    level_set(LAST, "6");
    cr_assert(write_is_compressed());
}

Test(compression, waits_for_every_zone)
{
    /* The last zone has data, or is a witness, or has no member yet. */
    run_with(last_zone_is_late, ZONES, NULL);
    run_with(last_zone_is_late, ZONES, WORLD_WITNESS);
    run_with(last_zone_is_late, ZONES - 1, NULL);
}

/* Writes 400 kB, which take less than 40 kB in the log, while the last zone is away. */
static CH_WAITS void log_fill(void)
{
    for (size_t zone = 0; zone < ZONES; zone++)
        level_set(zone, "6");
    ch_sim_crash(world->servers[LAST].node);
    for (int i = 0; i < 20; i++)
        cr_assert(write_is_compressed());
    rest(5 * CH_S);
}

static void zone_falls_behind(void *arg)
{
    CH_FIBER_ENTRY();
    log_fill();
    cr_assert_gt(ch_sim_probe_count(world->sim, "txlayer zone left behind"), 0);
}

static void snapshot_is_due(void *arg)
{
    CH_FIBER_ENTRY();
    log_fill();
    cr_assert_gt(
        ch_counter(envs[0], "strata_consensus_snapshots_total", "group=\"shard-0\"", "")->value, 0);
}

Test(compression, raises_no_limit)
{
    /* These limits bound the memory of a member that catches up, and that of a recovery. */
    run_with(zone_falls_behind, ZONES, "--behind-bytes=256KiB");
    run_with(snapshot_is_due, ZONES, "--log-bytes=256KiB");
}
