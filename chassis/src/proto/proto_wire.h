/* proto_wire.h: reading protobuf's wire format, for proto_check.c (which trusts nothing) and
 * proto_decode.c (which reads what the check has accepted). */
#ifndef CHASSIS_PROTO_WIRE_H
#define CHASSIS_PROTO_WIRE_H

#include "chassis/proto.h"

enum ch__wire {
    CH__VARINT = 0,
    CH__I64 = 1,
    CH__LEN = 2,
    CH__GROUP = 3,
    CH__GROUP_END = 4,
    CH__I32 = 5
};

enum { CH__FIELD_NUMBER_MAX = (1 << 29) - 1 };

/* How the wire type that arrived fits the field's declared type. */
enum ch__fit {
    CH__FIT_NONE,   /* not at all: an unknown field, as the protobuf spec wants */
    CH__FIT_ONE,    /* one value */
    CH__FIT_PACKED, /* several values of a repeated number, whether or not the .proto says packed */
};

/* Reads a varint of at most 64 bits. False: it is longer or cut short, and *at may be anywhere. */
static inline bool ch__take_varint(const uint8_t **at, const uint8_t *end, uint64_t *value)
{
    uint64_t v = 0;
    if (__builtin_expect(*at < end && **at < 0x80, 1)) {
        *value = *(*at)++;
        return true;
    }
    for (unsigned shift = 0; shift < 64 && *at < end; shift += 7) {
        uint8_t byte = *(*at)++;
        if (shift == 63 && byte > 1)
            return false;
        v |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *value = v;
            return true;
        }
    }
    return false;
}

static inline enum ch__wire ch__wire_of(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return CH__I32;
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return CH__I64;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return CH__LEN;
    default:
        return CH__VARINT;
    }
}

/* NULL: the message does not know the number. Most messages number their fields 1, 2, 3, so the
 * search is seldom needed. */
static inline const ProtobufCFieldDescriptor *ch__field_of(
    const ProtobufCMessageDescriptor *message, uint32_t number)
{
    if (number - 1 < message->n_fields && message->fields[number - 1].id == number)
        return &message->fields[number - 1];
    const ProtobufCIntRange *ranges = message->field_ranges; /* a further one marks the end */
    for (unsigned i = 0; i < message->n_field_ranges; i++) {
        uint32_t offset = number - (uint32_t)ranges[i].start_value;
        if (offset < ranges[i + 1].orig_index - ranges[i].orig_index)
            return &message->fields[ranges[i].orig_index + offset];
    }
    return NULL;
}

/* `field` NULL: the message does not know the number. */
static inline enum ch__fit ch__fit(const ProtobufCFieldDescriptor *field, enum ch__wire wire)
{
    if (!field)
        return CH__FIT_NONE;
    enum ch__wire declared = ch__wire_of(field->type);
    if (wire == declared)
        return CH__FIT_ONE;
    if (wire == CH__LEN && field->label == PROTOBUF_C_LABEL_REPEATED)
        return CH__FIT_PACKED;
    return CH__FIT_NONE;
}

/* proto_check.c. Whether the bytes are a well-formed message of this type (see ch_proto_decode).
 * Needs no memory. RESOURCE_EXHAUSTED: it has more than `fields_max` fields, inner ones
 * included. */
struct base_status ch__proto_check(const ProtobufCMessageDescriptor *descriptor,
                                   struct base_bytes bytes, size_t fields_max) BASE_MUST_CHECK;

/* proto_decode.c. Builds a message that points into `bytes`, which must be checked and live in
 * `arena`. */
ProtobufCMessage *ch__proto_build(const ProtobufCMessageDescriptor *descriptor,
                                  struct base_bytes bytes, struct base_arena *arena);

#endif
