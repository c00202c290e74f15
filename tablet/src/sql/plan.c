/* plan.c: decides what to read, and which work can be left out. It runs for each execution, when
 * the parameters are known, so they narrow a read as literals do. */
#include <stdlib.h>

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
    if (before->kind == STAGE_SORT && !query->options.naive)
        before->stop = limit->stop;
    if (limit->seen >= limit->stop)
        query->first = query->at = at;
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

static bool sorts_by_key(const struct sql_stage *stage, bool keys_differ)
{
    return stage->kind == STAGE_SORT && stage->exprs.at[0]->op == OP_SLOT &&
           stage->exprs.at[0]->index == SQL_KEY_SLOT && (keys_differ || stage->exprs.count == 1);
}

/* Follows the stages as long as each treats a row of the table without regard to the others. Their
 * conditions can narrow the read, and the read can do their ORDER BY _key. */
static void plan_read(struct sql_query *query)
{
    Google__Bigtable__V2__ReadRowsRequest *reads = query->scan.reads;
    struct sql_exprs conditions = { 0 };
    struct sql_stage *stage;
    bool row_for_row = true;
    for (size_t at = 1;; at++) {
        stage = query->stages[at];
        if (sorts_by_key(stage, row_for_row)) {
            reads->reversed = !!(stage->node->kids[0]->flags & SQL_DESCENDING);
            *stage = (struct sql_stage){ STAGE_PROJECT };
        } else if (stage->kind == STAGE_FILTER) {
            add_conditions(query, &conditions, stage->exprs);
        } else if (stage->kind == STAGE_UNNEST || stage->kind == STAGE_UNPACK) {
            row_for_row = false;
        } else if (stage->kind != STAGE_PROJECT) {
            break;
        }
    }
    if (sql_push_down(query, conditions) && row_for_row && stage->kind == STAGE_LIMIT &&
        stage->stop <= INT64_MAX)
        reads->rows_limit = (int64_t)(stage->stop - stage->seen);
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
