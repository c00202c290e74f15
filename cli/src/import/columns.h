/* columns.h: the one type of each column of a table, or of each member of plain JSON objects.
 *
 * A first reading shows every field to cli_field_survey. Then cli_schema_decide chooses the types,
 * and later readings convert the fields. docs/guide/import-export.md has the rules. Private to
 * cli. */
#ifndef CLI_COLUMNS_H
#define CLI_COLUMNS_H

#include "data/csv.h"
#include "parts.h"
#include "queryapi/check.h"
#include "data/spelling.h"

enum {
    CLI_INNER_COLUMNS_MAX = CLI_COLUMNS_MAX / 2, /* flags may name as many again */
    CLI_DEPTH_MAX = 128                          /* of a walk; no entity is so deep */
};

/* The flags of `strata import` that say how to read a file. NULL and 0: not given. */
struct cli_import_flags {
    const char *kind, *key, *types, *unindexed, *encoding, *decimal, *date_order, *separator;
    uint64_t header_line;
    const char *orient;
    bool per_cell, nested; /* --infer */
    bool no_header;
    const char *columns, *parent, *from, *schema, *omit, *rename;
};

/* What a column's cells are, if they are read with one of the two decimal marks. */
struct cli_numbers {
    uint64_t count;
    bool doubles, inexact; /* inexact: a double cannot hold one of the integers */
    bool integers;
    char mark;            /* between thousands */
    uint64_t other_line;  /* the first cell that is no number */
    uint64_t as_doubles;  /* The cells that a declared double takes, such as 007 or "7" in JSON. */
    uint64_t as_integers; /* Those of them that a declared integer takes. */
};

struct cli_column {
    struct base_bytes name;
    enum cli_as type; /* CLI_AS_NONE: each value has its own, as in an export */
    bool declared, unindexed, omitted;
    const char *new_name;    /* From --rename. Notes and the other flags keep using `name`. */
    bool is_reserved;        /* It would be stored under a name that Datastore reserves. */
    bool is_key;             /* or that of the parent; it is not stored */
    bool is_inner;           /* see nested.c */
    struct cli_column *root; /* that holds an inner column; NULL until a value has been seen */
    bool is_label;           /* of a data frame's rows; the file has no name for it */
    bool na_is_null;         /* R's NA without quotes */
    struct cli_spelling spelling;
    /* The survey. `cells` are those that are not empty, null or NA. */
    uint64_t cells, bare, nas, booleans, jsons, times, nonfinite, ids;
    struct cli_numbers point, comma;
    const char *ambiguous; /* a cell that is another number with each decimal mark */
    bool quoted_word;      /* a number or boolean has quotes that it does not need */
    bool quoted_json, spaced;
    uint64_t quoted_numbers, blanks; /* JSON's strings that spell a number; its empty strings */
    bool has_zero, ambiguous_date;
    bool has_name; /* as one of its cells */
    /* For the notes on losses. */
    bool noted_loss, noted_null, noted_arrays, like_versions;
    unsigned noted_changes;
    size_t decimals;    /* of the first number that has some */
    const char *padded; /* the first number with a needless last zero */
    /* What is stored. */
    uint64_t counts[CLI_AS_COUNT];
    const char *examples[CLI_AS_COUNT];
};

struct cli_field {
    struct cli_column *column;
    struct cli_csv_cell cell;
    qry_value *value;       /* in a JSON file; `cell` is then its text, if it is one */
    struct base_bytes json; /* spells each finite number of the value, in order */
};

struct cli_column_set {
    struct cli_column **columns, **by_hash;
    size_t count;
};

/* Set the first five fields, and zero the rest. */
struct cli_schema {
    struct base_arena *arena;
    const struct cli_import_flags *flags;
    const char *name_space;
    const struct cli_parts *parts;
    struct qry_scope scope;                   /* The entities go into this project and database. */
    const struct cli_bigquery_fields *fields; /* Those of --schema, or NULL. */
    char separator;                           /* 0 in a JSON file, and in a table with a schema */
    bool is_export;                           /* set before the decision */
    bool some_bare;                           /* if not, quotes say nothing about a cell's type */
    bool has_labels, quoted_header;
    bool from_r;       /* as its header shows; quotes then mean text, and no number has thousands */
    bool translated;   /* from another database's JSON */
    bool has_wrappers; /* It is plain but has objects such as {"N": "5"}, for which --from helps. */
    bool deep;         /* inferred types apply inside objects and arrays too */
    struct cli_column_set outer, inner;
    struct qry_names new_names; /* --rename gives these names. */
    const char **notes;         /* what the user should know of how the file was read */
    size_t note_count, inner_notes;
    bool notes_cut;
    struct cli_spelled *spelled; /* for losses.c; the owner of the schema frees it */
    size_t spelled_count;
};

/* A cell or a name for a message: one short line. */
const char *cli_cell_shown(struct base_arena *arena, struct base_bytes text);
const char *cli_value_shown(struct base_arena *arena, const qry_value *value);
void cli_schema_note_add(struct cli_schema *schema, const char *note);
#define cli_schema_note(schema, ...) \
    cli_schema_note_add(schema, base_arena_printf((schema)->arena, __VA_ARGS__))

/* ---- names.c ---- */

/* With --schema, the name as that spells it. Otherwise the name itself. */
struct base_bytes cli_name_spelled(const struct cli_schema *schema, struct base_bytes name);
/* Finds or adds a column. It fails for a name that is too long, or past CLI_COLUMNS_MAX. */
struct base_status cli_schema_column(struct cli_schema *schema, struct base_bytes name,
                                     struct cli_column **column) BASE_MUST_CHECK;
/* The same for an inner column. NULL: it is beyond the limits, which are wider if it is `named`
 * by a flag. */
struct cli_column *cli_schema_inner(struct cli_schema *schema, struct base_bytes name, bool named);
/* The column that a flag names: exactly, or else in another letter case. */
struct base_status cli_schema_find(struct cli_schema *schema, const char *flag,
                                   struct base_bytes name,
                                   struct cli_column **column) BASE_MUST_CHECK;
/* Applies --types, --unindexed, --omit and --rename. A survey counts by the types that are
 * declared by then. */
struct base_status cli_schema_declare(struct cli_schema *schema) BASE_MUST_CHECK;
/* The flag that declares a column's type, for a note. A shell takes it as it is. */
const char *cli_types_flag(const struct cli_schema *schema, struct base_bytes name,
                           enum cli_as type);
bool cli_name_is_reserved(struct base_bytes name);
/* Adds a value to an entity or object that has room for it, under its new name if it has one.
 * `column` is NULL beyond the limits. It fails for a name that is reserved or taken. */
struct base_status cli_property_add(struct cli_schema *schema, struct base_arena *arena,
                                    const struct cli_column *column, struct base_bytes name,
                                    qry_value *value, qry_entity *entity) BASE_MUST_CHECK;

/* ---- columns.c ---- */

void cli_field_survey(struct cli_schema *schema, struct base_arena *arena,
                      const struct cli_field *field, uint64_t line);
/* It leaves out the columns of keys. It fails if a column is ambiguous. */
struct base_status cli_schema_decide(struct cli_schema *schema) BASE_MUST_CHECK;
/* `european`: the file shows signs of a country with decimal commas. */
struct base_status cli_column_decide(struct cli_schema *schema, struct cli_column *column,
                                     bool european) BASE_MUST_CHECK;
/* Whether every value that the survey has seen would convert, if the column had this type. */
bool cli_column_converts(const struct cli_schema *schema, const struct cli_column *column,
                         enum cli_as type);
/* *value NULL: the field is empty. `types` is the row's cell of CLI_TYPES_COLUMN, or NULL. */
struct base_status cli_field_read(const struct cli_schema *schema, struct base_arena *arena,
                                  const struct cli_field *field, const qry_entity *types,
                                  qry_value **value) BASE_MUST_CHECK;

/* ---- nested.c: the same three steps for what is inside a field ---- */

void cli_nested_survey(struct cli_schema *schema, struct base_arena *arena,
                       const struct cli_field *field, uint64_t line);
/* After cli_schema_decide. It also fails if a flag names a column that the survey has not seen. */
struct base_status cli_nested_decide(struct cli_schema *schema) BASE_MUST_CHECK;
/* As cli_field_read, for the field and all inside it. With `notes`, it also looks for losses. */
struct base_status cli_nested_read(struct cli_schema *schema, struct base_arena *arena,
                                   const struct cli_field *field, const qry_entity *types,
                                   bool notes, qry_value **value) BASE_MUST_CHECK;

/* ---- losses.c ---- */

/* Fails if the type that the command has chosen for a table's column clearly changes the cell. */
struct base_status cli_losses_check(struct cli_schema *schema, struct base_arena *arena,
                                    const struct cli_field *field,
                                    const qry_value *value) BASE_MUST_CHECK;
/* Adds a note if `value`, which cli_field_read has made, may not be what the field says. */
void cli_losses_note(struct cli_schema *schema, struct base_arena *arena,
                     const struct cli_field *field, const qry_value *value);

/* ---- summary.c ---- */

/* Counts an entity's properties by type. */
void cli_summary_add(struct cli_schema *schema, struct base_arena *arena, const qry_entity *entity);
void cli_summary_print(const struct cli_schema *schema, FILE *out);
void cli_summary_print_json(const struct cli_schema *schema, uint64_t entities);

#endif
