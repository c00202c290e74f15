/* An arena hands out aligned, disjoint memory that lives until reset or free, whatever the sizes.
 */
#include <stdint.h>
#include <string.h>

#include "base/arena_mark.h"
#include "base/bytes.h"
#include "base/sanitizer.h"
#include "base/search.h"
#include "test.h"

Test(arena, allocations_of_any_size_are_aligned_and_disjoint)
{
    struct base_arena arena = { 0 };
    enum { N = 2000 };
    static uint8_t *at[N];
    static size_t size[N];
    for (size_t i = 0; i < N; i++) {
        size[i] = (i * 7919) % (i % 100 == 0 ? 300000 : 500);
        at[i] = base_arena_alloc(&arena, size[i]);
        cr_assert_eq((uintptr_t)at[i] % 16, 0u);
        memset(at[i], (int)(i & 0xff), size[i]);
    }
    for (size_t i = 0; i < N; i++)
        for (size_t j = 0; j < size[i]; j++)
            cr_assert_eq(at[i][j], (uint8_t)i, "allocation %zu byte %zu", i, j);
    base_arena_free(&arena);
}

Test(arena, reset_keeps_no_more_than_one_chunk)
{
    struct base_arena arena = { 0 };
    for (int i = 0; i < 1000; i++)
        base_arena_alloc(&arena, 10000);
    cr_assert_gt(arena.bytes, 9000000u);
    base_arena_reset(&arena);
    cr_assert_leq(arena.bytes, 1u << 20);
    cr_assert_str_eq(base_arena_printf(&arena, "%s-%d", "x", 7), "x-7");
    base_arena_free(&arena);
}

/* Without a sanitizer, a neighbour shows what was overrun. */
Test(arena, arrays_keep_their_items_while_they_grow)
{
    struct base_arena arena = { 0 };
    size_t *in_arena = NULL, *on_heap = NULL, *neighbours[100], cap = 0;
    for (size_t i = 0; i < 100; i++) {
        BASE_GROW(&arena, in_arena, i);
        neighbours[i] = BASE_NEW(&arena, size_t);
        BASE_RESERVE(on_heap, cap, i + 1);
        in_arena[i] = on_heap[i] = i + 1;
    }
    BASE_RESERVE(on_heap, cap, 5000u);
    cr_assert_geq(cap, 5000u);
    for (size_t i = 0; i < 100; i++)
        cr_assert(in_arena[i] == i + 1 && on_heap[i] == i + 1 && *neighbours[i] == 0, "%zu", i);
    free(on_heap);
    base_arena_free(&arena);
}

Test(search, finds_every_place_in_every_array)
{
    for (size_t count = 0; count < 20; count++)
        for (size_t place = 0; place <= count; place++) {
            size_t found = BASE_SEARCH(i, count, i < place || i >= count);
            cr_assert_eq(found, place);
        }
}

Test(bytes, show_escapes_what_is_not_printable_and_cuts)
{
    struct base_arena arena = { 0 };
    cr_assert_str_eq(base_bytes_show(&arena, BASE_BYTES_LIT("a\0\xff"), 10), "a\\x00\\xff");
    cr_assert_str_eq(base_bytes_show(&arena, BASE_BYTES_LIT("abcdef"), 3), "abc\xe2\x80\xa6");
    base_arena_free(&arena);
}

Test(bytes, buffer_grows_and_formats)
{
    struct base_buf buf = { 0 };
    for (int i = 0; i < 1000; i++)
        base_buf_printf(&buf, "%d,", i);
    cr_assert_eq(buf.len, 3890u);
    cr_assert(base_bytes_starts_with(base_buf_bytes(&buf), BASE_BYTES_LIT("0,1,2,")));
    base_buf_free(&buf);
}

Test(arena, a_kept_buffer_of_any_size_is_counted_and_freed_with_the_arena)
{
    struct base_arena arena = { 0 };
    base_arena_alloc(&arena, 1);
    for (size_t size = 1; size <= 1 << 20; size *= 4) {
        struct base_arena_mark mark = base_arena_mark(&arena);
        struct base_buf buf = { 0 };
        memset(base_buf_extend(&buf, size), 7, size);
        struct base_bytes kept = base_buf_keep(&arena, &buf);
        base_arena_calloc(&arena, 100, 1);
        cr_assert(!buf.data && !buf.len && !buf.cap && arena.bytes >= size);
        cr_assert(kept.len == size && kept.data[0] == 7 && kept.data[size - 1] == 7);
        base_arena_rewind(&arena, mark);
    }
    base_arena_free(&arena);
}

Test(arena, an_empty_arena_takes_a_large_buffer_without_a_copy)
{
    struct base_arena arena = { 0 };
    struct base_buf buf = { 0 };
    uintptr_t data = (uintptr_t)memset(base_buf_extend(&buf, 1 << 20), 7, 1 << 20);
    struct base_bytes kept = base_buf_keep(&arena, &buf);
    cr_assert_eq(kept.data[kept.len - 1], 7);
#if !BASE_ASAN && !defined(__SANITIZE_THREAD__) /* their realloc always moves */
    cr_assert_eq((uintptr_t)kept.data, data);
#endif
    (void)data;
    base_arena_free(&arena);
}

Test(arena, rewinding_frees_only_what_came_after_the_mark)
{
    /* Allocations of all sizes lie on both sides of the mark, or none lies before it. */
    struct base_arena arena = { 0 };
    uint8_t *kept[20];
    for (size_t i = 0; i < 20; i++) {
        struct base_arena_mark mark = base_arena_mark(&arena);
        size_t bytes = arena.bytes;
        for (size_t size = 1 << 20; size; size /= 2)
            base_arena_calloc(&arena, size, 1);
        base_arena_rewind(&arena, mark);
        cr_assert_eq(arena.bytes, bytes);
        kept[i] = base_arena_alloc(&arena, (size_t)1 << (i * 7 % 20));
        *kept[i] = 1;
        for (size_t k = 0; k <= i; k++)
            cr_assert_eq(*kept[k], 1);
    }
    base_arena_free(&arena);
}
