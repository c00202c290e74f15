/* A server starts from its index, and the index never lies, whenever the power is cut. */
#include "chassis/sim.h"
#include "server/store_int.h"
#include "test.h"

enum { BLOCKS = 300, REPLACED = 7, REMOVED = 8 };

static struct ch_sim *sim;
static struct ch_sim_node *node;
static size_t trailers_read;
static bool opened;
static enum task { LOOK, FILL, CHANGE, MIX_UP } task;

/* The only byte of a replica is its generation. */
static CH_WAITS void put(struct blk__store *store, uint64_t block, uint8_t generation)
{
    struct blk__copy *copy;
    if (base_status_drop(blk__copy_begin(store, block, 1, 0, 1, generation, &copy)) != BASE_OK)
        return;
    base_status_drop(blk__copy_put(copy, base_bytes(&generation, 1)));
    base_status_drop(blk__copy_end(copy));
}

static CH_WAITS void check(struct blk__store *store, uint64_t block)
{
    struct blk__replica_info info;
    uint8_t byte;
    if (!blk__store_info(store, block, &info))
        BASE_ASSERT(block == REMOVED);
    else
        BASE_ASSERT(!base_failed(blk__store_read(store, block, 0, 1, &byte)) &&
                    byte == info.generation);
}

static CH_WAITS void mix_up(struct blk__store *store)
{
    uint8_t byte;
    cr_assert(!base_failed(ch_file_rename(store->env, "/data/blocks/0000000000000001.blk",
                                          "/data/blocks/0000000000000002.blk")));
    cr_assert_eq(base_status_drop(blk__store_read(store, 2, 0, 1, &byte)), BASE_DATA_LOSS);
}

static int store_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__store_options options = { "/data", 128 << 10, 3, 1 << 20 };
    struct blk__store *store;
    cr_assert(!base_failed(blk__store_open(env, &options, &store)));
    trailers_read = store->index.lacking;
    if (task == MIX_UP)
        mix_up(store);
    for (uint64_t block = 1; block <= BLOCKS && task != MIX_UP; block++) {
        if (task == FILL)
            put(store, block, 1);
        check(store, block);
    }
    opened = true;
    if (task == CHANGE) {
        base_status_drop(blk__store_remove(store, REMOVED, 1));
        put(store, REMOVED, 2);
        blk__index_write(store);
        put(store, REPLACED, 2);
    }
    ch_sleep_until(env, CH_NEVER);
    blk__store_close(store);
    return 0;
}

static bool is_open(void *arg)
{
    return opened;
}

/* Returns how many trailers the start has read. */
static size_t live(enum task what, ch_time ns)
{
    task = what;
    opened = false;
    ch_sim_start(node, store_main, nullptr);
    cr_assert(ch_sim_run(sim, is_open, 0, ch_sim_now(sim) + 60 * CH_S));
    ch_sim_run(sim, 0, 0, ch_sim_now(sim) + ns);
    ch_sim_crash(node);
    return trailers_read;
}

static void begin(uint64_t seed, ch_time ns)
{
    sim = ch_sim_new(seed);
    node = ch_sim_node(sim, "server", "10.0.0.1");
    live(FILL, ns);
}

Test(store_index, is_written_when_missing_or_damaged)
{
    begin(1, 0);
    cr_assert_eq(live(LOOK, 11 * CH_S), BLOCKS);
    cr_assert_eq(live(LOOK, 0), 0);
    ch_sim_disk_flip(node, "/data/index", 40, 2);
    cr_assert_eq(live(LOOK, 11 * CH_S), BLOCKS);
    cr_assert_eq(live(LOOK, 0), 0);
    ch_sim_free(sim);
}

Test(store_index, does_not_vouch_for_the_file_of_another_block)
{
    begin(1, 11 * CH_S);
    cr_assert_eq(live(MIX_UP, 0), 0);
    ch_sim_free(sim);
}

Test(store_index, never_describes_a_replica_that_was_replaced)
{
    for (int step = 1; step <= 30; step++) {
        begin((uint64_t)step, 11 * CH_S);
        live(CHANGE, step * 130 * CH_US);
        live(LOOK, 0);
        ch_sim_free(sim);
    }
}
