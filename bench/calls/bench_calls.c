/* bench_calls.c: the load generator of ./run. One thread keeps calls of one operation outstanding,
 * and checks every reply. It prints a line of JSON with the rate, the latencies, and what it and
 * the processes of --pids used meanwhile. A failed call stops it, and it exits with 1.
 *
 * With --second the calls go to two servers in turns, and each key to both in turns. With --watch
 * it makes no calls, and only reports on the processes. With --flood it goes on after failures and
 * lost connections, until SIGTERM. It then also prints an empty line when the first call has
 * ended. With --retry it repeats a call that met a conflict or an overload. With --gated it prints
 * an empty line after the warm-up, and waits for a byte of input both then and before it
 * disconnects, so that its parent can take readings. With --cold it has no warm-up. With --rate it
 * starts so many calls a second, and a call's wait for a free place counts as latency. With
 * --timeline it reports each second (timeline.h) and goes on after failures. SIGTERM then lets its
 * open calls end. After a wrong reply it exits with 3 in every mode. */
#include <math.h>
#include <signal.h>
#include <sys/param.h>
#include <unistd.h>

#include "timeline.h"
#include "usage.h"
#include "workload.h"

static const char USAGE[] =
    "bench_calls ADDRESS:PORT|postgresql://...|--watch|--check-export FILE [--postgres]\n"
    "[--operation empty|lookup|upsert|query|read|write|scan|fill-entities|create-table|fill-rows|\n"
    "  change|mixed|accounts-{transfer,stepwise,increment,upsert}|\n"
    "  orders-{load,warm,lookup,query,ranked,update,count,sum,join}|\n"
    "  steady-{update,lookup,mixed,query,top,count,sum}|tasks-{finish,poll}|sessions-insert]\n"
    "[--project bench] [--rows 2000] [--first-row 0] [--in-order] [--value-bytes 100]\n"
    "[--outstanding 64] [--connections 1|--second ADDRESS:PORT] [--seconds 1] [--calls MAX]\n"
    "[--ca FILE] [--token JWT] [--source ADDRESS] [--pids PID,...] [--traced] [--flood] [--retry]\n"
    "[--gated] [--cold] [--rate N] [--accounts 2] [--update-percent 50] [--timeline]\n"
    "[--repriced-since UNIX_TIME] [--no-writers]\n"
    "Rows are a multiple of 100. A value has 8 to 1000000 bytes.\n"
    "A transfer needs two accounts. Operations on accounts take neither --flood nor --retry.";

enum { CONNECTIONS_MAX = 512, OUTSTANDING_MAX = 1 << 16, POLL_MS = 100, WRONG_REPLY_EXIT = 3 };
/* Two servers share so many keys for each outstanding call. They are few, so that the warm-up
 * writes them all, and enough that two calls rarely meet at one. */
enum { SHARED_KEYS_PER_CALL = 8 };
static const double WARM_UP_SHARE = 0.15; /* of --seconds and --calls */
static const double POLL_RESOLUTION_S = 0.001;
static const double RETRY_PAUSE_S = 0.05, RETRY_S_MAX = 3 * CALL_TIMEOUT_S;

struct client {
    struct load *load;
    struct connection_options options;
    void *connection;
    const struct client *partner; /* with --second, the client of the other server */
    uint64_t started, position;   /* calls so far, and its place in the order of the keys */
};

/* A phase starts calls for so many seconds, but within these numbers. */
struct extent {
    double seconds;
    uint64_t calls_min, calls_max;
    enum stage stage;
};

struct load {
    struct workload workload;
    const struct transport *transport;
    struct client clients[CONNECTIONS_MAX];
    long client_count;
    long outstanding; /* on each connection; with --second, on both together */
    long open;
    bool flood, retries, gated, cold, has_timeline;
    bool has_wrong_reply;
    struct timeline timeline;
    double rate; /* calls a second; 0: as many as the server answers */
    struct base_arena scratch;
    /* The rest belongs to one phase. */
    struct extent extent;
    double begin_s, progress_s;
    uint64_t started, done, failed, retried, aborted, gave_up;
    struct ch_histogram *latency_ns;
};

static volatile sig_atomic_t terminated;

static void terminate(int number)
{
    terminated = true;
}

/* ---- calls ---- */

static bool goes_on(const struct load *load)
{
    const struct extent *extent = &load->extent;
    if (load->flood || load->has_timeline)
        return !terminated;
    if (load->failed || load->started >= extent->calls_max)
        return false;
    return load->started < extent->calls_min || load->progress_s < load->begin_s + extent->seconds;
}

/* Partners stay level, so that neither overtakes the other in the order of the keys. */
static bool has_turn(const struct client *client)
{
    return !client->partner || (client->load->open < client->load->outstanding &&
                                client->started < client->partner->started + client->options.calls);
}

/* With --rate, when the next call is to start. */
static double due_s(const struct load *load)
{
    return load->begin_s + (double)load->started / load->rate;
}

static int poll_ms(const struct load *load, double sent_s)
{
    if (load->rate == 0 || due_s(load) <= sent_s) /* an overdue call waits for a reply */
        return POLL_MS;
    return (int)fmin(POLL_MS, fmax(0, ceil((due_s(load) - bench_now_s()) * 1000)));
}

static bool next_call(void *arg, struct call *call)
{
    struct client *client = arg;
    struct load *load = client->load;
    if (call->retry_s > 0) {
        if (bench_now_s() < call->retry_s)
            return false;
        call->retry_s = 0;
        return true;
    }
    if (!goes_on(load) || !has_turn(client) || (load->rate > 0 && bench_now_s() < due_s(load)))
        return false;
    double latest_s = load->rate > 0 ? due_s(load) + POLL_RESOLUTION_S : INFINITY;
    client->started++;
    load->started++;
    load->open++;
    uint64_t *position = &(client->partner ? client : load->clients)->position;
    call->stage = load->extent.stage;
    load->workload.next(load->workload.self, call, position, &load->scratch);
    base_arena_reset(&load->scratch);
    call->begun_s = fmin(bench_now_s(), latest_s);
    return true;
}

static enum progress progress_of(struct load *load, struct call *call)
{
    const struct workload *workload = &load->workload;
    if (workload->proceed)
        return workload->proceed(workload->self, call, &load->scratch);
    bool is_right =
        call->status == BASE_OK && workload->check(workload->self, call, &load->scratch);
    return is_right ? PROGRESS_DONE : PROGRESS_FAILED;
}

static void call_ended(void *arg, struct call *call)
{
    struct load *load = ((struct client *)arg)->load;
    load->progress_s = bench_now_s();
    if (load->has_timeline && call->status != BASE_OK)
        timeline_add_error(&load->timeline, call);
    if (load->retries && (!load->failed || load->has_timeline) &&
        call_status_is_transient(call->status) && load->progress_s < call->begun_s + RETRY_S_MAX) {
        call->retry_s = load->progress_s + RETRY_PAUSE_S;
        load->retried++;
        return;
    }
    enum progress progress = progress_of(load, call);
    base_arena_reset(&load->scratch);
    load->aborted += call->status == BASE_ABORTED;
    if (progress == PROGRESS_CONTINUES) {
        call->retry_s = load->progress_s;
        return;
    }
    load->open--;
    if (load->has_timeline)
        timeline_add_call(&load->timeline, call, progress == PROGRESS_DONE, load->progress_s);
    if (load->flood && load->done + load->failed == 0)
        puts("");
    if (progress == PROGRESS_GAVE_UP) {
        load->gave_up++;
    } else if (progress == PROGRESS_DONE) {
        load->done++;
        ch_observe(load->latency_ns, (uint64_t)((load->progress_s - call->begun_s) * 1e9));
    } else if (call->status == BASE_OK && !load->has_wrong_reply) {
        load->has_wrong_reply = true;
        load->failed++;
        fprintf(stderr, "%s: status 0, but the reply is wrong\n", call->method);
    } else if (load->failed++ == 0 && !terminated) {
        fprintf(stderr, "%s: status %d, %s\n", call->method, call->status, call->message);
    }
}

/* Starts calls, and waits for the last. Returns the seconds that it took. */
static double phase(struct load *load, struct extent extent)
{
    struct pollfd sockets[CONNECTIONS_MAX * CONNECTION_SOCKETS];
    nfds_t socket_count = (nfds_t)load->client_count * CONNECTION_SOCKETS;
    for (nfds_t i = 0; i < socket_count; i++)
        sockets[i] = (struct pollfd){ .fd = -1 };
    load->extent = extent;
    load->begin_s = load->progress_s = bench_now_s();
    load->started = load->done = load->retried = load->aborted = load->gave_up = 0;
    if (load->latency_ns)
        ch_histogram_free(load->latency_ns);
    load->latency_ns = ch_histogram_new();
    while (!terminated || load->has_timeline) {
        double sent_s = bench_now_s();
        if (load->has_timeline && sent_s >= load->timeline.printed_s + 1)
            timeline_print(&load->timeline);
        /* The first connection takes the calls that are due, so each is the first in turn. */
        long first = load->rate > 0 ? (long)load->started : 0;
        for (long turn = first; turn < first + load->client_count; turn++) {
            long i = turn % load->client_count;
            load->transport->send(load->clients[i].connection, &sockets[i * CONNECTION_SOCKETS]);
        }
        if (!load->open && !goes_on(load))
            break;
        if (poll(sockets, socket_count, poll_ms(load, sent_s)) > 0) {
            for (nfds_t i = 0; i < socket_count; i++)
                if (sockets[i].revents & ~POLLOUT)
                    load->transport->receive(load->clients[i / CONNECTION_SOCKETS].connection);
        } else if (!load->flood && bench_now_s() > load->progress_s + 2 * CALL_TIMEOUT_S) {
            bench_must(base_status_make(BASE_DEADLINE_EXCEEDED, "the server does not answer"));
        }
    }
    return bench_now_s() - load->begin_s;
}

/* ---- the run ---- */

static void gate(const struct load *load)
{
    if (load->gated && !load->failed && getchar() == EOF)
        bench_must(base_status_make(BASE_CANCELLED, "the input has ended"));
}

static void stage_run(struct load *load, enum stage stage)
{
    if (load->workload.proceed)
        phase(load, (struct extent){ .calls_min = 1, .calls_max = 1, .stage = stage });
}

static void measure(struct load *load, struct extent extent, const char *pids, bool traced)
{
    struct base_arena arena = { 0 };
    uint64_t complete = load->workload.calls;
    if (load->has_timeline) {
        phase(load, extent);
        timeline_print(&load->timeline);
        return;
    }
    if (complete) {
        extent = (struct extent){ .calls_min = complete, .calls_max = complete };
    } else if (!load->flood && !load->cold) {
        uint64_t shared_keys =
            load->clients->partner ? SHARED_KEYS_PER_CALL * load->outstanding : 0;
        phase(load,
              (struct extent){ WARM_UP_SHARE * extent.seconds, shared_keys,
                               (uint64_t)(WARM_UP_SHARE * (double)extent.calls_max), STAGE_RUN });
        extent.calls_max -= load->started;
    }
    if (load->gated && !load->failed)
        puts("");
    gate(load);
    uint64_t warm_up_calls = load->started;
    struct usage *usage = usage_begin(&arena, pids, traced);
    double own_cpu_s = bench_cpu_s(0);
    double seconds = phase(load, extent);
    own_cpu_s = bench_cpu_s(0) - own_cpu_s;

    printf("{");
    usage_end(usage);
    if (load->workload.digest)
        printf(", \"digest\": %lld", (long long)*load->workload.digest);
    printf(", \"aborted\": %llu, \"gave_up\": %llu", (unsigned long long)load->aborted,
           (unsigned long long)load->gave_up);
    printf(", \"seconds\": %f, \"warm_up_calls\": %llu, \"done\": %llu, \"failed\": %llu, "
           "\"retried\": %llu, \"p50_us\": %f, \"p99_us\": %f, \"cpu_s\": %f}\n",
           seconds, (unsigned long long)warm_up_calls, (unsigned long long)load->done,
           (unsigned long long)load->failed, (unsigned long long)load->retried,
           bench_us(load->latency_ns, 0.5), bench_us(load->latency_ns, 0.99), own_cpu_s);
    gate(load);
    base_arena_free(&arena);
}

static int watch(double seconds, const char *pids, bool traced)
{
    struct base_arena arena = { 0 };
    struct usage *usage = usage_begin(&arena, pids, traced);
    poll(NULL, 0, (int)(seconds * 1000));
    printf("{");
    usage_end(usage);
    puts("}");
    base_arena_free(&arena);
    return 0;
}

/* With a second server, its client begins half of the rows ahead of the first. */
static void clients_open(struct load *load, struct connection_options options, const char *second,
                         long rows)
{
    options.calls = (size_t)(second ? (load->outstanding + 1) / 2 : load->outstanding);
    load->client_count += second != NULL;
    for (long i = 0; i < load->client_count; i++) {
        struct client *client = &load->clients[i];
        *client = (struct client){ .load = load, .options = options };
        if (second && !load->workload.proceed)
            client->partner = &load->clients[!i];
        if (second && i == 1) {
            client->options.target = second;
            client->position = (uint64_t)rows / 2;
        }
        client->options.arg = client;
        client->connection = load->transport->open(&client->options);
    }
}

static void load_close(struct load *load)
{
    for (long i = 0; i < load->client_count; i++)
        load->transport->close(load->clients[i].connection);
    ch_histogram_free(load->latency_ns);
    base_arena_free(&load->scratch);
}

static bool workload_open(struct load *load, struct base_arena *arena,
                          struct workload_options *work, bool has_second)
{
    if (accounts_open(arena, work, &load->workload))
        return !load->flood && !load->retries;
    if (has_second) {
        work->rows = MIN(work->rows, SHARED_KEYS_PER_CALL * load->outstanding);
        work->in_order = true;
    }
    return operations_open(arena, work, &load->workload) ||
           orders_open(arena, work, &load->workload) || tasks_open(arena, work, &load->workload) ||
           sessions_open(arena, work, &load->workload);
}

static bool within(long value, long min, long max)
{
    return value >= min && value <= max;
}

int main(int argc, char **argv)
{
    struct load load = { .client_count = 1, .outstanding = 64 };
    struct workload_options work = { "empty",       "bench",
                                     .rows = 2000,  .value_bytes = 100,
                                     .accounts = 2, .update_percent = 50 };
    struct connection_options options = { .next = next_call, .ended = call_ended };
    long calls = LONG_MAX;
    double seconds = 1;
    const char *pids = "", *second = NULL, *export = NULL;
    bool traced = false, watches = false;
    const struct bench_flag flags[] = {
        { "--operation", .text = &work.operation },
        { "--project", .text = &work.project },
        { "--rows", &work.rows },
        { "--accounts", &work.accounts },
        { "--update-percent", &work.update_percent },
        { "--repriced-since", &work.repriced_since_s },
        { "--no-writers", .on = &work.has_no_writers },
        { "--timeline", .on = &load.has_timeline },
        { "--first-row", &work.first_row },
        { "--in-order", .on = &work.in_order },
        { "--value-bytes", &work.value_bytes },
        { "--outstanding", &load.outstanding },
        { "--connections", &load.client_count },
        { "--second", .text = &second },
        { "--seconds", .real = &seconds },
        { "--calls", &calls },
        { "--ca", .text = &options.ca },
        { "--token", .text = &options.token },
        { "--source", .text = &options.source },
        { "--pids", .text = &pids },
        { "--traced", .on = &traced },
        { "--watch", .on = &watches },
        { "--flood", .on = &load.flood },
        { "--retry", .on = &load.retries },
        { "--gated", .on = &load.gated },
        { "--cold", .on = &load.cold },
        { "--rate", .real = &load.rate },
        { "--postgres", .on = &work.postgres },
        { "--check-export", .text = &export },
        { NULL },
    };
    if (!bench_flags(argc, argv, flags, &options.target) || !(seconds > 0) || calls < 1 ||
        !(load.rate >= 0) || watches + !!export + !!options.target != 1 ||
        !within(load.outstanding, 1, OUTSTANDING_MAX) ||
        !within(load.client_count, 1, second ? 1 : CONNECTIONS_MAX) ||
        !within(work.rows, 1, WORKLOAD_ROWS_MAX) || work.rows % WORKLOAD_FILL_ROWS != 0 ||
        !within(work.update_percent, 0, 100) || !within(work.accounts, 1, WORKLOAD_ROWS_MAX) ||
        !within(work.repriced_since_s, 0, UINT32_MAX) ||
        !within(work.first_row, 0, WORKLOAD_ROWS_MAX - work.rows) ||
        !within(work.value_bytes, WORKLOAD_VALUE_BYTES_MIN, WORKLOAD_VALUE_BYTES_MAX))
        return bench_usage(USAGE);
    load.transport = work.postgres ? &TRANSPORT_LIBPQ : &TRANSPORT_GRPC;
    if (!load.transport)
        return bench_usage("--postgres needs a build with Debian's package libpq-dev");
    if (watches)
        return watch(seconds, pids, traced);
    if (export) {
        bench_must(orders_check_export(&work, export));
        return 0;
    }
    struct base_arena arena = { 0 };
    if (!workload_open(&load, &arena, &work, second != NULL))
        return bench_usage(USAGE);

    setlinebuf(stdout);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, terminate);
    clients_open(&load, options, second, work.rows);
    stage_run(&load, STAGE_RESET);
    measure(&load, (struct extent){ seconds, 1, (uint64_t)calls, STAGE_RUN }, pids, traced);
    stage_run(&load, STAGE_AUDIT);
    load_close(&load);
    base_arena_free(&arena);
    if (load.has_wrong_reply)
        return WRONG_REPLY_EXIT;
    return load.failed > 0 && !load.flood && !load.has_timeline;
}
