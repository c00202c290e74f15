/* processes.c: finds the processes of a cluster by their environment: STRATA_CELL_DIR is the
 * cluster's directory, STRATA_MACHINE the machine, STRATA_ROLE the process's role. No list of them
 * is kept anywhere. So the next command finds all that is left, however a command or an agent died.
 * A process without the mark is never touched. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "clustermgr/host.h"
#include "clustermgr/local.h"

enum { ENVIRON_MAX = 128 << 10, POLL_MS = 20, LEFT_MS = 5000, KILL_MS = 5000, SWEEP_MS = 2000 };

struct process {
    int pid;
    char role[16];
};

/* Sleeps between two looks. False: the deadline has passed, or the fiber is cancelled. */
static CH_WAITS bool poll_wait(const struct clu_dir *dir, int64_t ms, ch_time deadline)
{
    return ch_now(dir->env) < deadline &&
           ch_sleep_until(dir->env, ch_in(dir->env, ms * CH_MS)) == CH_TIMEOUT;
}

static size_t proc_read(const char *pid, const char *name, char *out, size_t size)
{
    char path[300];
    size_t len = 0;
    ssize_t got;
    int fd;

    snprintf(path, sizeof(path), "/proc/%s/%s", pid, name);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    while (len < size - 1 && (got = read(fd, out + len, size - 1 - len)) > 0)
        len += (size_t)got;
    close(fd);
    out[len] = '\0';
    return len;
}

static const char *variable(const char *environ_text, size_t len, const char *name)
{
    size_t name_len = strlen(name);

    for (const char *at = environ_text; at < environ_text + len; at += strlen(at) + 1)
        if (strncmp(at, name, name_len) == 0 && at[name_len] == '=')
            return at + name_len + 1;
    return "";
}

/* One directory has many paths: by "..", or by a link. One that was deleted has only its path. */
static bool same_directory(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 || (*a == '/' && stat(a, &x) == 0 && stat(b, &y) == 0 &&
                                 x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

/* Whether the path leads the process to another directory than us, as it does in a container. */
static bool sees_other_directory(const char *pid, const char *path)
{
    char theirs[PATH_MAX];
    struct stat x, y;

    snprintf(theirs, sizeof(theirs), "/proc/%s/root%s", pid, path);
    return stat(theirs, &x) == 0 &&
           (stat(path, &y) != 0 || x.st_dev != y.st_dev || x.st_ino != y.st_ino);
}

/* Whether the process has ended and its parent has not waited for it yet. */
static bool zombie(const char *pid)
{
    char stat[512];
    const char *bracket;

    if (proc_read(pid, "stat", stat, sizeof(stat)) == 0)
        return true;
    bracket = strrchr(stat, ')');
    return bracket && (bracket[2] == 'Z' || bracket[2] == 'X');
}

static struct process *processes_list(const struct clu_dir *dir, const char *machine, size_t *count)
{
    DIR *proc = opendir("/proc");
    struct dirent *entry;
    struct process *all = NULL;
    char *text = base_malloc(ENVIRON_MAX);

    *count = 0;
    while (proc && (entry = readdir(proc))) {
        struct process process = { .pid = atoi(entry->d_name) };
        size_t len;

        if (process.pid <= 0 || process.pid == getpid())
            continue;
        len = proc_read(entry->d_name, "environ", text, ENVIRON_MAX);
        const char *path = variable(text, len, "STRATA_CELL_DIR");
        if (len == 0 || !same_directory(path, dir->path) ||
            sees_other_directory(entry->d_name, path) || zombie(entry->d_name))
            continue;
        snprintf(process.role, sizeof(process.role), "%s",
                 *variable(text, len, "STRATA_TASK") ? "task" : variable(text, len, "STRATA_ROLE"));
        if (!*process.role ||
            (machine && strcmp(machine, variable(text, len, "STRATA_MACHINE")) != 0))
            continue;
        BASE_GROW(dir->arena, all, *count);
        all[(*count)++] = process;
    }
    if (proc)
        closedir(proc);
    free(text);
    return all;
}

size_t clu_processes_count(const struct clu_dir *dir, const char *machine, const char *role)
{
    size_t count, matching = 0;
    const struct process *all = processes_list(dir, machine, &count);

    for (size_t i = 0; i < count; i++)
        matching += !*role || strcmp(all[i].role, role) == 0;
    return matching;
}

size_t clu_processes_signal(const struct clu_dir *dir, const char *machine, const char *role,
                            int signal)
{
    size_t count, signalled = 0;
    const struct process *all = processes_list(dir, machine, &count);

    for (size_t i = 0; i < count; i++)
        if (!*role || strcmp(all[i].role, role) == 0)
            signalled += kill(all[i].pid, signal) == 0;
    return signalled;
}

bool clu_processes_wait_gone(const struct clu_dir *dir, const char *machine, const char *role,
                             int64_t timeout_ms)
{
    ch_time deadline = ch_in(dir->env, timeout_ms * CH_MS);

    while (clu_processes_count(dir, machine, role) > 0)
        if (!poll_wait(dir, POLL_MS, deadline))
            return false;
    return true;
}

/* A dying process loses its mark first, and its ports and locks with its last thread. */
static bool has_ended(int pid)
{
    struct pollfd watch = { .fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN };
    bool ended = watch.fd < 0 || poll(&watch, 1, 0) > 0;

    if (watch.fd >= 0)
        close(watch.fd);
    return ended;
}

/* A killed process stays in its cgroup for a moment after it has left the list of processes. */
static CH_WAITS void cgroups_sweep(const struct clu_dir *dir, const char *machine)
{
    ch_time deadline = ch_in(dir->env, SWEEP_MS * CH_MS);
    char **names = NULL;
    size_t count = 0;

    base_status_drop(ch_dir_list(dir->env, clu_dir_machine(dir, ""), dir->arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *agent =
            base_arena_printf(dir->arena, "%s/agent", clu_dir_machine(dir, names[i]));

        if (machine && strcmp(names[i], machine) != 0)
            continue;
        while (!clu_cgroups_sweep(agent) && poll_wait(dir, POLL_MS, deadline))
            continue;
    }
}

bool clu_processes_end(const struct clu_dir *dir, const char *machine, bool at_once)
{
    ch_time deadline;
    size_t count, left;
    const struct process *all = processes_list(dir, machine, &count);

    if (!at_once && clu_processes_signal(dir, machine, "", SIGTERM) > 0)
        clu_processes_wait_gone(dir, machine, "", LEFT_MS);
    deadline = ch_in(dir->env, KILL_MS * CH_MS);
    do { /* a process that was being started may show up late */
        clu_processes_signal(dir, machine, "init", SIGKILL);
        clu_processes_signal(dir, machine, "", SIGKILL);
    } while (!clu_processes_wait_gone(dir, machine, "", 200) && ch_now(dir->env) < deadline &&
             !ch_cancelled());
    for (size_t i = 0; i < count; i++)
        while (!has_ended(all[i].pid) && poll_wait(dir, 10, deadline))
            continue;
    left = clu_processes_count(dir, machine, "");
    cgroups_sweep(dir, machine);
    return left == 0;
}
