/* Indexes, settled jobs and snapshots in steps only save work. Members that start at different
 * times would disagree otherwise. So a state that takes random commands must stay equal to a twin
 * that is restored before each one, and whose scheduler sees every job. */
#include "master/master.h"
#include "test.h"

#define TEXT(...) ch_data_str(base_arena_printf(&arena, __VA_ARGS__))
#define NUMBERED(text, count) TEXT(text "%u", below(count))
#define APPLY(WHAT, ...) apply(STRATA__CLUSTERMGR__V1__COMMAND__WHAT_##WHAT, __VA_ARGS__)

static struct clu_state *state, *twin;
static struct base_arena arena;
static unsigned dice;

static unsigned below(unsigned count)
{
    return (unsigned)rand_r(&dice) % count;
}

static void apply(CLU_PB(Command__WhatCase) what, void *request)
{
    CLU_PB(Command) command = { .what_case = what, .submit_job = request }; /* all are pointers */
    bool update = what == STRATA__CLUSTERMGR__V1__COMMAND__WHAT_UPDATE_JOB;
    uint32_t tasks = update ? command.update_job->spec->tasks : 0;

    for (int i = 0; i < 2; i++) {
        struct clu__result result = { .arena = &arena };
        struct clu_state *one = i ? twin : state;

        BASE_ASSERT(clu__apply_names(one, &command, &result) ||
                    clu__apply_cell(one, &command, &result) ||
                    clu__apply_machines(one, &command, &result));
        if (update) /* it writes into its request */
            command.update_job->spec->tasks = tasks;
    }
}

static CLU_PB(JobSpec) * spec_of(const char *name, const char *lines)
{
    CLU_PB(JobSpec) *spec = NULL;

    cr_assert(!base_failed(
        clu_job_parse(ch_bytes_of(TEXT("name: %s\ncommand: c\nresources: { cpu: %um }\n%s", name,
                                       1 + below(3), lines)),
                      name, &arena, &spec)));
    return spec;
}

static void job_change(void)
{
    static const char *const kinds[] = { "tasks: 2",
                                         "tasks: 150",
                                         "tasks: 5\nspread: machine",
                                         "tasks: 3\npinned: true",
                                         "tasks: every-machine",
                                         "tasks: every-disk\npinned: true" };
    CLU_PB(JobSpec) *spec = spec_of(clu_str(&arena, NUMBERED("j", 5)), kinds[below(6)]);

    if (below(5) == 0)
        APPLY(KILL_JOB, &(CLU_PB(KillJobRequest)){ .name = spec->name });
    else if (below(3) == 0)
        APPLY(UPDATE_JOB, &(CLU_PB(UpdateJobRequest)){ .spec = spec });
    else
        APPLY(SUBMIT_JOB, &(CLU_PB(SubmitJobRequest)){ .spec = spec });
}

static void report(ProtobufCBinaryData name)
{
    struct clu_machine *known = clu__machine_find(state, clu_str(&arena, name));
    CLU_PB(Resources) capacity = { .cpu_millis = 300 };
    CLU_PB(Machine)
    machine = { .name = name,
                .capacity = &capacity,
                .disks = ch_data_str(below(8) ? "/a" : "/b,/c") };
    ProtobufCBinaryData run = NUMBERED("", 30);
    CLU_PB(ReportRequest) request = { .machine = &machine, .ended_runs = &run, .n_ended_runs = 1 };

    request.tasks = BASE_NEW_ARRAY(&arena, CLU_PB(Task) *, known ? known->task_count + 1 : 1);
    for (struct clu_task *task = known ? RB_MIN(clu_tasks, &known->tasks) : NULL; task;
         task = RB_NEXT(clu_tasks, NULL, task)) {
        CLU_PB(Task) *told = request.tasks[request.n_tasks++] = CLU_NEW(&arena, Task, task);

        told->job = ch_data_str(task->job->name);
        told->index = task->index;
        told->incarnation = task->incarnation;
        told->generation = task->generation;
        told->state = CLU_TASK(RUNNING);
        told->healthy = true;
        told->endpoint = run;
    }
    APPLY(REPORT, &request);
}

static void machine_change(void)
{
    ProtobufCBinaryData name = NUMBERED("m", 6);
    unsigned kind = below(12);

    if (kind == 0)
        APPLY(MACHINE_DOWN, &(CLU_PB(MachineDown)){ .name = name });
    else if (kind == 1)
        APPLY(FORGET_MACHINE, &(CLU_PB(ForgetMachineRequest)){ .name = name, .lose_data = true });
    else if (kind < 5)
        APPLY(SET_MACHINE,
              &(CLU_PB(SetMachineRequest)){ .name = name, .mode = below(2) * below(4) });
    else if (kind == 5)
        APPLY(RELEASE_TASK, &(CLU_PB(ReleaseTaskRequest)){
                                .machine = name, .job = NUMBERED("j", 5), .index = below(3) });
    else
        report(name);
}

static void name_change(void)
{
    ProtobufCBinaryData path = NUMBERED("/n", 4);
    uint64_t session = RB_EMPTY(&state->sessions) ? 0 : RB_ROOT(&state->sessions)->id;
    unsigned kind = below(5);

    if (kind == 0)
        APPLY(OPEN_SESSION, &(CLU_NAMES_PB(OpenSessionRequest)){ .owner = NUMBERED("t#", 30) });
    else if (kind == 1)
        APPLY(ACQUIRE, &(CLU_NAMES_PB(AcquireRequest)){ .path = path, .session = session });
    else if (kind == 2)
        APPLY(RELEASE, &(CLU_NAMES_PB(ReleaseRequest)){ .path = path, .session = session });
    else if (kind == 3)
        APPLY(BREAK, &(CLU_NAMES_PB(BreakRequest)){ .path = path, .erase = below(2) });
    else
        APPLY(SET, &(CLU_NAMES_PB(SetRequest)){
                       .path = path, .session = session, .expected_version = -1 });
}

static CLU_PB(Plan) * plan_of(struct clu_state *one)
{
    struct clu_view view;
    struct clu_plan plan;

    clu__view_make(one, &arena, &view, NULL, NULL);
    view.moves_max = 20;
    clu_schedule(&view, &arena, &plan);
    return clu__plan_command(one, &view, &plan, &arena)->plan;
}

static void pass(void)
{
    clu__jobs_settle(state);
    CLU_PB(Plan) *plan = plan_of(state);

    cr_assert(ch_proto_equal(&plan->base, &plan_of(twin)->base));
    APPLY(PLAN, plan);
}

static struct base_bytes saved(struct clu_state *one)
{
    struct base_buf out = { 0 };

    clu__state_save(one, &out);
    struct base_bytes bytes = base_bytes_dup(&arena, base_buf_bytes(&out));

    base_buf_free(&out);
    return bytes;
}

static void restore(struct clu_state *one, struct base_bytes bytes)
{
    cr_assert(!base_failed(clu__state_restore(one, bytes)));
}

static void setup(void)
{
    state = clu__state_new();
    twin = clu__state_new();
}

static void teardown(void)
{
    clu__state_free(state);
    clu__state_free(twin);
    base_arena_free(&arena);
}

TestSuite(shortcuts, .init = setup, .fini = teardown);

Test(shortcuts, change_no_outcome)
{
    static void (*const changes[])(void) = { job_change,     machine_change, machine_change,
                                             machine_change, name_change,    pass };
    struct clu_state *copy = clu__state_new();

    for (int round = 0; round < 500; round++) {
        struct base_bytes before = saved(twin);
        struct base_buf out = { 0 };

        clu__state_save_begin(state, &out);
        do {
            for (unsigned left = below(8); left > 0; left--) {
                restore(twin, saved(twin));
                changes[below(6)]();
            }
        } while (clu__state_save_more(state, &out));
        restore(copy, base_buf_bytes(&out));
        cr_assert(base_bytes_eq(saved(copy), before), "round %d", round);
        base_buf_free(&out);
        base_arena_reset(&arena);
    }
    clu__state_free(copy);
}

/* Version 0.2.0 stops at CLU_TASKS_MAX, and may be a member until the level is raised. */
Test(shortcuts, a_job_on_every_machine_outgrows_others_at_level_2)
{
    APPLY(SUBMIT_JOB, &(CLU_PB(SubmitJobRequest)){ .spec = spec_of("j", "tasks: every-machine") });
    for (int i = 0; i < CLU_TASKS_MAX + 5; i++)
        report(TEXT("m%d", i));
    cr_assert_eq(clu__job_find(state, "j")->spec->tasks, CLU_TASKS_MAX);
    APPLY(SET, &(CLU_NAMES_PB(SetRequest)){ .path = TEXT("//settings/level"), .value = TEXT("2") });
    report(TEXT("m0"));
    cr_assert_eq(clu__job_find(state, "j")->spec->tasks, CLU_TASKS_MAX + 5);
}
