/* explain.h: what explain_options ask for: which indexes a query uses and, with `analyze`, what it
 * read. In the words of the public service, which clients compare. The query statistics (tally.h)
 * count the same figures. Usage counts only the index rows at which a search has stood, and not
 * those that it has fetched and passed over. */
#ifndef QUERYAPI_EXPLAIN_H
#define QUERYAPI_EXPLAIN_H

#include "results.h"

typedef Google__Datastore__V1__ExplainMetrics qry_explain_metrics;

struct qry_explained {
    struct qry_request *request;
    bool wanted;
    bool plan_only; /* the query is not to run */
    ch_time began;
    struct qry_missing missing;
    struct base_bytes kind;
    struct qry_scan_read {
        const struct qry_scan *scan;
        const struct qry_index *recommended; /* in its place; or NULL */
        bool in_memory;                      /* or else that index would spare a wasteful merge */
    } * scans;                               /* of the last run */
    size_t scan_count;
    size_t results, entities_read, rows_read; /* of the last run, without those of `missing` */
    size_t rows_scanned; /* all that were fetched or counted, of which rows_read are billed */
    bool merges;         /* the last run has joined scans that an index could replace */
};

/* `options` may be NULL: nothing is wanted. */
struct qry_explained qry_explain_begin(struct qry_request *request,
                                       const Google__Datastore__V1__ExplainOptions *options);
/* Takes a run's plans and what it has read, and closes the results. */
void qry_explain_close(struct qry_explained *explained, struct qry_results *results) CH_WAITS;
/* As qry_read_finish, after qry_missing_settle. A plan alone makes no index. */
bool qry_explain_finish(struct qry_explained *explained, struct qry_read *read,
                        struct base_status *status) CH_WAITS BASE_MUST_CHECK;
/* Charges the project for what was read. NULL when nothing is wanted. */
qry_explain_metrics *qry_explain_end(struct qry_explained *explained);

#endif
