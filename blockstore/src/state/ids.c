/* ids.c: an ordered map from ids to pointers. A node has up to 64 children and stores only those
 * that exist, because deleted files leave the ids sparse. No node is empty. */
#include "ids.h"

#include <stdlib.h>
#include <string.h>

#include "base/heap.h"
#include "base/status.h"

enum { BITS = 6, FAN = 1 << BITS };

struct node {
    uint64_t present;
    void *children[]; /* values, at shift 0. The room is their number, rounded up to a power of 2 */
};

static uint64_t bit_of(uint64_t id, unsigned shift)
{
    return UINT64_C(1) << (id >> shift) % FAN;
}

static size_t ones(uint64_t bits)
{
    return (size_t)__builtin_popcountll(bits);
}

static void **child_of(struct node *node, uint64_t bit)
{
    return &node->children[ones(node->present & (bit - 1))];
}

static bool covers(const struct blk__ids *ids, uint64_t id)
{
    return id >> ids->shift < FAN;
}

static struct node *resize(struct node *node, size_t room)
{
    node = base_realloc(node, sizeof *node + room * sizeof node->children[0]);
    return node;
}

/* The place of a child of the node at *link. It makes the node and the place if necessary. */
static void **child_make(void **link, uint64_t bit)
{
    struct node *node = *link;
    uint64_t present = node ? node->present : 0;
    if (present & bit)
        return child_of(node, bit);
    size_t count = ones(present);
    if (!node || ones(count) == 1)
        *link = node = resize(node, count ? 2 * count : 1);
    node->present = present | bit;
    void **child = child_of(node, bit);
    memmove(child + 1, child, (size_t)(node->children + count - child) * sizeof *child);
    *child = NULL;
    return child;
}

void blk__ids_put(struct blk__ids *ids, uint64_t id, void *value)
{
    for (; !covers(ids, id); ids->shift += BITS) {
        void *below = ids->root;
        ids->root = NULL;
        if (below)
            *child_make(&ids->root, 1) = below;
    }
    void **link = &ids->root;
    for (int shift = (int)ids->shift; shift >= 0; shift -= BITS)
        link = child_make(link, bit_of(id, (unsigned)shift));
    ids->count += !*link;
    *link = value;
}

void blk__ids_add(struct blk__ids *ids, uint64_t id)
{
    blk__ids_put(ids, id, ids);
}

void *blk__ids_get(const struct blk__ids *ids, uint64_t id)
{
    void *at = covers(ids, id) ? ids->root : NULL;
    for (int shift = (int)ids->shift; at && shift >= 0; shift -= BITS) {
        struct node *node = at;
        uint64_t bit = bit_of(id, (unsigned)shift);
        at = node->present & bit ? *child_of(node, bit) : NULL;
    }
    return at;
}

/* The node without an id that it has. NULL: that was its last. */
static struct node *without(struct node *node, unsigned shift, uint64_t id)
{
    void **child = child_of(node, bit_of(id, shift));
    if (shift > 0 && (*child = without(*child, shift - BITS, id)))
        return node;
    node->present &= ~bit_of(id, shift);
    size_t count = ones(node->present);
    memmove(child, child + 1, (size_t)(node->children + count - child) * sizeof *child);
    if (count > 0)
        return ones(count) == 1 ? resize(node, count) : node;
    free(node);
    return NULL;
}

void *blk__ids_take(struct blk__ids *ids, uint64_t id)
{
    void *value = blk__ids_get(ids, id);
    if (value) {
        ids->root = without(ids->root, ids->shift, id);
        ids->count--;
    }
    return value;
}

static void *least_from(struct node *node, unsigned shift, uint64_t from, uint64_t *id)
{
    for (uint64_t left = node->present & ~(bit_of(from, shift) - 1); left; left &= left - 1) {
        uint64_t digit = (uint64_t)__builtin_ctzll(left);
        uint64_t first = ((from >> shift) / FAN * FAN + digit) << shift;
        void *found = *child_of(node, UINT64_C(1) << digit);
        if (shift == 0)
            *id = first;
        else
            found = least_from(found, shift - BITS, first > from ? first : from, id);
        if (found)
            return found;
    }
    return NULL;
}

void *blk__ids_from(const struct blk__ids *ids, uint64_t *id)
{
    return ids->root && covers(ids, *id) ? least_from(ids->root, ids->shift, *id, id) : NULL;
}

static void node_free(struct node *node, unsigned shift, void (*release)(void *value))
{
    for (size_t i = ones(node->present); i-- > 0;) {
        if (shift > 0)
            node_free(node->children[i], shift - BITS, release);
        else if (release)
            release(node->children[i]);
    }
    free(node);
}

void blk__ids_clear(struct blk__ids *ids, void (*release)(void *value))
{
    if (ids->root)
        node_free(ids->root, ids->shift, release);
    *ids = (struct blk__ids){ 0 };
}
