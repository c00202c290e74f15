/* A rewrite sees only a part of its tablet. What it drops as garbage must not leave an overwritten
 * value or a part of an aggregate to reappear, and must not be live by a write that it does not
 * see. Each story has one column in one row. Long times pass by jumps of the server's clock. */
#include "model/ask.h"
#include "placing/story.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define AGE "{'maxAge':'600s'}"
#define VERSIONS(count) "{'maxNumVersions':" #count "}"
#define STORY(name)                                                   \
    static CH_WAITS void name(void);                                  \
    Test(tablet_reappear, name)                                       \
    {                                                                 \
        story_run_on(1, name, 7, FLAGS("--compactor-bytes=1"), NULL); \
    }                                                                 \
    static CH_WAITS void name(void)

static long long begun_s; /* The stories' timestamps are seconds after this time. */

static CH_WAITS struct answer must(const char *method, const char *json)
{
    struct answer answer = ask(cell, 0, method, json, &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s: %s", method, answer.error);
    return answer;
}

static CH_WAITS void modify(const char *changes)
{
    must("ModifyColumnFamilies", TEXT("{'name':'" CELL_TABLE "','modifications':[%s]}", changes));
}

static CH_WAITS void set_rule(const char *rule)
{
    modify(TEXT("{'id':'c','updateMask':'gcRule','update':{'gcRule':%s}}", rule));
}

/* Family c has the column, and p keeps its cells for ever. */
static CH_WAITS void begin(const char *rule, bool sums)
{
    const char *sum = "{'aggregateType':{'inputType':{'int64Type':{}},'sum':{}}}";
    modify(TEXT("{'id':'c','create':{'gcRule':%s,'valueType':%s}},{'id':'p','create':{}}", rule,
                sums ? sum : "null"));
    begun_s = ch_wall_us(env) / 1000000;
}

static CH_WAITS void mutate(const char *mutation)
{
    must("MutateRow",
         TEXT("{'tableName':'" CELL_TABLE "','rowKey':<r>,'mutations':[{%s}]}", mutation));
}

static CH_WAITS void set(int second, const char *value)
{
    mutate(TEXT("'setCell':{'familyName':'c','timestampMicros':'%lld000000','value':<%s>}",
                begun_s + second, value));
}

static CH_WAITS void add(int second, int input)
{
    mutate(TEXT("'addToCell':{'familyName':'c','columnQualifier':{'rawValue':<>},'timestamp':"
                "{'rawTimestampMicros':'%lld000000'},'input':{'intValue':%d}}",
                begun_s + second, input));
}

static CH_WAITS void delete_from(int second)
{
    mutate(TEXT("'deleteFromColumn':{'familyName':'c','timeRange':"
                "{'startTimestampMicros':'%lld000000'}}",
                begun_s + second));
}

static CH_WAITS void flush(void)
{
    ask_server(
        0, SERVER(CHECKPOINT),
        TEXT("{'table':'%llu'}", (unsigned long long)tablets_of(CELL_TABLE)->tablets[0]->table));
}

/* The file is too large to be merged with the others, and never expires. */
static CH_WAITS void flush_large(void)
{
    enum { WORDS = 150 << 10 };
    uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, WORDS);
    for (size_t i = 0; i < WORDS; i++)
        value[i] = ch_random(env);
    mutate(TEXT("'setCell':{'familyName':'p','value':%s}",
                ask_bytes(base_bytes(value, 8 * WORDS), &arena)));
    flush();
}

/* Four small files are merged. */
static CH_WAITS void add_small_files(int count)
{
    while (count-- > 0) {
        mutate("'setCell':{'familyName':'p','columnQualifier':<small>}");
        flush();
    }
}

static CH_WAITS void later(int64_t seconds)
{
    ch_sim_clock_jump(cell->servers[0].node, seconds * 1000000);
    pass_time(15 * CH_S);
}

/* The column's values, newest first, each with a semicolon. */
static CH_WAITS const char *values(void)
{
    const char *cells = ask_show(
        must("ReadRows", "{'tableName':'" CELL_TABLE "','filter':{'familyNameRegexFilter':'c'}}"),
        &arena);
    const char *all = "";
    for (const char *at = strchr(cells, '='); at; at = strchr(at + 1, '='))
        all = TEXT("%s%.*s;", all, (int)strcspn(at + 1, ";"), at + 1);
    return all;
}

static CH_WAITS void expect_whole_or_gone(const char *whole)
{
    const char *got = values();
    cr_assert(!*got || strcmp(got, whole) == 0, "%s has reappeared", got);
}

/* ---- files that a rewrite leaves out ---- */

STORY(a_flush_keeps_a_hidden_replacement)
{
    begin(VERSIONS(1), false);
    set(1, "old");
    flush();
    set(1, "new");
    set(2, "newest");
    flush();
    delete_from(2);
    expect_whole_or_gone("new;");
}

STORY(a_partial_merge_keeps_a_hidden_replacement)
{
    begin(VERSIONS(1), false);
    set(1, "old");
    flush_large();
    set(1, "new");
    flush();
    set(2, "newest");
    add_small_files(3);
    later(0);
    cr_assert_eq(tablets_of(CELL_TABLE)->tablets[0]->n_files, 2);
    delete_from(2);
    expect_whole_or_gone("new;");
}

STORY(an_expired_file_stays_while_another_has_the_old_value)
{
    begin(AGE, false);
    set(1, "old");
    flush_large();
    set(1, "new");
    flush();
    later(700);
    set_rule("null");
    expect_whole_or_gone("new;");
}

STORY(an_expired_part_stays_while_a_newer_file_has_another)
{
    begin(AGE, true);
    add(1, 5);
    flush();
    add(1, 3);
    flush_large();
    later(700);
    set_rule("null");
    expect_whole_or_gone("8;");
}

/* ---- memtables that a rewrite leaves out ---- */

STORY(an_expired_part_stays_while_a_memtable_has_another)
{
    begin(AGE, true);
    add(1, 5);
    flush();
    add(1, 3);
    later(700);
    set_rule("null");
    expect_whole_or_gone("8;");
    set_rule(AGE);
    later(20);
    cr_assert_eq(tablets_of(CELL_TABLE)->tablets[0]->n_files, 0);
}

STORY(a_deleted_version_does_not_count_under_a_tighter_rule)
{
    begin("null", false);
    set(1, "live");
    set(2, "deleted");
    flush();
    delete_from(2);
    set_rule(VERSIONS(1));
    later(20);
    cr_assert_str_eq(values(), "live;");
}

STORY(a_deleted_version_does_not_count_when_an_older_one_comes_of_age)
{
    begin("{'intersection':{'rules':[" AGE "," VERSIONS(1) "]}}", false);
    set(1, "live");
    set(2, "deleted");
    flush();
    delete_from(2);
    later(700);
    cr_assert_str_eq(values(), "live;");
}

STORY(a_merge_does_not_take_back_what_a_looser_rule_has_shown)
{
    begin(VERSIONS(1), true);
    add(1, 5);
    flush();
    add(2, 1);
    add_small_files(2);
    slow_appends("/tablet/sst/", 2 * CH_S);
    add_small_files(1);
    pass_time(CH_S / 2);
    cr_assert_eq(ch_gauge(cell->compactor.env, "strata_compactor_jobs", "", "")->value, 1);
    set_rule(VERSIONS(2));
    add(1, 3);
    cr_assert_str_eq(values(), "1;8;");
    later(0);
    cr_assert_str_eq(values(), "1;8;");
}

/* In an emulator (grace.h), a cell that has expired is read for a second after its write: also
 * behind many newer cells that are hidden, and after a flush. */
static CH_WAITS void spare_new_cells(void)
{
    begin(AGE, false);
    for (int second = -1100; second < -1000; second++)
        set(second, "hidden");
    pass_time(2 * CH_S);
    cr_assert_str_eq(values(), "");
    set(-2000, "a");
    pass_time(900 * CH_MS);
    set(-3000, "b");
    cr_assert_str_eq(values(), "a;b;");
    flush();
    pass_time(300 * CH_MS);
    set(-4000, "c");
    cr_assert_str_eq(values(), "a;b;c;");
    pass_time(CH_S);
    cr_assert_str_eq(values(), "c;");
    pass_time(CH_S);
    cr_assert_str_eq(values(), "");
}

Test(tablet_reappear, an_emulator_spares_new_cells)
{
    story_run_on(1, spare_new_cells, 7, FLAGS("--gc-grace=true"), NULL);
}
