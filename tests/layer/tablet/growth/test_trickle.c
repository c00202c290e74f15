/* Deleted rows leave the files within a day, as the guide promises, even if the table never rests
 * and never fills a memtable. That costs one merge. The day passes by jumps of the clock. */
#include "../model/ask.h"
#include "../placing/story.h"
#include "growth.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)

enum { SMALL = 40, VALUE_BYTES = 32000, STEP_S = 300, HOUR = 3600, DAY = 24 * HOUR };

static int rows;

static CH_WAITS void must(const char *method, const char *json)
{
    struct answer answer = ask(cell, 0, method, json, &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s: %s", method, answer.error);
}

static CH_WAITS void put(int row, const char *family)
{
    Google__Bigtable__V2__MutateRowRequest *request = ask_parse(
        "MutateRow",
        TEXT(ON_TABLE("'rowKey':<%04d>,'mutations':[" SET_NOW("%s", "c", "") "]"), row, family),
        &arena);
    uint64_t value[VALUE_BYTES / 8];
    void *reply;
    for (size_t i = 0; i < VALUE_BYTES / 8; i++)
        value[i] = ch_random(env); /* Random bytes are not compressed. */
    request->mutations[0]->set_cell->value = ch_data_of(base_bytes(value, sizeof(value)));
    OK(cell_call(cell, 0, DATA(MUTATE_ROW), request, cell_in(cell, 60 * CH_S), &arena, &reply));
}

static CH_WAITS int stored_values(void)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    uint64_t bytes = 0;
    for (size_t i = 0; i < tablet->n_files; i++)
        bytes += tablet->files[i]->length;
    return (int)(bytes / VALUE_BYTES);
}

static CH_WAITS void trickle(int seconds)
{
    enum { WORK_S = 2 };
    for (; seconds > 0; seconds -= STEP_S) {
        must(WRITE(ROW("heartbeat", SET("f", "c", "1", "x"))));
        ch_sim_clock_jump(cell->servers[0].node, (STEP_S - WORK_S) * 1000000LL);
        pass_time(WORK_S * CH_S);
    }
}

/* Family `e` expires shortly before the first hour ends. The rewrite that drops it makes the file
 * as young as it can be while the deletions are still in memory. */
static CH_WAITS void fill_and_delete(int deleted)
{
    must(ALTER("e", "'create':{'gcRule':" AGE(2900) "}"));
    for (int row = 0; row < rows; row++) {
        put(row, "e");
        put(row, "f");
    }
    pass_time(10 * CH_S); /* The end of a load would merge all files. */
    ask_server(
        0, SERVER(CHECKPOINT),
        TEXT("{'table':'%llu'}", (unsigned long long)tablets_of(CELL_TABLE)->tablets[0]->table));
    for (int row = 0; row < deleted; row++) {
        must("MutateRows", TEXT(ON_TABLE("'entries':[" ROW("%04d", DELETE_ROW) "]"), row));
        pass_time(100 * CH_MS);
    }
}

static CH_WAITS void delete_few(void)
{
    fill_and_delete(rows / 10);
    trickle(HOUR);
    uint64_t rewritten = counted("strata_tablet_rewritten_bytes_total");
    trickle(DAY - HOUR - STEP_S);
    cr_assert_leq(stored_values(), rows - rows / 10 + rows / 100);
    rewritten = counted("strata_tablet_rewritten_bytes_total") - rewritten;
    cr_assert_leq(rewritten, (uint64_t)rows * VALUE_BYTES * 5 / 4);
}

static CH_WAITS void delete_all(void)
{
    fill_and_delete(rows);
    trickle(HOUR + 2 * STEP_S);
    cr_assert_eq(stored_values(), 0);
}

Test(tablet_growth, trickle_frees_a_few_deleted_rows_within_a_day)
{
    for (rows = SMALL; rows <= 10 * SMALL; rows *= 10)
        story_run_on(1, delete_few, 1, FLAGS("--memtable-bytes=64MiB"), NULL);
}

Test(tablet_growth, trickle_frees_many_deleted_rows_after_an_hour)
{
    for (rows = SMALL; rows <= 10 * SMALL; rows *= 10)
        story_run_on(1, delete_all, 1, FLAGS("--memtable-bytes=64MiB"), NULL);
}
