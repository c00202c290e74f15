/* first_shards.c: see first_shards.h. */
#include "first_shards.h"

#include <stdlib.h>
#include <string.h>

#include "chassis/zones.h"
#include "txlayer/plan.h"

unsigned cli_first_shards_of(struct cli *cli, const CLI_PB(JobSpec) * job)
{
    static const char flag[] = "--shards";
    const char *value = "";

    if (!base_bytes_eq_str(ch_bytes_of(job->name), "txserver"))
        return 0;
    for (size_t i = 0; i < job->n_args; i++) {
        char *rest = base_bytes_cstr(&cli->arena, ch_bytes_of(job->args[i]));

        if (strcmp(strsep(&rest, "="), flag) == 0)
            value = rest ? rest : i + 1 < job->n_args ? cli_str(cli, job->args[i + 1]) : "";
    }
    return (unsigned)strtoul(value, NULL, 10);
}

static const char *name_of(struct cli *cli)
{
    return base_arena_printf(&cli->arena, TXN_FIRST_SHARDS_NAME, cli->cell.cell);
}

static CH_WAITS struct base_status is_further_zone(struct cli *cli, bool *further)
{
    struct ch_zone *zones = NULL;
    size_t count = 0;

    if (*cli->cell.zones)
        BASE_TRY(ch_zones_read(cli->env, cli->cell.zones, &cli->arena, &zones, &count));
    const char *first = count ? zones[0].name : cli->cell.first_zone;

    *further = *first && strcmp(first, cli->cell.cell) != 0;
    return BASE_STATUS_OK;
}

struct base_status cli_first_shards_choose(struct cli *cli, const CLI_PB(JobSpec) * txserver,
                                           unsigned given)
{
    unsigned of_job = cli_first_shards_of(cli, txserver), number = given ? given : of_job;
    uint64_t revision;
    bool further;
    char *text;

    if (of_job && of_job != number)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--shards %u: the job file of txserver says --shards=%u", given,
                                of_job);
    BASE_TRY(cli_name_read(cli, name_of(cli), &text, &revision));
    if (*text) /* an interrupted command has chosen it */
        return cli_first_shards_check(cli, given);
    BASE_TRY(is_further_zone(cli, &further));
    if (!number)
        number = cli_is_fleet(cli) ? CLI_FIRST_SHARDS_OF_HOSTS : TXN_FIRST_SHARDS_USUAL;
    return cli_name_write(cli, name_of(cli),
                          further ? TXN_FIRST_SHARDS_ASK : cli_decimal(&cli->arena, number),
                          &revision);
}

struct base_status cli_first_shards_check(struct cli *cli, unsigned wanted)
{
    CLI_PB(JobSpec) *running = NULL;
    uint64_t revision;
    char *text;

    if (!wanted)
        return BASE_STATUS_OK;
    BASE_TRY(cli_name_read(cli, name_of(cli), &text, &revision));
    unsigned number = (unsigned)strtoul(text, NULL, 10);

    if (!*text) { /* The cluster began with version 1.4.0 or earlier. */
        struct base_status status = cli_job_get(cli, "txserver", &running);

        if (base_failed(status)) /* without the job, only the txservers' directories know */
            return base_status_unless(status, BASE_NOT_FOUND);
        number = cli_first_shards_of(cli, running) ?: TXN_FIRST_SHARDS_USUAL;
    }
    if (!number || number == wanted)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "--shards %u is refused: the databases of this cluster begin on %u "
                            "shards, and that cannot change. For another number, restore a backup "
                            "into a new cluster",
                            wanted, number);
}
