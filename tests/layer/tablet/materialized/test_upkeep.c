/* What it costs to keep a materialized view up to date, and what happens when that fails. */
#include <inttypes.h>

#include "server/views/service.h"
#include "views.h"

#define INDEX "SELECT f['x'] AS x, _key FROM t ORDER BY x, _key"
#define COUNTS "SELECT f['x'] AS x, COUNT(*) AS n FROM t GROUP BY x"
#define X "CAST(CAST(f['x'] AS STRING) AS INT64)"

/* Each row's f:x is its number and `more`. */
static CH_WAITS void write_numbers(int from, int to, int more, int64_t time_us)
{
    struct base_buf entries = { 0 };
    for (int row = from; row < to; row++)
        base_buf_printf(&entries, "{'rowKey':<%s>,'mutations':[%s]},", key_of(row),
                        set_cell("f:x", time_us, key_of(row + more)));
    CALL("MutateRows", "{'tableName':'" CELL_TABLE "','entries':[%s]}", ask_text(&entries, &arena));
}

static const char *text_of(size_t len)
{
    return memset(BASE_NEW_ARRAY(&arena, char, len + 1), 'x', len);
}

static void fault_writes(const char *action)
{
    for (size_t i = 0; i < SERVERS; i++)
        OK(ch_fault_set(cell->servers[i].env, "view_write", action));
}

/* The rows that all servers read, also of the views' states. */
static CH_WAITS uint64_t cost_of_change(int row, const char *mutation)
{
    pass_time(5 * CH_S);
    uint64_t before = counted("strata_tablet_rows_read_total");
    mutate(key_of(row), mutation);
    pass_time(5 * CH_S);
    return counted("strata_tablet_rows_read_total") - before;
}

static CH_WAITS void costs(void)
{
    write_numbers(0, 50, 0, 0);
    create_view("by_x", INDEX);
    create_view("sums", "SELECT '*' AS _key, COUNT(*) AS n, SUM(" X ") AS s FROM t GROUP BY 1");
    create_view("ends",
                "SELECT '*' AS _key, MAX(" X ") AS m, MIN(LENGTH(_key)) AS same FROM t GROUP BY 1");
    uint64_t overwrite = cost_of_change(1, set_cell("f:x", 0, "3")),
             deletion = cost_of_change(2, "{'deleteFromRow':{}}");
    cr_assert(overwrite > 0 && overwrite <= 8 && deletion <= 8, "%" PRIu64 ", %" PRIu64, overwrite,
              deletion);
    write_numbers(50, 12000, 0, 0);
    cr_assert_eq(cost_of_change(3, set_cell("f:x", 0, "4")), overwrite);
    cr_assert_eq(cost_of_change(4, "{'deleteFromRow':{}}"), deletion);
    cr_assert_gt(cost_of_change(11999, "{'deleteFromRow':{}}"), 11000, "the maximum was removed");
    shows("ends", "* 11998 4 ");
    shows("sums", TEXT("* %s", result_of("SELECT COUNT(*), SUM(" X ") FROM t")));

    uint64_t before = counted("strata_tablet_rows_read_total");
    cr_assert_str_eq(result_of("SELECT _key FROM by_x WHERE x = '0777'"), "0777 ");
    pass_time(100 * CH_S);
    cr_assert_eq(counted("strata_tablet_rows_read_total") - before, 1, "idle views read nothing");
}

Test(materialized, a_change_and_a_lookup_cost_the_same_at_any_size)
{
    run_with_views(costs, 1, NULL);
}

static CH_WAITS void large_results(void)
{
    write_numbers(0, 300, 0, 0);
    uint64_t before = counted("strata_tablet_rows_read_total");
    create_view("v", "SELECT _key, REPEAT(f['x'], 10000) AS x FROM t ORDER BY _key");
    cr_assert_lt(counted("strata_tablet_rows_read_total") - before, 3 * 300);
}

Test(materialized, a_fill_in_small_batches_reads_few_rows_in_vain)
{
    run_with_views(large_results, 1, NULL);
}

static CH_WAITS void many_batches(void)
{
    const char *wide = "SELECT f['x'] AS x, REPEAT('x', 4000 * COUNT(*)) AS text FROM t GROUP BY x";
    expect("ModifyColumnFamilies", family_request("f", "'update':{'gcRule':{'maxAge':'600s'}}"),
           BASE_OK, "*");
    write_numbers(0, 4500, 0, -1);
    fault_writes("fail@0.01");
    create_view("by_x", INDEX);
    create_view("wide", wide);
    cr_assert_str_eq(result_of("SELECT COUNT(*), SUM(LENGTH(text)) FROM wide"), "4500 18000000 ");
    cr_assert_eq(await_view("by_x")->filled_rows, 4500);
    shows("by_x", result_of(INDEX));
    jump_clocks(400 * TAB_SECOND_US);
    write_numbers(7, 8, 1, -1);
    jump_clocks(400 * TAB_SECOND_US);
    shows("by_x", "0008 0007 ");
    shows("wide", result_of(wide));
    CALL("DeleteMaterializedView", "{'name':'" VIEWS "wide'}");
    write_numbers(0, 4500, 0, -1);
    await_view("by_x");
    expect("ModifyColumnFamilies", family_request("f", "'drop':true"), BASE_OK, "*");
    shows("by_x", "");
}

Test(materialized, fills_and_expiries_go_on_over_many_batches)
{
    run_with_views(many_batches, 1, NULL);
}

static CH_WAITS void failures(void)
{
    const char *long_key = text_of(4096);
    create_view("by_x", INDEX);
    create_view("sums",
                "SELECT SUBSTR(_key, 1, 1) AS k, SUM(" X ") AS s, MAX(1) AS m FROM t GROUP BY k");
    mutate("a1", set_cell("f:x", 0, "one"));
    mutate("a2", set_cell("f:x", 0, "2"));
    mutate("b1", set_cell("f:x", 0, "9223372036854775807"));
    mutate("b2", set_cell("f:x", 0, "1"));
    OK(cell_set(client, "c", "x", 0, base_bytes_str(text_of(20 << 20)), ch_in(env, 60 * CH_S)));
    mutate(long_key, set_cell("f:x", 0, "5"));
    shows("sums", "a 2 1 x 5 1 ");
    shows("by_x", "1 b2 2 a2 9223372036854775807 b1 one a1 ");
    expect("ListViewStates", "{}", BASE_OK,
           "*by_x*'failedRows':'2'*16 MiB*row key has 4099 "
           "bytes*sums*'failedRows':'3'*'key':'YTE=','error':*one*'key':'Yg==','error':'INT64 "
           "overflow in SUM','group':true*");
    mutate("a1", set_cell("f:x", 0, "1"));
    mutate("b1", "{'deleteFromRow':{}}");
    mutate("c", set_cell("f:x", 0, "4"));
    shows("sums", "a 3 1 b 1 1 c 4 1 x 5 1 ");
    cr_assert_eq(await_view("sums")->failed_rows, 0);

    static const char *const failing[][2] = {
        { "SELECT _key, i FROM t, UNNEST([1, 2]) AS i WHERE _key = 'c' ORDER BY _key",
          "*same key*" },
        { "SELECT _key, i FROM t, UNNEST([1, 1]) AS i WHERE _key = 'c' ORDER BY _key, i",
          "*same key*" },
        { "SELECT i, REPEAT('x', 200) AS x FROM t, UNNEST(GENERATE_ARRAY(1, 50000)) AS i WHERE "
          "_key = 'c' GROUP BY i, x",
          "*too many*" },
        { "SELECT _key FROM t, UNNEST(GENERATE_ARRAY(1, 50000)), UNNEST(GENERATE_ARRAY(1, 50000)) "
          "WHERE _key = 'c' GROUP BY 1",
          "*computes too much*" },
        { "SELECT SUBSTR(f['x'], 2) AS _key FROM t WHERE _key = 'c' GROUP BY 1", "*has 0 bytes*" },
        { "SELECT _key, TIMESTAMP '1960-01-01' AS _timestamp FROM t WHERE _key = 'c' ORDER BY 1",
          "*before 1970*" },
        { "SELECT _key, HLL_COUNT.MERGE(f['x']) AS n FROM t WHERE _key = 'c' GROUP BY 1",
          "*needs sketches*" },
    };
    for (size_t i = 0; i < sizeof(failing) / sizeof(failing[0]); i++) {
        create_view("v", failing[i][0]);
        shows("v", "");
        expect("ListViewStates", "{}", BASE_OK, failing[i][1]);
        CALL("DeleteMaterializedView", "{'name':'" VIEWS "v'}");
    }
}

Test(materialized, a_failing_row_or_group_is_counted_named_and_left_out)
{
    run_with_views(failures, 1, NULL);
}

static CH_WAITS size_t files_of_changes(void)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    size_t count = 0;
    for (size_t i = 0; i < tablet->n_files; i++)
        count += tablet->files[i]->last_us > 0;
    return count;
}

static CH_WAITS void stuck(void)
{
    write_numbers(0, 300, 0, 0);
    create_view("counts", COUNTS);
    const char *before = result_of(COUNTS);
    fault_writes("fail");
    write_numbers(0, 300, 100, 0);
    operation *begun =
        expect("CreateMaterializedView", view_request("by_x", INDEX), BASE_OK, "*").replies[0];
    pass_time(30 * CH_S);
    cr_assert(!begun->done && files_of_changes() > 0);
    expect("ExecuteQuery", query_request("SELECT * FROM by_x"), BASE_FAILED_PRECONDITION,
           "*being filled*");
    expect("ListViewStates", "{}", BASE_OK,
           "*by_x*'filling':true*counts*'lagUs':'30?????[0-9]'*'problem':'fault view_write'*");
    cr_assert_str_eq(result_of("SELECT * FROM counts"), before);
    jump_clocks(8 * TAB_HOUR_US);
    pass_time(300 * CH_S);
    cr_assert_eq(files_of_changes(), 0);
    fault_writes("off");
    await_operation(begun);
    shows("counts", result_of(COUNTS));
}

Test(materialized, a_stuck_view_says_so_keeps_little_and_catches_up)
{
    run_with_views(stuck, 1, FLAGS("--memtable-bytes=1KiB"));
}

/* In the files of its first tablet, apart from its changes. */
static CH_WAITS uint64_t bytes_of(const char *table)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(table)->tablets[0];
    uint64_t bytes = 0;
    for (size_t i = 0; i < tablet->n_files; i++)
        bytes += tablet->files[i]->last_us ? 0 : tablet->files[i]->length;
    return bytes;
}

static CH_WAITS void settling(void)
{
    write_numbers(0, 5000, 0, 0);
    OK(split_at(5000));
    create_view("by_x", INDEX);
    const char *tables[] = { CELL_TABLE, VIEWS "by_x", state_table_of("by_x") };
    uint64_t before[3];
    pass_time(200 * CH_S);
    for (int i = 0; i < 3; i++)
        cr_assert_gt(before[i] = bytes_of(tables[i]), 10000, "%s is not flushed", tables[i]);
    CALL("DropRowRange", "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
    for (int i = 0; i < 60; i++, pass_time(5 * CH_S))
        write_numbers(5000, 5001, i, 0);
    cr_assert_lt(bytes_of(CELL_TABLE), before[0] / 10, "beside a tablet that is written");
    pass_time(300 * CH_S);
    for (int i = 1; i < 3; i++)
        cr_assert_lt(bytes_of(tables[i]), before[i] / 10, "%s", tables[i]);
}

Test(materialized, idle_tablets_give_back_the_space_of_deleted_rows)
{
    run_with_views(settling, 1, FLAGS("--memtable-bytes=16MiB"));
}

static CH_WAITS void set_full(bool full)
{
    blk_double_faults(&(struct blk_double_faults){ .full = full ? "no space" : NULL });
    pass_time(2 * CH_S);
}

static CH_WAITS void full_disks(void)
{
    write_numbers(0, 2, 0, 0);
    mutate("other", set_cell("g:y", 0, ""));
    /* A row with a NULL key stays in these views, so its change is one that has to wait. */
    CALL("CreateMaterializedView", "%s", old_view_request("by_x", INDEX));
    CALL("CreateMaterializedView", "%s", old_view_request("counts", COUNTS));
    await_view("by_x");
    await_view("counts");
    fault_writes("fail");
    write_numbers(2, 3, 0, 0);
    set_full(true);
    fault_writes("off");
    mutate(key_of(0), "{'deleteFromRow':{}}");
    pass_time(100 * CH_S);
    cr_assert_str_eq(result_of("SELECT _key FROM by_x"), "other 0001 ");
    expect("ListViewStates", "{}", BASE_OK, "*'lagUs':'10??????[0-9]'*no space*");
    set_full(false);
    shows("counts", "NULL 1 0001 1 0002 1 ");

    mutate(key_of(1), set_cell("g:y", 0, ""));
    pass_time(100 * CH_S);
    set_full(true);
    expect("ModifyColumnFamilies", family_request("f", "'drop':true"), BASE_OK, "*");
    pass_time(30 * CH_S);
    cr_assert_str_eq(result_of("SELECT * FROM by_x"), "NULL other 0001 0001 ");
    CALL("DeleteMaterializedView", "{'name':'" VIEWS "counts'}");
    set_full(false);
    shows("by_x", "NULL 0001 NULL other ");
}

Test(materialized, on_full_disks_rows_leave_a_view_and_other_changes_wait)
{
    run_with_views(full_disks, 1, NULL);
}

/* The group must be computed from its members, because the deleted row had the maximum. */
static CH_WAITS void maximum_on_full_disks(void)
{
    write_numbers(0, 3, 0, 0);
    create_view("v", "SELECT '*' AS _key, MAX(f['x']) AS m FROM t GROUP BY 1");
    set_full(true);
    mutate(key_of(2), "{'deleteFromRow':{}}");
    pass_time(10 * CH_S);
    cr_assert_str_eq(result_of("SELECT m FROM v"), "0001 ");
    CALL("DropRowRange", "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
    pass_time(10 * CH_S);
    cr_assert_str_eq(result_of("SELECT m FROM v"), "");
}

Test(materialized, on_full_disks_a_deleted_maximum_leaves_a_view)
{
    run_with_views(maximum_on_full_disks, 1, NULL);
}

static CH_WAITS void first_fill_without_room(void)
{
    write_numbers(0, 2, 0, 0);
    set_full(true);
    CALL("CreateMaterializedView", "%s", view_request("by_x", INDEX));
    pass_time(10 * CH_S);
    mutate(key_of(0), "{'deleteFromFamily':{'familyName':'g'}}");
    pass_time(10 * CH_S);
    uint64_t before = counted("strata_tablet_rows_read_total");
    pass_time(100 * CH_S);
    cr_assert_eq(counted("strata_tablet_rows_read_total"), before);
    expect("ListViewStates", "{}", BASE_OK, "*'filling':true*no space*");
    set_full(false);
    shows("by_x", "0000 0000 0001 0001 ");
}

Test(materialized, a_first_fill_reads_nothing_while_it_waits_for_room)
{
    run_with_views(first_fill_without_room, 1, NULL);
}

static CH_WAITS void unserved(void)
{
    const char *other = CELL_INSTANCE "/tables/u";
    CALL("CreateTable",
         "{'parent':'" CELL_INSTANCE "','tableId':'u','table':{'columnFamilies':{'f':{}}}}");
    write_numbers(0, 1, 0, 0);
    create_view("healthy", "SELECT f['x'] AS x FROM u GROUP BY x");
    for (int i = 0; i < 15; i++)
        create_view(TEXT("v%d", i), INDEX);
    OK(move_to(0, (server_of(tablets_of(CELL_TABLE)->tablets[0]) + 1) % SERVERS));
    pass_time(5 * CH_S);
    blk_double_faults(&(struct blk_double_faults){ .refused = "read", .refused_below = "" });
    write_numbers(0, 1, 1, 0);
    for (int i = 0; i < 20; i++) {
        CALL("MutateRow", "{'tableName':'%s','rowKey':<r>,'mutations':[%s]}", other,
             set_cell("f:x", 0, key_of(i)));
        pass_time(3 * CH_S);
        cr_assert_str_eq(result_of("SELECT * FROM healthy"), TEXT("%s ", key_of(i)));
        if (i == 4)
            expect("ListViewStates", "{}", BASE_OK, "*/v9'*'problem':'read the table: *");
    }
    blk_double_faults(&(struct blk_double_faults){ 0 });
    shows("v0", "0001 0000 ");
}

Test(materialized, views_of_an_unreadable_table_hold_up_no_others)
{
    run_with_views(unserved, 1, NULL);
}

static CH_WAITS void add_columns(int from, int to)
{
    for (int end; end = MIN(from + 10000, to), from < to;) {
        struct base_buf cells = { 0 };
        while (from < end)
            base_buf_put_str(&cells, set_cell(TEXT("f:%d", from++), 0, "v"));
        mutate("wide", ask_text(&cells, &arena));
    }
}

static CH_WAITS void wide_row(void)
{
    add_columns(0, 9000);
    create_view(
        "keys",
        "SELECT k, _key, REPEAT('x', 2450) AS v FROM t, UNNEST(MAP_KEYS(f)) AS k ORDER BY k, _key");
    cr_assert_str_eq(result_of("SELECT COUNT(*) FROM keys"), "9000 ");
    add_columns(9000, 10000);
    shows("keys", "");
    expect("ListViewStates", "{}", BASE_OK, "*too many or too large results*");
    CALL("DeleteMaterializedView", "{'name':'" VIEWS "keys'}");
    add_columns(10000, 249990);
    create_view("v", "SELECT _key, ARRAY_LENGTH(MAP_KEYS(f)) AS n FROM t ORDER BY _key");
    shows("v", "wide 249990 ");
    add_columns(249990, 250001);
    shows("v", "");
    expect("ListViewStates", "{}", BASE_OK, "*250000 cells*");
}

Test(materialized, a_row_may_have_24_mib_of_results_and_250000_cells)
{
    run_with_views(wide_row, 1, NULL);
}

static CH_WAITS void uncovering(void)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    create_view("by_x", INDEX);
    mutate("a", set_cell("f:x", 1000, "old"));
    mutate("a", set_cell("f:x", 2000, "new"));
    slow_appends("/tablet/sst/", 4 * CH_S); /* the flush drops "old", but ends after the deletion */
    mutate("a", set_cell("g:y", 0, text_of(20000)));
    mutate("a", "{'deleteFromColumn':{'familyName':'f','columnQualifier':<x>,'timeRange':{'"
                "startTimestampMicros':2000}}}");
    shows("by_x", "old a ");
    pass_time(60 * CH_S);
    cr_assert_gt(tablets_of(CELL_TABLE)->tablets[0]->n_files, tablet->n_files);
    cr_assert_str_eq(result_of(INDEX), "NULL a ");
    shows("by_x", "");
}

Test(materialized, an_uncovered_version_leaves_the_view_when_it_is_collected)
{
    run_with_views(uncovering, 1, FLAGS("--memtable-bytes=16KiB"));
}

static CH_WAITS enum base_code write_old_batch(const char *row)
{
    Strata__Tablet__V1__WriteBatchRequest request = STRATA__TABLET__V1__WRITE_BATCH_REQUEST__INIT;
    struct tab_edit edit = { 0 };
    enum base_code code = BASE_OUT_OF_RANGE;
    void *reply;
    tab_edit_delete_row(&edit, base_bytes_str(row));
    request.table = tablets_of(VIEWS "counts")->tablets[0]->table;
    request.batch = 1;
    request.entries = ch_data_of(base_buf_bytes(&edit.bytes));
    for (size_t i = 0; i < SERVERS && code == BASE_OUT_OF_RANGE; i++)
        code = base_status_drop(cell_call(cell, i, TAB_VIEWS_METHOD(WRITE_BATCH), &request,
                                          ch_in(env, 10 * CH_S), &arena, &reply));
    tab_edit_free(&edit);
    return code;
}

static CH_WAITS void fencing(void)
{
    static const char *const steps[] = { "SplitTablet", "MoveTablet", "MergeTablets" };
    write_numbers(0, 2, 0, 0);
    create_view("counts", COUNTS);
    ch_sim_crash(cell->servers[server_of(tablets_of(VIEWS "counts")->tablets[0])].node);
    revive();
    for (int i = 0; i < 4; i++) {
        shows("counts", "0000 1 0001 1 ");
        cr_assert(write_old_batch("0000") == BASE_ABORTED &&
                      write_old_batch("0001") == BASE_ABORTED,
                  "step %d", i);
        if (i < 3)
            CALL(steps[i], "{'table':'" VIEWS "counts','row':<%s>}", key_of(i == 0));
    }
}

Test(materialized, a_late_write_is_refused_after_a_crash_a_split_a_move_and_a_merge)
{
    run_with_views(fencing, 1, NULL);
}

/* With such long keys, the changes take several rounds. */
static CH_WAITS void skewed_backlog(void)
{
    enum { WRITTEN = 150, SKEW_US = 6 * TAB_SECOND_US };
    create_view("counts", COUNTS);
    size_t keeper = (size_t)server_of(tablets_of(state_table_of("counts"))->tablets[0]);
    size_t other = (keeper + 1) % SERVERS;
    struct base_buf entries = { 0 };
    if ((size_t)server_of(tablets_of(CELL_TABLE)->tablets[0]) != other)
        OK(move_to(0, (int)other));
    ch_sim_clock_jump(cell->servers[other].node, SKEW_US);
    OK(ch_fault_set(cell->servers[keeper].env, "view_write", "delay:300"));
    for (int row = 0; row < WRITTEN; row++)
        base_buf_printf(&entries, "{'rowKey':<%04000d>,'mutations':[%s]},", row,
                        set_cell("f:x", 0, "a"));
    CALL("MutateRows", "{'tableName':'" CELL_TABLE "','entries':[%s]}", ask_text(&entries, &arena));
    shows("counts", TEXT("a %d ", WRITTEN));
}

Test(materialized, the_lag_covers_a_backlog_from_a_server_whose_clock_is_ahead)
{
    run_with_views(skewed_backlog, 1, NULL);
}
