/* Replicas of one block must lie on different machines, zones and racks, as far as there are such,
 * and never on a server that cannot take one: a choice that forgets this loses data to one power
 * cord. The sets of servers that share a block must be few. */
#include "state/ids.h"
#include "state/placement.h"
#include "test.h"

enum { SERVERS_MAX = 300 };
static struct blk__candidate c[SERVERS_MAX]; /* by id */
static struct blk__placement placement;
static uint64_t chosen[BLK_PLACED_MAX];

static void teardown(void)
{
    blk__placement_free(&placement);
}

static void cell(uint64_t servers, uint64_t machines, uint64_t racks, uint64_t zones)
{
    for (uint64_t i = 0; i < servers; i++) {
        c[i] = (struct blk__candidate){ .server = i,
                                        .machine = i % machines,
                                        .rack = i % racks,
                                        .zone = i % zones,
                                        .bytes_free = 50,
                                        .bytes_total = 100,
                                        .usable = true,
                                        .room = 10 };
        blk__placement_add(&placement, &c[i]);
    }
    blk__placement_count(&placement);
}

static size_t choose(struct blk__wish wish)
{
    static uint64_t random;
    wish.random = blk__mix(++random);
    return blk__placement_choose(&placement, &wish, chosen);
}
#define CHOOSE(...) choose((struct blk__wish){ __VA_ARGS__ })

/* The most of the chosen servers that share one of so many machines, racks or zones. */
static size_t most_in_one(size_t count, uint64_t domains)
{
    size_t in[SERVERS_MAX] = { 0 }, most = 0;
    for (size_t i = 0; i < count; i++)
        most += ++in[chosen[i] % domains] > most;
    return most;
}

Test(placement, never_one_machine_twice, .fini = teardown)
{
    cell(6, 3, 1, 1);
    for (int i = 0; i < 500; i++)
        cr_assert(CHOOSE(.wanted = 4, .least = 4) == 3 && most_in_one(3, 3) == 1);
}

Test(placement, evenly_over_zones_and_racks, .fini = teardown)
{
    cell(120, 60, 12, 3);
    for (int i = 0; i < 500; i++) {
        cr_assert(CHOOSE(.wanted = 3) == 3 && most_in_one(3, 3) == 1);
        cr_assert(CHOOSE(.wanted = 9) == 9 && most_in_one(9, 3) == 3 && most_in_one(9, 12) == 1);
        cr_assert_eq(CHOOSE(.wanted = 1, .bytes = 1, .kept = { &c[0], &c[1] }, .kept_count = 2), 1);
        cr_assert_eq(c[chosen[0]].zone, 2);
    }
}

Test(placement, only_usable_servers_and_avoided_ones_last, .fini = teardown)
{
    uint64_t avoid[] = { 2, 1 };
    cell(3, 3, 3, 1);
    c[0].usable = false;
    for (int i = 0; i < 100; i++) {
        cr_assert(CHOOSE(.wanted = 3, .least = 3) == 2 && chosen[0] + chosen[1] == 3);
        cr_assert_eq(CHOOSE(.wanted = 3, .least = 1, .avoid = avoid, .avoid_count = 1), 1);
        cr_assert_eq(chosen[0], 1);
        cr_assert_eq(CHOOSE(.wanted = 3, .least = 2, .avoid = avoid, .avoid_count = 1), 2);
        cr_assert_eq(CHOOSE(.wanted = 3, .least = 1, .avoid = avoid, .avoid_count = 2), 1);
        cr_assert_eq(chosen[0], 1, "of two avoided ones the less bad");
        cr_assert_eq(CHOOSE(.wanted = 1, .least = 1, .bytes = 10), 0, "none has room");
    }
}

Test(placement, spreads_and_prefers_the_empty, .fini = teardown)
{
    int count[4] = { 0 };
    cell(4, 4, 4, 1);
    c[3].bytes_free = 2;
    for (int i = 0; i < 1000; i++) {
        CHOOSE(.wanted = 1);
        count[chosen[0]]++;
    }
    for (int i = 0; i < 3; i++)
        cr_assert(count[i] > 3 * count[3], "%d, and the full one got %d", count[i], count[3]);
}

Test(placement, a_new_machine_is_not_flooded, .fini = teardown)
{
    enum { MACHINES = 30, BLOCKS = 3000, SHARE = 3 * BLOCKS / MACHINES };
    int got = 0;
    cell(MACHINES, MACHINES, MACHINES, 1);
    c[0].bytes_free = 100;
    for (int i = 0; i < BLOCKS; i++)
        got += CHOOSE(.wanted = 3) == 3 && (!chosen[0] || !chosen[1] || !chosen[2]);
    cr_assert(got > SHARE * 3 / 2 && got < SHARE * 9 / 4, "it has %d of %d blocks", got, BLOCKS);
}

Test(placement, copysets_are_few_and_repair_keeps_to_them, .fini = teardown)
{
    struct blk__ids sets = { 0 };
    cell(SERVERS_MAX, SERVERS_MAX, SERVERS_MAX, 1);
    for (int i = 0; i < 50000; i++) {
        CHOOSE(.wanted = 3);
        if (i % 2) /* the first replica is made anew */
            CHOOSE(.wanted = 1, .bytes = 1, .kept = { &c[chosen[1]], &c[chosen[2]] },
                   .kept_count = 2);
        blk__ids_add(&sets, blk__mix(chosen[0]) + blk__mix(chosen[1]) + blk__mix(chosen[2]));
    }
    cr_assert(sets.count <= BLK_RINGS * SERVERS_MAX, "%zu", sets.count);
    cr_assert(sets.count > BLK_RINGS * SERVERS_MAX / 2, "with %zu, repair has few sources",
              sets.count);
    blk__ids_clear(&sets, NULL);
}
