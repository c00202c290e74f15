/* Compactions write bytes only where that frees enough, and garbage still leaves the disks without
 * further writes. Long times pass by jumps of the server's clock. */
#include "engine/compaction.h"
#include "metadata/metadata_key.h"
#include "model/ask.h"
#include "placing/story.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define AGE(seconds) "{'maxAge':'" #seconds "s'}"
#define VERSIONS(count) "{'maxNumVersions':" #count "}"
#define BOTH(a, b) "{'intersection':{'rules':[" a "," b "]}}"
#define EITHER(a, b) "{'union':{'rules':[" a "," b "]}}"
/* Runs the body for two sizes of `n`. Its bounds hold for both, so nothing grows faster. */
#define AT_TWO_SIZES(name)           \
    static CH_WAITS void name(void); \
    Test(tablet_tidy, name)          \
    {                                \
        run(name, SMALL);            \
        run(name, 10 * SMALL);       \
    }                                \
    static CH_WAITS void name(void)
#define AT_ONE_SIZE(name)            \
    static CH_WAITS void name(void); \
    Test(tablet_tidy, name)          \
    {                                \
        run(name, SMALL);            \
    }                                \
    static CH_WAITS void name(void)

enum { SMALL = 40, VALUE = 8000, HOUR = 3600, DAY = 24 * HOUR };

static int n;
static int64_t jumped_s;
static uint64_t rewritten_before;

static void run(void (*story)(void), int rows)
{
    n = rows;
    jumped_s = 0;
    rewritten_before = 0;
    story_run_on(1, story, 7, FLAGS("--compactor-bytes=1"), NULL);
}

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

static CH_WAITS void set_rule(const char *rule)
{
    modify("f", TEXT("'update':{'gcRule':%s}", rule));
}

/* Family f gets the rule, and p keeps its cells for ever. */
static CH_WAITS void begin(const char *rule)
{
    set_rule(rule);
    modify("p", "'create':{}");
}

/* The cells' timestamp is `in_s` from now. */
static CH_WAITS void put(int from, int to, const char *family, int64_t in_s, size_t bytes)
{
    Google__Bigtable__V2__MutateRowRequest *request = ask_parse(
        "MutateRow",
        TEXT("{'tableName':'" CELL_TABLE "','mutations':[{'setCell':{'familyName':'%s'}}]}",
             family),
        &arena);
    uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, bytes / 8);
    request->mutations[0]->set_cell->value = ch_data_of(base_bytes(value, bytes));
    request->mutations[0]->set_cell->timestamp_micros =
        (ch_wall_us(env) / 1000000 + jumped_s + in_s) * 1000000;
    for (int row = from; row < to; row++) {
        void *reply;
        for (size_t i = 0; i < bytes / 8; i++)
            value[i] = ch_random(env); /* not to be compressed */
        request->row_key = ch_data_str(key_of(row));
        OK(cell_call(cell, 0, DATA(MUTATE_ROW), request, cell_in(cell, 60 * CH_S), &arena, &reply));
    }
}

static CH_WAITS void mutate(int row, const char *mutation)
{
    must("MutateRow",
         TEXT("{'tableName':'" CELL_TABLE "','rowKey':<%04d>,'mutations':[{%s}]}", row, mutation));
}

static CH_WAITS void drop(const char *prefix)
{
    must("DropRowRange", TEXT("{'name':'" CELL_TABLE "','rowKeyPrefix':<%s>}", prefix));
}

static CH_WAITS const Strata__Tablet__V1__TabletMeta *tablet(void)
{
    return tablets_of(CELL_TABLE)->tablets[0];
}

/* The end of a bulk load would merge all files, so it comes before the flush. */
static CH_WAITS void flush(void)
{
    pass_time((TAB_INGEST_S + 1) * CH_S);
    ask_server(0, SERVER(CHECKPOINT),
               TEXT("{'table':'%llu'}", (unsigned long long)tablet()->table));
}

static CH_WAITS void later(int64_t seconds)
{
    enum { WORK_S = 5 };
    jumped_s += seconds - WORK_S;
    ch_sim_clock_jump(cell->servers[0].node, (seconds - WORK_S) * 1000000);
    pass_time(WORK_S * CH_S);
}

static CH_WAITS void idle(int times, int64_t seconds)
{
    while (times-- > 0)
        later(seconds);
}

/* Sizes are in percent of n values. */
static int percent(uint64_t bytes)
{
    return (int)(bytes * 100 / VALUE / (uint64_t)n);
}

static CH_WAITS int stored(void)
{
    const Strata__Tablet__V1__ListTabletsReply *all = tablets_of(CELL_TABLE);
    uint64_t bytes = 0;
    for (size_t t = 0; t < all->n_tablets; t++)
        for (size_t i = 0; i < all->tablets[t]->n_files; i++)
            bytes += all->tablets[t]->files[i]->length;
    return percent(bytes);
}

/* Since the last call. METADATA's compactions count too. */
static int rewritten(void)
{
    uint64_t before = rewritten_before;
    rewritten_before = counted("strata_tablet_rewritten_bytes_total");
    return percent(rewritten_before - before);
}

#define EXPECT(...) expect_at(__LINE__, (struct sizes){ __VA_ARGS__ })
struct sizes {
    int stored, rewritten;
};

static CH_WAITS void expect_at(int line, struct sizes want)
{
    enum { OVERHEAD = 5 };
    struct sizes got = { stored(), rewritten() };
    cr_assert(got.stored >= want.stored && got.stored <= want.stored + OVERHEAD &&
                  got.rewritten <= want.rewritten + OVERHEAD,
              "line %d, %d rows: %d %% stored, %d %% rewritten", line, n, got.stored,
              got.rewritten);
}

/* ---- garbage rules ---- */

AT_TWO_SIZES(expiry_times_as_timestamps_cost_one_rewrite_for_each_cohort)
{
    begin(AGE(1));
    put(0, n / 2, "f", HOUR, VALUE);
    put(n / 2, n, "f", 100 * DAY, VALUE);
    flush();
    idle(5, 600);
    EXPECT(.stored = 100);
    later(700);
    EXPECT(.stored = 50, .rewritten = 50);
    idle(3, 31 * DAY);
    EXPECT(.stored = 50);
    uint64_t read = counted("strata_tablet_bytes_compacted_total");
    later(8 * DAY);
    EXPECT(.stored = 0);
    cr_assert_lt(percent(counted("strata_tablet_bytes_compacted_total") - read), 5);
}

AT_TWO_SIZES(a_few_large_backdated_cells_go_when_they_expire)
{
    begin(AGE(86400));
    put(0, n, "f", 0, VALUE / 2);
    put(0, 2, "f", 100 - DAY, (size_t)n * VALUE / 4);
    flush();
    later(120);
    EXPECT(.stored = 50, .rewritten = 50);
}

AT_TWO_SIZES(a_small_expired_family_waits_for_a_day)
{
    begin(AGE(60));
    put(0, n, "p", 0, VALUE);
    put(0, n, "f", 0, VALUE / 10);
    flush();
    idle(5, HOUR);
    EXPECT(.stored = 110);
    later(DAY);
    EXPECT(.stored = 100, .rewritten = 100);
    idle(3, 31 * DAY);
    EXPECT(.stored = 100);
}

AT_ONE_SIZE(a_few_expired_cells_wait_for_a_month)
{
    begin(AGE(1));
    put(0, n, "f", 1000 * DAY, VALUE);
    put(0, n, "f", HOUR, VALUE / 10);
    flush();
    idle(2, 14 * DAY);
    EXPECT(.stored = 110);
    idle(3, 31 * DAY);
    EXPECT(.stored = 100, .rewritten = 100);
}

AT_TWO_SIZES(a_locality_group_is_merged_and_expires_alone)
{
    begin(AGE(3600));
    must("SetLocality", "{'table':'" CELL_TABLE "','family':'f','locality':'OWN_FILES'}");
    put(0, n, "p", 0, VALUE);
    for (int i = 0; i < 2; i++) {
        put(0, n, "f", i * 10, VALUE / 2);
        flush();
    }
    idle(3, 1500);
    EXPECT(.stored = 100, .rewritten = 100);
}

static CH_WAITS void put_four_versions(void)
{
    for (int version = 0; version < 4; version++)
        put(0, n, "f", version * 10, VALUE / 4);
    flush();
}

AT_TWO_SIZES(an_intersection_keeps_its_newest_versions_at_no_cost)
{
    begin(BOTH(AGE(3600), VERSIONS(2)));
    put_four_versions();
    idle(3, 1000);
    EXPECT(.stored = 100);
    later(1000);
    EXPECT(.stored = 50, .rewritten = 50);
    idle(3, 31 * DAY);
    EXPECT(.stored = 50);
}

AT_TWO_SIZES(only_a_tighter_rule_causes_a_rewrite)
{
    begin(AGE(600));
    put_four_versions();
    set_rule(VERSIONS(4));
    idle(2, 31 * DAY);
    EXPECT(.stored = 100);
    set_rule(EITHER(AGE(8640000), VERSIONS(1)));
    later(20);
    EXPECT(.stored = 25, .rewritten = 25);
    later(40 * DAY);
    EXPECT(.stored = 0);
}

AT_ONE_SIZE(surplus_versions_go_together_with_a_newer_deletion)
{
    begin(VERSIONS(4));
    put_four_versions();
    mutate(1, "'deleteFromColumn':{'familyName':'f','timeRange':{'endTimestampMicros':1000}}");
    flush();
    set_rule(VERSIONS(1));
    idle(4, 20);
    EXPECT(.stored = 25, .rewritten = 25);
}

/* The base may have older values of the same cells, so no rewrite without it frees them. */
AT_TWO_SIZES(pinned_garbage_waits_until_it_is_worth_a_merge_with_the_base)
{
    begin(AGE(3600));
    put(0, n, "p", 0, VALUE);
    put(0, 1, "f", -1000, 8);
    put(0, 1, "f", 1000 * DAY, 8);
    flush();
    put(0, n, "f", 0, VALUE / 10);
    flush();
    idle(5, HOUR);
    EXPECT(.stored = 110);
    later(DAY);
    EXPECT(.stored = 100, .rewritten = 100);
    put(0, n, "f", -HOUR - 10, VALUE / 10);
    flush();
    EXPECT(.stored = 100);
}

/* Each of n / 40 devices writes 40 cells in a cell's lifetime, into so many rows in turn. */
static CH_WAITS void write_series(int rows, int stored_max)
{
    for (int step = 0; step < 120; step++) {
        for (int row = step % rows; row < n / 40 * rows; row += rows)
            put(row, row + 1, "f", step % 2, VALUE);
        if (step % 2) {
            flush();
            later(2000);
            cr_assert_leq(stored(), stored_max);
            cr_assert_leq(tablet()->n_files, 9);
        }
    }
}

static CH_WAITS void expire_series(int rows)
{
    write_series(rows, 140);
    int merged = rewritten();
    cr_assert_leq(merged, 3 * 300, "%d %%", merged); /* three times what was written */
    idle(10, 4000);
    EXPECT(.stored = 0, .rewritten = 0);
    cr_assert_geq(counted("strata_tablet_files_expired_total"), 9);
}

AT_TWO_SIZES(a_time_series_in_wide_rows_expires_file_by_file)
{
    begin(AGE(40000));
    expire_series(1);
}

AT_TWO_SIZES(a_time_series_in_rows_of_one_version_expires_file_by_file)
{
    begin(EITHER(AGE(40000), VERSIONS(1)));
    expire_series(120);
}

AT_ONE_SIZE(overwritten_rows_are_not_left_to_expire)
{
    begin(EITHER(AGE(40000), VERSIONS(1)));
    write_series(16, 60);
}

/* Each batch writes every row, as a bulk load does, but few of the cells. */
AT_ONE_SIZE(batches_of_appends_to_wide_rows_do_not_merge_the_tablet_each_time)
{
    enum { BATCHES = 40, DEVICES = 200 };
    begin(AGE(864000));
    n = BATCHES * DEVICES / 10;
    for (int batch = 0; batch < BATCHES; batch++) {
        put(0, DEVICES, "f", 0, VALUE / 10);
        flush();
    }
    EXPECT(.stored = 100, .rewritten = 500);
}

/* The guess that its cells have expired is wrong, but the new file has a record. */
AT_ONE_SIZE(a_file_without_a_record_is_rewritten_once)
{
    begin(AGE(1));
    put(0, n, "f", 100 * DAY, VALUE);
    flush();
    cr_assert_eq(cell_make_files_old(cell, CELL_TABLE), 1);
    cr_assert_eq(tablet()->files[0]->n_contents, 0);
    idle(30, 20);
    EXPECT(.stored = 100, .rewritten = 100);
    idle(5, 2 * DAY);
    EXPECT(.stored = 100, .rewritten = 0);
    cr_assert_eq(tablet()->files[0]->contents[0]->cells, SMALL);
}

static CH_WAITS void expect_since(int64_t time_us, size_t cells, uint64_t files)
{
    uint64_t before = counted("strata_tablet_files_read_total");
    const Google__Bigtable__V2__ReadRowsResponse *reply =
        must("ReadRows", TEXT("{'tableName':'" CELL_TABLE "','filter':{'timestampRangeFilter':"
                              "{'startTimestampMicros':'%lld'}}}",
                              (long long)time_us))
            .replies[0];
    cr_assert_eq(reply ? reply->n_chunks : 0, cells);
    cr_assert_eq(counted("strata_tablet_files_read_total") - before, files);
}

AT_ONE_SIZE(a_read_of_recent_cells_skips_older_files_without_deletions)
{
    begin(VERSIONS(9));
    for (int row = 0; row < n; row++)
        mutate(row, "'setCell':{'familyName':'f','timestampMicros':1000}");
    put(0, n, "p", -ch_wall_us(env) / 1000000, VALUE);
    flush();
    for (int row = 0; row < n; row++)
        mutate(row, "'setCell':{'familyName':'f','timestampMicros':2000}");
    flush();
    mutate(0, "'deleteFromColumn':{'familyName':'f'}");
    mutate(0, "'setCell':{'familyName':'f'}");
    flush();
    expect_since(1000, 2 * SMALL - 2, 3);
    expect_since(2000, SMALL - 1, 2);
    expect_since(3000, 0, 1);
}

/* ---- tokens and changes ---- */

static CH_WAITS void add_with_token(int64_t timestamp_us)
{
    must("MutateRow",
         TEXT("{'tableName':'" CELL_TABLE "','rowKey':<0001>,'idempotency':{'token':<12345678>},"
              "'mutations':[{'addToCell':{'familyName':'s','columnQualifier':{'rawValue':<q>},"
              "'timestamp':{'rawTimestampMicros':'%lld'},'input':{'intValue':1}}}]}",
              (long long)timestamp_us));
    flush();
}

AT_TWO_SIZES(a_token_keeps_its_file_and_expires_without_the_base)
{
    begin(AGE(60));
    modify("s", "'create':{'gcRule':" AGE(
                    60) ",'valueType':{'aggregateType':{'inputType':{'int64Type':{}},'sum':{}}}}");
    put(0, n, "p", 0, VALUE);
    flush();
    add_with_token(ch_wall_us(env) / 1000 * 1000);
    later(1100);
    cr_assert_eq(tablet()->n_files, 2);
    later(200);
    cr_assert_eq(tablet()->n_files, 1);
    EXPECT(.stored = 100);
}

AT_TWO_SIZES(changes_expire_without_the_base)
{
    begin(AGE(60));
    must("UpdateTable",
         "{'table':{'name':'" CELL_TABLE
         "','changeStreamConfig':{'retentionPeriod':'86400s'}},'updateMask':'changeStreamConfig'}");
    put(0, n, "p", 0, VALUE);
    flush();
    later(DAY);
    EXPECT(.stored = 200);
    later(2 * HOUR);
    EXPECT(.stored = 100);
}

AT_ONE_SIZE(full_disks_get_back_a_small_expired_part)
{
    begin(AGE(3600));
    put(0, n / 5, "f", 0, VALUE);
    put(n / 5, n, "f", 100 * DAY, VALUE);
    flush();
    later(2 * HOUR);
    EXPECT(.stored = 100);
    blk_double_faults(&(struct blk_double_faults){ .full = "no space" });
    /* A server learns of full disks from a write, unless it has asked in the last three seconds. */
    pass_time(3 * CH_S);
    cr_assert_eq(
        base_status_drop(cell_set(client, "row", "q", 1000, BASE_BYTES_EMPTY, cell_in(cell, CH_S))),
        BASE_RESOURCE_EXHAUSTED);
    idle(4, 100);
    EXPECT(.stored = 80, .rewritten = 80);
}

/* ---- deletions ---- */

AT_ONE_SIZE(a_deletion_outlives_the_expired_cells_of_its_file)
{
    begin(AGE(60));
    put(0, n, "f", 100 * DAY, VALUE);
    flush();
    for (int row = 0; row < n / 10; row++)
        mutate(row, "'deleteFromFamily':{'familyName':'f'}");
    put(0, n, "f", 0, VALUE / 5);
    flush();
    idle(3, HOUR);
    EXPECT(.stored = 100);
    cr_assert_eq(row_count(60 * CH_S), SMALL * 9 / 10);
    later(21 * HOUR + 10);
    EXPECT(.stored = 90, .rewritten = 90);
}

AT_ONE_SIZE(rewrites_of_single_files_do_not_put_off_a_deletion)
{
    begin(AGE(43200));
    put(0, n, "p", 0, VALUE);
    put(0, n, "f", 0, VALUE);
    flush();
    for (int row = 0; row < n / 10; row++)
        mutate(row, "'deleteFromRow':{}");
    put(0, n, "f", HOUR, VALUE / 10);
    flush();
    later(12 * HOUR + 60);
    later(HOUR);
    EXPECT(.stored = 100, .rewritten = 100);
    later(11 * HOUR);
    EXPECT(.stored = 90, .rewritten = 90);
}

AT_TWO_SIZES(one_deleted_row_is_worth_a_merge_only_if_it_is_large)
{
    begin(VERSIONS(1));
    put(0, n + 1, "p", 0, VALUE / 4);
    put(7, 8, "f", 0, (size_t)n * VALUE);
    flush();
    mutate(20, "'deleteFromRow':{}");
    flush();
    later(100);
    EXPECT(.stored = 125);
    mutate(7, "'deleteFromRow':{}");
    flush();
    later(100);
    EXPECT(.stored = 24, .rewritten = 25);
}

AT_TWO_SIZES(dropped_data_is_rewritten_by_its_share)
{
    begin(VERSIONS(1));
    put(0, n / 2, "p", 0, VALUE);
    put(1000, 1000 + n / 2, "p", 0, VALUE);
    put(0, 1, "f", 0, 8);
    flush();
    drop("9");
    flush();
    cr_assert_eq(tablet()->n_ranges, 0);
    drop("05");
    modify("f", "'drop':true");
    flush();
    idle(2, HOUR);
    EXPECT(.stored = 100);
    later(DAY);
    EXPECT(.stored = 100, .rewritten = 100);
    cr_assert(tablet()->n_ranges == 0 && tablet()->files[0]->n_families == 1);
    drop("1");
    later(20);
    EXPECT(.stored = 50, .rewritten = 50);
}

AT_ONE_SIZE(drops_wait_for_a_slow_compaction_and_spare_other_files)
{
    begin(VERSIONS(1));
    put(1000, 1000 + n, "p", 0, VALUE);
    flush();
    put(0, 300, "p", 0, 8);
    flush();
    slow_appends("/tablet/sst/", 2 * CH_S);
    for (int row = 0; row < 300; row++)
        drop(key_of(row));
    cr_assert_eq(row_count(60 * CH_S), SMALL);
    EXPECT(.stored = 100, .rewritten = 5);
}

/* No compaction can apply these ranges. */
static CH_WAITS void drop_in_damaged_file(int ranges)
{
    begin(VERSIONS(1));
    put(0, 20 * n, "p", 0, VALUE);
    flush();
    const Strata__Tablet__V1__SstableMeta *file = tablet()->files[0];
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)), VALUE / 2);
    for (int i = 0; i < ranges; i++)
        drop(TEXT("0100-%d", i));
}

AT_ONE_SIZE(ranges_in_a_damaged_file_do_not_stop_other_merges)
{
    drop_in_damaged_file(TAB_RANGES_MAX / 2);
    for (int row = 1000; row < 1000 + 2 * TAB_PICK_FILES_MAX; row++) {
        put(row, row + 1, "p", 0, 8);
        flush();
    }
    cr_assert_leq(tablet()->n_files, TAB_PICK_FILES_MAX + 1);
}

AT_ONE_SIZE(a_drop_does_not_wait_for_the_compaction_of_a_damaged_file)
{
    drop_in_damaged_file(TAB_RANGES_MAX - 1);
    struct answer answer =
        ask(cell, 0, "DropRowRange", "{'name':'" CELL_TABLE "','rowKeyPrefix':<02>}", &arena);
    cr_assert_eq(answer.code, BASE_DATA_LOSS, "%s", answer.error);
}

/* ---- splits and merges ---- */

AT_TWO_SIZES(halves_are_rewritten_once_and_keep_their_records_in_a_merge)
{
    begin(AGE(1));
    put(0, n / 2, "f", 10 * DAY, VALUE);
    put(n / 2, n, "f", 20 * DAY, VALUE);
    OK(split_at(n / 2));
    idle(4, 2 * DAY);
    EXPECT(.stored = 100, .rewritten = 100);
    OK(merge_at(0));
    idle(2, 7 * DAY);
    EXPECT(.stored = 0, .rewritten = 0);
}
