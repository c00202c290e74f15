/* Stores that share a journal (consensus/journal.h) share their syncs, and lose nothing by it.
 * sim_store.c runs the contract of a single store on a journal too. */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/sim.h"
#include "consensus/journal.h"
#include "seeds.h"
#include "test.h"

enum { GROUPS = 4, ENTRY_BYTES_MAX = 20000 };

struct group {
    char dir[16];
    uint64_t writes;        /* to do in a life */
    uint64_t member, acked; /* what the outside knows; member 0: nothing yet */
    uint64_t found;
    bool removing;
    enum base_code ended;
};

static struct world {
    struct ch_sim *sim;
    struct ch_sim_node *node;
    struct con_journal *journal;
    struct group groups[GROUPS];
    uint64_t bytes_max;
    size_t entry_bytes;
    bool restless;   /* stores are closed and removed */
    bool no_journal; /* stores are opened as version 0.2.0 does */
    int busy;
} world;

static struct base_bytes data_of(const struct group *group, uint64_t index)
{
    static uint8_t data[GROUPS][ENTRY_BYTES_MAX];

    return base_bytes(
        memset(data[group - world.groups], (uint8_t)(group->member + index), world.entry_bytes),
        world.entry_bytes);
}

static struct base_status on_entry(void *self, const struct con_entry *entry)
{
    struct group *group = self;

    if (entry->index != ++group->found || !base_bytes_eq(entry->data, data_of(group, entry->index)))
        cr_assert_fail("%s: nobody wrote this entry %" PRIu64, group->dir, entry->index);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status load_and_write(struct group *group, struct con_store *store,
                                                  uint64_t writes)
{
    if (!group->member || (group->removing && group->member != store->member))
        group->member = store->member, group->acked = 0;
    group->found = 0;
    BASE_TRY(store->load(store->self, &(struct con_store_visitor){ NULL, NULL, on_entry, group }));
    if (group->member != store->member || group->found - group->acked > 1)
        cr_assert_fail("%s: found %" PRIu64 " of %" PRIu64, group->dir, group->found, group->acked);
    group->removing = false;
    for (group->acked = group->found; writes-- > 0; group->acked++) {
        struct con_entry entry = { group->acked + 1, 1, .data = data_of(group, group->acked + 1) };

        BASE_TRY(store->write(store->self,
                              &(struct con_store_write){ .entries = &entry, .entry_count = 1 }));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status store_open(struct group *group, struct con_store *store)
{
    return world.journal ? con_store_shared_open(world.journal, group->dir, store)
                         : con_store_local_open(ch_fiber_env(), group->dir, store);
}

/* Group 0 closes its store after a few writes. Group 1 removes it, too. */
static CH_WAITS struct base_status come_and_go(struct group *group)
{
    struct con_store store;

    if (!world.restless || group > &world.groups[1])
        return BASE_STATUS_OK;
    BASE_TRY(store_open(group, &store));
    struct base_status status = load_and_write(group, &store, 4);

    store.close(store.self);
    BASE_TRY(status);
    group->removing = group == &world.groups[1];
    return group->removing ? con_store_local_remove(ch_fiber_env(), group->dir) : BASE_STATUS_OK;
}

static void group_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct group *group = arg;
    struct con_store store = { 0 };
    struct base_status status = come_and_go(group);

    if (!base_failed(status))
        status = store_open(group, &store);
    if (!base_failed(status))
        status = load_and_write(group, &store, group->writes);
    group->ended = base_status_drop(status);
    world.busy--;
    (void)ch_sleep_until(ch_fiber_env(), CH_NEVER);
    if (store.self)
        store.close(store.self);
}

static int node_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;

    world.journal = NULL;
    if (!world.no_journal &&
        base_status_drop(con_journal_open(env, "data", world.bytes_max, &world.journal)) != BASE_OK)
        return 1;
    ch_gate_init(&gate, env, "groups");
    for (int i = 0; i < GROUPS; i++)
        base_status_drop(ch_gate_spawn(&gate, "group", group_fiber, &world.groups[i]));
    (void)ch_sleep_until(env, CH_NEVER);
    ch_gate_stop(&gate);
    con_journal_close(world.journal);
    return 0;
}

static void world_begin(uint64_t seed)
{
    world = (struct world){ .sim = ch_sim_new(seed), .entry_bytes = 100 };
    world.node = ch_sim_node(world.sim, "node", "10.0.0.1");
    for (int i = 0; i < GROUPS; i++)
        snprintf(world.groups[i].dir, sizeof(world.groups[i].dir), "data/group-%d", i);
}

static bool is_over(void *steps)
{
    return !world.busy || --*(int64_t *)steps == 0;
}

/* Starts the process. Runs until group 0 has made `first` writes and each other one `others`, or
 * for so many steps (0: any number). */
static void live(uint64_t first, uint64_t others, int64_t steps)
{
    for (int i = 0; i < GROUPS; i++)
        world.groups[i].writes = i ? others : first;
    world.busy = GROUPS;
    ch_sim_start(world.node, node_main, NULL);
    if (!ch_sim_run(world.sim, is_over, &steps, ch_sim_now(world.sim) + 100 * CH_S))
        cr_assert_fail("the groups do not finish");
}

static void all_ended(enum base_code code)
{
    for (int i = 0; i < GROUPS; i++)
        if (world.groups[i].ended != code)
            cr_assert_fail("group %d ended with %d, not %d", i, world.groups[i].ended, code);
}

/* Cuts the power, and looks whether all is there. Returns how many writes have shared a sync. */
static uint64_t world_end(void)
{
    ch_sim_crash(world.node);
    world.restless = false;
    live(0, 0, 0);
    all_ended(BASE_OK);
    uint64_t shared = ch_sim_probe_count(world.sim, "strata_consensus_journal_writes_total");

    ch_sim_free(world.sim);
    return shared;
}

Test(sim_journal, a_power_cut_at_every_step)
{
    /* The steps include checkpoints, new segments, and stores that are closed and removed. A second
     * cut or kill hits the recovery. */
    uint64_t shared = 0, seed = ch_sim_seed(seeds_first(1));
    int64_t step = 1;

    for (bool through = false; !through; step += 8 / (int64_t)rounds_count(8)) {
        world_begin(seed);
        world.bytes_max = 100 << 10;
        world.entry_bytes = 3500;
        world.restless = true;
        live(8, 20, step);
        through = !world.busy;
        ch_sim_crash(world.node);
        live(2, 2, 1 + step * 37 % 300);
        if (step % 2) {
            ch_sim_kill(world.node);
            live(1, 1, 0);
        }
        shared = world_end();
    }
    printf("power cuts at %" PRId64 " steps\n", step - 1);
    cr_assert_gt(shared, 30);
}

Test(sim_journal, groups_share_syncs_and_then_rest)
{
    /* Four busy groups need about one sync for four writes. Afterwards nothing happens. */
    world_begin(1);
    live(100, 100, 0);
    ch_sim_run(world.sim, NULL, NULL, ch_sim_now(world.sim) + CH_S);
    uint64_t events = ch_sim_trace(world.sim);

    ch_sim_run(world.sim, NULL, NULL, ch_sim_now(world.sim) + 3600 * CH_S);
    cr_assert_eq(ch_sim_trace(world.sim), events);
    ch_sim_crash(world.node);
    cr_assert_leq(ch_sim_probe_count(world.sim, "strata_consensus_journal_syncs_total"), 110);
    live(0, 0, 0);
    cr_assert_geq(world_end(), 390);
}

Test(sim_journal, a_group_alone_writes_once)
{
    /* With nobody to share a sync with, the journal would only double the bytes. */
    world_begin(1);
    live(100, 0, 0);
    cr_assert_eq(world_end(), 0);
}

Test(sim_journal, old_folders_go_on_and_then_need_the_journal)
{
    world_begin(1);
    world.no_journal = true;
    for (int life = 0; life < 3; life++) {
        live(20, 20, 0);
        all_ended(BASE_OK);
        ch_sim_crash(world.node);
    }
    world.no_journal = false;
    live(20, 20, 0);
    ch_sim_crash(world.node);
    world.no_journal = true;
    live(0, 0, 0);
    all_ended(BASE_FAILED_PRECONDITION);
    world.no_journal = false;
    cr_assert_gt(world_end(), 60);
}

Test(sim_journal, an_idle_group_does_not_pin_the_journal)
{
    /* Group 0 writes a little and takes no snapshot. The others write 24 MB. The journal keeps two
     * segments at most. */
    struct base_buf kept = { 0 };
    char path[64];

    world_begin(1);
    world.bytes_max = 1 << 20;
    world.entry_bytes = ENTRY_BYTES_MAX;
    live(5, 400, 0);
    for (int i = 1; i < 30; i++) {
        snprintf(path, sizeof(path), "data/journal/segment-%020d", i);
        (void)ch_sim_disk_peek(world.node, path, &kept);
    }
    cr_assert(kept.len > 0 && kept.len <= 8 << 20, "%zu bytes", kept.len);
    base_buf_free(&kept);
    cr_assert_gt(world_end(), 700);
}

Test(sim_journal, stores_go_on_when_the_journal_cannot_grow)
{
    /* On a full disk each store still fills the room that it has: 127 sectors. */
    world_begin(1);
    live(0, 0, 0);
    ch_sim_stop(world.node);
    ch_sim_disk_limit(world.node, ch_sim_disk_used(world.node));
    live(200, 200, 0);
    all_ended(BASE_RESOURCE_EXHAUSTED);
    for (int i = 0; i < GROUPS; i++)
        cr_assert_eq(world.groups[i].acked, 127);
    uint64_t shared = world_end();

    cr_assert(shared > 100 && shared < 400, "%" PRIu64, shared);
}

Test(sim_journal, damage_reaches_the_stores_that_relied_on_the_journal)
{
    /* They must not go on with a shorter log, at any later start. Group 0 was closed in order and
     * has not written since, so it needs no journal. */
    world_begin(1);
    live(10, 10, 0);
    ch_sim_stop(world.node);
    live(0, 10, 0);
    ch_sim_crash(world.node);
    ch_sim_disk_flip(world.node, "data/journal/segment-00000000000000000001", 600, 1);
    for (int life = 0; life < 2; life++) {
        live(1, 1, 0);
        for (int i = 0; i < GROUPS; i++)
            cr_assert_eq(world.groups[i].ended, i ? BASE_DATA_LOSS : BASE_OK);
        ch_sim_stop(world.node);
    }
    ch_sim_free(world.sim);
}
