/* progress.c: Indexes.ListBuilds tells operators of indexes that are being built or have failed.
 * It looks at the databases whose definitions are cached here, so no list of them is stored. */
#include "build.h"
#include "chassis/trouble.h"
#include "request/stall.h"

typedef Strata__Queryapi__V1__Build build_proto;
typedef Strata__Queryapi__V1__ListBuildsReply list_reply;

enum { DATABASES_MAX = 32, OF_A_DATABASE_MAX = 8, RELOAD_MS = 700 };

void qry_build_advance(struct build *b, size_t entities)
{
    struct qry_progress *progress = &b->progress;
    progress->entities += entities;
    progress->failures = 0;
    progress->at = ch_now(b->request.server->env);
    base_status_free(&progress->obstacle);
}

static const char *obstacle_of(const struct qry_progress *progress)
{
    return base_failed(progress->obstacle) ? base_status_text(&progress->obstacle)
           : progress->has_lock            ? "it waits for the txservers"
                                : "it waits for its lock, which another queryserver may have";
}

void qry_builds_watch(struct qry_server *server)
{
    static const char work[] = "removing an index";
    const struct build *b = server->builds;
    while (b && !(b->progress.removing && b->progress.has_lock &&
                  ch_now(server->env) - b->progress.at >= QRY_STALL_S * CH_S))
        b = b->next;
    if (b)
        ch_trouble_because(server->env, work, b->progress.obstacle.reason, "database %s: %s",
                           b->database, obstacle_of(&b->progress));
    else
        ch_trouble_over(server->env, work);
}

static build_proto *describe(struct qry_request *request, const struct qry_index *index)
{
    struct base_arena *arena = request->arena;
    const struct build *b = request->server->builds;
    while (b && strcmp(b->database, request->database) != 0)
        b = b->next;
    build_proto *out = CH_MESSAGE(arena, build_proto, strata__queryapi__v1__build);
    char *database = base_arena_strdup(arena, request->database);
    out->project_id = ch_data_str(strsep(&database, "/"));
    out->database_id = ch_data_str(database ? database : "");
    out->index = (qry_index_proto *)ch_proto_copy(&qry_index_to_proto(index, arena)->base, arena);
    if (!b || index->state != QRY_INDEX_BUILDING)
        return out;
    const struct qry_progress *progress = &b->progress;
    out->here = true;
    out->entities = qry_sharing_has(&progress->indexes, index) ? progress->entities : 0;
    out->stalled_ms = (uint64_t)((ch_now(request->server->env) - progress->at) / CH_MS);
    out->obstacle = ch_data_str(base_bytes_show(arena, base_bytes_str(obstacle_of(progress)), 500));
    out->reason = ch_data_str(base_reason_name(progress->obstacle.reason));
    return out;
}

/* Another server may have finished or deleted an index. The cache has to do when the txservers do
 * not answer, because builds are stuck just then. */
static CH_WAITS void database_add(struct qry_request *request, list_reply *out)
{
    struct qry_definitions *definitions;
    if (base_status_drop(qry_catalog_reload(request, &definitions)) != BASE_OK &&
        base_status_drop(qry_catalog_get(request, &definitions)) != BASE_OK)
        return;
    size_t end = out->n_builds + OF_A_DATABASE_MAX;
    for (size_t i = 0; i < definitions->count && out->n_builds < end; i++)
        if (qry_index_is_unfinished(&definitions->indexes[i]))
            out->builds[out->n_builds++] = describe(request, &definitions->indexes[i]);
    qry_definitions_drop(definitions);
}

struct base_status qry_builds_list(void *self, struct ch_call *call, const void *message,
                                   void **reply)
{
    struct qry_server *server = self;
    struct qry_request request = { server, ch_call_arena(call),
                                   ch_in(server->env, RELOAD_MS * CH_MS) };
    list_reply *out =
        CH_MESSAGE(request.arena, list_reply, strata__queryapi__v1__list_builds_reply);
    const char *databases[DATABASES_MAX];
    size_t count =
        qry_catalog_unfinished(&server->catalog, request.arena, databases, DATABASES_MAX);
    out->builds = BASE_NEW_ARRAY(request.arena, build_proto *, count * OF_A_DATABASE_MAX);
    for (size_t i = 0; i < count; i++) {
        request.database = databases[i];
        database_add(&request, out);
    }
    out->operations = server->sees_operations;
    *reply = out;
    return BASE_STATUS_OK;
}
