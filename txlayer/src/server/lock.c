/* lock.c: the RPCs Lock and Unlock. memory/locks.h decides who waits for whom; here they wait.
 * What is locked for reading is also checked against what was written, so that a transaction whose
 * commit would fail learns it at once. */
#include "base/codec.h"
#include <sys/param.h>

#include "chassis/trace.h"
#include "lead.h"

typedef Strata__Txlayer__V1__LockRequest request_t;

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
    while (wish->count <= TXN_LOCK_KEYS_MAX && base_take_lenbytes(&in, &key)) {
        struct base_bytes full = txn__full_key_in(arena, database, key);
        spans[wish->count++] =
            (struct txn__lock_span){ full, txn__place(arena, full, false, true) };
    }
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

static CH_WAITS struct base_status wait_for_locks(struct txn__lead *lead,
                                                  const struct txn__wish *wish, ch_time deadline)
{
    ch_time until = ch_in(lead->env, TXN__LOCK_PATIENCE_MS * CH_MS);
    until = until < deadline ? until : deadline;
    while (!lead->closed) {
        enum ch_outcome outcome;
        switch (txn__locks_take(lead->locks, wish, ch_now(lead->env) / CH_MS)) {
        case TXN__LOCKED:
            if (wish->write)
                ch_cond_broadcast(&lead->unlocked); /* it may have taken locks away */
            return BASE_STATUS_OK;
        case TXN__LOCK_LOST:
            return base_status_make(BASE_ABORTED, "an older transaction writes what this one has "
                                                  "read");
        case TXN__LOCK_WAIT:
            outcome =
                CH_TRACE_WAIT("another transaction's lock", ch_cond_wait(&lead->unlocked, until));
            if (outcome == CH_OK)
                continue;
            txn__locks_give_up(lead->locks, wish->id);
            ch_cond_broadcast(&lead->unlocked); /* others may have waited behind it */
            if (outcome == CH_CANCELLED)
                return ch_outcome_status(outcome, "wait for another transaction's locks");
            return base_status_make(BASE_ABORTED,
                                    "another transaction has locked it for more than "
                                    "%d ms",
                                    TXN__LOCK_PATIENCE_MS);
        }
    }
    return txn__lead_gone(lead);
}

/* The last write of the spans, decided or in flight. */
static uint64_t written_in(struct txn__lead *lead, const struct txn__wish *wish)
{
    uint64_t last = 0;
    for (size_t i = 0; i < wish->count; i++) {
        uint64_t written =
            txn__conflict_range(lead->conflict, wish->spans[i].start, wish->spans[i].end);
        last = written > last ? written : last;
    }
    return last;
}

struct base_status txn__lock(struct txn__lead *lead, const request_t *request, ch_time deadline,
                             struct base_arena *arena, uint64_t *timestamp)
{
    struct txn__wish wish = { .id = request->locker.data,
                              .since = request->since,
                              .write = request->write };
    BASE_TRY(take_spans(request, arena, &wish));
    BASE_TRY(wait_for_locks(lead, &wish, deadline));
    if (request->write)
        return BASE_STATUS_OK;
    uint64_t written = written_in(lead, &wish);
    *timestamp = request->timestamp;
    if (request->timestamp)
        return written <= request->timestamp
                   ? BASE_STATUS_OK
                   : base_status_make(BASE_ABORTED,
                                      "it was written at %llu, after the transaction's snapshot "
                                      "at %llu",
                                      (unsigned long long)written,
                                      (unsigned long long)request->timestamp);
    BASE_TRY(txn__read_timestamp(lead, ch_bytes_of(request->database), deadline, timestamp));
    *timestamp = written > *timestamp ? written : *timestamp;
    return BASE_STATUS_OK;
}

void txn__unlock(struct txn__lead *lead, struct base_bytes locker)
{
    if (locker.len == TXN__LOCKER_ID && txn__locks_drop(lead->locks, locker.data))
        ch_cond_broadcast(&lead->unlocked);
}
