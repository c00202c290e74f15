/* mutations.h: makes mutations of google.bigtable.v2 in an arena. */
#ifndef BENCH_MUTATIONS_H
#define BENCH_MUTATIONS_H

#include "chassis/proto.h"
#include "common.h"
#include "tablet/tablet.h"

#define BT(Type) Google__Bigtable__V2__##Type
#define BT_NEW(arena, Type, prefix) CH_MESSAGE(arena, BT(Type), google__bigtable__v2__##prefix)

/* Sets a cell of the family "f". It borrows the value. */
static inline BT(Mutation) * bt_set(struct base_arena *arena, const char *qualifier,
                                    int64_t timestamp_us, struct base_bytes value)
{
    BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = BT_NEW(arena, Mutation__SetCell, mutation__set_cell);
    mutation->set_cell->family_name = ch_data_str("f");
    mutation->set_cell->column_qualifier = ch_data_str(qualifier);
    mutation->set_cell->timestamp_micros = timestamp_us;
    mutation->set_cell->value = ch_data_of(value);
    return mutation;
}

static inline BT(MutateRowsRequest__Entry) *
    bt_entry(struct base_arena *arena, const char *key, BT(Mutation) * mutation)
{
    BT(MutateRowsRequest__Entry) *entry =
        BT_NEW(arena, MutateRowsRequest__Entry, mutate_rows_request__entry);
    entry->row_key = ch_data_str(key);
    entry->mutations = BASE_NEW(arena, BT(Mutation) *);
    entry->mutations[entry->n_mutations++] = mutation;
    return entry;
}

#endif
