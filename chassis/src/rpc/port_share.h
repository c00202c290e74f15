/* port_share.h (private to chassis): the tasks of one host that serve a client endpoint share one
 * listening socket. The first task binds the port, and each further one gets the descriptor from a
 * task that has it. So the port stays open while one of them lives, and connections that wait in
 * its backlog survive the end of any other. SO_REUSEPORT would reset those connections, and would
 * let another cluster of the same user take a part of the clients.
 *
 * Each task offers the descriptor at a datagram socket in the cluster's private directory
 * (real/doors.h). Without that directory nothing is shared. Real env only. */
#ifndef CHASSIS_PORT_SHARE_H
#define CHASSIS_PORT_SHARE_H

#include <sys/types.h>
#include <sys/un.h>

#include "chassis/env.h"
#include "chassis/net.h"
#include "real/doors.h"

struct ch__port_share {
    int offer;               /* It is readable when a task asks for the port. -1: there is none. */
    struct sockaddr_un name; /* The address of `offer`. */
    uint32_t key;            /* A hash of the endpoint, with which the offers' names begin. */
    /* The cluster's own tools call the endpoint at a Unix socket. That is a hard link to the inner
     * socket of one of the tasks. A host whose name is too long for a socket has none. */
    char endpoint[CH__SOCKET_PATH_MAX], inner[CH__SOCKET_PATH_MAX];
    ino_t inner_inode;
};

/* As ch__listen, but takes the sockets of a task that listens at `address` already. `inner` is the
 * address at which the caller serves the cluster. */
struct base_status ch__port_share_open(struct ch_env *env, const char *address, const char *inner,
                                       struct ch__port_share *share, char bound[128],
                                       struct ch_net_sockets *port) CH_WAITS BASE_MUST_CHECK;
/* Answers one request at share->offer. Any thread may call it. */
void ch__port_share_answer(const struct ch__port_share *share, const struct ch_net_sockets *port);
/* Ends the offer, and leaves the endpoint's Unix socket to the other tasks. Again: nothing. */
void ch__port_share_close(struct ch__port_share *share);

#endif
