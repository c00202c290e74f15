/* origin.h: what a command needs to run an operation (queryapi/run.h). */
#ifndef CLI_ORIGIN_H
#define CLI_ORIGIN_H

#include "cli.h"
#include "queryapi/run.h"

/* Free its `txn` with txn_client_free. */
struct qry_cluster cli_cluster_open(struct cli *cli) CH_WAITS;
/* Describes this process. The command to resume is that of `args`, in the same directory, without
 * --yes, --resume and --at, and with `more` behind its words. `args` may be NULL. */
struct qry_origin cli_origin(struct cli *cli, const struct cli_args *args, const char *details,
                             const char *more);
/* One word for a shell, without control characters. */
const char *cli_shell_word(struct base_arena *arena, const char *text);

#endif
