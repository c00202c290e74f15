/* bench_blockstore: durable appends (three replicas, acknowledged by two) through real processes on
 * this machine, beside what bare programs get from the same disk in the same run: one that writes
 * and syncs in place, and one that sends each MiB over TCP to three receivers, which append and
 * sync it. The disk is shared by the three servers.
 *
 *   bench_blockstore [--dir DIR] [--seconds S] [--files N]           sizes, latencies, reads
 *   bench_blockstore --mode large [--rounds N] ...                   1 MiB appends and the bare
 *                                                                    peer, in turn, and their ratio
 *   bench_blockstore --mode matrix ...                               1 to 64 files, 4 KiB to 4 MiB
 *   bench_blockstore --mode restart ...                              all servers killed under load
 *   bench_blockstore --mode read ...                                 reads, and their CPU
 *
 * Starts blockmaster and three blockservers (found beside itself) below DIR, and removes what it
 * made. Prints, a line each: operations a second, MB a second, p50/p99/p99.9 of an append in
 * microseconds; and reads. Exits with 1 when a promise of the matrix was broken. */
#include <errno.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "bench.h"
#include "chassis/log.h"

struct bench bench;
static struct {
    const char *mode;
    int rounds;
} o = { .mode = "all" };

void print_line(const char *what, size_t bytes, int outstanding, uint64_t count, double seconds,
                struct ch_histogram *latency)
{
    printf("%-22s %7zu B x %3d out %8.0f/s %8.1f MB/s  p50 %6.0f  p99 %7.0f  p99.9 %7.0f us\n",
           what, bytes, outstanding, (double)count / seconds,
           (double)count * (double)bytes / seconds / 1e6, bench_us(latency, 0.5),
           bench_us(latency, 0.99), bench_us(latency, 0.999));
    fflush(stdout);
}

/* ---- appends ---- */

static void append_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct appends *r = arg;
    struct base_bytes part = base_bytes(r->data, r->bytes);
    while (ch_now(r->env) < r->end && (!r->bytes_max || r->next * r->bytes < r->bytes_max)) {
        struct blk_writer *writer = r->writers[r->next++ % (uint64_t)r->files];
        ch_time begin = ch_now(r->env);
        bench_must(blk_append(writer, &part, 1, ch_in(r->env, 20 * CH_S), 0));
        ch_time took = ch_now(r->env) - begin;
        ch_observe(r->latency, (uint64_t)took);
        r->slowest = took > r->slowest ? took : r->slowest;
        r->done++;
    }
}

void appends_run(struct appends *r)
{
    r->latency = ch_histogram_new();
    r->data = malloc(r->bytes);
    memset(r->data, 'x', r->bytes);
    r->end = ch_in(r->env, bench.seconds * CH_S);
    r->seconds = bench_side_by_side(r->outstanding, append_fiber, r);
}

void appends_free(struct appends *r)
{
    ch_histogram_free(r->latency);
    free(r->data);
}

struct blk_writer *file_open(struct ch_env *env, struct blk_client *client, const char *path)
{
    struct base_status status;
    struct blk_writer *writer = 0;
    ch_time until = ch_in(env, 20 * CH_S);
    while (base_failed(status = blk_open_append(client, path,
                                                &(struct blk_append_options){ .create = true },
                                                until, &writer, 0)) &&
           ch_now(env) < until) {
        base_status_free(&status);
        (void)ch_sleep_until(env, ch_in(env, 200 * CH_MS));
    }
    bench_must(status);
    return writer;
}

/* Bytes a second. */
static CH_WAITS double append_run(struct ch_env *env, struct blk_writer **writers, size_t bytes,
                                  int outstanding)
{
    struct appends run = { .env = env,
                           .writers = writers,
                           .files = bench.files,
                           .bytes = bytes,
                           .outstanding = outstanding };
    double cpu = cell_cpu_s();
    appends_run(&run);
    print_line("append", bytes, outstanding, run.done, run.seconds, run.latency);
    if (bytes == 1 << 20)
        printf("%84s cpu %.2f ms each\n", "", (cell_cpu_s() - cpu) * 1e3 / (double)run.done);
    appends_free(&run);
    return (double)run.done * (double)bytes / run.seconds;
}

static CH_WAITS void read_run(struct ch_env *env, struct blk_client *client, const char *path,
                              size_t bytes)
{
    struct blk_reader *reader;
    uint64_t length, n = 0;
    bench_must(blk_open_read(client, path, ch_in(env, 5 * CH_S), &reader));
    bench_must(blk_reader_length(reader, ch_in(env, 5 * CH_S), &length));
    struct ch_histogram *h = ch_histogram_new();
    uint8_t *data = malloc(bytes);
    ch_time begin = ch_now(env), end = begin + bench.seconds * CH_S, last = begin;
    double cpu = cell_cpu_s();
    for (; last < end; n++) {
        size_t got;
        bench_must(blk_read(reader, ch_random_below(env, length / bytes) * bytes, data, bytes,
                            ch_in(env, 5 * CH_S), &got));
        ch_time t = ch_now(env);
        ch_observe(h, (uint64_t)(t - last));
        last = t;
    }
    print_line("read", bytes, 1, n, (double)(last - begin) / 1e9, h);
    printf("%84s cpu %.3f ms each\n", "", (cell_cpu_s() - cpu) * 1e3 / (double)n);
    ch_histogram_free(h);
    free(data);
    blk_reader_close(reader);
}

/* ---- the runs ---- */

/* In turn, so that both meet the same neighbours on the machine. */
static CH_WAITS void large_run(struct ch_env *env, struct blk_writer **writers)
{
    double ratios[100];
    for (int i = 0; i < o.rounds; i++) {
        double bare = peers_run(16), ours = append_run(env, writers, 1 << 20, 16);
        ratios[i] = ours / bare;
    }
    bench_sort(ratios, (size_t)o.rounds);
    printf("1 MiB appends at %.2f of the bare program's rate (median of %d rounds; %.2f to %.2f)\n",
           ratios[(o.rounds - 1) / 2], o.rounds, ratios[0], ratios[o.rounds - 1]);
}

/* The servers are killed when their journals are full of small appends and of notes of large ones,
 * and have to be back soon. */
static CH_WAITS void restart_run(struct ch_env *env, struct blk_client *client,
                                 struct blk_writer **writers)
{
    append_run(env, writers, 32 << 10, 64);
    append_run(env, writers, 1 << 20, 16);
    ch_time begin = ch_now(env);
    cell_kill_servers();
    struct blk_writer *again = file_open(env, client, "/bench/0");
    struct base_bytes part = BASE_BYTES_LIT("x");
    bench_must(blk_append(again, &part, 1, ch_in(env, 20 * CH_S), 0));
    printf("servers killed and started again: the first append after %.2f s\n",
           (double)(ch_now(env) - begin) / 1e9);
    blk_writer_close(again);
}

static CH_WAITS void all_run(struct ch_env *env, struct blk_writer **writers)
{
    for (int outstanding = 1; outstanding <= 64; outstanding *= 8)
        append_run(env, writers, 4096, outstanding);
    for (int outstanding = 1; outstanding <= 16; outstanding *= 4)
        append_run(env, writers, 1 << 20, outstanding);
}

static int bench_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    ch_log_set(env, "", CH_LOG_ERROR + 1); /* the bare program holds the loop on purpose */
    struct blk_client *client =
        blk_client_new(env, &(struct blk_client_options){ .masters = bench.masters });
    struct blk_writer *writers[FILES_MAX];
    char path[32];
    int broken = 0;
    if (strcmp(o.mode, "matrix") == 0) {
        broken = matrix_run(env, client);
        blk_client_free(client);
        return broken > 0;
    }
    for (int i = 0; i < bench.files; i++) {
        snprintf(path, sizeof path, "/bench/%d", i);
        writers[i] = file_open(env, client, path);
    }
    if (strcmp(o.mode, "large") == 0)
        large_run(env, writers);
    else if (strcmp(o.mode, "restart") == 0)
        restart_run(env, client, writers);
    else if (strcmp(o.mode, "read") == 0)
        append_run(env, writers, 4096, 64);
    else
        all_run(env, writers);
    for (int i = 0; i < bench.files; i++)
        blk_writer_close(writers[i]);
    if (strcmp(o.mode, "all") == 0 || strcmp(o.mode, "read") == 0) {
        read_run(env, client, "/bench/0", 4096);
        read_run(env, client, "/bench/0", 1 << 20);
    }
    blk_client_free(client);
    return !cell_lives();
}

static void floors_run(void)
{
    if (strcmp(o.mode, "all") != 0)
        return;
    floor_run(4096);
    floor_run(1 << 20);
    peers_run(16);
}

int main(int argc, char **argv)
{
    const char *dir = "/tmp";
    long seconds = 3, files = 1, rounds = 5;
    const struct bench_flag flags[] = {
        { "--dir", .text = &dir }, { "--seconds", &seconds },     { "--files", &files },
        { "--rounds", &rounds },   { "--mode", .text = &o.mode }, { NULL },
    };
    if (!bench_flags(argc, argv, flags, NULL) || seconds < 1 || files < 1 || rounds < 1)
        return bench_usage("bench_blockstore [--dir DIR] [--seconds S] [--files N] [--rounds N] "
                           "[--mode large|matrix|restart|read]");
    bench.seconds = (int)MIN(seconds, 1000);
    bench.files = (int)MIN(files, FILES_MAX);
    o.rounds = (int)MIN(rounds, 100);
    snprintf(bench.dir, sizeof bench.dir, "%s/bench_blockstore.%d", dir, (int)getpid());
    if (mkdir(bench.dir, 0755) < 0)
        bench_must(base_status_errno(errno, bench.dir));
    floors_run();
    cell_start();
    int code = ch_env_run(bench_main, 0);
    cell_stop();
    floors_run();
    return !folder_remove(bench.dir) || code;
}
