/* entity.c: see entity.h. */
#include "entity.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

/* ---- keys ---- */

static bool is_id(const char *text)
{
    char again[24];

    snprintf(again, sizeof(again), "%lld", strtoll(text, NULL, 10));
    return strcmp(again, text) == 0;
}

/* The part of the path up to the next "/", without its quotes. NULL: it is malformed or empty. */
static const char *take_part(struct base_arena *arena, const char **text)
{
    const char *at = *text;
    char *part = base_arena_calloc(arena, strlen(at) + 1, 1), *end = part;
    bool quoted = *at == '\'';

    for (at += quoted; *at && (quoted ? *at != '\'' || at[1] == '\'' : *at != '/'); at++) {
        at += quoted && *at == '\'';
        *end++ = *at;
    }
    if (!*part || (quoted && (*at++ != '\'' || (*at && *at != '/'))))
        return NULL;
    *text = at + (*at == '/');
    return part;
}

struct base_status cli_key_parse(struct base_arena *arena, const char *text, const char *name_space,
                                 qry_key **out)
{
    qry_key *key = DS_NEW(arena, Key, key);
    const char *rest = text;

    key->partition_id = DS_NEW(arena, PartitionId, partition_id);
    key->partition_id->namespace_id = ch_data_str(name_space);
    key->path = BASE_NEW_ARRAY(arena, qry_path_element *, QRY_PATH_ELEMENTS_MAX);
    while (*rest) {
        const char *kind = take_part(arena, &rest);
        bool quoted = *rest == '\'';
        const char *id = kind ? take_part(arena, &rest) : NULL;
        qry_path_element *element;

        if (!id || key->n_path == QRY_PATH_ELEMENTS_MAX)
            return BAD("\"%s\" is not a key; a key is KIND/ID or KIND/NAME, after "
                       "those of its ancestors: Country/AU/City/5",
                       text);
        element = DS_NEW(arena, Key__PathElement, key__path_element);
        element->kind = ch_data_str(kind);
        if (quoted || !is_id(id)) {
            element->id_type_case = ELEMENT(NAME);
            element->name = ch_data_str(id);
        } else {
            element->id_type_case = ELEMENT(ID);
            element->id = strtoll(id, NULL, 10);
        }
        key->path[key->n_path++] = element;
    }
    *out = key;
    return key->n_path ? BASE_STATUS_OK : BAD("a key is needed: City/5");
}

/* A name that could be taken for an id, or for several parts, is in quotes. */
static const char *name_show(struct base_arena *arena, ProtobufCBinaryData name)
{
    const char *plain = base_bytes_cstr(arena, ch_bytes_of(name));

    if (!is_id(plain) && !strchr(plain, '/') && *plain != '\'')
        return plain;
    char *quoted = base_arena_calloc(arena, name.len + 2, 2), *end = quoted;
    for (*end++ = '\''; *plain; *end++ = *plain++)
        if (*plain == '\'')
            *end++ = '\'';
    *end = '\'';
    return quoted;
}

const char *cli_key_show(struct base_arena *arena, const qry_key *key)
{
    const char *text = "";

    for (size_t i = 0; i < key->n_path; i++) {
        const qry_path_element *element = key->path[i];
        const char *id = element->id_type_case == ELEMENT(NAME)
                             ? name_show(arena, element->name)
                             : base_arena_printf(arena, "%" PRId64, element->id);

        text = base_arena_printf(arena, "%s%s%s/%s", text, i ? "/" : "",
                                 name_show(arena, element->kind), id);
    }
    return text;
}

/* ---- making ---- */

qry_entity *cli_entity_new(struct base_arena *arena, size_t properties)
{
    qry_entity *entity = DS_NEW(arena, Entity, entity);

    entity->properties = BASE_NEW_ARRAY(arena, qry_property *, properties);
    return entity;
}

void cli_entity_add(struct base_arena *arena, qry_entity *entity, struct base_bytes name,
                    qry_value *value)
{
    qry_property *entry = DS_NEW(arena, Entity__PropertiesEntry, entity__properties_entry);

    entry->key = ch_data_of(name);
    entry->value = value;
    entity->properties[entity->n_properties++] = entry;
}

qry_mutation *cli_upsert(struct base_arena *arena, qry_entity *entity)
{
    qry_mutation *mutation = DS_NEW(arena, Mutation, mutation);

    mutation->operation_case = MUTATION(UPSERT);
    mutation->upsert = entity;
    return mutation;
}

qry_value *cli_value_of_text(struct base_arena *arena, struct base_bytes text)
{
    qry_value *value = DS_NEW(arena, Value, value);

    value->value_type_case = VALUE(STRING_VALUE);
    value->string_value = ch_data_of(text);
    value->exclude_from_indexes = text.len > QRY_INDEXED_MAX;
    return value;
}

static qry_value *value_of(struct base_arena *arena, json_t *json)
{
    qry_value *value = DS_NEW(arena, Value, value);
    const char *name;
    json_t *inner;

    switch (json_typeof(json)) {
    case JSON_OBJECT:
        value->value_type_case = VALUE(ENTITY_VALUE);
        value->entity_value = cli_entity_new(arena, json_object_size(json));
        json_object_foreach(json, name, inner)
        {
            cli_entity_add(arena, value->entity_value, base_bytes_dup(arena, base_bytes_str(name)),
                           value_of(arena, inner));
        }
        break;
    case JSON_ARRAY:
        value->value_type_case = VALUE(ARRAY_VALUE);
        value->array_value = DS_NEW(arena, ArrayValue, array_value);
        value->array_value->values = BASE_NEW_ARRAY(arena, qry_value *, json_array_size(json) + 1);
        for (size_t i = 0; i < json_array_size(json); i++)
            value->array_value->values[value->array_value->n_values++] =
                value_of(arena, json_array_get(json, i));
        break;
    case JSON_STRING:
        return cli_value_of_text(
            arena,
            base_bytes_dup(arena, base_bytes(json_string_value(json), json_string_length(json))));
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

struct base_status cli_value_parse(struct base_arena *arena, struct base_bytes text,
                                   qry_value **value)
{
    json_error_t error;
    json_t *json = json_loadb((const char *)text.data, text.len,
                              JSON_DECODE_ANY | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);

    if (!json)
        return BAD("JSON: %s", error.text);
    *value = value_of(arena, json);
    json_decref(json);
    return BASE_STATUS_OK;
}

/* ---- showing ---- */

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

static void put_entity(struct base_arena *arena, struct base_buf *out, const qry_entity *entity)
{
    base_buf_put_str(out, "{");
    if (entity->key) {
        base_buf_put_str(out, cli_entity_get(entity, BASE_BYTES_LIT("key")) ? "\"__key__\": "
                                                                            : "\"key\": ");
        put_string(out, base_bytes_str(cli_key_show(arena, entity->key)), false);
    }
    for (size_t i = 0; i < entity->n_properties; i++) {
        base_buf_put_str(out, i > 0 || entity->key ? ", " : "");
        put_string(out, ch_bytes_of(entity->properties[i]->key), false);
        base_buf_printf(out, ": %s", cli_value_show(arena, entity->properties[i]->value, false));
    }
    base_buf_put_str(out, "}");
}

/* The value as the API writes it in JSON, without the name of its type. For
 * {"timestampValue":"…"} this is "…". */
static void put_by_json(struct base_buf *out, const qry_value *value, bool bare)
{
    struct base_buf json = { 0 };
    qry_value plain = *value;
    const char *from;

    plain.meaning = 0; /* it would stand before a blob's bytes */
    struct base_status status = ch_proto_to_json(&plain.base, false, &json);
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

/* With as many digits as it takes to get the same number back. */
static void put_degrees(struct base_buf *out, const char *before, double degrees)
{
    qry_value number = GOOGLE__DATASTORE__V1__VALUE__INIT;

    number.value_type_case = VALUE(DOUBLE_VALUE);
    number.double_value = degrees;
    base_buf_put_str(out, before);
    put_by_json(out, &number, true);
}

const char *cli_value_show(struct base_arena *arena, const qry_value *value, bool bare)
{
    struct base_buf out = { 0 };
    const char *text;

    switch (value->value_type_case) {
    case VALUE(INTEGER_VALUE): /* the API has quotes around it */
        base_buf_printf(&out, "%" PRId64, value->integer_value);
        break;
    case VALUE(STRING_VALUE):
        put_string(&out, ch_bytes_of(value->string_value), bare);
        break;
    case VALUE(KEY_VALUE):
        put_string(&out, base_bytes_str(cli_key_show(arena, value->key_value)), bare);
        break;
    case VALUE(GEO_POINT_VALUE):
        put_degrees(&out, "[", value->geo_point_value->latitude);
        put_degrees(&out, ", ", value->geo_point_value->longitude);
        base_buf_put_str(&out, "]");
        break;
    case VALUE(ENTITY_VALUE):
        put_entity(arena, &out, value->entity_value);
        break;
    case VALUE(ARRAY_VALUE):
        for (size_t i = 0; i < value->array_value->n_values; i++)
            base_buf_printf(&out, "%s%s", i ? ", " : "[",
                            cli_value_show(arena, value->array_value->values[i], false));
        base_buf_put_str(&out, value->array_value->n_values ? "]" : "[]");
        break;
    default:
        put_by_json(&out, value, bare);
    }
    text = base_bytes_cstr(arena, base_buf_bytes(&out));
    base_buf_free(&out);
    if (value->value_type_case == VALUE(DOUBLE_VALUE) && !text[strspn(text, "-0123456789")])
        return base_arena_printf(arena, "%s.0", text); /* or it would come back as an integer */
    return text;
}

const char *cli_entity_show(struct base_arena *arena, const qry_entity *entity)
{
    qry_value whole = { .value_type_case = VALUE(ENTITY_VALUE),
                        .entity_value = (qry_entity *)entity };

    return cli_value_show(arena, &whole, false);
}

const qry_value *cli_entity_get(const qry_entity *entity, struct base_bytes name)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq(ch_bytes_of(entity->properties[i]->key), name))
            return entity->properties[i]->value;
    return NULL;
}

void cli_columns_note(struct cli_columns *columns, struct base_arena *arena,
                      const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        struct base_bytes name = ch_bytes_of(entity->properties[i]->key);
        size_t k = 0;

        while (k < columns->count && !base_bytes_eq(columns->names[k], name))
            k++;
        if (k < columns->count)
            continue;
        if ((k & (k - 1)) == 0) { /* it grows to the next power of two */
            struct base_bytes *more = BASE_NEW_ARRAY(arena, struct base_bytes, k ? k * 2 : 1);

            columns->names = k > 0 ? memcpy(more, columns->names, k * sizeof(*more)) : more;
        }
        columns->names[columns->count++] = base_bytes_dup(arena, name);
    }
}
