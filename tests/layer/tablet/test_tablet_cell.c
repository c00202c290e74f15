/* A whole tablet cell on the simulated world: what one layer must do, step by step. */
#include <stdio.h>

#include "placing/story.h"

#define MODIFY_F(change)                         \
    ask_server(2, ADMIN(MODIFY_COLUMN_FAMILIES), \
               "{'name':'" CELL_TABLE "','modifications':[{'id':'f'," change "}]}")

static CH_WAITS void first_steps(void)
{
    struct tab_row *row, *rows;
    size_t count;
    MODIFY_F("'update':{}"); /* it keeps all versions */
    for (int i = 0; i < 50; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_set(client, key, "q", 1000, BASE_BYTES_LIT("value"), cell_in(cell, 10 * CH_S)));
    }
    OK(cell_read_row(client, "row007", cell_in(cell, 10 * CH_S), &arena, &row));
    cr_assert(row != NULL && row->cell_count == 1);
    cr_assert(base_bytes_eq_str(row->cells[0].value, "value"));
    OK(cell_read_all(client, false, cell_in(cell, 10 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 50);
    OK(cell_read_all(client, true, cell_in(cell, 10 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, 50);
    cr_assert(base_bytes_eq_str(rows[0].key, "row049"));
    for (int64_t i = 1; i <= 20; i++) {
        int64_t result = 0;
        OK(cell_increment(client, "counter", "n", 1, cell_in(cell, 10 * CH_S), &result));
        cr_assert_eq(result, i, "increment %lld gave %lld", (long long)i, (long long)result);
    }
    bool empty = false;
    OK(cell_set_if_empty(client, "log1", BASE_BYTES_LIT("a"), cell_in(cell, 10 * CH_S), &empty));
    cr_assert(empty);
    OK(cell_set_if_empty(client, "log1", BASE_BYTES_LIT("b"), cell_in(cell, 10 * CH_S), &empty));
    cr_assert(!empty);
}

/* A new cell makes its own METADATA, a table, and keeps what it is given: the plain path through
 * every part of the layer. */
Test(tablet_cell, first_steps)
{
    story_run(first_steps, 1, NULL, NULL);
}

static CH_WAITS void fill(int from, int to)
{
    for (int i = from; i < to; i++) {
        char key[16], value[200];
        snprintf(key, sizeof(key), "row%03d", i);
        memset(value, 'a' + i % 26, sizeof(value));
        OK(cell_set(client, key, "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 20 * CH_S)));
    }
}

static CH_WAITS void drop_prefix(const char *prefix)
{
    Google__Bigtable__Admin__V2__DropRowRangeRequest *request =
        request_of(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','rowKeyPrefix':''}");
    void *reply;
    request->row_key_prefix = ch_data_str(prefix);
    OK(cell_call(cell, 1, ADMIN(DROP_ROW_RANGE), request, cell_in(cell, 20 * CH_S), &arena,
                 &reply));
}

static CH_WAITS void splits_and_drops(void)
{
    fill(0, 300);
    OK(cell_split(cell, "row100", 20 * CH_S));
    OK(cell_split(cell, "row250", 20 * CH_S));
    cr_assert_eq(row_count(30 * CH_S), 300);
    drop_prefix("row2"); /* in two tablets */
    cr_assert_eq(row_count(30 * CH_S), 200);
    fill(220, 230);
    cr_assert_eq(row_count(30 * CH_S), 210, "rows written after the drop are there");
    for (int i = 0; i < SERVERS; i++)
        ch_sim_crash(cell->servers[i].node);
    ch_sim_crash(cell->masters[0].node);
    for (int i = 0; i < SERVERS; i++)
        cell_start(&cell->servers[i]);
    cell_start(&cell->masters[0]);
    cr_assert_eq(row_count(30 * CH_S), 210);
    drop_prefix("row");
    cr_assert_eq(row_count(30 * CH_S), 0);
}

/* Splits lose and double no row; a dropped range is gone in every tablet, what is written after it
 * stays; and all of it outlives every server's death at once. */
Test(tablet_cell, splits_drops_and_deaths)
{
    story_run(splits_and_drops, 2, FLAGS("--memtable-bytes=16KiB", "--log-segment-bytes=64KiB"),
              NULL);
}

static CH_WAITS void families(void)
{
    fill(0, 20);
    MODIFY_F("'drop':true");
    cr_assert_eq(row_count(30 * CH_S), 0, "cells of a dropped family are not read");
    FAILS_WITH(BASE_NOT_FOUND, "Requested column family not found",
               cell_set(client, "row", "q", 1000, BASE_BYTES_LIT("v"), cell_in(cell, 5 * CH_S)));
    MODIFY_F("'create':{}");
    cr_assert_eq(row_count(30 * CH_S), 0, "a family made anew begins empty");
    fill(5, 10);
    cr_assert_eq(row_count(30 * CH_S), 5);
    struct {
        const char *row;
        int64_t timestamp_us;
        const char *says;
    } bad[] = { { "", 1000, "Row keys must be non-empty" },
                { "r", 1500, "Timestamp granularity mismatch" },
                { "r", -7, "Invalid timestamp" } };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        FAILS_WITH(BASE_INVALID_ARGUMENT, bad[i].says,
                   cell_set(client, bad[i].row, "q", bad[i].timestamp_us, BASE_BYTES_LIT("v"),
                            cell_in(cell, 5 * CH_S)));
}

/* A schema change is seen by every server when it returns; a dropped family's cells never come
 * back; bad writes get the public service's codes and texts. */
Test(tablet_cell, families_and_bad_writes)
{
    story_run(families, 3, NULL, NULL);
}
