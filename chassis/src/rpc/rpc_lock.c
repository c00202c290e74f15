/* rpc_lock.c: the handlers of a server that requires a lock (chassis/rpc_lock.h). The lock itself
 * is known only to names/naming_server.c, because the name service's client is built on RPC. */
#include "http2/http2.h"
#include "rpc_server_int.h"

struct base_status ch__lock_admit(struct ch_call *call)
{
    const struct ch__required_lock *required = &call->server->required;
    call->under_lock = required->admits(required->lock);
    if (call->under_lock)
        return BASE_STATUS_OK;
    /* A load balancer moves a client to another endpoint only when it reconnects. */
    if (call->front && call->transport == &ch__http2_transport)
        ch__http2_ask_to_reconnect(call->tcall);
    ch_call_add_trailer(call, "x-strata-not-run", BASE_BYTES_LIT("1"));
    return base_status_make(BASE_UNAVAILABLE, "the server has lost touch with the clustermasters, "
                                              "and did not run the request: try again");
}
