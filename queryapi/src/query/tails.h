/* tails.h: the results of one entity in a query with trailing orders (query.h). Each combination of
 * its indexed values of these properties is one result. Such a combination is a tail (cursor.h).
 * Pure. */
#ifndef QUERYAPI_TAILS_H
#define QUERYAPI_TAILS_H

#include "cursor.h"
#include "index/entries.h"

struct qry_tails {
    const struct qry_query *query;
    struct qry_values *values; /* of each trailing order */
    size_t count;              /* of combinations; they are numbered in the query's order */
    size_t at, end;            /* those that are left */
};

/* The tails of the entity at `rank` that lie between two places, in `arena`. FAILED_PRECONDITION:
 * the entity has more combinations than an index would hold. `extras`: as in entries.h. */
struct base_status qry_tails_open(struct qry_tails *tails, const struct qry_query *query,
                                  const qry_entity *entity, unsigned extras, struct base_bytes rank,
                                  const struct qry_cursor *start, const struct qry_cursor *end,
                                  struct base_arena *arena) BASE_MUST_CHECK;
/* Replaces `out` with the next tail. False: there is none. */
bool qry_tails_next(struct qry_tails *tails, struct base_buf *out) BASE_MUST_CHECK;

#endif
