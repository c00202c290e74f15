/* advertise.h: the value of --advertise, by which the cluster knows a machine from then on. */
#ifndef CLI_ADVERTISE_H
#define CLI_ADVERTISE_H

#include "base/arena.h"
#include "base/status.h"

/* Gives an IPv6 address its brackets and its shortest form, because hosts are compared as text.
 * Returns any other text as it is. */
const char *cli_advertised_host(const char *text, struct base_arena *arena);
/* Takes that result. INVALID_ARGUMENT: other machines could not reach this one there. */
struct base_status cli_advertised_host_check(const char *host) BASE_MUST_CHECK;

#endif
