/* transactions.c: see transactions.h.
 *
 * A transaction goes from phase to phase, and only down this table (advance):
 *
 *   phase    begins when                                  a read is    a commit is
 *   -------  -------------------------------------------  -----------  -------------------------
 *   OPEN     the transaction begins                       recorded     done
 *   EVICTED  others need the memory of its reads, and it  ABORTED      ABORTED
 *            has been idle for longest
 *   EMPTY    a commit had nothing to write                refused      answered again, or refused
 *                                                                      if it would write
 *   OVER     a commit wrote or failed for good, a read    refused      refused
 *            got no lock, or the client rolled back
 *
 * Refused means INVALID_ARGUMENT. A commit with an unknown outcome leaves the phase as it is, so
 * that it can be sent again. When an earlier commit may have happened, commit.c asks the txlayer
 * before it refuses one (outcome.h). */
#include "transactions.h"

#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "chassis/sim.h"
#include "chassis/trace.h"

enum { READ_WRITE = 1, READ_ONLY = 2 };
enum { CHECKED = 58 }; /* bytes of a token before its check */

enum phase { OPEN, EVICTED, EMPTY, OVER };

/* A query of n batches makes a chain of n transactions. They share one list of reads, of which each
 * sees a prefix, because copies would take memory and time in proportion to the square of n. */
struct shared_reads {
    size_t users;
    struct qry_reads reads;
};

struct qry_transaction {
    uint8_t id[16];
    bool read_only;
    enum phase phase;
    bool fixing, committing; /* a request does so now, and others wait */
    bool may_have_committed; /* a commit has written, or its outcome is unknown */
    bool aborted;            /* a read got no lock */
    bool expects_child;      /* a cursor names it, and its client has not come back since */
    uint64_t timestamp, request_us, since;
    ch_time begun, used;
    size_t holds;
    struct qry_project_use *project;
    struct shared_reads *shared; /* NULL: it has recorded nothing */
    struct qry_reads reads;      /* its prefix of those, without the arena */
    struct ch_cond changed;      /* the timestamp is fixed, a commit has ended */
    UT_hash_handle hh;
    char database[];
};

void qry_transactions_init(struct qry_transactions *all, struct ch_env *env, uint32_t task)
{
    *all = (struct qry_transactions){
        .env = env, .instance = ch_random(env), .task = task, .project_max = QRY_TRANSACTIONS_MAX
    };
}

static void advance(struct qry_transaction *state, enum phase phase)
{
    if (phase > state->phase)
        state->phase = phase;
}

static void drop_reads(struct qry_transactions *all, struct qry_project_use *project,
                       struct qry_reads *reads)
{
    all->reads_bytes -= reads->bytes;
    project->reads_bytes -= reads->bytes;
    base_arena_free(&reads->arena);
    *reads = (struct qry_reads){ 0 };
}

static void drop_recorded(struct qry_transactions *all, struct qry_transaction *state)
{
    if (state->shared && --state->shared->users == 0) {
        drop_reads(all, state->project, &state->shared->reads);
        free(state->shared);
    }
    state->shared = NULL;
    state->reads = (struct qry_reads){ 0 };
}

static void forget(struct qry_transactions *all, struct qry_transaction *state)
{
    HASH_DEL(all->all, state);
    all->count--;
    state->project->count--;
    drop_recorded(all, state);
    free(state);
}

void qry_transactions_free(struct qry_transactions *all)
{
    struct qry_transaction *state, *next;
    HASH_ITER(hh, all->all, state, next)
    {
        BASE_ASSERT(state->holds == 0);
        forget(all, state);
    }
}

/* ---- tokens ---- */

static uint64_t token_check(const uint8_t *token, const char *database)
{
    return base_hash(token, CHECKED, base_hash(database, strlen(database), 0x5354524154ULL));
}

/* Offsets: 0 'T', 1 mode, 2 instance, 10 begun, 18 timestamp, 26 id, 42 task + 1 or 0, 46 zero, 50
 * since, 58 check. The check detects garbage and other databases' tokens. It is no secret. */
static struct base_bytes make_token(struct qry_transactions *all,
                                    const struct qry_transaction *state, const char *database,
                                    struct base_arena *arena)
{
    uint8_t *token = base_arena_calloc(arena, 1, QRY_TOKEN_LEN);
    token[0] = 'T';
    token[1] = state->read_only ? READ_ONLY : READ_WRITE;
    base_put_le64(token + 2, all->instance);
    base_put_le64(token + 10, (uint64_t)ch_wall_us(all->env));
    base_put_le64(token + 18, state->timestamp);
    memcpy(token + 26, state->id, 16);
    base_put_le32(token + 42, all->task < QRY_TASKS_MAX ? all->task + 1 : 0);
    base_put_le64(token + 50, state->since);
    base_put_le64(token + CHECKED, token_check(token, database));
    return base_bytes(token, QRY_TOKEN_LEN);
}

static bool is_token(struct base_bytes token, const char *database)
{
    return token.len == QRY_TOKEN_LEN && token.data[0] == 'T' &&
           base_get_le64(token.data + CHECKED) == token_check(token.data, database);
}

static struct qry_transaction *state_of(struct qry_transactions *all, struct base_bytes token)
{
    struct qry_transaction *state;
    HASH_FIND(hh, all->all, token.data + 26, sizeof(state->id), state);
    return state;
}

/* Servers' clocks may differ, so this is a guess. */
static bool seems_old(const struct qry_transactions *all, const uint8_t *token)
{
    int64_t age_us = ch_wall_us(all->env) - (int64_t)base_get_le64(token + 10);
    return age_us > QRY_TRANSACTION_LIFE_S * 1000000LL;
}

/* ---- beginning ---- */

/* Sets *parent if there are reads to inherit. A read-only transaction needs only the timestamp,
 * which the token has. That can be forged, so it is never taken beyond the present. */
static struct base_status find_parent(struct qry_transactions *all, const char *database,
                                      struct qry_beginning *beginning,
                                      struct qry_transaction **parent)
{
    struct base_bytes token = beginning->parent;
    *parent = NULL;
    if (!is_token(token, database) || (token.data[1] == READ_ONLY) != beginning->read_only)
        return BASE_STATUS_OK;
    struct qry_transaction *state = state_of(all, token);
    if (state &&
        (strcmp(state->database, database) != 0 || state->read_only != beginning->read_only))
        return BAD("Error parsing cursor: it is damaged");
    bool is_own = base_get_le64(token.data + 2) == all->instance;
    if (state ? state->phase >= EMPTY : is_own || seems_old(all, token.data))
        return BASE_STATUS_OK;
    if (!beginning->read_only && (!state || state->phase == EVICTED))
        return base_status_make(BASE_ABORTED, "The transaction of the query's earlier batches was "
                                              "idle for too long, or lost; begin it again.");
    if (beginning->read_only)
        beginning->timestamp = MIN(beginning->timestamp, base_get_le64(token.data + 18));
    *parent = state;
    return BASE_STATUS_OK;
}

static void inherit(struct qry_transactions *all, struct qry_transaction *state,
                    struct qry_transaction *parent)
{
    memcpy(state->id, parent->id, QRY_FAMILY_LEN);
    state->timestamp = parent->timestamp;
    state->since = parent->since;
    state->shared = parent->shared;
    state->reads = parent->reads;
    if (state->shared)
        state->shared->users++;
    parent->expects_child = false;
    ch_sim_probe(all->env, "queryapi transaction inherited");
}

void qry_transaction_expect_child(struct qry_transactions *all, struct base_bytes token)
{
    struct qry_transaction *state = state_of(all, token);
    BASE_ASSERT(state);
    state->expects_child = true;
}

/* Forgets a transaction that ended with a commit that wrote nothing: the oldest one of the
 * project, or of all (NULL). */
static void forget_ended(struct qry_transactions *all, const struct qry_project_use *project)
{
    struct qry_transaction *state, *next;
    HASH_ITER(hh, all->all, state, next)
    {
        if (state->phase == EMPTY && state->holds == 0 && (!project || state->project == project)) {
            forget(all, state);
            return;
        }
    }
}

struct base_status qry_transaction_begin(struct qry_transactions *all, const char *database,
                                         struct qry_beginning beginning, struct base_arena *arena,
                                         struct base_bytes *token)
{
    struct base_bytes previous = beginning.previous;
    struct qry_transaction *parent;
    bool repeats = previous.len > 0;
    if (repeats && !is_token(previous, database))
        return BAD("Invalid previous transaction.");
    struct qry_project_use *project =
        &all->projects[base_hash(database, strcspn(database, "/"), 0) % QRY_PROJECT_GROUPS];
    if (project->count >= all->project_max)
        forget_ended(all, project);
    if (all->count >= QRY_TRANSACTIONS_MAX)
        forget_ended(all, NULL);
    if (all->count >= QRY_TRANSACTIONS_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "%d transactions are open at this server",
                                QRY_TRANSACTIONS_MAX);
    if (project->count >= all->project_max)
        return base_status_make(
            BASE_RESOURCE_EXHAUSTED,
            "%zu transactions of the project are open: commit or roll back some.", project->count);
    BASE_TRY(find_parent(all, database, &beginning, &parent));
    struct qry_transaction *state = base_calloc(1, sizeof(*state) + strlen(database) + 1);
    memcpy(state->database, database, strlen(database) + 1);
    base_put_le64(state->id, ch_random(all->env));
    base_put_le64(state->id + 8, ch_random(all->env));
    state->read_only = beginning.read_only;
    state->timestamp = beginning.timestamp;
    state->since = repeats ? base_get_le64(previous.data + 50) : (uint64_t)ch_wall_us(all->env);
    state->begun = state->used = ch_now(all->env);
    if (parent)
        inherit(all, state, parent);
    HASH_ADD(hh, all->all, id, sizeof(state->id), state);
    all->count++;
    state->project = project;
    project->count++;
    *token = make_token(all, state, database, arena);
    return BASE_STATUS_OK;
}

/* ---- holding ---- */

bool qry_transaction_elsewhere(const struct qry_transactions *all, struct base_bytes token,
                               struct qry_process *owner)
{
    if (token.len != QRY_TOKEN_LEN || token.data[0] != 'T' || token.data[1] != READ_WRITE)
        return false;
    owner->task = base_get_le32(token.data + 42) - 1;
    owner->instance = base_get_le64(token.data + 2);
    return owner->task < QRY_TASKS_MAX && owner->instance != all->instance;
}

bool qry_transactions_any_open(const struct qry_transactions *all)
{
    for (const struct qry_transaction *state = all->all; state; state = state->hh.next)
        if (!state->read_only && state->phase == OPEN)
            return true;
    return false;
}

static bool expired(const struct qry_transaction *state, ch_time now)
{
    return state->phase == OVER || now > state->begun + QRY_TRANSACTION_LIFE_S * CH_S ||
           now > state->used + QRY_TRANSACTION_IDLE_S * CH_S;
}

/* Servers' clocks may differ, so a token's age is a guess. Therefore the txlayer is asked what
 * became of a commit, however old it seems. And a reader goes on for as long as the txlayer keeps
 * what it reads. */
static struct base_status hold_elsewhere(struct qry_transactions *all, const uint8_t *token,
                                         struct qry_hold *hold)
{
    hold->may_have_committed = !hold->read_only;
    if (base_get_le64(token + 2) == all->instance)
        return BAD(QRY_OVER);
    if (hold->read_only) {
        hold->timestamp = base_get_le64(token + 18);
        return BASE_STATUS_OK;
    }
    return seems_old(all, token) ? BAD(QRY_OVER) : base_status_make(BASE_ABORTED, QRY_LOST);
}

struct base_status qry_transaction_hold(struct qry_transactions *all, const char *database,
                                        struct base_bytes token, struct qry_hold *hold)
{
    *hold = (struct qry_hold){ .all = all };
    if (!is_token(token, database))
        return base_status_because(BAD("Invalid transaction."), BASE_REASON_INVALID_TRANSACTION);
    hold->read_only = token.data[1] == READ_ONLY;
    memcpy(hold->id, token.data + 26, sizeof(hold->id));
    hold->since = base_get_le64(token.data + 50);
    struct qry_transaction *state = state_of(all, token);
    if (!state)
        return hold_elsewhere(all, token.data, hold);
    /* A forged token must not take a timestamp to a database for which it was not checked. */
    if (strcmp(state->database, database) != 0)
        return base_status_because(BAD("Invalid transaction."), BASE_REASON_INVALID_TRANSACTION);
    ch_time now = ch_now(all->env);
    hold->may_have_committed = state->may_have_committed;
    if (expired(state, now))
        return BAD(QRY_OVER);
    if (state->phase == EVICTED)
        return base_status_make(BASE_ABORTED,
                                "The transaction was idle while others needed the memory of its "
                                "server; begin it again.");
    state->used = now;
    state->expects_child = false;
    state->holds++;
    hold->state = state;
    hold->timestamp = state->timestamp;
    return BASE_STATUS_OK;
}

void qry_transaction_release(struct qry_transactions *all, struct qry_hold *hold)
{
    struct qry_transaction *state = hold->state;
    qry_transaction_discard(hold);
    hold->state = NULL;
    if (!state)
        return;
    BASE_ASSERT(state->holds > 0);
    state->used = ch_now(all->env);
    if (--state->holds == 0 && state->phase == OVER)
        forget(all, state);
}

void qry_transactions_sweep(struct qry_transactions *all)
{
    struct qry_transaction *state, *next;
    ch_time now = ch_now(all->env);
    HASH_ITER(hh, all->all, state, next)
    {
        if (state->holds > 0 || !expired(state, now))
            continue;
        /* A child must be able to tell an idle parent from one that its client has ended. */
        if (state->expects_child && now <= state->begun + QRY_TRANSACTION_LIFE_S * CH_S) {
            advance(state, EVICTED);
            drop_recorded(all, state);
        } else {
            forget(all, state);
        }
    }
}

/* ---- reads ---- */

/* Updates hold->timestamp, once no request is changing it. */
static CH_WAITS struct base_status wait_for_timestamp(struct qry_hold *hold, ch_time deadline)
{
    struct qry_transaction *state = hold->state;
    while (state->fixing) {
        enum ch_outcome outcome =
            CH_TRACE_WAIT("the transaction's other calls", ch_cond_wait(&state->changed, deadline));
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "wait for the transaction's other reads");
    }
    if (state->aborted) /* clients retry only if all their parallel reads say so */
        return base_status_make(BASE_ABORTED, QRY_CONTENTION);
    if (state->phase != OPEN)
        return BAD(QRY_OVER);
    hold->timestamp = state->timestamp;
    return BASE_STATUS_OK;
}

struct base_status qry_transaction_fix(struct qry_hold *hold, ch_time deadline, bool *first)
{
    *first = false;
    if (!hold->state)
        return BASE_STATUS_OK;
    BASE_TRY(wait_for_timestamp(hold, deadline));
    *first = hold->state->fixing = hold->timestamp == 0;
    return BASE_STATUS_OK;
}

struct base_status qry_transaction_unfix(struct qry_hold *hold, bool in_commit, ch_time deadline)
{
    BASE_TRY(wait_for_timestamp(hold, deadline));
    if (hold->state->may_have_committed || (hold->state->committing && !in_commit))
        return base_status_make(BASE_ABORTED, "the transaction's commit has begun");
    hold->state->fixing = true;
    return BASE_STATUS_OK;
}

void qry_transaction_fixed(struct qry_hold *hold, uint64_t timestamp)
{
    hold->state->timestamp = hold->timestamp = timestamp;
    hold->state->fixing = false;
    ch_cond_broadcast(&hold->state->changed);
}

static bool loses_before(const struct qry_transaction *a, const struct qry_transaction *b)
{
    return a->project == b->project ? a->used < b->used
                                    : a->project->reads_bytes > b->project->reads_bytes;
}

/* Makes room for `bytes`: idle transactions lose their reads. */
static bool make_room(struct qry_transactions *all, size_t bytes)
{
    while (all->reads_bytes + bytes > QRY_READS_BYTES_MAX) {
        struct qry_transaction *state, *next, *idle = NULL;
        HASH_ITER(hh, all->all, state, next)
        {
            if (state->holds == 0 && state->reads.bytes > 0 && (!idle || loses_before(state, idle)))
                idle = state;
        }
        if (!idle)
            return false;
        advance(idle, EVICTED);
        drop_recorded(all, idle);
    }
    return true;
}

/* Whether the recorded and the pending reads leave room for so many more. */
static struct base_status check_limits(const struct qry_hold *hold, size_t count, size_t bytes)
{
    const struct qry_reads *reads = &hold->state->reads, *pending = &hold->pending;
    count += reads->key_count + reads->range_count + pending->key_count + pending->range_count;
    if (count > QRY_TRANSACTION_READS_MAX ||
        reads->bytes + pending->bytes + bytes > QRY_TRANSACTION_BYTES_MAX)
        return BAD("The transaction has read more than %d rows and ranges or %d bytes of them.",
                   QRY_TRANSACTION_READS_MAX, QRY_TRANSACTION_BYTES_MAX);
    return BASE_STATUS_OK;
}

/* Counts `bytes` more as the memory of the transaction's reads. */
static struct base_status take_room(struct qry_hold *hold, size_t bytes)
{
    if (!make_room(hold->all, bytes))
        return base_status_retry_in(
            base_status_make(BASE_RESOURCE_EXHAUSTED,
                             "The open transactions of this server remember %zu bytes of what they "
                             "have read: try again when some have ended.",
                             hold->all->reads_bytes),
            QRY_READS_RETRY_MS);
    hold->all->reads_bytes += bytes;
    hold->state->project->reads_bytes += bytes;
    return BASE_STATUS_OK;
}

static struct base_status may_record(struct qry_hold *hold, size_t bytes)
{
    bytes += QRY_READ_OVERHEAD;
    BASE_TRY(check_limits(hold, 1, bytes));
    BASE_TRY(take_room(hold, bytes));
    hold->pending.bytes += bytes;
    return BASE_STATUS_OK;
}

static void add_key(struct qry_reads *reads, const struct txn_key *key)
{
    BASE_GROW(&reads->arena, reads->keys, reads->key_count);
    reads->keys[reads->key_count++] = (struct txn_key){ base_bytes_dup(&reads->arena, key->group),
                                                        base_bytes_dup(&reads->arena, key->key) };
}

static void add_range(struct qry_reads *reads, const struct txn_range *range)
{
    BASE_GROW(&reads->arena, reads->ranges, reads->range_count);
    reads->ranges[reads->range_count++] =
        (struct txn_range){ base_bytes_dup(&reads->arena, range->start),
                            base_bytes_dup(&reads->arena, range->end),
                            base_bytes_dup(&reads->arena, range->group) };
}

struct base_status qry_transaction_read_key(struct qry_hold *hold, const struct txn_key *key)
{
    if (hold->read_only)
        return BASE_STATUS_OK;
    BASE_TRY(may_record(hold, key->key.len + key->group.len));
    add_key(&hold->pending, key);
    return BASE_STATUS_OK;
}

struct base_status qry_transaction_read_range(struct qry_hold *hold, const struct txn_range *range)
{
    if (hold->read_only || base_bytes_cmp(range->start, range->end) >= 0)
        return BASE_STATUS_OK;
    BASE_TRY(may_record(hold, range->start.len + range->end.len + range->group.len));
    add_range(&hold->pending, range);
    return BASE_STATUS_OK;
}

static void add_all(struct qry_reads *reads, const struct qry_reads *more)
{
    for (size_t i = 0; i < more->key_count; i++)
        add_key(reads, &more->keys[i]);
    for (size_t i = 0; i < more->range_count; i++)
        add_range(reads, &more->ranges[i]);
    reads->bytes += more->bytes;
}

/* Makes the pending reads recorded ones. If a relative has appended to the shared list, the
 * transaction first copies its own prefix. */
static struct base_status append_pending(struct qry_hold *hold)
{
    struct qry_transaction *state = hold->state;
    if (!state->shared || state->shared->reads.bytes != state->reads.bytes) {
        BASE_TRY(take_room(hold, state->reads.bytes));
        struct shared_reads *own = base_calloc(1, sizeof(*own));
        own->users = 1;
        add_all(&own->reads, &state->reads);
        drop_recorded(hold->all, state);
        state->shared = own;
    }
    add_all(&state->shared->reads, &hold->pending);
    hold->pending.bytes = 0;
    state->reads = state->shared->reads;
    state->reads.arena = (struct base_arena){ 0 };
    return BASE_STATUS_OK;
}

struct base_status qry_transaction_record(struct qry_hold *hold, uint64_t timestamp,
                                          ch_time deadline, bool *outdated)
{
    struct qry_reads *pending = &hold->pending;
    *outdated = false;
    /* A read that a commit or rollback has overtaken is still answered from the snapshot. */
    if (!pending->bytes || (hold->state->phase != OPEN && hold->state->timestamp == timestamp &&
                            !hold->state->aborted))
        return BASE_STATUS_OK;
    BASE_TRY(wait_for_timestamp(hold, deadline));
    BASE_TRY(check_limits(hold, 0, 0));
    *outdated = hold->timestamp != timestamp;
    if (!*outdated)
        BASE_TRY(append_pending(hold));
    qry_transaction_discard(hold);
    return BASE_STATUS_OK;
}

void qry_transaction_discard(struct qry_hold *hold)
{
    if (hold->state)
        drop_reads(hold->all, hold->state->project, &hold->pending);
}

const struct qry_reads *qry_transaction_reads(const struct qry_hold *hold)
{
    return hold->state && !hold->read_only ? &hold->state->reads : NULL;
}

/* ---- the end ---- */

struct base_status qry_transaction_commit_begin(struct qry_hold *hold, uint64_t now_us,
                                                ch_time deadline)
{
    struct qry_transaction *state = hold->state;
    hold->request_us = now_us;
    while (state && (state->committing || state->fixing)) {
        enum ch_outcome outcome =
            CH_TRACE_WAIT("the transaction's other calls", ch_cond_wait(&state->changed, deadline));
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "wait for the transaction's earlier commit");
    }
    if (!state)
        return BASE_STATUS_OK;
    hold->may_have_committed = state->may_have_committed;
    if (state->phase == OVER)
        return BAD(QRY_OVER);
    state->committing = true;
    state->request_us = state->request_us ? state->request_us : now_us;
    hold->request_us = state->request_us;
    hold->timestamp = state->timestamp;
    hold->ended = state->phase == EMPTY;
    return BASE_STATUS_OK;
}

static void commit_end(struct qry_transaction *state)
{
    state->committing = false;
    ch_cond_broadcast(&state->changed);
}

void qry_transaction_commit_done(struct qry_hold *hold, bool wrote)
{
    struct qry_transaction *state = hold->state;
    if (!state)
        return;
    advance(state, wrote ? OVER : EMPTY);
    state->may_have_committed = wrote;
    drop_recorded(hold->all, state);
    commit_end(state);
}

void qry_transaction_commit_unknown(struct qry_hold *hold)
{
    if (!hold->state)
        return;
    hold->state->may_have_committed = true;
    commit_end(hold->state);
}

void qry_transaction_over(struct qry_hold *hold)
{
    if (!hold->state)
        return;
    advance(hold->state, OVER);
    commit_end(hold->state);
}

void qry_transaction_abort(struct qry_hold *hold)
{
    hold->state->aborted = true;
    qry_transaction_over(hold);
}
