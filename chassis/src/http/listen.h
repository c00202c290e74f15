/* listen.h (private to chassis): the listening TCP sockets of "host:port". */
#ifndef CHASSIS_LISTEN_H
#define CHASSIS_LISTEN_H

#include "chassis/env.h"
#include "chassis/net.h"

/* `bound` gets the first of the host's addresses, with the real port.
 * INVALID_ARGUMENT: it is no address; UNAVAILABLE: it is in use, or not this machine's. */
struct base_status ch__listen(struct ch_env *env, const char *address, char bound[128],
                              struct ch_net_sockets *port) CH_WAITS BASE_MUST_CHECK;
/* Writes the numeric address of the first socket. */
void ch__listen_address(const struct ch_net_sockets *port, char text[128]);

#endif
