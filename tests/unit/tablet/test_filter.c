/* Every kind of RowFilter does what google.bigtable.v2 says, over one row written out below; and
 * what is wrong is refused by name. Rows of the table: a filter as a small tree, and the cells
 * it lets through, in order. */
#include <ctype.h>
#include <stdio.h>

#include "chassis/proto.h"
#include "engine/filter.h"
#include "engine/regex_literal.h"
#include "metadata/metadata_key.h"
#include "sstable/sstable_bridge.h"
#include "test.h"

typedef Google__Bigtable__V2__RowFilter F;
static struct base_arena arena;

static F *make(int kind)
{
    F *filter = CH_MESSAGE(&arena, F, google__bigtable__v2__row_filter);
    filter->filter_case = (Google__Bigtable__V2__RowFilter__FilterCase)kind;
    return filter;
}

#define CASE(name) GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_##name
#define BYTES(text) ch_data_of(base_bytes_str(text))

static F *regex(int kind, const char *pattern)
{
    F *filter = make(kind);
    filter->column_qualifier_regex_filter =
        BYTES(pattern); /* all four regexes share the union's place */
    return filter;
}

static F *number(int kind, int32_t n)
{
    F *filter = make(kind);
    filter->cells_per_row_limit_filter = n;
    return filter;
}

static F *flag(int kind)
{
    F *filter = make(kind);
    filter->sink = true;
    return filter;
}

static F *list(int kind, size_t count, F **members)
{
    F *filter = make(kind);
    F **copy = base_arena_memdup(&arena, members, count * sizeof(*members));
    if (kind == CASE(CHAIN)) {
        filter->chain = CH_MESSAGE(&arena, Google__Bigtable__V2__RowFilter__Chain,
                                   google__bigtable__v2__row_filter__chain);
        filter->chain->n_filters = count;
        filter->chain->filters = copy;
    } else {
        filter->interleave = CH_MESSAGE(&arena, Google__Bigtable__V2__RowFilter__Interleave,
                                        google__bigtable__v2__row_filter__interleave);
        filter->interleave->n_filters = count;
        filter->interleave->filters = copy;
    }
    return filter;
}
#define CHAIN(...) \
    list(CASE(CHAIN), sizeof((F *[]){ __VA_ARGS__ }) / sizeof(F *), (F *[]){ __VA_ARGS__ })
#define INTERLEAVE(...) \
    list(CASE(INTERLEAVE), sizeof((F *[]){ __VA_ARGS__ }) / sizeof(F *), (F *[]){ __VA_ARGS__ })

static F *condition(F *predicate, F *yes, F *no)
{
    F *filter = make(CASE(CONDITION));
    filter->condition = CH_MESSAGE(&arena, Google__Bigtable__V2__RowFilter__Condition,
                                   google__bigtable__v2__row_filter__condition);
    filter->condition->predicate_filter = predicate;
    filter->condition->true_filter = yes;
    filter->condition->false_filter = no;
    return filter;
}

static F *column_range(const char *family, const char *start, const char *end)
{
    F *filter = make(CASE(COLUMN_RANGE_FILTER));
    Google__Bigtable__V2__ColumnRange *range =
        CH_MESSAGE(&arena, Google__Bigtable__V2__ColumnRange, google__bigtable__v2__column_range);
    range->family_name = BYTES(family);
    range->start_qualifier_case =
        GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_CLOSED;
    range->start_qualifier_closed = BYTES(start);
    range->end_qualifier_case =
        GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_OPEN;
    range->end_qualifier_open = BYTES(end);
    filter->column_range_filter = range;
    return filter;
}

static F *value_range(const char *start, const char *end)
{
    F *filter = make(CASE(VALUE_RANGE_FILTER));
    Google__Bigtable__V2__ValueRange *range =
        CH_MESSAGE(&arena, Google__Bigtable__V2__ValueRange, google__bigtable__v2__value_range);
    range->start_value_case = GOOGLE__BIGTABLE__V2__VALUE_RANGE__START_VALUE_START_VALUE_CLOSED;
    range->start_value_closed = BYTES(start);
    range->end_value_case = GOOGLE__BIGTABLE__V2__VALUE_RANGE__END_VALUE_END_VALUE_CLOSED;
    range->end_value_closed = BYTES(end);
    filter->value_range_filter = range;
    return filter;
}

static F *times(int64_t start, int64_t end)
{
    F *filter = make(CASE(TIMESTAMP_RANGE_FILTER));
    filter->timestamp_range_filter = CH_MESSAGE(&arena, Google__Bigtable__V2__TimestampRange,
                                                google__bigtable__v2__timestamp_range);
    filter->timestamp_range_filter->start_timestamp_micros = start;
    filter->timestamp_range_filter->end_timestamp_micros = end;
    return filter;
}

static F *label(const char *text)
{
    F *filter = make(CASE(APPLY_LABEL_TRANSFORMER));
    filter->apply_label_transformer = BYTES(text);
    return filter;
}

/* ---- the row: family:qualifier@milliseconds=value ---- */

static const struct tab_family families[] = { { .name = { (const uint8_t *)"f", 1 }, .id = 1 },
                                              { .name = { (const uint8_t *)"g", 1 }, .id = 2 } };
static const struct {
    int family;
    const char *qualifier;
    int64_t ms;
    const char *value;
} row[] = { { 0, "a", 3, "x" },  { 0, "a", 2, "y" }, { 0, "b", 2, "xy" },
            { 0, "ba", 1, "z" }, { 1, "a", 2, "x" }, { 1, "c\n", 1, "" } };

static char shown[1024];

static void show(void *self, const struct tab_out_cell *cell)
{
    size_t len = strlen(shown);
    snprintf(shown + len, sizeof(shown) - len, "%s%.*s:%.*s@%lld=%.*s%s%.*s", len ? " " : "",
             BASE_FMT(cell->family), BASE_FMT(cell->qualifier),
             (long long)cell->timestamp_us / 1000, BASE_FMT(cell->value),
             cell->label.len ? "#" : "", BASE_FMT(cell->label));
}

static const char *through(F *proto)
{
    CH_FIBER_ENTRY(); /* a filter without a claim never waits */
    struct tab_filter *filter;
    struct base_status status = tab_filter_compile(proto, NULL, &arena, &filter);
    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    for (int round = 0; round < 2; round++) { /* twice: no state is left from the row before */
        shown[0] = 0;
        bool done = false;
        if (!tab_filter_begin(filter, BASE_BYTES_LIT("row1"), 0, show, NULL))
            continue;
        for (size_t i = 0; i < sizeof(row) / sizeof(row[0]) && !done; i++) {
            struct tab_cell_view cell = { &families[row[i].family],
                                          base_bytes_str(row[i].qualifier),
                                          base_bytes_str(row[i].value), row[i].ms * 1000 };
            status = tab_filter_push(filter, &cell, &done);
            cr_assert(!base_failed(status));
        }
        status = tab_filter_end(filter);
        cr_assert(!base_failed(status));
    }
    tab_filter_destroy(filter);
    return shown;
}

#define ALL "f:a@3=x f:a@2=y f:b@2=xy f:ba@1=z g:a@2=x g:c\n@1="

static void check(const char *name, F *filter, const char *expected)
{
    const char *got = through(filter);
    cr_assert_str_eq(got, expected, "%s: got \"%s\", not \"%s\"", name, got, expected);
}

/* One filter of each kind. */
Test(filter, simple_kinds)
{
    check("none", NULL, ALL);
    check("pass", flag(CASE(PASS_ALL_FILTER)), ALL);
    check("block", flag(CASE(BLOCK_ALL_FILTER)), "");
    check("a sink before a block",
          CHAIN(times(3000, 0), flag(CASE(SINK)), flag(CASE(BLOCK_ALL_FILTER))), "f:a@3=x");
    check("sink", flag(CASE(SINK)), ALL);
    check("row regex", regex(CASE(ROW_KEY_REGEX_FILTER), "row[0-9]"), ALL);
    check("row regex is a full match", regex(CASE(ROW_KEY_REGEX_FILTER), "row"), "");
    check("family", regex(CASE(FAMILY_NAME_REGEX_FILTER), "g"), "g:a@2=x g:c\n@1=");
    check("qualifier", regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "b.?"), "f:b@2=xy f:ba@1=z");
    check("a dot is no newline", regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "c."), "");
    check("any byte", regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "c\\C"), "g:c\n@1=");
    check("value", regex(CASE(VALUE_REGEX_FILTER), "x|z"), "f:a@3=x f:ba@1=z g:a@2=x");
    check("empty value", regex(CASE(VALUE_REGEX_FILTER), ""), "g:c\n@1=");
    check("columns", column_range("f", "a", "ba"), "f:a@3=x f:a@2=y f:b@2=xy");
    check("values", value_range("x", "xy"), "f:a@3=x f:b@2=xy g:a@2=x");
    check("times", times(2000, 3000), "f:a@2=y f:b@2=xy g:a@2=x");
    check("exactly one time, as Java's client asks for it", times(2000, 2001),
          "f:a@2=y f:b@2=xy g:a@2=x");
    check("times without end", times(2000, 0), "f:a@3=x f:a@2=y f:b@2=xy g:a@2=x");
    check("row offset", number(CASE(CELLS_PER_ROW_OFFSET_FILTER), 4), "g:a@2=x g:c\n@1=");
    check("row limit", number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 2), "f:a@3=x f:a@2=y");
    check("column limit", number(CASE(CELLS_PER_COLUMN_LIMIT_FILTER), 1),
          "f:a@3=x f:b@2=xy f:ba@1=z g:a@2=x g:c\n@1=");
    check("strip", flag(CASE(STRIP_VALUE_TRANSFORMER)),
          "f:a@3= f:a@2= f:b@2= f:ba@1= g:a@2= g:c\n@1=");
    check("label", CHAIN(number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 1), label("l-1")), "f:a@3=x#l-1");
    base_arena_free(&arena);
}

/* Composition: chains narrow, interleaves keep duplicates and count each, conditions choose,
 * sinks bypass what follows. */
Test(filter, composition)
{
    check("chain",
          CHAIN(regex(CASE(FAMILY_NAME_REGEX_FILTER), "f"),
                number(CASE(CELLS_PER_COLUMN_LIMIT_FILTER), 1)),
          "f:a@3=x f:b@2=xy f:ba@1=z");
    check("offset in a chain",
          CHAIN(regex(CASE(FAMILY_NAME_REGEX_FILTER), "g"),
                number(CASE(CELLS_PER_ROW_OFFSET_FILTER), 1)),
          "g:c\n@1=");
    check("interleave",
          INTERLEAVE(regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "b"),
                     regex(CASE(VALUE_REGEX_FILTER), "xy|z")),
          "f:b@2=xy f:b@2=xy f:ba@1=z");
    check("limit after an interleave",
          CHAIN(INTERLEAVE(flag(CASE(PASS_ALL_FILTER)), flag(CASE(PASS_ALL_FILTER))),
                number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 3)),
          "f:a@3=x f:a@3=x f:a@2=y");
    check("condition true",
          condition(regex(CASE(VALUE_REGEX_FILTER), "z"),
                    regex(CASE(FAMILY_NAME_REGEX_FILTER), "g"), flag(CASE(PASS_ALL_FILTER))),
          "g:a@2=x g:c\n@1=");
    check("condition false",
          condition(regex(CASE(VALUE_REGEX_FILTER), "none"), flag(CASE(PASS_ALL_FILTER)),
                    times(3000, 0)),
          "f:a@3=x");
    check("condition without a false branch",
          condition(regex(CASE(VALUE_REGEX_FILTER), "none"), flag(CASE(PASS_ALL_FILTER)), NULL),
          "");
    check("what follows a condition",
          CHAIN(condition(regex(CASE(VALUE_REGEX_FILTER), "z"), flag(CASE(PASS_ALL_FILTER)), NULL),
                number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 2)),
          "f:a@3=x f:a@2=y");
    check("a condition within a branch",
          condition(regex(CASE(VALUE_REGEX_FILTER), "none"), NULL,
                    condition(regex(CASE(VALUE_REGEX_FILTER), "also none"), NULL,
                              regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "ba"))),
          "f:ba@1=z");
    check("sink",
          CHAIN(regex(CASE(FAMILY_NAME_REGEX_FILTER), "f"),
                INTERLEAVE(flag(CASE(PASS_ALL_FILTER)), CHAIN(label("s"), flag(CASE(SINK)))),
                regex(CASE(COLUMN_QUALIFIER_REGEX_FILTER), "b")),
          "f:a@3=x#s f:a@2=y#s f:b@2=xy f:b@2=xy#s f:ba@1=z#s");
    base_arena_free(&arena);
}

/* An interleave of distinct columns becomes one sorted list, which must give what the interleave
 * would: in any order of its branches, with overlaps, and where other cells go round the list. */
Test(filter, lists_of_columns)
{
    F *fa = column_range("f", "a", "b"), *fb = column_range("f", "b", "ba");
    F *ga = column_range("g", "a", "b"), *all = flag(CASE(PASS_ALL_FILTER));
    F *first =
        CHAIN(number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 1), flag(CASE(STRIP_VALUE_TRANSFORMER)));
    F *five =
        CHAIN(number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 5), flag(CASE(STRIP_VALUE_TRANSFORMER)));
    F *of_g = regex(CASE(FAMILY_NAME_REGEX_FILTER), "g");
    check("unsorted", INTERLEAVE(ga, fb, fa), "f:a@3=x f:a@2=y f:b@2=xy g:a@2=x");
    check("overlapping", INTERLEAVE(column_range("f", "b", "c"), fb), "f:b@2=xy f:b@2=xy f:ba@1=z");
    check("first cell", INTERLEAVE(fb, first), "f:a@3= f:b@2=xy");
    check("first cell twice", INTERLEAVE(fa, first), "f:a@3=x f:a@3= f:a@2=y");
    check("first cells behind the list", INTERLEAVE(fb, five),
          "f:a@3= f:a@2= f:b@2=xy f:b@2= f:ba@1= g:a@2=");
    check("in an interleave", INTERLEAVE(INTERLEAVE(fb, fa), of_g),
          "f:a@3=x f:a@2=y f:b@2=xy g:a@2=x g:c\n@1=");
    check("in a predicate", condition(INTERLEAVE(fb, fa), of_g, nullptr), "g:a@2=x g:c\n@1=");
    check("behind a sink",
          CHAIN(INTERLEAVE(CHAIN(of_g, flag(CASE(SINK))), all), INTERLEAVE(fb, fa)),
          "f:a@3=x f:a@2=y f:b@2=xy g:a@2=x g:c\n@1=");
    check("before a condition", CHAIN(INTERLEAVE(fb, fa), condition(ga, nullptr, all)),
          "f:a@3=x f:a@2=y f:b@2=xy");
    base_arena_free(&arena);
}

static void refused(const char *name, F *filter, enum base_code code, const char *says)
{
    struct tab_filter *compiled;
    struct base_status status = tab_filter_compile(filter, NULL, &arena, &compiled);
    cr_assert_eq(status.code, code, "%s: %s", name, base_status_text(&status));
    cr_assert(strstr(base_status_text(&status), says), "%s: \"%s\" does not say \"%s\"", name,
              base_status_text(&status), says);
    base_status_free(&status);
}

/* What the service refuses is refused, with the culprit's name; nothing a client sends makes the
 * tree deep or large. */
Test(filter, refusals)
{
    refused("chain of one", list(CASE(CHAIN), 1, (F *[]){ flag(CASE(PASS_ALL_FILTER)) }),
            BASE_INVALID_ARGUMENT, "chain");
    refused("pass false", make(CASE(PASS_ALL_FILTER)), BASE_INVALID_ARGUMENT, "pass_all_filter");
    refused("regex", regex(CASE(VALUE_REGEX_FILTER), "a("), BASE_INVALID_ARGUMENT,
            "value_regex_filter");
    refused("times below 0", times(-1, 0), BASE_INVALID_ARGUMENT, "timestamp_range_filter");
    refused("times inverted", times(2000, 1000), BASE_INVALID_ARGUMENT, "timestamp_range_filter");
    refused("columns inverted", column_range("f", "b", "a"), BASE_INVALID_ARGUMENT,
            "column_range_filter");
    refused("limit 0", number(CASE(CELLS_PER_ROW_LIMIT_FILTER), 0), BASE_INVALID_ARGUMENT,
            "cells_per_row_limit_filter");
    refused("label", label("Upper"), BASE_INVALID_ARGUMENT, "apply_label_transformer");
    refused("two labels", CHAIN(label("a"), label("b")), BASE_INVALID_ARGUMENT, "label");
    refused("sink in a condition", condition(flag(CASE(SINK)), flag(CASE(PASS_ALL_FILTER)), NULL),
            BASE_INVALID_ARGUMENT, "sink");
    F *unknown = make(0);
    unknown->base.n_unknown_fields = 1;
    unknown->base.unknown_fields = &(ProtobufCMessageUnknownField){ .tag = 99 };
    refused("a kind of the future", unknown, BASE_UNIMPLEMENTED, "RowFilter");
    F *large[200];
    for (int i = 0; i < 200; i++)
        large[i] = regex(CASE(VALUE_REGEX_FILTER), "a{1000}");
    refused("large regexes", list(CASE(CHAIN), 200, large), BASE_INVALID_ARGUMENT, "too large");
    F *deep = flag(CASE(PASS_ALL_FILTER));
    for (int i = 0; i < 40; i++)
        deep = CHAIN(deep, flag(CASE(PASS_ALL_FILTER)));
    refused("too deep", deep, BASE_INVALID_ARGUMENT, "nested");
    base_arena_free(&arena);
}

/* What a filter makes of a row with one cell of so many bytes. */
static enum base_code verdict_on(F *proto, size_t key_bytes, size_t value_bytes)
{
    CH_FIBER_ENTRY(); /* a filter without a claim never waits */
    struct tab_filter *filter;
    struct tab_cell_view cell = {
        &families[0], .value = { base_arena_calloc(&arena, value_bytes, 1), value_bytes }
    };
    struct base_bytes key = { base_arena_calloc(&arena, key_bytes, 1), key_bytes };
    bool done;
    cr_assert_eq(base_status_drop(tab_filter_compile(proto, NULL, &arena, &filter)), BASE_OK);
    enum base_code code = tab_filter_begin(filter, key, 0, show, NULL)
                              ? base_status_drop(tab_filter_push(filter, &cell, &done))
                              : BASE_OK;
    tab_filter_destroy(filter);
    return code;
}

/* A match cannot be interrupted. With the wrong megabyte this expression takes RE2 six seconds, in
 * which a server loses its lock. So it is refused before it begins. Plain expressions are not. */
Test(filter, no_match_takes_seconds)
{
    const char *costly = "[ab]*a[ab]{1000}";
    F *value = regex(CASE(VALUE_REGEX_FILTER), costly), *keys[40];
    for (int i = 0; i < 40; i++)
        keys[i] = regex(CASE(ROW_KEY_REGEX_FILTER), costly);
    cr_assert_eq(verdict_on(value, 1, 100 << 10), BASE_OK);
    cr_assert_eq(verdict_on(value, 1, 1 << 20), BASE_FAILED_PRECONDITION);
    cr_assert_eq(verdict_on(regex(CASE(VALUE_REGEX_FILTER), "x.*foo.*"), 1, 100 << 20), BASE_OK);
    cr_assert_eq(verdict_on(list(CASE(CHAIN), 40, keys), 4096, 1), BASE_FAILED_PRECONDITION);
    base_arena_free(&arena);
}

/* Java's and .NET's clients escape each byte but letters, digits, "_" and those above 127. */
static struct base_bytes escaped(struct base_bytes text, const char *suffix)
{
    struct base_buf pattern = { 0 };

    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = text.data[i];

        if (byte == 0)
            base_buf_put_str(&pattern, "\\x00");
        else
            base_buf_printf(&pattern, isalnum(byte) || byte == '_' || byte > 127 ? "%c" : "\\%c",
                            byte);
    }
    base_buf_put_str(&pattern, suffix);
    return base_buf_keep(&arena, &pattern);
}

static const int REGEX_KINDS[] = { CASE(ROW_KEY_REGEX_FILTER), CASE(FAMILY_NAME_REGEX_FILTER),
                                   CASE(COLUMN_QUALIFIER_REGEX_FILTER), CASE(VALUE_REGEX_FILTER) };

static F *binary_regex(int kind, struct base_bytes pattern)
{
    F *filter = make(kind);

    filter->value_regex_filter = ch_data_of(pattern);
    return filter;
}

static void count_cell(void *count, const struct tab_out_cell *cell)
{
    ++*(int *)count;
}

/* Whether a cell passes that has the text as its row key, family, qualifier and value. If it does,
 * neither the filter's ranges of rows nor its seeks may leave it out. */
static bool lets_pass(struct tab_filter *filter, struct base_bytes text)
{
    CH_FIBER_ENTRY(); /* a filter without a claim never waits */
    const struct tab_family family = { .name = text, .id = 1 };
    const struct tab_cell_view cell = { .family = &family, .qualifier = text, .value = text };
    struct tab_span all_rows = { 0 }, *spans = &all_rows;
    size_t span_count = 1;
    int count = 0;
    bool done;

    if (tab_filter_begin(filter, text, 0, count_cell, &count))
        cr_assert_eq(base_status_drop(tab_filter_push(filter, &cell, &done)), BASE_OK);
    if (count == 0)
        return false;
    tab_filter_clip(filter, &spans, &span_count);
    cr_assert(span_count == 1 && tab_range_holds(spans->start, spans->end, text));

    struct tab_read_hint hint = tab_filter_hint(filter, nullptr);
    const struct tab_cell_position at = tab_column_start(text, text);
    const struct tab_cell_position before[] = { at, tab_column_start(text, BASE_BYTES_EMPTY),
                                                tab_column_start(BASE_BYTES_EMPTY, text) };

    for (size_t i = 0; i < 3; i++) {
        struct tab_cell_position need = hint.need(hint.self, before[i]);

        cr_assert_not(tab_cell_position_is_before(&at, &need));
    }
    return true;
}

/* Compares each kind of filter with RE2, on the literal's text and on strings that are near it. */
static void compare_with_re2(struct base_bytes pattern, struct base_bytes text)
{
    const char *name = base_bytes_show(&arena, pattern, 100);
    struct tab_bridge_regex *re2 = tab_bridge_regex_new(pattern.data, pattern.len, nullptr, 0);
    uint8_t *other = base_arena_alloc(&arena, text.len + 1);

    cr_assert(re2, "%s is no valid pattern", name);
    for (size_t k = 0; k < 4; k++) {
        struct tab_filter *filter;

        cr_assert_eq(base_status_drop(tab_filter_compile(binary_regex(REGEX_KINDS[k], pattern),
                                                         nullptr, &arena, &filter)),
                     BASE_OK);
        for (size_t len = text.len - (text.len > 0); len <= text.len + 1; len++) {
            for (const char *last = "=\n\xff"; *last; last++) { /* "=" changes no byte */
                memcpy(other, text.data, text.len);
                other[text.len] = 0;
                if (len > 0 && *last != '=')
                    other[len - 1] = (uint8_t)*last;
                if (REGEX_KINDS[k] == CASE(FAMILY_NAME_REGEX_FILTER) && memchr(other, 0, len))
                    continue; /* No family has such a name. */
                cr_assert_eq(lets_pass(filter, base_bytes(other, len)),
                             tab_bridge_regex_match(re2, other, len), "%s on %s, kind %zu", name,
                             base_bytes_show(&arena, base_bytes(other, len), 100), k);
            }
        }
        tab_filter_destroy(filter);
    }
    tab_bridge_regex_free(re2);
}

/* What is taken for a literal must be valid for RE2, and match the same strings. The patterns are
 * all sequences of up to three of these pieces, and every byte plain, quoted and as clients send
 * it. */
Test(filter, literals_match_as_in_re2)
{
    static const char *const pieces[] = { "a", "C",    "*",    "\\",  "\\C*",  "\\C",     "\\\\",
                                          "x", "\\x0", "\\x",  "F",   "\\x00", "\\xfF",   "\xff",
                                          "?", "\\.",  "\\\n", "\\Q", "{2}",   "\xc3\xa9" };
    enum { PIECES = sizeof(pieces) / sizeof(pieces[0]) };
    struct tab_literal literal;
    int literals = 0;

    for (size_t number = 0; number <= PIECES * (1 + PIECES * (1 + PIECES)); number++) {
        const char *pattern = "";

        for (size_t rest = number; rest-- > 0; rest /= PIECES)
            pattern = base_arena_printf(&arena, "%s%s", pattern, pieces[rest % PIECES]);
        if (tab_regex_literal(base_bytes_str(pattern), &arena, &literal)) {
            compare_with_re2(base_bytes_str(pattern), literal.text);
            literals++;
        }
        base_arena_free(&arena);
    }
    cr_assert_gt(literals, 1000);
    for (int byte = 0; byte < 256; byte++) {
        const uint8_t quoted[] = { '\\', (uint8_t)byte, '7' };
        const struct base_bytes text = base_bytes(quoted + 1, 2);
        const struct base_bytes patterns[] = { escaped(text, ""), escaped(text, "\\C*"), text,
                                               base_bytes(quoted, 3) };

        for (size_t i = 0; i < 4; i++) {
            if (tab_regex_literal(patterns[i], &arena, &literal))
                compare_with_re2(patterns[i], literal.text);
            else
                cr_assert_geq(i, 2, "a client's form of byte %d is no literal", byte);
        }
    }
    base_arena_free(&arena);
}

/* An exact value or a prefix costs no more than a comparison, so no size is too much for it. */
Test(filter, literals_are_never_too_complex)
{
    const struct base_bytes id = BASE_BYTES_LIT("0f8fad5b-d9cb-469f\0\xe9 a165.70867728950e");
    static const char *const suffixes[] = { "", "\\C*", ".*" };

    for (size_t i = 0; i < 3; i++) {
        enum base_code code = i < 2 ? BASE_OK : BASE_FAILED_PRECONDITION;
        struct base_bytes pattern = escaped(id, suffixes[i]);

        cr_assert_eq(verdict_on(binary_regex(CASE(VALUE_REGEX_FILTER), pattern), 1, 5 << 20), code);
        cr_assert_eq(verdict_on(binary_regex(CASE(ROW_KEY_REGEX_FILTER), pattern), 5 << 20, 1),
                     code);
        base_arena_free(&arena);
    }
}
