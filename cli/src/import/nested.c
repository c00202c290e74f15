/* nested.c: see columns.h. The values inside objects and arrays form inner columns, which are named
 * as in a query: offer.price. Each such value passes as a field of its own through the survey, the
 * conversion and the search for losses.
 *
 * Scripts rely on a plain file's inner values being stored as they are. So an inferred type applies
 * to them only if the schema is `deep`. Otherwise it gives a note. */
#include "columns.h"
#include "records.h"

enum { NOTES_MAX = 40 }; /* an object that serves as a map makes a column of each of its keys */

struct walk {
    struct cli_schema *schema;
    struct base_arena *arena;
    struct cli_column *root;
    struct base_bytes json; /* the text from the next number on */
    uint64_t line;          /* of a survey; 0: the walk converts */
    bool notes;
    struct base_buf name;
    size_t depth;
};

/* Applies the limit to the notes from `before` on. */
static void notes_limit(struct cli_schema *schema, size_t before)
{
    size_t earlier = schema->inner_notes;

    schema->inner_notes += schema->note_count - before;
    if (earlier < NOTES_MAX || schema->note_count == before)
        return;
    schema->note_count = before;
    if (!schema->notes_cut)
        cli_schema_note(schema, "further notes on values inside objects and arrays are left out");
    schema->notes_cut = true;
}

/* ---- the walk ---- */

static struct cli_column *column_here(struct walk *walk)
{
    struct cli_column *column = cli_schema_inner(walk->schema, base_buf_bytes(&walk->name), false);

    if (column && !column->root)
        column->root = walk->root;
    return column;
}

/* The spelling of a number, which is the next one of the text. Other values have none. */
static struct base_bytes spelling_take(struct walk *walk, const qry_value *value)
{
    struct base_bytes from = walk->json, text = BASE_BYTES_EMPTY;

    for (size_t count = cli_numbers_count(value); count > 0; count--)
        text = cli_json_number_take(&walk->json);
    return cli_as_of(value) == CLI_AS_JSON ? base_bytes(from.data, from.len - walk->json.len)
                                           : text;
}

static struct base_status leaf_visit(struct walk *walk, struct cli_column *column,
                                     qry_value **value)
{
    struct cli_field field = { column, .value = *value, .json = spelling_take(walk, *value) };
    size_t notes = walk->schema->note_count;

    if (!column)
        return BASE_STATUS_OK;
    if (cli_as_of(*value) == CLI_AS_TEXT)
        field.cell = (struct cli_csv_cell){ ch_bytes_of((*value)->string_value), true };
    if (walk->line) {
        cli_field_survey(walk->schema, walk->arena, &field, walk->line);
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_field_read(walk->schema, walk->arena, &field, NULL, value));
    if (*value && walk->notes)
        cli_losses_note(walk->schema, walk->arena, &field, *value);
    notes_limit(walk->schema, notes);
    return BASE_STATUS_OK;
}

static bool has_arrays(const qry_value *array)
{
    for (size_t i = 0; i < array->array_value->n_values; i++)
        if (cli_is_array(array->array_value->values[i]))
            return true;
    return false;
}

/* Datastore refuses an array inside an array. */
static void arrays_visit(struct walk *walk, struct cli_column *column, qry_value **value)
{
    struct cli_schema *schema = walk->schema;
    struct cli_column *noted = column ? column : walk->root;
    bool declared = column && column->declared && column->type == CLI_AS_TEXT;
    size_t notes = schema->note_count;

    spelling_take(walk, *value);
    if (walk->line && column)
        column->jsons++;
    if (walk->line)
        return;
    if (declared || schema->translated)
        *value = cli_value_of_text(
            walk->arena, base_bytes_str(cli_value_show(walk->arena, *value, NULL, false)));
    if (declared || !walk->notes || noted->noted_arrays)
        return;
    const char *name = cli_cell_shown(schema->arena, base_buf_bytes(&walk->name));

    noted->noted_arrays = true;
    cli_schema_note(
        schema, "column %s has an array inside an array, which Datastore cannot hold; %s", name,
        schema->translated
            ? "it is stored as a text with its JSON"
            : base_arena_printf(schema->arena, "%s stores its JSON as text",
                                cli_types_flag(schema, base_buf_bytes(&walk->name), CLI_AS_TEXT)));
    notes_limit(schema, notes);
}

static struct base_status visit(struct walk *walk, struct cli_column *column, qry_value **value);

static struct base_status elements_visit(struct walk *walk, struct cli_column *column,
                                         const qry_array *array)
{
    for (size_t i = 0; i < array->n_values; i++) {
        BASE_TRY(visit(walk, column, &array->values[i]));
        if (!array->values[i])
            array->values[i] = qry_value_new(walk->arena, VALUE(NULL_VALUE));
    }
    return BASE_STATUS_OK;
}

static struct base_status members_visit(struct walk *walk, qry_entity *object)
{
    size_t outer = walk->name.len, count = object->n_properties;

    /* A conversion adds the members again, each at its old position or an earlier one. */
    object->n_properties = walk->line ? count : 0;
    for (size_t i = 0; i < count; i++, walk->name.len = outer) {
        qry_property *member = object->properties[i];
        struct base_bytes name = ch_bytes_of(member->key);

        base_buf_put_u8(&walk->name, '.');
        base_buf_put_bytes(&walk->name, name);
        struct cli_column *column = column_here(walk);

        if (column && column->omitted) {
            spelling_take(walk, member->value);
            continue;
        }
        if (column && walk->line)
            column->is_reserved = !column->new_name && cli_name_is_reserved(name);
        BASE_TRY(visit(walk, column, &member->value));
        if (member->value && !walk->line)
            BASE_TRY(
                cli_property_add(walk->schema, walk->arena, column, name, member->value, object));
    }
    return BASE_STATUS_OK;
}

/* `column` is NULL beyond the limits. *value becomes NULL if it is empty as its declared type. */
static struct base_status visit(struct walk *walk, struct cli_column *column, qry_value **value)
{
    enum cli_as declared = column && column->declared ? column->type : CLI_AS_JSON;
    bool array = cli_is_array(*value) && declared != CLI_AS_POINT;

    if (walk->depth == CLI_DEPTH_MAX)
        return leaf_visit(walk, NULL, value);
    walk->depth++;
    if (walk->line && column && cli_is_object(*value))
        column->jsons++;
    if (array && has_arrays(*value))
        arrays_visit(walk, column, value);
    else if (array)
        BASE_TRY(elements_visit(walk, column, (*value)->array_value));
    else if (cli_is_object(*value) && declared == CLI_AS_JSON)
        BASE_TRY(members_visit(walk, (*value)->entity_value));
    else
        BASE_TRY(leaf_visit(walk, column, value));
    walk->depth--;
    if (*value && column && column->unindexed)
        cli_value_unindex(*value);
    return BASE_STATUS_OK;
}

static bool is_converted(const struct cli_column *column)
{
    return column->declared && column->type != CLI_AS_JSON;
}

/* The elements of a column's arrays are an inner column of the same name, unless it has a type. */
static struct base_status field_walk(struct walk walk, const struct cli_field *field,
                                     qry_value **value)
{
    struct cli_column *column = walk.root = field->column;

    walk.json = field->cell.text.len > 0 ? field->cell.text : field->json;
    base_buf_put_bytes(&walk.name, column->name);
    if (!is_converted(column))
        column = cli_is_array(*value) ? column_here(&walk) : NULL;
    struct base_status status = visit(&walk, column, value);

    if (!base_failed(status) && *value && walk.root->unindexed)
        cli_value_unindex(*value);
    base_buf_free(&walk.name);
    return status;
}

/* The array or object of a field. NULL: it has none. */
static qry_value *container_of(struct base_arena *arena, const struct cli_field *field)
{
    struct base_bytes text = cli_trimmed(field->cell.text);
    qry_value *value = field->value;

    if (!value && text.len > 0 && (text.data[0] == '[' || text.data[0] == '{'))
        base_status_drop(cli_value_of_json(arena, text, &value));
    return value && cli_as_of(value) == CLI_AS_JSON ? value : NULL;
}

/* Whether the walk gives the elements of a declared column their type. Otherwise cli_field_read
 * converts the field whole, which keeps no number's spelling. */
static bool converts_elements(const struct cli_schema *schema, const struct cli_field *field,
                              const qry_value *container)
{
    enum cli_as type = field->column->type;

    if (!container || !cli_is_array(container) || type == CLI_AS_POINT)
        return false;
    return field->value ? schema->deep || has_arrays(container)
                        : type != CLI_AS_TEXT && type != CLI_AS_KEY;
}

/* ---- the three steps ---- */

void cli_nested_survey(struct cli_schema *schema, struct base_arena *arena,
                       const struct cli_field *field, uint64_t line)
{
    qry_value *value = is_converted(field->column) ? NULL : container_of(arena, field);

    if (value)
        base_status_drop(field_walk((struct walk){ schema, arena, .line = line }, field, &value));
}

/* A query finds a column's own values together with the elements of its arrays. */
static void doubles_decide(struct cli_schema *schema, struct cli_column *column)
{
    struct cli_column *root = column->root;
    bool shared = base_bytes_eq(root->name, column->name) && !schema->separator;
    bool doubles = column->point.doubles || (shared && root->point.doubles);
    bool integers =
        column->point.integers || (shared && root->point.integers && !root->point.doubles);

    column->type = doubles && schema->deep ? CLI_AS_DOUBLE : CLI_AS_NONE;
    if (doubles && schema->deep && shared && !root->declared)
        root->type = CLI_AS_DOUBLE;
    if (!doubles || !integers || schema->deep)
        return;
    const char *advice = "--infer nested converts them";

    if (cli_column_converts(schema, column, CLI_AS_DOUBLE))
        advice = base_arena_printf(schema->arena,
                                   "%s converts them, and --infer nested does so in all objects",
                                   cli_types_flag(schema, column->name, CLI_AS_DOUBLE));
    cli_schema_note(schema,
                    "column %s has integers among doubles, which a query for doubles misses; %s",
                    cli_cell_shown(schema->arena, column->name), advice);
}

struct base_status cli_nested_decide(struct cli_schema *schema)
{
    for (size_t i = 0; i < schema->inner.count; i++) {
        struct cli_column *column = schema->inner.columns[i];
        const struct cli_column *root = column->root;
        bool stored = root && !root->is_key && !(schema->separator && root->type == CLI_AS_TEXT);
        size_t notes = schema->note_count;
        const char *flag = column->declared    ? "--types"
                           : column->unindexed ? "--unindexed"
                           : column->omitted   ? "--omit"
                           : column->new_name  ? "--rename"
                                               : NULL;

        column->is_reserved &= stored;
        if (!stored && flag)
            return BAD("%s: there is no column \"%s\"", flag,
                       cli_cell_shown(schema->arena, column->name));
        if (!stored)
            continue;
        BASE_TRY(cli_column_decide(schema, column, false));
        if (!column->declared && !schema->is_export && !schema->flags->per_cell)
            doubles_decide(schema, column);
        notes_limit(schema, notes);
    }
    if (schema->inner.count >= CLI_INNER_COLUMNS_MAX)
        cli_schema_note(schema,
                        "the rules and notes for types cover only the first %d names inside "
                        "objects, and those that --types has",
                        CLI_INNER_COLUMNS_MAX);
    return BASE_STATUS_OK;
}

struct base_status cli_nested_read(struct cli_schema *schema, struct base_arena *arena,
                                   const struct cli_field *field, const qry_entity *types,
                                   bool notes, qry_value **value)
{
    struct walk walk = { schema, arena, .notes = notes };
    bool converted = is_converted(field->column);

    *value = converted ? container_of(arena, field) : NULL;
    if (converts_elements(schema, field, *value))
        return field_walk(walk, field, value);
    BASE_TRY(cli_field_read(schema, arena, field, types, value));
    if (*value && !converted && cli_as_of(*value) == CLI_AS_JSON)
        return field_walk(walk, field, value);
    if (!*value || !notes)
        return BASE_STATUS_OK;
    BASE_TRY(cli_losses_check(schema, arena, field, *value));
    cli_losses_note(schema, arena, field, *value);
    return BASE_STATUS_OK;
}
