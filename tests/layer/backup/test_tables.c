/* test_tables.c: a restore writes only to the table that it has created, while it has the mark.
 * A backup yields to the table's clients. */
#include "backup/backup.h"
#include "chassis/usage.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "placing/story.h"

enum { STORED = 20 };

static struct bak_cell source;
static struct bak_store *store;
static const char *backup;
static struct ch_gate slow;

/* Its rate makes it wait for minutes before it finishes. It must be fenced by then. */
static void restore_slowly(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_restore restore = { { .table = CELL_TABLE, .rate = 20 } };
    FAILS(BASE_NOT_FOUND, bak_restore(store, &source, backup, &restore));
}

static CH_WAITS void table_delete(void)
{
    const struct ch_method *method =
        &google__bigtable__admin__v2__bigtable_table_admin__service
             .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__DELETE_TABLE];
    OK(ask_master(method, request_of(method, "{'name':'" CELL_TABLE "'}"), NULL));
}

static CH_WAITS void restore_begin(void)
{
    table_delete();
    OK(ch_gate_spawn(&slow, "restore", restore_slowly, NULL));
    pass_time(30 * CH_S);
    cr_assert_eq(row_count(60 * CH_S), STORED);
}

static CH_WAITS void fenced(void)
{
    const struct bak_restore resume = { { .table = CELL_TABLE }, .resume = true };
    bak_cell_open(&source, env, cell_naming(cell), "local");
    OK(bak_store_open(env, "/vault", NULL, &store));
    ch_gate_init(&slow, env, "restores");
    write_rows(0, STORED);
    OK(bak_create(store, &source, &resume.options, &arena, &backup));

    restore_begin();
    OK(bak_restore(store, &source, backup, &resume));
    check_rows();
    ch_gate_join_always(&slow);

    restore_begin();
    OK(bak_abandon(env, &source, &resume.options));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "nothing is left",
               bak_restore(store, &source, backup, &resume));
    ch_gate_join_always(&slow);

    restore_begin();
    make_presplit(1); /* a client deletes the table, and creates its own */
    FAILS_WITH(BASE_FAILED_PRECONDITION, "nothing is left",
               bak_restore(store, &source, backup, &resume));
    ch_gate_join_always(&slow);
    cr_assert_eq(row_count(60 * CH_S), 0);

    bak_store_close(store);
    bak_cell_close(&source);
    ch_naming_free(source.naming);
}

Test(backup_tables, resuming_abandoning_and_deleting_fence_a_restore)
{
    story_run_on(1, fenced, 1, NULL, NULL);
}

static bool take_any(void *self, const struct tab_row *row)
{
    return true;
}

static void read_as_client(void *done)
{
    CH_FIBER_ENTRY();
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    request.table_name = ch_data_str(CELL_TABLE);
    request.rows_limit = 1;
    ch_work_for(BASE_BYTES_LIT("p"), BASE_BYTES_EMPTY);
    while (!*(bool *)done)
        OK(tab_read_rows(client, &request, ch_in(env, 10 * CH_S), take_any, NULL));
}

static CH_WAITS ch_time back_up(void)
{
    ch_time began = ch_now(env);
    OK(bak_create(store, &source, &(struct bak_options){ .table = CELL_TABLE }, &arena, &backup));
    return ch_now(env) - began;
}

static CH_WAITS void beside_clients(void)
{
    bool done = false;
    bak_cell_open(&source, env, cell_naming(cell), "local");
    OK(bak_store_open(env, "/vault", NULL, &store));
    ch_gate_init(&slow, env, "clients");
    write_batch(0, ROWS, 1);
    ch_time alone = back_up();
    for (int i = 0; i < 4; i++)
        OK(ch_gate_spawn(&slow, "client", read_as_client, &done));
    pass_time(CH_S / 2);
    ch_time beside = back_up();
    cr_assert_gt(beside, alone + 50 * CH_MS, "%lld and %lld ns", (long long)beside,
                 (long long)alone);
    done = true;
    ch_gate_join_always(&slow);
    table_delete();
    OK(bak_restore(store, &source, backup, &(struct bak_restore){ { .table = CELL_TABLE } }));
    check_rows();
    bak_store_close(store);
    bak_cell_close(&source);
    ch_naming_free(source.naming);
}

Test(backup_tables, a_backup_in_small_steps_is_complete)
{
    story_run_on(1, beside_clients, 1, NULL, NULL);
}
