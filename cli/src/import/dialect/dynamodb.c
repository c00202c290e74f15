/* dynamodb.c: see dialect.h. In DynamoDB JSON each value is an object whose only member names its
 * type, such as {"N": "12"}. An export to S3 has a line {"Item": {…}} for each item. A scan has
 * them in an array "Items", and batch-write-item has each in a "PutRequest" (records.h). */
#include "dialect.h"

static const struct {
    const char *name;
    enum cli_as type; /* of the strings; CLI_AS_NONE: a number */
    bool is_set;
} spelled[] = {
    { "S", CLI_AS_TEXT },        { "N", CLI_AS_NONE },        { "B", CLI_AS_BLOB },
    { "SS", CLI_AS_TEXT, true }, { "NS", CLI_AS_NONE, true }, { "BS", CLI_AS_BLOB, true },
};

static struct base_status set_translate(struct cli_translation *t, const qry_value *set,
                                        enum cli_as type)
{
    if (!cli_is_array(set))
        return BAD("a set must be an array");
    for (size_t i = 0; i < set->array_value->n_values; i++) {
        qry_value **element = &set->array_value->values[i];

        BASE_TRY(cli_translation_read(t, *element, type, element));
    }
    return BASE_STATUS_OK;
}

static struct base_status typed_translate(struct cli_translation *t, struct base_bytes type,
                                          qry_value **value)
{
    const qry_value *inner = *value;

    for (size_t i = 0; i < sizeof(spelled) / sizeof(*spelled); i++)
        if (base_bytes_eq_str(type, spelled[i].name))
            return spelled[i].is_set ? set_translate(t, inner, spelled[i].type)
                                     : cli_translation_read(t, inner, spelled[i].type, value);
    if (base_bytes_eq_str(type, "M") && cli_is_object(inner))
        for (size_t i = 0; i < inner->entity_value->n_properties; i++)
            BASE_TRY(cli_dynamodb_translate(t, &inner->entity_value->properties[i]->value));
    else if (base_bytes_eq_str(type, "L") && cli_is_array(inner))
        for (size_t i = 0; i < inner->array_value->n_values; i++)
            BASE_TRY(cli_dynamodb_translate(t, &inner->array_value->values[i]));
    else if (base_bytes_eq_str(type, "NULL") && cli_as_of(inner) == CLI_AS_BOOLEAN)
        *value = qry_value_new(t->arena, VALUE(NULL_VALUE));
    else if (!base_bytes_eq_str(type, "BOOL") || cli_as_of(inner) != CLI_AS_BOOLEAN)
        return BAD("DynamoDB has no type \"%s\" with the value %s", cli_cell_shown(t->arena, type),
                   cli_value_shown(t->arena, inner));
    return BASE_STATUS_OK;
}

struct base_status cli_dynamodb_translate(struct cli_translation *t, qry_value **value)
{
    if (!cli_is_object(*value) || (*value)->entity_value->n_properties != 1)
        return BAD("%s does not name its type as DynamoDB does, such as {\"S\": \"Bern\"}",
                   cli_value_shown(t->arena, *value));
    const qry_property *typed = (*value)->entity_value->properties[0];

    if (++t->depth > CLI_DEPTH_MAX)
        return BAD("it is nested deeper than %d", CLI_DEPTH_MAX);
    *value = typed->value;
    BASE_TRY(typed_translate(t, ch_bytes_of(typed->key), value));
    t->depth--;
    return BASE_STATUS_OK;
}

/* A line may also be the item itself, as from jq '.Items[]'. */
struct base_status cli_dynamodb_unwrap(qry_entity **row)
{
    const qry_value *item = cli_entity_get(*row, BASE_BYTES_LIT("Item")),
                    *put = cli_entity_get(*row, BASE_BYTES_LIT("PutRequest"));

    if (cli_member(cli_entity_get(*row, BASE_BYTES_LIT("DeleteRequest")), "Key"))
        return BAD("it is a DeleteRequest of batch-write-item, but an import deletes nothing; "
                   "remove it from the file");
    item = item ? item : cli_member(put, "Item");
    if (cli_member(cli_entity_get(*row, BASE_BYTES_LIT("Metadata")), "WriteTimestampMicros"))
        return BAD("it is a change from an incremental export of DynamoDB; import a full export");
    if (item && cli_is_object(item) && (*row)->n_properties == 1)
        *row = item->entity_value;
    return BASE_STATUS_OK;
}

bool cli_dynamodb_begins(struct cli_reader *reader, struct base_arena *arena)
{
    enum cli_json_state state = CLI_JSON_START;
    struct cli_translation t = { arena };
    struct base_bytes text;
    qry_entity *item = NULL;
    struct cli_pages pages = { 0 };

    cli_reader_rewind(reader);
    bool typed =
        base_status_drop(cli_read_item(reader, &state, &pages, &text)) == BASE_OK && text.len > 0 &&
        base_status_drop(cli_dialect_parse(CLI_DYNAMODB, arena, &text, &item)) == BASE_OK &&
        item->n_properties > 0;

    for (size_t i = 0; typed && i < item->n_properties; i++)
        typed =
            base_status_drop(cli_dynamodb_translate(&t, &item->properties[i]->value)) == BASE_OK;
    base_buf_free(&t.numerals);
    return typed || pages.form != CLI_PAGES_SCAN;
}
