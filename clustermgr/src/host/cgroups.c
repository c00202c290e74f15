/* cgroups.c: a cgroup for each task.
 *
 * Invariants
 * 1. All lie directly below the cgroup that the agent was started in, so the limits of a service or
 *    container around it still hold.
 * 2. Their names begin with a hash of the agent's folder, so agents of one host never meet.
 * 3. Only processes of the agent's own cell are moved. */
#include <errno.h>
#include <fcntl.h>
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "host_int.h"

static const char SUPERVISOR[] = "/supervisor", NOTE[] = "cgroups";

/* Only the note is ever created: the kernel allows no new files in a cgroup. */
static struct base_status put(const char *folder, const char *name, const char *text)
{
    struct base_status status = BASE_STATUS_OK;
    char path[PATH_MAX];
    int fd;

    snprintf(path, sizeof(path), "%s/%s", folder, name);
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || write(fd, text, strlen(text)) < 0)
        status = base_status_errno(errno, path);
    if (fd >= 0)
        close(fd);
    return status;
}

static struct base_status put_number(const char *folder, const char *name, uint64_t number)
{
    char text[24];

    snprintf(text, sizeof(text), "%" PRIu64, number);
    return put(folder, name, text);
}

static struct base_status folder_make(const char *folder)
{
    return mkdir(folder, 0755) == 0 || errno == EEXIST ? BASE_STATUS_OK
                                                       : base_status_errno(errno, folder);
}

/* ---- the agent's cgroup ---- */

/* The init, the clustermaster and all tasks carry the same mark in their environment. */
static bool is_ours(long pid, struct base_arena *arena)
{
    const char *mark = getenv("STRATA_CELL_DIR");

    return pid == getpid() ||
           (mark &&
            strstr(clu__host_read(base_arena_printf(arena, "/proc/%ld", pid), "environ", arena),
                   base_arena_printf(arena, "STRATA_CELL_DIR=%s\n", mark)));
}

/* Version 2 hands controllers down only from a cgroup without processes. So the agent, its init and
 * the clustermaster move to a cgroup beside those of the tasks. */
static struct base_status controllers_enable(const char *folder, struct base_arena *arena)
{
    const char *leaf = base_arena_printf(arena, "%s%s", folder, SUPERVISOR);
    char *pids = clu__host_read(folder, "cgroup.procs", arena);
    long pid;

    if (base_status_drop(put(folder, "cgroup.subtree_control", "+cpu +memory")) == BASE_OK)
        return BASE_STATUS_OK;
    for (char *at = pids; (pid = strtol(at, &at, 10)) > 0;)
        if (!is_ours(pid, arena))
            return base_status_make(BASE_FAILED_PRECONDITION, "other programs share the cgroup %s",
                                    folder);
    BASE_TRY(folder_make(leaf));
    for (char *at = pids; (pid = strtol(at, &at, 10)) > 0;)
        base_status_drop(put_number(leaf, "cgroup.procs", (uint64_t)pid)); /* it may have ended */
    return put(folder, "cgroup.subtree_control", "+cpu +memory");
}

struct base_status clu_cgroups_open(const struct clu_host *host, const char *dir,
                                    struct base_arena *arena, struct clu_cgroups *cgroups)
{
    for (int i = 0; i < CLU_CONTROLLERS; i++) {
        char *folder;

        if (!host->cgroups[i].folder)
            return base_status_make(BASE_NOT_FOUND, "no cgroups for CPU and memory are mounted");
        folder = base_arena_strdup(arena, host->cgroups[i].folder);
        cgroups->v2[i] = host->cgroups[i].v2;
        if (cgroups->v2[i] && strcmp(strrchr(folder, '/'), SUPERVISOR) == 0)
            *strrchr(folder, '/') = '\0'; /* an earlier agent has moved the init there */
        if (access(folder, W_OK) != 0)
            return base_status_errno(errno, folder);
        if (cgroups->v2[i])
            BASE_TRY(controllers_enable(folder, arena));
        cgroups->prefixes[i] = base_arena_printf(arena, "%s/strata-%08" PRIx32 "-", folder,
                                                 base_crc32c(0, dir, strlen(dir)));
    }
    return put(dir, NOTE,
               base_arena_printf(arena, "%s\n%s\n", cgroups->prefixes[CLU_CPU],
                                 cgroups->prefixes[CLU_MEMORY]));
}

bool clu_cgroups_sweep(const char *dir)
{
    struct base_arena arena = { 0 };
    char *rest = clu__host_read(dir, NOTE, &arena), *line, *prefix;
    bool gone = true;

    while ((line = strsep(&rest, "\n")) && rest && (prefix = strrchr(line, '/'))) {
        DIR *folder;

        *prefix++ = '\0';
        folder = opendir(line);
        for (struct dirent *entry; folder && (errno = 0, entry = readdir(folder));)
            if (strncmp(entry->d_name, prefix, strlen(prefix)) == 0)
                gone &= unlinkat(dirfd(folder), entry->d_name, AT_REMOVEDIR) == 0 || errno != EBUSY;
        gone &= errno == 0 || errno == ENOENT; /* of opendir or readdir */
        if (folder)
            closedir(folder);
    }
    base_arena_free(&arena);
    return gone;
}

/* ---- a task's cgroup ---- */

static const char *folder_of(const struct clu_cgroups *cgroups, int which, const char *task,
                             struct base_arena *arena)
{
    return base_arena_printf(arena, "%s%s", cgroups->prefixes[which], task);
}

/* A whole core weighs as much as a process outside, such as the agent. */
static struct base_status cpu_set(const char *folder, bool v2, uint64_t millis)
{
    millis = MAX(10, MIN(millis, 100000));
    BASE_TRY(folder_make(folder));
    return v2 ? put_number(folder, "cpu.weight", millis / 10)
              : put_number(folder, "cpu.shares", millis * 1024 / 1000);
}

static struct base_status memory_set(const char *folder, bool v2, const struct clu_limits *limits)
{
    BASE_TRY(folder_make(folder));
    /* Not every kernel has these two. A task that swaps would take the disk from its neighbours. */
    base_status_drop(put_number(folder, v2 ? "memory.swap.max" : "memory.swappiness", 0));
    base_status_drop(
        put_number(folder, v2 ? "memory.low" : "memory.soft_limit_in_bytes", limits->memory_bytes));
    return put_number(folder, v2 ? "memory.max" : "memory.limit_in_bytes", limits->memory_max);
}

struct base_status clu_cgroup_set(const struct clu_cgroups *cgroups, const char *task,
                                  const struct clu_limits *limits)
{
    struct base_arena arena = { 0 };
    struct base_status status = cpu_set(folder_of(cgroups, CLU_CPU, task, &arena),
                                        cgroups->v2[CLU_CPU], limits->cpu_millis);

    if (!base_failed(status))
        status = memory_set(folder_of(cgroups, CLU_MEMORY, task, &arena), cgroups->v2[CLU_MEMORY],
                            limits);
    base_arena_free(&arena);
    return status;
}

const char **clu_cgroup_entries(const struct clu_cgroups *cgroups, const char *task,
                                struct base_arena *arena)
{
    const char **files = BASE_NEW_ARRAY(arena, const char *, CLU_CONTROLLERS + 1);

    for (int i = 0; i < CLU_CONTROLLERS; i++)
        files[i] = base_arena_printf(arena, "%s/cgroup.procs", folder_of(cgroups, i, task, arena));
    return files;
}

struct base_status clu_cgroup_enter(const struct clu_cgroups *cgroups, const char *task,
                                    int64_t pid)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;

    for (int i = 0; i < CLU_CONTROLLERS && !base_failed(status); i++)
        status = put_number(folder_of(cgroups, i, task, &arena), "cgroup.procs", (uint64_t)pid);
    base_arena_free(&arena);
    return status;
}

bool clu_cgroup_out_of_memory(const struct clu_cgroups *cgroups, const char *task)
{
    static const char key[] = "\noom_kill ";
    struct base_arena arena = { 0 };
    const char *file = cgroups->v2[CLU_MEMORY] ? "memory.events" : "memory.oom_control";
    const char *line =
        strstr(clu__host_read(folder_of(cgroups, CLU_MEMORY, task, &arena), file, &arena), key);
    bool killed = line && line[strlen(key)] != '0';

    base_arena_free(&arena);
    return killed;
}

bool clu_cgroup_remove(const struct clu_cgroups *cgroups, const char *task)
{
    struct base_arena arena = { 0 };
    bool gone = true;

    for (int i = 0; i < CLU_CONTROLLERS; i++) {
        const char *folder = folder_of(cgroups, i, task, &arena);
        char *at = clu__host_read(folder, "cgroup.procs", &arena);

        for (long pid; (pid = strtol(at, &at, 10)) > 0;)
            kill((pid_t)pid, SIGKILL);
        gone &= rmdir(folder) == 0 || errno != EBUSY;
    }
    base_arena_free(&arena);
    return gone;
}
