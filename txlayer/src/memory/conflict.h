/* conflict.h: the conflict index: what has been written lately. Commits are checked against it (the
 * resolver of FoundationDB, SIGMOD'21, section 3).
 *
 * The index holds keys, each with the timestamp of its last commit (written.h). When it is full,
 * neighbours that were written long ago are joined into ranges, each with the latest timestamp of
 * its keys. So memory is bounded and nothing is forgotten before its time. The price is that some
 * old transactions are aborted without need. A commit may also claim a whole range (C5).
 *
 * Pure: no clock, no waits. The timestamps of one key must not decrease. */
#ifndef TXLAYER_CONFLICT_H
#define TXLAYER_CONFLICT_H

#include "keys.h"

struct txn__conflict;

struct txn__conflict *txn__conflict_new(size_t bytes_max, uint64_t floor);
void txn__conflict_free(struct txn__conflict *conflict);
/* Changes the byte limit. It takes effect at the next write. */
void txn__conflict_limit(struct txn__conflict *conflict, size_t bytes_max);

/* Notes that `key` was written at `timestamp`. Copies the key. */
void txn__conflict_add(struct txn__conflict *conflict, struct base_bytes key, uint64_t timestamp);
/* The same for up to TXN__KEYS_TOGETHER keys in any order, at less cost. */
void txn__conflict_add_all(struct txn__conflict *conflict, const struct base_bytes *keys,
                           size_t count, uint64_t timestamp);
/* Notes that any key from `first` to `last`, inclusive, may have been written. */
void txn__conflict_add_range(struct txn__conflict *conflict, struct base_bytes first,
                             struct base_bytes last, uint64_t timestamp);
/* When a key, or any key in [start, end) (empty end: no end), was last written; 0: not remembered.
 * The answer can be too great. If it is above a
 * read's timestamp, the read has a conflict. A read below the floor cannot be checked. */
uint64_t txn__conflict_key(const struct txn__conflict *conflict, struct base_bytes key);
uint64_t txn__conflict_range(const struct txn__conflict *conflict, struct base_bytes start,
                             struct base_bytes end);
/* How far a scan of [start, end) comes before a key that may have been written after a timestamp.
 * It passes the keys that it can name and add to `except`, which may be NULL. The place and those
 * keys are among the arguments, or in `arena`. */
struct base_bytes txn__conflict_unchanged(const struct txn__conflict *conflict,
                                          struct base_bytes start, struct base_bytes end,
                                          bool descending, uint64_t timestamp,
                                          struct txn__keys *except, struct base_arena *arena);
/* The index remembers every write newer than the floor. */
uint64_t txn__conflict_floor(const struct txn__conflict *conflict);
/* Forgets what was last written at or before `timestamp`. A large index does that over several
 * calls. The floor rises to the newest write forgotten, not to `timestamp`. */
void txn__conflict_trim(struct txn__conflict *conflict, uint64_t timestamp);
size_t txn__conflict_bytes(const struct txn__conflict *conflict);

#endif
