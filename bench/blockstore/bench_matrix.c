/* bench_matrix.c: 1 to 64 files at once, appends of 4 KiB to 4 MiB, with at most 32 MiB under way.
 *
 * It fails when a server has died by the end, or when an append took longer than a second.
 * (Where bare programs need more than a quarter of a second to store 32 MiB, it is four times what
 * they need: a machine that is busy with other things is no fault of ours.) */
#include "bench.h"

enum {
    UNDER_WAY_BYTES = 32 << 20,
    OUTSTANDING_MAX = 64,
    RUN_BYTES_MAX = 256 << 20, /* the disk holds each byte three times */
    SLOWEST_MS = 1000
};

static const int file_counts[] = { 1, 8, 64 };
static const size_t sizes[] = { 4 << 10, 64 << 10, 1 << 20, 4 << 20 };

static CH_WAITS int run_one(struct ch_env *env, struct blk_client *client, int files, size_t bytes,
                            double slowest_ms)
{
    struct blk_writer *writers[FILES_MAX];
    char paths[FILES_MAX][48], what[32];
    int broken = 0, outstanding = (int)(UNDER_WAY_BYTES / bytes);
    for (int i = 0; i < files; i++) {
        snprintf(paths[i], sizeof paths[i], "/matrix/%d-%zu-%d", files, bytes, i);
        writers[i] = file_open(env, client, paths[i]);
    }
    struct appends run = { .env = env,
                           .writers = writers,
                           .files = files,
                           .outstanding =
                               outstanding < OUTSTANDING_MAX ? outstanding : OUTSTANDING_MAX,
                           .bytes = bytes,
                           .bytes_max = RUN_BYTES_MAX };
    appends_run(&run);
    snprintf(what, sizeof what, "%d file%s", files, files == 1 ? "" : "s");
    print_line(what, bytes, run.outstanding, run.done, run.seconds, run.latency);
    if ((double)run.slowest / 1e6 > slowest_ms) {
        printf("BROKEN: an append of %zu bytes to one of %d files took %.0f ms; %.0f ms are "
               "promised\n",
               bytes, files, (double)run.slowest / 1e6, slowest_ms);
        broken++;
    }
    appends_free(&run);
    for (int i = 0; i < files; i++) {
        blk_writer_close(writers[i]);
        bench_must(blk_delete(client, paths[i], ch_in(env, 10 * CH_S)));
    }
    return broken;
}

int matrix_run(struct ch_env *env, struct blk_client *client)
{
    int broken = 0;
    double slowest_ms = 4e3 * UNDER_WAY_BYTES / peers_run(16);
    slowest_ms = slowest_ms > SLOWEST_MS ? slowest_ms : SLOWEST_MS;
    for (size_t i = 0; i < sizeof file_counts / sizeof file_counts[0]; i++)
        for (size_t k = 0; k < sizeof sizes / sizeof sizes[0]; k++)
            broken += run_one(env, client, file_counts[i], sizes[k], slowest_ms);
    return broken + !cell_lives();
}
