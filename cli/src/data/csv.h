/* csv.h: entities' values as cells of a table (RFC 4180), for other programs. Private to cli.
 *
 * A bare cell is a number, true, false or null when it looks like one, and text otherwise. An empty
 * one is no value. A cell in quotes is text, unless it is a whole JSON array or object. So text,
 * numbers and truth values come back as they were. Others come back as the text that stands for
 * them: .jsonl keeps all types. */
#ifndef CLI_CSV_H
#define CLI_CSV_H

#include "entity.h"

/* Appends a cell; NULL: an empty one. */
void cli_csv_put(struct base_arena *arena, const cli_value *value, struct base_buf *out);
void cli_csv_put_text(struct base_buf *out, struct base_bytes text);

struct cli_cell_text {
    struct base_bytes text;
    bool quoted;
};
/* Takes the next cell off a row, which has no line end. False: there is none. */
bool cli_csv_take(struct base_bytes *row, struct base_arena *arena, struct cli_cell_text *cell);
/* NULL: no value. */
cli_value *cli_csv_value(struct base_arena *arena, const struct cli_cell_text *cell);

#endif
