/* skip_scan.h: reads the same ranges of rows in every namespace, such as those of one kind.
 *
 * A round trip to the txlayer costs as much as hundreds of keys. So the scan reads through short
 * gaps between the rows that it wants, and seeks over long ones. The size of each request follows
 * from what the last one brought. */
#ifndef QUERYAPI_SKIP_SCAN_H
#define QUERYAPI_SKIP_SCAN_H

#include "entity/rows.h"
#include "queryapi/database.h"

/* What has become of the rows of a request. */
struct qry_yield {
    size_t rows; /* that were looked at */
    size_t kept;
    size_t seeks;
};
/* The limit of the next request, if `wanted` more rows are to be kept. */
size_t qry_yield_limit(struct qry_yield last, size_t wanted);

/* Bounds on the part of a row that follows its namespace. The end is excluded. */
struct qry_span {
    struct base_bytes start, end;
};
/* The rows of a kind, in the index of kinds. */
struct qry_span qry_span_of_kind(struct base_arena *arena, struct base_bytes kind);

struct qry_skip_scan {
    enum qry_row_space space;
    const struct base_bytes *name_space; /* NULL: all */
    const struct qry_span *spans;        /* ascending */
    size_t span_count;                   /* 0: all rows */
    bool values;                         /* and timestamps; only for all rows */
    struct base_buf at; /* earlier rows are left out. The owner may set it, and frees it. */
    struct qry_yield yield;
    struct base_bytes end; /* empty, or the row from which on all are left out */
};
/* Reads up to `limit` rows at `timestamp` (0: now), and moves scan->at behind them. The page may be
 * empty. Its common row is the definitions' version, and its `next` is always set. After a failure,
 * scan->at has passed no wanted row. */
struct base_status qry_skip_scan_page(struct qry_skip_scan *scan, struct qry_database database,
                                      uint64_t timestamp, size_t limit,
                                      struct txn_page *page) CH_WAITS BASE_MUST_CHECK;
/* The end of the span in which the scan stands. Empty: it stands in none. */
struct base_bytes qry_skip_scan_span_end(const struct qry_skip_scan *scan,
                                         struct base_arena *arena);

/* The entity of a row 'E', 'K' or 'P'. DATA_LOSS: the row names none. */
struct base_status qry_entity_of_row(struct base_bytes row, struct base_arena *arena,
                                     struct txn_key *entity) BASE_MUST_CHECK;

#endif
