/* A deleted table comes back whole until its time is over, and leaves no file behind. Damage and
 * full disks never hold up a deletion, but an outage does. */
#include "copies.h"
#include "metadata/metadata.h"

#define NAMED "{'name':'" CELL_TABLE "'}"

typedef Google__Bigtable__Admin__V2__Table table_t;

static CH_WAITS void fill_table(void)
{
    write_rows(0, 40);
    OK(split_at(20));
    write_rows(10, 30);
}

static CH_WAITS void undelete(void)
{
    await_operation(ASK(ADMIN(UNDELETE_TABLE), NAMED));
    check_rows();
    table_t *table = ASK(ADMIN(GET_TABLE), NAMED);
    cr_assert(table->deletion_protection && !table->restore_info);
    cr_assert_eq(table->column_families[0]->value->gc_rule->max_num_versions, 1);
    ASK(ADMIN(UPDATE_TABLE), "{'table':" NAMED ",'updateMask':'deletionProtection'}");
}

static CH_WAITS void expect_gone(void)
{
    await_no_garbage();
    cr_assert_eq(code_of(ADMIN(UNDELETE_TABLE), NAMED), BASE_NOT_FOUND);
}

static CH_WAITS void back_story(void)
{
    fill_table();
    cr_assert_eq(code_of(ADMIN(UNDELETE_TABLE), NAMED), BASE_ALREADY_EXISTS);
    delete_table("t");
    cr_assert_eq(code_of(ADMIN(GET_TABLE), NAMED), BASE_NOT_FOUND);
    jump_clocks(7 * TAB_DAY_US - TAB_HOUR_US);
    ch_sim_crash(cell->masters[0].node);
    pass_time(90 * CH_S);
    revive();
    pass_time(30 * CH_S);
    undelete();
    await_no_garbage();
    write_rows(30, 50);
    delete_table("t");
    undelete();
    delete_table("t");
    jump_clocks(7 * TAB_DAY_US);
    expect_gone();
}

Test(undelete, a_table_comes_back_until_its_time_is_over)
{
    story_run(back_story, 1, NULL, NULL);
}

static const char *point;

static CH_WAITS void crash_story(void)
{
    fill_table();
    OK(ch_fault_set(cell->masters[0].env, point, "crash"));
    delete_table("t");
    undelete();
    await_no_garbage();
    cr_assert(ch_sim_probe_count(cell->sim, point) > 0, "%s was not reached", point);
}

Test(undelete, a_crash_at_any_step_loses_and_leaves_nothing)
{
    static const char *const points[] = { "backup_link", "deleted_table_kept", "backup_restore" };
    for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
        point = points[i];
        story_run(crash_story, i, NULL, NULL);
    }
}

static CH_WAITS void make_table(void)
{
    OK(cell_make_table(client, env, 1));
    write_rows(0, 10);
}

static CH_WAITS Strata__Tablet__V1__ListDeletedTablesReply *copies(void)
{
    return ASK(MASTER(LIST_DELETED_TABLES), "{}");
}

static void refuse(const char *call, const char *below, bool lost)
{
    blk_double_faults(
        &(struct blk_double_faults){ .refused = call, .refused_below = below, .lost = lost });
}

/* Moves the first tablet to a server that has no tablet of METADATA, and writes to its log. */
static CH_WAITS int isolate_tablet(void)
{
    int server = 0;
    for (; server < SERVERS - 1; server++) {
        Strata__Tablet__V1__ReportReply *report = ask_server(server, SERVER(REPORT), "{}");
        if (report->n_tablets == 0 || report->tablets[0]->table != TAB_TABLE_METADATA)
            break;
    }
    OK(move_to(0, server));
    write_rows(0, 10);
    return server;
}

static const struct obstacle {
    const char *call, *below;
    bool crash;
} * obstacle, obstacles[] = {
    { "link", "/tablet/backup/" },
    { "open", "/tablet/sst/" },        /* no flush */
    { "open", "/tablet/redo/", true }, /* no sorted log */
    { "open", "/tablet/log/", true },
};

static CH_WAITS void obstruct(bool lost)
{
    int server = isolate_tablet();
    refuse(obstacle->call, obstacle->below, lost);
    if (obstacle->crash) {
        ch_sim_crash(cell->servers[server].node);
        pass_time(20 * CH_S);
    }
}

static CH_WAITS enum base_code try_delete(void)
{
    return base_status_drop(
        ask_master(ADMIN(DELETE_TABLE), request_of(ADMIN(DELETE_TABLE), NAMED), NULL));
}

static CH_WAITS void obstacle_story(void)
{
    fill_table();
    obstruct(false);
    cr_assert_eq(try_delete(), BASE_UNAVAILABLE, "%s", obstacle->below);
    refuse(NULL, NULL, false);
    revive();
    write_rows(0, 30);
    check_rows();
    await_no_garbage();
    obstruct(true);
    cr_assert_eq(try_delete(), BASE_OK, "%s", obstacle->below);
    refuse(NULL, NULL, false);
    revive();
    pass_time(20 * CH_S);
    expect_gone();
}

Test(undelete, an_outage_fails_a_deletion_and_damage_does_not)
{
    for (size_t i = 0; i < sizeof(obstacles) / sizeof(obstacles[0]); i++) {
        obstacle = &obstacles[i];
        story_run(obstacle_story, i, NULL, NULL);
    }
}

static void set_load_fault(const char *action)
{
    for (size_t i = 0; i < SERVERS; i++)
        if (ch_sim_running(cell->servers[i].node))
            OK(ch_fault_set(cell->servers[i].env, "tablet_load", action));
}

static CH_WAITS void unloadable_story(void)
{
    fill_table();
    ch_sim_crash(cell->servers[isolate_tablet()].node);
    set_load_fault("fail");
    pass_time(20 * CH_S);
    cr_assert_eq(try_delete(), BASE_UNAVAILABLE);
    refuse("open", "/tablet/redo/", true);
    set_load_fault("off");
    cr_assert_eq(try_delete(), BASE_OK);
    cr_assert_eq(copies()->n_copies, 0);
}

/* Compactions fail, so the files pile up until the tablet takes no more writes. */
static CH_WAITS void unflushable_story(void)
{
    static const uint8_t value[4096];
    write_rows(0, 5);
    isolate_tablet();
    begin_backup("flush");
    await_backup("flush");
    Strata__Tablet__V1__TabletMeta *tablet = tablets_of(CELL_TABLE)->tablets[0];
    for (size_t i = 0; i < tablet->n_files; i++)
        blk_double_damage(base_bytes_cstr(&arena, ch_bytes_of(tablet->files[i]->path)), 10);
    for (int row = 0;
         !base_status_drop(cell_set(client, key_of(row), "q", 1000,
                                    base_bytes(value, sizeof(value)), ch_in(env, 5 * CH_S)));
         row++)
        cr_assert_lt(row, ROWS);
    cr_assert_eq(try_delete(), BASE_OK);
    cr_assert_eq(copies()->n_copies, 0);
}

Test(undelete, a_table_is_deleted_if_a_damaged_file_prevents_a_load_or_a_flush)
{
    story_run(unloadable_story, 1, NULL, NULL);
    story_run(unflushable_story, 1, FLAGS("--memtable-bytes=16KiB"), NULL);
}

static CH_WAITS void way_out_story(void)
{
    fill_table();
    delete_table("t");
    make_table();
    refuse("link", "/tablet/", false);
    cr_assert_eq(code_of(MASTER(DISCARD_TABLE), "{'table':'" CELL_TABLE "'}"), BASE_OK);
    cr_assert_eq(copies()->n_copies, 1, "the earlier table of that name stays");
    make_table();
    pass_time(5 * CH_S);
    cr_assert(blk_double_names("/tablet/backup/") > 0);
    blk_double_faults(&(struct blk_double_faults){ .full = "no space" });
    cr_assert_eq(try_delete(), BASE_OK);
    expect_gone();
}

Test(undelete, a_table_that_cannot_be_kept_is_discarded_and_full_disks_are_freed)
{
    story_run(way_out_story, 1, NULL, NULL);
}

static CH_WAITS enum base_code discard_history(const char *project)
{
    return code_of(MASTER(DISCARD_HISTORY),
                   base_arena_printf(&arena, "{'projectId':'%s'}", project));
}

static CH_WAITS void history_story(void)
{
    fill_table();
    delete_table("t");
    cr_assert_eq(discard_history(""), BASE_INVALID_ARGUMENT);
    cr_assert_eq(discard_history("p/instances/i"), BASE_INVALID_ARGUMENT);
    cr_assert_eq(discard_history("-"), BASE_OK);
    cr_assert_eq(discard_history("p2"), BASE_OK);
    cr_assert_eq(copies()->n_copies, 1);
    cr_assert_eq(discard_history("p"), BASE_OK);
    expect_gone();

    cr_assert_eq(code_of(ADMIN(CREATE_TABLE),
                         "{'parent':'" TAB_OWN_INSTANCE "','tableId':'own','table':{}}"),
                 BASE_OK);
    cr_assert_eq(code_of(ADMIN(DELETE_TABLE), "{'name':'" TAB_OWN_INSTANCE "/tables/own'}"),
                 BASE_OK);
    cr_assert_eq(discard_history("strata"), BASE_OK);
    cr_assert_eq(copies()->n_copies, 1, "the cluster's own tables belong to no project");
}

Test(undelete, discarding_a_projects_history_removes_its_copies_and_their_files)
{
    story_run(history_story, 1, NULL, NULL);
}

static CH_WAITS void reopen_story(void)
{
    fill_table();
    OK(ch_fault_set(cell->masters[0].env, "deleted_table_kept", point));
    cr_assert_neq(try_delete(), BASE_OK);
    revive();
    write_rows(0, 50);
    check_rows();
    cr_assert_eq(copies()->n_copies, 0);
    await_no_garbage();
}

Test(undelete, a_deletion_that_ends_before_its_commit_reopens_the_table)
{
    static const char *const actions[] = { "fail", "crash", "delay:70000" };
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        point = actions[i];
        story_run(reopen_story, i, NULL, NULL);
    }
}

/* Release 1.2.0 kept a copy under the table's name alone, and did not close the table for it. */
static CH_WAITS void make_copy_old(void)
{
    struct ch_naming *naming = cell_naming(cell);
    struct tab_metadata *metadata = tab_metadata_new(env, naming, "local");
    ch_time deadline = ch_in(env, 60 * CH_S);
    Strata__Tablet__V1__BackupMeta *copy;
    struct tab_meta_row *rows;
    struct base_buf key = { 0 };
    size_t count;
    OK(tab_meta_list_named(metadata, 'd', "", deadline, &arena, &rows, &count));
    cr_assert_eq(count, 1);
    OK(ch_proto_decode(&strata__tablet__v1__backup_meta__descriptor, rows[0].value, &arena,
                       (ProtobufCMessage **)&copy));
    copy->table->closed = false;
    tab_meta_schema_key(&key, 'd', BASE_BYTES_LIT(CELL_TABLE));
    OK(tab_meta_put(metadata, &(struct tab_meta_row){ .key = base_buf_bytes(&key) }, &copy->base,
                    true, deadline));
    OK(tab_metadata_delete(metadata, &rows[0], deadline));
    base_buf_free(&key);
    tab_metadata_free(metadata);
    ch_naming_free(naming);
}

static CH_WAITS void same_name_story(void)
{
    write_rows(0, 5);
    delete_table("t");
    make_copy_old();
    make_table();
    delete_table("t");
    for (int i = 0; i < 33; i++) {
        OK(cell_make_table(client, env, 1));
        if (i == 32) { /* its files hold only a deleted row */
            OK(cell_set(client, "a", "q", 1000, BASE_BYTES_EMPTY, ch_in(env, 60 * CH_S)));
            OK(split_at(1));
            ASK(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
        }
        delete_table("t");
    }
    cr_assert_eq(copies()->n_copies, 2 + 32);
    undelete();
    delete_table("t");
    ASK(MASTER(RESTORE_DELETED_TABLE), "{'table':'" CELL_TABLE "','id':%d}",
        (int)copies()->copies[33]->copy);
    cr_assert_eq(row_count(60 * CH_S), 5);
}

Test(undelete, each_deletion_keeps_a_copy_and_the_newest_with_rows_comes_back)
{
    story_run(same_name_story, 1, NULL, NULL);
}

static CH_WAITS void half_restored_story(void)
{
    make_presplit(40);
    write_rows(ROWS - 10, ROWS);
    delete_table("t");
    OK(ch_fault_set(cell->masters[0].env, "backup_restore", "fail"));
    ASK(ADMIN(UNDELETE_TABLE), NAMED);
    write_rows(0, 10);
    ASK(ADMIN(UPDATE_TABLE), "{'table':" NAMED ",'updateMask':'deletionProtection'}");
    delete_table("t");
    OK(ch_fault_set(cell->masters[0].env, "backup_restore", "off"));
    await_operation(ASK(ADMIN(UNDELETE_TABLE), NAMED));
    check_rows();
}

Test(undelete, a_table_that_is_deleted_during_its_restore_is_kept)
{
    story_run(half_restored_story, 1, NULL, NULL);
}

static CH_WAITS void many_story(void)
{
    for (int i = 0; i < 33; i++) {
        ASK(ADMIN(CREATE_TABLE), "{'parent':'" CELL_INSTANCE "','tableId':'%d'}", i);
        delete_table(TEXT("%d", i));
    }
    cr_assert_eq(code_of(ADMIN(UNDELETE_TABLE), "{'name':'" CELL_INSTANCE "/tables/0'}"),
                 BASE_NOT_FOUND);
    await_operation(ASK(ADMIN(UNDELETE_TABLE), "{'name':'" CELL_INSTANCE "/tables/1'}"));
}

Test(undelete, a_project_keeps_only_its_latest_tables)
{
    story_run(many_story, 1, NULL, NULL);
}

static CH_WAITS void off_story(void)
{
    fill_table();
    delete_table("t");
    cr_assert_eq(blk_double_names("/tablet/backup/"), 0);
    expect_gone();
}

Test(undelete, it_can_be_turned_off)
{
    story_run(off_story, 1, NULL, FLAGS("--keep-deleted-tables=0s"));
}
