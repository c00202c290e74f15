/* attempts.c: commits the shares of a commit together: SPREAD.md, P1 to P4.
 *
 * All shards get their shares at once. The attempt has happened as soon as all have them in their
 * logs, so the caller goes on while the shards hear the decision. A shard's refusal is in no log.
 * It is final all the same, because a share that may have arrived is never sent again. */
#include <stdlib.h>

#include "client_int.h"
#include "memory/entry.h"

enum { TELL_MS = 3000 };

struct txn__share *txn__share_add(struct txn__committing *c, txn__target *to)
{
    struct txn__share *share = &c->shares[c->count++];
    share->of = c;
    strata__txlayer__v1__commit_op__init(&share->op);
    share->op.database = ch_data_str(c->whole.goal.database);
    share->op.to = to;
    return share;
}

static bool stands(const struct txn__share *share,
                   Strata__Txlayer__V1__CommitResult__Standing standing)
{
    return share->result && share->result->standing == standing;
}

static void tries_begin(struct txn__share *share)
{
    const struct txn__tries *whole = &share->of->whole;
    base_status_free(&share->tries.status);
    txn__tries_init(&share->tries, whole->client, whole->goal.database, share->op.to,
                    TXN__WAY_WRITE, whole->deadline);
}

/* ---- each shard's part ---- */

static void run_inquiry(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__share *share = arg;
    Strata__Txlayer__V1__InquireRequest request = STRATA__TXLAYER__V1__INQUIRE_REQUEST__INIT;
    request.shard = share->op.to->shard;
    request.attempt = share->op.attempt;
    tries_begin(share);
    share->tries.unknown = true;
    share->result =
        txn__tries_call(&share->tries, TXN__METHOD(INQUIRE), &request, &share->of->arena);
    if (!share->result && share->tries.status.code != BASE_DEADLINE_EXCEEDED)
        share->tries.status.code = BASE_UNAVAILABLE; /* the outcome is unknown, whatever failed */
}

/* The attempt in a share's way may be in the same message. So a share waits in one of its own. */
static void run_share(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__share *share = arg;
    struct txn__committing *c = share->of;
    struct ch_combined call = { .op = &share->op.base,
                                .bytes = c->whole.bytes,
                                .apart = share->op.patient || c->bulk,
                                .arena = &c->arena };
    tries_begin(share);
    share->tries.bytes = c->whole.bytes;
    share->tries.patience_ms = c->whole.patience_ms;
    share->tries.once = share->op.attempt != NULL;
    share->tries.unknown = c->at.unknown && !share->op.attempt;
    share->op.yields = c->at.yields;
    share->result = txn__tries_combine(&share->tries, TXN__COMMITS, call);
    if (stands(share, TXN__STANDING(BUSY)) && !share->op.patient) {
        share->op.patient = call.apart = true;
        share->result = txn__tries_combine(&share->tries, TXN__COMMITS, call);
    }
    share->op.patient = stands(share, TXN__STANDING(BUSY));
    c->at.unknown = c->at.unknown || share->tries.unknown;
    if (share->op.attempt && share->tries.unknown)
        run_inquiry(share);
}

struct telling {
    struct txn_client *client;
    txn__target to;
    uint8_t attempt[TXN__ID_BYTES];
    uint64_t timestamp;
    char database[];
};

/* A shard that does not hear it finds out by itself. */
static void run_telling(void *arg)
{
    CH_FIBER_ENTRY();
    struct telling *telling = arg;
    struct base_arena arena = { 0 };
    struct txn__tries tries;
    txn__commit_op op = STRATA__TXLAYER__V1__COMMIT_OP__INIT;
    txn__decided decided = STRATA__TXLAYER__V1__DECIDED__INIT;
    decided.attempt = ch_data_of(base_bytes(telling->attempt, TXN__ID_BYTES));
    decided.timestamp = telling->timestamp;
    op.database = ch_data_str(telling->database);
    op.to = &telling->to;
    op.decided = &decided;
    txn__tries_init(&tries, telling->client, telling->database, op.to, TXN__WAY_WRITE,
                    ch_in(telling->client->env, TELL_MS * CH_MS));
    txn__tries_combine(&tries, TXN__DECISIONS,
                       (struct ch_combined){ .op = &op.base, .arena = &arena });
    base_status_free(&tries.status);
    base_arena_free(&arena);
    free(telling);
}

/* The caller waits only when it changes a map: it may end next, and the whole database waits. */
static CH_WAITS void tell(const struct txn__share *share, uint64_t timestamp)
{
    struct txn_client *client = share->tries.client;
    struct telling *telling = base_calloc(1, sizeof(*telling) + share->op.database.len + 1);
    *telling = (struct telling){ .client = client, .to = *share->op.to, .timestamp = timestamp };
    memcpy(telling->attempt, share->op.attempt->id.data, TXN__ID_BYTES);
    memcpy(telling->database, share->op.database.data, share->op.database.len);
    if (share->op.map || base_status_drop(ch_gate_spawn(&client->telling, "txn decision",
                                                        run_telling, telling)) != BASE_OK)
        run_telling(telling);
}

/* ---- all shards ---- */

/* Sets c->timestamp if the attempt has happened, and tells the shards. False: nobody can know
 * yet. */
static CH_WAITS bool decide(struct txn__committing *c)
{
    uint64_t greatest = 0;
    size_t prepared = 0, silent = 0;
    for (const struct txn__share *share = c->shares; share < c->shares + c->count; share++) {
        if (stands(share, TXN__STANDING(COMMITTED)) && !share->result->repeated)
            c->timestamp = share->result->timestamp;
        if (stands(share, TXN__STANDING(PREPARED)) && greatest < share->result->timestamp)
            greatest = share->result->timestamp;
        prepared += stands(share, TXN__STANDING(PREPARED));
        silent += !share->result && share->tries.unknown;
    }
    if (prepared == c->count)
        c->timestamp = greatest;
    if (!c->timestamp && prepared + silent == c->count)
        return false;
    for (size_t i = 0; i < c->count; i++)
        if (stands(&c->shares[i], TXN__STANDING(PREPARED)))
            tell(&c->shares[i], c->timestamp);
    return true;
}

/* In the protocol, a txserver declines a guess by calling the commit invalid. */
static enum txn__tried outcome_of(const struct txn__share *share)
{
    enum base_code code = share->tries.status.code;
    if (!share->result && share->tries.moved)
        return TXN__TRY_MOVED;
    if (code == BASE_INVALID_ARGUMENT)
        return share->of->at.guesses ? TXN__TRY_GUESS_DECLINED : TXN__TRY_INVALID;
    if (!share->result)
        return code == BASE_ABORTED ? TXN__TRY_CONFLICT : TXN__TRY_FAILED;
    switch (share->result->standing) {
    case TXN__STANDING(COMMITTED):
        return TXN__TRY_COMMITTED;
    case TXN__STANDING(PREPARED):
        return TXN__TRY_PREPARED;
    case TXN__STANDING(GUESSED_WRONG):
        return TXN__TRY_CONFLICT;
    case TXN__STANDING(REFUSED):
        return TXN__TRY_FENCED;
    default:
        return TXN__TRY_BUSY;
    }
}

static struct base_status guessed_wrong(struct txn__committing *c,
                                        const Strata__Txlayer__V1__GetResult *current)
{
    struct txn_guess *guess = c->at.guesses ? c->commit->guess : NULL;
    bool whole = guess && current && current->n_values == c->commit->read_key_count;
    for (size_t i = 0; whole && i < current->n_values; i++) {
        const Strata__Txlayer__V1__Value *value = current->values[i];
        whole = !value->unread;
        guess->values[i] = (struct txn_value){
            .found = value->found,
            .value = base_bytes_dup(guess->arena, ch_bytes_of(value->value)),
            .timestamp = value->timestamp,
        };
    }
    if (guess) /* an earlier refusal may have set it (K5) */
        guess->read_at = whole ? current->read_at : 0;
    return base_status_make(BASE_ABORTED, "a row is not as it was guessed");
}

/* Takes the answer of the share whose outcome counts. */
static enum txn__tried conclude(struct txn__committing *c)
{
    struct txn_client *client = c->whole.client;
    const struct txn__share *top = c->shares;
    for (const struct txn__share *share = top; share < c->shares + c->count; share++) {
        top = outcome_of(share) > outcome_of(top) ? share : top;
        if (share->result && client->fence < share->result->fence)
            client->fence = share->result->fence;
    }
    enum txn__tried outcome = outcome_of(top);
    if (outcome == TXN__TRY_COMMITTED) {
        c->timestamp = top->result->timestamp;
        c->repeated = top->result->repeated;
    }
    if (outcome == TXN__TRY_FENCED && 2 * c->whole.patience_ms <= TXN__TRY_MS_MAX)
        c->whole.patience_ms *= 2;
    c->whole.status = stands(top, TXN__STANDING(GUESSED_WRONG))
                          ? guessed_wrong(c, top->result->current)
                          : base_status_copy(&top->tries.status);
    if (top->op.attempt && c->at.unknown && c->whole.status.code == BASE_RESOURCE_EXHAUSTED)
        c->whole.status.code = BASE_UNAVAILABLE; /* an earlier try may have happened */
    return outcome;
}

static void attempt_begin(struct txn__committing *c)
{
    struct txn_client *client = c->whole.client;
    const txn__commit_op *first = &c->shares[0].op;
    uint64_t id[2] = { ch_random(client->env), ch_random(client->env) },
             now = (uint64_t)ch_wall_us(client->env);
    txn__attempt *attempt = TXN__MESSAGE(&c->arena, Attempt, attempt);
    attempt->id = ch_data_of(base_bytes_dup(&c->arena, base_bytes(id, sizeof(id))));
    attempt->number = now > client->fence ? now : client->fence + 1;
    attempt->since = first->map ? 0 : first->attempt ? first->attempt->since : now;
    attempt->patience_ms =
        (uint32_t)((size_t)c->whole.patience_ms + (c->whole.bytes >> 20) * TXN__TRY_MIB_MS);
    attempt->shards = BASE_NEW_ARRAY(&c->arena, uint32_t, c->count);
    for (size_t i = 0; i < c->count; i++) {
        attempt->shards[attempt->n_shards++] = c->shares[i].op.to->shard;
        c->shares[i].op.attempt = attempt;
    }
}

void txn__shares_free(struct txn__committing *c)
{
    for (size_t i = 0; i < c->count; i++) {
        base_status_free(&c->shares[i].tries.status);
        base_buf_free(&c->shares[i].packed);
    }
    c->count = 0;
    base_arena_free(&c->arena);
}

enum txn__tried txn__shares_send(struct txn__committing *c)
{
    bool prepares = c->count > 1 || c->at.changes_map;
    if (prepares)
        attempt_begin(c);
    ch_gather_each("txn shards", run_share, c->shares, c->count, sizeof(*c->shares));
    if (prepares)
        decide(c);
    return conclude(c);
}

struct base_status txn__attempt_finish(struct txn_client *client, const char *database,
                                       txn__attempt *attempt, ch_time deadline)
{
    struct txn__committing c = { 0 };
    txn__tries_init(&c.whole, client, database, NULL, TXN__WAY_WRITE, deadline);
    c.shares = BASE_NEW_ARRAY(&c.arena, struct txn__share, attempt->n_shards);
    for (size_t i = 0; i < attempt->n_shards; i++)
        txn__share_add(&c, txn__target_new(&c.arena, attempt->shards[i], 0))->op.attempt = attempt;
    ch_gather_each("txn shards", run_inquiry, c.shares, c.count, sizeof(*c.shares));
    if (!decide(&c))
        conclude(&c);
    txn__shares_free(&c);
    return c.whole.status;
}
