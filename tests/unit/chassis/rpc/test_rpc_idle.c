/* A client closes a connection that has had no call for ten seconds, and only such a one. */
#include <sys/socket.h>

#include "rpc_echo.h"

enum { DESCRIPTORS_MAX = 256 };

/* Both ends of each connection are in this process. */
static int connected_sockets(void)
{
    int count = 0;
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
        struct sockaddr_storage peer = { 0 };
        socklen_t len = sizeof(peer);
        count += getpeername(fd, (struct sockaddr *)&peer, &len) == 0 && peer.ss_family != AF_UNIX;
    }
    return count;
}

static CH_WAITS void say(struct echo *t)
{
    void *reply;
    OK(ch_client_call(t->client, ECHO_METHOD(ACT), echo_request(t, "x"), NULL, &t->arena, &reply));
}

static CH_WAITS void chat(struct echo *t, struct ch_client_stream *stream)
{
    void *reply;
    OK(ch_stream_send(stream, echo_request(t, "x")));
    OK(ch_stream_recv(stream, &t->arena, &reply));
    cr_assert_not_null(reply);
}

RPC_TEST_REAL(an_idle_connection_closes_and_the_next_call_opens_another)
{
    echo_connect(t);
    struct ch_client *busy = ch_client_new(t->env, ch_server_address(t->server), NULL);
    struct ch_client_stream *stream;
    OK(ch_client_open(busy, ECHO_METHOD(CHAT), NULL, &stream));
    chat(t, stream);
    int with_stream = connected_sockets();

    for (int round = 0; round < 2; round++) {
        say(t);
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
        ch_time used = ch_now(t->env);
        say(t);
        cr_assert_eq(connected_sockets(), with_stream + 2);
        ECHO_AWAIT(t, connected_sockets() == with_stream);
        cr_assert_geq(ch_now(t->env) - used, 10 * CH_S);
        chat(t, stream);
    }
    ch_stream_free(stream);
    ch_client_free(busy);
}
