/* A server may freeze in the middle of a repair. The block lacks a replica meanwhile, so repair
 * must not wait for that server. */
#include "file_bed.h"

enum { SOURCES = 2, LOST = 2, TARGET = 3, SPARE = 4 };

static void start(size_t server)
{
    blk_cluster_node_set(&bed.cluster.servers[server], "copy-bytes-per-second", "4MiB");
    blk_cluster_node_start(&bed.cluster.servers[server]);
}

/* One block of 8 MiB has lost its third replica, and TARGET has begun to copy it. */
static void begin_a_copy(void)
{
    bed_begin(ch_sim_seed(1), 1, SPARE + 1);
    ch_sim_crash(bed.cluster.servers[TARGET].node);
    ch_sim_crash(bed.cluster.servers[SPARE].node);
    ch_sim_crash(bed.cluster.masters[0].node);
    blk_cluster_node_set(&bed.cluster.masters[0], "block-bytes", "16MiB");
    blk_cluster_node_start(&bed.cluster.masters[0]);
    bed_connect();
    bed_write(BLK_APPEND_MAX);
    start(TARGET);
    bed_pass(2 * CH_S);
    ch_sim_crash(bed.cluster.servers[LOST].node);
    bed_pass(2500 * CH_MS);
    cr_assert_eq(bed_status()->copies_running, 1);
}

/* Only the disk hangs, so the server's connections stay open. It says so when an append has
 * waited for ten seconds. */
Test(frozen, a_copy_to_such_a_server_is_made_elsewhere)
{
    begin_a_copy();
    ch_sim_disk_delay(bed.cluster.servers[TARGET].node, 30 * CH_S, 30 * CH_S);
    bed_write(1);
    start(SPARE);
    bed_pass(15 * CH_S);
    cr_assert_eq(bed_status()->bytes_at_risk, 0);
    ch_sim_disk_delay(bed.cluster.servers[TARGET].node, 0, 0);
    bed_end();
}

Test(frozen, a_copy_from_such_a_server_goes_on_with_another)
{
    for (size_t source = 0; source < SOURCES; source++) {
        begin_a_copy();
        ch_sim_pause(bed.cluster.servers[source].node, true);
        bed_pass(4 * CH_S);
        cr_assert_eq(bed_status()->copies_done, 1, "server %zu froze", source);
        bed_end();
    }
}
