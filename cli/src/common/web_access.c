/* web_access.c: see web_access.h. */
#include "web_access.h"

#include <string.h>

#include "chassis/config.h"
#include "chassis/http.h"
#include "strata/chassis/v1/pages.strata.h"

enum { APPLIED_MS = 30000, POLL_MS = 20 };

struct base_status cli_web_access_check(struct cli *cli, const struct cli_args *args)
{
    BASE_TRY(ch_http_hosts_check(cli_list(args, "--allow-host", &cli->arena)));
    return ch_http_origins_check(cli_list(args, "--allow-origin", &cli->arena));
}

/* Whether the task shows another value. One that does not answer reads the settings when it starts
 * again. */
static CH_WAITS bool is_behind(struct cli *cli, const CLI_PB(Task) * task, const char *key,
                               const char *value)
{
    const struct ch_method *get =
        &strata__chassis__v1__pages__service.methods[STRATA__CHASSIS__V1__PAGES__GET];
    Strata__Chassis__V1__PageRequest request = STRATA__CHASSIS__V1__PAGE_REQUEST__INIT;
    Strata__Chassis__V1__PageReply *reply;

    request.path = ch_data_str("/configz");
    if (!task->healthy || task->front.len == 0 ||
        base_status_drop(cli_call(cli, cli_str(cli, task->endpoint), get, &request, CLI_CALL_MS,
                                  &reply)) != BASE_OK)
        return false;
    const char *line =
        strstr(cli_str(cli, reply->body), base_arena_printf(&cli->arena, "\n%s: ", key));

    if (!line)
        return false;
    const char *shown =
        base_arena_printf(&cli->arena, "%.*s", (int)strcspn(line + 1, "\n"), line + 1);

    if (!*value) /* the task's own flag counts again, whatever it is */
        return strstr(shown, "# set for the cluster") != NULL;
    return !strstr(shown, base_arena_printf(&cli->arena, ": %s ", value));
}

static CH_WAITS struct base_status tasks_wait(struct cli *cli, const char *key, const char *value)
{
    ch_time deadline = ch_in(cli->env, APPLIED_MS * CH_MS);
    CLI_PB(ListTasksReply) * reply;

    BASE_TRY(cli_tasks_list(cli, "", &reply));
    for (size_t i = 0; i < reply->n_tasks; i++)
        while (is_behind(cli, reply->tasks[i], key, value))
            if (!cli_poll(cli, POLL_MS, deadline))
                return base_status_make(BASE_DEADLINE_EXCEEDED,
                                        "--%s is stored, but %s has not applied it; see its log",
                                        key, cli_str(cli, reply->tasks[i]->job));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status flag_store(struct cli *cli, const struct cli_args *args,
                                              const char *flag, bool clear_missing)
{
    const char *key = flag + strlen("--"), *value = cli_list(args, flag, &cli->arena);
    const char *name = base_arena_printf(&cli->arena, CH_SETTINGS_NAME "/%s", cli->cell.cell, key);
    struct base_bytes stored;

    if (!clear_missing && !cli_has(args, flag))
        return BASE_STATUS_OK;
    BASE_TRY(cli_name_get(cli, name, &stored));
    if (base_bytes_eq_str(stored, value))
        return BASE_STATUS_OK;
    BASE_TRY(*value ? cli_name_set(cli, name, base_bytes_str(value)) : cli_name_delete(cli, name));
    return tasks_wait(cli, key, value);
}

struct base_status cli_web_access_set(struct cli *cli, const struct cli_args *args,
                                      bool clear_missing)
{
    BASE_TRY(cli_web_access_check(cli, args));
    BASE_TRY(flag_store(cli, args, "--allow-host", clear_missing));
    return flag_store(cli, args, "--allow-origin", clear_missing);
}
