/* model.c: see model.h. */
#include "model.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <sys/param.h>

#include "aggregate/sketch.h"

#define FILTER(NAME) GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_##NAME
#define MUTATION(NAME) GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_##NAME

typedef Google__Bigtable__V2__RowFilter row_filter;
typedef Google__Bigtable__V2__Mutation mutation;

#if ON_BLOCKSTORE
/* A colon sorts after the digits, so these keys are not in the order of their first field. */
#define NINE(p) p, p "0", p "1", p "2", p "3", p "4", p "5", p "6", p "7"
#define KEYS(k) NINE(k ":1"), NINE(k ":2"), NINE(k ":3")
const char *const model_keys[ROWS] = { KEYS("a1"), KEYS("a2"), KEYS("a"), KEYS("b11"), KEYS("b1"),
                                       KEYS("b"),  KEYS("c1"), KEYS("c"), KEYS("d") };
#else
const char *const model_keys[ROWS] = { "a", "a1", "a2", "b", "b1", "b11", "c", "c1", "d" };
#endif

/* ---- rows ---- */

static const struct model_family *family_of(const struct model *model, const struct tab_cell *cell)
{
    return &model->families[cell->family.data[0] - 'a'];
}

static int by_column(const struct tab_cell *a, const struct tab_cell *b)
{
    return base_bytes_cmp(a->family, b->family) ?: base_bytes_cmp(a->qualifier, b->qualifier);
}

static int64_t by_place(const struct tab_cell *a, const struct tab_cell *b)
{
    return by_column(a, b) ?: b->timestamp_us - a->timestamp_us;
}

/* Adds the cell if it is not there. */
static struct model_cell *cell_at(struct model_row *row, struct tab_cell place)
{
    size_t at = 0;
    while (at < row->count && by_place(&row->cells[at].is, &place) < 0)
        at++;
    if (at == row->count || by_place(&row->cells[at].is, &place) != 0) {
        BASE_ASSERT(row->count < CELLS_MAX);
        memmove(&row->cells[at + 1], &row->cells[at], (row->count++ - at) * sizeof(row->cells[0]));
        row->cells[at] = (struct model_cell){ place };
    }
    return &row->cells[at];
}

static void remove_at(struct model_row *row, size_t at)
{
    memmove(&row->cells[at], &row->cells[at + 1], (--row->count - at) * sizeof(row->cells[0]));
}

bool model_same_column(const struct tab_cell *a, const struct tab_cell *b)
{
    return by_column(a, b) == 0;
}

void model_hide(struct model *model, struct model_row *row, struct model_cell cell)
{
    struct model_hidden *hidden = BASE_NEW(&model->arena, struct model_hidden);
    *hidden = (struct model_hidden){ .cell = cell, .next = row->hidden };
    row->hidden = hidden;
}

/* Takes the hidden cells that pass the test out of the row, and returns them. */
static const struct model_hidden *take_hidden(struct model *model, struct model_row *row,
                                              bool (*test)(const struct tab_cell *, const void *),
                                              const void *argument)
{
    const struct model_hidden *all = row->hidden, *taken = NULL, *rest = all;
    for (const struct model_hidden *at = all; at; at = at->next)
        if (test(&at->cell.is, argument))
            rest = at->next;
    row->hidden = rest; /* That part of the list needs no copy. */
    for (const struct model_hidden *at = all; at != rest; at = at->next) {
        const struct model_hidden **list = test(&at->cell.is, argument) ? &taken : &row->hidden;
        struct model_hidden copy = { .cell = at->cell, .next = *list };
        *list = base_arena_memdup(&model->arena, &copy, sizeof(copy));
    }
    return taken;
}

static bool is_at(const struct tab_cell *cell, const void *place)
{
    return by_place(cell, place) == 0;
}

static bool is_absent(const struct tab_cell *cell, const void *model)
{
    return family_of(model, cell)->kind == ABSENT;
}

size_t model_collect(struct model *model, struct model_row *row, int64_t now_us)
{
    size_t before = row->count;
    for (size_t i = row->count; i-- > 0;) {
        const struct tab_cell *cell = &row->cells[i].is;
        const struct model_family *family = family_of(model, cell);
        size_t versions = (size_t)family->versions;
        bool many = versions && i >= versions && by_column(&row->cells[i - versions].is, cell) == 0;
        bool old = family->age_us && now_us - cell->timestamp_us > family->age_us;
        if (family->kind == ABSENT || (family->both ? many && old : many || old)) {
            model_hide(model, row, row->cells[i]);
            remove_at(row, i);
        }
    }
    take_hidden(model, row, is_absent, model);
    return before - row->count;
}

static bool in_view(const struct model *model, struct base_bytes key, const struct tab_cell *cell)
{
    const struct model_view *view = &model->view;
    int columns = view->columns[cell->family.data[0] - 'a'];
    bool p = base_bytes_starts_with(cell->qualifier, BASE_BYTES_LIT("p"));
    return (base_bytes_starts_with(key, base_bytes_str(view->prefixes[0])) ||
            base_bytes_starts_with(key, base_bytes_str(view->prefixes[1]))) &&
           (columns == ANY_COLUMN || (columns == PREFIX_P && p) ||
            (columns == COLUMN_P && p && cell->qualifier.len == 1));
}

static bool in_times(const Google__Bigtable__V2__TimestampRange *range, int64_t time_us)
{
    return !range || (time_us >= range->start_timestamp_micros &&
                      time_us < (range->end_timestamp_micros ?: INT64_MAX));
}

/* ---- filters ---- */

/* The protocol leaves open in which order the copies of a cell come. Here it is that of the
 * branches: a cell has the places from `rank` to `rank + width`, and its copies share them. */
struct item {
    struct tab_cell is;
    struct base_bytes label;
    double rank, width;
};

struct list {
    struct item *items;
    size_t count;
};

struct run {
    struct base_arena *arena;
    struct base_bytes key;
    struct list sunk;
};

static int by_rank(const void *a, const void *b)
{
    return ((const struct item *)a)->rank < ((const struct item *)b)->rank ? -1 : 1;
}

static struct list unite(struct run *run, struct list a, struct list b)
{
    struct list all = { BASE_NEW_ARRAY(run->arena, struct item, a.count + b.count + 1),
                        a.count + b.count };
    for (size_t i = 0; i < all.count; i++)
        all.items[i] = i < a.count ? a.items[i] : b.items[i - a.count];
    qsort(all.items, all.count, sizeof(*all.items), by_rank);
    return all;
}

/* Knows letters, classes, and ".*" or "\C*" at the end. */
static bool matches(struct run *run, ProtobufCBinaryData regex, struct base_bytes text)
{
    char *pattern = base_bytes_cstr(run->arena, ch_bytes_of(regex)), *dot = strchr(pattern, '.');
    if (dot)
        *dot = '*';
    char *any = strstr(pattern, "\\C*");
    if (any)
        memset(any, '*', 2);
    return fnmatch(base_arena_printf(run->arena, "@(%s)", pattern),
                   base_bytes_cstr(run->arena, text), FNM_EXTMATCH) == 0;
}

static bool in_columns(const Google__Bigtable__V2__ColumnRange *range, const struct tab_cell *cell)
{
    int open_start = range->start_qualifier_case ==
                     GOOGLE__BIGTABLE__V2__COLUMN_RANGE__START_QUALIFIER_START_QUALIFIER_OPEN;
    int open_end = range->end_qualifier_case ==
                   GOOGLE__BIGTABLE__V2__COLUMN_RANGE__END_QUALIFIER_END_QUALIFIER_OPEN;
    return base_bytes_eq(cell->family, ch_bytes_of(range->family_name)) &&
           base_bytes_cmp(cell->qualifier, ch_bytes_of(range->start_qualifier_open)) >=
               open_start &&
           (!range->end_qualifier_case ||
            base_bytes_cmp(ch_bytes_of(range->end_qualifier_open), cell->qualifier) >= open_end);
}

static bool passes(struct run *run, const row_filter *filter, struct list in, size_t at)
{
    const struct tab_cell *cell = &in.items[at].is;
    switch (filter->filter_case) {
    case FILTER(ROW_KEY_REGEX_FILTER):
        return matches(run, filter->row_key_regex_filter, run->key);
    case FILTER(FAMILY_NAME_REGEX_FILTER):
        return matches(run, filter->family_name_regex_filter, cell->family);
    case FILTER(COLUMN_QUALIFIER_REGEX_FILTER):
        return matches(run, filter->column_qualifier_regex_filter, cell->qualifier);
    case FILTER(COLUMN_RANGE_FILTER):
        return in_columns(filter->column_range_filter, cell);
    case FILTER(TIMESTAMP_RANGE_FILTER):
        return in_times(filter->timestamp_range_filter, cell->timestamp_us);
    case FILTER(VALUE_RANGE_FILTER):
        return base_bytes_cmp(cell->value,
                              ch_bytes_of(filter->value_range_filter->start_value_open)) > 0;
    case FILTER(VALUE_BITMASK_FILTER): {
        ProtobufCBinaryData mask = filter->value_bitmask_filter->mask;
        for (size_t i = 0; i < MIN(mask.len, cell->value.len); i++)
            if (mask.data[i] & ~cell->value.data[i])
                return false;
        return mask.len == cell->value.len;
    }
    case FILTER(CELLS_PER_ROW_OFFSET_FILTER):
        return (int)at >= filter->cells_per_row_offset_filter;
    case FILTER(CELLS_PER_ROW_LIMIT_FILTER):
        return (int)at < filter->cells_per_row_limit_filter;
    case FILTER(CELLS_PER_COLUMN_LIMIT_FILTER): {
        size_t limit = (size_t)filter->cells_per_column_limit_filter;
        return at < limit || by_column(&in.items[at - limit].is, cell) != 0;
    }
    default:
        return filter->filter_case != FILTER(BLOCK_ALL_FILTER);
    }
}

static struct list apply(struct run *run, const row_filter *filter, struct list in)
{
    struct list out = { 0 };
    switch (filter->filter_case) {
    case FILTER(CHAIN):
        for (size_t i = 0; i < filter->chain->n_filters; i++)
            in = apply(run, filter->chain->filters[i], in);
        return in;
    case FILTER(INTERLEAVE):
        for (size_t b = 0; b < filter->interleave->n_filters; b++) {
            struct list copy = unite(run, in, (struct list){ 0 });
            for (size_t i = 0; i < copy.count; i++) {
                copy.items[i].width /= (double)filter->interleave->n_filters;
                copy.items[i].rank += (double)b * copy.items[i].width;
            }
            out = unite(run, out, apply(run, filter->interleave->filters[b], copy));
        }
        return out;
    case FILTER(CONDITION):
        filter = apply(run, filter->condition->predicate_filter, in).count
                     ? filter->condition->true_filter
                     : filter->condition->false_filter;
        return filter ? apply(run, filter, in) : out;
    case FILTER(SINK):
        run->sunk = unite(run, run->sunk, in);
        return out;
    default:
        out.items = BASE_NEW_ARRAY(run->arena, struct item, in.count);
    }
    for (size_t i = 0; i < in.count; i++) {
        struct item item = in.items[i];
        if (filter->filter_case == FILTER(STRIP_VALUE_TRANSFORMER))
            item.is.value = BASE_BYTES_EMPTY;
        if (filter->filter_case == FILTER(APPLY_LABEL_TRANSFORMER))
            item.label = ch_bytes_of(filter->apply_label_transformer);
        if (passes(run, filter, in, i))
            out.items[out.count++] = item;
    }
    return out;
}

/* Appends what a read shows of the row, unless `out` is NULL. False: nothing. */
static bool look(const struct model *model, struct base_bytes key, const struct model_row *row,
                 bool by_view, const row_filter *filter, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    struct run run = { &arena, key };
    struct list list = { BASE_NEW_ARRAY(&arena, struct item, row->count) };
    for (size_t i = 0; i < row->count; i++)
        if (!by_view || in_view(model, key, &row->cells[i].is))
            list.items[list.count++] =
                (struct item){ row->cells[i].is, .rank = (double)i, .width = 1 };
    if (filter)
        list = apply(&run, filter, list);
    list = unite(&run, list, run.sunk);
    for (size_t i = 0; out && i < list.count; i++)
        ask_put_cell(out, key, &list.items[i].is, list.items[i].label);
    base_arena_free(&arena);
    return list.count > 0;
}

/* ---- reads ---- */

const char *model_show(struct model *model, const char *key, const struct model_row *row)
{
    struct base_buf out = { 0 };
    look(model, base_bytes_str(key), row, false, NULL, &out);
    return ask_text(&out, &model->arena);
}

static bool in_rows(const Google__Bigtable__V2__RowSet *rows, struct base_bytes key)
{
    bool in = rows->n_row_keys + rows->n_row_ranges == 0;
    for (size_t i = 0; i < rows->n_row_keys; i++)
        in |= base_bytes_eq(ch_bytes_of(rows->row_keys[i]), key);
    for (size_t i = 0; i < rows->n_row_ranges; i++) {
        const Google__Bigtable__V2__RowRange *range = rows->row_ranges[i];
        int open_start =
            range->start_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_OPEN;
        int open_end = range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        in |= base_bytes_cmp(key, ch_bytes_of(range->start_key_open)) >= open_start &&
              (range->end_key_open.len == 0 ||
               base_bytes_cmp(ch_bytes_of(range->end_key_open), key) >= open_end);
    }
    return in;
}

const char *model_read(const struct model *model,
                       const Google__Bigtable__V2__ReadRowsRequest *request, const bool *left_out,
                       struct base_arena *arena)
{
    struct base_buf out = { 0 };
    int64_t left = request->rows_limit ?: ROWS;
    for (int i = 0; i < ROWS && left; i++) {
        int row = request->reversed ? ROWS - 1 - i : i;
        struct base_bytes key = base_bytes_str(model_keys[row]);
        if (!(left_out && left_out[row]) && (!request->rows || in_rows(request->rows, key)))
            left -= look(model, key, &model->rows[row], request->authorized_view_name.len,
                         request->filter, &out);
    }
    return ask_text(&out, arena);
}

/* ---- writes ---- */

struct write {
    struct model *model;
    struct base_bytes key;
    bool by_view;
    int64_t now_us;
};

static struct base_bytes number_bytes(struct model *model, uint64_t number)
{
    uint8_t *bytes = base_arena_alloc(&model->arena, 8);
    base_put_be64(bytes, number);
    return base_bytes(bytes, 8);
}

static void accumulate(struct model *model, struct model_cell *cell, int64_t input)
{
    int kind = family_of(model, &cell->is)->kind;
    if (kind != DISTINCT) {
        int64_t old = cell->adds++  ? (int64_t)base_get_be64(cell->is.value.data)
                      : kind == SUM ? 0
                                    : input;
        cell->is.value = number_bytes(
            model, kind == SUM ? (uint64_t)old + (uint64_t)input
                               : (uint64_t)(kind == MINIMUM ? MIN(old, input) : MAX(old, input)));
        return;
    }
    struct tab_sketch sketch = { 0 };
    struct base_buf encoded = { 0 };
    cell->members |= 1U << input;
    tab_sketch_begin(&sketch, TAB_SKETCH_INTEGERS);
    for (int64_t member = 0; member < 32; member++)
        if (cell->members >> member & 1)
            tab_sketch_add(&sketch, base_bytes(&member, 8));
    sketch.values = ++cell->adds;
    tab_sketch_encode(&sketch, &encoded);
    cell->is.value = base_bytes_dup(&model->arena, base_buf_bytes(&encoded));
    base_buf_free(&encoded);
    tab_sketch_free(&sketch);
}

static void add_to_cell(struct model *model, struct model_row *row, struct tab_cell place,
                        int64_t input)
{
    accumulate(model, cell_at(row, place), input);
    for (const struct model_hidden *at = take_hidden(model, row, is_at, &place); at;
         at = at->next) {
        struct model_cell cell = at->cell;
        accumulate(model, &cell, input);
        model_hide(model, row, cell);
    }
}

static struct tab_cell place(ProtobufCBinaryData family, ProtobufCBinaryData qualifier,
                             int64_t time_us)
{
    return (struct tab_cell){ ch_bytes_of(family), ch_bytes_of(qualifier),
                              .timestamp_us = time_us };
}

/* A view has the empty qualifier only if it has the whole family. So that stands for all
 * columns. */
static struct tab_cell place_of(const mutation *change)
{
    switch (change->mutation_case) {
    case MUTATION(SET_CELL):
        return place(change->set_cell->family_name, change->set_cell->column_qualifier,
                     change->set_cell->timestamp_micros);
    case MUTATION(ADD_TO_CELL):
        return place(change->add_to_cell->family_name,
                     change->add_to_cell->column_qualifier->raw_value,
                     change->add_to_cell->timestamp->raw_timestamp_micros);
    case MUTATION(MERGE_TO_CELL):
        return place(change->merge_to_cell->family_name,
                     change->merge_to_cell->column_qualifier->raw_value,
                     change->merge_to_cell->timestamp->raw_timestamp_micros);
    case MUTATION(DELETE_FROM_COLUMN):
        return place(change->delete_from_column->family_name,
                     change->delete_from_column->column_qualifier, 0);
    case MUTATION(DELETE_FROM_FAMILY):
        return place(change->delete_from_family->family_name, ch_data_str(""), 0);
    default:
        return (struct tab_cell){ 0 };
    }
}

static bool is_allowed(struct write write, mutation **changes, size_t count)
{
    bool allowed = true;
    for (size_t i = 0; write.by_view && i < count; i++) {
        struct tab_cell cell = place_of(changes[i]);
        allowed &= !cell.family.len || in_view(write.model, write.key, &cell);
        for (char name = 'a'; !cell.family.len && name < 'a' + FAMILIES; name++) {
            struct tab_cell all = { base_bytes(&name, 1) };
            allowed &= family_of(write.model, &all)->kind == ABSENT ||
                       in_view(write.model, write.key, &all);
        }
    }
    return allowed;
}

static bool is_deleted(const struct tab_cell *cell, const void *deletion)
{
    const mutation *change = deletion;
    struct tab_cell where = place_of(change);
    if (change->mutation_case != MUTATION(DELETE_FROM_COLUMN))
        return base_bytes_starts_with(cell->family, where.family);
    return by_column(cell, &where) == 0 &&
           in_times(change->delete_from_column->time_range, cell->timestamp_us);
}

static enum base_code mutate_one(struct write write, const mutation *change, struct model_row *row)
{
    struct tab_cell cell = place_of(change);
    if (cell.timestamp_us == -1)
        cell.timestamp_us = write.now_us;
    int64_t excess = write.model->micros ? 0 : cell.timestamp_us % 1000;
    if (excess && change->timestamp_origin !=
                      GOOGLE__BIGTABLE__V2__MUTATION__TIMESTAMP_ORIGIN__CLIENT_AUTO_GENERATED)
        return BASE_INVALID_ARGUMENT;
    cell.timestamp_us -= excess;
    if (cell.family.len && family_of(write.model, &cell)->kind == ABSENT)
        return BASE_NOT_FOUND;
    switch (change->mutation_case) {
    case MUTATION(SET_CELL):
        cell_at(row, cell)->is.value = ch_bytes_of(change->set_cell->value);
        take_hidden(write.model, row, is_at, &cell);
        break;
    case MUTATION(ADD_TO_CELL):
        add_to_cell(write.model, row, cell, change->add_to_cell->input->int_value);
        break;
    case MUTATION(MERGE_TO_CELL):
        if (change->merge_to_cell->input)
            add_to_cell(write.model, row, cell,
                        (int64_t)base_get_be64(change->merge_to_cell->input->raw_value.data));
        break;
    default:
        for (size_t i = row->count; i-- > 0;)
            if (is_deleted(&row->cells[i].is, change))
                remove_at(row, i);
        take_hidden(write.model, row, is_deleted, change);
    }
    return BASE_OK;
}

static enum base_code mutate(struct write write, mutation **changes, size_t count,
                             struct model_row *row)
{
    enum base_code code = is_allowed(write, changes, count) ? BASE_OK : BASE_PERMISSION_DENIED;
    for (size_t i = 0; i < count && !code; i++)
        code = mutate_one(write, changes[i], row);
    return code;
}

static enum base_code check_and_mutate(
    struct write write, const Google__Bigtable__V2__CheckAndMutateRowRequest *request,
    struct model_row *row, bool *matched)
{
    struct model_row unused = { 0 };
    if (!is_allowed(write, request->false_mutations, request->n_false_mutations))
        return BASE_PERMISSION_DENIED;
    *matched = look(write.model, write.key, row, write.by_view, request->predicate_filter, NULL);
    return mutate(write, request->true_mutations, request->n_true_mutations,
                  *matched ? row : &unused)
               ?: mutate(write, request->false_mutations, request->n_false_mutations,
                         *matched ? &unused : row);
}

static enum base_code modify(struct write write,
                             const Google__Bigtable__V2__ReadModifyWriteRowRequest *request,
                             struct model_row *row)
{
    enum base_code code = BASE_OK;
    for (size_t r = 0; r < request->n_rules; r++) {
        const Google__Bigtable__V2__ReadModifyWriteRule *rule = request->rules[r];
        struct tab_cell cell = place(rule->family_name, rule->column_qualifier, 0);
        int kind = family_of(write.model, &cell)->kind;
        if (write.by_view && !in_view(write.model, write.key, &cell))
            return BASE_PERMISSION_DENIED;
        if (kind != PLAIN)
            return kind == ABSENT ? BASE_NOT_FOUND : BASE_INVALID_ARGUMENT;
        for (size_t i = row->count; i-- > 0;)
            if (by_column(&row->cells[i].is, &cell) == 0)
                cell = row->cells[i].is;
        struct base_buf value = { 0 };
        if (rule->rule_case == GOOGLE__BIGTABLE__V2__READ_MODIFY_WRITE_RULE__RULE_APPEND_VALUE) {
            base_buf_put_bytes(&value, cell.value);
            base_buf_put_bytes(&value, ch_bytes_of(rule->append_value));
        } else if (cell.value.len == 0 || cell.value.len == 8) { /* no test writes an empty value */
            base_buf_put_be64(&value, (cell.value.len ? base_get_be64(cell.value.data) : 0) +
                                          (uint64_t)rule->increment_amount);
        } else {
            code = BASE_FAILED_PRECONDITION;
        }
        cell.timestamp_us = MAX(cell.timestamp_us, write.now_us);
        cell_at(row, cell)->is.value = base_bytes_dup(&write.model->arena, base_buf_bytes(&value));
        base_buf_free(&value);
    }
    return code;
}

enum base_code model_write(struct model *model, const void *request, int64_t now_us,
                           struct model_row *row, bool *matched)
{
    const ProtobufCMessageDescriptor *type = ((const ProtobufCMessage *)request)->descriptor;
    const Google__Bigtable__V2__MutateRowRequest *plain = request;
    const Google__Bigtable__V2__CheckAndMutateRowRequest *check = request;
    const Google__Bigtable__V2__ReadModifyWriteRowRequest *rules = request;
    enum base_code code;
    now_us -= model->micros ? 0 : now_us % 1000;
#define WRITE(of) \
    ((struct write){ model, ch_bytes_of(of->row_key), of->authorized_view_name.len, now_us })
    if (type == &google__bigtable__v2__mutate_row_request__descriptor)
        code = mutate(WRITE(plain), plain->mutations, plain->n_mutations, row);
    else if (type == &google__bigtable__v2__check_and_mutate_row_request__descriptor)
        code = check_and_mutate(WRITE(check), check, row, matched);
    else
        code = modify(WRITE(rules), rules, row);
    model_collect(model, row, now_us);
    return code;
}
