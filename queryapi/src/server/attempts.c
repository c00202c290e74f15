/* attempts.c: see attempts.h. Start at qry_attempt_all, which is the only loop of retries. */
#include "attempts.h"

#include "build/backfill.h"
#include "chassis/metrics.h"
#include "chassis/reservation.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "outcome.h"
#include "request/heat.h"
#include "request/locks.h"
#include "run/fence.h"
#include "steps.h"

typedef enum qry_step_outcome outcome_t;

struct base_status qry_attempts_prepare(struct qry_committing *c)
{
    struct base_arena *arena = c->request->arena;
    c->transactional = c->in->mode != COMMIT_MODE(NON_TRANSACTIONAL);
    BASE_TRY(qry_changes_lay_out(&c->request->scope, c->in->mutations, c->in->n_mutations,
                                 c->transactional, c->seed, arena, &c->changes));
    for (size_t i = 0; i < c->changes.count; i++)
        qry_heat_count(c->request, c->changes.items[i].key, c->changes.items[i].row, true);
    c->write_cap = 0;
    c->key_count = c->changes.count + 1 + (c->request->fence != NULL);
    c->keys = BASE_NEW_ARRAY(arena, struct txn_key, c->key_count);
    c->values = BASE_NEW_ARRAY(arena, struct txn_value, c->key_count);
    if (c->request->fence)
        c->keys[c->key_count - 1] = c->request->fence->key;
    return BASE_STATUS_OK;
}

/* Tries must not add up in memory. */
static CH_WAITS struct base_status free_try(struct qry_committing *c)
{
    if (c->request->arena->bytes <= QRY_COMMIT_SMALL)
        return BASE_STATUS_OK;
    qry_changes_undo(c->request, &c->changes, c->in, c->start);
    return qry_attempts_prepare(c);
}

bool qry_is_unknown(enum base_code code)
{
    return code == BASE_DEADLINE_EXCEEDED || code == BASE_UNAVAILABLE || code == BASE_CANCELLED ||
           code == BASE_UNKNOWN || code == BASE_INTERNAL;
}

static bool may_repeat(const struct qry_committing *c)
{
    const struct qry_reads *reads = c->hold ? qry_transaction_reads(c->hold) : NULL;
    return !c->hold ||
           (reads && reads->key_count + reads->range_count == 0 && !c->hold->may_have_committed);
}

/* Ends a step. `status` is the client's answer if no try follows. */
static outcome_t end_as(struct qry_committing *c, outcome_t outcome, struct base_status status)
{
    base_status_free(&c->status);
    c->status = status;
    return outcome;
}

/* Full disks name no retry delay, and quotas were checked before. */
static outcome_t end(struct qry_committing *c, struct base_status status)
{
    bool delayed = status.code == BASE_RESOURCE_EXHAUSTED && status.retry_ms;
    return end_as(c, delayed ? QRY_TRY_OVERLOADED : QRY_TRY_FINAL, status);
}

static struct base_status lock_failure(const struct qry_committing *c, struct base_status status)
{
    return status.code == BASE_ABORTED && !c->hold ? base_status_wrap(status, QRY_CONTENTION)
                                                   : status;
}

/* ---- a try: read, make the writes, lock, send ---- */

static void list_keys(struct qry_committing *c)
{
    for (size_t i = 0; i < c->changes.count; i++)
        c->keys[i] = c->changes.items[i].row;
    c->keys[c->changes.count] = qry_version_key();
}

static bool has_other_definitions(const struct qry_committing *c)
{
    return !c->happened_at &&
           qry_version_of(&c->values[c->changes.count]) != c->definitions->version;
}

/* Decodes c->values. If they are *outdated, it loads the definitions or draws new ids. */
static CH_WAITS struct base_status take_old(struct qry_committing *c, bool *outdated)
{
    struct qry_request *request = c->request;
    *outdated = has_other_definitions(c);
    if (*outdated) {
        qry_definitions_drop(c->definitions);
        c->definitions = NULL;
        return qry_catalog_reload(request, &c->definitions);
    }
    for (size_t i = 0; i < c->changes.count; i++) {
        struct qry_change *change = &c->changes.items[i];
        struct base_status status = qry_stored_decode(&c->values[i], &change->old);
        change->old_entity = NULL;
        if (!base_failed(status) && change->old.found && change->allocated) {
            qry_change_draw(change, c->seed, request->arena);
            *outdated = true;
        } else if (!base_failed(status) && change->old.found) {
            status = qry_stored_entity(&change->old, request->arena, &change->old_entity);
        }
        if (base_failed(status))
            return base_status_wrap(status, "entity %s", qry_key_show(request->arena, change->key));
        BASE_TRY(qry_commit_pause(request));
    }
    return BASE_STATUS_OK;
}

/* A commit that has happened reads right before its timestamp. The first read of a transaction
 * fixes the transaction's timestamp. */
static CH_WAITS struct base_status read_old(struct qry_committing *c, bool *outdated)
{
    struct qry_request *request = c->request;
    bool first = false;
    if (!c->happened_at && !c->definitions)
        BASE_TRY(qry_catalog_get(request, &c->definitions));
    if (!c->happened_at && c->hold && !c->hold->timestamp)
        BASE_TRY(qry_transaction_fix(c->hold, request->deadline, &first));
    uint64_t timestamp = c->hold ? c->hold->timestamp : c->locked_at;
    c->locked_at = 0;
    list_keys(c);
    struct base_status status =
        qry_old_rows_read(c, c->happened_at ? c->happened_at - 1 : timestamp);
    if (!base_failed(status))
        status = take_old(c, outdated);
    if (first)
        qry_transaction_fixed(c->hold, base_failed(status) || *outdated ? 0 : c->read_at);
    return status;
}

/* A reset does not wait for a transaction that a failed test has left open. */
static bool locks_writes(const struct qry_committing *c)
{
    return c->definitions->settings->pessimistic && !c->request->scope.own;
}

/* `guess`: NULL if the values were read. */
static CH_WAITS outcome_t send(struct qry_committing *c, struct txn_guess *guess)
{
    struct qry_request *request = c->request;
    const struct qry_reads *reads = c->hold ? qry_transaction_reads(c->hold) : NULL;
    bool repeated, settled = false;
    struct txn_commit commit = { .read_timestamp = c->read_at,
                                 .read_keys = c->keys,
                                 .read_key_count = c->key_count,
                                 .writes = c->writes,
                                 .write_count = c->write_count,
                                 .idempotency_id = base_bytes(c->seed, sizeof(c->seed)),
                                 .id_was_used = c->hold && c->hold->may_have_committed,
                                 .repeated = &repeated,
                                 .frees = request->fence && request->frees,
                                 .generation = request->generation,
                                 .guess = guess };
    if (reads && reads->key_count > 0) {
        struct txn_key *keys = BASE_NEW_ARRAY(request->arena, struct txn_key,
                                              reads->key_count + commit.read_key_count);
        memcpy(keys, reads->keys, reads->key_count * sizeof(*keys));
        memcpy(keys + reads->key_count, c->keys, commit.read_key_count * sizeof(*keys));
        commit.read_keys = keys;
        commit.read_key_count += reads->key_count;
    }
    if (reads) {
        commit.read_ranges = reads->ranges;
        commit.read_range_count = reads->range_count;
    }
    if (c->spared)
        qry_backfills_spare(&commit, c->spared, request->arena);
    if (!c->hold)
        commit.idempotency_id = qry_commit_id(request->server->env, request->arena);
    c->locks = c->locks == QRY_LOCKS_TAKEN ? c->locks : QRY_LOCKS_OF_READS;
    commit.locker = locks_writes(c) || c->locks == QRY_LOCKS_TAKEN ? &c->locker : NULL;
    commit.yields = c->locks != QRY_LOCKS_TAKEN && may_repeat(c) && !request->scope.own;
    struct base_status status = txn_commit(request->server->txn, request->database, &commit,
                                           request->deadline, &c->committed_at);
    if (base_failed(status) && status.code != BASE_ABORTED)
        return end(c, status);
    c->locks = QRY_LOCKS_RETURNED;
    if (base_failed(status))
        return end_as(c, guess && guess->read_at ? QRY_TRY_GUESS_WRONG : QRY_TRY_CONFLICT, status);
    if (c->hold && repeated) {
        c->repeated = c->hold->may_have_committed;
        status = qry_outcome_is_settled(request, c->committed_at, &settled);
        if (base_failed(status) && !qry_is_unknown(status.code))
            status.code = BASE_UNAVAILABLE; /* one of the two has happened */
    }
    return end(c, settled ? base_status_make(BASE_ABORTED, QRY_LOST) : status);
}

/* Waits until no other transaction has read or writes what this commit writes. */
static CH_WAITS outcome_t lock_and_send(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    size_t count = c->write_count;
    uint64_t timestamp = c->read_at;
    struct txn_key *keys = BASE_NEW_ARRAY(request->arena, struct txn_key, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = c->writes[i].key;
    c->locker.writers_only = false;
    c->locks = QRY_LOCKS_TAKEN;
    struct base_status status = qry_lock_writes(request, &c->locker, keys, count, &timestamp);
    if (base_failed(status))
        return end(c, lock_failure(c, status));
    /* A transaction that cannot be refreshed may still commit: the lock cannot tell for certain. */
    if (timestamp == c->read_at ||
        (c->hold && base_status_drop(qry_refresh(request, c->hold, true, timestamp)) != BASE_OK))
        return send(c, NULL);
    c->locked_at = timestamp;
    status = free_try(c);
    if (base_failed(status))
        return end(c, status);
    return end_as(c, QRY_TRY_OVERTAKEN,
                  base_status_make(BASE_ABORTED, "what it writes keeps changing"));
}

/* A transaction that began before the definitions changed always sees the old version row. */
static outcome_t end_outdated(struct qry_committing *c)
{
    if (c->hold && c->hold->timestamp && has_other_definitions(c))
        return end_as(c, QRY_TRY_CONFLICT,
                      base_status_make(BASE_ABORTED, "an index or a setting of %s has changed",
                                       c->request->database));
    return end_as(c, QRY_TRY_OUTDATED,
                  base_status_make(BASE_ABORTED, "the index definitions of %s keep changing",
                                   c->request->database));
}

/* What was read is one snapshot, so without writes there is nothing to validate. */
static CH_WAITS outcome_t try_read(struct qry_committing *c, enum qry_step step)
{
    bool outdated = false;
    c->write_count = 0;
    struct base_status status =
        step == QRY_STEP_REUSE ? take_old(c, &outdated) : read_old(c, &outdated);
    if (base_failed(status))
        return end(c, status);
    if (outdated)
        return end_outdated(c);
    bool is_first = !c->happened_at && !c->request->scope.own &&
                    qry_is_new(c->request, c->definitions, c->read_at);
    c->spared = is_first ? qry_extras_of_level(c->request->server) : 0;
    status = qry_writes_make(c);
    c->committed_at = c->happened_at ? c->happened_at : c->read_at;
    if (base_failed(status) || c->write_count == 0 || c->happened_at)
        return end(c, status);
    if (c->hold && c->hold->ended) /* its commit wrote nothing, so this is another one */
        return end(c, BAD(QRY_OVER));
    return locks_writes(c) && c->write_count <= TXN_LOCK_KEYS_MAX ? lock_and_send(c)
                                                                  : send(c, NULL);
}

/* ---- a try without a read ---- */

static bool is_small(const struct qry_committing *c)
{
    return c->changes.count < TXN_GUESSES_MAX;
}

/* Fills c->values. False: this commit is not one to guess. A row that is missing has no known
 * version, which conflict detection would need. */
static bool guess_old(struct qry_committing *c, enum qry_guess_kind *kind)
{
    struct qry_request *request = c->request;
    struct qry_guesses *guesses = &request->server->guesses;
    *kind = QRY_GUESS_KEPT;
    if (!is_small(c) || request->generation || c->definitions->settings->pessimistic ||
        qry_may_be_new(request->server, c->definitions) ||
        !txn_may_guess(request->server->txn, request->database))
        return false;
    for (size_t i = 0; i < c->changes.count; i++)
        c->values[i] = qry_guesses_row(guesses, request->database, c->changes.items[i].row.key,
                                       request->arena);
    c->values[c->changes.count] = (struct txn_value){ .found = c->definitions->version != 0,
                                                      .timestamp = c->definitions->version };
    for (size_t i = 0; i < c->in->n_mutations; i++) {
        const qry_mutation *mutation = c->in->mutations[i];
        if (c->values[c->changes.of_mutation[i]].found)
            continue;
        if (mutation->conflict_detection_strategy_case != 0 ||
            mutation->operation_case == MUTATION(UPDATE) ||
            mutation->operation_case == MUTATION(DELETE))
            return false;
        *kind = QRY_GUESS_MISSING;
    }
    return qry_guesses_try(guesses, *kind);
}

static CH_WAITS outcome_t try_guess(struct qry_committing *c)
{
    struct qry_server *server = c->request->server;
    uint64_t timestamps[TXN_GUESSES_MAX];
    struct txn_guess guess = { timestamps, c->values, 0, c->request->arena };
    enum qry_guess_kind kind;
    bool outdated;
    if (!guess_old(c, &kind) || base_status_drop(take_old(c, &outdated)) != BASE_OK || outdated ||
        base_status_drop(qry_writes_make(c)) != BASE_OK || c->write_count == 0)
        return QRY_TRY_UNSENT;
    list_keys(c);
    for (size_t i = 0; i <= c->changes.count; i++)
        timestamps[i] = c->values[i].found ? c->values[i].timestamp : 0;
    outcome_t outcome = send(c, &guess);
    bool right = !base_failed(c->status);
    c->read_at = right ? c->committed_at : guess.read_at;
    if (!right && outcome != QRY_TRY_GUESS_WRONG && outcome != QRY_TRY_CONFLICT)
        return QRY_TRY_FINAL;
    qry_guesses_learn(&server->guesses, kind, right);
    if (right)
        ch_sim_probe(server->env, kind == QRY_GUESS_KEPT ? "queryapi commit from kept entities"
                                                         : "queryapi commit from missing entities");
    ch_count(right ? server->guessed_right : server->guessed_wrong, 1);
    return outcome;
}

static void keep_rows(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    for (size_t i = 0; i < c->changes.count && is_small(c); i++) {
        const struct qry_change *change = &c->changes.items[i];
        const struct txn_value written = { change->entity != NULL, change->value, c->committed_at };
        if (!change->changed && change->trimmed) /* a guess must be the whole row */
            continue;
        qry_guesses_keep(&request->server->guesses, request->database, change->row.key,
                         change->changed ? &written : &c->values[i]);
    }
}

/* ---- between tries ---- */

static outcome_t end_wait(struct qry_committing *c, struct base_status status)
{
    return end_as(c, base_failed(status) ? QRY_TRY_FINAL : QRY_TRY_UNSENT, status);
}

/* Where a commit does not wait for transactions, it goes on without the locks that one of them
 * holds. */
static CH_WAITS struct base_status lock_entities(struct qry_committing *c)
{
    bool pessimistic = c->definitions->settings->pessimistic;
    list_keys(c);
    c->locker.writers_only = !pessimistic;
    c->locks = QRY_LOCKS_TAKEN;
    struct base_status status =
        qry_lock_writes(c->request, &c->locker, c->keys, c->changes.count, &c->locked_at);
    if (status.code == BASE_ABORTED && !status.retry_ms &&
        (!pessimistic || c->write_count > TXN_LOCK_KEYS_MAX))
        base_status_free(&status);
    return lock_failure(c, status);
}

/* A second conflict is with a commit that does not queue, such as an optimistic transaction's, so a
 * pause comes first. */
static CH_WAITS struct base_status queue(struct qry_committing *c, int conflicts)
{
    struct qry_request *request = c->request;
    struct ch_env *env = request->server->env;
    uint64_t most_ms = conflicts < 8 ? 1u << conflicts : 256;
    BASE_TRY(free_try(c));
    ch_count(request->server->commit_retries, 1);
    if (conflicts > 1 &&
        CH_TRACE_WAIT("the next attempt after a conflict",
                      ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, most_ms) *
                                                         CH_MS / 2))) == CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "commit: the call was cancelled");
    if (!request->scope.own)
        BASE_TRY(lock_entities(c));
    if (c->hold) { /* a read may have been recorded meanwhile */
        BASE_TRY(qry_transaction_unfix(c->hold, true, request->deadline));
        qry_transaction_fixed(c->hold, may_repeat(c) ? c->locked_at : c->hold->timestamp);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS outcome_t refresh(struct qry_committing *c)
{
    if (!qry_refresh_past_index(c->request, c->hold))
        return QRY_TRY_FINAL;
    ch_sim_probe(c->request->server->env, "queryapi transaction passed a new index");
    return end_wait(c, free_try(c));
}

/* Google's clients do not retry RESOURCE_EXHAUSTED. The commit holds no memory meanwhile. */
static CH_WAITS outcome_t wait_out_delay(struct qry_committing *c)
{
    struct ch_env *env = c->request->server->env;
    ch_time delay = c->status.retry_ms * CH_MS;
    ch_time wake = ch_in(env, delay / 2 + (ch_time)ch_random_below(env, (uint64_t)delay));
    if (wake + delay >= c->request->deadline)
        return QRY_TRY_FINAL;
    qry_changes_undo(c->request, &c->changes, c->in, c->start);
    c->write_count = 0;
    ch_reservation_end();
    enum ch_outcome waited = CH_TRACE_WAIT("memory for commits", ch_sleep_until(env, wake));
    qry_reservation_begin(true);
    struct base_status status = qry_attempts_prepare(c);
    if (!base_failed(status) && waited == CH_CANCELLED)
        status = ch_outcome_status(waited, "wait for memory");
    return end_wait(c, status);
}

/* ---- the loop ---- */

static CH_WAITS outcome_t run_step(struct qry_committing *c, struct qry_progress at)
{
    switch (at.step) {
    case QRY_STEP_GUESS:
        return try_guess(c);
    case QRY_STEP_QUEUE:
        return end_wait(c, queue(c, at.conflicts));
    case QRY_STEP_REFRESH:
        return refresh(c);
    case QRY_STEP_WAIT:
        return wait_out_delay(c);
    default:
        return try_read(c, at.step);
    }
}

struct base_status qry_attempt_all(struct qry_committing *c)
{
    bool alone = !c->hold && !c->happened_at;
    struct qry_progress at = { .step = alone ? QRY_STEP_GUESS : QRY_STEP_READ,
                               .budget = QRY_COMMIT_TRIES,
                               .patient = c->request->patient && !c->happened_at };
    if (alone)
        BASE_TRY(qry_catalog_get(c->request, &c->definitions));
    c->status = BASE_STATUS_OK;
    while (at.step != QRY_STEP_ANSWER) {
        outcome_t outcome = run_step(c, at);
        at.repeatable = may_repeat(c);
        at = qry_progress_next(at, outcome);
    }
    if (alone && !base_failed(c->status))
        keep_rows(c);
    return c->status;
}
