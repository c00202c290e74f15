/* Bytes from anywhere into ch_proto_decode and ch_proto_from_json: nothing may crash, read outside
 * its bounds or run long, and whatever is accepted must come back the same when written and read
 * again, by us and by protobuf-c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/proto_lenient.h"
#include "chassis/proto_transcode.h"
#include "fuzz.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "google/datastore/v1/datastore.strata.h"
#include "strata/test/v1/everything.strata.h"

static const ProtobufCMessageDescriptor *const types[] = {
    &strata__test__v1__everything__descriptor,
    &strata__test__v1__older__descriptor,
    &google__datastore__v1__entity__descriptor,
    &google__datastore__v1__commit_request__descriptor,
    &google__datastore__v1__run_query_request__descriptor,
    &google__datastore__v1__lookup_response__descriptor,
    &google__bigtable__v2__mutate_rows_request__descriptor,
    &google__bigtable__v2__read_rows_request__descriptor,
    &google__bigtable__v2__read_rows_response__descriptor,
    &google__protobuf__struct__descriptor,
};
enum { TYPE_COUNT = sizeof(types) / sizeof(*types) };

static struct base_bytes encode_into(struct base_arena *arena, const ProtobufCMessage *message)
{
    struct base_buf out = { 0 };
    ch_proto_encode(message, &out);
    struct base_bytes bytes = base_bytes_dup(arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return bytes;
}

/* What we wrote, protobuf-c reads as the same: but for unknown fields, of which it refuses groups
 * and takes some of a wrong wire type for known ones. */
static bool undamaged;

static void check_with_protobuf_c(const ProtobufCMessageDescriptor *type, struct base_bytes bytes)
{
    ProtobufCMessage *theirs = protobuf_c_message_unpack(type, NULL, bytes.len, bytes.data);
    BASE_ASSERT(theirs);
    struct base_arena arena = { 0 };
    BASE_ASSERT(base_bytes_eq(encode_into(&arena, theirs), bytes));
    base_arena_free(&arena);
    protobuf_c_message_free_unpacked(theirs, NULL);
}

/* JSON does not carry unknown fields, and null in google.protobuf.Value's place says more than
 * nothing: so the second text must equal the first, not the message the message. */
static void check_json(const ProtobufCMessage *message)
{
    struct base_arena arena = { 0 };
    struct base_buf first = { 0 }, second = { 0 };
    struct base_status status = ch_proto_to_json(message, false, &first);
    if (!base_failed(status)) {
        ProtobufCMessage *again;
        status = ch_proto_from_json(message->descriptor, base_buf_bytes(&first), &arena, &again);
        if (!base_failed(status)) {
            status = ch_proto_to_json(again, false, &second);
            BASE_ASSERT(!base_failed(status));
            if (!base_bytes_eq(base_buf_bytes(&first), base_buf_bytes(&second)))
                fprintf(stderr, "%.*s\n%.*s\n", BASE_FMT(base_buf_bytes(&first)),
                        BASE_FMT(base_buf_bytes(&second)));
            BASE_ASSERT(base_bytes_eq(base_buf_bytes(&first), base_buf_bytes(&second)));
        }
    }
    base_status_free(&status);
    base_buf_free(&first);
    base_buf_free(&second);
    base_arena_free(&arena);
}

/* `message` NULL: the bytes are malformed. Otherwise they are its encoding. */
static void check_transcoder(const ProtobufCMessageDescriptor *type, struct base_bytes bytes,
                             const ProtobufCMessage *message, struct base_arena *arena)
{
    struct base_buf wanted = { 0 }, got = { 0 };
    bool good = message && base_status_drop(ch_proto_to_json(message, false, &wanted)) == BASE_OK;
    enum base_code code = base_status_drop(ch_proto_transcode(type, bytes, arena, &got));
    BASE_ASSERT(good == (code == BASE_OK));
    BASE_ASSERT(base_bytes_eq(base_buf_bytes(&wanted), base_buf_bytes(&got)));
    base_buf_free(&wanted);
    base_buf_free(&got);
}

static bool try_decode(const ProtobufCMessageDescriptor *type, struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message, *again;
    struct base_status status = ch_proto_decode(type, bytes, &arena, &message);
    bool accepted = !base_failed(status);
    if (accepted) {
        struct base_bytes encoded = encode_into(&arena, message);
        status = ch_proto_decode(type, encoded, &arena, &again);
        BASE_ASSERT(!base_failed(status));
        BASE_ASSERT(ch_proto_equal(message, again));
        BASE_ASSERT(ch_proto_equal(message, ch_proto_copy(message, &arena)));
        if (undamaged)
            check_with_protobuf_c(type, encoded);
        check_json(message);
        check_transcoder(type, encoded, again, &arena);
    } else {
        check_transcoder(type, bytes, NULL, &arena);
    }
    base_status_free(&status);
    base_arena_free(&arena);
    return accepted;
}

static bool try_json(const ProtobufCMessageDescriptor *type, struct base_bytes text)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    struct base_status status = ch_proto_from_lenient_json(type, text, &arena, &message);
    bool accepted = !base_failed(status);
    if (accepted) {
        struct base_bytes encoded = encode_into(&arena, message);
        ProtobufCMessage *again;
        status = ch_proto_decode(type, encoded, &arena, &again);
        BASE_ASSERT(!base_failed(status));
        check_json(again);
    }
    base_status_free(&status);
    base_arena_free(&arena);
    return accepted;
}

/* ---- random valid messages, written straight in wire format ---- */

static uint64_t random_number(void)
{
    switch (fuzz_below(4)) {
    case 0:
        return fuzz_below(4);
    case 1:
        return 0 - (uint64_t)fuzz_below(4);
    case 2:
        return fuzz_next() >> fuzz_below(64);
    default:
        return fuzz_next();
    }
}

static void put_varint(struct base_buf *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        base_buf_put_u8(out, (uint8_t)value | 0x80);
    base_buf_put_u8(out, (uint8_t)value);
}

static void put_text(struct base_buf *out, bool utf8)
{
    static const char *const pieces[] = {
        "", "a", "name", "\xc3\xa9", "\xf0\x9f\x98\x80", "\"\\", "2024-01-01T00:00:00Z"
    };
    struct base_buf text = { 0 };
    for (size_t n = fuzz_below(4); n > 0; n--)
        if (utf8)
            base_buf_put_str(&text, pieces[fuzz_below(sizeof(pieces) / sizeof(*pieces))]);
        else
            base_buf_put_u8(&text, (uint8_t)fuzz_next());
    put_varint(out, text.len);
    base_buf_put_bytes(out, base_buf_bytes(&text));
    base_buf_free(&text);
}

static int wire_of(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return 5;
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return 1;
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return 2;
    default:
        return 0;
    }
}

static void random_message(struct base_buf *out, const ProtobufCMessageDescriptor *type, int depth);

static void random_value(struct base_buf *out, const ProtobufCFieldDescriptor *field, int depth)
{
    uint64_t number = random_number();
    struct base_buf inner = { 0 };
    switch (wire_of(field)) {
    case 0:
        put_varint(out, number);
        break;
    case 1:
        base_buf_put(out, &number, 8);
        break;
    case 5:
        base_buf_put(out, &number, 4);
        break;
    default:
        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            put_text(out, field->reserved_flags & CH_FIELD_STRING);
            break;
        }
        random_message(&inner, field->descriptor, depth + 1);
        put_varint(out, inner.len);
        base_buf_put_bytes(out, base_buf_bytes(&inner));
        base_buf_free(&inner);
    }
}

static void random_packed(struct base_buf *out, const ProtobufCFieldDescriptor *field)
{
    struct base_buf inner = { 0 };
    for (size_t n = fuzz_below(6); n > 0; n--)
        random_value(&inner, field, 0);
    put_varint(out, inner.len);
    base_buf_put_bytes(out, base_buf_bytes(&inner));
    base_buf_free(&inner);
}

static void random_message(struct base_buf *out, const ProtobufCMessageDescriptor *type, int depth)
{
    size_t fields = depth > 6 ? 0 : fuzz_below(depth ? 4 : 12);
    for (; fields > 0 && type->n_fields > 0; fields--) {
        const ProtobufCFieldDescriptor *field = &type->fields[fuzz_below(type->n_fields)];
        int wire = wire_of(field);
        if (wire != 2 && field->label == PROTOBUF_C_LABEL_REPEATED && fuzz_below(2)) {
            put_varint(out, field->id << 3 | 2);
            random_packed(out, field);
            continue;
        }
        put_varint(out, field->id << 3 | (unsigned)wire);
        random_value(out, field, depth);
    }
}

/* An allocation of exactly the size, so that a sanitizer sees one byte too far. */
static bool try_exact(const ProtobufCMessageDescriptor *type, struct base_bytes bytes,
                      bool (*try)(const ProtobufCMessageDescriptor *, struct base_bytes))
{
    uint8_t *exact = bytes.len ? memcpy(malloc(bytes.len), bytes.data, bytes.len) : NULL;
    bool accepted = try(type, base_bytes(exact, bytes.len));
    free(exact);
    return accepted;
}

static uint64_t accepted_json;

/* Returns whether the damaged message was accepted. */
static bool one_round(void)
{
    const ProtobufCMessageDescriptor *type = types[fuzz_below(TYPE_COUNT)];
    struct base_buf bytes = { 0 }, json = { 0 };
    random_message(&bytes, type, 0);
    undamaged = true;
    bool whole = try_exact(type, base_buf_bytes(&bytes), try_decode);
    undamaged = false;
    BASE_ASSERT(whole);
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    struct base_status status = ch_proto_decode(type, base_buf_bytes(&bytes), &arena, &message);
    BASE_ASSERT(!base_failed(status));
    status = ch_proto_to_json(message, fuzz_below(2), &json);
    if (!base_failed(status)) {
        fuzz_damage(&json);
        accepted_json += try_exact(type, base_buf_bytes(&json), try_json);
    }
    base_status_free(&status);
    base_arena_free(&arena);
    fuzz_damage(&bytes);
    bool accepted = try_exact(type, base_buf_bytes(&bytes), try_decode);
    base_buf_free(&bytes);
    base_buf_free(&json);
    return accepted;
}

int main(int argc, char **argv)
{
    int code = fuzz_main(argc, argv, one_round);
    printf("damaged JSON accepted: %llu\n", (unsigned long long)accepted_json);
    return code;
}
