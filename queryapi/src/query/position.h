/* position.h: where the rows of a plan stand among the query's results. Pure.
 *
 * A row's suffix is its rank (cursor.h) as the plan's indexes store it: without the values that
 * are fixed, and all the other way round when the plan reads backwards. An edge is a point between
 * suffixes, from which a scan goes on. */
#ifndef QUERYAPI_POSITION_H
#define QUERYAPI_POSITION_H

#include "cursor.h"
#include "plan.h"

struct qry_edge {
    enum { QRY_EDGE_BEGIN, QRY_EDGE_AT, QRY_EDGE_END } kind;
    bool after;             /* AT: right after the suffix, in the direction of reading */
    struct base_buf suffix; /* AT */
};

/* A row's rank, appended. False: the suffix is none of this plan. */
bool qry_rank_of(const struct qry_plan *plan, struct base_bytes suffix,
                 struct base_buf *rank) BASE_MUST_CHECK;
/* Where the plan's rows beyond a place begin. */
void qry_edge_of(const struct qry_plan *plan, const struct qry_cursor *place,
                 struct qry_edge *edge);
/* Whether a row in the plan's range satisfies all inequalities. If not, `edge` is where the next
 * row that may do so can be. False: the suffix is none of this plan. */
bool qry_row_check(const struct qry_plan *plan, struct base_bytes suffix, bool *satisfies,
                   struct qry_edge *edge) BASE_MUST_CHECK;

/* An entity with several values of a property has several rows, but is one result: at the first of
 * them. A row's value tells its neighbours (entries.h). That is enough unless the query excludes
 * the earlier neighbour and allows values before it, as != does, or unless a conjunction that asks
 * for other equalities may put the entity earlier. */
enum qry_first { QRY_NOT_FIRST, QRY_FIRST, QRY_MAYBE_FIRST };
enum qry_first qry_row_is_first(const struct qry_plan *plan, struct base_bytes row_value);
/* Whether the row's entity has several values for one of the query's orders. For an order that is
 * fixed in this plan, only a no is certain. */
bool qry_row_may_have_several(const struct qry_plan *plan, struct base_bytes row_value,
                              size_t order);
/* Whether it has a value behind the row's own, in the direction of an order that is not fixed. */
bool qry_row_has_later(const struct qry_plan *plan, struct base_bytes row_value, size_t order);

#endif
