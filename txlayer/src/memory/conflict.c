/* conflict.c: see conflict.h. */
#include "conflict.h"

#include <stdlib.h>
#include <sys/param.h>

#include "written.h"

enum {
    MARKS = 16,
    KEY_OVERHEAD = 40, /* about what the tree needs for a key besides its bytes */
    SPARE_SHARE = 8,   /* thinning begins when only this part of the bytes is free */
    GENTLE_ROUNDS = 3, /* after so many rounds for one write, recent keys are thinned too */
    TRIM_SHARE = 16,   /* one trim visits this part of the tree, and a small tree whole */
    TRIM_LEAVES_MIN = 256,
};

struct txn__conflict {
    struct txn__written written;
    size_t bytes_max;
    uint64_t expired;
    /* The newest timestamp at earlier moments, oldest first. The writes since the first mark would
     * fill 5/8 of the index. They are *recent*, and stay exact. */
    uint64_t marks[MARKS];
    size_t unmarked_bytes;
};

struct txn__conflict *txn__conflict_new(size_t bytes_max, uint64_t floor)
{
    struct txn__conflict *conflict = base_calloc(1, sizeof(*conflict));
    conflict->bytes_max = bytes_max;
    conflict->written.forgotten = floor;
    return conflict;
}

void txn__conflict_free(struct txn__conflict *conflict)
{
    if (!conflict)
        return;
    txn__written_clear(&conflict->written);
    free(conflict);
}

void txn__conflict_limit(struct txn__conflict *conflict, size_t bytes_max)
{
    conflict->bytes_max = bytes_max;
}

static void count_write(struct txn__conflict *conflict, size_t bytes)
{
    conflict->unmarked_bytes += bytes;
    if (conflict->unmarked_bytes < conflict->bytes_max / 8 * 5 / MARKS)
        return;
    memmove(conflict->marks, conflict->marks + 1, (MARKS - 1) * sizeof(*conflict->marks));
    conflict->marks[MARKS - 1] = conflict->written.newest;
    conflict->unmarked_bytes = 0;
}

/* Thinning begins before the index is full, so that no single write has to pass many leaves that
 * have only recent keys. */
static void make_room(struct txn__conflict *conflict)
{
    struct txn__written *written = &conflict->written;
    size_t rounds = 0;
    if (written->bytes <= conflict->bytes_max - conflict->bytes_max / SPARE_SHARE)
        return;
    do {
        uint64_t old = rounds < GENTLE_ROUNDS ? conflict->marks[0] : UINT64_MAX;
        rounds += txn__written_thin(written, conflict->expired, old);
    } while (written->bytes > conflict->bytes_max && !txn__written_is_minimal(written));
}

void txn__conflict_add(struct txn__conflict *conflict, struct base_bytes key, uint64_t timestamp)
{
    txn__conflict_add_all(conflict, &key, 1, timestamp);
}

void txn__conflict_add_all(struct txn__conflict *conflict, const struct base_bytes *keys,
                           size_t count, uint64_t timestamp)
{
    txn__written_put(&conflict->written, keys, count, timestamp);
    for (size_t i = 0; i < count; i++) {
        count_write(conflict, keys[i].len + KEY_OVERHEAD);
        make_room(conflict);
    }
}

void txn__conflict_add_range(struct txn__conflict *conflict, struct base_bytes first,
                             struct base_bytes last, uint64_t timestamp)
{
    txn__written_put_range(&conflict->written, first, last, timestamp);
    count_write(conflict, first.len + last.len + 2 * KEY_OVERHEAD);
    make_room(conflict);
}

uint64_t txn__conflict_key(const struct txn__conflict *conflict, struct base_bytes key)
{
    return txn__written_key(&conflict->written, key);
}

uint64_t txn__conflict_range(const struct txn__conflict *conflict, struct base_bytes start,
                             struct base_bytes end)
{
    return txn__written_range(&conflict->written, start, end);
}

struct base_bytes txn__conflict_unchanged(const struct txn__conflict *conflict,
                                          struct base_bytes start, struct base_bytes end,
                                          bool descending, uint64_t timestamp,
                                          struct txn__keys *except, struct base_arena *arena)
{
    if (timestamp < txn__conflict_floor(conflict) || base_bytes_cmp(start, end) >= 0)
        return descending ? end : start;
    return txn__written_unchanged(&conflict->written, start, end, descending, timestamp, except,
                                  arena);
}

uint64_t txn__conflict_floor(const struct txn__conflict *conflict)
{
    return conflict->written.forgotten;
}

void txn__conflict_trim(struct txn__conflict *conflict, uint64_t timestamp)
{
    struct txn__written *written = &conflict->written;
    if (timestamp <= conflict->expired)
        return;
    conflict->expired = timestamp;
    if (written->newest <= timestamp)
        txn__written_clear(written);
    size_t leaves = MIN(written->nodes, TRIM_LEAVES_MIN + written->nodes / TRIM_SHARE);
    for (size_t i = 0; i < leaves; i++)
        txn__written_thin(written, timestamp, 0);
    make_room(conflict); /* merged nodes may have a shorter prefix, and so more bytes */
}

size_t txn__conflict_bytes(const struct txn__conflict *conflict)
{
    return conflict->written.bytes;
}
