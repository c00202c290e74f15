/* A tablet's files: compactors merge them, and their failure costs nothing but time. Locality
 * groups spare reads, and change no answer. Amplification and memory stay within their bounds. */
#include <stdio.h>

#include "blk_double.h"
#include "cell.h"
#include "chassis/metrics.h"
#include "chassis/rpc_client.h"
#include "expect.h"

enum { ROWS = 1000, VALUE_BYTES = 4000, LIVE_BYTES = ROWS * VALUE_BYTES };

static struct cell *cell;
static struct ch_env *env;
static struct tab_client *client;
static struct base_arena arena;
static uint32_t sums[ROWS]; /* of each row's value in family f */

/* A request, from JSON with ' for ". */
static void *parse(const struct ch_method *method, const char *text)
{
    char *json = base_arena_strdup(&arena, text);
    ProtobufCMessage *request;
    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    OK(ch_proto_from_json(method->request, base_bytes_str(json), &arena, &request));
    return request;
}

static CH_WAITS void *ask_master(const struct ch_method *method, const char *json)
{
    struct ch_client *master = ch_client_new(env, cell->masters[0].address, NULL);
    void *reply;
    OK(ch_client_call(master, method, parse(method, json), NULL, &arena, &reply));
    ch_client_free(master);
    return reply;
}

static const char *key_of(uint64_t row)
{
    return base_arena_printf(&arena, "%04d", (int)row);
}

static CH_WAITS void write_row(uint64_t row)
{
    uint64_t value[VALUE_BYTES / 8];
    for (size_t i = 0; i < VALUE_BYTES / 8; i++)
        value[i] = ch_random(env);
    sums[row] = base_crc32c(0, value, sizeof(value));
    OK(cell_set(client, key_of(row), "q", 1000, base_bytes(value, sizeof(value)),
                cell_in(cell, 60 * CH_S)));
}

static CH_WAITS void write_all(void)
{
    for (uint64_t i = 0; i < ROWS; i++)
        write_row(i * 337 % ROWS);
}

static CH_WAITS void check_all(void)
{
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, cell_in(cell, 60 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, ROWS);
    for (size_t i = 0; i < count; i++)
        cr_assert_eq(base_crc32c(0, rows[i].cells[0].value.data, rows[i].cells[0].value.len),
                     sums[i]);
}

static CH_WAITS void settle(void)
{
    ch_sleep_until(env, ch_in(env, 300 * CH_S));
}

static uint64_t counted(const char *name, const char *labels)
{
    return ch_counter(cell->servers[0].env, name, labels, "")->value;
}

static CH_WAITS const Strata__Tablet__V1__TabletMeta *tablet(void)
{
    Strata__Tablet__V1__ListTabletsReply *reply =
        ask_master(MASTER(LIST_TABLETS), "{'table':'" CELL_TABLE "'}");
    return reply->tablets[0];
}

static CH_WAITS uint64_t file_bytes(void)
{
    const Strata__Tablet__V1__TabletMeta *meta = tablet();
    uint64_t bytes = 0;
    for (size_t i = 0; i < meta->n_files; i++)
        bytes += meta->files[i]->length - meta->files[i]->foreign_bytes;
    return bytes;
}

static void (*story)(void);

static void tell(void *arg)
{
    CH_FIBER_ENTRY();
    client = cell_client_of(cell, 0);
    OK(cell_make_table(client, env, 1));
    story();
    tab_client_free(client);
}

static void run(void (*fn)(void), const char *flag)
{
    const char *flags[] = { "--memtable-bytes=128KiB", "--compactor-bytes=1",
                            "--block-cache-bytes=256KiB", flag, NULL };
    cell = cell_new(7, 1, 1, flags);
    env = ch_sim_tester_env(cell->sim);
    story = fn;
    ch_sim_do(cell->sim, tell, NULL, cell_in(cell, 3600 * CH_S));
    cell_free(cell);
    base_arena_free(&arena);
}

static CH_WAITS void overwrite(void)
{
    for (int round = 0; round < 4; round++)
        write_all();
    for (uint64_t row = 0; row < ROWS * 6 / 10; row++)
        write_row(row);
    cr_assert_leq(tablet()->n_files, 13);
    settle();
    check_all();
    cr_assert_gt(counted("strata_tablet_compactions_total", "by=\"compactor\""), 20);
    cr_assert_lt(file_bytes(), LIVE_BYTES * 14 / 10);
    cr_assert_lt(counted("strata_tablet_rewritten_bytes_total", ""),
                 4 * counted("strata_tablet_flushed_bytes_total", ""));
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
        write_row(ch_random_below(env, ROWS));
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
        ask_master(MASTER(SPLIT_TABLET), "{'table':'" CELL_TABLE "'}");
    cr_assert_lt(ch_now(env) - begun, 5 * CH_S);
    cr_assert(abs(atoi(base_bytes_cstr(&arena, ch_bytes_of(split->row))) - ROWS / 2) < ROWS / 20);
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
    uint64_t loads = counted("strata_tablet_index_loads_total", "");
    check_all();
    cr_assert_gt(counted("strata_tablet_index_loads_total", ""), loads);
}

Test(tablet_files, indexes_beyond_their_limit_are_dropped_and_come_back)
{
    run(few_indexes, "--index-cache-bytes=1KiB");
}

/* ---- locality groups ---- */

static CH_WAITS void mutate(uint64_t row, const char *mutation)
{
    Google__Bigtable__V2__MutateRowRequest *request = parse(
        DATA(MUTATE_ROW),
        base_arena_printf(&arena, "{'tableName':'" CELL_TABLE "','mutations':[%s]}", mutation));
    void *reply;
    request->row_key = ch_data_str(key_of(row));
    OK(cell_call(cell, 0, DATA(MUTATE_ROW), request, cell_in(cell, 60 * CH_S), &arena, &reply));
}

static bool count_row(void *count, const struct tab_row *row)
{
    return ++*(size_t *)count;
}

/* Reads the small family. Returns the bytes that were fetched for that. */
static CH_WAITS uint64_t scan_small(size_t rows)
{
    uint64_t before = blk_double_counts().read_bytes;
    size_t count = 0;
    OK(tab_read_rows(client,
                     parse(DATA(READ_ROWS), "{'tableName':'" CELL_TABLE
                                            "','filter':{'familyNameRegexFilter':'sm.*'}}"),
                     cell_in(cell, 60 * CH_S), count_row, &count));
    cr_assert_eq(count, rows);
    return blk_double_counts().read_bytes - before;
}

static CH_WAITS void groups(void)
{
    ask_master(ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'small','create':{}}]}");
    for (uint64_t row = 0; row < ROWS; row++) {
        write_row(row);
        mutate(row, "{'setCell':{'familyName':'small','value':'AA=='}}");
    }
    ask_master(MASTER(SET_LOCALITY),
               "{'table':'" CELL_TABLE "','family':'small','locality':'OWN_FILES'}");
    cr_assert_gt(scan_small(ROWS), LIVE_BYTES / 2);
    settle();
    check_all();
    uint64_t fetched = scan_small(ROWS);
    cr_assert(fetched > 0 && fetched < LIVE_BYTES / 50);

    ask_master(MASTER(SET_LOCALITY),
               "{'table':'" CELL_TABLE "','family':'small','locality':'IN_MEMORY'}");
    settle();
    check_all(); /* which pushes all else out of the block cache */
    cr_assert_eq(scan_small(ROWS), 0);

    mutate(5, "{'deleteFromRow':{}}");
    settle();
    cr_assert_lt(scan_small(ROWS - 1), 1000);
    ask_master(ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'f','drop':true}]}");
    settle();
    scan_small(ROWS - 1);
    cr_assert_lt(file_bytes(), LIVE_BYTES / 50, "a dropped family stays on the disk");
}

Test(tablet_files, a_family_with_files_of_its_own_is_read_alone)
{
    run(groups, NULL);
}
