/* lock.c: the RPCs Lock and Unlock. memory/locks.h decides who waits for whom; here they wait.
 * What is locked is also checked against what was written, so that a transaction whose snapshot is
 * too old learns it at once, and can refresh its reads (README.md, K4). */
#include "base/codec.h"
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "contention.h"
#include "lanes.h"

typedef Strata__Txlayer__V1__LockRequest request_t;

/* A waiter keeps a call open in this server and in its caller. If waiters took all places there,
 * the holder's commit would find none. So a request is refused when it would wait beside so many
 * others of its database. Later reads may hold locks, and writers need no further request. */
enum { FIRST_READS_MAX = 512, LATER_READS_MAX = 768, WRITES_MAX = 3000 };

struct waiter {
    struct txn__wish wish;
    struct ch_cond woken;
    bool waited;
    uint32_t *others, others_max;
};

static struct txn__lock_span span_of(struct base_bytes database, struct base_bytes key,
                                     struct base_arena *arena)
{
    struct base_bytes full = txn__full_key_in(arena, database, key);
    return (struct txn__lock_span){ full, txn__place(arena, full, false, true) };
}

/* The request's keys and ranges as spans of full keys. */
static struct base_status take_spans(const request_t *request, struct base_arena *arena,
                                     struct txn__wish *wish)
{
    struct base_bytes database = ch_bytes_of(request->database), in = ch_bytes_of(request->keys),
                      key;
    size_t most = MIN(in.len + request->n_ranges, TXN_LOCK_KEYS_MAX + 1); /* a key takes a byte */
    struct txn__lock_span *spans = BASE_NEW_ARRAY(arena, struct txn__lock_span, most);
    wish->spans = spans;
    if (request->locker.len != TXN__LOCKER_ID)
        return base_status_make(BASE_INVALID_ARGUMENT, "the locker's id has %zu bytes, not %d",
                                request->locker.len, TXN__LOCKER_ID);
    while (wish->count <= TXN_LOCK_KEYS_MAX && base_take_lenbytes(&in, &key))
        spans[wish->count++] = span_of(database, key, arena);
    if (wish->count + request->n_ranges > TXN_LOCK_KEYS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "more than %d keys and ranges to lock",
                                TXN_LOCK_KEYS_MAX);
    if (in.len)
        return base_status_make(BASE_INVALID_ARGUMENT, "the keys to lock do not decode");
    for (size_t i = 0; i < request->n_ranges; i++) {
        struct txn__lock_span span = {
            txn__full_key_in(arena, database, ch_bytes_of(request->ranges[i]->start)),
            txn__full_end_in(arena, database, ch_bytes_of(request->ranges[i]->end))
        };
        if (base_bytes_cmp(span.start, span.end) < 0)
            spans[wish->count++] = span;
    }
    return BASE_STATUS_OK;
}

static void wake(struct txn__wish *wish)
{
    ch_cond_signal(&((struct waiter *)wish)->woken);
}

static CH_WAITS struct base_status wait_for_locks(struct txn__lead *lead, struct waiter *waiter,
                                                  ch_time deadline)
{
    struct txn__wish *wish = &waiter->wish;
    enum txn__grant grant = TXN__LOCK_WAIT;
    enum ch_outcome outcome = CH_OK;
    ch_time began = ch_now(lead->env);
    bool full = false;
    while (!lead->closed && outcome != CH_CANCELLED && ch_now(lead->env) < deadline) {
        grant = txn__locks_take(lead->locks, wish, ch_now(lead->env) / CH_MS);
        full = grant == TXN__LOCK_WAIT && !waiter->waited && *waiter->others >= waiter->others_max;
        if (grant != TXN__LOCK_WAIT || full)
            break;
        *waiter->others += !waiter->waited;
        waiter->waited = true;
        outcome =
            CH_TRACE_WAIT("another transaction's lock",
                          ch_cond_wait(&waiter->woken, MIN(wish->until_ms * CH_MS, deadline)));
    }
    *waiter->others -= waiter->waited;
    txn__locks_give_up(lead->locks, wish);
    if (lead->closed)
        return txn__lead_gone(lead);
    txn__contention_count(lead, wish->contended, waiter->waited ? ch_now(lead->env) - began : 0,
                          grant == TXN__LOCK_TIMEOUT || full);
    for (size_t i = 0; i < wish->wounds; i++)
        txn__contention_count(lead, wish->contended, 0, true);
    if (full)
        return base_status_retry_in(
            base_status_make(BASE_ABORTED, "too many others wait for locks"), TXN_LOCK_RETRY_MS);
    if (grant == TXN__LOCK_WAIT)
        return ch_outcome_status(outcome == CH_CANCELLED ? CH_CANCELLED : CH_TIMEOUT,
                                 "wait for other transactions' locks");
    if (grant == TXN__LOCK_LOST)
        return base_status_make(BASE_ABORTED, "an older transaction needs what this one has read");
    if (grant == TXN__LOCK_TIMEOUT)
        return base_status_make(BASE_ABORTED,
                                "another transaction has locked it for more than %d ms",
                                TXN__LOCK_PATIENCE_MS);
    return BASE_STATUS_OK;
}

struct last_write {
    uint64_t timestamp;
    struct base_bytes key; /* the start of its span */
};

/* The last write of the spans, decided or in flight. */
static struct last_write written_in(struct txn__lead *lead, const struct txn__wish *wish)
{
    struct last_write last = { 0 };
    for (const struct txn__lock_span *span = wish->spans; span < wish->spans + wish->count;
         span++) {
        uint64_t written = txn__conflict_range(lead->conflict, span->start, span->end);
        if (written > last.timestamp)
            last = (struct last_write){ written, span->start };
    }
    return last;
}

static struct base_status check_unchanged(struct txn__lead *lead, struct last_write last,
                                          uint64_t snapshot)
{
    if (last.timestamp <= snapshot)
        return BASE_STATUS_OK;
    txn__contention_count(lead, last.key, 0, true);
    return base_status_make(BASE_ABORTED,
                            "it was written at %llu, after the transaction's snapshot at %llu",
                            (unsigned long long)last.timestamp, (unsigned long long)snapshot);
}

/* The new timestamp is promised first, so that the conflict index has all writes up to it. */
static CH_WAITS struct base_status refresh(struct txn__lead *lead, const request_t *request,
                                           const struct txn__wish *reads, ch_time deadline)
{
    struct base_bytes database = ch_bytes_of(request->database);
    if (!txn__lane_if_spread(lead, database))
        BASE_TRY(txn__read_at(lead, request->refresh_to, deadline));
    if (request->to || txn__lane_if_spread(lead, database))
        return base_status_make(BASE_ABORTED, "the transaction's snapshot is too old, and cannot "
                                              "advance in a sharded database");
    if (request->timestamp < txn__conflict_floor(lead->conflict))
        return base_status_make(BASE_ABORTED, "the transaction's snapshot is too old to advance");
    BASE_TRY(check_unchanged(lead, written_in(lead, reads), request->timestamp));
    ch_sim_probe(lead->env, "txlayer reads refreshed");
    return BASE_STATUS_OK;
}

/* The timestamp at which to read what was just locked. The first shard of a sharded database does
 * not see what other owners write, so there a wait counts as a write. */
static CH_WAITS struct base_status choose_timestamp(struct txn__lead *lead,
                                                    const request_t *request,
                                                    const struct waiter *waiter, ch_time deadline,
                                                    uint64_t *timestamp)
{
    struct base_bytes database = ch_bytes_of(request->database);
    struct last_write last = written_in(lead, &waiter->wish);
    bool unseen = waiter->waited && !waiter->wish.shared && txn__lane_if_spread(lead, database);
    *timestamp = request->timestamp;
    if (*timestamp && !request->advances)
        return check_unchanged(lead, last, *timestamp);
    if (*timestamp && last.timestamp <= *timestamp && !unseen)
        return BASE_STATUS_OK;
    BASE_TRY(txn__read_timestamp(lead, database, deadline, timestamp));
    *timestamp = MAX(*timestamp, last.timestamp);
    return BASE_STATUS_OK;
}

struct base_status txn__lock(struct txn__lead *lead, const request_t *request, ch_time deadline,
                             struct base_arena *arena, Strata__Txlayer__V1__LockReply *reply)
{
    struct waiter waiter = { .wish = { .id = request->locker.data,
                                       .since = request->since,
                                       .write = request->write,
                                       .wake = wake } };
    struct base_bytes database = ch_bytes_of(request->database);
    waiter.wish.fixed = txn__lane_if_spread(lead, database) != NULL;
    waiter.others = &lead->lock_waiters[(uint8_t)base_hash(database.data, database.len, 0)];
    waiter.others_max = request->write       ? WRITES_MAX
                        : request->timestamp ? LATER_READS_MAX
                                             : FIRST_READS_MAX;
    BASE_TRY(take_spans(request, arena, &waiter.wish));
    reply->timestamp = request->refresh_to;
    if (request->refresh_to)
        return refresh(lead, request, &waiter.wish, deadline);
    ch_time until =
        request->patience_ms ? ch_in(lead->env, request->patience_ms * CH_MS) : deadline;
    struct base_status status = wait_for_locks(lead, &waiter, MIN(until, deadline));
    reply->queued = status.code == BASE_DEADLINE_EXCEEDED && until < deadline;
    if (reply->queued)
        base_status_free(&status);
    if (reply->queued || base_failed(status))
        return status;
    if (waiter.waited)
        ch_sim_probe(lead->env, request->write ? "txlayer writer queued" : "txlayer reader queued");
    if (request->write && !request->advances)
        return BASE_STATUS_OK;
    return choose_timestamp(lead, request, &waiter, deadline, &reply->timestamp);
}

void txn__unlock(struct txn__lead *lead, struct base_bytes locker)
{
    if (locker.len == TXN__LOCKER_ID)
        txn__locks_drop(lead->locks, locker.data);
}

bool txn__lock_refuses(struct txn__lead *lead, const struct txn__op *op, struct base_arena *arena)
{
    if (!op->request->yields || !txn__locks_bytes(lead->locks))
        return false;
    for (size_t i = 0; i < op->keys_read_count; i++)
        if (txn__locks_has_writer(lead->locks,
                                  span_of(op->txn.database, op->keys_read[i], arena))) {
            ch_sim_probe(lead->env, "txlayer commit yielded");
            return true;
        }
    return false;
}
