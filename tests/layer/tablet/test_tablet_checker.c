/* The checker of tables names the rows that cannot be read, and reads all others. */
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "placing/story.h"
#include "tablet/checker.h"

enum { STORED = 400 };
static struct {
    uint64_t tables, rows, ranges;
    const char *start, *end;
} seen;
static const char *damaged_table = CELL_TABLE, *advice = "";

static void on_row(void *self, struct base_bytes table, struct base_bytes key)
{
    seen.rows++;
}

static void on_unreadable(void *self, struct base_bytes table, struct base_bytes start,
                          struct base_bytes end, const char *reason)
{
    cr_assert(base_bytes_eq_str(table, damaged_table) && *reason && strstr(reason, advice));
    seen.start = seen.ranges++ ? seen.start : base_bytes_cstr(&arena, start);
    seen.end = base_bytes_cstr(&arena, end);
}

static CH_WAITS void check(const char *start, const char *end)
{
    struct tab_check all = { env,
                             cell_naming(cell),
                             "local",
                             "",
                             .start = base_bytes_str(start),
                             .end = base_bytes_str(end),
                             .row = on_row,
                             .unreadable = on_unreadable };
    memset(&seen, 0, sizeof(seen));
    OK(tab_check_tables(&all, &seen.tables));
    ch_naming_free(all.naming);
}

/* Returns the file of the second of four tablets. No server has read it yet. */
static CH_WAITS const Strata__Tablet__V1__SstableMeta *store(void)
{
    for (int row = 100; row < STORED; row += 100)
        OK(split_at(row));
    for (int row = 0; row < STORED; row++) {
        uint64_t value[250];
        for (size_t i = 0; i < 250; i++)
            value[i] = ch_random(env);
        OK(cell_set(client, key_of(row), "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 60 * CH_S)));
    }
    check("", "");
    cr_assert(seen.tables == 1 && seen.rows == STORED && seen.ranges == 0);
    check(key_of(50), key_of(250));
    cr_assert(seen.rows == 200 && seen.ranges == 0);
    OK(move_to(100, (server_of(tablets_of(CELL_TABLE)->tablets[1]) + 1) % SERVERS));
    return tablets_of(CELL_TABLE)->tablets[1]->files[0];
}

static CH_WAITS void damaged_block(void)
{
    const Strata__Tablet__V1__SstableMeta *file = store();
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)), file->length / 2);
    check("", "");
    cr_assert(seen.ranges == 1 && seen.rows > STORED - 30 && seen.rows < STORED, "%d",
              (int)seen.rows);
    cr_assert(strcmp(seen.start, key_of(135)) > 0 && strcmp(seen.end, key_of(165)) < 0, "%s %s",
              seen.start, seen.end);
}

Test(tablet_checker, a_damaged_block_is_named)
{
    story_run(damaged_block, 1, NULL, NULL);
}

static CH_WAITS void damaged_large_value(void)
{
    static uint64_t value[8000];
    for (int row = 0; row < 9; row++) {
        for (size_t i = 0; i < 8000; i++)
            value[i] = ch_random(env);
        OK(cell_set(client, key_of(row), "q", 1000, base_bytes(value, sizeof(value)),
                    cell_in(cell, 60 * CH_S)));
    }
    OK(move_to(0, (server_of(tablets_of(CELL_TABLE)->tablets[0]) + 1) % SERVERS));
    const Strata__Tablet__V1__SstableMeta *file = tablets_of(CELL_TABLE)->tablets[0]->files[0];
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)), file->length / 2);
    check("", "");
    cr_assert(seen.ranges == 1 && seen.rows == 8, "%d rows", (int)seen.rows);
}

Test(tablet_checker, a_damaged_large_value_is_named)
{
    story_run(damaged_large_value, 1, NULL, NULL);
}

static CH_WAITS void damaged_view(void)
{
    const struct ch_method *create =
        &google__bigtable__admin__v2__bigtable_instance_admin__service.methods
             [GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__CREATE_MATERIALIZED_VIEW];
    const struct ch_method *move = &strata__tablet__v1__tabletmaster__service
                                        .methods[STRATA__TABLET__V1__TABLETMASTER__MOVE_TABLET];
    damaged_table = CELL_INSTANCE "/materializedViews/v";
    advice = "delete the materialized view";
    store();
    OK(ask_master(create,
                  request_of(create, "{'parent':'" CELL_INSTANCE
                                     "','materializedViewId':'v','materializedView':{'query':'"
                                     "SELECT _key AS k, f FROM t ORDER BY k'}}"),
                  NULL));
    check("", ""); /* during the fill */
    cr_assert(seen.tables == 1 && seen.rows == STORED && seen.ranges == 0);
    pass_time(30 * CH_S);
    OK(ask_master(
        move, request_of(move, base_arena_printf(&arena, "{'table':'%s'}", damaged_table)), NULL));
    const Strata__Tablet__V1__SstableMeta *file = tablets_of(damaged_table)->tablets[0]->files[0];
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)), file->length / 2);
    check("", "");
    cr_assert(seen.tables == 1 && seen.rows == STORED && seen.ranges == 1);
}

Test(tablet_checker, a_materialized_view_is_read_but_not_counted)
{
    story_run(damaged_view, 1, NULL, NULL);
}

static CH_WAITS void unserved_tablet(void)
{
    const Strata__Tablet__V1__SstableMeta *file = store();
    blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(file->path)), file->length - 1);
    ch_sim_kill(cell->servers[server_of(tablets_of(CELL_TABLE)->tablets[1])].node);
    pass_time(60 * CH_S);
    check("", "");
    cr_assert(seen.ranges == 1 && seen.rows == 300);
    cr_assert(strcmp(seen.start, key_of(100)) == 0 && strcmp(seen.end, key_of(200)) == 0);
}

Test(tablet_checker, a_tablet_that_does_not_load_hides_no_other)
{
    story_run(unserved_tablet, 1, NULL, NULL);
}
