/* A table's statistics stay near the truth wherever its cells are, and cost no scan. */
#include "placing/story.h"
#include "strata/tablet/v1/statistics.strata.h"

#define ESTIMATE_TABLE                        \
    (&strata__tablet__v1__statistics__service \
          .methods[STRATA__TABLET__V1__STATISTICS__ESTIMATE_TABLE])
#define NEAR(value, expected) cr_assert_float_eq(value, expected, 0.04 * (expected), "%f", value)
#define SET(family, time) \
    "{'setCell':{'familyName':'" family "','timestampMicros':'" #time "','value':'AAAA'}}"

static CH_WAITS Strata__Tablet__V1__Estimate *estimate(void)
{
    return ask_server(0, ESTIMATE_TABLE, "{'tableName':'" CELL_TABLE "'}");
}

static CH_WAITS void mutate(int from, int to, int step, const char *mutations)
{
    Google__Bigtable__V2__MutateRowsRequest *request = request_of(
        DATA(MUTATE_ROWS),
        base_arena_printf(&arena, "{'tableName':'" CELL_TABLE "','entries':[{'mutations':[%s]}]}",
                          mutations));
    Google__Bigtable__V2__MutateRowsRequest__Entry entry = *request->entries[0];
    request->entries =
        BASE_NEW_ARRAY(&arena, Google__Bigtable__V2__MutateRowsRequest__Entry *, ROWS);
    request->n_entries = 0;
    for (int row = from; row < to; row += step) {
        entry.row_key = ch_data_str(key_of(row));
        request->entries[request->n_entries++] = base_arena_memdup(&arena, &entry, sizeof(entry));
    }
    OK(tab_mutate_rows(client, request, cell_in(cell, 60 * CH_S)));
}

static CH_WAITS void flush(void)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    ask_server((size_t)server_of(tablet), SERVER(CHECKPOINT),
               base_arena_printf(&arena, "{'table':'%llu'}", (unsigned long long)tablet->table));
}

static CH_WAITS void modify(const char *change)
{
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               base_arena_printf(&arena, "{'name':'" CELL_TABLE "','modifications':[%s]}", change));
}

#define STORY(name)                     \
    static CH_WAITS void name(void);    \
    Test(tablet_statistics, name)       \
    {                                   \
        story_run(name, 7, NULL, NULL); \
    }                                   \
    static CH_WAITS void name(void)

STORY(memtables_and_files_count_alike)
{
    modify("{'id':'g','update':{'gcRule':{'maxNumVersions':2}}}");
    mutate(0, 100, 1, SET("f", 0));
    mutate(0, 200, 2, SET("g", 2000) "," SET("g", 5000));
    mutate(0, 10, 1, "{'deleteFromRow':{}}");
    for (int flushed = 0; flushed < 2; flushed++) {
        const Strata__Tablet__V1__Estimate *all = estimate();
        const Strata__Tablet__V1__FamilyEstimate *g = all->families[1];
        cr_assert(all->rows == 140 && !all->rough && all->families[0]->cells == 90, "%f",
                  all->rows);
        cr_assert(g->cells == 190 && g->columns == 95 && g->bytes == 95 * 4 + 190 * (8 + 3));
        cr_assert(g->oldest_us == 2000 && g->newest_us == 5000 && g->dead_cells == 0);
        flush();
    }
    modify("{'id':'g','drop':true}");
    modify("{'id':'g','create':{}}");
    cr_assert(estimate()->rows == 90 && estimate()->families[1]->cells == 0);
}

STORY(a_row_in_several_files_or_tablets_counts_once)
{
    mutate(0, ROWS, 2, SET("f", 1000));
    flush();
    uint64_t reads = counted("strata_tablet_file_bytes_read_total");
    cr_assert(estimate()->rows == 5000);
    cr_assert_eq(counted("strata_tablet_file_bytes_read_total"), reads);
    mutate(0, ROWS, 5, SET("f", 2000));
    NEAR(estimate()->rows, 6000);
    flush();
    NEAR(estimate()->rows, 6000);
    OK(split_at(3000));
    NEAR(estimate()->rows, 6000);
    NEAR(estimate()->families[0]->cells, 7000);
    ask_server(0, ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
    cr_assert(estimate()->rows == 0 && estimate()->families[0]->cells == 0);
}

STORY(deletions_and_garbage_rules_make_dead_cells)
{
    mutate(0, 1000, 1, SET("f", 1000) "," SET("g", 1000));
    flush();
    mutate(0, 1000, 10, "{'deleteFromFamily':{'familyName':'f'}}");
    flush();
    NEAR(estimate()->families[0]->dead_cells, 100);
    cr_assert(estimate()->families[1]->dead_cells == 0);
    modify("{'id':'g','update':{'gcRule':{'maxAge':'1s'}}}");
    NEAR(estimate()->families[1]->dead_cells, 1000);
}

STORY(the_files_of_a_silent_server_count)
{
    int other = server_of(tablets_of("")->tablets[0]) == 1 ? 2 : 1;
    mutate(0, 100, 1, SET("f", 1000));
    flush();
    if (server_of(tablets_of(CELL_TABLE)->tablets[0]) != other)
        OK(move_to(0, other));
    ch_sim_pause(cell->servers[other].node, true);
    const Strata__Tablet__V1__Estimate *all = estimate();
    ch_sim_pause(cell->servers[other].node, false);
    cr_assert(all->rows == 100 && all->rough);
}

STORY(files_without_a_record_count_roughly)
{
    mutate(0, 100, 1, SET("f", 1000));
    flush();
    cr_assert_eq(cell_make_files_old(cell, CELL_TABLE), 1);
    cr_assert_eq(row_count(30 * CH_S), 100); /* The server answers again. */
    const Strata__Tablet__V1__Estimate *all = estimate();
    cr_assert(all->rows == 100 && all->families[0]->cells == 100 && all->rough);
}
