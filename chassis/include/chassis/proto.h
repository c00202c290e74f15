/* chassis/proto.h: protobuf messages as our code generator writes them, with checked decoding,
 * encoding and JSON.
 *
 * Every `string` and `bytes` field is a ProtobufCBinaryData in C (pointer and length), so a NUL
 * inside is data. The generator marks fields in `reserved_flags` of their descriptor.
 * CH_FIELD_STRING is for those that the .proto calls `string`: their UTF-8 is checked, and JSON
 * tells text from base64. CH_FIELD_MAP is for a `map<>`, in C an array of entries with key and
 * value. `reserved2` is the field's JSON name. A proto3 `optional x` is a oneof `_x` of one member.
 * Messages are decoded into an arena and never freed alone. No function here may wait. */
#ifndef CHASSIS_PROTO_H
#define CHASSIS_PROTO_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/status.h"

/* In ProtobufCFieldDescriptor.reserved_flags. */
#define CH_FIELD_STRING 1u
#define CH_FIELD_MAP 2u

/* A .proto file as server reflection hands it out. protoc-gen-strata writes it as `const struct
 * ch_proto_file <package_path_file>__file`, e.g. google__datastore__v1__datastore__file. */
struct ch_proto_file {
    const char *name; /* "google/datastore/v1/datastore.proto" */
    struct base_bytes
        descriptor; /* serialized google.protobuf.FileDescriptorProto, as written in the .proto */
    const struct ch_proto_file *const *imports;
    size_t import_count;
    /* Every message that the file defines, the nested ones too. The list ends with NULL. */
    const ProtobufCMessageDescriptor *const *messages;
};

/* One RPC method. Written by protoc-gen-strata. */
struct ch_method {
    const char *path; /* "/google.datastore.v1.Datastore/Lookup": the gRPC path */
    const char *name; /* "Lookup" */
    const ProtobufCMessageDescriptor *request, *reply;
    bool client_streaming, server_streaming;
    bool idempotent; /* idempotency_level is NO_SIDE_EFFECTS or IDEMPOTENT: may be sent again */
};

/* One service: `const struct ch_service google__datastore__v1__datastore__service`, and an enum of
 * method indexes: GOOGLE__DATASTORE__V1__DATASTORE__LOOKUP … */
struct ch_service {
    const char *name; /* "google.datastore.v1.Datastore" */
    const struct ch_method *methods;
    size_t method_count;
    const struct ch_proto_file *file;
};

/* ---- bytes <-> message ---- */

enum { CH_PROTO_DEPTH_MAX = 100 }; /* nesting a decoder accepts; protobuf's own default */

/* Decodes into `arena`; the message and all it points to live as long as the arena. An iterative
 * scan, driven by the descriptor, first checks the wire format, the nesting depth and the UTF-8 of
 * strings. INVALID_ARGUMENT names the message and field ("Entity.properties.value: …"). Unknown
 * fields are kept and written back. As the protobuf spec says, a singular submessage that arrives
 * in pieces is merged, and a duplicate map key's last value wins. A map entry always has its value
 * message, even when the peer left it out. */
struct base_status ch_proto_decode(const ProtobufCMessageDescriptor *descriptor,
                                   struct base_bytes bytes, struct base_arena *arena,
                                   ProtobufCMessage **message) BASE_MUST_CHECK;

/* Appends the encoded message. A NULL message encodes as nothing; a NULL among repeated messages is
 * a bug. A plain double (neither optional nor in a oneof) of -0.0 is left out like 0, as protobuf-c
 * does. */
void ch_proto_encode(const ProtobufCMessage *message, struct base_buf *out);
struct base_bytes ch_proto_bytes(struct base_arena *arena, const ProtobufCMessage *message);
/* The message as a google.protobuf.Any. It is in the part env, which links that type. */
struct Google__Protobuf__Any *ch_any_of(struct base_arena *arena, const ProtobufCMessage *message);
size_t ch_proto_size(const ProtobufCMessage *message);
/* A deep copy in `arena`. */
ProtobufCMessage *ch_proto_copy(const ProtobufCMessage *message, struct base_arena *arena);
/* Sets one field in `to` to what it is in `from`, a message of the same type. `path` names the
 * field as a google.protobuf.FieldMask does ("a.b"; either spelling). `to` shares memory with
 * `from` afterwards. INVALID_ARGUMENT: there is no such field. */
struct base_status ch_proto_set_path(ProtobufCMessage *to, const ProtobufCMessage *from,
                                     struct base_bytes path,
                                     struct base_arena *arena) BASE_MUST_CHECK;
/* Whether two messages of one descriptor encode to the same bytes. */
bool ch_proto_equal(const ProtobufCMessage *a, const ProtobufCMessage *b);

static inline struct base_bytes ch_bytes_of(ProtobufCBinaryData data)
{
    return base_bytes(data.data, data.len);
}
/* Copies nothing: the message points at the same memory. */
static inline ProtobufCBinaryData ch_data_of(struct base_bytes bytes)
{
    return (ProtobufCBinaryData){ bytes.len, (uint8_t *)bytes.data };
}
static inline ProtobufCBinaryData ch_data_str(const char *text)
{
    return ch_data_of(base_bytes_str(text));
}
/* A message of `type` in an arena, initialised: CH_MESSAGE(arena, Google__Datastore__V1__Key,
 * google__datastore__v1__key). */
#define CH_MESSAGE(arena, Type, prefix)                              \
    ({                                                               \
        Type *ch_message_ = base_arena_alloc((arena), sizeof(Type)); \
        prefix##__init(ch_message_);                                 \
        ch_message_;                                                 \
    })

/* ---- message <-> JSON (proto3 JSON mapping, over jansson) ---- */

/* Parses proto3 JSON: lowerCamelCase or original names, int64 as string or number, enums by name or
 * number, bytes in either base64, RFC 3339 timestamps, durations, wrappers, NullValue, Struct, maps
 * as objects. INVALID_ARGUMENT names the path of the bad value. An unknown field and a oneof that
 * is set twice are errors too. An Any is read and written as {"@type", "value"} with the value in
 * base64. A uint64 over 2^63 must be a string. */
struct base_status ch_proto_from_json(const ProtobufCMessageDescriptor *descriptor,
                                      struct base_bytes json, struct base_arena *arena,
                                      ProtobufCMessage **message) BASE_MUST_CHECK;
/* Appends proto3 JSON: defaults left out, 64-bit integers as strings, enums by name, or by number
 * when asked. Fails and appends nothing when JSON cannot hold a value: a Timestamp out of range, a
 * string that is not UTF-8. */
struct base_status ch_proto_to_json(const ProtobufCMessage *message, bool enum_numbers,
                                    struct base_buf *out) BASE_MUST_CHECK;

#endif
