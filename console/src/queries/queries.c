/* queries.c: asks the servers for their query statistics, and the databases for their indexes (see
 * console/queries.h). Whatever could not be asked becomes a caveat of the unused indexes, because
 * an operator deletes an index on the word of that list. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "advice.h"
#include "chassis/query_stats.h"
#include "chassis/sync.h"
#include "console/data.h"
#include "console/zones.h"
#include "strata/queryapi/v1/indexes.strata.h"

enum { LIMIT_USUAL = 50, LISTS_SIDE_BY_SIDE = 16 };
/* The console has little memory. So in a large cluster each server sends only its costliest shapes.
 */
enum { REPORTED_SHAPES_MAX = 12000 };

struct inquiry {
    struct console_cell *cell;
    const CONSOLE_PB(ListQueriesRequest) * request;
    struct base_arena *arena;
    CONSOLE_PB(ListQueriesReply) * reply;
    struct console_census census;
    Strata__Chassis__V1__GetQueryStatsRequest ask;
    console__report **reports; /* the queryservers' come first */
    size_t server_count, queryserver_count;
    struct console__database *databases;
    size_t database_count, next_database;
    ch_time lists_end;
};

static void text_add(struct inquiry *q, ProtobufCBinaryData **texts, size_t *count,
                     const char *text)
{
    BASE_GROW(q->arena, *texts, *count);
    (*texts)[(*count)++] = ch_data_str(text);
}

#define CAVEAT(q, ...)                                                      \
    text_add(q, &(q)->reply->unused_caveats, &(q)->reply->n_unused_caveats, \
             base_arena_printf((q)->arena, __VA_ARGS__))

/* ---- the servers ---- */

struct server {
    struct inquiry *q;
    const Strata__Clustermgr__V1__Task *task;
    console__report *report;
    enum base_code code;
};

static void server_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct server *server = arg;
    struct inquiry *q = server->q;

    server->code = BASE_UNAVAILABLE;
    if (server->task->state == STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_RUNNING &&
        server->task->endpoint.len)
        server->code = base_status_drop(
            console_call(q->cell, base_bytes_cstr(q->arena, ch_bytes_of(server->task->endpoint)),
                         strata__chassis__v1__query_stats__service.methods, &q->ask,
                         CONSOLE_PROCESS_PATIENCE, q->arena, &server->report));
}

/* A task that is down counts too, because its calls are missing. */
static void servers_add(struct inquiry *q, const char *job, struct server *servers)
{
    for (size_t i = 0; i < q->census.tasks->n_tasks; i++) {
        const Strata__Clustermgr__V1__Task *task = q->census.tasks->tasks[i];
        if (base_bytes_eq_str(ch_bytes_of(task->job), job) && !task->for_later)
            servers[q->server_count++] = (struct server){ q, task };
    }
}

static void absence_note(struct inquiry *q, const struct server *server, bool is_queryserver)
{
    const char *name = base_arena_printf(
        q->arena, "%.*s/%" PRIu32, BASE_FMT(ch_bytes_of(server->task->job)), server->task->index);

    text_add(q, &q->reply->silent, &q->reply->n_silent, name);
    if (is_queryserver)
        CAVEAT(q, "%s did not answer, so the indexes that it has used are not known.", name);
}

static CH_WAITS void servers_ask(struct inquiry *q)
{
    struct server *servers = BASE_NEW_ARRAY(q->arena, struct server, q->census.tasks->n_tasks);

    servers_add(q, "queryserver", servers);
    q->queryserver_count = q->server_count;
    servers_add(q, "tabletserver", servers);
    strata__chassis__v1__get_query_stats_request__init(&q->ask);
    q->ask.project = q->request->project;
    q->ask.database = q->request->database;
    q->ask.limit = (uint32_t)MAX(REPORTED_SHAPES_MAX / MAX(q->server_count, 1), 1);
    ch_gather_each("ask for query statistics", server_ask, servers, q->server_count,
                   sizeof(*servers));
    q->reports = BASE_NEW_ARRAY(q->arena, console__report *, q->server_count);
    for (size_t i = 0; i < q->server_count; i++)
        if (servers[i].code == BASE_OK)
            q->reports[i] = servers[i].report;
        else
            absence_note(q, &servers[i], i < q->queryserver_count);
}

/* All zones share the indexes, but each has its own queryservers. */
static CH_WAITS void zones_check(struct inquiry *q)
{
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    const char **own = BASE_NEW_ARRAY(q->arena, const char *, q->census.count);
    void **lists =
        console_ask_all(q->cell, &q->census, "txserver",
                        strata__txlayer__v1__placement__service.methods, &request, q->arena);

    for (size_t i = 0; i < q->census.count; i++)
        own[i] = q->cell->name;
    struct console_zones zones = console_zones_sum((void *)lists, own, q->census.count, q->arena);
    if (!zones.shards)
        CAVEAT(q, "No txserver answered, so it is not known whether other zones use the indexes.");
    for (size_t i = 0; i < zones.count; i++)
        if (strcmp(zones.at[i].name, q->cell->name) != 0)
            CAVEAT(q, "The queryservers of zone %s were not asked. Ask there too.",
                   zones.at[i].name);
}

static CH_WAITS void autoscaling_check(struct inquiry *q)
{
    const struct ch_method *methods = strata__clustermgr__v1__cell__service.methods;
    Strata__Clustermgr__V1__ListJobsRequest request =
        STRATA__CLUSTERMGR__V1__LIST_JOBS_REQUEST__INIT;
    Strata__Clustermgr__V1__ListJobsReply *all;

    if (base_status_drop(console_call_master(q->cell,
                                             &methods[STRATA__CLUSTERMGR__V1__CELL__LIST_JOBS],
                                             &request, q->arena, &all)) != BASE_OK)
        return;
    for (size_t i = 0; i < all->n_jobs; i++) {
        const Strata__Clustermgr__V1__JobSpec *job = all->jobs[i]->spec;
        if (job && base_bytes_eq_str(ch_bytes_of(job->name), "queryserver") && job->autoscale &&
            job->autoscale->max > job->autoscale->min)
            CAVEAT(q, "The queryservers are autoscaled. The indexes that a removed queryserver has "
                      "used are not known.");
    }
}

/* ---- the databases ---- */

static bool fits(ProtobufCBinaryData wanted, struct base_bytes name)
{
    return !wanted.len || base_bytes_eq(ch_bytes_of(wanted), name);
}

static void database_add(struct inquiry *q, struct base_bytes project, struct base_bytes database)
{
    if (!fits(q->request->project, project) || !fits(q->request->database, database))
        return;
    BASE_GROW(q->arena, q->databases, q->database_count);
    q->databases[q->database_count++] = (struct console__database){ project, database };
}

static int by_name(const void *a, const void *b)
{
    const struct console__database *x = a, *y = b;
    return base_bytes_cmp(x->project, y->project) ?: base_bytes_cmp(x->database, y->database);
}

/* Those that exist, and those in which a query lacked an index: these may have no rows yet. */
static CH_WAITS void databases_find(struct inquiry *q)
{
    CONSOLE_PB(ListDatabasesRequest) request = STRATA__CONSOLE__V1__LIST_DATABASES_REQUEST__INIT;
    CONSOLE_PB(ListDatabasesReply) * all;
    size_t unique = 0;

    request.with_deleted = true; /* those have no indexes */
    if (base_status_drop(console_list_databases(q->cell, &request, q->arena, &all)) != BASE_OK) {
        CAVEAT(q, "The databases could not be listed, so unused indexes may be missing here.");
        all = NULL;
    }
    for (size_t i = 0; all && i < all->n_databases; i++) {
        char *database = base_bytes_cstr(q->arena, ch_bytes_of(all->databases[i]));
        const char *project = strsep(&database, "/");
        database_add(q, base_bytes_str(project),
                     base_bytes_str(database && *database ? database : CH_DEFAULT_DATABASE));
    }
    for (size_t i = 0; i < q->reply->n_shapes; i++) {
        const CONSOLE_PB(QueryShape) *shape = q->reply->shapes[i];
        if (shape->missing_index.len)
            database_add(q, ch_bytes_of(shape->project), ch_bytes_of(shape->database));
    }
    if (q->database_count)
        qsort(q->databases, q->database_count, sizeof(*q->databases), by_name);
    for (size_t i = 0; i < q->database_count; i++)
        if (i == 0 || by_name(&q->databases[i], &q->databases[unique - 1]) != 0)
            q->databases[unique++] = q->databases[i];
    q->database_count = unique;
}

static void lister_run(void *arg)
{
    CH_FIBER_ENTRY();
    static const Strata__Queryapi__V1__ListReply none = STRATA__QUERYAPI__V1__LIST_REPLY__INIT;
    const struct ch_method *methods = strata__queryapi__v1__indexes__service.methods;
    struct inquiry *q = arg;
    const char *target = base_arena_printf(q->arena, "/%s/queryserver", q->cell->name);

    while (q->next_database < q->database_count && ch_now(q->cell->env) < q->lists_end) {
        struct console__database *database = &q->databases[q->next_database++];
        Strata__Queryapi__V1__ListRequest request = STRATA__QUERYAPI__V1__LIST_REQUEST__INIT;
        Strata__Queryapi__V1__ListReply *list;

        request.project_id = ch_data_of(database->project);
        if (!base_bytes_eq_str(database->database, CH_DEFAULT_DATABASE))
            request.database_id = ch_data_of(database->database);
        enum base_code code = base_status_drop(
            console_call(q->cell, target, &methods[STRATA__QUERYAPI__V1__INDEXES__LIST], &request,
                         CONSOLE_PROCESS_PATIENCE, q->arena, &list));
        database->indexes = code == BASE_OK ? list : code == BASE_NOT_FOUND ? &none : NULL;
    }
}

static CH_WAITS void indexes_advise(struct inquiry *q)
{
    struct console__uses uses = console__uses_merge(q->reports, q->queryserver_count, q->arena);
    size_t unlisted = 0;

    if (!uses.since_us)
        return;
    databases_find(q);
    q->lists_end = ch_in(q->cell->env, CONSOLE_MASTER_PATIENCE);
    ch_gather_many("list indexes", MIN(q->database_count, (size_t)LISTS_SIDE_BY_SIDE), lister_run,
                   q);
    for (size_t i = 0; i < q->database_count; i++) {
        console__suggestion_add(&q->databases[i], q->arena, q->reply);
        console__unused_add(&q->databases[i], &uses, q->arena, q->reply);
        unlisted += !q->databases[i].indexes;
    }
    if (unlisted)
        CAVEAT(q,
               "The indexes of %zu of %zu databases could not be listed, so unused indexes may be "
               "missing here, and suggested ones may exist.",
               unlisted, q->database_count);
    if (!q->reply->n_unused)
        return;
    zones_check(q);
    autoscaling_check(q);
}

struct base_status console_list_queries(struct console_cell *cell,
                                        const CONSOLE_PB(ListQueriesRequest) * request,
                                        struct base_arena *arena,
                                        CONSOLE_PB(ListQueriesReply) * *reply)
{
    CONSOLE_PB(ListQueriesReply) *out = CONSOLE_NEW(arena, ListQueriesReply, list_queries_reply);
    console__order_fn *order = console__shapes_order(ch_bytes_of(request->sort));
    struct inquiry q = { cell, request, arena, out };

    if (!order)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "queries cannot be sorted by \"%s\": use time, calls, p99, read, returned or errors",
            base_bytes_show(arena, ch_bytes_of(request->sort), 100));
    BASE_TRY(console_census_take(cell, arena, &q.census));
    servers_ask(&q);
    console__reports_merge(q.reports, q.server_count, arena, out);
    qsort(out->shapes, out->n_shapes, sizeof(*out->shapes),
          console__shapes_order(BASE_BYTES_LIT("time"))); /* the order of the suggestions */
    indexes_advise(&q);
    qsort(out->shapes, out->n_shapes, sizeof(*out->shapes), order);
    out->n_shapes = MIN(out->n_shapes, request->limit ?: LIMIT_USUAL);
    console__plots_add(q.reports, q.server_count, ch_wall_us(cell->env), arena, out);
    *reply = out;
    return BASE_STATUS_OK;
}
