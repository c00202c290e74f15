/* test_compression.c: a shard's log is compressed (L6), and its limits count the bytes before
 * compression. */
#include "calls.h"
#include "chassis/metrics.h"

enum { ZONES = 3, LAST = ZONES - 1, VALUE_BYTES = 20000 };

static struct ch_env *envs[ZONES];

static void env_note(struct ch_env *started, const struct world_server *server)
{
    envs[server->zone] = started;
}

static void run_with(ch_fiber_fn *fn, const char *flag)
{
    world_on_start = env_note;
    run_zones(fn, 1, ZONES, ZONES, (const char *[]){ "--shards=1", flag, NULL });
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

/* Writes 400 kB, which take less than 40 kB in the log, while the last zone is away. */
static CH_WAITS void log_fill(void)
{
    rest(45 * CH_S); /* all zones take part */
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
    run_with(zone_falls_behind, "--behind-bytes=256KiB");
    run_with(snapshot_is_due, "--log-bytes=256KiB");
}
