/* test_background.c: old versions go, however large the rows before them are, however often leaders
 * change, and whatever another database does (README.md, G8). What stalls shows as a trouble. */
#include "groups.h"

static const char *const often[] = { "--shards=1", "--retention=2s", "--sweep-behind=1s",
                                     "--sweep-every=2s", NULL };
static const char *const seldom[] = { "--shards=1", "--retention=2s", "--sweep-behind=1s", NULL };

/* Writes or deletes `count` rows, whose keys are the prefix and a number. */
static CH_WAITS void put_rows(const char *database, const char *prefix, size_t count, bool gone)
{
    struct base_arena arena = { 0 };
    uint64_t id[2] = { 12, ++next_id };
    uint64_t at;
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, count);
    for (size_t i = 0; i < count; i++)
        writes[i] = (struct txn_write){ key_of(base_arena_printf(&arena, "%s%04zu", prefix, i)),
                                        gone, base_bytes_str(gone ? "" : "v") };
    struct txn_commit commit = { .writes = writes,
                                 .write_count = count,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, database, &commit, soon(), &at));
    base_arena_free(&arena);
}

/* One deleted row, whose key is the prefix and 0000. A later commit takes the horizon past it. */
static CH_WAITS void leave_garbage(const char *database, const char *prefix)
{
    put_rows(database, prefix, 1, true);
    rest(4 * CH_S);
    put_rows(database, "clock", 1, false);
}

static bool is_pruned(const char *database, const char *prefix)
{
    struct base_buf row = { 0 };
    base_buf_printf(&row, "%s%c%s0000", database, 0, prefix);
    size_t cells = tablet_double_cells(world->tablet, "txdata", base_buf_bytes(&row));
    base_buf_free(&row);
    return cells == 0;
}

static void make_large(struct base_bytes prefix, ch_time each)
{
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .delay_min = 50 * CH_US,
                                                                        .delay_max = 300 * CH_US,
                                                                        .large = prefix,
                                                                        .large_row = each });
}

static void behind_large_rows(void *arg)
{
    CH_FIBER_ENTRY();
    make_large(BASE_BYTES_LIT("media\0photo"), 20 * CH_MS);
    put_rows("media", "photo", 1000, false);
    leave_garbage("media", "z");
    leave_garbage("shop", "z");
    rest(20 * CH_S);
    cr_assert(is_pruned("shop", "z"));
    cr_assert(!is_pruned("media", "z"), "the rows are not large");
    rest(300 * CH_S);
    cr_assert(is_pruned("media", "z"));
    cr_assert(!is_troubled(0, "", ""));
}

Test(background, large_rows_hold_up_neither_their_database_nor_the_next)
{
    run(behind_large_rows, 1, often);
}

static void one_huge_row(void *arg)
{
    CH_FIBER_ENTRY();
    make_large(BASE_BYTES_LIT("media\0hot"), 30 * CH_S);
    put_rows("media", "hot", 1, false);
    leave_garbage("media", "z");
    rest(200 * CH_S);
    cr_assert(is_pruned("media", "z"));
}

Test(background, a_row_that_takes_longer_than_a_call_is_passed)
{
    run(one_huge_row, 1, often);
}

static void short_terms(void *arg)
{
    CH_FIBER_ENTRY();
    make_large(BASE_BYTES_LIT("media\0photo"), 20 * CH_MS);
    put_rows("media", "photo", 1000, false);
    leave_garbage("media", "z");
    leave_garbage("shop", "z");
    for (int term = 0; term < 40 && !is_pruned("media", "z"); term++) {
        rest(115 * CH_S);
        restart();
    }
    cr_assert(is_pruned("media", "z") && is_pruned("shop", "z"));
    rest(400 * CH_S);
    for (int i = 0; i < 40 && tablet_double_rows(world->tablet, "txdata") > 1002; i++)
        rest(10 * CH_S); /* a later round may be under way, with notes of its own */
    cr_assert_eq(tablet_double_rows(world->tablet, "txdata"), 1002, "notes are left");
}

Test(background, a_round_goes_on_in_the_next_term)
{
    /* Each term is shorter than the pause between rounds, and than the large database takes. */
    run(short_terms, 1, seldom);
}

static void failing_database(void *arg)
{
    CH_FIBER_ENTRY();
    make_large(BASE_BYTES_LIT("media\0photo"), 3600 * CH_S);
    put_rows("media", "photo", 1, false);
    leave_garbage("media", "z");
    leave_garbage("shop", "z");
    rest(300 * CH_S);
    cr_assert(is_pruned("shop", "z") && !is_pruned("media", "z"));
    for (int i = 0; i < 150; i++, rest(CH_S))
        cr_assert(is_troubled(0, "pruning of shard 0", "database media"));
    make_large(BASE_BYTES_EMPTY, 0);
    rest(100 * CH_S);
    cr_assert(is_pruned("media", "z") && !is_troubled(0, "", ""));
}

Test(background, a_failing_database_is_named_and_passed_over)
{
    run(failing_database, 1, often);
}

static void hidden_database(void *arg)
{
    CH_FIBER_ENTRY();
    leave_garbage("media", "z");
    make_large(BASE_BYTES_LIT("media\0"), 3600 * CH_S);
    for (int round = 0; round < 2; round++) {
        leave_garbage("blog", "z");
        leave_garbage("shop", "z");
        rest(400 * CH_S);
        cr_assert(is_pruned("blog", "z") && is_pruned("shop", "z"));
        cr_assert(is_troubled(0, "pruning of shard 0", ""));
    }
    make_large(BASE_BYTES_EMPTY, 0);
    rest(100 * CH_S);
    cr_assert(!is_troubled(0, "", ""));
}

Test(background, a_database_whose_rows_all_fail_hides_no_other)
{
    run(hidden_database, 1, often);
}

static void long_keys(void *arg)
{
    CH_FIBER_ENTRY();
    enum { KEYS = 180 };
    static char prefix[8000];
    memset(prefix, 'k', sizeof(prefix) - 1);
    put_rows("db", prefix, KEYS, true);
    leave_garbage("db", "z");
    rest(10 * CH_S);
    cr_assert_eq(tablet_double_rows(world->tablet, "txdata"), 1);
}

Test(background, a_row_with_more_garbage_than_a_step_takes_is_pruned_whole)
{
    /* Keys that differ only behind their first 4,000 bytes share a row of the table. */
    run(long_keys, 1, often);
}

static void dragged_ahead(void *arg)
{
    CH_FIBER_ENTRY();
    const int64_t jump_us = 630 * (CH_S / CH_US);
    uint64_t at;
    OK(put("k", "v", &at));
    ch_sim_clock_jump(world->servers[0].node, jump_us);
    restart();
    OK(put("k", "v", &at));
    rest(10 * CH_S);
    cr_assert(!is_troubled(0, "", ""));
    ch_sim_clock_jump(world->servers[0].node, -jump_us);
    rest(10 * CH_S);
    cr_assert(is_troubled(0, "timestamps of shard 0", "0 h 10 min ahead"));
    restart();
    rest(15 * CH_S);
    cr_assert(is_troubled(0, "timestamps of shard 0", "ahead"));
    rest(500 * CH_S);
    cr_assert(!is_troubled(0, "", ""));
}

Test(background, timestamps_ahead_of_the_clock_show_until_it_has_caught_up)
{
    run(dragged_ahead, 1, seldom);
}

static void owner_away(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    rest(30 * CH_S);
    size_t first = world_leader(world, shard_number(0));
    size_t other = world_leader(world, shard_number(1));
    cr_assert_neq(first, other);
    cr_assert(!is_troubled(first, "", ""));
    ch_sim_net_slow(world->sim, world->servers[other].name, world->servers[first].name, 3 * CH_S);
    rest(100 * CH_S);
    cr_assert(is_troubled(first, "balancing of shard", "database db"));
    ch_sim_net_heal(world->sim);
    rest(30 * CH_S);
    cr_assert(!is_troubled(first, "", ""));
}

Test(background, a_map_that_cannot_be_tended_shows)
{
    run(owner_away, 3, (const char *const[]){ "--spread-commits=0", NULL });
}
