/* test_horizons.c: the floors and horizons that the data table is told: README.md, invariants G1 to
 * G9 and Z4. The table drops and leaves out at once whatever they allow. */
#include <stdio.h>

#include "groups.h"
#include "placed.h"
#include "tables/tables.h"
#include "tablet_double_versions.h"

#define BRISK "--sweep-behind=1s", "--sweep-every=2s", "--spread-commits=0"
#define FLAGS(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define ONE_SHARD FLAGS(BRISK, "--shards=1", "--retention=10s")
#define SHARDED FLAGS(BRISK, "--retention=10s")
#define TROUBLE "collection of shard"

static const ch_time COLLECTED = 20 * CH_S; /* after a version's death, with these flags */

static struct versions_told *told(size_t zone, const char *database)
{
    return versions_told(tablet_double_versions(world->zones[zone].tablet),
                         base_bytes(database, strlen(database) + 1));
}

static bool floor_has_passed(size_t zone, uint64_t timestamp)
{
    return told(zone, "db")->floor_us > (int64_t)timestamp * TXN__TIMESTAMP_SCALE;
}

static size_t versions(size_t zone, const char *database, const char *key)
{
    char row[32];
    int len = snprintf(row, sizeof(row), "%s%c%s", database, 0, key);
    return tablet_double_cells(world->zones[zone].tablet, "txdata", base_bytes(row, (size_t)len));
}

static void set_faults(size_t zone, struct tablet_double_faults faults)
{
    tablet_double_faults(world->zones[zone].tablet, &faults);
}

/* Leaves a tombstone under the key "k". */
static CH_WAITS void delete_in(const char *database)
{
    uint64_t id[2] = { 13, ++next_id };
    uint64_t at = 0;
    struct txn_commit commit = { .writes = &(struct txn_write){ key_of("k"), true },
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(client, database, &commit, soon(), &at));
}

/* With a short log, members forget the earlier commits. */
static CH_WAITS void fill_log(void)
{
    char text[1000];
    snprintf(text, sizeof(text), "filler=%0900d", 0);
    for (int i = 0; i < 40; i++, rest(250 * CH_MS))
        set(text);
}

static void restart_an_hour_later(void)
{
    for (size_t i = 0; i < world->server_count; i++) {
        if (ch_sim_running(world->servers[i].node))
            ch_sim_crash(world->servers[i].node);
        ch_sim_clock_jump(world->servers[i].node, 3600 * (CH_S / CH_US));
        world_start(world, i);
    }
}

static CH_WAITS uint64_t log_entries(void)
{
    struct base_arena arena = { 0 };
    uint64_t last = placed_group(world, 0, 0, &arena)->last;
    base_arena_free(&arena);
    return last;
}

static uint64_t table_reads(void)
{
    return tablet_double_counts(world->tablet).reads;
}

/* ---- idle databases ---- */

static void idle(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("a=1 k=1");
    rest(COLLECTED); /* until then it looks up the row of ended ranges */
    uint64_t reads = table_reads();
    rest(650 * CH_S);
    uint64_t entries = log_entries();
    uint64_t calls = told(0, "db")->calls;
    rest(60 * CH_S);
    cr_assert_eq(table_reads(), reads);
    cr_assert_eq(log_entries(), entries);
    cr_assert_gt(told(0, "db")->calls, calls, "a restarted tabletserver would have no horizon");
    set("k=");
    rest(COLLECTED);
    cr_assert(versions(0, "db", "k") == 0 && versions(0, "db", "a") == 1);
}

Test(horizons, an_idle_database_costs_no_reads_and_at_last_no_log_entries)
{
    run(idle, 1, ONE_SHARD);
}

static void woken(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("k=1");
    rest(600 * CH_S);
    cr_assert_lt(told(0, "db")->calls, 15);
    uint64_t at = set("k=2");
    rest(21 * CH_S); /* the floor's distance, and a tick */
    cr_assert(floor_has_passed(0, at));
}

Test(horizons, turns_become_rare_until_the_next_commit)
{
    run(woken, 1, FLAGS("--shards=1"));
}

static void idle_zones(void *arg)
{
    CH_FIBER_ENTRY();
    rest(10 * CH_S); /* all zones join */
    uint64_t at = set("a=1 k=1");
    set("a=2 k=");
    rest(9 * CH_S);
    SHOWS("a..z", at, "a=1 k=1");
    rest(COLLECTED);
    for (size_t zone = 0; zone < world->zone_count; zone++)
        cr_assert(versions(zone, "db", "k") == 0 && versions(zone, "db", "a") == 1, "%zu", zone);
}

static void idle_zones_with_horizons(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    idle_zones(arg);
}

Test(horizons, an_idle_shard_collects_in_every_zone_and_on_either_service)
{
    run_zones(idle_zones_with_horizons, ch_sim_seed(1), 3, 3, ONE_SHARD);
    run_zones(idle_zones, ch_sim_seed(1), 3, 3, ONE_SHARD);
}

static void listed(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    delete_in("blog");
    delete_in("media");
    delete_in("shop");
    fill_log();
    set_faults(0, (struct tablet_double_faults){ .large = BASE_BYTES_LIT("media\0"),
                                                 .large_row = 3600 * CH_S });
    cr_assert_eq(versions(0, "shop", "k"), 1);
    restart();
    rest(70 * CH_S);
    cr_assert(!versions(0, "blog", "k") && !versions(0, "shop", "k"));
    cr_assert(versions(0, "media", "k") && is_troubled(0, TROUBLE, "fails"));
    set_faults(0, (struct tablet_double_faults){ 0 });
    rest(10 * CH_S);
    cr_assert(!versions(0, "media", "k") && !is_troubled(0, "", ""));
}

Test(horizons, a_new_leader_finds_databases_of_only_tombstones_and_beyond_an_unreadable_one)
{
    run(listed, 1, FLAGS(BRISK, "--shards=1", "--retention=60s", "--log-bytes=6KiB"));
}

static void upgraded(void *arg)
{
    CH_FIBER_ENTRY();
    set("a=1 k=");
    rest(COLLECTED);
    cr_assert_eq(versions(0, "db", "k"), 0);
    set("k=");
    world_take_horizons(world);
    rest(5 * CH_S);
    uint64_t rows = tablet_double_counts(world->tablet).rows_read;
    cr_assert_eq(versions(0, "db", "k"), 1);
    rest(COLLECTED);
    cr_assert(versions(0, "db", "k") == 0 && tablet_double_counts(world->tablet).rows_read == rows);
}

Test(horizons, the_sweep_ends_when_the_table_begins_to_take_them)
{
    run(upgraded, 1, ONE_SHARD);
}

/* ---- what holds them back ---- */

static void held(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_hold *hold = NULL;
    world_take_horizons(world);
    uint64_t at = set("k=1");
    uint64_t deleted = set("k=");
    OK(txn_hold_new(client, soon(), &hold));
    rest(2 * COLLECTED);
    cr_assert(floor_has_passed(0, deleted));
    SHOWS("a..z", at, "k=1");
    txn_hold_free(hold);
    rest(COLLECTED);
    cr_assert_eq(versions(0, "db", "k"), 0);
}

Test(horizons, a_hold_stops_the_horizon_but_not_the_floor)
{
    /* G5. */
    run(held, 1, ONE_SHARD);
}

static void restarted(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    uint64_t deleted = set("k=");
    rest(CH_S);
    restart_an_hour_later();
    rest(290 * CH_S);
    cr_assert(floor_has_passed(0, deleted) && versions(0, "db", "k") == 1);
    rest(20 * CH_S);
    cr_assert_eq(versions(0, "db", "k"), 0);
}

Test(horizons, a_restart_holds_the_horizon_back_for_five_minutes_but_not_the_floor)
{
    /* G9. A write of the earlier process may still be in flight. */
    run(restarted, 1, FLAGS(BRISK, "--shards=1", "--retention=1800s"));
}

static void short_terms(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("k=");
    for (int term = 0; term < 8; term++) {
        size_t index;
        while ((index = world_leader(world, 0)) == SIZE_MAX)
            rest(100 * CH_MS);
        struct ch_sim_node *leader = world->servers[index].node;
        ch_sim_pause(leader, true);
        rest(5 * CH_S);
        ch_sim_pause(leader, false);
        rest(10 * CH_S);
    }
    cr_assert_eq(versions(0, "db", "k"), 0);
}

Test(horizons, elections_do_not_hold_them_back)
{
    /* G9. No term lasts as long as a write may travel. */
    run(short_terms, 3, FLAGS(BRISK, "--shards=1", "--retention=60s"));
}

static void retained(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("k=0");
    rest(5 * CH_S); /* the retention row is cached as missing */
    OK(txn_retention_set(client, "db", TXN_RETENTION_WEEK_S, soon()));
    uint64_t at = set("k=1");
    set("k=");
    delete_in("shop");
    rest(COLLECTED);
    SHOWS("a..z", at, "k=1");
    cr_assert(told(0, "db")->lasting && !told(0, "shop")->lasting && !versions(0, "shop", "k"));
    OK(txn_retention_set(client, "db", 0, soon()));
    rest(COLLECTED);
    cr_assert_eq(versions(0, "db", "k"), 0);
}

static void retained_elsewhere(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    move("", "b", 1); /* the first shard keeps no entity group */
    retained(arg);
}

static void retained_after_listing(void *arg)
{
    CH_FIBER_ENTRY();
    set("k=0");
    restart(); /* all shards list the database, and only its first sees its commits (G3) */
    retained(arg);
}

Test(horizons, a_retention_counts_although_its_row_was_cached_as_missing)
{
    /* G6. */
    run(retained_after_listing, 1, SHARDED);
    run(retained_elsewhere, 1, SHARDED);
}

static void copying(void *arg)
{
    CH_FIBER_ENTRY();
    enum { AWAY = 2 };
    world_take_horizons(world);
    rest(10 * CH_S);
    set("k=1");
    rest(3 * CH_S);
    ch_sim_crash(world->servers[AWAY].node);
    set("k= z=stuck");
    fill_log();
    fill_log();
    set_faults(AWAY, (struct tablet_double_faults){ .stuck = "stuck" });
    uint64_t calls = told(AWAY, "db")->calls;
    restart_an_hour_later();
    rest(90 * CH_S); /* a restart holds the horizon back for the retention (G9) */
    cr_assert_eq(told(AWAY, "db")->calls, calls);
    cr_assert(!versions(0, "db", "k") && versions(AWAY, "db", "k"));
    set_faults(AWAY, (struct tablet_double_faults){ 0 });
    rest(90 * CH_S);
    cr_assert_eq(versions(AWAY, "db", "z"), 1);
    cr_assert_eq(versions(AWAY, "db", "k"), 0);
}

Test(horizons, a_zone_gets_none_while_it_copies_and_then_collects_what_the_copy_deleted)
{
    /* Z4. The copy's tombstones are an hour later than the database's last commit. */
    run_zones(
        copying, ch_sim_seed(1), 3, 3,
        FLAGS(BRISK, "--shards=1", "--retention=60s", "--log-bytes=6KiB", "--behind-bytes=4KiB"));
}

static void copied(void *arg)
{
    CH_FIBER_ENTRY();
    enum { NEW = 2 };
    world_take_horizons(world);
    set("k=stuck");
    for (int i = 0; i < 200; i++, rest(50 * CH_MS))
        delete_in("shop"); /* until the log has no commit of "db" */
    set_faults(NEW, (struct tablet_double_faults){ .stuck = "stuck" });
    world_add(world);
    rest(60 * CH_S);
    cr_assert(!versions(NEW, "db", "k") && !told(NEW, "db")->calls);
    set_faults(NEW, (struct tablet_double_faults){ 0 });
    rest(30 * CH_S);
    cr_assert_eq(versions(NEW, "db", "k"), 1);
    cr_assert_gt(told(NEW, "db")->calls, 0);
}

Test(horizons, a_new_zone_lists_the_databases_that_its_copy_has_brought)
{
    run_zones(copied, ch_sim_seed(1), 3, 2, FLAGS(BRISK, "--shards=1", "--log-bytes=6KiB"));
}

static void lagging(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    spread_abc();
    set_faults(0, (struct tablet_double_faults){ .stuck = "stuck" });
    uint64_t at = set("b=stuck b2=kept");
    move("b", "c", 2);
    uint64_t deleted = set("b=");
    rest(COLLECTED);
    cr_assert(!floor_has_passed(0, at) && versions(0, "db", "b") == 1);
    /* The floor may pass after the owners have answered a scan, and before it reads the table. */
    told(0, "db")->floor_us = (int64_t)(deleted + 1) * TXN__TIMESTAMP_SCALE;
    SHOWS("a..z", 0, "b2=kept");
    set_faults(0, (struct tablet_double_faults){ 0 });
    rest(COLLECTED);
    cr_assert_eq(versions(0, "db", "b"), 0);
}

Test(horizons, a_lagging_former_owner_holds_them_back_and_its_deleted_row_stays_deleted)
{
    /* G7 and S5. */
    run(lagging, 1, SHARDED);
}

static void other_owner(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    spread_abc();
    set("k=1");
    rest(320 * CH_S); /* the moves are settled (M4) */
    restart_an_hour_later();
    rest(COLLECTED);
    set("k=");
    rest(COLLECTED);
    cr_assert_eq(versions(0, "db", "k"), 0);
}

Test(horizons, they_pass_commits_that_the_first_shard_does_not_see)
{
    run(other_owner, 1, SHARDED);
}

static void unlogged(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    rest(20 * CH_S);
    size_t zone = (world_leader(world, 0) + 1) % 3;
    set_faults(zone, (struct tablet_double_faults){ .slow_rows = 4500 * CH_MS });
    uint64_t at = set("k=1");
    rest(4 * CH_S);
    for (size_t i = 1; i < 3; i++)
        ch_sim_net_cut(world->sim, world->servers[zone].host, world->servers[(zone + i) % 3].host,
                       true);
    uint64_t calls = told(zone, "db")->calls;
    rest(COLLECTED);
    cr_assert(versions(zone, "db", "k") == 1 && told(zone, "db")->calls > calls);
    cr_assert(!floor_has_passed(zone, at));
    ch_sim_net_heal(world->sim);
    rest(COLLECTED);
    cr_assert(floor_has_passed(zone, at));
}

Test(horizons, the_floor_stays_below_a_commit_that_the_log_does_not_record_as_applied)
{
    /* A1. The delegate has applied the commit, and cannot tell the leader. */
    run_zones(unlogged, ch_sim_seed(1), 3, 3, FLAGS(BRISK, "--shards=1"));
}

static void unapplied(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("k=1");
    rest(CH_S);
    set_faults(0, (struct tablet_double_faults){ .stuck = "stuck" });
    uint64_t at = set("k=stuck");
    rest(COLLECTED);
    cr_assert(told(0, "db")->calls && !floor_has_passed(0, at));
}

Test(horizons, they_stay_below_a_commit_that_the_table_lacks)
{
    /* G2. */
    run(unapplied, 1, ONE_SHARD);
}

/* ---- troubles ---- */

static void failing(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    told(0, "media")->hangs = true;
    delete_in("media");
    delete_in("shop");
    rest(2 * COLLECTED);
    cr_assert(versions(0, "media", "k") && !versions(0, "shop", "k"));
    for (int i = 0; i < 10; i++, rest(CH_S))
        cr_assert(is_troubled(0, TROUBLE, "fails in database media"));
    told(0, "media")->hangs = false;
    rest(10 * CH_S);
    cr_assert(!versions(0, "media", "k") && !is_troubled(0, "", ""));
}

Test(horizons, a_failing_database_is_named_and_holds_up_no_other)
{
    /* G8. */
    run(failing, 1, ONE_SHARD);
}

static void behind(void *arg)
{
    CH_FIBER_ENTRY();
    struct versions_told *db = told(0, "db");
    world_take_horizons(world);
    db->overdue_bytes = 3 << 20;
    set("k=1");
    rest(60 * CH_S);
    db->hangs = true;
    rest(15 * CH_S);
    cr_assert(!is_troubled(0, "", ""), "one failure is no trouble");
    rest(30 * CH_S);
    cr_assert(is_troubled(0, TROUBLE, "fails"));
    db->hangs = false;
    rest(20 * CH_S);
    cr_assert(!is_troubled(0, "", ""));
    rest(250 * CH_S);
    cr_assert(is_troubled(0, TROUBLE, "is behind in database db: 3 MiB"));
    db->overdue_bytes = 0;
    rest(15 * CH_S);
    cr_assert(!is_troubled(0, "", ""));
}

Test(horizons, overdue_versions_and_failures_each_show_only_while_they_last)
{
    run(behind, 1, FLAGS("--shards=1"));
}

/* ---- reads ---- */

static void long_key(void *arg)
{
    CH_FIBER_ENTRY();
    static char text[TXN__ROW_KEY_MAX + 100];
    struct base_arena arena = { 0 };
    struct txn_value value;
    uint64_t at = 0;
    world_take_horizons(world);
    memset(text, 'k', sizeof(text) - 1);
    OK(put(text + 1, "in the same row of the table", &at));
    OK(put(text, NULL, &at));
    fill_log();
    restart();
    struct txn_key key = key_of(text);
    OK(txn_get(client, "db", 0, &key, 1, soon(), &arena, &value, NULL));
    cr_assert(floor_has_passed(0, at) && !value.found);
    cr_assert_eq(value.timestamp, at);
    base_arena_free(&arena);
}

Test(horizons, a_get_of_a_deleted_long_key_tells_when_it_was_deleted)
{
    run(long_key, 1, FLAGS(BRISK, "--shards=1", "--log-bytes=6KiB"));
}

static void scanned(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    tablet_double_plain_answers(world->tablet, true);
    uint64_t at = set("a=1 k=1");
    set("k=");
    rest(COLLECTED);
    SHOWS("a..z", 0, "a=1");
    cr_assert_gt(tablet_double_versions(world->tablet)->tombstones_left_out, 0);
    SHOWS("a..z", at, "a=1 k=1");
}

Test(horizons, a_scan_lets_the_table_leave_out_old_tombstones)
{
    run(scanned, 1, FLAGS(BRISK, "--shards=1"));
}
