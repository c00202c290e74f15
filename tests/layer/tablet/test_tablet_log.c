/* The commit log of a tabletserver when blockstore fails it, on the simulated world. */
#include "placing/story.h"

static CH_WAITS void write_within(int from, int to, ch_time most)
{
    while (from < to)
        OK(cell_set(client, key_of(from++), "q", 1000, BASE_BYTES_LIT("value"), ch_in(env, most)));
}

static CH_WAITS void stuck_segment(void)
{
    write_within(0, 10, 5 * CH_S);
    slow_appends("/tablet/log/0@1/00000001", 3600 * CH_S);
    write_within(10, 20, 10 * CH_S);
    ch_sim_crash(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    cr_assert_eq(row_count(30 * CH_S), 20);
}

/* No append to the log's newest file ever ends, while other files can be written: the log goes on
 * in a new one after seconds, by itself, and nothing is lost by that. */
Test(tablet_log, a_segment_that_is_stuck)
{
    story_run_on(1, stuck_segment, 1, NULL, NULL);
}

static CH_WAITS void slow_store(void)
{
    slow_appends("/tablet/log/", 12 * CH_S);
    write_within(0, 1, 60 * CH_S);
}

/* Every append takes longer than the log waits at first. It waits longer each time, so the write
 * ends; with one patience for ever, it would be begun anew for ever. */
Test(tablet_log, a_store_that_is_slow)
{
    story_run_on(1, slow_store, 2, NULL, NULL);
}

static CH_WAITS void slow_deletion(void)
{
    int64_t count = 0;
    void *reply;
    OK(cell_increment(client, "row", "n", 5, cell_in(cell, 10 * CH_S), &count));
    Strata__Tablet__V1__DropRangeRequest drop = STRATA__TABLET__V1__DROP_RANGE_REQUEST__INIT;
    cr_assert_eq(tablet_count(), 1);
    drop.id = tablets_of(CELL_TABLE)->tablets[0]->id;
    slow_appends("/tablet/log/", 3 * CH_S);
    struct base_status status =
        cell_call(cell, 0, SERVER(DROP_RANGE), &drop, cell_in(cell, CH_S), &arena, &reply);
    cr_assert(base_failed(status), "the log is not slow");
    base_status_free(&status);
    OK(cell_increment(client, "row", "n", 1, cell_in(cell, 20 * CH_S), &count));
    cr_assert_eq(count, 1, "an increment after the deletion made it %lld", (long long)count);
}

/* All rows are deleted; the answer comes too late for the caller, but the deletion happens. Whoever
 * counts on from a row afterwards must not have read it before. */
Test(tablet_log, a_deletion_whose_outcome_is_unknown)
{
    story_run_on(1, slow_deletion, 3, NULL, NULL);
}
