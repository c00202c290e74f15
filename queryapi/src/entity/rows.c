/* rows.c: see rows.h. */
#include "rows.h"

#include "queryapi/check.h"
#include "user.h"

enum { ID = 1, NAME = 2 };
enum { TAG_NULL = 1, TAG_INTEGER, TAG_BOOLEAN, TAG_STRING, TAG_DOUBLE, TAG_POINT, TAG_KEY };
enum { USER_MARK = 0xff };    /* after TAG_POINT */
enum { FOREIGN_MARK = 0xff }; /* after TAG_KEY */

/* ---- paths ---- */

static void put_element(struct base_buf *out, const qry_path_element *element)
{
    base_buf_put_ordered(out, ch_bytes_of(element->kind));
    if (element->id_type_case == ELEMENT(ID)) {
        base_buf_put_u8(out, ID);
        base_buf_put_ordered_i64(out, element->id);
        return;
    }
    BASE_ASSERT(element->id_type_case == ELEMENT(NAME));
    base_buf_put_u8(out, NAME);
    base_buf_put_ordered(out, ch_bytes_of(element->name));
}

void qry_put_path(struct base_buf *out, const qry_key *key)
{
    for (size_t i = 0; i < key->n_path; i++)
        put_element(out, key->path[i]);
}

void qry_put_path_end(struct base_buf *out)
{
    base_buf_put_u8(out, 0);
    base_buf_put_u8(out, 0);
}

static bool take_string(struct base_bytes *in, struct base_arena *arena, ProtobufCBinaryData *out)
{
    struct base_buf plain = { 0 };
    bool good = base_take_ordered(in, &plain);
    *out = ch_data_of(base_buf_keep(arena, &plain));
    return good;
}

static bool take_element(struct base_bytes *in, struct base_arena *arena, qry_path_element *element)
{
    struct base_bytes tag;
    if (!take_string(in, arena, &element->kind) || !base_take_bytes(in, 1, &tag))
        return false;
    if (tag.data[0] == ID) {
        element->id_type_case = ELEMENT(ID);
        return base_take_ordered_i64(in, &element->id);
    }
    element->id_type_case = ELEMENT(NAME);
    return tag.data[0] == NAME && take_string(in, arena, &element->name);
}

bool qry_take_path(struct base_bytes in, const qry_partition *partition, struct base_arena *arena,
                   qry_key **key)
{
    qry_key *taken = DS_NEW(arena, Key, key);
    taken->partition_id = (qry_partition *)partition;
    while (in.len > 0)
        if (taken->n_path == QRY_PATH_ELEMENTS_MAX ||
            !take_element(&in, arena, qry_element_add(arena, taken)))
            return false;
    *key = taken;
    return taken->n_path > 0;
}

struct base_bytes qry_name_space_of(const qry_key *key)
{
    return key->partition_id ? ch_bytes_of(key->partition_id->namespace_id) : BASE_BYTES_EMPTY;
}

void qry_put_group(struct base_buf *out, const qry_key *key)
{
    base_buf_put_ordered(out, qry_name_space_of(key));
    put_element(out, key->path[0]);
}

size_t qry_ordered_len(struct base_bytes in)
{
    for (size_t i = 0; i + 1 < in.len; i++) {
        if (in.data[i] != 0)
            continue;
        if (in.data[i + 1] == 0x01)
            return i + 2;
        if (in.data[i + 1] != 0xff)
            return 0;
        i++;
    }
    return 0;
}

bool qry_begins_with_statistic(struct base_bytes in)
{
    size_t len = base_bytes_starts_with(in, BASE_BYTES_LIT("__Stat_")) ? qry_ordered_len(in) : 0;
    return len > 0 && memcmp(in.data + len - 4, "__", 2) == 0;
}

size_t qry_path_root_len(struct base_bytes path)
{
    size_t kind = qry_ordered_len(path);
    if (kind == 0 || kind >= path.len)
        return 0;
    if (path.data[kind] == ID)
        return kind + 9 <= path.len ? kind + 9 : 0;
    size_t name = qry_ordered_len(base_bytes(path.data + kind + 1, path.len - kind - 1));
    return path.data[kind] == NAME && name > 0 ? kind + 1 + name : 0;
}

bool qry_is_path(struct base_bytes path)
{
    bool good = path.len > 0;
    while (good && path.len > 0) {
        size_t len = qry_path_root_len(path);
        good = len > 0;
        path = base_bytes(path.data + len, path.len - len);
    }
    return good;
}

/* ---- values ---- */

static void put_key_value(struct base_buf *out, const qry_key *key)
{
    base_buf_put_ordered(out, qry_name_space_of(key));
    qry_put_path(out, key);
    qry_put_path_end(out);
}

void qry_put_value(struct base_buf *out, const qry_value *value)
{
    switch (value->value_type_case) {
    case VALUE(NULL_VALUE):
        base_buf_put_u8(out, TAG_NULL);
        break;
    case VALUE(INTEGER_VALUE):
        base_buf_put_u8(out, TAG_INTEGER);
        base_buf_put_ordered_i64(out, value->integer_value);
        break;
    case VALUE(TIMESTAMP_VALUE):
        base_buf_put_u8(out, TAG_INTEGER);
        base_buf_put_ordered_i64(out, qry_time_us(value->timestamp_value));
        break;
    case VALUE(BOOLEAN_VALUE):
        base_buf_put_u8(out, TAG_BOOLEAN);
        base_buf_put_u8(out, value->boolean_value ? 1 : 0);
        break;
    case VALUE(STRING_VALUE):
        base_buf_put_u8(out, TAG_STRING);
        base_buf_put_ordered(out, ch_bytes_of(value->string_value));
        break;
    case VALUE(BLOB_VALUE):
        base_buf_put_u8(out, TAG_STRING);
        base_buf_put_ordered(out, ch_bytes_of(value->blob_value));
        break;
    case VALUE(DOUBLE_VALUE):
        base_buf_put_u8(out, TAG_DOUBLE);
        base_buf_put_ordered_double(out, value->double_value);
        break;
    case VALUE(GEO_POINT_VALUE):
        base_buf_put_u8(out, TAG_POINT);
        base_buf_put_ordered_double(out, value->geo_point_value->latitude);
        base_buf_put_ordered_double(out, value->geo_point_value->longitude);
        break;
    case VALUE(KEY_VALUE):
        base_buf_put_u8(out, TAG_KEY);
        put_key_value(out, value->key_value);
        break;
    default:
        BASE_ASSERT(qry_is_user(value));
        base_buf_put_u8(out, TAG_POINT);
        base_buf_put_u8(out, USER_MARK);
        qry_put_user(out, value);
    }
}

bool qry_key_is_foreign(const qry_key *key, const qry_partition *home)
{
    const qry_partition *its = key->partition_id;
    if (!home || !its || its->project_id.len == 0)
        return false;
    return !base_bytes_eq(ch_bytes_of(its->project_id), ch_bytes_of(home->project_id)) ||
           !base_bytes_eq(ch_bytes_of(its->database_id), ch_bytes_of(home->database_id));
}

void qry_put_foreign_prefix(struct base_buf *out, struct base_bytes project,
                            struct base_bytes database)
{
    base_buf_put_u8(out, TAG_KEY);
    base_buf_put_u8(out, FOREIGN_MARK);
    base_buf_put_ordered(out, project);
    base_buf_put_ordered(out, database);
}

void qry_put_value_in(struct base_buf *out, const qry_value *value, const qry_partition *home)
{
    if (value->value_type_case != VALUE(KEY_VALUE) || !qry_key_is_foreign(value->key_value, home)) {
        qry_put_value(out, value);
        return;
    }
    const qry_partition *its = value->key_value->partition_id;
    qry_put_foreign_prefix(out, ch_bytes_of(its->project_id), ch_bytes_of(its->database_id));
    put_key_value(out, value->key_value);
}

void qry_put_type_end(struct base_buf *out, struct base_bytes plain)
{
    bool point = plain.data[0] == TAG_POINT && plain.data[1] != USER_MARK;
    base_buf_put_u8(out, (uint8_t)(plain.data[0] + !point));
    if (point)
        base_buf_put_u8(out, USER_MARK);
}

void qry_put_flipped(struct base_buf *out, struct base_bytes plain)
{
    uint8_t *at = base_buf_extend(out, plain.len);
    for (size_t i = 0; i < plain.len; i++)
        at[i] = (uint8_t)~plain.data[i];
}

/* ---- taking values apart ---- */

/* Takes one byte off `in`, flipped when descending. */
static bool take_u8(struct base_bytes *in, uint8_t flip, uint8_t *byte)
{
    if (in->len == 0)
        return false;
    *byte = in->data[0] ^ flip;
    in->data++;
    in->len--;
    return true;
}

static bool take_fixed(struct base_bytes *in, size_t len)
{
    if (in->len < len)
        return false;
    *in = base_bytes(in->data + len, in->len - len);
    return true;
}

/* An ordered string: up to and with its end, 00 01. */
static bool take_ordered(struct base_bytes *in, uint8_t flip)
{
    uint8_t byte;
    for (;;) {
        if (!take_u8(in, flip, &byte))
            return false;
        if (byte != 0)
            continue;
        if (!take_u8(in, flip, &byte) || (byte != 0x01 && byte != 0xff))
            return false;
        if (byte == 0x01)
            return true;
    }
}

/* `in` is behind the tag of a key. True: the key has the long form, whose mark is now taken. */
static bool take_foreign_mark(struct base_bytes *in, uint8_t flip)
{
    return in->len > 0 && (in->data[0] ^ flip) == FOREIGN_MARK && take_fixed(in, 1);
}

/* A key value: in the long form the project and the database, then namespace, elements, 00 00. */
static bool take_key_value(struct base_bytes *in, uint8_t flip)
{
    uint8_t tag;
    int names = take_foreign_mark(in, flip) ? 3 : 1;
    for (int i = 0; i < names; i++)
        if (!take_ordered(in, flip))
            return false;
    for (;;) {
        if (in->len >= 2 && (in->data[0] ^ flip) == 0 && (in->data[1] ^ flip) == 0)
            return take_fixed(in, 2);
        if (!take_ordered(in, flip) || !take_u8(in, flip, &tag))
            return false;
        if (tag != ID && tag != NAME)
            return false;
        if (!(tag == ID ? take_fixed(in, 8) : take_ordered(in, flip)))
            return false;
    }
}

static bool take_point_or_user(struct base_bytes *in, uint8_t flip)
{
    uint8_t byte;
    if (!take_u8(in, flip, &byte))
        return false;
    if (byte != USER_MARK)
        return take_fixed(in, 15);
    for (int i = 0; i < QRY_USER_FIELDS; i++)
        if (!take_u8(in, flip, &byte) || byte > 1 || (byte && !take_ordered(in, flip)))
            return false;
    return true;
}

bool qry_skip_value(struct base_bytes *in, bool descending)
{
    uint8_t flip = descending ? 0xff : 0, tag;
    switch (take_u8(in, flip, &tag) ? tag : 0) {
    case TAG_NULL:
        return true;
    case TAG_INTEGER:
    case TAG_DOUBLE:
        return take_fixed(in, 8);
    case TAG_BOOLEAN:
        return take_fixed(in, 1);
    case TAG_STRING:
        return take_ordered(in, flip);
    case TAG_POINT:
        return take_point_or_user(in, flip);
    case TAG_KEY:
        return take_key_value(in, flip);
    default:
        return false;
    }
}

struct base_bytes qry_string_end(struct base_bytes value, bool descending)
{
    if ((value.data[0] ^ (descending ? 0xff : 0)) != TAG_STRING)
        return BASE_BYTES_EMPTY;
    return descending ? BASE_BYTES_LIT("\xff\xfe") : BASE_BYTES_LIT("\0\1");
}

bool qry_take_value(struct base_bytes *in, bool descending, struct base_buf *plain)
{
    struct base_bytes rest = *in;
    if (!qry_skip_value(&rest, descending))
        return false;
    struct base_bytes value = base_bytes(in->data, in->len - rest.len);
    if (descending)
        qry_put_flipped(plain, value);
    else
        base_buf_put_bytes(plain, value);
    *in = rest;
    return true;
}

bool qry_peek_number(struct base_bytes in, bool descending, struct qry_number *number)
{
    uint64_t flip = descending ? UINT64_MAX : 0;
    uint8_t tag = in.len > sizeof(flip) ? in.data[0] ^ (uint8_t)flip : 0;
    number->type = tag == TAG_INTEGER  ? QRY_INTEGER
                   : tag == TAG_DOUBLE ? QRY_DOUBLE
                                       : QRY_NO_NUMBER;
    if (number->type == QRY_NO_NUMBER)
        return qry_skip_value(&in, descending);
    uint64_t plain = base_get_le64(in.data + 1) ^ flip;
    in = base_bytes(&plain, sizeof(plain));
    return tag == TAG_INTEGER ? base_take_ordered_i64(&in, &number->integer)
                              : base_take_ordered_double(&in, &number->real);
}

static bool decode_text(struct base_bytes *in, struct base_arena *arena, qry_value *value)
{
    ProtobufCBinaryData data;
    if (!take_string(in, arena, &data))
        return false;
    bool text = base_is_utf8(ch_bytes_of(data));
    value->value_type_case = text ? VALUE(STRING_VALUE) : VALUE(BLOB_VALUE);
    if (text)
        value->string_value = data;
    else
        value->blob_value = data;
    return true;
}

static bool decode_key(struct base_bytes *in, struct base_arena *arena, qry_value *value)
{
    qry_partition *partition = DS_NEW(arena, PartitionId, partition_id);
    if (take_foreign_mark(in, 0) && (!take_string(in, arena, &partition->project_id) ||
                                     !take_string(in, arena, &partition->database_id)))
        return false;
    if (!take_string(in, arena, &partition->namespace_id) || in->len < 2)
        return false;
    struct base_bytes path = base_bytes(in->data, in->len - 2);
    in->data += in->len;
    in->len = 0;
    value->value_type_case = VALUE(KEY_VALUE);
    return qry_take_path(path, partition, arena, &value->key_value);
}

static bool decode_point_or_user(struct base_bytes *in, struct base_arena *arena, qry_value *value)
{
    struct base_bytes mark;
    if (in->len > 0 && in->data[0] == USER_MARK)
        return base_take_bytes(in, 1, &mark) && qry_take_user(in, arena, value);
    value->value_type_case = VALUE(GEO_POINT_VALUE);
    value->geo_point_value = CH_MESSAGE(arena, Google__Type__LatLng, google__type__lat_lng);
    return base_take_ordered_double(in, &value->geo_point_value->latitude) &&
           base_take_ordered_double(in, &value->geo_point_value->longitude);
}

bool qry_value_decode(struct base_bytes plain, struct base_arena *arena, qry_value **value)
{
    qry_value *out = DS_NEW(arena, Value, value);
    struct base_bytes in = plain, tag, byte;
    bool good = base_take_bytes(&in, 1, &tag);
    switch (good ? tag.data[0] : 0) {
    case TAG_NULL:
        out->value_type_case = VALUE(NULL_VALUE);
        break;
    case TAG_INTEGER:
        out->value_type_case = VALUE(INTEGER_VALUE);
        good = base_take_ordered_i64(&in, &out->integer_value);
        break;
    case TAG_BOOLEAN:
        out->value_type_case = VALUE(BOOLEAN_VALUE);
        good = base_take_bytes(&in, 1, &byte);
        out->boolean_value = good && byte.data[0] != 0;
        break;
    case TAG_STRING:
        good = decode_text(&in, arena, out);
        break;
    case TAG_DOUBLE:
        out->value_type_case = VALUE(DOUBLE_VALUE);
        good = base_take_ordered_double(&in, &out->double_value);
        break;
    case TAG_POINT:
        good = decode_point_or_user(&in, arena, out);
        break;
    case TAG_KEY:
        good = decode_key(&in, arena, out);
        break;
    default:
        good = false;
    }
    *value = out;
    return good && in.len == 0;
}

/* ---- row keys ---- */

void qry_put_space(struct base_buf *out, enum qry_row_space space, struct base_bytes name_space)
{
    base_buf_put_u8(out, (uint8_t)space);
    base_buf_put_ordered(out, name_space);
}

struct base_bytes qry_foreign_key_of_row(struct base_bytes row)
{
    enum { NAMES = 3 }; /* the namespace, the kind and the property */
    uint8_t space;
    bool good = take_u8(&row, 0, &space) && space == QRY_ROWS_PROPERTY;
    for (int i = 0; good && i < NAMES; i++)
        good = take_ordered(&row, 0);
    good = good && row.len >= 2 && row.data[0] == TAG_KEY && row.data[1] == FOREIGN_MARK;
    return good ? row : BASE_BYTES_EMPTY;
}

void qry_put_entity_row(struct base_buf *out, const qry_key *key)
{
    qry_put_space(out, QRY_ROWS_ENTITY, qry_name_space_of(key));
    qry_put_path(out, key);
}

void qry_put_kind_prefix(struct base_buf *out, struct base_bytes name_space, struct base_bytes kind)
{
    qry_put_space(out, QRY_ROWS_KIND, name_space);
    base_buf_put_ordered(out, kind);
}

void qry_put_property_prefix(struct base_buf *out, struct base_bytes name_space,
                             struct base_bytes kind, struct base_bytes property)
{
    qry_put_space(out, QRY_ROWS_PROPERTY, name_space);
    base_buf_put_ordered(out, kind);
    base_buf_put_ordered(out, property);
}

void qry_put_composite_prefix(struct base_buf *out, uint64_t index_id, struct base_bytes name_space)
{
    base_buf_put_u8(out, QRY_ROWS_COMPOSITE);
    base_buf_put_be64(out, index_id);
    base_buf_put_ordered(out, name_space);
}

struct base_bytes qry_prefix_end(struct base_arena *arena, struct base_bytes prefix)
{
    struct base_buf end = { 0 };
    BASE_ASSERT(base_prefix_end(prefix, &end));
    return base_buf_keep(arena, &end);
}
