/* source.h: the entities of a table or a JSON file, or of several such parts. Private to cli. */
#ifndef CLI_SOURCE_H
#define CLI_SOURCE_H

#include "columns.h"
#include "dialect/dialect.h"
#include "duplicates.h"
#include "records.h"

/* Set the first three fields, and zero the rest. */
struct cli_source {
    const char *name; /* of all parts together, for messages */
    struct cli_parts *parts;
    struct cli_schema *schema;
    bool notes_losses; /* the caller sets it for one reading */
    enum cli_format format;
    struct cli_part *part; /* that the reader has open; parts are opened anew in each reading */
    bool is_open;
    struct cli_reader reader;
    uint64_t size;   /* bytes of the part's text */
    uint64_t record; /* how many of the part have been read */
    enum cli_json_state json;
    struct cli_translator translator;
    enum cli_dialect sign; /* that a file shows while it is read as plain JSON */
    bool seeks_sign;
    struct cli_column **header; /* NULL for a cell without a name */
    size_t width;
    bool no_header;
    const char *first_header;      /* The cells that the header of each further part must have. */
    bool short_header, transposed; /* see frames.h */
    struct cli_column *key, *parent, *types; /* NULL: there is no such column */
    bool plain_keys;                         /* --key has named a column of ids or names */
    bool gql_keys; /* a first member "key" has the key, as in `strata gql` */
};

/* Opens the file, and reads a table or plain JSON through to decide its types. Close it even after
 * a failure. The errors of all functions name the file and the line. */
struct base_status cli_source_open(struct cli_source *source) CH_WAITS BASE_MUST_CHECK;
/* Decides the types anew, in the dialect of its sign. The caller has emptied the schema. */
struct base_status cli_source_translate(struct cli_source *source) CH_WAITS BASE_MUST_CHECK;
void cli_source_close(struct cli_source *source);
/* Begins a reading. */
struct base_status cli_source_start(struct cli_source *source) CH_WAITS BASE_MUST_CHECK;
/* *entity NULL: there are no more. */
struct base_status cli_source_next(struct cli_source *source, struct base_arena *arena,
                                   qry_entity **entity) CH_WAITS BASE_MUST_CHECK;
/* Puts the file and the line of the last entity before a failure. */
struct base_status cli_source_blame(const struct cli_source *source,
                                    struct base_status status) BASE_MUST_CHECK;
/* The line of the last entity, for cli_line_shown. */
uint64_t cli_source_line(const struct cli_source *source);
/* How far the reading is, in bytes of parts->bytes. */
uint64_t cli_source_position(const struct cli_source *source);

/* ---- rows.c ---- */

struct cli_row {
    struct cli_field *fields; /* NULL at the end of the last part */
    size_t count;
};
struct base_status cli_row_read(struct cli_source *source, struct base_arena *arena,
                                struct cli_row *row) CH_WAITS BASE_MUST_CHECK;
/* Gives the reader a part's text, at any position. */
struct base_status cli_part_open(struct cli_source *source,
                                 struct cli_part *part) CH_WAITS BASE_MUST_CHECK;
/* Call it at the end of a part. *more: a further one has begun. */
struct base_status cli_part_turn(struct cli_source *source, bool *more) CH_WAITS BASE_MUST_CHECK;

/* ---- header.c ---- */

/* Finds a table's header, and what separates the cells. */
void cli_layout_find(struct cli_source *source);
/* Goes from the start of the file to its first row. The first call makes the columns. */
struct base_status cli_header_read(struct cli_source *source) BASE_MUST_CHECK;
/* Whether a row has `width` cells, apart from empty ones after them. */
bool cli_row_fits(const struct cli_csv_cell *cells, size_t count, size_t width);
/* Adds a note if the header may be a row of data, or a row the header. */
void cli_header_doubt(struct cli_source *source);

#endif
