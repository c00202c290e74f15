/* test_placement.c: a zone has more txservers than a shard has members. README.md, N1 to N4. */
#include <stdlib.h>

#include "calls.h"
#include "memory/placement.h"
#include "placed.h"

/* Writes a row, and starts more servers, which keep nothing yet. */
static CH_WAITS void begin(size_t servers)
{
    uint64_t at;
    OK(put("first", "kept", &at));
    placed_wait(world, 3, 4);
    for (size_t z = 0; z < world->zone_count; z++)
        plan_set(world, z, (struct txn_plan){ 3 });
    while (world->server_count < servers)
        world_add(world);
}

/* A client finds the row and all shards, whichever server it asks first. */
static CH_WAITS void read_through(size_t server)
{
    struct ch_naming *naming = world_naming(world, world->servers[server].zone);
    struct txn_client *from = txn_client_new(
        env(), &(struct txn_client_options){ naming, world->servers[server].target });
    struct base_arena arena = { 0 };
    const char **names;
    size_t count;
    cr_assert_str_eq(get_from(from, "first", 0), "kept");
    OK(txn_databases(from, soon(), &arena, &names, &count));
    cr_assert_eq(count, 1);
    base_arena_free(&arena);
    txn_client_free(from);
    ch_naming_free(naming);
}

static void grow_and_shrink(void *arg)
{
    CH_FIBER_ENTRY();
    unsigned servers = getenv("STRATA_SERVERS") ? (unsigned)atoi(getenv("STRATA_SERVERS")) : 10;
    struct txn_plan plan = { servers, 20 + servers, 4 };
    begin(servers);
    for (int round = 0; round < 2; round++, plan.servers = 3 + servers / 20) {
        ch_time begun = ch_now(env());
        plan_set(world, 0, plan);
        placed_wait(world, plan.servers, plan.shards);
        printf("%u shards are on %u servers after %.0f s\n", plan.shards, plan.servers,
               (double)(ch_now(env()) - begun) / 1e9);
        for (size_t i = 0; i < servers; i += 1 + servers / 20)
            read_through(i);
    }
}

Test(placement, shards_follow_the_plan)
{
    /* On the way back some shards change all their members. STRATA_SERVERS=60 tries more. */
    run(grow_and_shrink, 3, NULL);
}

static void absent_servers(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    begin(3);
    plan_set(world, 0, (struct txn_plan){ 6 });
    rest(30 * CH_S);
    for (unsigned shard = 0; shard < 4; shard++)
        cr_assert_eq(placed_group(world, world_leader(world, shard), shard, &arena)->n_members, 3);
    while (world->server_count < 6)
        world_add(world);
    placed_wait(world, 6, 4);
    ch_sim_crash(world->servers[5].node);
    plan_set(world, 0, (struct txn_plan){ 5 });
    placed_wait(world, 5, 4);
    plan_set(world, 0, (struct txn_plan){ 6 });
    world_start(world, 5);
    placed_wait(world, 6, 4);
    read_through(5);
    base_arena_free(&arena);
}

Test(placement, a_member_stays_until_its_successor_is_there)
{
    /* A dead member is removed all the same. It joins again when the plan wants it back. */
    run(absent_servers, 3, NULL);
}

static void half_added(void *arg)
{
    CH_FIBER_ENTRY();
    enum { SERVERS = 9, SHARDS = 16 };
    struct txn__placement placement;
    unsigned with[TXN_PLAN_MEMBERS + 1] = { 0 }; /* an added shard, by its running members */
    txn__placement_make(SERVERS, &placement);
    for (unsigned shard = 4; shard < SHARDS; shard++) {
        const uint8_t *tasks = placement.tasks[shard];
        with[(tasks[0] < 3) + (tasks[1] < 3) + (tasks[2] < 3)] = shard;
    }
    cr_assert(with[0] && with[1]);
    begin(3);
    plan_set(world, 0, (struct txn_plan){ SERVERS, SHARDS, 4 });
    rest(10 * CH_S);
    cr_assert_eq(world_leader(world, with[0]), SIZE_MAX);
    read_through(0);
    FAILS(BASE_ABORTED,
          txn_move(client, "db", BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, with[1], soon()));
}

Test(placement, an_added_shard_that_lacks_members_does_no_harm)
{
    /* One without a leader does not hold up the list of databases, which backups need. One with a
     * single member gets no groups, because their commits would be on one disk. */
    run(half_added, 3, NULL);
}

static void lost_disks(void *arg)
{
    CH_FIBER_ENTRY();
    begin(3);
    plan_set(world, 0, (struct txn_plan){ 3, 5, 4 });
    placed_wait(world, 3, 5);
    for (size_t lost = 0; lost < 3; lost++) {
        for (size_t i = 0; i < 3; i++)
            ch_sim_crash(world->servers[i].node);
        ch_sim_disk_lose(world->servers[lost].node);
        world_start(world, lost);
        rest(15 * CH_S);
        for (unsigned shard = 0; shard < 5; shard++)
            cr_assert_eq(world_leader(world, shard), SIZE_MAX, "shard %u is founded again", shard);
        world_start(world, (lost + 1) % 3);
        world_start(world, (lost + 2) % 3);
        placed_wait(world, 3, 5);
    }
}

Test(placement, no_shard_is_founded_twice)
{
    /* One of the three is the founder. Each comes back with an empty disk, and hears nobody. */
    run(lost_disks, 3, NULL);
}

static void full_groups(void *arg)
{
    CH_FIBER_ENTRY();
    begin(15);
    for (size_t z = 0; z < 3; z++)
        plan_set(world, z, z ? (struct txn_plan){ 5 } : (struct txn_plan){ 5, 6, 4 });
    placed_wait(world, 5, 6);
    ch_sim_crash(world->servers[4].node);
    ch_sim_disk_lose(world->servers[4].node); /* as after a drain */
    world_start(world, 4);
    placed_wait(world, 5, 6);
    for (size_t i = 0; i < 15; i++)
        read_through(i);
}

Test(placement, three_zones_move_members_of_full_groups)
{
    /* Nine members leave no room for a successor. Only the first zone is told of the new shards. */
    run_zones(full_groups, ch_sim_seed(1), 3, 9, NULL);
}
