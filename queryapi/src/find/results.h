/* results.h: the results of a query, one after the other, in order, in one snapshot. Each
 * conjunction has a walk of its own (scan.h). They are merged by rank, and an entity that several
 * find comes once. With trailing orders (query.h), a rank is a result for each of its tails. */
#ifndef QUERYAPI_RESULTS_H
#define QUERYAPI_RESULTS_H

#include "code_cache.h"
#include "entity/stored.h"
#include "pending.h"
#include "query/tails.h"
#include "sorter.h"

struct qry_part { /* a conjunction */
    struct qry_walk walk;
    struct qry_sorter *sorter;     /* NULL: it has its index */
    struct qry_code_reader *codes; /* NULL: its pages are not cached */
    struct base_buf rank;          /* of the next result, with `ready` */
    enum qry_first first;
    bool ready, ended;
};
struct qry_ahead { /* with trailing orders: ranks that are merged before their entities are read */
    struct base_arena arena, entity_arena; /* of the ranks; of the entities that were read last */
    struct base_bytes *ranks;
    struct qry_stored *stored;
    size_t most, count, read, used; /* used <= read <= count <= most */
    struct qry_tails tails;         /* of ranks[used - 1] */
    struct base_buf tail;           /* of the last result */
    bool paused;                    /* behind ranks[used - 1] */
};
/* What the caller does with the results. */
enum qry_use {
    QRY_USE_PLAN, /* it asks for none */
    QRY_USE_RANKS,
    QRY_USE_ENTITIES, /* it reads the entities of the results that it wants */
};
struct qry_results {
    struct qry_request *request;
    struct qry_read *read;
    struct qry_missing *missing;
    struct qry_query *query;
    struct qry_plan *plans;
    struct qry_part *parts; /* query->conjunction_count */
    struct base_buf rank;   /* the last that was merged */
    struct qry_part *last;  /* that found it */
    /* The last rank that proved to be its entity's first. Its rank is empty if none was found. */
    struct qry_ranked taken;
    struct qry_pending pending;
    size_t wanted;   /* the results that the caller may still take, but at least 1 */
    size_t rejected; /* the pending ranks since `taken`, which were no results */
    struct qry_cursor start, end;
    struct qry_ahead ahead;
    ch_time until;
    bool any;
    bool paused;
    size_t entities_read; /* to tell which of an entity's rows is the first, or for tails */
};

/* Plans the query, with the indexes that are complete in the read's snapshot. Asks for `page` rows
 * at first (0: a long walk). The caller takes at most `wanted` results, which bounds the entities
 * that are read ahead. `until`: when to pause; 0: never. Close the results in any case, and then
 * give their outcome to qry_missing_settle. */
struct base_status qry_results_open(struct qry_results *results, struct qry_request *request,
                                    struct qry_read *read, struct qry_missing *missing,
                                    struct qry_query *query, enum qry_use use, size_t page,
                                    size_t wanted, ch_time until) CH_WAITS BASE_MUST_CHECK;
void qry_results_close(struct qry_results *results) CH_WAITS;
/* The next result's rank (cursor.h), valid until the next call. *found false: there is none, or the
 * search has paused. */
struct base_status qry_results_next(struct qry_results *results, struct base_bytes *rank,
                                    bool *found) CH_WAITS BASE_MUST_CHECK;
/* The walk whose rows are exactly the results, for qry_walk_count; or NULL. */
struct qry_walk *qry_results_countable(struct qry_results *results);
/* The place right after the last result, in `arena`. */
struct qry_cursor qry_results_after(const struct qry_results *results, struct base_arena *arena);
/* Where a search that has paused goes on, in the request's arena. */
struct qry_cursor qry_results_place(const struct qry_results *results);
/* True when it is known that there is no further result. */
bool qry_results_at_end(const struct qry_results *results);
/* Like qry_results_at_end, but it searches on where that is cheap. It reads no entity, adds nothing
 * to a transaction's read set, and counts no row for qry_results_rows. Afterwards the results have
 * no place, and give no further result. */
bool qry_results_look_for_end(struct qry_results *results) CH_WAITS;
/* Index rows that the search has stood at, without those that `missing` counts. */
size_t qry_results_rows(const struct qry_results *results);

#endif
