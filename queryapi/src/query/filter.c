/* filter.c: a tree of filters becomes conjunctions. Pure.
 *
 * First each filter of the tree is checked and its value encoded. IN becomes an OR of equalities.
 * Then every way to choose one part of each OR is a conjunction. A node knows how many ways it has,
 * so the choices are simply numbered (choose). != and NOT_IN are no ORs but gaps in a range: they
 * cost no conjunctions. */
#include <stdlib.h>

#include "entity/rows.h"
#include "entity/user.h"
#include "query.h"

typedef Google__Datastore__V1__PropertyFilter property_filter;

struct condition {
    int op; /* EQUAL, an inequality, NOT_EQUAL or HAS_ANCESTOR */
    struct base_bytes property, value;
};
struct node {
    enum { CONDITION, AND, OR } type;
    struct condition condition;
    struct node **parts;
    size_t count;
    uint64_t ways; /* to satisfy it; at most UINT32_MAX */
};
struct expansion {
    const struct qry_scope *scope;
    struct base_arena *arena;
    struct qry_query *query;
    const qry_partition *home; /* as in qry_put_value_in */
    struct base_buf scratch;
    size_t filters, exclusions, nodes;
};

/* ---- checking ---- */

static struct base_bytes take_scratch(struct expansion *x)
{
    struct base_bytes bytes = base_bytes_dup(x->arena, base_buf_bytes(&x->scratch));
    base_buf_clear(&x->scratch);
    return bytes;
}

static struct base_status encode_key(struct expansion *x, qry_value *value, struct base_bytes *out)
{
    if (value->value_type_case != VALUE(KEY_VALUE))
        return BAD("__key__ filter value must be a key");
    qry_key *key = value->key_value;
    BASE_TRY(qry_check_key(x->scope, key, QRY_COMPLETE_ANY, x->arena));
    if (!base_bytes_eq(qry_name_space_of(key), x->query->name_space))
        return BAD("__key__ filter namespace is \"%.*s\" but query namespace is \"%.*s\"",
                   BASE_FMT(qry_name_space_of(key)), BASE_FMT(x->query->name_space));
    qry_put_path(&x->scratch, key);
    *out = take_scratch(x);
    return BASE_STATUS_OK;
}

static struct base_status encode_value(struct expansion *x, struct base_bytes name,
                                       qry_value *value, struct base_bytes *out)
{
    if (qry_is_key(name))
        return encode_key(x, value, out);
    if (qry_is_user(value))
        x->query->extras |= QRY_USERS;
    else if (value->value_type_case == VALUE(ENTITY_VALUE))
        return BAD("An entity value is not allowed in a filter on %.*s.", BASE_FMT(name));
    if (value->value_type_case == VALUE(ARRAY_VALUE))
        return BAD("A list value is not allowed in a filter on %.*s.", BASE_FMT(name));
    qry_value indexed = *value; /* as the index would have it: short */
    indexed.exclude_from_indexes = false;
    indexed.meaning = 0; /* it may be from a projection */
    BASE_TRY(qry_check_value(x->scope, name, &indexed, x->arena));
    if (value->value_type_case == VALUE(KEY_VALUE)) {
        x->query->has_key_value = true;
        x->query->extras |= qry_key_is_foreign(value->key_value, x->home) ? QRY_FOREIGN_KEYS : 0;
    }
    qry_put_value_in(&x->scratch, value, x->home);
    *out = take_scratch(x);
    return BASE_STATUS_OK;
}

static struct node *new_node(struct expansion *x, int type, size_t parts)
{
    struct node *node = BASE_NEW(x->arena, struct node);
    x->nodes++;
    node->type = type;
    node->parts = BASE_NEW_ARRAY(x->arena, struct node *, parts + 1);
    node->ways = 1;
    return node;
}

static struct base_status make_condition(struct expansion *x, struct base_bytes name, int op,
                                         qry_value *value, struct node **out)
{
    struct node *node = new_node(x, CONDITION, 0);
    node->condition = (struct condition){ .op = op, .property = name };
    *out = node;
    return encode_value(x, name, value, &node->condition.value);
}

/* IN is an OR of equalities, NOT_IN an AND of exclusions. */
static struct base_status make_list(struct expansion *x, const property_filter *filter, bool in,
                                    struct node **out)
{
    const char *op = in ? "IN" : "NOT_IN";
    struct base_bytes name = ch_bytes_of(filter->property->name);
    size_t most = in ? QRY_IN_MAX : QRY_NOT_IN_MAX;
    if (filter->value->value_type_case != VALUE(ARRAY_VALUE))
        return BAD("%s requires an array of values.", op);
    const qry_array *array = filter->value->array_value;
    if (array->n_values == 0)
        return BAD("%s requires a non-empty array of values.", op);
    if (array->n_values > most)
        return BAD("%s supports up to %zu values. It has %zu.", op, most, array->n_values);
    struct node *node = new_node(x, in ? OR : AND, array->n_values);
    node->ways = in ? array->n_values : 1;
    for (size_t i = 0; i < array->n_values; i++)
        BASE_TRY(make_condition(x, name, in ? FILTER_OP(EQUAL) : FILTER_OP(NOT_EQUAL),
                                array->values[i], &node->parts[node->count++]));
    *out = node;
    return BASE_STATUS_OK;
}

static struct base_status check_property_filter(struct expansion *x, const property_filter *filter)
{
    struct base_bytes name =
        filter->property ? ch_bytes_of(filter->property->name) : BASE_BYTES_EMPTY;
    if (name.len == 0 || !filter->value)
        return BAD("A property filter needs a property and a value.");
    BASE_TRY(qry_check_indexed_name(name));
    x->query->extras |= qry_names_inner_key(name) ? QRY_INNER_KEYS : 0;
    if (filter->op == FILTER_OP(HAS_ANCESTOR) && !qry_is_key(name))
        return BAD("HAS_ANCESTOR is for __key__, not for %.*s.", BASE_FMT(name));
    if (x->query->kind.len == 0 && !qry_is_key(name))
        return BAD("kind is required for filter: %.*s", BASE_FMT(name));
    x->exclusions += filter->op == FILTER_OP(NOT_EQUAL) || filter->op == FILTER_OP(NOT_IN);
    if (x->exclusions > 1)
        return BAD("Only a single 'NOT_EQUAL' or 'NOT_IN' is allowed per query.");
    return BASE_STATUS_OK;
}

static struct base_status read_property_filter(struct expansion *x, const property_filter *filter,
                                               struct node **out)
{
    BASE_TRY(check_property_filter(x, filter));
    switch (filter->op) {
    case FILTER_OP(IN):
    case FILTER_OP(NOT_IN):
        return make_list(x, filter, filter->op == FILTER_OP(IN), out);
    case FILTER_OP(LESS_THAN):
    case FILTER_OP(LESS_THAN_OR_EQUAL):
    case FILTER_OP(GREATER_THAN):
    case FILTER_OP(GREATER_THAN_OR_EQUAL):
    case FILTER_OP(EQUAL):
    case FILTER_OP(NOT_EQUAL):
    case FILTER_OP(HAS_ANCESTOR):
        return make_condition(x, ch_bytes_of(filter->property->name), filter->op, filter->value,
                              out);
    default:
        return BAD("A property filter has no operator.");
    }
}

static struct base_status read_filter(struct expansion *x, const qry_filter *filter,
                                      struct node **out)
{
    if (++x->filters > QRY_FILTERS_MAX)
        return BAD("A query has more than %d filters.", QRY_FILTERS_MAX);
    if (filter->filter_type_case == GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_PROPERTY_FILTER)
        return read_property_filter(x, filter->property_filter, out);
    if (filter->filter_type_case != GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_COMPOSITE_FILTER)
        return BAD("A filter has no type.");
    const Google__Datastore__V1__CompositeFilter *composite = filter->composite_filter;
    bool or = composite->op == GOOGLE__DATASTORE__V1__COMPOSITE_FILTER__OPERATOR__OR;
    if (composite->n_filters == 0)
        return BAD("A composite filter must have at least one sub-filter.");
    if (! or &&composite->op != GOOGLE__DATASTORE__V1__COMPOSITE_FILTER__OPERATOR__AND)
        return BAD("A composite filter has no operator.");
    struct node *node = new_node(x, or ? OR : AND, composite->n_filters);
    node->ways = or ? 0 : 1;
    for (size_t i = 0; i < composite->n_filters; i++) {
        struct node *part;
        BASE_TRY(read_filter(x, composite->filters[i], &part));
        node->parts[node->count++] = part;
        node->ways = or ? node->ways + part->ways : node->ways * part->ways;
        node->ways = node->ways < UINT32_MAX ? node->ways : UINT32_MAX;
    }
    *out = node;
    return BASE_STATUS_OK;
}

/* ---- choosing ---- */

/* Appends the conditions of the way that has this number. */
static void choose(const struct node *node, uint64_t number, const struct condition **out,
                   size_t *count)
{
    if (node->type == CONDITION)
        out[(*count)++] = &node->condition;
    for (size_t i = 0; i < node->count; i++) {
        uint64_t ways = node->parts[i]->ways;
        if (node->type == AND) {
            choose(node->parts[i], number % ways, out, count);
            number /= ways;
        } else if (number < ways) {
            choose(node->parts[i], number, out, count);
            return;
        } else {
            number -= ways;
        }
    }
}

/* ---- one conjunction ---- */

static bool tighter(const struct qry_bound *old, struct base_bytes value, bool inclusive, int sign)
{
    int order = old->set ? base_bytes_cmp(value, old->value) * sign : 1;
    return order > 0 || (order == 0 && old->inclusive && !inclusive);
}

static void narrow(struct qry_range *range, int op, struct base_bytes value)
{
    bool key_equal = op == FILTER_OP(EQUAL); /* of __key__: both bounds */
    bool lower =
        key_equal || op == FILTER_OP(GREATER_THAN) || op == FILTER_OP(GREATER_THAN_OR_EQUAL);
    bool upper = key_equal || op == FILTER_OP(LESS_THAN) || op == FILTER_OP(LESS_THAN_OR_EQUAL);
    bool inclusive = op != FILTER_OP(GREATER_THAN) && op != FILTER_OP(LESS_THAN);
    if (op == FILTER_OP(NOT_EQUAL))
        range->gaps[range->gap_count++] = value;
    if (lower && tighter(&range->lower, value, inclusive, 1))
        range->lower = (struct qry_bound){ true, inclusive, value };
    if (upper && tighter(&range->upper, value, inclusive, -1))
        range->upper = (struct qry_bound){ true, inclusive, value };
}

static struct qry_range *range_for(struct expansion *x, struct qry_conjunction *c,
                                   struct base_bytes property)
{
    for (size_t i = 0; i < c->range_count; i++)
        if (base_bytes_eq(c->ranges[i].property, property))
            return &c->ranges[i];
    struct qry_range *range = &c->ranges[c->range_count++];
    *range = (struct qry_range){ .property = property };
    range->gaps = BASE_NEW_ARRAY(x->arena, struct base_bytes, QRY_NOT_IN_MAX);
    return range;
}

/* Of two ancestors one must lie below the other. Then the deeper one implies the other. */
static struct base_status add_ancestor(struct qry_conjunction *c, struct base_bytes path)
{
    if (c->ancestor.len == 0 || base_bytes_starts_with(path, c->ancestor))
        c->ancestor = path;
    else if (!base_bytes_starts_with(c->ancestor, path))
        return BAD("A query can have only one ancestor.");
    return BASE_STATUS_OK;
}

static int compare_equals(const void *a, const void *b)
{
    const struct qry_item *left = a, *right = b;
    int order = base_bytes_cmp(left->property, right->property);
    return order ? order : base_bytes_cmp(left->value, right->value);
}

static int compare_ranges(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct qry_range *)a)->property,
                          ((const struct qry_range *)b)->property);
}

static void sort_parts(struct qry_conjunction *c)
{
    size_t kept = 0;
    if (c->equal_count > 1)
        qsort(c->equals, c->equal_count, sizeof(*c->equals), compare_equals);
    for (size_t i = 0; i < c->equal_count; i++)
        if (kept == 0 || compare_equals(&c->equals[kept - 1], &c->equals[i]) != 0)
            c->equals[kept++] = c->equals[i];
    c->equal_count = kept;
    if (c->range_count > 1)
        qsort(c->ranges, c->range_count, sizeof(*c->ranges), compare_ranges);
    for (size_t i = 0; i < c->range_count; i++)
        if (c->ranges[i].gap_count > 1)
            qsort(c->ranges[i].gaps, c->ranges[i].gap_count, sizeof(struct base_bytes),
                  base_bytes_order);
}

static struct base_status make_conjunction(struct expansion *x, const struct condition **conditions,
                                           size_t count, struct qry_conjunction *c)
{
    c->equals = BASE_NEW_ARRAY(x->arena, struct qry_item, count + 1);
    c->ranges = BASE_NEW_ARRAY(x->arena, struct qry_range, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct condition *condition = conditions[i];
        if (condition->op == FILTER_OP(HAS_ANCESTOR))
            BASE_TRY(add_ancestor(c, condition->value));
        else if (condition->op == FILTER_OP(EQUAL) && !qry_is_key(condition->property))
            c->equals[c->equal_count++] =
                (struct qry_item){ condition->property, condition->value };
        else
            narrow(range_for(x, c, condition->property), condition->op, condition->value);
    }
    sort_parts(c);
    return BASE_STATUS_OK;
}

/* ---- the whole ---- */

static bool same_bound(const struct qry_bound *a, const struct qry_bound *b)
{
    return a->set == b->set && a->inclusive == b->inclusive && base_bytes_eq(a->value, b->value);
}

static bool same(const struct qry_conjunction *a, const struct qry_conjunction *b)
{
    bool same = base_bytes_eq(a->ancestor, b->ancestor) && a->equal_count == b->equal_count &&
                a->range_count == b->range_count;
    for (size_t i = 0; same && i < a->equal_count; i++)
        same = compare_equals(&a->equals[i], &b->equals[i]) == 0;
    for (size_t i = 0; same && i < a->range_count; i++) {
        const struct qry_range *left = &a->ranges[i], *right = &b->ranges[i];
        same = compare_ranges(left, right) == 0 && same_bound(&left->lower, &right->lower) &&
               same_bound(&left->upper, &right->upper) && left->gap_count == right->gap_count;
        for (size_t k = 0; same && k < left->gap_count; k++)
            same = base_bytes_eq(left->gaps[k], right->gaps[k]);
    }
    return same;
}

static struct base_status expand(struct expansion *x, const qry_filter *filter)
{
    struct qry_query *q = x->query;
    struct node *root = new_node(x, AND, 0);
    if (filter)
        BASE_TRY(read_filter(x, filter, &root));
    if (root->ways > QRY_CONJUNCTIONS_MAX)
        return BAD("Too many disjunctions after normalization. Result had %llu disjunctions which "
                   "is more than the maximum of %d",
                   (unsigned long long)root->ways, QRY_CONJUNCTIONS_MAX);
    q->conjunctions = BASE_NEW_ARRAY(x->arena, struct qry_conjunction, root->ways);
    const struct condition **conditions =
        BASE_NEW_ARRAY(x->arena, const struct condition *, x->nodes);
    for (uint64_t way = 0; way < root->ways; way++) {
        struct qry_conjunction *c = &q->conjunctions[q->conjunction_count];
        size_t count = 0;
        bool known = false;
        choose(root, way, conditions, &count);
        BASE_TRY(make_conjunction(x, conditions, count, c));
        for (size_t i = 0; i < q->conjunction_count; i++)
            known = known || same(&q->conjunctions[i], c);
        if (known)
            *c = (struct qry_conjunction){ 0 };
        else
            q->conjunction_count++;
    }
    return BASE_STATUS_OK;
}

struct base_status qry_filter_expand(const struct qry_scope *scope, const qry_filter *filter,
                                     struct base_arena *arena, struct qry_query *query)
{
    struct expansion x = {
        .scope = scope, .arena = arena, .query = query, .home = query->partition
    };
    query->filter = filter;
    struct base_status status = expand(&x, filter);
    base_buf_free(&x.scratch);
    return status;
}

/* The orders stay valid, because values that were equal still are. */
struct base_status qry_query_shorten_keys(const struct qry_scope *scope, struct base_arena *arena,
                                          struct qry_query *query)
{
    struct expansion x = { .scope = scope, .arena = arena, .query = query };
    query->conjunction_count = 0;
    query->extras &= ~QRY_FOREIGN_KEYS;
    struct base_status status = expand(&x, query->filter);
    base_buf_free(&x.scratch);
    qry_query_shape(query);
    return status;
}

/* ---- reading conjunctions ---- */

const struct qry_range *qry_range_of(const struct qry_conjunction *conjunction,
                                     struct base_bytes property)
{
    for (size_t i = 0; i < conjunction->range_count; i++)
        if (base_bytes_eq(conjunction->ranges[i].property, property))
            return &conjunction->ranges[i];
    return NULL;
}

bool qry_range_has(const struct qry_range *range, struct base_bytes value)
{
    int lower = range->lower.set ? base_bytes_cmp(value, range->lower.value) : 1;
    int upper = range->upper.set ? base_bytes_cmp(value, range->upper.value) : -1;
    bool has = (lower > 0 || (lower == 0 && range->lower.inclusive)) &&
               (upper < 0 || (upper == 0 && range->upper.inclusive));
    for (size_t i = 0; has && i < range->gap_count; i++)
        has = !base_bytes_eq(range->gaps[i], value);
    return has;
}

bool qry_fixed_value(const struct qry_conjunction *conjunction, struct base_bytes property,
                     bool descending, struct base_bytes *value)
{
    bool found = false;
    if (qry_range_of(conjunction, property))
        return false;
    for (size_t i = 0; i < conjunction->equal_count; i++) {
        if (!base_bytes_eq(conjunction->equals[i].property, property))
            continue;
        if (!found || descending) /* they are sorted */
            *value = conjunction->equals[i].value;
        found = true;
    }
    return found;
}
