/* csv.c: see csv.h. */
#include "csv.h"

#include <string.h>

#define VALUE(type) GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_##type

/* ---- reading ---- */

static cli_value *from_json(struct base_arena *arena, struct base_bytes text)
{
    cli_entity *entity = CH_MESSAGE(arena, cli_entity, google__datastore__v1__entity);
    const char *json = base_arena_printf(arena, "{\"v\": %.*s}", BASE_FMT(text));
    struct base_status status = cli_properties_parse(arena, json, entity);
    bool good = !base_failed(status) && entity->n_properties == 1;

    base_status_free(&status);
    return good ? entity->properties[0]->value : NULL;
}

static cli_value *text_value(struct base_arena *arena, struct base_bytes text)
{
    cli_value *value = CH_MESSAGE(arena, cli_value, google__datastore__v1__value);

    value->value_type_case = VALUE(STRING_VALUE);
    value->string_value = ch_data_of(text);
    return value;
}

cli_value *cli_csv_value(struct base_arena *arena, const struct cli_cell_text *cell)
{
    const char *begins = cell->quoted ? "[{" : "-0123456789tfn";
    cli_value *value = NULL;

    if (cell->text.len == 0 && !cell->quoted)
        return NULL;
    if (cell->text.len > 0 && cell->text.data[0] && strchr(begins, cell->text.data[0]))
        value = from_json(arena, cell->text);
    return value ? value : text_value(arena, cell->text);
}

/* After the last cell of a row there is no comma: its data pointer is then NULL. */
bool cli_csv_take(struct base_bytes *row, struct base_arena *arena, struct cli_cell_text *cell)
{
    struct base_buf text = { 0 };
    size_t i = 0;

    if (!row->data)
        return false;
    cell->quoted = row->len > 0 && row->data[0] == '"';
    for (bool inside = false; i < row->len && (inside || row->data[i] != ','); i++) {
        bool quote = row->data[i] == '"';

        if (quote && inside && i + 1 < row->len && row->data[i + 1] == '"')
            i++;
        else if (quote && cell->quoted) {
            inside = !inside;
            continue;
        }
        base_buf_put_u8(&text, row->data[i]);
    }
    cell->text = base_bytes_dup(arena, base_buf_bytes(&text));
    base_buf_free(&text);
    *row = i < row->len ? base_bytes(row->data + i + 1, row->len - i - 1) : BASE_BYTES_EMPTY;
    return true;
}

/* ---- writing ---- */

static void put_quoted(struct base_buf *out, struct base_bytes text)
{
    base_buf_put_u8(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '"')
            base_buf_put_u8(out, '"');
        base_buf_put_u8(out, text.data[i]);
    }
    base_buf_put_u8(out, '"');
}

static bool has_any(struct base_bytes text, const char *marks)
{
    for (const char *mark = marks; *mark; mark++)
        if (text.len > 0 && memchr(text.data, *mark, text.len))
            return true;
    return false;
}

void cli_csv_put_text(struct base_buf *out, struct base_bytes text)
{
    if (has_any(text, ",\"\r\n"))
        put_quoted(out, text);
    else
        base_buf_put_bytes(out, text);
}

void cli_csv_put(struct base_arena *arena, const cli_value *value, struct base_buf *out)
{
    if (!value)
        return;
    if (value->value_type_case == VALUE(STRING_VALUE)) {
        struct cli_cell_text bare = { ch_bytes_of(value->string_value), false };
        const cli_value *read = cli_csv_value(arena, &bare);

        if (read && read->value_type_case == VALUE(STRING_VALUE))
            cli_csv_put_text(out, bare.text);
        else
            put_quoted(out, bare.text);
    } else if (value->value_type_case == VALUE(GEO_POINT_VALUE)) {
        put_quoted(out, base_bytes_str(base_arena_printf(arena, "[%.17g, %.17g]",
                                                         value->geo_point_value->latitude,
                                                         value->geo_point_value->longitude)));
    } else {
        cli_csv_put_text(out, base_bytes_str(cli_value_show(arena, value, true)));
    }
}
