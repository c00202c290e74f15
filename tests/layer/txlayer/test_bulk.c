/* test_bulk.c: loaders that send rows faster than the data table takes them. */
#include "calls.h"
#include "chassis/background.h"
#include "chassis/fault.h"
#include "test.h"

enum { LOADERS = 24, COMMITS = 3, ROWS = 2000 };

static size_t acknowledged; /* rows */

static CH_WAITS struct base_status load(size_t rows, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, rows);
    uint64_t id[2] = { 7, ++next_id }, timestamp;
    bool repeated = false;
    for (size_t i = 0; i < rows; i++)
        writes[i].key = key_of(base_arena_printf(&arena, "row%04d-%04zu", (int)next_id, i));
    struct txn_commit commit = { .writes = writes,
                                 .write_count = rows,
                                 .idempotency_id = base_bytes(id, sizeof(id)),
                                 .repeated = &repeated };
    struct base_status status = txn_commit(client, "db", &commit, deadline, &timestamp);
    acknowledged += base_failed(status) ? 0 : rows;
    cr_assert(!repeated);
    base_arena_free(&arena);
    return status;
}

static void run_loader(void *arg)
{
    CH_FIBER_ENTRY();
    for (int i = 0; i < COMMITS; i++) {
        OK(load(ROWS, soon()));
        cr_assert_leq(acknowledged, tablet_double_counts(world->tablet).mutations + 40000);
    }
}

static CH_WAITS void put_without_delay(void)
{
    uint64_t timestamp;
    ch_time began = ch_now(env());
    OK(put("a", "1", &timestamp));
    cr_assert_lt(ch_now(env()) - began, 150 * CH_MS);
}

static void overload(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather gather;
    OK(load(1, soon()));
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .slow_rows = 50 * CH_MS });
    ch_gather_init(&gather, "loaders");
    for (int i = 0; i < LOADERS; i++)
        ch_gather_add(&gather, run_loader, NULL);
    for (; acknowledged < LOADERS * COMMITS * ROWS; rest(50 * CH_MS))
        put_without_delay();
    ch_gather_wait(&gather);
    uint64_t delayed = ch_sim_probe_count(world->sim, "txlayer bulk commit delayed");
    cr_assert(delayed > 0 && delayed <= LOADERS * COMMITS);
    cr_assert_eq(ch_sim_probe_count(world->sim, "txlayer bulk commit refused"), 0);
}

Test(bulk, loaders_keep_the_pace_of_the_table)
{
    /* No commit is refused or sent again, few rows wait in memory, and small commits pass. */
    run(overload, 1, NULL);
}

static void stall(void *arg)
{
    CH_FIBER_ENTRY();
    OK(load(1, soon()));
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .lose_before = 1000 });
    OK(load(300, soon()));
    cr_assert_eq(base_status_drop(load(300, ch_in(env(), 5 * CH_S))), BASE_DEADLINE_EXCEEDED);
    cr_assert_gt(ch_sim_probe_count(world->sim, "txlayer bulk commit refused"), 1);
    put_without_delay();
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ 0 });
    OK(load(300, soon()));
}

Test(bulk, a_stalled_table_stops_only_loaders)
{
    /* The client waits out each refusal, so its caller never sees RESOURCE_EXHAUSTED. */
    world_on_start = world_use_small_bulk;
    run(stall, 1, NULL);
}

enum { GET_ROWS = 32, LARGE_ROW_BYTES = 9000, WALK_GETS = 10 };

/* Reads or writes large rows, GET_ROWS at a time. Returns how many were read from the table. */
static CH_WAITS size_t walk(int from, int to, bool writes)
{
    size_t before = tablet_double_counts(world->tablet).rows_read;
    for (int get = from; get < to; get++) {
        struct base_arena arena = { 0 };
        struct txn_key keys[GET_ROWS];
        struct txn_value values[GET_ROWS];
        uint64_t at;
        for (int i = 0; i < GET_ROWS; i++) {
            const char *key = base_arena_printf(&arena, "large%02d-%02d", get, i);
            keys[i] = key_of(key);
            if (writes)
                OK(put(key, base_arena_printf(&arena, "%*s", LARGE_ROW_BYTES, ""), &at));
        }
        OK(txn_get(client, "db", 0, keys, GET_ROWS, soon(), &arena, values, &at));
        base_arena_free(&arena);
    }
    return tablet_double_counts(world->tablet).rows_read - before;
}

static void walk_beyond_the_cache(void *arg)
{
    CH_FIBER_ENTRY();
    walk(0, WALK_GETS, true);
    rest(5 * CH_S);
    walk(0, WALK_GETS, false);
    cr_assert_lt(walk(0, WALK_GETS, false), WALK_GETS * GET_ROWS / 2);
    for (int i = 0; i < 100; i++) /* rows that are read often get in */
        walk(0, 1, false);
    cr_assert_lt(walk(0, 1, false), GET_ROWS / 4);
}

Test(bulk, a_walk_over_large_rows_does_not_empty_the_row_cache)
{
    run(walk_beyond_the_cache, 1,
        (const char *const[]){ "--cache-bytes=2MiB", "--sweep-every=10h", NULL });
}

static void get_in_background(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct txn_key key = key_of("large00-00");
    struct txn_value value;
    uint64_t at;
    walk(0, WALK_GETS, true); /* the later rows evict the first */
    rest(5 * CH_S);
    OK(txn_read_timestamp(client, "db", soon(), &at));
    ch_background_begin();
    size_t before = tablet_double_counts(world->tablet).rows_read;
    for (int i = 0; i < 10; i++)
        OK(txn_get(client, "db", at, &key, 1, soon(), &arena, &value, NULL));
    cr_assert_geq(tablet_double_counts(world->tablet).rows_read - before, 10);
    base_arena_free(&arena);
}

Test(bulk, a_background_get_of_a_snapshot_fills_no_cache)
{
    run(get_in_background, 1,
        (const char *const[]){ "--cache-bytes=2MiB", "--sweep-every=10h", NULL });
}
