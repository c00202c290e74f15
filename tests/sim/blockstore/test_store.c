/* One server's store on a simulated disk, through restarts and power cuts. */
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/sim.h"
#include "server/store_int.h"
#include "test.h"

enum { MIB = 1 << 20, BLOCK = 7 };

static struct ch_sim *sim;
static struct ch_sim_node *node;

/* What one life of the store is to do, and what it found. */
struct life {
    uint64_t appends;
    size_t bytes;     /* of each */
    bool disk_fails;  /* from the first of them on */
    uint64_t found;   /* the replica's length at its start */
    uint64_t loaded;  /* bytes in memory then */
    uint64_t durable; /* the length that was told as durable */
    size_t under_way;
    uint32_t segments;
    struct ch_cond changed;
    void (*then)(struct blk__store *store, struct life *life) CH_WAITS_SLOT; /* after the appends */
};

static void on_durable(void *arg, uint64_t end)
{
    struct life *life = arg;
    life->under_way--;
    life->durable = end ? end : life->durable;
    ch_cond_broadcast(&life->changed);
}

static CH_WAITS void append(struct blk__store *store, struct life *life, uint64_t block,
                            uint64_t offset)
{
    size_t len = life->bytes;
    uint8_t *data = malloc(len);
    memset(data, (int)(offset / len + 1), len);
    struct blk__append_args args = {
        .block = block, .epoch = 1, .offset = offset, .data = base_bytes(data, len)
    };
    args.crc = base_crc32c(0, data, len);
    cr_assert(!base_failed(blk__store_room(store, len, CH_NEVER)));
    life->under_way++;
    struct base_status status = blk__store_append(store, &args, on_durable, life);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    free(data);
}

static int live(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct life *life = arg;
    struct blk__store *store;
    struct blk__replica_info info = { 0 };
    struct blk__store_options options = { .dir = "/data",
                                          .segment_bytes = 4 * MIB,
                                          .segments = 8,
                                          .unwritten_bytes_max = 8 * MIB,
                                          .direct_bytes = 256 << 10 };
    ch_cond_init(&life->changed);
    struct base_status status = blk__store_open(env, &options, &store);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    life->loaded = store->unwritten_bytes;
    blk__store_open_from(store, 1);
    if (blk__store_info(store, BLOCK, &info))
        life->found = info.length;
    if (life->disk_fails)
        ch_sim_disk_fail_sync(node, true);
    for (uint64_t i = 0; i < life->appends; i++) {
        append(store, life, BLOCK, life->found + i * life->bytes);
        while (life->under_way >= (i ? 4 : 1)) /* only then do large ones go straight to the file */
            ch_cond_wait_always(&life->changed);
    }
    while (life->under_way > 0)
        ch_cond_wait_always(&life->changed);
    if (life->then)
        life->then(store, life);
    while (!ch_cancelled())
        (void)!ch_sleep_until(env, ch_in(env, CH_S));
    blk__store_close(store);
    return 0;
}

static struct life live_once(uint64_t appends, size_t bytes, bool disk_fails, bool power_cut)
{
    struct life life = { .appends = appends, .bytes = bytes, .disk_fails = disk_fails };
    ch_sim_start(node, live, &life);
    ch_sim_run(sim, 0, 0, ch_sim_now(sim) + 20 * CH_S);
    if (power_cut)
        ch_sim_crash(node);
    else
        ch_sim_kill(node);
    ch_sim_disk_fail_sync(node, false);
    return life;
}

static void begin(uint64_t seed)
{
    sim = ch_sim_new(seed);
    node = ch_sim_node(sim, "server", "10.0.0.1");
}

static void setup(void)
{
    begin(1);
}

static void teardown(void)
{
    ch_sim_free(sim);
}

/* Large appends leave only a note in the journal, so it holds notes of gigabytes. After a power cut
 * the server reads again what they speak of: that must be little, or it is away for minutes. */
Test(store, comes_back_fast_after_many_large_appends, .init = setup, .fini = teardown)
{
    struct life first = live_once(200, MIB, false, true), second = live_once(0, 0, false, true);
    cr_assert_eq(first.durable, 200 * (uint64_t)MIB);
    cr_assert_eq(second.found, first.durable);
    cr_assert(second.loaded <= 40 * (uint64_t)MIB, "%zu MiB were read again",
              (size_t)(second.loaded / MIB));
}

/* After a failed sync the kernel takes the lost pages for clean: the next process reads them, and
 * its own sync succeeds without writing them. What it tells of must be there after a power cut. */
Test(store, what_a_failed_sync_left_is_written_again, .init = setup, .fini = teardown)
{
    enum { SMALL = 50000, SEEDS = 6 }; /* SMALL: goes through the journal */
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        teardown();
        begin(seed); /* which pages are lost */
        live_once(1, SMALL, false, false);
        live_once(1, SMALL, true, false);
        struct life told = live_once(0, 0, false, true), after = live_once(0, 0, false, true);
        cr_assert_eq(told.found, 2 * SMALL, "the next process reads what was not synced");
        cr_assert(after.found >= told.found, "seed %zu: it told of %zu bytes, and has %zu",
                  (size_t)seed, (size_t)told.found, (size_t)after.found);
    }
}

static CH_WAITS void seal_at_once(struct blk__store *store, struct life *life)
{
    cr_assert(!base_failed(blk__store_seal(store, BLOCK, 2 * life->bytes)));
}

static CH_WAITS void seal_when_written(struct blk__store *store, struct life *life)
{
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    seal_at_once(store, life);
}

static CH_WAITS void seal_after_a_checkpoint(struct blk__store *store, struct life *life)
{
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    cr_assert(!base_failed(blk__store_checkpoint(store)));
    seal_at_once(store, life);
}

static CH_WAITS void read_sealed(struct blk__store *store, struct life *life)
{
    struct blk__replica_info info;
    uint8_t last;
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    if (base_status_drop(blk__store_read(store, BLOCK, life->found - 1, 1, &last)) == BASE_OK &&
        last == 2 && blk__store_info(store, BLOCK, &info) && !info.bad)
        life->durable = info.length;
}

/* A seal cuts off appends that were not acknowledged, and the footer takes their place. A power cut
 * may undo the file's new name. Then the journal must no longer vouch for those bytes. */
Test(store, a_replica_that_a_seal_cut_short_survives_a_power_cut, .init = setup, .fini = teardown)
{
    enum { LARGE = 300000, SEEDS = 30 };
    size_t damaged[3] = { 0 };
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct life lives[] = {
            { 3, LARGE,
              .then = seed % 3 == 0   ? seal_at_once
                      : seed % 3 == 1 ? seal_when_written
                                      : seal_after_a_checkpoint },
            { .then = read_sealed },
        };
        teardown();
        begin(seed);
        for (size_t i = 0; i < 2; i++) {
            ch_sim_start(node, live, &lives[i]);
            ch_sim_run(sim, 0, 0, ch_sim_now(sim) + 3 * CH_S);
            ch_sim_crash(node);
        }
        damaged[seed % 3] += lives[1].durable != 2 * LARGE;
    }
    cr_assert_eq(damaged[0] + damaged[1] + damaged[2], 0, "damaged: %zu, %zu and %zu", damaged[0],
                 damaged[1], damaged[2]);
}

/* A checkpoint notes each block that grows. When the notes are more than a segment of the journal
 * holds, it gets another segment: nobody else could free one. */
static int many_blocks(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    enum { BLOCKS = 4000, ROUNDS = 4 };
    struct life *life = arg;
    struct blk__store *store;
    struct blk__store_options options = {
        .dir = "/data", .segment_bytes = 128 << 10, .segments = 3, .unwritten_bytes_max = 8 * MIB
    };
    ch_cond_init(&life->changed);
    struct base_status status = blk__store_open(env, &options, &store);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    blk__store_open_from(store, 1);
    for (uint64_t i = 0; i < BLOCKS * ROUNDS; i++) {
        append(store, life, 1 + i % BLOCKS, i / BLOCKS * life->bytes);
        while (life->under_way >= 100)
            ch_cond_wait_always(&life->changed);
    }
    while (life->under_way > 0)
        ch_cond_wait_always(&life->changed);
    blk__journal_live(store->journal, &life->segments);
    blk__store_close(store);
    return 0;
}

static bool ended(void *arg)
{
    return !ch_sim_running(node);
}

Test(store, a_checkpoint_has_room_for_every_block, .init = setup, .fini = teardown)
{
    struct life life = { .bytes = 10 };
    ch_sim_start(node, many_blocks, &life);
    cr_assert(ch_sim_run(sim, ended, 0, ch_sim_now(sim) + 300 * CH_S), "it stands still");
    cr_assert(life.segments > 3 && life.segments <= 16, "%u segments", life.segments);
}
