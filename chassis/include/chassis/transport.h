/* chassis/transport.h: what rpc_server and rpc_client stand on: a call as two streams of encoded
 * messages. Implemented by gRPC C core (transport_grpc.c) and by the simulated network
 * (transport_sim.c), and for servers at TCP ports by http2/. Only chassis includes this.
 *
 * Client: open -> send* -> close_send -> recv* -> finish.
 * Server: accept -> recv* -> send* -> reply.
 *
 * All functions run on the env's loop thread. The caller may reuse the memory of a base_bytes
 * argument once they return, unless the function says otherwise. */
#ifndef CHASSIS_TRANSPORT_H
#define CHASSIS_TRANSPORT_H

#include "chassis/certificate.h"
#include "chassis/env.h"
#include "chassis/roster.h"
#include "chassis/rpc_client.h"

struct ch_tcall;    /* one call, either side */
struct ch_tchannel; /* a connection to one address */
struct ch_tlistener;

/* Status and trailers of a finished call. */
struct ch_tfinish {
    struct base_status status;
    bool never_seen;       /* the peer provably did not act on the call */
    ch_time pushback;      /* wait that the server asks for before a retry; -1: no retry; 0: none */
    struct base_buf spans; /* given; only when the call asked for them (trace.h) */
    uint8_t client_load;   /* background.h */
};
#define CH__BACKGROUND_HEADER "x-strata-background"
#define CH__LOAD_TRAILER "x-strata-load-bin"
#define CH__SPANS_TRAILER "x-strata-spans-bin"
/* Adds a trailer to `finish`, whose status is set: grpc-retry-pushback-ms, x-strata-not-run
 * (admission shed the call), grpc-status-details-bin (what else the status says), spans, or
 * the client load. */
void ch__tfinish_trailer(struct ch_tfinish *finish, struct base_bytes key, struct base_bytes value);
/* status_details.c: adds what an encoded google.rpc.Status says beyond code and text. */
struct base_status ch__status_detailed(struct base_status status, struct base_bytes details);

struct ch_transport {
    /* ---- client ---- */
    /* `via`: an HTTP CONNECT proxy to go through; NULL: none. `outside`: the address is no process
     * of a cell. The simulator ignores both. */
    struct ch_tchannel *(*channel_new)(struct ch_env *env, const char *address, const char *via,
                                       bool outside, size_t message_bytes_max);
    /* To an outside server, by TLS. `ca` and `client_pem` (may be NULL) are as in
     * ch_client_options, and outlive the channel. The simulator has none. */
    struct ch_tchannel *(*channel_new_tls)(struct ch_env *env, const char *address, const char *ca,
                                           const char *client_pem, size_t message_bytes_max);
    void (*channel_free)(struct ch_tchannel *channel);
    /* Ends the calls to hosts that have left, with UNAVAILABLE. Later calls end too, except health
     * checks and those that fetch a roster. May be NULL. */
    void (*roster_changed)(struct ch_env *env, const struct ch_roster *before,
                           const struct ch_roster *now);
    /* Makes a unary call in as few trips as the transport can. `reply` is appended to. */
    struct ch_tfinish (*unary)(struct ch_tchannel *channel, const char *path,
                               const struct ch_metadata *metadata, size_t metadata_count,
                               ch_time deadline, bool wait_for_ready, struct base_bytes request,
                               struct base_buf *reply) CH_WAITS_SLOT;
    struct ch_tcall *(*open)(struct ch_tchannel *channel, const char *path,
                             const struct ch_metadata *metadata, size_t metadata_count,
                             ch_time deadline, bool wait_for_ready);
    /* ---- both sides ---- */
    struct base_status (*send)(struct ch_tcall *call, struct base_bytes message) CH_WAITS_SLOT;
    /* The same without a copy: it may take the buffer's memory and leave it empty. NULL: this
     * transport always copies. */
    struct base_status (*send_given)(struct ch_tcall *call, struct base_buf *message) CH_WAITS_SLOT;
    struct base_status (*close_send)(struct ch_tcall *call) CH_WAITS_SLOT; /* client only */
    /* The client's next message is its last, so close_send may go with it. May be NULL. */
    void (*close_with_next)(struct ch_tcall *call);
    /* *end: there are no more messages. A client then gets the status from finish. */
    struct base_status (*recv)(struct ch_tcall *call, struct base_buf *message,
                               bool *end) CH_WAITS_SLOT;
    /* A send and a recv in one step, both with this buffer. May be NULL. */
    struct base_status (*exchange)(struct ch_tcall *call, struct base_buf *message,
                                   bool *end) CH_WAITS_SLOT;
    bool (*is_over)(const struct ch_tcall *call); /* client: its status has come */
    struct ch_tfinish (*finish)(struct ch_tcall *call)
        CH_WAITS_SLOT; /* client: waits for the status */
    void (*cancel)(struct ch_tcall *call);
    void (*free)(struct ch_tcall *call);
    /* ---- server ---- */
    /* Binds. `accept(self, call)` is called on the loop (not on a fiber) for each new call. `bound`
     * gets "host:port". gRPC C core listens only at "unix:PATH". */
    struct base_status (*listen)(struct ch_env *env, const char *address, size_t message_bytes_max,
                                 void (*accept)(void *self, struct ch_tcall *call), void *self,
                                 char bound[128], struct ch_tlistener **listener) CH_WAITS_SLOT;
    void (*listener_drain)(struct ch_tlistener *listener); /* no new calls */
    void (*listener_close)(struct ch_tlistener *listener)
        CH_WAITS_SLOT; /* every call must be finished */
    const char *(*path)(const struct ch_tcall *call);
    const char *(*peer)(const struct ch_tcall *call);
    /* Whom the client's certificate names (CH_NOBODY: it has none). False: the client is on this
     * host, and no certificate was asked for. NULL: all are. */
    bool (*identity)(const struct ch_tcall *call, struct ch_identity *identity);
    /* Comes before `recv`: the caller has been checked. A stranger may send only small messages.
     * Calls with the same `owner` share memory for large ones; 0: those of an address do. May be
     * NULL. */
    void (*admit)(struct ch_tcall *call, bool stranger, uint64_t owner);
    ch_time (*deadline)(const struct ch_tcall *call);
    size_t (*metadata)(const struct ch_tcall *call, const struct ch_metadata **pairs);
    /* `cancelled(self)` is called once, on the loop, when the client leaves or the deadline passes
     * before the reply. */
    void (*on_cancel)(struct ch_tcall *call, void (*cancelled)(void *self), void *self);
    /* Like `cancel`, but the client gets this status. May be NULL. */
    void (*abort)(struct ch_tcall *call, enum base_code code, const char *text);
    /* Sets metadata to send before the first message; copied. Nothing may be sent yet. NULL: the
     * transport sends none. */
    void (*headers)(struct ch_tcall *call, const struct ch_metadata *pairs, size_t count);
    /* Sends an optional last message, trailers and the status in one trip; waits until they are
     * handed over. Does not free. */
    void (*reply)(struct ch_tcall *call, const struct base_bytes *message,
                  const struct base_status *status, const struct ch_metadata *trailers,
                  size_t trailer_count) CH_WAITS_SLOT;
    /* ---- client again ---- */
    /* As channel_new_tls, through a proxy, which outlives the channel. */
    struct ch_tchannel *(*channel_new_proxied)(struct ch_env *env, const char *address,
                                               const char *ca, const char *client_pem,
                                               const struct ch_proxy *proxy,
                                               size_t message_bytes_max);
};

/* The env's transport. */
const struct ch_transport *ch_env_transport(struct ch_env *env);

#endif
