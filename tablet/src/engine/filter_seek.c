/* filter_seek.c: where a filter needs its next cell, as HBase's seek hints say it.
 *
 * A node's `need` is a position such that the cells before it may be left out at that node, and
 * the filter's output stays the same. It follows from the needs of the nodes behind it, so one pass
 * from the last node to the first finds them all. A need may be too early, but never too late. */
#include <sys/param.h>

#include "base/search.h"
#include "filter_int.h"
#include "regex_spans.h"

typedef struct tab_cell_position position;

enum {
    MATCH_BYTES_MAX = 1024, /* so that a hint's matches take no longer than those of a cell */
    MISSES_MIN = 4          /* so many unwanted columns are worth finding a regex's ranges */
};
static const position ROW_END = { TAB_ROW_END };

static position earlier(position a, position b)
{
    return tab_cell_position_is_before(&a, &b) ? a : b;
}

static bool may_match(const struct tab_node *node, struct base_bytes text)
{
    return text.len > MATCH_BYTES_MAX || tab_bridge_regex_match(node->regex, text.data, text.len);
}

/* ---- Each of these returns the first position from `at` on whose cell may pass the node. ---- */

static position in_family(const struct tab_node *node, position at)
{
    if (node->regex) {
        at.kind = may_match(node, at.family) ? at.kind : TAB_FAMILY_END;
        return at;
    }
    if (node->is_prefix && base_bytes_starts_with(at.family, node->text))
        return at;
    int order = base_bytes_cmp(at.family, node->text);
    if (order < 0)
        return tab_column_start(node->text, BASE_BYTES_EMPTY);
    return order == 0 && at.kind == TAB_IN_COLUMN ? at : ROW_END;
}

static position in_bounds(struct tab_bound low, struct tab_bound high, position at)
{
    if (at.kind != TAB_IN_COLUMN)
        return at;
    if (low.set && base_bytes_cmp(at.qualifier, low.value) < (int)low.open) {
        at.qualifier = low.value;
        at.timestamp_us = low.open ? TAB_COLUMN_END : TAB_COLUMN_START;
    }
    int order = high.set ? base_bytes_cmp(at.qualifier, high.value) : -1;
    if (order > 0 || (order == 0 && (high.open || at.timestamp_us == TAB_COLUMN_END)))
        at.kind = TAB_FAMILY_END;
    return at;
}

static position in_range(const struct tab_node *node, position at)
{
    at = in_bounds(node->low, node->high, in_family(node, at));
    return at.kind == TAB_IN_COLUMN ? at : ROW_END;
}

/* The ranges ascend, so the first one that has anything left has the earliest position. */
static position in_list(const struct tab_node *node, position at)
{
    position need = ROW_END;
    for (size_t i = tab__find_range(node, at.family, at.qualifier);
         i < node->branch_count && need.kind == TAB_ROW_END; i++)
        need = in_range(node->branches[i], at);
    return need;
}

static position in_qualifiers(struct tab_filter *filter, struct tab_node *node, position at)
{
    if (!node->regex)
        return in_bounds(node->low, node->high, at);
    if (at.kind != TAB_IN_COLUMN || may_match(node, at.qualifier))
        return at;
    at.timestamp_us = TAB_COLUMN_END;
    node->misses += at.qualifier.len > 0; /* the start of a family need not be a column */
    if (!node->spans && node->misses >= MISSES_MIN && !filter->found_spans) {
        node->spans = tab_regex_spans(node->text, filter->arena, &node->span_count);
        filter->found_spans = true;
    }
    if (!node->spans)
        return at;
    filter->shortcuts |= TAB_FILTER_SOUGHT_MATCH;
    const struct tab_span *span = &node->spans[BASE_SEARCH(
        i, node->span_count - 1, base_bytes_cmp(node->spans[i].end, at.qualifier) <= 0)];
    return in_bounds((struct tab_bound){ span->start, true },
                     (struct tab_bound){ span->end, span->end.len > 0, true }, at);
}

static position in_times(const struct tab_node *node, position at)
{
    if (node->end)
        at.timestamp_us = MIN(at.timestamp_us, node->end - 1);
    if (at.timestamp_us < node->start)
        at.timestamp_us = TAB_COLUMN_END;
    return at;
}

/* ---- nodes that count or decide ---- */

/* To let a cell pass, a column limit must have counted the newer ones of its column. */
static position column_limit_need(const struct tab_node *node, position from, position behind)
{
    if (behind.kind != TAB_IN_COLUMN || behind.timestamp_us == TAB_COLUMN_END)
        return behind;
    bool full = node->seen >= node->count && tab__is_counted(node, behind.family, behind.qualifier);
    behind.timestamp_us = full ? TAB_COLUMN_END : TAB_COLUMN_START;
    return tab_cell_position_is_before(&behind, &from) ? from : behind;
}

static position branch_need(const struct tab_node *branch)
{
    return branch ? branch->need : ROW_END;
}

static position fork_need(const struct tab_node *node)
{
    if (node->matched || node->decided)
        return branch_need(node->branches[node->matched ? 1 : 2]);
    position need = ROW_END;
    for (size_t i = 0; i < node->branch_count; i++)
        need = earlier(need, branch_need(node->branches[i]));
    return need;
}

/* The need of a node that passes cells on to what needs `behind`. */
static position chain_need(struct tab_filter *filter, struct tab_node *node, position from,
                           position behind)
{
    if (behind.kind == TAB_ROW_END)
        return behind;
    switch (node->kind) {
    case NODE_BLOCK:
        return ROW_END;
    case NODE_ROW_REGEX:
    case NODE_ROW_SAMPLE:
        return node->row_passes ? behind : ROW_END;
    case NODE_FAMILY_REGEX:
        return in_family(node, behind);
    case NODE_QUALIFIER_REGEX:
        return in_qualifiers(filter, node, behind);
    case NODE_COLUMN_RANGE:
        return in_range(node, behind);
    case NODE_COLUMN_LIST:
        return node->seen < node->count ? from : in_list(node, behind);
    case NODE_TIME_RANGE:
        return in_times(node, behind);
    case NODE_ROW_OFFSET:
        return node->seen < node->count ? from : behind;
    case NODE_ROW_LIMIT:
        return node->seen < node->count ? from : ROW_END;
    case NODE_COLUMN_LIMIT:
        return column_limit_need(node, from, behind);
    default:
        return behind;
    }
}

static position node_need(struct tab_filter *filter, struct tab_node *node, position from)
{
    position output = filter->deciding ? ROW_END : from;
    switch (node->kind) {
    case NODE_SINK:
        return output;
    case NODE_PREDICATE_END:
        return node == filter->deciding ? from : output;
    case NODE_FORK_END:
        return node->fork->next ? node->fork->next->need : output;
    case NODE_INTERLEAVE:
    case NODE_CONDITION:
        return fork_need(node);
    default:
        return chain_need(filter, node, from, node->next ? node->next->need : output);
    }
}

/* The first cell whose value matters. */
static position node_value_need(struct tab_filter *filter, struct tab_node *node, position from)
{
    switch (node->kind) {
    case NODE_STRIP:
    case NODE_PREDICATE_END:
        return ROW_END;
    case NODE_VALUE_REGEX:
    case NODE_VALUE_RANGE:
    case NODE_VALUE_BITMASK:
        return from;
    case NODE_COLUMN_LIST: { /* The copies of the row's first cells have no values. */
        position behind = node->next ? node->next->need : filter->deciding ? ROW_END : from;
        return behind.kind == TAB_ROW_END ? behind : in_list(node, behind);
    }
    default:
        return node_need(filter, node, from);
    }
}

static position filter_need(struct tab_filter *filter, position from, bool of_values)
{
    struct base_bytes shown = from.qualifier;
    if (!tab_subset_next_column(filter->subset, from.family, &shown))
        return (position){ TAB_FAMILY_END, from.family };
    if (!base_bytes_eq(shown, from.qualifier))
        return tab_column_start(from.family, shown);
    /* If cells may reach a node out of order, its counts say nothing about later cells. */
    if (!filter->first || (filter->reorders && filter->conditions > TAB_CONDITION_PASSES_MAX))
        return from;
    filter->found_spans = false;
    for (struct tab_node *node = filter->last; node; node = node->all_prev)
        node->need =
            of_values ? node_value_need(filter, node, from) : node_need(filter, node, from);
    return filter->first->need;
}

position tab__filter_need(void *self, position from)
{
    return filter_need(self, from, false);
}

bool tab__filter_needs_value(void *self, position cell)
{
    struct tab_filter *filter = self;
    position need = filter_need(filter, cell, true);
    if (tab_cell_position_is_before(&cell, &need))
        return false;
    filter->lacks_value = tab__may_begin_passes(filter); /* a condition may yet drop it */
    return !filter->lacks_value;
}

void tab_filter_clip(const struct tab_filter *filter, struct tab_span **spans, size_t *count)
{
    const struct tab_node *node = filter->first;
    while (node && node->kind != NODE_ROW_REGEX && node->kind != NODE_INTERLEAVE &&
           node->kind != NODE_SINK)
        node = node->next;
    if (!node || node->kind != NODE_ROW_REGEX || (*count == 1 && (*spans)->point))
        return;
    size_t match_count = 1;
    struct tab_span literal = { .start = node->low.value, .end = node->high.value };
    struct tab_span *matches = &literal;
    if (node->regex)
        matches = tab_regex_spans(node->text, filter->arena, &match_count);
    else if (!node->is_prefix)
        literal.end = tab_key_after(filter->arena, node->text);
    tab_spans_intersect(matches, match_count, filter->arena, spans, count);
}
