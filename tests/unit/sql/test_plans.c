/* A plan reads only what its query needs, and never changes the answer. A query resumed from
 * any of its tokens gives exactly the rest. */
#include <stdlib.h>

#include "bed.h"
#include "seeds.h"
#include "test.h"

#define B BASE_BYTES_LIT
static struct bed bed;

static void reads(const char *query, size_t rows, size_t bytes)
{
    const char *got = bed_query(&bed, base_bytes_str(query));
    cr_expect(bed.code == BASE_OK && bed.rows_seen == rows && bed.bytes_sent == bytes,
              "%s: %zu rows, %zu bytes: %s", query, bed.rows_seen, bed.bytes_sent, got);
}

Test(sql_plans, read_only_what_is_needed)
{
    bed_init(&bed);
    reads("SELECT * FROM t(with_history => TRUE)", 4, 33);
    reads("SELECT * FROM t", 4, 30);
    reads("SELECT COUNT(*) FROM t", 4, 0);
    reads("SELECT f['y'] FROM t", 4, 3);
    reads("SELECT WRITE_TIMESTAMP(f, 'y') FROM t", 4, 3);
    reads("SELECT f FROM t(as_of => TIMESTAMP_MICROS(1))", 4, 5);
    reads("SELECT f FROM t WHERE f['y'] = '9'", 4, 4);
    reads("SELECT 1 FROM t WHERE _key = @k OR _key LIKE 'ab%'", 2, 0);
    reads("SELECT 1 FROM t WHERE _key IN UNNEST(@ks) AND @k || 'x' < _key", 1, 0);
    reads("SELECT 1 FROM t WHERE _key < 'a' AND _key > 'b'", 0, 0);
    reads("SELECT 1 FROM t WHERE _key < 'c' ORDER BY _key DESC LIMIT 1", 1, 0);
    reads("SELECT * FROM UNPACK(SELECT _key k, f FROM t(with_history => TRUE)) WHERE k = 'c'", 1,
          5);
    reads("SELECT c FROM (SELECT _key k, f['y'] c FROM (SELECT * FROM t)) v WHERE v.k = @k", 1, 1);
    reads("SELECT k FROM (SELECT _key k, f FROM t WHERE _key > 'a') WHERE k < 'c' LIMIT 1", 1, 0);
    reads("SELECT * EXCEPT (g, n) REPLACE (f['y'] AS f) FROM t", 4, 3);
    reads("SELECT 1 FROM (SELECT * REPLACE (b'b' AS _key) FROM t) WHERE _key = @k", 4, 0);
    reads("(SELECT _key k FROM t) ORDER BY k DESC LIMIT 2", 2, 0);
    struct base_buf many = { 0 }; /* too many ranges to intersect them all */
    for (int i = 0; i < 2000; i++)
        base_buf_printf(&many, "%s _key != '%d' AND", i ? "" : "SELECT _key FROM t WHERE", i);
    base_buf_put_str(&many, " _key > 'ab' LIMIT 1");
    cr_assert_str_eq(bed_query(&bed, base_buf_bytes(&many)), "b'b'; ");
    base_buf_free(&many);
    bed_destroy(&bed);
}

/* The filter has ranges, a regular expression, or one range around all, as the list grows. */
Test(sql_plans, long_lists_of_columns_find_their_cells)
{
    for (int count = 10; count <= 1000; count *= 10) {
        struct base_buf text = { 0 };
        bed_init(&bed);
        bed.row_count = 0;
        bed_put(&bed, B("a"), "f", "", 1, B("1"));
        bed_put(&bed, B("a"), "f", "unused", 1, B("0"));
        bed_put(&bed, B("a"), "f", "\xff(\n", 1, B("2"));
        base_buf_put_str(&text, "SELECT f[''], COALESCE(");
        for (int i = 0; i < count; i++)
            base_buf_printf(&text, "f['column%d'], ", i);
        base_buf_put_str(&text, "f[b'\\xff(\\n']) FROM t");
        const char *got = bed_query(&bed, base_buf_bytes(&text));
        cr_assert(strstr(got, "b'1'") && strstr(got, "b'2'"), "%d: %s", count, got);
        cr_assert_eq(bed.bytes_sent, count < 1000 ? 2 : 3);
        base_buf_free(&text);
        bed_destroy(&bed);
    }
}

Test(sql_plans, a_prepared_query_expires_when_families_change)
{
    bed_init(&bed);
    bed.table.family_count = 2;
    const char *all = bed_query(&bed, B("SELECT *, CURRENT_TIMESTAMP() FROM t"));
    struct bed_token first = bed.tokens[0];
    bed.table.family_count = 3;
    bed.options.now_us++;
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed.request->resume_token = first.token;
    cr_assert_str_eq(bed_execute(&bed), all + first.at,
                     "a resumed query keeps its columns and its time");
    bed.request->params[0]->value->int_value++;
    cr_assert(strstr(bed_execute(&bed), "resume_token does not belong"));
    bed.table.family_count = 1;
    cr_assert(strstr(bed_execute(&bed), "FAILED_PRECONDITION"));
    bed_destroy(&bed);
}

/* Such a client reads the columns once, so rows of another shape would be misread. */
Test(sql_plans, an_unprepared_query_is_resumed_only_with_the_same_columns)
{
    const char *texts[] = { "SELECT f FROM t", "SELECT * FROM t" };
    bed_init(&bed);
    bed_query(&bed, B("SELECT 1 FROM t"));
    bed.request->prepared_query.len = bed.request->n_params = 0;
    for (size_t i = 0; i < 2; i++) {
        bed.table.family_count = 2;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
        bed.request->query = ch_data_str(texts[i]);
#pragma GCC diagnostic pop
        bed.request->resume_token.len = 0;
        bed_execute(&bed);
        cr_assert(bed.code == BASE_OK && bed.token_count);
        bed.request->resume_token = bed.tokens[0].token;
        bed.table.family_count = 3;
        bed_execute(&bed);
        cr_assert_eq(bed.code, i ? BASE_INVALID_ARGUMENT : BASE_OK, "%s", texts[i]);
    }
    bed_destroy(&bed);
}

/* ---- random queries on random tables ---- */

/* $X stands for one of the alternatives of rule X. */
static const char *const rules[128][18] = {
    ['Q'] = { "SELECT _key, $S FROM $T $W $O $L", "SELECT $S FROM $T $W $O $L",
              "SELECT * FROM $T $W $L", "SELECT DISTINCT $S FROM $T $W $L",
              "SELECT $S, COUNT(*), MAX($S) FROM $T $W GROUP BY 1 $L",
              "SELECT _key, $S, q FROM $T, UNNEST(MAP_KEYS(g)) q $W $O $L",
              "SELECT _key, f['x'], n FROM $H WHERE _key $R $V $L",
              "SELECT _key, f['x'][SAFE_OFFSET($D)], $E FROM $H $L",
              "SELECT * FROM UNPACK(SELECT _key, $E, $G FROM $H $X $L) WHERE $U AND $U $L",
              "SELECT _key, e FROM $T $J UNNEST(MAP_ENTRIES(f)) e WHERE e.key $K AND $C $L",
              "SELECT * EXCEPT (f, g) FROM $H $J UNNEST(MAP_KEYS(g)) q $I WHERE q $K OR q $K $L" },
    ['E'] = { "1", "g['y'][SAFE_ORDINAL($D)].value", "ARRAY_LENGTH(f['x'])",
              "MAP_CONTAINS_KEY(g, 'y')", "WRITE_TIMESTAMP(g, 'x')", "$G" },
    ['G'] = { "f", "g['x']", "ARRAY_SLICE(f['y'], 0, 0)", "[STRUCT($M, 1)]" },
    ['X'] = { "", "WHERE _key $R $V", "WHERE f['x'] IS NULL" },
    ['U'] = { "_timestamp $R $M", "$M $R _timestamp", "TRUE", "($U OR $U)" },
    ['J'] = { ",", ",", "LEFT JOIN" },
    ['I'] = { "", "WITH OFFSET" },
    ['K'] = { "$R 'x'", "IN ('', 'y')", "LIKE 'y%'", "IS NULL" },
    ['T'] = { "t", "t", "t(as_of => $M)", "(SELECT * FROM $T $W $O $L)",
              "UNPACK(SELECT * FROM $H $L)", "(SELECT _key, g f, f g, n FROM t)",
              "((SELECT * FROM t $W $O $L) $O $L)" },
    ['H'] = { "t(with_history => TRUE$A$B$N)" },
    ['A'] = { "", ", after => $M", ", after_or_equal => $M" },
    ['B'] = { "", "", ", before => $M", ", before_or_equal => $M" },
    ['N'] = { "", ", latest_n => 1", ", latest_n => @i" },
    ['M'] = { "TIMESTAMP_MICROS($D - 1)" },
    ['D'] = { "0", "1", "@i", "3", "4" },
    ['W'] = { "", "WHERE $C", "WHERE $C", "WHERE $C AND $C" },
    ['C'] = { "$S $R $V", "$S $R $V", "$V $R $S", "$S $R $S", "($C OR $C)", "($C OR $C)",
              "($C AND $C)", "NOT $C", "$S IN ($V, $V, $V)", "$S IN UNNEST(@ks)",
              "$S BETWEEN $V AND $V", "$S LIKE $V || $P", "STARTS_WITH($S, $V)", "$S IS NULL",
              "n['x'] $R $D", "MAP_CONTAINS_KEY(g, 'y')", "$D $R $D" },
    ['S'] = { "_key", "_key", "_key", "f['x']", "f['x']", "f['y']", "g['']" },
    ['R'] = { "=", "!=", "<", "<=", ">", ">=" },
    ['V'] = { "b''", "b'a'", "b'a\\x00'", "b'a%'", "b'ab'", "b'a\\xff'", "@k", "b'\\xff'",
              "CAST(NULL AS BYTES)" },
    ['P'] = { "''", "'%'", "'_'", "'%b'", "r'\\%'" },
    ['O'] = { "", "", "ORDER BY $S", "ORDER BY $S DESC", "ORDER BY $S DESC, $S" },
    ['L'] = { "", "", "LIMIT $D", "LIMIT $D OFFSET $D" },
};

static void expand(struct base_buf *out, char rule)
{
    int count = 0;
    while (rules[(int)rule][count])
        count++;
    for (const char *at = rules[(int)rule][random() % count]; *at; at++)
        if (*at == '$')
            expand(out, *++at);
        else
            base_buf_put(out, at, 1);
}

static void fill_table(void)
{
    const struct base_bytes texts[] = { B(""),   B("\0"),   B("a"),       B("a\0"),
                                        B("a%"), B("ab"),   B("a\xff"),   B("b"),
                                        B("c"),  B("\xff"), B("\xff\xff") };
    static const char *const families[] = { "f", "g", "n" }, *const qualifiers[] = { "", "x", "y" };
    bed.row_count = 0;
    for (int row = 1; row < 11; row++)
        for (long cell = 0, rarity = 2 << random() % 4; cell < 36; cell++)
            if (random() % rarity == 0)
                bed_put(&bed, texts[row], families[cell / 12], qualifiers[cell / 4 % 3],
                        3 - cell % 4, cell < 24 ? texts[random() % 11] : B("\0\0\0\0\0\0\0\2"));
}

Test(sql_plans, random_queries_agree_with_a_full_scan_and_resume)
{
    size_t count = seeds_count(5000), answered = 0, narrowed = 0, resumed = 0;
    for (unsigned first = (unsigned)seeds_first(1), seed = first; seed < first + count; seed++) {
        struct base_buf text = { 0 };
        srandom(seed);
        bed_init(&bed);
        fill_table();
        expand(&text, 'Q');
        const char *query = base_bytes_cstr(&bed.arena, base_buf_bytes(&text));
        bed.options.naive = true;
        const char *wanted = bed_query(&bed, base_buf_bytes(&text));
        cr_assert_eq(bed.code, BASE_OK, "%s: %s", query, wanted);
        bed.options.naive = false;
        const char *got = bed_execute(&bed);
        cr_assert_str_eq(got, wanted, "seed %u: %s\n%s\n%s", seed, query, got, wanted);
        answered += wanted[0] != 0;
        narrowed += wanted[0] && bed.rows_seen < bed.row_count;
        for (; bed.token_count; resumed += wanted[0] != 0) {
            struct bed_token from = bed.tokens[(size_t)random() % bed.token_count];
            bed.request->resume_token = from.token;
            wanted += from.at;
            cr_assert_str_eq(bed_execute(&bed), wanted, "seed %u, resumed: %s", seed, query);
        }
        base_buf_free(&text);
        bed_destroy(&bed);
    }
    cr_assert(answered > count / 3 && narrowed > count / 20 && resumed > count / 10, "%zu %zu %zu",
              answered, narrowed, resumed);
}
