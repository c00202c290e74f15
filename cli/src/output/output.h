/* output.h: what the command shows to people: tables, questions and progress. */
#ifndef CLI_OUTPUT_H
#define CLI_OUTPUT_H

#include <stdbool.h>
#include <stdio.h>

#include "base/arena.h"
#include "chassis/env.h"

/* ---- terminal.c ---- */

/* From now on stdout and stderr write control characters other than newline and tab, and the
 * controls of text direction, as \uXXXX, and bytes that are not UTF-8 as \xNN. So no text of a user
 * can move the cursor or reorder a line. Inside a JSON string the escape means the same. */
void cli_terminal_guard(void);
/* False, with a message: some output was lost, and not because its reader has left. */
bool cli_terminal_flush(void);
/* Escapes a text in the same way, and its newlines and tabs too. */
const char *cli_one_line(struct base_arena *arena, struct base_bytes text);

/* Before something that may hurt: says what will happen, and asks. Without a terminal to ask at,
 * only `yes` (the flag --yes) agrees. */
bool cli_agreed(bool yes, const char *fmt, ...) BASE_PRINTF(2, 3);

/* ---- table.c ---- */

struct cli_table {
    struct base_arena *arena;
    size_t columns, rows;
    const char **text; /* rows x columns */
};
void cli_table_init(struct cli_table *table, struct base_arena *arena, size_t columns,
                    const char *const *heads);
void cli_table_row(struct cli_table *table, const char *const *cells);
void cli_table_print(const struct cli_table *table, FILE *out);

/* "512 B", "1.5 MiB". */
const char *cli_bytes_text(struct base_arena *arena, double bytes);

/* ---- csv_text.c ---- */

/* Whether a spreadsheet could take the text for a formula, apart from apostrophes before it. */
bool cli_csv_is_formula(struct base_bytes text);
/* Appends text as a cell of a CSV or TSV file, with an apostrophe before such a text. It gets
 * quotes if it needs them, or with `quoted`. Returns whether it has. */
bool cli_csv_put_text(struct base_buf *out, struct base_bytes text, bool quoted);

/* ---- progress.c ---- */

/* Progress of long work, on stderr. A terminal gets a bar with the total, the rate and the time
 * left. Anything else gets the same figures as a line every few seconds. Short work shows nothing.
 * The caller sets the first three fields, and zeroes the rest. */
struct cli_progress {
    struct ch_env *env;
    const char *what; /* "importing" */
    const char *unit; /* "entities"; NULL: bytes */
    ch_time began, shown;
    double first; /* what was done at the first update, which does not count for the rate */
};
/* Cheap enough to call often. `total` 0: it is not known. `note` may be NULL. */
void cli_progress_update(struct cli_progress *progress, double done, double total,
                         const char *note);
/* Removes the bar. Any other output removes it too, until the next update. */
void cli_progress_clear(void);

/* For tests: the text that follows the bar. */
const char *cli_progress_text(const struct cli_progress *progress, double done, double total,
                              double seconds, struct base_arena *arena);

#endif
