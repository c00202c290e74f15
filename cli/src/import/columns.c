/* columns.c: see columns.h. */
#include "columns.h"

#include <math.h>

enum { SHOWN_MAX = 60 };

const char *cli_cell_shown(struct base_arena *arena, struct base_bytes text)
{
    return text.len > SHOWN_MAX ? base_bytes_show(arena, text, SHOWN_MAX)
                                : cli_one_line(arena, text);
}

const char *cli_value_shown(struct base_arena *arena, const qry_value *value)
{
    return cli_cell_shown(arena, base_bytes_str(cli_value_show(arena, value, NULL, false)));
}

void cli_schema_note_add(struct cli_schema *schema, const char *note)
{
    BASE_GROW(schema->arena, schema->notes, schema->note_count);
    schema->notes[schema->note_count++] = note;
}

/* ---- the survey ---- */

static bool double_holds(int64_t integer)
{
    return (double)integer < 0x1p63 && (int64_t)(double)integer == integer;
}

static bool is_na(const struct cli_csv_cell *cell)
{
    return !cell->quoted && base_bytes_eq_str(cli_trimmed(cell->text), "NA");
}

static void number_count(struct cli_numbers *numbers, const struct cli_numeral *numeral,
                         uint64_t line)
{
    if (!numeral) {
        numbers->other_line = numbers->other_line ? numbers->other_line : line;
        return;
    }
    numbers->count++;
    numbers->doubles |= numeral->is_double;
    numbers->integers |= !numeral->is_double;
    numbers->inexact |= !numeral->is_double && !double_holds(numeral->integer);
    if (numeral->mark)
        numbers->mark = numeral->mark;
}

/* Counts a cell that would convert if the column were declared a number. */
static void convertible_count(struct cli_column *column, struct cli_numbers *numbers,
                              const struct cli_numeral *numeral)
{
    numbers->as_doubles++;
    numbers->as_integers += numeral->whole;
    column->has_zero |= numeral->real == 0;
}

static bool numeral_fits(struct cli_column *column, struct base_bytes text, bool comma,
                         struct cli_numeral *numeral)
{
    if (!cli_numeral_read(text, comma, numeral))
        return false;
    convertible_count(column, comma ? &column->comma : &column->point, numeral);
    return column->declared ? column->type == CLI_AS_DOUBLE || numeral->whole : !numeral->is_code;
}

/* Returns whether the text is a number. */
static bool number_survey(struct cli_schema *schema, struct cli_column *column,
                          struct base_bytes text, uint64_t line)
{
    struct cli_numeral point, comma;
    bool by_point = numeral_fits(column, text, false, &point),
         by_comma = numeral_fits(column, text, true, &comma);

    number_count(&column->point, by_point ? &point : NULL, line);
    number_count(&column->comma, by_comma ? &comma : NULL, line);
    if (by_point && by_comma && point.real != comma.real && !column->ambiguous)
        column->ambiguous = cli_cell_shown(schema->arena, text);
    column->ids += by_point && !point.is_double && !point.mark && !point.is_code && point.real > 0;
    return by_point || by_comma;
}

static void time_survey(struct cli_column *column, struct base_bytes text)
{
    qry_time time = { 0 };
    bool ambiguous = false;
    unsigned orders = column->times + 1 == column->cells || column->type == CLI_AS_TIMESTAMP
                          ? cli_time_read(text, CLI_ANY_ORDER, &time, &ambiguous)
                          : 0;

    column->times += orders != 0;
    column->ambiguous_date |= ambiguous;
    column->spelling.date_order |= orders == CLI_ANY_ORDER ? 0 : orders;
}

/* A string of JSON stays text, but a note tells of a column that could be converted. */
static void string_survey(struct cli_column *column, struct base_bytes text)
{
    struct cli_numeral numeral;

    column->blanks += text.len == 0;
    if (cli_numeral_read(text, false, &numeral) && !numeral.mark) {
        convertible_count(column, &column->point, &numeral);
        column->quoted_numbers += !numeral.is_code;
    }
    time_survey(column, text);
}

static void value_survey(struct cli_column *column, const qry_value *value, uint64_t line)
{
    enum cli_as type = cli_as_of(value);
    struct cli_numeral numeral = { .is_double = type == CLI_AS_DOUBLE };

    column->jsons += type == CLI_AS_JSON;
    if (type == CLI_AS_NONE || type == CLI_AS_JSON)
        return;
    numeral.integer = type == CLI_AS_INTEGER ? value->integer_value : 0;
    numeral.real = type == CLI_AS_DOUBLE ? value->double_value : (double)numeral.integer;
    /* A larger double is shown with an exponent, which no integer has. */
    numeral.whole = type == CLI_AS_INTEGER ||
                    (fabs(numeral.real) < 1e15 && numeral.real == trunc(numeral.real));
    column->cells++;
    column->booleans += type == CLI_AS_BOOLEAN;
    column->ids += numeral.integer > 0;
    bool is_number = type == CLI_AS_INTEGER || type == CLI_AS_DOUBLE;

    number_count(&column->point, is_number ? &numeral : NULL, line);
    number_count(&column->comma, is_number ? &numeral : NULL, line);
    if (is_number)
        convertible_count(column, &column->point, &numeral);
    if (type == CLI_AS_TEXT)
        string_survey(column, ch_bytes_of(value->string_value));
}

void cli_field_survey(struct cli_schema *schema, struct base_arena *arena,
                      const struct cli_field *field, uint64_t line)
{
    struct cli_column *column = field->column;
    struct base_bytes text = cli_trimmed(field->cell.text);
    qry_value *json;
    double real;

    if (field->value && (!column->declared || cli_as_of(field->value) != CLI_AS_TEXT)) {
        value_survey(column, field->value, line);
        return;
    }
    if (column->is_label && text.len > 0 && !schema->has_labels) {
        schema->has_labels = true;
        /* pandas counts its rows from 0, and may put quotes around all cells. */
        schema->from_r = schema->quoted_header && !base_bytes_eq_str(text, "0");
    }
    schema->from_r |= schema->separator == ' ';
    schema->some_bare |= schema->from_r || (text.len > 0 && !field->cell.quoted);
    column->nas += is_na(&field->cell);
    if (text.len == 0 || cli_is_word(text, "null") || is_na(&field->cell))
        return;
    column->cells++;
    column->has_name |= base_bytes_eq(text, column->name);
    column->bare += !field->cell.quoted;
    column->spaced |= !field->cell.quoted && text.len < field->cell.text.len;
    bool boolean = cli_is_word(text, "true") || cli_is_word(text, "false"),
         nonfinite = cli_nonfinite_read(text, &real),
         number = !nonfinite && number_survey(schema, column, text, line);

    column->booleans += boolean;
    column->nonfinite += nonfinite;
    column->quoted_word |= (boolean || number) && field->cell.quoted &&
                           (schema->from_r || !memchr(text.data, schema->separator, text.len));
    if ((text.data[0] == '[' || text.data[0] == '{') && column->jsons + 1 == column->cells &&
        base_status_drop(cli_value_of_json(arena, text, &json)) == BASE_OK) {
        column->jsons++;
        column->quoted_json |= field->cell.quoted;
    }
    time_survey(column, text);
}

/* ---- the decision ---- */

/* R marks no thousands, so 1,234 in a file of write.csv2 has a decimal comma. */
static bool is_csv2(const struct cli_schema *schema, const struct cli_column *column)
{
    return schema->from_r && column->bare == column->cells && column->point.mark == ',' &&
           column->comma.count == column->point.count;
}

/* With the decimal mark that fits more cells, unless a flag names one. */
static const struct cli_numbers *numbers_of(const struct cli_schema *schema,
                                            const struct cli_column *column)
{
    const char *flag = schema->flags->decimal;
    bool comma = column->comma.count > column->point.count || is_csv2(schema, column);

    return (flag ? strcmp(flag, "comma") == 0 : comma) ? &column->comma : &column->point;
}

static bool is_numeric(const struct cli_column *column, const struct cli_numbers *numbers)
{
    return numbers->count > 0 && numbers->count + column->nonfinite == column->cells;
}

static bool cells_convert(const struct cli_schema *schema, const struct cli_column *column,
                          enum cli_as type)
{
    /* JSON's own numbers have a point, whatever --decimal says. */
    const struct cli_numbers *numbers =
        schema->separator && !column->is_inner ? numbers_of(schema, column) : &column->point;
    uint64_t count = type == CLI_AS_BOOLEAN     ? column->booleans
                     : type == CLI_AS_TIMESTAMP ? column->times
                     : type == CLI_AS_INTEGER   ? numbers->as_integers
                                                : numbers->as_doubles + column->nonfinite;

    return count + column->blanks == column->cells;
}

/* One name declares both a column's own values and the elements of its arrays. */
bool cli_column_converts(const struct cli_schema *schema, const struct cli_column *column,
                         enum cli_as type)
{
    const struct cli_column *root = column->root;
    bool shared = root && !schema->separator && base_bytes_eq(root->name, column->name);

    return column->jsons == 0 && cells_convert(schema, column, type) &&
           (!shared || cells_convert(schema, root, type));
}

static unsigned date_order_of(const struct cli_schema *schema, const struct cli_column *column)
{
    unsigned given = cli_date_order_named(schema->flags->date_order);

    return given ? given : column->spelling.date_order;
}

/* The end of a note: the flags that give the column this type. Empty: they would fail. */
static const char *conversion(const struct cli_schema *schema, const struct cli_column *column,
                              enum cli_as type, bool european)
{
    unsigned order = date_order_of(schema, column);
    const char *more = "";

    if (type == CLI_AS_INTEGER && !cli_column_converts(schema, column, type))
        type = CLI_AS_DOUBLE;
    if (type == CLI_AS_TIMESTAMP && column->ambiguous_date && order == 0)
        more = " with --date-order dmy or mdy";
    else if (column->ambiguous && !schema->flags->decimal &&
             (european || column->point.mark == ','))
        more = " with --decimal point or comma";
    /* Some dates have their day first, and some their month. */
    bool mixed = type == CLI_AS_TIMESTAMP &&
                 (column->spelling.date_order | order) == CLI_ANY_ORDER &&
                 (column->ambiguous_date || order != CLI_ANY_ORDER);

    if (mixed || !cli_column_converts(schema, column, type))
        return "";
    return base_arena_printf(schema->arena, "; %s%s converts it",
                             cli_types_flag(schema, column->name, type), more);
}

/* The type of a column that has no declared one. A note says where another was likely. */
static enum cli_as type_infer(struct cli_schema *schema, const struct cli_column *column,
                              bool european)
{
    const struct cli_numbers *numbers = numbers_of(schema, column);
    const char *name = cli_cell_shown(schema->arena, column->name), *why = NULL;
    bool doubles = numbers->doubles || column->nonfinite > 0;
    enum cli_as type = doubles ? CLI_AS_DOUBLE : CLI_AS_INTEGER;

    if (column->cells == 0)
        return CLI_AS_TEXT;
    if (column->jsons == column->cells && column->quoted_json)
        return CLI_AS_JSON;
    if (column->nonfinite == column->cells && column->bare == column->cells &&
        (schema->has_labels || schema->quoted_header))
        return CLI_AS_DOUBLE; /* a program has written this file, and they are no words */
    if (column->booleans == column->cells) {
        type = CLI_AS_BOOLEAN;
    } else if (column->times == column->cells) {
        type = CLI_AS_TIMESTAMP;
        why = "dates are not converted by default";
    } else if (column->quoted_numbers > 0 && !schema->translated && !schema->has_wrappers &&
               cli_column_converts(schema, column, CLI_AS_DOUBLE)) {
        why = "its values are in quotes";
    } else if (numbers->count == 0 || 2 * numbers->count + column->nonfinite < column->cells) {
        return CLI_AS_TEXT;
    } else if (!is_numeric(column, numbers)) {
        why = base_arena_printf(schema->arena, "its value in %s is not a number",
                                cli_line_shown(schema->parts, schema->arena, numbers->other_line));
    } else if (doubles && numbers->inexact) {
        why = "a double would round one of its integers";
    } else if (!doubles && !schema->flags->decimal &&
               (numbers->mark == ' ' || (numbers->mark == '.' && schema->separator != ';'))) {
        why = "its groups of digits may be phone numbers or addresses";
    }
    /* R has quotes around the numbers of its rows. */
    bool quoted = column->quoted_word && !(column->is_label && column->ids == column->cells);

    if (!why && quoted && schema->some_bare)
        why = "its values are in quotes";
    if (why)
        cli_schema_note(schema, "column %s is text, because %s%s", name, why,
                        conversion(schema, column, type, european));
    else if (quoted)
        cli_schema_note(schema, "column %s is %s, as all cells have quotes; %s keeps it as text",
                        name, cli_as_names[type],
                        cli_types_flag(schema, column->name, CLI_AS_TEXT));
    return why ? CLI_AS_TEXT : type;
}

/* JSON says each value's type. But many programs write the double 2.0 as 2, and a query for doubles
 * would miss such an integer. */
static enum cli_as json_infer(struct cli_schema *schema, const struct cli_column *column)
{
    const struct cli_numbers *numbers = &column->point;
    const char *name = cli_cell_shown(schema->arena, column->name);

    if (numbers->count == 0 && column->booleans == 0)
        return type_infer(schema, column, false);
    if (numbers->count < column->cells && column->booleans < column->cells)
        cli_schema_note(schema, "column %s has values of several types; %s makes them all text",
                        name, cli_types_flag(schema, column->name, CLI_AS_TEXT));
    if (numbers->doubles && numbers->inexact)
        cli_schema_note(schema,
                        "column %s has doubles, but the integers that a double would round stay "
                        "integers%s",
                        name, conversion(schema, column, CLI_AS_DOUBLE, false));
    return numbers->doubles ? CLI_AS_DOUBLE : CLI_AS_NONE;
}

/* 1,250 is always ambiguous. 1.250 is so only in a file that shows signs of a country with decimal
 * commas (`european`), because programs everywhere write decimal points. */
static struct base_status decimal_decide(struct cli_schema *schema, struct cli_column *column,
                                         bool european)
{
    if ((column->type != CLI_AS_INTEGER && column->type != CLI_AS_DOUBLE) ||
        schema->flags->decimal || !column->ambiguous || !is_numeric(column, &column->point) ||
        !is_numeric(column, &column->comma) || (!european && column->point.mark != ','))
        return BASE_STATUS_OK;
    const char *name = cli_cell_shown(schema->arena, column->name);

    if (is_csv2(schema, column)) {
        cli_schema_note(schema,
                        "%s in column %s is read with a decimal comma, as R writes it; --decimal "
                        "point reads it as thousands",
                        column->ambiguous, name);
        return BASE_STATUS_OK;
    }
    const char *why = base_arena_printf(schema->arena,
                                        "%s in column %s may mark thousands or decimals; say "
                                        "which with --decimal point or --decimal comma",
                                        column->ambiguous, name);

    if (column->declared || (column->point.mark != ',' && column->nas == 0))
        return BAD("%s, or keep the text with %s", why,
                   cli_types_flag(schema, column->name, CLI_AS_TEXT));
    column->type = CLI_AS_TEXT; /* as earlier versions stored it, which scripts rely on */
    cli_schema_note(schema, "%s; it is stored as text", why);
    return BASE_STATUS_OK;
}

/* NA is also Namibia. So among texts it is missing only if they have quotes, or are dates. */
static bool na_is_null(const struct cli_schema *schema, const struct cli_column *column)
{
    if (column->type != CLI_AS_TEXT)
        return column->type != CLI_AS_BLOB && column->type != CLI_AS_NONE;
    return !column->declared && ((schema->quoted_header && column->bare == 0) ||
                                 (column->cells > 0 && column->times == column->cells));
}

struct base_status cli_column_decide(struct cli_schema *schema, struct cli_column *column,
                                     bool european)
{
    const struct cli_import_flags *flags = schema->flags;
    const char *name = cli_cell_shown(schema->arena, column->name);

    if (column->is_label && column->cells > 0 && !column->new_name)
        cli_schema_note(schema,
                        "the rows begin with a cell that has no name in the header, as from pandas "
                        "or R; it is stored as %s, unless you give --omit %s%s",
                        name, name,
                        flags->key ? ""
                                   : base_arena_printf(schema->arena,
                                                       "; if its values are unique, --key %s makes "
                                                       "it the key",
                                                       name));
    column->spelling.decimal_comma = numbers_of(schema, column) == &column->comma;
    if (!column->declared && !schema->is_export && !flags->per_cell)
        column->type = schema->separator && !column->is_inner ? type_infer(schema, column, european)
                                                              : json_infer(schema, column);
    column->spelling.date_order = date_order_of(schema, column);
    if (column->type == CLI_AS_TEXT && !column->declared && column->spaced)
        cli_schema_note(schema, "spaces around the values of column %s are dropped; %s keeps them",
                        name, cli_types_flag(schema, column->name, CLI_AS_TEXT));
    BASE_TRY(decimal_decide(schema, column, european));
    column->na_is_null = na_is_null(schema, column);
    return BASE_STATUS_OK;
}

/* Where one column has R's NA, the text NA in another may be a missing value too. */
static void kept_nas_note(struct cli_schema *schema)
{
    bool some_null = false;

    for (size_t i = 0; i < schema->outer.count; i++)
        some_null |= schema->outer.columns[i]->nas > 0 && schema->outer.columns[i]->na_is_null;
    for (size_t i = 0; some_null && i < schema->outer.count; i++) {
        const struct cli_column *column = schema->outer.columns[i];

        if (column->nas > 0 && !column->na_is_null && !column->declared)
            cli_schema_note(schema, "NA in column %s stays text, because its texts have no quotes",
                            cli_cell_shown(schema->arena, column->name));
    }
}

struct base_status cli_schema_decide(struct cli_schema *schema)
{
    bool european = schema->separator == ';';

    for (size_t i = 0; i < schema->outer.count; i++) {
        const struct cli_column *column = schema->outer.columns[i];

        european |= is_numeric(column, &column->comma) && column->comma.doubles &&
                    !is_numeric(column, &column->point) && column->nas == 0;
    }
    for (size_t i = 0; i < schema->outer.count; i++) {
        struct cli_column *column = schema->outer.columns[i];

        if (column->is_key || column->omitted)
            continue;
        column->is_reserved =
            !column->new_name && cli_name_is_reserved(column->name) &&
            !(schema->separator && base_bytes_eq_str(column->name, CLI_TYPES_COLUMN));
        BASE_TRY(cli_column_decide(schema, column, european));
    }
    kept_nas_note(schema);
    return BASE_STATUS_OK;
}

/* ---- converting ---- */

static struct base_status cell_convert(const struct cli_schema *schema, struct base_arena *arena,
                                       const struct cli_column *column,
                                       const struct cli_csv_cell *cell, qry_value **value)
{
    struct base_bytes word = cli_trimmed(cell->text), text = cell->text;
    bool literal = cell->quoted && (schema->some_bare || !schema->separator || column->is_inner),
         null;

    if (column->type != CLI_AS_TEXT) {
        text = word;
        literal = false;
        null = cli_is_word(word, "null");
    } else {
        text = cell->quoted || column->declared ? text : word;
        null = !literal && !column->declared && base_bytes_eq_str(text, "null");
    }
    null |= column->na_is_null && is_na(cell);
    *value = null ? qry_value_new(arena, VALUE(NULL_VALUE)) : NULL;
    if (null || (text.len == 0 && !literal))
        return BASE_STATUS_OK;
    struct base_status status = cli_cell_read(arena, text, column->type, &column->spelling, value);

    return base_failed(status) ? base_status_wrap(status, "\"%s\"", cli_cell_shown(arena, text))
                               : status;
}

static struct base_status value_convert(const struct cli_schema *schema, struct base_arena *arena,
                                        const struct cli_column *column, qry_value **value)
{
    enum cli_as type = cli_as_of(*value);

    if (!column->declared && column->type == CLI_AS_DOUBLE && type == CLI_AS_INTEGER &&
        double_holds((*value)->integer_value)) {
        double real = (double)(*value)->integer_value;

        (*value = qry_value_new(arena, VALUE(DOUBLE_VALUE)))->double_value = real;
    }
    if (!column->declared || type == column->type || type == CLI_AS_NONE)
        return BASE_STATUS_OK;
    if (type == CLI_AS_TEXT)
        return cell_convert(schema, arena, column,
                            &(struct cli_csv_cell){ ch_bytes_of((*value)->string_value), true },
                            value);
    if ((*value)->value_type_case != VALUE(ARRAY_VALUE) || column->type == CLI_AS_POINT)
        return cli_cell_read(arena, base_bytes_str(cli_value_show(arena, *value, NULL, true)),
                             column->type,
                             &(struct cli_spelling){ .name_space = schema->name_space }, value);
    for (size_t i = 0; i < (*value)->array_value->n_values; i++) {
        qry_value **element = &(*value)->array_value->values[i];

        BASE_TRY(value_convert(schema, arena, column, element));
        *element = *element ? *element : qry_value_new(arena, VALUE(NULL_VALUE));
    }
    return BASE_STATUS_OK;
}

struct base_status cli_field_read(const struct cli_schema *schema, struct base_arena *arena,
                                  const struct cli_field *field, const qry_entity *types,
                                  qry_value **value)
{
    const struct cli_column *column = field->column;
    const qry_value *noted = types ? cli_entity_get(types, column->name) : NULL;
    struct base_status status = BASE_STATUS_OK;

    *value = field->value;
    if (field->value && field->json.len > 0 && cli_as_of(field->value) == CLI_AS_DOUBLE &&
        column->type == CLI_AS_TEXT)
        *value = cli_value_of_text(arena, base_bytes_dup(arena, field->json));
    else if (field->value)
        status = value_convert(schema, arena, column, value);
    else if (!column->declared && (noted || column->type == CLI_AS_NONE))
        status = cli_csv_exported(arena, &field->cell, noted, &column->spelling, value);
    else
        status = cell_convert(schema, arena, column, &field->cell, value);
    if (base_failed(status))
        return base_status_wrap(status, "column %s", cli_cell_shown(arena, column->name));
    if (*value && column->unindexed)
        cli_value_unindex(*value);
    return status;
}
