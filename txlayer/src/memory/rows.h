/* rows.h: the rows that a leader holds in memory: all commits not yet applied to the data table
 * and, within a byte limit, rows used lately.
 *
 * A map of full key (database NUL key, tables.h) -> versions, newest first. Invariants:
 *   1. Of a key that is here, the newest versions are here, without a gap. So the newest one at or
 *      below T, if there is one, is the row at T. Deletes are versions too; so is "never written"
 *      (timestamp 0).
 *   2. A version that is not applied stays here.
 *   3. A version that was applied after a pin was taken stays until the pin is gone, because a scan
 *      reads the table first and merges then.
 *   4. Every version newer than `evicted` is here. So if a key is not here, what the table has for
 *      it at T >= evicted is its newest version, and may be filled in.
 * In a spread database other shards wrote a key before this one gained it. So 1 and 4 hold only
 * for versions that were written or filled in `since` then. The others are *stale*.
 *
 * All maps of a server share one row cache, so a call on one map may evict rows of another.
 *
 * Pure: no waits. Values handed out are borrowed until the next call that changes any map of the
 * cache. */
#ifndef TXLAYER_ROWS_H
#define TXLAYER_ROWS_H

#include "base/bytes.h"

struct txn__rows;
struct txn__version; /* of one row */

struct txn__seen {
    bool found; /* false: deleted, or never written */
    uint64_t timestamp;
    struct base_bytes value;
};

/* The memory that several maps share. When it is full, the rows that were used longest ago leave,
 * whichever map has them. So a lone busy map gets nearly all of it, and an idle one gives it back.
 * Only an eighth is divided evenly, so that a busy map cannot empty a quiet one.
 * Set the two limits, and zero the rest. It must outlive its maps. */
struct txn__row_cache {
    size_t bytes_max;     /* All maps together evict down to this. */
    size_t map_bytes_max; /* Each map evicts down to this. */
    uint64_t displaced;   /* So many times, a map has evicted rows of another. */
    /* The rest is private. */
    struct txn__rows *maps;
    size_t map_count;
    size_t bare_bytes, main_bytes; /* These are sums over the maps' pools. */
    uint64_t uses;                 /* It counts the uses of rows, and so orders them across maps. */
};

/* `evicted`: versions at or below this timestamp may be in the table alone. `seed` is random, so
 * that no choice of keys makes finding them slow. */
struct txn__rows *txn__rows_new(struct txn__row_cache *cache, uint64_t evicted, uint64_t seed);
void txn__rows_free(struct txn__rows *rows);
/* Evicts about `bytes`, so that a large map can be freed in steps. False: no row could leave. */
bool txn__rows_shrink(struct txn__rows *rows, size_t bytes);
/* Whether the map can take so many bytes more, and evict nothing. */
bool txn__rows_has_room(const struct txn__rows *rows, size_t bytes);

/* Prepares for a call with this key. Do it for several keys, so that their cache misses overlap. */
void txn__rows_prefetch(const struct txn__rows *rows, struct base_bytes key);
/* Adds a decided write, newer than every version of its key. Copies. The returned version is valid
 * until it is applied. A row that a `bulk` write brings is not cached and evicts no other row.
 * Rows that come without a value share an eighth of each byte limit. */
struct txn__version *txn__rows_put(struct txn__rows *rows, struct base_bytes key,
                                   uint64_t timestamp, bool is_delete, struct base_bytes value,
                                   bool bulk);
/* The version is in the table now. Call txn__rows_applied_all after a group of these. */
void txn__rows_applied(struct txn__rows *rows, struct txn__version *version);
/* Ends a group of applied versions, and evicts down to the byte limits. */
void txn__rows_applied_all(struct txn__rows *rows);
/* False: memory does not know the key at this timestamp; ask the table. */
bool txn__rows_get(struct txn__rows *rows, struct base_bytes key, uint64_t timestamp,
                   uint64_t since, struct txn__seen *seen);
/* Keeps what the table has for a key at `timestamp`, if that is certain to be the newest
 * version. */
void txn__rows_fill(struct txn__rows *rows, struct base_bytes key, uint64_t timestamp,
                    const struct txn__seen *seen);

struct txn__pin {
    struct txn__pin *before, *after; /* private */
    uint64_t group;
};
void txn__rows_pin(struct txn__rows *rows, struct txn__pin *pin);
void txn__rows_unpin(struct txn__rows *rows, struct txn__pin *pin);

/* Goes over the unapplied and pinned keys whose row at `timestamp` memory knows, deletes included.
 * The table has all others. It begins at or above `from` (descending: below it), and ends at `to`:
 * exclusive when ascending, inclusive when descending. A call that changes the map ends its use.
 * False: there is no further key. */
struct txn__rows_cursor {
    struct txn__rows *rows;
    bool descending;
    struct base_bytes to;
    uint64_t timestamp;
    struct base_bytes key; /* where it stands */
    struct txn__seen seen;
    void *row; /* private */
};
bool txn__rows_first(struct txn__rows_cursor *cursor, struct base_bytes from);
bool txn__rows_next(struct txn__rows_cursor *cursor);

/* Calls `visit` for each key between `from` and `to`, as above, until it returns false.
 * `seen` is NULL where memory does not know the row at `timestamp`. */
struct txn__rows_walk {
    bool descending;
    struct base_bytes from, to;
    uint64_t timestamp, since;
    bool (*visit)(void *self, struct base_bytes key, const struct txn__seen *seen, bool applied);
    void *self;
};
void txn__rows_walk(struct txn__rows *rows, const struct txn__rows_walk *walk);

size_t txn__rows_bytes(const struct txn__rows *rows);
size_t txn__rows_unapplied(const struct txn__rows *rows); /* bytes */
size_t txn__rows_unsorted(const struct txn__rows *rows);  /* rows that no scan needed; for tests */
void txn__rows_check(const struct txn__rows *rows);       /* asserts the structure; for tests */

#endif
