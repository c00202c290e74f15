/* restores_readers.c: see restores.h. A database is filled in key order, so every read of it sees a
 * prefix of the backup's rows, and the prefix never shrinks. The reads repeat a few ranges, so that
 * they meet the txservers' cached pages and gaps. */
#include <sys/param.h>

#include "restores.h"
#include "tablet/tablet.h"

enum { READ_S = 20, TRIES_MAX = 200, RANGES = 8 };

#define FIRST_ROW BASE_BYTES_LIT("\2")

static ch_time soon(void)
{
    return ch_in(cell_env(), READ_S * CH_S);
}

static void row_add(struct rows *rows, struct base_arena *arena, struct txn_row row)
{
    BASE_GROW(arena, rows->all, rows->count);
    rows->all[rows->count++] = row;
}

/* Returns the rows in key order. All pages have one timestamp. False: a call has failed. */
static CH_WAITS bool scan(struct txn_client *txn, const char *database, uint64_t timestamp,
                          struct txn_scan range, struct base_arena *arena, struct rows *rows)
{
    *rows = (struct rows){ 0 };
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&range, &page)) {
        if (base_status_drop(txn_scan(txn, database, timestamp, &range, soon(), arena, &page)) !=
            BASE_OK)
            return false;
        timestamp = page.read_at;
        rows->count += range.count_only ? page.count : 0;
        for (size_t i = 0; i < page.count && !range.count_only; i++)
            if (page.rows[i].key.data[0] != 'M')
                row_add(rows, arena, page.rows[i]);
    }
    for (size_t i = 0; range.descending && i < rows->count / 2; i++) {
        struct txn_row swapped = rows->all[i];

        rows->all[i] = rows->all[rows->count - 1 - i];
        rows->all[rows->count - 1 - i] = swapped;
    }
    return true;
}

struct rows rows_of_database(struct txn_client *txn, const char *database, uint64_t timestamp)
{
    struct rows rows;

    for (int tries = 0;
         !scan(txn, database, timestamp, (struct txn_scan){ FIRST_ROW }, &cell.arena, &rows);
         tries++) {
        MUST(tries < TRIES_MAX, "%s cannot be read", database);
        cell_rest(CH_S, CH_S);
    }
    return rows;
}

static CH_WAITS bool scan_table(struct ds_api *api, const char *table, bool reversed,
                                struct base_arena *arena, struct rows *rows)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct tab_row *found;
    size_t count;

    *rows = (struct rows){ 0 };
    request.table_name = ch_data_str(table);
    request.reversed = reversed;
    if (base_status_drop(tab_read_all(api->bigtable, &request, soon(), arena, &found, &count)) !=
        BASE_OK)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct tab_row *row = &found[reversed ? count - 1 - i : i];

        MUST(row->cell_count == 1, "a row of %s has %zu cells", table, row->cell_count);
        row_add(rows, arena, (struct txn_row){ .key = row->key, .value = row->cells[0].value });
    }
    return true;
}

struct rows rows_of_table(struct ds_api *api, const char *table)
{
    struct rows rows;

    for (int tries = 0; !scan_table(api, table, false, &cell.arena, &rows); tries++) {
        MUST(tries < TRIES_MAX, "%s cannot be read", table);
        cell_rest(CH_S, CH_S);
    }
    return rows;
}

static bool is_same(const struct expected *expected, struct txn_row a, struct txn_row b)
{
    return base_bytes_eq(a.key, b.key) && (expected->moves || base_bytes_eq(a.value, b.value));
}

static bool is_prefix(const struct expected *expected, struct rows part, struct rows whole)
{
    bool same = part.count <= whole.count;

    for (size_t i = 0; same && i < part.count; i++)
        same = is_same(expected, part.all[i], whole.all[i]);
    return same;
}

static bool is_equal(const struct expected *expected, struct rows a, struct rows b)
{
    return a.count == b.count && is_prefix(expected, a, b);
}

/* A table's stripes are written side by side, so a reader may see any of its rows. */
static CH_WAITS void read_table(struct ds_api *api, const struct expected *expected,
                                struct base_arena *arena)
{
    bool was_complete = expected->is_complete;
    struct rows rows;
    size_t at = 0;

    if (!scan_table(api, expected->table, cell_below(2), arena, &rows))
        return;
    for (size_t i = 0; i < expected->backup.count && at < rows.count; i++)
        at += is_same(expected, rows.all[at], expected->backup.all[i]);
    MUST(at == rows.count, "row %zu of the table is not in the backup", at);
    MUST(!was_complete || rows.count == expected->backup.count, "the table lacks rows");
}

static CH_WAITS void read_replaced(struct txn_client *txn, struct expected *expected,
                                   struct base_arena *arena)
{
    bool was_replaced = expected->seen || expected->is_complete;
    struct txn_scan range = { FIRST_ROW, .descending = cell_below(2) };
    struct rows rows;

    if (!scan(txn, expected->database, 0, range, arena, &rows))
        return;
    if (!was_replaced && is_equal(expected, rows, *expected->replaced))
        return;
    MUST(is_equal(expected, rows, expected->backup), "a reader sees %zu other rows", rows.count);
    expected->seen = rows.count;
}

static CH_WAITS void read_range(struct txn_client *txn, struct expected *expected,
                                struct base_arena *arena)
{
    const struct rows *all = &expected->backup;
    size_t first = cell_below(RANGES), last = first + cell_below(2);
    size_t from = first * all->count / RANGES,
           to = MIN((last + 1) * all->count / RANGES, all->count - 1);
    if (cell_below(2)) /* Such a range lies inside one commit, and has neither of its ends. */
        to = from + 2;
    size_t least = expected->is_complete ? all->count : expected->seen;
    struct txn_scan range = { all->all[from].key, all->all[to].key, .bulk = cell_below(3) == 0 };
    struct rows rows, wanted = { all->all + from, to - from };
    /* A count would include the definitions, which lie between the kinds and the properties. */
    bool is_countable = range.start.data[0] > 'M' || range.end.data[0] < 'M';

    range.count_only = is_countable && cell_below(3) == 0;
    range.descending = !range.count_only && cell_below(3) == 0;
    if (from >= to || !scan(txn, expected->database, 0, range, arena, &rows))
        return;
    MUST(range.count_only ? rows.count <= wanted.count : is_prefix(expected, rows, wanted),
         "the %zu rows from row %zu on are no prefix of the backup's", rows.count, from);
    MUST(least <= from || from + rows.count >= MIN(least, to),
         "a read from row %zu on has %zu rows, after row %zu was seen", from, rows.count,
         least - 1);
    if (rows.count)
        expected->seen = MAX(expected->seen, from + rows.count);
}

void read_and_check(struct ds_api *api, struct txn_client *txn, struct expected *expected)
{
    struct base_arena arena = { 0 };

    if (expected->table)
        read_table(api, expected, &arena);
    else if (expected->replaced)
        read_replaced(txn, expected, &arena);
    else
        read_range(txn, expected, &arena);
    base_arena_free(&arena);
}

void check_whole(struct ds_api *api, struct txn_client *txn, const struct expected *expected)
{
    struct rows rows = expected->table ? rows_of_table(api, expected->table)
                                       : rows_of_database(txn, expected->database, 0);

    MUST(is_equal(expected, rows, expected->backup), "the %zu rows differ from the backup's %zu",
         rows.count, expected->backup.count);
}
