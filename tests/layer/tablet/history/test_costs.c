/* Current reads do not pay for history, and history leaves the disks without further writes. */
#include "engine/history.h"
#include "versioned.h"

enum { LIVE = 50, TURNS = 10, DEAD = 2 * LIVE * TURNS };

/* As in an index: each turn deletes the live rows, and adds others. */
static CH_WAITS void age(int prefix)
{
    put(prefix, 0, LIVE, 1, VALUE);
    for (int turn = 0; turn < TURNS; turn++) {
        put(prefix, turn * LIVE, (turn + 1) * LIVE, 2 + turn, TOMBSTONE);
        put(prefix, (turn + 1) * LIVE, (turn + 2) * LIVE, 2 + turn, VALUE);
    }
}

static uint64_t expired_files(void)
{
    return counted("strata_tablet_files_expired_total");
}

STORY(a_scan_costs_its_live_rows_and_history_expires_unread)
{
    age(0);
    cr_assert_gt(scan_cost(0, NOW), DEAD);
    tell(0, 100, 0);
    pass_time(45 * CH_S);
    cr_assert_leq(scan_cost(0, NOW), LIVE + 2);
    restart();
    cr_assert_leq(scan_cost(0, NOW), LIVE + 2);
    for (int time = 1; time < TURNS + 3; time++)
        check(0, time);
    tell(0, 100, TURNS + 1);
    settle();
    cr_assert_eq(files().history_entries, DEAD);
    cr_assert_eq(collected.overdue_bytes, 0);
    tell(0, 100, TURNS + 2);
    cr_assert_gt(collected.overdue_bytes, 0);
    settle();
    cr_assert(files().history == 0 && files().current_entries == LIVE && expired_files() == 1);
    collected.overdue_bytes = 0;
    tell(0, 100, 100);
    cr_assert(collected.rows == DEAD / 2 && collected.overdue_bytes == 0);
}

/* A join asks for many keys that have never existed. Only a key that history may hold is worth a
 * second cursor, whether the keys have a cursor each or share one. */
STORY(absent_keys_open_no_cursor_for_history)
{
    enum { FIRST_LIVE = TURNS * LIVE, FIRST_ABSENT = FIRST_LIVE + LIVE, KEYS = 100, SLACK = 5 };
    age(0);
    tell(0, 100, 0);
    settle();
    cr_assert_gt(files().history, 0);
    cr_assert_eq(lookup_cursors(0, 0, 10, 1), 2 * 10);
    cr_assert_leq(lookup_cursors(0, FIRST_ABSENT, FIRST_ABSENT + 3 * KEYS, 3), KEYS + SLACK);
    cr_assert_leq(lookup_cursors(0, FIRST_LIVE, FIRST_ABSENT + KEYS, 1), SLACK);
    cr_assert_gt(ch_sim_probe_count(cell->sim, "tablet history lacks a key"), 0);
    check(0, NOW);
}

static CH_WAITS void older_files(void)
{
    age(0);
    settle();
    cr_assert_eq(files().history, 0);
    cr_assert_gt(cell_make_files_old(cell, VERSIONED), 0);
    cr_assert_eq(files().marks_max, 0);
    tell(0, 100, 0);
    settle();
    cr_assert_leq(scan_cost(0, NOW), LIVE + 2);
    check(0, 5);
}

Test(tablet_history, files_from_before_level_6_gain_without_writes)
{
    versioned_run(older_files, 1);
}

STORY(one_prefix_keeps_no_other_ones_history)
{
    for (int prefix = 1; prefix <= LASTING; prefix++) {
        age(prefix);
        tell(prefix, 100, 0);
    }
    settle();
    cr_assert_eq(files().history, 2);
    tell(1, 100, 50);
    settle();
    cr_assert_eq(files().history_entries, 2UL * DEAD);
    check(2, 5);
    tell(2, 100, 50);
    settle();
    cr_assert(files().history_entries == DEAD && expired_files() == 1);
    check(LASTING, 5);
}

STORY(history_is_merged_by_time_and_expires_in_parts)
{
    enum { WINDOWS = 3 * TAB_HISTORY_WINDOWS };
    for (int time = 1; time <= WINDOWS; time++) {
        put(0, 0, 10, time, time % 2 ? VALUE : TOMBSTONE);
        put(0, 10, 20, time, time % 2 ? TOMBSTONE : VALUE);
        tell(0, time + 1, 0);
        flush();
        pass_time(15 * CH_S);
        cr_assert_leq(files().history, TAB_HISTORY_WINDOWS + 1);
    }
    uint64_t all = files().history_entries;
    cr_assert_lt(scan_cost(0, WINDOWS), scan_cost(0, WINDOWS / 2) / 2);
    tell(0, 100, WINDOWS / 2);
    settle();
    cr_assert_leq(files().history_entries, all * 3 / 4);
    check(0, WINDOWS / 2);
}

STORY(many_prefixes_get_few_marks_and_are_all_collected)
{
    enum { LAST = PREFIXES - 2 };
    for (int prefix = 0; prefix < LAST; prefix++) {
        put(prefix, 0, 1, 1, VALUE);
        put(prefix, 0, 1, 2, TOMBSTONE);
    }
    age(LAST);
    settle();
    cr_assert_eq(files().marks_max, TAB_NAMED_MAX);
    tell(LAST, 100, 0);
    settle();
    cr_assert_leq(scan_cost(LAST, NOW), LIVE + 2);
    tell(LAST - 1, 100, 100); /* which has no mark of its own */
    ch_sim_clock_jump(cell->servers[0].node, 3600LL * 1000000);
    settle();
    cr_assert_eq(files().current_entries, LIVE + 2 * (LAST - 1));
}

/* Too few of the tablet's bytes are dead for a merge, but all of them are in one range. */
STORY(scans_that_meet_many_tombstones_ask_for_a_merge)
{
    for (int prefix = 1; prefix < 20; prefix++)
        put(prefix, 0, PREFIX_ROWS, 1, VALUE);
    age(0);
    pass_time(15 * CH_S);
    tell(0, 100, 0);
    pass_time(15 * CH_S);
    cr_assert_gt(scan_cost(0, NOW), DEAD);
    for (int i = 0; i < 50; i++)
        scan_cost(0, NOW);
    pass_time(8 * CH_S);
    cr_assert_leq(scan_cost(0, NOW), LIVE + 2);
}

static CH_WAITS void supersede_large_values(enum kind by)
{
    enum { LARGE = 10 };
    put(0, LARGE, PREFIX_ROWS, 1, VALUE);
    set_value_bytes(300000);
    put(0, 0, LARGE, 1, VALUE);
    settle();
    set_value_bytes(3);
    put(0, 0, LARGE, 2, by);
    tell(0, 100, 100);
    settle();
    cr_assert_eq(files().current_entries, PREFIX_ROWS - (by == TOMBSTONE ? LARGE : 0));
}

STORY(large_values_go_when_small_ones_replace_them)
{
    supersede_large_values(VALUE);
}

STORY(large_values_go_when_they_are_deleted_among_small_ones)
{
    supersede_large_values(TOMBSTONE);
}

STORY(an_idle_tablet_rewrites_nothing)
{
    age(0);
    age(1);
    tell(0, 8, 4);
    settle();
    settle();
    int64_t before = files().written_us;
    for (int day = 0; day < 3; day++) {
        ch_sim_clock_jump(cell->servers[0].node, 24 * 3600LL * 1000000);
        pass_time(15 * CH_S);
    }
    cr_assert_eq(files().written_us, before);
}
