/* written.c: see written.h. Invariants:
 * 1. An in-order walk gives ascending, disjoint spans.
 * 2. A node's priority is not below its children's.
 * 3. `max` of a node is the greatest timestamp in its subtree.
 * 4. The age list holds every node, in the order of their last writes. */
#include "written.h"

#include <stdlib.h>

#include "base/codec.h"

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

static void update_max(struct txn__span *node)
{
    uint64_t max = node->timestamp;
    if (node->left && node->left->max > max)
        max = node->left->max;
    if (node->right && node->right->max > max)
        max = node->right->max;
    node->max = max;
}

static struct txn__span *merge(struct txn__span *a, struct txn__span *b)
{
    if (!a || !b)
        return a ? a : b;
    if (a->priority >= b->priority) {
        a->right = merge(a->right, b);
        update_max(a);
        return a;
    }
    b->left = merge(a, b->left);
    update_max(b);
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
        update_max(node);
        *less = node;
    } else {
        split(node->left, key, less, &node->left);
        update_max(node);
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

/* Inserts `fresh` by its priority: below every node whose priority is not smaller. */
static struct txn__span *insert(struct txn__span *at, struct txn__span *fresh)
{
    if (!at || fresh->priority > at->priority) {
        split(at, txn__span_first(fresh), &fresh->left, &fresh->right);
        update_max(fresh);
        return fresh;
    }
    if (base_bytes_cmp(txn__span_first(fresh), txn__span_first(at)) < 0)
        at->left = insert(at->left, fresh);
    else
        at->right = insert(at->right, fresh);
    update_max(at);
    return at;
}

static struct txn__span *erase(struct txn__span *at, struct txn__span *gone)
{
    if (at == gone)
        return merge(gone->left, gone->right);
    if (base_bytes_cmp(txn__span_first(gone), txn__span_first(at)) < 0)
        at->left = erase(at->left, gone);
    else
        at->right = erase(at->right, gone);
    update_max(at);
    return at;
}

/* Raises a node's timestamp and the maxima above it. The order of nodes stays. */
static void raise_to(struct txn__written *written, struct txn__span *node, uint64_t timestamp)
{
    struct txn__span *at = written->root;
    node->timestamp = timestamp;
    for (;;) {
        if (at->max < timestamp)
            at->max = timestamp;
        if (at == node)
            return;
        at = base_bytes_cmp(txn__span_first(node), txn__span_first(at)) < 0 ? at->left : at->right;
    }
}

/* ---- changes ---- */

/* Adds a span. The caller puts it on the age list. `last` empty: a single key. */
static struct txn__span *add(struct txn__written *written, struct base_bytes first,
                             struct base_bytes last, uint64_t timestamp)
{
    struct txn__span *span = base_malloc(sizeof(*span) + first.len + last.len);
    *span = (struct txn__span){ .timestamp = timestamp,
                                .priority = base_hash(first.data, first.len, written->seed),
                                .first_len = (uint32_t)first.len,
                                .last_len = (uint32_t)last.len };
    if (first.len)
        memcpy(span->bytes, first.data, first.len);
    if (last.len)
        memcpy(span->bytes + first.len, last.data, last.len);
    written->root = insert(written->root, span);
    written->count++;
    written->bytes += bytes_of(span);
    return span;
}

void txn__written_put(struct txn__written *written, struct base_bytes key, uint64_t timestamp)
{
    struct txn__span *span = find(written, key);
    if (span) {
        TAILQ_REMOVE(&written->ages, span, age);
        if (span->timestamp < timestamp)
            raise_to(written, span, timestamp);
    } else {
        span = add(written, key, BASE_BYTES_EMPTY, timestamp);
    }
    TAILQ_INSERT_TAIL(&written->ages, span, age);
}

void txn__written_drop(struct txn__written *written, struct txn__span *span)
{
    TAILQ_REMOVE(&written->ages, span, age);
    written->root = erase(written->root, span);
    written->count--;
    written->bytes -= bytes_of(span);
    free(span);
}

/* Up to `max` spans that begin at or after `from`, in order. */
static size_t collect(struct txn__span *node, struct base_bytes from, struct txn__span **spans,
                      size_t count, size_t max)
{
    if (!node || count == max)
        return count;
    bool within = base_bytes_cmp(txn__span_first(node), from) >= 0;
    if (within)
        count = collect(node->left, from, spans, count, max);
    if (within && count < max)
        spans[count++] = node;
    return collect(node->right, from, spans, count, max);
}

static size_t alike(struct base_bytes a, struct base_bytes b)
{
    size_t n = 0;
    while (n < a.len && n < b.len && a.data[n] == b.data[n])
        n++;
    return n;
}

void txn__written_coarsen(struct txn__written *written, struct base_buf *hand)
{
    struct txn__span *spans[COARSEN_LOOKS];
    size_t count = collect(written->root, base_buf_bytes(hand), spans, 0, COARSEN_LOOKS), best = 0,
           most = 0;
    if (count < 2) { /* at the end: start again */
        base_buf_clear(hand);
        count = collect(written->root, BASE_BYTES_EMPTY, spans, 0, COARSEN_LOOKS);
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
    struct txn__span *a = spans[best], *b = spans[best + 1],
                     *newer = a->timestamp > b->timestamp ? a : b;
    written->root = erase(written->root, a); /* two spans must not begin with the same key */
    written->count--;
    written->bytes -= bytes_of(a);
    struct txn__span *both = add(written, txn__span_first(a), txn__span_last(b), newer->timestamp);
    TAILQ_INSERT_AFTER(&written->ages, newer, both, age);
    TAILQ_REMOVE(&written->ages, a, age);
    free(a);
    txn__written_drop(written, b);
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
