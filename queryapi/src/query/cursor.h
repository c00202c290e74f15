/* cursor.h: a place in a query's results, as clients keep it. It depends neither on the plan nor on
 * what lies at the place.
 *
 *   43 02       'C', format
 *   shape (8)   of the query (query.h): cursors of other queries are refused
 *   side (1)    see enum qry_side
 *   rank        a result's position: the values of the query's orders, then the path; what is
 *               descending is complemented. So memcmp orders ranks as the query orders results.
 *
 * A place need not have a result: a batch can end among deleted rows. */
#ifndef QUERYAPI_CURSOR_H
#define QUERYAPI_CURSOR_H

#include "query.h"

enum qry_side {
    QRY_AT_BEGIN,    /* before all results; no rank */
    QRY_AFTER,       /* right after the rank */
    QRY_BEFORE,      /* right before it */
    QRY_AFTER_GROUP, /* after all results with the same values of the distinct properties */
};
struct qry_cursor {
    enum qry_side side;
    struct base_bytes rank;
};
struct base_bytes qry_cursor_encode(const struct qry_query *query, const struct qry_cursor *cursor,
                                    struct base_arena *arena);
/* Borrows from `bytes`. INVALID_ARGUMENT: not a cursor, or one of another query. */
struct base_status qry_cursor_decode(const struct qry_query *query, struct base_bytes bytes,
                                     struct qry_cursor *cursor) BASE_MUST_CHECK;
/* The shape that a cursor names; 0: it is none. */
uint64_t qry_cursor_shape(struct base_bytes bytes);
/* The earlier place first; of two at one rank, the one before it. */
int qry_cursor_compare(const struct qry_cursor *a, const struct qry_cursor *b);

/* ---- ranks ---- */
/* Appends a value or a path as ranks have them. */
void qry_rank_put(struct base_buf *out, struct base_bytes value, bool descending);
void qry_rank_put_path(struct base_buf *out, struct base_bytes path, bool descending);
/* Takes a rank apart: query->order_count values and the path, in ascending form, in `arena`.
 * `values` may be NULL. False: it is none of this query. */
bool qry_rank_take(const struct qry_query *query, struct base_bytes rank, struct base_arena *arena,
                   struct base_bytes **values, struct base_bytes *path) BASE_MUST_CHECK;

#endif
