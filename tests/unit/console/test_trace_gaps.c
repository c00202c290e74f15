/* A list of traces names each process that may have lost a request of its time, and no other. */
#include "strata/chassis/v1/trace.pb-c.h"
#include "test.h"
#include "traces/gaps.h"

typedef Strata__Clustermgr__V1__Task task_proto;
typedef Strata__Chassis__V1__FindTracesReply found_proto;

enum { TASKS_MAX = 8 };
static const ch_time SILENT = -1, STOPPED = -2, OLD_VERSION = 0;

static struct base_arena arena;
static task_proto *tasks[TASKS_MAX];
static Strata__Clustermgr__V1__ListTasksReply listed = { .tasks = tasks };
static struct console_process processes[TASKS_MAX];
static struct console_census census = { .tasks = &listed, .processes = processes };
static void *replies[TASKS_MAX];

static void task_add(const char *job, uint32_t index, ch_time complete)
{
    task_proto *task = CH_MESSAGE(&arena, task_proto, strata__clustermgr__v1__task);
    found_proto *reply = CH_MESSAGE(&arena, found_proto, strata__chassis__v1__find_traces_reply);

    task->job = ch_data_str(job);
    task->index = index;
    task->machine = ch_data_str("m1");
    tasks[listed.n_tasks++] = task;
    if (complete == STOPPED)
        return;
    reply->complete_ns = complete;
    replies[census.count] = complete == SILENT ? NULL : reply;
    processes[census.count++].name = base_arena_printf(&arena, "%s/%u", job, index);
}

static const char *gaps(uint32_t seconds, const char *job)
{
    CONSOLE_PB(ListTracesRequest) request = STRATA__CONSOLE__V1__LIST_TRACES_REQUEST__INIT;

    request.seconds = seconds;
    request.job = ch_data_str(job);
    return console__trace_gaps(&census, replies, &request, &arena);
}

Test(trace_gaps, a_restart_counts_only_within_the_time_and_the_jobs_of_the_list)
{
    task_add("queryserver", 0, 200 * CH_S);
    task_add("queryserver", 1, OLD_VERSION);
    task_add("txserver", 0, 5 * CH_S);
    cr_assert_str_eq(gaps(60, ""), "");
    cr_assert_str_eq(gaps(300, ""), "queryserver/0 has the traces of only the last 3 min");
    cr_assert_str_eq(gaps(60, "tabletserver"), "txserver/0 has the traces of only the last 5 s");
}

Test(trace_gaps, silent_and_stopped_servers_are_named_up_to_a_limit)
{
    task_add("queryserver", 0, SILENT);
    task_add("tabletserver", 0, STOPPED);
    cr_assert_str_eq(gaps(0, ""), "queryserver/0 does not answer; tabletserver/0 does not answer");
    for (uint32_t index = 1; index <= 3; index++)
        task_add("queryserver", index, SILENT);
    cr_assert_str_eq(gaps(0, ""), "queryserver/0 does not answer; tabletserver/0 does not answer; "
                                  "queryserver/1 does not answer; 5 in all have gaps");
}
