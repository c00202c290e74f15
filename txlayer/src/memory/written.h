/* written.h: an ordered set of disjoint key ranges, most of them single keys, each with the
 * timestamp of its last write. It is a treap (Seidel and Aragon, 1996) whose nodes carry the
 * greatest timestamp below them, so a search over a range of any size takes O(log n). The conflict
 * index has two of these (conflict.h). Pure: no clock, no waits. */
#ifndef TXLAYER_WRITTEN_H
#define TXLAYER_WRITTEN_H

#include <bsd/sys/queue.h>

#include "base/bytes.h"

struct txn__span {
    TAILQ_ENTRY(txn__span) age;
    uint64_t timestamp, max;
    struct txn__span *parent, *left, *right; /* next to the key, which a search reads with them */
    uint32_t priority;
    uint16_t first_len, last_len; /* last_len 0: a single key */
    uint8_t bytes[];              /* the first key, the last one */
};
TAILQ_HEAD(txn__span_list, txn__span);

struct txn__written {
    struct txn__span *root;
    struct txn__span_list ages; /* in the order of their last writes */
    size_t count, bytes;
    uint64_t seed; /* random, so that no choice of keys makes the tree deep */
};

void txn__written_init(struct txn__written *written, uint64_t seed);
void txn__written_destroy(struct txn__written *written);

/* Records a write of a key of less than 64 KiB. The span that contains the key gets the timestamp,
 * unless its own is greater; else a span is added. */
void txn__written_put(struct txn__written *written, struct base_bytes key, uint64_t timestamp);
void txn__written_drop(struct txn__written *written, struct txn__span *span);
/* The last write of a key, or in [start, end) (empty end: no end). 0: none. */
uint64_t txn__written_key(const struct txn__written *written, struct base_bytes key);
uint64_t txn__written_range(const struct txn__written *written, struct base_bytes start,
                            struct base_bytes end);
/* The first span (descending: the last) that reaches into [start, end) and was written after a
 * timestamp. NULL: there is none. */
const struct txn__span *txn__written_after(const struct txn__written *written,
                                           struct base_bytes start, struct base_bytes end,
                                           bool descending, uint64_t timestamp);
/* Joins two neighbours, and all keys between them, into one range: of a few spans after `hand`, the
 * two with the most similar keys. Moves `hand` on. */
void txn__written_coarsen(struct txn__written *written, struct base_buf *hand);

struct base_bytes txn__span_first(const struct txn__span *span);
struct base_bytes txn__span_last(const struct txn__span *span);

#endif
