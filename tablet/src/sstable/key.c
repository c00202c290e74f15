/* key.c: see key.h. */
#include "key.h"

#include "key_step.h"

enum { TAG_DELETE = 1, TAG_INSIDE = TAB_TAG_INSIDE, SEQ_BYTES = 8, TS_BYTES = 8, ID_BYTES = 4 };

static void put_seq(struct base_buf *out, uint64_t seq)
{
    base_buf_put_be64(out, ~seq);
}

void tab_key_put_row(struct base_buf *out, struct base_bytes row)
{
    base_buf_put_ordered(out, row);
}

void tab_key_put_row_delete(struct base_buf *out, struct base_bytes row, uint64_t seq)
{
    base_buf_put_ordered(out, row);
    base_buf_put_u8(out, TAG_DELETE);
    put_seq(out, seq);
}

/* Ends with the tag that follows the family. */
static void put_family(struct base_buf *out, struct base_bytes row, struct base_bytes family,
                       uint32_t id, uint8_t tag)
{
    base_buf_put_ordered(out, row);
    uint8_t *at = base_buf_extend(out, 1 + family.len + 1 + ID_BYTES + 1);
    *at++ = TAG_INSIDE;
    for (size_t i = 0; i < family.len; i++)
        *at++ = family.data[i];
    *at++ = 0;
    base_put_le32(at, __builtin_bswap32(id));
    at[ID_BYTES] = tag;
}

void tab_key_put_family_delete(struct base_buf *out, struct base_bytes row,
                               struct base_bytes family, uint32_t id, uint64_t seq)
{
    put_family(out, row, family, id, TAG_DELETE);
    put_seq(out, seq);
}

void tab_key_put_column_delete(struct base_buf *out, struct base_bytes row,
                               struct base_bytes family, uint32_t id, struct base_bytes qualifier,
                               uint64_t seq)
{
    put_family(out, row, family, id, TAG_INSIDE);
    base_buf_put_ordered(out, qualifier);
    base_buf_put_u8(out, TAG_DELETE);
    put_seq(out, seq);
}

void tab_key_put_cell(struct base_buf *out, struct base_bytes row, struct base_bytes family,
                      uint32_t id, struct base_bytes qualifier, int64_t timestamp_us, uint64_t seq)
{
    put_family(out, row, family, id, TAG_INSIDE);
    base_buf_put_ordered(out, qualifier);
    uint8_t *at = base_buf_extend(out, 1 + TS_BYTES + SEQ_BYTES);
    at[0] = TAG_INSIDE;
    base_put_be64(at + 1, ~((uint64_t)timestamp_us ^ (1ULL << 63)));
    base_put_be64(at + 1 + TS_BYTES, ~seq);
}

struct base_bytes tab_key_family_prefix(const struct tab_key *key)
{
    return base_bytes(key->row.data, key->row.len + 1 + key->family.len + 1 + ID_BYTES);
}

void tab_key_seek_family(struct base_buf *out, const struct tab_key *key, struct base_bytes name)
{
    base_buf_set(out, key->row);
    base_buf_put_u8(out, TAG_INSIDE);
    base_buf_put_bytes(out, name);
}

void tab_key_seek_column(struct base_buf *out, const struct tab_key *key,
                         struct base_bytes qualifier)
{
    base_buf_set(out, tab_key_family_prefix(key));
    base_buf_put_u8(out, TAG_INSIDE);
    base_buf_put_ordered(out, qualifier);
}

void tab_key_seek_time(struct base_buf *out, const struct tab_key *key, int64_t timestamp_us)
{
    base_buf_set(out, key->column);
    base_buf_put_u8(out, TAG_INSIDE);
    base_buf_put_be64(out, ~((uint64_t)timestamp_us ^ (1ULL << 63)));
}

void tab_key_seek_past(struct base_buf *out, struct base_bytes prefix)
{
    base_buf_set(out, prefix);
    base_buf_put_u8(out, 0xff);
}

void tab_key_set_seq(uint8_t *key, size_t len, uint64_t seq)
{
    BASE_ASSERT(len > SEQ_BYTES);
    base_put_be64(key + len - SEQ_BYTES, ~seq);
}

uint64_t tab_key_seq(struct base_bytes key)
{
    return key.len > SEQ_BYTES ? ~base_get_be64(key.data + key.len - SEQ_BYTES) : 0;
}

/* The length of the ordered string that `in` begins with, end mark included; 0: there is none.
 * Keys with numbers have many escaped zeros, so it tests eight places at a time for a zero that
 * no FF follows. */
static size_t ordered_len(struct base_bytes in)
{
    const uint64_t ones = UINT64_MAX / 0xff, low = 0x7f * ones;
    size_t at = 0;
    for (; at + 8 < in.len; at += 8) {
        uint64_t word = base_get_le64(in.data + at), next = ~base_get_le64(in.data + at + 1);
        uint64_t ends = ~(((word & low) + low) | word | low) & (((next & low) + low) | next);
        if (ends) {
            at += (size_t)__builtin_ctzll(ends) / 8;
            break;
        }
    }
    for (; at + 1 < in.len; at++)
        if (in.data[at] == 0 && in.data[at + 1] != 0xff)
            return in.data[at + 1] == 1 ? at + 2 : 0;
    return 0;
}

struct base_bytes tab_key_row(struct base_bytes key)
{
    return base_bytes(key.data, ordered_len(key));
}

bool tab_key_next_row(struct base_bytes key, struct base_buf *encoded, struct base_buf *plain)
{
    size_t common = base_run_shared(encoded->data, key.data, 0,
                                    encoded->len < key.len ? encoded->len : key.len);
    return tab_key_next_row_from(key, &common, encoded, plain);
}

bool tab_key_parse_cell(struct base_bytes key, size_t row_len, struct base_bytes column,
                        size_t family_len, struct tab_key *parsed)
{
    size_t end = row_len + column.len, qualifier = row_len + 1 + family_len + 1 + ID_BYTES + 1;
    if (!tab_key_is_cell_of(key, row_len, column, &parsed->timestamp_us, &parsed->seq))
        return false;
    parsed->kind = TAB_CELL;
    parsed->row = base_bytes(key.data, row_len);
    parsed->column = base_bytes(key.data, end);
    parsed->family = base_bytes(key.data + row_len + 1, family_len);
    parsed->family_id = __builtin_bswap32(base_get_le32(key.data + qualifier - 1 - ID_BYTES));
    parsed->qualifier = base_bytes(key.data + qualifier, end - 2 - qualifier);
    return true;
}

static bool parse_column(struct base_bytes rest, struct base_bytes key, struct tab_key *parsed)
{
    size_t len = ordered_len(rest);
    if (len == 0)
        return false;
    parsed->qualifier = base_bytes(rest.data, len - 2);
    parsed->column = base_bytes(key.data, (size_t)(rest.data - key.data) + len);
    rest = base_bytes(rest.data + len, rest.len - len);
    if (rest.len == 1 + SEQ_BYTES && rest.data[0] == TAG_DELETE) {
        parsed->kind = TAB_COLUMN_DELETE;
    } else if (rest.len == 1 + TS_BYTES + SEQ_BYTES && rest.data[0] == TAG_INSIDE) {
        parsed->kind = TAB_CELL;
        parsed->timestamp_us = (int64_t)(~base_get_be64(rest.data + 1) ^ (1ULL << 63));
    } else {
        return false;
    }
    return true;
}

bool tab_key_parse(struct base_bytes key, struct tab_key *parsed)
{
    return tab_key_parse_in_row(key, ordered_len(key), parsed);
}

bool tab_key_parse_in_row(struct base_bytes key, size_t row_len, struct tab_key *parsed)
{
    if (row_len == 0 || key.len < row_len + 1 + SEQ_BYTES)
        return false;
    parsed->row = base_bytes(key.data, row_len);
    parsed->seq = tab_key_seq(key);
    struct base_bytes rest = base_bytes(key.data + row_len + 1, key.len - row_len - 1);
    if (key.data[row_len] == TAG_DELETE) {
        parsed->kind = TAB_ROW_DELETE;
        return rest.len == SEQ_BYTES;
    }
    const uint8_t *zero = memchr(rest.data, 0, rest.len);
    if (key.data[row_len] != TAG_INSIDE || !zero)
        return false;
    parsed->family = base_bytes(rest.data, (size_t)(zero - rest.data));
    size_t used = parsed->family.len + 1 + ID_BYTES + 1;
    if (rest.len < used + SEQ_BYTES)
        return false;
    parsed->family_id =
        (uint32_t)zero[1] << 24 | (uint32_t)zero[2] << 16 | (uint32_t)zero[3] << 8 | zero[4];
    rest = base_bytes(rest.data + used, rest.len - used);
    if (zero[5] == TAG_DELETE) {
        parsed->kind = TAB_FAMILY_DELETE;
        return rest.len == SEQ_BYTES;
    }
    return zero[5] == TAG_INSIDE && parse_column(rest, key, parsed);
}

struct base_bytes tab_key_plain(struct base_bytes encoded, bool end_mark, struct base_buf *scratch)
{
    if (end_mark) {
        BASE_ASSERT(encoded.len >= 2);
        encoded.len -= 2;
    }
    if (encoded.len == 0 || !memchr(encoded.data, 0, encoded.len))
        return encoded;
    base_buf_clear(scratch);
    uint8_t *out = base_buf_extend(scratch, encoded.len);
    for (size_t i = 0; i < encoded.len; i++) {
        *out++ = encoded.data[i];
        i += encoded.data[i] == 0; /* an escaped zero: 00 FF */
    }
    scratch->len = (size_t)(out - scratch->data);
    return base_buf_bytes(scratch);
}
