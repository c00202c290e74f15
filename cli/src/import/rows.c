/* rows.c: see source.h. It reads the rows of a table or of plain JSON as fields, from one part
 * after the other. */
#include <inttypes.h>

#include "data/typed_json.h"
#include "source.h"

struct base_status cli_source_blame(const struct cli_source *source, struct base_status status)
{
    const char *name = source->parts->count > 1 ? source->part->path : source->name;

    if (source->transposed)
        return base_status_wrap(status, "%s, row %" PRIu64, name, source->record);
    if (source->reader.line == 0)
        return base_status_wrap(status, "%s", name);
    if (source->json == CLI_JSON_ARRAY ||
        source->json == CLI_JSON_ITEMS) /* which may be one line */
        return base_status_wrap(status, "%s, line %" PRIu64 ", element %" PRIu64, name,
                                source->reader.line, source->record);
    return base_status_wrap(status, "%s, line %" PRIu64, name, source->reader.line);
}

uint64_t cli_source_line(const struct cli_source *source)
{
    return source->part->lines_before + source->reader.line;
}

uint64_t cli_source_position(const struct cli_source *source)
{
    double share = source->size ? (double)ftello(source->reader.file) / (double)source->size : 0;

    return source->part->bytes_before +
           (uint64_t)((double)source->part->bytes * (share < 1 ? share : 1));
}

/* ---- parts ---- */

/* A single part is opened only once, because it may be a pipe. The reader keeps its file until the
 * next is ready, because another fiber may show the progress meanwhile. */
struct base_status cli_part_open(struct cli_source *source, struct cli_part *part)
{
    struct cli_input input = { .path = part->path,
                               .encoding = source->schema->flags->encoding,
                               .has_flag = true,
                               .table = source->format == CLI_FORMAT_TABLE };
    FILE *file;

    if (source->part == part && source->is_open)
        return BASE_STATUS_OK;
    struct base_status status = cli_input_open(&input, &file);

    source->part = part;
    source->reader.line = source->size = 0;
    if (source->reader.file)
        fclose(source->reader.file);
    source->reader.file = file;
    source->is_open = !base_failed(status);
    BASE_TRY(status);
    source->size = fseeko(file, 0, SEEK_END) == 0 ? (uint64_t)ftello(file) : 0;
    if (source->parts->count == 1)
        source->parts->bytes = part->bytes = source->size;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status part_start(struct cli_source *source, struct cli_part *part)
{
    BASE_TRY(cli_part_open(source, part));
    cli_reader_rewind(&source->reader);
    source->json = CLI_JSON_START;
    source->record = 0;
    return source->format == CLI_FORMAT_TABLE ? cli_header_read(source) : BASE_STATUS_OK;
}

struct base_status cli_source_start(struct cli_source *source)
{
    return cli_source_blame(source, part_start(source, source->parts->files));
}

struct base_status cli_part_turn(struct cli_source *source, bool *more)
{
    struct cli_part *part = source->part;
    uint64_t items = source->record - 1; /* the last try has found none */

    BASE_ASSERT(source->record > 0);
    *more = part + 1 < source->parts->files + source->parts->count;
    if (source->parts->has_manifest && items != part->items)
        return BAD("the file ends after %" PRIu64 " of the %" PRIu64
                   " items that the export's manifest lists; download it again",
                   items, part->items);
    if (!*more)
        return BASE_STATUS_OK;
    part[1].lines_before = cli_source_line(source);
    return part_start(source, part + 1);
}

/* ---- rows ---- */

static struct base_status field_translate(struct cli_source *source, struct base_arena *arena,
                                          struct cli_field *field)
{
    BASE_TRY(cli_dialect_translate(&source->translator, arena, field,
                                   source->notes_losses ? source->schema : NULL));
    if (cli_as_of(field->value) == CLI_AS_TEXT)
        field->cell = (struct cli_csv_cell){ ch_bytes_of(field->value->string_value), true };
    return BASE_STATUS_OK;
}

/* Gives the cells the types of BigQuery's schema. After that they pass for members of JSON. */
static struct base_status cells_translate(struct cli_source *source, struct base_arena *arena,
                                          struct cli_row *row)
{
    size_t kept = 0;

    for (struct cli_field *field = row->fields; field < row->fields + row->count; field++) {
        struct base_status status =
            cli_bigquery_cell_read(&source->translator.fields, arena, field);

        if (base_failed(status))
            return base_status_wrap(status, "column %s",
                                    cli_cell_shown(arena, field->column->name));
        if (!field->value)
            continue;
        BASE_TRY(field_translate(source, arena, field));
        row->fields[kept++] = *field;
    }
    row->count = kept;
    return BASE_STATUS_OK;
}

static struct base_status table_row(struct cli_source *source, struct base_arena *arena,
                                    struct cli_row *row)
{
    struct cli_csv_cell *cells;
    size_t count;

    BASE_TRY(cli_read_row(&source->reader, arena, &cells, &count));
    if (count == 0)
        return BASE_STATUS_OK;
    if (source->no_header && !cli_row_fits(cells, count, source->width))
        return BAD("it has %zu cells, but the first row has %zu; remove any title above the rows, "
                   "or see --separator",
                   count, source->width);
    if (count < source->width)
        return BAD("it has only %zu of the %zu cells that the header names", count, source->width);
    row->fields = BASE_NEW_ARRAY(arena, struct cli_field, source->width);
    for (size_t i = 0; i < count; i++) {
        struct cli_column *column = i < source->width ? source->header[i] : NULL;

        if (source->types)
            cli_csv_unescape(&cells[i]);
        if (column && !column->omitted)
            row->fields[row->count++] = (struct cli_field){ column, cells[i] };
        else if (!column && cli_trimmed(cells[i].text).len > 0)
            return BAD("cell %zu has a value, but the header has no name for it; put quotes around "
                       "a cell with \"%c\", or see --header-line, --no-header and --separator",
                       i + 1, source->reader.separator);
    }
    if (source->translator.dialect != CLI_BIGQUERY)
        return BASE_STATUS_OK;
    struct base_status status = cells_translate(source, arena, row);

    if (cli_source_line(source) == 1 && !source->schema->flags->no_header)
        return base_status_wrap(status, "taken for data (if it is a header, give --header-line 1)");
    return status;
}

/* Whether the object has types as `strata gql --json` prints them. If --omit or --rename names
 * their member, it is the file's own. */
static bool has_types(const struct cli_source *source, struct base_bytes text)
{
    static const char member[] = "\"" CLI_TYPES_COLUMN "\"";
    const struct cli_import_flags *flags = source->schema->flags;

    return source->translator.dialect == CLI_PLAIN &&
           memmem(text.data, text.len, member, strlen(member)) &&
           !strstr(flags->omit ?: "", CLI_TYPES_COLUMN) &&
           !strstr(flags->rename ?: "", CLI_TYPES_COLUMN);
}

static struct base_status json_row(struct cli_source *source, struct base_arena *arena,
                                   struct cli_row *row)
{
    struct cli_translator *translator = &source->translator;
    struct base_bytes text;
    qry_entity *object;

    BASE_TRY(translator->dialect == CLI_DYNAMODB
                 ? cli_read_item(&source->reader, &source->json, &translator->pages, &text)
                 : cli_read_object(&source->reader, &source->json, &text));
    if (text.len == 0)
        return BASE_STATUS_OK;
    if (source->seeks_sign && (source->sign == CLI_PLAIN || source->sign == CLI_BIGQUERY)) {
        enum cli_dialect sign = cli_dialect_sign(text);

        source->sign = sign == CLI_PLAIN ? source->sign : sign;
    }
    BASE_TRY(cli_dialect_parse(translator->dialect, arena, &text, &object));
    if (translator->dialect == CLI_BIGQUERY)
        BASE_TRY(cli_bigquery_members_spell(&translator->fields, arena, object));
    bool typed = has_types(source, text);

    if (typed)
        BASE_TRY(
            cli_types_apply(arena, &source->schema->scope, source->schema->name_space, object));
    row->fields = BASE_NEW_ARRAY(arena, struct cli_field, object->n_properties);
    for (size_t i = 0; i < object->n_properties; i++) {
        const qry_property *member = object->properties[i];
        struct cli_field field = { .value = member->value };

        /* The types have changed the members and their numbers, so the text does not match them. */
        if (!typed)
            field.json = cli_json_member_take(&text).value;
        BASE_TRY(cli_schema_column(source->schema, ch_bytes_of(member->key), &field.column));
        if (field.column->omitted)
            continue;
        BASE_TRY(field_translate(source, arena, &field));
        row->fields[row->count++] = field;
    }
    return BASE_STATUS_OK;
}

struct base_status cli_row_read(struct cli_source *source, struct base_arena *arena,
                                struct cli_row *row)
{
    *row = (struct cli_row){ 0 };
    for (bool more = true; more;) {
        source->record++;
        BASE_TRY(source->format == CLI_FORMAT_TABLE ? table_row(source, arena, row)
                                                    : json_row(source, arena, row));
        if (row->fields)
            break;
        BASE_TRY(cli_part_turn(source, &more));
    }
    return BASE_STATUS_OK;
}
