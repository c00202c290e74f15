/* Any SQL is refused with a reason, or runs within a fiber's stack and gives values of the
 * types that it promised. Half of the rounds damage the queries of the unit test. The others call
 * a function with extreme arguments. Materialized views are made of both, because a crash in one
 * would come back at every start. */
#include <ctype.h>
#include <sys/resource.h>

#include "bed.h"
#include "chassis/fiber.h"
#include "fuzz.h"
#include "materialized/mview.h"
#include "scalar/function.h"

static const char *samples[500];
static const char *const views[] = {
    "SELECT f['x'] x, _key, g, n, 1.5 `a.b` FROM t WHERE _key > '' ORDER BY 1, 2",
    "SELECT * FROM UNPACK(SELECT * FROM t(with_history => TRUE)) ORDER BY _timestamp, _key",
    "SELECT q _key, MIN(f[q]) m, AVG(n[q]) a FROM t, UNNEST(MAP_KEYS(f)) q GROUP BY 1 HAVING a > 0",
    "SELECT * FROM (SELECT WRITE_TIMESTAMP(f, 'x') _timestamp, COUNT(*) c FROM t GROUP BY 1)", NULL
};
static const char *const pieces[] = { "(",
                                      ")",
                                      "[",
                                      "]",
                                      ", ",
                                      "#, ",
                                      " + #",
                                      " OR _key = '#'",
                                      " AND f['#'] > ''",
                                      "NOT ",
                                      "-",
                                      "NULL",
                                      "'",
                                      "\"\"\"",
                                      "`",
                                      "\\",
                                      "/*",
                                      ".*",
                                      "@ks",
                                      "[0]",
                                      ".value",
                                      "* FROM (SELECT ",
                                      ", UNNEST([1, 2]) u#",
                                      " GROUP BY 1",
                                      " ORDER BY 1 DESC",
                                      " LIMIT #",
                                      "DISTINCT ",
                                      "COUNT(*), ",
                                      "STRUCT(",
                                      "ARRAY<",
                                      "e -> ",
                                      "SAFE.",
                                      " || _key",
                                      "\xc3\xa9",
                                      NULL };
static const char *const values[][16] = {
    [SQL_BOOL] = { "NULL", "TRUE", "(_key > 'a')" },
    [SQL_INT64] = { "NULL", "0", "1", "-1", "3", "64", "9999", "9223372036854775807",
                    "-9223372036854775808", "n['x']" },
    [SQL_FLOAT32] = { "CAST(3e38 AS FLOAT32)" },
    [SQL_FLOAT64] = { "0.0", "-1.5", "1e308", "5e-324", "IEEE_DIVIDE(0, 0)", "IEEE_DIVIDE(-1, 0)" },
    [SQL_STRING] = { "NULL", "''", "'a\\u20ac\\x00 '", "'%E*S%c%_%'", "'%F'", "'-14:59'",
                     "'Pacific/Apia'", "'%J%Z%G'", "'0001-01-01'", "r'(\\C)|'", "r'\\1'",
                     "'$[0].a'", "'[{\"a\": 1e99}]'" },
    [SQL_BYTES] = { "b''", "b'\\xf0\\x9f'", "b'\\xff\\xff345678'", "b'\\\\'", "_key", "f['x']" },
    [SQL_TIMESTAMP] = { "TIMESTAMP '0001-01-01'", "TIMESTAMP '9999-12-31 23:59:59.999999'",
                        "TIMESTAMP_MICROS(-1)" },
    [SQL_DATE] = { "DATE '0001-01-01'", "DATE '9999-12-31'", "DATE '2024-02-29'" },
    [SQL_ARRAY] = { "[]", "@ks", "MAP_ENTRIES(f)" },
    [SQL_STRUCT] = { "(1, NULL)", "(2.5, f)", "NULL" },
    [SQL_MAP] = { "f", "n", "NULL" },
    [SQL_PART] = { "MICROSECOND", "HOUR", "DAY", "WEEK", "MONTH", "YEAR", "DAYOFWEEK",
                   "WEEK(FRIDAY)", "ISOWEEK", "ISOYEAR" },
};

static void put_value(struct base_buf *out, int param, int any)
{
    int kind = (param & SQL_BASIC) < SQL_ANY || param == SQL_PART ? param & SQL_BASIC : any;
    size_t count = 0;
    while (values[kind][count])
        count++;
    base_buf_put_str(out, param & SQL_MANY ? "[" : "");
    for (size_t n = param & SQL_MANY ? fuzz_below(3) : 1; n > 0; n--)
        base_buf_printf(out, "%s%s", values[kind][fuzz_below(count)], n > 1 ? ", " : "");
    base_buf_put_str(out, param & SQL_MANY ? "]" : "");
}

/* In backquotes an operator is called like a function. */
static void put_call(struct base_buf *out)
{
    static const char *const types[] = { "STRING", "INT64", "FLOAT32", "DATE", "TIMESTAMP" };
    const struct sql_function *chosen = NULL;
    for (size_t i = 0, seen = 0; sql_functions[i]; i++)
        for (const struct sql_function *function = sql_functions[i]; function->name; function++)
            chosen = fuzz_below(++seen) ? chosen : function;
    int any = chosen->params[0] == SQL_TEXT ? SQL_STRING + fuzz_below(2) : 1 + fuzz_below(SQL_MAP);
    bool cast = fuzz_below(4) == 0;
    base_buf_printf(out, "SELECT %s`%s`(", cast ? "CAST(" : "", chosen->name);
    for (size_t i = 0; i < SQL_PARAMS_MAX && chosen->params[i]; i++) {
        if (chosen->params[i] & SQL_OPTIONAL && fuzz_below(2))
            break;
        base_buf_put_str(out, i ? ", " : "");
        put_value(out, chosen->params[i], any);
    }
    if (cast)
        base_buf_printf(out, ") AS %s", types[fuzz_below(5)]);
    const char *const ends[] = { "FROM t", "v, _key FROM t ORDER BY 2",
                                 "v, _key FROM t ORDER BY 1, 2", "v FROM t GROUP BY 1" };
    base_buf_printf(out, ") %s",
                    chosen->fn || fuzz_below(2) ? ends[chosen->fn ? fuzz_below(4) : 0]
                                                : "v, 'k' k FROM t GROUP BY k");
}

/* Each part is merged into a group twice and taken out once, and the group is shown. */
static void run_view(struct bed *bed, struct base_bytes text)
{
    CH_FIBER_ENTRY(); /* as in bed.c, nothing waits here */
    Strata__Tablet__V1__MaterializedMeta meta = { .query = ch_data_of(text),
                                                  .input =
                                                      tab_sql_schema_of(bed->table, &bed->arena) };
    struct base_buf parts = { 0 }, scratch = { 0 };
    struct tab_edit edit = { 0 };
    struct tab_mview view;
    if (base_status_drop(tab_mview_open(&meta, &view)) != BASE_OK)
        return;
    for (size_t i = 0; i < bed->row_count && view.span_count; i++, parts.len = 0) {
        if (base_status_drop(tab_mview_contribute(&view, &bed->rows[i], &parts)) != BASE_OK)
            continue;
        struct base_bytes rest = base_buf_bytes(&parts), last = BASE_BYTES_EMPTY, key, value;
        for (; tab_edit_next(&rest, &key, &value); last = key) {
            BASE_ASSERT(base_bytes_cmp(last, key) < 0 && value.len > 0);
            if (!view.grouped)
                continue;
            tab_mview_group_begin(&view);
            for (int n = 0; n < 2; n++)
                tab_mview_group_replace(&view, BASE_BYTES_EMPTY, value);
            BASE_ASSERT(tab_mview_group_replace(&view, value, BASE_BYTES_EMPTY) ||
                        view.has_members);
            tab_mview_group_put(&view, &scratch);
            BASE_ASSERT(base_status_drop(tab_mview_group_show(&view, key, true, &edit, &scratch)) !=
                        BASE_DATA_LOSS);
        }
    }
    tab_mview_close(&view);
    tab_edit_free(&edit);
    base_buf_free(&parts);
    base_buf_free(&scratch);
}

static bool run(struct base_bytes text)
{
    struct bed bed;
    bed_init(&bed);
    const char *planned = bed_query(&bed, text);
    bool accepted = bed.code == BASE_OK;
    bed.options.naive = true;
    BASE_ASSERT(!accepted || strcmp(bed_execute(&bed), planned) == 0 || bed.code != BASE_OK);
    run_view(&bed, text);
    bed_destroy(&bed);
    return accepted;
}

static bool one_round(void)
{
    struct base_buf text = { 0 };
    if (fuzz_below(2))
        fuzz_text(&text, fuzz_below(4) ? samples : views, pieces);
    else
        put_call(&text);
    bool accepted = fuzz_exact(base_buf_bytes(&text), run);
    base_buf_free(&text);
    return accepted;
}

int main(int argc, char **argv)
{
    static struct base_arena arena;
    char *rest = bed_read(&arena, "tests/unit/sql/cases.txt"), *line;
    for (size_t count = 0; count < 499 && (line = strsep(&rest, "\n"));)
        if (isalpha(line[0]))
            samples[count++] = line;
    setrlimit(RLIMIT_STACK, &(struct rlimit){ CH_FIBER_STACK, CH_FIBER_STACK });
    return fuzz_main(argc, argv, one_round);
}
