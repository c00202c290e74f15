/* rpc.c: calls to the leading clustermaster and to agents, and error messages that say what to do
 * next. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "chassis/naming.h"
#include "common/cli.h"
#include "console/cell.h"
#include "grpc/health/v1/health.strata.h"

const char *cli_zones_file(struct cli *cli)
{
    return !*cli->cell.zones && cli_is_fleet(cli)
               ? base_arena_printf(&cli->arena, "%s/zones", cli_credentials_dir(cli))
               : cli->cell.zones;
}

struct console_cell *cli_observed(struct cli *cli)
{
    if (cli->observed)
        return cli->observed;
    const char *zones = cli_zones_file(cli);

    cli->observed = console_cell_new(cli->env, cli->cell.cell, cli_master_addresses(cli));
    if (*zones) /* a shard may be led from another zone */
        ch_naming_set_zones(cli->observed->naming, cli->cell.cell, zones);
    return cli->observed;
}

void cli_disconnect(struct cli *cli)
{
    ch_leader_free(cli->master);
    console_cell_free(cli->observed);
    cli->master = NULL;
    cli->observed = NULL;
}

FILE *cli_remarks(const struct cli *cli)
{
    return cli->json ? stderr : stdout;
}

int cli_json_print(struct cli *cli, const void *message)
{
    struct base_buf text = { 0 };
    struct base_status status = ch_proto_to_json(message, false, &text);
    json_t *json = json_loadb((const char *)text.data, text.len, JSON_ALLOW_NUL, NULL);

    base_buf_free(&text);
    if (base_failed(status))
        return cli_fail(cli, status);
    cli_json_show(json);
    return CLI_OK;
}

struct base_status cli_master_call(struct cli *cli, const struct ch_method *method,
                                   const void *request, int64_t timeout_ms, void *reply)
{
    struct ch_leader_options options = { .deadline = ch_in(cli->env, timeout_ms * CH_MS) };

    if (!cli->master && !cli_is_fleet(cli) &&
        !cli_init_alive(cli, NULL)) /* nothing runs: fail at once */
        return base_status_make(BASE_UNAVAILABLE, "no clustermaster runs");
    if (!cli->master)
        cli->master = ch_leader_new(cli->env, cli_master_addresses(cli), NULL);
    return console_plainly(
        ch_leader_call(cli->master, method, request, &options, &cli->arena, reply));
}

struct base_status cli_cell_call(struct cli *cli, int method, const void *request,
                                 int64_t timeout_ms, void *reply)
{
    return cli_master_call(cli, &strata__clustermgr__v1__cell__service.methods[method], request,
                           timeout_ms, reply);
}

struct base_status cli_names_call(struct cli *cli, int method, const void *request,
                                  int64_t timeout_ms, void *reply)
{
    return cli_master_call(cli, &strata__chassis__v1__names__service.methods[method], request,
                           timeout_ms, reply);
}

struct base_status cli_names_list(struct cli *cli, const char *path,
                                  CLI_NAMES_PB(ListReply) * *reply)
{
    CLI_NAMES_PB(ListRequest) request = STRATA__CHASSIS__V1__LIST_REQUEST__INIT;

    request.prefix = ch_data_str(path);
    return cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__LIST, &request, CLI_CALL_MS, reply);
}

struct base_status cli_name_get(struct cli *cli, const char *path, struct base_bytes *value)
{
    CLI_NAMES_PB(ListReply) *reply = NULL;

    BASE_TRY(cli_names_list(cli, path, &reply));
    *value = reply->n_nodes ? ch_bytes_of(reply->nodes[0]->value) : BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}

struct base_status cli_name_set(struct cli *cli, const char *path, struct base_bytes value)
{
    CLI_NAMES_PB(SetRequest) request = STRATA__CHASSIS__V1__SET_REQUEST__INIT;
    void *reply;

    request.path = ch_data_str(path);
    request.value = ch_data_of(value);
    request.expected_version = CH_NAME_ANY;
    return cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__SET, &request, CLI_CALL_MS, &reply);
}

struct base_status cli_name_delete(struct cli *cli, const char *path)
{
    CLI_NAMES_PB(DeleteRequest) request = STRATA__CHASSIS__V1__DELETE_REQUEST__INIT;
    void *reply;

    request.path = ch_data_str(path);
    request.expected_version = CH_NAME_ANY;
    return cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__DELETE, &request, CLI_CALL_MS, &reply);
}

struct base_status cli_machines_list(struct cli *cli, int64_t timeout_ms,
                                     CLI_PB(ListMachinesReply) * *reply)
{
    CLI_PB(ListMachinesRequest) request = STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;

    return cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES, &request, timeout_ms,
                         reply);
}

const CLI_PB(Machine) * cli_machine_of(const CLI_PB(ListMachinesReply) * reply, const char *name)
{
    for (size_t i = 0; reply && i < reply->n_machines; i++)
        if (base_bytes_eq_str(ch_bytes_of(reply->machines[i]->name), name))
            return reply->machines[i];
    return NULL;
}

bool cli_poll(struct cli *cli, int64_t ms, ch_time deadline)
{
    return ch_now(cli->env) < deadline &&
           ch_sleep_until(cli->env, ch_in(cli->env, ms * CH_MS)) == CH_TIMEOUT;
}

static CH_WAITS struct base_status call(struct cli *cli, const char *address,
                                        const struct ch_method *method, const void *request,
                                        int64_t timeout_ms, bool once, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(cli->env, timeout_ms * CH_MS),
                                       .no_retry = once };
    struct ch_client *client = ch_client_new(cli->env, address, NULL);
    struct base_status status =
        ch_client_call(client, method, request, &options, &cli->arena, reply);

    ch_client_free(client);
    return status;
}

struct base_status cli_call(struct cli *cli, const char *address, const struct ch_method *method,
                            const void *request, int64_t timeout_ms, void *reply)
{
    if (cli->polls)
        return console_call(cli_observed(cli), address, method, request, timeout_ms * CH_MS,
                            &cli->arena, reply);
    return call(cli, address, method, request, timeout_ms, true, reply);
}

struct base_status cli_agent_call(struct cli *cli, const char *address, int method,
                                  const void *request, int64_t timeout_ms, void *reply)
{
    return call(cli, address, &strata__clustermgr__v1__agent__service.methods[method], request,
                timeout_ms, false, reply);
}

static CH_WAITS struct base_status health_ask(struct cli *cli, const char *address,
                                              Grpc__Health__V1__HealthCheckResponse **response)
{
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;

    /* At a client port the empty name would ask for readiness. Every release knows this one. */
    request.service = ch_data_str(grpc__health__v1__health__service.name);
    return cli_call(cli, address,
                    &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
                    &request, 1000, response);
}

bool cli_serving(struct cli *cli, const char *address)
{
    Grpc__Health__V1__HealthCheckResponse *response = NULL;

    return base_status_drop(health_ask(cli, address, &response)) == BASE_OK &&
           response->status == GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
}

struct base_status cli_agent_address(struct cli *cli, struct base_bytes machine,
                                     const char **address)
{
    CLI_PB(ListMachinesReply) *reply = NULL;
    const CLI_PB(Machine) * found;

    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &reply));
    found = cli_machine_of(reply, base_bytes_cstr(&cli->arena, machine));
    if (!found)
        return base_status_make(BASE_NOT_FOUND, "the cluster has no machine %.*s",
                                BASE_FMT(machine));
    *address = cli_str(cli, found->agent);
    return BASE_STATUS_OK;
}

bool cli_task_parse(struct cli *cli, const char *text, const char **job, uint32_t *index)
{
    const char *slash = strchr(text, '/');
    char *end = NULL;

    *index = 0;
    *job = base_bytes_cstr(&cli->arena,
                           base_bytes(text, slash ? (size_t)(slash - text) : strlen(text)));
    if (!slash)
        return true;
    unsigned long number = strtoul(slash + 1, &end, 10);
    *index = (uint32_t)number;
    if (end != slash + 1 && *end == '\0' && *index == number)
        return true;
    fprintf(stderr, "strata: \"%s\" is not a task; a task is JOB/INDEX, such as tabletserver/0\n",
            text);
    return false;
}

struct base_status cli_tasks_list(struct cli *cli, const char *job, CLI_PB(ListTasksReply) * *reply)
{
    CLI_PB(ListTasksRequest) request;

    strata__clustermgr__v1__list_tasks_request__init(&request);
    request.job = ch_data_str(job);
    return cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS, &request, CLI_CALL_MS,
                         reply);
}

bool cli_task_choose(struct cli *cli, const char *text, const char **job, uint32_t *index)
{
    CLI_PB(ListTasksReply) *reply = NULL;

    if (!cli_task_parse(cli, text, job, index))
        return false;
    if (strchr(text, '/') || base_status_drop(cli_tasks_list(cli, *job, &reply)) != BASE_OK)
        return true;
    for (size_t i = 0; i < reply->n_tasks; i++)
        if (i == 0 || reply->tasks[i]->index < *index)
            *index = reply->tasks[i]->index;
    return true;
}

struct base_status cli_task_find(struct cli *cli, const char *job, uint32_t index,
                                 CLI_PB(Task) * *task)
{
    CLI_PB(ListTasksReply) *reply = NULL;

    BASE_TRY(cli_tasks_list(cli, job, &reply));
    for (size_t i = 0; i < reply->n_tasks; i++) {
        if (reply->tasks[i]->index != index)
            continue;
        *task = reply->tasks[i];
        return BASE_STATUS_OK;
    }
    return base_status_make(BASE_NOT_FOUND, "there is no task %s/%" PRIu32 "; strata ps lists them",
                            job, index);
}

bool cli_stopped_say(struct cli *cli)
{
    bool stopped = cli->cell_there && !cli_is_fleet(cli) && !cli_init_alive(cli, NULL);

    if (stopped)
        fprintf(stderr, "strata: the cluster in %s is not running: strata %s starts it\n", cli->dir,
                cli->cell.emulator ? "emulator --data-dir" : "up");
    return stopped;
}

void cli_forgotten_say(struct cli *cli)
{
    bool forgotten = false;

    for (size_t i = 0;
         cli_is_fleet(cli) && !cli_is_admin(cli) && i < cli->cell.master_count && !forgotten; i++) {
        Grpc__Health__V1__HealthCheckResponse *response;
        struct base_status status =
            health_ask(cli, cli_master_address(cli, cli->cell.masters[i]), &response);

        forgotten = status.reason == BASE_REASON_NOT_ON_ROSTER;
        base_status_free(&status);
    }
    if (forgotten)
        fprintf(
            stderr,
            "strata: machine %s is not on the roster: the cluster has forgotten or replaced it.\n"
            "        The cluster itself may be healthy; ask on another machine.\n",
            cli->cell.self);
}

int cli_fail(struct cli *cli, struct base_status status)
{
    const char *text = base_status_text(&status);

    fprintf(stderr, "strata: %s\n", text);
    if (cli->cell_there &&
        (status.code == BASE_UNAVAILABLE || status.reason == BASE_REASON_NO_LEADER) &&
        !cli_stopped_say(cli))
        fprintf(stderr,
                "        see strata status and strata masters; most clustermasters (%s) must run\n",
                cli_master_addresses(cli));
    else if (status.code == BASE_PERMISSION_DENIED && cli->cell_there && cli_is_fleet(cli) &&
             !cli_is_admin(cli))
        fprintf(stderr, "        give this command on an administrator's host\n");
    base_status_free(&status);
    return CLI_FAILED;
}

const char *cli_str(struct cli *cli, ProtobufCBinaryData data)
{
    return base_bytes_cstr(&cli->arena, ch_bytes_of(data));
}

const char *cli_console_text(struct cli *cli)
{
    CLI_PB(ListTasksReply) *tasks = NULL;

    if (cli->emulator.endpoints[CLI_FRONT_CONSOLE])
        return base_arena_printf(&cli->arena, "http://%s",
                                 cli->emulator.endpoints[CLI_FRONT_CONSOLE]);
    if (base_status_drop(cli_tasks_list(cli, "console", &tasks)) != BASE_OK || !tasks->n_tasks)
        return "strata console serves it";
    return base_arena_printf(&cli->arena, "http://%s", cli_str(cli, tasks->tasks[0]->front));
}

const char *cli_machine_mode(struct cli *cli, const CLI_PB(Machine) * machine)
{
    static const char *const texts[] = { "open", "cordoned", "draining" };
    int64_t left = machine->until_us - ch_wall_us(cli->env);

    if (machine->mode < CLI_MACHINE(MAINTENANCE))
        return texts[machine->mode];
    return base_arena_printf(&cli->arena, "maintenance, %" PRId64 " min left",
                             left > 0 ? left / 60000000 + 1 : 0);
}

const char *cli_project(const char *flag)
{
    const char *names[] = { "DATASTORE_PROJECT_ID", "GOOGLE_CLOUD_PROJECT" };
    for (size_t i = 0; i < 2 && !(flag && *flag); i++)
        flag = getenv(names[i]);
    return flag && *flag ? flag : "strata";
}

int cli_exit(struct cli *cli, struct base_status status)
{
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}
