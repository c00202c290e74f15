/* Compactions spare readers. What was cached before a merge is cached during and after it, and
 * nothing else is. The rate of a merge rises with the backlog of writers, and falls with the
 * client load if nobody awaits the merge. */
#include "chassis/usage.h"
#include "placing/story.h"

#define OTHER_TABLE CELL_INSTANCE "/tables/other"
#define FETCHES "strata_tablet_block_fetches_total"
#define WARMED "strata_tablet_warming_fetches_total"

enum { LIVE_ROWS = 2000, VALUE_BYTES = 1000 };

/* Half of a value is random, so that blocks are compressed. */
static CH_WAITS void write_value(const char *table, int row, size_t bytes)
{
    Google__Bigtable__V2__MutateRowRequest *request =
        request_of(DATA(MUTATE_ROW), "{'mutations':[{'setCell':{'familyName':'f'}}]}");
    uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, bytes / 8);
    for (size_t i = 0; i < bytes / 16; i++)
        value[i] = ch_random(env);
    request->table_name = ch_data_str(table);
    request->row_key = ch_data_str(key_of(row));
    request->mutations[0]->set_cell->value = ch_data_of(base_bytes(value, bytes));
    OK(tab_mutate_row(client, request, cell_in(cell, 60 * CH_S)));
}

/* Writes one file. */
static CH_WAITS void write_every(const char *table, int step)
{
    for (int row = 0; row < LIVE_ROWS; row += step)
        write_value(table, row, VALUE_BYTES);
    ask_server(0, SERVER(CHECKPOINT),
               base_arena_printf(&arena, "{'table':'%llu'}",
                                 (unsigned long long)tablets_of(table)->tablets[0]->table));
}

/* Returns the number of fetches. */
static CH_WAITS uint64_t read_every(const char *table, int first, int step)
{
    Google__Bigtable__V2__ReadRowsRequest *request =
        request_of(DATA(READ_ROWS), "{'rows':{'rowKeys':['AA==']}}");
    uint64_t before = counted(FETCHES);
    request->table_name = ch_data_str(table);
    for (int row = first; row < LIVE_ROWS; row += step) {
        struct tab_row *rows;
        size_t count;
        request->rows->row_keys[0] = ch_data_str(key_of(row));
        OK(tab_read_all(client, request, cell_in(cell, 60 * CH_S), &arena, &rows, &count));
        cr_assert_eq(count, 1);
    }
    return counted(FETCHES) - before;
}

static CH_WAITS uint64_t scan(void)
{
    uint64_t before = counted(FETCHES);
    cr_assert_eq(row_count(60 * CH_S), LIVE_ROWS);
    return counted(FETCHES) - before;
}

/* A change of locality makes the server merge all files of the table. */
static bool own_files;
static CH_WAITS void ask_for_merge(void)
{
    own_files = !own_files;
    ask_server(0, MASTER(SET_LOCALITY),
               own_files ? "{'table':'" CELL_TABLE "','family':'f','locality':'OWN_FILES'}"
                         : "{'table':'" CELL_TABLE "','family':'f'}");
}

static CH_WAITS bool is_merged(void)
{
    return (tablets_of(CELL_TABLE)->tablets[0]->files[0]->group != 0) == own_files;
}

static CH_WAITS void merge(void)
{
    ask_for_merge();
    pass_time(30 * CH_S);
    cr_assert(is_merged());
}

static CH_WAITS void begin_warming(void)
{
    ask_for_merge();
    for (int ms = 0; counted(WARMED) == 0; ms++) {
        cr_assert_lt(ms, 30000);
        pass_time(CH_MS);
    }
}

static CH_WAITS void make_other(void)
{
    OK(tab_ensure_table(client, CELL_INSTANCE, "other", &(struct tab_family_def){ "f" }, 1,
                        cell_in(cell, 60 * CH_S)));
    write_every(OTHER_TABLE, 1);
}

#define STORY(name, ...)                                    \
    static CH_WAITS void name(void);                        \
    Test(tablet_pace, name)                                 \
    {                                                       \
        story_run_on(1, name, 7, FLAGS(__VA_ARGS__), NULL); \
    }                                                       \
    static CH_WAITS void name(void)

/* ---- the cache ---- */

STORY(readers_of_a_full_cache_miss_nothing, "--block-cache-bytes=384KiB", "--compactor-bytes=1")
{
    make_other();
    write_every(CELL_TABLE, 1);
    write_every(CELL_TABLE, 70);
    read_every(CELL_TABLE, 3, 13);
    cr_assert_gt(read_every(OTHER_TABLE, 0, 200), 0);
    cr_assert_gt(read_every(CELL_TABLE, 0, 50), 0);
    begin_warming();
    while (!is_merged())
        cr_assert_eq(read_every(CELL_TABLE, 0, 50), 0);
    cr_assert_eq(read_every(CELL_TABLE, 0, 50), 0);
    merge();
    merge();
    cr_assert_eq(read_every(CELL_TABLE, 0, 50), 0);
    cr_assert_eq(read_every(OTHER_TABLE, 0, 200), 0);
}

STORY(only_what_was_read_is_fetched, "--block-cache-bytes=16MiB")
{
    write_every(CELL_TABLE, 1);
    merge();
    cr_assert_eq(counted(WARMED), 0);
    write_every(CELL_TABLE, 250); /* one block, which spans the table */
    read_every(CELL_TABLE, 1000, LIVE_ROWS);
    merge();
    cr_assert_eq(read_every(CELL_TABLE, 1000, LIVE_ROWS), 0);
    cr_assert_eq(read_every(CELL_TABLE, 250, 500), 4);
}

STORY(only_the_large_values_that_were_read_are_fetched, "--block-cache-bytes=16MiB")
{
    for (int row = 50; row < LIVE_ROWS; row += 50)
        write_value(CELL_TABLE, row, 100 << 10);
    write_every(CELL_TABLE, LIVE_ROWS);
    read_every(CELL_TABLE, 200, 400);
    merge();
    cr_assert_eq(counted(WARMED), 5);
    cr_assert_eq(read_every(CELL_TABLE, 200, 400), 0);
}

STORY(a_scanned_table_stays_cached, "--block-cache-bytes=2MiB")
{
    write_every(CELL_TABLE, 1);
    cr_assert_gt(scan(), 0);
    write_every(CELL_TABLE, 30);
    merge();
    cr_assert_eq(scan(), 0);
}

STORY(blocks_keep_their_place_in_the_order_of_eviction, "--block-cache-bytes=384KiB")
{
    make_other();
    write_every(CELL_TABLE, 1);
    read_every(CELL_TABLE, 0, 40);
    scan();
    read_every(OTHER_TABLE, 0, 200);
    read_every(CELL_TABLE, 20, 400);
    merge();
    read_every(OTHER_TABLE, 25, 50); /* which evicts more than half of the cache */
    cr_assert_eq(read_every(OTHER_TABLE, 0, 200), 0);
    cr_assert_eq(read_every(CELL_TABLE, 20, 400), 0);
}

/* The rows that were read lie in 12 blocks before the merge, and in 100 after it. */
STORY(blocks_that_do_not_fit_evict_no_hot_ones, "--block-cache-bytes=640KiB")
{
    make_other();
    for (int row = 0; row < LIVE_ROWS; row++)
        if (row % 20)
            write_value(CELL_TABLE, row, VALUE_BYTES);
    write_every(CELL_TABLE, LIVE_ROWS);
    write_every(CELL_TABLE, 20);
    read_every(OTHER_TABLE, 0, 25);
    read_every(CELL_TABLE, 0, 20);
    merge();
    cr_assert_eq(read_every(CELL_TABLE, LIVE_ROWS - 100, 20), 0); /* these were read last */
    cr_assert_eq(read_every(OTHER_TABLE, 0, 25), 0);
}

static CH_WAITS void warm_with(struct blk_double_faults faults)
{
    write_every(CELL_TABLE, 1);
    read_every(CELL_TABLE, 0, 100);
    begin_warming();
    blk_double_faults(&faults);
}

STORY(failed_warming_fails_no_merge, NULL)
{
    warm_with((struct blk_double_faults){ .refused = "read", .refused_below = "" });
    pass_time(CH_S / 2);
    blk_double_faults(&(struct blk_double_faults){ 0 });
    cr_assert(is_merged());
    cr_assert_gt(read_every(CELL_TABLE, 0, 100), 0);
}

/* One fetch takes an hour. */
static CH_WAITS void stall_warming(void)
{
    warm_with((struct blk_double_faults){ 3600 * CH_S, 3600 * CH_S });
    pass_time(50 * CH_MS);
    blk_double_faults(&(struct blk_double_faults){ 0 });
    pass_time(CH_S);
    cr_assert(!is_merged());
}

STORY(slow_warming_is_given_up, NULL)
{
    stall_warming();
    pass_time(10 * CH_S);
    cr_assert(is_merged());
}

STORY(a_split_does_not_wait_for_warming, NULL)
{
    stall_warming();
    ch_time begun = ch_now(env);
    OK(split_at(LIVE_ROWS / 2));
    cr_assert_lt(ch_now(env) - begun, CH_S);
}

/* ---- the rate ---- */

struct beside {
    const char *table; /* It gets so many further files, and with `grows` a write each second. */
    int files;
    bool grows;
    bool is_busy; /* A project's client reads all the time. */
};

static CH_WAITS void read_for_a_second(bool is_busy)
{
    ch_time until = ch_in(env, CH_S);
    ch_work_for_tenant(base_bytes_str(is_busy ? "p/i" : ""));
    do
        read_every(CELL_TABLE, 0, LIVE_ROWS);
    while (is_busy && ch_now(env) < until);
    ch_account_enter(NULL);
    pass_time(until - ch_now(env));
}

/* The simulated seconds of a merge under load. */
static CH_WAITS int merge_seconds(struct beside beside)
{
    int seconds = 0;
    pass_time(60 * CH_S);
    ask_for_merge();
    while (!ch_gauge(cell->compactor.env, "strata_compactor_jobs", "", "")->value)
        pass_time(CH_MS);
    for (; !is_merged(); seconds++) {
        cr_assert_lt(seconds, 1000, "the merge does not end");
        for (int i = 0; seconds == 2 && i < beside.files; i++)
            write_every(beside.table, LIVE_ROWS);
        if (beside.grows)
            write_value(beside.table, 1, 80 << 10);
        read_for_a_second(beside.is_busy);
    }
    return seconds;
}

/* Writes a file of 4 MiB. */
static CH_WAITS void write_large_file(void)
{
    for (int row = 1; row <= 64; row++)
        write_value(CELL_TABLE, row, 64 << 10);
    write_every(CELL_TABLE, LIVE_ROWS);
}

STORY(the_rate_follows_the_backlog, "--compaction-bytes-per-second=64KiB", "--compactions=1")
{
    make_other();
    write_large_file();
    int alone = merge_seconds((struct beside){ 0 });
    int some = merge_seconds((struct beside){ CELL_TABLE, .files = 6, .grows = true });
    int many = merge_seconds((struct beside){ CELL_TABLE, .files = 9, .grows = true });
    int others = merge_seconds((struct beside){ OTHER_TABLE, .files = 7, .grows = true });
    cr_assert(alone >= 60 && alone <= 70, "%d", alone);
    cr_assert(some < alone * 2 / 3 && many < some / 2, "%d, %d", some, many);
    cr_assert_lt(others, alone / 2);
}

/* The files that a load has left are no reason to hurry, once nobody writes. */
STORY(a_merge_that_nobody_awaits_yields_and_ends, "--compaction-bytes-per-second=256KiB")
{
    write_large_file();
    int alone = merge_seconds((struct beside){ 0 });
    int busy = merge_seconds((struct beside){ CELL_TABLE, .files = 9, .is_busy = true });
    int growing = merge_seconds((struct beside){ CELL_TABLE, .grows = true, .is_busy = true });
    cr_assert(busy > 2 * alone && busy < 5 * alone, "%d, %d", alone, busy);
    cr_assert_lt(growing, alone * 3 / 2);
}
