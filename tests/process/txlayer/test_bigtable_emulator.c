/* test_bigtable_emulator.c: the transaction layer on somebody else's Bigtable: Google's emulator.
 * It needs nothing below it but google.bigtable.v2 and the admin protocol.
 *
 * Money moves between accounts in transactions, notes are written and half of them deleted. Then
 * the txserver is killed, and the next one must know all of it, now and as it was. Exit value 77:
 * the emulator is not installed. */
#include <sys/mman.h>

#include "chassis/version.h"
#include "names_double.h"
#include "programs.h"
#include "server/server.h"
#include "txlayer/txlayer.h"

#define EMULATOR "/usr/lib/google-cloud-sdk/platform/bigtable-emulator/cbtemulator"

enum { ACCOUNTS = 10, MONEY = 100, WORKERS = 8, MOVES = 25, NOTES = 100, NOT_INSTALLED = 77 };

#define MUST(status)                                                             \
    do {                                                                         \
        struct base_status must = (status);                                      \
        if (base_failed(must)) {                                                 \
            fprintf(stderr, "line %d: %s\n", __LINE__, base_status_text(&must)); \
            exit(1);                                                             \
        }                                                                        \
    } while (0)
#define CHECK(condition)                                                    \
    do {                                                                    \
        if (!(condition)) {                                                 \
            fprintf(stderr, "line %d: not so: %s\n", __LINE__, #condition); \
            exit(1);                                                        \
        }                                                                   \
    } while (0)

struct addresses {
    char names[32], server[32], tablet[32];
};

/* ---- the txserver's process ---- */

static int serve(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    char **given = arg;
    char *argv[] = { "txserver", "--listen",   given[4],      "--names", given[3],
                     "--task",   "txserver/0", "--log-level", "warn",    "--data-dir",
                     given[2],   "--tablet",   given[5] };
    struct ch_service_args args = { .def = &txn__service, .argc = 13, .argv = argv };
    struct names_double *names = names_double_new();
    names_double_level(names, "local", ch_program_level());
    MUST(names_double_start(names, env, given[3]));
    names_double_publish(names, "/local/txserver/0", given[4], true);
    int exit_value = ch_service_main(env, &args);
    names_double_stop(names);
    names_double_free(names);
    return exit_value;
}

/* ---- the clients' process ---- */

struct bank {
    struct ch_env *env;
    struct txn_client *client;
    const struct addresses *at;
    uint64_t before; /* a timestamp when all notes were there */
    uint64_t moved;
};

static struct txn_key key_of(struct base_arena *arena, const char *kind, uint64_t number)
{
    return (struct txn_key){
        BASE_BYTES_LIT("g"),
        base_bytes_str(base_arena_printf(arena, "%s%04d", kind, (int)number)),
    };
}

static CH_WAITS struct base_status put(struct bank *bank, const struct txn_write *writes,
                                       size_t count, const struct txn_key *read, uint64_t read_at,
                                       uint64_t *timestamp)
{
    uint64_t id[2] = { ch_random(bank->env), ch_random(bank->env) };
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = read,
                                 .read_key_count = read ? count : 0,
                                 .writes = writes,
                                 .write_count = count,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    return txn_commit(bank->client, "bank", &commit, ch_in(bank->env, 30 * CH_S), timestamp);
}

static CH_WAITS void move_once(struct bank *bank, struct base_arena *arena)
{
    uint64_t from = ch_random_below(bank->env, ACCOUNTS),
             to = (from + 1 + ch_random_below(bank->env, ACCOUNTS - 1)) % ACCOUNTS, at = 0;
    struct txn_key keys[] = { key_of(arena, "account", from), key_of(arena, "account", to) };
    struct txn_value values[2];
    MUST(
        txn_get(bank->client, "bank", 0, keys, 2, ch_in(bank->env, 30 * CH_S), arena, values, &at));
    struct txn_write writes[2];
    for (int i = 0; i < 2; i++) {
        CHECK(values[i].found);
        int money = atoi(base_bytes_cstr(arena, values[i].value)) + (i == 0 ? -1 : 1);
        writes[i] =
            (struct txn_write){ .key = keys[i],
                                .value = base_bytes_str(base_arena_printf(arena, "%d", money)) };
    }
    struct base_status status = put(bank, writes, 2, keys, at, &at);
    bank->moved += !base_failed(status);
    if (status.code == BASE_ABORTED) /* another one was faster */
        base_status_free(&status);
    MUST(status);
}

static void mover(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    for (int i = 0; i < MOVES; i++) {
        move_once(arg, &arena);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

static CH_WAITS void fill(struct bank *bank, struct base_arena *arena)
{
    uint64_t timestamp;
    for (uint64_t i = 0; i < ACCOUNTS; i++) {
        struct txn_write write = { .key = key_of(arena, "account", i),
                                   .value = base_bytes_str(base_arena_printf(arena, "%d", MONEY)) };
        MUST(put(bank, &write, 1, NULL, 0, &timestamp));
    }
    for (uint64_t i = 0; i < NOTES; i++) {
        struct txn_write write = { .key = key_of(arena, "note", i), .value = BASE_BYTES_LIT("x") };
        MUST(put(bank, &write, 1, NULL, 0, &bank->before));
    }
    for (uint64_t i = 1; i < NOTES; i += 2) {
        struct txn_write write = { .key = key_of(arena, "note", i), .is_delete = true };
        MUST(put(bank, &write, 1, NULL, 0, &timestamp));
    }
}

/* Rows of a kind at a timestamp; *sum: of their values. */
static CH_WAITS size_t rows(struct bank *bank, const char *kind, uint64_t timestamp,
                            struct base_arena *arena, int *sum)
{
    struct txn_scan scan = { .start = base_bytes_str(kind),
                             .end = base_bytes_str(base_arena_printf(arena, "%s~", kind)) };
    struct txn_page page = { .more = true };
    size_t count = 0;
    *sum = 0;
    while (page.more) {
        MUST(txn_scan(bank->client, "bank", timestamp, &scan, ch_in(bank->env, 30 * CH_S), arena,
                      &page));
        for (size_t i = 0; i < page.count; i++)
            *sum += atoi(base_bytes_cstr(arena, page.rows[i].value));
        count += page.count;
        if (page.more)
            txn_scan_advance(&scan, &page);
    }
    return count;
}

static CH_WAITS void look(struct bank *bank, struct base_arena *arena)
{
    int sum;
    CHECK(rows(bank, "account", 0, arena, &sum) == ACCOUNTS);
    CHECK(sum == ACCOUNTS * MONEY);
    CHECK(rows(bank, "note", 0, arena, &sum) == NOTES / 2);
    CHECK(rows(bank, "note", bank->before, arena, &sum) == NOTES);
}

/* Rows that the emulator itself has. */
static CH_WAITS size_t stored(struct bank *bank, struct ch_naming *naming, struct base_arena *arena)
{
    struct tab_client_options options = { .naming = naming, .target = bank->at->tablet };
    struct tab_client *client = tab_client_new(bank->env, &options);
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct tab_row *all;
    size_t count;
    request.table_name = ch_data_str("projects/strata/instances/strata/tables/txdata");
    MUST(tab_read_all(client, &request, ch_in(bank->env, 30 * CH_S), arena, &all, &count));
    tab_client_free(client);
    return count;
}

static int clients(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bank *bank = arg;
    struct ch_naming *naming = ch_naming_new(env, bank->at->names);
    struct txn_client_options options = { .naming = naming, .target = bank->at->server };
    struct base_arena arena = { 0 };
    bank->env = env;
    bank->client = txn_client_new(env, &options);
    if (!bank->before) {
        struct ch_gather movers;
        fill(bank, &arena);
        ch_gather_init(&movers, "movers");
        for (int i = 0; i < WORKERS; i++)
            ch_gather_add(&movers, mover, bank);
        ch_gather_wait(&movers);
        CHECK(bank->moved > 0);
    }
    look(bank, &arena);
    while (stored(bank, naming, &arena) < ACCOUNTS + NOTES / 2) /* rows follow their commits */
        (void)!ch_sleep_until(env, ch_in(env, 100 * CH_MS));
    txn_client_free(bank->client);
    ch_naming_free(naming);
    base_arena_free(&arena);
    return 0;
}

/* ---- processes ---- */

int main(int argc, char **argv)
{
    char dir[] = "/tmp/strata-emulator-XXXXXX";
    struct addresses at;
    struct bank *bank; /* what the first clients know, the second ones check */
    int value = 0;
    if (argc == 6 && strcmp(argv[1], "serve") == 0)
        return ch_env_run(serve, argv);
    if (access(EMULATOR, X_OK) != 0) {
        printf("skipped: there is no %s\n", EMULATOR);
        return NOT_INSTALLED;
    }
    snprintf(at.names, sizeof(at.names), "127.0.0.1:%d", port_reserve(1));
    snprintf(at.server, sizeof(at.server), "127.0.0.1:%d", port_reserve(1));
    snprintf(at.tablet, sizeof(at.tablet), "127.0.0.1:%d", port_reserve(1));
    CHECK(mkdtemp(dir));
    bank = mmap(NULL, sizeof(*bank), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(bank != MAP_FAILED);
    bank->at = &at;
    pid_t emulator = program_start((const char *[]){ EMULATOR, "-host", "127.0.0.1", "-port",
                                                     strchr(at.tablet, ':') + 1, NULL },
                                   NULL);
    for (int run = 0; run < 2 && value == 0; run++) {
        pid_t server = program_start((const char *[]){ "test_bigtable_emulator", "serve", dir,
                                                       at.names, at.server, at.tablet, NULL },
                                     NULL);
        pid_t client = fork();
        if (client == 0)
            _exit(ch_env_run(clients, bank));
        waitpid(client, &value, 0);
        program_signal(&server, SIGKILL);
    }
    program_signal(&emulator, SIGKILL);
    return !folder_remove(dir) || value != 0;
}
