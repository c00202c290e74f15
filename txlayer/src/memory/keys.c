/* keys.c: see keys.h. */
#include "keys.h"

#include <stdlib.h>

enum { BYTES_MAX = 1 << 20 };

struct base_bytes txn__place(struct base_arena *arena, struct base_bytes key, bool descending,
                             bool past)
{
    if (past == descending)
        return key;
    uint8_t *after = base_arena_calloc(arena, key.len + 1, 1);
    memcpy(after, key.data, key.len);
    return base_bytes(after, key.len + 1);
}

bool txn__keys_add(struct txn__keys *keys, struct base_bytes key, struct base_arena *arena)
{
    if (keys->count >= keys->max || keys->bytes >= BYTES_MAX)
        return false;
    BASE_GROW(arena, keys->at, keys->count);
    keys->at[keys->count++] = key;
    keys->bytes += key.len;
    return true;
}

static int order_up(const void *a, const void *b)
{
    return base_bytes_cmp(*(const struct base_bytes *)a, *(const struct base_bytes *)b);
}

static int order_down(const void *a, const void *b)
{
    return order_up(b, a);
}

bool txn__keys_have(const struct txn__keys *keys, struct base_bytes key, bool descending)
{
    return keys->count &&
           bsearch(&key, keys->at, keys->count, sizeof(key), descending ? order_down : order_up);
}

struct base_bytes txn__keys_join(struct txn__keys *keys, const struct txn__keys *others,
                                 bool descending, struct base_bytes to, struct base_arena *arena)
{
    size_t count = keys->count + others->count;
    struct base_bytes *all = BASE_NEW_ARRAY(arena, struct base_bytes, count);
    for (size_t i = 0; i < count; i++)
        all[i] = i < keys->count ? keys->at[i] : others->at[i - keys->count];
    if (others->count)
        qsort(all, count, sizeof(*all), descending ? order_down : order_up);
    *keys = (struct txn__keys){ .max = keys->max };
    for (size_t i = 0; i < count && txn__key_before(all[i], to, descending); i++)
        if ((!i || !base_bytes_eq(all[i - 1], all[i])) && !txn__keys_add(keys, all[i], arena))
            return txn__place(arena, all[i], descending, false);
    return to;
}
