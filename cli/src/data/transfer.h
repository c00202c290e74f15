/* transfer.h: what `strata export` and `strata import` share. Private to cli. */
#ifndef CLI_TRANSFER_H
#define CLI_TRANSFER_H

#include "datastore.h"
#include "entity.h"

enum cli_format { CLI_FOLDER, CLI_JSONL, CLI_CSV };
/* By the name's end: .jsonl, .csv; anything else is an export's folder or a file of one. */
enum cli_format cli_format_of(const char *path);

struct cli_transfer {
    struct cli *cli;
    struct ch_client *client;
    const char *project, *database;
    const char *name_space; /* NULL: all */
    const char *path;
    bool json; /* the outcome as JSON */
    char **kinds;
    size_t kind_count;      /* 0: all */
    struct base_arena page; /* of a call and its reply */
    uint64_t entities;
    ch_time told; /* the progress */
};

/* Takes the flags. False: the cell is not there; a message was printed. */
bool cli_transfer_open(struct cli_transfer *t, struct cli *cli, int *argc, char **argv) CH_WAITS;
/* Says how it ended; returns the exit value. */
int cli_transfer_close(struct cli_transfer *t, struct base_status status,
                       const char *done) CH_WAITS;
struct base_status cli_transfer_call(struct cli_transfer *t, const struct ch_method *method,
                                     const void *request, void *reply) CH_WAITS BASE_MUST_CHECK;
/* Shows how many entities there are so far, on a terminal and now and then. */
void cli_transfer_tell(struct cli_transfer *t);
bool cli_transfer_wants(const struct cli_transfer *t, const cli_key *key);

#endif
