/* test_rpc_hosts.c: servers, clients and probes must all ask the system's resolver, and use every
 * address of a name. This file stands in for that resolver. */
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "chassis/degraded.h"
#include "chassis/net.h"
#include "rpc_echo.h"

static const char *const hosts[][2] = {
    { "unix1.test", "127.0.0.2" }, { "unix1.test", "127.0.0.3" }, { "unix1.test", "127.0.0.2" },
    { "localhost", "0.0.0.0" },    { "localhost", "127.0.0.1" },
};

__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *req,
                                                       struct addrinfo **pai)
{
    __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST };
    struct addrinfo **end = pai;

    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++)
        if (!(req->ai_flags & AI_NUMERICHOST) && strcmp(name, hosts[i][0]) == 0 &&
            next(hosts[i][1], service, &numeric, end) == 0)
            end = &(*end)->ai_next;
    return end != pai ? 0 : next(name, service, &numeric, pai);
}

/* Returns ":PORT". */
static CH_WAITS const char *front_start(struct echo *t, const char *host, const char *port)
{
    const char *front = base_arena_printf(&t->arena, "%s%s", host, port);

    OK(ch_server_new(t->env, &(struct ch_server_options){ "127.0.0.1:0", front }, &t->server));
    echo_register(t);
    OK(ch_server_start(t->server));
    return base_arena_strdup(&t->arena, strrchr(ch_server_front(t->server), ':'));
}

/* A client port answers an inner method with UNIMPLEMENTED, and its Unix socket with OK. */
static CH_WAITS enum base_code call(struct echo *t, const char *host, const char *port, bool tcp)
{
    struct ch_client *client =
        ch_client_new(t->env, base_arena_printf(&t->arena, "%s%s", host, port),
                      &(struct ch_client_options){ .outside = tcp, .no_retry = true });
    struct ch_call_options options = { 0 };
    void *reply;
    enum base_code code = base_status_drop(ch_client_call(
        client, ECHO_METHOD(SAY), echo_request(t, "a"), &options, &t->arena, &reply));

    ch_client_free(client);
    cr_assert(!options.outcome_unknown, "a call without a connection may be sent again");
    return code;
}

static CH_WAITS struct ch_dial probe(struct echo *t, const char *host, const char *port)
{
    struct ch_dial dial = { base_arena_printf(&t->arena, "%s%s", host, port), .attempts = 2 };

    ch_dial(t->env, &dial, 1, 30 * CH_S);
    cr_assert_eq(dial.attempts, 2);
    return dial;
}

RPC_TEST_REAL(tasks_that_share_a_port_serve_all_addresses_of_its_name_and_no_other)
{
    char sockets[] = "/tmp/hosts-XXXXXX";
    struct echo second = { t->env };

    cr_assert_not_null(mkdtemp(sockets));
    setenv("STRATA_SOCKETS", sockets, 1);
    const char *port = front_start(t, "unix1.test", ":0");

    front_start(&second, "unix1.test", port);
    echo_stop_server(t, 0);
    cr_assert_eq(call(t, "127.0.0.2", port, true), BASE_UNIMPLEMENTED);
    cr_assert_eq(call(t, "127.0.0.3", port, true), BASE_UNIMPLEMENTED);
    cr_assert_eq(probe(t, "127.0.0.4", port).refused, 2);
    echo_stop_server(&second, 0);
    base_arena_free(&second.arena);
    cr_assert_eq(rmdir(sockets), 0);
}

RPC_TEST_REAL(a_name_is_reached_at_its_second_address_and_without_a_proxy)
{
    setenv("https_proxy", "http://127.0.0.1:1", 1);
    const char *port = front_start(t, "127.0.0.3", ":0");

    cr_assert_eq(call(t, "unix1.test", port, false), BASE_UNIMPLEMENTED);
    cr_assert_eq(probe(t, "unix1.test", port).failed, 0);
    echo_stop_server(t, 0);
    cr_assert_eq(probe(t, "unix1.test", port).refused, 2);
    cr_assert_eq(call(t, "unix1.test", port, false), BASE_UNAVAILABLE);
    cr_assert_eq(call(t, "unknown.test", port, false), BASE_UNAVAILABLE);
}

/* A listener that accepts nothing is as silent as a firewall. A client that tries the addresses in
 * turn always closes its connection to this one before it gets a reply from the next. */
static CH_WAITS bool is_answered_meanwhile(struct echo *t)
{
    struct ch_net_addresses both;
    struct ch_net_sockets silent = { 0 };
    struct base_status status;

    /* A port that is free at one address may be taken at the other, so it is chosen for both. */
    OK(ch_net_resolve("unix1.test:0", &both));
    cr_assert(ch_net_bind(&both, &silent) == 0 && ch_net_listen(&silent) == 0 && silent.count == 2);
    union ch_net_address second = ch_net_bound_address(silent.fds[1]);
    const char *port = base_arena_printf(&t->arena, ":%d", ch_net_port(&second));

    close(silent.fds[--silent.count]);
    front_start(t, "127.0.0.3", port);
    t->client = ch_client_new(t->env, base_arena_printf(&t->arena, "unix1.test%s", port), NULL);
    echo_call(t, ECHO_METHOD(SAY), echo_request(t, "a"), NULL, &status);
    struct pollfd closed = { accept4(silent.fds[0], NULL, NULL, SOCK_CLOEXEC), POLLRDHUP };
    bool meanwhile = base_status_drop(status) == BASE_UNIMPLEMENTED && closed.fd >= 0 &&
                     poll(&closed, 1, 0) == 0;

    ch_client_free(t->client);
    t->client = NULL;
    close(closed.fd);
    ch_net_close(&silent);
    echo_stop_server(t, 0);
    return meanwhile;
}

RPC_TEST_REAL(a_silent_address_delays_no_call)
{
    for (int tries = 1; !is_answered_meanwhile(t); tries++) /* the host may be busy */
        cr_assert_lt(tries, 5);
}

RPC_TEST_REAL(what_counts_as_loopback_listens_nowhere_else)
{
    const char *port = front_start(t, "localhost", ":0");

    cr_assert_eq(probe(t, "127.0.0.1", port).failed, 0);
    cr_assert_eq(probe(t, "127.0.0.5", port).refused, 2);
    cr_assert(ch_net_names_loopback("127.1.2.3:1") && ch_net_names_loopback("[::1]:1"));
    cr_assert(!ch_net_names_loopback("127.example.test:1") && !ch_net_names_loopback("[::]:1"));
}

RPC_TEST_REAL(the_directory_of_sockets_may_have_characters_that_mean_something_in_a_uri)
{
    char sockets[] = "//tmp/a%2Fb ?c#d&\"\n\xff-XXXXXX";

    cr_assert_not_null(mkdtemp(sockets));
    setenv("STRATA_SOCKETS", sockets, 1);
    cr_assert_eq(call(t, "127.0.0.1", front_start(t, "127.0.0.1", ":0"), false), BASE_OK);
    echo_stop_server(t, 0);
    cr_assert_eq(rmdir(sockets), 0);
}
