/* test_stalls.c: masters that stall for seconds restart no other server, and break no guarantee.
 * The grace period that allows this makes no failover slower. */
#include <sys/param.h>

#include "cell.h"
#include "chassis/fault.h"
#include "chassis/metrics.h"
#include "excused.h"
#include "seeds.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "swarm.h"
#include "tablet/put.h"
#include "tablet/tablet.h"
#include "test.h"

#define INSTANCE "projects/p/instances/i"
#define TXDATA "projects/strata/instances/strata/tables/txdata"

enum { SERVED_S = 30, HEALTHY_S = 60, RUN_S = 2000, CALL_S = 60 };

/* Programs are named "clustermaster@m1" or "tabletserver.1@m2". */
static bool runs(const struct cell_program *program, const char *job)
{
    return strcspn(program->name, ".@") == strlen(job) &&
           strncmp(program->name, job, strlen(job)) == 0 && ch_sim_running(program->node);
}

static void slow_between(const char *job, const struct cell_program *program, ch_time to,
                         ch_time from)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (runs(cell.programs[i], job)) {
            ch_sim_net_slow(cell.sim, program->name, cell.programs[i]->name, to);
            ch_sim_net_slow(cell.sim, cell.programs[i]->name, program->name, from);
        }
}

static CH_WAITS void loads_start(struct ds_api *api)
{
    cell_loads_begin(api);
    cell_clients_start();
    cell_wait_served(SERVED_S * CH_S);
}

static CH_WAITS void loads_end(struct ds_api *api)
{
    cell_wait_healthy(HEALTHY_S * CH_S);
    cell_clients_stop();
    cell_loads_check(api);
    ds_close(api);
    cell_down();
}

static void world_run(uint64_t seed, struct cell_options options, ch_fiber_fn *story)
{
    cell_watch();
    cell_begin(seed, &options);
    ch_sim_do(cell.sim, story, NULL, RUN_S * CH_S);
    cell_end();
}

/* ---- stalls ---- */

enum members { NONE, LEADER, FOLLOWERS, ALL };

static const struct stall {
    const char *name;
    enum members clustermasters, blockmasters;
    bool tabletmaster;
} stalls[] = {
    { "all clustermasters", .clustermasters = ALL },
    { "the leading clustermaster", .clustermasters = LEADER },
    { "the other clustermasters", .clustermasters = FOLLOWERS },
    { "all blockmasters", .blockmasters = ALL },
    { "the leading blockmaster", .blockmasters = LEADER },
    { "the tabletmaster", .tabletmaster = true },
    { "all clustermasters and blockmasters", .clustermasters = ALL, .blockmasters = ALL },
};
enum { STALL_KINDS = sizeof(stalls) / sizeof(stalls[0]) };

static bool is_among(const struct cell_program *program, const char *job, enum members members)
{
    if (members == NONE || !runs(program, job))
        return false;
    const char *gauge = base_arena_printf(&cell.arena, "strata_%s_leads", job);
    return members == ALL ||
           (ch_gauge(program->env, gauge, "", "")->value != 0) == (members == LEADER);
}

static void masters_pause(const struct stall *stall)
{
    size_t paused = 0;
    for (size_t i = 0; i < cell.program_count; i++) {
        const struct cell_program *program = cell.programs[i];
        if (is_among(program, "clustermaster", stall->clustermasters) ||
            is_among(program, "blockmaster", stall->blockmasters) ||
            (stall->tabletmaster && runs(program, "tabletmaster"))) {
            ch_sim_pause(program->node, true);
            paused++;
        }
    }
    MUST(paused > 0, "there is nothing to stall for %s", stall->name);
}

/* A flush, a split or a merge takes milliseconds. A delay at its critical step makes it last until
 * the leases lapse, which is 1.5 to 2.4 s after a stall begins. */
static void step_set(const char *point, const char *action)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (runs(cell.programs[i], "tabletserver"))
            MUST(base_status_drop(ch_fault_set(cell.programs[i]->env, point, action)) == BASE_OK,
                 "%s is no action", action);
}

static const char *some_delay(void)
{
    return base_arena_printf(&cell.arena, "delay:%" PRIu64, 2000 + cell_below(700));
}

/* Appends then outlast their timeout, so the logs are repaired. Writes to METADATA wait for such
 * appends, so their outcomes are unknown. */
static void logs_slow(bool on)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (runs(cell.programs[i], "tabletserver"))
            slow_between("blockserver", cell.programs[i], on ? 6 * CH_S : 0, 0);
}

/* Splits the rows' table in the given quarter of its keys. That may fail. */
static CH_WAITS void split_in(struct ds_api *api, uint64_t quarter)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__SplitTabletRequest request = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    bool unknown;
    request.table = ch_data_str(BT_TABLE);
    request.row = ch_data_str(
        base_arena_printf(&arena, "r%04" PRIx64, quarter * 0x4000 + cell_below(0x4000)));
    bt_call(api, &methods[STRATA__TABLET__V1__TABLETMASTER__SPLIT_TABLET], &request, &arena, &reply,
            &unknown);
    base_arena_free(&arena);
}

static void split_rows_fiber(void *api)
{
    CH_FIBER_ENTRY();
    split_in(api, 2 + cell_below(2));
}

static void split_entities_fiber(void *api)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    bt_split(api, &arena, TXDATA);
    base_arena_free(&arena);
}

static void merge_fiber(void *api)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    bt_merge(api, &arena, BT_TABLE,
             base_bytes_str(base_arena_printf(&arena, "r%04" PRIx64, cell_below(0x4000))));
    base_arena_free(&arena);
}

static void move_fiber(void *api)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    cell_rest(0, 400 * CH_MS);
    bt_move(api, &arena, cell_below(2) ? BT_TABLE : "", "r7fff");
    base_arena_free(&arena);
}

static void none_restarted(int64_t first_new_pid, const struct stall *stall)
{
    for (size_t i = 0; i < cell.program_count; i++) {
        const struct cell_program *program = cell.programs[i];
        MUST(program->pid < first_new_pid ||
                 (stall->tabletmaster && strncmp(program->name, "tabletmaster", 12) == 0),
             "%s was started after a stall of %s", program->name, stall->name);
    }
}

static CH_WAITS void stall_once(struct ds_api *api, const struct stall *stall)
{
    ch_time length = CH_S + (ch_time)cell_below(19 * CH_S);
    int64_t first_new_pid = cell.pids;
    struct ch_gather changes;

    for (uint64_t quarter = 0; quarter < 4; quarter++) /* so that the changes below seldom meet */
        split_in(api, quarter);
    ch_gather_init(&changes, "changes of tablets");
    step_set("tablet_merge_prepared", "delay:3000");
    for (int i = 0; i < 2; i++)
        ch_gather_add(&changes, merge_fiber, api);
    /* A merge begins with flushes, which must not be delayed. */
    cell_rest(300 * CH_MS, 300 * CH_MS);
    step_set("tablet_split_decided", some_delay());
    step_set("tablet_commit_files", base_arena_printf(&cell.arena, "%s@0.3", some_delay()));
    ch_gather_add(&changes, split_entities_fiber, api);
    for (int i = 0; i < 3; i++)
        ch_gather_add(&changes, split_rows_fiber, api);
    ch_gather_add(&changes, move_fiber, api);
    cell_rest(50 * CH_MS, 300 * CH_MS);
    masters_pause(stall);
    ch_time began = ch_now(cell_env());
    logs_slow(cell_below(4) > 0);
    cell_rest(length, length);
    for (size_t i = 0; i < cell.program_count; i++)
        ch_sim_pause(cell.programs[i]->node, false);
    logs_slow(false);
    step_set("tablet_merge_prepared", "off");
    step_set("tablet_split_decided", "off");
    step_set("tablet_commit_files", "off");
    cell_wait_served(SERVED_S * CH_S);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": %s at %.1f s for %.1f s; all served %.1f s later\n",
                cell.seed, stall->name, (double)began / 1e9, (double)length / 1e9,
                (double)(ch_now(cell_env()) - began - length) / 1e9);
    ch_gather_wait(&changes);
    /* A session or a machine that the masters have given up shows only after its timeout. */
    (void)!ch_sleep_until(cell_env(), began + length + 5 * CH_S);
    cell_wait_healthy(HEALTHY_S * CH_S);
    none_restarted(first_new_pid, stall);
}

/* Each seed stalls all clustermasters, and two further kinds, so three seeds have them all. */
static void stalls_story(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;
    cell_up();
    ds_open(&api, cell_env(), 0);
    loads_start(&api);
    stall_once(&api, &stalls[1 + 2 * cell.seed % (STALL_KINDS - 1)]);
    stall_once(&api, &stalls[0]);
    stall_once(&api, &stalls[2 + 2 * cell.seed % (STALL_KINDS - 1)]);
    loads_end(&api);
}

static void stalls_seed(uint64_t seed)
{
    static const unsigned further[] = { 0, LOAD_REGISTERS, LOAD_INDEX_BUILDS, 0 };
    world_run(seed,
              (struct cell_options){ .loads = LOAD_ROWS | LOAD_LISTS | further[seed % 4],
                                     .stays_old = seed % 5 == 0 },
              stalls_story);
}

Test(sim_cell, stalls_of_masters_restart_no_server, .timeout = 30000)
{
    static const char *const probes[] = { "tablet flush in doubt", "tablet split in doubt",
                                          "tablet merge in doubt", "tablet log repair in doubt",
                                          "tablet METADATA outcome unknown in doubt" };
    uint64_t count = seeds_count(6);
    cr_assert_eq(swarm_run(seeds_first(17000), count, stalls_seed), 0u);
    cr_assert(count < 6 || swarm_missed(probes, sizeof(probes) / sizeof(probes[0])) == 0);
    cr_assert(excused_judge());
}

/* ---- failover ---- */

enum failure {
    /* Its agent ends its session at once. */
    KILLED,
    /* It answers nobody. */
    PAUSED,
    /* It does not reach the clustermasters, but all others still reach it. */
    CUT_FROM_MASTERS,
    /* Its writes also wait for its log, which it tries to repair. */
    CUT_FROM_MASTERS_AND_DISKS,
    /* Its keep-alives arrive, but the answers take too long to be of use. */
    HEARS_MASTERS_LATE,
    FAILURES
};
/* The longest that a write may wait. The slowest seeds take about two thirds of this. A
 * server that held its calls, or kept its session, would make it last for the whole failure. */
static const int64_t write_ms_max[FAILURES] = { 4500, 8500, 1500, 5000, 2500 };

enum { WRITERS = 6, FAILURE_S = 12 };
static ch_time longest_write;

/* One table a writer, so that each tabletserver has some. A deadline would hide a held call. */
static void writer_fiber(void *table)
{
    CH_FIBER_ENTRY();
    struct tab_put_cell one = { BASE_BYTES_LIT("row"), .timestamp_us = 1000 };
    struct tab_put put = { base_bytes_str(table), BASE_BYTES_LIT("f"), &one, 1 };
    struct ds_api api;
    ds_open(&api, cell_env(), 0);
    while (!cell.stop) {
        ch_time began = ch_now(cell_env());
        struct base_status status = tab_put_cells(api.bigtable, &put, began + CALL_S * CH_S);
        MUST(!base_failed(status), "%s", base_status_text(&status));
        longest_write = MAX(longest_write, ch_now(cell_env()) - began);
        cell_rest(50 * CH_MS, 100 * CH_MS);
    }
    ds_close(&api);
}

static void fail(struct cell_program *server, enum failure failure, bool on)
{
    ch_time cut = on ? 1000 * CH_S : 0;
    if (failure == KILLED && on) {
        server->killed = true;
        ch_sim_kill(server->node);
    }
    if (failure == PAUSED)
        ch_sim_pause(server->node, on);
    if (failure == CUT_FROM_MASTERS || failure == CUT_FROM_MASTERS_AND_DISKS)
        slow_between("clustermaster", server, cut, cut);
    if (failure == CUT_FROM_MASTERS_AND_DISKS)
        slow_between("blockserver", server, cut, cut);
    if (failure == HEARS_MASTERS_LATE)
        slow_between("clustermaster", server, 0, on ? 1500 * CH_MS : 0);
}

static struct cell_program *busiest_tabletserver(void)
{
    struct cell_program *busiest = NULL;
    uint64_t most = 0;
    for (size_t i = 0; i < cell.program_count; i++) {
        if (!runs(cell.programs[i], "tabletserver"))
            continue;
        uint64_t rows =
            ch_counter(cell.programs[i]->env, "strata_tablet_rows_packed_total", "", "")->value;
        if (rows > most) {
            most = rows;
            busiest = cell.programs[i];
        }
    }
    MUST(busiest, "no tabletserver takes writes");
    return busiest;
}

static void failover_story(void *arg)
{
    CH_FIBER_ENTRY();
    const struct tab_family_def family = { "f", 1 };
    enum failure failure = (enum failure)(cell.seed % FAILURES);
    struct ch_gather writers;
    struct ds_api api;
    cell_up();
    ds_open(&api, cell_env(), 0);
    ch_gather_init(&writers, "writers");
    for (int i = 0; i < WRITERS; i++) {
        char *table = base_arena_printf(&cell.arena, INSTANCE "/tables/t%d", i);
        struct base_status status =
            tab_ensure_table(api.bigtable, INSTANCE, strrchr(table, '/') + 1, &family, 1,
                             ch_in(cell_env(), CALL_S * CH_S));
        MUST(!base_failed(status), "%s", base_status_text(&status));
        ch_gather_add(&writers, writer_fiber, table);
    }
    cell_rest(CH_S, 2 * CH_S);
    struct cell_program *server = busiest_tabletserver();
    int64_t pid = server->pid;
    loads_start(&api);
    longest_write = 0;
    fail(server, failure, true);
    cell_rest(FAILURE_S * CH_S, FAILURE_S * CH_S);
    fail(server, failure, false);
    cell_wait_served(SERVED_S * CH_S);
    cell_rest(2 * CH_S, 2 * CH_S);
    MUST(server->pid != pid, "%s runs on, though its session has ended", server->name);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": failure %d: the longest write took %.2f s\n", cell.seed,
                (int)failure, (double)longest_write / 1e9);
    MUST(longest_write <= write_ms_max[failure] * CH_MS, "failure %d held up a write for %.2f s",
         (int)failure, (double)longest_write / 1e9);
    cell.stop = true;
    ch_gather_wait(&writers);
    loads_end(&api);
}

static void failover_seed(uint64_t seed)
{
    world_run(seed, (struct cell_options){ .loads = LOAD_ROWS | LOAD_LISTS }, failover_story);
}

Test(sim_cell, a_failed_tabletserver_is_replaced_promptly, .timeout = 30000)
{
    cr_assert_eq(swarm_run(seeds_first(17000), seeds_count_all(FAILURES), failover_seed), 0u);
    cr_assert(excused_judge());
}
