/* locks.c: the locks of txlayer.h. The first shard of a database has all its locks. */
#include "base/codec.h"
#include "client_int.h"

struct base_status txn__stored_lock(struct txn_client *client, const char *database,
                                    const struct txn_lock *lock, ch_time deadline,
                                    uint64_t *timestamp)
{
    struct txn__tries tries;
    struct base_arena arena = { 0 };
    struct base_buf keys = { 0 };
    Strata__Txlayer__V1__LockRequest request = STRATA__TXLAYER__V1__LOCK_REQUEST__INIT;
    request.database = ch_data_str(database);
    request.locker = ch_data_of(base_bytes(lock->locker->id, sizeof(lock->locker->id)));
    request.since = lock->locker->since;
    request.write = lock->write;
    for (size_t i = 0; i < lock->key_count; i++)
        base_buf_put_lenbytes(&keys, lock->keys[i].key);
    request.keys = ch_data_of(base_buf_bytes(&keys));
    request.ranges = BASE_NEW_ARRAY(&arena, Strata__Txlayer__V1__Range *, lock->range_count);
    for (size_t i = 0; i < lock->range_count; i++)
        request.ranges[i] = txn__range_of(&lock->ranges[i], &arena);
    request.n_ranges = lock->range_count;
    request.timestamp = lock->write ? 0 : *timestamp;
    txn__tries_init(&tries, client, database, NULL, TXN__WAY_WRITE, deadline);
    tries.patience_ms *= 3; /* the leader itself waits a second and a half for other lockers */
    const Strata__Txlayer__V1__LockReply *reply =
        txn__tries_call(&tries, TXN__METHOD(LOCK), &request, &arena);
    if (!base_failed(tries.status) && !lock->write)
        *timestamp = reply->timestamp;
    base_buf_free(&keys);
    base_arena_free(&arena);
    return txn__tries_result(&tries, "lock");
}

struct base_status txn_unlock(struct txn_client *client, const char *database,
                              const struct txn_locker *locker, ch_time deadline)
{
    struct txn__tries tries;
    struct base_arena arena = { 0 };
    Strata__Txlayer__V1__UnlockRequest request = STRATA__TXLAYER__V1__UNLOCK_REQUEST__INIT;
    request.database = ch_data_str(database);
    request.locker = ch_data_of(base_bytes(locker->id, sizeof(locker->id)));
    txn__tries_init(&tries, client, database, NULL, TXN__WAY_WRITE, deadline);
    txn__tries_call(&tries, TXN__METHOD(UNLOCK), &request, &arena);
    base_arena_free(&arena);
    return txn__tries_result(&tries, "unlock");
}
