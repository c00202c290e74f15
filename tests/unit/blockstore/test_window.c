/* A writer's window gives back what was put into it, whatever the sizes of the appends and however
 * far behind the slowest replica is. */
#include <stdlib.h>

#include "base/codec.h"
#include "test.h"
#include "client/window.h"

static uint8_t byte_at(uint64_t x)
{
    return (uint8_t)(x * 2654435761u >> 11);
}

static void put(struct blk__window *w, size_t len)
{
    uint8_t *bytes = malloc(len);
    for (size_t i = 0; i < len; i++)
        bytes[i] = byte_at(w->end + i);
    blk__window_put(w, base_bytes(bytes, len));
    free(bytes);
}

static void check(struct blk__window *w, uint64_t from, size_t most)
{
    for (uint64_t at = from; at < w->end;) {
        uint32_t crc;
        struct base_bytes got = blk__window_at(w, at, most, &crc);
        cr_assert(got.len > 0 && got.len <= most);
        cr_assert_eq(crc, base_crc32c(0, got.data, got.len));
        for (size_t i = 0; i < got.len; i += 97)
            cr_assert_eq(got.data[i], byte_at(at + i), "at %zu", (size_t)at + i);
        at += got.len;
    }
}

Test(window, gives_back_what_was_put)
{
    static const size_t sizes[] = { 1, 4096, 300000, 1 << 20, 3, (5 << 20) + 1, 262144, 700 };
    struct blk__window w;
    blk__window_init(&w, 12345);
    for (size_t round = 0; round < 6; round++) {
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            put(&w, sizes[i]);
            check(&w, w.start, 1 << 20);
            check(&w, w.start + (w.end - w.start) / 3, 5000);
        }
        blk__window_trim(&w, round % 2 ? w.end : w.start + (w.end - w.start) * 2 / 3);
        check(&w, w.start, 1 << 20);
    }
    blk__window_free(&w);
}

Test(window, an_append_that_fits_a_message_is_not_divided)
{
    struct blk__window w;
    uint32_t crc;
    blk__window_init(&w, 0);
    for (size_t len = 1000; len <= BLK_PIECE_BYTES_MAX; len += len / 3) {
        put(&w, len);
        cr_assert_eq(blk__window_at(&w, w.end - len, SIZE_MAX, &crc).len, len);
    }
    blk__window_free(&w);
}
