/* Disks fail and are replaced, and machines have several. A lost disk must cost no acknowledged
 * byte, and two disks of one machine must never pass for two copies. */
#include "blk_cluster.h"
#include "test.h"

static struct ch_sim *sim;
static struct blk_cluster cluster;
static uint64_t seed = 1;
static struct {
    enum base_code code;
    uint64_t length, copies;
} last; /* the outcome of the last step */

static void pass(int seconds)
{
    ch_sim_run(sim, 0, 0, ch_sim_now(sim) + seconds * CH_S);
}

static void step(ch_fiber_fn *fn)
{
    ch_sim_do(sim, fn, 0, ch_sim_now(sim) + 60 * CH_S);
}

/* A server for each letter, which names its machine. */
static void start(const char *machines)
{
    sim = ch_sim_new(ch_sim_seed(seed));
    blk_cluster_start(&cluster, sim, 1, strlen(machines), "256KiB");
    pass(1);
    for (size_t i = 0; machines[i]; i++) {
        ch_sim_stop(cluster.servers[i].node);
        blk_cluster_node_set(&cluster.servers[i], "machine", (char[]){ machines[i], 0 });
        blk_cluster_node_start(&cluster.servers[i]);
    }
    pass(2);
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

/* Appends five bytes, and keeps the file open. */
static int writer_main(struct ch_env *env, void *written)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct base_bytes part = BASE_BYTES_LIT("hello");
    struct blk_writer *writer;
    uint64_t at;
    cr_assert(!base_failed(blk_open_append(
        client, "/f", &(struct blk_append_options){ .create = true }, soon(), &writer, &at)));
    cr_assert(!base_failed(blk_append(writer, &part, 1, soon(), &at)));
    *(bool *)written = true;
    ch_sleep_until(env, CH_NEVER);
    blk_writer_close(writer);
    blk_client_free(client);
    return 0;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* `unreached`: a server that gets none of the bytes, or NULL. */
static struct ch_sim_node *writer_start(const char *unreached)
{
    struct ch_sim_node *node = ch_sim_node(sim, "writer", "10.0.1.1");
    bool written = false;
    if (unreached)
        ch_sim_net_cut(sim, "10.0.1.1", unreached, true);
    ch_sim_start(node, writer_main, &written);
    cr_assert(ch_sim_run(sim, is_set, &written, ch_sim_now(sim) + 10 * CH_S));
    return node;
}

static void seal(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    last.code = base_status_drop(blk_seal(client, "/f", 0, soon(), &last.length));
    blk_client_free(client);
}

static void copies_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct base_arena arena = { 0 };
    struct blk_stat stat;
    cr_assert(!base_failed(blk_stat(client, "/f", soon(), &arena, &stat)));
    last.copies = stat.replicas_least;
    base_arena_free(&arena);
    blk_client_free(client);
}

static uint64_t copies_after_repair(void)
{
    pass(6);
    step(copies_ask);
    return last.copies;
}

static void disk_replace(size_t server)
{
    ch_sim_crash(cluster.servers[server].node);
    ch_sim_disk_lose(cluster.servers[server].node);
    blk_cluster_node_start(&cluster.servers[server]);
    pass(1);
}

Test(blockstore_disks, a_new_disk_does_not_answer_for_the_lost_one, .fini = teardown)
{
    start("abc");
    ch_sim_crash(writer_start(cluster.servers[2].host));
    disk_replace(0);
    ch_sim_crash(cluster.servers[1].node); /* the only one that has the bytes */
    step(seal);
    cr_assert_neq(last.code, BASE_OK, "the file was ended at %d of 5 bytes", (int)last.length);
    disk_replace(2);
    blk_cluster_node_start(&cluster.servers[1]);
    pass(2);
    step(seal);
    cr_assert(last.code == BASE_OK && last.length == 5);
    cr_assert_eq(copies_after_repair(), 3);
}

/* For some seconds the master still gives blocks to the lost ones. */
Test(blockstore_disks, a_new_disk_takes_no_block_of_the_lost_one)
{
    for (; seed <= 12; seed++) {
        start("abc");
        for (size_t i = 0; i < 2; i++) {
            ch_sim_crash(cluster.servers[i].node);
            ch_sim_disk_lose(cluster.servers[i].node);
            blk_cluster_node_start(&cluster.servers[i]);
        }
        pass(1);
        ch_sim_crash(writer_start(cluster.servers[2].host));
        pass(6);
        step(seal);
        cr_assert(last.code == BASE_OK && last.length == 5);
        teardown();
    }
}

static int opener_main(struct ch_env *env, void *opened)
{
    CH_FIBER_ENTRY();
    struct blk_client *client = blk_cluster_client(&cluster);
    struct blk_writer *writer;
    cr_assert(!base_failed(blk_open_append(
        client, "/f", &(struct blk_append_options){ .create = true }, soon(), &writer, NULL)));
    *(bool *)opened = true;
    ch_sleep_until(env, CH_NEVER);
    blk_writer_close(writer);
    blk_client_free(client);
    return 0;
}

/* If the writer died with such a block, nobody could ever say that it is empty. */
Test(blockstore_disks, a_new_master_gives_no_block_to_servers_that_are_long_gone, .fini = teardown)
{
    start("abcdefghi");
    for (size_t i = 3; i < 9; i++)
        ch_sim_crash(cluster.servers[i].node);
    pass(6);
    struct ch_sim_node *opener = ch_sim_node(sim, "opener", "10.0.1.1");
    for (int i = 0; i < 5; i++) {
        bool opened = false;
        ch_sim_crash(cluster.masters[0].node);
        blk_cluster_node_start(&cluster.masters[0]);
        ch_sim_start(opener, opener_main, &opened);
        cr_assert(ch_sim_run(sim, is_set, &opened, ch_sim_now(sim) + 10 * CH_S));
        ch_sim_crash(opener);
    }
    step(seal);
    cr_assert_eq(last.code, BASE_OK);
}

Test(blockstore_disks, a_machine_holds_one_copy_on_any_of_its_disks, .fini = teardown)
{
    start("aabc");
    ch_sim_crash(cluster.servers[1].node);
    pass(3);
    ch_sim_crash(writer_start(NULL));
    step(seal);
    blk_cluster_node_start(&cluster.servers[1]);
    ch_sim_crash(cluster.servers[3].node);
    cr_assert_eq(copies_after_repair(), 2, "two machines hold two copies");
    ch_sim_crash(cluster.servers[0].node);
    cr_assert_eq(copies_after_repair(), 2, "the other disk of machine a takes over");
    blk_cluster_node_start(&cluster.servers[0]);
    pass(6);
    blk_cluster_node_start(&cluster.servers[3]);
    cr_assert_eq(copies_after_repair(), 3);
    ch_sim_crash(cluster.servers[2].node);
    cr_assert_eq(copies_after_repair(), 2, "machine a has kept only one of its two copies");
}

Test(blockstore_disks, an_open_file_outlives_two_disks_that_fail_in_turn, .fini = teardown)
{
    start("abc");
    struct ch_sim_node *writer = writer_start(NULL);
    ch_sim_crash(cluster.servers[0].node);
    pass(3);
    ch_sim_crash(writer);
    ch_sim_crash(cluster.servers[1].node);
    step(seal);
    cr_assert(last.code == BASE_OK && last.length == 5);
}

Test(blockstore_disks, a_disk_that_fails_for_good_is_left_out, .fini = teardown)
{
    start("aabc");
    struct blk_cluster_node *bad = &cluster.servers[0], *other = &cluster.servers[1];
    ch_sim_crash(other->node); /* so that the first block lies on the disk that will fail */
    pass(3);
    ch_sim_crash(writer_start(NULL));
    blk_cluster_node_start(other);
    ch_sim_disk_fail_sync(bad->node, true);
    for (int i = 0; i < 10; i++) {
        ch_sim_crash(writer_start(NULL));
        pass(1);
        cr_assert(!ch_sim_running(bad->node) && ch_sim_running(other->node));
        blk_cluster_node_start(bad); /* as its agent would */
    }
    step(seal);
    cr_assert(last.code == BASE_OK && last.length == 55);
    cr_assert_eq(copies_after_repair(), 3, "the other disk of machine a has every block");
}
