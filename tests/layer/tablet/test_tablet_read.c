/* What a reader of google.bigtable.v2 sees while others write, on the simulated world. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/rpc_client.h"
#include "chassis/sync.h"
#include "tablet/client_chunks.h"
#include "placing/story.h"

enum { TORN_ROWS = 4, ROUNDS = 300, COLUMNS = 3 };

static bool all_written;

/* One mutation of the row sets its first, its middle and its last column to the same value. */
static CH_WAITS void set_all(int row, int value)
{
    static const char *const columns[COLUMNS] = { "a", "m", "z" };
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutations[COLUMNS], *list[COLUMNS];
    Google__Bigtable__V2__Mutation__SetCell sets[COLUMNS];
    char key[16], text[160];
    snprintf(key, sizeof(key), "row%03d", row);
    snprintf(text, sizeof(text), "%150d", value);
    for (int i = 0; i < COLUMNS; i++) {
        google__bigtable__v2__mutation__init(&mutations[i]);
        google__bigtable__v2__mutation__set_cell__init(&sets[i]);
        list[i] = &mutations[i];
        mutations[i].mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
        mutations[i].set_cell = &sets[i];
        sets[i].family_name = ch_data_str("f");
        sets[i].column_qualifier = ch_data_str(columns[i]);
        sets[i].timestamp_micros = 1000;
        sets[i].value = ch_data_str(text);
    }
    request.table_name = ch_data_str(CELL_TABLE);
    request.row_key = ch_data_str(key);
    request.n_mutations = COLUMNS;
    request.mutations = list;
    OK(tab_mutate_row(client, &request, cell_in(cell, 20 * CH_S)));
}

static void write_rounds(void *arg)
{
    CH_FIBER_ENTRY();
    for (int round = 1; round <= ROUNDS; round++)
        for (int row = 0; row < TORN_ROWS; row++)
            set_all(row, round);
    all_written = true;
}

static void read_rows(void *arg)
{
    CH_FIBER_ENTRY();
    while (!all_written) {
        struct base_arena arena = { 0 };
        struct tab_row *rows;
        size_t count;
        OK(cell_read_all(client, false, cell_in(cell, 20 * CH_S), &arena, &rows, &count));
        for (size_t i = 0; i < count; i++) {
            cr_assert_eq(rows[i].cell_count, COLUMNS, "a row of %zu cells", rows[i].cell_count);
            for (int c = 1; c < COLUMNS; c++)
                cr_assert(base_bytes_eq(rows[i].cells[0].value, rows[i].cells[c].value),
                          "%.*s: one column says %d, another %d", BASE_FMT(rows[i].key),
                          atoi((const char *)rows[i].cells[0].value.data),
                          atoi((const char *)rows[i].cells[c].value.data));
        }
        base_arena_free(&arena);
    }
}

static CH_WAITS void write_and_read(void)
{
    struct ch_gather gather;
    ch_gather_init(&gather, "writer and readers");
    ch_gather_add(&gather, write_rounds, NULL);
    for (int i = 0; i < 4; i++)
        ch_gather_add(&gather, read_rows, NULL);
    ch_gather_wait(&gather);
}

/* A mutation of a row is seen wholly or not at all, also by a scan that waits for a file just
 * when the row is written. */
Test(tablet_read, no_row_is_torn)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        all_written = false;
        story_run_on(1, write_and_read, seed,
                     FLAGS("--memtable-bytes=64KiB", "--block-cache-bytes=4KiB"), NULL);
    }
}

/* ---- samples ---- */

/* The keys SampleRowKeys tells, each followed by a blank. */
static CH_WAITS const char *sample_keys(void)
{
    Google__Bigtable__V2__SampleRowKeysRequest request =
        GOOGLE__BIGTABLE__V2__SAMPLE_ROW_KEYS_REQUEST__INIT;
    struct ch_call_options options = { .deadline = cell_in(cell, 60 * CH_S) };
    struct ch_client *server = ch_client_new(env, cell->servers[0].address, NULL);
    struct ch_client_stream *stream;
    const char *keys = "";
    request.table_name = ch_data_str(CELL_TABLE);
    OK(ch_client_open(server, DATA(SAMPLE_ROW_KEYS), &options, &stream));
    OK(ch_stream_send(stream, &request));
    OK(ch_stream_close_send(stream));
    for (;;) {
        Google__Bigtable__V2__SampleRowKeysResponse *response;
        OK(ch_stream_recv(stream, &arena, (void **)&response));
        if (!response)
            break;
        keys = base_arena_printf(&arena, "%s%.*s ", keys, BASE_FMT(ch_bytes_of(response->row_key)));
    }
    ch_stream_free(stream);
    ch_client_free(server);
    return keys;
}

static CH_WAITS void samples(void)
{
    cr_assert_str_eq(sample_keys(), " ", "an empty table has its end alone");
    for (int row = 1; row <= 3; row++)
        set_all(row, 1);
    cr_assert_str_eq(sample_keys(), "row002  ", "%s", sample_keys());
}

/* Programs divide their work at the sampled keys, so a table that was never split tells one too. */
Test(tablet_read, a_small_table_has_a_sample)
{
    story_run_on(2, samples, 1, NULL, NULL);
}

/* ---- large rows ---- */

static const struct large {
    const char *key;
    size_t bytes;
} large[] = { { "a", 100 },     { "b", 1500000 }, { "c", 3900000 },      { "d", 100 },
              { "e", 5 << 20 }, { "f", 100 },     { "g", (4 << 20) / 3 } };
enum { LARGE = sizeof(large) / sizeof(large[0]) };

struct reading {
    size_t rows;
    int messages;
    size_t largest;
};

static bool on_large_row(void *self, const struct tab_row *row)
{
    struct reading *reading = self;
    const struct large *wanted = &large[reading->rows++ % LARGE];
    cr_assert(base_bytes_eq_str(row->key, wanted->key), "%.*s, not %s", BASE_FMT(row->key),
              wanted->key);
    cr_assert_eq(row->cell_count, 2);
    cr_assert_eq(row->cells[1].value.len, wanted->bytes, "%zu bytes", row->cells[1].value.len);
    return true;
}

/* Asks for the rows before `end`. */
static CH_WAITS struct ch_client_stream *ask(struct ch_client *server, const char *end, int seconds)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowSet set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    Google__Bigtable__V2__RowRange range = GOOGLE__BIGTABLE__V2__ROW_RANGE__INIT, *ranges = &range;
    struct ch_call_options options = { .deadline = cell_in(cell, seconds * CH_S) };
    struct ch_client_stream *stream;
    request.table_name = ch_data_str(CELL_TABLE);
    request.rows = &set;
    set.n_row_ranges = 1;
    set.row_ranges = &ranges;
    range.end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
    range.end_key_open = ch_data_str(end);
    OK(ch_client_open(server, DATA(READ_ROWS), &options, &stream));
    OK(ch_stream_send(stream, &request));
    OK(ch_stream_close_send(stream));
    return stream;
}

/* As Google's Go client reads: it takes no part of a row, and messages of some size only. */
static CH_WAITS struct base_status read_whole_rows(size_t server, size_t message_bytes_max,
                                                   const char *end, struct reading *reading)
{
    struct ch_client_options client_options = { .no_retry = true,
                                                .message_bytes_max = message_bytes_max };
    struct ch_client *connection =
        ch_client_new(env, cell->servers[server].address, &client_options);
    struct ch_client_stream *stream = ask(connection, end, 60);
    struct base_arena arena = { 0 };
    struct tab_chunk_reader chunks;
    struct base_status status;
    tab_chunk_reader_init(&chunks, false);
    for (;;) {
        Google__Bigtable__V2__ReadRowsResponse *message;
        base_arena_reset(&arena);
        status = ch_stream_recv(stream, &arena, (void **)&message);
        if (base_failed(status) || !message)
            break;
        OK(tab_chunk_reader_take(&chunks, message, on_large_row, reading));
        cr_assert(!chunks.in_row, "message %d ends inside a row", reading->messages);
        reading->messages++;
        size_t bytes = ch_proto_size(&message->base);
        reading->largest = bytes > reading->largest ? bytes : reading->largest;
    }
    ch_stream_free(stream);
    ch_client_free(connection);
    tab_chunk_reader_destroy(&chunks);
    base_arena_free(&arena);
    return status;
}

static void read_beside(void *arg)
{
    CH_FIBER_ENTRY();
    struct reading reading = { 0 };
    OK(read_whole_rows(0, 8 << 20, "z", &reading));
}

static CH_WAITS void large_rows(void)
{
    uint8_t *value = calloc(1, 5 << 20);
    for (int i = 0; i < LARGE; i++) {
        OK(cell_set(client, large[i].key, "a", 1000, BASE_BYTES_LIT("first"),
                    cell_in(cell, 20 * CH_S)));
        OK(cell_set(client, large[i].key, "b", 1000, base_bytes(value, large[i].bytes),
                    cell_in(cell, 20 * CH_S)));
    }
    for (size_t server = 0; server < 2; server++) { /* one has the tablet, the other asks it */
        struct reading some = { 0 }, all = { 0 };
        OK(read_whole_rows(server, 4 << 20, "e", &some));
        cr_assert_eq(some.rows, 4, "%zu rows", some.rows);
        OK(read_whole_rows(server, 6 << 20, "z", &all));
        cr_assert_eq(all.rows, LARGE, "%zu rows", all.rows);
        cr_assert_eq(all.largest >> 20, 5, "%zu bytes", all.largest);
    }
    struct ch_gather gather; /* more readers than there is memory for at once */
    ch_gather_init(&gather, "readers");
    for (int i = 0; i < 10; i++)
        ch_gather_add(&gather, read_beside, NULL);
    ch_gather_wait(&gather);
    /* Some ask for rows and do not take them. */
    struct ch_client *server = ch_client_new(env, cell->servers[0].address, NULL);
    struct ch_client_stream *idle[3];
    for (int i = 0; i < 3; i++)
        idle[i] = ask(server, "z", 600);
    pass_time(CH_S);
    read_beside(NULL);
    for (int i = 0; i < 3; i++)
        ch_stream_free(idle[i]);
    ch_client_free(server);
    free(value);
}

/* Each message ends where a row ends, however large the row is: Google's Go client reads no other.
 * A row below 4 MiB fits what a client takes that keeps gRPC's default limit. The memory for such
 * rows is limited, and who does not take them cannot keep it from others. */
Test(tablet_read, messages_hold_whole_rows)
{
    story_run_on(2, large_rows, 1, FLAGS("--large-rows-bytes=8MiB"), NULL);
}

/* ---- single rows of another server ---- */

static bool add_bytes(void *sum, const struct tab_row *row)
{
    for (size_t i = 0; i < row->cell_count; i++)
        *(size_t *)sum += row->cells[i].value.len;
    return true;
}

/* Reads a row through both servers. Returns how many of the two reads were passed on without a
 * stream. */
static CH_WAITS uint64_t read_at_both(const char *key, const char *more, size_t bytes)
{
    uint64_t before = counted("strata_tablet_reads_passed_unary_total");
    Google__Bigtable__V2__ReadRowsRequest *request =
        request_of(DATA(READ_ROWS),
                   base_arena_printf(
                       &arena, "{'tableName':'" CELL_TABLE "','rows':{'rowKeys':['']}%s}", more));
    request->rows->row_keys[0] = ch_data_str(key);
    for (size_t server = 0; server < 2; server++) {
        struct tab_client *through = cell_client_of(cell, server);
        size_t sum = 0;
        OK(tab_read_rows(through, request, cell_in(cell, 20 * CH_S), add_bytes, &sum));
        cr_assert_eq(sum, bytes, "row %s at server %zu has %zu bytes", key, server, sum);
        tab_client_free(through);
    }
    return counted("strata_tablet_reads_passed_unary_total") - before;
}

static CH_WAITS void single_rows(void)
{
    enum { LARGE_BYTES = 1500000 };
    uint8_t *value = base_arena_calloc(&arena, 1, LARGE_BYTES);
    set_all(1, 1);
    OK(cell_set(client, "large", "q", 1000, base_bytes(value, LARGE_BYTES),
                cell_in(cell, 20 * CH_S)));
    cr_assert_eq(read_at_both("row001", "", 450), 1);
    cr_assert_eq(read_at_both("row001", ",'reversed':true,'rowsLimit':1", 450), 1);
    cr_assert_eq(read_at_both("row001", ",'filter':{'cellsPerRowLimitFilter':2}", 300), 1);
    cr_assert_eq(read_at_both("missing", "", 0), 1);
    cr_assert_eq(read_at_both("large", "", LARGE_BYTES), 0);
    cr_assert_eq(read_at_both("row001", ",'requestStatsView':'REQUEST_STATS_FULL'", 450), 0);
    OK(move_to(0, 1 - server_of(tablets_of(CELL_TABLE)->tablets[0])));
    cr_assert_eq(read_at_both("row001", "", 450), 1);
}

/* A read of one row is passed on in a unary call, and gives the same answer as at the row's own
 * server. A large row, and a read that asks for statistics, take the stream. */
Test(tablet_read, a_single_row_is_passed_on_without_a_stream)
{
    story_run_on(2, single_rows, 1, NULL, NULL);
}

/* ---- long scans ---- */

enum { SLOW_ROWS = 90, SLOW_BYTES = 300000 };

static CH_WAITS bool take_slowly(void *rows, const struct tab_row *row)
{
    ++*(int *)rows;
    return ch_sleep_until(env, ch_in(env, CH_S)) == CH_TIMEOUT;
}

static CH_WAITS void scan_slowly(void)
{
    uint8_t *value = calloc(1, SLOW_BYTES);
    for (int i = 0; i < SLOW_ROWS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        OK(cell_set(client, key, "q", 1000, base_bytes(value, SLOW_BYTES),
                    cell_in(cell, 20 * CH_S)));
    }
    for (size_t server = 0; server < 2; server++) { /* one has the tablet, the other asks it */
        int rows = 0;
        struct tab_client *through = cell_client_of(cell, server);
        Google__Bigtable__V2__ReadRowsRequest request =
            GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
        request.table_name = ch_data_str(CELL_TABLE);
        OK(tab_read_rows(through, &request, cell_in(cell, 300 * CH_S), take_slowly, &rows));
        cr_assert_eq(rows, SLOW_ROWS, "%d rows", rows);
        tab_client_free(through);
    }
    free(value);
}

/* A scan goes on as long as its client takes rows and gives it time. */
Test(tablet_read, a_scan_may_take_long)
{
    story_run_on(2, scan_slowly, 1, NULL, NULL);
}
