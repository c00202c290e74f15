/* call.c: a call's memory and its end, and the table of the transport. */
#include <stdlib.h>

#include "base/sanitizer.h"
#include "http2_int.h"

enum { POOLED_MAX = 1024, KEPT_BYTES = 16 << 10 };

struct ch_tcall *ch__h2_call_new(struct ch__h2_connection *connection, int32_t id)
{
    struct ch_tlistener *listener = connection->listener;
    struct ch_tcall *call = LIST_FIRST(&listener->pool);
    if (call) {
        LIST_REMOVE(call, link);
        listener->pooled--;
    } else {
        call = base_calloc(1, sizeof(*call));
    }
    call->connection = connection;
    call->id = id;
    call->attached = true;
    call->deadline = CH_NEVER;
    LIST_INSERT_HEAD(&connection->calls, call, link);
    connection->call_count++;
    listener->call_count++;
    return call;
}

static void memory_free(struct ch_tcall *call)
{
    base_arena_free(&call->arena);
    base_buf_free(&call->in);
    free(call);
}

void ch__h2_pool_free(struct ch_tlistener *listener)
{
    for (struct ch_tcall *call = LIST_FIRST(&listener->pool), *next; call; call = next) {
        next = LIST_NEXT(call, link);
        memory_free(call);
    }
}

static void release(struct ch_tcall *call)
{
    struct ch__h2_connection *connection = call->connection;
    struct ch_tlistener *listener = connection->listener;
    ch__budget_hold(&listener->unasked, connection->address, &call->unasked_bytes, 0);
    LIST_REMOVE(call, link);
    connection->call_count--;
    if (--listener->call_count == 0 && connection->known)
        ch__poller_expect(ch__poller_of(listener->env));
    ch__h2_connection_release(connection);
    if (BASE_ASAN || listener->pooled == POOLED_MAX ||
        call->arena.bytes + call->in.cap > KEPT_BYTES) {
        memory_free(call);
        return;
    }
    base_arena_reset(&call->arena);
    base_buf_clear(&call->in);
    memset(&call->id, 0, sizeof(*call) - offsetof(struct ch_tcall, id));
    LIST_INSERT_HEAD(&listener->pool, call, link);
    listener->pooled++;
}

/* ---- waiting ---- */

void ch__h2_call_wake(struct ch_tcall *call)
{
    while (call->waiters.first)
        ch_wait_end(call->waiters.first, CH_OK);
}

void ch__h2_call_wait(struct ch_tcall *call, bool always, const char *what)
{
    struct ch_wait_node node = { 0 };
    if (ch_wait_on(&call->waiters, &node, CH_NEVER, always, what) == CH_CANCELLED)
        ch__h2_call_cut(call);
}

/* ---- the end ---- */

static void tell_cancelled(struct ch_tcall *call)
{
    void (*cancelled)(void *self) = call->on_cancel;
    call->on_cancel = NULL;
    if (cancelled)
        cancelled(call->on_cancel_self);
}

/* From now on nothing points into the memory of the fibers that wait for it. */
static void give_up(struct ch_tcall *call)
{
    call->over = call->ended = true;
    ch_timer_clear(&call->expiry);
    ch_timer_clear(&call->dismissal);
    tell_cancelled(call);
    ch__h2_call_wake(call);
}

void ch__h2_call_abort(struct ch_tcall *call, enum base_code code, const char *text)
{
    if (!call->over)
        ch__h2_cut_begin(call, code, text);
    give_up(call);
}

void ch__h2_call_cut(struct ch_tcall *call)
{
    ch__h2_call_abort(call, BASE_UNAVAILABLE, "the server ended the call");
}

void ch__h2_call_detach(struct ch_tcall *call)
{
    if (call->attached)
        nghttp2_session_set_stream_user_data(call->connection->session, call->id, NULL);
    call->attached = false;
    ch__h2_cut_end(call);
    give_up(call);
    if (!call->owned)
        release(call);
}

/* A call that no fiber has seen is refused, so that its client may send it again. */
static void call_free(struct ch_tcall *call)
{
    call->on_cancel = NULL;
    if (!call->over && !call->seen) {
        nghttp2_submit_rst_stream(call->connection->session, NGHTTP2_FLAG_NONE, call->id,
                                  NGHTTP2_REFUSED_STREAM);
        ch__watch_flush_soon(&call->connection->watch);
        call->over = true;
    }
    ch__h2_call_cut(call);
    call->owned = false;
    if (call->cut == CH__H2_WHOLE)
        ch__h2_call_detach(call);
}

/* ---- what the code above asks ---- */

static void on_cancel(struct ch_tcall *call, void (*cancelled)(void *self), void *self)
{
    call->seen = true;
    call->on_cancel = cancelled;
    call->on_cancel_self = self;
    if (call->ended)
        tell_cancelled(call);
}

static const char *path_of(const struct ch_tcall *call)
{
    return call->path;
}

static const char *peer_of(const struct ch_tcall *call)
{
    return call->connection->peer;
}

static bool identity_of(const struct ch_tcall *call, struct ch_identity *identity)
{
    *identity = call->connection->client.identity;
    return call->connection->client.asked_for_certificate;
}

static ch_time deadline_of(const struct ch_tcall *call)
{
    return call->deadline;
}

static size_t metadata_of(const struct ch_tcall *call, const struct ch_metadata **pairs)
{
    *pairs = call->pairs;
    return call->pair_count;
}

/* A stream may live long after its only large message. */
static CH_WAITS struct base_status send_given(struct ch_tcall *call, struct base_buf *message)
{
    struct base_buf own = *message;
    if (own.len < CH__H2_OUT_BYTES)
        return ch__h2_send(call, base_buf_bytes(message));
    *message = (struct base_buf){ 0 };
    struct base_status status = ch__h2_send(call, base_buf_bytes(&own));
    base_buf_free(&own);
    return status;
}

const struct ch_transport ch__http2_transport = {
    .send = ch__h2_send,
    .send_given = send_given,
    .recv = ch__h2_recv,
    .cancel = ch__h2_call_cut,
    .free = call_free,
    .listener_drain = ch__h2_listener_drain,
    .listener_close = ch__h2_listener_close,
    .path = path_of,
    .peer = peer_of,
    .identity = identity_of,
    .admit = ch__h2_admit,
    .deadline = deadline_of,
    .metadata = metadata_of,
    .on_cancel = on_cancel,
    .abort = ch__h2_call_abort,
    .headers = ch__h2_headers,
    .reply = ch__h2_reply,
};
