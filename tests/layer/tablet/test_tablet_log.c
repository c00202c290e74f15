/* The commit log of a tabletserver when blockstore fails it, on the simulated world. */
#include <stdio.h>

#include "blk_double.h"
#include "cell.h"
#include "expect.h"

struct task {
    struct cell *cell;
    struct ch_env *env;
};

static CH_WAITS void write_rows(struct task *task, struct tab_client *client, const char *prefix,
                                int count, ch_time most)
{
    for (int i = 0; i < count; i++) {
        char key[32];
        snprintf(key, sizeof(key), "%s%03d", prefix, i);
        OK(cell_set(client, key, "q", 1000, BASE_BYTES_LIT("value"), cell_in(task->cell, most)));
    }
}

static void stuck_segment(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    task->env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, task->env, 1));
    write_rows(task, client, "a", 10, 5 * CH_S);
    blk_double_faults(&(struct blk_double_faults){ .delay_min = 100 * CH_US,
                                                   .delay_max = 400 * CH_US,
                                                   .slow = "/tablet/log/0@1/00000001",
                                                   .slow_by = 3600 * CH_S });
    write_rows(task, client, "b", 10, 10 * CH_S);
    ch_sim_crash(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    struct base_arena arena = { 0 };
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, cell_in(cell, 30 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 20, "%zu rows", count);
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* No append to the log's newest file ever ends, while other files can be written: the log goes on
 * in a new one after seconds, by itself, and nothing is lost by that. */
Test(tablet_log, a_segment_that_is_stuck)
{
    struct cell *cell = cell_new(1, 1, 1, NULL);
    struct task task = { cell, NULL };
    ch_sim_do(cell->sim, stuck_segment, &task, cell_in(cell, 300 * CH_S));
    cell_free(cell);
}

static void slow_store(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    task->env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, task->env, 1));
    blk_double_faults(&(struct blk_double_faults){ .delay_min = 100 * CH_US,
                                                   .delay_max = 400 * CH_US,
                                                   .slow = "/tablet/log/",
                                                   .slow_by = 12 * CH_S });
    write_rows(task, client, "a", 1, 60 * CH_S);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* Every append takes longer than the log waits at first. It waits longer each time, so the write
 * ends; with one patience for ever, it would be begun anew for ever. */
Test(tablet_log, a_store_that_is_slow)
{
    struct cell *cell = cell_new(2, 1, 1, NULL);
    struct task task = { cell, NULL };
    ch_sim_do(cell->sim, slow_store, &task, cell_in(cell, 300 * CH_S));
    cell_free(cell);
}

static CH_WAITS uint64_t only_tablet(struct task *task)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__ListTabletsRequest list = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    Strata__Tablet__V1__ListTabletsReply *reply;
    list.table = ch_data_str(CELL_TABLE);
    OK(cell_call(task->cell, 0, MASTER(LIST_TABLETS), &list, cell_in(task->cell, 20 * CH_S), &arena,
                 (void **)&reply));
    cr_assert_eq(reply->n_tablets, 1);
    uint64_t id = reply->tablets[0]->id;
    base_arena_free(&arena);
    return id;
}

static void slow_deletion(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    task->env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    struct base_arena arena = { 0 };
    int64_t count = 0;
    void *reply;
    OK(cell_make_table(client, task->env, 1));
    OK(cell_increment(client, "row", "n", 5, cell_in(cell, 10 * CH_S), &count));
    Strata__Tablet__V1__DropRangeRequest drop = STRATA__TABLET__V1__DROP_RANGE_REQUEST__INIT;
    drop.id = only_tablet(task);
    blk_double_faults(&(struct blk_double_faults){ .delay_min = 100 * CH_US,
                                                   .delay_max = 400 * CH_US,
                                                   .slow = "/tablet/log/",
                                                   .slow_by = 3 * CH_S });
    struct base_status status =
        cell_call(cell, 0, SERVER(DROP_RANGE), &drop, cell_in(cell, CH_S), &arena, &reply);
    cr_assert(base_failed(status), "the log is not slow");
    base_status_free(&status);
    OK(cell_increment(client, "row", "n", 1, cell_in(cell, 20 * CH_S), &count));
    cr_assert_eq(count, 1, "an increment after the deletion made it %lld", (long long)count);
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* All rows are deleted; the answer comes too late for the caller, but the deletion happens. Whoever
 * counts on from a row afterwards must not have read it before. */
Test(tablet_log, a_deletion_whose_outcome_is_unknown)
{
    struct cell *cell = cell_new(3, 1, 1, NULL);
    struct task task = { cell, NULL };
    ch_sim_do(cell->sim, slow_deletion, &task, cell_in(cell, 300 * CH_S));
    cell_free(cell);
}
