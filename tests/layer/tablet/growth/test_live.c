/* A request for a few cells costs the same however many other cells the table has: see growth.h. */
#include "growth.h"

#define HISTORY(arguments) "t(with_history => TRUE" arguments ")"
#define FIVE(EACH, name) EACH(name "0") EACH(name "1") EACH(name "2") EACH(name "3") EACH(name "4")
#define SELECTED(column) "f[\"" column "\"], "
#define TEN(prefix) FIVE(SELECTED, prefix "0") FIVE(SELECTED, prefix "2")
#define IF_THERE(column) IF(COLUMN("f", column), COLUMN("f", column), NONE)

/* clang-format off */

/* Qualifiers are data, or a time bucket gets a column for each event. */
#define WIDE_ROW PLAIN("e") PLAIN("f") PLAIN("g"),                                             \
    .before = { { WRITE(ROW("q", SET("g", "c", "1", "above"))                                  \
                        ROW("r", SET("e", "c", "1", "left") SET("g", "c", "1", "right"))       \
                        ROW("s", SET("g", "c", "1", "below"))) } },                            \
    .round = ROW("r", SET("f", "$(i)", "$(i)", "$(i)"))

SHAPE(wide_row_by_filters, WIDE_ROW, .requests = {
    { READ(FAMILY("f")), "$(a) .. $(z) ($(n))", LINEAR },
    { READ(COLUMNS("f", "$(m)", "$(m+9)")), "$(m) .. $(m+9) (10)" },
    { READ(COLUMN("f", "none")), "" },
    { READ(FAMILY("e")), "left" },
    { READ(FAMILY("[eg]")), "left right" },
    { READ(QUALIFIER("$(m)")), "$(m)" },
    { READ(QUALIFIER("^$(m)$")), "$(m)" },
    { READ(QUALIFIER("10012.*")), "100120 .. 100129 (10)" },
    { READ(QUALIFIER("10012\\C*")), "100120 .. 100129 (10)" },
    { READ(QUALIFIER("10012[3-4]")), "100123 100124" },
    { READ(QUALIFIER("$(a)|$(m)|$(z)")), "$(a) $(m) $(z)" },
    { READ(QUALIFIER("($(a)|$(z)).*")), "$(a) $(z)" },
    { READ(CHAIN(FAMILY("f") QUALIFIER("$(z)") LATEST(1))), "$(z)" },
    { READ(CHAIN(LATEST(1) STRIP LABEL COLUMN("f", "$(m)"))), "-" },
    { READ(CHAIN(VALUES_FROM("$(m)") COLUMNS("f", "$(m-1)", "$(m)"))), "$(m)" },
    { READ(CHAIN(COLUMNS("f", "$(m)", "z") FIRST(2))), "$(m) $(m+1)" },
    { READ(CHAIN(OFFSET("3") FIRST(2))), "$(a+2) $(a+3)" },
    { READ(CHAIN(COLUMN("f", "$(m)") INTERLEAVE(ALL SINK) NONE)), "$(m)" },
    { READ(INTERLEAVE(COLUMN("f", "$(a)") COLUMN("f", "$(z)") FAMILY("g"))), "$(a) $(z) right" },
    { READ(INTERLEAVE(COLUMN("g", "c") COLUMN("f", "$(z)") COLUMN("f", "$(m)")
                      CHAIN(FIRST(1) STRIP))), "- $(m) $(z) right" },
    { READ(INTERLEAVE(CHAIN(FAMILY("f") FIRST(1)) FAMILY("g"))), "$(a) right" },
    { READ(IF(COLUMN("f", "$(m)"), FAMILY("g"), FAMILY("e"))), "right" },
    { READ(IF(CHAIN(FAMILY("g") VALUE("wrong")), ALL, FAMILY("e"))), "left" },
    { READ(IF(CHAIN(FAMILY("e") VALUE("wrong")), ALL, NONE)), "" },
    { READ(IF(FAMILY("f"), FIRST(1), ALL)), "left" },
    { READ(INTERLEAVE(FIVE(IF_THERE, "10010") FIVE(IF_THERE, "10020"))), "100100 .. 100204 (10)" },
    { READ(CHAIN(IF(COLUMN("f", "$(a+20)"), ALL, NONE) IF(COLUMN("f", "$(a+19)"), ALL, NONE)
                 FIRST(30))), "left .. $(a+28) (30)" },
    { READ(CHAIN(FIRST(100000) COLUMN("f", "$(a)"))), "$(a)" },
    { READ(NONE), "" },
    { SCAN(FILTER(CHAIN(FIRST(1) STRIP))), "- - -" },
    { SCAN(FILTER(KEY("[qs]"))), "above below" },
    { SCAN(FILTER("{'rowSampleFilter':1e-9}")), "" },
    { SCAN(REVERSED FILTER(FAMILY("g"))), "below right above" },
    { SCAN(REVERSED KEYS("<q>,<qq>,<rr>,<s>")), "below above" },
    { READ(QUALIFIER("($(a))|($(z))")), "$(a) $(z)" },
    { READ(QUALIFIER("(?s)$(a)|$(z)")), "$(a) $(z)" },
    { READ(QUALIFIER("\\Q$(a)\\E|\\Q$(z)\\E")), "$(a) $(z)" },
    /* Nothing orders a row's columns by their values, times, suffixes or positions. */
    { READ(VALUE("$(m)")), "$(m)", LINEAR },
    { READ(TIMES("$(m)", "$(m+1)")), "$(m)", LINEAR },
    { READ(QUALIFIER(".*00123")), "100123", LINEAR },
    { READ(OFFSET("$(n)")), "$(z) right", LINEAR } })

SHAPE(wide_row_by_other_calls, WIDE_ROW,
  .after = { { CREATE_VIEW("r", "'f':{'qualifiers':[<$(z)>],'qualifierPrefixes':[<10012>]}") } },
  .requests = {
    { SCAN_VIEW(""), "100120 .. $(z) (11)" },
    { SCAN_VIEW(FILTER(OFFSET("10"))), "$(z)" },
    { CHECK(ALL), "yes" },
    { CHECK(CHAIN(COLUMN("f", "$(z)") VALUE("$(z)"))), "yes" },
    { CHECK(CHAIN(FAMILY("g") VALUE("wrong"))), "no" },
    { APPEND("f", "$(z-1)"), "$(z-1)" },
    { INCREMENT("g", "count", 0), "0" },
    { WRITE(ROW("r", SET("f", "new", "1", "v") DELETE_COLUMN("f", "new"))) },
    { SAMPLE, "r -" },
    { SQL("SELECT _key FROM t"), "q r s" },
    { SQL("SELECT f[\"$(m)\"], g[\"c\"] FROM t WHERE _key = \"r\""), "$(m) right" },
    { SQL("SELECT MAP_VALUES(g)[0] FROM t ORDER BY _key DESC LIMIT 2"), "below right" },
    { SQL("SELECT g[\"c\"] FROM t WHERE f[\"$(m)\"] = \"$(m)\""), "right" },
    { SQL("SELECT _key FROM t WHERE MAP_CONTAINS_KEY(f, \"$(z)\")"), "r" },
    { SQL("SELECT " TEN("1000") TEN("1001") TEN("1002") FIVE(SELECTED, "10023")
          "f[\"$(z)\"] FROM t WHERE _key = \"r\""), "$(a) .. $(z) (36)" },
    { SQL("SELECT f[\"$(m)\"] FROM (SELECT * FROM t ORDER BY g[\"c\"] DESC LIMIT 1)"), "$(m)" },
    { SQL("SELECT c.value FROM t, UNNEST(MAP_ENTRIES(f)) c WHERE c.key BETWEEN \"$(m)\" AND "
          "\"$(m+1)\""), "$(m) $(m+1)" },
    { SQL("SELECT k FROM t, UNNEST(MAP_KEYS(f)) k WHERE k LIKE \"10012%\""),
      "100120 .. 100129 (10)" } })

/* A time bucket gets a version of each column for each event. */
SHAPE(many_versions, PLAIN("f"),
  .round = ROW("r", SET("f", "c", "$(i)", "$(i)") SET("f", "d", "$(i)", "d")), .requests = {
    { READ(QUALIFIER("c")), "$(z) .. $(a) ($(n))", LINEAR },
    { READ(LATEST(2)), "$(z) $(z-1) d d" },
    { READ(TIMES("$(m)", "$(m+2)")), "$(m+1) $(m) d d" },
    { READ(CHAIN(TIMES("1", "$(m)") LATEST(1))), "$(m-1) d" },
    { READ(CHAIN(LATEST(1) TIMES("1", "$(m)"))), "" },
    { READ(CHAIN(QUALIFIER("d") FIRST(1))), "d" },
    { READ(CHAIN(VALUE(".*") LATEST(1))), "$(z) d" },
    { READ(INTERLEAVE(LATEST(1) TIMES("$(a)", "$(a+1)"))), "$(z) $(a) d d" },
    { READ(INTERLEAVE(CHAIN(QUALIFIER("c") LATEST(2)) CHAIN(QUALIFIER("d") LATEST(1)))),
      "$(z) $(z-1) d" },
    { READ(IF(TIMES("$(a)", "$(a+1)"), LATEST(1), NONE)), "$(z) d" },
    { SCAN(REVERSED FILTER(LATEST(1))), "$(z) d" },
    { CHECK(CHAIN(QUALIFIER("c") LATEST(1) VALUE("$(a)"))), "no" },
    { PAGE("$(m)", "'keys':<\1r>"), "$(m-1) d" },
    { SQL("SELECT f[\"c\"] FROM t"), "$(z)" },
    { SQL("SELECT f[\"c\"] FROM t(as_of => TIMESTAMP_MILLIS($(m)))"), "$(m)" },
    { SQL("SELECT v.value FROM " HISTORY(", latest_n => 2") ", UNNEST(f[\"c\"]) v"),
      "$(z) $(z-1)" },
    { SQL("SELECT v.value FROM " HISTORY(", after => TIMESTAMP_MILLIS($(m)), before => "
          "TIMESTAMP_MILLIS($(m+2))") ", UNNEST(f[\"c\"]) v"), "$(m+1)" },
    { SQL("SELECT f[\"c\"][1].value FROM " HISTORY("")), "$(z-1)" },
    { SQL("SELECT c FROM UNPACK(SELECT f[\"c\"] c FROM " HISTORY("") ") WHERE _timestamp "
          "BETWEEN TIMESTAMP_MILLIS($(m)) AND TIMESTAMP_MILLIS($(m+1))"), "$(m+1) $(m)" } })

/* Each event has a row. */
SHAPE(many_rows, PLAIN("f") PLAIN("g"), .round = ROW("$(i)", SET("f", "c", "$(i)", "$(i)")),
  .after = { { CREATE_VIEW("10012", "'f':{'qualifierPrefixes':[<>]}") },
             { WRITE(ROW("$(z+1)", SET("g", "c", "1", "rare"))) } },
  .requests = {
    { SCAN(""), "$(a) .. rare ($(n+1))", LINEAR },
    { SCAN(REVERSED), "rare .. $(a) ($(n+1))", LINEAR },
    { SCAN(KEYS("<$(z)>,<$(m)x>,<$(a)>")), "$(a) $(z)" },
    { SCAN(RANGES(RANGE("$(a)", "$(a+1)") RANGE("$(m)", "$(m+1)"))), "$(a) $(a+1) $(m) $(m+1)" },
    { SCAN(RANGES(RANGE("$(m)", "z")) LIMIT(2)), "$(m) $(m+1)" },
    { SCAN(RANGES(RANGE("0", "$(m)")) LIMIT(2) REVERSED), "$(m) $(m-1)" },
    { SCAN(RANGES(RANGE("$(m)", "$(m+1)")) FILTER(FAMILY("g"))), "" },
    { SCAN(FILTER(KEY("10012.*"))), "100120 .. 100129 (10)" },
    { SCAN(FILTER(CHAIN(KEY("$(a)|$(z)") LATEST(1))) REVERSED), "$(z) $(a)" },
    { SCAN_VIEW(""), "100120 .. 100129 (10)" },
    { SAMPLE, "$(a+32) -" },
    { PAGE("$(z)", "'start':<$(m)>,'rowsMax':2"), "$(m) $(m+1)" },
    { PAGE("$(z)", "'end':<$(m)>,'rowsMax':2,'reversed':true"), "$(m-1) $(m-2)" },
    { SQL("SELECT _key FROM t LIMIT 2 OFFSET 1"), "$(a+1) $(a+2)" },
    { SQL("SELECT _key FROM t WHERE _key IN (\"$(a)\", \"$(z)\")"), "$(a) $(z)" },
    { SQL("SELECT _key FROM t WHERE f[\"c\"] > \"0\" ORDER BY _key DESC LIMIT 1"), "$(z)" },
    /* No filter tests this, but a query takes local rows one by one, and stops its read at once. */
    { SQL("SELECT _key FROM t WHERE LENGTH(f[\"c\"]) = 6 LIMIT 1"), "$(a)" },
    /* Each row counts for its group. */
    { SQL("SELECT MIN(_key) FROM t GROUP BY g[\"c\"], LENGTH(f[\"c\"])"), "$(a) $(z+1)", LINEAR },
    /* Expressions inside an interleave do not narrow the row set. */
    { SCAN(FILTER(INTERLEAVE(KEY("$(a).*") KEY("$(z).*")))), "$(a) $(z)", LINEAR },
    /* Only the start of a key finds a row. */
    { SCAN(FILTER(KEY(".*00123"))), "100123", LINEAR },
    { SCAN(FILTER(TIMES("$(z)", "$(z+1)"))), "$(z)", LINEAR },
    { SCAN(FILTER(FAMILY("g"))), "rare", LINEAR } })

#define EVENT(family) SET(family, "$(i)", "1", family)
SHAPE(many_families, FIVE(PLAIN, "f") FIVE(PLAIN, "g") FIVE(PLAIN, "h"), .rounds = 20,
  .round = ROW("r", FIVE(EVENT, "f") FIVE(EVENT, "g") FIVE(EVENT, "h")), .requests = {
    { READ(CHAIN(FAMILY("h3") FIRST(1))), "h3" },
    { READ(CHAIN(FAMILY(".2") QUALIFIER("$(m)"))), "f2 g2 h2" },
    { SQL("SELECT f1[\"$(z)\"], h4[\"$(a)\"] FROM t"), "f1 h4" } })

SHAPE(large_values_beside_small_ones, PLAIN("f") PLAIN("g"), .rounds = 12,
  .round = ROW("r", SET("f", "$(i)", "1", "$(i)$(x+10000)") SET("g", "c", "$(i)", "$(i)")),
  .requests = {
    { READ(CHAIN(FAMILY("g") LATEST(1))), "$(z)" },
    { READ(COLUMN("f", "$(m)")), "$(m)" },
    { INCREMENT("f", "count", 0), "0" },
    { SQL("SELECT g[\"c\"] FROM t"), "$(z)" } })

/* Here the size of one value grows. */
SHAPE(one_large_value, PLAIN("f") PLAIN("g"), .rounds = 12,
  .before = { { WRITE(ROW("r", SET("f", "a", "1", "left") SET("f", "b", "1", "$(y+2000)")
                               SET("g", "c", "1", "right"))
                      ROW("s", SET("f", "b", "1", "$(y+2000)"))
                      ROW("t", SET("f", "b", "2", "new") SET("f", "b", "1", "$(y+2000)"))) } },
  .round = ROW("q", SET("f", "c", "1", "above")), .requests = {
    { SCAN(KEYS("<q>")), "above" },
    { SCAN(KEYS("<t>") FILTER(LATEST(1))), "new" },
    { READ(COLUMN("f", "a")), "left" },
    { SCAN(REVERSED FILTER(CHAIN(FIRST(1) STRIP))), "- - - -" },
    { INCREMENT("f", "count", 0), "0" },
    { READ(IF(CHAIN(FAMILY("g") VALUE("wrong")), ALL, FIRST(1))), "left" },
    { SQL("SELECT _key FROM t"), "q r s t" },
    { SQL("SELECT _key FROM t WHERE g[\"c\"] IS NULL"), "q s t" },
    { READ(FAMILY("g")), "right" } })

SHAPE(versions_under_a_wide_rule, RULED("f", VERSIONS(100000)),
  .round = ROW("r", SET("f", "c", "$(i)", "$(i)")), .requests = {
    { READ(LATEST(1)), "$(z)" },
    /* Only a count of the newer versions says whether the rule keeps this one. */
    { READ(TIMES("$(a)", "$(a+1)")), "$(a)", LINEAR } })

SHAPE(change_stream, PLAIN("f"), "'changeStreamConfig':{'retentionPeriod':'86400s'}",
  .round = ROW("r", SET("f", "$(i)", "1", "$(i)")),
  .after = { { WRITE(ROW("s", SET("f", "c", "1", "last"))) } }, .pause_s = 1, .requests = {
    { CHANGES("$(t)"), "s" },
    { SCAN(FILTER(FIRST(1))), "$(a) last" },
    { SCAN(REVERSED LIMIT(1)), "last" },
    { DROP_PREFIX("q") } })

/* ---- counters ---- */

SHAPE(counter_by_increments, PLAIN("f"), .rounds = 100, .call = { INCREMENT("f", "c", 1) },
  .requests = { { READ(LATEST(1)), "$(n)" }, { INCREMENT("f", "c", 0), "$(n)" } })

SHAPE(counter_for_each_column, RULED("f", VERSIONS(1)), .rounds = 100,
  .call = { INCREMENT("f", "$(i)", 7), "7" }, .requests = { { READ(QUALIFIER("$(m)")), "7" } })

SHAPE(compare_and_swap, RULED("f", VERSIONS(1)), .rounds = 100,
  .before = { { WRITE(ROW("r", SET("f", "c", "1", "$(a-1)"))) } },
  .call = { CHECK_AND(VALUE("$(i-1)"), DELETE_COLUMN("f", "c") SET_NOW("f", "c", "$(i)")), "yes" },
  .requests = { { READ(ALL), "$(z)" } })

/* A read adds up the parts of an aggregate until a flush has made one of them. */
SHAPE(aggregates, AGGREGATE("f", "sum") AGGREGATE("g", "max") PLAIN("h"),
  .before = { { WRITE(ROW("r", SET("h", "c", "1", "name"))) } },
  .round = ROW("r", ADD("f", "c", "1", "1") ADD("g", "c", "1", "$(i)")), .requests = {
    { READ(FAMILY("h")), "name" },
    { READ(ALL), "$(n) $(z) name", SETTLES } })

SHAPE(aggregate_buckets, AGGREGATE("f", "sum"),
  .round = ROW("r", ADD("f", "c", "$(i)", "$(i)") ADD("f", "c", "$(i)", "1")), .requests = {
    { READ(LATEST(1)), "$(z+1)" },
    { READ(TIMES("$(m)", "$(m+1)")), "$(m+1)" } })

SHAPE(aggregate_with_tokens, AGGREGATE("f", "sum"), .rounds = 100,
  .call = { WRITE_ONCE("token$(i)", ADD("f", "c", "1", "1")) }, .requests = {
    { WRITE_ONCE("token$(m)", ADD("f", "c", "1", "1")) },
    { SCAN(""), "$(n)", SETTLES },
    { SCAN(REVERSED), "$(n)", SETTLES } })
