/* bench_tablets.c: the real tabletmaster in a large cell of simulated servers. It prints a line
 * for each event, and ends with 1 when one takes longer than its limit (docs/internals/scale.md).
 *   bench_tablets [MACHINES]    1,000 unless told; each has 40 tablets
 *   bench_tablets --check       200 machines; CPU time does not count, so all runs are alike */
#include <sys/param.h>

#include "blk_double.h"
#include "cell.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "master/master.h"
#include "servers.h"

#define ADMIN(NAME)                                              \
    (&google__bigtable__admin__v2__bigtable_table_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME])
#define LOST_FILE "/tablet/sst/0000@1/99999999"
enum { TABLETS_A_MACHINE = 40, RACKS = 25, TICK_MS = 10, AFTERMATH_S = 5 };

static struct cell *cell;
static struct ch_env *env;
static struct ch_client *master;
static struct ch_gate callers;
static struct ch_histogram *latency;
static struct ch_sim_meter meter;
static size_t machines = 1000;
static size_t heap_without_master;
static bool failed;

static CH_WAITS void pass_time(ch_time ns)
{
    ch_sleep_until(env, ch_in(env, ns));
}

/* Repeats a call about the first table until it succeeds. Its reply must be that table. */
static CH_WAITS void ask(const struct ch_method *method, const char *more_json)
{
    struct base_arena arena = { 0 };
    const char *json =
        base_arena_printf(&arena, "{\"name\": \"" TABLE_FORMAT "\"%s}", (size_t)0, more_json);
    ProtobufCMessage *request;
    void *reply = NULL;
    bench_must(ch_proto_from_json(method->request, base_bytes_str(json), &arena, &request));
    while (base_status_drop(ch_client_call(master, method, request, NULL, &arena, &reply)) !=
               BASE_OK &&
           !ch_cancelled())
        pass_time(200 * CH_MS);
    const Google__Bigtable__Admin__V2__Table *table = reply;
    const char *name = base_arena_printf(&arena, TABLE_FORMAT, (size_t)0);
    BASE_ASSERT(ch_cancelled() || base_bytes_eq_str(ch_bytes_of(table->name), name));
    base_arena_free(&arena);
}

static void get_table(void *unused)
{
    CH_FIBER_ENTRY();
    ch_time begun = ch_now(env);
    ask(ADMIN(GET_TABLE), "");
    ch_observe(latency, (uint64_t)(ch_now(env) - begun));
}

static void add_family(void *unused)
{
    CH_FIBER_ENTRY();
    ask(ADMIN(MODIFY_COLUMN_FAMILIES), ", \"modifications\": [{\"id\": \"f\", \"create\": {}}]");
}

/* Measures until `done`, and AFTERMATH_S longer. */
static CH_WAITS void watch(const char *event, bool (*done)(void), double limit_s)
{
    ch_time begun = ch_now(env), ended = 0;
    size_t heap_most = heap_without_master;
    meter = (struct ch_sim_meter){ 0 };
    servers.calls = 0;
    ch_histogram_free(latency);
    latency = ch_histogram_new();
    for (int tick = 0; !ended || ch_now(env) < ended + AFTERMATH_S * CH_S; tick++) {
        if (!ended && (done() || (double)(ch_now(env) - begun) > 2e9 * limit_s))
            ended = ch_now(env);
        if (tick % 2 == 0)
            bench_must(ch_gate_spawn(&callers, "GetTable", get_table, NULL));
        size_t bytes = tick % 13 || !meter.cpu ? 0 : bench_heap_bytes();
        heap_most = MAX(heap_most, bytes);
        pass_time(TICK_MS * CH_MS);
    }
    double took_s = (double)(ended - begun) / 1e9;
    printf("%-36s %7.2f %7.2f %8.0f %7.0f %8d %8.1f%s\n", event, took_s, (double)meter.cpu / 1e9,
           (double)meter.longest / 1e6,
           ((double)heap_most - (double)heap_without_master) / (1 << 20), (int)servers.calls,
           bench_ms(latency, 0.99), took_s > limit_s ? "  TOO SLOW" : "");
    fflush(stdout);
    failed |= took_s > limit_s;
    BASE_ASSERT(ch_sim_running(cell->masters[0].node));
}

static bool all_served(void)
{
    return servers.unserved == 0;
}

static bool all_told(void)
{
    return servers.told >= machines;
}

static bool is_swept(void)
{
    return blk_double_names(LOST_FILE) == 0;
}

static bool all_have_four(void)
{
    for (size_t i = 0; i < machines; i++)
        if (servers.all[i].count < 4)
            return false;
    return all_served();
}

static CH_WAITS void replace_master(void)
{
    ch_sim_crash(cell->masters[0].node);
    make_file(env, LOST_FILE);
    heap_without_master = bench_heap_bytes();
    cell_start(&cell->masters[0]);
}

static CH_WAITS void lose_machines(void)
{
    server_die(&servers.all[machines / 2]);
    watch("a machine dies", all_served, 6);
    for (size_t i = machines - machines / RACKS; i < machines; i++)
        server_die(&servers.all[i]);
    watch("a rack dies", all_served, 8);
    server_die(server_of_metadata(true));
    server_die(server_of_metadata(false));
    watch("the two machines of METADATA die", all_served, 8);
    BASE_ASSERT(blk_double_names("/tablet/log/0000@") == 0);
    for (size_t i = 0; i < machines; i++)
        if (servers.all[i].dead)
            server_restart(&servers.all[i]);
    watch("all come back and get 4 tablets", all_have_four, 80);
}

static void story(void *unused)
{
    CH_FIBER_ENTRY();
    blk_double_faults(&(struct blk_double_faults){ 0 });
    servers_new(cell->sim, machines, machines * TABLETS_A_MACHINE);
    blk_double_faults(&(struct blk_double_faults){ CH_MS, 3 * CH_MS });
    master = ch_client_new(env, cell->masters[0].address,
                           &(struct ch_client_options){ .no_retry = true });
    latency = ch_histogram_new();
    ch_gate_init(&callers, env, "callers");
    printf("%-36s %7s %7s %8s %7s %8s %8s\n", "", "took s", "CPU s", "stall ms", "MiB", "calls",
           "p99 ms");
    replace_master();
    watch("no tablet has a server", all_served, 30);
    replace_master();
    watch("a new master surveys and sweeps", is_swept, 6);
    watch("nothing happens", all_served, 1);
    bench_must(ch_gate_spawn(&callers, "add a family", add_family, NULL));
    watch("all servers learn a new family", all_told, (double)machines * 2e-4 + 0.015);
    lose_machines();
    BASE_ASSERT(blk_double_names("/tablet/sst/") == machines * TABLETS_A_MACHINE * FILES_A_TABLET);
    ch_gate_stop(&callers);
    ch_client_free(master);
    ch_histogram_free(latency);
}

int main(int argc, char **argv)
{
    bool check = argc == 2 && strcmp(argv[1], "--check") == 0;
    if (argc == 2)
        machines = check ? 200 : strtoul(argv[1], NULL, 10);
    if (argc > 2 || machines < 50 || machines > 1000 || machines % 50)
        return bench_usage("bench_tablets [--check | MACHINES]   50, 100 and so on up to 1000");
    cell = cell_new(ch_sim_seed(1), 0, 1, NULL);
    env = ch_sim_tester_env(cell->sim);
    ch_sim_crash(cell->masters[0].node);
    ch_sim_crash(cell->compactor.node);
    if (!check)
        ch_sim_meter(cell->masters[0].node, &meter);
    ch_sim_do(cell->sim, story, NULL, cell_in(cell, 3600 * CH_S));
    ch_sim_stop(cell->masters[0].node);
    for (size_t i = 0; i < machines; i++)
        ch_sim_stop(servers.all[i].node);
    cell_free(cell);
    servers_free();
    return failed;
}
