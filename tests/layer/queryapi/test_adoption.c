/* An operation of the API outlives its server, continues from its checkpoint, and leaves nothing
 * behind. These are the cases that tests/sim/backup lacks: several files, kinds, namespaces and
 * zones, long outages, lost files and rows, and full disks. */
#include "bed.h"
#include "chassis/version.h"
#include "names_double.h"
#include "server/lifecycle.h"

#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
#define FILES "/exports/b/x/all_namespaces/all_kinds/"

enum { EACH = 120, ALL = 6 * EACH };

static CH_WAITS void pass(struct bed *t, ch_time time)
{
    ch_sleep_until(t->env, ch_in(t->env, time));
}

static CH_WAITS void put(struct bed *t, const char *name_space, char kind, int first, int last)
{
    struct base_buf all = { 0 };
    for (int id = first; id <= last; id++)
        base_buf_printf(&all,
                        "%s{'upsert':{'key':{'partitionId':{'namespaceId':'%s'},"
                        "'path':[{'kind':'%c','id':'%d'}]}}}",
                        all.len ? "," : "", name_space, kind, id);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &all));
}

static CH_WAITS void populate(struct bed *t)
{
    t->argv[4] = "--export-dir=/exports";
    t->argv[5] = "--statistics-every=0s";
    bed_restart(t);
    pass(t, CH_S);
    for (int i = 0; i < 6; i++)
        put(t, (const char *[]){ "", "m", "n" }[i / 2], "AB"[i % 2], 1, EACH);
}

static struct txn_client *client_new(struct bed *t, bool generations)
{
    return txn_client_new(
        t->env, &(struct txn_client_options){ NULL, strchr(t->flag, '=') + 1, generations });
}

static size_t entities(struct bed *t, const char *database)
{
    return double_count(&t->store, database, BASE_BYTES_LIT("E"));
}

static CH_WAITS void outage(struct bed *t, ch_time time)
{
    t->store.down = "down"; /* or the dying server still reaches the double */
    ch_sim_crash(t->node);
    pass(t, 2 * CH_S);
    t->store.down = NULL;
    pass(t, time);
}

static CH_WAITS void start(struct bed *t)
{
    ch_sim_start(t->node, ch_service_main, &t->args);
    pass(t, 100 * CH_MS);
}

static CH_WAITS const char *state_of(struct bed *t, const qry_operation *o)
{
    return bed_rest(t, "GET", TEXT("/v1/%.*s", BASE_FMT(o->name)), "", "", BASE_BYTES_EMPTY, 200);
}

/* The ended operation must have this text. */
static CH_WAITS void ends_with(struct bed *t, const qry_operation *o, const char *text)
{
    t->store.delay_us_max = t->store.scan_us = 0;
    pass(t, 100 * CH_S);
    const char *json = state_of(t, o);
    cr_assert(strstr(json, "\"done\":true") && strstr(json, text), "%s", json);
    cr_assert_eq(double_count(&t->store, "operations", BASE_BYTES_LIT("A")), 0u);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("\0work")), 0u);
    cr_assert_eq(double_count(&t->store, "q/", BASE_BYTES_LIT("\0work")), 0u);
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        cr_assert_eq(t->store.holds[i].at, 0u);
}

static struct base_status confirm(void *self)
{
    return BASE_STATUS_OK;
}

BED_TEST(of_two_workers_only_one_commits_a_page)
{
    qry_commit_request *page = bed_request(
        t, COMMIT, "{'mutations':[{'upsert':{'key':{'path':[{'kind':'A','id':'1'}]}}}]}");
    struct qry_fence first = { .confirm = confirm }, second;
    struct qry_request request = { t->server, &t->arena, ch_in(t->env, 60 * CH_S),
                                   .fence = &first };
    size_t done = 0;
    OK(qry_request_open(&request, ch_data_str("p"), ch_data_str("")));
    OK(qry_fence_read(&first, qry_database_of(&request), "import-1"));
    OK(qry_fence_create(&first, qry_database_of(&request)));
    second = first;
    OK(qry_mutate(&request, page->mutations, 1, &done));
    request.fence = &second;
    FAILS_WITH(BASE_UNAVAILABLE, "Another worker", qry_mutate(&request, page->mutations, 1, &done));
}

/* ---- bulk deletes ---- */

/* Returns when half of the entities are left. */
static CH_WAITS qry_operation *delete_half(struct bed *t, const char *filter)
{
    t->store.delay_us_max = 20000;
    qry_operation *o = bed_call(t, bed_method(qry_documents_delete),
                                "{'name':'projects/p/databases/(default)',%s}", filter);
    while (entities(t, "p/") > ALL / 2)
        pass(t, CH_MS);
    return o;
}

/* New entities behind its position are not read again, and those ahead of it stay. */
static CH_WAITS void delete_check(struct bed *t, const char *filter)
{
    populate(t);
    qry_operation *o = delete_half(t, filter);
    outage(t, 0);
    start(t);
    t->store.delay_us_max = 0;
    put(t, "", 'A', 1, 400);
    put(t, "n", 'B', 1000, 1000);
    t->store.bulk_rows = 0;
    while (!strstr(state_of(t, o), "\"done\":true"))
        pass(t, CH_S);
    cr_assert(t->store.bulk_rows > 0 && t->store.bulk_rows <= ALL / 2 + 1);
    ends_with(t, o, TEXT("SUCCESSFUL\",\"progressDocuments\":{\"completedWork\":\"%d\"", ALL));
    cr_assert_eq(entities(t, "p/"), 401u);
}

BED_TEST(a_delete_of_kinds_continues)
{
    delete_check(t, "'collectionIds':['B','A']");
}

BED_TEST(a_delete_of_namespaces_continues)
{
    delete_check(t, "'namespaceIds':['n','m','']");
}

BED_TEST(a_delete_fails_if_its_database_is_deleted)
{
    populate(t);
    t->store.scan_us = 1000000;
    qry_operation *o =
        bed_call(t, bed_method(qry_documents_delete),
                 "{'name':'projects/p/databases/(default)','collectionIds':['None']}");
    bed_call(t, bed_method(qry_database_delete), "{'name':'projects/p/databases/(default)'}");
    ends_with(t, o, "deleted or replaced");
}

BED_TEST(a_delete_continues_on_full_disks)
{
    populate(t);
    t->store.full = true;
    qry_operation *o = delete_half(t, "'collectionIds':['A','B']");
    outage(t, 0);
    start(t);
    ends_with(t, o, "SUCCESSFUL");
    cr_assert_eq(entities(t, "p/"), 0u);
}

/* ---- imports ---- */

/* The export has several files, and the store takes only a part of a batch at once. */
static CH_WAITS qry_operation *import_begin(struct bed *t)
{
    populate(t);
    t->server->export_file_bytes = 6000;
    ends_with(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"), "SUCCESSFUL");
    t->store.writes_max = 60;
    t->store.delay_us_max = 20000;
    qry_operation *o = bed_call(t, IMPORT, "{'projectId':'q','inputUrl':'gs://b/x'}");
    while (!entities(t, "q/"))
        pass(t, CH_MS);
    return o;
}

/* Whatever it has stored is deleted at each restart, so a repeated entity would count twice. */
BED_TEST(an_import_stores_each_entity_once)
{
    qry_operation *o = import_begin(t);
    struct txn_client *txn = client_new(t, false);
    struct qry_database d = { t->env, txn, "q/", CH_NEVER };
    size_t stored = 0;
    int restarts = 0;
    for (; stored < ALL - 100; restarts++) {
        for (ch_time end = ch_in(t->env, 60 * CH_S); !entities(t, "q/"); pass(t, CH_MS))
            cr_assert_lt(ch_now(t->env), end, "%s", state_of(t, o));
        outage(t, 0);
        struct txn_page page = bed_rows(t, txn, d.name, "E", "F");
        for (size_t i = 0; i < page.count; i++, stored++)
            OK(qry_database_write(
                d, (struct txn_commit){ 0 },
                &(struct txn_write){ .key.key = page.rows[i].key, .is_delete = true }, 1));
        start(t);
    }
    txn_client_free(txn);
    cr_assert_gt(restarts, 20, "more than an operation without progress survives");
    ends_with(t, o, TEXT("SUCCESSFUL\"},\"progressEntities\":{\"workCompleted\":\"%d\"", ALL));
    cr_assert_eq(stored + entities(t, "q/"), ALL);
}

BED_TEST(an_import_fails_without_its_files)
{
    qry_operation *o = import_begin(t);
    outage(t, 0);
    start(t);
    OK(ch_file_remove(t->server->env, FILES "output-0"));
    ends_with(t, o, "output-0 is missing");
}

BED_TEST(an_import_fails_with_other_files)
{
    qry_operation *o = import_begin(t);
    outage(t, 0);
    start(t);
    /* The file grows, because a shorter one would fail sooner, as a part that is not whole. */
    struct base_buf file = { 0 };
    OK(ch_file_read_all(t->server->env, FILES "output-0", 1 << 20, &file));
    base_buf_put_u8(&file, 0);
    OK(ch_file_write_all(t->server->env, FILES "output-0", base_buf_bytes(&file)));
    base_buf_free(&file);
    ends_with(t, o, "files have changed");
}

BED_TEST(an_import_fails_after_a_recovery)
{
    qry_operation *o = import_begin(t);
    names_double_publish(t->names, "/local/groups/recovered/shard-3", "4294967300", true);
    ends_with(t, o, "has recovered the cluster");
    ends_with(t, bed_call(t, IMPORT, "{'projectId':'q','inputUrl':'gs://b/x'}"), "SUCCESSFUL");
}

BED_TEST(a_cancelled_import_counts_what_its_dead_worker_has_stored)
{
    qry_operation *o = import_begin(t);
    outage(t, 0);
    start(t);
    bed_call(t, CANCEL_OPERATION, "{'name':'%.*s'}", BASE_FMT(o->name));
    ends_with(
        t, o,
        TEXT("CANCELLED\"},\"progressEntities\":{\"workCompleted\":\"%zu\"", entities(t, "q/")));
}

BED_TEST(an_import_fails_on_full_disks)
{
    qry_operation *o = import_begin(t);
    outage(t, 0);
    t->store.full = true;
    start(t);
    ends_with(t, o, "no space");
}

BED_TEST(an_import_waits_an_hour_for_the_host_with_its_files)
{
    qry_operation *o = import_begin(t);
    outage(t, 0);
    t->argv[4] = "--export-dir=/elsewhere";
    t->argv[5] = "--machine=other";
    start(t);
    pass(t, 3550 * CH_S);
    cr_assert(strstr(state_of(t, o), "\"strata-waits-for\":\"a queryserver"), "%s", state_of(t, o));
    cr_assert(t->server->sees_operations, "so that strata status reads its record");
    ends_with(t, o, "FAILED");
    cr_assert(!t->server->sees_operations);
}

BED_TEST(an_import_outlasts_hours_without_servers)
{
    qry_operation *o = import_begin(t);
    outage(t, 7200 * CH_S);
    bed_second(t); /* which has a disk of its own */
    pass(t, 60 * CH_S);
    ch_sim_kill(t->node2);
    start(t);
    ends_with(t, o, "SUCCESSFUL");
    cr_assert_eq(entities(t, "q/"), ALL);
}

/* ---- clones ---- */

static size_t cloned_rows(struct bed *t)
{
    return double_count(&t->store, "p/copy", BASE_BYTES_LIT("\1"));
}

/* Returns when its server has died after more than half of the rows. */
static CH_WAITS qry_operation *clone_half(struct bed *t)
{
    populate(t);
    const qry_lookup_reply *now =
        bed_call(t, LOOKUP, "{'keys':[{'path':[{'kind':'A','id':'1'}]}]}");
    t->store.looks_max = 50;
    t->store.scan_us = 1000000;
    qry_operation *o =
        bed_call(t, bed_method(qry_database_clone),
                 "{'parent':'projects/p','databaseId':'copy','tags':{'k':'v'},'pitrSnapshot':"
                 "{'database':'projects/p/databases/(default)','snapshotTime':%s}}",
                 bed_json(t, now->read_time));
    put(t, "n", 'B', 1000, 1000);
    while (cloned_rows(t) <= ALL)
        pass(t, 100 * CH_MS);
    outage(t, 0);
    return o;
}

/* It has two rows for each entity, the settings with their version, and the states of the backfills
 * of users and of foreign keys. */
static CH_WAITS void clone_check(struct bed *t, const qry_operation *o)
{
    ends_with(t, o, "\"tags\":{\"k\":\"v\"}");
    cr_assert_eq(cloned_rows(t), 2 * ALL + 4, "%zu", cloned_rows(t));
}

static CH_WAITS struct txn_row first_cloned(struct bed *t, struct txn_client *txn)
{
    return bed_rows(t, txn, "p/copy", "\1", "").rows[0];
}

static CH_WAITS void clone_continue(struct bed *t, bool loses_a_row)
{
    qry_operation *o = clone_half(t);
    struct txn_client *txn = client_new(t, false);
    struct txn_row first = first_cloned(t, txn);
    if (loses_a_row)
        OK(qry_database_write((struct qry_database){ t->env, txn, "p/copy", CH_NEVER },
                              (struct txn_commit){ 0 },
                              &(struct txn_write){ .key.key = first.key, .is_delete = true }, 1));
    start(t);
    clone_check(t, o);
    cr_assert_eq(first_cloned(t, txn).timestamp != first.timestamp, loses_a_row);
    txn_client_free(txn);
}

BED_TEST(a_clone_does_not_write_its_earlier_pages_again)
{
    clone_continue(t, false);
}

BED_TEST(a_clone_repeats_a_page_that_a_recovery_has_lost)
{
    clone_continue(t, true);
}

BED_TEST(a_clone_starts_over_if_its_staged_rows_have_expired)
{
    qry_operation *o = clone_half(t);
    struct txn_client *txn = client_new(t, true);
    struct base_buf from = { 0 };
    bool staging;
    pass(t, 7200 * CH_S);
    while (cloned_rows(t)) {
        OK(txn_generations_collect(txn, "p/copy", &from, CH_NEVER, &staging));
        bed_drop_ended(t, "p/copy");
    }
    base_buf_free(&from);
    txn_client_free(txn);
    start(t);
    clone_check(t, o);
}

/* That zone has no hold, and cannot see the first zone's locks. So it goes by the row's age. */
BED_TEST(another_zone_continues_a_clone)
{
    qry_operation *o = clone_half(t);
    size_t before = cloned_rows(t);
    t->store.holds[0].at = 0;
    t->argv[4] = "--cell=other";
    names_double_level(t->names, "other", ch_program_level());
    start(t);
    pass(t, (QRY_TRANSFER_DEAD_S - 10) * CH_S);
    cr_assert_eq(cloned_rows(t), before);
    pass(t, 15 * CH_S);
    cr_assert_neq(t->store.holds[0].at, 0u);
    clone_check(t, o);
}
