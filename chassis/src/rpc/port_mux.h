/* port_mux.h (private to chassis): one port for gRPC and HTTP/1.1, plain or with TLS. Real env
 * only. See port_mux.c. */
#ifndef CHASSIS_PORT_MUX_H
#define CHASSIS_PORT_MUX_H

#include "chassis/rpc_server.h"
#include "chassis/transport.h"

struct ch_mux;
struct ch_http_server;

/* Binds the address of the options, and hands each connection, by its first bytes, to `grpc` or
 * to `http` (NULL: closes it), which must outlive the mux. `bound` gets "host:port". */
struct base_status ch__mux_start(struct ch_env *env, const struct ch_server_options *options,
                                 struct ch_tlistener *grpc, struct ch_http_server *http,
                                 char bound[128], struct ch_mux **mux) CH_WAITS BASE_MUST_CHECK;
/* Stops accepting: closes the port, and the connections that have not said what they are. TLS
 * clients of the two servers stay connected. Again: nothing. */
void ch__mux_stop(struct ch_mux *mux);
/* After both servers have closed their connections: waits until TLS clients have what was sent to
 * them, for a second at most. */
void ch__mux_free(struct ch_mux *mux) CH_WAITS;

#endif
