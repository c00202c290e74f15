/* key_step.h: what a scan does with each key (key.h), inline. No function here waits. */
#ifndef TAB_KEY_STEP_H
#define TAB_KEY_STEP_H

#include "base/run.h"
#include "key.h"

enum { TAB_TAG_INSIDE = 2 };

static inline size_t tab_key_count_nonzero(const uint8_t *bytes, size_t at, size_t end)
{
    const uint64_t ones = UINT64_MAX / 0xff, low = 0x7f * ones;
    size_t count = 0;
    for (; at + 8 <= end; at += 8) {
        uint64_t word = base_get_le64(bytes + at);
        uint64_t flags = (((word & low) + low) | word) >> 7 & ones;
        count += flags * ones >> 56; /* the sum of its bytes */
    }
    for (; at < end; at++)
        count += bytes[at] != 0;
    return count;
}

/* As tab_key_next_row, if the key is known to begin with *common bytes of `encoded`. *common
 * becomes the number of bytes that have stayed in `plain`. */
static inline bool tab_key_next_row_from(struct base_bytes key, size_t *common,
                                         struct base_buf *encoded, struct base_buf *plain)
{
    size_t old = encoded->len ? encoded->len - 2 : 0, at = *common < old ? *common : old;
    at -= at > 0 && key.data[at - 1] == 0; /* not into the middle of an escaped zero */
    size_t len = *common = plain->len - tab_key_count_nonzero(encoded->data, at, old);
    if (encoded->cap < key.len || plain->cap < key.len) {
        base_buf_reserve(encoded, key.len);
        base_buf_reserve(plain, key.len);
    }
    uint8_t *copy = encoded->data, *out = plain->data;
    for (; at + 1 < key.len; at++) {
        uint8_t byte = copy[at] = key.data[at];
        if (byte == 0) {
            at++;
            copy[at] = key.data[at];
            if (key.data[at] == 1) {
                encoded->len = at + 1;
                plain->len = len;
                return true;
            }
            if (key.data[at] != 0xff)
                break;
        }
        out[len++] = byte;
    }
    encoded->len = plain->len = 0;
    return false;
}

static inline bool tab_key_equal(const uint8_t *a, const uint8_t *b, size_t len)
{
    if (len < 8 || len > 16)
        return memcmp(a, b, len) == 0;
    return base_get_le64(a) == base_get_le64(b) &&
           base_get_le64(a + len - 8) == base_get_le64(b + len - 8);
}

/* The timestamp of a cell's key. For any other key the number means nothing. */
static inline int64_t tab_key_cell_time(struct base_bytes key)
{
    const size_t tail = sizeof(int64_t) + sizeof(uint64_t);
    return key.len < tail ? 0 : (int64_t)(~base_get_be64(key.data + key.len - tail) ^ (1ULL << 63));
}

/* Whether a key is a cell of a known column, and if so, its timestamp and its number. */
static inline bool tab_key_is_cell_of(struct base_bytes key, size_t row_len,
                                      struct base_bytes column, int64_t *timestamp_us,
                                      uint64_t *seq)
{
    size_t end = row_len + column.len;
    if (key.len != end + 1 + sizeof(*timestamp_us) + sizeof(*seq) ||
        key.data[end] != TAB_TAG_INSIDE ||
        !tab_key_equal(key.data + row_len, column.data, column.len))
        return false;
    *timestamp_us = (int64_t)(~base_get_be64(key.data + end + 1) ^ (1ULL << 63));
    *seq = ~base_get_be64(key.data + key.len - sizeof(*seq));
    return true;
}

#endif
