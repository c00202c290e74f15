/* rpc_client_int.h (private to chassis): a client, its endpoints and statistics. See
 * rpc_client.c. */
#ifndef CHASSIS_RPC_CLIENT_INT_H
#define CHASSIS_RPC_CLIENT_INT_H

#include "balancer.h"
#include "chassis/metrics.h"
#include "chassis/rpc_client.h"
#include "chassis/trace.h"
#include "env/env_int.h"
#include "retry.h"

enum {
    CH__CLIENT_METHODS_MAX = 128,
    CH__CLIENT_CODES = 17,
    CH__CLIENT_METADATA_MAX = 21,
    CH__POOLED_BUFS_MAX = 64
};

struct ch__client_method {
    const struct ch_method *method;
    struct ch_histogram *latency;
    struct ch_counter *codes[CH__CLIENT_CODES], *not_leader, *retries;
    struct ch_counter *sent, *received; /* messages, of streaming methods */
};

struct ch_client {
    struct ch_env *env;
    const struct ch_transport *transport;
    char *target;
    const char *via;
    size_t message_bytes_max;
    const char *ca, *client_pem;
    const struct ch_proxy *proxy;
    bool no_retry, outside, carried, closed, resolved;
    struct ch_resolver *resolver;
    struct ch_balancer balancer;
    struct ch_retry_budget budget;
    struct ch_gate gate;    /* the fiber that follows the resolver */
    struct ch_cond changed; /* resolved, endpoints changed, closed, or the last call left */
    size_t inside;          /* fibers in our functions, and endpoints' calls */
    struct ch__client_method methods
        [CH__CLIENT_METHODS_MAX]; /* open addressing by pointer; the last slot takes the rest */
    struct base_buf pool[CH__POOLED_BUFS_MAX];
    size_t pooled;
};

struct ch__client_out { /* metadata of one attempt */
    struct ch_metadata pairs[CH__CLIENT_METADATA_MAX];
    size_t count;
    uint64_t span;
    char traceparent[56], criticality[2], rows[12];
};

/* A unary call on its way. */
struct ch__unary {
    struct ch_client *client;
    const struct ch_method *method;
    struct ch_call_options *options;
    struct ch__client_method *stats;
    ch_time deadline;
    struct base_buf request, reply;
    bool may_retry, repeated, outcome_unknown;
    struct ch_endpoint *last; /* counted; the endpoint of the last attempt */
};

/* ---- rpc_client.c ---- */
ch_time ch__client_deadline(struct ch_client *client, const struct ch_call_options *options);
void ch__client_metadata(struct ch__client_out *out, const struct ch_call_options *options,
                         bool retried);
/* Adds an attempt that has ended to the running request's trace. Frees finish->spans. */
void ch__client_span(const struct ch_method *method, const struct ch_endpoint *endpoint,
                     uint64_t id, ch_time begun, struct ch_tfinish *finish);
/* Waits until the target is resolved, then picks an endpoint and takes a reference. UNAVAILABLE:
 * there is none. `options` (may be NULL) say which address is near. */
struct base_status ch__client_pick(struct ch_client *client, const struct ch_call_options *options,
                                   const struct ch_endpoint *avoid, ch_time deadline,
                                   struct ch_endpoint **endpoint) CH_WAITS BASE_MUST_CHECK;
void ch__client_done(struct ch_client *client, struct ch_endpoint *endpoint, enum base_code code);
/* ---- rpc_stats.c ---- */
struct ch__client_method *ch__client_method(struct ch_client *client,
                                            const struct ch_method *method);
void ch__client_count(struct ch_client *client, struct ch__client_method *stats,
                      struct base_status status, ch_time took);
/* Counts an attempt if it found no server to talk to. */
void ch__client_count_unreached(struct ch_client *client, const struct ch_method *method,
                                const struct ch_tfinish *finish);
/* ---- rpc_client.c ---- */
void ch__client_enter(struct ch_client *client);
void ch__client_leave(struct ch_client *client);
struct base_buf ch__client_buf(struct ch_client *client);
void ch__client_buf_back(struct ch_client *client, struct base_buf buf);

#endif
