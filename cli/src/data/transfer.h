/* transfer.h: what `strata export` and `strata import` share. Private to cli. */
#ifndef CLI_TRANSFER_H
#define CLI_TRANSFER_H

#include "database.h"

#define CLI_KEY_COLUMN "__key__"

struct cli_transfer {
    struct cli_db db;
    const char *path;
    /* By the end of the path: .jsonl or .json; .csv or .tsv. Any other is an export's folder, or a
     * file of one. */
    enum { CLI_FOLDER, CLI_JSONL, CLI_CSV } format;
    char separator; /* that goes with that end */
    char **kinds;
    size_t kind_count; /* 0: all */
    uint64_t entities;
    ch_time told; /* the progress */
};

/* As cli_db_open and cli_db_close. A success is told with the word `done`. */
int cli_transfer_open(struct cli_transfer *t, struct cli *cli, int argc, char **argv) CH_WAITS;
int cli_transfer_close(struct cli_transfer *t, struct base_status status,
                       const char *done) CH_WAITS;
/* Shows how many entities there are so far, on a terminal and now and then. */
void cli_transfer_tell(struct cli_transfer *t);

#endif
