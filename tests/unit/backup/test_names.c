/* test_names.c: no name from a command line or from a forged target reaches other files, or the
 * cell's own tables. */
#include "chassis/sim.h"
#include "ok.h"
#include "store/store.h"

#define LIT BASE_BYTES_LIT

static void simulate(ch_fiber_fn *fn)
{
    struct ch_sim *sim = ch_sim_new(1);
    ch_sim_do(sim, fn, ch_sim_tester_env(sim), 600 * CH_S);
    ch_sim_free(sim);
}

static CH_WAITS void forge(struct bak_store *store, const char *backup, struct base_bytes name,
                           bool table)
{
    Google__Bigtable__Admin__V2__Table schema = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    bak_part part = STRATA__BACKUP__V1__PART__INIT, *parts = &part;
    part.name = ch_data_of(name);
    part.table = table ? &schema : NULL;
    manifest.parts = &parts;
    manifest.n_parts = 1;
    OK(bak__manifest_write(store, backup, &manifest));
}

static void forged(void *env)
{
    CH_FIBER_ENTRY();
    const struct base_bytes names[] = {
        LIT(""),
        LIT("builds"),
        LIT("../../credentials/authority.key"),
        LIT("projects//databases/d"),
        LIT("projects/p/databases/"),
        LIT("projects/p/../q/databases/d"),
        LIT("projects/p/databases/d/../e"),
        LIT("projects/p/databases/d\0e"),
        LIT("projects/p/instances/i/tables/../../../strata/tables/txdata"),
        LIT(TAB_OWN_INSTANCE "/tables/txdata"),
        LIT(TAB_OWN_INSTANCE "\0/tables/txdata"),
    };
    struct bak_restore restore = { .resume = true }; /* which would write over what is there */
    struct bak_cell no_cell = { 0 };
    struct bak_store *store;
    OK(bak_store_open(env, "/t", NULL, &store));
    for (size_t i = 0; i < 2 * (sizeof(names) / sizeof(names[0])); i++) {
        forge(store, "forged", names[i / 2], i % 2);
        FAILS(BASE_INVALID_ARGUMENT, bak_verify(store, "forged", &restore.options));
        FAILS(BASE_INVALID_ARGUMENT, bak_restore(store, &no_cell, "forged", &restore));
    }
    bak_store_close(store);
}

Test(backup_names, a_forged_manifest_is_refused_before_the_cell_is_called)
{
    simulate(forged);
}

static void paths(void *env)
{
    CH_FIBER_ENTRY();
    static const char *const tricks[] = { "",     ".",   "..", "../key", "a/../../key",
                                          "/key", "a?b", "%2e" },
                             *const others[] = { "key", "chunks/ab/authority.key",
                                                 "unfinished/cell.json", "leases/backup.key" };
    struct base_arena arena = { 0 };
    struct bak_store *store;
    bak_manifest *manifest;
    bool kept, there;
    FAILS(BASE_INVALID_ARGUMENT, bak_store_open(env, "s3://vault/../other", NULL, &store));
    FAILS(BASE_INVALID_ARGUMENT, bak_store_open(env, "gs://vault/one", NULL, &store));
    OK(bak_store_open(env, "/t", NULL, &store));
    for (size_t i = 0; i < 4; i++)
        OK(bak__put(store, others[i], LIT("precious")));
    for (size_t i = 0; i < sizeof(tricks) / sizeof(tricks[0]); i++) {
        FAILS(BASE_INVALID_ARGUMENT, bak_manifest_read(store, tricks[i], &arena, &manifest));
        FAILS(BASE_INVALID_ARGUMENT, bak_delete(store, tricks[i], &kept));
    }
    OK(bak__put(store, "backups/b", LIT("../../key")));
    FAILS(BASE_DATA_LOSS, bak_manifest_read(store, "b", &arena, &manifest));
    OK(bak_delete(store, "b", &kept));
    for (size_t i = 0; i < 4; i++) {
        OK(bak__has(store, others[i], &there));
        cr_assert(there, "%s was deleted", others[i]);
    }
    bak_store_close(store);
    base_arena_free(&arena);
}

Test(backup_names, other_files_are_neither_read_nor_deleted)
{
    /* A link in place of a folder shows other files in it. */
    simulate(paths);
}

Test(backup_names, an_id_may_be_a_word_of_the_name)
{
    /* Else such a database would be missing from every backup. */
    struct base_arena arena = { 0 };
    cr_assert_str_eq(bak_database(&arena, LIT("projects/databases/databases/d")), "databases/d");
    cr_assert_str_eq(bak_database(&arena, LIT("projects/a.b:c/databases/(default)")), "a.b:c/");
    OK(bak_part_check(LIT("projects/p/instances/tables/tables/t"), true));
    base_arena_free(&arena);
}
