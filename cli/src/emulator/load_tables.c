/* load_tables.c: creates tables, and stores their rows (see load_tables.h).
 *
 * A file of rows begins with a line of families and a line of qualifiers, whose first cells are
 * empty. A family holds for the columns to its right too. Each further line is a row key and its
 * values. An empty cell is no value, and a value in an aggregate family is an integer to add. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "load_tables.h"

#include "base/codec.h"
#include "data/csv.h"
#include "import/input.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"

#define ADMIN(NAME)                                             \
    &google__bigtable__admin__v2__bigtable_table_admin__service \
         .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME]

enum { TIMEOUT_MS = 300000, SHOWN_MAX = 64 };

static const char *address_of(struct cli *cli)
{
    return cli_front_address(cli, &cli->cell.fronts[1]);
}

static ProtobufCBinaryData name_of(struct cli *cli, const cli_table_schema *table)
{
    return ch_data_str(base_arena_printf(&cli->arena, "%s/tables/%s", cli_str(cli, table->parent),
                                         cli_str(cli, table->table_id)));
}

/* ---- tables ---- */

static CH_WAITS struct base_status families_add(struct cli *cli, const ADMIN_PB(Table) * wanted,
                                                const ADMIN_PB(Table) * present)
{
    ADMIN_PB(ModifyColumnFamiliesRequest) *request =
        ADMIN_NEW(&cli->arena, ModifyColumnFamiliesRequest, modify_column_families_request);
    void *reply;

    request->name = present->name;
    for (size_t i = 0; i < wanted->n_column_families; i++) {
        if (tab_family_find(present, ch_bytes_of(wanted->column_families[i]->key)))
            continue;
        ADMIN_PB(ModifyColumnFamiliesRequest__Modification) *change =
            ADMIN_NEW(&cli->arena, ModifyColumnFamiliesRequest__Modification,
                      modify_column_families_request__modification);

        change->id = wanted->column_families[i]->key;
        change->mod_case =
            GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__MOD_CREATE;
        change->create = wanted->column_families[i]->value;
        BASE_GROW(&cli->arena, request->modifications, request->n_modifications);
        request->modifications[request->n_modifications++] = change;
    }
    if (request->n_modifications == 0)
        return BASE_STATUS_OK;
    return cli_call(cli, address_of(cli), ADMIN(MODIFY_COLUMN_FAMILIES), request, TIMEOUT_MS,
                    &reply);
}

struct base_status cli_table_ensure(struct cli *cli, const cli_table_schema *table, bool *created)
{
    ADMIN_PB(GetTableRequest) get = GOOGLE__BIGTABLE__ADMIN__V2__GET_TABLE_REQUEST__INIT;
    ADMIN_PB(Table) * present;
    struct base_status status =
        cli_call(cli, address_of(cli), ADMIN(CREATE_TABLE), table, TIMEOUT_MS, &present);

    *created = !base_failed(status);
    if (status.code != BASE_ALREADY_EXISTS)
        return status;
    base_status_free(&status);
    get.name = name_of(cli, table);
    BASE_TRY(cli_call(cli, address_of(cli), ADMIN(GET_TABLE), &get, TIMEOUT_MS, &present));
    return families_add(cli, table->table, present);
}

/* ---- rows ---- */

struct column {
    struct base_bytes family, qualifier;
    bool aggregate;
};

struct rows {
    struct cli *cli;
    struct tab_writer writer;
    struct cli_reader reader;
    struct column *columns; /* the first is that of the keys */
    size_t column_count;
    int64_t time_us; /* of all cells, so that a write may be repeated */
    uint64_t count;
    struct base_arena line;
};

static struct base_status head_read(struct rows *rows, struct cli_csv_cell **cells, size_t *count)
{
    BASE_TRY(cli_read_row(&rows->reader, &rows->cli->arena, cells, count));
    if (*count > 1 && (*cells)[0].text.len == 0)
        return BASE_STATUS_OK;
    return BAD("rows of a table follow a line of families, such as \",cf,\", and a line of "
               "qualifiers, such as \",name,size\"; both begin with an empty cell");
}

/* All cells have one timestamp, so a second value of a column would replace the first. */
static bool is_repeated(const struct column *columns, size_t at)
{
    for (size_t i = 1; i < at && columns[at].qualifier.len > 0 && !columns[at].aggregate; i++)
        if (base_bytes_eq(columns[i].qualifier, columns[at].qualifier) &&
            base_bytes_eq(columns[i].family, columns[at].family))
            return true;
    return false;
}

static struct base_status head_take(struct rows *rows)
{
    struct base_arena *arena = &rows->cli->arena;
    struct cli_csv_cell *cells;
    size_t count;

    BASE_TRY(head_read(rows, &cells, &count));
    struct column *families = BASE_NEW_ARRAY(arena, struct column, count);

    for (size_t i = 1; i < count; i++) {
        struct base_bytes name = cells[i].text.len ? cells[i].text : families[i - 1].family;
        const ADMIN_PB(ColumnFamily) *family = tab_family_find(rows->writer.schema, name);

        if (!family)
            return BAD("the table has no family \"%s\"", base_bytes_show(arena, name, SHOWN_MAX));
        families[i] = (struct column){ name, .aggregate = family->value_type != NULL };
    }
    BASE_TRY(head_read(rows, &cells, &rows->column_count));
    rows->columns = BASE_NEW_ARRAY(arena, struct column, rows->column_count);
    for (size_t i = 1; i < rows->column_count; i++) {
        rows->columns[i] = families[i < count ? i : count - 1];
        rows->columns[i].qualifier = cells[i].text;
        if (cells[i].text.len > TAB_WRITER_QUALIFIER_MAX)
            return BAD("qualifier %zu is longer than %d bytes", i, TAB_WRITER_QUALIFIER_MAX);
        if (is_repeated(rows->columns, i))
            return BAD("the family %.*s has the qualifier \"%s\" twice",
                       BASE_FMT(rows->columns[i].family),
                       base_bytes_show(arena, cells[i].text, SHOWN_MAX));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status cell_add(struct rows *rows, struct base_bytes key,
                                            const struct column *column, struct base_bytes value)
{
    struct tab_cell cell = { column->family, column->qualifier, value, rows->time_us };
    uint8_t integer[8];

    if (column->aggregate) {
        char *text = base_bytes_cstr(&rows->line, value), *end;

        errno = 0;
        base_put_be64(integer, (uint64_t)strtoll(text, &end, 10));
        if (errno || end != text + value.len)
            return BAD("the family %.*s takes 64-bit integers, not \"%s\"",
                       BASE_FMT(column->family), base_bytes_show(&rows->line, value, SHOWN_MAX));
        cell.value = base_bytes(integer, sizeof(integer));
    }
    return tab_writer_add(&rows->writer, key, &cell);
}

static CH_WAITS struct base_status row_add(struct rows *rows, const struct cli_csv_cell *cells,
                                           size_t count)
{
    bool has_value = false;

    if (cells[0].text.len == 0 || cells[0].text.len > TAB_WRITER_KEY_MAX)
        return BAD("the first cell must be a row key of 1 to %d bytes", TAB_WRITER_KEY_MAX);
    if (count < rows->column_count)
        return BAD("it has only %zu of the %zu cells that the line of qualifiers has", count,
                   rows->column_count);
    for (size_t i = 1; i < count; i++) {
        if (cells[i].text.len == 0)
            continue;
        if (i >= rows->column_count || rows->columns[i].qualifier.len == 0)
            return BAD("cell %zu has a value, but no qualifier", i + 1);
        BASE_TRY(cell_add(rows, cells[0].text, &rows->columns[i], cells[i].text));
        has_value = true;
    }
    rows->count += has_value;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status rows_read(struct rows *rows)
{
    struct cli_csv_cell *cells;
    size_t count;

    BASE_TRY(head_take(rows));
    while (!ch_cancelled()) {
        base_arena_reset(&rows->line);
        BASE_TRY(cli_read_row(&rows->reader, &rows->line, &cells, &count));
        if (count == 0)
            return tab_writer_flush(&rows->writer);
        BASE_TRY(row_add(rows, cells, count));
        ch_yield_if_long(); /* a signal also ends a reading that stores nothing */
    }
    return base_status_make(BASE_CANCELLED, "interrupted");
}

struct base_status cli_rows_load(struct cli *cli, const cli_table_schema *table, const char *path,
                                 bool store, uint64_t *count)
{
    struct rows rows = { cli, { cli->env, NULL, name_of(cli, table), table->table, .adds = true } };
    struct base_status status =
        cli_input_open(&(struct cli_input){ .path = path, .table = true }, &rows.reader.file);

    if (!base_failed(status) && fseek(rows.reader.file, 0, SEEK_SET) != 0)
        status = base_status_errno(errno, "seek");
    if (base_failed(status)) {
        if (rows.reader.file)
            fclose(rows.reader.file);
        return base_status_wrap(status, "%s", path);
    }
    if (store)
        rows.writer.client = tab_client_new(
            cli->env, &(struct tab_client_options){ .target = address_of(cli), .outside = true });
    rows.time_us = ch_wall_us(cli->env) / 1000 * 1000;
    status = rows_read(&rows);
    if (store)
        tab_client_free(rows.writer.client);
    fclose(rows.reader.file);
    base_buf_free(&rows.reader.text);
    base_buf_free(&rows.reader.cells);
    base_arena_free(&rows.line);
    tab_writer_drop(&rows.writer);
    *count = rows.count;
    return base_status_wrap(status, "%s, line %" PRIu64, path, rows.reader.line);
}
