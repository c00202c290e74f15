/* builds.c: records which databases have work on indexes, so that the work outlives the server that
 * began it. Each has a row in "builds", a database of the queryservers' own (users' databases have
 * a slash in their names). Key: the database; value: 16 random bytes.
 *
 * 1. The row is written before the definitions that ask for work, and removed when none does. It is
 *    removed only if it was not written again since the work began, so that new work is not lost.
 *    A server that looks between the two writes finds nothing to do, and removes the row. So it is
 *    written once more after the definitions.
 * 2. Every server looks for rows when it starts and now and then, and does the work. A lock admits
 *    one server at a time. The others wait for it, and then find nothing left to do, or go on.
 * A build that is taken up begins at its index's beginning. Entries that are there already are
 * written once more, which changes nothing. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "build.h"
#include "chassis/event.h"
#include "request/databases.h"

static const char home[] = "builds", group[] = "B";

enum { LOOK_FIRST_MS = 500, LOOK_S = 30, LOOK_TIMEOUT_S = 10, LOOK_ROWS = 100, WORK_S = 24 * 3600 };
enum { RETRY_MS = 100, RETRY_DOUBLINGS = 6 };

static struct txn_key key_of(const char *database)
{
    return (struct txn_key){ base_bytes_str(group), base_bytes_str(database) };
}

struct base_status qry_builds_add(struct qry_request *request)
{
    struct ch_env *env = request->server->env;
    BASE_TRY(qry_database_admit(request)); /* a query can make an index, too */
    struct txn_write write = { .key = key_of(request->database),
                               .value = qry_commit_id(env, request->arena) };
    struct txn_commit commit = { .writes = &write, .write_count = 1 };
    return base_status_wrap(qry_write(request->server, home, commit, request->deadline),
                            "note the index build");
}

/* When the request's database was last recorded. 0: it is not there. */
static CH_WAITS struct base_status noted_at(struct qry_request *request, uint64_t *written,
                                            uint64_t *read_at)
{
    struct txn_key key = key_of(request->database);
    struct txn_value value;
    struct base_status status = txn_get(request->server->txn, home, 0, &key, 1, request->deadline,
                                        request->arena, &value, read_at);
    *written = !base_failed(status) && value.found ? value.timestamp : 0;
    return status;
}

/* Removes the record, unless it was written again since. */
static CH_WAITS struct base_status take_note_off(struct qry_request *request, uint64_t written)
{
    struct txn_key key = key_of(request->database);
    struct txn_write write = { .key = key, .is_delete = true };
    uint64_t now, read_at;
    struct base_status status = noted_at(request, &now, &read_at);
    if (base_failed(status) || now == 0 || now != written)
        return status;
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = &key,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1 };
    status = qry_write(request->server, home, commit, request->deadline);
    if (status.code == BASE_ABORTED) /* it was written again just now */
        base_status_free(&status);
    return status;
}

/* *lock: NULL without naming. */
static CH_WAITS struct base_status take_lock(struct qry_request *request, struct ch_lock **lock)
{
    struct qry_server *server = request->server;
    char path[160];
    *lock = NULL;
    if (!server->naming)
        return BASE_STATUS_OK;
    snprintf(path, sizeof(path), "/%s/locks/queryapi/build/%016" PRIx64, server->cell,
             base_hash(request->database, strlen(request->database), 0));
    return ch_lock_acquire(server->naming, path, base_bytes_str(request->database),
                           request->deadline, lock);
}

/* ---- one database's work ---- */

/* Changes an index's state, unless another server has done so. */
static CH_WAITS struct base_status change_state(struct build *b, const struct qry_index *of,
                                                enum qry_index_state to, const char *failure)
{
    for (int tries = 0;;) {
        const struct qry_index *found;
        struct base_status status = qry_build_find(b, of, &found);
        if (base_failed(status) || !found)
            return status;
        struct qry_index index = *found;
        index.state = to;
        index.failure = failure ? base_bytes_str(failure) : BASE_BYTES_EMPTY;
        status = qry_definitions_store(&b->request, b->definitions, &index, 1);
        if (!qry_try_again(&status, &tries))
            return status;
    }
}

static bool is_swept(const struct build *b, uint64_t id)
{
    for (size_t i = 0; i < b->swept_count && i < QRY_INDEXES_MAX; i++)
        if (b->swept[i] == id)
            return true;
    return false;
}

/* Chooses what to do next: builds first, then removals. NULL: nothing. */
static const struct qry_index *choose(const struct build *b)
{
    const struct qry_index *chosen = NULL;
    for (size_t i = 0; i < b->definitions->count; i++) {
        const struct qry_index *index = &b->definitions->indexes[i];
        if (index->state == QRY_INDEX_BUILDING)
            return index;
        if (index->state == QRY_INDEX_DELETING ||
            (index->state == QRY_INDEX_FAILED && !is_swept(b, index->id)))
            chosen = index;
    }
    return chosen;
}

static CH_WAITS struct base_status build_one(struct build *b, struct qry_index index)
{
    uint64_t id = index.id;
    const char *failure;
    struct ch_env *env = b->request.server->env;
    if (b->progress.index != id)
        b->progress.entities_most = 0;
    b->progress.index = id;
    b->progress.entities = 0;
    BASE_TRY(qry_build_index(b, &index, &failure));
    if (failure)
        ch_event(env, CH_LOG_WARN, "index %" PRIu64 " of %s cannot be built: %s", id, b->database,
                 failure);
    else
        ch_event(env, CH_LOG_INFO,
                 "the build of index %" PRIu64 " of %s has ended, after %" PRIu64 " entities", id,
                 b->database, b->progress.entities);
    return change_state(b, &index, failure ? QRY_INDEX_FAILED : QRY_INDEX_READY, failure);
}

static CH_WAITS struct base_status clear_away(struct build *b, struct qry_index index)
{
    bool done;
    BASE_TRY(qry_build_remove(b, &index, &done));
    if (done && index.state == QRY_INDEX_DELETING)
        return change_state(b, &index, QRY_INDEX_GONE, NULL);
    if (done)
        b->swept[b->swept_count++ % QRY_INDEXES_MAX] = index.id;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status do_all(struct build *b)
{
    uint64_t written, read_at;
    BASE_TRY(noted_at(&b->request, &written, &read_at));
    for (;;) {
        BASE_TRY(qry_build_reload(b));
        const struct qry_index *next = choose(b);
        if (!next)
            return written ? take_note_off(&b->request, written) : BASE_STATUS_OK;
        BASE_TRY(next->state == QRY_INDEX_BUILDING ? build_one(b, *next) : clear_away(b, *next));
    }
}

/* Returns whether to try again. The lock is free in the pause, so another server may take over. */
static CH_WAITS bool try_all(struct build *b)
{
    struct ch_env *env = b->request.server->env;
    struct qry_progress *progress = &b->progress;
    struct ch_lock *lock = NULL;
    base_arena_reset(&b->arena);
    struct base_status status = take_lock(&b->request, &lock);
    progress->has_lock = !base_failed(status);
    if (!base_failed(status))
        status = do_all(b);
    if (lock)
        ch_lock_free(lock);
    base_status_free(&progress->obstacle);
    progress->obstacle = status;
    if (!base_failed(status) || ch_cancelled())
        return false;
    ch_warn(env, "indexes of %s: %s", b->database, base_status_text(&status));
    unsigned doublings =
        progress->failures < RETRY_DOUBLINGS ? progress->failures : RETRY_DOUBLINGS;
    ch_time again = ch_in(env, (RETRY_MS << doublings) * CH_MS);
    progress->failures++;
    return again < b->request.deadline && ch_sleep_until(env, again) == CH_TIMEOUT;
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct build *b = arg;
    ch_work_for_tenant(base_bytes_str(b->database));
    struct build **link = &b->request.server->builds;
    while (try_all(b))
        continue;
    while (*link != b)
        link = &(*link)->next;
    *link = b->next;
    base_status_free(&b->progress.obstacle);
    free(b->database);
    qry_definitions_drop(b->definitions);
    base_arena_free(&b->arena);
    base_arena_free(&b->page);
    free(b);
}

struct base_status qry_builds_begin(struct qry_server *server, const char *database)
{
    struct build *b;
    for (b = server->builds; b; b = b->next)
        if (strcmp(b->database, database) == 0)
            return BASE_STATUS_OK;
    b = base_calloc(1, sizeof(*b));
    b->database = base_strdup(database);
    b->progress.at = ch_now(server->env);
    b->request = (struct qry_request){ .server = server,
                                       .arena = &b->arena,
                                       .database = b->database,
                                       .deadline = ch_in(server->env, WORK_S * CH_S) };
    b->next = server->builds;
    server->builds = b;
    struct base_status status = ch_gate_spawn(&server->gate, "work on indexes", run, b);
    if (base_failed(status)) {
        server->builds = b->next;
        free(b->database);
        free(b);
    }
    return status;
}

/* ---- taking them up ---- */

static CH_WAITS struct base_status look(struct qry_server *server, struct base_arena *arena)
{
    struct txn_scan scan = { .keys_only = true, .limit = LOOK_ROWS };
    struct txn_page page = { .more = true };
    struct base_status status = BASE_STATUS_OK;
    while (page.more && !base_failed(status)) {
        status = txn_scan(server->txn, home, 0, &scan, ch_in(server->env, LOOK_TIMEOUT_S * CH_S),
                          arena, &page);
        for (size_t i = 0; !base_failed(status) && i < page.count; i++)
            status = qry_builds_begin(server, base_bytes_cstr(arena, page.rows[i].key));
        txn_scan_advance(&scan, &page);
    }
    return status;
}

void qry_builds_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    ch_time pause = LOOK_FIRST_MS * CH_MS;
    while (ch_sleep_until(server->env, ch_in(server->env, pause)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };
        struct base_status status = look(server, &arena);
        if (base_failed(status) && !ch_cancelled())
            ch_info(server->env, "look for index builds: %s", base_status_text(&status));
        base_status_free(&status);
        base_arena_free(&arena);
        pause = LOOK_S * CH_S;
    }
}
