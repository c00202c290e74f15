/* snapshot_plain.c: see snapshot_plain.h. */
#include "snapshot_plain.h"

#include "rowset.h"

#define MESSAGE(arena, Type, prefix) \
    CH_MESSAGE(arena, Google__Bigtable__V2__##Type, google__bigtable__v2__##prefix)

enum { COUNT_ROWS_MAX = 10000, COUNT_BYTES_MAX = 4 << 20 }; /* that one count reads */

static Google__Bigtable__V2__RowFilter *filter_of(int64_t before_us, struct base_arena *arena)
{
    Google__Bigtable__V2__RowFilter *older = MESSAGE(arena, RowFilter, row_filter);
    older->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_TIMESTAMP_RANGE_FILTER;
    older->timestamp_range_filter = MESSAGE(arena, TimestampRange, timestamp_range);
    older->timestamp_range_filter->end_timestamp_micros = before_us;
    Google__Bigtable__V2__RowFilter *newest = MESSAGE(arena, RowFilter, row_filter);
    newest->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_COLUMN_LIMIT_FILTER;
    newest->cells_per_column_limit_filter = 1;
    Google__Bigtable__V2__RowFilter *both[] = { older, newest };
    Google__Bigtable__V2__RowFilter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CHAIN;
    filter->chain = MESSAGE(arena, RowFilter__Chain, row_filter__chain);
    filter->chain->filters = base_arena_memdup(arena, both, sizeof(both));
    filter->chain->n_filters = 2;
    return filter;
}

struct base_status tab_plain_rows(struct tab_client *client, const struct tab_snapshot_read *read,
                                  ch_time deadline, tab_row_fn *fn, void *self)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    size_t count = read->key_count ? read->key_count : 1;
    struct tab_span *spans = BASE_NEW_ARRAY(&arena, struct tab_span, count);
    for (size_t i = 0; i < read->key_count; i++)
        spans[i] = (struct tab_span){ .start = read->keys[i], .point = true };
    if (!read->key_count) {
        spans[0] = (struct tab_span){ .start = read->start, .end = read->end };
        request.reversed = read->reversed;
        request.rows_limit = (int64_t)read->rows_max;
    }
    request.table_name = ch_data_of(read->table);
    request.rows = tab_rowset_make(spans, count, &arena);
    request.filter = filter_of(read->before_us, &arena);
    struct base_status status = tab_read_rows(client, &request, deadline, fn, self);
    base_arena_free(&arena);
    return status;
}

struct counting {
    struct base_bytes value_min;
    struct base_arena *arena;
    struct tab_count *count;
    size_t rows_left, bytes;
};

static bool count_row(void *self, const struct tab_row *row)
{
    struct counting *counting = self;
    if (!counting->rows_left || counting->bytes >= COUNT_BYTES_MAX) {
        counting->count->next = base_bytes_dup(counting->arena, row->key);
        return false;
    }
    counting->rows_left--;
    for (size_t i = 0; i < row->cell_count; i++) {
        counting->count->cells += base_bytes_cmp(row->cells[i].value, counting->value_min) >= 0;
        counting->bytes += row->key.len + row->cells[i].value.len;
    }
    return true;
}

/* A filter on the values would send less. But it could run long without a row, and a count that
 * runs out of time would then have made no progress. */
struct base_status tab_plain_count(struct tab_client *client, const struct tab_snapshot_read *read,
                                   struct base_bytes value_min, ch_time deadline,
                                   struct base_arena *arena, struct tab_count *count)
{
    struct tab_snapshot_read part = *read;
    struct counting counting = { value_min, arena, count, COUNT_ROWS_MAX };
    if (read->rows_max && read->rows_max < COUNT_ROWS_MAX)
        counting.rows_left = read->rows_max;
    part.rows_max = counting.rows_left + 1;
    *count = (struct tab_count){ 0 };
    return tab_plain_rows(client, &part, deadline, count_row, &counting);
}
