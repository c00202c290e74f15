/* A young cell under bulk writes of megabytes, on real, simulated blockstore daemons of which one
 * after the other is slow, stands still or vanishes. Whatever happened: as soon as there is peace,
 * every writer gets on within seconds, and what was acknowledged is there. Replay: STRATA_SEED=n.
 * */
#include <stdio.h>
#include <stdlib.h>

#include "cell_store.h"
#include "excused.h"
#include "seeds.h"
#include "test.h"

enum { WRITERS = 4, ROWS = 20, VALUE = 100000, BATCHES_MAX = 100, TROUBLE_S = 40, PEACE_S = 20 };

struct bulk {
    struct cell *cell;
    struct ch_env *env;
    struct tab_client *client;
    bool stop, peace;
    int next;
    bool acknowledged[BATCHES_MAX];
    int in_peace;
    ch_time longest;
};

static void key_of(char *key, size_t size, int batch, int row)
{
    snprintf(key, size, "%02x-%05d-%02d", (batch * 53 + row * 29) & 0xff, batch, row);
}

static CH_WAITS struct base_status write_batch(struct bulk *bulk, int batch)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__MutateRowsRequest request =
        GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__MutateRowsRequest__Entry *entries[ROWS];
    uint8_t *value = base_arena_alloc(&arena, VALUE);
    memset(value, 'a' + batch % 26, VALUE);
    request.table_name = ch_data_str(CELL_TABLE);
    request.n_entries = ROWS;
    request.entries = entries;
    for (int i = 0; i < ROWS; i++) {
        char *key = base_arena_alloc(&arena, 32);
        key_of(key, 32, batch, i);
        Google__Bigtable__V2__Mutation__SetCell *set =
            CH_MESSAGE(&arena, Google__Bigtable__V2__Mutation__SetCell,
                       google__bigtable__v2__mutation__set_cell);
        Google__Bigtable__V2__Mutation *mutation =
            CH_MESSAGE(&arena, Google__Bigtable__V2__Mutation, google__bigtable__v2__mutation);
        entries[i] = CH_MESSAGE(&arena, Google__Bigtable__V2__MutateRowsRequest__Entry,
                                google__bigtable__v2__mutate_rows_request__entry);
        entries[i]->row_key = ch_data_str(key);
        entries[i]->mutations = BASE_NEW_ARRAY(&arena, Google__Bigtable__V2__Mutation *, 1);
        entries[i]->mutations[0] = mutation;
        entries[i]->n_mutations = 1;
        mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
        mutation->set_cell = set;
        set->family_name = ch_data_str("f");
        set->column_qualifier = ch_data_str("q");
        set->timestamp_micros = 1000;
        set->value = ch_data_of(base_bytes(value, VALUE));
    }
    struct base_status status =
        tab_mutate_rows(bulk->client, &request, cell_in(bulk->cell, 60 * CH_S));
    base_arena_free(&arena);
    return status;
}

static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct bulk *bulk = arg;
    while (!bulk->stop && bulk->next < BATCHES_MAX) {
        int batch = bulk->next++;
        ch_time begin = ch_now(bulk->env);
        struct base_status status = write_batch(bulk, batch);
        bulk->acknowledged[batch] = !base_failed(status);
        excused_add("batches", base_failed(status), 1);
        bulk->in_peace += bulk->peace && !base_failed(status);
        if (ch_now(bulk->env) - begin > bulk->longest)
            bulk->longest = ch_now(bulk->env) - begin;
        base_status_free(&status);
        ch_sleep_until(bulk->env, ch_in(bulk->env, (ch_time)ch_random_below(bulk->env, 5 * CH_S)));
    }
}

static void trouble_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct bulk *bulk = arg;
    while (!bulk->peace)
        cell_store_trouble(bulk->cell);
}

static CH_WAITS void check(struct bulk *bulk)
{
    for (int batch = 0; batch < bulk->next; batch++) {
        for (int i = 0; i < ROWS && bulk->acknowledged[batch]; i += 7) {
            struct base_arena arena = { 0 };
            struct tab_row *row;
            char key[32];
            key_of(key, sizeof(key), batch, i);
            struct base_status status =
                cell_read_row(bulk->client, key, cell_in(bulk->cell, 20 * CH_S), &arena, &row);
            cr_assert(!base_failed(status), "%s: %s", key, base_status_text(&status));
            cr_assert(row && row->cell_count == 1 && row->cells[0].value.len == VALUE &&
                          row->cells[0].value.data[VALUE - 1] == 'a' + batch % 26,
                      "%s was acknowledged and is lost", key);
            base_arena_free(&arena);
        }
    }
}

static void bulk_task(void *arg)
{
    CH_FIBER_ENTRY();
    struct bulk *bulk = arg;
    struct cell *cell = bulk->cell;
    bulk->env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    bulk->client = cell_client(cell, naming);
    struct base_status status = cell_make_table(bulk->client, bulk->env, 1);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    struct ch_gate writers, trouble;
    ch_gate_init(&writers, bulk->env, "writers");
    ch_gate_init(&trouble, bulk->env, "trouble");
    for (int i = 0; i < WRITERS; i++)
        base_status_drop(ch_gate_spawn(&writers, "writer", writer_fiber, bulk));
    base_status_drop(ch_gate_spawn(&trouble, "trouble", trouble_fiber, bulk));
    ch_sleep_until(bulk->env, ch_in(bulk->env, TROUBLE_S * CH_S));
    bulk->peace = true;
    ch_gate_join_always(&trouble);
    cell_store_calm(cell);
    int before = bulk->in_peace;
    ch_sleep_until(bulk->env, ch_in(bulk->env, PEACE_S * CH_S));
    cr_assert(bulk->in_peace - before >= WRITERS || bulk->next == BATCHES_MAX,
              "%d s after the trouble only %d batches were written", PEACE_S,
              bulk->in_peace - before);
    bulk->stop = true;
    ch_gate_join_always(&writers);
    check(bulk);
    tab_client_free(bulk->client);
    ch_naming_free(naming);
}

static void one_seed(uint64_t seed)
{
    struct bulk *bulk = calloc(1, sizeof(*bulk));
    bulk->cell = cell_new(seed, 2, 1, NULL);
    ch_sim_do(bulk->cell->sim, bulk_task, bulk, cell_in(bulk->cell, 600 * CH_S));
    int acknowledged = 0;
    for (int i = 0; i < BATCHES_MAX; i++)
        acknowledged += bulk->acknowledged[i];
    fprintf(stderr, "seed %llu: %d of %d batches acknowledged, %d in peace, longest %lld ms\n",
            (unsigned long long)seed, acknowledged, bulk->next, bulk->in_peace,
            (long long)(bulk->longest / CH_MS));
    cell_store_tell(bulk->cell);
    cell_free(bulk->cell);
    free(bulk);
}

Test(tablet_bulk, seeds)
{
    FOR_SEEDS (seed, 1, 2)
        one_seed(seed);
    cr_assert(excused_judge());
}
