/* entity.c: see entity.h. */
#include "entity.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define VALUE(type) GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_##type
#define ELEMENT(type) GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE_##type
enum { ELEMENTS_MAX = 100 };

typedef Google__Datastore__V1__Key__PathElement path_element;
typedef Google__Datastore__V1__Entity__PropertiesEntry property;
typedef Google__Datastore__V1__ArrayValue array_value;

/* ---- keys ---- */

/* The part of the path up to the next "/", without its quotes. */
static const char *take_part(struct base_arena *arena, const char **text, bool *quoted)
{
    const char *from = *text, *end;

    *quoted = *from == '\'';
    from += *quoted;
    end = *quoted ? strchr(from, '\'') : from + strcspn(from, "/");
    if (!end || (*quoted && end[1] != '/' && end[1] != '\0'))
        return NULL;
    *text = end + *quoted;
    *text += **text == '/';
    return base_bytes_cstr(arena, base_bytes(from, (size_t)(end - from)));
}

struct base_status cli_key_parse(struct base_arena *arena, const char *text, const char *name_space,
                                 cli_key **out)
{
    cli_key *key = CH_MESSAGE(arena, cli_key, google__datastore__v1__key);
    const char *rest = text;

    key->partition_id =
        CH_MESSAGE(arena, Google__Datastore__V1__PartitionId, google__datastore__v1__partition_id);
    key->partition_id->namespace_id = ch_data_str(name_space);
    key->path = BASE_NEW_ARRAY(arena, path_element *, ELEMENTS_MAX);
    while (*rest) {
        bool quoted = false;
        const char *kind = take_part(arena, &rest, &quoted),
                   *id = kind && *rest ? take_part(arena, &rest, &quoted) : NULL;
        path_element *element;

        if (!id || !*kind || !*id || key->n_path == ELEMENTS_MAX)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "\"%s\" is not a key; a key is KIND/ID or KIND/NAME, after "
                                    "those of its ancestors: Country/AU/City/5",
                                    text);
        element = CH_MESSAGE(arena, path_element, google__datastore__v1__key__path_element);
        element->kind = ch_data_str(kind);
        if (quoted || strspn(id, "0123456789") != strlen(id)) {
            element->id_type_case = ELEMENT(NAME);
            element->name = ch_data_str(id);
        } else {
            element->id_type_case = ELEMENT(ID);
            element->id = strtoll(id, NULL, 10);
        }
        key->path[key->n_path++] = element;
    }
    *out = key;
    return key->n_path ? BASE_STATUS_OK
                       : base_status_make(BASE_INVALID_ARGUMENT, "a key is needed: City/5");
}

/* A name that could be taken for an id, or that has a "/", is in quotes. */
static const char *name_show(struct base_arena *arena, struct base_bytes name)
{
    const char *plain = base_bytes_cstr(arena, name);

    if (strspn(plain, "0123456789") != name.len && !strchr(plain, '/'))
        return plain;
    return base_arena_printf(arena, "'%s'", plain);
}

const char *cli_key_show(struct base_arena *arena, const cli_key *key)
{
    const char *text = "";

    for (size_t i = 0; i < key->n_path; i++) {
        const path_element *element = key->path[i];
        const char *id = element->id_type_case == ELEMENT(NAME)
                             ? name_show(arena, ch_bytes_of(element->name))
                             : base_arena_printf(arena, "%" PRId64, element->id);

        text = base_arena_printf(arena, "%s%s%.*s/%s", text, i ? "/" : "",
                                 BASE_FMT(ch_bytes_of(element->kind)), id);
    }
    return text;
}

/* ---- from JSON ---- */

static cli_value *value_of(struct base_arena *arena, const json_t *json);

static void set_properties(struct base_arena *arena, const json_t *json, cli_entity *entity)
{
    const char *name;
    json_t *value;

    entity->properties = BASE_NEW_ARRAY(arena, property *, json_object_size(json) + 1);
    json_object_foreach((json_t *)json, name, value)
    {
        property *entry =
            CH_MESSAGE(arena, property, google__datastore__v1__entity__properties_entry);

        entry->key = ch_data_str(base_arena_strdup(arena, name));
        entry->value = value_of(arena, value);
        entity->properties[entity->n_properties++] = entry;
    }
}

static cli_value *value_of(struct base_arena *arena, const json_t *json)
{
    cli_value *value = CH_MESSAGE(arena, cli_value, google__datastore__v1__value);

    switch (json_typeof(json)) {
    case JSON_OBJECT:
        value->value_type_case = VALUE(ENTITY_VALUE);
        value->entity_value = CH_MESSAGE(arena, cli_entity, google__datastore__v1__entity);
        set_properties(arena, json, value->entity_value);
        break;
    case JSON_ARRAY:
        value->value_type_case = VALUE(ARRAY_VALUE);
        value->array_value = CH_MESSAGE(arena, array_value, google__datastore__v1__array_value);
        value->array_value->values = BASE_NEW_ARRAY(arena, cli_value *, json_array_size(json) + 1);
        for (size_t i = 0; i < json_array_size(json); i++)
            value->array_value->values[value->array_value->n_values++] =
                value_of(arena, json_array_get(json, i));
        break;
    case JSON_STRING:
        value->value_type_case = VALUE(STRING_VALUE);
        value->string_value = ch_data_of(
            base_bytes_dup(arena, base_bytes(json_string_value(json), json_string_length(json))));
        break;
    case JSON_INTEGER:
        value->value_type_case = VALUE(INTEGER_VALUE);
        value->integer_value = json_integer_value(json);
        break;
    case JSON_REAL:
        value->value_type_case = VALUE(DOUBLE_VALUE);
        value->double_value = json_real_value(json);
        break;
    case JSON_NULL:
        value->value_type_case = VALUE(NULL_VALUE);
        break;
    default:
        value->value_type_case = VALUE(BOOLEAN_VALUE);
        value->boolean_value = json_is_true(json);
    }
    return value;
}

struct base_status cli_properties_parse(struct base_arena *arena, const char *text,
                                        cli_entity *entity)
{
    json_error_t error;
    json_t *json = json_loads(text, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);

    if (!json_is_object(json)) {
        json_decref(json);
        return base_status_make(BASE_INVALID_ARGUMENT, "properties are a JSON object: %s",
                                json ? "this is none" : error.text);
    }
    set_properties(arena, json, entity);
    json_decref(json);
    return BASE_STATUS_OK;
}

/* ---- to JSON ---- */

static void put_string(struct base_buf *out, struct base_bytes text, bool bare)
{
    json_t *json = json_stringn_nocheck((const char *)text.data, text.len);
    char *quoted = json ? json_dumps(json, JSON_ENCODE_ANY) : NULL;
    size_t len = quoted ? strlen(quoted) : 0;

    if (bare && len >= 2)
        base_buf_put(out, quoted + 1, len - 2);
    else if (len)
        base_buf_put(out, quoted, len);
    free(quoted);
    json_decref(json);
}

static void put_properties(struct base_arena *arena, struct base_buf *out, const cli_entity *entity,
                           bool first)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        base_buf_put_str(out, first ? "" : ", ");
        put_string(out, ch_bytes_of(entity->properties[i]->key), false);
        base_buf_printf(out, ": %s", cli_value_show(arena, entity->properties[i]->value, false));
        first = false;
    }
}

/* The value as the API writes it in JSON, without the name of its type. For
 * {"timestampValue":"…"} this is "…". */
static void put_by_json(struct base_buf *out, const cli_value *value, bool bare)
{
    struct base_buf json = { 0 };
    struct base_status status = ch_proto_to_json(&value->base, false, &json);
    const char *from;

    base_buf_put_u8(&json, 0);
    from = base_failed(status) ? NULL : strchr((const char *)json.data, ':');
    base_status_free(&status);
    if (from) {
        struct base_bytes text = base_bytes(from + 1, strcspn(from + 1, ",}"));

        if (bare && text.len >= 2 && text.data[0] == '"')
            text = base_bytes(text.data + 1, text.len - 2);
        base_buf_put_bytes(out, text);
    }
    base_buf_free(&json);
}

const char *cli_value_show(struct base_arena *arena, const cli_value *value, bool bare)
{
    struct base_buf out = { 0 };
    const char *text;

    switch (value->value_type_case) {
    case VALUE(NULL_VALUE):
        base_buf_put_str(&out, "null");
        break;
    case VALUE(BOOLEAN_VALUE):
        base_buf_put_str(&out, value->boolean_value ? "true" : "false");
        break;
    case VALUE(INTEGER_VALUE):
        base_buf_printf(&out, "%" PRId64, value->integer_value);
        break;
    case VALUE(STRING_VALUE):
        put_string(&out, ch_bytes_of(value->string_value), bare);
        break;
    case VALUE(KEY_VALUE):
        put_string(&out, base_bytes_str(cli_key_show(arena, value->key_value)), bare);
        break;
    case VALUE(GEO_POINT_VALUE):
        base_buf_printf(&out, "[%.6g, %.6g]", value->geo_point_value->latitude,
                        value->geo_point_value->longitude);
        break;
    case VALUE(ENTITY_VALUE):
        base_buf_put_str(&out, "{");
        put_properties(arena, &out, value->entity_value, true);
        base_buf_put_str(&out, "}");
        break;
    case VALUE(ARRAY_VALUE):
        for (size_t i = 0; i < value->array_value->n_values; i++)
            base_buf_printf(&out, "%s%s", i ? ", " : "[",
                            cli_value_show(arena, value->array_value->values[i], false));
        base_buf_put_str(&out, value->array_value->n_values ? "]" : "[]");
        break;
    default: /* doubles, times, blobs */
        put_by_json(&out, value, bare);
    }
    text = base_bytes_cstr(arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return text;
}

const char *cli_entity_show(struct base_arena *arena, const cli_entity *entity)
{
    struct base_buf out = { 0 };
    const char *text;

    base_buf_put_str(&out, "{\"key\": ");
    put_string(&out, base_bytes_str(entity->key ? cli_key_show(arena, entity->key) : ""), false);
    put_properties(arena, &out, entity, false);
    base_buf_put_str(&out, "}");
    text = base_bytes_cstr(arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return text;
}
