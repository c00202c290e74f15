/* A slow or dead server may delay one read a little. After that the whole process knows of it. */
#include <inttypes.h>

#include "file_bed.h"

enum { FILES = 8, LEN = 1000 };

static void setup(void)
{
    bed_begin(ch_sim_seed(1), 1, 3);
    bed_connect();
    for (size_t i = 0; i < FILES; i++)
        bed_write(LEN + i);
    bed_pass(2 * CH_S);
}

TestSuite(reads, .init = setup, .fini = bed_end);

/* Reads all files in turn. Returns how many reads took longer than `ms`. */
static int slower_than(int ms, int reads)
{
    int slow = 0;
    for (int i = 0; i < reads; i++)
        slow += bed_read(&bed.files[i % FILES], 0, LEN) > ms * CH_MS;
    return slow;
}

static void slow_down(size_t server, int ms)
{
    ch_sim_net_slow(bed.sim, "tester", bed.cluster.servers[server].host, ms * CH_MS);
}

Test(reads, only_the_first_waits_for_a_frozen_server)
{
    cr_assert_eq(slower_than(3, 64), 0);
    ch_sim_pause(bed.cluster.servers[0].node, true);
    ch_time first = bed_read(&bed.files[0], 0, LEN);
    cr_assert(first >= 10 * CH_MS && first < 15 * CH_MS, "%lld ns", (long long)first);
    cr_assert_eq(slower_than(3, 64), 0);
    cr_assert_eq(bed_counter("strata_blockstore_read_hedges_total"), 1);

    ch_sim_pause(bed.cluster.servers[0].node, false);
    bed_pass(2 * CH_S);
    slow_down(1, 5);
    slow_down(2, 5);
    cr_assert_eq(slower_than(3, 64), 0, "reads return to this host");
}

Test(reads, prefer_the_nearer_of_two_other_hosts)
{
    ch_sim_crash(bed.cluster.servers[0].node);
    slow_down(1, 6);
    cr_assert_gt(slower_than(5, 64), 0);
    cr_assert_eq(slower_than(5, 64), 0);
}

Test(reads, are_hardly_hedged_when_all_servers_are_slow)
{
    slower_than(3, 128);
    for (size_t i = 0; i < 3; i++)
        slow_down(i, 50);
    cr_assert_eq(slower_than(55, 500), 0);
    cr_assert_leq(bed_counter("strata_blockstore_read_hedges_total"), 15);
}

Test(reads, report_no_loss_while_good_replicas_are_only_away)
{
    /* The damaged replica is so far away that it answers last. */
    uint64_t block = bed_layout(&bed.files[0])->blocks[0]->id;
    ch_sim_disk_flip(bed.cluster.servers[0].node,
                     base_arena_printf(&bed.arena, "/data/blocks/%016" PRIx64 ".blk", block), 4, 1);
    slow_down(0, 1200);
    ch_sim_kill(bed.cluster.servers[1].node);
    ch_sim_kill(bed.cluster.servers[2].node);
    bed_read(&bed.files[0], 0, LEN);
    cr_assert_eq(bed.read_code, BASE_UNAVAILABLE, "%s", base_code_name(bed.read_code));
}

static uint32_t replicas_of_a_new_file(void)
{
    const BLK_PB(GetLayoutReply) *layout = bed_layout(bed_write(LEN));
    return (uint32_t)layout->blocks[0]->n_replicas;
}

Test(reads, and_writes_learn_from_each_other)
{
    ch_sim_crash(bed.cluster.servers[0].node);
    /* The two others may acknowledge a short file before the third server's failure is known. */
    slow_down(1, 5);
    bed_write(LEN);
    slow_down(1, 0);
    cr_assert_eq(slower_than(3, FILES), 0);
    cr_assert_eq(bed_counter("strata_blockstore_read_failovers_total"), 0);

    blk_cluster_node_start(&bed.cluster.servers[0]);
    bed_pass(6 * CH_S);
    ch_sim_crash(bed.cluster.servers[0].node);
    slower_than(3, 1);
    blk_cluster_node_start(&bed.cluster.servers[0]);
    bed_pass(CH_S);
    cr_assert_eq(replicas_of_a_new_file(), 2);
    bed_pass(5 * CH_S);
    cr_assert_eq(replicas_of_a_new_file(), 3);
}

Test(reads, at_an_old_address_do_not_count_against_the_server)
{
    ch_sim_crash(bed.cluster.servers[0].node);
    blk_cluster_node_set(&bed.cluster.servers[0], "listen", "10.0.0.1:7002");
    blk_cluster_node_start(&bed.cluster.servers[0]);
    bed_pass(CH_S);
    cr_assert_eq(slower_than(20, FILES), 0);
    cr_assert_eq(replicas_of_a_new_file(), 3);
}
