/* Cells of tablet/put.h go to their owners as runs. What a run cannot write, MutateRows writes. */
#include "base/run.h"
#include "placing/story.h"
#include "tablet/put.h"

#define PACKED counted("strata_tablet_rows_packed_total")

enum { VALUE_WORDS = 16 };

static struct tab_put_cell cells[ROWS];

/* New values for `count` rows, which lie `stride` apart and wrap around. */
static struct tab_put some_cells(size_t count, size_t stride)
{
    for (size_t i = 0; i < count; i++) {
        int row = (int)(i * stride % ROWS);
        uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, VALUE_WORDS);
        value[0] = written[row] = ch_random(env) | 1;
        cells[i] = (struct tab_put_cell){ .row = base_bytes_str(key_of(row)),
                                          .value = base_bytes(value, VALUE_WORDS * sizeof(*value)),
                                          .timestamp_us = 1000 };
    }
    return (struct tab_put){ BASE_BYTES_LIT(CELL_TABLE), BASE_BYTES_LIT("f"), cells, count };
}

/* Returns how many of the cells were written as runs. */
static CH_WAITS uint64_t put(struct tab_put all)
{
    uint64_t before = PACKED;
    OK(tab_put_cells(client, &all, ch_in(env, 60 * CH_S)));
    return PACKED - before;
}

static CH_WAITS void learn_owners(void)
{
    for (int i = 0; put(some_cells(100, ROWS / 100)) < 100; i++) {
        cr_assert_lt(i, 20, "the cells are never all packed");
        pass_time(20 * CH_MS);
    }
}

static CH_WAITS void several_tablets(void)
{
    make_presplit(7);
    learn_owners();
    uint64_t before = counted("strata_tablet_rows_written_total");
    cr_assert_eq(put(some_cells(2000, 1)), 2000, "ascending, in several records");
    cr_assert_eq(put(some_cells(300, 3571)), 300, "in no order");
    cr_assert_eq(put(some_cells(6, ROWS / 2)), 6, "the last value of a cell stays");
    cr_assert_eq(counted("strata_tablet_rows_written_total") - before, 2306);
    struct tab_put mixed = some_cells(3, 4001);
    cells[1].qualifier = BASE_BYTES_LIT("q");
    cr_assert_eq(put(mixed), 2);
    check_rows();
    ch_sim_crash(cell->servers[server_of(tablets_of(CELL_TABLE)->tablets[0])].node);
    put(some_cells(50, 199));
    check_rows();
}

Test(tablet_put, runs_reach_all_tablets_and_survive_a_crash)
{
    story_run(several_tablets, 1, NULL, NULL);
}

static void split_and_move(void *done)
{
    CH_FIBER_ENTRY();
    for (int i = 1; i < 5; i++) {
        OK(split_at(i * 1000));
        OK(move_to(i * 1000, i % SERVERS));
    }
    *(bool *)done = true;
}

static CH_WAITS void moves(void)
{
    struct ch_gather mover;
    bool done = false;
    learn_owners();
    OK(split_at(5000));
    OK(move_to(5000, (server_of(tablets_of(CELL_TABLE)->tablets[0]) + 1) % SERVERS));
    struct tab_put mixed = some_cells(10, 1001);
    cells[1].qualifier = BASE_BYTES_LIT("q");
    cr_assert_eq(put(mixed), 4, "the run ends at the tablet that has moved");
    check_rows();
    learn_owners();
    ch_gather_init(&mover, "mover");
    ch_gather_add(&mover, split_and_move, &done);
    while (!done) {
        put(some_cells(100, ROWS / 100));
        check_rows();
    }
    ch_gather_wait(&mover);
}

Test(tablet_put, rows_follow_splits_and_moves)
{
    story_run(moves, 1, NULL, NULL);
}

static CH_WAITS void full_disks(void)
{
    learn_owners();
    blk_double_faults(&(struct blk_double_faults){ .full = "no space" });
    pass_time(2 * CH_S);
    struct tab_put all = some_cells(10, 1);
    struct base_status status = tab_put_cells(client, &all, ch_in(env, 60 * CH_S));
    cr_assert(tab_is_refused(&status) && status.reason == BASE_REASON_NO_SPACE);
    base_status_free(&status);
    cr_assert_eq(row_count(CH_S), 100);
    all.reserve = true;
    cr_assert_eq(put(all), 10);
    check_rows();
}

Test(tablet_put, full_disks_take_a_run_only_from_the_reserve)
{
    story_run_on(1, full_disks, 1, NULL, NULL);
}

static CH_WAITS void change_stream(void)
{
    learn_owners();
    ask_server(0, ADMIN(UPDATE_TABLE),
               "{'updateMask':'changeStreamConfig','table':{'name':'" CELL_TABLE
               "','changeStreamConfig':{'retentionPeriod':'86400s'}}}");
    cr_assert_eq(put(some_cells(10, 1)), 0);
    check_rows();
}

Test(tablet_put, a_table_with_a_change_stream_takes_no_run)
{
    story_run_on(1, change_stream, 1, NULL, NULL);
}

/* Sends a good row, and then copies of `row`, less the last `cut` bytes. */
static CH_WAITS enum base_code send_run(const char *family, struct base_run_row row, size_t copies,
                                        size_t cut)
{
    Strata__Tablet__V1__WriteRunRequest *request =
        request_of(SERVER(WRITE_RUN), "{'tableName':'" CELL_TABLE "'}");
    struct base_buf run = { 0 };
    void *reply = NULL;
    struct base_bytes longest = base_bytes(base_arena_calloc(&arena, 1, 4096), 4096);
    base_run_put(&run, &(struct base_run_row){ .rest = longest });
    for (size_t i = 0; i < copies; i++)
        base_run_put(&run, &row);
    run.len -= cut;
    request->family = ch_data_str(family);
    request->rows = ch_data_of(base_buf_keep(&arena, &run));
    return base_status_drop(
        cell_call(cell, 0, SERVER(WRITE_RUN), request, ch_in(env, 10 * CH_S), &arena, &reply));
}

static CH_WAITS void invalid(void)
{
    const struct base_run_row good = { 1, BASE_BYTES_LIT("a") };
    const struct {
        struct base_run_row row;
        size_t copies, cut;
    } bad[] = {
        { good, 1, 1 },
        { good, 100000 },
        { { 0 }, 1 },
        { { 4097 }, 1 },
        { { 4096, good.rest }, 1 },
        { { 4096 }, 4096 },
        { { 1, .timestamp_us = -1 }, 1 },
        { { 1, .timestamp_us = 1 }, 1 },
    };
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE "','modifications':[{'id':'sum','create':{'valueType':{"
               "'aggregateType':{'inputType':{'int64Type':{}},'sum':{}}}}}]}");
    cr_assert_eq(row_count(10 * CH_S), 0);
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        cr_assert_eq(send_run("f", bad[i].row, bad[i].copies, bad[i].cut), BASE_INVALID_ARGUMENT,
                     "case %zu", i);
    cr_assert_eq(send_run("sum", good, 1, 0), BASE_INVALID_ARGUMENT);
    cr_assert_eq(send_run("none", good, 1, 0), BASE_NOT_FOUND);
    cr_assert_eq(row_count(CH_S), 0);
    cr_assert_eq(send_run("f", good, 1, 0), BASE_OK);
    cr_assert_eq(row_count(CH_S), 2);
}

Test(tablet_put, an_invalid_run_writes_nothing)
{
    story_run_on(1, invalid, 1, NULL, NULL);
}
