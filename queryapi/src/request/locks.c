/* locks.c: see locks.h. */
#include "locks.h"

#include "chassis/log.h"

struct base_status qry_is_pessimistic(struct qry_request *request, bool *pessimistic)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_get(request, &definitions));
    *pessimistic = definitions->settings->pessimistic;
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

struct txn_locker qry_locker_of(const uint8_t id[16], uint64_t since)
{
    struct txn_locker locker = { .since = since };
    memcpy(locker.id, id, sizeof(locker.id));
    return locker;
}

static CH_WAITS struct base_status lock(struct qry_request *request, const struct qry_hold *hold,
                                        struct txn_lock *lock, uint64_t *timestamp)
{
    struct txn_locker locker = qry_locker_of(hold->id, hold->since);
    lock->locker = &locker;
    struct base_status status =
        txn_lock(request->server->txn, request->database, lock, request->deadline, timestamp);
    return status.code == BASE_ABORTED ? base_status_wrap(status, QRY_CONTENTION) : status;
}

struct base_status qry_lock_keys(struct qry_request *request, const struct qry_hold *hold,
                                 const struct txn_key *keys, size_t count, uint64_t *timestamp)
{
    struct txn_lock all = { .keys = keys, .key_count = count };
    return lock(request, hold, &all, timestamp);
}

struct base_status qry_lock_range(struct qry_request *request, const struct qry_hold *hold,
                                  const struct txn_range *range, uint64_t timestamp)
{
    struct txn_lock all = { .ranges = range, .range_count = 1 };
    return lock(request, hold, &all, &timestamp);
}

/* Without an answer the locks stay until they have been silent for a minute. */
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
