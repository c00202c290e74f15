/* powercut.c: what a cell still has, and how soon, after its power was cut in the middle of a load.
 * Writers fill a table of many tablets. When `MB` megabytes are acknowledged, SCRIPT cuts the power
 * ("cut") and starts the cell again ("up"). Then every tablet is asked until it answers, and every
 * acknowledged row is read and compared.
 *
 *   bench_powercut HOST:PORT SCRIPT MB TABLETS SECONDS_MAX */
#include "base/codec.h"
#include "chassis/rpc_client.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "mutations.h"

enum { WRITERS = 32, READERS = 16, BATCH = 40, VALUE = 5000 };
#define INSTANCE "projects/bench/instances/powercut"
#define TABLE INSTANCE "/tables/load"
#define ADMIN(Type) Google__Bigtable__Admin__V2__##Type
#define ADMIN_NEW(arena, Type, prefix) \
    CH_MESSAGE(arena, ADMIN(Type), google__bigtable__admin__v2__##prefix)

struct bench {
    struct ch_env *env;
    const char *target, *script;
    uint64_t bytes, tablets;
    struct tab_client *client;
    uint64_t next, rows_max, acknowledged;
    bool *there; /* by number: the row was acknowledged */
    bool cut;
    ch_time up, first, last; /* `up` was asked for; tablets answered */
    uint64_t part;           /* next one to be asked or read */
    uint64_t found, wrong;
};

/* Numbers are spread over the whole key space. */
static uint64_t spread(uint64_t number)
{
    uint64_t x = number * 0x9e3779b97f4a7c15u;
    return x ^ (x >> 32);
}

static void key_of(char key[40], uint64_t number)
{
    snprintf(key, 40, "%016llx-%llu", (unsigned long long)spread(number),
             (unsigned long long)number);
}

static void value_of(uint8_t value[VALUE], uint64_t number)
{
    uint64_t x = spread(number) | 1;
    for (size_t i = 0; i + 8 <= VALUE; i += 8) {
        x ^= x << 13, x ^= x >> 7, x ^= x << 17;
        base_put_le64(value + i, x);
    }
}

/* ---- loading ---- */

static CH_WAITS struct base_status make_table(struct bench *bench)
{
    struct base_arena arena = { 0 };
    const struct ch_method *method =
        &google__bigtable__admin__v2__bigtable_table_admin__service
             .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__CREATE_TABLE];
    ADMIN(CreateTableRequest) request = GOOGLE__BIGTABLE__ADMIN__V2__CREATE_TABLE_REQUEST__INIT;
    ADMIN(Table) table = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
    ADMIN(Table__ColumnFamiliesEntry) *family =
        ADMIN_NEW(&arena, Table__ColumnFamiliesEntry, table__column_families_entry);
    request.parent = ch_data_str(INSTANCE);
    request.table_id = ch_data_str("load");
    request.table = &table;
    table.n_column_families = 1;
    table.column_families = &family;
    family->key = ch_data_str("f");
    family->value = ADMIN_NEW(&arena, ColumnFamily, column_family);
    request.initial_splits =
        BASE_NEW_ARRAY(&arena, ADMIN(CreateTableRequest__Split) *, bench->tablets);
    for (uint64_t i = 1; i < bench->tablets; i++) {
        ADMIN(CreateTableRequest__Split) *split =
            ADMIN_NEW(&arena, CreateTableRequest__Split, create_table_request__split);
        split->key = ch_data_str(base_arena_printf(
            &arena, "%016llx", (unsigned long long)(UINT64_MAX / bench->tablets * i)));
        request.initial_splits[request.n_initial_splits++] = split;
    }
    struct ch_client *rpc = ch_client_new(bench->env, bench->target, NULL);
    struct ch_call_options options = { .deadline = ch_in(bench->env, 60 * CH_S) };
    void *reply;
    struct base_status status = ch_client_call(rpc, method, &request, &options, &arena, &reply);
    ch_client_free(rpc);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status write_batch(struct bench *bench, uint64_t from,
                                               struct base_arena *arena)
{
    BT(MutateRowsRequest) request = GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
    BT(MutateRowsRequest__Entry) * entries[BATCH];
    request.table_name = ch_data_str(TABLE);
    request.entries = entries;
    for (; request.n_entries < BATCH; request.n_entries++) {
        uint64_t number = from + request.n_entries;
        char *key = base_arena_alloc(arena, 40);
        uint8_t *value = base_arena_alloc(arena, VALUE);
        key_of(key, number);
        value_of(value, number);
        entries[request.n_entries] =
            bt_entry(arena, key, bt_set(arena, "v", 1000, base_bytes(value, VALUE)));
    }
    return tab_mutate_rows(bench->client, &request, ch_in(bench->env, 60 * CH_S));
}

static void write_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct base_arena arena = { 0 };
    while (!bench->cut && bench->next + BATCH <= bench->rows_max) {
        uint64_t from = bench->next;
        bench->next += BATCH;
        struct base_status status = write_batch(bench, from, &arena);
        for (uint64_t i = from; i < from + BATCH && !base_failed(status); i++)
            bench->there[i] = true;
        bench->acknowledged += base_failed(status) ? 0 : BATCH;
        if (base_failed(status) && !bench->cut)
            printf("a write failed before the power was cut: %s\n", base_status_text(&status));
        base_status_free(&status);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

static void call_script(const struct bench *bench, const char *what)
{
    char command[1000];
    snprintf(command, sizeof(command), "'%s' %s", bench->script, what);
    if (system(command) != 0) {
        fprintf(stderr, "%s failed\n", command);
        exit(2);
    }
}

static CH_WAITS void load_and_cut(struct bench *bench)
{
    struct ch_gate gate;
    ch_gate_init(&gate, bench->env, "writers");
    ch_time begin = ch_now(bench->env);
    for (int i = 0; i < WRITERS; i++)
        base_status_drop(ch_gate_spawn(&gate, "writer", write_fiber, bench));
    while (bench->acknowledged * VALUE < bench->bytes && !ch_cancelled())
        ch_sleep_until(bench->env, ch_in(bench->env, 20 * CH_MS));
    printf("loaded %.0f MB into %llu tablets at %.0f MB/s; the power is cut\n",
           (double)bench->acknowledged * VALUE / 1e6, (unsigned long long)bench->tablets,
           (double)bench->acknowledged * VALUE * 1e3 / (double)(ch_now(bench->env) - begin));
    fflush(stdout);
    bench->cut = true;
    call_script(bench, "cut");
    ch_gate_stop(&gate);
}

/* ---- afterwards ---- */

static bool on_row(void *self, const struct tab_row *row)
{
    struct bench *bench = self;
    uint8_t value[VALUE];
    char key[64];
    snprintf(key, sizeof(key), "%.*s", BASE_FMT(row->key));
    const char *dash = strchr(key, '-');
    uint64_t number = dash ? strtoull(dash + 1, NULL, 10) : bench->rows_max;
    if (number >= bench->rows_max) {
        bench->wrong++;
        return true;
    }
    value_of(value, number);
    bench->wrong +=
        row->cell_count != 1 || !base_bytes_eq(row->cells[0].value, base_bytes(value, VALUE));
    bench->found += bench->there[number];
    bench->there[number] = false;
    return true;
}

/* One tablet's rows; with `ask` only whether it answers. */
static CH_WAITS struct base_status read_part(struct bench *bench, uint64_t part, bool ask)
{
    BT(ReadRowsRequest) request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    BT(RowSet) set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    BT(RowRange) range = GOOGLE__BIGTABLE__V2__ROW_RANGE__INIT, *ranges = &range;
    char start[20], end[20];
    struct tab_row *rows;
    size_t count;
    snprintf(start, sizeof(start), "%016llx",
             (unsigned long long)(UINT64_MAX / bench->tablets * part));
    snprintf(end, sizeof(end), "%016llx",
             (unsigned long long)(UINT64_MAX / bench->tablets * (part + 1)));
    request.table_name = ch_data_str(TABLE);
    request.rows = &set;
    request.rows_limit = ask ? 1 : 0;
    set.n_row_ranges = 1;
    set.row_ranges = &ranges;
    range.start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range.start_key_closed = ch_data_str(start);
    if (part + 1 < bench->tablets) {
        range.end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        range.end_key_open = ch_data_str(end);
    }
    if (!ask)
        return tab_read_rows(bench->client, &request, ch_in(bench->env, 120 * CH_S), on_row, bench);
    struct base_arena arena = { 0 };
    struct base_status status =
        tab_read_all(bench->client, &request, ch_in(bench->env, 5 * CH_S), &arena, &rows, &count);
    base_arena_free(&arena);
    return status;
}

static void ask_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    while (bench->part < bench->tablets && !ch_cancelled()) {
        uint64_t part = bench->part++;
        while (!ch_cancelled() && base_status_drop(read_part(bench, part, true)) != BASE_OK)
            ch_sleep_until(bench->env, ch_in(bench->env, 50 * CH_MS));
        bench->last = ch_now(bench->env);
        bench->first = bench->first ? bench->first : bench->last;
    }
}

static void read_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    while (bench->part < bench->tablets && !ch_cancelled()) {
        struct base_status status = read_part(bench, bench->part++, false);
        if (base_failed(status))
            printf("%s\n", base_status_text(&status));
        bench->wrong += base_failed(status);
        base_status_free(&status);
    }
}

static CH_WAITS void all_parts(struct bench *bench, ch_fiber_fn *fn)
{
    bench->part = 0;
    bench_side_by_side(READERS, fn, bench);
}

static int bench_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bench *bench = arg;
    struct tab_client_options options = { .target = bench->target };
    bench->env = env;
    bench->client = tab_client_new(env, &options);
    bench->rows_max = bench->bytes / VALUE * 2 + WRITERS * BATCH;
    bench->there = calloc(bench->rows_max, sizeof(*bench->there));
    BASE_ASSERT(bench->there != NULL);
    bench_must(make_table(bench));
    load_and_cut(bench);
    bench->up = ch_now(env);
    call_script(bench, "up &");
    all_parts(bench, ask_fiber);
    double last = (double)(bench->last - bench->up) / 1e9;
    printf("served after `strata up`: the first tablet in %.1f s, the last in %.1f s\n",
           (double)(bench->first - bench->up) / 1e9, last);
    fflush(stdout);
    all_parts(bench, read_fiber);
    printf("acknowledged rows: %llu, found: %llu, wrong: %llu\n",
           (unsigned long long)bench->acknowledged, (unsigned long long)bench->found,
           (unsigned long long)bench->wrong);
    tab_client_free(bench->client);
    free(bench->there);
    return bench->found != bench->acknowledged || bench->wrong;
}

int main(int argc, char **argv)
{
    if (argc != 6)
        return bench_usage("bench_powercut HOST:PORT SCRIPT MB TABLETS SECONDS_MAX");
    struct bench bench = { .target = argv[1],
                           .script = argv[2],
                           .bytes = strtoull(argv[3], NULL, 10) * 1000000,
                           .tablets = strtoull(argv[4], NULL, 10) };
    int code = ch_env_run(bench_main, &bench);
    double last = (double)(bench.last - bench.up) / 1e9;
    if (!code && last > atof(argv[5])) {
        printf("that is longer than %s s\n", argv[5]);
        return 1;
    }
    return code;
}
