/* test_recover_trash.c: the only disk is filling up, so the inputs of a merge are freed early. Then
 * the commit log that has METADATA's record of that merge is damaged. The recovery must find the
 * merged file all the same, because no other file has the old rows. */
#include "google/bigtable/v2/bigtable.strata.h"
#include "recover_faults.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/tablet.h"
#include "test.h"

#define INSTANCE "projects/p/instances/i"

enum { JOURNAL_BYTES = 6 << 20, FILLER_BYTES = 100000, MERGED_FILES = 4, RUN_S = 1000 };

static CH_WAITS void put(struct ds_api *api, const char *row, size_t value_bytes)
{
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT;
    Google__Bigtable__V2__Mutation *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    uint8_t *value = base_arena_alloc(&cell.arena, value_bytes);

    for (size_t i = 0; i < value_bytes; i++)
        value[i] = (uint8_t)cell_below(256); /* The log must not compress it. */
    set.family_name = ch_data_str("f");
    set.value = ch_data_of(base_bytes(value, value_bytes));
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    request.table_name = ch_data_str(BT_TABLE);
    request.row_key = ch_data_str(row);
    request.mutations = &mutations;
    request.n_mutations = 1;
    OK(tab_mutate_row(api->bigtable, &request, recover_deadline()));
}

static CH_WAITS void *call(struct ds_api *api, const struct ch_method *method, const void *request)
{
    void *reply;
    bool unknown;

    MUST(bt_call(api, method, request, &cell.arena, &reply, &unknown), "%s", api->said);
    return reply;
}

static CH_WAITS const Strata__Tablet__V1__TabletMeta *the_tablet(struct ds_api *api)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__ListTabletsRequest request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;

    request.table = ch_data_str(BT_TABLE);
    const Strata__Tablet__V1__ListTabletsReply *reply =
        call(api, &methods[STRATA__TABLET__V1__TABLETMASTER__LIST_TABLETS], &request);

    return reply->tablets[0];
}

static CH_WAITS void flush(struct ds_api *api)
{
    const struct ch_method *methods = strata__tablet__v1__tabletserver__service.methods;
    Strata__Tablet__V1__CheckpointRequest request = STRATA__TABLET__V1__CHECKPOINT_REQUEST__INIT;

    request.table = the_tablet(api)->table;
    call(api, &methods[STRATA__TABLET__V1__TABLETSERVER__CHECKPOINT], &request);
}

static bool on_row(void *found, const struct tab_row *row)
{
    *(bool *)found |= base_bytes_eq_str(row->key, "old");
    return true;
}

static void run(void *unused)
{
    CH_FIBER_ENTRY();
    Google__Bigtable__V2__ReadRowsRequest read = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct ds_api api;
    bool found = false;

    cell_up();
    ds_open(&api, cell_env(), 0);
    /* The reserve is half of this disk. So it is about to be full, but takes all writes. */
    ch_sim_disk_limit(program_of("blockserver")->node, 256 << 20);
    OK(tab_ensure_table(api.bigtable, INSTANCE, strrchr(BT_TABLE, '/') + 1,
                        &(struct tab_family_def){ "f" }, 1, recover_deadline()));
    put(&api, "old", 1);
    cell_rest(15 * CH_S, 15 * CH_S);

    /* On a disk with room, the new server would first flush METADATA after 20 s. */
    restart_the_tabletserver();
    for (int files = 1; files < MERGED_FILES; files++) {
        put(&api, "a", 1);
        put(&api, "z", 1);
        flush(&api);
    }
    cell_rest(CH_S, CH_S);
    MUST(the_tablet(&api)->n_files == 1, "the files are not merged");
    /* Afterwards the blockserver's journal has no copy of the log's first block. */
    for (int bytes = 0; bytes < JOURNAL_BYTES; bytes += FILLER_BYTES)
        put(&api, "filler", FILLER_BYTES);
    cell_rest(12 * CH_S, 12 * CH_S);
    MUST(ch_sim_probe_count(cell.sim, "blockstore trash freed early") > 0, "the disk had room");

    damage_all_commit_logs();
    power(false);
    recover_machine(&api);
    MUST(world.loss.damage_count > 0, "the damage has cost nothing");
    read.table_name = ch_data_str(BT_TABLE);
    OK(tab_read_rows(api.bigtable, &read, recover_deadline(), on_row, &found));
    MUST(found, "the old row is lost");
    ds_close(&api);
    cell_down();
}

Test(sim_cell, a_damaged_log_on_a_filling_disk_costs_no_old_row, .timeout = 300)
{
    static const char *const limits[] = { "--trash-keep=60s",
                                          "--space-reserve-bytes=2GiB",
                                          "--space-reserve-percent=50",
                                          "--block-bytes=256KiB",
                                          "--journal-segments=3",
                                          "--direct-append-bytes=256KiB",
                                          "--log-segment-bytes=64MiB",
                                          "--memtable-bytes=16MiB",
                                          "--memory-bytes-max=256MiB",
                                          "--tablet-split-bytes=256MiB",
                                          "--metadata-split-bytes=32MiB",
                                          "--busy-requests-per-second=0",
                                          nullptr };

    world = (struct world){ .machines = 1 };
    cell_begin(ch_sim_seed(1), &(struct cell_options){ .machines = 1, .limits = limits });
    ch_sim_do(cell.sim, run, nullptr, RUN_S * CH_S);
    cell_end();
}
