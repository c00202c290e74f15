/* stream.h: what the parts of a walk (scan.h) share. A stream is one scan of the plan, with a page
 * of its rows. */
#ifndef QUERYAPI_STREAM_H
#define QUERYAPI_STREAM_H

#include "scan.h"
#include "ties.h"

enum {
    QRY_PAGE_MIN = 32,
    QRY_FEW = 32, /* rows that cost less than another page, about */
};

/* What a stream of a join has learnt about the others (by_key.c). */
struct qry_by_key {
    size_t scanned, used; /* rows of its past scans; those of them that the walk had a use for */
    bool page;            /* its page was read by key */
    bool has_guided;      /* its page has named keys of another stream */
    size_t keys;          /* that it has read in all */
    size_t since_scan, in_vain; /* keys since its last scan, and since a read found a row */
};

/* How the only stream of a query with distinct_on passes over equal values (distinct.c). */
struct qry_distinct {
    struct base_prefix_rule rule; /* of its next scan; there may be none */
    bool page_has_holes;          /* its page was scanned with that rule */
    size_t cuts;                  /* pages that ended early, at a hole that the walk needed */
};

/* The page behind a stream's own, which another fiber reads meanwhile. */
struct qry_prefetch {
    struct qry_walk *walk; /* NULL: there is none */
    struct ch_gather fiber;
    struct base_arena arena;
    struct txn_scan scan; /* borrows from the stream's page */
    struct txn_page page;
    struct base_status status;
};

struct qry_stream {
    struct base_bytes prefix;
    struct base_arena arena; /* of the page */
    struct txn_row *rows;
    size_t count, at, page;
    size_t stood, stood_at; /* rows of the page that the walk stood at; the last one, and 1 */
    bool started, more;
    bool cut_short;       /* what follows the page is costly to read, or known to have rows */
    struct base_buf next; /* with `more`: everything on this side of it was seen */
    size_t fetched;       /* rows of all pages */
    struct qry_ties ties; /* its plan is NULL unless the scan reverses ties */
    struct qry_prefetch ahead;
    struct qry_by_key by_key;
    struct qry_distinct distinct;
};

/* Returns the suffix of a row of the stream's page. */
static inline struct base_bytes qry_stream_suffix_at(const struct qry_stream *stream, size_t at)
{
    struct base_bytes key = stream->rows[at].key;
    return base_bytes(key.data + stream->prefix.len, key.len - stream->prefix.len);
}

/* The same for the row at which the stream stands. */
static inline struct base_bytes qry_stream_suffix(const struct qry_stream *stream)
{
    return qry_stream_suffix_at(stream, stream->at);
}

/* With `and_zero`, the result is the least key behind the joined one. */
static inline struct base_bytes qry_key_join(struct base_arena *arena, struct base_bytes prefix,
                                             struct base_bytes suffix, bool and_zero)
{
    uint8_t *out = base_arena_alloc(arena, prefix.len + suffix.len + 1);
    memcpy(out, prefix.data, prefix.len);
    if (suffix.len)
        memcpy(out + prefix.len, suffix.data, suffix.len);
    out[prefix.len + suffix.len] = 0;
    return base_bytes(out, prefix.len + suffix.len + and_zero);
}

/* Whether the suffix lies behind the walk's edge. */
static inline bool qry_walk_has_passed(const struct qry_walk *walk, struct base_bytes suffix)
{
    if (walk->at.kind != QRY_EDGE_AT)
        return false;
    int order = base_bytes_cmp(suffix, base_buf_bytes(&walk->at.suffix));
    if (walk->plan->reverse)
        order = -order;
    return order < 0 || (order == 0 && walk->at.after);
}

/* How many more results the caller is likely to take. */
static inline size_t qry_walk_results_left(const struct qry_walk *walk)
{
    size_t results = walk->rows / walk->plan->scan_count;
    return results < walk->page ? walk->page - results : walk->page;
}

/* ---- by_key.c ---- */

/* Whether the walk has passed over most rows that the stream has scanned. */
bool qry_stream_is_dense(const struct qry_walk *walk, const struct qry_stream *stream);
/* Makes the stream's next page by reading keys, if that is cheaper than a scan. The page is in the
 * stream's arena, and has only the rows that can be results. *made false: the caller scans. */
struct base_status qry_stream_read_keys(struct qry_walk *walk, struct qry_stream *stream,
                                        struct txn_page *page, bool *made) CH_WAITS BASE_MUST_CHECK;

/* ---- distinct.c ---- */

/* The stream's page is used up. Chooses the rule of the next. True: it has chosen its size too. */
bool qry_distinct_choose(const struct qry_walk *walk, struct qry_stream *stream);
/* The stream is about to leave a row of a page with holes. If the walk has not passed the hole
 * behind that row, the page ends there. */
void qry_distinct_leave_row(const struct qry_walk *walk, struct qry_stream *stream);

#endif
