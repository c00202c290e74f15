/* test_history.c: worlds that live long enough to write, skip, read and expire history files (ADR
 * 0050), under faults. No deleted row returns, and reads in the past stay exact (cell_past.c). */
#include "cell.h"
#include "chassis/version.h"
#include "excused.h"
#include "seeds.h"
#include "swarm.h"
#include "test.h"

enum { SEEDS = 6, SERVED_S = 60, RUN_S = 2000, LIVE_MAX = 60, LIVE_BYTES = 1000 };
/* A fault delays a write by less than the retention (txlayer/README.md, G9). */
enum { FAULTS_S = 16, PAUSE_S = 4, CALM_S = 14 };

static CH_WAITS void faults(void)
{
    unsigned some = (unsigned)cell_below(FAULTS_ALL + 1);

    some &= (unsigned)cell_below(FAULTS_ALL + 1);
    /* The load needs the true time to judge a refusal. */
    cell_faults((some | FAULT_KILL | FAULT_MOVE) & ~(unsigned)FAULT_CLOCK, FAULTS_S * CH_S,
                PAUSE_S * CH_S);
    cell_wait_served(SERVED_S * CH_S);
}

static CH_WAITS void await_further(const char *probe)
{
    uint64_t count = ch_sim_probe_count(cell.sim, probe);

    for (int seconds = 0; ch_sim_probe_count(cell.sim, probe) == count; seconds++) {
        MUST(seconds < 200, "the world does not reach \"%s\"", probe);
        cell_rest(CH_S, CH_S);
    }
}

/* The zone must copy again. It then writes versions that are older than its history files (H3). */
static CH_WAITS void zone_falls_behind(void)
{
    size_t zone = cell_below(CELL_MACHINES);

    cell_rest(CALM_S * CH_S, CALM_S * CH_S); /* until all zones have some */
    cell_machine_off(zone);
    await_further("txlayer zone left behind");
    cell_rest(0, CALM_S * CH_S);
    cell_machine_on(zone);
}

/* With a large file of live rows, some merges take only the newer files (H1). */
static CH_WAITS void write_live_rows(struct ds_api *api)
{
    struct base_arena *arena = &cell.arena;

    for (uint64_t i = cell_below(LIVE_MAX); i > 0; i--) {
        ds_entity *entity = ds_entity_new(arena, "Live", base_arena_printf(arena, "v%" PRIu64, i));
        ds_mutation *mutation = ds_upsert(arena, entity);

        ds_set_text(arena, entity, "text", cell_text(arena, i << 32, LIVE_BYTES));
        MUST(ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE, "%s",
             api->said);
    }
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    cell_loads_begin(&api);
    write_live_rows(&api);
    /* These rows may make two zones copy. The history begins after that, so they have it (Z5). */
    if (cell.options.zones)
        cell_rest(CALM_S * CH_S, CALM_S * CH_S);
    cell_clients_start();
    if (cell.options.spread)
        cell_shards_move();
    cell_rest(CALM_S * CH_S, CALM_S * CH_S);
    if (cell.options.upgrades) {
        faults();
        cell_level_check();
        cell.options.upgrades = false;
    }
    await_further("tablet history skipped");
    if (cell.options.zones)
        zone_falls_behind();
    faults();
    cell_wait_healthy(SERVED_S * CH_S);
    if (cell.options.zones) /* late writes are merged when the history is a minute old */
        cell_rest(2 * CALM_S * CH_S, 3 * CALM_S * CH_S);
    await_further("tablet history file written");
    if (cell.options.history_s < RUN_S)
        await_further("tablet history file expired");
    cell_clients_stop();
    cell_loads_check(&api);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": %" PRIu64 " calls ok, %" PRIu64 " faults, %.0f s\n",
                cell.seed, cell.counts.ok, cell.counts.faults, (double)ch_sim_now(cell.sim) / 1e9);
    ds_close(&api);
    cell_down();
}

static void run_seed(uint64_t seed)
{
    static const int64_t retentions_s[] = { 15, 30, 60, 15, 3600 };

    cell_watch();
    cell_begin(
        seed, &(struct cell_options){ .loads = LOAD_PAST,
                                      .history_s = retentions_s[seed % 5],
                                      .followers = seed % 11 < 5,
                                      .spread = seed % 2,
                                      .zones = seed % 3 == 0,
                                      .upgrades = seed % 7 < 2,
                                      .limits = (const char *[]){ "--behind-bytes=16KiB", NULL } });
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, history_files_in_a_swarm_of_faults, .timeout = 30000)
{
    static const char *const probes[] = { "tablet history read",
                                          "tablet history file expired",
                                          "tablet history merged with current files",
                                          "tablet versions dropped in a merge",
                                          "stale version of a deleted entity refused",
                                          "txlayer share prepared",
                                          "txlayer zone left behind",
                                          "level raised" };

    cr_assert_eq(swarm_run(seeds_first(14000), seeds_count(SEEDS), run_seed), 0u);
    for (size_t i = 0; seeds_count(SEEDS) >= SEEDS && i < sizeof(probes) / sizeof(*probes); i++)
        cr_assert(swarm_reached(probes[i]), "%s", probes[i]);
    cr_assert(excused_judge());
}
