/* On full disks, whatever frees space works, although it writes records of its own. Whatever needs
 * space says that there is none. */
#include "bed.h"
#include "server/lifecycle.h"

#define D "projects/p/databases/d"
#define CALL(run, ...) bed_call(t, bed_method(run), __VA_ARGS__)
#define REFUSED(run, ...) \
    bed_fails(t, bed_method(run), BASE_RESOURCE_EXHAUSTED, "no space", __VA_ARGS__)
#define PROTECTION(state) \
    "{'database':{'name':'" D "','deleteProtectionState':'DELETE_PROTECTION_" state "'}}"
#define TTL(property, config)                                                              \
    "{'updateMask':'ttlConfig','field':{'name':'" D "/collectionGroups/A/fields/" property \
    "'" config "}}"
#define INDEX                                                                      \
    "{'parent':'" D "/collectionGroups/"                                           \
    "A','index':{'apiScope':'DATASTORE_MODE_API','queryScope':'COLLECTION_GROUP'," \
    "'shardCount':2,'fields':["                                                    \
    "{'fieldPath':'a','order':'ASCENDING'},{'fieldPath':'b','order':'ASCENDING'}]}}"
#define BULK_DELETE "{'name':'" D "','collectionIds':['A']}"
#define EXPORT_TO(path) "{'name':'" D "','outputUriPrefix':'gs://b/" path "'}"
#define IMPORT_FROM(path) "{'name':'projects/p/databases/e','inputUriPrefix':'gs://b/" path "'}"

enum { ENTITIES = 20 };

static CH_WAITS void begin(struct bed *t)
{
    for (int id = 1; id <= ENTITIES; id++)
        bed_call(t, COMMIT,
                 "{'databaseId':'d','mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':"
                 "{'path':[{'kind':'A','id':'%d'}]},'properties':{'a':{'integerValue':'1'},"
                 "'b':{'timestampValue':'1971-01-01T00:00:00Z'}}}}]}",
                 id);
    struct qry_config *config = (struct qry_config *)t->server->config;
    config->statistics_every = 0;
    config->export_dir = "/exports";
}

/* Work on all entities then lasts long enough to record its progress. */
static void slow_down(struct bed *t)
{
    t->store.looks_max = 2;
    t->store.scan_us = 1000000;
}

static size_t rows(struct bed *t, const char *prefix)
{
    return double_count(&t->store, "p/d", base_bytes_str(prefix));
}

static CH_WAITS void rows_go(struct bed *t, const char *prefix)
{
    for (int waited_s = 0; rows(t, prefix) > 0; waited_s++) {
        cr_assert_lt(waited_s, 600, "%zu rows stay", rows(t, prefix));
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
        bed_drop_ended(t, "p/d");
    }
}

static CH_WAITS void *call_on(struct bed *t, int method, const qry_operation *operation)
{
    return bed_call(t, method, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(operation->name)));
}

static CH_WAITS void ends_with(struct bed *t, enum base_code code, const qry_operation *begun)
{
    const qry_operation *ended = call_on(t, WAIT_OPERATION, begun);
    bool failed = ended->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR;
    cr_assert(ended->done);
    cr_assert_eq(failed ? ended->error->code : 0, (int)code, "%s", bed_json(t, ended));
}

BED_TEST(a_bulk_delete_is_cancelled_and_repeated)
{
    begin(t);
    slow_down(t);
    t->store.full = true;
    qry_operation *first = CALL(qry_documents_delete, BULK_DELETE);
    call_on(t, CANCEL_OPERATION, first);
    ends_with(t, BASE_CANCELLED, first);
    call_on(t, DELETE_OPERATION, first);
    cr_assert_gt(rows(t, "E"), 0);
    ends_with(t, BASE_OK, CALL(qry_documents_delete, BULK_DELETE));
    cr_assert_eq(rows(t, ""), BED_NEW_ROWS);
}

BED_TEST(a_protected_database_is_deleted)
{
    begin(t);
    CALL(qry_database_update, PROTECTION("ENABLED"));
    t->server->client_keys = true; /* so the project's list lacks it, as after a restore */
    t->store.full = true;
    CALL(qry_database_update, PROTECTION("DISABLED"));
    REFUSED(qry_database_update, PROTECTION("ENABLED"));
    CALL(qry_database_delete, "{'name':'" D "'}");
    rows_go(t, "E");
}

BED_TEST(a_reset_tells_the_ledger)
{
    begin(t);
    ((struct qry_config *)t->server->config)->allow_reset = true;
    /* A simulated server keeps no ledger, and a reset only asks whether there is one. */
    t->server->ledger = base_arena_alloc(&t->arena, 1);
    t->store.full = true;
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
    t->server->ledger = NULL;
    cr_assert_eq(double_count(&t->store, "usage", BASE_BYTES_LIT("Sp/d")), 1);
    rows_go(t, "E");
}

BED_TEST(a_time_to_live_is_replaced)
{
    begin(t);
    CALL(qry_field_update, TTL("a", ",'ttlConfig':{}"));
    t->store.full = true;
    CALL(qry_field_update, TTL("a", ""));
    CALL(qry_field_update, TTL("b", ",'ttlConfig':{}"));
    rows_go(t, "E");
}

BED_TEST(an_index_with_settings_is_deleted)
{
    begin(t);
    ends_with(t, BASE_OK, CALL(qry_firestore_index_create, INDEX));
    cr_assert_eq(rows(t, "C"), ENTITIES);
    t->store.full = true;
    CALL(qry_firestore_index_delete, "{'name':'" D "/collectionGroups/A/indexes/1'}");
    rows_go(t, "C");
    REFUSED(qry_firestore_index_create, INDEX);
}

BED_TEST(a_build_reports_full_disks_and_resumes)
{
    static const char yaml[] = "indexes: [{kind: A, properties: [{name: a}, {name: b}]}]";
    begin(t);
    slow_down(t);
    qry_operation *build = CALL(qry_firestore_index_create, INDEX);
    t->store.full = true;
    REFUSED(qry_indexes_load, "{'databaseId':'d','yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    t->store.full = false;
    ends_with(t, BASE_OK, build);
    cr_assert_eq(rows(t, "C"), ENTITIES);
}

/* An export that stalled would keep its hold, and with it all that is deleted meanwhile. */
BED_TEST(exports_and_imports_end)
{
    begin(t);
    ends_with(t, BASE_OK, CALL(qry_firestore_export, EXPORT_TO("x")));
    slow_down(t);
    t->store.delay_us_max = 200000;
    qry_operation *export = CALL(qry_firestore_export, EXPORT_TO("y")),
                  *import = CALL(qry_firestore_import, IMPORT_FROM("x"));
    t->store.full = true;
    ends_with(t, BASE_RESOURCE_EXHAUSTED, import);
    ends_with(t, BASE_RESOURCE_EXHAUSTED, export);
    REFUSED(qry_firestore_export, EXPORT_TO("y"));
    REFUSED(qry_firestore_import, IMPORT_FROM("x"));
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        cr_assert_eq(t->store.holds[i].at, 0);
}
