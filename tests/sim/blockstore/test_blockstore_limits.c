/* What a small limit, or a moment, must not do to a healthy cell: stop it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "blk_cluster.h"
#include "blk_int.h"
#include "chassis/leader.h"
#include "chassis/metrics.h"
#include "chassis/service.h"
#include "client/writer_int.h"
#include "ok.h"

enum { BLOCK = 64 << 10 };

static struct ch_sim *sim;
static struct blk_cluster cluster;

static void begin(const char *block_bytes)
{
    sim = ch_sim_new(ch_sim_seed(1));
    blk_cluster_start(&cluster, sim, 1, 3, block_bytes);
    ch_sim_run(sim, 0, 0, ch_sim_now(sim) + 2 * CH_S);
}

static void setup(void)
{
    begin("64KiB");
}

static void teardown(void)
{
    ch_sim_free(sim);
    blk_cluster_free(&cluster);
}

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 5 * CH_S);
}

static CH_WAITS struct blk_writer *writer_of(struct blk_client *client, const char *path)
{
    struct blk_writer *writer;
    uint64_t length;
    OK(blk_open_append(client, path, &(struct blk_append_options){ .create = true }, soon(),
                       &writer, &length));
    return writer;
}

static CH_WAITS void append(struct blk_writer *writer, size_t len)
{
    uint64_t offset;
    uint8_t *data = calloc(1, len);
    struct base_bytes part = base_bytes(data, len);
    OK(blk_append(writer, &part, 1, soon(), &offset));
    free(data);
}

/* A file is sealed right after appends of every size around a block's end: just then its writer has
 * asked for the next block, which is the file's as soon as it is given. */
static void seal_at_any_moment(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    for (size_t i = 0; i < 120; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/s/%zu", i);
        struct blk_writer *writer = writer_of(client, path);
        for (size_t parts = 1 + i % 3, k = 0; k < parts; k++)
            append(writer, BLOCK / 2 + i * (BLOCK / 40));
        (void)!ch_sleep_until(ch_fiber_env(),
                              ch_in(ch_fiber_env(), (ch_time)(i % 7) * 100 * CH_US));
        OK(blk_writer_seal(writer, soon()));
        blk_writer_close(writer);
    }
    blk_client_free(client);
}

Test(blockstore_limits, a_file_is_sealed_while_its_next_block_comes, .init = setup,
     .fini = teardown)
{
    ch_sim_do(sim, seal_at_any_moment, 0, ch_sim_now(sim) + 300 * CH_S);
}

/* The fewest journal segments there may be: they are filled many times over, so each must be let go
 * in time. */
static void fill_journals(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct blk_writer *writer = writer_of(client, "/j/1");
    for (size_t bytes = 0; bytes < (size_t)16 << 20; bytes += 8 << 10)
        append(writer, 8 << 10);
    OK(blk_writer_seal(writer, soon()));
    blk_writer_close(writer);
    blk_client_free(client);
}

/* Several at once that write files and delete them: removals wait in the journals too. */
static void fill_and_delete(void *arg)
{
    CH_FIBER_ENTRY();
    size_t number = (size_t)arg;
    struct blk_client *client = blk_cluster_client(&cluster);
    for (size_t i = 0; i < 40; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/d/%zu-%zu", number, i);
        struct blk_writer *writer = writer_of(client, path);
        for (size_t bytes = 0; bytes < (size_t)256 << 10; bytes += 24 << 10)
            append(writer, 24 << 10);
        OK(blk_writer_seal(writer, soon()));
        blk_writer_close(writer);
        OK(blk_delete(client, path, soon()));
    }
    blk_client_free(client);
}

static void fill_and_delete_together(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;
    ch_gate_init(&gate, ch_fiber_env(), "fill and delete");
    for (size_t i = 0; i < 6; i++)
        OK(ch_gate_spawn(&gate, "fill and delete", fill_and_delete, (void *)i));
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
}

/* Every server begins anew, with one flag changed. */
static void restart_with(const char *flag, const char *value)
{
    for (size_t i = 0; i < cluster.server_count; i++) {
        struct blk_cluster_node *server = &cluster.servers[i];
        ch_sim_crash(server->node);
        ch_sim_disk_lose(server->node);
        blk_cluster_node_set(server, flag, value);
        blk_cluster_node_start(server);
    }
    ch_sim_run(sim, 0, 0, ch_sim_now(sim) + 2 * CH_S);
}

static void three_segments(void)
{
    setup();
    restart_with("journal-segments", "3");
}

Test(blockstore_limits, a_journal_of_three_segments_goes_round, .init = three_segments,
     .fini = teardown)
{
    ch_sim_do(sim, fill_journals, 0, ch_sim_now(sim) + 300 * CH_S);
}

Test(blockstore_limits, a_removal_that_waits_keeps_no_segment, .init = three_segments,
     .fini = teardown)
{
    ch_sim_do(sim, fill_and_delete_together, 0, ch_sim_now(sim) + 600 * CH_S);
}

/* Large appends of several files hold most of a server's memory while they are on their way to the
 * disk, and nothing waits for the keeper. It must let them come through. */
static void append_large(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    char path[32];
    snprintf(path, sizeof(path), "/large/%zu", (size_t)arg);
    struct blk_writer *writer = writer_of(client, path);
    for (size_t i = 0; i < 20; i++)
        append(writer, 1 << 20);
    blk_writer_close(writer);
    blk_client_free(client);
}

static void append_large_together(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;
    ch_gate_init(&gate, ch_fiber_env(), "large appends");
    for (size_t i = 0; i < 8; i++)
        OK(ch_gate_spawn(&gate, "large appends", append_large, (void *)i));
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
}

static void little_memory(void)
{
    begin("8MiB");
    restart_with("unwritten-bytes", "4MiB");
}

Test(blockstore_limits, appends_on_their_way_are_no_work_for_the_keeper, .init = little_memory,
     .fini = teardown, .timeout = 120)
{
    ch_sim_do(sim, append_large_together, 0, ch_sim_now(sim) + 300 * CH_S);
}

/* Small blocks filled fast: by the time of a checkpoint a thousand of them wait for their seal, and
 * what it has to write of them is more than one journal segment. It frees the segments, so it must
 * never wait for one. */
static void many_open_blocks(void)
{
    begin("64KiB");
    restart_with("direct-append-bytes", "4KiB");
}

Test(blockstore_limits, a_checkpoint_of_many_blocks_ends, .init = many_open_blocks,
     .fini = teardown, .timeout = 120)
{
    ch_sim_do(sim, append_large_together, 0, ch_sim_now(sim) + 300 * CH_S);
}

/* Every disk stands still for seconds. An operator can learn of it, and which server has said
 * what; when the disks go on, so does the writer, by itself. */
static void append_in_time(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_bytes part = base_bytes_str("x");
    OK(blk_append(arg, &part, 1, ch_in(ch_fiber_env(), 60 * CH_S), 0));
}

static void stand_still(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_fiber_env();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct blk_writer *writer = writer_of(client, "/still");
    struct base_arena arena = { 0 };
    struct ch_gate gate;
    const struct ch_gauge *stalled = ch_gauge(env, "strata_blockstore_writers_stalled", "", "");
    append(writer, 1);
    cr_assert_eq(stalled->value, 0);
    for (size_t i = 0; i < cluster.server_count; i++)
        ch_sim_disk_delay(cluster.servers[i].node, 20 * CH_S, 20 * CH_S);
    ch_gate_init(&gate, env, "append");
    OK(ch_gate_spawn(&gate, "append", append_in_time, writer));
    (void)!ch_sleep_until(env, ch_in(env, 8 * CH_S));
    cr_assert_eq(stalled->value, 1);
    const char *why = blk__writer_why(writer, &arena);
    size_t named = 0;
    for (size_t i = 0; i < cluster.server_count; i++)
        named += strstr(why, cluster.servers[i].listen) != 0;
    cr_assert(named >= 2, "a block has two servers or three: %s", why);
    for (size_t i = 0; i < cluster.server_count; i++)
        ch_sim_disk_delay(cluster.servers[i].node, 1 * CH_MS, 1 * CH_MS);
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
    (void)!ch_sleep_until(env, ch_in(env, CH_S));
    cr_assert_eq(stalled->value, 0);
    base_arena_free(&arena);
    blk_writer_close(writer);
    blk_client_free(client);
}

Test(blockstore_limits, a_writer_that_stands_still_says_why, .init = setup, .fini = teardown)
{
    ch_sim_do(sim, stand_still, 0, ch_sim_now(sim) + 100 * CH_S);
}

/* The master has dozens of replicas sealed and removed at once, and each takes a slow disk a while.
 * The servers live all the same, and say so: new files find them. */
static void remove_many(void *arg)
{
    CH_FIBER_ENTRY();
    enum { MANY = 50 };
    struct ch_env *env = ch_fiber_env();
    struct blk_client *client = blk_cluster_client(&cluster);
    char path[32];
    for (size_t i = 0; i < MANY; i++) {
        snprintf(path, sizeof(path), "/many/%zu", i);
        struct blk_writer *writer = writer_of(client, path);
        append(writer, 100);
        OK(blk_writer_seal(writer, soon()));
        blk_writer_close(writer);
    }
    for (size_t i = 0; i < cluster.server_count; i++)
        ch_sim_disk_delay(cluster.servers[i].node, 150 * CH_MS, 150 * CH_MS);
    for (size_t i = 0; i < MANY; i++) {
        snprintf(path, sizeof(path), "/many/%zu", i);
        OK(blk_delete(client, path, soon()));
    }
    for (size_t i = 0; i < 20; i++) {
        snprintf(path, sizeof(path), "/new/%zu", i);
        struct blk_writer *writer = writer_of(client, path);
        append(writer, 100);
        blk_writer_close(writer);
        (void)!ch_sleep_until(env, ch_in(env, 200 * CH_MS));
    }
    blk_client_free(client);
}

Test(blockstore_limits, a_server_lives_while_it_obeys, .init = setup, .fini = teardown)
{
    ch_sim_do(sim, remove_many, 0, ch_sim_now(sim) + 300 * CH_S);
}

/* A disk that does nothing for long is as good as none: its server says so, and is not given new
 * blocks, until the disk goes on. */
static CH_WAITS const BLK_PB(GetStatusReply) * status_get(struct base_arena *arena)
{
    struct ch_leader *master = ch_leader_new(ch_fiber_env(), cluster.targets, 0);
    struct ch_leader_options options = { .deadline = soon() };
    BLK_PB(GetStatusRequest) request;
    void *reply;
    strata__blockstore__v1__get_status_request__init(&request);
    OK(ch_leader_call(master, BLK_MASTER(GET_STATUS), &request, &options, arena, &reply));
    ch_leader_free(master);
    return reply;
}

static CH_WAITS size_t servers_with_a_disk(void)
{
    struct base_arena arena = { 0 };
    const BLK_PB(GetStatusReply) *status = status_get(&arena);
    size_t count = 0;
    for (size_t i = 0; i < status->n_servers; i++)
        count += !status->servers[i]->disk_failed;
    base_arena_free(&arena);
    return count;
}

/* A block that begins before the master knows all servers has fewer replicas. */
static CH_WAITS void wait_for_servers(void)
{
    while (servers_with_a_disk() < cluster.server_count)
        (void)!ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), 100 * CH_MS));
}

static void one_disk_hangs(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_fiber_env();
    struct blk_client *client = blk_cluster_client(&cluster);
    wait_for_servers();
    struct blk_writer *writer = writer_of(client, "/hang");
    append(writer, 1);
    cr_assert_eq(servers_with_a_disk(), 3);
    ch_sim_disk_delay(cluster.servers[1].node, 30 * CH_S, 30 * CH_S);
    append(writer, 1);
    (void)!ch_sleep_until(env, ch_in(env, 14 * CH_S));
    cr_assert_eq(servers_with_a_disk(), 2);
    ch_sim_disk_delay(cluster.servers[1].node, CH_MS, CH_MS);
    (void)!ch_sleep_until(env, ch_in(env, 20 * CH_S));
    cr_assert_eq(servers_with_a_disk(), 3);
    blk_writer_close(writer);
    blk_client_free(client);
}

Test(blockstore_limits, a_disk_that_hangs_is_told_of, .init = setup, .fini = teardown)
{
    ch_sim_do(sim, one_disk_hangs, 0, ch_sim_now(sim) + 100 * CH_S);
}

/* ---- space ---- */

enum { RESERVE = 8 << 20, ROOM = 6 << 20 };

static void little_space(void)
{
    begin("256KiB");
    restart_with("space-reserve-percent", "50");
    restart_with("space-reserve-bytes", "8MiB");
}

/* `room` above the reserve. */
static void leave_room(size_t server, uint64_t room)
{
    struct ch_sim_node *node = cluster.servers[server].node;
    ch_sim_disk_limit(node, ch_sim_disk_used(node) + RESERVE + room);
}

/* The answer of the master, as long as it may take to hear from the servers. */
static CH_WAITS bool is_full(struct blk_client *client, bool expected, struct base_arena *arena,
                             struct blk_space *space)
{
    struct ch_env *env = ch_fiber_env();
    ch_time until = ch_in(env, 10 * CH_S);
    do {
        (void)!ch_sleep_until(env, ch_in(env, 100 * CH_MS));
        OK(blk_space(client, soon(), arena, space));
    } while (!space->full == expected && ch_now(env) < until);
    return space->full;
}

/* Disks fill up. The master says so, with the disks' names, while there is still room to write what
 * frees space. A delete brings the room back, and nobody has to do more. */
static void fill_and_free(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    wait_for_servers();
    struct blk_writer *writer = writer_of(client, "/fill");
    struct blk_space space;
    struct base_arena arena = { 0 };
    for (size_t i = 0; i < cluster.server_count; i++)
        leave_room(i, ROOM);
    cr_assert_not(is_full(client, false, &arena, &space), "%s", space.full);
    /* New blocks avoid the disk that looks full first, so it takes more than ROOM to fill all. */
    for (size_t bytes = 0; bytes < ROOM + RESERVE / 8; bytes += 64 << 10)
        append(writer, 64 << 10);
    struct ch_env *env = ch_fiber_env();
    (void)!ch_sleep_until(env, ch_in(env, CH_S)); /* until every server has reported */
    cr_assert(is_full(client, true, &arena, &space));
    cr_assert(strstr(space.full, "no space: the disks of ") && strstr(space.full, "10.0.0.2") &&
                  strstr(space.full, " % full"),
              "%s", space.full);
    struct blk_writer *other = writer_of(client, "/note");
    for (size_t bytes = 0; bytes < RESERVE / 4; bytes += 32 << 10)
        append(other, 32 << 10);
    blk_writer_close(other);
    OK(blk_writer_seal(writer, soon()));
    blk_writer_close(writer);
    OK(blk_delete(client, "/fill", soon()));
    cr_assert_not(is_full(client, false, &arena, &space), "%s", space.full);
    base_arena_free(&arena);
    blk_client_free(client);
}

Test(blockstore_limits, full_disks_are_told_of_before_they_take_nothing, .init = little_space,
     .fini = teardown)
{
    ch_sim_do(sim, fill_and_free, 0, ch_sim_now(sim) + 300 * CH_S);
}

/* One disk is nearly full, and two are not: these two take all new blocks, and nobody is
 * refused. */
static void one_is_full(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct blk_space space;
    struct base_arena arena = { 0 };
    ch_sim_disk_limit(cluster.servers[0].node,
                      ch_sim_disk_used(cluster.servers[0].node) + RESERVE - (64 << 10));
    (void)!ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_S));
    for (size_t i = 0; i < 10; i++) {
        struct blk_writer *writer = writer_of(client, i % 2 ? "/one" : "/two");
        append(writer, 100 << 10);
        blk_writer_close(writer);
    }
    (void)!ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), 2 * CH_S));
    const BLK_PB(GetStatusReply) *status = status_get(&arena);
    cr_assert_eq(status->n_servers, 3 * 3, "the disks were lost twice");
    for (size_t i = 0; i < status->n_servers; i++)
        if (status->servers[i]->live)
            cr_assert_eq(status->servers[i]->replicas > 0,
                         !base_bytes_eq_str(ch_bytes_of(status->servers[i]->machine), "10.0.0.1"));
    cr_assert_not(is_full(client, false, &arena, &space), "%s", space.full);
    base_arena_free(&arena);
    blk_client_free(client);
}

Test(blockstore_limits, a_nearly_full_disk_gets_no_new_blocks, .init = little_space,
     .fini = teardown)
{
    ch_sim_do(sim, one_is_full, 0, ch_sim_now(sim) + 100 * CH_S);
}

/* What a disk holds after a failed sync, only a new process can tell. So the server ends by itself,
 * and its successor has every replica that the old one had. */
static void sync_fails(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_fiber_env();
    struct ch_sim_node *node = cluster.servers[1].node;
    struct blk_client *client = blk_cluster_client(&cluster);
    wait_for_servers();
    struct blk_writer *writer = writer_of(client, "/sync");
    struct base_arena arena = { 0 };
    append(writer, 100);
    ch_sim_disk_fail_sync(node, true);
    append(writer, 100);
    (void)!ch_sleep_until(env, ch_in(env, 3 * CH_S));
    cr_assert_not(ch_sim_running(node));
    append(writer, 100);
    ch_sim_disk_fail_sync(node, false);
    blk_cluster_node_start(&cluster.servers[1]);
    OK(blk_writer_seal(writer, soon()));
    blk_writer_close(writer);
    (void)!ch_sleep_until(env, ch_in(env, 5 * CH_S));
    const BLK_PB(GetStatusReply) *status = status_get(&arena);
    cr_assert_eq(status->n_servers, 3, "the server has kept its id");
    cr_assert(status->replicas_wanted > 0 && status->replicas_held == status->replicas_wanted);
    base_arena_free(&arena);
    blk_client_free(client);
}

Test(blockstore_limits, a_server_whose_disk_fails_ends, .init = setup, .fini = teardown)
{
    ch_sim_do(sim, sync_fails, 0, ch_sim_now(sim) + 100 * CH_S);
}
