/* hosts.c: see hosts.h. */
#include "hosts.h"

#include <string.h>

#include "common/paths.h"
#include "plan.h"
#include "strata/clustermgr/v1/survivor.strata.h"

#define METHOD(NAME) \
    (&strata__clustermgr__v1__survivor__service.methods[STRATA__CLUSTERMGR__V1__SURVIVOR__##NAME])
#define COPIES "recovery.logs"

enum { CALL_S = 30, COPY_TRIES = 5, STOP_S = 60, POLL_MS = 100 };

static CH_WAITS struct ch_client *agent_client(struct cli *cli, const char *machine)
{
    const char *host = cli_machine_find(cli, machine)->address;

    if (!cli->as_machine)
        cli_act_as_machine(cli, true);
    return ch_client_new(
        cli->env, base_arena_printf(&cli->arena, "%s:%d", host, cli->cell.master_port + 1), NULL);
}

/* Every failure is FAILED_PRECONDITION, because the advice that cli_fail adds to other codes is for
 * a cluster that works. */
static struct base_status failure_explain(struct base_status status, const char *what,
                                          const char *machine)
{
    if (!base_failed(status))
        return status;
    struct base_status explained =
        base_status_make(BASE_FAILED_PRECONDITION,
                         "cannot %s machine %s: %s. Repair that, or else stop %s and add it to "
                         "--lost, which may lose blocks",
                         what, machine, base_status_text(&status), machine);

    base_status_free(&status);
    return explained;
}

/* ---- copying a log ---- */

/* One piece at a time is in memory, because a blockmaster's snapshot can be large. */
static CH_WAITS struct base_status pieces_copy(struct cli *cli, struct ch_client *agent,
                                               CLI_PB(ReadLogFileRequest) * request,
                                               struct ch_file *file)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;

    while (!base_failed(status)) {
        struct ch_call_options options = { .deadline = ch_in(cli->env, CALL_S * CH_S) };
        CLI_PB(ReadLogFileReply) * reply;

        base_arena_reset(&arena);
        status = ch_client_call(agent, METHOD(READ_LOG_FILE), request, &options, &arena,
                                (void **)&reply);
        if (base_failed(status) || reply->data.len == 0)
            break;
        struct base_bytes piece = ch_bytes_of(reply->data);

        status = ch_file_write(file, request->offset, &piece, 1, false);
        request->offset += piece.len;
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status file_copy(struct cli *cli, struct ch_client *agent,
                                             const char *directory, const char *name,
                                             const char *copy)
{
    CLI_PB(ReadLogFileRequest) request = STRATA__CLUSTERMGR__V1__READ_LOG_FILE_REQUEST__INIT;
    const char *path = base_arena_printf(&cli->arena, "%s/%s", copy, name);
    struct base_bytes parent = base_bytes(path, (size_t)(strrchr(path, '/') - path));
    struct ch_file *file;

    if (strstr(name, "..")) /* another host must not choose a path outside the copy */
        return base_status_make(BASE_DATA_LOSS, "it names a file outside the log");
    BASE_TRY(ch_dir_make(cli->env, base_bytes_cstr(&cli->arena, parent)));
    BASE_TRY(ch_file_open(cli->env, path, CH_FILE_WRITE | CH_FILE_CREATE, &file));
    request.directory = ch_data_str(directory);
    request.file = ch_data_str(name);
    struct base_status status = pieces_copy(cli, agent, &request, file);

    ch_file_close(file);
    return status;
}

static CH_WAITS struct base_status files_copy(struct cli *cli, struct ch_client *agent,
                                              const char *directory, const char *copy)
{
    CLI_PB(ListLogFilesRequest) request = STRATA__CLUSTERMGR__V1__LIST_LOG_FILES_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(cli->env, CALL_S * CH_S) };
    CLI_PB(ListLogFilesReply) * reply;

    request.directory = ch_data_str(directory);
    BASE_TRY(cli_tree_remove(copy));
    BASE_TRY(ch_client_call(agent, METHOD(LIST_LOG_FILES), &request, &options, &cli->arena,
                            (void **)&reply));
    for (size_t i = 0; i < reply->n_files; i++)
        BASE_TRY(file_copy(cli, agent, directory, cli_str(cli, reply->files[i]), copy));
    return BASE_STATUS_OK;
}

struct base_status cli_hosts_copy_log(struct cli *cli, const char *machine, const char *directory,
                                      const char **copy)
{
    struct ch_client *agent = agent_client(cli, machine);

    *copy = base_arena_printf(&cli->arena, "%s/%s/%s", cli_path(cli, COPIES), machine, directory);
    struct base_status status = files_copy(cli, agent, directory, *copy);

    /* A master that still runs deletes files after each snapshot. */
    for (int tries = 1; status.code == BASE_NOT_FOUND && tries < COPY_TRIES; tries++) {
        base_status_free(&status);
        status = files_copy(cli, agent, directory, *copy);
    }
    ch_client_free(agent);
    return failure_explain(status, "copy a master's log from", machine);
}

void cli_hosts_drop_copies(struct cli *cli)
{
    base_status_drop(cli_tree_remove(cli_path(cli, COPIES))); /* a later copy replaces the rest */
}

/* ---- stopping ---- */

/* UNAVAILABLE: the machine has not stopped yet. */
static CH_WAITS struct base_status stop_ask(struct cli *cli, const char *name,
                                            const CLI_PB(StopForRecoveryRequest) * request)
{
    const struct clu_cluster_machine *machine = cli_machine_find(cli, name);
    struct ch_call_options options = { .deadline = ch_in(cli->env, CALL_S * CH_S),
                                       .no_retry = true };
    struct ch_client *agent = agent_client(cli, name);
    CLI_PB(StopForRecoveryReply) * reply;
    struct base_status status = ch_client_call(agent, METHOD(STOP_FOR_RECOVERY), request, &options,
                                               &cli->arena, (void **)&reply);

    ch_client_free(agent);
    BASE_TRY(status);
    if (!reply->stopped)
        return base_status_make(BASE_UNAVAILABLE, "its agent has not restarted");
    if (cli_port_answers(cli, machine->address, cli->cell.master_port))
        return base_status_make(BASE_UNAVAILABLE, "its clustermaster still runs");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status stop_wait(struct cli *cli, const char *machine,
                                             const CLI_PB(StopForRecoveryRequest) * request)
{
    for (ch_time deadline = ch_in(cli->env, STOP_S * CH_S);;) {
        struct base_status status = stop_ask(cli, machine, request);

        if ((status.code != BASE_UNAVAILABLE && status.code != BASE_CANCELLED) ||
            !cli_poll(cli, POLL_MS, deadline))
            return failure_explain(status, "stop", machine);
        base_status_free(&status);
    }
}

struct base_status cli_hosts_stop(struct cli *cli, const char *const *survivors, size_t count)
{
    CLI_PB(StopForRecoveryRequest)
    request = STRATA__CLUSTERMGR__V1__STOP_FOR_RECOVERY_REQUEST__INIT;

    request.survivors = BASE_NEW_ARRAY(&cli->arena, ProtobufCBinaryData, count);
    for (size_t i = 0; i < count; i++)
        request.survivors[request.n_survivors++] = ch_data_str(survivors[i]);
    /* All are told first, so that they stop side by side. The wait below repeats any error. */
    for (size_t i = 0; i < count; i++)
        if (!cli_machine_is_here(cli, survivors[i]))
            base_status_drop(stop_ask(cli, survivors[i], &request));
    for (size_t i = 0; i < count; i++)
        if (!cli_machine_is_here(cli, survivors[i]))
            BASE_TRY(stop_wait(cli, survivors[i], &request));
    return BASE_STATUS_OK;
}
