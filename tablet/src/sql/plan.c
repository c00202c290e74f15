/* plan.c: decides what to read, and which work can be left out. It runs for each execution, when
 * the parameters are known, so they narrow a read as literals do. */
#include <stdlib.h>

#include "ranges.h"
#include "resolve.h"

/* ---- constants ---- */

/* Lets IN search a constant list by halves. NaN equals nothing, so floats are left alone. */
static void sort_in_list(struct sql_query *query, struct sql_expr *in)
{
    static const struct sql_function sorted = { "IN", sql_fn_in_sorted, .flags = SQL_CHEAP };
    struct sql_value list = in->args.at[1]->value;
    enum sql_kind kind = in->args.at[0]->type->kind;
    if (list.kind != SQL_ARRAY || list.count == 0 || sql_is_list(kind) || sql_is_float(kind) ||
        !sql_spend(&query->work, list.count * SQL_EFFORT_SORT + list.weight))
        return;
    struct sql_value *items =
        base_arena_memdup(&query->arena, list.items, list.count * sizeof(*items));
    qsort(items, list.count, sizeof(*items), sql_order);
    in->args.at[1] = sql_expr_copy(query, in->args.at[1]);
    in->args.at[1]->value.items = items;
    in->function = &sorted;
    sql_shortcut(query, "sql list sorted");
}

/* Computes what is the same for all rows. Returns whether that is all of `exprs`. An expression
 * that fails stays as it is, because no row may ever reach it. */
static bool fold(struct sql_query *query, struct sql_exprs exprs)
{
    bool all = true;
    for (size_t i = 0; i < exprs.count && sql_spend(&query->work, SQL_EFFORT_NODE); i++) {
        struct sql_expr *expr = exprs.at[i];
        if (fold(query, expr->args) && expr->op != OP_SLOT && expr->op != OP_AGGREGATE) {
            struct sql_value value = sql_eval(query, expr);
            if (!sql_failed(&query->work))
                *expr = (struct sql_expr){ OP_VALUE, .type = expr->type, .node = expr->node,
                                           .value = value };
            sql_forgive(&query->work);
        } else if (expr->function && expr->function->fn == sql_fn_in) {
            sort_in_list(query, expr);
        }
        all &= expr->op == OP_VALUE;
    }
    return all;
}

static int64_t number_of(struct sql_query *query, const struct sql_expr *expr, int64_t least,
                         const char *rule)
{
    struct sql_value value = sql_eval(query, expr);
    if (value.kind != SQL_NULL && value.i >= least)
        return value.i;
    sql_wrong(&query->source, expr->node->at, "%s", rule);
    return 0;
}

static void plan_versions(struct sql_query *query)
{
    struct sql_scan *scan = &query->scan;
    scan->to_us = INT64_MAX;
    scan->versions = scan->history ? INT64_MAX : 1;
    if (scan->args[ARG_LATEST_N])
        scan->versions =
            number_of(query, scan->args[ARG_LATEST_N], 1, "latest_n must be at least 1");
    for (int arg = 0; arg < ARG_LATEST_N; arg++) {
        if (!scan->args[arg])
            continue;
        int64_t us =
            number_of(query, scan->args[arg], INT64_MIN, "A table's argument must not be NULL");
        us += arg != ARG_AFTER_OR_EQUAL && arg != ARG_BEFORE;
        if (arg == ARG_AFTER || arg == ARG_AFTER_OR_EQUAL)
            scan->from_us = us > scan->from_us ? us : scan->from_us;
        else
            scan->to_us = us < scan->to_us ? us : scan->to_us;
    }
}

static void plan_limit(struct sql_query *query, size_t at)
{
    static const char rule[] = "LIMIT and OFFSET must not be negative or NULL";
    struct sql_stage *limit = query->stages[at], *before = query->stages[at - 1];
    limit->skip = (uint64_t)number_of(query, limit->exprs.at[1], 0, rule);
    limit->stop = (uint64_t)number_of(query, limit->exprs.at[0], 0, rule) + limit->skip;
    if (before->kind == STAGE_SORT && !query->options.naive) {
        sql_shortcut(query, "sql sort keeps only its limit");
        before->stop = limit->stop;
    }
    if (limit->seen >= limit->stop)
        query->first = query->at = at;
}

/* ---- ORDER BY ---- */

/* What the stages so far do with the rows of the table. */
struct reading {
    struct sql_exprs conditions;
    const struct tab_span
        *bounds; /* of the key's fields, by the conditions before the first sort */
    bool row_for_row;
    struct sql_stage *unpack; /* if no other stage makes several rows of one */
};

static bool is_slot(const struct sql_expr *expr, size_t slot)
{
    return expr->op == OP_SLOT && expr->index == slot;
}

/* Whether keys with equal fields before this one are in its order. Nothing stops a client from
 * writing negative big-endian numbers, or texts with bytes that sort before the delimiter. */
static bool field_sorts(const struct sql_key_format *key, size_t index, struct tab_span bounds,
                        unsigned flags)
{
    const struct sql_key_part *type = &key->fields[index];
    if (type->big_endian)
        return base_bytes_cmp(bounds.start, SQL_FIRST_NEGATIVE) >= 0 ||
               (bounds.end.len && base_bytes_cmp(bounds.end, SQL_FIRST_NEGATIVE) <= 0);
    if (type->nullable && bounds.start.len == 0)
        return !(flags & SQL_DESCENDING) == !(flags & SQL_NULLS_LAST);
    return key->layout != KEY_DELIMITED || !sql_is_text(type->kind) || index + 1 == key->count;
}

/* How far a read in one direction does the work of a sort. */
struct order {
    size_t terms; /* of ORDER BY */
    bool unique;  /* no two keys are equal in those */
    bool reversed;
};

/* A field with only one possible value counts neither in the key nor in ORDER BY. */
static struct order key_order(const struct sql_query *query, const struct sql_stage *sort,
                              const struct tab_span *bounds)
{
    const struct sql_key_format *key = &query->scan.key;
    struct order order = { .reversed = query->scan.reads->reversed };
    bool directed = false;
    for (size_t next = 0, field;; order.terms++) {
        while (next < key->count && bounds[next].point)
            next++;
        order.unique |= key->count && next == key->count;
        if (order.unique || order.terms == sort->exprs.count)
            return order;
        const struct sql_expr *term = sort->exprs.at[order.terms];
        unsigned flags = sort->node->kids[order.terms]->flags;
        bool is_field = sql_is_key_field(query, term, &field);
        if (is_field && (field < next || bounds[field].point))
            continue;
        if (directed && order.reversed != !!(flags & SQL_DESCENDING))
            return order;
        if (is_slot(term, SQL_KEY_SLOT))
            order.unique = true;
        else if (is_field && field == next && field_sorts(key, field, bounds[field], flags))
            next++;
        else
            return order;
        order.reversed = flags & SQL_DESCENDING;
        directed = true;
    }
}

/* Lets the read and UNPACK give the rows in the order of `sort`. False: they cannot. */
static bool read_in_order(struct sql_query *query, struct reading *reading,
                          const struct sql_stage *sort)
{
    struct sql_scan *scan = &query->scan;
    struct sql_stage *unpack = reading->unpack;
    struct sql_exprs terms = sort->exprs;
    if (is_slot(terms.at[0], SQL_KEY_SLOT) && (reading->row_for_row || terms.count == 1)) {
        scan->reads->reversed = !!(sort->node->kids[0]->flags & SQL_DESCENDING);
        return true;
    }
    reading->bounds = reading->bounds ?: sql_key_bounds(query, reading->conditions);
    struct order order = key_order(query, sort, reading->bounds);
    size_t at = order.terms, field;
    while (order.unique && at < terms.count &&
           (reading->row_for_row || sql_is_key_field(query, terms.at[at], &field)))
        at++;
    if (at < terms.count &&
        !(order.unique && unpack && is_slot(terms.at[at], unpack->slot + unpack->exprs.count)))
        return false;
    if (scan->last_key.len && !scan->ordered_by_fields) /* the token is from a server that sorts */
        return false;
    if (at < terms.count)
        unpack->oldest_first = !(sort->node->kids[at]->flags & SQL_DESCENDING);
    scan->reads->reversed = order.reversed;
    scan->ordered_by_fields = true;
    return true;
}

/* ---- the read ---- */

static void add_conditions(struct sql_query *query, struct sql_exprs *conditions,
                           struct sql_exprs exprs)
{
    for (size_t i = 0; i < exprs.count; i++)
        if (exprs.at[i]->op == OP_AND)
            add_conditions(query, conditions, exprs.at[i]->args);
        else
            sql_add(query, conditions, exprs.at[i]);
}

/* Whether UNPACK gives at least one row for each that is read. Unlike a materialized view, a table
 * may get a family that the query does not know. */
static bool unpacks_every_row(const struct sql_query *query, const struct sql_stage *unpack)
{
    bool all = unpack && query->scan.table.view_key.len;
    for (size_t family = 0; all && family < query->scan.table.family_count; family++) {
        all = false;
        for (size_t i = 0; i < unpack->exprs.count; i++)
            all |= is_slot(unpack->exprs.at[i], SQL_FAMILY_SLOT + family);
    }
    return all;
}

/* Follows the stages as long as each treats a row of the table without regard to the others. Their
 * conditions can narrow the read, and the read can do an ORDER BY in the order of the keys. */
static void plan_read(struct sql_query *query)
{
    struct reading reading = { .row_for_row = true };
    struct sql_stage *stage;
    for (size_t at = 1;; at++) {
        stage = query->stages[at];
        if (stage->kind == STAGE_SORT && read_in_order(query, &reading, stage)) {
            sql_shortcut(query, query->scan.ordered_by_fields ? "sql read in the order of fields"
                                : query->scan.reads->reversed ? "sql read backwards"
                                                              : "sql read forwards");
            *stage = (struct sql_stage){ STAGE_PROJECT };
        } else if (stage->kind == STAGE_FILTER) {
            add_conditions(query, &reading.conditions, stage->exprs);
        } else if (stage->kind == STAGE_UNNEST || stage->kind == STAGE_UNPACK) {
            reading.unpack = reading.row_for_row && stage->kind == STAGE_UNPACK ? stage : NULL;
            reading.row_for_row = false;
        } else if (stage->kind != STAGE_PROJECT) {
            break;
        }
    }
    if (sql_push_down(query, reading.conditions) && stage->kind == STAGE_LIMIT &&
        stage->stop <= INT64_MAX &&
        (reading.row_for_row || unpacks_every_row(query, reading.unpack))) {
        sql_shortcut(query, "sql limit pushed down");
        query->scan.reads->rows_limit = (int64_t)(stage->stop - stage->seen);
    }
}

void sql_plan(struct sql_query *query)
{
    struct sql_scan *scan = &query->scan;
    for (size_t i = 0; i < query->stage_count && !query->options.naive; i++) {
        fold(query, query->stages[i]->exprs);
        fold(query, query->stages[i]->carried);
    }
    for (size_t i = 0; i < query->stage_count; i++)
        if (query->stages[i]->kind == STAGE_LIMIT)
            plan_limit(query, i);
    plan_versions(query);
    if (sql_failed(&query->work) || query->over || query->stages[query->first]->kind != STAGE_SCAN)
        return;
    scan->reads = CH_MESSAGE(&query->arena, Google__Bigtable__V2__ReadRowsRequest,
                             google__bigtable__v2__read_rows_request);
    scan->reads->table_name = ch_data_of(scan->table.name);
    if (!query->options.naive)
        plan_read(query);
}
