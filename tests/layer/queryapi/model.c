/* model.c: see model.h. */
#include "model.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

const char *model_names[MODEL_PROPERTIES] = { "o.n", "p", "q", "s" };

void model_use_inner_keys(bool use)
{
    model_names[0] = use ? "o.__key__" : "o.n";
}

/* The keys of the entity's own database come first. The models' projects sort before "z". */
const struct model_key model_keys[] = {
    { "", "", 1 }, { "", "", 2 }, { "", "", 3 }, { "", "d", 2 }, { "z", "", 1 }, { "z", "", 2 },
};
enum { OWN_KEYS = 3, ALL_KEYS = sizeof(model_keys) / sizeof(model_keys[0]) };
static int key_count = OWN_KEYS;

void model_use_foreign_keys(bool use)
{
    key_count = use ? ALL_KEYS : OWN_KEYS;
}

static const double doubles[] = { -INFINITY, -2.5, 0.0, 1.5, INFINITY, NAN };
enum { DOUBLES = sizeof(doubles) / sizeof(doubles[0]) };

int model_pick(struct model *m, int n)
{
    m->random = m->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (int)((m->random >> 33) % (uint64_t)n);
}

/* ---- entities ---- */

static struct model_value make_value(struct model *m)
{
    static const enum model_type types[] = { M_NULL, M_NUMBER, M_NUMBER, M_NUMBER, M_BOOLEAN,
                                             M_TEXT, M_TEXT,   M_DOUBLE, M_POINT,  M_KEY };
    struct model_value value = { types[model_pick(m, 10)], 0, model_pick(m, 4) == 0 };
    value.number = value.type == M_NULL      ? 0
                   : value.type == M_BOOLEAN ? model_pick(m, 2)
                   : value.type == M_DOUBLE  ? model_pick(m, DOUBLES)
                   : value.type == M_KEY     ? model_pick(m, key_count)
                                             : model_pick(m, 3);
    return value;
}

void model_make_entity(struct model *m, struct model_entity *entity, int id)
{
    static const char *const kinds[] = { "K", "K", "K", "L" };
    *entity = (struct model_entity){ .name_space = model_pick(m, 6) ? "" : "n",
                                     .revision = ++m->revisions };
    for (int up = model_pick(m, 3); up > 0; up--)
        entity->path[entity->depth++] = (struct model_element){ "P", 1 + model_pick(m, 2) };
    entity->path[entity->depth++] = (struct model_element){ kinds[model_pick(m, 4)], id };
    for (int p = 0; p < MODEL_PROPERTIES; p++) {
        entity->counts[p] = model_pick(m, 3) ? -1 : model_pick(m, MODEL_VALUES + 1);
        entity->excluded[p] = entity->counts[p] < 0 && model_pick(m, 12) == 0;
        for (int i = 0; i < MODEL_VALUES; i++)
            if (model_pick(m, 10) || entity->counts[p] >= 0)
                entity->values[p][i] = make_value(m);
    }
}

void model_change_entity(struct model *m, struct model_entity *entity)
{
    struct model_entity changed;
    model_make_entity(m, &changed, 1);
    changed.name_space = entity->name_space;
    changed.depth = entity->depth;
    memcpy(changed.path, entity->path, sizeof(changed.path));
    *entity = changed;
}

void model_make_similar(struct model *m, struct model_entity *entity)
{
    enum { ORIGINALS = 3 };
    for (int p = 0; entity >= m->entities + ORIGINALS && p < MODEL_PROPERTIES; p++) {
        const struct model_entity *original = &m->entities[model_pick(m, ORIGINALS)];
        if (model_pick(m, 4) == 0)
            continue;
        memcpy(entity->values[p], original->values[p], sizeof(entity->values[p]));
        entity->counts[p] = original->counts[p];
        entity->excluded[p] = original->excluded[p];
    }
}

/* ---- comparing ---- */

static int compare_values(struct model_value a, struct model_value b)
{
    return a.type != b.type ? (int)a.type - (int)b.type : a.number - b.number;
}

static int compare_paths(const struct model_entity *a, const struct model_entity *b)
{
    for (int i = 0; i < a->depth && i < b->depth; i++) {
        int order = strcmp(a->path[i].kind, b->path[i].kind);
        order = order ? order : a->path[i].id - b->path[i].id;
        if (order)
            return order;
    }
    return a->depth - b->depth;
}

/* The indexed values of a property. An empty array is found as null. */
static int values_of(const struct model_entity *entity, int property, struct model_value *out)
{
    int count = entity->counts[property] < 0 ? 1 : entity->counts[property], found = 0;
    if (entity->excluded[property])
        return 0;
    if (count == 0)
        out[found++] = (struct model_value){ M_NULL, 0, false };
    for (int i = 0; i < count; i++)
        if (entity->values[property][i].type != M_NONE)
            out[found++] = entity->values[property][i];
    return found;
}

int model_several(const struct model_entity *entity, int property)
{
    struct model_value values[MODEL_VALUES + 1];
    int count = values_of(entity, property, values), different = 0;
    for (int i = 0; i < count; i++) {
        bool known = false;
        for (int k = 0; k < i; k++)
            known = known || compare_values(values[k], values[i]) == 0;
        different += !known;
    }
    return different;
}

static bool holds(const struct model_filter *filter, int order)
{
    switch (filter->op) {
    case '=':
    case 'i':
        return order == 0;
    case '!':
    case 'n':
        return order != 0;
    case '<':
        return order < 0;
    case 'l':
        return order <= 0;
    case '>':
        return order > 0;
    default:
        return order >= 0;
    }
}

/* ---- conjunctions: every way to choose one pair and one value of each IN ---- */

struct conjunction {
    struct model_filter filters[12];
    int count;
};

static int ways_of(const struct model_query *query)
{
    int ways = 0;
    for (int a = 0; a < (query->any_count ? query->any_count : 1); a++) {
        int some = 1;
        for (int i = 0; i < query->all_count; i++)
            some *= query->all[i].op == 'i' ? query->all[i].count : 1;
        for (int i = 0; query->any_count && i < query->any_counts[a]; i++)
            some *= query->any[a][i].op == 'i' ? query->any[a][i].count : 1;
        ways += some;
    }
    return ways;
}

static void add_filter(struct conjunction *c, const struct model_filter *filter, int *way)
{
    struct model_filter *one = &c->filters[c->count++];
    *one = *filter;
    if (filter->op != 'i')
        return;
    one->op = '=';
    one->count = 1;
    one->values[0] = filter->values[*way % filter->count];
    one->keys[0] = filter->keys[*way % filter->count];
    *way /= filter->count;
}

static struct conjunction conjunction_of(const struct model_query *query, int way)
{
    struct conjunction c = { .count = 0 };
    struct model_query one = *query;
    int a = 0;
    for (one.any_count = 1; query->any_count > 0; a++) { /* which pair this way takes */
        one.any_counts[0] = query->any_counts[a];
        memcpy(one.any[0], query->any[a], sizeof(one.any[0]));
        if (way < ways_of(&one))
            break;
        way -= ways_of(&one);
    }
    for (int i = 0; i < query->all_count; i++)
        add_filter(&c, &query->all[i], &way);
    for (int i = 0; query->any_count && i < query->any_counts[a]; i++)
        add_filter(&c, &query->any[a][i], &way);
    return c;
}

static bool is_range(const struct model_filter *filter)
{
    return filter->op != '=';
}

/* The value that an equality gives all results. M_NONE: there is none. */
static struct model_value fixed_value(const struct conjunction *c, int property, bool descending)
{
    struct model_value fixed = { M_NONE, 0, false };
    for (int i = 0; i < c->count; i++) {
        if (c->filters[i].property != property)
            continue;
        if (is_range(&c->filters[i]))
            return (struct model_value){ M_NONE, 0, false };
        int order = compare_values(c->filters[i].values[0], fixed);
        if (fixed.type == M_NONE || (descending ? order > 0 : order < 0))
            fixed = c->filters[i].values[0];
    }
    return fixed;
}

/* ---- what orders the results ---- */

struct orders {
    int properties[MODEL_PROPERTIES];
    bool descending[MODEL_PROPERTIES], output[MODEL_PROPERTIES];
    int count, free_from, key_at; /* the key stands before the order key_at */
    bool last, key_descending;
};

static void add_order(const struct model_query *query, struct orders *orders, int property,
                      bool descending)
{
    struct conjunction first = conjunction_of(query, 0);
    struct model_value value = fixed_value(&first, property, false);
    bool fixed = value.type != M_NONE;
    for (int way = 1; fixed && way < ways_of(query); way++) {
        struct conjunction c = conjunction_of(query, way);
        struct model_value other = fixed_value(&c, property, false);
        fixed = other.type != M_NONE && compare_values(other, value) == 0;
    }
    for (int i = 0; i < orders->count; i++)
        fixed = fixed || orders->properties[i] == property;
    if (fixed)
        return;
    orders->properties[orders->count] = property;
    orders->descending[orders->count++] = descending;
    orders->last = orders->key_descending = descending;
}

static bool is_ranged(const struct model_query *query, int property)
{
    for (int way = 0; way < ways_of(query); way++) {
        struct conjunction c = conjunction_of(query, way);
        for (int i = 0; i < c.count; i++)
            if (c.filters[i].property == property && is_range(&c.filters[i]))
                return true;
    }
    return false;
}

static struct orders orders_of(const struct model_query *query)
{
    struct orders orders = { .count = 0 };
    for (int i = 0; i < query->order_count; i++)
        add_order(query, &orders, query->orders[i], query->descending[i]);
    for (int i = 0; i < query->distinct_count; i++)
        add_order(query, &orders, query->distinct[i], orders.last);
    for (int p = 0; p < MODEL_PROPERTIES; p++)
        if (is_ranged(query, p))
            add_order(query, &orders, p, orders.last);
    orders.free_from = orders.count;
    if (query->by_key)
        orders.last = query->key_descending;
    for (int i = 0; i < query->projected_count; i++)
        add_order(query, &orders, query->projected[i], orders.last);
    for (int i = 0; i < query->added_count; i++)
        add_order(query, &orders, query->added[i], orders.last);
    for (int i = 0; i < orders.count; i++)
        for (int k = 0; k < query->projected_count; k++)
            orders.output[i] = orders.output[i] || query->projected[k] == orders.properties[i];
    orders.key_at = query->by_key ? orders.free_from : orders.count;
    if (query->by_key) {
        orders.key_descending = query->key_descending;
        orders.free_from = orders.count;
    }
    return orders;
}

/* ---- answering ---- */

static bool is_below(const struct model_entity *entity, const struct model_query *query)
{
    for (int i = 0; i < query->ancestor_depth; i++)
        if (i >= entity->depth || strcmp(entity->path[i].kind, query->ancestor[i].kind) ||
            entity->path[i].id != query->ancestor[i].id)
            return false;
    return true;
}

/* What is asked of the key, and the equalities. */
static bool satisfies(const struct model_entity *entity, const struct conjunction *c)
{
    struct model_value values[MODEL_VALUES + 1];
    for (int i = 0; i < c->count; i++) {
        const struct model_filter *filter = &c->filters[i];
        bool good = filter->property < 0;
        for (int k = 0; k < filter->count && good; k++)
            good = holds(filter, compare_paths(entity, filter->keys[k]));
        int count = filter->property < 0 ? 0 : values_of(entity, filter->property, values);
        for (int k = 0; k < count && !is_range(filter); k++)
            good = good || compare_values(values[k], filter->values[0]) == 0;
        if (!good && (filter->property < 0 || !is_range(filter)))
            return false;
    }
    return true;
}

/* The values of a property that meet all the conjunction's inequalities, in order. */
static int allowed_values(const struct model_entity *entity, const struct conjunction *c,
                          int property, bool descending, struct model_value *out)
{
    struct model_value values[MODEL_VALUES + 1], fixed = fixed_value(c, property, descending);
    int count = values_of(entity, property, values), found = 0;
    if (fixed.type != M_NONE) {
        out[0] = fixed;
        return 1;
    }
    for (int i = 0; i < count; i++) {
        bool good = true;
        for (int f = 0; f < c->count; f++)
            for (int k = 0; k < c->filters[f].count; k++)
                good = good &&
                       (c->filters[f].property != property || !is_range(&c->filters[f]) ||
                        holds(&c->filters[f], compare_values(values[i], c->filters[f].values[k])));
        int at = found;
        while (good && at > 0 && compare_values(values[i], out[at - 1]) * (descending ? -1 : 1) < 0)
            at--;
        if (!good || (at > 0 && compare_values(values[i], out[at - 1]) == 0))
            continue;
        memmove(&out[at + 1], &out[at], (size_t)(found - at) * sizeof(*out));
        out[at] = values[i];
        found++;
    }
    return found;
}

static int compare_results(const struct model_result *a, const struct model_result *b,
                           const struct orders *orders, int most)
{
    int by_key = compare_paths(a->entity, b->entity) * (orders->key_descending ? -1 : 1);
    for (int i = 0; i < orders->count && i < most; i++) {
        if (i == orders->key_at && by_key)
            return by_key;
        int p = orders->properties[i], order = compare_values(a->at[p], b->at[p]);
        if (order)
            return orders->descending[i] ? -order : order;
    }
    return most < orders->count ? 0 : by_key;
}

int model_compare(const struct model_result *a, const struct model_result *b,
                  const struct model_query *query, int most)
{
    struct orders orders = orders_of(query);
    return compare_results(a, b, &orders, most);
}

/* Adds a result, or moves the one with the same entity and output to an earlier place. */
static void add_result(struct model_result *results, int from, int *count,
                       const struct model_result *result, const struct orders *orders)
{
    for (int i = from; i < *count; i++) {
        bool same = true;
        for (int o = 0; o < orders->count; o++)
            same = same &&
                   (!orders->output[o] || compare_values(results[i].at[orders->properties[o]],
                                                         result->at[orders->properties[o]]) == 0);
        if (!same)
            continue;
        if (compare_results(result, &results[i], orders, MODEL_PROPERTIES + 1) < 0)
            results[i] = *result;
        return;
    }
    if (*count == MODEL_RESULTS)
        abort();
    results[(*count)++] = *result;
}

/* All combinations of output values, each with the first values of the other orders. */
static void add_positions(const struct model_entity *entity, const struct conjunction *c,
                          const struct orders *orders, struct model_result *results, int from,
                          int *count)
{
    struct model_value allowed[MODEL_PROPERTIES][MODEL_VALUES + 1];
    int counts[MODEL_PROPERTIES], all = 1;
    for (int o = 0; o < orders->count; o++) {
        counts[o] =
            allowed_values(entity, c, orders->properties[o], orders->descending[o], allowed[o]);
        if (counts[o] == 0)
            return;
        counts[o] = orders->output[o] ? counts[o] : 1;
        all *= counts[o];
    }
    for (int which = 0; which < all; which++) {
        struct model_result result = { .entity = entity };
        for (int o = 0, rest = which; o < orders->count; rest /= counts[o++])
            result.at[orders->properties[o]] = allowed[o][rest % counts[o]];
        add_result(results, from, count, &result, orders);
    }
}

static const struct orders *sorting; /* qsort has no argument */

static int compare_sorting(const void *a, const void *b)
{
    return compare_results(a, b, sorting, MODEL_PROPERTIES + 1);
}

static int drop_repeated(const struct model_query *query, struct model_result *results, int count)
{
    int kept = 0;
    for (int i = 0; i < count; i++) {
        bool known = false;
        for (int k = 0; k < kept && !known; k++) {
            known = true;
            for (int d = 0; d < query->distinct_count; d++)
                known = known && compare_values(results[i].at[query->distinct[d]],
                                                results[k].at[query->distinct[d]]) == 0;
        }
        if (!known)
            results[kept++] = results[i];
    }
    return kept;
}

int model_answer(const struct model *m, const struct model_query *query, struct model_result *out,
                 int *sorted_by)
{
    struct orders orders = orders_of(query);
    int count = 0;
    for (int e = 0; e < m->count; e++) {
        const struct model_entity *entity = &m->entities[e];
        int from = count;
        if (entity->deleted || strcmp(entity->name_space, query->name_space) ||
            !is_below(entity, query) ||
            (query->kind && strcmp(entity->path[entity->depth - 1].kind, query->kind)))
            continue;
        for (int way = 0; way < ways_of(query); way++) {
            struct conjunction c = conjunction_of(query, way);
            if (satisfies(entity, &c))
                add_positions(entity, &c, &orders, out, from, &count);
        }
    }
    sorting = &orders;
    qsort(out, (size_t)count, sizeof(*out), compare_sorting);
    *sorted_by = orders.free_from < orders.count ? orders.free_from : MODEL_PROPERTIES + 1;
    return query->distinct_count ? drop_repeated(query, out, count) : count;
}

static bool has_position(const struct model_entity *entity, const struct conjunction *c,
                         const struct orders *orders)
{
    struct model_value values[MODEL_VALUES + 1];
    bool has = satisfies(entity, c);
    for (int o = 0; has && o < orders->count; o++)
        has = allowed_values(entity, c, orders->properties[o], false, values) > 0;
    return has;
}

int model_elements(const struct model_query *query, const struct model_entity *entity, int property,
                   struct model_value out[MODEL_VALUES])
{
    struct orders orders = orders_of(query);
    struct model_value values[MODEL_VALUES + 1];
    bool descending = false;
    int count = 0;
    for (int o = 0; o < orders.count; o++)
        descending = orders.properties[o] == property ? orders.descending[o] : descending;
    for (int way = 0; way < ways_of(query); way++) {
        struct conjunction c = conjunction_of(query, way);
        if (!has_position(entity, &c, &orders))
            continue;
        for (int i = allowed_values(entity, &c, property, descending, values); i-- > 0;) {
            int at = 0;
            while (at < count && compare_values(out[at], values[i]) != 0)
                at++;
            if (at == count)
                out[count++] = values[i];
        }
    }
    return count;
}

/* ---- queries ---- */

static void make_filter(struct model *m, struct model_query *query, struct model_filter *filter,
                        bool *excluding)
{
    static const char ops[] = "===<>lgi!n";
    filter->op = ops[model_pick(m, (int)sizeof(ops) - 1)];
    if ((filter->op == '!' || filter->op == 'n') && *excluding)
        filter->op = '=';
    *excluding = *excluding || filter->op == '!' || filter->op == 'n';
    filter->count = filter->op == 'i' || filter->op == 'n' ? 1 + model_pick(m, 3) : 1;
    filter->property = model_pick(m, 12) ? model_pick(m, MODEL_PROPERTIES) : -1;
    for (int i = 0; i < filter->count; i++) {
        filter->values[i] = make_value(m);
        do
            filter->keys[i] = &m->entities[model_pick(m, m->count)];
        while (strcmp(filter->keys[i]->name_space, query->name_space));
    }
}

/* Whether the query compares the property with =, alone or by IN. */
static bool is_equal_to(const struct model_query *query, int property)
{
    for (int way = 0; way < ways_of(query); way++) {
        struct conjunction c = conjunction_of(query, way);
        for (int i = 0; i < c.count; i++)
            if (c.filters[i].property == property && c.filters[i].op == '=')
                return true;
    }
    return false;
}

static void add_orders(struct model *m, struct model_query *query)
{
    bool used[MODEL_PROPERTIES] = { false };
    for (int i = 0; i < query->distinct_count; i++) {
        query->orders[query->order_count] = query->distinct[i];
        query->descending[query->order_count++] = model_pick(m, 2);
        used[query->distinct[i]] = true;
    }
    for (int n = model_pick(m, 3); n > 0; n--) {
        int property = model_pick(m, MODEL_PROPERTIES);
        if (used[property])
            continue;
        used[property] = true;
        query->orders[query->order_count] = property;
        query->descending[query->order_count++] = model_pick(m, 2);
    }
}

/* Of equal results with distinct_on, the first one is returned. What a projection adds to the order
 * may stand in any sequence, so that with both, any of them may be the first. */
static void add_output(struct model *m, struct model_query *query)
{
    if (query->distinct_count && !query->by_key)
        return;
    for (int p = 0, n = model_pick(m, query->by_key ? 2 : 4) ? 0 : 2; p < MODEL_PROPERTIES && n > 0;
         p++)
        if (!is_equal_to(query, p) && model_pick(m, 2)) {
            query->projected[query->projected_count++] = p;
            n--;
        }
}

/* Whether the sort orders name all that must come before the key. */
static bool sorts_by_all(const struct model_query *query)
{
    struct orders orders = orders_of(query);
    int named = 0;
    for (int i = 0; i < orders.key_at; i++)
        for (int k = 0; k < query->order_count; k++)
            named += query->orders[k] == orders.properties[i];
    return named == orders.key_at && query->order_count >= query->distinct_count;
}

static void make_query(struct model *m, struct model_query *query)
{
    bool excluding = false;
    *query = (struct model_query){ .name_space = model_pick(m, 6) ? "" : "n",
                                   .kind = model_pick(m, 8) ? "K" : NULL };
    const struct model_entity *some = &m->entities[model_pick(m, m->count)];
    if (model_pick(m, 4) == 0 && some->depth > 1) {
        query->ancestor = some->path;
        query->ancestor_depth = 1 + model_pick(m, some->depth - 1);
    }
    if (!query->kind)
        return;
    for (int n = model_pick(m, 4); n > 0; n--)
        make_filter(m, query, &query->all[query->all_count++], &excluding);
    for (int n = model_pick(m, 3) ? 0 : 2 + model_pick(m, 2); n > 0; n--) {
        int *count = &query->any_counts[query->any_count];
        for (int k = 1 + model_pick(m, 2); k > 0; k--)
            make_filter(m, query, &query->any[query->any_count][(*count)++], &excluding);
        query->any_count++;
    }
    if (model_pick(m, 6) == 0)
        query->distinct[query->distinct_count++] = model_pick(m, MODEL_PROPERTIES);
    if (model_pick(m, 2))
        add_orders(m, query);
    query->by_key = sorts_by_all(query) && model_pick(m, 3) == 0;
    query->key_descending = query->by_key && model_pick(m, 2);
    add_output(m, query);
}

void model_make_query(struct model *m, struct model_query *query)
{
    do
        make_query(m, query);
    while (ways_of(query) > 30);
}

static void make_equalities(struct model *m, struct model_query *query)
{
    const struct model_entity *some = &m->entities[model_pick(m, m->count)];
    bool excluding = false;
    *query = (struct model_query){ .name_space = some->name_space, .kind = "K" };
    if (model_pick(m, 3) == 0) {
        query->ancestor = some->path;
        query->ancestor_depth = 1 + model_pick(m, some->depth);
    }
    for (int n = 2 + model_pick(m, 3); n > 0; n--) {
        struct model_value values[MODEL_VALUES + 1];
        int property = model_pick(m, MODEL_PROPERTIES), count = values_of(some, property, values);
        bool in = model_pick(m, 5) == 0;
        if (count == 0)
            continue;
        struct model_filter *filter = &query->all[query->all_count++];
        *filter = (struct model_filter){ property, in ? 'i' : '=', .count = 1 + in };
        filter->values[0] = values[model_pick(m, count)];
        filter->values[1] = make_value(m);
    }
    if (model_pick(m, 2)) {
        struct model_filter *filter = &query->all[query->all_count++];
        make_filter(m, query, filter, &excluding);
        filter->property = model_pick(m, 3) ? -1 : filter->property;
    }
    if (model_pick(m, 2))
        add_orders(m, query);
    query->by_key = sorts_by_all(query) && model_pick(m, 2);
    query->key_descending = query->by_key && model_pick(m, 2);
    add_output(m, query);
}

void model_make_equalities(struct model *m, struct model_query *query)
{
    do
        make_equalities(m, query);
    while (ways_of(query) > 30);
}

void model_make_join(struct model *m, struct model_query *query)
{
    *query = (struct model_query){ .name_space = "", .kind = "K" };
    for (int wanted = model_pick(m, 4) ? 2 : 3; query->all_count < wanted;) {
        struct model_value values[MODEL_VALUES + 1];
        int property = model_pick(m, MODEL_PROPERTIES);
        int count = values_of(&m->entities[model_pick(m, m->count)], property, values);
        if (count > 0)
            query->all[query->all_count++] =
                (struct model_filter){ .property = property,
                                       .op = '=',
                                       .values = { values[model_pick(m, count)] },
                                       .count = 1 };
    }
}

bool model_reverse(struct model_query *query)
{
    if (!query->kind || !sorts_by_all(query))
        return false;
    query->key_descending = !orders_of(query).key_descending;
    query->by_key = true;
    for (int i = 0; i < query->order_count; i++)
        query->descending[i] = !query->descending[i];
    return true;
}

bool model_move_filter(struct model *m, struct model_query *query)
{
    struct orders before = orders_of(query);
    if (query->all_count == 0)
        return false;
    struct model_filter *filter = &query->all[model_pick(m, query->all_count)];
    for (int i = 0; i < filter->count; i++)
        filter->values[i] = make_value(m);
    struct orders after = orders_of(query);
    return before.count == after.count &&
           memcmp(before.properties, after.properties, sizeof(after.properties)) == 0;
}

/* ---- values of replies ---- */

int model_revision(const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), "revision"))
            return (int)entity->properties[i]->value->integer_value;
    return 0;
}

double model_number(struct model_value value)
{
    return value.type == M_DOUBLE ? doubles[value.number] : value.number;
}

static bool is_key(const qry_key *key, const struct model_key *expected)
{
    const qry_partition *partition = key->partition_id;
    bool of_other_project = base_bytes_eq_str(ch_bytes_of(partition->project_id), "z");
    return key->path[0]->id == expected->id && of_other_project == (*expected->project != 0) &&
           base_bytes_eq_str(ch_bytes_of(partition->database_id), expected->database);
}

bool model_is_value(const qry_value *value, struct model_value expected)
{
    int n = expected.number;
    char text[] = { 'v', (char)('0' + n), 0 };
    switch (value->value_type_case) {
    case VALUE(NULL_VALUE):
        return expected.type == M_NULL;
    case VALUE(INTEGER_VALUE):
        return expected.type == M_NUMBER && value->integer_value == n;
    case VALUE(BOOLEAN_VALUE):
        return expected.type == M_BOOLEAN && value->boolean_value == n;
    case VALUE(STRING_VALUE):
        return expected.type == M_TEXT && base_bytes_eq_str(ch_bytes_of(value->string_value), text);
    case VALUE(DOUBLE_VALUE):
        return expected.type == M_DOUBLE &&
               (isnan(doubles[n]) ? isnan(value->double_value) : value->double_value == doubles[n]);
    case VALUE(GEO_POINT_VALUE):
        return expected.type == M_POINT && value->geo_point_value->latitude == n;
    case VALUE(KEY_VALUE):
        return expected.type == M_KEY && is_key(value->key_value, &model_keys[n]);
    default:
        return false;
    }
}
