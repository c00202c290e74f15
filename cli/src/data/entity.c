/* entity.c: see entity.h. */
#include "entity.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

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

/* Each comma and opening bracket stands for at least two bytes of an entity, even if the JSON is
 * stored as text. */
struct base_status cli_json_size_check(struct base_bytes json)
{
    size_t values = 0;
    struct cli_json_scan scan = { 0 };

    for (size_t i = 0; json.len > QRY_ENTITY_MAX / 2 && i < json.len; i++) {
        uint8_t c = json.data[i];

        cli_json_scan_step(&scan, c);
        values += !scan.in_string && (c == ',' || c == '[' || c == '{');
    }
    if (values > QRY_ENTITY_MAX / 2)
        return BAD("the JSON is too large for one entity, which holds at most %d bytes: it has "
                   "%zu values; split it into several objects",
                   QRY_ENTITY_MAX, values);
    return BASE_STATUS_OK;
}

struct base_status cli_value_of_json(struct base_arena *arena, struct base_bytes text,
                                     qry_value **value)
{
    json_error_t error;

    BASE_TRY(cli_json_size_check(text));
    json_t *json = json_loadb((const char *)text.data, text.len,
                              JSON_DECODE_ANY | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);

    if (!json && error.line > 1)
        return BAD("JSON: %s, in its line %d", error.text, error.line);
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

static const char *differs(struct base_arena *arena, const char *so_far, const char *what,
                           ProtobufCBinaryData id, ProtobufCBinaryData at_home)
{
    if (base_bytes_eq(ch_bytes_of(id), ch_bytes_of(at_home)))
        return so_far;
    return base_arena_printf(arena, "%s%s%s %s", so_far, *so_far ? ", " : " (in ", what,
                             id.len ? base_bytes_cstr(arena, ch_bytes_of(id)) : "(default)");
}

static struct base_bytes key_show(struct base_arena *arena, const qry_key *key, const qry_key *home)
{
    const qry_partition *its = key->partition_id, *own = home ? home->partition_id : NULL;
    const char *where = "";

    if (its && own) {
        where = differs(arena, where, "project", its->project_id, own->project_id);
        where = differs(arena, where, "database", its->database_id, own->database_id);
        where = differs(arena, where, "namespace", its->namespace_id, own->namespace_id);
    }
    return base_bytes_str(
        base_arena_printf(arena, "%s%s%s", qry_key_to_text(arena, key), where, *where ? ")" : ""));
}

const char *cli_key_member(const qry_entity *entity)
{
    return cli_entity_get(entity, BASE_BYTES_LIT("key")) ? "__key__" : "key";
}

static void put_entity(struct base_arena *arena, struct base_buf *out, const qry_entity *entity,
                       const qry_key *home)
{
    base_buf_put_str(out, "{");
    if (entity->key) {
        base_buf_printf(out, "\"%s\": ", cli_key_member(entity));
        put_string(out, key_show(arena, entity->key, home), false);
    }
    for (size_t i = 0; i < entity->n_properties; i++) {
        base_buf_put_str(out, i > 0 || entity->key ? ", " : "");
        put_string(out, ch_bytes_of(entity->properties[i]->key), false);
        base_buf_printf(out, ": %s",
                        cli_value_show(arena, entity->properties[i]->value, home, false));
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

const char *cli_value_show(struct base_arena *arena, const qry_value *value, const qry_key *home,
                           bool bare)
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
        put_string(&out, key_show(arena, value->key_value, home), bare);
        break;
    case VALUE(GEO_POINT_VALUE):
        put_degrees(&out, "[", value->geo_point_value->latitude);
        put_degrees(&out, ", ", value->geo_point_value->longitude);
        base_buf_put_str(&out, "]");
        break;
    case VALUE(ENTITY_VALUE):
        put_entity(arena, &out, value->entity_value, home);
        break;
    case VALUE(ARRAY_VALUE):
        for (size_t i = 0; i < value->array_value->n_values; i++)
            base_buf_printf(&out, "%s%s", i ? ", " : "[",
                            cli_value_show(arena, value->array_value->values[i], home, false));
        base_buf_put_str(&out, value->array_value->n_values ? "]" : "[]");
        break;
    default:
        put_by_json(&out, value, bare);
    }
    text = base_buf_keep_str(arena, &out);
    if (value->value_type_case == VALUE(DOUBLE_VALUE) && !text[strspn(text, "-0123456789")])
        return base_arena_printf(arena, "%s.0", text); /* or it would come back as an integer */
    return text;
}

const char *cli_entity_show(struct base_arena *arena, const qry_entity *entity)
{
    qry_value whole = { .value_type_case = VALUE(ENTITY_VALUE),
                        .entity_value = (qry_entity *)entity };

    return cli_value_show(arena, &whole, entity->key, false);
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
        BASE_GROW(arena, columns->names, k);
        columns->names[columns->count++] = base_bytes_dup(arena, name);
    }
}
