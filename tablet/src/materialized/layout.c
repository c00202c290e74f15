/* layout.c: how a view's columns are stored in row keys and cells, which ReadRows shows as they are
 * (docs/guide/materialized-views.md). Stored views rely on it, so it must not change. */
#include <stdlib.h>

#include "base/codec.h"
#include "engine/rowread.h"
#include "plan.h"

#define PRESENCE BASE_BYTES_LIT("default")

/* ---- choosing cells ---- */

static void refuse(struct tab_mview_plan *plan, const struct tab_mview_column *column,
                   const char *why)
{
    struct sql_work *work = &plan->query->work;
    sql_fail(work, BASE_INVALID_ARGUMENT, "The column %s of a materialized view %s",
             sql_show(work, column->name), why);
}

static void check_column(struct tab_mview_plan *plan, const struct tab_mview_column *column)
{
    bool map = column->type->kind == SQL_MAP;
    enum sql_kind kind = map ? sql_map_value(column->type)->kind : column->type->kind;
    if (base_bytes_starts_with(column->name, BASE_BYTES_LIT("$")))
        refuse(plan, column, "needs a name. Give it one with AS");
    if (map ? kind != SQL_BYTES && kind != SQL_INT64 : kind == SQL_NULL || sql_is_list(kind))
        refuse(plan, column, "must be a scalar, or a column family without its history");
    if (column - plan->columns == plan->time_column && column->type->kind != SQL_TIMESTAMP)
        refuse(plan, column, "must be a TIMESTAMP");
    if (base_bytes_eq(column->family.name, PRESENCE) && column->qualifier.len == 0)
        refuse(plan, column, "has a reserved name. Give it another with AS");
    for (const struct tab_mview_column *other = plan->columns; other < column; other++) {
        bool same_family =
            column->family.name.len && base_bytes_eq(other->family.name, column->family.name);
        if (sql_same_name(other->name, column->name) ||
            (same_family && (map || other->type->kind == SQL_MAP ||
                             base_bytes_eq(other->qualifier, column->qualifier))))
            refuse(plan, column, "has the name or the cells of another. Rename it with AS");
    }
}

/* An index stores the fields of its key in cells too, as Google's does. */
static void choose_cell(struct tab_mview_plan *plan, struct tab_mview_column *column)
{
    struct base_bytes name = column->name;
    const uint8_t *dot = memchr(name.data, '.', name.len);
    size_t family_len = dot ? (size_t)(dot - name.data) : 0;
    bool raw = plan->field_count == 1 && column->field == 0 && column->type->kind == SQL_BYTES &&
               sql_is_word(name, "_key");
    plan->raw_key |= raw;
    if (raw || column - plan->columns == plan->time_column ||
        (plan->grouped && column->field != TAB_NOWHERE))
        return;
    if (column->type->kind == SQL_MAP) {
        column->family.name = name;
        return;
    }
    column->family.name = family_len ? sql_slice(name, 0, family_len) : PRESENCE;
    column->qualifier = family_len ? sql_slice(name, family_len + 1, name.len) : name;
}

/* 0: there is no such family. */
static uint32_t family_id(const struct sql_table *table, struct base_bytes name)
{
    for (size_t i = 0; i < table->family_count; i++)
        if (base_bytes_eq(table->families[i].name, name))
            return (uint32_t)i + 1;
    return 0;
}

void tab_mview_lay_out(struct tab_mview_plan *plan)
{
    struct base_arena *arena = &plan->query->arena;
    struct sql_table *stored = &plan->stored;
    struct sql_family *families = BASE_NEW_ARRAY(arena, struct sql_family, plan->column_count + 1);
    uint8_t *kinds = BASE_NEW_ARRAY(arena, uint8_t, plan->field_count);
    stored->families = families;
    families[stored->family_count++].name = PRESENCE;
    for (size_t i = 0; i < plan->column_count; i++) {
        struct tab_mview_column *column = &plan->columns[i];
        bool int64 =
            column->type->kind == SQL_MAP && sql_map_value(column->type)->kind == SQL_INT64;
        choose_cell(plan, column);
        check_column(plan, column);
        if (column->family.name.len && !family_id(stored, column->family.name))
            families[stored->family_count++] = (struct sql_family){ column->family.name, int64 };
    }
    qsort(families, stored->family_count, sizeof(*families), base_bytes_order);
    plan->presence = (struct tab_family){ PRESENCE, family_id(stored, PRESENCE) };
    for (size_t i = 0; i < plan->column_count; i++)
        plan->columns[i].family.id = family_id(stored, plan->columns[i].family.name);
    for (size_t i = 0; i < plan->field_count; i++)
        kinds[i] = plan->group->exprs.at[plan->fields[i]]->type->kind;
    stored->view_key = base_bytes(kinds, plan->raw_key ? 0 : plan->field_count);
}

/* ---- reading ---- */

static void put_quoted(struct base_buf *out, uint8_t quote, struct base_bytes text)
{
    base_buf_put_u8(out, quote);
    for (size_t i = 0; i < text.len; i++) {
        bool plain = text.data[i] >= ' ' && text.data[i] != quote && text.data[i] != '\\';
        base_buf_printf(out, plain ? "%c" : "\\x%02x", text.data[i]);
    }
    base_buf_put_u8(out, quote);
}

static void put_field(const struct tab_mview_plan *plan, struct base_buf *out, size_t field)
{
    if (plan->raw_key)
        base_buf_put_str(out, "_key");
    else
        base_buf_printf(out, "`$%zu`", field);
}

static void put_column(const struct tab_mview_plan *plan, struct base_buf *out,
                       const struct tab_mview_column *column)
{
    static const char *const decoders[][2] = {
        [SQL_BOOL] = { "", " = b'\\x01'" },
        [SQL_INT64] = { "TO_INT64(", ")" },
        [SQL_FLOAT32] = { "TO_FLOAT32(", ")" },
        [SQL_FLOAT64] = { "TO_FLOAT64(", ")" },
        [SQL_STRING] = { "CAST(", " AS STRING)" },
        [SQL_BYTES] = { "", "" },
        [SQL_TIMESTAMP] = { "TIMESTAMP_MICROS(TO_INT64(", "))" },
        [SQL_DATE] = { "DATE_FROM_UNIX_DATE(TO_INT64(", "))" },
    };
    if (column->field != TAB_NOWHERE) {
        put_field(plan, out, (size_t)column->field);
    } else if (column - plan->columns == plan->time_column) {
        base_buf_put_str(out, "_timestamp");
    } else if (column->type->kind == SQL_MAP) {
        put_quoted(out, '`', column->family.name);
    } else {
        base_buf_put_str(out, decoders[column->type->kind][0]);
        put_quoted(out, '`', column->family.name);
        base_buf_put_u8(out, '[');
        put_quoted(out, '\'', column->qualifier);
        base_buf_printf(out, "]%s", decoders[column->type->kind][1]);
    }
}

struct base_bytes tab_mview_reader(const struct tab_mview_plan *plan, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (size_t i = 0; i < plan->column_count; i++) {
        base_buf_put_str(&out, i ? ", " : "SELECT ");
        put_column(plan, &out, &plan->columns[i]);
        base_buf_put_str(&out, " AS ");
        put_quoted(&out, '`', plan->columns[i].name);
    }
    base_buf_put_str(&out, plan->time_column == TAB_NOWHERE
                               ? " FROM stored"
                               : " FROM UNPACK((SELECT * FROM stored(with_history => TRUE)))");
    return base_buf_keep(arena, &out);
}

/* ---- writing ---- */

void tab_mview_row_key(const struct tab_mview_plan *plan, const struct sql_value *keys,
                       struct base_buf *key)
{
    struct sql_work *work = &plan->query->work;
    struct sql_value *fields = BASE_NEW_ARRAY(work->arena, struct sql_value, plan->field_count);
    base_buf_clear(key);
    for (size_t i = 0; i < plan->field_count; i++)
        fields[i] = keys[plan->fields[i]];
    if (!plan->raw_key)
        sql_view_key_put(key, fields, plan->field_count);
    else if (fields->kind != SQL_NULL)
        base_buf_put_bytes(key, fields->text);
    if (key->len == 0 || key->len > TAB_ROW_KEY_MAX)
        sql_fail(work, BASE_OUT_OF_RANGE, "The view's row key has %zu bytes, but needs 1 to %d",
                 key->len, TAB_ROW_KEY_MAX);
}

int64_t tab_mview_time(const struct tab_mview_plan *plan, struct sql_value time)
{
    if (time.kind == SQL_NULL || time.i < 0)
        sql_fail(&plan->query->work, BASE_OUT_OF_RANGE, "_timestamp is NULL, or before 1970");
    return time.i;
}

static struct base_bytes bytes_of(struct sql_value value, uint8_t number[8])
{
    if (sql_is_text(value.kind))
        return value.text;
    if (value.kind == SQL_FLOAT32) {
        float single = (float)value.f;
        value.i = base_get_le32((const uint8_t *)&single);
    }
    size_t len = value.kind == SQL_BOOL ? 1 : value.kind == SQL_FLOAT32 ? 4 : 8;
    base_put_be64(number, (uint64_t)value.i);
    return base_bytes(number + 8 - len, len);
}

void tab_mview_put_cells(const struct tab_mview_plan *plan, struct base_bytes row,
                         const struct sql_value *columns, size_t bytes_max, struct tab_edit *edit)
{
    int64_t time_us =
        plan->time_column == TAB_NOWHERE ? 0 : tab_mview_time(plan, columns[plan->time_column]);
    uint8_t number[8];
    tab_edit_set_cell(edit, row, &plan->presence, BASE_BYTES_EMPTY, time_us, BASE_BYTES_EMPTY);
    for (size_t i = 0; i < plan->column_count; i++) {
        const struct tab_mview_column *column = &plan->columns[i];
        bool map = columns[i].kind == SQL_MAP;
        size_t cells = map ? columns[i].count : column->family.id != 0;
        for (size_t j = 0; j < cells && edit->bytes.len <= bytes_max; j++) {
            struct base_bytes qualifier =
                map ? columns[i].items[j].items[0].text : column->qualifier;
            struct sql_value value = map ? columns[i].items[j].items[1] : columns[i];
            if (value.kind != SQL_NULL)
                tab_edit_set_cell(edit, row, &column->family, qualifier, time_us,
                                  bytes_of(value, number));
        }
    }
    if (edit->bytes.len > bytes_max)
        sql_fail(&plan->query->work, BASE_RESOURCE_EXHAUSTED,
                 "The view's row would have more than %zu MiB", bytes_max >> 20);
}

static void delete_cell(struct tab_edit *edit, struct base_bytes row,
                        const struct tab_family *family, struct base_bytes qualifier,
                        int64_t time_us)
{
    uint8_t times[16];
    base_buf_clear(&edit->key);
    tab_key_put_column_delete(&edit->key, row, family->name, family->id, qualifier, 0);
    tab_time_range_encode(times, time_us, time_us + 1);
    tab_edit_put(edit, base_buf_bytes(&edit->key), base_bytes(times, sizeof(times)));
}

void tab_mview_delete_cells(const struct tab_mview_plan *plan, struct base_bytes row,
                            int64_t time_us, const struct sql_value *columns, struct tab_edit *edit)
{
    if (!columns)
        delete_cell(edit, row, &plan->presence, BASE_BYTES_EMPTY, time_us);
    for (size_t i = 0; i < plan->column_count; i++)
        if (plan->columns[i].family.id && (!columns || columns[i].kind == SQL_NULL))
            delete_cell(edit, row, &plan->columns[i].family, plan->columns[i].qualifier, time_us);
}
