/* replay.c: see replay.h. */
#include "replay.h"

#include "console/cell.h"
#include "txlayer/recovery.h"

void cli_replay_plan_print(void)
{
    printf("Before Datastore serves again, every shard writes the commits of its log to the data "
           "table once more. In damaged key ranges, commits from before the log's beginning may be "
           "lost, whatever their time.\n");
}

struct base_status cli_replay_wait(struct cli *cli, bool prints, ch_time deadline)
{
    struct txn_replayed replayed;

    BASE_TRY(
        txn_replay_wait(cli->env, cli_observed(cli)->naming, cli->cell.cell, deadline, &replayed));
    if (prints && replayed.commits)
        printf("The shards have written %s of their logs to the data table again.\n",
               cli_counted(&cli->arena, replayed.commits, "commits"));
    if (prints && replayed.left_out)
        printf("They have left out %s, which might have brought back deleted entities or older "
               "values. Where the data table is damaged, these may be lost.\n",
               cli_counted(&cli->arena, replayed.left_out, "commits"));
    return BASE_STATUS_OK;
}
