/* bench_journal.c: many groups of one member each in one process, with a shared journal and
 * without. Each group has one command outstanding. All syncs of files count, those of checkpoints
 * too. */
#include "bench_consensus.h"
#include "chassis/log.h"
#include "chassis/version.h"
#include "consensus/log.h"

enum { GROUPS_MAX = 64 };

struct run {
    struct con_log *logs[GROUPS_MAX];
    int started;
    ch_time until;
    struct ch_histogram *latency;
};

static void apply(void *self, uint64_t index, struct base_bytes command, struct base_buf *reply)
{
}

static void snapshot(void *self, struct base_buf *out)
{
}

static void proposer(void *arg)
{
    CH_FIBER_ENTRY();
    static const uint8_t command[BENCH_COMMAND_BYTES];
    struct run *run = arg;
    struct con_log *log = run->logs[run->started++];

    for (ch_time begin; (begin = ch_now(ch_fiber_env())) < run->until;) {
        bench_must(con_log_propose(log, base_bytes(command, sizeof command), CH_NEVER, NULL));
        ch_observe(run->latency, (uint64_t)(ch_now(ch_fiber_env()) - begin));
    }
}

static CH_WAITS void measure(struct ch_env *env, const struct bench_options *options, int groups,
                             bool shared)
{
    struct ch_histogram *syncs = ch_histogram(env, "strata_chassis_disk_sync_ns", "", "");
    struct con_machine machine = { .apply = apply, .snapshot = snapshot };
    struct run run = { .latency = ch_histogram_new() };
    struct con_log_options log = { 0 };
    struct base_arena arena = { 0 };
    const char *dir = base_arena_printf(&arena, "%s/%d-%d", options->dir, groups, shared);

    if (shared)
        bench_must(con_journal_open(env, dir, 0, &log.journal));
    for (int i = 0; i < groups; i++) {
        log.dir = base_arena_printf(&arena, "%s/group-%d", dir, i);
        bench_must(con_log_open(env, &log, &machine, &run.logs[i]));
    }
    uint64_t synced = ch_histogram_count(syncs);
    double cpu = bench_cpu_s(0);

    run.until = ch_in(env, (ch_time)(options->seconds * 1e9));
    bench_side_by_side(groups, proposer, &run);
    double entries = (double)ch_histogram_count(run.latency);

    bench_line(
        base_arena_printf(&arena, "%2d groups, %s", groups, shared ? "shared" : "not shared"),
        groups, entries / options->seconds, run.latency);
    printf("  %.3f syncs and %.1f us of CPU an entry\n",
           (double)(ch_histogram_count(syncs) - synced) / entries,
           (bench_cpu_s(0) - cpu) * 1e6 / entries);
    for (int i = 0; i < groups; i++)
        con_log_close(run.logs[i]);
    con_journal_close(log.journal);
    ch_histogram_free(run.latency);
    base_arena_free(&arena);
}

int bench_journal(struct ch_env *env, void *options)
{
    CH_FIBER_ENTRY();
    ch_log_set(env, "bench", CH_LOG_WARN);
    ch_cell_level_learn(env, base_bytes_str("2"));
    for (int groups = 1; groups <= GROUPS_MAX; groups *= 4) {
        measure(env, options, groups, false);
        measure(env, options, groups, true);
    }
    return 0;
}
