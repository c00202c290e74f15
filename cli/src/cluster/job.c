/* job.c: strata job submit, update, kill, list, scale. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "clustermgr/job.h"
#include "zones/first_shards.h"

/* Updates the job, or kills it when `next` is NULL. Asks first or refuses when that could hurt. */
static CH_WAITS struct base_status change(struct cli *cli, const char *name, CLI_PB(JobSpec) * next,
                                          bool of_file, bool yes)
{
    CLI_PB(JobSpec) *now = NULL;
    struct clu_harm harm;

    BASE_TRY(cli_job_get(cli, name, &now));
    if (next && strcmp(name, "txserver") == 0)
        BASE_TRY(cli_shards_scale_check(cli, now->tasks, &next->tasks, of_file));
    harm = clu_job_harm(now, next, &cli->arena);
    if (harm.refused)
        return base_status_make(BASE_FAILED_PRECONDITION, "refused: %s", harm.text);
    if (harm.text && !cli_agreed(yes, "%s", harm.text))
        return base_status_make(BASE_CANCELLED, "job %s stays as it is", name);
    return next ? cli_job_update(cli, next) : cli_job_kill(cli, name);
}

static CH_WAITS struct base_status scale(struct cli *cli, const char *name, const char *count,
                                         bool yes)
{
    CLI_PB(JobSpec) *spec = NULL;
    char *end = NULL;
    unsigned long tasks = strtoul(count, &end, 10);

    if (end == count || *end || tasks > CLU_TASKS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" is not a number of tasks from 0 to %d", count,
                                CLU_TASKS_MAX);
    BASE_TRY(cli_job_get(cli, name, &spec));
    if (spec->every)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "refused: %s runs on every machine, so it grows when one joins; "
                                "strata machine drain takes one out of the cluster safely",
                                name);
    spec->tasks = (uint32_t)tasks;
    if (spec->autoscale) {
        spec->autoscale->min = spec->tasks;
        if (spec->autoscale->max < spec->tasks)
            spec->autoscale->max = spec->tasks;
    }
    BASE_TRY(change(cli, name, spec, false, yes));
    if (spec->autoscale)
        printf("job %s follows its load, now with %lu to %s\n", name, tasks,
               cli_counted(&cli->arena, spec->autoscale->max, "tasks"));
    return BASE_STATUS_OK;
}

static const char *kind_of(struct cli *cli, const CLI_PB(JobSpec) * spec)
{
    if (spec->autoscale)
        return base_arena_printf(&cli->arena, "%" PRIu32 " to %" PRIu32 " by load",
                                 spec->autoscale->min, spec->autoscale->max);
    if (spec->every == STRATA__CLUSTERMGR__V1__EVERY__EVERY_DISK)
        return "on every disk";
    return spec->every ? "on every machine" : spec->pinned ? "pinned" : "";
}

static CH_WAITS struct base_status list(struct cli *cli)
{
    static const struct cli_table_column columns[] = { { "JOB", "job" },
                                                       { "TASKS", "tasks", CLI_JSON_AS_NUMBER },
                                                       { "RUNNING", "running", CLI_JSON_AS_NUMBER },
                                                       { "HEALTHY", "healthy", CLI_JSON_AS_NUMBER },
                                                       { "COMMAND", "command" },
                                                       { "FRONT", "front" },
                                                       { "", "note" },
                                                       { 0 } };
    CLI_PB(ListJobsReply) *reply = NULL;
    struct cli_table table = cli_table_of(&cli->arena, columns);

    BASE_TRY(cli_jobs_get(cli, &reply));
    for (size_t i = 0; i < reply->n_jobs; i++) {
        const CLI_PB(Job) *job = reply->jobs[i];
        const char *cells[] = { cli_str(cli, job->spec->name),
                                base_arena_printf(&cli->arena, "%" PRIu32, job->spec->tasks),
                                base_arena_printf(&cli->arena, "%" PRIu32, job->tasks_running),
                                base_arena_printf(&cli->arena, "%" PRIu32, job->tasks_healthy),
                                cli_str(cli, job->spec->command),
                                cli_str(cli, job->spec->front),
                                kind_of(cli, job->spec) };

        cli_table_row(&table, cells);
    }
    cli_table_show(&table, cli->json, "jobs");
    return BASE_STATUS_OK;
}

static CH_WAITS int job_list(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, list(cli));
}

/* Whether the scheduler has yet to place the task, or its agent to report the first start. */
static bool start_is_open(const CLI_PB(Task) * task)
{
    return (task->state == CLI_TASK(PENDING) && task->reason.len == 0) ||
           task->state == CLI_TASK(ASSIGNED) ||
           (task->state == CLI_TASK(STARTING) && task->pid == 0 && task->restarts == 0);
}

static bool start_has_failed(const CLI_PB(Task) * task)
{
    return (task->state == CLI_TASK(STARTING) || task->state == CLI_TASK(BACKOFF)) &&
           task->pid == 0 && task->restarts > 0;
}

/* Warns of the first task that cannot start. Only a task's agent knows where its binary must be:
 * that depends on the machine and its version, and this command may run on another host. */
static CH_WAITS struct base_status starts_watch(struct cli *cli, const CLI_PB(JobSpec) * spec)
{
    enum { WATCH_MS = 3000, POLL_MS = 50 };
    const char *name = cli_str(cli, spec->name);
    ch_time deadline = ch_in(cli->env, WATCH_MS * CH_MS);
    bool open;

    do {
        CLI_PB(ListTasksReply) *reply = NULL;

        BASE_TRY(cli_tasks_list(cli, name, &reply));
        open = reply->n_tasks == 0 && (spec->tasks > 0 || spec->every);
        for (size_t i = 0; i < reply->n_tasks; i++) {
            const CLI_PB(Task) *task = reply->tasks[i];

            if (start_has_failed(task)) {
                fprintf(stderr,
                        "strata: warning: task %s/%" PRIu32 " cannot run on machine %s: %s\n"
                        "The job is submitted, and the machine keeps trying. Put a working binary "
                        "there, or correct the job file and run strata job update.\n",
                        name, task->index, cli_str(cli, task->machine),
                        cli_str(cli, task->last_exit));
                return BASE_STATUS_OK;
            }
            open |= start_is_open(task);
        }
    } while (open && cli_poll(cli, POLL_MS, deadline));
    return BASE_STATUS_OK;
}

static CH_WAITS int job_submit(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(JobSpec) *spec = NULL;
    struct base_status status = cli_job_read(cli, args->words[0], &spec);

    if (!base_failed(status))
        status = cli_first_shards_check(cli, cli_first_shards_of(cli, spec));
    if (!base_failed(status))
        status = cli_job_submit(cli, spec);
    if (!base_failed(status))
        base_status_drop(starts_watch(cli, spec));
    return cli_exit(cli, status);
}

static CH_WAITS int job_update(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(JobSpec) *spec = NULL;
    struct base_status status = cli_job_read(cli, args->words[0], &spec);

    if (!base_failed(status))
        status = cli_first_shards_check(cli, cli_first_shards_of(cli, spec));
    if (!base_failed(status))
        status = change(cli, cli_str(cli, spec->name), spec, true, cli_has(args, "--yes"));
    return cli_exit(cli, status);
}

static CH_WAITS int job_scale(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, scale(cli, args->words[0], args->words[1], cli_has(args, "--yes")));
}

static CH_WAITS int job_kill(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, change(cli, args->words[0], NULL, false, cli_has(args, "--yes")));
}

const struct cli_command cli_job_commands[] = {
    { "job", NULL, "List, add, change or stop jobs" },
    { "job list", NULL, "List the jobs", "job list", job_list, CLI_CLUSTER,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "job submit", "FILE", "Start a new job from a job file", "job submit guest-book.yaml",
      job_submit, CLI_CLUSTER },
    { "job update", "FILE", "Apply a job file to its job, one task at a time",
      "job update jobs/queryserver.yaml", job_update, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_YES) },
    { "job scale", "NAME TASKS", "Set the number of a job's tasks", "job scale compactor 2",
      job_scale, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_YES) },
    { "job kill", "NAME", "Stop a job and delete it", "job kill guest-book", job_kill, CLI_CLUSTER,
      CLI_FLAGS(CLI_FLAG_YES) },
    { 0 },
};
