/* check.h: `strata check`, which reads all tables and databases of a running cluster. */
#ifndef CLI_CHECK_H
#define CLI_CHECK_H

#include "common/cli.h"

struct cli_check_options {
    bool repair, json;
    const char *project, *database; /* NULL: all */
    const struct cli_args *args;    /* that repeat it, or NULL */
};
/* Prints what is wrong, and returns the exit code: CLI_OK if nothing is, or all was repaired. */
int cli_check(struct cli *cli, const struct cli_check_options *options) CH_WAITS;

extern const struct cli_command cli_check_commands[];

#endif
