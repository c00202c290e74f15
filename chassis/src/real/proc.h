/* proc.h (private): what /proc says about processes. */
#ifndef CHASSIS_PROC_H
#define CHASSIS_PROC_H

#include "base/status.h"

struct ch__proc_stat {
    uint64_t start_time;
    bool ended; /* all of its threads have ended, and its parent has not reaped it */
};
/* NOT_FOUND: there is no such process, or /proc hides it because it is another user's. */
struct base_status ch__proc_stat(int64_t pid, struct ch__proc_stat *stat) BASE_MUST_CHECK;

/* ---- this process. Each gives 0 if the kernel does not say ---- */

uint64_t ch__resident_bytes(void);
/* What the processes of a cgroup of either version use, without the page cache. */
uint64_t ch__cgroup_bytes(const char *stat_path);
/* How long the calling thread has waited for a core. */
uint64_t ch__starved_ns(void);

#endif
