/* dialect.c: see dialect.h. */
#include "dialect.h"

#include <ctype.h>
#include <math.h>

/* In the order of enum cli_change. */
static const char *const changes[] = {
    "a number that is too large for a double is stored as text",
    "a date outside the years 1 to 9999 is stored as an integer of milliseconds",
    "binary data is stored as a blob, without its subtype",
    "undefined is stored as null",
    "a regular expression is stored as an object with its pattern and options",
    "an internal $timestamp is stored as an object with its seconds t and its counter i",
    "code or a symbol is stored as text",
    "$minKey, $maxKey, $dbPointer or code with a scope is stored as the object that spells it",
    "a decimal is stored as a double, which is binary",
    "a value is no date, though the schema says so; it is stored as the text that it is",
};

enum cli_dialect cli_dialect_sign(struct base_bytes object)
{
    const uint8_t *zone = memmem(object.data, object.len, " UTC\"", strlen(" UTC\""));

    if (cli_mongodb_shows(object))
        return CLI_MONGODB;
    return zone && isdigit(zone[-1]) ? CLI_BIGQUERY : CLI_PLAIN;
}

struct base_status cli_dialect_parse(enum cli_dialect dialect, struct base_arena *arena,
                                     struct base_bytes *text, qry_entity **row)
{
    qry_value *object;
    struct base_status status = cli_value_of_json(arena, *text, &object);

    if (base_failed(status) && dialect == CLI_MONGODB) {
        base_status_free(&status);
        *text = cli_mongodb_nonfinite_wrap(arena, *text);
        status = cli_value_of_json(arena, *text, &object);
    }
    BASE_TRY(status);
    *row = object->entity_value;
    return dialect == CLI_DYNAMODB ? cli_dynamodb_unwrap(row) : BASE_STATUS_OK;
}

/* Whether --types names the column, or a value inside it. */
static bool has_declared(const struct cli_schema *schema, const struct cli_column *column)
{
    for (size_t i = 0; i < schema->inner.count; i++)
        if (schema->inner.columns[i]->root == column && schema->inner.columns[i]->declared)
            return true;
    return column->declared;
}

static bool has_objects(const qry_value *value)
{
    bool found = cli_is_object(value);

    for (size_t i = 0; cli_is_array(value) && i < value->array_value->n_values; i++)
        found |= cli_is_object(value->array_value->values[i]);
    return found;
}

/* The JSON of a whole object would have the rounded double, so the flag must name the member. */
static const char *decimal_advice(struct cli_schema *schema, const struct cli_field *field)
{
    struct base_bytes name = field->column->name;

    if (has_objects(field->value))
        name = base_bytes_str(base_arena_printf(schema->arena, "%.*s.MEMBER", BASE_FMT(name)));
    return base_arena_printf(schema->arena, "; %s keeps it exact",
                             cli_types_flag(schema, name, CLI_AS_TEXT));
}

static void changes_note(struct cli_schema *schema, const struct cli_field *field, unsigned found)
{
    struct cli_column *column = field->column;

    if (found & ~column->noted_changes & CLI_DECIMAL &&
        (column->is_key || has_declared(schema, column)))
        column->noted_changes |= CLI_DECIMAL;
    for (size_t i = 0; i < sizeof(changes) / sizeof(*changes); i++)
        if (found & ~column->noted_changes & 1U << i)
            cli_schema_note(schema, "in column %s, %s%s",
                            cli_cell_shown(schema->arena, column->name), changes[i],
                            1U << i == CLI_DECIMAL ? decimal_advice(schema, field) : "");
    column->noted_changes |= found;
}

struct base_status cli_dialect_translate(struct cli_translator *translator,
                                         struct base_arena *arena, struct cli_field *field,
                                         struct cli_schema *notes)
{
    struct cli_translation t = { arena, field->json, .date_order = translator->date_order };
    struct base_bytes name = field->column->name;
    struct base_status status;

    if (translator->dialect == CLI_PLAIN)
        return BASE_STATUS_OK;
    if (translator->dialect == CLI_MONGODB)
        status = cli_mongodb_translate(&t, &field->value);
    else if (translator->dialect == CLI_DYNAMODB)
        status = cli_dynamodb_translate(&t, &field->value);
    else
        status = cli_bigquery_translate(&t, &translator->fields, name, &field->value);
    field->json = base_buf_keep(arena, &t.numerals);
    if (base_failed(status))
        return base_status_wrap(status, "column %s", cli_cell_shown(arena, name));
    if (notes && t.changes)
        changes_note(notes, field, t.changes);
    return status;
}

/* ---- numbers ---- */

/* cli_json_number_take would miss a point at the start. */
static void numeral_put(struct cli_translation *t, struct base_bytes text)
{
    if (t->numerals.len > 0)
        base_buf_put_u8(&t->numerals, ' ');
    if (base_bytes_starts_with(text, BASE_BYTES_LIT(".")))
        base_buf_put_u8(&t->numerals, '0');
    base_buf_put_bytes(&t->numerals, text);
}

void cli_translation_pass(struct cli_translation *t, const qry_value *value, bool kept)
{
    for (size_t count = cli_numbers_count(value); count > 0; count--) {
        struct base_bytes text = cli_json_number_take(&t->json);

        if (kept)
            numeral_put(t, text);
    }
}

static bool is_beyond_doubles(struct base_arena *arena, struct base_bytes text)
{
    const char *number = base_bytes_cstr(arena, text);
    char *end;

    return isinf(strtod(number, &end)) && !*end && isdigit((uint8_t)end[-1]);
}

struct base_status cli_translation_read(struct cli_translation *t, const qry_value *string,
                                        enum cli_as type, qry_value **value)
{
    struct cli_numeral numeral = { 0 };

    if (cli_as_of(string) != CLI_AS_TEXT)
        return BAD("%s is not a string", cli_value_shown(t->arena, string));
    struct base_bytes text = ch_bytes_of(string->string_value);
    bool finite = type <= CLI_AS_DOUBLE && type != CLI_AS_TEXT &&
                  cli_numeral_read(cli_trimmed(text), false, &numeral);

    if (type == CLI_AS_NONE)
        type = finite && numeral.whole && !numeral.is_double ? CLI_AS_INTEGER : CLI_AS_DOUBLE;
    if (type == CLI_AS_DOUBLE && !finite && is_beyond_doubles(t->arena, text)) {
        t->changes |= CLI_HUGE_NUMBER;
        type = CLI_AS_TEXT;
    }
    if (finite)
        numeral_put(t, cli_trimmed(text));
    struct base_status status =
        finite && numeral.mark
            ? BAD("it is not a plain number")
            : cli_cell_read(t->arena, text, type,
                            &(struct cli_spelling){ .date_order = t->date_order }, value);

    return base_failed(status) ? base_status_wrap(status, "\"%s\"", cli_cell_shown(t->arena, text))
                               : status;
}
