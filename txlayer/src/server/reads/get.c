/* get.c: answers the gets of one message: README.md, invariants R1 to R5. read.c chooses the
 * timestamps.
 *
 * Memory answers the keys it knows. The others cost one trip to the data table for each timestamp.
 * A get's values have at most `bytes_max` bytes, those of a message TXN__GET_BYTES_MAX. Keys beyond
 * that are `unread`, and the client asks for them again.
 * 1. A get that returns OK has read at least one value, so a client that asks again comes to an
 *    end.
 * 2. A get without `bytes_max` is answered whole, or RESOURCE_EXHAUSTED.
 * 3. A get for which the others of its message left no room is told to come again.
 * 4. A get with `small_bytes` has the answer that it would have without them, or is `too_large`. It
 *    reads hardly more than those bytes to find that out. */
#include "message.h"
#include "server/lanes.h"
#include "server/server.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/context.h"
#include "chassis/sim.h"

enum { CROWDED_RETRY_MS = 10 };
enum { LARGE_KEYS_MIN = 16, LARGE_BYTES_MIN = 256 << 10, LARGE_EVICTS_ONE_IN = 32 };

/* A key that memory does not know. */
struct missing {
    struct txn__get *get;
    struct base_bytes key; /* full */
    Strata__Txlayer__V1__Value *value;
};

/* Missing keys of one timestamp, read in one trip to the table. */
struct trip {
    struct txn__lead *lead;
    struct base_arena *arena;
    struct missing *missing;
    size_t count, bytes_max;
    size_t small_bytes; /* of its gets together; 0: one of them takes any size */
    bool shared;        /* by several gets */
    ch_time deadline;
    struct base_status status;
};

static size_t asked_bytes(const struct txn__get *get)
{
    uint64_t max = get->op->bytes_max;
    return max && max < TXN__GET_BYTES_MAX ? (size_t)max : TXN__GET_BYTES_MAX;
}

static size_t budget_of(const struct txn__get *get)
{
    return MIN(asked_bytes(get), get->small_bytes ?: SIZE_MAX);
}

/* ---- from the table ---- */

static bool is_bulk(const struct txn__get *get)
{
    const struct ch_context *context = ch_context_current();
    return get->bulk || get->op->n_keys >= TXN__BULK_KEYS_MIN ||
           (get->op->timestamp && context && context->background.on);
}

/* A walk over large rows has too few keys in a get to count as bulk. If it exceeds the cache,
 * it would evict all rows, and its own before their next use. So a large get fills free room, but
 * evicts only now and then, which still lets in the rows that are read often. */
static bool is_worth_caching(const struct txn__lead *lead, const struct txn__get *get, size_t len)
{
    size_t keys = get->op->n_keys;
    if (is_bulk(get))
        return false;
    return keys < LARGE_KEYS_MIN || keys * len < LARGE_BYTES_MIN ||
           txn__rows_has_room(lead->rows, 2 * len) ||
           ch_random_below(lead->env, LARGE_EVICTS_ONE_IN) == 0;
}

static int order_missing(const void *a, const void *b)
{
    const struct missing *x = a, *y = b;
    uint64_t xt = x->get->timestamp, yt = y->get->timestamp;
    int order = (xt > yt) - (xt < yt);
    return order ? order : base_bytes_cmp(x->key, y->key);
}

static void run_trip(void *arg)
{
    CH_FIBER_ENTRY();
    struct trip *trip = arg;
    uint64_t timestamp = trip->missing[0].get->timestamp;
    struct base_bytes *keys = BASE_NEW_ARRAY(trip->arena, struct base_bytes, trip->count);
    struct txn__seen *seen = BASE_NEW_ARRAY(trip->arena, struct txn__seen, trip->count);
    size_t distinct = 0, got = 0;
    for (size_t i = 0; i < trip->count; i++)
        if (!distinct || !base_bytes_eq(keys[distinct - 1], trip->missing[i].key))
            keys[distinct++] = trip->missing[i].key;
    bool bulk = true;
    for (size_t i = 0; i < trip->count; i++)
        bulk = bulk && is_bulk(trip->missing[i].get);
    ch_count(trip->lead->shard->metrics->table_reads, distinct);
    if (bulk)
        ch_sim_probe(trip->lead->env, "txlayer get bypassed the caches");
    trip->status =
        txn__data_get(trip->lead->shard->tables, timestamp, keys, distinct, trip->bytes_max,
                      trip->small_bytes, bulk, trip->deadline, trip->arena, seen, &got);
    if (base_failed(trip->status) || trip->lead->closed)
        return;
    const struct txn__row_cache *cache = &trip->lead->shard->server->row_cache;
    uint64_t displaced = cache->displaced;
    for (size_t i = 0, k = 0; i < trip->count; i++) {
        struct missing *missing = &trip->missing[i];
        while (!base_bytes_eq(keys[k], missing->key))
            k++;
        missing->value->unread = k >= got;
        if (k >= got)
            continue;
        missing->value->found = seen[k].found;
        missing->value->timestamp = seen[k].timestamp;
        missing->value->value = ch_data_of(seen[k].value);
        if (is_worth_caching(trip->lead, missing->get, seen[k].value.len))
            txn__rows_fill(trip->lead->rows, keys[k], timestamp, &seen[k]);
    }
    if (cache->displaced > displaced)
        ch_sim_probe(trip->lead->env, "txlayer rows of another shard evicted");
}

/* Counts a trip's values for its gets, or gives them its failure. */
static void trip_end(struct trip *trip)
{
    bool too_large = trip->small_bytes && trip->status.code == BASE_RESOURCE_EXHAUSTED;
    for (size_t m = 0; m < trip->count; m++) {
        struct missing *missing = &trip->missing[m];
        struct txn__get *get = missing->get;
        if (too_large) {
            get->crowded_out = trip->shared;
            get->too_large = get->too_large || !trip->shared;
            continue;
        }
        if (base_failed(trip->status) && !base_failed(get->status))
            get->status = base_status_copy(&trip->status);
        if (base_failed(trip->status) || missing->value->unread)
            continue;
        get->bytes += missing->value->value.len;
        get->read++;
    }
    base_status_free(&trip->status);
}

/* What a trip may bring: what its gets may still have, within its share of the message's bytes. */
static size_t trip_bytes(const struct trip *trip, size_t share)
{
    const struct txn__get *last = NULL;
    size_t bytes = 0;
    for (size_t i = 0; i < trip->count && bytes < share; i++) {
        const struct txn__get *get = trip->missing[i].get;
        if (get != last && budget_of(get) > get->bytes)
            bytes += budget_of(get) - get->bytes; /* may count a get twice; `share` bounds it */
        last = get;
    }
    return bytes < share ? bytes : share;
}

/* Sets `small_bytes` and `shared`. The keys of a trip's gets are mixed, so each get is marked when
 * it has been counted. */
static void trip_limit(struct trip *trip)
{
    size_t gets = 0;
    bool any_size = false;
    for (size_t i = 0; i < trip->count; i++) {
        struct txn__get *get = trip->missing[i].get;
        if (get->counted)
            continue;
        get->counted = true;
        gets++;
        any_size = any_size || !get->small_bytes;
        trip->small_bytes += get->small_bytes;
    }
    for (size_t i = 0; i < trip->count; i++)
        trip->missing[i].get->counted = false;
    trip->shared = gets > 1;
    if (any_size)
        trip->small_bytes = 0;
}

static CH_WAITS void run_trips(struct txn__lead *lead, struct missing *missing, size_t count,
                               size_t bytes_max, ch_time deadline, struct base_arena *arena)
{
    struct trip *trips = NULL;
    size_t n = 0, sorted = 1;
    while (sorted < count && order_missing(&missing[sorted - 1], &missing[sorted]) <= 0)
        sorted++;
    if (sorted < count)
        qsort(missing, count, sizeof(*missing), order_missing);
    for (size_t i = 0; i < count; i++) {
        if (!i || missing[i].get->timestamp != missing[i - 1].get->timestamp) {
            BASE_GROW(arena, trips, n);
            trips[n++] = (struct trip){
                .lead = lead, .arena = arena, .missing = &missing[i], .deadline = deadline
            };
        }
        trips[n - 1].count++;
    }
    for (size_t i = 0; i < n; i++) {
        trips[i].bytes_max = trip_bytes(&trips[i], bytes_max / n);
        trip_limit(&trips[i]);
    }
    ch_gather_each("txn reads", run_trip, trips, n, sizeof(*trips));
    for (size_t i = 0; i < n; i++)
        trip_end(&trips[i]);
}

/* ---- from memory ---- */

/* Whether a value fits. If so, it is counted. */
static bool take(struct txn__get *get, size_t len, size_t *left)
{
    bool first = get->read == 0, fits = get->bytes + len <= budget_of(get);
    if (get->small_bytes && first && len > get->small_bytes)
        get->too_large = true;
    if (get->too_large || len > *left || (!fits && !first))
        return false;
    get->bytes += len;
    get->read++;
    *left -= len;
    return true;
}

static void put_value(Strata__Txlayer__V1__Value *value, const struct txn__seen *seen,
                      struct base_arena *arena)
{
    value->found = seen->found;
    value->timestamp = seen->timestamp;
    value->value = ch_data_of(seen->found ? base_bytes_dup(arena, seen->value) : BASE_BYTES_EMPTY);
}

/* Answers what memory knows, and adds the other keys to `missing`. */
static void get_from_memory(struct txn__lead *lead, struct txn__get *get, struct base_arena *arena,
                            struct missing *missing, size_t *count, size_t *left)
{
    struct base_bytes database = ch_bytes_of(get->op->database);
    Strata__Txlayer__V1__Value *values =
        BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Value, get->op->n_keys);
    struct base_buf key = { 0 };
    get->result->values = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Value *, get->op->n_keys);
    get->result->n_values = get->op->n_keys;
    get->result->read_at = get->timestamp;
    for (size_t i = 0; i < get->op->n_keys; i++) {
        struct txn__seen seen;
        strata__txlayer__v1__value__init(&values[i]);
        get->result->values[i] = &values[i];
        base_buf_clear(&key);
        txn__full_key(database, ch_bytes_of(get->op->keys[i]->key), &key);
        if (txn__rows_get(lead->rows, base_buf_bytes(&key), get->timestamp, get->since, &seen)) {
            values[i].unread = !take(get, seen.found ? seen.value.len : 0, left);
            if (!values[i].unread)
                put_value(&values[i], &seen, arena);
            ch_count(lead->shard->metrics->memory_hits, 1);
            continue;
        }
        values[i].unread = true;
        missing[(*count)++] =
            (struct missing){ get, base_bytes_dup(arena, base_buf_bytes(&key)), &values[i] };
    }
    base_buf_free(&key);
    if (get->bytes > 0)
        ch_sim_probe(lead->env, "txlayer values found in memory");
}

/* ---- all ---- */

static struct base_status check_get(const Strata__Txlayer__V1__GetOp *op)
{
    for (size_t i = 0; i < op->n_keys; i++)
        if (op->keys[i]->key.len == 0 || TXN__KEY_LEN(op->keys[i]->key) > TXN_KEY_MAX)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "key %zu has %zu bytes: 1 to %d are allowed", i,
                                    op->keys[i]->key.len, TXN_KEY_MAX);
    return BASE_STATUS_OK;
}

/* `strong`: NULL, or an earlier strong get of the message. */
static CH_WAITS struct base_status settle(struct txn__lead *lead, struct txn__get *get,
                                          const struct txn__get *strong, ch_time deadline)
{
    const Strata__Txlayer__V1__GetOp *op = get->op;
    struct txn__reading reading = { .database = ch_bytes_of(op->database),
                                    .to = op->to,
                                    .hasty = op->hasty,
                                    .at_once = get->at_once,
                                    .alone = op->n_keys > 0,
                                    .timestamp = op->timestamp,
                                    .keys = op->keys,
                                    .key_count = op->n_keys };
    BASE_TRY(check_get(op));
    if (!op->timestamp && strong &&
        base_bytes_eq(ch_bytes_of(strong->op->database), reading.database))
        reading.timestamp = strong->timestamp;
    BASE_TRY(txn__read_begin(lead, &reading, deadline));
    get->timestamp = reading.timestamp;
    get->since = reading.since;
    return op->timestamp ? txn__history_check(lead, reading.database, op->timestamp, deadline)
                         : BASE_STATUS_OK;
}

static CH_WAITS void settle_all(struct txn__lead *lead, struct txn__get *gets, size_t count,
                                ch_time deadline)
{
    const struct txn__get *strong = NULL;
    for (struct txn__get *get = gets; get < gets + count; get++) {
        get->status = settle(lead, get, strong, deadline);
        if (!base_failed(get->status) && !get->op->timestamp)
            strong = get;
    }
}

/* Keeps the keys to ask the table for. Gets that have had their bytes ask for none. */
static size_t wanted(struct missing *missing, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct txn__get *get = missing[i].get;
        if (!get->too_large && (!get->read || get->bytes < budget_of(get)))
            missing[kept++] = missing[i];
    }
    return kept;
}

/* Reads a get's keys in a trip of their own, because a shared trip brought none of them. */
static CH_WAITS void try_alone(struct txn__lead *lead, struct txn__get *get,
                               struct missing *missing, size_t count, ch_time deadline,
                               struct base_arena *arena)
{
    struct missing *own = BASE_NEW_ARRAY(arena, struct missing, count);
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (missing[i].get == get)
            own[n++] = missing[i];
    if (n)
        run_trips(lead, own, n, budget_of(get), deadline, arena);
}

/* The arguments of try_alone, for a fiber. */
struct alone {
    struct txn__lead *lead;
    struct txn__get *get;
    struct missing *missing;
    size_t count;
    ch_time deadline;
    struct base_arena *arena;
};

static void run_alone(void *arg)
{
    CH_FIBER_ENTRY();
    const struct alone *alone = arg;
    try_alone(alone->lead, alone->get, alone->missing, alone->count, alone->deadline, alone->arena);
}

/* One large value must not make large reads of all gets that shared its trip. They try again side
 * by side, because their `small_bytes` are reserved. `all` lacks only the get. */
static CH_WAITS void try_crowded_out(struct txn__get *gets, size_t count, struct alone all)
{
    struct alone *each = nullptr;
    size_t n = 0;
    for (size_t i = 0; i < count; i++) {
        if (!gets[i].crowded_out)
            continue;
        BASE_GROW(all.arena, each, n);
        each[n] = all;
        each[n++].get = &gets[i];
    }
    if (n)
        ch_gather_each("txn reads", run_alone, each, n, sizeof(*each));
}

/* Invariant 4, for a get that has been read. */
static bool is_too_large(const struct txn__get *get)
{
    if (!get->small_bytes)
        return false;
    bool cut_short = get->read < get->op->n_keys && get->small_bytes < asked_bytes(get);
    return get->too_large || cut_short || get->bytes > get->small_bytes;
}

/* A small task answers less at once, unless a get must have all its values in this message. */
static size_t message_budget(const struct txn__lead *lead, const struct txn__get *gets,
                             size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!gets[i].op->bytes_max)
            return TXN__GET_BYTES_MAX;
    return txn__get_bytes_max(lead->env);
}

void txn__read_get(struct txn__lead *lead, struct txn__get *gets, size_t count, ch_time deadline,
                   struct base_arena *arena)
{
    size_t most = message_budget(lead, gets, count);
    size_t keys = 0, missing_count = 0, left = most, bytes = 0;
    for (size_t i = 0; i < count; i++)
        keys += gets[i].op->n_keys;
    settle_all(lead, gets, count, deadline);
    struct missing *missing = BASE_NEW_ARRAY(arena, struct missing, keys);
    for (size_t i = 0; i < count && !lead->closed; i++)
        if (!base_failed(gets[i].status))
            get_from_memory(lead, &gets[i], arena, missing, &missing_count, &left);
    missing_count = wanted(missing, missing_count);
    if (missing_count)
        run_trips(lead, missing, missing_count, left, deadline, arena);
    try_crowded_out(gets, count,
                    (struct alone){ .lead = lead,
                                    .missing = missing,
                                    .count = missing_count,
                                    .deadline = deadline,
                                    .arena = arena });
    for (size_t i = 0; i < count; i++)
        bytes += gets[i].bytes;
    for (size_t i = 0; i < count && missing_count && bytes < most; i++)
        if (!base_failed(gets[i].status) && !gets[i].too_large && !gets[i].read &&
            gets[i].op->n_keys) {
            try_alone(lead, &gets[i], missing, missing_count, deadline, arena);
            bytes += gets[i].bytes;
        }
    for (size_t i = 0; i < count; i++) {
        if (base_failed(gets[i].status))
            continue;
        if (lead->closed)
            gets[i].status = txn__lead_gone(lead);
        else if (is_too_large(&gets[i]))
            gets[i].too_large = true;
        else if (gets[i].read != gets[i].op->n_keys && (!gets[i].read || !gets[i].op->bytes_max))
            gets[i].status = base_status_retry_in(
                base_status_make(BASE_RESOURCE_EXHAUSTED,
                                 "the values have more than %zu bytes: ask for fewer", most),
                count > 1 && gets[i].op->bytes_max ? CROWDED_RETRY_MS : 0);
    }
}
