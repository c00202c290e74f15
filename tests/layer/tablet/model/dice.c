/* dice.c: see world.h. Garbage never stops being garbage here, because a compaction may or may not
 * have dropped it. So where versions count, a deletion takes all older cells too. uncover.c does
 * the rest.
 * Timestamps are at half past, and cells expire at a quarter to. So clocks need not agree. */
#include "world.h"

long long some_time(void)
{
    return world.begun_us + HOUR_US * 3 / 2 - roll((size_t)world.times) * HOUR_US;
}

const char *some_qualifier(void)
{
    return (
        const char *[QUALIFIERS]){ "p", "pq", "", "q", "o", "r" }[roll((size_t)world.qualifiers)];
}

int some_family(bool must_exist)
{
    int family;
    do
        family = roll(FAMILIES);
    while (must_exist && world.model.families[family].kind == ABSENT);
    return family;
}

static const char *some_times(bool from_zero)
{
    long long start = some_time(), end = roll(3) ? start + (1 + roll(2)) * HOUR_US : 0;
    return TEXT("{'startTimestampMicros':'%lld','endTimestampMicros':'%lld'}",
                from_zero ? 0 : start, end);
}

const char *dice_target(void)
{
    return world.model.view.exists && roll(5) == 0 ? BY_VIEW : BY_TABLE;
}

/* ---- writes ---- */

/* A large value begins with its number, so that a test of values tells it from an empty one. */
static const char *some_value(void)
{
    if (world.large_bytes && roll(8) == 0)
        return TEXT("%03d%0*d", roll(1000), world.large_bytes * (roll(3) ? 2 : 11) / 2, 0);
    return TEXT("%0*d", roll(3) ? 3 : 8, roll(1000));
}

static const char *some_cell(int family)
{
    int kind = world.model.families[family].kind, origin = roll(3);
    long long when = roll(20) ? some_time() + (roll(origin == 2 ? 3 : 30) ? 0 : 7) : -1;
    if (kind <= PLAIN)
        return TEXT("{'timestampOrigin':%d,'setCell':{'familyName':'%c','columnQualifier':<%s>,'"
                    "timestampMicros':'%lld','value':<%s>}}",
                    origin, 'a' + family, some_qualifier(), when, some_value());
    bool merge = roll(6) == 0;
    const char *input = TEXT("{'intValue':%d}", kind == DISTINCT ? roll(8) : roll(2000) - 1000);
    if (merge)
        input = kind == DISTINCT ? "null" : TEXT("{'rawValue':<%08d>}", roll(1000));
    return TEXT("{'timestampOrigin':%d,'%sToCell':{'familyName':'%c','columnQualifier':{'rawValue':"
                "<%s>},'timestamp':{'rawTimestampMicros':'%lld'},'input':%s}}",
                origin, merge ? "merge" : "add", 'a' + family, some_qualifier(), when, input);
}

static const char *some_mutation(void)
{
    int family = some_family(roll(10)), what = roll(30);
    if (what == 0)
        return "{'deleteFromRow':{}}";
    if (what == 1)
        return TEXT("{'deleteFromFamily':{'familyName':'%c'}}", 'a' + family);
    if (what < 5)
        return TEXT(
            "{'deleteFromColumn':{'familyName':'%c','columnQualifier':<%s>,'timeRange':%s}}",
            'a' + family, some_qualifier(), some_times(world.model.families[family].versions));
    return some_cell(family);
}

const char *dice_mutations(int least)
{
    const char *list = "";
    for (int count = least + roll(3); count > 0; count--)
        list = TEXT("%s%s,", list, some_mutation());
    return list;
}

bool is_hot(int row)
{
    return row / CLIENTS % 40 == 20;
}

int dice_row(int client)
{
    int row;
    do /* the hot rows get about a third of the rolls */
        row = client + CLIENTS * roll(ROWS / CLIENTS);
    while (ON_BLOCKSTORE && !is_hot(row) && roll(20));
    return row;
}

static const char *entry_of(int row, const char *mutations)
{
    return TEXT("'rowKey':<%s>,'mutations':[%s]", model_keys[row], mutations);
}

static bool is_refused(const char *mutations)
{
    struct model_row unused;
    unused.count = 0;
    unused.hidden = NULL;
    const void *request =
        ask_parse("MutateRow", TEXT("{%s}", entry_of(0, mutations)), &world.model.arena);
    return model_write(&world.model, request, world.begun_us, &unused, NULL) != BASE_OK;
}

/* Rows grow only if most deletions of rows and families are left out. */
const char *dice_large_entry(int row)
{
    const char *mutations = "";
    for (int count = is_hot(row) ? 16 : 1 + roll(3); count > 0;) {
        const char *more = dice_mutations(1);
        bool wipes = strstr(more, "FromRow") || strstr(more, "FromFamily");
        if (strstr(more, "'-1'") || (wipes && roll(4)) || is_refused(more))
            continue;
        mutations = TEXT("%s%s", mutations, more);
        count--;
    }
    return entry_of(row, mutations);
}

const char *dice_same_entry(int row)
{
    struct model *model = &world.model;
    struct base_buf mutations = { 0 };
    for (size_t i = 0; i < model->rows[row].count; i++) {
        const struct tab_cell *cell = &model->rows[row].cells[i].is;
        if (model->families[cell->family.data[0] - 'a'].kind == PLAIN)
            base_buf_printf(&mutations,
                            "{'setCell':{'familyName':'%.*s','columnQualifier':<%.*s>,'"
                            "timestampMicros':'%lld','value':%s}},",
                            BASE_FMT(cell->family), BASE_FMT(cell->qualifier),
                            (long long)cell->timestamp_us, ask_bytes(cell->value, &model->arena));
    }
    return mutations.len ? entry_of(row, ask_text(&mutations, &model->arena)) : NULL;
}

const char *dice_rule(void)
{
    return TEXT("{'familyName':'%c','columnQualifier':<%s>,%s},",
                'a' + (roll(4) ? 0 : roll(FAMILIES)), some_qualifier(),
                ONE_OF("'appendValue':<x>", "'incrementAmount':-3"));
}

/* ---- reads ---- */

enum { SINKS = 1, LABELS = 2 }; /* what a filter may have */

static const char *some_columns(void)
{
    const char *start = some_qualifier(), *end = some_qualifier();
    int ends = strcmp(start, end) < 0 ? 1 + roll(3) : 1 + roll(2);
    return TEXT("'columnRangeFilter':{'familyName':'%c',%s%s}", 'a' + some_family(true),
                ends & 1 ? TEXT("'startQualifier%s':<%s>,", ONE_OF("Open", "Closed"), start) : "",
                ends & 2 ? TEXT("'endQualifier%s':<%s>,", ONE_OF("Open", "Closed"), end) : "");
}

/* Such an interleave becomes a sorted list, unless its ranges overlap. */
static const char *some_column_list()
{
    const char *branches = "";
    for (int count = 2 + roll(2); count > 0; count--) {
        const char *name = some_qualifier();
        branches =
            TEXT("%s{%s},", branches,
                 roll(2) ? some_columns()
                         : TEXT("'columnRangeFilter':{'familyName':'%c','startQualifierClosed':"
                                "<%s>,'endQualifierClosed':<%s>}",
                                'a' + some_family(true), name, name));
    }
    if (roll(2))
        branches = TEXT("%s{'chain':{'filters':[{'cellsPerRowLimitFilter':%d},"
                        "{'stripValueTransformer':true}]}}",
                        branches, 1 + roll(3));
    return TEXT("'interleave':{'filters':[%s]}", branches);
}

static const char *some_leaf(int may)
{
    switch (roll(13)) {
    case 0:
        return ONE_OF("'rowKeyRegexFilter':<[ab].*>", "'rowKeyRegexFilter':<a\\C*>",
                      TEXT("'rowKeyRegexFilter':<%s>", model_keys[ROWS / 2]),
                      "'blockAllFilter':true");
    case 1:
        return TEXT("'familyNameRegexFilter':'%s'", ONE_OF("a", "b", "[acd]", "b\\\\C*"));
    case 2:
        return TEXT("'columnQualifierRegexFilter':<%s>",
                    ONE_OF("p", "pq", "p.*", "o|r", "p|q.*", "p\\C*"));
    case 3:
        return some_columns();
    case 4:
    case 5:
        return TEXT("'timestampRangeFilter':%s", some_times(roll(2)));
    case 6:
        return ONE_OF("'valueRangeFilter':{'startValueOpen':<3>}",
                      "'valueBitmaskFilter':{'mask':<003>}",
                      "'valueBitmaskFilter':{'mask':'AAAAAAAAAAE='}");
    case 7:
        return TEXT("'cellsPerRow%sFilter':%d", ONE_OF("Offset", "Limit"), 1 + roll(3));
    case 8:
        return TEXT("'cellsPerColumnLimitFilter':%d", 1 + roll(2));
    case 9:
        return may & LABELS ? TEXT("'applyLabelTransformer':'l%d'", roll(9))
                            : "'stripValueTransformer':true";
    case 10:
        return some_column_list();
    default:
        return may & SINKS ? "'sink':true" : "'passAllFilter':true";
    }
}

static const char *some_filter(int depth, int may)
{
    int what = depth-- ? roll(5) : -1;
    if (what == 3)
        may &= ~SINKS;
    if (what == 0 || what == 1)
        return TEXT("{'chain':{'filters':[%s,%s]}}", some_filter(depth, may & ~LABELS),
                    some_filter(depth, may));
    if (what == 2)
        return TEXT("{'interleave':{'filters':[%s,%s]}}", some_filter(depth, may),
                    some_filter(depth, may));
    if (what == 3)
        return TEXT("{'condition':{'predicateFilter':%s,'trueFilter':%s,'falseFilter':%s}}",
                    some_filter(depth, may), roll(4) ? some_filter(depth, may) : "null",
                    some_filter(depth, may));
    return TEXT("{%s}", some_leaf(may));
}

const char *dice_filter(void)
{
    return roll(4) ? some_filter(roll(4), LABELS | (roll(2) ? SINKS : 0)) : "null";
}

const char *dice_row_set(void)
{
    const char *keys = "", *ranges = "";
    for (int count = roll(4 + ROWS / 32); count > 0; count--) {
        int start = roll(ROWS), end = start + 1 + roll(roll(2) ? 5 : 1 + ROWS / 2);
        if (roll(3) == 0)
            keys = TEXT("%s<%s>,", keys, model_keys[start]);
        else
            ranges = TEXT("%s{'startKey%s':<%s>,'endKey%s':<%s>},", ranges,
                          ONE_OF("Open", "Closed"), model_keys[start], ONE_OF("Open", "Closed"),
                          end < ROWS ? model_keys[end] : "");
    }
    return TEXT("{'rowKeys':[%s],'rowRanges':[%s]}", keys, ranges);
}

/* ---- schemas ---- */

struct model_family dice_family(void)
{
    struct model_family family = { PLAIN + roll(roll(3) ? DISTINCT : SUM) };
    family.versions = roll(2) ? 1 + roll(3) : 0;
    family.age_us = roll(2) ? roll(3) * HOUR_US + HOUR_US / 4 : 0;
    family.both = family.versions && family.age_us && roll(2);
    return family;
}

const char *dice_family_text(const struct model_family *family)
{
    static const char *const names[] = { [SUM] = "sum", "min", "max", "hllppUniqueCount" };
    const char *versions =
        family->versions ? TEXT("{'maxNumVersions':%d}", family->versions) : NULL;
    const char *age =
        family->age_us ? TEXT("{'maxAge':'%ds'}", (int)(family->age_us / 1000000)) : NULL;
    const char *rule = versions ?: age ?: "null", *type = "null";
    if (versions && age)
        rule = TEXT("{'%s':{'rules':[%s,%s]}}", family->both ? "intersection" : "union", versions,
                    age);
    if (family->kind > PLAIN)
        type =
            TEXT("{'aggregateType':{'%s':{},'inputType':{'int64Type':{}}}}", names[family->kind]);
    return TEXT("{'gcRule':%s,'valueType':%s}", rule, type);
}

struct model_view dice_view(void)
{
    struct model_view view = { true, { ONE_OF("", "b", "c"), ONE_OF("a", "b1", "d") } };
    for (int i = 0; i < FAMILIES; i++)
        view.columns[i] = roll(3) ? roll(ANY_COLUMN + 1) : ANY_COLUMN;
    return view;
}

const char *dice_view_text(const struct model_view *view)
{
    static const char *const columns[] = { [COLUMN_P] = "'qualifiers':[<p>]",
                                           "'qualifierPrefixes':[<p>]",
                                           "'qualifierPrefixes':[<>]" };
    const char *families = "";
    for (int i = 0; i < FAMILIES; i++)
        if (view->columns[i] != NO_COLUMN)
            families = TEXT("%s'%c':{%s},", families, 'a' + i, columns[view->columns[i]]);
    return TEXT("{'name':'" VIEW "','subsetView':{'rowPrefixes':[<%s>,<%s>],'familySubsets':{%s}}}",
                view->prefixes[0], view->prefixes[1], families);
}
