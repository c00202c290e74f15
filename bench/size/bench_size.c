/* bench_size.c: loads a table through google.bigtable.v2 until it is large, then reads, scans,
 * overwrites and deletes it. Every value is computed from its key, so all that comes back is
 * compared byte for byte. Prints, a phase a line: megabytes and rows a second, p50/p99/p99.9 and
 * the longest of a call in milliseconds, errors. Ends with 1 when a call failed or a row was wrong.
 *
 *   bench_size HOST:PORT [--mb 1000] [--writers 32] [--seconds 10] [--small-share 10] [--rest 0]
 *
 * `--small-share` percent of the bytes are rows with values of 500 bytes, written 200 a call; the
 * rest has values of 200 KB, 20 a call. Errors are counted as they come: no call is repeated.
 * A failed write may have stored its rows or not: the checks accept both, for those rows alone.
 * With `--rest` seconds small rows are read again after so long, when what the load has left to do
 * in the background is done, and the two medians are compared. */
#include "bench_size.h"
#include "chassis/rpc_client.h"
#include "google/bigtable/v2/bigtable.strata.h"

enum { CALL_TIMEOUT_S = 60, SCAN_PARTS = 16 };

#define METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])

static const struct size_kind kinds[2] = { { "200 KB", 'L', 200000, 20 },
                                           { "500 B", 's', 500, 200 } };

struct bench {
    const char *target;
    long mb, writers, seconds, small_share, rest;
    struct ch_env *env;
    struct ch_client *rpc;
    struct tab_client *client;
    struct size_rows rows[2];
    /* of the phase */
    struct ch_histogram *latency;
    uint64_t next, calls, row_count, bytes, errors, all_errors;
    ch_time end;
    char first_error[300];
    double median_ms;
};

struct worker {
    struct bench *bench;
    struct size_rows *rows;
    uint8_t generation; /* to write; 0: delete */
    uint64_t stride, first;
};

static void note_call(struct bench *bench, ch_time begin, struct base_status status)
{
    bench->calls++;
    ch_observe(bench->latency, (uint64_t)(ch_now(bench->env) - begin));
    if (base_failed(status) && !bench->errors++)
        snprintf(bench->first_error, sizeof(bench->first_error), "%s", base_status_text(&status));
    base_status_free(&status);
}

/* ---- writing ---- */

static BT(Mutation) * mutation_of(struct base_arena *arena, const struct size_kind *kind,
                                  uint64_t number, uint8_t generation)
{
    if (generation == 0) {
        BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);
        mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW;
        mutation->delete_from_row =
            BT_NEW(arena, Mutation__DeleteFromRow, mutation__delete_from_row);
        return mutation;
    }
    uint8_t *value = base_arena_alloc(arena, kind->value_bytes);
    size_value(value, kind, number, generation);
    return bt_set(arena, "v", generation * 1000, base_bytes(value, kind->value_bytes));
}

/* One MutateRows call; every entry must succeed. */
static CH_WAITS struct base_status mutate(struct bench *bench, struct base_arena *arena,
                                          BT(MutateRowsRequest) * request)
{
    struct ch_call_options options = { .deadline = ch_in(bench->env, CALL_TIMEOUT_S * CH_S),
                                       .no_retry = true,
                                       .wait_for_ready = true };
    struct ch_client_stream *stream;
    struct base_status status = ch_client_open(bench->rpc, METHOD(MUTATE_ROWS), &options, &stream);
    if (base_failed(status))
        return status;
    status = ch_stream_send(stream, request);
    if (!base_failed(status))
        status = ch_stream_close_send(stream);
    size_t answered = 0;
    BT(MutateRowsResponse) * response;
    while (!base_failed(status)) {
        status = ch_stream_recv(stream, arena, (void **)&response);
        if (base_failed(status) || !response)
            break;
        for (size_t i = 0; i < response->n_entries && !base_failed(status); i++, answered++) {
            const Google__Rpc__Status *result = response->entries[i]->status;
            if (result && result->code != 0)
                status = base_status_make((enum base_code)result->code, "%.*s",
                                          BASE_FMT(ch_bytes_of(result->message)));
        }
    }
    ch_stream_free(stream);
    if (!base_failed(status) && answered != request->n_entries)
        status = base_status_make(BASE_INTERNAL, "%zu of %zu entries were answered", answered,
                                  request->n_entries);
    return status;
}

/* Writes rows first, first + stride, ... in batches, each row once. */
static void write_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    struct bench *bench = worker->bench;
    struct size_rows *rows = worker->rows;
    struct base_arena arena = { 0 };
    for (;;) {
        uint64_t from = bench->next;
        bench->next += rows->kind->batch;
        BT(MutateRowsRequest) request = GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
        request.table_name = ch_data_str(SIZE_TABLE);
        request.entries = BASE_NEW_ARRAY(&arena, BT(MutateRowsRequest__Entry) *, rows->kind->batch);
        for (uint64_t i = from; i < bench->next; i++) {
            uint64_t number = worker->first + i * worker->stride;
            if (number < rows->count)
                request.entries[request.n_entries++] =
                    bt_entry(&arena, size_key(&arena, rows->kind, number),
                             mutation_of(&arena, rows->kind, number, worker->generation));
        }
        if (request.n_entries == 0)
            break;
        ch_time begin = ch_now(bench->env);
        struct base_status status = mutate(bench, &arena, &request);
        for (uint64_t i = from; i < from + request.n_entries; i++)
            rows->generations[worker->first + i * worker->stride] =
                base_failed(status) ? SIZE_UNSURE : worker->generation;
        bench->row_count += request.n_entries;
        bench->bytes += worker->generation ? request.n_entries * rows->kind->value_bytes : 0;
        note_call(bench, begin, status);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

/* ---- reading ---- */

struct found {
    struct bench *bench;
    uint64_t rows;
    struct base_status wrong;
};

static bool on_row(void *self, const struct tab_row *row)
{
    struct found *found = self;
    struct bench *bench = found->bench;
    const struct size_rows *rows = &bench->rows[row->key.len && row->key.data[0] == 's'];
    bool sure = false;
    bench->row_count++;
    bench->bytes += row->cell_count ? row->cells[0].value.len : 0;
    found->wrong = size_check(rows, row, &sure);
    found->rows += sure;
    return !base_failed(found->wrong);
}

static CH_WAITS struct base_status read_rows(struct bench *bench, BT(RowSet) * set,
                                             uint64_t expected)
{
    BT(ReadRowsRequest) request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct found found = { .bench = bench };
    request.table_name = ch_data_str(SIZE_TABLE);
    request.rows = set;
    struct base_status status = tab_read_rows(
        bench->client, &request, ch_in(bench->env, 10 * CALL_TIMEOUT_S * CH_S), on_row, &found);
    if (base_failed(found.wrong)) {
        base_status_free(&status);
        return found.wrong;
    }
    if (!base_failed(status) && found.rows != expected)
        return base_status_make(BASE_DATA_LOSS, "%llu rows came, not %llu",
                                (unsigned long long)found.rows, (unsigned long long)expected);
    return status;
}

static void read_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    struct bench *bench = worker->bench;
    const struct size_rows *rows = worker->rows;
    struct base_arena arena = { 0 };
    while (ch_now(bench->env) < bench->end) {
        uint64_t number = ch_random_below(bench->env, rows->count);
        BT(RowSet) set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
        ProtobufCBinaryData key = ch_data_str(size_key(&arena, rows->kind, number));
        set.n_row_keys = 1;
        set.row_keys = &key;
        ch_time begin = ch_now(bench->env);
        note_call(bench, begin, read_rows(bench, &set, size_exists(rows, number)));
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

/* One part after the other of the keys of a kind, each whole. */
static void scan_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    struct bench *bench = worker->bench;
    while (bench->next < SCAN_PARTS) {
        uint64_t part = bench->next++;
        char letter = worker->rows->kind->letter;
        char start[3] = { letter, "0123456789abcdefg"[part] },
             end[3] = { letter, "0123456789abcdefg"[part + 1] };
        BT(RowSet) set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
        BT(RowRange) range = GOOGLE__BIGTABLE__V2__ROW_RANGE__INIT, *ranges = &range;
        range.start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
        range.start_key_closed = ch_data_str(start);
        range.end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        range.end_key_open = ch_data_str(end);
        set.n_row_ranges = 1;
        set.row_ranges = &ranges;
        ch_time begin = ch_now(bench->env);
        note_call(bench, begin,
                  read_rows(bench, &set, size_rows_between(worker->rows, start, end)));
    }
}

/* ---- phases ---- */

static CH_WAITS void phase(struct bench *bench, const char *what, struct worker worker,
                           ch_fiber_fn *fn, long fibers)
{
    char name[40];
    if (worker.rows->count == 0)
        return;
    snprintf(name, sizeof(name), "%s %s", what, worker.rows->kind->name);
    worker.bench = bench;
    bench->latency = ch_histogram_new();
    bench->next = bench->calls = bench->row_count = bench->bytes = bench->errors = 0;
    bench->end = ch_in(bench->env, bench->seconds * CH_S);
    double seconds = bench_side_by_side(fibers, fn, &worker);
    printf("%-20s %8.1f MB/s %9.0f rows/s  p50 %8.1f  p99 %8.1f  p99.9 %8.1f  longest %8.1f ms  "
           "%llu calls  %llu errors\n",
           name, (double)bench->bytes / seconds / 1e6, (double)bench->row_count / seconds,
           bench_ms(bench->latency, 0.5), bench_ms(bench->latency, 0.99),
           bench_ms(bench->latency, 0.999), bench_ms(bench->latency, 1),
           (unsigned long long)bench->calls, (unsigned long long)bench->errors);
    if (bench->errors)
        printf("  first error: %s\n", bench->first_error);
    fflush(stdout);
    bench->all_errors += bench->errors;
    bench->median_ms = bench_ms(bench->latency, 0.5);
    ch_histogram_free(bench->latency);
}

/* How much slower reads are while compaction catches up with the load. */
static CH_WAITS void read_rested(struct bench *bench, struct size_rows *rows)
{
    double median_ms = bench->median_ms;
    (void)ch_sleep_until(bench->env, ch_in(bench->env, bench->rest * CH_S));
    phase(bench, "read, rested,", (struct worker){ .rows = rows }, read_fiber, bench->writers);
    printf("right after the load a read took %.1f times as long as %ld s later\n",
           median_ms / bench->median_ms, bench->rest);
}

static CH_WAITS void all_phases(struct bench *bench)
{
    struct size_rows *large = &bench->rows[0], *small = &bench->rows[1],
                     *each[2] = { large, small };
    for (int i = 0; i < 2; i++)
        phase(bench, "load", (struct worker){ .rows = each[i], .generation = 1, .stride = 1 },
              write_fiber, bench->writers);
    phase(bench, "read", (struct worker){ .rows = small }, read_fiber, bench->writers);
    if (bench->rest && small->count)
        read_rested(bench, small);
    phase(bench, "read", (struct worker){ .rows = large }, read_fiber, bench->writers);
    for (int i = 0; i < 2; i++)
        phase(bench, "scan", (struct worker){ .rows = each[i] }, scan_fiber, 4);
    for (int i = 0; i < 2; i++)
        phase(bench, "overwrite", (struct worker){ .rows = each[i], .generation = 2, .stride = 4 },
              write_fiber, bench->writers);
    for (int i = 0; i < 2; i++)
        phase(bench, "delete", (struct worker){ .rows = each[i], .stride = 4, .first = 1 },
              write_fiber, bench->writers);
    for (int i = 0; i < 2; i++)
        phase(bench, "scan again", (struct worker){ .rows = each[i] }, scan_fiber, 4);
    uint64_t stored = 0;
    for (int i = 0; i < 2; i++)
        stored += size_rows_between(each[i], "", "~") * each[i]->kind->value_bytes;
    printf("stored: %llu bytes of values\n", (unsigned long long)stored);
}

static int bench_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct tab_client_options options = { .target = bench->target };
    struct tab_family_def family = { "f", 1 };
    bench->env = env;
    bench->rpc = ch_client_new(env, bench->target, NULL);
    bench->client = tab_client_new(env, &options);
    uint64_t small = (uint64_t)bench->mb * 10000 * (uint64_t)bench->small_share;
    size_rows_init(&bench->rows[0], &kinds[0], (uint64_t)bench->mb * 1000000 - small);
    size_rows_init(&bench->rows[1], &kinds[1], small);
    bench_must(
        tab_ensure_table(bench->client, SIZE_INSTANCE, "size", &family, 1, ch_in(env, 30 * CH_S)));
    all_phases(bench);
    for (int i = 0; i < 2; i++)
        free(bench->rows[i].generations);
    tab_client_free(bench->client);
    ch_client_free(bench->rpc);
    return bench->all_errors > 0;
}

int main(int argc, char **argv)
{
    struct bench bench = { .mb = 1000, .writers = 32, .seconds = 10, .small_share = 10 };
    const struct bench_flag flags[] = {
        { "--mb", &bench.mb },           { "--writers", &bench.writers },
        { "--seconds", &bench.seconds }, { "--small-share", &bench.small_share },
        { "--rest", &bench.rest },       { NULL },
    };
    if (!bench_flags(argc, argv, flags, &bench.target) || !bench.target || bench.writers < 1 ||
        bench.mb < 1 || bench.small_share < 0 || bench.small_share > 100)
        return bench_usage("bench_size HOST:PORT [--mb N] [--writers N] [--seconds N] "
                           "[--small-share PERCENT] [--rest N]");
    return ch_env_run(bench_main, &bench);
}
