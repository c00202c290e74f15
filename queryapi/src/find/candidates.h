/* candidates.h: finds the entities that a plan without its index must read, by its sources
 * (query/sources.h).
 *
 * The sources are scanned in turns, a page each, and the first that ends gives all candidates. So
 * the search costs at most a few times what the best source does, and reads no entity. If every
 * source finds more than the limit (missing.h), the ordered source gives candidates in portions,
 * for as long as the query asks for results. */
#ifndef QUERYAPI_CANDIDATES_H
#define QUERYAPI_CANDIDATES_H

#include "missing.h"
#include "query/sources.h"
#include "scan.h"

struct qry_source {
    struct qry_walk walk; /* its plan is NULL unless it is open */
    struct base_arena arena;
    struct base_bytes *paths;
    size_t count, held;
    bool ended;
};
struct qry_candidates {
    struct qry_request *request;
    struct qry_read *read;
    struct qry_missing *missing;
    const struct qry_plan *plan;
    struct qry_source sources[QRY_SOURCES_MAX], ordered;
    struct base_buf rank; /* of a source's last row */
    size_t portion;       /* rows to take from the ordered source; 0: it has not begun */
};

struct qry_portion {
    const struct base_bytes *paths; /* sorted, each once; valid until the next call */
    size_t count;
    /* Empty: these are all that are left. Otherwise they are all entities with a first sort value
     * up to this one, which is as the plan's suffixes have it. */
    struct base_bytes last_value;
};

/* Close the candidates in any case. */
void qry_candidates_open(struct qry_candidates *candidates, struct qry_request *request,
                         struct qry_read *read, struct qry_missing *missing,
                         const struct qry_plan *plan);
void qry_candidates_close(struct qry_candidates *candidates) CH_WAITS;
/* As qry_walk_read_version. */
struct base_status qry_candidates_read_version(struct qry_candidates *candidates,
                                               uint64_t *version) CH_WAITS BASE_MUST_CHECK;
/* The candidates for the plan's suffixes from `from` on. They count towards the limit. */
struct base_status qry_candidates_next(struct qry_candidates *candidates, struct base_bytes from,
                                       struct qry_portion *portion) CH_WAITS BASE_MUST_CHECK;

#endif
