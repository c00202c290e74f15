/* agent_state.c: the agent's state file, and what /proc says about its tasks' processes.
 *
 * Each start, stop and change of ports writes the whole file anew; after a crash it is the old or
 * the new one (ch_file_write_all). Pid and start time together identify a process. An agent that is
 * killed right after it started a process has not recorded it. The next agent finds that process by
 * its environment, kills it, and starts the task again. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent.h"
#include "chassis/log.h"
#include "chassis/scaling.h"
#include "chassis/offload.h"

enum { PROC_PART_BYTES = 16 << 10, KILLED_MS = 2000 };

static const char *state_path(const struct clu_agent *agent, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/agent-state", agent->dir);
}

/* ---- the file ---- */

static CLU_PB(AgentState) * state_message(struct clu_agent *agent, struct base_arena *arena)
{
    CLU_PB(AgentState) *out = CLU_NEW(arena, AgentState, agent_state);
    struct clu_agent_task *task;

    out->cell_id = ch_data_str(agent->cell_id);
    out->tasks = BASE_NEW_ARRAY(arena, CLU_PB(AgentTask) *, agent->task_count + 1);
    TAILQ_FOREACH(task, &agent->tasks, entry)
    {
        CLU_PB(AgentTask) *record = out->tasks[out->n_tasks++] =
            CLU_NEW(arena, AgentTask, agent_task);

        record->assignment = task->assignment;
        record->pid = task->pid;
        record->start_time = task->start_time;
        record->port = task->port;
        record->version = ch_data_str(task->version);
        record->restarts = task->restarts;
        record->endpoint = ch_data_str(task->endpoint);
        record->admin = ch_data_str(task->admin);
        record->log_begin = task->log_begin;
        record->run = ch_data_str(task->run_name);
    }
    return out;
}

static CH_WAITS struct base_status state_write(struct clu_agent *agent, bool with_tasks)
{
    struct base_arena arena = { 0 };

    ch_mutex_lock_always(&agent->saving);
    CLU_PB(AgentState) *state = state_message(agent, &arena);

    state->n_tasks = with_tasks ? state->n_tasks : 0;
    struct base_status status = ch_file_write_all(agent->env, state_path(agent, &arena),
                                                  ch_proto_bytes(&arena, &state->base));

    base_arena_free(&arena);
    ch_mutex_unlock(&agent->saving);
    return status;
}

/* A failure is only logged: the tasks run on, but the next agent would not know of the change. */
void clu__agent_save(struct clu_agent *agent)
{
    struct base_status status = state_write(agent, true);

    if (base_failed(status))
        ch_warn(agent->env, "state file: %s", base_status_text(&status));
    base_status_free(&status);
}

struct base_status clu__agent_save_without_tasks(struct clu_agent *agent)
{
    return state_write(agent, false);
}

struct base_status clu__agent_load(struct clu_agent *agent)
{
    struct base_arena arena = { 0 };
    struct base_buf bytes = { 0 };
    ProtobufCMessage *message = NULL;
    struct base_status status;

    status = ch_file_read_all(agent->env, state_path(agent, &arena), CLU_AGENT_STATE_MAX, &bytes);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        base_arena_free(&arena);
        return BASE_STATUS_OK;
    }
    if (!base_failed(status))
        status =
            ch_proto_decode(CLU_DESCRIPTOR(agent_state), base_buf_bytes(&bytes), &arena, &message);
    if (!base_failed(status)) {
        const CLU_PB(AgentState) *state = (void *)message;

        clu__str_set(&agent->cell_id, ch_bytes_of(state->cell_id));
        for (size_t i = 0; i < state->n_tasks; i++) {
            const CLU_PB(AgentTask) *record = state->tasks[i];
            struct clu_agent_task *task;

            if (!record->assignment || !record->assignment->spec)
                continue;
            task = clu__agent_task_new(agent, record->assignment);
            task->pid = record->pid;
            task->start_time = record->start_time;
            task->port = record->port;
            snprintf(task->version, sizeof(task->version), "%s", clu_str(&arena, record->version));
            task->restarts = record->restarts;
            task->log_begin = record->log_begin;
            clu__str_set(&task->run_name, ch_bytes_of(record->run));
            if (record->pid != 0) {
                clu__str_set(&task->endpoint, ch_bytes_of(record->endpoint));
                clu__str_set(&task->admin, ch_bytes_of(record->admin));
                task->unchecked = true;
            }
        }
    }
    base_buf_free(&bytes);
    base_arena_free(&arena);
    return base_status_wrap(status, "state file");
}

/* ---- /proc ---- */

/* Reads until the end, because files in /proc have no size. */
static CH_WAITS struct base_status proc_read(struct clu_agent *agent, const char *path,
                                             struct base_buf *out)
{
    struct ch_file *file = NULL;
    size_t got = 1;
    struct base_status status = ch_file_open(agent->env, path, CH_FILE_READ, &file);

    base_buf_clear(out);
    while (!base_failed(status) && got > 0) {
        size_t before = out->len;
        uint8_t *at = base_buf_extend(out, PROC_PART_BYTES);

        got = 0;
        status = ch_file_read(file, before, at, PROC_PART_BYTES, &got);
        out->len = before + got;
    }
    if (file)
        ch_file_close(file);
    base_buf_put_u8(out, 0);
    return status;
}

/* Field `number` (from 3 on) of a stat file, counted from the bracket after the name, or 0. */
static uint64_t stat_field(const struct base_buf *stat, int number)
{
    const char *at = strrchr((const char *)stat->data, ')');

    for (int field = 2; at && field < number; field++)
        at = strchr(at + 1, ' ');
    return at ? strtoull(at + 1, NULL, 10) : 0;
}

static bool environ_is(const struct base_buf *environ_text, const char *name, const char *value)
{
    return strcmp(ch_process_variable(environ_text, name), value) == 0;
}

struct base_status clu__agent_run_check(struct clu_agent_task *task)
{
    struct base_buf text = { 0 };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%" PRId64 "/environ", task->pid);
    struct base_status status = proc_read(task->agent, path, &text);

    status = base_status_unless(status, BASE_PERMISSION_DENIED); /* another user's process */
    if (!base_failed(status) &&
        (!*task->run_name || !environ_is(&text, "STRATA_RUN", task->run_name)))
        status =
            base_status_make(BASE_NOT_FOUND, "pid %" PRId64 " is another process now", task->pid);
    base_buf_free(&text);
    return status;
}

static bool known(const struct clu_agent *agent, int64_t pid, uint64_t start_time)
{
    const struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->pid == pid && task->start_time == start_time)
        return true;
    return false;
}

/* Kills the process and waits for its end, unless its pid belongs to another process by now. */
static CH_WAITS void kill_surely(struct clu_agent *agent, int64_t pid, uint64_t start_time,
                                 const char *why)
{
    struct ch_process *process = NULL;
    int exit_status;

    if (base_status_drop(ch_process_adopt(agent->env, pid, start_time, &process)) != BASE_OK)
        return;
    ch_warn(agent->env, "pid %" PRId64 " is %s: killed", pid, why);
    base_status_drop(ch_process_signal(process, SIGKILL));
    (void)!ch_process_wait(process, ch_in(agent->env, KILLED_MS * CH_MS), &exit_status);
    ch_process_free(process);
}

struct search {
    bool (*is_one)(const void *self, const struct base_buf *environ_text);
    const void *self;
    struct base_buf pids; /* an array of int64_t */
    struct base_status status;
};

static void search_visit(void *arg, int64_t pid, const struct base_buf *environ_text)
{
    struct search *search = arg;

    if (search->is_one(search->self, environ_text))
        base_buf_put(&search->pids, &pid, sizeof(pid));
}

/* Runs on a helper thread. A host has hundreds of processes, and a trip to that thread for each
 * system call would delay the start of a task by tenths of a second. */
static void search_run(void *arg)
{
    struct search *search = arg;

    search->status = ch_process_each(search_visit, search);
}

/* Kills each process whose environment `is_one` accepts, except those on record here. */
static CH_WAITS void hunt(struct clu_agent *agent,
                          bool (*is_one)(const void *self, const struct base_buf *environ_text),
                          const void *self, const char *why)
{
    struct search search = { is_one, self };
    struct base_arena arena = { 0 };
    struct base_buf text = { 0 };

    ch_offload(agent->env, search_run, &search);
    if (base_failed(search.status))
        ch_warn(agent->env, "cannot look for %s: %s", why, base_status_text(&search.status));
    base_status_free(&search.status);
    for (size_t i = 0; i < search.pids.len / sizeof(int64_t); i++) {
        int64_t pid = ((const int64_t *)search.pids.data)[i];
        const char *environment = base_arena_printf(&arena, "/proc/%" PRId64 "/environ", pid);
        const char *stat = base_arena_printf(&arena, "/proc/%" PRId64 "/stat", pid);

        /* Read again, because the pid may belong to another process by now. */
        if (base_status_drop(proc_read(agent, environment, &text)) != BASE_OK ||
            !is_one(self, &text) || base_status_drop(proc_read(agent, stat, &text)) != BASE_OK)
            continue;
        if (!known(agent, pid, stat_field(&text, 22)))
            kill_surely(agent, pid, stat_field(&text, 22), why);
    }
    base_buf_free(&search.pids);
    base_buf_free(&text);
    base_arena_free(&arena);
}

static bool is_orphan(const void *dir, const struct base_buf *environ_text)
{
    return environ_is(environ_text, "STRATA_AGENT_DIR", dir) &&
           *ch_process_variable(environ_text, "STRATA_TASK");
}

void clu__agent_orphans_kill(struct clu_agent *agent)
{
    hunt(agent, is_orphan, agent->dir, "a task that an earlier agent started and did not record");
}

struct rival {
    const char *task, *cell; /* "queryserver/0", and the cell's id */
    uint64_t incarnation;
};

static bool is_rival(const void *self, const struct base_buf *environ_text)
{
    const struct rival *rival = self;
    const char *incarnation = ch_process_variable(environ_text, "STRATA_INCARNATION");
    const char *sockets = getenv("STRATA_SOCKETS");

    /* Hosts that are network namespaces see each other's processes, but share no port. */
    if (sockets && !environ_is(environ_text, "STRATA_SOCKETS", sockets))
        return false;
    return *incarnation && strtoull(incarnation, NULL, 10) < rival->incarnation &&
           environ_is(environ_text, "STRATA_TASK", rival->task) &&
           environ_is(environ_text, "STRATA_CELL_ID", rival->cell);
}

void clu__agent_rivals_kill(struct clu_agent_task *task)
{
    struct base_arena arena = { 0 };
    struct rival rival = { .incarnation = task->assignment->incarnation };

    rival.task =
        base_arena_printf(&arena, "%s/%" PRIu32, clu_str(&arena, task->assignment->spec->name),
                          task->assignment->index);
    rival.cell = base_arena_strdup(&arena, task->agent->cell_id);
    hunt(task->agent, is_rival, &rival, "an earlier process of this endpoint's task");
    base_arena_free(&arena);
}

/* ---- usage ---- */

enum { IDLE_CPU_MILLIS = 8 }; /* a task that uses less is not worth reading a second file */

static CH_WAITS void usage_read(struct clu_agent *agent, int64_t pid, struct base_buf *text,
                                uint64_t *ticks, uint64_t *pages)
{
    char path[64];

    *ticks = *pages = 0;
    snprintf(path, sizeof(path), "/proc/%" PRId64 "/stat", pid);
    if (base_status_drop(proc_read(agent, path, text)) != BASE_OK)
        return;
    *ticks = stat_field(text, 14) + stat_field(text, 15);
    *pages = stat_field(text, 24);
}

/* The totals of the process's main thread, which runs a server's event loop. */
static CH_WAITS struct clu_agent_thread thread_read(struct clu_agent *agent, int64_t pid,
                                                    struct base_buf *text)
{
    struct clu_agent_thread thread = { 0 };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%" PRId64 "/schedstat", pid);
    if (base_status_drop(proc_read(agent, path, text)) == BASE_OK &&
        sscanf((char *)text->data, "%" SCNu64 " %" SCNu64, &thread.busy_ns, &thread.starved_ns) ==
            2)
        thread.at = ch_now(agent->env);
    return thread;
}

static void thread_note(struct clu_agent_thread *last, struct clu_agent_thread now)
{
    if (last->at && now.at > last->at && now.busy_ns >= last->busy_ns &&
        now.starved_ns >= last->starved_ns) {
        uint64_t length = (uint64_t)(now.at - last->at);

        now.busy_millis = (uint32_t)((now.busy_ns - last->busy_ns) * 1000 / length);
        now.starved_millis = (uint32_t)((now.starved_ns - last->starved_ns) * 1000 / length);
    }
    *last = now;
}

static struct clu_agent_task *task_of_pid(struct clu_agent *agent, int64_t pid)
{
    struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->run && task->pid == pid)
        break;
    return task;
}

void clu__agent_usage_read(struct clu_agent *agent)
{
    struct base_buf text = { 0 };
    struct base_arena arena = { 0 };
    int64_t *pids;
    size_t count = 0;
    struct clu_agent_task *task;
    uint64_t ticks_per_s = (uint64_t)sysconf(_SC_CLK_TCK), page = (uint64_t)sysconf(_SC_PAGESIZE);

    /* The list may change at each wait. So take the pids first, then look each task up again. */
    pids = BASE_NEW_ARRAY(&arena, int64_t, agent->task_count + 1);
    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (task->run)
        pids[count++] = task->pid;
    for (size_t i = 0; i < count; i++) {
        uint64_t ticks, pages;
        ch_time now;

        usage_read(agent, pids[i], &text, &ticks, &pages);
        now = ch_now(agent->env);
        if (!(task = task_of_pid(agent, pids[i])))
            continue;
        if (task->cpu_at && ticks >= task->cpu_ticks && now > task->cpu_at)
            task->cpu_millis_used = (ticks - task->cpu_ticks) * 1000 * (uint64_t)CH_S /
                                    ticks_per_s / (uint64_t)(now - task->cpu_at);
        task->cpu_ticks = ticks;
        task->cpu_at = now;
        task->memory_bytes_used = pages * page;
        struct clu_agent_thread thread = { 0 };

        if (task->cpu_millis_used >= IDLE_CPU_MILLIS)
            thread = thread_read(agent, pids[i], &text);
        if ((task = task_of_pid(agent, pids[i])))
            thread_note(&task->thread, thread);
    }
    base_buf_free(&text);
    base_arena_free(&arena);
}
