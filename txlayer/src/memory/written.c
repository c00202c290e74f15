/* written.c: see written.h. Invariants:
 * 1. The first leaf begins with the empty key, and an inner slot has its child's first key. So
 *    every key belongs to one slot of each level, and no node's first key ever changes.
 * 2. An inner slot has the greatest timestamp in its child, or a greater one that is forgotten. */
#include "written.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node.h"

enum {
    SLOTS_MAX = 32,
    MERGED_MAX = 24, /* two neighbours with no more slots than this become one node */
    THINNED_MIN = 8, /* fewer keys do not show which of them are alike */
    REMOVED_MAX = 3, /* keys side by side that one round removes */
};

static struct txn__node *node_new(struct txn__written *written, const struct txn__item *items,
                                  size_t count, bool is_leaf)
{
    struct txn__node *node = txn__node_pack(items, count, is_leaf);
    written->nodes++;
    written->bytes += node->size;
    return node;
}

static void node_free(struct txn__written *written, struct txn__node *node)
{
    written->nodes--;
    written->bytes -= node->size;
    free(node);
}

static void repack(struct txn__written *written, struct txn__node **link,
                   const struct txn__item *items, size_t count)
{
    bool is_leaf = (*link)->is_leaf;
    node_free(written, *link);
    *link = node_new(written, items, count, is_leaf);
}

static void tree_free(struct txn__written *written, struct txn__node *node)
{
    for (size_t i = 0; i < node->count && !node->is_leaf; i++)
        tree_free(written, node->slots[i].child);
    node_free(written, node);
}

void txn__written_clear(struct txn__written *written)
{
    if (written->root)
        tree_free(written, written->root);
    base_buf_free(&written->hand);
    base_arena_free(&written->scratch);
    *written = (struct txn__written){ .forgotten = MAX(written->forgotten, written->newest) };
}

/* ---- questions ---- */

uint64_t txn__written_key(const struct txn__written *written, struct base_bytes key)
{
    for (const struct txn__node *node = written->root; node;) {
        bool equal;
        txn__node_prefetch(node);
        const struct txn__slot *slot = &node->slots[txn__node_find(node, key, &equal)];
        if (node->is_leaf)
            return equal ? slot->timestamp : slot->between;
        node = slot->child;
    }
    return 0;
}

/* The slots [first, end) of a node reach into a range of keys. */
struct overlap {
    size_t first, end;
    bool has_first; /* the range includes the first slot's own key */
};

/* A bound that is NULL lies outside the node. */
static struct overlap overlap_of(const struct txn__node *node, const struct base_bytes *start,
                                 const struct base_bytes *end)
{
    struct overlap overlap = { 0, node->count, true };
    bool equal;
    txn__node_prefetch(node);
    if (start)
        overlap.first = txn__node_find(node, *start, &overlap.has_first);
    if (end) {
        overlap.end = txn__node_find(node, *end, &equal);
        overlap.end += !equal;
    }
    return overlap;
}

static uint64_t newest_in(const struct txn__node *node, const struct base_bytes *start,
                          const struct base_bytes *end)
{
    struct overlap overlap = overlap_of(node, start, end);
    uint64_t newest = 0;
    for (size_t i = overlap.first; i < overlap.end; i++) {
        const struct txn__slot *slot = &node->slots[i];
        const struct base_bytes *low = i == overlap.first && !overlap.has_first ? start : NULL;
        const struct base_bytes *high = i + 1 == overlap.end ? end : NULL;
        uint64_t timestamp = slot->timestamp;
        if (node->is_leaf)
            timestamp = low ? slot->between : MAX(timestamp, slot->between);
        else if ((low || high) && timestamp > newest)
            timestamp = newest_in(slot->child, low, high);
        newest = MAX(newest, timestamp);
    }
    return newest;
}

uint64_t txn__written_range(const struct txn__written *written, struct base_bytes start,
                            struct base_bytes end)
{
    if (!written->root || (end.len && base_bytes_cmp(start, end) >= 0))
        return 0;
    return newest_in(written->root, &start, end.len ? &end : NULL);
}

struct search {
    bool descending;
    uint64_t timestamp;
    struct txn__keys *except;
    struct base_arena *arena;
    struct base_bytes reached;
};

/* Returns whether the range, which lies within the node, has a later write that ends the search. */
static bool find_later(const struct txn__node *node, struct base_bytes start, struct base_bytes end,
                       struct search *search)
{
    struct overlap overlap = overlap_of(node, &start, &end);
    for (size_t n = 0; n < overlap.end - overlap.first; n++) {
        size_t i = search->descending ? overlap.end - 1 - n : overlap.first + n;
        const struct txn__slot *slot = &node->slots[i];
        bool inside = !node->is_leaf || i > overlap.first || overlap.has_first;
        bool between = node->is_leaf && slot->between > search->timestamp;
        if (!between && !(inside && slot->timestamp > search->timestamp))
            continue;
        struct base_bytes low = i == overlap.first ? start : txn__node_key(node, i, search->arena);
        if (node->is_leaf && !between && search->except &&
            txn__keys_add(search->except, low, search->arena))
            continue;
        struct base_bytes high =
            i + 1 == overlap.end ? end : txn__node_key(node, i + 1, search->arena);
        if (node->is_leaf) {
            search->reached = between && search->descending
                                  ? high
                                  : txn__place(search->arena, low, search->descending, false);
            return true;
        }
        if (find_later(slot->child, low, high, search))
            return true;
    }
    return false;
}

struct base_bytes txn__written_unchanged(const struct txn__written *written,
                                         struct base_bytes start, struct base_bytes end,
                                         bool descending, uint64_t timestamp,
                                         struct txn__keys *except, struct base_arena *arena)
{
    struct search search = { descending, timestamp, except, arena, descending ? start : end };
    if (written->root)
        find_later(written->root, start, end, &search);
    return search.reached;
}

/* ---- writes ---- */

static struct txn__item parent_item(struct txn__written *written, struct txn__node *child)
{
    return (struct txn__item){ txn__node_key(child, 0, &written->scratch),
                               { .timestamp = newest_in(child, NULL, NULL), .child = child } };
}

/* Returns the node's upper half if it had to split, or else NULL. */
static struct txn__node *insert(struct txn__written *written, struct txn__node **link, size_t at,
                                struct txn__item item)
{
    size_t size = (*link)->size, count = (*link)->count + 1u;
    if (count <= SLOTS_MAX && txn__node_insert(link, at, &item)) {
        written->bytes += (*link)->size - size;
        return NULL;
    }
    struct txn__item items[SLOTS_MAX + 1];
    txn__node_unpack(*link, &written->scratch, items);
    memmove(&items[at + 1], &items[at], (count - 1 - at) * sizeof(*items));
    items[at] = item;
    size_t kept = count > SLOTS_MAX ? count / 2 : count;
    repack(written, link, items, kept);
    return kept < count ? node_new(written, items + kept, count - kept, (*link)->is_leaf) : NULL;
}

/* Returns what `insert` does. */
static struct txn__node *put_below(struct txn__written *written, struct txn__node **link,
                                   struct base_bytes key, uint64_t timestamp)
{
    bool equal, is_leaf = (*link)->is_leaf;
    size_t at = txn__node_find(*link, key, &equal);
    struct txn__slot *slot = &(*link)->slots[at];
    if (is_leaf && !equal) {
        struct txn__slot added = { MAX(timestamp, slot->between), .between = slot->between };
        return insert(written, link, at + 1, (struct txn__item){ key, added });
    }
    slot->timestamp = MAX(slot->timestamp, timestamp);
    struct txn__node *upper = is_leaf ? NULL : put_below(written, &slot->child, key, timestamp);
    if (!upper)
        return NULL;
    slot->timestamp = newest_in(slot->child, NULL, NULL);
    return insert(written, link, at + 1, parent_item(written, upper));
}

static void put_from_root(struct txn__written *written, struct base_bytes key, uint64_t timestamp)
{
    struct txn__node *upper = put_below(written, &written->root, key, timestamp);
    if (upper) {
        struct txn__item halves[] = { parent_item(written, written->root),
                                      parent_item(written, upper) };
        written->root = node_new(written, halves, 2, false);
    }
}

/* Ascending keys that all belong below one node. */
struct run {
    struct txn__node **link;
    const struct base_bytes *keys;
    size_t count;
};

struct runs {
    size_t count;
    struct run at[TXN__KEYS_TOGETHER];
};

/* Divides a run among the children of its inner node, and gives their slots the timestamp. */
static void divide(struct run run, uint64_t timestamp, struct runs *below)
{
    struct txn__node *node = *run.link;
    bool equal;
    size_t last = txn__node_find(node, run.keys[run.count - 1], &equal), at = SIZE_MAX;
    for (size_t i = 0; i < run.count; i++) {
        size_t before = at;
        at = at == last || i + 1 == run.count ? last : txn__node_find(node, run.keys[i], &equal);
        if (at != before) {
            struct txn__slot *slot = &node->slots[at];
            slot->timestamp = MAX(slot->timestamp, timestamp);
            __builtin_prefetch(slot->child);
            below->at[below->count++] = (struct run){ &slot->child, &run.keys[i], 0 };
        }
        below->at[below->count - 1].count++;
    }
}

/* Takes all runs down to their leaves, level by level. A large tree is not in the processor's
 * cache, and in this order the misses overlap (Chen et al., ICDE'04, group prefetching). */
static void descend(struct runs *runs, uint64_t timestamp)
{
    while (!(*runs->at[0].link)->is_leaf) {
        struct runs below;
        below.count = 0;
        for (size_t i = 0; i < runs->count; i++)
            divide(runs->at[i], timestamp, &below);
        runs->count = below.count;
        for (size_t i = 0; i < below.count; i++) {
            runs->at[i] = below.at[i];
            txn__node_prefetch(*below.at[i].link);
        }
    }
}

/* Puts the keys for which their leaves have room. It changes no inner node's layout, so all links
 * stay valid. */
static void fill_leaves(struct txn__written *written, struct runs *runs, uint64_t timestamp)
{
    for (size_t i = 0; i < runs->count; i++) {
        struct run *run = &runs->at[i];
        for (; run->count && (*run->link)->count < SLOTS_MAX; run->count--)
            put_below(written, run->link, *run->keys++, timestamp);
    }
}

/* Puts the next key of each run that has met a full leaf. A split moves slots, and computes their
 * timestamps anew. So the remaining keys begin at the root again. */
static void split_leaves(struct txn__written *written, struct runs *runs, uint64_t timestamp)
{
    size_t left = 0;
    for (size_t i = 0; i < runs->count; i++) {
        struct run run = runs->at[i];
        if (run.count)
            put_from_root(written, run.keys[0], timestamp);
        if (run.count > 1)
            runs->at[left++] = (struct run){ &written->root, run.keys + 1, run.count - 1 };
    }
    runs->count = left;
}

void txn__written_put(struct txn__written *written, const struct base_bytes *keys, size_t count,
                      uint64_t timestamp)
{
    struct runs runs;
    BASE_ASSERT(count <= TXN__KEYS_TOGETHER);
    if (!written->root)
        written->root = node_new(written, &(struct txn__item){ 0 }, 1, true);
    written->newest = MAX(written->newest, timestamp);
    runs.count = 0;
    for (size_t i = 0; i < count; i++) {
        BASE_ASSERT(keys[i].len <= UINT16_MAX);
        if (!i || base_bytes_cmp(keys[i - 1], keys[i]) > 0)
            runs.at[runs.count++] = (struct run){ &written->root, &keys[i], 0 };
        runs.at[runs.count - 1].count++;
    }
    while (runs.count) {
        descend(&runs, timestamp);
        fill_leaves(written, &runs, timestamp);
        split_leaves(written, &runs, timestamp);
    }
    base_arena_reset(&written->scratch);
}

/* Raises the timestamps of [start, end). The tree has both keys, so no slot reaches beyond them. */
static void raise_range(struct txn__node *node, const struct base_bytes *start,
                        const struct base_bytes *end, uint64_t timestamp)
{
    struct overlap overlap = overlap_of(node, start, end);
    BASE_ASSERT(!node->is_leaf || overlap.has_first);
    for (size_t i = overlap.first; i < overlap.end; i++) {
        struct txn__slot *slot = &node->slots[i];
        slot->timestamp = MAX(slot->timestamp, timestamp);
        if (node->is_leaf)
            slot->between = MAX(slot->between, timestamp);
        else
            raise_range(slot->child, i == overlap.first ? start : NULL,
                        i + 1 == overlap.end ? end : NULL, timestamp);
    }
}

void txn__written_put_range(struct txn__written *written, struct base_bytes first,
                            struct base_bytes last, uint64_t timestamp)
{
    const struct base_bytes ends[] = { first, last };
    BASE_ASSERT(base_bytes_cmp(first, last) < 0);
    txn__written_put(written, ends, 2, timestamp);
    raise_range(written->root, &first, &last, timestamp);
}

/* ---- thinning ---- */

/* Merges a child with those after it while they fit. */
static void merge_children(struct txn__written *written, struct txn__node *node, size_t at)
{
    struct txn__item items[MERGED_MAX];
    struct txn__slot *left = &node->slots[at], *right = left + 1;
    while (at + 1 < node->count && left->child->count + right->child->count <= MERGED_MAX) {
        txn__node_unpack(left->child, &written->scratch, items);
        txn__node_unpack(right->child, &written->scratch, items + left->child->count);
        repack(written, &left->child, items, (size_t)left->child->count + right->child->count);
        left->timestamp = MAX(left->timestamp, right->timestamp);
        node_free(written, right->child);
        txn__node_remove(node, at + 1);
    }
}

/* Sets alike[i] to the bytes that the two neighbours of item i share, and returns the median. The
 * first and last keys of a kind or an index are below it. They stay, so that a range does not grow
 * over unrelated keys. */
static size_t measure_likeness(const struct txn__item *items, size_t count, size_t *alike)
{
    size_t sorted[SLOTS_MAX] = { 0 };
    for (size_t i = 1; i + 1 < count; i++) {
        size_t at = i - 1;
        alike[i] = txn__common_prefix(items[i - 1].key, items[i + 1].key);
        for (; at > 0 && sorted[at - 1] > alike[i]; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = alike[i];
    }
    return sorted[(count - 2) / 2];
}

static void expire(struct txn__written *written, uint64_t *timestamp, uint64_t expired)
{
    if (*timestamp > expired)
        return;
    written->forgotten = MAX(written->forgotten, *timestamp);
    *timestamp = 0;
}

static void thin_leaf(struct txn__written *written, struct txn__node **link, uint64_t expired,
                      uint64_t old)
{
    struct txn__item items[SLOTS_MAX];
    size_t alike[SLOTS_MAX] = { 0 }, count = (*link)->count, kept = 1, removed = 0;
    bool has_old = false;
    for (struct txn__slot *slot = (*link)->slots; slot < (*link)->slots + count; slot++) {
        expire(written, &slot->timestamp, expired);
        expire(written, &slot->between, expired);
        has_old = has_old || slot->timestamp <= old;
    }
    if (!has_old)
        return;
    txn__node_unpack(*link, &written->scratch, items);
    size_t median = old && count >= THINNED_MIN ? measure_likeness(items, count, alike) : SIZE_MAX;
    for (size_t i = 1; i < count; i++) {
        uint64_t *range = &items[kept - 1].slot.between;
        uint64_t newest = MAX(items[i].slot.timestamp, items[i].slot.between);
        bool joins = newest <= old && i + 1 < count && alike[i] >= median && removed < REMOVED_MAX;
        if (joins || (!newest && !*range)) {
            *range = MAX(*range, newest);
            removed++;
        } else {
            items[kept++] = items[i];
            removed = 0;
        }
    }
    if (kept < count)
        repack(written, link, items, kept);
}

bool txn__written_thin(struct txn__written *written, uint64_t expired, uint64_t old)
{
    struct base_bytes next = BASE_BYTES_EMPTY;
    struct txn__node **link = &written->root;
    if (!*link)
        return true;
    while (!(*link)->is_leaf) {
        struct txn__node *node = *link;
        bool equal;
        size_t at = txn__node_find(node, base_buf_bytes(&written->hand), &equal);
        merge_children(written, node, at);
        if (at + 1 < node->count)
            next = txn__node_key(node, at + 1, &written->scratch);
        if (node == written->root && node->count == 1) {
            written->root = node->slots[0].child;
            node_free(written, node);
        } else {
            link = &node->slots[at].child;
        }
    }
    txn__node_prefetch(*link);
    thin_leaf(written, link, expired, old);
    base_buf_set(&written->hand, next);
    base_arena_reset(&written->scratch);
    return !next.len;
}

bool txn__written_is_minimal(const struct txn__written *written)
{
    return !written->root || (written->root->is_leaf && written->root->count < THINNED_MIN);
}
