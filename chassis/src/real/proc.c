/* proc.c: see proc.h. */
#include "proc.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static uint64_t second_number(const char *path)
{
    uint64_t first, second = 0;
    FILE *file = fopen(path, "re");
    if (file && fscanf(file, "%" SCNu64 " %" SCNu64, &first, &second) != 2)
        second = 0;
    if (file)
        fclose(file);
    return second;
}

uint64_t ch__resident_bytes(void)
{
    return second_number("/proc/self/statm") * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t ch__starved_ns(void)
{
    return second_number("/proc/thread-self/schedstat");
}
