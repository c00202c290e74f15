/* test_history.c: how far back a database can be read: README.md, invariants G2, G5 and G6. Each
 * night the servers are off, and their clocks move on by a day. Each morning they sweep. */
#include "calls.h"

#include <stdio.h>

enum { DAY_S = 86400, DAYS = 13, SWEPT_S = 20 };

/* "short" comes behind "long" and "brief" before it, in one shard: a sweep must tell them apart. */
enum { HELD_S = 300 }; /* nothing is collected for so long after a restart (G9) */

static const char *const databases[] = { "brief", "long", "short" };
enum { BRIEF, LONG, SHORT, DATABASES };
static const char *const flags[] = { "--shards", "1", "--sweep-every", "5s", NULL };
static uint64_t written[DAYS]; /* a timestamp at which all databases have the day's state */

/* The row "k" has the number of the day. Every third day it is deleted. */
static bool is_deleted(int day)
{
    return day % 3 == 2;
}

static CH_WAITS void live_day(int day)
{
    for (size_t i = 0; day && i < world->server_count; i++) {
        ch_sim_crash(world->servers[i].node);
        ch_sim_clock_jump(world->servers[i].node, DAY_S * (CH_S / CH_US));
        world_start(world, i);
    }
    rest(10 * CH_S); /* on the first day, all zones join */
    for (size_t i = 0; i < DATABASES; i++) {
        uint64_t id[2] = { 11, ++next_id };
        struct txn_write write = { key_of("k"), is_deleted(day), base_bytes(&day, sizeof(day)) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, sizeof(id)) };
        OK(txn_commit(client, databases[i], &commit, soon(), &written[day]));
    }
    rest((HELD_S + SWEPT_S) * CH_S);
}

/* Gets and scans show the days from `first` to `today` as they were, and refuse those before. */
static CH_WAITS void expect_days(struct txn_client *from, size_t database, int first, int today)
{
    const char *name = databases[database];
    struct base_arena arena = { 0 };
    struct txn_key key = key_of("k");
    struct txn_scan scan = { .start = key.key };
    for (int day = 0; day <= today; day++) {
        struct txn_value value;
        struct txn_page page;
        enum base_code wanted = day < first ? BASE_INVALID_ARGUMENT : BASE_OK;
        FAILS(wanted, txn_get(from, name, written[day], &key, 1, soon(), &arena, &value, NULL));
        FAILS(wanted, txn_scan(from, name, written[day], &scan, soon(), &arena, &page));
        if (day < first)
            continue;
        cr_assert(value.found == !is_deleted(day) && page.count == value.found,
                  "%s, day %d on day %d", name, day, today);
        cr_assert(!value.found || (base_bytes_eq(value.value, base_bytes(&day, sizeof(day))) &&
                                   base_bytes_eq(value.value, page.rows[0].value)));
    }
    base_arena_free(&arena);
}

static size_t versions(size_t zone, size_t database)
{
    char key[16];
    int len = snprintf(key, sizeof(key), "%s%ck", databases[database], 0);
    return tablet_double_cells(world->zones[zone].tablet, "txdata", base_bytes(key, (size_t)len));
}

static CH_WAITS void expect_in_zones(size_t database, int first, int today)
{
    for (size_t zone = 0; zone < world->zone_count; zone++) {
        struct ch_naming *naming = world_naming(world, zone);
        struct txn_client *from = world_client(world, naming, zone);
        struct txn_history history;
        expect_days(from, database, first, today);
        OK(txn_history(from, databases[database], soon(), &history));
        cr_assert(history.earliest <= written[first]);
        cr_assert(!first || history.earliest > written[first - 1]);
        /* Besides these days: the version at the horizon, and one for the sweep's minute. */
        cr_assert_leq(versions(zone, database), (size_t)(today - first + 3), "zone %zu", zone);
        txn_client_free(from);
        ch_naming_free(naming);
    }
}

static void week(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ON = 2, OFF = 11 };
    for (int day = 0; day < DAYS; day++) {
        live_day(day);
        int first = day < ON || day > OFF ? day : day - 6 > ON ? day - 6 : ON;
        if (day >= ON) /* again each day, which must not begin the history anew */
            OK(txn_retention_set(client, "long", TXN_RETENTION_WEEK_S, soon()));
        expect_in_zones(LONG, first, day);
        expect_in_zones(BRIEF, day, day);
        expect_in_zones(SHORT, day, day);
        if (day == OFF)
            OK(txn_retention_set(client, "long", 0, soon()));
    }
}

Test(history, a_week_is_kept_in_every_zone_and_no_more)
{
    /* A retention counts for its own database, outlives restarts, and never promises the time
     * before it was set. */
    run_zones(week, ch_sim_seed(1), 3, 3, flags);
}

static CH_WAITS void let_sweep(void)
{
    uint64_t now;
    rest(70 * CH_S);
    OK(put("clock", "v", &now));
    rest(SWEPT_S * CH_S);
}

static void held(void *arg)
{
    CH_FIBER_ENTRY();
    enum { TODAY = 4 };
    struct txn_hold *hold;
    OK(txn_retention_set(client, "long", TXN_RETENTION_WEEK_S, soon()));
    for (int day = 0; day <= TODAY; day++)
        live_day(day);
    OK(txn_hold_new(client, soon(), &hold));
    OK(txn_retention_set(client, "long", 0, soon()));
    let_sweep();
    expect_days(client, LONG, 0, TODAY);
    expect_days(client, SHORT, TODAY, TODAY);
    txn_hold_free(hold);
    let_sweep();
    expect_in_zones(LONG, TODAY, TODAY);
}

Test(history, a_hold_keeps_what_was_readable_and_opens_nothing_else)
{
    /* A backup of last Monday goes on when the retention is turned off. Meanwhile a database that
     * has pruned that Monday still refuses it. */
    run(held, 1, flags);
}
