/* test_cell.c: a whole cell from a seed: see cell.h. Whatever goes wrong: nothing acknowledged is
 * lost, nothing is done twice, all that is read and written fits one order that respects real time,
 * indexes show what entities do; and when the trouble is over, the cell serves again without help.
 *
 * STRATA_SEED=n replays a seed, STRATA_SEEDS=n runs n seeds a test (STRATA_SEEDS_FROM: the first).
 */
#include <sys/wait.h>
#include <unistd.h>

#include "cell.h"
#include "excused.h"
#include "swarm.h"
#include "seeds.h"
#include "test.h"

enum { SERVED_S = 30, HEALTHY_S = 60, RUN_S = 10000 };

struct plan {
    unsigned kinds;
    ch_time length, pause_max;
    unsigned loads; /* 0: all */
};

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    const struct plan *plan = arg;
    struct ds_api api;
    ch_time healed;

    cell_up();
    ds_open(&api, cell_env(), 0);
    cell_loads_begin(&api);
    if (cell.options.aging)
        cell_aging_begin(&api);
    cell_clients_start();
    if (cell.options.spread)
        cell_shards_move();
    cell_wait_served(SERVED_S * CH_S);
    cell_faults(plan->kinds, plan->length, plan->pause_max);
    healed = ch_now(cell_env());
    cell_wait_served(SERVED_S * CH_S);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": every client through every load after %.1f s\n",
                cell.seed, (double)(ch_now(cell_env()) - healed) / 1e9);
    cell_wait_healthy(HEALTHY_S * CH_S);
    if (cell.options.upgrades)
        cell_level_check();
    cell_clients_stop();
    cell_loads_check(&api);
    if (cell.options.aging)
        cell_aging_check(&api);
    ds_close(&api);
    cell_down();
}

/* To make a failing seed smaller: STRATA_CELL_KINDS, STRATA_CELL_LOADS (bits, as 0x11),
 * STRATA_CELL_LENGTH (seconds). */
static void plan_change(struct plan *plan)
{
    const char *kinds = getenv("STRATA_CELL_KINDS"), *loads = getenv("STRATA_CELL_LOADS"),
               *length = getenv("STRATA_CELL_LENGTH");

    if (kinds)
        plan->kinds = (unsigned)strtoul(kinds, NULL, 0);
    if (loads)
        plan->loads = (unsigned)strtoul(loads, NULL, 0);
    if (length)
        plan->length = strtol(length, NULL, 0) * CH_S;
}

/* Returns the hash of all that happened. */
static uint64_t run_seed(uint64_t seed, struct plan plan, struct cell_options options)
{
    uint64_t trace;

    cell_watch();
    plan_change(&plan);
    options.loads = plan.loads;
    options.aging = plan.kinds & FAULT_CLOCK;
    /* No other choice is made modulo 7, so upgrades meet all of them. */
    options.upgrades = plan.kinds && seed % 7 < 2;
    options.followers |= seed % 11 < 3;
    cell_begin(seed, &options);
    ch_sim_do(cell.sim, run, &plan, RUN_S * CH_S);
    trace = ch_sim_trace(cell.sim);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr,
                "seed %" PRIu64 ": kinds %x, loads %x, %" PRIu64 " calls ok, %" PRIu64
                " failed, %" PRIu64 " commits unknown, %" PRIu64 " settled by another try, %" PRIu64
                " faults, %" PRIu64 " starts, %" PRIu64 " reads at followers, %.0f s\n",
                seed, plan.kinds, plan.loads, cell.counts.ok, cell.counts.failed,
                cell.counts.unknown, cell.counts.again, cell.counts.faults, cell.counts.starts,
                ch_sim_probe_count(cell.sim, "txlayer read at a follower"),
                (double)ch_sim_now(cell.sim) / 1e9);
    cell_end();
    return trace;
}

static const struct cell_options honest = { 0 };

Test(sim_cell, in_fair_weather, .timeout = 300)
{
    /* Without faults everything succeeds and every check holds: the loads themselves are sound. */
    run_seed(ch_sim_seed(1), (struct plan){ 0, 5 * CH_S, CH_S, 0 }, honest);
    cr_assert(excused_judge());
}

/* ---- faults ---- */

/* One seed is run in this process, for a debugger. */
static void swarm(uint64_t first, uint64_t count, void (*run_one)(uint64_t seed))
{
    if (count == 1)
        run_one(first);
    else
        cr_assert_eq(swarm_run(first, count, run_one), 0u);
    cr_assert(excused_judge());
}

static uint64_t mix(uint64_t seed)
{
    return seed * UINT64_C(0x9e3779b97f4a7c15);
}

/* A few of them, so that a seed is quick and their clients meet. */
static unsigned loads_of(uint64_t seed)
{
    unsigned loads = (unsigned)(mix(seed + 77) >> 30) & LOADS_ALL & ~(unsigned)LOADS_RARE;

    return loads ? loads : 1;
}

static void one_kind(uint64_t seed)
{
    run_seed(seed, (struct plan){ 1u << seed % FAULT_KINDS, 20 * CH_S, 8 * CH_S, loads_of(seed) },
             honest);
}

Test(sim_cell, one_kind_of_fault, .timeout = 3000)
{
    /* Each kind of fault alone, so that a failing one says what the cell cannot bear. */
    swarm(seeds_first(1), seeds_count_all(FAULT_KINDS), one_kind);
}

/* A few kinds a seed, so that a rare combination is not drowned by the rest; for a moment, for
 * seconds, or for longer than any deadline. */
static void some_kinds_in(uint64_t seed, struct cell_options options)
{
    static const ch_time pauses[] = { 3, 12, 3, 45 };
    uint64_t bits = mix(seed);
    unsigned kinds = (unsigned)(bits >> 20) & (unsigned)(bits >> 40) & FAULTS_ALL;
    ch_time pause_max = pauses[bits >> 60 & 3] * CH_S;

    if (bits >> 62 == 0)
        kinds |= (unsigned)(bits >> 33) & FAULTS_ALL;
    run_seed(seed,
             (struct plan){ kinds ? kinds : FAULT_KILL,
                            (20 + (ch_time)(bits >> 55 & 15)) * CH_S + pause_max, pause_max,
                            loads_of(seed) },
             options);
}

static void some_kinds(uint64_t seed)
{
    some_kinds_in(seed, honest);
}

Test(sim_cell, a_swarm_of_faults, .timeout = 30000)
{
    /* Many kinds at once, of each seed its own. */
    swarm(seeds_first(1000), seeds_count(20), some_kinds);
    cr_assert(seeds_count(20) < 7 || swarm_reached("level raised"));
}

static void some_kinds_large(uint64_t seed)
{
    some_kinds_in(seed, (struct cell_options){ .large = true });
}

Test(sim_cell, a_large_machine_in_a_swarm_of_faults, .timeout = 30000)
{
    /* One machine runs three queryservers and three tabletservers, which fail together. */
    swarm(seeds_first(9000), seeds_count(8), some_kinds_large);
}

static void some_kinds_in_zones(uint64_t seed)
{
    some_kinds_in(seed, (struct cell_options){ .zones = true });
}

Test(sim_cell, zones_and_a_swarm_of_faults, .timeout = 30000)
{
    /* Three cells that are the zones of one system. Clients call all of them. */
    swarm(seeds_first(4000), seeds_count(24), some_kinds_in_zones);
}

/* Always the lists, which the checker judges, and kills. */
static void some_kinds_spread(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned kinds = FAULT_KILL | ((unsigned)(bits >> 20) & (unsigned)(bits >> 40) & FAULTS_ALL);

    run_seed(
        seed,
        (struct plan){ kinds, 12 * CH_S, 4 * CH_S,
                       LOAD_LISTS | (loads_of(seed) & loads_of(~seed) & ~(unsigned)LOAD_ROWS) },
        (struct cell_options){ .zones = seed % 4 == 0, .spread = true });
}

Test(sim_cell, shards_split_and_merge_in_a_swarm_of_faults, .timeout = 30000)
{
    /* Most transactions need several shards. Every fourth world has three zones. */
    swarm(seeds_first(6000), seeds_count(20), some_kinds_spread);
    cr_assert(seeds_count(20) == 1 || swarm_reached("txlayer share prepared"));
    cr_assert(seeds_count(20) == 1 || swarm_reached("txlayer bulk commit delayed"));
}

static void some_kinds_with_deletions(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned kinds = FAULT_KILL | ((unsigned)(bits >> 20) & (unsigned)(bits >> 40) & FAULTS_ALL);

    run_seed(seed, (struct plan){ kinds, 12 * CH_S, 4 * CH_S, LOAD_DATABASES },
             (struct cell_options){ .zones = seed % 3 == 0, .spread = seed % 2 == 0 });
}

Test(sim_cell, databases_are_deleted_in_a_swarm_of_faults, .timeout = 30000)
{
    /* In every second world the database is on several shards, and every third has three zones. */
    swarm(seeds_first(10000), seeds_count(6), some_kinds_with_deletions);
    cr_assert(seeds_count(6) == 1 || swarm_reached("database deleted"));
}

static void some_kinds_with_walks(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned kinds = FAULT_KILL | ((unsigned)(bits >> 20) & (unsigned)(bits >> 40) & FAULTS_ALL);

    run_seed(
        seed, (struct plan){ kinds, 6 * CH_S, 3 * CH_S, LOAD_INDEX_BUILDS | LOAD_TICKETS },
        (struct cell_options){ .zones = seed % 4 < 2, .spread = seed % 2 == 0, .bursts = true });
}

Test(sim_cell, long_walks_in_a_swarm_of_faults, .timeout = 30000)
{
    /* Counts, sums and index builds beside writes, with and without shards and zones. */
    static const char *const probes[] = { "queryapi counted in bulk",
                                          "queryapi page prefetched",
                                          "queryapi batch of a long walk",
                                          "queryapi build halved a batch",
                                          "queryapi build page overtook",
                                          "txlayer range counted by the table",
                                          "txlayer run passed on",
                                          "txlayer spread range counted by the table",
                                          "txlayer scans shared a message",
                                          "tablet reads shared a call",
                                          "tablet run written",
                                          "tablet page served",
                                          "tablet page counted" };

    swarm(seeds_first(9000), seeds_count(4), some_kinds_with_walks);
    for (size_t i = 0; seeds_count(4) >= 4 && i < sizeof(probes) / sizeof(*probes); i++)
        cr_assert(swarm_reached(probes[i]), "%s", probes[i]);
}

/* Most worlds are pessimistic and have one shard, because only there a snapshot can advance. */
static struct cell_options contended(uint64_t seed)
{
    return (struct cell_options){ .mode = seed % 4 == 3 ? CELL_OPTIMISTIC : CELL_PESSIMISTIC,
                                  .spread = seed % 3 == 1,
                                  .zones = seed % 5 == 2 };
}

static void some_kinds_with_hot_keys(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned kinds = FAULT_KILL | ((unsigned)(bits >> 20) & (unsigned)(bits >> 40) & FAULTS_ALL);
    struct cell_options options = contended(seed);

    if (seed % 8 == 2)
        options.mode = CELL_CHANGING;
    run_seed(seed, (struct plan){ kinds, 8 * CH_S, 3 * CH_S, LOAD_HOT_LISTS | LOAD_COUNTERS },
             options);
}

Test(sim_cell, hot_keys_in_a_swarm_of_faults, .timeout = 30000)
{
    /* Locks, queues and snapshots that advance decide nothing, so losing them breaks nothing. */
    static const char *const probes[] = { "txlayer reader queued", "txlayer writer queued",
                                          "txlayer reads refreshed", "txlayer commit yielded" };

    swarm(seeds_first(12000), seeds_count(4), some_kinds_with_hot_keys);
    for (size_t i = 0; seeds_count(4) >= 4 && i < sizeof(probes) / sizeof(*probes); i++)
        cr_assert(swarm_reached(probes[i]), "%s", probes[i]);
}

static void hot_keys_without_faults(uint64_t seed)
{
    struct cell_options options = contended(seed);

    options.patient = true;
    run_seed(seed, (struct plan){ 0, 2 * CH_S, CH_S, LOAD_HOT_LISTS | LOAD_COUNTERS }, options);
}

Test(sim_cell, hot_keys_queue_in_fair_weather, .timeout = 30000)
{
    /* No write outside a transaction fails, and no pessimistic transfer gives up. */
    swarm(seeds_first(12002), seeds_count(2), hot_keys_without_faults);
}

/* Always wrong clocks and restarts, with a few light loads. */
static void clocks_and_some_kinds(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned others = (unsigned)(bits >> 8) & (unsigned)(bits >> 26) & (unsigned)(bits >> 44);

    run_seed(seed,
             (struct plan){ FAULT_CLOCK | (seed % 2 ? FAULT_POWER : FAULT_KILL_CORE) |
                                (others & FAULTS_ALL),
                            20 * CH_S, 4 * CH_S, seed % 3 ? LOAD_LISTS : LOAD_REGISTERS },
             (struct cell_options){ .zones = seed % 5 == 0 });
}

Test(sim_cell, wrong_clocks_in_a_swarm_of_faults, .timeout = 30000)
{
    /* Nothing is deleted early. Every fifth world has zones of one machine, and so no majority. */
    swarm(seeds_first(8000), seeds_count(10), clocks_and_some_kinds);
}

static void followers_and_some_kinds(uint64_t seed)
{
    uint64_t bits = mix(seed);
    unsigned others = (unsigned)(bits >> 8) & (unsigned)(bits >> 26) & (unsigned)(bits >> 44);

    run_seed(seed,
             (struct plan){
                 FAULT_CUT | FAULT_CUT_ONE_WAY | FAULT_PAUSE | FAULT_CLOCK | (others & FAULTS_ALL),
                 20 * CH_S, 4 * CH_S, LOAD_LISTS | (seed % 2 ? LOAD_REGISTERS : LOAD_TICKETS) },
             (struct cell_options){ .followers = true, .spread = seed % 3 == 0 });
}

Test(sim_cell, reads_at_followers_in_a_swarm_of_faults, .timeout = 30000)
{
    /* Always partitions, pauses and wrong clocks. Every third database is on several shards. */
    swarm(seeds_first(14000), seeds_count(6), followers_and_some_kinds);
    cr_assert(seeds_count(6) == 1 || swarm_reached("txlayer read at a follower"));
}

Test(sim_cell, a_seed_is_one_run, .timeout = 300)
{
    /* A failure can be looked at again: two runs of a seed are the same event by event, and two
     * seeds are not. */
    uint64_t seed = seeds_first(2000);
    struct plan plan = { FAULTS_ALL, 15 * CH_S, 3 * CH_S, 0 };
    uint64_t once = run_seed(seed, plan, honest), starts = cell.counts.starts,
             again = run_seed(seed, plan, honest);

    cr_assert_eq(once, again, "STRATA_SEED=%" PRIu64 " ran in two ways", seed);
    cr_assert_eq(starts, cell.counts.starts);
    cr_assert_neq(once, run_seed(seed + 1, plan, honest), "two seeds, one run");
}

/* ---- that the checks can fail ---- */

/* How many of `count` worlds that lie are caught by a check. Each is a process of its own. */
static size_t caught(uint64_t first, size_t count, struct plan plan, struct cell_options options)
{
    size_t found = 0;

    for (uint64_t seed = first; seed < first + count; seed++) {
        pid_t pid = fork();
        int status = 0;

        cr_assert(pid >= 0);
        if (pid == 0) {
            run_seed(seed, plan, options);
            _exit(0);
        }
        cr_assert_eq(waitpid(pid, &status, 0), pid);
        cr_assert(WIFEXITED(status) &&
                      (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == CELL_CAUGHT),
                  "seed %" PRIu64 " ended with status %x", seed, status);
        found += WEXITSTATUS(status) == CELL_CAUGHT;
    }
    return found;
}

Test(sim_cell, an_acknowledged_write_that_is_not_there_is_found, .timeout = 1200)
{
    /* A client that takes for done what it did not send stands for a cell that loses it: each load
     * finds its own. Not in each world: what nobody looked at before it was written again is missed
     * by nobody. */
    static const char *const kinds[] = { "Account", "Item", "List", "Register", "Row", "Task" };

    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
        cr_assert_geq(caught(1 + 4 * i, 4, (struct plan){ 0, 8 * CH_S, CH_S, 0 },
                             (struct cell_options){ .lost_kind = kinds[i] }),
                      1u, "lost writes of %s", kinds[i]);
    cr_assert(caught(1, 1, (struct plan){ 0, CH_S, CH_S, LOAD_HOT_LISTS },
                     (struct cell_options){ .lost_kind = "List" }));
    cr_assert(caught(1, 1, (struct plan){ 0, CH_S, CH_S, LOAD_COUNTERS },
                     (struct cell_options){ .lost_kind = "Register" }));
}

Test(sim_cell, a_disk_that_lies_about_sync_is_found, .timeout = 300)
{
    /* Blockservers acknowledge what a power loss of all machines then takes away. */
    cr_assert_eq(caught(1, 2, (struct plan){ FAULT_POWER_ALL, 10 * CH_S, CH_S, 0 },
                        (struct cell_options){ .disks_lie = true }),
                 2u);
}
