/* masters.c: three real clustermasters, found beside this program, and what they have used. */
#include <libgen.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench.h"
#include "common.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
#define METRICS "curl -s --noproxy '*' -m 20 %s:7341/metrics | "

static struct base_arena arena;
static char *command, *dir, *hosts[MASTERS];
static pid_t pids[MASTERS];

void masters_prepare(char *program, char **flags)
{
    dir = mkdtemp(TEXT("%s/strata-machines-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp"));
    BASE_ASSERT(dir);
    for (int i = 0; i < MASTERS; i++)
        hosts[i] = TEXT("127.%d.%d.%d", 100 + getpid() / 256 % 100, getpid() % 256, i + 1);
    snprintf(world->masters, sizeof(world->masters), "%s:7340,%s:7340,%s:7340", hosts[0], hosts[1],
             hosts[2]);
    command = TEXT("exec '%s/clustermaster' --members %s", dirname(program), world->masters);
    while (*flags)
        command = TEXT("%s %s", command, *flags++);
}

void master_start(int member)
{
    const char *line = TEXT(
        "%s --listen %s:7340 --admin %s:7341 --found=%s --data-dir '%s/%d' >>'%s/%d.log' 2>&1",
        command, hosts[member], hosts[member], member ? "false" : "true", dir, member, dir, member);

    pids[member] = fork();
    BASE_ASSERT(pids[member] >= 0);
    if (pids[member] > 0)
        return;
    setsid(); /* as in a cell; Linux shares the CPU out by sessions */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    execl("/bin/sh", "sh", "-c", line, NULL);
    _exit(127);
}

void master_kill(int member)
{
    kill(pids[member], SIGKILL);
    waitpid(pids[member], NULL, 0);
}

/* The number that a shell's command prints, or -1. */
static double ask(const char *line)
{
    FILE *out = popen(line, "r");
    double number;

    BASE_ASSERT(out);
    if (fscanf(out, "%lf", &number) != 1)
        number = -1;
    pclose(out);
    return number;
}

void masters_remove(void)
{
    for (int i = 0; i < MASTERS; i++)
        master_kill(i);
    ask(TEXT("rm -r '%s'", dir));
    base_arena_free(&arena);
}

double master_metric(int member, const char *name)
{
    return ask(TEXT(METRICS "sed -n 's/^strata_clustermaster_%s //p'", hosts[member], name));
}

double master_pass_ms(int member)
{
    return ask(TEXT(
               METRICS
               "awk -F '[\" ]' '/schedule_ns_bucket/ && $NF > n {n = $NF; le = $2} END {print le}'",
               hosts[member])) /
           1e6;
}

double master_cpu_s(int member)
{
    return bench_cpu_s(pids[member]);
}

double master_mib(int member, const char *field)
{
    return ask(TEXT("sed -n 's/^%s://p' /proc/%d/status", field, pids[member])) / 1024;
}
