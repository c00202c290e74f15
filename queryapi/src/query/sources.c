/* sources.c: see sources.h. */
#include "sources.h"

#include "base/search.h"

enum { PROPERTIES_MAX = 8 }; /* of a composite source, so that the choice takes little time */

struct choosing {
    const struct qry_plan *plan;
    const struct qry_index *indexes;
    size_t index_count;
    uint64_t timestamp;
    struct base_arena *arena;
};

/* An index whose first `lead` properties have equalities. A built-in one has no id. */
struct choice {
    struct qry_index index;
    size_t lead;
};

static bool has_equality(const struct qry_conjunction *c, struct base_bytes property)
{
    size_t at = BASE_SEARCH(i, c->equal_count, base_bytes_cmp(c->equals[i].property, property) < 0);
    return at < c->equal_count && base_bytes_eq(c->equals[at].property, property);
}

/* Whether the suffix has the property. Then so has every result. */
static bool is_in_suffix(const struct qry_plan *plan, struct base_bytes property)
{
    for (size_t i = 0; i < plan->query->order_count; i++)
        if (base_bytes_eq(plan->query->orders[i].property, property))
            return !plan->components[i].fixed;
    return false;
}

/* Whether the index has every result, in the order of `property` behind some equalities. */
static bool fits(const struct choosing *ch, const struct qry_index *index,
                 struct base_bytes property, size_t *lead)
{
    const struct qry_conjunction *c = ch->plan->conjunction;
    if (!qry_index_serves(index, ch->plan->query->kind, ch->timestamp) ||
        index->property_count > PROPERTIES_MAX || (index->ancestor && c->ancestor.len == 0))
        return false;
    for (*lead = 0; !base_bytes_eq(index->properties[*lead].name, property); ++*lead)
        if (*lead + 1 == index->property_count || !has_equality(c, index->properties[*lead].name))
            return false;
    for (size_t i = *lead + 1; i < index->property_count; i++)
        if (!is_in_suffix(ch->plan, index->properties[i].name))
            return false;
    return true;
}

/* The index with the most equalities before the property. */
static struct choice choose(const struct choosing *ch, struct base_bytes property)
{
    struct choice best = { .index.property_count = 1 };
    size_t lead;
    best.index.properties = BASE_NEW(ch->arena, struct qry_index_property);
    best.index.properties->name = property;
    for (const struct qry_index *index = ch->indexes; index < ch->indexes + ch->index_count;
         index++)
        if (fits(ch, index, property, &lead) &&
            lead + index->ancestor > best.lead + best.index.ancestor)
            best = (struct choice){ *index, lead };
    return best;
}

/* A query of the same kind, without filters and orders. */
static struct qry_query *new_query(const struct choosing *ch)
{
    const struct qry_query *of = ch->plan->query;
    const struct qry_conjunction *c = ch->plan->conjunction;
    struct qry_query *q = BASE_NEW(ch->arena, struct qry_query);
    *q = (struct qry_query){ .partition = of->partition,
                             .name_space = of->name_space,
                             .kind = of->kind,
                             .conjunctions = BASE_NEW(ch->arena, struct qry_conjunction),
                             .conjunction_count = 1,
                             .limit = -1 };
    q->conjunctions->ranges = c->ranges; /* only those of the orders and the key apply */
    q->conjunctions->range_count = c->range_count;
    return q;
}

/* The query was made for the indexes, so it has a plan. */
static struct qry_plan *plan_of(const struct choosing *ch, struct qry_query *q,
                                const struct qry_index *indexes, size_t count)
{
    struct qry_plan *plan;
    struct qry_index missing;
    q->free_from = q->order_count;
    struct base_status status =
        qry_plans_make(q, indexes, count, ch->timestamp, ch->arena, &plan, &missing);
    BASE_ASSERT(!base_failed(status));
    return plan;
}

static struct qry_plan *by_equalities(const struct choosing *ch)
{
    struct qry_query *q = new_query(ch);
    *q->conjunctions = *ch->plan->conjunction;
    return plan_of(ch, q, ch->indexes, ch->index_count);
}

/* `each_value`: an entity comes for each of its values, in the order's direction. */
static struct qry_plan *by_order(const struct choosing *ch, const struct qry_order *order,
                                 bool each_value)
{
    const struct qry_conjunction *c = ch->plan->conjunction;
    struct choice choice = choose(ch, order->property);
    const struct qry_index_property *properties = choice.index.properties;
    bool reverse = each_value && properties[choice.lead].descending != order->descending;
    struct qry_query *q = new_query(ch);
    struct qry_conjunction *weaker = q->conjunctions;
    weaker->ancestor = choice.index.ancestor ? c->ancestor : BASE_BYTES_EMPTY;
    weaker->equals = BASE_NEW_ARRAY(ch->arena, struct qry_item, c->equal_count);
    for (size_t e = 0; e < c->equal_count; e++) {
        bool leads = false;
        for (size_t i = 0; !leads && i < choice.lead; i++)
            leads = base_bytes_eq(c->equals[e].property, properties[i].name);
        if (leads)
            weaker->equals[weaker->equal_count++] = c->equals[e];
    }
    q->orders = BASE_NEW_ARRAY(ch->arena, struct qry_order, choice.index.property_count);
    for (size_t i = choice.lead; i < choice.index.property_count; i++)
        q->orders[q->order_count++] =
            (struct qry_order){ base_bytes_dup(ch->arena, properties[i].name),
                                properties[i].descending != reverse,
                                each_value && i == choice.lead };
    q->key_descending = choice.index.key_descending != reverse;
    return plan_of(ch, q, &choice.index, choice.index.id ? 1 : 0);
}

void qry_sources_make(const struct qry_plan *plan, const struct qry_index *indexes,
                      size_t index_count, uint64_t timestamp, struct base_arena *arena)
{
    const struct choosing ch = { plan, indexes, index_count, timestamp, arena };
    const struct qry_query *q = plan->query;
    const struct qry_conjunction *c = plan->conjunction;
    struct qry_sources *sources = plan->sources;
    size_t first = 0;
    while (plan->components[first].fixed)
        first++;
    if (c->equal_count > 0 || c->ancestor.len > 0 || plan->key_range)
        sources->plans[sources->count++] = by_equalities(&ch);
    for (size_t i = first; i < q->order_count && sources->count < QRY_SOURCES_MAX; i++)
        if (plan->components[i].range)
            sources->plans[sources->count++] = by_order(&ch, &q->orders[i], false);
    if (q->limit >= 0)
        sources->ordered = by_order(&ch, &q->orders[first], true);
    else if (sources->count == 0)
        sources->plans[sources->count++] = by_order(&ch, &q->orders[first], false);
}

size_t qry_sources_read(const struct qry_plan *plan,
                        const struct qry_plan *read[QRY_SOURCES_MAX + 1])
{
    const struct qry_sources *sources = plan->sources;
    size_t count = 0;
    if (!sources || sources->chosen) {
        read[0] = sources ? sources->chosen : plan;
        return 1;
    }
    for (; count < sources->count; count++)
        read[count] = sources->plans[count];
    if (sources->ordered)
        read[count++] = sources->ordered;
    return count;
}
