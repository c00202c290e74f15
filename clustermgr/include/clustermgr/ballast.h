/* clustermgr/ballast.h: a ballast is a file that only occupies disk space, as in CockroachDB. When
 * other files have filled the disk, it is given up, so that the cluster can start, recover its logs
 * and delete data. DIR has one, which the machines of a local cluster share, and so has each of a
 * machine's --disks.
 *
 * 1. A running machine gives up only half, because other files may take that space too. The rest is
 *    for the next start.
 * 2. A whole ballast is smaller than the blockservers' reserve, so new data cannot take its space.
 *    Half of it is larger than the part of the reserve that takes no blocks (blockstore/README.md).
 * 3. It is taken only while that reserve stays free, so it never causes a refusal of new data.
 *
 * Its bytes mean nothing, and each step sets a size. So processes share it without a lock, and
 * anybody may delete it. A simulated env has none. */
#ifndef CLUSTERMGR_BALLAST_H
#define CLUSTERMGR_BALLAST_H

#include "chassis/env.h"

#define CLU_BALLAST "ballast" /* the file's name */

struct clu_ballast_disk {
    uint64_t total, available;
    uint64_t available_before; /* at the last look; UINT64_MAX: this is the first */
    uint64_t held;             /* by the ballast */
};
struct clu_ballast_plan {
    uint64_t size;  /* that the ballast is to have now */
    uint64_t lacks; /* more bytes must be free before it is whole again; 0: it is whole */
};
/* For a running machine. A whole ballast has `bytes_max`, or less on a small disk. Pure. */
struct clu_ballast_plan clu_ballast_plan(const struct clu_ballast_disk *disk, uint64_t bytes_max);
/* The size that the ballast is to have before a start. Pure. */
uint64_t clu_ballast_plan_start(const struct clu_ballast_disk *disk);

/* Looks at the disk of `folder`, and carries out the plan. *available is kept from look to look,
 * and begins as UINT64_MAX. NOT_FOUND: the folder is missing. */
struct base_status clu_ballast_adjust(struct ch_env *env, const char *folder, uint64_t bytes_max,
                                      uint64_t *available,
                                      uint64_t *lacks) CH_WAITS BASE_MUST_CHECK;
/* Before a start: gives up the ballast of `folder` if its disk is nearly full. If that fails, the
 * start's own writes report the full disk. */
void clu_ballast_spend(struct ch_env *env, const char *folder) CH_WAITS;

#endif
