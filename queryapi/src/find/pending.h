/* pending.h: ranks that have been merged, but are not yet known to be results.
 *
 * An entity can have several ranks: with `tag IN ['a', 'b'] ORDER BY tag`, one with both tags
 * stands at 'a' and at 'b'. It is a result at the first. Where the index rows do not tell which
 * that is (position.h), the entity is read and matched with the whole query (match.h). Such a rank
 * waits here with those behind it, so that one request reads the entities of many. */
#ifndef QUERYAPI_PENDING_H
#define QUERYAPI_PENDING_H

#include "query/position.h"
#include "request/reads.h"

enum { QRY_PENDING_MAX = 300 };

struct qry_ranked {
    struct base_bytes rank;
    /* The plan that has found the rank, and the value of its index row. */
    const struct qry_plan *plan;
    struct base_bytes row_value;
    enum qry_first first;
    /* The rank before it has the same values of the distinct_on properties. So it matters only if
     * that one is no result. */
    bool follows_in_group;
};
struct qry_pending {
    struct base_arena arena;
    /* The ranks in the query's order. Those before `at` have been taken. */
    struct qry_ranked *items;
    size_t at, count;
};

static inline bool qry_pending_is_empty(const struct qry_pending *pending)
{
    return pending->at == pending->count;
}
/* Appends a copy. If all ranks had been taken, their memory is freed first. */
void qry_pending_add(struct qry_pending *pending, struct qry_ranked ranked);
/* Decides the next rank, which is QRY_MAYBE_FIRST, and as many later ones as the same read brings.
 * At most `followers` of these follow in a group. Adds the entities that it reads to *entities. */
struct base_status qry_pending_decide(struct qry_pending *pending, struct qry_request *request,
                                      struct qry_read *read, size_t followers,
                                      size_t *entities) CH_WAITS BASE_MUST_CHECK;

#endif
