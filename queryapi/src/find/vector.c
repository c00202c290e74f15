/* vector.c: see vector.h. */
#include "vector.h"

#include <sys/param.h>

#include "transfer/wire.h"

enum { /* the tags of entity.proto */
       ENTITY_PROPERTY = QRY_TAG(3, BYTES),
       PROPERTY_NAME = QRY_TAG(1, BYTES),
       PROPERTY_VALUE = QRY_TAG(2, BYTES),
       VALUE_INTEGER = QRY_TAG(2, VARINT),
       VALUE_DOUBLE = QRY_TAG(3, FIXED64),
       VALUE_ENTITY = QRY_TAG(6, BYTES),
       VALUE_ARRAY = QRY_TAG(9, BYTES),
       VALUE_MEANING = QRY_TAG(14, VARINT),
       VALUE_EXCLUDED = QRY_TAG(19, VARINT),
       ARRAY_ELEMENT = QRY_TAG(1, BYTES),
};

/* Where these functions return false, that means QRY_PEEK_UNSURE. */

/* The field of a Value that has its type. Of two such fields, a decoder would merge or drop one. */
static bool content_of(struct base_bytes value, struct qry_wire_field *content)
{
    *content = (struct qry_wire_field){ 0 };
    for (struct qry_wire_field field; qry_wire_take(&value, &field);) {
        if (field.tag == VALUE_MEANING || field.tag == VALUE_EXCLUDED)
            continue;
        if (content->tag)
            return false;
        *content = field;
    }
    return value.len == 0;
}

/* As in a decoded map, the last property of a name counts. A missing one gives the tag 0. */
static bool property_of(struct base_bytes entity, struct base_bytes wanted,
                        struct qry_wire_field *content)
{
    struct base_bytes found = BASE_BYTES_EMPTY;
    for (struct qry_wire_field field, name, value; qry_wire_take(&entity, &field);) {
        if (field.tag != ENTITY_PROPERTY)
            continue;
        if (!qry_wire_take(&field.bytes, &name) || name.tag != PROPERTY_NAME ||
            !qry_wire_take(&field.bytes, &value) || value.tag != PROPERTY_VALUE || field.bytes.len)
            return false;
        if (base_bytes_eq(name.bytes, wanted))
            found = value.bytes;
    }
    return entity.len == 0 && content_of(found, content);
}

/* Takes the doubles that follow the element `model`, as long as they differ from it only in their
 * numbers. Nearly all elements of a vector do. Returns how many it took. */
static size_t take_alike(struct base_bytes *array, struct base_bytes model, double *out,
                         size_t most)
{
    enum { HEAD = 3 /* the element's tag and length, and the double's tag */, TAIL = HEAD + 8 };
    const uint8_t *at = array->data;
    size_t count = 0;
    if (model.data[0] != ARRAY_ELEMENT || model.data[1] >= 0x80 || model.data[2] != VALUE_DOUBLE)
        return 0;
    for (most = MIN(most, array->len / model.len); count < most; count++, at += model.len) {
        if (at[0] != ARRAY_ELEMENT || at[1] != model.data[1] || at[2] != VALUE_DOUBLE ||
            (model.len > TAIL && memcmp(at + TAIL, model.data + TAIL, model.len - TAIL) != 0))
            break;
        memcpy(&out[count], at + HEAD, sizeof(*out));
    }
    *array = base_bytes(at, array->len - count * model.len);
    return count;
}

static enum qry_peek numbers_of(struct base_bytes array, double *out, size_t dimensions)
{
    size_t count = 0;
    while (array.len) {
        struct base_bytes model = array;
        struct qry_wire_field element, number;
        if (!qry_wire_take(&array, &element) || element.tag != ARRAY_ELEMENT ||
            !content_of(element.bytes, &number))
            return QRY_PEEK_UNSURE;
        if (count == dimensions || (number.tag != VALUE_DOUBLE && number.tag != VALUE_INTEGER))
            return QRY_PEEK_NONE;
        out[count++] = number.tag == VALUE_DOUBLE ? qry_wire_double(number.value)
                                                  : (double)(int64_t)number.value;
        model.len -= array.len;
        count += take_alike(&array, model, out + count, dimensions - count);
    }
    return count == dimensions ? QRY_PEEK_FOUND : QRY_PEEK_NONE;
}

enum qry_peek qry_vector_peek(struct base_bytes entity, const struct qry_path *path, double *out,
                              size_t dimensions)
{
    struct qry_wire_field content = { .tag = VALUE_ENTITY, .bytes = entity };
    for (size_t i = 0; i < path->count; i++) {
        if (content.tag != VALUE_ENTITY)
            return QRY_PEEK_NONE;
        if (!property_of(content.bytes, path->names[i], &content))
            return QRY_PEEK_UNSURE;
    }
    return content.tag == VALUE_ARRAY ? numbers_of(content.bytes, out, dimensions) : QRY_PEEK_NONE;
}
