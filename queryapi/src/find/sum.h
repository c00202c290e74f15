/* sum.h: the sum of one property over the entities of a query, from index rows alone.
 *
 * Each entity counts once, with each distinct number of the property that the filters allow. A
 * query returns an entity at only one of its index rows, and the other elements of an array may
 * lie anywhere behind that row. So a sum is made in up to two passes:
 * 1. The first takes the query's results, and notices arrays. Without any, the sum is complete.
 * 2. The second runs the same query as a projection of the property, where each element is one
 *    result and no other array repeats an entity.
 * An offset, a limit, a cursor or distinct_on selects entities, and not elements. With such a
 * *window*, the first pass notes the entities that have arrays, and the second takes only those. */
#ifndef QUERYAPI_SUM_H
#define QUERYAPI_SUM_H

#include "results.h"

/* The noted entities of one aggregation query take at most so much memory. */
enum { QRY_SUM_NOTES_BYTES_MAX = 64 << 20 };

enum qry_sum_pass {
    QRY_SUM_RESULTS,        /* It takes the query's results. */
    QRY_SUM_ALL_ELEMENTS,   /* It has begun again, and takes every element. */
    QRY_SUM_NOTED_ELEMENTS, /* It takes the elements of the noted entities. */
};

struct qry_total {
    __int128 whole; /* The integers add up here, where they cannot overflow. */
    double real;    /* The doubles add up here. */
    bool any_real;
    int64_t numbers;
};

/* The caller sets the first two fields, and zeroes the others. */
struct qry_sum {
    struct base_bytes property;
    struct base_arena *notes_arena; /* NULL: the query has no window. */

    struct qry_total total;
    enum qry_sum_pass pass;
    /* The property is this one of the query's orders. If it is none, an equality gives it the value
     * `fixed` in all results. */
    size_t order;
    struct base_bytes fixed;
    bool is_projected; /* The query that the client sent projects the property. */
    bool has_arrays;   /* The first pass has met an entity that needs the second. */
    /* Each note is an entity's path, behind its element if the property is projected. The second
     * pass has them sorted. */
    struct base_bytes *notes;
    size_t note_count;
    bool lacks_notes;  /* Some did not fit QRY_SUM_NOTES_BYTES_MAX. */
    size_t notes_left; /* The second pass may yet find an element for so many notes. */
};

/* Begins a pass. The query has been planned, which may have changed the sequence of its orders. */
void qry_sum_begin(struct qry_sum *sum, const struct qry_query *query);
/* Takes the last result, whose rank has this path and these values (cursor.h). */
void qry_sum_add_result(struct qry_sum *sum, const struct qry_results *results,
                        const struct base_bytes *values, struct base_bytes path,
                        struct base_arena *scratch);
/* Takes rows from qry_walk_take_plain. False: one is malformed. */
bool qry_sum_add_plain_rows(struct qry_sum *sum, const struct qry_plan *plan,
                            const struct txn_row *rows, size_t count) BASE_MUST_CHECK;
/* Whether the rest of this pass cannot change the final sum. */
bool qry_sum_needs_no_more(const struct qry_sum *sum);

/* Follows a first pass that `has_arrays`, and turns a copy of its query into that of the second.
 * `is_cut` says whether the window may have left out a result. INVALID_ARGUMENT: the window has too
 * many entities with arrays. */
struct base_status qry_sum_second_pass(struct qry_sum *sum, bool is_cut, struct qry_query *query,
                                       struct base_arena *arena) BASE_MUST_CHECK;

#endif
