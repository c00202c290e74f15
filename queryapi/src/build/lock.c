/* lock.c: the locks of index builds. Each database has its own, so that a long build delays no
 * other. A lock's name stays when it is released, and a cluster has room for only so many names. So
 * every server deletes the names that nobody holds. That is safe at any moment: the clustermaster
 * refuses to delete a held lock, and a server that waits for one creates its name again. */
#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "build.h"
#include "request/stall.h"

#define LOCKS_NAME "/%s/locks/queryapi/build"

enum { SWEEP_FIRST_S = 60, SWEEP_S = 600, TIMEOUT_S = 30 };

struct base_status qry_build_lock(struct qry_request *request, struct ch_lock **lock)
{
    struct qry_server *server = request->server;
    char path[160];
    *lock = NULL;
    if (!server->naming)
        return BASE_STATUS_OK;
    snprintf(path, sizeof(path), LOCKS_NAME "/%016" PRIx64, server->cell,
             base_hash(request->database, strlen(request->database), 0));
    return ch_lock_acquire(server->naming, path, base_bytes_str(request->database),
                           request->deadline, lock);
}

static CH_WAITS struct base_status sweep(struct qry_server *server, struct base_arena *arena)
{
    struct ch_name_entry *names;
    size_t count;
    BASE_TRY(ch_name_list(server->naming, base_arena_printf(arena, LOCKS_NAME, server->cell),
                          ch_in(server->env, TIMEOUT_S * CH_S), arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        if (names[i].locked)
            continue;
        struct base_status status =
            ch_name_delete(server->naming, names[i].path, (int64_t)names[i].version,
                           ch_in(server->env, TIMEOUT_S * CH_S));
        /* Another server may have deleted or taken it meanwhile. */
        if (status.code != BASE_NOT_FOUND && status.code != BASE_FAILED_PRECONDITION)
            BASE_TRY(status);
        base_status_free(&status);
    }
    return BASE_STATUS_OK;
}

void qry_build_locks_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    struct qry_stall stall = { "deleting unused locks" };
    ch_time pause = SWEEP_FIRST_S * CH_S;
    while (server->naming && ch_sleep_until(server->env, ch_in(server->env, pause)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };
        struct base_status status = sweep(server, &arena);
        qry_stall_note(server->env, &stall, &status);
        pause = (base_failed(status) ? SWEEP_FIRST_S : SWEEP_S) * CH_S;
        base_status_free(&status);
        base_arena_free(&arena);
    }
}
