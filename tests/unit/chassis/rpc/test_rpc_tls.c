/* gRPC and HTTP/1.1 over TLS on one port, and what clients may not do there. The clients are gRPC C
 * core's own and OpenSSL's, with a certificate that the openssl program makes. */
#include <arpa/inet.h>
#include <grpc/byte_buffer_reader.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "chassis/http.h"
#include "chassis/trouble.h"
#include "real/client_shares.h"
#include "real/transport_grpc_int.h"
#include "rpc_echo.h"

#ifdef __SANITIZE_THREAD__
enum { LARGE = 5 << 20 }; /* more would hold the loop for seconds */
#else
enum { LARGE = 50 << 20 };
#endif
enum { LARGE_MAX = LARGE + (1 << 20) };

/* ---- the server ---- */

static char folder[] = "/tmp/test_rpc_tls.XXXXXX", certificate[64], key[64];

static void certificate_make(const char *name, const char *certificate_file, const char *key_file)
{
    char command[400];
    snprintf(command, sizeof(command),
             "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 "
             "-subj /CN=%s -addext subjectAltName=IP:127.0.0.1 -keyout %s -out %s 2>/dev/null",
             name, key_file, certificate_file);
    cr_assert(system(command) == 0);
}

static CH_WAITS void echo_body(void *self, const struct ch_http_request *request,
                               struct ch_http_reply *reply)
{
    reply->code = 200;
    reply->content_type = "text/plain";
    base_buf_put(&reply->body, request->body.data, request->body.len);
}

static const struct ch_http_handler echo_handler = { .handle = echo_body,
                                                     .body_bytes_max = LARGE_MAX };

static CH_WAITS void serve(struct echo *t)
{
    cr_assert(mkdtemp(folder) != NULL);
    snprintf(certificate, sizeof(certificate), "%s/cert.pem", folder);
    snprintf(key, sizeof(key), "%s/key.pem", folder);
    certificate_make("first", certificate, key);
    t->server_options = (struct ch_server_options){ .http = &echo_handler,
                                                    .message_bytes_max = LARGE_MAX,
                                                    .tls_certificate = certificate,
                                                    .tls_key = key };
    echo_serve(t, "127.0.0.1:0");
}

static void clean(void)
{
    unlink(certificate);
    unlink(key);
    rmdir(folder);
}

/* ---- gRPC's client: one call, on a helper thread ---- */

struct call_job {
    const char *address;
    struct base_bytes payload;
    int64_t wait_ms;
    grpc_status_code code;
    char peer[64];
    size_t answered;
};

static void call_answer(struct call_job *job, grpc_byte_buffer *buffer)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message = NULL;
    grpc_byte_buffer_reader reader;
    grpc_byte_buffer_reader_init(&reader, buffer);
    grpc_slice all = grpc_byte_buffer_reader_readall(&reader);
    OK(ch_proto_decode(&strata__test__v1__echo_reply__descriptor,
                       base_bytes(GRPC_SLICE_START_PTR(all), GRPC_SLICE_LENGTH(all)), &arena,
                       &message));
    const EchoReply *reply = (EchoReply *)message;
    snprintf(job->peer, sizeof(job->peer), "%.*s", BASE_FMT(ch_bytes_of(reply->peer)));
    job->answered = reply->payload.len;
    cr_assert(reply->payload.len == job->payload.len &&
              (job->payload.len == 0 ||
               memcmp(reply->payload.data, job->payload.data, job->payload.len) == 0));
    grpc_slice_unref(all);
    grpc_byte_buffer_reader_destroy(&reader);
    base_arena_free(&arena);
}

static void call(void *arg)
{
    struct call_job *job = arg;
    struct base_buf encoded = { 0 };
    char pem[4096];
    FILE *file = fopen(certificate, "r");
    pem[fread(pem, 1, sizeof(pem) - 1, file)] = '\0';
    fclose(file);
    grpc_channel_credentials *trust = grpc_ssl_credentials_create(pem, NULL, NULL, NULL);
    grpc_arg arg_max = { .type = GRPC_ARG_INTEGER,
                         .key = GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH,
                         .value.integer = -1 };
    grpc_channel_args args = { 1, &arg_max };
    grpc_channel *channel = grpc_channel_create(job->address, trust, &args);
    grpc_completion_queue *queue = grpc_completion_queue_create_for_next(NULL);
    EchoRequest request;
    strata__test__v1__echo_request__init(&request);
    request.payload = ch_data_of(job->payload);
    request.wait_ms = job->wait_ms;
    ch_proto_encode(&request.base, &encoded);
    grpc_byte_buffer *out = ch__message_of(base_buf_bytes(&encoded)), *in = NULL;
    grpc_call *call = grpc_channel_create_call(
        channel, NULL, GRPC_PROPAGATE_DEFAULTS, queue,
        grpc_slice_from_static_string("/strata.test.v1.Echo/Say"), NULL,
        gpr_time_add(gpr_now(GPR_CLOCK_REALTIME), gpr_time_from_seconds(60, GPR_TIMESPAN)), NULL);
    grpc_metadata_array initial, trailing;
    grpc_metadata_array_init(&initial);
    grpc_metadata_array_init(&trailing);
    grpc_slice details;
    const grpc_op ops[] = {
        { .op = GRPC_OP_SEND_INITIAL_METADATA },
        { .op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = out },
        { .op = GRPC_OP_SEND_CLOSE_FROM_CLIENT },
        { .op = GRPC_OP_RECV_INITIAL_METADATA,
          .data.recv_initial_metadata.recv_initial_metadata = &initial },
        { .op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &in },
        { .op = GRPC_OP_RECV_STATUS_ON_CLIENT,
          .data.recv_status_on_client = { .trailing_metadata = &trailing,
                                          .status = &job->code,
                                          .status_details = &details } },
    };
    cr_assert(grpc_call_start_batch(call, ops, 6, NULL, NULL) == GRPC_CALL_OK);
    grpc_completion_queue_next(queue, gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
    if (job->code == GRPC_STATUS_OK)
        call_answer(job, in);
    else
        fprintf(stderr, "%.*s\n", (int)GRPC_SLICE_LENGTH(details), GRPC_SLICE_START_PTR(details));
    if (in)
        grpc_byte_buffer_destroy(in);
    grpc_byte_buffer_destroy(out);
    grpc_slice_unref(details);
    grpc_metadata_array_destroy(&initial);
    grpc_metadata_array_destroy(&trailing);
    grpc_call_unref(call);
    grpc_channel_destroy(channel);
    grpc_channel_credentials_release(trust);
    grpc_completion_queue_shutdown(queue);
    while (grpc_completion_queue_next(queue, gpr_inf_future(GPR_CLOCK_REALTIME), NULL).type !=
           GRPC_QUEUE_SHUTDOWN)
        continue;
    grpc_completion_queue_destroy(queue);
    base_buf_free(&encoded);
}

/* ---- OpenSSL's client, blocking ---- */

struct client {
    int fd;
    SSL_CTX *context;
    SSL *ssl;
};

static int connect_from(const char *source, const char *address)
{
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) },
                       from = { .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(source) };
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(fd >= 0 && bind(fd, (struct sockaddr *)&from, sizeof(from)) == 0 &&
              connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0);
    return fd;
}

/* False: no handshake. */
static bool client_greet(struct client *client, int version_max)
{
    static const unsigned char alpn[] = "\x02h2\x08http/1.1"; /* as curl */
    client->context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_max_proto_version(client->context, version_max);
    if (version_max == TLS1_1_VERSION)
        SSL_CTX_set_cipher_list(client->context, "ALL:@SECLEVEL=0");
    SSL_CTX_set_alpn_protos(client->context, alpn, sizeof(alpn) - 1);
    client->ssl = SSL_new(client->context);
    SSL_set_fd(client->ssl, client->fd);
    return SSL_connect(client->ssl) == 1;
}

static bool client_open(struct client *client, const char *address, int version_max)
{
    client->fd = connect_from("127.0.0.1", address);
    return client_greet(client, version_max);
}

static void client_close(struct client *client)
{
    SSL_free(client->ssl);
    SSL_CTX_free(client->context);
    close(client->fd);
}

static void client_write(struct client *client, const void *data, size_t len, size_t step)
{
    for (size_t at = 0; at < len; at += step)
        cr_assert(SSL_write(client->ssl, (const char *)data + at,
                            (int)(len - at < step ? len - at : step)) > 0);
}

static void client_ask(struct client *client, const char *body, size_t step)
{
    char request[200];
    int len = snprintf(request, sizeof(request),
                       "POST /x HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n%s", strlen(body),
                       body);
    client_write(client, request, (size_t)len, step);
}

/* Reads until `text` has come. */
static bool client_expect(struct client *client, const char *text)
{
    char answer[4096];
    size_t got = 0;
    int n;
    while (got < sizeof(answer) - 1 &&
           (n = SSL_read(client->ssl, answer + got, (int)(sizeof(answer) - 1 - got))) > 0) {
        got += (size_t)n;
        answer[got] = '\0';
        if (strstr(answer, text))
            return true;
    }
    return false;
}

struct job {
    const char *address;
    char text[200];
    struct client client;
    size_t count;
    bool ok;
};

static void http_small(void *arg)
{
    struct job *job = arg;
    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        struct client client;
        const unsigned char *protocol;
        unsigned len;
        cr_assert(client_open(&client, job->address, version));
        SSL_get0_alpn_selected(client.ssl, &protocol, &len);
        cr_assert(len == 8 && memcmp(protocol, "http/1.1", 8) == 0);
        client_ask(&client, "in one piece", 1000);
        cr_assert(client_expect(&client, "in one piece"));
        client_ask(&client, "byte by byte", 1);
        cr_assert(client_expect(&client, "byte by byte"));
        client_close(&client);
        cr_assert(client_open(&client, job->address, version));
        client_ask(&client, "then the end", 1);
        SSL_shutdown(client.ssl);
        cr_assert(client_expect(&client, "then the end"), "a client's end cost it its reply");
        client_close(&client);
    }
    struct client old;
    cr_assert(!client_open(&old, job->address, TLS1_1_VERSION));
    client_close(&old);
}

/* Both protocols are served on one port, to clients of TLS 1.2 and 1.3, and the server learns who
 * they are. */
RPC_TEST_REAL(both_over_tls)
{
    serve(t);
    struct call_job hello = { .address = ch_server_address(t->server),
                              .payload = base_bytes_str("hello") };
    ch_offload(t->env, call, &hello);
    cr_assert(hello.code == GRPC_STATUS_OK && hello.answered == 5);
    cr_assert(strncmp(hello.peer, "127.0.0.1:", 10) == 0, "peer %s", hello.peer);
    struct job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, http_small, &job);
    clean();
}

static void endless_header(void *arg)
{
    /* The settings, and a HEADERS frame that begins a value of 256 MiB. */
    static const char begin[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
                                "\0\0\0\4\0\0\0\0\0"
                                "\0\0\10\1\0\0\0\0\1"
                                "\0\1a\x7f\xff\xff\xff\x7f";
    static const char continuation[] = "\0\0\1\11\0\0\0\0\1x";
    struct job *job = arg;
    struct client client;
    char answer[100];
    cr_assert(client_open(&client, job->address, TLS1_3_VERSION));
    setsockopt(client.fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ 20 }, sizeof(struct timeval));
    client_write(&client, begin, sizeof(begin) - 1, 7);
    for (int i = 0; i < 100; i++)
        SSL_write(client.ssl, continuation, sizeof(continuation) - 1);
    int got;
    while ((got = SSL_read(client.ssl, answer, sizeof(answer))) > 0)
        continue;
    job->ok = SSL_get_error(client.ssl, got) != SSL_ERROR_WANT_READ;
    client_close(&client);
}

/* Anybody may send a header that never ends. So the server hangs up. */
RPC_TEST_REAL(endless_headers_are_cut)
{
    serve(t);
    struct job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, endless_header, &job);
    cr_assert(job.ok);
    clean();
}

/* ---- large ---- */

static void *noise(void)
{
    uint8_t *data = malloc(LARGE);
    for (uint32_t i = 0, x = 1; i < LARGE; i++) {
        x = x * 1664525 + 1013904223;
        data[i] = (uint8_t)(x >> 24);
    }
    return data;
}

static void http_large_ask(void *arg)
{
    struct job *job = arg;
    uint8_t *body = noise();
    char head[100];
    int len = snprintf(
        head, sizeof(head),
        "POST /x HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: %d\r\n\r\n", LARGE);
    cr_assert(client_open(&job->client, job->address, TLS1_3_VERSION));
    client_write(&job->client, head, (size_t)len, 1000);
    client_write(&job->client, body, LARGE, 1 << 20);
    free(body);
}

static void http_large_read(void *arg)
{
    struct job *job = arg;
    uint8_t *body = noise(), *answer = malloc(LARGE_MAX);
    size_t got = 0;
    int n;
    while ((n = SSL_read(job->client.ssl, answer + got, (int)(LARGE_MAX - got))) > 0)
        got += (size_t)n;
    cr_assert(SSL_get_error(job->client.ssl, n) == SSL_ERROR_ZERO_RETURN, "no close_notify");
    cr_assert(got > LARGE && memcmp(answer + got - LARGE, body, LARGE) == 0, "%zu bytes", got);
    client_close(&job->client);
    free(answer);
    free(body);
}

/* Large messages go both ways unharmed. While one client does not read its reply, others are
 * served, and it gets all of it when it does. */
RPC_TEST_REAL(large_over_tls)
{
    serve(t);
    struct job slow = { .address = ch_server_address(t->server) };
    ch_offload(t->env, http_large_ask, &slow);
    void *data = noise();
    struct call_job large = { .address = slow.address, .payload = base_bytes(data, LARGE) };
    ch_offload(t->env, call, &large);
    cr_assert(large.code == GRPC_STATUS_OK && large.answered == LARGE);
    free(data);
    ch_offload(t->env, http_large_read, &slow);
    clean();
}

/* ---- many, and slow ones ---- */

enum { MANY = 500 };

static void http_many(void *arg)
{
    struct job *job = arg;
    static struct client clients[MANY];
    char text[32];
    for (int i = 0; i < MANY; i++) {
        cr_assert(client_open(&clients[i], job->address, TLS1_3_VERSION));
        snprintf(text, sizeof(text), "number %d.", i);
        client_ask(&clients[i], text, 1000);
    }
    for (int i = 0; i < MANY; i++) {
        snprintf(text, sizeof(text), "number %d.", i);
        cr_assert(client_expect(&clients[i], text));
    }
    for (int i = 0; i < MANY; i++)
        client_close(&clients[i]);
}

/* Many connections at once are all served. */
RPC_TEST_REAL(many_over_tls)
{
    serve(t);
    struct job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, http_many, &job);
    clean();
}

enum { SILENT, HALF_A_HELLO, HANDSHAKE_ONLY, HALF_A_PREFACE, STAGES };

static void stall(void *arg)
{
    struct job *job = arg;
    struct client clients[STAGES] = { 0 };
    struct pollfd ends[STAGES];
    for (int i = 0; i < STAGES; i++) {
        if (i < HANDSHAKE_ONLY)
            clients[i].fd = connect_from("127.0.0.1", job->address);
        else
            cr_assert(client_open(&clients[i], job->address, TLS1_3_VERSION));
        ends[i] = (struct pollfd){ .fd = clients[i].fd, .events = POLLIN };
    }
    cr_assert_eq(write(clients[HALF_A_HELLO].fd, "\x16\x03\x01\x01\x00\x01", 6), 6);
    client_write(&clients[HALF_A_PREFACE], "PR", 2, 2);
    for (int i = 0; i < STAGES; i++) {
        char byte;
        cr_assert_eq(poll(&ends[i], 1, 30000), 1, "stage %d is not ended", i);
        cr_assert(recv(clients[i].fd, &byte, 1, 0) <= 0, "stage %d", i);
        client_close(&clients[i]);
    }
}

/* A client that stops before it has said what it wants is sent away, at whatever stage. */
RPC_TEST_REAL(stalled_clients_end)
{
    serve(t);
    struct job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, stall, &job);
    clean();
}

/* ---- what else clients see ---- */

static void http_plain(void *arg)
{
    struct job *job = arg;
    int fd = connect_from("127.0.0.1", job->address);
    cr_assert_eq(write(fd, "GET / HTTP/1.1\r\nHost: a\r\n\r\n", 27), 27);
    size_t got = 0;
    ssize_t n;
    while ((n = read(fd, job->text + got, sizeof(job->text) - 1 - got)) > 0)
        got += (size_t)n;
    cr_assert_eq(n, 0);
    close(fd);
}

/* Who speaks plainly to a TLS port is told so. */
RPC_TEST_REAL(plain_client_of_a_tls_port)
{
    serve(t);
    struct job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, http_plain, &job);
    cr_assert(strstr(job.text, "400") && strstr(job.text, "This port speaks TLS"), "%s", job.text);
    struct base_status status;
    echo_connect(t);
    struct ch_call_options options = { .deadline = ch_in(t->env, 2 * CH_S) };
    cr_assert(!echo_call(t, ECHO_METHOD(SAY), echo_request(t, "x"), &options, &status));
    cr_assert(status.code == BASE_UNAVAILABLE, "%s", base_status_text(&status));
    base_status_free(&status);
    clean();
}

/* Puts the name on the server's certificate into job->text. */
static void name_on_certificate(void *arg)
{
    struct job *job = arg;
    struct client client;
    cr_assert(client_open(&client, job->address, TLS1_3_VERSION));
    X509_NAME_get_text_by_NID(X509_get_subject_name(SSL_get0_peer_certificate(client.ssl)),
                              NID_commonName, job->text, sizeof(job->text));
    client_close(&client);
}

static CH_WAITS void wait_for_trouble(struct echo *t, struct job *job, bool there)
{
    for (bool found = !there; found != there;) {
        struct base_buf text = { 0 };
        ch_offload(t->env, name_on_certificate, job);
        ch_trouble_text(t->env, &text);
        found = text.len > 0;
        base_buf_free(&text);
        cr_assert(!there || strcmp(job->text, "first") == 0);
    }
}

static void ask_open(void *arg)
{
    struct job *job = arg;
    if (!job->client.ssl)
        cr_assert(client_open(&job->client, job->address, TLS1_3_VERSION));
    client_ask(&job->client, "still there", 1000);
    cr_assert(client_expect(&job->client, "still there"));
}

/* A new certificate serves new clients without a restart, and old connections go on. The files are
 * replaced one after the other: while they do not fit, the old certificate stays, and the server
 * says why. */
RPC_TEST_REAL(certificate_replaced)
{
    char second[80], second_key[80];
    serve(t);
    struct job old = { .address = ch_server_address(t->server) }, job = old;
    ch_offload(t->env, ask_open, &old);
    snprintf(second, sizeof(second), "%s.new", certificate);
    snprintf(second_key, sizeof(second_key), "%s.new", key);
    certificate_make("second", second, second_key);
    cr_assert_eq(rename(second, certificate), 0);
    wait_for_trouble(t, &job, true);
    cr_assert_eq(rename(second_key, key), 0);
    wait_for_trouble(t, &job, false);
    ch_offload(t->env, name_on_certificate, &job);
    cr_assert_str_eq(job.text, "second");
    ch_offload(t->env, ask_open, &old);
    client_close(&old.client);
    clean();
}

/* A certificate that does not load is an error of the start, which names the file. */
RPC_TEST_REAL(certificate_missing)
{
    struct ch_server *server;
    struct ch_server_options options = { .address = "127.0.0.1:0",
                                         .tls_certificate = "/nowhere/cert.pem",
                                         .tls_key = "/nowhere/key.pem" };
    OK(ch_server_new(t->env, &options, &server));
    FAILS_WITH(BASE_INVALID_ARGUMENT, "/nowhere/cert.pem: No such file", ch_server_start(server));
    ch_server_stop(server, 0);
}

/* ---- limits ---- */

enum { FILES = 1600, SHARE = FILES / 4 / 4 }; /* a share of a fourth: client_shares.h */

struct crowd {
    const char *address, *source; /* the clients' own address */
    const char *hello;            /* what each connection says before it falls silent */
    bool tls;
};

/* Whether a new client gets an answer. */
static bool served(const struct crowd *crowd, const char *source)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    struct client client = { .fd = connect_from(source, crowd->address) };
    char byte;
    bool ok;
    if (crowd->tls) {
        ok = client_greet(&client, TLS1_3_VERSION);
    } else {
        (void)!write(client.fd, request, sizeof(request) - 1);
        ok = read(client.fd, &byte, 1) == 1;
    }
    client_close(&client);
    return ok;
}

static void fill(const struct crowd *crowd, const char *source, int fds[SHARE])
{
    for (int i = 0; i < SHARE; i++) {
        fds[i] = connect_from(source, crowd->address);
        (void)!write(fds[i], crowd->hello, strlen(crowd->hello));
    }
}

static void drop(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        close(fds[i]);
}

static void one_takes_all(void *arg)
{
    const struct crowd *crowd = arg;
    int fds[SHARE];
    fill(crowd, crowd->source, fds);
    cr_assert(!served(crowd, crowd->source), "a client got more than its share");
    cr_assert(served(crowd, "127.0.0.9"), "one client has taken all connections");
    drop(fds, SHARE);
    while (!served(crowd, crowd->source))
        continue;
}

static void many_take_all(void *arg)
{
    const struct crowd *crowd = arg;
    int fds[4][SHARE];
    fill(crowd, "127.0.0.5", fds[0]);
    fill(crowd, "127.0.0.6", fds[1]);
    fill(crowd, "127.0.0.7", fds[2]);
    fill(crowd, "127.0.0.8", fds[3]);
    cr_assert(served(crowd, "127.0.0.9"), "silent connections keep others out");
    drop(fds[0], 4 * SHARE);
}

static void files_limit(void)
{
    const struct rlimit limit = { FILES, FILES };
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
}

/* A client address gets its share of the connections and no more, so another still gets in. What it
 * closes it may open again. When several take everything, silent ones make way. */
RPC_TEST_REAL(shares_over_tls)
{
    files_limit();
    serve(t);
    struct crowd crowd = { ch_server_address(t->server), "127.0.0.1", "", true };
    ch_offload(t->env, one_takes_all, &crowd);
    ch_offload(t->env, many_take_all, &crowd);
    clean();
}

/* The same on a plain port, also for connections that gRPC or the HTTP server owns by then. */
RPC_TEST_REAL(shares_of_a_plain_port)
{
    files_limit();
    t->server_options.http = &echo_handler;
    echo_serve(t, NULL);
    const char *address = ch_server_address(t->server);
    struct crowd silent = { address, "127.0.0.1", "", false },
                 grpc = { address, "127.0.0.2", "PRI ", false },
                 http = { address, "127.0.0.3", "GET ", false };
    ch_offload(t->env, one_takes_all, &silent);
    ch_offload(t->env, one_takes_all, &grpc);
    ch_offload(t->env, one_takes_all, &http);
    ch_offload(t->env, many_take_all, &silent);
}

/* The connections of one address count against no other. Nothing connects here. */
Test(client_shares, addresses_are_counted_apart)
{
    struct ch__shares shares;
    ch__shares_init(&shares, CH__SHARE, 1);
    struct sockaddr_storage client = { .ss_family = AF_INET };
    struct in_addr *address = &((struct sockaddr_in *)&client)->sin_addr;
    int held = socket(AF_INET, SOCK_STREAM, 0), next = socket(AF_INET, SOCK_STREAM, 0);
    address->s_addr = htonl(INADDR_LOOPBACK);
    cr_assert_eq(ch__shares_take(&shares, held, &client), CH__ROOM);
    cr_assert_eq(ch__shares_take(&shares, next, &client), CH__NO_SHARE);
    size_t refused = 0;
    for (uint32_t i = 1; i <= 100000; i++) {
        address->s_addr = htonl(INADDR_LOOPBACK + i);
        refused += ch__shares_take(&shares, next, &client) != CH__ROOM;
    }
    cr_assert_eq(refused, 0, "%zu addresses without a connection were refused", refused);
    ch__shares_free(&shares);
    close(held);
    close(next);
}

/* ---- stop ---- */

struct stop_call {
    struct echo *t;
    struct call_job job;
};

static void call_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct stop_call *slow = arg;
    ch_offload(slow->t->env, call, &slow->job);
}

/* A graceful stop lets a running call finish, and its reply reaches the client through TLS. */
RPC_TEST_REAL(stop_over_tls)
{
    struct ch_gate gate;
    serve(t);
    char *address = base_arena_strdup(&t->arena, ch_server_address(t->server));
    void *data = noise();
    struct stop_call slow = {
        t, { .address = address, .payload = base_bytes(data, LARGE), .wait_ms = 300 }
    };
    ch_gate_init(&gate, t->env, "calls");
    OK(ch_gate_spawn(&gate, "call", call_fiber, &slow));
    ECHO_AWAIT(t, t->calls == 1);
    echo_stop_server(t, 30 * CH_S);
    ch_gate_join_always(&gate);
    cr_assert(slow.job.code == GRPC_STATUS_OK && slow.job.answered == LARGE);
    free(data);
    clean();
}
