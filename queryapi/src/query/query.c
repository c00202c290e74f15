/* query.c: see query.h. Here are the orders, the output and the whole; filter.c has the filters. */
#include "query.h"

#include <stdlib.h>

#include "base/codec.h"
#include "cursor.h"

#define DESCENDING GOOGLE__DATASTORE__V1__PROPERTY_ORDER__DIRECTION__DESCENDING

struct making {
    struct base_arena *arena;
    const qry_query_proto *in;
    struct qry_query *q;
    bool by_key; /* a sort order on __key__ came, after which only trailing orders matter */
    bool last;   /* the last order is descending */
    struct base_bytes *distinct;
    size_t distinct_count;
};

/* ---- orders ---- */

static bool is_among(struct base_bytes name, const struct base_bytes *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (base_bytes_eq(name, names[i]))
            return true;
    return false;
}

static struct qry_order *order_of(struct qry_query *q, struct base_bytes property)
{
    for (size_t i = 0; i < q->order_count; i++)
        if (base_bytes_eq(q->orders[i].property, property))
            return &q->orders[i];
    return NULL;
}

/* Whether the property has one value in the positions of all results. */
static bool is_fixed(const struct qry_query *q, struct base_bytes property)
{
    struct base_bytes first = BASE_BYTES_EMPTY, value;
    for (size_t i = 0; i < q->conjunction_count; i++) {
        if (!qry_fixed_value(&q->conjunctions[i], property, false, i ? &value : &first))
            return false;
        if (i > 0 && !base_bytes_eq(value, first))
            return false;
    }
    return true;
}

/* Whether a filter allows only one key, so that a sort order on __key__ means nothing. */
static bool has_one_key(const struct qry_query *q)
{
    for (size_t i = 0; q->conjunction_count == 1 && i < q->conjunctions[0].range_count; i++) {
        const struct qry_range *range = &q->conjunctions[0].ranges[i];
        if (qry_is_key(range->property) && range->lower.set && range->upper.set)
            return base_bytes_eq(range->lower.value, range->upper.value);
    }
    return false;
}

static struct base_status add_order(struct making *m, struct base_bytes property, bool descending)
{
    struct qry_query *q = m->q;
    BASE_TRY(qry_check_indexed_name(property));
    q->extras |= qry_names_inner_key(property) ? QRY_INNER_KEYS : 0;
    if (is_fixed(q, property) || order_of(q, property))
        return BASE_STATUS_OK;
    if (m->by_key && !has_one_key(q))
        return BAD("Results are also ordered by %.*s: its sort order must come before the one on "
                   "__key__.",
                   BASE_FMT(property));
    if (q->order_count == QRY_INDEX_PROPERTIES_MAX)
        return BAD("A query has more than %d sort orders.", QRY_INDEX_PROPERTIES_MAX);
    q->orders[q->order_count++] = (struct qry_order){ property, descending, false };
    m->last = q->key_descending = descending;
    if (is_among(property, m->distinct, m->distinct_count))
        q->distinct_count = q->order_count;
    return BASE_STATUS_OK;
}

static struct base_status add_sort_order(struct making *m,
                                         const Google__Datastore__V1__PropertyOrder *order)
{
    struct base_bytes name =
        order->property ? ch_bytes_of(order->property->name) : BASE_BYTES_EMPTY;
    bool descending = order->direction == DESCENDING;
    if (name.len == 0 || name.len > QRY_NAME_MAX)
        return BAD("A sort order needs a property.");
    if (m->q->kind.len == 0 && (!qry_is_key(name) || descending))
        return BAD("kind is required for all orders except __key__ ascending");
    if (m->by_key)
        return BASE_STATUS_OK;
    if (!qry_is_key(name))
        return add_order(m, name, descending);
    m->by_key = true;
    m->q->key_descending = descending;
    return BASE_STATUS_OK;
}

/* Results are ordered by all properties with an inequality, in the order of their names. */
static struct base_status add_ranged(struct making *m)
{
    struct qry_query *q = m->q;
    size_t count = 0, most = 0;
    for (size_t i = 0; i < q->conjunction_count; i++)
        most += q->conjunctions[i].range_count;
    struct base_bytes *names = BASE_NEW_ARRAY(m->arena, struct base_bytes, most + 1);
    for (size_t i = 0; i < q->conjunction_count; i++)
        for (size_t k = 0; k < q->conjunctions[i].range_count; k++)
            if (!qry_is_key(q->conjunctions[i].ranges[k].property))
                names[count++] = q->conjunctions[i].ranges[k].property;
    if (count > 1)
        qsort(names, count, sizeof(*names), base_bytes_order);
    for (size_t i = 0; i < count; i++)
        BASE_TRY(add_order(m, names[i], m->last));
    return BASE_STATUS_OK;
}

/* ---- distinct_on ---- */

/* Its properties come first in the order of results, so that equal ones stand together. */
static struct base_status read_distinct(struct making *m)
{
    const qry_query_proto *in = m->in;
    size_t seen = 0;
    m->q->distinct = in->n_distinct_on > 0;
    m->distinct = BASE_NEW_ARRAY(m->arena, struct base_bytes, in->n_distinct_on + 1);
    for (size_t i = 0; i < in->n_distinct_on; i++) {
        struct base_bytes name = ch_bytes_of(in->distinct_on[i]->name);
        if (name.len == 0 || qry_is_key(name))
            return BAD("distinct_on needs the names of properties other than __key__.");
        if (m->q->kind.len == 0)
            return BAD("kind is required for distinct_on: %.*s", BASE_FMT(name));
        if (!is_among(name, m->distinct, m->distinct_count))
            m->distinct[m->distinct_count++] = name;
    }
    for (size_t i = 0; i < in->n_order && seen < m->distinct_count; i++) {
        struct base_bytes name =
            in->order[i]->property ? ch_bytes_of(in->order[i]->property->name) : BASE_BYTES_EMPTY;
        if (!is_among(name, m->distinct, m->distinct_count))
            return BAD("The distinct_on properties must come first in the sort orders: %.*s is not "
                       "one of them.",
                       BASE_FMT(name));
        seen++;
    }
    return BASE_STATUS_OK;
}

/* ---- output ---- */

static struct base_status read_projection(struct making *m)
{
    const qry_query_proto *in = m->in;
    struct qry_query *q = m->q;
    struct base_bytes unused;
    q->projected = BASE_NEW_ARRAY(m->arena, struct base_bytes, in->n_projection + 1);
    for (size_t i = 0; i < in->n_projection; i++) {
        struct base_bytes name = in->projection[i]->property
                                     ? ch_bytes_of(in->projection[i]->property->name)
                                     : BASE_BYTES_EMPTY;
        if (name.len == 0 || name.len > QRY_NAME_MAX)
            return BAD("A projection needs a property.");
        if (qry_is_key(name))
            continue;
        if (q->kind.len == 0)
            return BAD("kind is required for projection: %.*s", BASE_FMT(name));
        if (is_among(name, q->projected, q->projected_count))
            return BAD("cannot project a property multiple times: %.*s", BASE_FMT(name));
        for (size_t c = 0; c < q->conjunction_count; c++)
            if (qry_fixed_value(&q->conjunctions[c], name, false, &unused))
                return BAD("cannot use projection on a property with an equality filter: %.*s",
                           BASE_FMT(name));
        q->projected[q->projected_count++] = name;
        q->extras |= qry_names_inner_key(name) ? QRY_INNER_KEYS : 0;
    }
    q->output = q->projected_count > 0 ? QRY_PROJECTION
                : in->n_projection > 0 ? QRY_KEYS
                                       : QRY_ENTITIES;
    return BASE_STATUS_OK;
}

static void add_trailing(struct qry_query *q, struct base_bytes property, bool descending)
{
    if (!is_among(property, q->projected, q->projected_count) || order_of(q, property))
        return;
    for (size_t i = 0; i < q->trailing_count; i++)
        if (base_bytes_eq(q->trailing[i].property, property))
            return;
    q->trailing[q->trailing_count++] = (struct qry_order){ property, descending, true };
}

/* Puts the projected properties that are no orders yet behind the key: first as the sort orders
 * after __key__ say, then by name. */
static void add_all_trailing(struct making *m)
{
    struct qry_query *q = m->q;
    struct base_bytes *names =
        base_arena_memdup(m->arena, q->projected, q->projected_count * sizeof(*names));
    qsort(names, q->projected_count, sizeof(*names), base_bytes_order);
    q->trailing = BASE_NEW_ARRAY(m->arena, struct qry_order, q->projected_count);
    for (size_t i = 0; i < m->in->n_order; i++)
        add_trailing(q, ch_bytes_of(m->in->order[i]->property->name),
                     m->in->order[i]->direction == DESCENDING);
    for (size_t i = 0; i < q->projected_count; i++)
        add_trailing(q, names[i], q->key_descending);
}

static struct base_status add_output_orders(struct making *m, const struct qry_needs *needs)
{
    struct qry_query *q = m->q;
    bool has_cursor = q->start_cursor.len > 0 || q->end_cursor.len > 0;
    q->free_from = q->order_count;
    if (q->projected_count > 0 && needs->count == 0 && (m->by_key || has_cursor))
        add_all_trailing(m);
    if (q->trailing_count > 0 && !m->by_key && !qry_cursors_fit(q))
        q->trailing_count = 0;
    for (size_t i = 0; i < q->projected_count; i++) {
        if (q->trailing_count == 0)
            BASE_TRY(add_order(m, q->projected[i], m->last));
        struct qry_order *order = order_of(q, q->projected[i]);
        if (order)
            order->output = true;
    }
    for (size_t i = 0; i < needs->count; i++)
        BASE_TRY(add_order(m, needs->properties[i], m->last));
    return BASE_STATUS_OK;
}

/* ---- the whole ---- */

/* These lists are searched for each of their members, so they must be short. */
static struct base_status check_lists(const qry_query_proto *in)
{
    const struct {
        const char *name;
        size_t count;
    } lists[] = { { "sort orders", in->n_order },
                  { "projected properties", in->n_projection },
                  { "distinct_on properties", in->n_distinct_on } };
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (lists[i].count > QRY_INDEX_PROPERTIES_MAX)
            return BAD("A query can have at most %d %s. It has %zu.", QRY_INDEX_PROPERTIES_MAX,
                       lists[i].name, lists[i].count);
    return BASE_STATUS_OK;
}

static struct base_status check_rest(const qry_query_proto *in, struct qry_query *q)
{
    BASE_TRY(check_lists(in));
    if (in->n_kind > 1)
        return BAD("multiple kinds not supported");
    if (in->offset < 0)
        return BAD("Offset must be non-negative.");
    if (in->limit && in->limit->value < 0)
        return BAD("Limit must be non-negative.");
    q->offset = in->offset;
    q->limit = in->limit ? in->limit->value : -1;
    q->start_cursor = ch_bytes_of(in->start_cursor);
    q->end_cursor = ch_bytes_of(in->end_cursor);
    qry_cursor_take_token(&q->start_cursor);
    qry_cursor_take_token(&q->end_cursor);
    if (in->n_kind == 0)
        return BASE_STATUS_OK;
    q->kind = ch_bytes_of(in->kind[0]->name);
    if (q->kind.len == 0 || q->kind.len > QRY_NAME_MAX)
        return BAD("The kind of a query must have 1 to %d bytes.", QRY_NAME_MAX);
    return BASE_STATUS_OK;
}

static void put_bound(struct base_buf *out, const struct qry_bound *bound)
{
    base_buf_put_u8(out, (uint8_t)((bound->set ? 1 : 0) | (bound->inclusive ? 2 : 0)));
    base_buf_put_lenbytes(out, bound->value);
}

static void put_conjunction(struct base_buf *out, const struct qry_conjunction *c)
{
    base_buf_put_lenbytes(out, c->ancestor);
    base_buf_put_varint(out, c->equal_count);
    for (size_t i = 0; i < c->equal_count; i++) {
        base_buf_put_lenbytes(out, c->equals[i].property);
        base_buf_put_lenbytes(out, c->equals[i].value);
    }
    base_buf_put_varint(out, c->range_count);
    for (size_t i = 0; i < c->range_count; i++) {
        base_buf_put_lenbytes(out, c->ranges[i].property);
        put_bound(out, &c->ranges[i].lower);
        put_bound(out, &c->ranges[i].upper);
        base_buf_put_varint(out, c->ranges[i].gap_count);
        for (size_t k = 0; k < c->ranges[i].gap_count; k++)
            base_buf_put_lenbytes(out, c->ranges[i].gaps[k]);
    }
}

void qry_query_shape(struct qry_query *q)
{
    struct base_buf out = { 0 };
    base_buf_put_lenbytes(&out, q->name_space);
    base_buf_put_lenbytes(&out, q->kind);
    for (size_t i = 0; i < q->conjunction_count; i++)
        put_conjunction(&out, &q->conjunctions[i]);
    for (size_t i = 0; i < q->order_count; i++) {
        base_buf_put_lenbytes(&out, q->orders[i].property);
        base_buf_put_u8(&out, (uint8_t)(q->orders[i].descending | (q->orders[i].output ? 2 : 0)));
    }
    base_buf_put_u8(&out, q->key_descending);
    base_buf_put_varint(&out, q->distinct ? q->distinct_count + 1 : 0);
    q->shape = base_hash(out.data, out.len, 1);
    base_buf_free(&out);
}

static struct base_status make(struct making *m, const struct qry_scope *scope,
                               const qry_partition *partition, const struct qry_needs *needs)
{
    static const struct qry_needs nothing = { 0 };
    struct qry_query *q = m->q;
    qry_partition *full;
    BASE_TRY(qry_check_partition(scope, partition, m->arena, &full));
    q->partition = full;
    q->name_space = ch_bytes_of(full->namespace_id);
    q->orders = BASE_NEW_ARRAY(m->arena, struct qry_order, QRY_INDEX_PROPERTIES_MAX);
    BASE_TRY(check_rest(m->in, q));
    BASE_TRY(qry_filter_expand(scope, m->in->filter, m->arena, q));
    BASE_TRY(read_distinct(m));
    for (size_t i = 0; i < m->in->n_order; i++)
        BASE_TRY(add_sort_order(m, m->in->order[i]));
    for (size_t i = 0; i < m->distinct_count; i++)
        BASE_TRY(add_order(m, m->distinct[i], m->last));
    BASE_TRY(add_ranged(m));
    BASE_TRY(read_projection(m));
    BASE_TRY(add_output_orders(m, needs ? needs : &nothing));
    qry_query_shape(q);
    return BASE_STATUS_OK;
}

struct base_status qry_query_make(const struct qry_scope *scope, const qry_partition *partition,
                                  const qry_query_proto *in, const struct qry_needs *needs,
                                  struct base_arena *arena, struct qry_query *out)
{
    struct making m = { .arena = arena, .in = in, .q = out };
    *out = (struct qry_query){ 0 };
    return make(&m, scope, partition, needs);
}
