/* gaps.c: see gaps.h. */
#include "gaps.h"

#include <inttypes.h>

#include "strata/chassis/v1/trace.pb-c.h"

typedef Strata__Clustermgr__V1__Task task_proto;
typedef Strata__Chassis__V1__FindTracesReply found_proto;

enum { NAMED_MAX = 3 };

/* A whole trace is kept by the process at which its request began. Without a job, the list has only
 * clients' requests. With one, a request of any task may have called that job. */
static bool may_keep(const task_proto *task, const CONSOLE_PB(ListTracesRequest) * request)
{
    struct base_bytes job = ch_bytes_of(task->job);

    if (!task->machine.len) /* It waits for a machine. */
        return false;
    if (base_bytes_eq_str(job, "console")) /* It has a port, but its visitors are no clients. */
        return false;
    return request->job.len || task->front.len || base_bytes_eq_str(job, "queryserver") ||
           base_bytes_eq_str(job, "tabletserver");
}

/* NULL: the process does not run, or was silent. */
static const found_proto *reply_of(const struct console_census *census, void *const *replies,
                                   const char *name)
{
    for (size_t i = 0; i < census->count; i++)
        if (strcmp(census->processes[i].name, name) == 0)
            return replies[i];
    return NULL;
}

static const char *period_text(ch_time period, struct base_arena *arena)
{
    int64_t seconds = period / CH_S;

    if (seconds < 120)
        return base_arena_printf(arena, "%" PRId64 " s", seconds);
    if (seconds < 2 * 3600)
        return base_arena_printf(arena, "%" PRId64 " min", seconds / 60);
    return base_arena_printf(arena, "%" PRId64 " h", seconds / 3600);
}

const char *console__trace_gaps(const struct console_census *census, void *const *replies,
                                const CONSOLE_PB(ListTracesRequest) * request,
                                struct base_arena *arena)
{
    const char *text = "";
    size_t count = 0;

    for (size_t i = 0; i < census->tasks->n_tasks; i++) {
        const task_proto *task = census->tasks->tasks[i];

        if (!may_keep(task, request))
            continue;
        const char *name =
            base_arena_printf(arena, "%.*s/%" PRIu32, BASE_FMT(task->job), task->index);
        const found_proto *reply = reply_of(census, replies, name);

        if (reply && (!reply->complete_ns || reply->complete_ns >= request->seconds * CH_S))
            continue;
        if (++count > NAMED_MAX)
            continue;
        const char *gap = !reply ? "does not answer"
                                 : base_arena_printf(arena, "has the traces of only the last %s",
                                                     period_text(reply->complete_ns, arena));

        text = base_arena_printf(arena, "%s%s%s %s", text, *text ? "; " : "", name, gap);
    }
    if (count > NAMED_MAX)
        text = base_arena_printf(arena, "%s; %zu in all have gaps", text, count);
    return text;
}
