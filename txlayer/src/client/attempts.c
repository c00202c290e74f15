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
    struct txn__tries *whole = &share->of->whole;
    struct ch_combined call = { .op = &share->op.base,
                                .bytes = whole->bytes,
                                .arena = &share->of->arena };
    tries_begin(share);
    share->tries.bytes = whole->bytes;
    share->tries.patience_ms = whole->patience_ms;
    share->tries.once = share->op.attempt != NULL;
    share->tries.unknown = whole->unknown && !share->op.attempt;
    bool was_patient;
    do {
        was_patient = share->op.patient;
        call.apart = was_patient || share->of->bulk;
        share->result = txn__tries_combine(&share->tries, TXN__COMMITS, call);
        share->op.patient = stands(share, TXN__STANDING(BUSY));
    } while (share->op.patient && !was_patient);
    whole->unknown = whole->unknown || share->tries.unknown;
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

/* The answer of the highest rank counts. A failure such as a conflict does so only when every shard
 * has looked for the id, because one of them may know that the commit has happened before (M2). */
enum rank { PREPARED, FAILED, AGAIN, MOVED, SILENT, COMMITTED };

static enum rank rank_of(const struct txn__share *share)
{
    enum base_code code = share->tries.status.code;
    if (share->result)
        return stands(share, TXN__STANDING(COMMITTED))  ? COMMITTED
               : stands(share, TXN__STANDING(PREPARED)) ? PREPARED
                                                        : AGAIN;
    if (share->tries.moved)
        return MOVED;
    return code == BASE_ABORTED || code == BASE_INVALID_ARGUMENT ? FAILED : SILENT;
}

static struct base_status guessed_wrong(struct txn__committing *c,
                                        const Strata__Txlayer__V1__GetResult *current)
{
    bool whole = c->guess && current && current->n_values == c->guess_count;
    for (size_t i = 0; whole && i < c->guess_count; i++) {
        const Strata__Txlayer__V1__Value *value = current->values[i];
        whole = !value->unread;
        c->guess->values[i] = (struct txn_value){
            .found = value->found,
            .value = base_bytes_dup(c->guess->arena, ch_bytes_of(value->value)),
            .timestamp = value->timestamp,
        };
    }
    if (whole)
        c->guess->read_at = current->read_at;
    return base_status_make(BASE_ABORTED, "a row is not as it was guessed");
}

/* False: another attempt must follow. */
static bool conclude(struct txn__committing *c)
{
    struct txn_client *client = c->whole.client;
    const struct txn__share *top = c->shares;
    for (const struct txn__share *share = top; share < c->shares + c->count; share++) {
        top = rank_of(share) > rank_of(top) ? share : top;
        if (share->result && client->fence < share->result->fence)
            client->fence = share->result->fence;
    }
    if (stands(top, TXN__STANDING(GUESSED_WRONG))) {
        c->whole.moved = false;
        c->whole.status = guessed_wrong(c, top->result->current);
        return true;
    }
    if (rank_of(top) == COMMITTED) {
        c->timestamp = top->result->timestamp;
        c->repeated = top->result->repeated;
    }
    if (stands(top, TXN__STANDING(REFUSED)) && 2 * c->whole.patience_ms <= TXN__TRY_MS_MAX)
        c->whole.patience_ms *= 2;
    c->whole.moved = top->tries.moved;
    c->whole.status = base_status_copy(&top->tries.status);
    if (top->op.attempt && c->whole.unknown && c->whole.status.code == BASE_RESOURCE_EXHAUSTED)
        c->whole.status.code = BASE_UNAVAILABLE; /* an earlier try may have happened */
    return rank_of(top) != AGAIN;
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

static void shares_free(struct txn__committing *c)
{
    for (size_t i = 0; i < c->count; i++) {
        base_status_free(&c->shares[i].tries.status);
        base_buf_free(&c->shares[i].packed);
    }
    c->count = 0;
    base_arena_free(&c->arena);
}

/* A conflict also refuses every delayed copy of a commit, but a lock does not. So after a try with
 * an unknown outcome, only the answer to a commit that does not yield is final (README.md, K5). */
static bool stops_yielding(struct txn__committing *c)
{
    if (!c->shares[0].op.yields || !c->whole.unknown || c->whole.status.code != BASE_ABORTED)
        return false;
    base_status_free(&c->whole.status);
    for (size_t i = 0; i < c->count; i++)
        c->shares[i].op.yields = false;
    return true;
}

void txn__commit_shares(struct txn__committing *c)
{
    bool prepares = c->count > 1 || c->shares[0].op.map;
    for (;; txn__tries_pause(&c->whole)) {
        if (prepares)
            attempt_begin(c);
        ch_gather_each("txn shards", run_share, c->shares, c->count, sizeof(*c->shares));
        if (prepares)
            decide(c);
        if (conclude(c) && !stops_yielding(c))
            break;
    }
    shares_free(c);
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
    shares_free(&c);
    return c.whole.status;
}
