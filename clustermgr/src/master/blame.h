/* blame.h: decides which machines are degraded, from the links and disks that fail (ADR 0044). It
 * is a pure function.
 *
 * Invariants
 * 1. Degraded machines are fewer than the others that are up, and at most CLU_DEGRADED_MAX.
 * 2. Each faulty link has a blamed end. While the degraded machines explain all faulty links, no
 *    other machine is blamed for one.
 * 3. If more machines are to blame than invariant 1 allows, the fault is not theirs, and none
 *    becomes degraded for it. */
#ifndef CLU_BLAME_H
#define CLU_BLAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CLU_DEGRADED_MAX = 32 };

enum clu_fault { CLU_FAULT_NONE, CLU_FAULT_DISK, CLU_FAULT_NETWORK };

struct clu_suspect {
    bool up;
    bool was_down; /* lately, so it has lost its locks already */
    bool slow_disk;
    enum clu_fault held; /* it is degraded for this, and its time to return has not come */
    /* results */
    enum clu_fault blamed, degraded;
    bool confirmed; /* it is degraded for what it is blamed for, not only held */
    uint64_t score; /* scratch */
};

/* Connections from one machine to another fail. Each direction is listed at most once. */
struct clu_link {
    size_t from, to;
    bool faulty; /* False: it has not failed for long enough, and only helps to choose an end. */
};

void clu_blame(struct clu_suspect *machines, size_t count, const struct clu_link *links,
               size_t link_count);

#endif
