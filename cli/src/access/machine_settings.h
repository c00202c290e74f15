/* machine_settings.h: what a real host gives to its cell: disks, ports, CPU and memory. These are
 * settings of its clusteragent, and are kept in DIR/machines/NAME/agent.yaml. */
#ifndef CLI_MACHINE_SETTINGS_H
#define CLI_MACHINE_SETTINGS_H

#include "common/cli.h"

extern const struct cli_flag cli_machine_settings_flags[];

/* The file's text for these flags. NULL, with a message on stderr: a value is wrong. */
const char *cli_machine_settings_of(struct cli *cli, const struct cli_args *args);
/* The same for a machine of a local cluster, which has only --cpu and --memory. */
const char *cli_machine_size_of(struct cli *cli, const struct cli_args *args);
struct base_status cli_machine_settings_write(struct cli *cli, const char *machine,
                                              const char *settings) CH_WAITS BASE_MUST_CHECK;

#endif
