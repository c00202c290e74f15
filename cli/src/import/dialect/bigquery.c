/* bigquery.c: see dialect.h. BigQuery's JSON does not show its types: an INT64, a TIMESTAMP and
 * BYTES are all strings. So they come from the table's schema. The spellings are those that Google
 * documents for `bq load`, which include those of BigQuery's exports. */
#include <math.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/search.h"
#include "dialect.h"

enum { RECORDS_MAX = 15 }; /* BigQuery nests no deeper */

struct cli_bigquery_field {
    const char *name;
    enum cli_as type; /* CLI_AS_JSON: a record. CLI_AS_NONE: the value stays as it is. */
    bool repeated, decimal, is_json, is_date;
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
    { "INT", CLI_AS_INTEGER },
    { "BIGINT", CLI_AS_INTEGER },
    { "SMALLINT", CLI_AS_INTEGER },
    { "TINYINT", CLI_AS_INTEGER },
    { "BYTEINT", CLI_AS_INTEGER },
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

static struct base_status fields_add(struct base_arena *arena, const qry_value *list, int depth,
                                     struct cli_bigquery_fields *fields);

/* `object` has the rest of the field's description, or is NULL. */
static struct base_status typed_add(struct base_arena *arena, struct base_bytes name,
                                    struct base_bytes type, const qry_value *object, int depth,
                                    struct cli_bigquery_fields *fields)
{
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

    *field = (struct cli_bigquery_field){
        .name = base_bytes_cstr(arena, name),
        .type = types[i].type,
        .repeated = cli_is_word(cli_member_text(object, "mode"), "REPEATED"),
        .decimal = types[i].decimal,
        .is_json = cli_is_word(type, "JSON"),
        .is_date = cli_is_word(type, "DATE") || cli_is_word(type, "DATETIME"),
    };
    return field->type == CLI_AS_JSON
               ? fields_add(arena, cli_member(object, "fields"), depth + 1, &field->fields)
               : BASE_STATUS_OK;
}

static struct base_status field_add(struct base_arena *arena, const qry_value *object, int depth,
                                    struct cli_bigquery_fields *fields)
{
    return typed_add(arena, cli_member_text(object, "name"), cli_member_text(object, "type"),
                     object, depth, fields);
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

static CH_WAITS struct base_status file_parse(const char *path, struct base_arena *arena,
                                              struct cli_bigquery_fields *fields)
{
    qry_array objects;
    bool is_array;

    BASE_TRY(cli_json_file_read(path, arena, &objects, &is_array));
    for (size_t i = 0; i < objects.n_values; i++) {
        const qry_value *object = objects.values[i], *schema = cli_member(object, "schema");

        BASE_TRY(is_array ? field_add(arena, object, 0, fields)
                          : fields_add(arena, cli_member(schema ? schema : object, "fields"), 0,
                                       fields));
    }
    return fields->count > 0 ? BASE_STATUS_OK : BAD("it has no fields");
}

/* A field without a type is a STRING. */
static struct base_status inline_parse(const char *text, struct base_arena *arena,
                                       struct cli_bigquery_fields *fields)
{
    for (char *rest = base_arena_strdup(arena, text); rest;) {
        char *type = strsep(&rest, ","), *name = strsep(&type, ":");

        BASE_TRY(typed_add(arena, cli_trimmed(base_bytes_str(name)),
                           cli_trimmed(base_bytes_str(type && *type ? type : "STRING")), NULL, 0,
                           fields));
    }
    return BASE_STATUS_OK;
}

static int by_name(const void *a, const void *b)
{
    const struct cli_bigquery_field *x = *(const struct cli_bigquery_field *const *)a,
                                    *y = *(const struct cli_bigquery_field *const *)b;

    return strcasecmp(x->name, y->name);
}

static struct base_status fields_sort(struct base_arena *arena, struct cli_bigquery_fields *fields)
{
    if (fields->count == 0)
        return BASE_STATUS_OK;
    fields->by_name = BASE_NEW_ARRAY(arena, const struct cli_bigquery_field *, fields->count);
    for (size_t i = 0; i < fields->count; i++) {
        fields->by_name[i] = &fields->items[i];
        BASE_TRY(fields_sort(arena, &fields->items[i].fields));
    }
    qsort((void *)fields->by_name, fields->count, sizeof(*fields->by_name), by_name);
    for (size_t i = 1; i < fields->count; i++)
        if (strcasecmp(fields->by_name[i - 1]->name, fields->by_name[i]->name) == 0)
            return BAD("it has the field %s twice, because names ignore letter case; rename one",
                       cli_cell_shown(arena, base_bytes_str(fields->by_name[i]->name)));
    return BASE_STATUS_OK;
}

struct base_status cli_bigquery_schema_read(const char *path, struct base_arena *arena,
                                            struct cli_bigquery_fields *fields)
{
    bool is_inline = strpbrk(path, ":,") && !strchr(path, '/') && access(path, F_OK) != 0;

    BASE_TRY(base_status_wrap(is_inline ? inline_parse(path, arena, fields)
                                        : file_parse(path, arena, fields),
                              "the schema %s", path));
    return base_status_wrap(fields_sort(arena, fields), "the schema %s", path);
}

/* The search ends at the first field that begins with the name, which is the shortest of those. */
size_t cli_bigquery_field_find(const struct cli_bigquery_fields *fields, struct base_bytes name)
{
    if (name.len == 0)
        return fields->count;
    size_t at =
        BASE_SEARCH(i, fields->count,
                    strncasecmp(fields->by_name[i]->name, (const char *)name.data, name.len) < 0);

    return at < fields->count && cli_is_word(name, fields->by_name[at]->name)
               ? (size_t)(fields->by_name[at] - fields->items)
               : fields->count;
}

const char *cli_bigquery_field_name(const struct cli_bigquery_fields *fields, size_t at)
{
    BASE_ASSERT(at < fields->count);
    return fields->items[at].name;
}

struct base_bytes cli_bigquery_name_spell(const struct cli_bigquery_fields *fields,
                                          struct base_arena *arena, struct base_bytes name)
{
    size_t at = cli_bigquery_field_find(fields, name);

    if (at < fields->count)
        return base_bytes_str(fields->items[at].name);
    const uint8_t *point = name.len > 0 ? memchr(name.data, '.', name.len) : NULL;

    if (!point)
        return name;
    size_t outer_len = (size_t)(point - name.data);

    at = cli_bigquery_field_find(fields, base_bytes(name.data, outer_len));
    if (at == fields->count)
        return name;
    struct base_bytes inner = cli_bigquery_name_spell(
        &fields->items[at].fields, arena, base_bytes(point + 1, name.len - outer_len - 1));

    return base_bytes_str(
        base_arena_printf(arena, "%s.%.*s", fields->items[at].name, BASE_FMT(inner)));
}

/* ---- the rows ---- */

struct base_status cli_bigquery_members_spell(const struct cli_bigquery_fields *fields,
                                              struct base_arena *arena, qry_entity *object)
{
    bool *seen = BASE_NEW_ARRAY(arena, bool, fields->count + 1);

    for (size_t i = 0; i < object->n_properties; i++) {
        size_t at = cli_bigquery_field_find(fields, ch_bytes_of(object->properties[i]->key));

        if (at == fields->count)
            continue; /* it is omitted, or its translation fails */
        if (seen[at])
            return BAD("two members are the field %s, because names ignore letter case; remove one",
                       cli_cell_shown(arena, base_bytes_str(fields->items[at].name)));
        seen[at] = true;
        object->properties[i]->key = ch_data_str(fields->items[at].name);
    }
    return BASE_STATUS_OK;
}

static struct base_status field_get(const struct cli_bigquery_fields *fields,
                                    struct base_bytes name, const struct cli_bigquery_field **field)
{
    size_t at = cli_bigquery_field_find(fields, name);

    *field = fields->items + at;
    return at < fields->count
               ? BASE_STATUS_OK
               : BAD("the schema has no such field; give --schema that of this table");
}

struct base_status cli_bigquery_cell_read(const struct cli_bigquery_fields *fields,
                                          struct base_arena *arena, struct cli_field *field)
{
    const struct cli_bigquery_field *typed;
    struct cli_csv_cell cell = field->cell;

    field->cell = (struct cli_csv_cell){ 0 };
    BASE_TRY(field_get(fields, field->column->name, &typed));
    if (typed->repeated || typed->type == CLI_AS_JSON)
        return BAD("a table cannot hold a record or a repeated field; export the rows as JSON");
    bool is_string = typed->type == CLI_AS_TEXT || typed->type == CLI_AS_BLOB;

    if (is_string ? cell.text.len == 0 && !cell.quoted : cli_trimmed(cell.text).len == 0)
        return BASE_STATUS_OK;
    if (typed->is_json) {
        field->json = cell.text;
        return cli_value_of_json(arena, cell.text, &field->value);
    }
    field->value = cli_value_of_text(arena, cell.text);
    return BASE_STATUS_OK;
}

/* Reads the seconds since 1970. A double would lose their microseconds after the year 2255. */
static struct base_status epoch_read(struct base_arena *arena, struct base_bytes text,
                                     qry_value **value)
{
    static const long double year_1 = -62135596800.0L, year_10000 = 253402300800.0L;
    long double exact = strtold(base_bytes_cstr(arena, text), NULL), seconds = floorl(exact);
    qry_time *time = CH_MESSAGE(arena, qry_time, google__protobuf__timestamp);

    if (exact < year_1 || exact >= year_10000)
        return BAD("%s seconds since 1970 lie outside the years 1 to 9999; if they are "
                   "milliseconds, make the field an INTEGER",
                   cli_cell_shown(arena, text));
    time->seconds = (int64_t)seconds;
    time->nanos = 1000 * (int32_t)fminl(roundl((exact - seconds) * 1e6L), 999999);
    (*value = qry_value_new(arena, VALUE(TIMESTAMP_VALUE)))->timestamp_value = time;
    return BASE_STATUS_OK;
}

/* Gives a value that is not yet of its field's type that type. BigQuery reads a number or a boolean
 * as it reads the same characters in quotes. */
static struct base_status scalar_translate(struct cli_translation *t, enum cli_as wanted,
                                           qry_value **value)
{
    enum cli_as type = cli_as_of(*value);
    struct cli_numeral numeral;

    if ((type == CLI_AS_INTEGER || type == CLI_AS_DOUBLE) && wanted != CLI_AS_BLOB &&
        wanted != CLI_AS_JSON)
        *value =
            cli_value_of_text(t->arena, base_bytes_dup(t->arena, cli_json_number_take(&t->json)));
    else if (type == CLI_AS_BOOLEAN && wanted == CLI_AS_TEXT)
        *value =
            cli_value_of_text(t->arena, base_bytes_str((*value)->boolean_value ? "true" : "false"));
    if (cli_as_of(*value) != CLI_AS_TEXT || wanted == CLI_AS_JSON)
        return BAD("%s does not have the type that the schema gives it",
                   cli_value_shown(t->arena, *value));
    struct base_bytes text = cli_trimmed(ch_bytes_of((*value)->string_value));

    /* strtold knows neither marks between thousands nor the typographic minus. */
    if (wanted == CLI_AS_TIMESTAMP && cli_numeral_read(text, false, &numeral) && !numeral.mark &&
        text.data[0] < 0x80)
        return epoch_read(t->arena, text, value);
    if (wanted == CLI_AS_DOUBLE && (cli_is_word(text, "+inf") || cli_is_word(text, "+infinity")))
        *value = cli_value_of_text(t->arena, BASE_BYTES_LIT("inf"));
    return cli_translation_read(t, *value, wanted, value);
}

static struct base_status one_translate(struct cli_translation *t,
                                        const struct cli_bigquery_field *field, qry_value **value)
{
    enum cli_as type = cli_as_of(*value);

    if (field->is_date && type != CLI_AS_NONE &&
        (type != CLI_AS_TEXT || !cli_time_read(cli_trimmed(ch_bytes_of((*value)->string_value)),
                                               CLI_ANY_ORDER, &(qry_time){ 0 }, &(bool){ 0 })))
        t->changes |= CLI_NO_DATE;
    t->changes |= field->decimal && type != CLI_AS_NONE ? CLI_DECIMAL : 0;
    if (field->type == CLI_AS_JSON && cli_is_object(*value)) {
        BASE_TRY(cli_bigquery_members_spell(&field->fields, t->arena, (*value)->entity_value));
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
    return scalar_translate(t, field->type, value);
}

struct base_status cli_bigquery_translate(struct cli_translation *t,
                                          const struct cli_bigquery_fields *fields,
                                          struct base_bytes name, qry_value **value)
{
    const struct cli_bigquery_field *field;

    BASE_TRY(field_get(fields, name, &field));
    if (!field->repeated || cli_as_of(*value) == CLI_AS_NONE)
        return one_translate(t, field, value);
    if (!cli_is_array(*value))
        return BAD("the schema says that it is repeated, but it is no array");
    for (size_t i = 0; i < (*value)->array_value->n_values; i++)
        BASE_TRY(one_translate(t, field, &(*value)->array_value->values[i]));
    return BASE_STATUS_OK;
}
