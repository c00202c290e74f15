/* A clustermaster must use new machines without a command, leave the tasks alone during faults, and
 * never undo its own decisions while the load lasts. The test stands in for the agents, and counts
 * the tasks that they start. */
#include <sys/param.h>

#include "chassis/leader.h"
#include "chassis/naming.h"
#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "master/master.h"
#include "ok.h"

#define MASTER "10.0.0.1:7000"
/* A slot is 20 s. */
#define SERVER                                           \
    "owner: strata, front: datastore, spread: machine, " \
    "autoscale: { min: 3, max: 64, cpu: 600m, period: 1920s }"
enum { MACHINES_MAX = 9 };

static struct ch_sim *sim;
static struct ch_sim_node *node;
static struct ch_service_args args;
static struct ch_leader *leader;
static struct ch_naming *naming;
static struct base_arena arena;
static struct {
    int machines, silent; /* they count from 1 */
    unsigned cores;
    bool one_host;
    const char *broken;     /* the tasks of this job are not healthy */
    uint32_t busy, starved; /* the first `sharers` tasks divide `busy`, and each is so starved */
    uint32_t sharers;
    uint32_t other_load[MACHINES_MAX + 1]; /* millicores */
    int starts;
} world = { .machines = 3, .cores = 2, .broken = "", .sharers = 64 };

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 20 * CH_S);
}

static CH_WAITS void *call(const struct ch_method *method, const void *request)
{
    struct ch_leader_options options = { .deadline = soon() };
    void *reply = NULL;

    OK(ch_leader_call(leader, method, request, &options, &arena, &reply));
    return reply;
}

static CH_WAITS void set(const char *name, const char *value)
{
    uint64_t version;

    OK(ch_name_set(naming, base_arena_printf(&arena, "/local/%s", name), base_bytes_str(value),
                   CH_NAME_ANY, false, soon(), &version));
}

static CH_WAITS void submit(const char *name, const char *keys)
{
    CLU_PB(SubmitJobRequest) *request = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);
    const char *yaml = base_arena_printf(&arena, "{ name: %s, command: c, %s }", name, keys);

    OK(clu_job_parse(base_bytes_str(yaml), name, &arena, &request->spec));
    call(CLU_METHOD(cell, CELL__SUBMIT_JOB), request);
}

static CH_WAITS void mode_set(const char *machine, CLU_PB(MachineMode) mode)
{
    CLU_PB(SetMachineRequest) *request = CLU_NEW(&arena, SetMachineRequest, set_machine_request);

    request->name = ch_data_str(machine);
    request->mode = mode;
    request->for_ms = mode == CLU_MACHINE(MAINTENANCE) ? 3600000 : 0;
    call(CLU_METHOD(cell, CELL__SET_MACHINE), request);
}

/* Returns the number of the machine's tasks. */
static CH_WAITS size_t report(int number, const CLU_PB(ListTasksReply) * list)
{
    CLU_PB(ReportRequest) *request = CLU_NEW(&arena, ReportRequest, report_request);
    CLU_PB(Machine) *machine = request->machine = CLU_NEW(&arena, Machine, machine);
    const char *name = base_arena_printf(&arena, "m%d", number);
    uint32_t sharers = MIN(world.sharers, (uint32_t)list->n_tasks);

    request->level = ch_program_level();
    machine->name = machine->address = ch_data_str(name);
    machine->agent =
        ch_data_str(base_arena_printf(&arena, "%d.0.1.%d:1", world.one_host ? 127 : 10, number));
    machine->capacity = CLU_NEW(&arena, Resources, resources);
    machine->capacity->cpu_millis = 1000ULL * world.cores;
    machine->capacity->memory_bytes = 24ULL << 30;
    request->tasks = BASE_NEW_ARRAY(&arena, CLU_PB(Task) *, list->n_tasks + 1);
    request->tasks[request->n_tasks++] = CLU_NEW(&arena, Task, task);
    request->tasks[0]->state = CLU_TASK(RUNNING);
    request->tasks[0]->cpu_millis_used = world.other_load[number];
    for (size_t i = 0; i < list->n_tasks; i++) {
        CLU_PB(Task) *task = list->tasks[i];

        if (!clu_str_same(name, task->machine))
            continue;
        world.starts += task->state == CLU_TASK(ASSIGNED);
        task->state = CLU_TASK(RUNNING);
        task->healthy = !clu_str_same(world.broken, task->job);
        task->cpu_millis_used = task->thread_busy_millis = i < sharers ? world.busy / sharers : 0;
        task->thread_starved_millis = i < sharers ? world.starved : 0;
        request->tasks[request->n_tasks++] = task;
    }
    if (number != world.silent)
        call(CLU_METHOD(cell, CELL__REPORT), request);
    return request->n_tasks - 1;
}

/* Returns the tasks of each machine at the end, as in "210". */
static CH_WAITS const char *run(int seconds)
{
    char *counts = base_arena_calloc(&arena, MACHINES_MAX + 1, 1);

    for (int second = 0; second < seconds; second++) {
        CLU_PB(ListTasksReply) *list = call(CLU_METHOD(cell, CELL__LIST_TASKS),
                                            CLU_NEW(&arena, ListTasksRequest, list_tasks_request));

        for (int i = 0; i < world.machines; i++)
            counts[i] = (char)('0' + report(i + 1, list));
        ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_S));
    }
    return counts;
}

static CH_WAITS const char *state_after(int seconds)
{
    struct ch_name_entry *entries;
    size_t count;

    run(seconds);
    OK(ch_name_list(naming, "/local/scaling/state", soon(), &arena, &entries, &count));
    return count ? base_bytes_cstr(&arena, entries[0].value) : "";
}

#define SAME(got, wanted)                           \
    do {                                            \
        const char *text = (got);                   \
        cr_assert_str_eq(text, wanted, "%s", text); \
    } while (0)

static CH_WAITS void begin(void)
{
    leader = ch_leader_new(ch_fiber_env(), MASTER, NULL);
    naming = ch_naming_new(ch_fiber_env(), MASTER);
    set("settings/scaling", "on");
    run(1);
}

static void story_run(ch_fiber_fn *story)
{
    static char *argv[] = {
        "clustermaster", "--listen",         MASTER,
        "--admin=",      "--data-dir=/data", "--fronts=datastore=:8081,bigtable=127.0.0.1:8086"
    };

    sim = ch_sim_new(ch_sim_seed(1));
    args = (struct ch_service_args){ .def = &clu_master_def,
                                     .argc = sizeof(argv) / sizeof(argv[0]),
                                     .argv = argv };
    node = ch_sim_node(sim, "master", "10.0.0.1");
    ch_sim_start(node, ch_service_main, &args);
    ch_sim_do(sim, story, NULL, ch_sim_now(sim) + 1900 * CH_S);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

#define STORY(name, ...)                \
    static CH_WAITS void name(void);    \
    static void name##_fiber(void *arg) \
    {                                   \
        CH_FIBER_ENTRY();               \
        __VA_ARGS__;                    \
        begin();                        \
        name();                         \
        ch_leader_free(leader);         \
        ch_naming_free(naming);         \
    }                                   \
    Test(sim_scaling, name)             \
    {                                   \
        story_run(name##_fiber);        \
    }                                   \
    static CH_WAITS void name(void)

STORY(faults_and_upgrades_pause_scaling, world.broken = "user")
{
    submit("user", "tasks: 1");
    submit("system", "owner: strata, tasks: 4, spread: machine");
    SAME(state_after(60), "active");
    world.broken = "system";
    world.busy = world.starved = 700; /* overload is no fault */
    SAME(state_after(5), "active");
    world.busy = 0;
    SAME(state_after(10), "paused, because task system/0 is not healthy");
    world.broken = "slow";
    SAME(state_after(10), "paused, until the cluster has been healthy for 15 s");
    submit("slow", "owner: strata");
    SAME(state_after(20), "active");
    SAME(state_after(15), "paused, because task slow/0 is not healthy");
    world.broken = "";
    world.silent = 2;
    SAME(state_after(5), "paused, because machine m2 is unreachable");
    world.silent = 0;
    mode_set("m3", CLU_MACHINE(MAINTENANCE));
    SAME(state_after(2), "paused, because machine m3 is in maintenance");
    world.machines = 4;
    run(2);
    mode_set("m3", CLU_MACHINE(DRAINING));
    SAME(state_after(20), "active");
    set("settings/version", "1 2");
    SAME(state_after(1), "paused, because an upgrade is not finished");
    set("settings/scaling", "off");
    SAME(state_after(1), "off");
}

STORY(tasks_spread_one_at_a_time_and_only_to_steady_machines, world.machines = 1)
{
    set("settings/scaling", "off");
    submit("web", "tasks: 3, front: bigtable");
    submit("data", "tasks: 2, pinned: true");
    SAME(run(2), "5");
    world.machines = 3;
    SAME(run(60), "500");
    set("settings/scaling", "on");
    SAME(run(30), "410");
    SAME(run(60), "311");
    cr_assert_eq(world.starts, 7);
    world.silent = 3;
    SAME(run(10), "410");
    world.silent = 0;
    SAME(run(200), "410");
    SAME(run(120), "311");
}

STORY(starved_tasks_get_help_for_as_long_as_the_load_lasts, world.busy = 180, world.starved = 500)
{
    submit("web", SERVER);
    SAME(run(60), "111");
    world.machines = 6;
    SAME(run(15), "111111");
    world.starved = 0;
    ch_sim_crash(node);
    ch_sim_start(node, ch_service_main, &args);
    SAME(run(150), "111111");
    mode_set("m4", CLU_MACHINE(DRAINING));
    SAME(run(15), "111011");
    mode_set("m2", CLU_MACHINE(DRAINING));
    SAME(run(15), "101011");
    mode_set("m6", CLU_MACHINE(DRAINING));
    SAME(run(15), "101010");
    cr_assert_eq(world.starts, 6, "a task that serves has restarted");
    mode_set("m4", CLU_MACHINE(OPEN));
    world.busy = 0;
    SAME(run(15), "101110");
    SAME(run(90), "101100");
}

STORY(starvation_on_one_host_adds_no_task, world.machines = 6, world.one_host = true)
{
    world.busy = 600;
    world.starved = 800;
    submit("web", SERVER);
    SAME(run(90), "111000");
}

STORY(one_hot_task_adds_one_task_on_the_least_loaded_machine, world.machines = 6)
{
    submit("web", SERVER);
    run(20);
    world.other_load[4] = world.other_load[6] = 500;
    world.sharers = 1;
    world.busy = 990;
    run(15);
    world.busy = 0;
    SAME(run(15), "111000");
    world.busy = 990;
    SAME(run(200), "111010");
    cr_assert_eq(world.starts, 4);
}

STORY(a_master_gets_the_tasks_that_it_wants_within_the_limits, world.machines = 6)
{
    submit("web", "spread: machine, autoscale: { min: 3, max: 5, cpu: 1 }");
    set("scaling/wants/web", "-1 nonsense");
    SAME(run(30), "111000");
    set("settings/version", "1 2");
    run(1);
    set("scaling/wants/web", "99999999999 much data");
    SAME(run(30), "111000");
    set("settings/version", "2");
    SAME(run(30), "111110");
    set("settings/scaling", "off");
    SAME(run(30), "111000");
}

STORY(only_load_brings_a_task_for_four_cores, world.machines = 1, world.cores = 8)
{
    submit("web", SERVER);
    SAME(run(30), "1");
    world.machines = 3;
    SAME(run(30), "111");
    set("settings/scaling", "off");
    world.busy = 2700;
    SAME(run(60), "111");
    set("settings/scaling", "on");
    SAME(run(60), "221");
    world.machines = 5;
    SAME(run(60), "11111");
    cr_assert_eq(world.starts, 7);
}

STORY(a_drain_leaves_task_0_a_machine, world.machines = 4, world.busy = 2400)
{
    submit("web", SERVER);
    SAME(run(60), "1111");
    mode_set("m1", CLU_MACHINE(DRAINING));
    SAME(run(30), "0111");
    CLU_PB(ListTasksReply) *list = call(CLU_METHOD(cell, CELL__LIST_TASKS),
                                        CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
    cr_assert_gt(list->tasks[0]->machine.len, 0);
}
