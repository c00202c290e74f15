/* service.c: the queryserver: its start and stop, and the table of its methods. gRPC and REST run
 * them in the same way. */
#include "request/server.h"

#include "google/datastore/admin/v1/datastore_admin.strata.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/longrunning/operations.strata.h"
#include "strata/queryapi/v1/ad_hoc.strata.h"

#include "build/build.h"
#include "chassis/log.h"
#include "chassis/memory.h"
#include "chassis/metrics.h"
#include "chassis/rights.h"
#include "chassis/tick.h"
#include "control.h"
#include "find/code_cache.h"
#include "find/declared.h"
#include "ledger/ledger.h"
#include "leave.h"
#include "lifecycle.h"
#include "pass.h"
#include "request/databases.h"
#include "resume.h"
#include "upkeep/upkeep.h"
#include "walk.h"

#include <stdio.h>
#include <stdlib.h>

#define DATASTORE(name) \
    &google__datastore__v1__datastore__service, GOOGLE__DATASTORE__V1__DATASTORE__##name
#define ADMIN(name)                                          \
    &google__datastore__admin__v1__datastore_admin__service, \
        GOOGLE__DATASTORE__ADMIN__V1__DATASTORE_ADMIN__##name
#define SETTINGS(name)                                       \
    &google__firestore__admin__v1__firestore_admin__service, \
        GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__##name
#define OPERATIONS(name) \
    &google__longrunning__operations__service, GOOGLE__LONGRUNNING__OPERATIONS__##name
#define AD_HOC(name) &strata__queryapi__v1__ad_hoc__service, STRATA__QUERYAPI__V1__AD_HOC__##name
#define INDEXES(name) &strata__queryapi__v1__indexes__service, STRATA__QUERYAPI__V1__INDEXES__##name

/* ---- one request ---- */

static const void *place_of(const ProtobufCMessage *message, const char *name, ProtobufCType type)
{
    const ProtobufCFieldDescriptor *found =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    return found && found->type == type && found->label == PROTOBUF_C_LABEL_NONE
               ? (const uint8_t *)message + found->offset
               : NULL;
}

static ProtobufCBinaryData text_in(const ProtobufCMessage *message, const char *name)
{
    const ProtobufCBinaryData *text = place_of(message, name, PROTOBUF_C_TYPE_BYTES);
    return text ? *text : ch_data_str("");
}

/* The name of the resource that a request is about ("projects/P"), or of the one that it changes,
 * which is in a message of its own. Empty: it has none. */
static struct base_bytes resource_of(const ProtobufCMessage *message)
{
    static const char *const names[] = { "name", "parent" }, *const inside[] = { "database",
                                                                                 "field" };
    for (size_t i = 0; i < 2; i++) {
        ProtobufCBinaryData name = text_in(message, names[i]);
        if (name.len > 0)
            return ch_bytes_of(name);
    }
    for (size_t i = 0; i < 2; i++) {
        const ProtobufCMessage *const *changed =
            place_of(message, inside[i], PROTOBUF_C_TYPE_MESSAGE);
        if (changed && *changed)
            return ch_bytes_of(text_in(*changed, "name"));
    }
    return BASE_BYTES_EMPTY;
}

/* Takes "COLLECTION/ID" off the front of a resource's name. */
static bool take_id(struct base_bytes *name, const char *collection, struct base_bytes *id)
{
    struct base_bytes prefix = base_bytes_str(collection);
    if (!base_bytes_starts_with(*name, prefix))
        return false;
    *id = base_bytes(name->data + prefix.len, 0);
    while (prefix.len + id->len < name->len && id->data[id->len] != '/')
        id->len++;
    size_t taken = prefix.len + id->len;
    *name = base_bytes(name->data + taken, name->len - taken);
    return true;
}

/* The project and database that a request is about. They are named as such, or in the name of a
 * resource: "projects/P/databases/D". There "(default)" is the database without an id. */
static void scope_of(const ProtobufCMessage *message, ProtobufCBinaryData *project,
                     ProtobufCBinaryData *database)
{
    *project = text_in(message, "project_id");
    *database = text_in(message, "database_id");
    struct base_bytes name = resource_of(message), id;
    if (project->len > 0 || !take_id(&name, "projects/", &id))
        return;
    *project = ch_data_of(id);
    if (take_id(&name, "/databases/", &id))
        *database = ch_data_of(id);
    if (base_bytes_eq_str(ch_bytes_of(*database), "(default)"))
        database->len = 0;
}

/* What a client can do when a server behind this one has failed. */
static const char *advice(enum base_code code)
{
    switch (code) {
    case BASE_ABORTED:
        return "Aborted due to cross-transaction contention: try the transaction again.";
    case BASE_CANCELLED:
        return "The request was cancelled.";
    case BASE_DEADLINE_EXCEEDED:
        return "The deadline passed before the database had answered. What was to be written may "
               "have been written all the same.";
    case BASE_INVALID_ARGUMENT:
        return "The request reads a state that is too old to be kept, or it reads or writes too "
               "much at once.";
    case BASE_RESOURCE_EXHAUSTED:
        return "The database has too much to do: try again later, with less at once.";
    case BASE_UNAVAILABLE:
        return "The database cannot be reached at the moment: try again. What was to be written "
               "may have been written all the same.";
    default:
        return "The database has failed. The log of the queryserver says why.";
    }
}

struct base_status qry_for_client(struct qry_server *server, const char *name,
                                  struct base_status status)
{
    if (!status.inner)
        return status;
    const char *code = base_code_name(status.code);
    if (status.code == BASE_ABORTED || status.code == BASE_CANCELLED)
        ch_debug(server->env, "%s: %s: %s", name, code, base_status_text(&status));
    else
        ch_warn(server->env, "%s: %s: %s", name, code, base_status_text(&status));
    struct base_status told = base_status_retry_in(
        base_status_make(status.code, "%s", advice(status.code)), status.retry_ms);
    base_status_free(&status);
    return told;
}

/* A query takes one read now, and the rest when it is done (explain.c). */
static struct base_status quotas_check(const struct qry_method *method, const void *message)
{
    if (method->run == qry_lookup)
        return ch_quota_take(CH_READ_RATE, ((const qry_lookup_request *)message)->n_keys);
    if (method->run == qry_run_query || method->run == qry_run_aggregation_query)
        return ch_quota_take(CH_READ_RATE, 1);
    if (method->run == qry_admin_import_entities || method->run == qry_admin_create_index ||
        method->run == qry_firestore_import || method->run == qry_firestore_index_create)
        return ch_quota_write(1, true);
    if (method->run != qry_commit)
        return BASE_STATUS_OK;
    const qry_commit_request *commit = message;
    bool adds = false;
    for (size_t i = 0; i < commit->n_mutations && !adds; i++)
        adds = commit->mutations[i]->operation_case != MUTATION(DELETE);
    return ch_quota_write(commit->n_mutations, adds);
}

static CH_WAITS struct base_status run(struct qry_server *server, const struct qry_method *method,
                                       void *message, const struct qry_from *from, void **reply)
{
    bool ad_hoc = method->service == &strata__queryapi__v1__ad_hoc__service;
    bool datastore = ad_hoc || method->service == &google__datastore__v1__datastore__service;
    ch_time latest = ch_in(server->env, (datastore ? QRY_DEADLINE_S : QRY_LOAD_DEADLINE_S) * CH_S);
    struct qry_request request = { .server = server,
                                   .arena = from->arena,
                                   .patient = method->run == qry_commit,
                                   .ad_hoc = ad_hoc,
                                   .deadline = from->deadline < latest ? from->deadline : latest };
    bool passed;
    struct base_status status = qry_pass(&request, method, message, from->passed, reply, &passed);
    if (passed)
        return status;
    ProtobufCBinaryData project, database;
    scope_of(message, &project, &database);
    BASE_TRY(qry_request_open(&request, project, database));
    if (!ch_account_current()) /* an administrator's call has passed no front door */
        ch_work_for(request.scope.project, request.scope.database);
    BASE_TRY(quotas_check(method, message));
    if (database.len > 0 && method->run != qry_database_delete &&
        ch_role_needed(qry_method_of(method), message) > CH_READER)
        BASE_TRY(qry_database_admit(&request));
    if (datastore && method->run != qry_allocate_ids) /* that one reads under a mutex */
        qry_reservation_begin(method->run == qry_commit);
    if (method->run == qry_run_query && qry_asks_for_walk(message))
        return qry_run_walk(&request, message, reply);
    return method->run(&request, message, reply);
}

/* An operation that is done acknowledges the writes of its import, clone or bulk delete. */
static bool acknowledges_writes(const struct qry_method *method, const void *message)
{
    return method->service == &google__longrunning__operations__service ||
           ch_role_needed(qry_method_of(method), message) > CH_READER;
}

struct base_status qry_method_run(struct qry_server *server, const struct qry_method *method,
                                  void *message, const struct qry_from *from, void **reply)
{
    bool fenced = *server->config->shutdown_file && acknowledges_writes(method, message);
    if (fenced)
        BASE_TRY(qry_shutdown_check(server));
    BASE_TRY(qry_for_client(server, qry_method_of(method)->name,
                            run(server, method, message, from, reply)));
    return fenced ? qry_shutdown_check(server) : BASE_STATUS_OK;
}

/* ---- gRPC ---- */

/* The argument of a method's gRPC handler. */
struct qry_route {
    struct qry_server *server;
    const struct qry_method *method;
};
struct qry_routes {
    struct qry_server server;
    struct qry_route routes[];
};

static CH_WAITS struct base_status handle(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const struct qry_route *route = self;
    struct qry_from from = { ch_call_arena(call), ch_call_deadline(call),
                             ch_call_metadata(call, QRY_PASSED).len > 0 };
    /* The message lies in the call's arena and may be completed in place. */
    return qry_method_run(route->server, route->method, (void *)message, &from, reply);
}

const struct qry_method qry_methods[] = {
    { DATASTORE(LOOKUP), qry_lookup },
    { DATASTORE(RUN_QUERY), qry_run_query },
    { DATASTORE(RUN_AGGREGATION_QUERY), qry_run_aggregation_query },
    { DATASTORE(BEGIN_TRANSACTION), qry_begin_transaction },
    { DATASTORE(COMMIT), qry_commit },
    { DATASTORE(ROLLBACK), qry_rollback },
    { DATASTORE(ALLOCATE_IDS), qry_allocate_ids },
    { DATASTORE(RESERVE_IDS), qry_reserve_ids },
    { INDEXES(LOAD), qry_indexes_load },
    { INDEXES(LIST), qry_indexes_list },
    { INDEXES(DELETE), qry_indexes_delete },
    { ADMIN(CREATE_INDEX), qry_admin_create_index },
    { ADMIN(DELETE_INDEX), qry_admin_delete_index },
    { ADMIN(GET_INDEX), qry_admin_get_index },
    { ADMIN(LIST_INDEXES), qry_admin_list_indexes },
    { OPERATIONS(GET_OPERATION), qry_operation_get },
    { OPERATIONS(WAIT_OPERATION), qry_operation_wait },
    { OPERATIONS(LIST_OPERATIONS), qry_operation_list },
    { ADMIN(EXPORT_ENTITIES), qry_admin_export_entities },
    { ADMIN(IMPORT_ENTITIES), qry_admin_import_entities },
    { OPERATIONS(CANCEL_OPERATION), qry_operation_cancel },
    { OPERATIONS(DELETE_OPERATION), qry_operation_delete },
    { SETTINGS(GET_DATABASE), qry_database_get },
    { SETTINGS(LIST_DATABASES), qry_databases_list },
    { SETTINGS(UPDATE_DATABASE), qry_database_update },
    { SETTINGS(GET_FIELD), qry_field_get },
    { SETTINGS(UPDATE_FIELD), qry_field_update },
    { SETTINGS(LIST_FIELDS), qry_fields_list },
    { SETTINGS(CREATE_INDEX), qry_firestore_index_create },
    { SETTINGS(DELETE_INDEX), qry_firestore_index_delete },
    { SETTINGS(GET_INDEX), qry_firestore_index_get },
    { SETTINGS(LIST_INDEXES), qry_firestore_indexes_list },
    { SETTINGS(EXPORT_DOCUMENTS), qry_firestore_export },
    { SETTINGS(IMPORT_DOCUMENTS), qry_firestore_import },
    { SETTINGS(CREATE_DATABASE), qry_database_create },
    { SETTINGS(DELETE_DATABASE), qry_database_delete },
    { SETTINGS(CLONE_DATABASE), qry_database_clone },
    { SETTINGS(BULK_DELETE_DOCUMENTS), qry_documents_delete },
    { AD_HOC(RUN_QUERY), qry_run_query },
    { AD_HOC(RUN_AGGREGATION_QUERY), qry_run_aggregation_query },
};
const size_t qry_method_count = sizeof(qry_methods) / sizeof(qry_methods[0]);

/* ---- the service ---- */

static void sweep(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    while (ch_sleep_until(server->env, ch_next_tick(server->env, CH_S)) == CH_TIMEOUT)
        qry_transactions_sweep(&server->transactions);
}

static struct ch_counter *guess_counter(struct ch_env *env, const char *labels)
{
    return ch_counter(env, "strata_queryapi_guessed_commits_total", labels,
                      "Commits that guessed the stored rows instead of reading them, by whether "
                      "the guess was right.");
}

static void init(struct qry_server *server, const struct ch_service_start *start)
{
    const struct qry_config *config = start->config;
    char target[256];
    server->env = start->env;
    server->naming = start->naming;
    snprintf(server->cell, sizeof(server->cell), "%s", start->common->cell);
    snprintf(target, sizeof(target), "/%s/txserver", start->common->cell);
    uint32_t task = QRY_TASKS_MAX;
    if (sscanf(start->common->task, "%63[^/]/%u", server->job, &task) != 2)
        task = QRY_TASKS_MAX;
    struct txn_client_options options = { .naming = start->naming,
                                          .generations = true,
                                          .target = config->txlayer[0] ? config->txlayer : target };
    server->txn = txn_client_new(start->env, &options);
    qry_transactions_init(&server->transactions, start->env, task);
    ch_gate_init(&server->gate, start->env, "queryserver");
    server->commit_bytes_max = ch_memory_share(start->env, 8, QRY_COMMITS_BYTES);
    ch_sem_init(&server->commit_bytes, server->commit_bytes_max);
    ch_sem_init(&server->large_reads, QRY_LARGE_READS);
    server->ids.bits = QRY_ID_BITS;
    server->ids.block = QRY_ID_BLOCK;
    server->entity_bytes = 4096;
    server->config = config;
    server->rpc = start->server;
    server->machine = *start->common->machine ? start->common->machine : start->common->listen;
    server->started = ch_now(start->env);
    server->client_keys = start->common->client_keys;
    if (server->client_keys) {
        server->admitted_seed = ch_random(start->env);
        server->transactions.project_max = QRY_PROJECT_TRANSACTIONS_MAX;
    }
    server->commit = qry_commit;
    server->commits = ch_counter(start->env, "strata_queryapi_commits_total", "", "Commit calls.");
    server->commit_retries = ch_counter(start->env, "strata_queryapi_commit_retries_total", "",
                                        "Commits retried after a conflict.");
    server->guessed_right = guess_counter(start->env, "guess=\"right\"");
    server->guessed_wrong = guess_counter(start->env, "guess=\"wrong\"");
    server->guesses.bytes_max = ch_memory_share(start->env, 32, QRY_GUESSES_BYTES_MAX);
    server->aborted = ch_counter(start->env, "strata_queryapi_transactions_aborted_total", "",
                                 "Transactions that met a conflict.");
    server->expired = ch_counter(start->env, "strata_queryapi_expired_total", "",
                                 "Entities deleted by time to live.");
}

static CH_WAITS struct base_status start_server(const struct ch_service_start *start, void **self)
{
    struct qry_routes *routes =
        base_calloc(1, sizeof(*routes) + qry_method_count * sizeof(routes->routes[0]));
    struct qry_server *server = &routes->server;
    init(server, start);
    ch_server_set_probe(start->server, txn_client_probe, server->txn);
    ch_server_add_service(start->server, &google__datastore__v1__datastore__service);
    ch_server_add_service(start->server, &strata__queryapi__v1__indexes__service);
    ch_server_add_service(start->server, &strata__queryapi__v1__ad_hoc__service);
    ch_server_add_service(start->server, &google__datastore__admin__v1__datastore_admin__service);
    ch_server_add_service(start->server, &google__firestore__admin__v1__firestore_admin__service);
    ch_server_add_service(start->server, &google__longrunning__operations__service);
    for (size_t i = 0; i < qry_method_count; i++) {
        routes->routes[i] = (struct qry_route){ server, &qry_methods[i] };
        ch_server_handle(start->server, qry_method_of(&qry_methods[i]), handle, &routes->routes[i]);
    }
    ch_server_handle(
        start->server,
        &strata__queryapi__v1__indexes__service.methods[STRATA__QUERYAPI__V1__INDEXES__LIST_BUILDS],
        qry_builds_list, server);
    *self = server;
    struct base_status status = qry_declared_open(server);
    if (!base_failed(status))
        status = ch_gate_spawn(&server->gate, "sweep transactions", sweep, server);
    if (!base_failed(status))
        status = ch_gate_spawn(&server->gate, "resume builds", qry_builds_fiber, server);
    if (!base_failed(status))
        status = ch_gate_spawn(&server->gate, "sweep locks", qry_build_locks_fiber, server);
    if (!base_failed(status))
        status = ch_gate_spawn(&server->gate, "adopt operations", qry_resume_fiber, server);
    if (!base_failed(status))
        status = qry_upkeep_start(server);
    if (!base_failed(status))
        status = qry_ledger_start(server, start->common);
    return status;
}

static CH_WAITS void stop_server(void *self)
{
    struct qry_server *server = self;
    ch_gate_stop(&server->gate);
    qry_ledger_free(server->ledger);
    ch_client_cache_free(server->peers);
    qry_transactions_free(&server->transactions);
    qry_upkeep_free(server);
    base_buf_free(&server->reset_mark);
    qry_declared_free(server->declared);
    qry_code_cache_free(server->codes);
    qry_catalog_free(&server->catalog);
    qry_guesses_free(&server->guesses);
    txn_client_free(server->txn);
    free(server); /* the first member of its routes */
}

static struct ch_http_handler http_handler(void *self)
{
    return (
        struct ch_http_handler){ .handle = qry_rest_handle, .self = self, .cross_origin = true };
}

static const struct ch_config_key keys[] = {
    CH_CONFIG(qry_config, txlayer, "txlayer", CH_CONFIG_STRING, "",
              "name or addresses of the txservers; empty: /<cell>/txserver"),
    CH_CONFIG_LIVE(qry_config, create_indexes, "create-indexes", CH_CONFIG_BOOL, "false",
                   "build the composite index that a query lacks, and answer in memory meanwhile"),
    CH_CONFIG_LIVE(qry_config, unindexed_queries, "unindexed-queries", CH_CONFIG_BOOL, "false",
                   "answer a query that lacks its composite index in memory; false: refuse it, "
                   "unless create-indexes is set"),
    CH_CONFIG_LIVE(qry_config, unindexed_entities, "unindexed-entities", CH_CONFIG_INT, "20000",
                   "most entities that one call reads in place of a composite index; 0: every "
                   "query needs its index"),
    CH_CONFIG_LIVE(qry_config, unindexed_bytes, "unindexed-bytes", CH_CONFIG_SIZE, "32MiB",
                   "most bytes of those entities and of their sort keys"),
    CH_CONFIG(qry_config, export_dir, "export-dir", CH_CONFIG_STRING, "",
              "directory that stands for gs://, the same on all queryservers; empty: no "
              "exports or imports"),
    CH_CONFIG_LIVE(qry_config, allow_reset, "allow-reset", CH_CONFIG_BOOL, "false",
                   "let POST /reset delete all entities, for tests"),
    CH_CONFIG(qry_config, shutdown_file, "shutdown-file", CH_CONFIG_STRING, "",
              "file that POST /shutdown writes, for strata emulator; empty: refuse the request"),
    CH_CONFIG(
        qry_config, emulator_dir, "emulator-dir", CH_CONFIG_STRING, "",
        "directory in which strata emulator names its indexes, and the local paths that exports "
        "and imports may use; empty: there are none"),
    CH_CONFIG_LIVE(
        qry_config, project_databases, "project-databases", CH_CONFIG_INT, "100",
        "most named databases that a project may have; it applies only with --client-keys"),
    CH_CONFIG_LIVE(qry_config, ttl_every, "ttl-every", CH_CONFIG_DURATION, "300s",
                   "interval between searches for expired entities; 0s: never"),
    CH_CONFIG_LIVE(qry_config, collect_every, "collect-every", CH_CONFIG_DURATION, "60s",
                   "interval between searches for the rows of deleted databases; 0s: never"),
    CH_CONFIG_LIVE(
        qry_config, statistics_every, "statistics-every", CH_CONFIG_DURATION, "14400s",
        "interval between updates of the statistics, such as `__Stat_Total__`; 0s: never"),
};

const struct ch_service_def qry_service = {
    .name = "queryserver",
    .about = "Serves google.datastore.v1 by gRPC and REST on one port, over the txlayer.",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct qry_config),
    .start = start_server,
    .retire = qry_leave,
    .stop = stop_server,
    .http_handler = http_handler,
};
