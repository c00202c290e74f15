/* Recovery of a narrow block: it began on servers 0 and 1, while server 2 was down. Its writer and
 * server 1 have died, and only server 0 has the last append, which was never acknowledged. Recovery
 * cannot know that, and keeps it. So it must make a second copy, or one bad disk leaves a hole. */
#include "chassis/event.h"
#include "chassis/trouble.h"
#include "file_bed.h"
#include "ok.h"
#include "seeds.h"

static const char BYTES[] = "acknowledged, and not";
enum { ACKNOWLEDGED = 12, ALL = sizeof(BYTES) - 1 };

static struct blk_writer *writer;

static ch_time in_ms(ch_time ms)
{
    return ch_in(ch_fiber_env(), ms * CH_MS);
}

static void append_first(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_bytes part = base_bytes(BYTES, ACKNOWLEDGED);
    uint64_t length;
    OK(blk_open_append(bed.client, "/log", &(struct blk_append_options){ .create = true },
                       in_ms(5000), &writer, &length));
    OK(blk_append(writer, &part, 1, in_ms(5000), NULL));
}

static void append_in_vain(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_bytes part = base_bytes(BYTES + ACKNOWLEDGED, ALL - ACKNOWLEDGED);
    FAILS(BASE_UNAVAILABLE, blk_append(writer, &part, 1, in_ms(10), NULL));
    blk_writer_close(writer);
}

static void seal(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t length;
    OK(blk_seal(bed.client, "/log", 0, in_ms(5000), &length));
    cr_assert_eq(length, ALL);
}

static void seal_in_vain(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t length;
    cr_assert_neq(base_status_drop(blk_seal(bed.client, "/log", 0, in_ms(1000), &length)), BASE_OK);
}

static void read_all(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_reader *reader;
    char bytes[ALL];
    size_t got;
    OK(blk_open_read(bed.client, "/log", in_ms(5000), &reader));
    OK(blk_read(reader, 0, bytes, ALL, in_ms(5000), &got));
    cr_assert(got == ALL && memcmp(bytes, BYTES, ALL) == 0);
    blk_reader_close(reader);
}

static void crash(size_t server)
{
    ch_sim_crash(bed.cluster.servers[server].node);
}

static void start(size_t server)
{
    blk_cluster_node_start(&bed.cluster.servers[server]);
    bed_pass(CH_S);
}

static void begin(uint64_t seed)
{
    bed_begin(seed, 1, 3);
    bed_connect();
    crash(2);
    bed_pass(10 * CH_S);
    bed_do(append_first, NULL);
    start(2);
    ch_sim_pause(bed.cluster.servers[1].node, true);
    bed_do(append_in_vain, NULL);
    crash(1);
}

Test(narrow, what_recovery_keeps_survives_a_lost_disk)
{
    begin(ch_sim_seed(1));
    bed_do(seal, NULL);
    crash(0);
    start(1);
    bed_do(read_all, NULL);
    bed_end();
}

/* The master still takes server 2 for alive. Listed for the block, it would be a second one away,
 * and the block would be worse off than before. */
Test(narrow, recovery_waits_for_a_second_server_and_lists_no_dead_one)
{
    begin(ch_sim_seed(1));
    crash(2);
    bed_do(seal_in_vain, NULL);
    cr_assert_eq(bed_layout(&(struct bed_file){ .path = "/log" })->blocks[0]->n_replicas, 2u);
    start(1);
    bed_do(seal, NULL);
    crash(0);
    bed_do(read_all, NULL);
    bed_end();
}

/* Server 1 is back, but its replica proves nothing. Waiting would keep the file closed for ever in
 * a cell of two machines. */
Test(narrow, recovery_does_not_wait_where_the_other_replica_is_damaged)
{
    static const char JOURNAL[] = "/data/journal/0000.journal";
    struct base_buf bytes = { 0 };
    begin(ch_sim_seed(1));
    crash(2);
    cr_assert(ch_sim_disk_peek(bed.cluster.servers[1].node, JOURNAL, &bytes));
    const uint8_t *record = memmem(bytes.data, bytes.len, BYTES, ACKNOWLEDGED);
    cr_assert(record);
    ch_sim_disk_flip(bed.cluster.servers[1].node, JOURNAL, (uint64_t)(record - bytes.data) - 1, 1);
    base_buf_free(&bytes);
    start(1);
    bed_do(seal, NULL);
    bed_do(read_all, NULL);
    bed_end();
}

Test(narrow, nor_where_the_other_disk_was_replaced)
{
    begin(ch_sim_seed(1));
    crash(2);
    ch_sim_disk_lose(bed.cluster.servers[1].node);
    start(1);
    bed_do(seal, NULL);
    bed_do(read_all, NULL);
    bed_end();
}

/* Whether the master says so in its newest event, and to `strata status`. */
static bool warns_of_lag(void)
{
    struct ch_env *env = bed.cluster.masters[0].env;
    struct base_buf text = { 0 };
    ch_trouble_text(env, &text);
    bool warns = strstr(base_bytes_cstr(&bed.arena, base_buf_bytes(&text)), "/log ends at") &&
                 strstr(ch_event_get(env, 0)->text, "may have lagged: the file /log ends at");
    base_buf_free(&text);
    return warns;
}

/* The block is on all three servers, so one answer does not prove its length. */
Test(narrow, a_last_replica_that_may_have_lagged_is_reported)
{
    for (size_t replaced = 1; replaced <= 2; replaced++) {
        bed_begin(ch_sim_seed(1), 1, 3);
        bed_connect();
        bed_do(append_first, NULL);
        ch_sim_pause(bed.cluster.servers[1].node, true);
        ch_sim_pause(bed.cluster.servers[2].node, true);
        bed_do(append_in_vain, NULL);
        for (size_t server = 1; server <= 2; server++) {
            crash(server);
            ch_sim_pause(bed.cluster.servers[server].node, false);
            if (server <= replaced)
                ch_sim_disk_lose(bed.cluster.servers[server].node);
            start(server);
        }
        bed_do(seal, NULL);
        cr_assert_eq(warns_of_lag(), replaced == 2);
        bed_end();
    }
}

/* Leaves 6 MiB of a disk of 14, whose reserve is 7. */
static void fill_up(size_t server)
{
    struct blk_cluster_node *s = &bed.cluster.servers[server];
    crash(server);
    blk_cluster_node_set(s, "space-reserve-percent", "50");
    ch_sim_disk_limit(s->node, ch_sim_disk_used(s->node) + (6 << 20));
    start(server);
}

/* Placement avoids both the full server and the silent one. It must prefer the full one, because
 * only tablets that are loaded can free space. */
Test(narrow, the_second_copy_may_lie_in_the_reserve_of_a_full_disk)
{
    FOR_SEEDS (seed, 1, 8) {
        begin(seed);
        fill_up(2);
        bed_do(seal, NULL);
        crash(0);
        bed_do(read_all, NULL);
        bed_end();
    }
}
