/* entity_proto.c: see entity_proto.h. */
#include "entity_proto.h"

#include <uthash.h>

#include "entity/rows.h"
#include "key_proto.h"

enum { /* EntityProto */
       KEY = QRY_TAG(13, BYTES),
       PROPERTY = QRY_TAG(14, BYTES),
       RAW_PROPERTY = QRY_TAG(15, BYTES), /* of a value that is not indexed */
       ENTITY_GROUP = QRY_TAG(16, BYTES)
};
enum { /* Property */
       MEANING = QRY_TAG(1, VARINT),
       MEANING_URI = QRY_TAG(2, BYTES),
       NAME = QRY_TAG(3, BYTES),
       MULTIPLE = QRY_TAG(4, VARINT),
       PROPERTY_VALUE = QRY_TAG(5, BYTES),
       ARRAY_MEANING = QRY_TAG(7331, VARINT) /* Strata's own, which other readers skip */
};
enum { /* PropertyValue */
       INTEGER = QRY_TAG(1, VARINT),
       BOOLEAN = QRY_TAG(2, VARINT),
       TEXT = QRY_TAG(3, BYTES),
       DOUBLE = QRY_TAG(4, FIXED64),
       POINT = QRY_TAG(5, GROUP),
       POINT_X = QRY_TAG(6, FIXED64),
       POINT_Y = QRY_TAG(7, FIXED64),
       USER = QRY_TAG(8, GROUP),
       REFERENCE = QRY_TAG(12, GROUP)
};
enum { /* meanings that say which type a value has */
       IS_TIMESTAMP = 7,
       IS_POINT = 9,
       IS_BLOB = 14,
       IS_SHORT_BLOB = 16,
       IS_ENTITY = 19,
       IS_EMPTY_ARRAY = 24
};
enum { /* meanings that google.datastore.v1 has for what the format has fields for */
       AS_USER = 20,
       AS_COMPRESSED = 22,
       AS_PLAIN_POINT = 23,
       AS_VECTOR = 31 /* of an array; in a file, of each element */
};
static const char compressed[] = "ZLIB"; /* a meaning_uri */

/* The fields of a user, and the names of the properties that stand for them. */
static const struct user_field {
    uint32_t tag;
    const char *name;
} user_fields[] = {
    { QRY_TAG(9, BYTES), "email" },
    { QRY_TAG(10, BYTES), "auth_domain" },
    { QRY_TAG(18, VARINT), "internal_id" },
    { QRY_TAG(19, BYTES), "user_id" },
    { QRY_TAG(21, BYTES), "federated_identity" },
    { QRY_TAG(22, BYTES), "federated_provider" },
};
enum { USER_FIELDS = sizeof(user_fields) / sizeof(user_fields[0]) };

static bool tells_type(int32_t meaning)
{
    return meaning == IS_TIMESTAMP || meaning == IS_POINT || meaning == IS_BLOB ||
           meaning == IS_SHORT_BLOB || meaning == IS_ENTITY || meaning == IS_EMPTY_ARRAY;
}

/* ---- writing ---- */

static uint64_t microseconds_of(const qry_time *time)
{
    return (uint64_t)time->seconds * 1000000 + (uint64_t)(time->nanos / 1000);
}

static const qry_value *property_of(const qry_entity *entity, const char *name)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), name))
            return entity->properties[i]->value;
    return NULL;
}

static void put_user(struct base_buf *out, const qry_entity *user)
{
    qry_wire_open_group(out, USER);
    for (size_t i = 0; i < USER_FIELDS; i++) {
        const qry_value *value = property_of(user, user_fields[i].name);
        bool number = (user_fields[i].tag & 7) == QRY_WIRE_VARINT;
        if (number) /* a required field */
            qry_wire_put_number(out, user_fields[i].tag,
                                value && value->value_type_case == VALUE(INTEGER_VALUE)
                                    ? (uint64_t)value->integer_value
                                    : 0);
        else if (value && value->value_type_case == VALUE(STRING_VALUE))
            qry_wire_put_bytes(out, user_fields[i].tag, ch_bytes_of(value->string_value));
    }
    qry_wire_close_group(out, USER);
}

static void put_value(struct base_buf *out, const qry_value *value)
{
    size_t start;
    switch (value->value_type_case) {
    case VALUE(BOOLEAN_VALUE):
        qry_wire_put_number(out, BOOLEAN, value->boolean_value ? 1 : 0);
        break;
    case VALUE(INTEGER_VALUE):
        qry_wire_put_number(out, INTEGER, (uint64_t)value->integer_value);
        break;
    case VALUE(TIMESTAMP_VALUE):
        qry_wire_put_number(out, INTEGER, microseconds_of(value->timestamp_value));
        break;
    case VALUE(DOUBLE_VALUE):
        qry_wire_put_double(out, DOUBLE, value->double_value);
        break;
    case VALUE(STRING_VALUE):
        qry_wire_put_bytes(out, TEXT, ch_bytes_of(value->string_value));
        break;
    case VALUE(BLOB_VALUE):
        qry_wire_put_bytes(out, TEXT, ch_bytes_of(value->blob_value));
        break;
    case VALUE(KEY_VALUE):
        qry_wire_open_group(out, REFERENCE);
        qry_key_proto_put(out, value->key_value, QRY_KEY_AS_VALUE);
        qry_wire_close_group(out, REFERENCE);
        break;
    case VALUE(GEO_POINT_VALUE):
        qry_wire_open_group(out, POINT);
        qry_wire_put_double(out, POINT_X, value->geo_point_value->latitude);
        qry_wire_put_double(out, POINT_Y, value->geo_point_value->longitude);
        qry_wire_close_group(out, POINT);
        break;
    case VALUE(ENTITY_VALUE):
        if (value->meaning == AS_USER) {
            put_user(out, value->entity_value);
            break;
        }
        start = qry_wire_open(out, TEXT);
        qry_entity_proto_put(out, value->entity_value);
        qry_wire_close(out, start);
        break;
    default: /* null has no field */
        break;
    }
}

int32_t qry_entity_proto_meaning(const qry_value *value)
{
    int32_t own = tells_type(value->meaning) ? 0 : value->meaning;
    switch (value->value_type_case) {
    case VALUE(TIMESTAMP_VALUE):
        return IS_TIMESTAMP;
    case VALUE(BLOB_VALUE):
        return value->exclude_from_indexes && value->meaning != IS_SHORT_BLOB ? IS_BLOB
                                                                              : IS_SHORT_BLOB;
    case VALUE(GEO_POINT_VALUE):
        return own == AS_PLAIN_POINT ? 0 : IS_POINT;
    case VALUE(ENTITY_VALUE):
        return own == AS_USER ? 0 : IS_ENTITY;
    default:
        return own;
    }
}

/* `meaning`: what to write if the value has none. `array_meaning` may be NULL. */
static void put_property(struct base_buf *out, struct base_bytes name, const qry_value *value,
                         bool in_array, int32_t meaning, const int32_t *array_meaning)
{
    size_t start = qry_wire_open(out, value->exclude_from_indexes ? RAW_PROPERTY : PROPERTY);
    int32_t own = qry_entity_proto_meaning(value);
    if (own || meaning)
        qry_wire_put_number(out, MEANING, (uint64_t)(int64_t)(own ? own : meaning));
    if (value->value_type_case == VALUE(BLOB_VALUE) && value->meaning == AS_COMPRESSED)
        qry_wire_put_bytes(out, MEANING_URI, base_bytes_str(compressed));
    qry_wire_put_bytes(out, NAME, name);
    qry_wire_put_number(out, MULTIPLE, in_array ? 1 : 0);
    size_t inner = qry_wire_open(out, PROPERTY_VALUE);
    put_value(out, value);
    qry_wire_close(out, inner);
    if (array_meaning)
        qry_wire_put_number(out, ARRAY_MEANING, (uint64_t)(int64_t)*array_meaning);
    qry_wire_close(out, start);
}

static bool elements_mean(const qry_array *array, int32_t meaning)
{
    for (size_t i = 0; i < array->n_values; i++)
        if (qry_entity_proto_meaning(array->values[i]) != meaning)
            return false;
    return array->n_values > 0;
}

/* ARRAY_MEANING is written only where find_vector would not give the array's meaning back. */
static void put_array(struct base_buf *out, struct base_bytes name, const qry_value *value)
{
    static const qry_value nothing = GOOGLE__DATASTORE__V1__VALUE__INIT;
    const qry_array *array = value->array_value;
    bool vector = value->meaning == AS_VECTOR && elements_mean(array, 0);
    bool needed = !vector && (value->meaning || elements_mean(array, AS_VECTOR));
    const int32_t *meaning = needed ? &value->meaning : NULL;
    if (array->n_values == 0)
        put_property(out, name, &nothing, false, IS_EMPTY_ARRAY, meaning);
    for (size_t i = 0; i < array->n_values; i++) {
        qry_value element = *array->values[i];
        element.exclude_from_indexes |= value->exclude_from_indexes;
        put_property(out, name, &element, true, vector ? AS_VECTOR : 0, i == 0 ? meaning : NULL);
    }
}

void qry_entity_proto_put(struct base_buf *out, const qry_entity *entity)
{
    if (entity->key) {
        size_t start = qry_wire_open(out, KEY);
        qry_key_proto_put(out, entity->key, QRY_KEY_OF_ENTITY);
        qry_wire_close(out, start);
    }
    for (size_t i = 0; i < entity->n_properties; i++) {
        struct base_bytes name = ch_bytes_of(entity->properties[i]->key);
        const qry_value *value = entity->properties[i]->value;
        if (value->value_type_case == VALUE(ARRAY_VALUE))
            put_array(out, name, value);
        else
            put_property(out, name, value, false, 0, NULL);
    }
    if (entity->key) {
        size_t start = qry_wire_open(out, ENTITY_GROUP);
        qry_key_proto_put_root(out, entity->key);
        qry_wire_close(out, start);
    }
}

/* ---- reading ---- */

struct reading {
    struct base_arena *arena;
    int nesting;
    const char *why; /* the first that was wrong */
};

struct property { /* as in the file */
    int32_t meaning, array_meaning;
    bool is_compressed, multiple, indexed, has_array_meaning;
    struct base_bytes name, value;
};

static bool take_entity(struct reading *r, struct base_bytes in, qry_entity **entity);

static bool fails(struct reading *r, const char *why)
{
    if (!r->why)
        r->why = why;
    return false;
}

static void set_time(struct reading *r, int64_t us, qry_value *value)
{
    qry_time *time = CH_MESSAGE(r->arena, qry_time, google__protobuf__timestamp);
    int64_t rest = us % 1000000;
    time->seconds = us / 1000000 - (rest < 0);
    time->nanos = (int32_t)(rest < 0 ? rest + 1000000 : rest) * 1000;
    value->value_type_case = VALUE(TIMESTAMP_VALUE);
    value->timestamp_value = time;
}

static bool take_point(struct reading *r, struct base_bytes in, qry_value *value)
{
    struct qry_wire_field field;
    value->value_type_case = VALUE(GEO_POINT_VALUE);
    value->geo_point_value = CH_MESSAGE(r->arena, Google__Type__LatLng, google__type__lat_lng);
    while (qry_wire_take(&in, &field)) {
        if (field.tag == POINT_X)
            value->geo_point_value->latitude = qry_wire_double(field.value);
        else if (field.tag == POINT_Y)
            value->geo_point_value->longitude = qry_wire_double(field.value);
    }
    return in.len == 0 || fails(r, "a point is damaged");
}

/* An old kind of value: a person who was signed in. */
static bool take_user(struct reading *r, struct base_bytes in, qry_value *value)
{
    struct qry_wire_field field, found[USER_FIELDS] = { 0 };
    qry_entity *user = DS_NEW(r->arena, Entity, entity);
    while (qry_wire_take(&in, &field))
        for (size_t i = 0; i < USER_FIELDS; i++)
            if (field.tag == user_fields[i].tag)
                found[i] = field;
    if (in.len > 0)
        return fails(r, "a user is damaged");
    for (size_t i = 0; i < USER_FIELDS; i++) {
        bool number = (user_fields[i].tag & 7) == QRY_WIRE_VARINT;
        if (found[i].tag == 0 || (number && found[i].value == 0))
            continue;
        if (!number && !base_is_utf8(found[i].bytes))
            return fails(r, "a user has text that is not UTF-8");
        qry_value *part = qry_property_add(r->arena, user, base_bytes_str(user_fields[i].name),
                                           number ? VALUE(INTEGER_VALUE) : VALUE(STRING_VALUE));
        if (number)
            part->integer_value = (int64_t)found[i].value;
        else
            part->string_value = ch_data_of(found[i].bytes);
    }
    value->value_type_case = VALUE(ENTITY_VALUE);
    value->entity_value = user;
    value->meaning = AS_USER;
    return true;
}

/* Text, bytes, or an entity. */
static bool take_text(struct reading *r, const struct property *in, struct base_bytes text,
                      qry_value *value)
{
    bool blob = in->is_compressed || in->meaning == IS_BLOB || in->meaning == IS_SHORT_BLOB;
    if (!blob && in->meaning == IS_ENTITY) {
        value->value_type_case = VALUE(ENTITY_VALUE);
        return take_entity(r, text, &value->entity_value);
    }
    if (in->is_compressed)
        value->meaning = AS_COMPRESSED;
    else if (in->meaning == IS_SHORT_BLOB && !in->indexed)
        value->meaning = IS_SHORT_BLOB;
    if (blob || !base_is_utf8(text)) {
        value->value_type_case = VALUE(BLOB_VALUE);
        value->blob_value = ch_data_of(text);
    } else {
        value->value_type_case = VALUE(STRING_VALUE);
        value->string_value = ch_data_of(text);
    }
    return true;
}

static bool take_field(struct reading *r, const struct property *in,
                       const struct qry_wire_field *field, qry_value *value)
{
    switch (field->tag) {
    case INTEGER:
        if (in->meaning == IS_TIMESTAMP) {
            set_time(r, (int64_t)field->value, value);
            return true;
        }
        value->value_type_case = VALUE(INTEGER_VALUE);
        value->integer_value = (int64_t)field->value;
        return true;
    case BOOLEAN:
        value->value_type_case = VALUE(BOOLEAN_VALUE);
        value->boolean_value = field->value != 0;
        return true;
    case DOUBLE:
        value->value_type_case = VALUE(DOUBLE_VALUE);
        value->double_value = qry_wire_double(field->value);
        return true;
    case TEXT:
        return take_text(r, in, field->bytes, value);
    case POINT:
        value->meaning = in->meaning == IS_POINT ? 0 : AS_PLAIN_POINT;
        return take_point(r, field->bytes, value);
    case USER:
        return take_user(r, field->bytes, value);
    case REFERENCE:
        value->value_type_case = VALUE(KEY_VALUE);
        if (!qry_key_proto_take(field->bytes, QRY_KEY_AS_VALUE, r->arena, &value->key_value) ||
            !value->key_value)
            return fails(r, "a key as a value is damaged");
        return true;
    default:
        return true;
    }
}

static bool take_value(struct reading *r, const struct property *in, qry_value *value)
{
    struct base_bytes rest = in->value;
    struct qry_wire_field field;
    google__datastore__v1__value__init(value);
    value->value_type_case = VALUE(NULL_VALUE);
    value->meaning = tells_type(in->meaning) ? 0 : in->meaning;
    value->exclude_from_indexes = !in->indexed;
    while (qry_wire_take(&rest, &field))
        if (!take_field(r, in, &field, value))
            return false;
    return rest.len == 0 || fails(r, "a value is damaged");
}

static qry_value *add_element(struct reading *r, qry_array *array)
{
    BASE_GROW(r->arena, array->values, array->n_values);
    return array->values[array->n_values++] = DS_NEW(r->arena, Value, value);
}

static bool take_property(struct reading *r, struct base_bytes in, struct property *out)
{
    struct qry_wire_field field;
    while (qry_wire_take(&in, &field)) {
        if (field.tag == MEANING)
            out->meaning = (int32_t)field.value;
        else if (field.tag == MEANING_URI)
            out->is_compressed = base_bytes_eq_str(field.bytes, compressed);
        else if (field.tag == NAME)
            out->name = field.bytes;
        else if (field.tag == MULTIPLE)
            out->multiple = field.value != 0;
        else if (field.tag == PROPERTY_VALUE)
            out->value = field.bytes;
        else if (field.tag == ARRAY_MEANING)
            out->array_meaning = (int32_t)field.value;
        out->has_array_meaning |= field.tag == ARRAY_MEANING;
    }
    if (in.len > 0)
        return fails(r, "a property is damaged");
    if (out->name.len == 0 || !base_is_utf8(out->name))
        return fails(r, "a property has no name, or one that is not UTF-8");
    return true;
}

struct slot { /* a property that was met */
    qry_value *value;
    bool has_array_meaning;
    UT_hash_handle hh;
};

static bool place_property(struct reading *r, qry_entity *entity, struct slot **slots,
                           const struct property *in)
{
    struct slot *slot;
    HASH_FIND(hh, *slots, in->name.data, in->name.len, slot);
    if (!slot) {
        slot = BASE_NEW(r->arena, struct slot);
        slot->value = qry_property_add(r->arena, entity, in->name, VALUE(_NOT_SET));
        HASH_ADD_KEYPTR(hh, *slots, in->name.data, in->name.len, slot);
    }
    qry_value *value = slot->value;
    if (!in->multiple && in->meaning != IS_EMPTY_ARRAY)
        return take_value(r, in, value);
    if (value->value_type_case != VALUE(ARRAY_VALUE)) {
        google__datastore__v1__value__init(value);
        value->value_type_case = VALUE(ARRAY_VALUE);
        value->array_value = DS_NEW(r->arena, ArrayValue, array_value);
    }
    if (in->has_array_meaning)
        value->meaning = in->array_meaning;
    slot->has_array_meaning |= in->has_array_meaning;
    return in->meaning == IS_EMPTY_ARRAY || take_value(r, in, add_element(r, value->array_value));
}

/* If every element is marked as a vector's, it is the array that has the meaning. If all are
 * numbers that are not indexed, the array has that flag too, as in Google's form. */
static void find_vector(qry_value *value)
{
    qry_array *array = value->value_type_case == VALUE(ARRAY_VALUE) ? value->array_value : NULL;
    if (!array || array->n_values == 0)
        return;
    bool excluded = true;
    for (size_t i = 0; i < array->n_values; i++) {
        const qry_value *element = array->values[i];
        if (element->meaning != AS_VECTOR)
            return;
        excluded = excluded && element->exclude_from_indexes &&
                   (element->value_type_case == VALUE(DOUBLE_VALUE) ||
                    element->value_type_case == VALUE(INTEGER_VALUE));
    }
    value->meaning = AS_VECTOR;
    value->exclude_from_indexes = excluded;
    for (size_t i = 0; i < array->n_values; i++) {
        array->values[i]->meaning = 0;
        array->values[i]->exclude_from_indexes &= !excluded;
    }
}

static bool take_properties(struct reading *r, struct base_bytes in, qry_entity *entity)
{
    struct slot *slots = NULL;
    struct qry_wire_field field;
    bool good = true;
    while (good && qry_wire_take(&in, &field)) {
        struct property property = { .indexed = field.tag == PROPERTY };
        if (field.tag == PROPERTY || field.tag == RAW_PROPERTY)
            good = take_property(r, field.bytes, &property) &&
                   place_property(r, entity, &slots, &property);
    }
    for (const struct slot *slot = slots; slot && good; slot = slot->hh.next)
        if (!slot->has_array_meaning)
            find_vector(slot->value);
    HASH_CLEAR(hh, slots);
    return good;
}

static bool take_entity(struct reading *r, struct base_bytes in, qry_entity **entity)
{
    qry_entity *out = *entity = DS_NEW(r->arena, Entity, entity);
    struct base_bytes rest = in;
    struct qry_wire_field field;
    if (r->nesting > QRY_NESTING_MAX)
        return fails(r, "entities are nested too deep");
    while (qry_wire_take(&rest, &field))
        if (field.tag == KEY &&
            !qry_key_proto_take(field.bytes, QRY_KEY_OF_ENTITY, r->arena, &out->key))
            return fails(r, "the key is damaged");
    if (rest.len > 0)
        return fails(r, "its fields are damaged");
    r->nesting++;
    bool good = take_properties(r, in, out);
    r->nesting--;
    return good;
}

struct base_status qry_entity_proto_take(struct base_bytes bytes, struct base_arena *arena,
                                         qry_entity **entity)
{
    struct reading r = { .arena = arena };
    if (take_entity(&r, bytes, entity))
        return BASE_STATUS_OK;
    return BAD("not an entity as exports have them: %s", r.why);
}

/* ---- moving ---- */

struct move {
    struct base_bytes project, database; /* from */
    const struct qry_scope *to;
};

static void move_entity(const struct move *move, qry_entity *entity);

static void move_key(const struct move *move, qry_key *key)
{
    qry_partition *partition = key ? key->partition_id : NULL;
    if (!partition || !base_bytes_eq(ch_bytes_of(partition->project_id), move->project) ||
        !base_bytes_eq(ch_bytes_of(partition->database_id), move->database))
        return;
    partition->project_id = ch_data_of(move->to->project);
    partition->database_id = ch_data_of(move->to->database);
}

static void move_value(const struct move *move, qry_value *value)
{
    if (value->value_type_case == VALUE(KEY_VALUE))
        move_key(move, value->key_value);
    else if (value->value_type_case == VALUE(ENTITY_VALUE))
        move_entity(move, value->entity_value);
    else if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            move_value(move, value->array_value->values[i]);
}

static void move_entity(const struct move *move, qry_entity *entity)
{
    move_key(move, entity->key);
    for (size_t i = 0; i < entity->n_properties; i++)
        move_value(move, entity->properties[i]->value);
}

void qry_entity_move(qry_entity *entity, const struct qry_scope *scope)
{
    const qry_partition *from = entity->key ? entity->key->partition_id : NULL;
    struct move move = { .to = scope };
    if (!from)
        return;
    move.project = ch_bytes_of(from->project_id);
    move.database = ch_bytes_of(from->database_id);
    move_entity(&move, entity);
}
