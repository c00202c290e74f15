/* control.c: see control.h. */
#include "control.h"

#include <stdio.h>

#include "chassis/marker.h"
#include "lifecycle.h"

#define FIRESTORE_EMULATOR "/emulator/v1/projects/"

static bool is(const struct ch_http_request *request, const char *method, const char *path)
{
    return strcmp(request->method, method) == 0 && strcmp(request->path, path) == 0;
}

bool qry_is_control(const struct ch_http_request *request)
{
    return is(request, "POST", "/reset") || is(request, "POST", "/shutdown") ||
           strncmp(request->path, FIRESTORE_EMULATOR, strlen(FIRESTORE_EMULATOR)) == 0;
}

/* The process that started the cluster ends it, once it sees the file. */
static CH_WAITS struct base_status shutdown_ask(struct qry_server *server)
{
    const char *path = server->config->shutdown_file;
    if (!*path)
        return base_status_make(BASE_PERMISSION_DENIED,
                                "POST /shutdown stops only strata emulator. Stop this cluster with "
                                "strata down.");
    return base_status_wrap(ch_marker_set(server->env, path), "ask the emulator to stop");
}

struct base_status qry_shutdown_check(struct qry_server *server)
{
    const char *path = server->config->shutdown_file;
    return *path && ch_marker_is_set(server->env, path)
               ? base_status_make(BASE_UNAVAILABLE, "The emulator is shutting down.")
               : BASE_STATUS_OK;
}

static CH_WAITS struct base_status reset(struct qry_server *server, const char *only)
{
    BASE_TRY(qry_shutdown_check(server));
    BASE_TRY(qry_reset(server, only));
    return qry_shutdown_check(server);
}

/* DELETE /emulator/v1/projects/PROJECT/databases/DATABASE/documents. The other URLs there export to
 * and import from any directory of the host, which no client may do here. */
static CH_WAITS struct base_status database_empty(struct qry_server *server,
                                                  const struct ch_http_request *request)
{
    char project[128], database[128];
    int end = 0;
    if (strcmp(request->method, "DELETE") != 0 ||
        sscanf(request->path, FIRESTORE_EMULATOR "%127[^/]/databases/%127[^/]/documents%n", project,
               database, &end) != 2 ||
        request->path[end])
        return base_status_make(BASE_NOT_FOUND,
                                "Below " FIRESTORE_EMULATOR " there is only DELETE "
                                "PROJECT/databases/DATABASE/documents. To export or import, call "
                                "POST /v1/projects/PROJECT:export or :import with a gs:// URL.");
    struct qry_request scope = { .server = server, .arena = request->arena };
    BASE_TRY(qry_request_open(&scope, ch_data_str(project),
                              ch_data_str(strcmp(database, "(default)") == 0 ? "" : database)));
    return reset(server, scope.database);
}

struct base_status qry_control(struct qry_server *server, const struct ch_http_request *request,
                               struct ch_http_reply *reply)
{
    const char *type = "text/plain", *text;
    if (is(request, "POST", "/reset")) {
        BASE_TRY(reset(server, NULL));
        text = "All databases are empty.\n";
    } else if (is(request, "POST", "/shutdown")) {
        BASE_TRY(shutdown_ask(server));
        text = "Shutting down...\n";
    } else {
        BASE_TRY(database_empty(server, request));
        type = "application/json";
        text = "{}\n";
    }
    reply->content_type = type;
    base_buf_put_str(&reply->body, text);
    return BASE_STATUS_OK;
}
