/* chassis/leave.h: how a client endpoint stops without failing requests. */
#ifndef CHASSIS_LEAVE_H
#define CHASSIS_LEAVE_H

#include "chassis/rpc_server.h"

/* Closes the client port, and then asks its clients to reconnect. Their calls in flight and the
 * cluster's own calls are still served. It is for a service's retire(), and may be repeated. */
void ch_server_dismiss_clients(struct ch_server *server) CH_WAITS;

/* Until when retire() may wait for work that clients have begun. The agent grants that time to a
 * task that is removed, moved or replaced, and may take it back. Otherwise the result is 0. */
ch_time ch_server_finish_by(const struct ch_server *server);

/* Says that the client can resume this stream after what it has received. The stream then ends with
 * UNAVAILABLE soon after ch_server_dismiss_clients. It may be repeated. */
void ch_call_set_resumable(struct ch_call *call);

#endif
