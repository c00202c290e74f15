/* filter_compile.c: checks a RowFilter as the public service does, and builds the tree that
 * filter.c runs. TAB_FILTER_DEPTH_MAX bounds the recursion. */
#include <math.h>
#include <stdlib.h>

#include "base/codec.h"
#include "filter_int.h"
#include "regex_literal.h"

typedef Google__Bigtable__V2__RowFilter proto_filter;

/* Of all regular expressions together. Seven bytes, such as a{1000}, can make a thousand. */
enum { INSTRUCTIONS_MAX = 100000 };

struct builder {
    struct base_arena *arena;
    struct tab_filter *filter;
    const struct tab_schema *schema;
    int instructions;
    int interleaves; /* around the node being built */
    bool has_sink;
};

/* A chain being built. */
struct chain {
    struct tab_node *first, **end;
    bool labelled, in_condition;
    int depth;
};

static struct base_status build(struct builder *builder, const proto_filter *filter,
                                struct chain *chain) BASE_MUST_CHECK;

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

static struct tab_node *add_node(struct builder *builder, struct chain *chain,
                                 enum tab_node_kind kind)
{
    struct tab_node *node = BASE_NEW(builder->arena, struct tab_node);
    node->kind = kind;
    builder->filter->node_count++;
    *chain->end = node;
    chain->end = &node->next;
    node->row_passes = true;
    node->all_prev = builder->filter->last;
    *(node->all_prev ? &node->all_prev->all_next : &builder->filter->all) = node;
    builder->filter->last = node;
    return node;
}

/* The node compares bytes, so it needs no RE2, and its bounds hold just what it matches. */
static void build_literal(struct builder *builder, struct tab_node *node,
                          struct tab_literal literal)
{
    node->text = literal.text;
    node->is_prefix = literal.is_prefix;
    node->low = (struct tab_bound){ .value = literal.text, .set = true };
    node->high = node->low;
    if (literal.is_prefix) {
        struct base_buf end = { 0 };
        node->high.set = base_prefix_end(literal.text, &end);
        node->high.open = true;
        node->high.value = base_buf_keep(builder->arena, &end);
    }
    /* In a key, a zero byte ends the family's name. So a reader must not seek to such a name. */
    if (node->kind == NODE_FAMILY_REGEX && memchr(literal.text.data, 0, literal.text.len))
        node->kind = NODE_BLOCK;
}

static struct base_status build_regex(struct builder *builder, struct chain *chain,
                                      enum tab_node_kind kind, ProtobufCBinaryData pattern,
                                      const char *what)
{
    struct tab_node *node = add_node(builder, chain, kind);
    struct tab_literal literal;
    node->text = ch_bytes_of(pattern);
    if (tab_regex_literal(node->text, builder->arena, &literal)) {
        build_literal(builder, node, literal);
        builder->filter->shortcuts |= TAB_FILTER_HAD_LITERAL;
        return BASE_STATUS_OK;
    }
    char error[160] = "";
    node->regex = tab_bridge_regex_new(pattern.data, pattern.len, error, sizeof(error));
    if (!node->regex)
        return INVALID("Error in field '%s' : invalid regular expression: %s", what, error);
    node->count = tab_bridge_regex_size(node->regex);
    builder->instructions += (int)node->count;
    if (builder->instructions > INSTRUCTIONS_MAX)
        return INVALID("Error in field '%s' : the filter's regular expressions are too large",
                       what);
    return BASE_STATUS_OK;
}

static struct base_status check_bounds(const struct tab_node *node, const char *what)
{
    if (!node->low.set || !node->high.set)
        return BASE_STATUS_OK;
    int order = base_bytes_cmp(node->low.value, node->high.value);
    if (order > 0 || (order == 0 && (node->low.open || node->high.open)))
        return INVALID("Error in field '%s' : start must be less than end", what);
    return BASE_STATUS_OK;
}

static struct base_status build_column_range(struct builder *builder, struct chain *chain,
                                             const Google__Bigtable__V2__ColumnRange *range)
{
    struct tab_node *node = add_node(builder, chain, NODE_COLUMN_RANGE);
    node->text = ch_bytes_of(range->family_name);
    if (node->text.len == 0)
        return INVALID("Error in field 'column_range_filter' : family_name must be non-empty");
    if (builder->schema && !tab_schema_family(builder->schema, node->text))
        return base_status_make(BASE_NOT_FOUND, "Requested column family not found : %.*s",
                                BASE_FMT(node->text));
    switch (range->start_qualifier_case) {
    case GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_CLOSED:
        node->low = (struct tab_bound){ ch_bytes_of(range->start_qualifier_closed), true, false };
        break;
    case GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_OPEN:
        node->low = (struct tab_bound){ ch_bytes_of(range->start_qualifier_open), true, true };
        break;
    default:
        break;
    }
    switch (range->end_qualifier_case) {
    case GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_CLOSED:
        node->high = (struct tab_bound){ ch_bytes_of(range->end_qualifier_closed), true, false };
        break;
    case GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_OPEN:
        node->high = (struct tab_bound){ ch_bytes_of(range->end_qualifier_open), true, true };
        break;
    default:
        break;
    }
    return check_bounds(node, "column_range_filter");
}

static struct base_status build_value_range(struct builder *builder, struct chain *chain,
                                            const Google__Bigtable__V2__ValueRange *range)
{
    struct tab_node *node = add_node(builder, chain, NODE_VALUE_RANGE);
    switch (range->start_value_case) {
    case GOOGLE__BIGTABLE__V2__VALUE_RANGE__START_VALUE_START_VALUE_CLOSED:
        node->low = (struct tab_bound){ ch_bytes_of(range->start_value_closed), true, false };
        break;
    case GOOGLE__BIGTABLE__V2__VALUE_RANGE__START_VALUE_START_VALUE_OPEN:
        node->low = (struct tab_bound){ ch_bytes_of(range->start_value_open), true, true };
        break;
    default:
        break;
    }
    switch (range->end_value_case) {
    case GOOGLE__BIGTABLE__V2__VALUE_RANGE__END_VALUE_END_VALUE_CLOSED:
        node->high = (struct tab_bound){ ch_bytes_of(range->end_value_closed), true, false };
        break;
    case GOOGLE__BIGTABLE__V2__VALUE_RANGE__END_VALUE_END_VALUE_OPEN:
        node->high = (struct tab_bound){ ch_bytes_of(range->end_value_open), true, true };
        break;
    default:
        break;
    }
    return check_bounds(node, "value_range_filter");
}

static struct base_status build_bitmask(struct builder *builder, struct chain *chain,
                                        ProtobufCBinaryData mask)
{
    add_node(builder, chain, NODE_VALUE_BITMASK)->text = ch_bytes_of(mask);
    return mask.len ? BASE_STATUS_OK
                    : INVALID("Error in field 'value_bitmask_filter' : mask must be non-empty");
}

static struct base_status build_time_range(struct builder *builder, struct chain *chain,
                                           const Google__Bigtable__V2__TimestampRange *range)
{
    struct tab_node *node = add_node(builder, chain, NODE_TIME_RANGE);
    node->start = range->start_timestamp_micros;
    node->end = range->end_timestamp_micros;
    if (node->start < 0 || node->end < 0)
        return INVALID("Error in field 'timestamp_range_filter' : timestamps must not be negative");
    if (node->end && node->start >= node->end)
        return INVALID("Error in field 'timestamp_range_filter' : start_timestamp must be less "
                       "than end_timestamp");
    return BASE_STATUS_OK;
}

static struct base_status build_count(struct builder *builder, struct chain *chain,
                                      enum tab_node_kind kind, int32_t count, int32_t least,
                                      const char *what)
{
    struct tab_node *node = add_node(builder, chain, kind);
    node->count = count;
    if (count < least)
        return INVALID("Error in field '%s' : must be %s, got %d", what,
                       least ? "positive" : "non-negative", count);
    return BASE_STATUS_OK;
}

static struct base_status build_flag(struct builder *builder, struct chain *chain,
                                     enum tab_node_kind kind, bool value, const char *what)
{
    add_node(builder, chain, kind);
    return value ? BASE_STATUS_OK : INVALID("Error in field '%s' : must be true if set", what);
}

static struct base_status build_label(struct builder *builder, struct chain *chain,
                                      struct base_bytes label)
{
    bool good = label.len > 0 && label.len <= TAB_LABEL_MAX;
    for (size_t i = 0; good && i < label.len; i++)
        good = (label.data[i] >= 'a' && label.data[i] <= 'z') ||
               (label.data[i] >= '0' && label.data[i] <= '9') || label.data[i] == '-';
    if (!good)
        return INVALID(
            "Error in field 'apply_label_transformer' : must match [a-z0-9\\-]{1,%d}, got \"%.*s\"",
            TAB_LABEL_MAX, BASE_FMT(label));
    if (chain->labelled)
        return INVALID("Error in field 'apply_label_transformer' : at most one label may be "
                       "applied in a chain");
    chain->labelled = true;
    add_node(builder, chain, NODE_LABEL)->text = label;
    return BASE_STATUS_OK;
}

/* Builds a branch of `fork`. Its cells go on after the fork. A predicate's cells only report a
 * match. */
static struct base_status build_branch(struct builder *builder, const struct chain *outer,
                                       struct tab_node *fork, const proto_filter *filter,
                                       bool predicate, bool in_condition, struct tab_node **branch)
{
    struct chain chain = { .labelled = outer->labelled && !predicate,
                           .in_condition = outer->in_condition || in_condition,
                           .depth = outer->depth + 1 };
    chain.end = &chain.first;
    struct base_status status = build(builder, filter, &chain);
    struct tab_node *end =
        add_node(builder, &chain, predicate ? NODE_PREDICATE_END : NODE_FORK_END);
    end->fork = fork;
    *branch = chain.first;
    return status;
}

static int by_first_column(const void *left, const void *right)
{
    const struct tab_node *a = *(struct tab_node *const *)left,
                          *b = *(struct tab_node *const *)right;
    /* A lower bound that is not set is empty and closed, which means the same. */
    return base_bytes_cmp(a->text, b->text)           ?:
           base_bytes_cmp(a->low.value, b->low.value) ?: a->low.open - b->low.open;
}

/* For two column ranges in the order of their first columns. */
static bool may_overlap(const struct tab_node *a, const struct tab_node *b)
{
    if (!base_bytes_eq(a->text, b->text))
        return false;
    int order = a->high.set ? base_bytes_cmp(a->high.value, b->low.value) : 1;
    return order > 0 || (order == 0 && !a->high.open && !b->low.open);
}

/* An interleave tries all its branches for each cell, and again for each seek hint. If they only
 * select distinct columns, one node with a sorted list does the same by a binary search. The
 * interleave has just been built, so all later nodes are those of its branches. */
static void list_columns(struct builder *builder, struct tab_node *node)
{
    const struct tab_node *last = node->branches[node->branch_count - 1];
    bool adds_first_cells = last->kind == NODE_ROW_LIMIT && last->next->kind == NODE_STRIP &&
                            last->next->next->kind == NODE_FORK_END;
    size_t count = node->branch_count - adds_first_cells;
    for (size_t i = 0; i < count; i++)
        if (node->branches[i]->kind != NODE_COLUMN_RANGE ||
            node->branches[i]->next->kind != NODE_FORK_END)
            return;
    struct tab_node **ranges =
        base_arena_memdup(builder->arena, node->branches, count * sizeof(*ranges));
    qsort(ranges, count, sizeof(*ranges), by_first_column);
    for (size_t i = 1; i < count; i++)
        if (may_overlap(ranges[i - 1], ranges[i]))
            return;
    node->kind = NODE_COLUMN_LIST;
    node->branches = ranges;
    node->branch_count = count;
    node->count = adds_first_cells ? last->count : 0;
    node->ends_rows = !builder->interleaves && !builder->filter->conditions && !builder->has_sink;
    /* `node_count` stays, so that the filter may take as many steps as with the interleave. */
    node->all_next = nullptr;
    builder->filter->last = node;
    builder->filter->shortcuts |= TAB_FILTER_HAD_COLUMN_LIST;
}

static struct base_status build_interleave(
    struct builder *builder, struct chain *chain,
    const Google__Bigtable__V2__RowFilter__Interleave *interleave)
{
    struct tab_node *node = add_node(builder, chain, NODE_INTERLEAVE);
    if (interleave->n_filters < 2)
        return INVALID("Error in field 'interleave' : must contain at least 2 filters, got %zu",
                       interleave->n_filters);
    node->branches = BASE_NEW_ARRAY(builder->arena, struct tab_node *, interleave->n_filters);
    builder->interleaves++;
    for (size_t i = 0; i < interleave->n_filters; i++) {
        BASE_TRY(build_branch(builder, chain, node, interleave->filters[i], false, false,
                              &node->branches[i]));
        node->branch_count++;
    }
    builder->interleaves--;
    list_columns(builder, node);
    return BASE_STATUS_OK;
}

static struct base_status build_condition(
    struct builder *builder, struct chain *chain,
    const Google__Bigtable__V2__RowFilter__Condition *condition)
{
    struct tab_node *node = add_node(builder, chain, NODE_CONDITION);
    node->held_end = &node->held;
    node->branch_count = 3;
    node->branches = BASE_NEW_ARRAY(builder->arena, struct tab_node *, node->branch_count);
    builder->filter->conditions++;
    builder->filter->reorders |= builder->interleaves > 0;
    if (!condition->predicate_filter)
        return INVALID("Error in field 'condition' : predicate_filter must be set");
    if (!condition->true_filter && !condition->false_filter)
        return INVALID("Error in field 'condition' : true_filter or false_filter must be set");
    struct base_status status = build_branch(builder, chain, node, condition->predicate_filter,
                                             true, true, &node->branches[0]);
    if (!base_failed(status) && condition->true_filter)
        status = build_branch(builder, chain, node, condition->true_filter, false, true,
                              &node->branches[1]);
    if (!base_failed(status) && condition->false_filter)
        status = build_branch(builder, chain, node, condition->false_filter, false, true,
                              &node->branches[2]);
    return status;
}

static struct base_status build_chain(struct builder *builder, struct chain *chain,
                                      const Google__Bigtable__V2__RowFilter__Chain *list)
{
    if (list->n_filters < 2)
        return INVALID("Error in field 'chain' : must contain at least 2 filters, got %zu",
                       list->n_filters);
    chain->depth++;
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < list->n_filters && !base_failed(status); i++)
        status = build(builder, list->filters[i], chain);
    chain->depth--;
    return status;
}

static struct base_status build_sample(struct builder *builder, struct chain *chain,
                                       double probability)
{
    add_node(builder, chain, NODE_ROW_SAMPLE)->probability = probability;
    if (!(probability > 0 && probability < 1))
        return INVALID(
            "Error in field 'row_sample_filter' : must be in the range (0.0, 1.0), got %g",
            probability);
    return BASE_STATUS_OK;
}

static struct base_status build_sink(struct builder *builder, struct chain *chain, bool value)
{
    if (chain->in_condition)
        return INVALID("Error in field 'sink' : may not appear inside a condition");
    builder->has_sink = true;
    return build_flag(builder, chain, NODE_SINK, value, "sink");
}

#define CASE(name) case GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_##name

static struct base_status build(struct builder *builder, const proto_filter *filter,
                                struct chain *chain)
{
    if (chain->depth > TAB_FILTER_DEPTH_MAX)
        return INVALID("RowFilter is nested deeper than %d", TAB_FILTER_DEPTH_MAX);
    switch (filter->filter_case) {
        CASE(CHAIN) : return build_chain(builder, chain, filter->chain);
        CASE(INTERLEAVE) : return build_interleave(builder, chain, filter->interleave);
        CASE(CONDITION) : return build_condition(builder, chain, filter->condition);
        CASE(SINK) : return build_sink(builder, chain, filter->sink);
        CASE(PASS_ALL_FILTER)
            : return build_flag(builder, chain, NODE_PASS, filter->pass_all_filter,
                                "pass_all_filter");
        CASE(BLOCK_ALL_FILTER)
            : return build_flag(builder, chain, NODE_BLOCK, filter->block_all_filter,
                                "block_all_filter");
        CASE(ROW_KEY_REGEX_FILTER)
            : return build_regex(builder, chain, NODE_ROW_REGEX, filter->row_key_regex_filter,
                                 "row_key_regex_filter");
        CASE(ROW_SAMPLE_FILTER) : return build_sample(builder, chain, filter->row_sample_filter);
        CASE(FAMILY_NAME_REGEX_FILTER)
            : return build_regex(builder, chain, NODE_FAMILY_REGEX,
                                 filter->family_name_regex_filter, "family_name_regex_filter");
        CASE(COLUMN_QUALIFIER_REGEX_FILTER)
            : return build_regex(builder, chain, NODE_QUALIFIER_REGEX,
                                 filter->column_qualifier_regex_filter,
                                 "column_qualifier_regex_filter");
        CASE(COLUMN_RANGE_FILTER)
            : return build_column_range(builder, chain, filter->column_range_filter);
        CASE(TIMESTAMP_RANGE_FILTER)
            : return build_time_range(builder, chain, filter->timestamp_range_filter);
        CASE(VALUE_REGEX_FILTER)
            : return build_regex(builder, chain, NODE_VALUE_REGEX, filter->value_regex_filter,
                                 "value_regex_filter");
        CASE(VALUE_RANGE_FILTER)
            : return build_value_range(builder, chain, filter->value_range_filter);
        CASE(VALUE_BITMASK_FILTER)
            : return build_bitmask(builder, chain, filter->value_bitmask_filter->mask);
        CASE(CELLS_PER_ROW_OFFSET_FILTER)
            : return build_count(builder, chain, NODE_ROW_OFFSET,
                                 filter->cells_per_row_offset_filter, 0,
                                 "cells_per_row_offset_filter");
        CASE(CELLS_PER_ROW_LIMIT_FILTER)
            : return build_count(builder, chain, NODE_ROW_LIMIT, filter->cells_per_row_limit_filter,
                                 1, "cells_per_row_limit_filter");
        CASE(CELLS_PER_COLUMN_LIMIT_FILTER)
            : return build_count(builder, chain, NODE_COLUMN_LIMIT,
                                 filter->cells_per_column_limit_filter, 1,
                                 "cells_per_column_limit_filter");
        CASE(STRIP_VALUE_TRANSFORMER)
            : return build_flag(builder, chain, NODE_STRIP, filter->strip_value_transformer,
                                "strip_value_transformer");
        CASE(APPLY_LABEL_TRANSFORMER)
            : return build_label(builder, chain, ch_bytes_of(filter->apply_label_transformer));
    default:
        if (filter->base.n_unknown_fields == 0)
            return build_flag(builder, chain, NODE_PASS, true, "");
        return base_status_make(BASE_UNIMPLEMENTED,
                                "RowFilter: a filter kind unknown to this server");
    }
}

/* A hint makes the reader skip cells, which must be cells that the filter drops anyway. So only
 * certain nodes may stand before the hinted one: those that treat all cells of a column alike, and
 * time ranges. The start of a time range drops a tail of the column, never its head. */
static struct tab_read_hint make_hint(struct tab_filter *filter)
{
    struct tab_read_hint hint = { 0 };
    for (struct tab_node *node = filter->first; node; node = node->next) {
        switch (node->kind) {
        case NODE_PASS:
        case NODE_ROW_REGEX:
        case NODE_FAMILY_REGEX:
        case NODE_QUALIFIER_REGEX:
        case NODE_COLUMN_RANGE:
        case NODE_STRIP:
        case NODE_LABEL:
            continue;
        case NODE_TIME_RANGE:
            if (node->start > hint.timestamp_start)
                hint.timestamp_start = node->start;
            if (node->end && (!hint.timestamp_end || node->end < hint.timestamp_end))
                hint.timestamp_end = node->end;
            continue;
        case NODE_COLUMN_LIMIT:
            hint.column_cells = (uint32_t)node->count;
            node->is_in_hint = true;
            return hint;
        default:
            return hint;
        }
    }
    return hint;
}

static void hint_families(struct tab_filter *filter, const struct tab_schema *schema,
                          struct base_arena *arena)
{
    uint32_t *unwanted = BASE_NEW_ARRAY(arena, uint32_t, schema->family_count);
    for (size_t i = 0; i < schema->family_count; i++) {
        struct tab_cell_position end = { TAB_FAMILY_END, schema->families[i].name };
        struct tab_cell_position need =
            tab__filter_need(filter, tab_column_start(end.family, BASE_BYTES_EMPTY));
        if (!tab_cell_position_is_before(&need, &end))
            unwanted[filter->hint.unwanted_count++] = schema->families[i].id;
    }
    filter->hint.unwanted = unwanted;
}

struct base_status tab_filter_compile(const Google__Bigtable__V2__RowFilter *proto,
                                      const struct tab_schema *schema, struct base_arena *arena,
                                      struct tab_filter **compiled)
{
    struct tab_filter *filter = BASE_NEW(arena, struct tab_filter);
    filter->arena = arena;
    *compiled = filter;
    if (!proto)
        return BASE_STATUS_OK;
    if (ch_proto_size(&proto->base) > TAB_FILTER_BYTES_MAX)
        return INVALID("Error in field 'filter' : serialized RowFilter is larger than %d bytes",
                       TAB_FILTER_BYTES_MAX);
    struct builder builder = { arena, filter, schema };
    struct chain chain = { .depth = 1 };
    chain.end = &chain.first;
    struct base_status status = build(&builder, proto, &chain);
    filter->first = chain.first;
    if (base_failed(status)) {
        tab_filter_destroy(filter);
        return status;
    }
    filter->reorders |= builder.has_sink && filter->conditions;
    filter->hint = make_hint(filter);
    filter->hint.costly = builder.instructions > 0;
    if (schema && schema->has_groups)
        hint_families(filter, schema, arena);
    return BASE_STATUS_OK;
}

void tab_filter_destroy(struct tab_filter *filter)
{
    for (struct tab_node *node = filter->all; node; node = node->all_next) {
        if (node->regex)
            tab_bridge_regex_free(node->regex);
        base_buf_free(&node->column);
    }
    base_arena_free(&filter->row_arena);
    *filter = (struct tab_filter){ 0 };
}

struct tab_read_hint tab_filter_hint(struct tab_filter *filter, const tab_subset *subset)
{
    filter->subset = subset;
    filter->hint.need = filter->first || subset ? tab__filter_need : NULL;
    filter->hint.needs_value = tab__filter_needs_value;
    filter->hint.self = filter;
    return filter->hint;
}
