/* proto_text.h (private to chassis): sets fields from text, as the parts of a URL give it. */
#ifndef CHASSIS_PROTO_TEXT_H
#define CHASSIS_PROTO_TEXT_H

#include "chassis/proto.h"

/* Sets the field that `path` names ("table.name", in either spelling), or adds to a repeated one.
 * A FieldMask takes paths between commas. A Timestamp or a Duration takes its JSON form.
 * NOT_FOUND: there is no such field, and nothing was changed. INVALID_ARGUMENT: the text is no
 * value of the field. */
struct base_status ch__proto_set_text(ProtobufCMessage *message, struct base_bytes path,
                                      struct base_bytes text,
                                      struct base_arena *arena) BASE_MUST_CHECK;

#endif
