/* backfill.h: gives older entities the index rows of extras (index/extras.h). An entity that was
 * written below feature level 4 lacks the rows of App Engine users, and below level 6 those of
 * inner keys. From level 8 on, a backfill replaces the rows of foreign keys (foreign_keys.h).
 *
 * A backfill is built like an index over all kinds, once a database. A query that needs it starts
 * it, and so does a count of statistics that meets such a value. A new database needs none that the
 * level allows, because the commit of its first entity also stores them as ready.
 *
 * 1. Every commit after a backfill's start writes the rows, so when it is ready they are complete.
 *    A server that has not heard of level 8 yet sees that backfill in the definitions.
 * 2. No query that filters by a user or names an inner key answers from incomplete rows. But until
 *    then a sort order leaves out the users that lack them.
 * 3. A backup may have been restored where 1.3.0 served, which left the rows of inner keys
 *    incomplete and stale. So their backfill keeps its state in the version row, whose value 1.3.0
 *    reset in every fill. And it ends by deleting the stale rows.
 * 4. A backfill pauses while a composite index is built.
 * 5. Only a commit that has the absence of all entities and index rows in its read set stores the
 *    backfills as ready without running them. A fill replaces the states with those of its
 *    source. */
#ifndef QUERYAPI_BACKFILL_H
#define QUERYAPI_BACKFILL_H

#include "index/entries.h"
#include "request/reads.h"

/* The extras that the feature level allows. */
unsigned qry_extras_of_level(const struct qry_server *server);
/* The extras whose rows entities get. */
unsigned qry_extras_indexed(const struct qry_definitions *definitions);
/* Starts those backfills of `extras` that the level allows and that have never begun. */
struct base_status qry_backfills_offer(struct qry_request *request,
                                       const struct qry_definitions *definitions,
                                       unsigned extras) CH_WAITS BASE_MUST_CHECK;
/* The definitions of the read's snapshot, which this fixes. */
struct base_status qry_definitions_of_read(struct qry_request *request, struct qry_read *read,
                                           struct qry_definitions **definitions) CH_WAITS
    BASE_MUST_CHECK;
/* Makes sure that the read sees all rows of `extras` in a kind. If it would not, this waits for the
 * backfill and moves the read behind it, a read-write transaction by way of qry_read_finish.
 * ABORTED: a read-only one cannot move. FAILED_PRECONDITION: nor can a read at a given time, or the
 * feature level is too low, or an entity cannot be indexed. */
struct base_status qry_backfills_need(struct qry_request *request, struct qry_read *read,
                                      unsigned extras, struct base_bytes name_space,
                                      struct base_bytes kind) CH_WAITS BASE_MUST_CHECK;

/* ---- for commits ---- */
/* Whether the database has neither entities nor index rows at `timestamp`, and a backfill that is
 * not ready. `definitions` are those of that snapshot. In doubt the answer is no, and so it is for
 * a sharded database. Ask before making the commit's index rows, because the server may hear of the
 * feature level at any wait. */
bool qry_is_new(struct qry_request *request, struct qry_definitions *definitions,
                uint64_t timestamp) CH_WAITS;
/* Makes a commit to a new database store the backfills of `extras` as ready. The commit has read
 * the version row, at the timestamp of qry_is_new. Its ranges and writes are copied into
 * `arena`. */
void qry_backfills_spare(struct txn_commit *commit, unsigned extras, struct base_arena *arena);

/* ---- for builds ---- */
bool qry_is_backfill(uint64_t id);
/* A backfill that is being built, or NULL. */
const struct qry_index *qry_backfill_next(const struct qry_definitions *definitions);
/* The backfill with the id and the `since` of `of`, or NULL. */
const struct qry_index *qry_backfill_find(const struct qry_definitions *definitions,
                                          const struct qry_index *of);
/* The rows that a build writes for an entity, or deletes if they are outdated. `ids`: composite
 * indexes, or one backfill. */
struct base_status qry_entries_to_build(const struct qry_definitions *definitions,
                                        const uint64_t *ids, size_t id_count,
                                        const qry_entity *entity, struct base_arena *arena,
                                        struct qry_entries *out) BASE_MUST_CHECK;
/* Follows a walk that is *done, and deletes some stale rows if its backfill may have any. Clears
 * *done while more are left. */
struct base_status qry_backfill_clean(struct build *b, const struct qry_index *backfill,
                                      bool *done) CH_WAITS BASE_MUST_CHECK;
/* Records its end as an event. `failure` may be NULL. */
void qry_backfill_tell(const struct qry_request *request, uint64_t id, const char *failure);

#endif
