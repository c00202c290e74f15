/* rest.c: the URLs of the queryserver's methods (chassis/rest.h), which are those of the public
 * services. The control of an emulator has URLs of its own (control.h). */
#include "chassis/rest.h"

#include "google/datastore/admin/v1/datastore_admin.strata.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"

#include "chassis/visit.h"
#include "control.h"
#include "local_paths.h"
#include "operations.h"
#include "request/server.h"

#define DATASTORE(name) \
    &google__datastore__v1__datastore__service, GOOGLE__DATASTORE__V1__DATASTORE__##name
#define ADMIN(name)                                          \
    &google__datastore__admin__v1__datastore_admin__service, \
        GOOGLE__DATASTORE__ADMIN__V1__DATASTORE_ADMIN__##name
#define FIRESTORE(name)                                      \
    &google__firestore__admin__v1__firestore_admin__service, \
        GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__##name
#define OPERATIONS(name) \
    &google__longrunning__operations__service, GOOGLE__LONGRUNNING__OPERATIONS__##name

#define PROJECT "/v1/projects/{project_id=+}"
#define DATABASE "projects/+/databases/+"
#define KIND DATABASE "/collectionGroups/+"

static const struct ch_rest_route routes[] = {
    { "POST", PROJECT ":lookup", "*", DATASTORE(LOOKUP) },
    { "POST", PROJECT ":runQuery", "*", DATASTORE(RUN_QUERY) },
    { "POST", PROJECT ":commit", "*", DATASTORE(COMMIT) },
    { "POST", PROJECT ":beginTransaction", "*", DATASTORE(BEGIN_TRANSACTION) },
    { "POST", PROJECT ":rollback", "*", DATASTORE(ROLLBACK) },
    { "POST", PROJECT ":runAggregationQuery", "*", DATASTORE(RUN_AGGREGATION_QUERY) },
    { "POST", PROJECT ":allocateIds", "*", DATASTORE(ALLOCATE_IDS) },
    { "POST", PROJECT ":reserveIds", "*", DATASTORE(RESERVE_IDS) },

    { "POST", PROJECT ":export", "*", ADMIN(EXPORT_ENTITIES) },
    { "POST", PROJECT ":import", "*", ADMIN(IMPORT_ENTITIES) },
    { "GET", PROJECT "/indexes", NULL, ADMIN(LIST_INDEXES) },
    { "POST", PROJECT "/indexes", "index", ADMIN(CREATE_INDEX) },
    { "GET", PROJECT "/indexes/{index_id=+}", NULL, ADMIN(GET_INDEX) },
    { "DELETE", PROJECT "/indexes/{index_id=+}", NULL, ADMIN(DELETE_INDEX) },

    { "GET", "/v1/{parent=projects/+}/databases", NULL, FIRESTORE(LIST_DATABASES) },
    { "POST", "/v1/{parent=projects/+}/databases", "database", FIRESTORE(CREATE_DATABASE) },
    { "POST", "/v1/{parent=projects/+}/databases:clone", "*", FIRESTORE(CLONE_DATABASE) },
    { "GET", "/v1/{name=" DATABASE "}", NULL, FIRESTORE(GET_DATABASE) },
    { "PATCH", "/v1/{database.name=" DATABASE "}", "database", FIRESTORE(UPDATE_DATABASE) },
    { "DELETE", "/v1/{name=" DATABASE "}", NULL, FIRESTORE(DELETE_DATABASE) },
    { "POST", "/v1/{name=" DATABASE "}:exportDocuments", "*", FIRESTORE(EXPORT_DOCUMENTS) },
    { "POST", "/v1/{name=" DATABASE "}:importDocuments", "*", FIRESTORE(IMPORT_DOCUMENTS) },
    { "POST", "/v1/{name=" DATABASE "}:bulkDeleteDocuments", "*",
      FIRESTORE(BULK_DELETE_DOCUMENTS) },
    { "GET", "/v1/{parent=" KIND "}/fields", NULL, FIRESTORE(LIST_FIELDS) },
    { "GET", "/v1/{name=" KIND "/fields/+}", NULL, FIRESTORE(GET_FIELD) },
    { "PATCH", "/v1/{field.name=" KIND "/fields/+}", "field", FIRESTORE(UPDATE_FIELD) },
    { "GET", "/v1/{parent=" KIND "}/indexes", NULL, FIRESTORE(LIST_INDEXES) },
    { "POST", "/v1/{parent=" KIND "}/indexes", "index", FIRESTORE(CREATE_INDEX) },
    { "GET", "/v1/{name=" KIND "/indexes/+}", NULL, FIRESTORE(GET_INDEX) },
    { "DELETE", "/v1/{name=" KIND "/indexes/+}", NULL, FIRESTORE(DELETE_INDEX) },

    { "GET", "/v1/{name=projects/+}/operations", NULL, OPERATIONS(LIST_OPERATIONS) },
    { "GET", "/v1/{name=projects/+/operations/+}", NULL, OPERATIONS(GET_OPERATION) },
    { "DELETE", "/v1/{name=projects/+/operations/+}", NULL, OPERATIONS(DELETE_OPERATION) },
    { "POST", "/v1/{name=projects/+/operations/+}:cancel", "*", OPERATIONS(CANCEL_OPERATION) },
    { "GET", "/v1/{name=" DATABASE "}/operations", NULL, OPERATIONS(LIST_OPERATIONS) },
    { "GET", "/v1/{name=" DATABASE "/operations/+}", NULL, OPERATIONS(GET_OPERATION) },
    { "DELETE", "/v1/{name=" DATABASE "/operations/+}", NULL, OPERATIONS(DELETE_OPERATION) },
    { "POST", "/v1/{name=" DATABASE "/operations/+}:cancel", "*", OPERATIONS(CANCEL_OPERATION) },
};

static CH_WAITS struct base_status run(void *self, const struct ch_method *called, void *request,
                                       struct base_arena *arena, void **reply)
{
    struct qry_from from = { arena, CH_NEVER, false };
    for (const struct qry_method *method = qry_methods; method < qry_methods + qry_method_count;
         method++) {
        if (qry_method_of(method) != called)
            continue;
        BASE_TRY(qry_method_run(self, method, request, &from, reply));
        ProtobufCBinaryData url;
        if (method->run == qry_admin_export_entities)
            url =
                ((Google__Datastore__Admin__V1__ExportEntitiesRequest *)request)->output_url_prefix;
        else if (method->run == qry_admin_import_entities)
            url = ((Google__Datastore__Admin__V1__ImportEntitiesRequest *)request)->input_url;
        else
            return BASE_STATUS_OK;
        return qry_transfer_await(self, qry_is_local_path(self, ch_bytes_of(url)), arena, reply);
    }
    return base_status_make(BASE_UNIMPLEMENTED, "unknown method %s", called->path);
}

const struct ch_rest_api qry_rest_api = {
    .routes = routes,
    .route_count = sizeof(routes) / sizeof(routes[0]),
    .run = run,
};

static CH_WAITS struct base_status control(struct qry_server *server,
                                           const struct ch_http_request *request,
                                           struct ch_http_reply *reply)
{
    struct ch_visit visit;
    struct base_status status = ch_visit_begin(server->rpc, request, &visit);
    BASE_TRY(ch_visit_checked(&visit, request, NULL, NULL, status));
    status = ch_visit_checked(&visit, request, NULL, NULL, ch_visit_allows_all(&visit));
    if (!base_failed(status)) {
        status = ch_visit_outcome(&visit, qry_control(server, request, reply));
        ch_visit_record(&visit, request, NULL, NULL, status.code);
    }
    ch_visit_end(&visit);
    return status;
}

void qry_rest_handle(void *self, const struct ch_http_request *request, struct ch_http_reply *reply)
{
    struct qry_server *server = self;
    if (!qry_is_control(request)) {
        ch_rest_serve(server->rpc, &qry_rest_api, server, request, reply);
        return;
    }
    struct base_status status = control(server, request, reply);
    if (base_failed(status))
        ch_rest_fail(request, &status, reply);
    else
        reply->code = 200;
    base_status_free(&status);
}
