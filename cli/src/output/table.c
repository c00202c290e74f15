/* table.c: prints rows as a table whose columns are as wide as their widest cell, or as JSON. */
#include <limits.h>
#include <locale.h>
#include <string.h>
#include <wchar.h>

#include "output.h"

struct cli_table cli_table_of(struct base_arena *arena, const struct cli_table_column *columns)
{
    struct cli_table table = { arena, columns };

    while (columns[table.columns].head || columns[table.columns].key)
        table.columns++;
    const char **heads = BASE_NEW_ARRAY(arena, const char *, table.columns);

    for (size_t i = 0; i < table.columns; i++)
        heads[i] = columns[i].head;
    cli_table_row(&table, heads);
    return table;
}

void cli_table_init(struct cli_table *table, struct base_arena *arena, size_t columns,
                    const char *const *heads)
{
    struct cli_table_column *list = BASE_NEW_ARRAY(arena, struct cli_table_column, columns + 1);

    for (size_t i = 0; i <= columns; i++)
        list[i] = (struct cli_table_column){ i < columns ? heads[i] : NULL };
    *table = cli_table_of(arena, list);
}

void cli_table_row(struct cli_table *table, const char *const *cells)
{
    table->text = base_arena_grow(table->arena, table->text, table->rows,
                                  table->columns * sizeof(*table->text));
    for (size_t i = 0; i < table->columns; i++)
        table->text[table->rows * table->columns + i] =
            cells[i] ? base_arena_strdup(table->arena, cells[i]) : NULL;
    table->rows++;
}

/* ---- for people ---- */

/* The columns that a text in UTF-8 takes on a terminal, whatever the user's locale is. A character
 * that is newer than the C library's tables counts as one. */
static size_t width_of(const char *text)
{
    static locale_t unicode;
    mbstate_t state = { 0 };
    size_t width = 0, len;
    wchar_t c;

    unicode = unicode ?: newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    locale_t before = uselocale(unicode);

    for (; *text && (len = mbrtowc(&c, text, MB_LEN_MAX, &state)) <= MB_LEN_MAX; text += len)
        width += wcwidth(c) < 0 ? 1 : (size_t)wcwidth(c);
    uselocale(before);
    return width;
}

void cli_table_print(const struct cli_table *table, FILE *out)
{
    size_t count = table->rows * table->columns, last = 0;
    size_t *widths = BASE_NEW_ARRAY(table->arena, size_t, table->columns);
    const char **shown = BASE_NEW_ARRAY(table->arena, const char *, count);

    for (size_t i = 0; i < count; i++) {
        size_t column = i % table->columns;

        if (!table->column[column].head)
            continue;
        shown[i] = cli_one_line(table->arena, base_bytes_str(table->text[i] ?: "-"));
        if (width_of(shown[i]) > widths[column])
            widths[column] = width_of(shown[i]);
        last = column;
    }
    for (size_t i = 0; i < count; i++) {
        size_t column = i % table->columns;

        if (column == last)
            fprintf(out, "%s\n", shown[i]);
        else if (shown[i])
            fprintf(out, "%s%*s  ", shown[i], (int)(widths[column] - width_of(shown[i])), "");
    }
}

/* ---- for programs ---- */

static json_t *value_of(enum cli_json_as type, const char *cell)
{
    if (!cell || type == CLI_JSON_AS_TEXT)
        return cli_json_text(cell);
    if (type == CLI_JSON_AS_BOOLEAN)
        return json_boolean(strcmp(cell, cli_yes_no(true)) == 0);
    /* The second try is for a number of 2^63 or more. */
    json_t *value = json_loads(cell, JSON_DECODE_ANY, NULL)
                        ?: json_loads(cell, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, NULL);

    BASE_ASSERT(value && (type == CLI_JSON_AS_JSON || json_is_number(value)));
    return value;
}

json_t *cli_table_json(const struct cli_table *table)
{
    json_t *rows = json_array();

    for (size_t i = 1; i < table->rows; i++) {
        const char **cells = table->text + i * table->columns;
        json_t *row = json_object();

        for (size_t k = 0; k < table->columns; k++)
            if (table->column[k].key)
                json_object_set_new(row, table->column[k].key,
                                    value_of(table->column[k].type, cells[k]));
        json_array_append_new(rows, row);
    }
    return rows;
}

void cli_table_show(const struct cli_table *table, bool json, const char *key)
{
    if (json)
        cli_json_show(json_pack("{so}", key, cli_table_json(table)));
    else
        cli_table_print(table, stdout);
}
