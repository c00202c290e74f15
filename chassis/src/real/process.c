/* process.c: child processes (see process.h).
 *
 * A start forks on the loop's own thread, because PR_SET_PDEATHSIG follows the thread that forked,
 * and that one lives as long as the process. Between fork and exec the child makes only system
 * calls. When one fails, the child says so through a pipe, which a helper thread reads and the exec
 * closes. One thread of the env watches all pidfds with epoll and posts each end to the loop,
 * without SIGCHLD. Signals go through the pidfd, so none reaches a process that reuses the pid.
 * Linux before 5.3 has no pidfds, and a seccomp profile may forbid them. Then a timer takes the
 * pidfd's place: the process is polled at each tick, and its start time is checked before a signal.
 * 1. Waiting for a process needs its struct. Freeing the struct neither ends nor stops the process;
 *    the watcher reaps a child all the same.
 * 2. exit_status is written once, before `ended` is set on the loop.
 * 3. The child has no signal blocked or ignored, and no descriptor but 0 (/dev/null), 1 and 2. */
#include "chassis/process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "env/env_int.h"
#include "proc.h"

enum { POLL_MS = 50 };

struct ch_process {
    struct ch_post post; /* first: the watcher's message that it has ended */
    struct ch_env *env;
    struct watcher *watcher;        /* NULL: the env is going away */
    struct ch_process *next, *prev; /* of the watcher */
    int fd;                         /* a pidfd, or a timerfd if `polled` */
    bool polled;
    int64_t pid;
    uint64_t start_time;
    bool child;  /* ours to reap */
    bool posted; /* the watcher's thread has posted its end */
    bool freed;  /* by its user, before its end */
    int exit_status;
    struct ch_done ended;
};

/* ---- the watcher ---- */

struct watcher {
    struct ch_env *env;
    int epoll, wake;
    pthread_t thread;
    struct ch_process *processes; /* those whose end the loop has not seen */
};

static void process_destroy(struct ch_process *process)
{
    if (process->fd >= 0)
        close(process->fd);
    free(process);
}

static void watcher_drop(struct ch_process *process)
{
    BASE_ASSERT(process->watcher);
    if (process->prev)
        process->prev->next = process->next;
    else
        process->watcher->processes = process->next;
    if (process->next)
        process->next->prev = process->prev;
    process->watcher = NULL;
}

/* On the loop. */
static void process_ended(struct ch_post *post)
{
    struct ch_process *process = (struct ch_process *)post;
    if (process->watcher)
        watcher_drop(process);
    if (process->freed)
        process_destroy(process);
    else
        ch_done_set(&process->ended);
}

/* NOT_FOUND: the process has ended. */
static struct base_status running_check(const struct ch_process *process)
{
    struct ch__proc_stat stat;
    BASE_TRY(ch__proc_stat(process->pid, &stat));
    if (stat.ended || stat.start_time != process->start_time)
        return base_status_make(BASE_NOT_FOUND, "process %lld has ended", (long long)process->pid);
    return BASE_STATUS_OK;
}

/* Called when the descriptor is readable. Reaps a child that has ended. */
static bool end_collect(struct ch_process *process)
{
    uint64_t ticks;
    if (process->polled)
        (void)!read(process->fd, &ticks, sizeof(ticks));
    if (process->child && waitpid((pid_t)process->pid, &process->exit_status, WNOHANG) != 0)
        return true;
    return !process->polled ||
           (!process->child && base_status_drop(running_check(process)) == BASE_NOT_FOUND);
}

static void *watcher_main(void *arg)
{
    struct watcher *watcher = arg;
    pthread_setname_np(pthread_self(), "processes");
    for (;;) {
        struct epoll_event event;
        int n = epoll_wait(watcher->epoll, &event, 1, -1);
        if (n < 0 && errno != EINTR)
            break;
        if (n != 1)
            continue;
        struct ch_process *process = event.data.ptr;
        if (!process)
            break; /* woken to stop */
        if (!end_collect(process))
            continue;
        epoll_ctl(watcher->epoll, EPOLL_CTL_DEL, process->fd, NULL);
        process->post.fn = process_ended;
        process->posted = true;
        ch_env_post(watcher->env, &process->post);
    }
    return NULL;
}

/* The env goes away and no fiber is left. Ends that were posted still get to process_ended. */
static void watcher_free(void *ext)
{
    struct watcher *watcher = ext;
    uint64_t one = 1;
    ssize_t n = write(watcher->wake, &one, sizeof(one));
    BASE_ASSERT(n == sizeof(one));
    pthread_join(watcher->thread, NULL);
    while (watcher->processes) {
        struct ch_process *process = watcher->processes;
        watcher_drop(process);
        if (process->freed && !process->posted)
            process_destroy(process);
    }
    close(watcher->epoll);
    close(watcher->wake);
    free(watcher);
}

static struct base_status watcher_of(struct ch_env *env, struct watcher **out)
{
    *out = env->ext[CH_EXT_PROCESS];
    if (*out)
        return BASE_STATUS_OK;
    struct watcher *watcher = base_calloc(1, sizeof(*watcher));
    watcher->env = env;
    watcher->epoll = epoll_create1(EPOLL_CLOEXEC);
    watcher->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct epoll_event event = { .events = EPOLLIN };
    int rc = 0;
    if (watcher->epoll < 0 || watcher->wake < 0 ||
        epoll_ctl(watcher->epoll, EPOLL_CTL_ADD, watcher->wake, &event) != 0)
        rc = errno;
    else
        rc = pthread_create(&watcher->thread, NULL, watcher_main, watcher);
    if (rc != 0) {
        if (watcher->epoll >= 0)
            close(watcher->epoll);
        if (watcher->wake >= 0)
            close(watcher->wake);
        free(watcher);
        return base_status_errno(rc, "process watcher");
    }
    env->ext[CH_EXT_PROCESS] = watcher;
    env->ext_free[CH_EXT_PROCESS] = watcher_free;
    *out = watcher;
    return BASE_STATUS_OK;
}

/* ---- what the kernel knows about a process ---- */

static struct base_status descriptor_open(struct ch_process *process)
{
    const struct timespec period = { .tv_nsec = POLL_MS * CH_MS };
    process->fd = (int)syscall(SYS_pidfd_open, (pid_t)process->pid, 0);
    if (process->fd >= 0)
        return BASE_STATUS_OK;
    process->polled = true;
    process->fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (process->fd < 0 ||
        timerfd_settime(process->fd, 0, &(struct itimerspec){ period, period }, NULL) != 0)
        return base_status_errno(errno, "watch a process");
    return BASE_STATUS_OK;
}

/* Begins to watch a process, with its descriptor and start time. */
static struct base_status process_take(struct ch_env *env, int64_t pid, bool child,
                                       struct ch_process **out)
{
    struct watcher *watcher;
    BASE_TRY(watcher_of(env, &watcher));
    struct ch_process *process = base_calloc(1, sizeof(*process));
    struct ch__proc_stat stat = { 0 };
    *process = (struct ch_process){
        .env = env, .watcher = watcher, .pid = pid, .child = child, .exit_status = -1
    };
    struct base_status status = descriptor_open(process);
    if (!base_failed(status))
        status = ch__proc_stat(pid, &stat);
    if (!base_failed(status) && !child && stat.ended)
        status = base_status_make(BASE_NOT_FOUND, "process %lld has ended", (long long)pid);
    if (base_failed(status)) {
        process_destroy(process);
        return status;
    }
    process->start_time = stat.start_time;
    *out = process;
    return BASE_STATUS_OK;
}

static struct base_status process_watch(struct ch_process *process)
{
    struct watcher *watcher = process->watcher;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = process };
    process->next = watcher->processes;
    if (watcher->processes)
        watcher->processes->prev = process;
    watcher->processes = process;
    if (epoll_ctl(watcher->epoll, EPOLL_CTL_ADD, process->fd, &event) == 0)
        return BASE_STATUS_OK;
    struct base_status status = base_status_errno(errno, "watch a process");
    watcher_drop(process);
    process_destroy(process);
    return status;
}

/* ---- starting ---- */

struct child_error {
    int err;
    char step[24];
};

static void child_fail(int report, const char *step)
{
    struct child_error error = { .err = errno };
    strncpy(error.step, step, sizeof(error.step) - 1);
    ssize_t n = write(report, &error, sizeof(error));
    (void)n;
    _exit(127);
}

static void child_signals(void)
{
    sigset_t none;
    sigemptyset(&none);
    for (int number = 1; number < NSIG; number++)
        signal(number, SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Has the exec close all descriptors but 0, 1 and 2. close_range can do that only from Linux 5.11,
 * and a loop up to RLIMIT_NOFILE takes minutes in a container whose limit is 2^30. */
static bool child_descriptors(void)
{
    _Alignas(struct dirent64) char entries[4096];
    int dir = open("/proc/self/fd", O_RDONLY | O_DIRECTORY);
    ssize_t len = -1;
    while (dir >= 0 && (len = getdents64(dir, entries, sizeof(entries))) > 0)
        for (ssize_t at = 0; at < len;) {
            const struct dirent64 *entry = (const void *)(entries + at);
            int fd = (int)strtol(entry->d_name, NULL, 10);
            if (fd > STDERR_FILENO && fcntl(fd, F_SETFD, FD_CLOEXEC) != 0)
                return false;
            at += entry->d_reclen;
        }
    return len == 0;
}

/* Runs in the child. Makes only system calls, allocates no memory, does not return. */
static void child_main(const struct ch_process_spec *spec, char **environment, pid_t parent,
                       int report)
{
    if (spec->die_with_parent && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
        _exit(127);
    if ((!spec->die_with_parent || spec->own_session) && setsid() < 0)
        child_fail(report, "setsid");
    for (const char *const *file = spec->cgroups; file && *file; file++)
        (void)!write(open(*file, O_WRONLY | O_CLOEXEC), "0", 1);
    int null = open("/dev/null", O_RDONLY);
    if (null < 0 || dup2(null, STDIN_FILENO) < 0)
        child_fail(report, "/dev/null");
    if (spec->log_path) {
        int log = open(spec->log_path, O_WRONLY | O_CREAT | O_APPEND, 0644);
        if (log < 0 || dup2(log, STDOUT_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0)
            child_fail(report, "log file");
    }
    if (spec->directory && chdir(spec->directory) != 0)
        child_fail(report, "directory");
    if (!child_descriptors())
        child_fail(report, "/proc/self/fd");
    child_signals();
    execve(spec->argv[0], (char *const *)spec->argv, environment);
    child_fail(report, "program");
}

/* This process' environment plus `added`, which replaces variables of the same name. */
static char **environment_make(const char *const *added)
{
    size_t count = 0, more = 0;
    while (environ[count])
        count++;
    while (added && added[more])
        more++;
    char **all = base_calloc(count + more + 1, sizeof(*all));
    size_t n = 0;
    for (size_t i = 0; i < count; i++) {
        bool replaced = false;
        size_t name = strcspn(environ[i], "=") + 1;
        for (size_t j = 0; j < more; j++)
            replaced |= strncmp(environ[i], added[j], name) == 0;
        if (!replaced)
            all[n++] = environ[i];
    }
    for (size_t j = 0; j < more; j++)
        all[n++] = (char *)added[j];
    return all;
}

struct report_job {
    int fd;
    struct child_error error;
    bool failed;
};

/* On a helper thread: reads until the exec closes the pipe. */
static void report_read(void *arg)
{
    struct report_job *job = arg;
    ssize_t n;
    do
        n = read(job->fd, &job->error, sizeof(job->error));
    while (n < 0 && errno == EINTR);
    job->failed = n == sizeof(job->error);
}

static struct base_status child_error_status(const struct ch_process_spec *spec,
                                             const struct child_error *error)
{
    const char *what = strcmp(error->step, "log file") == 0    ? spec->log_path
                       : strcmp(error->step, "directory") == 0 ? spec->directory
                                                               : spec->argv[0];
    if (strcmp(error->step, "program") == 0)
        return base_status_wrap(base_status_errno(error->err, what), "start the binary");
    return base_status_wrap(base_status_errno(error->err, what), "start %s: %s", spec->argv[0],
                            error->step);
}

struct base_status ch_process_start(struct ch_env *env, const struct ch_process_spec *spec,
                                    struct ch_process **out)
{
    int report[2];
    *out = NULL;
    if (env->simulated)
        return base_status_make(BASE_UNIMPLEMENTED, "there are no processes in a simulated env");
    if (pipe2(report, O_CLOEXEC) != 0)
        return base_status_errno(errno, "pipe");
    char **environment = environment_make(spec->environment);
    pid_t parent = getpid(), pid = fork();
    int fork_error = errno;
    if (pid == 0)
        child_main(spec, environment, parent, report[1]);
    close(report[1]);
    free(environment);
    if (pid < 0) {
        close(report[0]);
        return base_status_errno(fork_error, "fork");
    }
    struct ch_process *process = NULL;
    struct base_status status = process_take(env, pid, true, &process);
    struct report_job job = { .fd = report[0] };
    ch_offload(env, report_read, &job);
    close(report[0]);
    if (!base_failed(status) && job.failed) {
        status = child_error_status(spec, &job.error);
        process_destroy(process);
    }
    if (!base_failed(status))
        status = process_watch(process);
    if (base_failed(status)) {
        kill(pid, SIGKILL); /* not reaped yet, so the pid is still the child's */
        waitpid(pid, NULL, 0);
        return status;
    }
    *out = process;
    return BASE_STATUS_OK;
}

struct base_status ch_process_adopt(struct ch_env *env, int64_t pid, uint64_t start_time,
                                    struct ch_process **out)
{
    struct ch_process *process = NULL;
    *out = NULL;
    if (env->simulated)
        return base_status_make(BASE_UNIMPLEMENTED, "there are no processes in a simulated env");
    if (pid <= 0 || pid > INT32_MAX)
        return base_status_make(BASE_NOT_FOUND, "there is no process %lld", (long long)pid);
    BASE_TRY(process_take(env, pid, false, &process));
    if (process->start_time != start_time) {
        process_destroy(process);
        return base_status_make(BASE_NOT_FOUND, "pid %lld is another process now", (long long)pid);
    }
    struct base_status status = process_watch(process);
    if (!base_failed(status))
        *out = process;
    return status;
}

/* ---- a process ---- */

int64_t ch_process_pid(const struct ch_process *process)
{
    return process->pid;
}

uint64_t ch_process_start_time(const struct ch_process *process)
{
    return process->start_time;
}

struct base_status ch_process_signal(struct ch_process *process, int number)
{
    if (!process->polled && syscall(SYS_pidfd_send_signal, process->fd, number, NULL, 0) == 0)
        return BASE_STATUS_OK;
    BASE_TRY(running_check(process));
    if (kill((pid_t)process->pid, number) == 0)
        return BASE_STATUS_OK;
    if (errno == ESRCH)
        return base_status_make(BASE_NOT_FOUND, "process %lld has ended", (long long)process->pid);
    return base_status_errno(errno, "signal");
}

enum ch_outcome ch_process_wait(struct ch_process *process, ch_time deadline, int *exit_status)
{
    enum ch_outcome outcome = ch_done_wait(&process->ended, deadline);
    if (outcome == CH_OK && exit_status)
        *exit_status = process->exit_status;
    return outcome;
}

void ch_process_free(struct ch_process *process)
{
    if (!process)
        return;
    if (process->ended.set)
        process_destroy(process);
    else
        process->freed = true; /* the watcher's post frees it */
}
