/* proto_json_write.c: messages as proto3 JSON. The text is written directly, without a tree. When
 * JSON cannot hold a value (a Timestamp out of range, a string that is not UTF-8), writing fails
 * and leaves `out` as it was. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto_json.h"
#include "proto_types.h"
#include "proto_wire.h"

#include "base/codec.h"
#include "chassis/proto_any.h"
#include "chassis/proto_transcode.h"

struct writer {
    struct base_buf *out;
    bool enum_numbers;
    struct ch__type_resolver resolver;
    int depth;
};

static struct base_status write_message(struct writer *w, const ProtobufCMessage *message);

struct base_status ch_proto_to_json(const ProtobufCMessage *message, bool enum_numbers,
                                    struct base_buf *out)
{
    return ch_proto_to_json_typed(message, enum_numbers, NULL, out);
}

static const ProtobufCMessageDescriptor *find_listed(const void *types, struct base_bytes name)
{
    return ch__type_in_list(types, name);
}

struct base_status ch_proto_to_json_typed(const ProtobufCMessage *message, bool enum_numbers,
                                          const ProtobufCMessageDescriptor *const *types,
                                          struct base_buf *out)
{
    struct ch__type_resolver resolver = { .find = find_listed, .self = types };
    return ch__proto_to_json_resolved(message, enum_numbers, resolver, out);
}

struct base_status ch__proto_to_json_resolved(const ProtobufCMessage *message, bool enum_numbers,
                                              struct ch__type_resolver resolver,
                                              struct base_buf *out)
{
    struct writer w = { .out = out, .enum_numbers = enum_numbers, .resolver = resolver };
    size_t start = out->len;
    struct base_status status = write_message(&w, message);
    if (base_failed(status))
        out->len = start;
    return status;
}

/* base_buf_extend, without a call while there is room. */
static inline char *extend(struct base_buf *out, size_t len)
{
    if (out->cap - out->len < len)
        base_buf_reserve(out, len);
    out->len += len;
    return (char *)out->data + out->len - len;
}

static inline void put_char(struct base_buf *out, char c)
{
    *extend(out, 1) = c;
}

/* `text` needs no escapes. */
static inline void put_quoted(struct base_buf *out, struct base_bytes text)
{
    char *at = extend(out, text.len + 2);
    at[0] = at[text.len + 1] = '"';
    if (text.len)
        memcpy(at + 1, text.data, text.len);
}

static void put_unsigned(struct base_buf *out, uint64_t number)
{
    int digits = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10)
        digits++;
    ch__put_digits(extend(out, (size_t)digits), number, digits);
}

static void put_signed(struct base_buf *out, int64_t number)
{
    if (number < 0)
        put_char(out, '-');
    put_unsigned(out, number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
}

/* Whether the text is ASCII and needs no escapes. Such bytes make no subtraction borrow. */
static bool is_plain(struct base_bytes text)
{
    const uint64_t each = 0x0101010101010101;
    size_t i = 0;
    for (; i + 8 <= text.len; i += 8) {
        uint64_t word = base_get_le64(text.data + i);
        uint64_t quote = word ^ (each * '"'), backslash = word ^ (each * '\\');
        if ((word | (word - each * ' ') | (quote - each) | (backslash - each)) & (each * 0x80))
            return false;
    }
    for (; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] >= 0x80 || text.data[i] == '"' ||
            text.data[i] == '\\')
            return false;
    return true;
}

/* `text` is UTF-8. */
static void put_escaped(struct base_buf *out, struct base_bytes text)
{
    static const char *const shorts[32] = {
        ['\b'] = "\\b", ['\f'] = "\\f", ['\n'] = "\\n", ['\r'] = "\\r", ['\t'] = "\\t",
    };
    size_t from = 0;
    base_buf_put_u8(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c >= 0x20 && c != '"' && c != '\\')
            continue;
        base_buf_put(out, text.data + from, i - from);
        from = i + 1;
        if (c >= 0x20)
            base_buf_printf(out, "\\%c", c);
        else if (shorts[c])
            base_buf_put_str(out, shorts[c]);
        else
            base_buf_printf(out, "\\u%04x", c);
    }
    if (text.len > from)
        base_buf_put(out, text.data + from, text.len - from);
    base_buf_put_u8(out, '"');
}

/* Writes a number that has up to nine digits before the point and six behind it, or returns false.
 * A double keeps any 15 digits, so "%.15g" would write the same. */
static bool put_short_decimal(struct base_buf *out, double value)
{
    enum { DECIMALS = 6, SCALE = 1000000 };
    double size = fabs(value);
    if (size < 1e-4 || size >= 1e9)
        return false;
    uint64_t scaled = ((uint64_t)(size * SCALE * 2) + 1) / 2, fraction = scaled % SCALE;
    if ((double)scaled / SCALE != size)
        return false;
    if (value < 0)
        put_char(out, '-');
    put_unsigned(out, scaled / SCALE);
    if (fraction) {
        put_char(out, '.');
        ch__put_digits(extend(out, DECIMALS), fraction, DECIMALS);
        while (out->data[out->len - 1] == '0')
            out->len--;
    }
    return true;
}

/* The fewest digits that read back as the same number; NaN and the infinities as strings. */
static void put_double(struct base_buf *out, double value, bool is_float)
{
    if (isnan(value)) {
        base_buf_put_str(out, "\"NaN\"");
        return;
    }
    if (isinf(value)) {
        base_buf_put_str(out, value < 0 ? "\"-Infinity\"" : "\"Infinity\"");
        return;
    }
    if (value == 0 && signbit(value)) {
        base_buf_put_str(out, "-0.0"); /* many readers drop the sign of "-0" */
        return;
    }
    if (!is_float && put_short_decimal(out, value))
        return;
    char text[40];
    int digits = is_float ? 6 : 15, most = is_float ? 9 : 17;
    do
        snprintf(text, sizeof(text), "%.*g", digits, value);
    while (digits++ < most &&
           (is_float ? strtof(text, NULL) != (float)value : strtod(text, NULL) != value));
    base_buf_put_str(out, text);
}

static void put_enum(struct writer *w, const ProtobufCFieldDescriptor *field, int number)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(field->descriptor, number);
    if (ch__is_null_value(field))
        base_buf_put_str(w->out, "null");
    else if (value && !w->enum_numbers)
        put_quoted(w->out, base_bytes_str(value->name));
    else
        put_signed(w->out, number);
}

static struct base_status put_text(struct writer *w, const ProtobufCFieldDescriptor *field,
                                   struct base_bytes bytes)
{
    if (!(field->reserved_flags & CH_FIELD_STRING)) {
        put_char(w->out, '"');
        ch__base64_put(w->out, bytes);
        put_char(w->out, '"');
        return BASE_STATUS_OK;
    }
    if (is_plain(bytes)) {
        put_quoted(w->out, bytes);
        return BASE_STATUS_OK;
    }
    if (!base_is_utf8(bytes))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: not valid UTF-8", field->name);
    put_escaped(w->out, bytes);
    return BASE_STATUS_OK;
}

/* A builder may leave a NULL message in a map or array; it counts as an empty one. */
static struct base_status write_submessage(struct writer *w, const ProtobufCFieldDescriptor *field,
                                           const ProtobufCMessage *message)
{
    if (message)
        return write_message(w, message);
    struct base_arena scratch = { 0 };
    struct base_status status = write_message(w, ch__proto_new(field->descriptor, &scratch));
    base_arena_free(&scratch);
    return status;
}

static struct base_status write_value(struct writer *w, const ProtobufCFieldDescriptor *field,
                                      const void *slot)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
        put_signed(w->out, *(const int32_t *)slot);
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
        put_unsigned(w->out, *(const uint32_t *)slot);
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        put_char(w->out, '"');
        put_signed(w->out, *(const int64_t *)slot);
        put_char(w->out, '"');
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        put_char(w->out, '"');
        put_unsigned(w->out, *(const uint64_t *)slot);
        put_char(w->out, '"');
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_FLOAT:
        put_double(w->out, *(const float *)slot, true);
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_DOUBLE:
        put_double(w->out, *(const double *)slot, false);
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_BOOL:
        base_buf_put_str(w->out, *(const protobuf_c_boolean *)slot ? "true" : "false");
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_ENUM:
        put_enum(w, field, *(const int32_t *)slot);
        return BASE_STATUS_OK;
    case PROTOBUF_C_TYPE_MESSAGE:
        return write_submessage(w, field, *(ProtobufCMessage *const *)slot);
    default:
        return put_text(w, field, ch_bytes_of(*(const ProtobufCBinaryData *)slot));
    }
}

/* "key":value. Keys that are numbers or bools become strings. */
static struct base_status write_entry(struct writer *w, const ProtobufCMessage *entry)
{
    const ProtobufCFieldDescriptor *key = &entry->descriptor->fields[0],
                                   *value = &entry->descriptor->fields[1];
    size_t start = w->out->len;
    BASE_TRY(write_value(w, key, ch__slot_get(entry, key, 0)));
    if (w->out->data[start] != '"') {
        struct base_buf quoted = { 0 };
        base_buf_printf(&quoted, "\"%.*s\"", (int)(w->out->len - start),
                        (const char *)w->out->data + start);
        w->out->len = start;
        base_buf_put_bytes(w->out, base_buf_bytes(&quoted));
        base_buf_free(&quoted);
    }
    put_char(w->out, ':');
    return write_value(w, value, ch__slot_get(entry, value, 0));
}

static struct base_status write_many(struct writer *w, const ProtobufCMessage *message,
                                     const ProtobufCFieldDescriptor *field)
{
    bool map = field->reserved_flags & CH_FIELD_MAP;
    size_t count = ch__slot_count(message, field);
    put_char(w->out, map ? '{' : '[');
    for (size_t i = 0; i < count; i++) {
        const void *slot = ch__slot_get(message, field, i);
        if (i)
            put_char(w->out, ',');
        struct base_status status =
            map ? write_entry(w, *(ProtobufCMessage *const *)slot) : write_value(w, field, slot);
        if (base_failed(status))
            return base_status_wrap(status, "%s[%zu]", field->name, i);
    }
    put_char(w->out, map ? '}' : ']');
    return BASE_STATUS_OK;
}

static struct base_status write_field(struct writer *w, const ProtobufCMessage *message,
                                      const ProtobufCFieldDescriptor *field)
{
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return write_many(w, message, field);
    return write_value(w, field, ch__slot_get(message, field, 0));
}

/* `separator` is '{', or ',' if the object has been begun. */
static struct base_status write_fields(struct writer *w, const ProtobufCMessage *message,
                                       char separator)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (ch__slot_count(message, field) == 0)
            continue;
        put_char(w->out, separator);
        put_quoted(w->out, base_bytes_str(field->reserved2));
        put_char(w->out, ':');
        struct base_status status = write_field(w, message, field);
        if (base_failed(status))
            return base_status_wrap(status, "%s.%s", message->descriptor->short_name, field->name);
        separator = ',';
    }
    if (separator == '{')
        put_char(w->out, '{');
    put_char(w->out, '}');
    return BASE_STATUS_OK;
}

/* Timestamp and Duration: seconds, then nanos. */
static struct base_status write_time(struct writer *w, const ProtobufCMessage *message,
                                     bool duration)
{
    const ProtobufCFieldDescriptor *fields = message->descriptor->fields;
    int64_t seconds = *(const int64_t *)ch__slot_get(message, &fields[0], 0);
    int32_t nanos = *(const int32_t *)ch__slot_get(message, &fields[1], 0);
    char text[CH__TIME_TEXT_MAX];
    if (!(duration ? ch__duration_to_text : ch__timestamp_to_text)(seconds, nanos, text))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s out of range",
                                message->descriptor->short_name);
    put_quoted(w->out, base_bytes_str(text));
    return BASE_STATUS_OK;
}

static struct base_status write_mask(struct writer *w, const ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *paths = &message->descriptor->fields[0];
    struct base_buf text = { 0 };
    bool fits = true;
    for (size_t i = 0; fits && i < ch__slot_count(message, paths); i++) {
        if (i)
            base_buf_put_u8(&text, ',');
        fits = ch__mask_to_json(
                   ch_bytes_of(*(const ProtobufCBinaryData *)ch__slot_get(message, paths, i)),
                   &text) &&
               base_is_utf8(base_buf_bytes(&text));
    }
    if (fits)
        put_escaped(w->out, base_buf_bytes(&text));
    base_buf_free(&text);
    return fits ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT, "a path that JSON cannot hold");
}

/* google.protobuf.Value: writes the member that is set. */
static struct base_status write_any_value(struct writer *w, const ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (ch__slot_count(message, field) == 0)
            continue;
        const void *slot = ch__slot_get(message, field, 0);
        if (field->type == PROTOBUF_C_TYPE_DOUBLE && !isfinite(*(const double *)slot))
            return base_status_make(BASE_INVALID_ARGUMENT, "Value: a number that is not finite");
        return write_value(w, field, slot);
    }
    return base_status_make(BASE_INVALID_ARGUMENT, "Value: nothing set");
}

/* NULL: the URL's last part names none of the writer's types. */
static const ProtobufCMessageDescriptor *type_find(const struct writer *w, struct base_bytes url)
{
    size_t at = url.len;
    while (at > 0 && url.data[at - 1] != '/')
        at--;
    if (at == 0 || !w->resolver.find)
        return NULL;
    return w->resolver.find(w->resolver.self, base_bytes(url.data + at, url.len - at));
}

/* Ends the object that "@type" has begun. A type with a JSON form of its own may be no object, so
 * the JSON mapping puts that form into the member "value". */
static struct base_status write_after_type(struct writer *w, const ProtobufCMessage *message)
{
    if (ch__wkt_of(message->descriptor) == CH__WKT_NONE)
        return write_fields(w, message, ',');
    base_buf_put_str(w->out, ",\"value\":");
    BASE_TRY(write_message(w, message));
    put_char(w->out, '}');
    return BASE_STATUS_OK;
}

static struct base_status write_unpacked(struct writer *w, const ProtobufCMessageDescriptor *type,
                                         struct base_bytes bytes)
{
    struct base_arena scratch = { 0 };
    ProtobufCMessage *message;
    struct base_status status = ch_proto_decode(type, bytes, &scratch, &message);
    if (!base_failed(status))
        status = write_after_type(w, message);
    base_arena_free(&scratch);
    return status;
}

static struct base_status write_any(struct writer *w, const ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *fields = message->descriptor->fields;
    if (ch__slot_count(message, &fields[0]) == 0 && ch__slot_count(message, &fields[1]) == 0) {
        base_buf_put_str(w->out, "{}");
        return BASE_STATUS_OK;
    }
    base_buf_put_str(w->out, "{\"@type\":");
    const ProtobufCBinaryData *url = ch__slot_get(message, &fields[0], 0),
                              *value = ch__slot_get(message, &fields[1], 0);
    const ProtobufCMessageDescriptor *type = type_find(w, ch_bytes_of(*url));
    BASE_TRY(write_value(w, &fields[0], url));
    if (type)
        return write_unpacked(w, type, ch_bytes_of(*value));
    base_buf_put_str(w->out, ",\"value\":");
    struct base_status status = write_value(w, &fields[1], value);
    put_char(w->out, '}');
    return status;
}

static struct base_status write_by_type(struct writer *w, const ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *first = message->descriptor->fields;
    switch (ch__wkt_of(message->descriptor)) {
    case CH__WKT_TIMESTAMP:
        return write_time(w, message, false);
    case CH__WKT_DURATION:
        return write_time(w, message, true);
    case CH__WKT_FIELD_MASK:
        return write_mask(w, message);
    case CH__WKT_STRUCT:
    case CH__WKT_LIST:
        return write_many(w, message, first);
    case CH__WKT_WRAPPER:
        return write_value(w, first, ch__slot_get(message, first, 0));
    case CH__WKT_VALUE:
        return write_any_value(w, message);
    case CH__WKT_ANY:
        return write_any(w, message);
    default:
        return write_fields(w, message, '{');
    }
}

static struct base_status write_message(struct writer *w, const ProtobufCMessage *message)
{
    if (w->depth > CH_PROTO_DEPTH_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "nested too deep");
    w->depth++;
    struct base_status status = write_by_type(w, message);
    w->depth--;
    return status;
}

/* ---- from the wire. False: the bytes are malformed or unusual, and need the decoder. ---- */

struct transcoder {
    struct writer w;
    struct base_arena *scratch;
    const uint8_t *at;
};

static bool transcode_message(struct transcoder *t, const ProtobufCMessageDescriptor *type,
                              const uint8_t *end);

/* NULL: the field is unknown or packed. */
static inline const ProtobufCFieldDescriptor *take_tag(struct transcoder *t,
                                                       const ProtobufCMessageDescriptor *type,
                                                       const uint8_t *end)
{
    uint64_t tag;
    if (!ch__take_varint(&t->at, end, &tag) || tag > UINT32_MAX)
        return NULL;
    const ProtobufCFieldDescriptor *field = ch__field_of(type, (uint32_t)tag >> 3);
    return field && ch__wire_of(field->type) == (tag & 7) ? field : NULL;
}

static bool transcode_value(struct transcoder *t, const ProtobufCFieldDescriptor *field,
                            const uint8_t *end)
{
    uint64_t number = sizeof(double); /* the value, or its length */
    if (field->type != PROTOBUF_C_TYPE_DOUBLE && !ch__take_varint(&t->at, end, &number))
        return false;
    int32_t low = (int32_t)number;
    if (field->type == PROTOBUF_C_TYPE_INT64)
        return base_status_drop(write_value(&t->w, field, &number)) == BASE_OK;
    if (field->type == PROTOBUF_C_TYPE_INT32 || field->type == PROTOBUF_C_TYPE_ENUM ||
        (field->type == PROTOBUF_C_TYPE_BOOL && number <= 1))
        return base_status_drop(write_value(&t->w, field, &low)) == BASE_OK;
    if (number > (uint64_t)(end - t->at))
        return false;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return transcode_message(t, field->descriptor, t->at + number);
    struct base_bytes body = base_bytes(t->at, number);
    t->at += number;
    if (field->type == PROTOBUF_C_TYPE_DOUBLE) {
        double value;
        memcpy(&value, body.data, sizeof(value));
        put_double(t->w.out, value, false);
        return true;
    }
    return field->type == PROTOBUF_C_TYPE_BYTES &&
           base_status_drop(put_text(&t->w, field, body)) == BASE_OK;
}

static bool transcode_entry(struct transcoder *t, const ProtobufCMessageDescriptor *type,
                            const uint8_t *end)
{
    const ProtobufCFieldDescriptor *key = &type->fields[0], *value = &type->fields[1];
    uint64_t len;
    if (!ch__take_varint(&t->at, end, &len) || len > (uint64_t)(end - t->at))
        return false;
    end = t->at + len;
    if (key->type != PROTOBUF_C_TYPE_BYTES || take_tag(t, type, end) != key ||
        !transcode_value(t, key, end))
        return false;
    put_char(t->w.out, ':');
    return take_tag(t, type, end) == value && transcode_value(t, value, end) && t->at == end;
}

static bool transcode_fields(struct transcoder *t, const ProtobufCMessageDescriptor *type,
                             const uint8_t *end)
{
    const ProtobufCFieldDescriptor *last = NULL;
    struct base_buf *out = t->w.out;
    char closer = 0; /* of the last field, if that is repeated */
    put_char(out, '{');
    while (t->at < end) {
        const ProtobufCFieldDescriptor *field = take_tag(t, type, end);
        if (!field || (last && field->id < last->id) || (field == last && !closer))
            return false;
        bool map = field->reserved_flags & CH_FIELD_MAP;
        if (closer && field != last)
            put_char(out, closer);
        if (last)
            put_char(out, ',');
        if (field != last) {
            put_quoted(out, base_bytes_str(field->reserved2));
            put_char(out, ':');
            closer = (char)(map ? '}' : field->label == PROTOBUF_C_LABEL_REPEATED ? ']' : 0);
            if (closer)
                put_char(out, map ? '{' : '[');
        }
        if (!(map ? transcode_entry(t, field->descriptor, end) : transcode_value(t, field, end)))
            return false;
        last = field;
    }
    if (closer)
        put_char(out, closer);
    put_char(out, '}');
    return true;
}

static bool transcode_message(struct transcoder *t, const ProtobufCMessageDescriptor *type,
                              const uint8_t *end)
{
    if (ch__wkt_of(type) != CH__WKT_NONE) {
        struct base_bytes body = base_bytes(t->at, (size_t)(end - t->at));
        ProtobufCMessage *message;
        t->at = end;
        return base_status_drop(ch_proto_decode(type, body, t->scratch, &message)) == BASE_OK &&
               base_status_drop(write_message(&t->w, message)) == BASE_OK;
    }
    bool good = t->w.depth++ < CH_PROTO_DEPTH_MAX && transcode_fields(t, type, end);
    t->w.depth--;
    return good;
}

struct base_status ch_proto_transcode(const ProtobufCMessageDescriptor *type,
                                      struct base_bytes bytes, struct base_arena *scratch,
                                      struct base_buf *out)
{
    struct transcoder t = { { out }, scratch, bytes.data };
    size_t start = out->len;
    ProtobufCMessage *message;
    if (bytes.len && transcode_message(&t, type, bytes.data + bytes.len))
        return BASE_STATUS_OK;
    out->len = start;
    BASE_TRY(ch_proto_decode(type, bytes, scratch, &message));
    return ch_proto_to_json(message, false, out);
}
