/* clustermgr/host.h: what a real host has, and how its kernel keeps tasks apart (cgroups, version 2
 * or 1). For the agent, and for tools that set a machine up or switch it off. No function waits:
 * the kernel answers from memory. A simulated env has no use for any of this. */
#ifndef CLUSTERMGR_HOST_H
#define CLUSTERMGR_HOST_H

#include "base/arena.h"
#include "base/status.h"

/* ---- settings. INVALID_ARGUMENT says what is expected ---- */

/* "7342-7399" */
struct base_status clu_ports_parse(const char *text, uint32_t *first,
                                   uint32_t *last) BASE_MUST_CHECK;
/* "/mnt/a,/mnt/b", or "" for none. *disks ends with NULL, and lives in `arena`. */
struct base_status clu_disks_parse(const char *text, struct base_arena *arena,
                                   const char ***disks) BASE_MUST_CHECK;

/* ---- the host ---- */

enum { CLU_CPU, CLU_MEMORY, CLU_CONTROLLERS };
struct clu_host {
    struct {
        const char *mount, *folder; /* of this process's cgroup; NULL: there is none */
        bool v2;
    } cgroups[CLU_CONTROLLERS];
    uint64_t cpu_millis, memory_bytes; /* the hardware's, or less by a cgroup above this process */
};
/* `proc` is "/proc/self", except in tests. The texts live in `arena`. */
struct clu_host clu_host_detect(const char *proc, struct base_arena *arena);
/* The directory of the cgroup whose limit memory_bytes is. NULL: it is the hardware's. */
const char *clu_host_container(const struct clu_host *host, struct base_arena *arena);
/* How much of memory_bytes is in use now. The page cache does not count. */
uint64_t clu_host_memory_used(const struct clu_host *host, struct base_arena *arena);

/* clusterinit tells its agent in this variable how many bytes all machines of a local cluster have
 * together. */
#define CLU_LOCAL_MEMORY "STRATA_LOCAL_MEMORY"

/* ---- limits ---- */

/* Each task gets a cgroup below the one that the agent was started in: PREFIX + its name. */
struct clu_cgroups {
    const char *prefixes[CLU_CONTROLLERS];
    bool v2[CLU_CONTROLLERS];
};
struct clu_limits {
    uint64_t cpu_millis;   /* its weight when tasks compete. It may use idle cores */
    uint64_t memory_bytes; /* the kernel takes cached pages from others first while it has less */
    uint64_t memory_max;   /* the kernel kills it above this */
};
/* Fails when this process may not make cgroups. `dir` is the agent's folder, which gets a note for
 * clu_cgroups_sweep. The texts live in `arena`. */
struct base_status clu_cgroups_open(const struct clu_host *host, const char *dir,
                                    struct base_arena *arena,
                                    struct clu_cgroups *cgroups) BASE_MUST_CHECK;
/* Makes the task's cgroup unless it is there, and sets its limits. */
struct base_status clu_cgroup_set(const struct clu_cgroups *cgroups, const char *task,
                                  const struct clu_limits *limits) BASE_MUST_CHECK;
/* The files through which a process enters it, for ch_process_spec. */
const char **clu_cgroup_entries(const struct clu_cgroups *cgroups, const char *task,
                                struct base_arena *arena);
/* Moves a running process there. */
struct base_status clu_cgroup_enter(const struct clu_cgroups *cgroups, const char *task,
                                    int64_t pid) BASE_MUST_CHECK;
/* Whether the kernel has killed a process there for lack of memory. */
bool clu_cgroup_out_of_memory(const struct clu_cgroups *cgroups, const char *task);
/* Kills the processes in it and removes it. False: they have not ended yet; call again. */
bool clu_cgroup_remove(const struct clu_cgroups *cgroups, const char *task);
/* Removes the empty cgroups that an agent with this folder has left. False: some are in use. */
bool clu_cgroups_sweep(const char *dir);

#endif
