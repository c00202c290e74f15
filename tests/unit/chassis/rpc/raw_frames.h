/* raw_frames.h: for a test that writes HTTP/2's frames to a socket itself. */
#ifndef RAW_FRAMES_H
#define RAW_FRAMES_H

#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/codec.h"
#include "base/status.h"

enum { DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
enum { FRAME_MAX = 16384, USUAL = 6 };

static inline void put_number(struct base_buf *out, uint64_t value, int bytes)
{
    while (bytes-- > 0)
        base_buf_put(out, &(uint8_t){ (uint8_t)(value >> 8 * bytes) }, 1);
}

static inline void put_frame(struct base_buf *out, int type, int flags, uint32_t stream,
                             struct base_bytes body)
{
    put_number(out, body.len << 16 | (size_t)type << 8 | (size_t)flags, 5);
    put_number(out, stream, 4);
    base_buf_put(out, body.data, body.len);
}

static inline void put_greeting(struct base_buf *out)
{
    base_buf_put_str(out, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    put_frame(out, SETTINGS, 0, 0, BASE_BYTES_EMPTY);
}

/* The length of a string in HPACK. */
static inline void put_length(struct base_buf *out, size_t len)
{
    put_number(out, len < 127 ? len : 127, 1);
    if (len < 127)
        return;
    for (len -= 127; len >= 128; len >>= 7)
        put_number(out, 128 | (len & 127), 1);
    put_number(out, len, 1);
}

/* A header as far as its value. `indexed`: the server adds it to its table. */
static inline void put_name(struct base_buf *out, bool indexed, const char *name, size_t value_len)
{
    put_number(out, indexed ? 0x40 : 0, 1);
    put_length(out, strlen(name));
    base_buf_put_str(out, name);
    put_length(out, value_len);
}

static inline void put_header(struct base_buf *out, bool indexed, const char *name,
                              const char *value)
{
    put_name(out, indexed, name, strlen(value));
    base_buf_put_str(out, value);
}

/* One of the headers that every call has. */
static inline void put_usual_header(struct base_buf *out, bool indexed, size_t which,
                                    const char *path)
{
    const char *usual[USUAL][2] = { { ":method", "POST" }, { ":scheme", "http" },
                                    { ":path", path },     { ":authority", "a" },
                                    { "te", "trailers" },  { "content-type", "application/grpc" } };
    put_header(out, indexed, usual[which][0], usual[which][1]);
}

static inline void put_filler(struct base_buf *out, int byte, size_t len)
{
    if (len > 0)
        memset(base_buf_extend(out, len), byte, len);
}

/* Cuts the headers of a call into frames of `step` bytes, and empties `block`. */
static inline void put_block(struct base_buf *out, uint32_t stream, int flags,
                             struct base_buf *block, size_t step)
{
    size_t at = 0;
    do {
        size_t len = block->len - at < step ? block->len - at : step;
        put_frame(out, at ? CONTINUATION : HEADERS,
                  flags & ((at ? 0 : END_STREAM) | (at + len == block->len ? END_HEADERS : 0)),
                  stream, len ? base_bytes(block->data + at, len) : BASE_BYTES_EMPTY);
        at += len;
    } while (at < block->len);
    base_buf_free(block);
}

static inline void put_begin(struct base_buf *out, uint32_t stream, const char *path)
{
    struct base_buf block = { 0 };
    for (size_t k = 0; k < USUAL; k++)
        put_usual_header(&block, false, k, path);
    put_block(out, stream, END_HEADERS, &block, FRAME_MAX);
}

static inline int connect_from(const char *from, const char *address)
{
    struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(from) };
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    BASE_ASSERT(fd >= 0 && bind(fd, (struct sockaddr *)&own, sizeof(own)) == 0);
    BASE_ASSERT(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ 60 }, sizeof(struct timeval));
    return fd;
}

#endif
