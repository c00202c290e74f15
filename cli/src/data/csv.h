/* csv.h: tables as spreadsheets and other programs write them (RFC 4180), and entities' values as
 * their cells. Private to cli.
 *
 * In an export, a bare cell is a number, true, false or null when it looks like one, and text
 * otherwise. An empty one is no value. A cell in quotes is text, unless it is a whole JSON array or
 * object. Where that would not give a value back, the export has a last column CLI_TYPES_COLUMN,
 * with cells such as {"born": "timestamp", "notes": "text unindexed"}. Only in a file with that
 * column, an apostrophe is put before text that a spreadsheet would take for a formula. */
#ifndef CLI_CSV_H
#define CLI_CSV_H

#include "spelling.h"

#define CLI_TYPES_COLUMN "__types__"

enum { CLI_LINE_BYTES_MAX = 16 << 20, CLI_COLUMNS_MAX = 16384 };

/* What a cell needs to come back as it was. */
struct cli_csv_needs {
    const char *type; /* its entry in CLI_TYPES_COLUMN, or NULL */
    bool escape;
    bool lost; /* it comes back as another value even so */
};
/* Appends a cell. `home` is the key of the entity that has the value. */
struct cli_csv_needs cli_csv_put(struct base_arena *arena, const qry_value *value,
                                 const qry_key *home, struct base_buf *out);

/* Reads a file in UTF-8, with any kind of line ends. Zero all but `file`, and free both buffers in
 * the end. Errors are INVALID_ARGUMENT, and are about `line`. */
struct cli_reader {
    FILE *file;
    uint64_t line, ended; /* where the last line or row began; lines that have ended */
    uint64_t skip;        /* so many lines at the start count as blank */
    char named_separator; /* 0: the first row tells: a comma, a semicolon, a tab or a bar */
    char separator;
    bool padded;      /* the first row tells whether spaces follow the separators */
    bool backslashes; /* a quote inside a cell may be written as \", as by R's write.table */
    bool verbatim;    /* spaces belong to their cells, and a row of empty cells counts */
    struct base_buf text, cells;
};
struct cli_csv_cell {
    struct base_bytes text;
    bool quoted;
};
struct base_status cli_encoding_check(struct base_bytes text) BASE_MUST_CHECK;
/* The next row that is not blank. It lives until the next call, and the cells' texts are in
 * `arena`. *count 0: there is none. */
struct base_status cli_read_row(struct cli_reader *reader, struct base_arena *arena,
                                struct cli_csv_cell **cells, size_t *count) BASE_MUST_CHECK;
/* For each cell of a file that has CLI_TYPES_COLUMN. */
void cli_csv_unescape(struct cli_csv_cell *cell);
/* Reads an export's cell. `type` is its entry in CLI_TYPES_COLUMN, or NULL. *value NULL: it has
 * none. */
struct base_status cli_csv_exported(struct base_arena *arena, const struct cli_csv_cell *cell,
                                    const qry_value *type, const struct cli_spelling *spelling,
                                    qry_value **value) BASE_MUST_CHECK;

#endif
