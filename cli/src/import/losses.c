/* losses.c: see columns.h. A conversion may lose digits, may make two cells the same, or may make a
 * number of what only looks like one. Such a loss is an error if it is clear, and the command has
 * chosen the type. Otherwise a column gets one note for its numbers and times, about the first such
 * cell, and one for its nulls. */
#include <ctype.h>
#include <float.h>
#include <math.h>

#include "base/codec.h"
#include "base/heap.h"
#include "columns.h"
#include "records.h"

enum {
    SLOTS = 1 << 20, /* half of them are used */
    DIGITS_MAX = 800 /* no double has more */
};

struct cli_spelled {
    uint64_t hash; /* of a column and a number */
    const char *text;
};

static const char *shown(const struct cli_schema *schema, struct base_bytes text)
{
    return cli_cell_shown(schema->arena, text);
}

/* ---- digits ---- */

/* Whether the double has the digits of the numeral. 0.1 counts as exact, because the nearest double
 * is 0.1 again when it is printed with as many digits. */
static bool keeps_digits(struct base_bytes text, char decimal_mark, double real)
{
    char digits[DIGITS_MAX], printed[DIGITS_MAX + sizeof(".e+308")];
    size_t count = 0, needed = 0;
    bool fraction = false;

    for (size_t i = 0; i < text.len && tolower(text.data[i]) != 'e'; i++) {
        fraction |= text.data[i] == (uint8_t)decimal_mark;
        if (!isdigit(text.data[i]) || (count == 0 && text.data[i] == '0'))
            continue;
        if (count == DIGITS_MAX)
            return false;
        digits[count++] = (char)text.data[i];
        needed = fraction && text.data[i] == '0' ? needed : count;
    }
    if (needed == 0 || (needed <= DBL_DIG && isnormal(real)))
        return true;
    snprintf(printed, sizeof(printed), "%#.*e", (int)needed - 1, fabs(real));
    return printed[0] == digits[0] && memcmp(printed + 2, digits + 1, needed - 1) == 0;
}

static const char *rounding(const struct cli_schema *schema, struct base_bytes text,
                            char decimal_mark, double real)
{
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;

    if (keeps_digits(text, decimal_mark, real))
        return NULL;
    value.value_type_case = VALUE(DOUBLE_VALUE);
    value.double_value = real;
    return base_arena_printf(schema->arena, "a double rounds %s to %s", shown(schema, text),
                             cli_value_show(schema->arena, &value, NULL, true));
}

/* `all`: the integers become doubles too. */
static const char *json_rounding(const struct cli_schema *schema, struct base_arena *arena,
                                 struct base_bytes json, bool all)
{
    const char *loss = NULL;

    for (struct base_bytes text; !loss && (text = cli_json_number_take(&json)).len > 0;) {
        const char *number = base_bytes_cstr(arena, text);

        if (all || strpbrk(number, ".eE"))
            loss = rounding(schema, text, '.', strtod(number, NULL));
    }
    return loss;
}

static bool has_nanoseconds(const qry_value *value)
{
    bool found = cli_as_of(value) == CLI_AS_TIMESTAMP && value->timestamp_value->nanos % 1000 != 0;

    if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            found |= has_nanoseconds(value->array_value->values[i]);
    return found;
}

/* ---- cells that may be no numbers ---- */

/* Looks for an earlier cell with the same number and another text. Once the table is full, later
 * cells are compared only with those in it. */
static const char *merging(struct cli_schema *schema, const struct cli_column *column,
                           struct base_bytes text, const qry_value *value)
{
    bool real = cli_as_of(value) == CLI_AS_DOUBLE;

    if (real ? !isfinite(value->double_value) : value->integer_value != 0)
        return NULL; /* other integers have one spelling, but for marks, which have their note */
    uint64_t hash = base_hash(real ? &value->double_value : &(double){ 0 }, sizeof(double),
                              (uintptr_t)column + real);
    size_t at = hash % SLOTS;

    if (!schema->spelled)
        schema->spelled = base_calloc(SLOTS, sizeof(*schema->spelled));
    while (schema->spelled[at].text && schema->spelled[at].hash != hash)
        at = (at + 1) % SLOTS;
    const char *earlier = schema->spelled[at].text;

    if (earlier && !base_bytes_eq_str(text, earlier))
        return base_arena_printf(schema->arena, "%s and %s become the same number",
                                 shown(schema, base_bytes_str(earlier)), shown(schema, text));
    if (!earlier && schema->spelled_count < SLOTS / 2) {
        schema->spelled[at] = (struct cli_spelled){ hash, base_bytes_cstr(schema->arena, text) };
        schema->spelled_count++;
    }
    return NULL;
}

static bool is_named_for_versions(struct base_arena *arena, const struct cli_column *column)
{
    const char *name = base_bytes_cstr(arena, column->name);

    return strcasestr(name, "release") ||
           (strcasestr(name, "version") && !strcasestr(name, "conversion"));
}

static const char *zero_loss(const struct cli_schema *schema, const char *padded)
{
    return base_arena_printf(schema->arena, "%s loses its last zero, and may be a version", padded);
}

/* Amounts such as 1.10 and 2.25 all have as many decimals, and programs otherwise write no zero
 * after the last one. That leaves versions and section numbers. */
static const char *versioning(const struct cli_schema *schema, struct base_arena *arena,
                              struct cli_column *column, const char *text)
{
    const char *point = strchr(text, '.');
    size_t decimals = point ? strlen(point + 1) : 0;

    if (decimals == 0 || strpbrk(text, "eE"))
        return NULL;
    if (column->decimals == 0) {
        column->decimals = decimals;
        column->like_versions = is_named_for_versions(arena, column);
    }
    column->like_versions |= decimals != column->decimals;
    if (decimals > 1 && point[decimals] == '0' && !column->padded)
        column->padded = shown(schema, base_bytes_str(text));
    return column->like_versions && column->padded ? zero_loss(schema, column->padded) : NULL;
}

static const char *resemblance(const struct cli_schema *schema, struct base_arena *arena,
                               struct cli_column *column, struct base_bytes cell)
{
    const char *text = base_bytes_cstr(arena, cell), *what = NULL;
    const char *rest = text + strspn(text, "-0123456789");
    bool comma = column->spelling.decimal_comma && column->type != CLI_AS_NONE;
    struct cli_numeral numeral;

    if (!*rest)
        return NULL;
    /* Programs write an exponent with its sign, or after a fraction. */
    if (tolower((uint8_t)*rest) == 'e' && isdigit((uint8_t)rest[1]) && !schema->is_export)
        what = "is read with an exponent, and may be an identifier";
    else if (schema->flags->decimal)
        what = NULL;
    else if (comma && schema->separator == ',' && *rest == ',')
        what = "is read with a decimal comma, and may be a list";
    else if (*rest != '.' || comma)
        what = cli_numeral_read(cell, comma, &numeral) && numeral.mark && !numeral.is_double
                   ? "is read as groups of thousands, and may be a list or an address"
                   : NULL;
    if (what)
        return base_arena_printf(schema->arena, "%s %s", shown(schema, cell), what);
    return comma ? NULL : versioning(schema, arena, column, text);
}

/* ---- the errors ---- */

/* A table does not say that its cells are numbers, as JSON does. */
static bool is_inferred_double(const struct cli_schema *schema, const struct cli_column *column)
{
    return schema->separator && !column->is_inner && !column->declared &&
           column->type == CLI_AS_DOUBLE;
}

struct base_status cli_losses_check(struct cli_schema *schema, struct base_arena *arena,
                                    const struct cli_field *field, const qry_value *value)
{
    const struct cli_column *column = field->column;

    if (!is_inferred_double(schema, column) || cli_as_of(value) != CLI_AS_DOUBLE)
        return BASE_STATUS_OK;
    struct base_bytes text = cli_trimmed(field->cell.text);
    double real = value->double_value;
    const char *loss = rounding(schema, text, column->spelling.decimal_comma ? ',' : '.', real);
    /* Amounts often have both 0 and 0.00, which lose nothing. */
    bool has_fraction = isfinite(real) && real != trunc(real);

    if (!loss && has_fraction)
        loss = merging(schema, column, text, value);
    if (!loss && has_fraction && text.data[text.len - 1] == '0' &&
        !strpbrk(base_bytes_cstr(arena, text), "eE") && is_named_for_versions(arena, column))
        loss = zero_loss(schema, shown(schema, text));
    if (!loss)
        return BASE_STATUS_OK;
    return BAD("in column %s, %s; %s keeps the text, and %s stores numbers",
               shown(schema, column->name), loss, cli_types_flag(schema, column->name, CLI_AS_TEXT),
               cli_types_flag(schema, column->name, CLI_AS_DOUBLE));
}

/* ---- the notes ---- */

static const char *cell_loss(struct cli_schema *schema, struct base_arena *arena,
                             struct cli_column *column, struct base_bytes text,
                             const qry_value *value)
{
    enum cli_as type = cli_as_of(value);
    bool comma = column->spelling.decimal_comma && column->type != CLI_AS_NONE;
    const char *loss = NULL;

    if (type == CLI_AS_POINT)
        return json_rounding(schema, arena, text, false);
    if (type == CLI_AS_DOUBLE && !is_inferred_double(schema, column))
        loss = rounding(schema, text, comma ? ',' : '.', value->double_value);
    if (loss || column->declared || (type != CLI_AS_DOUBLE && type != CLI_AS_INTEGER))
        return loss;
    loss = merging(schema, column, text, value);
    return loss ? loss : resemblance(schema, arena, column, text);
}

void cli_losses_note(struct cli_schema *schema, struct base_arena *arena,
                     const struct cli_field *field, const qry_value *value)
{
    struct cli_column *column = field->column;
    struct base_bytes text = cli_trimmed(field->cell.text);
    enum cli_as type = cli_as_of(value);
    const char *loss;

    if (type == CLI_AS_NONE && !field->value && !column->noted_null &&
        (column->type == CLI_AS_TEXT || base_bytes_eq_str(text, "NA"))) {
        const char *name = shown(schema, column->name);

        column->noted_null = true;
        cli_schema_note(schema, "%s in column %s is stored as null; %s keeps the text",
                        shown(schema, text), name,
                        cli_types_flag(schema, column->name, CLI_AS_TEXT));
    }
    if (column->noted_loss || type == CLI_AS_NONE || type == CLI_AS_TEXT)
        return;
    if (has_nanoseconds(value))
        loss = "a timestamp keeps only six decimals of a second";
    else if (field->value && cli_as_of(field->value) != CLI_AS_TEXT)
        loss = json_rounding(schema, arena, field->json,
                             cli_as_of(field->value) == CLI_AS_DOUBLE ||
                                 (column->declared && column->type == CLI_AS_DOUBLE));
    else
        loss = cell_loss(schema, arena, column, text, value);
    if (!loss)
        return;
    const char *name = shown(schema, column->name);
    /* The elements of a plain file's arrays keep their spelling only in a deep schema. */
    bool shallow = column->is_inner && !schema->deep && !schema->separator && column->root &&
                   base_bytes_eq(column->root->name, column->name);

    column->noted_loss = true;
    if (field->value && cli_as_of(field->value) == CLI_AS_JSON)
        cli_schema_note(schema, "in column %s, %s", name, loss);
    else
        cli_schema_note(schema, "in column %s, %s; %s%s keeps the text", name, loss,
                        shallow ? "--infer nested with " : "",
                        cli_types_flag(schema, column->name, CLI_AS_TEXT));
}
