/* hot_keys.h: the keys whose readers take update locks (locks.h). A range counts by its start.
 *
 * Update locks pay where most readers go on to write. Elsewhere they only keep readers from running
 * side by side. So a key stops being hot when nobody has competed for it for ten seconds, and also
 * as soon as fewer than about a fifth of its readers write it. Pure. */
#ifndef TXLAYER_HOT_KEYS_H
#define TXLAYER_HOT_KEYS_H

#include "base/bytes.h"

enum { TXN__HOT_MS = 10000, TXN__HOT_KEYS_MAX = 16384 };

struct txn__hot_keys {
    struct txn__hot_key *all; /* in the order in which they expire */
};
void txn__hot_keys_free(struct txn__hot_keys *keys);

/* Transactions compete for the key: it becomes hot, or stays so for longer. */
void txn__hot_keys_mark(struct txn__hot_keys *keys, struct base_bytes key, int64_t now_ms);
bool txn__hot_keys_has(struct txn__hot_keys *keys, struct base_bytes key, int64_t now_ms);
/* The holder of the key's update lock is done. */
void txn__hot_keys_learn(struct txn__hot_keys *keys, struct base_bytes key, bool written);

#endif
