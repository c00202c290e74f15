/* rpc_server_int.h (private to chassis): a server, its methods and its calls. See rpc_server.c. */
#ifndef CHASSIS_RPC_SERVER_INT_H
#define CHASSIS_RPC_SERVER_INT_H

#include "admission.h"
#include "chassis/audit.h"
#include "chassis/metrics.h"
#include "chassis/rpc_park.h"
#include "chassis/trace.h"
#include "env/budget.h"
#include "real/credentials.h"
#include "reservation.h"

enum {
    CH__TRAILERS_MAX = 16,
    CH__HEADERS_MAX = 4,
    CH__CODES = 17,
    CH__POOLED_SERVER_CALLS_MAX = 1024,
    CH__KEPT_BUF_BYTES = 64 * 1024, /* a pooled call keeps buffers up to this */
    CH__REQUEST_BYTES_DEFAULT = (10 << 20) + (64 << 10),
    CH__HELD_BYTES_MAX = 256 << 20, /* of requests being worked on; beyond it calls wait */
};

static const ch_time CH__REQUEST_WAIT = 60 * CH_S;
#define CH__SHED_PUSHBACK_MS "50"

enum ch__outcome { CH__ANSWERED, CH__REFUSED, CH__FAILED, CH__OUTCOMES }; /* front_stats.c */

struct ch__endpoint {
    const struct ch_method *method;
    ch_unary_fn *unary;
    ch_stream_fn *stream;
    void *self;
    ch_reply_fn *on_reply; /* NULL: none */
    void *on_reply_self;
    bool internal;         /* health, reflection: not subject to admission */
    bool lasting;          /* its calls last for hours, so they are not slow */
    const char *full_name; /* path without the first slash */
    ch_time sample_due;    /* of a trace */
    enum ch_audit_rule audit;
    struct ch_gauge *in_flight;
    struct ch_histogram *latency;
    struct ch_counter *codes[CH__CODES];
    struct ch_counter *received, *sent; /* messages, of streaming methods; else NULL */
    struct ch_histogram *front_latency; /* NULL before the first client calls it */
    struct ch_counter *front_calls[CH__OUTCOMES];
};

/* Where calls come in. */
struct ch__door {
    struct ch_server *server;
    const struct ch_transport *transport;
    struct ch_tlistener *listener;
    struct ch_mux *mux; /* of a TCP port; else NULL */
    bool front;         /* for clients outside the cell */
};

struct ch__pressure {
    uint64_t limit, mark; /* of resident bytes; limit 0: there is none */
    ch_time freeing_until;
    struct ch_timer timer;
};

struct ch__readiness {
    ch_probe_fn *probe; /* NULL: none */
    void *self;
    bool running;
    const char *reason; /* why the last probe failed; NULL: it did not */
    ch_time next_probe, ready_until;
    struct ch_cond probed;
    size_t waiters;
    ch_time passing_since, passing_until; /* of an unbroken series of successful health checks */
};

/* The lock that a server's handlers need (chassis/rpc_lock.h). Zeroed, they need none. */
struct ch__required_lock {
    struct ch_timer timer; /* cuts the running calls soon after the lease lapses */
    struct ch_lock *lock;
    /* Whether a handler may begin. Waits briefly for a lock that is in doubt. */
    bool (*admits)(struct ch_lock *lock) CH_WAITS_SLOT;
    /* Whether calls are refused without that wait. */
    bool (*refuses)(const struct ch_server *server);
};

struct ch_server {
    struct ch_env *env;
    const struct ch_transport *transport;
    char *address, *front;           /* as given */
    char *tls_certificate, *tls_key; /* or NULL */
    char bound[128], front_bound[128];
    size_t message_bytes_max;
    const struct ch_http_handler *http_handler;
    struct ch_http_server *http; /* with http_handler, in a real env: HTTP/1.1 on the same ports */
    int held_port;               /* that only its socket stands for; -1: none */
    /* Is told of each call of a client. True: its connection is to reconnect. May be NULL. */
    bool (*on_client_call)(void *self, const char *peer);
    void *on_client_call_self;
    struct ch_guard guard;  /* of the front door; check NULL: none */
    const char *reserved;   /* or NULL */
    struct ch_identity own; /* this machine; CH_NOBODY: the cell has no certificates */
    const char *program;
    struct ch__roster_file roster;
    struct ch_timer roster_look;
    struct ch__door doors[3]; /* its address, its Unix socket, and the front door */
    size_t door_count;
    struct ch__endpoint *endpoints; /* open addressing by path; power of two */
    size_t endpoint_cap, endpoint_count;
    const struct ch_service **services;
    size_t service_count;
    struct ch_gate gate;
    struct ch_call *calls; /* live */
    size_t call_count;
    struct ch_call *woken, *woken_last; /* parked calls that wait for a fiber */
    struct ch_timer resumer;
    struct ch_wait_node *stopper; /* waits for call_count to be 0 */
    struct ch_call *pool;
    size_t pooled;
    struct ch_admission admission;
    struct ch__budget requests, replies; /* by project: front.c */
    struct ch__read_memory read_memory;
    struct ch__pressure pressure;
    struct ch__party *parties; /* of the front door, by name */
    uint64_t last_project;     /* the owner of the last call there */
    ch_time shared_until;      /* another project has called lately */
    size_t strangers;          /* calls without a project's place or a line on the roster */
    bool serving, stopping;
    ch_time finish_by; /* chassis/leave.h */
    struct ch_method reflection_alpha;
    uint64_t turned_away; /* calls that came while it stopped */
    struct ch_cond health_changed;
    struct ch__readiness readiness;
    struct ch__required_lock required;
};

/* Ends a call or a visit when its key is deleted or expires (key_watch.c). Zeroed, it is off. */
struct ch__key_watch {
    struct ch_timer timer; /* first */
    struct ch_server *server;
    struct ch_fiber *fiber;
    struct ch_call *call; /* NULL: it watches a visit */
    char key_id[sizeof(((struct ch_key *)0)->id)];
    bool revoked;
};

struct ch_call {
    struct ch_server *server;
    const struct ch_transport *transport;
    struct ch_tcall *tcall;
    bool front;              /* it came through the front door */
    struct ch_key *key;      /* its caller's; NULL: nobody is asked for one */
    struct ch__party *party; /* in whose share it runs; NULL: in none */
    bool stranger;           /* counted in server->strangers */
    struct ch__key_watch key_watch;
    struct ch__reservation reservation;
    struct ch__endpoint *endpoint;
    struct ch_call *next, *prev; /* live list; next links the pool */
    struct ch_fiber *fiber;      /* its own, while it runs */
    struct ch_cond *at_stop;     /* broadcast when the server begins to stop; NULL: none */
    struct base_arena arena;
    struct base_buf in, out;
    struct ch_metadata headers[CH__HEADERS_MAX], trailers[CH__TRAILERS_MAX];
    size_t header_count, trailer_count, held_bytes;
    ch_time start;
    uint64_t received_bytes, sent_bytes;
    struct ch_timer patience;      /* limits the wait for a unary call's message, and parking */
    bool late;                     /* it did not come in time */
    bool received, gone, replying; /* replying: the first byte is sent */
    bool holding;                  /* `out` is a message that is not sent yet */
    bool sending;                  /* it waits for its caller to take a message */
    bool no_retry;                 /* the caller said so */
    bool under_lock;               /* its handler began under the server's lock */
    struct ch__carrying *carrying; /* NULL: it is no carrier */
    /* ---- rpc_park.c ---- */
    ch_resume_fn *resume; /* NULL: not parked */
    void *resume_self;
    ch_time resume_at;
    struct ch_call *next_woken;
    bool woken, resumed;
};

/* ---- rpc_lock.c ---- */
/* Whether a handler may begin under the server's lock. Otherwise: the error for its caller. */
struct base_status ch__lock_admit(struct ch_call *call) CH_WAITS BASE_MUST_CHECK;

static inline CH_WAITS struct base_status ch__handler_run(struct ch_call *call, const void *request,
                                                          void **reply)
{
    const struct ch__endpoint *endpoint = call->endpoint;
    if (call->server->required.lock && !endpoint->internal)
        BASE_TRY(ch__lock_admit(call));
    return endpoint->stream ? endpoint->stream(endpoint->self, call)
                            : endpoint->unary(endpoint->self, call, request, reply);
}

static inline bool ch__client_should_reconnect(const struct ch_server *server, const char *peer)
{
    return server->on_client_call && peer &&
           server->on_client_call(server->on_client_call_self, peer);
}

/* ---- rpc_server.c ---- */
struct ch__endpoint *ch__server_find(struct ch_server *server, const char *path);
/* ---- rpc_listen.c ---- */
/* After a failure, some listeners may be open. */
struct base_status ch__server_listen(struct ch_server *server) CH_WAITS BASE_MUST_CHECK;
void ch__server_stop_accepting(struct ch_server *server);
void ch__server_close_listeners(struct ch_server *server) CH_WAITS;
/* ---- rpc_call.c ---- */
void ch__call_accept(void *door, struct ch_tcall *tcall);
/* Serves a call on the running fiber, until it has ended or is parked. */
void ch__call_run(struct ch_server *server, const struct ch_transport *transport,
                  struct ch_tcall *tcall) CH_WAITS;
void ch__call_pool_free(struct ch_server *server);
void ch__endpoint_count(struct ch_server *server, struct ch__endpoint *endpoint, bool front,
                        enum base_code code, ch_time took);
/* Takes a status, and returns the one for a client. The inner reason of an outage is logged. */
struct base_status ch__outage_for_client(struct ch_server *server, const struct ch_method *method,
                                         struct base_status status) BASE_MUST_CHECK;
/* Hands a message to the transport, which may take its memory. */
struct base_status ch__call_transmit(struct ch_call *call,
                                     struct base_buf *message) CH_WAITS BASE_MUST_CHECK;
/* The handler has returned: ends the call, unless the handler parked it. */
void ch__call_handled(struct ch_call *call, struct base_status status, void *reply) CH_WAITS;
/* ---- rpc_park.c ---- */
void ch__park_begin(struct ch_call *call);
/* Resumes, on this fiber, the calls that got none before the server's gate closed. */
void ch__park_stop(struct ch_server *server) CH_WAITS;
/* ---- access.c ---- */
/* Reads this machine's certificate, and follows the roster until the stop. */
struct base_status ch__access_start(struct ch_server *server) BASE_MUST_CHECK;
void ch__access_stop(struct ch_server *server);
/* Whether the caller may call the method. Otherwise: the error that it gets. */
struct base_status ch__access_check(struct ch_call *call) BASE_MUST_CHECK;
/* ---- front.c: instead of access.c, for calls through the front door ---- */
/* Checks the caller's key, and waits for a place in his share. */
struct base_status ch__front_enter(struct ch_call *call) CH_WAITS BASE_MUST_CHECK;
/* Whether the holder of the key (NULL: none is asked for) may make this request. */
struct base_status ch__front_allows(const struct ch_server *server, const struct ch_key *key,
                                    const struct ch_method *method,
                                    const ProtobufCMessage *request) BASE_MUST_CHECK;
/* Whether a message of `len` bytes may be decoded. Also for a stranger at the inner door. */
struct base_status ch__front_room(const struct ch_call *call, size_t len) BASE_MUST_CHECK;
/* Counts a call that is refused or cut, because its caller has used up its share. */
void ch__over_share_count(struct ch_server *server);
/* In budgets; 0: the caller has no project. */
uint64_t ch__party_owner(const struct ch__party *party);
/* ch_admission_hold, for the server and the party (or NULL). */
void ch__party_hold(struct ch_server *server, struct ch__party *party, size_t before, size_t now);
/* ch__call_transmit for a large message. Cuts the call if its party leaves too much unread. */
struct base_status ch__front_send(struct ch_call *call,
                                  struct base_buf *message) CH_WAITS BASE_MUST_CHECK;
/* Every call passes these two, before and after its reply is sent. */
void ch__front_reply(struct ch_call *call);
void ch__front_leave(struct ch_call *call);
/* ---- key_watch.c ---- */
/* For the running fiber, which must stop the watch before it ends. */
void ch__key_watch_start(struct ch__key_watch *watch, struct ch_server *server,
                         const struct ch_key *key);
/* Takes a status, and returns it, or UNAUTHENTICATED if the watch has ended the work. */
struct base_status ch__key_watch_outcome(const struct ch__key_watch *watch,
                                         struct base_status status) BASE_MUST_CHECK;
void ch__key_watch_stop(struct ch__key_watch *watch);
/* ---- call_audit.c; `request` may be NULL ---- */
/* Takes the result of a check of the caller, records it if it is a refusal, and returns it. */
struct base_status ch__call_checked(struct ch_call *call, const ProtobufCMessage *request,
                                    struct base_status status) BASE_MUST_CHECK;
/* Runs the handler of a method whose rule is not CH_AUDIT_NEVER, and records the call. */
struct base_status ch__call_audited(struct ch_call *call, const void *request,
                                    void **reply) CH_WAITS BASE_MUST_CHECK;
/* ---- pressure.c ---- */
void ch__pressure_start(struct ch_server *server);
/* ---- front_stats.c ---- */
void ch__front_count(struct ch_server *server, struct ch__endpoint *endpoint, enum base_code code,
                     ch_time took);
/* ---- readiness.c ---- */
/* NULL: the server is ready. Waits for less than a second. */
const char *ch__unready_reason(struct ch_server *server) CH_WAITS;
/* The same for a health check. */
const char *ch__readiness_check(struct ch_server *server) CH_WAITS;
/* ---- health.c, reflection.c ---- */
void ch__health_register(struct ch_server *server);
void ch__reflection_register(struct ch_server *server);
/* ---- rpc_server.c: the two halves of ch_server_stop ---- */
void ch__server_halt(struct ch_server *server, ch_time deadline) CH_WAITS;
void ch__server_free(struct ch_server *server);
/* ---- rpc_process.c ---- */
void ch__process_register(struct ch_server *server);
/* Registers a method that is not subject to admission. */
void ch__server_handle_internal(struct ch_server *server, const struct ch_method *method,
                                ch_unary_fn *unary, ch_stream_fn *stream, void *self);

#endif
