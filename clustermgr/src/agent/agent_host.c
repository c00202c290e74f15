/* agent_host.c: what the machine gives its tasks: capacity, ports, disks, and limits by the kernel.
 * A machine that cannot limit its tasks says so once, and runs them without. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "agent.h"
#include "chassis/degraded.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "clustermgr/per_machine.h"

enum {
    SYSTEM_SHARE =
        16,          /* one part in so many of the memory is for kernel, agent and clustermaster */
    LOCAL_TASKS = 3, /* of a job with caches, in a local cluster of the default size */
    SMALL_HOST_MIB = 12 << 10,
    USUAL_RESERVATION_MIB = 1024, /* the largest in jobs/ */
    DIAL_MS = 100,
    REMOVE_TRIES = 50,
    REMOVE_MS = 10
};

/* ---- the start ---- */

/* 0 for a disk that has failed, because the machine must start with its others. */
static CH_WAITS uint64_t disk_size(struct clu_agent *agent, const char *folder)
{
    uint64_t total = 0, available;

    return base_status_drop(ch_disk_space(agent->env, folder, &total, &available)) == BASE_OK
               ? total
               : 0;
}

static void limits_open(struct clu_agent *agent, const struct clu_host *found)
{
    struct base_status status;

    clu_cgroups_sweep(agent->dir);
    status = clu_cgroups_open(found, agent->dir, &agent->host.arena, &agent->host.cgroups);
    agent->host.limited = !base_failed(status);
    if (base_failed(status))
        ch_warn(agent->env, "tasks run without limits on CPU and memory: %s",
                base_status_text(&status));
    base_status_free(&status);
}

/* A local machine of the default size offers its memory only so that all tasks are placed. */
static bool is_nominal(const struct clu_agent *agent)
{
    return !getenv("STRATA_CREDENTIALS") && agent->config->memory == (uint64_t)CLU_NOMINAL_GIB
                                                                         << 30;
}

/* Of all machines of a local cluster together. 0: this is another kind of cluster. */
static uint64_t local_memory(void)
{
    const char *text = getenv(CLU_LOCAL_MEMORY);

    return text ? strtoull(text, NULL, 10) : 0;
}

static const char *container_text(const struct clu_host *found, struct base_arena *arena)
{
    const char *cgroup = clu_host_container(found, arena);

    if (!cgroup || found->memory_bytes >> 20 > SMALL_HOST_MIB)
        return "";
    return base_arena_printf(arena, "%" PRIu64 ":%s/memory.stat", found->memory_bytes, cgroup);
}

struct base_status clu__agent_host_open(struct clu_agent *agent)
{
    const struct clu_agent_config *config = agent->config;
    struct clu_agent_host *host = &agent->host;
    struct clu_host found = { 0 };
    const char **disks = NULL;
    bool detects = !config->memory || is_nominal(agent);

    BASE_TRY(clu_disks_parse(config->disks, &host->arena, &disks));
    host->disks = disks;
    if (*config->ports)
        BASE_TRY(clu_ports_parse(config->ports, &host->port_first, &host->port_last));
    host->port_next = host->port_first;
    if (config->cpu_millis <= 0 || detects || config->limits || local_memory())
        found = clu_host_detect("/proc/self", &host->arena);
    host->cpu_millis = config->cpu_millis > 0 ? (uint64_t)config->cpu_millis : found.cpu_millis;
    host->memory_bytes =
        config->memory ? config->memory : found.memory_bytes - found.memory_bytes / SYSTEM_SHARE;
    host->container = container_text(&found, &host->arena);
    host->detected_bytes = detects ? found.memory_bytes : 0;
    host->disk_bytes = config->disk ? config->disk : disk_size(agent, agent->dir);
    for (; !config->disk && *disks; disks++)
        host->disk_bytes += disk_size(agent, *disks);
    if (config->limits)
        limits_open(agent, &found);
    return BASE_STATUS_OK;
}

/* ---- ports and disks ---- */

static bool port_given(const struct clu_agent *agent, uint32_t port)
{
    const struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->port == port)
        return true;
    return false;
}

/* Ports are given in turn, so callers with an old address seldom reach another task. 0: tasks have
 * all of them. */
static uint32_t port_next(struct clu_agent *agent)
{
    struct clu_agent_host *host = &agent->host;

    for (uint32_t tries = 0; tries <= host->port_last - host->port_first; tries++) {
        uint32_t port = host->port_next;

        host->port_next = port < host->port_last ? port + 1 : host->port_first;
        if (!port_given(agent, port))
            return port;
    }
    return 0;
}

static CH_WAITS bool port_answers(struct clu_agent *agent, uint32_t port)
{
    char address[300];
    struct ch_dial dial = { .address = address, .attempts = 1 };

    snprintf(address, sizeof(address), "%s:%" PRIu32, agent->address, port);
    ch_dial(agent->env, &dial, 1, DIAL_MS * CH_MS);
    return dial.failed < dial.attempts;
}

/* It skips the ports of other programs, because each would cost the task a longer backoff. A proxy
 * may answer at every port, so the task gets one in any case. */
struct base_status clu__agent_port_choose(struct clu_agent_task *task)
{
    struct clu_agent *agent = task->agent;
    const struct clu_agent_host *host = &agent->host;

    if (!host->port_first || (task->port >= host->port_first && task->port <= host->port_last))
        return BASE_STATUS_OK;
    for (uint32_t tries = 0; tries <= host->port_last - host->port_first; tries++) {
        task->port = 0;
        task->port = port_next(agent);
        if (!task->port)
            return base_status_make(
                BASE_RESOURCE_EXHAUSTED,
                "other tasks have all ports of %s; give the machine a wider range",
                agent->config->ports);
        if (!port_answers(agent, task->port))
            break;
    }
    return BASE_STATUS_OK;
}

/* A disk may outlive its cell. The cell's id keeps the next one out of the old folders. */
const char *clu__agent_data_dir(const struct clu_agent_task *task, struct base_arena *arena)
{
    const CLU_PB(Assignment) *assignment = task->assignment;
    const char *top =
        assignment->disk.len == 0
            ? base_arena_printf(arena, "%s/tasks", task->agent->dir)
            : base_arena_printf(arena, "%s/strata-%s", clu_str(arena, assignment->disk),
                                task->agent->cell_id);

    return base_arena_printf(arena, "%s/%s/%" PRIu32, top, clu_str(arena, assignment->spec->name),
                             assignment->index);
}

/* The agent never makes that folder: if the disk is not mounted, its data would fill another. */
struct base_status clu__agent_disk_check(struct clu_agent *agent, const char *disk)
{
    uint64_t total, available;

    return *disk ? base_status_wrap(ch_disk_space(agent->env, disk, &total, &available),
                                    "its disk is missing")
                 : BASE_STATUS_OK;
}

/* ---- limits ---- */

static const char *cgroup_name(const struct clu_agent_task *task, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s.%" PRIu32, clu_str(arena, task->assignment->spec->name),
                             task->assignment->index);
}

/* A job asks for the memory that it usually needs, and a burst of large requests takes more. So the
 * default limit is far above that, and stops only a task that runs away (ADR 0014). The tasks
 * that share a port divide it. */
static struct clu_limits limits_of(const struct clu_agent_task *task)
{
    const CLU_PB(JobSpec) *spec = task->assignment->spec;
    const struct clu_agent_host *host = &task->agent->host;
    uint32_t tasks =
        clu_job_shares_port(spec) ? clu_tasks_per_machine(host->cpu_millis, host->memory_bytes) : 1;
    struct clu_limits limits = { .memory_max = spec->memory_limit };

    if (spec->resources) {
        limits.cpu_millis = spec->resources->cpu_millis;
        limits.memory_bytes = spec->resources->memory_bytes;
    }
    if (!limits.memory_max)
        limits.memory_max = MAX(2 * limits.memory_bytes, host->memory_bytes / 2 / tasks);
    return limits;
}

/* A job's tasks divide three quarters of the host. Their caches take under half of that. */
static uint64_t local_share(const struct clu_agent_task *task)
{
    return local_memory() / 4 * 3 / MAX(LOCAL_TASKS, task->assignment->spec->tasks);
}

/* A small host is full long before one task has the default limit. So tasks refuse load at this
 * lower limit, which the kernel does not enforce. UINT64_MAX: the host is large, or an operator has
 * sized the machine or the job. */
static uint64_t small_host_limit(const struct clu_agent_task *task)
{
    uint64_t host = task->agent->host.detected_bytes;

    if (!host || host >> 20 > SMALL_HOST_MIB || task->assignment->spec->memory_limit ||
        limits_of(task).memory_bytes >> 20 > USUAL_RESERVATION_MIB)
        return UINT64_MAX;
    return local_memory() ? local_share(task) : host / 2;
}

/* Whether load has brought more tasks of the job than the machine runs when it is idle. */
static bool is_extra(const struct clu_agent_task *task)
{
    const CLU_PB(JobSpec) *spec = task->assignment->spec;
    const struct clu_agent_host *host = &task->agent->host;
    const struct clu_agent_task *other;
    uint32_t tasks = 0;

    TAILQ_FOREACH(other, &task->agent->tasks, entry)
    tasks += other->wanted &&
             base_bytes_eq(ch_bytes_of(other->assignment->spec->name), ch_bytes_of(spec->name));
    return clu_job_shares_port(spec) &&
           tasks > clu_tasks_per_machine(host->cpu_millis, host->memory_bytes);
}

/* A local machine of the default size goes by its host. */
uint64_t clu__agent_memory_share(const struct clu_agent_task *task)
{
    uint64_t share = limits_of(task).memory_max;

    if (is_extra(task) && !task->assignment->spec->memory_limit)
        share /= 2;
    if (is_nominal(task->agent) && !task->assignment->spec->memory_limit)
        share = local_memory() ? local_share(task) : (uint64_t)CH_USUAL_SHARE_MIB << 20;
    return MIN(share, clu__agent_memory_limit(task));
}

uint64_t clu__agent_memory_limit(const struct clu_agent_task *task)
{
    const struct clu_agent *agent = task->agent;
    bool has_own = agent->host.limited || task->assignment->spec->memory_limit;
    uint64_t most = MIN(agent->host.memory_bytes, small_host_limit(task));

    return has_own ? MIN(limits_of(task).memory_max, most) : most;
}

const char **clu__agent_limits_prepare(struct clu_agent_task *task, struct base_arena *arena)
{
    const struct clu_agent_host *host = &task->agent->host;
    struct clu_limits limits = limits_of(task);
    const char *name = cgroup_name(task, arena);

    if (!host->limited ||
        base_status_drop(clu_cgroup_set(&host->cgroups, name, &limits)) != BASE_OK)
        return NULL; /* clu__agent_limits_apply tells of a failure */
    return clu_cgroup_entries(&host->cgroups, name, arena);
}

void clu__agent_limits_apply(struct clu_agent_task *task)
{
    const struct clu_agent_host *host = &task->agent->host;
    struct clu_limits limits = limits_of(task);
    struct base_arena arena = { 0 };
    struct base_status status;
    const char *name;

    if (!host->limited)
        return;
    name = cgroup_name(task, &arena);
    status = clu_cgroup_set(&host->cgroups, name, &limits);
    if (!base_failed(status))
        status = clu_cgroup_enter(&host->cgroups, name, task->pid);
    if (base_failed(status))
        ch_trouble_ahead(task->agent->env, name, "runs without limits: %s",
                         base_status_text(&status));
    base_status_free(&status);
    base_arena_free(&arena);
}

void clu__agent_limits_end(struct clu_agent_task *task)
{
    const struct clu_agent_host *host = &task->agent->host;
    struct ch_env *env = task->agent->env;
    struct base_arena arena = { 0 };
    const char *name;

    if (!host->limited)
        return;
    name = cgroup_name(task, &arena);
    ch_trouble_over(env, name);
    if (clu_cgroup_out_of_memory(&host->cgroups, name))
        clu__str_set(&task->last_exit,
                     base_bytes_str(base_arena_printf(
                         &arena, "killed: out of memory (its limit is %" PRIu64 " MiB)",
                         limits_of(task).memory_max >> 20)));
    for (int i = 0; !clu_cgroup_remove(&host->cgroups, name) && i < REMOVE_TRIES; i++)
        ch_sleep_until(env, ch_in(env, REMOVE_MS * CH_MS));
    base_arena_free(&arena);
}

/* ---- all processes ---- */

const char *clu__agent_master_at(struct clu_agent *agent, const char *host,
                                 struct base_arena *arena)
{
    char *masters = base_arena_strdup(arena, agent->masters), *master;

    while ((master = strsep(&masters, ",")))
        if (strncmp(master, host, strlen(host)) == 0 && master[strlen(host)] == ':')
            break;
    return master;
}

struct clu_agent_process *clu__agent_processes(struct clu_agent *agent, struct base_arena *arena,
                                               size_t *count)
{
    const char *master = clu__agent_master_at(agent, agent->address, arena);
    const char *machine = agent->common->machine;
    const struct clu_agent_task *task;
    struct clu_agent_process *all =
        BASE_NEW_ARRAY(arena, struct clu_agent_process, agent->task_count + 2);
    struct clu_agent_process *next = all;
    *next++ =
        (struct clu_agent_process){ "clusteragent", base_arena_printf(arena, "agent:%s", machine),
                                    agent->endpoint, UINT64_MAX };
    if (master)
        *next++ = (struct clu_agent_process){ "clustermaster",
                                              base_arena_printf(arena, "master:%s", machine),
                                              master, UINT64_MAX };
    for (task = TAILQ_FIRST(&agent->tasks); task; task = TAILQ_NEXT(task, entry), next++) {
        next->job = clu_str(arena, task->assignment->spec->name);
        next->name = base_arena_printf(arena, "%s/%" PRIu32, next->job, task->assignment->index);
        next->address = base_arena_strdup(arena, task->endpoint);
        next->memory_max =
            agent->host.limited ? limits_of(task).memory_max : small_host_limit(task);
    }
    *count = (size_t)(next - all);
    return all;
}
