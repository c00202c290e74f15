/* After a recovery of the master's log, files have the bytes that the surviving servers have, and
 * show where others are lost. No server removes what the log does not know. */
#include <inttypes.h>

#include "blockstore/recover.h"
#include "chassis/version.h"
#include "consensus/log.h"
#include "file_bed.h"
#include "ok.h"
#include "strata/blockstore/v1/state.pb-c.h"

enum { BLOCK = 256 << 10 };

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
    size_t count;
    OK(blk_seal(bed.client, BLK_RECOVERED_PATH, 0, soon(), &length));
    OK(blk_list(bed.client, "/", "", 100, soon(), &bed.arena, &files, &count));
    file_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!strstr(files[i].path, BLK_KEPT_PATH))
            files[file_count++] = files[i];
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

static void delete_main(void *path)
{
    CH_FIBER_ENTRY();
    OK(blk_delete(bed.client, path, soon()));
}

static void stat_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_stat *stat = arg;
    OK(base_status_unless(blk_stat(bed.client, stat->path, soon(), &bed.arena, stat),
                          BASE_NOT_FOUND));
}

/* 0: there is no such file. */
static uint64_t length_of(const char *directory, const struct bed_file *file)
{
    struct blk_stat stat = { base_arena_printf(&bed.arena, "%s%s", directory, file->path) };
    bed_do(stat_main, &stat);
    return stat.length;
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
    bed_do(delete_main, BLK_KEPT_PATH);
    bed_pass(10 * CH_S);
    cr_assert(!has_block(0, unknown) && bed_status()->bytes == 4000);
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

/* The server pauses while the writer gets its spare block, so the next spare avoids it. */
Test(recover, a_short_pause_of_the_survivor_leaves_no_lost_end)
{
    begin(1, 3);
    blk_cluster_node_set(&bed.cluster.masters[0], "block-bytes", "4MiB");
    bed_connect();
    ch_sim_pause(server(0)->node, true);
    bed_do(append_main, "a");
    bed_pass(500 * CH_MS);
    ch_sim_pause(server(0)->node, false);
    bed_pass(500 * CH_MS);
    bed_do(append_main, "b");
    bed_pass(500 * CH_MS);
    ch_sim_crash(bed.cluster.masters[0].node);
    bed_do(close_main, NULL);
    recover(1);
    cr_assert_eq(files[0].length, 2u * BLOCK);
    cr_assert_str_eq(files[1].path, BLK_RECOVERED_PATH, "%s marks a lost end", files[1].path);
    bed_end();
}

static bool is_replicated(void)
{
    const BLK_PB(GetStatusReply) *status = bed_status();
    return status->blocks_growing_short == 0 && status->replicas_held == status->replicas_wanted;
}

/* A restart breaks the writer's streams, as the rotation of a machine's key does. The writer then
 * avoids that server for 5 s. One disk may still fail, which says nothing about two. */
static void append_after_broken_streams(void)
{
    begin(1, 3);
    blk_cluster_node_set(&bed.cluster.masters[0], "block-bytes", "4MiB");
    bed_connect();
    bed_do(append_main, "a");
    bed_pass(CH_S);
    ch_sim_crash(server(0)->node);
    blk_cluster_node_start(server(0));
    bed_pass(3 * CH_S);
    bed_do(append_main, "b");
    cr_assert(bed_status()->failures_survived >= 1 && bed_status()->blocks_growing_alone == 0);
    cr_assert_not(is_replicated());
}

static void recover_while_writing(void)
{
    ch_sim_crash(bed.cluster.masters[0].node);
    bed_do(close_main, NULL);
    recover(1);
}

Test(recover, what_an_avoided_survivor_lacks_is_reported_as_lost)
{
    append_after_broken_streams();
    recover_while_writing();
    cr_assert(report.blocks_lost > 0 && files[0].length == BLOCK);
    cr_assert_str_neq(files[1].path, BLK_RECOVERED_PATH);
    bed_end();
}

Test(recover, an_avoided_survivor_has_everything_as_soon_as_the_status_says_so)
{
    append_after_broken_streams();
    for (int ms = 0; !is_replicated(); ms += 10) {
        cr_assert_lt(ms, 5000, "the idle writer's blocks stay under-replicated");
        bed_pass(10 * CH_MS);
    }
    recover_while_writing();
    cr_assert(report.blocks_lost == 0 && files[0].length == 2u * BLOCK);
    cr_assert_str_eq(files[1].path, BLK_RECOVERED_PATH, "%s marks a lost end", files[1].path);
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
        bed_do(delete_main, BLK_KEPT_PATH); /* with the fragments that are too few */
        bed_pass(10 * CH_S);
        cr_assert_eq(report.blocks_lost, 3 - left);
        cr_assert_eq(files[0].length, left == 3 ? 1000u : 0u);
        cr_assert(left == 2 || bed_read(file, 0, 1000) != CH_NEVER);
        cr_assert_eq(bed_status()->bytes_at_risk, 0u);
        bed_end();
    }
}

Test(recover, files_from_before_a_lag_stay_until_it_ends_or_space_is_short)
{
    enum { RETURNS, DISK_FILLS, SURVIVES, ENDINGS };
    for (int variant = 0; variant < 2 * ENDINGS; variant++) {
        begin(3, 3);
        bed_connect();
        struct blk_cluster_node *lagging = variant % 2 ? server(0) : &bed.cluster.masters[0];
        struct bed_file *old = bed_write(1000);
        bed_pass(5 * CH_S);
        ch_sim_crash(lagging->node);
        bed_pass(3 * CH_S);
        bed_write(2000);
        bed_pass(3 * CH_S);
        bed_do(delete_main, (char *)old->path);
        bed_do(delete_main, (char *)bed_write(3000)->path);
        bed_pass(20 * CH_S);
        cr_assert_eq(bed_status()->trash_files, 1u, "variant %d", variant);
        if (variant / 2 == RETURNS)
            blk_cluster_node_start(lagging);
        else if (variant / 2 == DISK_FILLS)
            ch_sim_disk_limit(server(1)->node, ch_sim_disk_used(server(1)->node) + 1000);
        else
            recover(1);
        bed_pass(20 * CH_S);
        cr_assert_eq(bed_status()->trash_files, 0u, "variant %d", variant);
        cr_assert_eq(length_of(BLK_KEPT_PATH, old), variant / 2 == SURVIVES ? 1000u : 0u);
        bed_end();
    }
}

static bool logs_without_ids;

typeof(con_log_propose) __real_con_log_propose, __wrap_con_log_propose;

/* The linker sends the master's commands here, so that they can be stored as below level 5. */
struct base_status __wrap_con_log_propose(struct con_log *log, struct base_bytes bytes,
                                          ch_time deadline, struct base_buf *reply)
{
    if (logs_without_ids) {
        BLK_PB(Command) * command;
        OK(ch_proto_decode(&strata__blockstore__v1__command__descriptor, bytes, &bed.arena,
                           (ProtobufCMessage **)&command));
        if (command->change_case == STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_TAKE) {
            command->take->file = 0;
        } else if (command->change_case == STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_EXTEND) {
            command->extend->block = 0;
            command->extend->path = ch_data_str("");
        }
        cr_assert_lt(ch_message_level(&command->base), 5);
        bytes = ch_proto_bytes(&bed.arena, &command->base);
    }
    return __real_con_log_propose(log, bytes, deadline, reply);
}

/* Each entry of the second file is lost in turn. A log of level 4 names no ids, so the third file
 * is left out, where it might otherwise get the blocks of the second. */
Test(recover, entries_behind_a_gap_apply_only_with_their_own_meaning)
{
    static const char segment[] = "/data/log/segment-00000000000000000001";
    for (size_t variant = 0, sectors = 1; variant / 2 < sectors; variant++) {
        struct bed_file *written[3];
        size_t ends[3];
        bool has_ids = variant % 2;
        bed_begin(ch_sim_seed(1), 1, 3);
        logs_without_ids = !has_ids;
        bed_connect();
        for (size_t i = 0; i < 3; i++) {
            struct base_buf log = { 0 };
            written[i] = bed_write(BLOCK + 1000);
            cr_assert(ch_sim_disk_peek(bed.cluster.masters[0].node, segment, &log));
            for (ends[i] = log.len; log.data[ends[i] - 1] == 0; ends[i]--)
                continue;
            base_buf_free(&log);
        }
        sectors = (ends[1] - ends[0]) / 512;
        cr_assert_geq(sectors, 3u);
        for (size_t at = 20; at < 30; at++)
            ch_sim_disk_flip(bed.cluster.masters[0].node, segment, ends[0] + variant / 2 * 512 + at,
                             1);
        logs_without_ids = false;
        recover(3);
        cr_assert(report.has_gap && (report.skipped == 0) == has_ids);
        for (size_t i = 0; i < (has_ids ? 3 : 1); i++)
            cr_assert_neq(bed_read(written[i], 0, BLOCK + 1000), CH_NEVER, "variant %zu", variant);
        cr_assert(has_ids || length_of("", written[2]) == 0);
        cr_assert_eq(bed_status()->bytes, UINT64_C(3) * (BLOCK + 1000), "every block is kept");
        bed_end();
    }
}

Test(recover, a_server_whose_entry_is_in_a_gap_is_not_given_up)
{
    static const char segment[] = "/data/log/segment-00000000000000000001";
    struct base_buf log = { 0 };
    begin(1, 3);
    bed_connect();
    struct bed_file *file = bed_write(1000);
    bed_pass(CH_S);
    cr_assert(ch_sim_disk_peek(bed.cluster.masters[0].node, segment, &log));
    const uint8_t *entry = memmem(log.data, log.len, server(0)->listen, strlen(server(0)->listen));
    cr_assert(entry);
    for (size_t i = 0; i < 8; i++)
        ch_sim_disk_flip(bed.cluster.masters[0].node, segment, (size_t)(entry - log.data) + i, 1);
    base_buf_free(&log);
    recover(3);
    cr_assert(report.has_gap && report.servers_lost == 0);
    cr_assert_neq(bed_read(file, 0, 1000), CH_NEVER);
    bed_end();
}
