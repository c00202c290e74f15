/* tls_door.c: see tls_door.h. OpenSSL does TLS on the client's socket.
 *
 * Both sockets are watched edge-triggered: each run goes on until they block, so no event is lost.
 * The server's side is asked for room only while bytes wait for it. Otherwise each read of the
 * server would wake the thread. */
#include "tls_door.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/sanitizer.h"
#include "chassis/company.h"
#include "real/socket_peer.h"

enum { TURNS = 16 /* buffers carried before other clients have their turn */ };
enum { BLOCKED = -1, BROKEN = -2 }; /* instead of a number of bytes; 0: the end */

struct ch__tls_door {
    SSL_CTX *context, *company; /* company: NULL without its file */
    char *certificate, *key;
    char *authorities, *company_file; /* one of the two is NULL */
    uint64_t stamp;                   /* of all files, when they were read */
    unsigned char *spare;             /* a buffer, for the next that needs one */
};

/* One way through a pipe, and the bytes that one side has given and the other not yet taken. */
struct way {
    ssize_t (*take)(struct ch__tls_pipe *pipe, void *data, size_t len);
    ssize_t (*give)(struct ch__tls_pipe *pipe, const void *data, size_t len);
    ssize_t (*end)(struct ch__tls_pipe *pipe); /* passes the end on; 0: done */
    unsigned char *data;                       /* CH__TLS_HELD_MAX, or NULL */
    size_t at, len;
    bool ending, ended;
};

struct ch__tls_pipe {
    struct ch__tls_door *door;
    SSL *ssl;
    int client, server, poll; /* server: our end of the pair, -1 before it is opened */
    void *tag;
    bool asks_room;
    uint64_t taken;
    struct way in, out;
};

/* ---- the certificate ---- */

/* Changes whenever one of the files does, or who may read it. */
static uint64_t stamp_of(const struct ch__tls_door *door)
{
    const char *paths[] = { door->certificate, door->key,
                            door->authorities ? door->authorities : door->company_file };
    uint64_t stamp = 0;
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        struct stat file = { 0 };
        (void)!stat(paths[i], &file);
        const int64_t facts[] = { (int64_t)file.st_ino, file.st_size, file.st_ctim.tv_sec,
                                  file.st_ctim.tv_nsec };
        stamp = base_hash(facts, sizeof(facts), stamp);
    }
    return stamp;
}

static int choose_certificate(SSL *ssl, int *alert, void *arg)
{
    const struct ch__tls_door *door = arg;
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (name && door->company &&
        X509_check_host(SSL_CTX_get0_certificate(door->company), name, 0, 0, NULL) == 1)
        SSL_set_SSL_CTX(ssl, door->company);
    return SSL_TLSEXT_ERR_OK;
}

/* HTTP/2 is gRPC here. Whoever offers HTTP/1.1 too (curl, browsers) is no gRPC client, and wants
 * REST. */
static int choose_protocol(SSL *ssl, const unsigned char **chosen, unsigned char *chosen_len,
                           const unsigned char *offered, unsigned offered_len, void *arg)
{
    static const unsigned char ours[] = "\x08http/1.1\x02h2";
    return SSL_select_next_proto((unsigned char **)chosen, chosen_len, ours, sizeof(ours) - 1,
                                 offered, offered_len) == OPENSSL_NPN_NEGOTIATED
               ? SSL_TLSEXT_ERR_OK
               : SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* OpenSSL would ask at the terminal. */
static int no_password(char *out, int size, int writing, void *arg)
{
    return -1;
}

static struct base_status file_error(const char *what, const char *path)
{
    unsigned long error = ERR_peek_error();
    const char *reason =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    return base_status_make(BASE_INVALID_ARGUMENT, "%s %s: %s", what, path,
                            reason ? reason : "does not load");
}

static SSL_CTX *context_new(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    BASE_ASSERT(context != NULL);
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20"); /* of 1.2; 1.3 has no others */
    /* No resumption: connections last long, and the keys of tickets would have to be changed. */
    SSL_CTX_set_options(context,
                        SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                  SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, NULL);
    SSL_CTX_set_default_passwd_cb(context, no_password);
    return context;
}

/* *in_use stays as it is when the files do not load. */
static struct base_status context_load(struct ch__tls_door *door, const char *certificate,
                                       const char *key, SSL_CTX **in_use)
{
    SSL_CTX *context = context_new();
    struct base_status status = BASE_STATUS_OK;
    SSL_CTX_set_tlsext_servername_callback(context, choose_certificate);
    SSL_CTX_set_tlsext_servername_arg(context, door);
    ERR_clear_error();
    if (SSL_CTX_use_certificate_chain_file(context, certificate) != 1)
        status = file_error("certificate", certificate);
    else if (SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
        status = file_error("key", key);
    else if (door->authorities && SSL_CTX_load_verify_file(context, door->authorities) != 1)
        status = file_error("authorities", door->authorities);
    if (door->authorities) /* a machine that joins has no certificate: rpc/access.c limits it */
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    if (base_failed(status)) {
        SSL_CTX_free(context);
        return status;
    }
    SSL_CTX_free(*in_use); /* open connections hold it */
    *in_use = context;
    return status;
}

static struct base_status load(struct ch__tls_door *door)
{
    door->stamp = stamp_of(door); /* first: what changes while we read is read again */
    BASE_TRY(context_load(door, door->certificate, door->key, &door->context));
    if (door->company_file && (access(door->company_file, F_OK) == 0 || errno != ENOENT))
        return context_load(door, door->company_file, door->company_file, &door->company);
    SSL_CTX_free(door->company);
    door->company = NULL;
    return BASE_STATUS_OK;
}

struct base_status ch__tls_door_new(const char *certificate, const char *key,
                                    const char *authorities, struct ch__tls_door **out)
{
    struct ch__tls_door *door = base_calloc(1, sizeof(*door));
    door->certificate = base_strdup(certificate);
    door->key = base_strdup(key);
    const char *slash = strrchr(certificate, '/');
    if (authorities)
        door->authorities = base_strdup(authorities);
    else
        door->company_file = base_printf("%.*s" CH_COMPANY_FILE,
                                         slash ? (int)(slash + 1 - certificate) : 0, certificate);
    struct base_status status = load(door);
    /* A bad certificate of the company must not keep the agent from starting, because the agent
     * replaces it. The first renewal reports it. */
    if (base_failed(status) && door->context) {
        base_status_free(&status);
        door->stamp = 0;
    }
    if (base_failed(status))
        ch__tls_door_free(door);
    else
        *out = door;
    return status;
}

void ch__tls_door_free(struct ch__tls_door *door)
{
    if (!door)
        return;
    SSL_CTX_free(door->context);
    SSL_CTX_free(door->company);
    free(door->company_file);
    free(door->authorities);
    free(door->spare);
    free(door->certificate);
    free(door->key);
    free(door);
}

bool ch__tls_door_renew(struct ch__tls_door *door, struct base_status *status)
{
    if (stamp_of(door) == door->stamp)
        return false;
    *status = load(door);
    return true;
}

/* ---- the two sides ---- */

static ssize_t of_ssl(struct ch__tls_pipe *pipe, int result)
{
    if (result > 0)
        return result;
    switch (SSL_get_error(pipe->ssl, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return BLOCKED;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    default:
        return BROKEN;
    }
}

static ssize_t from_client(struct ch__tls_pipe *pipe, void *data, size_t len)
{
    ERR_clear_error();
    return of_ssl(pipe, SSL_read(pipe->ssl, data, (int)len));
}

static ssize_t to_client(struct ch__tls_pipe *pipe, const void *data, size_t len)
{
    ERR_clear_error();
    ssize_t given = of_ssl(pipe, SSL_write(pipe->ssl, data, (int)len));
    if (given > 0)
        pipe->taken += (uint64_t)given;
    return given == 0 ? BROKEN : given;
}

static ssize_t end_client(struct ch__tls_pipe *pipe)
{
    ERR_clear_error();
    int result = SSL_shutdown(pipe->ssl);
    if (result < 0)
        return of_ssl(pipe, result);
    shutdown(pipe->client, SHUT_WR);
    return 0;
}

/* A server that has closed its socket without reading all of it has ended too. */
static ssize_t from_server(struct ch__tls_pipe *pipe, void *data, size_t len)
{
    ssize_t got = recv(pipe->server, data, len, 0);
    return got >= 0 ? got : errno == EAGAIN || errno == EINTR ? BLOCKED : 0;
}

/* What the server does not want any more is dropped. The client may still be reading the reply. */
static ssize_t to_server(struct ch__tls_pipe *pipe, const void *data, size_t len)
{
    ssize_t given = send(pipe->server, data, len, MSG_NOSIGNAL);
    return given >= 0 ? given : errno == EAGAIN || errno == EINTR ? BLOCKED : (ssize_t)len;
}

static ssize_t end_server(struct ch__tls_pipe *pipe)
{
    shutdown(pipe->server, SHUT_WR);
    return 0;
}

/* ---- a client ---- */

static void watch(struct ch__tls_pipe *pipe, int op, int fd, uint32_t events)
{
    struct epoll_event event = { .events = events | EPOLLET, .data.ptr = pipe->tag };
    epoll_ctl(pipe->poll, op, fd, &event);
}

struct ch__tls_pipe *ch__tls_pipe_new(struct ch__tls_door *door, int client, int poll, void *tag)
{
    struct ch__tls_pipe *pipe = base_calloc(1, sizeof(*pipe));
    *pipe = (struct ch__tls_pipe){
        .door = door,
        .ssl = SSL_new(door->context),
        .client = client,
        .server = -1,
        .poll = poll,
        .tag = tag,
        .in = { .take = from_client, .give = to_server, .end = end_server },
        .out = { .take = from_server, .give = to_client, .end = end_client },
    };
    BASE_ASSERT(pipe->ssl != NULL && SSL_set_fd(pipe->ssl, client) == 1);
    SSL_set_accept_state(pipe->ssl);
    watch(pipe, EPOLL_CTL_MOD, client, EPOLLIN | EPOLLOUT | EPOLLRDHUP);
    return pipe;
}

void ch__tls_pipe_free(struct ch__tls_pipe *pipe)
{
    SSL_free(pipe->ssl);
    if (pipe->server >= 0)
        close(pipe->server);
    free(pipe->in.data);
    free(pipe->out.data);
    free(pipe);
}

static void buffer_get(struct ch__tls_door *door, struct way *way)
{
    if (way->data)
        return;
    way->data = door->spare ? door->spare : base_malloc(CH__TLS_HELD_MAX);
    door->spare = NULL;
}

static void buffer_put(struct ch__tls_door *door, struct way *way)
{
    if (way->at < way->len || !way->data)
        return;
    if (BASE_ASAN || door->spare)
        free(way->data);
    else
        door->spare = way->data;
    way->data = NULL;
}

bool ch__tls_pipe_greet(struct ch__tls_pipe *pipe, struct base_bytes *first)
{
    struct way *in = &pipe->in;
    ssize_t got = 1;
    buffer_get(pipe->door, in);
    while (in->len < CH__TLS_GREETING &&
           (got = from_client(pipe, in->data + in->len, CH__TLS_GREETING - in->len)) > 0)
        in->len += (size_t)got;
    /* A handshake ends with the client's word. Linux would acknowledge that after 40 ms, and some
     * clients (those with Nagle's algorithm) send their request only then. */
    if (in->len == 0 && SSL_is_init_finished(pipe->ssl))
        setsockopt(pipe->client, IPPROTO_TCP, TCP_QUICKACK, &(int){ 1 }, sizeof(int));
    *first = base_bytes(in->data, in->len);
    buffer_put(pipe->door, in);
    return got > 0 || got == BLOCKED;
}

static struct ch_identity identity_of(X509 *certificate)
{
    struct ch_certificate_facts facts;
    BIO *pem = BIO_new(BIO_s_mem());
    char *text;
    BASE_ASSERT(pem && PEM_write_bio_X509(pem, certificate) == 1);
    size_t len = (size_t)BIO_get_mem_data(pem, &text);
    bool good = base_status_drop(ch_certificate_read(base_bytes(text, len), &facts)) == BASE_OK;
    BIO_free(pem);
    return good ? facts.identity : (struct ch_identity){ 0 };
}

bool ch__tls_pipe_give_up(struct ch__tls_pipe *pipe, struct ch__http2_client *client)
{
    X509 *certificate = SSL_get0_peer_certificate(pipe->ssl);
    *client = (struct ch__http2_client){ .fd = fcntl(pipe->client, F_DUPFD_CLOEXEC, 0),
                                         .tls = pipe->ssl,
                                         .asked_for_certificate = pipe->door->authorities != NULL };
    if (client->fd < 0)
        return false;
    if (certificate)
        client->identity = identity_of(certificate);
    pipe->ssl = NULL;
    return true;
}

int ch__tls_pipe_open(struct ch__tls_pipe *pipe)
{
    int ends[2];
    if (!ch__socket_pair_for(pipe->client, ends))
        return -1;
    pipe->server = ends[0];
    watch(pipe, EPOLL_CTL_ADD, pipe->server, EPOLLIN);
    return ends[1];
}

/* ---- carrying ---- */

enum outcome {
    IDLE,      /* the sender has nothing more now */
    NO_ROOM,   /* the receiver takes nothing more now */
    TURN_OVER, /* there may be more, but others wait */
    ENDED,
    LOST, /* the client is gone */
};

/* Fills the buffer, then empties it, so that many small pieces cost the receiver one wake-up. */
static enum outcome carry(struct ch__tls_pipe *pipe, struct way *way)
{
    for (int turn = 0; turn < TURNS && !way->ended; turn++) {
        ssize_t got = 1;
        if (way->at == way->len && !way->ending) {
            buffer_get(pipe->door, way);
            way->at = way->len = 0;
            while (way->len < CH__TLS_HELD_MAX &&
                   (got = way->take(pipe, way->data + way->len, CH__TLS_HELD_MAX - way->len)) > 0)
                way->len += (size_t)got;
            way->ending = got == 0;
        }
        while (got != BROKEN && way->at < way->len) {
            ssize_t given = way->give(pipe, way->data + way->at, way->len - way->at);
            if (given < 0)
                return given == BLOCKED ? NO_ROOM : LOST;
            way->at += (size_t)given;
        }
        if (way->ending)
            got = way->end(pipe);
        if (got < 0)
            return got == BROKEN ? LOST : way->ending ? NO_ROOM : IDLE;
        way->ended = way->ending;
    }
    return way->ended ? ENDED : TURN_OVER;
}

bool ch__tls_pipe_run(struct ch__tls_pipe *pipe)
{
    enum outcome in = carry(pipe, &pipe->in);
    buffer_put(pipe->door, &pipe->in);
    enum outcome out = carry(pipe, &pipe->out);
    buffer_put(pipe->door, &pipe->out);
    if (in == LOST || out == LOST || (in == ENDED && out == ENDED))
        return false;
    /* To ask again is to be told again: that is how a pipe gets its next turn. */
    bool again = in == TURN_OVER || out == TURN_OVER, asks_room = again || in == NO_ROOM;
    if (again || asks_room != pipe->asks_room)
        watch(pipe, EPOLL_CTL_MOD, pipe->server, EPOLLIN | (asks_room ? EPOLLOUT : 0));
    pipe->asks_room = asks_room;
    return true;
}

uint64_t ch__tls_pipe_taken(const struct ch__tls_pipe *pipe)
{
    return pipe->taken;
}
