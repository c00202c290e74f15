/* plain_frames.h: writes frames of a commit log without compression, as they were below level 6
 * (tablet/src/log/log_format.h). The kind may be any number. */
#ifndef TESTS_PLAIN_FRAMES_H
#define TESTS_PLAIN_FRAMES_H

#include <sys/param.h>

#include "log/log_format.h"

/* Appends a batch, which is not empty, to the bytes of a file. Returns the size of its frames. */
static inline size_t plain_frames_put(struct base_buf *file, uint64_t batch, uint8_t kind,
                                      struct base_bytes payload)
{
    size_t first = file->len, pieces = howmany(payload.len, TAB_FRAME_PAYLOAD_MAX);
    BASE_ASSERT(pieces > 0);
    for (size_t piece = 0; piece < pieces; piece++) {
        size_t start = file->len, at = piece * TAB_FRAME_PAYLOAD_MAX;
        size_t len = MIN(payload.len - at, TAB_FRAME_PAYLOAD_MAX);
        base_buf_extend(file, TAB_FRAME_HEADER);
        base_buf_put_bytes(file, base_bytes(payload.data + at, len));
        uint8_t *frame = file->data + start;
        base_put_le32(frame, 0x474f4c54); /* "TLOG" */
        base_put_le64(frame + 8, start);
        base_put_le64(frame + 16, batch);
        base_put_le32(frame + 24, (uint32_t)len);
        base_put_le32(frame + 28, (uint32_t)(piece | pieces << 16));
        base_put_le32(frame + 32, 0);
        frame[36] = kind;
        base_put_le32(frame + 4, base_crc32c(0, frame + 8, TAB_FRAME_HEADER - 8 + len));
    }
    return file->len - first;
}

#endif
