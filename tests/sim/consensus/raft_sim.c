/* raft_sim.c: runs seeds of the simulated world (raft_world.h).
 *
 *     raft_sim                        the seeds that seeds.h names; probes at the end
 *     --trace                         each event, for one seed
 *     --all-probes                    fails when a rare path was never taken
 *     --broken NAME [--outcome-only]  a world broken on purpose
 * A failing seed prints the command line that repeats it and ends the program with 1. */
#include "raft_world.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "excused.h"
#include "seeds.h"

struct sim {
    bool all_probes;
    struct rw_options options;
};
static volatile uint64_t current; /* for the handler below */

/* A broken invariant of the code itself aborts: say which seed it was. */
static void on_abort(int signal)
{
    char text[120];
    int len =
        snprintf(text, sizeof(text),
                 "seed %" PRIu64 " aborted; again: STRATA_SEED=%" PRIu64 " raft_sim --trace\n",
                 current, current);
    ssize_t written = write(2, text, (size_t)len);

    (void)written;
    (void)signal;
}

static void usage(void)
{
    fprintf(stderr, "usage: raft_sim [--trace] [--all-probes] [--broken NAME [--outcome-only]]\n");
    exit(2);
}

static enum rw_sabotage sabotage_of(const char *name)
{
    for (int i = 0; i < RW_SABOTAGE_COUNT; i++)
        if (strcmp(name, rw_sabotage_names[i]) == 0)
            return (enum rw_sabotage)i;
    usage();
    return RW_SOUND;
}

static void parse(struct sim *sim, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--trace") == 0) {
            sim->options.trace = stdout;
        } else if (strcmp(argv[i], "--all-probes") == 0) {
            sim->all_probes = true;
        } else if (strcmp(argv[i], "--outcome-only") == 0) {
            sim->options.outcome_only = true;
        } else if (strcmp(argv[i], "--broken") == 0 && i + 1 < argc) {
            sim->options.sabotage = sabotage_of(argv[++i]);
        } else {
            usage();
        }
    }
}

static double seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int report(const struct sim *sim, const struct rw_result *sum, uint64_t seeds, double took)
{
    int missing = 0;

    printf("%" PRIu64 " seeds clean: %" PRIu64 " events, %" PRIu64 " entries committed, %" PRIu64
           " operations, %.0f s of their time in %.1f s; trace %016" PRIx64 "\n",
           seeds, sum->events, sum->commits, sum->operations, (double)sum->virtual_ns / 1e9, took,
           sum->trace_hash);
    for (int i = 0; i < RW_PROBE_COUNT; i++) {
        printf("%10u  %-18s %s\n", sum->probes[i], rw_probe_names[i], rw_probe_texts[i]);
        missing += sum->probes[i] == 0;
    }
    /* New seeds may miss a rare path by chance. */
    if (sim->all_probes && missing && !getenv("STRATA_SEEDS_FROM")) {
        fprintf(stderr, "%d rare paths were never taken\n", missing);
        return 1;
    }
    return excused_judge() ? 0 : 1;
}

int main(int argc, char **argv)
{
    struct sim sim = { 0 };
    struct rw_result sum = { 0 }, one;
    uint64_t first = seeds_first(1), count = seeds_setting("STRATA_SEEDS", 400);
    double began = seconds();

    parse(&sim, argc, argv);
    signal(SIGABRT, on_abort);
    if (getenv("STRATA_SEED"))
        count = 1;
    for (uint64_t seed = first; seed < first + count; seed++) {
        current = sim.options.seed = seed;
        rw_run(&sim.options, &one);
        if (one.failed) {
            fprintf(stderr,
                    "seed %" PRIu64 " failed: %s\nagain: STRATA_SEED=%" PRIu64
                    " raft_sim --trace%s%s\n",
                    seed, one.text, seed, sim.options.sabotage ? " --broken " : "",
                    sim.options.sabotage ? rw_sabotage_names[sim.options.sabotage] : "");
            return 1;
        }
        sum.events += one.events;
        sum.commits += one.commits;
        sum.operations += one.operations;
        sum.virtual_ns += one.virtual_ns;
        sum.trace_hash = rw_hash(sum.trace_hash, one.trace_hash);
        for (int i = 0; i < RW_PROBE_COUNT; i++)
            sum.probes[i] += one.probes[i];
    }
    return report(&sim, &sum, count, seconds() - began);
}
