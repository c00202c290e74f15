/* chassis/rpc_client.h: calling gRPC services.
 *
 * A client's target is an address ("127.0.0.2:7001"), several ("a:1,b:2"), or a name of the cell
 * ("/local/blockserver", "/local/blockserver/2") that is resolved and watched through naming
 * (naming.h). Each call goes to the less busy of two random endpoints. The deadline, cancellation,
 * trace and tenant of the running fiber's context travel with it.
 *
 * A failed call is retried only when its method is idempotent or the peer provably never saw it,
 * and only at one layer, with full-jitter backoff, a retry budget and never beyond the deadline. An
 * endpoint that keeps failing is ejected for a while (breaker). */
#ifndef CHASSIS_RPC_CLIENT_H
#define CHASSIS_RPC_CLIENT_H

#include "chassis/context.h"
#include "chassis/env.h"
#include "chassis/proto.h"

struct ch_client;
struct ch_client_stream;

/* Finds the addresses behind a name. ch_naming_resolver() of naming.h makes one. */
struct ch_resolved {
    const char *address;
    bool healthy;
    /* The HTTP CONNECT proxy to go through, "host:port NAME"; NULL: none. NAME is who we say we are
     * (x-strata-cell); it may be missing. */
    const char *via;
};
struct ch_resolver {
    /* Calls `changed` with all addresses, now and after each change, until the fiber is
     * cancelled. */
    void (*follow)(struct ch_resolver *self, const char *name,
                   void (*changed)(void *arg, const struct ch_resolved *all, size_t count),
                   void *arg) CH_WAITS_SLOT;
};

/* An HTTP proxy, which is asked to CONNECT to a server. The proxy resolves the server's name. */
struct ch_proxy {
    const char *address;       /* "host:port" */
    const char *authorization; /* the value of Proxy-Authorization; may be NULL */
};

struct ch_client_options {
    struct ch_resolver *resolver; /* needed for names; borrowed, outlives the client */
    size_t message_bytes_max;     /* received; 0: 64 MiB */
    bool no_retry;                /* this layer's caller retries */
    bool outside;    /* the target's addresses are no processes of this cell: plain TCP */
    const char *via; /* for a target of addresses: as in struct ch_resolved; borrowed, outlives
                        the client */
    bool carried;    /* frequent unary calls reuse streams */
    const char *ca;  /* with `outside`: TLS, trusting these certificates (PEM); borrowed as `via` */
    const char *client_pem; /* with `ca`: a client certificate and its key; borrowed as `via` */
    /* With `ca`; borrowed as `via`. No client uses the proxy that the environment names. */
    const struct ch_proxy *proxy;
};
/* Does not fail when the target cannot be reached: the calls do. */
struct ch_client *ch_client_new(struct ch_env *env, const char *target,
                                const struct ch_client_options *options);
/* Cancels open calls, which end with CANCELLED, and returns when no call is inside any more. */
void ch_client_free(struct ch_client *client) CH_WAITS;
/* Valid until the client is freed. */
const char *ch_client_target(const struct ch_client *client);
/* Has the agent probe the target (degraded.h), as a call that times out does. */
void ch_client_suspect(struct ch_client *client);

/* One client for each target, made when it is first needed. A cluster has few addresses, even with
 * those that its servers had before a restart, so most owners never trim their cache. */
struct ch_client_cache;
/* `options` is copied, and is used for every client. It may be NULL. */
struct ch_client_cache *ch_client_cache_new(struct ch_env *env,
                                            const struct ch_client_options *options);
/* The cache owns the client, which is valid until the cache is trimmed or freed. */
struct ch_client *ch_client_cache_get(struct ch_client_cache *cache, struct base_bytes target);
/* Frees the clients that have no open call and that nobody has asked for within `idle`. It
 * looks at them only once in half of that time, so it may follow every call. */
void ch_client_cache_trim(struct ch_client_cache *cache, ch_time idle) CH_WAITS;
/* Frees every client, as ch_client_free does. `cache` may be NULL. */
void ch_client_cache_free(struct ch_client_cache *cache) CH_WAITS;

struct ch_call_options {
    ch_time deadline; /* absolute; 0: the context's, or 60 s */
    bool no_retry;
    bool wait_for_ready; /* waits for a connection until the deadline; else UNAVAILABLE at once */
    /* Running calls, perhaps on the same server, wait for this one. So the server admits it before
     * other calls, even when it is full. */
    bool critical;
    /* The caller hands the answer on as its own. So the server's status comes as it is. */
    bool forwards;
    /* The address among the target's that can answer best. It is asked first, unless it is failing.
     * NULL: any. */
    const char *near;
    /* Metadata to send, as pairs of key and value; borrowed for the call. */
    const struct ch_metadata {
        const char *key;
        struct base_bytes value;
    } * metadata;
    size_t metadata_count;
    bool outcome_unknown; /* set by a failed call when the peer may have acted on it */
};
/* Makes one unary call. `reply` is in `arena`. `options` may be NULL. Errors: the server's own
 * status, or UNAVAILABLE, DEADLINE_EXCEEDED or CANCELLED, with the method and the peer in the
 * text; they are marked as inner (base/status.h). */
struct base_status ch_client_call(struct ch_client *client, const struct ch_method *method,
                                  const void *request, struct ch_call_options *options,
                                  struct base_arena *arena, void **reply) CH_WAITS BASE_MUST_CHECK;

/* Returns the reason that a peer has named (base_reason_name). The calls above do this for their
 * status; these two functions are for failures that travel inside a reply. */
enum base_reason ch_reason_received(struct base_bytes name);
/* The same for a status made from a peer's code and text. A status that has a reason keeps it. */
struct base_status ch_status_received(struct base_status status,
                                      struct base_bytes name) BASE_MUST_CHECK;

/* Streams are never retried. */
struct base_status ch_client_open(struct ch_client *client, const struct ch_method *method,
                                  struct ch_call_options *options,
                                  struct ch_client_stream **stream) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_stream_send(struct ch_client_stream *stream,
                                  const void *message) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_stream_close_send(struct ch_client_stream *stream) CH_WAITS BASE_MUST_CHECK;
/* OK with a NULL *message: the server ended the call well. A failed status is the call's own. One
 * fiber may receive while another sends. */
struct base_status ch_stream_recv(struct ch_client_stream *stream, struct base_arena *arena,
                                  void **message) CH_WAITS BASE_MUST_CHECK;
/* Frees the stream. Cancels the call when it is not over. */
void ch_stream_free(struct ch_client_stream *stream) CH_WAITS;
/* After a failure: whether no handler has seen the call, so that it can be repeated. */
bool ch_stream_unreached(const struct ch_client_stream *stream);

#endif
