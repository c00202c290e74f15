/* bench_moves.c: fills a table, then reads and writes its rows through the front door until it is
 * stopped. Five times a second it prints the slowest read and write, in milliseconds. See ./run. */
#include <sys/param.h>

#include "base/codec.h"
#include "mutations.h"

#define INSTANCE "projects/bench/instances/bench"
enum { CLIENTS = 8, WORDS = 500 };

static struct ch_env *env;
static struct tab_client *client;
static uint64_t rows, filled, done, failed;
static ch_time slowest[2]; /* read, write */
/* A row has one write at a time, so that its versions are stored in order. */
static struct row {
    uint64_t sent, acknowledged; /* versions */
    bool is_being_written;
} * states;

/* A value begins with its version, and does not compress. */
static void value_make(uint64_t value[WORDS], uint64_t row, uint64_t version)
{
    value[0] = version;
    for (size_t i = 1; i < WORDS; i++)
        value[i] = base_hash(&value[i - 1], sizeof(*value), row);
}

static CH_WAITS struct base_status write_row(uint64_t row, ProtobufCBinaryData key,
                                             struct base_arena *arena)
{
    BT(MutateRowRequest) request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    uint64_t value[WORDS];
    value_make(value, row, ++states[row].sent);
    BT(Mutation) *mutation = bt_set(arena, "", 0, base_bytes(value, sizeof(value)));
    request.table_name = ch_data_str(INSTANCE "/tables/moves");
    request.row_key = key;
    request.mutations = &mutation;
    request.n_mutations = 1;
    states[row].is_being_written = true;
    struct base_status status = tab_mutate_row(client, &request, ch_in(env, 60 * CH_S));
    states[row].is_being_written = false;
    if (!base_failed(status))
        states[row].acknowledged = value[0];
    return status;
}

static CH_WAITS struct base_status read_row(uint64_t row, ProtobufCBinaryData key,
                                            struct base_arena *arena)
{
    BT(ReadRowsRequest) request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    BT(RowSet) set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    struct tab_row *found;
    size_t count;
    uint64_t oldest = states[row].acknowledged, version, value[WORDS];
    set.row_keys = &key;
    set.n_row_keys = 1;
    request.table_name = ch_data_str(INSTANCE "/tables/moves");
    request.rows = &set;
    BASE_TRY(tab_read_all(client, &request, ch_in(env, 60 * CH_S), arena, &found, &count));
    if (count != 1 || found->cell_count != 1 || found->cells->value.len != sizeof(value))
        return base_status_make(BASE_DATA_LOSS, "a row is missing, or has other cells");
    memcpy(&version, found->cells->value.data, sizeof(version));
    value_make(value, row, version);
    if (version < oldest || memcmp(value, found->cells->value.data, sizeof(value)) != 0)
        return base_status_make(BASE_DATA_LOSS, "a row has an old or a wrong value");
    return BASE_STATUS_OK;
}

static CH_WAITS void request(uint64_t row, bool write)
{
    struct base_arena arena = { 0 };
    ProtobufCBinaryData key =
        ch_data_str(base_arena_printf(&arena, "%08x", (uint32_t)row * 2654435761u));
    ch_time begun = ch_now(env);
    struct base_status status = write ? write_row(row, key, &arena) : read_row(row, key, &arena);
    if (base_failed(status) && !ch_cancelled() && failed++ == 0)
        fprintf(stderr, "%s\n", base_status_text(&status));
    slowest[write] = MAX(slowest[write], ch_now(env) - begun);
    done++;
    base_status_free(&status);
    base_arena_free(&arena);
}

static void fill(void *arg)
{
    CH_FIBER_ENTRY();
    while (filled < rows && !ch_cancelled())
        request(filled++, true);
}

static void work(void *writes)
{
    CH_FIBER_ENTRY();
    while (!ch_cancelled()) {
        uint64_t row = ch_random_below(env, rows);
        if (!writes || !states[row].is_being_written)
            request(row, writes);
    }
}

static int bench_main(struct ch_env *given, void *target)
{
    CH_FIBER_ENTRY();
    struct ch_gather clients;
    env = given;
    states = base_calloc(rows, sizeof(*states));
    client = tab_client_new(env, &(struct tab_client_options){ .target = target });
    base_status_drop(tab_ensure_table(client, INSTANCE, "moves", &(struct tab_family_def){ "f", 1 },
                                      1, ch_in(env, 60 * CH_S)));
    bench_side_by_side(4 * CLIENTS, fill, NULL);
    ch_gather_init(&clients, "work");
    for (int i = 0; i < CLIENTS; i++)
        ch_gather_add(&clients, work, i % 2 ? &clients : NULL);
    do {
        printf("%.1f %.1f %llu\n", (double)slowest[0] / 1e6, (double)slowest[1] / 1e6,
               (unsigned long long)done);
        fflush(stdout);
        slowest[0] = slowest[1] = done = 0;
    } while (ch_sleep_until(env, ch_in(env, 200 * CH_MS)) == CH_TIMEOUT);
    ch_gather_wait(&clients);
    tab_client_free(client);
    free(states);
    return failed > 0;
}

int main(int argc, char **argv)
{
    if (argc != 3 || atoi(argv[2]) < 1)
        return bench_usage("bench_moves HOST:PORT MIB");
    rows = ((uint64_t)atoi(argv[2]) << 20) / (WORDS * 8);
    return ch_env_run(bench_main, argv[1]);
}
