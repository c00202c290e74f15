/* test_late_writes.c: a txserver's write that reaches the real tabletservers long after its repeat
 * revives no deleted entity, although its commit is older than the retention by then (G9 of
 * txlayer/README.md). The tombstone is still collected in the end. */
#include "cell.h"
#include "tablet/put.h"
#include "test.h"
#include "txlayer/txlayer.h"

enum {
    RETENTION_S = 60,
    LATE_S = 50, /* the write's delay, which is within the retention by the monotonic clock */
    CALL_S = 10,
    RUN_S = 1000,
    SHARDS = 4,
    CELLS_MAX = 8
};
#define VICTIM "the entity that is deleted"

static struct {
    bool stuck;         /* the victim's writes get no answer */
    struct tab_put put; /* the last of them, which is still in flight */
    struct tab_put_cell cells[CELLS_MAX];
} late;

static bool names_victim(struct base_bytes row)
{
    return memmem(row.data, row.len, VICTIM, strlen(VICTIM));
}

/* The linker gives the txservers' writes to the first of these functions. */
struct base_status put_cells_late(struct tab_client *client, const struct tab_put *put,
                                  ch_time deadline) __asm__("__wrap_tab_put_cells") CH_WAITS;
struct base_status put_cells_now(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline) __asm__("__real_tab_put_cells") CH_WAITS;

struct base_status put_cells_late(struct tab_client *client, const struct tab_put *put,
                                  ch_time deadline)
{
    struct base_arena *arena = &cell.arena;
    size_t count = 0;

    for (size_t i = 0; late.stuck && i < put->count; i++) {
        const struct tab_put_cell *from = &put->cells[i];

        if (!names_victim(from->row) || !from->value.data[0]) /* tombstones are not late */
            continue;
        MUST(count < CELLS_MAX, "the entity has too many rows");
        late.cells[count++] = (struct tab_put_cell){ .row = base_bytes_dup(arena, from->row),
                                                     .value = base_bytes_dup(arena, from->value),
                                                     .timestamp_us = from->timestamp_us };
    }
    if (!count)
        return put_cells_now(client, put, deadline);
    late.put = (struct tab_put){ .table = base_bytes_dup(arena, put->table),
                                 .family = base_bytes_dup(arena, put->family),
                                 .cells = late.cells,
                                 .count = count };
    return base_status_make(BASE_DEADLINE_EXCEEDED, "the test delays this write");
}

static CH_WAITS void commit(struct ds_api *api, ds_mutation *mutation)
{
    for (int tries = 0;
         ds_commit(api, &cell.arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) != DS_DONE; tries++) {
        MUST(tries < 20, "%s", api->said);
        cell_rest(CH_S, CH_S);
    }
}

/* Counts the versions and tombstones that the tabletservers have of the victim's rows. */
static CH_WAITS size_t stored_cells(struct ds_api *api)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct base_arena arena = { 0 };
    struct tab_row *rows = NULL;
    size_t count = 0;
    size_t cells = 0;

    request.table_name = ch_data_of(late.put.table);
    struct base_status status = tab_read_all(api->bigtable, &request,
                                             ch_in(api->env, CALL_S * CH_S), &arena, &rows, &count);
    MUST(!base_failed(status), "%s", base_status_text(&status));
    for (size_t i = 0; i < count; i++)
        cells += names_victim(rows[i].key) ? rows[i].cell_count : 0;
    base_arena_free(&arena);
    return cells;
}

/* Overwrites another entity, so that compactions follow each other. Returns early, and true, when
 * they have dropped all of the victim. */
static CH_WAITS bool churn_until_collected(struct ds_api *api, int seconds)
{
    ch_time until = ch_in(api->env, seconds * CH_S);

    for (uint64_t round = 1; ch_now(api->env) < until; round++) {
        ds_entity *entity = ds_entity_new(&cell.arena, "Other", "other");

        ds_set_text(&cell.arena, entity, "text", cell_text(&cell.arena, round << 32, 9000));
        commit(api, ds_upsert(&cell.arena, entity));
        cell_rest(CH_S, CH_S);
        if (!stored_cells(api))
            return true;
    }
    return false;
}

static CH_WAITS void kill_txservers(void)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "txserver") && ch_sim_running(cell.programs[i]->node))
            ch_sim_kill(cell.programs[i]->node);
    cell_rest(CH_S, CH_S);
}

/* Gives all entity groups to a shard other than the first, which collects the garbage (G7). */
static CH_WAITS void shard_database(struct ds_api *api)
{
    struct txn_client_options options = {
        api->naming[0], base_arena_printf(&cell.arena, "/%s/txserver", cell_name(0))
    };
    struct txn_client *client = txn_client_new(api->env, &options);
    ch_time deadline = ch_in(api->env, CALL_S * CH_S);
    struct txn_placed *ranges = NULL;
    size_t count = 0;

    MUST(!base_failed(txn_placement(client, "p/", deadline, &cell.arena, &ranges, &count)),
         "the database has no placement");
    MUST(!base_failed(txn_move(client, "p/", BASE_BYTES_LIT("\0"), BASE_BYTES_EMPTY,
                               (ranges[0].shard + 1) % SHARDS, deadline)),
         "the entity groups do not move");
    txn_client_free(client);
}

/* Writes and deletes the victim, while the table answers none of its writes. */
static CH_WAITS void write_and_delete(struct ds_api *api)
{
    commit(api, ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "Other", "other")));
    if (cell.options.spread)
        shard_database(api);
    late.stuck = true;
    commit(api, ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "Victim", VICTIM)));
    cell_rest(CH_S, CH_S);
    MUST(late.put.count, "no write was delayed");
    commit(api, ds_delete(&cell.arena, ds_key_new(&cell.arena, "Victim", VICTIM)));
}

static CH_WAITS void deliver_and_check(struct ds_api *api)
{
    ds_entity **found = NULL;
    size_t count = 0;

    churn_until_collected(api, LATE_S);
    MUST(!base_failed(put_cells_now(api->bigtable, &late.put, ch_in(api->env, CALL_S * CH_S))),
         "the late write fails");
    bool collected = churn_until_collected(api, 2 * RETENTION_S);

    kill_txservers(); /* their caches would hide a revived row */
    cell_wait_healthy(RETENTION_S * CH_S);
    commit(api, ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "Other", "other")));
    MUST(ds_query(api, &cell.arena, BASE_BYTES_EMPTY, &(struct ds_asked){ .kind = "Victim" },
                  &found, &count),
         "%s", api->said);
    MUST(!count, "the deleted entity has returned");
    MUST(collected, "the tombstones are never collected");
}

static void table_was_down(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    write_and_delete(&api);
    cell_rest(2 * RETENTION_S * CH_S, 2 * RETENTION_S * CH_S);
    late.stuck = false;
    deliver_and_check(&api);
    ds_close(&api);
    cell_down();
}

/* Timestamps follow a jump of the clocks only at an election (T3). */
static void clocks_jumped(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    cell_up();
    ds_open(&api, cell_env(), 0);
    write_and_delete(&api);
    for (size_t i = 0; i < CELL_MACHINES; i++)
        cell_clock_step(i, 1800 * (CH_S / CH_US));
    cell_rest(5 * CH_S, 5 * CH_S);
    late.stuck = false;
    kill_txservers();
    deliver_and_check(&api);
    ds_close(&api);
    cell_down();
}

static void run(ch_fiber_fn *story, bool sharded)
{
    cell_begin(ch_sim_seed(1),
               &(struct cell_options){ .history_s = RETENTION_S,
                                       .spread = sharded,
                                       .limits = (const char *[]){ "--spread-commits=0", NULL } });
    ch_sim_do(cell.sim, story, NULL, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, a_late_write_revives_nothing_after_the_table_was_down, .timeout = 600)
{
    run(table_was_down, false);
}

Test(sim_cell, a_late_write_of_another_shard_revives_nothing, .timeout = 600)
{
    run(table_was_down, true);
}

Test(sim_cell, a_late_write_revives_nothing_after_the_clocks_jumped, .timeout = 600)
{
    run(clocks_jumped, false);
}
