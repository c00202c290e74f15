/* A tablet's files: compactors merge them, and their failure costs nothing but time. Locality
 * groups spare reads, and change no answer. Amplification and memory stay within their bounds. */
#include <stdlib.h>

#include "placing/story.h"

enum { LIVE_ROWS = 1000, VALUE_BYTES = 4000, LIVE_BYTES = LIVE_ROWS * VALUE_BYTES };

static uint32_t sums[LIVE_ROWS]; /* of each row's value in family f */

static CH_WAITS void write_large(uint64_t row)
{
    uint64_t value[VALUE_BYTES / 8];
    for (size_t i = 0; i < VALUE_BYTES / 8; i++)
        value[i] = ch_random(env);
    sums[row] = base_crc32c(0, value, sizeof(value));
    OK(cell_set(client, key_of((int)row), "q", 1000, base_bytes(value, sizeof(value)),
                cell_in(cell, 60 * CH_S)));
}

static CH_WAITS void write_all(void)
{
    for (uint64_t i = 0; i < LIVE_ROWS; i++)
        write_large(i * 337 % LIVE_ROWS);
}

static CH_WAITS void check_all(void)
{
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, cell_in(cell, 60 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, LIVE_ROWS);
    for (size_t i = 0; i < count; i++)
        cr_assert_eq(base_crc32c(0, rows[i].cells[0].value.data, rows[i].cells[0].value.len),
                     sums[i]);
}

static CH_WAITS void settle(void)
{
    pass_time(300 * CH_S);
}

static uint64_t counter(const char *name, const char *labels)
{
    return ch_counter(cell->servers[0].env, name, labels, "")->value;
}

static CH_WAITS const Strata__Tablet__V1__TabletMeta *tablet(void)
{
    return tablets_of(CELL_TABLE)->tablets[0];
}

static CH_WAITS uint64_t file_bytes(void)
{
    const Strata__Tablet__V1__TabletMeta *meta = tablet();
    uint64_t bytes = 0;
    for (size_t i = 0; i < meta->n_files; i++)
        bytes += meta->files[i]->length - meta->files[i]->foreign_bytes;
    return bytes;
}

static void run(void (*story)(void), const char *flag)
{
    story_run_on(
        1, story, 7,
        FLAGS("--memtable-bytes=128KiB", "--compactor-bytes=1", "--block-cache-bytes=256KiB", flag),
        NULL);
}

static CH_WAITS void overwrite(void)
{
    for (int round = 0; round < 4; round++)
        write_all();
    for (uint64_t row = 0; row < LIVE_ROWS * 6 / 10; row++)
        write_large(row * 337 % LIVE_ROWS);
    cr_assert_leq(tablet()->n_files, 13);
    settle();
    check_all();
    cr_assert_gt(counter("strata_tablet_compactions_total", "by=\"compactor\""), 20);
    cr_assert_lt(file_bytes(), LIVE_BYTES * 14 / 10);
    cr_assert_lt(counter("strata_tablet_rewritten_bytes_total", ""),
                 4 * counter("strata_tablet_flushed_bytes_total", ""));
}

Test(tablet_files, compactors_keep_amplification_in_bounds)
{
    run(overwrite, NULL);
}

static CH_WAITS void sleeper(void)
{
    struct ch_gauge *jobs = ch_gauge(cell->compactor.env, "strata_compactor_jobs", "", "");
    write_all();
    settle();
    size_t others = blk_double_names("/tablet/sst/") - tablet()->n_files;
    while (!jobs->value)
        write_large(ch_random_below(env, LIVE_ROWS));
    ch_sim_pause(cell->compactor.node, true);
    write_all();
    settle();
    cr_assert_leq(tablet()->n_files, 6, "the tabletserver has not done the work itself");
    ch_sim_pause(cell->compactor.node, false);
    settle();
    check_all();
    cr_assert_leq(blk_double_names("/tablet/sst/") - tablet()->n_files, others + 1);
}

Test(tablet_files, a_compactor_that_sleeps_and_wakes_harms_nothing)
{
    run(sleeper, NULL);
}

static CH_WAITS void split_in_between(void)
{
    write_all();
    write_all();
    ch_time begun = ch_now(env);
    Strata__Tablet__V1__SplitTabletReply *split =
        ask_server(0, MASTER(SPLIT_TABLET), "{'table':'" CELL_TABLE "'}");
    cr_assert_lt(ch_now(env) - begun, 5 * CH_S);
    cr_assert(abs(atoi(base_bytes_cstr(&arena, ch_bytes_of(split->row))) - LIVE_ROWS / 2) <
              LIVE_ROWS / 20);
    check_all();
}

Test(tablet_files, a_split_finds_the_middle_and_waits_for_no_slow_compaction)
{
    run(split_in_between, "--compaction-bytes-per-second=10KiB");
}

static CH_WAITS void few_indexes(void)
{
    write_all();
    settle();
    check_all();
    uint64_t loads = counter("strata_tablet_index_loads_total", "");
    check_all();
    cr_assert_gt(counter("strata_tablet_index_loads_total", ""), loads);
}

Test(tablet_files, indexes_beyond_their_limit_are_dropped_and_come_back)
{
    run(few_indexes, "--index-cache-bytes=1KiB");
}

/* ---- the block cache ---- */

/* Returns the number of fetches. */
static CH_WAITS uint64_t read_every(int step)
{
    uint64_t before = counter("strata_tablet_block_fetches_total", "");
    for (int i = 0; i < LIVE_ROWS; i += step) {
        struct tab_row *row;
        OK(cell_read_row(client, key_of(i), cell_in(cell, 60 * CH_S), &arena, &row));
        cr_assert_eq(base_crc32c(0, row->cells[0].value.data, row->cells[0].value.len), sums[i]);
    }
    return counter("strata_tablet_block_fetches_total", "") - before;
}

static CH_WAITS void scan_between_reads(void)
{
    write_all();
    settle();
    cr_assert_gt(read_every(100), 0);
    check_all();
    cr_assert_eq(read_every(100), 0);
}

Test(tablet_files, a_long_scan_leaves_the_blocks_of_other_reads_in_the_cache)
{
    run(scan_between_reads, "--block-cache-bytes=1MiB");
}

static CH_WAITS void read_into_empty_cache(void)
{
    enum { BLOCKS = LIVE_ROWS / (8192 / VALUE_BYTES + 1) };
    write_all();
    settle();
    cr_assert_lt(read_every(1), BLOCKS * 2 / 3);
    cr_assert_eq(read_every(1), 0);
}

Test(tablet_files, a_cache_with_free_room_takes_several_blocks_from_a_fetch)
{
    run(read_into_empty_cache, "--block-cache-bytes=16MiB");
}

static bool count_row(void *count, const struct tab_row *row)
{
    return ++*(size_t *)count;
}

static CH_WAITS void scan_range(void)
{
    enum { ROWS = 30 };
    size_t count = 0;
    write_all();
    settle();
    read_every(10); /* which fills the cache */
    Google__Bigtable__V2__ReadRowsRequest *request = request_of(
        DATA(READ_ROWS), "{'tableName':'" CELL_TABLE
                         "','rows':{'rowRanges':[{'startKeyClosed':'AA==','endKeyOpen':'AA=='}]}}");
    request->rows->row_ranges[0]->start_key_closed = ch_data_str(key_of(100));
    request->rows->row_ranges[0]->end_key_open = ch_data_str(key_of(100 + ROWS));
    uint64_t files = tablet()->n_files, fetches = counter("strata_tablet_block_fetches_total", "");
    uint64_t bytes = counter("strata_tablet_file_bytes_read_total", "");
    OK(tab_read_rows(client, request, cell_in(cell, 60 * CH_S), count_row, &count));
    cr_assert_eq(count, ROWS);
    cr_assert_leq(counter("strata_tablet_block_fetches_total", "") - fetches, files);
    cr_assert_leq(counter("strata_tablet_file_bytes_read_total", "") - bytes,
                  (ROWS + 6 * files) * VALUE_BYTES);
}

Test(tablet_files, a_short_range_takes_one_fetch_of_its_own_blocks_from_each_file)
{
    run(scan_range, "--block-cache-bytes=1MiB");
}

/* ---- locality groups ---- */

static CH_WAITS void mutate(uint64_t row, const char *mutation)
{
    Google__Bigtable__V2__MutateRowRequest *request = request_of(
        DATA(MUTATE_ROW),
        base_arena_printf(&arena, "{'tableName':'" CELL_TABLE "','mutations':[%s]}", mutation));
    void *reply;
    request->row_key = ch_data_str(key_of((int)row));
    OK(cell_call(cell, 0, DATA(MUTATE_ROW), request, cell_in(cell, 60 * CH_S), &arena, &reply));
}

/* Reads the small family. Returns the bytes that were fetched for that. */
static CH_WAITS uint64_t scan_small(size_t rows)
{
    uint64_t before = blk_double_counts().read_bytes;
    size_t count = 0;
    OK(tab_read_rows(client,
                     request_of(DATA(READ_ROWS), "{'tableName':'" CELL_TABLE
                                                 "','filter':{'familyNameRegexFilter':'sm.*'}}"),
                     cell_in(cell, 60 * CH_S), count_row, &count));
    cr_assert_eq(count, rows);
    return blk_double_counts().read_bytes - before;
}

static CH_WAITS void groups(void)
{
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'small','create':{}}]}");
    for (uint64_t row = 0; row < LIVE_ROWS; row++) {
        write_large(row);
        mutate(row, "{'setCell':{'familyName':'small','value':'AA=='}}");
    }
    ask_server(0, MASTER(SET_LOCALITY),
               "{'table':'" CELL_TABLE "','family':'small','locality':'OWN_FILES'}");
    cr_assert_gt(scan_small(LIVE_ROWS), LIVE_BYTES / 2);
    settle();
    check_all();
    uint64_t fetched = scan_small(LIVE_ROWS);
    cr_assert(fetched > 0 && fetched < LIVE_BYTES / 50);

    ask_server(0, MASTER(SET_LOCALITY),
               "{'table':'" CELL_TABLE "','family':'small','locality':'IN_MEMORY'}");
    settle();
    check_all(); /* which pushes all else out of the block cache */
    cr_assert_eq(scan_small(LIVE_ROWS), 0);

    mutate(5, "{'deleteFromRow':{}}");
    settle();
    cr_assert_lt(scan_small(LIVE_ROWS - 1), 1000);
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'f','drop':true}]}");
    settle();
    scan_small(LIVE_ROWS - 1);
    cr_assert_lt(file_bytes(), LIVE_BYTES / 50, "a dropped family stays on the disk");
}

Test(tablet_files, a_family_with_files_of_its_own_is_read_alone)
{
    run(groups, NULL);
}
