/* A split that fails on its way leaves the tablet as it was, on the simulated world. */
#include <stdio.h>

#include "placing/story.h"

enum { SPLIT_ROWS = 300, LINKS = 6 };

static uint32_t fail_link;

static CH_WAITS void write_and_split(void)
{
    for (int i = 0; i < SPLIT_ROWS; i++) {
        char key[16], value[200];
        snprintf(key, sizeof(key), "row%03d",
                 i * 7 % SPLIT_ROWS); /* each file holds rows of both halves */
        memset(value, 'v', sizeof(value));
        OK(cell_set(client, key, "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 20 * CH_S)));
    }
    blk_double_faults(&(struct blk_double_faults){
        .delay_min = 100 * CH_US, .delay_max = 400 * CH_US, .fail_link = fail_link });
    base_status_drop(cell_split(cell, "row150", 20 * CH_S));
    /* At once: a merge of the files, which are open, would hide that their names are gone. */
    cr_assert_neq(blk_double_names("/tablet/sst/"), 0, "no file is left");
    ch_sim_crash(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    cr_assert_eq(row_count(30 * CH_S), SPLIT_ROWS, "with link %u failed", fail_link);
}

/* A split gives the tablet's files second names, for each half its own. When one of these links
 * fails, the names that were made go, and no other: every row is there, also for who loads the
 * tablet from its record. */
Test(tablet_split, a_link_that_fails)
{
    for (fail_link = 1; fail_link <= LINKS; fail_link++)
        story_run_on(1, write_and_split, fail_link,
                     FLAGS("--memtable-bytes=16KiB", "--log-segment-bytes=64KiB"), NULL);
}

/* ---- a tablet that is written to fast ---- */

enum { WRITERS = 6, WRITTEN = 60 };

static void writer(void *started)
{
    CH_FIBER_ENTRY();
    int number = (*(int *)started)++;
    static const char value[1000];
    for (int i = 0; i < WRITTEN; i++) {
        char key[16];
        /* The first WRITERS have a tablet each, the others share one. */
        snprintf(key, sizeof(key), "%c%02d-%02d", number < WRITERS ? 'm' + number : 'b', i, number);
        OK(cell_set(client, key, "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 100 * CH_S)));
    }
}

static void split_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    OK(cell_split(cell, "b20", 60 * CH_S));
}

static CH_WAITS void split_while_writing(void)
{
    int started = 0;
    struct ch_gather gather;
    for (int i = 0; i < WRITERS; i++)
        OK(cell_split(cell, (char[]){ (char)('m' + i), '\0' }, 60 * CH_S));
    static const char first[24000]; /* its memtable is all but full */
    OK(cell_set(client, "b", "q", 1000, base_bytes(first, sizeof(first)), cell_in(cell, CH_S)));
    slow_appends("/tablet/sst/", 300 * CH_MS);
    ch_gather_init(&gather, "writers");
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&gather, writer, &started);
    pass_time(100 * CH_MS);
    ch_gather_add(&gather, split_fiber, NULL);
    pass_time(20 * CH_MS);
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&gather, writer, &started);
    ch_gather_wait(&gather);
    cr_assert_eq(row_count(30 * CH_S), 2 * WRITERS * WRITTEN + 1);
}

/* A tablet that is split has all of its memory in files first. Here its writers fill as many
 * memtables as it may have while the first one is flushed, and all flushers of the server are busy
 * with other tablets: the last memtable counts too. */
Test(tablet_split, a_tablet_that_is_written_to)
{
    story_run_on(1, split_while_writing, 1, FLAGS("--memtable-bytes=28KiB"), NULL);
}
