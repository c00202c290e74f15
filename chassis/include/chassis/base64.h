/* chassis/base64.h: bytes as text, for protocols that have only a string for them. */
#ifndef CHASSIS_BASE64_H
#define CHASSIS_BASE64_H

#include "base/bytes.h"

/* Encodes with the standard alphabet and padding. The result is in `arena`. */
struct base_bytes ch_base64_of(struct base_arena *arena, struct base_bytes bytes);

#endif
