/* plan.c: compiles a view's query, and checks that it can be kept up to date. See plan.h. */
#include "plan.h"

#include <stdlib.h>

#include "sql/resolve.h"

#define WRONG(node, ...) sql_wrong(&plan->query->source, (node)->at, __VA_ARGS__)

enum { VIEW_KEYS_MAX = 100, VIEW_COLUMNS_MAX = 500 };

/* ---- what a view cannot do ---- */

static void check_exprs(struct tab_mview_plan *plan, struct sql_exprs exprs)
{
    for (size_t i = 0; i < exprs.count && sql_spend(&plan->query->work, SQL_EFFORT_NODE); i++) {
        const struct sql_expr *expr = exprs.at[i];
        const char *name = expr->function ? expr->function->name : "";
        if (base_bytes_starts_with(base_bytes_str(name), BASE_BYTES_LIT("CURRENT_")))
            WRONG(expr->node, "A materialized view cannot use %s, whose value changes", name);
        if (expr->op == OP_AGGREGATE) {
            enum sql_merging merging = sql_total_merging(expr->function);
            plan->has_members |= merging != SQL_SUBTRACTS;
            if (expr->flags & SQL_DISTINCT)
                WRONG(expr->node, "A materialized view cannot aggregate with DISTINCT. "
                                  "HLL_COUNT.INIT estimates the number of distinct values");
            else if (merging == SQL_NO_MERGE || sql_is_list(expr->type->kind))
                WRONG(expr->node, "A materialized view cannot keep this aggregate: %s", name);
        }
        check_exprs(plan, expr->args);
    }
}

/* Finds the one stage that groups or sorts. */
static void check_stages(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    for (size_t i = 0; i < SQL_TABLE_ARGS; i++)
        check_exprs(plan, (struct sql_exprs){ &query->scan.args[i], query->scan.args[i] != NULL });
    for (size_t at = 0; at < query->stage_count; at++) {
        struct sql_stage *stage = query->stages[at];
        bool gathers = stage->kind == STAGE_GROUP || stage->kind == STAGE_SORT;
        check_exprs(plan, stage->exprs);
        check_exprs(plan, stage->carried);
        if (stage->kind == STAGE_LIMIT || stage->kind == STAGE_DISTINCT) {
            WRONG(stage->node, "A materialized view cannot have LIMIT or DISTINCT");
        } else if (gathers && !plan->group) {
            plan->group = stage;
            plan->group_at = at;
            plan->grouped = stage->kind == STAGE_GROUP;
        } else if (gathers) {
            WRONG(stage->node,
                  "A materialized view has one GROUP BY or one ORDER BY, and not both");
        } else if (plan->group && stage->kind != STAGE_OUTPUT &&
                   !(plan->grouped &&
                     (stage->kind == STAGE_FILTER || stage->kind == STAGE_PROJECT))) {
            WRONG(stage->node,
                  "The outermost query of a materialized view must have its GROUP BY or ORDER BY");
        }
    }
    if (!plan->group || plan->group->exprs.count == 0)
        WRONG(query->source.root, "A materialized view needs GROUP BY, or ORDER BY for an index. "
                                  "For one total, select '*' AS _key and group by that");
    else if (plan->group->exprs.count > VIEW_KEYS_MAX || query->row_type->count > VIEW_COLUMNS_MAX)
        WRONG(query->source.root, "A materialized view has at most %d keys and %d columns",
              VIEW_KEYS_MAX, VIEW_COLUMNS_MAX);
}

/* ---- keys ---- */

static struct sql_exprs outputs(const struct tab_mview_plan *plan)
{
    return plan->query->stages[plan->query->stage_count - 1]->exprs;
}

/* The expression whose value a slot holds, through SELECT lists and the keys of GROUP BY. */
static const struct sql_expr *origin(const struct sql_query *query, const struct sql_expr *expr)
{
    for (size_t at = query->stage_count; at-- > 0 && expr->op == OP_SLOT;) {
        const struct sql_stage *stage = query->stages[at];
        if ((stage->kind == STAGE_PROJECT || stage->kind == STAGE_GROUP) &&
            expr->index - stage->slot < stage->exprs.count)
            expr = stage->exprs.at[expr->index - stage->slot];
    }
    return expr;
}

static void find_columns(struct tab_mview_plan *plan)
{
    const struct sql_type *row = plan->query->row_type;
    plan->column_count = row->count;
    plan->columns = BASE_NEW_ARRAY(&plan->query->arena, struct tab_mview_column, row->count);
    plan->time_column = plan->time_key = TAB_NOWHERE;
    for (size_t i = 0; i < row->count; i++) {
        plan->columns[i] =
            (struct tab_mview_column){ row->fields[i].name, row->fields[i].type, TAB_NOWHERE };
        if (sql_is_word(row->fields[i].name, "_timestamp"))
            plan->time_column = (int)i;
    }
}

/* Makes a key of GROUP BY or ORDER BY the next field of the row key, or the cells' timestamp. */
static void place_key(struct tab_mview_plan *plan, size_t key)
{
    struct sql_query *query = plan->query;
    const struct sql_expr *expr = plan->group->exprs.at[key], *value = origin(query, expr);
    bool field = false, time = false;
    for (size_t i = 0; i < plan->column_count; i++) {
        if (!sql_same_expr(query, origin(query, outputs(plan).at[i]), value))
            continue;
        time |= (int)i == plan->time_column;
        field |= (int)i != plan->time_column;
        if ((int)i != plan->time_column && plan->columns[i].field == TAB_NOWHERE)
            plan->columns[i].field = (int)plan->field_count;
    }
    if (sql_is_list(expr->type->kind))
        WRONG(expr->node, "A materialized view cannot have a key of type %s",
              sql_type_name(&query->work, expr->type));
    else if (!plan->grouped && plan->group->node->kids[key]->flags)
        WRONG(plan->group->node->kids[key],
              "A materialized view cannot order with DESC or NULLS LAST, but its queries can");
    else if (field)
        SQL_PUSH(&query->arena, plan->fields, plan->field_count, key);
    else if (time)
        plan->time_key = (int)key;
    else
        WRONG(expr->node, "A materialized view must select each key of its GROUP BY or ORDER BY");
}

/* No two source rows may share a row of an index. The fields of a row key schema do not prove
 * that, because two keys can encode the same values. So _key is appended to them. */
static void make_index(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    struct sql_stage *stage = plan->group;
    struct sql_expr row_key = { OP_SLOT, .type = sql_scalar(SQL_BYTES), .node = stage->node,
                                .index = SQL_KEY_SLOT };
    struct sql_exprs keys = { 0 };
    bool unique = false;
    for (size_t i = 0; i < plan->field_count; i++) {
        sql_add(query, &keys, stage->exprs.at[plan->fields[i]]);
        unique |= sql_same_expr(query, keys.at[i], &row_key);
        plan->fields[i] = i;
    }
    if (!unique && !query->scan.table.key_schema)
        WRONG(stage->node,
              "An index must select the table's unmodified _key, and have it in ORDER BY");
    if (!unique) {
        SQL_PUSH(&query->arena, plan->fields, plan->field_count, keys.count);
        sql_add(query, &keys, sql_expr_copy(query, &row_key));
    }
    if (plan->time_column != TAB_NOWHERE) {
        plan->time_key = (int)keys.count;
        sql_add(query, &keys, outputs(plan).at[plan->time_column]);
    }
    for (size_t i = 0; i < plan->column_count; i++)
        sql_add(query, &keys, outputs(plan).at[i]);
    *stage = (struct sql_stage){ STAGE_GROUP, stage->node, keys, .slot = query->slot_count };
}

static void mark_slots(struct sql_exprs exprs, bool *used)
{
    for (size_t i = 0; i < exprs.count; i++) {
        if (exprs.at[i]->op == OP_SLOT)
            used[exprs.at[i]->index] = true;
        mark_slots(exprs.at[i]->args, used);
    }
}

/* An aggregate that only HAVING tests has no say in whether its group lacks input. */
static void find_selected(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    bool *used = BASE_NEW_ARRAY(&query->arena, bool, query->slot_count);
    mark_slots(outputs(plan), used);
    for (size_t at = query->stage_count - 1; --at > plan->group_at;) {
        const struct sql_stage *stage = query->stages[at];
        for (size_t i = 0; stage->kind == STAGE_PROJECT && i < stage->exprs.count; i++)
            if (used[stage->slot + i])
                mark_slots((struct sql_exprs){ &stage->exprs.at[i], 1 }, used);
    }
    plan->selected = used + plan->group->slot + plan->group->exprs.count;
}

/* The count says when a group has lost its last row, and when an index gets a row twice. */
static void add_totals(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    struct sql_exprs *aggregates = &plan->group->carried;
    struct sql_expr any = { OP_VALUE, .type = sql_scalar(SQL_BOOL), .node = plan->group->node,
                            .value = sql_bool(true) };
    struct sql_expr count = { OP_AGGREGATE, .type = sql_scalar(SQL_INT64), .node = any.node,
                              .function = sql_function_find(BASE_BYTES_LIT("COUNT")) };
    sql_add(query, &count.args, sql_expr_copy(query, &any));
    sql_add(query, aggregates, sql_expr_copy(query, &count));
    plan->totals = base_calloc(aggregates->count, sizeof(*plan->totals));
    plan->mergers = BASE_NEW_ARRAY(&query->arena, const struct sql_function *, aggregates->count);
    for (size_t i = 0; i < aggregates->count; i++)
        plan->mergers[i] = sql_total_merger(aggregates->at[i]->function);
}

/* ---- the read ---- */

/* The maintainer must see each row, to make progress and to learn when its cells expire. So the
 * query's own filter, with its conditions and times, will not do. */
static void plan_read(struct tab_mview *view)
{
    struct sql_query *query = view->plan->query;
    const struct sql_scan *scan = &query->scan;
    struct tab_span *spans = NULL;
    query->options.batch_bytes = SIZE_MAX;
    query->work.effort = 0;
    query->slots = BASE_NEW_ARRAY(&query->arena, struct sql_value, query->slot_count);
    sql_plan(query);
    if (sql_failed(&query->work) || !scan->reads)
        return;
    query->work.status =
        tab_rowset_spans(scan->reads->rows, &query->arena, &spans, &view->span_count);
    view->spans = spans;
    view->filter = sql_lasting_filter(query);
    view->skips_newer = scan->to_us < INT64_MAX;
}

/* ---- a view's life ---- */

static struct tab_mview parse(ProtobufCBinaryData text)
{
    struct tab_mview_plan *plan = base_calloc(1, sizeof(*plan));
    google__bigtable__v2__prepare_query_request__init(&plan->request);
    plan->request.query = text;
    plan->query = sql_open_prepare(&plan->request);
    return (struct tab_mview){ .plan = plan };
}

static struct base_status compile(struct tab_mview *view, struct sql_table source)
{
    struct tab_mview_plan *plan = view->plan;
    const struct base_status *status = &plan->query->work.status;
    sql_compile(plan->query, source);
    BASE_TRY(base_status_copy(status));
    check_stages(plan);
    BASE_TRY(base_status_copy(status));
    find_columns(plan);
    for (size_t key = 0; key < plan->group->exprs.count; key++)
        place_key(plan, key);
    if (plan->grouped)
        find_selected(plan);
    else
        make_index(plan);
    add_totals(plan);
    tab_mview_lay_out(plan);
    BASE_TRY(base_status_copy(status));
    view->grouped = plan->grouped;
    view->has_members = plan->has_members;
    plan_read(view);
    return base_status_copy(status);
}

struct base_status tab_mview_open(const Strata__Tablet__V1__MaterializedMeta *meta,
                                  struct tab_mview *view)
{
    *view = parse(meta->query);
    view->plan->omits_nulls = meta->omits_nulls;
    sql_lower_precisions(view->plan->query);
    struct base_status status = compile(
        view, tab_sql_table_of(meta->input, ch_bytes_of(meta->source), &view->plan->query->arena));
    if (base_failed(status))
        tab_mview_close(view);
    return status;
}

void tab_mview_close(struct tab_mview *view)
{
    struct tab_mview_plan *plan = view->plan;
    if (!plan)
        return;
    for (size_t i = 0; plan->totals && i < plan->group->carried.count; i++)
        sql_total_destroy(&plan->query->work, &plan->totals[i]);
    base_status_drop(sql_close(plan->query));
    free(plan->totals);
    free(plan);
    *view = (struct tab_mview){ 0 };
}

static CH_WAITS struct base_status define(const struct tab_catalog *catalog, struct tab_mview *view,
                                          Strata__Tablet__V1__MaterializedMeta *meta)
{
    Google__Bigtable__V2__PrepareQueryRequest request =
        GOOGLE__BIGTABLE__V2__PREPARE_QUERY_REQUEST__INIT;
    const struct tab_mview_plan *plan = view->plan;
    struct sql_table source;
    BASE_TRY(base_status_copy(&plan->query->work.status));
    if (sql_table_id(plan->query).len == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "A materialized view must read a table");
    BASE_TRY(tab_catalog_table(catalog, sql_table_id(plan->query), &source));
    BASE_TRY(compile(view, source));
    meta->source = ch_data_of(source.name);
    meta->input = tab_sql_schema_of(source, catalog->arena);
    meta->stored = tab_sql_schema_of(plan->stored, catalog->arena);
    meta->reader = request.query = ch_data_of(tab_mview_reader(plan, catalog->arena));
    struct sql_query *reader = sql_open_prepare(&request);
    sql_compile(reader, plan->stored);
    return base_status_wrap(sql_close(reader), "The columns cannot be stored under these names");
}

struct base_status tab_mview_define(const struct tab_catalog *catalog,
                                    Strata__Tablet__V1__MaterializedMeta *meta, bool is_copy)
{
    struct tab_mview view = parse(meta->query);
    if (!is_copy)
        sql_refuse_high_precisions(view.plan->query);
    struct base_status status = define(catalog, &view, meta);
    tab_mview_close(&view);
    return status;
}
