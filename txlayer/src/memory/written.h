/* written.h: a map from every possible key to the timestamp of its last write, or to a greater one.
 *
 * It is a B+ tree of written keys. Each has its own timestamp, and one for all keys between it and
 * the next. The second is 0 until a whole range is written, or the tree is *thinned*, which removes
 * keys and leaves their timestamps to the range around them. Inner nodes carry the greatest
 * timestamp below each child, so a search over a range of any size takes O(log n). Pure: no clock,
 * no waits. */
#ifndef TXLAYER_WRITTEN_H
#define TXLAYER_WRITTEN_H

#include "keys.h"

/* All zeros is an empty map. */
struct txn__written {
    struct txn__node *root;
    size_t nodes, bytes;
    uint64_t newest;      /* of all writes */
    uint64_t forgotten;   /* the newest timestamp that was replaced by 0 */
    struct base_buf hand; /* the key at which thinning goes on */
    struct base_arena scratch;
};

/* Forgets all writes, and frees all memory. */
void txn__written_clear(struct txn__written *written);
/* Records a write of up to TXN__KEYS_TOGETHER keys, each of less than 64 KiB. They may have any
 * order, but ascending ones cost less. A key's timestamp never falls. */
void txn__written_put(struct txn__written *written, const struct base_bytes *keys, size_t count,
                      uint64_t timestamp);
/* Records a write of all keys from `first` to `last`, inclusive. */
void txn__written_put_range(struct txn__written *written, struct base_bytes first,
                            struct base_bytes last, uint64_t timestamp);
/* Thins the next leaf. It forgets writes up to `expired`. Of the keys that were last written up to
 * `old`, it removes those whose neighbours are most alike. True: that leaf was the last, so the
 * next call begins another round. */
bool txn__written_thin(struct txn__written *written, uint64_t expired, uint64_t old);
/* Whether so few keys are left that thinning keeps even the old ones. */
bool txn__written_is_minimal(const struct txn__written *written);

/* The last write of a key, or in [start, end) (empty end: no end). 0: none. */
uint64_t txn__written_key(const struct txn__written *written, struct base_bytes key);
uint64_t txn__written_range(const struct txn__written *written, struct base_bytes start,
                            struct base_bytes end);
/* See txn__conflict_unchanged. `start` must be below `end`. */
struct base_bytes txn__written_unchanged(const struct txn__written *written,
                                         struct base_bytes start, struct base_bytes end,
                                         bool descending, uint64_t timestamp,
                                         struct txn__keys *except, struct base_arena *arena);

#endif
