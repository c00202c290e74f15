/* jobs.c: the life of a job. */
#include "simulation.h"

const char *const kind_names[] = {
    "backup",        "restore", "clone",
    "abandon",       "repair",  "cancel",
    "mark of 1.2.0", "write",   "write through 1.2.0",
    "create",        "delete",  "protect",
    "retain",        "index",   "CancelOperation",
    "CloneDatabase", "export",  "import",
    "bulk delete",
};

struct ch_sim_node *job_node(const struct job *job)
{
    return job->kind < WRITE ? job->host->command : job->host->server;
}

bool job_fills(const struct job *job)
{
    return job->kind == RESTORE || job->kind == CLONE || job->kind == API_CLONE;
}

bool job_stages(const struct job *job)
{
    return job->replace || job->kind == API_CLONE;
}

bool job_concerns(const struct job *job, int database)
{
    if (job->database != ALL)
        return job->database == database;
    return job->kind != RESTORE || job->work.backup->parts[database];
}

static void job_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct job *job = arg;
    if (job->kind < WRITE) {
        ch_sim_start(job_node(job), command_main, job);
        while (ch_sim_running(job_node(job)))
            rest(job->stopped ? 50 * CH_MS : 5 * CH_MS);
    } else {
        job->status = request_run(job);
    }
    job->trap.step = NO_STEP;
    job->stopped = false;
    tap_settle();
    say("job %d ends: %s", job->number, job->killed ? "killed" : base_status_text(&job->status));
    if (!job->killed)
        outcome_check(job);
    job->succeeded = !job->killed && !base_failed(job->status);
    base_status_free(&job->status);
    job->ended = true;
    job->host->job = NULL;
}

static const char *details_of(const struct job *job)
{
    if (job->work.backup)
        return TEXT("from d%d of job %d", job->work.from, job->work.backup->number);
    if (job->work.at)
        return TEXT("from d%d, %.3f s ago", job->work.from,
                    (double)(ch_wall_us(env()) - (int64_t)job->work.at) / US_A_SECOND);
    if (job->other)
        return TEXT("of job %d", job->other->number);
    if (job->kind == WRITE || job->kind == OLD_WRITE)
        return TEXT("key %d = %u", job->key, job->value);
    return job->on ? "on" : "";
}

void job_start(struct job *job, struct ch_gate *gate)
{
    say("job %d: %s%s%s %s %s", job->number, kind_names[job->kind], job->resume ? " --resume" : "",
        job->replace ? " --replace" : "", job->database == ALL ? "all" : inner_names[job->database],
        details_of(job));
    job->host->job = job;
    job->begun = ch_now(env());
    job->source_readable = !job->work.at || model_is_readable(job->work.from, job->work.at);
    job->source_expired = job->work.at && model_has_expired(job->work.from, job->work.at);
    for (int d = 0; d < DATABASES; d++)
        job->first[d] = model[d];
    if (job->kind == CANCEL || job->kind == API_CANCEL)
        job->other->harmed = job->other->doomed = true;
    OK(ch_gate_spawn(gate, "job", job_run, job));
}

void job_wake(struct job *job)
{
    say("job %d wakes", job->number);
    for (int d = 0; d < DATABASES; d++)
        if (job->began[d] && !job->finished[d] && model[d]->fill.owner != job &&
            model[d]->stager != job)
            probe(job->cancelled ? "a cancelled run wakes" : "a fenced run wakes");
    job->stopped = false;
    if (job->kind < WRITE)
        ch_sim_pause(job_node(job), false);
}

void job_await(const struct job *job)
{
    while (!job->ended && !job->stopped)
        rest(5 * CH_MS);
}

void host_clear(const struct host *host)
{
    while (host->job) {
        if (host->job->stopped)
            job_wake(host->job);
        job_await(host->job);
    }
}
