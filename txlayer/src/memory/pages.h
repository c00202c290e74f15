/* pages.h: a cache of the pages that scans returned lately: README.md, invariant R6.
 *
 * A page that was read at one timestamp is also the page at another, if its range was not written
 * in between. The conflict index knows that, so writes do not touch this cache. The caller must
 * have made the state at a timestamp final, and the index must have every write of the range up to
 * it. The pages used longest ago are evicted. Pure: no waits. */
#ifndef TXLAYER_PAGES_H
#define TXLAYER_PAGES_H

#include "conflict.h"
#include "merge.h"

/* A page is not cached if it has over this part of all bytes, or over so many. Most large pages
 * are those of long walks, which would only pay for the copy and evict the small pages. */
enum { TXN__PAGES_SHARE = 128, TXN__CACHED_PAGE_BYTES_MAX = 128 << 10 };

struct txn__pages;

/* `seed` is random, so that no choice of keys makes finding them slow. */
struct txn__pages *txn__pages_new(size_t bytes_max, uint64_t seed);
void txn__pages_free(struct txn__pages *pages);

struct txn__page_scan {
    const struct txn__conflict *conflict;
    uint64_t owner;              /* of that index; no owner finds the pages of another */
    struct base_bytes low, high; /* full keys */
    bool descending;
    uint64_t timestamp;
    bool partial; /* the index lacks the writes of other shards, so the caller asks those */
};
/* Copies a page that is full, or that has all rows of the scan's range. */
void txn__pages_put(struct txn__pages *pages, const struct txn__page_scan *scan,
                    const struct txn__page *page);
/* Fills an empty page from one that had the same range and limits, and returns the newest timestamp
 * at which that one is known to be right. 0: by the index, none is right at the scan's
 * timestamp. */
uint64_t txn__pages_get(struct txn__pages *pages, const struct txn__page_scan *scan,
                        struct txn__page *page);
/* Evicts the page with the same range and limits, if there is one. */
void txn__pages_drop(struct txn__pages *pages, const struct txn__page_scan *scan,
                     const struct txn__page *page);
size_t txn__pages_bytes(const struct txn__pages *pages);

#endif
