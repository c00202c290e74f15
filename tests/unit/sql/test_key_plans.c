/* Conditions and ORDER BY on the fields of a key read only the rows that they need, and never
 * change the answer. That holds for each encoding, and for the keys of materialized views. */
#include <stdlib.h>

#include "base/codec.h"
#include "bed.h"
#include "seeds.h"
#include "sql/query.h"
#include "test.h"

#define B BASE_BYTES_LIT
#define TEXT(...) base_arena_printf(&bed.arena, __VA_ARGS__)
#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define ONE_OF(array) (array)[(size_t)random() % COUNT(array)]

enum layout { VIEW, ORDERED, DELIMITED, SINGLETON };
static struct bed bed;
/* The fields are a, b and c. The logical view v has them too. */
static struct shape {
    enum layout layout;
    size_t count;
    uint8_t kinds[3];
    bool big_endian[3], unpacked;
    struct base_bytes delimiter;
} shape;

static const char *type_json(size_t field)
{
    const char *number =
        TEXT("{\"%sBytes\": {}}", shape.big_endian[field] ? "bigEndian" : "orderedCode");
    if (shape.kinds[field] == SQL_INT64)
        return TEXT("\"int64Type\": {\"encoding\": %s}", number);
    if (shape.kinds[field] == SQL_TIMESTAMP)
        return TEXT("\"timestampType\": {\"encoding\": {\"unixMicrosInt64\": %s}}", number);
    return shape.kinds[field] == SQL_STRING ? "\"stringType\": {}" : "\"bytesType\": {}";
}

static void make_table(void)
{
    static const char *const encodings[] = { "", "orderedCodeBytes", "delimitedBytes",
                                             "singleton" };
    const char *fields = "", *inner = "", *outer = "";
    bed_init(&bed);
    bed.row_count = 0;
    bed.table.family_count = 1;
    for (size_t i = 0; i < shape.count; i++) {
        const char *name = shape.layout == VIEW ? TEXT("`$%zu`", i) : TEXT("%c", "abc"[i]);
        fields = TEXT("%s,{\"fieldName\": \"%s\", \"type\": {%s}}", fields, name, type_json(i));
        inner = TEXT("%s%s, ", inner, name);
        outer = TEXT("%s%s AS %c, ", outer, name, "abc"[i]);
    }
    bed.view = shape.unpacked ? TEXT("SELECT %s_key, _timestamp AS _timestamp, f FROM "
                                     "UNPACK((SELECT %s_key, f FROM t(with_history => TRUE)))",
                                     outer, inner)
                              : TEXT("SELECT %s_key, f AS f FROM t", outer);
    if (shape.layout == VIEW) {
        bed.table.view_key = base_bytes(shape.kinds, shape.count);
        return;
    }
    const char *json =
        TEXT("{\"fields\": [%s], \"encoding\": {\"%s\": {}}}", fields + 1, encodings[shape.layout]);
    cr_assert(!base_failed(ch_proto_from_json(
        &google__bigtable__admin__v2__type__struct__descriptor, base_bytes_str(json), &bed.arena,
        (ProtobufCMessage **)&bed.table.key_schema)));
    if (shape.layout == DELIMITED)
        bed.table.key_schema->encoding->delimited_bytes->delimiter = ch_data_of(shape.delimiter);
}

/* Empty: the encoding has no key for these values. */
static struct base_bytes key_of(const struct sql_value *values)
{
    struct base_buf key = { 0 };
    struct base_bytes delimiter = shape.layout == DELIMITED ? shape.delimiter : B("\0\1");
    size_t end = 0;
    bool fits = true;
    if (shape.layout == VIEW) {
        sql_view_key_put(&key, values, shape.count);
        return base_buf_keep(&bed.arena, &key);
    }
    for (size_t i = 0; i < shape.count; i++) {
        struct base_bytes field = sql_key_encode(
            &bed.arena, &(struct sql_key_part){ .big_endian = shape.big_endian[i] }, values[i]);
        size_t start = key.len;
        bool empty = shape.layout == ORDERED && field.len == 0;
        (shape.layout == ORDERED && !empty ? sql_key_put_escaped
                                           : base_buf_put_bytes)(&key, empty ? B("\0\0") : field);
        end = empty && i ? end : key.len;
        base_buf_put_bytes(&key, delimiter);
        if (shape.layout == DELIMITED && sql_is_text(values[i].kind))
            fits &= !memmem(key.data + start, key.len - start - 1, delimiter.data, delimiter.len);
    }
    key.len = fits ? end : 0;
    return base_buf_keep(&bed.arena, &key);
}

static int by_bytes(const void *a, const void *b)
{
    return base_bytes_cmp(*(const struct base_bytes *)a, *(const struct base_bytes *)b);
}

/* Every other row has two versions. */
static void put_rows(struct base_bytes *keys, size_t count)
{
    qsort(keys, count, sizeof(*keys), by_bytes);
    for (size_t i = 0; i < count; i++)
        if (keys[i].len && (i == 0 || !base_bytes_eq(keys[i], keys[i - 1])))
            for (int64_t time = 1 + (int64_t)i % 2; time > 0; time--)
                bed_put(&bed, keys[i], "f", "x", time, i % 3 ? B("v") : B("w"));
}

/* The plan's answer must be that of a full scan. */
static const char *compare(const char *query, unsigned seed)
{
    bed.options.naive = true;
    const char *wanted = bed_query(&bed, base_bytes_str(query));
    cr_assert_eq(bed.code, BASE_OK, "seed %u: %.500s: %s", seed, query, wanted);
    bed.options.naive = false;
    const char *got = bed_execute(&bed);
    cr_assert_str_eq(got, wanted, "seed %u: %.500s\n%s\n%s", seed, query, got, wanted);
    return got;
}

/* ---- the rows that are read ---- */

/* a is 'a' to 'e', b is -5 to 4, and c is 'a' to 'd'. */
static void make_grid(enum layout layout, bool big_endian, bool unpacked)
{
    struct base_bytes keys[200];
    shape = (struct shape){
        layout, 3, { SQL_BYTES, SQL_INT64, SQL_STRING }, { false, big_endian }, unpacked, B("#")
    };
    make_table();
    for (int i = 0; i < 200; i++)
        keys[i] = key_of((struct sql_value[]){
            sql_text(SQL_BYTES, base_bytes(&"abcde"[i / 40], 1)), sql_int(i / 4 % 10 - 5),
            sql_text(SQL_STRING, base_bytes(&"abcd"[i % 4], 1)) });
    put_rows(keys, 200);
}

static void reads(const char *clauses, size_t rows)
{
    compare(TEXT("SELECT * FROM v %s", clauses), 0);
    cr_expect_eq(bed.rows_seen, rows, "layout %d: %.200s: %zu rows", shape.layout, clauses,
                 bed.rows_seen);
}

Test(sql_key_plans, leading_fields_narrow_and_order_the_read)
{
    for (int i = 0; i < 6; i++) {
        enum layout layout = i / 2;
        bool big_endian = layout != VIEW && i % 2;
        make_grid(layout, big_endian, layout == VIEW && i % 2);
        reads("WHERE c = 'c' AND b = @i AND a = @k", 1);
        cr_expect_str_eq(bed.access, "row keys");
        reads("WHERE a IN UNNEST(@ks) AND b IN (-1, 0, 9) AND (c = 'a' OR c LIKE 'd%')", 8);
        reads("WHERE (a, b) IN ((b'a', 1), (b'c', -2))", 8);
        reads("WHERE a = 'b' AND b BETWEEN -2 AND 1", 16);
        reads("WHERE a > 'd' OR a = 'd' AND (b > 3 OR b = 3 AND c > 'c')", 45);
        reads("WHERE a <= 'b' AND STARTS_WITH(a, 'b')", 40);
        reads("WHERE a = 'b' AND b IS NULL", 0);
        reads("WHERE b = 1", 200);
        reads("WHERE a = 'b' AND b != 0 LIMIT 3", 3);
        reads("WHERE a = 'b' AND b > -1 ORDER BY a, b DESC, c DESC LIMIT 3", 3);
        reads("WHERE a = 'b' ORDER BY b LIMIT 3", big_endian ? 40 : 3);
        reads("ORDER BY a LIMIT 3", layout == DELIMITED ? 200 : 3);
        reads("WHERE a = 'b' AND b < 0 AND c = 'a' ORDER BY b DESC LIMIT 2", 20);
        cr_expect_eq(bed.rows_fed, 8);
        bed_destroy(&bed);
    }
}

Test(sql_key_plans, the_timestamp_follows_the_key)
{
    make_grid(VIEW, false, true);
    reads("WHERE a = 'b' AND _timestamp > TIMESTAMP_MICROS(1)", 40);
    cr_expect_eq(bed.bytes_sent, 20);
    reads("WHERE _timestamp > TIMESTAMP_MICROS(1) LIMIT 3", 6);
    reads("ORDER BY a, b, c, _timestamp LIMIT 3", 3);
    reads("WHERE a = 'b' ORDER BY b DESC, c DESC, _timestamp DESC LIMIT 3", 3);
    bed_destroy(&bed);
}

/* The numbers from 0 on, each between two texts. */
static const char *many(int count, const char *before, const char *after)
{
    struct base_buf text = { 0 };
    for (int i = 0; i < count; i++)
        base_buf_printf(&text, "%s%d%s", before, i, after);
    return base_bytes_cstr(&bed.arena, base_buf_keep(&bed.arena, &text));
}

static void finds_one(const char *condition, size_t rows_max)
{
    const char *got = bed_query(
        &bed,
        base_bytes_str(TEXT("SELECT a, b, c FROM v WHERE %s ORDER BY a, b, c LIMIT 1", condition)));
    cr_expect(strcmp(got, "b'b', 0, 'c'; ") == 0 && bed.rows_seen <= rows_max,
              "%.100s: %zu rows: %s", condition, bed.rows_seen, got);
}

Test(sql_key_plans, huge_products_read_wider_ranges)
{
    for (enum layout layout = VIEW; layout < SINGLETON; layout++) {
        make_grid(layout, false, false);
        const char *list = many(1000, "'", "', ");
        finds_one(TEXT("a IN (%s'b') AND b IN UNNEST(GENERATE_ARRAY(0, 999)) AND c IN (%s'c')",
                       list, list),
                  20);
        finds_one(TEXT("%s a = 'b' AND b = 0", many(60, "(b = 1", " OR c = 'c' OR a < 'a') AND ")),
                  4);
        finds_one(TEXT("%s (a, b, c) = (b'b', 0, 'c')", many(3000, "a = 'x' AND b = ", " OR ")), 1);
        finds_one("a = 'b' AND c = 'c' AND b IN UNNEST(GENERATE_ARRAY(0, 20000, 5))", 1);
        finds_one("a = 'b' AND c = 'c' AND b IN UNNEST(GENERATE_ARRAY(0, 150000))", 200);
        finds_one(
            "a IN (b'b', REPEAT(b'x', 4000)) AND c = 'c' AND b IN UNNEST(GENERATE_ARRAY(0, 9999))",
            20);
        finds_one("a BETWEEN 'b' AND b'b' || REPEAT(b'!', 999999) AND b = 0 AND c = 'c'", 200);
        bed_destroy(&bed);
    }
}

Test(sql_key_plans, an_empty_field_is_found_in_each_spelling)
{
    struct base_bytes keys[] = { B("a"),         B("a\0\1"),      B("a\0\1\0\0\0\1c"),
                                 B("a\0\1\0\1"), B("a\0\1\0\1c"), B("a\0\1b") };
    shape = (struct shape){ ORDERED, 3, { SQL_BYTES, SQL_BYTES, SQL_BYTES } };
    make_table();
    put_rows(keys, COUNT(keys));
    reads("WHERE a = 'a' AND b = '' AND c = ''", 3);
    reads("WHERE a = 'a' AND b = '' AND c = 'c'", 2);
    bed_destroy(&bed);
}

/* A server that sorts reads forwards, and gives tokens until it finds a row. */
Test(sql_key_plans, the_token_of_an_older_server_keeps_its_direction)
{
    struct base_buf token = { 0 };
    make_grid(ORDERED, false, false);
    const char *wanted = compare("SELECT a FROM t WHERE a || b'' > 'c' ORDER BY a DESC", 0);
    base_buf_put_bytes(&token, ch_bytes_of(bed.tokens[0].token));
    token.len -= 1 + bed.rows[199].key.len + 1 + 4;
    base_buf_put_lenbytes(&token, bed.rows[0].key);
    base_buf_put_le32(&token, base_crc32c(0, token.data, token.len));
    bed.request->resume_token = ch_data_of(base_buf_keep(&bed.arena, &token));
    cr_assert_str_eq(bed_execute(&bed), wanted);
    bed_destroy(&bed);
}

/* ---- random queries on random keys ---- */

static struct sql_value common[3][4]; /* of each field, so that conditions meet rows */

static struct sql_value random_value(enum sql_kind kind)
{
    static const int64_t numbers[] = { 0,   1,   -1,  35,   63,   64,        -64,
                                       -65, 255, 256, -256, 8192, INT64_MAX, INT64_MIN };
    static const double floats[] = { 0, -0.0, 1, -1, 0.5, -2.5, NAN, INFINITY, -INFINITY };
    if (shape.layout == VIEW && random() % 6 == 0)
        return SQL_NO_VALUE;
    if (sql_is_float(kind))
        return (struct sql_value){ kind, .f = ONE_OF(floats) };
    if (!sql_is_text(kind))
        return (struct sql_value){ kind, .i = numbers[random() % (kind == SQL_BOOL    ? 2
                                                                  : kind == SQL_INT64 ? 14
                                                                                      : 12)] };
    char *text = base_arena_alloc(&bed.arena, 3);
    for (int i = 0; i < 3; i++)
        text[i] = "aaa\0\0\1!#\xff"[random() % (kind == SQL_BYTES ? 9 : 8)];
    return sql_text(kind, base_bytes(text, (size_t)random() % 4));
}

static struct sql_value value_for(size_t field)
{
    return random() % 5 ? ONE_OF(common[field]) : random_value(shape.kinds[field]);
}

static const char *literal(size_t field)
{
    static const char *const types[] = { "",       "BOOL",  "INT64",     "FLOAT32", "FLOAT64",
                                         "STRING", "BYTES", "TIMESTAMP", "DATE" };
    struct sql_value value = random() % 30 ? value_for(field) : SQL_NO_VALUE;
    const char *text = "";
    if (value.kind == SQL_TIMESTAMP || value.kind == SQL_DATE)
        return TEXT("%s(%lld)", value.kind == SQL_DATE ? "DATE_FROM_UNIX_DATE" : "TIMESTAMP_MICROS",
                    (long long)value.i);
    if (sql_is_float(value.kind))
        return TEXT("CAST('%g' AS FLOAT64)", value.f);
    for (size_t i = 0; sql_is_text(value.kind) && i < value.text.len; i++)
        text = TEXT("%s\\x%02x", text, value.text.data[i]);
    text = sql_is_text(value.kind) ? TEXT("b'%s'", text) : TEXT("%lld", (long long)value.i);
    return TEXT("CAST(%s AS %s)", value.kind == SQL_NULL ? "NULL" : text,
                types[shape.kinds[field]]);
}

static const char *random_test(size_t field)
{
    static const char *const signs[] = { "=", "!=", "<", "<=", ">", ">=" };
    static const char *const truths[] = { "", "IS TRUE", "IS FALSE", "IS NOT TRUE" };
    const char *sign = ONE_OF(signs), *x = literal(field), *y = literal(field);
    const char *negation = random() % 2 ? "NOT" : "";
    char name = "abc"[field];
    long choice = random() % 12;
    if (choice < 2 && sql_is_text(shape.kinds[field]))
        return choice ? TEXT("STARTS_WITH(%c, %s)", name, x)
                      : TEXT("%c LIKE %s || '%%%s'", name, x, *negation ? "a" : "");
    if (choice < 2 && shape.kinds[field] == SQL_BOOL)
        return TEXT("%s %c %s", negation, name, ONE_OF(truths));
    if (choice == 2 && shape.unpacked)
        return TEXT("_timestamp %s TIMESTAMP_MICROS(%ld)", sign, 1 + random() % 2);
    if (choice == 3 && !sql_is_float(shape.kinds[0]) && !sql_is_float(shape.kinds[field])) {
        const char *first = literal(0);
        return TEXT("(a, %c) IN ((%s, %s), (%s, %s))", name, first, x, literal(0), y);
    }
    return choice == 4   ? TEXT("%c IS %s NULL", name, negation)
           : choice == 5 ? TEXT("%c IN (%s, %s)", name, x, y)
           : choice == 6 ? TEXT("%c BETWEEN %s AND %s", name, x, y)
           : choice == 7 ? TEXT("%s %s %s %c", negation, x, sign, name)
           : choice == 8 ? TEXT("%s %s 'v'", *negation ? "_key" : "f['x']", sign)
                         : TEXT("%c %s %s", name, sign, x);
}

static const char *random_condition(size_t field, int depth)
{
    long choice = depth ? random() % 6 : 5;
    if (choice > 3)
        return random_test(field);
    const char *left = choice < 2 ? TEXT("%c = %s", "abc"[field], literal(field))
                                  : random_condition(field, depth - 1);
    field = (field + (choice < 2 || random() % 4 == 0)) % shape.count;
    return TEXT("(%s %s %s)", left, choice == 3 ? "OR" : "AND", random_condition(field, depth - 1));
}

/* SQL leaves the order of ties open. So a query that sorts returns only what it sorts by. */
static const char *random_query(void)
{
    static const char *const nulls[] = { "", "", "", "", "NULLS FIRST", "NULLS LAST" };
    const char *columns = "", *order = "", *where = random() % 8 ? random_condition(0, 3) : "TRUE";
    bool sorts = random() % 2, descending = random() % 2;
    for (size_t i = 0; sorts && i <= shape.count; i++) {
        const char *name = i < shape.count  ? TEXT("%c", "abc"[i])
                           : shape.unpacked ? "_timestamp"
                                            : "f['x']";
        if (random() % 4 == 0)
            continue;
        name = random() % 12 ? name : "_key";
        descending ^= random() % 8 == 0;
        columns = TEXT("%s, %s", columns, name);
        order = TEXT("%s, %s %s %s", order, name, descending ? "DESC" : "", ONE_OF(nulls));
    }
    const char *from = shape.layout == VIEW || shape.unpacked || random() % 2 ? "v" : "t";
    const char *limit = random() % 2 ? TEXT("LIMIT %ld", 1 + random() % 6) : "";
    return TEXT("SELECT %s FROM %s WHERE %s %s %s", *order ? columns + 1 : "_key", from, where,
                *order ? TEXT("ORDER BY %s", order + 1) : "", limit);
}

static void make_random_table(void)
{
    static const uint8_t kinds[] = { SQL_BYTES, SQL_STRING, SQL_INT64,   SQL_TIMESTAMP,
                                     SQL_BOOL,  SQL_DATE,   SQL_FLOAT32, SQL_FLOAT64 };
    const struct base_bytes delimiters[] = { B("#"), B("##"), B("\0"), B("\xff"), B("a!"), B("|") };
    struct base_bytes keys[40];
    shape = (struct shape){ random() % 10 / 3 };
    shape.count = shape.layout == SINGLETON ? 1 : 1 + (size_t)random() % 3;
    shape.unpacked = random() % 3 == 0;
    shape.delimiter = ONE_OF(delimiters);
    for (size_t i = 0; i < 3; i++) {
        shape.kinds[i] = kinds[random() % (shape.layout == VIEW ? 8 : 4)];
        shape.big_endian[i] = random() % 2;
    }
    make_table();
    for (size_t i = 0; i < 12; i++)
        common[i / 4][i % 4] = random_value(shape.kinds[i / 4]);
    for (size_t i = 0; i < COUNT(keys); i++) {
        struct sql_value values[3];
        for (size_t field = 0; field < 3; field++)
            values[field] = value_for(field);
        keys[i] = key_of(values);
    }
    put_rows(keys, COUNT(keys));
}

Test(sql_key_plans, random_queries_agree_with_a_full_scan_and_resume)
{
    size_t count = seeds_count(3000), narrowed = 0, streamed = 0;
    for (unsigned first = (unsigned)seeds_first(1), seed = first; seed < first + count; seed++) {
        srandom(seed);
        make_random_table();
        const char *query = random_query(), *wanted = compare(query, seed);
        narrowed += *wanted && bed.rows_seen < bed.row_count;
        streamed += strstr(query, "ORDER") && bed.token_count > 1 && bed.tokens[0].at;
        while (bed.token_count) {
            struct bed_token from = bed.tokens[(size_t)random() % bed.token_count];
            bed.request->resume_token = from.token;
            wanted += from.at;
            cr_assert_str_eq(bed_execute(&bed), wanted, "seed %u, resumed: %s", seed, query);
        }
        bed_destroy(&bed);
    }
    cr_assert(narrowed > count / 4 && streamed > count / 20, "%zu %zu", narrowed, streamed);
}
