/* admin_rest.c: the URLs of Bigtable's admin methods (chassis/rest.h), which are those of the
 * public service. Terraform calls some of them only by REST. */
#include <fnmatch.h>

#include "chassis/rest.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/longrunning/operations.strata.h"
#include "server/server.h"
#include "statistics.h"

#define INSTANCES(name)                                             \
    &google__bigtable__admin__v2__bigtable_instance_admin__service, \
        GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##name
#define TABLES(name)                                             \
    &google__bigtable__admin__v2__bigtable_table_admin__service, \
        GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##name
#define OPERATIONS(name) \
    &google__longrunning__operations__service, GOOGLE__LONGRUNNING__OPERATIONS__##name

#define INSTANCE "projects/+/instances/+"
#define CLUSTER INSTANCE "/clusters/+"
#define TABLE INSTANCE "/tables/+"
/* clang-format off */
#define POLICY(SERVICE, resource)                                                           \
    { "POST", "/v2/{resource=" resource "}:getIamPolicy", "*", SERVICE(GET_IAM_POLICY) },   \
    { "POST", "/v2/{resource=" resource "}:setIamPolicy", "*", SERVICE(SET_IAM_POLICY) },   \
    { "POST", "/v2/{resource=" resource "}:testIamPermissions", "*", SERVICE(TEST_IAM_PERMISSIONS) }
/* clang-format on */

static const struct ch_rest_route routes[] = {
    { "POST", "/v2/{parent=projects/+}/instances", "*", INSTANCES(CREATE_INSTANCE) },
    { "GET", "/v2/{name=" INSTANCE "}", NULL, INSTANCES(GET_INSTANCE) },
    { "GET", "/v2/{parent=projects/+}/instances", NULL, INSTANCES(LIST_INSTANCES) },
    { "PUT", "/v2/{name=" INSTANCE "}", "*", INSTANCES(UPDATE_INSTANCE) },
    { "PATCH", "/v2/{instance.name=" INSTANCE "}", "instance", INSTANCES(PARTIAL_UPDATE_INSTANCE) },
    { "DELETE", "/v2/{name=" INSTANCE "}", NULL, INSTANCES(DELETE_INSTANCE) },
    { "POST", "/v2/{parent=" INSTANCE "}/clusters", "cluster", INSTANCES(CREATE_CLUSTER) },
    { "GET", "/v2/{name=" CLUSTER "}", NULL, INSTANCES(GET_CLUSTER) },
    { "GET", "/v2/{parent=" INSTANCE "}/clusters", NULL, INSTANCES(LIST_CLUSTERS) },
    { "PUT", "/v2/{name=" CLUSTER "}", "*", INSTANCES(UPDATE_CLUSTER) },
    { "PATCH", "/v2/{cluster.name=" CLUSTER "}", "cluster", INSTANCES(PARTIAL_UPDATE_CLUSTER) },
    { "DELETE", "/v2/{name=" CLUSTER "}", NULL, INSTANCES(DELETE_CLUSTER) },
    { "POST", "/v2/{parent=" INSTANCE "}/appProfiles", "app_profile",
      INSTANCES(CREATE_APP_PROFILE) },
    { "GET", "/v2/{name=" INSTANCE "/appProfiles/+}", NULL, INSTANCES(GET_APP_PROFILE) },
    { "GET", "/v2/{parent=" INSTANCE "}/appProfiles", NULL, INSTANCES(LIST_APP_PROFILES) },
    { "PATCH", "/v2/{app_profile.name=" INSTANCE "/appProfiles/+}", "app_profile",
      INSTANCES(UPDATE_APP_PROFILE) },
    { "DELETE", "/v2/{name=" INSTANCE "/appProfiles/+}", NULL, INSTANCES(DELETE_APP_PROFILE) },
    { "GET", "/v2/{parent=" CLUSTER "}/hotTablets", NULL, INSTANCES(LIST_HOT_TABLETS) },
    { "POST", "/v2/{parent=" INSTANCE "}/logicalViews", "logical_view",
      INSTANCES(CREATE_LOGICAL_VIEW) },
    { "GET", "/v2/{name=" INSTANCE "/logicalViews/+}", NULL, INSTANCES(GET_LOGICAL_VIEW) },
    { "GET", "/v2/{parent=" INSTANCE "}/logicalViews", NULL, INSTANCES(LIST_LOGICAL_VIEWS) },
    { "PATCH", "/v2/{logical_view.name=" INSTANCE "/logicalViews/+}", "logical_view",
      INSTANCES(UPDATE_LOGICAL_VIEW) },
    { "DELETE", "/v2/{name=" INSTANCE "/logicalViews/+}", NULL, INSTANCES(DELETE_LOGICAL_VIEW) },
    { "POST", "/v2/{parent=" INSTANCE "}/materializedViews", "materialized_view",
      INSTANCES(CREATE_MATERIALIZED_VIEW) },
    { "GET", "/v2/{name=" INSTANCE "/materializedViews/+}", NULL,
      INSTANCES(GET_MATERIALIZED_VIEW) },
    { "GET", "/v2/{parent=" INSTANCE "}/materializedViews", NULL,
      INSTANCES(LIST_MATERIALIZED_VIEWS) },
    { "PATCH", "/v2/{materialized_view.name=" INSTANCE "/materializedViews/+}", "materialized_view",
      INSTANCES(UPDATE_MATERIALIZED_VIEW) },
    { "DELETE", "/v2/{name=" INSTANCE "/materializedViews/+}", NULL,
      INSTANCES(DELETE_MATERIALIZED_VIEW) },

    { "POST", "/v2/{parent=" INSTANCE "}/tables", "*", TABLES(CREATE_TABLE) },
    { "POST", "/v2/{parent=" INSTANCE "}/tables:createFromSnapshot", "*",
      TABLES(CREATE_TABLE_FROM_SNAPSHOT) },
    { "GET", "/v2/{parent=" INSTANCE "}/tables", NULL, TABLES(LIST_TABLES) },
    { "GET", "/v2/{name=" TABLE "}", NULL, TABLES(GET_TABLE) },
    { "PATCH", "/v2/{table.name=" TABLE "}", "table", TABLES(UPDATE_TABLE) },
    { "DELETE", "/v2/{name=" TABLE "}", NULL, TABLES(DELETE_TABLE) },
    { "POST", "/v2/{name=" TABLE "}:undelete", "*", TABLES(UNDELETE_TABLE) },
    { "POST", "/v2/{parent=" TABLE "}/authorizedViews", "authorized_view",
      TABLES(CREATE_AUTHORIZED_VIEW) },
    { "GET", "/v2/{parent=" TABLE "}/authorizedViews", NULL, TABLES(LIST_AUTHORIZED_VIEWS) },
    { "GET", "/v2/{name=" TABLE "/authorizedViews/+}", NULL, TABLES(GET_AUTHORIZED_VIEW) },
    { "PATCH", "/v2/{authorized_view.name=" TABLE "/authorizedViews/+}", "authorized_view",
      TABLES(UPDATE_AUTHORIZED_VIEW) },
    { "DELETE", "/v2/{name=" TABLE "/authorizedViews/+}", NULL, TABLES(DELETE_AUTHORIZED_VIEW) },
    { "POST", "/v2/{name=" TABLE "}:modifyColumnFamilies", "*", TABLES(MODIFY_COLUMN_FAMILIES) },
    { "POST", "/v2/{name=" TABLE "}:dropRowRange", "*", TABLES(DROP_ROW_RANGE) },
    { "POST", "/v2/{name=" TABLE "}:generateConsistencyToken", "*",
      TABLES(GENERATE_CONSISTENCY_TOKEN) },
    { "POST", "/v2/{name=" TABLE "}:checkConsistency", "*", TABLES(CHECK_CONSISTENCY) },
    { "POST", "/v2/{name=" TABLE "}:snapshot", "*", TABLES(SNAPSHOT_TABLE) },
    { "GET", "/v2/{name=" CLUSTER "/snapshots/+}", NULL, TABLES(GET_SNAPSHOT) },
    { "GET", "/v2/{parent=" CLUSTER "}/snapshots", NULL, TABLES(LIST_SNAPSHOTS) },
    { "DELETE", "/v2/{name=" CLUSTER "/snapshots/+}", NULL, TABLES(DELETE_SNAPSHOT) },
    { "POST", "/v2/{parent=" CLUSTER "}/backups", "backup", TABLES(CREATE_BACKUP) },
    { "GET", "/v2/{name=" CLUSTER "/backups/+}", NULL, TABLES(GET_BACKUP) },
    { "PATCH", "/v2/{backup.name=" CLUSTER "/backups/+}", "backup", TABLES(UPDATE_BACKUP) },
    { "DELETE", "/v2/{name=" CLUSTER "/backups/+}", NULL, TABLES(DELETE_BACKUP) },
    { "GET", "/v2/{parent=" CLUSTER "}/backups", NULL, TABLES(LIST_BACKUPS) },
    { "POST", "/v2/{parent=" INSTANCE "}/tables:restore", "*", TABLES(RESTORE_TABLE) },
    { "POST", "/v2/{parent=" CLUSTER "}/backups:copy", "*", TABLES(COPY_BACKUP) },
    { "POST", "/v2/{parent=" TABLE "}/schemaBundles", "schema_bundle",
      TABLES(CREATE_SCHEMA_BUNDLE) },
    { "PATCH", "/v2/{schema_bundle.name=" TABLE "/schemaBundles/+}", "schema_bundle",
      TABLES(UPDATE_SCHEMA_BUNDLE) },
    { "GET", "/v2/{name=" TABLE "/schemaBundles/+}", NULL, TABLES(GET_SCHEMA_BUNDLE) },
    { "GET", "/v2/{parent=" TABLE "}/schemaBundles", NULL, TABLES(LIST_SCHEMA_BUNDLES) },
    { "DELETE", "/v2/{name=" TABLE "/schemaBundles/+}", NULL, TABLES(DELETE_SCHEMA_BUNDLE) },

    POLICY(TABLES, TABLE),
    POLICY(TABLES, TABLE "/authorizedViews/+"),
    POLICY(TABLES, TABLE "/schemaBundles/+"),
    POLICY(TABLES, CLUSTER "/backups/+"),
    POLICY(INSTANCES, INSTANCE),
    POLICY(INSTANCES, INSTANCE "/logicalViews/+"),
    POLICY(INSTANCES, INSTANCE "/materializedViews/+"),

    { "GET", "/v2/{name=operations/projects/++}/operations", NULL, OPERATIONS(LIST_OPERATIONS) },
    { "GET", "/v2/{name=operations/++}", NULL, OPERATIONS(GET_OPERATION) },
    { "DELETE", "/v2/{name=operations/++}", NULL, OPERATIONS(DELETE_OPERATION) },
    { "POST", "/v2/{name=operations/++}:cancel", "*", OPERATIONS(CANCEL_OPERATION) },
};

static CH_WAITS struct base_status run(void *self, const struct ch_method *method, void *request,
                                       struct base_arena *arena, void **reply)
{
    struct tab_server *server = self;
    return tab_forward(server, method, request, true, ch_in(server->env, TAB_CALL_TIMEOUT_S * CH_S),
                       arena, reply);
}

const struct ch_rest_api tab_rest_api = {
    .routes = routes,
    .route_count = sizeof(routes) / sizeof(routes[0]),
    .run = run,
};

static CH_WAITS struct base_status run_stats(void *self, const struct ch_method *method,
                                             void *request, struct base_arena *arena, void **reply)
{
    struct tab_server *server = self;
    const Google__Bigtable__Admin__V2__GetTableRequest *get = request;
    return tab_stats_view(server, get->name, ch_in(server->env, TAB_CALL_TIMEOUT_S * CH_S), arena,
                          (Strata__Tablet__V1__StatsView **)reply);
}

static bool asks_for_stats(const struct ch_http_request *request)
{
    const char *view = ch_http_query(request, "view");
    return view && strcmp(view, "STATS_VIEW") == 0 && strcmp(request->method, "GET") == 0 &&
           fnmatch("/v2/projects/*/instances/*/tables/*", request->path, FNM_PATHNAME) == 0 &&
           !strstr(request->content_type, "protobuf");
}

/* Google's protos have neither STATS_VIEW nor its fields. So this serves GetTable without the view,
 * and with another type of reply. The method keeps its path, and with that its authorization. */
static CH_WAITS void serve_stats(struct tab_server *server, struct ch_http_request request,
                                 struct ch_http_reply *reply)
{
    const struct ch_rest_route get = { "GET", "/v2/{name=" TABLE "}", NULL, TABLES(GET_TABLE) };
    struct ch_method method = get.service->methods[get.method];
    const struct ch_service service = { get.service->name, &method, 1 };
    const struct ch_rest_route route = { get.verb, get.path, NULL, &service };
    const struct ch_rest_api api = { .routes = &route, .route_count = 1, .run = run_stats };
    method.reply = &strata__tablet__v1__stats_view__descriptor;
    request.query = "";
    ch_rest_serve(server->rpc, &api, server, &request, reply);
}

static CH_WAITS void handle(void *self, const struct ch_http_request *request,
                            struct ch_http_reply *reply)
{
    struct tab_server *server = self;
    if (asks_for_stats(request))
        serve_stats(server, *request, reply);
    else
        ch_rest_serve(server->rpc, &tab_rest_api, server, request, reply);
}

/* --allow-origin grants a web page only the Datastore endpoint. */
struct ch_http_handler tab_rest_handler(void *server)
{
    return (struct ch_http_handler){ .handle = handle, .self = server };
}
