/* ranges.c: see ranges.h. */
#include "ranges.h"

#include <stdlib.h>

#include "base/codec.h"
#include "resolve.h"

static void add(struct sql_query *query, struct sql_ranges *ranges, struct base_bytes start,
                struct base_bytes end)
{
    if (sql_spend(&query->work, SQL_EFFORT_SORT + start.len + end.len))
        SQL_PUSH(&query->arena, ranges->spans, ranges->count, { start, end });
}

static struct sql_ranges everything(struct sql_query *query, bool exact)
{
    struct sql_ranges all = { .exact = exact };
    add(query, &all, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
    return all;
}

bool sql_ranges_are_everything(struct sql_ranges ranges)
{
    return ranges.count == 1 && ranges.spans->start.len == 0 && ranges.spans->end.len == 0;
}

bool sql_span_is_point(struct tab_span span)
{
    return span.end.len > 0 && span.end.data[span.end.len - 1] == 0 &&
           base_bytes_eq(span.start, base_bytes(span.end.data, span.end.len - 1));
}

struct tab_span sql_span_of_prefix(struct base_arena *arena, struct base_bytes prefix)
{
    struct base_buf end = { 0 };
    if (!base_prefix_end(prefix, &end))
        base_buf_clear(&end);
    return (struct tab_span){ prefix, base_buf_keep(arena, &end) };
}

static bool ends_before(const struct tab_span *a, const struct tab_span *b)
{
    return a->end.len && (b->end.len == 0 || base_bytes_cmp(a->end, b->end) < 0);
}

static int by_start(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct tab_span *)a)->start, ((const struct tab_span *)b)->start);
}

struct sql_ranges sql_ranges_unite(struct sql_ranges ranges)
{
    if (ranges.count == 0)
        return ranges;
    qsort(ranges.spans, ranges.count, sizeof(*ranges.spans), by_start);
    struct tab_span *last = ranges.spans;
    for (const struct tab_span *span = last + 1; span < ranges.spans + ranges.count; span++)
        if (last->end.len && base_bytes_cmp(last->end, span->start) < 0)
            *++last = *span;
        else if (ends_before(last, span))
            last->end = span->end;
    ranges.count = (size_t)(last - ranges.spans) + 1;
    return ranges;
}

struct sql_ranges sql_ranges_intersect(struct sql_query *query, struct sql_ranges a,
                                       struct sql_ranges b)
{
    struct sql_ranges both = { .exact = a.exact && b.exact };
    if (sql_ranges_are_everything(b))
        return (struct sql_ranges){ a.spans, a.count, both.exact };
    if (query->work.effort > SQL_EFFORT_MAX / 2) /* better to read too much than to fail */
        return (struct sql_ranges){ a.spans, a.count, false };
    for (size_t i = 0, j = 0; i < a.count && j < b.count;) {
        struct tab_span span = a.spans[i];
        if (tab_span_clip(&span, b.spans[j].start, b.spans[j].end))
            add(query, &both, span.start, span.end);
        ++*(ends_before(&a.spans[i], &b.spans[j]) ? &i : &j);
    }
    return both;
}

/* NULL is the empty field. */
static struct base_bytes first_value(const struct sql_key_part *type)
{
    return base_bytes("\0", type->nullable);
}

/* Big-endian numbers wrap around: after the greatest bytes, which are -1, come the least. A span
 * without a number is left out, so that the planner sees when all numbers have one sign. */
static void add_wrapping(struct sql_query *query, struct sql_ranges *ranges,
                         struct base_bytes start, struct base_bytes end)
{
    int order = base_bytes_cmp(start, end);
    if (order > 0 && !base_bytes_eq(start, BASE_BYTES_LIT("\xff\xff\xff\xff\xff\xff\xff\xff\0")))
        add(query, ranges, start, BASE_BYTES_EMPTY);
    if (order < 0 || (order > 0 && !base_bytes_eq(end, BASE_BYTES_LIT("\0\0\0\0\0\0\0\0"))))
        add(query, ranges, order > 0 ? BASE_BYTES_EMPTY : start, end);
}

/* NaN sorts before all other floats, but of the comparisons only != is true for it. */
static void add_compared(struct sql_query *query, struct sql_ranges *ranges,
                         const struct sql_key_part *type, int64_t outcomes, struct sql_value value)
{
    struct base_arena *arena = &query->arena;
    bool unequal = outcomes == (SQL_LESS | SQL_GREATER);
    if (value.kind == SQL_NULL || (sql_is_nan(value) && !unequal) || sql_failed(&query->work))
        return;
    struct base_bytes first = type->big_endian ? SQL_FIRST_NEGATIVE : first_value(type);
    struct base_bytes at = sql_key_encode(arena, type, value), after = tab_key_after(arena, at);
    if (sql_is_float(value.kind) && !unequal)
        first = sql_key_encode(arena, type, sql_float(-INFINITY));
    if (outcomes & SQL_LESS)
        add_wrapping(query, ranges, first, at);
    if (outcomes & SQL_EQUAL || sql_is_nan(value))
        add(query, ranges, at, after);
    if (outcomes & SQL_GREATER && type->big_endian)
        add_wrapping(query, ranges, after, first);
    else if (outcomes & SQL_GREATER)
        add(query, ranges, after, BASE_BYTES_EMPTY);
}

static void add_prefix(struct sql_query *query, struct sql_ranges *ranges,
                       const struct sql_key_part *type, struct base_bytes prefix)
{
    add(query, ranges, sql_key_encode(&query->arena, type, sql_text(SQL_BYTES, prefix)),
        sql_span_of_prefix(&query->arena, prefix).end);
}

static void add_like(struct sql_query *query, struct sql_ranges *ranges,
                     const struct sql_key_part *type, struct base_bytes pattern)
{
    uint8_t *prefix = base_arena_alloc(&query->arena, pattern.len);
    size_t at = 0, len = 0;
    while (at < pattern.len && pattern.data[at] != '%' && pattern.data[at] != '_') {
        at += pattern.data[at] == '\\' && at + 1 < pattern.len;
        prefix[len++] = pattern.data[at++];
    }
    add_prefix(query, ranges, type, base_bytes(prefix, len));
    ranges->exact = at + 1 == pattern.len && pattern.data[at] == '%';
}

static struct sql_ranges of_call(struct sql_query *query, const struct sql_expr *call,
                                 const struct sql_expr *subject, const struct sql_key_part *type)
{
    sql_function_fn *fn = call->function->fn;
    int64_t outcomes = call->function->variant;
    bool mirrored = fn == sql_fn_compare && call->args.at[0]->op == OP_VALUE;
    const struct sql_expr *other = call->args.at[!mirrored];
    struct sql_value value = other->value;
    struct sql_ranges ranges = { .exact = true };
    if (other->op != OP_VALUE || !sql_same_expr(query, call->args.at[mirrored], subject))
        return everything(query, false);
    if (value.kind == SQL_ARRAY &&
        query->work.effort + value.count * SQL_EFFORT_SORT + value.weight > SQL_EFFORT_MAX / 2)
        return everything(query, false);
    if (mirrored)
        outcomes = (outcomes & SQL_EQUAL) | (outcomes & SQL_LESS ? SQL_GREATER : 0) |
                   (outcomes & SQL_GREATER ? SQL_LESS : 0);
    if (fn == sql_fn_compare)
        add_compared(query, &ranges, type, outcomes, value);
    else if (fn == sql_fn_in || fn == sql_fn_in_sorted)
        for (size_t i = 0; value.kind != SQL_NULL && i < value.count; i++)
            add_compared(query, &ranges, type, SQL_EQUAL, value.items[i]);
    else if (fn == sql_fn_starts_with && value.kind != SQL_NULL)
        add_prefix(query, &ranges, type, value.text);
    else if (fn == sql_fn_like && value.kind != SQL_NULL)
        add_like(query, &ranges, type, value.text);
    else
        return everything(query, false);
    return sql_ranges_unite(ranges);
}

static bool is_call(const struct sql_expr *expr, const char *name)
{
    return expr->op == OP_CALL && strcmp(expr->function->name, name) == 0;
}

/* Tests of a key's field that have no second operand. */
static struct sql_ranges of_unary(struct sql_query *query, const struct sql_expr *test,
                                  const struct sql_expr *subject, const struct sql_key_part *type)
{
    struct sql_ranges ranges = { .exact = true };
    bool negated = is_call(test, "NOT") || is_call(test, "IS FALSE");
    if (negated || is_call(test, "IS TRUE"))
        test = test->args.at[0];
    if (sql_same_expr(query, test, subject))
        add_compared(query, &ranges, type, SQL_EQUAL, sql_bool(!negated));
    else if (!is_call(test, "IS NULL") || !sql_same_expr(query, test->args.at[0], subject))
        return everything(query, false);
    else if (negated)
        add(query, &ranges, first_value(type), BASE_BYTES_EMPTY);
    else if (type->nullable)
        add(query, &ranges, BASE_BYTES_EMPTY, first_value(type));
    return ranges;
}

struct sql_ranges sql_ranges_of(struct sql_query *query, const struct sql_expr *condition,
                                const struct sql_expr *subject)
{
    struct sql_exprs args = condition->args;
    struct sql_ranges all = { .exact = true };
    struct sql_key_part type = { .kind = SQL_BYTES };
    size_t index;
    bool field = sql_is_key_field(query, subject, &index);
    if (field)
        type = query->scan.key.fields[index];
    if (condition->op == OP_CALL && args.count == 2)
        return of_call(query, condition, subject, &type);
    if (field && args.count < 2)
        return of_unary(query, condition, subject, &type);
    if (condition->op == OP_VALUE && !sql_is_true(condition->value))
        return all;
    if (condition->op == OP_OR) {
        for (size_t i = 0; i < args.count; i++) {
            struct sql_ranges one = sql_ranges_of(query, args.at[i], subject);
            all.exact &= one.exact;
            for (size_t j = 0; j < one.count; j++)
                add(query, &all, one.spans[j].start, one.spans[j].end);
        }
        return sql_ranges_unite(all);
    }
    all = everything(query, condition->op == OP_AND);
    for (size_t i = 0; condition->op == OP_AND && i < args.count; i++)
        all = sql_ranges_intersect(query, all, sql_ranges_of(query, args.at[i], subject));
    return all;
}
