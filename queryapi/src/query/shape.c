/* shape.c: see shape.h. Every turn of a loop writes something and every loop ends when the output
 * is full, so the work is bounded however long the lists are. */
#include "shape.h"

#include <sys/param.h>

#include "chassis/proto.h"
#include "queryapi/index.h"

#define DS(name) GOOGLE__DATASTORE__V1__##name
#define PUT(writer, literal) put(writer, BASE_BYTES_LIT(literal))

typedef Google__Datastore__V1__AggregationQuery aggregation_query;
typedef Google__Datastore__V1__AggregationQuery__Aggregation aggregation_proto;

enum { DEPTH_MAX = 50, USUAL_BYTES = 200 };

struct writer {
    struct base_buf *out;
    size_t end; /* the length at which `out` is full */
};

static bool has_room(const struct writer *w)
{
    return w->out->len < w->end;
}

/* Every query pays for its shape, so a literal is copied inline. */
static inline void put(struct writer *w, struct base_bytes text)
{
    struct base_buf *out = w->out;
    if (!has_room(w))
        return;
    if (out->cap - out->len < text.len)
        base_buf_reserve(out, USUAL_BYTES + text.len);
    memcpy(out->data + out->len, text.data, text.len);
    out->len += text.len;
}

/* Begins a list with `head`, or goes on with a comma. */
static inline void put_item(struct writer *w, size_t i, const char *head)
{
    if (i)
        PUT(w, ", ");
    else
        put(w, base_bytes_str(head));
}

static void put_name(struct writer *w, ProtobufCBinaryData name)
{
    if (has_room(w))
        qry_put_identifier(w->out, base_bytes(name.data, MIN(name.len, QRY_NAME_MAX + 1)));
}

static void put_property(struct writer *w, const Google__Datastore__V1__PropertyReference *property)
{
    put_name(w, property ? property->name : (ProtobufCBinaryData){ 0 });
}

static const char *comparison_text(int op)
{
    static const char *const texts[] = {
        [FILTER_OP(LESS_THAN)] = " < ?",    [FILTER_OP(LESS_THAN_OR_EQUAL)] = " <= ?",
        [FILTER_OP(GREATER_THAN)] = " > ?", [FILTER_OP(GREATER_THAN_OR_EQUAL)] = " >= ?",
        [FILTER_OP(EQUAL)] = " = ?",        [FILTER_OP(IN)] = " IN ?",
        [FILTER_OP(NOT_EQUAL)] = " != ?",   [FILTER_OP(HAS_ANCESTOR)] = " HAS ANCESTOR ?",
        [FILTER_OP(NOT_IN)] = " NOT IN ?",
    };
    bool known = op >= 0 && (size_t)op < sizeof(texts) / sizeof(texts[0]) && texts[op];
    return known ? texts[op] : " (unknown operator) ?";
}

/* `outer` is the operator around the filter, or 0. Clients nest filters in different ways, so only
 * a change of the operator gets parentheses. */
static void put_filter(struct writer *w, const qry_filter *filter, int outer, int depth)
{
    if (filter->filter_type_case == DS(FILTER__FILTER_TYPE_PROPERTY_FILTER)) {
        put_property(w, filter->property_filter->property);
        put(w, base_bytes_str(comparison_text(filter->property_filter->op)));
        return;
    }
    const Google__Datastore__V1__CompositeFilter *all = filter->composite_filter;
    if (filter->filter_type_case != DS(FILTER__FILTER_TYPE_COMPOSITE_FILTER) || !all->n_filters) {
        PUT(w, "()");
        return;
    }
    if (depth == DEPTH_MAX) {
        PUT(w, "(...)");
        return;
    }
    int op = all->n_filters > 1 ? (int)all->op : outer;
    bool enclosed = outer && op != outer;
    if (enclosed)
        PUT(w, "(");
    for (size_t i = 0; i < all->n_filters && has_room(w); i++) {
        if (i)
            put(w, base_bytes_str(op == DS(COMPOSITE_FILTER__OPERATOR__OR) ? " OR " : " AND "));
        put_filter(w, all->filters[i], op, depth + 1);
    }
    if (enclosed)
        PUT(w, ")");
}

static void put_nearest(struct writer *w, const Google__Datastore__V1__FindNearest *nearest)
{
    static const char *const measures[] = { "?", "EUCLIDEAN", "COSINE", "DOT_PRODUCT" };
    size_t measure = (size_t)nearest->distance_measure;
    PUT(w, " FIND_NEAREST(");
    put_property(w, nearest->vector_property);
    PUT(w, ", ?, ");
    put(w, base_bytes_str(measures[measure < sizeof(measures) / sizeof(*measures) ? measure : 0]));
    PUT(w, ")");
}

static void put_query(struct writer *w, const qry_query_proto *query)
{
    PUT(w, "SELECT");
    for (size_t i = 0; i < query->n_distinct_on && has_room(w); i++) {
        put_item(w, i, " DISTINCT ON (");
        put_property(w, query->distinct_on[i]);
    }
    if (query->n_distinct_on)
        PUT(w, ")");
    for (size_t i = 0; i < query->n_projection && has_room(w); i++) {
        put_item(w, i, " ");
        put_property(w, query->projection[i]->property);
    }
    if (!query->n_projection)
        PUT(w, " *");
    for (size_t i = 0; i < query->n_kind && has_room(w); i++) {
        put_item(w, i, " FROM ");
        put_name(w, query->kind[i]->name);
    }
    if (query->filter) {
        PUT(w, " WHERE ");
        put_filter(w, query->filter, 0, 0);
    }
    for (size_t i = 0; i < query->n_order && has_room(w); i++) {
        put_item(w, i, " ORDER BY ");
        put_property(w, query->order[i]->property);
        if (query->order[i]->direction == DS(PROPERTY_ORDER__DIRECTION__DESCENDING))
            PUT(w, " DESC");
    }
    if (query->limit)
        PUT(w, " LIMIT ?");
    if (query->find_nearest)
        put_nearest(w, query->find_nearest);
}

static void put_aggregation(struct writer *w, const aggregation_proto *one)
{
    switch (one->operator_case) {
    case DS(AGGREGATION_QUERY__AGGREGATION__OPERATOR_COUNT):
        put(w, base_bytes_str(one->count->up_to ? "COUNT_UP_TO(?" : "COUNT(*"));
        break;
    case DS(AGGREGATION_QUERY__AGGREGATION__OPERATOR_SUM):
        PUT(w, "SUM(");
        put_property(w, one->sum->property);
        break;
    case DS(AGGREGATION_QUERY__AGGREGATION__OPERATOR_AVG):
        PUT(w, "AVG(");
        put_property(w, one->avg->property);
        break;
    default:
        PUT(w, "(");
    }
    PUT(w, ")");
}

void qry_shape_put(struct base_buf *out, const qry_query_proto *query,
                   const aggregation_query *aggregation)
{
    struct writer w = { out, out->len + QRY_SHAPE_BYTES_MAX };
    if (aggregation) {
        PUT(&w, "AGGREGATE");
        for (size_t i = 0; i < aggregation->n_aggregations && has_room(&w); i++) {
            put_item(&w, i, " ");
            put_aggregation(&w, aggregation->aggregations[i]);
        }
        PUT(&w, " OVER (");
        if (!query &&
            aggregation->query_type_case == DS(AGGREGATION_QUERY__QUERY_TYPE_NESTED_QUERY))
            query = aggregation->nested_query;
    }
    if (query)
        put_query(&w, query);
    if (aggregation)
        PUT(&w, ")");
    if (!has_room(&w))
        base_buf_put_str(out, "...");
}
