/* No deleted row returns, and reads in the past stay exact: ADR 0050, H1 to H5. */
#include <inttypes.h>
#include <sys/param.h>

#include "engine/marks.h"
#include "seeds.h"
#include "versioned.h"

static CH_WAITS void delete_into_history(int prefix)
{
    put(prefix, 0, 20, 10, VALUE);
    put(prefix, 0, 20, 30, TOMBSTONE);
    tell(prefix, 40, 0);
    settle();
    cr_assert(files().history > 0);
}

STORY(a_late_write_suspends_skipping_until_all_files_are_merged)
{
    delete_into_history(0);
    put(0, 0, 20, 20, VALUE);
    check(0, NOW);
    restart();
    check(0, NOW);
    for (int time = 50; time < 55; time++) { /* these are merged without the history */
        put(0, 0, 5, time, VALUE);
        flush();
        pass_time(CH_S);
        check(0, 45);
    }
    tell(0, 60, 0);
    settle();
    cr_assert_leq(scan_cost(0, NOW), 5 + 2);
    check(0, 25);
    check(0, 45);
}

STORY(a_tombstone_outlives_a_late_write_in_memory)
{
    delete_into_history(0);
    put(1, 0, 20, 30, TOMBSTONE);
    put(2, 0, 20, 30, TOMBSTONE); /* these cause a merge */
    flush();
    pass_time(11 * CH_S);
    for (int prefix = 0; prefix < 2; prefix++) {
        put(prefix, 0, 20, 20, VALUE);
        tell(prefix, 60, 60);
    }
    tell(2, 60, 60);
    for (int i = 0; i < 20; i++) {
        pass_time(10 * CH_S);
        check(0, NOW);
    }
    cr_assert_eq(files().history + files().current, 0);
}

/* Prefix 1 keeps the file with the first values of prefix 0 for a while. */
STORY(a_tombstone_outlives_older_history)
{
    for (int prefix = 0; prefix < 2; prefix++) {
        put(prefix, 0, 20, 10, VALUE);
        put(prefix, 0, 20, 20, VALUE);
        tell(prefix, 25, 0);
    }
    settle();
    put(0, 0, 20, 30, TOMBSTONE);
    tell(0, NOW, 40);
    settle();
    check(0, NOW);
    tell(0, NOW, NOW);
    settle();
    check(0, NOW);
    cr_assert_eq(files().history_entries, 20);
}

STORY(a_mutation_deletes_history_too)
{
    delete_into_history(0);
    put(0, 20, 80, 50, VALUE);
    put(0, 20, 80, 51, TOMBSTONE);
    erase(0, 3);
    tell(0, 60, 0);
    settle();
    check(0, 15);
    for (int row = 0; row < 80; row++)
        erase(0, row);
    settle();
    cr_assert_eq(files().history + files().current, 0);
}

/* The deletion touches the file with the first values, and not the one with their tombstones. */
STORY(no_merge_takes_current_files_with_only_some_history)
{
    put(0, 0, 20, 10, VALUE);
    put(0, 0, 20, 20, VALUE);
    tell(0, 40, 0);
    settle();
    put(0, 10, 20, 50, TOMBSTONE);
    tell(0, 60, 0);
    settle();
    restart();
    erase(0, 3);
    flush();
    ch_sim_clock_jump(cell->servers[0].node, 24 * 3600LL * 1000000);
    settle();
    check(0, NOW);
}

STORY(tablets_with_history_split_and_merge)
{
    delete_into_history(0);
    put(0, 0, 1, 50, VALUE);
    put(0, 20, 21, 50, VALUE);
    OK(split(0, 19));
    check(0, 15);
    OK(merge(0, 0));
    check(0, 15);
    OK(split(0, 10));
    tell(0, 60, 60);
    settle();
    cr_assert_eq(files().history_entries + files().current_entries, 2);
}

static CH_WAITS enum base_code set(const char *table, struct base_bytes prefix, int64_t horizon_us)
{
    struct tab_horizon told = { base_bytes_str(table), prefix, 1000, horizon_us };
    return base_status_drop(tab_set_horizon(client, &told, 10 * CH_S, &collected));
}

STORY(other_tables_and_wrong_prefixes_take_no_horizon)
{
    const struct base_bytes prefix = BASE_BYTES_LIT("a\0");
    OK(tab_ensure_table(client, CELL_INSTANCE, "u", &(struct tab_family_def){ "d", 0 }, 1,
                        CH_NEVER));
    OK(tab_ensure_table(client, TAB_OWN_INSTANCE, "g", &(struct tab_family_def){ "d", 2 }, 1,
                        CH_NEVER));
    cr_assert_eq(set(CELL_INSTANCE "/tables/u", prefix, 0), BASE_UNIMPLEMENTED);
    cr_assert_eq(set(TAB_OWN_INSTANCE "/tables/g", prefix, 0), BASE_UNIMPLEMENTED);
    cr_assert_eq(set(VERSIONED, BASE_BYTES_LIT("a"), 0), BASE_INVALID_ARGUMENT);
    cr_assert_eq(set(VERSIONED, BASE_BYTES_LIT("a\0b\0"), 0), BASE_INVALID_ARGUMENT);
    cr_assert_eq(set(VERSIONED, prefix, 2000), BASE_INVALID_ARGUMENT);
    cr_assert_eq(set(VERSIONED, prefix, 0), BASE_OK);
    ask_server(0, ADMIN(UPDATE_TABLE),
               "{'table':{'name':'" VERSIONED
               "','changeStreamConfig':{'retentionPeriod':'86400s'}},"
               "'updateMask':'changeStreamConfig'}");
    cr_assert_eq(set(VERSIONED, prefix, 0), BASE_UNIMPLEMENTED);
}

/* ---- sets of files that stories rarely make ---- */

static const tab_prefix_marks *marks_with(bool history, tab_prefix_mark mark)
{
    tab_prefix_marks *marks = BASE_NEW(&arena, tab_prefix_marks);
    marks->history = history;
    mark.prefix = ch_data_str("p");
    tab_marks_add(marks, &mark, &arena);
    return marks;
}

#define WINDOW(first, last) \
    marks_with(true, (tab_prefix_mark){ .first_death_us = (first), .last_death_us = (last) })

Test(tablet_history, overlapping_windows_and_unknown_files_are_not_skipped)
{
    const struct base_bytes prefix = BASE_BYTES_LIT("p");
    const tab_prefix_marks *all[] = { WINDOW(10, 30), WINDOW(20, 60), WINDOW(40, 45),
                                      tab_file_marks(
                                          &(Strata__Tablet__V1__SstableMeta){ .length = 1 }) };
    Strata__Tablet__V1__Horizon told = { .prefix = ch_data_of(prefix), .horizon_us = 50 };
    struct tab_merging merging = { { all, 3 },
                                   .horizons = { &(Strata__Tablet__V1__Horizon *){ &told }, 1 } };
    cr_assert_eq(tab_skip_before((struct tab_sources){ all, 3 }, prefix, 61), 61);
    cr_assert_eq(tab_skip_before((struct tab_sources){ all, 3 }, prefix, 60), 10);
    cr_assert_leq(tab_skip_before((struct tab_sources){ all, 4 }, prefix, 61), 1);
    tab_merging_init(&merging);
    cr_assert_eq(tab_merging_limits(&merging, prefix).drop_us, 10);
    base_arena_free(&arena);
}

Test(tablet_history, a_merge_of_some_current_files_keeps_all_versions)
{
    const tab_prefix_marks *marks = marks_with(false, (tab_prefix_mark){ .unmerged_us = 70 });
    Strata__Tablet__V1__Horizon told = { .prefix = ch_data_str("p"),
                                         .floor_us = 60,
                                         .horizon_us = 50 };
    struct tab_merging merging = { { &marks, 1 },
                                   { &marks, 1 },
                                   { &(Strata__Tablet__V1__Horizon *){ &told }, 1 } };
    tab_merging_init(&merging);
    struct tab_limits limits = tab_merging_limits(&merging, BASE_BYTES_LIT("p"));
    cr_assert(limits.drop_us == 0 && limits.move_us == 0 && limits.unmerged_us == 70);
    base_arena_free(&arena);
}

/* ---- all together ---- */

enum { SOME = 4, FEW_ROWS = 24, STEPS = 250 };

static int below(int64_t bound)
{
    return (int)ch_random_below(env, (uint64_t)bound);
}

static CH_WAITS void random_step(int prefix, int64_t time, bool late_writes)
{
    int row = below(FEW_ROWS);
    int64_t past = time - below(time - MAX(horizons[prefix], 1) + 1);
    int dice = below(100);
    if (dice < 45)
        put(prefix, row, row + 1 + below(FEW_ROWS - row), late_writes && dice < 4 ? past : time,
            below(2));
    else if (dice < 65)
        tell(prefix, dice % 2 ? time : past, below(4) ? horizons[prefix] : past);
    else if (dice < 78)
        flush();
    else if (dice < 95)
        pass_time(below(25000) * CH_MS);
    else if (dice < 96)
        erase(prefix, row);
    else if (dice < 97)
        restart();
    else
        base_status_drop(dice < 98 ? split(prefix, row) : merge(prefix, row));
    check(prefix, time + 1);
    check(prefix, past);
}

static CH_WAITS void random_story(void)
{
    bool late_writes = below(2);
    bool crowded = below(4) == 0;
    for (int time = 1; time <= STEPS; time++) {
        for (int prefix = SOME + 1; crowded && time % 50 == 0 && prefix < PREFIXES; prefix++)
            put(prefix, 0, 1 + below(FEW_ROWS), time, TOMBSTONE);
        random_step(below(SOME), time, late_writes);
    }
    for (int prefix = 0; prefix < PREFIXES; prefix++) {
        put(prefix, 0, prefix < SOME ? FEW_ROWS : 1, STEPS + 1, TOMBSTONE);
        tell(prefix, NOW, NOW);
    }
    for (int i = 0; i < 4 && (!i || files().current + files().history > 0); i++)
        settle();
    cr_assert_eq(files().current + files().history, 0, "garbage is left");
}

Test(tablet_history, random_stories_agree_with_the_model, .timeout = 3000)
{
    for (uint64_t i = 0; i < seeds_count(4); i++) {
        fprintf(stderr, "seed %" PRIu64 "\n", seeds_first(1) + i);
        versioned_run(random_story, seeds_first(1) + i);
    }
}
