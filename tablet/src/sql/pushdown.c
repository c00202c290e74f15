/* pushdown.c: makes the row set and the RowFilter of a query's read. The stages still check all
 * that is pushed down, so a read may always return more than they need.
 *
 * The filter is a chain: the time range, the newest versions, the columns that are used, and a
 * condition for each test of a cell's value. */
#include "ranges.h"

typedef Google__Bigtable__V2__RowFilter row_filter;
#define KIND(name) GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_##name

/* Together they stay below the 20 KiB that a RowFilter may have. */
enum {
    COLUMNS_BYTES_MAX = 8192,
    TESTS_MAX = 4,
    TEST_BYTES_MAX = 2048,
    TEST_RANGES_MAX = 32,
    QUALIFIERS_MAX = 32
};

/* ---- filters ---- */

struct filters {
    row_filter **at;
    size_t count;
};

static row_filter *add(struct base_arena *arena, struct filters *list,
                       Google__Bigtable__V2__RowFilter__FilterCase kind)
{
    row_filter *filter = CH_MESSAGE(arena, row_filter, google__bigtable__v2__row_filter);
    filter->filter_case = kind;
    SQL_PUSH(arena, list->at, list->count, filter);
    return filter;
}

static row_filter *all_of(struct base_arena *arena, struct filters list)
{
    if (list.count < 2)
        return list.count ? list.at[0] : NULL;
    row_filter *filter = add(arena, &(struct filters){ 0 }, KIND(CHAIN));
    filter->chain = CH_MESSAGE(arena, Google__Bigtable__V2__RowFilter__Chain,
                               google__bigtable__v2__row_filter__chain);
    filter->chain->filters = list.at;
    filter->chain->n_filters = list.count;
    return filter;
}

static row_filter *any_of(struct base_arena *arena, struct filters list)
{
    if (list.count == 1)
        return list.at[0];
    row_filter *filter = add(arena, &(struct filters){ 0 }, KIND(INTERLEAVE));
    filter->interleave = CH_MESSAGE(arena, Google__Bigtable__V2__RowFilter__Interleave,
                                    google__bigtable__v2__row_filter__interleave);
    filter->interleave->filters = list.at;
    filter->interleave->n_filters = list.count;
    return filter;
}

/* Without a qualifier: the whole family. */
static void add_column(struct sql_query *query, struct filters *list, size_t family,
                       const struct base_bytes *qualifier)
{
    Google__Bigtable__V2__ColumnRange *range = CH_MESSAGE(
        &query->arena, Google__Bigtable__V2__ColumnRange, google__bigtable__v2__column_range);
    add(&query->arena, list, KIND(COLUMN_RANGE_FILTER))->column_range_filter = range;
    range->family_name = ch_data_of(query->scan.table.families[family].name);
    if (!qualifier)
        return;
    range->start_qualifier_case =
        GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_CLOSED;
    range->end_qualifier_case =
        GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_CLOSED;
    range->start_qualifier_closed = range->end_qualifier_closed = ch_data_of(*qualifier);
}

static void add_values(struct base_arena *arena, struct filters *list, struct tab_span span)
{
    Google__Bigtable__V2__ValueRange *range =
        CH_MESSAGE(arena, Google__Bigtable__V2__ValueRange, google__bigtable__v2__value_range);
    add(arena, list, KIND(VALUE_RANGE_FILTER))->value_range_filter = range;
    range->start_value_case = GOOGLE__BIGTABLE__V2__VALUE_RANGE__START_VALUE_START_VALUE_CLOSED;
    range->start_value_closed = ch_data_of(span.start);
    range->end_value_case =
        span.end.len ? GOOGLE__BIGTABLE__V2__VALUE_RANGE__END_VALUE_END_VALUE_OPEN : 0;
    range->end_value_open = ch_data_of(span.end);
}

static void add_versions(struct base_arena *arena, struct filters *list,
                         const struct sql_scan *scan)
{
    if (scan->from_us > 0 || scan->to_us < INT64_MAX) {
        Google__Bigtable__V2__TimestampRange *range = CH_MESSAGE(
            arena, Google__Bigtable__V2__TimestampRange, google__bigtable__v2__timestamp_range);
        range->start_timestamp_micros = scan->from_us;
        range->end_timestamp_micros = scan->to_us < INT64_MAX ? scan->to_us : 0;
        add(arena, list, KIND(TIMESTAMP_RANGE_FILTER))->timestamp_range_filter = range;
    }
    if (scan->versions <= INT32_MAX)
        add(arena, list, KIND(CELLS_PER_COLUMN_LIMIT_FILTER))->cells_per_column_limit_filter =
            (int32_t)scan->versions;
}

/* ---- the columns that are used ---- */

struct use {
    bool whole;
    struct base_bytes *qualifiers;
    size_t count;
};

static bool is_family(const struct sql_query *query, const struct sql_expr *expr)
{
    return expr->op == OP_SLOT && expr->index - SQL_FAMILY_SLOT < query->scan.table.family_count;
}

/* Whether it is fn(family, 'qualifier'). */
static bool is_column(const struct sql_query *query, const struct sql_expr *expr,
                      sql_function_fn *fn)
{
    return expr->op == OP_CALL && expr->function->fn == fn && is_family(query, expr->args.at[0]) &&
           expr->args.at[1]->value.kind == SQL_BYTES;
}

static void note_qualifier(struct base_arena *arena, struct use *use, struct base_bytes qualifier)
{
    use->whole |= use->count == QUALIFIERS_MAX || qualifier.len > TEST_BYTES_MAX;
    for (size_t i = 0; i < use->count; i++)
        if (base_bytes_eq(use->qualifiers[i], qualifier))
            return;
    if (!use->whole)
        SQL_PUSH(arena, use->qualifiers, use->count, qualifier);
}

static void note_uses(struct sql_query *query, struct use *uses, struct sql_exprs exprs)
{
    for (size_t i = 0; i < exprs.count; i++) {
        const struct sql_expr *expr = exprs.at[i];
        if (is_family(query, expr))
            uses[expr->index - SQL_FAMILY_SLOT].whole = true;
        else if (is_column(query, expr, sql_fn_map_get) ||
                 is_column(query, expr, sql_fn_map_contains))
            note_qualifier(&query->arena, &uses[expr->args.at[0]->index - SQL_FAMILY_SLOT],
                           expr->args.at[1]->value.text);
        else
            note_uses(query, uses, expr->args);
    }
}

/* ReadRows leaves out a row of which no cell passes, but SQL shows it with NULLs. So its first
 * cell passes too, without its value, unless a test needs a certain cell anyway. */
static void add_columns(struct sql_query *query, struct filters *chain, bool tested)
{
    struct base_arena *arena = &query->arena;
    size_t family_count = query->scan.table.family_count, whole = 0;
    struct use *uses = BASE_NEW_ARRAY(arena, struct use, family_count);
    struct filters columns = { 0 }, first_cell = { 0 };
    for (size_t i = 0; i < query->stage_count; i++) {
        note_uses(query, uses, query->stages[i]->exprs);
        note_uses(query, uses, query->stages[i]->carried);
    }
    for (size_t i = 0; i < family_count; i++) {
        whole += uses[i].whole;
        if (uses[i].whole)
            add_column(query, &columns, i, NULL);
        for (size_t j = 0; !uses[i].whole && j < uses[i].count; j++)
            add_column(query, &columns, i, &uses[i].qualifiers[j]);
    }
    if (!tested) {
        add(arena, &first_cell, KIND(CELLS_PER_ROW_LIMIT_FILTER))->cells_per_row_limit_filter = 1;
        add(arena, &first_cell, KIND(STRIP_VALUE_TRANSFORMER))->strip_value_transformer = true;
        SQL_PUSH(arena, columns.at, columns.count, all_of(arena, first_cell));
    }
    row_filter *filter = any_of(arena, columns);
    if (whole < family_count && ch_proto_size(&filter->base) <= COLUMNS_BYTES_MAX)
        SQL_PUSH(arena, chain->at, chain->count, filter);
}

/* ---- conditions ---- */

static const struct sql_expr *first_cell_in(const struct sql_query *query,
                                            const struct sql_expr *expr)
{
    const struct sql_expr *found =
        is_column(query, expr, sql_fn_map_get) && expr->type->kind == SQL_BYTES ? expr : NULL;
    for (size_t i = 0; !found && i < expr->args.count; i++)
        found = first_cell_in(query, expr->args.at[i]);
    return found;
}

/* False: no filter says the same as the condition. */
static bool add_test(struct sql_query *query, struct filters *tests,
                     const struct sql_expr *condition)
{
    struct base_arena *arena = &query->arena;
    const struct sql_expr *cell = first_cell_in(query, condition);
    struct filters predicate = { 0 }, values = { 0 };
    if (!cell || tests->count == TESTS_MAX)
        return false;
    struct sql_ranges ranges = sql_ranges_of(query, condition, cell);
    if (!ranges.exact || ranges.count == 0 || ranges.count > TEST_RANGES_MAX)
        return false;
    for (size_t i = 0; i < ranges.count; i++)
        add_values(arena, &values, ranges.spans[i]);
    add_column(query, &predicate, cell->args.at[0]->index - SQL_FAMILY_SLOT,
               &cell->args.at[1]->value.text);
    SQL_PUSH(arena, predicate.at, predicate.count, any_of(arena, values));
    Google__Bigtable__V2__RowFilter__Condition *test =
        CH_MESSAGE(arena, Google__Bigtable__V2__RowFilter__Condition,
                   google__bigtable__v2__row_filter__condition);
    test->predicate_filter = all_of(arena, predicate);
    test->true_filter = add(arena, &(struct filters){ 0 }, KIND(PASS_ALL_FILTER));
    test->true_filter->pass_all_filter = true;
    if (ch_proto_size(&test->base) > TEST_BYTES_MAX)
        return false;
    add(arena, tests, KIND(CONDITION))->condition = test;
    return true;
}

/* The keys that a resumed query has not read yet. */
static struct tab_span unread(struct sql_query *query)
{
    struct base_bytes last = base_bytes_dup(&query->arena, base_buf_bytes(&query->scan.last_key));
    if (last.len == 0 || query->scan.reads->reversed)
        return (struct tab_span){ .end = last };
    return (struct tab_span){ .start = tab_key_after(&query->arena, last) };
}

/* `rest` is all that the query has not read yet. */
static const char *access_of(struct sql_ranges keys, struct tab_span rest)
{
    if (base_bytes_eq(keys.spans[0].start, rest.start) &&
        base_bytes_eq(keys.spans[0].end, rest.end))
        return "full scan";
    for (size_t i = 0; i < keys.count; i++)
        if (!keys.spans[i].point)
            return "row ranges";
    return "row keys";
}

bool sql_push_down(struct sql_query *query, struct sql_exprs conditions)
{
    struct base_arena *arena = &query->arena;
    struct sql_scan *scan = &query->scan;
    const struct sql_expr key = { OP_SLOT, .type = sql_scalar(SQL_BYTES), .index = SQL_KEY_SLOT };
    struct tab_span rest = unread(query);
    struct sql_ranges keys = { &rest, 1, true };
    struct filters chain = { 0 }, tests = { 0 };
    for (size_t i = 0; i < conditions.count; i++) {
        struct sql_ranges ranges = sql_ranges_of(query, conditions.at[i], &key);
        ranges.exact = ranges.exact || add_test(query, &tests, conditions.at[i]);
        keys = sql_ranges_intersect(query, keys, ranges);
        if (scan->table.key_schema)
            keys = sql_ranges_intersect(query, keys, sql_key_ranges(query, conditions.at[i]));
    }
    if (keys.count == 0 || scan->from_us >= scan->to_us) {
        scan->reads = NULL;
        return false;
    }
    for (struct tab_span *span = keys.spans; span < keys.spans + keys.count; span++)
        span->point = span->start.len && span->end.len == span->start.len + 1 &&
                      span->end.data[span->start.len] == 0 &&
                      base_bytes_starts_with(span->end, span->start);
    scan->access = access_of(keys, rest);
    add_versions(arena, &chain, scan);
    add_columns(query, &chain, tests.count > 0);
    for (size_t i = 0; i < tests.count; i++)
        SQL_PUSH(arena, chain.at, chain.count, tests.at[i]);
    scan->reads->rows = tab_rowset_make(keys.spans, keys.count, arena);
    scan->reads->filter = all_of(arena, chain);
    return keys.exact;
}
