/* Each query of cases.txt gives what GoogleSQL's reference says, with and without a plan. No query
 * takes more than its share of stack, memory or time. */
#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#include "aggregate/aggregate.h"
#include "bed.h"
#include "scalar/function.h"
#include "test.h"

static struct bed bed;

static void expect(const char *query, const char *wanted)
{
    const char *got = bed_query(&bed, base_bytes_str(query));
    cr_expect(strncmp(got, wanted, strlen(wanted)) == 0 &&
                  (bed.code || strlen(got) == strlen(wanted) + 1),
              "%.300s\n  got    %.400s\n  wanted %s", query, got, wanted);
}

/* The machine's time zone has no effect, although in this one the C library counts leap seconds. */
Test(sql_language, cases)
{
    setenv("TZ", "right/Europe/Berlin", true);
    bed_init(&bed);
    char *rest = bed_read(&bed.arena, "tests/unit/sql/cases.txt");
    for (char *line, *query = NULL; (line = strsep(&rest, "\n")); query = line)
        for (int naive = 0; line[0] == ' ' && naive < 2; naive++) {
            bed.options.naive = naive;
            expect(query, line + 2);
        }
    bed_destroy(&bed);
}

Test(sql_language, every_function_has_a_case_and_is_documented)
{
    const char *cases = bed_read(&bed.arena, "tests/unit/sql/cases.txt"),
               *page = bed_read(&bed.arena, "docs/guide/sql.md");
    for (size_t i = 0; sql_functions[i]; i++)
        for (const struct sql_function *function = sql_functions[i]; function->name; function++)
            if (isalpha(function->name[0]) && !strchr(function->name, ' '))
                cr_expect(strstr(cases, function->name) && strstr(page, function->name), "%s",
                          function->name);
    bed_destroy(&bed);
}

Test(sql_language, a_server_without_tzdata_says_so)
{
    bed_init(&bed);
    setenv("TZDIR", ROOT "/tests/unit/sql", true);
    expect(
        "SELECT SAFE.CURRENT_DATE('Europe/Berlin')",
        "UNIMPLEMENTED: The time zone \"Europe/Berlin\" is unknown, because the server's machine "
        "has no time zone data");
    expect("SELECT STRING(CURRENT_TIMESTAMP, '+01')", "'2023-11-14 23:13:20+01';");
    bed_destroy(&bed);
}

Test(sql_language, a_server_without_the_older_zone_names_says_where_they_are)
{
    char zones[] = "/tmp/strata-zones-XXXXXX";
    bed_init(&bed);
    cr_assert(mkdtemp(zones));
    const char *link = base_arena_printf(&bed.arena, "%s/Etc", zones);
    cr_assert_eq(symlink("/usr/share/zoneinfo/Etc", link), 0);
    setenv("TZDIR", zones, true);
    cr_expect(strstr(bed_query(&bed, base_bytes_str("SELECT CURRENT_DATE('US/Pacific')")),
                     "tzdata-legacy"));
    unlink(link);
    rmdir(zones);
    bed_destroy(&bed);
}

/* The sizes reach from a sparse sketch to a dense one, which SQL folds many times. */
Test(sql_language, hll_count_makes_and_reads_the_sketches_of_families)
{
    for (int64_t count = 5; count <= 50000; count *= 100) {
        struct tab_fold fold = { 0 };
        bed_init(&bed);
        tab_fold_begin(&fold, TAB_AGGREGATE_HLL_INTEGERS);
        for (int64_t i = 1; i <= count; i++)
            tab_sketch_add(&fold.sketch, base_bytes(&i, sizeof(i)));
        bed_put(&bed, BASE_BYTES_LIT("d"), "g", "s", 1, tab_fold_value(&fold));
        expect(base_arena_printf(&bed.arena,
                                 "SELECT HLL_COUNT.INIT(x) = ANY_VALUE(IF(x = 1, g['s'], NULL)) "
                                 "FROM t, UNNEST(GENERATE_ARRAY(1, %lld)) x WHERE _key = 'd'",
                                 (long long)count),
               "TRUE;");
        expect("SELECT HLL_COUNT.MERGE(g['s']) FROM t, UNNEST(GENERATE_ARRAY(1, 9))",
               base_arena_printf(&bed.arena, "%lld;", (long long)tab_sketch_count(&fold.sketch)));
        tab_fold_free(&fold);
        bed_destroy(&bed);
    }
}

static const char *nested(const char *before, const char *core, const char *after, int times)
{
    struct base_buf text = { 0 };
    base_buf_put_str(&text, "SELECT ");
    for (int i = 0; i <= 2 * times; i++)
        base_buf_put_str(&text, i < times ? before : i == times ? core : after);
    const char *query = base_bytes_cstr(&bed.arena, base_buf_bytes(&text));
    base_buf_free(&text);
    return query;
}

Test(sql_language, limits)
{
    const char *deep = "INVALID_ARGUMENT: The query is nested deeper",
               *slow = "RESOURCE_EXHAUSTED: The query computes too much",
               *large = "RESOURCE_EXHAUSTED: The query needs more than 64 MiB";
    bed_init(&bed);
    expect(nested("ABS(", "1", ")", 90), "1;");
    expect(nested("@i = 1 OR ", "TRUE", "", 5000), "TRUE;");
    expect(nested("(", "1", ")", 5000), deep);
    expect(nested("", "1", "+1", 5000), deep);
    expect(nested("(", "TRUE", " BETWEEN FALSE AND TRUE)", 40), slow);
    expect(nested("(x, x) x FROM (SELECT ", "1 x", ")", 15),
           "INVALID_ARGUMENT: A type has more than");
    expect(nested("x || x || x x FROM (SELECT ", "'a' x", ")", 25), large);
    expect("SELECT SAFE.REPEAT('ab', 9223372036854775807)", large);
    expect("SELECT IFERROR(REPEAT('ab', 9223372036854775807), '')", large);
    expect("SELECT APPROX_QUANTILES(1, 9223372036854775807)", large);
    expect("SELECT GENERATE_TIMESTAMP_ARRAY('1970-01-01', '2000-01-01', INTERVAL 1 SECOND)", slow);
    expect("SELECT GENERATE_ARRAY(-9223372036854775808, 9223372036854775807)", large);
    expect("SELECT REPEAT('a', 99999) LIKE '%' || REPEAT('a', 9999) || 'b'", slow);
    expect("SELECT REGEXP_CONTAINS('a', '(?i)' || REPEAT(r'\\PL', 600))", slow);
    expect("SELECT JSON_VALUE(REPEAT('[', 2000))", "OUT_OF_RANGE: JSON is nested deeper");
    expect("SELECT ARRAY_TRANSFORM(a, e -> a) FROM (SELECT GENERATE_ARRAY(1, 9999) a)",
           "RESOURCE_EXHAUSTED: A row, map, array or struct is larger");
#define SORTED                                                                                    \
    "SELECT x FROM (SELECT x, REPEAT('a', 99999) FROM UNNEST(GENERATE_ARRAY(1, 999)) x ORDER BY " \
    "x DESC"
    expect(SORTED ")", large);
    expect(SORTED " LIMIT 2)", "999; 998;");
    bed_destroy(&bed);
}
