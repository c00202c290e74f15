/* row_calls.h: the two methods of Bigtable that read and change a row in one step. No layer above
 * calls them. */
#ifndef TESTS_ROW_CALLS_H
#define TESTS_ROW_CALLS_H

#include "google/bigtable/v2/bigtable.strata.h"
#include "tablet/tablet.h"

#define ROW_METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])

static inline CH_WAITS struct base_status check_and_mutate_row(
    struct tab_client *client, const Google__Bigtable__V2__CheckAndMutateRowRequest *request,
    ch_time deadline, bool *matched)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__CheckAndMutateRowResponse *reply;
    struct base_status status =
        tab_call_once(client, ROW_METHOD(CHECK_AND_MUTATE_ROW), ch_bytes_of(request->table_name),
                      ch_bytes_of(request->row_key), request, deadline, &arena, (void **)&reply);
    if (!base_failed(status))
        *matched = reply->predicate_matched;
    base_arena_free(&arena);
    return status;
}

static inline void flatten_row(const Google__Bigtable__V2__Row *from, struct base_arena *arena,
                               struct tab_row *row)
{
    size_t count = 0;
    for (size_t f = 0; f < from->n_families; f++)
        for (size_t c = 0; c < from->families[f]->n_columns; c++)
            count += from->families[f]->columns[c]->n_cells;
    row->key = ch_bytes_of(from->key);
    row->cells = BASE_NEW_ARRAY(arena, struct tab_cell, count);
    row->cell_count = 0;
    for (size_t f = 0; f < from->n_families; f++)
        for (size_t c = 0; c < from->families[f]->n_columns; c++) {
            const Google__Bigtable__V2__Column *column = from->families[f]->columns[c];
            for (size_t i = 0; i < column->n_cells; i++)
                row->cells[row->cell_count++] =
                    (struct tab_cell){ .family = ch_bytes_of(from->families[f]->name),
                                       .qualifier = ch_bytes_of(column->qualifier),
                                       .value = ch_bytes_of(column->cells[i]->value),
                                       .timestamp_us = column->cells[i]->timestamp_micros };
        }
}

static inline CH_WAITS struct base_status read_modify_write_row(
    struct tab_client *client, const Google__Bigtable__V2__ReadModifyWriteRowRequest *request,
    ch_time deadline, struct base_arena *arena, struct tab_row *row)
{
    Google__Bigtable__V2__ReadModifyWriteRowResponse *reply;
    struct base_status status =
        tab_call_once(client, ROW_METHOD(READ_MODIFY_WRITE_ROW), ch_bytes_of(request->table_name),
                      ch_bytes_of(request->row_key), request, deadline, arena, (void **)&reply);
    *row = (struct tab_row){ 0 };
    if (!base_failed(status) && reply->row)
        flatten_row(reply->row, arena, row);
    return status;
}

#endif
