/* cursor.h: a place in a query's results, as clients keep it. It depends neither on the plan nor on
 * what lies at the place. It holds in every query of the same namespace and kind that is ordered by
 * the same properties, whatever its filters, its projection and its directions are.
 *
 *   43 03       'C', format
 *   sort (8)    hash of the namespace, the kind and the properties of the orders
 *   side (1)    see enum qry_side
 *   distinct    a byte; 1: the query had distinct_on
 *   directions  a byte for each order, and one for the key; 1: descending
 *   length (4)  of the rank
 *   rank        a result's position: the values of the query's orders, then the path; what is
 *               descending is complemented. So memcmp orders ranks as the query orders results.
 *   tail        only with trailing orders (query.h): the hash of their properties (8), `inside`
 *               (1), and their values
 *
 * Format 2 was issued below feature level 4, and is still read. It holds only in its own query:
 *
 *   43 02, the query's shape (8; query.h), side (1), rank
 *
 * From feature level 8, a transaction's token may stand in front (request/transactions.h):
 *
 *   54          'T'
 *   length (1)  of the token
 *   token, and then a cursor as above
 *
 * A place need not have a result: a batch can end among deleted rows. */
#ifndef QUERYAPI_CURSOR_H
#define QUERYAPI_CURSOR_H

#include "query.h"

enum qry_side {
    QRY_AT_BEGIN,     /* before all results, also in the reversed query; no rank */
    QRY_AFTER,        /* right after the rank */
    QRY_BEFORE,       /* right before it */
    QRY_AFTER_GROUP,  /* after all results with the same values of the distinct properties */
    QRY_BEFORE_GROUP, /* before all of them */
};
struct qry_cursor {
    enum qry_side side;
    struct base_bytes rank;
    /* Which of the rank's results it is: the values of the trailing orders, each in ascending form.
     * Empty: the place is beside all of them. */
    struct base_bytes tail;
    bool inside; /* the rank has further results behind the tail */
};
struct base_bytes qry_cursor_encode(const struct qry_query *query, const struct qry_cursor *cursor,
                                    struct base_arena *arena);
/* The place in this query, in `arena` or borrowed from `bytes`. INVALID_ARGUMENT: not a cursor, or
 * one that does not hold in the query. */
struct base_status qry_cursor_decode(const struct qry_query *query, struct base_bytes bytes,
                                     struct base_arena *arena,
                                     struct qry_cursor *cursor) BASE_MUST_CHECK;
/* Whether the query's start and end cursor, if it has any, were made with its orders. */
bool qry_cursors_fit(const struct qry_query *query);
/* The cursor with a token in front, in `arena`. */
struct base_bytes qry_cursor_with_token(struct base_bytes token, struct base_bytes cursor,
                                        struct base_arena *arena);
/* Takes the token off a cursor's front. Empty: it has none, and is unchanged. */
struct base_bytes qry_cursor_take_token(struct base_bytes *cursor);
/* The earlier place first; of two at one rank, the one before it. Tails do not count. */
int qry_cursor_compare(const struct qry_cursor *a, const struct qry_cursor *b);

/* ---- ranks ---- */
/* Appends a value or a path as ranks have them. */
void qry_rank_put(struct base_buf *out, struct base_bytes value, bool descending);
void qry_rank_put_path(struct base_buf *out, struct base_bytes path, bool descending);
/* Takes a rank apart: query->order_count values and the path, in ascending form, in `arena` or in
 * the rank. `values` may be NULL. False: it is none of this query. */
bool qry_rank_take(const struct qry_query *query, struct base_bytes rank, struct base_arena *arena,
                   struct base_bytes **values, struct base_bytes *path) BASE_MUST_CHECK;

#endif
