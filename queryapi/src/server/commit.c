/* commit.c: Commit. The life of a commit here:
 *
 *   check and lay out all mutations -> one read: the old entities and the version row of the index
 *   definitions -> apply the mutations (change.h) -> index rows of old and new, their difference
 *   (entries.h) -> one commit to the txlayer, whose read set is all that was read.
 *
 * Invariants
 * 1. Nothing is written before everything is checked. All of it is written, or nothing.
 * 2. The version row is in the read set. So no commit makes index entries by definitions that are
 *    not in force when it happens.
 * 3. What only the commit itself has read can be read again. So without a client's transaction, or
 *    in one that has read nothing, this server retries after ABORTED. A retry locks its entities
 *    before it reads them, and first tries yield to such locks. So these commits take turns.
 * 4. With one, the id is the transaction's. So the same commit, sent again after an unknown
 *    outcome, has the first one's outcome. If its reads are lost, the txlayer is asked whether it
 *    has happened (outcome.h), and the reply is made again from what was there right before.
 * 5. An entity that a commit would store unchanged is not rewritten and keeps its version.
 * 6. A small commit outside a transaction first guesses what it would read (guesses.h). That try
 *    counts only if the txlayer takes its writes. No other answer comes from a guess.
 * 7. The first commit of a database also stores that it needs no backfill (build/backfill.h). That
 *    changes the definitions' version, and open transactions advance as they do past a new
 *    index. */
#include "attempts.h"
#include "base/codec.h"
#include "chassis/metrics.h"
#include "chassis/trace.h"
#include "entity/mask.h"
#include "outcome.h"
#include "request/locks.h"
#include "upkeep/upkeep.h"

#define SELECTOR(name) GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_##name

/* ---- the reply ---- */

static qry_mutation_result *result_of(struct qry_committing *c, size_t i)
{
    struct base_arena *arena = c->request->arena;
    qry_mutation_result *result = DS_NEW(arena, MutationResult, mutation_result);
    const struct qry_change *change = &c->changes.items[c->changes.of_mutation[i]];
    const qry_mutation *mutation = c->in->mutations[i];
    uint64_t version = change->changed     ? c->committed_at
                       : change->old.found ? change->old.version
                                           : c->read_at;
    result->version = (int64_t)version;
    result->conflict_detected = c->changes.conflicts[i];
    if (change->allocated)
        result->key = change->key;
    if (change->entity) {
        result->update_time = qry_time_of(arena, version);
        result->create_time = qry_time_of(arena, change->created ? change->created : version);
    }
    if (c->changes.transformed[i]) {
        result->transform_results = c->changes.transformed[i];
        result->n_transform_results = mutation->n_property_transforms;
    }
    return result;
}

static CH_WAITS qry_commit_reply *make_reply(struct qry_committing *c)
{
    struct base_arena *arena = c->request->arena;
    qry_commit_reply *out = DS_NEW(arena, CommitResponse, commit_response);
    out->mutation_results = BASE_NEW_ARRAY(arena, qry_mutation_result *, c->in->n_mutations + 1);
    for (size_t i = 0; i < c->in->n_mutations; i++) {
        out->mutation_results[out->n_mutation_results++] = result_of(c, i);
        ch_yield_if_long();
    }
    out->index_updates = (int32_t)c->index_updates;
    if (c->transactional && c->committed_at)
        out->commit_time = qry_time_of(arena, c->committed_at);
    return out;
}

/* ---- transactions ---- */

static CH_WAITS struct base_status commit_held(struct qry_committing *c)
{
    if (c->hold->read_only && c->in->n_mutations > 0)
        return BAD("Cannot modify entities in a read-only transaction.");
    if (c->in->n_mutations == 0) { /* what it has read is one snapshot */
        c->committed_at = c->hold->timestamp;
        return BASE_STATUS_OK;
    }
    struct base_status status = qry_attempt_all(c);
    if (status.code != BASE_ABORTED)
        return status;
    ch_count(c->request->server->aborted, 1);
    return base_status_wrap(status, QRY_CONTENTION);
}

/* The first transform that asks for REQUEST_TIME, or NULL. */
static const qry_transform *find_request_time(const struct qry_committing *c, size_t *mutation)
{
    for (size_t i = 0; i < c->in->n_mutations; i++)
        for (size_t k = 0; k < c->in->mutations[i]->n_property_transforms; k++) {
            const qry_transform *transform = c->in->mutations[i]->property_transforms[k];
            *mutation = i;
            if (transform->transform_type_case ==
                GOOGLE__DATASTORE__V1__PROPERTY_TRANSFORM__TRANSFORM_TYPE_SET_TO_SERVER_VALUE)
                return transform;
        }
    return NULL;
}

/* Finds out REQUEST_TIME of a commit that has happened, from an entity it wrote. */
static CH_WAITS struct base_status recall_request_time(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    size_t mutation;
    const qry_transform *transform = find_request_time(c, &mutation);
    struct txn_value value;
    struct qry_stored stored;
    struct qry_path path;
    qry_entity *entity;
    if (!transform)
        return BASE_STATUS_OK;
    BASE_TRY(qry_get_all(request, c->happened_at,
                         &c->changes.items[c->changes.of_mutation[mutation]].row, 1, request->arena,
                         &value, &c->read_at));
    if (!value.found)
        return BASE_STATUS_OK;
    BASE_TRY(qry_stored_decode(&value, &stored));
    BASE_TRY(qry_stored_entity(&stored, request->arena, &entity));
    BASE_TRY(qry_path_parse(ch_bytes_of(transform->property), request->arena, &path));
    const qry_value *time = qry_path_get(&path, entity);
    if (time && time->value_type_case == VALUE(TIMESTAMP_VALUE))
        c->request_us = (uint64_t)qry_time_us(time->timestamp_value);
    return BASE_STATUS_OK;
}

/* Whether the change would have left this row. */
static bool is_left_right(const struct qry_change *change, const struct txn_value *row)
{
    const struct txn_value value = { .found = change->entity != nullptr, .value = change->value };
    struct qry_stored left, wanted;
    return !change->written || (base_status_drop(qry_stored_decode(row, &left)) == BASE_OK &&
                                base_status_drop(qry_stored_decode(&value, &wanted)) == BASE_OK &&
                                base_bytes_eq(left.entity, wanted.entity));
}

struct replaying {
    const struct qry_committing *c;
    bool *right; /* For each change, whether its row was compared and then dropped. */
};

/* The rows that a commit has left may be more than a read can keep. */
static struct base_bytes drop_if_right(void *self, size_t index, const struct txn_value *row)
{
    struct replaying *replaying = self;
    replaying->right[index] = is_left_right(&replaying->c->changes.items[index], row);
    return replaying->right[index] ? BASE_BYTES_EMPTY : row->value;
}

/* Makes the writes of a commit that has happened again. The client may have sent another commit in
 * the same transaction. Then some entity was not left as this one would have left it. */
static CH_WAITS struct base_status replay(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    BASE_TRY(recall_request_time(c));
    BASE_TRY(qry_attempt_all(c));
    struct replaying replaying = { .c = c,
                                   .right =
                                       BASE_NEW_ARRAY(request->arena, bool, c->changes.count) };
    BASE_TRY(qry_get_trimmed(request, c->happened_at, c->keys, c->changes.count, drop_if_right,
                             &replaying, request->arena, c->values, &c->read_at));
    for (size_t i = 0; i < c->changes.count; i++) {
        if (!replaying.right[i] && !is_left_right(&c->changes.items[i], &c->values[i]))
            return BAD(QRY_OVER);
        ch_yield_if_long();
    }
    return BASE_STATUS_OK;
}

/* This commit cannot be done, or not again, because of `why`. But a first try of it may have
 * happened. Then the reply is made once more. */
static CH_WAITS struct base_status recall(struct qry_committing *c, struct base_status why,
                                          void **reply)
{
    if (c->in->n_mutations == 0)
        return why;
    struct base_status status = qry_outcome_settle(c->request, c->seed, &c->happened_at);
    if (!base_failed(status) && !c->happened_at)
        return why;
    base_status_free(&why);
    if (base_failed(status)) {
        status.code = qry_is_unknown(status.code) ? status.code : BASE_UNAVAILABLE;
        return status;
    }
    status = replay(c);
    if (!base_failed(status)) {
        *reply = make_reply(c);
    } else if (status.code == BASE_RESOURCE_EXHAUSTED && status.retry_ms) {
        status.code = BASE_UNAVAILABLE; /* others hold the memory: the outcome is still unknown */
    } else if (!qry_is_unknown(status.code)) { /* what has happened was another commit */
        base_status_free(&status);
        status = BAD(QRY_OVER);
    }
    return status;
}

static CH_WAITS struct base_status commit_transaction(struct qry_committing *c, void **reply)
{
    uint64_t now_us = (uint64_t)ch_wall_us(c->request->server->env);
    struct base_status status = qry_transaction_commit_begin(c->hold, now_us, c->request->deadline);
    bool over = status.code == BASE_INVALID_ARGUMENT;
    if (over && c->hold->may_have_committed)
        return recall(c, status, reply);
    if (base_failed(status))
        return status;
    c->request_us = c->hold->request_us;
    status = commit_held(c);
    bool later = status.code == BASE_RESOURCE_EXHAUSTED && !c->hold->may_have_committed;
    if (!base_failed(status))
        *reply = make_reply(c);
    else if (!qry_is_unknown(status.code) && c->hold->may_have_committed)
        status = recall(c, status, reply);
    if (qry_is_unknown(status.code) || later) /* it may be sent again */
        qry_transaction_commit_unknown(c->hold);
    else if (base_failed(status))
        qry_transaction_over(c->hold);
    else
        qry_transaction_commit_done(c->hold, c->write_count > 0 || c->happened_at);
    return status;
}

/* ---- the method ---- */

static struct base_status check_request(const qry_commit_request *in)
{
    bool selected = in->transaction_selector_case != SELECTOR(_NOT_SET);
    if (in->mode == COMMIT_MODE(NON_TRANSACTIONAL) && selected)
        return BAD("A non-transactional commit cannot name a transaction.");
    if (in->mode != COMMIT_MODE(NON_TRANSACTIONAL) && !selected)
        return BAD("A transactional commit needs a transaction.");
    if (in->transaction_selector_case == SELECTOR(SINGLE_USE_TRANSACTION) && in->n_mutations > 0 &&
        in->single_use_transaction->mode_case ==
            GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__MODE_READ_ONLY)
        return BAD("Cannot modify entities in a read-only transaction.");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status commit_without(struct qry_committing *c, void **reply)
{
    memcpy(c->seed, qry_commit_id(c->request->server->env, c->request->arena).data,
           sizeof(c->seed));
    c->locker = qry_locker_of(c->seed, (uint64_t)ch_wall_us(c->request->server->env));
    BASE_TRY(qry_attempts_prepare(c));
    if (c->in->n_mutations > 0)
        BASE_TRY(qry_attempt_all(c));
    else if (c->transactional)
        BASE_TRY(txn_read_timestamp(c->request->server->txn, c->request->database,
                                    c->request->deadline, &c->committed_at));
    *reply = make_reply(c);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status commit_with(struct qry_committing *c, struct base_bytes token,
                                               void **reply)
{
    struct qry_transactions *all = &c->request->server->transactions;
    struct qry_hold hold;
    struct base_status held = qry_transaction_hold(all, c->request->database, token, &hold);
    if (held.code == BASE_ABORTED) /* its reads are lost, but the txlayer still has its locks */
        qry_unlock(c->request, &hold);
    if (base_failed(held) && !hold.may_have_committed)
        return held;
    memcpy(c->seed, hold.id, sizeof(c->seed));
    struct base_status status = qry_attempts_prepare(c);
    if (base_failed(held)) { /* a commit that is refused has never happened */
        if (!base_failed(status))
            return recall(c, held, reply);
        base_status_free(&status);
        return held;
    }
    c->hold = &hold;
    c->locker = qry_locker_of(hold.id, hold.since);
    if (base_failed(status))
        qry_transaction_over(&hold); /* a refused commit ends its transaction too */
    else
        status = commit_transaction(c, reply);
    if (c->locks == QRY_LOCKS_OF_READS)
        qry_unlock(c->request, &hold);
    qry_transaction_release(all, &hold);
    c->hold = NULL;
    return status;
}

/* About the memory that a commit needs: for decoded entities, index rows and messages. */
static size_t bytes_needed(const qry_commit_request *in)
{
    enum { A_MUTATION = 4096, COPIES = 4 };
    return in->n_mutations * A_MUTATION + ch_proto_size(&in->base) * COPIES;
}

/* Only one commit of each project waits for the memory, so projects take turns. */
static CH_WAITS enum ch_outcome take_bytes(const struct qry_request *request, size_t bytes)
{
    struct base_bytes project = request->scope.project;
    struct ch_mutex *turn =
        &request->server->commit_turns[(uint8_t)base_hash(project.data, project.len, 0)];
    enum ch_outcome outcome = ch_mutex_lock(turn, request->deadline);
    if (outcome != CH_OK)
        return outcome;
    outcome = ch_sem_acquire(&request->server->commit_bytes, bytes, request->deadline);
    ch_mutex_unlock(turn);
    return outcome;
}

/* A project pays for the room that its statistics take, but not for writing them. */
static void charge(const struct qry_committing *c)
{
    ch_usage_add(CH_BYTES_GROWN, c->grown);
    if (c->request->scope.own)
        return;
    ch_usage_add(CH_INDEX_ENTRIES, (int64_t)c->index_updates);
    for (size_t i = 0; i < c->in->n_mutations; i++)
        ch_usage_add(
            c->in->mutations[i]->operation_case == MUTATION(DELETE) ? CH_DELETES : CH_WRITES, 1);
}

struct base_status qry_commit(struct qry_request *request, void *message, void **reply)
{
    struct qry_committing c = { .request = request,
                                .in = message,
                                .start = base_arena_mark(request->arena) };
    struct base_status status = check_request(c.in);
    bool with = c.in->transaction_selector_case == SELECTOR(TRANSACTION);
    size_t bytes = bytes_needed(c.in), most = request->server->commit_bytes_max;
    bytes = bytes < QRY_COMMIT_SMALL ? 0 : bytes < most ? bytes : most;
    if (!base_failed(status) && bytes)
        status = ch_outcome_status(CH_TRACE_WAIT("memory for commits", take_bytes(request, bytes)),
                                   "wait for other large commits: nothing was done");
    if (base_failed(status))
        return status;
    status =
        with ? commit_with(&c, ch_bytes_of(c.in->transaction), reply) : commit_without(&c, reply);
    if (c.locks == QRY_LOCKS_TAKEN) /* without an answer the locks expire */
        base_status_drop(txn_unlock(request->server->txn, request->database, &c.locker,
                                    ch_in(request->server->env, CH_S)));
    if (bytes)
        ch_sem_release(&request->server->commit_bytes, bytes);
    qry_memory_release(request);
    qry_definitions_drop(c.definitions);
    if (!base_failed(status) && !c.happened_at && !c.repeated)
        charge(&c);
    if (c.write_count > 0 || c.happened_at)
        qry_upkeep_changed(request, c.expires_unindexed);
    ch_count(request->server->commits, 1);
    return status;
}
