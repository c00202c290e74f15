/* keys.h: places and bounded lists of keys, in the order of a scan. A *place* lies between two
 * keys, and is named by the greater one. Pure: no waits. */
#ifndef TXLAYER_KEYS_H
#define TXLAYER_KEYS_H

#include "base/bytes.h"

/* So many written keys enter memory together, so that their cache misses overlap. */
enum { TXN__KEYS_TOGETHER = 32 };

/* The place just before a key, or just past it, in the scan's direction. It is the key itself or
 * the next possible key, in `arena`. */
struct base_bytes txn__place(struct base_arena *arena, struct base_bytes key, bool descending,
                             bool past);

/* Whether a scan comes to one place before another. */
static inline bool txn__comes_before(struct base_bytes a, struct base_bytes b, bool descending)
{
    return (descending ? base_bytes_cmp(b, a) : base_bytes_cmp(a, b)) < 0;
}

/* Whether a scan comes to a key before a place. */
static inline bool txn__key_before(struct base_bytes key, struct base_bytes place, bool descending)
{
    return (base_bytes_cmp(key, place) >= 0) == descending;
}

struct txn__keys {
    struct base_bytes *at;
    size_t count, max, bytes;
};
/* Appends a key, which it borrows. False: the list has `max` keys, or a mebibyte of them. */
bool txn__keys_add(struct txn__keys *keys, struct base_bytes key, struct base_arena *arena);
bool txn__keys_have(const struct txn__keys *keys, struct base_bytes key, bool descending);
/* Adds `others`, which may have any order, and keeps the distinct keys before the place `to`.
 * Returns that place, or the one before the first key that did not fit. */
struct base_bytes txn__keys_join(struct txn__keys *keys, const struct txn__keys *others,
                                 bool descending, struct base_bytes to, struct base_arena *arena);

#endif
