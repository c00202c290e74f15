/* header_limit.c: see header_limit.h, and RFC 9113 for the frames. */
#include "header_limit.h"

enum { PREFACE_BYTES = 24, FRAME_HEAD_BYTES = 9, HEADERS = 1, CONTINUATION = 9 };
enum {
    BLOCK_BYTES_MAX = 256 << 10, /* above gRPC's own limit, which tells the client what is wrong */
    FRAME_BYTES_LEAST = 4 << 10, /* a shorter frame costs gRPC as much, so it counts as this */
};

bool ch__header_limit_holds(struct ch__header_limit *limit, struct base_bytes next)
{
    uint64_t first = limit->seen;
    limit->seen += next.len;
    for (;;) {
        uint64_t at = PREFACE_BYTES + limit->frame_at;
        for (size_t i = 0; i < sizeof(limit->head); i++) {
            if (at + i >= limit->seen)
                return true;
            if (at + i >= first)
                limit->head[i] = next.data[at + i - first];
        }
        size_t len = (size_t)(limit->head[0] << 16 | limit->head[1] << 8 | limit->head[2]);
        uint8_t type = limit->head[3];
        limit->frame_at += FRAME_HEAD_BYTES + len;
        if (type == HEADERS)
            limit->block_bytes = 0;
        if (type == HEADERS || type == CONTINUATION)
            limit->block_bytes += len > FRAME_BYTES_LEAST ? len : FRAME_BYTES_LEAST;
        if (limit->block_bytes > BLOCK_BYTES_MAX)
            return false;
    }
}
