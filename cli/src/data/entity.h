/* entity.h: entities of the Datastore API as people write and read them. Private to cli.
 *
 * A key is a path: Country/AU/City/5. A part after a kind that is a number is an id; in quotes it
 * is a name: City/'5'. Properties are plain JSON: {"name": "Bern", "size": 3, "tags": ["a", "b"]}.
 * */
#ifndef CLI_ENTITY_H
#define CLI_ENTITY_H

#include "cli.h"
#include "google/datastore/v1/datastore.pb-c.h"

typedef Google__Datastore__V1__Key cli_key;
typedef Google__Datastore__V1__Value cli_value;
typedef Google__Datastore__V1__Entity cli_entity;

/* INVALID_ARGUMENT names what is wrong. */
struct base_status cli_key_parse(struct base_arena *arena, const char *text, const char *name_space,
                                 cli_key **key) BASE_MUST_CHECK;
const char *cli_key_show(struct base_arena *arena, const cli_key *key);
struct base_status cli_properties_parse(struct base_arena *arena, const char *json,
                                        cli_entity *entity) BASE_MUST_CHECK;
/* A value as JSON; text and times without quotes when `bare`. */
const char *cli_value_show(struct base_arena *arena, const cli_value *value, bool bare);
/* {"key": "City/5", "name": "Bern", …} */
const char *cli_entity_show(struct base_arena *arena, const cli_entity *entity);

#endif
