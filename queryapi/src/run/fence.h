/* fence.h: the row that makes each page of an import or bulk delete commit exactly once.
 *
 * A commit cannot span databases, so the row is a note in the database that the operation writes.
 * It holds a Position (operations.proto). Each page's commit requires the position that its worker
 * knows, and stores the next one. So of two workers only one commits a page, and an adopter learns
 * whether a commit with an unknown outcome has happened.
 *
 * No page commits without the row. The end of the operation or of the database's generation
 * deletes it. Restores and clones copy no such notes. */
#ifndef QUERYAPI_FENCE_H
#define QUERYAPI_FENCE_H

#include "queryapi/database.h"
#include "queryapi/operations.h"

#define QRY_REPLACED "The database was deleted or replaced meanwhile."

typedef Strata__Queryapi__V1__Position qry_position;

struct qry_fence {
    struct txn_key key;
    /* `done` is as stored. The work sets the other fields before each page. */
    qry_position position;
    bool exists;
    /* Asked before the row is created. It must fail if the operation was cancelled, has ended or
     * has another worker. */
    struct base_status (*confirm)(void *self) CH_WAITS_SLOT;
    void *self;
};

/* Sets the first three fields. They lie in the database's arena. */
struct base_status qry_fence_read(struct qry_fence *fence, struct qry_database database,
                                  const char *operation) CH_WAITS BASE_MUST_CHECK;
/* Creates the row, unless the fence has it. UNAVAILABLE: another worker has created it. */
struct base_status qry_fence_create(struct qry_fence *fence,
                                    struct qry_database database) CH_WAITS BASE_MUST_CHECK;
/* The write for a commit of `count` entities, which has read the row as `stored`. NOT_FOUND: the
 * row is gone or closed. UNAVAILABLE: another worker has advanced it. */
struct base_status qry_fence_advance(const struct qry_fence *fence, const struct txn_value *stored,
                                     size_t count, struct base_arena *arena,
                                     struct txn_write *write) BASE_MUST_CHECK;
/* No page commits afterwards. If it can, it leaves the position for the operation's last count. */
struct base_status qry_fence_close(struct qry_database database,
                                   const char *operation) CH_WAITS BASE_MUST_CHECK;
/* It commits even if there is no row, so that a creation that was confirmed earlier conflicts. */
struct base_status qry_fence_delete(struct qry_database database,
                                    const char *operation) CH_WAITS BASE_MUST_CHECK;

#endif
