/* typed_json.h: entities as JSON that comes back as it was. Private to cli.
 *
 * Plain JSON (entity.h) has no timestamps, blobs, keys or points, and does not say what is indexed.
 * So an object with such values gets a last member CLI_TYPES_COLUMN, like a row of a CSV export:
 *
 *     {"due": "2026-04-03T00:00:00Z", "notes": "…",
 *      "__types__": {"due": "timestamp", "notes": "text unindexed"}}
 *
 * Datastore reserves that name, so no property has it. Each embedded entity has its own member.
 *
 * An entry is TYPE [unindexed] [meaning N], with a type of cli_as_names. For an array, one entry
 * holds for all elements, or an array of entries has one for each. An array with a meaning of its
 * own, such as a vector, has {"array": ENTRY, "elements": ENTRIES}. The entry "entity key" marks
 * the member that is an embedded entity's key. */
#ifndef CLI_TYPED_JSON_H
#define CLI_TYPED_JSON_H

#include "entity.h"
#include "queryapi/check.h"

/* As cli_entity_show, with the types. It adds them to the entity as properties. */
const char *cli_typed_show(struct base_arena *arena, qry_entity *entity);

/* Takes the types out of an object that cli_value_of_json has made, and gives them to its values,
 * at any depth. A key lies in `scope` and `name_space`, unless its text names another place.
 * INVALID_ARGUMENT: a value does not fit its entry. */
struct base_status cli_types_apply(struct base_arena *arena, const struct qry_scope *scope,
                                   const char *name_space, qry_entity *object) BASE_MUST_CHECK;

/* Reads the JSON of the entity with this key, which the JSON may name too, as `strata get` does. */
struct base_status cli_typed_read(struct base_arena *arena, const struct qry_scope *scope,
                                  const char *name_space, const char *key, struct base_bytes json,
                                  qry_entity **entity) BASE_MUST_CHECK;

#endif
