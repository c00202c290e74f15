/* filter.c: running a compiled filter: see filter.h. */
#include "filter.h"

#include <sys/param.h>

#include "base/search.h"
#include "filter_int.h"

/* Interleaves in a chain multiply a cell: forty of them would make 2^40 copies. So a row may cost
 * only a few times what it would cost without copies, beside a start that any row gets. */
enum {
    STEPS_START = 1 << 20,
    STEPS_A_NODE = 16,
    BYTES_START = 64 << 20,
    COPIES = 4,
    FORKS_MAX = 200,
    HELD_CELLS_MAX = 32 /* to hold more costs more than another pass over the row */
};
/* A match cannot be interrupted, and may take about 6 ns for each byte and instruction. So all
 * matches between two pauses get less than a second. RE2 keeps every state of a tiny expression,
 * which then costs as one instruction. */
enum { EFFORT_MAX = 1 << 27, TINY_INSTRUCTIONS = 14 };
static const char TOO_MANY[] = "interleave filter: it makes too many copies of a row's cells";

static CH_WAITS void push(struct tab_filter *filter, struct tab_node *node,
                          const struct tab_out_cell *cell);

static bool text_matches(struct tab_filter *filter, const struct tab_node *node,
                         struct base_bytes text)
{
    if (!node->regex)
        return node->is_prefix ? base_bytes_starts_with(text, node->text)
                               : base_bytes_eq(node->text, text);
    filter->effort += (int64_t)text.len * (node->count > TINY_INSTRUCTIONS ? node->count : 1);
    if (filter->effort <= EFFORT_MAX)
        return tab_bridge_regex_match(node->regex, text.data, text.len);
    filter->failure = "regex filter: its expressions are too complex for values of this size. "
                      "Simplify them, or choose the columns first";
    return false;
}

static bool in_bounds(const struct tab_node *node, struct base_bytes value)
{
    if (node->low.set) {
        int order = base_bytes_cmp(value, node->low.value);
        if (order < 0 || (order == 0 && node->low.open))
            return false;
    }
    if (node->high.set) {
        int order = base_bytes_cmp(value, node->high.value);
        if (order > 0 || (order == 0 && node->high.open))
            return false;
    }
    return true;
}

/* Most names are short, or differ early. A call of memcmp costs more than to compare those here. */
static inline int compare_names(struct base_bytes a, struct base_bytes b)
{
    enum { SHORT_BYTES = 8 };
    size_t len = MIN(a.len, b.len);
    for (size_t i = 0; i < MIN(len, SHORT_BYTES); i++)
        if (a.data[i] != b.data[i])
            return a.data[i] - b.data[i];
    return len > SHORT_BYTES ? base_bytes_cmp(a, b) : (a.len > b.len) - (a.len < b.len);
}

static bool ends_before(const struct tab_node *range, struct base_bytes family,
                        struct base_bytes qualifier)
{
    int order = compare_names(range->text, family);
    if (order != 0 || !range->high.set)
        return order < 0;
    return compare_names(range->high.value, qualifier) < (int)range->high.open;
}

size_t tab__find_range(const struct tab_node *list, struct base_bytes family,
                       struct base_bytes qualifier)
{
    return BASE_SEARCH(i, list->branch_count, ends_before(list->branches[i], family, qualifier));
}

/* For a range that does not end before the cell. */
static bool has_begun(const struct tab_node *range, const struct tab_out_cell *cell)
{
    return compare_names(cell->family, range->text) == 0 &&
           compare_names(cell->qualifier, range->low.value) >= (int)range->low.open;
}

static bool has_bits(struct base_bytes value, struct base_bytes mask)
{
    bool all = value.len == mask.len;
    for (size_t i = 0; all && i < mask.len; i++)
        all = (value.data[i] & mask.data[i]) == mask.data[i];
    return all;
}

bool tab__is_counted(const struct tab_node *node, struct base_bytes family,
                     struct base_bytes qualifier)
{
    const struct base_buf *column = &node->column;
    return node->seen > 0 && column->len == family.len + 1 + qualifier.len &&
           memcmp(column->data, family.data, family.len) == 0 && column->data[family.len] == 0 &&
           base_bytes_eq(base_bytes(column->data + family.len + 1, qualifier.len), qualifier);
}

static bool within_column(struct tab_node *node, const struct tab_out_cell *cell)
{
    struct base_buf *column = &node->column;
    if (!tab__is_counted(node, cell->family, cell->qualifier)) {
        base_buf_set(column, cell->family);
        base_buf_put_u8(column, 0);
        base_buf_put_bytes(column, cell->qualifier);
        node->seen = 0;
    }
    return ++node->seen <= node->count;
}

/* Claims the memory that is counted, before it is taken. False: the row has failed. */
static CH_WAITS bool claim_memory(struct tab_filter *filter)
{
    int64_t bytes = (int64_t)filter->held_bytes + MAX(filter->copied, 0);
    if (!filter->claim || filter->failure || bytes <= MAX(filter->claimed, TAB_LARGE_BLOCK))
        return !filter->failure;
    filter->refusal = tab_claim_take(filter->claim, (uint64_t)bytes);
    if (base_failed(filter->refusal)) {
        filter->failure = "no memory";
        return false;
    }
    tab_claim_give(filter->claim, (uint64_t)filter->claimed);
    filter->claimed = bytes;
    return true;
}

static CH_WAITS void hold(struct tab_filter *filter, struct tab_node *node,
                          const struct tab_out_cell *cell)
{
    size_t bytes = cell->family.len + cell->qualifier.len + cell->value.len + cell->label.len +
                   sizeof(struct tab_held);
    if (filter->held_bytes + bytes > TAB_CONDITION_BYTES) {
        filter->failure =
            "condition filter: a row holds more than 64 MiB before its predicate is decided";
        return;
    }
    filter->held_bytes += bytes;
    filter->held_cells++;
    if (!claim_memory(filter))
        return;
    struct base_arena *arena = &filter->row_arena;
    struct tab_held *held = BASE_NEW(arena, struct tab_held);
    held->cell = *cell;
    held->cell.qualifier = base_bytes_dup(arena, cell->qualifier);
    held->cell.value = base_bytes_dup(arena, cell->value);
    *node->held_end = held;
    node->held_end = &held->next;
}

static CH_WAITS void release(struct tab_filter *filter, struct tab_node *node,
                             struct tab_node *branch)
{
    for (struct tab_held *held = node->held; held && branch && !filter->failure;
         held = held->next) {
        push(filter, branch, &held->cell);
        if (filter->steps_left < 0)
            filter->failure = TOO_MANY;
    }
    node->held = NULL;
    node->held_end = &node->held;
}

static CH_WAITS void push_condition(struct tab_filter *filter, struct tab_node *node,
                                    const struct tab_out_cell *cell)
{
    if (!node->matched && !node->decided) {
        push(filter, node->branches[0], cell);
        if (filter->deciding)
            return;
        if (!node->matched) {
            hold(filter, node, cell);
            return;
        }
        release(filter, node, node->branches[1]);
    }
    struct tab_node *branch = node->branches[node->matched ? 1 : 2];
    if (branch)
        push(filter, branch, cell);
}

static bool passes(struct tab_filter *filter, struct tab_node *node,
                   const struct tab_out_cell *cell)
{
    switch (node->kind) {
    case NODE_PASS:
        return true;
    case NODE_ROW_REGEX:
    case NODE_ROW_SAMPLE:
        return node->row_passes;
    case NODE_FAMILY_REGEX:
        return text_matches(filter, node, cell->family);
    case NODE_QUALIFIER_REGEX:
        return text_matches(filter, node, cell->qualifier);
    case NODE_VALUE_REGEX:
        return text_matches(filter, node, cell->value);
    case NODE_COLUMN_RANGE:
        return base_bytes_eq(cell->family, node->text) && in_bounds(node, cell->qualifier);
    case NODE_VALUE_RANGE:
        return in_bounds(node, cell->value);
    case NODE_VALUE_BITMASK:
        return has_bits(cell->value, node->text);
    case NODE_TIME_RANGE:
        return cell->timestamp_us >= node->start &&
               (node->end == 0 || cell->timestamp_us < node->end);
    case NODE_ROW_OFFSET:
        return ++node->seen > node->count;
    case NODE_ROW_LIMIT:
        return ++node->seen <= node->count;
    case NODE_COLUMN_LIMIT:
        return (node->is_in_hint && filter->reader_limits_columns) || within_column(node, cell);
    default:
        return false;
    }
}

static int64_t bytes_of(const struct tab_out_cell *cell)
{
    return (int64_t)(2 * sizeof(*cell) + cell->qualifier.len + cell->value.len);
}

static CH_WAITS void emit(struct tab_filter *filter, const struct tab_out_cell *cell)
{
    if (filter->deciding)
        return;
    filter->has_output = true;
    filter->bytes_left -= bytes_of(cell);
    filter->copied += bytes_of(cell);
    if (filter->bytes_left < 0)
        filter->failure = TOO_MANY;
    else if (claim_memory(filter))
        filter->out(filter->self, cell);
}

static CH_WAITS void push_listed(struct tab_filter *filter, struct tab_node *node,
                                 const struct tab_out_cell *cell)
{
    size_t at = tab__find_range(node, cell->family, cell->qualifier);
    if (at < node->branch_count && has_begun(node->branches[at], cell))
        push(filter, node->next, cell);
    node->seen++;
    if (node->ends_rows && at == node->branch_count && node->seen >= node->count)
        filter->is_behind_list = true;
    if (node->seen > node->count || filter->failure)
        return;
    struct tab_out_cell stripped = *cell;
    stripped.value = BASE_BYTES_EMPTY;
    push(filter, node->next, &stripped);
}

/* A branch goes on behind its fork, so each fork of a chain takes more of the stack. */
static CH_WAITS void push_fork(struct tab_filter *filter, struct tab_node *node,
                               const struct tab_out_cell *cell)
{
    if (++filter->forks > FORKS_MAX)
        filter->failure = "chain filter: a cell passes more than 200 interleaves and conditions";
    else if (filter->steps_left < 0)
        filter->failure = TOO_MANY;
    else if (node->kind == NODE_CONDITION)
        push_condition(filter, node, cell);
    else if (node->kind == NODE_COLUMN_LIST)
        push_listed(filter, node, cell);
    for (size_t i = 0; node->kind == NODE_INTERLEAVE && i < node->branch_count && !filter->failure;
         i++)
        push(filter, node->branches[i], cell);
    filter->forks--;
}

/* Sends a cell through `node` and what follows it. */
static void push(struct tab_filter *filter, struct tab_node *node, const struct tab_out_cell *cell)
{
    struct tab_out_cell changed;
    for (; node; node = node->next) {
        filter->steps_left--;
        switch (node->kind) {
        case NODE_SINK:
            emit(filter, cell);
            return;
        case NODE_PREDICATE_END:
            node->fork->matched |= !filter->deciding || node == filter->deciding;
            return;
        case NODE_FORK_END:
            node = node->fork; /* go on after the fork */
            break;
        case NODE_COLUMN_LIST:
        case NODE_INTERLEAVE:
        case NODE_CONDITION:
            push_fork(filter, node, cell);
            return;
        case NODE_STRIP:
            changed = *cell;
            changed.value = BASE_BYTES_EMPTY;
            cell = &changed;
            break;
        case NODE_LABEL:
            changed = *cell;
            changed.label = node->text;
            cell = &changed;
            break;
        default:
            if (!passes(filter, node, cell))
                return;
        }
    }
    emit(filter, cell);
}

void tab_filter_limit(struct tab_filter *filter, struct tab_claim *claim)
{
    base_arena_reset(&filter->row_arena);
    if (filter->claimed)
        tab_claim_give(filter->claim, (uint64_t)filter->claimed);
    filter->claimed = 0;
    filter->claim = claim;
}

bool tab_filter_begin(struct tab_filter *filter, struct base_bytes row, uint64_t random,
                      tab_out_fn *out, void *self)
{
    filter->out = out;
    filter->self = self;
    if (filter->held_cells || filter->claimed)
        tab_filter_limit(filter, filter->claim);
    filter->held_bytes = filter->held_cells = 0;
    filter->has_passes = filter->has_output = false;
    filter->deciding = NULL;
    filter->effort = 0;
    filter->failure = NULL;
    filter->steps_left = STEPS_START;
    filter->bytes_left = BYTES_START;
    for (struct tab_node *node = filter->all; node; node = node->all_next) {
        node->seen = 0;
        node->matched = node->decided = false;
        node->held = NULL;
        node->held_end = &node->held;
        if (node->kind == NODE_ROW_REGEX)
            node->row_passes = text_matches(filter, node, row);
        else if (node->kind == NODE_ROW_SAMPLE)
            node->row_passes = (double)(random >> 11) / 9007199254740992.0 < node->probability;
    }
    for (struct tab_node *node = filter->first; node; node = node->next) {
        bool row_node = node->kind == NODE_ROW_REGEX || node->kind == NODE_ROW_SAMPLE;
        if (node->kind == NODE_BLOCK || (row_node && !node->row_passes))
            return filter->failure != NULL; /* the first cell reports it */
        if (node->kind == NODE_INTERLEAVE || node->kind == NODE_SINK)
            break; /* a sink may still let cells pass */
    }
    return true;
}

static inline struct base_status check(struct tab_filter *filter)
{
    if (!filter->failure)
        return BASE_STATUS_OK;
    struct base_status refusal = filter->refusal;
    filter->refusal = BASE_STATUS_OK;
    BASE_TRY(refusal);
    return base_status_make(BASE_FAILED_PRECONDITION, "%s", filter->failure);
}

struct base_status tab_filter_push(struct tab_filter *filter, const struct tab_cell_view *cell,
                                   bool *done)
{
    struct tab_out_cell out = { .family = cell->family->name,
                                .qualifier = cell->qualifier,
                                .value = cell->value,
                                .timestamp_us = cell->timestamp_us };
    filter->effort = 0;
    filter->steps_left += STEPS_A_NODE * filter->node_count;
    filter->bytes_left += COPIES * bytes_of(&out);
    filter->copied = -bytes_of(&out);
    filter->is_behind_list = false;
    push(filter, filter->first, &out);
    /* With a plain row limit at the top, or behind the last listed column, the rest of the row need
     * not be read. */
    struct tab_node *first = filter->first;
    *done = filter->is_behind_list ||
            (first && first->kind == NODE_ROW_LIMIT && first->seen >= first->count);
    return check(filter);
}

/* Decides the conditions that still hold cells. `all` lists nodes in the order in which cells reach
 * them. So at the end of a predicate, the conditions before it and in it have let their cells
 * go. */
struct base_status tab_filter_end(struct tab_filter *filter)
{
    for (struct tab_node *node = filter->all; node; node = node->all_next) {
        if (node->kind == NODE_PREDICATE_END)
            release(filter, node->fork, node->fork->branches[node->fork->matched ? 1 : 2]);
    }
    return check(filter);
}

/* Begins the pass for the first predicate that ends at `from` or later, or else the last pass. */
static void begin_pass(struct tab_filter *filter, struct tab_node *from)
{
    while (from && from->kind != NODE_PREDICATE_END)
        from = from->all_next;
    filter->deciding = from;
    filter->has_passes = true;
    filter->shortcuts |= TAB_FILTER_MADE_PASSES;
    for (struct tab_node *node = filter->all; node; node = node->all_next) {
        node->seen = 0;
        node->matched &= node->decided;
        node->held = NULL;
    }
}

struct base_status tab_filter_step(struct tab_filter *filter, struct tab_row_reader *reader,
                                   int64_t *seen, bool *more)
{
    struct tab_cell_view cell;
    filter->lacks_value = false;
    filter->reader_limits_columns = reader->hint.column_cells > 0;
    if (filter->reorders && tab__may_begin_passes(filter))
        begin_pass(filter, filter->all);
    bool done = !tab_row_reader_next_cell(reader, &cell);
    if (!done && !filter->lacks_value &&
        (!filter->subset ||
         tab_subset_has_column(filter->subset, cell.family->name, &cell.qualifier))) {
        ++*seen;
        BASE_TRY(tab_filter_push(filter, &cell, &done));
    }
    *more = true;
    if (filter->deciding && (done || filter->deciding->fork->matched)) {
        filter->deciding->fork->decided = true;
        begin_pass(filter, filter->deciding->all_next);
    } else if (done) {
        *more = false;
        reader->shortcuts |= filter->shortcuts;
        return tab_filter_end(filter);
    } else if (filter->lacks_value ||
               (filter->held_cells > HELD_CELLS_MAX && tab__may_begin_passes(filter))) {
        begin_pass(filter, filter->all);
    } else {
        return BASE_STATUS_OK;
    }
    tab_row_reader_rewind(reader);
    return BASE_STATUS_OK;
}
