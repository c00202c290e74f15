/* mutation.c: see mutation.h. Codes and texts are the public service's. */
#include "mutation.h"

#include "base/run.h"
#include "sstable/key.h"
#include "rowread.h"

#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

void tab_edit_free(struct tab_edit *edit)
{
    base_buf_free(&edit->bytes);
    base_buf_free(&edit->key);
    edit->count = 0;
}

/* As base_buf_put_lenbytes, into room that is reserved. */
static inline uint8_t *put_part(uint8_t *at, struct base_bytes part)
{
    at = base_run_put_number(at, part.len);
    if (part.len)
        memcpy(at, part.data, part.len);
    return at + part.len;
}

void tab_edit_put(struct tab_edit *edit, struct base_bytes key, struct base_bytes value)
{
    struct base_buf *out = &edit->bytes;
    edit->count++;
    base_buf_reserve(out, key.len + value.len + 20);
    out->len = (size_t)(put_part(put_part(out->data + out->len, key), value) - out->data);
}

bool tab_edit_next(struct base_bytes *rest, struct base_bytes *key, struct base_bytes *value)
{
    return base_take_lenbytes(rest, key) && base_take_lenbytes(rest, value);
}

struct base_bytes tab_edit_next_row(struct base_bytes *rest, struct base_buf *scratch,
                                    struct base_bytes *row)
{
    struct base_bytes all = *rest, ahead = *rest, encoded = BASE_BYTES_EMPTY, key, value;
    while (tab_edit_next(&ahead, &key, &value) && base_bytes_starts_with(key, encoded)) {
        encoded = encoded.len ? encoded : tab_key_row(key);
        *rest = ahead;
    }
    *row = encoded.len ? tab_key_plain(encoded, true, scratch) : BASE_BYTES_EMPTY;
    return base_bytes(all.data, all.len - rest->len);
}

void tab_edit_number(struct tab_edit *edit, uint64_t seq)
{
    struct base_bytes rest = base_buf_bytes(&edit->bytes), key, value;
    while (tab_edit_next(&rest, &key, &value))
        tab_key_set_seq((uint8_t *)key.data, key.len, seq++);
}

struct base_status tab_row_write_check(struct base_bytes row, size_t count, const char *what)
{
    if (row.len == 0)
        return INVALID("Row keys must be non-empty");
    if (row.len > TAB_ROW_KEY_MAX)
        return INVALID("Row key is %zu bytes; the limit is %d", row.len, TAB_ROW_KEY_MAX);
    if (count == 0)
        return INVALID("No %s provided", what);
    if (count > TAB_MUTATIONS_MAX)
        return INVALID("%zu %s; the limit is %d", count, what, TAB_MUTATIONS_MAX);
    if (count * row.len > TAB_KEY_COPIES_MAX)
        return INVALID("%zu %s; the limit for a row key of %zu bytes is %zu", count, what, row.len,
                       TAB_KEY_COPIES_MAX / row.len);
    return BASE_STATUS_OK;
}

struct base_status tab_no_family(const struct tab_schema *schema, struct base_bytes row)
{
    struct base_arena arena = { 0 };
    struct base_status status = base_status_make(
        BASE_NOT_FOUND,
        "Error while mutating the row '%s' (%s) : Requested column family not found.",
        base_bytes_show(&arena, row, 200), schema->name);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_family_check(const struct tab_schema *schema, struct base_bytes row,
                                    const struct tab_family *family, bool aggregate)
{
    if (aggregate == (family->aggregate != TAB_AGGREGATE_NONE))
        return BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    struct base_status status = INVALID(
        "Error while mutating the row '%s' (%s) : Column family type mismatch: %.*s %s",
        base_bytes_show(&arena, row, 200), schema->name, BASE_FMT(family->name),
        aggregate ? "was not created as an aggregate, so it takes no AddToCell or MergeToCell"
                  : "is an aggregate, so it takes only AddToCell, MergeToCell and deletions");
    base_arena_free(&arena);
    return status;
}

bool tab_mutations_aggregate(Google__Bigtable__V2__Mutation *const *mutations, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (mutations[i]->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_ADD_TO_CELL ||
            mutations[i]->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_MERGE_TO_CELL)
            return true;
    return false;
}

void tab_edit_set_cell(struct tab_edit *edit, struct base_bytes row,
                       const struct tab_family *family, struct base_bytes qualifier,
                       int64_t timestamp_us, struct base_bytes value)
{
    base_buf_clear(&edit->key);
    tab_key_put_cell(&edit->key, row, family->name, family->id, qualifier, timestamp_us, 0);
    tab_edit_put(edit, base_buf_bytes(&edit->key), value);
}

void tab_edit_delete_row(struct tab_edit *edit, struct base_bytes row)
{
    struct base_buf key = { 0 };
    tab_key_put_row_delete(&key, row, 0);
    tab_edit_put(edit, base_buf_bytes(&key), BASE_BYTES_EMPTY);
    base_buf_free(&key);
}

static struct base_status check_granularity(const struct tab_schema *schema, int64_t timestamp_us)
{
    if (timestamp_us < 0)
        return INVALID("Invalid timestamp %lld: must not be negative (or -1 for the server's time)",
                       (long long)timestamp_us);
    if (timestamp_us != tab_schema_round(schema, timestamp_us))
        return INVALID("Timestamp granularity mismatch. Expected a multiple of 1000 (millisecond "
                       "granularity), but got %lld.",
                       (long long)timestamp_us);
    return BASE_STATUS_OK;
}

struct base_status tab_qualifier_check(ProtobufCBinaryData qualifier)
{
    if (qualifier.len > TAB_QUALIFIER_MAX)
        return INVALID("Column qualifier is %zu bytes; the limit is %d", qualifier.len,
                       TAB_QUALIFIER_MAX);
    return BASE_STATUS_OK;
}

static struct base_status check_value(size_t len)
{
    if (len > TAB_CELL_MAX)
        return INVALID("Cell value is %zu bytes; the limit is %d", len, TAB_CELL_MAX);
    return BASE_STATUS_OK;
}

/* A timestamp that a client library took from its clock is rounded down. A timestamp that a person
 * set is left as it is, and refused if it is too fine. */
static int64_t cell_time(const struct tab_schema *schema,
                         const Google__Bigtable__V2__Mutation *mutation, int64_t timestamp_us,
                         int64_t now_us)
{
    if (timestamp_us == -1)
        return tab_schema_round(schema, now_us);
    bool by_library = mutation->timestamp_origin ==
                      GOOGLE__BIGTABLE__V2__MUTATION__TIMESTAMP_ORIGIN__CLIENT_AUTO_GENERATED;
    return by_library && timestamp_us > 0 ? tab_schema_round(schema, timestamp_us) : timestamp_us;
}

static struct base_status set_cell(const struct tab_schema *schema, struct base_bytes row,
                                   const Google__Bigtable__V2__Mutation__SetCell *set,
                                   int64_t timestamp_us, struct tab_edit *edit)
{
    BASE_TRY(check_granularity(schema, timestamp_us));
    BASE_TRY(tab_qualifier_check(set->column_qualifier));
    BASE_TRY(check_value(set->value.len));
    const struct tab_family *family = tab_schema_family(schema, ch_bytes_of(set->family_name));
    if (!family)
        return tab_no_family(schema, row);
    if (!edit)
        return BASE_STATUS_OK;
    BASE_TRY(tab_family_check(schema, row, family, false));
    tab_edit_set_cell(edit, row, family, ch_bytes_of(set->column_qualifier), timestamp_us,
                      ch_bytes_of(set->value));
    return BASE_STATUS_OK;
}

/* An AddToCell or MergeToCell becomes one more part of its cell. */
static struct base_status add_part(const struct tab_schema *schema, struct base_bytes row,
                                   const Google__Bigtable__V2__Mutation *mutation, int64_t now_us,
                                   struct tab_edit *edit)
{
    bool merge = mutation->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_MERGE_TO_CELL;
#define FIELD(name) (merge ? mutation->merge_to_cell->name : mutation->add_to_cell->name)
    const Google__Bigtable__V2__Value *qualifier = FIELD(column_qualifier),
                                      *when = FIELD(timestamp), *input = FIELD(input);
    const struct tab_family *family = tab_schema_family(schema, ch_bytes_of(FIELD(family_name)));
#undef FIELD
    if (!qualifier || qualifier->kind_case != GOOGLE__BIGTABLE__V2__VALUE__KIND_RAW_VALUE)
        return INVALID("Error in field 'column_qualifier' : must be a raw_value");
    if (!when || when->kind_case != GOOGLE__BIGTABLE__V2__VALUE__KIND_RAW_TIMESTAMP_MICROS)
        return INVALID("Error in field 'timestamp' : must be a raw_timestamp_micros");
    int64_t timestamp_us = cell_time(schema, mutation, when->raw_timestamp_micros, now_us);
    BASE_TRY(check_granularity(schema, timestamp_us));
    BASE_TRY(tab_qualifier_check(qualifier->raw_value));
    if (!family)
        return tab_no_family(schema, row);
    bool state = merge && tab_input_is_bytes(input); /* only the family says how it must look */
    if (!edit && (state || !family->aggregate))
        return BASE_STATUS_OK;
    BASE_TRY(tab_family_check(schema, row, family, true));
    if (merge && (!input || !input->kind_case || (state && input->raw_value.len == 0)))
        return BASE_STATUS_OK; /* merging NULL changes nothing, and zero bytes are NULL */
    struct tab_fold fold = { 0 };
    tab_fold_begin(&fold, family->aggregate);
    struct base_status status = tab_fold_input(&fold, input, merge);
    if (edit && !base_failed(status))
        tab_edit_set_cell(edit, row, family, ch_bytes_of(qualifier->raw_value), timestamp_us,
                          tab_fold_value(&fold));
    tab_fold_free(&fold);
    return status;
}

static struct base_status delete_column(const struct tab_schema *schema, struct base_bytes row,
                                        const Google__Bigtable__V2__Mutation__DeleteFromColumn *del,
                                        struct tab_edit *edit)
{
    int64_t start = del->time_range ? del->time_range->start_timestamp_micros : 0;
    int64_t end = del->time_range ? del->time_range->end_timestamp_micros : 0;
    BASE_TRY(check_granularity(schema, start));
    BASE_TRY(check_granularity(schema, end));
    BASE_TRY(tab_qualifier_check(del->column_qualifier));
    if (end && start >= end)
        return INVALID(
            "Error in field 'time_range' : start_timestamp must be less than end_timestamp");
    const struct tab_family *family = tab_schema_family(schema, ch_bytes_of(del->family_name));
    if (!family)
        return tab_no_family(schema, row);
    if (!edit)
        return BASE_STATUS_OK;
    struct base_buf key = { 0 };
    uint8_t value[16];
    tab_key_put_column_delete(&key, row, family->name, family->id,
                              ch_bytes_of(del->column_qualifier), 0);
    tab_time_range_encode(value, start, end);
    tab_edit_put(edit, base_buf_bytes(&key), base_bytes(value, sizeof(value)));
    base_buf_free(&key);
    return BASE_STATUS_OK;
}

static struct base_status delete_family(const struct tab_schema *schema, struct base_bytes row,
                                        ProtobufCBinaryData name, struct tab_edit *edit)
{
    const struct tab_family *family = tab_schema_family(schema, ch_bytes_of(name));
    if (!family)
        return tab_no_family(schema, row);
    if (!edit)
        return BASE_STATUS_OK;
    struct base_buf key = { 0 };
    tab_key_put_family_delete(&key, row, family->name, family->id, 0);
    tab_edit_put(edit, base_buf_bytes(&key), BASE_BYTES_EMPTY);
    base_buf_free(&key);
    return BASE_STATUS_OK;
}

struct base_status tab_mutation_encode(const struct tab_schema *schema, struct base_bytes row,
                                       const Google__Bigtable__V2__Mutation *mutation,
                                       int64_t now_us, struct tab_edit *edit)
{
    switch (mutation->mutation_case) {
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL:
        return set_cell(schema, row, mutation->set_cell,
                        cell_time(schema, mutation, mutation->set_cell->timestamp_micros, now_us),
                        edit);
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_COLUMN:
        return delete_column(schema, row, mutation->delete_from_column, edit);
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_FAMILY:
        return delete_family(schema, row, mutation->delete_from_family->family_name, edit);
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW:
        if (edit)
            tab_edit_delete_row(edit, row);
        return BASE_STATUS_OK;
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_ADD_TO_CELL:
    case GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_MERGE_TO_CELL:
        return add_part(schema, row, mutation, now_us, edit);
    default:
        return INVALID("Mutation: no mutation is set");
    }
}

struct base_status tab_mutations_encode(const struct tab_schema *schema, struct base_bytes row,
                                        Google__Bigtable__V2__Mutation *const *mutations,
                                        size_t count, int64_t now_us, struct tab_edit *edit)
{
    BASE_TRY(tab_row_write_check(row, count, "mutations"));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(tab_mutation_encode(schema, row, mutations[i], now_us, edit));
    return BASE_STATUS_OK;
}

struct base_status tab_mutations_fit(const struct tab_schema *schema, struct base_bytes row,
                                     Google__Bigtable__V2__Mutation *const *mutations, size_t count)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        const Google__Bigtable__V2__Mutation *mutation = mutations[i];
        if (mutation->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL) {
            struct base_bytes name = ch_bytes_of(mutation->set_cell->family_name);
            status = tab_family_check(schema, row, tab_schema_family(schema, name), false);
        } else if (tab_mutations_aggregate(&mutations[i], 1)) {
            struct tab_edit unused = { 0 };
            status = add_part(schema, row, mutation, 0, &unused);
            tab_edit_free(&unused);
        }
    }
    return status;
}

/* ---- runs ---- */

struct base_status tab_run_check(const struct tab_schema *schema, struct base_bytes run,
                                 size_t *count)
{
    size_t key_len = 0;
    size_t key_bytes = 0;
    *count = 0;
    do {
        struct base_run_row row;
        if (!base_run_take(&run, &row) || row.shared > key_len)
            return INVALID("Row %zu of the run is malformed", *count);
        key_len = row.shared + row.rest.len;
        key_bytes += key_len;
        if (key_len == 0 || key_len > TAB_ROW_KEY_MAX)
            return INVALID("Row key is %zu bytes; it must have 1 to %d", key_len, TAB_ROW_KEY_MAX);
        if (++*count > TAB_MUTATIONS_MAX || key_bytes > TAB_KEY_COPIES_MAX)
            return INVALID("A run may have at most %d rows, and %d bytes of keys",
                           TAB_MUTATIONS_MAX, TAB_KEY_COPIES_MAX);
        BASE_TRY(check_granularity(schema, row.timestamp_us));
        BASE_TRY(check_value(row.value.len));
    } while (run.len > 0);
    return BASE_STATUS_OK;
}

bool tab_run_next(struct tab_run_reader *reader)
{
    struct base_run_row row;
    if (!base_run_take(&reader->rest, &row))
        return false;
    BASE_ASSERT(row.shared <= reader->row.len);
    reader->row.len = row.shared;
    base_buf_put_bytes(&reader->row, row.rest);
    reader->value = row.value;
    reader->timestamp_us = row.timestamp_us;
    return true;
}
