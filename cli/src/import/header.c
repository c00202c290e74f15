/* header.c: see source.h. It finds a table's header and its separator, and names the columns. */
#include <inttypes.h>

#include "data/transfer.h"
#include "frames.h"
#include "source.h"

enum { LABELS_MAX = 8 }; /* levels of a data frame's index */
enum { PROBED_ROWS = 100 };

/* ---- the layout ---- */

/* The number of cells that the first rows all have with this separator. 0: they differ. */
static size_t width_with(struct cli_reader *reader, char separator)
{
    struct base_arena arena = { 0 };
    size_t width = 0;

    reader->named_separator = separator;
    cli_reader_rewind(reader);
    for (int i = 0; i < PROBED_ROWS; i++, base_arena_reset(&arena)) {
        struct cli_csv_cell *cells;
        size_t count;
        bool read = base_status_drop(cli_read_row(reader, &arena, &cells, &count)) == BASE_OK;

        if (read && count == 0)
            break;
        width = read && (i == 0 || count == width) ? count : 0;
        if (width == 0)
            break;
    }
    base_arena_free(&arena);
    reader->named_separator = 0;
    return width;
}

static size_t names_count(const char *list)
{
    size_t count = 1;

    for (; *list; list++)
        count += *list == ',';
    return count;
}

/* A row of data may have more decimal commas than separators, so its most frequent mark does not
 * tell. The separator is one that gives all rows the same width. A comma is the last choice,
 * because a file with commas rarely has as many of another mark in each row. For BigQuery it is
 * the first choice, as for `bq load`. */
static void separator_probe(struct cli_source *source)
{
    const char *names = source->schema->flags->columns;
    size_t fields = source->translator.fields.count, wanted = names ? names_count(names) : fields;
    char found = 0;

    for (const char *mark = fields ? ",\t;|" : "\t;|,"; *mark; mark++) {
        size_t width = width_with(&source->reader, *mark);

        if (wanted ? width != wanted : width < 2)
            continue;
        if (found && width > 1) {
            cli_schema_note(source->schema,
                            "the cells are taken to be separated by %s, but '%c' fits too; "
                            "--separator names the separator",
                            found == '\t' ? "tabs"
                                          : base_arena_printf(source->schema->arena, "'%c'", found),
                            *mark);
            break;
        }
        if (!found)
            found = *mark;
    }
    source->reader.named_separator = found;
}

static size_t fields_named(const struct cli_source *source, const struct cli_csv_cell *cells,
                           size_t count)
{
    const struct cli_bigquery_fields *fields = &source->translator.fields;
    size_t named = 0;

    for (size_t i = 0; i < count; i++)
        named += cli_bigquery_field_find(fields, cli_trimmed(cells[i].text)) < fields->count;
    return named;
}

/* `bq load` expects no header, but `bq extract` writes one. So with a schema, the first row is the
 * header only if it has nothing but the names of fields. */
static bool has_schema_header(struct cli_source *source)
{
    struct cli_csv_cell *cells = NULL;
    size_t count;

    cli_reader_rewind(&source->reader);
    if (base_status_drop(cli_read_row(&source->reader, source->schema->arena, &cells, &count)) !=
        BASE_OK)
        return false;
    while (count > 0 && cells[count - 1].text.len == 0)
        count--;
    size_t named = fields_named(source, cells, count), spaced = 0;

    for (size_t i = 1; i < count; i++)
        spaced += !cells[i].quoted && base_bytes_starts_with(cells[i].text, BASE_BYTES_LIT(" "));
    if (spaced > 0 && spaced == count - 1)
        cli_schema_note(source->schema, "a space follows each separator of the first row; with a "
                                        "schema, such spaces stay part of a text");
    if (named > 0 && named < count)
        cli_schema_note(source->schema,
                        "the first row is read as data, because not all its cells are names of the "
                        "schema; if it is the header, give --header-line 1");
    return named > 0 && named == count;
}

void cli_layout_find(struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;
    struct cli_reader *reader = &source->reader;

    if (flags->separator)
        reader->named_separator = (char)(flags->separator[1] ? '\t' : *flags->separator);
    reader->verbatim = flags->schema != NULL;
    reader->skip = flags->header_line ? flags->header_line - 1 : 0;
    if ((flags->no_header || flags->schema) && !flags->separator)
        separator_probe(source);
    source->no_header =
        flags->no_header || (flags->schema && !flags->header_line && !has_schema_header(source));
    if (flags->no_header || flags->schema)
        return;
    bool spaces = !flags->separator && cli_frame_has_spaces(reader);

    if (!spaces && !flags->header_line)
        reader->skip = cli_title_lines(reader);
    if (reader->skip && !flags->header_line)
        cli_schema_note(source->schema,
                        "line %" PRIu64 " is taken for the header, and what is above it for a "
                        "title; --header-line names another line",
                        reader->skip + 1);
    source->short_header = cli_frame_has_short_header(reader);
}

/* ---- the names ---- */

/* Makes columns for the cells without a name that the header begins with. */
static struct base_status labels_name(struct cli_source *source, const struct cli_csv_cell *cells,
                                      size_t count)
{
    struct cli_schema *schema = source->schema;
    size_t unnamed = 0;
    unsigned tried = 0;

    while (unnamed < count && cells[unnamed].text.len == 0)
        unnamed++;
    unnamed = source->short_header ? 1 : unnamed <= LABELS_MAX ? unnamed : 0;
    schema->quoted_header = true;
    for (size_t i = 0; i < count; i++)
        schema->quoted_header &= cells[i].quoted;
    for (size_t i = 0; i < unnamed; i++) {
        BASE_TRY(cli_schema_column(
            schema, cli_frame_label_name(schema->arena, cells, count, &tried), &source->header[i]));
        source->header[i]->is_label = true;
    }
    return BASE_STATUS_OK;
}

bool cli_row_fits(const struct cli_csv_cell *cells, size_t count, size_t width)
{
    while (count > width && cli_trimmed(cells[count - 1].text).len == 0)
        count--;
    return count == width;
}

/* Replaces the cells of the first row by the names of --columns, or by column1, column2 and so
 * on. */
static struct base_status names_give(struct cli_schema *schema, struct cli_csv_cell **cells,
                                     size_t *count)
{
    const char *given = schema->flags->columns;
    char *names = given ? base_arena_strdup(schema->arena, given) : NULL;
    size_t named = given ? names_count(given) : *count;

    if (!cli_row_fits(*cells, *count, named))
        return BAD(
            "--columns has %zu names, but the row has %zu cell%s; remove any title above the "
            "rows, or see --separator",
            named, *count, *count == 1 ? "" : "s");
    if (schema->flags->no_header && named > 1 && cli_row_fits(*cells, *count, 1))
        cli_schema_note(schema,
                        "the first row has a value only in its first cell, and is stored as "
                        "an entity; remove it if it is a title");
    *count = named;
    *cells = BASE_NEW_ARRAY(schema->arena, struct cli_csv_cell, named);
    for (size_t i = 0; i < named; i++) {
        (*cells)[i].text = base_bytes_str(
            given ? strsep(&names, ",") : base_arena_printf(schema->arena, "column%zu", i + 1));
        if (cli_trimmed((*cells)[i].text).len == 0)
            return BAD("--columns has no name for cell %zu", i + 1);
    }
    return BASE_STATUS_OK;
}

/* Replaces the cells of the first row by the schema's names. They go by position, as for `bq load`,
 * unless a header has them in an order of its own. */
static struct base_status schema_names_give(struct cli_source *source, struct cli_csv_cell *cells,
                                            size_t *count)
{
    const struct cli_bigquery_fields *fields = &source->translator.fields;
    size_t named = source->no_header ? 0 : fields_named(source, cells, *count);
    bool by_name = named > 0 && cli_row_fits(cells, *count, named) &&
                   fields_named(source, cells, named) == named;

    if (!by_name && !cli_row_fits(cells, *count, fields->count))
        return BAD("the schema has %zu fields, but the row has %zu cell%s; see --header-line and "
                   "--separator",
                   fields->count, *count, *count == 1 ? "" : "s");
    *count = by_name ? named : fields->count;
    for (size_t i = 0; i < *count; i++) {
        size_t at = cli_bigquery_field_find(fields, cli_trimmed(cells[i].text));

        if (!by_name && !source->no_header && at != i && at < fields->count)
            return BAD("the header has %s in cell %zu, but the schema in field %zu; give --columns "
                       "the schema's names in the file's order",
                       cli_bigquery_field_name(fields, at), i + 1, at + 1);
        cells[i] = (struct cli_csv_cell){ base_bytes_str(
            cli_bigquery_field_name(fields, by_name ? at : i)) };
    }
    return BASE_STATUS_OK;
}

/* All parts share the columns, so their headers must be the same. */
static struct base_status header_compare(struct cli_source *source,
                                         const struct cli_csv_cell *cells, size_t count)
{
    struct base_buf joined = { 0 };

    for (size_t i = 0; i < count; i++)
        base_buf_printf(&joined, "%zu:%.*s", cells[i].text.len, BASE_FMT(cells[i].text));
    const char *header = base_buf_keep_str(source->schema->arena, &joined);

    source->first_header = source->first_header ? source->first_header : header;
    return source->no_header || strcmp(header, source->first_header) == 0
               ? BASE_STATUS_OK
               : BAD("its header differs from that of %s; import it by itself",
                     source->parts->files->path);
}

static struct base_status names_read(struct cli_source *source)
{
    struct cli_schema *schema = source->schema;
    struct cli_csv_cell *cells;
    size_t count;
    bool escaped = false;

    BASE_TRY(cli_read_row(&source->reader, schema->arena, &cells, &count));
    if (count == 0 && !(source->header && source->no_header))
        return BAD("the file is empty");
    BASE_TRY(header_compare(source, cells, count));
    if (source->header)
        return BASE_STATUS_OK;
    if (schema->flags->schema && !schema->flags->columns)
        BASE_TRY(schema_names_give(source, cells, &count));
    else if (source->no_header || schema->flags->columns)
        BASE_TRY(names_give(schema, &cells, &count));
    schema->separator = schema->flags->schema ? 0 : source->reader.separator;
    source->header = BASE_NEW_ARRAY(schema->arena, struct cli_column *, count + 1);
    BASE_TRY(labels_name(source, cells, count));
    for (size_t i = 0; i < count; i++)
        escaped |= base_bytes_eq_str(cells[i].text, CLI_TYPES_COLUMN);
    for (size_t i = 0; i < count; i++) {
        if (escaped)
            cli_csv_unescape(&cells[i]);
        struct base_bytes name = cells[i].quoted ? cells[i].text : cli_trimmed(cells[i].text);
        size_t before = schema->outer.count, at = i + source->short_header;

        if (name.len == 0)
            continue;
        name = cli_name_spelled(schema, name);
        BASE_TRY(cli_schema_column(
            schema, cli_is_word(name, CLI_KEY_COLUMN) ? BASE_BYTES_LIT(CLI_KEY_COLUMN) : name,
            &source->header[at]));
        if (schema->outer.count == before)
            return BAD("two columns are named \"%s\"; the first line must name the properties, "
                       "or --header-line another; --no-header reads a file without a header",
                       cli_one_line(schema->arena, name));
        if (base_bytes_eq_str(name, CLI_TYPES_COLUMN))
            source->types = source->header[at];
        source->width = at + 1;
    }
    return BASE_STATUS_OK;
}

struct base_status cli_header_read(struct cli_source *source)
{
    BASE_TRY(names_read(source));
    if (source->no_header)
        cli_reader_rewind(&source->reader);
    return BASE_STATUS_OK;
}

/* ---- a header that may be a row ---- */

/* Programs and people rarely name a column like this. */
static bool is_value(struct base_bytes text)
{
    struct cli_numeral numeral;
    qry_time time = { 0 };
    bool ambiguous;
    size_t digits = 0;

    for (size_t i = 0; i < text.len; i++)
        digits += text.data[i] >= '0' && text.data[i] <= '9';
    const uint8_t *at = text.len > 1 ? memchr(text.data + 1, '@', text.len - 1) : NULL;

    return cli_numeral_read(text, false, &numeral) || cli_numeral_read(text, true, &numeral) ||
           cli_time_read(text, CLI_ANY_ORDER, &time, &ambiguous) || cli_is_word(text, "true") ||
           cli_is_word(text, "false") ||
           (digits > 2 && 3 * digits > text.len && !memchr(text.data, ' ', text.len)) ||
           (at && memchr(at, '.', text.len - (size_t)(at - text.data))) ||
           memmem(text.data, text.len, "://", 3);
}

void cli_header_doubt(struct cli_source *source)
{
    struct cli_schema *schema = source->schema;
    const struct cli_import_flags *flags = schema->flags;
    bool all_named = source->width > 0;

    if (flags->header_line || flags->schema || source->types || schema->is_export)
        return;
    for (size_t i = 0; i < source->width; i++) {
        const struct cli_column *column = source->header[i];

        all_named &= !column || column->has_name;
        if (!column || flags->no_header || !(column->has_name || is_value(column->name)))
            continue;
        cli_schema_note(schema,
                        "the first row is taken for the header, but its cell \"%s\" looks like "
                        "data; if the file has no header, give --no-header or --columns NAME,...",
                        cli_cell_shown(schema->arena, column->name));
        return;
    }
    if (flags->no_header && all_named)
        cli_schema_note(schema, "a row has the names of the columns, and is stored as an entity; "
                                "if it is the header, name its line with --header-line");
}
