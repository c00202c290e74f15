/* show.c: the commands that look at a cell: ps, why, names, locks; the tables of status. */
#include <inttypes.h>
#include <string.h>

#include "show.h"
#include "upgrade/upgrade.h"

enum { VALUE_SHOWN = 60 };

static const char *const states[] = { "pending", "assigned", "starting", "running",
                                      "backoff", "ended",    "lost",     "away" };

static const char *task_state(const CLI_PB(Task) * task)
{
    if (task->state == CLI_TASK(RUNNING) && !task->healthy)
        return "not ready";
    return states[task->state < 8 ? task->state : 0];
}

static const char *mib(struct cli *cli, uint64_t bytes)
{
    return base_arena_printf(&cli->arena, "%" PRIu64 "M", bytes >> 20);
}

static const char *since(struct cli *cli, int64_t us)
{
    int64_t seconds = us > 0 ? (ch_wall_us(cli->env) - us) / 1000000 : 0;

    if (seconds < 120)
        return base_arena_printf(&cli->arena, "%" PRId64 "s", seconds);
    if (seconds < 7200)
        return base_arena_printf(&cli->arena, "%" PRId64 "m", seconds / 60);
    return base_arena_printf(&cli->arena, "%" PRId64 "h", seconds / 3600);
}

static void machines_print(struct cli *cli, const CLI_PB(ListMachinesReply) * reply)
{
    static const char *const heads[] = { "MACHINE", "ADDRESS", "ZONE",   "STATE",
                                         "TASKS",   "CPU",     "MEMORY", "DISK" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 8, heads);
    for (size_t i = 0; i < reply->n_machines; i++) {
        const CLI_PB(Machine) *machine = reply->machines[i];
        const char *cells[] = {
            cli_str(cli, machine->name),
            cli_str(cli, machine->address),
            cli_str(cli, machine->zone),
            base_arena_printf(&cli->arena, "%s%s%s%s", machine->up ? "up" : "down",
                              machine->degraded ? ", degraded" : "", machine->mode ? ", " : "",
                              machine->mode ? cli_machine_mode(cli, machine) : ""),
            base_arena_printf(&cli->arena, "%" PRIu32, machine->tasks),
            base_arena_printf(&cli->arena, "%" PRIu64 "/%" PRIu64 "m", machine->used->cpu_millis,
                              machine->capacity->cpu_millis),
            base_arena_printf(&cli->arena, "%s/%s", mib(cli, machine->used->memory_bytes),
                              mib(cli, machine->capacity->memory_bytes)),
            base_arena_printf(&cli->arena, "%s/%s", mib(cli, machine->used->disk_bytes),
                              mib(cli, machine->capacity->disk_bytes)),
        };

        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
}

static const char *task_name(struct cli *cli, const CLI_PB(Task) * task)
{
    return base_arena_printf(&cli->arena, "%s/%" PRIu32, cli_str(cli, task->job), task->index);
}

static const char *task_machine(struct cli *cli, const CLI_PB(Task) * task)
{
    return task->machine.len ? cli_str(cli, task->machine) : NULL;
}

static void tasks_print(struct cli *cli, const CLI_PB(ListTasksReply) * reply)
{
    static const char *const heads[] = { "TASK",     "MACHINE", "STATE", "FOR",      "RESTARTS",
                                         "ENDPOINT", "ADMIN",   "FRONT", "LAST EXIT" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, 9, heads);
    for (size_t i = 0; i < reply->n_tasks; i++) {
        const CLI_PB(Task) *task = reply->tasks[i];
        const char *cells[] = { task_name(cli, task),
                                task_machine(cli, task),
                                task_state(task),
                                since(cli, task->since_us),
                                cli_decimal(&cli->arena, task->restarts),
                                cli_str(cli, task->endpoint),
                                cli_str(cli, task->admin),
                                cli_str(cli, task->front),
                                cli_str(cli, task->last_exit) };

        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
}

struct cli_table cli_processes_table(struct cli *cli, const CLI_PB(ListTasksReply) * reply)
{
    static const struct cli_table_column columns[] = { { "TASK", "task" },
                                                       { "MACHINE", "machine" },
                                                       { "PID", "pid", CLI_JSON_AS_NUMBER },
                                                       { "STATE", "state" },
                                                       { "CPU" },
                                                       { NULL, "cpuMillis", CLI_JSON_AS_NUMBER },
                                                       { "MEMORY" },
                                                       { NULL, "memoryBytes", CLI_JSON_AS_NUMBER },
                                                       { "RESTARTS", "restarts",
                                                         CLI_JSON_AS_NUMBER },
                                                       { "VERSION", "version" },
                                                       { "LAST EXIT", "lastExit" },
                                                       { "WHY", "reason" },
                                                       { 0 } };
    const char **versions = cli_task_versions(cli, reply);
    struct base_arena *arena = &cli->arena;
    struct cli_table table = cli_table_of(arena, columns);

    for (size_t i = 0; i < reply->n_tasks; i++) {
        const CLI_PB(Task) *task = reply->tasks[i];
        const char *cells[] = { task_name(cli, task),
                                task_machine(cli, task),
                                cli_decimal(arena, (uint64_t)task->pid),
                                task_state(task),
                                base_arena_printf(arena, "%" PRIu64 "m", task->cpu_millis_used),
                                cli_decimal(arena, task->cpu_millis_used),
                                mib(cli, task->memory_bytes_used),
                                cli_decimal(arena, task->memory_bytes_used),
                                cli_decimal(arena, task->restarts),
                                versions ? versions[i] : "",
                                cli_str(cli, task->last_exit),
                                cli_str(cli, task->reason) };

        cli_table_row(&table, cells);
    }
    return table;
}

void cli_cell_print(struct cli *cli)
{
    CLI_PB(ListMachinesReply) *machines = NULL;
    CLI_PB(ListTasksReply) *tasks = NULL;
    size_t healthy = 0, later = 0, away = 0;
    struct base_status status;

    status = cli_machines_list(cli, CLI_CALL_MS, &machines);
    if (!base_failed(status))
        status = cli_tasks_list(cli, "", &tasks);
    if (base_failed(status)) {
        cli_fail(cli, status);
        return;
    }
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        healthy += tasks->tasks[i]->state == CLI_TASK(RUNNING) && tasks->tasks[i]->healthy;
        later += tasks->tasks[i]->for_later;
        away += tasks->tasks[i]->state == CLI_TASK(AWAY);
    }
    printf("cluster %s in %s, %s, %s leads: %zu of %s healthy", cli_str(cli, machines->cell),
           cli->dir, cli_counted(&cli->arena, cli->cell.master_count, "clustermasters"),
           ch_leader_address(cli->master), healthy,
           cli_counted(&cli->arena, tasks->n_tasks - later, "tasks"));
    if (later)
        printf(", %zu %s for more machines", later, later == 1 ? "waits" : "wait");
    if (away)
        printf(", %zu for a machine in maintenance", away);
    printf("\n");
    cli_versions_print(cli);
    printf("\n");
    machines_print(cli, machines);
    printf("\n");
    tasks_print(cli, tasks);
}

static CH_WAITS int ps_show(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(ListTasksReply)
    one = { .n_tasks = 1, .tasks = &(CLI_PB(Task) *){ NULL } }, *reply = &one;
    const char *name = args->count > 0 ? args->words[0] : "", *job;
    uint32_t index;

    if (!cli_task_parse(cli, name, &job, &index))
        return CLI_USAGE;
    struct base_status status = strchr(name, '/') ? cli_task_find(cli, job, index, one.tasks)
                                                  : cli_tasks_list(cli, job, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (*job && reply->n_tasks == 0)
        fprintf(stderr, "strata: no task belongs to a job %s; strata job list shows the jobs\n",
                job);
    struct cli_table table = cli_processes_table(cli, reply);

    cli_table_show(&table, cli->json, "tasks");
    return CLI_OK;
}

static json_t *why_json(struct cli *cli, const CLI_PB(WhyReply) * reply)
{
    const CLI_PB(Task) *task = reply->task;
    json_t *machines = json_array();

    for (size_t i = 0; i < reply->n_machines; i++)
        json_array_append_new(machines, cli_json_text(cli_str(cli, reply->machines[i])));
    return json_pack("{ss ss ss? ss? sb ss ss ss ss sI so}", "task", task_name(cli, task), "state",
                     task_state(task), "machine", task_machine(cli, task), "since",
                     task->since_us > 0 ? cli_time_text(cli, (uint64_t)task->since_us) : NULL,
                     "pinned", task->pinned, "reason", cli_str(cli, task->reason), "scale",
                     cli_str(cli, reply->scale), "disk", cli_str(cli, task->disk), "lastExit",
                     cli_str(cli, task->last_exit), "restarts", (json_int_t)task->restarts,
                     "machines", machines);
}

static CH_WAITS int why_show(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(WhyRequest) request;
    CLI_PB(WhyReply) *reply = NULL;
    const char *job;
    struct base_status status;

    strata__clustermgr__v1__why_request__init(&request);
    if (!cli_task_choose(cli, args->words[0], &job, &request.index))
        return CLI_USAGE;
    request.job = ch_data_str(job);
    status = cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__WHY, &request, CLI_CALL_MS, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (cli->json) {
        cli_json_show(why_json(cli, reply));
        return CLI_OK;
    }
    printf("%s/%" PRIu32 ": %s%s%s for %s%s\n", job, request.index, task_state(reply->task),
           reply->task->machine.len ? " on " : "", cli_str(cli, reply->task->machine),
           since(cli, reply->task->since_us), reply->task->pinned ? ", pinned" : "");
    printf("  because: %s\n", reply->task->reason.len ? cli_str(cli, reply->task->reason)
                                                      : "the scheduler has not considered it yet");
    if (reply->scale.len)
        printf("  its job gets %s\n", cli_str(cli, reply->scale));
    if (reply->task->disk.len)
        printf("  its disk: %s\n", cli_str(cli, reply->task->disk));
    if (reply->task->last_exit.len)
        printf("  its last process: %s (%s)\n", cli_str(cli, reply->task->last_exit),
               cli_counted(&cli->arena, reply->task->restarts, "restarts"));
    for (size_t i = 0; i < reply->n_machines; i++)
        printf("  %s\n", cli_str(cli, reply->machines[i]));
    return CLI_OK;
}

/* A value may have any bytes. They are escaped, and cut after `most` of them. */
static const char *value_text(struct cli *cli, const CLI_NAMES_PB(Node) * node, size_t most)
{
    if (strstr(cli_str(cli, node->path), "/settings/secrets/"))
        return "(secret)";
    return base_bytes_show(&cli->arena, ch_bytes_of(node->value), most);
}

static CH_WAITS int names_show(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "NAME", "name" },
                                                       { "VALUE" },
                                                       { NULL, "value" },
                                                       { "VERSION", "version", CLI_JSON_AS_NUMBER },
                                                       { "" },
                                                       { NULL, "ephemeral", CLI_JSON_AS_BOOLEAN },
                                                       { NULL, "ready", CLI_JSON_AS_BOOLEAN },
                                                       { NULL, "locked", CLI_JSON_AS_BOOLEAN },
                                                       { 0 } };
    CLI_NAMES_PB(ListReply) *reply = NULL;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    struct base_status status;

    status = cli_names_list(cli, args->count > 0 ? args->words[0] : "/", &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const CLI_NAMES_PB(Node) *node = reply->nodes[i];
        const char *note = node->unhealthy ? "not ready" : node->session ? "ephemeral" : "";
        const char *cells[] = { cli_str(cli, node->path),
                                value_text(cli, node, VALUE_SHOWN),
                                value_text(cli, node, node->value.len),
                                base_arena_printf(&cli->arena, "%" PRIu64, node->version),
                                node->lock_session ? base_arena_printf(&cli->arena, "%s%slocked",
                                                                       note, *note ? ", " : "")
                                                   : note,
                                cli_yes_no(node->session),
                                cli_yes_no(!node->unhealthy),
                                cli_yes_no(node->lock_session) };

        cli_table_row(&table, cells);
    }
    cli_table_show(&table, cli->json, "names");
    return CLI_OK;
}

static CH_WAITS int locks_show(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "LOCK", "lock" },
                                                       { "EPOCH", "epoch", CLI_JSON_AS_NUMBER },
                                                       { "HELD BY SESSION" },
                                                       { NULL, "session" },
                                                       { "VALUE" },
                                                       { NULL, "value" },
                                                       { 0 } };
    CLI_NAMES_PB(ListReply) *reply = NULL;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    struct base_status status;

    status = cli_names_list(cli, "/", &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < reply->n_nodes; i++) {
        const CLI_NAMES_PB(Node) *node = reply->nodes[i];
        const char *session =
            node->lock_session ? cli_decimal(&cli->arena, node->lock_session) : NULL;
        const char *cells[] = { cli_str(cli, node->path),
                                cli_decimal(&cli->arena, node->lock_epoch),
                                session ?: "free",
                                session,
                                value_text(cli, node, VALUE_SHOWN),
                                value_text(cli, node, node->value.len) };

        if (node->lock_epoch > 0)
            cli_table_row(&table, cells);
    }
    cli_table_show(&table, cli->json, "locks");
    return CLI_OK;
}

const struct cli_command cli_task_commands[] = {
    { "ps", "[JOB[/INDEX]]", "Show tasks with their processes", "ps tabletserver", ps_show,
      CLI_CLUSTER | CLI_RUNNING | CLI_TIMED, CLI_FLAGS(CLI_FLAG_JSON) },
    { "why", "JOB[/INDEX]", "Say why a task runs where it does, or why it waits", "why txserver/2",
      why_show, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON) },
    { 0 },
};

const struct cli_command cli_name_commands[] = {
    { "names", "[PREFIX]", "List the entries of the name service", "names /local/settings",
      names_show, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "locks", NULL, "List the locks of the name service", "locks", locks_show, CLI_CLUSTER,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { 0 },
};
