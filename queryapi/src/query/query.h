/* query.h: a query, checked and in the normal form that the planner works on. Pure.
 *
 * The filters become at most 30 conjunctions (filter.c). An entity is a result if it satisfies one
 * of them. For example, `a IN [1, 2] AND b != 3` has two: {a = 1, b with a gap at 3} and {a = 2, b
 * with a gap at 3}.
 *
 * Results have one order, whatever conjunction they satisfy:
 * 1. the sort orders, but for properties that have one value in all results;
 * 2. the other properties with an inequality;
 * 3. the other properties that the output needs (a projection's, a sum's);
 * 4. the key;
 * 5. the trailing orders: the properties of 3, if the key must come before them. A sort order on
 *    __key__ asks for that, and so does a cursor of the query without the projection. No index has
 *    this order, so their values come from the entity (tails.h).
 * An entity without an indexed value for one of these is no result. An entity with several values
 * stands where the first of its values puts it that its conjunction allows (match.h).
 *
 * Values and paths are encoded (rows.h). */
#ifndef QUERYAPI_QUERY_H
#define QUERYAPI_QUERY_H

#include "index/entries.h"
#include "queryapi/check.h"
#include "txlayer/txlayer.h"

enum {
    QRY_CONJUNCTIONS_MAX = 30,
    QRY_IN_MAX = 30,     /* values */
    QRY_NOT_IN_MAX = 10, /* values */
    QRY_FILTERS_MAX = 100,
};

struct qry_bound {
    bool set, inclusive;
    struct base_bytes value;
};
/* The values that inequalities allow a property. One value of an array must satisfy them all. */
struct qry_range {
    struct base_bytes property; /* "__key__": the values are paths */
    struct qry_bound lower, upper;
    struct base_bytes *gaps; /* values that are excluded: != and NOT_IN; sorted */
    size_t gap_count;
};
struct qry_conjunction {
    struct base_bytes ancestor; /* path, or empty */
    struct qry_item *equals;    /* sorted, each once */
    size_t equal_count;
    struct qry_range *ranges; /* sorted by property */
    size_t range_count;
};

struct qry_order {
    struct base_bytes property;
    bool descending;
    bool output; /* in a projection: an entity is a result for each of its values */
};
enum qry_output { QRY_ENTITIES, QRY_KEYS, QRY_PROJECTION };

struct qry_query {
    const qry_partition *partition; /* filled in */
    struct base_bytes name_space;
    struct base_bytes kind; /* empty: any */
    struct qry_conjunction *conjunctions;
    size_t conjunction_count;
    const qry_filter *filter; /* as sent, or NULL */
    /* The extras that it needs: a filter's value is a user or a foreign key, or it names an inner
     * key. */
    unsigned extras;
    bool has_key_value; /* a filter on a property has a key as its value */
    struct qry_order *orders;
    size_t order_count;
    size_t free_from;      /* orders from here on may be in any sequence and direction */
    bool distinct;         /* results that share the values of the distinct_on properties are one */
    size_t distinct_count; /* these are the first orders; 0: all results share them */
    bool key_descending;
    struct qry_order *trailing;
    size_t trailing_count;
    enum qry_output output;
    struct base_bytes *projected; /* as asked for, without __key__ */
    size_t projected_count;
    int32_t offset, limit;                      /* limit -1: none */
    struct base_bytes start_cursor, end_cursor; /* without a token; or empty */
    struct qry_vector_property vector; /* of a find_nearest that a vector index could serve */
    uint64_t shape; /* hash of the filters and orders, for cursors of format 2 (cursor.h) */
};

/* What the results need beside the query itself: properties whose values are added up. */
struct qry_needs {
    const struct base_bytes *properties;
    size_t count;
};
/* INVALID_ARGUMENT names what is wrong. `needs` may be NULL. */
struct base_status qry_query_make(const struct qry_scope *scope, const qry_partition *partition,
                                  const qry_query_proto *in, const struct qry_needs *needs,
                                  struct base_arena *arena, struct qry_query *out) BASE_MUST_CHECK;
/* Sets `shape` anew after a change of the orders. */
void qry_query_shape(struct qry_query *query);

/* Gives the foreign keys of the filters their short form (entity/rows.h). */
struct base_status qry_query_shorten_keys(const struct qry_scope *scope, struct base_arena *arena,
                                          struct qry_query *query) BASE_MUST_CHECK;

/* ---- conjunctions ---- */
/* NULL: no inequality is on the property. */
const struct qry_range *qry_range_of(const struct qry_conjunction *conjunction,
                                     struct base_bytes property);
bool qry_range_has(const struct qry_range *range, struct base_bytes value);
/* The value of the property that is the same in all positions of the conjunction, since an equality
 * asks for it. Of several, the first in the direction. False: there is none. */
bool qry_fixed_value(const struct qry_conjunction *conjunction, struct base_bytes property,
                     bool descending, struct base_bytes *value);

static inline bool qry_is_key(struct base_bytes property)
{
    return base_bytes_eq_str(property, "__key__");
}

/* No row has a longer name, and a plan would repeat it for each conjunction. */
static inline struct base_status qry_check_indexed_name(struct base_bytes name)
{
    return name.len <= TXN_KEY_MAX ? BASE_STATUS_OK
                                   : BAD("A property name is longer than %d bytes.", TXN_KEY_MAX);
}

/* ---- for query.c: filter.c ---- */
/* Fills in the conjunctions. The query's partition and kind are set. */
struct base_status qry_filter_expand(const struct qry_scope *scope, const qry_filter *filter,
                                     struct base_arena *arena,
                                     struct qry_query *query) BASE_MUST_CHECK;

#endif
