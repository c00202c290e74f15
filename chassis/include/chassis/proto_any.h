/* chassis/proto_any.h: proto3 JSON of messages that hold a google.protobuf.Any. An Any only names
 * its type, and protobuf-c has no registry of types, so the caller lists those that may occur. */
#ifndef CHASSIS_PROTO_ANY_H
#define CHASSIS_PROTO_ANY_H

#include "chassis/proto.h"

/* As ch_proto_to_json, but an Any of one of `types` is written as "@type" and the fields of its
 * message. `types` ends with NULL. A type with a JSON form of its own, such as Timestamp, has that
 * form in "value". */
struct base_status ch_proto_to_json_typed(const ProtobufCMessage *message, bool enum_numbers,
                                          const ProtobufCMessageDescriptor *const *types,
                                          struct base_buf *out) BASE_MUST_CHECK;

#endif
