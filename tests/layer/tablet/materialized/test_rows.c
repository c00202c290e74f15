/* Which rows a materialized view keeps: by their NULLs, their size, and their cells' times. */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/fault.h"
#include "chassis/metrics.h"
#include "metadata/times.h"
#include "views.h"

#define INDEX "SELECT f['x'] AS x, _key FROM t ORDER BY x, _key"
#define X "CAST(CAST(f['x'] AS STRING) AS INT64)"
#define SERIES " FROM UNPACK((SELECT _key, f['x'] AS x FROM t(with_history => TRUE))) "

static CH_WAITS void modify(const char *family, const char *change)
{
    CALL("ModifyColumnFamilies", "%s", family_request(family, change));
}

/* The calls that the servers have answered, of the methods whose full names begin so. */
static uint64_t calls_served(const char *method)
{
    const char *name = TEXT("\nstrata_rpc_server_calls_total{method=\"%s", method);
    uint64_t sum = 0;
    for (size_t i = 0; i < SERVERS; i++) {
        struct base_buf text = { 0 };
        ch_metrics_text(cell->servers[i].env, &text);
        for (const char *at = ask_text(&text, &arena); (at = strstr(at, name));)
            sum += strtoull(at = strstr(at, "} ") + 2, NULL, 10);
    }
    return sum;
}

/* ---- NULL ---- */

static CH_WAITS void null_keys(void)
{
    mutate("a", set_cell("f:x", 0, "1"));
    mutate("b", set_cell("g:y", 0, "2"));
    CALL("CreateMaterializedView", "%s", old_view_request("older", INDEX));
    create_view("newer", INDEX);
    create_view("raw", "SELECT f['x'] AS _key, COUNT(*) AS n FROM t GROUP BY 1");
    mutate("c", set_cell("g:y", 0, "3"));
    shows("older", "NULL b NULL c 1 a ");
    shows("newer", "1 a ");
    shows("raw", "1 1 ");
    cr_assert_eq(await_view("raw")->failed_rows + await_view("newer")->failed_rows, 0);
    expect("GetMaterializedView", "{'name':'" VIEWS "newer'}", BASE_OK,
           "*'strataOmitsNulls':true*");
    struct answer older = CALL("GetMaterializedView", "{'name':'" VIEWS "older'}");
    cr_assert_null(strstr(ask_show(older, &arena), "OmitsNulls"));
    mutate("a", TEXT("{'deleteFromFamily':{'familyName':'f'}},%s", set_cell("g:y", 0, "")));
    mutate("b", set_cell("f:x", 0, "2"));
    shows("newer", "2 b ");
}

Test(materialized, new_views_leave_out_null_keys_and_older_ones_keep_them)
{
    run_with_views(null_keys, 1, NULL);
}

static CH_WAITS void without_input(void)
{
#define BY_LETTER(columns, having) \
    "SELECT SUBSTR(_key, 1, 1) AS k" columns " FROM t GROUP BY k " having
    mutate("a1", set_cell("f:x", 0, "0"));
    mutate("b1", set_cell("g:y", 0, ""));
    mutate("b2", set_cell("g:y", 0, ""));
    create_view("sums", BY_LETTER(", SUM(" X ") AS s, COUNT(f['x']) AS n", ""));
    create_view("counts", BY_LETTER(", MAX(" X ") AS m, COUNT(*) AS n", ""));
    create_view("keys", BY_LETTER("", ""));
    create_view("lacking", BY_LETTER("", "HAVING COUNT(f['x']) = 0"));
    create_view("pairs", BY_LETTER(", SUM(" X ") + 1 AS s", "HAVING COUNT(*) = 2"));
    shows("sums", "a 0 1 ");
    shows("counts", "a 0 1 b NULL 2 ");
    shows("keys", "a b ");
    shows("lacking", "b ");
    shows("pairs", "");
    mutate("b1", set_cell("f:x", 0, "5"));
    shows("sums", "a 0 1 b 5 1 ");
    shows("pairs", "b 6 "); /* The hidden group has counted both of its rows. */
    mutate("b1", "{'deleteFromFamily':{'familyName':'f'}}");
    shows("sums", "a 0 1 ");
    shows("pairs", "");
}

Test(materialized, a_group_is_hidden_while_its_aggregates_lack_input)
{
    run_with_views(without_input, 1, NULL);
}

/* ---- what the query does not name ---- */

/* Writes one version for each second in [from, to). */
static CH_WAITS void add_versions(const char *row, const char *column, int from, int to,
                                  const char *value)
{
    for (int end; end = MIN(from + 10000, to), from < to;) {
        struct base_buf cells = { 0 };
        while (from < end)
            base_buf_put_str(&cells, set_cell(column, from++ * TAB_SECOND_US, value));
        mutate(row, ask_text(&cells, &arena));
    }
}

static CH_WAITS void unnamed_cells(void)
{
    static const char *const views[][2] = {
        { "plain", INDEX },
        { "since", "SELECT f['x'][0].value AS x, _key FROM t(with_history => TRUE, after => "
                   "'1970-01-01') ORDER BY x, _key" },
        { "until", "SELECT f['x'] AS x, _key FROM t(as_of => '2000-01-01') ORDER BY x, _key" },
        { "both", "SELECT f['x'] AS x, _key FROM t WHERE ARRAY_LENGTH(MAP_KEYS(g)) + "
                  "ARRAY_LENGTH(MAP_KEYS(f)) > 0 ORDER BY x, _key" },
    };
    for (size_t i = 0; i < 4; i++)
        create_view(views[i][0], views[i][1]);
    modify("w", "'create':{}");
    add_versions("a", "w:later", 0, 251000, "");
    mutate("a", set_cell("f:x", 1000, "1"));
    for (size_t i = 0; i < 4; i++)
        shows(views[i][0], "1 a ");
    modify("g", "'drop':true");
    mutate("a", set_cell("f:x", 1000, "2"));
    for (size_t i = 0; i < 4; i++)
        shows(views[i][0], "2 a ");
    modify("f", "'drop':true");
    shows("plain", "");
    modify("f", "'create':{}");
    mutate("a", set_cell("f:x", 1000, "3"));
    shows("plain", "3 a ");
}

Test(materialized, other_columns_are_not_read_with_a_time_range_or_after_a_family_is_dropped)
{
    run_with_views(unnamed_cells, 1, NULL);
}

/* Their names do not all fit into a filter. */
static CH_WAITS void many_named_columns(void)
{
    const char *columns = "";
    for (int i = 0; i < 400; i++)
        columns =
            TEXT("%s, LENGTH(f['reading.of.sensor.%d.in.a.long.name']) AS c%d", columns, 10 * i, i);
    create_view("v", TEXT("SELECT _key%s FROM t ORDER BY _key", columns));
    add_versions("a", "f:reading.of.sensor.70.in.a.long.name", 0, 1, "abc");
    char *large = memset(BASE_NEW_ARRAY(&arena, char, (17 << 20) + 1), 'x', 17 << 20);
    OK(cell_set(client, "a", "unnamed", 0, base_bytes_str(large), ch_in(env, 60 * CH_S)));
    await_view("v");
    cr_assert_str_eq(result_of("SELECT c6, c7 FROM v"), "NULL 3 ");
}

Test(materialized, a_view_of_hundreds_of_columns_reads_no_others_of_their_family)
{
    run_with_views(many_named_columns, 1, NULL);
}

/* Only an old version of a column that the query does not name puts the row into the time range.
 * It expires only because it has a newer version, which the view never reads. */
static CH_WAITS void existence(void)
{
    int64_t now_us = ch_wall_us(env) / 1000 * 1000, old_us = now_us - TAB_HOUR_US;
    const char *query = TEXT("SELECT _key, f['x'] AS x FROM t(as_of => TIMESTAMP_MICROS(%" PRId64
                             ")) ORDER BY _key",
                             old_us);
    modify("g", "'update':{'gcRule':{'intersection':{'rules':[{'maxNumVersions':1},{'maxAge':'"
                "7200s'}]}}}");
    mutate("a", TEXT("%s%s%s", set_cell("f:x", now_us, "1"), set_cell("g:y", now_us, "new"),
                     set_cell("g:y", old_us, "old")));
    create_view("v", query);
    shows("v", "a NULL ");
    jump_clocks(TAB_HOUR_US + 60 * TAB_SECOND_US);
    cr_assert_str_eq(result_of(query), "");
    shows("v", "");
}

Test(materialized, a_row_leaves_a_time_range_with_its_last_cell_in_it)
{
    run_with_views(existence, 1, NULL);
}

/* ---- long rows ---- */

static CH_WAITS void has_rows(const char *id, int count)
{
    const Strata__Tablet__V1__ViewState *state = await_view(id);
    cr_assert_eq(state->n_failures, 0, "%s: %.*s", id,
                 BASE_FMT(ch_bytes_of(state->failures[0]->error)));
    const char *shown = result_of(TEXT("SELECT COUNT(*) FROM %s", id));
    cr_assert_str_eq(shown, TEXT("%d ", count), "%s has %srows, and not %d", id, shown, count);
}

/* Google's service keeps a row if the query selects at most 1 MiB of it, and returns at most that.
 * Here a timestamp and a number count as 8 bytes each, and keys as nothing. */
static CH_WAITS void fits(const char *row, int cells, const char *query)
{
    modify("f", "'update':{'gcRule':{}}");
    add_versions(row, "f:x", 0, cells, "-1234567");
    create_view("v", query);
    has_rows("v", cells);
    mutate(row, TEXT("{'deleteFromColumn':{'familyName':'f','columnQualifier':<x>,'timeRange':{'"
                     "endTimestampMicros':'%" PRId64 "'}}}",
                     (cells - 5) * TAB_SECOND_US));
    has_rows("v", 5);
}

static CH_WAITS void long_rollup(void)
{
    fits("device", 65536,
         "SELECT _key AS id, _timestamp AS second, SUM(TO_INT64(x)) AS s" SERIES "GROUP BY 1, 2");
}

static CH_WAITS void long_keys(void)
{
    fits("device", 131072, "SELECT _timestamp AS second" SERIES "GROUP BY 1");
}

/* The state has a member of each group, with the row's key. */
static CH_WAITS void long_members(void)
{
    fits(TEXT("%0300d", 1), 65536, "SELECT _timestamp AS second, MAX(x) AS m" SERIES "GROUP BY 1");
}

static CH_WAITS void long_index(void)
{
    fits("device", 65536, "SELECT _timestamp AS second, _key, x" SERIES "ORDER BY 1, 2");
}

/* All results are versions of one row of the view. */
static CH_WAITS void long_versions(void)
{
    fits("device", 65536, "SELECT _key, _timestamp, x" SERIES "ORDER BY 1, 2");
}

#define LONG_ROW_TEST(story)            \
    Test(long_row, story)               \
    {                                   \
        run_with_views(story, 1, NULL); \
    }
LONG_ROW_TEST(long_rollup)
LONG_ROW_TEST(long_keys)
LONG_ROW_TEST(long_members)
LONG_ROW_TEST(long_index)
LONG_ROW_TEST(long_versions)

static CH_WAITS void one_more_cell(void)
{
    modify("f", "'update':{'gcRule':{}}");
    add_versions("device", "f:x", 0, 40000, "1");
    create_view("v", "SELECT _timestamp AS second, COUNT(*) AS n" SERIES "GROUP BY 1");
    has_rows("v", 40000);
    uint64_t before = calls_served("strata.tablet.v1.Views/WriteBatch");
    add_versions("device", "f:x", 40000, 40001, "1");
    has_rows("v", 40001);
    uint64_t written = calls_served("strata.tablet.v1.Views/WriteBatch") - before;
    cr_assert(written > 1 && written < 10, "one more cell took %" PRIu64 " writes", written);
}
LONG_ROW_TEST(one_more_cell)

/* No change names a row that expires. So only the queue of expiries can bring the maintainer back
 * to a row that it has taken out in part. */
static CH_WAITS void long_expiry_with_failures(void)
{
    int64_t now_us = ch_wall_us(env) / 1000 * 1000;
    modify("f", "'update':{'gcRule':{'maxAge':'3600s'}}");
    for (int64_t written = 0; written < 60000;) {
        struct base_buf cells = { 0 };
        for (int i = 0; i < 10000; i++)
            base_buf_put_str(&cells, set_cell("f:x", now_us - 1000 * written++, "1"));
        mutate("device", ask_text(&cells, &arena));
    }
    create_view("v", "SELECT _timestamp AS second, COUNT(*) AS n" SERIES "GROUP BY 1");
    has_rows("v", 60000);
    pass_time(400 * CH_S); /* The stored position passes the writes. */
    uint64_t repeated = ch_sim_probe_count(cell->sim, "view batch repeated");
    for (size_t i = 0; i < SERVERS; i++)
        OK(ch_fault_set(cell->servers[i].env, "view_write", "fail@0.1"));
    jump_clocks(TAB_HOUR_US);
    pass_time(5 * CH_S);
    for (size_t i = 0; i < SERVERS; i++)
        OK(ch_fault_set(cell->servers[i].env, "view_write", "off"));
    has_rows("v", 0);
    cr_assert_gt(ch_sim_probe_count(cell->sim, "view batch repeated"), repeated);
}
LONG_ROW_TEST(long_expiry_with_failures)

static CH_WAITS void create_at_first_server(const char *id, const char *query)
{
    create_view(id, query);
    if (server_of(tablets_of(state_table_of(id))->tablets[0]) != 0)
        CALL("MoveTablet", "{'table':'%s','server':'0'}", state_table_of(id));
    await_view(id);
}

static uint64_t long_row_batches(void)
{
    return ch_sim_probe_count(cell->sim, "view row changed in several batches");
}

/* Each member of a group repeats the long key, so three views take many batches for this row. They
 * must leave one of their server's turns to a small view. */
static CH_WAITS void long_rows_beside_a_small_view(void)
{
    const char *row = TEXT("%04000d", 1);
    modify("f", "'update':{'gcRule':{}}");
    CALL("CreateTable",
         "{'parent':'" CELL_INSTANCE "','tableId':'u','table':{'columnFamilies':{'f':{}}}}");
    create_at_first_server("small", "SELECT _key FROM u ORDER BY _key");
    for (int i = 0; i < 3; i++)
        create_at_first_server(TEXT("v%d", i),
                               "SELECT _timestamp AS t, MAX(x) AS m" SERIES "GROUP BY 1");
    OK(ch_fault_set(cell->servers[0].env, "view_write", "delay:30"));
    add_versions(row, "f:x", 0, 4000, "1");
    add_versions(row, "f:x", 4000, 8000, "1");
    pass_time(300 * CH_MS);
    CALL("MutateRow", "{'tableName':'" CELL_INSTANCE "/tables/u','rowKey':<r>,'mutations':[%s]}",
         set_cell("f:x", 0, ""));
    while (!*result_of("SELECT * FROM small"))
        pass_time(20 * CH_MS);
    uint64_t before = long_row_batches();
    for (int i = 0; i < 3; i++)
        has_rows(TEXT("v%d", i), 8000);
    cr_assert_lt(before, long_row_batches(), "the small view has waited for all %" PRIu64, before);
}
LONG_ROW_TEST(long_rows_beside_a_small_view)

/* ---- idle views ---- */

/* The time includes the marks that idle tablets log, and the views' commits of their positions. */
static CH_WAITS uint64_t idle_calls_a_second(void)
{
    enum { SECONDS = 200 };
    pass_time(20 * CH_S);
    uint64_t before = calls_served("");
    pass_time(SECONDS * CH_S);
    return (calls_served("") - before) / SECONDS;
}

static CH_WAITS void idle(void)
{
    make_presplit(100);
    for (int i = 0; i < 50; i++)
        CALL("CreateMaterializedView", "%s", view_request(TEXT("v%d", i), INDEX));
    await_view("v49");
    uint64_t calls = idle_calls_a_second();
    fprintf(stderr, "50 idle views on 100 tablets: %" PRIu64 " calls a second\n", calls);
    cr_assert(calls > 0 && calls <= 40, "%" PRIu64, calls);
    mutate(key_of(7), set_cell("f:x", 0, "new"));
    pass_time(CH_S);
    for (int i = 0; i < 50; i++)
        cr_assert_str_eq(result_of(TEXT("SELECT x FROM v%d", i)), "new ");
}

Test(idle_views, make_less_than_a_call_a_second_each_and_still_follow_within_a_second)
{
    run_with_views(idle, 1, NULL);
}
