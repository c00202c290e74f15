/* proto_json.h: what the reader (proto_json_read.c) and the writer (proto_json_write.c) of proto3
 * JSON share. */
#ifndef CHASSIS_PROTO_JSON_H
#define CHASSIS_PROTO_JSON_H

#include "chassis/base64.h"
#include "chassis/timestamp.h"
#include "proto_slot.h"

/* Well-known types with a JSON form of their own, told by their full name. Any other type is
 * CH__WKT_NONE, an object of its fields. Only the descriptors of these types are used, never their
 * generated code. */
enum ch__wkt {
    CH__WKT_NONE,
    CH__WKT_TIMESTAMP,  /* "2024-02-29T12:00:00.5Z" */
    CH__WKT_DURATION,   /* "1.5s" */
    CH__WKT_FIELD_MASK, /* "fooBar,baz" */
    CH__WKT_STRUCT,     /* an object of anything */
    CH__WKT_VALUE,      /* anything */
    CH__WKT_LIST,       /* an array of anything */
    CH__WKT_WRAPPER,    /* Int32Value and its like: the value itself */
    CH__WKT_ANY,        /* {"@type": url, "value": base64}, but see chassis/proto_any.h */
};
enum ch__wkt ch__wkt_of(const ProtobufCMessageDescriptor *descriptor);
/* google.protobuf.NullValue, whose JSON is null. */
bool ch__is_null_value(const ProtobufCFieldDescriptor *field);

/* Writes the last `count` decimal digits of a number, and returns their end. */
static inline char *ch__put_digits(char *at, uint64_t number, int count)
{
    for (int i = count; i-- > 0; number /= 10)
        at[i] = (char)('0' + number % 10);
    return at + count;
}

/* proto_json_wkt.c. Turns one path of a FieldMask from snake_case to lowerCamelCase, or back.
 * False: that would lose something. */
bool ch__mask_to_json(struct base_bytes path, struct base_buf *out) BASE_MUST_CHECK;
bool ch__mask_from_json(struct base_bytes path, struct base_buf *out) BASE_MUST_CHECK;

/* proto_json_time.c. Timestamp and Duration as NUL-terminated text; false when out of the type's
 * range. */
enum { CH__TIME_TEXT_MAX = 40 };
bool ch__timestamp_to_text(int64_t seconds, int32_t nanos,
                           char text[CH__TIME_TEXT_MAX]) BASE_MUST_CHECK;
bool ch__duration_to_text(int64_t seconds, int32_t nanos,
                          char text[CH__TIME_TEXT_MAX]) BASE_MUST_CHECK;
bool ch__duration_from_text(struct base_bytes text, int64_t *seconds,
                            int32_t *nanos) BASE_MUST_CHECK;

/* proto_base64.c. Appends what ch_base64_of returns. */
void ch__base64_put(struct base_buf *out, struct base_bytes bytes);

#endif
