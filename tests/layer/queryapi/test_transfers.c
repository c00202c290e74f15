/* Exports and imports as operations: what was exported comes back, in this project or another, and
 * a client learns how its operation stands whatever happens to the servers. */
#include "bed.h"
#include "chassis/version.h"
#include "google/datastore/admin/v1/datastore_admin.pb-c.h"
#include "google/longrunning/operations.pb-c.h"
#include "run/records.h"
#include "transfer/entity_proto.h"
#include "transfer/import_files.h"
#include "transfer/wire.h"

typedef Google__Longrunning__Operation operation;
typedef Google__Datastore__Admin__V1__ExportEntitiesMetadata metadata;

#define STATE(name) GOOGLE__DATASTORE__ADMIN__V1__COMMON_METADATA__STATE__##name

static CH_WAITS void switch_on(struct bed *t)
{
    bed_call(t, LIST_OPERATIONS, "{'name':'projects/p/operations'}"); /* the server is there */
    ((struct qry_config *)t->server->config)->export_dir = "/exports";
}

static const metadata *metadata_of(struct bed *t, const operation *o)
{
    return bed_unpack(t, o->metadata,
                      &google__datastore__admin__v1__export_entities_metadata__descriptor);
}

static const char *name_of(struct bed *t, const operation *o)
{
    return base_bytes_cstr(&t->arena, ch_bytes_of(o->name));
}

static CH_WAITS operation *wait_for(struct bed *t, const operation *begun)
{
    operation *o = bed_call(t, WAIT_OPERATION, "{'name':'%s','timeout':'900s'}", name_of(t, begun));
    cr_assert(o->done, "%s", bed_json(t, o));
    return o;
}

static void ends_well(struct bed *t, const operation *o)
{
    cr_assert(o->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE, "%s",
              o->error ? base_bytes_cstr(&t->arena, ch_bytes_of(o->error->message)) : "no result");
}

/* Exports by a request and returns the URL of what there is then. */
static CH_WAITS const char *export(struct bed *t, const char *request)
{
    operation *o = wait_for(t, bed_call(t, EXPORT, "%s", request));
    ends_well(t, o);
    const Google__Datastore__Admin__V1__ExportEntitiesResponse *response = bed_unpack(
        t, o->response, &google__datastore__admin__v1__export_entities_response__descriptor);
    return base_bytes_cstr(&t->arena, ch_bytes_of(response->output_url));
}

/* Imports into a project; returns how many entities that were. */
static CH_WAITS int64_t import(struct bed *t, const char *project, const char *url,
                               const char *filter)
{
    operation *o = wait_for(
        t, bed_call(t, IMPORT, "{'projectId':'%s','inputUrl':'%s'%s}", project, url, filter));
    ends_well(t, o);
    const Google__Datastore__Admin__V1__ImportEntitiesMetadata *at = bed_unpack(
        t, o->metadata, &google__datastore__admin__v1__import_entities_metadata__descriptor);
    cr_assert(at->common->state == STATE(SUCCESSFUL));
    cr_assert(at->progress_bytes->work_completed == at->progress_bytes->work_estimated);
    return at->progress_entities->work_completed;
}

static CH_WAITS void put(struct bed *t, const char *name_space, const char *kind, int id,
                         const char *properties)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'partitionId':"
             "{'namespaceId':'%s'},'path':[{'kind':'%s','id':'%d'}]},'properties':{%s}}}]}",
             name_space, kind, id, properties);
}

static CH_WAITS size_t count(struct bed *t, const char *project, const char *name_space,
                             const char *gql)
{
    const qry_run_query_reply *reply =
        bed_call(t, RUN_QUERY,
                 "{'projectId':'%s','partitionId':{'namespaceId':'%s'},'gqlQuery':{'queryString':"
                 "'%s','allowLiterals':true}}",
                 project, name_space, gql);
    return reply->batch->n_entity_results;
}

static CH_WAITS void put_some(struct bed *t)
{
    for (int i = 1; i <= 30; i++) {
        put(t, "", "City", i,
            base_arena_printf(&t->arena,
                              "'n':{'integerValue':'%d'},'next':{'keyValue':{'path':[{'kind':"
                              "'City','id':'%d'}]}},'tags':{'arrayValue':{'values':[{'stringValue'"
                              ":'a'},{'stringValue':'b'}]}}",
                              i, i + 1));
        put(t, "other", i % 2 ? "City" : "a/b", i, "'n':{'integerValue':'7'}");
    }
}

/* What is exported comes back in another project: the entities, their indexes, and the keys in
 * them, which then name the new place. */
BED_TEST(an_export_comes_back)
{
    switch_on(t);
    put_some(t);
    const char *url = export(t, "{'outputUrlPrefix':'gs://bucket/monday/','labels':{'a':'b'}}");
    cr_assert_str_eq(url, "gs://bucket/monday/monday.overall_export_metadata");
    /* The file begins as the public tools write it: with a version, then the parts. */
    static const uint8_t begin[] = { 0xb8, 0x6d, 0x44, 0x4e, 1, 0, 1, '3' };
    struct base_buf metadata = { 0 };
    cr_assert(ch_sim_disk_peek(t->node, "/exports/bucket/monday/monday.overall_export_metadata",
                               &metadata));
    cr_assert(base_bytes_starts_with(base_buf_bytes(&metadata), base_bytes(begin, 8)));
    base_buf_free(&metadata);
    cr_assert(import(t, "q", url, "") == 60);
    cr_assert(count(t, "q", "", "SELECT * FROM City WHERE n > 20 ORDER BY n") == 10);
    cr_assert(count(t, "q", "", "SELECT * FROM City WHERE tags = \\\"b\\\"") == 30);
    cr_assert(count(t, "q", "other", "SELECT * FROM City") == 15);
    cr_assert(count(t, "q", "", "SELECT * FROM City WHERE next = KEY(City, 5)") == 1);
    /* Again, from the folder: nothing changes. */
    cr_assert(import(t, "q", "gs://bucket/monday", "") == 60);
    cr_assert(count(t, "q", "", "SELECT * FROM City") == 30);
}

static bool clients_done;

static void look_up(void *t)
{
    CH_FIBER_ENTRY();
    while (!clients_done)
        bed_call(t, LOOKUP, "{'keys':[{'path':[{'kind':'City','id':'1'}]}]}");
}

BED_TEST(an_import_takes_smaller_steps_beside_clients)
{
    enum { ENTITIES = 1500 };
    struct ch_gather clients;
    switch_on(t);
    for (int i = 1; i <= ENTITIES; i++)
        put(t, "", "City", i, "");
    const char *url = export(t, "{'outputUrlPrefix':'gs://bucket/monday'}");
    (void)!ch_sleep_until(t->env, ch_in(t->env, CH_S));
    uint64_t before = t->store.commits_done;
    cr_assert_eq(import(t, "q", url, ""), ENTITIES);
    uint64_t alone = t->store.commits_done - before;
    ch_gather_init(&clients, "clients");
    ch_gather_add(&clients, look_up, t);
    (void)!ch_sleep_until(t->env, ch_in(t->env, CH_S / 4));
    cr_assert_eq(import(t, "r", url, ""), ENTITIES);
    clients_done = true;
    ch_gather_wait(&clients);
    cr_assert_geq(t->store.commits_done - before - alone, alone + 2);
    cr_assert_eq(count(t, "r", "", "SELECT __key__ FROM City"), ENTITIES);
}

/* The filter chooses by kind and by namespace, on either way. */
BED_TEST(chosen_entities)
{
    switch_on(t);
    put_some(t);
    const char *url = export(t, "{'outputUrlPrefix':'gs://b','entityFilter':{'kinds':['City',"
                                "'a/b','City'],'namespaceIds':['other']}}");
    cr_assert(import(t, "q", url, "") == 30);
    cr_assert(count(t, "q", "", "SELECT * FROM City") == 0);
    url = export(t, "{'outputUrlPrefix':'gs://b','entityFilter':{'kinds':['City']}}");
    cr_assert(import(t, "r", url, "") == 45);
    cr_assert(import(t, "s", url, ",'entityFilter':{'namespaceIds':['']}") == 30);
    url = export(t, "{'outputUrlPrefix':'gs://b','entityFilter':{'kinds':['None']}}");
    cr_assert(import(t, "q", url, "") == 0);
}

/* An import takes one export, and all of it. */
BED_TEST(one_whole_export)
{
    switch_on(t);
    put_some(t);
    const char *url = export(t, "{'outputUrlPrefix':'gs://b/x'}");
    export(t, "{'outputUrlPrefix':'gs://b/x/below'}");
    cr_assert(import(t, "q", url, "") == 60);
    export(t, "{'outputUrlPrefix':'gs://b/y'}");
    bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, "several exports", "{'inputUrl':'gs://b'}");
    OK(ch_file_write_all(t->server->env, "/exports/b/y/all_namespaces/all_kinds/output-0",
                         BASE_BYTES_EMPTY));
    bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, "have 0 bytes", "{'inputUrl':'gs://b/y'}");
    static const char *const lost[] = { "output-0", "all_namespaces_all_kinds.export_metadata" };
    for (size_t i = 0; i < 2; i++) {
        const char *path =
            base_arena_printf(&t->arena, "/exports/b/y/all_namespaces/all_kinds/%s", lost[i]);
        OK(ch_file_remove(t->server->env, path));
        bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, lost[i], "{'inputUrl':'gs://b/y'}");
    }
}

/* An export is one snapshot: what changes while it runs is exported as it was. Meanwhile the
 * operation says so, to any server. */
BED_TEST(one_snapshot)
{
    switch_on(t);
    put_some(t);
    bed_second(t);
    t->store.looks_max = 5; /* rows a page */
    t->store.scan_us = 1000000;
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    cr_assert(!o->done && metadata_of(t, o)->common->state == STATE(PROCESSING));
    ch_sleep_until(t->env, ch_in(t->env, 8 * CH_S));
    t->client = t->second;
    o = bed_call(t, GET_OPERATION, "{'name':'%s'}", name_of(t, o));
    int64_t done = metadata_of(t, o)->progress_entities->work_completed;
    cr_assert(!o->done && done > 0 && done < 60, "%lld", (long long)done);
    put(t, "", "City", 30, "'n':{'integerValue':'1000'}");
    put(t, "", "City", 31, "'n':{'integerValue':'1000'}");
    o = wait_for(t, o);
    cr_assert(metadata_of(t, o)->progress_entities->work_completed == 60);
    t->client = t->first;
    cr_assert(import(t, "q", "gs://b/x", "") == 60);
    cr_assert(count(t, "q", "", "SELECT * FROM City WHERE n = 1000") == 0);
}

/* A cancelled export ends as cancelled and leaves no files, so that another can have its place. */
BED_TEST(cancelled)
{
    switch_on(t);
    put_some(t);
    t->store.looks_max = 2;
    t->store.scan_us = 1000000;
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    bed_fails(t, EXPORT, BASE_ALREADY_EXISTS, "has files already",
              "{'outputUrlPrefix':'gs://b/x'}");
    bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, "under way", "{'inputUrl':'gs://b/x'}");
    bed_fails(t, DELETE_OPERATION, BASE_FAILED_PRECONDITION, "cancel it first", "{'name':'%s'}",
              name_of(t, o));
    bed_call(t, CANCEL_OPERATION, "{'name':'%s'}", name_of(t, o));
    o = wait_for(t, o);
    cr_assert(o->error && o->error->code == BASE_CANCELLED);
    cr_assert(metadata_of(t, o)->common->state == STATE(CANCELLED));
    t->store.scan_us = 0;
    export(t, "{'outputUrlPrefix':'gs://b/x'}");
    const Google__Longrunning__ListOperationsResponse *list =
        bed_call(t, LIST_OPERATIONS, "{'name':'projects/p/operations','pageSize':1}");
    const char *first = name_of(t, list->operations[0]);
    cr_assert(list->n_operations == 1 && list->next_page_token.len > 0);
    list = bed_call(t, LIST_OPERATIONS,
                    "{'pageSize':1,'name':'projects/p/operations','pageToken':'%s'}",
                    base_bytes_cstr(&t->arena, ch_bytes_of(list->next_page_token)));
    cr_assert(list->n_operations == 1 && list->next_page_token.len == 0);
    cr_assert(strcmp(first, name_of(t, list->operations[0])) < 0);
    bed_call(t, DELETE_OPERATION, "{'name':'%s'}", name_of(t, o));
    list = bed_call(t, LIST_OPERATIONS, "{'name':'projects/p/operations'}");
    cr_assert(list->n_operations == 1 && list->operations[0]->done);
    bed_fails(t, GET_OPERATION, BASE_NOT_FOUND, "no operation", "{'name':'%s'}", name_of(t, o));
}

/* A cancelled export removes only its own files, not those of an export in a folder below it. */
BED_TEST(cancelled_above_another)
{
    switch_on(t);
    put_some(t);
    t->store.looks_max = 1;
    t->store.scan_us = 10000000;
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    const char *below =
        export(t, "{'outputUrlPrefix':'gs://b/x/y','entityFilter':{'kinds':['None'],"
                  "'namespaceIds':['']}}");
    bed_call(t, CANCEL_OPERATION, "{'name':'%s'}", name_of(t, o));
    o = wait_for(t, o);
    cr_assert(o->error && o->error->code == BASE_CANCELLED);
    import(t, "q", below, "");
}

/* An export that fails says why, and leaves no files: when the disk is full, and when it has lost
 * the hold that lets it outlast the retention. */
BED_TEST(failed_export)
{
    switch_on(t);
    put_some(t);
    ch_sim_disk_limit(t->node, 1000);
    operation *o = wait_for(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"));
    cr_assert(o->error && o->error->code == BASE_RESOURCE_EXHAUSTED, "%s", bed_json(t, o));
    cr_assert(metadata_of(t, o)->common->state == STATE(FAILED));
    ch_sim_disk_limit(t->node, 0);
    t->store.looks_max = 5;
    t->store.scan_us = 1000000;
    t->store.kept_us = 6000000;
    export(t, "{'outputUrlPrefix':'gs://b/held'}");
    o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        t->store.holds[i].at = 0;
    o = wait_for(t, o);
    cr_assert(o->error && o->error->code == BASE_FAILED_PRECONDITION);
    cr_assert(strstr(base_bytes_cstr(&t->arena, ch_bytes_of(o->error->message)), "took longer"));
    t->store.kept_us = t->store.scan_us = 0;
    export(t, "{'outputUrlPrefix':'gs://b/x'}");
}

/* A damaged file ends the import with its name and place. */
BED_TEST(damaged_file)
{
    switch_on(t);
    put_some(t);
    export(t, "{'outputUrlPrefix':'gs://b/x'}");
    ch_sim_disk_flip(t->node, "/exports/b/x/all_namespaces/all_kinds/output-0", 1000, 3);
    operation *o = wait_for(t, bed_call(t, IMPORT, "{'projectId':'q','inputUrl':'gs://b/x'}"));
    const char *text = o->error ? base_bytes_cstr(&t->arena, ch_bytes_of(o->error->message)) : "";
    cr_assert(o->error && o->error->code == BASE_DATA_LOSS && strstr(text, "output-0: at byte "),
              "%s", text);
}

/* A URL cannot lead out of the folder for exports, and without such a folder there is neither
 * export nor import. */
BED_TEST(places)
{
    static const char *const bad[] = {
        "",          "b/x",        "gs://",       "gs:///x",  "gs://../x",       "gs://b/..",
        "gs://b//x", "gs://b/./x", "gs://b/x/..", "file://b", "gs://b/../../etc"
    };
    bed_fails(t, EXPORT, BASE_FAILED_PRECONDITION, "--export-dir", "{'outputUrlPrefix':'gs://b'}");
    bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, "--export-dir", "{'inputUrl':'gs://b'}");
    switch_on(t);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        bed_fails(t, EXPORT, BASE_INVALID_ARGUMENT, "gs://BUCKET/PATH", "{'outputUrlPrefix':'%s'}",
                  bad[i]);
        bed_fails(t, IMPORT, BASE_INVALID_ARGUMENT, "gs://BUCKET/PATH", "{'inputUrl':'%s'}",
                  bad[i]);
    }
    bed_fails(t, IMPORT, BASE_NOT_FOUND, "/exports/b/x", "{'inputUrl':'gs://b/x'}");
    bed_fails(t, CANCEL_OPERATION, BASE_NOT_FOUND, "no operation",
              "{'name':'projects/p/operations/export-1'}");
}

/* ---- resuming exports ---- */

/* Makes exports slow, with many small files, on a store that keeps old states for seconds. */
static CH_WAITS void make_resumable(struct bed *t)
{
    switch_on(t);
    t->argv[4] = "--export-dir=/exports"; /* for restarts and the second server */
    put_some(t);
    t->server->export_file_bytes = 500;
    t->store.looks_max = 7;
    t->store.scan_us = 1000000;
    t->store.kept_us = 3000000;
}

static CH_WAITS void pass(struct bed *t, ch_time time)
{
    ch_sleep_until(t->env, ch_in(t->env, time));
}

static size_t hold_count(const struct bed *t)
{
    size_t held = 0;
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        held += t->store.holds[i].at != 0;
    return held;
}

/* The names of the files in /exports/b/NAME, and their contents but for the times. */
static CH_WAITS struct base_bytes contents_of(struct bed *t, const char *name)
{
    const char *folder = base_arena_printf(&t->arena, "/exports/b/%s", name);
    struct ch_s3_object *files;
    struct base_buf all = { 0 }, one = { 0 };
    size_t file_count;
    OK(qry_files_below((struct ch_objects){ t->server->env }, folder, &t->arena, &files,
                       &file_count));
    for (size_t i = 0; i < file_count; i++) {
        base_buf_clear(&one);
        cr_assert(ch_sim_disk_peek(t->node, files[i].url, &one));
        base_buf_put_str(&all, files[i].url + strlen(folder));
        if (strstr(files[i].url, "/output-"))
            base_buf_put_bytes(&all, base_buf_bytes(&one));
        struct base_bytes rest = base_buf_bytes(&one);
        struct qry_wire_field times;
        if (strstr(files[i].url, ".export_metadata") && qry_wire_take(&rest, &times))
            base_buf_put_bytes(&all, rest);
    }
    base_buf_free(&one);
    return base_buf_keep(&t->arena, &all);
}

/* Whenever its server loses power, stops or stands still, an export ends with the same files as an
 * undisturbed one, though entities change and the store would have dropped the snapshot. */
BED_TEST(an_interrupted_export_goes_on)
{
    static const char *const filters[] = {
        "{}", "{'kinds':['City','a/b']}", "{'kinds':['None','City'],'namespaceIds':['other','']}"
    };
    static const char request[] = "{'outputUrlPrefix':'gs://b/%s/x','entityFilter':%s}";
    int interrupted = 0;
    make_resumable(t);
    for (int turn = 0; turn < 60; turn++) {
        const char *calm = base_arena_printf(&t->arena, "calm%d", turn),
                   *rough = base_arena_printf(&t->arena, "rough%d", turn);
        t->server->export_file_bytes = 500;
        operation *first = wait_for(t, bed_call(t, EXPORT, request, calm, filters[turn % 3])),
                  *o = bed_call(t, EXPORT, request, rough, filters[turn % 3]);
        put(t, "other", "City", 1 + turn,
            base_arena_printf(&t->arena, "'n':{'integerValue':'%d'}", turn));
        for (int fault = 0; fault < 2; fault++) {
            pass(t, (ch_time)(ch_sim_random(t->sim) % (9 * CH_S)));
            interrupted += hold_count(t) > 0;
            if (turn % 4 == 0) {
                ch_sim_pause(t->node, true);
                pass(t, 10 * CH_S);
                ch_sim_pause(t->node, false);
                continue;
            }
            if (turn % 4 > 1)
                ch_sim_crash(t->node);
            else
                ch_sim_stop_begin(t->node);
            pass(t, 100 * CH_S);
            ch_sim_start(t->node, ch_service_main, &t->args);
            pass(t, 5 * CH_S);
        }
        ends_well(t, o = wait_for(t, o));
        cr_assert_eq(o->base.n_unknown_fields, 0);
        cr_assert(ch_proto_equal(&metadata_of(t, o)->progress_entities->base,
                                 &metadata_of(t, first)->progress_entities->base));
        cr_assert(base_bytes_eq(contents_of(t, calm), contents_of(t, rough)), "turn %d", turn);
        pass(t, 20 * CH_S);
        cr_assert_eq(hold_count(t), 0);
    }
    cr_assert_geq(interrupted, 60);
    t->store.kept_us = t->store.scan_us = 0;
    cr_assert_eq(import(t, "q", "gs://b/rough0/x", ""), 60);
}

/* A server on a host without the files leaves the export to one that has them. */
BED_TEST(only_a_server_with_the_files_goes_on)
{
    make_resumable(t);
    bed_second(t);
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"),
              *unwanted = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/y'}");
    pass(t, 4 * CH_S);
    ch_sim_crash(t->node);
    pass(t, 600 * CH_S);
    t->client = t->second;
    o = bed_call(t, GET_OPERATION, "{'name':'%s'}", name_of(t, o));
    cr_assert(!o->done && o->base.n_unknown_fields == 0);
    bed_call(t, CANCEL_OPERATION, "{'name':'%s'}", name_of(t, unwanted));
    cr_assert_eq(wait_for(t, unwanted)->error->code, BASE_CANCELLED);
    ch_sim_start(t->node, ch_service_main, &t->args);
    ends_well(t, o = wait_for(t, o));
    cr_assert_eq(metadata_of(t, o)->progress_entities->work_completed, 60);
}

/* An outage of the store only delays an export. One that fails, or is cancelled in a later attempt,
 * gives up its hold. */
BED_TEST(a_resumable_export_ends)
{
    make_resumable(t);
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/outage'}");
    pass(t, 4 * CH_S);
    t->store.down = "down";
    pass(t, 100 * CH_S);
    t->store.down = NULL;
    ends_well(t, wait_for(t, o));

    ch_sim_disk_limit(t->node, ch_sim_disk_used(t->node) + 1500);
    o = wait_for(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"));
    cr_assert(o->error && o->error->code == BASE_RESOURCE_EXHAUSTED, "%s", bed_json(t, o));
    cr_assert_eq(contents_of(t, "x").len, 0);
    ch_sim_disk_limit(t->node, 0);

    o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    pass(t, 4 * CH_S);
    bed_restart(t);
    bed_call(t, CANCEL_OPERATION, "{'name':'%s'}", name_of(t, o));
    cr_assert_eq(wait_for(t, o)->error->code, BASE_CANCELLED);
    cr_assert_eq(contents_of(t, "x").len, 0);
}

/* Stops the server, and leaves the export as one that began at feature level 3 or 4. It has no
 * 'A' row. At level 3 it has no checkpoint, and at 4 one without the fields of later levels. */
static CH_WAITS void crash_at_level(struct bed *t, const operation *o, uint32_t level)
{
    char flag[64];
    const struct txn_client_options options = { .target =
                                                    strchr(double_flag(&t->store, flag), '=') + 1,
                                                .generations = true };
    struct txn_client *txn = txn_client_new(t->env, &options);
    const char *id = strrchr(name_of(t, o), '/') + 1;
    struct txn_write writes[] = {
        { .key = qry_record_key(&t->arena, QRY_API_ROW, BASE_BYTES_LIT("p"), id) },
        { .key = qry_record_key(&t->arena, QRY_ACTIVE_ROW, BASE_BYTES_LIT("p"), id),
          .is_delete = true },
    };
    Strata__Queryapi__V1__ExportTrailer trailer = STRATA__QUERYAPI__V1__EXPORT_TRAILER__INIT;
    struct base_buf value = { 0 };
    struct txn_value stored;
    struct qry_api_row row;
    ch_sim_crash(t->node);
    OK(txn_get(txn, QRY_OPERATIONS, 0, &writes[0].key, 1, CH_NEVER, &t->arena, &stored, NULL));
    OK(qry_api_row_read(&t->arena, stored.value, 0, 0, &row));
    cr_assert(row.checkpoint);
    trailer.checkpoint = row.checkpoint;
    row.checkpoint->listed = row.checkpoint->array_meanings = false;
    row.checkpoint->home = row.checkpoint->waits_for = ch_data_str("");
    row.checkpoint->active_us = 0;
    cr_assert_eq(ch_message_level(&trailer.base), 4);
    base_buf_put_bytes(&value, ch_proto_bytes(&t->arena, &row.operation->base));
    if (level == 4)
        base_buf_put_bytes(&value, ch_proto_bytes(&t->arena, &trailer.base));
    writes[0].value = base_buf_keep(&t->arena, &value);
    const struct qry_database operations = {
        .env = t->env, .txn = txn, .name = QRY_OPERATIONS, .deadline = CH_NEVER, .arena = &t->arena
    };
    OK(qry_database_write(operations, (struct txn_commit){ 0 }, writes, 2));
    txn_client_free(txn);
}

/* No server can go on with it, so it is reported as failed, not as running for ever. */
BED_TEST(an_export_of_level_3_fails_with_its_server)
{
    switch_on(t);
    put_some(t);
    t->store.looks_max = 2;
    t->store.scan_us = 1000000;
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    ch_sleep_until(t->env, ch_in(t->env, 7 * CH_S));
    crash_at_level(t, o, 3);
    ch_sim_start(t->node, ch_service_main, &t->args);
    pass(t, 2 * CH_S);
    o = wait_for(t, o);
    cr_assert(o->error && o->error->code == BASE_UNAVAILABLE, "%s", bed_json(t, o));
    cr_assert(strstr(bed_json(t, o), "in another folder"), "%s", bed_json(t, o));
    cr_assert(metadata_of(t, o)->common->state == STATE(FAILED));
    switch_on(t);
    bed_fails(t, IMPORT, BASE_FAILED_PRECONDITION, "interrupted", "{'inputUrl':'gs://b/x'}");
}

BED_TEST(an_export_of_level_4_goes_on)
{
    make_resumable(t);
    ends_well(t, wait_for(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/calm/x'}")));
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/rough/x'}");
    pass(t, 4 * CH_S);
    crash_at_level(t, o, 4);
    pass(t, 100 * CH_S);
    ch_sim_start(t->node, ch_service_main, &t->args);
    pass(t, 5 * CH_S);
    ends_well(t, wait_for(t, o));
    cr_assert(base_bytes_eq(contents_of(t, "calm"), contents_of(t, "rough")));
    pass(t, 20 * CH_S);
    cr_assert_eq(hold_count(t), 0);
}

BED_TEST(an_export_of_level_4_fails_after_an_hour_without_a_server)
{
    make_resumable(t);
    operation *o = bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}");
    crash_at_level(t, o, 4);
    pass(t, 3700 * CH_S);
    ch_sim_start(t->node, ch_service_main, &t->args);
    pass(t, 20 * CH_S);
    cr_assert_eq(wait_for(t, o)->error->code, BASE_UNAVAILABLE);
    cr_assert_eq(hold_count(t), 0);
}

/* ---- files that others have written ---- */

/* Appends an entity of this namespace to a file that has *size bytes. */
static CH_WAITS void append(struct bed *t, struct ch_env *env, const char *path, uint64_t *size,
                            const char *name_space)
{
    const qry_commit_request *commit =
        bed_request(t, COMMIT,
                    "{'mutations':[{'upsert':{'key':{'partitionId':{'namespaceId':'%s'},"
                    "'path':[{'kind':'A','id':'1'}]}}}]}",
                    name_space);
    struct base_buf record = { 0 }, out = { 0 };
    struct ch_file *file;
    uint64_t at = *size;
    qry_entity_proto_put(&record, commit->mutations[0]->upsert);
    qry_log_put(&out, size, base_buf_keep(&t->arena, &record));
    struct base_bytes bytes = base_buf_keep(&t->arena, &out);
    OK(ch_file_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE, &file));
    OK(ch_file_write(file, at, &bytes, 1, true));
    ch_file_close(file);
}

/* Somebody still copies the file. The reader ends where the file did, and the server lives. */
BED_TEST(file_that_grows_while_it_is_read)
{
    struct qry_import file = { { { t->env }, "/output-0" } };
    qry_entity *entity;
    uint64_t size = 0;
    append(t, t->env, "/output-0", &size, "");
    OK(qry_import_next(&file, &t->arena, &entity));
    append(t, t->env, "/output-0", &size, "");
    OK(qry_import_next(&file, &t->arena, &entity));
    cr_assert(!entity);
    qry_import_close(&file);
}

/* An error's text may be cut within a character. Its operation must stay readable, because each
 * new export and import reads all of the project's. */
BED_TEST(error_that_is_no_text)
{
    const char *name_space = "";
    uint64_t size = 0;
    for (int i = 0; i < 100; i++)
        name_space = base_arena_printf(&t->arena, "%s\xc3\xa4", name_space);
    switch_on(t);
    export(t, "{'outputUrlPrefix':'gs://b/x'}");
    append(t, t->server->env, "/exports/b/output-0", &size, name_space);
    operation *o = wait_for(t, bed_call(t, IMPORT, "{'inputUrl':'gs://b/output-0'}"));
    cr_assert(o->error && o->error->code == BASE_INVALID_ARGUMENT);
    export(t, "{'outputUrlPrefix':'gs://b/y'}");
}

static CH_WAITS void rest_gives(struct bed *t, const char *path, const char *body, int code,
                                const char *part)
{
    const char *reply =
        bed_rest(t, "POST", path, "application/json", "", base_bytes_str(body), code);
    cr_assert(strstr(reply, part), "%s gave %s", body, reply);
}

/* dsadmin takes the reply of a REST call for the outcome. So the work is done by then, its response
 * is JSON, and a failure is an HTTP error. No path leads out of --export-dir. */
BED_TEST(rest_replies_with_the_outcome)
{
    static const char *const outside[] = { "/tmp/x", "../x", "file:///x", "gs://../x",
                                           "gs://b/../../x" };
    static const char out[] = "/v1/projects/p:export", in[] = "/v1/projects/q:import";
    switch_on(t);
    put_some(t);
    rest_gives(t, out, "{\"output_url_prefix\":\"gs://b/x/\"}", 200,
               "\"response\":{\"@type\":\"type.googleapis.com/google.datastore.admin.v1."
               "ExportEntitiesResponse\",\"outputUrl\":\"gs://b/x/x.overall_export_metadata\"}");
    rest_gives(t, in, "{\"input_url\":\"gs://b/x/x.overall_export_metadata\"}", 200,
               "ImportEntitiesMetadata\",\"common\":{");
    cr_assert_eq(count(t, "q", "", "SELECT * FROM City"), 30u);
    rest_gives(t, in, "{\"input_url\":\"gs://b/x\"}", 200,
               "\"response\":{\"@type\":\"type.googleapis.com/google.protobuf.Empty\"}");
    OK(ch_file_write_all(t->server->env, "/exports/b/output-0",
                         BASE_BYTES_LIT("this is no export")));
    rest_gives(t, in, "{\"input_url\":\"gs://b/output-0\"}", 500, "DATA_LOSS");
    for (size_t i = 0; i < sizeof(outside) / sizeof(outside[0]); i++) {
        rest_gives(t, out,
                   base_arena_printf(&t->arena, "{\"output_url_prefix\":\"%s/\"}", outside[i]), 400,
                   "--export-dir");
        rest_gives(t, in, base_arena_printf(&t->arena, "{\"input_url\":\"%s\"}", outside[i]), 400,
                   "--export-dir");
    }
}

static CH_WAITS const char *documents(struct bed *t, const char *call, const char *body, int code)
{
    const char *url = base_arena_printf(&t->arena, "/v1/projects/p/databases/%s", call);
    const char *text = bed_rest(t, *body ? "POST" : "GET", url, "", "", base_bytes_str(body), code);
    const char *name = strstr(text, "projects/");
    if (code != 200 || !*body)
        return text;
    name = base_arena_printf(&t->arena, "%.*s", (int)strcspn(name, "\""), name);
    bed_call(t, WAIT_OPERATION, "{'name':'%s','timeout':'900s'}", name);
    return documents(t, name + strlen("projects/p/databases/"), "", 200);
}

/* FirestoreAdmin exports any database, as it was at a time, and imports into any. Its URLs stay
 * below --export-dir too. */
BED_TEST(documents_of_any_database)
{
    static const char city[] = "{'databaseId':'one','mode':'NON_TRANSACTIONAL','mutations':[{'"
                               "insert':{'key':{'path':[{'kind':'%s'}]}}}]}";
    switch_on(t);
    bed_call(t, COMMIT, city, "City");
    bed_call(t, COMMIT, city, "Town");
    const qry_lookup_reply *then =
        bed_call(t, LOOKUP, "{'databaseId':'one','keys':[{'path':[{'kind':'A','id':'1'}]}]}");
    const char *time = bed_json(t, then->read_time);
    bed_call(t, COMMIT, city, "City");
    const char *text = documents(
        t, "one:exportDocuments",
        base_arena_printf(
            &t->arena,
            "{\"outputUriPrefix\":\"gs://b/x\",\"collectionIds\":[\"City\"],\"snapshotTime\":%s}",
            time),
        200);
    cr_assert(strstr(text, "ExportDocumentsResponse\",\"outputUriPrefix\":\"gs://b/x\"") &&
                  strstr(text, base_arena_printf(&t->arena, "\"snapshotTime\":%s", time)),
              "%s", text);
    text = documents(t, "two:importDocuments", "{\"inputUriPrefix\":\"gs://b/x\"}", 200);
    cr_assert(strstr(text, "\"inputUriPrefix\":\"gs://b/x\"") && strstr(text, "SUCCESSFUL"), "%s",
              text);
    const qry_run_query_reply *found = bed_call(t, RUN_QUERY, "{'databaseId':'two','query':{}}");
    cr_assert_eq(found->batch->n_entity_results, 1u);
    cr_assert_eq(count(t, "p", "", "SELECT * FROM City"), 0u);
    text = documents(t, "two/operations", "", 200);
    cr_assert(strstr(text, "ImportDocumentsMetadata") && !strstr(text, "Export"), "%s", text);
    documents(t, "one:exportDocuments",
              "{\"outputUriPrefix\":\"gs://b/y\",\"snapshotTime\":\"2999-01-01T00:00:00Z\"}", 400);
    documents(t, "one:exportDocuments", "{\"outputUriPrefix\":\"gs://b/../../y\"}", 400);
    documents(t, "one:exportDocuments", "{\"outputUriPrefix\":\"/y\"}", 400);
    documents(t, "one:importDocuments", "{\"inputUriPrefix\":\"gs://../exports/b/x\"}", 400);
}
