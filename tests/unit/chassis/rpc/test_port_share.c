/* test_port_share.c: servers with one client endpoint share its socket (rpc/port_share.h). The port
 * and the endpoint's Unix socket must serve while any of them runs, and no longer. */
#include <stdio.h>
#include <unistd.h>

#include "rpc_echo.h"

enum { SERVERS = 3 };

static CH_WAITS struct base_status front_start(struct echo *t, const char *front)
{
    OK(ch_server_new(t->env, &(struct ch_server_options){ "127.0.0.1:0", front }, &t->server));
    echo_register(t);
    return ch_server_start(t->server);
}

/* Calls through the endpoint's Unix socket, on a new connection. */
static CH_WAITS void endpoint_call(struct echo *t, const char *front)
{
    struct ch_call_options options = { .deadline = ch_in(t->env, 30 * CH_S) };
    struct ch_client *client = ch_client_new(t->env, front, NULL);
    void *reply;

    OK(ch_client_call(client, ECHO_METHOD(SAY), echo_request(t, "a"), &options, &t->arena, &reply));
    ch_client_free(client);
}

RPC_TEST_REAL(the_endpoint_serves_until_its_last_server_stops)
{
    char sockets[] = "/tmp/port-share-XXXXXX", front[128];
    struct echo servers[SERVERS], stranger = { t->env };

    cr_assert(mkdtemp(sockets));
    setenv("STRATA_SOCKETS", sockets, 1);
    for (size_t i = 0; i < SERVERS; i++) {
        servers[i] = (struct echo){ t->env };
        OK(front_start(&servers[i], i == 0 ? "127.0.0.1:0" : front));
        cr_assert(i == 0 || strcmp(ch_server_front(servers[i].server), front) == 0);
        snprintf(front, sizeof(front), "%s", ch_server_front(servers[i].server));
    }

    /* A server of another cluster does not get the port. */
    unsetenv("STRATA_SOCKETS");
    FAILS_WITH(BASE_UNAVAILABLE, "in use", front_start(&stranger, front));
    echo_stop_server(&stranger, 0);
    setenv("STRATA_SOCKETS", sockets, 1);

    /* The newest server has the Unix socket, so each stop hands it on. */
    for (size_t i = SERVERS; i-- > 0;) {
        endpoint_call(t, front);
        echo_stop_server(&servers[i], 0);
    }
    cr_assert_eq(servers[0].calls + servers[1].calls + servers[2].calls, SERVERS);
    cr_assert_eq(rmdir(sockets), 0, "they leave no socket behind");
    unsetenv("STRATA_SOCKETS");
    OK(front_start(&stranger, front));
    echo_stop_server(&stranger, 0);
}
