/* logs.c: strata logs. A task's log comes from its agent, wherever the task runs. The logs of
 * clustermasters and agents are read from the cell's folder. */
#include <string.h>

#include "show.h"
#include "console/operations.h"

enum { TAIL_BYTES = 16 << 10, FOLLOW_MS = 200 };

/* Prints what was read. When it begins in the middle of the log, the first, broken line is left
 * out. */
static void print(struct base_bytes data, bool middle)
{
    const uint8_t *newline = middle && data.len ? memchr(data.data, '\n', data.len) : NULL;
    size_t skip = newline ? (size_t)(newline - data.data) + 1 : 0;

    if (data.len == 0)
        return;
    fwrite(data.data + skip, 1, data.len - skip, stdout);
    fflush(stdout);
}

static CH_WAITS struct base_status task_logs(struct cli *cli, const char *job, uint32_t index,
                                             bool follow)
{
    CLI_PB(ReadLogRequest) request;
    const char *agent = NULL;
    bool first = true;
    struct base_status status =
        console_task_agent(cli_observed(cli), job, index, &cli->arena, &agent);

    if (base_failed(status))
        return status;
    strata__clustermgr__v1__read_log_request__init(&request);
    request.job = ch_data_str(job);
    request.index = index;
    request.offset = TAIL_BYTES;
    request.from_end = true;
    for (;;) {
        CLI_PB(ReadLogReply) *reply = NULL;

        status = cli_agent_call(cli, agent, STRATA__CLUSTERMGR__V1__AGENT__READ_LOG, &request,
                                CLI_CALL_MS, &reply);
        if (base_failed(status))
            return status;
        print(ch_bytes_of(reply->data), first && reply->offset > 0);
        first = false;
        request.from_end = false;
        request.offset = reply->next_offset;
        if (reply->data.len > 0)
            continue;
        if (!follow || !cli_poll(cli, FOLLOW_MS, CH_NEVER))
            return BASE_STATUS_OK;
    }
}

static CH_WAITS struct base_status machine_logs(struct cli *cli, const char *machine,
                                                const char *who, bool follow)
{
    const char *path =
        base_arena_printf(&cli->arena, "%s/machines/%s/%s.log", cli->dir, machine, who);
    struct ch_file *file = NULL;
    uint64_t size = 0, offset;
    bool first = true;
    struct base_status status = ch_file_open(cli->env, path, CH_FILE_READ, &file);

    if (base_failed(status))
        return base_status_wrap(status, "%s",
                                cli_machine_find(cli, machine)
                                    ? "journalctl -u strata has it if the machine is a service"
                                    : "the cluster has no such machine");
    status = ch_file_size(file, &size);
    offset = size > TAIL_BYTES ? size - TAIL_BYTES : 0;
    while (!base_failed(status)) {
        uint8_t data[8192];
        size_t got = 0;

        status = ch_file_read(file, offset, data, sizeof(data), &got);
        print(base_bytes(data, got), first && offset > 0);
        first = false;
        offset += got;
        if (got == 0 && (!follow || !cli_poll(cli, FOLLOW_MS, CH_NEVER)))
            break;
    }
    ch_file_close(file);
    return status;
}

static CH_WAITS int logs_show(struct cli *cli, const struct cli_args *args)
{
    bool follow = cli_has(args, "--follow");
    const char *job;
    uint32_t index;

    char *machine = args->words[0];
    const char *who = strsep(&machine, ":");
    struct base_status status;

    if (strcmp(who, "master") == 0 || (machine && strcmp(who, "agent") == 0))
        status = machine_logs(cli, machine ? machine : cli->cell.masters[0], who, follow);
    else if (machine)
        return cli_usage(args, "there is no process %s:%s", who, machine);
    else if (cli_task_choose(cli, who, &job, &index))
        status = task_logs(cli, job, index, follow);
    else
        return CLI_USAGE;
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}

const struct cli_command cli_log_commands[] = {
    { "logs", "PROCESS", "Show the log of a task, a clustermaster or an agent",
      "logs tabletserver/0 --follow", logs_show, CLI_CLUSTER,
      CLI_FLAGS({ "--follow", CLI_SWITCH, NULL, "Keep printing new lines.", .alias = "-f" }),
      .details = "PROCESS is JOB/INDEX, master, master:MACHINE or agent:MACHINE." },
    { 0 },
};
