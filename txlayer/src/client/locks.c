/* locks.c: the locks of txlayer.h. The first shard of a database has them, so that it sees every
 * deadlock. Lockers that only write cannot deadlock when they go from shard to shard in the order
 * of the map, so they lock at the owners of their keys. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/context.h"
#include "client_int.h"

typedef Strata__Txlayer__V1__LockRequest request_t;

/* A caller that hears nothing for 3 s suspects the leader. */
enum { QUEUED_MS = 2500 };

/* A copy of the map by which the locker's locks are placed. NULL: the first shard has all. */
static const txn__map *map_of(const struct txn_client *client, const char *database,
                              const struct txn_locker *locker, struct base_arena *arena)
{
    const txn__map *map = txn__maps_find(client, database);
    return map && locker->writers_only ? txn__map_copy(arena, map) : NULL;
}

/* The request for the keys at a place of the map, and for all ranges. */
static request_t *request_of(const char *database, const struct txn_lock *lock, const txn__map *map,
                             size_t place, struct base_arena *arena)
{
    struct base_buf keys = { 0 };
    request_t *request = TXN__MESSAGE(arena, LockRequest, lock_request);
    request->database = ch_data_str(database);
    request->to = txn__target_at(arena, map, place);
    request->locker = ch_data_of(base_bytes(lock->locker->id, sizeof(lock->locker->id)));
    request->since = lock->locker->since;
    request->write = lock->write;
    for (size_t i = 0; i < lock->key_count; i++)
        if (txn__place_of(map, lock->keys[i].group) == place)
            base_buf_put_lenbytes(&keys, lock->keys[i].key);
    request->keys = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&keys)));
    base_buf_free(&keys);
    request->ranges = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Range *, lock->range_count);
    for (size_t i = 0; i < lock->range_count; i++)
        request->ranges[request->n_ranges++] = txn__range_of(&lock->ranges[i], arena);
    return request;
}

/* Sends *timestamp, and raises it to the reply's. A caller leaves the queue well before its
 * deadline. Otherwise an overloaded key would go only to callers that have no time to commit. */
static CH_WAITS struct base_status ask(struct txn_client *client, const char *database,
                                       request_t *request, ch_time deadline,
                                       struct base_arena *arena, uint64_t *timestamp)
{
    struct txn__tries tries;
    txn__tries_init(&tries, client, database, request->to, TXN__WAY_WRITE, deadline);
    tries.patience_ms *= 3; /* the leader answers before that, even in a long queue */
    request->timestamp = *timestamp;
    ch_time now = ch_now(client->env), until = now + (ch_context_deadline(deadline) - now) / 4 * 3;
    const Strata__Txlayer__V1__LockReply *reply;
    do {
        request->patience_ms = (uint32_t)MIN(MAX(until - now, 0) / CH_MS + 1, QUEUED_MS);
        reply = txn__tries_call(&tries, TXN__METHOD(LOCK), request, arena);
        now = ch_now(client->env);
    } while (reply && reply->queued && now < until);
    if (reply && reply->queued)
        tries.status = base_status_retry_in(
            base_status_make(BASE_ABORTED, "the queue is too long for the deadline"),
            TXN_LOCK_RETRY_MS);
    if (reply && reply->timestamp > *timestamp)
        *timestamp = reply->timestamp;
    return txn__tries_result(&tries, "lock");
}

struct base_status txn__stored_lock(struct txn_client *client, const char *database,
                                    const struct txn_lock *lock, ch_time deadline,
                                    uint64_t *timestamp)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    const txn__map *map = map_of(client, database, lock->locker, &arena);
    for (size_t place = 0; place < (map ? map->n_owners : 1) && !base_failed(status); place++) {
        request_t *request = request_of(database, lock, map, place, &arena);
        request->advances = lock->advances && !map;
        if (!map || request->keys.len || request->n_ranges)
            status = ask(client, database, request, deadline, &arena, timestamp);
    }
    base_arena_free(&arena);
    return status;
}

struct base_status txn__stored_refresh(struct txn_client *client, const char *database,
                                       const struct txn_lock *reads, uint64_t from, uint64_t to,
                                       ch_time deadline)
{
    struct base_arena arena = { 0 };
    request_t *request = request_of(database, reads, NULL, 0, &arena);
    request->refresh_to = to;
    struct base_status status = ask(client, database, request, deadline, &arena, &from);
    base_arena_free(&arena);
    return status;
}

/* ---- unlocking ---- */

static CH_WAITS struct base_status unlock(struct txn_client *client, const char *database,
                                          const struct txn_locker *locker, ch_time deadline)
{
    struct base_arena arena = { 0 };
    const txn__map *map = map_of(client, database, locker, &arena);
    size_t count = map ? map->n_owners : 1;
    struct txn__question *questions = BASE_NEW_ARRAY(&arena, struct txn__question, count);
    for (size_t place = 0; place < count; place++) {
        Strata__Txlayer__V1__UnlockRequest *request =
            TXN__MESSAGE(&arena, UnlockRequest, unlock_request);
        request->database = ch_data_str(database);
        request->locker = ch_data_of(base_bytes(locker->id, sizeof(locker->id)));
        request->to = txn__target_at(&arena, map, place);
        questions[place].shard = map ? request->to->shard : TXN__ANY_SHARD;
        questions[place].request = request;
    }
    struct txn__asking asking = { .client = client,
                                  .database = database,
                                  .method = TXN__METHOD(UNLOCK),
                                  .deadline = deadline,
                                  .arena = &arena };
    struct base_status status = txn__ask(&asking, questions, count);
    base_arena_free(&arena);
    return base_status_inner(base_status_wrap(status, "unlock in database %s", database));
}

struct unlocking {
    struct txn_client *client;
    struct txn_locker locker;
    char database[];
};

static void run_unlocking(void *arg)
{
    CH_FIBER_ENTRY();
    struct unlocking *late = arg;
    base_status_drop(unlock(late->client, late->database, &late->locker,
                            ch_in(late->client->env, TXN__TRY_MS * CH_MS)));
    free(late);
}

/* In a long queue many callers give up just after their turn has come. Each of them would otherwise
 * stop the queue for seconds. */
struct base_status txn_unlock(struct txn_client *client, const char *database,
                              const struct txn_locker *locker, ch_time deadline)
{
    struct base_status status = unlock(client, database, locker, deadline);
    if (status.code != BASE_CANCELLED && status.code != BASE_DEADLINE_EXCEEDED)
        return status;
    base_status_free(&status);
    size_t size = strlen(database) + 1;
    struct unlocking *late = base_malloc(sizeof(*late) + size);
    *late = (struct unlocking){ client, *locker };
    memcpy(late->database, database, size);
    status = ch_gate_spawn(&client->telling, "txn unlock", run_unlocking, late);
    if (base_failed(status))
        free(late);
    return status;
}
