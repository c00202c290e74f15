/* sources.h: the existing indexes from which a plan without its index gets its entities. Pure.
 *
 * A source is a plan for a weaker query, which finds every result of the conjunction and perhaps
 * more entities. Strata keeps no statistics of values, so the planner cannot tell which source
 * finds the fewest. It names a few, and find/candidates.h tries them side by side. */
#ifndef QUERYAPI_SOURCES_H
#define QUERYAPI_SOURCES_H

#include "plan.h"

enum { QRY_SOURCES_MAX = 4 };

struct qry_sources {
    struct qry_index missing; /* the recommended one */
    /* One joins the equalities, and the others scan the range of one inequality each. */
    struct qry_plan *plans[QRY_SOURCES_MAX];
    size_t count;
    /* For a query with a limit, which may stop early: a source in the order of the plan's first
     * sort value. An entity comes once for each of its values. NULL: the query has no limit. */
    struct qry_plan *ordered;
    const struct qry_plan *chosen; /* the source whose entities were read; NULL: none yet */
};

/* Fills in plan->sources, which has only `missing` so far. The other arguments are those of
 * qry_plans_make. */
void qry_sources_make(const struct qry_plan *plan, const struct qry_index *indexes,
                      size_t index_count, uint64_t timestamp, struct base_arena *arena);
/* The plans whose scans are read for `plan`: itself, its chosen source, or all sources that it
 * would try. Returns how many. */
size_t qry_sources_read(const struct qry_plan *plan,
                        const struct qry_plan *read[QRY_SOURCES_MAX + 1]);

#endif
