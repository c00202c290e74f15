/* test_spread.c: the promises of txlayer.h in a database over several shards, and while groups
 * move. */
#include <stdio.h>

#include "groups.h"
#include "tables/tables.h"
#include "txlayer/listing.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };

/* The number of shards that prepare a commit. */
static CH_WAITS uint64_t shares(const char *reads, uint64_t read_at, const char *writes)
{
    uint64_t before = probes("txlayer share prepared"), at;
    OK(commit(0, reads, read_at, writes, &at));
    rest(CH_S);
    return probes("txlayer share prepared") - before;
}

static void slow_table(size_t zone, ch_time by)
{
    tablet_double_faults(world->zones[zone].tablet,
                         &(struct tablet_double_faults){ .slow_rows = by });
}

/* Writes 30 KB to a key within ten seconds, and deletes it. */
static CH_WAITS void churn(const char *key)
{
    char text[400];
    for (int i = 100; i >= 0; i--, rest(100 * CH_MS)) {
        snprintf(text, sizeof(text), "%s=%.*d", key, i ? 300 : 0, 0);
        set(text);
    }
}

static void who(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    cr_assert_eq(shares("b *version", present(), "b=1 b2=1"), 0);
    cr_assert_eq(shares("b1..b9", present(), "b=2"), 0);
    cr_assert_eq(shares("c", present(), "b=3"), 2);
    cr_assert_eq(shares("", present(), "a=1 c=1"), 2);
    cr_assert_eq(shares("b..c", present(), "b=4"), 3);
    cr_assert_eq(shares("", present(), "*version=1"), 3);
    SHOWS("..", 0, "*version=1 a=1 b=4 b2=1 c=1");
}

Test(spread, a_commit_asks_only_the_shards_that_it_needs)
{
    /* S1. Otherwise more shards would not bring more commits. */
    run(who, 3, fixed);
}

static void conflicts(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    spread_abc();
    uint64_t read = set("a=1 b=1 c=1");
    set("c2=1");
    FAILS(BASE_ABORTED, commit(0, "c2", read, "a=2 b=2", &at));
    FAILS(BASE_ABORTED, commit(0, "a..d", read, "a=2", &at));
    set("*version=2");
    FAILS(BASE_ABORTED, commit(0, "*version", read, "b=2", &at));
    SHOWS("a b", 0, "a=1 b=1");
    OK(commit(0, "c", read, "a=3 b=3", &at));
    SHOWS("a b", at - 1, "a=1 b=1");
    SHOWS("a b", at, "a=3 b=3");
}

Test(spread, a_conflict_in_one_shard_stops_the_writes_of_all)
{
    /* Keys, ranges and common rows. */
    run(conflicts, 3, fixed);
}

static void clocks(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t last = 0, at;
    for (int i = 0; i < 3; i++)
        ch_sim_clock_jump(world->servers[i].node, (i - 1) * 7200000000LL);
    spread_abc();
    uint64_t read = present();
    for (int i = 0; i < 60; i++, last = at) {
        const char *writes[] = { "a=1", "b=1", "c=1", "b=2 c=2" };
        OK(commit(0, "", read, writes[ch_random_below(env(), 4)], &at));
        cr_assert_gt(at, last);
        rest((ch_time)ch_random_below(env(), 2) * CH_S);
    }
}

Test(spread, timestamps_follow_real_time_whatever_the_clocks_say)
{
    /* S2. The three leaders are hours apart. */
    run(clocks, 3, fixed);
}

static void run_setter(void *writes)
{
    CH_FIBER_ENTRY();
    set(writes);
}

static void final(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather setter;
    spread_abc();
    set("b=0");
    SHOWS("b", 0, "b=0"); /* the first read after a move asks the other shards */
    ch_sim_net_slow(world->sim, world->servers[world_leader(world, shard_number(0))].name,
                    world->servers[world_leader(world, shard_number(1))].name, 100 * CH_MS);
    ch_gather_init(&setter, "setter");
    ch_gather_add(&setter, run_setter, "b=1");
    rest(50 * CH_MS);
    uint64_t at = present();
    SHOWS("b", at, "b=1");
    ch_gather_wait(&setter);
    SHOWS("b", at + 5000000, "b=1");
    cr_assert_gt(set("b=2"), at + 5000000);
}

Test(spread, a_snapshot_never_changes)
{
    /* S3 and S4: not by a commit whose timestamp is on its way, nor when it was read ahead of
     * time. */
    run(final, 3, fixed);
}

static void over_a_move(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, at;
    spread_abc();
    uint64_t read = set("b1=0 b2=0");
    OK(commit(7, "b1", read, "b1=1", &first));
    move("b", "c", 3);
    FAILS(BASE_ABORTED, commit(0, "b1", read, "b1=2", &at));
    OK(commit(0, "b2", read, "b2=1", &at));
    set("b1=3");
    restart();
    OK(commit(7, "b1", read, "b1=1", &at));
    cr_assert(was_repeated && at == first);
    SHOWS("b1 b2", 0, "b1=3 b2=1");
}

Test(spread, a_move_loses_no_id_and_no_conflict)
{
    /* M2. It also aborts no transaction that has no conflict. */
    run(over_a_move, 3, fixed);
}

static void settles(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    spread_abc();
    uint64_t read = set("b=0");
    set("b=1");
    move("b", "c", 2);
    cr_assert_eq(shares("", 0, "b2=1"), 3);
    rest(330 * CH_S);
    cr_assert_eq(shares("", 0, "b2=2"), 0);
    cr_assert_eq(shares("", 0, "*version=1"), 2);
    FAILS(BASE_ABORTED, commit(0, "b", read, "b=2", &at));
    set("b=3");
    move("b", "c", 1);
    SHOWS("b *version", 0, "b=3 *version=1");
}

Test(spread, former_owners_leave_after_five_minutes)
{
    /* M4. A client that slept meanwhile finds the new map. */
    run(settles, 3, fixed);
    run_zones(settles, 2, 3, 3, fixed);
}

static void unapplied(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    set("b1=1 b2=1");
    SHOWS("b1 b2 b3", 0, "b1=1 b2=1 b3=");
    slow_table(0, 700 * CH_MS);
    move("b", "c", 2);
    set("b1=2 b2= b3=2");
    move("b", "c", 1);
    SHOWS("a..z", 0, "b1=2 b3=2");
    SHOWS("b1 b2 b3", 0, "b1=2 b2= b3=2");
    set("b1=3");
    move("b", "c", 0);
    SHOWS("b0..b9", 0, "b1=3 b3=2");
}

Test(spread, a_new_owner_reads_neither_an_old_table_nor_its_old_cache)
{
    /* M3. The group goes away and comes back while the table lacks its rows. */
    run(unapplied, 3, fixed);
}

static void pruned(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_bytes row = BASE_BYTES_LIT("db\0b");
    spread_abc();
    churn("b2"); /* after a snapshot a delegate serves at once, before it has taken its log */
    size_t slow = world_leader(world, shard_number(1));
    struct tablet_double *table = world->zones[world->servers[slow].zone].tablet;
    tablet_double_cut(table, world->servers[slow].node, true);
    set("b=1");
    move("b", "c", 2);
    set("b=");
    for (int i = 0; i < 60; i++, rest(CH_S)) {
        tablet_double_cut(table, world->servers[slow].node, i < 30);
        set("a=1");
    }
    churn("c"); /* the delete leaves its log */
    restart();
    rest(20 * CH_S);
    for (size_t z = 0; z < world->zone_count; z++)
        cr_assert_eq(tablet_double_cells(world->zones[z].tablet, "txdata", row), 0);
    SHOWS("a..z", 0, "a=1");
}

Test(spread, a_pruned_row_does_not_come_back)
{
    /* G7 and A5. Its former owner writes it late, and has it in its log after a restart. */
    static const char *const flags[] = { "--spread-commits=0", "--retention=5s",
                                         "--log-bytes=32KiB",  "--sweep-every=1s",
                                         "--sweep-behind=1s",  NULL };
    run(pruned, 3, flags);
    run_zones(pruned, 2, 3, 3, flags);
}

static void queue(void *arg)
{
    CH_FIBER_ENTRY();
    char text[40];
    spread_abc();
    for (int i = 0; i < 300; i++) {
        snprintf(text, sizeof(text), "a%03d= b%03d= c%03d=", i, i, i);
        set(text);
    }
    uint64_t before = set("d=1");
    rest(CH_S);
    SHOWS("a..z", 0, "d=1");
    uint64_t read = tablet_double_counts(world->tablet).rows_read;
    SHOWS("a..z", 0, "d=1");
    cr_assert_lt(tablet_double_counts(world->tablet).rows_read - read, 10);
    uint64_t there = set("b150=1");
    SHOWS("a..z", 0, "b150=1 d=1");
    set("b150=");
    SHOWS("a..z", 0, "d=1");
    SHOWS("a..z", there, "b150=1 d=1");
    SHOWS("a..z", before, "d=1");
}

Test(spread, scans_jump_over_deleted_rows_but_not_over_new_ones)
{
    /* S6. A queue stays cheap when its database is spread. */
    run(queue, 3, fixed);
}

static const char *const two_and_a_witness[] = { "--spread-commits=0", "--behind-bytes=4KiB",
                                                 "--log-bytes=6KiB", WORLD_WITNESS, NULL };

static void zone_returns(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    set("b=1 c=1");
    rest(2 * CH_S);
    ch_sim_crash(world->servers[1].node);
    uint64_t missed = set("b=");
    churn("b2");
    set("b2=last");
    world_start(world, 1);
    struct ch_naming *naming = world_naming(world, 1);
    struct txn_client *near = client;
    client = world_client(world, naming, 1);
    for (int i = 0; i < 40; i++, rest(CH_S))
        SHOWS("a..z", 0, "b2=last c=1");
    SHOWS("a..y", 0, "b2=last c=1");
    SHOWS("a..x", missed, "c=1"); /* S9: the copy has no old versions */
    ch_sim_crash(world->servers[0].node);
    rest(40 * CH_S);
    SHOWS("a..z", 0, "b2=last c=1");
    SHOWS("b b2", 0, "b= b2=last");
    cr_assert_eq(probes("its leaders follow the first shard's to this zone"), 1);
    txn_client_free(client);
    ch_naming_free(naming);
    client = near;
}

Test(spread, a_zone_copies_what_any_owner_has_missed)
{
    /* Z7. The first shard has missed nothing there. */
    run_zones(zone_returns, ch_sim_seed(1), 3, 3, two_and_a_witness);
}

/* Only the second zone is left to answer. */
static CH_WAITS void second_zone_shows(const char *expected)
{
    struct txn_client *near = client;
    struct ch_naming *naming = world_naming(world, 1);
    rest(60 * CH_S);
    ch_sim_crash(world->servers[0].node);
    rest(40 * CH_S);
    client = world_client(world, naming, 1);
    SHOWS("a..z", 0, expected);
    txn_client_free(client);
    ch_naming_free(naming);
    client = near;
}

static void former_owner_lags(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    tablet_double_faults(world->zones[1].tablet,
                         &(struct tablet_double_faults){ .stuck = "stuck" });
    set("b=stuck b2=kept");
    move("b", "c", 2);
    ch_sim_crash(world->servers[1].node);
    set("b=");
    churn("c");
    world_start(world, 1);
    rest(40 * CH_S);
    slow_table(1, 0);
    second_zone_shows("b2=kept");
}

Test(spread, a_former_owner_revives_no_row_behind_a_copy)
{
    /* Z8. The zone has missed the new owner's delete, and gets the former owner's write late. */
    run_zones(former_owner_lags, ch_sim_seed(1), 3, 3, two_and_a_witness);
}

/* Writes a row straight to the third zone's table. */
static CH_WAITS void plant(const char *key, uint64_t timestamp)
{
    struct tab_client_options options = { .target = "/zone-c/tabletserver" };
    struct txn__tables tables = { env(), tab_client_new(env(), &options),
                                  BASE_BYTES_LIT(TXN__DATA_TABLE) };
    struct txn__logged_write write = { .key = base_bytes_str(key),
                                       .value = BASE_BYTES_LIT("stale") };
    struct txn__cell_write cell = { BASE_BYTES_LIT("db"), timestamp, &write };
    OK(txn__tables_ensure(&tables, "test", soon()));
    OK(txn__data_put(&tables, &cell, 1, false, soon()));
    tab_client_free(tables.client);
}

static size_t third_zone_versions(struct base_bytes row)
{
    return tablet_double_cells(world->zones[2].tablet, TXN__DATA_TABLE, row);
}

static void zone_joins(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    uint64_t written = set("b=stale b2=kept");
    move("b", "c", 2);
    set("b=");
    plant("b", written);
    cr_assert_eq(third_zone_versions(BASE_BYTES_LIT("db\0b")), 1);
    world_add(world);
    rest(120 * CH_S);
    cr_assert_eq(probes("txlayer zone left behind"), 0, "the copy must be the zone's first");
    cr_assert_eq(third_zone_versions(BASE_BYTES_LIT("db\0b2")), 1);
    cr_assert_gt(third_zone_versions(BASE_BYTES_LIT("db\0b")), 1, "the row has no tombstone");
}

Test(spread, a_new_zone_keeps_no_row_that_another_owner_has_deleted)
{
    /* Z8. The zone has the row as if it had joined the former owner before the write. It joins the
     * new owner after the delete. */
    run_zones(zone_joins, ch_sim_seed(1), 3, 2, fixed);
}

static void crosswise(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    set("b=1 c=1");
    ch_sim_crash(world->servers[1].node);
    churn("c");
    world_start(world, 1);
    rest(4 * CH_S);
    ch_sim_crash(world->servers[0].node);
    txn_client_free(client);
    struct ch_naming *naming = world_naming(world, 1);
    client = world_client(world, naming, 1);
    churn("b2");
    world_start(world, 0);
    SHOWS("a..z", 0, "b=1");
    txn_client_free(client);
    client = NULL;
    ch_naming_free(naming);
}

Test(spread, one_zone_always_has_all_rows)
{
    /* Z7. If each zone lacked those of one owner, neither could scan, and so neither could copy. */
    run_zones(crosswise, ch_sim_seed(1), 3, 3, two_and_a_witness);
}

static void follow(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    for (size_t lost = 0; lost < 3; lost++) {
        ch_sim_crash(world->servers[lost].node);
        rest(40 * CH_S);
        size_t first = world_leader(world, shard_number(0));
        cr_assert(first != SIZE_MAX && world_leader(world, shard_number(1)) == first &&
                  world_leader(world, shard_number(2)) == first);
        world_start(world, lost);
        rest(10 * CH_S);
    }
}

Test(spread, the_leaders_of_a_database_meet_in_one_zone)
{
    /* Or each commit would cross zones twice. */
    run_zones(follow, ch_sim_seed(1), 3, 3, fixed);
}

static void others(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct txn_locker old = { { 1 }, 1 }, young = { { 2 }, 2 };
    struct txn_key key = { BASE_BYTES_LIT("b"), BASE_BYTES_LIT("b") };
    struct txn_write write = { key };
    struct txn_commit locked = {
        .writes = &write, .write_count = 1, .idempotency_id = base_bytes(old.id, 16), .locker = &old
    };
    const char **names;
    uint64_t at = 0;
    size_t count;
    spread_abc();
    uint64_t first = set("b=1");
    OK(txn_databases(client, soon(), &arena, &names, &count));
    cr_assert(count == 1 && strcmp(names[0], "db") == 0);
    struct base_bytes mark = BASE_BYTES_EMPTY;
    struct txn_listing changed, named;
    for (const char *const *prefix =
             (const char *const[]){ "d", "db", "c", "da", "dbx", "e", NULL };
         *prefix; prefix++) {
        OK(txn_databases_named(client, *prefix, 5, soon(), &arena, &named));
        cr_assert_eq(named.count, strncmp("db", *prefix, strlen(*prefix)) == 0, "%s", *prefix);
    }
    OK(txn_databases_changed(client, &mark, soon(), &arena, &changed));
    for (const char *const *write = (const char *const[]){ "a=1", "c=1", NULL }; *write; write++) {
        set(*write);
        OK(txn_databases_changed(client, &mark, soon(), &arena, &changed));
        cr_assert(changed.count > 0 && strcmp(changed.names[0], "db") == 0, "%s", *write);
    }
    OK(txn_retention_set(client, "db", 100, soon()));
    OK(txn_lock(client, "db", &(struct txn_lock){ &old, false, &key, 1 }, soon(), &at));
    cr_assert_geq(at, first);
    FAILS(BASE_ABORTED,
          txn_lock(client, "db", &(struct txn_lock){ &young, true, &key, 1 }, soon(), &at));
    OK(txn_commit(client, "db", &locked, soon(), &at));
    OK(txn_lock(client, "db", &(struct txn_lock){ &young, true, &key, 1 }, soon(), &at));
    move("b", "c", 3);
    rest(60 * CH_S);
    set("b=2");
    SHOWS("b", first, "b=1");
    rest(60 * CH_S);
    FAILS(BASE_INVALID_ARGUMENT,
          txn_get(client, "db", first, &key, 1, soon(), &arena, &(struct txn_value){ 0 }, NULL));
    base_arena_free(&arena);
}

Test(spread, retention_lists_and_locks_work_as_before)
{
    /* They are kept by all shards, or by the first. */
    run(others, 3,
        (const char *const[]){ "--spread-commits=0", "--retention=10s", "--sweep-every=1s",
                               "--sweep-behind=1s", NULL });
}

static void refused(void *arg)
{
    CH_FIBER_ENTRY();
    set("a=1");
    rest(20 * CH_S); /* until its members have joined, a shard is refused for that */
    FAILS(BASE_INVALID_ARGUMENT,
          txn_move(client, "db", BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, 4, soon()));
    cr_assert_eq(shares("", 0, "a=2 z=2"), 0);
}

Test(spread, a_move_needs_its_shard)
{
    /* A refused one leaves the database as it was. */
    run(refused, 3, fixed);
}

static void run_steady_writer(void *stop)
{
    CH_FIBER_ENTRY();
    for (; !*(bool *)stop; rest(50 * CH_MS))
        set("a=1");
}

static void lagging(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather writer;
    bool stop = false;
    spread_abc();
    set("b=1");
    slow_table(0, 4500 * CH_MS);
    ch_gather_init(&writer, "writer");
    ch_gather_add(&writer, run_steady_writer, &stop);
    move("b", "c", 3);
    rest(15 * CH_S);
    ch_time begun = ch_now(env());
    SHOWS("b", 0, "b=1");
    cr_assert_lt(ch_now(env()) - begun, CH_S);
    stop = true;
    ch_gather_wait(&writer);
}

Test(spread, a_new_owner_waits_only_for_rows_from_before_the_move)
{
    /* M3. The table of a busy owner is always behind. */
    run(lagging, 3, fixed);
}
