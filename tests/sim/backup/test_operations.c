/* test_operations.c: restores, clones, exports, imports, repairs and deletes may overlap, be
 * interrupted and be resumed in any order, beside clients and backups. No acknowledged write
 * vanishes unless a command was told to remove it. No half-filled database is copied. What reports
 * success is complete, and queries agree with lookups. Operations of the API outlast restarts and
 * blocking transactions. simulation.h says how this is checked. */
#include <stdarg.h>
#include <unistd.h>

#include "seeds.h"
#include "simulation.h"
#include "swarm.h"

enum { SEEDS = 80 };

struct base_arena arena;
static struct base_buf story;
static uint64_t current_seed, trace;

uint64_t below(uint64_t limit)
{
    return ch_sim_random(world->sim) % limit;
}

bool chance(uint64_t percent)
{
    return below(100) < percent;
}

void probe(const char *name)
{
    ch_sim_probe(env(), name);
}

void say(const char *format, ...)
{
    char line[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    base_buf_printf(&story, "%8.3f %s\n", (double)ch_now(env()) / CH_S, line);
}

void violated(const char *text)
{
    fprintf(stderr, "%.*sSTRATA_SEED=%" PRIu64 ": %s\n",
            BASE_FMT(getenv("STRATA_SEED") ? base_buf_bytes(&story) : BASE_BYTES_EMPTY),
            current_seed, text);
    _exit(1);
}

static void simulate(void *arg)
{
    CH_FIBER_ENTRY();
    for (int d = 0; d < DATABASES; d++)
        model[d] = BASE_NEW(&arena, struct state);
    if (current_seed % 2)
        world_take_horizons(world);
    cluster_start();
    plan_run();
    swarm_keep_probes(world->sim);
    trace = ch_sim_trace(world->sim);
    cluster_stop();
}

static void seed_run(uint64_t seed)
{
    const char *const flags[] = { TEXT("--retention=%ds", RETENTION_S),
                                  "--sweep-every=2s",
                                  "--sweep-behind=1s",
                                  "--shards=2",
                                  "--log-level=error",
                                  NULL };
    current_seed = seed;
    run_seed(simulate, seed, 1, flags);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "%.*s", BASE_FMT(base_buf_bytes(&story)));
    base_buf_free(&story);
    base_arena_free(&arena);
}

Test(operations, random_operations_agree_with_the_model)
{
    static const char *const rare[] = {
        "a resume takes over from a run that lives",
        "a resume finishes beside clients' rows",
        "a resume takes over a mark of 1.2.0",
        "a resume takes over from an abandon",
        "an abandon takes over from another",
        "a fenced run wakes",
        "a cancelled run wakes",
        "a run begins after it was cancelled",
        "an unfinished database is deleted or replaced",
        "a fill ends in a database with a history",
        "a restore fills several databases",
        "a backup leaves out an unfinished database",
        "a clone outlives the retention",
        "a scan finds its snapshot collected",
        "a repair writes",
        "export is adopted",
        "import is adopted",
        "bulk delete is adopted",
        "CloneDatabase is adopted",
        "an import continues behind a client's write",
        "an operation waits for a transaction",
        "the txserver restarts during an operation",
        "a read sees an earlier generation",
        "a read before a deletion is refused",
    };
    uint64_t count = seeds_count(SEEDS);
    cr_assert_eq(swarm_run(seeds_first(1), count, seed_run), 0);
    for (size_t i = 0; i < sizeof(rare) / sizeof(*rare) && count >= SEEDS; i++)
        cr_assert(swarm_reached(rare[i]), "in no seed %s", rare[i]);
    for (int kind = 0; kind < KINDS && count >= SEEDS; kind++)
        cr_assert(swarm_reached(TEXT("%s succeeds", kind_names[kind])), "%s", kind_names[kind]);
    base_arena_free(&arena);
}

Test(operations, a_seed_is_one_run)
{
    seed_run(1);
    uint64_t first = trace;
    seed_run(1);
    cr_assert_eq(trace, first);
}
