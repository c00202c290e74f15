/* expired.c: see expired.h. */
#include "expired.h"

#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/metrics.h"
#include "entity/mask.h"
#include "entity/stored.h"
#include "index/entries.h"
#include "request/stall.h"

enum {
    /* The entities of one commit. A page's batches run side by side. The txlayer caches a read of
     * so few keys, which the commit repeats. */
    BATCH = 200,
    READ_BYTES = 256 << 10, /* of a batch at once */
    URGENT_ROWS = 240,      /* fewer than those of a bulk commit (the txlayer's bulk.h) */
    COMMITS = 4,            /* urgent ones of a batch at once */
    SPLIT = 8,              /* parts of a commit that has met a contended entity */
};

/* NULL: the key's kind has none. */
static const qry_time_to_live *policy_of(const qry_settings *settings, const qry_key *key)
{
    struct base_bytes kind = ch_bytes_of(key->path[key->n_path - 1]->kind);
    for (size_t i = 0; i < settings->n_times_to_live; i++)
        if (base_bytes_eq(ch_bytes_of(settings->times_to_live[i]->kind), kind))
            return settings->times_to_live[i];
    return NULL;
}

struct base_status qry_expiry_judge(struct qry_expiry *x, struct base_status status)
{
    if (!base_failed(status) || ch_cancelled() || qry_is_transient(&status))
        return status;
    if (base_failed(x->skipped))
        base_status_free(&status);
    else
        x->skipped = base_status_wrap(status, "some entities do not expire");
    return BASE_STATUS_OK;
}

/* ---- entities ---- */

/* A property's timestamp, or NULL. In the names of indexed properties a dot leads into an entity
 * value; here too, unless there is a property with this very name. *indexed: it certainly is. */
static const qry_value *timestamp_of(const qry_entity *entity, struct base_bytes property,
                                     struct base_arena *arena, bool *indexed)
{
    const qry_value *value = NULL;
    struct qry_path path;
    for (size_t i = 0; i < entity->n_properties && !value; i++)
        if (base_bytes_eq(ch_bytes_of(entity->properties[i]->key), property))
            value = entity->properties[i]->value;
    *indexed = value && !value->exclude_from_indexes;
    if (!value && base_status_drop(qry_path_parse(property, arena, &path)) == BASE_OK)
        value = qry_path_get(&path, entity);
    return value && value->value_type_case == VALUE(TIMESTAMP_VALUE) ? value : NULL;
}

bool qry_expires_unindexed(const qry_settings *settings, const qry_key *key,
                           const qry_entity *entity, struct base_arena *arena)
{
    const qry_time_to_live *policy = policy_of(settings, key);
    bool indexed;
    return policy && timestamp_of(entity, ch_bytes_of(policy->property), arena, &indexed) &&
           !indexed;
}

/* Decides whether an entity has expired, and notes how long it has waited or when it will expire.
 * Its age is taken from `read_at`, because the timestamps of commits may be ahead of the clock. */
static struct base_status examine(struct qry_expiry *x, const qry_key *key,
                                  const struct qry_stored *stored, uint64_t read_at, bool *expired)
{
    struct base_arena arena = { 0 };
    const qry_time_to_live *policy = policy_of(x->definitions->settings, key);
    int64_t now = ch_expiry_us(x->round->request.server->env);
    qry_entity *entity;
    bool indexed;
    *expired = false;
    if (!stored->found || !policy)
        return BASE_STATUS_OK;
    struct base_status status = qry_stored_entity(stored, &arena, &entity);
    const qry_value *value =
        base_failed(status) ? NULL
                            : timestamp_of(entity, ch_bytes_of(policy->property), &arena, &indexed);
    if (value) {
        int64_t expiry = qry_time_us(value->timestamp_value) + policy->offset_s * 1000000;
        int64_t waited = MIN(now - expiry, (int64_t)(read_at - stored->version));
        *expired = expiry <= now;
        if (waited > x->waited_us) {
            x->waited_us = waited;
            x->latest = policy;
        }
        if (!*expired && !indexed)
            x->next_us = MIN(x->next_us, expiry);
    }
    base_arena_free(&arena);
    return status;
}

/* ---- commits ---- */

static void keep_first(struct base_status *first, struct base_status status)
{
    if (base_failed(*first))
        base_status_free(&status);
    else
        *first = status;
}

/* How many deletions of entities like this one a commit should have. */
static size_t commit_size(const struct qry_expiry *x, const struct qry_stored *stored)
{
    struct base_arena arena = { 0 };
    struct qry_entries entries = { 0 };
    qry_entity *entity;
    if (!x->urgent)
        return BATCH;
    if (base_status_drop(qry_stored_entity(stored, &arena, &entity)) == BASE_OK)
        qry_entries_of_stored(entity, qry_foreign_form_of(x->definitions), x->definitions->indexes,
                              x->definitions->count, &arena, &entries);
    base_arena_free(&arena);
    return entries.count < URGENT_ROWS ? URGENT_ROWS / (entries.count + 1) : BATCH;
}

/* Commits the deletions, `size` at a time. It leaves out entities that are locked, or too large for
 * the memory that is free. */
static CH_WAITS struct base_status delete_available(const struct qry_request *request,
                                                    qry_mutation **deletions, size_t count,
                                                    size_t size, size_t *deleted)
{
    for (size_t i = 0; i < count; i += size) {
        size_t n = MIN(size, count - i);
        struct base_status status = qry_mutate(request, deletions + i, n, deleted);
        if (status.code == BASE_ABORTED ||
            (status.code == BASE_RESOURCE_EXHAUSTED && status.retry_ms)) {
            base_status_free(&status);
            if (n > 1)
                status = delete_available(request, deletions + i, n, n / SPLIT + 1, deleted);
        }
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

/* The deletions of a batch that no fiber has taken yet. */
struct deleting {
    const struct qry_request *request;
    qry_mutation **deletions;
    size_t count, size, deleted;
    struct base_status status; /* the first failure */
};

static void delete_rest(void *arg)
{
    CH_FIBER_ENTRY();
    struct deleting *d = arg;
    while (d->count > 0 && !base_failed(d->status)) {
        size_t n = MIN(d->size, d->count);
        d->count -= n;
        keep_first(&d->status,
                   delete_available(d->request, d->deletions + d->count, n, n, &d->deleted));
    }
}

/* Reads some entities, and deletes those that have expired. Moves the keys that were
 * not read to the front; *count is their number. */
static CH_WAITS struct base_status expire_some(struct qry_expiry *x, struct txn_key *wanted,
                                               size_t *count, struct base_arena *arena)
{
    struct qry_request request = x->round->request;
    request.deadline = ch_in(request.server->env, QRY_DEADLINE_S * CH_S);
    request.patient = true; /* or an overloaded cluster would take only the clients' commits */
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, *count + 1);
    struct txn_value *values = BASE_NEW_ARRAY(arena, struct txn_value, *count + 1);
    qry_mutation **mutations = BASE_NEW_ARRAY(arena, qry_mutation *, *count);
    size_t unread = 0, expired = 0, size = BATCH, largest = 0;
    uint64_t at;
    keys[*count] = qry_version_key();
    memcpy(keys, wanted, *count * sizeof(*keys));
    BASE_TRY(txn_get_some(request.server->txn, request.database, 0, keys, *count + 1, READ_BYTES,
                          request.deadline, arena, values, &at));
    /* Any key may be left unread. Without the version, entities could expire by a policy that is
     * gone. Without an entity, the batch would make no progress. */
    const size_t needed[] = { *count, 0 };
    for (size_t i = 0; i < 2; i++)
        if (values[needed[i]].unread)
            BASE_TRY(txn_get(request.server->txn, request.database, at, &keys[needed[i]], 1,
                             request.deadline, arena, &values[needed[i]], &at));
    x->stale |= qry_version_of(&values[*count]) != x->definitions->version;
    for (size_t i = 0; i < *count && !x->stale; i++) {
        struct qry_stored stored;
        qry_mutation *deletion;
        bool is = false;
        if (values[i].unread) {
            wanted[unread++] = keys[i];
            continue;
        }
        x->entity_bytes = (x->entity_bytes * 63 + values[i].value.len) / 64;
        BASE_TRY(qry_deletion(keys[i].key, arena, &deletion));
        struct base_status status = qry_stored_decode(&values[i], &stored);
        if (!base_failed(status))
            status = examine(x, deletion->delete_, &stored, at, &is);
        if (base_failed(status))
            BASE_TRY(qry_expiry_judge(
                x, base_status_wrap(status, "entity %s", qry_key_show(arena, deletion->delete_))));
        deletion->conflict_detection_strategy_case =
            GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_DETECTION_STRATEGY_BASE_VERSION;
        deletion->base_version = (int64_t)stored.version;
        if (is && stored.entity.len > largest) {
            largest = stored.entity.len;
            size = commit_size(x, &stored);
        }
        if (is)
            mutations[expired++] = deletion;
        ch_yield_if_long();
    }
    *count = unread;
    struct deleting d = { &request, mutations, expired, size };
    ch_gather_many("deletions", MIN((expired + size - 1) / size, COMMITS), delete_rest, &d);
    ch_count(request.server->expired, d.deleted);
    x->deleted += d.deleted;
    if (d.deleted < expired)
        x->next_us = 0;
    return d.status;
}

struct batch {
    struct qry_expiry *x;
    struct txn_key *keys;
    size_t count; /* that are still to be read */
    struct base_status status;
};

/* Large entities take several commits. They end with the round's time, provided that a repeat of
 * the page has less to do. */
static void expire_batch(void *arg)
{
    CH_FIBER_ENTRY();
    struct batch *batch = arg;
    struct qry_expiry *x = batch->x;
    do {
        struct base_arena arena = { 0 };
        batch->status = expire_some(x, batch->keys, &batch->count, &arena);
        base_arena_free(&arena);
    } while (!base_failed(batch->status) && batch->count > 0 && !x->stale &&
             (x->deleted == 0 || ch_now(x->round->request.server->env) < x->round->until));
}

struct base_status qry_expire_keys(struct qry_expiry *x, struct txn_key *keys, size_t count,
                                   size_t *read)
{
    size_t n = (count + BATCH - 1) / BATCH;
    struct batch *batches = BASE_NEW_ARRAY(&x->round->page, struct batch, n + 1);
    struct base_status status = BASE_STATUS_OK;
    x->deleted = 0;
    x->waited_us = 0;
    for (size_t i = 0; i < n; i++)
        batches[i] = (struct batch){ x, keys + i * BATCH, MIN(BATCH, count - i * BATCH) };
    ch_gather_each("expiry", expire_batch, batches, n, sizeof(*batches));
    *read = count;
    for (size_t i = 0; i < n; i++) {
        *read -= batches[i].count;
        keep_first(&status, batches[i].status);
    }
    return status;
}
