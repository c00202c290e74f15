/* echo_server ADDRESS [CERTIFICATE KEY]: serves the Echo service on a client port until SIGTERM,
 * and prints the address. A call's metadata asks for more:
 *   x-echo-bin  comes back as a header and as a trailer
 *   x-counts    a trailer of that name has the server's counts, in JSON
 *   x-cut       cuts every other call */
#define TEST_OWN_MAIN
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>

#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

static void on_reply(void *self, struct ch_call *call)
{
    struct echo *t = self;
    struct base_bytes echo = ch_call_metadata(call, "x-echo-bin");
    if (echo.len) {
        ch_call_add_header(call, "x-echo-bin", echo);
        ch_call_add_trailer(call, "x-echo-bin", echo);
    }
    if (ch_call_metadata(call, "x-counts").len) {
        char json[128];
        snprintf(json, sizeof(json),
                 "{\"live\":%zu,\"waiting\":%zu,\"cancelled\":%zu,\"sent\":%zu}",
                 t->server->call_count - 1, t->inside, t->cancelled, t->sent);
        ch_call_add_trailer(call, "x-counts", base_bytes_str(json));
    }
    if (ch_call_metadata(call, "x-cut").len)
        for (struct ch_call *other = t->server->calls; other; other = other->next)
            if (other != call)
                ch_call_cut(other);
}

/* A client port serves nothing of the package strata, so the methods get paths below /test.v1. */
static void add_public_paths(struct echo *t)
{
    struct ch_service service = strata__test__v1__echo__service;
    struct ch_method *methods = BASE_NEW_ARRAY(&t->arena, struct ch_method, service.method_count);
    for (size_t i = 0; i < service.method_count; i++) {
        const struct ch__endpoint *own = ch__server_find(t->server, service.methods[i].path);
        methods[i] = service.methods[i];
        methods[i].path = base_arena_printf(&t->arena, "/test.v1.Echo/%s", methods[i].name);
        if (own && own->unary)
            ch_server_handle(t->server, &methods[i], own->unary, t);
        else if (own)
            ch_server_handle_stream(t->server, &methods[i], own->stream, t);
    }
    service.methods = methods;
    ch_server_on_reply(t->server, &service, on_reply, t);
}

static CH_WAITS void serve(struct echo *t)
{
    char **args = t->extra;
    const struct ch_server_options options = { .address = "127.0.0.1:0",
                                               .front = args[0],
                                               .tls_certificate = args[1],
                                               .tls_key = args[1] ? args[2] : NULL };
    BASE_ASSERT(!base_failed(ch_server_new(t->env, &options, &t->server)));
    echo_register(t);
    add_public_paths(t);
    BASE_ASSERT(!base_failed(ch_server_start(t->server)));
    ch_server_set_serving(t->server, true);
    printf("%s\n", ch_server_front(t->server));
    fflush(stdout);
    (void)ch_sleep_until(t->env, CH_NEVER);
    echo_stop_server(t, 90 * CH_S);
}

int main(int argc, char **argv)
{
    BASE_ASSERT(argc == 2 || argc == 4);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    echo_run_real_with(serve, argv + 1);
    return 0;
}
