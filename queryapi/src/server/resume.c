/* resume.c: see resume.h. */
#include "resume.h"

#include <stdio.h>

#include "chassis/version.h"
#include "request/stall.h"

#define LOCKS_NAME "/%s/locks/queryapi/export"

enum { PATH_BYTES = 160, LOOK_FIRST_S = 1, LOOK_S = 15, LOOK_BUSY_S = 2, LOCK_S = 1, CALL_S = 30 };

static bool can_resume(const struct qry_server *server)
{
    return server->naming && ch_cell_level(server->env) >= 4;
}

static const char *lock_path(const struct qry_server *server, const char *id, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, LOCKS_NAME "/%s", server->cell, id);
    return path;
}

static CH_WAITS struct base_status lock_take(struct qry_server *server, const char *id,
                                             ch_time deadline, struct ch_lock **lock)
{
    char path[PATH_BYTES];
    struct base_status status = ch_lock_acquire(server->naming, lock_path(server, id, path),
                                                base_bytes_str(server->job), deadline, lock);
    if (status.reason != BASE_REASON_DEGRADED)
        return base_status_inner(status);
    base_status_free(&status);
    return base_status_make(
        BASE_UNAVAILABLE,
        "This endpoint's machine is degraded, so it begins no export. Try another endpoint.");
}

void qry_resumable_unlock(struct qry_server *server, const char *id, struct ch_lock *lock)
{
    char path[PATH_BYTES];
    if (!lock)
        return;
    ch_lock_free(lock);
    base_status_drop(ch_name_delete(server->naming, lock_path(server, id, path), CH_NAME_ANY,
                                    ch_in(server->env, LOCK_S * CH_S)));
}

struct base_status qry_resumable_begin(struct qry_transfer *t, ch_time deadline)
{
    struct qry_server *server = t->request.server;
    struct txn_lasting hold = { t->run.id, base_bytes_cstr(&t->arena, t->request.scope.project) };
    if (!can_resume(server))
        return BASE_STATUS_OK;
    BASE_TRY(lock_take(server, t->run.id, deadline, &t->lock));
    struct base_status status = txn_lasting_begin(server->txn, hold, deadline);
    if (!base_failed(status))
        t->checkpoint =
            CH_MESSAGE(&t->arena, qry_checkpoint, strata__queryapi__v1__export_checkpoint);
    return base_status_inner(base_status_unless(status, BASE_UNIMPLEMENTED));
}

void qry_resumable_end(struct qry_transfer *t)
{
    struct qry_server *server = t->request.server;
    base_status_drop(txn_lasting_end(server->txn, t->run.id, ch_in(server->env, CALL_S * CH_S)));
}

/* ---- looking for exports without a server ---- */

static CH_WAITS struct base_status adopt(struct qry_server *server, struct txn_lasting hold,
                                         struct base_arena *arena)
{
    struct qry_request request = { server, arena, ch_in(server->env, CALL_S * CH_S),
                                   .scope.project = base_bytes_str(hold.note) };
    struct qry_transfer *t;
    struct ch_lock *lock;
    if (base_status_drop(lock_take(server, hold.id, ch_in(server->env, LOCK_S * CH_S), &lock)) !=
        BASE_OK)
        return BASE_STATUS_OK; /* another server was first */
    struct base_status status = qry_transfer_load(&request, hold.id, &t);
    if (!t) {
        if (!base_failed(status))
            status = txn_lasting_end(server->txn, hold.id, request.deadline);
        qry_resumable_unlock(server, hold.id, lock);
        return status;
    }
    t->lock = lock;
    t->work = qry_export_run;
    status = qry_transfer_spawn(t);
    if (base_failed(status))
        qry_transfer_free(t);
    return status;
}

/* It also deletes the names of locks that dead servers have left. *count: the zone's exports. */
static CH_WAITS struct base_status look(struct qry_server *server, struct base_arena *arena,
                                        size_t *count)
{
    ch_time deadline = ch_in(server->env, CALL_S * CH_S);
    struct txn_lasting *holds;
    struct ch_name_entry *locks;
    size_t lock_count;
    BASE_TRY(base_status_unless(txn_lasting_list(server->txn, deadline, arena, &holds, count),
                                BASE_UNIMPLEMENTED));
    if (*count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(ch_name_list(server->naming, base_arena_printf(arena, LOCKS_NAME, server->cell),
                          deadline, arena, &locks, &lock_count));
    for (size_t k = 0; k < lock_count; k++)
        if (!locks[k].locked)
            base_status_drop(
                ch_name_delete(server->naming, locks[k].path, (int64_t)locks[k].version, deadline));
    struct base_status first = BASE_STATUS_OK;
    for (size_t i = 0; i < *count; i++) {
        bool locked = false;
        for (size_t k = 0; k < lock_count && !locked; k++)
            locked = locks[k].locked && strcmp(strrchr(locks[k].path, '/') + 1, holds[i].id) == 0;
        struct base_status status = locked ? BASE_STATUS_OK : adopt(server, holds[i], arena);
        if (base_failed(first))
            base_status_free(&status);
        else
            first = status;
    }
    return first;
}

/* The pauses differ, so that a server without an export's files does not always come first. */
void qry_resume_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    struct qry_stall stall = { "looking for interrupted exports" };
    ch_time pause = LOOK_FIRST_S * CH_S;
    while (ch_sleep_until(server->env, ch_in(server->env, pause)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };
        size_t count = 0;
        struct base_status status =
            can_resume(server) ? look(server, &arena, &count) : BASE_STATUS_OK;
        qry_stall_note(server->env, &stall, &status);
        base_status_free(&status);
        base_arena_free(&arena);
        pause =
            count ? LOOK_BUSY_S * CH_S + (ch_time)(ch_random(server->env) % CH_S) : LOOK_S * CH_S;
    }
}
