/* What a tabletserver does by itself with tablets that nobody writes to, on the simulated world
 * (upkeep.c, compaction.c). */
#include <stdio.h>
#include <stdlib.h>

#include "cell.h"
#include "expect.h"

struct task {
    struct cell *cell;
    struct tab_client *client;
};

struct totals {
    size_t tablets;
    uint64_t file_bytes, largest;
};

/* Of users' tablets. */
static CH_WAITS struct totals report(struct cell *cell)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__ReportRequest request = STRATA__TABLET__V1__REPORT_REQUEST__INIT;
    Strata__Tablet__V1__ReportReply *reply;
    struct totals totals = { 0 };
    OK(cell_call(cell, 0, SERVER(REPORT), &request, cell_in(cell, 20 * CH_S), &arena,
                 (void **)&reply));
    for (size_t i = 0; i < reply->n_tablets; i++) {
        const Strata__Tablet__V1__TabletReport *one = reply->tablets[i];
        if (one->table == 0) /* METADATA */
            continue;
        totals.tablets++;
        totals.file_bytes += one->file_bytes;
        if (one->file_bytes > totals.largest)
            totals.largest = one->file_bytes;
    }
    base_arena_free(&arena);
    return totals;
}

static CH_WAITS void set(struct task *task, const char *key, size_t bytes)
{
    uint8_t *value = malloc(bytes);
    for (size_t i = 0; i < bytes; i++)
        value[i] =
            (uint8_t)ch_random(ch_sim_tester_env(task->cell->sim)); /* not to be compressed */
    OK(cell_set(task->client, key, "q",
                ch_wall_us(ch_sim_tester_env(task->cell->sim)) / 1000 * 1000,
                base_bytes(value, bytes), cell_in(task->cell, 20 * CH_S)));
    free(value);
}

static void run(const char *const *flags, ch_fiber_fn *fn)
{
    struct cell *cell = cell_new(7, 1, 1, flags);
    struct task task = { .cell = cell };
    ch_sim_do(cell->sim, fn, &task, cell_in(cell, 6 * 3600 * CH_S));
    cell_free(cell);
}

/* ---- expired data ---- */

/* Cells of family f live for an hour. */
static CH_WAITS void live_an_hour(struct cell *cell)
{
    struct base_arena arena = { 0 };
    void *reply;
    Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__INIT;
    Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest__Modification
        change = GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__INIT,
        *changes = &change;
    Google__Bigtable__Admin__V2__ColumnFamily family =
        GOOGLE__BIGTABLE__ADMIN__V2__COLUMN_FAMILY__INIT;
    Google__Bigtable__Admin__V2__GcRule rule = GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__INIT;
    Google__Protobuf__Duration hour = GOOGLE__PROTOBUF__DURATION__INIT;
    hour.seconds = 3600;
    rule.rule_case = GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_AGE;
    rule.max_age = &hour;
    family.gc_rule = &rule;
    request.name = ch_data_str(CELL_TABLE);
    request.n_modifications = 1;
    request.modifications = &changes;
    change.id = ch_data_str("f");
    change.mod_case =
        GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__MOD_UPDATE;
    change.update = &family;
    OK(cell_call(cell, 0, ADMIN(MODIFY_COLUMN_FAMILIES), &request, cell_in(cell, 20 * CH_S), &arena,
                 &reply));
    base_arena_free(&arena);
}

static void expire(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct ch_env *env = ch_sim_tester_env(task->cell->sim);
    task->client = cell_client_of(task->cell, 0);
    OK(cell_make_table(task->client, env, 1));
    live_an_hour(task->cell);
    for (int i = 0; i < 100; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        set(task, key, 1000);
    }
    (void)ch_sleep_until(env, ch_in(env, 60 * CH_S));
    cr_assert_gt(report(task->cell).file_bytes, 50000);
    (void)ch_sleep_until(env, ch_in(env, 2 * 3600 * CH_S));
    cr_assert_eq(report(task->cell).file_bytes, 0, "%llu bytes of expired cells are kept",
                 (unsigned long long)report(task->cell).file_bytes);
    tab_client_free(task->client);
}

/* Expired cells leave the disk although nobody writes to their tablet any more. */
Test(tablet_upkeep, what_has_expired_goes)
{
    static const char *const small[] = { "--memtable-bytes=16KiB", NULL };
    run(small, expire);
}

/* ---- one large row ---- */

static void grow(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct ch_env *env = ch_sim_tester_env(task->cell->sim);
    task->client = cell_client_of(task->cell, 0);
    OK(cell_make_table(task->client, env, 1));
    set(task, "a", 300000);
    for (int i = 0; i < 600; i++) {
        char key[16];
        snprintf(key, sizeof(key), "row%03d", i);
        set(task, key, 1000);
    }
    (void)ch_sleep_until(env, ch_in(env, 300 * CH_S));
    struct totals totals = report(task->cell);
    cr_assert_geq(totals.tablets, 5, "%zu tablets hold %llu bytes", totals.tablets,
                  (unsigned long long)totals.file_bytes);
    cr_assert_lt(totals.largest, 350000);
    tab_client_free(task->client);
}

/* A tablet of one row larger than a tablet should be cannot be split; the others still are. */
Test(tablet_upkeep, one_large_row_stops_no_splits)
{
    static const char *const small[] = { "--memtable-bytes=16KiB", "--tablet-split-bytes=200KiB",
                                         NULL };
    run(small, grow);
}
