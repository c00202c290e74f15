/* proto_text.c: see proto_text.h. Values are read as those of JSON strings are. */
#include "proto_text.h"

#include <stdlib.h>

#include "base/codec.h"
#include "proto_json_read.h"

enum { PATH_DEPTH_MAX = 8 };

static const ProtobufCFieldDescriptor *field_find(const ProtobufCMessageDescriptor *type,
                                                  struct base_bytes name)
{
    for (unsigned i = 0; i < type->n_fields; i++)
        if (base_bytes_eq_str(name, type->fields[i].name) ||
            base_bytes_eq_str(name, type->fields[i].reserved2))
            return &type->fields[i];
    return NULL;
}

/* Returns how many fields the path names, one inside the other. 0: it names none. */
static size_t path_resolve(const ProtobufCMessageDescriptor *type, struct base_bytes path,
                           const ProtobufCFieldDescriptor *fields[PATH_DEPTH_MAX])
{
    for (size_t count = 0; count < PATH_DEPTH_MAX && path.len > 0;) {
        const uint8_t *dot = memchr(path.data, '.', path.len);
        size_t len = dot ? (size_t)(dot - path.data) : path.len;
        const ProtobufCFieldDescriptor *field = field_find(type, base_bytes(path.data, len));
        fields[count++] = field;
        if (!field || !dot)
            return field ? count : 0;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE || field->label == PROTOBUF_C_LABEL_REPEATED)
            return 0;
        type = field->descriptor;
        path = base_bytes(dot + 1, path.len - len - 1);
    }
    return 0;
}

/* Clients spell a mask's paths in either way. Handlers get the names of the .proto. */
static void mask_add(ProtobufCMessage *mask, struct base_bytes text, struct base_arena *arena)
{
    struct base_buf path = { 0 };
    for (size_t i = 0; i <= text.len; i++) {
        uint8_t c = i < text.len ? text.data[i] : ',';
        if (c >= 'A' && c <= 'Z') {
            base_buf_printf(&path, "_%c", c - 'A' + 'a');
        } else if (c != ',') {
            base_buf_put_u8(&path, c);
        } else if (path.len > 0) {
            ProtobufCBinaryData *slot = ch__slot_add(mask, mask->descriptor->fields, arena);
            *slot = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&path)));
            base_buf_clear(&path);
        }
    }
    base_buf_free(&path);
}

/* JSON has booleans, and the numbers of enums, without quotes. */
static json_t *json_of(const ProtobufCFieldDescriptor *field, const char *text)
{
    if (field->type == PROTOBUF_C_TYPE_BOOL &&
        (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0))
        return json_boolean(strcasecmp(text, "true") == 0);
    if (field->type == PROTOBUF_C_TYPE_ENUM && *text && !text[strspn(text, "0123456789")])
        return json_integer(strtoll(text, NULL, 10));
    return json_string_nocheck(text);
}

struct base_status ch__proto_set_text(ProtobufCMessage *message, struct base_bytes path,
                                      struct base_bytes text, struct base_arena *arena)
{
    const ProtobufCFieldDescriptor *fields[PATH_DEPTH_MAX];
    size_t count = path_resolve(message->descriptor, path, fields);
    if (count == 0)
        return base_status_make(BASE_NOT_FOUND, "no such field");
    const ProtobufCFieldDescriptor *field = fields[count - 1];
    struct ch__json_path where = { .name = base_bytes_cstr(arena, path) };
    if (!base_is_utf8(text))
        return ch__json_fail(&where, "not UTF-8");
    for (size_t i = 0; i < count && fields[i]->type == PROTOBUF_C_TYPE_MESSAGE; i++)
        message = ch__slot_message(ch__slot_add(message, fields[i], arena), fields[i], arena);
    enum ch__wkt wkt = ch__wkt_of(message->descriptor);
    if (wkt == CH__WKT_FIELD_MASK) {
        mask_add(message, text, arena);
        return BASE_STATUS_OK;
    }
    bool is_message = field->type == PROTOBUF_C_TYPE_MESSAGE;
    if (is_message && wkt != CH__WKT_TIMESTAMP && wkt != CH__WKT_DURATION)
        return ch__json_fail(&where, "a URL cannot hold a message");
    json_t *json = json_of(field, base_bytes_cstr(arena, text));
    BASE_ASSERT(json);
    struct base_status status =
        is_message
            ? ch__json_time(message, json, wkt == CH__WKT_DURATION, &where)
            : ch__json_scalar(arena, field, ch__slot_add(message, field, arena), json, &where);
    json_decref(json);
    return status;
}
