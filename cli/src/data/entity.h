/* entity.h: entities of the Datastore API as people write and read them. Private to cli.
 *
 * A key is a path (queryapi/key_text.h).
 * Properties are plain JSON: {"name": "Bern", "size": 3, "tags": ["a", "b"]}. */
#ifndef CLI_ENTITY_H
#define CLI_ENTITY_H

#include "common/cli.h"
#include "queryapi/key_text.h"

#define DS_PB(Type) Google__Datastore__V1__##Type

/* ---- making; INVALID_ARGUMENT names what is wrong ---- */
/* A text that is too long for an index is left out of them, here and below. */
struct base_status cli_value_of_json(struct base_arena *arena, struct base_bytes json,
                                     qry_value **value) BASE_MUST_CHECK;
/* Refuses JSON with more values than any entity has room for, because parsing takes some hundred
 * bytes for each. cli_value_of_json does this first. */
struct base_status cli_json_size_check(struct base_bytes json) BASE_MUST_CHECK;
/* Borrows the text. */
qry_value *cli_value_of_text(struct base_arena *arena, struct base_bytes text);
/* With room for so many properties. _add borrows name and value. */
qry_entity *cli_entity_new(struct base_arena *arena, size_t properties);
void cli_entity_add(struct base_arena *arena, qry_entity *entity, struct base_bytes name,
                    qry_value *value);
qry_mutation *cli_upsert(struct base_arena *arena, qry_entity *entity);

/* ---- following JSON's text, to limit or cut it before it is parsed ---- */
struct cli_json_scan {
    size_t depth;   /* This many objects are open. */
    bool in_string; /* A string has begun, and its closing quote is still to come. */
    bool escaped;   /* The last byte was a backslash that begins an escape. */
};
/* Takes the next byte of any text, valid or not. Returns whether it closes an outermost object. */
static inline bool cli_json_scan_step(struct cli_json_scan *scan, uint8_t c)
{
    if (scan->in_string) {
        scan->in_string = scan->escaped || c != '"';
        scan->escaped = !scan->escaped && c == '\\';
        return false;
    }
    scan->in_string = c == '"';
    scan->depth += c == '{';
    return c == '}' && scan->depth > 0 && --scan->depth == 0;
}

/* ---- showing ---- */
/* A value as JSON; text and times without quotes when `bare`. A key says where it lies, unless
 * that is beside `home`, the key of the entity that has the value. That may be NULL. */
const char *cli_value_show(struct base_arena *arena, const qry_value *value, const qry_key *home,
                           bool bare);
/* {"key": "City/5", "name": "Bern", …}. typed_json.h adds what this does not tell. */
const char *cli_entity_show(struct base_arena *arena, const qry_entity *entity);
/* The name of the member that shows the key: "key", or "__key__" if a property has that name. */
const char *cli_key_member(const qry_entity *entity);
/* NULL: it has no such property. */
const qry_value *cli_entity_get(const qry_entity *entity, struct base_bytes name);

/* The names of some entities' properties, each once. */
struct cli_columns {
    struct base_bytes *names;
    size_t count;
};
void cli_columns_note(struct cli_columns *columns, struct base_arena *arena,
                      const qry_entity *entity);

#endif
