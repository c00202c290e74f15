/* chassis/memory.h: limits that are shares of the task's memory (ADR 0034). */
#ifndef CHASSIS_MEMORY_H
#define CHASSIS_MEMORY_H

#include <stddef.h>

struct ch_env;

/* The agent sets this variable to "BYTES:PATH" for a task in a small container. These are the
 * container's memory limit and the file memory.stat of its cgroup. */
#define CH_CONTAINER "STRATA_CONTAINER"

/* One of `parts` parts of the task's memory limit, but at most `most` bytes. It is `most` if the
 * limit is unknown, as it is before ch_server_new and in a simulated env. */
size_t ch_memory_share(const struct ch_env *env, unsigned parts, size_t most);

#endif
