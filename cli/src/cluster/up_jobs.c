/* up_jobs.c: see up_jobs.h. `strata job submit` and `update` read their file here too, so that all
 * three commands resolve its variants alike. */
#include "up_jobs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clustermgr/per_machine.h"
#include "upgrade/old_cell.h"
#include "zones/first_shards.h"

/* ---- one file ---- */

/* Reads the file, and checks it. *spec is the job without its variants. */
static CH_WAITS struct base_status file_read(struct cli *cli, const char *path,
                                             struct clu_job_file *file, CLI_PB(JobSpec) * *spec)
{
    struct base_buf text = { 0 };
    struct base_status status = ch_file_read_all(cli->env, path, 1 << 20, &text);

    *file = (struct clu_job_file){ base_bytes_dup(&cli->arena, base_buf_bytes(&text)), path };
    base_buf_free(&text);
    BASE_TRY(status);
    return clu_job_parse(file->yaml, path, &cli->arena, spec);
}

static CH_WAITS bool has_large_machine(struct cli *cli)
{
    CLI_PB(ListMachinesReply) *reply = NULL;

    if (base_status_drop(cli_machines_list(cli, CLI_CALL_MS, &reply)) != BASE_OK)
        return false;
    for (size_t i = 0; i < reply->n_machines; i++) {
        const CLI_PB(Resources) *capacity = reply->machines[i]->capacity;

        if (capacity && clu_tasks_per_machine(capacity->cpu_millis, capacity->memory_bytes) > 1)
            return true;
    }
    return false;
}

/* All but the choices. */
static CH_WAITS struct clu_job_context context_of(struct cli *cli)
{
    const struct clu_cluster *cluster = &cli->cell;
    bool multi_host = cli_is_fleet(cli), remote = multi_host && !*cluster->self;
    struct cli_record record;
    bool known = base_status_drop(cli_record_read(cli, &record)) == BASE_OK;
    unsigned conditions = !known || *record.next ? CLU_IF_UPGRADING : 0;

    if (known && !multi_host && has_large_machine(cli))
        conditions |= CLU_IF_LARGE_LOCAL;
    conditions |= multi_host ? CLU_IF_MULTI_HOST : 0;
    conditions |= cluster->machine_count == 1 ? CLU_IF_ONE_MACHINE : 0;
    conditions |= *cluster->zones ? CLU_IF_ZONES : 0;
    conditions |= cluster->witness ? CLU_IF_WITNESS : 0;
    conditions |= cluster->emulator ? CLU_IF_EMULATOR : 0;
    conditions |= cluster->fronts[CLI_FRONT_CONSOLE].port ? CLU_IF_CONSOLE : 0;
    return (struct clu_job_context){ conditions, remote ? CLI_INSTALLED_DIR : cli->dir,
                                     cluster->zones, (uint32_t)cluster->master_count };
}

struct base_status cli_job_read(struct cli *cli, const char *path, CLI_PB(JobSpec) * *spec)
{
    struct clu_job_file file;
    struct clu_resolved_job job;
    CLI_PB(JobSpec) *running = NULL;

    BASE_TRY(file_read(cli, path, &file, spec));
    struct base_status status = cli_job_get(cli, cli_str(cli, (*spec)->name), &running);
    bool runs = !base_failed(status);

    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    struct clu_job_context context = context_of(cli);
    if (runs)
        BASE_TRY(clu_job_context_recall(&file, running, &cli->arena, &context));
    BASE_TRY(clu_job_resolve(&file, &context, &cli->arena, &job));
    *spec = job.spec;
    return BASE_STATUS_OK;
}

/* ---- a directory of files ---- */

static const char *jobs_dir(struct cli *cli)
{
    const char *tries[] = { getenv("STRATA_JOBS_DIR"),
                            base_arena_printf(&cli->arena, "%s/jobs", cli->bin_dir) };

    for (size_t i = 0; i < sizeof(tries) / sizeof(tries[0]); i++)
        if (tries[i] && *tries[i] && (access(tries[i], F_OK) == 0 || errno != ENOENT))
            return tries[i];
    return NULL;
}

/* Whether the client endpoints cannot serve without this binary. */
static bool is_essential(const char *command)
{
    static const char *const all[] = { "blockmaster",  "blockserver", "tabletmaster",
                                       "tabletserver", "txserver",    "queryserver" };

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        if (strcmp(command, all[i]) == 0)
            return true;
    return false;
}

static CH_WAITS struct base_status job_load(struct cli *cli, const char *path,
                                            struct cli_up_jobs *jobs)
{
    struct clu_job_file file;
    CLI_PB(JobSpec) *spec = NULL;

    BASE_TRY(file_read(cli, path, &file, &spec));
    const char *command = cli_str(cli, spec->command);
    if (*command != '/' &&
        access(base_arena_printf(&cli->arena, "%s/%s", cli->bin_dir, command), X_OK) != 0) {
        if (errno != ENOENT || is_essential(command))
            return base_status_wrap(base_status_errno(errno, command),
                                    "job %.*s cannot run from %s",
                                    BASE_FMT(ch_bytes_of(spec->name)), cli->bin_dir);
        fprintf(stderr, "job %s is left out: there is no binary %s beside strata\n",
                cli_str(cli, spec->name), command);
        return BASE_STATUS_OK;
    }
    if (jobs->count == CLI_JOBS_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "more than %d job files", CLI_JOBS_MAX);
    jobs->all[jobs->count++] = (struct cli_up_job){ file };
    return BASE_STATUS_OK;
}

struct base_status cli_up_jobs_load(struct cli *cli, const char *dir, struct cli_up_jobs *jobs)
{
    char **names = NULL;
    size_t count = 0;

    dir = dir ? dir : jobs_dir(cli);
    if (!dir)
        return base_status_make(
            BASE_NOT_FOUND,
            "there are no job files; name their directory with --jobs or $STRATA_JOBS_DIR");
    BASE_TRY(ch_dir_list(cli->env, dir, &cli->arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        size_t len = strlen(names[i]);

        if (names[i][0] != '.' && len > 5 && strcmp(names[i] + len - 5, ".yaml") == 0)
            BASE_TRY(job_load(cli, base_arena_printf(&cli->arena, "%s/%s", dir, names[i]), jobs));
    }
    return BASE_STATUS_OK;
}

/* ---- submitting ---- */

static CH_WAITS struct base_status job_update(struct cli *cli, struct cli_up_job *job,
                                              CLI_PB(JobSpec) * spec)
{
    CLI_PB(UpdateJobRequest) request = STRATA__CLUSTERMGR__V1__UPDATE_JOB_REQUEST__INIT;
    CLI_PB(UpdateJobReply) *reply = NULL;

    request.spec = spec;
    BASE_TRY(cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__UPDATE_JOB, &request, CLI_CALL_MS,
                           &reply));
    job->generation = reply->generation;
    return BASE_STATUS_OK;
}

static struct base_status difference_note(struct cli *cli, const struct cli_up_job *job,
                                          const CLI_PB(JobSpec) * running,
                                          struct clu_job_context context)
{
    const char *name = cli_str(cli, running->name);

    context.conditions &= ~(unsigned)CLU_IF_CHOICES;
    BASE_TRY(clu_job_context_recall(&job->file, running, &cli->arena, &context));
    if (context.conditions & CLU_IF_CHOICES)
        fprintf(stderr,
                "note: job %s keeps its settings; strata job kill %s, then strata up, gives it the "
                "usual ones\n",
                name, name);
    else
        fprintf(stderr,
                "note: job %s differs from its job file; strata job update applies the file\n",
                name);
    return BASE_STATUS_OK;
}

/* A running job stays as it is, because somebody may have scaled or updated it. But the command's
 * flags apply to it, a group grows with the clustermasters, an endpoint's job begins to fill local
 * machines that have become large, and old txservers are pinned. */
static CH_WAITS struct base_status job_reconcile(struct cli *cli, struct cli_up_job *job,
                                                 const struct clu_job_context *context)
{
    CLI_PB(JobSpec) *running = NULL;
    bool chosen = false;

    if (context->conditions & CLU_IF_EMULATOR) /* its flags alone say what it runs */
        return job_update(cli, job, job->spec);
    BASE_TRY(cli_job_get(cli, cli_str(cli, job->spec->name), &running));
    BASE_TRY(clu_job_choices_apply(&job->file, context, &cli->arena, running, &chosen));
    if ((context->conditions & CLU_IF_LARGE_LOCAL) && clu_job_shares_port(job->spec) &&
        !running->autoscale) {
        running->autoscale = job->spec->autoscale;
        running->distinct_machines = chosen = true;
    }
    if (chosen)
        return job_update(cli, job, running);
    if (job->spec->group) {
        if (running->tasks >= job->spec->tasks)
            return BASE_STATUS_OK;
        running->tasks = job->spec->tasks;
        return cli_job_update(cli, running);
    }
    if (base_bytes_eq_str(ch_bytes_of(job->spec->command), "txserver") &&
        !(context->conditions & CLU_IF_UPGRADING))
        BASE_TRY(cli_old_txservers_pin(cli, job->spec, &job->generation));
    return job->generation ? BASE_STATUS_OK : difference_note(cli, job, running, *context);
}

static bool serves(const struct cli_up_job *job, const char *endpoint)
{
    return job->spec && base_bytes_eq_str(ch_bytes_of(job->spec->front), endpoint);
}

struct base_status cli_up_jobs_submit(struct cli *cli, struct cli_up_jobs *jobs, unsigned choices)
{
    struct clu_job_context context = context_of(cli);

    context.conditions |= choices;
    for (struct cli_up_job *job = jobs->all; job < jobs->all + jobs->count; job++) {
        struct clu_resolved_job resolved;

        BASE_TRY(clu_job_resolve(&job->file, &context, &cli->arena, &resolved));
        if (!resolved.autostart)
            continue;
        job->spec = resolved.spec;
        if (base_bytes_eq_str(ch_bytes_of(job->spec->name), "txserver"))
            BASE_TRY(jobs->of_new_zone ? cli_first_shards_choose(cli, job->spec, jobs->shards)
                                       : cli_first_shards_check(cli, jobs->shards));
        struct base_status status = cli_job_submit(cli, job->spec);
        if (status.code == BASE_ALREADY_EXISTS) {
            base_status_free(&status);
            status = job_reconcile(cli, job, &context);
        }
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

/* ---- afterwards ---- */

bool cli_up_jobs_task_is_behind(const struct cli_up_jobs *jobs, const CLI_PB(Task) * task)
{
    for (const struct cli_up_job *job = jobs->all; job < jobs->all + jobs->count; job++)
        if (task->generation < job->generation &&
            base_bytes_eq(ch_bytes_of(job->spec->name), ch_bytes_of(task->job)))
            return true;
    return false;
}

bool cli_up_jobs_serve(const struct cli_up_jobs *jobs, const char *endpoint)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (serves(&jobs->all[i], endpoint))
            return true;
    return false;
}

/* They come from its job, because an earlier `strata up` may have submitted it with other flags. */
void cli_up_jobs_settings_print(struct cli *cli)
{
    CLI_PB(JobSpec) *spec = NULL;

    if (base_status_drop(cli_job_get(cli, "queryserver", &spec)) != BASE_OK)
        return;
    puts(clu_job_has_arg(spec, BASE_BYTES_LIT("--create-indexes=true"))
             ? "  queries get the composite indexes they lack; strata index list shows them"
             : "  queries without their composite index are refused, as in production");
    if (clu_job_has_arg(spec, BASE_BYTES_LIT("--allow-reset=true")))
        puts("  POST /reset deletes all entities, for tests");
}
