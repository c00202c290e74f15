/* Tabletservers that are asked to stop give up what they serve (retire.c), on the simulated
 * world. */
#include <stdio.h>
#include <sys/param.h>

#include "blk_double.h"
#include "cell.h"
#include "seeds.h"
#include "expect.h"
#include "strata/chassis/v1/process.strata.h"

enum { ROWS = 60 };

static void write_rows(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, ch_sim_tester_env(cell->sim), 1));
    for (int i = 0; i < ROWS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_set(client, key, "q", 1000, BASE_BYTES_LIT("value"), cell_in(cell, 20 * CH_S)));
    }
    for (int i = 10; i < ROWS; i += 20) { /* tablets on every server */
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_split(cell, key, 20 * CH_S));
    }
    (void)ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, 8 * CH_S)); /* balanced */
    for (int i = 0; i < ROWS; i += 7) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_set(client, key, "r", 1000, BASE_BYTES_LIT("more"), cell_in(cell, 20 * CH_S)));
    }
    tab_client_free(client);
    ch_naming_free(naming);
}

static void read_rows(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct base_arena arena = { 0 };
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    struct tab_row *rows;
    size_t count, cells = 0;
    OK(cell_read_all(client, false, cell_in(cell, 10 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, ROWS, "%zu rows", count);
    for (size_t i = 0; i < count; i++)
        cells += rows[i].cell_count;
    cr_assert_eq(cells, ROWS + (ROWS + 6) / 7, "%zu cells", cells);
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

enum { CALLS = 600 };

static void write_often(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    for (int i = 0; i < CALLS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i % ROWS);
        OK(cell_set(client, key, "q", 2000, BASE_BYTES_LIT("v"), cell_in(cell, 20 * CH_S)));
    }
    tab_client_free(client);
    ch_naming_free(naming);
}

static bool all_gone(void *arg)
{
    struct cell *cell = arg;
    for (size_t i = 0; i < cell->server_count; i++)
        if (ch_sim_running(cell->servers[i].node))
            return false;
    return true;
}

/* When all tabletservers stop together, as in a cell that is shut down, each tablet is given up
 * under the eyes of whoever serves its record, the root last: nobody waits in vain for METADATA,
 * no log is left to be recovered, and the next start finds every acknowledged row. The signals
 * come at times that differ by up to 100 ms. */
Test(tablet_retire, whole_tier)
{
    FOR_SEEDS (seed, 1, 12) {
        struct cell *cell = cell_new(seed, 3, 1, NULL);
        ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
        ch_time begun = ch_sim_now(cell->sim);
        for (size_t i = 0; i < 3; i++) {
            size_t server = (i + seed) % 3;
            ch_sim_stop_begin(cell->servers[server].node);
            ch_sim_run(cell->sim, NULL, NULL,
                       cell_in(cell, (ch_time)(ch_sim_random(cell->sim) % 50) * CH_MS));
        }
        cr_assert(ch_sim_run(cell->sim, all_gone, cell, begun + 3 * CH_S),
                  "seed %llu: a tabletserver still stops after 3 s", (unsigned long long)seed);
        cr_assert_eq(blk_double_names("/tablet/log/"), 0, "seed %llu: a log was left",
                     (unsigned long long)seed);
        for (size_t i = 0; i < 3; i++)
            cell_start(&cell->servers[i]);
        ch_sim_do(cell->sim, read_rows, cell, cell_in(cell, 60 * CH_S));
        cell_free(cell);
    }
}

static void ask_while_all_stop(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__SplitTabletRequest split = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    void *reply;
    for (size_t i = 0; i < 3; i++)
        ch_sim_stop_begin(cell->servers[i].node);
    FAILS(BASE_UNAVAILABLE, cell_call(cell, 0, MASTER(SPLIT_TABLET), &split,
                                      cell_in(cell, 60 * CH_S), &arena, &reply));
    base_arena_free(&arena);
}

/* A call that nobody can answer any more must not keep its server until the agent kills it, which
 * is 10 s after the signal. */
Test(tablet_retire, a_waiting_call_is_cut_in_time)
{
    struct cell *cell = cell_new(1, 3, 1, NULL);
    ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
    ch_sim_crash(cell->masters[0].node);
    ch_time limit = cell_in(cell, 9 * CH_S);
    ch_sim_do(cell->sim, ask_while_all_stop, cell, limit);
    cr_assert(ch_sim_now(cell->sim) > limit - 8 * CH_S, "the call has not waited");
    cr_assert(ch_sim_run(cell->sim, all_gone, cell, limit));
    cell_free(cell);
}

/* Any server takes any request, but a client learns who has which rows and asks that one: of three
 * servers it would take the wrong one for two of three requests. */
Test(tablet_retire, clients_find_the_owner)
{
    struct cell *cell = cell_new(1, 3, 1, NULL);
    ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
    ch_sim_run(cell->sim, NULL, NULL, cell_in(cell, 60 * CH_S)); /* until tablets move no more */
    ch_sim_do(cell->sim, write_often, cell, cell_in(cell, 300 * CH_S));
    for (size_t i = 0; i < 3; i++)
        ch_sim_stop_begin(cell->servers[i].node);
    cr_assert(ch_sim_run(cell->sim, all_gone, cell, cell_in(cell, 20 * CH_S)));
    uint64_t passed_on = ch_sim_probe_count(cell->sim, "strata_tablet_requests_passed_on_total");
    cr_assert(passed_on > 0 && passed_on < CALLS / 5, "%llu", (unsigned long long)passed_on);
    cell_free(cell);
}

/* When one stops and others stay, its tablets, METADATA's and the root's among them, are given up
 * too and served elsewhere soon: it leaves no log to be sorted, and no client waits for a lease. */
Test(tablet_retire, one_of_three)
{
    for (size_t server = 0; server < 3; server++) {
        struct cell *cell = cell_new(30 + server, 3, 1, NULL);
        char log[64];
        const char *value;
        char lock[64];
        ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
        snprintf(lock, sizeof(lock), "/local/locks/tabletserver/%zu", server);
        uint64_t epoch = names_double_lock(cell->names, lock, &value);
        cr_assert_neq(epoch, 0);
        snprintf(log, sizeof(log), "/tablet/log/%zu@%llu/", server, (unsigned long long)epoch);
        cr_assert_neq(blk_double_names(log), 0, "%s", log);
        ch_time begun = ch_sim_now(cell->sim);
        ch_sim_stop(cell->servers[server].node);
        cr_assert(ch_sim_now(cell->sim) - begun < 3 * CH_S, "it took %lld ms",
                  (long long)((ch_sim_now(cell->sim) - begun) / CH_MS));
        cr_assert_eq(blk_double_names(log), 0, "%s is left", log);
        ch_sim_do(cell->sim, read_rows, cell, cell_in(cell, 2 * CH_S));
        cell_free(cell);
    }
}

static void write_in_a_hurry(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    for (int i = 0; i < ROWS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i * 7 % ROWS);
        OK(cell_set(client, key, "q", 2000, BASE_BYTES_LIT("v"), cell_in(cell, 2 * CH_S)));
        (void)ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, 10 * CH_MS));
    }
    tab_client_free(client);
    ch_naming_free(naming);
}

/* The master gives the tablets away while their server stops, not after it has gone. Otherwise
 * each step of an upgrade would hold up clients for seconds. */
Test(tablet_retire, no_write_waits_for_seconds)
{
    struct cell *cell = cell_new(30, 3, 1, NULL);
    ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
    for (size_t round = 0; round < rounds_count(120); round++) {
        size_t server = ch_sim_random(cell->sim) % 3;
        /* On a slow network the server gives up METADATA in the middle of a pass. */
        ch_sim_net_delay(cell->sim, 100 * CH_US, (ch_time)(1 + round % 8) * CH_MS);
        ch_sim_stop_begin(cell->servers[server].node);
        ch_sim_do(cell->sim, write_in_a_hurry, cell, cell_in(cell, 300 * CH_S));
        ch_sim_stop(cell->servers[server].node);
        cell_start(&cell->servers[server]);
        ch_sim_do(cell->sim, write_in_a_hurry, cell, cell_in(cell, 300 * CH_S));
    }
    cell_free(cell);
}

enum { TABLETS = 120, WRITERS = 12 };

struct writers {
    struct cell *cell;
    struct tab_client *client;
    size_t server, next;
    ch_time longest;
};

static void write_until_it_is_gone(void *arg)
{
    CH_FIBER_ENTRY();
    struct writers *all = arg;
    struct cell *cell = all->cell;
    while (ch_sim_running(cell->servers[all->server].node)) {
        char key[16];
        ch_time begun = ch_sim_now(cell->sim);
        snprintf(key, sizeof(key), "row%03zu", all->next++ * 7 % TABLETS);
        OK(cell_set(all->client, key, "q", 2000, BASE_BYTES_LIT("v"), cell_in(cell, 20 * CH_S)));
        all->longest = MAX(all->longest, ch_sim_now(cell->sim) - begun);
    }
}

/* As the agent does for a task that is removed. */
static CH_WAITS void grant_time(struct cell *cell, size_t server)
{
    const struct ch_method *methods = strata__chassis__v1__process__service.methods;
    Strata__Chassis__V1__CheckHealthRequest request =
        STRATA__CHASSIS__V1__CHECK_HEALTH_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    request.finish_ms = 60000;
    OK(cell_call(cell, server, &methods[STRATA__CHASSIS__V1__PROCESS__CHECK_HEALTH], &request,
                 cell_in(cell, CH_S), &arena, &reply));
    base_arena_free(&arena);
}

struct stops {
    struct cell *cell;
    ch_time after, pause_max;
};

static void stop_each_under_load(void *arg)
{
    CH_FIBER_ENTRY();
    const struct stops *stops = arg;
    struct cell *cell = stops->cell;
    struct ch_env *env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    struct writers all = { cell, cell_client(cell, naming) };
    OK(cell_make_table(all.client, env, 1));
    for (int i = 1; i < TABLETS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_split(cell, key, 20 * CH_S));
    }
    ch_sim_net_delay(cell->sim, 5 * CH_MS, 25 * CH_MS);
    for (; all.server < cell->server_count; all.server++) {
        struct ch_gather gather;
        ch_gather_init(&gather, "writers");
        for (int i = 0; i < WRITERS; i++)
            ch_gather_add(&gather, write_until_it_is_gone, &all);
        (void)ch_sleep_until(env, cell_in(cell, stops->after));
        grant_time(cell, all.server);
        ch_sim_stop_begin(cell->servers[all.server].node);
        ch_gather_wait(&gather);
        cr_assert(all.longest < stops->pause_max, "a write took %lld ms",
                  (long long)(all.longest / CH_MS));
        cell_start(&cell->servers[all.server]);
    }
    tab_client_free(all.client);
    ch_naming_free(naming);
}

/* A tablet's pause includes neither the moves of many others, nor those of METADATA and the root.
 * The slow network stands for busy machines. */
Test(tablet_retire, many_tablets_move_with_short_pauses)
{
    FOR_SEEDS (seed, 1, 1) {
        struct cell *cell = cell_new(seed, 3, 1, NULL);
        struct stops stops = { cell, .after = 3 * CH_S, .pause_max = CH_S };
        ch_sim_do(cell->sim, stop_each_under_load, &stops, cell_in(cell, 600 * CH_S));
        cell_free(cell);
    }
}

/* The server stops at the balancer's next step, which moves a tablet to it. That tablet may wait
 * for the root's move, but not for the server's end. */
Test(tablet_retire, a_tablet_on_its_way_to_a_retiring_server_goes_elsewhere)
{
    FOR_SEEDS (seed, 1, 1) {
        struct cell *cell = cell_new(seed, 3, 1, NULL);
        struct stops stops = { cell, .after = 2 * CH_S, .pause_max = 2 * CH_S };
        ch_sim_do(cell->sim, stop_each_under_load, &stops, cell_in(cell, 600 * CH_S));
        cell_free(cell);
    }
}

static void scan_through_the_first(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct base_arena arena = { 0 };
    struct tab_client *client = cell_client_of(cell, 0);
    ch_time end = cell_in(cell, 15 * CH_S);
    while (ch_sim_now(cell->sim) < end) {
        struct tab_row *rows;
        size_t count;
        struct base_status status =
            cell_read_all(client, false, cell_in(cell, CH_S), &arena, &rows, &count);
        cr_assert(base_failed(status) || count == ROWS, "%zu rows", count);
        base_status_free(&status);
        base_arena_reset(&arena);
        (void)ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, CH_MS));
    }
    base_arena_free(&arena);
    tab_client_free(client);
}

/* A server that loses its lock may not show what it holds any more. Scans that go through it and
 * over tablets of others as well fail, or show every row: none leaves out its own. */
Test(tablet_retire, a_scan_is_whole_though_its_server_loses_its_lock)
{
    FOR_SEEDS (seed, 1, 5) {
        struct cell *cell = cell_new(seed, 3, 1, NULL);
        ch_sim_do(cell->sim, write_rows, cell, cell_in(cell, 300 * CH_S));
        ch_sim_net_cut(cell->sim, cell->servers[0].host, "10.0.0.2", true);
        ch_sim_net_cut(cell->sim, "10.0.0.2", cell->servers[0].host, true);
        ch_sim_do(cell->sim, scan_through_the_first, cell, cell_in(cell, 60 * CH_S));
        cell_free(cell);
    }
}

/* ---- a record that another changes ---- */

enum { TABLE_FIRST = 16, VERSION_BYTES = 16 };

/* The record of the table's one tablet gets another version. */
static CH_WAITS void change_record(struct cell *cell)
{
    struct base_arena arena = { 0 };
    struct base_buf start = { 0 };
    Strata__Tablet__V1__MetaScanRequest scan = STRATA__TABLET__V1__META_SCAN_REQUEST__INIT;
    Strata__Tablet__V1__MetaWriteRequest write = STRATA__TABLET__V1__META_WRITE_REQUEST__INIT;
    Strata__Tablet__V1__MetaScanReply *found;
    void *reply;
    base_buf_put_be64(&start, TABLE_FIRST);
    scan.start = ch_data_of(base_buf_bytes(&start));
    OK(cell_call(cell, 0, SERVER(META_SCAN), &scan, cell_in(cell, CH_S), &arena, (void **)&found));
    cr_assert_eq(found->n_rows, 1);
    write.expected_version = found->rows[0]->version;
    write.row = found->rows[0];
    write.row->version = ch_data_of(base_bytes("another version.", VERSION_BYTES));
    OK(cell_call(cell, 0, SERVER(META_WRITE), &write, cell_in(cell, CH_S), &arena, &reply));
    base_buf_free(&start);
    base_arena_free(&arena);
}

static void write_and_change_record(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, ch_sim_tester_env(cell->sim), 1));
    OK(cell_set(client, "row", "q", 1000, BASE_BYTES_LIT("value"), cell_in(cell, 20 * CH_S)));
    change_record(cell);
    base_status_drop(cell_split(cell, "s", CH_S)); /* it flushes */
    tab_client_free(client);
    ch_naming_free(naming);
}

static void read_row(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct base_arena arena = { 0 };
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    struct tab_row *row;
    OK(cell_read_row(client, "row", cell_in(cell, 30 * CH_S), &arena, &row));
    cr_assert_not_null(row, "what was acknowledged is gone");
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* A server finds that somebody changed the record of a tablet that it serves: it cannot name files
 * there, and what it acknowledged is only in its memory and its log. It ends, and leaves the log,
 * though it gives up every other tablet. */
Test(tablet_retire, a_record_that_another_changes)
{
    struct cell *cell = cell_new(1, 1, 1, NULL);
    ch_sim_do(cell->sim, write_and_change_record, cell, cell_in(cell, 60 * CH_S));
    cr_assert(ch_sim_run(cell->sim, all_gone, cell, cell_in(cell, 20 * CH_S)), "it serves on");
    cell_start(&cell->servers[0]);
    ch_sim_do(cell->sim, read_row, cell, cell_in(cell, 60 * CH_S));
    cell_free(cell);
}
