/* attempts.c: see attempts.h. */
#include "attempts.h"

#include "build/backfill.h"
#include "chassis/metrics.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "index/entries.h"
#include "outcome.h"
#include "request/heat.h"
#include "request/locks.h"
#include "run/fence.h"
#include "upkeep/upkeep.h"

/* An entity's rows do not grow beyond this, so that one commit can delete them. There each row also
 * has its group, which is shorter than its key. Indexes that are built later add 2 MiB, and
 * inner keys 10 MiB with their groups (index/extras.h). */
enum { ROWS_BYTES_MAX = TXN_COMMIT_MAX / 8 * 3 };

/* ---- the tries' steps ---- */

static size_t key_count(const struct qry_committing *c)
{
    return c->changes.count + 1 + (c->request->fence != NULL);
}

struct base_status qry_attempts_prepare(struct qry_committing *c)
{
    struct base_arena *arena = c->request->arena;
    c->transactional = c->in->mode != COMMIT_MODE(NON_TRANSACTIONAL);
    BASE_TRY(qry_changes_lay_out(&c->request->scope, c->in->mutations, c->in->n_mutations,
                                 c->transactional, c->seed, arena, &c->changes));
    for (size_t i = 0; i < c->changes.count; i++)
        qry_heat_count(c->request, c->changes.items[i].key, c->changes.items[i].row, true);
    c->keys = BASE_NEW_ARRAY(arena, struct txn_key, key_count(c));
    c->values = BASE_NEW_ARRAY(arena, struct txn_value, key_count(c));
    if (c->request->fence)
        c->keys[key_count(c) - 1] = c->request->fence->key;
    return BASE_STATUS_OK;
}

/* Decodes what was read. *again: read again, because a fresh id met an entity, or the definitions
 * have changed. */
static CH_WAITS struct base_status take_old(struct qry_committing *c, bool *again)
{
    struct qry_request *request = c->request;
    *again = false;
    if (!c->happened_at &&
        qry_version_of(&c->values[c->changes.count]) != c->definitions->version) {
        *again = true;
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
            *again = true;
        } else if (!base_failed(status) && change->old.found) {
            status = qry_stored_entity(&change->old, request->arena, &change->old_entity);
        }
        if (base_failed(status))
            return base_status_wrap(status, "entity %s", qry_key_show(request->arena, change->key));
        BASE_TRY(qry_commit_pause(request));
    }
    return BASE_STATUS_OK;
}

/* The timestamp to read the old entities at. If the commit has happened: right before it. In a
 * transaction: the transaction's; if it has none yet, this read fixes it (*first). */
static CH_WAITS struct base_status choose_snapshot(struct qry_committing *c, uint64_t *timestamp,
                                                   bool *first)
{
    *first = false;
    *timestamp = c->happened_at ? c->happened_at - 1 : 0;
    if (!c->happened_at)
        *timestamp = c->hold ? c->hold->timestamp : c->locked_at;
    c->locked_at = 0;
    if (*timestamp || !c->hold)
        return BASE_STATUS_OK;
    struct base_status status = qry_transaction_fix(c->hold, c->request->deadline, first);
    *timestamp = c->hold->timestamp;
    return status;
}

static CH_WAITS struct base_status read_old(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    for (int tries = 0; tries < QRY_COMMIT_TRIES; tries++) {
        uint64_t timestamp;
        bool again = false, first;
        BASE_TRY(choose_snapshot(c, &timestamp, &first));
        for (size_t i = 0; i < c->changes.count; i++)
            c->keys[i] = c->changes.items[i].row;
        c->keys[c->changes.count] = qry_version_key();
        struct base_status status = c->has_values
                                        ? BASE_STATUS_OK
                                        : qry_get_all(request, timestamp, c->keys, key_count(c),
                                                      request->arena, c->values, &c->read_at);
        c->has_values = false;
        if (!base_failed(status))
            status = take_old(c, &again);
        if (first)
            qry_transaction_fixed(c->hold, base_failed(status) || again ? 0 : c->read_at);
        if (base_failed(status) || !again)
            return status;
        /* A transaction that began before the definitions changed always sees the old version
         * row. */
        if (c->hold && c->hold->timestamp &&
            qry_version_of(&c->values[c->changes.count]) != c->definitions->version)
            return base_status_make(BASE_ABORTED, "an index or a setting of %s has changed",
                                    request->database);
    }
    return base_status_make(BASE_ABORTED, "the index definitions of %s keep changing",
                            request->database);
}

static void reserve_writes(struct qry_committing *c, size_t more)
{
    if (c->write_count + more <= c->write_cap)
        return;
    c->write_cap = (c->write_count + more) * 2;
    struct txn_write *writes = base_arena_alloc(c->request->arena, c->write_cap * sizeof(*writes));
    if (c->write_count)
        memcpy(writes, c->writes, c->write_count * sizeof(*writes));
    c->writes = writes;
}

static int64_t bytes_of(struct base_bytes key, struct base_bytes value,
                        const struct qry_entries *entries, unsigned extras)
{
    size_t bytes = key.len + value.len;
    for (size_t i = 0; i < entries->count; i++)
        if (!(entries->items[i].unsure & ~extras))
            bytes += entries->items[i].key.len + entries->items[i].value.len;
    return (int64_t)bytes;
}

/* An entity that was stored with too many inner keys for the ready indexes stays writable. It may
 * go without their rows, because the backfill cannot have passed it. */
static struct base_status new_entries(struct qry_committing *c, const struct qry_change *change,
                                      unsigned extras, struct qry_entries *out)
{
    const struct qry_definitions *all = c->definitions;
    struct base_arena *arena = c->request->arena;
    struct base_status status =
        qry_entries_of(change->entity, extras, all->indexes, all->count, arena, out);
    if (!base_failed(status) || !change->old_entity || (all->complete & QRY_INNER_KEYS) ||
        qry_inner_keys_fit(change->old_entity, all->indexes, all->count, arena))
        return status;
    base_status_free(&status);
    return qry_entries_of(change->entity, extras & QRY_USERS, all->indexes, all->count, arena, out);
}

static struct base_status add_writes(struct qry_committing *c, struct qry_change *change)
{
    struct base_arena *arena = c->request->arena;
    struct qry_entries old = { 0 }, new = { 0 };
    struct base_status status = BASE_STATUS_OK;
    struct txn_write row = { .key = change->row, .is_delete = !change->entity };
    if (!change->written || (!change->entity && !change->old.found))
        return status;
    unsigned extras = qry_extras_indexed(c->request->server, c->definitions);
    if (change->entity) {
        row.value = change->value = qry_stored_encode(change->created, change->entity, arena);
        struct txn_value as = { .found = true, .value = row.value };
        struct qry_stored stored;
        status = qry_stored_decode(&as, &stored);
        if (base_failed(status))
            return status;
        if (change->old.found && change->created &&
            base_bytes_eq(stored.entity, change->old.entity))
            return status; /* as it is already */
        change->changed = true;
        if (c->happened_at)
            return status;
        c->expires_unindexed |=
            qry_expires_unindexed(c->definitions->settings, change->key, change->entity, arena);
        status = new_entries(c, change, extras, &new);
    }
    if (base_failed(status))
        return status;
    if (change->old_entity && !c->happened_at)
        qry_entries_of_stored(change->old_entity, c->definitions->indexes, c->definitions->count,
                              arena, &old);
    struct base_bytes old_value = c->values[change - c->changes.items].value;
    int64_t new_bytes = change->entity ? bytes_of(row.key.key, row.value, &new, extras) : 0;
    int64_t old_bytes = change->old.found ? bytes_of(row.key.key, old_value, &old, extras) : 0;
    int64_t limited = bytes_of(row.key.key, row.value, &new, QRY_USERS);
    if (limited > ROWS_BYTES_MAX &&
        limited > bytes_of(row.key.key, old_value, &old, extras & QRY_USERS))
        return BAD("entity %s and its index entries have more than %d MiB",
                   qry_key_show(arena, change->key), ROWS_BYTES_MAX >> 20);
    c->grown += new_bytes - old_bytes;
    reserve_writes(c, old.count + new.count + 1);
    size_t before = c->write_count + 1;
    c->writes[c->write_count++] = row;
    if (old.count > 0)
        qry_entries_settle(&old, c->definitions->complete);
    qry_entries_diff(&old, &new, change->row.group, c->writes, &c->write_count);
    c->index_updates += c->write_count - before;
    change->changed = true;
    return status;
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

/* Waits until no other transaction has read or writes what this commit writes. One with more rows
 * than can be locked does not wait. ABORTED with `locked_at`: it has the locks, but must read
 * again. */
static CH_WAITS struct base_status lock_writes(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    size_t count = c->write_count;
    uint64_t timestamp = c->read_at;
    if (count > TXN_LOCK_KEYS_MAX)
        return BASE_STATUS_OK;
    struct txn_key *keys = BASE_NEW_ARRAY(request->arena, struct txn_key, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = c->writes[i].key;
    struct txn_lock lock = {
        .locker = &c->locker, .write = true, .keys = keys, .key_count = count, .advances = true
    };
    c->locker.writers_only = false;
    c->locked = true;
    struct base_status status =
        txn_lock(request->server->txn, request->database, &lock, request->deadline, &timestamp);
    c->locked_out = status.code == BASE_ABORTED;
    if (base_failed(status) || timestamp == c->read_at)
        return status;
    /* The lock cannot tell for certain that the commit would conflict. */
    if (c->hold && base_status_drop(qry_refresh(request, c->hold, true, timestamp)) != BASE_OK)
        return status;
    c->locked_at = timestamp;
    return base_status_make(BASE_ABORTED, "what it writes keeps changing");
}

static CH_WAITS struct base_status send(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    const struct qry_reads *reads = c->hold ? qry_transaction_reads(c->hold) : NULL;
    bool repeated, settled = false;
    struct txn_commit commit = { .read_timestamp = c->read_at,
                                 .read_keys = c->keys,
                                 .read_key_count = key_count(c),
                                 .writes = c->writes,
                                 .write_count = c->write_count,
                                 .idempotency_id = base_bytes(c->seed, sizeof(c->seed)),
                                 .id_was_used = c->hold && c->hold->may_have_committed,
                                 .repeated = &repeated,
                                 .frees = request->fence && request->frees,
                                 .generation = request->generation,
                                 .guess = c->guess };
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
    if (!c->hold)
        commit.idempotency_id = qry_commit_id(request->server->env, request->arena);
    /* A reset does not wait for a transaction that a failed test has left open. */
    bool pessimistic = c->definitions->settings->pessimistic && !request->scope.own;
    if (pessimistic)
        BASE_TRY(lock_writes(c));
    commit.locker = pessimistic || c->locked ? &c->locker : NULL;
    commit.yields = !c->locked && may_repeat(c) && !request->scope.own;
    struct base_status status = txn_commit(request->server->txn, request->database, &commit,
                                           request->deadline, &c->committed_at);
    c->sent = !base_failed(status) || status.code == BASE_ABORTED;
    c->locked = c->locked && !c->sent;
    if (!base_failed(status) && c->hold && repeated) {
        c->repeated = c->hold->may_have_committed;
        status = qry_outcome_is_settled(request, c->committed_at, &settled);
        if (base_failed(status) && !qry_is_unknown(status.code))
            status.code = BASE_UNAVAILABLE; /* one of the two has happened */
    }
    if (settled)
        return base_status_make(BASE_ABORTED, QRY_LOST);
    return status;
}

static int write_order(const void *a, const void *b)
{
    const struct txn_write *x = a, *y = b;
    return base_bytes_cmp(x->key.key, y->key.key);
}

/* The layers below put each row into several search trees. Rows in key order share most of their
 * paths there, which then stay in the processor's cache. Other fibers run between two runs. */
static CH_WAITS void sort_writes(struct qry_committing *c)
{
    enum { RUN_MIN = 256, RUN_MAX = 16384 };
    for (size_t at = 0; at + RUN_MIN <= c->write_count; at += RUN_MAX) {
        size_t rest = c->write_count - at;
        qsort(c->writes + at, rest < RUN_MAX ? rest : RUN_MAX, sizeof(*c->writes), write_order);
        ch_yield_if_long();
    }
}

static struct base_status add_fence(struct qry_committing *c)
{
    size_t done = 0;
    for (size_t i = 0; i < c->in->n_mutations; i++)
        done += !c->changes.conflicts[i];
    reserve_writes(c, 1);
    return qry_fence_advance(c->request->fence, &c->values[key_count(c) - 1], done,
                             c->request->arena, &c->writes[c->write_count++]);
}

/* Reads, applies the mutations, and makes the writes. */
static CH_WAITS struct base_status compute(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    struct base_status status = BASE_STATUS_OK;
    if (!c->hold && !c->happened_at)
        c->request_us = (uint64_t)ch_wall_us(request->server->env);
    if (!c->definitions && !c->happened_at)
        status = qry_catalog_get(request, &c->definitions);
    if (!base_failed(status))
        status = read_old(c);
    if (!base_failed(status) && !c->happened_at)
        status = qry_write_check(request, c->definitions);
    if (!base_failed(status))
        status = qry_changes_apply(request, &c->changes, c->in->mutations, c->in->n_mutations,
                                   c->request_us);
    c->write_count = c->index_updates = 0;
    c->grown = 0;
    for (size_t i = 0; i < c->changes.count && !base_failed(status); i++) {
        status = add_writes(c, &c->changes.items[i]);
        if (!base_failed(status))
            status = qry_commit_pause(request);
    }
    return !base_failed(status) && request->fence ? add_fence(c) : status;
}

/* One try. What was read is one snapshot, so without writes there is nothing to validate. */
struct base_status qry_attempt(struct qry_committing *c)
{
    struct base_status status = compute(c);
    c->committed_at = c->happened_at ? c->happened_at : c->read_at;
    if (base_failed(status) || c->write_count == 0 || c->happened_at)
        return status;
    if (c->hold && c->hold->ended) /* its commit wrote nothing, so this is another one */
        return BAD(QRY_OVER);
    sort_writes(c);
    return send(c);
}

/* Google's clients do not retry RESOURCE_EXHAUSTED, so a retry delay is waited out here. Full disks
 * name no delay, and quotas were checked before. */
static CH_WAITS struct base_status attempt_patiently(struct qry_committing *c)
{
    struct ch_env *env = c->request->server->env;
    for (;;) {
        struct base_status status = qry_attempt(c);
        if (status.code != BASE_RESOURCE_EXHAUSTED || !status.retry_ms || !c->request->patient)
            return status;
        ch_time delay = status.retry_ms * CH_MS;
        ch_time wake = ch_in(env, delay / 2 + (ch_time)ch_random_below(env, (uint64_t)delay));
        if (wake + delay >= c->request->deadline)
            return status;
        base_status_free(&status);
        qry_changes_undo(c->request, &c->changes, c->in, c->start);
        c->write_count = c->write_cap = 0;
        enum ch_outcome outcome = CH_TRACE_WAIT("memory for commits", ch_sleep_until(env, wake));
        BASE_TRY(qry_attempts_prepare(c));
        if (outcome == CH_CANCELLED)
            return ch_outcome_status(outcome, "wait for memory");
    }
}

/* Queues behind the other writers of the commit's entities. Where a commit does not wait for
 * transactions, it goes on without the locks that one of them holds. */
static CH_WAITS struct base_status wait_for_turn(struct qry_committing *c)
{
    bool pessimistic = c->definitions->settings->pessimistic;
    for (size_t i = 0; i < c->changes.count; i++)
        c->keys[i] = c->changes.items[i].row;
    c->locker.writers_only = !pessimistic;
    c->locked = true;
    struct base_status status =
        qry_lock_ahead(c->request, &c->locker, c->keys, c->changes.count, &c->locked_at);
    if (status.code == BASE_ABORTED && !status.retry_ms &&
        (!pessimistic || c->write_count > TXN_LOCK_KEYS_MAX))
        base_status_free(&status);
    c->locked_out = status.code == BASE_ABORTED;
    return status;
}

/* Prepares the try after a conflict. A second conflict is with a commit that does not queue, such
 * as an optimistic transaction's, so a pause comes first. */
static CH_WAITS struct base_status recover(struct qry_committing *c, int conflicts)
{
    struct qry_request *request = c->request;
    struct ch_env *env = request->server->env;
    uint64_t most_ms = conflicts < 8 ? 1u << conflicts : 256;
    ch_count(request->server->commit_retries, 1);
    if (conflicts > 1 &&
        CH_TRACE_WAIT("the next attempt after a conflict",
                      ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, most_ms) *
                                                         CH_MS / 2))) == CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "commit: the call was cancelled");
    if (c->definitions && !request->scope.own)
        BASE_TRY(wait_for_turn(c));
    if (c->hold) { /* a read may have been recorded meanwhile */
        BASE_TRY(qry_transaction_unfix(c->hold, true, request->deadline));
        qry_transaction_fixed(c->hold, may_repeat(c) ? c->locked_at : c->hold->timestamp);
    }
    return BASE_STATUS_OK;
}

struct base_status qry_attempt_all(struct qry_committing *c, int conflicts)
{
    for (int tries = 1;; tries++) {
        if (conflicts && !c->locked_at)
            BASE_TRY(recover(c, conflicts));
        struct base_status status = attempt_patiently(c);
        if (status.code == BASE_ABORTED && !c->locked_out && !c->locked_at && !may_repeat(c) &&
            qry_refresh_past_index(c->request, c->hold)) {
            ch_sim_probe(c->request->server->env, "queryapi transaction passed a new index");
            c->locked_at = c->hold->timestamp;
        }
        if (status.code != BASE_ABORTED || c->locked_out || tries == QRY_COMMIT_TRIES ||
            !(c->locked_at || may_repeat(c)))
            return status;
        base_status_free(&status);
        conflicts += !c->locked_at;
        if (c->request->arena->bytes > QRY_COMMIT_SMALL) { /* tries must not add up in memory */
            qry_changes_undo(c->request, &c->changes, c->in, c->start);
            c->write_cap = 0;
            BASE_TRY(qry_attempts_prepare(c));
        }
    }
}

/* ---- without a read ---- */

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

/* Returns whether *status is the commit's. If not, the refusal may have brought the rows. */
static CH_WAITS bool attempt_guessed(struct qry_committing *c, enum qry_guess_kind kind,
                                     struct base_status *status)
{
    struct qry_server *server = c->request->server;
    uint64_t timestamps[TXN_GUESSES_MAX];
    struct txn_guess guess = { timestamps, c->values, 0, c->request->arena };
    c->has_values = true;
    *status = compute(c);
    for (size_t i = 0; i <= c->changes.count; i++)
        timestamps[i] = c->values[i].found ? c->values[i].timestamp : 0;
    c->guess = &guess;
    bool sent = !base_failed(*status) && c->write_count > 0;
    if (sent)
        *status = send(c);
    c->guess = NULL;
    if (sent && (!base_failed(*status) || status->code == BASE_ABORTED)) {
        qry_guesses_learn(&server->guesses, kind, !base_failed(*status));
        ch_count(base_failed(*status) ? server->guessed_wrong : server->guessed_right, 1);
    }
    if (sent && status->code != BASE_ABORTED) {
        c->read_at = c->committed_at;
        return true;
    }
    base_status_free(status);
    c->read_at = guess.read_at;
    c->has_values = guess.read_at != 0;
    return false;
}

static void keep_rows(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    for (size_t i = 0; i < c->changes.count && is_small(c); i++) {
        const struct qry_change *change = &c->changes.items[i];
        const struct txn_value written = { change->entity != NULL, change->value, c->committed_at };
        qry_guesses_keep(&request->server->guesses, request->database, change->row.key,
                         change->changed ? &written : &c->values[i]);
    }
}

struct base_status qry_attempt_alone(struct qry_committing *c)
{
    struct base_status status = qry_catalog_get(c->request, &c->definitions);
    enum qry_guess_kind kind;
    if (!base_failed(status) && !(guess_old(c, &kind) && attempt_guessed(c, kind, &status)))
        status = qry_attempt_all(c, c->sent && !c->has_values);
    if (!base_failed(status))
        keep_rows(c);
    return status;
}
