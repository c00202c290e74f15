/* detect.c: finds this process's cgroups, and how much CPU and memory it may use. A container sees
 * all of its host's hardware, so the limits of the cgroups above the process count too. */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "host_int.h"

char *clu__host_read(const char *folder, const char *name, struct base_arena *arena)
{
    FILE *file = fopen(base_arena_printf(arena, "%s/%s", folder, name), "re");
    struct base_buf bytes = { 0 };
    char *text;

    for (int c; file && (c = getc(file)) != EOF;)
        base_buf_put_u8(&bytes, (uint8_t)(c ? c : '\n'));
    if (file && ferror(file)) /* a part of a number would be another number */
        base_buf_clear(&bytes);
    if (file)
        fclose(file);
    text = base_buf_keep_str(arena, &bytes);
    return text;
}

static bool list_has(const char *list, const char *item, struct base_arena *arena)
{
    return strstr(base_arena_printf(arena, ",%s,", list), base_arena_printf(arena, ",%s,", item));
}

/* "/a" of the line "3:cpu,cpuacct:/a", or NULL. The line of version 2 has the controller "". */
static const char *path_find(const char *proc, const char *controller, struct base_arena *arena)
{
    char *rest = clu__host_read(proc, "cgroup", arena), *line;

    while ((line = strsep(&rest, "\n")))
        if (strsep(&line, ":") && line && list_has(strsep(&line, ":"), controller, arena))
            return line;
    return NULL;
}

/* Takes the next field of a line of mountinfo, in which "\040" stands for a space. */
static const char *field_take(char **line)
{
    char *field = strsep(line, " "), *to = field;

    if (!field)
        return "";
    for (const char *from = field; *from; to++) {
        bool escaped = *from == '\\' && strspn(from + 1, "01234567") >= 3;

        *to = (char)(escaped ? (from[1] & 3) << 6 | (from[2] & 7) << 3 | (from[3] & 7) : *from);
        from += escaped ? 4 : 1;
    }
    *to = '\0';
    return field;
}

/* A line of mountinfo is "ID PARENT DEVICE ROOT MOUNT ... - TYPE SOURCE OPTIONS". In a container
 * ROOT may be the container's own cgroup. */
static void cgroup_find(struct clu_host *host, int which, const char *proc,
                        struct base_arena *arena)
{
    const char *name = which == CLU_CPU ? "cpu" : "memory", *v1 = path_find(proc, name, arena);
    const char *path = v1 ? v1 : path_find(proc, "", arena);
    char *rest = clu__host_read(proc, "mountinfo", arena), *line;

    while (path && (line = strsep(&rest, "\n"))) {
        const char *tail = strstr(line, v1 ? " - cgroup " : " - cgroup2 ");

        if (!tail || (v1 && !list_has(strrchr(tail, ' ') + 1, name, arena)))
            continue;
        for (int skipped = 0; skipped < 3; skipped++)
            field_take(&line);
        const char *root = field_take(&line), *mount = field_take(&line);
        size_t len = strcmp(root, "/") == 0 ? 0 : strlen(root);

        if (strncmp(path, root, len) != 0 || (path[len] && path[len] != '/'))
            continue;
        host->cgroups[which].mount = base_arena_strdup(arena, mount);
        host->cgroups[which].folder =
            base_arena_printf(arena, "%s%s", mount, path[1] ? path + len : "");
        host->cgroups[which].v2 = !v1;
    }
}

/* The number behind `key` at the start of a line; 0: there is none. */
static uint64_t field_of(const char *text, const char *key, struct base_arena *arena)
{
    const char *line =
        strstr(base_arena_printf(arena, "\n%s", text), base_arena_printf(arena, "\n%s", key));

    return line ? strtoull(line + 1 + strlen(key), NULL, 10) : 0;
}

/* The limit of one cgroup. Not positive: it has none ("max", "-1"). */
static long long limit_read(int which, bool v2, const char *folder, struct base_arena *arena)
{
    long long quota, period;
    char *end;

    if (which == CLU_MEMORY)
        return strtoll(clu__host_read(folder, v2 ? "memory.max" : "memory.limit_in_bytes", arena),
                       NULL, 10);
    quota = strtoll(clu__host_read(folder, v2 ? "cpu.max" : "cpu.cfs_quota_us", arena), &end, 10);
    period = strtoll(v2 ? end : clu__host_read(folder, "cpu.cfs_period_us", arena), NULL, 10);
    return period > 0 ? quota * 1000 / period : 0;
}

static uint64_t least_limit(const struct clu_host *host, int which, uint64_t least,
                            struct base_arena *arena)
{
    if (!host->cgroups[which].folder)
        return least;
    for (char *folder = base_arena_strdup(arena, host->cgroups[which].folder);
         strlen(folder) >= strlen(host->cgroups[which].mount); *strrchr(folder, '/') = '\0') {
        long long limit = limit_read(which, host->cgroups[which].v2, folder, arena);

        if (limit > 0 && (uint64_t)limit < least)
            least = (uint64_t)limit;
    }
    return least;
}

static uint64_t physical_bytes(void)
{
    return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

struct clu_host clu_host_detect(const char *proc, struct base_arena *arena)
{
    struct clu_host host = { 0 };
    cpu_set_t set;
    long cores = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set)
                                                              : sysconf(_SC_NPROCESSORS_ONLN);

    cgroup_find(&host, CLU_CPU, proc, arena);
    cgroup_find(&host, CLU_MEMORY, proc, arena);
    host.cpu_millis = least_limit(&host, CLU_CPU, (uint64_t)cores * 1000, arena);
    host.memory_bytes = least_limit(&host, CLU_MEMORY, physical_bytes(), arena);
    if (host.cgroups[CLU_MEMORY].folder) { /* version 1 also tells of cgroups above the mount */
        uint64_t memory =
            field_of(clu__host_read(host.cgroups[CLU_MEMORY].folder, "memory.stat", arena),
                     "hierarchical_memory_limit ", arena);
        if (memory > 0 && memory < host.memory_bytes)
            host.memory_bytes = memory;
    }
    return host;
}

const char *clu_host_container(const struct clu_host *host, struct base_arena *arena)
{
    if (!host->cgroups[CLU_MEMORY].folder || host->memory_bytes >= physical_bytes())
        return NULL;
    char *folder = base_arena_strdup(arena, host->cgroups[CLU_MEMORY].folder);

    while (strlen(folder) > strlen(host->cgroups[CLU_MEMORY].mount) &&
           limit_read(CLU_MEMORY, host->cgroups[CLU_MEMORY].v2, folder, arena) !=
               (long long)host->memory_bytes)
        *strrchr(folder, '/') = '\0';
    return folder;
}

uint64_t clu_host_memory_used(const struct clu_host *host, struct base_arena *arena)
{
    const char *container = clu_host_container(host, arena), *all;

    if (container)
        return field_of(clu__host_read(container, "memory.stat", arena),
                        host->cgroups[CLU_MEMORY].v2 ? "anon " : "total_rss ", arena);
    all = clu__host_read("/proc", "meminfo", arena);
    return (field_of(all, "MemTotal:", arena) - field_of(all, "MemAvailable:", arena)) << 10;
}
