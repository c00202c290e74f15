/* clustermgr/job.h: reads and checks job files, for tools that submit them. A job file is YAML and
 * holds one job (see jobs/ and README.md). It becomes a JobSpec (strata.clustermgr.v1). No function
 * here waits.
 *
 * A job that differs from cluster to cluster says so under `variants:`.
 *
 *     variants:
 *       - when: [multi-host]
 *         tasks: 3
 *       - unless: [multi-host, enforce-indexes]
 *         args: [--create-indexes=true]
 *       - args: ["--export-dir=${dir}/exports"]
 *
 * A variant applies if all conditions of `when` hold and none of `unless` does. Variants apply in
 * their order, after the job's own keys. A variant may have any key of a job but `name` and
 * `variants`. Its `args` are appended, its `resources` replace the amounts that they name, and any
 * other key replaces the job's value. `autoscale: none` removes the job's autoscaling.
 * `autostart: false` tells `strata up` not to submit the job. Variants that do not apply are
 * checked too, key by key. enum clu_condition lists the conditions.
 *
 * The values of a variant, and no others, may contain these variables:
 *
 *     ${dir}        the cluster's directory
 *     ${zones}      the file that names the zones; empty unless the condition `zones` holds
 *     ${masters}    the number of clustermasters
 *
 * Variants are resolved where the file is read, so the clustermaster never sees them. */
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
 * FILE:LINE: what is wrong". It checks the variants and applies none. */
struct base_status clu_job_parse(struct base_bytes yaml, const char *file, struct base_arena *arena,
                                 Strata__Clustermgr__V1__JobSpec **spec) BASE_MUST_CHECK;

/* ---- variants ---- */

/* In a job file, a condition has its name in lower case and with hyphens: `multi-host`. */
enum clu_condition {
    CLU_IF_MULTI_HOST = 1 << 0,      /* The cluster is on several hosts, or can be. */
    CLU_IF_ONE_MACHINE = 1 << 1,     /* It has one machine. */
    CLU_IF_ZONES = 1 << 2,           /* It is one of the zones of `strata up --zones`. */
    CLU_IF_WITNESS = 1 << 3,         /* It is a zone that votes and has no data. */
    CLU_IF_CONSOLE = 1 << 4,         /* It has a port for the console. */
    CLU_IF_UPGRADING = 1 << 5,       /* An upgrade is unfinished, and may be rolled back. */
    CLU_IF_ENFORCE_INDEXES = 1 << 6, /* `strata up` was given --enforce-indexes. */
    CLU_IF_ALLOW_RESET = 1 << 7,     /* `strata up` was given --allow-reset. */
    CLU_IF_EMULATOR = 1 << 8,        /* It belongs to `strata emulator`. */
    CLU_IF_BIGTABLE_ONLY = 1 << 9,   /* That emulator does not serve Datastore. */
    CLU_IF_PUBLIC_CONSOLE = 1 << 10, /* That emulator's console listens beyond loopback. */
    CLU_IF_LARGE_LOCAL = 1 << 11,    /* It is on one host, with a large machine (per_machine.h). */
    /* The conditions that flags choose. Only the arguments of the running jobs record them. */
    CLU_IF_CHOICES = CLU_IF_ENFORCE_INDEXES | CLU_IF_ALLOW_RESET,
};
struct clu_job_context {
    unsigned conditions; /* those that hold */
    const char *dir, *zones;
    uint32_t masters;
};
struct clu_job_file {
    struct base_bytes yaml;
    const char *name; /* for errors */
};
struct clu_resolved_job {
    Strata__Clustermgr__V1__JobSpec *spec;
    bool autostart;
};
/* As clu_job_parse, and applies the variants. */
struct base_status clu_job_resolve(const struct clu_job_file *file,
                                   const struct clu_job_context *context, struct base_arena *arena,
                                   struct clu_resolved_job *job) BASE_MUST_CHECK;
/* Adds to *context what the arguments of the running job show, so that an update keeps them: the
 * choices, and on several hosts also `witness` and ${dir}, which a remote host does not know. */
struct base_status clu_job_context_recall(const struct clu_job_file *file,
                                          const Strata__Clustermgr__V1__JobSpec *running,
                                          struct base_arena *arena,
                                          struct clu_job_context *context) BASE_MUST_CHECK;
/* Changes the arguments of the running job as the choices of `context` change those of the file,
 * and leaves all others. *chosen: the file's arguments depend on those choices. */
struct base_status clu_job_choices_apply(const struct clu_job_file *file,
                                         const struct clu_job_context *context,
                                         struct base_arena *arena,
                                         Strata__Clustermgr__V1__JobSpec *running,
                                         bool *chosen) BASE_MUST_CHECK;
bool clu_job_has_arg(const Strata__Clustermgr__V1__JobSpec *spec, struct base_bytes arg);

/* ---- changes ---- */

/* The harm that a change of a job may do, for tools that ask before they act. */
struct clu_harm {
    const char *text; /* what would happen; NULL: no harm */
    bool refused;     /* asking is not enough; the text says what to do instead */
};
/* `next` NULL: the job is to be killed. The text lives in `arena`. */
struct clu_harm clu_job_harm(const Strata__Clustermgr__V1__JobSpec *now,
                             const Strata__Clustermgr__V1__JobSpec *next, struct base_arena *arena);

#endif
