/* A replica that the quorum does not need gets small appends together. It must still get all of
 * them soon, and a slow or dead replica among the others must not hold up appends. */
#include "client/writer_int.h"
#include "file_bed.h"
#include "ok.h"

enum { LEN = 100, WARM_UP = 60 };

static struct blk_writer *writer;

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 10 * CH_S);
}

static void append_main(void *arg)
{
    CH_FIBER_ENTRY();
    static const uint8_t bytes[LEN];
    struct base_bytes part = base_bytes(bytes, LEN);
    OK(blk_append(writer, &part, 1, soon(), NULL));
}

/* Returns how long the slowest took. */
static ch_time append(int count)
{
    ch_time most = 0;
    while (count-- > 0) {
        ch_time begun = ch_sim_now(bed.sim);
        bed_do(append_main, NULL);
        if (most < ch_sim_now(bed.sim) - begun)
            most = ch_sim_now(bed.sim) - begun;
    }
    return most;
}

static void open_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_append_options options = { .create = true };
    OK(blk_open_append(bed.client, "/log", &options, soon(), &writer, NULL));
}

static void close_main(void *arg)
{
    CH_FIBER_ENTRY();
    blk_writer_close(writer);
}

static void begin(void)
{
    bed_begin(ch_sim_seed(1), 1, 3);
    bed_connect();
    bed_do(open_main, NULL);
    append(WARM_UP);
}

static void end(void)
{
    bed_do(close_main, NULL);
    bed_end();
}

TestSuite(trailing, .init = begin, .fini = end);

/* Each sync of such small appends writes one page of a journal. */
static uint64_t syncs(void)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < 3; i++)
        sum +=
            ch_counter(bed.cluster.servers[i].env, "strata_blockserver_journal_bytes_total", "", "")
                ->value;
    return sum / 4096;
}

/* Appends until bytes are held back from a replica. Returns the server of another one. */
static struct blk_cluster_node *needed_server(void)
{
    const struct blk__wblock *block = writer->current;
    for (int i = 0; !block->trailing || block->trailing->sent == writer->appended ||
                    ch_sim_now(bed.sim) > block->trailing->sent_at + BLK_TRAIL_MS * CH_MS / 3;
         i++) {
        cr_assert_lt(i, 1000, "no replica trails");
        append(1);
    }
    const struct blk__wreplica *other = &block->replicas[block->trailing == block->replicas];
    struct blk_cluster_node *server = bed.cluster.servers;
    while (!base_bytes_eq_str(other->address, server->listen))
        server++;
    return server;
}

Test(trailing, saves_syncs)
{
    uint64_t before = syncs();
    append(200);
    cr_assert_lt(syncs() - before, 500, "%d syncs", (int)(syncs() - before));
    cr_assert_gt(bed_counter("strata_blockstore_trailing_messages_total"), 0);
}

Test(trailing, catches_up_when_appends_stop)
{
    needed_server();
    bed_pass(BLK_TRAIL_MS * CH_MS + 2 * writer->ack_ns);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(writer->current->replicas[i].acked, writer->appended, "replica %zu", i);
}

Test(trailing, takes_the_place_of_a_frozen_replica)
{
    ch_time usual = append(50);
    struct blk_cluster_node *server = needed_server();
    ch_sim_pause(server->node, true);
    cr_assert_lt(append(1), 3 * usual);
    cr_assert_lt(append(50), usual * 3 / 2);
    ch_sim_pause(server->node, false);
}

Test(trailing, takes_the_place_of_a_dead_replica)
{
    ch_time usual = append(50);
    ch_sim_kill(needed_server()->node);
    cr_assert_lt(append(50), 3 * usual);
}
