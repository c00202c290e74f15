/* builds.c: records which databases have work on indexes, so that the work outlives the server that
 * began it. Each has a row in "builds", a database of the queryservers' own (users' databases have
 * a slash in their names).
 * The key is the database. The value is 16 random bytes, or a checkpoint (checkpoint.c).
 *
 * 1. The row is written before the definitions that ask for work, and removed when none does. It is
 *    removed only if it was not written again since the work began, so that new work is not lost.
 *    A server that looks between the two writes finds nothing to do, and removes the row. So it is
 *    written once more after the definitions.
 * 2. Every server looks for rows when it starts and now and then, and does the work. A lock admits
 *    one server at a time. The others wait for it, and then find nothing left to do, or go on.
 * 3. A build that is taken up goes on from its checkpoint. Entries that are there already are
 *    written once more, which changes nothing. A checkpoint writes the row again, so the row of a
 *    long build is removed only by the next look.
 * 4. A fill writes the row before its last commit. So the row stays, and the work waits, while a
 *    fill owns the database. */
#include <stdlib.h>

#include "backfill.h"
#include "base/backoff.h"
#include "build.h"
#include "chassis/background.h"
#include "foreign_keys.h"
#include "request/databases.h"
#include "request/stall.h"

static const char home[] = "builds", group[] = "B";

enum { LOOK_FIRST_MS = 500, LOOK_S = 30, LOOK_TIMEOUT_S = 10, LOOK_ROWS = 100, LOCK_S = 24 * 3600 };
enum { RETRY_MS = 100, RETRY_MAX_MS = 6400 };

static struct txn_key key_of(const char *database)
{
    return (struct txn_key){ base_bytes_str(group), base_bytes_str(database) };
}

/* Full disks take the row, because the work may be a removal. They refuse a new definition. */
struct base_status qry_builds_note(struct qry_database d)
{
    struct txn_write write = { .key = key_of(d.name), .value = qry_commit_id(d.env, d.arena) };
    d.name = home;
    return base_status_wrap(qry_database_write(d, (struct txn_commit){ .frees = true }, &write, 1),
                            "note the index build");
}

struct base_status qry_builds_add(struct qry_request *request)
{
    BASE_TRY(qry_database_admit(request)); /* a query can make an index, too */
    return qry_builds_note(qry_database_of(request));
}

struct base_status qry_builds_read(struct qry_request *request, struct txn_value *note,
                                   uint64_t *read_at)
{
    struct txn_key key = key_of(request->database);
    return txn_get(request->server->txn, home, 0, &key, 1, request->deadline, request->arena, note,
                   read_at);
}

/* Removes the record, unless it was written again since. */
static CH_WAITS struct base_status take_note_off(struct qry_request *request, uint64_t written)
{
    struct txn_key key = key_of(request->database);
    struct txn_write write = { .key = key, .is_delete = true };
    struct txn_value note;
    uint64_t read_at;
    struct base_status status = qry_builds_read(request, &note, &read_at);
    if (base_failed(status) || !note.found || note.timestamp != written)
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

struct base_status qry_builds_write(struct qry_request *request, struct base_bytes note)
{
    struct txn_write write = { .key = key_of(request->database), .value = note };
    return qry_write(request->server, home,
                     (struct txn_commit){ .writes = &write, .write_count = 1 },
                     ch_in(request->server->env, LOOK_TIMEOUT_S * CH_S));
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
        if (!base_failed(status) && found->state == QRY_INDEX_BUILDING && !qry_is_backfill(of->id))
            qry_build_tell_end(b, found, failure);
        if (!qry_try_again(b->request.server->env, &status, &tries))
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

/* Chooses what to do next: builds first, then removals. After a failure they take turns, because a
 * build may lack the space that a removal frees. NULL: nothing. */
static const struct qry_index *choose(const struct build *b)
{
    const struct qry_index *build = NULL, *removal = NULL;
    for (size_t i = 0; i < b->definitions->count; i++) {
        const struct qry_index *index = &b->definitions->indexes[i];
        if (index->state == QRY_INDEX_BUILDING && !build)
            build = index;
        if (index->state == QRY_INDEX_DELETING ||
            (index->state == QRY_INDEX_FAILED && !is_swept(b, index->id)))
            removal = index;
    }
    if (!build)
        build = qry_backfill_next(b->definitions);
    return !build || (removal && b->progress.failures % 2) ? removal : build;
}

static CH_WAITS struct base_status end_build(struct build *b, struct qry_index index,
                                             const char *failure)
{
    if (qry_is_backfill(index.id))
        qry_backfill_tell(&b->request, index.id, failure);
    return change_state(b, &index, failure ? QRY_INDEX_FAILED : QRY_INDEX_READY, failure);
}

/* Builds an index, and those that can share its walk. */
static CH_WAITS struct base_status build_one(struct build *b, struct qry_index first)
{
    struct qry_sharing *sharing = &b->progress.indexes;
    const char *failure = NULL;
    for (bool done = false; !done && !(failure && sharing->count == 1);) {
        const struct qry_index *index;
        b->progress.alone |= failure != NULL;
        BASE_TRY(qry_build_find(b, &first, &index));
        if (!index || (qry_is_backfill(first.id) && choose(b) != index))
            return BASE_STATUS_OK;
        BASE_TRY(qry_builds_resume(b, index));
        BASE_TRY(qry_build_walk(b, index->kind, &done, &failure));
        if (done)
            BASE_TRY(qry_backfill_clean(b, &first, &done));
    }
    for (size_t i = 0; i < sharing->count; i++)
        BASE_TRY(end_build(
            b, (struct qry_index){ .id = sharing->ids[i], .since = sharing->since[i] }, failure));
    return BASE_STATUS_OK;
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
    struct txn_value note;
    uint64_t read_at;
    BASE_TRY(qry_builds_read(&b->request, &note, &read_at));
    for (;;) {
        BASE_TRY(qry_build_reload(b));
        if (b->definitions->filling)
            return BASE_STATUS_OK;
        const struct qry_index *next = choose(b);
        b->progress.removing = next && next->state != QRY_INDEX_BUILDING;
        if (!next) {
            BASE_TRY(qry_foreign_keys_begin(&b->request, b->definitions));
            return note.found ? take_note_off(&b->request, note.timestamp) : BASE_STATUS_OK;
        }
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
    progress->has_lock = b->again = false;
    b->request.deadline = ch_in(env, LOCK_S * CH_S);
    struct base_status status = qry_build_lock(&b->request, &lock);
    b->request.deadline = ch_in(env, QRY_BUILD_PAGE_S * CH_S);
    progress->has_lock = !base_failed(status);
    if (!base_failed(status))
        status = do_all(b);
    if (lock)
        ch_lock_free(lock);
    base_status_free(&progress->obstacle);
    progress->obstacle = status;
    if (!base_failed(status) || ch_cancelled())
        return b->again && !ch_cancelled();
    ch_warn(env, "indexes of %s: %s", b->database, base_status_text(&status));
    ch_time again = ch_in(env, base_backoff(RETRY_MS, RETRY_MAX_MS, progress->failures++) * CH_MS);
    return ch_sleep_until(env, again) == CH_TIMEOUT;
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct build *b = arg;
    ch_background_begin();
    ch_work_for_tenant(base_bytes_str(b->database));
    struct build **link = &b->request.server->builds;
    while (try_all(b))
        continue;
    while (*link != b)
        link = &(*link)->next;
    *link = b->next;
    base_status_free(&b->progress.obstacle);
    base_buf_free(&b->progress.next);
    base_buf_free(&b->paused);
    free(b->database);
    qry_definitions_drop(b->definitions);
    base_arena_free(&b->arena);
    free(b);
}

struct base_status qry_builds_begin(struct qry_server *server, const char *database)
{
    struct build *b;
    for (b = server->builds; b; b = b->next)
        if (strcmp(b->database, database) == 0) {
            b->again = true; /* it may have looked at the definitions for the last time */
            return BASE_STATUS_OK;
        }
    b = base_calloc(1, sizeof(*b));
    b->database = base_strdup(database);
    b->progress.at = ch_now(server->env);
    b->request =
        (struct qry_request){ .server = server, .arena = &b->arena, .database = b->database };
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

struct base_status qry_builds_expect(struct qry_request *request)
{
    for (const struct build *b = request->server->builds; b; b = b->next)
        if (b->progress.obstacle.reason == BASE_REASON_NO_SPACE &&
            strcmp(b->database, request->database) == 0)
            return base_status_wrap(base_status_copy(&b->progress.obstacle),
                                    "the index build goes on when there is space");
    return qry_builds_begin(request->server, request->database);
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
    struct qry_stall stall = { "looking for index builds" };
    ch_time pause = LOOK_FIRST_MS * CH_MS;
    while (ch_sleep_until(server->env, ch_in(server->env, pause)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };
        struct base_status status = look(server, &arena);
        if (base_failed(status) && !ch_cancelled())
            ch_info(server->env, "look for index builds: %s", base_status_text(&status));
        qry_stall_note(server->env, &stall, &status);
        qry_builds_watch(server);
        base_status_free(&status);
        base_arena_free(&arena);
        pause = LOOK_S * CH_S;
    }
}
