/* A vector that is read from an entity's bytes is the one that decoding gives, bit for bit. The
 * reader is sure of all that the encoder writes, or a search would be slow. */
#include <math.h>

#include "queryapi/index.h"
#include "find/vector.h"

#include <stdlib.h>

#include "entity/stored.h"
#include "sample.h"
#include "transfer/wire.h"

enum { DIMENSIONS = 3 };

#define ARRAY(values) "{'arrayValue': {'values': [" values "]}, 'meaning': 31}"
#define HALF "{'doubleValue': 0.5}"
#define EXCLUDED(number) "{'doubleValue': " #number ", 'excludeFromIndexes': true}"
static const char *const VALUES[] = {
    ARRAY(HALF ", {'doubleValue': -0.0}, {'doubleValue': 'NaN'}"),
    ARRAY(EXCLUDED(1) "," EXCLUDED(2) "," EXCLUDED(3)),
    ARRAY("{'integerValue': '-7'}," HALF "," EXCLUDED(4)),
    ARRAY(HALF ", {'integerValue': '0'}, {'doubleValue': 1e300, 'meaning': 5}"),
    ARRAY(HALF "," HALF),
    ARRAY(HALF),
    ARRAY(HALF "," HALF "," HALF "," HALF),
    ARRAY(HALF ", {'stringValue': 'sixsix'}," HALF),
    ARRAY(HALF ", {}," HALF),
    ARRAY(""),
    HALF,
    "{}",
    "{'entityValue': {}}",
    "{'entityValue': {'properties': {'v': " ARRAY(HALF "," HALF "," EXCLUDED(9)) "}}}",
};
enum { COUNT = sizeof(VALUES) / sizeof(*VALUES) };

static size_t seen[QRY_PEEK_UNSURE + 1];

static void compare(struct base_bytes bytes)
{
    struct base_bytes names[] = { BASE_BYTES_LIT("v"), BASE_BYTES_LIT("v") };
    struct base_arena scratch = { 0 };
    struct qry_stored stored = { .entity = base_bytes_dup(&scratch, bytes) }; /* with redzones */
    qry_entity *entity;
    bool whole = base_status_drop(qry_stored_entity(&stored, &scratch, &entity)) == BASE_OK;
    for (struct qry_path path = { names, 1 }; path.count <= 2; path.count++) {
        double peeked[DIMENSIONS], decoded[DIMENSIONS];
        enum qry_peek peek = qry_vector_peek(stored.entity, &path, peeked, DIMENSIONS);
        seen[peek]++;
        if (!whole || peek == QRY_PEEK_UNSURE)
            continue;
        bool found = qry_vector_of(qry_path_get(&path, entity), decoded, DIMENSIONS);
        if (found != (peek == QRY_PEEK_FOUND) ||
            (found && !base_bytes_eq(base_bytes(peeked, sizeof(peeked)),
                                     base_bytes(decoded, sizeof(decoded)))))
            cr_assert_fail("%s", base_bytes_show(&scratch, bytes, bytes.len));
    }
    base_arena_free(&scratch);
}

static struct base_bytes entity_with(size_t value)
{
    const char *json = base_arena_printf(
        &arena, "{'key': {}, 'properties': {'u': {}, 'v': %s, 'w': " HALF "}}", VALUES[value]);
    return ch_proto_bytes(&arena, &ENTITY(json)->base);
}

Test(vector, what_the_encoder_writes_needs_no_decoding)
{
    for (size_t i = 0; i < COUNT; i++)
        compare(entity_with(i));
    compare(BASE_BYTES_EMPTY);
    cr_assert_eq(seen[QRY_PEEK_FOUND], 5);
    cr_assert_eq(seen[QRY_PEEK_UNSURE], 0);
}

Test(vector, any_changed_byte_and_any_cut)
{
    for (size_t i = 0; i < COUNT; i++) {
        struct base_bytes bytes = entity_with(i);
        for (size_t at = 0; at < bytes.len; at++) {
            compare(base_bytes(bytes.data, at));
            for (int step = 0; step < 256; step++) {
                ((uint8_t *)bytes.data)[at]++;
                compare(bytes);
            }
        }
    }
    cr_assert(seen[QRY_PEEK_FOUND] && seen[QRY_PEEK_NONE] && seen[QRY_PEEK_UNSURE]);
}

/* Copies a message. Some of its fields get lost, come twice, or have a tag with a needless byte. */
static void put_oddly(struct base_buf *out, struct base_bytes in, unsigned short *random)
{
    struct qry_wire_field field;
    for (const uint8_t *from = in.data; qry_wire_take(&in, &field); from = in.data) {
        long choice = nrand48(random) % 30;
        for (long copies = choice < 3 ? choice : 1; copies > 0; copies--) {
            if (field.bytes.len < 2) {
                base_buf_put(out, from, (size_t)(in.data - from));
                continue;
            }
            qry_wire_open(out, field.tag);
            if (choice == 1) {
                out->data[out->len - 1] |= 0x80;
                base_buf_put_u8(out, 0);
            }
            size_t start = out->len;
            put_oddly(out, field.bytes, random);
            qry_wire_close(out, start);
        }
    }
}

Test(vector, repeated_names_and_messages_in_pieces)
{
    unsigned short random[3] = { 0 };
    struct base_buf out = { 0 };
    for (size_t i = 0; i < (size_t)COUNT * COUNT; i++) {
        struct base_bytes first = entity_with(i / COUNT), second = entity_with(i % COUNT);
        for (int round = 0; round < 200; round++) {
            base_buf_clear(&out);
            put_oddly(&out, first, random);
            put_oddly(&out, second, random);
            compare(base_buf_bytes(&out));
        }
    }
    base_buf_free(&out);
    cr_assert(seen[QRY_PEEK_FOUND] && seen[QRY_PEEK_NONE] && seen[QRY_PEEK_UNSURE]);
}

/* ---- codes ---- */

/* Stored indexes have these bytes, and `strata check` expects them again on every processor. */
Test(vector, a_code_never_changes)
{
    const double vector[] = { 0.1, -2.5, 1.0 / 3, 0, 1e-70, 2.49 };
    struct base_bytes code = qry_vector_code(vector, 6, &arena);
    struct base_buf hex = { 0 };
    for (size_t i = 0; i < code.len; i++)
        base_buf_printf(&hex, "%02x", code.data[i]);
    cr_assert_str_eq(base_buf_keep_str(&arena, &hex),
                     "9296ad941832943f50e34d915a5d0c400d97d76960d27d3f05811100007e");
}

static double draw(uint64_t *random)
{
    *random = base_hash(random, sizeof(*random), 1);
    return (double)(*random >> 11) / 0x1p52 - 1;
}

/* The two vectors share a direction up to `spread`. Extreme numbers make the greatest sums. */
Test(vector, a_bound_holds_and_is_narrow_at_any_dimension_angle_and_scale)
{
    static double x[QRY_DIMENSIONS_MAX], q[QRY_DIMENSIONS_MAX];
    static const size_t dimensions[] = { 1, 2, 15, 33, 768, QRY_DIMENSIONS_MAX };
    static const double scales[] = { 1, 1, 3, -1, 1e-59, 1e59 };
    uint64_t random = 1;
    for (size_t round = 0; round < 6 * 6 * 6 * 18; round++) {
        size_t count = dimensions[round % 6];
        size_t decade = round / 216;
        double spread = pow(10, 1 - (double)decade);
        for (size_t i = 0; i < count; i++) {
            double common = round % 5 ? draw(&random) : 1;
            x[i] = (common + spread * draw(&random)) * scales[round / 6 % 6] / 2;
            q[i] = (common + spread * draw(&random)) * scales[round / 36 % 6] / 2;
        }
        base_arena_reset(&arena);
        struct base_bytes code = qry_vector_code(x, count, &arena);
        for (qry_measure measure = QRY_MEASURE(EUCLIDEAN); measure <= QRY_MEASURE(DOT_PRODUCT);
             measure++) {
            struct qry_vector_probe probe;
            if (!qry_vector_probe_make(measure, q, count, &arena, &probe))
                continue;
            double cost = qry_vector_cost(measure, qry_vector_distance(measure, x, q, count));
            double least = qry_vector_least_cost(&probe, code);
            cr_assert(least <= cost, "round %zu, measure %d: %a > %a", round, measure, least, cost);
            if (measure == QRY_MEASURE(COSINE) && code.len > 0)
                cr_assert(cost - least < 0.02 * sqrt(fabs(cost)) + 1e-4, "round %zu: %g, %g", round,
                          least, cost);
        }
    }
}
