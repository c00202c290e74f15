/* One port for gRPC and HTTP/1.1, real sockets only. */
#include <arpa/inet.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "chassis/http.h"
#include "rpc_echo.h"

static CH_WAITS void hello(void *self, const struct ch_http_request *request,
                           struct ch_http_reply *reply)
{
    reply->code = 200;
    reply->content_type = "text/plain";
    base_buf_printf(&reply->body, "%s %s %zu", request->method, request->path, request->body.len);
}

static const struct ch_http_handler hello_handler = { .handle = hello };

static int connect_to(const char *address)
{
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0)
        abort();
    return fd;
}

struct http_job {
    const char *address;
    char answer[4096];
    bool in_pieces, early;
};

/* Blocking, on a helper thread. */
static void http_get(void *arg)
{
    struct http_job *job = arg;
    static const char request[] =
        "POST /v1/x HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello";
    int fd = connect_to(job->address);
    size_t len = sizeof(request) - 1, step = job->in_pieces ? 1 : len, got = 0;
    for (size_t at = 0; at < len; at += step)
        if (write(fd, request + at, step) != (ssize_t)step)
            abort();
    ssize_t n;
    while ((n = read(fd, job->answer + got, sizeof(job->answer) - 1 - got)) > 0)
        got += (size_t)n;
    job->answer[got] = '\0';
    close(fd);
}

static CH_WAITS void check_http(struct echo *t, bool in_pieces)
{
    struct http_job job = { .address = ch_server_address(t->server), .in_pieces = in_pieces };
    ch_offload(t->env, http_get, &job);
    cr_assert(strstr(job.answer, "200 OK") && strstr(job.answer, "POST /v1/x 5"), "%s", job.answer);
}

/* Both protocols are served on one port, and gRPC's message limit there is ours (10 MiB), not
 * gRPC's default of 4 MiB. */
RPC_TEST_REAL(both_on_one_port)
{
    struct base_status status;
    t->server_options.http = &hello_handler;
    echo_connect(t);
    check_http(t, false);
    check_http(t, true);
    EchoReply *reply = echo_call(t, ECHO_METHOD(SAY), echo_request(t, "hi"), NULL, &status);
    cr_assert(reply, "%s", base_status_text(&status));
    cr_assert(strncmp((char *)reply->peer.data, "127.0.0.1:", 10) == 0, "peer %.*s",
              BASE_FMT(ch_bytes_of(reply->peer)));
    EchoRequest *large = echo_request(t, "large");
    large->payload = ch_data_of(base_bytes(base_arena_calloc(&t->arena, 1, 10 << 20), 10 << 20));
    reply = echo_call(t, ECHO_METHOD(SAY), large, NULL, &status);
    cr_assert(reply, "%s", base_status_text(&status));
    cr_assert_eq(reply->payload.len, (size_t)10 << 20);
    large->payload = ch_data_of(base_bytes(base_arena_calloc(&t->arena, 1, 11 << 20), 11 << 20));
    reply = echo_call(t, ECHO_METHOD(SAY), large, NULL, &status);
    cr_assert(!reply && status.code == BASE_RESOURCE_EXHAUSTED, "%s", base_status_text(&status));
    base_status_free(&status);
}

/* Connections that say nothing, or stop in the middle of the first word, hold up nobody. */
RPC_TEST_REAL(silent_connections_hold_nobody)
{
    struct base_status status;
    int fds[200];
    t->server_options.http = &hello_handler;
    echo_connect(t);
    for (int i = 0; i < 200; i++) {
        fds[i] = connect_to(ch_server_address(t->server));
        if (i % 2)
            cr_assert_eq(write(fds[i], "PR", 2), 2);
        if (i % 3 == 0)
            shutdown(fds[i], SHUT_WR);
    }
    check_http(t, false);
    EchoReply *reply = echo_call(t, ECHO_METHOD(SAY), echo_request(t, "hi"), NULL, &status);
    cr_assert(reply, "%s", base_status_text(&status));
    for (int i = 0; i < 200; i++)
        close(fds[i]);
    check_http(t, true);
}

enum { FILES = 300 };

/* Leaves one descriptor: the client has it, so the server cannot accept. */
static void get_without_descriptors(void *arg)
{
    struct http_job *job = arg;
    int fds[FILES], count = 0;
    while ((fds[count] = dup(2)) >= 0)
        count++;
    close(fds[--count]);
    struct pollfd client = { .fd = connect_to(job->address), .events = POLLIN };
    if (write(client.fd, "GET / HTTP/1.1\r\nHost: a\r\n\r\n", 27) != 27)
        abort();
    job->early = poll(&client, 1, 50) == 1;
    while (count > 0)
        close(fds[--count]);
    job->answer[read(client.fd, job->answer, sizeof(job->answer) - 1)] = '\0';
    close(client.fd);
}

/* A client that comes when the server has no descriptors left is served once it has some. */
RPC_TEST_REAL(out_of_descriptors)
{
    const struct rlimit limit = { FILES, FILES };
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    t->server_options.http = &hello_handler;
    echo_serve(t, NULL);
    struct http_job job = { .address = ch_server_address(t->server) };
    ch_offload(t->env, get_without_descriptors, &job);
    cr_assert(!job.early && strstr(job.answer, "200 OK"), "%s", job.answer);
}
