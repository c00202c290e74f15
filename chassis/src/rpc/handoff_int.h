/* handoff_int.h (private to chassis): the server's side of chassis/handoff.h. */
#ifndef CHASSIS_HANDOFF_INT_H
#define CHASSIS_HANDOFF_INT_H

#include <sys/socket.h>
#include <sys/un.h>

#include "chassis/handoff.h"

/* Opens the non-blocking socket at which connections for `endpoint` arrive. Outside an emulator
 * there is none, and *inbox is -1. */
struct base_status ch__handoff_inbox(const char *endpoint, int *inbox) BASE_MUST_CHECK;
/* Returns the next descriptor, or -1. `more` may be NULL. */
int ch__handoff_take(int inbox, bool *more);
/* Sends a copy of `fd` from a datagram socket, and says whether `more` belong with it.
 * False: the inbox is full or missing. */
bool ch__handoff_give(int outbox, struct sockaddr_un *inbox, socklen_t len, int fd, bool more);

#endif
