/* put_plain.c: see put_plain.h. */
#include "put_plain.h"

#include "chassis/proto.h"

typedef Google__Bigtable__V2__MutateRowsRequest__Entry bt_entry;

static bt_entry *entry_of(struct base_bytes family, const struct tab_put_cell *cell,
                          struct base_arena *arena)
{
    bt_entry *entry = CH_MESSAGE(arena, bt_entry, google__bigtable__v2__mutate_rows_request__entry);
    Google__Bigtable__V2__Mutation *mutation =
        CH_MESSAGE(arena, Google__Bigtable__V2__Mutation, google__bigtable__v2__mutation);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = CH_MESSAGE(arena, Google__Bigtable__V2__Mutation__SetCell,
                                    google__bigtable__v2__mutation__set_cell);
    mutation->set_cell->family_name = ch_data_of(family);
    mutation->set_cell->column_qualifier = ch_data_of(cell->qualifier);
    mutation->set_cell->timestamp_micros = cell->timestamp_us;
    mutation->set_cell->value = ch_data_of(cell->value);
    entry->row_key = ch_data_of(cell->row);
    entry->mutations = BASE_NEW_ARRAY(arena, Google__Bigtable__V2__Mutation *, 1);
    entry->mutations[entry->n_mutations++] = mutation;
    return entry;
}

struct base_status tab_plain_put(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__MutateRowsRequest request =
        GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
    request.table_name = ch_data_of(put->table);
    request.app_profile_id = ch_data_str(put->reserve ? TAB_PROFILE_RESERVE : "");
    request.entries = BASE_NEW_ARRAY(&arena, bt_entry *, put->count);
    request.n_entries = put->count;
    for (size_t i = 0; i < put->count; i++)
        request.entries[i] = entry_of(put->family, &put->cells[i], &arena);
    struct base_status status = tab_mutate_rows(client, &request, deadline);
    base_arena_free(&arena);
    return status;
}
