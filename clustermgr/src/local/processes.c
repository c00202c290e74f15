/* processes.c: finds the processes of a cluster by their environment: STRATA_CELL_DIR is the
 * cluster's directory, STRATA_MACHINE the machine, STRATA_ROLE the process's role. No list of them
 * is kept anywhere. So the next command finds all that is left, however a command or an agent died.
 * A process without the mark is never touched. */
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "chassis/log.h"
#include "chassis/process.h"
#include "clustermgr/host.h"
#include "clustermgr/local.h"

enum { POLL_MS = 20, LEFT_MS = 5000, KILL_MS = 5000, SWEEP_MS = 2000 };

struct listing {
    const struct clu_dir *dir;
    const char *machine, *role; /* of the processes that are wanted */
    int *pids;
    size_t count;
    bool incomplete;
};

/* Sleeps between two looks. False: the deadline has passed, or the fiber is cancelled. */
static CH_WAITS bool poll_wait(const struct clu_dir *dir, int64_t ms, ch_time deadline)
{
    return ch_now(dir->env) < deadline &&
           ch_sleep_until(dir->env, ch_in(dir->env, ms * CH_MS)) == CH_TIMEOUT;
}

/* One directory has many paths: by "..", or by a link. One that was deleted has only its path. */
static bool same_directory(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 || (*a == '/' && stat(a, &x) == 0 && stat(b, &y) == 0 &&
                                 x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

/* Whether the path leads the process to another directory than us, as it does in a container. */
static bool sees_other_directory(int pid, const char *path, struct base_arena *arena)
{
    const char *theirs = base_arena_printf(arena, "/proc/%d/root%s", pid, path);
    struct stat x, y;

    return stat(theirs, &x) == 0 &&
           (stat(path, &y) != 0 || x.st_dev != y.st_dev || x.st_ino != y.st_ino);
}

static void process_consider(void *self, int64_t pid, const struct base_buf *environment)
{
    struct listing *list = self;
    const char *path = ch_process_variable(environment, "STRATA_CELL_DIR");
    const char *machine = ch_process_variable(environment, "STRATA_MACHINE");
    const char *role = *ch_process_variable(environment, "STRATA_TASK")
                           ? "task"
                           : ch_process_variable(environment, "STRATA_ROLE");

    if (!*role || (*list->role && strcmp(role, list->role) != 0) ||
        (list->machine && strcmp(machine, list->machine) != 0) ||
        !same_directory(path, list->dir->path) ||
        sees_other_directory((int)pid, path, list->dir->arena))
        return;
    BASE_GROW(list->dir->arena, list->pids, list->count);
    list->pids[list->count++] = (int)pid;
}

static struct listing processes_list(const struct clu_dir *dir, const char *machine,
                                     const char *role)
{
    struct listing list = { dir, machine, role };
    struct base_status status = ch_process_each(process_consider, &list);

    list.incomplete = base_failed(status);
    if (list.incomplete)
        ch_error(dir->env, "cannot list the cluster's processes: %s", base_status_text(&status));
    base_status_free(&status);
    return list;
}

/* An error counts as a process, because callers move or delete files when none runs. */
size_t clu_processes_count(const struct clu_dir *dir, const char *machine, const char *role)
{
    struct listing list = processes_list(dir, machine, role);

    return list.count + list.incomplete;
}

size_t clu_processes_signal(const struct clu_dir *dir, const char *machine, const char *role,
                            int signal)
{
    struct listing list = processes_list(dir, machine, role);
    size_t signalled = 0;

    for (size_t i = 0; i < list.count; i++)
        signalled += kill(list.pids[i], signal) == 0;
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
    size_t left;
    struct listing list = processes_list(dir, machine, "");

    if (!at_once && clu_processes_signal(dir, machine, "", SIGTERM) > 0)
        clu_processes_wait_gone(dir, machine, "", LEFT_MS);
    deadline = ch_in(dir->env, KILL_MS * CH_MS);
    do { /* a process that was being started may show up late */
        clu_processes_signal(dir, machine, "init", SIGKILL);
        clu_processes_signal(dir, machine, "", SIGKILL);
    } while (!clu_processes_wait_gone(dir, machine, "", 200) && ch_now(dir->env) < deadline &&
             !ch_cancelled());
    /* A dying process loses its mark first, and its ports and locks with its last thread. */
    for (size_t i = 0; i < list.count; i++)
        while (!ch_process_has_ended(list.pids[i]) && poll_wait(dir, 10, deadline))
            continue;
    left = clu_processes_count(dir, machine, "");
    cgroups_sweep(dir, machine);
    return left == 0;
}
