/* lookup.c: Lookup, AllocateIds, ReserveIds. A lookup is one read of as many keys as fit a reply;
 * the others are deferred. Entities are sent as they are stored.
 *
 * A lookup that begins a transaction defers nothing. Node's client would ask for the deferred keys
 * in another new transaction, and commit only that one. */

#include "request/heat.h"
#include "request/reads.h"
#include "entity/mask.h"
#include "entity/stored.h"

enum { REPLY_BYTES = 3 << 20, QRY_BEGINNING_LOOKUP_BYTES_MAX = 32 << 20 };

static struct base_status check_keys(struct qry_request *request, qry_key **keys, size_t count,
                                     enum qry_completeness completeness, size_t limit)
{
    if (count > limit)
        return BAD("cannot take more than %zu keys in a single call", limit);
    for (size_t i = 0; i < count; i++)
        BASE_TRY(qry_check_key(&request->scope, keys[i], completeness, request->arena));
    return BASE_STATUS_OK;
}

/* Google makes these entities up when they are read. To answer "missing" would be wrong. */
static struct base_status check_is_stored(const qry_key *key)
{
    static const char *const computed[] = { "__namespace__", "__kind__", "__property__",
                                            "__entity_group__" };
    for (size_t i = 0; i < sizeof(computed) / sizeof(computed[0]); i++)
        if (base_bytes_eq_str(ch_bytes_of(key->path[key->n_path - 1]->kind), computed[i]))
            return BAD("The kind \"%s\" is reserved, and cannot be looked up.", computed[i]);
    return BASE_STATUS_OK;
}

static qry_result *missing_result(struct qry_request *request, qry_key *key, uint64_t read_at)
{
    qry_result *result = DS_NEW(request->arena, EntityResult, entity_result);
    result->entity = DS_NEW(request->arena, Entity, entity);
    result->entity->key = key;
    result->version = (int64_t)read_at;
    return result;
}

/* Returns found entities up to the batch's size. The others are deferred: the client asks for them
 * again. */
static CH_WAITS struct base_status sort_out(struct qry_request *request,
                                            const qry_lookup_request *in,
                                            const struct txn_value *values,
                                            const struct qry_read *read, qry_lookup_reply *out)
{
    size_t bytes = 0;
    out->found = BASE_NEW_ARRAY(request->arena, qry_result *, in->n_keys + 1);
    out->missing = BASE_NEW_ARRAY(request->arena, qry_result *, in->n_keys + 1);
    out->deferred = BASE_NEW_ARRAY(request->arena, qry_key *, in->n_keys + 1);
    for (size_t i = 0; i < in->n_keys; i++) {
        struct qry_stored stored;
        ch_yield_if_long();
        if (values[i].unread) {
            out->deferred[out->n_deferred++] = in->keys[i];
            continue;
        }
        struct base_status status = qry_stored_decode(&values[i], &stored);
        if (base_failed(status))
            return base_status_wrap(status, "entity %s", qry_key_show(request->arena, in->keys[i]));
        if (!stored.found) {
            out->missing[out->n_missing++] = missing_result(request, in->keys[i], read->timestamp);
            continue;
        }
        bytes += stored.entity.len + 64;
        if (bytes > REPLY_BYTES && out->n_found > 0 && read->begun.len == 0) {
            out->deferred[out->n_deferred++] = in->keys[i];
            continue;
        }
        BASE_TRY(qry_result_full(&stored, in->property_mask, request->arena,
                                 &out->found[out->n_found++]));
    }
    return BASE_STATUS_OK;
}

/* The keys as rows, each once, so that a key named twice is answered once. `table` is a small open
 * hash of indexes + 1. */
static void drop_repeated(struct qry_request *request, qry_lookup_request *in, struct txn_key *rows)
{
    size_t kept = 0, slots = 4;
    while (slots < in->n_keys * 2)
        slots *= 2;
    uint32_t *table = BASE_NEW_ARRAY(request->arena, uint32_t, slots);
    for (size_t i = 0; i < in->n_keys; i++) {
        struct txn_key row = qry_row_of(request->arena, in->keys[i]);
        size_t at = base_hash(row.key.data, row.key.len, 0) & (slots - 1);
        while (table[at] && !base_bytes_eq(rows[table[at] - 1].key, row.key))
            at = (at + 1) & (slots - 1);
        if (table[at])
            continue;
        qry_heat_count(request, in->keys[i], row, false);
        rows[kept] = row;
        in->keys[kept++] = in->keys[i];
        table[at] = (uint32_t)kept;
    }
    in->n_keys = kept;
}

/* Reads the values that qry_read_some has left unread. It has recorded and locked their keys. */
static CH_WAITS struct base_status read_rest(struct qry_request *request,
                                             const struct qry_read *read,
                                             const struct txn_key *rows, size_t count,
                                             struct txn_value *values)
{
    struct txn_key *unread = BASE_NEW_ARRAY(request->arena, struct txn_key, count + 1);
    struct txn_value *more = BASE_NEW_ARRAY(request->arena, struct txn_value, count + 1);
    for (;;) {
        size_t left = 0, bytes = 0;
        for (size_t i = 0; i < count; i++) {
            if (values[i].unread)
                unread[left++] = rows[i];
            else
                bytes += values[i].value.len;
        }
        if (bytes > QRY_BEGINNING_LOOKUP_BYTES_MAX)
            return BAD("A lookup that begins a transaction can return at most %d MiB. Begin the "
                       "transaction first, as by run() in Node.",
                       QRY_BEGINNING_LOOKUP_BYTES_MAX >> 20);
        if (left == 0)
            return BASE_STATUS_OK;
        BASE_TRY(qry_memory_count(request, bytes + REPLY_BYTES));
        BASE_TRY(txn_get_some(request->server->txn, request->database, read->timestamp, unread,
                              left, REPLY_BYTES, request->deadline, request->arena, more, NULL));
        for (size_t i = 0, k = 0; i < count; i++)
            if (values[i].unread)
                values[i] = more[k++];
    }
}

static CH_WAITS struct base_status look_up(struct qry_request *request, struct qry_read *read,
                                           qry_lookup_request *in, qry_lookup_reply *out)
{
    struct txn_key *rows = BASE_NEW_ARRAY(request->arena, struct txn_key, in->n_keys + 1);
    struct txn_value *values = BASE_NEW_ARRAY(request->arena, struct txn_value, in->n_keys + 1);
    uint64_t version;
    drop_repeated(request, in, rows);
    struct base_status status;
    do {
        status = in->n_keys
                     ? qry_read_some(request, read, rows, in->n_keys, REPLY_BYTES, values)
                     : qry_read_version(request, read, &version); /* for the snapshot's time */
        if (!base_failed(status) && read->begun.len > 0)
            status = read_rest(request, read, rows, in->n_keys, values);
    } while (!qry_read_finish(request, read, &status));
    qry_memory_release(request);
    if (!base_failed(status))
        status = sort_out(request, in, values, read, out);
    ch_usage_add(CH_READS, (int64_t)(out->n_found + out->n_missing));
    out->transaction = ch_data_of(read->begun);
    out->read_time = qry_time_of(request->arena, read->timestamp);
    return status;
}

struct base_status qry_lookup(struct qry_request *request, void *message, void **reply)
{
    qry_lookup_request *in = message;
    qry_lookup_reply *out = DS_NEW(request->arena, LookupResponse, lookup_response);
    struct qry_read read;
    BASE_TRY(check_keys(request, in->keys, in->n_keys, QRY_COMPLETE_ANY, QRY_LOOKUP_KEYS_MAX));
    for (size_t i = 0; i < in->n_keys; i++)
        BASE_TRY(check_is_stored(in->keys[i]));
    BASE_TRY(qry_mask_check(in->property_mask));
    BASE_TRY(qry_read_open(request, in->read_options, BASE_BYTES_EMPTY, &read));
    *reply = out;
    return look_up(request, &read, in, out);
}

/* ---- ids ---- */

struct base_status qry_allocate_ids(struct qry_request *request, void *message, void **reply)
{
    Google__Datastore__V1__AllocateIdsRequest *in = message;
    Google__Datastore__V1__AllocateIdsResponse *out =
        DS_NEW(request->arena, AllocateIdsResponse, allocate_ids_response);
    BASE_TRY(check_keys(request, in->keys, in->n_keys, QRY_INCOMPLETE_ONLY, QRY_ALLOCATE_KEYS_MAX));
    for (size_t i = 0; i < in->n_keys; i++) {
        qry_path_element *last = in->keys[i]->path[in->keys[i]->n_path - 1];
        last->id_type_case = ELEMENT(ID);
        BASE_TRY(qry_id_allocate(request, &last->id));
    }
    out->keys = in->keys;
    out->n_keys = in->n_keys;
    *reply = out;
    return BASE_STATUS_OK;
}

struct base_status qry_reserve_ids(struct qry_request *request, void *message, void **reply)
{
    Google__Datastore__V1__ReserveIdsRequest *in = message;
    *reply = DS_NEW(request->arena, ReserveIdsResponse, reserve_ids_response);
    return check_keys(request, in->keys, in->n_keys, QRY_COMPLETE, QRY_ALLOCATE_KEYS_MAX);
}
