/* foreign_keys.h: serves a database whose foreign keys (entity/rows.h) may still have the short
 * form, which passes for a key of the database itself. Their backfill (backfill.h) gives them the
 * long form.
 *
 * 1. The state of the backfill decides which form a commit writes (index/extras.h). A commit has
 *    the definitions' version in its read set, so a server that hears of the level late writes the
 *    same rows as all others.
 * 2. A filter on a foreign key waits for the backfill. Below feature level 8, where none can begin,
 *    it looks for the short form.
 * 3. No other query waits. Until the backfill has passed an entity, such a query takes the entity's
 *    foreign keys for own ones.
 * 4. What a query derives from an entity has the form of that entity's rows. Otherwise a sort in
 *    memory or a choice among an array's rows could lose the entity. */
#ifndef QUERYAPI_FOREIGN_KEYS_H
#define QUERYAPI_FOREIGN_KEYS_H

#include "request/reads.h"

/* Begins the backfill if the level allows it, it has never begun, and the database has rows. The
 * work on a database's indexes ends with this, and every fill asks for that work. */
struct base_status qry_foreign_keys_begin(struct qry_request *request,
                                          const struct qry_definitions *definitions) CH_WAITS
    BASE_MUST_CHECK;
/* Has that done in the background, for a query whose answer it may change. */
void qry_foreign_keys_offer(struct qry_request *request) CH_WAITS;

/* Whether a filter on a foreign key must look for the short form. */
struct base_status qry_foreign_keys_stay_short(struct qry_request *request, struct qry_read *read,
                                               bool *stay) CH_WAITS BASE_MUST_CHECK;
/* Reads which form an entity's rows have at `timestamp` (0: now), where the database has both. */
struct base_status qry_foreign_form_look_up(struct qry_request *request, uint64_t timestamp,
                                            const qry_entity *entity, struct base_arena *arena,
                                            enum qry_foreign_form *form) CH_WAITS BASE_MUST_CHECK;
/* The extras with which the rows of an entity were made, in the snapshot that it was read from. */
struct base_status qry_extras_of_rows(struct qry_request *request, struct qry_read *read,
                                      const qry_entity *entity,
                                      unsigned *extras) CH_WAITS BASE_MUST_CHECK;

#endif
