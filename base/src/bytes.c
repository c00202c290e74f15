/* bytes.c: see bytes.h. */
#include "base/bytes.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

int base_bytes_order(const void *a, const void *b)
{
    return base_bytes_cmp(*(const struct base_bytes *)a, *(const struct base_bytes *)b);
}

struct base_bytes base_bytes_dup(struct base_arena *arena, struct base_bytes bytes)
{
    return base_bytes(base_arena_memdup(arena, bytes.data, bytes.len), bytes.len);
}

char *base_bytes_cstr(struct base_arena *arena, struct base_bytes bytes)
{
    char *text = base_arena_alloc(arena, bytes.len + 1);
    if (bytes.len)
        memcpy(text, bytes.data, bytes.len);
    text[bytes.len] = 0;
    return text;
}

char *base_bytes_strdup(struct base_bytes bytes)
{
    char *text = base_calloc(1, bytes.len + 1);
    return bytes.len ? memcpy(text, bytes.data, bytes.len) : text;
}

const char *base_bytes_show(struct base_arena *arena, struct base_bytes bytes, size_t max)
{
    static const char hex[] = "0123456789abcdef";
    size_t shown = bytes.len < max ? bytes.len : max, at = 0;
    char *text = base_arena_alloc(arena, shown * 4 + 4);
    for (size_t i = 0; i < shown; i++) {
        uint8_t c = bytes.data[i];
        if (c >= 0x20 && c < 0x7f && c != '\\') {
            text[at++] = (char)c;
            continue;
        }
        text[at++] = '\\';
        text[at++] = 'x';
        text[at++] = hex[c >> 4];
        text[at++] = hex[c & 15];
    }
    if (shown < bytes.len) {
        memcpy(text + at, "\xe2\x80\xa6", 3);
        at += 3;
    }
    text[at] = 0;
    return text;
}

void base_buf_free(struct base_buf *buf)
{
    free(buf->data);
    *buf = (struct base_buf){ 0 };
}

void base_buf_clear(struct base_buf *buf)
{
    buf->len = 0;
}

void base_buf_set(struct base_buf *buf, struct base_bytes bytes)
{
    base_buf_clear(buf);
    base_buf_put_bytes(buf, bytes);
}

char *base_buf_keep_str(struct base_arena *arena, struct base_buf *buf)
{
    char *kept = base_bytes_cstr(arena, base_buf_bytes(buf));
    base_buf_free(buf);
    return kept;
}

__attribute__((noinline)) static void grow(struct base_buf *buf, size_t more)
{
    BASE_ASSERT(more < SIZE_MAX / 4);
    size_t cap = buf->cap ? buf->cap : more > 64 ? more : 64; /* often the only append */
    while (cap - buf->len < more)
        cap *= 2;
    buf->data = base_realloc(buf->data, cap);
    buf->cap = cap;
}

void base_buf_reserve(struct base_buf *buf, size_t more)
{
    if (buf->cap - buf->len < more)
        grow(buf, more);
}

/* Keys and records are made of many small appends, so one that fits makes no further call. */
static inline uint8_t *extend(struct base_buf *buf, size_t len)
{
    if (buf->cap - buf->len < len)
        grow(buf, len);
    uint8_t *at = buf->data + buf->len;
    buf->len += len;
    return at;
}

uint8_t *base_buf_extend(struct base_buf *buf, size_t len)
{
    if (!len)
        base_buf_reserve(buf, 1);
    return extend(buf, len);
}

void base_buf_put(struct base_buf *buf, const void *data, size_t len)
{
    if (len)
        memcpy(extend(buf, len), data, len);
}

void base_buf_put_bytes(struct base_buf *buf, struct base_bytes bytes)
{
    if (bytes.len)
        memcpy(extend(buf, bytes.len), bytes.data, bytes.len);
}

void base_buf_put_str(struct base_buf *buf, const char *text)
{
    base_buf_put(buf, text, strlen(text));
}

void base_buf_put_u8(struct base_buf *buf, uint8_t value)
{
    *extend(buf, 1) = value;
}

void base_buf_printf(struct base_buf *buf, const char *fmt, ...)
{
    va_list args, again;
    va_start(args, fmt);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    BASE_ASSERT(len >= 0);
    base_buf_reserve(buf, (size_t)len + 1);
    vsnprintf((char *)buf->data + buf->len, (size_t)len + 1, fmt, again);
    va_end(again);
    buf->len += (size_t)len;
}
