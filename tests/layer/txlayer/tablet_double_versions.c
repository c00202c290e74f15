/* tablet_double_versions.c: see tablet_double_versions.h. */
#include "tablet_double_versions.h"

#include <stdlib.h>
#include <sys/param.h>

#include "../../../tablet/src/client/snapshot_plain.h"
#include "tablet_double_store.h"

struct versions_told *versions_told(struct versions *versions, struct base_bytes key)
{
    const uint8_t *end = memchr(key.data, 0, key.len);
    struct base_bytes prefix = base_bytes(key.data, end ? (size_t)(end - key.data) + 1 : 0);
    for (struct versions_told *told = versions->told; told; told = told->next)
        if (base_bytes_eq(told->prefix, prefix))
            return told;
    struct versions_told *told = BASE_NEW(&versions->arena, struct versions_told);
    *told = (struct versions_told){ versions->told, base_bytes_dup(&versions->arena, prefix) };
    versions->told = told;
    return told;
}

static bool is_tombstone(struct base_bytes value)
{
    return value.len == 1 && value.data[0] == 0;
}

static struct base_bytes column_of(const struct store_cell *cell)
{
    return base_bytes(cell->bytes, cell->family_len + cell->qualifier_len);
}

static void drop_cell(struct store_cell **at, bool *dropped)
{
    struct store_cell *cell = *at;
    *at = cell->next;
    *dropped = true;
    free(cell);
}

static bool drop_dead(struct store_row *row, int64_t horizon_us)
{
    bool dropped = false;
    for (struct store_cell **at = &row->cells; *at;) {
        struct store_cell *cell = *at;
        struct base_bytes column = column_of(cell);
        bool old = cell->timestamp < horizon_us;
        while (old && cell->next && base_bytes_eq(column_of(cell->next), column))
            drop_cell(&cell->next, &dropped);
        if (old && is_tombstone(base_bytes(cell->bytes + column.len, cell->value_len)))
            drop_cell(at, &dropped);
        else
            at = &cell->next;
    }
    return dropped;
}

void versions_collect(struct versions_told *told, struct store_table *table,
                      const struct tab_horizon *horizon, struct tab_collected *collected)
{
    Google__Bigtable__V2__Mutation gone = GOOGLE__BIGTABLE__V2__MUTATION__INIT;
    Google__Bigtable__V2__Mutation *mutations[] = { &gone };
    struct base_buf key = { 0 };
    gone.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW;
    told->floor_us = MAX(told->floor_us, horizon->floor_us);
    told->horizon_us = MAX(told->horizon_us, horizon->horizon_us);
    told->lasting = horizon->lasting;
    told->calls++;
    collected->overdue_bytes += told->overdue_bytes;
    for (struct store_row *row = store_seek(table, told->prefix, false);
         row && base_bytes_starts_with(base_bytes(row->key, row->len), told->prefix);
         row = store_seek(table, base_buf_bytes(&key), false)) {
        base_buf_set(&key, base_bytes(row->key, row->len));
        collected->rows += drop_dead(row, told->horizon_us);
        if (!row->cells)
            store_mutate(table, base_buf_bytes(&key), mutations, 1);
        base_buf_put_u8(&key, 0);
    }
    base_buf_free(&key);
}

struct reader {
    struct versions *versions;
    const struct tab_snapshot_read *read;
    tab_row_fn *fn;
    void *self;
    size_t rows;
};

static bool on_row(void *arg, const struct tab_row *row)
{
    struct reader *reader = arg;
    const struct tab_snapshot_read *read = reader->read;
    int64_t floor_us = versions_told(reader->versions, row->key)->floor_us;
    struct tab_row kept = { .key = row->key, .cells = row->cells };
    for (size_t i = 0; i < row->cell_count; i++)
        if (!is_tombstone(row->cells[i].value) ||
            row->cells[i].timestamp_us >= MIN(floor_us, read->tombstones_from_us))
            kept.cells[kept.cell_count++] = row->cells[i];
    if (!kept.cell_count && read->key_count)
        kept = *row;
    reader->versions->tombstones_left_out += row->cell_count - kept.cell_count;
    return !kept.cell_count || (reader->fn(reader->self, &kept) &&
                                (read->key_count || ++reader->rows != read->rows_max));
}

struct base_status versions_read(struct versions *versions, struct tab_client *client,
                                 const struct tab_snapshot_read *read, ch_time deadline,
                                 tab_row_fn *fn, void *self)
{
    struct reader reader = { versions, read, fn, self };
    struct tab_snapshot_read all = *read;
    all.rows_max = 0; /* rows that are left out do not count */
    return tab_plain_rows(client, &all, deadline, on_row, &reader);
}
