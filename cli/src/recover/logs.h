/* logs.h: compares the logs that the surviving members of one group of masters have.
 *
 * The newest log is the one that Raft would elect: its last entry has the highest term, and then
 * the highest index. It has every committed entry that any of the others has. Entries behind a gap
 * do not count, because recovery can use only some of them. */
#ifndef CLI_RECOVER_LOGS_H
#define CLI_RECOVER_LOGS_H

#include "common/cli.h"
#include "consensus/entry.h"

struct cli_master_log {
    const char *machine;
    const char *directory; /* below the machine's directory */
    uint32_t task;         /* the index of a blockmaster */
    const char *path;      /* on this host: of the log itself, or of a copy from another host */
};

struct cli_master_logs {
    struct cli_master_log all[CON_MEMBERS_MAX];
    size_t count;
    /* The results of the comparison. */
    struct cli_master_log newest;
    bool has_majority; /* most voters have a sound log, so the group can elect a leader */
};

/* Reads the logs, of which there must be one or more, and fills in their paths and the results.
 * Among equals the first one wins. */
struct base_status cli_master_logs_compare(struct cli *cli,
                                           struct cli_master_logs *logs) CH_WAITS BASE_MUST_CHECK;
/* Says where the newest log is. `master` is "clustermaster" or "blockmaster". */
void cli_master_logs_print(struct cli *cli, const struct cli_master_logs *logs, const char *master);

#endif
