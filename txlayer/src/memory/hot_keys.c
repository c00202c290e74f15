/* hot_keys.c: see hot_keys.h. Keys are kept as hashes: a collision only makes readers queue. */
#include "hot_keys.h"

#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "base/codec.h"

/* A holder that writes adds WRITE_CREDIT, and one that only reads takes 1. */
enum { WRITE_CREDIT = 4, CREDIT_MAX = 16 };

struct txn__hot_key {
    uint64_t hash;
    int64_t until_ms;
    int credit;
    UT_hash_handle hh;
};

static uint64_t hash_of(struct base_bytes key)
{
    return base_hash(key.data, key.len, 0);
}

static struct txn__hot_key *find(const struct txn__hot_keys *keys, struct base_bytes key)
{
    struct txn__hot_key *hot;
    uint64_t hash = hash_of(key);
    HASH_FIND(hh, keys->all, &hash, sizeof(hash), hot);
    return hot;
}

static void forget(struct txn__hot_keys *keys, struct txn__hot_key *hot)
{
    HASH_DEL(keys->all, hot);
    free(hot);
}

void txn__hot_keys_free(struct txn__hot_keys *keys)
{
    while (keys->all)
        forget(keys, keys->all);
}

void txn__hot_keys_mark(struct txn__hot_keys *keys, struct base_bytes key, int64_t now_ms)
{
    struct txn__hot_key *hot = find(keys, key);
    if (hot) {
        HASH_DEL(keys->all, hot);
    } else {
        hot = base_malloc(sizeof(*hot));
        *hot = (struct txn__hot_key){ .hash = hash_of(key), .credit = WRITE_CREDIT };
    }
    hot->until_ms = now_ms + TXN__HOT_MS;
    HASH_ADD(hh, keys->all, hash, sizeof(hot->hash), hot);
    if (HASH_COUNT(keys->all) > TXN__HOT_KEYS_MAX)
        forget(keys, keys->all);
}

bool txn__hot_keys_has(struct txn__hot_keys *keys, struct base_bytes key, int64_t now_ms)
{
    while (keys->all && keys->all->until_ms <= now_ms)
        forget(keys, keys->all);
    return keys->all && find(keys, key);
}

void txn__hot_keys_learn(struct txn__hot_keys *keys, struct base_bytes key, bool written)
{
    struct txn__hot_key *hot = find(keys, key);
    if (!hot)
        return;
    hot->credit = written ? MIN(hot->credit + WRITE_CREDIT, CREDIT_MAX) : hot->credit - 1;
    if (hot->credit == 0)
        forget(keys, hot);
}
