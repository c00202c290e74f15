/* chassis/base64.h: bytes as text, for protocols that have only a string for them. */
#ifndef CHASSIS_BASE64_H
#define CHASSIS_BASE64_H

#include "base/bytes.h"
#include "base/status.h"

/* Encodes with the standard alphabet and padding. The result is in `arena`. */
struct base_bytes ch_base64_of(struct base_arena *arena, struct base_bytes bytes);
/* Decodes the standard alphabet and the URL-safe one, padded or not. The result is in `arena`. */
bool ch_base64_take(struct base_bytes text, struct base_arena *arena,
                    struct base_bytes *bytes) BASE_MUST_CHECK;

#endif
