/* reads.c: gets and scans of txlayer.h. In a spread database each key goes to its owner. */
#include "base/codec.h"
#include "chassis/background.h"
#include "chassis/reservation.h"
#include "client_int.h"
#include "page.h"

/* ---- gets ---- */

/* The keys of a get that go to one shard. */
struct share {
    struct txn__tries tries;
    Strata__Txlayer__V1__GetOp op;
    struct ch_combined call;
    struct txn_value **values; /* the caller's */
};

/* How many of the keys fit one message. */
static size_t fitting(const struct txn_key *keys, size_t count)
{
    size_t n = 0, bytes = 0;
    while (n < count && n < TXN__MESSAGE_KEYS_MAX && bytes < TXN__MESSAGE_KEY_BYTES_MAX) {
        bytes += keys[n].group.len + keys[n].key.len;
        n++;
    }
    return n;
}

static void add_key(struct share *share, const struct txn_key *key, struct txn_value *value)
{
    Strata__Txlayer__V1__Key *out = TXN__MESSAGE(share->call.arena, Key, key);
    out->key = ch_data_of(key->key);
    share->call.bytes += key->key.len + 8;
    share->values[share->op.n_keys] = value;
    share->op.keys[share->op.n_keys++] = out;
}

/* Common rows go with another key, or to any owner. Only a timestamp is cheapest at the first. */
static size_t place_for_common(struct txn_client *client, const txn__map *map,
                               const struct txn_key *keys, size_t count)
{
    if (!map || !count)
        return 0;
    for (size_t i = 0; i < count; i++)
        if (keys[i].group.len)
            return txn__place_of(map, keys[i].group);
    return txn__map_place(map, map->ranges[ch_random_below(client->env, map->n_ranges)]->shard);
}

/* Returns the number of shares: at least one. */
static size_t share_out(const struct txn__tries *whole, const struct txn_key *keys,
                        struct txn_value *values, size_t count, struct base_arena *arena,
                        struct share **out)
{
    const txn__map *map = txn__maps_find(whole->client, whole->goal.database);
    size_t owners = map ? map->n_owners : 1, used = 0,
           common = place_for_common(whole->client, map, keys, count);
    size_t *counts = BASE_NEW_ARRAY(arena, size_t, owners + count), *places = counts + owners;
    struct share *shares = *out =
        BASE_NEW_ARRAY(arena, struct share, owners <= count ? owners : count + 1);
    for (size_t i = 0; i < count; i++) {
        places[i] = keys[i].group.len ? txn__place_of(map, keys[i].group) : common;
        counts[places[i]]++;
    }
    for (size_t place = 0; place < owners; place++) {
        if (!counts[place] && place != common)
            continue;
        struct share *share = &shares[used++];
        strata__txlayer__v1__get_op__init(&share->op);
        share->op.database = ch_data_str(whole->goal.database);
        share->op.to = txn__target_at(arena, map, place);
        share->op.hasty = map != NULL;
        share->op.keys = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Key *, counts[place]);
        share->values = BASE_NEW_ARRAY(arena, struct txn_value *, counts[place]);
        share->call =
            (struct ch_combined){ .op = &share->op.base, .keys = counts[place], .arena = arena };
        txn__tries_init(&share->tries, whole->client, whole->goal.database, share->op.to,
                        TXN__WAY_READ, whole->deadline);
        share->tries.is_long = counts[place] >= TXN__BULK_KEYS_MIN;
        for (size_t i = 0; i < count; i++)
            if (places[i] == place)
                add_key(share, &keys[i], &values[i]);
    }
    return used;
}

static CH_WAITS const Strata__Txlayer__V1__GetResult *ask_for(struct share *share)
{
    return txn__tries_read(&share->tries, TXN__GETS, share->call, &share->op.small_bytes,
                           &share->op.large);
}

static void run_share(void *arg)
{
    CH_FIBER_ENTRY();
    struct share *share = arg;
    const Strata__Txlayer__V1__GetResult *result = ask_for(share);
    if (share->tries.status.code == BASE_ABORTED) {
        share->op.hasty = false;
        share->call.apart = true;
        result = ask_for(share);
    }
    if (!result)
        return;
    if (result->n_values != share->op.n_keys) {
        share->tries.status = base_status_make(BASE_INTERNAL, "%zu keys, %zu values",
                                               share->op.n_keys, result->n_values);
        return;
    }
    size_t bytes = 0;
    for (size_t i = 0; i < result->n_values; i++) {
        *share->values[i] = txn__value_of(result->values[i]);
        bytes += result->values[i]->value.len;
    }
    ch_reservation_add(bytes);
    share->op.timestamp = result->read_at;
}

/* The first failure becomes that of the whole. */
static CH_WAITS void run_shares(struct txn__tries *whole, struct share *shares, size_t count,
                                uint64_t timestamp, size_t bytes_max)
{
    for (size_t i = 0; i < count; i++) {
        shares[i].op.timestamp = timestamp;
        shares[i].op.bytes_max = bytes_max;
    }
    ch_gather_each("txn shards", run_share, shares, count, sizeof(*shares));
    for (size_t i = 0; i < count; i++) {
        whole->moved = whole->moved || shares[i].tries.moved;
        if (base_failed(whole->status))
            base_status_free(&shares[i].tries.status);
        else
            whole->status = shares[i].tries.status;
    }
}

struct base_status txn__stored_get(struct txn_client *client, const char *database,
                                   uint64_t timestamp, const struct txn_key *keys, size_t count,
                                   size_t bytes_max, ch_time deadline, struct base_arena *arena,
                                   struct txn_value *values, uint64_t *read_at)
{
    struct txn__tries whole;
    struct share *shares;
    size_t asked = fitting(keys, count);
    do {
        txn__tries_init(&whole, client, database, NULL, TXN__WAY_READ, deadline);
        size_t used = share_out(&whole, keys, values, asked, arena, &shares),
               each = bytes_max / used + (bytes_max % used > 0);
        size_t first = timestamp ? used : 1; /* the first share chooses a strong read's timestamp */
        run_shares(&whole, shares, first, timestamp, each);
        if (first < used && !base_failed(whole.status))
            run_shares(&whole, shares + first, used - first, shares[0].op.timestamp, each);
    } while (txn__tries_moved(&whole));
    for (size_t i = asked; i < count; i++)
        values[i] = (struct txn_value){ .unread = true };
    if (read_at && !base_failed(whole.status))
        *read_at = shares[0].op.timestamp;
    return txn__tries_result(&whole, "get");
}

/* The keys that txn_get has not read yet. */
struct rest {
    struct txn_key *keys;
    struct txn_value *values;
    size_t *places; /* in the caller's arrays */
    size_t count;
};

static struct rest rest_new(struct base_arena *arena, const struct txn_key *keys, size_t count)
{
    struct rest rest = { BASE_NEW_ARRAY(arena, struct txn_key, count),
                         BASE_NEW_ARRAY(arena, struct txn_value, count),
                         BASE_NEW_ARRAY(arena, size_t, count), count };
    for (size_t i = 0; i < count; i++) {
        rest.keys[i] = keys[i];
        rest.places[i] = i;
    }
    return rest;
}

/* Hands out the values that were read and keeps the other keys. Returns the bytes handed out. */
static size_t rest_shrink(struct rest *rest, struct txn_value *values)
{
    size_t kept = 0, bytes = 0;
    for (size_t i = 0; i < rest->count; i++) {
        if (!rest->values[i].unread) {
            values[rest->places[i]] = rest->values[i];
            bytes += rest->values[i].value.len;
            continue;
        }
        rest->keys[kept] = rest->keys[i];
        rest->places[kept++] = rest->places[i];
    }
    rest->count = kept;
    return bytes;
}

struct base_status txn_get(struct txn_client *client, const char *database, uint64_t timestamp,
                           const struct txn_key *keys, size_t count, ch_time deadline,
                           struct base_arena *arena, struct txn_value *values, uint64_t *read_at)
{
    uint64_t at = 0;
    struct base_status status = txn_get_some(client, database, timestamp, keys, count,
                                             TXN__GET_PAGE_BYTES, deadline, arena, values, &at);
    size_t unread = 0, bytes = 0;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        unread += values[i].unread;
        bytes += values[i].value.len;
    }
    struct rest rest = unread ? rest_new(arena, keys, count) : (struct rest){ 0 };
    if (unread) {
        memcpy(rest.values, values, count * sizeof(*values));
        rest_shrink(&rest, values);
    }
    while (rest.count > 0 && bytes <= TXN_GET_MAX && !base_failed(status)) {
        status = txn_get_some(client, database, at, rest.keys, rest.count, TXN__GET_PAGE_BYTES,
                              deadline, arena, rest.values, NULL);
        if (!base_failed(status))
            bytes += rest_shrink(&rest, values);
    }
    if (!base_failed(status) && bytes > TXN_GET_MAX)
        status = base_status_make(BASE_RESOURCE_EXHAUSTED,
                                  "get in database %s: the values of %zu keys have more than %d "
                                  "bytes: ask for fewer",
                                  database, count, TXN_GET_MAX);
    if (read_at)
        *read_at = at;
    return status;
}

/* Reads no keys, so that it shares messages with other reads. */
struct base_status txn_read_timestamp(struct txn_client *client, const char *database,
                                      ch_time deadline, uint64_t *timestamp)
{
    struct base_arena arena = { 0 };
    *timestamp = 0;
    struct base_status status =
        txn_get(client, database, 0, NULL, 0, deadline, &arena, NULL, timestamp);
    base_arena_free(&arena);
    return status;
}

struct base_status txn_history(struct txn_client *client, const char *database, ch_time deadline,
                               struct txn_history *history)
{
    struct txn__tries tries;
    struct base_arena arena = { 0 };
    Strata__Txlayer__V1__ReadTimestampRequest request =
        STRATA__TXLAYER__V1__READ_TIMESTAMP_REQUEST__INIT;
    request.database = ch_data_str(database);
    txn__tries_init(&tries, client, database, NULL, TXN__WAY_READ, deadline);
    const Strata__Txlayer__V1__ReadTimestampReply *reply =
        txn__tries_call(&tries, TXN__METHOD(READ_TIMESTAMP), &request, &arena);
    if (!base_failed(tries.status))
        *history = (struct txn_history){ reply->earliest, reply->retention_s, reply->extended };
    base_arena_free(&arena);
    return txn__tries_result(&tries, "ask for the history");
}

/* ---- scans ---- */

static Strata__Txlayer__V1__Mapping *mapping_of(const struct txn_mapping *mapping,
                                                struct base_arena *arena)
{
    Strata__Txlayer__V1__Mapping *out = TXN__MESSAGE(arena, Mapping, mapping);
    out->prefix = ch_data_of(mapping->prefix);
    out->skip = (uint32_t)mapping->skip;
    out->marker = ch_data_of(mapping->marker);
    out->trim = (uint32_t)mapping->trim;
    out->invert = mapping->invert;
    out->rows_max = (uint32_t)mapping->rows_max;
    out->bytes_max = mapping->bytes_max;
    return out;
}

/* Any owner with groups can scan. All pages go to the same one, which remembers deleted rows. Short
 * scans go to few owners, so that they share messages, and to the first shard above all, which
 * needs no call for a timestamp. */
static size_t scanner_of(const txn__map *map, const struct txn_scan *scan)
{
    enum { OWNERS_PER_SCANNER = 4 };
    struct base_bytes far = scan->descending ? scan->start : scan->end;
    if (!map || scan->group.len)
        return txn__place_of(map, scan->group);
    size_t scanners = scan->bulk ? map->n_owners : (map->n_owners - 1) / OWNERS_PER_SCANNER + 1;
    size_t place = base_hash(far.data, far.len, 0) % scanners;
    while (!txn__map_has_groups(map, map->owners[place]->shard))
        place = (place + 1) % map->n_owners;
    return place;
}

struct base_status txn__stored_scan(struct txn_client *client, const char *database,
                                    uint64_t timestamp, const struct txn_scan *scan,
                                    ch_time deadline, struct base_arena *arena,
                                    struct txn_page *page, struct txn_value *generation)
{
    struct txn__tries tries;
    Strata__Txlayer__V1__ScanReply *reply;
    Strata__Txlayer__V1__ScanRequest *request = TXN__MESSAGE(arena, ScanRequest, scan_request);
    request->database = ch_data_str(database);
    request->timestamp = timestamp;
    request->start = ch_data_of(scan->start);
    request->end = ch_data_of(scan->end);
    request->descending = scan->descending;
    request->keys_only = scan->keys_only || scan->count_only;
    request->count_only = scan->count_only;
    request->no_timestamps = scan->no_timestamps;
    request->bulk = scan->bulk;
    request->distinct_skip = (uint32_t)scan->distinct.skip;
    request->distinct_marker = ch_data_of(scan->distinct.marker);
    request->changed_since = scan->changed_since;
    request->packed = request->takes_run = true; /* Txservers of 1.5.0 look at these. */
    request->limit = scan->limit < UINT32_MAX ? (uint32_t)scan->limit : UINT32_MAX;
    size_t step = ch_background_rows(scan->limit ? scan->limit : SIZE_MAX);
    if (scan->bulk && !scan->count_only && step < UINT32_MAX)
        request->limit = (uint32_t)step;
    request->with_generation = generation != NULL;
    request->with_ended = scan->with_ended;
    request->common = ch_data_of(scan->common);
    request->mapping = scan->mapping ? mapping_of(scan->mapping, arena) : NULL;
    request->own = scan->group.len > 0;
    const struct ch_combined call = { .op = &request->base,
                                      .apart =
                                          scan->bulk || scan->count_only || scan->distinct.skip,
                                      .arena = arena };
    do {
        const txn__map *map = txn__maps_find(client, database);
        request->to = txn__target_at(arena, map, scanner_of(map, scan));
        txn__tries_init(&tries, client, database, request->to, TXN__WAY_READ, deadline);
        tries.is_long = call.apart;
        reply = txn__tries_read(&tries, TXN__SCANS, call, &request->small_bytes, &request->large);
    } while (txn__tries_moved(&tries));
    if (reply) {
        ch_reservation_add(reply->packed_rows.len + reply->run.len + reply->packed_mapped.len);
        tries.status = txn__page_of_scan(request, reply, arena, page);
    }
    if (reply && generation && !base_failed(tries.status)) {
        if (reply->generation)
            *generation = txn__value_of(reply->generation);
        else
            tries.status =
                base_status_make(BASE_INTERNAL, "the txserver's page lacks the generation");
    }
    return txn__tries_result(&tries, "scan");
}
