/* source.c: see source.h. */
#include "source.h"

#include "data/transfer.h"
#include "frames.h"

/* ---- keys ---- */

/* A column of this name has the keys, unless a flag renames it. */
static bool has_keys(const struct cli_column *column, const char *name)
{
    return base_bytes_eq_str(column->name, name) && !column->new_name;
}

static const struct cli_field *key_field(const struct cli_source *source, const struct cli_row *row)
{
    for (const struct cli_field *field = row->fields; field < row->fields + row->count; field++)
        if (source->key ? field->column == source->key : has_keys(field->column, CLI_KEY_COLUMN))
            return field;
    return source->gql_keys && row->count > 0 ? row->fields : NULL;
}

static struct base_bytes key_text(const struct cli_source *source, struct base_arena *arena,
                                  const struct cli_field *field)
{
    enum cli_as type = field && field->value ? cli_as_of(field->value) : CLI_AS_TEXT;

    if (!field || type == CLI_AS_NONE)
        return BASE_BYTES_EMPTY;
    if (type == CLI_AS_DOUBLE && source->schema->translated && field->json.len > 0)
        return field->json; /* which may have more digits */
    if (type != CLI_AS_TEXT)
        return base_bytes_str(cli_value_show(arena, field->value, NULL, true));
    return field->cell.quoted ? field->cell.text : cli_trimmed(field->cell.text);
}

static bool is_whole(const struct cli_source *source, struct base_bytes key)
{
    return !source->plain_keys && key.len > 0 && memchr(key.data, '/', key.len) &&
           !(source->schema->flags->kind && key.data[0] == '\'');
}

/* Gives a key's element the id or the name that a column's cell has. */
static struct base_status element_read(struct base_arena *arena, const struct cli_column *column,
                                       struct base_bytes text, qry_path_element *element)
{
    qry_value *id;

    if (column->type != CLI_AS_INTEGER) {
        element->id_type_case = ELEMENT(NAME);
        element->name = ch_data_of(text);
        return BASE_STATUS_OK;
    }
    BASE_TRY(base_status_wrap(cli_cell_read(arena, text, CLI_AS_INTEGER, &column->spelling, &id),
                              "the key"));
    element->id_type_case = ELEMENT(ID);
    element->id = id->integer_value;
    return BASE_STATUS_OK;
}

/* Puts the element of --parent before the path. */
static struct base_status parent_read(const struct cli_source *source, struct base_arena *arena,
                                      const struct cli_field *field, qry_key *key)
{
    const char *flag = source->schema->flags->parent;
    struct base_bytes text = key_text(source, arena, field);
    qry_path_element **path = BASE_NEW_ARRAY(arena, qry_path_element *, key->n_path + 1);

    if (text.len == 0)
        return BAD("the column of --parent has no value");
    path[0] = DS_NEW(arena, Key__PathElement, key__path_element);
    path[0]->kind = ch_data_of(base_bytes(flag, strcspn(flag, ":")));
    for (size_t i = 0; i < key->n_path; i++)
        path[i + 1] = key->path[i];
    key->path = path;
    key->n_path++;
    return element_read(arena, source->parent, text, path[0]);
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
    if (bytes.len == 0)
        last->id_type_case = ELEMENT(_NOT_SET);
    return bytes.len > 0 && literal ? element_read(arena, source->key, bytes, last)
                                    : BASE_STATUS_OK;
}

/* ---- entities ---- */

static struct base_status types_read(const struct cli_source *source, struct base_arena *arena,
                                     const struct cli_row *row, const qry_entity **types)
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

static CH_WAITS struct base_status plain_next(struct cli_source *source, struct base_arena *arena,
                                              qry_entity **entity)
{
    const qry_entity *types = NULL;
    struct cli_row row;

    BASE_TRY(cli_row_read(source, arena, &row));
    if (!row.fields)
        return BASE_STATUS_OK;
    const struct cli_field *key = key_field(source, &row), *parent = NULL;

    BASE_TRY(types_read(source, arena, &row, &types));
    *entity = cli_entity_new(arena, row.count);
    for (const struct cli_field *field = row.fields; field < row.fields + row.count; field++) {
        qry_value *value = NULL;

        if (field->column == source->parent)
            parent = field;
        else if (field != key && field->column != source->types)
            BASE_TRY(
                cli_nested_read(source->schema, arena, field, types, source->notes_losses, &value));
        if (value)
            BASE_TRY(cli_property_add(source->schema, arena, field->column, field->column->name,
                                      value, *entity));
    }
    BASE_TRY(key_read(source, arena, key_text(source, arena, key), &(*entity)->key));
    return source->parent ? parent_read(source, arena, parent, (*entity)->key) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status rest_next(struct cli_source *source, struct base_arena *arena,
                                             qry_entity **entity)
{
    struct base_bytes text;

    for (bool more = true;;) {
        source->record++;
        BASE_TRY(cli_read_object(&source->reader, &source->json, &text));
        if (text.len > 0)
            break;
        BASE_TRY(cli_part_turn(source, &more));
        if (!more)
            return BASE_STATUS_OK;
    }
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

    return field && has_keys(field->column, "key") && is_whole(source, field->cell.text) &&
           base_status_drop(key_read(source, arena, field->cell.text, &key)) == BASE_OK;
}

static CH_WAITS struct base_status survey(struct cli_source *source, struct base_arena *arena)
{
    bool whole = false, gql = false; /* some row has a whole key in that way */
    struct cli_row row;

    BASE_TRY(cli_source_start(source));
    source->gql_keys = source->format == CLI_FORMAT_JSON && !source->schema->flags->key &&
                       !source->schema->translated;
    for (;; base_arena_reset(arena)) {
        BASE_TRY(cli_source_blame(source, cli_row_read(source, arena, &row)));
        if (!row.fields)
            break;
        const struct cli_field *key = key_field(source, &row);

        if (key && (source->key || has_keys(key->column, CLI_KEY_COLUMN)))
            whole |= is_whole(source, key->cell.text);
        else if (source->gql_keys)
            gql = source->gql_keys = has_gql_key(source, arena, key);
        for (size_t i = 0; i < row.count; i++) {
            cli_field_survey(source->schema, arena, &row.fields[i], cli_source_line(source));
            cli_nested_survey(source->schema, arena, &row.fields[i], cli_source_line(source));
        }
        BASE_TRY(cli_import_pause());
    }
    /* Strata writes no semicolons. A spreadsheet has saved such a file, in its own spellings. */
    source->schema->is_export = (whole || gql) && source->schema->separator != ';';
    return BASE_STATUS_OK;
}

static struct base_status key_find(struct cli_source *source, const char *flag, const char *name,
                                   struct cli_column **column)
{
    BASE_TRY(cli_schema_find(source->schema, flag, base_bytes_str(name), column));
    if ((*column)->type > CLI_AS_INTEGER)
        return BAD("--types: the column of %s must be text or integer", flag);
    if ((*column)->omitted || (*column)->new_name)
        return BAD("--omit and --rename cannot name the column of %s, which is no property", flag);
    return BASE_STATUS_OK;
}

static struct base_status flags_apply(struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;

    BASE_TRY(cli_schema_declare(source->schema));
    if (source->types && source->types->new_name)
        source->types = NULL;
    if (flags->parent)
        BASE_TRY(key_find(source, "--parent", strchr(flags->parent, ':') + 1, &source->parent));
    if (!flags->key)
        return BASE_STATUS_OK;
    BASE_TRY(key_find(source, "--key", flags->key, &source->key));
    source->plain_keys = flags->kind && !base_bytes_eq_str(source->key->name, CLI_KEY_COLUMN);
    return source->key == source->parent ? BAD("--key and --parent name the same column")
                                         : BASE_STATUS_OK;
}

/* In a translated file, an object may be a key too. Its name is then its JSON. */
static void key_decide(struct cli_schema *schema, struct cli_column *column, bool plain)
{
    const char *name = cli_one_line(schema->arena, column->name);
    uint64_t objects = schema->translated ? column->jsons : 0;

    column->is_key = true;
    if (column->declared)
        return;
    column->type =
        column->ids == column->cells + column->nas + objects ? CLI_AS_INTEGER : CLI_AS_TEXT;
    bool converts = column->point.as_integers == column->cells && !column->has_zero &&
                    column->nas + column->jsons == 0;
    bool quoted = converts && column->quoted_numbers > 0 && !schema->translated;

    if (!plain || column->type != CLI_AS_TEXT || (column->point.count + objects == 0 && !quoted))
        return;
    cli_schema_note(schema, "the keys are names, because %s values of column %s are %s%s",
                    quoted ? "the" : "not all", name, quoted ? "in quotes" : "plain IDs",
                    converts
                        ? base_arena_printf(schema->arena, "; %s converts them",
                                            cli_types_flag(schema, column->name, CLI_AS_INTEGER))
                        : "");
}

/* The flags name columns, and JSON has no header. So a JSON file is surveyed again for the
 * spellings in the declared columns, and for the inner columns that a flag names. */
static CH_WAITS struct base_status survey_all(struct cli_source *source, struct base_arena *arena)
{
    struct cli_schema *schema = source->schema;
    const struct cli_import_flags *flags = schema->flags;
    bool table = source->format == CLI_FORMAT_TABLE;
    bool again = table || flags->types || flags->omit || flags->rename ||
                 (flags->unindexed && strchr(flags->unindexed, '.'));

    BASE_TRY(table ? cli_source_start(source) : survey(source, arena));
    source->seeks_sign = false;
    if (!table && schema->outer.count == 0)
        return BASE_STATUS_OK;
    if (again)
        schema->inner = (struct cli_column_set){ 0 };
    BASE_TRY(base_status_wrap(flags_apply(source), "%s", source->name));
    return again ? survey(source, arena) : BASE_STATUS_OK;
}

static void dialect_note(const struct cli_source *source)
{
    static const char *const signs[] = {
        [CLI_MONGODB] =
            "MongoDB's Extended JSON, but objects such as {\"$oid\": ...} are stored as "
            "they are; --from mongodb",
        [CLI_DYNAMODB] = "DynamoDB JSON, but objects such as {\"S\": ...} are stored as they are, "
                         "and a scan's page or a batch as one entity; "
                         "--from dynamodb",
        [CLI_BIGQUERY] = "an export of BigQuery, but its integers, times and bytes stay text; "
                         "--schema with the output of bq show --schema",
    };

    if (source->sign != CLI_PLAIN)
        cli_schema_note(source->schema, "the file looks like %s gives the values their types",
                        signs[source->sign]);
    if (source->translator.pages.partial)
        cli_schema_note(source->schema, "the scan ends before the table does, because its last "
                                        "page has a LastEvaluatedKey or a NextToken");
}

static CH_WAITS struct base_status types_decide(struct cli_source *source, struct base_arena *arena)
{
    struct cli_schema *schema = source->schema;

    schema->translated = source->translator.dialect != CLI_PLAIN;
    schema->deep = schema->translated || schema->flags->nested;
    struct base_status status = survey_all(source, arena);

    cli_header_doubt(source);
    BASE_TRY(status);
    dialect_note(source);
    schema->has_wrappers = source->sign == CLI_MONGODB || source->sign == CLI_DYNAMODB;
    for (size_t i = 0; !source->key && i < schema->outer.count; i++)
        if (has_keys(schema->outer.columns[i], CLI_KEY_COLUMN))
            source->key = schema->outer.columns[i];
    if (source->key)
        key_decide(schema, source->key, source->plain_keys);
    if (source->parent)
        key_decide(schema, source->parent, true);
    BASE_TRY(base_status_wrap(cli_schema_decide(schema), "%s", source->name));
    return base_status_wrap(cli_nested_decide(schema), "%s", source->name);
}

/* Finds which kind of JSON the parts have, by the first that is not empty. */
static CH_WAITS struct base_status json_examine(struct cli_source *source, struct base_arena *arena)
{
    const struct cli_import_flags *flags = source->schema->flags;

    if (source->translator.dialect != CLI_PLAIN)
        return BASE_STATUS_OK;
    if (!flags->from && is_rest(source, arena)) {
        source->format = CLI_FORMAT_REST;
        return BASE_STATUS_OK;
    }
    source->seeks_sign = !flags->from;
    if (source->seeks_sign && cli_dynamodb_begins(&source->reader, arena))
        source->sign = CLI_DYNAMODB;
    base_arena_reset(arena);
    BASE_TRY(base_status_wrap(
        cli_frame_transpose(&source->reader, source->schema, arena, &source->transposed), "%s",
        source->name));
    if (source->transposed && source->parts->count > 1)
        return BAD("%s has a member for each column; import such files one by one, or give "
                   "--orient records to store each as one entity",
                   source->part->path);
    return BASE_STATUS_OK;
}

static enum cli_dialect dialect_of(const struct cli_source *source)
{
    const struct cli_import_flags *flags = source->schema->flags;
    const char *from = flags->from                   ? flags->from
                       : source->parts->has_manifest ? "dynamodb"
                                                     : "json";

    return flags->schema                   ? CLI_BIGQUERY
           : strcmp(from, "mongodb") == 0  ? CLI_MONGODB
           : strcmp(from, "dynamodb") == 0 ? CLI_DYNAMODB
                                           : CLI_PLAIN;
}

static CH_WAITS struct base_status first_reading(struct cli_source *source,
                                                 struct base_arena *arena)
{
    const struct cli_import_flags *flags = source->schema->flags;
    struct cli_translator *translator = &source->translator;

    if (source->format == CLI_FORMAT_ANY)
        source->format = !flags->no_header && cli_looks_like_json(&source->reader)
                             ? CLI_FORMAT_JSON
                             : CLI_FORMAT_TABLE;
    if (source->format == CLI_FORMAT_TABLE ? flags->from && !flags->schema
                                           : flags->no_header || flags->columns)
        return BAD("%s: %s", source->name,
                   source->format == CLI_FORMAT_TABLE
                       ? "--from is for JSON, but this file is a table"
                       : "--no-header and --columns are for tables, but this file is JSON");
    translator->dialect = dialect_of(source);
    translator->date_order = cli_date_order_named(flags->date_order);
    if (flags->schema) {
        BASE_TRY(
            cli_bigquery_schema_read(flags->schema, source->schema->arena, &translator->fields));
        source->schema->fields = &translator->fields;
    }
    if (source->format == CLI_FORMAT_TABLE)
        cli_layout_find(source);
    else
        BASE_TRY(json_examine(source, arena));
    base_arena_reset(arena);
    return source->format == CLI_FORMAT_REST ? BASE_STATUS_OK : types_decide(source, arena);
}

struct base_status cli_source_open(struct cli_source *source)
{
    struct cli_parts *parts = source->parts;
    struct base_arena arena = { 0 };

    BASE_ASSERT(parts->count > 0);
    source->format = parts->format;
    /* An empty part says nothing about the format. */
    for (size_t i = 0; i < parts->count && source->size == 0; i++)
        BASE_TRY(cli_source_blame(source, cli_part_open(source, &parts->files[i])));
    struct base_status status = first_reading(source, &arena);

    base_arena_free(&arena);
    return status;
}

struct base_status cli_source_translate(struct cli_source *source)
{
    struct base_arena arena = { 0 };

    *source = (struct cli_source){ .name = source->name,
                                   .parts = source->parts,
                                   .schema = source->schema,
                                   .format = source->format,
                                   .part = source->part,
                                   .is_open = source->is_open,
                                   .reader = source->reader,
                                   .size = source->size,
                                   .translator = { .dialect = source->sign,
                                                   .date_order = source->translator.date_order } };
    cli_schema_note(
        source->schema, "the file is read as %s, because it cannot be imported as plain JSON",
        source->translator.dialect == CLI_MONGODB ? "MongoDB's Extended JSON" : "DynamoDB JSON");
    struct base_status status = types_decide(source, &arena);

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
