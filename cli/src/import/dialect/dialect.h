/* dialect.h: the JSON of other databases, which spells types that JSON lacks. A translation turns
 * each member of such an object into the value that it stands for. After that, the rules of plain
 * JSON apply. Private to cli. */
#ifndef CLI_DIALECT_H
#define CLI_DIALECT_H

#include "import/columns.h"
#include "import/records.h"

enum cli_dialect { CLI_PLAIN, CLI_MONGODB, CLI_DYNAMODB, CLI_BIGQUERY };

/* The fields of a BigQuery table or record. */
struct cli_bigquery_fields {
    struct cli_bigquery_field *items;
    const struct cli_bigquery_field *
        *by_name; /* They are sorted, because each cell is looked up. */
    size_t count;
};

/* Set `dialect` and `date_order`, and for BigQuery `fields`. Zero the rest. */
struct cli_translator {
    enum cli_dialect dialect;
    struct cli_bigquery_fields fields;
    struct cli_pages pages;
    unsigned date_order; /* as in struct cli_spelling */
};

/* Reads a file with the output of `bq show --schema` or `bq show --format=json`. As for `bq load`,
 * `path` may instead be the schema itself: NAME:TYPE,NAME:TYPE. */
struct base_status cli_bigquery_schema_read(const char *path, struct base_arena *arena,
                                            struct cli_bigquery_fields *fields) CH_WAITS
    BASE_MUST_CHECK;

/* The position of the field that has this name in any letter case, or else their count. */
size_t cli_bigquery_field_find(const struct cli_bigquery_fields *fields, struct base_bytes name);
const char *cli_bigquery_field_name(const struct cli_bigquery_fields *fields, size_t at);
/* BigQuery's names ignore letter case, and Datastore's do not. So each field is stored under the
 * schema's spelling. This gives it to a column's name, such as offer.price, as far as the schema
 * has its parts. The names inside a JSON field are no fields. */
struct base_bytes cli_bigquery_name_spell(const struct cli_bigquery_fields *fields,
                                          struct base_arena *arena, struct base_bytes name);
/* The same for the members of a row or a record. It fails if two of them are one field. */
struct base_status cli_bigquery_members_spell(const struct cli_bigquery_fields *fields,
                                              struct base_arena *arena,
                                              qry_entity *object) BASE_MUST_CHECK;
/* Replaces a table's cell by the value that BigQuery's JSON has for it, which is then ready for
 * cli_dialect_translate. The value stays NULL if the cell stands for NULL. */
struct base_status cli_bigquery_cell_read(const struct cli_bigquery_fields *fields,
                                          struct base_arena *arena,
                                          struct cli_field *field) BASE_MUST_CHECK;

/* The dialect that an object's text shows, if that is MongoDB's or BigQuery's. */
enum cli_dialect cli_dialect_sign(struct base_bytes object);
/* Whether the file begins with an item of DynamoDB. It moves the reader. */
bool cli_dynamodb_begins(struct cli_reader *reader, struct base_arena *arena);

/* Parses the object of one row. It may replace *text by that of the result. */
struct base_status cli_dialect_parse(enum cli_dialect dialect, struct base_arena *arena,
                                     struct base_bytes *text, qry_entity **row) BASE_MUST_CHECK;
/* Translates a field's `value` and `json`. With `notes`, it tells that schema what has changed. */
struct base_status cli_dialect_translate(struct cli_translator *translator,
                                         struct base_arena *arena, struct cli_field *field,
                                         struct cli_schema *notes) BASE_MUST_CHECK;

/* ---- for the dialects ---- */

/* What Datastore has no type for. A bit set. */
enum cli_change {
    CLI_HUGE_NUMBER = 1 << 0,
    CLI_FAR_DATE = 1 << 1,
    CLI_SUBTYPE = 1 << 2,
    CLI_UNDEFINED = 1 << 3,
    CLI_PATTERN = 1 << 4,
    CLI_CLOCK = 1 << 5,
    CLI_CODE = 1 << 6,
    CLI_OPAQUE = 1 << 7,
    CLI_DECIMAL = 1 << 8,
    CLI_NO_DATE = 1 << 9,
};

/* Of one member. Each number of the result must get its spelling in `numerals`, in order. */
struct cli_translation {
    struct base_arena *arena;
    struct base_bytes json; /* the text from the next number on */
    struct base_buf numerals;
    unsigned changes;
    size_t depth;
    unsigned date_order;
};

/* Passes the numbers of a value. `kept`: they are in the result as they are. */
void cli_translation_pass(struct cli_translation *t, const qry_value *value, bool kept);
/* Reads a string as a type. CLI_AS_NONE: as an integer if it is one, and else as a double. */
struct base_status cli_translation_read(struct cli_translation *t, const qry_value *string,
                                        enum cli_as type, qry_value **value) BASE_MUST_CHECK;

struct base_status cli_mongodb_translate(struct cli_translation *t,
                                         qry_value **value) BASE_MUST_CHECK;
bool cli_mongodb_shows(struct base_bytes object);
/* The text with {"$numberDouble": "NaN"} for a bare NaN, and likewise for the infinities. */
struct base_bytes cli_mongodb_nonfinite_wrap(struct base_arena *arena, struct base_bytes text);
struct base_status cli_dynamodb_translate(struct cli_translation *t,
                                          qry_value **value) BASE_MUST_CHECK;
/* Replaces a line of an export, or a request of a batch, by its item. */
struct base_status cli_dynamodb_unwrap(qry_entity **row) BASE_MUST_CHECK;
struct base_status cli_bigquery_translate(struct cli_translation *t,
                                          const struct cli_bigquery_fields *fields,
                                          struct base_bytes name,
                                          qry_value **value) BASE_MUST_CHECK;

#endif
