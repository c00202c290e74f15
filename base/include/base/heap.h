/* base/heap.h: memory from malloc, for what outlives a request. The owner gives it back with free.
 *
 * Nothing here returns NULL. Running out of memory aborts, as it does in an arena. */
#ifndef BASE_HEAP_H
#define BASE_HEAP_H

#include <stdlib.h>

#include "base/status.h"

void *base_malloc(size_t size) __attribute__((returns_nonnull, malloc, alloc_size(1)));
void *base_calloc(size_t count, size_t size)
    __attribute__((returns_nonnull, malloc, alloc_size(1, 2)));
void *base_realloc(void *memory, size_t size) __attribute__((returns_nonnull, alloc_size(2)));
char *base_strdup(const char *text) __attribute__((returns_nonnull, malloc));
char *base_printf(const char *fmt, ...) BASE_PRINTF(1, 2) __attribute__((returns_nonnull, malloc));

/* Makes room for `wanted` items in an array that has room for `cap`. It at least doubles, so the
 * items may move. Evaluates its arguments more than once. */
#define BASE_RESERVE(items, cap, wanted)                                 \
    do {                                                                 \
        if ((wanted) > (cap)) {                                          \
            (cap) = (wanted) > 2 * (cap) + 4 ? (wanted) : 2 * (cap) + 4; \
            (items) = base_realloc((items), (cap) * sizeof(*(items)));   \
        }                                                                \
    } while (0)

#endif
