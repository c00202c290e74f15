/* Snapshot reads (tablet/snapshot.h) answer as a model does, by packed pages and by ReadRows. */
#include <stdlib.h>

#include "chassis/sync.h"
#include "client/packed.h"
#include "client/snapshot_plain.h"
#include "placing/story.h"
#include "base/run.h"
#include "tablet/snapshot.h"

enum { KEYS = 400, COLUMNS = 2, TIMES = 3, READERS = 8, READS = 60 };

static uint8_t values[KEYS][COLUMNS][TIMES + 1]; /* by millisecond; 0: no cell */
static struct base_bytes keys[KEYS];
static const char *const columns[COLUMNS] = { "", "q" };
static int readers_done;

static int roll(int below)
{
    return (int)ch_random_below(env, (uint64_t)below);
}

static uint64_t probes(const char *name)
{
    return ch_sim_probe_count(cell->sim, name);
}

static CH_WAITS void fill(void)
{
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'f','update':{'gcRule':{}}}]}");
    memset(values, 0, sizeof(values));
    for (int row = 0; row < KEYS; row++)
        keys[row] = base_bytes_dup(&arena, base_bytes_str(key_of(row)));
    for (int i = 0; i < 2 * KEYS; i++) {
        int row = roll(KEYS);
        int column = roll(COLUMNS);
        int64_t time = 1 + roll(TIMES);
        values[row][column][time] = (uint8_t)(1 + roll(4));
        OK(cell_set(client, key_of(row), columns[column], time * 1000,
                    base_bytes(&values[row][column][time], 1), cell_in(cell, 20 * CH_S)));
    }
}

static int newest(int row, int column, int64_t before_us)
{
    int time = (int)(before_us / 1000) - 1;
    while (time && !values[row][column][time])
        time--;
    return time;
}

/* Returns whether the row has cells. */
static bool show_model(struct base_buf *out, int row, int64_t before_us)
{
    size_t len = out->len;
    for (int column = 0; column < COLUMNS; column++) {
        int time = newest(row, column, before_us);
        if (time)
            base_buf_printf(out, "%.*s/f:%s@%d000=%d ", BASE_FMT(keys[row]), columns[column], time,
                            values[row][column][time]);
    }
    if (out->len > len)
        base_buf_put_u8(out, '\n');
    return out->len > len;
}

static bool show_row(void *out, const struct tab_row *row)
{
    for (const struct tab_cell *at = row->cells; at < row->cells + row->cell_count; at++)
        base_buf_printf(out, "%.*s/%.*s:%.*s@%lld=%d ", BASE_FMT(row->key), BASE_FMT(at->family),
                        BASE_FMT(at->qualifier), (long long)at->timestamp_us, at->value.data[0]);
    base_buf_put_u8(out, '\n');
    return true;
}

static CH_WAITS void compare(const struct tab_snapshot_read *read, struct base_buf *wanted)
{
    struct base_buf got = { 0 };
    OK(tab_snapshot_rows(client, read, cell_in(cell, 60 * CH_S), show_row, &got));
    cr_assert(base_bytes_eq(base_buf_bytes(&got), base_buf_bytes(wanted)), "got\n%.*swanted\n%.*s",
              BASE_FMT(got), BASE_FMT(*wanted));
    base_buf_free(&got);
    base_buf_free(wanted);
}

static CH_WAITS void check_keys(struct tab_snapshot_read read, int from, int to)
{
    struct base_bytes asked[KEYS];
    struct base_buf wanted = { 0 };
    for (int row = from; row < to; row += 1 + roll(roll(10) ? 2 : 60)) {
        asked[read.key_count++] = keys[row];
        show_model(&wanted, row, read.before_us);
    }
    read.keys = asked;
    compare(&read, &wanted);
}

static CH_WAITS void check_range(struct tab_snapshot_read read, int from, int to)
{
    struct base_buf wanted = { 0 };
    size_t rows = 0;
    read.reversed = roll(2);
    for (int i = 0; i < to - from && (!read.rows_max || rows < read.rows_max); i++)
        rows += show_model(&wanted, read.reversed ? to - 1 - i : from + i, read.before_us);
    compare(&read, &wanted);
}

static CH_WAITS void check_count(struct tab_snapshot_read read, int from, int to)
{
    struct tab_count count;
    uint64_t left = 0;
    for (int row = from; row < to; row++)
        for (int column = 0; column < COLUMNS; column++)
            left += values[row][column][newest(row, column, read.before_us)] >= 3;
    do {
        OK(tab_snapshot_count(client, &read, BASE_BYTES_LIT("\3"), cell_in(cell, 60 * CH_S), &arena,
                              &count));
        cr_assert(!read.rows_max || count.cells <= COLUMNS * read.rows_max);
        cr_assert(!count.next.len || base_bytes_cmp(count.next, read.start) > 0);
        left -= count.cells;
        read.start = count.next;
    } while (count.next.len);
    cr_assert_eq(left, 0);
}

static void run_reader(void *arg)
{
    CH_FIBER_ENTRY();
    for (int i = 0; i < READS; i++) {
        int from = roll(4) ? roll(KEYS) : 0;
        int to = roll(4) ? from + 1 + roll(KEYS - from) : KEYS;
        struct tab_snapshot_read read = { .table = BASE_BYTES_LIT(CELL_TABLE),
                                          .start = from ? keys[from] : BASE_BYTES_EMPTY,
                                          .end = to < KEYS ? keys[to] : BASE_BYTES_EMPTY };
        read.before_us = (2 + roll(TIMES)) * 1000LL;
        read.rows_max = roll(2) ? (size_t)roll(100) : 0;
        read.bytes = roll(2) ? (size_t)roll(3000) : 0;
        read.bulk = !roll(4);
        if (i % 3 == 0)
            check_keys(read, from, to);
        else if (i % 3 == 1)
            check_range(read, from, to);
        else
            check_count(read, from, to);
    }
    readers_done++;
}

static CH_WAITS void read_while_tablets_change(void)
{
    struct ch_gather readers;
    fill();
    blk_double_faults(&(struct blk_double_faults){ 50 * CH_US, 2 * CH_MS, .fail_other = 10 });
    ch_gather_init(&readers, "readers");
    readers_done = 0;
    for (int i = 0; i < READERS; i++)
        ch_gather_add(&readers, run_reader, NULL);
    while (readers_done < READERS) {
        int row = roll(KEYS);
        base_status_drop(roll(4) ? split_at(row) : merge_at(row));
        base_status_drop(move_to(row, roll(SERVERS)));
        pass_time(100 * CH_MS);
    }
    ch_gather_wait(&readers);
    blk_double_faults(&(struct blk_double_faults){ 0 });
    cr_assert(probes("tablet page served") && probes("tablet page counted") &&
              probes("tablet dense keys read") && probes("tablet page not served") &&
              probes("tablet keys sought in parallel"));
}

Test(tablet_pages, reads_agree_with_a_model_while_tablets_change_and_blocks_fail)
{
    for (uint64_t seed = 1; seed <= 4; seed++)
        story_run(read_while_tablets_change, seed,
                  FLAGS("--memtable-bytes=16KiB", "--block-cache-bytes=4KiB"), NULL);
}

/* ---- rows that mostly have one cell ---- */

/* Base64 of a key with many zeros, ones and FFs, since those bytes also mark a row's end. */
static const char *random_key(int parts)
{
    static const char *const some[] = { "AAAA", "AAAB", "AP8A", "AAEC", "YWJj", "/wD/" };
    const char *key = "";
    while (parts--)
        key = base_arena_printf(&arena, "%s%s", key, some[roll(6)]);
    return key;
}

static CH_WAITS void change_at_random(void)
{
    static const char *const rare[] = {
        "'deleteFromRow':{}",
        "'deleteFromFamily':{'familyName':'f'}",
        "'deleteFromColumn':{'familyName':'f'}",
        "'deleteFromColumn':{'familyName':'f','timeRange':{'startTimestampMicros':4000}}",
        "'setCell':{'familyName':'f','columnQualifier':'cQ==','value':'Ag=='}",
    };
    static const char *const some[] = { "AA==", "AQ==", "AQI=", "AwQF" };
    const char *set =
        base_arena_printf(&arena, "'setCell':{'familyName':'f','timestampMicros':%d,'value':'%s'}",
                          roll(8) * 1000, some[roll(4)]);
    ask_server(0, DATA(MUTATE_ROW),
               base_arena_printf(&arena,
                                 "{'tableName':'" CELL_TABLE "','rowKey':'%s','mutations':[{%s}]}",
                                 random_key(1 + roll(5)), roll(10) ? set : rare[roll(5)]));
}

struct shown {
    struct tab_run_read as;
    struct base_buf text;
    size_t cells;
};

static void show_cell(struct shown *shown, struct base_bytes key, struct base_bytes value,
                      int64_t timestamp_us)
{
    base_buf_put_lenbytes(&shown->text, key);
    base_buf_put_lenbytes(&shown->text, value);
    base_buf_put_le64(&shown->text, (uint64_t)timestamp_us);
    shown->cells++;
}

static bool show_as_run(void *self, const struct tab_row *row)
{
    const struct tab_run_read *as = &((struct shown *)self)->as;
    for (const struct tab_cell *at = row->cells; at < row->cells + row->cell_count; at++) {
        size_t cut = as->value_skip < at->value.len ? as->value_skip : at->value.len;
        if (base_bytes_cmp(at->value, as->value_min) >= 0)
            show_cell(self, base_bytes(row->key.data + as->key_skip, row->key.len - as->key_skip),
                      base_bytes(at->value.data + cut, at->value.len - cut),
                      as->no_timestamps ? 0 : at->timestamp_us);
    }
    return true;
}

/* Compares with ReadRows, which takes no shortcut. Returns the number of cells. */
static CH_WAITS size_t compare_plain(struct tab_snapshot_read read, struct shown got)
{
    struct shown plain = { got.as };
    OK(tab_plain_rows(client, &read, cell_in(cell, 60 * CH_S), show_as_run, &plain));
    cr_assert(base_bytes_eq(base_buf_keep(&arena, &got.text), base_buf_keep(&arena, &plain.text)));
    return plain.cells;
}

/* Returns the number of rows in the run. */
static CH_WAITS size_t check_run(struct tab_snapshot_read read)
{
    struct shown got = { { base_bytes("\1\2", roll(3)), roll(3), roll(3), roll(2), roll(20) } };
    struct base_buf key = { 0 };
    struct tab_run run;
    struct tab_count count;
    if (!tab_snapshot_run(client, &read, &got.as, cell_in(cell, 60 * CH_S), &arena, &run))
        return 0;
    cr_assert((!read.rows_max || run.count <= read.rows_max) &&
              (!got.as.skipped_max || run.skipped <= got.as.skipped_max));
    for (struct base_run_row row = { 0 }; run.rows.len;) {
        cr_assert(base_run_take(&run.rows, &row) && row.shared <= key.len);
        key.len = row.shared;
        base_buf_put_bytes(&key, row.rest);
        show_cell(&got, base_buf_bytes(&key), row.value, row.timestamp_us);
    }
    base_buf_free(&key);
    read.rows_max = 0;
    read.end = run.next.len ? run.next : read.end;
    cr_assert_eq(compare_plain(read, got), run.count);
    OK(tab_snapshot_count(client, &read, got.as.value_min, cell_in(cell, 60 * CH_S), &arena,
                          &count));
    cr_assert_eq(count.cells, run.count);
    return run.count;
}

static CH_WAITS void read_alike_rows(void)
{
    size_t in_runs = 0;
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'f','update':{'gcRule':{}}}]}");
    for (int round = 0; round < 300; round++) {
        for (int i = 0; i < 8; i++)
            change_at_random();
        if (!roll(30))
            ask_server(0, ADMIN(DROP_ROW_RANGE),
                       base_arena_printf(&arena, "{'name':'" CELL_TABLE "','rowKeyPrefix':'%s'}",
                                         random_key(1 + roll(2))));
        const Google__Bigtable__V2__ReadRowsRequest *ends = request_of(
            DATA(READ_ROWS), base_arena_printf(&arena, "{'rows':{'rowKeys':['%s','%s']}}",
                                               random_key(roll(4)), random_key(roll(4))));
        struct tab_snapshot_read read = { BASE_BYTES_LIT(CELL_TABLE), (1 + roll(12)) * 1000LL,
                                          .start = ch_bytes_of(ends->rows->row_keys[0]),
                                          .end = ch_bytes_of(ends->rows->row_keys[1]) };
        struct shown got = { 0 };
        read.bulk = roll(2);
        read.end.len *= base_bytes_cmp(read.start, read.end) < 0;
        read.rows_max = roll(2) ? (size_t)roll(50) : 0;
        read.bytes = roll(2) ? (size_t)roll(3000) : 0;
        OK(tab_snapshot_rows(client, &read, cell_in(cell, 60 * CH_S), show_as_run, &got));
        compare_plain(read, got);
        in_runs += check_run(read);
    }
    cr_assert_gt(in_runs, 1000);
}

Test(tablet_pages, pages_counts_and_runs_agree_with_read_rows_among_all_kinds_of_deletions)
{
    for (uint64_t seed = 1; seed <= 2; seed++)
        story_run(read_alike_rows, seed, FLAGS("--memtable-bytes=32KiB"), NULL);
}

static CH_WAITS void read_from_owners(void)
{
    const struct tab_snapshot_read read = { BASE_BYTES_LIT(CELL_TABLE), (TIMES + 1) * 1000LL };
    const char *batch =
        "{'tableName':'" CELL_TABLE "','entries':[{'rowKey':'MA==','mutations':[{'deleteFromRow':{}"
        "}]},{'rowKey':'OQ==','mutations':[{'deleteFromRow':{}}]}]}";
    OK(split_at(KEYS / 2));
    OK(move_to(0, 0));
    OK(move_to(KEYS / 2, 1));
    fill();
    uint64_t passed = counted("strata_tablet_requests_passed_on_total");
    uint64_t cursors = counted("strata_tablet_reads_total");
    struct tab_snapshot_read all = { read.table, read.before_us, keys, KEYS };
    struct base_buf wanted = { 0 };
    for (int row = 0; row < KEYS; row++)
        show_model(&wanted, row, read.before_us);
    compare(&all, &wanted);
    cr_assert_lt(counted("strata_tablet_reads_total") - cursors, KEYS / 10);
    check_range(read, 0, KEYS);
    check_count(read, 0, KEYS);
    OK(tab_mutate_rows(client, request_of(DATA(MUTATE_ROWS), batch), cell_in(cell, CH_S)));
    cr_assert_eq(counted("strata_tablet_requests_passed_on_total"), passed);
}

Test(tablet_pages, nothing_is_forwarded_and_dense_keys_share_a_cursor)
{
    story_run(read_from_owners, 1, NULL, NULL);
}

static bool add_bytes(void *sum, const struct tab_row *row)
{
    *(size_t *)sum += row->cells[0].value.len;
    return true;
}

static CH_WAITS void read_around_a_large_row(void)
{
    const size_t large = (size_t)9 << 20;
    const struct base_bytes three[] = { BASE_BYTES_LIT("a"), BASE_BYTES_LIT("b"),
                                        BASE_BYTES_LIT("c") };
    struct tab_snapshot_read read = { BASE_BYTES_LIT(CELL_TABLE), 2000, three };
    size_t sum = 0;
    for (size_t i = 0; i < 3; i++) {
        size_t len = i == 1 ? large : i + 1;
        OK(cell_set(client, (const char *)three[i].data, "", 1000,
                    base_bytes(base_arena_calloc(&arena, 1, len), len), cell_in(cell, 20 * CH_S)));
    }
    for (size_t i = 1; i <= 3; i++) {
        read.reversed = i == 2;
        read.key_count = i == 3 ? 3 : 0;
        OK(tab_snapshot_rows(client, &read, cell_in(cell, 20 * CH_S), add_bytes, &sum));
        cr_assert_eq(sum, i * (large + 4));
        cr_assert_eq(probes("tablet page not served"), i);
    }
    read.table = BASE_BYTES_LIT(CELL_TABLE "x");
    cr_assert_eq(base_status_drop(
                     tab_snapshot_rows(client, &read, cell_in(cell, 20 * CH_S), add_bytes, &sum)),
                 BASE_NOT_FOUND);
}

Test(tablet_pages, large_rows_and_errors_come_by_read_rows)
{
    story_run(read_around_a_large_row, 1, NULL, NULL);
}

static CH_WAITS void read_with_little_memory(void)
{
    enum { LARGE = 1 << 20 };
    const struct base_bytes two[] = { BASE_BYTES_LIT("a"), BASE_BYTES_LIT("b") };
    OK(cell_set(client, "a", "", 1000, BASE_BYTES_LIT("x"), cell_in(cell, 20 * CH_S)));
    OK(cell_set(client, "b", "", 1000, base_bytes(base_arena_calloc(&arena, 1, LARGE), LARGE),
                cell_in(cell, 20 * CH_S)));
    for (size_t keys = 0; keys <= 2; keys++) { /* all rows, the small one, and both */
        struct tab_snapshot_read read = {
            .table = BASE_BYTES_LIT(CELL_TABLE), .before_us = 2000, .keys = two, .key_count = keys
        };
        size_t sum = 0;
        OK(tab_snapshot_rows(client, &read, cell_in(cell, 20 * CH_S), add_bytes, &sum));
        cr_assert_eq(sum, keys == 1 ? 1 : 1 + LARGE);
        sum = 0;
        read.small_bytes = LARGE / 2;
        enum base_code code = base_status_drop(
            tab_snapshot_rows(client, &read, cell_in(cell, 20 * CH_S), add_bytes, &sum));
        cr_assert_eq(code, keys == 1 ? BASE_OK : BASE_RESOURCE_EXHAUSTED);
        cr_assert_eq(sum, keys == 1);
    }
}

/* A caller that has reserved little memory gets no large page, also not by ReadRows. */
Test(tablet_pages, a_small_read_brings_no_large_page)
{
    story_run(read_with_little_memory, 1, NULL, NULL);
}

Test(tablet_pages, a_cut_cell_is_malformed)
{
    struct base_buf rows = { 0 };
    tab_packed_put(&rows, BASE_BYTES_LIT("row"),
                   &(struct tab_cell){ .value = BASE_BYTES_LIT("v") });
    for (size_t len = 1; len <= rows.len; len++)
        cr_assert_eq(tab_packed_is_well_formed(base_bytes(rows.data, len)), len == rows.len);
    base_buf_free(&rows);
}
