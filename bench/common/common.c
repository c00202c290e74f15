/* common.c: see common.h. */
#include "common.h"

#include <errno.h>
#include <malloc.h>
#include <time.h>
#include <unistd.h>

bool bench_flags(int argc, char **argv, const struct bench_flag *flags, const char **word)
{
    for (int i = 1; i < argc; i++) {
        const struct bench_flag *flag = flags;
        while (flag->name && strcmp(flag->name, argv[i]) != 0)
            flag++;
        if (!flag->name && word && argv[i][0] != '-')
            *word = argv[i];
        else if (flag->on)
            *flag->on = true;
        else if (!flag->name || ++i == argc)
            return false;
        else if (flag->number)
            *flag->number = atol(argv[i]);
        else if (flag->real)
            *flag->real = atof(argv[i]);
        else
            *flag->text = argv[i];
    }
    return true;
}

int bench_usage(const char *text)
{
    fprintf(stderr, "usage: %s\n", text);
    return 2;
}

void bench_must(struct base_status status)
{
    if (!base_failed(status))
        return;
    fprintf(stderr, "%s: %s\n", program_invocation_short_name, base_status_text(&status));
    exit(1);
}

static double seconds_of(clockid_t clock)
{
    struct timespec time = { 0 };
    clock_gettime(clock, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

double bench_now_s(void)
{
    return seconds_of(CLOCK_MONOTONIC);
}

double bench_cpu_s(pid_t pid)
{
    clockid_t clock;
    return clock_getcpuclockid(pid, &clock) == 0 ? seconds_of(clock) : 0;
}

size_t bench_heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

double bench_us(const struct ch_histogram *ns, double quantile)
{
    return (double)ch_histogram_quantile(ns, quantile) / 1e3;
}

double bench_ms(const struct ch_histogram *ns, double quantile)
{
    return bench_us(ns, quantile) / 1e3;
}

static int ascending(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

void bench_sort(double *values, size_t count)
{
    qsort(values, count, sizeof(*values), ascending);
}

double bench_side_by_side(long fibers, ch_fiber_fn *fn, void *arg)
{
    double begin = bench_now_s();
    struct ch_gather gather;
    ch_gather_init(&gather, "load");
    for (long i = 0; i < fibers; i++)
        ch_gather_add(&gather, fn, arg);
    ch_gather_wait(&gather);
    return bench_now_s() - begin;
}
