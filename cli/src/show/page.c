/* page.c: strata page shows an admin page of any process, or changes one of its live settings. It
 * calls the process itself (strata.chassis.v1.Pages), which checks the caller's certificate.
 * strata setting changes one for all tasks, and for good. */
#include <string.h>

#include "base/hex.h"
#include "chassis/config.h"
#include "show.h"
#include "strata/chassis/v1/pages.strata.h"

static CH_WAITS struct base_status task_address(struct cli *cli, const char *name,
                                                const char **address)
{
    CLI_PB(Task) *task = NULL;
    const char *job;
    uint32_t index;

    if (!cli_task_choose(cli, name, &job, &index))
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
    struct base_buf query = { 0 };

    base_percent_put(&query, base_bytes_str(setting), "=");
    return base_buf_keep_str(&cli->arena, &query);
}

static CH_WAITS int page_show(struct cli *cli, const struct cli_args *args)
{
    Strata__Chassis__V1__PageRequest request = STRATA__CHASSIS__V1__PAGE_REQUEST__INIT;
    Strata__Chassis__V1__PageReply *reply;
    const char *address;

    struct base_status status = address_find(cli, args->words[0], &address);
    if (base_failed(status))
        return cli_fail(cli, status);
    char *query = base_arena_printf(
        &cli->arena, "/%s", args->count > 1 ? args->words[1] + (args->words[1][0] == '/') : "");
    request.path = ch_data_str(strsep(&query, "?"));
    request.query = ch_data_str(args->count > 2 ? escaped(cli, args->words[2])
                                : query         ? query
                                                : "");
    int method =
        args->count > 2 ? STRATA__CHASSIS__V1__PAGES__POST : STRATA__CHASSIS__V1__PAGES__GET;
    status = cli_call(cli, address, &strata__chassis__v1__pages__service.methods[method], &request,
                      CLI_CALL_MS, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    fputs(cli_str(cli, reply->body), reply->code == 200 ? stdout : stderr);
    return reply->code == 200 ? CLI_OK : CLI_FAILED;
}

/* ---- for all tasks ---- */

/* Only a program knows its keys. So the first task that has this one tries the value. */
static CH_WAITS struct base_status setting_try(struct cli *cli, const char *key, const char *value)
{
    const struct ch_method *post =
        &strata__chassis__v1__pages__service.methods[STRATA__CHASSIS__V1__PAGES__POST];
    Strata__Chassis__V1__PageRequest request = STRATA__CHASSIS__V1__PAGE_REQUEST__INIT;
    Strata__Chassis__V1__PageReply *reply;
    CLI_PB(ListTasksReply) * tasks;

    request.path = ch_data_str("/configz");
    request.query = ch_data_str(escaped(cli, base_arena_printf(&cli->arena, "%s=%s", key, value)));
    BASE_TRY(cli_tasks_list(cli, "", &tasks));
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        if (!tasks->tasks[i]->healthy)
            continue;
        struct base_status status = cli_call(cli, cli_str(cli, tasks->tasks[i]->endpoint), post,
                                             &request, CLI_CALL_MS, &reply);
        if (status.code == BASE_PERMISSION_DENIED)
            return status;
        if (base_status_drop(status) != BASE_OK || reply->code == 404)
            continue;
        const char *why = cli_str(cli, reply->body);
        return reply->code == 200
                   ? BASE_STATUS_OK
                   : base_status_make(BASE_INVALID_ARGUMENT, "%.*s", (int)strcspn(why, "\n"), why);
    }
    return base_status_make(
        BASE_NOT_FOUND, "no task has a setting \"%s\"; strata page TASK configz lists them", key);
}

/* `key` NULL: the parent of all settings. */
static const char *setting_name(struct cli *cli, const char *key)
{
    return base_arena_printf(&cli->arena, CH_SETTINGS_NAME "%s%s", cli->cell.cell, key ? "/" : "",
                             key ? key : "");
}

static CH_WAITS int setting_list(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { NULL, "key" }, { NULL, "value" }, { 0 } };
    struct cli_table table = cli_table_of(&cli->arena, columns);
    CLI_NAMES_PB(ListReply) * reply;
    struct base_status status = cli_names_list(cli, setting_name(cli, NULL), &reply);

    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const char *cells[] = { strrchr(cli_str(cli, reply->nodes[i]->path), '/') + 1,
                                cli_str(cli, reply->nodes[i]->value) };

        cli_table_row(&table, cells);
        if (!cli->json)
            printf("%s %s\n", cells[0], cells[1]);
    }
    if (cli->json)
        cli_table_show(&table, true, "settings");
    return CLI_OK;
}

static CH_WAITS int setting_set(struct cli *cli, const struct cli_args *args)
{
    struct base_status status = setting_try(cli, args->words[0], args->words[1]);

    if (!base_failed(status))
        status =
            cli_name_set(cli, setting_name(cli, args->words[0]), base_bytes_str(args->words[1]));
    return cli_exit(cli, status);
}

static CH_WAITS int setting_delete(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, cli_name_delete(cli, setting_name(cli, args->words[0])));
}

const struct cli_command cli_setting_commands[] = {
    { "setting", NULL, "List or change the live settings of all tasks", "setting", setting_list,
      CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "setting list", NULL, "List the settings that were changed", "setting list", setting_list,
      CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "setting set", "KEY VALUE", "Change a setting; it survives restarts",
      "setting set log-level debug", setting_set, CLI_CLUSTER },
    { "setting delete", "KEY", "Return a setting to its default", "setting delete log-level",
      setting_delete, CLI_CLUSTER },
    { 0 },
};

const struct cli_command cli_page_commands[] = {
    { "page", "PROCESS [PAGE] [KEY=VALUE]",
      "Show an admin page of a process, or change one of its live settings",
      "page txserver/0 configz log-level=debug", page_show, CLI_CLUSTER,
      .details = "PROCESS is JOB/INDEX, master:MACHINE, agent:MACHINE or an address." },
    { 0 },
};
