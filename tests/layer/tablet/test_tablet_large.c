/* Many large or idle reads at a tabletserver: their memory is limited, and others come through. */
#include <malloc.h>
#include <stdlib.h>

#include "chassis/rpc_client.h"
#include "chassis/sync.h"
#include "tablet/client_chunks.h"
#include "model/ask.h"
#include "placing/story.h"

enum { READERS = 8, CELL_BYTES = 9 << 20, SMALL_ROW = 5000 };
#define TABLE "'tableName':'" CELL_TABLE "'"
#define ONE_ROW "{" TABLE ",'rows':{'rowKeys':[<%s>]}}"
#define NO_CACHE FLAGS("--block-cache-bytes=1MiB")

static struct ch_client *servers[2]; /* the first has the tablet, and the second asks it */

/* Of all nodes together. Under a sanitizer it is always 0. */
static int64_t heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();
    return (int64_t)(info.uordblks + info.hblkhd);
}

/* Zeros, which are small in a file, and large only when their block is unpacked. */
static CH_WAITS void set_zeros(int row, const char *column, size_t bytes)
{
    uint8_t *value = calloc(1, bytes);
    OK(cell_set(client, key_of(row), column, 1000, base_bytes(value, bytes),
                cell_in(cell, 60 * CH_S)));
    free(value);
}

static CH_WAITS void flush_and_connect(void)
{
    int from = server_of(tablets_of(CELL_TABLE)->tablets[0]);
    OK(move_to(0, !from));
    servers[0] = ch_client_new(env, cell->servers[!from].address, NULL);
    servers[1] = ch_client_new(env, cell->servers[from].address, NULL);
}

static CH_WAITS void disconnect(struct ch_client_stream **streams, int count)
{
    for (int i = 0; i < count; i++)
        ch_stream_free(streams[i]);
    ch_client_free(servers[0]);
    ch_client_free(servers[1]);
}

static CH_WAITS struct ch_client_stream *begin(int server, const struct ch_method *method,
                                               const void *request)
{
    struct ch_call_options options = { .deadline = cell_in(cell, 600 * CH_S) };
    struct ch_client_stream *stream;
    OK(ch_client_open(servers[server], method, &options, &stream));
    OK(ch_stream_send(stream, request));
    OK(ch_stream_close_send(stream));
    return stream;
}

static void *row_request(int row)
{
    return ask_parse("ReadRows", base_arena_printf(&arena, ONE_ROW, key_of(row)), &arena);
}

static bool add_bytes(void *bytes, const struct tab_row *row)
{
    for (size_t i = 0; i < row->cell_count; i++)
        *(size_t *)bytes += row->cells[i].value.len;
    return true;
}

/* Returns the bytes of the rows' values. */
static CH_WAITS size_t read_to_end(struct ch_client_stream *stream)
{
    Google__Bigtable__V2__ReadRowsResponse *message;
    struct base_arena memory = { 0 };
    struct tab_chunk_reader chunks;
    size_t bytes = 0;
    tab_chunk_reader_init(&chunks, false);
    do {
        OK(ch_stream_recv(stream, &memory, (void **)&message));
        if (message)
            OK(tab_chunk_reader_take(&chunks, message, add_bytes, &bytes));
    } while (message);
    tab_chunk_reader_destroy(&chunks);
    base_arena_free(&memory);
    ch_stream_free(stream);
    return bytes;
}

static CH_WAITS size_t read_row(int server, int row)
{
    return read_to_end(begin(server, DATA(READ_ROWS), row_request(row)));
}

/* ---- clients that do not read ---- */

static CH_WAITS void stall(const struct ch_method *method, void *(*request)(int row))
{
    struct ch_client_stream *idle[READERS];
    for (int row = 0; row < READERS; row++)
        set_zeros(row, "q", CELL_BYTES);
    write_row(client, SMALL_ROW);
    flush_and_connect();
    int64_t before = heap_bytes();
    for (int row = 0; row < READERS; row++)
        idle[row] = begin(0, method, request(row));
    pass_time(5 * CH_S);
    int64_t taken = heap_bytes() - before;
    cr_assert_lt(taken, READERS * CELL_BYTES, "they hold %d MiB", (int)(taken >> 20));
    ch_time begun = ch_now(env);
    cr_assert_gt(read_row(0, SMALL_ROW), 0);
    cr_assert_lt(ch_now(env) - begun, CH_S, "a small read has waited for them");
    cr_assert_eq(read_row(1, 0), CELL_BYTES);
    disconnect(idle, READERS);
}

static void *rows_from(int row)
{
    const char *json = "{" TABLE ",'rows':{'rowRanges':[{'startKeyClosed':<%s>}]}}";
    return ask_parse("ReadRows", base_arena_printf(&arena, json, key_of(row)), &arena);
}

static CH_WAITS void stall_scans(void)
{
    stall(DATA(READ_ROWS), rows_from);
}

/* A block has a whole cell. Clients that ask for large cells and do not take them must not hold one
 * each, and must not keep others from theirs. */
Test(tablet_large, idle_scans_do_not_hold_a_cell_each)
{
    story_run_on(2, stall_scans, 1, NO_CACHE, NULL);
}

static void *all_changes(int row)
{
    return request_of(DATA(READ_CHANGE_STREAM),
                      "{" TABLE ",'partition':{'rowRange':{}},'startTime':'1970-01-02T00:00:00Z'}");
}

static CH_WAITS void keep_changes(void)
{
    OK(ask_master(ADMIN(UPDATE_TABLE),
                  request_of(ADMIN(UPDATE_TABLE),
                             "{'table':{'name':'" CELL_TABLE "','changeStreamConfig':"
                             "{'retentionPeriod':'86400s'}},'updateMask':'changeStreamConfig'}"),
                  NULL));
}

static CH_WAITS void stall_streams(void)
{
    keep_changes();
    stall(DATA(READ_CHANGE_STREAM), all_changes);
}

/* The same holds for the readers of a change stream. */
Test(tablet_large, idle_change_streams_do_not_hold_a_cell_each)
{
    story_run_on(2, stall_streams, 1, NO_CACHE, NULL);
}

static CH_WAITS void stall_at_memtable(void)
{
    struct ch_client_stream *idle[READERS];
    flush_and_connect();
    set_zeros(0, "q", 3 << 19); /* fills what the connection takes unread */
    set_zeros(1, "q", 2 * CELL_BYTES);
    pass_time(CH_S); /* the write's buffers go */
    int64_t before = heap_bytes();
    for (int i = 0; i < READERS; i++)
        idle[i] = begin(0, DATA(READ_ROWS), rows_from(0));
    pass_time(5 * CH_S);
    int64_t taken = heap_bytes() - before;
    cr_assert_lt(taken, READERS * 2 * CELL_BYTES, "they hold %d MiB", (int)(taken >> 20));
    disconnect(idle, READERS);
}

/* Readers that wait to send a large value of a memtable do not hold a copy each. */
Test(tablet_large, readers_share_a_value_in_memory)
{
    story_run_on(2, stall_at_memtable, 1, FLAGS("--memtable-bytes=64MiB"), NULL);
}

/* ---- filters ---- */

enum { PART_BYTES = 512 << 10, PARTS = 24 };
#define HOLDS_BACK                                                                                 \
    "{'condition':{'predicateFilter':{'blockAllFilter':true},'falseFilter':{'passAllFilter':true}" \
    "}}"

/* The filter makes 1.5 MiB of row 0, which fills what a connection takes unread, and PARTS cells of
 * row 1. */
static CH_WAITS void stall_filters(const char *filter)
{
    struct ch_client_stream *idle[READERS];
    const char *json = base_arena_printf(&arena, "{" TABLE ",'filter':%s}", filter);
    void *request = ask_parse("ReadRows", json, &arena);
    pass_time(CH_S);
    int64_t before = heap_bytes();
    for (int i = 0; i < READERS; i++)
        idle[i] = begin(0, DATA(READ_ROWS), request);
    pass_time(5 * CH_S);
    int64_t taken = heap_bytes() - before;
    cr_assert_lt(taken, READERS * PARTS * PART_BYTES, "they hold %d MiB", (int)(taken >> 20));
    for (int i = 0; i < READERS; i++)
        ch_stream_free(idle[i]);
    cr_assert_eq(read_to_end(begin(1, DATA(READ_ROWS), request)), (3 + PARTS) * PART_BYTES);
}

static CH_WAITS void stall_conditions(void)
{
    flush_and_connect();
    set_zeros(0, "q", 3 * PART_BYTES);
    for (int i = 0; i < PARTS; i++)
        set_zeros(1, key_of(i), PART_BYTES);
    stall_filters(HOLDS_BACK);
    disconnect(NULL, 0);
}

/* A condition holds a row back until its predicate is decided. Many calls must not hold one
 * each. */
Test(tablet_large, conditions_do_not_hold_a_row_each)
{
    story_run_on(2, stall_conditions, 1, FLAGS("--block-cache-bytes=24MiB"), NULL);
}

static CH_WAITS void stall_interleaves(void)
{
    const char *branches = "{'passAllFilter':true}";
    for (int i = 1; i < PARTS; i++)
        branches = base_arena_printf(&arena, "%s,{'passAllFilter':true}", branches);
    flush_and_connect();
    set_zeros(0, "q", 3 * PART_BYTES / PARTS);
    set_zeros(1, "q", PART_BYTES);
    stall_filters(base_arena_printf(&arena, "{'interleave':{'filters':[%s]}}", branches));
    disconnect(NULL, 0);
}

/* The same holds for the copies that an interleave makes of one cell. */
Test(tablet_large, interleaves_do_not_hold_copies_each)
{
    story_run_on(2, stall_interleaves, 1, FLAGS("--block-cache-bytes=24MiB"), NULL);
}

static CH_WAITS void check_behind_reader(void)
{
    const char *json = "{" TABLE ",'rowKey':<%s>,'predicateFilter':" HOLDS_BACK
                       ",'falseMutations':[{'deleteFromRow':{}}]}";
    Google__Bigtable__V2__CheckAndMutateRowResponse *reply;
    for (int row = 0; row < 2; row++)
        set_zeros(row, "q", CELL_BYTES);
    flush_and_connect();
    for (int i = 0; i < PARTS; i++)
        set_zeros(SMALL_ROW, key_of(i), PART_BYTES);
    write_row(client, 2);
    struct ch_client_stream *idle = begin(0, DATA(READ_ROWS), rows_from(0));
    pass_time(CH_S);
    ch_time begun = ch_now(env);
    json = base_arena_printf(&arena, json, key_of(SMALL_ROW));
    OK(ch_client_call(servers[0], DATA(CHECK_AND_MUTATE_ROW),
                      ask_parse("CheckAndMutateRow", json, &arena), NULL, &arena, (void **)&reply));
    cr_assert(reply->predicate_matched);
    cr_assert_gt(ch_now(env) - begun, 10 * CH_S, "it has not waited for the turn");
    disconnect(&idle, 1);
}

/* The predicate of a write needs the turn too, and goes on where it has waited. */
Test(tablet_large, a_predicate_that_holds_a_row_waits_for_its_turn)
{
    story_run_on(2, check_behind_reader, 1, NO_CACHE, NULL);
}

/* ---- flushed memtables ---- */

static CH_WAITS void fill_memtable(void)
{
    for (int row = 0; row < PARTS; row++)
        set_zeros(row, "q", PART_BYTES);
}

/* Each call begins with another memtable, which is then filled and flushed. */
static CH_WAITS void stall_across_flushes(const struct ch_method *method, void *(*request)(int row),
                                          struct ch_client_stream *idle[READERS])
{
    fill_memtable();
    flush_and_connect();
    pass_time(100 * CH_S); /* the log goes */
    int64_t before = heap_bytes();
    for (int i = 0; i < READERS; i++) {
        idle[i] = begin(0, method, request(0));
        pass_time(CH_S);
        fill_memtable();
        pass_time(2 * CH_S);
    }
    pass_time(100 * CH_S);
    int64_t taken = heap_bytes() - before;
    cr_assert_lt(taken, READERS * CELL_BYTES, "they hold %d MiB", (int)(taken >> 20));
}

#define SMALL_MEMORY                                                                        \
    FLAGS("--memtable-bytes=12MiB", "--memory-bytes-max=40MiB", "--log-segment-bytes=1MiB", \
          "--block-cache-bytes=1MiB")

static CH_WAITS void scans_across_flushes(void)
{
    struct ch_client_stream *idle[READERS];
    struct base_status status;
    void *message;
    stall_across_flushes(DATA(READ_ROWS), rows_from, idle);
    do
        status = ch_stream_recv(idle[0], &arena, &message);
    while (!base_failed(status) && message);
    cr_assert_eq(base_status_drop(status), BASE_UNAVAILABLE);
    cr_assert_eq(read_to_end(idle[READERS - 1]), PARTS * PART_BYTES);
    disconnect(idle, READERS - 1);
}

/* Scans that wait for their clients must not keep a flushed memtable each. The oldest are told to
 * resume. Those whose memtables fit may wait as long as they like. */
Test(tablet_large, idle_scans_do_not_keep_a_memtable_each)
{
    story_run_on(2, scans_across_flushes, 1, SMALL_MEMORY, NULL);
}

static CH_WAITS void streams_across_flushes(void)
{
    struct ch_client_stream *idle[READERS];
    keep_changes();
    stall_across_flushes(DATA(READ_CHANGE_STREAM), all_changes, idle);
    disconnect(idle, READERS);
}

/* The same holds for the readers of a change stream. */
Test(tablet_large, idle_change_streams_do_not_keep_a_memtable_each)
{
    story_run_on(2, streams_across_flushes, 1, SMALL_MEMORY, NULL);
}

/* ---- clients that do read ---- */

enum { FIRST_BYTES = 3 << 20, LAST_BYTES = 5 << 20 };

static void read_beside(void *number)
{
    CH_FIBER_ENTRY();
    int i = (int)(intptr_t)number;
    cr_assert_eq(read_row(i % 2, i / 2 % 2), 2 * FIRST_BYTES + LAST_BYTES);
}

static void check_beside(void *number)
{
    CH_FIBER_ENTRY();
    const char *json = "{" TABLE ",'rowKey':<%s>,'predicateFilter':{'columnQualifierRegexFilter':"
                       "<z>},'falseMutations':[{'deleteFromRow':{}}]}";
    json = base_arena_printf(&arena, json, key_of((intptr_t)number % 2));
    Google__Bigtable__V2__CheckAndMutateRowResponse *reply;
    OK(ch_client_call(servers[0], DATA(CHECK_AND_MUTATE_ROW),
                      ask_parse("CheckAndMutateRow", json, &arena), NULL, &arena, (void **)&reply));
    cr_assert(reply->predicate_matched);
}

static CH_WAITS void read_side_by_side(void)
{
    struct ch_gather gather;
    for (int row = 0; row < 2; row++) {
        set_zeros(row, "a", FIRST_BYTES);
        set_zeros(row, "b", FIRST_BYTES);
        set_zeros(row, "z", LAST_BYTES);
    }
    flush_and_connect();
    ch_time begun = ch_now(env);
    ch_gather_init(&gather, "readers");
    for (intptr_t i = 0; i < READERS; i++) {
        ch_gather_add(&gather, read_beside, (void *)i);
        ch_gather_add(&gather, check_beside, (void *)i);
    }
    ch_gather_wait(&gather);
    cr_assert_lt(ch_now(env) - begun, 20 * CH_S, "one had to be cut before the others went on");
    disconnect(NULL, 0);
}

/* A reader that meets a large block in the middle of a row holds the memory in which that row is
 * joined, perhaps at another server. The reader that has the turn needs that memory too. They must
 * not wait for each other, and each must get its row once. */
Test(tablet_large, readers_in_the_middle_of_rows_do_not_wait_for_each_other)
{
    story_run_on(2, read_side_by_side, 1, NO_CACHE, NULL);
}

/* ---- the cache ---- */

static CH_WAITS void read_twice(void)
{
    set_zeros(0, "q", LAST_BYTES);
    set_zeros(1, "q", 100000); /* a read steps on to the next block */
    set_zeros(2, "q", CELL_BYTES);
    flush_and_connect();
    for (int row = 0; row < 3; row += 2) {
        read_row(0, row);
        uint64_t before = counted("strata_tablet_file_bytes_read_total");
        read_row(0, row);
        cr_assert_eq(counted("strata_tablet_file_bytes_read_total") > before, row == 2);
    }
    disconnect(NULL, 0);
}

/* A reader takes a block from the cache without a claim. So the cache keeps a large block only if
 * it has room for it. */
Test(tablet_large, the_cache_keeps_only_large_blocks_that_fit)
{
    story_run_on(2, read_twice, 1, FLAGS("--block-cache-bytes=8MiB"), NULL);
}
