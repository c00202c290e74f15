/* ties.h: reads an index whose keys have the other direction than a plan needs (plan.h).
 *
 * Rows with the same sort values are ties, and form a group. The values have the right order, so
 * only each group must be reversed. The caller sees the ranges and rows of an index that has the
 * plan's direction. Groups that fit a page are reversed in memory. A larger group is scanned
 * backwards by itself, so neither memory nor the cost of a page depends on the number of ties. */
#ifndef QUERYAPI_TIES_H
#define QUERYAPI_TIES_H

#include "query/plan.h"
#include "request/reads.h"

struct qry_ties {
    struct qry_request *request;
    struct qry_read *read;
    const struct qry_plan *plan;
    struct base_bytes prefix; /* of one of its scans */
    bool in_large_group;      /* the last page ended in one */
    bool left_rows_out;       /* the last page lacks the first rows of a further group */
};

/* Like qry_read_scan, but the page may have two rows more than the scan's limit. */
struct base_status qry_ties_scan(struct qry_ties *ties, const struct txn_scan *scan,
                                 struct base_arena *arena,
                                 struct txn_page *page) CH_WAITS BASE_MUST_CHECK;
/* The scan of stored rows that reads a scan's part of one group. `group` is how their keys
 * begin. */
struct txn_scan qry_ties_stored(const struct qry_ties *ties, const struct txn_scan *scan,
                                struct base_bytes group, struct base_arena *arena);

#endif
