/* listener.c: what the connections of a port share, and their graceful end. */
#include <stdlib.h>

#include "http2_int.h"

enum {
    GOAWAY_MS = 1500, /* for clients, even busy ones, to notice that the server ends */
    HEADER_FRAMES_MAX = 32,
    SENT_HEADER_BYTES_MAX = 256 << 10,
    RESETS_A_SECOND = 100000,
    REST_PARTS = 8, /* the copies of cut messages may add one such part to the replies' budget */
};

static nghttp2_option *options_new(void)
{
    nghttp2_option *options;
    BASE_ASSERT(nghttp2_option_new(&options) == 0);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    /* gRPC's own servers take any :authority, for example. request.c checks what counts. */
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_max_continuations(options, HEADER_FRAMES_MAX - 1);
    nghttp2_option_set_max_send_header_block_length(options, SENT_HEADER_BYTES_MAX);
    /* The default is 33, but a client resets each scan of which it has read enough. Floods of
     * resets meet the limit of a connection's calls instead. */
    nghttp2_option_set_stream_reset_rate_limit(options, RESETS_A_SECOND, RESETS_A_SECOND);
    return options;
}

struct ch_tlistener *ch__http2_listener_new(struct ch_env *env, size_t message_bytes_max,
                                            void (*accept)(void *self, struct ch_tcall *call),
                                            void *self)
{
    struct ch_tlistener *listener = base_calloc(1, sizeof(*listener));
    listener->env = env;
    listener->accept = accept;
    listener->self = self;
    listener->message_bytes_max = message_bytes_max;
    listener->callbacks = ch__h2_callbacks_new();
    listener->options = options_new();
    listener->unasked.max = ch__budget_max(env, CH__BUDGET_UNASKED);
    listener->incoming.max = ch__budget_max(env, CH__BUDGET_INCOMING);
    listener->rest_room = ch__budget_max(env, CH__BUDGET_REPLIES) / REST_PARTS;
    TAILQ_INIT(&listener->waiting);
    return listener;
}

void ch__h2_listener_drain(struct ch_tlistener *listener)
{
    struct ch__h2_connection *connection;
    if (listener->draining)
        return;
    listener->draining = true;
    LIST_FOREACH(connection, &listener->connections, link)
    {
        ch__h2_connection_drain(connection);
        ch__h2_cut_resumable(connection);
    }
}

static CH_WAITS void wait_for_clients(struct ch_tlistener *listener, ch_time most)
{
    struct ch_wait_node node = { 0 };
    if (!LIST_EMPTY(&listener->connections))
        (void)ch_wait_on(&listener->closers, &node, ch_in(listener->env, most), true,
                         "rpc server shutdown");
}

/* Cutting connections sooner would turn calls that were just being sent from "refused, send again"
 * into "broken, outcome unknown". */
void ch__h2_listener_close(struct ch_tlistener *listener)
{
    struct ch__h2_connection *connection, *next;
    ch__h2_listener_drain(listener);
    wait_for_clients(listener, GOAWAY_MS * CH_MS / 2);
    LIST_FOREACH(connection, &listener->connections, link)
    ch__h2_connection_go_away(connection);
    wait_for_clients(listener, GOAWAY_MS * CH_MS / 2);
    for (connection = LIST_FIRST(&listener->connections); connection; connection = next) {
        next = LIST_NEXT(connection, link);
        ch__h2_connection_close(connection);
    }
    ch__h2_pool_free(listener);
    nghttp2_session_callbacks_del(listener->callbacks);
    nghttp2_option_del(listener->options);
    free(listener);
}
