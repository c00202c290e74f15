/* commands.h: the table of all subcommands of strata. */
#ifndef CLI_COMMANDS_H
#define CLI_COMMANDS_H

#include "command/command.h"

extern const struct cli_section cli_commands[];

/* Whether the subcommand reads or changes what a cluster stores for its clients. */
bool cli_is_data_command(const struct cli_args *args);

#endif
