/* transfer.h: what `strata export` and `strata import` share. Private to cli. */
#ifndef CLI_TRANSFER_H
#define CLI_TRANSFER_H

#include "database.h"
#include "queryapi/transfer.h"

#define CLI_KEY_COLUMN "__key__"
#define CLI_OTHER_DATABASES "other_databases" /* inside an emulator's export */
// clang-format off
#define CLI_FLAG_KINDS { "--kinds", CLI_TEXT, "A,B", "Only entities of these kinds." }
// clang-format on

struct cli_transfer {
    struct cli_db db;
    const char *path;
    /* By the end of the path: .jsonl or .json; .csv or .tsv. Any other is an export's folder, or a
     * file of one. */
    enum { CLI_FOLDER, CLI_JSONL, CLI_CSV } format;
    char separator; /* that goes with that end */
    struct qry_selection selection;
    struct qry_run run;
    uint64_t entities;
    struct cli_progress progress;
    bool quiet;              /* no progress is shown */
    struct ch_objects store; /* that the path lies in */
};

/* Sets the path, and the format and separator that go with it. */
void cli_transfer_path_set(struct cli_transfer *t, const char *path);

/* As cli_db_open and cli_db_close. A success is told with the word `done`, unless that is NULL. */
int cli_transfer_open(struct cli_transfer *t, struct cli *cli,
                      const struct cli_args *args) CH_WAITS;
int cli_transfer_close(struct cli_transfer *t, struct base_status status,
                       const char *done) CH_WAITS;
/* Begins the run and its record. `again` is the command line, or NULL if repeating it is of no use
 * or does harm. cli_transfer_close ends the run, and frees its client. */
void cli_transfer_begin(struct cli_transfer *t, const char *kind, const struct cli_args *again);
/* The database's name in the txlayer. */
const char *cli_transfer_database(const struct cli_transfer *t);

/* Writes all namespaces into a directory, in the format of Google's managed export. A half-filled
 * database gives a warning and an empty export. */
struct base_status cli_export_all(struct cli_transfer *t) CH_WAITS BASE_MUST_CHECK;

#endif
