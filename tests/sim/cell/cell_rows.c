/* cell_rows.c: rows of a Bigtable table with many tablets and values of any size. Each row belongs
 * to one client, which writes versions: one mutation sets the row's three columns at one timestamp;
 * some also delete what is older, or the whole row before. Everybody reads: a row, or a scan, in
 * whole, the newest cells, or those as of some time. Whatever happens:
 *  1. a reader sees a mutation in all columns or in none;
 *  2. what was acknowledged before a read began is in it, unless it was deleted, or hidden by the
 *     family's rule, or by newer cells within the reader's own limit;
 *  3. what was deleted before a read began is not in it.
 *
 * A mutation of unknown outcome may happen at any later time. So versions have timestamps of their
 * own, and deletions name the times that they are about, but for that of a whole row. An
 * unknown one of those excuses a missing version only if the version that it wrote may be there. */
#include "cell.h"

#include "base/codec.h"
#include "excused.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "tablet/tablet.h"

#define BT(name) Google__Bigtable__V2__##name
#define BT_NEW(arena, Type, prefix) CH_MESSAGE(arena, BT(Type), google__bigtable__v2__##prefix)
#define ADMIN_NEW(arena, Type, prefix) \
    CH_MESSAGE(arena, Google__Bigtable__Admin__V2__##Type, google__bigtable__admin__v2__##prefix)
#define METHOD(name) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##name])

enum {
    ROWS = 240,
    VERSIONS_MAX = 60,
    COLUMNS = 3,
    KEPT = 3, /* versions of the last column, by its family's rule */
    BATCH_MAX = 20,
    READ_S = 8,
    KEY_SPAN = 65536
};

struct version {
    int64_t time;
    ch_time done_at;  /* acknowledged; 0: the outcome is not known */
    ch_time cut_at;   /* its deletion was acknowledged; 0: it was not */
    bool once;        /* it was sent once: nothing of it can arrive later */
    bool may_replace; /* it deletes the whole row, and its outcome is not known */
};

struct row {
    char key[8];
    struct version versions[VERSIONS_MAX]; /* oldest first */
    size_t count;
    int64_t cut; /* what is older may have been deleted */
};

static struct rows {
    struct row rows[ROWS]; /* in the order of their keys */
    size_t writes, unknown, reads, scans;
    size_t versions, excused; /* acknowledged and not surely deleted, summed over all reads */
} * the_rows;

static const struct {
    const char *family, *qualifier;
} columns[COLUMNS] = { { "a", "x" }, { "a", "y" }, { "b", "z" } };

/* ---- the table ---- */

static Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *family_new(struct base_arena *arena,
                                                                           const char *name,
                                                                           int32_t kept)
{
    Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *entry =
        ADMIN_NEW(arena, Table__ColumnFamiliesEntry, table__column_families_entry);

    entry->key = ch_data_str(name);
    entry->value = ADMIN_NEW(arena, ColumnFamily, column_family);
    if (kept > 0) {
        entry->value->gc_rule = ADMIN_NEW(arena, GcRule, gc_rule);
        entry->value->gc_rule->rule_case =
            GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_NUM_VERSIONS;
        entry->value->gc_rule->max_num_versions = kept;
    }
    return entry;
}

static Google__Bigtable__Admin__V2__CreateTableRequest *table_new(struct base_arena *arena,
                                                                  size_t tablets)
{
    Google__Bigtable__Admin__V2__CreateTableRequest *request =
        ADMIN_NEW(arena, CreateTableRequest, create_table_request);

    request->parent = ch_data_str("projects/p/instances/i");
    request->table_id = ch_data_str("rows");
    request->table = ADMIN_NEW(arena, Table, table);
    request->table->column_families =
        BASE_NEW_ARRAY(arena, Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *, 2);
    request->table->n_column_families = 2;
    request->table->column_families[0] = family_new(arena, "a", 0);
    request->table->column_families[1] = family_new(arena, "b", KEPT);
    request->initial_splits =
        BASE_NEW_ARRAY(arena, Google__Bigtable__Admin__V2__CreateTableRequest__Split *, tablets);
    for (size_t i = 1; i < tablets; i++) {
        Google__Bigtable__Admin__V2__CreateTableRequest__Split *split =
            ADMIN_NEW(arena, CreateTableRequest__Split, create_table_request__split);

        split->key = ch_data_str(base_arena_printf(arena, "r%04zx", i * KEY_SPAN / tablets));
        request->initial_splits[request->n_initial_splits++] = split;
    }
    return request;
}

static CH_WAITS void begin(struct ds_api *api)
{
    static const size_t tablets[] = { 1, 3, 20, 200 };
    struct base_arena arena = { 0 };
    const struct ch_method *method =
        &google__bigtable__admin__v2__bigtable_table_admin__service
             .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__CREATE_TABLE];
    size_t count = tablets[cell_below(sizeof(tablets) / sizeof(tablets[0]))];
    bool unknown = false, maybe = false;
    void *reply;

    the_rows = calloc(1, sizeof(*the_rows));
    BASE_ASSERT(the_rows);
    for (size_t i = 0; i < ROWS; i++)
        snprintf(the_rows->rows[i].key, sizeof(the_rows->rows[i].key), "r%04zx",
                 i * KEY_SPAN / ROWS);
    while (!bt_call(api, method, table_new(&arena, count), &arena, &reply, &unknown) && !maybe) {
        maybe = unknown;
        cell_rest(50 * CH_MS, 100 * CH_MS);
    }
    base_arena_free(&arena);
}

/* ---- writing ---- */

static const char *value_of(struct base_arena *arena, const struct row *row, size_t column,
                            int64_t time)
{
    uint64_t key = base_hash(row->key, strlen(row->key), (uint64_t)time * COLUMNS + column);

    return cell_text(arena, key, cell_text_len(key));
}

static BT(Mutation) *
    set_new(struct base_arena *arena, const struct row *row, size_t column, int64_t time)
{
    BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);

    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = BT_NEW(arena, Mutation__SetCell, mutation__set_cell);
    mutation->set_cell->family_name = ch_data_str(columns[column].family);
    mutation->set_cell->column_qualifier = ch_data_str(columns[column].qualifier);
    mutation->set_cell->timestamp_micros = time;
    mutation->set_cell->value = ch_data_str(value_of(arena, row, column, time));
    return mutation;
}

static BT(Mutation) * cut_new(struct base_arena *arena, size_t column, int64_t before)
{
    BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);
    BT(Mutation__DeleteFromColumn) *cut =
        BT_NEW(arena, Mutation__DeleteFromColumn, mutation__delete_from_column);

    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_COLUMN;
    mutation->delete_from_column = cut;
    cut->family_name = ch_data_str(columns[column].family);
    cut->column_qualifier = ch_data_str(columns[column].qualifier);
    cut->time_range = BT_NEW(arena, TimestampRange, timestamp_range);
    cut->time_range->end_timestamp_micros = before;
    return mutation;
}

static struct version *version_new(struct row *row)
{
    struct version *version = &row->versions[row->count++];

    BASE_ASSERT(row->count <= VERSIONS_MAX);
    *version = (struct version){ .time = (int64_t)row->count * 1000, .once = true };
    return version;
}

/* A deletion of what is older was acknowledged: of what had surely arrived before it was sent. */
static void cut_done(struct row *row, const struct version *newest, int64_t before, ch_time now)
{
    for (struct version *old = row->versions; old < newest; old++)
        if (old->time < before && old->done_at && old->once && !old->cut_at)
            old->cut_at = now;
}

/* A version, and in one step with it sometimes the end of those before `cut` (0: of none). */
static CH_WAITS bool write_row(struct ds_api *api, struct base_arena *arena, struct row *row)
{
    BT(MutateRowRequest) *request = BT_NEW(arena, MutateRowRequest, mutate_row_request);
    struct version *version = version_new(row);
    int64_t cut = ch_random_below(api->env, 4)
                      ? 0
                      : (int64_t)(1 + ch_random_below(api->env, row->count)) * 1000;
    void *reply;
    bool unknown = false, ok;

    request->table_name = ch_data_str(BT_TABLE);
    request->row_key = ch_data_str(row->key);
    request->mutations = BASE_NEW_ARRAY(arena, BT(Mutation) *, 2 * COLUMNS);
    for (size_t i = 0; i < COLUMNS; i++) {
        if (cut)
            request->mutations[request->n_mutations++] = cut_new(arena, i, cut);
        request->mutations[request->n_mutations++] = set_new(arena, row, i, version->time);
    }
    if (cut > row->cut)
        row->cut = cut;
    ok = cell_loses(api->env, "Row") ||
         bt_call(api, METHOD(MUTATE_ROW), request, arena, &reply, &unknown);
    if (ok)
        version->done_at = ch_now(api->env);
    if (ok && cut)
        cut_done(row, version, cut, version->done_at);
    the_rows->unknown += unknown;
    return ok;
}

/* The whole row is deleted and written anew. */
static CH_WAITS bool replace_row(struct ds_api *api, struct base_arena *arena, struct row *row)
{
    BT(CheckAndMutateRowRequest) *request =
        BT_NEW(arena, CheckAndMutateRowRequest, check_and_mutate_row_request);
    struct version *version = version_new(row);
    void *reply;
    bool unknown = false, ok;

    request->table_name = ch_data_str(BT_TABLE);
    request->row_key = ch_data_str(row->key);
    request->true_mutations = BASE_NEW_ARRAY(arena, BT(Mutation) *, 1 + COLUMNS);
    request->true_mutations[0] = BT_NEW(arena, Mutation, mutation);
    request->true_mutations[0]->mutation_case =
        GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW;
    request->true_mutations[0]->delete_from_row =
        BT_NEW(arena, Mutation__DeleteFromRow, mutation__delete_from_row);
    for (size_t i = 0; i < COLUMNS; i++)
        request->true_mutations[1 + i] = set_new(arena, row, i, version->time);
    request->n_true_mutations = request->n_false_mutations = 1 + COLUMNS;
    request->false_mutations = request->true_mutations;
    version->may_replace = true;
    ok = bt_call(api, METHOD(CHECK_AND_MUTATE_ROW), request, arena, &reply, &unknown);
    if (ok) {
        version->done_at = ch_now(api->env);
        cut_done(row, version, version->time, version->done_at);
        row->cut = version->time;
    }
    version->may_replace = !ok && unknown;
    the_rows->unknown += unknown;
    return ok;
}

/* Many rows in one request, which is repeated until it succeeds. */
static CH_WAITS bool write_batch(struct ds_api *api, struct base_arena *arena, size_t owner)
{
    BT(MutateRowsRequest) *request = BT_NEW(arena, MutateRowsRequest, mutate_rows_request);
    struct version *versions[BATCH_MAX];
    size_t first = ch_random_below(api->env, ROWS / CELL_CLIENTS),
           count = 1 + ch_random_below(api->env, BATCH_MAX);
    bool ok;

    request->table_name = ch_data_str(BT_TABLE);
    request->entries = BASE_NEW_ARRAY(arena, BT(MutateRowsRequest__Entry) *, count);
    for (size_t k = 0; k < count; k++) {
        struct row *row =
            &the_rows->rows[(first + k) % (ROWS / CELL_CLIENTS) * CELL_CLIENTS + owner];
        BT(MutateRowsRequest__Entry) *entry =
            BT_NEW(arena, MutateRowsRequest__Entry, mutate_rows_request__entry);

        if (row->count == VERSIONS_MAX)
            continue;
        versions[request->n_entries] = version_new(row);
        versions[request->n_entries]->once = false;
        entry->row_key = ch_data_str(row->key);
        entry->mutations = BASE_NEW_ARRAY(arena, BT(Mutation) *, COLUMNS);
        for (entry->n_mutations = 0; entry->n_mutations < COLUMNS; entry->n_mutations++)
            entry->mutations[entry->n_mutations] =
                set_new(arena, row, entry->n_mutations, versions[request->n_entries]->time);
        request->entries[request->n_entries++] = entry;
    }
    if (request->n_entries == 0)
        return true;
    ok = base_status_drop(
             tab_mutate_rows(api->bigtable, request, ch_in(api->env, READ_S * CH_S))) == BASE_OK;
    for (size_t k = 0; ok && k < request->n_entries; k++)
        versions[k]->done_at = ch_now(api->env);
    return ok;
}

/* ---- reading ---- */

struct view {
    ch_time begun;
    int64_t before; /* only cells of earlier times; INT64_MAX: all */
    bool newest;    /* one cell a column */
};

struct seen {
    int64_t times[VERSIONS_MAX]; /* newest first */
    size_t count;
};

static bool has(const struct seen *seen, int64_t time)
{
    for (size_t i = 0; i < seen->count; i++)
        if (seen->times[i] == time)
            return true;
    return false;
}

static void cell_check(const struct row *row, size_t column, const struct tab_cell *found,
                       const struct view *view)
{
    size_t number = (size_t)(found->timestamp_us / 1000);
    struct base_arena arena = { 0 };

    MUST(number > 0 && number <= row->count && found->timestamp_us % 1000 == 0 &&
             found->timestamp_us < view->before,
         "row %s has a cell of time %" PRId64 " that nobody wrote or asked for", row->key,
         found->timestamp_us);
    MUST(!row->versions[number - 1].cut_at || row->versions[number - 1].cut_at > view->begun,
         "row %s has version %zu, which was deleted", row->key, number);
    MUST(base_bytes_eq_str(found->value, value_of(&arena, row, column, found->timestamp_us)),
         "row %s, column %zu, version %zu: the value is another's", row->key, column, number);
    base_arena_free(&arena);
}

static void cells_sort(const struct row *row, const struct tab_row *found, const struct view *view,
                       struct seen seen[COLUMNS])
{
    for (size_t i = 0; found && i < found->cell_count; i++) {
        const struct tab_cell *one = &found->cells[i];
        size_t c = 0;

        while (c < COLUMNS && !(base_bytes_eq_str(one->family, columns[c].family) &&
                                base_bytes_eq_str(one->qualifier, columns[c].qualifier)))
            c++;
        MUST(c < COLUMNS, "row %s has a column that nobody wrote", row->key);
        cell_check(row, c, one, view);
        MUST(seen[c].count == 0 ||
                 (!view->newest && one->timestamp_us < seen[c].times[seen[c].count - 1]),
             "row %s, column %zu: too many cells, or out of order", row->key, c);
        seen[c].times[seen[c].count++] = one->timestamp_us;
    }
}

/* Whether the last column's rule may hide the version. */
static bool hidden(const struct row *row, size_t column, int64_t time)
{
    return column == COLUMNS - 1 && (int64_t)row->count - time / 1000 >= KEPT;
}

static const char *view_text(const struct view *view)
{
    return base_arena_printf(&cell.arena, "%s, before version %" PRId64,
                             view->newest ? "newest cells" : "all cells", view->before / 1000);
}

/* Whether the read shows a version that has replaced the row, or could not show it. */
static bool may_be_replaced(const struct row *row, const struct seen *seen, const struct view *view)
{
    for (const struct version *at = row->versions; at < row->versions + row->count; at++)
        if (at->may_replace &&
            (has(seen, at->time) || at->time < row->cut || at->time >= view->before ||
             (view->newest && seen->count > 0 && seen->times[0] > at->time)))
            return true;
    return false;
}

static void row_check(const struct row *row, const struct tab_row *found, const struct view *view)
{
    struct seen seen[COLUMNS] = { 0 };

    cells_sort(row, found, view, seen);
    for (size_t c = 1; c < COLUMNS; c++) {
        for (size_t i = 0; i < seen[0].count; i++)
            MUST(has(&seen[c], seen[0].times[i]) || hidden(row, c, seen[0].times[i]),
                 "row %s is torn: version %" PRId64 " of %zu is in column 0 and not in %zu (%s)",
                 row->key, seen[0].times[i] / 1000, row->count, c, view_text(view));
        for (size_t i = 0; i < seen[c].count; i++)
            MUST(has(&seen[0], seen[c].times[i]),
                 "row %s is torn: version %" PRId64 " of %zu is in column %zu and not in 0 (%s)",
                 row->key, seen[c].times[i] / 1000, row->count, c, view_text(view));
    }
    bool replaced = may_be_replaced(row, &seen[0], view);

    for (size_t i = 0; i < row->count; i++) {
        const struct version *version = &row->versions[i];

        if (!version->done_at || version->done_at > view->begun || version->cut_at ||
            version->time >= view->before)
            continue;
        the_rows->versions++;
        if (replaced || version->time < row->cut) {
            the_rows->excused++;
            continue;
        }
        for (size_t c = 0; c < COLUMNS; c++)
            MUST(has(&seen[c], version->time) || hidden(row, c, version->time) ||
                     (view->newest && seen[c].count > 0 && seen[c].times[0] > version->time),
                 "row %s, column %zu: version %zu of %zu was acknowledged and is not there (%s)",
                 row->key, c, i + 1, row->count, view_text(view));
    }
}

static BT(RowFilter) * filter_new(struct base_arena *arena, const struct view *view)
{
    BT(RowFilter) *chain = BT_NEW(arena, RowFilter, row_filter),
                  *time = BT_NEW(arena, RowFilter, row_filter),
                  *limit = BT_NEW(arena, RowFilter, row_filter);

    time->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_TIMESTAMP_RANGE_FILTER;
    time->timestamp_range_filter = BT_NEW(arena, TimestampRange, timestamp_range);
    time->timestamp_range_filter->end_timestamp_micros =
        view->before == INT64_MAX ? 0 : view->before;
    if (!view->newest)
        return time;
    limit->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_COLUMN_LIMIT_FILTER;
    limit->cells_per_column_limit_filter = 1;
    if (view->before == INT64_MAX)
        return limit;
    chain->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CHAIN;
    chain->chain = BT_NEW(arena, RowFilter__Chain, row_filter__chain);
    chain->chain->filters = BASE_NEW_ARRAY(arena, BT(RowFilter) *, 2);
    chain->chain->n_filters = 2;
    chain->chain->filters[0] = time;
    chain->chain->filters[1] = limit;
    return chain;
}

/* The rows from `first` to before `end`, all of them. */
static CH_WAITS bool read_rows(struct ds_api *api, struct base_arena *arena, size_t first,
                               size_t end, struct view view)
{
    BT(ReadRowsRequest) *request = BT_NEW(arena, ReadRowsRequest, read_rows_request);
    BT(RowRange) *range = BT_NEW(arena, RowRange, row_range);
    struct tab_row *found;
    size_t count, at = 0;

    request->table_name = ch_data_str(BT_TABLE);
    request->rows = BT_NEW(arena, RowSet, row_set);
    request->rows->row_ranges = BASE_NEW_ARRAY(arena, BT(RowRange) *, 1);
    request->rows->row_ranges[0] = range;
    request->rows->n_row_ranges = 1;
    range->start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range->start_key_closed = ch_data_str(the_rows->rows[first].key);
    range->end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_CLOSED;
    range->end_key_closed = ch_data_str(the_rows->rows[end - 1].key);
    request->filter = filter_new(arena, &view);
    view.begun = ch_now(api->env);
    if (base_status_drop(tab_read_all(api->bigtable, request, ch_in(api->env, READ_S * CH_S), arena,
                                      &found, &count)) != BASE_OK)
        return false;
    for (size_t i = first; i < end; i++) {
        const struct row *row = &the_rows->rows[i];
        bool there = at < count && base_bytes_eq_str(found[at].key, row->key);

        row_check(row, there ? &found[at] : NULL, &view);
        at += there;
    }
    MUST(at == count, "a scan of %zu rows shows %zu, of which %zu are in order", end - first, count,
         at);
    return true;
}

/* ---- a client's step ---- */

static CH_WAITS bool read_some(struct ds_api *api, struct base_arena *arena)
{
    bool scan = ch_random_below(api->env, 3) == 0;
    size_t first = ch_random_below(api->env, ROWS),
           end = first + 1 + (scan ? ch_random_below(api->env, ROWS - first) : 0);
    struct view view = { .before = INT64_MAX, .newest = ch_random_below(api->env, 2) };

    if (ch_random_below(api->env, 2))
        view.before = (int64_t)(1 + ch_random_below(api->env, 20)) * 1000;
    if (!read_rows(api, arena, first, end, view))
        return false;
    the_rows->reads += !scan;
    the_rows->scans += scan;
    return true;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    struct row *row =
        &the_rows
             ->rows[ch_random_below(api->env, ROWS / CELL_CLIENTS) * CELL_CLIENTS + client->index];
    uint64_t what = ch_random_below(api->env, 16);
    bool ok;

    if (what < 6 || row->count == VERSIONS_MAX)
        ok = read_some(api, arena);
    else if (what < 9)
        ok = write_batch(api, arena, client->index);
    else if (what < 10)
        ok = replace_row(api, arena, row);
    else
        ok = write_row(api, arena, row);
    the_rows->writes += ok && what >= 6;
    return ok;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    for (int i = 0; i < 4; i++)
        while (!read_rows(api, arena, 0, ROWS,
                          (struct view){ .before = i & 2 ? 5000 : INT64_MAX, .newest = i & 1 }))
            base_arena_reset(arena);
    excused_add("versions of rows", the_rows->excused, the_rows->versions);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": rows: %zu writes, %zu unknown, %zu reads, %zu scans\n",
                cell.seed, the_rows->writes, the_rows->unknown, the_rows->reads, the_rows->scans);
}

static void end(void)
{
    free(the_rows);
    the_rows = NULL;
}

const struct cell_load rows_load = { "rows", begin, step, check, end };
