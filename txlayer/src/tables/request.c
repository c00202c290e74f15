/* request.c: see request.h. */
#include "request.h"

#define MESSAGE(arena, Type, prefix) \
    CH_MESSAGE(arena, Google__Bigtable__V2__##Type, google__bigtable__v2__##prefix)

Google__Bigtable__V2__Mutation *txn__set_cell(struct base_arena *arena, struct base_bytes qualifier,
                                              int64_t timestamp, struct base_bytes value)
{
    Google__Bigtable__V2__Mutation__SetCell *set =
        MESSAGE(arena, Mutation__SetCell, mutation__set_cell);
    set->family_name = ch_data_str(TXN__FAMILY);
    set->column_qualifier = ch_data_of(qualifier);
    set->timestamp_micros = timestamp;
    set->value = ch_data_of(value);
    Google__Bigtable__V2__Mutation *mutation = MESSAGE(arena, Mutation, mutation);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = set;
    return mutation;
}

Google__Bigtable__V2__Mutation *txn__delete_versions(struct base_arena *arena,
                                                     struct base_bytes qualifier, int64_t end)
{
    Google__Bigtable__V2__TimestampRange *range = MESSAGE(arena, TimestampRange, timestamp_range);
    range->end_timestamp_micros = end;
    Google__Bigtable__V2__Mutation__DeleteFromColumn *gone =
        MESSAGE(arena, Mutation__DeleteFromColumn, mutation__delete_from_column);
    gone->family_name = ch_data_str(TXN__FAMILY);
    gone->column_qualifier = ch_data_of(qualifier);
    gone->time_range = range;
    Google__Bigtable__V2__Mutation *mutation = MESSAGE(arena, Mutation, mutation);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_COLUMN;
    mutation->delete_from_column = gone;
    return mutation;
}

txn__filter *txn__filter_before(struct base_arena *arena, int64_t end)
{
    Google__Bigtable__V2__TimestampRange *range = MESSAGE(arena, TimestampRange, timestamp_range);
    range->end_timestamp_micros = end;
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_TIMESTAMP_RANGE_FILTER;
    filter->timestamp_range_filter = range;
    return filter;
}

txn__filter *txn__filter_newest(struct base_arena *arena, int32_t versions)
{
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_COLUMN_LIMIT_FILTER;
    filter->cells_per_column_limit_filter = versions;
    return filter;
}

txn__filter *txn__filter_strip(struct base_arena *arena)
{
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_STRIP_VALUE_TRANSFORMER;
    filter->strip_value_transformer = true;
    return filter;
}

txn__filter *txn__filter_value(struct base_arena *arena, struct base_bytes value)
{
    return txn__filter_values(arena, value, value);
}

txn__filter *txn__filter_values(struct base_arena *arena, struct base_bytes first,
                                struct base_bytes last)
{
    Google__Bigtable__V2__ValueRange *range = MESSAGE(arena, ValueRange, value_range);
    range->start_value_case = GOOGLE__BIGTABLE__V2__VALUE_RANGE__START_VALUE_START_VALUE_CLOSED;
    range->start_value_closed = ch_data_of(first);
    range->end_value_case = GOOGLE__BIGTABLE__V2__VALUE_RANGE__END_VALUE_END_VALUE_CLOSED;
    range->end_value_closed = ch_data_of(last);
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_VALUE_RANGE_FILTER;
    filter->value_range_filter = range;
    return filter;
}

txn__filter *txn__filter_first(struct base_arena *arena)
{
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_ROW_LIMIT_FILTER;
    filter->cells_per_row_limit_filter = 1;
    return filter;
}

txn__filter *txn__filter_interleave(struct base_arena *arena, txn__filter **filters, size_t count)
{
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_INTERLEAVE;
    filter->interleave = MESSAGE(arena, RowFilter__Interleave, row_filter__interleave);
    filter->interleave->n_filters = count;
    filter->interleave->filters = base_arena_memdup(arena, filters, count * sizeof(*filters));
    return filter;
}

txn__filter *txn__filter_chain(struct base_arena *arena, txn__filter **filters, size_t count)
{
    Google__Bigtable__V2__RowFilter__Chain *chain =
        MESSAGE(arena, RowFilter__Chain, row_filter__chain);
    chain->n_filters = count;
    chain->filters = base_arena_memdup(arena, filters, count * sizeof(*filters));
    txn__filter *filter = MESSAGE(arena, RowFilter, row_filter);
    filter->filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CHAIN;
    filter->chain = chain;
    return filter;
}

Google__Bigtable__V2__ReadRowsRequest *txn__read_request(struct base_arena *arena,
                                                         struct base_bytes table)
{
    Google__Bigtable__V2__ReadRowsRequest *request =
        MESSAGE(arena, ReadRowsRequest, read_rows_request);
    request->table_name = ch_data_of(table);
    request->rows = MESSAGE(arena, RowSet, row_set);
    return request;
}

void txn__read_range(struct base_arena *arena, Google__Bigtable__V2__ReadRowsRequest *request,
                     struct base_bytes start, struct base_bytes end)
{
    Google__Bigtable__V2__RowRange *range = MESSAGE(arena, RowRange, row_range);
    range->start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range->start_key_closed = ch_data_of(start);
    if (end.len) {
        range->end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        range->end_key_open = ch_data_of(end);
    }
    BASE_GROW(arena, request->rows->row_ranges, request->rows->n_row_ranges);
    request->rows->row_ranges[request->rows->n_row_ranges++] = range;
}

void txn__mutate_init(struct txn__mutate *mutate, struct base_arena *arena, struct base_bytes table,
                      size_t cap)
{
    *mutate = (struct txn__mutate){ .arena = arena, .cap = cap };
    mutate->request = MESSAGE(arena, MutateRowsRequest, mutate_rows_request);
    mutate->request->table_name = ch_data_of(table);
    mutate->request->entries =
        BASE_NEW_ARRAY(arena, Google__Bigtable__V2__MutateRowsRequest__Entry *, cap);
}

void txn__mutate_add(struct txn__mutate *mutate, struct base_bytes row,
                     Google__Bigtable__V2__Mutation *mutation)
{
    Google__Bigtable__V2__MutateRowsRequest__Entry *entry =
        MESSAGE(mutate->arena, MutateRowsRequest__Entry, mutate_rows_request__entry);
    BASE_ASSERT(mutate->request->n_entries < mutate->cap);
    entry->row_key = ch_data_of(row);
    entry->mutations = base_arena_memdup(mutate->arena, &mutation, sizeof(mutation));
    entry->n_mutations = 1;
    mutate->request->entries[mutate->request->n_entries++] = entry;
}
