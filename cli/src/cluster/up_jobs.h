/* up_jobs.h: the jobs of `strata up`: it reads their files, and submits those that the cluster
 * lacks. The files say how a job differs from cluster to cluster (clustermgr/job.h). */
#ifndef CLI_UP_JOBS_H
#define CLI_UP_JOBS_H

#include "cluster.h"
#include "clustermgr/job.h"

enum { CLI_JOBS_MAX = 64 };

struct cli_up_job {
    struct clu_job_file file;
    CLI_PB(JobSpec) * spec; /* NULL: it has not been submitted */
    uint64_t generation;    /* that its tasks must reach, because this command changed the job */
};
struct cli_up_jobs {
    struct cli_up_job all[CLI_JOBS_MAX];
    size_t count;
    bool of_new_zone; /* no txserver has ever run there */
    unsigned shards;  /* as --shards gives them, or 0 */
};

/* Reads and checks the files. `dir` NULL: $STRATA_JOBS_DIR, else jobs/ beside the binaries. */
struct base_status cli_up_jobs_load(struct cli *cli, const char *dir,
                                    struct cli_up_jobs *jobs) CH_WAITS BASE_MUST_CHECK;
/* `choices`: the conditions that the command's flags ask for. */
struct base_status cli_up_jobs_submit(struct cli *cli, struct cli_up_jobs *jobs,
                                      unsigned choices) CH_WAITS BASE_MUST_CHECK;
/* Whether the task has yet to restart for what cli_up_jobs_submit has changed. */
bool cli_up_jobs_task_is_behind(const struct cli_up_jobs *jobs, const CLI_PB(Task) * task);
/* Whether one of the jobs serves the endpoint of that name. */
bool cli_up_jobs_serve(const struct cli_up_jobs *jobs, const char *endpoint);
/* Prints the queryserver's settings. */
void cli_up_jobs_settings_print(struct cli *cli) CH_WAITS;

#endif
