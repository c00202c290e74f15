/* spans.h: a set of key ranges that may overlap, in which those that overlap a given range are
 * found without looking at the rest. The caller owns the nodes and their keys. Pure. */
#ifndef TXLAYER_SPANS_H
#define TXLAYER_SPANS_H

#include "base/bytes.h"

struct txn__span_node {
    struct base_bytes start, end; /* start < end */
    uint64_t rank;
    /* Private: */
    uint64_t rank_min, rank_max; /* of this subtree */
    struct txn__span_node *left, *right;
    struct txn__span_node *last; /* of this subtree: the one with the greatest end */
    uint64_t serial;
    uint32_t priority;
};
struct txn__spans {
    struct txn__span_node *root;
    uint64_t serial;
};

void txn__spans_add(struct txn__spans *spans, struct txn__span_node *node);
void txn__spans_remove(struct txn__spans *spans, const struct txn__span_node *node);

/* Calls `visit`, which must not change the set, for each node that overlaps [start, end). */
typedef void txn__span_fn(struct txn__span_node *node, void *arg);
void txn__spans_visit(const struct txn__spans *spans, struct base_bytes start,
                      struct base_bytes end, txn__span_fn *visit, void *arg);
/* Of the nodes that overlap [start, end), the one with the greatest rank below `rank`, or NULL.
 * Many nodes with the same range cost only logarithmic time. */
const struct txn__span_node *txn__spans_preceding(const struct txn__spans *spans,
                                                  struct base_bytes start, struct base_bytes end,
                                                  uint64_t rank);

#endif
