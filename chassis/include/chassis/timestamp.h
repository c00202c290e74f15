/* chassis/timestamp.h: a protobuf Timestamp as text. */
#ifndef CHASSIS_TIMESTAMP_H
#define CHASSIS_TIMESTAMP_H

#include "base/bytes.h"
#include "base/status.h"

/* Reads RFC 3339 as protobuf's JSON has it, such as 2024-02-29T12:00:00.5+01:00. False: the text is
 * no such time in the years 1 to 9999. */
bool ch_timestamp_from_text(struct base_bytes text, int64_t *seconds,
                            int32_t *nanos) BASE_MUST_CHECK;

#endif
