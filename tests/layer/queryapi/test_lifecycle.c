/* Databases are created, deleted, emptied and cloned. Nothing of a deleted database shows in its
 * successor, and only a client's write brings it back. */
#include "bed.h"
#include "txlayer/ended.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"
#include "server/lifecycle.h"

typedef Google__Firestore__Admin__V1__Database database;

#define D "projects/p/databases/d"
#define CALL(run, ...) bed_call(t, bed_method(run), __VA_ARGS__)
#define REFUSED(run, code, text, ...) bed_fails(t, bed_method(run), code, text, __VA_ARGS__)
#define CREATE(settings) "{'parent':'projects/p','databaseId':'d','database':{" settings "}}"
#define ENTITY                                                                      \
    "{'key':{'partitionId':{'namespaceId':'%s'},'path':[{'kind':'%s','id':'%d'}]}," \
    "'properties':{'a':{'integerValue':'1'},'b':{'integerValue':'2'}}}"
#define SORTED "SELECT __key__ FROM A ORDER BY a, b"
#define GQL "{'databaseId':'%s','gqlQuery':{'queryString':'%s'}}"

static struct qry_config *begin(struct bed *t)
{
    struct qry_config *config = (struct qry_config *)t->server->config;
    config->statistics_every = config->collect_every = 0;
    config->allow_reset = true;
    return config;
}

static CH_WAITS void rest(struct bed *t, int seconds)
{
    (void)ch_sleep_until(t->env, ch_in(t->env, seconds * CH_S));
}

static CH_WAITS void put(struct bed *t, const char *name_space, const char *kind, int first,
                         int count)
{
    for (int id = first; id < first + count; id++)
        bed_call(t, COMMIT,
                 "{'databaseId':'d','mode':'NON_TRANSACTIONAL','mutations':[{'upsert':" ENTITY
                 "}]}",
                 name_space, kind, id);
}

static CH_WAITS void index_load(struct bed *t)
{
    static const char yaml[] = "indexes: [{kind: A, properties: [{name: a}, {name: b}]}]";
    bed_call(t, LOAD_INDEXES, "{'databaseId':'d','yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
}

static CH_WAITS size_t found(struct bed *t, const char *id, const char *gql)
{
    return ((qry_run_query_reply *)bed_call(t, RUN_QUERY, GQL, id, gql))->batch->n_entity_results;
}

/* The rows that the txservers would not drop, except the one that lists what they drop. */
static CH_WAITS size_t stored(struct bed *t)
{
    bed_drop_ended(t, "p/d");
    return double_count(&t->store, "p/d", BASE_BYTES_EMPTY) -
           double_count(&t->store, "p/d", txn_ended_key().key);
}

static CH_WAITS qry_operation *waited_for(struct bed *t, qry_operation *operation)
{
    while (!operation->done)
        operation =
            bed_call(t, WAIT_OPERATION, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(operation->name)));
    return operation;
}

static CH_WAITS const char *now_json(struct bed *t)
{
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, GQL, "d", "SELECT __key__");
    return bed_json(t, reply->batch->read_time);
}

BED_TEST(a_database_is_created_protected_deleted_and_created_again)
{
    begin(t);
    REFUSED(qry_database_delete, BASE_NOT_FOUND, "no database", "{'name':'" D "'}");
    REFUSED(qry_database_create, BASE_INVALID_ARGUMENT, "database_id", "{'parent':'projects/p'}");
    qry_operation *made =
        CALL(qry_database_create,
             CREATE("'locationId':'nam5','deleteProtectionState':'DELETE_PROTECTION_ENABLED'"));
    made = CALL(qry_operation_get, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(made->name)));
    database *got =
        bed_unpack(t, made->response, &google__firestore__admin__v1__database__descriptor);
    cr_assert(made->done && base_bytes_eq_str(ch_bytes_of(got->location_id), "nam5"));
    REFUSED(qry_database_create, BASE_ALREADY_EXISTS, D, CREATE(""));
    put(t, "", "A", 1, 3);
    REFUSED(qry_database_delete, BASE_FAILED_PRECONDITION, "protection", "{'name':'" D "'}");
    CALL(qry_database_update, "{'database':{'name':'" D "'},'updateMask':'deleteProtectionState'}");
    REFUSED(qry_database_delete, BASE_FAILED_PRECONDITION, "etag", "{'name':'" D "','etag':'%.*s'}",
            BASE_FMT(ch_bytes_of(got->etag)));
    REFUSED(qry_database_delete, BASE_INVALID_ARGUMENT, "name a database", "{'name':'projects/p'}");
    cr_assert_eq(found(t, "d", "SELECT __key__"), 3);

    CALL(qry_database_delete, "{'name':'" D "'}");
    REFUSED(qry_database_get, BASE_NOT_FOUND, "deleted", "{'name':'" D "'}");
    REFUSED(qry_database_delete, BASE_NOT_FOUND, "deleted", "{'name':'" D "'}");
    cr_assert_null(strstr(bed_json(t, CALL(qry_databases_list, "{'parent':'projects/p'}")), D));
    cr_assert_eq(found(t, "d", "SELECT __key__"), 0);
    CALL(qry_database_create, CREATE(""));
    cr_assert_eq(((database *)CALL(qry_database_get, "{'name':'" D "'}"))->location_id.len, 0);
    CALL(qry_database_create, "{'parent':'projects/p','databaseId':'(default)'}");
    cr_assert_gt(double_count(&t->store, "p/", BASE_BYTES_LIT("M")), 0);
}

/* The second server has cached the old definitions, and keeps the transaction. */
BED_TEST(transactions_and_cached_definitions_do_not_span_a_deletion)
{
    begin(t);
    bed_second(t);
    index_load(t);
    put(t, "", "A", 1, 2);
    t->client = t->second;
    cr_assert_eq(found(t, "d", SORTED), 2);
    Google__Datastore__V1__BeginTransactionResponse *begun =
        bed_call(t, BEGIN, "{'databaseId':'d'}");
    const char *token = bed_base64(t, begun->transaction);
    bed_call(t, LOOKUP,
             "{'databaseId':'d','readOptions':{'transaction':'%s'},'keys':[{'path':[{'kind':'A',"
             "'id':'1'}]}]}",
             token);
    t->client = t->first;
    CALL(qry_database_delete, "{'name':'" D "'}");
    t->client = t->second;
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "index", GQL, "d", SORTED);
    bed_fails(t, COMMIT, BASE_ABORTED, "",
              "{'databaseId':'d','transaction':'%s','mutations':[{'upsert':" ENTITY "}]}", token,
              "", "A", 9);
    REFUSED(qry_database_get, BASE_NOT_FOUND, "deleted", "{'name':'" D "'}");
    put(t, "", "A", 5, 1);
    CALL(qry_database_get, "{'name':'" D "'}");
    cr_assert_eq(found(t, "d", "SELECT __key__"), 1);
}

BED_TEST(background_work_frees_the_space_and_recreates_nothing)
{
    struct qry_config *config = begin(t);
    put(t, "", "A", 1, 400);
    config->statistics_every = CH_S;
    t->store.scan_us = 3000000;
    for (uint64_t scans = t->store.scanned; t->store.scanned < scans + 100;)
        rest(t, 1); /* a round of statistics has begun to read */
    CALL(qry_database_delete, "{'name':'" D "'}");
    t->store.scan_us = 0;
    cr_assert_gt(stored(t), 1600);
    config->collect_every = 10 * CH_S;
    rest(t, 400);
    cr_assert_eq(stored(t), 1, "only the generation's row stays");
    cr_assert_eq(double_count(&t->store, "upkeep", BASE_BYTES_LIT("G")), 0);
    REFUSED(qry_database_get, BASE_NOT_FOUND, "deleted", "{'name':'" D "'}");
}

BED_TEST(a_reset_is_a_few_commits_and_keeps_the_definitions)
{
    begin(t);
    CALL(qry_database_create, CREATE("'concurrencyMode':'PESSIMISTIC'"));
    index_load(t);
    for (int round = 0; round < 2; round++) {
        put(t, "", "A", 1, 200);
        cr_assert_eq(found(t, "d", SORTED), 200);
        uint64_t commits = t->store.commits_done;
        bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
        cr_assert_eq(t->store.commits_done, commits + 2);
        cr_assert_eq(found(t, "d", SORTED), 0);
    }
    cr_assert(strstr(bed_json(t, CALL(qry_database_get, "{'name':'" D "'}")), "PESSIMISTIC"));
}

/* A page may end at the end of its stored range, which for a scan without an end is the next
 * generation's prefix. That is no key of this generation, and an empty `next` would begin anew. */
BED_TEST(a_scan_without_an_end_ends_with_its_generation)
{
    begin(t);
    CALL(qry_database_create, CREATE(""));
    put(t, "", "A", 1, 3);
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
    put(t, "", "A", 1, 3);
    for (t->store.seed = 0; t->store.seed < 200; t->store.seed++) {
        struct txn_scan scan = { .start = BASE_BYTES_LIT("E") };
        struct txn_page page;
        OK(txn_scan(t->server->txn, "p/d", 0, &scan, CH_NEVER, &t->arena, &page));
        cr_assert(!page.more || base_bytes_cmp(page.next, scan.start) > 0);
    }
}

#define CLONE(to)                                                                   \
    "{'parent':'projects/p','databaseId':'" to "','tags':{'k':'v'},'pitrSnapshot':" \
    "{'database':'" D "','snapshotTime':%s}}"

BED_TEST(a_deleted_database_is_cloned_with_its_indexes)
{
    struct qry_config *config = begin(t);
    index_load(t);
    put(t, "", "A", 1, 20);
    const char *then = now_json(t);
    put(t, "", "A", 21, 1);
    REFUSED(qry_database_clone, BASE_ALREADY_EXISTS, D, CLONE("d"), then);
    CALL(qry_database_delete, "{'name':'" D "'}");
    REFUSED(qry_database_clone, BASE_NOT_FOUND, "deleted", CLONE("e"), now_json(t));
    config->collect_every = CH_S;
    rest(t, 30);
    cr_assert_eq(stored(t), 1);
    t->store.looks_max = 30;
    qry_operation *clone = waited_for(t, CALL(qry_database_clone, CLONE("e"), then));
    database *made =
        bed_unpack(t, clone->response, &google__firestore__admin__v1__database__descriptor);
    cr_assert(base_bytes_eq_str(ch_bytes_of(made->name), "projects/p/databases/e"));
    cr_assert_eq(made->n_tags, 1);
    t->store.looks_max = 0;
    cr_assert_eq(found(t, "e", SORTED), 20);
    cr_assert(strstr(bed_json(t, bed_call(t, RUN_QUERY, GQL, "e", "SELECT * FROM A")),
                     "\"databaseId\":\"e\""));

    /* A client writes to the new database first. */
    t->store.scan_us = 1000000;
    clone = CALL(qry_database_clone, CLONE("d"), then);
    t->store.scan_us = 0;
    put(t, "", "B", 1, 1);
    cr_assert_eq(waited_for(t, clone)->error->code, BASE_ALREADY_EXISTS);
    cr_assert_eq(found(t, "d", "SELECT __key__"), 1);
}

#define AT_TIME "{'databaseId':'d','readOptions':{'readTime':%s},"
#define IN_TRANSACTION "{'databaseId':'d','readOptions':{'transaction':'%s'},"
#define READ_ONLY_AT "{'readOnly':{'readTime':%s}}"
#define ALL_KEYS "'gqlQuery':{'queryString':'SELECT __key__'}}"
#define ONE_KEY "'keys':[{'path':[{'kind':'A','id':'1'}]}]}"
#define EXPORT_AT "{'name':'" D "','outputUriPrefix':'gs://b/x','snapshotTime':%s}"

static CH_WAITS size_t found_at(struct bed *t, const char *time)
{
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, AT_TIME ALL_KEYS, time);
    return reply->batch->n_entity_results;
}

/* `token` is of a read-only transaction at that time, which the server does not know. */
static CH_WAITS void past_is_refused(struct bed *t, const char *time, const char *token)
{
    static const char why[] = D " was deleted after";
    bed_fails(t, LOOKUP, BASE_NOT_FOUND, why, AT_TIME ONE_KEY, time);
    bed_fails(t, RUN_QUERY, BASE_NOT_FOUND, why, AT_TIME ALL_KEYS, time);
    bed_fails(t, AGGREGATE, BASE_NOT_FOUND, why,
              AT_TIME "'gqlQuery':{'queryString':'SELECT COUNT(*) FROM A'}}", time);
    bed_fails(t, BEGIN, BASE_NOT_FOUND, why,
              "{'databaseId':'d','transactionOptions':" READ_ONLY_AT "}", time);
    bed_fails(t, LOOKUP, BASE_NOT_FOUND, why,
              "{'databaseId':'d','readOptions':{'newTransaction':" READ_ONLY_AT "}," ONE_KEY, time);
    bed_fails(t, LOOKUP, BASE_NOT_FOUND, why, IN_TRANSACTION ONE_KEY, token);
    REFUSED(qry_firestore_export, BASE_NOT_FOUND, why, EXPORT_AT, time);
}

/* The other server deletes, so that no cache of the reader's server knows of it. */
BED_TEST(the_past_of_a_deleted_database_is_neither_read_nor_exported)
{
    begin(t);
    bed_second(t);
    put(t, "", "A", 1, 2);
    const char *then = now_json(t);
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
    t->client = t->second;
    cr_assert_eq(found_at(t, then), 2, "a database that is only emptied keeps its past");
    t->client = t->first;
    Google__Datastore__V1__BeginTransactionResponse *begun =
        bed_call(t, BEGIN, "{'databaseId':'d','transactionOptions':" READ_ONLY_AT "}", then);
    const char *token = bed_base64(t, begun->transaction);
    CALL(qry_database_delete, "{'name':'" D "'}");
    t->client = t->second;
    past_is_refused(t, then, token);

    put(t, "", "A", 1, 1);
    const char *later = now_json(t);
    past_is_refused(t, then, token);
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
    past_is_refused(t, then, token);
    cr_assert_eq(found_at(t, later), 1);
}

BED_TEST(a_token_does_not_take_its_time_to_another_database)
{
    begin(t);
    put(t, "", "A", 1, 1);
    const char *then = now_json(t);
    CALL(qry_database_delete, "{'name':'" D "'}");
    Google__Datastore__V1__BeginTransactionResponse *begun =
        bed_call(t, BEGIN, "{'transactionOptions':" READ_ONLY_AT "}", then);
    uint8_t *token = begun->transaction.data;
    base_put_le64(token + 58, base_hash(token, 58, base_hash("p/d", 3, 0x5354524154ULL)));
    bed_fails(t, LOOKUP, BASE_INVALID_ARGUMENT, "Invalid transaction", IN_TRANSACTION ONE_KEY,
              bed_base64(t, begun->transaction));
}

static CH_WAITS bool has_history(struct qry_project project)
{
    bool has;
    OK(qry_project_has_history(project, &has));
    return has;
}

/* Each owner exports to the same URL, which would fail if the last export were still there. */
BED_TEST(a_deleted_project_leaves_nothing_to_its_next_owners)
{
    struct qry_project project = { .cluster = { .env = t->server->env, .txn = t->server->txn },
                                   .name = BASE_BYTES_LIT("p"),
                                   .deadline = CH_NEVER,
                                   .arena = &t->arena };
    begin(t)->export_dir = "/exports";
    t->server->client_keys = true;
    cr_assert(!has_history(project));
    for (int owner = 0; owner < 3; owner++) {
        put(t, "", "A", 1, 2);
        const char *then = now_json(t);
        qry_operation *export = waited_for(t, CALL(qry_firestore_export, EXPORT_AT, then));
        cr_assert_eq(export->result_case, GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);
        CALL(qry_database_delete, "{'name':'" D "'}");
        waited_for(t, CALL(qry_database_clone, CLONE("d"), then));
        cr_assert_eq(found(t, "d", "SELECT __key__"), 2, "an owner clones what it has deleted");

        t->store.full = true;
        CALL(qry_database_delete, "{'name':'" D "'}");
        cr_assert(has_history(project));
        OK(qry_project_close_history(project));
        cr_assert(!has_history(project));
        t->store.full = false;
        OK(qry_project_record_deletion(project, 1)); /* as from an old backup */

        REFUSED(qry_database_clone, BASE_NOT_FOUND, "project p was deleted", CLONE("e"), then);
        REFUSED(qry_firestore_import, BASE_NOT_FOUND, "",
                "{'name':'" D "','inputUriPrefix':'gs://b/x'}");
        REFUSED(qry_operation_get, BASE_NOT_FOUND, "no operation", "{'name':'%.*s'}",
                BASE_FMT(ch_bytes_of(export->name)));
        cr_assert_str_eq(bed_json(t, CALL(qry_operation_list, "{'name':'" D "'}")), "{}");
    }
}

BED_TEST(a_clone_holds_its_snapshot_until_it_ends_or_is_cancelled)
{
    begin(t);
    put(t, "", "A", 1, 20);
    const char *then = now_json(t);
    t->store.looks_max = 4;
    t->store.scan_us = 1000000;
    t->store.kept_us = 5000000;
    qry_operation *clone = waited_for(t, CALL(qry_database_clone, CLONE("e"), then));
    cr_assert_eq(clone->result_case, GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);

    t->store.kept_us = 0;
    clone = CALL(qry_database_clone, CLONE("f"), then);
    t->store.looks_max = 0; /* so it would end before it next looks for a request to cancel */
    CALL(qry_operation_cancel, "{'name':'%.*s'}", BASE_FMT(ch_bytes_of(clone->name)));
    cr_assert_eq(waited_for(t, clone)->error->code, BASE_CANCELLED);
    t->store.scan_us = 0;
    cr_assert_eq(found(t, "e", "SELECT __key__"), 20);
    cr_assert_eq(found(t, "f", "SELECT __key__"), 0);
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        cr_assert_eq(t->store.holds[i].at, 0);
}

static CH_WAITS void deletes(struct bed *t, qry_operation *operation, int count)
{
    operation = waited_for(t, operation);
    cr_assert_eq(operation->result_case, GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);
    Google__Firestore__Admin__V1__BulkDeleteDocumentsMetadata *metadata =
        bed_unpack(t, operation->metadata,
                   &google__firestore__admin__v1__bulk_delete_documents_metadata__descriptor);
    cr_assert_eq(metadata->progress_documents->completed_work, count);
}

BED_TEST(kinds_and_namespaces_are_deleted_but_not_later_writes)
{
    begin(t);
    put(t, "", "A", 1, 120);
    put(t, "", "AB", 1, 3);
    put(t, "n", "A", 1, 5);
    put(t, "n", "B", 1, 7);
    put(t, "nn", "B", 1, 1);
    REFUSED(qry_documents_delete, BASE_INVALID_ARGUMENT, "needs", "{'name':'" D "'}");
    t->store.scan_us = 1000000;
    qry_operation *operation = CALL(qry_documents_delete, "{'name':'" D "','collectionIds':['A']}");
    put(t, "n", "A", 6, 1);
    deletes(t, operation, 125);
    t->store.scan_us = 0;
    cr_assert_eq(found(t, "d", "SELECT __key__"), 3);
    deletes(t, CALL(qry_documents_delete, "{'name':'" D "','namespaceIds':['n']}"), 8);
    deletes(t,
            CALL(qry_documents_delete,
                 "{'name':'" D "','collectionIds':['AB','B'],'namespaceIds':['']}"),
            3);
    cr_assert_eq(stored(t), 4 + BED_NEW_ROWS, "one entity and its three index rows");
}
