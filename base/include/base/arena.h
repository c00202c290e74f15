/* base/arena.h: memory that is freed in one go.
 *
 * A bump allocator: an allocation lives until the arena is reset or freed. It never returns NULL.
 * Running out of memory aborts, because a server keeps its limits by admission, not by malloc. An
 * arena has one owner and is not shared between threads. No function here may wait. */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include <stddef.h>
#include <stdint.h>

#include "base/heap.h"

/* A zeroed struct is an empty arena. The first allocation takes memory. */
struct base_arena {
    struct base_arena_chunk *chunks; /* newest first */
    uint8_t *at, *end;               /* the free part of the newest */
    size_t bytes;                    /* held from the system, all chunks */
};

/* Gives all memory back. The arena is empty and may be used again. */
void base_arena_free(struct base_arena *arena);
/* Forgets all allocations, keeps one chunk for reuse. */
void base_arena_reset(struct base_arena *arena);

/* `size` bytes, aligned for any type: undefined from alloc, zeroed from calloc. Size 0 gives a
 * valid pointer. */
void *base_arena_alloc(struct base_arena *arena, size_t size)
    __attribute__((returns_nonnull, malloc));
void *base_arena_calloc(struct base_arena *arena, size_t count, size_t size)
    __attribute__((returns_nonnull, malloc));
void *base_arena_memdup(struct base_arena *arena, const void *data, size_t size)
    __attribute__((returns_nonnull));
char *base_arena_strdup(struct base_arena *arena, const char *text)
    __attribute__((returns_nonnull));
char *base_arena_printf(struct base_arena *arena, const char *fmt, ...) BASE_PRINTF(2, 3)
    __attribute__((returns_nonnull));

/* A zeroed struct / array of a type. */
#define BASE_NEW(arena, type) ((type *)base_arena_calloc((arena), 1, sizeof(type)))
#define BASE_NEW_ARRAY(arena, type, count) \
    ((type *)base_arena_calloc((arena), (count), sizeof(type)))

/* Makes room for one more item in an array of `count`. The array doubles when `count` is a power of
 * two, so nothing else may have allocated it. Room that was never used is zeroed. */
#define BASE_GROW(arena, items, count) \
    ((items) = base_arena_grow((arena), (items), (count), sizeof(*(items))))
void *base_arena_grow(struct base_arena *arena, void *items, size_t count, size_t size);

#endif
