/* A split that fails on its way leaves the tablet as it was, on the simulated world. */
#include <stdio.h>

#include "blk_double.h"
#include "cell.h"
#include "expect.h"

enum { ROWS = 300, LINKS = 6 };

struct task {
    struct cell *cell;
    uint32_t fail_link;
};

static void write_and_split(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, ch_sim_tester_env(cell->sim), 1));
    for (int i = 0; i < ROWS; i++) {
        char key[16], value[200];
        snprintf(key, sizeof(key), "row%03d",
                 i * 7 % ROWS); /* each file holds rows of both halves */
        memset(value, 'v', sizeof(value));
        OK(cell_set(client, key, "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 20 * CH_S)));
    }
    blk_double_faults(&(struct blk_double_faults){
        .delay_min = 100 * CH_US, .delay_max = 400 * CH_US, .fail_link = task->fail_link });
    base_status_drop(cell_split(cell, "row150", 20 * CH_S));
    /* At once: a merge of the files, which are open, would hide that their names are gone. */
    cr_assert_neq(blk_double_names("/tablet/sst/"), 0, "no file is left");
    ch_sim_crash(cell->servers[0].node);
    tab_client_free(client);
    ch_naming_free(naming);
}

static void read_all(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct base_arena arena = { 0 };
    struct ch_naming *naming = cell_naming(task->cell);
    struct tab_client *client = cell_client(task->cell, naming);
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, cell_in(task->cell, 30 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, ROWS, "with link %u failed: %zu rows", task->fail_link, count);
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* A split gives the tablet's files second names, for each half its own. When one of these links
 * fails, the names that were made go, and no other: every row is there, also for who loads the
 * tablet from its record. */
Test(tablet_split, a_link_that_fails)
{
    static const char *const small[] = { "--memtable-bytes=16KiB", "--log-segment-bytes=64KiB",
                                         NULL };
    for (uint32_t fail = 1; fail <= LINKS; fail++) {
        struct cell *cell = cell_new(fail, 1, 1, small);
        struct task task = { cell, fail };
        ch_sim_do(cell->sim, write_and_split, &task, cell_in(cell, 300 * CH_S));
        cell_start(&cell->servers[0]);
        ch_sim_do(cell->sim, read_all, &task, cell_in(cell, 60 * CH_S));
        cell_free(cell);
    }
}

/* ---- a tablet that is written to fast ---- */

enum { WRITERS = 6, WRITTEN = 60 };

struct writers {
    struct cell *cell;
    struct tab_client *client;
    int count;
};

static void writer(void *arg)
{
    CH_FIBER_ENTRY();
    struct writers *writers = arg;
    int number = writers->count++;
    static const char value[1000];
    for (int i = 0; i < WRITTEN; i++) {
        char key[16];
        /* The first WRITERS have a tablet each, the others share one. */
        snprintf(key, sizeof(key), "%c%02d-%02d", number < WRITERS ? 'm' + number : 'b', i, number);
        OK(cell_set(writers->client, key, "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(writers->cell, 100 * CH_S)));
    }
}

static void split_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    OK(cell_split(arg, "b20", 60 * CH_S));
}

static void split_while_writing(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_env *env = ch_sim_tester_env(cell->sim);
    struct base_arena arena = { 0 };
    struct ch_naming *naming = cell_naming(cell);
    struct writers writers = { cell, cell_client(cell, naming), 0 };
    struct ch_gather gather;
    struct tab_row *rows;
    size_t count;
    OK(cell_make_table(writers.client, env, 1));
    for (int i = 0; i < WRITERS; i++)
        OK(cell_split(cell, (char[]){ (char)('m' + i), '\0' }, 60 * CH_S));
    static const char first[24000]; /* its memtable is all but full */
    OK(cell_set(writers.client, "b", "q", 1000, base_bytes(first, sizeof(first)),
                cell_in(cell, CH_S)));
    blk_double_faults(&(struct blk_double_faults){ .delay_min = 100 * CH_US,
                                                   .delay_max = 400 * CH_US,
                                                   .slow = "/tablet/sst/",
                                                   .slow_by = 300 * CH_MS });
    ch_gather_init(&gather, "writers");
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&gather, writer, &writers);
    (void)ch_sleep_until(env, cell_in(cell, 100 * CH_MS));
    ch_gather_add(&gather, split_fiber, cell);
    (void)ch_sleep_until(env, cell_in(cell, 20 * CH_MS));
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&gather, writer, &writers);
    ch_gather_wait(&gather);
    OK(cell_read_all(writers.client, false, cell_in(cell, 30 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 2 * WRITERS * WRITTEN + 1, "%zu rows", count);
    base_arena_free(&arena);
    tab_client_free(writers.client);
    ch_naming_free(naming);
}

/* A tablet that is split has all of its memory in files first. Here its writers fill as many
 * memtables as it may have while the first one is flushed, and all flushers of the server are busy
 * with other tablets: the last memtable counts too. */
Test(tablet_split, a_tablet_that_is_written_to)
{
    static const char *const small[] = { "--memtable-bytes=28KiB", NULL };
    struct cell *cell = cell_new(1, 1, 1, small);
    ch_sim_do(cell->sim, split_while_writing, cell, cell_in(cell, 600 * CH_S));
    cell_free(cell);
}
