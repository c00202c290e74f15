/* mapping.c: see mapping.h. */
#include "mapping.h"

#include "txlayer/txlayer.h"

struct base_bytes txn__mapped_key(const struct txn_mapping *mapping, struct base_bytes key,
                                  struct base_arena *arena)
{
    if (!mapping->prefix.len || key.len <= mapping->skip || key.len - mapping->skip < mapping->trim)
        return BASE_BYTES_EMPTY;
    const uint8_t *from = key.data + mapping->skip;
    const uint8_t *end = key.data + key.len - mapping->trim;
    if (mapping->marker.len)
        from = memmem(from, (size_t)(end - from), mapping->marker.data, mapping->marker.len);
    if (!from)
        return BASE_BYTES_EMPTY;
    size_t len = (size_t)(end - from);
    uint8_t *mapped = base_arena_alloc(arena, mapping->prefix.len + len);
    uint8_t *rest = mapped + mapping->prefix.len;
    memcpy(mapped, mapping->prefix.data, mapping->prefix.len);
    memcpy(rest, from, len);
    for (size_t i = 0; mapping->invert && i < len; i++)
        rest[i] = (uint8_t)~rest[i];
    return base_bytes(mapped, mapping->prefix.len + len);
}
