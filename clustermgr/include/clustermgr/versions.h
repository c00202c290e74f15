/* clustermgr/versions.h: the versions of Strata that lie side by side on a machine (ADR 0013).
 * The agent and the init share one folder:
 *
 *     VERSION/        its programs, all of them and checked
 *     part-VERSION/   programs that are arriving, or being removed
 *     current         a note: the version that the machine starts as. Without it: the init's own
 *     trial           a note to the init: "VERSION SECONDS" to try
 *     failure         a note from the init: why it gave up the last trial
 *
 * versions.proto names the errors. Callers do not change one folder from two fibers at once. */
#ifndef CLUSTERMGR_VERSIONS_H
#define CLUSTERMGR_VERSIONS_H

#include "chassis/env.h"
#include "strata/clustermgr/v1/versions.strata.h"

enum { CLU_VERSION_MAX = 64, CLU_PROGRAM_BYTES_MAX = 1 << 30, CLU_PROGRAMS_MAX = 64 };

/* Variables in the environment of an init's children. */
#define CLU_INIT_VERSION "STRATA_INIT_VERSION"
#define CLU_ON_TRIAL "STRATA_ON_TRIAL"

/* Texts that pass can be parts of a path. */
struct base_status clu_version_check(struct base_bytes version) BASE_MUST_CHECK;
struct base_status clu_program_check(struct base_bytes name) BASE_MUST_CHECK;

/* ---- a package: the programs of one version, in any folder ---- */
struct clu_package {
    struct ch_env *env;
    struct base_arena *arena; /* has all that the functions fill in */
    const char *folder;
    const char *version; /* from the programs' stamps (chassis/version.h) */
    uint32_t level;
    Strata__Clustermgr__V1__Program *programs[CLU_PROGRAMS_MAX];
    size_t count;
};
/* Adds the programs that FOLDER/programs.txt names, one a line. */
struct base_status clu_package_read(struct clu_package *package) CH_WAITS BASE_MUST_CHECK;
/* Adds one program, unless it has been added. FAILED_PRECONDITION: it has no stamp, or that of
 * another version than the others. */
struct base_status clu_package_add(struct clu_package *package,
                                   struct base_bytes name) CH_WAITS BASE_MUST_CHECK;
/* Hands all programs to `put`, piece by piece. */
struct clu_package_sink {
    struct base_status (*put)(void *self,
                              const Strata__Clustermgr__V1__PutProgramRequest *piece) CH_WAITS_SLOT;
    void *self;
};
struct base_status clu_package_send(const struct clu_package *package,
                                    struct clu_package_sink sink) CH_WAITS BASE_MUST_CHECK;
Strata__Clustermgr__V1__InstallVersionRequest *clu_package_manifest(struct clu_package *package);

/* ---- a machine's folder of versions ---- */
struct clu_versions {
    struct ch_env *env;
    struct base_arena *arena; /* has all that the functions return */
    const char *folder;
};
struct clu_versions clu_versions_of(struct ch_env *env, const char *agent_dir,
                                    struct base_arena *arena);
struct base_status clu_versions_put(const struct clu_versions *versions,
                                    const Strata__Clustermgr__V1__PutProgramRequest *piece) CH_WAITS
    BASE_MUST_CHECK;
struct base_status clu_versions_install(
    const struct clu_versions *versions,
    const Strata__Clustermgr__V1__InstallVersionRequest *manifest,
    uint32_t level_min) CH_WAITS BASE_MUST_CHECK;
/* Installs a package that is on this machine. */
struct base_status clu_versions_copy(const struct clu_versions *versions,
                                     struct clu_package *package) CH_WAITS BASE_MUST_CHECK;
size_t clu_versions_list(const struct clu_versions *versions, char ***names) CH_WAITS;
/* Sets the path of a program, also after a failure. NOT_FOUND: it is not installed. */
struct base_status clu_versions_find(const struct clu_versions *versions, const char *version,
                                     const char *name, const char **path) CH_WAITS BASE_MUST_CHECK;
/* The path of a program. NULL: it is not installed, or cannot be opened. */
const char *clu_versions_program(const struct clu_versions *versions, const char *version,
                                 const char *name) CH_WAITS;
/* Removes all programs but those of the versions in `keep`, which ends with NULL. */
struct base_status clu_versions_prune(const struct clu_versions *versions,
                                      const char *const *keep) CH_WAITS BASE_MUST_CHECK;

/* A note is one line. A missing one reads as "". */
struct base_status clu_versions_read(const struct clu_versions *versions, const char *note,
                                     const char **text) CH_WAITS BASE_MUST_CHECK;
/* Durably. "" removes the note, which works on a full disk too. */
struct base_status clu_versions_write(const struct clu_versions *versions, const char *note,
                                      const char *text) CH_WAITS BASE_MUST_CHECK;

#endif
