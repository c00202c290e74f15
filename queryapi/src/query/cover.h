/* cover.h: chooses the indexes that a conjunction's scans read (plan.h). Pure.
 *
 * This is a set cover. Each scan covers some equalities, and perhaps the ancestor. The best cover
 * has the fewest scans. Among those it has the narrowest ranges, which are those with the most
 * filters in their prefixes. A branch and bound search finds it. The search tries narrow ranges
 * first, and keeps the best cover so far when it reaches its limit. */
#ifndef QUERYAPI_COVER_H
#define QUERYAPI_COVER_H

#include "plan.h"

/* Comparisons of names, for one pass over all plans. Planning lets no other fiber run. */
enum { QRY_PLAN_STEPS_MAX = 20000000 };

/* Bit e stands for a conjunction's equality e, and bit equal_count for its ancestor. */
__extension__ typedef unsigned __int128 qry_filter_set;

struct qry_cover_problem {
    const struct qry_query *query;
    const struct qry_conjunction *conjunction;
    const struct qry_index *indexes;
    size_t index_count;
    uint64_t timestamp;
    /* Those of the suffix. Without any, built-in indexes take part, so there is always a cover. The
     * ancestor then needs no index, because it is a range of paths. */
    const struct qry_order *orders;
    size_t order_count;
    bool reverse;  /* the indexes have the opposite directions */
    bool any_ties; /* an index fits whatever the direction of its key is */
    size_t *steps; /* beyond QRY_PLAN_STEPS_MAX, no further index is looked at */
};

struct qry_cover {
    /* NULL: the built-in index of the first equality that the earlier ones have not covered. */
    const struct qry_index *indexes[QRY_SCANS_MAX];
    size_t count; /* 0: there is no cover */
    size_t score; /* of covers with one count, the better one has more */
    bool reverse;
};

/* Replaces *best if it finds a better cover. */
void qry_cover_improve(const struct qry_cover_problem *problem, struct qry_cover *best);
/* Sets *cover if one vector index of the query's vector covers all filters. */
void qry_cover_by_vector(const struct qry_cover_problem *problem, struct qry_cover *cover);
/* Gives each of an index's first `lead` properties an equality, if possible one that is not
 * `covered`. Returns these equalities; 0: a property has none. `equal_of` may be NULL. */
qry_filter_set qry_cover_assign(const struct qry_conjunction *conjunction,
                                const struct qry_index *index, size_t lead, qry_filter_set covered,
                                size_t *equal_of);

static inline qry_filter_set qry_filter_bit(size_t number)
{
    return (qry_filter_set)1 << number;
}

/* The number of the first filter in a set that is not empty. */
static inline size_t qry_filter_first(qry_filter_set set)
{
    return (size_t)((uint64_t)set ? __builtin_ctzll((uint64_t)set)
                                  : 64 + __builtin_ctzll((uint64_t)(set >> 64)));
}

#endif
