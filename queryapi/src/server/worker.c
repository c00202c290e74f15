/* worker.c: see worker.h. */
#include "worker.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/background.h"
#include "resume.h"

enum { US_A_SECOND = 1000000, RELEASE_TRIES = 3 };
enum { IDLE_ATTEMPTS_MAX = 20 }; /* so work that crashes its server does not crash all for ever */

/* ---- the row ---- */

static bool has_outcome(const struct qry_transfer *t)
{
    return t->checkpoint.failure_code || t->checkpoint.succeeded;
}

/* Invariant 1. */
static struct base_status owner_check(const struct qry_transfer *t, const struct txn_value *stored,
                                      uint64_t read_at, struct base_arena *arena)
{
    struct qry_api_row row;
    bool own = !t->loaded_at && !t->written_at;
    if (stored->found) {
        BASE_TRY(qry_api_row_read(arena, stored->value, stored->timestamp, read_at, &row));
        own = !row.operation->done && !row.dead &&
              (t->written_at ? !row.checkpoint || row.checkpoint->attempt == t->checkpoint.attempt
                             : stored->timestamp == t->loaded_at);
    }
    return own ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE,
                                  "The operation has ended, or has another worker.");
}

/* It does not wait, so the checkpoint and the progress are of one moment. */
static struct base_bytes row_of(struct qry_transfer *t, const struct base_status *outcome,
                                struct base_arena *arena)
{
    Strata__Queryapi__V1__ExportTrailer trailer = STRATA__QUERYAPI__V1__EXPORT_TRAILER__INIT;
    qry_checkpoint *checkpoint = &t->checkpoint;
    struct base_buf row = { 0 };
    if (t->run.done > (uint64_t)t->metadata->progress_entities->work_completed)
        t->waits_until = checkpoint->idle_attempts = 0;
    if (checkpoint->listed) {
        const char *waits_for = qry_run_waits_for(&t->run);
        if (*waits_for || ch_now(t->run.cluster.env) >= t->waits_until)
            checkpoint->waits_for = ch_data_str(waits_for);
        if (!checkpoint->waits_for.len)
            checkpoint->active_us = ch_wall_us(t->run.cluster.env);
    }
    trailer.checkpoint = t->resumable && !outcome ? checkpoint : NULL;
    base_buf_put_bytes(&row, ch_proto_bytes(arena, &qry_operation_of(t, outcome, arena)->base));
    base_buf_put_bytes(&row, ch_proto_bytes(arena, &trailer.base));
    return base_buf_keep(arena, &row);
}

static CH_WAITS struct base_status try_write(struct qry_transfer *t,
                                             const struct base_status *outcome,
                                             struct qry_database d)
{
    const struct txn_key keys[] = {
        qry_record_key(d.arena, QRY_API_ROW, t->run.project, t->run.id),
        qry_record_key(d.arena, QRY_CANCEL_ROW, t->run.project, t->run.id),
    };
    struct txn_value rows[2];
    struct txn_commit commit = { .read_keys = keys, .read_key_count = 1 };
    BASE_TRY(txn_get(d.txn, d.name, 0, keys, 2, d.deadline, d.arena, rows, &commit.read_timestamp));
    struct base_status status = owner_check(t, &rows[0], commit.read_timestamp, d.arena);
    qry_run_fail(&t->run, base_status_copy(&status));
    BASE_TRY(status);
    if (rows[1].found)
        qry_run_fail(&t->run, qry_cancellation());
    const struct txn_write writes[] = {
        { keys[0], .value = row_of(t, outcome, d.arena) },
        { qry_record_key(d.arena, QRY_ACTIVE_ROW, t->run.project, t->run.id), outcome != NULL,
          base_bytes_str(outcome ? "" : t->request.server->cell) },
    };
    commit.frees = t->request.frees || outcome || has_outcome(t);
    return qry_database_write(d, commit, writes, t->checkpoint.listed ? 2 : 1);
}

/* With an outcome, the operation is done. */
static CH_WAITS struct base_status row_write(struct qry_transfer *t,
                                             const struct base_status *outcome)
{
    struct base_arena arena = { 0 };
    struct base_status status;
    int tries = 0;
    ch_mutex_lock_always(&t->writing);
    struct qry_database d = qry_run_database(&t->run, QRY_OPERATIONS, &arena);
    ch_time now = ch_now(d.env);
    if (t->written_at || t->loaded_at) /* otherwise a client waits */
        d.deadline = now + QRY_TRANSFER_STEP_S * CH_S;
    do
        status = try_write(t, outcome, d);
    while (qry_try_again(d.env, &status, &tries));
    if (!base_failed(status)) {
        t->written_at = now;
        t->request.deadline = now + QRY_TRANSFER_STEP_S * CH_S;
    }
    ch_mutex_unlock(&t->writing);
    base_arena_free(&arena);
    return base_status_wrap(status, "record the operation");
}

struct base_status qry_transfer_save(struct qry_transfer *t)
{
    BASE_TRY(row_write(t, NULL));
    return base_status_copy(&t->run.failure);
}

static void heartbeat(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_transfer *t = arg;
    struct ch_env *env = t->run.cluster.env;
    while (ch_sleep_until(env, ch_in(env, QRY_RECORD_BEAT_S * CH_S)) == CH_TIMEOUT) {
        struct base_status status = row_write(t, NULL);
        if (qry_obstacle_of(&status)) /* invariant 2 limits that */
            base_status_free(&status);
        qry_run_fail(&t->run, status);
    }
}

static struct base_status keep(struct qry_run *run)
{
    BASE_TRY(base_status_copy(&run->failure));
    run->checked = ch_now(run->cluster.env); /* an export's last steps call only this */
    return run->checked < *run->deadline
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE, "The operation's record cannot be written.");
}

/* ---- the fence ---- */

static CH_WAITS struct base_status fence_confirm(void *self)
{
    struct qry_transfer *t = self;
    t->checkpoint.has_fence = true;
    return qry_transfer_save(t);
}

/* A recovery may keep the fence and lose a part of the pages before it. Nothing tells a lost entity
 * from one that a client has deleted, so the work cannot make up for that. */
static CH_WAITS struct base_status recovery_check(struct qry_transfer *t)
{
    uint64_t sum;
    BASE_TRY(qry_recoveries_read(&t->request, &sum));
    if (!t->checkpoint.has_fence && !t->fence.exists)
        t->checkpoint.recoveries = sum;
    return sum <= t->checkpoint.recoveries
               ? BASE_STATUS_OK
               : base_status_make(BASE_DATA_LOSS,
                                  "An administrator has recovered the cluster, so a part of this "
                                  "work may be lost. Begin it again.");
}

/* A bulk delete finds nothing to commit in a new generation, so its fence would not tell. */
static CH_WAITS struct base_status target_check(struct qry_transfer *t)
{
    struct qry_state state;
    BASE_TRY(qry_state_read(qry_database_of(&t->request), 0, &state));
    if (state.generation != t->checkpoint.generation)
        return base_status_make(BASE_NOT_FOUND, QRY_REPLACED);
    return recovery_check(t);
}

struct base_status qry_transfer_fence(struct qry_transfer *t)
{
    t->request.run = &t->run;
    t->request.generation = &t->checkpoint.generation;
    if (!t->resumable)
        return BASE_STATUS_OK;
    t->fence = (struct qry_fence){ .confirm = fence_confirm, .self = t };
    t->request.fence = &t->fence;
    BASE_TRY(qry_fence_read(&t->fence, qry_database_of(&t->request), t->run.id));
    BASE_TRY(target_check(t));
    /* An attempt that died before its first heartbeat may have made progress too. */
    bool advanced = t->fence.position.done > t->run.done;
    t->run.done = t->fence.position.done;
    return advanced ? qry_transfer_save(t) : BASE_STATUS_OK;
}

struct base_status qry_transfer_unfence(struct qry_transfer *t, struct base_status *outcome)
{
    if (!t->checkpoint.has_fence && !t->fence.exists)
        return BASE_STATUS_OK;
    if (base_failed(*outcome)) { /* the row lags, but the client must learn how much was done */
        t->run.done = MAX(t->run.done, t->fence.position.done);
        base_status_drop(qry_fence_read(&t->fence, qry_database_of(&t->request), t->run.id));
        t->run.done = MAX(t->run.done, t->fence.position.done);
    }
    return qry_fence_delete(qry_database_of(&t->request), t->run.id);
}

/* ---- the end of an attempt ---- */

/* A bucket's client ends its own retries with ABORTED. qry_mutate has waited out all conflicts. */
static bool lacks_bucket(const struct qry_transfer *t, const struct base_status *status)
{
    return t->volume.bucket && status->code == BASE_ABORTED;
}

/* A worker that has lost its lock may fail only because an adopter has cleaned up after it. */
static bool is_interruption(const struct qry_transfer *t, const struct base_status *status)
{
    if (!t->resumable || !base_failed(*status))
        return false;
    int64_t waited_us = ch_wall_us(t->run.cluster.env) - t->checkpoint.active_us;
    if (lacks_bucket(t, status) && t->checkpoint.listed &&
        qry_resumable_gives_up(t, waited_us / US_A_SECOND))
        return false;
    return ch_cancelled() || qry_obstacle_of(status) || (t->lock && !ch_lock_held(t->lock)) ||
           ch_now(t->run.cluster.env) >= t->request.deadline;
}

static CH_WAITS void interruption_record(struct qry_transfer *t, const struct base_status *status)
{
    ch_info(t->run.cluster.env, "%s is interrupted: %s", t->run.id, base_status_text(status));
    t->run.obstacle =
        lacks_bucket(t, status) ? "its bucket, which does not answer" : qry_obstacle_of(status);
    t->run.checked = ch_now(t->run.cluster.env);
    if (t->checkpoint.listed)
        t->checkpoint.idle_attempts = 0;
    if (!ch_cancelled())
        base_status_drop(row_write(t, NULL));
}

/* Takes the result of the work, and stores it as the outcome. A failure is an interruption. */
static CH_WAITS struct base_status outcome_store(struct qry_transfer *t, struct base_status status)
{
    if (base_failed(status) && !ch_cancelled() && /* a cancellation explains a missing fence */
        base_status_drop(qry_run_wanted(&t->run)) == BASE_CANCELLED) {
        base_status_free(&status);
        status = qry_cancellation();
    }
    if (is_interruption(t, &status))
        return status;
    status = qry_for_client(t->request.server, t->run.id, status);
    if (base_failed(status))
        t->checkpoint.failure_text =
            ch_data_str(base_arena_strdup(&t->arena, base_status_text(&status)));
    t->checkpoint.succeeded = !base_failed(status) && t->checkpoint.listed;
    t->checkpoint.failure_code = (int32_t)base_status_drop(status);
    status = has_outcome(t) ? row_write(t, NULL) : BASE_STATUS_OK;
    if (!t->resumable)
        base_status_free(&status);
    return status;
}

/* Invariant 3. What can never be released must not keep the hold. */
static CH_WAITS struct base_status finish(struct qry_transfer *t)
{
    struct ch_env *env = t->run.cluster.env;
    struct base_status outcome = BASE_STATUS_OK;
    if (t->checkpoint.failure_code)
        outcome = base_status_make((enum base_code)t->checkpoint.failure_code, "%.*s",
                                   BASE_FMT(ch_bytes_of(t->checkpoint.failure_text)));
    struct base_status status = t->kind->release(t, &outcome);
    for (int i = 1; i < RELEASE_TRIES && base_failed(status) && !qry_obstacle_of(&status); i++) {
        base_status_free(&status);
        status = t->kind->release(t, &outcome);
    }
    if (!is_interruption(t, &status)) {
        if (base_failed(status) && !ch_cancelled())
            ch_warn(env, "%s: clean up: %s", t->run.id, base_status_text(&status));
        if (base_failed(outcome) && outcome.code != BASE_CANCELLED)
            ch_warn(env, "%s: %s", t->run.id, base_status_text(&outcome));
        base_status_free(&status);
        status = row_write(t, &outcome);
    }
    base_status_free(&outcome);
    if (!base_failed(status))
        qry_resumable_end(t);
    return status;
}

/* ---- the attempt ---- */

/* `status`, which is given, may be a failure of the adoption. */
static CH_WAITS void attempt(struct qry_transfer *t, struct base_status status)
{
    struct ch_gate beside;
    ch_gate_init(&beside, t->run.cluster.env, "operation");
    base_status_drop(ch_gate_spawn(&beside, "record", heartbeat, t));
    if (!has_outcome(t)) {
        if (!base_failed(status))
            status = qry_run_check(&t->run);
        if (!base_failed(status))
            status = t->kind->work(t);
        if (!base_failed(status) && t->request.fence)
            status = target_check(t);
        status = outcome_store(t, status);
    } else if (t->written_at) {
        base_status_free(&status);
    }
    if (!base_failed(status))
        status = finish(t);
    ch_gate_stop(&beside);
    if (base_failed(status))
        interruption_record(t, &status);
    base_status_free(&status);
}

/* Returns whether this server makes an attempt, even if only to end the transfer with *status. */
static CH_WAITS bool take_over(struct qry_transfer *t, struct base_status *status)
{
    qry_checkpoint *checkpoint = &t->checkpoint;
    checkpoint->attempt++;
    *status = qry_resumable_reopen(t);
    t->request.deadline = ch_in(t->run.cluster.env, QRY_TRANSFER_STEP_S * CH_S);
    t->waits_until = t->request.deadline;
    if (base_failed(*status) && !has_outcome(t) && qry_resumable_elsewhere(t) &&
        base_status_drop(qry_run_wanted(&t->run)) != BASE_CANCELLED) {
        base_status_free(status);
        return false;
    }
    if (!base_failed(*status) && ++checkpoint->idle_attempts > IDLE_ATTEMPTS_MAX)
        *status = base_status_make(BASE_INTERNAL,
                                   "The operation was interrupted %d times without "
                                   "progress. The logs of the queryservers say why.",
                                   IDLE_ATTEMPTS_MAX);
    ch_info(t->run.cluster.env, "%s: going on, in attempt %u", t->run.id, checkpoint->attempt);
    struct base_status written = row_write(t, NULL);
    if (base_failed(written)) {
        base_status_free(status);
        *status = written;
    }
    return true;
}

static void worker_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_transfer *t = arg;
    struct base_status status = BASE_STATUS_OK;
    ch_background_begin();
    ch_work_for(t->request.scope.project, t->request.scope.database);
    t->run.keep = keep;
    if (!t->loaded_at || take_over(t, &status))
        attempt(t, status);
    qry_transfer_free(t);
}

void qry_worker_adopt(struct qry_transfer *t)
{
    if (base_status_drop(ch_gate_spawn(&t->request.server->gate, "operation", worker_run, t)))
        qry_transfer_free(t);
}

/* If the fiber cannot start, the server is stopping, as it may at any later moment. */
struct base_status qry_worker_begin(struct qry_transfer *t)
{
    BASE_TRY(row_write(t, NULL));
    qry_worker_adopt(t);
    return BASE_STATUS_OK;
}
