/* skips.h: where scans of a spread database began with many deleted rows. No shard sees all writes
 * of such a database, so a skip promises less than a gap (memory/gaps.h): a key in it has no row,
 * unless it was written after the skip's timestamp. The scan asks the owners about that.
 *
 * Pure. A zeroed struct is an empty one. */
#ifndef TXLAYER_SKIPS_H
#define TXLAYER_SKIPS_H

#include "base/bytes.h"

enum { TXN__SKIPS_MAX = 16 };

struct txn__skip {
    bool descending;
    struct base_buf from, to; /* places, in the scan's direction */
    uint64_t timestamp;
};
struct txn__skips {
    struct txn__skip at[TXN__SKIPS_MAX];
};

void txn__skips_free(struct txn__skips *skips);
/* A scan at `timestamp` found no row between two places. The oldest skip makes room. */
void txn__skips_add(struct txn__skips *skips, bool descending, struct base_bytes from,
                    struct base_bytes to, uint64_t timestamp);
/* The newest skip that leads on from a place, or NULL. Borrowed until the next change. */
const struct txn__skip *txn__skips_find(const struct txn__skips *skips, bool descending,
                                        struct base_bytes from);

/* Whether a scan comes to one place before another. */
static inline bool txn__comes_before(struct base_bytes a, struct base_bytes b, bool descending)
{
    return (descending ? base_bytes_cmp(b, a) : base_bytes_cmp(a, b)) < 0;
}

#endif
