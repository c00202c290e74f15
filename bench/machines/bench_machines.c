/* bench_machines.c: three real clustermasters with thousands of simulated agents, over real gRPC.
 * The machines join and get 15 tasks each. Then one dies, then a rack, then the leader. Each step
 * lasts until all tasks run, and prints a line (docs/internals/scale.md).
 *
 *   bench_machines MACHINES[/SHARING] [FLAGS OF THE CLUSTERMASTERS]
 *
 * SHARING agents use one connection, for a computer that cannot carry one for each.
 * The tasks call nobody. A run that fails leaves the clustermasters' logs in TMPDIR. */
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bench.h"
#include "clustermgr/job.h"

enum {
    MOVABLE = 14, /* tasks for each machine, beside one that is pinned to it */
    JOB_TASKS = 200,
    JOINING = 50, /* machines at a time */
    PATIENCE_S = 240
};

struct world *world;
static struct ch_env *env;
static struct ch_leader *masters;
static struct base_arena arena;
static struct {
    const char *name;
    ch_time since;
    double cpu_s[MASTERS];
} step;

static void must(bool holds, const char *otherwise)
{
    if (holds)
        return;
    fprintf(stderr, "%s: %s\n", step.name, otherwise);
    _exit(1);
}

static void must_work(struct base_status status)
{
    must(!base_failed(status), base_status_text(&status));
}

static CH_WAITS void pause_ms(int ms)
{
    must(ch_sleep_until(env, ch_in(env, ms * CH_MS)) == CH_TIMEOUT, "interrupted");
    must(ch_now(env) - step.since < PATIENCE_S * CH_S, "it does not end");
}

static CH_WAITS void *call(const struct ch_method *method, const void *request)
{
    struct ch_leader_options options = { .repeatable = true };
    void *reply = NULL;

    must_work(ch_leader_call(masters, method, request, &options, &arena, &reply));
    return reply;
}

static CH_WAITS int leader_find(void)
{
    for (int i = 0;; i = (i + 1) % MASTERS, pause_ms(1))
        if (master_metric(i, "leads") > 0)
            return i;
}

/* ---- steps ---- */

static void step_begin(const char *name)
{
    step.name = name;
    step.since = ch_now(env);
    for (int i = 0; i < MASTERS; i++)
        step.cpu_s[i] = master_cpu_s(i);
    for (int i = 0; i < BUCKETS; i++)
        world->latencies[i] = 0;
}

static double latency_ms(long percent)
{
    long all = 0, below = 0;
    int i = 0;

    for (int k = 0; k < BUCKETS; k++)
        all += world->latencies[k];
    while (below * 100 < all * percent)
        below += world->latencies[i++];
    return exp2((double)i / STEPS) / 1e6;
}

static CH_WAITS void step_end(void)
{
    double seconds = (double)(ch_now(env) - step.since) / 1e9;
    int leader = leader_find();
    double cpu_s = master_cpu_s(leader) - step.cpu_s[leader];

    printf("| %s | %.1f s | %.1f s | %.0f MiB | %.1f ms | %.0f ms |\n", step.name, seconds, cpu_s,
           master_mib(leader, "VmRSS"), latency_ms(50), latency_ms(99));
}

static CH_WAITS void known_wait(int from, int to)
{
    for (int i = from; i < to; i++)
        while (!world->machines[i].known)
            pause_ms(20);
}

/* Asks the agents first, since that costs the leader nothing. */
static CH_WAITS bool all_run(void)
{
    long wanted = (long)MOVABLE * world->count, running = 0, healthy = 0;

    for (int i = 0; i < world->count; i++) {
        wanted += world->machines[i].on;
        running += world->machines[i].on ? world->machines[i].running : 0;
    }
    if (running != wanted)
        return false;
    CLU_PB(ListJobsReply) *list = call(CLU_METHOD(cell, CELL__LIST_JOBS),
                                       CLU_NEW(&arena, ListJobsRequest, list_jobs_request));

    for (size_t i = 0; i < list->n_jobs; i++)
        healthy += list->jobs[i]->tasks_healthy;
    return healthy == wanted;
}

static CH_WAITS void step_end_when_all_run(void)
{
    while (!all_run())
        pause_ms(100);
    step_end();
}

/* ---- the story ---- */

static CH_WAITS void machines_join(void)
{
    step_begin("the machines join");
    for (int i = 0; i < world->count; i++) {
        world->machines[i].on = true;
        while (i >= JOINING && !world->machines[i - JOINING].heard)
            pause_ms(20);
    }
    known_wait(0, world->count);
    step_end();
}

static void submit(void *yaml)
{
    CH_FIBER_ENTRY();
    CLU_PB(SubmitJobRequest) *request = CLU_NEW(&arena, SubmitJobRequest, submit_job_request);

    must_work(clu_job_parse(base_bytes_str(yaml), "job", &arena, &request->spec));
    call(CLU_METHOD(cell, CELL__SUBMIT_JOB), request);
}

static CH_WAITS void tasks_start(void)
{
    struct ch_gather jobs;

    step_begin("all tasks are submitted");
    ch_gather_init(&jobs, "jobs");
    ch_gather_add(&jobs, submit, "name: disks\ncommand: c\ntasks: every-machine\npinned: true");
    for (int i = 0, left = MOVABLE * world->count; left > 0; i++, left -= JOB_TASKS)
        ch_gather_add(
            &jobs, submit,
            base_arena_printf(
                &arena,
                "name: job-%d\ncommand: c\ntasks: %d\nresources: { cpu: %dm, memory: %dGiB }", i,
                MIN(left, JOB_TASKS), 500 * (1 + i % 4), 1 + i % 7));
    ch_gather_wait(&jobs);
    step_end_when_all_run();
}

static CH_WAITS void machines_die(const char *name, int from, int to)
{
    step_begin(name);
    for (int i = from; i < to; i++)
        world->machines[i].on = false;
    step_end_when_all_run();
}

static CH_WAITS void leader_dies(void)
{
    int old = leader_find();
    double version = master_metric(old, "version");
    const char *past =
        base_arena_printf(&arena,
                          "The old leader made %.0f passes of %.0f ms in all, none over %.0f ms. "
                          "It woke %.0f watches for "
                          "%.0f commands, took %.0f machines for dead, and had at most %.0f MiB.",
                          master_metric(old, "schedule_ns_count"),
                          master_metric(old, "schedule_ns_sum") / 1e6, master_pass_ms(old),
                          master_metric(old, "wakes_total"), master_metric(old, "commands_total"),
                          master_metric(old, "machines_lost_total"), master_mib(old, "VmHWM"));

    must(master_metric(old, "wakes_total") <= 2 * master_metric(old, "placements_total"),
         "a placement woke more than its two machines");
    step_begin("the leader is killed");
    for (int i = 0; i < world->count; i++)
        world->machines[i].known = !world->machines[i].on;
    master_kill(old);
    known_wait(0, world->count);
    step_end_when_all_run();
    printf("\n%s\nThe new one took %.0f for dead. %ld reports failed.\n", past,
           master_metric(leader_find(), "machines_lost_total"), (long)world->failures);
    step_begin("a member starts");
    master_start(old);
    while (master_metric(old, "version") < version)
        pause_ms(100);
    printf("A member has the state %.1f s after its start, with %.1f s of CPU and %.0f MiB.\n",
           (double)(ch_now(env) - step.since) / 1e9, master_cpu_s(old), master_mib(old, "VmRSS"));
}

static int story(struct ch_env *own, void *arg)
{
    CH_FIBER_ENTRY();
    void *list = CLU_NEW(&arena, ListMachinesRequest, list_machines_request);

    env = own;
    masters = ch_leader_new(env, world->masters, NULL);
    step_begin("the clustermasters meet");
    while (((CLU_PB(ListMachinesReply) *)call(CLU_METHOD(cell, CELL__LIST_MACHINES), list))
               ->n_masters < MASTERS)
        pause_ms(50);
    ch_leader_set_slack(masters, 2);
    printf("| | Took | Leader's CPU | Its memory | A report: median | p99 "
           "|\n|---|---|---|---|---|---|\n");
    machines_join();
    tasks_start();
    step_begin("nothing happens");
    pause_ms(world->count);
    step_end();
    machines_die("a machine dies", 0, 1);
    machines_die("a rack of 40 dies", RACK, 2 * RACK);
    step_begin("a tool lists all tasks");
    call(CLU_METHOD(cell, CELL__LIST_TASKS), CLU_NEW(&arena, ListTasksRequest, list_tasks_request));
    step_end();
    leader_dies();
    ch_leader_free(masters);
    base_arena_free(&arena);
    masters_remove();
    return 0;
}

int main(int argc, char **argv)
{
    struct rlimit files;

    world = mmap(NULL, sizeof(*world), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    BASE_ASSERT(world != MAP_FAILED);
    world->sharing = 1;
    if (argc > 1)
        sscanf(argv[1], "%d/%d", &world->count, &world->sharing);
    step.name = "usage";
    must(world->sharing > 0 && world->count >= 3 * RACK && world->count <= MACHINES_MAX,
         "bench_machines MACHINES[/SHARING] [FLAGS], with 120 to 20000 machines");
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    setvbuf(stdout, NULL, _IOLBF, 0);
    masters_prepare(argv[0], argv + 2);
    for (int i = 0; i < MASTERS; i++)
        master_start(i);
    world->processes = howmany(world->count, AGENTS_A_PROCESS);
    for (int first = 0; first < world->processes; first++) {
        if (fork() != 0)
            continue;
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(ch_env_run(agents_main, &world->machines[first]));
    }
    return ch_env_run(story, NULL);
}
