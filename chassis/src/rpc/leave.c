/* leave.c: see chassis/leave.h.
 *
 * The port closes before any client is asked to reconnect. A load balancer whose connection is
 * refused tries another endpoint at once, so no client returns here, although the health checks
 * take a second or two to fail. The calls in flight have that time to end. */
#include "chassis/leave.h"

#include "http/http_int.h"
#include "http2/http2.h"
#include "port_mux.h"
#include "rpc_server_int.h"

void ch_server_dismiss_clients(struct ch_server *server)
{
    for (struct ch__door *door = server->doors; door < server->doors + server->door_count; door++) {
        if (!door->front)
            continue;
        if (door->mux)
            ch__mux_close_port(door->mux);
        if (server->http)
            ch__http_end_keep_alive(server->http);
        door->transport->listener_drain(door->listener);
    }
}

ch_time ch_server_finish_by(const struct ch_server *server)
{
    return server->finish_by;
}

void ch_call_set_resumable(struct ch_call *call)
{
    if (call->front && call->transport == &ch__http2_transport)
        ch__http2_call_set_resumable(call->tcall);
}
