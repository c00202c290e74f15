/* http2.h (private to chassis): the server for gRPC calls that arrive by TCP, on libnghttp2 and
 * OpenSSL (ADR 0033). It has the server's half of chassis/transport.h, except `listen`: connections
 * come from rpc/port_mux.c. Real env only, and everything runs on the loop. */
#ifndef CHASSIS_HTTP2_H
#define CHASSIS_HTTP2_H

#include "chassis/transport.h"

enum { CH__STREAMS_MAX = 4096 }; /* calls at once on a connection: more wait at the client */

extern const struct ch_transport ch__http2_transport;

struct ch__http2_client {
    int fd; /* connected, and non-blocking */
    /* NULL: plain. Else the handshake is over, and the first four bytes, "PRI ", are taken. */
    struct ssl_st *tls;
    bool asked_for_certificate;
    struct ch_identity identity;
};

/* `accept` is as for the transport's `listen`. */
struct ch_tlistener *ch__http2_listener_new(struct ch_env *env, size_t message_bytes_max,
                                            void (*accept)(void *self, struct ch_tcall *call),
                                            void *self);
/* Takes the client's socket and TLS session in every case. It shuts the socket down at its end, so
 * that the owner of another descriptor for it learns of that. */
void ch__http2_adopt(struct ch_tlistener *listener, const struct ch__http2_client *client);
/* Sends a graceful GOAWAY on the call's connection. The client makes later calls on a new
 * connection, and this one stays open for as long as it has calls. */
void ch__http2_ask_to_reconnect(struct ch_tcall *call);
/* See ch_call_set_resumable. */
void ch__http2_call_set_resumable(struct ch_tcall *call);
/* For a client that no listener gets. */
void ch__http2_client_close(const struct ch__http2_client *client);

#endif
