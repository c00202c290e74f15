/* test_placement.c: servers get even shares of the shards, and little moves when one comes. */
#include "memory/placement.h"

#include "base/codec.h"
#include "test.h"

Test(placement, one_more_server_takes_one_place_of_a_shard_at_most)
{
    /* Nothing moves between the others, and no server has two places of a shard. */
    struct txn__placement before, after;
    txn__placement_make(3, &before);
    for (unsigned servers = 4; servers <= TXN_PLAN_SERVERS_MAX; servers++, before = after) {
        bool right = true;
        txn__placement_make(servers, &after);
        for (unsigned shard = 0; shard < TXN_PLAN_SHARDS_MAX; shard++)
            for (unsigned i = 0; i < 3; i++) {
                unsigned task = after.tasks[shard][i];
                right &= task != after.tasks[shard][(i + 1) % 3] &&
                         (task == servers - 1 || memchr(before.tasks[shard], (int)task, 3));
            }
        cr_assert(right, "%u servers", servers);
    }
}

Test(placement, no_server_has_much_more_than_its_share)
{
    /* The busiest server limits the throughput. This tries all numbers of servers and shards. */
    int leads_over = 0, keeps_over = 0;
    for (int servers = 3; servers <= TXN_PLAN_SERVERS_MAX; servers++) {
        int leads[TXN_PLAN_SERVERS_MAX] = { 0 }, keeps[TXN_PLAN_SERVERS_MAX] = { 0 };
        struct txn__placement placement;
        txn__placement_make((unsigned)servers, &placement);
        for (int shards = 1; shards <= TXN_PLAN_SHARDS_MAX; shards++) {
            const uint8_t *tasks = placement.tasks[shards - 1];
            int over = ++leads[tasks[0]] - (shards + servers - 1) / servers;
            leads_over = over > leads_over ? over : leads_over;
            for (int i = 0; i < 3; i++) {
                over = ++keeps[tasks[i]] - (3 * shards + servers - 1) / servers;
                keeps_over = over > keeps_over ? over : keeps_over;
            }
        }
    }
    cr_assert(leads_over <= 1 && keeps_over <= 4, "%d, %d", leads_over, keeps_over);
}

Test(placement, it_never_changes)
{
    /* Servers of two versions must agree. */
    struct txn__placement placement;
    txn__placement_make(100, &placement);
    uint32_t sum = base_crc32c(0, &placement, sizeof(placement));
    cr_assert_eq(sum, 0xf366b67c, "%#x", sum);
}
