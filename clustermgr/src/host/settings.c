/* settings.c: reads the settings of a machine that are lists or ranges. */
#include <stdlib.h>
#include <string.h>

#include "clustermgr/host.h"

enum { DISKS_TEXT_MAX = 4096, PORTS_MIN = 8 };

struct base_status clu_ports_parse(const char *text, uint32_t *first, uint32_t *last)
{
    char *end;
    unsigned long from = strtoul(text, &end, 10), to = *end == '-' ? strtoul(end + 1, &end, 10) : 0;

    if (*end || from == 0 || to > UINT16_MAX || to < from || to - from + 1 < PORTS_MIN)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--ports %s: must be a range of at least %d ports, such as 7342-7399", text, PORTS_MIN);
    *first = (uint32_t)from;
    *last = (uint32_t)to;
    return BASE_STATUS_OK;
}

struct base_status clu_disks_parse(const char *text, struct base_arena *arena, const char ***disks)
{
    char *rest = *text ? base_arena_strdup(arena, text) : NULL, *disk;
    size_t count = 0;

    if (strlen(text) > DISKS_TEXT_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "--disks: at most %d bytes", DISKS_TEXT_MAX);
    *disks = BASE_NEW_ARRAY(arena, const char *, strlen(text) + 1);
    while ((disk = strsep(&rest, ","))) {
        if (*disk != '/')
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "--disks: \"%s\" is not an absolute path", disk);
        for (size_t i = 0; i < count; i++)
            if (strcmp((*disks)[i], disk) == 0)
                return base_status_make(BASE_INVALID_ARGUMENT, "--disks: %s is given twice", disk);
        (*disks)[count++] = disk;
    }
    return BASE_STATUS_OK;
}
