/* agent_spawn.c: starts a task's process: its folders, flags (chassis/service.h) and environment,
 * and the port file in which it says where it listens. What the process gets of the assignment is
 * copied without a wait, because a new assignment may replace it during one. */
#include <inttypes.h>
#include <stdlib.h>

#include "agent.h"
#include "chassis/event.h"
#include "chassis/handoff.h"
#include "chassis/memory.h"

struct places {
    const char *program, *disk, *data_dir, *port_file, *log;
};

static const char *job_of(const struct clu_agent_task *task, struct base_arena *arena)
{
    return clu_str(arena, task->assignment->spec->name);
}

static const char *port_path(const struct clu_agent_task *task, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/run/%s.%" PRIu32 ".ports", task->agent->dir,
                             job_of(task, arena), task->assignment->index);
}

char *clu__agent_log_path(struct clu_agent_task *task, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/logs/%s.%" PRIu32 ".log", task->agent->dir,
                             job_of(task, arena), task->assignment->index);
}

/* The clustermasters, this machine's own first: no network cut separates it from here, and it knows
 * which one leads. */
static const char *masters(const struct clu_agent *agent, struct base_arena *arena)
{
    char *rest = base_arena_strdup(arena, agent->masters), *one;
    const char *near = "", *others = "";
    size_t len = strlen(agent->address);

    while ((one = strsep(&rest, ","))) {
        bool here = strncmp(one, agent->address, len) == 0 && one[len] == ':';
        const char **list = here ? &near : &others;
        *list = base_arena_printf(arena, "%s%s%s", *list, **list ? "," : "", one);
    }
    return base_arena_printf(arena, "%s%s%s", near, *near && *others ? "," : "", others);
}

/* In a cell with certificates, front doors speak TLS and ask for keys. */
static size_t front_flags(const struct clu_agent_task *task, struct base_arena *arena,
                          const char **argv)
{
    const char *credentials = getenv("STRATA_CREDENTIALS");
    size_t n = 0;

    argv[n++] = base_arena_printf(arena, "--front=%s", clu_str(arena, task->assignment->front));
    if (!credentials || !*credentials)
        return n;
    argv[n++] = base_arena_printf(arena, "--tls-certificate=%s/own.pem", credentials);
    argv[n++] = base_arena_printf(arena, "--tls-key=%s/own.key", credentials);
    argv[n++] = "--client-keys";
    return n;
}

static const char **argv_make(const struct clu_agent_task *task, const struct places *places,
                              struct base_arena *arena)
{
    const struct clu_agent *agent = task->agent;
    const CLU_PB(JobSpec) *spec = task->assignment->spec;
    const char **argv = BASE_NEW_ARRAY(arena, const char *, spec->n_args + 24);
    size_t n = 0;

    argv[n++] = places->program;
    for (size_t i = 0; i < spec->n_args; i++)
        argv[n++] = clu_str(arena, spec->args[i]);
    argv[n++] = base_arena_printf(arena, "--listen=%s:%" PRIu32, agent->address, task->port);
    argv[n++] = getenv("STRATA_CREDENTIALS")
                    ? "--admin="
                    : base_arena_printf(arena, "--admin=%s:0", agent->address);
    argv[n++] = base_arena_printf(arena, "--names=%s", masters(agent, arena));
    argv[n++] = base_arena_printf(arena, "--cell=%s", agent->common->cell);
    argv[n++] = base_arena_printf(arena, "--task=%s/%" PRIu32, job_of(task, arena),
                                  task->assignment->index);
    argv[n++] = base_arena_printf(arena, "--zone=%s", agent->common->zone);
    argv[n++] = base_arena_printf(arena, "--machine=%s", agent->common->machine);
    argv[n++] = base_arena_printf(arena, "--run=%s", task->run_name);
    argv[n++] = base_arena_printf(arena, "--data-dir=%s", places->data_dir);
    argv[n++] = base_arena_printf(arena, "--port-file=%s", places->port_file);
    if (getenv("STRATA_CREDENTIALS"))
        argv[n++] = base_arena_printf(arena, "--zones=%s/zones", getenv("STRATA_CREDENTIALS"));
    if (task->assignment->front.len > 0)
        n += front_flags(task, arena, argv + n);
    argv[n] = NULL;
    return argv;
}

/* STRATA_TASK and STRATA_AGENT_DIR identify a process that is in no agent's state file
 * (agent_state.c, the strata command). */
static const char **environment_make(const struct clu_agent_task *task, struct base_arena *arena)
{
    const CLU_PB(JobSpec) *spec = task->assignment->spec;
    const char **environment = BASE_NEW_ARRAY(arena, const char *, spec->n_environment + 11);
    size_t n = 0;

    environment[n++] = base_arena_printf(arena, "STRATA_TASK=%s/%" PRIu32, job_of(task, arena),
                                         task->assignment->index);
    environment[n++] = base_arena_printf(arena, "STRATA_RUN=%s", task->run_name);
    environment[n++] = base_arena_printf(arena, "STRATA_AGENT_DIR=%s", task->agent->dir);
    environment[n++] =
        base_arena_printf(arena, "STRATA_START_ORDER=%" PRIu32, task->assignment->start_order);
    environment[n++] = base_arena_printf(arena, "STRATA_CELL_ID=%s", task->agent->cell_id);
    environment[n++] = base_arena_printf(arena, "STRATA_RACK=%s", task->agent->config->rack);
    environment[n++] =
        base_arena_printf(arena, "STRATA_INCARNATION=%" PRIu64, task->assignment->incarnation);
    environment[n++] =
        base_arena_printf(arena, "STRATA_MEMORY_LIMIT=%" PRIu64, clu__agent_memory_limit(task));
    environment[n++] =
        base_arena_printf(arena, CH_MEMORY_SHARE "=%" PRIu64, clu__agent_memory_share(task));
    environment[n++] = base_arena_printf(arena, CH_CONTAINER "=%s", task->agent->host.container);
    for (size_t i = 0; i < spec->n_environment; i++)
        environment[n++] = clu_str(arena, spec->environment[i]);
    environment[n] = NULL;
    return environment;
}

static CH_WAITS struct base_status stale_put_aside(struct ch_env *env, const char *folder,
                                                   uint64_t data, struct base_arena *arena)
{
    const char *aside = base_arena_printf(arena, "%s.before-%" PRIu64, folder, data);
    struct base_status status = ch_file_rename(env, folder, aside);

    if (!base_failed(status))
        ch_event(env, CH_LOG_WARN,
                 "moved %s to %s: its task had left this machine for good, and now begins with an "
                 "empty directory",
                 folder, aside);
    return base_status_unless(status, BASE_NOT_FOUND);
}

/* A pinned task may have been on this machine before, have left for good, and now come back. Then
 * others have replaced what it kept here, and it must begin with an empty folder. FOLDER.data has
 * the number of what the folder holds. Numbers only grow, so only a smaller one proves that the
 * folder is stale. A folder without a number is the task's own: it is from before the task had a
 * pin, or from a version that did not number pins. */
struct base_status clu__agent_folder_claim(struct ch_env *env, const char *folder, uint64_t data,
                                           struct base_arena *arena)
{
    const char *path = base_arena_printf(arena, "%s.data", folder);
    struct base_buf text = { 0 };
    struct base_status status = ch_file_read_all(env, path, 64, &text);
    uint64_t has = strtoull(base_bytes_cstr(arena, base_buf_bytes(&text)), NULL, 10);

    base_buf_free(&text);
    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    if (has >= data)
        return BASE_STATUS_OK;
    if (has > 0)
        BASE_TRY(stale_put_aside(env, folder, data, arena));
    BASE_TRY(ch_dir_make(env, folder));
    return ch_file_write_all(env, path,
                             base_bytes_str(base_arena_printf(arena, "%" PRIu64 "\n", data)));
}

static CH_WAITS struct base_status folders_make(struct clu_agent *agent,
                                                const struct places *places, uint64_t data,
                                                struct base_arena *arena)
{
    BASE_TRY(clu__agent_disk_check(agent, places->disk));
    if (data > 0)
        BASE_TRY(clu__agent_folder_claim(agent->env, places->data_dir, data, arena));
    BASE_TRY(ch_dir_make(agent->env, places->data_dir));
    BASE_TRY(ch_dir_make(agent->env, base_arena_printf(arena, "%s/run", agent->dir)));
    BASE_TRY(ch_dir_make(agent->env, base_arena_printf(arena, "%s/logs", agent->dir)));
    struct base_status status =
        ch_file_remove(agent->env, places->port_file); /* the last process's */

    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status clu__agent_spawn(struct clu_agent_task *task, struct clu_agent_run *run)
{
    struct clu_agent *agent = task->agent;
    struct base_arena arena = { 0 };
    struct places places = { .program = clu__agent_program(task, &arena) };
    struct ch_process_spec spec;
    struct base_status status;
    bool front = task->assignment->front.len > 0;
    uint64_t data = task->assignment->data;

    places.disk = clu_str(&arena, task->assignment->disk);
    places.data_dir = clu__agent_data_dir(task, &arena);
    places.port_file = port_path(task, &arena);
    places.log = clu__agent_log_path(task, &arena);
    spec = (struct ch_process_spec){
        .argv = argv_make(task, &places, &arena),
        .environment = environment_make(task, &arena),
        .directory = places.data_dir,
        .log_path = places.log,
        .cgroups = clu__agent_limits_prepare(task, &arena),
        .die_with_parent = getenv(CH_EMULATOR) != NULL, /* a killed emulator leaves no process */
        .own_session = true,
    };
    status = folders_make(agent, &places, data, &arena);
    if (front)
        clu__agent_rivals_kill(task);
    if (!base_failed(status))
        status = ch_process_start(agent->env, &spec, &run->process);
    base_arena_free(&arena);
    return status;
}

/* "listen\nadmin\nfront\n" */
struct base_status clu__agent_ports_read(struct clu_agent_task *task)
{
    struct base_arena arena = { 0 };
    struct base_buf text = { 0 };
    char *at, *endpoint, *admin;
    struct base_status status;

    status = ch_file_read_all(task->agent->env, port_path(task, &arena), 4096, &text);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
    } else if (!base_failed(status)) {
        base_buf_put_u8(&text, 0);
        at = (char *)text.data;
        endpoint = strsep(&at, "\n");
        admin = at ? strsep(&at, "\n") : NULL;
        clu__str_set(&task->endpoint, base_bytes_str(endpoint));
        clu__str_set(&task->admin, base_bytes_str(admin ? admin : ""));
    }
    base_buf_free(&text);
    base_arena_free(&arena);
    return status;
}
