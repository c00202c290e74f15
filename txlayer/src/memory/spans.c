/* spans.c: see spans.h. A treap of ranges by their start. Each node knows the greatest end below
 * it. */
#include "spans.h"

#include "base/codec.h"

typedef struct txn__span_node node_t;

static bool is_before(const node_t *a, const node_t *b)
{
    int order = base_bytes_cmp(a->start, b->start);
    return order ? order < 0 : a->serial < b->serial;
}

static void find_last(node_t *at)
{
    node_t *below[2] = { at->left, at->right };
    at->last = at;
    for (int i = 0; i < 2; i++)
        if (below[i] && base_bytes_cmp(below[i]->last->end, at->last->end) > 0)
            at->last = below[i]->last;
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
    find_last(at);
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
    find_last(top);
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
    find_last(at);
    return at;
}

void txn__spans_add(struct txn__spans *spans, node_t *node)
{
    node_t *before, *rest;
    node->serial = ++spans->serial;
    node->priority = (uint32_t)base_hash(&node->serial, sizeof(node->serial), 0);
    node->left = node->right = NULL;
    node->last = node;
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
