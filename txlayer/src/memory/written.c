/* written.c: see written.h. Invariants:
 * 1. An in-order walk gives ascending, disjoint spans.
 * 2. A node's priority is not below its children's.
 * 3. `max` of a node is the greatest timestamp in its subtree.
 * 4. The age list holds every node, in the order of their last writes.
 * 5. A node is the `parent` of its children. The root has none. */
#include "written.h"

#include <stdlib.h>

enum { COARSEN_LOOKS = 16 };

void txn__written_init(struct txn__written *written, uint64_t seed)
{
    *written = (struct txn__written){ .seed = seed };
    TAILQ_INIT(&written->ages);
}

void txn__written_destroy(struct txn__written *written)
{
    struct txn__span *span;
    while ((span = TAILQ_FIRST(&written->ages))) {
        TAILQ_REMOVE(&written->ages, span, age);
        free(span);
    }
}

struct base_bytes txn__span_first(const struct txn__span *span)
{
    return base_bytes(span->bytes, span->first_len);
}

struct base_bytes txn__span_last(const struct txn__span *span)
{
    return span->last_len ? base_bytes(span->bytes + span->first_len, span->last_len)
                          : txn__span_first(span);
}

static size_t bytes_of(const struct txn__span *span)
{
    return sizeof(*span) + span->first_len + span->last_len;
}

/* ---- the treap ---- */

/* Restores invariants 3 and 5 after a node's children have changed. */
static void update(struct txn__span *node)
{
    struct txn__span *children[] = { node->left, node->right };
    node->max = node->timestamp;
    for (size_t i = 0; i < 2; i++) {
        if (!children[i])
            continue;
        children[i]->parent = node;
        if (children[i]->max > node->max)
            node->max = children[i]->max;
    }
}

static struct txn__span *merge(struct txn__span *a, struct txn__span *b)
{
    if (!a || !b)
        return a ? a : b;
    if (a->priority >= b->priority) {
        a->right = merge(a->right, b);
        update(a);
        return a;
    }
    b->left = merge(a, b->left);
    update(b);
    return b;
}

/* Splits a tree into the spans that begin below `key` and the rest. */
static void split(struct txn__span *node, struct base_bytes key, struct txn__span **less,
                  struct txn__span **rest)
{
    if (!node) {
        *less = *rest = NULL;
    } else if (base_bytes_cmp(txn__span_first(node), key) < 0) {
        split(node->right, key, &node->right, rest);
        update(node);
        *less = node;
    } else {
        split(node->left, key, less, &node->left);
        update(node);
        *rest = node;
    }
}

/* The span that contains the key, or NULL. */
static struct txn__span *find(const struct txn__written *written, struct base_bytes key)
{
    struct txn__span *node = written->root, *before = NULL;
    while (node) {
        int order = base_bytes_cmp(key, txn__span_first(node));
        if (order == 0)
            return node;
        if (order > 0)
            before = node;
        node = order < 0 ? node->left : node->right;
    }
    return before && before->last_len && base_bytes_cmp(txn__span_last(before), key) >= 0 ? before
                                                                                          : NULL;
}

/* The pointer that leads to a node. */
static struct txn__span **link_to(struct txn__written *written, const struct txn__span *node)
{
    if (!node->parent)
        return &written->root;
    return node->parent->left == node ? &node->parent->left : &node->parent->right;
}

/* The first span that begins at or after a key, or NULL. */
static struct txn__span *first_from(const struct txn__written *written, struct base_bytes key)
{
    struct txn__span *first = NULL;
    for (struct txn__span *at = written->root; at;) {
        bool below = base_bytes_cmp(txn__span_first(at), key) < 0;
        first = below ? first : at;
        at = below ? at->right : at->left;
    }
    return first;
}

static struct txn__span *next_of(struct txn__span *node)
{
    if (node->right) {
        for (node = node->right; node->left;)
            node = node->left;
        return node;
    }
    while (node->parent && node->parent->right == node)
        node = node->parent;
    return node->parent;
}

/* Raises the maxima from a node up to the root. */
static void raise_from(struct txn__span *node, uint64_t timestamp)
{
    for (; node && node->max < timestamp; node = node->parent)
        node->max = timestamp;
}

/* ---- changes ---- */

/* The caller puts the span into the tree and on the age list. `last` empty: a single key. */
static struct txn__span *span_new(struct txn__written *written, struct base_bytes first,
                                  struct base_bytes last, uint64_t timestamp)
{
    BASE_ASSERT(first.len <= UINT16_MAX && last.len <= UINT16_MAX);
    struct txn__span *span = base_malloc(sizeof(*span) + first.len + last.len);
    *span = (struct txn__span){ .timestamp = timestamp,
                                .first_len = (uint16_t)first.len,
                                .last_len = (uint16_t)last.len };
    if (first.len)
        memcpy(span->bytes, first.data, first.len);
    if (last.len)
        memcpy(span->bytes + first.len, last.data, last.len);
    written->count++;
    written->bytes += bytes_of(span);
    return span;
}

static void span_free(struct txn__written *written, struct txn__span *span)
{
    TAILQ_REMOVE(&written->ages, span, age);
    written->count--;
    written->bytes -= bytes_of(span);
    free(span);
}

/* The high bits of a linear congruential generator, with Knuth's constants. */
static uint32_t next_priority(struct txn__written *written)
{
    written->seed = written->seed * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)(written->seed >> 32);
}

/* One descent looks for the key's span, and for the place of a new one. That place is below every
 * node whose priority is not smaller. */
void txn__written_put(struct txn__written *written, struct base_bytes key, uint64_t timestamp)
{
    uint32_t priority = next_priority(written);
    struct txn__span **link = &written->root, *parent = NULL, *span = written->root;
    while (span) {
        int order = base_bytes_cmp(key, txn__span_first(span));
        if (order == 0 ||
            (order > 0 && span->last_len && base_bytes_cmp(key, txn__span_last(span)) <= 0))
            break;
        struct txn__span **down = order < 0 ? &span->left : &span->right;
        if (span->priority >= priority) {
            parent = span;
            link = down;
        }
        span = *down;
    }
    if (span) {
        TAILQ_REMOVE(&written->ages, span, age);
        if (span->timestamp < timestamp)
            span->timestamp = timestamp;
        raise_from(span, timestamp);
    } else {
        span = span_new(written, key, BASE_BYTES_EMPTY, timestamp);
        span->priority = priority;
        span->parent = parent;
        split(*link, key, &span->left, &span->right);
        *link = span;
        update(span);
        raise_from(parent, timestamp);
    }
    TAILQ_INSERT_TAIL(&written->ages, span, age);
}

void txn__written_drop(struct txn__written *written, struct txn__span *span)
{
    struct txn__span *rest = merge(span->left, span->right);
    *link_to(written, span) = rest;
    if (rest)
        rest->parent = span->parent;
    for (struct txn__span *at = span->parent; at && at->max == span->timestamp; at = at->parent) {
        update(at);
        if (at->max == span->timestamp) /* another span has it too */
            break;
    }
    span_free(written, span);
}

/* Up to COARSEN_LOOKS spans that begin at or after `from`, in order. */
static size_t collect(const struct txn__written *written, struct base_bytes from,
                      struct txn__span **spans)
{
    size_t count = 0;
    for (struct txn__span *at = first_from(written, from); at && count < COARSEN_LOOKS;
         at = next_of(at))
        spans[count++] = at;
    return count;
}

static size_t alike(struct base_bytes a, struct base_bytes b)
{
    size_t n = 0, len = a.len < b.len ? a.len : b.len;
    while (n + 8 <= len && memcmp(a.data + n, b.data + n, 8) == 0)
        n += 8;
    while (n < len && a.data[n] == b.data[n])
        n++;
    return n;
}

/* The joined span takes the place of `a` in the tree, and that of the newer one on the age list. */
static void join(struct txn__written *written, struct txn__span *a, struct txn__span *b)
{
    struct txn__span *newer = a->timestamp > b->timestamp ? a : b,
                     *both =
                         span_new(written, txn__span_first(a), txn__span_last(b), newer->timestamp);
    TAILQ_INSERT_AFTER(&written->ages, newer, both, age);
    both->left = a->left;
    both->right = a->right;
    both->parent = a->parent;
    both->priority = a->priority;
    *link_to(written, a) = both;
    update(both);
    raise_from(both->parent, both->timestamp);
    span_free(written, a);
    txn__written_drop(written, b);
}

void txn__written_coarsen(struct txn__written *written, struct base_buf *hand)
{
    struct txn__span *spans[COARSEN_LOOKS];
    size_t count = collect(written, base_buf_bytes(hand), spans), best = 0, most = 0;
    if (count < 2) { /* at the end: start again */
        base_buf_clear(hand);
        count = collect(written, BASE_BYTES_EMPTY, spans);
    }
    if (count < 2)
        return;
    for (size_t i = 0; i + 1 < count; i++) {
        size_t n = alike(txn__span_first(spans[i]), txn__span_last(spans[i + 1]));
        if (n > most) {
            most = n;
            best = i;
        }
    }
    base_buf_set(hand, txn__span_first(spans[count - 1]));
    join(written, spans[best], spans[best + 1]);
}

/* ---- questions ---- */

uint64_t txn__written_key(const struct txn__written *written, struct base_bytes key)
{
    const struct txn__span *span = find(written, key);
    return span ? span->timestamp : 0;
}

static uint64_t max_from(const struct txn__span *node, struct base_bytes start)
{
    uint64_t max = 0;
    while (node) {
        if (base_bytes_cmp(txn__span_first(node), start) < 0) {
            node = node->right;
            continue;
        }
        if (node->timestamp > max)
            max = node->timestamp;
        if (node->right && node->right->max > max)
            max = node->right->max;
        node = node->left;
    }
    return max;
}

static uint64_t max_below(const struct txn__span *node, struct base_bytes end)
{
    uint64_t max = 0;
    while (node) {
        if (base_bytes_cmp(txn__span_first(node), end) >= 0) {
            node = node->left;
            continue;
        }
        if (node->timestamp > max)
            max = node->timestamp;
        if (node->left && node->left->max > max)
            max = node->left->max;
        node = node->right;
    }
    return max;
}

/* The greatest timestamp of the spans that begin in [start, end). */
static uint64_t max_within(const struct txn__span *node, struct base_bytes start,
                           struct base_bytes end)
{
    if (!end.len)
        return max_from(node, start);
    /* Go down to where the paths to `start` and to `end` part. From there two one-sided searches
     * do. */
    while (node) {
        if (base_bytes_cmp(txn__span_first(node), start) < 0)
            node = node->right;
        else if (base_bytes_cmp(txn__span_first(node), end) >= 0)
            node = node->left;
        else
            break;
    }
    if (!node)
        return 0;
    uint64_t left = max_from(node->left, start), right = max_below(node->right, end),
             max = node->timestamp;
    max = left > max ? left : max;
    return right > max ? right : max;
}

uint64_t txn__written_range(const struct txn__written *written, struct base_bytes start,
                            struct base_bytes end)
{
    if (end.len && base_bytes_cmp(start, end) >= 0)
        return 0;
    uint64_t over = txn__written_key(written, start),
             within = max_within(written->root, start, end);
    return over > within ? over : within;
}

static const struct txn__span *first_after(const struct txn__span *node, struct base_bytes start,
                                           struct base_bytes end, bool descending,
                                           uint64_t timestamp)
{
    if (!node || node->max <= timestamp)
        return NULL;
    if (base_bytes_cmp(txn__span_last(node), start) < 0)
        return first_after(node->right, start, end, descending, timestamp);
    if (base_bytes_cmp(txn__span_first(node), end) >= 0)
        return first_after(node->left, start, end, descending, timestamp);
    const struct txn__span *near =
        first_after(descending ? node->right : node->left, start, end, descending, timestamp);
    if (near || node->timestamp > timestamp)
        return near ? near : node;
    return first_after(descending ? node->left : node->right, start, end, descending, timestamp);
}

const struct txn__span *txn__written_after(const struct txn__written *written,
                                           struct base_bytes start, struct base_bytes end,
                                           bool descending, uint64_t timestamp)
{
    return first_after(written->root, start, end, descending, timestamp);
}
