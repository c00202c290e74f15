/* test_table_marks.c: an unfinished table gets no backup, also in the cases that the model of
 * test_table_operations.c lacks: older commands and servers, a cancellation, and a long outage. */
#include <inttypes.h>

#include "backup/backup.h"
#include "copies/copies.h"
#include "tablet/mark.h"

#define NAME BASE_BYTES_LIT(CELL_TABLE)
#define STATE(X) GOOGLE__BIGTABLE__ADMIN__V2__TABLE__CLUSTER_STATE__REPLICATION_STATE__##X

static struct bak_cell cluster;
static struct bak_store *store;
static const char *backup;
static struct ch_gate slow;
static enum base_code outcome;
static void (*scene)(void);

/* This cell has no txserver, so each look at a run's record would wait until its deadline. */
void keep_no_record(void *arg) __asm__("__wrap_qry_heartbeat_fiber");
void keep_no_record(void *arg)
{
    struct qry_run *run = arg;
    run->has_record = false;
    ch_done_set(&run->recorded);
}

static struct tab_marking marking(void)
{
    return (struct tab_marking){ env, cluster.naming, "local", ch_in(env, 60 * CH_S), &arena };
}

static CH_WAITS struct tab_mark mark_now(void)
{
    struct tab_mark mark;
    OK(tab_mark_read(marking(), NAME, &mark));
    return mark;
}

static CH_WAITS void mark_set(const char *text)
{
    OK(tab_mark_write(marking(), NAME, text, mark_now().version));
}

static CH_WAITS void create(void)
{
    ASK(ADMIN(CREATE_TABLE),
        "{'parent':'" CELL_INSTANCE "','tableId':'t','table':{'columnFamilies':{'f':{}},"
        "'automatedBackupPolicy':{'retentionPeriod':'259200s'}}}");
}

static CH_WAITS Google__Bigtable__Admin__V2__Table *shown(void)
{
    return ASK(ADMIN(GET_TABLE), "{'name':'" CELL_TABLE "','view':'FULL'}");
}

/* A whole table is READY, and has brought one more automated backup. */
static CH_WAITS void expect_whole(bool whole)
{
    static size_t backups;
    pass_time(2 * CH_S);
    Google__Bigtable__Admin__V2__ListBackupsResponse *list =
        ASK(ADMIN(LIST_BACKUPS), "{'parent':'" CELL_INSTANCE "/clusters/-'}");
    backups += whole;
    cr_assert_eq(list->n_backups, backups);
    cr_assert_eq(shown()->cluster_states[0]->value->replication_state,
                 whole ? STATE(READY) : STATE(INITIALIZING));
}

static void restore_slowly(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_restore restore = { { .table = CELL_TABLE, .rate = 500 } };
    outcome = base_status_drop(bak_restore(store, &cluster, backup, &restore));
}

static CH_WAITS void restore_begin(void)
{
    OK(ch_gate_spawn(&slow, "restore", restore_slowly, NULL));
    expect_whole(false);
}

static CH_WAITS void restore_ends(enum base_code code)
{
    ch_gate_join_always(&slow);
    cr_assert_eq(outcome, code);
    expect_whole(code == BASE_OK);
}

static CH_WAITS void resume(void)
{
    OK(bak_restore(store, &cluster, backup,
                   &(struct bak_restore){ { .table = CELL_TABLE }, .resume = true }));
    expect_whole(true);
}

/* A scene begins without the table, and ends with all its rows. */
static CH_WAITS void story(void)
{
    bak_cell_open(&cluster, env, cell_naming(cell), "local");
    OK(bak_store_open(env, "/vault", NULL, &store));
    ch_gate_init(&slow, env, "restores");
    delete_table("t");
    create();
    expect_whole(true);
    write_batch(0, 40, 1);
    OK(bak_create(store, &cluster, &(struct bak_options){ .table = CELL_TABLE }, &arena, &backup));
    delete_table("t");
    scene();
    check_rows();
    bak_store_close(store);
    bak_cell_close(&cluster);
    ch_naming_free(cluster.naming);
}

static void play(void (*one)(void))
{
    scene = one;
    story_run(story, 1, NULL, NULL);
}

static CH_WAITS void old_command(void)
{
    const char *text = TEXT("the restore of backup %s", backup);
    mark_set(text);
    create();
    expect_whole(false);
    uint64_t first = mark_now().table;
    delete_table("t");
    create();
    expect_whole(true);
    delete_table("t");
    mark_set(TEXT("%s into table %" PRIu64 " in operation restore-1", text, first));
    create();
    expect_whole(true);
    delete_table("t");
    mark_set(TEXT("%s in operation restore-1", text));
    create();
    expect_whole(false);
    resume();
}

Test(table_marks, an_older_commands_mark_counts_only_for_its_table)
{
    play(old_command);
}

/* Where 1.3.0 served, a restore wrote the mark itself, and created the table without its policy. */
static CH_WAITS void old_server(void)
{
    mark_set(TEXT("the restore of backup %s in operation restore-1", backup));
    ASK(ADMIN(CREATE_TABLE),
        "{'parent':'" CELL_INSTANCE "','tableId':'t','table':{'columnFamilies':{'f':{}}}}");
    expect_whole(false);
    resume();
    cr_assert(shown()->automated_backup_config_case);
}

Test(table_marks, a_table_that_an_older_server_has_begun_gets_the_policy_after_the_rows)
{
    play(old_server);
}

static CH_WAITS void cancelled(void)
{
    restore_begin();
    mark_set(TEXT("%s, which was cancelled,", mark_now().text));
    restore_ends(BASE_CANCELLED);
    delete_table("t");
    await_operation(ASK(ADMIN(UNDELETE_TABLE), "{'name':'" CELL_TABLE "'}"));
    expect_whole(false);
    resume();
}

Test(table_marks, a_cancelled_restore_stays_unfinished_even_if_undeleted)
{
    play(cancelled);
}

static CH_WAITS void outage(ch_time time)
{
    restore_begin();
    for (size_t i = 0; i < SERVERS; i++)
        ch_sim_crash(cell->servers[i].node);
    ch_sim_crash(cell->masters[0].node);
    pass_time(time);
    revive();
}

static CH_WAITS void short_outage(void)
{
    outage(150 * CH_S);
    restore_ends(BASE_OK);
}

static CH_WAITS void long_outage(void)
{
    outage(600 * CH_S);
    cr_assert_neq(outcome, BASE_OK);
    ch_gate_join_always(&slow);
    resume();
}

Test(table_marks, a_restore_outlasts_the_timeouts_of_its_calls)
{
    play(short_outage);
}

Test(table_marks, a_restore_does_not_wait_for_ever)
{
    play(long_outage);
}
