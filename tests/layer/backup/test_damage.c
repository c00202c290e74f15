/* test_damage.c: a backup of damaged data has every row that a client can read, and says what is
 * damaged, so that no restore takes it for sound. Real tabletservers hold the data. */
#include "backup/backup.h"
#include "placing/story.h"
#include "server/server.h"
#include "tablet/damage.h"
#include "txlayer/generations.h"
#include "txlayer/layout.h"

#define DATA_TABLE TAB_OWN_INSTANCE "/tables/" TXN_DATA_TABLE_ID
#define TX_ADDRESS "10.0.9.1:7100"

enum { STORED = 150, VALUE_WORDS = 250, DATABASES = 3, PARTS = DATABASES + 1 };

/* The second database is in a later generation, and the third is sharded. */
static const char *const parts[PARTS] = { "projects/p/databases/a", "projects/p/databases/b",
                                          "projects/p/databases/c", CELL_TABLE };
static struct bak_cell source;
static struct bak_store *store;
static struct ch_sim_node *txserver;

static ch_time soon(void)
{
    return ch_in(env, 60 * CH_S);
}

static int txserver_main(struct ch_env *node, void *arg)
{
    CH_FIBER_ENTRY();
    char *argv[] = { "txserver",          "--listen",
                     TX_ADDRESS,          "--names=10.0.0.2:7000",
                     "--task=txserver/0", "--data-dir=/data",
                     "--cell=local",      "--cache-bytes=3KiB" };
    return ch_service_main(
        node, &(struct ch_service_args){ .def = &txn__service, .argc = 8, .argv = argv });
}

/* NULL: the part is a table. */
static const char *database_of(const char *part)
{
    return bak_database(&arena, base_bytes_str(part));
}

static struct txn_key key_at(int row)
{
    return (struct txn_key){ base_bytes_str(key_of(row)), base_bytes_str(key_of(row)) };
}

static CH_WAITS void fill(const char *part)
{
    for (int row = 0; row < STORED; row++) {
        uint64_t words[VALUE_WORDS], at;
        for (size_t i = 0; i < VALUE_WORDS; i++)
            words[i] = ch_random(env);
        struct txn_write write = { .key = key_at(row), .value = base_bytes(words, sizeof(words)) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(words, 16) };
        OK(database_of(part) ? txn_commit(source.txn, database_of(part), &commit, soon(), &at)
                             : cell_set(client, key_of(row), "q", 1000, write.value, soon()));
    }
}

/* Asks for each row by its key. */
static CH_WAITS uint64_t readable_rows(const char *part)
{
    uint64_t count = 0;
    for (int row = 0; row < STORED; row++) {
        struct txn_key key = key_at(row);
        struct txn_value value = { 0 };
        struct tab_row *found = NULL;
        struct base_status status =
            database_of(part)
                ? txn_get(source.txn, database_of(part), 0, &key, 1, soon(), &arena, &value, NULL)
                : cell_read_row(client, key_of(row), soon(), &arena, &found);
        count += !base_failed(status) && (database_of(part) ? value.found : found != NULL);
        OK(base_status_unless(status, BASE_DATA_LOSS));
    }
    return count;
}

static CH_WAITS const char *back_up(struct bak_options options, bak_manifest **manifest)
{
    const char *name;
    OK(bak_create(store, &source, &options, &arena, &name));
    OK(bak_verify(store, name, &options));
    OK(bak_manifest_read(store, name, &arena, manifest));
    cr_assert_eq(bak_is_partial(name), bak_is_damaged(*manifest, NULL));
    return name;
}

static uint64_t rows_in(const bak_manifest *manifest, const char *part)
{
    for (size_t i = 0; i < manifest->n_parts; i++)
        if (base_bytes_eq_str(ch_bytes_of(manifest->parts[i]->name), part))
            return manifest->parts[i]->rows;
    return 0;
}

/* Returns a sound backup. */
static CH_WAITS const char *begin(void)
{
    bak_manifest *manifest;
    txserver = ch_sim_node(cell->sim, "txserver", "10.0.9.1");
    names_double_publish(cell->names, "/local/txserver/0", TX_ADDRESS, true);
    ch_sim_start(txserver, txserver_main, NULL);
    bak_cell_open(&source, env, cell_naming(cell), "local");
    OK(bak_store_open(env, "/vault", NULL, &store));
    OK(txn_replace(source.txn, "p/b", &(struct txn_replacement){ 0 }, &(struct txn_commit){ 0 },
                   soon()));
    for (uint32_t shard = 1; shard <= 2; shard++)
        OK(txn_move(source.txn, "p/c", key_at(50 * (int)shard).group, BASE_BYTES_EMPTY, shard,
                    soon()));
    for (size_t i = 0; i < PARTS; i++)
        fill(parts[i]);
    return back_up((struct bak_options){ 0 }, &manifest);
}

static CH_WAITS void end(void)
{
    bak_store_close(store);
    bak_cell_close(&source);
    ch_naming_free(source.naming);
    ch_sim_stop_begin(txserver);
    pass_time(20 * CH_S);
}

/* Flushes the memtables, and empties the caches. */
static CH_WAITS void restart_tabletserver(void)
{
    ch_sim_stop_begin(cell->servers[0].node);
    while (ch_sim_running(cell->servers[0].node))
        pass_time(CH_S);
    cell_start(&cell->servers[0]);
    pass_time(10 * CH_S);
}

static CH_WAITS void corrupt(const char *table, uint64_t percent)
{
    const Strata__Tablet__V1__TabletMeta *tablet = tablets_of(table)->tablets[0];
    const Strata__Tablet__V1__SstableMeta *file = tablet->files[0];
    for (size_t i = 1; i < tablet->n_files; i++)
        file = tablet->files[i]->length > file->length ? tablet->files[i] : file;
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)),
                      file->length * percent / 100);
}

static CH_WAITS void corrupt_blocks(void)
{
    /* The first block of the data table also keeps the shards from listing their databases. */
    static const uint64_t percents[] = { 50, 80, 20, 0, 42, 58, 98 };
    const char *sound = begin();
    restart_tabletserver();
    for (size_t round = 0; round < sizeof(percents) / sizeof(percents[0]); round++) {
        bak_manifest *manifest;
        corrupt(CELL_TABLE, percents[round]);
        corrupt(DATA_TABLE, percents[round]);
        restart_tabletserver();
        const char *name = back_up((struct bak_options){ 0 }, &manifest);
        for (size_t i = 0; i < PARTS; i++) {
            uint64_t readable = readable_rows(parts[i]), held = rows_in(manifest, parts[i]);
            const char *chosen = name;
            cr_assert(held == readable && held > STORED / 2, "round %zu, %s: %d of %d rows", round,
                      parts[i], (int)held, (int)readable);
            cr_assert(round < 2 || held < STORED);
            cr_assert_eq(bak_is_damaged(manifest, parts[i]), held < STORED);
            OK(bak_prefer_sound(store, parts[i], &arena, &chosen));
            cr_assert_eq(strcmp(chosen, name) == 0, held == STORED);
            cr_assert(database_of(parts[i]) || strcmp(chosen, sound) == 0);
        }
    }
    end();
}

Test(backup_damage, the_rows_around_and_between_corrupt_blocks_are_kept)
{
    story_run_on(1, corrupt_blocks, 1, NULL, NULL);
}

/* `damaged` has a bit for each part that the range touches. */
static CH_WAITS void expect_recorded(const char *table, struct txn_range rows, unsigned damaged)
{
    struct tab_damage damage = { NULL, table, rows.start, rows.end, "a log is lost" }, *list;
    const struct ch_gauge *gauge =
        ch_gauge(cell->masters[0].env, "strata_tabletmaster_damaged_ranges", "", "");
    bak_manifest *whole, *one;
    size_t count;
    OK(tab_damage_record(source.naming, "local", &damage, soon()));
    cr_assert(bak_is_partial(back_up((struct bak_options){ 0 }, &whole)));
    for (size_t i = 0; i < PARTS; i++) {
        back_up(i < DATABASES ? (struct bak_options){ .database = parts[i] }
                              : (struct bak_options){ .table = parts[i] },
                &one);
        cr_assert_eq(one->n_left_out, damaged >> i & 1);
        cr_assert_eq(bak_is_damaged(whole, parts[i]), damaged >> i & 1);
        cr_assert_eq(rows_in(whole, parts[i]), STORED);
    }
    cr_assert_eq(gauge->value, 1);
    OK(tab_damage_list(source.naming, "local", soon(), &arena, &list, &count));
    OK(tab_damage_accept(source.naming, "local", list, count, soon()));
    cr_assert(!bak_is_partial(back_up((struct bak_options){ 0 }, &whole)));
    cr_assert_eq(gauge->value, 0);
}

static CH_WAITS void recorded_ranges(void)
{
    begin();
    expect_recorded(CELL_TABLE, (struct txn_range){ key_at(7).key, key_at(9).key }, 8);
    expect_recorded(DATA_TABLE, txn_rows_of_database(&arena, "p/a"), 1);
    expect_recorded(DATA_TABLE, (struct txn_range){ BASE_BYTES_LIT("p/b\0\1") }, 2 | 4);
    expect_recorded(DATA_TABLE, txn_rows_of_database(&arena, "p/lost"), 0);
    expect_recorded(TAB_DAMAGE_METADATA, (struct txn_range){ 0 }, 0);
    end();
}

Test(backup_damage, a_recorded_range_makes_backups_partial_until_it_is_accepted)
{
    story_run_on(1, recorded_ranges, 1, NULL, NULL);
}
