/* locks.h: in a pessimistic database, a read-write transaction locks what it reads, and every
 * commit what it writes (txlayer.h: locks). So a writer waits for an older reader instead of
 * failing it. In an optimistic one nothing is locked. */
#ifndef QUERYAPI_LOCKS_H
#define QUERYAPI_LOCKS_H

#include "server.h"

#define QRY_CONTENTION "Aborted due to cross-transaction contention: try the transaction again"

struct base_status qry_is_pessimistic(struct qry_request *request,
                                      bool *pessimistic) CH_WAITS BASE_MUST_CHECK;

/* Lock for reading. *timestamp 0: this is the transaction's first read, and *timestamp becomes the
 * one to read at. ABORTED: the transaction cannot commit any more. */
struct base_status qry_lock_keys(struct qry_request *request, const struct qry_hold *hold,
                                 const struct txn_key *keys, size_t count,
                                 uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_lock_range(struct qry_request *request, const struct qry_hold *hold,
                                  const struct txn_range *range,
                                  uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;
/* The transaction is over, without a commit that reached the txlayer. Its state may be lost. */
void qry_unlock(struct qry_request *request, const struct qry_hold *hold) CH_WAITS;

struct txn_locker qry_locker_of(const uint8_t id[16], uint64_t since);

#endif
