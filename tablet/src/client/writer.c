/* writer.c: see tablet/writer.h. */
#include "tablet/writer.h"

#include "chassis/proto.h"

typedef Google__Bigtable__V2__MutateRowsRequest__Entry bt_entry;
typedef Google__Bigtable__V2__Mutation bt_mutation;

enum {
    WRITE_S = 300,
    WRITE_BYTES = 1 << 20, /* of one request; plus a cell */
    WRITE_CELLS = 10000,
};

bool tab_has_aggregate_type(const tab_family_schema *family)
{
    const Google__Bigtable__Admin__V2__Type *type = family ? family->value_type : NULL;
    return type && type->kind_case == GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_AGGREGATE_TYPE;
}

bool tab_is_aggregate(const tab_family_schema *family)
{
    return tab_has_aggregate_type(family) && family->value_type->aggregate_type->state_type;
}

const tab_family_schema *tab_family_find(const tab_table_schema *schema, struct base_bytes name)
{
    static const tab_family_schema plain = GOOGLE__BIGTABLE__ADMIN__V2__COLUMN_FAMILY__INIT;
    for (size_t i = 0; i < schema->n_column_families; i++)
        if (base_bytes_eq(ch_bytes_of(schema->column_families[i]->key), name))
            return schema->column_families[i]->value ? schema->column_families[i]->value : &plain;
    return NULL;
}

int64_t tab_timestamp_step(const tab_table_schema *schema)
{
    return schema->granularity == GOOGLE__BIGTABLE__ADMIN__V2__TABLE__TIMESTAMP_GRANULARITY__MICROS
               ? 1
               : 1000;
}

static Google__Bigtable__V2__Value *raw_value(struct base_arena *arena, struct base_bytes bytes)
{
    Google__Bigtable__V2__Value *value =
        CH_MESSAGE(arena, Google__Bigtable__V2__Value, google__bigtable__v2__value);
    value->kind_case = GOOGLE__BIGTABLE__V2__VALUE__KIND_RAW_VALUE;
    value->raw_value = ch_data_of(bytes);
    return value;
}

static bt_mutation *deletion_of(struct base_arena *arena, const tab_table_schema *schema,
                                const struct tab_cell *cell)
{
    int64_t step = tab_timestamp_step(schema);
    bt_mutation *mutation = CH_MESSAGE(arena, bt_mutation, google__bigtable__v2__mutation);
    Google__Bigtable__V2__Mutation__DeleteFromColumn *column =
        CH_MESSAGE(arena, Google__Bigtable__V2__Mutation__DeleteFromColumn,
                   google__bigtable__v2__mutation__delete_from_column);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_COLUMN;
    mutation->delete_from_column = column;
    column->family_name = ch_data_of(cell->family);
    column->column_qualifier = ch_data_of(cell->qualifier);
    column->time_range = CH_MESSAGE(arena, Google__Bigtable__V2__TimestampRange,
                                    google__bigtable__v2__timestamp_range);
    column->time_range->start_timestamp_micros = cell->timestamp_us;
    if (cell->timestamp_us <= INT64_MAX - step)
        column->time_range->end_timestamp_micros = cell->timestamp_us + step;
    return mutation;
}

static bt_mutation *merge_of(struct base_arena *arena, const struct tab_cell *cell)
{
    bt_mutation *mutation = CH_MESSAGE(arena, bt_mutation, google__bigtable__v2__mutation);
    Google__Bigtable__V2__Mutation__MergeToCell *merge =
        CH_MESSAGE(arena, Google__Bigtable__V2__Mutation__MergeToCell,
                   google__bigtable__v2__mutation__merge_to_cell);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_MERGE_TO_CELL;
    mutation->merge_to_cell = merge;
    merge->family_name = ch_data_of(cell->family);
    merge->column_qualifier = raw_value(arena, cell->qualifier);
    merge->timestamp = CH_MESSAGE(arena, Google__Bigtable__V2__Value, google__bigtable__v2__value);
    merge->timestamp->kind_case = GOOGLE__BIGTABLE__V2__VALUE__KIND_RAW_TIMESTAMP_MICROS;
    merge->timestamp->raw_timestamp_micros = cell->timestamp_us;
    merge->input = raw_value(arena, cell->value);
    return mutation;
}

static bt_mutation *set_of(struct base_arena *arena, const struct tab_cell *cell)
{
    bt_mutation *mutation = CH_MESSAGE(arena, bt_mutation, google__bigtable__v2__mutation);
    mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation->set_cell = CH_MESSAGE(arena, Google__Bigtable__V2__Mutation__SetCell,
                                    google__bigtable__v2__mutation__set_cell);
    mutation->set_cell->family_name = ch_data_of(cell->family);
    mutation->set_cell->column_qualifier = ch_data_of(cell->qualifier);
    mutation->set_cell->timestamp_micros = cell->timestamp_us;
    mutation->set_cell->value = ch_data_of(cell->value);
    return mutation;
}

struct base_status tab_writer_flush(struct tab_writer *writer)
{
    Google__Bigtable__V2__MutateRowsRequest request =
        GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
    request.table_name = writer->table;
    request.entries = writer->entries;
    request.n_entries = writer->entry_count;
    writer->entries = NULL;
    writer->entry_count = writer->cells = writer->bytes = 0;
    return request.n_entries
               ? tab_mutate_rows(writer->client, &request, ch_in(writer->env, WRITE_S * CH_S))
               : BASE_STATUS_OK;
}

static void mutation_add(struct tab_writer *writer, bt_mutation *mutation)
{
    bt_entry *entry = writer->entries[writer->entry_count - 1];
    BASE_GROW(writer->arena, entry->mutations, entry->n_mutations);
    entry->mutations[entry->n_mutations++] = mutation;
    writer->cells++;
}

struct base_status tab_writer_add(struct tab_writer *writer, struct base_bytes key,
                                  const struct tab_cell *cell)
{
    struct base_arena *arena = writer->arena;
    if (cell->value.len >= WRITE_BYTES) /* it may need a whole request */
        BASE_TRY(tab_writer_flush(writer));
    if (!writer->entry_count ||
        !base_bytes_eq(ch_bytes_of(writer->entries[writer->entry_count - 1]->row_key), key)) {
        bt_entry *entry =
            CH_MESSAGE(arena, bt_entry, google__bigtable__v2__mutate_rows_request__entry);
        entry->row_key = ch_data_of(key);
        BASE_GROW(arena, writer->entries, writer->entry_count);
        writer->entries[writer->entry_count++] = entry;
    }
    bool aggregate = tab_is_aggregate(tab_family_find(writer->schema, cell->family));
    if (aggregate) /* a cell may be written twice, and must not count twice */
        mutation_add(writer, deletion_of(arena, writer->schema, cell));
    mutation_add(writer, aggregate ? merge_of(arena, cell) : set_of(arena, cell));
    writer->bytes += key.len + cell->family.len + cell->qualifier.len + cell->value.len + 32;
    return writer->cells < WRITE_CELLS && writer->bytes < WRITE_BYTES ? BASE_STATUS_OK
                                                                      : tab_writer_flush(writer);
}
