/* http2_int.h (private to http2/): a listener, its connections, and their calls.
 *
 * The way of a call: its headers are complete -> `accept` -> the code above checks and admits the
 * caller -> it asks for a message -> the stream's window opens -> ... -> reply. Frames are
 * serialized into the connection's buffer at once, and written at the end of the loop's turn.
 *
 * Invariants:
 * 1. A call lives from its first header until it is refused or freed. Its stream may close sooner
 *    or later, but a call that is cut within a message outlives its stream. A connection lives
 *    while it is open or has a call.
 * 2. libnghttp2's callbacks only submit frames and make fibers ready. They neither serialize nor
 *    close a connection.
 * 3. A connection's window is always refilled, so a call that waits holds up no other. A stream's
 *    window is refilled only as its handler takes messages.
 * 4. What arrives unasked counts for one budget, and large messages that are asked for count for
 *    another. Beyond the first a call is refused, and beyond the second it waits.
 * 5. A status never follows a part of a message (cut.c). */
#ifndef CHASSIS_HTTP2_INT_H
#define CHASSIS_HTTP2_INT_H

#include <nghttp2/nghttp2.h>

#include "env/budget.h"
#include "http2.h"
#include "real/poller.h"
#include "real/socket_peer.h"

enum {
    CH__H2_PREFIX_BYTES = 5,          /* of a message: whether it is compressed, and its length */
    CH__H2_OUT_BYTES = 64 << 10,      /* serialized and not written; then senders wait */
    CH__H2_WINDOW = (64 << 10) - 1,   /* of a stream, as the protocol has it by default */
    CH__H2_PEER_WINDOW = 256 << 10,   /* the same for a holder of a certificate */
    CH__H2_READ_BYTES_MAX = 64 << 10, /* at once */
    CH__H2_HEADERS_MAX = 4,           /* of a reply, besides gRPC's own */
};

struct ch_tlistener {
    struct ch_env *env;
    void (*accept)(void *self, struct ch_tcall *call);
    void *self;
    size_t message_bytes_max;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    LIST_HEAD(, ch__h2_connection) connections; /* open ones */
    LIST_HEAD(, ch_tcall) pool;
    size_t pooled, call_count;
    struct ch__budget unasked, incoming;
    TAILQ_HEAD(, ch_tcall) waiting; /* for `incoming` */
    size_t rest_room;               /* bytes left for the copies that cut.c makes */
    ch_time strangers_until;        /* when the last paused connection goes on */
    bool draining;
    struct ch_wait_list closers;
    uint8_t scratch[CH__H2_READ_BYTES_MAX];
};

struct ch__h2_connection {
    struct ch__watch watch; /* first */
    struct ch_tlistener *listener;
    LIST_ENTRY(ch__h2_connection) link;
    struct ch__http2_client client;
    char peer[CH__PEER_TEXT_MAX];
    uint64_t address;         /* a hash of it */
    nghttp2_session *session; /* NULL: closed */
    LIST_HEAD(, ch_tcall) calls;
    size_t call_count, stream_count;
    struct base_buf out;
    size_t written;      /* of `out` */
    size_t unsent_bytes; /* of frames that wait for `out`, as they are counted */
    struct ch_timer tick, resume;
    bool greeted;   /* the client's settings have come */
    bool known;     /* a call of it was admitted, and not as a stranger's */
    bool paused;    /* until `resume` */
    bool broken;    /* it is closed at the next flush */
    bool draining;  /* the first GOAWAY is submitted */
    bool gone_away; /* the last GOAWAY is submitted, so no later call may run */
    bool half_shut; /* all is sent, and the client's end is awaited */
    bool pending;   /* TLS may hold bytes that are not taken yet */
    unsigned silent_ticks, stranded_ticks;
    size_t stranded_count;  /* of its calls */
    uint64_t begun;         /* calls, also refused ones */
    uint64_t wire_bytes;    /* read from the socket */
    uint64_t useless_bytes; /* since the last call, data or tick */
    size_t refused;         /* streams beyond the limit, since the last tick */
    ch_time cost;           /* of a stranger, since the last tick */
};

struct ch_tcall {
    struct ch__h2_connection *connection;
    LIST_ENTRY(ch_tcall) link; /* of the connection, or of the pool */
    struct base_arena arena;
    struct base_buf in; /* received, and not asked for yet */
    /* All below is cleared for the next call. */
    int32_t id;
    bool attached; /* to its stream */
    bool owned;    /* by the code above */
    bool seen;     /* by a fiber there */
    bool over;     /* its status is decided, or its stream is closed */
    bool ended;    /* its stream is closed, or it was aborted: nobody waits for it any more */
    struct ch_wait_list waiters;
    struct ch_timer expiry;
    struct ch_timer dismissal; /* cuts it, if it is resumable */
    bool resumable;
    ch_time deadline;
    void (*on_cancel)(void *self);
    void *on_cancel_self;
    /* request.c */
    const char *path;
    struct ch_metadata *pairs;
    size_t pair_count, header_bytes;
    bool is_post, is_grpc, inflatable;
    /* receive.c */
    size_t taken; /* of `in` */
    bool half_closed, admitted, stranger, overflowed;
    uint64_t owner;
    size_t unasked_bytes, incoming_bytes, wanted_bytes;
    TAILQ_ENTRY(ch_tcall) waiting;
    struct base_buf *target; /* the message that a fiber waits for */
    size_t missing;          /* of that */
    /* reply.c */
    struct ch_metadata headers[CH__H2_HEADERS_MAX];
    size_t header_count;
    bool headers_sent;
    uint8_t prefix[CH__H2_PREFIX_BYTES];
    struct base_bytes sending; /* borrowed from a fiber that waits */
    size_t unsent;             /* of prefix and message */
    /* cut.c */
    enum {
        CH__H2_WHOLE,     /* it was not cut within a message, or its stream has closed */
        CH__H2_FINISHING, /* it sends `rest`, and then its status */
        CH__H2_DROPPED,   /* there was no room for the rest */
        CH__H2_STRANDED,  /* the same, and its client asks for the rest */
    } cut;
    uint8_t *rest; /* the memory of `sending` */
    enum base_code cut_code;
    const char *cut_text;
};

static inline struct ch_tcall *ch__h2_call_of(const struct ch__h2_connection *connection,
                                              int32_t id)
{
    return nghttp2_session_get_stream_user_data(connection->session, id);
}

/* ---- socket.c ---- */
enum { CH__H2_BLOCKED = 0, CH__H2_ENDED = -1 }; /* instead of a number of bytes */
void ch__h2_socket_begin(struct ch__h2_connection *connection);
/* *more: another read may bring bytes, even if the socket is not reported as ready. */
ssize_t ch__h2_read(struct ch__h2_connection *connection, uint8_t *data, size_t len, bool *more);
ssize_t ch__h2_write(struct ch__h2_connection *connection, const uint8_t *data, size_t len);
void ch__h2_shut_writing(struct ch__h2_connection *connection);
/* Whether the client's kernel acknowledges what TCP sends, even if the client reads nothing. */
bool ch__h2_host_answers(const struct ch__h2_connection *connection);

/* ---- connection.c ---- */
/* Moves submitted frames into the buffer, as far as there is room. */
void ch__h2_serialize(struct ch__h2_connection *connection);
void ch__h2_connection_close(struct ch__h2_connection *connection);
/* Frees it if it is closed and has no calls. */
void ch__h2_connection_release(struct ch__h2_connection *connection);
void ch__h2_connection_known(struct ch__h2_connection *connection);
/* The two steps of a graceful GOAWAY. */
void ch__h2_connection_drain(struct ch__h2_connection *connection);
void ch__h2_connection_go_away(struct ch__h2_connection *connection);

/* ---- frames.c ---- */
nghttp2_session_callbacks *ch__h2_callbacks_new(void);
#define CH__H2_DRAIN_PING "draining"

/* ---- call.c ---- */
struct ch_tcall *ch__h2_call_new(struct ch__h2_connection *connection, int32_t id);
void ch__h2_call_wake(struct ch_tcall *call);
/* Waits for the next wake. A cancelled fiber cuts the call, unless `always`. */
void ch__h2_call_wait(struct ch_tcall *call, bool always, const char *what) CH_WAITS;
/* Ends a call that is not over, without its handler. */
void ch__h2_call_abort(struct ch_tcall *call, enum base_code code, const char *text);
void ch__h2_call_cut(struct ch_tcall *call);
/* Parts the call from its stream, and frees it unless the code above owns it. */
void ch__h2_call_detach(struct ch_tcall *call);
void ch__h2_pool_free(struct ch_tlistener *listener);

/* ---- cut.c ---- */
/* Ends the stream of a call that is not over. The sender's message is no longer needed. */
void ch__h2_cut_begin(struct ch_tcall *call, enum base_code code, const char *text);
/* The client of a CH__H2_DROPPED call has room for more. */
void ch__h2_cut_strand(struct ch_tcall *call);
/* The stream has closed. */
void ch__h2_cut_end(struct ch_tcall *call);
/* The port is closing, so the streams that the client can resume end after a while. */
void ch__h2_cut_resumable(struct ch__h2_connection *connection);

/* ---- listener.c ---- */
void ch__h2_listener_drain(struct ch_tlistener *listener);
void ch__h2_listener_close(struct ch_tlistener *listener) CH_WAITS;

/* ---- request.c ---- */
/* False: the connection is to end. */
bool ch__h2_header(struct ch_tcall *call, struct base_bytes name, struct base_bytes value);
/* The headers are complete: refuses the call, or hands it to `accept`. */
void ch__h2_request(struct ch_tcall *call);

/* ---- receive.c ---- */
/* Counts what the call holds unasked. False: that is more than it may. */
bool ch__h2_count_unasked(struct ch_tcall *call);
void ch__h2_data(struct ch_tcall *call, struct base_bytes data);
void ch__h2_window_refill(struct ch_tcall *call);
void ch__h2_admit(struct ch_tcall *call, bool stranger, uint64_t owner);
struct base_status ch__h2_recv(struct ch_tcall *call, struct base_buf *message,
                               bool *end) CH_WAITS BASE_MUST_CHECK;

/* ---- reply.c ---- */
int ch__h2_put_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head, size_t len,
                    nghttp2_data_source *source, void *connection);
/* Submits the end of the call. `http_status` counts if nothing is sent yet. */
void ch__h2_submit_status(struct ch_tcall *call, const char *http_status, enum base_code code,
                          const char *text, const struct ch_metadata *trailers, size_t count);
void ch__h2_headers(struct ch_tcall *call, const struct ch_metadata *pairs, size_t count);
struct base_status ch__h2_send(struct ch_tcall *call,
                               struct base_bytes message) CH_WAITS BASE_MUST_CHECK;
void ch__h2_reply(struct ch_tcall *call, const struct base_bytes *message,
                  const struct base_status *status, const struct ch_metadata *trailers,
                  size_t trailer_count) CH_WAITS;

#endif
