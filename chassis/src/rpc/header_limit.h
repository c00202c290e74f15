/* header_limit.h (private to chassis): follows the frames that an HTTP/2 client sends, to see
 * headers that do not end. Pure.
 *
 * gRPC 1.51 applies its limit only to a header that is complete. Until then it copies all that it
 * has of it for each further frame. A few megabytes from a stranger stop the loop for minutes. */
#ifndef CHASSIS_HEADER_LIMIT_H
#define CHASSIS_HEADER_LIMIT_H

#include "base/bytes.h"

/* A zeroed one stands before the connection's first byte. */
struct ch__header_limit {
    uint64_t seen, frame_at; /* bytes of the connection; frame_at: counted after the preface */
    uint8_t head[4];         /* that frame's length and type */
    size_t block_bytes;      /* of the last HEADERS frame and its continuations */
};

/* Takes the connection's next bytes. False: the headers of one call are far too long. */
bool ch__header_limit_holds(struct ch__header_limit *limit, struct base_bytes next);

#endif
