/* clustermgr/job.h: reads and checks job files, for tools that submit them. A job file is YAML and
 * holds one job (see jobs/ and README.md). It becomes a JobSpec (strata.clustermgr.v1). No function
 * here waits. */
#ifndef CLUSTERMGR_JOB_H
#define CLUSTERMGR_JOB_H

#include "base/arena.h"
#include "base/bytes.h"
#include "strata/clustermgr/v1/cell.pb-c.h"

enum {
    CLU_JOB_NAME_MAX = 40,
    CLU_TASKS_MAX = 2000, /* of one job */
};

/* The check that the clustermaster makes too. INVALID_ARGUMENT names the wrong field. */
struct base_status clu_job_check(const Strata__Clustermgr__V1__JobSpec *spec) BASE_MUST_CHECK;

/* Parses and checks a job file's text. The job lives in `arena`. INVALID_ARGUMENT says "KEY:
 * FILE:LINE: what is wrong". */
struct base_status clu_job_parse(struct base_bytes yaml, const char *file, struct base_arena *arena,
                                 Strata__Clustermgr__V1__JobSpec **spec) BASE_MUST_CHECK;

/* The harm that a change of a job may do, for tools that ask before they act. */
struct clu_harm {
    const char *text; /* what would happen; NULL: no harm */
    bool refused;     /* asking is not enough; the text says what to do instead */
};
/* `next` NULL: the job is to be killed. The text lives in `arena`. */
struct clu_harm clu_job_harm(const Strata__Clustermgr__V1__JobSpec *now,
                             const Strata__Clustermgr__V1__JobSpec *next, struct base_arena *arena);

#endif
