/* test_zones.c: what the transaction layer promises over several zones: README.md, zones. One
 * txserver in each, and 15 ms each way between them. */
#include "calls.h"

#include <stdio.h>

#define TESTER "10.255.255.1"

enum { ONE_WAY_MS = 15, ROUND_MS = 2 * ONE_WAY_MS };

/* The tester's calls go out from this zone from now on. */
static struct txn_client *here;
static struct ch_naming *here_naming;

static CH_WAITS void move_to(size_t zone)
{
    for (size_t i = 0; i < world->server_count; i++) {
        ch_time extra = world->servers[i].zone == zone ? 0 : ONE_WAY_MS * CH_MS;
        ch_sim_net_slow(world->sim, TESTER, world->servers[i].host, extra);
        ch_sim_net_slow(world->sim, world->servers[i].host, TESTER, extra);
        for (size_t j = 0; j < world->server_count; j++)
            if (world->servers[i].zone != world->servers[j].zone)
                ch_sim_net_slow(world->sim, world->servers[i].host, world->servers[j].host,
                                ONE_WAY_MS * CH_MS);
    }
    txn_client_free(here);
    ch_naming_free(here_naming);
    here_naming = world_naming(world, zone);
    here = world_client(world, here_naming, zone);
}

static CH_WAITS void leave(void)
{
    txn_client_free(here);
    ch_naming_free(here_naming);
    here = NULL;
    here_naming = NULL;
}

static CH_WAITS struct base_status write_here(const char *key, const char *value, uint64_t *t)
{
    uint64_t id[2] = { 5, ++next_id };
    struct txn_write write = { .key = key_of(key), .value = base_bytes_str(value) };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16) };
    return txn_commit(here, "db", &commit, soon(), t);
}

static CH_WAITS char *read_here(const char *key, uint64_t timestamp)
{
    return get_from(here, key, timestamp);
}

/* In milliseconds, how long a statement takes. */
#define TIME(statement)                   \
    ({                                    \
        ch_time begun_ = ch_now(env());   \
        statement;                        \
        (ch_now(env()) - begun_) / CH_MS; \
    })

static void latencies(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t;
    int64_t ms;
    move_to(0);
    OK(write_here("k", "0", &t));
    rest(10 * CH_S); /* all zones have joined, and copied */
    size_t leader = world->servers[world_leader(world, 0)].zone;
    for (size_t zone = 0; zone < 3; zone++) {
        move_to(zone);
        OK(write_here("k", "warm", &t)); /* connections, routes */
        read_here("k", 0);
        ms = TIME(OK(write_here("k", "1", &t)));
        cr_assert_leq(ms, (zone == leader ? 1 : 2) * ROUND_MS + 5, "a write in zone %zu: %lld ms",
                      zone, (long long)ms);
        ms = TIME(cr_assert_str_eq(read_here("k", 0), "1"));
        cr_assert_leq(ms, (zone == leader ? 0 : 1) * ROUND_MS + 2, "a read in zone %zu: %lld ms",
                      zone, (long long)ms);
        rest(CH_S);
        ms = TIME(cr_assert_str_eq(read_here("k", t), "1"));
        cr_assert_leq(ms, 2, "a read of the past in zone %zu: %lld ms", zone, (long long)ms);
        rest(5 * CH_S); /* nobody writes: one question to the leader serves many reads */
        t = (uint64_t)ch_wall_us(env()) - 2000000;
        read_here("k", t);
        ms = TIME(cr_assert_str_eq(read_here("k", t + 1000), "1"));
        cr_assert_leq(ms, 2, "another one in zone %zu: %lld ms", zone, (long long)ms);
    }
    leave();
}

Test(zones, only_what_must_crosses_their_borders)
{
    /* A write in the leader's zone costs one round trip between zones, a strong read elsewhere one,
     * and a read of the past none. */
    static const char *const extra[] = { "--shards", "1", NULL };
    run_zones(latencies, 1, 3, 3, extra);
}

static void burns_down(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t;
    char key[16];
    move_to(1);
    OK(write_here("k", "0", &t));
    rest(10 * CH_S);
    for (int round = 0; round < 3; round++) {
        size_t lost = world_leader(world, 0);
        move_to((world->servers[lost].zone + 1) % 3);
        OK(write_here("k", "before", &t));
        ch_sim_crash(world->servers[lost].node);
        snprintf(key, sizeof(key), "r%d", round);
        int64_t ms = TIME(OK(write_here(key, "after", &t)));
        cr_assert_leq(ms, 3000, "writing went on after %lld ms", (long long)ms);
        cr_assert_str_eq(read_here("k", 0), "before");
        world_start(world, lost);
        rest(5 * CH_S);
        move_to(world->servers[lost].zone); /* it has what it missed */
        cr_assert_str_eq(read_here(key, 0), "after");
    }
    leave();
}

Test(zones, one_can_burn_down)
{
    /* Whichever zone leads: the others go on within three seconds, nothing acknowledged is lost,
     * and the zone catches up when it is back. */
    static const char *const extra[] = { "--shards", "1", NULL };
    run_zones(burns_down, 2, 3, 3, extra);
}

static void comes_late(void *arg)
{
    CH_FIBER_ENTRY();
    enum { ROWS = 300 };
    uint64_t t, early;
    char key[16], value[4000];
    ch_sim_crash(world->servers[2].node);
    ch_sim_disk_lose(world->servers[2].node);
    move_to(0);
    memset(value, 'v', sizeof(value) - 1);
    value[sizeof(value) - 1] = 0;
    for (int i = 0; i < ROWS; i++) {
        snprintf(key, sizeof(key), "k%03d", i);
        OK(write_here(key, value, &t));
    }
    early = t;
    rest(5 * CH_S);
    cr_assert_eq(tablet_double_rows(world->zones[2].tablet, "txdata"), 0);
    world_start(world, 2);
    for (int i = 0; i < 40; i++) { /* while others write */
        OK(write_here("k000", "changed", &t));
        OK(write_here("k001", "changed", &t));
        rest(250 * CH_MS);
    }
    cr_assert_geq(tablet_double_rows(world->zones[2].tablet, "txdata"), ROWS);
    ch_sim_crash(world->servers[0].node); /* the others have everything */
    move_to(2);
    cr_assert_str_eq(read_here("k000", 0), "changed");
    cr_assert_str_eq(read_here("k299", 0), value);
    cr_assert_str_eq(read_here("k299", t), value);
    world_start(world, 0);
    rest(5 * CH_S);
    cr_assert_str_eq(read_here("k000", early),
                     value); /* from before it came: another zone answers */
    leave();
}

Test(zones, one_that_comes_late_copies)
{
    /* What was committed before is copied while commits go on. Then the zone can replace any other.
     * */
    static const char *const extra[] = { "--shards", "1", "--log-bytes", "256KiB", NULL };
    run_zones(comes_late, 3, 3, 3, extra);
}

/* ---- a zone that the log has passed by ---- */

enum { AWAY = 2, AWAY_ROWS = 1500 };
static enum { CRASHED, PAUSED, TWICE } absence;

/* Writes every step-th row of a database. `value` NULL deletes them. */
static CH_WAITS void rows_write(const char *database, int count, int step, const char *value)
{
    for (int i = 0; i < count; i += step) {
        char key[16], padded[3000];
        uint64_t id[2] = { 6, ++next_id }, t;
        snprintf(key, sizeof(key), "k%04d", i);
        strncpy(padded, value ? value : "", sizeof(padded) - 1);
        struct txn_write write = { .key = key_of(key),
                                   .is_delete = !value,
                                   .value = base_bytes(padded, value ? sizeof(padded) - 1 : 0) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, 16) };
        OK(txn_commit(here, database, &commit, soon(), &t));
    }
}

static CH_WAITS void log_pass_by(void)
{
    for (int i = 0; i < 4; i++) {
        rows_write("filler", 200, 1, "filler");
        rest(2 * CH_S);
    }
}

static void away_too_long(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_sim_node *node = world->servers[AWAY].node;
    struct base_arena arena = { 0 };
    struct txn_page page;
    move_to(0);
    rows_write("db", AWAY_ROWS, 1, "old");
    rows_write("emptied", AWAY_ROWS, 1, "old"); /* more than one read of the copy brings */
    rest(30 * CH_S);
    if (absence == TWICE) { /* it is lost again in the middle of its copy */
        ch_sim_crash(node);
        rows_write("a", 1, 1, "copied first");
        log_pass_by();
        world_start(world, AWAY);
        rest(5 * CH_S);
        for (size_t rows = tablet_double_rows(world->zones[AWAY].tablet, "txdata"), i = 0;
             rows == tablet_double_rows(world->zones[AWAY].tablet, "txdata") && i < 2000; i++)
            rest(10 * CH_MS);
        rest(250 * CH_MS);
    }
    absence == PAUSED ? ch_sim_pause(node, true) : ch_sim_crash(node);
    rest(10 * CH_S);
    rows_write("db", AWAY_ROWS, 2, "new");
    rows_write("db", AWAY_ROWS, 3, NULL);
    rows_write("emptied", AWAY_ROWS, 1, NULL);
    log_pass_by();
    rest(100 * CH_S);
    log_pass_by(); /* by now the other zones have pruned all traces of the deleted rows */
    absence == PAUSED ? ch_sim_pause(node, false) : world_start(world, AWAY);
    rest(60 * CH_S);

    move_to(AWAY);
    for (int i = 0; i < AWAY_ROWS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%04d", i);
        const char *value = read_here(key, 0);
        cr_assert_str_eq(value,
                         i % 3 == 0   ? "-"
                         : i % 2 == 0 ? "new"
                                      : "old",
                         "%s is %s", key, value);
    }
    OK(txn_scan(here, "emptied", 0, &(struct txn_scan){ 0 }, soon(), &arena, &page));
    cr_assert_eq(page.count, 0);
    cr_assert_leq(TIME(read_here("k0001", page.read_at)), 2, "another zone has answered");
    base_arena_free(&arena);
    leave();
}

static void run_away(int how)
{
    static const char *const extra[] = {
        "--shards=1",      "--log-bytes=64KiB", "--behind-bytes=512KiB",
        "--retention=10s", "--sweep-every=1s",  NULL
    };
    absence = how;
    run_zones(away_too_long, 6, 3, 3, extra);
}

Test(zones, one_that_was_away_too_long_loses_the_rows_deleted_meanwhile)
{
    /* The log no longer has those deletes, and no other zone has a trace of them. */
    run_away(CRASHED);
}

Test(zones, one_that_slept_too_long_forgets_what_it_had_in_memory)
{
    run_away(PAUSED);
}

Test(zones, a_copy_begins_anew_when_the_log_passes_by_again)
{
    /* The pages that it has copied are out of date. */
    run_away(TWICE);
}

static void witnessed(void *arg)
{
    CH_FIBER_ENTRY();
    enum { A, B, WITNESS };
    uint64_t t;
    move_to(A);
    OK(write_here("k", "0", &t));
    rest(10 * CH_S);
    ch_sim_crash(world->servers[B].node);
    OK(write_here("k", "only A and the witness know", &t));
    ch_sim_crash(world->servers[A].node);
    world_start(world, B);
    move_to(B);
    cr_assert_str_eq(read_here("k", 0), "only A and the witness know");
    int64_t ms = TIME(OK(write_here("k", "B writes", &t)));
    cr_assert_leq(ms, 3000, "writing went on after %lld ms", (long long)ms);
    world_start(world, A);
    rest(5 * CH_S);
    ch_sim_crash(world->servers[WITNESS].node);
    move_to(A);
    OK(write_here("l", "without the witness", &t));
    cr_assert_str_eq(read_here("k", 0), "B writes");
    cr_assert_neq(world_leader(world, 0), WITNESS);
    cr_assert_eq(tablet_double_rows(world->zones[WITNESS].tablet, "txdata"), 0);
    leave();
}

Test(zones, a_witness_replaces_the_third)
{
    /* Two zones with data and a witness survive the loss of any one. What only the witness still
     * knows of, it hands to the zone that comes back. */
    static const char *const extra[] = { "--shards", "1", WORLD_WITNESS, NULL };
    run_zones(witnessed, 4, 3, 3, extra);
}

static void uneven(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t;
    move_to(0);
    OK(write_here("k", "before", &t));
    rest(5 * CH_S);
    world_add(world); /* before the other zones have joined, it would get a vote, and keep it */
    rest(10 * CH_S);
    for (size_t i = 0; i < world->server_count; i++)
        if (world->servers[i].zone == 0)
            ch_sim_crash(world->servers[i].node);
    move_to(1);
    int64_t ms = TIME(OK(write_here("k", "after", &t)));
    cr_assert_leq(ms, 3000, "writing went on after %lld ms", (long long)ms);
    leave();
}

Test(zones, the_largest_has_less_than_half_of_the_votes)
{
    /* Two txservers in the first zone, and one in each of the others: two votes of four would stop
     * the others when that zone is lost. */
    static const char *const extra[] = { "--shards", "1", NULL };
    run_zones(uneven, 6, 3, 3, extra);
}
