/* chassis/rpc_server.h: serving gRPC. A handler is a plain function on a fiber of its own, so it
 * may wait.
 *
 * The request is decoded (proto.h: checked for depth and UTF-8) into the call's arena. The reply is
 * built there too, and all of it is freed when the call ends. When the client leaves or its
 * deadline passes, the handler's fiber is cancelled, which ends its cancellable waits.
 *
 * The server itself answers UNIMPLEMENTED for unknown methods, INVALID_ARGUMENT for bytes that do
 * not decode, and RESOURCE_EXHAUSTED for messages over the limit and calls that admission sheds. It
 * also serves grpc.health.v1 and reflection. Below is transport.h: gRPC C core, or the simulated
 * network in a simulated env. */
#ifndef CHASSIS_RPC_SERVER_H
#define CHASSIS_RPC_SERVER_H

#include "chassis/certificate.h"
#include "chassis/context.h"
#include "chassis/env.h"
#include "chassis/proto.h"
#include "chassis/token.h"

struct ch_server;
struct ch_call;

/* ---- a call, for its handler ---- */
struct base_arena *ch_call_arena(struct ch_call *call);
ch_time ch_call_deadline(const struct ch_call *call); /* CH_NEVER when the client set none */
const char *ch_call_peer(const struct ch_call *call); /* "127.0.0.1:4711" */
/* Who calls, in a cell with certificates. CH_NOBODY: the caller has none, or nobody has. */
struct ch_identity ch_call_identity(const struct ch_call *call);
/* Whether the caller is an administrator of this cell. Without certificates everybody is. */
bool ch_call_is_admin(const struct ch_call *call);
/* Whether the call came through the front door. */
bool ch_call_is_front(const struct ch_call *call);
/* Takes a status, and returns the one for the client. The server does this to a handler's result.
 * CANCELLED becomes UNAVAILABLE if the client has not cancelled, because clients repeat only the
 * latter. At a front door, the inner reason of an outage goes to the log instead. */
struct base_status ch_call_for_client(const struct ch_call *call,
                                      struct base_status status) BASE_MUST_CHECK;
/* Whether the caller may report in the name of this machine. */
bool ch_call_speaks_for(const struct ch_call *call, struct base_bytes machine);
/* The first value of a metadata key (in lower case), or empty. Lives as long as the call.
 * Our own keys ("strata-…", "x-strata-…") are always empty at a front door. */
struct base_bytes ch_call_metadata(const struct ch_call *call, const char *key);
void ch_call_add_trailer(struct ch_call *call, const char *key,
                         struct base_bytes value); /* copied */
/* For a ch_reply_fn only: sent before the first message. */
void ch_call_add_header(struct ch_call *call, const char *key, struct base_bytes value);
ch_time ch_call_begun(const struct ch_call *call); /* when it arrived */

/* Appends a failed status as google.rpc.Status, with google.rpc.RetryInfo in its details when it
 * says when to repeat the call (base_status_retry_in). gRPC clients get it anyway; this is for the
 * errors of other protocols. */
void ch_status_encode(const struct base_status *status, struct base_buf *out);

/* Answers one request. Returns OK with *reply set (in the call's arena, or in memory that outlives
 * the call), or a failed status, which the client gets as it is. Mark your handler CH_WAITS: a
 * function type cannot carry the mark. */
typedef struct base_status ch_unary_fn(void *self, struct ch_call *call, const void *request,
                                       void **reply);
/* Any streaming kind. Receive with ch_call_recv (server streaming: exactly one message comes), send
 * with ch_call_send. The returned status ends the call. */
typedef struct base_status ch_stream_fn(void *self, struct ch_call *call);
/* Receives a message into `arena` (NULL: the call's; long streams bring their own and reset it).
 * *message is NULL after the last one. CANCELLED: the call is gone. */
struct base_status ch_call_recv(struct ch_call *call, struct base_arena *arena,
                                void **message) CH_WAITS BASE_MUST_CHECK;
/* The same for large messages: strings and bytes are not copied to the arena but point into
 * `bytes`, the caller's, whose old content is overwritten. */
struct base_status ch_call_recv_into(struct ch_call *call, struct base_buf *bytes,
                                     struct base_arena *arena,
                                     void **message) CH_WAITS BASE_MUST_CHECK;
/* Encodes the message, and returns when flow control lets the next one in. */
struct base_status ch_call_send(struct ch_call *call, const void *message) CH_WAITS BASE_MUST_CHECK;
/* The same for a message that may well be the last. A small one leaves only with the next message
 * or with the status, which saves a packet. */
struct base_status ch_call_send_lazily(struct ch_call *call,
                                       const void *message) CH_WAITS BASE_MUST_CHECK;
/* The same for a message that is already encoded. Takes the memory of a large one instead of
 * copying it. The caller frees `message` all the same. */
struct base_status ch_call_send_encoded(struct ch_call *call,
                                        struct base_buf *message) CH_WAITS BASE_MUST_CHECK;
/* Ends the call, from any fiber. The client gets UNAVAILABLE, and the handler is cancelled. */
void ch_call_cut(struct ch_call *call);

/* ---- a server ---- */
struct ch_http_handler; /* http.h */
/* Who may call through the front door. `check` finds the key of an `authorization` header (keys.h).
 * Without a guard everybody may do everything there. */
struct ch_guard {
    struct base_status (*check)(void *self, const char *authorization, struct ch_key *key);
    void *self;
    /* Asked every second for each open call. False ends the call with UNAUTHENTICATED. NULL: a key
     * that `check` has accepted stays valid. */
    bool (*is_valid)(void *self, const char *key_id);
};
struct ch_server_options {
    /* "127.0.0.2:0": 0 picks a port. */
    const char *address;
    /* The front door's address, for clients outside the cell; NULL: none. Our own interfaces
     * (package strata) are not served there. */
    const char *front;
    size_t message_bytes_max; /* received; 0: 10 MiB + 64 KiB */
    size_t calls_max; /* calls running at once; beyond that admission queues and sheds; 0: 4096 */
    /* When set, HTTP/1.1 on the front door's port goes here; without a front door, on the first. */
    const struct ch_http_handler *http;
    /* PEM files: a certificate, with those between it and its authority, and its key. The front
     * door, or without one all addresses, then speaks TLS (1.2 or 1.3) and nothing else. When the
     * files change, new connections get the new certificate. NULL: plain. A simulated env has no
     * TLS. */
    const char *tls_certificate, *tls_key;
    const char *program; /* "txserver": some rules of access hold for one program; borrowed */
    /* Resident bytes at which the process would be killed. Near that, the server cuts the calls of
     * clients. 0: unknown, as in a simulated env. */
    uint64_t memory_limit;
};
struct base_status ch_server_new(struct ch_env *env, const struct ch_server_options *options,
                                 struct ch_server **server) BASE_MUST_CHECK;
/* Registers handlers, before start. `self` and the method are borrowed for the server's life. */
void ch_server_handle(struct ch_server *server, const struct ch_method *method, ch_unary_fn *fn,
                      void *self);
void ch_server_handle_stream(struct ch_server *server, const struct ch_method *method,
                             ch_stream_fn *fn, void *self);
/* Runs for each handled call of a service before the first byte of its reply is sent, to add the
 * headers and trailers that the service's clients look for. No waits. */
typedef void ch_reply_fn(void *self, struct ch_call *call);
void ch_server_on_reply(struct ch_server *server, const struct ch_service *service, ch_reply_fn *fn,
                        void *self);
/* Before start. */
void ch_server_guard(struct ch_server *server, const struct ch_guard *guard);
/* Keeps clients away from a resource and all below it: "projects/p/instances/i". Before start;
 * borrowed. */
void ch_server_reserve(struct ch_server *server, const char *resource);
/* Makes a service known to reflection and to health. Its methods without a handler answer
 * UNIMPLEMENTED. */
void ch_server_add_service(struct ch_server *server, const struct ch_service *service);
/* Binds the addresses and serves. UNAVAILABLE: an address is taken. INVALID_ARGUMENT: an address
 * is none, or the certificate or its key does not load. */
struct base_status ch_server_start(struct ch_server *server) CH_WAITS BASE_MUST_CHECK;
const char *ch_server_address(const struct ch_server *server); /* as bound, with the real port */
const char *ch_server_front(const struct ch_server *server);   /* the same; "": there is none */
/* Sets the task's health, which its agent reads by grpc.health.v1: NOT_SERVING until first set. */
void ch_server_set_serving(struct ch_server *server, bool serving);
/* Tries, cheaply and within the deadline, whether clients' requests can be served. Returns NULL if
 * so, and otherwise a string literal that tells anybody why not. Mark it CH_WAITS. */
typedef const char *ch_probe_fn(void *self, ch_time deadline);
/* A server is *ready* while its task is healthy and its probe, if it has one, succeeds. Load
 * balancers read that at the client port, by grpc.health.v1 or GET /readyz. Other ports report it
 * for the service name "readiness". The probe runs only on demand (rpc/readiness.c). Before start;
 * `self` is borrowed until the server has stopped. */
void ch_server_set_probe(struct ch_server *server, ch_probe_fn *probe, void *self);
/* True once ch_server_stop was called. Handlers of endless streams then end. */
bool ch_server_stopping(const struct ch_server *server);
/* For such a handler: `cond` is broadcast when the server begins to stop. Borrowed until the
 * handler returns. */
void ch_call_wake_at_stop(struct ch_call *call, struct ch_cond *cond);
/* Stops gracefully: no new calls; running ones may finish until `deadline`, then they are cancelled
 * and joined. Frees the server. */
void ch_server_stop(struct ch_server *server, ch_time deadline) CH_WAITS;

#endif
