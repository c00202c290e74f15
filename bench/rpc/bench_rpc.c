/* bench_rpc: the cost of one unary call, four ways, interleaved: a raw epoll ping-pong over TCP
 * (the floor), bare gRPC C core (no fibers, no deadlines, no metrics, no trace; the same protobuf
 * message), chassis, and chassis on a port that speaks HTTP/1.1 too. Server and client are
 * processes of their own, pinned to different CPUs unless --free. Prints medians over the rounds;
 * CPU is of all threads of both processes.
 *
 *   bench_rpc [--seconds S] [--rounds N] [--payload BYTES] [--free] [--most RATIO] [--tls]
 *
 * With --tls it measures what TLS adds instead: bare gRPC calls the port that speaks HTTP/1.1 too,
 * plain and with TLS.
 *
 * With --most it exits 1 when chassis' CPU per call exceeds RATIO times bare gRPC's at 8 or 64
 * outstanding. */
#include "bench_rpc.h"

#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { KINDS = 6, TLS_KINDS = 4, LEVELS = 3, ROUNDS_MAX = 50 };
static const struct {
    const char *name;
    void (*server)(void);
    void (*client)(struct bench_run *run);
} kinds[KINDS] = {
    { "tcp", floor_server, floor_client },         { "grpc", bare_server, bare_client },
    { "chassis", chassis_server, chassis_client }, { "one-port", mixed_server, chassis_client },
    { "plain", mixed_server, bare_client },        { "tls", tls_server, bare_tls_client },
};
static const int LEVEL_CALLS[LEVELS] = { 1, 8, 64 };

struct result {
    double ops, p50, p99, p999, client_us, server_us;
};

void bench_answered(struct bench_run *run, double sent_s, double now_s)
{
    if (run->latency) {
        ch_observe(run->latency, (uint64_t)((now_s - sent_s) * 1e9));
    } else if (now_s > run->begin_s + run->seconds / 5) {
        run->latency = ch_histogram_new();
        run->client_cpu_s = bench_cpu_s(0);
        run->server_cpu_s = bench_cpu_s(run->server);
        run->warm_s = bench_now_s();
    }
    if (!run->latency || now_s < run->warm_s + run->seconds)
        return;
    double calls = (double)ch_histogram_count(run->latency);
    printf("%f %f %f %f %f %f\n", calls / (now_s - run->warm_s), bench_us(run->latency, 0.5),
           bench_us(run->latency, 0.99), bench_us(run->latency, 0.999),
           (bench_cpu_s(0) - run->client_cpu_s) * 1e6 / calls,
           (bench_cpu_s(run->server) - run->server_cpu_s) * 1e6 / calls);
    fflush(stdout);
    _exit(0);
}

void bench_say_port(int port)
{
    printf("%d\n", port);
    fflush(stdout);
}

static void pin(int cpu)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(cpu % (int)sysconf(_SC_NPROCESSORS_ONLN), &set);
    sched_setaffinity(0, sizeof(set), &set);
}

/* Starts this program again as `role`; its first line of output comes through *out. */
static pid_t start(char *const argv[], int cpu, FILE **out)
{
    int fds[2];
    if (pipe(fds) != 0)
        abort();
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (cpu >= 0)
            pin(cpu);
        dup2(fds[1], 1);
        close(fds[0]);
        close(fds[1]);
        execv("/proc/self/exe", argv);
        _exit(127);
    }
    close(fds[1]);
    *out = fdopen(fds[0], "r");
    return pid;
}

static struct result run_once(int kind, int outstanding, double seconds, size_t payload,
                              bool pinned)
{
    struct result r = { 0 };
    char port[16], calls[16], time[32], bytes[32], pid_text[16];
    FILE *out;
    char *server_argv[] = { "bench_rpc", "server", (char *)kinds[kind].name, NULL };
    pid_t server = start(server_argv, pinned ? 0 : -1, &out);
    int number = 0;
    if (fscanf(out, "%d", &number) != 1)
        exit(1);
    FILE *client_out;
    snprintf(port, sizeof(port), "%d", number);
    snprintf(calls, sizeof(calls), "%d", outstanding);
    snprintf(time, sizeof(time), "%f", seconds);
    snprintf(bytes, sizeof(bytes), "%zu", payload);
    snprintf(pid_text, sizeof(pid_text), "%d", (int)server);
    char *client_argv[] = { "bench_rpc", "client", (char *)kinds[kind].name,
                            port,        calls,    time,
                            bytes,       pid_text, NULL };
    pid_t client = start(client_argv, pinned ? 1 : -1, &client_out);
    if (fscanf(client_out, "%lf %lf %lf %lf %lf %lf", &r.ops, &r.p50, &r.p99, &r.p999, &r.client_us,
               &r.server_us) != 6)
        fprintf(stderr, "%s client failed\n", kinds[kind].name);
    waitpid(client, NULL, 0);
    kill(server, SIGKILL);
    waitpid(server, NULL, 0);
    fclose(out);
    fclose(client_out);
    return r;
}

static double median(const struct result *results, long count, size_t offset)
{
    double values[ROUNDS_MAX];
    for (int i = 0; i < count; i++)
        values[i] = *(const double *)((const char *)&results[i] + offset);
    bench_sort(values, (size_t)count);
    return values[count / 2];
}
#define MEDIAN(results, field) median(results, rounds, offsetof(struct result, field))

static void role_main(char **argv)
{
    int kind = 0;
    while (strcmp(kinds[kind].name, argv[2]) != 0)
        kind++;
    if (strcmp(argv[1], "server") == 0) {
        kinds[kind].server();
        exit(0);
    }
    struct bench_run run = { .port = atoi(argv[3]),
                             .outstanding = atoi(argv[4]),
                             .seconds = atof(argv[5]),
                             .payload = (size_t)atol(argv[6]),
                             .server = atoi(argv[7]) };
    kinds[kind].client(&run);
    exit(0);
}

static char certificate[] = "/tmp/bench_rpc_cert.XXXXXX", key[] = "/tmp/bench_rpc_key.XXXXXX";

/* The servers and clients find it through the environment. */
static void certificate_make(void)
{
    char command[400];
    if (close(mkstemp(certificate)) != 0 || close(mkstemp(key)) != 0)
        exit(1);
    snprintf(command, sizeof(command),
             "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 "
             "-subj /CN=bench -addext subjectAltName=IP:127.0.0.1 -keyout %s -out %s 2>/dev/null",
             key, certificate);
    if (system(command) != 0)
        exit(1);
    setenv(BENCH_CERTIFICATE, certificate, 1);
    setenv(BENCH_KEY, key, 1);
}

int main(int argc, char **argv)
{
    static struct result results[LEVELS][KINDS][ROUNDS_MAX];
    double seconds = 1, most = 0, worst = 0;
    long rounds = 5, payload = 100;
    bool unpinned = false, tls = false;
    const struct bench_flag flags[] = {
        { "--seconds", .real = &seconds },
        { "--rounds", &rounds },
        { "--payload", &payload },
        { "--most", .real = &most },
        { "--free", .on = &unpinned },
        { "--tls", .on = &tls },
        { NULL },
    };
    if (argc > 2 && (strcmp(argv[1], "server") == 0 || strcmp(argv[1], "client") == 0))
        role_main(argv);
    if (!bench_flags(argc, argv, flags, NULL))
        return bench_usage("bench_rpc [--seconds S] [--rounds N] [--payload BYTES] [--free] "
                           "[--most RATIO] [--tls]");
    int first = tls ? TLS_KINDS : 0, end = tls ? KINDS : TLS_KINDS, base = tls ? TLS_KINDS : 1;
    if (tls)
        certificate_make();
    rounds = rounds < 1 ? 1 : rounds > ROUNDS_MAX ? ROUNDS_MAX : rounds;
    for (int round = 0; round < rounds; round++)
        for (int level = 0; level < LEVELS; level++)
            for (int kind = first; kind < end; kind++)
                results[level][kind][round] =
                    run_once(kind, LEVEL_CALLS[level], seconds, (size_t)payload, !unpinned);
    printf("unary call, %ld B payload, server and client processes %s, medians of %ld rounds of "
           "%.1f s\n",
           payload, unpinned ? "not pinned" : "pinned to two CPUs", rounds, seconds);
    printf("%-9s %11s %9s %9s %9s %9s %12s %12s vs %s\n", "", "outstanding", "ops/s", "p50 us",
           "p99 us", "p99.9 us", "client us/op", "server us/op", kinds[base].name);
    for (int level = 0; level < LEVELS; level++) {
        struct result *bare = results[level][base];
        double bare_us = MEDIAN(bare, client_us) + MEDIAN(bare, server_us);
        for (int kind = first; kind < end; kind++) {
            struct result *r = results[level][kind];
            double us = MEDIAN(r, client_us) + MEDIAN(r, server_us);
            printf("%-9s %11d %9.0f %9.1f %9.1f %9.1f %12.2f %12.2f %8.2fx\n", kinds[kind].name,
                   LEVEL_CALLS[level], MEDIAN(r, ops), MEDIAN(r, p50), MEDIAN(r, p99),
                   MEDIAN(r, p999), MEDIAN(r, client_us), MEDIAN(r, server_us), us / bare_us);
            if (kind == 2 && level > 0 && us / bare_us > worst)
                worst = us / bare_us;
        }
    }
    unlink(certificate);
    unlink(key);
    if (most > 0 && worst > most) {
        printf("chassis costs %.2fx bare gRPC: more than %.2fx\n", worst, most);
        return 1;
    }
    return 0;
}
