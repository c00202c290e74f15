/* locks.c: see locks.h. */
#include "locks.h"

#include "chassis/log.h"

enum { CHANGE_TRIES = 10 }; /* which take a second together */

struct base_status qry_is_pessimistic(struct qry_request *request, bool *pessimistic)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_get(request, &definitions));
    *pessimistic = definitions->settings->pessimistic;
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

/* A transaction has the locker of its parent, whose locks would otherwise block its commit. */
struct txn_locker qry_locker_of(const uint8_t id[16], uint64_t since)
{
    struct txn_locker locker = { .since = since };
    memcpy(locker.id, id, QRY_FAMILY_LEN);
    return locker;
}

struct base_status qry_lock_reads(struct qry_request *request, const struct qry_hold *hold,
                                  struct txn_lock lock, uint64_t *timestamp)
{
    struct txn_locker locker = qry_locker_of(hold->id, hold->since);
    lock.locker = &locker;
    lock.advances = true;
    return txn_lock(request->server->txn, request->database, &lock, request->deadline, timestamp);
}

enum checked { READS = 1, VERSION = 2 };

/* Whether those rows are as at the transaction's timestamp. Writes in flight count. */
static CH_WAITS struct base_status check(struct qry_request *request, const struct qry_hold *hold,
                                         unsigned checked, uint64_t timestamp)
{
    static const struct qry_reads none;
    const struct qry_reads *reads = checked & READS ? qry_transaction_reads(hold) : &none;
    struct txn_locker locker = qry_locker_of(hold->id, hold->since);
    struct txn_key *keys = BASE_NEW_ARRAY(request->arena, struct txn_key, reads->key_count + 1);
    for (size_t i = 0; i < reads->key_count; i++)
        keys[i] = reads->keys[i];
    keys[reads->key_count] = qry_version_key();
    struct txn_lock all = { .locker = &locker,
                            .keys = keys,
                            .key_count = reads->key_count + (checked & VERSION ? 1 : 0),
                            .ranges = reads->ranges,
                            .range_count = reads->range_count };
    return txn_refresh(request->server->txn, request->database, &all, hold->timestamp, timestamp,
                       request->deadline);
}

/* The version row is asked about first, so that a conflict on other rows is not counted again.
 * Asking at every conflict would take a sixth off the commits of a hot key. */
static CH_WAITS bool only_version_changed(struct qry_request *request, const struct qry_hold *hold,
                                          uint64_t timestamp)
{
    return qry_catalog_may_have_changed(request, hold->timestamp) &&
           base_status_drop(check(request, hold, VERSION, hold->timestamp)) == BASE_ABORTED &&
           base_status_drop(check(request, hold, READS, timestamp)) == BASE_OK;
}

/* The version row counts as read: the range of an index that was dropped changes no more. But an
 * index that was added or has become ready changes nothing that the transaction has read. */
static CH_WAITS struct base_status check_reads(struct qry_request *request,
                                               const struct qry_hold *hold, uint64_t timestamp)
{
    const struct qry_reads *reads = qry_transaction_reads(hold);
    if (reads->key_count + reads->range_count == 0)
        return BASE_STATUS_OK;
    struct base_status status = check(request, hold, READS | VERSION, timestamp);
    if (status.code == BASE_ABORTED && only_version_changed(request, hold, timestamp) &&
        qry_definitions_have_stayed(request, hold->timestamp, timestamp))
        base_status_free(&status);
    return status;
}

struct base_status qry_refresh(struct qry_request *request, struct qry_hold *hold, bool in_commit,
                               uint64_t timestamp)
{
    BASE_TRY(qry_transaction_unfix(hold, in_commit, request->deadline));
    bool later = timestamp > hold->timestamp;
    struct base_status status = later ? check_reads(request, hold, timestamp) : BASE_STATUS_OK;
    qry_transaction_fixed(hold, later && !base_failed(status) ? timestamp : hold->timestamp);
    return status;
}

/* A change that is in flight aborts commits before a read sees it. So this may have to wait. */
bool qry_refresh_past_index(struct qry_request *request, struct qry_hold *hold)
{
    struct ch_env *env = request->server->env;
    if (hold->may_have_committed || !only_version_changed(request, hold, hold->timestamp))
        return false;
    for (unsigned tries = 0; tries < CHANGE_TRIES; tries++) {
        struct qry_definitions *now;
        if (base_status_drop(qry_catalog_reload(request, &now)) != BASE_OK)
            return false;
        uint64_t timestamp = now->version > hold->timestamp ? now->read_at : 0;
        qry_definitions_drop(now);
        if (timestamp)
            return base_status_drop(qry_refresh(request, hold, true, timestamp)) == BASE_OK;
        if (ch_sleep_until(env, ch_in(env, CH_MS << tries)) == CH_CANCELLED)
            return false;
    }
    return false;
}

static struct txn_range range_around(const struct txn_key *keys, size_t count,
                                     struct base_arena *arena)
{
    struct base_bytes first = keys[0].key, last = first;
    for (size_t i = 1; i < count; i++) {
        first = base_bytes_cmp(keys[i].key, first) < 0 ? keys[i].key : first;
        last = base_bytes_cmp(keys[i].key, last) > 0 ? keys[i].key : last;
    }
    uint8_t *end = base_arena_calloc(arena, 1, last.len + 1);
    memcpy(end, last.data, last.len);
    return (struct txn_range){ .start = first, .end = base_bytes(end, last.len + 1) };
}

struct base_status qry_lock_writes(struct qry_request *request, const struct txn_locker *locker,
                                   const struct txn_key *keys, size_t count, uint64_t *timestamp)
{
    struct txn_lock lock = { .locker = locker, .write = true, .advances = true };
    struct txn_range range;
    if (count <= TXN_LOCK_KEYS_MAX) {
        lock.keys = keys;
        lock.key_count = count;
    } else {
        range = range_around(keys, count, request->arena);
        lock.ranges = &range;
        lock.range_count = 1;
    }
    return txn_lock(request->server->txn, request->database, &lock, request->deadline, timestamp);
}

/* Without an answer the locks stay until they expire. */
void qry_unlock(struct qry_request *request, const struct qry_hold *hold)
{
    struct txn_locker locker = qry_locker_of(hold->id, hold->since);
    bool locks = false;
    struct base_status status =
        hold->read_only ? BASE_STATUS_OK : qry_is_pessimistic(request, &locks);
    if (locks)
        status = txn_unlock(request->server->txn, request->database, &locker, request->deadline);
    if (base_failed(status))
        ch_info(request->server->env, "a transaction's locks in %s stay for a while: %s",
                request->database, base_status_text(&status));
    base_status_free(&status);
}
