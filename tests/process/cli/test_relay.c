/* The relay between the zones of one computer delays every byte by the same time, however many are
 * on their way, and is silent while one of the two zones is cut off. The test is client and server
 * at once, so it knows what was sent and what has arrived. */
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>

#include "programs.h"
#include "test.h"

enum { DELAY_MS = 100, PIECES = 30, SERVER = 7001 };

static char folder[] = "/tmp/relay-test-XXXXXX", file[64];
static int relay_pid, listener, client, server;
static const int ports[2] = { 1, 2 }; /* of the relay, for each zone */

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* The socket that stands for 127.0.0.1:PORT. */
static struct sockaddr_un socket_of(int port)
{
    struct sockaddr_un at = { .sun_family = AF_UNIX };

    snprintf(at.sun_path, sizeof(at.sun_path), "%s/127.0.0.1:%d", folder, port);
    return at;
}

static void plan(const char *state_a, const char *state_b)
{
    FILE *out = fopen(file, "w");

    fprintf(out, "delay_us %d\na 127.0.0.1:%d %s\nb 127.0.0.1:%d %s\n", DELAY_MS * 1000, ports[0],
            state_a, ports[1], state_b);
    fclose(out);
    program_signal(&relay_pid, SIGHUP);
}

static bool arrives(int fd, int within_ms)
{
    struct pollfd polled = { fd, POLLIN, 0 };

    return poll(&polled, 1, within_ms) == 1;
}

static void ask(int zone, int port)
{
    struct sockaddr_un to = socket_of(ports[zone]);
    char request[200];

    for (int tries = 0;; tries++) { /* the relay is just starting */
        client = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (connect(client, (struct sockaddr *)&to, sizeof(to)) == 0)
            break;
        cr_assert_lt(tries, 1000, "the relay does not listen");
        close(client);
        usleep(10000);
    }
    snprintf(request, sizeof(request), "CONNECT 127.0.0.1:%d HTTP/1.1\r\nx-strata-cell: %s\r\n\r\n",
             port, zone ? "a" : "b");
    cr_assert_gt(write(client, request, strlen(request)), 0);
}

/* Sends a byte until it no longer arrives: then the relay has read its file. */
static void until_silent(int from, int to)
{
    char byte;

    for (int tries = 0; tries < 50; tries++) {
        cr_assert_eq(write(from, "x", 1), 1);
        if (!arrives(to, 5 * DELAY_MS))
            return;
        cr_assert_eq(read(to, &byte, 1), 1);
    }
    cr_assert_fail("the relay goes on");
}

static void passes(int from, int to)
{
    char byte = 0;

    cr_assert_eq(write(from, "y", 1), 1);
    while (byte != 'y') {
        cr_assert(arrives(to, 10000), "nothing comes any more");
        cr_assert_eq(read(to, &byte, 1), 1);
    }
}

Test(relay, it_delays_and_cuts_as_a_long_line_does, .timeout = 60)
{
    char text[100] = "";
    struct sockaddr_un at;
    int64_t began, sent[PIECES];

    cr_assert_not_null(mkdtemp(folder));
    snprintf(file, sizeof(file), "%s/relay", folder);
    at = socket_of(SERVER);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(listener, (struct sockaddr *)&at, sizeof(at)), 0);
    listen(listener, 5);
    plan("up", "up");
    setenv("STRATA_SOCKETS", folder, 1);
    relay_pid = program_start((const char *[]){ "strata", "zone-relay", file, NULL }, NULL);

    /* A new connection takes a round trip. */
    began = now_ms();
    ask(1, SERVER);
    cr_assert(arrives(client, 10000));
    cr_assert_geq(now_ms() - began, 2 * DELAY_MS);
    cr_assert_gt(read(client, text, sizeof(text) - 1), 0);
    cr_assert_str_eq(text, "HTTP/1.1 200 OK\r\n\r\n");
    server = accept(listener, NULL, NULL);

    /* Each piece takes the delay, and none waits for another. */
    for (int i = 0; i < PIECES; i++) {
        sent[i] = now_ms();
        cr_assert_eq(write(client, &"0123456789"[i % 10], 1), 1);
        usleep(1000);
    }
    for (int i = 0; i < PIECES; i++) {
        cr_assert_eq(read(server, text, 1), 1);
        cr_assert_eq(text[0], '0' + i % 10);
        cr_assert_geq(now_ms() - sent[i], DELAY_MS - 1);
    }
    cr_assert_lt(now_ms() - sent[0], PIECES * DELAY_MS / 2, "they went one after the other");
    passes(server, client);

    /* The called zone is cut off, then the caller's, then only what comes into the latter. */
    plan("up", "cut");
    until_silent(client, server);
    until_silent(server, client);
    plan("up", "up");
    passes(client, server);
    passes(server, client);
    plan("cut", "up");
    until_silent(client, server);
    until_silent(server, client);
    plan("cut-in", "up");
    passes(client, server);
    until_silent(server, client);

    /* A cut line does not say that the other end has gone. A mended one does. */
    close(server);
    cr_assert(!arrives(client, 3 * DELAY_MS));
    plan("up", "up");
    while (read(client, text, sizeof(text)) > 0)
        ;
    close(client);

    /* Nobody gets through to a zone that is cut off, until it is mended. */
    ask(1, SERVER);
    server = accept(listener, NULL, NULL);
    plan("up", "cut");
    until_silent(server, client);
    ask(1, SERVER);
    cr_assert(!arrives(listener, 5 * DELAY_MS));
    plan("up", "up");
    cr_assert(arrives(listener, 10000));
    program_signal(&relay_pid, SIGKILL);
    cr_assert(folder_remove(folder));
}
