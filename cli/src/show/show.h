/* show.h: what the files share that show a cluster. */
#ifndef CLI_SHOW_H
#define CLI_SHOW_H

#include "common/cli.h"

/* Prints the cell's version, machines and tasks (show.c). */
void cli_cell_print(struct cli *cli) CH_WAITS;
/* The table of `strata ps` (show.c). */
struct cli_table cli_processes_table(struct cli *cli,
                                     const CLI_PB(ListTasksReply) * reply) CH_WAITS;

// clang-format off
#define CLI_FLAG_LAST(usual) \
    { "--last", CLI_DURATION, "DURATION", "The period to show. The default is " usual ".", \
      1, CLI_DURATION_MAX }
// clang-format on

#endif
