/* disks.h: the command's own probe of the disks of the machines on this host. It finds a fault
 * that has stopped the agent or the clustermaster, which would otherwise report it. */
#ifndef CLI_DISKS_H
#define CLI_DISKS_H

#include "cli.h"

struct cli_disk_fault {
    const char *machine; /* NULL: there is no fault */
    const char *text;    /* "the disk of /DIR/machines/m1 hangs" */
    int error;           /* an errno; 0: it hangs */
};

/* Writes and syncs a file in each machine's directory, and returns the first fault. A directory
 * that is missing, or that this user may not write to, has none. A disk hangs after 5 s. */
struct cli_disk_fault cli_disks_probe(struct cli *cli) CH_WAITS;

#endif
