/* data_table.c: the data table.
 *   Row key: the first TXN__ROW_KEY_MAX bytes of the full key.
 *   Column: family "d", and the rest of the full key as qualifier. Bigtable's row keys end at 4
 *   KiB, its qualifiers at 16 KiB. Cells are in the order of full keys.
 *   Cell timestamp: the commit timestamp x TXN__TIMESTAMP_SCALE.
 *   Cell value: 00 for a delete; 01 and the value otherwise. */
#include "request.h"
#include "tables.h"
#include "tablet/put.h"

enum { MARK_DELETE = 0, MARK_VALUE = 1, SCAN_ROWS_SPARE = 2 };
enum { ROW_BYTES = 32 }; /* that a row takes in a reply beside its key and value, at most */

static int64_t cell_time(uint64_t timestamp)
{
    return (int64_t)timestamp * TXN__TIMESTAMP_SCALE;
}

/* The end of a range of cell timestamps that includes `timestamp`. */
static int64_t cell_time_after(uint64_t timestamp)
{
    return cell_time((timestamp < TXN__TIMESTAMP_MAX ? timestamp : TXN__TIMESTAMP_MAX) + 1);
}

struct base_status txn__data_put(struct txn__tables *tables, const struct txn__cell_write *writes,
                                 size_t count, bool reserve, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct tab_put_cell *cells = BASE_NEW_ARRAY(&arena, struct tab_put_cell, count);
    for (size_t i = 0; i < count; i++) {
        const struct txn__logged_write *write = writes[i].write;
        size_t len = write->is_delete ? 0 : write->value.len;
        uint8_t *value = base_arena_alloc(&arena, 1 + len);
        value[0] = write->is_delete ? MARK_DELETE : MARK_VALUE;
        if (len)
            memcpy(value + 1, write->value.data, len);
        txn__key_split(txn__full_key_in(&arena, writes[i].database, write->key), &cells[i].row,
                       &cells[i].qualifier);
        cells[i].value = base_bytes(value, 1 + len);
        cells[i].timestamp_us = cell_time(writes[i].timestamp);
    }
    const struct tab_put put = { tables->data_name, BASE_BYTES_LIT(TXN__FAMILY), cells, count,
                                 reserve };
    struct base_status status = tab_put_cells(tables->client, &put, deadline);
    base_arena_free(&arena);
    return base_status_wrap(status, "apply %zu rows", count);
}

/* Filters a snapshot: of each column, the newest `versions` versions at or below a timestamp. */
static txn__filter *snapshot(struct base_arena *arena, uint64_t timestamp, int32_t versions)
{
    txn__filter *filters[] = { txn__filter_before(arena, cell_time_after(timestamp)),
                               txn__filter_newest(arena, versions) };
    return txn__filter_chain(arena, filters, 2);
}

static struct txn__seen seen_of(const struct tab_cell *cell)
{
    bool found = cell->value.len > 0 && cell->value.data[0] == MARK_VALUE;
    return (struct txn__seen){
        .found = found,
        .timestamp = (uint64_t)cell->timestamp_us / TXN__TIMESTAMP_SCALE,
        .value = found ? base_bytes(cell->value.data + 1, cell->value.len - 1) : BASE_BYTES_EMPTY,
    };
}

static struct base_bytes full_of(struct base_arena *arena, struct base_bytes row,
                                 struct base_bytes qualifier)
{
    uint8_t *full = base_arena_alloc(arena, row.len + qualifier.len);
    memcpy(full, row.data, row.len);
    if (qualifier.len)
        memcpy(full + row.len, qualifier.data, qualifier.len);
    return base_bytes(full, row.len + qualifier.len);
}

struct getter {
    struct base_arena *arena;
    const struct base_bytes *keys;
    struct txn__seen *seen;
    size_t count, at, bytes, bytes_max;
    bool full;
};

/* Matches a row's cells with the wanted keys. Both ascend. */
static bool on_get_row(void *arg, const struct tab_row *row)
{
    struct getter *getter = arg;
    for (size_t c = 0; c < row->cell_count; c++) {
        const struct tab_cell *cell = &row->cells[c];
        struct base_bytes full =
            cell->qualifier.len ? full_of(getter->arena, row->key, cell->qualifier) : row->key;
        while (getter->at < getter->count && base_bytes_cmp(getter->keys[getter->at], full) < 0)
            getter->at++;
        if (getter->at == getter->count)
            return false;
        if (!base_bytes_eq(getter->keys[getter->at], full))
            continue;
        getter->full = getter->bytes && getter->bytes + cell->value.len > getter->bytes_max;
        if (getter->full)
            return false;
        getter->bytes += cell->value.len;
        struct txn__seen *seen = &getter->seen[getter->at];
        *seen = seen_of(cell);
        seen->value = base_bytes_dup(getter->arena, seen->value);
    }
    return true;
}

struct base_status txn__data_get(struct txn__tables *tables, uint64_t timestamp,
                                 const struct base_bytes *keys, size_t count, size_t bytes_max,
                                 size_t small_bytes, bool bulk, ch_time deadline,
                                 struct base_arena *arena, struct txn__seen *seen, size_t *got)
{
    struct getter getter = {
        .arena = arena, .keys = keys, .seen = seen, .count = count, .bytes_max = bytes_max
    };
    struct base_bytes *rows = BASE_NEW_ARRAY(arena, struct base_bytes, count), row, qualifier;
    struct tab_snapshot_read read = { .table = tables->data_name,
                                      .before_us = cell_time_after(timestamp),
                                      .keys = rows,
                                      .bulk = bulk,
                                      .small_bytes = small_bytes };
    read.bytes = bytes_max;
    read.tombstones_from_us = read.before_us;
    for (size_t i = 0; i < count; i++) {
        txn__key_split(keys[i], &row, &qualifier);
        if (!read.key_count || !base_bytes_eq(row, rows[read.key_count - 1]))
            rows[read.key_count++] = row;
        if (row.len == TXN__ROW_KEY_MAX) /* its row may have other cells */
            read.tombstones_from_us = 0;
        read.bytes += keys[i].len + ROW_BYTES;
        seen[i] = (struct txn__seen){ 0 };
    }
    struct base_status status =
        tab_snapshot_rows(tables->client, &read, deadline, on_get_row, &getter);
    *got = getter.full ? getter.at : count; /* both ascend, so all keys before `at` are settled */
    return base_status_wrap(status, "read %zu rows", count);
}

struct scanner {
    struct ch_env *env;
    const struct txn__data_range *range;
    struct base_arena *arena;
    struct txn__table_row *rows;
    size_t count, found, bytes, table_rows;
    bool stopped;
};

static void scanned(struct scanner *scanner, const struct tab_row *row, const struct tab_cell *cell)
{
    struct base_bytes full = full_of(scanner->arena, row->key, cell->qualifier);
    if (base_bytes_cmp(full, scanner->range->from) < 0 ||
        base_bytes_cmp(full, scanner->range->to) >= 0)
        return;
    if (scanner->range->keys.count && !txn__keys_have(&scanner->range->keys, full, false))
        return; /* long keys share a row */
    BASE_GROW(scanner->arena, scanner->rows, scanner->count);
    struct txn__table_row *out = &scanner->rows[scanner->count++];
    out->key = full;
    out->seen = seen_of(cell);
    out->seen.value = base_bytes_dup(scanner->arena, out->seen.value);
    scanner->bytes += full.len + out->seen.value.len;
    scanner->found += out->seen.found;
}

static bool on_scan_row(void *arg, const struct tab_row *row)
{
    struct scanner *scanner = arg;
    scanner->table_rows++;
    for (size_t i = 0; i < row->cell_count; i++)
        scanned(scanner, row,
                &row->cells[scanner->range->descending ? row->cell_count - 1 - i : i]);
    scanner->stopped = scanner->count > 0 && (scanner->bytes >= scanner->range->bytes_max ||
                                              scanner->found >= scanner->range->found_max ||
                                              ch_now(scanner->env) >= scanner->range->until);
    return !scanner->stopped;
}

struct base_status txn__data_scan(struct txn__tables *tables, const struct txn__data_range *range,
                                  ch_time deadline, struct base_arena *arena,
                                  struct txn__table_row **rows, size_t *count, bool *complete)
{
    struct base_bytes from, to, qualifier, to_qualifier;
    struct scanner scanner = { .env = tables->env, .range = range, .arena = arena };
    txn__key_split(range->from, &from, &qualifier);
    txn__key_split(range->to, &to, &to_qualifier);
    struct base_bytes *keys = BASE_NEW_ARRAY(arena, struct base_bytes, range->keys.count);
    size_t key_count = 0;
    for (size_t i = 0; i < range->keys.count; i++) {
        txn__key_split(range->keys.at[i], &keys[key_count], &qualifier);
        key_count += !key_count || !base_bytes_eq(keys[key_count], keys[key_count - 1]);
    }
    const struct tab_snapshot_read read = {
        .keys = keys,
        .key_count = key_count,
        .table = tables->data_name,
        .before_us = cell_time_after(range->timestamp),
        .start = from,
        .end = to_qualifier.len ? txn__place(arena, to, false, true) : to,
        .reversed = range->descending,
        /* The first and the last row may hold only keys outside the range. */
        .rows_max = range->rows_max + SCAN_ROWS_SPARE,
        .bytes = range->bytes_max + range->rows_max * ROW_BYTES,
        .bulk = range->bulk,
        .small_bytes = range->small_bytes,
        .tombstones_from_us = range->deletes_from ? cell_time_after(range->deletes_from - 1) : 0,
    };
    struct base_status status =
        tab_snapshot_rows(tables->client, &read, deadline, on_scan_row, &scanner);
    *rows = scanner.rows;
    *count = scanner.count;
    *complete = !scanner.stopped && scanner.table_rows < read.rows_max;
    return base_status_wrap(status, "scan rows");
}

static const uint8_t LIVE = MARK_VALUE;

static struct tab_snapshot_read live_read(const struct txn__tables *tables,
                                          const struct txn__data_range *range)
{
    return (struct tab_snapshot_read){ .table = tables->data_name,
                                       .before_us = cell_time_after(range->timestamp),
                                       .start = range->from,
                                       .end = range->to,
                                       .rows_max = range->found_max,
                                       .bytes = range->bytes_max,
                                       .bulk = true,
                                       .small_bytes = range->small_bytes,
                                       .tombstones_from_us = INT64_MAX };
}

bool txn__data_run(struct txn__tables *tables, const struct txn__data_range *range, size_t prefix,
                   bool keys_only, bool no_timestamps, ch_time deadline, struct base_arena *arena,
                   struct tab_run *run)
{
    struct tab_snapshot_read read = live_read(tables, range);
    const struct tab_run_read wanted = { .value_min = base_bytes(&LIVE, 1),
                                         .key_skip = (uint32_t)prefix,
                                         .value_skip = keys_only ? UINT32_MAX : sizeof(LIVE),
                                         .no_timestamps = no_timestamps,
                                         .skipped_max = range->rows_max,
                                         .distinct = range->distinct };
    read.bulk = range->bulk;
    read.reversed = range->descending;
    if (range->from.len > TXN__ROW_KEY_MAX || range->to.len > TXN__ROW_KEY_MAX ||
        !tab_snapshot_run(tables->client, &read, &wanted, deadline, arena, run))
        return false;
    if (!run->next.len)
        run->next = range->descending ? range->from : range->to;
    return run->next.len <= TXN__ROW_KEY_MAX;
}

struct base_status txn__data_count(struct txn__tables *tables, const struct txn__data_range *range,
                                   ch_time deadline, struct base_arena *arena, size_t *count,
                                   struct base_bytes *reached)
{
    const struct tab_snapshot_read read = live_read(tables, range);
    struct tab_count counted;
    *count = 0;
    *reached = range->from;
    if (range->from.len > TXN__ROW_KEY_MAX || range->to.len > TXN__ROW_KEY_MAX)
        return BASE_STATUS_OK;
    BASE_TRY(base_status_wrap(
        tab_snapshot_count(tables->client, &read, base_bytes(&LIVE, 1), deadline, arena, &counted),
        "count rows"));
    if (counted.cells > range->found_max || counted.next.len > TXN__ROW_KEY_MAX)
        return BASE_STATUS_OK;
    *count = counted.cells;
    *reached = counted.next.len ? counted.next : range->to;
    return BASE_STATUS_OK;
}

/* The database of the first row that a scan finds beyond the database `known`. */
static CH_WAITS struct base_status database_beyond(struct txn__tables *tables,
                                                   struct base_bytes known, bool descending,
                                                   ch_time deadline, struct base_arena *arena,
                                                   struct base_bytes *name)
{
    /* Names have no bytes up to 0x20. Marks begin with one, so they come first. */
    struct txn__data_range range = { .from = BASE_BYTES_LIT("!"),
                                     .to = BASE_BYTES_LIT("\xff"),
                                     .descending = descending,
                                     .timestamp = TXN__TIMESTAMP_MAX,
                                     .rows_max = 1,
                                     .found_max = 1,
                                     .bytes_max = 1,
                                     .until = deadline };
    struct txn__table_row *rows;
    size_t count;
    bool complete;
    if (known.len && descending)
        range.to = known;
    else if (known.len)
        range.from = txn__full_end_in(arena, known, BASE_BYTES_EMPTY);
    BASE_TRY(txn__data_scan(tables, &range, deadline, arena, &rows, &count, &complete));
    const uint8_t *nul = count ? memchr(rows[0].key.data, 0, rows[0].key.len) : NULL;
    *name = nul ? base_bytes(rows[0].key.data, (size_t)(nul - rows[0].key.data)) : BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}

struct base_status txn__data_next_database(struct txn__tables *tables, struct base_bytes after,
                                           ch_time deadline, struct base_arena *arena,
                                           struct base_bytes *name)
{
    return database_beyond(tables, after, false, deadline, arena, name);
}

struct base_status txn__data_previous_database(struct txn__tables *tables, struct base_bytes before,
                                               ch_time deadline, struct base_arena *arena,
                                               struct base_bytes *name)
{
    return database_beyond(tables, before, true, deadline, arena, name);
}

struct base_status txn__data_set_horizon(struct txn__tables *tables, struct base_bytes database,
                                         const struct txn__horizon *horizon,
                                         struct tab_collected *collected)
{
    struct base_buf prefix = { 0 };
    txn__full_key(database, BASE_BYTES_EMPTY, &prefix);
    const struct tab_horizon told = { .table = tables->data_name,
                                      .prefix = base_buf_bytes(&prefix),
                                      .floor_us = cell_time_after(horizon->floor),
                                      .horizon_us = cell_time_after(horizon->horizon),
                                      .overdue_us = cell_time_after(horizon->overdue),
                                      .lasting = horizon->lasting };
    struct base_status status =
        tab_set_horizon(tables->client, &told, TXN__TABLE_CALL_MS * CH_MS, collected);
    base_buf_free(&prefix);
    return base_status_wrap(status, "set the horizon");
}

struct garbage_finder {
    struct ch_env *env;
    const struct txn__garbage_range *range;
    struct base_arena *arena;
    struct txn__garbage_page *page;
    size_t bytes;
    ch_time until;
    bool stopped;
};

/* False: the page is full. */
static bool found_garbage(struct garbage_finder *finder, struct base_bytes key, uint64_t below)
{
    struct txn__garbage_page *page = finder->page;
    if (page->count == TXN__MUTATIONS_MAX ||
        (page->count && finder->bytes >= finder->range->bytes_max))
        return false;
    BASE_GROW(finder->arena, page->garbage, page->count);
    page->garbage[page->count++] = (struct txn__garbage){ key, below };
    finder->bytes += key.len;
    return true;
}

/* Each column comes with its newest two versions at or below the horizon, without values. If the
 * newest of them is a delete, it comes once more, with its value. The row's first cell comes too,
 * however new it is. */
static bool on_garbage_row(void *arg, const struct tab_row *row)
{
    struct garbage_finder *finder = arg;
    struct txn__garbage_page *page = finder->page;
    int64_t end = cell_time_after(finder->range->horizon);
    if (!page->table_rows++)
        finder->until = ch_in(finder->env, finder->range->time_max);
    for (size_t i = 0; i < row->cell_count && !finder->stopped;) {
        const struct tab_cell *newest = &row->cells[i];
        bool gone = false, older = false;
        if (newest->timestamp_us >= end) {
            i++;
            continue;
        }
        for (; i < row->cell_count && base_bytes_eq(row->cells[i].qualifier, newest->qualifier);
             i++) {
            bool same = row->cells[i].timestamp_us == newest->timestamp_us;
            gone = gone || (same && row->cells[i].value.len > 0);
            older = older || !same;
        }
        if (gone || older)
            finder->stopped =
                !found_garbage(finder, full_of(finder->arena, row->key, newest->qualifier),
                               (uint64_t)newest->timestamp_us / TXN__TIMESTAMP_SCALE + gone);
    }
    /* A row whose garbage did not fit is read again. */
    page->next =
        full_of(finder->arena, row->key, finder->stopped ? BASE_BYTES_EMPTY : BASE_BYTES_LIT("\0"));
    finder->bytes += page->next.len;
    finder->stopped = finder->stopped || finder->bytes >= finder->range->bytes_max ||
                      ch_now(finder->env) >= finder->until;
    return !finder->stopped;
}

/* Leaves values at the server, except those of deletes. Every row returns a cell, so that a step
 * over rows that are all young ends too. */
static txn__filter *garbage_filter(struct base_arena *arena, uint64_t horizon)
{
    static const uint8_t mark = MARK_DELETE;
    txn__filter *versions[] = { snapshot(arena, horizon, 2), txn__filter_strip(arena) },
                *deletes[] = { snapshot(arena, horizon, 1),
                               txn__filter_value(arena, base_bytes(&mark, 1)) },
                *first[] = { txn__filter_first(arena), txn__filter_strip(arena) },
                *all[] = { txn__filter_chain(arena, versions, 2),
                           txn__filter_chain(arena, deletes, 2),
                           txn__filter_chain(arena, first, 2) };
    return txn__filter_interleave(arena, all, 3);
}

struct base_status txn__data_garbage(struct txn__tables *tables,
                                     const struct txn__garbage_range *range, ch_time deadline,
                                     struct base_arena *arena, struct txn__garbage_page *page)
{
    struct garbage_finder finder = {
        .env = tables->env, .range = range, .arena = arena, .page = page
    };
    Google__Bigtable__V2__ReadRowsRequest *request = txn__read_request(arena, tables->data_name);
    txn__read_range(arena, request, range->from, range->to);
    request->filter = garbage_filter(arena, range->horizon);
    request->rows_limit = (int64_t)range->rows_max;
    *page = (struct txn__garbage_page){ 0 };
    struct base_status status =
        tab_read_rows(tables->client, request, deadline, on_garbage_row, &finder);
    if (!base_failed(status) && !finder.stopped && page->table_rows < range->rows_max)
        page->next = BASE_BYTES_EMPTY;
    if (page->table_rows)
        base_status_free(&status);
    return base_status_wrap(status, "look for old versions");
}

struct base_status txn__data_prune(struct txn__tables *tables, const struct txn__garbage *garbage,
                                   size_t count, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct txn__mutate mutate;
    txn__mutate_init(&mutate, &arena, tables->data_name, count);
    for (size_t i = 0; i < count; i++) {
        struct base_bytes row, qualifier;
        txn__key_split(garbage[i].key, &row, &qualifier);
        txn__mutate_add(&mutate, row,
                        txn__delete_versions(&arena, qualifier, cell_time(garbage[i].below)));
    }
    struct base_status status = tab_mutate_rows(tables->client, mutate.request, deadline);
    base_arena_free(&arena);
    return base_status_wrap(status, "prune %zu rows", count);
}

/* ---- marks: row 01 name, column "d:", timestamp 0 ---- */

static struct base_bytes mark_row(struct base_arena *arena, const char *name)
{
    return base_bytes_str(base_arena_printf(arena, "\x01%s", name));
}

/* `value` NULL: deletes the mark. */
static CH_WAITS struct base_status mark_write(struct txn__tables *tables, const char *name,
                                              const struct base_bytes *value, bool reserve,
                                              ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct txn__mutate mutate;
    txn__mutate_init(&mutate, &arena, tables->data_name, 1);
    if (reserve)
        mutate.request->app_profile_id = ch_data_str(TAB_PROFILE_RESERVE);
    txn__mutate_add(&mutate, mark_row(&arena, name),
                    value ? txn__set_cell(&arena, BASE_BYTES_EMPTY, 0, *value)
                          : txn__delete_versions(&arena, BASE_BYTES_EMPTY, cell_time_after(0)));
    struct base_status status = tab_mutate_rows(tables->client, mutate.request, deadline);
    base_arena_free(&arena);
    return base_status_wrap(status, "note %s", name);
}

struct base_status txn__mark_put(struct txn__tables *tables, const char *name,
                                 struct base_bytes value, ch_time deadline)
{
    return mark_write(tables, name, &value, false, deadline);
}

struct base_status txn__mark_replace(struct txn__tables *tables, const char *name,
                                     struct base_bytes value, ch_time deadline)
{
    return mark_write(tables, name, value.len ? &value : NULL, true, deadline);
}

struct base_status txn__mark_get(struct txn__tables *tables, const char *name, ch_time deadline,
                                 struct base_arena *arena, struct base_bytes *value)
{
    Google__Bigtable__V2__ReadRowsRequest *request = txn__read_request(arena, tables->data_name);
    ProtobufCBinaryData key = ch_data_of(mark_row(arena, name));
    struct tab_row *rows;
    size_t count;
    request->rows->row_keys = &key;
    request->rows->n_row_keys = 1;
    struct base_status status =
        tab_read_all(tables->client, request, deadline, arena, &rows, &count);
    *value = !base_failed(status) && count ? rows[0].cells[0].value : BASE_BYTES_EMPTY;
    return base_status_wrap(status, "read the note %s", name);
}
