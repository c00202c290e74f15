/* restored.h: what a database needs whose rows were copied from a backup, perhaps under another
 * name.
 *
 * Only the entities know which project and database they are in. Two other databases, the
 * queryservers' own, say which databases have work to do (build/builds.c, upkeep/upkeep.h). The
 * restored one is noted there for every kind of work. What turns out to be none is forgotten. */
#ifndef QUERYAPI_RESTORED_H
#define QUERYAPI_RESTORED_H

#include "queryapi/check.h"
#include "txlayer/txlayer.h"

/* Moves an entity to this scope, when the row is one: *value becomes its new value, in `arena`. */
struct base_status qry_restored_row(const struct qry_scope *scope, struct base_bytes key,
                                    struct base_bytes *value,
                                    struct base_arena *arena) BASE_MUST_CHECK;
bool qry_is_definition(struct base_bytes key);
/* `database`: its name in the transaction layer. */
struct base_status qry_restored_note(struct ch_env *env, struct txn_client *txn,
                                     const char *database,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Call it right before txn_stage, so that the rows of the generation that loses are deleted. */
struct base_status qry_replacement_note(struct ch_env *env, struct txn_client *txn,
                                        const char *database,
                                        ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
