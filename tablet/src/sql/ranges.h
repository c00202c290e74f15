/* ranges.h: for which values of a key or a cell a condition can be true. */
#ifndef SQL_RANGES_H
#define SQL_RANGES_H

#include "client/rowset.h"
#include "query.h"

struct sql_ranges {
    struct tab_span *spans; /* sorted and disjoint */
    size_t count;
    bool exact; /* the condition is true for all of them, and never for a missing cell */
};
/* `subject` has the type BYTES or STRING, or is a field of the key. The spans of a field are of its
 * bytes, as sql_key_encode gives them. The condition's constants must be computed already. */
struct sql_ranges sql_ranges_of(struct sql_query *query, const struct sql_expr *condition,
                                const struct sql_expr *subject);
/* Sorts spans that may overlap, and joins those that do. */
struct sql_ranges sql_ranges_unite(struct sql_ranges ranges);
/* The result lies within `a`, even when it is not exact. */
struct sql_ranges sql_ranges_intersect(struct sql_query *query, struct sql_ranges a,
                                       struct sql_ranges b);
bool sql_ranges_are_everything(struct sql_ranges ranges);

bool sql_span_is_point(struct tab_span span);
struct tab_span sql_span_of_prefix(struct base_arena *arena, struct base_bytes prefix);
/* Negative big-endian numbers begin here, behind all others. */
#define SQL_FIRST_NEGATIVE BASE_BYTES_LIT("\x80\0\0\0\0\0\0\0")

/* ---- key_ranges.c ---- */
/* The row keys for which all conditions can be true, by what they say of the key's fields. */
struct sql_ranges sql_key_ranges(struct sql_query *query, struct sql_exprs conditions);
/* For each field of the key, one span around all that the conditions allow. */
struct tab_span *sql_key_bounds(struct sql_query *query, struct sql_exprs conditions);

#endif
