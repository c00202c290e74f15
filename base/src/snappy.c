/* snappy.c: see base/snappy.h. */
#include "base/snappy.h"

#include <snappy-c.h>

enum {
    TRIED_BYTES_MIN = 64,
    RATIO_MAX = 22, /* Snappy makes at most 64 bytes of 3. */
};

void base_snappy_put(struct base_buf *out, struct base_bytes plain)
{
    size_t len = snappy_max_compressed_length(plain.len);
    base_buf_reserve(out, len);
    BASE_ASSERT(snappy_compress((const char *)plain.data, plain.len, (char *)out->data + out->len,
                                &len) == SNAPPY_OK);
    out->len += len;
}

bool base_snappy_put_if_smaller(struct base_buf *out, struct base_bytes plain)
{
    size_t before = out->len;
    if (plain.len < TRIED_BYTES_MIN)
        return false;
    base_snappy_put(out, plain);
    if (out->len - before < plain.len)
        return true;
    out->len = before;
    return false;
}

size_t base_snappy_size(struct base_bytes compressed)
{
    const char *from = (const char *)compressed.data;
    size_t size;
    bool stated = snappy_uncompressed_length(from, compressed.len, &size) == SNAPPY_OK;
    return stated && size <= RATIO_MAX * compressed.len ? size : SIZE_MAX;
}

bool base_snappy_expand(struct base_bytes compressed, uint8_t *out)
{
    const char *from = (const char *)compressed.data;
    size_t size = base_snappy_size(compressed);
    return size != SIZE_MAX &&
           snappy_uncompress(from, compressed.len, (char *)out, &size) == SNAPPY_OK;
}

bool base_snappy_put_expanded(struct base_buf *out, struct base_bytes compressed, size_t size_max)
{
    size_t size = base_snappy_size(compressed);
    if (size == SIZE_MAX || size > size_max)
        return false;
    if (base_snappy_expand(compressed, base_buf_extend(out, size)))
        return true;
    out->len -= size;
    return false;
}
