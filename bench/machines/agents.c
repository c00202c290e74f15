/* agents.c: agents without processes. Each has the connection, the three streams and the reports of
 * a real one (clustermgr/src/agent/agent.c), and its times. A task runs once it is assigned. */
#include <math.h>

#include "chassis/version.h"
#include "bench.h"
#include "chassis/config.h"
#include "chassis/version.h"
#include "clustermgr/doors.h"

enum { RETRY_MS = 200, TIMEOUT_MS = 2000, STREAM_MS = 60000, LOOK_MS = 20 };

struct agent {
    struct machine *machine;
    struct ch_leader *master;
    struct base_arena arena; /* of `assigned` */
    CLU_PB(Assignments) * assigned;
    CLU_PB(Machine) * self;
    struct ch_cond news;
    bool dirty;
    uint32_t slack;
};

static ch_time with_slack(const struct agent *agent, int64_t ms)
{
    return ch_in(ch_fiber_env(), ms * agent->slack * CH_MS);
}

static CH_WAITS bool assignments_take(struct agent *agent, struct ch_leader_stream *stream)
{
    struct base_arena arena = { 0 };
    CLU_PB(Assignments) *event = NULL;
    bool more =
        base_status_drop(ch_leader_recv(stream, &arena, (void **)&event)) == BASE_OK && event;

    if (!more || !event->full) {
        base_arena_free(&arena);
        return more;
    }
    base_arena_free(&agent->arena);
    agent->arena = arena;
    agent->assigned = event;
    agent->dirty = true;
    ch_cond_signal(&agent->news);
    return true;
}

static void assignments_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct agent *agent = arg;
    CLU_PB(WatchAssignmentsRequest) request;
    struct ch_leader_stream *stream;

    strata__clustermgr__v1__watch_assignments_request__init(&request);
    request.machine = agent->self->name;
    do {
        if (base_status_drop(ch_leader_open(agent->master,
                                            CLU_METHOD(cell, CELL__WATCH_ASSIGNMENTS), &request,
                                            with_slack(agent, STREAM_MS), &stream)) != BASE_OK)
            continue;
        while (assignments_take(agent, stream))
            continue;
        ch_leader_close(stream);
    } while (ch_sleep_until(ch_fiber_env(), with_slack(agent, RETRY_MS)) == CH_TIMEOUT);
}

static CLU_PB(ReportRequest) * report_make(const struct agent *agent, struct base_arena *arena)
{
    CLU_PB(ReportRequest) *report = CLU_NEW(arena, ReportRequest, report_request);

    report->level = ch_program_level();
    report->machine = agent->self;
    report->n_tasks = agent->assigned ? agent->assigned->n_tasks : 0;
    report->tasks = BASE_NEW_ARRAY(arena, CLU_PB(Task) *, report->n_tasks + 1);
    for (size_t i = 0; i < report->n_tasks; i++) {
        const CLU_PB(Assignment) *assignment = agent->assigned->tasks[i];
        CLU_PB(Task) *task = report->tasks[i] = CLU_NEW(arena, Task, task);

        task->job = ch_data_str(clu_str(arena, assignment->spec->name));
        task->index = assignment->index;
        task->incarnation = assignment->incarnation;
        task->generation = assignment->generation;
        task->state = CLU_TASK(RUNNING);
        task->healthy = true;
        task->endpoint = task->admin = agent->self->agent;
        task->pid = 4711;
    }
    return report;
}

static CH_WAITS void report(struct agent *agent)
{
    struct ch_env *env = ch_fiber_env();
    struct base_arena arena = { 0 };
    struct ch_leader_options options = { .deadline = with_slack(agent, TIMEOUT_MS) };
    CLU_PB(ReportRequest) *request = report_make(agent, &arena);
    ch_time begin = ch_now(env), next = with_slack(agent, CLU_REPORT_MS);
    bool news = agent->dirty;
    void *reply;

    agent->dirty = false;
    if (base_status_drop(ch_leader_call(agent->master, CLU_METHOD(cell, CELL__REPORT), request,
                                        &options, &arena, &reply)) == BASE_OK) {
        agent->slack = clu_slack_of(reply);
        ch_leader_set_slack(agent->master, agent->slack);
        agent->machine->running = (int)request->n_tasks;
        agent->machine->heard = true;
        if (news)
            agent->machine->known = true;
        world->latencies[(int)(STEPS * log2((double)(ch_now(env) - begin)))]++;
    } else {
        world->failures++;
        agent->dirty |= news;
        next = with_slack(agent, RETRY_MS);
        (void)ch_sleep_until(env, next);
    }
    base_arena_free(&arena);
    if (!agent->dirty)
        (void)!ch_cond_wait(&agent->news, next);
}

static CLU_PB(Machine) * machine_make(long number, struct base_arena *arena)
{
    CLU_PB(Machine) *self = CLU_NEW(arena, Machine, machine);
    const char *host = base_arena_printf(arena, "10.0.%ld.%ld", number / 256, number % 256);

    self->name = ch_data_str(base_arena_printf(arena, "m%ld", number));
    self->address = ch_data_str(host);
    self->agent = ch_data_str(base_arena_printf(arena, "%s:7341", host));
    self->rack = ch_data_str(base_arena_printf(arena, "r%ld", number / RACK));
    self->capacity = CLU_NEW(arena, Resources, resources);
    self->capacity->cpu_millis = 32000;
    self->capacity->memory_bytes = 128ull << 30;
    return self;
}

static void agent_fiber(void *machine)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct ch_naming *naming = ((struct machine *)machine)->naming;
    struct agent agent = { machine, ch_naming_masters(naming), .slack = 1 };
    struct ch_name_watch *settings =
        ch_name_watch(naming, base_arena_printf(&arena, CH_SETTINGS_NAME, "local"));
    struct ch_name_watch *doors =
        ch_name_watch(naming, base_arena_printf(&arena, CLU_DOORS, "local"));
    struct ch_gate gate;

    agent.self = machine_make(agent.machine - world->machines, &arena);
    ch_gate_init(&gate, ch_fiber_env(), "agent");
    BASE_ASSERT(!base_failed(ch_gate_spawn(&gate, "assignments", assignments_fiber, &agent)));
    while (agent.machine->on && !ch_cancelled())
        report(&agent);
    ch_gate_stop(&gate);
    ch_name_watch_free(settings);
    ch_name_watch_free(doors);
    base_arena_free(&agent.arena);
    base_arena_free(&arena);
}

int agents_main(struct ch_env *env, void *machine)
{
    CH_FIBER_ENTRY();
    struct machine *first = machine;
    struct ch_naming *naming = NULL; /* never freed: the process ends by a signal */
    struct ch_gather agents;

    ch_gather_init(&agents, "agents");
    for (int i = 0; first + i < world->machines + world->count; i += world->processes) {
        while (!first[i].on && !ch_cancelled())
            (void)ch_sleep_until(env, ch_in(env, LOOK_MS * CH_MS));
        if (i / world->processes % world->sharing == 0)
            naming = ch_naming_new(env, world->masters);
        first[i].naming = naming;
        ch_gather_add(&agents, agent_fiber, first + i);
    }
    ch_gather_wait(&agents);
    return 0;
}
