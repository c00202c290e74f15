/* proto_slot.h: access to the fields of a generated message struct through its descriptor. A slot
 * is the memory of one value: int32_t, int64_t, protobuf_c_boolean, float, double,
 * ProtobufCBinaryData or ProtobufCMessage *, by the field's type. */
#ifndef CHASSIS_PROTO_SLOT_H
#define CHASSIS_PROTO_SLOT_H

#include "base/codec.h"
#include "chassis/proto.h"

/* An initialised message. */
ProtobufCMessage *ch__proto_new(const ProtobufCMessageDescriptor *descriptor,
                                struct base_arena *arena);

/* Size of one value. */
static inline size_t ch__slot_size(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return 8;
    case PROTOBUF_C_TYPE_BOOL:
        return sizeof(protobuf_c_boolean);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(ProtobufCMessage *);
    case PROTOBUF_C_TYPE_STRING:
        BASE_ASSERT(!"a char * string: not code of protoc-gen-strata");
        return 0;
    default:
        return 4;
    }
}

static inline void *ch__slot_at(const ProtobufCMessage *message, size_t offset)
{
    return (uint8_t *)message + offset;
}

/* Makes room for `more` elements in an array of `count` in the arena. Returns the array, which
 * moves when it was full. The capacity is always the least power of two (and 4) that holds the
 * count. New elements are zeroed. */
void *ch__array_grow(void *array, size_t count, size_t more, size_t elem_size,
                     struct base_arena *arena);

/* ch__slot_add for a repeated field. */
void *ch__slot_append(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                      struct base_arena *arena);

/* The slot to set. A singular field's is marked present, and a oneof switched to it (zeroed when it
 * was another's). A repeated field gets a new zeroed element at the end. */
static inline void *ch__slot_add(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                                 struct base_arena *arena)
{
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return ch__slot_append(message, field, arena);
    void *slot = ch__slot_at(message, field->offset);
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        uint32_t *which = ch__slot_at(message, field->quantifier_offset);
        if (*which != field->id)
            memset(slot, 0, ch__slot_size(field));
        *which = field->id;
    } else if (field->label == PROTOBUF_C_LABEL_OPTIONAL &&
               field->type != PROTOBUF_C_TYPE_MESSAGE) {
        *(protobuf_c_boolean *)ch__slot_at(message, field->quantifier_offset) = 1;
    }
    return slot;
}

/* The message in a slot of type MESSAGE, made when there is none. */
static inline ProtobufCMessage *ch__slot_message(void *slot, const ProtobufCFieldDescriptor *field,
                                                 struct base_arena *arena)
{
    ProtobufCMessage **message = slot;
    if (!*message)
        *message = ch__proto_new(field->descriptor, arena);
    return *message;
}

/* How many values a field has. A singular field has 0 or 1; its default value counts as 0 when it
 * has no presence. */
static inline size_t ch__slot_count(const ProtobufCMessage *message,
                                    const ProtobufCFieldDescriptor *field)
{
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)ch__slot_at(message, field->quantifier_offset);
    const void *slot = ch__slot_at(message, field->offset);
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) &&
        *(const uint32_t *)ch__slot_at(message, field->quantifier_offset) != field->id)
        return 0;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return *(ProtobufCMessage *const *)slot != NULL;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return 1;
    if (field->label == PROTOBUF_C_LABEL_OPTIONAL)
        return *(const protobuf_c_boolean *)ch__slot_at(message, field->quantifier_offset) != 0;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)slot)->len != 0;
    return (ch__slot_size(field) == 8 ? base_get_le64(slot) : base_get_le32(slot)) != 0;
}

/* The slot of value `index` < ch__slot_count. */
static inline const void *ch__slot_get(const ProtobufCMessage *message,
                                       const ProtobufCFieldDescriptor *field, size_t index)
{
    const void *slot = ch__slot_at(message, field->offset);
    if (field->label != PROTOBUF_C_LABEL_REPEATED)
        return slot;
    return *(const uint8_t *const *)slot + index * ch__slot_size(field);
}

/* proto_map.c. Ends a map field's array: of the entries with one key the last stays, in the place
 * of the first. */
void ch__map_dedup(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field);

#endif
