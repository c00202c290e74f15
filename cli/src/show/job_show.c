/* job_show.c: strata job show: a job's specification as the cluster has it, and its tasks. */
#include <inttypes.h>

#include "common/missing.h"
#include "show.h"

static void field_print(struct cli *cli, const char *name, const char *text)
{
    if (*text)
        printf("%-12s %s\n", name, cli_one_line(&cli->arena, base_bytes_str(text)));
}

static void list_print(struct cli *cli, const char *name, const ProtobufCBinaryData *items,
                       size_t count)
{
    for (size_t i = 0; i < count; i++)
        field_print(cli, i ? "" : name, cli_str(cli, items[i]));
}

static void placement_print(struct cli *cli, const CLI_PB(JobSpec) * spec)
{
    if (spec->autoscale)
        field_print(cli, "autoscale",
                    base_arena_printf(&cli->arena,
                                      "%" PRIu32 " to %s, each with %" PRIu32 "m of CPU",
                                      spec->autoscale->min,
                                      cli_counted(&cli->arena, spec->autoscale->max, "tasks"),
                                      spec->autoscale->cpu_millis));
    if (spec->every)
        field_print(cli, "placement",
                    base_arena_printf(&cli->arena, "one task on every %s",
                                      spec->every == STRATA__CLUSTERMGR__V1__EVERY__EVERY_DISK
                                          ? "disk"
                                          : "machine"));
    else if (spec->distinct_machines)
        field_print(cli, "placement", "spread over machines");
    if (spec->pinned)
        field_print(cli, "pinned", "a task waits for its machine, which has its data");
    for (size_t i = 0; i < spec->n_constraints; i++) {
        const CLI_PB(Constraint) *one = spec->constraints[i];

        field_print(cli, i ? "" : "constraints",
                    base_arena_printf(&cli->arena, "%s is %s%s%s", cli_str(cli, one->attribute),
                                      one->negated ? "not " : "", cli_str(cli, one->value),
                                      one->soft ? ", if possible" : ""));
    }
}

static void job_print(struct cli *cli, const CLI_PB(Job) * job)
{
    const CLI_PB(JobSpec) *spec = job->spec;
    const CLI_PB(Resources) *resources = spec->resources;
    struct base_arena *arena = &cli->arena;

    field_print(cli, "job", cli_str(cli, spec->name));
    field_print(cli, "owner", cli_str(cli, spec->owner));
    field_print(cli, "command", cli_str(cli, spec->command));
    list_print(cli, "args", spec->args, spec->n_args);
    list_print(cli, "environment", spec->environment, spec->n_environment);
    field_print(cli, "tasks",
                base_arena_printf(&cli->arena,
                                  "%" PRIu32 " wanted, %" PRIu32 " running, %" PRIu32 " healthy",
                                  spec->tasks, job->tasks_running, job->tasks_healthy));
    if (resources)
        field_print(cli, "resources",
                    base_arena_printf(&cli->arena, "cpu %" PRIu64 "m, memory %s, disk %s",
                                      resources->cpu_millis,
                                      cli_bytes_text(arena, (double)resources->memory_bytes),
                                      cli_bytes_text(arena, (double)resources->disk_bytes)));
    if (spec->memory_limit)
        field_print(cli, "memory limit", cli_bytes_text(arena, (double)spec->memory_limit));
    placement_print(cli, spec);
    field_print(cli, "front", cli_str(cli, spec->front));
    list_print(cli, "after", spec->after, spec->n_after);
    if (spec->restart && spec->restart->never)
        field_print(cli, "restart", "never");
}

static struct base_status job_json_show(struct cli *cli, const CLI_PB(Job) * job,
                                        const struct cli_table *tasks)
{
    struct base_buf text = { 0 };
    struct base_status status = ch_proto_to_json(&job->spec->base, false, &text);

    if (!base_failed(status))
        cli_json_show(json_pack("{so sI sI so}", "spec",
                                json_loadb((const char *)text.data, text.len, JSON_ALLOW_NUL, NULL),
                                "running", (json_int_t)job->tasks_running, "healthy",
                                (json_int_t)job->tasks_healthy, "tasks", cli_table_json(tasks)));
    base_buf_free(&text);
    return status;
}

static CH_WAITS struct base_status show(struct cli *cli, const char *name)
{
    struct cli_nearest others = { name };
    const CLI_PB(Job) *job = NULL;
    CLI_PB(ListJobsReply) * jobs;
    CLI_PB(ListTasksReply) * tasks;

    BASE_TRY(cli_jobs_get(cli, &jobs));
    for (size_t i = 0; i < jobs->n_jobs; i++) {
        cli_nearest_offer(&others, cli_str(cli, jobs->jobs[i]->spec->name));
        if (base_bytes_eq_str(ch_bytes_of(jobs->jobs[i]->spec->name), name))
            job = jobs->jobs[i];
    }
    if (!job)
        return base_status_make(BASE_NOT_FOUND, "there is no job %s%s%s", name,
                                others.count ? ". Existing jobs: " : "",
                                cli_nearest_text(&others, &cli->arena));
    BASE_TRY(cli_tasks_list(cli, name, &tasks));
    struct cli_table table = cli_processes_table(cli, tasks);

    if (cli->json)
        return job_json_show(cli, job, &table);
    job_print(cli, job);
    putchar('\n');
    cli_table_print(&table, stdout);
    return BASE_STATUS_OK;
}

static CH_WAITS int show_run(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, show(cli, args->words[0]));
}

const struct cli_command cli_job_show_commands[] = {
    { "job show", "NAME", "Show a job's specification and its tasks", "job show queryserver",
      show_run, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "With --json, the member spec has the whole specification in the JSON form of "
                 "protocol buffers." },
    { 0 },
};
