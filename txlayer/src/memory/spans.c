/* spans.c: see spans.h. A treap of ranges by their start and rank. Each node knows the greatest end
 * below it, and the bounds of the ranks. */
#include "spans.h"

#include <sys/param.h>

#include "base/codec.h"

typedef struct txn__span_node node_t;

static bool is_before(const node_t *a, const node_t *b)
{
    int order = base_bytes_cmp(a->start, b->start);
    if (order)
        return order < 0;
    return a->rank != b->rank ? a->rank < b->rank : a->serial < b->serial;
}

static void summarize(node_t *at)
{
    node_t *below[2] = { at->left, at->right };
    at->last = at;
    at->rank_min = at->rank_max = at->rank;
    for (int i = 0; i < 2; i++) {
        if (!below[i])
            continue;
        if (base_bytes_cmp(below[i]->last->end, at->last->end) > 0)
            at->last = below[i]->last;
        at->rank_min = MIN(at->rank_min, below[i]->rank_min);
        at->rank_max = MAX(at->rank_max, below[i]->rank_max);
    }
}

/* Splits a tree into what is before `by` and the rest. */
static void split(node_t *at, const node_t *by, node_t **before, node_t **rest)
{
    if (!at) {
        *before = *rest = NULL;
        return;
    }
    if (is_before(at, by)) {
        split(at->right, by, &at->right, rest);
        *before = at;
    } else {
        split(at->left, by, before, &at->left);
        *rest = at;
    }
    summarize(at);
}

static node_t *join(node_t *left, node_t *right)
{
    node_t *top = !right || (left && left->priority > right->priority) ? left : right;
    if (!left || !right)
        return top;
    if (top == left)
        left->right = join(left->right, right);
    else
        right->left = join(left, right->left);
    summarize(top);
    return top;
}

static node_t *without(node_t *at, const node_t *node)
{
    if (at == node)
        return join(at->left, at->right);
    if (is_before(node, at))
        at->left = without(at->left, node);
    else
        at->right = without(at->right, node);
    summarize(at);
    return at;
}

void txn__spans_add(struct txn__spans *spans, node_t *node)
{
    node_t *before, *rest;
    node->serial = ++spans->serial;
    node->priority = (uint32_t)base_hash(&node->serial, sizeof(node->serial), 0);
    node->left = node->right = NULL;
    summarize(node);
    split(spans->root, node, &before, &rest);
    spans->root = join(join(before, node), rest);
}

void txn__spans_remove(struct txn__spans *spans, const node_t *node)
{
    spans->root = without(spans->root, node);
}

static void visit_below(node_t *at, const node_t *range, txn__span_fn *visit, void *arg)
{
    if (!at || base_bytes_cmp(at->last->end, range->start) <= 0)
        return;
    visit_below(at->left, range, visit, arg);
    if (base_bytes_cmp(at->start, range->end) >= 0)
        return;
    if (base_bytes_cmp(at->end, range->start) > 0)
        visit(at, arg);
    visit_below(at->right, range, visit, arg);
}

void txn__spans_visit(const struct txn__spans *spans, struct base_bytes start,
                      struct base_bytes end, txn__span_fn *visit, void *arg)
{
    visit_below(spans->root, &(node_t){ .start = start, .end = end }, visit, arg);
}

static const node_t *preceding(const node_t *at, const node_t *range, const node_t *best)
{
    if (!at || at->rank_min >= range->rank || (best && at->rank_max <= best->rank) ||
        base_bytes_cmp(at->last->end, range->start) <= 0)
        return best;
    if (base_bytes_cmp(at->start, range->end) < 0) {
        best = preceding(at->right, range, best);
        if (at->rank < range->rank && (!best || at->rank > best->rank) &&
            base_bytes_cmp(at->end, range->start) > 0)
            best = at;
    }
    return preceding(at->left, range, best);
}

const node_t *txn__spans_preceding(const struct txn__spans *spans, struct base_bytes start,
                                   struct base_bytes end, uint64_t rank)
{
    return preceding(spans->root, &(node_t){ .start = start, .end = end, .rank = rank }, NULL);
}
