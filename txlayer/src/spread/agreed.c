/* agreed.c: see agreed.h. */
#include "agreed.h"

#include <stdlib.h>

#include "base/codec.h"

typedef Strata__Txlayer__V1__Agreed saved_t;
typedef Strata__Txlayer__V1__Agreed__Database database_t;
typedef Strata__Txlayer__V1__Prepared prepared_t;

struct txn__prepared *txn__agreed_prepared(const struct txn__agreed *agreed,
                                           struct base_bytes attempt)
{
    struct txn__prepared *found;
    HASH_FIND(hh, agreed->prepared, attempt.data, attempt.len, found);
    return found;
}

struct txn__committed *txn__agreed_committed(const struct txn__agreed *agreed,
                                             struct base_bytes attempt)
{
    struct txn__committed *found;
    HASH_FIND(hh, agreed->committed, attempt.data, attempt.len, found);
    return found;
}

struct txn__mapped *txn__agreed_mapped(const struct txn__agreed *agreed, struct base_bytes database)
{
    struct txn__mapped *found;
    HASH_FIND(hh, agreed->mapped, database.data, database.len, found);
    return found;
}

/* ---- changes ---- */

static void add_prepared(struct txn__agreed *agreed, const prepared_t *step)
{
    struct txn__prepared *prepared = base_calloc(1, sizeof(*prepared));
    prepared->step = (prepared_t *)ch_proto_copy(&step->base, &prepared->arena);
    HASH_ADD_KEYPTR(hh, agreed->prepared, prepared->step->op->attempt->id.data, TXN__ID_BYTES,
                    prepared);
}

static void drop_prepared(struct txn__agreed *agreed, struct txn__prepared *prepared)
{
    HASH_DEL(agreed->prepared, prepared);
    base_arena_free(&prepared->arena);
    free(prepared);
}

static void add_committed(struct txn__agreed *agreed, const txn__decided *decided,
                          const uint32_t *shards, size_t count)
{
    struct txn__committed *committed = base_calloc(1, sizeof(*committed) + count * sizeof(*shards));
    memcpy(committed->attempt, decided->attempt.data, TXN__ID_BYTES);
    if (count)
        memcpy(committed->shards, shards, count * sizeof(*shards));
    committed->shard_count = count;
    committed->index = agreed->index;
    committed->timestamp = decided->timestamp;
    HASH_ADD(hh, agreed->committed, attempt, TXN__ID_BYTES, committed);
}

static void drop_committed(struct txn__agreed *agreed, struct txn__committed *committed)
{
    if (committed)
        HASH_DEL(agreed->committed, committed);
    free(committed);
}

static void drop_mapped(struct txn__agreed *agreed, struct txn__mapped *mapped)
{
    if (!mapped)
        return;
    HASH_DEL(agreed->mapped, mapped);
    base_arena_free(&mapped->arena);
    free(mapped);
}

static void put_mapped(struct txn__agreed *agreed, const database_t *database)
{
    struct txn__mapped *mapped = base_calloc(1, sizeof(*mapped));
    drop_mapped(agreed, txn__agreed_mapped(agreed, ch_bytes_of(database->name)));
    mapped->database = (database_t *)ch_proto_copy(&database->base, &mapped->arena);
    HASH_ADD_KEYPTR(hh, agreed->mapped, mapped->database->name.data, database->name.len, mapped);
}

void txn__agreed_adopt(struct txn__agreed *agreed, const database_t *database)
{
    database_t own = *database;
    own.index = ++agreed->index;
    put_mapped(agreed, &own);
}

void txn__agreed_add_shard(struct txn__agreed *agreed, struct txn__committed *committed,
                           uint32_t shard)
{
    HASH_DEL(agreed->committed, committed);
    committed =
        base_realloc(committed, sizeof(*committed) + (committed->shard_count + 1) * sizeof(shard));
    committed->shards[committed->shard_count++] = shard;
    HASH_ADD(hh, agreed->committed, attempt, TXN__ID_BYTES, committed);
}

void txn__agreed_free(struct txn__agreed *agreed)
{
    while (agreed->prepared)
        drop_prepared(agreed, agreed->prepared);
    while (agreed->committed)
        drop_committed(agreed, agreed->committed);
    while (agreed->mapped)
        drop_mapped(agreed, agreed->mapped);
    *agreed = (struct txn__agreed){ 0 };
}

/* ---- steps ---- */

void txn__step_put(const txn__step *step, struct base_buf *steps)
{
    base_buf_put_varint(steps, ch_proto_size(&step->base));
    ch_proto_encode(&step->base, steps);
}

static struct base_status decide(struct txn__agreed *agreed, const txn__decided *decided)
{
    struct txn__prepared *prepared = txn__agreed_prepared(agreed, ch_bytes_of(decided->attempt));
    if (!prepared && !agreed->has_gap)
        return base_status_make(BASE_DATA_LOSS, "a decision is of no prepared attempt");
    if (!prepared) {
        if (decided->timestamp)
            add_committed(agreed, decided, NULL, 0);
        return BASE_STATUS_OK;
    }
    const txn__commit_op *op = prepared->step->op;
    if (decided->timestamp)
        add_committed(agreed, decided, op->attempt->shards, op->attempt->n_shards);
    if (decided->timestamp && op->map) {
        database_t database = STRATA__TXLAYER__V1__AGREED__DATABASE__INIT;
        database.name = op->database;
        database.map = op->map;
        database.index = agreed->index;
        txn__map_stamp(database.map, decided->timestamp);
        put_mapped(agreed, &database);
    }
    drop_prepared(agreed, prepared);
    return BASE_STATUS_OK;
}

static struct base_status take_step(struct txn__agreed *agreed, const txn__step *step)
{
    struct base_bytes ids, id;
    switch (step->step_case) {
    case TXN__STEP(PREPARED):
        add_prepared(agreed, step->prepared);
        return BASE_STATUS_OK;
    case TXN__STEP(DECIDED):
        return decide(agreed, step->decided);
    case TXN__STEP(FENCE):
        agreed->fence = step->fence;
        return BASE_STATUS_OK;
    case TXN__STEP(FORGET):
        for (ids = ch_bytes_of(step->forget); base_take_bytes(&ids, TXN__ID_BYTES, &id);)
            drop_committed(agreed, txn__agreed_committed(agreed, id));
        return BASE_STATUS_OK;
    default:
        return base_status_make(BASE_DATA_LOSS, "a step is of no kind that this program knows");
    }
}

struct base_status txn__agreed_take(struct txn__agreed *agreed, uint64_t index,
                                    struct base_bytes steps,
                                    void (*taken)(void *self, const txn__step *step), void *self)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    struct base_bytes bytes;
    if (!steps.len || index <= agreed->index)
        return status;
    agreed->index = index;
    while (!base_failed(status) && base_take_lenbytes(&steps, &bytes)) {
        ProtobufCMessage *step;
        status = ch_proto_decode(&strata__txlayer__v1__step__descriptor, bytes, &arena, &step);
        if (!base_failed(status))
            status = take_step(agreed, (txn__step *)step);
        if (!base_failed(status) && taken)
            taken(self, (txn__step *)step);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
    if (!base_failed(status) && steps.len)
        return base_status_make(BASE_DATA_LOSS, "the steps of a batch do not decode");
    return status;
}

/* ---- snapshots ---- */

void txn__agreed_save(const struct txn__agreed *agreed, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    saved_t saved = STRATA__TXLAYER__V1__AGREED__INIT;
    saved.index = agreed->index;
    saved.fence = agreed->fence;
    saved.prepared = BASE_NEW_ARRAY(&arena, prepared_t *, HASH_COUNT(agreed->prepared));
    saved.committed = BASE_NEW_ARRAY(&arena, txn__decided *, HASH_COUNT(agreed->committed));
    saved.databases = BASE_NEW_ARRAY(&arena, database_t *, HASH_COUNT(agreed->mapped));
    for (struct txn__prepared *at = agreed->prepared; at; at = at->hh.next)
        saved.prepared[saved.n_prepared++] = at->step;
    for (struct txn__committed *at = agreed->committed; at; at = at->hh.next) {
        txn__decided *decided = TXN__MESSAGE(&arena, Decided, decided);
        decided->attempt = ch_data_of(base_bytes(at->attempt, TXN__ID_BYTES));
        decided->timestamp = at->timestamp;
        decided->shards = at->shards;
        decided->n_shards = at->shard_count;
        saved.committed[saved.n_committed++] = decided;
    }
    for (struct txn__mapped *at = agreed->mapped; at; at = at->hh.next)
        saved.databases[saved.n_databases++] = at->database;
    ch_proto_encode(&saved.base, out);
    base_arena_free(&arena);
}

static void load(struct txn__agreed *agreed, const saved_t *saved)
{
    txn__agreed_free(agreed);
    agreed->index = saved->index;
    agreed->fence = saved->fence;
    for (size_t i = 0; i < saved->n_prepared; i++)
        add_prepared(agreed, saved->prepared[i]);
    for (size_t i = 0; i < saved->n_committed; i++)
        add_committed(agreed, saved->committed[i], saved->committed[i]->shards,
                      saved->committed[i]->n_shards);
    for (size_t i = 0; i < saved->n_databases; i++)
        put_mapped(agreed, saved->databases[i]);
}

struct base_status txn__agreed_load(struct txn__agreed *agreed, struct base_bytes saved)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    struct base_status status =
        ch_proto_decode(&strata__txlayer__v1__agreed__descriptor, saved, &arena, &message);
    if (!base_failed(status))
        load(agreed, (saved_t *)message);
    base_arena_free(&arena);
    return status;
}
