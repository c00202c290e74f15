/* agent.c: the clusteragent of a machine. It runs the tasks that the clustermaster assigns to the
 * machine, and reports how they are.
 *
 * Invariants
 * 1. Tasks live on without the agent: each has a Unix session of its own, and the next agent adopts
 * it from the state file.
 * 2. Tasks live on without the clustermaster: the agent keeps running what it was last told to run.
 * 3. The agent obeys one cell (cell_id). A clustermaster of another cell, or one that has lost its
 * data, cannot make it stop everything.
 * 4. Only a task's own fiber starts and stops its process (agent_task.c).
 *
 * Fibers: one for each task; `assignments` receives what to run; `reports` sends changes and
 * heartbeats; `logs` rotates. A stop cancels and joins them; processes stay. */
#include "agent.h"

#include <signal.h>
#include <stdlib.h>

#include "chassis/audit.h"
#include "chassis/log.h"
#include "chassis/startup.h"
#include "chassis/tick.h"
#include "chassis/version.h"
#include "chassis/usage.h"

enum {
    REPORT_TIMEOUT_MS = 2000,
    RETRY_MS = 200,
    STREAM_MS = 60000,
    QUIET_MS = 60000,
    DRAIN_POLL_MS = 20
};

#define KEY(field, name, type, fallback, doc) \
    CH_CONFIG(clu_agent_config, field, name, type, fallback, doc)
static const struct ch_config_key keys[] = {
    KEY(rack, "rack", CH_CONFIG_STRING, "", "this machine's rack"),
    KEY(bin_dir, "bin-dir", CH_CONFIG_STRING, "",
        "directory of the jobs' binaries; empty: the agent's own"),
    KEY(cpu_millis, "cpu-millis", CH_CONFIG_INT, "4000",
        "thousandths of a core that tasks may ask for; 0: detected"),
    KEY(memory, "memory", CH_CONFIG_SIZE, "8GiB", "memory that tasks may ask for; 0: detected"),
    KEY(disk, "disk", CH_CONFIG_SIZE, "16GiB", "disk space that tasks may ask for; 0: detected"),
    KEY(disks, "disks", CH_CONFIG_STRING, "",
        "one directory for each disk, A,B,...; empty: --data-dir"),
    KEY(ports, "ports", CH_CONFIG_STRING, "", "port range for tasks, FIRST-LAST; empty: any"),
    KEY(limits, "limits", CH_CONFIG_BOOL, "false",
        "enforce each task's CPU and memory with cgroups"),
    KEY(log_bytes, "log-bytes", CH_CONFIG_SIZE, "16MiB",
        "size at which a task's log is rotated; one old file is kept"),
    KEY(history_bytes, "history-bytes", CH_CONFIG_SIZE, "64MiB",
        "disk space for six hours of this machine's metrics; 0: none"),
    KEY(ballast_dir, "ballast-dir", CH_CONFIG_STRING, "",
        "directory of the ballast file, which reserves disk space; empty: no disk gets such a "
        "file"),
    KEY(ballast_bytes, "ballast-bytes", CH_CONFIG_SIZE, "1GiB",
        "size of each disk's ballast file, whose space is released when the disk is full; at most "
        "12 % of the disk"),
};

/* ---- tasks ---- */

struct clu_agent_task *clu__agent_task_find(struct clu_agent *agent, struct base_bytes job,
                                            uint32_t index)
{
    struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->assignment->index == index &&
        base_bytes_eq(ch_bytes_of(task->assignment->spec->name), job))
        return task;
    return NULL;
}

void clu__agent_task_assign(struct clu_agent_task *task, const CLU_PB(Assignment) * assignment)
{
    struct base_arena arena = { 0 };

    task->assignment = (void *)ch_proto_copy(&assignment->base, &arena);
    base_arena_free(&task->arena);
    task->arena = arena;
}

struct clu_agent_task *clu__agent_task_new(struct clu_agent *agent,
                                           const CLU_PB(Assignment) * assignment)
{
    struct clu_agent_task *task = base_calloc(1, sizeof(*task));

    task->agent = agent;
    task->wanted = true;
    task->state = CLU_TASK(STARTING);
    clu__str_set(&task->endpoint, BASE_BYTES_EMPTY);
    clu__str_set(&task->admin, BASE_BYTES_EMPTY);
    clu__str_set(&task->last_exit, BASE_BYTES_EMPTY);
    clu__str_set(&task->run_name, BASE_BYTES_EMPTY);
    clu__agent_task_assign(task, assignment);
    TAILQ_INSERT_TAIL(&agent->tasks, task, entry);
    agent->task_count++;
    return task;
}

void clu__agent_task_free(struct clu_agent_task *task)
{
    TAILQ_REMOVE(&task->agent->tasks, task, entry);
    task->agent->task_count--;
    base_arena_free(&task->arena);
    free(task->endpoint);
    free(task->admin);
    free(task->last_exit);
    free(task->run_name);
    free(task);
}

void clu__agent_dirty(struct clu_agent *agent)
{
    agent->dirty = true;
    ch_cond_signal(&agent->report);
}

void clu__agent_run_ended(struct clu_agent_task *task)
{
    struct clu_agent *agent = task->agent;

    if (!*task->run_name)
        return;
    if (agent->ended_count == CLU_ENDED_RUNS_MAX) {
        free(agent->ended_runs[0]);
        memmove(agent->ended_runs, agent->ended_runs + 1,
                --agent->ended_count * sizeof(agent->ended_runs[0]));
        agent->ended_dropped++;
    }
    agent->ended_runs[agent->ended_count++] = base_strdup(task->run_name);
    clu__str_set(&task->run_name, BASE_BYTES_EMPTY);
    clu__agent_dirty(agent);
}

/* The master now knows the first `count` runs of the report. Some may have been dropped since. */
static void ended_runs_known(struct clu_agent *agent, size_t count)
{
    count = count > agent->ended_dropped ? count - agent->ended_dropped : 0;
    for (size_t i = 0; i < count; i++)
        free(agent->ended_runs[i]);
    agent->ended_count -= count;
    memmove(agent->ended_runs, agent->ended_runs + count,
            agent->ended_count * sizeof(agent->ended_runs[0]));
}

static void task_begin(struct clu_agent *agent, struct clu_agent_task *task)
{
    struct base_status status = ch_gate_spawn(&agent->gate, "task", clu__agent_task_fiber, task);

    if (!base_failed(status))
        return;
    /* The next full set of assignments tries again. */
    ch_warn(agent->env, "task %.*s: %s", BASE_FMT(ch_bytes_of(task->assignment->spec->name)),
            base_status_text(&status));
    base_status_free(&status);
    clu__agent_task_free(task);
}

bool clu__agent_task_held(const struct clu_agent_task *task)
{
    return task->agent->draining && task->assignment->start_order >= task->agent->drain_order;
}

/* ---- assignments ---- */

static ch_time with_slack(const struct clu_agent *agent, int64_t ms)
{
    return ch_in(agent->env, ms * agent->slack * CH_MS);
}

static ch_time retry_time(const struct clu_agent *agent)
{
    return agent->slack > 1 ? with_slack(agent, RETRY_MS)
                            : ch_in(agent->env, ch_startup_pause(agent->env, RETRY_MS * CH_MS));
}

static bool assignment_same(const CLU_PB(Assignment) * a, const CLU_PB(Assignment) * b)
{
    return a->incarnation == b->incarnation && a->generation == b->generation &&
           base_bytes_eq(ch_bytes_of(a->front), ch_bytes_of(b->front));
}

static void assignments_apply(struct clu_agent *agent, const CLU_PB(Assignments) * assignments)
{
    struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    task->wanted = false;
    for (size_t i = 0; i < assignments->n_tasks; i++) {
        const CLU_PB(Assignment) *assignment = assignments->tasks[i];

        if (!assignment->spec)
            continue;
        task = clu__agent_task_find(agent, ch_bytes_of(assignment->spec->name), assignment->index);
        if (!task) {
            task_begin(agent, clu__agent_task_new(agent, assignment));
            continue;
        }
        task->wanted = true;
        if (!assignment_same(task->assignment, assignment))
            task->replaced = true;
        clu__agent_task_assign(task, assignment);
    }
    TAILQ_FOREACH(task, &agent->tasks, entry)
    ch_cond_broadcast(&task->changed);
    clu__agent_dirty(agent);
}

/* The clustermasters may be others than when this agent started. */
static void masters_take(struct clu_agent *agent, const CLU_PB(Assignments) * event,
                         struct base_arena *arena)
{
    const char *all = "";

    ch_leader_learn(agent->master, event->masters, event->n_masters);
    for (size_t i = 0; i < event->n_masters; i++)
        all = base_arena_printf(arena, "%s%s%s", all, i ? "," : "",
                                clu_str(arena, event->masters[i]));
    if (event->n_masters > 0)
        clu__str_set(&agent->masters, base_bytes_str(all));
}

/* Applies the assignments of one stream, until the stream ends. */
static CH_WAITS struct base_status assignments_stream(struct clu_agent *agent)
{
    CLU_PB(WatchAssignmentsRequest) request;
    struct ch_leader_stream *stream = NULL;
    struct base_arena arena = { 0 };
    struct base_status status;

    strata__clustermgr__v1__watch_assignments_request__init(&request);
    request.machine = ch_data_str(agent->common->machine);
    status = ch_leader_open(agent->master, CLU_METHOD(cell, CELL__WATCH_ASSIGNMENTS), &request,
                            with_slack(agent, STREAM_MS), &stream);
    if (base_failed(status))
        return status;
    while (!base_failed(status)) {
        CLU_PB(Assignments) *event = NULL;

        base_arena_reset(&arena);
        status = ch_leader_recv(stream, &arena, (void **)&event);
        if (base_failed(status) || !event)
            break;
        masters_take(agent, event, &arena);
        if (!event->full)
            continue;
        if (*agent->cell_id && !base_bytes_eq_str(ch_bytes_of(event->cell_id), agent->cell_id)) {
            status = base_status_make(
                BASE_FAILED_PRECONDITION,
                "the clustermaster has cluster id %.*s, this agent %s: assignments are ignored",
                BASE_FMT(ch_bytes_of(event->cell_id)), agent->cell_id);
            break;
        }
        clu__str_set(&agent->cell_id, ch_bytes_of(event->cell_id));
        assignments_apply(agent, event);
    }
    base_arena_free(&arena);
    ch_leader_close(stream);
    return status;
}

static void assignments_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    ch_time quiet_until = 0; /* a machine that is cut off for weeks must not fill its log */

    while (!ch_cancelled()) {
        struct base_status status = assignments_stream(agent);

        if (base_failed(status) && status.code != BASE_CANCELLED &&
            status.code != BASE_DEADLINE_EXCEEDED && status.code != BASE_NOT_FOUND &&
            ch_now(agent->env) >= quiet_until) {
            ch_info(agent->env, "assignments: %s", base_status_text(&status));
            quiet_until = ch_in(agent->env, QUIET_MS * CH_MS);
        }
        base_status_free(&status);
        if (ch_sleep_until(agent->env, retry_time(agent)) != CH_TIMEOUT)
            return;
    }
}

/* ---- reports ---- */

static CLU_PB(Task) * task_message(const struct clu_agent_task *task, struct base_arena *arena)
{
    CLU_PB(Task) *out = CLU_NEW(arena, Task, task);

    out->job = ch_data_of(base_bytes_dup(arena, ch_bytes_of(task->assignment->spec->name)));
    out->index = task->assignment->index;
    out->incarnation = task->assignment->incarnation;
    out->generation = task->assignment->generation;
    out->state = task->state;
    out->endpoint = clu_data(arena, task->endpoint);
    out->admin = clu_data(arena, task->admin);
    out->healthy = task->healthy;
    out->restarts = task->restarts;
    out->last_exit = clu_data(arena, task->last_exit);
    out->pid = task->run ? task->pid : 0;
    out->cpu_millis_used = task->cpu_millis_used;
    out->memory_bytes_used = task->memory_bytes_used;
    out->thread_busy_millis = task->thread.busy_millis;
    out->thread_starved_millis = task->thread.starved_millis;
    return out;
}

static CLU_PB(ReportRequest) * report_message(struct clu_agent *agent, struct base_arena *arena)
{
    CLU_PB(ReportRequest) *out = CLU_NEW(arena, ReportRequest, report_request);
    struct clu_agent_task *task;

    out->level = ch_program_level();
    out->machine = CLU_NEW(arena, Machine, machine);
    out->machine->name = ch_data_str(agent->common->machine);
    out->machine->address = ch_data_str(agent->address);
    out->machine->zone = ch_data_str(agent->common->zone);
    out->machine->rack = ch_data_str(agent->config->rack);
    out->machine->agent = ch_data_str(agent->endpoint);
    out->machine->capacity = CLU_NEW(arena, Resources, resources);
    out->machine->capacity->cpu_millis = agent->host.cpu_millis;
    out->machine->capacity->memory_bytes = agent->host.memory_bytes;
    out->machine->capacity->disk_bytes = agent->host.disk_bytes;
    out->machine->disks = ch_data_str(agent->config->disks);
    out->tasks = BASE_NEW_ARRAY(arena, CLU_PB(Task) *, agent->task_count + 1);
    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->wanted && !task->replaced && !task->unchecked) /* only what runs as assigned */
        out->tasks[out->n_tasks++] = task_message(task, arena);
    agent->metrics.tasks->value = (int64_t)agent->task_count;
    out->ended_runs = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, agent->ended_count + 1);
    for (size_t i = 0; i < agent->ended_count; i++)
        out->ended_runs[out->n_ended_runs++] = clu_data(arena, agent->ended_runs[i]);
    agent->ended_dropped = 0;
    out->probes = clu__probes_report(agent, arena);
    return out;
}

static ch_time usage_interval(const struct clu_agent *agent)
{
    const struct clu_agent_task *task;
    uint32_t ms = CLU_USAGE_MS;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (clu_usage_ms(task->assignment->spec) < ms)
        ms = clu_usage_ms(task->assignment->spec);
    return ms * CH_MS;
}

/* Reports must not wait for this, because a disk that hangs may hold all helper threads. */
static void usage_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    ch_time read_at = 0;

    do {
        if (ch_now(agent->env) >= read_at + usage_interval(agent)) {
            clu__agent_usage_read(agent);
            read_at = ch_now(agent->env);
        }
    } while (ch_sleep_until(agent->env, ch_next_tick(agent->env, CLU_REPORT_MS * CH_MS)) ==
             CH_TIMEOUT);
}

static void reports_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    struct base_arena arena = { 0 };
    ch_time heartbeat = 0;
    bool failing = false;

    while (!ch_cancelled()) {
        struct ch_leader_options options = { 0 };
        CLU_PB(ReportReply) *reply = NULL;
        CLU_PB(ReportRequest) * request;
        struct base_status status;

        if (!agent->dirty && ch_now(agent->env) < heartbeat) {
            if (ch_cond_wait(&agent->report, heartbeat) == CH_CANCELLED)
                break;
            continue;
        }
        base_arena_reset(&arena);
        agent->dirty = false;
        heartbeat = ch_next_tick(agent->env, CLU_REPORT_MS * CH_MS * agent->slack);
        options.deadline = with_slack(agent, REPORT_TIMEOUT_MS);
        request = report_message(agent, &arena);
        status = ch_leader_call(agent->master, CLU_METHOD(cell, CELL__REPORT), request, &options,
                                &arena, (void **)&reply);
        if (!base_failed(status)) {
            agent->slack = clu_slack_of(reply);
            ch_leader_set_slack(agent->master, agent->slack);
            ended_runs_known(agent, request->n_ended_runs);
            clu__agent_version_accepted(agent);
            clu__probes_reported(agent, reply);
        }
        if (base_failed(status) && !failing && !ch_cancelled())
            ch_warn(agent->env, "report: %s", base_status_text(&status));
        failing = base_failed(status);
        base_status_free(&status);
        if (!failing)
            continue;
        agent->dirty = true;
        if (ch_sleep_until(agent->env, retry_time(agent)) != CH_TIMEOUT)
            break;
    }
    base_arena_free(&arena);
}

/* ---- what it answers ---- */

static CH_WAITS struct base_status signal_task(void *self, struct ch_call *call,
                                               const void *message, void **out)
{
    struct clu_agent *agent = self;
    const CLU_PB(SignalTaskRequest) *request = message;
    CLU_PB(SignalTaskReply) *reply =
        CLU_NEW(ch_call_arena(call), SignalTaskReply, signal_task_reply);
    struct clu_agent_task *task =
        clu__agent_task_find(agent, ch_bytes_of(request->job), request->index);

    if (!task || !task->run || task->run->exited)
        return base_status_make(BASE_NOT_FOUND, "task %s/%u has no process on this machine",
                                base_bytes_show(ch_call_arena(call), ch_bytes_of(request->job), 64),
                                request->index);
    if (request->signal <= 0 || request->signal >= NSIG)
        return base_status_make(BASE_INVALID_ARGUMENT, "there is no signal %d", request->signal);
    reply->pid = task->pid;
    *out = reply;
    return ch_process_signal(task->run->process, request->signal);
}

/* A machine is stopped by a call for each start order. Only the first is recorded, and before any
 * task stops, because the clustermasters that keep the log may be about to stop too. */
static CH_WAITS void drain_record(struct clu_agent *agent, struct ch_call *call)
{
    struct ch_audit_call facts;

    if (!ch_audit_person(call, &facts))
        return;
    facts.resource = agent->common->machine;
    facts.once = CH_AUDIT_ONCE_PER_CALLER;
    ch_audit_record(agent->env, &facts, BASE_OK);
}

static CH_WAITS struct base_status drain(void *self, struct ch_call *call, const void *message,
                                         void **out)
{
    struct clu_agent *agent = self;
    const CLU_PB(DrainRequest) *request = message;
    CLU_PB(DrainReply) *reply = CLU_NEW(ch_call_arena(call), DrainReply, drain_reply);
    struct clu_agent_task *task;
    bool running = true;

    drain_record(agent, call);
    if (!agent->draining)
        clu__agent_figures_save(agent); /* while the tasks still answer */
    if (!agent->draining || request->start_order < agent->drain_order)
        agent->drain_order = request->start_order;
    agent->draining = true;
    TAILQ_FOREACH(task, &agent->tasks, entry)
    ch_cond_broadcast(&task->changed);
    while (running) {
        running = false;
        reply->stopped = reply->start_order_max = 0;
        TAILQ_FOREACH(task, &agent->tasks, entry)
        {
            bool held = clu__agent_task_held(task);

            running |= held && task->run;
            reply->stopped += held;
            if (task->assignment->start_order > reply->start_order_max)
                reply->start_order_max = task->assignment->start_order;
        }
        if (running &&
            ch_sleep_until(agent->env, ch_in(agent->env, DRAIN_POLL_MS * CH_MS)) == CH_CANCELLED)
            return base_status_make(BASE_CANCELLED, "drain: tasks are still stopping");
    }
    *out = reply;
    return BASE_STATUS_OK;
}

/* ---- start and stop ---- */

static void metrics_init(struct clu_agent *agent)
{
    struct ch_env *env = agent->env;

    agent->metrics.starts =
        ch_counter(env, "strata_clusteragent_task_starts_total", "", "Processes started.");
    agent->metrics.exits =
        ch_counter(env, "strata_clusteragent_task_exits_total", "", "Processes that ended.");
    agent->metrics.adoptions =
        ch_counter(env, "strata_clusteragent_task_adoptions_total", "",
                   "Running tasks that the agent took over after its own restart.");
    agent->metrics.health_failures =
        ch_counter(env, "strata_clusteragent_health_failures_total", "", "Health checks failed.");
    agent->metrics.tasks = ch_gauge(env, "strata_clusteragent_tasks", "", "Tasks on this machine.");
}

static CH_WAITS void agent_stop(void *self)
{
    struct clu_agent *agent = self;

    ch_gate_stop(&agent->gate);
    clu__agent_figures_close(agent->figures);
    while (!TAILQ_EMPTY(&agent->tasks))
        clu__agent_task_free(TAILQ_FIRST(&agent->tasks));
    base_arena_free(&agent->host.arena);
    if (agent->doors)
        ch_name_watch_free(agent->doors);
    clu__probes_free(&agent->probes);
    free(agent->address);
    free(agent->cell_id);
    free(agent->masters);
    for (size_t i = 0; i < agent->ended_count; i++)
        free(agent->ended_runs[i]);
    free(agent);
}

static CH_WAITS struct base_status agent_start(const struct ch_service_start *start, void **self)
{
    struct clu_agent *agent = base_calloc(1, sizeof(*agent));

    ch_usage_covers_parent(start->env); /* the machine's init */
    agent->env = start->env;
    agent->config = start->config;
    agent->common = start->common;
    agent->server = start->server;
    agent->endpoint = "";
    agent->dir = start->common->data_dir;
    agent->address = base_bytes_strdup(clu_host_of(base_bytes_str(start->common->listen)));
    clu__str_set(&agent->cell_id, BASE_BYTES_EMPTY);
    clu__str_set(&agent->masters, base_bytes_str(start->common->names));
    TAILQ_INIT(&agent->tasks);
    ch_gate_init(&agent->gate, agent->env, "clusteragent");
    metrics_init(agent);
    *self = agent;
    if (!*start->common->names || !*start->common->machine || !*start->common->data_dir ||
        agent->dir[0] != '/' || agent->config->bin_dir[0] != '/') {
        agent_stop(agent);
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--names, --machine, --data-dir and --bin-dir must be given, the "
                                "directories as absolute "
                                "paths");
    }
    agent->master = ch_naming_masters(start->naming);
    agent->slack = 1;
    agent->probes.reported_at = ch_now(agent->env);
    clu__agent_versions_serve(agent, start);
    clu__agent_credentials_serve(agent, start->server);
    clu__agent_survivor_serve(agent, start->server);
    clu__agent_doors_open(agent, start->naming);
    clu__agent_figures_open(agent);
    ch_server_add_service(start->server, &strata__clustermgr__v1__agent__service);
    ch_server_handle(start->server, CLU_METHOD(agent, AGENT__SIGNAL_TASK), signal_task, agent);
    ch_server_handle(start->server, CLU_METHOD(agent, AGENT__READ_LOG), clu__agent_read_log, agent);
    ch_server_handle(start->server, CLU_METHOD(agent, AGENT__DRAIN), drain, agent);
    return BASE_STATUS_OK;
}

/* Runs once the server listens. Adopts the tasks that an earlier agent left running, then asks the
 * clustermaster what to run. */
static CH_WAITS struct base_status agent_serve(void *self)
{
    static const struct {
        const char *name;
        ch_fiber_fn *fn;
    } fibers[] = { { "assignments", assignments_fiber },
                   { "doors", clu__agent_doors_fiber },
                   { "usage", usage_fiber },
                   { "reports", reports_fiber },
                   { "credentials", clu__agent_credentials_fiber },
                   { "figures", clu__agent_figures_fiber },
                   { "ballast", clu__agent_ballast_fiber },
                   { "link probes", clu__probe_links_fiber },
                   { "disk probes", clu__probe_disk_fiber },
                   { "logs", clu__agent_logs_fiber } };
    struct clu_agent *agent = self;
    struct clu_agent_task *task, *next;
    struct base_status status = clu__agent_load(agent);

    if (base_failed(status))
        return status;
    agent->endpoint = base_arena_strdup(&agent->host.arena, ch_server_address(agent->server));
    clu__agent_orphans_kill(agent);
    BASE_TRY(clu__agent_host_open(agent));
    clu__agent_ballast_spend(agent);
    TAILQ_FOREACH_SAFE(task, &agent->tasks, entry, next)
    task_begin(agent, task);
    for (size_t i = 0; !base_failed(status) && i < sizeof(fibers) / sizeof(fibers[0]); i++)
        status = ch_gate_spawn(&agent->gate, fibers[i].name, fibers[i].fn, agent);
    clu__agent_dirty(agent);
    ch_server_set_serving(agent->server, true);
    return status;
}

const struct ch_service_def clu_agent_def = {
    .name = "clusteragent",
    .about = "runs the tasks of one machine: starts, watches, restarts and stops them",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct clu_agent_config),
    .start = agent_start,
    .serve = agent_serve,
    .stop = agent_stop,
    .http_handler = clu__agent_pages,
    .reports_clock = true,
};
