/* waits.c: which failures a run waits out, and how its record names them. See queryapi/run.h. */
#include <sys/param.h>

#include "chassis/env.h"
#include "queryapi/run.h"

#define NO_ANSWER "its source or target, which does not answer"

enum { PAUSE_MIN_MS = 100, PAUSE_MAX_MS = 2000, SILENT_S = 10, OUTAGE_S = 180 };

/* Full disks and storage quotas name no retry delay. They need an operator. */
const char *qry_obstacle_of(const struct base_status *status)
{
    switch (status->code) {
    case BASE_ABORTED:
        return "transactions that use the same entities";
    case BASE_RESOURCE_EXHAUSTED:
        return status->retry_ms ? "an overloaded server, or the project's rate quota" : NULL;
    case BASE_UNAVAILABLE:
    case BASE_DEADLINE_EXCEEDED:
        return NO_ANSWER;
    default:
        return NULL;
    }
}

/* The pauses grow with the time since the last page. */
bool qry_run_retries(struct qry_run *run, struct base_status *status, bool repeatable)
{
    struct ch_env *env = run->cluster.env;
    const char *obstacle = qry_obstacle_of(status);
    bool refused = status->code == BASE_ABORTED || status->code == BASE_RESOURCE_EXHAUSTED;
    if (!obstacle || refused)
        run->gives_up = 0;
    else if (!run->gives_up)
        run->gives_up = ch_in(env, OUTAGE_S * CH_S);
    if (!obstacle || !(refused || (repeatable && ch_now(env) < run->gives_up)))
        return false;
    ch_time pause = MAX((ch_now(env) - run->counted) / 2, PAUSE_MIN_MS * CH_MS);
    pause = MAX(MIN(pause, PAUSE_MAX_MS * CH_MS), status->retry_ms * CH_MS);
    if (!run->obstacle)
        qry_run_note(run, "waiting for %s", obstacle);
    run->obstacle = obstacle;
    base_status_free(status);
    *status = ch_done_wait(&run->failed, ch_in(env, pause)) == CH_CANCELLED
                  ? base_status_make(BASE_CANCELLED, "interrupted")
                  : qry_run_check(run);
    return !base_failed(*status);
}

/* The txlayer's client repeats a call through a failover, so the run sees only that time passes. */
const char *qry_run_waits_for(const struct qry_run *run)
{
    ch_time active = MAX(MAX(run->counted, run->checked), run->next);
    if (run->ended.set)
        return "";
    if (active && ch_now(run->cluster.env) > active + SILENT_S * CH_S)
        return NO_ANSWER;
    return run->obstacle ? run->obstacle : "";
}
