/* test_restores.c: a restore or a clone on the real layers gives exactly the rows of its source,
 * although its rows take shortcuts in every layer (ADR 0056). The command is killed at random
 * points and resumed. Meanwhile servers crash, a machine is lost for a while or for good, tablets
 * move, and readers watch the destination. An interrupted destination must be marked as unfinished.
 * At the end Datastore's queries must agree with the model, and the rows must outlast merges. */
#include "answers.h"
#include "backup/backup.h"
#include "restores.h"
#include "seeds.h"
#include "swarm.h"
#include "tablet/mark.h"
#include "tablet/writer.h"

#define TEXT(...) base_arena_printf(&cell.arena, __VA_ARGS__)
#define SOURCE "projects/p/databases/(default)"
#define INSTANCE "projects/p/instances/i"
#define TARGET "/backups"

enum { SEEDS = 20, RUN_S = 20000, READERS = 2, KILLS = 3, TRIES_MAX = 40 };
enum { CHUNK_ROWS = 60, TABLE_ROWS = 1500, LONG_TABLE_ROWS = 16000, QUERIES = 6 };

enum story {
    UNDER_ANOTHER_NAME, /* The source's writers go on, and share a tablet with the destination. */
    AFTER_A_DELETION,   /* The rows go to a later generation. */
    REPLACEMENT,        /* The rows go to a staged generation. */
    CLONE,
    TABLE,
    STORIES
};

static const char *const shortcuts[] = {
    "queryapi page waited for its turn",
    "txlayer writes noted as a range",
    "txlayer large commit applied in one call",
    "txlayer table split ahead of ascending rows",
    "backup table split for a stripe",
    "tablet file joined a sublevel",
    "tablet file left unopened",
    "tablet split before its last file",
    /* These show that the test has done what it is for. */
    "txlayer cached page used",
    "restore killed after some rows",
    "restore lost a machine for good",
};

static struct {
    enum story story;
    bool is_long; /* A tablet of the table gets more files than a sublevel holds. */
    struct ds_api api;
    struct txn_client *txn;
    struct ch_sim_node *node;
    const char *project; /* of the destination */
    const char *name;    /* of the backup, once it is made */
    uint64_t at;         /* The source's rows have this timestamp. */
    struct bak_restore options;
    struct base_status status;
    uint64_t rows_told;
    struct expected expected;
    bool is_over;
    size_t running;
} world;

/* The usual chunk would hold a whole database of the model. */
bool small_chunks(struct base_bytes key, size_t value_bytes) __asm__("__wrap_bak__ends_chunk");
bool small_chunks(struct base_bytes key, size_t value_bytes)
{
    return base_hash(key.data, key.len, cell.seed) % CHUNK_ROWS == 0;
}

/* ---- the command ---- */

static void tell(void *self, const struct bak_progress *progress)
{
    world.rows_told = progress->rows;
}

static CH_WAITS struct base_status command_run(struct ch_env *env, const struct bak_cell *cluster)
{
    struct bak_store *store;
    struct base_status status;

    if (world.story == CLONE)
        return bak_clone(env, cluster, &world.options);
    BASE_TRY(bak_store_open(env, TARGET, NULL, &store));
    status = world.name
                 ? bak_restore(store, cluster, world.name, &world.options)
                 : bak_create(store, cluster, &world.options.options, &cell.arena, &world.name);
    bak_store_close(store);
    return status;
}

static int command_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = ch_naming_new(env, cell_masters(0));
    struct bak_cell cluster;

    if (cell.options.zones) {
        cell_zones_write(env);
        ch_naming_set_zones(naming, cell_name(0), "/zones");
    }
    bak_cell_open(&cluster, env, naming, cell_name(0));
    base_status_free(&world.status);
    world.status = command_run(env, &cluster);
    bak_cell_close(&cluster);
    ch_naming_free(naming);
    return 0;
}

/* Kills the command a little after it has reported so many rows. Returns whether it was killed. */
static CH_WAITS bool run_command(uint64_t rows_max)
{
    world.rows_told = 0;
    ch_sim_start(world.node, command_main, NULL);
    while (ch_sim_running(world.node) && world.rows_told < rows_max)
        cell_rest(CH_MS, 20 * CH_MS);
    cell_rest(0, 20 * CH_MS);
    bool kills = ch_sim_running(world.node);

    if (kills)
        ch_sim_kill(world.node);
    if (kills && world.rows_told)
        ch_sim_probe(cell_env(), "restore killed after some rows");
    return kills;
}

/* Whether the destination has the mark of an unfinished restore. It has none before the restore has
 * begun, nor after its last commit. */
static CH_WAITS bool is_marked(void)
{
    for (;; cell_rest(CH_S, CH_S)) {
        ch_time deadline = ch_in(cell_env(), 20 * CH_S);
        struct tab_marking marking = { cell_env(), world.api.naming[0], cell_name(0), deadline,
                                       &cell.arena };
        struct qry_database database = { cell_env(), world.txn, world.expected.database, deadline,
                                         &cell.arena };
        struct qry_state state = { 0 };
        struct tab_mark mark = { .text = "" };
        enum base_code code = base_status_drop(
            world.story == TABLE
                ? tab_mark_read(marking, base_bytes_str(world.expected.table), &mark)
                : qry_database_ask(database, QRY_DO_DESCRIBE, 0, &state));

        if (code == BASE_OK || code == BASE_NOT_FOUND)
            return state.phase == QRY_FILLING || (mark.table && *mark.text);
    }
}

/* Repeats the command as an operator would. Without the mark, a destination that has shown rows
 * must be complete. */
static CH_WAITS void restore(void)
{
    for (int tries = 0;; tries++) {
        uint64_t rows_max =
            tries < KILLS && cell_below(4) ? cell_below(world.expected.backup.count) : UINT64_MAX;

        if (!run_command(rows_max) && !base_failed(world.status))
            return;
        MUST(tries < TRIES_MAX, "the restore keeps failing: %s", base_status_text(&world.status));
        MUST(world.status.code != BASE_DATA_LOSS, "%s", base_status_text(&world.status));
        cell_rest(0, 3 * CH_S);
        if (world.story == REPLACEMENT)
            continue;
        bool has_begun = world.options.resume || world.rows_told || world.expected.seen;

        world.options.resume = is_marked();
        if (has_begun && !world.options.resume)
            return;
    }
}

/* ---- beside the command ---- */

static void reader_main(void *arg)
{
    CH_FIBER_ENTRY();
    while (!world.is_over) {
        read_and_check(&world.api, world.txn, &world.expected);
        cell_rest(0, (world.story == TABLE || world.story == REPLACEMENT ? 1000 : 50) * CH_MS);
    }
    world.running--;
}

static void faults_main(void *arg)
{
    CH_FIBER_ENTRY();
    /* A zone has only one machine here, and a replacement begins only while all zones answer. */
    bool loses_machine = cell.seed % 3 == 0 && !cell.options.zones;

    if (loses_machine) {
        cell_rest(0, CH_S);
        cell_machine_off(cell_below(CELL_MACHINES));
        ch_sim_probe(cell_env(), "restore lost a machine for good");
    }
    while (!world.is_over && cell.seed % 3 < 2 && !loses_machine)
        cell_faults(FAULT_MOVE | FAULT_KILL | FAULT_POWER, 2 * CH_S, 3 * CH_S);
    world.running--;
}

static void run_beside(ch_fiber_fn *main)
{
    world.running++;
    OK(ch_gate_spawn(&cell.gate, "beside the restore", main, NULL));
}

/* ---- the story ---- */

static CH_WAITS void table_write(const char *table)
{
    OK(tab_ensure_table(world.api.bigtable, INSTANCE, strrchr(table, '/') + 1,
                        &(struct tab_family_def){ "f" }, 1, ch_in(cell_env(), 60 * CH_S)));
    const tab_table_schema without_aggregates = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
    struct tab_writer writer = { cell_env(), world.api.bigtable, ch_data_str(table),
                                 &without_aggregates };

    for (uint64_t i = 0; i < (world.is_long ? LONG_TABLE_ROWS : TABLE_ROWS); i++) {
        const char *text = cell_text(&cell.arena, i, 20 + cell_below(300));
        struct tab_cell one = { BASE_BYTES_LIT("f"), BASE_BYTES_EMPTY, base_bytes_str(text), 1000 };
        struct tab_row row = { base_bytes_str(TEXT("r%05" PRIu64, i)), &one, 1 };

        OK(tab_writer_add_row(&writer, &row, false));
    }
    OK(tab_writer_flush(&writer));
}

static CH_WAITS void table_prepare(void)
{
    world.options.options.table = INSTANCE "/tables/source";
    world.options.as = world.expected.table = INSTANCE "/tables/restored";
    table_write(world.options.options.table);
    world.expected.backup = rows_of_table(&world.api, world.options.options.table);
}

static CH_WAITS void database_prepare(void)
{
    /* Another database's rows may lie before the destination's, or behind them. */
    world.expected.moves = world.story == UNDER_ANOTHER_NAME || world.story == CLONE;
    world.project = !world.expected.moves ? "p" : cell_below(2) ? "a" : "q";
    world.expected.database = TEXT("%s/", world.project);
    world.options.options.database = SOURCE;
    world.options.as =
        world.expected.moves ? TEXT("projects/%s/databases/(default)", world.project) : NULL;
    world.options.replace = world.story == REPLACEMENT;
    writers_start(&world.api, true);
    writers_pause(true);
    world.at = (uint64_t)writers_newest_us();
    world.options.options.at = world.story == CLONE ? world.at : 0;
    world.expected.backup = rows_of_database(world.txn, "p/", world.at);
}

static CH_WAITS void source_change(void)
{
    static struct rows replaced;

    if (world.expected.moves) {
        writers_pause(false);
    } else if (world.story == REPLACEMENT) {
        writers_set_density(60);
        replaced = rows_of_database(world.txn, "p/", 0);
        world.expected.replaced = &replaced;
    } else if (world.story == AFTER_A_DELETION) {
        world.api.database = "(default)";
        MUST(ds_delete_database(&world.api, &cell.arena) == DS_DONE, "%s", world.api.said);
        world.api.database = "";
    }
}

static CH_WAITS void queries_check(void)
{
    struct model_checker *w = BASE_NEW(&cell.arena, struct model_checker);
    struct bed bed = { .env = cell_env(), .client = world.api.servers[0] };

    w->t = &bed;
    w->ad_hoc = w->retries = true;
    w->model.random = cell_below(UINT32_MAX);
    snprintf(w->project, sizeof(w->project), "%s", world.project);
    writers_model_at(&w->model, (int64_t)world.at);
    for (int i = 0; i < QUERIES; i++) {
        model_make_query(&w->model, &w->query);
        model_check_results(w);
        model_check_lookup(w);
        model_make_join(&w->model, &w->query);
        model_check_count(w);
    }
    base_arena_free(&bed.arena);
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    cell_up();
    ds_open(&world.api, cell_env(), 0);
    world.txn =
        txn_client_new(cell_env(), &(struct txn_client_options){ world.api.naming[0],
                                                                 TEXT("/%s/txserver", cell_name(0)),
                                                                 .generations = true });
    world.node = ch_sim_node(cell.sim, "command", "10.9.9.9");
    world.options.options.tell = tell;
    (world.story == TABLE ? table_prepare : database_prepare)();
    if (world.story != CLONE)
        MUST(!run_command(UINT64_MAX) && world.name, "no backup: %s",
             base_status_text(&world.status));
    source_change();

    for (int i = 0; i < READERS; i++)
        run_beside(reader_main);
    run_beside(faults_main);
    restore();
    world.expected.is_complete = true;
    check_whole(&world.api, world.txn, &world.expected);
    world.is_over = true;
    while (world.running > 0)
        cell_rest(50 * CH_MS, 50 * CH_MS);

    if (world.story != TABLE) {
        writers_pause(true);
        queries_check();
    }
    cell_rest(10 * CH_S, 80 * CH_S);
    check_whole(&world.api, world.txn, &world.expected);
    if (world.story != TABLE)
        writers_stop();
    base_status_free(&world.status);
    txn_client_free(world.txn);
    ds_close(&world.api);
    cell_down();
}

static void run_seed(uint64_t seed)
{
    bool is_long = seed % STORIES == TABLE && seed % 2;
    const char *split = seed % 4 < 2 ? "--tablet-split-bytes=256KiB" : "--tablet-split-bytes=32KiB";
    const char *const limits[] = { "--retention=3600s", "--behind-bytes=256MiB",
                                   seed % 4 ? "--memtable-bytes=8KiB" : "--memtable-bytes=32KiB",
                                   is_long ? "--tablet-split-bytes=2MiB" : split, NULL };
    struct cell_options options = { .thresholds = true,
                                    .patient = true,
                                    .no_statistics = true,
                                    .followers = seed % 4 == 3,
                                    .zones = seed % 11 == 0,
                                    .limits = limits };

    memset(&world, 0, sizeof(world));
    world.story = (enum story)(seed % STORIES);
    world.is_long = is_long;
    cell_watch();
    cell_begin(seed, &options);
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, a_restore_equals_its_backup, .timeout = 30000)
{
    uint64_t count = seeds_count(SEEDS);

    cr_assert_eq(swarm_run(seeds_first(30000), count, run_seed), 0u);
    cr_assert(count < SEEDS ||
              swarm_missed(shortcuts, sizeof(shortcuts) / sizeof(*shortcuts)) == 0);
}
