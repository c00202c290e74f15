/* chassis/proto_transcode.h: JSON from an encoded message, without building the message. */
#ifndef CHASSIS_PROTO_TRANSCODE_H
#define CHASSIS_PROTO_TRANSCODE_H

#include "chassis/proto.h"

/* For bytes from ch_proto_encode, it appends what ch_proto_decode and ch_proto_to_json would. Any
 * other bytes are safe, but the text may then have default values, a map's key twice, or two
 * members of a oneof. `scratch` gets the parts that have to be decoded. */
struct base_status ch_proto_transcode(const ProtobufCMessageDescriptor *type,
                                      struct base_bytes bytes, struct base_arena *scratch,
                                      struct base_buf *out) BASE_MUST_CHECK;

#endif
