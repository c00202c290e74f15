/* array.h: arrays that grow in an arena. */
#ifndef TXLAYER_ARRAY_H
#define TXLAYER_ARRAY_H

#include "base/bytes.h"

/* Returns the array with room for one more item. It must have grown by this function alone. */
static inline void *txn__array_room(struct base_arena *arena, void *items, size_t count,
                                    size_t size)
{
    enum { FIRST = 16 }; /* a power of two, like each later capacity */
    if (!count)
        return base_arena_calloc(arena, FIRST, size);
    if (count < FIRST || count & (count - 1))
        return items;
    return memcpy(base_arena_calloc(arena, 2 * count, size), items, count * size);
}

#endif
