/* locks.h: in a pessimistic database, a read-write transaction locks what it reads, and every
 * commit what it writes (txlayer.h: locks). So a writer waits for an older reader instead of
 * failing it. In an optimistic one only commits outside transactions lock, after a conflict,
 * and only each other out. */
#ifndef QUERYAPI_LOCKS_H
#define QUERYAPI_LOCKS_H

#include "server.h"

struct base_status qry_is_pessimistic(struct qry_request *request,
                                      bool *pessimistic) CH_WAITS BASE_MUST_CHECK;

/* Locks the keys and ranges of `lock` for reading. *timestamp becomes the one to read them at: a
 * later one if it is 0, or if they were written since. ABORTED: the transaction cannot commit any
 * more. */
struct base_status qry_lock_reads(struct qry_request *request, const struct qry_hold *hold,
                                  struct txn_lock lock,
                                  uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* Advances the transaction's timestamp to one that a lock or a read has given, at least. ABORTED:
 * something that it has read may have changed. */
struct base_status qry_refresh(struct qry_request *request, struct qry_hold *hold, bool in_commit,
                               uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;
/* For a commit that was ABORTED. True: the reason was a new index, and the transaction's timestamp
 * has advanced beyond it. Such an index may be built behind a query, at a time that no client
 * knows. */
bool qry_refresh_past_index(struct qry_request *request, struct qry_hold *hold) CH_WAITS;
/* Locks rows for writing. *timestamp is that of their read or 0, and becomes the one to read at.
 * Too many rows are locked as one range. */
struct base_status qry_lock_writes(struct qry_request *request, const struct txn_locker *locker,
                                   const struct txn_key *keys, size_t count,
                                   uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* The transaction is over, without a commit that reached the txlayer. Its state may be lost. */
void qry_unlock(struct qry_request *request, const struct qry_hold *hold) CH_WAITS;

struct txn_locker qry_locker_of(const uint8_t id[16], uint64_t since);

#endif
