/* connection.c: the transport for gRPC (connection.h). */
#include "connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/param.h>
#include <unistd.h>

enum { HEADERS_MAX = 10, WINDOW_BYTES = 1 << 30, READ_BYTES = 64 << 10, UNSENT_BYTES = 256 << 10 };
enum { PATH_HEADER = 2 };
static const double BACKOFF_S = 1; /* gRPC's first pause after a failed attempt to connect */

/* One TCP connection. There is none while `session` is NULL. */
struct link {
    struct connection *owner;
    nghttp2_session *session;
    int fd;
    SSL *tls;
    struct base_buf unsent;
    bool socket_full, has_answered;
};

struct connection {
    const struct connection_options *options;
    struct base_arena arena;
    struct sockaddr_in target, source;
    nghttp2_nv headers[HEADERS_MAX];
    size_t header_count;
    struct call *calls;
    SSL_CTX *tls_context;
    struct link links[CONNECTION_SOCKETS];
    double connect_s; /* No attempt to connect begins before this time. */
};

static void call_end(struct link *self, struct call *call)
{
    const struct connection_options *options = self->owner->options;
    call->open = call->was_refused = false;
    call->link = NULL;
    options->ended(options->arg, call);
}

/* ---- libnghttp2's callbacks ---- */

static ssize_t request_read(nghttp2_session *session, int32_t stream, uint8_t *out, size_t len,
                            uint32_t *flags, nghttp2_data_source *source, void *self)
{
    struct call *call = source->ptr;
    len = MIN(len, call->request.len - call->sent);
    memcpy(out, call->request.data + call->sent, len);
    call->sent += len;
    if (call->sent == call->request.len)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)len;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *self)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call && strcmp((const char *)name, "grpc-status") == 0)
        call->status = (int)strtol((const char *)value, NULL, 10);
    else if (call && strcmp((const char *)name, "grpc-message") == 0)
        snprintf(call->message, sizeof(call->message), "%s", value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t len, void *self)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call)
        base_buf_put(&call->reply, data, len);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *self)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (!call)
        return 0;
    /* libnghttp2 gives this code also to the streams above a GOAWAY's last stream. */
    if (error == NGHTTP2_REFUSED_STREAM && !call->was_refused) {
        call->was_refused = true;
        call->link = NULL;
        return 0;
    }
    if (error != NGHTTP2_NO_ERROR && !*call->message)
        snprintf(call->message, sizeof(call->message), "%s", nghttp2_http2_strerror(error));
    call_end(self, call);
    return 0;
}

/* ---- the socket ---- */

static void session_open(struct link *self)
{
    nghttp2_session_callbacks *callbacks;
    BASE_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    BASE_ASSERT(nghttp2_session_client_new(&self->session, callbacks, self) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_settings_entry window = { NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES };
    nghttp2_submit_settings(self->session, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(self->session, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES);
}

/* The first write reports a refused connection, and starts the TLS handshake. */
static void socket_open(struct link *self)
{
    struct connection *owner = self->owner;
    int on = 1;
    self->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (self->fd < 0 || setsockopt(self->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0 ||
        setsockopt(self->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on)) < 0 ||
        bind(self->fd, (struct sockaddr *)&owner->source, sizeof(owner->source)) < 0 ||
        (connect(self->fd, (struct sockaddr *)&owner->target, sizeof(owner->target)) < 0 &&
         errno != EINPROGRESS))
        bench_must(base_status_errno(errno, owner->options->target));
    if (!owner->tls_context)
        return;
    self->tls = SSL_new(owner->tls_context);
    BASE_ASSERT(self->tls && SSL_set_fd(self->tls, self->fd));
    SSL_set_connect_state(self->tls);
}

static void disconnect(struct link *self, const char *why)
{
    struct connection *owner = self->owner;
    if (!self->has_answered)
        owner->connect_s = bench_now_s() + BACKOFF_S;
    self->has_answered = false;
    nghttp2_session_del(self->session);
    SSL_free(self->tls);
    close(self->fd);
    self->session = NULL;
    self->tls = NULL;
    base_buf_clear(&self->unsent);
    for (struct call *call = owner->calls; call < owner->calls + owner->options->calls; call++) {
        if (call->link != self)
            continue;
        call->status = BASE_UNAVAILABLE;
        snprintf(call->message, sizeof(call->message), "the connection ended: %s", why);
        call_end(self, call);
    }
}

/* Reads or writes. Returns the bytes moved, or 0 if it would block or has disconnected. */
static size_t transfer(struct link *self, bool writes, uint8_t *data, size_t len)
{
    ssize_t moved;
    errno = 0;
    if (self->tls)
        moved = writes ? SSL_write(self->tls, data, (int)len) : SSL_read(self->tls, data, (int)len);
    else
        moved = writes ? write(self->fd, data, len) : read(self->fd, data, len);
    if (moved > 0)
        return (size_t)moved;
    if (errno == EAGAIN) {
        self->socket_full = self->tls ? SSL_want_write(self->tls) : writes;
        return 0;
    }
    const char *why = errno ? strerror(errno) : ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    disconnect(self, why ? why : "the server closed it");
    return 0;
}

static void flush(struct link *self)
{
    struct base_buf *unsent = &self->unsent;
    self->socket_full = false;
    for (;;) {
        const uint8_t *frame;
        ssize_t len;
        while (unsent->len < UNSENT_BYTES &&
               (len = nghttp2_session_mem_send(self->session, &frame)) > 0)
            base_buf_put(unsent, frame, (size_t)len);
        size_t written = unsent->len ? transfer(self, true, unsent->data, unsent->len) : 0;
        if (!written)
            return;
        unsent->len -= written;
        memmove(unsent->data, unsent->data + written, unsent->len);
    }
}

static void call_start(struct connection *self, struct link *link, struct call *call)
{
    nghttp2_data_provider body = { .source.ptr = call, .read_callback = request_read };
    base_buf_clear(&call->reply);
    call->status = BASE_UNAVAILABLE;
    call->message[0] = '\0';
    call->open = true;
    call->link = link;
    call->sent = 0;
    self->headers[PATH_HEADER].value = (uint8_t *)call->method;
    self->headers[PATH_HEADER].valuelen = strlen(call->method);
    BASE_ASSERT(nghttp2_submit_request(link->session, NULL, self->headers, self->header_count,
                                       &body, call) > 0);
}

/* The link for new calls. NULL: all finish their calls after a GOAWAY, or the backoff lasts. */
static struct link *link_choose(struct connection *self)
{
    struct link *unused = NULL;
    for (size_t i = 0; i < CONNECTION_SOCKETS; i++) {
        struct link *link = &self->links[i];
        if (!link->session)
            unused = link;
        else if (nghttp2_session_check_request_allowed(link->session))
            return link;
    }
    if (!unused || bench_now_s() < self->connect_s)
        return NULL;
    unused->owner = self;
    socket_open(unused);
    session_open(unused);
    return unused;
}

static void connection_send(void *arg, struct pollfd *wanted)
{
    struct connection *self = arg;
    const struct connection_options *options = self->options;
    struct link *link = link_choose(self);
    for (struct call *call = self->calls; link && call < self->calls + options->calls; call++)
        if (!call->link && (call->open || options->next(options->arg, call)))
            call_start(self, link, call);
    for (size_t i = 0; i < CONNECTION_SOCKETS; i++) {
        link = &self->links[i];
        if (link->session)
            flush(link);
        if (link->session && !nghttp2_session_want_read(link->session))
            disconnect(link, "GOAWAY");
        wanted[i].fd = link->session ? link->fd : -1;
        wanted[i].events = link->socket_full ? POLLIN | POLLOUT : POLLIN;
    }
}

static void link_receive(struct link *self)
{
    uint8_t data[READ_BYTES];
    do {
        size_t len = transfer(self, false, data, sizeof(data));
        if (!len)
            return;
        self->has_answered = true;
        ssize_t used = nghttp2_session_mem_recv(self->session, data, len);
        if (used < 0)
            disconnect(self, nghttp2_strerror((int)used));
    } while (self->tls && SSL_has_pending(self->tls)); /* poll cannot see what OpenSSL holds */
}

static void connection_receive(void *arg)
{
    struct connection *self = arg;
    for (size_t i = 0; i < CONNECTION_SOCKETS; i++)
        if (self->links[i].session)
            link_receive(&self->links[i]);
}

/* ---- setup ---- */

static struct sockaddr_in address_parse(struct base_arena *arena, const char *text)
{
    struct sockaddr_in address = { .sin_family = AF_INET };
    char *host = base_arena_strdup(arena, text), *colon = strchr(host, ':');
    if (colon) {
        *colon = '\0';
        address.sin_port = htons((uint16_t)strtol(colon + 1, NULL, 10));
    }
    if (inet_pton(AF_INET, host, &address.sin_addr) != 1)
        bench_must(base_status_make(BASE_INVALID_ARGUMENT, "%s is no IPv4 address", host));
    return address;
}

static SSL_CTX *tls_context_new(const char *ca)
{
    static const uint8_t ALPN[] = { 2, 'h', '2' };
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    BASE_ASSERT(context && SSL_CTX_set_alpn_protos(context, ALPN, sizeof(ALPN)) == 0);
    if (!SSL_CTX_load_verify_locations(context, ca, NULL))
        bench_must(base_status_make(BASE_INVALID_ARGUMENT, "%s has no certificate", ca));
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1);
    return context;
}

static void header_add(struct connection *self, const char *name, const char *value)
{
    BASE_ASSERT(self->header_count < HEADERS_MAX);
    self->headers[self->header_count++] =
        (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                      NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE };
}

static void *connection_new(const struct connection_options *options)
{
    struct connection *self = base_calloc(1, sizeof(*self));
    struct base_arena *arena = &self->arena;
    self->options = options;
    self->target = address_parse(arena, options->target);
    self->source = address_parse(arena, options->source ? options->source : "0.0.0.0");
    self->calls = BASE_NEW_ARRAY(arena, struct call, options->calls);
    self->tls_context = options->ca ? tls_context_new(options->ca) : NULL;
    header_add(self, ":method", "POST");
    header_add(self, ":scheme", options->ca ? "https" : "http");
    header_add(self, ":path", "");
    header_add(self, ":authority", options->target);
    header_add(self, "te", "trailers");
    header_add(self, "content-type", "application/grpc");
    header_add(self, "user-agent", "bench_calls");
    header_add(self, "grpc-timeout", base_arena_printf(arena, "%dS", CALL_TIMEOUT_S));
    /* libnghttp2 keeps this header out of the HPACK table, so every call has the whole token. */
    if (options->token)
        header_add(self, "authorization", base_arena_printf(arena, "Bearer %s", options->token));
    return self;
}

static void connection_free(void *arg)
{
    struct connection *self = arg;
    for (size_t i = 0; i < CONNECTION_SOCKETS; i++) {
        if (self->links[i].session)
            disconnect(&self->links[i], "the client closed it");
        base_buf_free(&self->links[i].unsent);
    }
    for (size_t i = 0; i < self->options->calls; i++) {
        base_buf_free(&self->calls[i].request);
        base_buf_free(&self->calls[i].reply);
    }
    SSL_CTX_free(self->tls_context);
    base_arena_free(&self->arena);
    free(self);
}

const struct transport TRANSPORT_GRPC = { connection_new, connection_free, connection_send,
                                          connection_receive };

/* ---- messages ---- */

void call_set_message(struct call *call, const char *method, struct base_bytes message)
{
    uint32_t len = htonl((uint32_t)message.len);
    call->method = method;
    base_buf_clear(&call->request);
    base_buf_put_u8(&call->request, 0);
    base_buf_put(&call->request, &len, sizeof(len));
    base_buf_put_bytes(&call->request, message);
}

bool call_take_message(struct base_bytes *rest, struct base_bytes *message)
{
    uint32_t len;
    if (rest->len < CALL_PREFIX_BYTES)
        return false;
    memcpy(&len, rest->data + 1, sizeof(len));
    *message = base_bytes(rest->data + CALL_PREFIX_BYTES, ntohl(len));
    if (rest->data[0] != 0 || message->len > rest->len - CALL_PREFIX_BYTES)
        return false;
    *rest = base_bytes(message->data + message->len, rest->len - CALL_PREFIX_BYTES - message->len);
    return true;
}
