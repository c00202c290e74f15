/* usage.c: see usage.h. */
#include "usage.h"

#include <errno.h>
#include <glob.h>
#include <linux/perf_event.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

enum { TRACEPOINTS = 2 };
static const struct {
    const char *name, *event;
} tracepoints[TRACEPOINTS] = {
    { "syscalls", "raw_syscalls/sys_enter" },
    { "sends", "sock/sock_send_length" }, /* since Linux 6.3; it sees write() on a socket too */
};

struct counter {
    int *fds; /* one for each thread; none if the tracepoint is not available */
    size_t fd_count;
    uint64_t value;
};

struct process {
    pid_t pid;
    double cpu_s;
    long switches;
    struct counter counters[TRACEPOINTS];
};

struct usage {
    struct process *processes;
    size_t count;
    long long begin_us;
};

/* The sum of the numbers that follow `label` in the lines of a file, or 0 without the file. */
static long file_sum(const char *path, const char *label)
{
    char line[256];
    long sum = 0;
    FILE *file = fopen(path, "r");
    if (!file)
        return 0;
    while (fgets(line, sizeof(line), file)) {
        const char *found = strstr(line, label);
        sum += found ? strtol(found + strlen(label), NULL, 10) : 0;
    }
    fclose(file);
    return sum;
}

/* The status files of the threads that exist now. The caller frees them with globfree. */
static glob_t threads_of(pid_t pid)
{
    char pattern[64];
    glob_t threads = { 0 };
    snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/status", pid);
    glob(pattern, GLOB_NOSORT, NULL, &threads);
    return threads;
}

/* Voluntary and involuntary ones. */
static long context_switches(pid_t pid)
{
    glob_t threads = threads_of(pid);
    long sum = 0;
    for (size_t i = 0; i < threads.gl_pathc; i++)
        sum += file_sum(threads.gl_pathv[i], "voluntary_ctxt_switches:");
    globfree(&threads);
    return sum;
}

static void counter_open(struct counter *counter, struct base_arena *arena, pid_t pid,
                         const char *event)
{
    long id = file_sum(base_arena_printf(arena, "/sys/kernel/tracing/events/%s/id", event), "");
    struct perf_event_attr attributes = {
        .type = PERF_TYPE_TRACEPOINT, .size = sizeof(attributes), .config = id, .inherit = 1
    };
    glob_t threads = threads_of(pid);
    counter->fds = BASE_NEW_ARRAY(arena, int, threads.gl_pathc);
    for (size_t i = 0; id && i < threads.gl_pathc; i++) {
        long thread = strtol(strstr(threads.gl_pathv[i], "task/") + strlen("task/"), NULL, 10);
        int fd = (int)syscall(SYS_perf_event_open, &attributes, thread, -1, -1, 0UL);
        if (fd >= 0)
            counter->fds[counter->fd_count++] = fd;
        else if (errno == EMFILE) /* the count would be too low */
            bench_must(base_status_errno(errno, event));
    }
    globfree(&threads);
}

static uint64_t counter_read(const struct counter *counter)
{
    uint64_t sum = 0, value;
    for (size_t i = 0; i < counter->fd_count; i++)
        sum += read(counter->fds[i], &value, sizeof(value)) == sizeof(value) ? value : 0;
    return sum;
}

/* The first call takes the readings, and the second turns them into differences. It returns the
 * wall clock. The slow readings come last, so that the others are close to that time. */
static long long sample(struct usage *usage)
{
    struct process *end = usage->processes + usage->count;
    struct timeval now;
    gettimeofday(&now, NULL);
    for (struct process *process = usage->processes; process < end; process++) {
        process->cpu_s = bench_cpu_s(process->pid) - process->cpu_s;
        for (int i = 0; i < TRACEPOINTS; i++)
            process->counters[i].value =
                counter_read(&process->counters[i]) - process->counters[i].value;
    }
    for (struct process *process = usage->processes; process < end; process++)
        process->switches = context_switches(process->pid) - process->switches;
    return now.tv_sec * 1000000LL + now.tv_usec;
}

struct usage *usage_begin(struct base_arena *arena, const char *pids, bool traced)
{
    struct usage *usage = BASE_NEW(arena, struct usage);
    struct rlimit files;
    if (traced && getrlimit(RLIMIT_NOFILE, &files) == 0)
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){ files.rlim_max, files.rlim_max });
    for (char *end; *pids; pids = end + (*end != '\0')) {
        struct process process = { .pid = (pid_t)strtol(pids, &end, 10) };
        for (int i = 0; traced && i < TRACEPOINTS; i++)
            counter_open(&process.counters[i], arena, process.pid, tracepoints[i].event);
        BASE_GROW(arena, usage->processes, usage->count);
        usage->processes[usage->count++] = process;
    }
    usage->begin_us = sample(usage);
    return usage;
}

void usage_end(struct usage *usage)
{
    long long end_us = sample(usage);
    printf("\"begin_us\": %lld, \"end_us\": %lld, \"processes\": [", usage->begin_us, end_us);
    for (size_t n = 0; n < usage->count; n++) {
        const struct process *process = &usage->processes[n];
        printf("%s{\"pid\": %d, \"cpu_s\": %f, \"switches\": %ld", n ? ", " : "", process->pid,
               process->cpu_s, process->switches);
        for (int i = 0; i < TRACEPOINTS; i++) {
            const struct counter *counter = &process->counters[i];
            if (counter->fd_count)
                printf(", \"%s\": %llu", tracepoints[i].name, (unsigned long long)counter->value);
            for (size_t thread = 0; thread < counter->fd_count; thread++)
                close(counter->fds[thread]);
        }
        printf("}");
    }
    printf("]");
}
