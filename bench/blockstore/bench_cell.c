/* bench_cell.c: a blockmaster and three blockservers as processes, found beside this program. */
#include "bench.h"

static void start_one(int i)
{
    char listen[64], data[300], masters[100], log[300];
    snprintf(listen, sizeof listen, "--listen=127.0.0.%d%s", i + 1, strrchr(bench.masters, ':'));
    snprintf(data, sizeof data, "--data-dir=%s/%d", bench.dir, i);
    snprintf(masters, sizeof masters, "--masters=%s", bench.masters);
    snprintf(log, sizeof log, "%s/%d.log", bench.dir, i);
    const char *argv[] = { i ? "blockserver" : "blockmaster", listen, "--admin=", data,
                           i ? masters : "--trash-keep=1s",   NULL };
    bench.pids[i] = program_start(argv, log);
}

void cell_start(void)
{
    snprintf(bench.masters, sizeof bench.masters, "127.0.0.1:%d", 20000 + getpid() % 20000);
    for (int i = 0; i <= SERVERS; i++)
        start_one(i);
}

void cell_kill_servers(void)
{
    for (int i = 1; i <= SERVERS; i++)
        kill(bench.pids[i], SIGKILL);
    for (int i = 1; i <= SERVERS; i++) {
        waitpid(bench.pids[i], 0, 0);
        start_one(i);
    }
}

void cell_stop(void)
{
    for (int i = SERVERS; i >= 0; i--)
        program_signal(&bench.pids[i], SIGTERM);
}

double cell_cpu_s(void)
{
    double sum = own_cpu_s();
    for (int i = 0; i <= SERVERS; i++)
        sum += bench.pids[i] > 0 ? bench_cpu_s(bench.pids[i]) : 0;
    return sum;
}

bool cell_lives(void)
{
    bool all = true;
    for (int i = 0; i <= SERVERS; i++) {
        if (bench.pids[i] > 0 && waitpid(bench.pids[i], 0, WNOHANG) == bench.pids[i])
            bench.pids[i] = 0;
        if (bench.pids[i] > 0)
            continue;
        all = false;
        if (i == 0)
            printf("BROKEN: the blockmaster has ended\n");
        else
            printf("BROKEN: blockserver %d has ended\n", i);
    }
    return all;
}
