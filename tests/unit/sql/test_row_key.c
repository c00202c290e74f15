/* The fields of a row key schema are columns. A key that does not fit fails only a query that uses
 * one, and a condition on the first field narrows the read without changing the answer. */
#include "bed.h"
#include "sql/query.h"
#include "test.h"

#define B BASE_BYTES_LIT
#define FIELD(name, type) "{\"fieldName\": \"" name "\", \"type\": " type "}"
#define STRING "{\"stringType\": {}}"
#define BYTES "{\"bytesType\": {}}"
#define BIG "{\"int64Type\": {\"encoding\": {\"bigEndianBytes\": {}}}}"
#define ORDERED "{\"int64Type\": {\"encoding\": {\"orderedCodeBytes\": {}}}}"
#define TIME \
    "{\"timestampType\": {\"encoding\": {\"unixMicrosInt64\": {\"orderedCodeBytes\": {}}}}}"
#define DELIMITED "\"delimitedBytes\": {\"delimiter\": \"Iw==\"}" /* # */
#define ORDERED_CODE "\"orderedCodeBytes\": {}"
#define SINGLETON "\"singleton\": {}"

static struct bed bed;

static void set_schema(const char *fields, const char *encoding)
{
    const char *json =
        base_arena_printf(&bed.arena, "{\"fields\": [%s], \"encoding\": {%s}}", fields, encoding);
    cr_assert(!base_failed(ch_proto_from_json(
        &google__bigtable__admin__v2__type__struct__descriptor, base_bytes_str(json), &bed.arena,
        (ProtobufCMessage **)&bed.table.key_schema)));
}

static void add_row(struct base_bytes key)
{
    bed_put(&bed, key, "f", "x", 1, B("v"));
}

static const char *ask(const char *query)
{
    return bed_query(&bed, base_bytes_str(query));
}

/* `wanted` NULL: the key does not fit. */
static void decodes(struct base_bytes key, const char *wanted)
{
    bed.row_count = 0;
    add_row(key);
    const char *got = ask("SELECT * EXCEPT (f, g, n) FROM t");
    cr_expect(wanted ? strcmp(got, wanted) == 0 : bed.code == BASE_OUT_OF_RANGE, "%s: %s",
              base_bytes_show(&bed.arena, key, 100), got);
    cr_expect_str_eq(ask("SELECT COUNT(_key) FROM t"), "1; ");
}

Test(sql_row_key, each_encoding_is_decoded)
{
    bed_init(&bed);
    set_schema(FIELD("a", STRING) "," FIELD("b", BIG) "," FIELD("c", BYTES), DELIMITED);
    decodes(B("x#\0\0\0\0\0\0\0##y"), "'x', 35, b'y'; ");
    decodes(B("#\xff\xff\xff\xff\xff\xff\xff\xff#"), "'', -1, b''; ");
    decodes(B("x#\0\0\0\0\0\0\0\1"), NULL);
    decodes(B("x#\0\0\0\0\0\0\0\1#y#"), NULL);
    decodes(B("x#123456789#y"), NULL);
    decodes(B("x#1#y"), NULL);
    decodes(B("\xff#\0\0\0\0\0\0\0\1#y"), NULL);
    set_schema(FIELD("a", STRING) "," FIELD("b", STRING) "," FIELD("c", STRING), ORDERED_CODE);
    decodes(B("\0\0"), "'', '', ''; ");
    decodes(B("x"), "'x', '', ''; ");
    decodes(B("x\0\1\0\0\0\1z"), "'x', '', 'z'; ");
    decodes(B("x\0\1y\0\1z\0\1"), NULL);
    decodes(B("x\0\2"), NULL);
    decodes(B("x\0"), NULL);
    decodes(B("\0\0x"), NULL);
    set_schema(FIELD("a", ORDERED) "," FIELD("b", TIME), ORDERED_CODE);
    decodes(B("\xc1\0\xff\0\1\x81"), "256, @1; ");
    decodes(B("\x80"), NULL);
    set_schema(FIELD("a", ORDERED), SINGLETON);
    decodes(B("\xbf"), "63; ");
    decodes(B("\x7f"), "-1; ");
    decodes(B("\x3f\xbf"), "-65; ");
    decodes(B("\xff\xc0\x7f\xff\xff\xff\xff\xff\xff\xff"), "9223372036854775807; ");
    decodes(B("\0\x3f\x80\0\0\0\0\0\0\0"), "-9223372036854775808; ");
    decodes(B("\xff\xc0\x80\0\0\0\0\0\0\0"), NULL);
    decodes(B("\xc0"), NULL);
    decodes(B("\xc0\x3f"), NULL);
    bed_destroy(&bed);
}

static void view_key_is(struct sql_value a, struct sql_value b, struct base_bytes wanted,
                        const char *decoded)
{
    const uint8_t kinds[] = { a.kind ?: SQL_STRING, b.kind ?: SQL_INT64 };
    struct base_buf key = { 0 };
    sql_view_key_put(&key, (struct sql_value[]){ a, b }, 2);
    cr_expect(base_bytes_eq(base_buf_keep(&bed.arena, &key), wanted), "%s", decoded);
    bed.table.view_key = base_bytes_dup(&bed.arena, base_bytes(kinds, 2));
    decodes(wanted, decoded);
}

Test(sql_row_key, the_keys_of_views_keep_their_stored_form)
{
    bed_init(&bed);
    view_key_is(SQL_NO_VALUE, SQL_NO_VALUE, B("\0\0"), "NULL, NULL; ");
    view_key_is(SQL_NO_VALUE, sql_int(256), B("\0\0\0\1\xc1\0\xff"), "NULL, 256; ");
    view_key_is(sql_text(SQL_STRING, B("")), SQL_NO_VALUE, B("\0\xff"), "'', NULL; ");
    view_key_is(sql_bool(true), (struct sql_value){ SQL_DATE, .i = -65 }, B("\x81\0\1\x3f\xbf"),
                "TRUE, 1969-10-28; ");
    view_key_is(sql_float(-0.0), sql_float(-1),
                B("\x80\0\1\0\xff\x40\x10\0\xff\0\xff\0\xff\0\xff\0\xff\0\xff"), "0d, -1d; ");
    view_key_is(sql_float(-NAN), SQL_NO_VALUE,
                B("\0\xff\x3f\x80\0\xff\0\xff\0\xff\0\xff\0\xff\0\xff\0\xff"), "nand, NULL; ");
    view_key_is(sql_text(SQL_BYTES, B("k")), sql_int(3), B("k\0\1\x83"), "b'k', 3; ");
    cr_assert_str_eq(ask("SELECT `$1`, LENGTH(_key) FROM t WHERE `$0` = 'k'"), "3, 4; ");
    bed.table.view_key.len = 1;
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed_destroy(&bed);
}

static void narrows(const char *encoding, const struct base_bytes *keys, size_t count)
{
    static const char *const tests[] = { "=", "!=", "<", "<=", ">", ">=", "LIKE" };
    static const char *const values[] = { "", "a", "a!", "a\\x00", "a%", "ab", "a!b", "b", "c" };
    bed_init(&bed);
    bed.row_count = 0;
    set_schema(FIELD("a", STRING) "," FIELD("b", STRING), encoding);
    for (size_t i = 0; i < count; i++)
        add_row(keys[i]);
    for (size_t t = 0; t < sizeof(tests) / sizeof(*tests); t++)
        for (size_t v = 0; v < sizeof(values) / sizeof(*values); v++) {
            const char *query = base_arena_printf(
                &bed.arena, "SELECT _key FROM t WHERE a %s '%s' LIMIT 4", tests[t], values[v]);
            bed.options.naive = true;
            const char *wanted = ask(query);
            bed.options.naive = false;
            cr_expect_str_eq(ask(query), wanted, "%s", query);
            cr_expect_eq(bed.code, BASE_OK, "%s: %s", query, wanted);
        }
    cr_expect_str_eq(ask("SELECT a, COUNT(*), MAX(b) FROM t WHERE a = 'b' GROUP BY a"),
                     "'b', 2, '2'; ");
    cr_expect_eq(bed.rows_seen, 2);
    bed_destroy(&bed);
}

Test(sql_row_key, the_first_field_narrows_the_read)
{
    const struct base_bytes delimited[] = { B("#1"),   B("a\0#1"), B("a!#1"), B("a#1"),
                                            B("ab#1"), B("b#1"),   B("b#2") };
    const struct base_bytes ordered[] = { B("\0\0"), B("a"), B("a\0\1z"),  B("a\0\xff"),
                                          B("a!"),   B("b"), B("b\0\0012") };
    narrows(DELIMITED, delimited, sizeof(delimited) / sizeof(*delimited));
    narrows(ORDERED_CODE, ordered, sizeof(ordered) / sizeof(*ordered));
}

Test(sql_row_key, a_prepared_query_expires_when_the_schema_changes)
{
    bed_init(&bed);
    const char *all = ask("SELECT * FROM t");
    struct bed_token first = bed.tokens[0];
    set_schema(FIELD("a", STRING), SINGLETON);
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed.request->resume_token = first.token;
    cr_assert_str_eq(bed_execute(&bed), all + first.at, "a resumed query keeps its columns");
    cr_assert_str_eq(ask("SELECT a FROM t LIMIT 1"), "'a'; ");
    set_schema(FIELD("a", BYTES), SINGLETON);
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed.table.key_schema = NULL;
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed_destroy(&bed);
}
