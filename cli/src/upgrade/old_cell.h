/* old_cell.h: what an upgrade does for a cell that commit e6214b0 made. Such a cell is always on
 * one computer. docs/operate/upgrade.md describes it for operators. */
#ifndef CLI_OLD_CELL_H
#define CLI_OLD_CELL_H

#include "common/cli.h"

/* Gives tasks back the directories that versions up to 1.1.0 took from them, and says so. Call it
 * with the cell's lock, while no machine runs. It deletes nothing, and leaves a cell of any later
 * commit alone. */
struct base_status cli_old_directories_restore(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* Updates a txserver job that is not pinned to `wanted`, with the arguments that it has.
 * *generation: what its tasks must reach; 0: the job stays as it is. */
struct base_status cli_old_txservers_pin(struct cli *cli, const CLI_PB(JobSpec) * wanted,
                                         uint64_t *generation) CH_WAITS BASE_MUST_CHECK;

#endif
