/* Seeking changes no answer. Random rows with deletions, backdated writes, garbage rules and
 * aggregates lie in several sources. Each random filter reads them with its hints and without, and
 * both answers must be the model's, which skips nothing. STRATA_FILTERS sets their number. */
#include "engine/filter.h"
#include "engine/memtable.h"
#include "engine/mutation.h"
#include "engine/regex_spans.h"
#include "metadata/metadata_key.h"
#include "sstable/sstable_bridge.h"
#include "test.h"
#include "world.h"

#define MUST(call) BASE_ASSERT(!base_failed(call))

enum { SOURCES = 4, RANGES = 4, USED_ROWS = 4, FILTERS_A_TABLE = 200 };

struct world world;
static struct model *const model = &world.model;
static struct table {
    struct tab_schema *schema;
    const tab_subset *subset;
    struct tab_memtable *sources[SOURCES];
    struct tab_range_delete ranges[RANGES];
    size_t range_count;
    uint64_t seq;
    /* If readers share the ranges that they find empty, these are the ones so far. */
    bool shares_empty;
    struct tab_range_delete empty[TAB_EMPTY_RANGES_ROOM];
    size_t empty_count;
} table;
static uint64_t empty_ranges_met;
static uint64_t moves[2]; /* without hints, and with them */

static void make_schema(void)
{
    Strata__Tablet__V1__TableMeta meta = STRATA__TABLET__V1__TABLE_META__INIT;
    Strata__Tablet__V1__FamilyMeta *families[FAMILIES];
    for (int i = 0; i < FAMILIES; i++) {
        model->families[i] = dice_family();
        if (roll(2))
            model->families[i] = (struct model_family){ roll(3) ? PLAIN : SUM };
        const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest *request = ask_parse(
            "ModifyColumnFamilies",
            TEXT("{'modifications':[{'create':%s}]}", dice_family_text(&model->families[i])),
            &model->arena);
        families[i] = CH_MESSAGE(&model->arena, Strata__Tablet__V1__FamilyMeta,
                                 strata__tablet__v1__family_meta);
        families[i]->name = ch_data_str(TEXT("%c", 'a' + i));
        families[i]->id = (uint32_t)i + 1;
        families[i]->family = request->modifications[0]->create;
        families[i]->aggregate = true;
    }
    meta.families = families;
    meta.n_families = FAMILIES;
    table.schema = tab_schema_new(&meta);
    model->view = dice_view();
    model->view.prefixes[0] = "";
    const Google__Bigtable__Admin__V2__CreateAuthorizedViewRequest *view =
        ask_parse("CreateAuthorizedView",
                  TEXT("{'authorizedView':%s}", dice_view_text(&model->view)), &model->arena);
    table.subset = view->authorized_view->subset_view;
}

static void drop_range(void)
{
    int start = roll(USED_ROWS);
    int end = start + 1 + roll(2);
    table.ranges[table.range_count++] =
        (struct tab_range_delete){ base_bytes_str(start ? model_keys[start] : ""),
                                   base_bytes_str(end < USED_ROWS ? model_keys[end] : ""),
                                   ++table.seq };
    for (int row = start; row < end; row++)
        model->rows[row].count = 0;
}

static void apply(struct tab_memtable *memtable, int row, const char *mutations)
{
    const Google__Bigtable__V2__MutateRowRequest *request =
        ask_parse("MutateRow", TEXT("{'rowKey':<%s>,'mutations':[%s]}", model_keys[row], mutations),
                  &model->arena);
    struct tab_edit edit = { 0 };
    if (base_status_drop(tab_mutations_encode(table.schema, ch_bytes_of(request->row_key),
                                              request->mutations, request->n_mutations,
                                              world.begun_us, &edit)) == BASE_OK) {
        BASE_ASSERT(model_write(model, request, world.begun_us, &model->rows[row], NULL) ==
                    BASE_OK);
        tab_edit_number(&edit, table.seq + 1);
        table.seq += edit.count;
        for (struct base_bytes rest = base_buf_bytes(&edit.bytes), key, value;
             tab_edit_next(&rest, &key, &value);)
            tab_memtable_put(memtable, key, value);
    }
    tab_edit_free(&edit);
}

/* Rows grow only if most deletions of rows and families are left out. */
static void write_row(struct tab_memtable *memtable, int row, bool large_deletions)
{
    const char *mutations = dice_mutations(1);
    if (large_deletions || !(strstr(mutations, "FromRow") || strstr(mutations, "FromFamily")))
        apply(memtable, row, mutations);
}

static void make_table(void)
{
    int writes = 20 + roll(400);
    int deletions_in = 1 + roll(20);
    bool mixed = roll(2);          /* as after a merge of files that are not neighbours in time */
    bool ascending = roll(3) == 0; /* The sources then lie side by side. */
    world.qualifiers = 1 + roll(QUALIFIERS);
    world.times = 1 + roll(9);
    make_schema();
    for (int i = 0; i < SOURCES; i++)
        table.sources[i] = tab_memtable_new();
    for (int i = 0; i < writes; i++) {
        if (table.range_count < RANGES && roll((size_t)writes) == 0)
            drop_range();
        int row = ascending ? i * USED_ROWS / writes : roll(2) ? 1 : roll(USED_ROWS);
        write_row(table.sources[(mixed ? 2 : 1) * i * SOURCES / writes % SOURCES], row,
                  roll((size_t)deletions_in) == 0);
    }
}

static const struct tab_iter_ops *of_memtable;

static CH_WAITS void next_unloaded(struct tab_iter *iter)
{
    struct tab_key key;
    of_memtable->next(iter);
    iter->unloaded =
        iter->valid && tab_key_parse(iter->key, &key) && key.kind == TAB_CELL && roll(3) == 0;
    if (iter->unloaded)
        iter->value = BASE_BYTES_EMPTY;
}

static CH_WAITS void load(struct tab_iter *iter)
{
    of_memtable->seek(iter, iter->key);
    iter->unloaded = false;
}

static void forget_place(struct tab_iter *iter)
{
    iter->key = iter->value = BASE_BYTES_EMPTY;
}

static CH_WAITS struct base_bytes bound_of(struct tab_iter *iter, bool highest)
{
    struct base_buf bound = { 0 };
    if (highest)
        tab_iter_seek_last(iter);
    else
        tab_iter_seek(iter, BASE_BYTES_EMPTY);
    if (iter->valid)
        base_buf_set(&bound, tab_key_row(iter->key));
    if (iter->valid && highest)
        base_buf_put_u8(&bound, 0xff);
    return base_buf_keep(&model->arena, &bound);
}

/* Half of the sources are like files, which know only their greatest sequence number and their
 * first and last rows, and defer some values. */
static CH_WAITS struct tab_merge *open_sources(void)
{
    static struct tab_iter_ops of_file;
    struct tab_iter *iters[SOURCES];
    for (int i = 0; i < SOURCES; i++) {
        iters[i] = tab_memtable_iter(table.sources[i]);
        of_memtable = iters[i]->ops;
        of_file = *of_memtable;
        of_file.next = next_unloaded;
        of_file.load = load;
        of_file.leave = forget_place;
        of_file.skip_older = NULL;
        of_file.skip_older_backwards = NULL;
        if (roll(2))
            continue;
        iters[i]->lowest = bound_of(iters[i], false);
        iters[i]->highest = bound_of(iters[i], true);
        iters[i]->ops = &of_file;
    }
    return tab_merge_new(iters, SOURCES);
}

struct reading {
    struct base_buf row, text;
};

static void show(void *self, const struct tab_out_cell *cell)
{
    struct reading *reading = self;
    ask_put_cell(
        &reading->text, base_buf_bytes(&reading->row),
        &(struct tab_cell){ cell->family, cell->qualifier, cell->value, cell->timestamp_us },
        cell->label);
}

static void note_empty(void *self, struct tab_span rows)
{
    struct tab_range_delete old[TAB_EMPTY_RANGES_ROOM];
    const struct tab_range_delete found = { .start = base_bytes_dup(&model->arena, rows.start),
                                            .end = base_bytes_dup(&model->arena, rows.end),
                                            .seq = table.seq + 1 };
    memcpy(old, table.empty, sizeof(old));
    table.empty_count = tab_empty_ranges_add(old, table.empty_count, &found, table.empty);
}

static void share_empty_ranges(struct tab_row_reader *reader)
{
    size_t bytes = table.empty_count * sizeof(*table.empty);
    reader->empty =
        (const void *)memcpy(base_arena_alloc(&model->arena, bytes + 1), table.empty, bytes);
    reader->empty_count = table.empty_count;
    reader->finder.report = note_empty;
}

static CH_WAITS const char *read_table(const Google__Bigtable__V2__ReadRowsRequest *request,
                                       bool hints)
{
    struct tab_filter *filter;
    struct tab_row_reader reader;
    struct reading reading = { 0 };
    struct base_bytes row;
    int64_t seen = 0;
    MUST(tab_filter_compile(request->filter, table.schema, &model->arena, &filter));
    tab_row_reader_init(&reader, open_sources(), table.schema, table.ranges, table.range_count,
                        table.seq, world.begun_us);
    reader.hint = tab_filter_hint(filter, request->authorized_view_name.len ? table.subset : NULL);
    if (!hints)
        reader.hint = (struct tab_read_hint){ 0 };
    if (table.shares_empty)
        share_empty_ranges(&reader);
    tab_row_reader_seek(&reader, BASE_BYTES_EMPTY);
    while (request->reversed ? tab_row_reader_prev_row(&reader, base_buf_bytes(&reading.row),
                                                       !reading.row.len, &row)
                             : tab_row_reader_next_row(&reader, &row)) {
        base_buf_set(&reading.row, row);
        for (bool more = tab_filter_begin(filter, row, 0, show, &reading); more;) {
            if (roll(2)) /* a hint must be right whenever it is asked for */
                reader.ask_after = 1;
            MUST(tab_filter_step(filter, &reader, &seen, &more));
        }
    }
    MUST(tab_row_reader_status(&reader));
    empty_ranges_met += (reader.shortcuts & TAB_MET_EMPTY_RANGE) != 0;
    moves[hints] += tab_merge_moves(reader.merge);
    tab_row_reader_destroy(&reader);
    tab_filter_destroy(filter);
    base_buf_free(&reading.row);
    return ask_text(&reading.text, &model->arena);
}

static CH_WAITS void check_filter(void)
{
    const char *filter = dice_filter();
    while (strcmp(filter, "null") == 0)
        filter = dice_filter();
    const char *text =
        TEXT("{%s,'reversed':%s,'filter':%s}", dice_target(), ONE_OF("true", "false"), filter);
    const Google__Bigtable__V2__ReadRowsRequest *request =
        ask_parse("ReadRows", text, &model->arena);
    const char *expected = model_read(model, request, NULL, &model->arena);
    for (int hints = 0; hints < 2; hints++) {
        const char *got = read_table(request, hints);
        if (strcmp(got, expected) != 0)
            cr_assert_fail("hints %d: %s\n%.3000s\ninstead of\n%.3000s", hints, text, got,
                           expected);
    }
}

static void free_table(void)
{
    for (int i = 0; i < SOURCES; i++)
        tab_memtable_unref(table.sources[i]);
    tab_schema_unref(table.schema);
    base_arena_free(&model->arena);
    memset(model, 0, sizeof(*model));
    table = (struct table){ 0 };
}

static void check_filters(void *count)
{
    CH_FIBER_ENTRY();
    world.begun_us = 1000 * HOUR_US;
    for (int done = 0; done < *(int *)count; done += FILTERS_A_TABLE) {
        rest(CH_MS);
        make_table();
        for (int i = 0; i < FILTERS_A_TABLE; i++)
            check_filter();
        free_table();
    }
    cr_assert_lt(moves[1], moves[0] * 9 / 10, "the hints saved nothing");
}

/* Rows are emptied and filled again between the reads, in any of the sources. */
static void change_row(void)
{
    struct tab_memtable *source = table.sources[roll(2) ? SOURCES - 1 : roll(SOURCES)];
    int row = roll(ROWS), what = roll(8);
    if (what < 2)
        apply(source, row, "{'deleteFromRow':{}}");
    for (int family = 0; what == 2 && family < FAMILIES; family++)
        apply(source, row, TEXT("{'deleteFromFamily':{'familyName':'%c'}}", 'a' + family));
    if (what > 2)
        write_row(source, row, true);
}

static void check_empty_ranges(void *count)
{
    CH_FIBER_ENTRY();
    world.begun_us = 1000 * HOUR_US;
    for (int done = 0; done < *(int *)count; done += FILTERS_A_TABLE) {
        rest(CH_MS);
        make_table();
        table.shares_empty = true;
        for (int i = 0; i < FILTERS_A_TABLE; i++) {
            for (int changes = roll(4); changes > 0; changes--)
                change_row();
            check_filter();
        }
        free_table();
    }
    cr_assert_gt(empty_ranges_met, (uint64_t) * (int *)count / 2);
}

static const char *some_pattern(void)
{
    const char *pattern = "";
    for (int parts = 1 + roll(8); parts > 0; parts--)
        pattern = TEXT("%s%s", pattern,
                       roll(2) ? ONE_OF("a", "b", "|", "(", ")", "(a|b\\|)", "\xff")
                               : ONE_OF("(?:", "(?i)", "(?s)", "^", "$", "*", "?", "+", "{2}",
                                        "{0}", ".", "\\C", "\\", "[", "]", "[^", "[a|]", "\\Q",
                                        "\\E", "\\x00", "\\b", "[:alpha:]", "\\Q\\E"));
    return pattern;
}

/* Tries all short strings of a few bytes. Returns how many of them the spans leave out. */
static int check_spans(const char *pattern, const struct tab_bridge_regex *regex)
{
    static const char letters[] = "ab|A\xff"; /* and the zero */
    size_t count;
    const struct tab_span *spans = tab_regex_spans(base_bytes_str(pattern), &model->arena, &count);
    int left_out = 0;
    for (size_t number = 0; number < 400; number++) {
        char text[8];
        size_t len = 0;
        bool held = false;
        for (size_t rest = number; rest-- > 0; rest /= sizeof(letters))
            text[len++] = letters[rest % sizeof(letters)];
        for (size_t i = 0; i < count; i++)
            held |= tab_range_holds(spans[i].start, spans[i].end, base_bytes(text, len));
        left_out += !held;
        if (!held && tab_bridge_regex_match(regex, text, len))
            cr_assert_fail("%s matches string %zu",
                           base_bytes_show(&model->arena, base_bytes_str(pattern), 99), number);
    }
    return left_out;
}

static void check_patterns(void *count)
{
    CH_FIBER_ENTRY();
    int narrowed = 0;
    for (int i = 0; i < *(int *)count; i++) {
        rest(CH_MS);
        const char *pattern = some_pattern();
        struct tab_bridge_regex *regex = tab_bridge_regex_new(pattern, strlen(pattern), NULL, 0);
        narrowed += regex && check_spans(pattern, regex) > 0;
        tab_bridge_regex_free(regex);
        base_arena_free(&model->arena);
    }
    cr_assert_gt(narrowed, *(int *)count / 10);
}

static void run(ch_fiber_fn *check, int count)
{
    const char *seed = getenv("STRATA_SEED");
    const char *filters = getenv("STRATA_FILTERS");
    if (filters)
        count = (int)strtol(filters, NULL, 10);
    struct ch_sim *sim = ch_sim_new(seed ? strtoull(seed, NULL, 10) : (uint64_t)count);
    world.env = ch_sim_tester_env(sim);
    ch_sim_do(sim, check, &count, CH_NEVER);
    ch_sim_free(sim);
}

Test(seeks, change_no_answer)
{
    run(check_filters, 5000);
}

/* A read must not take a row for empty because its filter made it skip the live cells. */
Test(seeks, past_empty_ranges_change_no_answer)
{
    run(check_empty_ranges, 5000);
}

Test(seeks, pass_no_match_of_a_regex)
{
    run(check_patterns, 20000);
}
