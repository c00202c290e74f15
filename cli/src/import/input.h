/* input.h: a file or pipe as UTF-8 text that can be read several times. Private to cli. */
#ifndef CLI_INPUT_H
#define CLI_INPUT_H

#include "data/entity.h"

struct cli_input {
    const char *path;     /* "-" is standard input. */
    const char *encoding; /* A name that iconv knows, or NULL for UTF-8. A byte order mark wins. */
    bool has_flag;        /* --encoding is for this file, so an error advises it. */
    bool table;           /* The file is known to be a table. */
};

/* Opens a file, and reads it through. INVALID_ARGUMENT names the first line that is not in its
 * encoding. What comes from a pipe, is compressed with gzip or is not UTF-8 is spooled to disk. The
 * caller closes *file, even after a failure, unless it is NULL. It may stand at any position.
 *
 * It stops at a line far beyond CLI_LINE_BYTES_MAX, so that the rest is not read or unpacked in
 * vain. Unless the file is a `table`, each JSON object in a line counts alone. */
struct base_status cli_input_open(const struct cli_input *input,
                                  FILE **file) CH_WAITS BASE_MUST_CHECK;

/* Makes a file without a name in $TMPDIR, else in /var/tmp or /tmp. */
struct base_status cli_spool_open(FILE **file) BASE_MUST_CHECK;
/* Ends the writing and goes back to the start. It fails if any write has failed. */
struct base_status cli_spool_rewind(FILE *file) BASE_MUST_CHECK;

/* For each step of long work: lets other fibers run, and is CANCELLED after Ctrl-C. */
struct base_status cli_import_pause(void) CH_WAITS BASE_MUST_CHECK;

#endif
