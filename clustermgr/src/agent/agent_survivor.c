/* agent_survivor.c: the service Survivor, by which a recovery on another host reads the masters'
 * logs of this machine, and stops this machine.
 *
 * The old masters may still have a majority in one of their two groups. So a recovery must keep
 * them from changing their logs, and keep this agent from obeying them. The roster does both: the
 * init stops a clustermaster that has no seat there, and tells a new agent only the addresses of
 * the seats. Therefore this agent writes a roster with one seat, forgets its tasks, and exits. */
#include <regex.h>
#include <stdlib.h>

#include "agent.h"
#include "clustermgr/credentials.h"
#include "strata/clustermgr/v1/survivor.strata.h"

#define LOG_DIRECTORY "^(master(-[0-9]+)?|agent/tasks/blockmaster/[0-9]+/log|" TXSERVERS ")$"
#define TXSERVERS "agent/tasks/txserver"
#define PIN_FILE "^[0-9]+\\.data$" /* the only files there; the rest are the tasks' directories */
#define LOG_FILE "^(damaged-[0-9]+/)?[A-Za-z0-9][A-Za-z0-9._-]*$"
/* The subdirectories of a log, which consensus/recover.h describes. */
#define DAMAGED "^damaged-[0-9]+$"
#define REPLACED "^replaced-[0-9]+$"

enum { PIECE_BYTES = 1 << 20 };

static bool matches(const char *pattern, const char *text)
{
    regex_t regex;

    BASE_ASSERT(regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) == 0);
    bool found = regexec(&regex, text, 0, NULL, 0) == 0;

    regfree(&regex);
    return found;
}

/* ---- the masters' logs ---- */

/* The machine's keys are near these directories, so a caller may name nothing else. */
static struct base_status log_path(const struct clu_agent *agent, ProtobufCBinaryData directory,
                                   struct base_arena *arena, const char **path)
{
    const char *name = clu_str(arena, directory);

    *path = base_arena_printf(arena, "%s/../%s", agent->dir, name);
    return matches(LOG_DIRECTORY, name)
               ? BASE_STATUS_OK
               : base_status_make(BASE_INVALID_ARGUMENT,
                                  "directory: no master keeps its log there");
}

static void file_add(CLU_PB(ListLogFilesReply) * reply, const char *name, struct base_arena *arena)
{
    if (!matches(LOG_FILE, name))
        return;
    BASE_GROW(arena, reply->files, reply->n_files);
    reply->files[reply->n_files++] = ch_data_str(name);
}

static CH_WAITS struct base_status list_log_files(void *self, struct ch_call *call,
                                                  const void *message, void **out)
{
    struct clu_agent *agent = self;
    const CLU_PB(ListLogFilesRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ListLogFilesReply) *reply = *out =
        CLU_NEW(arena, ListLogFilesReply, list_log_files_reply);
    const char *dir;
    char **names = NULL, **inner = NULL;
    size_t count = 0, inner_count = 0;

    BASE_TRY(log_path(agent, request->directory, arena, &dir));
    BASE_TRY(
        base_status_unless(ch_dir_list(agent->env, dir, arena, &names, &count), BASE_NOT_FOUND));
    for (size_t i = 0; i < count; i++) {
        if (base_bytes_eq_str(ch_bytes_of(request->directory), TXSERVERS) &&
            !matches(PIN_FILE, names[i]))
            continue;
        if (matches(DAMAGED, names[i])) {
            BASE_TRY(ch_dir_list(agent->env, base_arena_printf(arena, "%s/%s", dir, names[i]),
                                 arena, &inner, &inner_count));
            for (size_t k = 0; k < inner_count; k++)
                file_add(reply, base_arena_printf(arena, "%s/%s", names[i], inner[k]), arena);
        } else if (!matches(REPLACED, names[i])) {
            file_add(reply, names[i], arena);
        }
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_log_file(void *self, struct ch_call *call,
                                                 const void *message, void **out)
{
    struct clu_agent *agent = self;
    const CLU_PB(ReadLogFileRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ReadLogFileReply) *reply = *out = CLU_NEW(arena, ReadLogFileReply, read_log_file_reply);
    const char *dir, *name = clu_str(arena, request->file);
    struct ch_file *file;

    BASE_TRY(log_path(agent, request->directory, arena, &dir));
    if (!matches(LOG_FILE, name))
        return base_status_make(BASE_INVALID_ARGUMENT, "file: a log has no file of such a name");
    BASE_TRY(ch_file_open(agent->env, base_arena_printf(arena, "%s/%s", dir, name), CH_FILE_READ,
                          &file));
    reply->data.data = base_arena_alloc(arena, PIECE_BYTES);
    struct base_status status =
        ch_file_read(file, request->offset, reply->data.data, PIECE_BYTES, &reply->data.len);

    ch_file_close(file);
    return status;
}

/* ---- stopping ---- */

/* The fibers end first, because they would write the old masters' roster and tasks again. The next
 * agent kills the tasks' processes, as it does with all that are not on record. */
static CH_WAITS void restart(struct clu_agent *agent, const char *folder, const char *roster)
{
    agent->restarts_for_recovery = true;
    ch_gate_stop(&agent->gate);
    struct base_status status = clu__agent_save_without_tasks(agent);

    if (!base_failed(status))
        status = clu_credentials_write(agent->env, folder, "roster", base_bytes_str(roster));
    if (!base_failed(status))
        status = base_status_make(BASE_ABORTED, "strata recover cluster restarts this agent");
    ch_service_fail(agent->env, status);
}

static CH_WAITS struct base_status stop_for_recovery(void *self, struct ch_call *call,
                                                     const void *message, void **out)
{
    struct clu_agent *agent = self;
    const CLU_PB(StopForRecoveryRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(StopForRecoveryReply) *reply = *out =
        CLU_NEW(arena, StopForRecoveryReply, stop_for_recovery_reply);
    const char **survivors = BASE_NEW_ARRAY(arena, const char *, request->n_survivors + 1);
    const char *folder = getenv("STRATA_CREDENTIALS");
    struct base_bytes old;
    bool survives = false;

    for (size_t i = 0; i < request->n_survivors; i++) {
        survivors[i] = clu_str(arena, request->survivors[i]);
        survives |= strcmp(survivors[i], agent->common->machine) == 0;
    }
    if (!survives)
        return base_status_make(BASE_INVALID_ARGUMENT, "survivors: machine %s is not among them",
                                agent->common->machine);
    BASE_TRY(clu_credentials_read(agent->env, folder, "roster", arena, &old));
    const char *roster = clu_roster_of_survivors(old, survivors, request->n_survivors, arena);
    struct ch_roster parsed = ch_roster_parse(base_bytes_str(roster), arena);
    const char *master = ch_roster_masters(&parsed, agent->common->cell, arena);

    if (!*master)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "by the roster of machine %s, machine %s has no clustermaster",
                                agent->common->machine, survivors[0]);
    if (agent->restarts_for_recovery || !*agent->endpoint /* it has not read its tasks yet */)
        return BASE_STATUS_OK;
    reply->stopped = agent->task_count == 0 && strcmp(agent->common->names, master) == 0 &&
                     base_bytes_eq_str(old, roster);
    if (reply->stopped)
        clu__agent_orphans_kill(agent); /* its start may not have come so far */
    else
        restart(agent, folder, roster);
    return BASE_STATUS_OK;
}

void clu__agent_survivor_serve(struct clu_agent *agent, struct ch_server *server)
{
    const char *folder = getenv("STRATA_CREDENTIALS");

    if (!folder || !*folder) /* on one host, the command reads the files itself */
        return;
    ch_server_add_service(server, &strata__clustermgr__v1__survivor__service);
    ch_server_handle(server, CLU_METHOD(survivor, SURVIVOR__LIST_LOG_FILES), list_log_files, agent);
    ch_server_handle(server, CLU_METHOD(survivor, SURVIVOR__READ_LOG_FILE), read_log_file, agent);
    ch_server_handle(server, CLU_METHOD(survivor, SURVIVOR__STOP_FOR_RECOVERY), stop_for_recovery,
                     agent);
}
