/* reads.h: the reads of one request. All are at one timestamp. Those of a read-write transaction
 * are recorded. */
#ifndef QUERYAPI_READS_H
#define QUERYAPI_READS_H

#include "server.h"

struct qry_read {
    struct qry_hold hold;
    bool in_transaction;
    bool at_given_time; /* the client chose it */
    bool locks;         /* what it reads (locks.h) */
    bool aborted;       /* by a lock: the transaction is over */
    bool bulk;          /* it is a part of a long walk, as in struct txn_scan */
    uint64_t timestamp; /* 0 until the first read of a strong one */
    uint64_t newer;     /* not 0: a lock has asked for this timestamp instead */
    int refreshes;
    struct base_bytes
        begun; /* the token of the transaction that the read options asked for, or empty */
    bool may_have_child;    /* a further batch would need that one's snapshot and reads */
    struct txn_page mapped; /* the last page with mapped rows, in the request's arena */
    size_t rows_scanned;    /* of all pages */
    uint64_t ended_at; /* when an index's id last ended, as read along with the version; or 0 */
    enum qry_foreign_form foreign_form; /* of the snapshot at foreign_form_at, unless that is 0 */
    uint64_t foreign_form_at;
};

/* Whether it belongs to a read-write transaction, which conflicts with the writers of what it has
 * read. */
static inline bool qry_read_is_recorded(const struct qry_read *read)
{
    return read->in_transaction && !read->hold.read_only;
}

/* Checks the options (NULL: a strong read). After success, end with qry_read_finish. A transaction
 * that they begin has this `parent`, which may be empty (transactions.h). */
struct base_status qry_read_open(struct qry_request *request, const qry_read_options *options,
                                 struct base_bytes parent,
                                 struct qry_read *read) CH_WAITS BASE_MUST_CHECK;
/* Takes the outcome of all the request's reads. True: the read is closed, and *status is final.
 * False: the transaction's timestamp has advanced, so the caller must forget what it has read, read
 * again, and then call this again. */
bool qry_read_finish(struct qry_request *request, struct qry_read *read,
                     struct base_status *status) CH_WAITS BASE_MUST_CHECK;

/* Reads values of about bytes_max bytes, but at least one. The others are `unread`. */
struct base_status qry_read_some(struct qry_request *request, struct qry_read *read,
                                 const struct txn_key *keys, size_t count, size_t bytes_max,
                                 struct txn_value *values) CH_WAITS BASE_MUST_CHECK;
/* Reads one page, in `arena`. Records what was seen: up to page->next when there may be more. With
 * a mapping, `arena` must be the request's, and qry_read_some answers from the mapped rows. */
struct base_status qry_read_scan(struct qry_request *request, struct qry_read *read,
                                 const struct txn_scan *scan, struct base_arena *arena,
                                 struct txn_page *page) CH_WAITS BASE_MUST_CHECK;

/* Fixes the read's timestamp, if that is still open, and returns the index definitions' version at
 * it. It also sets `ended_at`. This read is not recorded, because every commit reads the version
 * again. */
struct base_status qry_read_version(struct qry_request *request, struct qry_read *read,
                                    uint64_t *version) CH_WAITS BASE_MUST_CHECK;

#endif
