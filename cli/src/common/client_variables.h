/* client_variables.h: whether the variables that point clients at an emulator, such as
 * DATASTORE_EMULATOR_HOST, contradict the cluster that the command has found by itself. */
#ifndef CLI_CLIENT_VARIABLES_H
#define CLI_CLIENT_VARIABLES_H

#include "cli.h"

/* FAILED_PRECONDITION: a variable names an address that is not the cluster's. It reads only the
 * cluster's directory, and calls no server. */
struct base_status cli_client_variables_check(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

#endif
