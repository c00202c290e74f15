/* base/run.h: a run is a byte string of rows with one cell each, with prefix-compressed keys. The
 * format is public, so that a server can pass a run on to its own client without reading it.
 *
 *   row = four varints (shared, length of rest, length of value, timestamp), rest, value
 *
 * A key is `shared` bytes of the key before, and then `rest`. No function here waits. */
#ifndef BASE_RUN_H
#define BASE_RUN_H

#include "base/codec.h"

enum { BASE_RUN_HEAD_MAX = 40 };

struct base_run_row {
    size_t shared;
    struct base_bytes rest, value;
    int64_t timestamp_us;
};

/* Names a prefix of keys, so that a scan can pass over all but the first key with each prefix. */
struct base_prefix_rule {
    size_t skip;              /* The prefix has at least so many bytes. 0: there is no rule. */
    struct base_bytes marker; /* It ends with the first such bytes behind those. May be empty. */
};

/* The result is empty if the key is too short, or lacks the marker. */
static inline struct base_bytes base_prefix_of(struct base_prefix_rule rule, struct base_bytes key)
{
    if (rule.skip == 0 || key.len < rule.skip)
        return BASE_BYTES_EMPTY;
    const uint8_t *at = key.data + rule.skip;
    if (rule.marker.len > 0)
        at = memmem(at, key.len - rule.skip, rule.marker.data, rule.marker.len);
    return at ? base_bytes(key.data, (size_t)(at - key.data) + rule.marker.len) : BASE_BYTES_EMPTY;
}

/* The length of the common prefix of two strings of `len` bytes, which is at least `at`. */
static inline size_t base_run_shared(const uint8_t *a, const uint8_t *b, size_t at, size_t len)
{
    if (at < len && a[at] != b[at])
        return at;
    for (; at + 8 <= len; at += 8) {
        uint64_t different = base_get_le64(a + at) ^ base_get_le64(b + at);
        if (different)
            return at + (size_t)__builtin_ctzll(different) / 8;
    }
    while (at < len && a[at] == b[at])
        at++;
    return at;
}

/* A varint of base/codec.h, without a call. */
static inline uint8_t *base_run_put_number(uint8_t *at, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at = (uint8_t)number;
    return at + 1;
}

static inline void base_run_put(struct base_buf *run, const struct base_run_row *row)
{
    size_t most = BASE_RUN_HEAD_MAX + row->rest.len + row->value.len;
    if (!run->data || run->cap - run->len < most)
        base_buf_reserve(run, most);
    uint8_t *at = base_run_put_number(run->data + run->len, row->shared);
    at = base_run_put_number(at, row->rest.len);
    at = base_run_put_number(at, row->value.len);
    at = base_run_put_number(at, (uint64_t)row->timestamp_us);
    if (row->rest.len)
        memcpy(at, row->rest.data, row->rest.len);
    if (row->value.len)
        memcpy(at + row->rest.len, row->value.data, row->value.len);
    run->len = (size_t)(at - run->data) + row->rest.len + row->value.len;
}

/* Takes the first row, which borrows the bytes. The caller checks `shared`. False: it is
 * malformed. */
static inline bool base_run_take(struct base_bytes *run, struct base_run_row *row)
{
    uint64_t shared, rest, value, timestamp;
    const uint8_t *head = run->data;
    if (run->len >= 4 && !(base_get_le32(head) & 0x80808080)) { /* each number has one byte */
        shared = head[0];
        rest = head[1];
        value = head[2];
        timestamp = head[3];
        *run = base_bytes(head + 4, run->len - 4);
    } else if (!base_take_varint(run, &shared) || !base_take_varint(run, &rest) ||
               !base_take_varint(run, &value) || !base_take_varint(run, &timestamp)) {
        return false;
    }
    if (rest > run->len || value > run->len - rest)
        return false;
    *row = (struct base_run_row){
        shared, { run->data, rest }, { run->data + rest, value }, (int64_t)timestamp
    };
    *run = base_bytes(run->data + rest + value, run->len - rest - value);
    return true;
}

#endif
