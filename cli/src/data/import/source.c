/* source.c: see source.h. */
#include "source.h"

#include <inttypes.h>

#include "data/transfer.h"
#include "frames.h"

enum { LABELS_MAX = 8 }; /* levels of a data frame's index */

struct row {
    struct cli_field *fields; /* NULL at the end of the file */
    size_t count;
};

const char *cli_source_name(const struct cli_source *source)
{
    return strcmp(source->path, "-") == 0 ? "standard input" : source->path;
}

struct base_status cli_source_blame(const struct cli_source *source, struct base_status status)
{
    if (source->transposed)
        return base_status_wrap(status, "%s, row %" PRIu64, cli_source_name(source),
                                source->record);
    if (source->json == CLI_JSON_ARRAY) /* which may be one line */
        return base_status_wrap(status, "%s, line %" PRIu64 ", element %" PRIu64,
                                cli_source_name(source), source->reader.line, source->record);
    return base_status_wrap(status, "%s, line %" PRIu64, cli_source_name(source),
                            source->reader.line);
}

/* ---- rows ---- */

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

static struct base_status header_read(struct cli_source *source)
{
    struct cli_schema *schema = source->schema;
    struct cli_csv_cell *cells;
    size_t count;
    bool escaped = false;

    BASE_TRY(cli_read_row(&source->reader, schema->arena, &cells, &count));
    if (source->header)
        return BASE_STATUS_OK;
    if (count == 0)
        return BAD("the file is empty");
    schema->separator = source->reader.separator;
    source->header = BASE_NEW_ARRAY(schema->arena, struct cli_column *, count + 1);
    BASE_TRY(labels_name(source, cells, count));
    for (size_t i = 0; i < count; i++)
        escaped |= base_bytes_eq_str(cells[i].text, CLI_TYPES_COLUMN);
    for (size_t i = 0; i < count; i++) {
        if (escaped)
            cli_csv_unescape(&cells[i]);
        struct base_bytes name = cells[i].quoted ? cells[i].text : cli_trimmed(cells[i].text);
        size_t before = schema->count, at = i + source->short_header;

        if (name.len == 0)
            continue;
        BASE_TRY(cli_schema_column(
            schema, cli_is_word(name, CLI_KEY_COLUMN) ? BASE_BYTES_LIT(CLI_KEY_COLUMN) : name,
            &source->header[at]));
        if (schema->count == before)
            return BAD("two columns are named \"%s\"; the first line must name the properties, "
                       "or --header-line another",
                       cli_one_line(schema->arena, name));
        if (base_bytes_eq_str(name, CLI_TYPES_COLUMN))
            source->types = source->header[at];
        source->width = at + 1;
    }
    return BASE_STATUS_OK;
}

struct base_status cli_source_start(struct cli_source *source)
{
    cli_reader_rewind(&source->reader);
    source->json = CLI_JSON_START;
    source->record = 0;
    return source->format == CLI_FORMAT_TABLE ? cli_source_blame(source, header_read(source))
                                              : BASE_STATUS_OK;
}

static struct base_status table_row(struct cli_source *source, struct base_arena *arena,
                                    struct row *row)
{
    struct cli_csv_cell *cells;
    size_t count;

    BASE_TRY(cli_read_row(&source->reader, arena, &cells, &count));
    if (count == 0)
        return BASE_STATUS_OK;
    if (count < source->width)
        return BAD("it has only %zu of the %zu cells that the header names", count, source->width);
    row->fields = BASE_NEW_ARRAY(arena, struct cli_field, source->width);
    for (size_t i = 0; i < count; i++) {
        if (source->types)
            cli_csv_unescape(&cells[i]);
        if (i < source->width && source->header[i])
            row->fields[row->count++] = (struct cli_field){ source->header[i], cells[i] };
        else if (cli_trimmed(cells[i].text).len > 0)
            return BAD("cell %zu has a value, but the header has no name for it; put quotes around "
                       "a cell with \"%c\", or see --header-line and --separator",
                       i + 1, source->reader.separator);
    }
    return BASE_STATUS_OK;
}

static struct base_status json_row(struct cli_source *source, struct base_arena *arena,
                                   struct row *row)
{
    struct base_bytes text;
    qry_value *object;

    BASE_TRY(cli_read_object(&source->reader, &source->json, &text));
    if (text.len == 0)
        return BASE_STATUS_OK;
    BASE_TRY(cli_value_of_json(arena, text, &object));
    row->count = object->entity_value->n_properties;
    row->fields = BASE_NEW_ARRAY(arena, struct cli_field, row->count);
    for (size_t i = 0; i < row->count; i++) {
        const qry_property *member = object->entity_value->properties[i];
        struct cli_field *field = &row->fields[i];

        field->value = member->value;
        field->json = cli_json_member_take(&text).value;
        if (cli_as_of(member->value) == CLI_AS_TEXT)
            field->cell = (struct cli_csv_cell){ ch_bytes_of(member->value->string_value), true };
        BASE_TRY(cli_schema_column(source->schema, ch_bytes_of(member->key), &field->column));
    }
    return BASE_STATUS_OK;
}

static struct base_status row_read(struct cli_source *source, struct base_arena *arena,
                                   struct row *row)
{
    *row = (struct row){ 0 };
    source->record++;
    return source->format == CLI_FORMAT_TABLE ? table_row(source, arena, row)
                                              : json_row(source, arena, row);
}

/* ---- keys ---- */

static const struct cli_field *key_field(const struct cli_source *source, const struct row *row)
{
    for (const struct cli_field *field = row->fields; field < row->fields + row->count; field++)
        if (source->key ? field->column == source->key
                        : base_bytes_eq_str(field->column->name, CLI_KEY_COLUMN))
            return field;
    return source->gql_keys && row->count > 0 ? row->fields : NULL;
}

static struct base_bytes key_text(struct base_arena *arena, const struct cli_field *field)
{
    enum cli_as type = field && field->value ? cli_as_of(field->value) : CLI_AS_TEXT;

    if (!field || type == CLI_AS_NONE)
        return BASE_BYTES_EMPTY;
    if (type != CLI_AS_TEXT)
        return base_bytes_str(cli_value_show(arena, field->value, NULL, true));
    return field->cell.quoted ? field->cell.text : cli_trimmed(field->cell.text);
}

static bool is_whole(const struct cli_source *source, struct base_bytes key)
{
    return !source->plain_keys && key.len > 0 && memchr(key.data, '/', key.len) &&
           !(source->schema->flags->kind && key.data[0] == '\'');
}

/* A whole key, or an id or name of the kind that was given. Without either, the service gives an
 * id. */
static struct base_status key_read(const struct cli_source *source, struct base_arena *arena,
                                   struct base_bytes bytes, qry_key **key)
{
    const char *kind = source->schema->flags->kind, *space = source->schema->name_space;
    const char *text = base_bytes_cstr(arena, bytes);
    bool whole = is_whole(source, bytes);

    if (!whole && !kind)
        return BAD("the row has no key such as City/5 in a column " CLI_KEY_COLUMN
                   "; name its kind with --kind");
    if (source->plain_keys && bytes.len == 0)
        return BAD("the column of --key has no value");
    if (!source->plain_keys && strlen(text) < bytes.len)
        return BAD("the key has a NUL byte");
    bool literal = source->plain_keys || !*text;

    BASE_TRY(qry_key_from_text(
        arena, whole ? text : base_arena_printf(arena, "%s/%s", kind, literal ? "1" : text), space,
        key));
    qry_path_element *last = (*key)->path[(*key)->n_path - 1];

    if (whole && kind && !base_bytes_eq_str(ch_bytes_of(last->kind), kind)) {
        text = cli_one_line(arena, bytes);
        return BAD("%s is not a key of kind %s; as a name it needs quotes: '%s'", text, kind, text);
    }
    if (bytes.len == 0) {
        last->id_type_case = ELEMENT(_NOT_SET);
    } else if (literal && source->key->type == CLI_AS_INTEGER) {
        qry_value *id;

        BASE_TRY(base_status_wrap(
            cli_cell_read(arena, bytes, CLI_AS_INTEGER, &source->key->spelling, &id), "the key"));
        last->id = id->integer_value;
    } else if (literal) {
        last->id_type_case = ELEMENT(NAME);
        last->name = ch_data_of(bytes);
    }
    return BASE_STATUS_OK;
}

/* ---- entities ---- */

static struct base_status types_read(const struct cli_source *source, struct base_arena *arena,
                                     const struct row *row, const qry_entity **types)
{
    for (const struct cli_field *field = row->fields; field < row->fields + row->count; field++) {
        qry_value *object;

        if (field->column != source->types || field->cell.text.len == 0)
            continue;
        if (base_status_drop(cli_value_of_json(arena, field->cell.text, &object)) != BASE_OK ||
            object->value_type_case != VALUE(ENTITY_VALUE))
            return BAD("the cell of " CLI_TYPES_COLUMN " is not a JSON object");
        *types = object->entity_value;
    }
    return BASE_STATUS_OK;
}

static struct base_status plain_next(struct cli_source *source, struct base_arena *arena,
                                     qry_entity **entity)
{
    const qry_entity *types = NULL;
    struct row row;

    BASE_TRY(row_read(source, arena, &row));
    if (!row.fields)
        return BASE_STATUS_OK;
    const struct cli_field *key = key_field(source, &row);

    BASE_TRY(types_read(source, arena, &row, &types));
    *entity = cli_entity_new(arena, row.count);
    for (const struct cli_field *field = row.fields; field < row.fields + row.count; field++) {
        qry_value *value = NULL;

        if (field != key && field->column != source->types)
            BASE_TRY(cli_field_read(source->schema, arena, field, types, &value));
        if (value && source->notes_losses)
            cli_losses_note(source->schema, arena, field, value);
        if (value)
            cli_entity_add(arena, *entity, field->column->name, value);
    }
    return key_read(source, arena, key_text(arena, key), &(*entity)->key);
}

static struct base_status rest_next(struct cli_source *source, struct base_arena *arena,
                                    qry_entity **entity)
{
    struct base_bytes text;

    source->record++;
    BASE_TRY(cli_read_object(&source->reader, &source->json, &text));
    if (text.len == 0)
        return BASE_STATUS_OK;
    BASE_TRY(cli_json_size_check(text));
    return base_status_wrap(ch_proto_from_json(&google__datastore__v1__entity__descriptor, text,
                                               arena, (ProtobufCMessage **)entity),
                            "it is not one Entity of the REST API, as strata export writes them");
}

struct base_status cli_source_next(struct cli_source *source, struct base_arena *arena,
                                   qry_entity **entity)
{
    *entity = NULL;
    return cli_source_blame(source, source->format == CLI_FORMAT_REST
                                        ? rest_next(source, arena, entity)
                                        : plain_next(source, arena, entity));
}

/* ---- the first reading ---- */

/* Whether the first object has a member "key" with a path. */
static bool is_rest(struct cli_source *source, struct base_arena *arena)
{
    struct base_bytes text;
    qry_entity *entity;
    qry_value *object;

    cli_reader_rewind(&source->reader);
    if (base_status_drop(cli_read_object(&source->reader, &source->json, &text)) != BASE_OK ||
        text.len == 0 || base_status_drop(cli_json_size_check(text)) != BASE_OK)
        return false;
    if (base_status_drop(cli_value_of_json(arena, text, &object)) != BASE_OK)
        return base_status_drop(ch_proto_from_json(&google__datastore__v1__entity__descriptor, text,
                                                   arena, (ProtobufCMessage **)&entity)) == BASE_OK;
    const qry_value *key = cli_entity_get(object->entity_value, BASE_BYTES_LIT("key"));

    return key && key->value_type_case == VALUE(ENTITY_VALUE) &&
           cli_entity_get(key->entity_value, BASE_BYTES_LIT("path"));
}

static bool has_gql_key(const struct cli_source *source, struct base_arena *arena,
                        const struct cli_field *field)
{
    qry_key *key;

    return field && base_bytes_eq_str(field->column->name, "key") &&
           is_whole(source, field->cell.text) &&
           base_status_drop(key_read(source, arena, field->cell.text, &key)) == BASE_OK;
}

static CH_WAITS struct base_status survey(struct cli_source *source, struct base_arena *arena)
{
    bool whole = false, gql = false; /* some row has a whole key in that way */
    struct row row;

    BASE_TRY(cli_source_start(source));
    source->gql_keys = source->format == CLI_FORMAT_JSON && !source->schema->flags->key;
    for (;; base_arena_reset(arena)) {
        BASE_TRY(cli_source_blame(source, row_read(source, arena, &row)));
        if (!row.fields)
            break;
        const struct cli_field *key = key_field(source, &row);

        if (key && (source->key || base_bytes_eq_str(key->column->name, CLI_KEY_COLUMN)))
            whole |= is_whole(source, key->cell.text);
        else if (source->gql_keys)
            gql = source->gql_keys = has_gql_key(source, arena, key);
        for (size_t i = 0; i < row.count; i++)
            cli_field_survey(source->schema, arena, &row.fields[i], source->reader.line);
        BASE_TRY(cli_import_pause());
    }
    /* Strata writes no semicolons. A spreadsheet has saved such a file, in its own spellings. */
    source->schema->is_export = (whole || gql) && source->schema->separator != ';';
    return BASE_STATUS_OK;
}

static struct base_status flags_apply(struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;

    BASE_TRY(cli_schema_declare(source->schema));
    if (!flags->key)
        return BASE_STATUS_OK;
    BASE_TRY(cli_schema_find(source->schema, "--key", base_bytes_str(flags->key), &source->key));
    source->plain_keys = flags->kind && !base_bytes_eq_str(source->key->name, CLI_KEY_COLUMN);
    if (source->key->type > CLI_AS_INTEGER)
        return BAD("--types: the column of --key must be text or integer");
    return BASE_STATUS_OK;
}

/* The flags name columns, and JSON has no header. So with --types a JSON file is surveyed again,
 * for the spellings in the declared columns. */
static CH_WAITS struct base_status types_decide(struct cli_source *source, struct base_arena *arena)
{
    struct cli_schema *schema = source->schema;
    const char *name = cli_source_name(source);
    bool table = source->format == CLI_FORMAT_TABLE;

    BASE_TRY(table ? cli_source_start(source) : survey(source, arena));
    if (!table && schema->count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(base_status_wrap(flags_apply(source), "%s", name));
    if (table || schema->flags->types)
        BASE_TRY(survey(source, arena));
    for (size_t i = 0; !source->key && i < schema->count; i++)
        if (base_bytes_eq_str(schema->columns[i]->name, CLI_KEY_COLUMN))
            source->key = schema->columns[i];
    if (source->key && !source->key->declared)
        source->key->type = source->key->ids == source->key->cells + source->key->nas
                                ? CLI_AS_INTEGER
                                : CLI_AS_TEXT;
    if (source->key && source->plain_keys && source->key->type == CLI_AS_TEXT &&
        !source->key->declared && source->key->point.count > 0) {
        const char *key = cli_one_line(schema->arena, source->key->name);

        cli_schema_note(schema,
                        "the keys are names, because not all values of column %s are plain IDs; "
                        "--types %s:integer converts them",
                        key, key);
    }
    return base_status_wrap(cli_schema_decide(schema, source->key), "%s", name);
}

/* Finds the header, and what separates the cells. */
static void layout_find(struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;
    struct cli_reader *reader = &source->reader;

    if (flags->separator)
        reader->named_separator = (char)(flags->separator[1] ? '\t' : *flags->separator);
    reader->skip = flags->header_line ? flags->header_line - 1 : 0;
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

static CH_WAITS struct base_status first_reading(struct cli_source *source,
                                                 struct base_arena *arena)
{
    struct cli_reader *reader = &source->reader;

    if (source->format == CLI_FORMAT_ANY)
        source->format = cli_looks_like_json(reader) ? CLI_FORMAT_JSON : CLI_FORMAT_TABLE;
    if (source->format == CLI_FORMAT_TABLE)
        layout_find(source);
    else if (is_rest(source, arena))
        source->format = CLI_FORMAT_REST;
    else
        BASE_TRY(base_status_wrap(
            cli_frame_transpose(reader, source->schema, arena, &source->transposed), "%s",
            cli_source_name(source)));
    base_arena_reset(arena);
    source->size = fseeko(reader->file, 0, SEEK_END) == 0 ? (uint64_t)ftello(reader->file) : 0;
    return source->format == CLI_FORMAT_REST ? BASE_STATUS_OK : types_decide(source, arena);
}

struct base_status cli_source_open(struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;
    struct cli_reader *reader = &source->reader;
    struct base_arena arena = { 0 };
    bool guessed;

    BASE_TRY(base_status_wrap(cli_input_open(source->path, flags->encoding,
                                             source->format == CLI_FORMAT_TABLE, &reader->file,
                                             &guessed),
                              "%s", cli_source_name(source)));
    if (guessed)
        cli_schema_note(source->schema, "the file is not in UTF-8, and is read as Windows-1252; "
                                        "--encoding names another encoding");
    struct base_status status = first_reading(source, &arena);

    base_arena_free(&arena);
    return status;
}

void cli_source_close(struct cli_source *source)
{
    if (source->reader.file)
        fclose(source->reader.file);
    base_buf_free(&source->reader.text);
    base_buf_free(&source->reader.cells);
}
