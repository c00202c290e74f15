/* dialogue.h: what the verbs of `strata recover` say and ask before they act. A verb prints what
 * survives and what may be lost, and then calls cli_recover_ask. */
#ifndef CLI_RECOVER_DIALOGUE_H
#define CLI_RECOVER_DIALOGUE_H

#include "common/cli.h"

// clang-format off
#define CLI_RECOVER_FLAGS \
    { "--dry-run", CLI_SWITCH, NULL, "Only say what survives and what may be lost." }, CLI_FLAG_YES
// clang-format on

/* Names a backup as the safer way. `last_good` describes the last good one; NULL: none is known. */
void cli_recover_backup_say(const char *last_good);
/* The last good scheduled backup of a running cluster, or NULL. */
const char *cli_recover_last_backup(struct cli *cli) CH_WAITS;
struct bak_plan;
const char *cli_recover_backup_text(struct cli *cli, const struct bak_plan *plan);
/* Whether to act. If not, the command returns *exit_code: CLI_OK after a dry run. `harm` completes
 * the question, as in cli_agreed. */
bool cli_recover_ask(const struct cli_args *args, const char *harm, int *exit_code);

#endif
