/* swarm.c: see swarm.h. */
#include "swarm.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PROBES_MAX = 500, NAME_LEN = 56, JOBS_MAX = 16, FAILED_MAX = 1000 };

struct probe {
    char name[NAME_LEN];
    uint64_t count, seeds;
};
struct probes {
    struct probe all[PROBES_MAX];
    size_t count;
};
static struct probes *mine; /* shared with the parent */
static struct probes sum;

static struct probe *probe_of(struct probes *probes, const char *name)
{
    for (size_t i = 0; i < probes->count; i++)
        if (strcmp(probes->all[i].name, name) == 0)
            return &probes->all[i];
    BASE_ASSERT(probes->count < PROBES_MAX);
    snprintf(probes->all[probes->count].name, NAME_LEN, "%s", name);
    return &probes->all[probes->count++];
}

static void probe_add(const char *name, uint64_t count)
{
    probe_of(mine, name)->count += count;
}

void swarm_keep_probes(const struct ch_sim *sim)
{
    if (mine)
        ch_sim_probes_each(sim, probe_add);
}

bool swarm_reached(const char *probe)
{
    return probe_of(&sum, probe)->count > 0;
}

size_t swarm_missed(const char *const *probes, size_t count)
{
    size_t missed = 0;

    for (size_t i = 0; i < count; i++)
        if (!swarm_reached(probes[i])) {
            fprintf(stderr, "FAIL: no seed has reached \"%s\"\n", probes[i]);
            missed++;
        }
    return missed;
}

/* ---- the swarm ---- */

struct job {
    pid_t pid;
    uint64_t seed;
    struct probes *probes;
};

struct swarm {
    struct job jobs[JOBS_MAX];
    size_t running, failed;
    uint64_t done, failures[FAILED_MAX], slowest;
    double cpu, cpu_max; /* seconds: of all, of the slowest */
};

static void job_start(struct swarm *swarm, struct job *job, uint64_t seed,
                      void (*run)(uint64_t seed))
{
    if (!job->probes)
        job->probes = mmap(NULL, sizeof(*job->probes), PROT_READ | PROT_WRITE,
                           MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    BASE_ASSERT(job->probes != MAP_FAILED);
    memset(job->probes, 0, sizeof(*job->probes));
    job->seed = seed;
    job->pid = fork();
    BASE_ASSERT(job->pid >= 0);
    if (job->pid == 0) {
        /* A world takes and gives back much memory: none of it needs the kernel each time. */
        mallopt(M_MMAP_THRESHOLD, 1 << 30);
        mallopt(M_TRIM_THRESHOLD, 1 << 30);
        mallopt(M_TOP_PAD, 16 << 20);
        mine = job->probes;
        run(seed);
        _exit(0);
    }
    swarm->running++;
}

static double seconds(const struct rusage *usage)
{
    return (double)(usage->ru_utime.tv_sec + usage->ru_stime.tv_sec) +
           (double)(usage->ru_utime.tv_usec + usage->ru_stime.tv_usec) / 1e6;
}

static void job_end(struct swarm *swarm)
{
    int status;
    struct rusage usage;
    pid_t pid = wait4(-1, &status, 0, &usage);
    double cpu = seconds(&usage);
    struct job *job = swarm->jobs;

    while (job->pid != pid)
        BASE_ASSERT(++job < swarm->jobs + JOBS_MAX);
    job->pid = 0;
    swarm->running--;
    swarm->done++;
    swarm->cpu += cpu;
    if (cpu > swarm->cpu_max) {
        swarm->cpu_max = cpu;
        swarm->slowest = job->seed;
    }
    if (status != 0 && swarm->failed < FAILED_MAX)
        swarm->failures[swarm->failed++] = job->seed;
    for (size_t i = 0; i < job->probes->count; i++) {
        struct probe *probe = probe_of(&sum, job->probes->all[i].name);

        probe->count += job->probes->all[i].count;
        probe->seeds++;
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct probe *)a)->name, ((const struct probe *)b)->name);
}

static void report(struct swarm *swarm)
{
    fprintf(stderr, "%" PRIu64 " seeds, %.1f s of CPU (%.1f s for seed %" PRIu64 "), %zu failed:",
            swarm->done, swarm->cpu, swarm->cpu_max, swarm->slowest, swarm->failed);
    for (size_t i = 0; i < swarm->failed; i++)
        fprintf(stderr, " %" PRIu64, swarm->failures[i]);
    fprintf(stderr, "\n");
    if (!getenv("STRATA_PROBES"))
        return;
    qsort(sum.all, sum.count, sizeof(sum.all[0]), by_name);
    for (size_t i = 0; i < sum.count; i++)
        fprintf(stderr, "%12" PRIu64 " in %5" PRIu64 " seeds: %s\n", sum.all[i].count,
                sum.all[i].seeds, sum.all[i].name);
}

size_t swarm_run(uint64_t first, uint64_t count, void (*run)(uint64_t seed))
{
    struct swarm *swarm = calloc(1, sizeof(*swarm));
    size_t jobs = getenv("STRATA_JOBS") ? strtoul(getenv("STRATA_JOBS"), NULL, 10) : 1, failed;

    memset(&sum, 0, sizeof(sum));
    BASE_ASSERT(swarm && jobs > 0 && jobs <= JOBS_MAX);
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct job *job = swarm->jobs;

        if (swarm->running == jobs)
            job_end(swarm);
        while (job->pid)
            job++;
        job_start(swarm, job, seed, run);
    }
    while (swarm->running > 0)
        job_end(swarm);
    report(swarm);
    failed = swarm->failed;
    for (size_t i = 0; i < JOBS_MAX; i++)
        if (swarm->jobs[i].probes)
            munmap(swarm->jobs[i].probes, sizeof(struct probes));
    free(swarm);
    return failed;
}
