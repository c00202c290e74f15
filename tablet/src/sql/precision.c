/* precision.c: keeps the views working whose HLL_COUNT.INIT asks for more precision than a sketch
 * can have. Releases up to 1.5.0 stored such views, and made their sketches with the highest
 * precision. See sql_lower_precisions in sql.h. */
#include <stdlib.h>

#include "query.h"
#include "scalar/hll.h"

static bool is_allowed_number(const struct sql_node *node, struct base_arena *arena)
{
    if (node->kind != NODE_INTEGER || node->flags & SQL_NEGATIVE)
        return false;

    long number = strtol(base_bytes_cstr(arena, node->text), nullptr, 10);

    return number >= SQL_HLL_PRECISION_MIN && number <= SQL_HLL_PRECISION;
}

/* Returns LEAST(precision, SQL_HLL_PRECISION). */
static struct sql_node *lowered(struct sql_node *precision, struct base_arena *arena)
{
    struct sql_node *most = BASE_NEW(arena, struct sql_node);
    struct sql_node *call = BASE_NEW(arena, struct sql_node);
    struct sql_node *args[] = { precision, most };

    *most = (struct sql_node){ .kind = NODE_LITERAL,
                               .value = sql_int(SQL_HLL_PRECISION),
                               .at = precision->at };
    *call = (struct sql_node){ .kind = NODE_CALL,
                               .text = BASE_BYTES_LIT("LEAST"),
                               .kids = base_arena_memdup(arena, args, sizeof(args)),
                               .count = 2,
                               .at = precision->at };
    return call;
}

bool sql_lower_precisions_in(struct sql_node *node, struct base_arena *arena)
{
    bool any = false;

    for (size_t i = 0; i < node->count; i++)
        any |= sql_lower_precisions_in(node->kids[i], arena);
    if (node->kind != NODE_CALL || node->count != 2 || !sql_is_word(node->text, "HLL_COUNT.INIT") ||
        is_allowed_number(node->kids[1], arena))
        return any;
    node->kids[1] = lowered(node->kids[1], arena);
    return true;
}

void sql_lower_precisions(struct sql_query *query)
{
    if (!sql_failed(&query->work))
        sql_lower_precisions_in(query->source.root, &query->arena);
}

void sql_refuse_high_precisions(struct sql_query *query)
{
    if (!sql_failed(&query->work) && sql_lower_precisions_in(query->source.root, &query->arena))
        sql_fail(&query->work, BASE_INVALID_ARGUMENT,
                 "In a view, the precision of HLL_COUNT.INIT must be a number from %d to %d",
                 SQL_HLL_PRECISION_MIN, SQL_HLL_PRECISION);
}
