/* first_start.c: see first_start.h. */
#include "first_start.h"

#include "chassis/scaling.h"
#include "scaling.h"

void cli_first_start_plan(struct cli *cli, struct clu_first_start *asked)
{
    struct clu_first_start *stored = &cli->cell.first_start;

    asked->is_pending = stored->is_pending || !cli->cell.founded || *cli->cell.first_zone;
    asked->shards = asked->shards ? asked->shards : stored->shards;
    asked->jobs_dir = asked->jobs_dir ? asked->jobs_dir : stored->jobs_dir;
    asked->enforce_indexes = asked->enforce_indexes || stored->enforce_indexes;
    asked->allow_reset = asked->allow_reset || stored->allow_reset;
    if (asked->is_pending)
        *stored = *asked;
}

/* Up to 1.5.0, an interrupted first start left no record. Such a cluster has no job of txservers,
 * and has never had a table. A witness never has a table in any case. */
static CH_WAITS struct base_status has_never_served(struct cli *cli, bool *never)
{
    CLI_PB(JobSpec) * txserver;
    struct base_bytes root;
    struct base_status status = cli_job_get(cli, "txserver", &txserver);

    *never = false;
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    BASE_TRY(cli_name_get(cli, base_arena_printf(&cli->arena, "/%s/tablet/root", cli->cell.cell),
                          &root));
    *never = root.len == 0 && !cli->cell.witness;
    return BASE_STATUS_OK;
}

struct base_status cli_first_start_go_on(struct cli *cli, bool *is_new)
{
    struct base_bytes scaling;

    *is_new = cli->cell.first_start.is_pending;
    if (!*is_new)
        BASE_TRY(has_never_served(cli, is_new));
    if (!*is_new || cli->cell.emulator)
        return BASE_STATUS_OK;
    BASE_TRY(cli_name_get(
        cli, base_arena_printf(&cli->arena, CH_SCALING_SWITCH_NAME, cli->cell.cell), &scaling));
    return scaling.len > 0 ? BASE_STATUS_OK : cli_scaling_set(cli, true);
}

struct base_status cli_first_start_end(struct cli *cli)
{
    if (!cli->cell.first_start.is_pending)
        return BASE_STATUS_OK;
    cli->cell.first_start = (struct clu_first_start){ .is_pending = false };
    return cli_cell_save(cli);
}
