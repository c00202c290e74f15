/* http_exchange.c: one HTTP request, from its first line to its reply. Threads and ownership: see
 * http.c.
 *
 * MHD calls begin (with the raw URI), access (for the headers, for each piece of the body, then
 * with no data), end. After the connection was resumed it calls access once more, and the reply is
 * queued. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <utlist.h>
#include <zlib.h>

#include "base/codec.h"
#include "obs/trace_int.h"
#include "http_int.h"
#include "env/env_int.h"
#include "real/socket_peer.h"

enum phase { HEADERS, BODY, WITH_LOOP, ANSWERED, SENT };

struct exchange {
    struct ch_post post; /* first */
    struct ch_http_server *server;
    struct MHD_Connection *connection;
    enum phase phase;
    char *uri; /* raw, in arena */
    struct base_arena arena;
    struct base_buf body;
    struct exchange *prev, *next; /* in server->waiting, except while the loop has it */
    struct ch__budget *budget;    /* server->bodies at first, server->replies in the end */
    size_t held;                  /* of that budget */
    uint64_t owner; /* its client's address, because a body is read before its token is checked */
    size_t discarded;
    size_t handed_back; /* its part of server->handed_back */
    int refusal;        /* HTTP code to answer with instead of handling */
    const char *refusal_text;
    bool cross_origin; /* from an allowed page of another site */
    char traceparent[56], peer[CH__PEER_TEXT_MAX];
    struct ch_http_request request;
    struct ch_http_reply reply;
};

static void refuse(struct exchange *exchange, int code, const char *text)
{
    if (exchange->refusal)
        return;
    exchange->refusal = code;
    exchange->refusal_text = text;
}

static int socket_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

/* ---- memory ---- */

static void hold(struct exchange *exchange, size_t bytes)
{
    ch__budget_hold(exchange->budget, exchange->owner, &exchange->held, bytes);
}

/* Gives up an unfinished body or an unread reply. MHD frees the reply when it finds the socket
 * shut. */
static void drop(struct exchange *exchange)
{
    hold(exchange, 0);
    base_buf_free(&exchange->body);
    if (exchange->budget == &exchange->server->bodies)
        refuse(exchange, 503, "too many request bytes are being held\n");
    else
        shutdown(socket_of(exchange->connection), SHUT_RDWR);
}

/* An exchange of the address that holds most of the budget, if that is more than `least`. */
static struct exchange *greediest(struct ch_http_server *server, const struct ch__budget *budget,
                                  size_t least)
{
    struct exchange *found = NULL;
    for (struct exchange *other = server->waiting; other; other = other->next) {
        size_t held = ch__budget_held(budget, other->owner);
        if (other->budget == budget && other->held > 0 && held > least) {
            found = other;
            least = held;
        }
    }
    return found;
}

/* Whether the exchange may hold `bytes`. Addresses that hold more than its own then would make way
 * for it. Otherwise a few that never finish would take half of the rest each, and leave nothing. */
static bool room_make(struct exchange *exchange, size_t bytes)
{
    struct ch__budget *budget = exchange->budget;
    size_t own = ch__budget_held(budget, exchange->owner) - exchange->held + bytes;
    if (bytes <= CH__HTTP_SMALL_BODY || bytes <= exchange->held)
        return true;
    while (!ch__budget_may_grow(budget, exchange->owner, exchange->held)) {
        struct exchange *other = greediest(exchange->server, budget, own);
        if (!other)
            return false;
        drop(other);
    }
    return true;
}

static void body_hold(struct exchange *exchange, size_t bytes)
{
    if (room_make(exchange, bytes))
        hold(exchange, bytes);
    else
        drop(exchange);
}

/* Frees all but what MHD has taken. */
static void let_go(struct exchange *exchange)
{
    __atomic_fetch_sub(&exchange->server->handed_back, exchange->handed_back, __ATOMIC_RELAXED);
    exchange->handed_back = 0;
    base_buf_free(&exchange->body);
    base_buf_free(&exchange->reply.body);
    base_arena_free(&exchange->arena);
}

void *ch__http_begin(void *arg, const char *uri, struct MHD_Connection *connection)
{
    struct ch_http_server *server = arg;
    struct exchange *exchange = base_calloc(1, sizeof(*exchange));
    exchange->server = server;
    exchange->connection = connection;
    exchange->budget = &server->bodies;
    ch__socket_peer(socket_of(connection), exchange->peer, sizeof(exchange->peer));
    exchange->owner = ch__peer_hash(exchange->peer);
    DL_APPEND(server->waiting, exchange);
    exchange->uri = base_arena_strdup(&exchange->arena, uri);
    pthread_mutex_lock(&server->mutex);
    server->exchanges++;
    pthread_mutex_unlock(&server->mutex);
    return exchange;
}

void ch__http_end(void *arg, struct MHD_Connection *connection, void **state,
                  enum MHD_RequestTerminationCode how)
{
    struct ch_http_server *server = arg;
    struct exchange *exchange = *state;
    if (!exchange)
        return;
    let_go(exchange);
    hold(exchange, 0);
    if (exchange->prev)
        DL_DELETE(server->waiting, exchange);
    free(exchange);
    *state = NULL;
    pthread_mutex_lock(&server->mutex);
    if (--server->exchanges == 0)
        pthread_cond_signal(&server->idle);
    pthread_mutex_unlock(&server->mutex);
}

/* ---- in ---- */

static int hex(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

char *ch__http_unescape(struct base_arena *arena, const char *text, size_t len, bool plus)
{
    char *out = base_arena_alloc(arena, len + 1);
    size_t n = 0;
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '%') {
            if (i + 2 >= len)
                return NULL;
            int high = hex(text[i + 1]), low = hex(text[i + 2]);
            if (high < 0 || low < 0 || (high | low) == 0)
                return NULL;
            out[n++] = (char)(high << 4 | low);
            i += 2;
        } else {
            out[n++] = plus && text[i] == '+' ? ' ' : text[i];
        }
    }
    out[n] = '\0';
    return out;
}

static const char *header(struct exchange *exchange, const char *name)
{
    const char *value = MHD_lookup_connection_value(exchange->connection, MHD_HEADER_KIND, name);
    return value ? value : "";
}

/* Takes the response. A browser shows it to a page of another site only if it names that site. */
static enum MHD_Result respond(struct exchange *exchange, int code, struct MHD_Response *response)
{
    if (exchange->cross_origin) {
        MHD_add_response_header(response, "Access-Control-Allow-Origin",
                                header(exchange, "Origin"));
        MHD_add_response_header(response, "Vary", "Origin");
    }
    if (__atomic_load_n(&exchange->server->no_keep_alive, __ATOMIC_RELAXED))
        MHD_add_response_header(response, "Connection", "close");
    enum MHD_Result result = MHD_queue_response(exchange->connection, (unsigned)code, response);
    MHD_destroy_response(response);
    return result;
}

/* A browser asks by OPTIONS before it sends a page's request to another site (a CORS preflight). */
static enum MHD_Result send_preflight(struct exchange *exchange)
{
    const char *headers = header(exchange, "Access-Control-Request-Headers");
    struct MHD_Response *response = MHD_create_response_from_buffer(0, "", MHD_RESPMEM_PERSISTENT);
    exchange->phase = SENT;
    MHD_add_response_header(response, "Access-Control-Allow-Methods", "GET, POST, PATCH, DELETE");
    if (*headers)
        MHD_add_response_header(response, "Access-Control-Allow-Headers", headers);
    MHD_add_response_header(response, "Access-Control-Max-Age", "600");
    return respond(exchange, 204, response);
}

static bool is_grpc(const char *content_type)
{
    return base_bytes_eq_str(base_bytes(content_type, strcspn(content_type, "+;")),
                             "application/grpc");
}

/* A proxy turns a reply without a body into gRPC's Trailers-Only, whose text clients show. */
static enum MHD_Result send_grpc_refusal(struct exchange *exchange)
{
    struct MHD_Response *response = MHD_create_response_from_buffer(0, "", MHD_RESPMEM_PERSISTENT);
    exchange->phase = SENT;
    MHD_add_response_header(response, "Content-Type", "application/grpc");
    MHD_add_response_header(response, "grpc-status", "12"); /* UNIMPLEMENTED */
    MHD_add_response_header(response, "grpc-message",
                            "this gRPC call came by HTTP/1.1: make the proxy or client use HTTP/2, "
                            "and with TLS offer only h2 by ALPN");
    return respond(exchange, 505, response);
}

/* A client that sends protobuf reads every error as a google.rpc.Status: a code, then a text.
 * A page behind a proxy can show why it is kept out only if that comes as JSON, and
 * Google's clients retry a 503 by the status in its JSON. */
static enum MHD_Result send_refusal(struct exchange *exchange)
{
    static const char protobuf[] = "application/x-protobuf", json[] = "application/json";
    const char *type = header(exchange, "Content-Type");
    enum base_code code = exchange->refusal == 503   ? BASE_UNAVAILABLE
                          : exchange->refusal == 403 ? BASE_PERMISSION_DENIED
                                                     : BASE_INVALID_ARGUMENT;
    struct ch_http_reply reply = { .content_type = "text/plain; charset=utf-8" };
    if (strcmp(type, protobuf) == 0) {
        reply.content_type = protobuf;
        base_buf_printf(&reply.body, "\x08%c\x12", code);
        base_buf_put_varint(&reply.body, strlen(exchange->refusal_text));
        base_buf_put_str(&reply.body, exchange->refusal_text);
    } else if (exchange->refusal == 503 ||
               (exchange->refusal == 403 && strncmp(type, json, sizeof(json) - 1) == 0)) {
        struct base_status why = base_status_make(
            code, "%.*s", (int)strcspn(exchange->refusal_text, "\n"), exchange->refusal_text);
        ch_http_fail(&reply, exchange->refusal, &why);
        base_status_free(&why);
    } else {
        base_buf_put_str(&reply.body, exchange->refusal_text);
    }
    exchange->phase = SENT;
    struct MHD_Response *response =
        MHD_create_response_from_buffer(reply.body.len, reply.body.data, MHD_RESPMEM_MUST_COPY);
    base_buf_free(&reply.body);
    MHD_add_response_header(response, "Content-Type", reply.content_type);
    return respond(exchange, exchange->refusal, response);
}

/* All headers are there. A request that is refused now is answered before its body is read. */
static enum MHD_Result headers_done(struct exchange *exchange, const char *method)
{
    struct base_arena *arena = &exchange->arena;
    size_t path_len = strcspn(exchange->uri, "?");
    exchange->phase = BODY;
    exchange->request = (struct ch_http_request){
        .method = base_arena_strdup(arena, method),
        .path = ch__http_unescape(arena, exchange->uri, path_len, false),
        .query = exchange->uri[path_len] ? exchange->uri + path_len + 1 : "",
        .content_type = base_arena_strdup(arena, header(exchange, "Content-Type")),
        .accept = base_arena_strdup(arena, header(exchange, "Accept")),
        .authorization = base_arena_strdup(arena, header(exchange, "Authorization")),
        .arena = arena,
        .peer = exchange->peer,
    };
    snprintf(exchange->traceparent, sizeof(exchange->traceparent), "%s",
             header(exchange, "traceparent"));
    if (is_grpc(exchange->request.content_type))
        return send_grpc_refusal(exchange);
    const char *encoding = header(exchange, "Content-Encoding");
    struct base_status admitted =
        ch__http_admit(&exchange->server->handler, header(exchange, "Host"),
                       header(exchange, "Origin"), &exchange->cross_origin);
    if (base_failed(admitted))
        refuse(exchange, 403, base_arena_printf(arena, "%s\n", base_status_text(&admitted)));
    base_status_free(&admitted);
    if (!exchange->request.path)
        refuse(exchange, 400, "the path has a bad %-escape\n");
    if (*encoding && strcasecmp(encoding, "gzip") != 0 && strcasecmp(encoding, "identity") != 0)
        refuse(exchange, 415, "Content-Encoding must be gzip or identity\n");
    if (strtoull(header(exchange, "Content-Length"), NULL, 10) >
        exchange->server->handler.body_bytes_max)
        refuse(exchange, 413, "the request is too large\n");
    return exchange->refusal ? send_refusal(exchange) : MHD_YES;
}

/* A body over the limit is read and thrown away for a while, so that the client gets to see its
 * 413. MHD_NO hangs up. */
static enum MHD_Result body_piece(struct exchange *exchange, const char *data, size_t *len)
{
    struct ch_http_server *server = exchange->server;
    size_t max = server->handler.body_bytes_max;
    if (exchange->body.len + *len > max)
        refuse(exchange, 413, "the request is too large\n");
    else if (!exchange->refusal)
        body_hold(exchange, exchange->body.len + *len);
    if (exchange->refusal) {
        exchange->discarded += *len;
        if (exchange->discarded > max)
            return MHD_NO;
    } else {
        base_buf_put(&exchange->body, data, *len);
    }
    *len = 0;
    return MHD_YES;
}

static void body_decode(struct exchange *exchange)
{
    if (exchange->refusal || strcasecmp(header(exchange, "Content-Encoding"), "gzip") != 0)
        return;
    struct base_buf plain = { 0 };
    struct base_status status = ch__inflate(base_buf_bytes(&exchange->body),
                                            exchange->server->handler.body_bytes_max, &plain);
    if (status.code == BASE_RESOURCE_EXHAUSTED)
        refuse(exchange, 413, "the decoded request is too large\n");
    else if (base_failed(status))
        refuse(exchange, 400, "the body is not gzip\n");
    else
        body_hold(exchange, plain.len);
    base_status_free(&status);
    base_buf_free(&exchange->body);
    exchange->body = plain;
    if (exchange->refusal)
        base_buf_free(&exchange->body);
}

/* ---- on the loop ---- */

void ch__http_await_thread(struct ch_http_server *server)
{
    static const ch_time LOOK_EVERY = 2 * CH_MS;
    while (__atomic_load_n(&server->handed_back, __ATOMIC_RELAXED) > server->replies.max &&
           ch_sleep_until(server->env, ch_in(server->env, LOOK_EVERY)) == CH_TIMEOUT)
        continue;
}

static void resume(struct exchange *exchange)
{
    struct ch_http_server *server = exchange->server;
    struct MHD_Connection *connection = exchange->connection;
    exchange->phase = ANSWERED;
    exchange->handed_back = exchange->arena.bytes + exchange->reply.body.len;
    __atomic_fetch_add(&server->handed_back, exchange->handed_back, __ATOMIC_RELAXED);
    /* The exchange is MHD's once it is resumed. The count goes down only after that: http.c, 2. */
    MHD_resume_connection(connection);
    pthread_mutex_lock(&server->mutex);
    server->suspended--;
    pthread_mutex_unlock(&server->mutex);
}

static void handler_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct exchange *exchange = arg;
    struct ch_http_server *server = exchange->server;
    struct ch_context *context = ch_context_new();
    ch_time start = ch_now(server->env);
    ch__trace_begin(server->env, context, base_bytes_str(exchange->traceparent), false,
                    &server->sample_due);
    ch_context_set(context);
    server->handler.handle(server->handler.self, &exchange->request, &exchange->reply);
    context = ch_context_current();
    if (context && context->trace.http_path)
        ch__trace_end(server->env,
                      &(struct ch__served){ context->trace.http_path, start,
                                            context->trace.http_code, exchange->request.body.len,
                                            exchange->reply.body.len, .front = true },
                      NULL);
    if (exchange->reply.code == 0)
        exchange->reply.code = 500;
    ch_count(server->requests, 1);
    resume(exchange);
}

static void posted(struct ch_post *post)
{
    struct exchange *exchange = (struct exchange *)post;
    struct base_status status =
        ch_gate_spawn(&exchange->server->gate, "http request", handler_fiber, exchange);
    if (!base_failed(status))
        return;
    ch_count(exchange->server->refused, 1);
    refuse(exchange, 503, base_arena_printf(&exchange->arena, "%s\n", base_status_text(&status)));
    base_status_free(&status);
    resume(exchange);
}

static enum MHD_Result hand_over(struct exchange *exchange)
{
    struct ch_http_server *server = exchange->server;
    exchange->request.body = base_buf_bytes(&exchange->body);
    pthread_mutex_lock(&server->mutex);
    bool stopping = server->stopping;
    if (!stopping) {
        server->suspended++;
        exchange->phase = WITH_LOOP;
        MHD_suspend_connection(exchange->connection);
    }
    pthread_mutex_unlock(&server->mutex);
    if (stopping) {
        refuse(exchange, 503, "the server is stopping\n");
        return send_refusal(exchange);
    }
    DL_DELETE(server->waiting, exchange);
    exchange->prev = NULL;
    exchange->post.fn = posted;
    ch_env_post(server->env, &exchange->post);
    return MHD_YES;
}

/* ---- out ---- */

bool ch__http_takes_gzip(const char *accept_encoding)
{
    for (const char *at = accept_encoding; *at;) {
        at += strspn(at, " \t,");
        size_t len = strcspn(at, ","), name = strcspn(at, " \t;,");
        if ((name == 4 && strncasecmp(at, "gzip", 4) == 0) || (name == 1 && *at == '*')) {
            const char *q = memmem(at, len, "q=", 2);
            return !q || strtod(q + 2, NULL) > 0;
        }
        at += len;
    }
    return false;
}

bool ch__http_gzip(const struct base_buf *body, struct base_buf *out)
{
    z_stream stream = { 0 };
    if (body->len > UINT32_MAX ||
        deflateInit2(&stream, 1, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK)
        return false;
    base_buf_reserve(out, body->len);
    stream.next_in = body->data;
    stream.avail_in = (uInt)body->len;
    stream.next_out = out->data;
    stream.avail_out = (uInt)body->len;
    int rc = deflate(&stream, Z_FINISH);
    out->len = stream.total_out;
    deflateEnd(&stream);
    return rc == Z_STREAM_END;
}

static enum MHD_Result send_reply(struct exchange *exchange)
{
    struct ch_http_reply *reply = &exchange->reply;
    hold(exchange, 0);
    exchange->budget = &exchange->server->replies;
    if (!room_make(exchange, reply->body.len)) {
        refuse(exchange, 503,
               "the request was served, but its reply was dropped: too many replies wait to be "
               "read\n");
        return send_refusal(exchange);
    }
    struct base_buf packed = { 0 };
    bool gzip = reply->body.len >= CH__HTTP_GZIP_FROM &&
                ch__http_takes_gzip(header(exchange, "Accept-Encoding")) &&
                ch__http_gzip(&reply->body, &packed);
    struct base_buf *body = gzip ? &packed : &reply->body;
    struct MHD_Response *response =
        MHD_create_response_from_buffer_with_free_callback(body->len, body->data, free);
    if (!response) {
        base_buf_free(&packed);
        return MHD_NO;
    }
    hold(exchange, body->len);
    DL_APPEND(exchange->server->waiting, exchange);
    exchange->phase = SENT;
    *body = (struct base_buf){ 0 }; /* MHD's now */
    if (gzip)
        MHD_add_response_header(response, "Content-Encoding", "gzip");
    MHD_add_response_header(response, "Vary", "Accept-Encoding");
    if (reply->content_type)
        MHD_add_response_header(response, "Content-Type", reply->content_type);
    if (reply->location)
        MHD_add_response_header(response, "Location", reply->location);
    for (const struct ch_http_header *more = reply->headers; more && more->name; more++)
        MHD_add_response_header(response, more->name, more->value);
    return respond(exchange, reply->code, response);
}

enum MHD_Result ch__http_access(void *server, struct MHD_Connection *connection, const char *url,
                                const char *method, const char *version, const char *data,
                                size_t *data_len, void **state)
{
    struct exchange *exchange = *state;
    switch (exchange->phase) {
    case HEADERS:
        return headers_done(exchange, method);
    case BODY:
        if (*data_len > 0)
            return body_piece(exchange, data, data_len);
        if (exchange->cross_origin && strcmp(method, "OPTIONS") == 0)
            return send_preflight(exchange);
        body_decode(exchange);
        return exchange->refusal ? send_refusal(exchange) : hand_over(exchange);
    case ANSWERED: {
        enum MHD_Result result = exchange->refusal ? send_refusal(exchange) : send_reply(exchange);
        let_go(exchange); /* the client decides how long the exchange lasts from here */
        return result;
    }
    case WITH_LOOP: /* woken without a resume of ours */
    case SENT:
        *data_len = 0;
        return MHD_YES;
    }
    return MHD_NO;
}
