/* resume.c: see resume.h. */
#include "resume.h"

#include <stdio.h>

#include "base/codec.h"
#include "request/stall.h"
#include "worker.h"

#define LOCKS_NAME "/%s/locks/queryapi/export"

enum { PATH_BYTES = 160, LOOK_FIRST_S = 1, LOOK_S = 15, LOOK_BUSY_S = 2, LOCK_S = 1, CALL_S = 30 };
enum { STARTING_S = 600, US_A_SECOND = 1000000 };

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
        "This endpoint's machine is degraded, so it cannot begin this. Try another endpoint.");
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

static CH_WAITS struct base_status hold_take(struct qry_transfer *t)
{
    struct txn_lasting hold = { t->run.id, base_bytes_cstr(&t->arena, t->request.scope.project) };
    BASE_TRY(base_status_inner(txn_lasting_begin(t->run.cluster.txn, hold, t->request.deadline)));
    t->held = true;
    return BASE_STATUS_OK;
}

/* Servers with the same answer see the same files and the same snapshot. */
static const char *home_of(struct qry_transfer *t)
{
    const struct qry_server *server = t->request.server;
    bool in_directory = t->kind->has_files && !t->volume.bucket;
    return base_arena_printf(&t->arena, "%s/%s", server->cell, in_directory ? server->machine : "");
}

/* Work without a hold can do without the lock too. Another server then adopts it. */
struct base_status qry_resumable_begin(struct qry_transfer *t)
{
    struct qry_server *server = t->request.server;
    if (!server->naming)
        return BASE_STATUS_OK;
    if (t->kind->has_snapshot) {
        BASE_TRY(lock_take(server, t->run.id, t->request.deadline, &t->lock));
        BASE_TRY(base_status_unless(hold_take(t), BASE_UNIMPLEMENTED));
    } else if (base_status_drop(
                   lock_take(server, t->run.id, ch_in(server->env, LOCK_S * CH_S), &t->lock))) {
        t->lock = NULL;
    }
    t->resumable = t->held || !t->kind->has_snapshot;
    t->checkpoint.attempt = t->resumable;
    t->checkpoint.database_id = ch_data_of(t->request.scope.database);
    t->checkpoint.listed = t->resumable;
    if (t->checkpoint.listed)
        t->checkpoint.home = ch_data_str(home_of(t));
    return BASE_STATUS_OK;
}

struct base_status qry_resumable_reopen(struct qry_transfer *t)
{
    struct txn_history history;
    if (t->kind->has_files)
        BASE_TRY(qry_transfer_place(t));
    if (t->kind->reopen)
        BASE_TRY(t->kind->reopen(t));
    if (t->kind->has_snapshot && !t->held) {
        BASE_TRY(txn_history(t->run.cluster.txn, t->source, t->request.deadline, &history));
        if (history.earliest > t->checkpoint.read_at)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "The operation's snapshot is gone. Begin it again.");
        BASE_TRY(hold_take(t));
    }
    if (t->checkpoint.listed)
        t->checkpoint.home = ch_data_str(home_of(t));
    return BASE_STATUS_OK;
}

/* After the whole cluster was down, the right server may start a little later than this one. */
bool qry_resumable_gives_up(const struct qry_transfer *t, int64_t waited_s)
{
    const struct qry_server *server = t->request.server;
    return waited_s >= QRY_TRANSFER_ORPHAN_S &&
           ch_now(server->env) >= server->started + STARTING_S * CH_S;
}

bool qry_resumable_elsewhere(struct qry_transfer *t)
{
    return !base_bytes_eq_str(ch_bytes_of(t->checkpoint.home), home_of(t)) &&
           !qry_resumable_gives_up(t, (int64_t)t->silent_s);
}

void qry_resumable_end(struct qry_transfer *t)
{
    struct qry_server *server = t->request.server;
    if (t->held)
        base_status_drop(
            txn_lasting_end(server->txn, t->run.id, ch_in(server->env, CALL_S * CH_S)));
}

/* ---- looking for transfers without a server ---- */

struct found {
    const char *id;
    struct base_bytes project;
    bool held, listed, has_worker;
};

struct looking {
    struct qry_server *server;
    struct base_arena *arena;
    ch_time deadline;
    struct found *all;
    size_t count;
};

static struct found *found_get(const struct looking *l, const char *id)
{
    for (size_t i = 0; i < l->count; i++)
        if (strcmp(l->all[i].id, id) == 0)
            return &l->all[i];
    return NULL;
}

static struct found *found_add(struct looking *l, const char *id, struct base_bytes project)
{
    struct found *found = found_get(l, id);
    if (found)
        return found;
    BASE_GROW(l->arena, l->all, l->count);
    l->all[l->count] = (struct found){ id, project };
    return &l->all[l->count++];
}

static CH_WAITS struct base_status holds_find(struct looking *l)
{
    struct txn_lasting *holds;
    size_t count = 0;
    BASE_TRY(
        base_status_unless(txn_lasting_list(l->server->txn, l->deadline, l->arena, &holds, &count),
                           BASE_UNIMPLEMENTED));
    for (size_t i = 0; i < count; i++)
        found_add(l, holds[i].id, base_bytes_str(holds[i].note))->held = true;
    return BASE_STATUS_OK;
}

static void row_take(struct looking *l, const struct txn_row *row, uint64_t read_at)
{
    struct base_bytes id = base_bytes(row->key.data + 1, row->key.len - 1);
    struct base_buf project = { 0 };
    if (base_take_ordered(&id, &project)) {
        struct found *found =
            found_add(l, base_bytes_cstr(l->arena, id), base_buf_keep(l->arena, &project));
        found->listed = true;
        found->has_worker = !base_bytes_eq_str(row->value, l->server->cell) &&
                            read_at < row->timestamp + (uint64_t)QRY_TRANSFER_DEAD_S * US_A_SECOND;
    }
    base_buf_free(&project);
}

static CH_WAITS struct base_status rows_find(struct looking *l)
{
    static const uint8_t bounds[] = { QRY_ACTIVE_ROW, QRY_ACTIVE_ROW + 1 };
    struct txn_scan scan = { base_bytes(bounds, 1), base_bytes(bounds + 1, 1) };
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn_scan(l->server->txn, QRY_OPERATIONS, 0, &scan, l->deadline, l->arena, &page));
        for (size_t i = 0; i < page.count; i++)
            row_take(l, &page.rows[i], page.read_at);
    }
    return BASE_STATUS_OK;
}

/* It also deletes the names of locks that dead servers have left. */
static CH_WAITS struct base_status locks_find(struct looking *l)
{
    struct qry_server *server = l->server;
    struct ch_name_entry *locks;
    size_t count;
    BASE_TRY(ch_name_list(server->naming, base_arena_printf(l->arena, LOCKS_NAME, server->cell),
                          l->deadline, l->arena, &locks, &count));
    for (size_t i = 0; i < count; i++) {
        struct found *found = found_get(l, strrchr(locks[i].path, '/') + 1);
        if (!locks[i].locked)
            base_status_drop(ch_name_delete(server->naming, locks[i].path,
                                            (int64_t)locks[i].version, l->deadline));
        else if (found)
            found->has_worker = true;
    }
    return BASE_STATUS_OK;
}

/* Removes what is left of an operation that has ended, or whose record has expired. */
static CH_WAITS struct base_status forget(const struct qry_request *request,
                                          const struct found *found)
{
    const struct txn_write row = {
        qry_record_key(request->arena, QRY_ACTIVE_ROW, found->project, found->id), true
    };
    if (found->listed)
        BASE_TRY(qry_write(request->server, QRY_OPERATIONS,
                           (struct txn_commit){ .writes = &row, .write_count = 1 },
                           request->deadline));
    return found->held ? txn_lasting_end(request->server->txn, found->id, request->deadline)
                       : BASE_STATUS_OK;
}

static CH_WAITS struct base_status adopt(struct qry_server *server, const struct found *found,
                                         struct base_arena *arena)
{
    struct qry_request request = { server, arena, ch_in(server->env, CALL_S * CH_S),
                                   .scope.project = found->project };
    struct qry_transfer *t;
    struct ch_lock *lock;
    if (base_status_drop(lock_take(server, found->id, ch_in(server->env, LOCK_S * CH_S), &lock)) !=
        BASE_OK)
        return BASE_STATUS_OK; /* another server was first */
    struct base_status status = qry_transfer_load(&request, found->id, &t);
    if (!t) {
        if (!base_failed(status))
            status = forget(&request, found);
        qry_resumable_unlock(server, found->id, lock);
        return status;
    }
    t->lock = lock;
    t->held = found->held;
    qry_worker_adopt(t);
    return status;
}

/* A hold is older than its row, so it is found if the rows are read first. *count: the transfers
 * that are under way. */
static CH_WAITS struct base_status look(struct qry_server *server, struct base_arena *arena,
                                        size_t *count)
{
    struct looking l = { server, arena, ch_in(server->env, CALL_S * CH_S) };
    struct base_status first = BASE_STATUS_OK;
    BASE_TRY(rows_find(&l));
    BASE_TRY(holds_find(&l));
    *count = l.count;
    server->sees_operations = l.count > 0;
    if (l.count)
        BASE_TRY(locks_find(&l));
    for (size_t i = 0; i < l.count; i++) {
        struct base_status status =
            l.all[i].has_worker ? BASE_STATUS_OK : adopt(server, &l.all[i], arena);
        if (base_failed(first))
            base_status_free(&status);
        else
            first = status;
    }
    return first;
}

/* The pauses differ, so that a server without a transfer's files does not always come first. */
void qry_resume_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    struct qry_stall stall = { "looking for interrupted operations" };
    ch_time pause = LOOK_FIRST_S * CH_S;
    while (ch_sleep_until(server->env, ch_in(server->env, pause)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };
        size_t count = 0;
        struct base_status status = server->naming ? look(server, &arena, &count) : BASE_STATUS_OK;
        qry_stall_note(server->env, &stall, &status);
        base_status_free(&status);
        base_arena_free(&arena);
        pause =
            count ? LOOK_BUSY_S * CH_S + (ch_time)(ch_random(server->env) % CH_S) : LOOK_S * CH_S;
    }
}
