/* Scans remember the ranges in which they have found no live cell. That must never hide a cell from
 * a later scan, whatever has made the rows seem empty. */
#include "model/ask.h"
#include "placing/story.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define IN_BOTH_DIRECTIONS(name)                  \
    static CH_WAITS void name(void);              \
    Test(tablet_empty_rows, name)                 \
    {                                             \
        for (int i = 0; i < 2; i++) {             \
            reversed = i;                         \
            story_run_on(1, name, 3, NULL, NULL); \
        }                                         \
    }                                             \
    static CH_WAITS void name(void)
#define DELETE "'deleteFromRow':{}"
#define SET(family, us) "'setCell':{'familyName':'" family "','timestampMicros':" #us "}"

enum { DEAD = 100, HOUR_S = 3600 };

static bool reversed;

static CH_WAITS struct answer must(const char *method, const char *json)
{
    struct answer answer = ask(cell, 0, method, json, &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s: %s", method, answer.error);
    return answer;
}

static CH_WAITS void modify(const char *family, const char *change)
{
    must("ModifyColumnFamilies",
         TEXT("{'name':'" CELL_TABLE "','modifications':[{'id':'%s',%s}]}", family, change));
}

static CH_WAITS void mutate(int from, int to, const char *mutation)
{
    for (int row = from; row < to; row++)
        must("MutateRow", TEXT("{'tableName':'" CELL_TABLE "','rowKey':<%04d>,'mutations':[{%s}]}",
                               row, mutation));
}

static CH_WAITS void flush(void)
{
    ask_server(
        0, SERVER(CHECKPOINT),
        TEXT("{'table':'%llu'}", (unsigned long long)tablets_of(CELL_TABLE)->tablets[0]->table));
}

static CH_WAITS size_t cells_of(const char *fields)
{
    const Google__Bigtable__V2__ReadRowsResponse *reply =
        must("ReadRows", TEXT("{'tableName':'" CELL_TABLE "','reversed':%s,%s}",
                              reversed ? "true" : "false", fields))
            .replies[0];
    return reply ? reply->n_chunks : 0;
}

/* The table has no live cell, and the server learns that. */
static CH_WAITS void learn(void)
{
    cr_assert_eq(cells_of(""), 0);
    uint64_t before = counted("strata_tablet_entries_read_total");
    cr_assert_eq(cells_of(""), 0);
    cr_assert_lt(counted("strata_tablet_entries_read_total") - before, DEAD / 4);
}

static CH_WAITS void expire_rows(void)
{
    modify("f", "'update':{'gcRule':{'maxAge':'60s'}}");
    mutate(0, DEAD, SET("f", -1));
    ch_sim_clock_jump(cell->servers[0].node, HOUR_S * 1000000LL);
    learn();
}

IN_BOTH_DIRECTIONS(rows_that_are_written_again_are_seen_in_memory_and_in_files)
{
    mutate(0, DEAD, SET("f", 2000));
    mutate(0, DEAD, DELETE);
    learn();
    mutate(0, 1, SET("f", 1000));
    mutate(DEAD / 2, DEAD / 2 + 1, SET("f", 1000));
    mutate(DEAD, DEAD + 1, SET("f", 1000));
    cr_assert_eq(cells_of(""), 3);
    flush();
    cr_assert_eq(cells_of(""), 3);
    cr_assert_eq(cells_of(""), 3);
}

IN_BOTH_DIRECTIONS(a_looser_rule_brings_expired_rows_back)
{
    expire_rows();
    modify("f", "'update':{'gcRule':{'maxAge':'86400s'}}");
    cr_assert_eq(cells_of(""), DEAD);
}

IN_BOTH_DIRECTIONS(a_corrected_clock_brings_expired_rows_back)
{
    expire_rows();
    ch_sim_clock_jump(cell->servers[0].node, -HOUR_S * 1000000LL);
    cr_assert_eq(cells_of(""), DEAD);
}

/* With a change stream, DropRowRange scans for the rows that it must delete. */
IN_BOTH_DIRECTIONS(dropped_rows_stay_away_although_they_had_expired)
{
    must("UpdateTable",
         "{'table':{'name':'" CELL_TABLE
         "','changeStreamConfig':{'retentionPeriod':'86400s'}},'updateMask':'changeStreamConfig'}");
    expire_rows();
    must("DropRowRange", "{'name':'" CELL_TABLE "','rowKeyPrefix':<00>}");
    modify("f", "'update':{'gcRule':{'maxAge':'86400s'}}");
    cr_assert_eq(cells_of(""), 0);
}

/* The scan leaves out the file with the only row that is not deleted. */
static CH_WAITS void scan_without_a_file(const char *fields, int live_row)
{
    mutate(live_row, live_row + 1, SET("g", 1000));
    flush();
    mutate(0, DEAD / 2, DELETE);
    mutate(DEAD / 2 + 1, DEAD, DELETE);
    uint64_t files = counted("strata_tablet_files_read_total");
    cr_assert_eq(cells_of(fields), 0);
    cr_assert(reversed || counted("strata_tablet_files_read_total") == files);
    cr_assert_eq(cells_of(""), 1);
}

IN_BOTH_DIRECTIONS(a_scan_of_one_family_learns_nothing_about_the_files_of_others)
{
    must("SetLocality", "{'table':'" CELL_TABLE "','family':'g','locality':'OWN_FILES'}");
    scan_without_a_file("'filter':{'familyNameRegexFilter':'f'}", DEAD / 2);
}

IN_BOTH_DIRECTIONS(a_scan_of_recent_cells_learns_nothing_about_older_files)
{
    scan_without_a_file("'filter':{'timestampRangeFilter':{'startTimestampMicros':2000}}",
                        DEAD / 2);
}

IN_BOTH_DIRECTIONS(a_scan_learns_nothing_about_the_files_behind_its_end)
{
    scan_without_a_file("'rows':{'rowRanges':[{'endKeyOpen':<0150>}]}", 2 * DEAD);
}
