/* Rows that arrive in key order leave files that do not overlap. Those are not merged, a tablet
 * still has few of them, and a read costs no more than in one file. */
#include "placing/story.h"

#define REWRITTEN "strata_tablet_rewritten_bytes_total"
#define FLUSHED "strata_tablet_flushed_bytes_total"
#define FETCHES "strata_tablet_block_fetches_total"

enum { BATCH = 50 };

#define STORY(name, ...)                                    \
    static CH_WAITS void name(void);                        \
    Test(tablet_sublevels, name)                            \
    {                                                       \
        story_run_on(1, name, 7, FLAGS(__VA_ARGS__), NULL); \
    }                                                       \
    static CH_WAITS void name(void)

static CH_WAITS size_t most_files(void)
{
    const Strata__Tablet__V1__ListTabletsReply *list = tablets_of(CELL_TABLE);
    size_t most = 0;
    for (size_t i = 0; i < list->n_tablets; i++)
        most = list->tablets[i]->n_files > most ? list->tablets[i]->n_files : most;
    return most;
}

/* Returns the most files that a tablet has had. */
static CH_WAITS size_t load_ascending(int rows)
{
    size_t most = 0;
    for (int row = 0; row < rows; row += BATCH) {
        write_batch(row, row + BATCH, 1);
        pass_time(CH_S / 2);
        most = most_files() > most ? most_files() : most;
    }
    pass_time(200 * CH_S);
    return most;
}

STORY(an_ascending_load_splits_instead_of_merging, "--memtable-bytes=64KiB",
      "--tablet-split-bytes=8MiB")
{
    cr_assert_leq(load_ascending(ROWS), 36);
    cr_assert_gt(tablet_count(), 2);
    cr_assert_lt(counted(REWRITTEN), counted(FLUSHED) / 20);
    check_rows();
}

STORY(a_tablet_that_cannot_split_merges_its_further_files, "--memtable-bytes=32KiB",
      "--tablet-split-bytes=0")
{
    cr_assert_leq(load_ascending(ROWS), 48);
    cr_assert_eq(tablet_count(), 1);
    check_rows();
}

static CH_WAITS uint64_t fetches_for(const char *json)
{
    Google__Bigtable__V2__ReadRowsRequest *request = request_of(DATA(READ_ROWS), json);
    uint64_t before = counted(FETCHES);
    struct tab_row *rows;
    size_t count;
    request->table_name = ch_data_str(CELL_TABLE);
    OK(tab_read_all(client, request, cell_in(cell, 60 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 3);
    return counted(FETCHES) - before;
}

/* Neither scan has a far end that would rule files out. "MTUwMA==" is row 1500. */
STORY(a_scan_reads_only_the_files_that_it_comes_to, "--memtable-bytes=64KiB",
      "--block-cache-bytes=0")
{
    load_ascending(3000);
    cr_assert_gt(most_files(), 15);
    cr_assert_lt(counted(REWRITTEN), counted(FLUSHED) / 20);
    cr_assert_leq(
        fetches_for("{'rows':{'rowRanges':[{'startKeyClosed':'MTUwMA=='}]},'rowsLimit':3}"), 3);
    cr_assert_leq(
        fetches_for(
            "{'rows':{'rowRanges':[{'endKeyClosed':'MTUwMA=='}]},'rowsLimit':3,'reversed':true}"),
        4);
}

STORY(overwrites_are_still_merged_away, "--memtable-bytes=64KiB")
{
    load_ascending(2000);
    uint64_t bytes = counted(FLUSHED);
    load_ascending(2000);
    cr_assert_leq(most_files(), 2);
    cr_assert_gt(counted(REWRITTEN), bytes / 2);
    check_rows();
}
