/* slabs.h: memory for small objects that are freed in about the order of their allocation.
 *
 * Objects lie side by side in a slab, which is freed with the last of them. So a pass over them
 * reads memory in sequence, and malloc is called once for many. One object keeps its whole slab,
 * and `bytes` counts that. Pure: no waits. */
#ifndef TXLAYER_SLABS_H
#define TXLAYER_SLABS_H

#include <stddef.h>

/* All zeros has no objects. Without objects it holds no memory. */
struct txn__slabs {
    struct txn__slab *open; /* takes the next small object; may be NULL */
    size_t bytes;           /* of all slabs */
};

/* The object is aligned for pointers and 64-bit integers. */
void *txn__slabs_alloc(struct txn__slabs *slabs, size_t size) __attribute__((returns_nonnull));
void txn__slabs_free(struct txn__slabs *slabs, void *object);

#endif
