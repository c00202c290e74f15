/* Writers that are faster than the disks, on the simulated world (room.c, upkeep.c). */
#include "placing/story.h"

enum { WRITERS = 24, EACH = 40, VALUE_BYTES = 8 << 10 };

/* Its calls are not repeated, so each refusal shows. */
static void writer(void *started)
{
    CH_FIBER_ENTRY();
    static char value[VALUE_BYTES];
    int number = (*(int *)started)++;
    Google__Bigtable__V2__MutateRowRequest *request =
        request_of(DATA(MUTATE_ROW),
                   "{'tableName':'" CELL_TABLE "','mutations':[{'setCell':{'familyName':'f'}}]}");
    void *reply;
    request->mutations[0]->set_cell->value = ch_data_of(base_bytes(value, sizeof(value)));
    for (int i = 0; i < EACH; i++) {
        request->row_key = ch_data_str(key_of(i * WRITERS + number));
        OK(cell_call(cell, 0, DATA(MUTATE_ROW), request, ch_in(env, 60 * CH_S), &arena, &reply));
    }
}

static CH_WAITS void write_fast(void)
{
    struct ch_gather writers;
    int started = 0;
    blk_double_faults(&(struct blk_double_faults){ 50 * CH_MS, 150 * CH_MS });
    ch_gather_init(&writers, "writers");
    for (int i = 0; i < WRITERS; i++)
        ch_gather_add(&writers, writer, &started);
    ch_gather_wait(&writers);
    cr_assert_eq(row_count(60 * CH_S), WRITERS * EACH);
}

/* Many writers together write fifteen times what memory holds, to slow disks: all of them are
 * slowed down, none is refused. A flush ends with a write to METADATA, which the same server
 * serves: it must find room when users have taken all of theirs. */
Test(tablet_pressure, writers_are_slowed_not_refused)
{
    story_run_on(1, write_fast, 5, FLAGS("--memtable-bytes=64KiB", "--memory-bytes-max=512KiB"),
                 NULL);
}
