/* node.c: see node.h. Offsets count back from the node's end, so they hold when the node grows. The
 * prefix lies at the very end. Before it lie the keys' suffixes, each after its length. */
#include "node.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"

enum {
    LINE_BYTES = 64, /* of the processor's cache */
    PREFETCHED_KEY_BYTES = 16 * LINE_BYTES,
    SLOT_BYTES = sizeof(struct txn__slot) + sizeof(uint16_t),
};

size_t txn__common_prefix(struct base_bytes a, struct base_bytes b)
{
    size_t n = 0, len = MIN(a.len, b.len);
    while (n + 8 <= len && memcmp(a.data + n, b.data + n, 8) == 0)
        n += 8;
    while (n < len && a.data[n] == b.data[n])
        n++;
    return n;
}

static uint8_t *from_end(const struct txn__node *node, size_t offset)
{
    return (uint8_t *)node + node->size - offset;
}

static struct base_bytes prefix_of(const struct txn__node *node)
{
    return base_bytes(from_end(node, node->prefix_len), node->prefix_len);
}

static struct base_bytes suffix_at(const struct txn__node *node, size_t at)
{
    const uint8_t *stored = from_end(node, node->slots[at].offset);
    uint16_t len;
    memcpy(&len, stored, sizeof(len));
    return base_bytes(stored + sizeof(len), len);
}

static struct base_bytes suffix_of(const struct txn__node *node, struct base_bytes key)
{
    return key.len ? base_bytes(key.data + node->prefix_len, key.len - node->prefix_len) : key;
}

static uint32_t head_of(struct base_bytes suffix)
{
    uint32_t head = 0;
    if (suffix.len >= sizeof(head))
        return __builtin_bswap32(base_get_le32(suffix.data));
    for (size_t i = 0; i < sizeof(head); i++)
        head = head << 8 | (i < suffix.len ? suffix.data[i] : 0);
    return head;
}

/* Few different sizes let the allocator reuse what other nodes have left. */
static uint32_t size_for(size_t bytes)
{
    return (uint32_t)roundup(bytes + bytes / 4, 4 * LINE_BYTES);
}

static void store(struct txn__node *node, size_t at, const struct txn__item *item)
{
    struct base_bytes suffix = suffix_of(node, item->key);
    uint16_t len = (uint16_t)suffix.len;
    node->key_bytes += sizeof(len) + len;
    node->slots[at] = item->slot;
    node->slots[at].head = head_of(suffix);
    node->slots[at].offset = node->key_bytes;
    node->count++;
    uint8_t *stored = from_end(node, node->key_bytes);
    memcpy(stored, &len, sizeof(len));
    if (len)
        memcpy(stored + sizeof(len), suffix.data, len);
}

struct txn__node *txn__node_pack(const struct txn__item *items, size_t count, bool is_leaf)
{
    BASE_ASSERT(count > 0);
    uint16_t prefix_len = (uint16_t)txn__common_prefix(items[0].key, items[count - 1].key);
    size_t bytes = sizeof(struct txn__node) + prefix_len;
    for (size_t i = 0; i < count; i++)
        bytes += SLOT_BYTES + items[i].key.len - prefix_len;
    struct txn__node *node = base_malloc(size_for(bytes));
    *node = (struct txn__node){ .size = size_for(bytes),
                                .key_bytes = prefix_len,
                                .prefix_len = prefix_len,
                                .is_leaf = is_leaf };
    if (prefix_len)
        memcpy(from_end(node, prefix_len), items[0].key.data, prefix_len);
    for (size_t i = 0; i < count; i++)
        store(node, i, &items[i]);
    return node;
}

struct base_bytes txn__node_key(const struct txn__node *node, size_t at, struct base_arena *arena)
{
    struct base_bytes prefix = prefix_of(node), suffix = suffix_at(node, at);
    uint8_t *key = base_arena_alloc(arena, prefix.len + suffix.len);
    memcpy(key, prefix.data, prefix.len);
    memcpy(key + prefix.len, suffix.data, suffix.len);
    return base_bytes(key, prefix.len + suffix.len);
}

void txn__node_unpack(const struct txn__node *node, struct base_arena *arena,
                      struct txn__item *items)
{
    for (size_t i = 0; i < node->count; i++)
        items[i] = (struct txn__item){ txn__node_key(node, i, arena), node->slots[i] };
}

void txn__node_prefetch(const struct txn__node *node)
{
    size_t front = sizeof(*node) + (node->count + 1u) * sizeof(struct txn__slot);
    size_t back = MIN(MIN(node->key_bytes + LINE_BYTES, node->size), PREFETCHED_KEY_BYTES);
    for (size_t at = LINE_BYTES; at < MIN(front + LINE_BYTES, node->size); at += LINE_BYTES)
        __builtin_prefetch((const uint8_t *)node + at);
    for (size_t offset = 1; offset < back; offset += LINE_BYTES)
        __builtin_prefetch(from_end(node, offset));
}

size_t txn__node_find(const struct txn__node *node, struct base_bytes key, bool *equal)
{
    size_t low = 0, high = node->count;
    *equal = false;
    if (!base_bytes_starts_with(key, prefix_of(node)))
        return high - 1;
    struct base_bytes suffix = suffix_of(node, key);
    uint32_t head = head_of(suffix);
    while (low < high && !*equal) {
        size_t middle = (low + high) / 2;
        uint32_t other = node->slots[middle].head;
        int order = head == other ? base_bytes_cmp(suffix, suffix_at(node, middle))
                                  : (head > other) - (head < other);
        *equal = order == 0;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    BASE_ASSERT(low > 0);
    return low - 1;
}

bool txn__node_insert(struct txn__node **link, size_t at, const struct txn__item *item)
{
    struct txn__node *node = *link;
    if (!base_bytes_starts_with(item->key, prefix_of(node)))
        return false;
    size_t front = sizeof(*node) + node->count * sizeof(struct txn__slot);
    size_t bytes = front + node->key_bytes + SLOT_BYTES + item->key.len - node->prefix_len;
    if (bytes > node->size) {
        struct txn__node *grown = base_malloc(size_for(bytes));
        memcpy(grown, node, front);
        grown->size = size_for(bytes);
        memcpy(from_end(grown, node->key_bytes), from_end(node, node->key_bytes), node->key_bytes);
        free(node);
        *link = node = grown;
    }
    memmove(&node->slots[at + 1], &node->slots[at], (node->count - at) * sizeof(struct txn__slot));
    store(node, at, item);
    return true;
}

void txn__node_remove(struct txn__node *node, size_t at)
{
    node->count--;
    memmove(&node->slots[at], &node->slots[at + 1], (node->count - at) * sizeof(struct txn__slot));
}
