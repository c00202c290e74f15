/* After a recovery of the master's log, files have the bytes that the surviving servers have, and
 * show where others are lost. No server removes what the log does not know. */
#include <inttypes.h>

#include "blockstore/recover.h"
#include "chassis/version.h"
#include "file_bed.h"
#include "ok.h"

enum { BLOCK = 256 << 10 };

const char *ch_stamp(void)
{
    return CH_STAMP_MARK "4 test";
}

static const char *survivors[BLK_CLUSTER_SERVERS_MAX];
static size_t survivor_count;
static struct blk_recover_report report;
static struct blk_writer *writer;
static struct blk_stat *files;
static size_t file_count;

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 10 * CH_S);
}

static struct blk_cluster_node *server(size_t i)
{
    return &bed.cluster.servers[i];
}

static void begin(size_t masters, size_t servers)
{
    bed_begin(ch_sim_seed(1), masters, servers);
    blk_cluster_level_set(&bed.cluster, "4");
}

static int recover_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const char *self = bed.cluster.master_count > 1 ? bed.cluster.masters[0].listen : NULL;
    struct blk_recover_options options = { "/data", self, survivors, survivor_count };
    OK(blk_master_recover(env, &options, &bed.arena, &report));
    return 0;
}

static void list_main(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t length;
    OK(blk_seal(bed.client, BLK_RECOVERED_PATH, 0, soon(), &length));
    OK(blk_list(bed.client, "/", "", 100, soon(), &bed.arena, &files, &file_count));
}

/* The first master and the first `count` servers survive. */
static void recover(size_t count)
{
    for (size_t i = 0; i < bed.cluster.master_count; i++)
        ch_sim_crash(bed.cluster.masters[i].node);
    for (size_t i = 0; i < bed.cluster.server_count; i++)
        ch_sim_crash(server(i)->node);
    for (survivor_count = 0; survivor_count < count; survivor_count++)
        survivors[survivor_count] = server(survivor_count)->host;
    ch_sim_start(bed.cluster.masters[0].node, recover_main, NULL);
    bed_pass(CH_S);
    blk_cluster_node_start(&bed.cluster.masters[0]);
    for (size_t i = 0; i < count; i++)
        blk_cluster_node_start(server(i));
    bed_pass(3 * CH_S);
    bed_do(list_main, NULL);
}

static bool has_block(size_t i, uint64_t block)
{
    struct base_buf bytes = { 0 };
    bool has = ch_sim_disk_peek(
        server(i)->node, base_arena_printf(&bed.arena, "/data/blocks/%016" PRIx64 ".blk", block),
        &bytes);
    base_buf_free(&bytes);
    return has;
}

Test(recover, unknown_blocks_are_kept_and_lost_servers_are_refused)
{
    begin(3, 3);
    bed_connect();
    struct bed_file *known = bed_write(1000);
    bed_pass(CH_S);
    ch_sim_crash(bed.cluster.masters[0].node);
    bed_pass(3 * CH_S);
    uint64_t unknown = bed_layout(bed_write(2000))->blocks[0]->id;
    bed_pass(10 * CH_S);
    cr_assert(has_block(0, unknown));
    recover(1);
    cr_assert(report.files == 1 && report.servers_lost == 2 && report.blocks_lost == 0);
    cr_assert_neq(bed_read(known, 0, 1000), CH_NEVER);
    cr_assert_gt(bed_layout(bed_write(3000))->blocks[0]->id, unknown);

    /* The next recovery begins with what this one has left. */
    recover(1);
    blk_cluster_node_start(server(1));
    ch_sim_disk_lose(server(2)->node);
    blk_cluster_node_start(server(2));
    bed_pass(10 * CH_S);
    cr_assert_eq(bed_status()->n_servers, 2u);
    cr_assert_eq(bed_status()->failures_survived, 1u);
    cr_assert(has_block(0, unknown) && has_block(1, unknown));
    bed_end();
}

static void append_main(void *letter)
{
    CH_FIBER_ENTRY();
    uint8_t *bytes = memset(base_arena_alloc(&bed.arena, BLOCK), *(char *)letter, BLOCK);
    uint64_t at;
    if (!writer)
        OK(blk_open_append(bed.client, "/log", &(struct blk_append_options){ .create = true },
                           soon(), &writer, &at));
    OK(blk_append(writer, &(struct base_bytes){ bytes, BLOCK }, 1, soon(), &at));
}

static void close_main(void *arg)
{
    CH_FIBER_ENTRY();
    blk_writer_close(writer);
}

static void read_rest_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_reader *reader;
    char last;
    size_t got;
    OK(blk_open_read(bed.client, files[1].path, soon(), &reader));
    OK(blk_read(reader, files[1].length - 1, &last, 1, soon(), &got));
    cr_assert(got == 1 && last == 'd');
    blk_reader_close(reader);
}

Test(recover, what_follows_a_hole_becomes_a_file)
{
    begin(1, 3);
    blk_cluster_node_set(server(0), "copy-bytes-per-second", "1KiB"); /* so the hole stays */
    bed_connect();
    bed_do(append_main, "a");
    bed_pass(CH_S);
    ch_sim_crash(server(0)->node);
    bed_do(append_main, "b");
    bed_do(append_main, "b");
    blk_cluster_node_start(server(0));
    bed_pass(12 * CH_S);
    bed_do(append_main, "c");
    bed_do(append_main, "d");
    bed_pass(CH_S);
    bed_do(close_main, NULL);
    recover(1);
    cr_assert_eq(file_count, 3u);
    cr_assert_eq(files[0].length, (uint64_t)BLOCK);
    cr_assert_str_eq(files[1].path,
                     base_arena_printf(&bed.arena, "/log+%" PRIu64, 5 * BLOCK - files[1].length));
    bed_do(read_rest_main, NULL);
    cr_assert_eq(bed_status()->bytes, BLOCK + files[1].length);
    cr_assert_eq(bed_status()->bytes_at_risk, 0u);
    bed_end();
}

/* Any three of the five fragments are enough. */
Test(recover, a_coded_block_survives_with_enough_fragments)
{
    for (size_t left = 2; left <= 3; left++) {
        begin(1, 5);
        blk_cluster_node_set(&bed.cluster.masters[0], "cold-after", "2s");
        blk_cluster_node_set(&bed.cluster.masters[0], "coded-bytes-min", "2");
        bed_connect();
        struct bed_file *file = bed_write(1000);
        bed_pass(10 * CH_S);
        cr_assert_eq(bed_layout(file)->blocks[0]->n_replicas, 0u);
        recover(left);
        bed_pass(10 * CH_S);
        cr_assert_eq(report.blocks_lost, 3 - left);
        cr_assert_eq(files[0].length, left == 3 ? 1000u : 0u);
        cr_assert(left == 2 || bed_read(file, 0, 1000) != CH_NEVER);
        cr_assert_eq(bed_status()->bytes_at_risk, 0u);
        bed_end();
    }
}
