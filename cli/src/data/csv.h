/* csv.h: tables as spreadsheets and other programs write them (RFC 4180), and entities' values as
 * their cells. Private to cli.
 *
 * A bare cell is a number, true, false or null when it looks like one, and text otherwise. An empty
 * one is no value. A cell in quotes is text, unless it is a whole JSON array or object. So text,
 * numbers and truth values come back as they were. Others come back as the text that stands for
 * them: .jsonl keeps all types. */
#ifndef CLI_CSV_H
#define CLI_CSV_H

#include "entity.h"

/* Appends a cell; NULL: an empty one. */
void cli_csv_put(struct base_arena *arena, const qry_value *value, const qry_key *home,
                 struct base_buf *out);
void cli_csv_put_text(struct base_buf *out, struct base_bytes text);

/* Reads a file in UTF-8, with any kind of line ends. Zero all but `file`, and free both buffers in
 * the end. Errors are INVALID_ARGUMENT, and are about `line`. */
struct cli_reader {
    FILE *file;
    uint64_t line, ended; /* where the last line or row began; lines that have ended */
    char separator;       /* the first row tells: a comma, a semicolon or a tab */
    bool padded;          /* it also tells whether spaces follow the separators */
    struct base_buf text, cells;
};
struct cli_csv_cell {
    struct base_bytes text;
    bool quoted;
};
/* The next line that is not blank. It lives until the next call. Empty: there is none. */
struct base_status cli_read_line(struct cli_reader *reader,
                                 struct base_bytes *line) BASE_MUST_CHECK;
/* The same for a row. Only the cells' texts are in `arena`. *count 0: there is none. */
struct base_status cli_read_row(struct cli_reader *reader, struct base_arena *arena,
                                struct cli_csv_cell **cells, size_t *count) BASE_MUST_CHECK;
/* NULL: no value. */
qry_value *cli_csv_value(struct base_arena *arena, const struct cli_csv_cell *cell);

#endif
