/* chunk_wire.c: see chunk_wire.h. */
#include "chunk_wire.h"

#include "chassis/proto.h"

typedef Google__Bigtable__V2__ReadRowsResponse__CellChunk cell_chunk;

/* A tag is a field's number in bigtable.proto, and its wire type. Each of these fits into a
 * byte. */
enum { VARINT = 0, BYTES = 2 };
enum : uint8_t {
    TAG_CHUNK = 1 << 3 | BYTES,
    TAG_ROW_KEY = 1 << 3 | BYTES,
    TAG_FAMILY = 2 << 3 | BYTES,
    TAG_QUALIFIER = 3 << 3 | BYTES,
    TAG_TIMESTAMP = 4 << 3 | VARINT,
    TAG_VALUE = 6 << 3 | BYTES,
    TAG_COMMIT = 9 << 3 | VARINT,
    TAG_WRAPPED = 1 << 3 | BYTES, /* It is the only field of a StringValue or BytesValue. */
};

/* ---- Sizes include the tag. Protocol Buffers leave out a field that is zero or empty. ---- */

static size_t varint_size(uint64_t number)
{
    return (size_t)(70 - __builtin_clzll(number | 1)) / 7;
}

static size_t field_size(size_t len)
{
    return 1 + varint_size(len) + len;
}

static size_t bytes_size(ProtobufCBinaryData bytes)
{
    return bytes.len ? field_size(bytes.len) : 0;
}

static size_t chunk_size(const cell_chunk *chunk)
{
    return bytes_size(chunk->row_key) +
           (chunk->family_name ? field_size(bytes_size(chunk->family_name->value)) : 0) +
           (chunk->qualifier ? field_size(bytes_size(chunk->qualifier->value)) : 0) +
           (chunk->timestamp_micros ? 1 + varint_size((uint64_t)chunk->timestamp_micros) : 0) +
           bytes_size(chunk->value) + (chunk->row_status_case ? 2 : 0);
}

/* ---- Each of these writes at `at`, and returns the end of what it has written. ---- */

static uint8_t *put_number(uint8_t *at, uint8_t tag, uint64_t number)
{
    *at++ = tag;
    for (; number >= 0x80; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at++ = (uint8_t)number;
    return at;
}

static uint8_t *put_bytes(uint8_t *at, uint8_t tag, ProtobufCBinaryData bytes)
{
    if (bytes.len == 0)
        return at;
    at = put_number(at, tag, bytes.len);
    return (uint8_t *)memcpy(at, bytes.data, bytes.len) + bytes.len;
}

static uint8_t *put_wrapped(uint8_t *at, uint8_t tag, ProtobufCBinaryData bytes)
{
    return put_bytes(put_number(at, tag, bytes_size(bytes)), TAG_WRAPPED, bytes);
}

static uint8_t *put_chunk(uint8_t *at, const cell_chunk *chunk)
{
    at = put_number(at, TAG_CHUNK, chunk_size(chunk));
    at = put_bytes(at, TAG_ROW_KEY, chunk->row_key);
    if (chunk->family_name)
        at = put_wrapped(at, TAG_FAMILY, chunk->family_name->value);
    if (chunk->qualifier)
        at = put_wrapped(at, TAG_QUALIFIER, chunk->qualifier->value);
    if (chunk->timestamp_micros)
        at = put_number(at, TAG_TIMESTAMP, (uint64_t)chunk->timestamp_micros);
    at = put_bytes(at, TAG_VALUE, chunk->value);
    if (chunk->row_status_case)
        at = put_number(at, TAG_COMMIT, chunk->commit_row != 0);
    return at;
}

/* ---- messages ---- */

/* Whether the chunk has only those fields that have a tag above. */
static bool is_plain(const cell_chunk *chunk)
{
    return chunk->n_labels == 0 && chunk->value_size == 0 && chunk->base.n_unknown_fields == 0 &&
           chunk->row_status_case !=
               GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_RESET_ROW;
}

void tab_chunks_encode(const Google__Bigtable__V2__ReadRowsResponse *message, struct base_buf *out)
{
    bool plain = message->last_scanned_row_key.len == 0 && !message->request_stats &&
                 message->base.n_unknown_fields == 0;
    size_t size = 0;
    for (size_t i = 0; plain && i < message->n_chunks; i++) {
        plain = is_plain(message->chunks[i]);
        size += field_size(chunk_size(message->chunks[i]));
    }
    if (!plain) {
        ch_proto_encode(&message->base, out);
        return;
    }
    uint8_t *at = base_buf_extend(out, size);
    for (size_t i = 0; i < message->n_chunks; i++)
        at = put_chunk(at, message->chunks[i]);
    BASE_ASSERT(at == out->data + out->len);
}
