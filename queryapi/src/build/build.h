/* build.h: long work on a database's composite indexes: making the entries of entities older than
 * an index, and removing those of an index that is deleted or has failed.
 *
 * Invariants
 * 1. A page of entries is written or removed only while the definitions it was made from are in
 *    force: their version row is in its read set. So nothing is added behind a removal.
 * 2. An entity over a limit ends the index's build as failed, with the entity's key. An error that
 *    may pass (UNAVAILABLE and so on) ends the work, which is taken up again, here or elsewhere.
 * 3. Servers of several zones may do the same work at once, and the id of an index that is gone is
 *    given again. So work names an index by its id and the time of its state (qry_build_find).
 * 4. An index with more than a page of entries is removed by ending its prefix (txlayer/ended.h).
 *    Its id is then not given again in that generation.
 * 5. A checkpoint holds only for the indexes that it names, so a walk that another index joins
 *    begins again. An index fails only in a walk of its own. */
#ifndef QUERYAPI_BUILD_H
#define QUERYAPI_BUILD_H

#include "queryapi/ended_ids.h"
#include "request/server.h"

enum { QRY_BUILD_PAGE_S = 600 }; /* the deadline of a page */

/* The indexes of one kind that share a walk. */
enum { QRY_SHARING_MAX = 32 };
struct qry_sharing {
    uint64_t ids[QRY_SHARING_MAX], since[QRY_SHARING_MAX];
    size_t count;
};
bool qry_sharing_has(const struct qry_sharing *sharing, const struct qry_index *index);

struct qry_progress {
    struct qry_sharing indexes; /* that are being built */
    bool alone;                 /* an entity has exceeded a limit in a shared walk */
    uint64_t entities;          /* done so far */
    struct base_buf next;       /* the kind's row to go on from; empty: the first */
    ch_time stored_at;          /* when the fields above were last stored */
    ch_time joinable_until;
    unsigned failures;           /* of tries since the last progress */
    ch_time at;                  /* of the last progress */
    struct base_status obstacle; /* the last error since then */
    bool has_lock, removing;
};

struct build {
    struct qry_request request; /* its own */
    struct base_arena arena;
    char *database;
    struct qry_definitions *definitions;
    uint64_t swept[QRY_INDEXES_MAX]; /* failed indexes whose entries are surely gone */
    size_t swept_count;
    struct qry_progress progress;
    struct base_buf paused; /* the checkpoint of a backfill that has given way */
    bool again;             /* more work was asked for since this try began */
    struct build *next;     /* of those under way here */
};

/* ---- build.c: one walk ---- */
/* Goes on with the walk of b->progress, whose indexes have this kind in b->definitions. Unless it
 * is *done, the definitions have changed, or *failure (in b->arena) says why these indexes cannot
 * be built together. */
struct base_status qry_build_walk(struct build *b, struct base_bytes kind, bool *done,
                                  const char **failure) CH_WAITS BASE_MUST_CHECK;
/* Removes the entries of an index of b->definitions that writes no longer maintain. *done false:
 * the definitions have changed meanwhile. */
struct base_status qry_build_remove(struct build *b, const struct qry_index *index,
                                    bool *done) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_build_reload(struct build *b) CH_WAITS BASE_MUST_CHECK;
/* Reloads the definitions and finds an index again. NULL: it is gone, or its state has changed. */
struct base_status qry_build_find(struct build *b, const struct qry_index *of,
                                  const struct qry_index **index) CH_WAITS BASE_MUST_CHECK;

/* ---- builds.c: which databases have work, kept in the store ---- */
/* Records that the request's database has work. Call it before and after the definitions say so. */
struct base_status qry_builds_add(struct qry_request *request) CH_WAITS BASE_MUST_CHECK;
/* The same without a server, and without the limit on a project's databases. */
struct base_status qry_builds_note(struct qry_database database) CH_WAITS BASE_MUST_CHECK;
/* The database's row, whose value may be a checkpoint. */
struct base_status qry_builds_read(struct qry_request *request, struct txn_value *note,
                                   uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_builds_write(struct qry_request *request,
                                    struct base_bytes note) CH_WAITS BASE_MUST_CHECK;
/* Works on a database's indexes in the background, unless this server does so already. */
struct base_status qry_builds_begin(struct qry_server *server,
                                    const char *database) BASE_MUST_CHECK;
/* The same for a request that waits for a build. RESOURCE_EXHAUSTED: full disks hold it up. */
struct base_status qry_builds_expect(struct qry_request *request) BASE_MUST_CHECK;
/* Takes up recorded work, now and then; arg: the server. */
void qry_builds_fiber(void *arg);

/* ---- checkpoint.c ---- */
/* Stores b->progress now and then, for the server that takes the build up. */
void qry_builds_checkpoint(struct build *b) CH_WAITS;
/* Sets b->progress to the walk that builds `index`, which is of b->definitions. */
struct base_status qry_builds_resume(struct build *b,
                                     const struct qry_index *index) CH_WAITS BASE_MUST_CHECK;
/* The entities that the build of an index has done: by this server, or as of its checkpoint. */
struct base_status qry_builds_progress(struct qry_request *request, const struct qry_index *index,
                                       uint64_t *entities) CH_WAITS BASE_MUST_CHECK;

/* ---- lock.c ---- */
/* Waits for the lock that admits one server of a zone to a database's indexes. *lock: NULL without
 * naming. */
struct base_status qry_build_lock(struct qry_request *request,
                                  struct ch_lock **lock) CH_WAITS BASE_MUST_CHECK;
/* Deletes the names of the locks that nobody holds, now and then; arg: the server. */
void qry_build_locks_fiber(void *arg);

/* ---- progress.c ---- */
/* A page of work is done. */
void qry_build_advance(struct build *b, size_t entities);
/* Reports a removal of entries that has stalled as a trouble. ListBuilds tells only of builds. */
void qry_builds_watch(struct qry_server *server);
/* The handler of Indexes.ListBuilds; self: the server. */
struct base_status qry_builds_list(void *self, struct ch_call *call, const void *message,
                                   void **reply) CH_WAITS;

/* ---- ending.c ---- */
/* Tells operators that a build has ended, by an event and by the record of an operation. `index` is
 * as it was during the build. `failure` is NULL if the index is ready. */
void qry_build_tell_end(struct build *b, const struct qry_index *index,
                        const char *failure) CH_WAITS;

/* ---- indexes.c ---- */
/* Adds an index unless it is there, and begins to build it. */
struct base_status qry_index_add(struct qry_request *request, const struct qry_index *index,
                                 bool *was_there, uint64_t *id) CH_WAITS BASE_MUST_CHECK;
/* Stops using an index, and begins to remove its entries. NOT_FOUND: there is none. */
struct base_status qry_index_remove(struct qry_request *request,
                                    uint64_t id) CH_WAITS BASE_MUST_CHECK;
/* Adds the indexes that are not there, and begins to build them. */
struct base_status qry_indexes_begin(struct qry_request *request, const struct qry_index *indexes,
                                     size_t count) CH_WAITS BASE_MUST_CHECK;
/* The same, and waits until they are ready. FAILED_PRECONDITION: one cannot be built.
 * DEADLINE_EXCEEDED comes shortly before the deadline, and says how far the builds are. */
struct base_status qry_indexes_ensure(struct qry_request *request, const struct qry_index *indexes,
                                      size_t count) CH_WAITS BASE_MUST_CHECK;

#endif
