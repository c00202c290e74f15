/* A job on every machine has exactly the tasks that the machines call for, as they come and go.
 * No task may be left to wait for a machine that never returns. The state is restored from its
 * snapshot after each command, as a new leader might have it. */
#include "master/state.h"
#include "test.h"

static struct clu_state *state;
static struct base_arena arena;

static void setup(void)
{
    state = clu__state_new();
}

static void teardown(void)
{
    clu__state_free(state);
    base_arena_free(&arena);
}

TestSuite(every, .init = setup, .fini = teardown);

static enum base_code apply(CLU_PB(Command__WhatCase) what, void *request)
{
    CLU_PB(Command) *command = CLU_NEW(&arena, Command, command);
    struct clu__result result = { .arena = &arena };
    struct base_buf snapshot = { 0 };

    command->what_case = what;
    command->submit_job = request; /* all members of the union are pointers */
    cr_assert(clu__apply_cell(state, command, &result) ||
              clu__apply_machines(state, command, &result));
    clu__state_save(state, &snapshot);
    cr_assert(!base_failed(clu__state_restore(state, base_buf_bytes(&snapshot))));
    base_buf_free(&snapshot);
    return result.code;
}
#define APPLY(WHAT, request) apply(STRATA__CLUSTERMGR__V1__COMMAND__WHAT_##WHAT, request)

static CLU_PB(JobSpec) * spec_of(const char *lines)
{
    const char *yaml = base_arena_printf(&arena, "name: j\ncommand: c\n%s", lines);
    CLU_PB(JobSpec) *spec = NULL;

    cr_assert(!base_failed(clu_job_parse(base_bytes_str(yaml), "j.yaml", &arena, &spec)));
    return spec;
}

static void submit(const char *lines)
{
    cr_assert_eq(APPLY(SUBMIT_JOB, &(CLU_PB(SubmitJobRequest)){ .spec = spec_of(lines) }), BASE_OK);
}

static void join(const char *name, const char *disks)
{
    CLU_PB(Machine) machine = { .name = ch_data_str(name), .disks = ch_data_str(disks) };

    cr_assert_eq(APPLY(REPORT, &(CLU_PB(ReportRequest)){ .machine = &machine }), BASE_OK);
}

static enum base_code mode_set(const char *name, CLU_PB(MachineMode) mode)
{
    CLU_PB(SetMachineRequest) request = { .name = ch_data_str(name), .mode = mode };

    return APPLY(SET_MACHINE, &request);
}

static enum base_code release(const char *name, uint32_t index)
{
    CLU_PB(ReleaseTaskRequest)
    request = { .machine = ch_data_str(name), .job = ch_data_str("j"), .index = index };

    return APPLY(RELEASE_TASK, &request);
}

static enum base_code lose(const char *name)
{
    APPLY(MACHINE_DOWN, &(CLU_PB(MachineDown)){ .name = ch_data_str(name) });
    return APPLY(FORGET_MACHINE, &(CLU_PB(ForgetMachineRequest)){ .name = ch_data_str(name) });
}

/* Lets each task run where its pin is, and compares: "0:m1/a 2:m3". */
static void tasks_are(const char *expected)
{
    const struct clu_job *job = clu__job_find(state, "j");
    const char *text = "";

    for (uint32_t i = 0; i < job->spec->tasks; i++) {
        struct clu_task *task = job->tasks[i];
        const struct clu_pin *pin = clu__task_pin(state, task);

        if (clu__task_vacant(state, task)) {
            cr_assert(!task->machine);
            continue;
        }
        clu__task_move(task, clu__machine_find(state, pin->machine));
        task->state = CLU_TASK(RUNNING);
        task->healthy = true;
        text = base_arena_printf(&arena, "%s%s%u:%s%s", text, *text ? " " : "", i, pin->machine,
                                 pin->disk);
    }
    cr_assert_str_eq(text, expected);
}

static const char STORE[] = "tasks: every-disk\npinned: true";

Test(every, machines_come_and_go)
{
    join("m1", "");
    submit(STORE);
    join("m2", "/a,/b");
    join("m3", "");
    submit(STORE); /* the same job, although it has grown */
    tasks_are("0:m1 1:m2/a 2:m2/b 3:m3");
    cr_assert_eq(mode_set("m2", CLU_MACHINE(DRAINING)), BASE_FAILED_PRECONDITION);
    join("m4", "");
    cr_assert_eq(mode_set("m2", CLU_MACHINE(DRAINING)), BASE_OK);
    tasks_are("0:m1 1:m2/a 2:m2/b 3:m3 4:m4");
    cr_assert_eq(release("m2", 1), BASE_OK);
    cr_assert_eq(release("m2", 2), BASE_OK);
    join("m2", "/a,/b"); /* it still reports */
    tasks_are("0:m1 3:m3 4:m4");
    cr_assert_eq(lose("m2"), BASE_OK);
    cr_assert_eq(lose("m1"), BASE_OK);
    tasks_are("3:m3 4:m4");
    join("m5", "");
    tasks_are("0:m5 3:m3 4:m4");
}

Test(every, copies_are_counted_by_machine)
{
    submit(STORE);
    join("m1", "/a,/b,/c");
    join("m2", "");
    tasks_are("0:m1/a 1:m1/b 2:m1/c 3:m2");
    cr_assert_eq(lose("m2"), BASE_FAILED_PRECONDITION,
                 "three disks of one machine are no majority");
    join("m3", "");
    tasks_are("0:m1/a 1:m1/b 2:m1/c 3:m2 4:m3");
    cr_assert_eq(lose("m1"), BASE_OK);
}

Test(every, a_disk_that_was_left_out_keeps_its_data)
{
    submit(STORE);
    join("m1", "/a,/b");
    tasks_are("0:m1/a 1:m1/b");
    uint64_t data = clu__pin_find(state, "j", 0)->data;
    join("m1", "/b,/c");
    tasks_are("1:m1/b 2:m1/c");
    join("m1", "/b,/a");
    tasks_are("0:m1/a 1:m1/b");
    cr_assert_eq(clu__pin_find(state, "j", 0)->data, data);
}

Test(every, a_task_without_data_ends_with_the_drain)
{
    submit("tasks: every-machine\nconstraints: [{ attribute: machine, value: m2, not: true }]");
    join("m1", "/a,/b");
    join("m2", "");
    tasks_are("0:m1");
    cr_assert_eq(mode_set("m1", CLU_MACHINE(DRAINING)), BASE_OK);
    tasks_are("");
    cr_assert_eq(mode_set("m1", CLU_MACHINE(OPEN)), BASE_OK);
    tasks_are("0:m1");
    cr_assert_eq(lose("m1"), BASE_OK);
}

Test(every, a_job_that_had_a_number_keeps_its_folders)
{
    join("m1", "");
    join("m2", "");
    submit("tasks: 3\npinned: true\nspread: machine");
    clu__pin_set(state, "j", 0, "m2", 7);
    cr_assert_eq(APPLY(UPDATE_JOB, &(CLU_PB(UpdateJobRequest)){ .spec = spec_of(STORE) }), BASE_OK);
    tasks_are("0:m2 1:m1");
    cr_assert_eq(clu__pin_find(state, "j", 0)->data, 7);
}

Test(every, jobs_that_all_come_after_each_other_get_their_order_at_once)
{
    /* Each agent is told the start order of its tasks, on the clustermaster's only thread. */
    static const char *const jobs[] = {
        "name: a, after: [b, c, d, e, f]", "name: b, after: [a, c, d, e, f]",
        "name: c, after: [a, b, d, e, f]", "name: d, after: [a, b, c, e, f]",
        "name: e, after: [a, b, c, d, f]", "name: f, after: [a, b, c, d, e]",
        "name: x, after: [none]",          "name: y, after: [x]",
        "name: z, after: [y, x]",
    };

    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++) {
        const char *yaml = base_arena_printf(&arena, "{ command: c, %s }", jobs[i]);
        CLU_PB(SubmitJobRequest) request = { 0 };

        cr_assert(!base_failed(clu_job_parse(base_bytes_str(yaml), "j", &arena, &request.spec)));
        cr_assert_eq(APPLY(SUBMIT_JOB, &request), BASE_OK);
    }
    cr_assert_eq(clu__job_start_order(state, clu__job_find(state, "a")), CLU_START_ORDER_MAX);
    cr_assert_eq(clu__job_start_order(state, clu__job_find(state, "z")), 2);
    cr_assert_eq(clu__job_start_order(state, clu__job_find(state, "x")), 0);
}
