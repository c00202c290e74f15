/* bigquery.c: see dialect.h. BigQuery's JSON does not show its types: an INT64, a TIMESTAMP and
 * BYTES are all strings. So they come from the table's schema. */
#include "data/import/input.h"
#include "dialect.h"

enum { RECORDS_MAX = 15 }; /* BigQuery nests no deeper */

struct cli_bigquery_field {
    const char *name;
    enum cli_as type; /* CLI_AS_JSON: a record. CLI_AS_NONE: the value stays as it is. */
    bool repeated, decimal;
    struct cli_bigquery_fields fields;
};

/* A DATE or a DATETIME has no zone, so it is not yet a timestamp. */
static const struct {
    const char *name;
    enum cli_as type;
    bool decimal;
} types[] = {
    { "STRING", CLI_AS_TEXT },
    { "BYTES", CLI_AS_BLOB },
    { "INTEGER", CLI_AS_INTEGER },
    { "INT64", CLI_AS_INTEGER },
    { "FLOAT", CLI_AS_DOUBLE },
    { "FLOAT64", CLI_AS_DOUBLE },
    { "NUMERIC", CLI_AS_DOUBLE, true },
    { "DECIMAL", CLI_AS_DOUBLE, true },
    { "BIGNUMERIC", CLI_AS_DOUBLE, true },
    { "BIGDECIMAL", CLI_AS_DOUBLE, true },
    { "BOOLEAN", CLI_AS_BOOLEAN },
    { "BOOL", CLI_AS_BOOLEAN },
    { "TIMESTAMP", CLI_AS_TIMESTAMP },
    { "DATE", CLI_AS_TEXT },
    { "DATETIME", CLI_AS_TEXT },
    { "TIME", CLI_AS_TEXT },
    { "INTERVAL", CLI_AS_TEXT },
    { "GEOGRAPHY", CLI_AS_TEXT },
    { "RECORD", CLI_AS_JSON },
    { "STRUCT", CLI_AS_JSON },
    { "JSON", CLI_AS_NONE },
    { "RANGE", CLI_AS_NONE },
};

/* ---- the schema ---- */

static const qry_value *member(const qry_value *object, const char *name)
{
    return object && cli_is_object(object)
               ? cli_entity_get(object->entity_value, base_bytes_str(name))
               : NULL;
}

static struct base_bytes text_of(const qry_value *object, const char *name)
{
    const qry_value *value = member(object, name);

    return value && cli_as_of(value) == CLI_AS_TEXT ? ch_bytes_of(value->string_value)
                                                    : BASE_BYTES_EMPTY;
}

static struct base_status fields_add(struct base_arena *arena, const qry_value *list, int depth,
                                     struct cli_bigquery_fields *fields);

static struct base_status field_add(struct base_arena *arena, const qry_value *object, int depth,
                                    struct cli_bigquery_fields *fields)
{
    struct base_bytes name = text_of(object, "name"), type = text_of(object, "type");
    size_t i = 0, known = sizeof(types) / sizeof(*types);

    if (name.len == 0 || type.len == 0)
        return BAD("a field has no name or no type; give the output of bq show --schema");
    while (i < known && !cli_is_word(type, types[i].name))
        i++;
    if (i == known)
        return BAD("field %s has the unknown type %s", cli_cell_shown(arena, name),
                   cli_cell_shown(arena, type));
    BASE_GROW(arena, fields->items, fields->count);
    struct cli_bigquery_field *field = &fields->items[fields->count++];

    *field = (struct cli_bigquery_field){ base_bytes_cstr(arena, name), types[i].type,
                                          cli_is_word(text_of(object, "mode"), "REPEATED"),
                                          types[i].decimal };
    return field->type == CLI_AS_JSON
               ? fields_add(arena, member(object, "fields"), depth + 1, &field->fields)
               : BASE_STATUS_OK;
}

static struct base_status fields_add(struct base_arena *arena, const qry_value *list, int depth,
                                     struct cli_bigquery_fields *fields)
{
    if (!list || !cli_is_array(list))
        return BAD(
            "a table or record has no array \"fields\"; give the output of bq show --schema");
    if (depth > RECORDS_MAX)
        return BAD("records are nested deeper than %d", RECORDS_MAX);
    for (size_t i = 0; i < list->array_value->n_values; i++)
        BASE_TRY(field_add(arena, list->array_value->values[i], depth, fields));
    return BASE_STATUS_OK;
}

static struct base_status schema_parse(struct cli_reader *reader, struct base_arena *arena,
                                       struct cli_bigquery_fields *fields)
{
    enum cli_json_state state = CLI_JSON_START;

    cli_reader_rewind(reader);
    for (;;) {
        struct base_bytes text;
        qry_value *object;

        BASE_TRY(cli_read_object(reader, &state, &text));
        if (text.len == 0)
            return fields->count > 0 ? BASE_STATUS_OK : BAD("it has no fields");
        BASE_TRY(cli_value_of_json(arena, text, &object));
        const qry_value *schema = member(object, "schema");

        BASE_TRY(state == CLI_JSON_ARRAY
                     ? field_add(arena, object, 0, fields)
                     : fields_add(arena, member(schema ? schema : object, "fields"), 0, fields));
    }
}

struct base_status cli_bigquery_schema_read(const char *path, struct base_arena *arena,
                                            struct cli_bigquery_fields *fields)
{
    struct cli_reader reader = { 0 };
    bool guessed;
    struct base_status status = cli_input_open(path, NULL, false, &reader.file, &guessed);

    if (!base_failed(status))
        status = schema_parse(&reader, arena, fields);
    if (reader.file)
        fclose(reader.file);
    base_buf_free(&reader.text);
    return base_status_wrap(status, "the schema %s", path);
}

/* ---- the rows ---- */

static struct base_status one_translate(struct cli_translation *t,
                                        const struct cli_bigquery_field *field, qry_value **value)
{
    enum cli_as type = cli_as_of(*value);

    t->changes |= field->decimal && type != CLI_AS_NONE ? CLI_DECIMAL : 0;
    if (field->type == CLI_AS_JSON && cli_is_object(*value)) {
        for (size_t i = 0; i < (*value)->entity_value->n_properties; i++) {
            qry_property *inner = (*value)->entity_value->properties[i];
            struct base_bytes name = ch_bytes_of(inner->key);
            struct base_status status =
                cli_bigquery_translate(t, &field->fields, name, &inner->value);

            if (base_failed(status))
                return base_status_wrap(status, "%s", cli_cell_shown(t->arena, name));
        }
        return BASE_STATUS_OK;
    }
    if (field->type == CLI_AS_NONE || type == CLI_AS_NONE ||
        (type == field->type && type != CLI_AS_JSON)) {
        cli_translation_pass(t, *value, true);
        return BASE_STATUS_OK;
    }
    if (type == CLI_AS_INTEGER && field->type == CLI_AS_DOUBLE)
        *value = cli_value_of_text(t->arena, cli_json_number_take(&t->json));
    if (cli_as_of(*value) != CLI_AS_TEXT || field->type == CLI_AS_JSON)
        return BAD("%s does not have the type that the schema gives it",
                   cli_value_shown(t->arena, *value));
    return cli_translation_read(t, *value, field->type, value);
}

struct base_status cli_bigquery_translate(struct cli_translation *t,
                                          const struct cli_bigquery_fields *fields,
                                          struct base_bytes name, qry_value **value)
{
    size_t at = 0;

    while (at < fields->count && !cli_is_word(name, fields->items[at].name))
        at++;
    if (at == fields->count)
        return BAD("the schema has no such field; give --schema that of this table");
    const struct cli_bigquery_field *field = &fields->items[at];

    if (!field->repeated || cli_as_of(*value) == CLI_AS_NONE)
        return one_translate(t, field, value);
    if (!cli_is_array(*value))
        return BAD("the schema says that it is repeated, but it is no array");
    for (size_t i = 0; i < (*value)->array_value->n_values; i++)
        BASE_TRY(one_translate(t, field, &(*value)->array_value->values[i]));
    return BASE_STATUS_OK;
}
