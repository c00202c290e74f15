/* agent_task.c: a task's fiber. It starts the task's process or adopts it, watches it, restarts it
 * with backoff, and stops it.
 *
 * Invariants
 * 1. At most one process of a task runs: the next one starts after the last one was seen to end.
 * 2. This fiber alone starts and stops the process. Others set `wanted` or `replaced` and wake it.
 * 3. A fiber that is cancelled because the agent stops leaves the process running and on record.
 *
 * One round: start or adopt -> wait for the port file -> health checks until the process ends,
 * hangs, is replaced or no longer wanted -> backoff -> next round. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "agent.h"
#include "base/backoff.h"
#include "chassis/event.h"
#include "chassis/log.h"
#include "chassis/startup.h"
#include "chassis/tick.h"
#include "grpc/health/v1/health.strata.h"

enum { PORTS_POLL_MS = 20, HEALTH_FIRST_MS = 50 };
/* The task of a job that serves clients gets so long for its transactions or tablets, on top of
 * CLU_STOP_GRACE_MS. Nothing waits for a task that has left this machine, but the successor of
 * a replaced one does. */
enum { FINISH_REMOVED_MS = 60000, FINISH_REPLACED_MS = 2000 };

struct life {
    struct clu_agent_task *task;
    struct ch_env *env;
    uint32_t backoff_ms;
    ch_time began;        /* of the process */
    bool standard_checks; /* it knows only grpc.health.v1, as a user's program does */
};

#define NAME_FMT "%.*s/%" PRIu32
#define NAME_ARGS(task) \
    BASE_FMT(ch_bytes_of((task)->assignment->spec->name)), (task)->assignment->index

static bool over(const struct clu_agent_task *task)
{
    return ch_cancelled() || !task->wanted || task->replaced || clu__agent_task_held(task) ||
           !task->run || task->run->exited;
}

static void state_set(struct clu_agent_task *task, CLU_PB(TaskState) state, bool healthy)
{
    if (task->state == state && task->healthy == healthy && !task->unchecked)
        return;
    task->unchecked = false;
    task->state = state;
    task->healthy = healthy;
    clu__agent_dirty(task->agent);
}

/* ---- the process ---- */

static void waiter_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent_run *run = arg;

    run->exited = ch_process_wait(run->process, CH_NEVER, &run->exit_status) != CH_CANCELLED;
    run->waiter_gone = true;
    ch_cond_broadcast(&run->task->changed);
}

static void run_name_new(struct clu_agent_task *task)
{
    char text[96];

    snprintf(text, sizeof(text), "%.64s-%016" PRIx64, task->agent->common->machine,
             ch_random(task->agent->env));
    clu__str_set(&task->run_name, base_bytes_str(text));
}

/* Tries until /proc says whether the process runs, so that no second one starts beside it. */
static CH_WAITS struct base_status process_adopt(struct clu_agent_task *task,
                                                 struct ch_process **process)
{
    struct ch_env *env = task->agent->env;

    for (;;) {
        struct base_status status = ch_process_adopt(env, task->pid, task->start_time, process);

        if (!base_failed(status))
            status = clu__agent_run_check(task);
        if (!base_failed(status) || status.code == BASE_NOT_FOUND || ch_cancelled())
            return status;
        ch_warn(env, "task " NAME_FMT ": cannot adopt it yet: %s", NAME_ARGS(task),
                base_status_text(&status));
        base_status_free(&status);
        ch_process_free(*process);
        *process = NULL;
        ch_sleep_until(env, ch_in(env, CH_S));
    }
}

/* Starts or adopts a process of the task, and a fiber that waits for its end. */
static CH_WAITS struct base_status run_begin(struct life *life, bool adopt)
{
    struct clu_agent_task *task = life->task;
    struct clu_agent *agent = task->agent;
    struct clu_agent_run *run = base_calloc(1, sizeof(*run));
    struct base_status status;

    run->task = task;
    life->began = ch_now(life->env); /* a start that fails must lengthen the backoff too */
    if (adopt) {
        status = process_adopt(task, &run->process);
        if (status.code == BASE_NOT_FOUND)
            clu__agent_run_ended(task);
    } else {
        run_name_new(task);
        clu__str_set(&task->endpoint, BASE_BYTES_EMPTY);
        clu__str_set(&task->admin, BASE_BYTES_EMPTY);
        state_set(task, CLU_TASK(STARTING), false);
        status = clu__agent_port_choose(task);
        if (!base_failed(status))
            status = clu__agent_spawn(task, run);
    }
    if (!base_failed(status))
        status = ch_gate_spawn(&agent->gate, "task waiter", waiter_fiber, run);
    if (base_failed(status)) {
        if (run->process) {
            if (!adopt)
                base_status_drop(ch_process_signal(run->process, SIGKILL));
            ch_process_free(run->process);
        }
        free(run);
        if (!adopt || status.code == BASE_NOT_FOUND) /* else its process runs on */
            clu__agent_limits_end(task);
        return status;
    }
    task->run = run;
    task->pid = ch_process_pid(run->process);
    task->start_time = ch_process_start_time(run->process);
    clu__agent_limits_apply(task);
    ch_count(adopt ? agent->metrics.adoptions : agent->metrics.starts, 1);
    ch_event(life->env, CH_LOG_INFO, "task " NAME_FMT ": %s, pid %" PRId64, NAME_ARGS(task),
             adopt ? "adopted" : "started", task->pid);
    clu__agent_save(agent);
    clu__agent_dirty(agent);
    return BASE_STATUS_OK;
}

/* Frees the run once its waiter has left. */
static CH_WAITS void run_end(struct clu_agent_task *task)
{
    struct clu_agent_run *run = task->run;

    while (!run->waiter_gone)
        ch_cond_wait_always(&task->changed);
    task->run = NULL;
    ch_process_free(run->process);
    free(run);
}

static void exit_describe(struct clu_agent_task *task)
{
    int status = task->run->exit_status;
    char text[128];

    if (status == -1)
        snprintf(text, sizeof(text), "ended");
    else if (WIFSIGNALED(status))
        snprintf(text, sizeof(text), "killed by signal %d", WTERMSIG(status));
    else
        snprintf(text, sizeof(text), "exit %d", WEXITSTATUS(status));
    clu__str_set(&task->last_exit, base_bytes_str(text));
}

static uint32_t finish_ms_of(const struct clu_agent_task *task)
{
    if (task->assignment->spec->front.len == 0 || !*task->endpoint || task->agent->draining)
        return 0;
    return task->wanted ? FINISH_REPLACED_MS : FINISH_REMOVED_MS;
}

/* Tells the task how long it may take (chassis/leave.h). Returns when it is to be killed. */
static CH_WAITS ch_time finish_grant(struct life *life, uint32_t finish_ms)
{
    const struct ch_method *methods = strata__chassis__v1__process__service.methods;
    CLU_NAMES_PB(CheckHealthRequest) request = STRATA__CHASSIS__V1__CHECK_HEALTH_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(life->env, CLU_HEALTH_TIMEOUT_MS * CH_MS),
                                       .no_retry = true };
    struct ch_client *client = ch_client_new(life->env, life->task->endpoint, NULL);
    struct base_arena arena = { 0 };
    void *reply;

    clu__probes_tell_task(life->task->agent, &request, &arena);
    request.finish_ms = finish_ms;
    if (base_status_drop(ch_client_call(client,
                                        &methods[STRATA__CHASSIS__V1__PROCESS__CHECK_HEALTH],
                                        &request, &options, &arena, &reply)) != BASE_OK)
        finish_ms = 0;
    ch_client_free(client);
    base_arena_free(&arena);
    return ch_in(life->env, (finish_ms + CLU_STOP_GRACE_MS) * CH_MS);
}

/* Sends SIGTERM, then SIGKILL, and waits for the end. A cancel (the agent stops) only ends the
 * wait. */
static CH_WAITS void process_stop(struct life *life)
{
    struct clu_agent_task *task = life->task;
    uint32_t finish_ms = finish_ms_of(task);
    ch_time deadline =
        finish_ms ? finish_grant(life, finish_ms) : ch_in(life->env, CLU_STOP_GRACE_MS * CH_MS);
    bool killed = false;

    if (!task->run->exited)
        base_status_drop(ch_process_signal(task->run->process, SIGTERM));
    while (!task->run->exited) {
        if (finish_ms_of(task) < finish_ms) { /* the task returns, or the machine shuts down */
            finish_ms = finish_ms_of(task);
            deadline = finish_grant(life, finish_ms);
            continue;
        }
        enum ch_outcome outcome = ch_cond_wait(&task->changed, killed ? CH_NEVER : deadline);

        if (outcome == CH_CANCELLED)
            return;
        if (outcome != CH_TIMEOUT || task->run->exited)
            continue;
        ch_warn(life->env, "task " NAME_FMT ": did not stop in time, killed", NAME_ARGS(task));
        base_status_drop(ch_process_signal(task->run->process, SIGKILL));
        killed = true;
    }
}

/* ---- watching ---- */

/* The wait is shorter for a new process that is not ready yet. */
static CH_WAITS void wait_a_while(struct life *life, uint32_t ms)
{
    ch_time age = ch_now(life->env) - life->began, usual = ms * CH_MS;
    ch_time deadline = life->task->healthy ? ch_next_tick(life->env, usual)
                                           : ch_in(life->env, ch_startup_pause_at(age, usual));

    while (!over(life->task) && !life->task->check_now && ch_now(life->env) < deadline)
        if (ch_cond_wait(&life->task->changed, deadline) == CH_CANCELLED)
            return;
    life->task->check_now = false;
}

static CH_WAITS void ports_wait(struct life *life)
{
    struct clu_agent_task *task = life->task;

    while (!over(task) && !*task->endpoint) {
        struct base_status status = clu__agent_ports_read(task);

        if (base_failed(status))
            ch_warn(life->env, "task " NAME_FMT ": %s", NAME_ARGS(task), base_status_text(&status));
        base_status_free(&status);
        if (*task->endpoint) {
            const char *colon = strrchr(task->endpoint, ':');

            task->port = colon ? (uint32_t)strtoul(colon + 1, NULL, 10) : 0;
            clu__agent_save(task->agent);
            clu__agent_dirty(task->agent);
            return;
        }
        wait_a_while(life, PORTS_POLL_MS);
    }
}

static uint32_t or_default(uint32_t value, uint32_t fallback)
{
    return value ? value : fallback;
}

static CH_WAITS struct base_status own_check(struct life *life, struct ch_client *client,
                                             struct ch_call_options *options,
                                             struct base_arena *arena, bool *healthy)
{
    const struct ch_method *methods = strata__chassis__v1__process__service.methods;
    CLU_NAMES_PB(CheckHealthRequest) request = STRATA__CHASSIS__V1__CHECK_HEALTH_REQUEST__INIT;
    CLU_NAMES_PB(CheckHealthReply) * reply;

    clu__probes_tell_task(life->task->agent, &request, arena);
    BASE_TRY(ch_client_call(client, &methods[STRATA__CHASSIS__V1__PROCESS__CHECK_HEALTH], &request,
                            options, arena, (void **)&reply));
    clu__probes_hear_task(life->task, reply);
    *healthy = reply->serving;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status standard_check(struct ch_client *client,
                                                  struct ch_call_options *options,
                                                  struct base_arena *arena, bool *healthy)
{
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    Grpc__Health__V1__HealthCheckResponse *reply;

    BASE_TRY(ch_client_call(
        client, &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
        &request, options, arena, (void **)&reply));
    *healthy = reply->status == GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    return BASE_STATUS_OK;
}

static bool is_answer(enum base_code code)
{
    return code != BASE_UNAVAILABLE && code != BASE_DEADLINE_EXCEEDED && code != BASE_CANCELLED;
}

/* One health check. *reachable: the task answered at all. */
static CH_WAITS bool health_check(struct life *life, struct ch_client *client, uint32_t timeout_ms,
                                  bool *reachable)
{
    struct ch_call_options options = { .deadline = ch_in(life->env, timeout_ms * CH_MS),
                                       .no_retry = true };
    struct base_arena arena = { 0 };
    enum base_code code = BASE_UNIMPLEMENTED;
    bool healthy = false;

    if (!life->standard_checks)
        code = base_status_drop(own_check(life, client, &options, &arena, &healthy));
    life->standard_checks = code == BASE_UNIMPLEMENTED;
    if (code != BASE_OK && is_answer(code))
        code = base_status_drop(standard_check(client, &options, &arena, &healthy));
    *reachable = is_answer(code);
    base_arena_free(&arena);
    return healthy;
}

/* Until the process ends, is replaced or unwanted. Kills a task that answers nothing for too
 * long. */
static CH_WAITS void health_watch(struct life *life)
{
    struct clu_agent_task *task = life->task;
    const CLU_PB(HealthCheck) *spec = task->assignment->spec->health;
    uint32_t interval = or_default(spec ? spec->interval_ms : 0, CLU_HEALTH_INTERVAL_MS);
    uint32_t timeout = or_default(spec ? spec->timeout_ms : 0, CLU_HEALTH_TIMEOUT_MS);
    uint32_t failures_max = or_default(spec ? spec->unhealthy_after : 0, CLU_HEALTH_FAILURES);
    ch_time unreachable_max =
        or_default(spec ? spec->restart_after_ms : 0, CLU_UNREACHABLE_MS) * CH_MS;
    ch_time reached = ch_now(life->env);
    struct ch_client *client = ch_client_new(life->env, task->endpoint, NULL);
    uint32_t failures = 0, wait_ms = HEALTH_FIRST_MS;

    life->standard_checks = false;
    if (!task->unchecked)
        state_set(task, CLU_TASK(RUNNING), task->healthy);
    while (!over(task)) {
        bool reachable = false, healthy = health_check(life, client, timeout, &reachable);

        if (over(task))
            break;
        failures = healthy ? 0 : failures + 1;
        ch_count(task->agent->metrics.health_failures, !healthy);
        if (healthy || failures >= failures_max || !task->healthy)
            state_set(task, CLU_TASK(RUNNING), healthy);
        if (reachable)
            reached = ch_now(life->env);
        if (ch_now(life->env) - reached > unreachable_max) {
            ch_event(life->env, CH_LOG_WARN,
                     "task " NAME_FMT ": has not answered for too long, killed", NAME_ARGS(task));
            base_status_drop(ch_process_signal(task->run->process, SIGKILL));
            reached = ch_now(life->env);
        }
        wait_ms = healthy ? interval : (uint32_t)base_backoff(wait_ms, interval, 1);
        wait_a_while(life, wait_ms);
    }
    ch_client_free(client);
}

/* ---- a round ---- */

static CH_WAITS void backoff_wait(struct life *life)
{
    struct clu_agent_task *task = life->task;
    const CLU_PB(RestartPolicy) *policy = task->assignment->spec->restart;
    uint32_t least = or_default(policy ? policy->backoff_min_ms : 0, CLU_BACKOFF_MIN_MS);
    uint32_t most = or_default(policy ? policy->backoff_max_ms : 0, CLU_BACKOFF_MAX_MS);
    ch_time deadline;

    if (life->backoff_ms == 0 || ch_now(life->env) - life->began > CLU_SETTLED_MS * CH_MS)
        life->backoff_ms = least;
    deadline = ch_in(life->env, life->backoff_ms * CH_MS);
    life->backoff_ms = (uint32_t)base_backoff(life->backoff_ms, most, 1);
    state_set(task, CLU_TASK(BACKOFF), false);
    while (task->wanted && !task->replaced && !clu__agent_task_held(task) &&
           ch_now(life->env) < deadline)
        if (ch_cond_wait(&task->changed, deadline) == CH_CANCELLED)
            return;
}

/* Ended, and not to be restarted. Waits until the job changes. */
static CH_WAITS void ended_wait(struct clu_agent_task *task)
{
    state_set(task, CLU_TASK(ENDED), false);
    while (task->wanted && !task->replaced)
        if (ch_cond_wait(&task->changed, CH_NEVER) == CH_CANCELLED)
            return;
}

/* The machine is being drained. That lasts as long as this agent lives. */
static CH_WAITS void held_wait(struct clu_agent_task *task)
{
    state_set(task, CLU_TASK(ENDED), false);
    while (task->wanted && clu__agent_task_held(task))
        if (ch_cond_wait(&task->changed, CH_NEVER) == CH_CANCELLED)
            return;
}

static CH_WAITS void round_end(struct life *life)
{
    struct clu_agent_task *task = life->task;
    bool asked = !task->wanted || task->replaced || clu__agent_task_held(task);

    exit_describe(task);
    clu__agent_limits_end(task);
    ch_count(task->agent->metrics.exits, 1);
    ch_event(life->env, asked ? CH_LOG_INFO : CH_LOG_WARN,
             "task " NAME_FMT ": pid %" PRId64 " %s%s", NAME_ARGS(task), task->pid, task->last_exit,
             asked ? " (told to stop)" : "");
    run_end(task);
    clu__agent_run_ended(task);
    task->pid = 0;
    if (asked)
        return;
    if (!*task->endpoint) /* it never listened; maybe its port is taken */
        task->port = 0;
    task->restarts++;
    state_set(task, CLU_TASK(BACKOFF), false);
    clu__agent_dirty(task->agent);
    clu__agent_save(task->agent);
    if (task->assignment->spec->restart && task->assignment->spec->restart->never)
        ended_wait(task);
    else
        backoff_wait(life);
}

static CH_WAITS void task_round(struct life *life, bool adopt)
{
    struct clu_agent_task *task = life->task;
    struct base_status status;

    if (task->replaced) { /* the former process has ended */
        task->replaced = false;
        task->restarts = 0;
        life->backoff_ms = 0;
    }
    status = run_begin(life, adopt);
    if (base_failed(status)) {
        if (!adopt) {
            ch_warn(life->env, "task " NAME_FMT ": %s", NAME_ARGS(task), base_status_text(&status));
            clu__str_set(&task->last_exit, base_bytes_str(base_status_text(&status)));
            task->restarts++;
            clu__agent_dirty(task->agent);
        }
        base_status_free(&status);
        if (!adopt)
            backoff_wait(life);
        return;
    }
    ports_wait(life);
    if (!over(task))
        health_watch(life);
    if (!ch_cancelled() && !task->run->exited)
        process_stop(life);
    if (task->run->exited)
        round_end(life);
    else
        run_end(task); /* the agent stops; the process runs on, on record */
}

void clu__agent_task_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent_task *task = arg;
    struct clu_agent *agent = task->agent;
    struct life life = { .task = task, .env = agent->env };
    bool adopt = task->pid != 0;

    while (!ch_cancelled() && task->wanted) {
        if (!clu__agent_task_held(task) || adopt)
            task_round(&life, adopt);
        else
            held_wait(task);
        adopt = false;
    }
    if (ch_cancelled())
        return;
    clu__agent_task_free(task);
    clu__agent_save(agent);
    clu__agent_dirty(agent);
}
