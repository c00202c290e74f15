/* gaps.h: key ranges in which a scan found tombstones and few live rows: README.md, D1 to D4.
 * Without them, each scan for the pending tasks of a queue would read all the finished ones.
 *
 * A gap is a range that had no live row at one timestamp, except perhaps at its first key. Gaps
 * that touch form a *stretch*, whose rows a scan can read by their keys. Writes do not touch this
 * cache: the scan learns of them from the conflict index.
 *
 * A read by keys is the slower way once the tombstones have left the table, and such a read cannot
 * tell when they have. So a gap has a *credit*, which grows with the tombstones that were read in
 * it and shrinks with each read by keys. When that is used up, a scan reads the range again.
 * Pure: no waits. */
#ifndef TXLAYER_GAPS_H
#define TXLAYER_GAPS_H

#include "keys.h"

enum { TXN__KEY_ROWS = 8 }; /* reading one key costs about as much as so many rows of a range */

struct txn__gaps;

struct txn__gaps *txn__gaps_new(size_t bytes_max);
void txn__gaps_free(struct txn__gaps *gaps);

/* A range between two places of a scan. Each other key than `keys` was without a live row at some
 * timestamp from `oldest` to `newest`. */
struct txn__stretch {
    bool descending;
    struct base_bytes from, to;
    struct txn__keys keys; /* in the scan's order */
    uint64_t oldest, newest;
    uint64_t credit; /* in tombstones */
};
/* Records what a scan saw at `seen->newest`, unless a part of the range has a newer gap. It
 * inherits the credit of the gaps that it replaces. At the limit of memory, gaps from before
 * `floor` and those with little credit are evicted. */
void txn__gaps_add(struct txn__gaps *gaps, const struct txn__stretch *seen, uint64_t floor);
/* Finds the stretch that begins at `from`, of gaps from `floor` on. The caller sets the direction,
 * the places and `keys.max`. This moves `to` to the stretch's end and sets the rest, in `arena`.
 * False: there is none. */
bool txn__gaps_find(struct txn__gaps *gaps, uint64_t floor, struct base_arena *arena,
                    struct txn__stretch *stretch);

size_t txn__gaps_bytes(const struct txn__gaps *gaps);

#endif
