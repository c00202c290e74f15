/* test_txlayer.c: one txlayer alone, in calm weather, on the doubles: what each call of
 * txlayer.h promises. */
#include "calls.h"
#include "txlayer/listing.h"

#include <stdio.h>

/* A range as "k=v k=v", at most `limit` rows a page. */
static CH_WAITS char *scan_at(const char *start, const char *end_key, bool descending, size_t limit,
                              uint64_t timestamp)
{
    static char text[4096];
    struct base_arena arena = { 0 };
    struct txn_page page;
    size_t at = 0;
    struct txn_scan scan = { .start = base_bytes_str(start),
                             .end = base_bytes_str(end_key),
                             .descending = descending,
                             .limit = limit };
    text[0] = 0;
    do {
        OK(txn_scan(client, "db", timestamp, &scan, soon(), &arena, &page));
        timestamp = page.read_at;
        cr_assert(!limit || page.count <= limit);
        for (size_t i = 0; i < page.count; i++)
            at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%.*s=%.*s", at ? " " : "",
                                   BASE_FMT(page.rows[i].key), BASE_FMT(page.rows[i].value));
        txn_scan_advance(&scan, &page);
    } while (page.more);
    base_arena_free(&arena);
    return text;
}

static void basics(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t1, t2, t3, now;
    OK(put("a", "1", &t1));
    cr_assert_str_eq(get_at("a", 0), "1");
    cr_assert_str_eq(get_at("b", 0), "-");
    OK(put("a", "2", &t2));
    OK(put("a", NULL, &t3));
    cr_assert(t1 < t2 && t2 < t3);
    cr_assert_str_eq(get_at("a", t1), "1");
    cr_assert_str_eq(get_at("a", t2), "2");
    cr_assert_str_eq(get_at("a", t3 - 1), "2");
    cr_assert_str_eq(get_at("a", t3), "-");
    cr_assert_str_eq(get_at("a", t1 - 1), "-");
    OK(txn_read_timestamp(client, "db", soon(), &now));
    cr_assert(now >= t3);
}

Test(txlayer, reads_see_the_past_as_it_was)
{
    /* A value is readable at every timestamp from its commit on until the next, and a strong
     * read sees the last: the multi-version promise on which snapshots stand. */
    run(basics, 1, NULL);
}

static void conflicts(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t read, t;
    OK(put("k", "0", &t));
    OK(txn_read_timestamp(client, "db", soon(), &read));
    OK(put_id(++next_id, "k", read, "k", "1", &t));
    FAILS(BASE_ABORTED, put_id(++next_id, "k", read, "k", "2", &t));
    OK(put_id(++next_id, "other", read, "k2", "1", &t));
    cr_assert_str_eq(get_at("k", 0), "1");
    /* A key that was read as absent and has come since. */
    FAILS(BASE_ABORTED, put_id(++next_id, "k2", read, "z", "1", &t));
    /* Phantoms: a range that was empty. */
    struct txn_range range = { base_bytes_str("p"), base_bytes_str("q") };
    uint64_t id[2] = { 9, 9 };
    struct txn_write write = { .key = key_of("w"), .value = base_bytes_str("w") };
    struct txn_commit commit = { .read_timestamp = read,
                                 .read_ranges = &range,
                                 .read_range_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16) };
    OK(put("px", "1", &t));
    FAILS(BASE_ABORTED, txn_commit(client, "db", &commit, soon(), &t));
    commit.read_timestamp = t = 0;
    FAILS(BASE_INVALID_ARGUMENT, txn_commit(client, "db", &commit, soon(), &t));
    OK(txn_read_timestamp(client, "db", soon(), &commit.read_timestamp));
    OK(txn_commit(client, "db", &commit, soon(), &t));
    commit.read_timestamp += 3600ULL * 1000000;
    id[0]++;
    FAILS(BASE_INVALID_ARGUMENT, txn_commit(client, "db", &commit, soon(), &t));
}

Test(txlayer, a_commit_fails_when_what_it_read_has_changed)
{
    /* Keys found, keys not found and ranges are validated: serializability without locks. */
    run(conflicts, 1, NULL);
}

static void repeats(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t1, t2, t3, read;
    OK(txn_read_timestamp(client, "db", soon(), &read));
    OK(put_id(77, "k", read, "k", "1", &t1));
    cr_assert(!was_repeated);
    OK(put_id(77, "k", read, "k", "1", &t2));
    cr_assert(t1 == t2 && was_repeated);
    OK(put("k", "2", &t3));
    OK(put_id(77, "k", read, "k", "1", &t2));
    cr_assert_eq(t1, t2);
    cr_assert_str_eq(get_at("k", 0), "2");
    /* After a change of leader too, both when the log and when only a snapshot tells. */
    for (int i = 0; i < 2; i++) {
        restart();
        OK(put_id(77, "k", read, "k", "1", &t2));
        cr_assert_eq(t1, t2);
        cr_assert_str_eq(get_at("k", 0), "2");
        for (int more = 0; more < 100; more++)
            OK(put(i ? "l" : "m", "a value that makes the log grow", &t3));
    }
}

Test(txlayer, a_repeated_commit_has_its_first_outcome)
{
    /* A client that lost the answer asks again with the same id: it must not happen twice,
     * whoever leads by then. */
    static const char *const extra[] = { "--log-bytes", "4KiB", NULL };
    run(repeats, 3, extra);
}

static void scans(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, before;
    char key[8];
    for (int i = 0; i < 9; i++) {
        snprintf(key, sizeof(key), "k%d", i);
        OK(put(key, key + 1, &t));
    }
    OK(txn_read_timestamp(client, "db", soon(), &before));
    OK(put("k3", NULL, &t));
    OK(put("k5", "five", &t));
    /* From memory and table mixed, then after a restart from the table. */
    for (int round = 0; round < 2; round++) {
        cr_assert_str_eq(scan_at("", "", false, 0, 0),
                         "k0=0 k1=1 k2=2 k4=4 k5=five k6=6 k7=7 k8=8");
        cr_assert_str_eq(scan_at("k2", "k7", false, 2, 0), "k2=2 k4=4 k5=five k6=6");
        cr_assert_str_eq(scan_at("k2", "k7", true, 1, 0), "k6=6 k5=five k4=4 k2=2");
        cr_assert_str_eq(scan_at("", "", true, 3, before),
                         "k8=8 k7=7 k6=6 k5=5 k4=4 k3=3 k2=2 k1=1 k0=0");
        cr_assert_str_eq(scan_at("k30", "k4", false, 0, 0), "");
        rest(3 * CH_S);
        ch_sim_crash(world->servers[0].node);
        world_start(world, 0);
    }
}

Test(txlayer, scans_merge_memory_and_table)
{
    /* A range shows the newest state whether rows are applied or not, in both directions, a page
     * at a time, and the past. */
    run(scans, 1, NULL);
}

static void long_transactions(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t read, t;
    OK(put("a", "1", &t));
    OK(txn_read_timestamp(client, "db", soon(), &read));
    OK(put("b", "1", &t));
    rest(260 * CH_S);
    OK(put_id(++next_id, "a", read, "c", "1", &t));
    rest(30 * CH_S);
    FAILS_WITH(BASE_ABORTED, "more than 270 s", put_id(++next_id, "a", read, "c", "2", &t));
}

Test(txlayer, a_transaction_may_last_so_long_and_is_then_told_to_begin_again)
{
    /* Clients repeat a transaction that was ABORTED, and give up on anything else. */
    run(long_transactions, 1, NULL);
}

static void long_keys(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    uint64_t t;
    char *keys[6];
    size_t lens[6] = { 3990, 3996, 3997, 3998, 5000, TXN_KEY_MAX };
    for (int i = 0; i < 6; i++) {
        keys[i] = base_arena_calloc(&arena, lens[i] + 1, 1);
        memset(keys[i], 'x', lens[i]);
        OK(put(keys[i], "v", &t));
    }
    for (int round = 0; round < 2; round++) {
        struct txn_page page;
        for (int i = 0; i < 6; i++)
            cr_assert_str_eq(get_at(keys[i], 0), "v");
        for (int down = 0; down < 2; down++) {
            struct txn_scan scan = { .start = base_bytes(keys[1], lens[1]),
                                     .end = base_bytes(keys[5], lens[5]),
                                     .descending = down,
                                     .limit = 100 };
            OK(txn_scan(client, "db", 0, &scan, soon(), &arena, &page));
            cr_assert_eq(page.count, 4, "%zu rows", page.count);
            for (size_t i = 0; i < page.count; i++)
                cr_assert_eq(page.rows[i].key.len, lens[down ? 4 - i : 1 + i]);
        }
        rest(3 * CH_S);
        ch_sim_crash(world->servers[0].node);
        world_start(world, 0);
    }
    base_arena_free(&arena);
}

Test(txlayer, keys_longer_than_a_bigtable_row_key)
{
    /* Row keys below end at 4 KiB, ours at 8: what is beyond lives in the column, in order all
     * the same. */
    run(long_keys, 1, NULL);
}

static void big_commit(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    enum { ROWS = 6, BYTES = 1500000 };
    struct txn_write writes[ROWS];
    uint8_t *value = base_arena_calloc(&arena, BYTES, 1);
    uint64_t id[2] = { 3, 3 }, t;
    for (int i = 0; i < ROWS; i++)
        writes[i] = (struct txn_write){ .key = key_of(base_arena_printf(&arena, "big%d", i)),
                                        .value = base_bytes(value, BYTES) };
    struct txn_commit commit = { .writes = writes,
                                 .write_count = ROWS,
                                 .idempotency_id = base_bytes(id, 16) };
    OK(txn_commit(client, "db", &commit, soon(), &t));
    ch_sim_crash(world->servers[0].node); /* before it is applied */
    world_start(world, 0);
    size_t total = 0;
    struct txn_page page = { .more = true };
    struct txn_scan scan = { .start = base_bytes_str("big") };
    while (page.more) {
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), &arena, &page));
        for (size_t i = 0; i < page.count; i++)
            cr_assert(page.rows[i].value.len == BYTES && page.rows[i].timestamp == t);
        total += page.count;
        txn_scan_advance(&scan, &page);
    }
    cr_assert_eq(total, ROWS);
    base_arena_free(&arena);
}

Test(txlayer, a_commit_over_several_entries_is_one)
{
    /* Larger than an entry of the log: its pieces count only together, also when they are all that
     * a new leader finds. */
    run(big_commit, 1, NULL);
}

static void invalid(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    uint64_t id[2] = { 1, 1 }, t;
    char *huge = base_arena_calloc(&arena, TXN_VALUE_MAX + 2, 1);
    struct txn_write writes[2] = { { .key = key_of("a"), .value = base_bytes_str("1") },
                                   { .key = key_of("a"), .is_delete = true } };
    struct txn_commit commit = { .writes = writes,
                                 .write_count = 2,
                                 .idempotency_id = base_bytes(id, 16) };
    FAILS_WITH(BASE_INVALID_ARGUMENT, "key a is written twice",
               txn_commit(client, "db", &commit, soon(), &t));
    commit.write_count = 1;
    FAILS_WITH(BASE_INVALID_ARGUMENT, "name has byte 0x20",
               txn_commit(client, "d b", &commit, soon(), &t));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "name is empty", txn_commit(client, "", &commit, soon(), &t));
    commit.idempotency_id.len = 15;
    FAILS_WITH(BASE_INVALID_ARGUMENT, "id has 15 bytes",
               txn_commit(client, "db", &commit, soon(), &t));
    commit.idempotency_id.len = 16;
    writes[0].value = base_bytes(huge, TXN_VALUE_MAX + 1);
    FAILS_WITH(BASE_INVALID_ARGUMENT, "write 0 has a value of",
               txn_commit(client, "db", &commit, soon(), &t));
    writes[0] = (struct txn_write){ .key = { .key = base_bytes(huge, TXN_KEY_MAX + 1) } };
    FAILS_WITH(BASE_INVALID_ARGUMENT, "write 0 has a key of",
               txn_commit(client, "db", &commit, soon(), &t));
    writes[0].key.key.len = 0;
    FAILS_WITH(BASE_INVALID_ARGUMENT, "write 0 has an empty key",
               txn_commit(client, "db", &commit, soon(), &t));
    struct txn_key key = key_of("a");
    struct txn_value value;
    OK(txn_read_timestamp(client, "db", soon(), &t));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "is in the future",
               txn_get(client, "db", t + 3600ULL * 1000000, &key, 1, soon(), &arena, &value, NULL));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "timestamp 5 is too old",
               txn_get(client, "db", 5, &key, 1, soon(), &arena, &value, NULL));
    /* A little in the future is waited for, and holds. */
    OK(txn_get(client, "db", t + 5000000, &key, 1, soon(), &arena, &value, NULL));
    cr_assert(!value.found);
    uint64_t t2;
    OK(put("a", "1", &t2));
    cr_assert(t2 > t + 5000000);
    base_arena_free(&arena);
}

Test(txlayer, bad_requests_are_refused_with_the_culprits_name)
{
    /* Limits are checked before anything is held or done. */
    run(invalid, 1, NULL);
}

static void prune(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t[4], now;
    for (int i = 0; i < 4; i++)
        OK(put("hot", "v", &t[i]));
    OK(put("dead", "v", &now));
    OK(put("dead", NULL, &now));
    OK(put("cold", "v", &now));
    rest(2 * CH_S);
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0hot", 6)), 4);
    /* Past the retention (100 s) and its slack; the clock of old versions is that of commits. */
    for (int i = 0; i < 30; i++) {
        rest(10 * CH_S);
        OK(put("clock", "v", &now));
    }
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0hot", 6)), 1);
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0cold", 7)), 1);
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0dead", 7)), 0);
    ch_sim_crash(world->servers[0].node);
    world_start(world, 0);
    cr_assert_str_eq(get_at("hot", 0), "v");
    cr_assert_str_eq(get_at("cold", now - 90000000), "v");
    cr_assert_str_eq(get_at("dead", 0), "-");
}

Test(txlayer, old_versions_go_and_the_newest_stays)
{
    /* What no read within the retention can need is removed; a row not written for long keeps
     * its only version. */
    static const char *const extra[] = { "--retention", "100s", "--sweep-every", "5s", NULL };
    run(prune, 1, extra);
}

/* Lets the clock of old versions go on by so many seconds. */
static CH_WAITS void let_pass(int seconds)
{
    uint64_t now;
    for (int i = 0; i < seconds; i += 10) {
        rest(10 * CH_S);
        OK(put("clock", "v", &now));
    }
}

static void hold(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_hold *hold;
    struct txn_key key = key_of("hot");
    struct txn_value value;
    struct base_arena arena = { 0 };
    const char **names;
    size_t count;
    uint64_t then, now;
    OK(put("hot", "old", &then));
    OK(txn_hold_new(client, soon(), &hold));
    OK(put("hot", "new", &now));
    ch_sim_pause(world->zones[0].node, true); /* a stall of the masters does not end it */
    rest(10 * CH_S);
    cr_assert_not(txn_hold_confirm(hold, ch_now(env())));
    ch_sim_pause(world->zones[0].node, false);
    cr_assert(txn_hold_confirm(hold, soon()));
    let_pass(300);
    cr_assert(txn_hold_confirm(hold, ch_now(env())));
    cr_assert_str_eq(get_at("hot", then), "old");
    OK(txn_databases(client, soon(), &arena, &names, &count));
    cr_assert_eq(count, 1);
    cr_assert_str_eq(names[0], "db");
    txn_hold_free(hold);
    let_pass(30);
    FAILS(BASE_INVALID_ARGUMENT,
          txn_get(client, "db", then, &key, 1, soon(), &arena, &value, NULL));
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0hot", 6)), 1);
    base_arena_free(&arena);
}

Test(txlayer, held_versions_stay_and_go_with_the_hold)
{
    /* A backup may read for hours at one timestamp; when it is over or dead, what only it needed
     * is removed. */
    static const char *const extra[] = { "--retention", "100s", "--sweep-every", "5s", NULL };
    run(hold, 1, extra);
}

static CH_WAITS void put_into(const char *database)
{
    uint64_t id[2] = { 7, ++next_id }, at;
    struct txn_write write = { .key = key_of("k"), .value = base_bytes_str("v") };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16) };
    OK(txn_commit(client, database, &commit, soon(), &at));
}

static CH_WAITS struct txn_listing changed_since(struct base_bytes *mark, struct base_arena *arena)
{
    struct txn_listing listing;
    OK(txn_databases_changed(client, mark, soon(), arena, &listing));
    return listing;
}

static void changed(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct base_bytes mark = BASE_BYTES_EMPTY;
    uint64_t at;
    put_into("db");
    put_into("other");
    cr_assert_eq(changed_since(&mark, &arena).count, 2);
    struct base_bytes of_another = mark;
    OK(put("k", NULL, &at));
    cr_assert_eq(changed_since(&mark, &arena).count, 0);
    put_into("other");
    put_into("other");
    struct txn_listing listing = changed_since(&mark, &arena);
    cr_assert(listing.count == 1 && strcmp(listing.names[0], "other") == 0);
    cr_assert_eq(changed_since(&mark, &arena).count, 0);
    cr_assert_eq(changed_since(&of_another, &arena).count, 1);
    put_into("db");
    restart();
    cr_assert_eq(changed_since(&of_another, &arena).count, 2);
    cr_assert_eq(changed_since(&mark, &arena).count, 2);
    cr_assert_eq(changed_since(&mark, &arena).count, 0);
    base_arena_free(&arena);
}

Test(txlayer, a_list_of_changes_has_what_was_written_since_its_mark)
{
    /* A reset visits only these databases. So a leader that cannot know them must name all. */
    run(changed, 1, NULL);
}

static void lasting_hold(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_lasting *holds;
    struct txn_key key = key_of("hot");
    struct txn_value value;
    struct base_arena arena = { 0 };
    size_t count;
    uint64_t then, now;
    OK(put("hot", "old", &then));
    OK(txn_lasting_begin(client, (struct txn_lasting){ "one", "a note" }, soon()));
    OK(put("hot", "new", &now));
    let_pass(300);
    cr_assert_str_eq(get_at("hot", then), "old");
    OK(txn_lasting_list(client, soon(), &arena, &holds, &count));
    cr_assert(count == 1 && !strcmp(holds->id, "one") && !strcmp(holds->note, "a note"));
    OK(txn_lasting_end(client, "one", soon()));
    OK(txn_lasting_end(client, "one", soon()));
    let_pass(30);
    FAILS(BASE_INVALID_ARGUMENT,
          txn_get(client, "db", then, &key, 1, soon(), &arena, &value, NULL));
    base_arena_free(&arena);
}

Test(txlayer, a_lasting_hold_needs_no_lock)
{
    /* An export's snapshot must stay while no process works on it. */
    static const char *const extra[] = { "--retention", "100s", "--sweep-every", "5s", NULL };
    run(lasting_hold, 1, extra);
}

/* One commit of `count` values of `len` bytes each, under keys big00, big01, ... from `first`
 * on. */
static CH_WAITS struct base_status put_big(size_t first, size_t count, size_t len)
{
    struct base_arena arena = { 0 };
    uint64_t id[2] = { 9, ++next_id }, t;
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, count);
    uint8_t *value = base_arena_calloc(&arena, len, 1);
    for (size_t i = 0; i + 8 <= len; i += 8) { /* The log would compress equal bytes. */
        uint64_t random = ch_random(env());
        memcpy(value + i, &random, 8);
    }
    for (size_t i = 0; i < count; i++) {
        char *key = base_arena_printf(&arena, "big%02zu", first + i);
        writes[i] = (struct txn_write){ .key = key_of(key), .value = base_bytes(value, len) };
    }
    struct txn_commit commit = { .writes = writes,
                                 .write_count = count,
                                 .idempotency_id = base_bytes(id, 16) };
    struct base_status status = txn_commit(client, "db", &commit, soon(), &t);
    base_arena_free(&arena);
    return status;
}

static void drop_log(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, used = 0;
    for (int round = 0; round < 4; round++) {
        for (int i = 0; i < 12; i++)
            OK(put_big(0, 1, 1 << 20));
        rest(3 * CH_S);
        OK(put("k", "v", &t));
        for (size_t i = 0; i < world->server_count; i++) {
            uint64_t now = ch_sim_disk_used(world->servers[i].node);
            used = now > used ? now : used;
        }
        cr_assert(used < 30 << 20, "%llu bytes", (unsigned long long)used);
    }
    cr_assert_gt(used, 4 << 20);
    restart();
    cr_assert_str_eq(get_at("k", 0), "v");
}

Test(txlayer, the_log_does_not_grow_for_ever)
{
    /* Each member drops what is in the data table, also those that do not lead. */
    static const char *const extra[] = { "--log-bytes", "4MiB", NULL };
    run(drop_log, 3, extra);
}

static void large_commits(void *arg)
{
    CH_FIBER_ENTRY();
    enum { COUNT = TXN_COMMIT_MAX / TXN_VALUE_MAX };
    OK(put_big(0, COUNT, TXN_VALUE_MAX - 100)); /* a little below TXN_COMMIT_MAX, frames and all */
    OK(put_big(10, 40, 256 << 10));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "the limit is", put_big(0, COUNT, TXN_VALUE_MAX));
}

Test(txlayer, commits_up_to_the_limit_pass)
{
    /* TXN_COMMIT_MAX is what users are promised: no message limit on the way is lower, and what is
     * above is refused in words that name the limit. */
    run(large_commits, 1, NULL);
}

/* Reads `count` of the big keys; returns how many txn_get_some read in one trip. */
static CH_WAITS size_t some_of(size_t count, size_t bytes_max, size_t len)
{
    struct base_arena arena = { 0 };
    size_t read = 0;
    uint64_t at;
    struct txn_key *keys = BASE_NEW_ARRAY(&arena, struct txn_key, count);
    struct txn_value *values = BASE_NEW_ARRAY(&arena, struct txn_value, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = key_of(base_arena_printf(&arena, "big%02zu", i));
    OK(txn_get_some(client, "db", 0, keys, count, bytes_max, soon(), &arena, values, &at));
    for (size_t i = 0; i < count; i++) {
        cr_assert(values[i].unread || (values[i].found && values[i].value.len == len));
        read += !values[i].unread;
    }
    base_arena_free(&arena);
    return read;
}

static CH_WAITS struct base_status all_of(size_t count, size_t len)
{
    struct base_arena arena = { 0 };
    uint64_t at;
    struct txn_key *keys = BASE_NEW_ARRAY(&arena, struct txn_key, count);
    struct txn_value *values = BASE_NEW_ARRAY(&arena, struct txn_value, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = key_of(base_arena_printf(&arena, "big%02zu", count - 1 - i));
    struct base_status status = txn_get(client, "db", 0, keys, count, soon(), &arena, values, &at);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        cr_assert(!values[i].unread && values[i].found && values[i].value.len == len, "%zu", i);
    base_arena_free(&arena);
    return status;
}

static void large_gets(void *arg)
{
    CH_FIBER_ENTRY();
    enum { LEN = 1 << 20, COUNT = 70 };
    for (size_t i = 0; i < COUNT; i += 10)
        OK(put_big(i, 10, LEN));
    for (int cold = 0; cold < 2; cold++) {
        size_t some = some_of(COUNT, 3 * LEN, LEN);
        cr_assert(some >= 2 && some <= 4, "%zu", some);
        cr_assert_eq(some_of(COUNT, 1, LEN), 1, "at least one");
        OK(all_of(60, LEN));
        ch_time begun = ch_now(env());
        struct base_status status = all_of(COUNT, LEN);
        cr_assert_eq(status.code, BASE_RESOURCE_EXHAUSTED, "%d %s", cold,
                     base_status_text(&status));
        cr_assert(ch_now(env()) - begun < 10 * CH_S, "%d: said after %lld ms", cold,
                  (long long)((ch_now(env()) - begun) / CH_MS));
        base_status_free(&status);
        restart();
    }
}

Test(txlayer, gets_of_much_come_in_parts)
{
    /* However large the values, a get ends: in parts up to TXN_GET_MAX, from memory and from the
     * table alike, and beyond it with an error at once. One trip never brings much more than was
     * asked for: that is what keeps a Lookup of a thousand large entities from filling a server. */
    run(large_gets, 1, NULL);
}

static void get_some_of_eight(void *arg)
{
    CH_FIBER_ENTRY();
    cr_assert_gt(some_of(8, 9 << 20, 1 << 20), 0);
}

static void crowded_gets(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather gather;
    OK(put_big(0, 8, 1 << 20));
    ch_gather_init(&gather, "readers");
    for (int i = 0; i < 16; i++)
        ch_gather_add(&gather, get_some_of_eight, NULL);
    ch_gather_wait(&gather);
}

Test(txlayer, a_get_does_not_fail_for_the_size_of_others)
{
    /* Gets share a message, whose values have a limit. Their callers know nothing of that. */
    run(crowded_gets, 1, NULL);
}
