/* resolve.c: see resolve.h. SQL_DEPTH_MAX bounds the recursion. */
#include "resolve.h"

#include "missing.h"

#define WRONG(node, ...) \
    (sql_wrong(&query->source, (node)->at, __VA_ARGS__), constant(query, node, SQL_NO_VALUE))
#define REFUSE(node, ...) \
    (sql_refuse(&query->source, (node)->at, __VA_ARGS__), constant(query, node, SQL_NO_VALUE))
#define SHOW(text) sql_show(&query->work, text)
#define TYPE_NAME(type) sql_type_name(&query->work, type)

/* For the mistakes that everybody makes who knows other databases. */
#define HOW_TO_NAME ". A table has _key and its families, and a cell is family['qualifier']"
#define HOW_TO_DECODE ". To decode BYTES, use TO_INT64(x) or CAST(x AS STRING)"

enum { EFFORT_RESOLVE = 8 * SQL_EFFORT_NODE, EFFORT_FIND = 32 * SQL_EFFORT_NODE };

/* ---- making expressions ---- */

struct sql_expr *sql_expr_copy(struct sql_query *query, const struct sql_expr *expr)
{
    return base_arena_memdup(&query->arena, expr, sizeof(*expr));
}

static struct sql_expr *make(struct sql_query *query, const struct sql_node *node, enum sql_op op,
                             const struct sql_type *type)
{
    return sql_expr_copy(query, &(struct sql_expr){ op, .type = type, .node = node });
}

static struct sql_expr *with_arg(struct sql_query *query, struct sql_expr *expr,
                                 struct sql_expr *arg)
{
    sql_add(query, &expr->args, arg);
    expr->aggregates |= arg->aggregates;
    expr->literal &= arg->literal;
    return expr;
}

static struct sql_expr *constant(struct sql_query *query, const struct sql_node *node,
                                 struct sql_value value)
{
    struct sql_expr *expr = make(query, node, OP_VALUE, sql_scalar(value.kind));
    expr->value = value;
    expr->literal = true;
    return expr;
}

struct sql_expr *sql_new_slot(struct sql_query *query, const struct sql_node *node,
                              const struct sql_type *type)
{
    struct sql_expr *expr = make(query, node, OP_SLOT, type);
    expr->index = query->slot_count++;
    return expr;
}

struct sql_expr *sql_new_field(struct sql_query *query, struct sql_expr *of, size_t index)
{
    struct sql_expr *expr = make(query, of->node, OP_FIELD, of->type->fields[index].type);
    expr->index = index;
    return with_arg(query, expr, of);
}

static struct sql_expr *coerce(struct sql_query *query, struct sql_expr *expr,
                               const struct sql_type *to)
{
    if (sql_converts(expr->type, to, SQL_SAME))
        return expr;
    struct sql_expr *cast = make(query, expr->node, OP_CAST, to);
    cast->literal = true;
    return with_arg(query, cast, expr);
}

bool sql_same_expr(struct sql_query *query, const struct sql_expr *a, const struct sql_expr *b)
{
    bool same = sql_spend(&query->work, 8) && a->op == b->op && a->index == b->index &&
                a->function == b->function && a->flags == b->flags &&
                a->args.count == b->args.count &&
                sql_spend(&query->work, a->type->size + a->value.weight) &&
                sql_converts(a->type, b->type, SQL_SAME) && sql_order(&a->value, &b->value) == 0;
    for (size_t i = 0; same && i < a->args.count; i++)
        same = sql_same_expr(query, a->args.at[i], b->args.at[i]);
    return same;
}

/* ---- names ---- */

void sql_scope_add(struct sql_query *query, struct sql_scope *scope, struct sql_column column)
{
    SQL_PUSH(&query->arena, scope->columns, scope->count, column);
    if (scope->count > SQL_COLUMNS_MAX)
        sql_wrong(&query->source, column.expr->node->at, "A query may have %d columns at most",
                  SQL_COLUMNS_MAX);
}

struct base_bytes sql_name_of(const struct sql_node *named)
{
    const struct sql_node *expr = named->kids[0];
    return named->text.len == 0 && (expr->kind == NODE_NAME || expr->kind == NODE_FIELD)
               ? expr->text
               : named->text;
}

/* Families may differ only in case, so the exact spelling wins. `table` may be empty. */
static struct sql_expr *find_column(struct sql_query *query, const struct sql_scope *scope,
                                    struct base_bytes table, const struct sql_node *node)
{
    struct sql_expr *found = NULL;
    for (; scope && !found; scope = scope->outer)
        for (int exact = 1; exact >= 0 && !found; exact--)
            for (size_t i = 0; i < scope->count && sql_spend(&query->work, 8); i++) {
                const struct sql_column *column = &scope->columns[i];
                if (!(exact ? base_bytes_eq : sql_same_name)(column->name, node->text) ||
                    (table.len && !sql_same_name(column->table, table)))
                    continue;
                if (found && !sql_same_expr(query, found, column->expr))
                    return WRONG(node, "Column name %s is ambiguous", SHOW(node->text));
                found = sql_expr_copy(query, column->expr);
                found->node = node;
            }
    return found;
}

bool sql_is_table(struct sql_query *query, const struct sql_scope *scope,
                  const struct sql_node *node)
{
    if (node->kind != NODE_NAME)
        return false;
    const struct sql_expr *column = find_column(query, scope, BASE_BYTES_EMPTY, node);
    for (; scope && (!column || column->type->kind != SQL_STRUCT); scope = scope->outer)
        for (size_t i = 0; i < scope->count && sql_spend(&query->work, 8); i++)
            if (sql_same_name(scope->columns[i].table, node->text))
                return true;
    return false;
}

static struct sql_expr *field(struct sql_query *query, const struct sql_scope *scope,
                              const struct sql_node *node)
{
    if (sql_is_table(query, scope, node->kids[0]))
        return find_column(query, scope, node->kids[0]->text, node)
                   ?: WRONG(node, "Name %s not found inside %s", SHOW(node->text),
                            SHOW(node->kids[0]->text));
    struct sql_expr *of = sql_resolve(query, scope, node->kids[0]);
    for (size_t i = 0; of->type->kind == SQL_STRUCT && i < of->type->count; i++)
        if (sql_same_name(of->type->fields[i].name, node->text))
            return sql_new_field(query, of, i);
    return WRONG(node, "Cannot access field %s on a value with type %s%s", SHOW(node->text),
                 TYPE_NAME(of->type), of->type->kind == SQL_MAP ? HOW_TO_NAME : "");
}

static struct sql_expr *parameter(struct sql_query *query, const struct sql_node *node)
{
    const struct sql_parameter *found = sql_parameter_find(query, node->text);
    if (!found)
        return WRONG(node, "Query parameter '%s' not found", SHOW(node->text));
    struct sql_expr *expr = make(query, node, OP_PARAMETER, found->type);
    expr->index = (size_t)(found - query->parameters);
    expr->literal = true;
    return expr;
}

/* ---- literals and types ---- */

static struct sql_expr *integer(struct sql_query *query, const struct sql_node *node)
{
    struct base_bytes text = node->text;
    if (node->flags & SQL_NEGATIVE)
        text = base_bytes_str(base_arena_printf(&query->arena, "-%.*s", BASE_FMT(text)));
    struct sql_value value =
        sql_cast(&query->work, sql_text(SQL_STRING, text), sql_scalar(SQL_INT64));
    sql_forgive(&query->work);
    return value.kind == SQL_NULL ? WRONG(node, "Invalid integer literal: %s", SHOW(text))
                                  : constant(query, node, value);
}

static struct sql_expr *structure(struct sql_query *query, const struct sql_scope *scope,
                                  const struct sql_node *node)
{
    struct sql_field *fields = BASE_NEW_ARRAY(&query->arena, struct sql_field, node->count);
    struct sql_expr *expr = make(query, node, OP_STRUCT, NULL);
    expr->literal = true;
    for (size_t i = 0; i < node->count; i++) {
        with_arg(query, expr, sql_resolve(query, scope, node->kids[i]->kids[0]));
        fields[i] = (struct sql_field){ sql_name_of(node->kids[i]), expr->args.at[i]->type };
    }
    expr->type = sql_struct_of(&query->work, fields, node->count);
    return expr;
}

static const struct sql_type *type_named(struct sql_query *query, const struct sql_node *node)
{
    struct sql_field *fields = BASE_NEW_ARRAY(&query->arena, struct sql_field, node->count);
    for (size_t i = 0; i < node->count; i++)
        fields[i] =
            (struct sql_field){ node->kids[i]->text, type_named(query, node->kids[i]->kids[0]) };
    if (node->count)
        return sql_is_word(node->text, "ARRAY") ? sql_array_of(&query->work, fields[0].type)
                                                : sql_struct_of(&query->work, fields, node->count);
    for (enum sql_kind kind = SQL_BOOL; !sql_is_list(kind); kind++)
        if (sql_is_word(node->text, TYPE_NAME(sql_scalar(kind))))
            return sql_scalar(kind);
    if (sql_missing_type(node->text))
        sql_refuse(&query->source, node->at, "The type %s", SHOW(node->text));
    else
        sql_wrong(&query->source, node->at, "Type not found: %s", SHOW(node->text));
    return sql_scalar(SQL_NULL);
}

static struct sql_expr *cast(struct sql_query *query, const struct sql_scope *scope,
                             const struct sql_node *node)
{
    struct sql_expr *from = sql_resolve(query, scope, node->kids[0]);
    struct sql_expr *expr = make(query, node, OP_CAST, type_named(query, node->kids[1]));
    if (!sql_converts(from->type, expr->type, SQL_EXPLICIT))
        return WRONG(node, "Invalid cast from %s to %s%s", TYPE_NAME(from->type),
                     TYPE_NAME(expr->type), from->type->kind == SQL_BYTES ? HOW_TO_DECODE : "");
    expr->flags = node->flags;
    return with_arg(query, expr, from);
}

/* ---- calls ---- */

/* These do not evaluate all their arguments. The variant is the sql_op. CASE's line is for its
 * results. */
static const struct sql_function forms[] = {
    { "AND", NULL, SQL_BOOL, { SQL_BOOL | SQL_REPEATED }, OP_AND },
    { "OR", NULL, SQL_BOOL, { SQL_BOOL | SQL_REPEATED }, OP_OR },
    { "IF", NULL, SQL_ANY, { SQL_BOOL, SQL_ANY, SQL_ANY }, OP_CASE },
    { "CASE", NULL, SQL_ANY, { SQL_ANY | SQL_REPEATED }, OP_CASE },
    { "IFNULL", NULL, SQL_ANY, { SQL_ANY, SQL_ANY }, OP_COALESCE },
    { "COALESCE", NULL, SQL_ANY, { SQL_ANY | SQL_REPEATED }, OP_COALESCE },
    { "IFERROR", NULL, SQL_ANY, { SQL_ANY, SQL_ANY }, OP_IF_ERROR },
    { "NULLIFERROR", NULL, SQL_ANY, { SQL_ANY }, OP_IF_ERROR },
    { "ISERROR", NULL, SQL_BOOL, { SQL_ANY }, OP_IS_ERROR },
    { NULL },
};

/* Chooses a line of the function, and coerces the arguments to it. */
static struct sql_expr *apply(struct sql_query *query, const struct sql_node *node, enum sql_op op,
                              const struct sql_function *function, struct sql_exprs args)
{
    if (sql_failed(&query->work))
        return constant(query, node, SQL_NO_VALUE);
    struct sql_argument *typed = BASE_NEW_ARRAY(&query->arena, struct sql_argument, args.count);
    for (size_t i = 0; i < args.count; i++)
        typed[i] = (struct sql_argument){ args.at[i]->type, args.at[i]->literal };
    struct sql_expr *expr = make(query, node, op, NULL);
    expr->function = sql_function_choose(&query->work, function, typed, args.count, &expr->type);
    if (!expr->function && args.count && sql_missing_signature(node->text, typed[0].type))
        return REFUSE(node, "%s of %s", function->name, TYPE_NAME(typed[0].type));
    if (!expr->function) {
        const char *types = "";
        for (size_t i = 0; i < args.count && i < 8; i++)
            types = base_arena_printf(&query->arena, "%s%s%s", types, i ? ", " : "",
                                      TYPE_NAME(typed[i].type));
        return WRONG(node, "No matching signature for %s with argument types (%s)%s",
                     function->name, types, strstr(types, "BYTES") ? HOW_TO_DECODE : "");
    }
    expr->flags = node->flags;
    expr->aggregates = op == OP_AGGREGATE;
    expr->literal = sql_is_word(node->text, "ARRAY");
    for (size_t i = 0; i < args.count; i++)
        with_arg(query, expr, coerce(query, args.at[i], typed[i].wanted));
    return expr;
}

/* WEEK(MONDAY) looks like a call. */
static struct sql_expr *date_part(struct sql_query *query, const struct sql_node *node)
{
    struct base_bytes name = node->kind == NODE_NAME ? node->text : BASE_BYTES_EMPTY;
    if (node->kind == NODE_CALL && node->count == 1 && node->kids[0]->kind == NODE_NAME)
        name = base_bytes_str(base_arena_printf(&query->arena, "%.*s(%.*s)", BASE_FMT(node->text),
                                                BASE_FMT(node->kids[0]->text)));
    int part = sql_part_find(name);
    if (part >= 0)
        return constant(query, node, sql_int(part));
    if (sql_missing_part(name))
        return REFUSE(node, "The date part %s", SHOW(name));
    return WRONG(node, "Expected a date part, such as DAY or WEEK(MONDAY)");
}

static struct sql_exprs arguments(struct sql_query *query, const struct sql_scope *scope,
                                  const struct sql_node *node, const struct sql_function *function)
{
    struct sql_exprs args = { 0 };
    for (size_t i = 0; i < node->count; i++) {
        const struct sql_node *kid = node->kids[i];
        if (i < SQL_PARAMS_MAX && function->params[i] == SQL_PART) {
            sql_add(query, &args, date_part(query, kid));
        } else if (kid->kind == NODE_STAR && sql_is_word(node->text, "COUNT")) {
            sql_add(query, &args, constant(query, kid, sql_int(1)));
        } else if (kid->kind == NODE_LAMBDA && sql_missing_lambda(node->text)) {
            sql_add(query, &args, REFUSE(kid, "%s with a lambda", function->name));
        } else {
            sql_add(query, &args, sql_resolve(query, scope, kid));
        }
    }
    return args;
}

static struct sql_expr *case_of(struct sql_query *query, const struct sql_scope *scope,
                                const struct sql_node *node, const struct sql_function *form)
{
    struct sql_exprs conditions = { 0 }, results = { 0 };
    if (node->count % 2 == 0)
        return WRONG(node, "CASE is no function");
    for (size_t i = 0; i < node->count; i++)
        if (i % 2 || i + 1 == node->count)
            sql_add(query, &results, sql_resolve(query, scope, node->kids[i]));
        else
            sql_add(query, &conditions,
                    sql_resolve_as(query, scope, node->kids[i], SQL_BOOL, "WHEN"));
    struct sql_expr *expr = apply(query, node, OP_CASE, form, results);
    results = expr->args;
    expr->args = (struct sql_exprs){ 0 };
    for (size_t i = 0; i < results.count; i++) {
        if (i < conditions.count)
            with_arg(query, expr, conditions.at[i]);
        with_arg(query, expr, results.at[i]);
    }
    return expr;
}

static struct sql_expr *with_lambda(struct sql_query *query, const struct sql_scope *scope,
                                    const struct sql_node *node, enum sql_op op)
{
    struct sql_expr *array = node->count == 2 ? sql_resolve(query, scope, node->kids[0]) : NULL;
    if (!array || array->type->kind != SQL_ARRAY || node->kids[1]->kind != NODE_LAMBDA)
        return WRONG(node, "%s takes an array and a lambda, such as e -> e > 0", SHOW(node->text));
    const struct sql_node *names = node->kids[1]->kids[0], *text = node->kids[1]->kids[1];
    struct sql_scope inner = { .outer = scope };
    struct sql_expr *slots[2];
    slots[0] = sql_new_slot(query, node, sql_element(array->type));
    slots[1] = sql_new_slot(query, node, sql_scalar(SQL_INT64));
    bool both = names->kind == NODE_STRUCT && names->count == 2;
    for (int i = 0; i <= both; i++) {
        const struct sql_node *name = both ? names->kids[i]->kids[0] : names;
        if (name->kind != NODE_NAME)
            return WRONG(name, "A lambda has one or two names before its arrow");
        sql_scope_add(query, &inner, (struct sql_column){ .name = name->text, .expr = slots[i] });
    }
    struct sql_expr *body = op == OP_FILTER
                                ? sql_resolve_as(query, &inner, text, SQL_BOOL, "The lambda")
                                : sql_resolve(query, &inner, text);
    struct sql_expr *expr = make(
        query, node, op, op == OP_FILTER ? array->type : sql_array_of(&query->work, body->type));
    expr->index = slots[0]->index;
    return with_arg(query, with_arg(query, expr, array), body);
}

/* A map has no times, so the scan makes a second one for each family. A subquery that sorts must
 * then carry it along. */
static struct sql_expr *times_of(struct sql_query *query, const struct sql_expr *family)
{
    struct sql_scan *scan = &query->scan;
    struct sql_expr *times =
        make(query, family->node, OP_SLOT, sql_map_of(&query->work, sql_scalar(SQL_INT64)));
    if (!scan->time_slot) {
        scan->time_slot = query->slot_count;
        query->slot_count += scan->table.family_count;
    }
    times->index = scan->time_slot + family->index - SQL_FAMILY_SLOT;
    for (size_t i = 0; i < query->stage_count; i++) {
        struct sql_exprs *carried = &query->stages[i]->carried;
        bool lacks = query->stages[i]->kind == STAGE_SORT;
        for (size_t j = 0; lacks && j < carried->count && sql_spend(&query->work, 8); j++)
            lacks = carried->at[j]->index != times->index;
        if (lacks)
            sql_add(query, carried, times);
    }
    return times;
}

static struct sql_expr *write_timestamp(struct sql_query *query, const struct sql_scope *scope,
                                        const struct sql_node *node)
{
    struct sql_expr *family = node->count == 2 ? sql_resolve(query, scope, node->kids[0]) : NULL;
    if (!family || family->type->kind != SQL_MAP || node->flags & ~SQL_SAFE)
        return WRONG(node, "WRITE_TIMESTAMP takes a family and a qualifier, such as (f, 'x')");
    if (family->op != OP_SLOT || family->index - SQL_FAMILY_SLOT >= query->scan.table.family_count)
        return REFUSE(node, "WRITE_TIMESTAMP of a map that is computed, grouped or unpacked");
    struct sql_expr *args[2] = { times_of(query, family) };
    args[1] = sql_resolve_as(query, scope, node->kids[1], SQL_BYTES, "The qualifier");
    struct sql_expr *micros = apply(query, node, OP_CALL, sql_function_find(BASE_BYTES_LIT("[]")),
                                    (struct sql_exprs){ args, 2 });
    return apply(query, node, OP_CALL, sql_function_find(BASE_BYTES_LIT("TIMESTAMP_MICROS")),
                 (struct sql_exprs){ &micros, 1 });
}

static struct sql_expr *call(struct sql_query *query, const struct sql_scope *scope,
                             const struct sql_node *node)
{
    sql_spend(&query->work, EFFORT_FIND);
    const struct sql_function *function = sql_function_find(node->text);
    if (function && !function->fn)
        return scope->aggregated
                   ? apply(query, node, OP_AGGREGATE, function,
                           arguments(query, scope->aggregated, node, function))
                   : WRONG(node, "Aggregate function %s is not allowed here", function->name);
    if (function && node->flags & ~SQL_SAFE)
        return WRONG(node, "DISTINCT and IGNORE NULLS are for aggregate functions");
    if (function)
        return apply(query, node, OP_CALL, function, arguments(query, scope, node, function));
    for (const struct sql_function *form = forms; form->name; form++)
        if (sql_is_word(node->text, form->name))
            return sql_is_word(node->text, "CASE")
                       ? case_of(query, scope, node, form)
                       : apply(query, node, (enum sql_op)form->variant, form,
                               arguments(query, scope, node, form));
    if (sql_is_word(node->text, "ARRAY_FILTER"))
        return with_lambda(query, scope, node, OP_FILTER);
    if (sql_is_word(node->text, "ARRAY_TRANSFORM"))
        return with_lambda(query, scope, node, OP_TRANSFORM);
    if (sql_is_word(node->text, "WRITE_TIMESTAMP"))
        return write_timestamp(query, scope, node);
    if (sql_missing_function(node->text))
        return REFUSE(node, "The function %s", SHOW(node->text));
    return WRONG(node, "Function not found: %s", SHOW(node->text));
}

static struct sql_expr *name(struct sql_query *query, const struct sql_scope *scope,
                             const struct sql_node *node)
{
    struct sql_expr *column = find_column(query, scope, BASE_BYTES_EMPTY, node);
    if (!column &&
        (sql_is_word(node->text, "CURRENT_TIMESTAMP") || sql_is_word(node->text, "CURRENT_DATE")))
        return call(query, scope, node);
    if (!column && sql_is_table(query, scope, node))
        return REFUSE(node, "The whole row of %s as a value", SHOW(node->text));
    return column
               ?: WRONG(node, "Unrecognized name: %s%s", SHOW(node->text),
                        query->scan.table.name.len ? HOW_TO_NAME : "");
}

static struct sql_expr *by_kind(struct sql_query *query, const struct sql_scope *scope,
                                const struct sql_node *node)
{
    switch (node->kind) {
    case NODE_LITERAL:
        return constant(query, node, node->value);
    case NODE_INTEGER:
        return integer(query, node);
    case NODE_NAME:
        return name(query, scope, node);
    case NODE_PARAMETER:
        return parameter(query, node);
    case NODE_FIELD:
        return field(query, scope, node);
    case NODE_STRUCT:
        return structure(query, scope, node);
    case NODE_CAST:
        return cast(query, scope, node);
    case NODE_CALL:
        return call(query, scope, node);
    default:
        return WRONG(node, "This function takes no %s", node->kind == NODE_STAR ? "*" : "lambda");
    }
}

/* The effort includes the callers' walks over the type. */
struct sql_expr *sql_resolve(struct sql_query *query, const struct sql_scope *scope,
                             const struct sql_node *node)
{
    struct sql_expr *expr =
        sql_spend(&query->work, EFFORT_RESOLVE) ? by_kind(query, scope, node) : NULL;
    return expr && sql_spend(&query->work, expr->type->size * SQL_EFFORT_NODE)
               ? expr
               : constant(query, node, SQL_NO_VALUE);
}

struct sql_expr *sql_resolve_as(struct sql_query *query, const struct sql_scope *scope,
                                const struct sql_node *node, enum sql_kind kind, const char *what)
{
    struct sql_expr *expr = sql_resolve(query, scope, node);
    if (!sql_converts(expr->type, sql_scalar(kind), expr->literal ? SQL_OF_LITERAL : SQL_IMPLICIT))
        return WRONG(node, "%s needs a value of type %s, not %s", what, TYPE_NAME(sql_scalar(kind)),
                     TYPE_NAME(expr->type));
    return coerce(query, expr, sql_scalar(kind));
}
