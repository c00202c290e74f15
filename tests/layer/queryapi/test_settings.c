/* google.firestore.admin.v1: what is set for a database stays set, in it alone, and what cannot be
 * set is refused by name. */
#include "bed.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/longrunning/operations.strata.h"

typedef Google__Longrunning__Operation operation;
typedef Google__Firestore__Admin__V1__Database database;
typedef Google__Firestore__Admin__V1__ListDatabasesResponse databases;
typedef Google__Firestore__Admin__V1__Field field;
typedef Google__Firestore__Admin__V1__ListFieldsResponse fields;

#define DEFAULT "projects/p/databases/(default)"
#define OTHER "projects/p/databases/other"
#define FIELD(kind, name) "/collectionGroups/" kind "/fields/" name
#define OPTIMISTIC GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__CONCURRENCY_MODE__OPTIMISTIC
#define PESSIMISTIC GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__CONCURRENCY_MODE__PESSIMISTIC

#define CALL(run, ...) bed_call(t, bed_method(run), __VA_ARGS__)
#define REFUSED(run, code, text, ...) bed_fails(t, bed_method(run), code, text, __VA_ARGS__)

static CH_WAITS int mode_of(struct bed *t, const char *name)
{
    return (int)((database *)CALL(qry_database_get, "{'name':'%s'}", name))->concurrency_mode;
}

static CH_WAITS const field *get(struct bed *t, const char *name)
{
    return CALL(qry_field_get, "{'name':'%s'}", name);
}

/* The mode is a setting of one database. An operation on it is done at once, and can be asked for
 * by its name. */
BED_TEST(concurrency_mode)
{
    cr_assert_eq(mode_of(t, DEFAULT), OPTIMISTIC);
    operation *done = CALL(qry_database_update,
                           "{'database':{'name':'" OTHER "','concurrencyMode':'PESSIMISTIC'},"
                           "'updateMask':'concurrencyMode'}");
    cr_assert(done->done);
    done = CALL(qry_operation_get, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(done->name)));
    cr_assert(done->done && done->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);
    cr_assert_eq(mode_of(t, OTHER), PESSIMISTIC);
    cr_assert_eq(mode_of(t, DEFAULT), OPTIMISTIC);
    databases *all = CALL(qry_databases_list, "{'parent':'projects/p'}");
    cr_assert_eq(all->n_databases, 2u, "the default one needs no creating");
    for (const char *id = "abc"; *id; id++)
        bed_call(t, COMMIT,
                 "{'projectId':'%s','databaseId':'%c','mode':'NON_TRANSACTIONAL','mutations':[{"
                 "'insert':{'key':{'path':[{'kind':'A','id':'1'}]}}}]}",
                 *id == 'b' ? "p2" : "p", *id);
    all = CALL(qry_databases_list, "{'parent':'projects/p'}");
    cr_assert_eq(all->n_databases, 4u);
    cr_assert(base_bytes_eq_str(ch_bytes_of(all->databases[2]->name), "projects/p/databases/c"));
    REFUSED(qry_database_update, BASE_INVALID_ARGUMENT, "no field \"color\"",
            "{'database':{'name':'" OTHER "'},'updateMask':'color'}");
    REFUSED(qry_database_update, BASE_UNIMPLEMENTED, "OPTIMISTIC_WITH_ENTITY_GROUPS",
            "{'database':{'name':'" OTHER "','concurrencyMode':'OPTIMISTIC_WITH_ENTITY_GROUPS'}}");
    cr_assert_eq(mode_of(t, OTHER), PESSIMISTIC);
}

static CH_WAITS void set(struct bed *t, const char *name, const char *config)
{
    operation *done =
        CALL(qry_field_update, "{'field':{'name':'%s'%s},'updateMask':'ttlConfig'}", name, config);
    cr_assert(done->done);
    done = CALL(qry_operation_get, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(done->name)));
    cr_assert(done->done && done->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);
}

/* A kind has one property that its entities expire by. Kinds and databases do not meddle with each
 * other, nor do changes at the same time. */
BED_TEST(times_to_live)
{
    cr_assert_null(get(t, DEFAULT FIELD("A", "at"))->ttl_config);
    set(t, DEFAULT FIELD("B", "at"), ",'ttlConfig':{}");
    set(t, DEFAULT FIELD("A", "`a.b`"), ",'ttlConfig':{'expirationOffset':'90s'}");
    const field *dotted = get(t, DEFAULT FIELD("A", "`a.b`"));
    cr_assert_eq(dotted->ttl_config->expiration_offset->seconds, 90);
    cr_assert(base_bytes_eq_str(ch_bytes_of(dotted->name), DEFAULT FIELD("A", "`a.b`")));
    cr_assert_null(get(t, OTHER FIELD("B", "at"))->ttl_config);
    REFUSED(qry_field_update, BASE_FAILED_PRECONDITION, "\"a.b\" already",
            "{'field':{'name':'" DEFAULT FIELD("A", "at") "','ttlConfig':{}}}");
    REFUSED(qry_field_update, BASE_INVALID_ARGUMENT, "name one property",
            "{'field':{'name':'" DEFAULT FIELD("C", "*") "','ttlConfig':{}}}");
    REFUSED(qry_field_update, BASE_INVALID_ARGUMENT, "whole seconds",
            "{'field':{'name':'" DEFAULT FIELD("C",
                                               "at") "','ttlConfig':{'expirationOffset':'1.5s'}}}");
    REFUSED(qry_field_update, BASE_INVALID_ARGUMENT, "__Stat_Kind__",
            "{'field':{'name':'" DEFAULT FIELD("__Stat_Kind__", "at") "','ttlConfig':{}}}");
    fields *first = CALL(qry_fields_list, "{'parent':'" DEFAULT "/collectionGroups/-','filter':"
                                          "'ttlConfig:*','pageSize':1}");
    cr_assert_eq(first->n_fields, 1u);
    fields *rest =
        CALL(qry_fields_list, "{'parent':'" DEFAULT "/collectionGroups/-','pageToken':'%.*s'}",
             BASE_FMT(ch_bytes_of(first->next_page_token)));
    cr_assert(rest->n_fields == 1 && rest->next_page_token.len == 0);
    cr_assert(base_bytes_eq_str(ch_bytes_of(rest->fields[0]->name), DEFAULT FIELD("B", "at")));
    set(t, DEFAULT FIELD("A", "`a.b`"), "");
    cr_assert_null(get(t, DEFAULT FIELD("A", "`a.b`"))->ttl_config);
    cr_assert_not_null(get(t, DEFAULT FIELD("B", "at"))->ttl_config);
}

static CH_WAITS const char *rest(struct bed *t, const char *verb, const char *path,
                                 const char *query, const char *body, int code)
{
    return bed_rest(t, verb, path, "application/json", query, base_bytes_str(body), code);
}

/* The same over REST, as the public service has the URLs. */
BED_TEST(rest_resources)
{
    const char *text;
    mode_of(t, DEFAULT); /* it serves */
#define HAS(what) cr_assert(strstr(text, what), "%s", text)
    rest(t, "PATCH", "/v1/" DEFAULT, "updateMask=concurrencyMode",
         "{\"concurrencyMode\":\"PESSIMISTIC\"}", 200);
    text = rest(t, "GET", "/v1/" DEFAULT, "", "", 200);
    HAS("\"concurrencyMode\":\"PESSIMISTIC\"");
    text = rest(t, "PATCH", "/v1/" OTHER FIELD("A", "at"), "updateMask=ttlConfig",
                "{\"ttlConfig\":{}}", 200);
    HAS("\"done\":true");
    HAS("admin.v1.Field\",\"name\":\"" OTHER FIELD("A", "at")); /* Terraform's id of the field */
    cr_assert_null(strstr(text, "\"value\":"), "an Any is in base64: %s", text);
    text = rest(t, "GET", "/v1/" OTHER FIELD("A", "at"), "", "", 200);
    HAS("\"ACTIVE\"");
    text = rest(t, "GET", "/v1/" OTHER "/collectionGroups/A/fields", "filter=ttlConfig:*", "", 200);
    HAS(FIELD("A", "at"));
    rest(t, "POST", "/v1/projects/p/indexes", "",
         "{\"kind\":\"A\",\"ancestor\":\"NONE\",\"properties\":[{\"name\":\"v\",\"direction\":"
         "\"ASCENDING\"},{\"name\":\"w\",\"direction\":\"DESCENDING\"}]}",
         200);
    text = rest(t, "GET", "/v1/projects/p/indexes", "pageSize=5", "", 200);
    HAS("\"indexId\":\"1\"");
    text = rest(t, "GET", "/v1/projects/p/operations/create-index-1", "", "", 200);
    HAS("create-index-1");
    HAS("\"indexId\":\"1\"");
    rest(t, "DELETE", "/v1/projects/p/indexes/1", "", "", 200);
    rest(t, "GET", "/v1/projects/p/indexes/7", "", "", 404);
    rest(t, "GET", "/v1/projects/p/indexes", "pageSize=x", "", 400);
    rest(t, "GET", "/v1/projects/p/things", "", "", 404);
}

#define LACKS(what) cr_assert_null(strstr(text, what), "%s", text)

/* The body is JSON with single quotes. */
static CH_WAITS const char *ask(struct bed *t, const char *verb, const char *path,
                                const char *query, const char *body, int code)
{
    char *json = base_arena_strdup(&t->arena, body);
    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    return rest(t, verb, base_arena_printf(&t->arena, "/v1/%s", path), query, json, code);
}

/* Terraform replaces a resource that does not read as it was written. So settings without an effect
 * come back, and an update changes only what it names. */
BED_TEST(settings_without_effect_come_back)
{
    mode_of(t, DEFAULT);
    const char *text = ask(t, "PATCH", OTHER, "",
                           "{'locationId':'nam5','type':'FIRESTORE_NATIVE','tags':{'a':'b'},'"
                           "deleteProtectionState':'DELETE_PROTECTION_ENABLED','uid':'mine'}",
                           200);
    HAS("\"locationId\":\"nam5\"");
    LACKS("mine");
    const database *before = CALL(qry_database_get, "{'name':'" OTHER "'}");
    const char *change = base_arena_printf(
        &t->arena, "{'etag':'%.*s','locationId':'eur3','appEngineIntegrationMode':'ENABLED'}",
        BASE_FMT(ch_bytes_of(before->etag)));
    ask(t, "PATCH", OTHER, "updateMask=appEngineIntegrationMode%2Cetag&alt=json", change, 200);
    ask(t, "PATCH", OTHER, "updateMask=locationId", change, 409);
    bed_restart(t);
    mode_of(t, DEFAULT);
    text = ask(t, "GET", "projects/p/databases", "showDeleted=false", "", 200);
    HAS("\"locationId\":\"nam5\",\"type\":\"FIRESTORE_NATIVE\"");
    HAS("\"appEngineIntegrationMode\":\"ENABLED\"");
    HAS("DELETE_PROTECTION_ENABLED");
    HAS("\"tags\":{\"a\":\"b\"}");
    text = ask(t, "GET", DEFAULT, "", "", 200);
    LACKS("nam5");
    REFUSED(qry_database_update, BASE_INVALID_ARGUMENT, "256 KiB",
            "{'database':{'name':'" OTHER "','locationId':'%0300000d'}}", 0);

    ask(t, "PATCH", OTHER FIELD("A", "at"), "", "{'indexConfig':null,'ttlConfig':{}}", 200);
    text = ask(t, "GET", OTHER FIELD("A", "at"), "", "", 200);
    HAS("\"usesAncestorConfig\":true");
    ask(t, "PATCH", OTHER FIELD("A", "at"), "updateMask.paths=index_config",
        "{'indexConfig':{'indexes':[{'fields':[{'order':'DESCENDING'}]}]}}", 200);
    ask(t, "PATCH", OTHER FIELD("A", "*"), "", "{'indexConfig':{}}", 200);
    text = ask(t, "GET", OTHER FIELD("A", "at"), "", "", 200);
    HAS("DESCENDING");
    HAS("ACTIVE");
    LACKS("usesAncestorConfig");
    fields *all = CALL(qry_fields_list, "{'parent':'" OTHER "/collectionGroups/-'}");
    cr_assert_eq(all->n_fields, 2u);
    cr_assert(base_bytes_eq_str(ch_bytes_of(all->fields[0]->name), OTHER FIELD("A", "*")));
    ask(t, "PATCH", OTHER FIELD("A", "at"), "updateMask=indexConfig,ttlConfig", "{}", 200);
    text = ask(t, "GET", OTHER "/collectionGroups/A/fields",
               "filter=indexConfig.usesAncestorConfig%3Afalse+OR+ttlConfig:*", "", 200);
    HAS(FIELD("A", "*"));
    LACKS(FIELD("A", "at"));
}

#define INDEXES(kind) OTHER "/collectionGroups/" kind "/indexes"
#define INDEX(fields) \
    "{'apiScope':'DATASTORE_MODE_API','queryScope':'COLLECTION_GROUP','fields':[" fields "]}"
#define BY(name, order) "{'fieldPath':'" name "','order':'" order "ENDING'}"
#define SORTED \
    "{'databaseId':'other','gqlQuery':{'queryString':'SELECT * FROM A ORDER BY a, b DESC'}}"

/* FirestoreAdmin's indexes serve the queries of their database, and read as they were stated:
 * gcloud deletes any other. */
BED_TEST(indexes_of_any_database)
{
    static const char stated[] =
        INDEX(BY("a", "ASC") "," BY("`b`", "DESC") "," BY("__name__", "DESC")),
                      plain[] = INDEX(BY("a", "ASC") "," BY("b", "DESC")),
                      vector[] =
                          INDEX("{'fieldPath':'v','vectorConfig':{'dimension':3,'flat':{}}}");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index", SORTED);
    const char *text = ask(t, "POST", INDEXES("A"), "", stated, 200);
    HAS("firestore.admin.v1.IndexOperationMetadata\",\"index\":\"" INDEXES("A") "/1");
    CALL(qry_operation_wait, "{'name':'" OTHER "/operations/create-index-1'}");
    text = ask(t, "GET", OTHER "/operations/create-index-1", "", "", 200);
    HAS("firestore.admin.v1.Index\",\"name\":\"" INDEXES("A") "/1");
    HAS("`b`");
    HAS("__name__");
    bed_call(t, RUN_QUERY, SORTED);
    ask(t, "POST", INDEXES("A"), "", plain, 409);
    ask(t, "POST", INDEXES("B"), "", vector, 200);
    CALL(qry_operation_wait, "{'name':'" OTHER "/operations/create-index-2'}");
    text = ask(t, "GET", OTHER "/operations/create-index-2", "", "", 200);
    HAS("\"done\":true");
    ask(t, "POST", INDEXES("B"), "", vector, 409);
    ask(t, "POST", INDEXES("B"), "", INDEX(BY("__name__", "DESC")), 200);
    ask(t, "POST", INDEXES("B"), "", INDEX(BY("__name__", "ASC") "," BY("a", "ASC")), 400);
    ask(t, "POST", INDEXES("B"), "", INDEX("{'fieldPath':'a','arrayConfig':'CONTAINS'}"), 400);
    ask(t, "POST", INDEXES("B"), "", "{'queryScope':'COLLECTION'}", 400);
    ask(t, "POST", INDEXES("-"), "", plain, 400);
    text = ask(t, "GET", INDEXES("-"), "pageSize=1", "", 200);
    HAS("\"nextPageToken\":\"1\"");
    text = ask(t, "GET", INDEXES("-"), "pageToken=1", "", 200);
    HAS("\"dimension\":3");
    LACKS("`b`");
    cr_assert_str_eq(ask(t, "GET", DEFAULT "/collectionGroups/-/indexes", "", "", 200), "{}");
    ask(t, "DELETE", INDEXES("B") "/1", "", "", 404);
    Google__Firestore__Admin__V1__ListIndexesResponse *all =
        CALL(qry_firestore_indexes_list, "{'parent':'" OTHER "/collectionGroups/-'}");
    cr_assert_eq(all->n_indexes, 3u);
    for (size_t i = 0; i < all->n_indexes; i++)
        ask(t, "DELETE", base_bytes_cstr(&t->arena, ch_bytes_of(all->indexes[i]->name)), "", "",
            200);
    cr_assert_str_eq(ask(t, "GET", INDEXES("-"), "", "", 200), "{}");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index", SORTED);
    text = ask(t, "POST", INDEXES("A"), "", plain, 200);
    HAS("create-index-");
    text = ask(t, "GET", INDEXES("A"), "", "", 200);
    LACKS("__name__");
}

/* The path says what a request is about, whatever its query or body say. */
BED_TEST(rest_urls)
{
    mode_of(t, DEFAULT);
    const char *text = ask(t, "PATCH", OTHER, "database.name=projects/q/databases/x",
                           "{'name':'projects/q/databases/x','locationId':'here'}", 200);
    LACKS("projects/q");
    text = ask(t, "GET", OTHER, "name=projects/q/databases/x&$alt=json%3Benum-encoding=int&&x", "",
               200);
    HAS("\"locationId\":\"here\",\"type\":2");
    ask(t, "POST", "projects/example.com:p:beginTransaction", "",
        "{'requestOptions':{'requestTags':['a']}}", 200);
    ask(t, "POST", "projects/p:beginTransaction", "", "{'projectId':'q'}", 400);
    ask(t, "GET", "projects/p:beginTransaction", "", "", 405);
    ask(t, "GET", "projects/p/databases", "showDeleted=perhaps", "", 400);
    ask(t, "GET", "projects/p/databases", "parent=%f", "", 400);
    ask(t, "PATCH", OTHER, "database=x", "{}", 400);
    ask(t, "GET", "projects//databases", "", "", 404);
    ask(t, "GET", OTHER "/", "", "", 404);
    ask(t, "PUT", OTHER, "", "{}", 404);
}
