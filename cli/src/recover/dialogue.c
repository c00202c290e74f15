/* dialogue.c: see dialogue.h. */
#include "dialogue.h"

#include "backup/schedule.h"
#include "console/operations.h"

void cli_recover_backup_say(const char *last_good)
{
    printf("The safer way is to restore a backup into a new cluster: strata backup restore. ");
    if (last_good)
        printf("The last good scheduled backup is %s.\n", last_good);
    else
        printf("No scheduled backup is known.\n");
}

const char *cli_recover_backup_text(struct cli *cli, const struct bak_plan *plan)
{
    if (!plan->schedule || !plan->record || plan->record->good.len == 0)
        return NULL;
    return base_arena_printf(&cli->arena, "%s in %s",
                             cli_one_line(&cli->arena, ch_bytes_of(plan->record->good)),
                             cli_one_line(&cli->arena, ch_bytes_of(plan->schedule->target)));
}

const char *cli_recover_last_backup(struct cli *cli)
{
    struct bak_plan plan = { 0 };

    return base_status_drop(console_backup_plan(cli_observed(cli), &cli->arena, &plan)) == BASE_OK
               ? cli_recover_backup_text(cli, &plan)
               : NULL;
}

bool cli_recover_ask(const struct cli_args *args, const char *harm, int *exit_code)
{
    bool dry_run = cli_has(args, "--dry-run");

    if (dry_run)
        printf("This was a dry run: nothing has changed.\n");
    fflush(stdout);
    *exit_code = dry_run ? CLI_OK : CLI_FAILED;
    return !dry_run && cli_agreed(cli_has(args, "--yes"), "%s", harm);
}
