/* arena.c: see arena.h. Chunks double up to 1 MiB, so an arena needs few mallocs. An allocation
 * larger than half a chunk gets one of its own behind the newest, so that the free tail of the
 * newest stays in use.
 *
 * Under AddressSanitizer, a chunk has twice the size that it counts. Each allocation lies behind a
 * redzone of its own size, and only the requested bytes are unpoisoned. The arena's fields do not
 * count redzones, so memory limits are reached at the same point in every build. */
#include "base/arena.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena_mark.h"
#include "base/bytes.h"
#include "base/sanitizer.h"

enum { CHUNK_MIN = 4096, CHUNK_MAX = 1 << 20, ALIGN = 16, SCALE = BASE_ASAN ? 2 : 1 };
enum { ADOPTED_BYTES_MIN = 64 << 10 };

struct base_arena_chunk {
    struct base_arena_chunk *next;
    size_t size;   /* of data */
    void *adopted; /* NULL, or the memory of a buffer, in place of data */
    _Alignas(ALIGN) uint8_t data[];
};

/* The sanitizer takes two pointers with poison between them for unrelated ones. */
static size_t distance(const uint8_t *from, const uint8_t *to)
{
    return (uintptr_t)to - (uintptr_t)from;
}

/* The real address of a position that the arena counts. */
static uint8_t *address_of(struct base_arena_chunk *chunk, uint8_t *at)
{
    return BASE_ASAN ? chunk->data + SCALE * distance(chunk->data, at) : at;
}

static void poison(struct base_arena_chunk *chunk, uint8_t *from, const uint8_t *to)
{
    BASE_POISON(address_of(chunk, from), SCALE * distance(from, to));
}

static void free_chunks(struct base_arena_chunk *chunk, const struct base_arena_chunk *end)
{
    while (chunk != end) {
        struct base_arena_chunk *next = chunk->next;
        free(chunk->adopted);
        free(chunk);
        chunk = next;
    }
}

void base_arena_free(struct base_arena *arena)
{
    free_chunks(arena->chunks, NULL);
    *arena = (struct base_arena){ 0 };
}

void base_arena_reset(struct base_arena *arena)
{
    struct base_arena_chunk *keep = arena->chunks;
    if (!keep)
        return;
    free_chunks(keep->next, NULL);
    keep->next = NULL;
    poison(keep, keep->data, arena->at);
    arena->at = keep->data;
    arena->end = keep->data + keep->size;
    arena->bytes = keep->size;
}

struct base_arena_mark base_arena_mark(const struct base_arena *arena)
{
    return (struct base_arena_mark){ *arena, arena->chunks ? arena->chunks->next : NULL };
}

/* Later chunks lie before the mark's newest, and large allocations also right behind it. */
void base_arena_rewind(struct base_arena *arena, struct base_arena_mark mark)
{
    const uint8_t *used = arena->chunks == mark.arena.chunks ? arena->at : mark.arena.end;
    free_chunks(arena->chunks, mark.arena.chunks);
    *arena = mark.arena;
    if (!arena->chunks)
        return;
    free_chunks(arena->chunks->next, mark.second);
    arena->chunks->next = mark.second;
    poison(arena->chunks, arena->at, used);
}

static struct base_arena_chunk *new_chunk(struct base_arena *arena, size_t size)
{
    struct base_arena_chunk *chunk = base_malloc(sizeof(*chunk) + SCALE * size);
    BASE_POISON(chunk->data, SCALE * size);
    chunk->size = size;
    chunk->next = NULL;
    chunk->adopted = NULL;
    arena->bytes += size;
    return chunk;
}

static struct base_arena_chunk *own_chunk(struct base_arena *arena, size_t size)
{
    struct base_arena_chunk *own = new_chunk(arena, size);
    own->next = arena->chunks->next;
    arena->chunks->next = own;
    return own;
}

static uint8_t *alloc_slow(struct base_arena *arena, size_t size)
{
    size_t next = arena->chunks ? arena->chunks->size * 2 : CHUNK_MIN;
    if (next > CHUNK_MAX)
        next = CHUNK_MAX;
    if (size > next / 2 && arena->chunks)
        return own_chunk(arena, size)->data;
    struct base_arena_chunk *chunk = new_chunk(arena, size > next ? size : next);
    chunk->next = arena->chunks;
    arena->chunks = chunk;
    arena->at = chunk->data + size;
    arena->end = chunk->data + chunk->size;
    return chunk->data;
}

void *base_arena_alloc(struct base_arena *arena, size_t size)
{
    BASE_ASSERT(size < SIZE_MAX / 2 / SCALE);
    size_t padded = (size + ALIGN - 1) & ~(size_t)(ALIGN - 1);
    uint8_t *result;
    if (arena->at && padded <= distance(arena->at, arena->end)) {
        result = address_of(arena->chunks, arena->at);
        arena->at += padded;
    } else {
        result = alloc_slow(arena, padded);
    }
    result += (SCALE - 1) * padded; /* the redzone */
    BASE_UNPOISON(result, size);
    return result;
}

void *base_arena_calloc(struct base_arena *arena, size_t count, size_t size)
{
    size_t total;
    BASE_ASSERT(!__builtin_mul_overflow(count, size, &total));
    void *result = base_arena_alloc(arena, total);
    memset(result, 0, total);
    return result;
}

void *base_arena_grow(struct base_arena *arena, void *items, size_t count, size_t size)
{
    if (count & (count - 1))
        return items;
    void *larger = base_arena_calloc(arena, count ? 2 * count : 1, size);
    return count ? memcpy(larger, items, count * size) : larger;
}

void *base_arena_memdup(struct base_arena *arena, const void *data, size_t size)
{
    void *result = base_arena_alloc(arena, size);
    if (size)
        memcpy(result, data, size);
    return result;
}

/* The arena takes over a large buffer's memory, which saves the copy. */
struct base_bytes base_buf_keep(struct base_arena *arena, struct base_buf *buf)
{
    struct base_bytes kept = base_buf_bytes(buf);
    if (buf->len >= ADOPTED_BYTES_MIN) {
        if (!arena->chunks)
            alloc_slow(arena, 0);
        kept.data = own_chunk(arena, 0)->adopted = base_realloc(buf->data, buf->len);
        arena->bytes += buf->len;
        buf->data = NULL;
    } else {
        kept = base_bytes_dup(arena, kept);
    }
    base_buf_free(buf);
    return kept;
}

char *base_arena_strdup(struct base_arena *arena, const char *text)
{
    return base_arena_memdup(arena, text, strlen(text) + 1);
}

char *base_arena_printf(struct base_arena *arena, const char *fmt, ...)
{
    va_list args, again;
    va_start(args, fmt);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    BASE_ASSERT(len >= 0);
    char *text = base_arena_alloc(arena, (size_t)len + 1);
    vsnprintf(text, (size_t)len + 1, fmt, again);
    va_end(again);
    return text;
}
