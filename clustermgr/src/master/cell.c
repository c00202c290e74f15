/* cell.c: the service strata.clustermgr.v1.Cell. People and tools ask it about jobs, tasks and
 * machines; agents report to it and get their assignments. A report becomes a command only when it
 * has news, so a heartbeat costs no write. */
#include <inttypes.h>
#include <sys/param.h>

#include "chassis/event.h"
#include "clustermgr/job.h"
#include "degraded.h"
#include "level.h"
#include "master.h"
#include "redact.h"
#include "roster.h"
#include "scaling/demand.h"
#include "schedule.h"

enum { REPORT_TASKS_MAX = 4096, REPORT_RUNS_MAX = 1024, MAINTENANCE_MS_MAX = 7 * 24 * 3600 * 1000 };
enum { REPORT_PROBES_BYTES_MAX = 16 << 10 };

/* ---- jobs ---- */

static struct base_status spec_check(const struct clu_master *master, const CLU_PB(JobSpec) * spec)
{
    BASE_TRY(clu_job_check(spec));
    if (spec->front.len == 0)
        return BASE_STATUS_OK;
    for (size_t i = 0; i < master->front_count; i++)
        if (base_bytes_eq_str(ch_bytes_of(spec->front), master->fronts[i].name))
            return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "job %.*s: front: the cluster has no endpoint \"%.*s\" (see --fronts)",
                            BASE_FMT(ch_bytes_of(spec->name)), BASE_FMT(ch_bytes_of(spec->front)));
}

static CH_WAITS struct base_status submit_job(void *self, struct ch_call *call, const void *message,
                                              void **out)
{
    const CLU_PB(SubmitJobRequest) *request = message;
    CLU_PB(SubmitJobReply) *reply = *out =
        CLU_NEW(ch_call_arena(call), SubmitJobReply, submit_job_reply);

    BASE_TRY(spec_check(self, request->spec));
    return clu__propose(self, call, request, &reply->generation);
}

static CH_WAITS struct base_status update_job(void *self, struct ch_call *call, const void *message,
                                              void **out)
{
    const CLU_PB(UpdateJobRequest) *request = message;
    CLU_PB(UpdateJobReply) *reply = *out =
        CLU_NEW(ch_call_arena(call), UpdateJobReply, update_job_reply);

    BASE_TRY(spec_check(self, request->spec));
    return clu__propose(self, call, request, &reply->generation);
}

static CH_WAITS struct base_status kill_job(void *self, struct ch_call *call, const void *message,
                                            void **out)
{
    *out = CLU_NEW(ch_call_arena(call), KillJobReply, kill_job_reply);
    return clu__propose(self, call, message, NULL);
}

static CH_WAITS struct base_status list_jobs(void *self, struct ch_call *call, const void *message,
                                             void **out)
{
    struct clu_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ListJobsReply) *reply = CLU_NEW(arena, ListJobsReply, list_jobs_reply);
    struct clu_job *job;

    BASE_TRY(clu__barrier(master, call));
    reply->jobs = BASE_NEW_ARRAY(arena, CLU_PB(Job) *, master->state->job_count + 1);
    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    {
        CLU_PB(Job) *record = reply->jobs[reply->n_jobs++] = CLU_NEW(arena, Job, job);

        record->spec = (void *)ch_proto_copy(&job->spec->base, arena);
        if (ch_call_identity(call).kind == CH_VIEWER)
            clu__job_redact(record->spec, arena);
        record->generation = job->generation;
        for (uint32_t i = 0; i < job->spec->tasks; i++) {
            record->spec->tasks -= clu__task_vacant(master->state, job->tasks[i]);
            record->tasks_running += job->tasks[i]->state == CLU_TASK(RUNNING);
            record->tasks_healthy +=
                job->tasks[i]->state == CLU_TASK(RUNNING) && job->tasks[i]->healthy;
        }
    }
    *out = reply;
    return BASE_STATUS_OK;
}

/* ---- tasks ---- */

/* The scheduler decides nothing for a task whose machine is back, so the old reason remains. */
static bool has_waited_in_place(const struct clu_task *task)
{
    return task->machine && task->machine->up &&
           (task->machine->mode != CLU_MACHINE(DRAINING) || task->job->spec->pinned ||
            task->job->spec->every) &&
           base_bytes_starts_with(base_bytes_str(task->reason), BASE_BYTES_LIT("waits"));
}

static CLU_PB(Task) * task_message(const struct clu_master *master, const struct clu_task *task,
                                   struct base_arena *arena)
{
    CLU_PB(Task) *out = CLU_NEW(arena, Task, task);
    const struct clu_pin *pin = clu__task_pin(master->state, task);

    clu__task_record(task, arena, out);
    out->pinned = task->job->spec->pinned;
    out->front = ch_data_str(clu__front_of(master, task, arena));
    if (task->machine && task->machine->up) {
        out->cpu_millis_used = task->cpu_millis_used;
        out->memory_bytes_used = task->memory_bytes_used;
        out->thread_busy_millis = task->thread.busy;
        out->thread_starved_millis = task->thread.starved;
    }
    out->disk = clu_data(arena, pin ? pin->disk : "");
    out->for_later = clu__task_for_later(master->state, task);
    if (has_waited_in_place(task))
        out->reason = ch_data_str("it has stayed on its machine, which was away or to be drained");
    return out;
}

static CH_WAITS struct base_status list_tasks(void *self, struct ch_call *call, const void *message,
                                              void **out)
{
    struct clu_master *master = self;
    const CLU_PB(ListTasksRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ListTasksReply) *reply = CLU_NEW(arena, ListTasksReply, list_tasks_reply);
    struct clu_job *job;
    size_t count = 0;

    BASE_TRY(clu__barrier(master, call));
    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    count += job->spec->tasks;
    reply->tasks = BASE_NEW_ARRAY(arena, CLU_PB(Task) *, count + 1);
    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    {
        if (request->job.len > 0 && !base_bytes_eq_str(ch_bytes_of(request->job), job->name))
            continue;
        for (uint32_t i = 0; i < job->spec->tasks; i++)
            if (!clu__task_vacant(master->state, job->tasks[i]))
                reply->tasks[reply->n_tasks++] = task_message(master, job->tasks[i], arena);
    }
    *out = reply;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status why(void *self, struct ch_call *call, const void *message,
                                       void **out)
{
    struct clu_master *master = self;
    const CLU_PB(WhyRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(WhyReply) *reply = CLU_NEW(arena, WhyReply, why_reply);
    const char *name = clu_str(arena, request->job), **lines = NULL;
    struct clu_task *task;
    struct clu_view view;
    size_t subject = 0, count = 0;

    BASE_TRY(clu__barrier(master, call));
    task = clu__task_find(master->state, name, request->index);
    if (!task || clu__task_vacant(master->state, task))
        return base_status_make(BASE_NOT_FOUND, "there is no task %s/%" PRIu32,
                                base_bytes_show(arena, ch_bytes_of(request->job), 64),
                                request->index);
    clu__view_make(master->state, arena, &view, task, &subject);
    clu_schedule_explain(&view, subject, arena, &lines, &count);
    reply->task = task_message(master, task, arena);
    if (task->job->spec->autoscale)
        reply->scale = ch_data_str(clu__scale_of(master, task->job, arena).reason);
    reply->machines = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, count + 1);
    for (size_t i = 0; i < count; i++)
        reply->machines[reply->n_machines++] = clu_data(arena, lines[i]); /* one for each machine */
    *out = reply;
    return BASE_STATUS_OK;
}

/* ---- machines ---- */

static CLU_PB(Machine) * machine_message(struct clu_master *master, struct clu_machine *machine,
                                         struct base_arena *arena)
{
    CLU_PB(Machine) *out = clu__machine_record(machine, arena);

    out->heard_ms_ago = machine->heard_at ? (ch_now(master->env) - machine->heard_at) / CH_MS : -1;
    out->used = clu__resources_record(machine->used, arena);
    out->tasks = machine->task_count;
    clu__degraded_describe(master, machine, out, arena);
    return out;
}

static CH_WAITS struct base_status list_machines(void *self, struct ch_call *call,
                                                 const void *message, void **out)
{
    struct clu_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ListMachinesReply) *reply = CLU_NEW(arena, ListMachinesReply, list_machines_reply);
    struct clu_machine *machine;

    BASE_TRY(clu__barrier(master, call));
    reply->cell = clu_data(arena, master->state->cell);
    reply->cell_id = clu_data(arena, master->state->cell_id);
    reply->masters = clu__masters(master, arena, &reply->n_masters);
    reply->machines = BASE_NEW_ARRAY(arena, CLU_PB(Machine) *, master->state->machine_count + 1);
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    reply->machines[reply->n_machines++] = machine_message(master, machine, arena);
    *out = reply;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status set_machine(void *self, struct ch_call *call,
                                               const void *message, void **out)
{
    const CLU_PB(SetMachineRequest) *request = message;
    bool maintenance = request->mode == CLU_MACHINE(MAINTENANCE);

    *out = CLU_NEW(ch_call_arena(call), SetMachineReply, set_machine_reply);
    if (request->mode > CLU_MACHINE(MAINTENANCE))
        return base_status_make(BASE_INVALID_ARGUMENT, "mode: there is no %d", request->mode);
    if (maintenance != (request->for_ms > 0) || request->for_ms > MAINTENANCE_MS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "for_ms: maintenance lasts up to a week, other modes have no end");
    return clu__propose(self, call, message, NULL);
}

static CH_WAITS struct base_status release_task(void *self, struct ch_call *call,
                                                const void *message, void **out)
{
    struct clu_master *master = self;
    const CLU_PB(ReleaseTaskRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    const struct clu_task *task;
    const char *stays;
    struct clu_view view;
    size_t subject = 0;

    *out = CLU_NEW(arena, ReleaseTaskReply, release_task_reply);
    BASE_TRY(clu__barrier(master, call));
    task = clu__task_find(master->state, clu_str(arena, request->job), request->index);
    if (task && task->machine && !task->job->spec->every) { /* it needs another machine */
        clu__view_make(master->state, arena, &view, task, &subject);
        stays = clu_schedule_stays(&view, subject, arena);
        if (stays)
            return base_status_make(BASE_FAILED_PRECONDITION, "%s/%" PRIu32 " stays: %s",
                                    task->job->name, task->index, stays);
    }
    return clu__propose(master, call, message, NULL);
}

static CH_WAITS struct base_status forget_machine(void *self, struct ch_call *call,
                                                  const void *message, void **out)
{
    const CLU_PB(ForgetMachineRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);

    *out = CLU_NEW(arena, ForgetMachineReply, forget_machine_reply);
    BASE_TRY(clu__barrier(self, call));
    BASE_TRY(clu__seat_check_leave(self, clu_str(arena, request->name), arena));
    return clu__propose(self, call, message, NULL);
}

/* ---- agents: reports ---- */

/* Whether the report changes the replicated state. CPU and memory use are not part of that: they
 * are stored here. */
static bool task_new(struct clu_master *master, const struct clu_machine *machine,
                     const CLU_PB(Task) * now, struct base_arena *arena)
{
    struct clu_task *task = clu__task_find(master->state, clu_str(arena, now->job), now->index);

    if (!task || !machine || task->machine != machine || task->incarnation != now->incarnation ||
        task->generation != now->generation)
        return false;
    task->cpu_millis_used = now->cpu_millis_used;
    task->memory_bytes_used = now->memory_bytes_used;
    task->thread = (struct clu_thread){ now->thread_busy_millis, now->thread_starved_millis };
    return task->state != now->state || task->healthy != (bool)now->healthy ||
           task->restarts != now->restarts || task->pid != now->pid ||
           !clu_str_same(task->endpoint, now->endpoint) || !clu_str_same(task->admin, now->admin) ||
           !clu_str_same(task->last_exit, now->last_exit);
}

/* Keeps those ended runs that still have a session. */
static void ended_runs_new(struct clu_master *master, const CLU_PB(ReportRequest) * request,
                           struct base_arena *arena, CLU_PB(ReportRequest) * news)
{
    news->ended_runs = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, request->n_ended_runs + 1);
    for (size_t i = 0; i < request->n_ended_runs; i++)
        if (clu__session_of_run(master->state, ch_bytes_of(request->ended_runs[i]), arena))
            news->ended_runs[news->n_ended_runs++] = request->ended_runs[i];
}

static struct base_status report_check(const CLU_PB(ReportRequest) * request)
{
    const CLU_PB(Machine) *machine = request->machine;

    if (!machine || machine->name.len == 0 || machine->name.len > 64 || machine->address.len == 0 ||
        !machine->capacity)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "machine: its name, address and capacity must be given");
    if (machine->address.len > 256 || machine->zone.len > 64 || machine->rack.len > 64 ||
        machine->agent.len > 256 || machine->disks.len > 4096)
        return base_status_make(BASE_INVALID_ARGUMENT, "machine: a text is too long");
    if (request->n_ended_runs > REPORT_RUNS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "ended_runs: %zu, at most %d",
                                request->n_ended_runs, REPORT_RUNS_MAX);
    if (request->probes &&
        (request->probes->n_links > CLU_PROBED_LINKS_MAX ||
         protobuf_c_message_get_packed_size(&request->probes->base) > REPORT_PROBES_BYTES_MAX))
        return base_status_make(BASE_INVALID_ARGUMENT, "probes: too many, or a text is too long");
    if (request->n_tasks > REPORT_TASKS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "tasks: %zu, at most %d", request->n_tasks,
                                REPORT_TASKS_MAX);
    for (size_t i = 0; i < request->n_tasks; i++)
        if (request->tasks[i]->endpoint.len > 256 || request->tasks[i]->admin.len > 256 ||
            request->tasks[i]->last_exit.len > 1024)
            return base_status_make(BASE_INVALID_ARGUMENT, "tasks[%zu]: a text is too long", i);
    return BASE_STATUS_OK;
}

static struct base_status sender_check(const struct ch_call *call, ProtobufCBinaryData machine)
{
    if (ch_call_speaks_for(call, ch_bytes_of(machine)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_PERMISSION_DENIED,
                            "the caller at %s is not machine %.*s: its certificate says so",
                            ch_call_peer(call), BASE_FMT(ch_bytes_of(machine)));
}

/* NULL: this is its first report. */
static struct clu_machine *machine_heard(struct clu_master *master, const char *name)
{
    struct clu_machine *machine = clu__machine_find(master->state, name);

    if (machine)
        machine->heard_at = ch_now(master->env);
    return machine;
}

static CH_WAITS struct base_status report(void *self, struct ch_call *call, const void *message,
                                          void **out)
{
    struct clu_master *master = self;
    const CLU_PB(ReportRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ReportReply) *reply = CLU_NEW(arena, ReportReply, report_reply);
    CLU_PB(ReportRequest) *news = CLU_NEW(arena, ReportRequest, report_request);

    BASE_TRY(report_check(request));
    BASE_TRY(sender_check(call, request->machine->name));
    BASE_TRY(clu__confirm(master, call)); /* a deposed leader must not take reports */
    const char *name = clu_str(arena, request->machine->name);

    BASE_TRY(clu__level_confirm(master, name, request->level));
    struct clu_machine *machine = machine_heard(master, name);
    bool was_up = machine && machine->up;
    struct base_status status = BASE_STATUS_OK;

    if (machine && !was_up)
        machine->probed.returned_at = ch_now(master->env);
    news->machine = request->machine;
    news->tasks = BASE_NEW_ARRAY(arena, CLU_PB(Task) *, request->n_tasks + 1);
    for (size_t i = 0; i < request->n_tasks; i++)
        if (task_new(master, machine, request->tasks[i], arena))
            news->tasks[news->n_tasks++] = request->tasks[i];
    ended_runs_new(master, request, arena, news);
    if (news->n_tasks > 0 || news->n_ended_runs > 0 || !was_up ||
        !clu__machine_same(machine, request->machine))
        status = clu__propose(master, call, news, NULL);
    machine = machine_heard(master, name); /* the wait may have been long */
    if (machine) {
        machine->load = clu__machine_load(request);
        clu__faults_hear(master, machine, request->probes, reply, arena);
    }
    if (!was_up && !base_failed(status))
        ch_event(master->env, CH_LOG_INFO, "machine %s is up", name);
    reply->heartbeat_ms = CLU_REPORT_MS * clu__slack(master);
    *out = reply;
    return status;
}

/* ---- agents: assignments ---- */

static void assignments_fill(struct clu_master *master, struct clu_machine *machine,
                             struct base_arena *arena, CLU_PB(Assignments) * out)
{
    struct clu_task *task;

    out->full = true;
    out->cell = clu_data(arena, master->state->cell);
    out->cell_id = clu_data(arena, master->state->cell_id);
    out->tasks = BASE_NEW_ARRAY(arena, CLU_PB(Assignment) *, machine->task_count + 1);
    RB_FOREACH(task, clu_tasks, &machine->tasks)
    {
        CLU_PB(JobSpec) *spec = task->job->spec;
        const struct clu_pin *pin = spec->pinned ? clu__task_pin(master->state, task) : NULL;
        CLU_PB(Assignment) *record = out->tasks[out->n_tasks++] =
            CLU_NEW(arena, Assignment, assignment);

        record->spec = spec; /* ch_call_send encodes before it waits */
        record->index = task->index;
        record->incarnation = task->incarnation;
        record->generation = task->generation;
        record->front = clu_data(arena, clu__front_of(master, task, arena));
        record->start_order = clu__job_start_order(master->state, task->job);
        record->data = pin ? pin->data : 0;
        record->disk = clu_data(arena, pin ? pin->disk : "");
    }
}

/* An agent answers news with a report. Thousands at once would hold up the other members' messages
 * until the leader is deposed. So in a large cell agents take turns, and their news gathers. */
static bool turn_awaited(struct clu_watch *watch)
{
    struct clu_master *master = watch->master;

    watch->queued = watch->news && !watch->queued && clu__slack(master) > 1;
    if (watch->queued)
        watch->until = master->last_turn = MAX(master->last_turn, ch_now(master->env)) +
                                           2 * CH_S / master->config->reports_per_second;
    return watch->queued;
}

static CH_WAITS struct base_status assignments_tell(struct clu_watch *watch, void **reply)
{
    struct clu_master *master = watch->master;
    struct clu_machine *machine = clu__machine_find(master->state, watch->name);
    CLU_PB(Assignments) event = STRATA__CLUSTERMGR__V1__ASSIGNMENTS__INIT;
    struct base_arena arena = { 0 };

    if (!machine)
        return base_status_make(BASE_NOT_FOUND, "no machine %s has reported", watch->name);
    if (turn_awaited(watch))
        return BASE_STATUS_OK;
    if (!watch->begun || watch->news)
        assignments_fill(master, machine, &arena, &event);
    event.masters = clu__masters(master, &arena, &event.n_masters);
    watch->news = 0;
    watch->until = ch_in(master->env, CLU_WATCH_HEARTBEAT_MS * CH_MS * clu__slack(master));
    struct base_status status = ch_call_send(watch->call, &event);

    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status watch_assignments(void *self, struct ch_call *call)
{
    CLU_PB(WatchAssignmentsRequest) *request = NULL;

    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "WatchAssignments takes one request");
    BASE_TRY(sender_check(call, request->machine));
    BASE_TRY(clu__barrier(self, call));
    struct clu_watch watch = { CLU_TOPIC_ASSIGNMENTS,
                               clu_str(ch_call_arena(call), request->machine), assignments_tell };

    return clu__watch(self, call, watch, NULL);
}

void clu__cell_serve(struct clu_master *master, struct ch_server *server)
{
    ch_server_add_service(server, &strata__clustermgr__v1__cell__service);
    ch_server_handle(server, CLU_METHOD(cell, CELL__SUBMIT_JOB), submit_job, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__UPDATE_JOB), update_job, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__KILL_JOB), kill_job, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__LIST_JOBS), list_jobs, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__LIST_TASKS), list_tasks, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__LIST_MACHINES), list_machines, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__WHY), why, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__SET_MACHINE), set_machine, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__RELEASE_TASK), release_task, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__FORGET_MACHINE), forget_machine, master);
    ch_server_handle(server, CLU_METHOD(cell, CELL__REPORT), report, master);
    ch_server_handle_stream(server, CLU_METHOD(cell, CELL__WATCH_ASSIGNMENTS), watch_assignments,
                            master);
}
