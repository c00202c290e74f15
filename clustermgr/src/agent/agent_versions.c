/* agent_versions.c: the service strata.clustermgr.v1.Versions, and which version a task starts as.
 * The agent decides nothing here: `strata upgrade` says what is replaced, and when. */
#include <inttypes.h>
#include <stdio.h>

#include "agent.h"
#include "chassis/trouble.h"
#include "chassis/version.h"

enum { LEVEL_MS = 5000 };

static const char keeping[] = "saving this machine's binaries";

static bool has_versions(const struct clu_agent_task *task)
{
    return !base_bytes_starts_with(ch_bytes_of(task->assignment->spec->command),
                                   BASE_BYTES_LIT("/"));
}

/* A copy of what the tasks run, which stays the same over waits. */
static CLU_PB(ListVersionsReply) * tasks_list(struct clu_agent *agent, struct base_arena *arena)
{
    CLU_PB(ListVersionsReply) *list = CLU_NEW(arena, ListVersionsReply, list_versions_reply);
    struct clu_agent_task *task;

    list->tasks = BASE_NEW_ARRAY(arena, CLU_PB(TaskVersion) *, agent->task_count);
    TAILQ_FOREACH(task, &agent->tasks, entry)
    {
        if (!has_versions(task))
            continue;
        CLU_PB(TaskVersion) *out = list->tasks[list->n_tasks++] =
            CLU_NEW(arena, TaskVersion, task_version);
        out->job = task->assignment->spec->name;
        out->index = task->assignment->index;
        out->program = task->assignment->spec->command;
        out->version = ch_data_str(*task->version ? task->version : ch_version());
        out->restarts = task->replaced ? 0 : task->restarts;
        out->last_exit = ch_data_str(task->last_exit);
        out->pid = task->replaced ? 0 : task->pid;
    }
    return (void *)ch_proto_copy(&list->base, arena);
}

const char *clu__agent_program(struct clu_agent_task *task, struct base_arena *arena)
{
    struct clu_agent *agent = task->agent;
    struct clu_versions versions = clu_versions_of(agent->env, agent->dir, arena);
    const char *name = clu_str(arena, task->assignment->spec->command), *path;

    if (!has_versions(task))
        return name;
    if (!*task->version)
        snprintf(task->version, sizeof(task->version), "%s", ch_version());
    /* After any other error the start fails and is repeated. It must not run another version. */
    if (base_status_drop(clu_versions_find(&versions, task->version, name, &path)) !=
        BASE_NOT_FOUND)
        return path;
    if (!task->replaced) /* by SwitchTask, during the wait */
        snprintf(task->version, sizeof(task->version), "%s", ch_version());
    return base_arena_printf(arena, "%s/%s", agent->config->bin_dir, name);
}

/* ---- the machine's first version ---- */

/* Copies the programs that run into the folder of versions, and makes the machine start from
 * there. From then on it does not matter what becomes of the originals. */
static CH_WAITS struct base_status own_keep(struct clu_agent *agent,
                                            const struct clu_versions *versions)
{
    struct clu_package own = { agent->env, versions->arena, agent->config->bin_dir, ch_version() };
    const CLU_PB(ListVersionsReply) *list = tasks_list(agent, versions->arena);
    const char *current;

    BASE_TRY(clu_versions_read(versions, "current", &current));
    if (*current)
        return BASE_STATUS_OK;
    BASE_TRY(clu_package_read(&own));
    for (size_t i = 0; i < list->n_tasks; i++)
        BASE_TRY(clu_package_add(&own, ch_bytes_of(list->tasks[i]->program)));
    BASE_TRY(clu_versions_copy(versions, &own));
    ch_trouble_over(agent->env, keeping);
    return clu_versions_write(versions, "current", ch_version());
}

static void keep_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    struct base_arena arena = { 0 };
    struct clu_versions versions = clu_versions_of(agent->env, agent->dir, &arena);

    ch_mutex_lock_always(&agent->installing);
    struct base_status status = own_keep(agent, &versions);
    ch_mutex_unlock(&agent->installing);
    if (base_failed(status))
        ch_trouble_ahead(agent->env, keeping, "a restart may change its version: %s",
                         base_status_text(&status));
    base_status_free(&status);
    base_arena_free(&arena);
}

void clu__agent_version_accepted(struct clu_agent *agent)
{
    /* A cell without certificates is a developer's, and is to follow the build. */
    if (!agent->version_accepted && getenv("STRATA_CREDENTIALS"))
        base_status_drop(ch_gate_spawn(&agent->gate, "keep programs", keep_fiber, agent));
    agent->version_accepted = true;
}

/* ---- changes ---- */

/* Asks the clustermaster, because the level that this process has heard may be too low. */
static CH_WAITS struct base_status level_ask(struct clu_agent *agent, struct base_arena *arena)
{
    struct ch_name_entry entry;
    struct base_status status =
        ch_name_get(agent->naming, base_arena_printf(arena, CH_LEVEL_NAME, agent->common->cell),
                    ch_in(agent->env, LEVEL_MS * CH_MS), arena, &entry);

    if (!base_failed(status))
        ch_cell_level_learn(agent->env, entry.value);
    return base_status_unless(status, BASE_NOT_FOUND);
}

static CH_WAITS struct base_status install(struct clu_agent *agent,
                                           const struct clu_versions *versions,
                                           const CLU_PB(InstallVersionRequest) * request)
{
    BASE_TRY(level_ask(agent, versions->arena));
    BASE_TRY(clu_versions_install(versions, request, ch_cell_level(agent->env)));
    return base_status_wrap(own_keep(agent, versions), "keep the running version, to go back to");
}

static CH_WAITS struct base_status installed_check(const struct clu_versions *versions,
                                                   ProtobufCBinaryData data)
{
    const char *version = clu_str(versions->arena, data), *path;

    BASE_TRY(clu_version_check(ch_bytes_of(data)));
    struct base_status status = clu_versions_find(versions, version, "strata", &path);
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    return base_status_make(
        BASE_NOT_FOUND, "the machine does not have version %s; strata upgrade PACKAGE brings it",
        version);
}

static CH_WAITS struct base_status task_switch(struct clu_agent *agent,
                                               const struct clu_versions *versions,
                                               const CLU_PB(SwitchTaskRequest) * request)
{
    BASE_TRY(installed_check(versions, request->version));
    struct clu_agent_task *task =
        clu__agent_task_find(agent, ch_bytes_of(request->job), request->index);
    if (!task)
        return base_status_make(BASE_NOT_FOUND, "the task is not on this machine");
    snprintf(task->version, sizeof(task->version), "%.*s", BASE_FMT(ch_bytes_of(request->version)));
    task->replaced = true;
    ch_cond_broadcast(&task->changed);
    clu__agent_save(agent);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status trial_ask(const struct clu_versions *versions,
                                             const CLU_PB(TryVersionRequest) * request)
{
    BASE_TRY(installed_check(versions, request->version));
    BASE_TRY(clu_versions_write(versions, "failure", ""));
    return clu_versions_write(versions, "trial",
                              base_arena_printf(versions->arena, "%.*s %" PRIu32,
                                                BASE_FMT(ch_bytes_of(request->version)),
                                                request->seconds));
}

static CH_WAITS struct base_status trial_keep(const struct clu_versions *versions,
                                              const CLU_PB(KeepVersionRequest) * request)
{
    BASE_TRY(installed_check(versions, request->version));
    if (!base_bytes_eq_str(ch_bytes_of(request->version), ch_version()))
        return base_status_make(BASE_FAILED_PRECONDITION, "the machine runs version %s",
                                ch_version());
    return clu_versions_write(versions, "current", ch_version());
}

static CH_WAITS struct base_status prune(struct clu_agent *agent,
                                         const struct clu_versions *versions)
{
    const CLU_PB(ListVersionsReply) *list = tasks_list(agent, versions->arena);
    const char **keep = BASE_NEW_ARRAY(versions->arena, const char *, list->n_tasks + 3);

    keep[0] = ch_version();
    BASE_TRY(clu_versions_read(versions, "current", &keep[1]));
    for (size_t i = 0; i < list->n_tasks; i++)
        keep[2 + i] = clu_str(versions->arena, list->tasks[i]->version);
    return clu_versions_prune(versions, keep);
}

/* All methods that change something. They take turns. */
static CH_WAITS struct base_status change(void *self, struct ch_call *call, const void *request,
                                          void **out)
{
    struct clu_agent *agent = self;
    struct clu_versions versions = clu_versions_of(agent->env, agent->dir, ch_call_arena(call));
    const ProtobufCMessageDescriptor *kind = ((const ProtobufCMessage *)request)->descriptor;
    struct base_status status;

    *out = CLU_NEW(versions.arena, VersionsReply, versions_reply);
    ch_mutex_lock_always(&agent->installing);
    if (kind == CLU_DESCRIPTOR(put_program_request))
        status = clu_versions_put(&versions, request);
    else if (kind == CLU_DESCRIPTOR(install_version_request))
        status = install(agent, &versions, request);
    else if (kind == CLU_DESCRIPTOR(switch_task_request))
        status = task_switch(agent, &versions, request);
    else if (kind == CLU_DESCRIPTOR(try_version_request))
        status = trial_ask(&versions, request);
    else if (kind == CLU_DESCRIPTOR(keep_version_request))
        status = trial_keep(&versions, request);
    else
        status = prune(agent, &versions);
    ch_mutex_unlock(&agent->installing);
    return status;
}

static CH_WAITS struct base_status list_versions(void *self, struct ch_call *call,
                                                 const void *request, void **out)
{
    struct clu_agent *agent = self;
    struct clu_versions versions = clu_versions_of(agent->env, agent->dir, ch_call_arena(call));
    CLU_PB(ListVersionsReply) *reply = tasks_list(agent, versions.arena);
    const char *init = getenv(CLU_INIT_VERSION), *failure;
    char **names;

    BASE_TRY(clu_versions_read(&versions, "failure", &failure));
    reply->trial_failure = ch_data_str(failure);
    reply->on_trial = getenv(CLU_ON_TRIAL) != NULL;
    reply->init = ch_data_str(init ? init : "");
    reply->n_installed = clu_versions_list(&versions, &names);
    reply->installed = BASE_NEW_ARRAY(versions.arena, ProtobufCBinaryData, reply->n_installed);
    for (size_t i = 0; i < reply->n_installed; i++)
        reply->installed[i] = ch_data_str(names[i]);
    *out = reply;
    return BASE_STATUS_OK;
}

void clu__agent_versions_serve(struct clu_agent *agent, const struct ch_service_start *start)
{
    const struct ch_service *service = &strata__clustermgr__v1__versions__service;

    agent->naming = start->naming;
    ch_server_add_service(start->server, service);
    for (size_t i = 0; i < service->method_count; i++)
        ch_server_handle(
            start->server, &service->methods[i],
            i == STRATA__CLUSTERMGR__V1__VERSIONS__LIST_VERSIONS ? list_versions : change, agent);
}
