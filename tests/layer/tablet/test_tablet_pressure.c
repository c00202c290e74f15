/* Writers that are faster than the disks, on the simulated world (room.c, upkeep.c). */
#include <stdio.h>
#include <stdlib.h>

#include "blk_double.h"
#include "cell.h"
#include "expect.h"

enum { WRITERS = 24, ROWS = 40, VALUE_BYTES = 8 << 10 };

struct task {
    struct cell *cell;
    int writer, refused;
    char first[300];
};

/* One MutateRow, not repeated. */
static CH_WAITS struct base_status set_once(struct cell *cell, const char *row,
                                            struct base_bytes value, ch_time deadline)
{
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    request.table_name = ch_data_str(CELL_TABLE);
    request.row_key = ch_data_str(row);
    request.n_mutations = 1;
    request.mutations = &mutations;
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    set.family_name = ch_data_str("f");
    set.timestamp_micros = 1000;
    set.value = ch_data_of(value);
    struct base_status status =
        cell_call(cell, 0, DATA(MUTATE_ROW), &request, deadline, &arena, &reply);
    base_arena_free(&arena);
    return status;
}

static void writer(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    int number = task->writer++;
    static char value[VALUE_BYTES];
    for (int i = 0; i < ROWS; i++) {
        char key[32];
        snprintf(key, sizeof(key), "row%02d-%03d", i, number);
        struct base_status status = set_once(task->cell, key, base_bytes(value, sizeof(value)),
                                             cell_in(task->cell, 60 * CH_S));
        if (base_failed(status) && !task->refused++)
            snprintf(task->first, sizeof(task->first), "%s", base_status_text(&status));
        base_status_free(&status);
    }
}

static void write_fast(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    OK(cell_make_table(client, ch_sim_tester_env(cell->sim), 1));
    blk_double_faults(
        &(struct blk_double_faults){ .delay_min = 50 * CH_MS, .delay_max = 150 * CH_MS });
    struct ch_gather writers;
    ch_gather_init(&writers, "writers");
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&writers, writer, task);
    ch_gather_wait(&writers);
    cr_assert_eq(task->refused, 0, "%d of %d writes were refused: %s", task->refused,
                 WRITERS * ROWS, task->first);
    struct base_arena arena = { 0 };
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, cell_in(cell, 60 * CH_S), &arena, &rows, &count));
    cr_assert_eq(count, WRITERS * ROWS);
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* Many writers together write fifteen times what memory holds, to slow disks: all of them are
 * slowed down, none is refused. A flush ends with a write to METADATA, which the same server
 * serves: it must find room when users have taken all of theirs. */
Test(tablet_pressure, writers_are_slowed_not_refused)
{
    static const char *const small[] = { "--memtable-bytes=64KiB", "--memory-bytes-max=512KiB",
                                         NULL };
    struct cell *cell = cell_new(5, 1, 1, small);
    struct task task = { .cell = cell };
    ch_sim_do(cell->sim, write_fast, &task, cell_in(cell, 600 * CH_S));
    cell_free(cell);
}
