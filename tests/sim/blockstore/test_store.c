/* One server's store on a simulated disk, through restarts and power cuts. */
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/sim.h"
#include "server/store_int.h"
#include "ok.h"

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
    uint64_t segment_bytes; /* 0: 4 MiB */
    bool over;              /* `then` has returned */
    bool doubtful;          /* the replica, at its start */
    bool tomb;              /* the same */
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
    OK(blk__store_room(store, len, CH_NEVER));
    life->under_way++;
    OK(blk__store_append(store, &args, on_durable, life));
    free(data);
}

static int live(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct life *life = arg;
    struct blk__store *store;
    struct blk__replica_info info = { 0 };
    struct blk__store_options options = { .dir = "/data",
                                          .segment_bytes =
                                              life->segment_bytes ? life->segment_bytes : 4 * MIB,
                                          .segments = 8,
                                          .unwritten_bytes_max = 8 * MIB,
                                          .direct_bytes = 256 << 10 };
    life->changed = (struct ch_cond){ 0 };
    OK(blk__store_open(env, &options, &store));
    life->loaded = store->unwritten_bytes;
    blk__store_open_from(store, 1);
    if (blk__store_info(store, BLOCK, &info))
        life->found = info.length;
    life->doubtful = info.doubtful;
    life->tomb =
        blk__replica_find(store, BLOCK) && blk__replica_find(store, BLOCK)->phase == BLK_TOMB;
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
    life->over = true;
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
    OK(blk__store_seal(store, BLOCK, 2 * life->bytes));
}

static CH_WAITS void seal_when_written(struct blk__store *store, struct life *life)
{
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    seal_at_once(store, life);
}

static CH_WAITS void seal_after_a_checkpoint(struct blk__store *store, struct life *life)
{
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    OK(blk__store_checkpoint(store));
    seal_at_once(store, life);
}

static CH_WAITS void read_sealed(struct blk__store *store, struct life *life)
{
    struct blk__replica_info info;
    uint8_t last = 0;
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

static bool is_over(void *arg)
{
    return ((const struct life *)arg)->over;
}

/* The power fails as soon as the life has done its work. */
static struct life live_briefly(struct life life)
{
    ch_sim_start(node, live, &life);
    cr_assert(ch_sim_run(sim, is_over, &life, ch_sim_now(sim) + 20 * CH_S));
    ch_sim_crash(node);
    return life;
}

static CH_WAITS void wait_durable(struct life *life)
{
    while (life->under_way > 0)
        ch_cond_wait_always(&life->changed);
}

static CH_WAITS void begin_other_blocks(struct blk__store *store, struct life *life)
{
    for (uint64_t i = 1; i <= 20; i++)
        append(store, life, BLOCK + i, 0);
    wait_durable(life);
}

static CH_WAITS void end_during_a_checkpoint(struct blk__store *store, struct life *life)
{
    const struct blk__replica *r = blk__replica_find(store, BLOCK);
    uint64_t checkpoints = store->checkpoints->value;
    ch_sim_disk_delay(node, 10 * CH_MS, 10 * CH_MS);
    store->noted_bytes = UINT32_MAX; /* the keeper begins one */
    while (r->oldest_seq < blk__journal_seq(store->journal))
        (void)!ch_sleep_until(store->env, ch_in(store->env, CH_MS));
    append(store, life, BLOCK, life->bytes);
    wait_durable(life);
    seal_at_once(store, life);
    while (store->checkpoints->value == checkpoints)
        (void)!ch_sleep_until(store->env, ch_in(store->env, CH_MS));
    cr_assert_eq(r->written, life->bytes, "the last append is in the journal alone");
}

/* A checkpoint notes a replica some time after it has written it out. The replica may have grown
 * and been sealed in between. A restart must then take those bytes from the journal. */
Test(store, a_replica_that_was_sealed_during_a_checkpoint_keeps_its_end, .init = setup,
     .fini = teardown)
{
    enum { SMALL = 1000 };
    live_briefly((struct life){ 1, SMALL, .then = begin_other_blocks });
    live_briefly((struct life){ 0, SMALL, .then = end_during_a_checkpoint });
    cr_assert_eq(live_briefly((struct life){ .then = read_sealed }).durable, 2 * SMALL);
}

/* The journal's old segments count in full, also when new ones are to be smaller. */
Test(store, smaller_segments_lose_nothing, .init = setup, .fini = teardown)
{
    struct life first = live_briefly((struct life){ 30, 100000 });
    cr_assert_eq(live_briefly((struct life){ .segment_bytes = 2 * MIB }).found, first.durable);
}

/* A start lengthens the segments when they are to be larger. The start after it needs their
 * records. */
Test(store, larger_segments_lose_nothing, .init = setup, .fini = teardown)
{
    struct life first = live_briefly((struct life){ 3, 1000 });
    live_briefly((struct life){ .segment_bytes = 5 * MIB });
    cr_assert_eq(live_briefly((struct life){ .segment_bytes = 5 * MIB }).found, first.durable);
}

static CH_WAITS void copy_and_remove(struct blk__store *store, struct life *life)
{
    struct blk__copy *copy;
    OK(blk__copy_begin(store, BLOCK, 1, 0, 1, 5, &copy));
    OK(blk__copy_put(copy, base_bytes_str("\1")));
    OK(blk__copy_end(copy));
    OK(blk__store_remove(store, BLOCK, 5));
    OK(ch_dir_sync(store->env, store->blocks_dir));
}

/* The journal still has the records of the replaced replica, but its file is gone. */
Test(store, a_replaced_replica_stays_away_when_the_copy_is_removed, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ 2, 1000, .then = copy_and_remove });
    cr_assert_eq(live_briefly((struct life){ 0 }).found, 0);
}

static CH_WAITS void lose_the_file(struct blk__store *store, struct life *life)
{
    struct blk__replica_info info;
    struct blk__replica *r = blk__replica_find(store, BLOCK);
    uint8_t byte;
    seal_at_once(store, life);
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    blk__replica_file_close(store, r);
    OK(ch_file_remove(store->env, "/data/blocks/0000000000000007.blk"));
    cr_assert_neq(base_status_drop(blk__store_read(store, BLOCK, 0, 1, &byte)), BASE_OK);
    cr_assert(blk__store_info(store, BLOCK, &info) && info.bad);
}

/* Otherwise the master would go on counting a replica that nobody can read. */
Test(store, a_replica_whose_file_is_gone_is_reported_bad, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ 2, 1000, .then = lose_the_file });
}

static CH_WAITS void fence(struct blk__store *store, struct life *life)
{
    OK(blk__store_fence(store, BLOCK, 2));
}

static CH_WAITS void remove_and_checkpoint(struct blk__store *store, struct life *life)
{
    OK(blk__store_remove(store, BLOCK, 0));
    (void)!ch_sleep_until(store->env, ch_in(store->env, CH_S));
    OK(blk__store_checkpoint(store));
}

/* Without the tomb, a writer that slept could begin the block and get acknowledgements (R4). */
Test(store, a_tomb_survives_a_checkpoint_and_a_restart, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ .then = fence });
    live_briefly((struct life){ .then = remove_and_checkpoint });
    cr_assert(live_briefly((struct life){ 0 }).tomb);
}

static CH_WAITS void fence_in_doubt(struct blk__store *store, struct life *life)
{
    OK(blk__store_doubt(store, BLOCK + 1));
    fence(store, life);
}

/* The server may have forgotten bytes of the block, so a recovery must never count it as empty. */
Test(store, a_fenced_block_stays_in_doubt_after_a_restart, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ .then = fence_in_doubt });
    cr_assert(live_briefly((struct life){ 0 }).doubtful);
}

static CH_WAITS void fill_the_journal(struct blk__store *store, struct life *life)
{
    for (uint64_t i = 0; i < 40 * MIB / life->bytes; i++) {
        append(store, life, BLOCK + 1, i * life->bytes);
        wait_durable(life);
    }
}

/* The same holds when the only record of a block was damaged, and its segment is long gone. */
Test(store, a_damaged_first_append_is_not_forgotten, .init = setup, .fini = teardown)
{
    live_once(1, 1000, false, true);
    ch_sim_disk_flip(node, "/data/journal/0000.journal",
                     BLK_PAGE + BLK_BATCH_HEAD + BLK_RECORD_HEAD, 1);
    cr_assert(live_briefly((struct life){ 0, 200000, .then = fill_the_journal }).doubtful);
    cr_assert(live_briefly((struct life){ 0 }).doubtful);
}

/* A segment whose head is damaged must not get its old number again. Its old records would then
 * follow the new ones, and the server would be sure of what they say. */
Test(store, the_records_behind_a_damaged_head_do_not_come_back, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ 1, 1000 });
    ch_sim_disk_flip(node, "/data/journal/0000.journal", 8, 1);
    cr_assert_eq(live_briefly((struct life){ 0 }).found, 0);
    cr_assert_eq(live_briefly((struct life){ 0 }).found, 0);
}

static CH_WAITS void fail_with_a_full_journal(struct blk__store *store, struct life *life)
{
    struct blk__removal slow = { .seq = 1 }; /* no checkpoint frees a segment */
    LIST_INSERT_HEAD(&store->removals, &slow, link);
    for (uint64_t i = 0; i < 30 * MIB / life->bytes; i++)
        append(store, life, BLOCK, i * life->bytes);
    (void)!ch_sleep_until(store->env, ch_in(store->env, 100 * CH_MS));
    cr_assert(life->under_way > 0);
    blk__store_fail(store, base_status_make(BASE_INTERNAL, "a block's file cannot be synced"));
    wait_durable(life);
    LIST_REMOVE(&slow, link);
}

/* The process ends only when each append is done, so none may wait for room on a failed disk. */
Test(store, a_failed_disk_ends_the_appends_that_wait, .init = setup, .fini = teardown)
{
    live_briefly((struct life){ 0, 200000, .then = fail_with_a_full_journal });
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
    life->changed = (struct ch_cond){ 0 };
    OK(blk__store_open(env, &options, &store));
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
