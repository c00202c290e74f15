/* Three clustermasters scale a job by the load that an agent reports. They must expect the last
 * period's rush even when each of them has crashed since, because leaders change more often than
 * days do. */
#include "chassis/leader.h"
#include "chassis/naming.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "master/master.h"
#include "ok.h"

#define MEMBERS "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000"
enum { MASTERS = 3, PERIOD_S = 384, RUSH_S = 40, RUSH_END_S = 80 }; /* a slot is 4 s */

static struct ch_sim *sim;
static struct ch_sim_node *nodes[MASTERS];
static struct ch_service_args args[MASTERS];
static struct ch_leader *leader;
static struct base_arena arena;
static ch_time began;

static CH_WAITS void *call(const struct ch_method *method, const void *request)
{
    struct ch_leader_options options = { .deadline = ch_in(ch_fiber_env(), 20 * CH_S) };
    void *reply = NULL;
    struct base_status status = ch_leader_call(leader, method, request, &options, &arena, &reply);

    cr_assert(!base_failed(status), "%s", base_status_text(&status));
    return reply;
}

/* Reports as an agent whose tasks share the load. Returns the number of tasks at the end. */
static CH_WAITS size_t until(int second, uint64_t load)
{
    CLU_PB(ReportRequest) *report = CLU_NEW(&arena, ReportRequest, report_request);

    report->level = ch_program_level();
    report->machine = CLU_NEW(&arena, Machine, machine);
    report->machine->name = report->machine->address = ch_data_str("m1");
    report->machine->capacity = CLU_NEW(&arena, Resources, resources);
    while (ch_now(ch_fiber_env()) < began + second * CH_S) {
        CLU_PB(ListTasksReply) *list = call(CLU_METHOD(cell, CELL__LIST_TASKS),
                                            CLU_NEW(&arena, ListTasksRequest, list_tasks_request));

        report->tasks = list->tasks;
        report->n_tasks = list->n_tasks;
        for (size_t i = 0; i < list->n_tasks; i++) {
            list->tasks[i]->state = CLU_TASK(RUNNING);
            list->tasks[i]->healthy = true;
            list->tasks[i]->cpu_millis_used = load / list->n_tasks;
        }
        call(CLU_METHOD(cell, CELL__REPORT), report);
        ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_S));
    }
    return report->n_tasks;
}

static void story(void *arg)
{
    CH_FIBER_ENTRY();
    const char *yaml = "name: web\ncommand: c\nautoscale: { min: 1, max: 9, cpu: 1, period: 384s }";
    CLU_PB(SubmitJobRequest) *submit = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);
    CLU_PB(WhyRequest) *why = CLU_NEW(&arena, WhyRequest, why_request);
    CLU_PB(WhyReply) * because;

    began = ch_now(ch_fiber_env());
    leader = ch_leader_new(ch_fiber_env(), MEMBERS, NULL);
    cr_assert(!base_failed(clu_job_parse(base_bytes_str(yaml), "web", &arena, &submit->spec)));
    call(CLU_METHOD(cell, CELL__SUBMIT_JOB), submit);
    cr_assert_eq(until(RUSH_S, 0), 1);
    cr_assert_eq(until(RUSH_END_S, 3600), 4);
    for (int i = 0; i < MASTERS; i++) {
        cr_assert_eq(until(RUSH_END_S + 40 * (i + 1), 0), 1);
        ch_sim_crash(nodes[i]);
        until(RUSH_END_S + 40 * (i + 1) + 10, 0);
        ch_sim_start(nodes[i], ch_service_main, &args[i]);
    }
    cr_assert_eq(until(PERIOD_S + RUSH_S - 10, 0), 1);
    cr_assert_eq(until(PERIOD_S + RUSH_S + 16, 0), 4);
    why->job = ch_data_str("web");
    because = call(CLU_METHOD(cell, CELL__WHY), why);
    cr_assert(strstr(clu_str(&arena, because->scale), "3600m CPU at about this time of the last"));
    cr_assert_eq(until(PERIOD_S + RUSH_END_S + 40, 0), 1);
    ch_leader_free(leader);
}

/* ---- large machines ---- */

enum { MACHINES = 5 };

/* Reports for a minute as machines with these cores. Returns the tasks of each, as in "41100". */
static CH_WAITS const char *with_cores(const unsigned cores[MACHINES])
{
    char *counts = base_arena_strdup(&arena, "00000");

    for (int turn = 0; turn < 60 * MACHINES; turn++) {
        CLU_PB(ReportRequest) *report = CLU_NEW(&arena, ReportRequest, report_request);
        CLU_PB(ListTasksReply) *list = call(CLU_METHOD(cell, CELL__LIST_TASKS),
                                            CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
        const char *name = base_arena_printf(&arena, "m%d", turn % MACHINES);

        report->level = ch_program_level();
        report->machine = CLU_NEW(&arena, Machine, machine);
        report->machine->name = report->machine->address = ch_data_str(name);
        report->machine->capacity = CLU_NEW(&arena, Resources, resources);
        report->machine->capacity->cpu_millis = 1000ULL * cores[turn % MACHINES];
        report->machine->capacity->memory_bytes = 24ULL << 30;
        report->tasks = list->tasks;
        for (size_t i = 0; i < list->n_tasks; i++) {
            list->tasks[i]->state = CLU_TASK(RUNNING);
            list->tasks[i]->healthy = true;
            if (clu_str_same(name, list->tasks[i]->machine))
                report->tasks[report->n_tasks++] = list->tasks[i];
        }
        counts[turn % MACHINES] = (char)('0' + report->n_tasks);
        if (cores[turn % MACHINES] > 0)
            call(CLU_METHOD(cell, CELL__REPORT), report);
        ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), CH_S / MACHINES));
    }
    return counts;
}
#define EXPECT(counts, ...) \
    cr_assert_str_eq(with_cores((unsigned[MACHINES]){ __VA_ARGS__ }), counts)

static void large_story(void *arg)
{
    CH_FIBER_ENTRY();
    const char *yaml = "name: web\ncommand: c\nfront: datastore\nspread: machine\n"
                       "autoscale: { min: 3, max: 64, cpu: 1 }";
    CLU_PB(SubmitJobRequest) *submit = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);

    leader = ch_leader_new(ch_fiber_env(), MEMBERS, NULL);
    OK(clu_job_parse(base_bytes_str(yaml), "web", &arena, &submit->spec));
    call(CLU_METHOD(cell, CELL__SUBMIT_JOB), submit);
    EXPECT("20000", 16);
    EXPECT("21100", 16, 15, 2);
    EXPECT("41100", 32, 15, 2, 2, 2);
    EXPECT("61100", 128, 15, 2, 2, 2); /* its memory is the limit */
    const char *counts = with_cores((unsigned[MACHINES]){ 8, 15, 2, 2, 2 });
    int tasks = 0;
    for (int i = 0; i < MACHINES; i++)
        tasks += counts[i] - '0';
    cr_assert(tasks == 3 && strspn(counts, "01") == MACHINES, "%s", counts);
    ch_leader_free(leader);
}

static void masters_run(ch_fiber_fn *fn)
{
    sim = ch_sim_new(ch_sim_seed(1));
    for (int i = 0; i < MASTERS; i++) {
        char *host = base_arena_printf(&arena, "10.0.0.%d", i + 1);
        char *argv[] = { "clustermaster",
                         base_arena_printf(&arena, "--listen=%s:7000", host),
                         "--members",
                         MEMBERS,
                         "--admin=",
                         "--data-dir=/data",
                         "--fronts=datastore=:8081",
                         "--snapshot-bytes=128",
                         i ? "--found=false" : "--found=true" };

        args[i] = (struct ch_service_args){ .def = &clu_master_def,
                                            .argc = sizeof(argv) / sizeof(argv[0]),
                                            .argv = base_arena_memdup(&arena, argv, sizeof(argv)) };
        nodes[i] = ch_sim_node(sim, host, host);
        ch_sim_start(nodes[i], ch_service_main, &args[i]);
    }
    ch_sim_do(sim, fn, NULL, ch_sim_now(sim) + 2 * PERIOD_S * CH_S);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

Test(sim_autoscale, the_history_outlives_every_leader)
{
    masters_run(story);
}

Test(sim_autoscale, a_machine_runs_the_tasks_that_its_size_calls_for)
{
    /* It follows when machines join, grow and shrink. */
    masters_run(large_story);
}
