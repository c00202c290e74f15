/* pushdown.c: makes the row set and the RowFilter of a query's read. The stages still check all
 * that is pushed down, so a read may always return more than they need.
 *
 * The filter is a chain: the time range, the newest versions, the columns that are used, and a
 * condition for each test of a cell's value. */
#include <ctype.h>
#include <sys/param.h>

#include "ranges.h"
#include "resolve.h"

typedef Google__Bigtable__V2__RowFilter row_filter;
#define KIND(name) GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_##name

/* Together they stay below the 20 KiB that a RowFilter may have. */
enum {
    COLUMNS_BYTES_MAX = 8192,
    REGEX_BYTES_MAX = 6144, /* a part of those */
    TESTS_MAX = 4,
    TEST_BYTES_MAX = 2048,
    TEST_RANGES_MAX = 32,
    COLUMN_RANGES_MAX = 32 /* of one family; each cell is compared with all of them */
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

static void add_range(struct sql_query *query, struct filters *list, size_t family,
                      struct tab_span qualifiers)
{
    Google__Bigtable__V2__ColumnRange *range = CH_MESSAGE(
        &query->arena, Google__Bigtable__V2__ColumnRange, google__bigtable__v2__column_range);
    add(&query->arena, list, KIND(COLUMN_RANGE_FILTER))->column_range_filter = range;
    range->family_name = ch_data_of(query->scan.table.families[family].name);
    if (qualifiers.start.len)
        range->start_qualifier_case =
            GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_CLOSED;
    if (qualifiers.end.len)
        range->end_qualifier_case =
            GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_OPEN;
    range->start_qualifier_closed = ch_data_of(qualifiers.start);
    range->end_qualifier_open = ch_data_of(qualifiers.end);
}

static void put_literal(struct base_buf *regex, struct base_bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        base_buf_printf(regex, isalnum(text.data[i]) ? "%c" : "\\x%02x", text.data[i]);
}

/* One range around all the qualifiers, and if possible a regular expression that lists them. */
static void add_many(struct sql_query *query, struct filters *list, size_t family,
                     struct sql_ranges qualifiers)
{
    struct base_arena *arena = &query->arena;
    const struct tab_span *span = qualifiers.spans, *end = span + qualifiers.count;
    struct filters both = { 0 };
    struct base_buf regex = { 0 };
    sql_shortcut(query, "sql many columns pushed down");
    add_range(query, &both, family, (struct tab_span){ span->start, end[-1].end });
    for (;
         span < end && sql_span_is_point(*span) && regex.len + 4 * span->end.len < REGEX_BYTES_MAX;
         span++) {
        if (span > qualifiers.spans)
            base_buf_put_u8(&regex, '|');
        put_literal(&regex, span->start);
    }
    if (span == end)
        add(arena, &both, KIND(COLUMN_QUALIFIER_REGEX_FILTER))->column_qualifier_regex_filter =
            ch_data_of(base_bytes_dup(arena, base_buf_bytes(&regex)));
    base_buf_free(&regex);
    SQL_PUSH(arena, list->at, list->count, all_of(arena, both));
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

static void add_times(struct sql_query *query, struct filters *list)
{
    struct base_arena *arena = &query->arena;
    const struct sql_scan *scan = &query->scan;
    if (scan->from_us > 0 || scan->to_us < INT64_MAX) {
        sql_shortcut(query, "sql times pushed down");
        Google__Bigtable__V2__TimestampRange *range = CH_MESSAGE(
            arena, Google__Bigtable__V2__TimestampRange, google__bigtable__v2__timestamp_range);
        range->start_timestamp_micros = scan->from_us;
        range->end_timestamp_micros = scan->to_us < INT64_MAX ? scan->to_us : 0;
        add(arena, list, KIND(TIMESTAMP_RANGE_FILTER))->timestamp_range_filter = range;
    }
}

static void add_versions(struct sql_query *query, struct filters *list)
{
    if (query->scan.versions <= INT32_MAX)
        add(&query->arena, list, KIND(CELLS_PER_COLUMN_LIMIT_FILTER))
            ->cells_per_column_limit_filter = (int32_t)query->scan.versions;
}

/* Adds the first cell that passes `chain`, without its value. */
static void add_first_cell(struct base_arena *arena, struct filters *list, struct filters chain)
{
    add(arena, &chain, KIND(CELLS_PER_ROW_LIMIT_FILTER))->cells_per_row_limit_filter = 1;
    add(arena, &chain, KIND(STRIP_VALUE_TRANSFORMER))->strip_value_transformer = true;
    SQL_PUSH(arena, list->at, list->count, all_of(arena, chain));
}

/* ---- the columns that are used ---- */

struct uses {
    struct sql_ranges *qualifiers; /* of each family; not yet sorted */
    int64_t versions;              /* the query looks at so many of a column's newest cells */
    bool needs_cell;               /* a row that has none of these columns gives no result */
};

/* The family whose values or times are in the slot. For any other slot the number is too great. */
static size_t family_in(const struct sql_query *query, size_t slot)
{
    size_t times = query->scan.time_slot;
    return slot - (times && slot >= times ? times : SQL_FAMILY_SLOT);
}

static bool is_family(const struct sql_query *query, const struct sql_expr *expr)
{
    return expr->op == OP_SLOT && family_in(query, expr->index) < query->scan.table.family_count;
}

/* Whether it is fn(family, 'qualifier'), with a qualifier that fits into a filter. */
static bool is_column(const struct sql_query *query, const struct sql_expr *expr,
                      sql_function_fn *fn)
{
    return expr->op == OP_CALL && expr->function->fn == fn && is_family(query, expr->args.at[0]) &&
           expr->args.at[1]->value.kind == SQL_BYTES &&
           expr->args.at[1]->value.text.len <= TEST_BYTES_MAX;
}

static struct tab_span qualifier_of(struct sql_query *query, const struct sql_expr *column)
{
    struct base_bytes name = column->args.at[1]->value.text;
    return (struct tab_span){ name, tab_key_after(&query->arena, name) };
}

static void note(struct sql_query *query, struct uses *uses, const struct sql_expr *family,
                 struct tab_span qualifiers, int64_t versions)
{
    struct sql_ranges *ranges = &uses->qualifiers[family_in(query, family->index)];
    SQL_PUSH(&query->arena, ranges->spans, ranges->count, qualifiers);
    uses->versions = MAX(uses->versions, versions);
}

/* `versions`: if one of `exprs` is a column's history, only so many of its cells matter. */
static void note_uses(struct sql_query *query, struct uses *uses, struct sql_exprs exprs,
                      int64_t versions)
{
    for (size_t i = 0; i < exprs.count; i++) {
        const struct sql_expr *expr = exprs.at[i];
        struct sql_expr *const *args = expr->args.at;
        if (is_family(query, expr))
            note(query, uses, expr, (struct tab_span){ 0 }, INT64_MAX);
        else if (is_column(query, expr, sql_fn_map_get))
            note(query, uses, args[0], qualifier_of(query, expr), versions);
        else if (is_column(query, expr, sql_fn_map_contains))
            note(query, uses, args[0], qualifier_of(query, expr), 1);
        else if (expr->op == OP_CALL && expr->function->fn == sql_fn_element &&
                 args[1]->value.kind == SQL_INT64)
            note_uses(query, uses, expr->args, MIN(args[1]->value.i, INT64_MAX - 1) + 1);
        else
            note_uses(query, uses, expr->args, INT64_MAX);
    }
}

/* Conditions on the keys of UNNEST(MAP_KEYS(family)) or UNNEST(MAP_ENTRIES(family)) say which
 * columns it needs, unless it numbers them or is an outer join. False: nothing was noted. */
static bool note_unnest(struct sql_query *query, struct uses *uses, const struct sql_stage *stage,
                        struct sql_exprs conditions)
{
    const struct sql_expr *array = stage->exprs.at[0];
    const char *name = array->op == OP_CALL ? array->function->name : "";
    bool entries = strcmp(name, "MAP_ENTRIES") == 0;
    if ((!entries && strcmp(name, "MAP_KEYS") != 0) || !is_family(query, array->args.at[0]) ||
        stage->node->flags & SQL_OUTER || stage->node->kids[0]->text.len)
        return false;
    struct sql_expr element = { OP_SLOT, .type = sql_element(array->type), .node = array->node,
                                .index = stage->slot };
    struct sql_ranges keys = sql_ranges_of(query, &(struct sql_expr){ OP_AND, .args = conditions },
                                           entries ? sql_new_field(query, &element, 0) : &element);
    if (keys.count == 0 || sql_ranges_are_everything(keys))
        return false;
    for (size_t i = 0; i < keys.count; i++)
        note(query, uses, array->args.at[0], keys.spans[i], entries ? INT64_MAX : 1);
    sql_shortcut(query, "sql columns of UNNEST pushed down");
    uses->needs_cell = true;
    return true;
}

static struct uses uses_of(struct sql_query *query, struct sql_exprs conditions)
{
    struct uses uses = {
        BASE_NEW_ARRAY(&query->arena, struct sql_ranges, query->scan.table.family_count), 1
    };
    for (size_t i = 0; i < query->stage_count; i++) {
        const struct sql_stage *stage = query->stages[i];
        if (stage->kind != STAGE_UNNEST || !note_unnest(query, &uses, stage, conditions))
            note_uses(query, &uses, stage->exprs, INT64_MAX);
        if (stage->kind != STAGE_SORT) /* which only hands its slots on */
            note_uses(query, &uses, stage->carried, INT64_MAX);
    }
    return uses;
}

/* ReadRows leaves out a row of which no cell passes, but SQL shows it with NULLs. So its first
 * cell passes too, without its value, unless the query needs a certain cell anyway. */
static void add_columns(struct sql_query *query, struct filters *chain, struct uses uses)
{
    struct base_arena *arena = &query->arena;
    size_t family_count = query->scan.table.family_count, whole = 0;
    struct filters columns = { 0 }, families = { 0 };
    for (size_t i = 0; i < family_count; i++) {
        struct sql_ranges qualifiers = sql_ranges_unite(uses.qualifiers[i]);
        whole += sql_ranges_are_everything(qualifiers);
        if (qualifiers.count)
            add_range(query, &families, i, (struct tab_span){ 0 });
        if (qualifiers.count > COLUMN_RANGES_MAX)
            add_many(query, &columns, i, qualifiers);
        else
            for (size_t j = 0; j < qualifiers.count; j++)
                add_range(query, &columns, i, qualifiers.spans[j]);
    }
    if (ch_proto_size(&any_of(arena, columns)->base) > COLUMNS_BYTES_MAX)
        columns = families;
    if (!uses.needs_cell)
        add_first_cell(arena, &columns, (struct filters){ 0 });
    row_filter *filter = any_of(arena, columns);
    if (whole < family_count && ch_proto_size(&filter->base) <= COLUMNS_BYTES_MAX) {
        sql_shortcut(query, "sql columns pushed down");
        SQL_PUSH(arena, chain->at, chain->count, filter);
    }
}

/* Matches the qualifiers by at most `prefix_len` of their first bytes. It stops when it has become
 * too long for a filter. */
static struct base_bytes regex_of(struct base_arena *arena, struct sql_ranges qualifiers,
                                  size_t prefix_len)
{
    struct base_buf regex = { 0 };
    struct base_bytes last = BASE_BYTES_EMPTY;
    for (size_t i = 0; i < qualifiers.count && regex.len <= COLUMNS_BYTES_MAX; i++) {
        struct base_bytes name = qualifiers.spans[i].start;
        struct base_bytes prefix = base_bytes(name.data, MIN(name.len, prefix_len));
        if (i && base_bytes_eq(prefix, last))
            continue;
        if (i)
            base_buf_put_u8(&regex, '|');
        put_literal(&regex, last = prefix);
        if (prefix.len == prefix_len)
            base_buf_put_str(&regex, "\\C*");
    }
    return base_buf_keep(arena, &regex);
}

static bool are_points(struct sql_ranges qualifiers)
{
    for (size_t i = 0; i < qualifiers.count; i++)
        if (!sql_span_is_point(qualifiers.spans[i]))
            return false;
    return true;
}

/* A range of columns is refused once its family is dropped, but a regular expression is not. */
static struct filters columns_by_name(struct sql_query *query, struct uses uses, size_t prefix_len)
{
    struct base_arena *arena = &query->arena;
    struct filters columns = { 0 };
    for (size_t i = 0; i < query->scan.table.family_count; i++) {
        struct filters both = { 0 };
        struct base_buf name = { 0 };
        if (uses.qualifiers[i].count == 0)
            continue;
        put_literal(&name, query->scan.table.families[i].name);
        add(arena, &both, KIND(FAMILY_NAME_REGEX_FILTER))->family_name_regex_filter =
            ch_data_of(base_buf_keep(arena, &name));
        if (prefix_len && are_points(uses.qualifiers[i]))
            add(arena, &both, KIND(COLUMN_QUALIFIER_REGEX_FILTER))->column_qualifier_regex_filter =
                ch_data_of(regex_of(arena, uses.qualifiers[i], prefix_len));
        SQL_PUSH(arena, columns.at, columns.count, all_of(arena, both));
    }
    return columns;
}

const Google__Bigtable__V2__RowFilter *sql_lasting_filter(struct sql_query *query)
{
    struct base_arena *arena = &query->arena;
    struct uses uses = uses_of(query, (struct sql_exprs){ 0 });
    struct filters chain = { 0 }, times = { 0 };
    for (size_t i = 0; i < query->scan.table.family_count; i++)
        uses.qualifiers[i] = sql_ranges_unite(uses.qualifiers[i]);
    /* If the names do not fit into a filter, ever shorter beginnings stand for them. */
    struct filters columns;
    for (size_t prefix_len = TEST_BYTES_MAX;; prefix_len = prefix_len * 3 / 4) {
        columns = columns_by_name(query, uses, prefix_len);
        if (!prefix_len || ch_proto_size(&any_of(arena, columns)->base) <= COLUMNS_BYTES_MAX)
            break;
    }
    add_first_cell(arena, &columns, (struct filters){ 0 });
    /* With a time range, a row exists for the query if any of its columns has a cell in there. */
    add_times(query, &times);
    if (times.count)
        add_first_cell(arena, &columns, times);
    /* With an upper bound, the newest cells of a column are not those that the query sees. */
    if (query->scan.to_us == INT64_MAX)
        add_versions(query, &chain);
    row_filter *filter = any_of(arena, columns);
    if (ch_proto_size(&filter->base) <= 2 * COLUMNS_BYTES_MAX)
        SQL_PUSH(arena, chain.at, chain.count, filter);
    return all_of(arena, chain);
}

/* ---- the times that UNPACK needs ---- */

static bool uses_only_key(const struct sql_query *query, const struct sql_expr *expr)
{
    size_t field;
    bool only =
        expr->op != OP_SLOT || expr->index == SQL_KEY_SLOT || sql_is_key_field(query, expr, &field);
    for (size_t i = 0; only && i < expr->args.count; i++)
        only = uses_only_key(query, expr->args.at[i]);
    return only;
}

/* The UNPACK that gets the table's histories before anything else looks into them, or NULL. */
static const struct sql_stage *direct_unpack(const struct sql_query *query)
{
    for (size_t at = 1;; at++) {
        const struct sql_stage *stage = query->stages[at];
        if (stage->kind != STAGE_PROJECT && stage->kind != STAGE_FILTER)
            return stage->kind == STAGE_UNPACK ? stage : NULL;
        for (size_t i = 0; i < stage->exprs.count; i++) {
            const struct sql_expr *expr = stage->exprs.at[i];
            if (sql_is_list(expr->type->kind) ? !is_column(query, expr, sql_fn_map_get)
                                              : !uses_only_key(query, expr))
                return NULL;
        }
    }
}

/* Comparisons of _timestamp act as the table's arguments do. Not so with latest_n, which counts
 * the cells that they drop. Returns whether the times that are read all meet the test. */
static bool narrow_times(struct sql_query *query, const struct sql_stage *unpack,
                         const struct sql_expr *test)
{
    struct sql_scan *scan = &query->scan;
    if (!unpack || scan->versions < INT64_MAX || test->op != OP_CALL ||
        test->function->fn != sql_fn_compare)
        return false;
    bool mirrored = test->args.at[0]->op == OP_VALUE;
    const struct sql_expr *subject = test->args.at[mirrored];
    struct sql_value time = test->args.at[!mirrored]->value;
    int64_t outcomes = test->function->variant;
    if (subject->op != OP_SLOT || subject->index != unpack->slot + unpack->exprs.count ||
        time.kind != SQL_TIMESTAMP)
        return false;
    sql_shortcut(query, "sql times of UNPACK pushed down");
    if (!(outcomes & (mirrored ? SQL_GREATER : SQL_LESS)))
        scan->from_us = MAX(scan->from_us, time.i + !(outcomes & SQL_EQUAL));
    if (!(outcomes & (mirrored ? SQL_LESS : SQL_GREATER)))
        scan->to_us = MIN(scan->to_us, time.i + !!(outcomes & SQL_EQUAL));
    return outcomes != (SQL_LESS | SQL_GREATER);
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
    add_range(query, &predicate, cell->args.at[0]->index - SQL_FAMILY_SLOT,
              qualifier_of(query, cell));
    SQL_PUSH(arena, predicate.at, predicate.count, any_of(arena, values));
    Google__Bigtable__V2__RowFilter__Condition *test =
        CH_MESSAGE(arena, Google__Bigtable__V2__RowFilter__Condition,
                   google__bigtable__v2__row_filter__condition);
    test->predicate_filter = all_of(arena, predicate);
    test->true_filter = add(arena, &(struct filters){ 0 }, KIND(PASS_ALL_FILTER));
    test->true_filter->pass_all_filter = true;
    if (ch_proto_size(&test->base) > TEST_BYTES_MAX)
        return false;
    sql_shortcut(query, "sql value test pushed down");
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
    const struct sql_stage *unpack = conditions.count ? direct_unpack(query) : NULL;
    struct sql_exprs others = { 0 };
    for (size_t i = 0; i < conditions.count; i++) {
        struct sql_expr *condition = conditions.at[i];
        struct sql_ranges ranges = sql_ranges_of(query, condition, &key);
        if (!ranges.exact && !add_test(query, &tests, condition) &&
            !narrow_times(query, unpack, condition))
            sql_add(query, &others, condition);
        ranges.exact = true; /* sql_key_ranges answers for the others */
        keys = sql_ranges_intersect(query, keys, ranges);
    }
    if (others.count) {
        struct sql_ranges of_fields = sql_key_ranges(query, others);
        if (!sql_ranges_are_everything(of_fields))
            sql_shortcut(query, "sql key fields pushed down");
        keys = sql_ranges_intersect(query, keys, of_fields);
    }
    if (keys.count == 0 || scan->from_us >= scan->to_us) {
        sql_shortcut(query, "sql read left out");
        scan->reads = NULL;
        return false;
    }
    for (struct tab_span *span = keys.spans; span < keys.spans + keys.count; span++)
        span->point = span->start.len && sql_span_is_point(*span);
    scan->access = access_of(keys, rest);
    if (keys.spans->point)
        sql_shortcut(query, "sql row keys pushed down");
    else if (keys.count > 1)
        sql_shortcut(query, "sql row ranges pushed down");
    if (scan->last_key.len)
        sql_shortcut(query, "sql read resumed");
    struct uses uses = uses_of(query, conditions);
    uses.needs_cell |= tests.count > 0;
    if (uses.versions < scan->versions)
        sql_shortcut(query, "sql subscript pushed down");
    scan->versions = MIN(scan->versions, uses.versions);
    add_times(query, &chain);
    add_versions(query, &chain);
    add_columns(query, &chain, uses);
    for (size_t i = 0; i < tests.count; i++)
        SQL_PUSH(arena, chain.at, chain.count, tests.at[i]);
    scan->reads->rows = tab_rowset_make(keys.spans, keys.count, arena);
    scan->reads->filter = all_of(arena, chain);
    return keys.exact;
}
