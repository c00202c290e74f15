/* listen.h (private to chassis): a listening TCP socket of "host:port" or "[v6]:port". */
#ifndef CHASSIS_LISTEN_H
#define CHASSIS_LISTEN_H

#include "chassis/env.h"

/* Returns a non-blocking descriptor. `bound` gets the address with its real port. INVALID_ARGUMENT:
 * it is no address; UNAVAILABLE: it is in use, or not this machine's. */
struct base_status ch__listen(struct ch_env *env, const char *address, char bound[128],
                              int *fd) CH_WAITS BASE_MUST_CHECK;
/* Writes the numeric address that a socket is bound to. */
void ch__listen_address(int fd, char text[128]);

#endif
