/* HTTP: requests reach a fiber whole and within their limits, replies come back, and nothing a
 * client sends costs more than itself. The client here is plain sockets on a helper thread, so
 * that every byte is the test's own. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zlib.h>

#include "http/http_int.h"
#include "ok.h"

enum { BODY_MAX = 100000, HUGE_BYTES = 32 << 20 };

/* ---- the client ---- */

struct client {
    const char *address;
    struct base_buf request, reply;
};

/* Connects from 127.0.0.HOST. */
static int dial(const char *address, uint32_t host)
{
    struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(127 << 24 | host) };
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1)) };
    struct timeval limit = { .tv_sec = 20 };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    inet_pton(AF_INET, "127.0.0.1", &to.sin_addr);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    if (bind(fd, (struct sockaddr *)&from, sizeof(from)) != 0)
        abort();
    return connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 ? fd : -1;
}

/* Sends all, reads until the server closes. */
static void exchange(void *arg)
{
    struct client *client = arg;
    int fd = dial(client->address, 1);
    ssize_t n;
    for (size_t sent = 0; sent < client->request.len; sent += (size_t)n) {
        n = send(fd, client->request.data + sent, client->request.len - sent, MSG_NOSIGNAL);
        if (n <= 0)
            break;
    }
    while ((n = read(fd, base_buf_extend(&client->reply, 65536), 65536)) > 0)
        client->reply.len -= 65536 - (size_t)n;
    client->reply.len -= 65536;
    base_buf_put_u8(&client->reply, 0);
    close(fd);
}

/* ---- the server ---- */

static const struct ch_http_allowed allowed = { "db.example,other.example",
                                                "http://localhost:8080,https://admin.example" };
static bool stopping; /* "/slow" answers a while after this is set */

static void echo(void *self, const struct ch_http_request *request, struct ch_http_reply *reply)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = self;
    if (strcmp(request->path, "/slow") == 0) {
        while (!stopping)
            (void)ch_sleep_until(env, ch_in(env, CH_MS));
        (void)ch_sleep_until(env, ch_in(env, 10 * CH_MS));
    }
    if (strcmp(request->path, "/nothing") == 0)
        return;
    if (strcmp(request->path, "/huge") == 0) { /* more than sockets take */
        memset(base_buf_extend(&reply->body, HUGE_BYTES), 'x', HUGE_BYTES);
    } else if (strcmp(request->path, "/large") == 0) {
        for (int i = 0; i < 5000; i++)
            base_buf_printf(&reply->body, "line %d\n", i % 10);
    } else {
        const char *q = ch_http_query(request, "q");
        base_buf_printf(&reply->body, "%s %s q=%s type=%s len=%zu:%.*s", request->method,
                        request->path, q ? q : "(none)", request->content_type, request->body.len,
                        request->body.len < 100 ? (int)request->body.len : 0,
                        (const char *)request->body.data);
    }
    reply->code = 200;
    reply->content_type = "text/plain";
}

struct session {
    struct ch_env *env;
    struct ch_http_server *server;
};

static CH_WAITS char *ask(struct session *session, struct base_bytes request)
{
    static struct client client;
    base_buf_clear(&client.request);
    base_buf_clear(&client.reply);
    client.address = ch_http_address(session->server);
    base_buf_put_bytes(&client.request, request);
    ch_offload(session->env, exchange, &client);
    return (char *)client.reply.data;
}

static CH_WAITS void answers(struct session *session, const char *request, const char *in_reply)
{
    char *reply = ask(session, base_bytes_str(request));
    cr_assert_not_null(strstr(reply, in_reply), "%s\n-- gave --\n%s", request, reply);
}

struct run {
    void (*body)(struct session *session) CH_WAITS_SLOT;
};

static int run_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct run *run = arg;
    const struct ch_http_handler handler = { .handle = echo,
                                             .self = env,
                                             .body_bytes_max = BODY_MAX,
                                             .allowed = &allowed,
                                             .cross_origin = true };
    struct session session = { .env = env };
    OK(ch_http_start(env, "127.0.0.1:0", &handler, &session.server));
    run->body(&session);
    ch_http_stop(session.server);
    return 0;
}

static void run(void (*body)(struct session *session))
{
    CH_FIBER_ENTRY(); /* for the analysis alone */
    struct run run;
    run.body = body;
    ch_env_run(run_main, &run);
}

/* ---- tests ---- */

static CH_WAITS void requests(struct session *session)
{
    answers(session,
            "GET /a%20b/c:d?x=1&q=v%3Dw+z HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
            "GET /a b/c:d q=v=w z type=");
    answers(session, "GET /plain HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "q=(none)");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: 5\r\n"
            "Connection: close\r\n\r\nhello",
            "type=application/json len=5:hello");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
            "3\r\nabc\r\n4\r\ndefg\r\n0\r\n\r\n",
            "len=7:abcdefg");
    /* Two on one connection, the second sent before the first was answered. */
    char *reply =
        ask(session, BASE_BYTES_LIT("GET /one HTTP/1.1\r\nHost: h\r\n\r\n"
                                    "GET /two HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"));
    const char *one = strstr(reply, "GET /one"), *two = strstr(reply, "GET /two");
    cr_assert(one && two && one < two, "%s", reply);
    answers(session, "GET /nothing HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
            "HTTP/1.1 500");
}

Test(http, requests_reach_the_handler_whole, .timeout = 60)
{
    run(requests);
}

static CH_WAITS void refusals(struct session *session)
{
    answers(session, "GET /a%00b HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "HTTP/1.1 400");
    answers(session, "GET /a%2 HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "HTTP/1.1 400");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nContent-Length: 100001\r\nConnection: close\r\n\r\n",
            "HTTP/1.1 413");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nContent-Length: 100001\r\nContent-Type: "
            "application/x-protobuf\r\nConnection: close\r\n\r\n",
            "\r\n\r\n\x08\x03\x12\x19the request is too large");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nContent-Encoding: br\r\nContent-Length: "
            "1\r\nConnection: close\r\n\r\nx",
            "HTTP/1.1 415");
    answers(session,
            "POST /p HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\nConnection: "
            "close\r\n\r\n",
            "offer only h2");
    /* Without a length: refused at its end. */
    struct base_buf chunked = { 0 };
    base_buf_put_str(
        &chunked,
        "POST /p HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n");
    for (int i = 0; i < 11; i++) {
        base_buf_put_str(&chunked, "2710\r\n");
        memset(base_buf_extend(&chunked, 10000), 'x', 10000);
        base_buf_put_str(&chunked, "\r\n");
    }
    base_buf_put_str(&chunked, "0\r\n\r\n");
    char *reply = ask(session, base_buf_bytes(&chunked));
    cr_assert_not_null(strstr(reply, "HTTP/1.1 413"), "%s", reply);
    base_buf_free(&chunked);
}

Test(http, bad_and_large_requests_are_refused, .timeout = 60)
{
    run(refusals);
}

static void gzip_into(struct base_buf *out, size_t zeros, const char *text)
{
    struct base_buf plain = { 0 };
    memset(base_buf_extend(&plain, zeros), 0, zeros);
    base_buf_put_str(&plain, text);
    uLongf cap = compressBound(plain.len) + 64;
    base_buf_reserve(out, cap);
    z_stream stream = { .next_in = plain.data,
                        .avail_in = (uInt)plain.len,
                        .next_out = out->data + out->len,
                        .avail_out = (uInt)cap };
    deflateInit2(&stream, 9, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY);
    deflate(&stream, Z_FINISH);
    out->len += stream.total_out;
    deflateEnd(&stream);
    base_buf_free(&plain);
}

static CH_WAITS char *post_gzip(struct session *session, const struct base_buf *body)
{
    struct base_buf request = { 0 };
    base_buf_printf(
        &request,
        "POST /z HTTP/1.1\r\nHost: h\r\nContent-Encoding: gzip\r\nContent-Length: %zu\r\n"
        "Connection: close\r\n\r\n",
        body->len);
    base_buf_put_bytes(&request, base_buf_bytes(body));
    char *reply = ask(session, base_buf_bytes(&request));
    base_buf_free(&request);
    return reply;
}

static CH_WAITS void gzip_in(struct session *session)
{
    struct base_buf good = { 0 }, bomb = { 0 }, cut = { 0 };
    gzip_into(&good, 0, "unpacked text");
    char *reply = post_gzip(session, &good);
    cr_assert_not_null(strstr(reply, "len=13:unpacked text"), "%s", reply);
    gzip_into(&bomb, 50 << 20, "");
    cr_assert_lt(bomb.len, BODY_MAX);
    reply = post_gzip(session, &bomb);
    cr_assert_not_null(strstr(reply, "HTTP/1.1 413"), "%s", reply);
    base_buf_put(&cut, good.data, good.len - 6);
    reply = post_gzip(session, &cut);
    cr_assert_not_null(strstr(reply, "HTTP/1.1 400"), "%s", reply);
    base_buf_clear(&cut);
    base_buf_put_str(&cut, "this is no gzip");
    reply = post_gzip(session, &cut);
    cr_assert_not_null(strstr(reply, "HTTP/1.1 400"), "%s", reply);
    base_buf_free(&good);
    base_buf_free(&bomb);
    base_buf_free(&cut);
}

Test(http, gzip_bodies_are_decoded_and_bombs_are_not, .timeout = 60)
{
    run(gzip_in);
}

static CH_WAITS void gzip_out(struct session *session)
{
    char *reply =
        ask(session,
            BASE_BYTES_LIT("GET /large HTTP/1.1\r\nHost: h\r\nAccept-Encoding: br, gzip;q=0.5\r\n"
                           "Connection: close\r\n\r\n"));
    char *body = strstr(reply, "\r\n\r\n") + 4, *length = strcasestr(reply, "Content-Length: ");
    cr_assert_not_null(strcasestr(reply, "Content-Encoding: gzip"));
    static uint8_t plain[100000];
    z_stream stream = { .next_in = (uint8_t *)body,
                        .avail_in = (uInt)atoi(length + 16),
                        .next_out = plain,
                        .avail_out = sizeof(plain) };
    inflateInit2(&stream, 15 + 16);
    cr_assert_eq(inflate(&stream, Z_FINISH), Z_STREAM_END);
    inflateEnd(&stream);
    cr_assert_eq(stream.total_out, 5000 * 7);
    cr_assert_eq(strncmp((char *)plain + 7 * 4999, "line 9\n", 7), 0);
    answers(session, "GET /large HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
            "line 3\nline 4\n");
    answers(
        session,
        "GET /large HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip;q=0\r\nConnection: close\r\n\r\n",
        "line 3\nline 4\n");
}

Test(http, large_replies_are_gzipped_for_those_who_take_it, .timeout = 60)
{
    run(gzip_out);
}

/* Asks for a huge reply, and reads only its first byte. */
static void leave_unread(void *arg)
{
    static const char request[] = "GET /huge HTTP/1.1\r\nHost: h\r\n\r\n";
    char first;
    int fd = *(int *)arg;
    if (write(fd, request, strlen(request)) < 0 || read(fd, &first, 1) != 1)
        abort();
}

static CH_WAITS void unread(struct session *session)
{
    static const char large[] = "GET /large HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";
    session->server->replies.max = HUGE_BYTES / 2;
    int fd = dial(ch_http_address(session->server), 1);
    ch_offload(session->env, leave_unread, &fd);
    answers(session, large, "HTTP/1.1 503");
    answers(session, large, "\"status\":\"UNAVAILABLE\"}}");
    answers(session, "GET /small HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "HTTP/1.1 200");
    close(fd);
    while (!strstr(ask(session, base_bytes_str(large)), "HTTP/1.1 200"))
        continue;
}

/* A reply stays in memory until its client has read it, so such replies need a limit. */
Test(http, large_replies_are_dropped_while_too_many_are_unread, .timeout = 60)
{
    run(unread);
}

static CH_WAITS void newcomer(struct session *session)
{
    int fds[2];
    session->server->replies.max = HUGE_BYTES;
    for (int i = 0; i < 2; i++) { /* each takes half */
        fds[i] = dial(ch_http_address(session->server), 2 + (uint32_t)i);
        ch_offload(session->env, leave_unread, &fds[i]);
    }
    answers(session, "GET /large HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "HTTP/1.1 200");
    /* The reply that made way is freed, although its client stays. */
    for (size_t left = 2; left > 1;
         (void)ch_sleep_until(session->env, ch_in(session->env, CH_MS))) {
        pthread_mutex_lock(&session->server->mutex);
        left = session->server->exchanges;
        pthread_mutex_unlock(&session->server->mutex);
    }
    close(fds[0]);
    close(fds[1]);
}

Test(http, addresses_that_fill_the_budget_make_way_for_a_newcomer, .timeout = 60)
{
    run(newcomer);
}

Test(http, accept_encoding_is_understood)
{
    cr_assert(ch__http_takes_gzip("gzip") && ch__http_takes_gzip("br, GZIP") &&
              ch__http_takes_gzip("deflate;q=1,gzip;q=0.1"));
    cr_assert(ch__http_takes_gzip("*") && !ch__http_takes_gzip("") &&
              !ch__http_takes_gzip("gzip;q=0"));
    cr_assert(!ch__http_takes_gzip("gzipx, br") && !ch__http_takes_gzip("identity"));
}

struct asker {
    struct session *session;
    struct client client;
};

static void ask_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct asker *asker = arg;
    ch_offload(asker->session->env, exchange, &asker->client);
}

static int stop_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const struct ch_http_handler handler = { .handle = echo, .self = env };
    struct session session = { .env = env };
    struct asker askers[3] = { 0 };
    struct ch_gather gather;
    OK(ch_http_start(env, "127.0.0.1:0", &handler, &session.server));
    ch_gather_init(&gather, "askers");
    for (int i = 0; i < 3; i++) {
        askers[i].session = &session;
        askers[i].client.address = ch_http_address(session.server);
        base_buf_put_str(&askers[i].client.request, "GET /slow HTTP/1.1\r\nHost: h\r\n\r\n");
        ch_gather_add(&gather, ask_fiber, &askers[i]);
    }
    while (session.server->gate.inside < 3)
        (void)ch_sleep_until(env, ch_in(env, CH_MS));
    stopping = true;
    ch_http_stop(session.server); /* in the middle of all three */
    ch_gather_wait(&gather);
    for (int i = 0; i < 3; i++) {
        char *reply = (char *)askers[i].client.reply.data;
        cr_assert_not_null(strstr(reply, "GET /slow"), "%s", reply);
        base_buf_free(&askers[i].client.request);
        base_buf_free(&askers[i].client.reply);
    }
    return 0;
}

Test(http, a_stop_answers_what_is_being_handled, .timeout = 60)
{
    ch_env_run(stop_main, NULL);
}

static int adopt_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const struct ch_http_handler handler = { .handle = echo, .self = env };
    struct session session = { .env = env };
    struct sockaddr_in address = { .sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t len = sizeof(address);
    char text[64], peeked[4];
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    OK(ch_http_start(env, NULL, &handler, &session.server));
    cr_assert_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(listen(listener, 4), 0);
    getsockname(listener, (struct sockaddr *)&address, &len);
    snprintf(text, sizeof(text), "127.0.0.1:%d", ntohs(address.sin_port));
    struct asker asker = { .session = &session, .client.address = text };
    base_buf_put_str(&asker.client.request,
                     "GET /adopted HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    struct ch_gather gather;
    ch_gather_init(&gather, "asker");
    ch_gather_add(&gather, ask_fiber, &asker);
    ch_yield();
    int fd = accept(listener, NULL, NULL);
    cr_assert_eq(recv(fd, peeked, 4, MSG_PEEK | MSG_WAITALL), 4);
    OK(ch__http_adopt(session.server, fd));
    ch_gather_wait(&gather);
    cr_assert_not_null(strstr((char *)asker.client.reply.data, "GET /adopted"), "%s",
                       (char *)asker.client.reply.data);
    base_buf_free(&asker.client.request);
    base_buf_free(&asker.client.reply);
    close(listener);
    ch_http_stop(session.server);
    return 0;
}

Test(http, a_connection_can_be_handed_over, .timeout = 60)
{
    ch_env_run(adopt_main, NULL);
}

static int taken_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const struct ch_http_handler handler = { .handle = echo, .self = env };
    struct ch_http_server *first, *second;
    OK(ch_http_start(env, "127.0.0.1:0", &handler, &first));
    struct base_status status = ch_http_start(env, ch_http_address(first), &handler, &second);
    cr_assert_eq(status.code, BASE_UNAVAILABLE);
    cr_assert_not_null(strstr(base_status_text(&status), ch_http_address(first)));
    base_status_free(&status);
    static const char *const bad[] = { "", "127.0.0.1", "127.0.0.1:", ":80", "127.0.0.1:http" };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        status = ch_http_start(env, bad[i], &handler, &second);
        cr_assert_eq(status.code, BASE_INVALID_ARGUMENT, "\"%s\" was taken", bad[i]);
        base_status_free(&status);
    }
    ch_http_stop(first);
    return 0;
}

Test(http, an_address_that_is_taken_or_none_is_refused, .timeout = 60)
{
    ch_env_run(taken_main, NULL);
}

/* "": the request is admitted. */
static const char *why_refused(const struct ch_http_handler *handler, const char *host,
                               const char *origin)
{
    static char text[1000];
    bool cross_origin;
    struct base_status status = ch__http_admit(handler, host, origin, &cross_origin);
    snprintf(text, sizeof(text), "%s", base_failed(status) ? base_status_text(&status) : "");
    base_status_free(&status);
    return text;
}

Test(http, web_pages_are_kept_out)
{
    static const struct {
        const char *host, *origin;
        bool page;
    } cases[] = {
        { "127.0.0.1:8081", "", false },
        { "[::1]:8081", "", false },
        { "localhost", "", false },
        { "strata:8081", "", false }, /* a container's name */
        { "db.internal:80", "", false },
        { "datastore.default.svc:8081", "", false },
        { "datastore.svc.evil.example", "", true },
        { "", "", false }, /* HTTP/1.0 */
        { "127.0.0.1:8081", "http://127.0.0.1:8081", false },
        { "127.0.0.1:8081", "http://evil.example", true },
        { "127.0.0.1:8081", "http://127.0.0.1:3000", true }, /* another program's page */
        { "127.0.0.1:8081", "null", true },                  /* a file, or a sandboxed frame */
        { "evil.example:8081", "", true },                   /* its name leads here */
        { "evil.example:8081", "http://evil.example:8081", true },
        { "127.0.0.1.evil.example", "", true },
    };
    const struct ch_http_handler plain = { 0 }, tls = { .any_host = true };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_expect_eq(*why_refused(&plain, cases[i].host, cases[i].origin) != 0, cases[i].page,
                     "Host: %s, Origin: %s", cases[i].host, cases[i].origin);
    cr_expect_str_empty(why_refused(&tls, "db.example", ""));
    cr_expect_str_not_empty(why_refused(&tls, "db.example", "https://evil.example"));
}

/* Only the very names and origins of the lists get in, and a refusal names a flag only if that flag
 * would help. */
Test(http, allowed_hosts_and_origins_get_in)
{
    static const char flat[] = "web pages may not use this port";
    static const struct {
        const char *host, *origin, *end;
    } cases[] = {
        { "db.example:8081", "", "" },
        { "Other.Example", "", "" },
        { "datastore:8081", "http://localhost:8080", "" },
        { "db.example", "https://admin.example", "" },
        { "a.db.example:1", "", "--allow-host=a.db.example" },
        { "db.exam", "", "--allow-host=db.exam" },
        { "evil.example", "http://localhost:8080", "--allow-host=evil.example" },
        { "localhost", "http://localhost:808", "--allow-origin=http://localhost:808" },
        { "localhost", "http://admin.example", "--allow-origin=http://admin.example" },
        { "localhost", "http://db.example", "--allow-origin=http://db.example" },
        { "localhost", "http://localhost:8080,https://admin.example", flat },
        { "localhost", "null", flat },
        { "\x1b[2J.example", "", flat },
    };
    struct ch_http_handler handler = { .allowed = &allowed, .cross_origin = true };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *why = why_refused(&handler, cases[i].host, cases[i].origin),
                   *end = cases[i].end;
        cr_expect(*end ? strlen(why) >= strlen(end) && !strcmp(strchr(why, 0) - strlen(end), end)
                       : !*why,
                  "Host: %s, Origin: %s: %s", cases[i].host, cases[i].origin, why);
    }
    handler.cross_origin = false; /* as the console's */
    cr_expect_str_empty(why_refused(&handler, "db.example:1", "http://db.example:1"));
    cr_expect_str_eq(why_refused(&handler, "localhost", "http://localhost:8080"), flat);
}

Test(http, a_list_names_each_host_and_origin_in_full)
{
    static const char *const hosts[] = { "*",        "*.example", ".example", "a:80",
                                         "http://a", "a,",        ",a",       "a b" };
    static const char *const origins[] = { "*",
                                           "null",
                                           "localhost:8080",
                                           "http://",
                                           "file://",
                                           "http://*.a",
                                           "http://a/",
                                           "http://a:",
                                           "http://a:0",
                                           "http://a:80",
                                           "https://a:443",
                                           "http://a:65536",
                                           "http://a:1/",
                                           "http://u@a",
                                           "http://[::1",
                                           "://a",
                                           "http://a,,http://b",
                                           "http://a\n" };
    char large[CH_HTTP_ALLOWED_BYTES_MAX + 2] = "";
    OK(ch_http_hosts_check(""));
    OK(ch_http_hosts_check(allowed.hosts));
    OK(ch_http_origins_check(allowed.origins));
    OK(ch_http_origins_check("http://[::1]:3000,https://a:80,chrome-extension://abc"));
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++)
        cr_expect_eq(base_status_drop(ch_http_hosts_check(hosts[i])), BASE_INVALID_ARGUMENT, "%s",
                     hosts[i]);
    for (size_t i = 0; i < sizeof(origins) / sizeof(origins[0]); i++)
        cr_expect_eq(base_status_drop(ch_http_origins_check(origins[i])), BASE_INVALID_ARGUMENT,
                     "%s", origins[i]);
    memset(large, 'a', sizeof(large) - 1);
    cr_expect_eq(base_status_drop(ch_http_hosts_check(large)), BASE_INVALID_ARGUMENT);
}

#define FROM(origin) " / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nOrigin: " origin "\r\n"

static CH_WAITS void pages(struct session *session)
{
    static const char named[] = "Access-Control-Allow-Origin: http://localhost:8080\r\n";
    static const char preflight[] = "OPTIONS" FROM(
        "http://localhost:8080") "Access-Control-Request-Headers: content-type\r\n\r\n";
    answers(session, preflight, "HTTP/1.1 204");
    answers(session, preflight, named);
    answers(session, preflight, "Access-Control-Allow-Headers: content-type\r\n");
    answers(session, "GET" FROM("http://localhost:8080") "\r\n", named);
    answers(session, "POST" FROM("http://localhost:8080") "Content-Encoding: br\r\n\r\n", named);
    answers(session, "POST" FROM("http://other.example") "Content-Type: application/json\r\n\r\n",
            "{\"error\":{\"code\":403,\"message\":\"web pages");
    const char *reply = ask(session, BASE_BYTES_LIT("OPTIONS" FROM("http://other.example") "\r\n"));
    cr_assert(strstr(reply, "HTTP/1.1 403") && !strstr(reply, "Access-Control"), "%s", reply);
}

Test(http, only_an_allowed_page_gets_cors_headers, .timeout = 60)
{
    run(pages);
}

/* An error may repeat bytes of the request, and clients refuse JSON that is not UTF-8. */
Test(http, an_error_is_json_whatever_its_text)
{
    struct ch_http_reply reply = { 0 };
    struct base_status status = base_status_make(BASE_NOT_FOUND, "\"\xff\"");
    ch_http_fail(&reply, 404, &status);
    base_buf_put_u8(&reply.body, 0);
    cr_assert(strstr((char *)reply.body.data, "\"\\\"\xef\xbf\xbd\\\"\""), "%s", reply.body.data);
    base_buf_free(&reply.body);
    base_status_free(&status);
}
