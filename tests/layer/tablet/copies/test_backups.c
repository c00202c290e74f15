/* A backup outlives its table and every crash, and leaves no file behind. */
#include <stdlib.h>

#include "copies.h"

static CH_WAITS void three_tablets(void)
{
    write_rows(0, 60);
    OK(split_at(20));
    OK(split_at(40));
    write_rows(10, 50);
    ASK(ADMIN(DROP_ROW_RANGE), "{'name':'" CELL_TABLE "','rowKeyPrefix':'MDAz'}"); /* "003" */
    memset(&written[30], 0, 10 * sizeof(*written));
}

static CH_WAITS void replace_table(const char *backup)
{
    await_backup(backup);
    delete_table("t");
    operation *restore = begin_restore(backup, "t");
    delete_backup(backup); /* the restore keeps its files */
    if (restore)
        await_operation(restore);
}

static void set_fault(const char *point, const char *action)
{
    for (size_t i = 0; i < SERVERS; i++)
        OK(ch_fault_set(cell->servers[i].env, point, action));
    OK(ch_fault_set(cell->masters[0].env, point, action));
}

static const char *point;

static CH_WAITS void crash_story(void)
{
    three_tablets();
    set_fault(point, "crash");
    begin_backup("b");
    replace_table("b");
    await_no_garbage();
    check_rows();
    write_rows(25, 35);
    check_rows();
    cr_assert(ch_sim_probe_count(cell->sim, point) > 0, "%s was not reached", point);
}

Test(backups, a_crash_at_any_step_loses_and_leaves_nothing)
{
    static const char *const points[] = { "tablet_checkpoint", "backup_link",  "backup_filled",
                                          "backup_restore",    "tablet_adopt", "backup_remove" };
    for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
        point = points[i];
        story_run(crash_story, i, NULL, FLAGS(KEEP_NONE));
    }
}

static CH_WAITS void reshape_story(void)
{
    three_tablets();
    set_fault("backup_link", "delay:3000");
    begin_backup("b");
    pass_time(CH_S);
    OK(split_at(10));
    OK(merge_at(20));
    OK(move_to(0, (server_of(tablets_of(CELL_TABLE)->tablets[0]) + 1) % SERVERS));
    cr_assert_eq(code_of(ADMIN(DELETE_TABLE), "{'name':'" CELL_TABLE "'}"),
                 BASE_FAILED_PRECONDITION);
    cr_assert_eq(code_of(ADMIN(RESTORE_TABLE), "{'parent':'" CELL_INSTANCE "','tableId':'u',"
                                               "'backup':'" CLUSTER "/backups/b'}"),
                 BASE_FAILED_PRECONDITION);
    replace_table("b");
    check_rows();
    while (tablet_count() > 1)
        OK(merge_at(0));
    check_rows();
    await_no_garbage();
}

Test(backups, tablets_split_merge_and_move_between_the_flush_and_the_link)
{
    story_run(reshape_story, 1, NULL, FLAGS("--balance=false", KEEP_NONE));
}

static CH_WAITS void early_drop_story(void)
{
    const char *drop = "{'name':'" CELL_INSTANCE "/tables/u','deleteAllDataFromTable':true}";
    three_tablets();
    begin_backup("b");
    await_backup("b");
    set_fault("backup_restore", "delay:3000");
    operation *restore = begin_restore("b", "u");
    cr_assert_eq(code_of(ADMIN(DROP_ROW_RANGE), drop), BASE_FAILED_PRECONDITION);
    await_operation(restore);
    cr_assert_eq(code_of(ADMIN(DROP_ROW_RANGE), drop), BASE_OK);
}

Test(backups, rows_are_dropped_only_when_they_are_restored)
{
    story_run(early_drop_story, 1, NULL, NULL);
}

static CH_WAITS void expiry_story(void)
{
    three_tablets();
    begin_backup("b");
    await_backup("b");
    Google__Bigtable__Admin__V2__CopyBackupRequest *copy = request_of(
        ADMIN(COPY_BACKUP),
        "{'parent':'" CLUSTER "','backupId':'copy','sourceBackup':'" CLUSTER "/backups/b'}");
    copy->expire_time = tab_timestamp(ch_wall_us(env) + 2 * TAB_DAY_US, &arena);
    jump_clocks(TAB_DAY_US - 30 * TAB_SECOND_US);
    await_operation(insist(ADMIN(COPY_BACKUP), copy, BASE_OK));
    size_t files = blk_double_names("/tablet/backup/");
    await_backup("b");
    pass_time(40 * CH_S);
    cr_assert_eq(code_of(ADMIN(GET_BACKUP), "{'name':'" CLUSTER "/backups/b'}"), BASE_NOT_FOUND);
    cr_assert_eq(blk_double_names("/tablet/backup/"), files / 2);
    replace_table("copy");
    await_no_garbage();
    check_rows();
}

Test(backups, a_backup_expires_and_its_copy_stays)
{
    story_run(expiry_story, 1, NULL, FLAGS(KEEP_NONE));
}

static CH_WAITS enum base_code snapshot(int id)
{
    return code_of(ADMIN(SNAPSHOT_TABLE),
                   TEXT("{'name':'" CELL_TABLE "','cluster':'" CLUSTER "','snapshotId':'%d'}", id));
}

static CH_WAITS void limits_story(void)
{
    three_tablets();
    for (int i = 0; i < 7; i++)
        cr_assert_eq(snapshot(i), i < 6 ? BASE_OK : BASE_RESOURCE_EXHAUSTED);
}

Test(backups, the_limit_of_a_project_holds)
{
    story_run(limits_story, 1, NULL, FLAGS("--project-tablets=1"));
}

static CH_WAITS void large_story(void)
{
    const char *wanted = getenv("STRATA_TABLETS");
    int tablets = wanted ? atoi(wanted) : 300;
    Google__Bigtable__Admin__V2__CreateTableRequest *request =
        request_of(ADMIN(CREATE_TABLE), "{'parent':'" CELL_INSTANCE
                                        "','tableId':'t','table':{'columnFamilies':{'f':{}}}}");
    request->initial_splits = base_arena_calloc(&arena, (size_t)tablets, sizeof(void *));
    for (int i = 1; i < tablets; i++) {
        request->initial_splits[request->n_initial_splits++] =
            CH_MESSAGE(&arena, Google__Bigtable__Admin__V2__CreateTableRequest__Split,
                       google__bigtable__admin__v2__create_table_request__split);
        request->initial_splits[i - 1]->key = ch_data_str(key_of(i));
    }
    delete_table("t");
    insist(ADMIN(CREATE_TABLE), request, BASE_OK);
    write_rows(0, tablets);
    begin_backup("b");
    replace_table("b");
    cr_assert_eq(tablet_count(), (size_t)tablets);
    await_no_garbage();
    check_rows();
}

Test(backups, a_table_of_many_tablets)
{
    story_run(large_story, 1, NULL, FLAGS(KEEP_NONE));
}
