/* footprint.h: the keys and ranges of a commit in one database, sorted, to tell quickly whether two
 * commits are in each other's way. A wrong yes only makes one of them wait. Pure. */
#ifndef TXLAYER_FOOTPRINT_H
#define TXLAYER_FOOTPRINT_H

#include "memory/entry.h"
#include "wire.h"

enum { TXN__FOOTPRINT_KEYS_MAX = 50000, TXN__FOOTPRINT_WORDS = 16 };

struct txn__key_set {
    struct base_bytes *keys;
    size_t count;
    uint64_t
        bits[TXN__FOOTPRINT_WORDS]; /* one for each key's hash: most pairs of sets share none */
};
struct txn__footprint {
    bool everything; /* it changes the map, or has too many keys to sort in one turn */
    struct base_bytes id;
    struct txn__key_set reads, writes;
    const txn__commit_op *op; /* for its ranges */
};

/* `txn` is the operation's, decoded. Both are borrowed for the footprint's life. */
void txn__footprint_init(struct txn__footprint *print, const txn__commit_op *op,
                         const struct txn__logged *txn, struct base_arena *arena);
/* One of them writes what the other reads or writes, or they have the same id. */
bool txn__footprints_clash(const struct txn__footprint *a, const struct txn__footprint *b);
bool txn__footprint_writes_key(const struct txn__footprint *print, struct base_bytes key);
/* An empty end means no end. */
bool txn__footprint_writes_in(const struct txn__footprint *print, struct base_bytes start,
                              struct base_bytes end);

#endif
