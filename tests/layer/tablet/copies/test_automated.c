/* A backup policy makes one backup a day, whatever crashes, and each expires in its time. */
#include "copies.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "tablet/damage.h"
#include "tablet/mark.h"

#define POLICY "'automatedBackupPolicy':{'retentionPeriod':'259200s'}"

static CH_WAITS enum base_code update(const char *fields, const char *mask)
{
    return code_of(ADMIN(UPDATE_TABLE),
                   TEXT("{'table':{'name':'" CELL_TABLE "',%s},'updateMask':'%s'}", fields, mask));
}

static CH_WAITS Google__Bigtable__Admin__V2__ListBackupsResponse *backups(void)
{
    pass_time(30 * CH_S);
    return ASK(ADMIN(LIST_BACKUPS), "{'parent':'" CELL_INSTANCE "/clusters/-'}");
}

/* A new master looks at the clock at once. */
static CH_WAITS size_t backups_after(int hours)
{
    jump_clocks(hours * TAB_HOUR_US);
    ch_sim_crash(cell->masters[0].node);
    revive();
    pass_time(30 * CH_S);
    return backups()->n_backups;
}

static CH_WAITS void daily_story(void)
{
    write_rows(0, 20);
    cr_assert_eq(update(POLICY, "automatedBackupPolicy"), BASE_OK);
    cr_assert_eq(backups()->n_backups, 1);
    jump_clocks(TAB_DAY_US - TAB_HOUR_US / 2);
    cr_assert_eq(backups_after(0), 1);
    write_rows(10, 30);
    pass_time(1800 * CH_S);
    cr_assert_eq(backups()->n_backups, 2, "without a request or a new master");
    cr_assert_eq(backups_after(24), 3);
    cr_assert_eq(backups_after(24), 3, "the first has expired");
    cr_assert_eq(update("'automatedBackupPolicy':{}", "automatedBackupPolicy"), BASE_OK);
    cr_assert_eq(backups_after(24), 2);
    delete_table("t");
    await_operation(ASK(ADMIN(RESTORE_TABLE),
                        "{'parent':'" CELL_INSTANCE "','tableId':'t','backup':'%.*s'}",
                        BASE_FMT(backups()->backups[0]->name)));
    check_rows();
    Google__Bigtable__Admin__V2__Table *table = ASK(ADMIN(GET_TABLE), "{'name':'" CELL_TABLE "'}");
    cr_assert(!table->automated_backup_config_case, "a restored table has no policy");
}

Test(automated, a_backup_is_made_each_day)
{
    story_run(daily_story, 1, NULL, NULL);
}

static CH_WAITS Google__Bigtable__Admin__V2__Table *shown(const char *id)
{
    return ASK(ADMIN(GET_TABLE), "{'name':'" CELL_INSTANCE "/tables/%s'}", id);
}

static CH_WAITS void settings_story(void)
{
    static const char disabled[] =
        "'automatedBackupPolicy':{'retentionPeriod':'259200s','disabled':true}";
    cr_assert_eq(update(disabled, "automatedBackupPolicy"), BASE_OK);
    cr_assert(!shown("t")->automated_backup_config_case, "an older master would follow it");
    cell_set_level(cell, 8);
    pass_time(30 * CH_S);
    cr_assert_eq(update(disabled, "automatedBackupPolicy"), BASE_OK);
    cr_assert(shown("t")->automated_backup_policy->disabled);
    cr_assert_null(shown("t")->effective_automated_backup_policy);
    cr_assert_eq(backups_after(25), 0);

    static const char hot[] =
        "automatedBackupPolicy.disabled,automatedBackupPolicy.keepHotDuration";
    cr_assert_eq(update("'automatedBackupPolicy':{'keepHotDuration':'259201s'}", hot),
                 BASE_INVALID_ARGUMENT);
    cr_assert_eq(update("'automatedBackupPolicy':{'keepHotDuration':'86400s'}", hot), BASE_OK);
    cr_assert_eq(shown("t")->effective_automated_backup_policy->retention_period->seconds, 259200);
    const Google__Bigtable__Admin__V2__Backup *made = backups()->backups[0];
    cr_assert_eq(made->backup_type, GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__BACKUP_TYPE__HOT);
    cr_assert_eq(made->hot_to_standard_time->seconds, made->start_time->seconds + 86400);

    await_operation(ASK(ADMIN(RESTORE_TABLE),
                        "{'parent':'" CELL_INSTANCE
                        "','tableId':'u','backup':'%.*s','table':{" POLICY
                        "},'updateMask':'automatedBackupPolicy'}",
                        BASE_FMT(made->name)));
    cr_assert_eq(backups()->n_backups, 2, "the restored table follows its policy at once");
}

Test(automated, a_policy_can_be_disabled_be_hot_and_come_with_a_restore)
{
    story_run_at_floor(settings_story, 1);
}

#define TOO_HOT(seconds) \
    "'automatedBackupPolicy':{'retentionPeriod':'259200s','keepHotDuration':'" seconds "s'}"

/* Release 1.5.0 stored any keep_hot_duration, as a restore does here. */
static CH_WAITS void stored_story(void)
{
    delete_table("t");
    cr_assert_eq(code_of(MASTER(CREATE_UNFINISHED_TABLE),
                         "{'parent':'" CELL_INSTANCE
                         "','tableId':'t','mark':'m','table':{" TOO_HOT("1728000") "}}"),
                 BASE_OK);
    cr_assert_eq(update("'deletionProtection':true", "deletionProtection"), BASE_OK);
    cr_assert_eq(update(TOO_HOT("1728000"), "automatedBackupPolicy"), BASE_OK);
    cr_assert_eq(update(TOO_HOT("1728001"), "automatedBackupPolicy.keepHotDuration"),
                 BASE_INVALID_ARGUMENT);
    cr_assert_eq(shown("t")->automated_backup_policy->keep_hot_duration->seconds, 1728000);

    struct ch_naming *naming = cell_naming(cell);
    struct tab_marking marking = { env, naming, "local", ch_in(env, 60 * CH_S), &arena };
    struct tab_mark mark;
    OK(tab_mark_read(marking, BASE_BYTES_LIT(CELL_TABLE), &mark));
    OK(tab_mark_write(marking, BASE_BYTES_LIT(CELL_TABLE), nullptr, mark.version));
    ch_naming_free(naming);
    cr_assert_eq(backups_after(0), 1);
    cr_assert_null(backups()->backups[0]->hot_to_standard_time, "1.5.0 made no hot backups");
}

Test(automated, a_policy_of_an_older_release_is_restored_and_hinders_no_update)
{
    story_run(stored_story, 1, NULL, NULL);
}

static const char *damaged;

static CH_WAITS void damage_story(void)
{
    struct ch_naming *naming = cell_naming(cell);
    struct tab_damage *list;
    size_t count;
    cr_assert_eq(update(POLICY, "automatedBackupPolicy"), BASE_OK);
    struct base_bytes first = ch_bytes_of(backups()->backups[0]->name);
    struct tab_damage damage = { .table = damaged, .cause = "test", .found_us = ch_wall_us(env) };
    OK(tab_damage_record(naming, "local", &damage, ch_in(env, 10 * CH_S)));
    cr_assert_eq(backups_after(24), 2);
    cr_assert_eq(update("'automatedBackupPolicy':{}", "automatedBackupPolicy"), BASE_OK);
    size_t held = strcmp(damaged, CELL_TABLE "2") != 0;
    cr_assert_eq(backups_after(100), held, "%s", damaged);
    cr_assert(!held || base_bytes_eq(ch_bytes_of(backups()->backups[0]->name), first));
    OK(tab_damage_list(naming, "local", ch_in(env, 10 * CH_S), &arena, &list, &count));
    OK(tab_damage_accept(naming, "local", list, count, ch_in(env, 10 * CH_S)));
    pass_time(60 * CH_S);
    cr_assert_eq(backups()->n_backups, 0);
    ch_naming_free(naming);
}

Test(automated, a_backup_from_before_damage_stays_until_that_is_accepted)
{
    static const char *const tables[] = { CELL_TABLE, TAB_DAMAGE_METADATA, CELL_TABLE "2" };
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        damaged = tables[i];
        story_run(damage_story, i, NULL, NULL);
    }
}

#define INSTANCES(NAME)                                             \
    (&google__bigtable__admin__v2__bigtable_instance_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME])
#define OTHER "projects/p/instances/others"

static CH_WAITS void make_instance(void)
{
    ASK(INSTANCES(CREATE_INSTANCE),
        "{'parent':'projects/p','instanceId':'others','clusters':{"
        "'cluster-a':{'location':'a'},'cluster-b':{'location':'projects/p/locations/b'}}}");
    ASK(ADMIN(CREATE_TABLE),
        "{'parent':'" OTHER "','tableId':'t','table':{'automatedBackupPolicy':{"
        "'retentionPeriod':'259200s','locations':['projects/p/locations/b']}}}");
    pass_time(5 * CH_S);
    Google__Bigtable__Admin__V2__ListBackupsResponse *list =
        ASK(ADMIN(LIST_BACKUPS), "{'parent':'" OTHER "/clusters/cluster-b'}");
    cr_assert_eq(list->n_backups, 1);
}

static CH_WAITS void deletion_story(void)
{
    write_rows(0, 20);
    OK(ch_fault_set(cell->masters[0].env, "backup_filled", "delay:3000"));
    cr_assert_eq(update(POLICY, "automatedBackupPolicy"), BASE_OK);
    pass_time(CH_S);
    cr_assert_eq(code_of(ADMIN(DELETE_TABLE), "{'name':'" CELL_TABLE "'}"), BASE_OK);
    cr_assert_eq(backups()->n_backups, 0);
    make_instance();
    cr_assert_eq(code_of(INSTANCES(DELETE_INSTANCE), "{'name':'" OTHER "'}"), BASE_OK);
    await_no_garbage();
    make_instance();
    jump_clocks(TAB_HOUR_US);
    cr_assert_eq(code_of(INSTANCES(DELETE_INSTANCE), "{'name':'" OTHER "'}"),
                 BASE_FAILED_PRECONDITION);
}

Test(automated, only_a_backup_of_the_last_hour_gives_way_to_a_deletion)
{
    story_run(deletion_story, 1, NULL, FLAGS("--keep-deleted-tables=0s"));
}
