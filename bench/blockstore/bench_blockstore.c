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
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench.h"
#include "chassis/log.h"

struct bench bench = { .seconds = 3, .files = 1 };
static struct {
    const char *mode;
    int rounds;
} o = { .mode = "all", .rounds = 5 };

_Noreturn void die(const char *what, const struct base_status *status)
{
    fprintf(stderr, "%s: %s\n", what, status ? base_status_text(status) : "failed");
    for (int i = 0; i <= SERVERS; i++)
        if (bench.pids[i] > 0)
            kill(bench.pids[i], SIGKILL);
    exit(1);
}

void print_line(const char *what, size_t bytes, int outstanding, uint64_t count, double seconds,
                struct ch_histogram *latency)
{
    printf("%-22s %7zu B x %3d out %8.0f/s %8.1f MB/s  p50 %6.0f  p99 %7.0f  p99.9 %7.0f us\n",
           what, bytes, outstanding, (double)count / seconds,
           (double)count * (double)bytes / seconds / 1e6,
           (double)ch_histogram_quantile(latency, 0.5) / 1e3,
           (double)ch_histogram_quantile(latency, 0.99) / 1e3,
           (double)ch_histogram_quantile(latency, 0.999) / 1e3);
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
        struct base_status status = blk_append(writer, &part, 1, ch_in(r->env, 20 * CH_S), 0);
        if (base_failed(status))
            die("append", &status);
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
    ch_time begin = ch_now(r->env);
    r->end = begin + bench.seconds * CH_S;
    struct ch_gather gather;
    ch_gather_init(&gather, "appends");
    for (int i = 0; i < r->outstanding; i++)
        ch_gather_add(&gather, append_fiber, r);
    ch_gather_wait(&gather);
    r->seconds = (double)(ch_now(r->env) - begin) / 1e9;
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
    if (base_failed(status))
        die("open", &status);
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
    struct base_status status = blk_open_read(client, path, ch_in(env, 5 * CH_S), &reader);
    if (!base_failed(status))
        status = blk_reader_length(reader, ch_in(env, 5 * CH_S), &length);
    if (base_failed(status))
        die("open for reading", &status);
    struct ch_histogram *h = ch_histogram_new();
    uint8_t *data = malloc(bytes);
    ch_time begin = ch_now(env), end = begin + bench.seconds * CH_S, last = begin;
    double cpu = cell_cpu_s();
    for (; last < end; n++) {
        size_t got;
        status = blk_read(reader, ch_random_below(env, length / bytes) * bytes, data, bytes,
                          ch_in(env, 5 * CH_S), &got);
        if (base_failed(status))
            die("read", &status);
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

static int descending(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x < y) - (x > y);
}

/* In turn, so that both meet the same neighbours on the machine. */
static CH_WAITS void large_run(struct ch_env *env, struct blk_writer **writers)
{
    double ratios[100];
    for (int i = 0; i < o.rounds; i++) {
        double bare = peers_run(16), ours = append_run(env, writers, 1 << 20, 16);
        ratios[i] = ours / bare;
    }
    qsort(ratios, (size_t)o.rounds, sizeof ratios[0], descending);
    printf("1 MiB appends at %.2f of the bare program's rate (median of %d rounds; %.2f to %.2f)\n",
           ratios[o.rounds / 2], o.rounds, ratios[o.rounds - 1], ratios[0]);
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
    struct base_status status = blk_append(again, &part, 1, ch_in(env, 20 * CH_S), 0);
    if (base_failed(status))
        die("append after the restart", &status);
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

static int number(const char *text, int most)
{
    int value = atoi(text);
    return value < 1 ? 1 : value < most ? value : most;
}

static void take_options(int argc, char **argv)
{
    snprintf(bench.bin, sizeof bench.bin, "%s", argv[0]);
    char *slash = strrchr(bench.bin, '/');
    snprintf(slash ? slash : bench.bin, 2, slash ? "" : ".");
    snprintf(bench.dir, sizeof bench.dir, "/tmp/bench_blockstore.%d", (int)getpid());
    for (int i = 1; i + 1 < argc; i += 2) {
        if (strcmp(argv[i], "--dir") == 0)
            snprintf(bench.dir, sizeof bench.dir, "%s/bench_blockstore.%d", argv[i + 1],
                     (int)getpid());
        else if (strcmp(argv[i], "--seconds") == 0)
            bench.seconds = number(argv[i + 1], 1000);
        else if (strcmp(argv[i], "--files") == 0)
            bench.files = number(argv[i + 1], FILES_MAX);
        else if (strcmp(argv[i], "--rounds") == 0)
            o.rounds = number(argv[i + 1], 100);
        else if (strcmp(argv[i], "--mode") == 0)
            o.mode = argv[i + 1];
        else
            die(argv[i], 0);
    }
}

int main(int argc, char **argv)
{
    char command[400];
    take_options(argc, argv);
    bool floors = strcmp(o.mode, "all") == 0;
    if (mkdir(bench.dir, 0755) < 0)
        die(bench.dir, 0);
    if (floors) {
        floor_run(4096);
        floor_run(1 << 20);
        peers_run(16);
    }
    cell_start();
    int code = ch_env_run(bench_main, 0);
    cell_stop();
    if (floors) {
        floor_run(4096);
        floor_run(1 << 20);
        peers_run(16);
    }
    snprintf(command, sizeof command, "rm -rf '%s'", bench.dir);
    return system(command) || code;
}
