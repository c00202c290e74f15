/* chassis/zones.h: the zones of a system. A zone is a whole cell with masters and names of its own.
 * All zones know each other by a short text file, a line for each, the one that founds and adds
 * shards first:
 *
 *     zone-a 127.0.0.1:7340
 *     zone-b 127.0.1.1:7340,127.0.1.2:7340 via 127.0.0.1:7391
 *
 * That is the name of its cell, the addresses of its clustermasters, and perhaps the HTTP CONNECT
 * proxy through which its processes are reached. In place of the addresses, "-" says that they are
 * not known yet. Empty lines and lines that begin with # do not count. */
#ifndef CHASSIS_ZONES_H
#define CHASSIS_ZONES_H

#include "base/arena.h"
#include "chassis/env.h"

struct ch_zone {
    const char *name, *masters;
    const char *via; /* "host:port"; NULL: they are reached directly */
};
/* Reads the file. INVALID_ARGUMENT names the line that is malformed. */
struct base_status ch_zones_read(struct ch_env *env, const char *file, struct base_arena *arena,
                                 struct ch_zone **zones, size_t *count) CH_WAITS BASE_MUST_CHECK;
/* NULL: there is none of that name. */
const struct ch_zone *ch_zone_find(const struct ch_zone *zones, size_t count, const char *name);

#endif
