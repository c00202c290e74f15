/* cells.c: a row's cells become a map for each family, and UNPACK cuts histories by time. */
#include <stdlib.h>

#include "base/codec.h"
#include "query.h"
#include "scalar/calendar.h"

/* ---- the table ---- */

static struct sql_value value_of(const struct sql_family *family, struct base_bytes bytes)
{
    if (!family->int64)
        return sql_text(SQL_BYTES, bytes);
    return bytes.len == 8 ? sql_int((int64_t)base_get_be64(bytes.data)) : SQL_NO_VALUE;
}

/* The cell that proves a row's existence (pushdown.c) may come twice, once without its value. */
static struct tab_cell take_cell(const struct tab_cell *cells, size_t count, size_t *at)
{
    struct tab_cell cell = cells[(*at)++];
    for (; *at < count && cells[*at].timestamp_us == cell.timestamp_us; ++*at)
        if (cell.value.len == 0)
            cell = cells[*at];
    return cell;
}

static bool is_in_time(const struct sql_scan *scan, const struct tab_cell *cell)
{
    return cell->timestamp_us >= scan->from_us &&
           (cell->timestamp_us < scan->to_us || scan->to_us == INT64_MAX);
}

/* NULL: the query sees none of the column's cells. */
static struct sql_value column_of(struct sql_query *query, const struct sql_family *family,
                                  const struct tab_cell *cells, size_t count)
{
    struct sql_work *work = &query->work;
    const struct sql_scan *scan = &query->scan;
    struct sql_value *versions = scan->history ? sql_items(work, count) : NULL;
    size_t kept = 0;
    for (size_t at = 0; at < count && kept < (uint64_t)scan->versions && !sql_failed(work);) {
        struct tab_cell cell = take_cell(cells, count, &at);
        if (!is_in_time(scan, &cell))
            continue;
        if (!versions)
            return value_of(family, cell.value);
        versions[kept++] = sql_pair(work, sql_moment(work, SQL_TIMESTAMP, cell.timestamp_us),
                                    value_of(family, cell.value));
    }
    return kept ? sql_list(work, SQL_ARRAY, versions, kept) : SQL_NO_VALUE;
}

static struct sql_value time_of(const struct sql_scan *scan, const struct tab_cell *cells,
                                size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (is_in_time(scan, &cells[i]))
            return sql_int(cells[i].timestamp_us);
    return SQL_NO_VALUE;
}

static struct sql_value family_of(struct sql_query *query, const struct sql_family *family,
                                  const struct tab_cell *cells, size_t count, bool times)
{
    struct sql_value *entries = sql_items(&query->work, count);
    size_t kept = 0;
    for (size_t at = 0, end = 0; entries && at < count; at = end) {
        while (end < count && base_bytes_eq(cells[end].qualifier, cells[at].qualifier))
            end++;
        struct sql_value column = times ? time_of(&query->scan, cells + at, end - at)
                                        : column_of(query, family, cells + at, end - at);
        if (column.kind != SQL_NULL)
            entries[kept++] =
                sql_pair(&query->work, sql_text(SQL_BYTES, cells[at].qualifier), column);
    }
    return sql_list(&query->work, SQL_MAP, entries, kept);
}

static int by_name(const void *name, const void *family)
{
    return base_bytes_cmp(*(const struct base_bytes *)name,
                          ((const struct sql_family *)family)->name);
}

/* A row exists for the query if it has a cell within the query's time. */
bool sql_scan_give(struct sql_query *query)
{
    const struct sql_table *table = &query->scan.table;
    const struct tab_row *row = query->scan.row;
    struct sql_value *maps = query->slots + SQL_FAMILY_SLOT;
    struct sql_value *times = query->scan.time_slot ? query->slots + query->scan.time_slot : NULL;
    bool exists = false;
    query->scan.row = NULL;
    if (!row || table->family_count == 0)
        return false;
    base_arena_reset(query->work.arena);
    query->slots[SQL_KEY_SLOT] = sql_text(SQL_BYTES, row->key);
    for (size_t i = 0; i < table->family_count; i++)
        maps[i] = sql_list(&query->work, SQL_MAP, NULL, 0);
    if (times)
        memcpy(times, maps, table->family_count * sizeof(*maps));
    for (size_t at = 0, end = 0; at < row->cell_count; at = end) {
        const struct tab_cell *cells = row->cells + at;
        while (end < row->cell_count && base_bytes_eq(row->cells[end].family, cells->family))
            exists |= is_in_time(&query->scan, &row->cells[end++]);
        const struct sql_family *family =
            bsearch(&cells->family, table->families, table->family_count, sizeof(*family), by_name);
        if (family)
            maps[family - table->families] = family_of(query, family, cells, end - at, false);
        if (family && times)
            times[family - table->families] = family_of(query, family, cells, end - at, true);
    }
    return exists;
}

/* ---- UNPACK ---- */

struct sql_version {
    int64_t timestamp_us;
    uint32_t column, number;                   /* numbers rise with columns and qualifiers */
    const struct sql_value *qualifier, *value; /* no qualifier: the column is no map */
};

static void add_versions(struct sql_work *work, struct sql_stage *stage, uint32_t column,
                         const struct sql_value *qualifier, struct sql_value history)
{
    for (size_t i = 0;
         history.kind == SQL_ARRAY && i < history.count && sql_spend(work, SQL_EFFORT_SORT); i++) {
        const struct sql_value *cell = &history.items[i];
        if (cell->kind != SQL_NULL && cell->items[0].kind != SQL_NULL)
            SQL_PUSH(
                work->arena, stage->versions, stage->count,
                { cell->items[0].i, column, (uint32_t)stage->count, qualifier, &cell->items[1] });
    }
}

static int newest_first(const void *x, const void *y)
{
    const struct sql_version *a = x, *b = y;
    if (a->timestamp_us != b->timestamp_us)
        return a->timestamp_us > b->timestamp_us ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

static int oldest_first(const void *x, const void *y)
{
    const struct sql_version *a = x, *b = y;
    return a->timestamp_us == b->timestamp_us ? newest_first(a, b) : newest_first(b, a);
}

void sql_unpack_take(struct sql_query *query, struct sql_stage *stage)
{
    for (uint32_t column = 0; column < stage->exprs.count; column++) {
        struct sql_value value = sql_eval(query, stage->exprs.at[column]);
        add_versions(&query->work, stage, column, NULL, value);
        for (size_t i = 0; value.kind == SQL_MAP && i < value.count; i++)
            add_versions(&query->work, stage, column, &value.items[i].items[0],
                         value.items[i].items[1]);
    }
    if (stage->count && !sql_failed(&query->work))
        qsort(stage->versions, stage->count, sizeof(*stage->versions),
              stage->oldest_first ? oldest_first : newest_first);
}

void sql_unpack_give(struct sql_query *query, struct sql_stage *stage)
{
    struct sql_work *work = &query->work;
    struct sql_value *slots = query->slots + stage->slot;
    int64_t timestamp_us = stage->versions[stage->next].timestamp_us;
    slots[stage->exprs.count] = sql_moment(work, SQL_TIMESTAMP, timestamp_us);
    for (size_t column = 0; column < stage->exprs.count && sql_spend(work, SQL_EFFORT_NODE);
         column++) {
        const struct sql_version *versions = stage->versions + stage->next;
        size_t count = 0;
        for (; stage->next < stage->count && versions[count].timestamp_us == timestamp_us &&
               versions[count].column == column;
             count++)
            stage->next++;
        if (stage->exprs.at[column]->type->kind != SQL_MAP) {
            slots[column] = count ? *versions->value : SQL_NO_VALUE;
            continue;
        }
        struct sql_value *entries = sql_items(work, count);
        for (size_t i = 0; entries && i < count; i++)
            entries[i] = sql_pair(work, *versions[i].qualifier, *versions[i].value);
        slots[column] = sql_list(work, SQL_MAP, entries, count);
    }
}
