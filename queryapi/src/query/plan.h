/* plan.h: plans how a conjunction's results are found: a pure function of the query and the
 * composite indexes that are ready.
 *
 * A plan is one or more scans of index ranges. Their rows all end in the same suffix: the values
 * that order the results, then the path. With one scan, its rows are the results. With several, the
 * results are the suffixes that all scans hold. A zig-zag join finds them: each scan skips to where
 * another one is. cover.h chooses the indexes. Invariants:
 * 1. Every row of a scan's range satisfies the ancestor and the equalities that the scan covers.
 *    Together the scans cover all. What the inequalities ask for beyond the range is checked on the
 *    suffix, and a row that fails tells where the next one can be (position.h). Nothing is sorted
 *    afterwards.
 * 2. All scans order by the query's orders, or all by their reverse. An index serves both
 *    directions of the key: where it has the other one, its scan reverses the ties (find/ties.h).
 * 3. When the indexes do not suffice, there is no plan, and the error says which one index
 *    would. A plan in memory scans that index as if it existed, and has the sources of its rows. */
#ifndef QUERYAPI_PLAN_H
#define QUERYAPI_PLAN_H

#include "queryapi/index.h"
#include "query.h"

enum { QRY_SCANS_MAX = 100 };

struct qry_scan {
    struct base_bytes prefix;      /* of all rows of the scan */
    const struct qry_index *index; /* NULL: a built-in one */
    struct base_bytes property;    /* of a built-in one; empty: by key alone */
    bool reverses_ties;            /* its paths are stored in the other form than the plan's */
};
/* One of the query's orders, in this plan. */
struct qry_component {
    bool fixed; /* not in the suffix: an equality gives all results this value */
    struct base_bytes value;
    bool stored_descending;
    const struct qry_range *range; /* NULL: all values */
};
struct qry_sources;
struct qry_plan {
    const struct qry_query *query;
    const struct qry_conjunction *conjunction;
    struct qry_scan scans[QRY_SCANS_MAX];
    size_t scan_count;
    struct qry_component *components; /* query->order_count */
    size_t suffix_count;              /* of them in the suffix */
    const struct qry_range *key_range;
    bool path_flipped;              /* paths are complemented and ended */
    bool reverse;                   /* rows are read from the last to the first */
    bool checked;                   /* rows in the range may still fail an inequality */
    struct base_bytes lower, upper; /* of the suffix: lower <= suffix < upper */
    bool unbounded;                 /* no upper */
    bool within_ancestor;           /* so are all paths between the two */
    struct qry_sources *sources;    /* not NULL: its one scan is of an index that is missing */
    bool by_vector;                 /* its one scan is of a vector index */
    bool has_forward_cover; /* composite indexes could serve its orders, read as they are stored */
};

/* Makes a plan for each conjunction. Uses the composite indexes that are ready in a snapshot at
 * `timestamp` (0: now). The query's free orders are put into the sequence of an index that is
 * there; with a start cursor, into the cursor's. FAILED_PRECONDITION names the missing index, which
 * is then in *missing. */
struct base_status qry_plans_make(struct qry_query *query, const struct qry_index *indexes,
                                  size_t index_count, uint64_t timestamp, struct base_arena *arena,
                                  struct qry_plan **plans,
                                  struct qry_index *missing) BASE_MUST_CHECK;
/* The same with one forward scan of a vector index for each conjunction. The rows of such a scan do
 * not tell which is an entity's first, so an entity may come several times. False: the query has no
 * vector, or the indexes do not suffice. */
bool qry_plans_make_by_vector(struct qry_query *query, const struct qry_index *indexes,
                              size_t index_count, uint64_t timestamp, struct base_arena *arena,
                              struct qry_plan **plans) BASE_MUST_CHECK;
/* For a query that qry_plans_make has refused: plans in memory for the conjunctions that lack their
 * index. Their orders are those of the recommended one. False: no index could have so many
 * properties. */
bool qry_plans_make_in_memory(const struct qry_query *query, const struct qry_index *indexes,
                              size_t index_count, uint64_t timestamp, struct base_arena *arena,
                              struct qry_plan *plans) BASE_MUST_CHECK;
/* The error that recommends an index. */
struct base_status qry_plans_refuse(const struct qry_index *missing) BASE_MUST_CHECK;
/* Narrows a plan without fixed components to the ranks from this first value on. */
void qry_plan_begin_at(struct qry_plan *plan, struct base_bytes rank, struct base_arena *arena);
/* Whether each plan is one scan that reverses no ties. Then no further index could improve them. */
bool qry_plans_are_direct(const struct qry_query *query, const struct qry_plan *plans);
/* The recommended index, in `arena`, if the plan would join fewer scans with it; or NULL. */
const struct qry_index *qry_plan_better_index(const struct qry_plan *plan,
                                              struct base_arena *arena);

#endif
