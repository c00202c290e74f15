/* proto_types.h (private to chassis): finds the type of a google.protobuf.Any by its full name,
 * such as "google.rpc.RetryInfo". protobuf-c has no registry of types, but our generator lists the
 * messages of each .proto file. Every lookup returns NULL for a name that it does not know. */
#ifndef CHASSIS_PROTO_TYPES_H
#define CHASSIS_PROTO_TYPES_H

#include "chassis/proto.h"

/* `types` ends with NULL, or is NULL. */
const ProtobufCMessageDescriptor *ch__type_in_list(const ProtobufCMessageDescriptor *const *types,
                                                   struct base_bytes name);
/* Also looks in the files that this one imports, at any depth. `file` may be NULL. */
const ProtobufCMessageDescriptor *ch__type_in_file(const struct ch_proto_file *file,
                                                   struct base_bytes name);

struct ch__type_resolver {
    /* It is called once for each Any, so a message without one costs no lookup. */
    const ProtobufCMessageDescriptor *(*find)(const void *self, struct base_bytes name);
    const void *self;
};

/* As ch_proto_to_json_typed, with the types that the resolver finds. */
struct base_status ch__proto_to_json_resolved(const ProtobufCMessage *message, bool enum_numbers,
                                              struct ch__type_resolver resolver,
                                              struct base_buf *out) BASE_MUST_CHECK;

#endif
