/* rpc_call.c: one call of a server, from accept to its last byte.
 *
 * Happy path (unary): accept -> a fiber of the server's gate -> context from metadata -> admission
 * -> message in, decoded into the call's arena -> handler -> reply encoded and sent with the status
 * in one trip -> memory back to the pool. Invariants:
 * 1. A call has one fiber, except while it is parked (rpc_park.c).
 * 2. Every accepted call gets exactly one transport reply, whatever happens, and is counted once in
 *    the method's metrics.
 * 3. The message of a call that will be shed is never received.
 * Failure: when the client leaves or its deadline passes, the fiber is cancelled. The handler sees
 * that in its waits, and the reply goes nowhere. */
#include <stdlib.h>
#include <string.h>

#include "base/sanitizer.h"
#include "chassis/levels.h"
#include "chassis/log.h"
#include "chassis/usage.h"
#include "chassis/version.h"
#include "obs/trace_int.h"
#include "proto/proto_wire.h"
#include "http2/http2.h"
#include "rpc_server_int.h"

/* Of a client's request to a server that takes more than the default size. Decoding gives a field
 * of two bytes a hundred, and holds the loop. */
enum { LARGE_FIELDS_MAX = 2000000 };

static void call_main(void *arg);

/* ---- pool ---- */

static struct ch_call *call_new(struct ch_server *server)
{
    struct ch_call *call = server->pool;
    if (call) {
        server->pool = call->next;
        server->pooled--;
    } else {
        call = base_calloc(1, sizeof(*call));
    }
    call->server = server;
    call->prev = NULL;
    call->next = server->calls;
    if (server->calls)
        server->calls->prev = call;
    server->calls = call;
    server->call_count++;
    return call;
}

static void keep_small(struct base_buf *buf)
{
    if (buf->cap > CH__KEPT_BUF_BYTES)
        base_buf_free(buf);
    else
        base_buf_clear(buf);
}

static void call_memory_free(struct ch_call *call)
{
    base_arena_free(&call->arena);
    base_buf_free(&call->in);
    base_buf_free(&call->out);
    free(call);
}

static void call_free(struct ch_call *call)
{
    struct ch_server *server = call->server;
    if (call->prev)
        call->prev->next = call->next;
    else
        server->calls = call->next;
    if (call->next)
        call->next->prev = call->prev;
    if (--server->call_count == 0 && server->stopper && !server->stopper->ended)
        ch_wait_end(server->stopper, CH_OK);
    ch__party_hold(server, call->party, call->held_bytes, 0);
    ch__front_leave(call);
    ch__reservation_detach(&call->reservation);
    if (BASE_ASAN || server->pooled >= CH__POOLED_SERVER_CALLS_MAX) {
        call_memory_free(call);
        return;
    }
    if (call->arena.bytes > CH__KEPT_BUF_BYTES)
        base_arena_free(&call->arena);
    else
        base_arena_reset(&call->arena);
    keep_small(&call->in);
    keep_small(&call->out);
    struct base_arena arena = call->arena;
    struct base_buf in = call->in, out = call->out;
    *call = (struct ch_call){ .arena = arena, .in = in, .out = out, .next = server->pool };
    server->pool = call;
    server->pooled++;
}

void ch__call_pool_free(struct ch_server *server)
{
    while (server->pool) {
        struct ch_call *call = server->pool;
        server->pool = call->next;
        call_memory_free(call);
    }
}

/* ---- begin ---- */

void ch__call_accept(void *self, struct ch_tcall *tcall)
{
    const struct ch__door *door = self;
    struct ch_server *server = door->server;
    struct ch_call *call = call_new(server);
    call->front = door->front;
    call->transport = door->transport;
    call->tcall = tcall;
    call->start = ch_now(server->env);
    if (base_status_drop(ch_gate_spawn(&server->gate, "rpc call", call_main, call)) != BASE_OK) {
        call->transport->free(tcall); /* without a fiber the client gets only "cancelled" */
        call_free(call);
    }
}

void ch__call_run(struct ch_server *server, const struct ch_transport *transport,
                  struct ch_tcall *tcall)
{
    struct ch_call *call = call_new(server);
    call->transport = transport;
    call->tcall = tcall;
    call->start = ch_now(server->env);
    call_main(call);
}

static void call_gone(void *self)
{
    struct ch_call *call = self;
    call->gone = true;
    ch_call_wake(call);
    if (call->fiber)
        ch_fiber_cancel(call->fiber);
}

static struct base_bytes metadata_of(const struct ch_metadata *pairs, size_t count, const char *key)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(pairs[i].key, key) == 0)
            return pairs[i].value;
    return BASE_BYTES_EMPTY;
}

static struct ch_context *context_of(struct ch_call *call, struct ch__endpoint *endpoint)
{
    struct ch_server *server = call->server;
    struct ch_context *context = ch_context_new();
    context->deadline = call->transport->deadline(call->tcall);
    const struct ch_metadata *pairs = NULL;
    size_t count = call->transport->metadata(call->tcall, &pairs);
    struct base_bytes inner = ch_call_metadata(call, CH__TRACE_HEADER);
    if (!endpoint->internal && !endpoint->lasting)
        ch__trace_begin(server->env, context,
                        inner.len ? inner : metadata_of(pairs, count, "traceparent"), inner.len > 0,
                        &endpoint->sample_due);
    struct base_bytes rows = metadata_of(pairs, count, CH__BACKGROUND_HEADER);
    if (rows.len)
        context->background =
            (struct ch_background){ true, (uint32_t)strtoul(base_bytes_cstr(&call->arena, rows),
                                                            NULL, 10) };
    if (call->front) /* clients choose neither their tenant nor their priority */
        return context;
    if (endpoint->internal) /* a busy server must not look dead to its agent */
        context->criticality = CH_CRITICAL;
    ch_work_for_tenant(metadata_of(pairs, count, "x-strata-tenant"));
    struct base_bytes criticality = metadata_of(pairs, count, "x-strata-criticality");
    if (criticality.len == 1 && criticality.data[0] >= '0' && criticality.data[0] <= '3')
        context->criticality = (enum ch_criticality)(criticality.data[0] - '0');
    call->no_retry = context->retries_forbidden =
        metadata_of(pairs, count, "x-strata-no-retry").len > 0;
    return context;
}

/* ---- messages ---- */

static void hold_bytes(struct ch_call *call, size_t bytes)
{
    ch__party_hold(call->server, call->party, call->held_bytes, bytes);
    call->held_bytes = bytes;
}

/* Takes the status of receiving a message. Between servers, gRPC's code for a message over a limit
 * is RESOURCE_EXHAUSTED without a retry delay. A client would send that message again for ever. */
static struct base_status final_for_client(const struct ch_call *call, struct base_status status)
{
    if (call->front && status.code == BASE_RESOURCE_EXHAUSTED && !status.retry_ms)
        status.code = BASE_INVALID_ARGUMENT;
    return status;
}

/* Receives the next message's bytes. *end: there is none, or the status has failed. */
static CH_WAITS struct base_status recv_bytes(struct ch_call *call, struct base_buf *bytes,
                                              bool *end)
{
    const struct ch_method *method = call->endpoint->method;
    *end = call->received && !method->client_streaming;
    if (*end)
        return BASE_STATUS_OK;
    base_buf_clear(bytes);
    if (call->transport->admit)
        call->transport->admit(call->tcall, call->stranger, ch__party_owner(call->party));
    struct base_status status = call->transport->recv(call->tcall, bytes, end);
    *end = *end || base_failed(status);
    if (base_failed(status) || (*end && call->received) || (*end && method->client_streaming))
        return final_for_client(call, status);
    if (*end)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: the client sent no request message",
                                method->name);
    call->received = true;
    call->received_bytes += bytes->len;
    if (call->endpoint->received)
        ch_count(call->endpoint->received, 1);
    if (call->front || call->stranger)
        status = ch__front_room(call, bytes->len);
    if (call->front && call->server->message_bytes_max > CH__REQUEST_BYTES_DEFAULT &&
        bytes->len > LARGE_FIELDS_MAX && !base_failed(status))
        status = ch__proto_check(method->request, base_buf_bytes(bytes), LARGE_FIELDS_MAX);
    *end = base_failed(status);
    hold_bytes(call, *end ? 0 : bytes->len);
    return final_for_client(call, status);
}

/* For a client's request, whose decoding took `bytes`. That can be fifty times its length. */
static struct base_status request_check(struct ch_call *call, const ProtobufCMessage *request,
                                        size_t bytes)
{
    if (bytes > call->held_bytes)
        hold_bytes(call, bytes);
    if (call->endpoint->internal)
        return BASE_STATUS_OK;
    return ch__call_checked(
        call, request, ch__front_allows(call->server, call->key, call->endpoint->method, request));
}

struct base_status ch_call_recv(struct ch_call *call, struct base_arena *arena, void **message)
{
    bool end;
    ProtobufCMessage *decoded = NULL;
    struct base_status status = recv_bytes(call, &call->in, &end);
    arena = arena ? arena : &call->arena;
    size_t before = arena->bytes;
    if (!end)
        status = ch_proto_decode(call->endpoint->method->request, base_buf_bytes(&call->in), arena,
                                 &decoded);
    if (call->front && decoded)
        status = request_check(call, decoded, arena->bytes - before);
    keep_small(&call->in); /* the message has a copy of its own */
    *message = decoded;
    return status;
}

struct base_status ch_call_recv_into(struct ch_call *call, struct base_buf *bytes,
                                     struct base_arena *arena, void **message)
{
    bool end;
    const ProtobufCMessageDescriptor *type = call->endpoint->method->request;
    struct base_status status = recv_bytes(call, bytes, &end);
    size_t before = arena->bytes;
    *message = NULL;
    if (!end)
        status = ch__proto_check(type, base_buf_bytes(bytes), SIZE_MAX);
    if (!end && !base_failed(status))
        *message = ch__proto_build(type, base_buf_bytes(bytes), arena);
    if (call->front && *message)
        status = request_check(call, *message, arena->bytes - before);
    return status;
}

/* Called before the first byte of the reply. */
static void reply_begin(struct ch_call *call)
{
    const struct ch_transport *transport = call->transport;
    if (call->replying || !call->endpoint)
        return;
    call->replying = true;
    if (call->endpoint->on_reply)
        call->endpoint->on_reply(call->endpoint->on_reply_self, call);
    if (call->header_count > 0 && transport->headers)
        transport->headers(call->tcall, call->headers, call->header_count);
}

static CH_WAITS struct base_status send_held(struct ch_call *call)
{
    bool held = call->holding;
    call->holding = false;
    return held ? ch_call_send_encoded(call, &call->out) : BASE_STATUS_OK;
}

struct base_status ch_call_send_lazily(struct ch_call *call, const void *message)
{
    BASE_TRY(send_held(call));
    base_buf_clear(&call->out);
    ch_proto_encode(message, &call->out);
    call->holding = true;
    return call->out.len > CH__KEPT_BUF_BYTES ? send_held(call) : BASE_STATUS_OK;
}

struct base_status ch_call_send(struct ch_call *call, const void *message)
{
    BASE_TRY(ch_call_send_lazily(call, message));
    return send_held(call);
}

struct base_status ch__call_transmit(struct ch_call *call, struct base_buf *message)
{
    const struct ch_transport *transport = call->transport;
    return transport->send_given ? transport->send_given(call->tcall, message)
                                 : transport->send(call->tcall, base_buf_bytes(message));
}

static bool counts_as_unread(const struct ch_call *call, const struct base_buf *message)
{
    return call->front && message->len > CH__KEPT_BUF_BYTES;
}

struct base_status ch_call_send_encoded(struct ch_call *call, struct base_buf *message)
{
    size_t len = message->len;
    BASE_TRY(send_held(call));
    reply_begin(call);
    call->sending = true;
    ch__reservation_sending(&call->reservation, len);
    struct base_status status =
        CH_TRACE_WAIT("the caller to take the answer", counts_as_unread(call, message)
                                                           ? ch__front_send(call, message)
                                                           : ch__call_transmit(call, message));
    ch__reservation_sending(&call->reservation, 0);
    call->sending = false;
    if (!base_failed(status) && call->endpoint->sent)
        ch_count(call->endpoint->sent, 1);
    call->sent_bytes += base_failed(status) ? 0 : len;
    return status;
}

void ch_call_cut(struct ch_call *call)
{
    call->transport->cancel(call->tcall);
    call_gone(call); /* the transport's word may wait behind many other events */
}

/* ---- run ---- */

static void request_late(struct ch_timer *timer)
{
    struct ch_call *call = (struct ch_call *)((char *)timer - offsetof(struct ch_call, patience));
    call->late = true;
    ch_fiber_cancel(call->fiber);
}

/* Receives the message of a unary call. The time limit frees the places of clients that open calls
 * and send nothing. */
static CH_WAITS struct base_status request_recv(struct ch_call *call, void **request)
{
    ch_timer_set(&call->patience, ch_in(call->server->env, CH__REQUEST_WAIT), request_late);
    struct base_status status = ch_call_recv(call, NULL, request);
    ch_timer_clear(&call->patience);
    if (!call->late)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_DEADLINE_EXCEEDED, "no request message came within %d s",
                            (int)(CH__REQUEST_WAIT / CH_S));
}

static CH_WAITS struct base_status run_handler(struct ch_call *call, void **reply)
{
    const struct ch__endpoint *endpoint = call->endpoint;
    void *request = NULL;
    if (!endpoint->stream)
        BASE_TRY(request_recv(call, &request));
    if (endpoint->audit != CH_AUDIT_NEVER)
        return ch__call_audited(call, request, reply);
    return ch__handler_run(call, request, reply);
}

/* Tells the caller that nothing was done, and that it should not come back at once. */
static struct base_status turned_away(struct ch_call *call, struct base_status status)
{
    ch_call_add_trailer(call, "x-strata-not-run", BASE_BYTES_LIT("1"));
    ch_call_add_trailer(call, "grpc-retry-pushback-ms", BASE_BYTES_LIT(CH__SHED_PUSHBACK_MS));
    return status;
}

static struct base_status go_elsewhere(struct ch_call *call)
{
    call->server->turned_away++;
    ch_call_add_trailer(call, "x-strata-not-run", BASE_BYTES_LIT("1"));
    return base_status_make(BASE_UNAVAILABLE, "the server is stopping");
}

/* Refuses a command that says that it is older than the cluster (chassis/levels.h). */
static struct base_status caller_level_check(const struct ch_call *call)
{
    const struct ch_metadata *pairs = NULL;
    size_t count = call->transport->metadata(call->tcall, &pairs);
    struct base_bytes caller = metadata_of(pairs, count, CH_CALLER_LEVEL_KEY);
    if (!caller.len)
        return BASE_STATUS_OK;
    return ch_level_known_to(caller, "the cluster", ch_cell_level(call->server->env),
                             base_bytes_str(ch_version()));
}

static CH_WAITS struct base_status run_admitted(struct ch_call *call, void **reply)
{
    struct ch_server *server = call->server;
    BASE_TRY(
        ch__call_checked(call, NULL, call->front ? ch__front_enter(call) : ch__access_check(call)));
    if (call->endpoint->internal)
        return run_handler(call, reply);
    if (call->front) /* after the key's check, so an unauthenticated client learns no version */
        BASE_TRY(caller_level_check(call));
    if (call->front && call->transport == &ch__http2_transport &&
        ch__client_should_reconnect(server, ch_call_peer(call)))
        ch__http2_ask_to_reconnect(call->tcall);
    struct ch_context *context = ch_context_current();
    /* Clients of the front door do not go elsewhere before their connection ends. */
    if (server->stopping && !call->front)
        return go_elsewhere(call);
    if (context->deadline <= ch_now(server->env)) /* it waited for its turn */
        return base_status_make(BASE_DEADLINE_EXCEEDED, "the deadline passed before it began");
    struct base_status status =
        ch_admission_enter(&server->admission, context->criticality, context->deadline);
    if (base_failed(status))
        return turned_away(call, status);
    ch_loop_await_turn(server->env->loop);
    status = run_handler(call, reply);
    ch_admission_leave(&server->admission);
    return status;
}

static struct base_status unknown_method(struct ch_call *call)
{
    return base_status_make(BASE_UNIMPLEMENTED, "unknown method %s",
                            call->transport->path(call->tcall));
}

/* A process of the cell gets the spans. A client gets the id of a trace that is kept. */
static void trace_end(struct ch_call *call, enum base_code code)
{
    const struct ch__served served = { call->endpoint->method->path,
                                       call->start,
                                       code,
                                       call->received_bytes,
                                       call->sent_bytes,
                                       call->front,
                                       call->gone };
    struct base_buf back = { 0 };
    char parent[56];
    if (ch__trace_end(call->server->env, &served, &back) && ch__trace_parent(parent))
        ch_call_add_trailer(call, "x-strata-trace", base_bytes(parent + 3, 32));
    else if (back.len && back.len <= 2 * CH_SPANS_BYTES_MAX)
        ch_call_add_trailer(call, CH__SPANS_TRAILER, base_buf_bytes(&back));
    base_buf_free(&back);
}

/* A client decides how long its reply waits. Meanwhile the call needs only its trailers. */
static void arena_shrink(struct ch_call *call)
{
    struct base_arena old = call->arena;
    size_t count = call->trailer_count;
    call->arena = (struct base_arena){ 0 };
    call->key = NULL;
    call->trailer_count = 0;
    for (size_t i = 0; i < count; i++)
        ch_call_add_trailer(call, call->trailers[i].key, call->trailers[i].value);
    base_arena_free(&old);
}

/* Sends a large last message before the status, so that it is counted, and not copied. */
static CH_WAITS void send_ahead(struct ch_call *call)
{
    call->holding = false;
    if (base_status_drop(ch__front_send(call, &call->out)) != BASE_OK)
        call->transport->cancel(call->tcall); /* the status must not go alone */
}

static CH_WAITS void send_reply(struct ch_call *call, struct base_status *status, void *reply)
{
    reply_begin(call);
    if (call->holding && call->endpoint->sent)
        ch_count(call->endpoint->sent, 1);
    if (!base_failed(*status) && call->endpoint && call->endpoint->unary) {
        base_buf_clear(&call->out);
        ch_proto_encode(reply, &call->out);
        call->holding = true;
    }
    struct base_bytes message = base_buf_bytes(&call->out);
    call->sent_bytes += call->holding ? message.len : 0;
    if (status->retry_ms || status->leader || status->reason) {
        struct base_buf details = { 0 };
        ch_status_encode(status, &details);
        ch_call_add_trailer(call, "grpc-status-details-bin", base_buf_bytes(&details));
        base_buf_free(&details);
    }
    if (ch_spans() && call->trailer_count < CH__TRAILERS_MAX)
        trace_end(call, status->code);
    if (call->front && call->arena.bytes > CH__KEPT_BUF_BYTES)
        arena_shrink(call);
    /* A caller that takes nothing holds up even a status without a message. */
    ch__reservation_sending(&call->reservation, message.len + 1);
    if (call->holding && counts_as_unread(call, &call->out))
        send_ahead(call);
    call->transport->reply(call->tcall, call->holding ? &message : NULL, status, call->trailers,
                           call->trailer_count);
}

struct base_status ch_call_for_client(const struct ch_call *call, struct base_status status)
{
    if (status.code == BASE_CANCELLED && !call->gone) {
        status.code = BASE_UNAVAILABLE;
        status = base_status_wrap(status, "the server cancelled the call");
    }
    return call->front ? ch__outage_for_client(call->server, call->endpoint->method, status)
                       : status;
}

struct base_status ch__outage_for_client(struct ch_server *server, const struct ch_method *method,
                                         struct base_status status)
{
    if (status.code != BASE_UNAVAILABLE || !status.inner)
        return status;
    uint32_t retry_ms = status.retry_ms;
    ch_warn(server->env, "%s: %s", method->name, base_status_text(&status));
    base_status_free(&status);
    return base_status_retry_in(
        base_status_make(BASE_UNAVAILABLE,
                         "The data cannot be reached at the moment: try again. What was to be "
                         "written may have been written all the same."),
        retry_ms);
}

/* When a handler fails because its own calls gave up retrying, its caller must not start over. */
static void forbid_retry_above(struct ch_call *call, enum base_code code)
{
    if (ch_context_current()->retries_forbidden && !call->no_retry && code == BASE_UNAVAILABLE &&
        call->trailer_count < CH__TRAILERS_MAX)
        ch_call_add_trailer(call, "grpc-retry-pushback-ms", BASE_BYTES_LIT("-1"));
}

/* A client's call adds to the client load, and a background call is told it (background.h). */
static void load_note(struct ch_call *call)
{
    const struct ch_context *context = ch_context_current();
    uint8_t load = (uint8_t)ch__client_load(call->server->env);
    if (!context->background.on && *ch_tenant_project())
        ch__client_load_count(call->server->env);
    if (load && call->trailer_count < CH__TRAILERS_MAX)
        ch_call_add_trailer(call, CH__LOAD_TRAILER, base_bytes(&load, 1));
}

static CH_WAITS void call_end(struct ch_call *call, struct base_status status, void *reply)
{
    ch__front_reply(call);
    send_reply(call, &status, reply);
    base_status_free(&status);
    call->fiber = NULL;
    call->transport->free(call->tcall);
    call_free(call);
}

void ch__call_handled(struct ch_call *call, struct base_status status, void *reply)
{
    call->at_stop = NULL;
    if (call->resume) {
        ch__park_begin(call);
        return;
    }
    status = ch_call_for_client(call, ch__key_watch_outcome(&call->key_watch, status));
    if (!call->resumed) {
        forbid_retry_above(call, status.code);
        load_note(call);
    }
    call->endpoint->in_flight->value--;
    ch__endpoint_count(call->server, call->endpoint, call->front, status.code,
                       ch_now(call->server->env) - call->start);
    call_end(call, status, reply);
}

static void call_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_call *call = arg;
    struct ch_server *server = call->server;
    call->fiber = ch_fiber_current();
    call->transport->on_cancel(call->tcall, call_gone, call);
    struct ch__endpoint *endpoint = ch__server_find(server, call->transport->path(call->tcall));
    call->endpoint = endpoint;
    if (!endpoint || !(endpoint->unary || endpoint->stream)) {
        call_end(call, unknown_method(call), NULL);
        return;
    }
    void *reply = NULL;
    ch_context_set(context_of(call, endpoint));
    ch__reservation_attach(&call->reservation, &server->read_memory, call);
    endpoint->in_flight->value++;
    struct base_status status = run_admitted(call, &reply);
    ch__call_handled(call, status, reply);
}

/* ---- for handlers ---- */

struct base_arena *ch_call_arena(struct ch_call *call)
{
    return &call->arena;
}

ch_time ch_call_deadline(const struct ch_call *call)
{
    return call->transport->deadline(call->tcall);
}

const char *ch_call_peer(const struct ch_call *call)
{
    return call->transport->peer(call->tcall);
}

struct base_bytes ch_call_metadata(const struct ch_call *call, const char *key)
{
    const struct ch_metadata *pairs = NULL;
    if (call->front && strstr(key, "strata-"))
        return BASE_BYTES_EMPTY;
    size_t count = call->transport->metadata(call->tcall, &pairs);
    return metadata_of(pairs, count, key);
}

void ch_call_add_trailer(struct ch_call *call, const char *key, struct base_bytes value)
{
    BASE_ASSERT(call->trailer_count < CH__TRAILERS_MAX);
    call->trailers[call->trailer_count++] =
        (struct ch_metadata){ base_arena_strdup(&call->arena, key),
                              base_bytes_dup(&call->arena, value) };
}

void ch_call_add_header(struct ch_call *call, const char *key, struct base_bytes value)
{
    BASE_ASSERT(call->header_count < CH__HEADERS_MAX);
    call->headers[call->header_count++] =
        (struct ch_metadata){ base_arena_strdup(&call->arena, key),
                              base_bytes_dup(&call->arena, value) };
}

ch_time ch_call_begun(const struct ch_call *call)
{
    return call->start;
}
