/* Real blockservers that are given two racks after blocks were written. The master must spread the
 * blocks that lie in one rack, so that each block outlives the loss of that rack. */
#include <stdio.h>

#include "blk_cluster.h"
#include "ok.h"

enum { SERVERS = 8, IN_FIRST_RACK = 5, FILES = 300 }; /* a full report takes several parts */

static struct blk_cluster cluster;

static void write_files(void *unused)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    ch_time deadline = ch_in(ch_fiber_env(), 60 * CH_S);
    for (int i = 0; i < FILES; i++) {
        struct blk_writer *writer;
        uint64_t offset;
        char path[32];
        snprintf(path, sizeof path, "/%d", i);
        OK(blk_open_append(client, path, &(struct blk_append_options){ .create = true }, deadline,
                           &writer, &offset));
        OK(blk_append(writer, &BASE_BYTES_LIT("bytes"), 1, deadline, &offset));
        OK(blk_writer_seal(writer, deadline));
        blk_writer_close(writer);
    }
    blk_client_free(client);
}

/* After some seconds: the blocks that have three replicas, and in both racks. */
static int blocks_spread(void)
{
    struct base_buf bytes = { 0 };
    int spread = 0;
    ch_sim_run(cluster.sim, NULL, NULL, ch_sim_now(cluster.sim) + 10 * CH_S);
    for (unsigned block = 1; block <= 3 * FILES; block++) { /* writers leave spare ones unused */
        int in[2] = { 0 };
        char path[64];
        snprintf(path, sizeof path, "/data/blocks/%016x.blk", block);
        for (size_t i = 0; i < SERVERS; i++)
            in[i < IN_FIRST_RACK] += ch_sim_disk_peek(cluster.servers[i].node, path, &bytes);
        spread += in[0] > 0 && in[1] > 0 && in[0] + in[1] == 3;
    }
    base_buf_free(&bytes);
    return spread;
}

Test(blockstore_racks, blocks_are_spread_once_servers_have_racks)
{
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    blk_cluster_start(&cluster, sim, 1, SERVERS, "64KiB");
    ch_sim_run(sim, NULL, NULL, ch_sim_now(sim) + 3 * CH_S);
    ch_sim_do(sim, write_files, NULL, ch_sim_now(sim) + 100 * CH_S);
    cr_assert(blocks_spread() < FILES * 9 / 10);
    for (size_t i = 0; i < SERVERS; i++) {
        ch_sim_crash(cluster.servers[i].node);
        blk_cluster_node_set(&cluster.servers[i], "rack", i < IN_FIRST_RACK ? "r1" : "r2");
        blk_cluster_node_start(&cluster.servers[i]);
    }
    cr_assert_eq(blocks_spread(), FILES);
    ch_sim_free(sim);
    blk_cluster_free(&cluster);
}
