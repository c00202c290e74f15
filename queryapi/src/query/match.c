/* match.c: see match.h. */
#include "match.h"

#include "index/entries.h"

struct matching {
    const struct qry_query *q;
    struct qry_values all;
    struct base_bytes path;
    struct base_bytes *at; /* the position's values */
};

static bool holds(const struct matching *m, const struct qry_conjunction *c)
{
    const struct qry_range *keys = qry_range_of(c, BASE_BYTES_LIT("__key__"));
    bool holds =
        base_bytes_starts_with(m->path, c->ancestor) && (!keys || qry_range_has(keys, m->path));
    for (size_t i = 0; holds && i < c->equal_count; i++) {
        struct qry_values values = qry_values_find(&m->all, c->equals[i].property);
        holds = false;
        for (size_t k = 0; !holds && k < values.count; k++)
            holds = base_bytes_eq(values.items[k].value, c->equals[i].value);
    }
    return holds;
}

/* The first value that the conjunction allows the order's property. */
static bool first_value(const struct matching *m, const struct qry_conjunction *c,
                        const struct qry_order *order, struct base_bytes *out)
{
    const struct qry_range *range = qry_range_of(c, order->property);
    struct qry_values values = qry_values_find(&m->all, order->property);
    if (qry_fixed_value(c, order->property, order->descending, out))
        return true;
    for (size_t i = 0; i < values.count; i++) {
        *out = values.items[order->descending ? values.count - 1 - i : i].value;
        if (!range || qry_range_has(range, *out))
            return true;
    }
    return false;
}

/* Whether the conjunction allows the order's property this one of the entity's values. */
static bool allows(const struct qry_conjunction *c, const struct qry_order *order,
                   struct base_bytes value)
{
    const struct qry_range *range = qry_range_of(c, order->property);
    struct base_bytes fixed;
    if (qry_fixed_value(c, order->property, order->descending, &fixed))
        return base_bytes_eq(fixed, value);
    return !range || qry_range_has(range, value);
}

/* Whether the conjunction gives the entity an earlier position. */
static bool is_earlier(const struct matching *m, const struct qry_conjunction *c)
{
    int order = 0;
    if (!holds(m, c))
        return false;
    for (size_t i = 0; i < m->q->order_count; i++) {
        const struct qry_order *by = &m->q->orders[i];
        struct base_bytes value = m->at[i];
        if (by->output && !allows(c, by, value))
            return false;
        if (!by->output && !first_value(m, c, by, &value))
            return false;
        if (order == 0)
            order = base_bytes_cmp(value, m->at[i]) * (by->descending ? -1 : 1);
    }
    return order < 0;
}

bool qry_match_is_first(const struct qry_query *query, const qry_entity *entity, unsigned extras,
                        struct base_bytes rank, struct base_arena *arena)
{
    struct matching m = { .q = query };
    qry_values_of(entity, extras, arena, &m.all);
    BASE_ASSERT(qry_rank_take(query, rank, arena, &m.at, &m.path));
    for (size_t i = 0; i < query->conjunction_count; i++)
        if (is_earlier(&m, &query->conjunctions[i]))
            return false;
    return true;
}
