/* hosts.h: what a recovery asks of the other surviving hosts, through their agents
 * (proto/strata/clustermgr/v1/survivor.proto). The command calls them as this host's machine,
 * because the only administrator may have been on a lost one. */
#ifndef CLI_RECOVER_HOSTS_H
#define CLI_RECOVER_HOSTS_H

#include "common/cli.h"

/* Copies a master's log from another host into DIR, and sets *copy to the copy's path. `directory`
 * is the log's path below its machine's directory. */
struct base_status cli_hosts_copy_log(struct cli *cli, const char *machine, const char *directory,
                                      const char **copy) CH_WAITS BASE_MUST_CHECK;
/* Deletes all such copies. */
void cli_hosts_drop_copies(struct cli *cli);
/* Stops the tasks and the clustermaster of each survivor that is another host. Those hosts then
 * wait for the clustermaster of survivors[0], which must have stopped. It can be repeated. */
struct base_status cli_hosts_stop(struct cli *cli, const char *const *survivors,
                                  size_t count) CH_WAITS BASE_MUST_CHECK;

#endif
