/* Bytes from anywhere as the file of an export: nothing may crash, read outside its bounds or run
 * long. An entity that is accepted is written, and what was written is accepted and written again
 * as the same bytes. */
#include "fuzz.h"
#include "transfer/entity_proto.h"
#include "transfer/record_log.h"
#include "transfer/wire.h"

/* Returns whether it was accepted. */
static bool try_entity(struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    struct base_buf first = { 0 }, second = { 0 };
    qry_entity *entity;
    struct base_status status = qry_entity_proto_take(bytes, &arena, &entity);
    if (!base_failed(status)) {
        qry_entity_proto_put(&first, entity);
        status = qry_entity_proto_take(base_buf_bytes(&first), &arena, &entity);
        BASE_ASSERT(!base_failed(status));
        qry_entity_proto_put(&second, entity);
        BASE_ASSERT(base_bytes_eq(base_buf_bytes(&first), base_buf_bytes(&second)));
    }
    bool accepted = !base_failed(status);
    fuzz_check_arena(&arena, bytes.len);
    base_status_free(&status);
    base_buf_free(&first);
    base_buf_free(&second);
    base_arena_free(&arena);
    return accepted;
}

static size_t records; /* of the last file, before its end or the first damage */

/* Returns whether it was whole. */
static bool try_file(struct base_bytes file)
{
    struct qry_log_reader reader = { .in = file };
    struct base_status status = BASE_STATUS_OK;
    struct base_bytes record;
    records = 0;
    for (bool found = true; found && !base_failed(status);) {
        status = qry_log_next(&reader, &found, &record);
        if (base_failed(status) || !found)
            break;
        try_entity(record);
        records++;
    }
    bool whole = !base_failed(status);
    base_status_free(&status);
    qry_log_reader_free(&reader);
    return whole;
}

/* ---- random fields, of those that the format has and others ---- */

static void random_fields(struct base_buf *out, int depth)
{
    static const uint8_t numbers[] = { 1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 12, 13,
                                       14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24 };
    static const char *const texts[] = { "", "a", "b", "ZLIB", "s~p", "\xff", "Z\xc3\xbcrich" };
    for (size_t n = fuzz_below(6); n > 0; n--) {
        uint64_t number = numbers[fuzz_below(sizeof(numbers))],
                 value = fuzz_next() >> fuzz_below(64);
        struct base_buf inner = { 0 };
        uint32_t tag = (uint32_t)number << 3;
        switch (depth < 12 ? fuzz_below(6) : fuzz_below(3)) {
        case 0:
            qry_wire_put_number(out, tag, fuzz_below(2) ? fuzz_below(26) : value);
            break;
        case 1:
            qry_wire_put_double(out, tag | QRY_WIRE_FIXED64, (double)value);
            break;
        case 2:
            qry_wire_put_bytes(out, tag | QRY_WIRE_BYTES, base_bytes_str(texts[fuzz_below(7)]));
            break;
        case 3:
            qry_wire_open_group(out, tag | QRY_WIRE_GROUP);
            random_fields(out, depth + 4);
            qry_wire_close_group(out, tag | QRY_WIRE_GROUP);
            break;
        default:
            random_fields(&inner, depth + 1);
            qry_wire_put_bytes(out, tag | QRY_WIRE_BYTES, base_buf_bytes(&inner));
            base_buf_free(&inner);
        }
    }
}

/* A property as it should be, but for what is in its value. */
static void random_property(struct base_buf *out, int depth)
{
    static const uint8_t meanings[] = { 0, 7, 9, 14, 15, 16, 18, 19, 20, 22, 23, 24, 31 };
    size_t start = qry_wire_open(out, fuzz_below(2) ? QRY_TAG(14, BYTES) : QRY_TAG(15, BYTES));
    uint8_t meaning = meanings[fuzz_below(sizeof(meanings))];
    if (meaning)
        qry_wire_put_number(out, QRY_TAG(1, VARINT), meaning);
    if (fuzz_below(8) == 0)
        qry_wire_put_bytes(out, QRY_TAG(2, BYTES), BASE_BYTES_LIT("ZLIB"));
    qry_wire_put_bytes(out, QRY_TAG(3, BYTES),
                       fuzz_below(2) ? BASE_BYTES_LIT("a") : BASE_BYTES_LIT("b"));
    qry_wire_put_number(out, QRY_TAG(4, VARINT), fuzz_below(2));
    size_t value = qry_wire_open(out, QRY_TAG(5, BYTES));
    size_t text = meaning == 19 && depth < 24 ? qry_wire_open(out, QRY_TAG(3, BYTES)) : 0;
    for (size_t n = text ? fuzz_below(4) : 0; n > 0; n--)
        random_property(out, depth + 1);
    if (text)
        qry_wire_close(out, text);
    else
        random_fields(out, 8);
    qry_wire_close(out, value);
    qry_wire_close(out, start);
}

static bool one_round(void)
{
    struct base_buf entity = { 0 }, file = { 0 };
    uint64_t offset = 0;
    size_t count = 1 + fuzz_below(5);
    for (size_t i = 0; i < count; i++) {
        base_buf_clear(&entity);
        for (size_t n = fuzz_below(8); n > 0; n--)
            random_property(&entity, 0);
        random_fields(&entity, 0);
        if (fuzz_below(50) == 0) { /* over several blocks */
            size_t start = qry_wire_open(&entity, QRY_TAG(99, BYTES)), len = fuzz_below(100000);
            memset(base_buf_extend(&entity, len), 'x', len);
            qry_wire_close(&entity, start);
        }
        qry_log_put(&file, &offset, base_buf_bytes(&entity));
        fuzz_damage(&entity);
        fuzz_exact(base_buf_bytes(&entity), try_entity);
    }
    BASE_ASSERT(fuzz_exact(base_buf_bytes(&file), try_file) && records == count);
    fuzz_damage(&file);
    bool whole = fuzz_exact(base_buf_bytes(&file), try_file);
    base_buf_free(&entity);
    base_buf_free(&file);
    return whole;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
