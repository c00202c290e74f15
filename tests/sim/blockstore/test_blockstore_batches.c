/* Small reads that begin together share a call. Each gets its own bytes, and none fails or waits
 * because of another's damage, deadline or cancellation. */
#include <inttypes.h>

#include "chassis/sync.h"
#include "client/client_int.h"
#include "file_bed.h"
#include "ok.h"

enum { FILES = 2, LEN = 100, RECORDS = 40 };

static uint8_t contents[FILES][RECORDS * LEN];

static struct record {
    uint8_t bytes[LEN];
    ch_time patience, took;
    enum base_code code;
} records[RECORDS];

/* Record i lies in file i % FILES. */
static const uint8_t *expected(const struct record *record)
{
    size_t i = (size_t)(record - records);
    return contents[i % FILES] + i * LEN;
}

static bool is_whole(struct base_bytes bytes)
{
    return memcmp(bytes.data, expected((const struct record *)(const void *)bytes.data), LEN) == 0;
}

static void load_main(void *arg)
{
    CH_FIBER_ENTRY();
    size_t got;
    for (size_t i = 0; i < FILES; i++)
        OK(blk_read(bed.files[i].reader, 0, contents[i], sizeof contents[i],
                    ch_in(ch_fiber_env(), CH_S), &got));
}

static void begin(void)
{
    bed_begin(ch_sim_seed(1), 1, 3);
    bed_connect();
    for (size_t i = 0; i < FILES; i++)
        bed_write(sizeof contents[i] + i);
    bed_pass(2 * CH_S);
    bed_do(load_main, NULL);
    for (size_t i = 0; i < RECORDS; i++)
        records[i] = (struct record){ .patience = 10 * CH_S };
}

TestSuite(batches, .fini = bed_end);

static void read_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct record *record = arg;
    size_t i = (size_t)(record - records);
    ch_time begun = ch_sim_now(bed.sim);
    record->code =
        base_status_drop(blk_read_record(bed.files[i % FILES].reader, i * LEN, record->bytes, LEN,
                                         is_whole, ch_in(ch_fiber_env(), record->patience)));
    record->took = ch_sim_now(bed.sim) - begun;
}

static void together_main(void *count)
{
    CH_FIBER_ENTRY();
    struct ch_gather gather;
    ch_gather_init(&gather, "reads");
    for (size_t i = 0; i < *(size_t *)count; i++)
        ch_gather_add(&gather, read_main, &records[i]);
    ch_gather_wait(&gather);
}

static void check_records(size_t from, size_t to)
{
    for (size_t i = from; i < to; i++) {
        cr_assert_eq(records[i].code, BASE_OK, "%zu: %s", i, base_code_name(records[i].code));
        cr_assert(memcmp(records[i].bytes, expected(&records[i]), LEN) == 0, "record %zu", i);
    }
}

static uint64_t batched(void)
{
    return bed_counter("strata_blockstore_reads_batched_total");
}

/* Returns how many of them were batched. */
static uint64_t read_together(size_t count)
{
    uint64_t before = batched();
    bed_do(together_main, &count);
    check_records(0, count);
    return batched() - before;
}

Test(batches, hold_the_reads_that_begin_together)
{
    begin();
    cr_assert_eq(read_together(1), 0);
    cr_assert_eq(read_together(RECORDS), RECORDS);
    cr_assert_eq(read_together(BLK_BATCH_READS_MAX + 1), BLK_BATCH_READS_MAX);
}

static const char *near_replica(size_t file)
{
    return base_arena_printf(&bed.arena, "/data/blocks/%016" PRIx64 ".blk",
                             bed_layout(&bed.files[file])->blocks[0]->id);
}

Test(batches, pass_on_no_damaged_bytes)
{
    begin();
    ch_sim_disk_flip(bed.cluster.servers[0].node, near_replica(0), 2 * LEN, 1);
    cr_assert_eq(read_together(8), 8);
    cr_assert_eq(bed_counter("strata_blockstore_read_failovers_total"), 1);
}

Test(batches, go_on_at_another_server)
{
    begin();
    ch_sim_crash(bed.cluster.servers[0].node);
    read_together(8);
    cr_assert_eq(bed_counter("strata_blockstore_read_failovers_total"), 8);
}

Test(batches, do_not_wait_for_a_frozen_server)
{
    begin();
    ch_sim_pause(bed.cluster.servers[0].node, true);
    read_together(4);
    for (size_t i = 0; i < 4; i++)
        cr_assert_lt(records[i].took, 500 * CH_MS);
}

static void slow_down(void)
{
    for (size_t i = 0; i < 3; i++)
        ch_sim_net_slow(bed.sim, "tester", bed.cluster.servers[i].host, 3 * CH_MS);
}

Test(batches, outlast_the_deadline_of_one_read)
{
    size_t count = 4;
    begin();
    slow_down();
    records[0].patience = CH_MS;
    bed_do(together_main, &count);
    cr_assert_eq(records[0].code, BASE_DEADLINE_EXCEEDED);
    cr_assert_lt(records[0].took, 2 * CH_MS);
    check_records(1, count);
    cr_assert_eq(batched(), count - 1);
}

static void cancel_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather first, others;
    ch_gather_init(&first, "first read");
    ch_gather_init(&others, "other reads");
    for (size_t i = 0; i < 4; i++)
        ch_gather_add(i ? &others : &first, read_main, &records[i]);
    cr_assert_eq(ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_MS)), CH_TIMEOUT);
    ch_gate_stop(&first.gate);
    ch_gather_wait(&others);
}

Test(batches, outlast_the_cancellation_of_one_read)
{
    begin();
    slow_down();
    bed_do(cancel_main, NULL);
    cr_assert_eq(records[0].code, BASE_CANCELLED);
    check_records(1, 4);
    cr_assert_eq(batched(), 3);
}

static void ask_main(void *arg)
{
    CH_FIBER_ENTRY();
    BLK_PB(ReadBatchRequest) *request = arg;
    struct ch_client *server =
        ch_client_cache_get(bed.client->peers, base_bytes_str(bed.cluster.servers[0].listen));
    BLK_PB(ReadBatchReply) * reply;
    request->n_reads = 4;
    OK(ch_client_call(server, BLK_SERVER(READ_BATCH), request, NULL, &bed.arena, (void **)&reply));
    cr_assert_eq(reply->n_data, 4);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(reply->data[i].len, 0, "read %zu", i);
    cr_assert(base_bytes_eq(ch_bytes_of(reply->data[3]), base_bytes(contents[0], LEN)));
    request->n_reads = BLK_BATCH_READS_MAX + 1;
    cr_assert_eq(base_status_drop(ch_client_call(server, BLK_SERVER(READ_BATCH), request, NULL,
                                                 &bed.arena, (void **)&reply)),
                 BASE_INVALID_ARGUMENT);
}

Test(batches, are_served_as_far_as_their_reads_are_valid)
{
    BLK_PB(ReadBatchRequest) request = STRATA__BLOCKSTORE__V1__READ_BATCH_REQUEST__INIT;
    BLK_PB(ReadRequest) * reads[BLK_BATCH_READS_MAX + 1];
    begin();
    uint64_t block = bed_layout(&bed.files[0])->blocks[0]->id;
    for (size_t i = 0; i <= BLK_BATCH_READS_MAX; i++) {
        reads[i] = BLK_NEW(&bed.arena, ReadRequest, read_request);
        reads[i]->block = block;
        reads[i]->length = LEN;
        reads[i]->unchecked = true;
    }
    reads[0]->block += 1000;
    reads[1]->offset = sizeof contents[0];
    reads[2]->length = UINT32_MAX;
    request.reads = reads;
    bed_do(ask_main, &request);
}
