/* page.c: strata page shows an admin page of any process, or changes one of its live settings. It
 * calls the process itself (strata.chassis.v1.Pages), which checks the caller's certificate. */
#include <ctype.h>
#include <string.h>

#include "cli.h"
#include "strata/chassis/v1/pages.strata.h"

static CH_WAITS struct base_status task_address(struct cli *cli, const char *name,
                                                const char **address)
{
    CLI_PB(Task) *task = NULL;
    const char *job;
    uint32_t index;

    if (!cli_task_parse(cli, name, &job, &index))
        return base_status_make(BASE_INVALID_ARGUMENT, "strata ps lists the tasks");
    BASE_TRY(cli_task_find(cli, job, index, &task));
    *address = cli_str(cli, task->endpoint);
    return **address ? BASE_STATUS_OK
                     : base_status_make(BASE_FAILED_PRECONDITION,
                                        "%s does not listen yet; see strata why %s", name, name);
}

static CH_WAITS struct base_status address_find(struct cli *cli, const char *name,
                                                const char **address)
{
    bool master = strncmp(name, "master:", 7) == 0;

    *address = name; /* an address works while no clustermaster leads */
    if (!master && strncmp(name, "agent:", 6) != 0)
        return strchr(name, ':') ? BASE_STATUS_OK : task_address(cli, name, address);
    BASE_TRY(cli_agent_address(cli, base_bytes_str(strchr(name, ':') + 1), address));
    const char *port = strrchr(*address, ':');
    if (!port)
        return base_status_make(BASE_FAILED_PRECONDITION, "%s: the machine has not reported yet",
                                name);
    if (master)
        *address = base_arena_printf(&cli->arena, "%.*s:%d", (int)(port - *address), *address,
                                     cli->cell.master_port);
    return BASE_STATUS_OK;
}

static const char *escaped(struct cli *cli, const char *setting)
{
    char *query = base_arena_calloc(&cli->arena, strlen(setting) + 1, 3), *end = query;

    for (const unsigned char *at = (const unsigned char *)setting; *at; at++)
        end += snprintf(end, sizeof("%XX"), isalnum(*at) || *at == '=' ? "%c" : "%%%02X", *at);
    return query;
}

int cli_page(struct cli *cli, int argc, char **argv)
{
    static const char usage[] =
        "page JOB/INDEX|master:MACHINE|agent:MACHINE|ADDRESS [PAGE [KEY=VALUE]]";
    Strata__Chassis__V1__PageRequest request = STRATA__CHASSIS__V1__PAGE_REQUEST__INIT;
    Strata__Chassis__V1__PageReply *reply;
    const char *address;

    if (!cli_args_end(argc, argv, 1, 3, usage) || !cli_cell_need(cli))
        return CLI_USAGE;
    struct base_status status = address_find(cli, argv[1], &address);
    if (base_failed(status))
        return cli_fail(cli, status);
    char *query =
        base_arena_printf(&cli->arena, "/%s", argc > 2 ? argv[2] + (argv[2][0] == '/') : "");
    request.path = ch_data_str(strsep(&query, "?"));
    request.query = ch_data_str(argc > 3 ? escaped(cli, argv[3]) : query ? query : "");
    int method = argc > 3 ? STRATA__CHASSIS__V1__PAGES__POST : STRATA__CHASSIS__V1__PAGES__GET;
    status = cli_call(cli, address, &strata__chassis__v1__pages__service.methods[method], &request,
                      CLI_CALL_MS, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    fputs(cli_str(cli, reply->body), reply->code == 200 ? stdout : stderr);
    return reply->code == 200 ? CLI_OK : CLI_FAILED;
}
