/* cache.h: the block cache. It keeps blocks as they are stored, and as far as there is room their
 * decompressed contents too, because a fetch costs far more than decompression.
 *
 * A block is cold if only long scans have read it, or if it came with another block. Else it is
 * hot. To make room, the cache drops cold blocks, then decompressed contents down to an eighth of
 * its size, and then hot blocks, each least recently used first.
 *
 * Invariants:
 * 1. A cold block evicts only cold blocks, and a scan changes nothing about the hot ones.
 * 2. A block that a reader holds is not evicted, and the cache never exceeds its size. A block that
 *    finds no room belongs to its reader alone.
 *
 * There is no table of blocks: the owner of a file has a slot for each. No function here waits. */
#ifndef TAB_CACHE_H
#define TAB_CACHE_H

#include <sys/queue.h>

#include "base/bytes.h"

struct tab_block {
    struct base_bytes contents; /* after tab_block_open, while the block is held */
    uint32_t len;               /* of `stored` */
    /* private */
    uint32_t refs;
    struct tab_block **slot; /* NULL: it is not cached */
    TAILQ_ENTRY(tab_block) link, unpacked_link;
    bool hot, keeps_contents;
    uint8_t stored[];
};

struct tab_cache {
    uint64_t bytes, bytes_max;
    uint64_t unpacked_bytes; /* a part of `bytes` */
    TAILQ_HEAD(tab_blocks, tab_block) cold, hot, unpacked;
};

/* The caller holds the new block, and fills `stored`. */
struct tab_block *tab_block_new(size_t len);
struct tab_block *tab_block_ref(struct tab_block *block);
void tab_block_unref(struct tab_block *block); /* NULL is ignored */
/* Sets `contents`. False: the block is malformed. */
bool tab_block_open(struct tab_block *block) BASE_MUST_CHECK;
/* Replaces a new compressed block by a plain one, so that a large block takes memory only once.
 * False: it is malformed. */
bool tab_block_expand(struct tab_block **block) BASE_MUST_CHECK;

void tab_cache_init(struct tab_cache *cache, uint64_t bytes_max);
/* Notes a use of a block that the caller holds, and puts it into *slot if that is empty and there
 * is room. An eviction empties the slot. A block must be open to become hot. */
void tab_cache_use(struct tab_cache *cache, struct tab_block **slot, struct tab_block *block,
                   bool hot);
/* Evicts a block that nobody holds. NULL is ignored. */
void tab_cache_evict(struct tab_cache *cache, struct tab_block *block);

#endif
