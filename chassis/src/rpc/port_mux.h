/* port_mux.h (private to chassis): one port for gRPC and HTTP/1.1, plain or with TLS. Real env
 * only. See port_mux.c. */
#ifndef CHASSIS_PORT_MUX_H
#define CHASSIS_PORT_MUX_H

#include "chassis/transport.h"

struct ch_mux;
struct ch_http_server;

struct ch__mux_options {
    const char *address;
    const char *certificate, *key; /* NULL: plain */
    const char
        *authorities; /* of the cluster's machines; NULL: no client is asked for a certificate */
    bool for_clients;
    const char *inner; /* the server's other address, if it shares this one (port_share.h) */
    struct ch_tlistener *grpc;   /* of http2/http2.h; it and `http` outlive the mux */
    struct ch_http_server *http; /* NULL: HTTP/1.1 is closed */
};
/* Binds the address, and hands each connection, by its first bytes, to `grpc` or to `http`. `bound`
 * gets "host:port". */
struct base_status ch__mux_start(struct ch_env *env, const struct ch__mux_options *options,
                                 char bound[128], struct ch_mux **mux) CH_WAITS BASE_MUST_CHECK;
/* Closes the port, and waits a moment for the accepted connections to reach their servers. A client
 * whose handshake breaks would fail its calls. Again: nothing. */
void ch__mux_close_port(struct ch_mux *mux) CH_WAITS;
/* Stops accepting: closes the port, and the connections that have not said what they are. TLS
 * clients of the two servers stay connected. Again: nothing. */
void ch__mux_stop(struct ch_mux *mux);
/* After both servers have closed their connections: waits until TLS clients have what was sent to
 * them, for a second at most. */
void ch__mux_free(struct ch_mux *mux) CH_WAITS;

#endif
