/* test_drops.c: a large generation or prefix that has ended goes by range, in every zone, when no
 * read needs it. Nothing else goes with it (README.md, E5 to E7). */
#include <stdio.h>

#include "base/codec.h"
#include "client/ended.h"
#include "groups.h"
#include "message.h"
#include "txlayer/generations.h"

enum { LARGE = 1100, FEW = 10, RETAINED_S = 6, PASSED_S = 25 }; /* the retention is 10 s */

static struct txn_client *plain; /* sees the stored keys */
static struct base_arena arena;
static ch_fiber_fn *story;

static void with_generations(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = world_naming(world, 0);
    const char *target = base_arena_printf(&arena, "/%s/txserver", world->zones[0].name);
    if (world->zone_count > 1) /* the other stories run on a plain service */
        world_take_horizons(world);
    plain = client;
    client = txn_client_new(env(), &(struct txn_client_options){ naming, target, true });
    story(NULL);
    txn_client_free(client);
    client = plain;
    ch_naming_free(naming);
    base_arena_free(&arena);
}

static void tell(ch_fiber_fn *fn, size_t zones, size_t servers, const char *shards)
{
    const char *const flags[] = { shards,
                                  "--spread-commits=0",
                                  "--retention=10s",
                                  "--sweep-behind=1s",
                                  "--sweep-every=2s",
                                  "--log-bytes=32KiB",
                                  "--behind-bytes=256KiB",
                                  NULL };
    story = fn;
    run_zones(with_generations, ch_sim_seed(1), zones, servers, flags);
}

static CH_WAITS void write_by(struct txn_client *by, const struct txn_write *writes, size_t count)
{
    uint64_t id[2] = { 3, ++next_id }, at;
    const struct txn_commit all = { .writes = writes,
                                    .write_count = count,
                                    .idempotency_id = base_bytes(id, sizeof(id)) };
    OK(txn_commit(by, "db", &all, soon(), &at));
}

/* Moves the horizon by writing a note that scans leave out. */
static CH_WAITS void pass(int seconds)
{
    for (int second = 0; second < seconds; second++) {
        write_by(plain, &(struct txn_write){ .key.key = BASE_BYTES_LIT("\0generation tick") }, 1);
        rest(CH_S);
    }
}

/* Writes the rows PREFIX0, PREFIX1 and so on. `staged` 0: to the current generation. */
static CH_WAITS void fill(uint64_t staged, const char *prefix, size_t count)
{
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, count);
    for (size_t i = 0; i < count; i++) {
        struct base_bytes key = base_bytes_str(base_arena_printf(&arena, "%s%zu", prefix, i));
        writes[i] =
            (struct txn_write){ { base_bytes(prefix, 1), key }, .value = BASE_BYTES_LIT("v") };
    }
    if (staged)
        OK(txn_stage_write(client, "db", staged, writes, count, soon()));
    else
        write_by(client, writes, count);
}

static CH_WAITS uint64_t stage(size_t rows)
{
    uint64_t staged;
    OK(txn_stage_for(client, "db", "", soon(), &staged));
    fill(staged, "s", rows);
    return staged;
}

static CH_WAITS struct base_status replace(uint64_t staged)
{
    return txn_replace(client, "db", &(struct txn_replacement){ staged, !staged },
                       &(struct txn_commit){ 0 }, soon());
}

static struct tablet_double_counts counts(size_t zone)
{
    return tablet_double_counts(world->zones[zone].tablet);
}

static size_t stored(size_t zone)
{
    return tablet_double_rows(world->zones[zone].tablet, "txdata");
}

/* Returns the cells that a pass has written. */
static CH_WAITS uint64_t collect(void)
{
    struct base_buf from = { 0 };
    bool staging;
    rest(CH_S);
    uint64_t before = counts(0).mutations;
    do
        OK(txn_generations_collect(client, "db", &from, soon(), &staging));
    while (from.len);
    base_buf_free(&from);
    rest(CH_S);
    return counts(0).mutations - before;
}

static CH_WAITS bool end(const char *prefix)
{
    bool done;
    OK(txn_prefix_end(client, "db", base_bytes_str(prefix),
                      (struct txn_key){ .key = BASE_BYTES_LIT("*v") }, present(), soon(), &done));
    return done;
}

static CH_WAITS size_t live(uint64_t at)
{
    struct txn_scan scan = { .bulk = true };
    size_t count = 0;
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        OK(txn_scan_live(client, "db", at, &scan, soon(), &arena, &page));
        count += page.count;
    }
    return count;
}

static CH_WAITS struct txn_write note(struct base_bytes key)
{
    struct txn_value row;
    OK(txn_get(plain, "db", 0, &(struct txn_key){ .key = key }, 1, soon(), &arena, &row, NULL));
    return (struct txn_write){ { .key = key }, !row.found, row.value };
}

static void generations(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_hold *hold;
    struct txn_generation now;
    spread_abc();
    fill(0, "a", LARGE);
    fill(0, "c", LARGE);
    uint64_t before = present();
    OK(txn_hold_new(client, soon(), &hold));
    OK(replace(0));
    cr_assert_lt(collect(), FEW);
    cr_assert_eq(collect(), 0);
    OK(txn_generation_get(client, "db", 0, soon(), &now));
    cr_assert(now.deleted);
    OK(replace(stage(2)));
    pass(PASSED_S);
    cr_assert_eq(live(before), 2 * LARGE);
    cr_assert_eq(counts(0).drops, 0);
    txn_hold_free(hold);
    pass(PASSED_S);
    for (size_t zone = 0; zone < 3; zone++)
        cr_assert(counts(zone).drops == 2 && stored(zone) < 2 * FEW, "zone %zu", zone);
    cr_assert_eq(live(0), 2);
}

Test(drops, a_sharded_generation_goes_from_all_zones_after_its_holds)
{
    tell(generations, 3, 3, "--shards=4");
}

static void neighbours(void *arg)
{
    CH_FIBER_ENTRY();
    OK(txn_retention_set(client, "db", 5, soon()));
    for (int i = 0; i < 2; i++) { /* generation 0 is current, and then another */
        collect();
        fill(0, "s", FEW);
        stage(LARGE);
        OK(txn_unstage(client, "db", "", soon()));
        cr_assert_lt(collect(), 2 * FEW);
        uint64_t staged = stage(5);
        pass(PASSED_S);
        cr_assert_eq(stored(0), FEW + 5 + 5 + (size_t)i, "with five or six notes");
        cr_assert_eq(live(0), 1 + FEW);
        OK(replace(staged));
        cr_assert_eq(live(0), 1 + 5);
    }
    for (int i = 0; i < 3; i++) {
        fill(0, "a", LARGE);
        OK(replace(0));
        collect();
    }
    cr_assert_eq(note(TXN__ENDED_KEY).value.len, 2 * (1 + TXN__PREFIX_BYTES), "one range is left");
}

Test(drops, the_notes_and_the_current_and_later_generations_stay)
{
    tell(neighbours, 1, 1, "--shards=1");
}

static void small(void *arg)
{
    CH_FIBER_ENTRY();
    for (int i = 0; i < 4; i++) {
        fill(0, "a", LARGE / 2);
        OK(replace(0));
    }
    cr_assert_geq(collect(), 2 * LARGE);
    cr_assert(note(TXN__ENDED_KEY).is_delete);
    set("ab=1");
    set("ab=");
    cr_assert(end("ab"));
    pass(PASSED_S);
    cr_assert_eq(counts(0).drops, 0);
}

Test(drops, small_generations_and_tombstones_need_no_drop)
{
    tell(small, 1, 1, "--shards=1");
}

static void end_one(void *prefix)
{
    CH_FIBER_ENTRY();
    bool done = false;
    while (!done)
        OK(base_status_unless(txn_prefix_end(client, "db", base_bytes_str(prefix), key_of("v"),
                                             present(), soon(), &done),
                              BASE_ABORTED));
}

/* A scan must tell when something last ended, and still bring its common row. */
static CH_WAITS uint64_t ended_at(uint64_t at)
{
    const struct txn_key key = txn_ended_key();
    const struct txn_scan scan = { .start = BASE_BYTES_LIT("c"),
                                   .common = BASE_BYTES_LIT("*none"),
                                   .with_ended = true };
    struct txn_page page;
    struct txn_value row;
    OK(txn_scan(client, "db", at, &scan, soon(), &arena, &page));
    OK(txn_get(client, "db", page.read_at, &key, 1, soon(), &arena, &row, NULL));
    cr_assert(!page.common.unread && !page.common.found);
    cr_assert_eq(page.ended_at, row.found ? row.timestamp : 0);
    return page.ended_at;
}

static void prefixes(void *arg)
{
    CH_FIBER_ENTRY();
    for (uint64_t i = 1; i <= 2; i++) {
        struct ch_gather both;
        struct txn_ended ended;
        bool done;
        set("a=1 aa=1 ab=1 ac=1 ad=1 b=1 b\xff=1 c=1");
        fill(0, "ab", LARGE);
        uint64_t before = present();
        set("v=");
        FAILS(BASE_ABORTED, txn_prefix_end(client, "db", BASE_BYTES_LIT("aa"), key_of("v"), before,
                                           soon(), &done));
        ch_gather_init(&both, "prefixes");
        ch_gather_add(&both, end_one, "b\xff");
        ch_gather_add(&both, end_one, "ab1");
        ch_gather_wait(&both);
        cr_assert(end("ab") && end("ab") && end("ab2"));
        OK(txn_ended_get(client, "db", 0, soon(), &arena, &ended));
        cr_assert_eq(ended.count, 2);
        cr_assert_gt(ended_at(0), before);
        cr_assert_lt(ended_at(before), before);
        pass(RETAINED_S);
        cr_assert_gt(stored(0), LARGE);
        uint64_t read = counts(0).rows_read;
        cr_assert_eq(live(0), 6);
        cr_assert_lt(counts(0).rows_read - read, LARGE);
        cr_assert_eq(live(before), 8 + LARGE);
        pass(PASSED_S);
        cr_assert_eq(stored(0), 6 * i + 1 + i, "with two or three notes");
        cr_assert_leq(counts(0).drops, 3 * i);
        OK(replace(0));
    }
}

Test(drops, a_prefix_ends_alone_and_only_in_its_generation)
{
    tell(prefixes, 1, 1, "--shards=1");
}

static void planted(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_buf value = { 0 };
    for (int i = 1; i < TXN_ENDED_MAX; i++) {
        base_buf_put_lenbytes(&value, base_bytes_str(base_arena_printf(&arena, "p%04da", i)));
        base_buf_put_lenbytes(&value, base_bytes_str(base_arena_printf(&arena, "p%04db", i)));
    }
    struct txn_write write = { .key.key = TXN__ENDED_KEY, .value = base_buf_keep(&arena, &value) };
    write_by(plain, &write, 1);
    cr_assert(end("aa") && !end("ab"));
    pass(PASSED_S);
    cr_assert_lt(counts(0).reads, TXN_ENDED_MAX, "all ranges share a read");
    write.value = BASE_BYTES_LIT("\1\0\1\1");
    write_by(plain, &write, 1);
    pass(PASSED_S);
    cr_assert_eq(counts(0).drops, 0);
}

Test(drops, the_ranges_are_limited_and_never_include_the_notes)
{
    tell(planted, 1, 1, "--shards=1");
}

/* Writing a note back is what a recovery does that loses the commit which changed it. */
static void recovered(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t staged = stage(LARGE);
    struct txn_write earlier[] = { note(BASE_BYTES_LIT("\0generation staged")) };
    stage(LARGE);
    write_by(plain, earlier, 1);
    collect();
    OK(replace(staged));

    struct txn_write current = note(TXN__GENERATION_KEY);
    OK(replace(0));
    collect();
    write_by(plain, earlier, 1);
    FAILS(BASE_NOT_FOUND, replace(staged));
    write_by(plain, &current, 1);
    pass(PASSED_S);
    fill(0, "s", LARGE);
    pass(PASSED_S);
    cr_assert_eq(live(0), LARGE);
}

Test(drops, a_generation_that_a_recovery_has_brought_back_stays)
{
    tell(recovered, 1, 1, "--shards=1");
}

static void zones(void *arg)
{
    CH_FIBER_ENTRY();
    fill(0, "ab", LARGE);
    rest(20 * CH_S); /* all zones take part */

    /* The last zone drops the rows, and then copies them from one whose hold has kept them. */
    struct txn_hold *hold;
    static char filler[100000];
    uint64_t at;
    OK(txn_hold_new(client, soon(), &hold));
    cr_assert(end("ab"));
    pass(PASSED_S);
    cr_assert_eq(counts(2).drops, 1);
    ch_sim_crash(world->servers[2].node);
    memset(filler, 'f', sizeof(filler) - 1);
    for (int i = 0; i < 30; i++) {
        OK(put("filler", filler, &at));
        rest(CH_S);
    }
    world_start(world, 2);
    rest(40 * CH_S);
    pass(PASSED_S);
    cr_assert_eq(counts(2).drops, 2);
    cr_assert_lt(stored(2), FEW);
    txn_hold_free(hold);
}

Test(drops, every_zone_drops_what_it_copies)
{
    tell(zones, 3, 3, "--shards=1");
}
