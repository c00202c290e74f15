/* scan.h: carries out a plan. It returns one suffix (plan.h) after the other, each a result of the
 * plan's conjunction, page by page in one snapshot. */
#ifndef QUERYAPI_SCAN_H
#define QUERYAPI_SCAN_H

#include "query/position.h"
#include "request/reads.h"

/* Gives a walk its pages in place of the txlayer (sorter.h, code_cache.h), if `self` is set. */
struct qry_page_maker {
    struct base_status (*make)(void *self, const struct txn_scan *scan, struct base_arena *arena,
                               struct txn_page *page) CH_WAITS_SLOT;
    void *self;
};

struct qry_stream;
struct qry_walk {
    struct qry_request *request;
    struct qry_read *read;
    struct qry_plan *plan;
    struct qry_stream *streams;
    struct qry_edge at; /* where to go on */
    struct qry_edge scratch;
    ch_time until; /* when the walk pauses, if it has come anywhere; 0: never */
    bool paused;
    bool is_long;       /* the caller takes very many results, so pages are read ahead */
    bool takes_plain;   /* by qry_walk_take_plain, so rows cost little, and bulk pages are larger */
    size_t steps, rows; /* rows: at which all streams have stood */
    size_t page;        /* rows to ask for at first */
    const struct txn_mapping *mapping; /* for the first page of a plan with one scan; or NULL */
    size_t fetched,
        fetched_max; /* rows of all pages; not 0: it pauses at so many, without a place */
    struct qry_page_maker maker;
    /* NULL, unless the walk only looks for a result that nobody has asked for. Then it fetches at
     * most so many small pages, and counts them down. In place of another it pauses, perhaps
     * without a place. */
    size_t *look_pages;
};

/* Begins and ends at these places of the results. `page` 0: the walk is long. Close the walk in
 * any case. */
void qry_walk_open(struct qry_walk *walk, struct qry_request *request, struct qry_read *read,
                   struct qry_plan *plan, const struct qry_cursor *start,
                   const struct qry_cursor *end, size_t page);
/* Optional, before the first result: reads the first page, and with it the version of the index
 * definitions, as qry_read_version does. */
struct base_status qry_walk_read_version(struct qry_walk *walk,
                                         uint64_t *version) CH_WAITS BASE_MUST_CHECK;
void qry_walk_close(struct qry_walk *walk) CH_WAITS;
/* The next result's suffix, valid until the next call; *found false: there is none, or the walk has
 * paused. *first: whether it is its entity's first one (position.h), or may be. */
struct base_status qry_walk_next(struct qry_walk *walk, struct base_bytes *suffix,
                                 enum qry_first *first, bool *found) CH_WAITS BASE_MUST_CHECK;
/* Whether each row in the range of the plan's only scan is a result. */
bool qry_walk_is_countable(const struct qry_walk *walk);
/* For such a walk, in place of all qry_walk_next: counts up to `most` results into walk->rows. It
 * may pause, but it has no place then. */
struct base_status qry_walk_count(struct qry_walk *walk, size_t most) CH_WAITS BASE_MUST_CHECK;
/* Follows a qry_walk_next that has found a row. Moves over up to `most` further rows of the page,
 * as long as each is a result whose entity has only one value for each order. Returns their number.
 * *rows is valid until the next call, and has the keys with the prefix of the plan's only scan. */
size_t qry_walk_take_plain(struct qry_walk *walk, size_t most, const struct txn_row **rows);
/* The value of the row at which the walk stands, until the next call. */
struct base_bytes qry_walk_row_value(const struct qry_walk *walk);
/* Goes on beyond a place that lies ahead. */
void qry_walk_skip(struct qry_walk *walk, const struct qry_cursor *place);
/* The walk's place as a cursor in `arena`: every result on this side of it was returned. False: no
 * cursor can name the place. */
bool qry_walk_place(const struct qry_walk *walk, struct base_arena *arena,
                    struct qry_cursor *place) BASE_MUST_CHECK;
/* True when it is known that there is no further row. */
bool qry_walk_at_end(const struct qry_walk *walk);

#endif
