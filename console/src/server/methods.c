/* methods.c: see methods.h. The table names single methods, never whole services: on a laptop every
 * local user reaches the console, and a method such as SubmitJob runs any program. */
#include "methods.h"

#include "chassis/audit.h"
#include "chassis/effect.h"
#include "console/bigtable.h"
#include "console/data.h"
#include "console/figures.h"
#include "console/health.h"
#include "console/operations.h"
#include "console/queries.h"
#include "console/traces.h"
#include "console/usage.h"
#include "google/datastore/v1/datastore.strata.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "strata/chassis/v1/audit.strata.h"
#include "strata/queryapi/v1/ad_hoc.strata.h"
#include "strata/queryapi/v1/indexes.strata.h"

static const ch_time QUERY_PATIENCE = 20 * CH_S;

/* This layer's own methods: service, method, function. */
#define OWN_METHODS(X)                                       \
    X(traces, ListTraces, console_list_traces)               \
    X(traces, GetTrace, console_get_trace)                   \
    X(queries, ListQueries, console_list_queries)            \
    X(figures, GetFigures, console_get_figures)              \
    X(figures, GetMap, console_get_map)                      \
    X(health, GetStatus, console_get_status)                 \
    X(health, ListEvents, console_list_events)               \
    X(health, GetHeat, console_get_heat)                     \
    X(health, GetScaling, console_get_scaling)               \
    X(data, ListDatabases, console_list_databases)           \
    X(data, ListTables, console_list_tables)                 \
    X(data, FindTables, console_find_tables)                 \
    X(data, BrowseRows, console_browse_rows)                 \
    X(data, RunSql, console_run_sql)                         \
    X(data, GetTableStats, console_get_table_stats)          \
    X(data, ListViews, console_list_views)                   \
    X(usage, GetUsage, console_get_usage)                    \
    X(operations, ListOperations, console_list_operations)   \
    X(operations, CancelOperation, console_cancel_operation) \
    X(operations, GetBackups, console_get_backups)           \
    X(operations, StartBackup, console_start_backup)         \
    X(operations, GetUpgrade, console_get_upgrade)           \
    X(operations, GetLog, console_get_log)                   \
    X(operations, RestartTask, console_restart_task)

#define OWN_ANSWER(service, Method, function)                                           \
    static CH_WAITS struct base_status by_##function(                                   \
        struct console_cell *cell, const struct ch_method *method, const void *request, \
        struct base_arena *arena, void *reply)                                          \
    {                                                                                   \
        return function(cell, request, arena, reply);                                   \
    }
OWN_METHODS(OWN_ANSWER)

static CH_WAITS struct base_status by_queryserver(struct console_cell *cell,
                                                  const struct ch_method *method,
                                                  const void *request, struct base_arena *arena,
                                                  void *reply)
{
    return console_call(cell, base_arena_printf(arena, "/%s/queryserver", cell->name), method,
                        request, QUERY_PATIENCE, arena, reply);
}

/* Asks all tasks of a job. Protobuf merges the replies, so their lists follow each other. */
static CH_WAITS struct base_status by_all(struct console_cell *cell, const char *job,
                                          const struct ch_method *method, const void *request,
                                          struct base_arena *arena, void *reply)
{
    struct console_census census;
    struct base_buf all = { 0 };
    bool answered = false;

    BASE_TRY(console_census_take(cell, arena, &census));
    void **replies = console_ask_all(cell, &census, job, method, request, arena);
    for (size_t i = 0; i < census.count; i++) {
        answered |= replies[i] != NULL;
        ch_proto_encode(replies[i], &all);
    }
    struct base_bytes merged = base_buf_keep(arena, &all);
    return answered ? ch_proto_decode(method->reply, merged, arena, reply)
                    : base_status_make(BASE_UNAVAILABLE, "no %s answers", job);
}

static CH_WAITS struct base_status by_all_queryservers(struct console_cell *cell,
                                                       const struct ch_method *method,
                                                       const void *request,
                                                       struct base_arena *arena, void *reply)
{
    return by_all(cell, "queryserver", method, request, arena, reply);
}

/* Only the leader answers. */
static CH_WAITS struct base_status by_blockmaster(struct console_cell *cell,
                                                  const struct ch_method *method,
                                                  const void *request, struct base_arena *arena,
                                                  void *reply)
{
    return by_all(cell, "blockmaster", method, request, arena, reply);
}

#define OWN_ROUTE(service, Method, function) \
    { &strata__console__v1__##service##__service, #Method, by_##function },

enum subject { ABOUT_CLUSTER, ABOUT_DATA };

static const struct route {
    const struct ch_service *service;
    const char *method;
    struct base_status (*answer)(struct console_cell *cell, const struct ch_method *method,
                                 const void *request, struct base_arena *arena,
                                 void *reply) CH_WAITS_SLOT;
    enum subject subject; /* this layer's own methods need no mark */
} routes[] = {
    OWN_METHODS(OWN_ROUTE) /* and those that are passed on: */
    { &strata__clustermgr__v1__cell__service, "ListMachines", console_call_master },
    { &strata__clustermgr__v1__cell__service, "ListTasks", console_call_master },
    { &strata__clustermgr__v1__cell__service, "Why", console_call_master },
    { &strata__clustermgr__v1__cell__service, "SetMachine", console_call_master },
    { &strata__chassis__v1__audit__service, "List", console_call_master },
    { &strata__blockstore__v1__block_master__service, "GetStatus", by_blockmaster },
    { &google__datastore__v1__datastore__service, "RunQuery", by_queryserver, ABOUT_DATA },
    { &google__datastore__v1__datastore__service, "RunAggregationQuery", by_queryserver,
      ABOUT_DATA },
    { &google__datastore__v1__datastore__service, "Lookup", by_queryserver, ABOUT_DATA },
    { &google__datastore__v1__datastore__service, "AllocateIds", by_queryserver, ABOUT_DATA },
    { &google__datastore__v1__datastore__service, "Commit", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__ad_hoc__service, "RunQuery", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__ad_hoc__service, "RunAggregationQuery", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__indexes__service, "Load", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__indexes__service, "List", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__indexes__service, "Delete", by_queryserver, ABOUT_DATA },
    { &strata__queryapi__v1__indexes__service, "ListBuilds", by_all_queryservers, ABOUT_DATA },
};

static const struct route *route_find(const char *path, const struct ch_method **method)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        for (size_t k = 0; k < routes[i].service->method_count; k++) {
            *method = &routes[i].service->methods[k];
            if (strcmp((*method)->name, routes[i].method) == 0 &&
                strcmp((*method)->path, path) == 0)
                return &routes[i];
        }
    return NULL;
}

/* Query statistics show only names, which the data pages show too. */
static bool is_about_data(const struct route *route)
{
    return route->subject == ABOUT_DATA || route->service == &strata__console__v1__data__service ||
           route->service == &strata__console__v1__queries__service;
}

struct base_status console__method_call(const struct console_server *server, const char *path,
                                        const struct ch_http_request *request,
                                        struct base_buf *reply)
{
    struct base_arena *arena = request->arena;
    const struct ch_method *method = NULL;
    const struct route *route = route_find(path, &method);
    ProtobufCMessage *in, *out = NULL;

    if (!route)
        return base_status_make(BASE_NOT_FOUND, "the console has no method %s",
                                base_bytes_show(arena, base_bytes_str(path), 100));
    if (server->data_only && !is_about_data(route))
        return console__refuse_beyond_data();
    if (server->read_only && ch_method_effect(path) == CH_CHANGES)
        return base_status_make(BASE_PERMISSION_DENIED, "this console is read-only");
    BASE_TRY(ch_proto_from_json(method->request, request->body, arena, &in));
    if (server->data_only && route->answer == by_console_list_tables)
        ((CONSOLE_PB(ListTablesRequest) *)in)->users_only = true;
    struct base_status status = route->answer(server->cell, method, in, arena, &out);
    const struct ch_audit_call call = { .peer = request->peer,
                                        .via = "console",
                                        .method = method,
                                        .request = in,
                                        .reply = base_failed(status) ? NULL : out };

    if (server->audits && ch_audit_rule_of(method) != CH_AUDIT_NEVER)
        ch_audit_record(server->cell->env, &call, status.code);
    BASE_TRY(status);
    return ch_proto_to_json(out, false, reply);
}

struct base_status console__refuse_beyond_data(void)
{
    return base_status_make(BASE_PERMISSION_DENIED,
                            "this console has only the data pages; run strata console on the "
                            "cluster's host for the others");
}
