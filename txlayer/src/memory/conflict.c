/* conflict.c: see conflict.h. */
#include "conflict.h"

#include <stdlib.h>

#include "merge.h"
#include "written.h"

enum { RANGES_SHARE = 4 }; /* ranges may have 1/4 of the bytes */

struct txn__conflict {
    struct txn__written keys, ranges;
    struct base_buf hand; /* the key where joining ranges goes on */
    size_t keys_max, ranges_max;
    uint64_t floor;
};

struct txn__conflict *txn__conflict_new(size_t bytes_max, uint64_t floor, uint64_t seed)
{
    struct txn__conflict *conflict = base_calloc(1, sizeof(*conflict));
    txn__written_init(&conflict->keys, seed);
    txn__written_init(&conflict->ranges, seed);
    conflict->ranges_max = bytes_max / RANGES_SHARE;
    conflict->keys_max = bytes_max - conflict->ranges_max;
    conflict->floor = floor;
    return conflict;
}

void txn__conflict_free(struct txn__conflict *conflict)
{
    if (!conflict)
        return;
    txn__written_destroy(&conflict->keys);
    txn__written_destroy(&conflict->ranges);
    base_buf_free(&conflict->hand);
    free(conflict);
}

/* Moves the key written longest ago to the ranges. */
static void hand_over(struct txn__conflict *conflict)
{
    struct txn__span *oldest = TAILQ_FIRST(&conflict->keys.ages);
    txn__written_put(&conflict->ranges, txn__span_first(oldest), oldest->timestamp);
    txn__written_drop(&conflict->keys, oldest);
    while (conflict->ranges.bytes > conflict->ranges_max && conflict->ranges.count > 1)
        txn__written_coarsen(&conflict->ranges, &conflict->hand);
}

void txn__conflict_add(struct txn__conflict *conflict, struct base_bytes key, uint64_t timestamp)
{
    txn__written_put(&conflict->keys, key, timestamp);
    while (conflict->keys.bytes > conflict->keys_max && conflict->keys.count > 1)
        hand_over(conflict);
}

uint64_t txn__conflict_key(const struct txn__conflict *conflict, struct base_bytes key)
{
    uint64_t exact = txn__written_key(&conflict->keys, key);
    return exact ? exact : txn__written_key(&conflict->ranges, key);
}

uint64_t txn__conflict_range(const struct txn__conflict *conflict, struct base_bytes start,
                             struct base_bytes end)
{
    uint64_t exact = txn__written_range(&conflict->keys, start, end),
             coarse = txn__written_range(&conflict->ranges, start, end);
    return exact > coarse ? exact : coarse;
}

struct base_bytes txn__conflict_unchanged(const struct txn__conflict *conflict,
                                          struct base_bytes start, struct base_bytes end,
                                          bool descending, uint64_t timestamp,
                                          struct base_arena *arena)
{
    const struct txn__written *sets[] = { &conflict->keys, &conflict->ranges };
    for (size_t i = 0; i < 2; i++) {
        const struct txn__span *span =
            txn__written_after(sets[i], start, end, descending, timestamp);
        if (span && descending)
            start = txn__place(arena, txn__span_last(span), true, false);
        else if (span)
            end = base_bytes_dup(arena, txn__span_first(span));
        if (timestamp < conflict->floor || base_bytes_cmp(start, end) >= 0)
            return descending ? end : start;
    }
    return descending ? start : end;
}

uint64_t txn__conflict_floor(const struct txn__conflict *conflict)
{
    return conflict->floor;
}

static void trim(struct txn__conflict *conflict, struct txn__written *written, uint64_t timestamp)
{
    struct txn__span *oldest;
    while ((oldest = TAILQ_FIRST(&written->ages)) && oldest->timestamp <= timestamp) {
        if (oldest->timestamp > conflict->floor)
            conflict->floor = oldest->timestamp;
        txn__written_drop(written, oldest);
    }
}

void txn__conflict_trim(struct txn__conflict *conflict, uint64_t timestamp)
{
    trim(conflict, &conflict->ranges, timestamp);
    trim(conflict, &conflict->keys, timestamp);
}

size_t txn__conflict_bytes(const struct txn__conflict *conflict)
{
    return conflict->keys.bytes + conflict->ranges.bytes;
}
