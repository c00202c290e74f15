/* check.c: checks a commit's request before it is queued. A commit may have hundreds of thousands
 * of rows, so loops over them let other fibers run. */
#include "base/codec.h"
#include "lead.h"
#include "message.h"
#include "txlayer/plan.h"

typedef Strata__Txlayer__V1__CommitOp request_t;

static struct base_status check_key(const char *what, size_t i, size_t len)
{
    if (len == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s %zu has an empty key", what, i);
    if (len > TXN_KEY_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s %zu has a key of %zu bytes: the limit is %d", what, i, len,
                                TXN_KEY_MAX);
    return BASE_STATUS_OK;
}

/* Finds a key that is written twice, by a hash table of the keys before it. NULL: there is none. */
static CH_WAITS const struct txn__logged_write *written_twice(const struct txn__logged *txn,
                                                              struct base_arena *arena)
{
    size_t mask = 7;
    if (txn__logged_ascending(txn) == txn->write_count)
        return NULL;
    while (mask < 2 * txn->write_count)
        mask = 2 * mask + 1;
    const struct txn__logged_write **slots =
        BASE_NEW_ARRAY(arena, const struct txn__logged_write *, mask + 1);
    for (size_t i = 0; i < txn->write_count; i++) {
        const struct txn__logged_write *write = &txn->writes[i];
        size_t at = base_hash(write->key.data, write->key.len, 0) & mask;
        for (; slots[at]; at = (at + 1) & mask)
            if (base_bytes_eq(slots[at]->key, write->key))
                return write;
        slots[at] = write;
        if (i % TXN__LOOK_ROWS == TXN__LOOK_ROWS - 1)
            ch_yield_if_long();
    }
    return NULL;
}

static CH_WAITS struct base_status check_writes(const struct txn__logged *txn,
                                                struct base_arena *arena)
{
    for (size_t i = 0; i < txn->write_count; i++) {
        const struct txn__logged_write *write = &txn->writes[i];
        BASE_TRY(check_key("write", i, TXN__KEY_LEN(write->key)));
        if (write->group.len > TXN_KEY_MAX)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "write %zu has a group of %zu bytes: the limit is %d", i,
                                    write->group.len, TXN_KEY_MAX);
        if (write->value.len > TXN_VALUE_MAX)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "write %zu has a value of %zu bytes: the limit is %d", i,
                                    write->value.len, TXN_VALUE_MAX);
    }
    const struct txn__logged_write *twice = written_twice(txn, arena);
    return twice ? base_status_make(BASE_INVALID_ARGUMENT, "key %s is written twice",
                                    base_bytes_show(arena, twice->key, 64))
                 : BASE_STATUS_OK;
}

static struct base_status take_keys(struct txn__op *op, struct base_arena *arena)
{
    struct base_bytes in = ch_bytes_of(op->request->keys_read), key;
    size_t count = 0;
    while (base_take_lenbytes(&in, &key))
        count++;
    if (in.len)
        return base_status_make(BASE_INVALID_ARGUMENT, "the keys read do not decode at byte %zu",
                                op->request->keys_read.len - in.len);
    op->keys_read = BASE_NEW_ARRAY(arena, struct base_bytes, count);
    op->keys_read_count = count;
    in = ch_bytes_of(op->request->keys_read);
    for (size_t i = 0; i < count && base_take_lenbytes(&in, &op->keys_read[i]); i++) {
        BASE_TRY(check_key("read key", i, TXN__KEY_LEN(op->keys_read[i])));
    }
    return BASE_STATUS_OK;
}

static struct base_status check_ranges(const request_t *request, struct base_arena *arena,
                                       size_t *bytes)
{
    for (size_t i = 0; i < request->n_read_ranges; i++) {
        struct base_bytes start = ch_bytes_of(request->read_ranges[i]->start),
                          end = ch_bytes_of(request->read_ranges[i]->end);
        if (TXN__KEY_LEN(start) > TXN_KEY_MAX + 1 || TXN__KEY_LEN(end) > TXN_KEY_MAX + 1)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "read range %zu has an end of more than %d bytes", i,
                                    TXN_KEY_MAX);
        if (end.len && base_bytes_cmp(start, end) > 0)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "read range %zu ends at %s, before its start", i,
                                    base_bytes_show(arena, end, 64));
        *bytes += start.len + end.len;
    }
    return BASE_STATUS_OK;
}

struct base_status txn__commit_check(struct txn__op *op, struct base_arena *arena)
{
    const request_t *request = op->request;
    struct base_bytes transaction = ch_bytes_of(request->transaction);
    op->bytes = transaction.len + request->keys_read.len;
    if (!txn__logged_decode(transaction, arena, &op->txn))
        return base_status_make(BASE_INVALID_ARGUMENT, "the commit's transaction does not decode");
    if (op->txn.id.len != TXN__ID_BYTES)
        return base_status_make(BASE_INVALID_ARGUMENT, "the idempotency id has %zu bytes, not %d",
                                op->txn.id.len, TXN__ID_BYTES);
    if (!base_bytes_eq(op->txn.database, ch_bytes_of(request->database)))
        return base_status_make(BASE_INVALID_ARGUMENT, "the transaction is of database %.*s",
                                BASE_FMT(op->txn.database));
    if (request->map)
        BASE_TRY(txn__map_check(request->map));
    struct base_status status = check_ranges(request, arena, &op->bytes);
    if (!base_failed(status) && op->bytes > TXN_COMMIT_MAX)
        status =
            base_status_make(BASE_INVALID_ARGUMENT, "the commit has %zu bytes: the limit is %d",
                             op->bytes, TXN_COMMIT_MAX);
    if (!base_failed(status))
        status = check_writes(&op->txn, arena);
    if (!base_failed(status))
        status = take_keys(op, arena);
    if (!base_failed(status) && !request->read_timestamp &&
        (op->keys_read_count || request->n_read_ranges))
        status = base_status_make(BASE_INVALID_ARGUMENT,
                                  "keys or ranges were read, but the read timestamp is missing");
    return status;
}

struct base_status txn__attempt_check(const struct txn__lead *lead, const txn__attempt *attempt)
{
    bool good = attempt && attempt->id.len == TXN__ID_BYTES &&
                attempt->n_shards <= TXN_PLAN_SHARDS_MAX && attempt->number <= INT64_MAX,
         named = false;
    for (size_t i = 0; good && i < attempt->n_shards; i++) {
        good = attempt->shards[i] < TXN_PLAN_SHARDS_MAX;
        named = named || attempt->shards[i] == lead->shard->index;
    }
    if (!good || !named)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "an attempt needs an id of %d bytes, a number, and its shards, this one among them",
            TXN__ID_BYTES);
    return BASE_STATUS_OK;
}
